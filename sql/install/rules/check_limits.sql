-- check_limits(): verifies limits against the table with plain SQL.  And the warning about rules that only look like limits.

-- The queries run with the caller's privileges.  So they must not call code that the author of a limit could have written,
-- unless the caller has no privilege that the author lacks.  Stored texts qualify every name outside pg_catalog.
CREATE FUNCTION risk_alert_internal._limit_queries(stream_name text, ticket bigint) RETURNS TABLE (name text, query text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    key text := array_to_string(ARRAY(SELECT format('event.%I', k) FROM unnest(s.key) k), ', ');
    l risk_alert_internal._limits;
    f risk_alert.feature;
    author text;
    maximum text;
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    IF risk_alert_internal._citus_kind(s.relation) IS NULL THEN
        PERFORM risk_alert_internal._warn_one_node('check_limits', s.name, NULL, 'Call it on every node.');
    END IF;
    FOR l IN SELECT * FROM risk_alert_internal._limits t WHERE t.stream_id = s.stream_id AND t.status = 'active' ORDER BY t.name LOOP
        f := risk_alert_internal._find_feature(s, quote_ident(l.name));
        name := l.name;
        maximum := COALESCE((SELECT format('COALESCE(risk_alert.overridden_maximum(%L, %L, %I::timestamptz, %s), %s)',
                                           s.name, l.name, s.event_time, v.entity, l.maximum)
                               FROM risk_alert.limits v WHERE (v.stream, v.name) = (s.name, l.name) AND v.entity <> '' AND EXISTS (
                                   SELECT FROM risk_alert.party_action a WHERE (a.action, a.subject, a.stream) = ('limit', l.name, s.name))),
                            l.maximum);
        query := format(
            E'SELECT (%s)::text, event.%I::timestamptz, w.used, l.maximum\n  FROM %s AS event,\n       LATERAL %s AS l,\n'
            '       LATERAL (SELECT COALESCE(%s, 0)::numeric OFFSET 0) AS w (used)\n'
            ' WHERE event.%2$I::timestamptz >= $1 AND event.%2$I::timestamptz < $2 AND l.applies\n'
            '   AND (NOT l.complete OR (w.used > l.maximum) IS NOT FALSE)\n ORDER BY 2, 1',
            key, s.event_time, risk_alert_internal._qualified(s.relation),
            risk_alert_internal._with_references(
                s, 'event', format('(%s) AND (%s) IS NOT FALSE AND (%s) IS NOT FALSE AS applies, %s AS complete, (%s)::numeric AS maximum',
                                   l.filter, COALESCE(f.filter, 'true'), l.adds, l.complete, maximum), NULL),
            CASE WHEN risk_alert_internal._is_joined(f) THEN risk_alert_internal._joined_feature(s, f, 'event')
                 ELSE format('(SELECT %s FROM %s WHERE %s AND %s)', risk_alert_internal._feature_value(s, f),
                             risk_alert_internal._qualified(s.relation), risk_alert_internal._entity_conditions(f),
                             risk_alert_internal._feature_conditions(s, f, true)) END);

        SELECT d.refobjid::regrole INTO author
          FROM pg_shdepend d JOIN pg_database b ON b.oid = d.dbid AND b.datname = current_database()
         WHERE d.classid = 'pg_proc'::regclass AND d.objid = 'risk_alert_internal._rules_run_as_this_role(int)'::regprocedure
           AND d.objsubid = s.stream_id AND NOT pg_has_role(d.refobjid, caller, 'MEMBER')
           AND EXISTS (SELECT FROM risk_alert_internal._expression_terms(query) t
                        WHERE t.kind IN ('call', 'cast', 'operator') AND t.qualifier <> 'risk_alert')
         LIMIT 1;
        IF FOUND THEN
            RAISE insufficient_privilege USING
                MESSAGE = format('cannot check limit "%s" as role %s', l.name, caller),
                DETAIL = format('It calls functions that role %s has chosen, and they would run with your privileges.', author),
                HINT = format('SET ROLE %s', author);
        END IF;
        RETURN NEXT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_queries(text, bigint) IS
    'internal: for each active limit, a query for the rows that exceed it between the times $1 and $2';

CREATE FUNCTION risk_alert.check_limits(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (name text, event_key text, event_time timestamptz, used numeric, maximum numeric)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET standard_conforming_strings = on
    SET row_security = off
    SET jit = off
AS $$
DECLARE
    l record;
BEGIN
    FOR l IN SELECT * FROM risk_alert_internal._limit_queries(stream, risk_alert_internal._ticket()) LOOP
        RETURN QUERY EXECUTE format('SELECT %L::text, q.* FROM (%s) q', l.name, l.query)
            USING COALESCE(from_time, '-infinity'), COALESCE(to_time, 'infinity');
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert.check_limits(text, timestamptz, timestamptz) IS
    'returns the stored rows that an active limit would deny, computed from the table by plain SQL with the caller''s '
    'privileges. `from_time` and `to_time` restrict the event times. No row means that all limits hold';
REVOKE ALL ON FUNCTION risk_alert.check_limits(text, timestamptz, timestamptz) FROM PUBLIC;

-- An ordinary rule on a sum looks like a limit, but a rule that approves with a higher priority lifts it.
CREATE FUNCTION risk_alert_internal._lifted_rules(s risk_alert.stream, OUT lifting text, OUT lifted text)
    RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT a.name, string_agg(format('"%s"', d.name), ', ' ORDER BY d.name)
      FROM risk_alert.rule a JOIN risk_alert.rule d USING (stream_id)
     WHERE a.stream_id = s.stream_id AND a.status = 'active' AND a.decision = 'approve' AND a.wait IS NULL
       AND d.status = 'active' AND d.wait IS NULL
       AND a.priority > CASE WHEN d.decision = 'deny' THEN d.priority WHEN d.points >= s.deny_at THEN 0 END
       AND EXISTS (SELECT FROM risk_alert.feature f
                    WHERE f.stream_id = s.stream_id AND f.function = 'sum'
                      AND quote_ident(f.name)
                          = ANY (risk_alert_internal._expression_names(d.condition)))
     GROUP BY a.name ORDER BY a.name
$$;
COMMENT ON FUNCTION risk_alert_internal._lifted_rules(risk_alert.stream) IS
    'internal: the rules that approve, each with the denying rules on sums that it overrides';

CREATE FUNCTION risk_alert_internal._warn_of_lifting(s risk_alert.stream, rule_name text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    lifted text := (SELECT l.lifted FROM risk_alert_internal._lifted_rules(s) l WHERE l.lifting = rule_name);
BEGIN
    IF lifted IS NOT NULL THEN
        RAISE WARNING 'rule "%" lifts a rule on a sum', rule_name USING
            DETAIL = format('Rows that it approves pass whatever their amount, despite %s.', lifted),
            HINT = 'No rule lifts a limit that risk_alert.create_limit() has made.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_lifting(risk_alert.stream, text) IS
    'internal: warns if a new rule overrides a denying rule on a sum';
