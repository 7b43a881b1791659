-- Limits.  The arguments of a limit are stored in table declaration, and limit_parts.sql generates a sum or count and a denying
-- rule of the same name from them.  src/screen/score/limits.c says how a limit is enforced.

CREATE FUNCTION risk_alert.over_limit(used numeric, maximum numeric, filter bool, adds bool, complete bool) RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN filter AND adds IS NOT FALSE AND (NOT complete OR (used > maximum) IS NOT FALSE);
COMMENT ON FUNCTION risk_alert.over_limit(numeric, numeric, bool, bool, bool) IS
    'the condition of a limit''s rule, as create_limit() writes it. It is true for a row that passes the `filter` and '
    '`adds` to the window, if the row is not `complete`, or `used` exceeds `maximum`, or that is null';
REVOKE ALL ON FUNCTION risk_alert.over_limit(numeric, numeric, bool, bool, bool) FROM PUBLIC;

CREATE VIEW risk_alert_internal._limits AS
    SELECT r.stream_id, r.rule_id, r.name, r.status, r.owner, t.maximum, t.filter, t.adds, t.complete
      FROM risk_alert.declaration d JOIN risk_alert.rule r USING (stream_id, name)
      LEFT JOIN risk_alert_internal._limit_terms(d.arguments, d.context) t ON true
     WHERE d.member = 'limits';
COMMENT ON VIEW risk_alert_internal._limits IS 'internal: the rules that are limits, with the arguments of over_limit()';

CREATE VIEW risk_alert.limits AS
    SELECT s.name AS stream, d.name, (d.arguments ->> 'entity') COLLATE "C" AS entity, d.arguments ->> 'amount' AS amount,
           (SELECT f.within FROM risk_alert.feature f
             WHERE f.stream_id = d.stream_id AND f.name::text = d.name AND (f.since ~ '^(ever|payment) in ') IS NOT TRUE),
           d.arguments ->> 'maximum' AS maximum, d.arguments ->> 'since' AS since, d.arguments ->> 'filter' AS filter, r.status,
           d.arguments ->> 'zone' AS zone, d.arguments ->> 'anchor' AS anchor, d.arguments ? 'refunds' AS refunds,
           (d.arguments ->> 'warn_at')::numeric AS warn_at
      FROM risk_alert.declaration d JOIN risk_alert.rule r USING (stream_id, name) JOIN risk_alert.stream s USING (stream_id)
     WHERE d.member = 'limits';
COMMENT ON VIEW risk_alert.limits IS 'the limits of all streams; each is also a feature and a rule of the same name';
COMMENT ON COLUMN risk_alert.limits.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.limits.name IS 'name of the limit';
COMMENT ON COLUMN risk_alert.limits.entity IS 'columns or expressions for each value of which the limit holds';
COMMENT ON COLUMN risk_alert.limits.amount IS 'what is summed; NULL if rows are counted';
COMMENT ON COLUMN risk_alert.limits.within IS 'length of the window; NULL if `since` is ever or payment';
COMMENT ON COLUMN risk_alert.limits.maximum IS 'the most that a window may hold, as a number or an expression';
COMMENT ON COLUMN risk_alert.limits.since IS 'calendar period or condition with which the window begins, or NULL';
COMMENT ON COLUMN risk_alert.limits.filter IS 'condition that rows must meet for the limit to apply, or NULL';
COMMENT ON COLUMN risk_alert.limits.status IS 'draft, shadow, active or retired';
COMMENT ON COLUMN risk_alert.limits.zone IS 'time zone of the calendar periods, as a name or an expression; or NULL';
COMMENT ON COLUMN risk_alert.limits.anchor IS 'expression for the moment from which the periods repeat, or NULL';
COMMENT ON COLUMN risk_alert.limits.refunds IS 'do refunds make room?';
COMMENT ON COLUMN risk_alert.limits.warn_at IS 'share of the maximum at which an alert is raised, or NULL';

-- Checks that the rules of limits are still valid limits, and forgets a limit whose rule was dropped.  Called after every
-- change of a stream, whichever function has made it.
CREATE FUNCTION risk_alert_internal._check_limit_rules(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wrong record;
BEGIN
    FOR wrong IN DELETE FROM risk_alert.declaration d
                  WHERE (d.stream_id, d.member) = (of_stream, 'limits')
                    AND NOT EXISTS (SELECT FROM risk_alert.rule r WHERE (r.stream_id, r.name) = (of_stream, d.name))
                 RETURNING d.name, d.arguments
    LOOP
        CONTINUE WHEN NOT wrong.arguments ? 'warn_at';
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('limit "%s" has a second rule, for its warn_at', wrong.name),
            HINT = (SELECT format('SELECT risk_alert.drop_limit(%L, %L)', s.name, wrong.name) FROM risk_alert.stream s WHERE s.stream_id = of_stream);
    END LOOP;
    SELECT r.name, c.problem INTO wrong
      FROM risk_alert.rule r
      LEFT JOIN risk_alert.declaration d ON (d.stream_id, d.member, d.name) = (r.stream_id, 'limits', r.name),
           LATERAL (SELECT CASE
               WHEN r.breaker IS NOT NULL THEN 'cannot have a circuit breaker'
               WHEN r.rollout < 100 THEN 'cannot be rolled out to some entities only'
               WHEN (r.decision, r.priority, r.wait) IS DISTINCT FROM ('deny', 2147483647, NULL)
               THEN 'cannot have another decision or priority, or a wait'
               WHEN d.arguments ? 'warn_at' AND NOT EXISTS (
                        SELECT FROM risk_alert.rule w
                         WHERE (w.stream_id, w.name, w.status, w.rollout) = (of_stream, r.name || ':warning', 'shadow', 100) AND w.wait IS NULL)
               THEN 'needs the rule of its warn_at as it is'
               WHEN d.name IS NULL THEN 'needs the condition and the feature that create_limit() writes' END) c (problem)
     WHERE (r.stream_id, r.kind) = (of_stream, 'limit') AND c.problem IS NOT NULL ORDER BY r.name LIMIT 1;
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
    IF part = ANY (risk_alert_internal._generated_for_limits(risk_alert_internal._declarations(s.stream_id))) THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('%s "%s" is part of a limit', kind, part),
            DETAIL = 'The limit''s feature and condition must match each other.',
            HINT = 'Change it with risk_alert.alter_limit().';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_part_of_limit(risk_alert.stream, text, text) IS
    'internal: refuses to change the feature or condition of a limit by itself';

-- Creates or replaces a limit.  An existing rule keeps its other attributes, such as its severity.
CREATE FUNCTION risk_alert_internal._put_limit(s risk_alert.stream, checked jsonb, status text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    present CONSTANT jsonb := risk_alert_internal._without_limit_parts(risk_alert_internal._definition(s.stream_id));
    rule CONSTANT jsonb := COALESCE(risk_alert_internal._named(present -> 'rules', checked ->> 'name'), '{}')
                           || jsonb_strip_nulls(jsonb_build_object('name', checked -> 'name', 'status', status));
BEGIN
    PERFORM risk_alert_internal._put_definition(s.name, present || jsonb_build_object(
        'limits', risk_alert_internal._except(present -> 'limits', ARRAY[checked ->> 'name']) || checked,
        'rules', risk_alert_internal._except(present -> 'rules', ARRAY[checked ->> 'name']) || rule), caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_limit(risk_alert.stream, jsonb, text, regrole) IS
    'internal: stores the checked arguments of a limit, and makes its feature and its rule';

CREATE FUNCTION risk_alert_internal._find_limit(s risk_alert.stream, limit_name text) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    found_limit CONSTANT jsonb := risk_alert_internal._named(risk_alert_internal._declarations(s.stream_id) -> 'limits', limit_name);
BEGIN
    IF found_limit IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = format('limit "%s" of stream "%s" does not exist', limit_name, s.name),
            HINT = format('SELECT name FROM risk_alert.limits WHERE stream = %L', s.name);
    END IF;
    RETURN found_limit;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_limit(risk_alert.stream, text) IS 'internal: the stored arguments of the limit with this name';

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

-- "given" has the arguments of create_limit() by name, and NULL for those that stay.
CREATE FUNCTION risk_alert_internal._change_limit(is_new bool, stream_name text, given jsonb, window_length interval,
                                                  search_path text, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    limit_name CONSTANT text := given ->> 'name';
    s risk_alert.stream;
    checked jsonb := '{}';
    taken text;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, limit_name);
    given := jsonb_strip_nulls(given || jsonb_build_object('within', risk_alert_internal._interval_text(window_length)));
    s := risk_alert_internal._lock_stream(stream_name);
    PERFORM risk_alert_internal._check_table_exists(s);
    IF is_new THEN
        PERFORM risk_alert_internal._not_null('status', given ->> 'status');
        PERFORM risk_alert_internal._check_new_name('rule', limit_name);
    ELSE
        -- a calendar period replaces the length of the window, and a window that loses its period keeps that length
        checked := risk_alert_internal._find_limit(s, limit_name);
        checked := CASE WHEN (risk_alert_internal._limit_window(given - 'within')).within IS NOT NULL THEN checked - 'within'
                        WHEN given ? 'since' AND checked ->> 'since' !~ '^(ever|payment)( in |$)'
                        THEN checked || jsonb_build_object('within', (risk_alert_internal._limit_window(checked)).within)
                        ELSE checked END;
    END IF;
    SELECT n INTO taken FROM unnest(risk_alert_internal._generated_for_limit(given)) n
     WHERE (is_new OR n <> ALL (risk_alert_internal._generated_for_limit(checked)))
       AND risk_alert_internal._definition(s.stream_id) @? format('$.*[*] ? (@.name == %s)', to_jsonb(n))::jsonpath;
    IF FOUND THEN
        RAISE duplicate_object USING
            MESSAGE = format('stream "%s" has an object named "%s" already', s.name, taken),
            DETAIL = CASE taken WHEN limit_name THEN 'A limit is a feature and a rule of that name.' ELSE 'warn_at needs a rule of that name.' END,
            HINT = CASE taken WHEN limit_name THEN 'Change it with risk_alert.alter_limit(), or choose another name.'
                              ELSE 'Create that object under another name, and drop it.' END;
    END IF;
    checked := risk_alert_internal._checked_limit(s, checked || given, search_path, caller);
    PERFORM risk_alert_internal._put_limit(s, checked, given ->> 'status', caller);
    PERFORM risk_alert_internal._note_spellings(s.stream_id, checked, given);
    PERFORM risk_alert_internal._check_limit_entity(s, limit_name, given ? 'entity');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_limit(bool, text, jsonb, interval, text, bigint) IS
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
                                        filter text DEFAULT NULL, status text DEFAULT 'active', zone text DEFAULT NULL,
                                        anchor text DEFAULT NULL, refunds bool DEFAULT false, warn_at numeric DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
AS $$
    SELECT risk_alert_internal._change_limit(true, stream, pg_catalog.jsonb_build_object(
               'name', name, 'entity', entity, 'amount', amount, 'maximum', maximum::pg_catalog.text, 'since', since,
               'filter', filter, 'status', status, 'zone', zone, 'anchor', anchor, 'refunds', refunds, 'warn_at', warn_at),
               within, pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
    SELECT risk_alert_internal._enforce_limit($1, $2, t.passing, t.filtered, risk_alert_internal._ticket())
      FROM risk_alert_internal._try_limit($1, $2) t
$$;
COMMENT ON FUNCTION risk_alert.create_limit(text, text, text, text, interval, anycompatible, text, text, text, text, text, bool, numeric) IS
    'creates a limit: the sum of `amount` over each `entity`''s rows of a window must not exceed `maximum`, which is '
    'a number or the text of an expression. Without `amount`, rows are counted. `within`, `since` and `filter` are as '
    'in create_feature(), and `status` as in create_rule(). With `refunds`, rows with a negative amount make room. '
    '`since` can also be hour, day, week, month, quarter, year, ever or payment. Periods follow the clocks of `zone` '
    '(UTC by default) and repeat from `anchor`; both can be expressions. `warn_at` is the share of the maximum that '
    'raises an alert. If the stream has no screen, it gets one. See doc/limits.md';
REVOKE ALL ON FUNCTION risk_alert.create_limit(text, text, text, text, interval, anycompatible, text, text, text, text, text, bool, numeric)
    FROM PUBLIC;

CREATE FUNCTION risk_alert.alter_limit(stream text, name text, entity text DEFAULT NULL, amount text DEFAULT NULL,
                                       within interval DEFAULT NULL, maximum anycompatible DEFAULT NULL::text,
                                       since text DEFAULT NULL, filter text DEFAULT NULL, status text DEFAULT NULL,
                                       zone text DEFAULT NULL, anchor text DEFAULT NULL, refunds bool DEFAULT NULL,
                                       warn_at numeric DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
AS $$
    SELECT risk_alert_internal._change_limit(false, stream, pg_catalog.jsonb_build_object(
               'name', name, 'entity', entity, 'amount', amount, 'maximum', maximum::pg_catalog.text, 'since', since,
               'filter', filter, 'status', status, 'zone', zone, 'anchor', anchor, 'refunds', refunds, 'warn_at', warn_at),
               within, pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
    SELECT risk_alert_internal._enforce_limit($1, $2, NULL, NULL, risk_alert_internal._ticket())
$$;
COMMENT ON FUNCTION risk_alert.alter_limit(text, text, text, text, interval, anycompatible, text, text, text, text, text, bool, numeric) IS
    'changes a limit. The arguments are those of create_limit(); omitted ones keep their values. An empty `amount`, '
    '`since`, `zone`, `anchor` or `filter` removes the option, as does a `warn_at` of 0. A calendar period as `since` also sets `within`';
REVOKE ALL ON FUNCTION risk_alert.alter_limit(text, text, text, text, interval, anycompatible, text, text, text, text, text, bool, numeric)
    FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._drop_limit(stream_name text, limit_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    generated text[];
    present jsonb;
    wanted jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, limit_name);
    s := risk_alert_internal._lock_stream(stream_name);
    generated := risk_alert_internal._generated_for_limit(risk_alert_internal._find_limit(s, limit_name));
    present := risk_alert_internal._definition(s.stream_id);
    wanted := present || (SELECT jsonb_object_agg(m, risk_alert_internal._except(present -> m, generated))
                            FROM unnest('{features,rules,limits}'::text[]) m);
    IF EXISTS (SELECT FROM risk_alert.rule r
                WHERE r.stream_id = s.stream_id AND r.name <> ALL (generated)
                  AND risk_alert_internal._rule_uses_feature(r, limit_name::name)) THEN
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
