-- Finds the events of an alert, and scores a stored event again, for explanations, reports and verdicts.

CREATE FUNCTION risk_alert_internal._score_again(stream text, event_key text, version bigint,
                                                 clock timestamptz, wait bigint, OUT score int, OUT rules text[],
                                                 OUT pairs text[], OUT unknown text[], OUT obstacle text)
    RETURNS record
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_score_again';
COMMENT ON FUNCTION risk_alert_internal._score_again(text, text, bigint, timestamptz, bigint) IS
    'internal: scores a stored event as of its time with a version of the rules; NULL: it is gone';

-- Returns the transaction that raised an alert.  A row with a later xmin was written after the alert.
CREATE FUNCTION risk_alert_internal._alert_xid(wanted bigint) RETURNS xid
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.xmin FROM risk_alert.alert a JOIN risk_alert.alert_event e USING (alert_id)
     WHERE a.alert_id = wanted AND e.event_key = a.event_key AND e.event_time = a.event_time
$$;
COMMENT ON FUNCTION risk_alert_internal._alert_xid(bigint) IS
    'internal: the transaction that has raised the alert';

CREATE FUNCTION risk_alert_internal._refuse_refused(alert_id bigint, wait bigint) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._is_refused(wait) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the row of alert %s was refused', alert_id), DETAIL = 'Only a stored row can be scored again.',
            HINT = format('SELECT * FROM risk_alert.alert_row(%s)', alert_id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_refused(bigint, bigint) IS
    'internal: raises an error for an alert''s event that was never stored';

-- Returns an alert's first event.  With "shown", it returns the event whose rules and features the alert shows: the
-- first one that was added with the alert's score and rules.  "added" is the transaction that added the event, so a
-- row with a later xmin was written afterwards.
--
-- If the first event has moved to another alert, its score comes from this alert, unless other events have
-- escalated it, and "added" is unknown.
CREATE FUNCTION risk_alert_internal._event_of_alert(wanted bigint, shown bool, OUT event_key text,
                                                    OUT event_time timestamptz, OUT score int,
                                                    OUT rules text[], OUT added xid, OUT wait bigint)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.event_key, e.event_time, e.score, e.rules, e.xmin, e.wait
      FROM risk_alert.alert a,
           LATERAL (SELECT v.event_key, v.event_time, v.score, v.rules, v.xmin, v.wait, v.ctid
                      FROM risk_alert.alert_event v WHERE v.alert_id = a.alert_id
                    UNION ALL
                    SELECT v.event_key, v.event_time,
                           CASE WHEN a.first_rules IS NULL OR a.events = 0 THEN a.score END,
                           CASE WHEN a.events = 0 THEN a.rules ELSE COALESCE(a.first_rules, a.rules) END,
                           NULL, v.wait, NULL
                      FROM risk_alert.alert_event v
                     WHERE (v.stream_id, v.event_id, v.event_time, v.wait)
                           = (a.stream_id, risk_alert_internal._event_id(a.event_key), a.event_time, 0)
                       AND NOT EXISTS (SELECT FROM risk_alert.alert_event o
                                        WHERE (o.alert_id, o.event_key, o.event_time)
                                              = (a.alert_id, a.event_key, a.event_time))) e
     WHERE a.alert_id = wanted
     ORDER BY shown AND e.rules = a.rules DESC, shown AND e.score = a.score DESC NULLS LAST,
              e.event_key = a.event_key AND e.event_time = a.event_time DESC,
              risk_alert_internal._widen_xid(e.xmin), e.ctid
     LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._event_of_alert(bigint, bool) IS
    'internal: the first event of an alert, or the one whose features it shows';

-- Widens a transaction ID to 64 bits, to compare the xmin of stored rows.  age() would turn negative after 2^31
-- transactions.
CREATE FUNCTION risk_alert_internal._widen_xid(xid) RETURNS bigint
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_widen_xid_fn';
COMMENT ON FUNCTION risk_alert_internal._widen_xid(xid) IS
    'internal: the latest 64-bit transaction ID that has these low 32 bits';

-- Scores a stored event on today's data, and returns the limit or rule that denies it, or NULL.  The rules in "lifted" do not deny.
-- Fails if a rule that could deny cannot be evaluated right now, since that must not count as a pass.
CREATE FUNCTION risk_alert_internal._denying_rule(s risk_alert.stream, key text, lifted text[]) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    scored CONSTANT record := risk_alert_internal._score_again(s.name, key, s.version, clock_timestamp(), 0);
    deciding risk_alert.rule;
BEGIN
    IF 'blocked_party' = ANY (scored.rules) THEN        -- this built-in rule has no row
        RETURN 'blocked_party';
    END IF;
    SELECT r.* INTO deciding FROM risk_alert.rule r
     WHERE (r.stream_id, r.status) = (s.stream_id, 'active') AND r.name = ANY (scored.rules || scored.unknown)
       AND (r.kind = 'limit' OR r.decision IS NOT NULL) AND (r.name <> ALL (lifted) OR r.decision = 'approve')
       AND (r.name = ANY (scored.rules) OR r.kind = 'limit' OR r.decision = 'deny')
     ORDER BY r.kind IS DISTINCT FROM 'limit', r.priority DESC, r.decision <> 'deny', r.name LIMIT 1;
    IF (deciding.kind = 'limit' OR deciding.decision = 'deny') IS NOT TRUE THEN
        RETURN NULL;
    ELSIF deciding.name = ANY (scored.unknown) THEN
        RAISE serialization_failure USING MESSAGE = format('rule "%s" cannot be evaluated for event "%s"', deciding.name, left(key, 100)),
            HINT = 'Try again. If this lasts, see risk_alert.protection.';
    END IF;
    RETURN deciding.name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._denying_rule(risk_alert.stream, text, text[]) IS
    'internal: the limit or rule that denies a stored event by now';
