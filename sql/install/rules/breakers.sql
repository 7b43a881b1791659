-- Circuit breakers: a rule that fires for far more events than usual becomes a shadow rule.
--
-- The worker calls _judge_rules() after writing the rules' counters (worker/jobs/periodic.c).  A
-- rule's firing rate on recent events is compared with its baseline, the rate on earlier events.
-- Both are stored in rule_stat, so they survive a restart.
--
-- Random variation must not trip a breaker, however rarely the rule fires.  So there must be 100
-- recent events and 1,000 earlier ones, and the rule must have fired for 20 events more than its
-- factor allows.  Recent events are merged into the baseline when they are a minute old.  The
-- baseline has a half-life of one week.

CREATE FUNCTION risk_alert_internal._check_breaker(factor float8) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF factor NOT BETWEEN 1 AND 1000000 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'factor must be between 1 and 1000000',
            DETAIL = pg_catalog.format('It is %s.', factor),
            HINT = 'With 10, the rule becomes shadow when it fires for ten times its usual share '
                   'of events. NULL takes the breaker off.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_breaker(float8) IS 'internal: checks the factor of a breaker';

-- Sets or removes a rule's breaker, as a step in changing the stream.
CREATE FUNCTION risk_alert_internal._change_breaker(of_rule int, factor float8) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    UPDATE risk_alert.rule r
       SET breaker = factor,
           usual_since = CASE WHEN r.breaker IS NULL THEN pg_catalog.clock_timestamp()
                              ELSE r.usual_since END
     WHERE r.rule_id = of_rule
$$;
COMMENT ON FUNCTION risk_alert_internal._change_breaker(int, float8) IS
    'internal: gives a rule a breaker, or takes it off';

CREATE FUNCTION risk_alert_internal._set_breaker(
        stream_name text, rule_name text, factor float8, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    r risk_alert.rule;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, rule_name);
    PERFORM risk_alert_internal._check_breaker(factor);
    s := risk_alert_internal._begin_change(stream_name, caller);
    r := risk_alert_internal._find_rule(s, rule_name);
    PERFORM risk_alert_internal._change_breaker(r.rule_id, factor);
    PERFORM risk_alert_internal._renew_definition(s.stream_id);
    PERFORM risk_alert_internal._invalidate_rules(s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_breaker(text, text, float8, bigint) IS
    'internal: see set_breaker()';

CREATE FUNCTION risk_alert.set_breaker(stream text, name text, factor float8) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._set_breaker(stream, name, factor, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.set_breaker(text, text, float8) IS
    'sets a rule''s circuit breaker: the rule becomes shadow when it fires for `factor` times its usual share of '
    'events; NULL removes the breaker';
REVOKE ALL ON FUNCTION risk_alert.set_breaker(text, text, float8) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._notify_eventless(alert_id bigint, stream text, event text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_notify('risk_alert', format('{"alert_id": %s, "stream": %s, "event": "%s"}', alert_id, to_json(stream), event))
$$;
COMMENT ON FUNCTION risk_alert_internal._notify_eventless(bigint, text, text) IS
    'internal: notifies listeners of an alert that has no event';

-- Raises an alert that has no event, such as one about a rule.
CREATE FUNCTION risk_alert_internal._raise_alert(s risk_alert.stream, lead_rule text, rules text[],
                                                 points int, explanation text)
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    score int := GREATEST(points, 0);
    new_alert bigint;
BEGIN
    INSERT INTO risk_alert.alert (stream_id, stream, lead_rule, event_time, last_event_time, score,
                                  decision, severity, rules, reasons, features, rule_set_version)
        VALUES (s.stream_id, s.name, lead_rule, pg_catalog.now(), pg_catalog.now(), score, 'review',
                'high', rules,
                pg_catalog.jsonb_build_array(pg_catalog.jsonb_build_object(
                    'rule', lead_rule, 'points', points, 'text', explanation)),
                '{}', s.version)
        RETURNING alert_id INTO new_alert;
    PERFORM risk_alert_internal._notify_eventless(new_alert, s.name, 'raised');
    RETURN new_alert;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._raise_alert(risk_alert.stream, text, text[], int, text) IS
    'internal: raises an alert about a rule, a column or a list';

-- Makes the rule shadow, as alter_rule() would, and raises an alert.  Returns false instead of waiting if somebody
-- is changing the stream.
CREATE FUNCTION risk_alert_internal._trip_breaker(of_rule int, since timestamptz, explanation text)
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    r risk_alert.rule;
BEGIN
    SELECT t.* INTO s FROM risk_alert.stream t
     WHERE t.stream_id = (SELECT u.stream_id FROM risk_alert.rule u WHERE u.rule_id = of_rule)
       FOR UPDATE SKIP LOCKED;
    IF NOT FOUND THEN
        RETURN false;
    END IF;

    -- read the rule again, since somebody may have changed it before we got the lock
    SELECT * INTO r FROM risk_alert.rule u
     WHERE u.rule_id = of_rule AND u.status = 'active' AND u.breaker IS NOT NULL
       AND u.usual_since = since;
    IF NOT FOUND THEN
        RETURN false;
    END IF;
    s := risk_alert_internal._begin_change(s.name, s.owner::oid::regrole);
    UPDATE risk_alert.rule_set v SET made_by = 'risk_alert worker'
     WHERE v.stream_id = s.stream_id AND v.version = s.version;
    UPDATE risk_alert.rule u SET status = 'shadow', tripped_at = pg_catalog.clock_timestamp()
     WHERE u.rule_id = of_rule;
    PERFORM risk_alert_internal._invalidate_rules(s.stream_id);

    PERFORM risk_alert_internal._raise_alert(s, r.name, ARRAY[r.name], r.points, explanation);
    RAISE WARNING USING
        MESSAGE = pg_catalog.format('rule "%s" of stream "%s" has become shadow', r.name, s.name),
        DETAIL = explanation;
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._trip_breaker(int, timestamptz, text) IS
    'internal: makes a rule shadow that fires too often';

CREATE FUNCTION risk_alert_internal._judge_rules() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    this_moment timestamptz := pg_catalog.clock_timestamp();
    latest bigint;
    latest_fired bigint;
    usual float8;           -- share
    kept float8;            -- what the usual events still count
BEGIN
    FOR r IN
        SELECT u.name, u.points, u.decision, u.status, u.breaker, u.suspended_at, u.usual_since AS since, st.*
          FROM risk_alert.rule u JOIN risk_alert.rule_stat st USING (rule_id)
         WHERE u.breaker IS NOT NULL AND u.status IN ('shadow', 'active') AND u.tripped_at IS NULL
    LOOP
        IF r.usual_since IS DISTINCT FROM r.since THEN
            UPDATE risk_alert.rule_stat st
               SET usual_since = r.since, usual_evaluated = 0, usual_fired = 0,
                   judged_at = this_moment, judged_evaluated = r.evaluated, judged_fired = r.fired
             WHERE st.rule_id = r.rule_id;
            CONTINUE;
        END IF;
        latest := r.evaluated - r.judged_evaluated;
        latest_fired := r.fired - r.judged_fired;
        usual := r.usual_fired / NULLIF(r.usual_evaluated, 0);
        CONTINUE WHEN latest < 100;
        IF r.status = 'active' AND (r.points > 0 OR r.decision <> 'approve') AND r.suspended_at IS NULL
           AND r.usual_evaluated >= 1000 AND latest_fired > r.breaker * usual * latest + 20 THEN
            PERFORM risk_alert_internal._trip_breaker(r.rule_id, r.since, pg_catalog.format(
                'rule "%s" fired for %s %% of the latest %s events, and usually for %s %%; '
                'its breaker has made it shadow', r.name,
                pg_catalog.round((100.0 * latest_fired / latest)::numeric, 2), latest,
                pg_catalog.round((100 * usual)::numeric, 2)));
        ELSIF this_moment >= r.judged_at + interval '1 minute' THEN
            kept := pg_catalog.power(0.5::float8, LEAST(
                EXTRACT(epoch FROM this_moment - r.judged_at)::float8 / 604800, 1000));
            UPDATE risk_alert.rule_stat st
               SET usual_evaluated = st.usual_evaluated * kept + latest,
                   usual_fired = st.usual_fired * kept + latest_fired,
                   judged_at = this_moment, judged_evaluated = r.evaluated, judged_fired = r.fired
             WHERE st.rule_id = r.rule_id;
        END IF;
    END LOOP;
    RETURN EXISTS (SELECT FROM risk_alert.rule u WHERE u.breaker IS NOT NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judge_rules() IS
    'internal: sees whether rules fire too often; has any rule a breaker?';
