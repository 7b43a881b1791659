-- Rule packs: reading and checking their files, and the views of those that are installed with the extension.
--
-- A pack is the output of export_rules(), with optional attributes that describe it (doc/exact/rules.md).  It is parsed as
-- data and never executed.

CREATE FUNCTION risk_alert_internal._exported_json(statement text) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_exported_json';
COMMENT ON FUNCTION risk_alert_internal._exported_json(text) IS
    'internal: the JSON in a statement that export_rules() has written';

-- Parses a pack and checks its structure.  Its expressions are checked only when it is installed.  Thresholds and
-- other stream options in the file are ignored.
CREATE FUNCTION risk_alert_internal._parse_pack(content text) RETURNS jsonb
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
AS $$
DECLARE
    attributes CONSTANT jsonb := '{
        "column": {"name": "STRING", "type": "string", "required": "boolean", "description": "string",
                   "same_type_as": "string", "late": "boolean"},
        "reference": {"name": "STRING", "table": "STRING", "match": "STRING", "order_by": "string",
                      "valid_from": "string"},
        "feature": {"name": "STRING", "entity": "STRING", "lookup": "string", "aggregate": "STRING", "within": "STRING",
                    "filter": "string", "include_current": "boolean", "counts": "string", "since": "string",
                    "delay": "string", "source": "string", "last": "number", "counts_denied": "boolean", "unless": "string"},
        "rule": {"name": "STRING", "condition": "STRING", "points": "number", "severity": "string", "reason": "string",
                 "status": "string", "breaker": "number", "rollout": "number", "decision": "string",
                 "priority": "number", "wait": "string", "entity": "string", "former_condition": "string",
                 "former_points": "number", "approvals": "number",
                 "alert_on_refusal": "boolean", "approvals": "number",
                 "description": "string", "source": "string"}}';
    most CONSTANT jsonb := '{"column": 1600, "reference": 32, "feature": 1000, "rule": 10000}';
    pack jsonb;
    kind text;
    wrong text;
BEGIN
    pack := CASE WHEN content ~ '^\s*\{' THEN content ELSE risk_alert_internal._exported_json(content) END;
    PERFORM risk_alert_internal._check_attributes('pack', pack,
        (risk_alert_internal._file_attributes() -> 'stream')::jsonb || '{"description": "string", "prefix": "string", "columns": "array"}');
    pack := '{"features": [], "rules": []}' || jsonb_strip_nulls(pack - 'files');
    IF pack ?| '{limits,sanctions}' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'a pack cannot have limits or sanctions checks',
            HINT = 'Remove them from the file, or apply it with risk_alert.import_rules().';
    END IF;
    FOREACH kind IN ARRAY '{column,reference,feature,rule}'::text[] LOOP
        PERFORM risk_alert_internal._check_names(
            kind, ARRAY(SELECT e ->> 'name' FROM jsonb_array_elements(pack -> (kind || 's')) e WHERE e ? 'name'),
            (most ->> kind)::int);
        PERFORM risk_alert_internal._check_attributes(kind, e, attributes -> kind)
           FROM jsonb_array_elements(pack -> (kind || 's')) e;
    END LOOP;
    SELECT c ->> 'type' INTO wrong FROM jsonb_array_elements(pack -> 'columns') c
     WHERE c ->> 'type' NOT IN ('any', 'amount', 'number', 'boolean', 'time');
    IF FOUND THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('"%s" is not a type of a pack''s column', wrong),
            HINT = 'Types are: any, amount, number, boolean, time.';
    END IF;
    SELECT f ->> 'unless' INTO wrong FROM jsonb_array_elements(pack -> 'features') f
     WHERE f ? 'unless' AND (f ? 'source' OR NOT COALESCE(pack -> 'columns', '[]') @> jsonb_build_array(
                                 jsonb_build_object('name', f -> 'unless', 'type', 'boolean')));
    IF FOUND THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('"%s" cannot be the "unless" of a feature', wrong),
            HINT = 'Name a column that the pack declares as boolean, in a feature without a source.';
    END IF;
    RETURN pack;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._parse_pack(text) IS 'internal: reads the text of a pack, and checks its form';

CREATE FUNCTION risk_alert_internal._pack_directory() RETURNS text
    LANGUAGE c STABLE PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_pack_directory';
COMMENT ON FUNCTION risk_alert_internal._pack_directory() IS 'internal: the folder of the installed packs, with a final slash';

CREATE FUNCTION risk_alert_internal._pack_files() RETURNS TABLE (pack text, path text)
    LANGUAGE sql VOLATILE PARALLEL SAFE ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT left(file, -4), folder || file
      FROM risk_alert_internal._pack_directory() folder, pg_ls_dir(folder, true, false) file
     WHERE file ~ '^[a-z0-9_]+[.]sql$'
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_files() IS
    'internal: the installed packs, with their paths';

-- Returns the packs that come with the extension.  A damaged file causes only a warning, so that it does not hide
-- the others.
CREATE FUNCTION risk_alert_internal._available_packs() RETURNS TABLE (pack text, content jsonb)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    path text;
BEGIN
    FOR pack, path IN SELECT * FROM risk_alert_internal._pack_files() f ORDER BY f.pack COLLATE "C" LOOP
        BEGIN
            content := risk_alert_internal._parse_pack(pg_read_file(path));
            RETURN NEXT;
        EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation OR program_limit_exceeded
                       OR undefined_file THEN
            RAISE WARNING 'pack "%" cannot be read: %', pack, SQLERRM;
        END;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._available_packs() IS 'internal: see views packs and pack_columns';

CREATE FUNCTION risk_alert_internal._find_pack(name_or_text text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    path text;
BEGIN
    IF strpos(name_or_text, '{') > 0 THEN
        RETURN risk_alert_internal._parse_pack(name_or_text);
    END IF;
    SELECT f.path INTO path FROM risk_alert_internal._pack_files() f WHERE f.pack = name_or_text;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('pack "%s" does not exist', left(name_or_text, 100)),
            DETAIL = 'Pass the name of a pack, or the content of a pack''s file.',
            HINT = 'SELECT pack, description FROM risk_alert.packs';
    END IF;
    RETURN risk_alert_internal._parse_pack(pg_read_file(path));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_pack(text) IS 'internal: the pack that has this name, or this text';

CREATE VIEW risk_alert.packs AS
    SELECT p.pack,
           p.content ->> 'description' AS description,
           pg_catalog.jsonb_array_length(p.content -> 'rules') AS rules,
           COALESCE(p.content ->> 'prefix', '') AS prefix
      FROM risk_alert_internal._available_packs() p;
COMMENT ON VIEW risk_alert.packs IS 'rule packs that install_pack() knows by name';
COMMENT ON COLUMN risk_alert.packs.pack IS 'name of the pack';
COMMENT ON COLUMN risk_alert.packs.description IS 'what it detects';
COMMENT ON COLUMN risk_alert.packs.rules IS 'number of its rules';
COMMENT ON COLUMN risk_alert.packs.prefix IS 'what the names of its rules and features begin with, by default';

CREATE VIEW risk_alert.pack_rules AS
    SELECT p.pack, pg_catalog.concat(p.content ->> 'prefix', r.name) AS rule, r.description, r.condition
      FROM risk_alert_internal._available_packs() p,
           pg_catalog.jsonb_to_recordset(p.content -> 'rules') r (name text, description text, condition text);
COMMENT ON VIEW risk_alert.pack_rules IS 'the rules of each pack';
COMMENT ON COLUMN risk_alert.pack_rules.pack IS 'name of the pack';
COMMENT ON COLUMN risk_alert.pack_rules.rule IS 'name of the rule, with the pack''s default prefix';
COMMENT ON COLUMN risk_alert.pack_rules.description IS 'what it detects';
COMMENT ON COLUMN risk_alert.pack_rules.condition IS 'its condition, with the pack''s names for columns and features';

CREATE VIEW risk_alert.pack_columns AS
    SELECT p.pack,
           c.name AS column_name,
           COALESCE(c.type, 'any') AS type,
           COALESCE(c.required, false) AS required,
           c.description
      FROM risk_alert_internal._available_packs() p,
           pg_catalog.jsonb_to_recordset(p.content -> 'columns')
               c (name text, type text, required bool, description text);
COMMENT ON VIEW risk_alert.pack_columns IS 'columns that the rules of each pack read, to be mapped by install_pack()';
COMMENT ON COLUMN risk_alert.pack_columns.pack IS 'name of the pack';
COMMENT ON COLUMN risk_alert.pack_columns.column_name IS 'the pack''s name for the column';
COMMENT ON COLUMN risk_alert.pack_columns.type IS
    'any, amount (a number in whole units of a currency), number, boolean or time';
COMMENT ON COLUMN risk_alert.pack_columns.required IS
    'is the column needed to install the pack? Without any other, only the rules that read it are left out';
COMMENT ON COLUMN risk_alert.pack_columns.description IS 'what the column holds';
