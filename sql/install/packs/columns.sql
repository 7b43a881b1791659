-- Maps the columns of a pack to columns or expressions of a stream's table.

-- Tells the user that an amount is mapped to an integer expression.  That is probably in cents, or has been
-- truncated by an integer division.
CREATE FUNCTION risk_alert_internal._note_integer_amount(column_name text, expression text, columns jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    operators CONSTANT text := (SELECT string_agg(p.before, '')
                                  FROM risk_alert_internal._split_expression(expression) p);
BEGIN
    IF strpos(operators, '/') > 0 THEN
        RAISE WARNING USING
            MESSAGE = format('%s is an integer, so amounts lose their fraction', expression),
            DETAIL = 'A division of integers truncates: 199 / 100 is 1.',
            HINT = 'Divide by a number with a decimal point, such as 100.0.';
    ELSE
        RAISE NOTICE USING
            MESSAGE = format('%s is an integer, and is taken as whole units of a currency', expression),
            HINT = format('If it holds cents, use columns => %L.', columns || jsonb_build_object(
                              column_name, format(CASE operators WHEN '' THEN '%s * 0.01' ELSE '(%s) * 0.01' END,
                                                  expression)));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_integer_amount(text, text, jsonb) IS
    'internal: says how an amount of an integer type is understood';

-- Checks the expression that a pack's column is mapped to, as if a feature aggregated it: it must be immutable, and
-- the caller must be allowed to use it.  "declared" is the pack's entry for the column.  "columns", the argument of
-- install_pack(), is needed only for hints.
CREATE FUNCTION risk_alert_internal._check_mapping(s risk_alert.stream, column_name text, declared jsonb, given text,
                                                   columns jsonb, search_path text, caller regrole,
                                                   OUT expression text, OUT given_type regtype)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wanted_type CONSTANT text := declared ->> 'type';
    is_number CONSTANT bool := wanted_type IN ('amount', 'number');
    fitting CONSTANT regtype[] := CASE
        WHEN is_number THEN '{int2,int4,int8,numeric,float4,float8}'::regtype[]
        WHEN wanted_type = 'boolean' THEN '{bool}'
        WHEN wanted_type = 'time' THEN '{timestamptz,timestamp,date}' END;
    message text;
    detail text;
    hint text;
BEGIN
    PERFORM risk_alert_internal._check_length('aggregate', given);
    PERFORM FROM risk_alert_internal._split_expression(given);      -- so it cannot close the parentheses below
    IF risk_alert_internal._has_several_values(given) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'it takes one value, not several',
            HINT = 'Map it to one column, or join the columns in one expression, such as a::text || ''/'' || b::text.';
    END IF;
    SELECT f.value_text, f.result_type INTO expression, given_type
      FROM risk_alert_internal._check_feature(s.stream_id, '', NULL, format(E'lag((%s\n))', given), NULL, '1 day',
                                              search_path, caller, NULL, NULL) f;
    IF given_type <> ALL (fitting) THEN
        RAISE datatype_mismatch USING
            MESSAGE = format('%s is of type %s, and the pack needs a %s', expression, given_type,
                             CASE WHEN is_number THEN 'number' ELSE wanted_type END),
            HINT = CASE
                WHEN is_number AND given_type = 'money'::regtype THEN
                    'Store the amounts in a column of type numeric. A cast of money is not immutable.'
                WHEN is_number AND given_type = ANY ('{text,varchar,bpchar}'::regtype[]) THEN
                    format('Map the column to a number: columns => %L.',
                           columns || jsonb_build_object(column_name, format('(%s)::numeric', expression)))
                WHEN declared @> '{"required": true}' THEN 'Map the column to an expression of that type.'
                ELSE format('Map the column to an expression of that type, or do without it: columns => %L.',
                            columns || jsonb_build_object(column_name, NULL)) END;
    ELSIF wanted_type = 'amount' AND given_type = ANY ('{int2,int4,int8}'::regtype[]) THEN
        PERFORM risk_alert_internal._note_integer_amount(column_name, expression, columns);
    END IF;
EXCEPTION WHEN OTHERS THEN
    IF NOT risk_alert_internal._blames_definition(SQLSTATE) THEN
        RAISE;
    END IF;
    GET STACKED DIAGNOSTICS message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
    RAISE EXCEPTION USING
        ERRCODE = SQLSTATE,
        MESSAGE = format('column "%s" of the pack cannot be mapped: %s', column_name, message),
        DETAIL = COALESCE(NULLIF(detail, ''), format('It is mapped to: %s', left(given, 200))),
        HINT = COALESCE(NULLIF(hint, ''), 'Map it to a column of the table, or to an immutable expression.');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_mapping(risk_alert.stream, text, jsonb, text, jsonb, text, regrole) IS
    'internal: checks the expression that a pack''s column is mapped to; returns it with qualified names, and its type';

-- Returns the table's expression for each of a pack's columns, leaving out those that the table has nothing for.
-- "used" has the columns that the pack's rules read, because a plain export_rules() file declares none.
CREATE FUNCTION risk_alert_internal._pack_mapping(s risk_alert.stream, pack jsonb, used text[], given jsonb,
                                                  search_path text, caller regrole) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    present CONSTANT text[] := ARRAY(SELECT a.attname FROM pg_attribute a
                                      WHERE a.attrelid = s.relation AND a.attnum > 0 AND NOT a.attisdropped
                                      ORDER BY a.attnum);
    known CONSTANT jsonb := (SELECT COALESCE(jsonb_object_agg(u, '{}'::jsonb), '{}') FROM unnest(used) u)
        || (SELECT COALESCE(jsonb_object_agg(d ->> 'name', d), '{}') FROM jsonb_array_elements(pack -> 'columns') d);
    scaled CONSTANT text := (       -- the stream's amount, if that converts a column to whole units
        SELECT o.amount_sql FROM risk_alert.stream_option o
         WHERE o.stream_id = s.stream_id AND (risk_alert_internal._amount_column(NULL, o.amount_sql)).column_name IS NOT NULL);
    mapping jsonb := '{}';
    types jsonb := '{}';
    lacking text[];
    checked record;
    c record;
BEGIN
    IF jsonb_typeof(given) <> 'object' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'columns must be a JSON object',
            HINT = 'Map the pack''s columns to those of the table: columns => ''{"card": "card_id"}''.';
    END IF;
    FOR c IN SELECT * FROM jsonb_each(given) LOOP
        IF NOT known ? c.key THEN
            RAISE undefined_column USING
                MESSAGE = format('the pack has no column "%s"', left(c.key, 100)),
                HINT = format('Its columns are: %s.', (SELECT string_agg(k, ', ' ORDER BY k COLLATE "C")
                                                         FROM jsonb_object_keys(known) k
                                                        WHERE k IS DISTINCT FROM pack ->> 'event_time'));
        ELSIF c.key = pack ->> 'event_time'
              AND c.value NOT IN (to_jsonb(s.event_time), to_jsonb(quote_ident(s.event_time))) THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('column "%s" of the pack is the event time, and cannot be mapped', c.key),
                DETAIL = format('It is always the stream''s event time, %I.', s.event_time),
                HINT = format('Leave it out: columns => %L.', given - c.key);
        ELSIF jsonb_typeof(c.value) NOT IN ('string', 'null') THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('column "%s" of the pack must be mapped to a JSON string or null', c.key),
                DETAIL = format('It is mapped to %s.', left(c.value::text, 100));
        END IF;
    END LOOP;

    FOR c IN
        SELECT k.key AS name, k.value AS declared, k.value @> '{"required": true}' AS required,
               CASE WHEN given ? k.key THEN given ->> k.key
                    WHEN k.key = pack ->> 'event_time' THEN s.event_time::text
                    WHEN k.key = 'amount' AND scaled IS NOT NULL THEN scaled
                    WHEN k.key = ANY (present) THEN k.key END AS target
          FROM jsonb_each(known) k ORDER BY k.key COLLATE "C"
    LOOP
        IF c.target IS NOT NULL THEN
            checked := risk_alert_internal._check_mapping(
                s, c.name, c.declared, CASE WHEN c.target = ANY (present) THEN quote_ident(c.target) ELSE c.target END,
                given, search_path, caller);
            mapping := mapping || jsonb_build_object(c.name, checked.expression);
            types := types || jsonb_build_object(c.name, CASE checked.given_type WHEN 'varchar'::regtype THEN 'text'
                                                         ELSE checked.given_type END);
        ELSIF c.required THEN
            lacking := lacking || c.name;
        END IF;
    END LOOP;
    IF lacking IS NOT NULL THEN
        RAISE undefined_column USING
            MESSAGE = format('the pack needs columns that are not mapped: %s', array_to_string(lacking, ', ')),
            DETAIL = format('Table %s has these columns: %s.', risk_alert_internal._qualified(s.relation),
                            array_to_string(present, ', ')),
            HINT = 'Add each to the JSON object in the argument columns, with the table''s column as its value.';
    END IF;

    SELECT k.key AS name, other INTO c FROM jsonb_each(known) k, jsonb_extract_path_text(k.value, 'same_type_as') other
     WHERE types -> k.key <> types -> other;
    IF FOUND THEN
        RAISE datatype_mismatch USING
            MESSAGE = format('columns "%s" and "%s" of the pack must have the same type', c.other, c.name),
            DETAIL = format('%s is of type %s, and %s of type %s.', mapping ->> c.other, types ->> c.other,
                            mapping ->> c.name, types ->> c.name),
            HINT = format('Give the table''s columns one type, or cast them, which leaves out rules with hops(): '
                          'columns => %L.',
                          given || (SELECT jsonb_object_agg(n, format('(%s)::text', mapping ->> n))
                                      FROM unnest(ARRAY[c.other, c.name]) n));
    END IF;
    RETURN mapping;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_mapping(risk_alert.stream, jsonb, text[], jsonb, text, regrole) IS
    'internal: the expression over a stream''s table for each column of a pack';

-- Records which of the table's columns are late, that is, set after a row is scored.  A column counts as late if
-- all pack columns that are mapped to it are marked "late".  Returns the late columns of all the stream's packs.
CREATE FUNCTION risk_alert_internal._note_late_columns(s risk_alert.stream, pack jsonb, mapping jsonb) RETURNS name[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    late CONSTANT name[] := ARRAY(
        SELECT p.name::name
          FROM jsonb_array_elements(pack -> 'columns') c,
               risk_alert_internal._split_expression(mapping ->> (c ->> 'name')) p
         WHERE p.name IS NOT NULL AND p.qualifier IS NULL AND p.name <> ALL (s.key || s.event_time)
         GROUP BY 1 HAVING bool_and(c @> '{"late": true}') ORDER BY 1);
    o risk_alert.stream_option;
BEGIN
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    o.late_in_packs := (SELECT array_agg(DISTINCT c) FROM unnest(o.late_in_packs || late) c);
    PERFORM risk_alert_internal._store_options(o);
    RETURN o.late_in_packs;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_late_columns(risk_alert.stream, jsonb, jsonb) IS
    'internal: records the columns that a pack expects to be set later';
