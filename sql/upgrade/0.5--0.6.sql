-- From 0.5 to 0.6: changes to the tables, types, indexes and triggers that 0.5 has.
-- New objects, functions, views, comments and rights are taken from sql/install/ automatically.

-- Take all locks that conflict with applications now, or none.  Waiting for one while holding
-- another could deadlock with a transaction that uses both objects, and roll back its payment.
DO $locks$
DECLARE
    before text := pg_catalog.current_setting('lock_timeout');
    view regclass;
BEGIN
    LOOP
        BEGIN
            PERFORM pg_catalog.set_config('lock_timeout', '20ms', true);
            LOCK TABLE risk_alert.stream, risk_alert.list_change IN SHARE ROW EXCLUSIVE MODE;

            -- this changes nothing; LOCK TABLE would also lock the tables below the view
            FOR view IN SELECT c.oid FROM pg_catalog.pg_class c
                          JOIN pg_catalog.pg_depend d ON d.objid = c.oid AND d.deptype = 'e'
                           AND d.classid = 'pg_catalog.pg_class'::regclass
                          JOIN pg_catalog.pg_extension e ON e.oid = d.refobjid
                         WHERE e.extname = 'risk_alert' AND c.relkind = 'v'
            LOOP
                EXECUTE pg_catalog.format('ALTER VIEW %s RESET (check_option)', view);
            END LOOP;
            LOCK TABLE risk_alert.queue_lane, risk_alert.feature, risk_alert.rule, risk_alert.alert,
                       risk_alert.alert_event, risk_alert.alert_change, risk_alert.proposal, risk_alert.snooze,
                       risk_alert.stream_option, risk_alert.clearance, risk_alert.followed, risk_alert.review,
                       risk_alert.refused_event, risk_alert.cluster_stream, risk_alert.sanctioned_names, risk_alert.reference,
                       risk_alert.stream_stat, risk_alert.window_summary, risk_alert.window_journal;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_catalog.pg_sleep(0.2);
        END;
    END LOOP;
    PERFORM pg_catalog.set_config('lock_timeout', before, true);
END
$locks$;

-- Its parsed body uses the row type, which forbids new columns with defaults.  It is created again below.
DROP FUNCTION risk_alert_internal._rules_deny(risk_alert.review);
ALTER TABLE risk_alert.review ADD COLUMN revision int NOT NULL DEFAULT 0, ADD COLUMN unfinished int NOT NULL DEFAULT 0,
    ADD COLUMN obstacle text, ADD COLUMN error text, ADD COLUMN wait bigint NOT NULL DEFAULT 0, ADD COLUMN terms bytea,
    ADD COLUMN in_force_until timestamptz, ADD COLUMN parties bytea, ADD COLUMN claimed_by name, ADD COLUMN claimed_at timestamptz,
    ADD COLUMN skipped_by name[], ADD COLUMN skipped_at timestamptz, ADD COLUMN send_at timestamptz;
ALTER TABLE risk_alert.rule ADD COLUMN kind text;
ALTER TABLE risk_alert.stream_stat ADD COLUMN horizon xid8;
ALTER TABLE risk_alert.reference ADD COLUMN comparison jsonb;
ALTER TABLE risk_alert.followed ADD COLUMN write_back name;
ALTER TABLE risk_alert.stream_option ADD COLUMN amount_sql text, ADD COLUMN parties text, ADD COLUMN party_kinds text[],
    ADD COLUMN draft text, ADD COLUMN paid text, ADD COLUMN void text, ADD COLUMN forced text;
ALTER TABLE risk_alert.cluster_stream ADD COLUMN removed bool;
ALTER TABLE risk_alert.sanctioned_names ADD COLUMN rare_words text[];
ALTER TABLE risk_alert.queue_lane ADD COLUMN waiting_since timestamptz, ADD COLUMN reason text, ADD COLUMN reason_plain text;
ALTER INDEX risk_alert.refused_event_entity SET (fastupdate = on, gin_pending_list_limit = 512);
ALTER INDEX risk_alert.refused_event_keys SET (fastupdate = on, gin_pending_list_limit = 64);

-- Checkpoints of large windows.  They were never dumped, and the worker reads these windows from the table.
DROP TABLE risk_alert.window_summary, risk_alert.window_journal;
