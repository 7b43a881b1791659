-- check_setup(): can each option, feature and rule of a stream be evaluated?

-- Returns why a call of one of our checking functions fails, or NULL
CREATE FUNCTION risk_alert_internal._fails(call text, sees_values bool) RETURNS text
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    EXECUTE format('SELECT risk_alert_internal.%s', call);
    RETURN NULL;
EXCEPTION WHEN OTHERS THEN
    RETURN CASE WHEN sees_values THEN SQLERRM ELSE 'SQLSTATE ' || SQLSTATE END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fails(text, bool) IS 'internal: the error of a check, or NULL';

-- Checks the entity, amount and label of a stream, and the entities of its rules.  They have no owner, and are
-- checked with the privileges of the extension's owner.
CREATE FUNCTION risk_alert_internal._check_options(s risk_alert.stream, sees_values bool)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    me oid := quote_ident(current_user)::regrole;
BEGIN
    RETURN QUERY
        SELECT 'option', 'warning', s.name, format('the stream''s %s cannot be used', c.option), problem,
               format('SELECT risk_alert.alter_stream(%L, %s => '''') -- or give it another one', s.name, c.option)
          FROM risk_alert.stream_option o,
               LATERAL (VALUES ('entity', format('_check_entity(%s, %L, %s)', s.stream_id,
                                                 risk_alert_internal._column_list(o.entity), me)),
                               ('amount', format('_check_amount(%L, %L, %L)', s.relation::oid, quote_ident(o.amount), me)),
                               ('label', format('_check_label(%s, %L, ''pg_catalog'', %s)', s.stream_id, o.label, me))
                       ) c (option, call),
               risk_alert_internal._fails(c.call, sees_values) problem
         WHERE o.stream_id = s.stream_id AND problem IS NOT NULL;
    RETURN QUERY
        SELECT 'rule', 'error', format('%s.%s', s.name, r.name), 'a rule''s entity cannot be used', problem,
               format('SELECT risk_alert.alter_rule(%L, %L, entity => '''') -- or give it another one', s.name, r.name)
          FROM risk_alert.rule r,
               risk_alert_internal._fails(format('_entity_expressions(%s, %L, ''pg_catalog'', %s)', s.stream_id,
                                                 risk_alert_internal._entity_text(r.entity, r.entity_sql), me),
                                          sees_values) problem
         WHERE r.stream_id = s.stream_id AND r.status <> 'retired' AND num_nonnulls(r.entity, r.entity_sql) > 0
           AND problem IS NOT NULL
         ORDER BY r.name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_options(risk_alert.stream, bool) IS
    'internal: findings about entities, amounts and labels';

-- Can each feature be computed, and does an index find its events?  "problems" is as in _check_rules().
CREATE FUNCTION risk_alert_internal._check_stream_features(s risk_alert.stream, problems jsonb)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    problem jsonb;
    missing text;
BEGIN
    FOR r IN
        SELECT f.*, f AS feature, t.relation, t.event_time
          FROM risk_alert.feature f LEFT JOIN risk_alert.stream t ON t.stream_id = COALESCE(f.source_id, f.stream_id)
         WHERE f.stream_id = s.stream_id ORDER BY f.name
    LOOP
        problem := problems -> ('feature ' || r.name);
        missing := CASE WHEN problem IS NULL THEN (risk_alert_internal._index_to_create(r.feature)).statement END;
        RETURN QUERY
            SELECT 'feature', 'warning', format('%s.%s', s.name, r.name), 'a feature can miss refused attempts',
                   format('Refused rows keep at most 1,000 bytes of column %I. A longer value counts as NULL.', a.attname),
                   'Copy the part that the feature reads to a stored generated column, and use that.'
              FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
             WHERE r.counts IN ('refused', 'all') AND a.attrelid = r.relation AND a.attnum > 0
               AND (t.typcategory IN ('A', 'C') OR t.oid IN ('json'::regtype, 'jsonb'::regtype))
               AND risk_alert_internal._expression_names(r.value, r.filter, r.since)
                   && ARRAY[quote_ident(a.attname), 'event.' || quote_ident(a.attname)]
             ORDER BY a.attnum;
        IF problem IS NOT NULL THEN
            RETURN QUERY
                SELECT 'feature', 'error', format('%s.%s', s.name, r.name), 'a feature cannot be computed',
                       problem ->> 'detail',
                       CASE WHEN NOT risk_alert_internal._role_exists(f.owner) THEN risk_alert_internal._take_feature(s.name, f)
                            ELSE COALESCE(problem ->> 'remedy', 'Repair what it uses, or drop it and create it again.') END
                  FROM risk_alert.feature f WHERE f.feature_id = r.feature_id;
        ELSIF r.counts = 'refused' THEN
            RETURN NEXT ROW('index', 'ok', pg_catalog.format('%s.%s', s.name, r.name), 'an index finds the entity''s events',
                'risk_alert.refused_event', NULL)::risk_alert_internal._finding;
        ELSIF missing IS NOT NULL THEN
            RETURN NEXT ROW('index', 'warning', pg_catalog.format('%s.%s', s.name, r.name), 'a feature has no index',
                'Each entity that is not in memory is read from the table, by a sequential scan.'
                || CASE WHEN EXISTS (SELECT FROM pg_catalog.pg_index i
                                      WHERE i.indrelid = r.relation
                                        AND risk_alert_internal._index_columns(i.indexrelid)
                                            @> (r.entity || r.event_time))
                        THEN ' An index on these columns does not count if it is partial or '
                             'invalid, or has another column order, collation or operator class.'
                        ELSE '' END,
                missing)::risk_alert_internal._finding;
        ELSIF r.entity_sql IS NOT NULL THEN
            RETURN NEXT ROW('index', 'info', pg_catalog.format('%s.%s', s.name, r.name), 'a feature has a computed entity',
                'It needs an index on its expressions and the event time, or on the column that its reference is matched by.',
                NULL)::risk_alert_internal._finding;
        ELSE
            RETURN NEXT ROW('index', 'ok', pg_catalog.format('%s.%s', s.name, r.name), 'an index finds the entity''s events',
                risk_alert_internal._column_list(r.entity || r.event_time), NULL)::risk_alert_internal._finding;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_stream_features(risk_alert.stream, jsonb) IS
    'internal: findings about a stream''s features';

-- Can the active rules, without the broken ones, reach the thresholds?
CREATE FUNCTION risk_alert_internal._check_reachable_score(s risk_alert.stream, broken text[])
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    reachable bigint;
BEGIN
    SELECT COALESCE(pg_catalog.sum(CASE u.decision WHEN 'deny' THEN 100 WHEN 'review' THEN GREATEST(u.points, s.review_at)
                                   ELSE GREATEST(u.points, u.former_points, 0) END), 0) INTO reachable
      FROM risk_alert.rule u
     WHERE u.stream_id = s.stream_id AND u.status = 'active' AND u.suspended_at IS NULL AND u.name <> ALL (broken);
    SELECT pg_catalog.count(*) FILTER (WHERE u.status = 'active') AS active,
           pg_catalog.bool_or(u.status = 'active' AND (u.rollout > 0 OR u.former_condition IS NOT NULL)) AS in_use INTO r
      FROM risk_alert.rule u WHERE u.stream_id = s.stream_id;
    IF r.active = 0 THEN
        RETURN;     -- see _no_rule_problems()
    ELSIF reachable < s.review_at THEN
        RETURN NEXT ROW('thresholds', 'warning', s.name, 'no score can reach review_at, so there will be no alerts',
            pg_catalog.format('The active rules add up to %s points at most; review_at is %s.', reachable, s.review_at),
            CASE reachable WHEN 0 THEN 'Give a rule points, or the decision review or deny.'
            ELSE pg_catalog.format('SELECT risk_alert.alter_stream(%L, review_at => %s) -- or give rules more points', s.name, reachable)
            END)::risk_alert_internal._finding;
    ELSE
        RETURN QUERY
            SELECT 'rules', 'ok', s.name, format('active rules: %s', r.active),
                   format('They add up to %s points at most; review_at is %s, deny_at is %s.', reachable, s.review_at, s.deny_at), NULL
             WHERE r.in_use;
        IF reachable < s.deny_at THEN
            RETURN NEXT ROW('thresholds', 'info', s.name, 'no score can reach deny_at',
                pg_catalog.format('The active rules add up to %s points at most; deny_at is %s.', reachable, s.deny_at), NULL)::risk_alert_internal._finding;
        END IF;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_reachable_score(risk_alert.stream, text[]) IS
    'internal: findings about a stream''s highest score';

-- Can each feature and rule of a stream be evaluated?  For callers who may not see values, _check_streams() later
-- removes what the findings say about thresholds, and all remediations except indexes.
CREATE FUNCTION risk_alert_internal._check_rules(s risk_alert.stream, sees_values bool)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    -- for each object that cannot be loaded, keyed by kind and name: the error, and the GRANT that is missing
    problems CONSTANT jsonb := (
        SELECT jsonb_object_agg(p.kind || ' ' || p.name, jsonb_build_object(
                   'detail', CASE WHEN sees_values THEN p.message ELSE 'SQLSTATE ' || p.code END,
                   'remedy', CASE WHEN p.code = '42501' THEN NULLIF(p.hint, '') END))
          FROM risk_alert_internal._load_problems(s.stream_id) p);
    broken text[] := '{}';
BEGIN
    RETURN QUERY SELECT * FROM risk_alert_internal._check_references(s, problems);
    RETURN QUERY SELECT * FROM risk_alert_internal._check_options(s, sees_values);
    RETURN QUERY SELECT * FROM risk_alert_internal._check_stream_features(s, problems);
    RETURN QUERY SELECT * FROM risk_alert_internal._check_models(s, problems);

    FOR r IN
        SELECT u.name, u.status, format('%s.%s', s.name, u.name) AS object, problems -> ('rule ' || u.name) AS problem,
               problems -> ('former condition of rule ' || u.name) AS former, problems -> ('reason of rule ' || u.name) AS reason,
               CASE WHEN strpos(conditions, 'in_list') > 0 THEN risk_alert_internal._missing_lists(conditions) END AS missing
          FROM risk_alert.rule u, concat_ws(' ', u.condition, u.former_condition) conditions
         WHERE u.stream_id = s.stream_id AND u.status <> 'retired' ORDER BY u.name
    LOOP
        RETURN QUERY
            SELECT 'rule', 'error', r.object, 'a rule''s reason cannot be used', r.reason ->> 'detail',
                   format('SELECT risk_alert.alter_rule(%L, %L, reason => %L) -- or give it another one',
                          s.name, r.name, translate(r.name, '{}', '()'))
             WHERE r.reason IS NOT NULL
             UNION ALL
            -- skip active rules, which _unusable_problems() reports for view "protection"
            SELECT 'rule', CASE WHEN r.status = 'draft' AND r.former IS NULL THEN 'warning' ELSE 'error' END, r.object,
                   'a rule cannot be evaluated', COALESCE(r.problem, r.former) ->> 'detail', risk_alert_internal._repair_rule(s, r.name)
             WHERE r.status <> 'active' AND COALESCE(r.problem, r.former) IS NOT NULL
             UNION ALL
            SELECT 'rule', 'error', r.object, 'a rule looks up a list that does not exist',
                   CASE WHEN sees_values THEN format('Lists: %s.', array_to_string(r.missing, ', ')) END,
                   (SELECT string_agg(format('SELECT risk_alert.create_list(%L)', l), '; ' ORDER BY l) FROM unnest(r.missing) l)
             WHERE r.problem IS NULL AND r.missing IS NOT NULL;
        IF r.problem IS NOT NULL OR r.missing IS NOT NULL THEN
            broken := broken || r.name;
        END IF;
    END LOOP;

    RETURN QUERY
        SELECT 'rule', 'warning', pg_catalog.format('%s.%s', s.name, l.lifting), 'a rule lifts a rule on a sum',
               pg_catalog.format('Rows that it approves pass whatever their amount, despite %s.', l.lifted),
               'No rule lifts a limit that risk_alert.create_limit() has made.'
          FROM risk_alert_internal._lifted_rules(s) l;
    RETURN QUERY SELECT * FROM risk_alert_internal._check_reachable_score(s, broken);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_rules(risk_alert.stream, bool) IS
    'internal: findings about a stream''s features and rules';
