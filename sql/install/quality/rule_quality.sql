-- Rule quality over any period.
--
-- The worker counts per hour how often rules fire (rule_hour).  Everything else comes from the
-- alerts.  Alerts without an event are about a rule itself, and say nothing about what it detects.

CREATE FUNCTION risk_alert_internal._rule_quality(stream text, from_time timestamptz, to_time timestamptz)
    RETURNS TABLE (rule text, status text, fired bigint, alerts bigint, true_positives bigint, false_positives bigint,
                   inconclusive bigint, open bigint, "precision" numeric, amount_caught numeric)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH counted AS (
            SELECT h.rule AS name, pg_catalog.sum(h.fired)::bigint AS fired
              FROM risk_alert.rule_hour h
             WHERE h.stream = _rule_quality.stream
               AND h.hour > COALESCE(from_time, '-infinity') - interval '1 hour'
               AND h.hour < COALESCE(to_time, 'infinity')
             GROUP BY h.rule
        ), raised AS (
            SELECT r.name, pg_catalog.sum(a.n)::bigint AS alerts,
                   COALESCE(pg_catalog.sum(a.n) FILTER (WHERE a.outcome = 'true_positive'), 0)::bigint AS true_positives,
                   COALESCE(pg_catalog.sum(a.n) FILTER (WHERE a.outcome = 'false_positive'), 0)::bigint AS false_positives,
                   pg_catalog.sum(a.n) FILTER (WHERE a.outcome = 'inconclusive')::bigint AS inconclusive,
                   pg_catalog.sum(a.n) FILTER (WHERE a.outcome IS NULL)::bigint AS open,
                   pg_catalog.sum(a.amount) AS amount_caught
              FROM (SELECT COALESCE(b.first_rules, b.rules) AS rules, b.outcome, pg_catalog.count(*) AS n,
                           pg_catalog.sum((SELECT pg_catalog.sum(pg_catalog.abs(e.amount)) FROM risk_alert_internal._judgements e
                                            WHERE e.alert_id = b.alert_id AND e.is_fraud))
                               FILTER (WHERE b.outcome = 'true_positive' AND b.amount IS NOT NULL
                                         AND NOT (SELECT risk_alert_internal._currencies()) ? b.stream) AS amount
                      FROM risk_alert.alert b
                     WHERE b.stream = _rule_quality.stream AND b.event_key IS NOT NULL
                       AND b.raised_at >= COALESCE(from_time, '-infinity')
                       AND b.raised_at < COALESCE(to_time, 'infinity')
                     GROUP BY 1, 2) a
             CROSS JOIN LATERAL pg_catalog.unnest(a.rules) r (name)
             GROUP BY r.name
        ), present AS (
            SELECT u.name, u.status
              FROM risk_alert.rule u JOIN risk_alert.stream s USING (stream_id)
             WHERE s.name = _rule_quality.stream
        )
        SELECT name, COALESCE(p.status, 'dropped'), COALESCE(c.fired, 0), COALESCE(r.alerts, 0),
               COALESCE(r.true_positives, 0), COALESCE(r.false_positives, 0),
               COALESCE(r.inconclusive, 0), COALESCE(r.open, 0),
               pg_catalog.round(r.true_positives::numeric
                                / NULLIF(r.true_positives + r.false_positives, 0), 4),
               r.amount_caught
          FROM present p FULL JOIN counted c USING (name) FULL JOIN raised r USING (name)
         ORDER BY name;
    IF NOT FOUND THEN
        -- Raise an error if the stream is unknown.  This is checked last, because a dropped stream's statistics can
        -- still be read.
        PERFORM risk_alert_internal._find_stream(stream);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._rule_quality(text, timestamptz, timestamptz) IS
    'internal: rule_quality() without the warning about other nodes';

CREATE FUNCTION risk_alert.rule_quality(stream text, from_time timestamptz DEFAULT NULL,
                                        to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (rule text, status text, fired bigint, alerts bigint, true_positives bigint, false_positives bigint,
                   inconclusive bigint, open bigint, "precision" numeric, amount_caught numeric)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._warn_one_node('rule_quality', stream,
        ARRAY[to_jsonb(from_time) #>> '{}', to_jsonb(to_time) #>> '{}']);
    RETURN QUERY SELECT * FROM risk_alert_internal._rule_quality(stream, from_time, to_time);
END
$$;
COMMENT ON FUNCTION risk_alert.rule_quality(text, timestamptz, timestamptz) IS
    'returns for each rule how often it fired in a period, how many alerts resulted, their outcomes, and the amount '
    'of the true positives';
REVOKE ALL ON FUNCTION risk_alert.rule_quality(text, timestamptz, timestamptz) FROM PUBLIC;

CREATE FUNCTION risk_alert.rule_overlap(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (rule text, other_rule text, alerts bigint, share numeric)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._warn_one_node('rule_overlap', stream,
        ARRAY[to_jsonb(from_time) #>> '{}', to_jsonb(to_time) #>> '{}']);
    RETURN QUERY
        WITH raised AS MATERIALIZED (
            SELECT COALESCE(a.first_rules, a.rules) AS rules, pg_catalog.count(*) AS n
              FROM risk_alert.alert a
             WHERE a.stream = rule_overlap.stream AND a.event_key IS NOT NULL
               AND a.raised_at >= COALESCE(from_time, '-infinity')
               AND a.raised_at < COALESCE(to_time, 'infinity')
             GROUP BY 1
        ), total AS (
            SELECT r.name, pg_catalog.sum(a.n)::bigint AS alerts,
                   COALESCE(pg_catalog.sum(a.n) FILTER (WHERE pg_catalog.cardinality(a.rules) = 1), 0)::bigint AS alone
              FROM raised a CROSS JOIN LATERAL pg_catalog.unnest(a.rules) r (name)
             GROUP BY r.name
        ), together AS (
            SELECT r.name, o.name AS other, pg_catalog.sum(a.n)::bigint AS alerts
              FROM raised a CROSS JOIN LATERAL pg_catalog.unnest(a.rules) r (name)
             CROSS JOIN LATERAL pg_catalog.unnest(a.rules) o (name)
             WHERE o.name <> r.name
             GROUP BY r.name, o.name
             UNION ALL
            SELECT t.name, NULL, t.alone FROM total t
        )
        SELECT t.name, b.other, b.alerts, pg_catalog.round(b.alerts::numeric / t.alerts, 4)
          FROM total t JOIN together b USING (name)
         ORDER BY t.name, b.other NULLS FIRST;
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._find_stream(stream);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert.rule_overlap(text, timestamptz, timestamptz) IS
    'returns for each rule how many of its alerts it raised alone (`other_rule` is NULL), and for how many each other '
    'rule fired too';
REVOKE ALL ON FUNCTION risk_alert.rule_overlap(text, timestamptz, timestamptz) FROM PUBLIC;
