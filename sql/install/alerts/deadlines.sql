-- Deadlines for alerts, by severity.  Views and next_alert() compute the due time from when an
-- alert was raised.  So a new deadline also applies to existing alerts, and an alert that becomes
-- more severe is due earlier.

CREATE TABLE risk_alert.alert_deadline (
    severity    text PRIMARY KEY CHECK (severity IN ('low', 'medium', 'high', 'critical')),
    within      interval NOT NULL
);
COMMENT ON TABLE risk_alert.alert_deadline IS 'how soon alerts are due; see view deadlines';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.alert_deadline', '');

CREATE INDEX alert_due ON risk_alert.alert (severity, raised_at) WHERE status <> 'resolved';
COMMENT ON INDEX risk_alert.alert_due IS 'finds open alerts that are overdue';

CREATE VIEW risk_alert.deadlines AS
    SELECT d.severity, d.within FROM risk_alert.alert_deadline d;
COMMENT ON VIEW risk_alert.deadlines IS 'how soon alerts are due, by severity';
COMMENT ON COLUMN risk_alert.deadlines.severity IS 'severity to which the deadline applies';
COMMENT ON COLUMN risk_alert.deadlines.within IS 'time from when an alert is raised until it is due';

CREATE FUNCTION risk_alert.set_deadline(severity text, within interval) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
BEGIN
    PERFORM risk_alert_internal._not_null('severity', set_deadline.severity);
    IF set_deadline.severity NOT IN ('low', 'medium', 'high', 'critical') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'severity is not known',
            DETAIL = pg_catalog.format('It is "%s".', set_deadline.severity),
            HINT = 'Severities are: low, medium, high, critical.';
    ELSIF set_deadline.within NOT BETWEEN interval '1 second' AND interval '10 years' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'within must be between 1 second and 10 years',
            DETAIL = pg_catalog.format('It is %s.', set_deadline.within);
    END IF;
    PERFORM risk_alert_internal._check_snapshot(
        'the deadline', 'SELECT count(*) FROM risk_alert.alert_deadline d WHERE d.severity = $1',
        set_deadline.severity);
    DELETE FROM risk_alert.alert_deadline d WHERE d.severity = set_deadline.severity;
    INSERT INTO risk_alert.alert_deadline (severity, within)
        SELECT set_deadline.severity, set_deadline.within WHERE set_deadline.within IS NOT NULL
        ON CONFLICT (severity) DO UPDATE SET within = EXCLUDED.within;
    PERFORM risk_alert_internal._audit_setting(format('deadline of %s alerts', set_deadline.severity),
                                               'due within ' || risk_alert_internal._interval_words(set_deadline.within));
    IF risk_alert_internal._other_nodes(NULL) <> '{}' THEN
        RAISE NOTICE 'the deadline applies only to the alerts of this node' USING HINT = 'Set it on every node.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert.set_deadline(text, interval) IS
    'sets how long after being raised the alerts of a severity are due; NULL removes the deadline';
REVOKE ALL ON FUNCTION risk_alert.set_deadline(text, interval) FROM PUBLIC;
