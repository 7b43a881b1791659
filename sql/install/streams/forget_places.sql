-- For forget(): the entities, keys, features and lists that can hold a column's value.

-- Alerts, refused rows and earlier rule sets keep the names that columns had at the time.  Written
-- by src/rules/ddl/rename.c; the rows outlast the stream, as its alerts do.  Features that count
-- refused rows read it too.
CREATE TABLE risk_alert.renamed_column (
    stream      text NOT NULL,
    former_name name NOT NULL,
    column_name name NOT NULL,
    renamed_at  timestamptz NOT NULL DEFAULT clock_timestamp()
);
ALTER TABLE risk_alert.renamed_column REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.renamed_column IS 'earlier names of the columns of watched tables';
COMMENT ON COLUMN risk_alert.renamed_column.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.renamed_column.former_name IS 'a name that the column had';
COMMENT ON COLUMN risk_alert.renamed_column.column_name IS 'its latest name';
COMMENT ON COLUMN risk_alert.renamed_column.renamed_at IS 'when it lost the former name';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.renamed_column', '');

CREATE FUNCTION risk_alert_internal._equal_texts(texts text[], value text, type oid,
                                                 collation_id oid) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_equal_texts';
COMMENT ON FUNCTION risk_alert_internal._equal_texts(text[], text, oid, oid) IS
    'internal: the texts that are spellings of a value of a type';
REVOKE ALL ON FUNCTION risk_alert_internal._equal_texts(text[], text, oid, oid) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._equal_phrases(string text, value text, collation_id oid)
    RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_equal_phrases';
COMMENT ON FUNCTION risk_alert_internal._equal_phrases(text, text, oid) IS
    'internal: the parts of a text that equal a value under a collation';
REVOKE ALL ON FUNCTION risk_alert_internal._equal_phrases(text, text, oid) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._typed_phrases(string text, value text, type oid,
                                                   collation_id oid) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_typed_phrases';
COMMENT ON FUNCTION risk_alert_internal._typed_phrases(text, text, oid, oid) IS
    'internal: the parts of a text that a type reads as a value';
REVOKE ALL ON FUNCTION risk_alert_internal._typed_phrases(text, text, oid, oid) FROM PUBLIC;

-- All notes, and the strings in the alerts and refused rows of these streams
CREATE FUNCTION risk_alert_internal._free_texts(ids int[]) RETURNS SETOF text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT c.note FROM risk_alert.alert_change c
    UNION SELECT z.reason FROM risk_alert.snooze z
    UNION SELECT e.note FROM risk_alert.list_entry e
    UNION SELECT p.note FROM risk_alert.list_past p
    UNION SELECT p.note FROM risk_alert.proposal p
    UNION SELECT p.reason FROM risk_alert.proposal p
    UNION SELECT g.note FROM risk_alert.global_lost g
    UNION
    SELECT jsonb_path_query(j.texts, 'strict $.** ? (@.type() == "string")') #>> '{}'
      FROM (SELECT jsonb_build_array(a.features, a.reasons) FROM risk_alert.alert a
             WHERE a.stream_id = ANY (ids)
            UNION ALL
            SELECT jsonb_build_array(r.features, r.reasons, r.event, r.error)
              FROM risk_alert.refused_event r WHERE r.stream_id = ANY (ids)) j (texts)
$$;
COMMENT ON FUNCTION risk_alert_internal._free_texts(int[]) IS
    'internal: the texts that forget() searches for spellings of a value';
REVOKE ALL ON FUNCTION risk_alert_internal._free_texts(int[]) FROM PUBLIC;

-- The texts that equal a value after the casts, COLLATE clauses, lower() or upper() in an
-- expression.  "cases" has the value, then its lower and upper case.  The expression is not run.
CREATE FUNCTION risk_alert_internal._equal_through(texts text[], cases text[], expression text)
    RETURNS SETOF text
    LANGUAGE sql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH code (string) AS (
        SELECT regexp_replace(regexp_replace(expression, '''[^'']*''', '', 'g'),
                              E'\\mWHEN .*? THEN ', '', 'g')
    ), comparison (type, collation_id) AS MATERIALIZED (
        SELECT DISTINCT t.oid, COALESCE(to_regcollation(m.part[2]), t.typcollation)
          FROM code c,
               regexp_matches(c.string,
                   '[)]::((?:"[^"]*"|[a-z0-9_$.])+'
                   '(?: precision| varying| with(?:out)? time zone)?(?:[[]])?)'
                   '| COLLATE ((?:"[^"]*"|[a-z0-9_$.])+)', 'g') m (part)
          JOIN pg_type t ON t.oid = to_regtype(COALESCE(m.part[1], 'text'))
    )
    SELECT unnest(risk_alert_internal._equal_texts(texts, cases[1], c.type, c.collation_id))
      FROM comparison c
    UNION
    SELECT t FROM unnest(texts) t
     WHERE (SELECT c.string ~ E'\\m(lower|upper)[(]' FROM code c)
       AND lower(t) IN (SELECT lower(c) FROM unnest(cases) c)
$$;
COMMENT ON FUNCTION risk_alert_internal._equal_through(text[], text[], text) IS
    'internal: the texts that equal a value as an expression converts it';
REVOKE ALL ON FUNCTION risk_alert_internal._equal_through(text[], text[], text) FROM PUBLIC;

-- Splits entities such as 'device=phone, country=DE'
CREATE FUNCTION risk_alert_internal._entity_parts(entities text[], OUT entity text, OUT name text,
                                                  OUT value text) RETURNS SETOF record
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.entity, split_part(p.part, '=', 1), substr(p.part, strpos(p.part, '=') + 1)
      FROM unnest(entities) e (entity), regexp_split_to_table(e.entity, ', (?=[^,=]+=)') p (part)
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_parts(text[]) IS
    'internal: the columns and values of entities';
REVOKE ALL ON FUNCTION risk_alert_internal._entity_parts(text[]) FROM PUBLIC;

-- The names of an entity's parts in alerts, given its stored list of columns and expressions.  They are
-- those of ra_entity_label() in src/rules/parse/entity.c.
CREATE FUNCTION risk_alert_internal._entity_labels(list text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH token AS (
        -- a comma outside parentheses and brackets separates two parts
        SELECT m.n, t.token,
               t.token = ',' AND sum((t.token IN ('(', '['))::int - (t.token IN (')', ']'))::int)
                                     OVER (ORDER BY m.n) = 0 AS separates
          FROM regexp_matches(list, '''[^'']*''|"[^"]*"|.', 'g') WITH ORDINALITY m (found, n),
               unnest(m.found) t (token)
    ), part AS (
        SELECT t.place, btrim(string_agg(t.token, '' ORDER BY t.n)) AS written
          FROM (SELECT *, sum(separates::int) OVER (ORDER BY n) AS place FROM token) t
         WHERE NOT t.separates GROUP BY 1
    )
    SELECT ARRAY(SELECT CASE WHEN p.written ~ '^(?:(?:"[^"]*")+|[a-z0-9_]+)$' THEN (parse_ident(p.written))[1]
                             ELSE translate(p.written, E',=\n', ';~ ')::name::text COLLATE "default" END
                   FROM part p ORDER BY p.place)
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_labels(text) IS
    'internal: the names that alerts give the parts of an entity';
REVOKE ALL ON FUNCTION risk_alert_internal._entity_labels(text) FROM PUBLIC;

-- The entities that a definition's stream and rules name, in the form of features without a name
CREATE FUNCTION risk_alert_internal._named_entities(definition jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(jsonb_agg(jsonb_strip_nulls(jsonb_build_object(
               'entity', labels, 'lookup', labels,
               'lookup_sql', CASE WHEN c.list !~ '^(?:"[^"]*"|[a-z0-9_, ])*$' THEN c.list END))), '[]')
      FROM (SELECT DISTINCT e.list #>> '{}'
              FROM unnest('{$.entity, $.rules[*].entity}'::jsonpath[]) path,
                   jsonb_path_query(definition, path) e (list)) c (list),
           risk_alert_internal._entity_labels(c.list) labels
$$;
COMMENT ON FUNCTION risk_alert_internal._named_entities(jsonb) IS
    'internal: the lists that a definition''s stream and rules name as their entities';
REVOKE ALL ON FUNCTION risk_alert_internal._named_entities(jsonb) FROM PUBLIC;

-- The ways to read an entity by the column lists of these features.  Values are not quoted, so
-- 'a=1, b=2' may also be a value of the single column a, unless that is a number or the like.
-- "reading" identifies the way.  An entity that fits no list is not returned.
CREATE FUNCTION risk_alert_internal._entity_readings(entity text, features jsonb, relation regclass,
                                                     OUT reading text, OUT name text,
                                                     OUT value text) RETURNS SETOF record
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH RECURSIVE split (names, vals, rest) AS (
        SELECT DISTINCT f.entity, '{}'::text[], string_to_array($1, ', ')
          FROM jsonb_to_recordset(features) f (entity text[])
        UNION ALL
        SELECT s.names, s.vals || v.value, s.rest[n + 1:]
          FROM split s, concat(s.names[cardinality(s.vals) + 1]) c (name),
               generate_series(1, cardinality(s.rest)) n,
               concat(array_to_string(s.rest[:n], ', ')) p (part),
               substr(p.part, length(c.name) + 2) v (value)
         WHERE c.name <> '' AND starts_with(p.part, c.name || '=')
           AND (n = 1
                OR NOT EXISTS (SELECT FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                                WHERE a.attrelid = relation AND a.attname = c.name
                                  AND (t.typcategory IN ('N', 'B', 'D', 'T', 'I')
                                       OR t.oid = 'uuid'::regtype)))
    )
    SELECT ROW(s.names, s.vals)::text, unnest(s.names), unnest(s.vals) FROM split s
     WHERE cardinality(s.rest) = 0 AND cardinality(s.vals) = cardinality(s.names)
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_readings(text, jsonb, regclass) IS
    'internal: the columns and values that an entity can stand for';
REVOKE ALL ON FUNCTION risk_alert_internal._entity_readings(text, jsonb, regclass) FROM PUBLIC;

-- The value of one column in an event's key, or NULL if the column is not part of the key
CREATE FUNCTION risk_alert_internal._key_part(event_key text, key name[], column_name name)
    RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT event_key WHERE key = ARRAY[column_name]
    UNION ALL
    SELECT COALESCE(m.part[2], regexp_replace(m.part[1], E'(["\\\\])\\1', E'\\1', 'g'))
      FROM regexp_matches(event_key, '[(,](?:"((?:[^"]|"")*)"|([^",)]*))', 'g')
           WITH ORDINALITY m (part, n)
     WHERE cardinality(key) > 1 AND m.n = array_position(key, column_name)
$$;
COMMENT ON FUNCTION risk_alert_internal._key_part(text, name[], name) IS
    'internal: the value of a column in the key of an event';
REVOKE ALL ON FUNCTION risk_alert_internal._key_part(text, name[], name) FROM PUBLIC;

-- Can a feature with this argument show the column's value?  It can if the argument uses the column
-- outside the conditions of CASE, as COALESCE(card, old_card) does.  Plain arithmetic is computed:
-- card * 1 shows the value, but card + 1 can equal it only for another card.
CREATE FUNCTION risk_alert_internal._can_show(argument text, column_name name, value text)
    RETURNS bool
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- literals, casts and names of functions are tokens that equal no column
    tokens CONSTANT text[] := ARRAY(
        SELECT t.token[1]
          FROM regexp_matches(regexp_replace(argument, E'\\mWHEN .*? THEN ', '', 'g'),
                              E'(?:''[^'']*'')+|::[a-z][a-z0-9_. ]*[a-z0-9](?:[(][0-9,]+[)])?'
                              '|(?:(?:"[^"]*")+|[[:alnum:]_$.]+)[(]?|\\S', 'g') t (token));
    arithmetic CONSTANT text := '^(?:[-+*/%()]|''?-?[0-9.]+''?|::(?:smallint|integer|bigint|real'
                                '|double precision|numeric)(?:[(][0-9,]+[)])?)$';
    others text[];
    unchanged bool;
BEGIN
    IF NOT quote_ident(column_name) = ANY (tokens) THEN
        RETURN false;
    END IF;
    others := ARRAY(SELECT t FROM unnest(tokens) t
                     WHERE t <> quote_ident(column_name) AND t !~ arithmetic);
    IF others <> '{}' THEN
        -- not if it is arithmetic with other columns
        RETURN EXISTS (SELECT FROM unnest(others) t WHERE t !~ '^[a-z_"](?:.*[^(])?$');
    END IF;

    -- what was left out above as a condition has not been checked
    IF argument ~ 'WHEN' THEN
        RETURN true;
    END IF;

    -- the argument has only numbers, built-in operators and casts, so it is safe to run
    EXECUTE format('SELECT (%s) = %2$I FROM (SELECT $1::numeric) t (%2$I)', argument, column_name)
       INTO unchanged USING value;
    RETURN unchanged;
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation THEN
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._can_show(text, name, text) IS
    'internal: whether the argument of a feature can show a value of a column';
REVOKE ALL ON FUNCTION risk_alert_internal._can_show(text, name, text) FROM PUBLIC;

-- Every definition that these streams have had, including the present one
CREATE FUNCTION risk_alert_internal._definitions(ids int[]) RETURNS SETOF jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT v.definition FROM risk_alert.rule_set v WHERE v.stream_id = ANY (ids)
    UNION ALL
    SELECT risk_alert_internal._definition(unnest(ids))
$$;
COMMENT ON FUNCTION risk_alert_internal._definitions(int[]) IS
    'internal: all versions of the configuration of some streams';
REVOKE ALL ON FUNCTION risk_alert_internal._definitions(int[]) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._features_with(features jsonb, aggregates text[]) RETURNS text[]
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(f.name) FROM jsonb_to_recordset(features) f (name text, aggregate text)
     WHERE f.aggregate = ANY (aggregates)
$$;
COMMENT ON FUNCTION risk_alert_internal._features_with(jsonb, text[]) IS
    'internal: names of the features of a definition that have one of these aggregates';
REVOKE ALL ON FUNCTION risk_alert_internal._features_with(jsonb, text[]) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._aggregates_over(features jsonb, aggregates text[]) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(f.aggregate) FROM jsonb_to_recordset(features) f (aggregate text, last int)
     WHERE f.last IS NOT NULL
       AND risk_alert_internal._expression_tokens(f.aggregate) && ARRAY(
               SELECT quote_ident(unnest(risk_alert_internal._features_with(features, aggregates))))
$$;
COMMENT ON FUNCTION risk_alert_internal._aggregates_over(jsonb, text[]) IS
    'internal: aggregates of the features that read a feature with one of these aggregates';
REVOKE ALL ON FUNCTION risk_alert_internal._aggregates_over(jsonb, text[]) FROM PUBLIC;

-- Infers the earlier names of a column that table renamed_column lacks, since version 0.2 did not
-- record them.  "features" has all versions of a stream's features.  A name counts if the table no
-- longer has it, and two versions of a feature differ only by that name.
CREATE FUNCTION risk_alert_internal._former_names(features jsonb, relation regclass,
                                                  column_name name) RETURNS text[]
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH version (name, tokens) AS (
        SELECT DISTINCT f.name, ARRAY(
                   SELECT t.token[1]
                     FROM regexp_matches(f.aggregate,
                                         E'(?:''[^'']*'')+|(?:"[^"]*")+|[[:alnum:]_$]+|\\S',
                                         'g') t (token))
          FROM jsonb_to_recordset(features) f (name text, aggregate text)
    )
    SELECT ARRAY(
        SELECT (parse_ident(t.token))[1]
          FROM version v JOIN version later USING (name), unnest(v.tokens) t (token)
         WHERE t.token ~ '^["a-z_]'
           AND array_replace(v.tokens, t.token, quote_ident(column_name)) = later.tokens
        EXCEPT
        SELECT a.attname::text FROM pg_attribute a WHERE a.attrelid = relation)
$$;
COMMENT ON FUNCTION risk_alert_internal._former_names(jsonb, regclass, name) IS
    'internal: names that a column had in earlier versions of features';
REVOKE ALL ON FUNCTION risk_alert_internal._former_names(jsonb, regclass, name) FROM PUBLIC;

-- The calls of in_list() in an expression that look up one of these columns or features
CREATE FUNCTION risk_alert_internal._lists_of_column(expression text, names text[], OUT list text,
                                                     OUT name text, OUT looked_up text)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT l.list, n.name, l.argument
          FROM risk_alert_internal._list_arguments(expression) l,
               -- literals, casts and names of functions are tokens that equal no column
               regexp_matches(l.argument,
                   '''[^'']*''|(?:::)?(?:(?:"[^"]*")+|[a-z0-9_$]+)[(]?', 'g') t (token)
          JOIN unnest(names) n (name) ON quote_ident(n.name) = t.token[1];
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lists_of_column(text, text[]) IS
    'internal: lists in which an expression looks a column up';
REVOKE ALL ON FUNCTION risk_alert_internal._lists_of_column(text, text[]) FROM PUBLIC;

-- Splits a stored expression into tokens.  A cast or COLLATE clause is one token, and the name of a
-- function includes the opening parenthesis.
CREATE FUNCTION risk_alert_internal._expression_tokens(expression text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT t.token[1]
          FROM regexp_matches(expression,
                   '(?:''[^'']*'')+'
                   '|(?:::|COLLATE )(?:"[^"]*"|[a-z0-9_$.])+(?: precision| varying)?'
                   '(?:[(][0-9,]+[)])?(?: with(?:out)? time zone)?'
                   '|(?:"[^"]*"|[[:alnum:]_$.])+[(]?|[-+*/<>=~!@#%^&|`?]+|[^[:space:]]',
                   'g') t (token))
$$;
COMMENT ON FUNCTION risk_alert_internal._expression_tokens(text) IS
    'internal: the tokens of a stored expression';
REVOKE ALL ON FUNCTION risk_alert_internal._expression_tokens(text) FROM PUBLIC;

-- The names by which a definition reads a column of the stream s through references, such as
-- prev.payer.  An earlier definition may have a name that the table has lost since.
CREATE FUNCTION risk_alert_internal._mirrors(definition jsonb, s risk_alert.stream, names text[])
    RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT format('%I.%I', r.name, n)
          FROM jsonb_to_recordset(definition -> 'references') r (name text, "table" text), unnest(names) n
         WHERE to_regclass(r."table") = s.relation
            OR r."table" IN (SELECT v.definition ->> 'table' FROM risk_alert.rule_set v
                              WHERE v.stream_id = s.stream_id AND to_regclass(r."table") IS NULL))
$$;
COMMENT ON FUNCTION risk_alert_internal._mirrors(jsonb, risk_alert.stream, text[]) IS
    'internal: the names of a stream''s column in the references of a definition';
REVOKE ALL ON FUNCTION risk_alert_internal._mirrors(jsonb, risk_alert.stream, text[]) FROM PUBLIC;

-- The features of another stream's definition that may show a column of the stream s: those with
-- that source or with a reference to its table, also their source's, and the features over these.
CREATE FUNCTION risk_alert_internal._reader_features(definition jsonb, s risk_alert.stream,
                                                     names text[]) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH feature AS (
        SELECT f, tokens, f ->> 'source' = s.name
                          OR tokens && risk_alert_internal._mirrors(definition, s, names)
                          OR tokens && ARRAY(
                                 SELECT unnest(risk_alert_internal._mirrors(v.definition, s, names))
                                   FROM risk_alert.rule_set v WHERE v.stream = f ->> 'source') AS direct
          FROM jsonb_array_elements(definition -> 'features') f,
               risk_alert_internal._expression_tokens(f ->> 'aggregate') tokens
    )
    SELECT COALESCE(jsonb_agg(f), '[]') FROM feature
     WHERE direct OR tokens && ARRAY(SELECT quote_ident(f ->> 'name') FROM feature WHERE direct)
$$;
COMMENT ON FUNCTION risk_alert_internal._reader_features(jsonb, risk_alert.stream, text[]) IS
    'internal: the features through which a stream may show a column of another stream';
REVOKE ALL ON FUNCTION risk_alert_internal._reader_features(jsonb, risk_alert.stream, text[])
    FROM PUBLIC;

-- The expressions by which these features look up a window, each with its name in an entity.  Skips
-- expressions that keep only a part of a value: left(name, 3) is 'Ann' for Anna too.
CREATE FUNCTION risk_alert_internal._computed_lookups(features jsonb, OUT name text,
                                                      OUT expression text) RETURNS SETOF record
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT f.entity[e.part], e.expression
      FROM jsonb_to_recordset(features) f (entity text[], lookup_sql text), LATERAL (
               WITH token AS (
                   -- a comma outside parentheses and brackets separates two expressions
                   SELECT t.*, t.token = ','
                               AND sum((t.token ~ '[[(]$')::int - (t.token IN (')', ']'))::int)
                                   OVER (ORDER BY t.n) = 0 AS separates
                     FROM unnest(risk_alert_internal._expression_tokens(f.lookup_sql))
                          WITH ORDINALITY t (token, n)
               )
               SELECT t.part, string_agg(t.token, ' ' ORDER BY t.n) AS expression
                 FROM (SELECT *, 1 + sum(separates::int) OVER (ORDER BY n) AS part FROM token) t
                WHERE NOT t.separates GROUP BY 1
               HAVING bool_and(t.token !~ '^::|^[-+*/%&#|<>]|.[(]$' OR t.token ~
                   '^(?:(?:lower|upper|[blr]trim|TRIM|(?:regexp_)?replace|translate|host|NULLIF|COALESCE)[(]'
                   '|::(?:text|character varying|bpchar|numeric|bigint|integer|smallint|inet|uuid'
                   '|(?:.*[.])?citext))$')
                  -- a regular expression with a wildcard cuts off a part
                  AND NOT bool_or(t.token ~ '^''.*[.][*+]')) e
$$;
COMMENT ON FUNCTION risk_alert_internal._computed_lookups(jsonb) IS
    'internal: the parts of computed entities';
REVOKE ALL ON FUNCTION risk_alert_internal._computed_lookups(jsonb) FROM PUBLIC;

-- Removes the keywords and conditions of CASE, which select a result but are not part of it
CREATE FUNCTION risk_alert_internal._result_tokens(tokens text[]) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    in_condition bool[] := '{}';    -- for each open CASE, the innermost first
    result text[] := '{}';
    token text;
BEGIN
    FOREACH token IN ARRAY tokens LOOP
        IF token = 'CASE' THEN
            in_condition := true || in_condition;
        ELSIF token IN ('WHEN', 'THEN', 'ELSE') THEN
            in_condition[1] := token = 'WHEN';
        ELSIF token = 'END' THEN
            in_condition := in_condition[2:];
        ELSIF true <> ALL (in_condition) THEN
            result := result || token;
        END IF;
    END LOOP;
    RETURN result;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._result_tokens(text[]) IS
    'internal: the tokens of an expression without the conditions of CASE';
REVOKE ALL ON FUNCTION risk_alert_internal._result_tokens(text[]) FROM PUBLIC;

-- Computes an expression for each input, which the token $1 stands for.  Returns no rows if that
-- fails, or if the expression has anything but constants and the built-in operators, functions and
-- casts named here: a user wrote it, and it runs with the privileges of the extension's owner.
CREATE FUNCTION risk_alert_internal._compute_tokens(tokens text[], inputs text[], input_type oid,
                                                    OUT result text, OUT type oid)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
AS $$
DECLARE
    harmless CONSTANT text :=
        '^(?:[$]1|(?:''[^'']*'')+|[0-9.]+|[-+*/%(),=<>~]|[<>]=|<>|[|][|]'
        '|CASE|WHEN|THEN|ELSE|END|IS|NOT|NULL|AND|OR|BOTH|LEADING|TRAILING|FROM|FOR'
        '|(?:COALESCE|NULLIF|TRIM|SUBSTRING|abs|lower|upper|[blr]trim|(?:regexp_)?replace|translate'
        '|"left"|"right"|"substring"|substr|split_part|length|md5|sha256|encode|host)[(]'
        '|::(?:text|character varying|bpchar|bytea|smallint|integer|bigint|numeric|real'
        '|double precision|inet|uuid|date)(?:[(][0-9,]+[)])?)$';
BEGIN
    IF EXISTS (SELECT FROM unnest(tokens) t WHERE t !~ harmless) THEN
        RETURN;
    END IF;
    RETURN QUERY EXECUTE format(
        'SELECT format(''%%s'', r), pg_typeof(r)::oid'
        '  FROM (SELECT %s FROM unnest($1) i (input)) c (r)',
        array_to_string(array_replace(tokens, '$1',
                                      format('(input::%s)', format_type(input_type, -1))), ' '))
        USING inputs;
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation THEN
    RETURN;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._compute_tokens(text[], text[], oid) IS
    'internal: the results of an expression that has only harmless built-in functions';
REVOKE ALL ON FUNCTION risk_alert_internal._compute_tokens(text[], text[], oid) FROM PUBLIC;

-- Current and past entries of a list
CREATE FUNCTION risk_alert_internal._all_entries(list_name text) RETURNS SETOF text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.value FROM risk_alert.list_entry e JOIN risk_alert.list l USING (list_id)
     WHERE l.name = list_name
    UNION ALL
    SELECT p.value FROM risk_alert.list_past p WHERE p.list = list_name
$$;
COMMENT ON FUNCTION risk_alert_internal._all_entries(text) IS
    'internal: the values that a list has or had';
REVOKE ALL ON FUNCTION risk_alert_internal._all_entries(text) FROM PUBLIC;

-- Finds the texts that an argument of in_list() or of a feature makes of a column's value.
--
-- features: for each feature, the expression whose values it shows; null if not the column's
-- names, spellings, cases: as in _forget()
--
-- holds_value: the argument is the value itself, so a text that equals it is the person's own
-- own: further texts that are the value, in another case or with other spaces and punctuation
-- derived: texts that the value leads to, but others may too, such as the domain of an address;
--     NULL if the argument cannot be computed from the value
CREATE FUNCTION risk_alert_internal._texts_through(texts text[], argument text, features jsonb,
                                                   names text[], spellings text[], cases text[],
                                                   column_type oid, OUT holds_value bool,
                                                   OUT own text[], OUT derived text[])
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    separators CONSTANT text := '[[:space:][:punct:]]';
    -- tokens that leave a value as it is, or only change its type or case
    neutral CONSTANT text := '^(?:[$]1$|[(),''0-9]|::|COLLATE |NULL$'
                             '|(?:COALESCE|NULLIF|lower|upper)[(])';
    tokens text[];
    shown text[];
    is_string bool;
    input_type oid;
    computed record;
    matches text[];
BEGIN
    -- Replace features with what they show, and then the column with $1
    tokens := ARRAY(
        SELECT CASE WHEN p.token IN (SELECT prefix || quote_ident(n)
                                       FROM unnest(names) n, unnest('{"",event.}'::text[]) prefix)
                    THEN '$1' ELSE p.token END
          FROM unnest(risk_alert_internal._expression_tokens(argument)) WITH ORDINALITY t (token, n)
          LEFT JOIN jsonb_each_text(features) f ON quote_ident(f.key) = t.token,
               unnest(CASE WHEN f.key IS NULL THEN ARRAY[t.token]
                           ELSE risk_alert_internal._expression_tokens(
                                    '(' || COALESCE(f.value, 'FEATURE') || ')') END)
               WITH ORDINALITY p (token, n)
         ORDER BY t.n, p.n);
    shown := risk_alert_internal._result_tokens(tokens);
    IF '$1' <> ALL (shown) THEN
        SELECT false, '{}', '{}' INTO holds_value, own, derived;
        RETURN;
    END IF;

    SELECT t.typcategory = 'S',
           CASE WHEN t.typnamespace = 'pg_catalog'::regnamespace THEN t.oid
                WHEN t.typcategory = 'N' THEN 'numeric'::regtype::oid ELSE 'text'::regtype::oid END
      INTO is_string, input_type FROM pg_type t WHERE t.oid = column_type;
    holds_value := NOT EXISTS (SELECT FROM unnest(shown) t WHERE t !~ neutral);
    IF holds_value THEN
        derived := '{}';
    END IF;
    IF holds_value AND is_string AND array_to_string(shown, '') ~ '(lower|upper)[(]|[)]::|COLLATE '
    THEN
        own := ARRAY(SELECT risk_alert_internal._equal_through(
                                texts, cases,
                                replace(array_to_string(shown, ''), 'COLLATE ', ' COLLATE ')));
    END IF;
    IF shown <@ '{(,$1,)}' THEN
        RETURN;
    END IF;

    FOR computed IN
        SELECT DISTINCT c.result, c.type, t.typcollation
          FROM risk_alert_internal._compute_tokens(
                   tokens, CASE WHEN is_string THEN spellings ELSE spellings[:1] END, input_type) c
          JOIN pg_type t ON t.oid = c.type
    LOOP
        matches := risk_alert_internal._equal_texts(texts, computed.result, computed.type,
                                                    computed.typcollation);
        IF (CASE WHEN is_string
                 THEN NULLIF(lower(regexp_replace(computed.result, separators, '', 'g')), '')
                      IN (SELECT lower(regexp_replace(v, separators, '', 'g'))
                            FROM unnest(spellings || cases) v)
                 ELSE risk_alert_internal._equal_texts(ARRAY[computed.result], spellings[1],
                                                       input_type, 0) <> '{}' END) THEN
            holds_value := true;
            own := own || matches;
            derived := COALESCE(derived, '{}');
        ELSE
            derived := COALESCE(derived, '{}') || matches;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._texts_through(text[], text, jsonb, text[], text[], text[],
                                                       oid) IS
    'internal: the texts that an expression makes of a value';
REVOKE ALL ON FUNCTION risk_alert_internal._texts_through(text[], text, jsonb, text[], text[],
                                                          text[], oid) FROM PUBLIC;
