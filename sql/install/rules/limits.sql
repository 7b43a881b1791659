-- Limits.  A limit is a sum or count, and a denying rule of the same name whose condition is a call of over_limit().
-- Versions, approval, publishing and dumps treat it like other rules, and kinds.sql marks it.  src/screen/score/limits.c says
-- how it is enforced.

CREATE FUNCTION risk_alert.over_limit(used numeric, maximum numeric, filter bool, adds bool, complete bool) RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN filter AND adds IS NOT FALSE AND (NOT complete OR (used > maximum) IS NOT FALSE);
COMMENT ON FUNCTION risk_alert.over_limit(numeric, numeric, bool, bool, bool) IS
    'the condition of a limit''s rule, as create_limit() writes it. It is true for a row that passes the `filter` and '
    '`adds` to the window, if the row is not `complete`, or `used` exceeds `maximum`, or that is null';
REVOKE ALL ON FUNCTION risk_alert.over_limit(numeric, numeric, bool, bool, bool) FROM PUBLIC;

-- Columns maximum to complete are NULL unless the condition is just the call of over_limit(), with its named
-- arguments in the usual order.
CREATE VIEW risk_alert_internal._limits AS
    SELECT r.stream_id, r.rule_id, r.name, r.status, r.owner,
           c.arguments[2] AS maximum, c.arguments[3] AS filter, c.arguments[4] AS adds,
           c.arguments[5] AS complete
      FROM risk_alert.rule r
      LEFT JOIN risk_alert_internal._expression_terms(r.condition) c
             ON c.written = r.condition AND c.parameters[2:] = '{maximum,filter,adds,complete}'
     WHERE r.kind = 'limit';
COMMENT ON VIEW risk_alert_internal._limits IS 'internal: the rules that are limits, with the parts of their conditions';

-- Returns NULL for the condition of any other rule.  A number is returned without its cast.
CREATE FUNCTION risk_alert_internal._limit_maximum(condition text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN (SELECT COALESCE((SELECT t.written FROM risk_alert_internal._expression_terms(c.arguments[2]) t
                              WHERE t.kind = 'other'
                                AND c.arguments[2] IN (t.written || '::numeric', '(' || t.written || ')::numeric')),
                            c.arguments[2])
              FROM risk_alert_internal._expression_terms(condition) c
             WHERE risk_alert_internal._rule_kind(condition) = 'limit' AND c.written = condition);
COMMENT ON FUNCTION risk_alert_internal._limit_maximum(text) IS 'internal: the maximum in the condition of a limit';

CREATE VIEW risk_alert.limits AS
    SELECT s.name AS stream, l.name, COALESCE(f.entity_sql, e.columns, '') AS entity, f.value AS amount, f.within,
           risk_alert_internal._limit_maximum(r.condition) AS maximum,
           f.since, NULLIF(l.filter, 'true') AS filter, l.status
      FROM risk_alert_internal._limits l
      JOIN risk_alert.rule r USING (stream_id, rule_id)
      JOIN risk_alert.stream s USING (stream_id)
      JOIN risk_alert.feature f ON (f.stream_id, f.name::text) = (l.stream_id, l.name)
     CROSS JOIN LATERAL (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(c.name), ', ' ORDER BY c.n)
                           FROM pg_catalog.unnest(f.entity) WITH ORDINALITY c (name, n)) e (columns);
COMMENT ON VIEW risk_alert.limits IS 'the limits of all streams; each is also a feature and a rule of the same name';
COMMENT ON COLUMN risk_alert.limits.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.limits.name IS 'name of the limit';
COMMENT ON COLUMN risk_alert.limits.entity IS 'columns or expressions for each value of which the limit holds';
COMMENT ON COLUMN risk_alert.limits.amount IS 'what is summed; NULL if rows are counted';
COMMENT ON COLUMN risk_alert.limits.within IS 'length of the window';
COMMENT ON COLUMN risk_alert.limits.maximum IS 'the most that a window may hold, as a number or an expression';
COMMENT ON COLUMN risk_alert.limits.since IS 'calendar period or condition with which the window begins, or NULL';
COMMENT ON COLUMN risk_alert.limits.filter IS 'condition that rows must meet for the limit to apply, or NULL';
COMMENT ON COLUMN risk_alert.limits.status IS 'draft, shadow, active or retired';

-- Checks that the rules of limits are still valid limits.  Called after every change of a stream, whichever
-- function has made it.
CREATE FUNCTION risk_alert_internal._check_limit_rules(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wrong record;
BEGIN
    SELECT l.name, c.problem INTO wrong
      FROM risk_alert_internal._limits l JOIN risk_alert.rule r USING (rule_id)
      LEFT JOIN risk_alert.feature f ON (f.stream_id, f.name::text) = (l.stream_id, l.name),
           LATERAL (SELECT CASE
               WHEN r.breaker IS NOT NULL THEN 'cannot have a circuit breaker'
               WHEN r.rollout < 100 THEN 'cannot be rolled out to some entities only'
               WHEN (r.decision, r.priority, r.wait) IS DISTINCT FROM ('deny', 2147483647, NULL)
               THEN 'cannot have another decision or priority, or a wait'
               WHEN (l.maximum IS NOT NULL AND f.function IN ('sum', 'count') AND f.include_current AND f.counts = 'stored'
                     AND (f.lookup, f.lookup_sql) IS NOT DISTINCT FROM (f.entity, f.entity_sql)
                     AND num_nonnulls(f.source_id, f.delay, f.last) = 0) IS NOT TRUE
               THEN 'needs the condition and the feature that create_limit() writes' END) c (problem)
     WHERE l.stream_id = of_stream AND c.problem IS NOT NULL ORDER BY l.name LIMIT 1;
    IF FOUND THEN
        RAISE feature_not_supported USING
            MESSAGE = format('limit "%s" %s', wrong.name, wrong.problem),
            DETAIL = 'Only its own filter makes exceptions from a limit.',
            HINT = 'Use risk_alert.alter_limit(), or write an ordinary rule.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_limit_rules(int) IS 'internal: refuses whatever would weaken a limit';

CREATE FUNCTION risk_alert_internal._refuse_part_of_limit(s risk_alert.stream, kind text, part text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF EXISTS (SELECT FROM risk_alert_internal._limits l WHERE (l.stream_id, l.name) = (s.stream_id, part)) THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('%s "%s" is part of a limit', kind, part),
            DETAIL = 'The limit''s feature and condition must match each other.',
            HINT = 'Change it with risk_alert.alter_limit().';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_part_of_limit(risk_alert.stream, text, text) IS
    'internal: refuses to change the feature or condition of a limit by itself';

CREATE FUNCTION risk_alert_internal._denial_marks(s risk_alert.stream, OUT columns text[], OUT decision text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_remove(ARRAY[c.decision, c.result], NULL), COALESCE(c.decision, c.result || ' ->> ''decision''')
      FROM pg_trigger g,
           risk_alert_internal._parse_screen(risk_alert_internal._trigger_arguments(g.tgrelid, g.tgname)) o,
           LATERAL (SELECT quote_ident(o.decision_column), quote_ident(o.result_column)) c (decision, result)
     WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.screen()'::regprocedure
       AND g.tgtype & 4 <> 0    -- for INSERT
     ORDER BY g.tgname LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._denial_marks(risk_alert.stream) IS
    'internal: the columns that show a screen''s decision, and an expression for it; NULLs without a screen';

-- Does a filter compare the whole amount with zero or a negative number?  If so, the filter decides which refunds
-- count, and the limit adds no condition of its own.
CREATE FUNCTION risk_alert_internal._chooses_refunds(filter text, amount text) RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (
        SELECT FROM risk_alert_internal._expression_tokens(filter) f (tokens),
                    risk_alert_internal._expression_tokens(amount) a (tokens),
                    cardinality(a.tokens) n, generate_subscripts(f.tokens, 1) i
         WHERE f.tokens[i:i + n - 1] = a.tokens
           AND COALESCE(f.tokens[i - 1], 'AND') IN ('AND', 'OR', 'NOT')
           AND f.tokens[i + n] IN ('<', '<=', '<>', '>=', '>') AND f.tokens[i + n + 1] ~ '^(0([.]0*)?|''-[0-9.]+'')$')
$$;
COMMENT ON FUNCTION risk_alert_internal._chooses_refunds(text, text) IS
    'internal: does the filter of a limit decide about refunds itself?';

-- Returns the feature and the rule of a limit, as a definition has them.  "given" has the columns of view limits.
CREATE FUNCTION risk_alert_internal._limit_parts(s risk_alert.stream, given jsonb, search_path text, caller regrole,
                                                 OUT feature jsonb, OUT rule jsonb)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    options CONSTANT jsonb := jsonb_build_object(
        'name', quote_ident(given ->> 'name'), 'entity', given -> 'entity', 'within', given -> 'within', 'since', given -> 'since');
    f risk_alert.feature := risk_alert_internal._checked_feature(s, options || jsonb_build_object(
        'aggregate', COALESCE('sum(' || (given ->> 'amount') || E'\n)', 'count(*)'), 'filter', given -> 'filter'), search_path, caller);
    maximum text;
    mark_columns CONSTANT text[] := (risk_alert_internal._denial_marks(s)).columns;
    decision text := (risk_alert_internal._denial_marks(s)).decision;
    own_filter text := f.filter;
    amount CONSTANT text := '(' || f.value || ')';
    used text := format('COALESCE(%I, 0)', f.name);
    inputs text[];
    complete text;
    state CONSTANT record := risk_alert_internal._state_conditions(s.stream_id);
BEGIN
    BEGIN
        maximum := (risk_alert_internal._checked_feature(s, options || jsonb_build_object(
            'aggregate', 'max((' || (given ->> 'maximum') || E'\n)::numeric)'), search_path, caller)).value;
    EXCEPTION WHEN invalid_object_definition THEN
        RAISE invalid_object_definition USING MESSAGE = replace(SQLERRM, 'an aggregated value', 'a maximum'),
            DETAIL = 'A maximum may depend only on the row and its references.',
            HINT = 'Give one customer another maximum with risk_alert.override_limit().';
    END;
    IF f.function NOT IN ('sum', 'count') OR maximum IS NULL THEN
        RAISE syntax_error USING MESSAGE = 'amount and maximum must each be one expression';
    END IF;

    -- If the user's filter reads the decision, it replaces our own test for denied rows.  A filter that makes
    -- exceptions gets IS NOT FALSE, so that a row still counts while its decision or outcome is NULL.
    IF risk_alert_internal._expression_names(own_filter) && mark_columns THEN
        decision := NULL;
    END IF;
    IF own_filter NOT LIKE ALL ('{% IS NOT FALSE, % IS NOT FALSE)}')
       AND risk_alert_internal._expression_tokens(replace(own_filter, ' IS NOT ', ' IS ')) && (mark_columns || '{NOT,<>}') THEN
        own_filter := '(' || own_filter || ') IS NOT FALSE';
    END IF;
    f.filter := NULLIF(concat_ws(' AND ', CASE WHEN NOT risk_alert_internal._chooses_refunds(f.filter, f.value) THEN amount || ' > 0' END,
                                 'NOT ' || state.takes_no_room,
                                 '((' || decision || ') IS DISTINCT FROM ''deny''' || COALESCE(' OR ' || state.has_left, '') || ')',
                                 '(' || own_filter || ')'), '');
    f := risk_alert_internal._checked_feature(s, risk_alert_internal._portable_feature(risk_alert_internal._feature_definition(f)),
                                              'pg_catalog, pg_temp', caller);
    feature := risk_alert_internal._feature_definition(f);

    -- A stored row that was denied is not in the sum, so add its own amount, or backtests would not show that the
    -- limit fires for it
    IF decision IS NOT NULL THEN
        used := format('%s + CASE WHEN (%s) = ''deny''%s THEN %s ELSE 0 END', used, decision, ' AND NOT ' || state.has_left,
                       COALESCE(amount, '1'));
    END IF;
    inputs := array_remove(CASE WHEN f.entity_sql IS NULL THEN ARRAY(SELECT quote_ident(c) FROM unnest(f.entity) c)
                                ELSE ARRAY[f.entity_sql] END || f.value, NULL);
    complete := COALESCE('ROW(' || array_to_string(NULLIF(inputs, '{}'), ', ') || ') IS NOT NULL', 'true');
    rule := jsonb_build_object(
        'name', f.name, 'status', given -> 'status', 'decision', 'deny', 'priority', 2147483647,
        'condition', format('risk_alert.over_limit(used => (%s)::numeric, maximum => %s, filter => %s, adds => %s, complete => %s)',
                            COALESCE('CASE WHEN ' || state.takes_no_room || ' THEN 0 ELSE ' || used || ' END', used),
                            maximum, COALESCE(own_filter, 'true'), COALESCE(amount || ' > 0', 'true'),
                            concat(state.takes_no_room || ' OR ', complete)),
        'reason', format('{CASE %s WHEN (%s) IS NULL THEN ''the maximum is null'' '
                         'ELSE concat(%s, '' is over the limit of '', %2$s) END}',
                         (SELECT string_agg(format('WHEN NOT ROW(%s) IS NOT NULL THEN %L', i, i || ' is null'), ' ')
                            FROM unnest(inputs) i), maximum, used));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_parts(risk_alert.stream, jsonb, text, regrole) IS
    'internal: checks the arguments of a limit, and returns its feature and its rule';

CREATE FUNCTION risk_alert_internal._without_limit(definition jsonb, name text) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT definition || jsonb_object_agg(k, jsonb_path_query_array(definition -> k, '$[*] ? (@.name != $n)',
                                                                    jsonb_build_object('n', name)))
      FROM unnest('{features,rules}'::text[]) k
$$;
COMMENT ON FUNCTION risk_alert_internal._without_limit(jsonb, text) IS
    'internal: a definition without the feature and the rule of this name';

-- Creates or replaces a limit.  An existing rule keeps its points, severity and entity.
CREATE FUNCTION risk_alert_internal._put_limit(s risk_alert.stream, given jsonb, search_path text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    parts CONSTANT record := risk_alert_internal._limit_parts(s, given, search_path, caller);
    present CONSTANT jsonb := risk_alert_internal._definition(s.stream_id);
    others CONSTANT jsonb := risk_alert_internal._without_limit(present, given ->> 'name');
    former CONSTANT jsonb := jsonb_path_query_first(present, '$.rules[*] ? (@.name == $name)', given);
BEGIN
    PERFORM risk_alert_internal._put_definition(s.name, others || jsonb_build_object(
        'features', others -> 'features' || parts.feature,
        'rules', others -> 'rules' || (COALESCE(former, '{"points": 100, "severity": "high"}') || parts.rule)), caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_limit(risk_alert.stream, jsonb, text, regrole) IS
    'internal: makes the feature and the rule of a limit';

CREATE FUNCTION risk_alert_internal._find_limit(s risk_alert.stream, limit_name text) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
DECLARE
    found_limit jsonb := (SELECT to_jsonb(l) FROM risk_alert.limits l WHERE (l.stream, l.name) = (s.name, limit_name));
BEGIN
    IF found_limit IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = format('limit "%s" of stream "%s" does not exist', limit_name, s.name),
            HINT = format('SELECT name FROM risk_alert.limits WHERE stream = %L', s.name);
    END IF;
    RETURN found_limit;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_limit(risk_alert.stream, text) IS 'internal: the row of view limits with this name';

-- Generates a limit again if its feature does not fit the stream's present life cycle and screen.
CREATE FUNCTION risk_alert_internal._renew_limit(s risk_alert.stream, f risk_alert.feature, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    given CONSTANT jsonb := risk_alert_internal._find_limit(risk_alert_internal._lock_stream(s.name), f.name);
BEGIN
    IF (risk_alert_internal._limit_parts(s, given, 'pg_catalog, pg_temp', caller)).feature ->> 'filter' IS DISTINCT FROM f.filter THEN
        PERFORM risk_alert_internal._put_limit(s, given, 'pg_catalog, pg_temp', caller);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._renew_limit(risk_alert.stream, risk_alert.feature, regrole) IS
    'internal: adapts a limit to the life cycle and the screen of its stream';

-- Rebuilds a stream's limits after its screen has changed.  The screen may write its decision to another column,
-- which the limits must read to leave out denied rows.  If it has no such column, they keep reading the former one,
-- which still marks the rows denied so far.
CREATE FUNCTION risk_alert_internal._renew_limits(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._renew_limit(s, f, caller)
       FROM risk_alert_internal._limits l JOIN risk_alert.feature f ON (f.stream_id, f.name::text) = (l.stream_id, l.name)
      WHERE l.stream_id = s.stream_id AND (risk_alert_internal._denial_marks(s)).decision IS NOT NULL
      ORDER BY l.name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._renew_limits(risk_alert.stream, regrole) IS
    'internal: adapts the limits of a stream to its screen';

CREATE FUNCTION risk_alert_internal._entity_indexes(stream_id int, feature name) RETURNS TABLE (relation regclass, columns text)
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE ROWS 3 AS 'MODULE_PATHNAME', 'ra_entity_indexes';
COMMENT ON FUNCTION risk_alert_internal._entity_indexes(int, name) IS
    'internal: the indexes that a computed entity lacks; a row of NULLs if none could help';

CREATE FUNCTION risk_alert_internal._limit_indexes(of_stream int, limit_name text) RETURNS TABLE (relation regclass, statement text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT i.relation, left(risk_alert_internal._create_index(i.relation, '{a}', false), -length('a)')) || i.columns || ')'
      FROM risk_alert.feature f, risk_alert_internal._entity_indexes(f.stream_id, f.name) i
     WHERE (f.stream_id, f.name::text) = (of_stream, limit_name) AND f.entity_sql IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_indexes(int, text) IS 'internal: the statements that create those indexes for a limit';

CREATE FUNCTION risk_alert_internal._check_limit_entity(s risk_alert.stream, limit_name text, is_new bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    missing record;
BEGIN
    FOR missing IN SELECT * FROM risk_alert_internal._limit_indexes(s.stream_id, limit_name) LOOP
        IF missing.relation IS NULL AND is_new THEN
            RAISE feature_not_supported USING
                MESSAGE = format('no index could find the rows of an entity of limit "%s"', limit_name),
                DETAIL = 'Each payment would read those of all entities. A part of the entity must read only one table, which '
                         'equal columns link to the payment, and must call no function of yours that an index lacks.',
                HINT = 'Store the entity in a column, or give the limit a further part, such as the account.';
        ELSIF missing.relation IS NOT NULL THEN
            RAISE WARNING 'table % has no index for limit "%"', risk_alert_internal._qualified(missing.relation), limit_name
                USING DETAIL = 'A payment whose entity is not in memory reads the whole table.', HINT = missing.statement;
        END IF;
    END LOOP;
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._warn_of_index(s, limit_name::name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_limit_entity(risk_alert.stream, text, bool) IS
    'internal: names the indexes that a limit lacks, and refuses a new entity that none could find';

CREATE FUNCTION risk_alert_internal._change_limit(
        is_new bool, stream_name text, limit_name text, entity_columns text, amount text, window_length interval, maximum text,
        since_text text, filter_text text, new_status text, search_path text, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    given jsonb := jsonb_strip_nulls(jsonb_build_object(
        'name', limit_name, 'entity', entity_columns, 'amount', amount, 'maximum', maximum, 'since', since_text,
        'filter', filter_text, 'status', new_status,
        'within', risk_alert_internal._interval_text(COALESCE(window_length, risk_alert_internal._calendar_length(since_text)))));
    s risk_alert.stream;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, limit_name);
    PERFORM risk_alert_internal._check_length(a.key, a.value) FROM jsonb_each_text(given) a;
    s := risk_alert_internal._lock_stream(stream_name);
    PERFORM risk_alert_internal._check_table_exists(s);
    IF is_new THEN
        PERFORM risk_alert_internal._not_null('entity,within,maximum,status', entity_columns, given ->> 'within', maximum, new_status);
        PERFORM risk_alert_internal._check_new_name('rule', limit_name);
        IF risk_alert_internal._definition(s.stream_id) @? format('$.*[*] ? (@.name == %s)', to_jsonb(limit_name))::jsonpath THEN
            RAISE duplicate_object USING
                MESSAGE = format('stream "%s" has an object named "%s" already', s.name, limit_name),
                DETAIL = 'A limit is a feature and a rule of that name.',
                HINT = 'Change it with risk_alert.alter_limit(), or choose another name.';
        END IF;
    ELSE
        given := risk_alert_internal._find_limit(s, limit_name) || given;
    END IF;
    given := given - ARRAY(SELECT k FROM unnest('{amount,since,filter}'::text[]) k WHERE given ->> k = '');
    IF given ->> 'maximum' ~ '^\s*(-[0-9.]+|NaN)\s*$' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'maximum must be a number of at least 0', DETAIL = format('It is %s.', given ->> 'maximum');
    END IF;

    PERFORM risk_alert_internal._put_limit(s, given, search_path, caller);
    PERFORM risk_alert_internal._check_limit_entity(s, limit_name, entity_columns IS NOT NULL);
    IF risk_alert_internal._chooses_refunds(l.filter, l.amount) AND l.filter !~ '[^<]>=? *[(]?0' FROM risk_alert.limits l
        WHERE (l.stream, l.name) = (s.name, limit_name) THEN
        RAISE WARNING 'negative amounts make room under limit "%"', limit_name
            USING DETAIL = 'A refund frees room in its own window, even if its payment is older. So may the reversal of a hold.',
                  HINT = 'Leave the amount out of the filter, unless that is intended.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_limit(bool, text, text, text, text, interval, text, text, text, text, text, bigint) IS
    'internal: see create_limit() and alter_limit()';

-- Adds a screen for a limit if there is none.  This locks the table, so it is called only after _try_limit().
-- "counted" and left_out are the numbers of rows that passed and failed the filter there.
CREATE FUNCTION risk_alert_internal._enforce_limit(stream_name text, limit_name text, counted bigint, left_out bigint, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    s CONSTANT risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
    l risk_alert_internal._limits;
BEGIN
    SELECT * INTO l FROM risk_alert_internal._limits t WHERE (t.stream_id, t.name) = (s.stream_id, limit_name);

    -- Store the trial's counts, so that _limit_problems() does not take a filter that rarely matches for one that
    -- never does
    INSERT INTO risk_alert.input_stat SELECT s.stream_id, -1, l.rule_id, counted, left_out, 0, now() WHERE counted > 0
        ON CONFLICT DO NOTHING;
    PERFORM risk_alert_internal._complete_stream(s, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._enforce_limit(text, text, bigint, bigint, bigint) IS
    'internal: gives the stream of an active limit a screen, unless it has one';

-- The body is a string, since a function with a polymorphic argument cannot use BEGIN ATOMIC.  There is no SET
-- clause, since it must see the caller's search_path.
CREATE FUNCTION risk_alert.create_limit(stream text, name text, entity text, amount text DEFAULT NULL, within interval DEFAULT NULL,
                                        maximum anycompatible DEFAULT NULL::text, since text DEFAULT NULL,
                                        filter text DEFAULT NULL, status text DEFAULT 'active')
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
AS $$
    SELECT risk_alert_internal._change_limit(true, stream, name, entity, amount, within, maximum::pg_catalog.text, since, filter,
                                             status, pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
    SELECT risk_alert_internal._enforce_limit($1, $2, t.passing, t.filtered, risk_alert_internal._ticket())
      FROM risk_alert_internal._try_limit($1, $2) t
$$;
COMMENT ON FUNCTION risk_alert.create_limit(text, text, text, text, interval, anycompatible, text, text, text) IS
    'creates a limit: the sum of `amount` over each `entity`''s rows of a window must not exceed `maximum`, which is a '
    'number or the text of an expression. Without `amount`, rows are counted. `within`, `since` and `filter` are as in '
    'create_feature(), and `status` as in create_rule(). If the stream has no screen, it gets one that refuses with an '
    'error. A notice says what the limit makes of the latest rows. It fails if the limit would add up several currencies, '
    'take most rows for refunds, or read local times. See doc/limits.md';
REVOKE ALL ON FUNCTION risk_alert.create_limit(text, text, text, text, interval, anycompatible, text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.alter_limit(stream text, name text, entity text DEFAULT NULL, amount text DEFAULT NULL,
                                       within interval DEFAULT NULL, maximum anycompatible DEFAULT NULL::text,
                                       since text DEFAULT NULL, filter text DEFAULT NULL, status text DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
AS $$
    SELECT risk_alert_internal._change_limit(false, stream, name, entity, amount, within, maximum::pg_catalog.text, since, filter,
                                             status, pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
    SELECT risk_alert_internal._enforce_limit($1, $2, NULL, NULL, risk_alert_internal._ticket())
$$;
COMMENT ON FUNCTION risk_alert.alter_limit(text, text, text, text, interval, anycompatible, text, text, text) IS
    'changes a limit. The arguments are those of create_limit(); omitted ones keep their values. An empty `amount`, '
    '`since` or `filter` removes the option. A calendar period as `since` also sets `within`';
REVOKE ALL ON FUNCTION risk_alert.alter_limit(text, text, text, text, interval, anycompatible, text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._drop_limit(stream_name text, limit_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    present jsonb;
    wanted jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, limit_name);
    s := risk_alert_internal._lock_stream(stream_name);
    PERFORM risk_alert_internal._find_limit(s, limit_name);
    present := risk_alert_internal._definition(s.stream_id);
    wanted := risk_alert_internal._without_limit(present, limit_name);
    IF EXISTS (SELECT FROM risk_alert.rule r
                WHERE r.stream_id = s.stream_id AND r.name <> limit_name AND risk_alert_internal._rule_uses_feature(r, limit_name::name)) THEN
        wanted := wanted || jsonb_build_object('features', present -> 'features');
    END IF;
    PERFORM risk_alert_internal._put_definition(s.name, wanted, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_limit(text, text, bigint) IS 'internal: see drop_limit()';

CREATE FUNCTION risk_alert.drop_limit(stream text, name text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._drop_limit(stream, name, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.drop_limit(text, text) IS
    'drops a limit. The screen stays, and so does the limit''s feature if another rule uses it';
REVOKE ALL ON FUNCTION risk_alert.drop_limit(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.limit_status(stream text, name text, entity jsonb,
                                        OUT maximum numeric, OUT used numeric, OUT "left" numeric, OUT frees_at timestamptz)
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_limit_status';
COMMENT ON FUNCTION risk_alert.limit_status(text, text, jsonb) IS
    'returns an entity''s maximum under a limit, what its present window has used, what it can still spend, and when more '
    'room becomes free. `left` also counts payments that are dated later. `entity` has the columns that the limit''s '
    'entity and maximum read, as in ''{"card_id": 7}'', or the parts of the entity, as in ''{"account.owner": 7}''';
REVOKE ALL ON FUNCTION risk_alert.limit_status(text, text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.limit_left(stream text, name text, entity jsonb) RETURNS numeric
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_limit_left';
COMMENT ON FUNCTION risk_alert.limit_left(text, text, jsonb) IS
    'returns how much an entity can still spend under a limit, or how many more rows it may have: `left` of limit_status()';
REVOKE ALL ON FUNCTION risk_alert.limit_left(text, text, jsonb) FROM PUBLIC;
