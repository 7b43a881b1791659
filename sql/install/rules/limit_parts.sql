-- Generates the feature and the rule of a limit from its arguments and its context.
--
-- The context is what a limit takes from its stream: the life cycle, the screen's decision column, and the amount.  It is
-- stored beside the arguments, and the limit is generated again when either changes.

CREATE FUNCTION risk_alert_internal._denial_marks(s risk_alert.stream, OUT columns text[], OUT decision text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    SELECT array_remove(ARRAY[c.decision, c.result], NULL), COALESCE(c.decision, c.result || ' ->> ''decision''') INTO columns, decision
      FROM pg_trigger g,
           risk_alert_internal._parse_screen(risk_alert_internal._trigger_arguments(g.tgrelid, g.tgname)) o,
           LATERAL (SELECT quote_ident(o.decision_column), quote_ident(o.result_column)) c (decision, result)
     WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.screen()'::regprocedure
       AND g.tgtype & 4 <> 0    -- for INSERT
     ORDER BY g.tgname LIMIT 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._denial_marks(risk_alert.stream) IS
    'internal: the columns that show a screen''s decision, and an expression for it; NULLs without a screen';

-- If the screen has no decision column any more, the limit keeps reading that of the "former" context, which still marks the
-- rows denied so far.
CREATE FUNCTION risk_alert_internal._limit_context(s risk_alert.stream, former jsonb) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_strip_nulls(jsonb_build_object(
               'takes_no_room', c.takes_no_room, 'has_left', c.has_left, 'has_paid', NULLIF(o.paid IS NOT NULL, false),
               'amount', COALESCE(o.amount_sql, quote_ident(o.amount)),
               'decision', COALESCE(m.decision, former ->> 'decision'),
               'marks', COALESCE(to_jsonb(NULLIF(m.columns, '{}')), former -> 'marks')))
      FROM risk_alert_internal._state_conditions(s.stream_id) c CROSS JOIN risk_alert_internal._denial_marks(s) m
      LEFT JOIN risk_alert.stream_option o ON o.stream_id = s.stream_id
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_context(risk_alert.stream, jsonb) IS
    'internal: the life cycle, decision column and amount of a stream, as its limits use them';

-- Checks the arguments of a limit, and returns them as they are stored.  An empty text or a warn_at of 0 removes an option.
-- Each argument must keep its meaning by itself, since an export may show any of them as it was typed.
CREATE FUNCTION risk_alert_internal._checked_limit(s risk_alert.stream, given jsonb, search_path text, caller regrole) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    options jsonb;
    f risk_alert.feature;
    maximum jsonb;
BEGIN
    PERFORM risk_alert_internal._check_length(a.key, a.value) FROM jsonb_each_text(given) a;
    given := given - ARRAY(SELECT k FROM unnest('{amount,since,zone,anchor,filter}'::text[]) k WHERE given ->> k = '');
    PERFORM risk_alert_internal._not_null('entity', given ->> 'entity');
    given := risk_alert_internal._checked_period(s, given, search_path, caller);
    options := jsonb_build_object('name', quote_ident(given ->> 'name'), 'entity', given -> 'entity')
               || to_jsonb(risk_alert_internal._limit_window(given));
    PERFORM risk_alert_internal._not_null('within,maximum', options ->> 'within', given ->> 'maximum');
    IF given ->> 'maximum' ~ '^\s*(-[0-9.]+|NaN)\s*$' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'maximum must be a number of at least 0', DETAIL = format('It is %s.', given ->> 'maximum');
    ELSIF given -> 'refunds' = 'true' AND NOT given ? 'amount' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'refunds can make room only under a limit on an amount',
            DETAIL = 'Under a limit on a count, a refund is not counted.', HINT = 'Leave out refunds, or name the amount.';
    ELSIF (given ->> 'warn_at')::numeric NOT BETWEEN 0 AND 1 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'warn_at must be between 0 and 1', DETAIL = format('It is %s.', given ->> 'warn_at'),
            HINT = 'Write a share of the maximum, as in warn_at => 0.8.';
    END IF;
    f := risk_alert_internal._checked_feature(s, options || jsonb_build_object(
        'aggregate', COALESCE('sum(' || (given ->> 'amount') || E'\n)', 'count(*)'), 'filter', given -> 'filter'), search_path, caller);
    BEGIN
        maximum := CASE WHEN given ->> 'maximum' ~ '^\s*[0-9]+([.][0-9]+)?\s*$' THEN to_jsonb((given ->> 'maximum')::numeric)
                        ELSE to_jsonb((risk_alert_internal._checked_feature(s, options || jsonb_build_object(
                                 'aggregate', 'max((' || (given ->> 'maximum') || E'\n)::numeric)'), search_path, caller)).value) END;
    EXCEPTION WHEN invalid_object_definition THEN
        RAISE invalid_object_definition USING MESSAGE = replace(SQLERRM, 'an aggregated value', 'a maximum'),
            DETAIL = 'A maximum may depend only on the row and its references.',
            HINT = 'Give one customer another maximum with risk_alert.override_limit().';
    END;
    IF f.function NOT IN ('sum', 'count') OR maximum IS NULL THEN
        RAISE syntax_error USING MESSAGE = 'amount and maximum must each be one expression';
    END IF;
    RETURN jsonb_strip_nulls(jsonb_build_object(
        'name', f.name, 'entity', risk_alert_internal._entity_text(f.entity, f.entity_sql), 'amount', f.value, 'maximum', maximum,
        'within', CASE WHEN risk_alert_internal._calendar_length(f.since) IS NULL AND given ? 'within'
                       THEN risk_alert_internal._interval_text(f.within) END,
        'since', COALESCE(risk_alert_internal._limit_period(given), f.since),
        'filter', f.filter, 'refunds', NULLIF(given -> 'refunds', 'false'),
        'zone', given -> 'zone', 'anchor', given -> 'anchor', 'warn_at', NULLIF((given ->> 'warn_at')::numeric, 0),
        'has_reason', given -> 'has_reason'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._checked_limit(risk_alert.stream, jsonb, text, regrole) IS
    'internal: the arguments of a limit in canonical form';

-- Returns the arguments of over_limit() for a limit, except "used".  "counted" is the filter of its feature, and "denied" the
-- condition for a row that this filter leaves out because of its decision.
CREATE FUNCTION risk_alert_internal._limit_terms(l jsonb, context jsonb, OUT maximum text, OUT filter text, OUT adds text,
                                                 OUT complete text, OUT counted text, OUT denied text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    marks CONSTANT text[] := ARRAY(SELECT jsonb_array_elements_text(context -> 'marks'));
    amount CONSTANT text := '(' || (l ->> 'amount') || ')';
    has_left CONSTANT text := context ->> 'has_left';
    decision text := context ->> 'decision';
    takes_room text;
BEGIN
    -- If the user's filter reads the decision, it replaces our own test for denied rows.  A filter that makes
    -- exceptions gets IS NOT FALSE, so that a row still counts while its decision or outcome is NULL.
    filter := l ->> 'filter';
    IF risk_alert_internal._expression_names(filter) && marks THEN
        decision := NULL;
    END IF;
    IF filter NOT LIKE ALL ('{% IS NOT FALSE, % IS NOT FALSE)}')
       AND risk_alert_internal._expression_tokens(replace(filter, ' IS NOT ', ' IS ')) && (marks || '{NOT,<>}') THEN
        filter := '(' || filter || ') IS NOT FALSE';
    END IF;

    -- A count knows a refund by the stream's amount.  A refund makes room only once it is paid.
    adds := COALESCE(amount || ' > 0', '(' || (context ->> 'amount') || ') >= 0');
    takes_room := CASE WHEN amount IS NULL THEN '(' || adds || ') IS NOT FALSE'
                       WHEN NOT l ? 'refunds' THEN adds
                       WHEN context ? 'has_paid' THEN format('(%s OR %s)', adds, has_left) END;
    counted := NULLIF(concat_ws(' AND ', takes_room, 'NOT ' || (context ->> 'takes_no_room'),
                                '((' || decision || ') IS DISTINCT FROM ''deny''' || COALESCE(' OR ' || has_left, '') || ')',
                                '(' || filter || ')'), '');
    denied := '(' || decision || ') = ''deny''' || COALESCE(' AND NOT ' || has_left, '');
    complete := concat((context ->> 'takes_no_room') || ' OR ',
                       COALESCE('ROW(' || NULLIF(concat_ws(', ', NULLIF(l ->> 'entity', ''), l ->> 'amount'), '') || ') IS NOT NULL', 'true'),
                       ' AND ' || (risk_alert_internal._limit_window(l)).calendar);
    maximum := format('(%s)::numeric', l ->> 'maximum');
    filter := COALESCE(filter, 'true');
    adds := COALESCE(adds, 'true');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_terms(jsonb, jsonb) IS 'internal: the conditions that make up a limit';

-- Returns the features and the rules of a limit, as a definition has them.  "l" has its checked arguments.
CREATE FUNCTION risk_alert_internal._limit_parts(s risk_alert.stream, l jsonb, context jsonb, caller regrole,
                                                 OUT features jsonb, OUT rules jsonb)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    t CONSTANT record := risk_alert_internal._limit_terms(l, context);
    w CONSTANT record := risk_alert_internal._limit_window(l);
    f CONSTANT risk_alert.feature := risk_alert_internal._checked_feature(s, jsonb_build_object(
        'name', quote_ident(l ->> 'name'), 'entity', l -> 'entity', 'since', w.since, 'within', w.within, 'filter', t.counted,
        'aggregate', COALESCE('sum(' || (l ->> 'amount') || ')', 'count(*)')), 'pg_catalog, pg_temp', caller);
    inputs CONSTANT text[] := array_remove(CASE WHEN f.entity_sql IS NULL THEN ARRAY(SELECT quote_ident(c) FROM unnest(f.entity) c)
                                                ELSE ARRAY[f.entity_sql] END || f.value, NULL);
    -- A stored row that was denied is not in the sum, so add its own amount, or backtests would not show that the
    -- limit fires for it.  A limit on single payments names its feature only to get the entity from it.
    used CONSTANT text := CASE WHEN f.since LIKE 'payment in %' THEN format('COALESCE(%s, %I)', f.value, f.name)
                               ELSE concat(format('COALESCE(%I, 0)', f.name), ' + CASE WHEN ' || t.denied
                                           || format(' THEN %s ELSE 0 END', COALESCE('(' || f.value || ')', '1'))) END;
BEGIN
    features := jsonb_build_array(risk_alert_internal._feature_definition(f));
    rules := jsonb_build_array(jsonb_build_object(
        'name', f.name,
        'condition', format('risk_alert.over_limit(used => (%s)::numeric, maximum => %s, filter => %s, adds => %s, complete => %s)',
                            COALESCE('CASE WHEN ' || (context ->> 'takes_no_room') || ' THEN 0 ELSE ' || used || ' END', used),
                            t.maximum, t.filter, t.adds, t.complete),
        'reason', format('{CASE %s WHEN (%s) IS NULL THEN ''the maximum is null'' '
                         'ELSE concat(%s, '' is over the limit of '', %2$s) END}',
                         (SELECT concat(string_agg(format('WHEN NOT ROW(%s) IS NOT NULL THEN %L', i, i || ' is null'), ' '),
                                        ' WHEN NOT ' || w.calendar || ' THEN ''the zone or anchor is null or invalid''')
                            FROM unnest(inputs) i), t.maximum, used)));
    IF l ? 'warn_at' THEN
        rules := rules || jsonb_build_object(
            'name', (risk_alert_internal._generated_for_limit(l))[2], 'points', 0, 'severity', 'low', 'status', 'shadow',
            'condition', format('risk_alert.near_limit(%L, %s, (%s)::numeric, %s, %s AND %s AND (%s))', f.name, t.maximum, used,
                                l ->> 'warn_at', COALESCE(t.counted, 'true'), format('(%s) IS NOT FALSE', t.adds), t.complete),
            'reason', format('{concat(%s, '' is near the limit of '', %s)}', used, t.maximum));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_parts(risk_alert.stream, jsonb, jsonb, regrole) IS
    'internal: the features and rules that enforce a limit';

CREATE FUNCTION risk_alert_internal._generated_for_limit(l jsonb) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.array_remove(ARRAY[l ->> 'name', CASE WHEN l ? 'warn_at' THEN (l ->> 'name') || ':warning' END], NULL);
COMMENT ON FUNCTION risk_alert_internal._generated_for_limit(jsonb) IS 'internal: the names of the features and rules of a limit';

CREATE FUNCTION risk_alert_internal._generated_for_limits(definition jsonb) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN ARRAY(SELECT pg_catalog.unnest(risk_alert_internal._generated_for_limit(l))
                   FROM pg_catalog.jsonb_array_elements(definition -> 'limits') l);
COMMENT ON FUNCTION risk_alert_internal._generated_for_limits(jsonb) IS 'internal: the same for all limits of a definition';

-- Removes the features of a definition's limits, so that _apply_definition() generates the limits.  Their rules stay, for the
-- attributes that users can change.
CREATE FUNCTION risk_alert_internal._without_limit_parts(definition jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN definition || pg_catalog.jsonb_build_object(
        'features', risk_alert_internal._except(definition -> 'features', risk_alert_internal._generated_for_limits(definition)));
COMMENT ON FUNCTION risk_alert_internal._without_limit_parts(jsonb) IS 'internal: a definition whose limits are to be generated';

-- Adds the features and rules to a limit of "wanted" that lacks them, as a step in applying that definition.  If neither its
-- arguments nor its context have changed, it keeps those of the definition "here", which is the stream's present one.
CREATE FUNCTION risk_alert_internal._with_limit(s risk_alert.stream, here jsonb, wanted jsonb, l jsonb, path text, caller regrole)
    RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    d CONSTANT risk_alert.declaration :=
        (SELECT t FROM risk_alert.declaration t WHERE (t.stream_id, t.member, t.name) = (s.stream_id, 'limits', l ->> 'name'));
    context CONSTANT jsonb := risk_alert_internal._limit_context(s, d.context);
    former CONSTANT text[] := risk_alert_internal._generated_for_limit(COALESCE(risk_alert_internal._named(here -> 'limits', d.name), l));
    rule CONSTANT jsonb := '{"points": 100, "severity": "high", "status": "active", "decision": "deny", "priority": 2147483647}'
                           || COALESCE(risk_alert_internal._named(wanted -> 'rules', l ->> 'name'), '{}');
    features jsonb;
    rules jsonb;
BEGIN
    IF d.arguments IS DISTINCT FROM l - 'name' THEN
        l := risk_alert_internal._checked_limit(s, l, path, caller);
    END IF;
    IF d.arguments = l - 'name' AND d.context = context THEN
        SELECT jsonb_agg(o) FILTER (WHERE m = 'features'), jsonb_agg(o) FILTER (WHERE m = 'rules') INTO features, rules
          FROM unnest('{features,rules}'::text[]) m, jsonb_array_elements(here -> m) o WHERE o ->> 'name' = ANY (former);
    ELSE
        SELECT * INTO features, rules FROM risk_alert_internal._limit_parts(s, l, context, caller);
    END IF;

    -- the limit's own rule takes all but its condition and its reason from "wanted"
    rules := (SELECT jsonb_agg(CASE WHEN r -> 'name' <> l -> 'name' THEN r
                                    ELSE rule || jsonb_build_object(
                                        'name', r -> 'name', 'condition', r -> 'condition',
                                        'reason', COALESCE(CASE WHEN l ? 'has_reason' THEN rule -> 'reason' END, r -> 'reason')) END)
                FROM jsonb_array_elements(rules) r);
    RETURN wanted || jsonb_build_object(
        'limits', risk_alert_internal._except(wanted -> 'limits', ARRAY[l ->> 'name']) || l,
        'features', risk_alert_internal._except(wanted -> 'features', former) || COALESCE(features, '[]'),
        'rules', risk_alert_internal._except(wanted -> 'rules', former || risk_alert_internal._generated_for_limit(l)) || rules);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_limit(risk_alert.stream, jsonb, jsonb, jsonb, text, regrole) IS
    'internal: a definition with the features and rules of one of its limits';

-- Generates a stream's limits again if their context has changed.
CREATE FUNCTION risk_alert_internal._renew_limits(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- most limits have the same context, so compute it once for all of them
    IF EXISTS (SELECT FROM (SELECT DISTINCT t.context FROM risk_alert.declaration t
                             WHERE (t.stream_id, t.member) = (s.stream_id, 'limits') OFFSET 0) d
                WHERE d.context IS DISTINCT FROM risk_alert_internal._limit_context(s, d.context)) THEN
        PERFORM risk_alert_internal._put_definition(
            s.name, risk_alert_internal._without_limit_parts(risk_alert_internal._definition(s.stream_id)), caller);
        PERFORM risk_alert_internal._store_limit_contexts(s, true);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._renew_limits(risk_alert.stream, regrole) IS
    'internal: adapts the limits of a stream to its life cycle, screen and amount';

CREATE FUNCTION risk_alert_internal._store_limit_contexts(s risk_alert.stream, keep_marks bool) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    UPDATE risk_alert.declaration d SET context = risk_alert_internal._limit_context(s, CASE WHEN keep_marks THEN d.context END)
     WHERE (d.stream_id, d.member) = (s.stream_id, 'limits')
$$;
COMMENT ON FUNCTION risk_alert_internal._store_limit_contexts(risk_alert.stream, bool) IS
    'internal: records that the limits of a stream fit its present context';
