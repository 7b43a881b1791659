-- Before version 0.7, a limit was stored only as its feature and its rule.  This reads its arguments back from them, for the
-- stream itself, and for the versions, proposals and files of that time.

-- Does a filter compare the whole amount with zero or a negative number?  Refunds made room under such a filter.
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
    'internal: did the filter of an old limit decide about refunds itself?';

-- An old count included refunds.  If the stream has an amount, it becomes a sum of 1, which still does.
CREATE FUNCTION risk_alert_internal._declare_limits(definition jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT definition || COALESCE(jsonb_strip_nulls(jsonb_build_object('limits', COALESCE(definition -> 'limits', '[]') || jsonb_agg(
               jsonb_build_object(
                   'name', r -> 'name', 'entity', f -> 'entity', 'amount', COALESCE(a.amount, CASE WHEN definition ? 'amount' THEN '1' END),
                   'maximum', COALESCE(to_jsonb(substring(c.arguments[2], '^[(]?([0-9]+(?:[.][0-9]+)?)(?:[)]::numeric)?$')::numeric),
                                       to_jsonb(c.arguments[2])),
                   'within', CASE WHEN risk_alert_internal._calendar_length(f ->> 'since') IS NULL THEN f -> 'within' END,
                   'since', f -> 'since', 'filter', NULLIF(c.arguments[3], 'true'),
                   'refunds', NULLIF(risk_alert_internal._chooses_refunds(c.arguments[3], a.amount), false),
                   'has_reason', NULLIF(strpos(r ->> 'reason', ' is over the limit of ') = 0, false)) ORDER BY r ->> 'name' COLLATE "C"))), '{}')
      FROM jsonb_path_query(definition, '$.rules[*] ? (@.condition starts with "risk_alert.over_limit(")') r,
           risk_alert_internal._portable_feature(risk_alert_internal._named(definition -> 'features', r ->> 'name')) f,
           NULLIF((risk_alert_internal._aggregate_parts(f ->> 'aggregate')).value, '*') a (amount),
           risk_alert_internal._expression_terms(r ->> 'condition') c
     WHERE c.written = r ->> 'condition' AND c.parameters[2:] = '{maximum,filter,adds,complete}' AND f ->> 'aggregate' ~ '^(sum|count)[(]'
       AND risk_alert_internal._named(definition -> 'limits', r ->> 'name') IS NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._declare_limits(jsonb) IS 'internal: a definition with the arguments of its old limits';

-- A limit whose feature lacks the life cycle's condition for void rows gets no context, so that the next change generates it again.
CREATE FUNCTION risk_alert_internal._migrate_limits(s risk_alert.stream) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    INSERT INTO risk_alert.declaration (stream_id, member, name, arguments, owner, context)
        SELECT s.stream_id, 'limits', f.name, l - 'name', f.owner,
               CASE WHEN (strpos(COALESCE(f.filter, ''), d ->> 'void') > 0) IS NOT FALSE THEN risk_alert_internal._limit_context(s, NULL) END
          FROM risk_alert_internal._declare_limits(risk_alert_internal._definition(s.stream_id)) d, jsonb_array_elements(d -> 'limits') l
          JOIN risk_alert.feature f ON (f.stream_id, f.name::text) = (s.stream_id, l ->> 'name')
        ON CONFLICT DO NOTHING
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_limits(risk_alert.stream) IS 'internal: stores the arguments of a stream''s old limits';
