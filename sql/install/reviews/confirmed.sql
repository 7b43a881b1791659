-- The events that analysts have confirmed as fraud, for features and labels.  src/features/compute/confirmed.c reads them.
--
-- Resolving an alert judges all its events, and a review or report_fraud() judges one.  A withdrawn confirmation is kept
-- for backtests.  The rows hold no values, so they can outlive their alerts.

-- C code depends on the order of the columns.
CREATE TABLE risk_alert.confirmed_event (
    stream_id    int NOT NULL,
    event_time   timestamptz NOT NULL,
    key_digest   bytea NOT NULL,
    confirmed_at timestamptz NOT NULL,
    withdrawn_at timestamptz
);
CREATE INDEX confirmed_event_time ON risk_alert.confirmed_event (stream_id, event_time);
ALTER TABLE risk_alert.confirmed_event REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.confirmed_event IS 'events that analysts have confirmed as fraud';
COMMENT ON COLUMN risk_alert.confirmed_event.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.confirmed_event.event_time IS 'time of the event';
COMMENT ON COLUMN risk_alert.confirmed_event.key_digest IS 'SHA-256 of its key';
COMMENT ON COLUMN risk_alert.confirmed_event.confirmed_at IS 'when the verdict was given';
COMMENT ON COLUMN risk_alert.confirmed_event.withdrawn_at IS 'when it was taken back, or NULL';
COMMENT ON INDEX risk_alert.confirmed_event_time IS 'finds the confirmed frauds of a period';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.confirmed_event', '');

-- What analysts have said about each event of an alert.  A verdict on the event counts before the alert's outcome,
-- unless the alert has no other event.
CREATE VIEW risk_alert_internal._judgements AS
    SELECT e.alert_id, e.stream_id, a.stream, e.event_id, e.event_key, e.event_time, e.wait, e.amount, e.replica_id,
           r.state AS verdict,
           CASE WHEN a.outcome <> 'inconclusive' AND (a.events = 1 OR r.state IS NULL) THEN a.outcome = 'true_positive'
                ELSE r.state = 'denied' END AS is_fraud
      FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id)
      LEFT JOIN LATERAL (SELECT t.state FROM risk_alert.review t
                          WHERE t.stream_id = e.stream_id AND t.event_id = e.event_id AND t.event_time = e.event_time
                            AND (e.wait >= 0 OR e.wait = t.wait) AND t.decided_by IS NOT NULL
                          ORDER BY t.generation LIMIT 1) r ON true;
COMMENT ON VIEW risk_alert_internal._judgements IS 'internal: whether analysts take each event of an alert for a fraud';

-- Records or withdraws the confirmation of these alerts' events as fraud, after the alerts were resolved or reopened.
-- With "only_key" and "only_time", it does so for that event alone, whose verdict is "is_fraud".
CREATE FUNCTION risk_alert_internal._confirm_events(alert_ids bigint[], is_fraud bool, only_key text DEFAULT NULL,
                                                    only_time timestamptz DEFAULT NULL)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET jit = off
AS $$
DECLARE
    moment CONSTANT timestamptz := clock_timestamp();
BEGIN
    WITH judged AS (
        SELECT j.*, risk_alert_internal._key_digest(j.event_key) AS key_digest FROM (
            SELECT v.stream_id, v.event_time, v.event_key, v.is_fraud IS TRUE FROM risk_alert_internal._judgements v
             WHERE only_key IS NULL AND v.alert_id = ANY (alert_ids) AND v.wait >= 0
            UNION       -- "+ 0" has the event found by its key, and not among all events of the alert
            SELECT e.stream_id, e.event_time, e.event_key, $2 FROM risk_alert.alert a, risk_alert.alert_event e
             WHERE a.alert_id = ANY (alert_ids) AND e.alert_id + 0 = a.alert_id AND e.wait >= 0
               AND (e.stream_id, e.event_id, e.event_time) = (a.stream_id, risk_alert_internal._event_id(only_key), only_time)
        ) j (stream_id, event_time, event_key, confirmed)
    ), withdrawn AS (
        UPDATE risk_alert.confirmed_event c SET withdrawn_at = moment FROM judged j
         WHERE (c.stream_id, c.event_time, c.key_digest) = (j.stream_id, j.event_time, j.key_digest)
           AND c.withdrawn_at IS NULL AND NOT j.confirmed AND NOT risk_alert_internal._is_reported(j.stream_id, j.event_key, j.event_time)
    )
    INSERT INTO risk_alert.confirmed_event
        SELECT j.stream_id, j.event_time, j.key_digest, moment FROM judged j
         WHERE j.confirmed AND NOT EXISTS (
                   SELECT FROM risk_alert.confirmed_event c
                    WHERE (c.stream_id, c.event_time, c.key_digest) = (j.stream_id, j.event_time, j.key_digest)
                      AND c.withdrawn_at IS NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._confirm_events(bigint[], bool, text, timestamptz) IS
    'internal: confirms the events of alerts as frauds, or takes that back';

CREATE FUNCTION risk_alert.confirmed() RETURNS bool
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_confirmed';
COMMENT ON FUNCTION risk_alert.confirmed() IS
    'for labels: true if analysts have confirmed the event as a fraud. The label `confirmed` is short for this call, '
    'unless the table has a column of that name';
REVOKE ALL ON FUNCTION risk_alert.confirmed() FROM PUBLIC;
