-- For forget(): the features, reasons, entities and keys that can show a column's value.
--
-- A "form" is a JSON object that describes what an expression makes of the value:
--
--     texts             its results; null if they cannot be computed
--     type, collation   how a stored text is compared with them
--     exact             the expression is the column itself
--     own               the results are the value in another spelling, so an equal text is the person's
--     folds             the expression changes the case of letters
--     cuts              it may keep only a part of a value: left(name, 3) is 'Ann' for Anna too
--     array             the results are elements of an array
--
-- A "scope" is a JSON object with the form of each name that can show the column.

-- Needed because alerts, refused rows and earlier rule sets keep the names that columns had at the time.
-- src/rules/ddl/rename.c writes it, and forget() and features that count refused rows read it.  The rows outlast
-- the stream, as its alerts do.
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

-- The value to be erased, and all that is needed to recognize it.  The first step of _forget() fills it in by
-- calling several functions in turn, each of which needs the members that the earlier ones have set.
CREATE TYPE risk_alert_internal._subject AS (
    stream      risk_alert.stream,
    ids         int[],      -- of the stream, also from before it was unwatched and watched again
    readers     int[],      -- other streams that can show the column, through a source or a reference
    column_name name,
    names       text[],     -- the column's name, and those it had before it was renamed
    type        oid,
    collation_id oid,
    category    "char",     -- of the type
    value       text,       -- as the type prints it
    is_short    bool,       -- too ambiguous to be removed from free text: 4711 may also be an amount
    cases       text[],     -- the value in lower and in upper case
    spellings   text[],     -- texts that equal the value
    respellings text[],     -- what expressions such as lower() make of it
    clipped     text[],     -- abbreviations of a long value
    scopes      jsonb,      -- the scope of each version of a rule set, by the keys of _versions()
    entity_lists jsonb,     -- the names of the parts of each kind of entity
    entity_scope jsonb,     -- the parts that have the value itself
    short_entities text[],  -- abbreviations of entities with a very long value
    queries     text[],     -- see _search_queries()
    -- the remaining members are regular expressions
    spelled     text,       -- a spelling or abbreviation
    word        text,       -- the value as a word in free text; NULL if it is short
    unique_word text,       -- the same, but NULL if the value could be an ordinary word
    in_error    text,       -- the value in an error message
    possible    text,       -- what may be the value: also if it is short, or in another case
    anywhere    text        -- matches wherever one of the others does, and is much faster
);
COMMENT ON TYPE risk_alert_internal._subject IS 'internal: a value that forget() erases';

CREATE FUNCTION risk_alert_internal._equal_texts(texts text[], value text, type oid,
                                                 collation_id oid) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_equal_texts';
COMMENT ON FUNCTION risk_alert_internal._equal_texts(text[], text, oid, oid) IS
    'internal: the texts that are spellings of a value of a type';

-- Analyzes how columns reach the result of an expression.
--
-- "columns" are all that it reads, and "inputs" those outside the conditions of CASE and NULLIF.  "formula" is the
-- expression with the name "input" in place of each column.  It is "computable" if it has only constants and
-- harmless built-in functions, and so is safe to run.  It is "plain" if it changes at most the type, collation or
-- case of its inputs.  "folds" and "cuts" are as in a form (see above).  type_name and collation_name are those of
-- the outermost cast and COLLATE clause, or NULL.
CREATE FUNCTION risk_alert_internal._expression_flow(
        expression text, OUT columns text[], OUT inputs text[], OUT formula text, OUT computable bool,
        OUT plain bool, OUT folds bool, OUT cuts bool, OUT type_name text, OUT collation_name text)
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_expression_flow';
COMMENT ON FUNCTION risk_alert_internal._expression_flow(text) IS
    'internal: which columns can reach the result of an expression, and how';

-- Returns every definition that these streams have had.  "key" is 'stream_id/version', or 'present' for the current
-- definition.
CREATE FUNCTION risk_alert_internal._versions(ids int[])
    RETURNS TABLE (key text, stream_id int, made_at timestamptz, definition jsonb)
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT v.stream_id || '/' || v.version, v.stream_id, v.made_at, v.definition
      FROM risk_alert.rule_set v WHERE v.stream_id = ANY (ids) AND v.definition IS NOT NULL
    UNION ALL
    SELECT 'present', s.stream_id, 'infinity', risk_alert_internal._definition(s.stream_id)
      FROM risk_alert.stream s WHERE s.stream_id = ANY (ids)
$$;
COMMENT ON FUNCTION risk_alert_internal._versions(int[]) IS 'internal: all versions of the rule set of a stream';

-- Infers earlier names of the column that table renamed_column lacks.  A name is inferred if two versions of a feature
-- differ only in having it in place of the present name.
--
-- This reads a stored format: versions 0.1 and 0.2 did not record renames.  _migrate() must not store the result, since
-- a feature may also have been moved to another column, and rules are translated by table renamed_column.
CREATE FUNCTION risk_alert_internal._former_names(who risk_alert_internal._subject) RETURNS SETOF text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH version AS (
        SELECT f.name, p.function, e.formula, e.columns
          FROM (SELECT DISTINCT f.* FROM risk_alert_internal._versions(who.ids) v,
                       jsonb_to_recordset(v.definition -> 'features') f (name text, aggregate text)) f,
               risk_alert_internal._aggregate_parts(f.aggregate) p,
               risk_alert_internal._expression_flow(NULLIF(p.value, '*')) e
    )
    SELECT c.name FROM version v JOIN version later USING (name, function, formula), unnest(v.columns) c (name)
     WHERE array_replace(v.columns, c.name, who.column_name::text) = later.columns
$$;
COMMENT ON FUNCTION risk_alert_internal._former_names(risk_alert_internal._subject) IS
    'internal: names that a column had in earlier versions of features';

-- Returns those of the texts that stand for the value: they equal it by the column's type, or they are results of a
-- form that only respells the value ("own").
CREATE FUNCTION risk_alert_internal._matching(texts text[], form jsonb, who risk_alert_internal._subject)
    RETURNS text[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT t FROM unnest(texts) t WHERE t = ANY (who.spellings))
           || risk_alert_internal._equal_texts(texts, who.value, who.type, who.collation_id)
           || CASE WHEN form @> '{"own": true, "exact": false}' THEN risk_alert_internal._results_among(texts, form) END
$$;
COMMENT ON FUNCTION risk_alert_internal._matching(text[], jsonb, risk_alert_internal._subject) IS
    'internal: the texts that stand for a value';

CREATE FUNCTION risk_alert_internal._results_among(texts text[], form jsonb) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH result (string) AS (SELECT jsonb_array_elements_text(NULLIF(form -> 'texts', 'null')))
    SELECT ARRAY(
        SELECT unnest(risk_alert_internal._equal_texts(texts, r.string, (form ->> 'type')::oid,
                                                       (form ->> 'collation')::oid))
          FROM result r
        UNION
        SELECT t FROM unnest(texts) t
         WHERE form @> '{"folds": true}' AND lower(t) IN (SELECT lower(r.string) FROM result r))
$$;
COMMENT ON FUNCTION risk_alert_internal._results_among(text[], jsonb) IS
    'internal: the texts that equal a result of an expression';

-- Runs a computable formula of _expression_flow() on the texts of a form.  Returns NULLs if that fails.
CREATE FUNCTION risk_alert_internal._compute(formula text, form jsonb, OUT results text[], OUT type oid)
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    input_type CONSTANT text := (
        SELECT CASE WHEN t.typnamespace = 'pg_catalog'::regnamespace THEN format_type(t.oid, -1)
                    WHEN t.typcategory = 'N' THEN 'numeric' ELSE 'text' END
          FROM pg_type t WHERE t.oid = (form ->> 'type')::oid);
    input text;
    result text;
BEGIN
    FOR input IN SELECT jsonb_array_elements_text(form -> 'texts') LOOP
        EXECUTE format('SELECT format(''%%s'', r), pg_typeof(r)'
                       '  FROM (SELECT (%s) FROM (SELECT $1::%s) i (input)) c (r)', formula, input_type)
           INTO result, type USING input;
        results := results || result;
    END LOOP;
EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation OR feature_not_supported THEN
    results := NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._compute(text, jsonb) IS
    'internal: the results of an expression that has only harmless built-in functions';

-- Returns the form of an expression, or NULL if it cannot show the column
CREATE FUNCTION risk_alert_internal._form_of(expression text, scope jsonb, who risk_alert_internal._subject)
    RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    separators CONSTANT text := '[[:space:][:punct:]]';
    flow CONSTANT record := risk_alert_internal._expression_flow(expression);
    input CONSTANT text := (SELECT min(i) FROM unnest(flow.inputs) i WHERE scope ? i);
    form jsonb := scope -> input;
    results text[];
    result_type oid;
    same text[];            -- results that differ from the value only in case, spaces and punctuation
BEGIN
    IF input IS NULL OR flow.formula = 'input' THEN
        RETURN form;
    END IF;
    IF flow.computable AND input = ALL (flow.columns) THEN
        SELECT * INTO results, result_type FROM risk_alert_internal._compute(flow.formula, form);
    END IF;
    IF who.category = 'S' THEN
        same := ARRAY(SELECT r FROM unnest(results) r
                       WHERE NULLIF(lower(regexp_replace(r, separators, '', 'g')), '')
                             IN (SELECT lower(regexp_replace(v, separators, '', 'g'))
                                   FROM unnest(who.spellings || who.cases) v));
    ELSE
        same := risk_alert_internal._equal_texts(
            COALESCE(results, '{}'), who.value,
            CASE who.category WHEN 'N' THEN 'numeric'::regtype::oid ELSE who.type END, who.collation_id);
    END IF;

    form := form || jsonb_build_object('exact', false, 'cuts', flow.cuts OR form @> '{"cuts": true}');
    IF NOT flow.plain OR input <> ANY (flow.inputs) THEN
        RETURN form || jsonb_build_object(
            'own', form @> '{"own": true}' AND same <> '{}', 'texts', COALESCE(NULLIF(same, '{}'), results),
            'folds', false, 'type', result_type,
            'collation', (SELECT t.typcollation FROM pg_type t WHERE t.oid = result_type));
    END IF;
    RETURN form || jsonb_strip_nulls(jsonb_build_object(
        'texts', NULLIF(form -> 'texts', 'null')
                 || to_jsonb(same || CASE WHEN flow.folds AND form @> '{"own": true}' THEN who.cases END),
        'folds', NULLIF(flow.folds, false), 'type', to_regtype(flow.type_name)::oid,
        'collation', COALESCE(to_regcollation(flow.collation_name)::oid,
                              (SELECT t.typcollation FROM pg_type t WHERE t.oid = to_regtype(flow.type_name)))));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._form_of(text, jsonb, risk_alert_internal._subject) IS
    'internal: what an expression makes of a value';

-- Returns the scope of the names that mean the column itself: its own names if "direct", and its names in the
-- references that read its table.  A reference of an earlier definition may call the table by a former name.
CREATE FUNCTION risk_alert_internal._column_scope(direct bool, refs jsonb, who risk_alert_internal._subject)
    RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH qualifier (name) AS (
        SELECT unnest('{NULL,event}'::text[]) WHERE direct
        UNION
        SELECT r.name FROM jsonb_to_recordset(refs) r (name text, "table" text)
         WHERE to_regclass(r."table") = (who.stream).relation
            OR r."table" IN (SELECT v.definition ->> 'table' FROM risk_alert.rule_set v
                              WHERE v.stream_id = (who.stream).stream_id AND to_regclass(r."table") IS NULL)
    )
    SELECT COALESCE(jsonb_object_agg(k.key, jsonb_build_object(
               'exact', true, 'own', true, 'type', who.type, 'collation', who.collation_id,
               'texts', CASE who.category WHEN 'S' THEN who.spellings ELSE ARRAY[who.value] END)), '{}')
      FROM qualifier q, unnest(who.names) n,
           unnest(ARRAY[concat_ws('.', q.name, n), concat_ws('.', quote_ident(q.name), quote_ident(n))]) k (key)
$$;
COMMENT ON FUNCTION risk_alert_internal._column_scope(bool, jsonb, risk_alert_internal._subject) IS
    'internal: the names by which expressions read a column';

-- Returns the scope of one definition's rules: the columns and features that can show the value.  "direct" says
-- that the definition belongs to the column's own stream.
CREATE FUNCTION risk_alert_internal._rule_scope(direct bool, features jsonb, refs jsonb,
                                                who risk_alert_internal._subject) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    columns CONSTANT jsonb := risk_alert_internal._column_scope(direct, refs, who);
    showing jsonb := '{}';
    visible jsonb;
    form jsonb;
    f record;
BEGIN
    -- Only aggregates that return one of their inputs can show the value.  Features with "last" come last, since
    -- they may read the others.
    FOR f IN
        SELECT d.name, d.source, d.last, p.function, p.value
          FROM jsonb_to_recordset(features) d (name text, aggregate text, source text, last int),
               risk_alert_internal._aggregate_parts(d.aggregate) p
         WHERE p.function ~ '^(lag|first$|min|max|mode|percentile_|array_agg)' ORDER BY d.last IS NOT NULL
    LOOP
        visible := columns || CASE WHEN f.last IS NULL THEN '{}' ELSE showing END;
        IF f.source IS NOT NULL THEN
            visible := visible || risk_alert_internal._column_scope(f.source = (who.stream).name, (
                SELECT jsonb_agg(DISTINCT r)
                  FROM risk_alert.rule_set v, jsonb_array_elements(v.definition -> 'references') r
                 WHERE v.stream = f.source), who);
        END IF;
        form := risk_alert_internal._form_of(f.value, visible, who);
        IF form IS NOT NULL THEN
            showing := showing || jsonb_build_object(f.name, form || CASE f.function
                WHEN 'array_agg' THEN '{"exact": false, "array": true}'::jsonb ELSE '{}' END);
        END IF;
    END LOOP;

    -- leave out columns that have the name of a feature, since in a rule that name means the feature
    RETURN (columns - ARRAY(SELECT d ->> 'name' FROM jsonb_array_elements(features) d)) || showing;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._rule_scope(bool, jsonb, jsonb, risk_alert_internal._subject) IS
    'internal: the columns and features of a definition that can show a column';

-- Fills in the members of a subject that say where the column can be shown
CREATE FUNCTION risk_alert_internal._with_places(INOUT who risk_alert_internal._subject)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    columns CONSTANT jsonb := risk_alert_internal._column_scope(true, NULL, who);
    found record;
BEGIN
    WITH version AS (
        SELECT v.key, v.stream_id, v.definition FROM risk_alert_internal._versions(who.ids) v
        UNION ALL
        SELECT v.stream_id || '/' || v.version, v.stream_id, v.definition FROM risk_alert.rule_set v
         WHERE v.stream_id <> ALL (who.ids) AND (v.definition ? 'references' OR v.definition @? '$.features[*].source')
    ), scope AS MATERIALIZED (
        SELECT v.stream_id, array_agg(v.key) AS keys,
               risk_alert_internal._rule_scope(v.stream_id = ANY (who.ids), v.definition -> 'features',
                                               v.definition -> 'references', who)
          FROM version v GROUP BY v.stream_id, v.definition -> 'features', v.definition -> 'references'
    )
    SELECT jsonb_object_agg(k, s._rule_scope) AS scopes,
           array_agg(DISTINCT s.stream_id) FILTER (WHERE s.stream_id <> ALL (who.ids)) AS readers
      INTO found FROM scope s, unnest(s.keys) k WHERE s._rule_scope <> '{}';
    who.scopes := COALESCE(found.scopes, '{}');
    who.readers := found.readers;

    -- Find the parts of entities that can show the column.  A part's value is that of the feature's lookup
    -- expression.
    WITH version AS MATERIALIZED (
        SELECT v.definition FROM risk_alert_internal._versions(who.ids) v
    ), entity (labels, lookups) AS (
        SELECT f.entity, COALESCE(risk_alert_internal._expression_list(f.lookup_sql),
                                  ARRAY(SELECT quote_ident(unnest(f.lookup))))
          FROM (SELECT DISTINCT f.* FROM version v, jsonb_to_recordset(v.definition -> 'features')
                                                    f (entity text[], lookup text[], lookup_sql text)) f
        UNION
        SELECT risk_alert_internal._entity_labels(e.list), risk_alert_internal._expression_list(e.list)
          FROM (SELECT DISTINCT jsonb_path_query(v.definition, path) #>> '{}'
                  FROM version v, unnest('{$.entity, $.rules[*].entity}'::jsonpath[]) path) e (list)
    )
    SELECT (SELECT jsonb_agg(DISTINCT e.labels) FROM entity e) AS lists,
           jsonb_object_agg(p.label, form ORDER BY form -> 'exact' DESC) AS scope
      INTO found FROM entity e, unnest(e.labels, e.lookups) p (label, lookup),
                      risk_alert_internal._form_of(p.lookup, columns, who) form
     WHERE form @> '{"own": true}' AND NOT form @> '{"cuts": true}';
    who.entity_lists := found.lists;
    who.entity_scope := columns || COALESCE(found.scope, '{}');

    who.respellings := ARRAY(
        SELECT DISTINCT jsonb_path_query(who.scopes || jsonb_build_object('entities', who.entity_scope),
                                         '$.*.* ? (@.own == true).texts[*]') #>> '{}');
    -- Compute the abbreviated form of long entities, as short_entity() in src/rules/score/score.c does
    who.short_entities := ARRAY(
        SELECT left(entity, 100) || repeat('.', 3) || encode(sha256(convert_to(entity, getdatabaseencoding())), 'hex')
          FROM jsonb_object_keys(who.entity_scope) label, unnest(who.spellings) v, concat(label, '=', v) entity
         WHERE length(v) > 100);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_places(risk_alert_internal._subject) IS
    'internal: finds the features and entities that can show a column';

-- Splits an entity such as 'device=phone, country=DE' into its parts.  Values are not quoted, so this could also be
-- the single column device with the value 'phone, country=DE'.  Each known list of columns that fits gives one
-- "reading".  In the reading NULL, the text is split wherever a name seems to begin.
CREATE FUNCTION risk_alert_internal._entity_parts(entity text, who risk_alert_internal._subject)
    RETURNS TABLE (reading text, name text, value text)
    LANGUAGE sql STABLE PARALLEL SAFE ROWS 4
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH RECURSIVE split (names, vals, rest) AS (
        SELECT ARRAY(SELECT jsonb_array_elements_text(l)), '{}'::text[], string_to_array(entity, ', ')
          FROM jsonb_array_elements(who.entity_lists) l
        UNION ALL
        SELECT s.names, s.vals || v.value, s.rest[n + 1:]
          FROM split s, concat(s.names[cardinality(s.vals) + 1]) c (name),
               generate_series(1, cardinality(s.rest)) n,
               concat(array_to_string(s.rest[:n], ', ')) p (part),
               substr(p.part, length(c.name) + 2) v (value)
         WHERE c.name <> '' AND starts_with(p.part, c.name || '=')
           -- the value of a number, boolean, date, address or UUID column cannot contain ", "
           AND (n = 1
                OR NOT EXISTS (SELECT FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                                WHERE a.attrelid = (who.stream).relation AND a.attname = c.name
                                  AND (t.typcategory IN ('N', 'B', 'D', 'T', 'I') OR t.oid = 'uuid'::regtype)))
    )
    SELECT ROW(s.names, s.vals)::text, unnest(s.names), unnest(s.vals) FROM split s
     WHERE cardinality(s.rest) = 0 AND cardinality(s.vals) = cardinality(s.names)
    UNION ALL
    SELECT NULL, split_part(p, '=', 1), substr(p, strpos(p, '=') + 1)
      FROM regexp_split_to_table(entity, ', (?=[^,=]+=)') p
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_parts(text, risk_alert_internal._subject) IS
    'internal: the columns and values that an entity can stand for';

-- Does an entity contain the value?  Returns NULL if the possible ways to split it (see _entity_parts()) disagree,
-- or if no known list of columns fits it.
CREATE FUNCTION risk_alert_internal._has_value(entity text, who risk_alert_internal._subject) RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH part AS (
        SELECT p.*, who.entity_scope ? p.name AND risk_alert_internal._matching(
                        ARRAY[p.value], who.entity_scope -> p.name, who) <> '{}' AS matches
          FROM risk_alert_internal._entity_parts(entity, who) p
    ), reading AS (
        SELECT bool_or(p.matches) AS matches FROM part p WHERE p.reading IS NOT NULL GROUP BY p.reading
    )
    SELECT CASE WHEN entity = ANY (who.short_entities) OR bool_and(r.matches) THEN true
                WHEN bool_or(r.matches)
                THEN (SELECT true FROM part p WHERE p.matches AND who.entity_scope -> p.name @> '{"exact": false}'
                                                AND p.value <> ALL (who.spellings) LIMIT 1)
                WHEN count(*) > 0 THEN false
                WHEN EXISTS (SELECT FROM part p WHERE p.matches)
                     OR EXISTS (SELECT FROM jsonb_object_keys(who.entity_scope) label, unnest(who.spellings) v
                                 WHERE strpos(', ' || entity || ', ', format(', %s=%s, ', label, v)) > 0)
                THEN (SELECT NULLIF(count(*) = 1, false) FROM part)
                ELSE false END
      FROM reading r
$$;
COMMENT ON FUNCTION risk_alert_internal._has_value(text, risk_alert_internal._subject) IS
    'internal: whether an entity has a value';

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
