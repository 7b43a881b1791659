-- From 0.6 to 0.7: changes to the tables, types, indexes and triggers that 0.6 has.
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
                       risk_alert.stream_stat, risk_alert.party_action;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_catalog.pg_sleep(0.2);
        END;
    END LOOP;
    PERFORM pg_catalog.set_config('lock_timeout', before, true);
END
$locks$;

ALTER TABLE risk_alert.party_action ADD COLUMN lifted bytea[];
