-- Helpers of the checks: what active rules depend on, and parts of remedies.  They are called only for what
-- already looks wrong, so they may take the time to read expressions.

CREATE FUNCTION risk_alert_internal._rules_read(of_stream int, wanted name) RETURNS bool
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    token text := quote_ident(wanted);
BEGIN
    RETURN EXISTS (SELECT FROM risk_alert.rule r, unnest(ARRAY[r.condition, r.former_condition]) e
                    WHERE r.stream_id = of_stream AND r.status = 'active'
                      AND CASE WHEN strpos(e, token) > 0
                               THEN token = ANY (risk_alert_internal._expression_names(e)) END)
        OR EXISTS (
            SELECT FROM (SELECT m.name, m.inputs FROM risk_alert.model m
                          WHERE m.stream_id = of_stream AND m.status = 'active'
                          UNION ALL
                         SELECT f.name, ARRAY[f.value, f.filter] FROM risk_alert.feature f
                          WHERE f.stream_id = of_stream AND f.last IS NOT NULL) u (name, texts)
             WHERE CASE WHEN u.name <> wanted
                             AND token = ANY (risk_alert_internal._expression_names(VARIADIC texts))
                        THEN risk_alert_internal._rules_read(of_stream, u.name) END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._rules_read(int, name) IS
    'internal: does an active rule read the feature or model, directly or through others?';

CREATE FUNCTION risk_alert_internal._reference_features(r risk_alert.reference) RETURNS SETOF risk_alert.feature
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT * FROM risk_alert.feature f
         WHERE r.stream_id IN (f.stream_id, f.source_id)
           AND CASE WHEN strpos(concat(f.lookup_sql, f.entity_sql, f.value, f.filter, f.since), quote_ident(r.name) || '.') = 0 THEN false
                    WHEN risk_alert_internal._feature_uses_reference(f, r)
                    THEN risk_alert_internal._rules_read(f.stream_id, f.name) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reference_features(risk_alert.reference) IS
    'internal: the features through which active rules read a reference';

CREATE FUNCTION risk_alert_internal._reference_matters(r risk_alert.reference) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (SELECT FROM risk_alert.rule u
                    WHERE u.stream_id = r.stream_id AND u.status = 'active'
                      AND CASE WHEN strpos(concat(u.condition, u.former_condition), quote_ident(r.name) || '.') > 0
                               THEN risk_alert_internal._mentions_reference(r.name, u.condition, u.former_condition) END)
        OR EXISTS (SELECT FROM risk_alert_internal._reference_features(r))
        OR EXISTS (SELECT FROM risk_alert.model m
                    WHERE m.stream_id = r.stream_id AND m.status = 'active'
                      AND risk_alert_internal._mentions_reference(r.name, VARIADIC m.inputs)
                      AND risk_alert_internal._rules_read(m.stream_id, m.name))
        OR EXISTS (SELECT FROM risk_alert.reference t
                    WHERE CASE WHEN t.stream_id = r.stream_id AND t.reference_id > r.reference_id
                                    AND risk_alert_internal._mentions_reference(r.name, t.match, t.order_by)
                               THEN risk_alert_internal._reference_matters(t) END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reference_matters(risk_alert.reference) IS
    'internal: does an active rule depend on the reference?';

-- That is so if a rule or its feature multiplies or divides by a column of the reference, as in sum(amount * fx.usd),
-- and neither tests the column with IS NULL nor puts a COALESCE around it or the product.  With "wanted", only that
-- column counts.
CREATE FUNCTION risk_alert_internal._converts_amounts(r risk_alert.reference, wanted name) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    prefix text := quote_ident(r.name) || '.';
    token text := prefix || quote_ident(wanted);
BEGIN
    RETURN EXISTS (
        SELECT FROM (SELECT f.value FROM risk_alert_internal._reference_features(r) f
                      UNION ALL
                     SELECT u.condition FROM risk_alert.rule u
                      WHERE u.stream_id = r.stream_id AND u.status = 'active' AND strpos(u.condition, prefix) > 0
                    ) e (expression),
                    risk_alert_internal._expression_tokens(e.expression) w (tokens),
                    generate_subscripts(w.tokens, 1) i
         WHERE COALESCE(w.tokens[i] = token, starts_with(w.tokens[i], prefix))
           AND ARRAY[w.tokens[i - 1], w.tokens[i + 1]] && '{*,/}'
           AND NOT EXISTS (SELECT FROM generate_subscripts(w.tokens, 1) j
                            WHERE (starts_with(w.tokens[j], 'COALESCE(') AND j < i
                                   AND w.tokens[j + 2] <> ',')
                               OR (COALESCE(w.tokens[j] = token, starts_with(w.tokens[j], prefix)) AND w.tokens[j + 1] = 'IS')));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._converts_amounts(risk_alert.reference, name) IS
    'internal: does a missing row of the reference, or NULL in this column, hide an amount from an active rule?';

CREATE FUNCTION risk_alert_internal._lost_references() RETURNS SETOF risk_alert.reference
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT * FROM risk_alert.reference r
         WHERE CASE WHEN NOT risk_alert_internal._table_exists(r.relation) THEN risk_alert_internal._reference_matters(r) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lost_references() IS
    'internal: the references that active rules depend on, and whose table was dropped';

CREATE FUNCTION risk_alert_internal._repoint_call(r risk_alert.reference) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format('SELECT risk_alert.alter_reference(%L, %L, table_name => %L) -- once that table exists', s.name,
                  quote_ident(r.name),
                  COALESCE((SELECT d."table"
                              FROM risk_alert.rule_set v,
                                   jsonb_to_recordset(v.definition -> 'references') d (name text, "table" text)
                             WHERE v.stream_id = s.stream_id AND d.name = r.name AND d."table" LIKE '%.%'
                             ORDER BY v.version DESC LIMIT 1), 'new_table'))
      FROM risk_alert.stream s WHERE s.stream_id = r.stream_id
$$;
COMMENT ON FUNCTION risk_alert_internal._repoint_call(risk_alert.reference) IS
    'internal: the statement that points a reference whose table was dropped at a new table of that name';

CREATE FUNCTION risk_alert_internal._accept_call(stream text, name text, object text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format('SELECT risk_alert.accept_cause(%L, %L%s)', stream, name, ', ' || quote_literal(object))
$$;
COMMENT ON FUNCTION risk_alert_internal._accept_call(text, text, text) IS 'internal: the statement that accepts a cause';
