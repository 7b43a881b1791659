-- From 0.3 to 0.4: changes to the tables, types, indexes and triggers that 0.3 has.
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
            LOCK TABLE risk_alert.stream, risk_alert.list_change, risk_alert.rule_set, risk_alert.refused_event,
                       risk_alert.list_entry, risk_alert.list_past, risk_alert.erasure
                IN SHARE ROW EXCLUSIVE MODE;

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
                       risk_alert.stream_stat, risk_alert.cluster_stream, risk_alert.destination, risk_alert.delivery,
                       risk_alert.refused_event;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_catalog.pg_sleep(0.2);
        END;
    END LOOP;
    PERFORM pg_catalog.set_config('lock_timeout', before, true);
END
$locks$;

ALTER TABLE risk_alert.rule ADD COLUMN entity_sql text;
ALTER TABLE risk_alert.cluster_stream ADD COLUMN members name[];
ALTER TABLE risk_alert.proposal ADD COLUMN from_time timestamptz, ADD COLUMN to_time timestamptz;
ALTER TABLE risk_alert.stream_stat ADD COLUMN skipped_at timestamptz;
ALTER TABLE risk_alert.destination ADD COLUMN created_at timestamptz NOT NULL DEFAULT pg_catalog.now(),
    ADD COLUMN recipient_refused bool NOT NULL DEFAULT false;
ALTER TABLE risk_alert.delivery ADD COLUMN compare_at timestamptz, ADD COLUMN reached text;

-- Hits and their clearances
ALTER TABLE risk_alert.alert ADD COLUMN hits jsonb, ADD COLUMN pairs text[];
ALTER TABLE risk_alert.alert_event ADD COLUMN pairs text[];
ALTER TABLE risk_alert.refused_event ADD COLUMN hits jsonb;
ALTER TABLE risk_alert.snooze ADD COLUMN pairs text[];
ALTER TABLE risk_alert.alert_change DROP CONSTRAINT alert_change_action_check,
    ADD CHECK (action IN ('acknowledged', 'assigned', 'unassigned', 'noted', 'resolved',
                          'reopened', 'escalated', 'snoozed', 'unsnoozed', 'cleared', 'uncleared'));

-- A denial sorts before a review
DROP INDEX risk_alert.alert_worst, risk_alert.alert_group;
CREATE INDEX alert_worst ON risk_alert.alert (
        pg_catalog.array_position('{critical,high,medium}'::text[], severity),
        (score + CASE decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END) DESC,
        magnitude DESC, raised_at, alert_id)
    WHERE status <> 'resolved';
CREATE INDEX alert_group ON risk_alert.alert (
        stream, lead_rule, severity,
        (score + CASE decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END) DESC,
        magnitude DESC, raised_at, alert_id)
    INCLUDE (assignee, score, decision) WHERE status <> 'resolved';
