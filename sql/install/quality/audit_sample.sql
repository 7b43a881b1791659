-- Audit samples: a sample of the approved events, to find out what the rules miss.
--
-- The worker stores samples as alerts with the decision to approve (src/worker/score/scoring.c).  They
-- have no rules, so they do not affect any rule's statistics.

CREATE FUNCTION risk_alert_internal._check_audit_share(share float8) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF share NOT BETWEEN 0 AND 1 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'share must be between 0 and 1',
            DETAIL = pg_catalog.format('It is %s.', share),
            HINT = 'With 0.001, one of a thousand events that pass goes to review.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_audit_share(float8) IS 'internal: checks the share of an audit sample';

-- Sets the share of approved events that are sampled, as a step in changing the stream.
CREATE FUNCTION risk_alert_internal._change_audit_sample(of_stream int, new_share float8) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    DELETE FROM risk_alert.audit_sample a WHERE a.stream_id = of_stream;
    INSERT INTO risk_alert.audit_sample (stream_id, share) SELECT of_stream, new_share WHERE new_share > 0;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_audit_sample(int, float8) IS
    'internal: which share of the events that pass goes to review; NULL or 0: none';

CREATE FUNCTION risk_alert_internal._set_audit_sample(stream_name text, share float8, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
BEGIN
    PERFORM risk_alert_internal._check_audit_share(share);
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._change_audit_sample(s.stream_id, share);
    PERFORM risk_alert_internal._renew_definition(s.stream_id);
    PERFORM risk_alert_internal._invalidate_rules(s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_audit_sample(text, float8, bigint) IS 'internal: see set_audit_sample()';

CREATE FUNCTION risk_alert.set_audit_sample(stream text, share float8) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._set_audit_sample(stream, share, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.set_audit_sample(text, float8) IS
    'sends the given share of approved events to review, to learn what the rules miss; NULL stops sampling';
REVOKE ALL ON FUNCTION risk_alert.set_audit_sample(text, float8) FROM PUBLIC;

-- The bounds are Wilson's score interval, which is valid also for small samples and if no fraud was missed.
CREATE FUNCTION risk_alert.missed_estimate(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (sampled bigint, resolved bigint, missed bigint, share numeric, at_least numeric, at_most numeric)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    z CONSTANT float8 := 1.959963984540054;     -- 95 %
    n float8;
    p float8;
    middle float8;
    half float8;
BEGIN
    SELECT pg_catalog.count(*),
           pg_catalog.count(*) FILTER (WHERE a.outcome IN ('true_positive', 'false_positive')),
           pg_catalog.count(*) FILTER (WHERE a.outcome = 'true_positive')
      INTO sampled, resolved, missed
      FROM risk_alert.alert a
     WHERE a.stream = missed_estimate.stream AND a.decision = 'approve'
       AND a.raised_at >= COALESCE(from_time, '-infinity')
       AND a.raised_at < COALESCE(to_time, 'infinity');
    PERFORM risk_alert_internal._warn_one_node('missed_estimate', stream,
        ARRAY[to_jsonb(from_time) #>> '{}', to_jsonb(to_time) #>> '{}']);
    IF sampled = 0 THEN
        PERFORM risk_alert_internal._find_stream(stream);
    END IF;
    IF resolved > 0 THEN
        n := resolved;
        p := missed / n;
        middle := (p + z * z / (2 * n)) / (1 + z * z / n);
        half := z / (1 + z * z / n) * pg_catalog.sqrt(p * (1 - p) / n + z * z / (4 * n * n));
        share := pg_catalog.round(p::numeric, 6);
        at_least := pg_catalog.round(GREATEST(middle - half, 0)::numeric, 6);
        at_most := pg_catalog.round(LEAST(middle + half, 1)::numeric, 6);
    END IF;
    RETURN NEXT;
END
$$;
COMMENT ON FUNCTION risk_alert.missed_estimate(text, timestamptz, timestamptz) IS
    'estimates from the outcomes of the audit sample which share of approved events are frauds, with a 95% confidence '
    'interval';
REVOKE ALL ON FUNCTION risk_alert.missed_estimate(text, timestamptz, timestamptz) FROM PUBLIC;
