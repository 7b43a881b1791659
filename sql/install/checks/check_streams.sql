-- check_setup(), streams: does each event reach the worker, and can each feature and rule be evaluated?

CREATE FUNCTION risk_alert_internal._key_is_indexed(relation regclass, key name[]) RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_entity_index';
COMMENT ON FUNCTION risk_alert_internal._key_is_indexed(regclass, name[]) IS
    'internal: can the planner use an index to find a row by these columns?';

-- Triggers that fail, capture nothing, or capture only some rows.  The arguments are those of
-- _check_capture().
CREATE FUNCTION risk_alert_internal._check_row_triggers(s risk_alert.stream, problem text, copying bool, enable text,
                                                        repair text)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
    r record;
    idle name[] := '{}';    -- triggers on the table itself that capture nothing
BEGIN
    FOR r IN SELECT w.* FROM risk_alert_internal._wrong_triggers(s.relation) w LOOP
        RETURN NEXT ROW('trigger', 'error', s.name, 'a trigger makes statements on the table fail',
            pg_catalog.format('Trigger "%s" on table %s. %s', r.trigger, risk_alert_internal._qualified(r.on_table), r.reason),
            pg_catalog.format('DROP TRIGGER %I ON %s; %s', r.trigger, risk_alert_internal._qualified(r.on_table), repair))::risk_alert_internal._finding;
    END LOOP;
    FOR r IN SELECT i.* FROM risk_alert_internal._idle_triggers(s.relation) i LOOP
        IF r.on_table = s.relation THEN
            idle := idle || r.trigger;
        END IF;
        RETURN NEXT ROW('trigger', 'info', s.name, 'a trigger captures nothing: others capture all that it fires for',
            pg_catalog.format('Trigger "%s" on table %s.', r.trigger, risk_alert_internal._qualified(r.on_table)),
            pg_catalog.format('DROP TRIGGER %I ON %s', r.trigger, risk_alert_internal._qualified(r.on_table)))::risk_alert_internal._finding;
    END LOOP;
    FOR r IN
        SELECT g.tgname, g.tgenabled, g.tgqual IS NOT NULL AS conditional,
               pg_catalog.cardinality(g.tgattr::int2[]) > 0 AS by_column
          FROM pg_catalog.pg_trigger g
         WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure
           AND g.tgtype & 1 = 1 AND g.tgtype & 66 = 0
           AND g.tgname <> ALL (idle)
         ORDER BY g.tgname
    LOOP
        IF r.tgenabled IN ('D', 'R') THEN
            CONTINUE WHEN problem IS NOT NULL;
            RETURN NEXT ROW('trigger',
                CASE WHEN r.tgenabled = 'R' AND copying IS NOT NULL THEN 'warning' ELSE 'error' END,
                s.name,
                CASE r.tgenabled WHEN 'D' THEN 'a trigger that captures rows is disabled'
                                 ELSE 'a trigger that captures rows fires for replicated rows only' END,
                pg_catalog.format('Trigger "%s" on table %s.', r.tgname, fullname),
                pg_catalog.format('ALTER TABLE %s %s TRIGGER %I', fullname,
                                  CASE r.tgenabled WHEN 'R' THEN 'ENABLE ALWAYS' ELSE enable END,
                                  r.tgname))::risk_alert_internal._finding;
        ELSIF r.conditional OR r.by_column THEN
            RETURN NEXT ROW('trigger', 'warning', s.name, 'a trigger captures only some of the changes',
                pg_catalog.format('Trigger "%s" on table %s has a %s. What it leaves out is missing from features.',
                                  r.tgname, fullname, CASE WHEN r.conditional THEN 'condition' ELSE 'list of columns' END),
                pg_catalog.format('DROP TRIGGER %I ON %s; %s', r.tgname, fullname, repair))::risk_alert_internal._finding;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_row_triggers(risk_alert.stream, text, bool, text, text) IS
    'internal: findings about the triggers that capture rows';

-- Does the table have the key and the event time, and a unique index on the key?
CREATE FUNCTION risk_alert_internal._check_key_columns(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    missing name[];
BEGIN
    SELECT pg_catalog.array_agg(k ORDER BY k) INTO missing
      FROM pg_catalog.unnest(s.key || s.event_time) k
     WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a
                        WHERE a.attrelid = s.relation AND a.attname = k AND NOT a.attisdropped);
    IF missing IS NOT NULL THEN
        RETURN NEXT ROW('columns', 'error', s.name, 'the table lacks columns that the stream needs',
            pg_catalog.format('Key or event time: %s.', risk_alert_internal._column_list(missing)),
            pg_catalog.format('SELECT risk_alert.unwatch(%L) -- then watch the table with other columns', s.name))::risk_alert_internal._finding;
    ELSIF risk_alert_internal._key_index(s.relation, s.key) IS NULL THEN
        RETURN NEXT ROW('key', 'error', s.name, 'nothing keeps the key of the table unique',
            'Events are told apart by it: of two with the same key one counts.',
            risk_alert_internal._create_index(s.relation, s.key, true))::risk_alert_internal._finding;
    ELSIF NOT risk_alert_internal._key_is_indexed(s.relation, s.key) THEN
        RETURN NEXT ROW('key', 'warning', s.name, 'no index finds a row by its key',
            'The unique index has another collation or operator class than the columns, or is '
            'invalid on a partition. Rows that are read again are found by a sequential scan.',
            risk_alert_internal._create_index(s.relation, s.key, true)
            )::risk_alert_internal._finding;
    ELSE
        RETURN NEXT ROW('key', 'ok', s.name, 'the key of the table has a unique index',
            risk_alert_internal._column_list(s.key), NULL)::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_key_columns(risk_alert.stream) IS
    'internal: findings about a stream''s key';

-- A stream's table: does each change of it reach the queue?  _capture_problems() reports rows that are not captured.
CREATE FUNCTION risk_alert_internal._check_capture(s risk_alert.stream) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
    problem text := (SELECT c.problem FROM risk_alert_internal._captures c WHERE c.relation = s.relation);
    repair text := pg_catalog.format('SELECT risk_alert.alter_stream(%L)', s.name);
    r record;
    -- NULL: no subscription writes to the table
    copying bool := (SELECT b.copying FROM risk_alert_internal._subscribed b
                      WHERE b.relation = s.relation);
    enable text := CASE WHEN NOT copying THEN 'ENABLE ALWAYS' ELSE 'ENABLE' END;
    elsewhere record := risk_alert_internal._held_elsewhere(s.relation);
BEGIN
    IF elsewhere.reason IS NOT NULL THEN
        RETURN NEXT ROW('trigger', 'error', s.name, 'the rows of the table cannot be captured', elsewhere.reason, elsewhere.hint)::risk_alert_internal._finding;
        RETURN;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._check_row_triggers(s, problem, copying, enable, repair);
    IF problem IS NULL THEN
        RETURN NEXT ROW('trigger', 'ok', s.name, 'changes of the table are captured',
                        pg_catalog.format('Table %s.', fullname), NULL)::risk_alert_internal._finding;
    END IF;

    RETURN QUERY
        SELECT 'partition', 'warning', s.name, 'a partition is a foreign table',
               pg_catalog.format('Changes of %s on its own server are not captured.', risk_alert_internal._qualified(c.oid)),
               risk_alert_internal._detach_foreign(s.relation)
          FROM risk_alert_internal._partitions(s.relation) t JOIN pg_catalog.pg_class c ON c.oid = t.relid
         WHERE c.relkind = 'f' ORDER BY c.oid;

    SELECT pg_catalog.min(g.tgname) FILTER (WHERE g.tgenabled IN ('D', 'R')) AS disabled,
           pg_catalog.bool_or(g.tgenabled IN ('O', 'A')
                              OR g.tgenabled = 'R' AND copying IS NOT NULL) AS fires INTO r
      FROM pg_catalog.pg_trigger g
     WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure AND g.tgtype & 32 <> 0;
    IF r.fires IS NOT TRUE THEN
        RETURN NEXT ROW('truncate_trigger', 'warning', s.name, 'TRUNCATE goes unnoticed',
            pg_catalog.format('Features would still count the rows that it removes from table %s.', fullname),
            CASE WHEN r.disabled IS NULL THEN repair
                 ELSE pg_catalog.format('ALTER TABLE %s %s TRIGGER %I', fullname, enable,
                                        r.disabled) END)::risk_alert_internal._finding;
    END IF;

    IF problem IS NULL AND NOT EXISTS (
            SELECT FROM pg_catalog.pg_trigger g JOIN pg_catalog.pg_depend d ON d.objid = g.oid
             WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure
               AND d.classid = 'pg_catalog.pg_trigger'::regclass
               AND d.refclassid = 'pg_catalog.pg_class'::regclass
               AND d.refobjid = s.relation AND d.refobjsubid > 0) THEN
        RETURN NEXT ROW('dependencies', 'warning', s.name, 'nothing keeps columns and functions that rules use from being dropped',
            'The triggers come from a dump, or were made by hand after watch().', repair)::risk_alert_internal._finding;
    END IF;

    -- rows that a subscription brings, at first by copying the table
    SELECT pg_catalog.string_agg(pg_catalog.format('ALTER TABLE %s ENABLE TRIGGER %I', fullname, g.tgname), '; ' ORDER BY g.tgname)
               FILTER (WHERE g.tgenabled IN ('A', 'R')) AS not_always
      INTO r
      FROM pg_catalog.pg_trigger g
     WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure AND g.tgtype & 1 = 1;
    copying := copying AND s.relation NOT IN (SELECT f.relation FROM risk_alert.followed f);
    IF copying AND r.not_always IS NOT NULL THEN
        RETURN NEXT ROW('subscription', 'warning', s.name, 'rows that a subscription copies are scored as new events',
            'The trigger is enabled ALWAYS or REPLICA, and the initial copy is not finished.', r.not_always)::risk_alert_internal._finding;
    ELSIF copying THEN
        RETURN NEXT ROW('subscription', 'info', s.name, 'a subscription has yet to copy the table',
            'The copied rows will be history, and not scored. With a trigger that is enabled ALWAYS they would be new events.',
            'Call check_setup() again when the table is copied.')::risk_alert_internal._finding;
    END IF;

    IF NOT EXISTS (SELECT FROM risk_alert.capture_layout l
                    WHERE l.layout_id = s.layout_id
                      AND NOT EXISTS (SELECT FROM pg_catalog.generate_subscripts(l.attnums, 1) n
                                       WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a
                                                          WHERE a.attrelid = s.relation AND a.attnum = l.attnums[n]
                                                            AND a.atttypid = l.types[n]))) THEN
        RETURN NEXT ROW('layout', 'warning', s.name, 'it is not noted which columns events must carry',
            'The configuration comes from a dump, or the table has changed since. Events are scored, but take more room and time.',
            repair)::risk_alert_internal._finding;
    END IF;

    RETURN QUERY SELECT * FROM risk_alert_internal._check_key_columns(s);

    IF EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.oid = s.relation AND c.relpersistence = 'u') THEN
        RETURN NEXT ROW('unlogged', 'info', s.name, 'the table is unlogged',
            'After a crash it is empty, and so are all features; alerts stay.', NULL)::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_capture(risk_alert.stream) IS 'internal: findings about a stream''s table';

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

-- The entity, amount and label of a stream, and the entities of its rules.  They have no owner, and are checked with
-- the privileges of the extension's owner.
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
               AND regexp_replace(concat_ws(' ', r.value, r.filter, r.since), $re$'[^']*'$re$, '', 'g')
                   ~ ('(?<![[:alnum:]_])' || risk_alert_internal._regexp_quote(quote_ident(a.attname)) || '(?![[:alnum:]_(])')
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
           pg_catalog.count(*) FILTER (WHERE u.status = 'shadow') AS shadow,
           pg_catalog.count(*) FILTER (WHERE u.status = 'draft') AS draft,
           pg_catalog.count(*) FILTER (WHERE u.status = 'retired') AS retired INTO r
      FROM risk_alert.rule u WHERE u.stream_id = s.stream_id;
    IF r.active + r.shadow + r.draft = 0 AND EXISTS (SELECT FROM risk_alert.feature f WHERE f.source_id = s.stream_id) THEN
        RETURN NEXT ROW('rules', 'ok', s.name, 'the stream is a source of features, and has no rules', NULL, NULL
            )::risk_alert_internal._finding;
    ELSIF r.active = 0 THEN
        RETURN NEXT ROW('rules', 'warning', s.name, 'no rule is active, so every score is 0',
            pg_catalog.format('Rules: %s shadow, %s draft, %s retired.', r.shadow, r.draft, r.retired),
            CASE WHEN r.shadow + r.draft + r.retired > 0
                 THEN pg_catalog.format('SELECT risk_alert.alter_rule(stream, rule, status => ''active'') FROM risk_alert.rules WHERE stream = %L AND status = %L', s.name,
                                        CASE WHEN r.shadow > 0 THEN 'shadow' WHEN r.draft > 0 THEN 'draft' ELSE 'retired' END)
                 ELSE 'Make one with risk_alert.create_rule().' END)::risk_alert_internal._finding;
    ELSIF reachable < s.review_at THEN
        RETURN NEXT ROW('thresholds', 'warning', s.name, 'no score can reach review_at, so there will be no alerts',
            pg_catalog.format('The active rules add up to %s points at most; review_at is %s.', reachable, s.review_at),
            CASE reachable WHEN 0 THEN 'Give a rule points, or the decision review or deny.'
            ELSE pg_catalog.format('SELECT risk_alert.alter_stream(%L, review_at => %s) -- or give rules more points', s.name, reachable)
            END)::risk_alert_internal._finding;
    ELSE
        RETURN NEXT ROW('rules', 'ok', s.name, pg_catalog.format('active rules: %s', r.active),
            pg_catalog.format('They add up to %s points at most; review_at is %s, deny_at is %s.', reachable, s.review_at, s.deny_at),
            NULL)::risk_alert_internal._finding;
        IF reachable < s.deny_at THEN
            RETURN NEXT ROW('thresholds', 'info', s.name, 'no score can reach deny_at',
                pg_catalog.format('The active rules add up to %s points at most; deny_at is %s.', reachable, s.deny_at), NULL)::risk_alert_internal._finding;
        END IF;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_reachable_score(risk_alert.stream, text[]) IS
    'internal: findings about a stream''s highest score';

-- A stream's features and rules: can each be evaluated?  _check_streams() keeps from
-- those who don't see values what findings say about thresholds, and all remediations but indexes.
CREATE FUNCTION risk_alert_internal._check_rules(s risk_alert.stream, sees_values bool)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    -- by kind and name: why it cannot be loaded, and the GRANT that is missing
    problems CONSTANT jsonb := (
        SELECT jsonb_object_agg(p.kind || ' ' || p.name, jsonb_build_object(
                   'detail', CASE WHEN sees_values THEN p.message ELSE 'SQLSTATE ' || p.code END,
                   'remedy', CASE WHEN p.code = '42501' THEN NULLIF(p.hint, '') END))
          FROM risk_alert_internal._load_problems(s.stream_id) p);
    problem jsonb;
    broken text[] := '{}';
BEGIN
    RETURN QUERY SELECT * FROM risk_alert_internal._check_references(s, problems);
    RETURN QUERY SELECT * FROM risk_alert_internal._check_options(s, sees_values);
    RETURN QUERY SELECT * FROM risk_alert_internal._check_stream_features(s, problems);
    RETURN QUERY SELECT * FROM risk_alert_internal._check_models(s, problems);

    FOR r IN
        SELECT u.*, st.errors, st.errors_in_row, st.last_error, st.last_error_at,
               st.last_error_plain, pg_catalog.concat_ws(' ', u.condition, u.former_condition) AS conditions,
               st.last_error LIKE 'feature "%" exceeded its budget of %' AS over_budget
          FROM risk_alert.rule u LEFT JOIN risk_alert.rule_stat st USING (rule_id)
         WHERE u.stream_id = s.stream_id AND u.status <> 'retired'
         ORDER BY u.name
    LOOP
        IF NOT sees_values THEN
            r.suspended_for := r.suspended_for_plain;
            r.last_error := r.last_error_plain;
        END IF;
        RETURN QUERY
            SELECT 'rule', 'error', format('%s.%s', s.name, r.name), format('a rule''s %s cannot be used', c.part), p ->> 'detail',
                   format('SELECT risk_alert.alter_rule(%L, %L, %s', s.name, r.name, c.remedy)
              FROM (VALUES ('former condition', 'rollout => 100) -- this gives all entities the new condition'),
                           ('reason', format('reason => %L) -- or give it another one', translate(r.name, '{}', '()')))
                   ) c (part, remedy),
                   jsonb_extract_path(problems, format('%s of rule %s', c.part, r.name)) p
             WHERE p IS NOT NULL;
        problem := problems -> ('rule ' || r.name);
        IF problem IS NOT NULL THEN
            broken := broken || r.name;
            RETURN NEXT ROW('rule', CASE r.status WHEN 'draft' THEN 'warning' ELSE 'error' END,
                pg_catalog.format('%s.%s', s.name, r.name), 'a rule cannot be evaluated', problem ->> 'detail',
                CASE WHEN NOT risk_alert_internal._role_exists(r.owner)
                     THEN risk_alert_internal._take_rule(s.name, r.name, r.condition)
                     ELSE COALESCE(problem ->> 'remedy',
                                   'Put right what it uses, or correct its condition with risk_alert.alter_rule().') END
                )::risk_alert_internal._finding;
        ELSIF pg_catalog.strpos(r.conditions, 'in_list') > 0 AND risk_alert_internal._missing_lists(r.conditions) IS NOT NULL THEN
            broken := broken || r.name;
            RETURN NEXT ROW('rule', 'error', pg_catalog.format('%s.%s', s.name, r.name), 'a rule looks up a list that does not exist',
                CASE WHEN sees_values THEN
                    'Lists: ' || pg_catalog.array_to_string(
                        risk_alert_internal._missing_lists(r.conditions), ', ') || '.' END,
                (SELECT pg_catalog.string_agg(pg_catalog.format('SELECT risk_alert.create_list(%L)', l), '; ' ORDER BY l)
                   FROM pg_catalog.unnest(risk_alert_internal._missing_lists(r.conditions)) l))::risk_alert_internal._finding;
        ELSIF r.suspended_at IS NOT NULL THEN
            RETURN NEXT ROW('rule', 'error', pg_catalog.format('%s.%s', s.name, r.name), 'a rule is suspended after repeated errors',
                r.suspended_for,
                pg_catalog.format('SELECT risk_alert.alter_rule(%L, %L, status => %L) -- once its condition is correct', s.name, r.name, r.status))::risk_alert_internal._finding;
        ELSIF r.tripped_at IS NOT NULL THEN
            RETURN NEXT ROW('rule', 'warning', pg_catalog.format('%s.%s', s.name, r.name),
                'a rule fired for far more events than usual, and is shadow now',
                pg_catalog.format('Its breaker did that at %s.', pg_catalog.date_trunc('second', r.tripped_at)),
                pg_catalog.format('SELECT risk_alert.alter_rule(%L, %L, status => ''active'') -- or ''shadow'', if it is to stay so', s.name, r.name))::risk_alert_internal._finding;
        ELSIF r.errors_in_row > 0 OR r.last_error_at > pg_catalog.clock_timestamp() - interval '1 day' THEN
            RETURN NEXT ROW('rule',
                CASE WHEN r.errors_in_row > 0
                          OR r.status = 'active' AND r.last_error_at > pg_catalog.clock_timestamp() - interval '1 minute'
                     THEN 'warning' ELSE 'info' END,
                pg_catalog.format('%s.%s', s.name, r.name),
                CASE WHEN r.errors_in_row > 0 THEN 'a rule fails' ELSE 'a rule has failed for some events' END,
                pg_catalog.format('%s times, the last time with: %s', r.errors, r.last_error),
                CASE WHEN r.over_budget
                     THEN 'With risk_alert.alter_feature(), pass a larger budget as the fourth argument of hops(), '
                          'or filter out hubs. risk_alert.failed_evaluations lists the events.'
                     ELSE 'Put right what it uses, or correct its condition with risk_alert.alter_rule().'
                END)::risk_alert_internal._finding;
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

-- What happens with a stream's events, and if nothing does, the first reason on their way from the table to
-- an alert.
CREATE FUNCTION risk_alert_internal._activity_finding(s risk_alert.stream, st risk_alert.stat_streams)
    RETURNS risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    f risk_alert_internal._finding;
BEGIN
    SELECT pg_catalog.count(*) FILTER (WHERE u.status = 'active') AS active,
           COALESCE(pg_catalog.sum(k.fired) FILTER (WHERE u.status = 'active'), 0) AS fired,
           COALESCE(pg_catalog.sum(k.errors) FILTER (WHERE u.status = 'active'), 0) AS errors INTO r
      FROM risk_alert.rule u LEFT JOIN risk_alert.rule_stat k USING (rule_id)
     WHERE u.stream_id = s.stream_id;

    f.name := 'activity';
    f.object := s.name;
    f.level := 'warning';
    -- A standby processes nothing.  Only the primary server can tell whether its worker does: what
    -- waits here, and for how long, also depends on replication.
    IF st.state NOT IN ('running', 'rebuilding', 'table locked', 'standby') AND st.queued > 0
       AND (SELECT c.problem FROM risk_alert_internal._captures c WHERE c.relation = s.relation) IS NULL THEN
        f.level := 'error';
        f.description := 'events are captured but not processed';
        f.detail := pg_catalog.format('%s events wait; state: %s.', st.queued, st.state);
        f.remediation := 'See the findings with level error.';
    ELSIF st.state NOT IN ('running', 'rebuilding', 'table locked', 'standby') THEN
        f.level := 'error';
        f.description := 'nothing happens with new rows';
        f.detail := pg_catalog.format('State: %s.', st.state);
        f.remediation := 'See the findings with level error.';
    ELSIF st.lag > interval '10 seconds' AND st.state <> 'standby' THEN
        f.description := 'the worker is behind';
        f.detail := pg_catalog.format('%s events wait, the oldest for %s.', st.queued, pg_catalog.date_trunc('second', st.lag));
        f.remediation := 'SELECT * FROM risk_alert.stat_rules ORDER BY total_time DESC -- and look for features without an index';
    ELSIF st.scored = 0 AND st.queued > 0 AND st.state = 'standby' THEN
        f.level := 'info';
        f.description := 'events wait for the worker of the primary server';
        f.detail := pg_catalog.format('%s events wait.', st.queued);
    ELSIF st.scored = 0 AND st.skipped > 0 THEN
        f.description := 'no event could be scored';
        f.detail := pg_catalog.format('%s events were skipped, the last one because: %s', st.skipped, st.last_skip);
    ELSIF st.scored = 0 AND risk_alert_internal._is_spread(s) THEN
        f.level := 'info';
        f.description := 'this node has scored no row';
        f.detail := 'Each row is scored on the node that stores it.';
        f.remediation := 'SELECT * FROM risk_alert.cluster_health WHERE name = ''activity''';
    ELSIF st.scored = 0 AND (SELECT v.xid::xid <> v.xmin FROM risk_alert.rule_set v
                              WHERE v.stream_id = s.stream_id ORDER BY v.version LIMIT 1) THEN
        -- the first version names a transaction of another server; statistics are not dumped
        f.level := 'info';
        f.description := 'no row has been inserted since the restore';
        f.detail := 'The stream comes from a dump. Features count the restored rows, but these are '
                    'not scored again.';
    ELSIF st.scored = 0 THEN
        f.level := 'info';
        f.description := 'no row has been inserted since the table is watched';
        f.detail := pg_catalog.format('Watched since %s. Rows that were there before are history: features count them, '
                                      'but they are not scored. Nor are updates and deletes, of which there were %s.',
                                      pg_catalog.date_trunc('second', s.created_at), st.processed);
        f.remediation := pg_catalog.format('SELECT (risk_alert.risk_assess(t)).* FROM %s t LIMIT 10', risk_alert_internal._qualified(s.relation));
    ELSIF r.active = 0 AND EXISTS (SELECT FROM risk_alert.feature u WHERE u.source_id = s.stream_id) THEN
        f.level := 'ok';
        f.description := 'events arrive, and features of other streams read them';
    ELSIF r.active = 0 THEN
        f.description := 'events are scored, but no rule is active';
        f.detail := pg_catalog.format('%s events were scored.', st.scored);
        f.remediation := 'Make one with risk_alert.create_rule().';
    ELSIF st.alerts + st.folded = 0
          AND (EXISTS (SELECT FROM risk_alert.refused_event e WHERE e.stream_id = s.stream_id AND e.score IS NOT NULL)
               OR EXISTS (SELECT FROM risk_alert_internal._screen_status() c
                           WHERE c.stream_id = s.stream_id AND c.refused + c.skipped > c.failed)) THEN
        f.level := 'ok';
        f.description := 'events are scored, and denied rows are refused';
        f.detail := pg_catalog.format('%s events scored. Refused rows raise no alerts; see risk_alert.refused_events.', st.scored);
    ELSIF st.alerts + st.folded = 0 AND st.snoozed > 0 THEN
        f.level := 'info';
        f.description := 'events are scored, but all alerts were snoozed';
        f.detail := pg_catalog.format('%s events scored, %s snoozed.', st.scored, st.snoozed);
    ELSIF st.alerts + st.folded = 0 AND r.fired = 0 THEN
        f.level := 'info';
        f.description := 'no active rule has fired yet';
        f.detail := pg_catalog.format('%s events were scored, by %s active rules; their conditions failed with an error %s times.',
                                      st.scored, r.active, r.errors);
        f.remediation := pg_catalog.format('SELECT (risk_alert.risk_assess(t)).* FROM %s t LIMIT 10 -- shows the values of the features',
                                           risk_alert_internal._qualified(s.relation));
    ELSIF st.alerts + st.folded = 0
          AND NOT EXISTS (SELECT FROM risk_alert.rule u WHERE u.stream_id = s.stream_id AND u.decision IS NOT NULL) THEN
        f.level := 'info';
        f.description := 'rules have fired, but no score has reached review_at';
        f.detail := pg_catalog.concat('Rules fired ', r.fired, ' times',
                                      '; review_at is ' || s.review_at, '.');
        f.remediation := 'Lower review_at with risk_alert.alter_stream(), or give rules more points.';
    ELSE
        f.level := 'ok';
        f.description := 'events are scored and alerts are raised';
        f.detail := pg_catalog.format('%s events scored, %s alerts, %s events folded into open alerts.', st.scored, st.alerts, st.folded);
    END IF;
    RETURN f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._activity_finding(risk_alert.stream, risk_alert.stat_streams) IS
    'internal: the finding "activity" of a stream';

-- A stream's events: their progress, those that were skipped, their times, and the cache
CREATE FUNCTION risk_alert_internal._check_activity(s risk_alert.stream, st risk_alert.stat_streams) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN NEXT risk_alert_internal._activity_finding(s, st);

    IF st.skipped > 0 AND st.scored > 0 THEN
        RETURN NEXT ROW('skipped', CASE WHEN st.skipped > st.scored / 100 THEN 'warning' ELSE 'info' END, s.name, 'some events could not be scored',
            pg_catalog.format('%s events, the last one because: %s', st.skipped, st.last_skip), NULL)::risk_alert_internal._finding;
    END IF;
    IF st.last_event_time > pg_catalog.clock_timestamp() + interval '5 minutes' THEN
        RETURN NEXT ROW('clock', 'warning', s.name, 'events come from the future',
            pg_catalog.format('The latest is of %s, the server''s clock says %s. A window ends at the event''s own time.',
                              pg_catalog.date_trunc('second', st.last_event_time),
                              pg_catalog.date_trunc('second', pg_catalog.clock_timestamp())),
            'Set the clocks; a column of type timestamp is read as UTC.')::risk_alert_internal._finding;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._check_cache(s);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_activity(risk_alert.stream, risk_alert.stat_streams) IS 'internal: findings about what happens with a stream''s events';

CREATE FUNCTION risk_alert_internal._late_events(
        OUT stream_id int, OUT entity text, OUT screened bool, OUT events bigint,
        OUT microseconds bigint)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_late_events';
COMMENT ON FUNCTION risk_alert_internal._late_events() IS
    'internal: how many events arrived after a later one of their entity, and the largest delay';

-- Do event times arrive out of order?  See src/features/update/disorder.c.  Screens with
-- concurrency pending or serial keep their limits in any order.  Concurrent sessions often commit a
-- few milliseconds out of order, so for the worker a delay of less than a second is no warning.
-- Citus writes one statement's rows shard by shard, so there the order within a shared entity tells nothing.
CREATE FUNCTION risk_alert_internal._check_event_order(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'event_order',
           CASE WHEN bool_or(l.screened) OR max(l.microseconds) >= 1000000
                THEN 'warning' ELSE 'info' END,
           s.name::text, 'event times arrive out of order',
           format('Events that arrived after a later event with the same %s: at least %s, late by '
                  'up to %s. An event does not see events with a later time, and earlier scores '
                  'are not revised, so a limit can be passed without an alert%s.',
                  l.entity, sum(l.events),
                  justify_hours(max(l.microseconds) * interval '1 microsecond'),
                  CASE WHEN bool_or(l.screened) THEN ' or a refusal' END),
           CASE WHEN e.shared THEN 'Use'
                ELSE 'If a limit must hold in any order, screen the table with concurrency pending or serial. Or use'
           END || ' the time of arrival as the event time, with DEFAULT clock_timestamp().'
      FROM risk_alert_internal._late_events() l
     CROSS JOIN LATERAL (
            SELECT count(*) > 0 AND array_position(string_to_array(l.entity, ', '),
                                        risk_alert_internal._distribution_column(s.relation)::text) IS NULL
              FROM risk_alert_internal._shared_features(s)) e (shared)
     WHERE l.stream_id = s.stream_id
       AND NOT (e.shared AND risk_alert_internal._citus_kind(s.relation) IS NOT NULL)
       AND (NOT l.screened
            OR EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                        WHERE t.definition !~ 'concurrency=(pending|serial)'))
     GROUP BY l.entity, e.shared
     ORDER BY l.entity
$$;
COMMENT ON FUNCTION risk_alert_internal._check_event_order(risk_alert.stream) IS
    'internal: findings about events that arrive out of order';

CREATE FUNCTION risk_alert_internal._check_numbers(reader name)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'numbers', 'warning', s.name, 'numbers have too many digits to be kept in memory',
           pg_catalog.format('Features of %s of %s entities by %s are computed from the table for each event. Sums may have 18 digits '
                             'from the first one to the last decimal in use; feature "%s" can do with less if it rounds.',
                             c.uncached, c.entities, c.entity, f.name),
           CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN
           pg_catalog.format('SELECT risk_alert.create_feature(%L, %L, entity => %L, aggregate => %L, within => %L, filter => %L, '
                             'include_current => %L, lookup => %L)', s.name, pg_catalog.left(f.name, 55) || '_rounded',
                             (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(e), ', ') FROM pg_catalog.unnest(f.entity) e),
                             risk_alert_internal._aggregate(f.function, pg_catalog.format('round(%s, 2)', f.value)), f.within, f.filter, f.include_current,
                             (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(l), ', ') FROM pg_catalog.unnest(f.lookup) l))
           END
      FROM risk_alert_internal._cache_status() c
      JOIN risk_alert.stream s USING (stream_id)
      CROSS JOIN LATERAL (SELECT * FROM risk_alert.feature g
                           WHERE g.stream_id = s.stream_id AND g.result_type = 'numeric'::regtype AND g.function NOT IN ('lag', 'first')
                             AND g.counts = 'stored' AND num_nonnulls(g.delay, g.source_id, g.last, g.entity_sql) = 0
                             -- (shared memory has the first 127 bytes of a long one)
                             AND CASE WHEN pg_catalog.octet_length(c.entity) < 127 THEN pg_catalog.array_to_string(g.entity, ', ') = c.entity
                                      ELSE pg_catalog.starts_with(pg_catalog.array_to_string(g.entity, ', '), c.entity) END
                           ORDER BY g.feature_id LIMIT 1) f
     WHERE c.uncached > 0
     ORDER BY s.name, c.entity
$$;
COMMENT ON FUNCTION risk_alert_internal._check_numbers(name) IS
    'internal: findings about numbers that make features slow';

-- Who keeps others from reading a stream's table, or NULL.  If nobody does, it can't be locked until we are done: what
-- checks features and rules opens the table, and would wait.
CREATE FUNCTION risk_alert_internal._check_lock(s risk_alert.stream, st risk_alert.stat_streams) RETURNS risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_ddl_propagation = off      -- or Citus would lock the table on all nodes
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
    readable bool := true;
    b record;
BEGIN
    BEGIN
        EXECUTE pg_catalog.format('LOCK TABLE ONLY %s IN ACCESS SHARE MODE NOWAIT', fullname);
    EXCEPTION WHEN lock_not_available THEN
        readable := false;
    END;
    -- the lock may be one of an index
    IF readable AND st.state <> 'table locked' THEN
        RETURN NULL;
    END IF;
    SELECT * INTO b FROM risk_alert_internal._blockers(ARRAY(SELECT t.pid FROM risk_alert_internal._table_locks t WHERE t.relation = s.relation));
    IF readable AND b.detail IS NULL THEN
        RETURN NULL;
    END IF;
    RETURN ROW('table_lock', CASE WHEN st.queued > 0 THEN 'warning' ELSE 'info' END, s.name,
        CASE WHEN st.queued > 0 THEN 'events wait for a lock on the table' ELSE 'the table is locked, and was not checked' END,
        pg_catalog.concat_ws(' ', pg_catalog.format('Table %s; %s events wait.', fullname, st.queued), b.detail),
        b.remediation)::risk_alert_internal._finding;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_lock(risk_alert.stream, risk_alert.stat_streams) IS 'internal: who keeps a stream''s table locked, or NULL';

-- May the owner of a stream's table read it?  Windows are read with his rights.
CREATE FUNCTION risk_alert_internal._check_owner(s risk_alert.stream, st risk_alert.stat_streams)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
    owner oid := (SELECT c.relowner FROM pg_catalog.pg_class c WHERE c.oid = s.relation);
    d record := risk_alert_internal._denied(s);
    needed bool := EXISTS (SELECT FROM risk_alert.feature f WHERE f.stream_id = s.stream_id);
BEGIN
    IF d.reason IS NOT NULL THEN
        RETURN NEXT ROW('table_owner',
            CASE WHEN needed OR st.queued > 0 THEN 'error' ELSE 'warning' END, s.name,
            'the owner of the table may not read it',
            pg_catalog.format('Features of table %s are computed with his rights: %s. '
                              '%s events wait.', fullname, d.reason, st.queued),
            COALESCE(d.remedy, pg_catalog.format('Give role %I the right.',
                                                 pg_catalog.pg_get_userbyid(owner)))
            )::risk_alert_internal._finding;
    ELSIF st.state = 'permission denied' THEN
        RETURN NEXT ROW('table_owner', 'warning', s.name,
            'events wait since the owner of the table could not read it',
            pg_catalog.concat_ws(' ', 'The last time: ' || st.problem || '.',
                                 pg_catalog.format('%s events wait.', st.queued)),
            pg_catalog.format('Wait ten seconds. If it is still so, give role %I the right.',
                              pg_catalog.pg_get_userbyid(owner)))::risk_alert_internal._finding;
    ELSIF NOT risk_alert_internal._role_exists(owner) THEN
        RETURN NEXT ROW('table_owner', 'warning', s.name, 'the owner of the table no longer exists',
            pg_catalog.format('Table %s belongs to the role with OID %s.', fullname, owner),
            pg_catalog.format('ALTER TABLE %s OWNER TO CURRENT_USER', fullname)
            )::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_owner(risk_alert.stream, risk_alert.stat_streams) IS
    'internal: findings about the owner of a stream''s table';

-- Row-level security may have been switched on after watch().  Then there can be features and rules
-- of roles that could not make them now.
CREATE FUNCTION risk_alert_internal._check_row_security(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    barred name[];      -- roles that may not see all rows
    visible text := 'Features count all rows. Members of risk_alert_admin and risk_alert_analyst '
                    'see them, and the reasons and features of alerts.';
BEGIN
    IF NOT (SELECT c.relrowsecurity FROM pg_catalog.pg_class c WHERE c.oid = s.relation) THEN
        RETURN;
    END IF;
    SELECT pg_catalog.array_agg(r.rolname ORDER BY r.rolname) INTO barred
      FROM pg_catalog.pg_roles r
     WHERE r.oid IN (SELECT f.owner FROM risk_alert.feature f WHERE f.stream_id = s.stream_id
                     UNION ALL
                     SELECT m.owner FROM risk_alert.model m WHERE m.stream_id = s.stream_id AND m.status <> 'retired'
                     UNION ALL
                     SELECT u.owner FROM risk_alert.rule u
                      WHERE u.stream_id = s.stream_id AND u.status <> 'retired')
       AND NOT r.rolsuper AND NOT r.rolbypassrls
       AND NOT EXISTS (SELECT FROM pg_catalog.pg_class c
                        WHERE c.oid = s.relation
                          AND pg_catalog.pg_has_role(r.oid, c.relowner, 'USAGE'));
    IF barred IS NULL THEN
        RETURN NEXT ROW('row_security', 'info', s.name,
            'features and alerts do not follow the policies of the table', visible, NULL
            )::risk_alert_internal._finding;
    ELSE
        RETURN NEXT ROW('row_security', 'warning', s.name,
            'features and rules belong to roles that may not see all rows of the table',
            pg_catalog.format('Roles: %s. %s', risk_alert_internal._column_list(barred), visible),
            'Let the owner of the table, or a role with BYPASSRLS, write them.'
            )::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_row_security(risk_alert.stream) IS
    'internal: findings about row-level security of a stream''s table';

-- A trigger with screen() may name an entity whose features are gone: see src/screen/entities.c.  Its arguments
-- end with a zero byte each.
CREATE FUNCTION risk_alert_internal._check_screens(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    known bool;
BEGIN
    FOR r IN
        SELECT t.on_table, t.trigger,
               pg_catalog.convert_from(pg_catalog.decode(a.entity, 'escape'),
                                       pg_catalog.getdatabaseencoding()) AS entity
          FROM risk_alert_internal._screens(s.relation) t
          JOIN pg_catalog.pg_trigger g ON g.tgrelid = t.on_table AND g.tgname = t.trigger
         CROSS JOIN LATERAL pg_catalog.regexp_split_to_table(
                   pg_catalog.encode(g.tgargs, 'escape'), E'\\\\000') arg
         CROSS JOIN LATERAL pg_catalog.substring(arg, '^entity=(.*)') a (entity)
         WHERE a.entity IS NOT NULL
    LOOP
        BEGIN
            known := risk_alert_internal._is_entity(
                s.stream_id, risk_alert_internal._columns(s.relation, r.entity));
        EXCEPTION WHEN OTHERS THEN
            known := false;
        END;
        IF NOT known THEN
            RETURN NEXT ROW('screen', 'warning', s.name,
                'a trigger names an entity that no feature has',
                pg_catalog.format('Trigger "%s" on table %s has the option entity=%s. Rows that '
                                  'have it in common do not wait for each other.', r.trigger,
                                  risk_alert_internal._qualified(r.on_table), r.entity),
                'Make a feature of this entity, or make the trigger anew without the option.'
                )::risk_alert_internal._finding;
        END IF;
    END LOOP;

    FOR r IN
        SELECT pg_catalog.string_agg(f.name, ', ' ORDER BY f.name) AS features
          FROM risk_alert.feature f
         WHERE f.stream_id = s.stream_id AND f.counts IN ('refused', 'all')
           AND NOT EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                            WHERE t.definition ~ 'on_deny=(error|skip)')
        HAVING pg_catalog.count(*) > 0
    LOOP
        RETURN NEXT ROW('screen', 'warning', s.name,
            'features count refused rows, and nothing refuses any',
            pg_catalog.format('Features: %s.', r.features),
            CASE WHEN EXISTS (SELECT FROM risk_alert_internal._screens(s.relation))
                 THEN 'Make the trigger with screen() anew, with the option on_deny=error or on_deny=skip.'
                 ELSE pg_catalog.format('SELECT risk_alert.add_screen(%L, on_deny => %L)', s.name, 'error')
            END)::risk_alert_internal._finding;
    END LOOP;

    RETURN QUERY
        SELECT (ROW('screen', 'warning', s.name,
                    'a backdated row can exceed a limit on these features',
                    format('Features: %s. A row is not checked against later rows that read its '
                           'window with a lookup or a delay.', string_agg(f.name, ', ' ORDER BY f.name)),
                    'Do not backdate rows, especially reversals.'
                   )::risk_alert_internal._finding).*
          FROM risk_alert.feature f
         WHERE f.stream_id = s.stream_id AND f.source_id IS NULL AND (f.lookup <> f.entity OR f.delay IS NOT NULL)
           AND f.function IN ('sum', 'count', 'count_distinct', 'count_same')
           AND EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                        WHERE t.definition ~ 'concurrency=(pending|serial)')
        HAVING count(*) > 0;

    RETURN QUERY
        SELECT 'screen', 'warning', s.name, 'a backdated row can exceed a limit that depends on the time',
               format('Rules: %s. When a late row is checked against later rows, the event time and references '
                      'with valid_from are still its own.', string_agg(u.name, ', ' ORDER BY u.name)),
               'Move a condition on the time into the filter of the feature, or do not backdate rows.'
          FROM risk_alert.rule u, risk_alert_internal._expression_tokens(concat_ws(' ', u.condition, u.former_condition)) tokens
         WHERE u.stream_id = s.stream_id AND u.status = 'active' AND u.wait IS NULL
           AND (GREATEST(u.points, u.former_points) >= s.deny_at OR u.decision = 'deny')
           AND (tokens && ARRAY[quote_ident(s.event_time), 'event.' || quote_ident(s.event_time)]
                OR EXISTS (SELECT FROM risk_alert.reference t, unnest(tokens) token
                            WHERE t.stream_id = s.stream_id AND t.valid_from IS NOT NULL
                              AND starts_with(token, quote_ident(t.name) || '.')))
           AND tokens && ARRAY(SELECT quote_ident(f.name) FROM risk_alert.feature f
                                WHERE f.stream_id = s.stream_id AND f.source_id IS NULL
                                  AND f.function IN ('sum', 'count', 'count_distinct', 'count_same'))
           AND EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                        WHERE t.definition ~ 'concurrency=(pending|serial)')
        HAVING count(*) > 0;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_screens(risk_alert.stream) IS
    'internal: findings about triggers that screen a stream';

CREATE FUNCTION risk_alert_internal._check_streams(reader name, only_id int DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    r record;
    activity risk_alert.stat_streams;
    sees_values bool;
    locked risk_alert_internal._finding;
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.stream) THEN
        RETURN NEXT ROW('streams', 'info', pg_catalog.current_database(), 'no table is watched', NULL,
                        'Watch one with risk_alert.watch().')::risk_alert_internal._finding;
    END IF;
    -- stat_streams reads the whole queue: once, not for each stream
    FOR r IN
        SELECT t AS stream, v AS activity
          FROM risk_alert.stream t JOIN risk_alert.stat_streams v ON v.stream = t.name
         WHERE only_id IS NULL OR t.stream_id = only_id
         ORDER BY t.name
    LOOP
        s := r.stream;
        CONTINUE WHEN risk_alert_internal._qualified(s.relation) IS NULL;
        activity := r.activity;
        sees_values := risk_alert_internal._sees_values(s.relation, reader);
        locked := risk_alert_internal._check_lock(s, activity);
        IF locked.name IS NOT NULL THEN
            RETURN NEXT locked;
        ELSE
            IF NOT sees_values THEN
                activity.problem := NULL;
            END IF;
            RETURN QUERY SELECT * FROM risk_alert_internal._check_owner(s, activity);
            RETURN QUERY SELECT * FROM risk_alert_internal._check_row_security(s);
            RETURN QUERY SELECT * FROM risk_alert_internal._check_capture(s);
            RETURN QUERY SELECT * FROM risk_alert_internal._check_screens(s);
            RETURN QUERY SELECT * FROM risk_alert_internal._check_event_order(s);
            RETURN QUERY
                SELECT f.name, f.level, f.object, f.description,
                       CASE WHEN sees_values OR f.name NOT IN ('rules', 'thresholds')
                            THEN f.detail END,
                       CASE WHEN sees_values OR f.name = 'index' THEN f.remediation END
                  FROM risk_alert_internal._check_rules(s, sees_values) f;
            IF NOT sees_values THEN
                s.review_at := NULL;
                activity.last_skip := (SELECT t.last_skip_plain FROM risk_alert.stream_stat t
                                        WHERE t.stream_id = s.stream_id);
            END IF;
            IF activity.state <> 'permission denied' THEN
                RETURN QUERY SELECT * FROM risk_alert_internal._check_activity(s, activity);
            END IF;
        END IF;
    END LOOP;
    IF only_id IS NOT NULL THEN
        RETURN;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._check_numbers(reader);
    RETURN QUERY
        SELECT 'trigger', CASE WHEN t.screens THEN 'error' ELSE 'warning' END, t.table_name, t.description, t.detail, t.remedy
          FROM risk_alert_internal._triggers_without_stream() t;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_streams(name, int) IS
    'internal: findings about all streams, or about one';
