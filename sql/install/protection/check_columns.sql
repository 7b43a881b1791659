-- Checks of view protection: do active rules still read the columns that applications write?
--
-- Rules follow a column through a rename.  If another column then takes its name, as in an online change of its type,
-- they go on reading the old one.

-- Returns the expressions that active rules depend on.  "argument" is the argument of the alter function that
-- changes the expression, or NULL if none does.  of_stream is the stream whose columns and references the expression
-- names.
CREATE FUNCTION risk_alert_internal._needed_expressions(containing text)
    RETURNS TABLE (stream_id int, kind text, name text, argument text, of_stream int, expression text)
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT r.stream_id, 'reference', quote_ident(r.name), e.argument, r.stream_id, e.expression
          FROM risk_alert.reference r,
               LATERAL (VALUES ('match', r.match), ('order_by', r.order_by)) e (argument, expression)
         WHERE CASE WHEN strpos(e.expression, containing) > 0 THEN risk_alert_internal._reference_matters(r) END
         UNION ALL
        SELECT r.stream_id, 'reference', quote_ident(r.name), NULL, r.stream_id, format('%I.%I', r.name, r.valid_from)
          FROM risk_alert.reference r
         WHERE CASE WHEN quote_ident(r.valid_from) = containing THEN risk_alert_internal._reference_matters(r) END
         UNION ALL
        SELECT f.stream_id, 'feature', quote_ident(f.name), e.argument, e.of_stream, e.expression
          FROM risk_alert.feature f, COALESCE(f.source_id, f.stream_id) source,
               LATERAL (VALUES ('entity', source, risk_alert_internal._entity_text(f.entity, f.entity_sql)),
                               ('lookup', f.stream_id, risk_alert_internal._entity_text(f.lookup, f.lookup_sql)),
                               ('aggregate', source, risk_alert_internal._aggregate(f.function, f.value)),
                               ('filter', source, f.filter), ('since', source, f.since)) e (argument, of_stream, expression)
         WHERE CASE WHEN strpos(e.expression, containing) > 0 THEN risk_alert_internal._rules_read(f.stream_id, f.name) END
           AND (f.stream_id, f.name::text) NOT IN (SELECT l.stream_id, l.name FROM risk_alert_internal._limits l)
         UNION ALL
        SELECT s.stream_id, 'limit', l.name, e.argument, s.stream_id, e.expression
          FROM risk_alert.limits l JOIN risk_alert.stream s ON s.name = l.stream,
               LATERAL (VALUES ('entity', l.entity), ('amount', l.amount), ('maximum', l.maximum), ('filter', l.filter),
                               ('since', l.since)) e (argument, expression)
         WHERE l.status = 'active' AND strpos(e.expression, containing) > 0
         UNION ALL
        -- include the screen's decision columns, since limits read them
        SELECT s.stream_id, 'screen', s.name, o.key, s.stream_id, o.value
          FROM risk_alert.stream s, jsonb_each_text(risk_alert_internal._screen_options(s)) o
         WHERE o.key IN ('decision_column', 'result_column') AND o.value = containing
         UNION ALL
        SELECT r.stream_id, 'rule', r.name, e.argument, r.stream_id, e.expression
          FROM risk_alert.rule r, LATERAL (VALUES ('condition', r.condition), (NULL, r.former_condition)) e (argument, expression)
         WHERE r.status = 'active' AND strpos(e.expression, containing) > 0
           AND r.rule_id NOT IN (SELECT l.rule_id FROM risk_alert_internal._limits l)
         UNION ALL
        SELECT m.stream_id, 'model', quote_ident(m.name), NULL, m.stream_id, input
          FROM risk_alert.model m, unnest(m.inputs) input
         WHERE CASE WHEN m.status = 'active' AND strpos(input, containing) > 0
                    THEN risk_alert_internal._rules_read(m.stream_id, m.name) END
         UNION ALL
        SELECT s.stream_id, 'stream', s.name, e.argument, s.stream_id, e.expression
          FROM risk_alert.stream s,
               LATERAL (VALUES ('key', risk_alert_internal._column_list(s.key)),
                               ('event_time', quote_ident(s.event_time))) e (argument, expression)
         WHERE strpos(e.expression, containing) > 0;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._needed_expressions(text) IS
    'internal: the expressions that contain a text, and that active rules depend on';

CREATE VIEW risk_alert_internal._taken_columns AS
    SELECT DISTINCT c.*
      FROM (SELECT s.stream_id, NULL::name, s.relation, n.former_name::text, n.column_name::text
              FROM risk_alert.renamed_column n JOIN risk_alert.stream s ON s.name = n.stream AND s.created_at <= n.renamed_at
             UNION ALL
            SELECT r.stream_id, r.name, r.relation, m.former_name, m.latest_name
              FROM risk_alert.renamed_member m JOIN risk_alert.known_table k ON m.object = ANY (k.names)
              JOIN risk_alert.reference r ON (r.stream_id, r.relation) = (k.stream_id, k.relation)
           ) c (stream_id, reference, relation, former_name, latest_name)
     WHERE (SELECT pg_catalog.count(*) FROM pg_catalog.pg_attribute a
             WHERE a.attrelid = c.relation AND a.attname IN (c.former_name::name, c.latest_name::name)) = 2;
COMMENT ON VIEW risk_alert_internal._taken_columns IS
    'internal: renamed columns of watched and referenced tables whose former name another column has now';

CREATE FUNCTION risk_alert_internal._column_problems(reader name) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record;
    features name[];
    columns jsonb;
    owner risk_alert.stream;     -- the stream that has the column or the reference
BEGIN
    FOR c IN SELECT * FROM risk_alert_internal._taken_columns t ORDER BY t.stream_id, t.reference, t.former_name LOOP
        SELECT * INTO owner FROM risk_alert.stream s WHERE s.stream_id = c.stream_id;
        columns := jsonb_build_object(format('%I.%I', COALESCE(c.reference, 'event'), c.latest_name),
                                      format('%I.%I', COALESCE(c.reference, 'event'), c.former_name));
        features := ARRAY(SELECT f.name FROM risk_alert.feature f WHERE f.stream_id = c.stream_id);
        RETURN QUERY
            WITH changed AS (
                SELECT e.*, t.translated
                  FROM risk_alert_internal._needed_expressions(quote_ident(c.latest_name)) e,
                       -- in a rule, an unqualified name means the feature of that name if there is one, so do not
                       -- translate it then
                       risk_alert_internal._translate_expression(e.expression, columns || CASE
                           WHEN c.reference IS NOT NULL OR (e.kind = 'rule' AND c.latest_name = ANY (features)) THEN '{}'
                           ELSE jsonb_build_object(
                               quote_ident(c.latest_name),
                               CASE WHEN e.kind = 'rule' THEN 'event.' ELSE '' END || quote_ident(c.former_name))
                           END, '{}') t (translated)
                 WHERE e.of_stream = c.stream_id AND t.translated <> e.expression
            ), users AS (
                SELECT u.stream_id, u.kind, u.name, bool_or(u.argument IS NULL) AS by_hand,
                       string_agg(u.argument || ' => ' || quote_literal(u.translated), ', ' ORDER BY u.argument) AS arguments
                  FROM changed u GROUP BY 1, 2, 3
            )
            SELECT s.stream_id, 'column_name', object, 'degraded', 'error',
                   'another column has taken the name of a column in use',
                   format('Column %I of %s is read, not %I.', c.latest_name, risk_alert_internal._qualified(c.relation),
                          c.former_name),
                   CASE WHEN risk_alert_internal._sees_values(s.relation, reader)
                             AND risk_alert_internal._sees_values(owner.relation, reader)
                        THEN concat_ws(' -- ',
                                 string_agg(format(CASE WHEN u.kind IN ('stream', 'screen') THEN 'SELECT risk_alert.alter_%s(%L, '
                                                        ELSE 'SELECT risk_alert.alter_%s(%L, %L, ' END, u.kind, s.name, u.name)
                                            || u.arguments || ')', '; ' ORDER BY u.kind, u.name),
                                 'Define again with the new column: '
                                 || string_agg(u.kind || ' ' || u.name, ', ' ORDER BY u.kind, u.name) FILTER (WHERE u.by_hand),
                                 'or, if the columns are unrelated: '
                                 || risk_alert_internal._accept_call(s.name, 'column_name', object))
                        ELSE format('SELECT remedy FROM risk_alert.protection_causes WHERE stream = %L '
                                    'AND name = ''column_name'' -- as an administrator', s.name) END
              FROM users u JOIN risk_alert.stream s USING (stream_id),
                   concat_ws('.', NULLIF(owner.name, s.name), c.reference, c.former_name) object
             GROUP BY s.stream_id, object;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._column_problems(name) IS
    'internal: columns that active rules depend on, and whose name another column has taken';
