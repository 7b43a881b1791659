-- Applies the source's defaults and CHECK constraints to reservations.
--
-- A reservation counts for limits at once, so it must have the values that its payment will have.  One that the source would
-- refuse, such as a negative amount, must not make room under a limit.  Replicated rows are exempt from the constraints, so that
-- one which the source has relaxed since cannot stop the feed.

-- Returns SQL for the source.  Its value changes with a table's name, defaults, constraints and publications.
CREATE FUNCTION risk_alert_internal._stamp_sql(source_oid text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.replace($query$pg_catalog.hashtext(pg_catalog.concat(
        ARRAY(SELECT (relnamespace, relname) FROM pg_catalog.pg_class WHERE oid = $1),
        ARRAY(SELECT oid FROM pg_catalog.pg_attrdef WHERE adrelid = $1 ORDER BY 1),
        ARRAY(SELECT oid FROM pg_catalog.pg_constraint WHERE conrelid = $1 AND contype = 'c' ORDER BY 1),
        ARRAY(SELECT oid FROM pg_catalog.pg_publication_rel WHERE prrelid = $1 ORDER BY 1),
        ARRAY(SELECT p FROM pg_catalog.pg_publication p ORDER BY oid)))$query$, '$1', source_oid);
COMMENT ON FUNCTION risk_alert_internal._stamp_sql(text) IS 'internal: SQL by which a source tells whether a table''s definition has changed';

-- Returns SQL for the source that describes a table.  "defaults" has the expressions by column.  "checks" has the enforced
-- constraints of the table and of its columns' domains; in the latter, VALUE stands for "column".
CREATE FUNCTION risk_alert_internal._definition_sql(source_oid text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.replace(pg_catalog.replace($query$(
        WITH RECURSIVE d (attname, attnum, type, value, depth) AS (
            SELECT attname, attnum, atttypid, pg_catalog.pg_get_expr(adbin, adrelid), 0
              FROM pg_catalog.pg_attribute LEFT JOIN pg_catalog.pg_attrdef ON (adrelid, adnum) = (attrelid, attnum) AND attgenerated = ''
             WHERE attrelid = $1 AND attnum > 0 AND NOT attisdropped
             UNION ALL
            SELECT attname, attnum, typbasetype, COALESCE(value, pg_catalog.pg_get_expr(typdefaultbin, 0)), depth + 1
              FROM d JOIN pg_catalog.pg_type y ON y.oid = d.type AND typtype = 'd'
        ), checks AS (
            SELECT conname AS name, pg_catalog.pg_get_expr(conbin, conrelid) AS condition, NULL::name AS column, conkey AS attnums
              FROM pg_catalog.pg_constraint k
             WHERE conrelid = $1 AND contype = 'c' AND pg_catalog.to_jsonb(k) ->> 'conenforced' IS DISTINCT FROM 'false'
             UNION ALL
            SELECT conname, pg_catalog.pg_get_expr(conbin, 0), attname, ARRAY[attnum]
              FROM d JOIN pg_catalog.pg_constraint ON contypid = d.type AND contype = 'c')
        SELECT pg_catalog.jsonb_build_object('oid', $1, 'stamp', $2,
                   'defaults', (SELECT COALESCE(pg_catalog.jsonb_object_agg(attname, value), '{}') FROM d WHERE value IS NOT NULL),
                   'checks', ARRAY(
                       SELECT pg_catalog.to_jsonb(k) || (
                                  SELECT pg_catalog.jsonb_build_object('reads_number', bool_or(typcategory = 'N') IS TRUE,
                                             'columns', array_agg(attname ORDER BY attnum) FILTER (WHERE depth = 0))
                                    FROM d JOIN pg_catalog.pg_type y ON y.oid = d.type WHERE attnum = ANY (k.attnums))
                         FROM checks k ORDER BY 1)))$query$, '$1', source_oid), '$2', risk_alert_internal._stamp_sql(source_oid));
COMMENT ON FUNCTION risk_alert_internal._definition_sql(text) IS 'internal: SQL that returns the defaults and constraints of a table at a source';

-- Copies an expression of the source, with a column in place of VALUE.  The text becomes part of a superuser's statement, so it
-- must stay within its parentheses.  If it might not, the result is empty, which is a syntax error.  A quote after a letter is
-- refused, since in E'...' a backslash could hide a quote.
CREATE FUNCTION risk_alert_internal._copy_expression(expression text, value_column name) RETURNS text
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    quoted CONSTANT text := '''[^'']*''|"[^"]*"';
    bare text := regexp_replace(expression, quoted, chr(1), 'g');
BEGIN
    IF bare ~ E'[;$\'"]|--|/\\*|\\w\\u0001' THEN
        RETURN '';
    END IF;
    WHILE bare ~ '[(][^()]*[)]' LOOP
        bare := regexp_replace(bare, '[(][^()]*[)]', '', 'g');
    END LOOP;
    RETURN (SELECT COALESCE(string_agg(COALESCE(CASE t[1] WHEN 'VALUE' THEN quote_ident(value_column) END, t[1]), '' ORDER BY n), '')
              FROM regexp_matches(expression, quoted || '|[[:alnum:]_]+|.', 'g') WITH ORDINALITY m (t, n) WHERE bare !~ '[()]');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._copy_expression(text, name) IS 'internal: a condition of the source, if it is safe to put in parentheses';

-- Gives a table's columns the source's constant defaults.  Returns the columns whose default is not constant.
CREATE FUNCTION risk_alert_internal._copy_defaults(of_table regclass, defaults jsonb, former jsonb) RETURNS SETOF name
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    constant CONSTANT text := '^[(]?(?:''((?:[^'']|'''')*)''|([0-9.]+|true|false))[)]?(?:::[^:''()]+(?:[(][0-9,]+[)][^:''()]*)?)?$';
    c record;
BEGIN
    FOR c IN SELECT a.attname, a.atthasdef, d.new, d.old, COALESCE(replace(m[1], '''''', ''''), m[2]) AS value
               FROM pg_attribute a, LATERAL (SELECT defaults ->> a.attname, former ->> a.attname) d (new, old), regexp_match(d.new, constant) m
              WHERE a.attrelid = of_table AND a.attnum > 0 AND (a.attgenerated, a.attidentity) = ('', '') AND COALESCE(d.new, d.old) IS NOT NULL
                AND a.attname <> ALL (risk_alert_internal._reservation_columns(of_table))
    LOOP
        BEGIN
            IF c.value IS NOT NULL AND (NOT c.atthasdef OR c.new IS DISTINCT FROM c.old) THEN
                EXECUTE format('ALTER TABLE %s ALTER %I SET DEFAULT %L', of_table, c.attname, c.value);
            ELSIF c.value IS NULL AND c.atthasdef AND c.old ~ constant THEN
                EXECUTE format('ALTER TABLE %s ALTER %I DROP DEFAULT', of_table, c.attname);
            END IF;
        EXCEPTION WHEN data_exception THEN
            c.value := NULL;
        END;
        IF c.value IS NULL AND c.new !~ '^NULL::' THEN
            RETURN NEXT c.attname;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._copy_defaults(regclass, jsonb, jsonb) IS 'internal: applies the defaults of a source';

-- Applies a value of _definition_sql() to a table with reservations, and returns the constraints that cannot be copied.  Those
-- in "tried" are not attempted again.  A constraint here with the source's name stands in for that one.
--
-- A column whose default is not constant must be passed if rules read it, unless it is a time.  If it is left out, it is exempt
-- from the constraints that guard no number.
CREATE FUNCTION risk_alert_internal._copy_definition(of_table regclass, definition jsonb, tried jsonb)
    RETURNS TABLE (name name, failure text, reads_number bool)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
AS $$
DECLARE
    f CONSTANT risk_alert.followed := (SELECT t FROM risk_alert.followed t WHERE t.relation = of_table);
    unknown CONSTANT name[] := ARRAY(SELECT risk_alert_internal._copy_defaults(of_table, definition -> 'defaults', f.definition -> 'defaults'));
    wanted name[] := '{}';
    c record;
BEGIN
    FOR c IN
        SELECT k.*, COALESCE(k.own, 'risk_alert_check_' || left(encode(sha256(convert_to(sql, 'UTF8')), 'hex'), 8))::name AS ours, sql
          FROM (SELECT j.name, NULL AS own, j.reads_number, tried @> jsonb_build_array(e) AS was_tried,
                       concat((SELECT string_agg(format('%I IS NULL OR ', n), '') FROM unnest(j.columns) n WHERE n = ANY (unknown) AND NOT j.reads_number),
                              '(', risk_alert_internal._copy_expression(j.condition, j.column), ')') AS condition
                  FROM jsonb_array_elements(definition -> 'checks') e,
                       jsonb_to_record(e) j (name name, condition text, "column" name, columns name[], reads_number bool)
                 WHERE j.column = ANY (f.left_out) IS NOT TRUE
                 UNION ALL
                SELECT NULL, 'risk_alert_check_pass_' || a.attname, false, false, format('%I IS NOT NULL', a.attname)
                  FROM risk_alert.stream s JOIN risk_alert.capture_layout l USING (layout_id)
                  JOIN pg_attribute a ON a.attrelid = s.relation AND a.attnum = ANY (l.attnums) JOIN pg_type y ON y.oid = a.atttypid
                 WHERE s.relation = of_table AND a.attname = ANY (unknown) AND NOT a.attnotnull AND y.typcategory <> 'D') k,
               format('%I IS NULL OR %s', (risk_alert_internal._reservation_columns(of_table))[1], k.condition) sql
    LOOP
        wanted := wanted || c.ours;
        CONTINUE WHEN EXISTS (SELECT FROM pg_constraint k WHERE k.conrelid = of_table AND k.conname IN (c.ours, c.name))
                   OR c.was_tried AND definition -> 'defaults' = f.definition -> 'defaults';
        BEGIN
            EXECUTE format('ALTER TABLE %s ADD CONSTRAINT %I CHECK (%s) NOT VALID', of_table, c.ours, c.sql);

            -- the source's owner must not get the risk server to run a function that reads or changes anything
            IF EXISTS (SELECT FROM pg_constraint k, regexp_matches(k.conbin::text, ':(?:op)?funcid ([0-9]+)', 'g') m
                         JOIN pg_proc p ON p.oid = m[1]::oid
                        WHERE (k.conrelid, k.conname) = (of_table, c.ours)
                          AND (p.provolatile <> 'i' OR p.pronamespace <> 'pg_catalog'::regnamespace)) THEN
                RAISE feature_not_supported USING MESSAGE = 'it calls a function that is not built in and immutable';
            END IF;
        EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
            RAISE;
        WHEN OTHERS THEN
            RETURN QUERY SELECT c.name, SQLERRM, c.reads_number;
        END;
    END LOOP;
    FOR c IN SELECT k.conname FROM pg_constraint k
              WHERE k.conrelid = of_table AND starts_with(k.conname, 'risk_alert_check_') AND k.conname <> ALL (wanted)
    LOOP
        EXECUTE format('ALTER TABLE %s DROP CONSTRAINT %I', of_table, c.conname);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._copy_definition(regclass, jsonb, jsonb) IS
    'internal: gives reservations the defaults and constraints of their source';

-- Applies and records the definition that a check has read.  While a column has yet to be added or renamed here, or the table is
-- locked, a changed definition is left to a later check, for which decide() waits.
CREATE FUNCTION risk_alert_internal._follow_definition(f risk_alert.followed, seen jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '100ms'
AS $$
DECLARE
    lost record;
BEGIN
    IF risk_alert_internal._reservation_columns(f.relation) IS NULL THEN
        NULL;
    ELSIF NOT EXISTS (SELECT FROM risk_alert.source_table t WHERE t.relation = f.relation AND t.migrating
                       UNION ALL SELECT FROM risk_alert.column_alias x WHERE x.relation = f.relation AND x.attnum = 0) THEN
        FOR lost IN SELECT * FROM risk_alert_internal._copy_definition(f.relation, seen, f.definition -> 'checks') LOOP
            RAISE WARNING 'check constraint "%" of % cannot be applied to reservations: %', lost.name, f.relation, lost.failure;
        END LOOP;
    ELSIF seen - 'stamp' IS DISTINCT FROM f.definition - 'stamp' THEN
        RETURN;
    END IF;
    UPDATE risk_alert.followed t SET definition = seen WHERE t.relation = f.relation AND t.definition IS DISTINCT FROM seen;
EXCEPTION WHEN lock_not_available THEN
    RAISE LOG 'could not lock table % to apply the defaults and constraints of its source; this is tried again', f.relation;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._follow_definition(risk_alert.followed, jsonb) IS
    'internal: follows the defaults and constraints of a table at its source';
