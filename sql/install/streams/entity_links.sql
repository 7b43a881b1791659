-- Where else an entity occurs: in other streams, and in referenced tables.

CREATE FUNCTION risk_alert.entity_streams(stream text, entity_column text)
    RETURNS TABLE (other_stream text, other_column name)
    LANGUAGE sql STABLE STRICT PARALLEL UNSAFE ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH own AS (SELECT * FROM risk_alert_internal._entity_column($1, $2))
    SELECT s.stream, a.attname
      FROM own, risk_alert.streams s, pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
     WHERE c.relkind IN ('r', 'p') AND risk_alert_internal._qualified(c.oid) = s.table_name
       AND s.stream <> $1 AND a.attname = own.column_name AND a.attname <> 'id'
       AND (SELECT count(DISTINCT t.typcategory) FROM pg_type t WHERE t.oid IN (a.atttypid, own.type)) = 1
    UNION
    SELECT l.other, l.other_column
      FROM own, risk_alert.features f, unnest(f.lookup, f.entity) c (lookup, entity),
           LATERAL (VALUES (f.stream, c.lookup, COALESCE(f.source, f.stream), c.entity),
                           (COALESCE(f.source, f.stream), c.entity, f.stream, c.lookup)) l (stream, name, other, other_column)
     WHERE (l.stream, l.name) = ($1, own.column_name) AND (l.other, l.other_column) <> (l.stream, l.name)
       AND f.entity_sql IS NULL AND f.lookup_sql IS NULL
     ORDER BY 1, 2
$$;
COMMENT ON FUNCTION risk_alert.entity_streams(text, text) IS
    'returns the other columns of streams that hold the same entities as this one: those of the same name, and those '
    'that a feature''s `lookup` pairs with it';
REVOKE ALL ON FUNCTION risk_alert.entity_streams(text, text) FROM PUBLIC;

-- Returns the rows of referenced tables that belong to an entity.  The match condition is not executed, since it may
-- call its author's functions, which must not run with the caller's privileges.  So only an equality of two columns is
-- recognized.
CREATE FUNCTION risk_alert_internal._entity_references(stream_name text, entity_column text, value text, caller_path text)
    RETURNS TABLE (reference name, table_name text, referenced_row jsonb)
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own CONSTANT name := (risk_alert_internal._entity_column(stream_name, entity_column)).column_name;
    r record;
    query text;
BEGIN
    FOR r IN
        SELECT v.*, c.oid::regclass AS relation, a.attname,
               has_schema_privilege(c.relnamespace, 'USAGE') AND has_column_privilege(c.oid, a.attnum, 'SELECT')
               AND has_column_privilege(c.oid, v.valid_from, 'SELECT') IS NOT FALSE AS readable
          FROM risk_alert.stream_references v, pg_class c JOIN pg_attribute a ON a.attrelid = c.oid
         WHERE v.stream = stream_name AND c.relname = (parse_ident(v.table_name))[2]
           AND risk_alert_internal._qualified(c.oid) = v.table_name
           AND array_to_string(risk_alert_internal._expression_tokens(v.match), ' ')
               IN (format('%I.%I = event.%I', v.reference, a.attname, own),
                   format('event.%I = %I.%I', own, v.reference, a.attname))
           AND NOT EXISTS (SELECT FROM risk_alert_internal._expression_terms(v.match) t
                            WHERE t.kind IN ('cast', 'operator')
                              AND t.written NOT IN ('=', 'text', 'bpchar', 'bigint', 'numeric'))
         ORDER BY v.reference
    LOOP
        IF NOT r.readable OR risk_alert_internal._lacks_index(r.relation, r.attname) THEN
            RAISE WARNING 'the row of reference "%" is left out', r.reference USING
                DETAIL = format(CASE WHEN r.readable THEN 'Table %s has no index on %I.' ELSE 'It needs SELECT on table %s.' END,
                                r.table_name, r.attname);
            CONTINUE;
        END IF;
        query := format('SELECT $2, $3, (risk_alert_internal._fixed_output(0, $4, t.*::record)).event'
                        '  FROM (SELECT %s FROM %s t WHERE %s %s) t',
                        risk_alert_internal._readable_columns(r.relation), r.relation,
                        risk_alert_internal._equals_text(r.relation, r.attname, '$1'),
                        CASE WHEN r.valid_from IS NULL THEN 'LIMIT 5' ELSE format('AND %s ORDER BY t.%I DESC LIMIT 1',
                            risk_alert_internal._compares_time(r.relation, r.valid_from, '<=', '$4'), r.valid_from) END);
        PERFORM set_config('search_path', caller_path, true);
        RETURN QUERY EXECUTE query USING value, r.reference, r.table_name, pg_catalog.now();
        PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_references(text, text, text, text) IS 'internal: see entity_references()';

CREATE FUNCTION risk_alert.entity_references(stream text, entity_column text, value text)
    RETURNS TABLE (reference name, table_name text, referenced_row jsonb)
    LANGUAGE sql STABLE PARALLEL UNSAFE ROWS 3
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._entity_references(stream, entity_column, value,
                                                         pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.entity_references(text, text, text) IS
    'returns the present rows for a value from the references whose match is an equality with this column, as far as '
    'the caller may read them';
REVOKE ALL ON FUNCTION risk_alert.entity_references(text, text, text) FROM PUBLIC;
