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

CREATE FUNCTION risk_alert_internal._key_digest(event_key text) RETURNS bytea
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.sha256(pg_catalog.convert_to(event_key, pg_catalog.getdatabaseencoding()));
COMMENT ON FUNCTION risk_alert_internal._key_digest(text) IS 'internal: a key as table confirmed_event has it';

-- Records or withdraws the confirmation of these alerts' events as fraud.  With "only_key", is_fraud is the verdict of
-- that event's review.  Otherwise it is the alerts' outcome, or NULL if they are reopened.  An alert's outcome
-- overrules an analyst's verdict on an event only if the alert has no other event.
CREATE FUNCTION risk_alert_internal._confirm_events(alert_ids bigint[], is_fraud bool, only_key text DEFAULT NULL)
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
        SELECT DISTINCT e.stream_id, e.event_time, risk_alert_internal._key_digest(e.event_key) AS key_digest,
               COALESCE(CASE WHEN only_key IS NULL AND (is_fraud IS NULL OR a.events > 1) AND r.decided_by IS NOT NULL
                             THEN r.state = 'denied' END, is_fraud, false) AS confirmed, e.event_key
          FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id)
          LEFT JOIN risk_alert.review r ON (r.stream_id, r.event_id, r.event_time) = (e.stream_id, e.event_id, e.event_time)
         WHERE e.alert_id = ANY (alert_ids) AND e.wait >= 0 AND (e.event_key = only_key) IS NOT FALSE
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
COMMENT ON FUNCTION risk_alert_internal._confirm_events(bigint[], bool, text) IS
    'internal: confirms the events of alerts as frauds, or takes that back';

-- Adds the missing confirmations for alerts that are resolved as true positives.  Called by an upgrade, and when a
-- stream begins to use verdicts, since its alerts may come from an older dump.
CREATE FUNCTION risk_alert_internal._confirm_past(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    INSERT INTO risk_alert.confirmed_event
        SELECT e.stream_id, e.event_time, digest,
               COALESCE((SELECT max(c.changed_at) FROM risk_alert.alert_change c
                          WHERE c.alert_id = a.alert_id AND c.action = 'resolved'), a.raised_at)
          FROM risk_alert.alert a JOIN risk_alert.alert_event e USING (alert_id), risk_alert_internal._key_digest(e.event_key) digest
         WHERE a.outcome = 'true_positive' AND (a.stream_id = of_stream) IS NOT FALSE AND e.wait >= 0
           AND NOT EXISTS (SELECT FROM risk_alert.confirmed_event c
                            WHERE (c.stream_id, c.event_time, c.key_digest) = (e.stream_id, e.event_time, digest));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._confirm_past(int) IS
    'internal: confirms the events of true positives from before version 0.5; NULL stands for all streams';
DO $$ BEGIN PERFORM risk_alert_internal._confirm_past(NULL); END $$;

CREATE FUNCTION risk_alert.confirmed() RETURNS bool
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_confirmed';
COMMENT ON FUNCTION risk_alert.confirmed() IS
    'for labels: true if analysts have confirmed the event as a fraud. The label `confirmed` is short for this call, '
    'unless the table has a column of that name';
REVOKE ALL ON FUNCTION risk_alert.confirmed() FROM PUBLIC;
