-- Warnings of limits: the rule that warn_at generates, and its alerts.  See src/worker/score/warnings.c.

CREATE FUNCTION risk_alert.near_limit(name text, maximum numeric, used numeric, share numeric, counts bool) RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN counts AND used >= share * maximum;
COMMENT ON FUNCTION risk_alert.near_limit(text, numeric, numeric, numeric, bool) IS
    'the condition of the rule that warns of limit `name`, as create_limit() writes it. It is true for a row that '
    '`counts`, if `used` is at least that `share` of `maximum`';
REVOKE ALL ON FUNCTION risk_alert.near_limit(text, numeric, numeric, numeric, bool) FROM PUBLIC;

-- Raises the alert unless the entity has one of that rule, even a resolved one, whose time lies between "after" and
-- "before".  Only the stream's worker calls this, so calls do not race.
CREATE FUNCTION risk_alert_internal._warn_of_limit(of_stream int, of_rule int, of_entity text, moment timestamptz,
                                                   after timestamptz, before timestamptz, its_reasons jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
AS $$
DECLARE
    raised record;
BEGIN
    INSERT INTO risk_alert.alert (stream_id, stream, entity, lead_rule, event_time, last_event_time, score, decision, severity,
                                  rules, reasons, features, rule_set_version)
        SELECT s.stream_id, s.name, of_entity, r.name, moment, moment, 0, 'review', r.severity, ARRAY[r.name], its_reasons, '{}', s.version
          FROM risk_alert.stream s JOIN risk_alert.rule r USING (stream_id)
         WHERE (s.stream_id, r.rule_id) = (of_stream, of_rule)
           AND NOT EXISTS (SELECT FROM (SELECT * FROM risk_alert.alert a WHERE a.entity = of_entity OFFSET 0) a
                            WHERE (a.stream_id, a.lead_rule) = (of_stream, r.name) AND a.event_time > after AND a.event_time < before)
        RETURNING alert_id, stream INTO raised;
    IF FOUND THEN
        PERFORM risk_alert_internal._notify_eventless(raised.alert_id, raised.stream, 'raised');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_limit(int, int, text, timestamptz, timestamptz, timestamptz, jsonb) IS
    'internal: raises the alert that an entity is near a limit, once for each period';
