-- Writes verdicts to the history of their alerts.
--
-- A verdict can come before the worker has written the payment's alert.  It takes effect at once, and waits in table
-- unfiled_verdict until the alert is there.  If the analyst's transaction wrote the alert, the worker would wait for it.
--
-- The withdrawal of an approval takes the same way, so applications hear of it as they do of a verdict.

CREATE TABLE risk_alert.unfiled_verdict (
    stream_id  int NOT NULL,
    event_key  text NOT NULL,
    event_time timestamptz NOT NULL,
    wait       bigint NOT NULL,
    state      text NOT NULL,
    decided_by name,
    decided_at timestamptz NOT NULL,
    note       text,
    resolves   bool NOT NULL,
    due_at     timestamptz NOT NULL,
    decision   text
);
CREATE INDEX unfiled_verdict_due ON risk_alert.unfiled_verdict (due_at);
CREATE INDEX unfiled_verdict_key ON risk_alert.unfiled_verdict USING hash (event_key);
ALTER TABLE risk_alert.unfiled_verdict REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.unfiled_verdict IS 'verdicts whose alerts the worker has yet to write';
COMMENT ON COLUMN risk_alert.unfiled_verdict.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.unfiled_verdict.event_key IS 'key of the payment';
COMMENT ON COLUMN risk_alert.unfiled_verdict.event_time IS 'as in table review';
COMMENT ON COLUMN risk_alert.unfiled_verdict.wait IS 'as in table review';
COMMENT ON COLUMN risk_alert.unfiled_verdict.state IS 'approved, denied or withdrawn';
COMMENT ON COLUMN risk_alert.unfiled_verdict.decided_by IS 'the analyst; NULL if the deadline has decided';
COMMENT ON COLUMN risk_alert.unfiled_verdict.decided_at IS 'when the verdict was given';
COMMENT ON COLUMN risk_alert.unfiled_verdict.note IS 'its note';
COMMENT ON COLUMN risk_alert.unfiled_verdict.resolves IS 'true if it is from settle_review(), which also resolves the alert';
COMMENT ON COLUMN risk_alert.unfiled_verdict.due_at IS 'when to try next';
COMMENT ON COLUMN risk_alert.unfiled_verdict.decision IS 'what has replaced a withdrawn approval: review or deny';
COMMENT ON INDEX risk_alert.unfiled_verdict_due IS 'finds the verdicts to try';
COMMENT ON INDEX risk_alert.unfiled_verdict_key IS 'finds the verdict of a payment';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.unfiled_verdict', '');

-- Gives the worker the first second of a review to write its alert, so that a quick verdict meets the payment's hits.
-- There is no point in that if this transaction cannot see the alert, or may have begun the review itself.
CREATE FUNCTION risk_alert_internal._await_alert(s risk_alert.stream, id text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.review;
BEGIN
    LOOP
        SELECT * INTO r FROM risk_alert.review t
         WHERE (t.stream_id, t.event_id, t.generation, t.state) = (s.stream_id, id, 0, 'waiting') AND t.waiting_since < now()
           AND NOT EXISTS (SELECT FROM risk_alert.alert_event e
                            WHERE (e.stream_id, e.event_id, e.event_time, e.wait) = (t.stream_id, t.event_id, t.event_time, t.wait));
        EXIT WHEN NOT FOUND OR current_setting('transaction_isolation') <> 'read committed';
        PERFORM risk_alert_internal._replace_lost_alert(s, r.event_key, r.event_time, r.wait);
        EXIT WHEN r.waiting_since < clock_timestamp() - interval '1 second';
        PERFORM pg_sleep(0.005);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._await_alert(risk_alert.stream, text) IS 'internal: waits briefly for the alert of a new review';

CREATE FUNCTION risk_alert_internal._file_verdict(v risk_alert.unfiled_verdict) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    a record;
    change bigint;
BEGIN
    SELECT t.alert_id, t.stream, t.status, e.pairs INTO a FROM risk_alert.alert_event e JOIN risk_alert.alert t USING (alert_id)
     WHERE (e.stream_id, e.event_id, e.event_time, e.wait) = (v.stream_id, risk_alert_internal._event_id(v.event_key), v.event_time, v.wait);
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    INSERT INTO risk_alert.alert_change (alert_id, changed_at, changed_by, action, note, old_status, new_status, event_key, new_decision)
        VALUES (a.alert_id, v.decided_at, v.decided_by, v.state, v.note, a.status, a.status, v.event_key, v.decision)
        RETURNING change_id INTO change;
    PERFORM risk_alert_internal._confirm_events(ARRAY[a.alert_id], v.state = 'denied', v.event_key, v.event_time)
      WHERE v.decided_by IS NOT NULL;
    PERFORM risk_alert_internal._notify_at_commit(json_build_object(
        'alert_id', a.alert_id, 'stream', a.stream, 'event', v.state, 'by', v.decided_by)::text);

    -- the analyst has not seen the hits, if there are any
    PERFORM risk_alert_internal._resolve_settled(a.alert_id, v.note, o.oid::regrole) FROM pg_roles o
      WHERE v.resolves AND a.pairs IS NULL AND o.rolname = v.decided_by;
    RETURN change;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._file_verdict(risk_alert.unfiled_verdict) IS
    'internal: writes a verdict to the history of its alert, and returns that line; NULL if there is no alert yet';

CREATE FUNCTION risk_alert_internal._withdraw_approval(of_stream int, key text, at timestamptz, of_wait bigint, decision text) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    INSERT INTO risk_alert.unfiled_verdict
        VALUES (of_stream, key, at, of_wait, 'withdrawn', NULL, clock_timestamp(), NULL, false, now(), decision);
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._withdraw_approval(int, text, timestamptz, bigint, text) IS
    'internal: has the worker announce that an approved payment waits again or is denied';

-- Called by the worker about once a second.  Returns true if there is more to do at once.
CREATE FUNCTION risk_alert_internal._file_verdicts() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '20ms'
AS $$
DECLARE
    u record;
    change bigint;
    tried int := 0;
BEGIN
    FOR u IN SELECT t.ctid, t AS v, s FROM risk_alert.unfiled_verdict t LEFT JOIN risk_alert.stream s USING (stream_id)
              WHERE t.due_at <= now() ORDER BY t.due_at LIMIT 50 FOR UPDATE OF t SKIP LOCKED
    LOOP
        tried := tried + 1;
        BEGIN
            PERFORM risk_alert_internal._replace_lost_alert(u.s, (u.v).event_key, (u.v).event_time, (u.v).wait)
              WHERE (u.v).decided_at < now() - interval '5 seconds';
            change := risk_alert_internal._file_verdict(u.v);
            UPDATE risk_alert.review r SET change_id = change
             WHERE (r.stream_id, r.event_id, r.decided_at) = ((u.v).stream_id, risk_alert_internal._event_id((u.v).event_key), (u.v).decided_at)
               AND change IS NOT NULL;
            DELETE FROM risk_alert.unfiled_verdict t WHERE t.ctid = u.ctid AND (change IS NOT NULL OR (u.s).stream_id IS NULL);
        EXCEPTION
            WHEN lock_not_available THEN NULL;
            WHEN OTHERS THEN RAISE WARNING 'could not file a verdict of stream "%": %', (u.s).name, SQLERRM;
        END;
        UPDATE risk_alert.unfiled_verdict t SET due_at = now() + LEAST(GREATEST((now() - t.decided_at) / 10, '0.5 s'), '30 s')
         WHERE t.ctid = u.ctid;
    END LOOP;
    RETURN tried = 50;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._file_verdicts() IS 'internal: files the verdicts whose alerts have been written meanwhile';

-- An alert that is still missing when the queue is empty will not come, as when somebody has deleted it.  The
-- application must hear of the verdict anyway.
CREATE FUNCTION risk_alert_internal._replace_lost_alert(s risk_alert.stream, key text, at timestamptz, of_wait bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    WITH event AS (
        INSERT INTO risk_alert.alert_event (stream_id, event_key, alert_id, event_time, score, rules, decision, wait)
            SELECT s.stream_id, key, nextval('risk_alert.alert_alert_id_seq'), at, 0, '{}', 'review', of_wait
              FROM risk_alert.stat_streams t
             WHERE (t.stream, t.queued) = (s.name, 0) AND NOT EXISTS (
                       SELECT FROM risk_alert.alert_event e
                        WHERE (e.stream_id, e.event_id, e.event_time, e.wait)
                              = (s.stream_id, risk_alert_internal._event_id(key), at, of_wait))
            ON CONFLICT DO NOTHING RETURNING alert_id
    )
    INSERT INTO risk_alert.alert (alert_id, stream_id, stream, event_key, lead_rule, event_time, last_event_time, score,
                                  decision, severity, rules, reasons, features, rule_set_version)
        SELECT e.alert_id, s.stream_id, s.name, key, 'review_within', at, at, 0, 'review', 'low', '{}',
               '[{"rule": "review_within", "points": 0, "text": "the payment has waited for a verdict, or has lost its approval"}]', '{}', s.version
          FROM event e;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._replace_lost_alert(risk_alert.stream, text, timestamptz, bigint) IS
    'internal: gives a verdict an alert, if its own is lost';
