-- From 0.2 to 0.3: changes to the tables, types, indexes and triggers that 0.2 has.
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
                       risk_alert.alert_event, risk_alert.alert_change, risk_alert.proposal, risk_alert.snooze;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_catalog.pg_sleep(0.2);
        END;
    END LOOP;
    PERFORM pg_catalog.set_config('lock_timeout', before, true);
END
$locks$;

ALTER TABLE risk_alert.queue_lane ADD COLUMN done_by_time bigint NOT NULL DEFAULT 0;

ALTER TABLE risk_alert.feature
    ADD COLUMN source_id int, ADD COLUMN last int, ADD COLUMN entity_sql text, ADD COLUMN lookup_sql text;
ALTER TABLE risk_alert.rule
    ADD COLUMN decision text, ADD COLUMN priority int NOT NULL DEFAULT 0, ADD COLUMN wait interval,
    ADD COLUMN entity name[], ADD COLUMN former_condition text, ADD COLUMN former_points int,
    ADD COLUMN former_owner risk_alert_internal._role, ADD COLUMN former_suspended bool NOT NULL DEFAULT false;
ALTER TABLE risk_alert.alert ADD COLUMN amount numeric, ADD COLUMN entity_hash bigint;
ALTER TABLE risk_alert.snooze ADD COLUMN entity_hash bigint;
ALTER TABLE risk_alert.alert_event
    ADD COLUMN wait bigint NOT NULL DEFAULT 0, ADD COLUMN decision text, ADD COLUMN amount numeric,
    DROP CONSTRAINT alert_event_pkey, ADD PRIMARY KEY (stream_id, event_id, event_time, wait);

ALTER TABLE risk_alert.proposal ADD COLUMN reason text, ADD COLUMN screens jsonb;

-- See src/rules/ddl/dropped.c
UPDATE risk_alert.stream s SET relation = (4294967295 - s.stream_id)::oid
 WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.oid = s.relation);
