-- import_rules(): checks a document (document.sql), converts it to a definition, and applies that.
--
-- A document with "event_time" describes the whole stream, so what it leaves out has its default.  One without it, such as an
-- export of 0.6, leaves the thresholds, the life cycle and the screen as they are unless it names them.

-- Checks the attributes of a hand-written JSON object.  "attributes" maps each allowed name to its JSON type, which
-- is in capitals if the attribute is required.
CREATE FUNCTION risk_alert_internal._check_attributes(kind text, object jsonb, attributes jsonb)
    RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    what text := concat(kind, ' "' || (object ->> 'name') || '"');
    a record;
BEGIN
    IF jsonb_typeof(object) <> 'object' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('%s is no JSON object', kind),
            DETAIL = format('It is %s.', left(object::text, 100));
    END IF;
    FOR a IN
        SELECT COALESCE(x.key, o.key) AS name, lower(x.value) AS type,
               x.value <> lower(x.value) AS needed,
               o.key IS NOT NULL AND o.value <> 'null' AS given, jsonb_typeof(o.value) AS is
          FROM jsonb_each_text(attributes) x FULL JOIN jsonb_each(object) o USING (key)
         ORDER BY COALESCE(x.key, o.key) COLLATE "C"
    LOOP
        IF a.type IS NULL THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('%s has no attribute "%s"', what, a.name),
                HINT = format('There are: %s.',
                              (SELECT string_agg(k, ', ' ORDER BY k COLLATE "C")
                                 FROM jsonb_object_keys(attributes) k));
        ELSIF a.needed AND NOT a.given THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('%s needs attribute "%s"', what, a.name);
        ELSIF a.given AND a.is <> ALL (string_to_array(a.type, ' or ')) THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('attribute "%s" of %s must be a JSON %s', a.name, what, a.type),
                DETAIL = format('It is %s.', left(object ->> a.name, 100));
        ELSIF a.name = ANY ('{within,delay,wait,suppress,label_delay,review_within}') AND object ->> a.name ~ '^\s*0*[1-9][0-9.]*\s*$' THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('attribute "%s" of %s has no unit', a.name, what),
                HINT = format('Write for example "%s hours".', btrim(object ->> a.name));
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_attributes(text, jsonb, jsonb) IS
    'internal: checks which attributes an imported object has';

CREATE FUNCTION risk_alert_internal._check_names(kind text, names text[], most int) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    twice text := (SELECT n FROM unnest(names) n GROUP BY n HAVING count(*) > 1 ORDER BY n LIMIT 1);
BEGIN
    IF twice IS NOT NULL THEN
        RAISE duplicate_object USING MESSAGE = format('%s "%s" is there twice', kind, twice);
    ELSIF cardinality(names) > most THEN
        PERFORM risk_alert_internal._too_many(kind || 's of a stream', most);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_names(text, text[], int) IS
    'internal: refuses imported objects that have the same name, or are too many';

-- Reads a document from a file's text, which is JSON or an export.  jsonb would silently keep the last of two equal keys.
CREATE FUNCTION risk_alert_internal._parse_document(content text) RETURNS jsonb
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    document json;
    twice text;
BEGIN
    content := regexp_replace(content, '^[^ -~]+', '');         -- a byte order mark
    document := CASE WHEN content ~* '^\s*(--|/[*]|select\s)' THEN risk_alert_internal._exported_json(content) ELSE content END;
    WITH RECURSIVE part (value) AS (
        SELECT document
         UNION ALL
        SELECT c.value FROM part p, LATERAL (SELECT e.value FROM json_each(CASE json_typeof(p.value) WHEN 'object' THEN p.value END) e
                                              UNION ALL
                                             SELECT json_array_elements(CASE json_typeof(p.value) WHEN 'array' THEN p.value END)) c)
    SELECT k.key INTO twice
      FROM part p, LATERAL (SELECT key FROM json_object_keys(CASE json_typeof(p.value) WHEN 'object' THEN p.value END) key
                             GROUP BY key HAVING count(*) > 1) k;
    IF FOUND THEN
        RAISE invalid_parameter_value USING MESSAGE = format('an object of the rule set has attribute "%s" twice', twice),
            HINT = 'Remove one of them, or merge them.';
    END IF;
    RETURN document;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._parse_document(text) IS 'internal: the document in the text of a file';

-- Checks the form of a document.  _with_sanctions() checks the sanctions checks.
CREATE FUNCTION risk_alert_internal._check_document(stream_name text, rules jsonb) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    attributes CONSTANT jsonb := risk_alert_internal._file_attributes();
    x record;
    detail text;
    hint text;
BEGIN
    PERFORM risk_alert_internal._check_attributes('rule set', rules, attributes -> 'stream');
    rules := jsonb_strip_nulls(rules);
    IF NOT rules ? 'event_time' AND NOT rules ?& '{features,rules}' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'rule set needs attribute "event_time", or both "features" and "rules"',
            DETAIL = 'An import drops the objects that the rule set lacks.', HINT = 'Begin with the result of risk_alert.stream_rules().';
    END IF;
    PERFORM risk_alert_internal._check_attributes('screen', rules -> 'screen', attributes -> 'screen') WHERE rules ? 'screen';
    PERFORM risk_alert_internal._check_length('rescore', rules ->> 'rescore');
    PERFORM risk_alert_internal._check_audit_share((rules ->> 'audit_share')::float8);
    FOR x IN SELECT k.kind, o FROM unnest('{reference,feature,limit,model,rule}'::text[]) k (kind), jsonb_array_elements(rules -> (k.kind || 's')) o LOOP
        PERFORM risk_alert_internal._check_attributes(x.kind, x.o, attributes -> (x.kind || 's'));
        BEGIN
            PERFORM risk_alert_internal._check_new_name(x.kind, CASE x.kind WHEN 'reference' THEN quote_ident(x.o ->> 'name') ELSE x.o ->> 'name' END);
            PERFORM risk_alert_internal._check_length(replace(a.key, 'former_', ''), a.value) FROM jsonb_each_text(x.o) a;
            PERFORM risk_alert_internal._check_breaker((x.o ->> 'breaker')::float8);
        EXCEPTION WHEN data_exception OR syntax_error_or_access_rule_violation OR program_limit_exceeded THEN
            GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
            PERFORM risk_alert_internal._refuse(stream_name, format('%s "%s"', x.kind, btrim(x.o ->> 'name', '"')), SQLSTATE, SQLERRM, detail, hint);
        END;
    END LOOP;
    PERFORM risk_alert_internal._check_names('rule', risk_alert_internal._generated_for_limits(rules)
                                                     || ARRAY(SELECT o ->> 'name' FROM jsonb_array_elements(rules -> 'rules') o), 10000);
    PERFORM risk_alert_internal._check_names('model', ARRAY(SELECT format('%s@%s', m ->> 'name', m ->> attribute)
                                                              FROM jsonb_array_elements(rules -> 'models') m), 32)
       FROM unnest('{version,status}'::text[]) attribute;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_document(text, jsonb) IS 'internal: refuses a document with wrong attributes, names or lengths';

-- Replaces the settings and objects that a file has just as an export would with those of the canonical document "present".
-- They are then not checked again, which is quicker, and needs none of their owners' privileges.
CREATE FUNCTION risk_alert_internal._keep_unchanged(rules jsonb, present jsonb, spellings jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_nestloop = off
    SET jit = off
AS $$
    WITH object AS MATERIALIZED (
        SELECT d.is_file, m, e.o, e.n, CASE WHEN NOT d.is_file THEN risk_alert_internal._written_object(m, e.o, spellings)
                                            WHEN jsonb_typeof(e.o) = 'object' THEN risk_alert_internal._without_defaults(m, e.o) END AS written
          FROM (VALUES (true, rules), (false, present)) d (is_file, document), unnest('{references,features,limits,sanctions,rules}'::text[]) m,
               jsonb_array_elements(d.document -> m) WITH ORDINALITY e (o, n)
    )
    SELECT rules || COALESCE(jsonb_object_agg(k.key, k.value), '{}')
      FROM (SELECT w.key, present -> w.key FROM jsonb_each(risk_alert_internal._written_object('stream', present, spellings)) w
             WHERE jsonb_typeof(w.value) = 'string' AND w.value = rules -> w.key
             UNION ALL
            SELECT f.m, jsonb_agg(COALESCE(p.o, f.o) ORDER BY f.n)
              FROM object f LEFT JOIN object p ON NOT p.is_file AND p.m = f.m AND p.written = f.written
             WHERE f.is_file GROUP BY f.m) k (key, value)
$$;
COMMENT ON FUNCTION risk_alert_internal._keep_unchanged(jsonb, jsonb, jsonb) IS
    'internal: a document in which what has not changed is in canonical form';

CREATE FUNCTION risk_alert_internal._table_named(name text, path text) RETURNS regclass
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM pg_catalog.set_config('search_path', path, true);
    RETURN pg_catalog.to_regclass(name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._table_named(text, text) IS 'internal: the table that a name means under a search_path, or NULL';

-- Converts a feature of a document to one of a definition.  "here" is the stream's present definition.
CREATE FUNCTION risk_alert_internal._imported_feature(s risk_alert.stream, x jsonb, here jsonb, path text, caller regrole) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    name CONSTANT text := risk_alert_internal._identifier('feature', x ->> 'name');
    present CONSTANT jsonb := risk_alert_internal._named(here -> 'features', name);
BEGIN
    x := jsonb_build_object('within', COALESCE(risk_alert_internal._calendar_length(x ->> 'since'),
                                               CASE WHEN risk_alert_internal._first_name(x ->> 'aggregate') = 'first_seen'
                                                    THEN interval '10 years' END)) || x;
    IF risk_alert_internal._portable_feature(present) = x THEN
        RETURN present;
    END IF;
    RETURN risk_alert_internal._feature_definition(risk_alert_internal._checked_feature(s, x, path, caller)) - 'owner';
EXCEPTION WHEN OTHERS THEN
    IF NOT risk_alert_internal._blames_definition(SQLSTATE) THEN
        RAISE;
    ELSIF x ->> 'within' IS NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = format('feature "%s" needs attribute "within"', name);
    END IF;
    -- _apply_definition() checks it again, since it may use a reference or feature that is imported with it
    RETURN (x - '{entity,lookup}'::text[])
           || jsonb_build_object('name', name, 'entity_sql', x -> 'entity', 'lookup_sql', COALESCE(x -> 'lookup', x -> 'entity'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._imported_feature(risk_alert.stream, jsonb, jsonb, text, regrole) IS
    'internal: the feature of a definition that an imported one means';

-- Converts a checked document to a definition.  Its limits are left for _apply_definition() to generate.
CREATE FUNCTION risk_alert_internal._imported(s risk_alert.stream, rules jsonb, here jsonb, path text, caller regrole) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    of_rule CONSTANT text[] := '{status,points,severity,reason,alert_entity,alert_on_refusal}';
    wanted jsonb;
BEGIN
    rules := risk_alert_internal._keep_unchanged(rules, risk_alert_internal._document(here), risk_alert_internal._spellings(s.stream_id));
    IF rules ? 'event_time' THEN
        wanted := '{"review_at": 50, "deny_at": 80, "suppress": "01:00:00"}'
                  || (rules - '{draft,paid,void,forced,reads_decision}'::text[]) || risk_alert_internal._merge_lifecycle('{}', rules);
    ELSE
        wanted := risk_alert_internal._keep_lifecycle(s, (
            SELECT jsonb_object_agg(h.key, h.value) FROM jsonb_each(here) h
             WHERE h.key = ANY ('{review_at,deny_at,suppress,audit_share,screen}')) || rules);
    END IF;
    wanted := wanted || jsonb_build_object(
        'references', to_jsonb(ARRAY(
            SELECT r || jsonb_build_object('table', COALESCE(risk_alert_internal._qualified(risk_alert_internal._table_named(r ->> 'table', path)),
                                                             r ->> 'table'))
              FROM jsonb_array_elements(rules -> 'references') r)),
        'features', to_jsonb(ARRAY(SELECT risk_alert_internal._imported_feature(s, f - 'counts_denied', here, path, caller)
                                     FROM jsonb_array_elements(rules -> 'features') f)),
        'limits', to_jsonb(ARRAY(SELECT (l - of_rule) || jsonb_strip_nulls(jsonb_build_object('has_reason', NULLIF(l ? 'reason', false)))
                                   FROM jsonb_array_elements(rules -> 'limits') l)),
        'rules', to_jsonb(ARRAY(
            SELECT (risk_alert_internal._file_defaults('rules', r) - '{rollout,priority,approvals}'::text[]) || r
              FROM jsonb_array_elements(rules -> 'rules') r
             UNION ALL
            SELECT (SELECT jsonb_object_agg(replace(a.key, 'alert_entity', 'entity'), a.value) FROM jsonb_each(l) a
                     WHERE a.key = ANY (of_rule || '{name}'))
              FROM jsonb_array_elements(rules -> 'limits') l)));
    PERFORM risk_alert_internal._check_names('feature', ARRAY(SELECT o ->> 'name' FROM jsonb_array_elements(wanted -> 'features' || (wanted -> 'limits')) o),
                                             1000);
    RETURN risk_alert_internal._with_sanctions(s, wanted, path, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._imported(risk_alert.stream, jsonb, jsonb, text, regrole) IS
    'internal: the definition that an imported document means';

-- Applies the settings of a document that are not part of a rule set.  Versions do not record them, so one that the document
-- lacks stays: its author may not have seen it.
CREATE FUNCTION risk_alert_internal._import_settings(s risk_alert.stream, rules jsonb, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o CONSTANT risk_alert.stream_option := (SELECT t FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id);
    set_later CONSTANT text := NULLIF(rules ->> 'set_later', COALESCE(risk_alert_internal._column_list(o.set_later), ''));
    payload CONSTANT text := NULLIF(rules ->> 'payload', COALESCE(quote_ident(o.payload), ''));
    is_moved CONSTANT bool := risk_alert_internal._columns(s.relation, rules ->> 'event_time') <> ARRAY[s.event_time]
                              OR risk_alert_internal._columns(s.relation, rules ->> 'key') <> s.key;
BEGIN
    IF is_moved OR num_nonnulls(set_later, payload) > 0 THEN
        PERFORM risk_alert_internal._begin_change(s.name, caller);
        PERFORM risk_alert_internal._change_identity(s, rules ->> 'event_time', rules ->> 'key', caller) WHERE is_moved;
        s := risk_alert_internal._find_stream(s.name);
        PERFORM risk_alert_internal._change_set_later(s, set_later) WHERE set_later IS NOT NULL;
        PERFORM risk_alert_internal._change_payload(s, payload) WHERE payload IS NOT NULL;
        PERFORM risk_alert_internal._end_change(s.stream_id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._import_settings(risk_alert.stream, jsonb, regrole) IS
    'internal: gives a stream the event time, key, late columns and payload of a document';

-- Returns the statements that create the lists and indexes that a stream lacks.
CREATE FUNCTION risk_alert_internal._lacking(stream_name text) RETURNS TABLE (kind text, name text, statement text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'list', l, format('SELECT risk_alert.create_list(%L)', l)
      FROM risk_alert.stream s, unnest(risk_alert_internal._lists_of(risk_alert_internal._definition(s.stream_id))) l
     WHERE s.name = stream_name AND l NOT IN (SELECT t.name FROM risk_alert.list t)
     UNION ALL
    SELECT 'index', min(f.name::text), i.statement
      FROM risk_alert.stream s JOIN risk_alert.feature f USING (stream_id),
           LATERAL (SELECT c.statement FROM risk_alert_internal._index_to_create(f) c
                     UNION SELECT c.statement FROM risk_alert_internal._limit_indexes(s.stream_id, f.name) c) i
     WHERE s.name = stream_name AND i.statement IS NOT NULL GROUP BY i.statement
     ORDER BY 1, 2
$$;
COMMENT ON FUNCTION risk_alert_internal._lacking(text) IS 'internal: the lists and indexes that a stream needs and lacks';

-- "new_limits" are those whose entity, amount or filter is new, and "new_paid" says whether the condition "paid" is.
CREATE FUNCTION risk_alert_internal._import_rules(stream_name text, rules jsonb, overwrite bool, path text, ticket bigint,
                                                  OUT version bigint, OUT new_limits text[], OUT new_paid bool)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET timezone = 'UTC'
    SET transform_null_equals = off
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
    before CONSTANT jsonb := risk_alert_internal._whole_definition(s);
    binding CONSTANT text[] := risk_alert_internal._binding_rules(s.stream_id);
    overridden CONSTANT text[] := risk_alert_internal._overridden_limits(s.name);
    seen CONSTANT record := risk_alert_internal._seen_by_file(s, rules ->> 'based_on', before, caller);
    sum name;
    after jsonb;
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    rules := risk_alert_internal._with_gate_defaults(s, jsonb_strip_nulls(rules));
    PERFORM risk_alert_internal._import_settings(s, rules, caller);
    s := risk_alert_internal._find_stream(stream_name);
    PERFORM risk_alert_internal._put_rule_set(s, risk_alert_internal._imported(s, rules, before, path, caller), caller, path);
    FOR sum IN
        SELECT f.name FROM risk_alert_internal._sums_with_denied(s) f
         WHERE f.name NOT IN (SELECT risk_alert_internal._identifier('feature', n #>> '{}')
                                FROM jsonb_path_query(rules, '$.features[*] ? (@.counts_denied == true).name') n)
    LOOP
        PERFORM risk_alert_internal._leave_out_denied(risk_alert_internal._begin_change(s.name, caller), sum, caller);
        PERFORM risk_alert_internal._end_change(s.stream_id);
    END LOOP;
    IF overwrite IS NOT TRUE THEN
        PERFORM risk_alert_internal._refuse_unseen(s, seen.version, before);
        PERFORM risk_alert_internal._refuse_switching_off(s, binding, CASE WHEN rules ? 'event_time' THEN before END) WHERE NOT seen.is_base;
        PERFORM risk_alert_internal._refuse_ending_overrides(s, overridden);
    END IF;

    version := (risk_alert_internal._find_stream(stream_name)).version;
    UPDATE risk_alert.rule_set v SET imported = jsonb_build_object('by', pg_get_userbyid(caller), 'based_on', seen.based_on)
     WHERE (v.stream_id, v.version) = (s.stream_id, _import_rules.version) AND v.imported -> 'based_on' IS DISTINCT FROM 'null';
    after := risk_alert_internal._document(risk_alert_internal._whole_definition(s));
    PERFORM risk_alert_internal._note_spellings(s.stream_id, after, rules);
    PERFORM risk_alert_internal._note_spellings(s.stream_id, c.object, CASE WHEN c.object ? 'aggregate' THEN '{"filter": ""}' || t.object ELSE t.object END)
       FROM risk_alert_internal._document_objects(after) c JOIN risk_alert_internal._document_objects(rules) t USING (member, name)
      WHERE c.member NOT IN ('stream', 'models') AND c.object <> t.object;
    new_paid := after -> 'paid' IS DISTINCT FROM before -> 'paid';
    new_limits := ARRAY(
        SELECT l ->> 'name' FROM jsonb_array_elements(after -> 'limits') l, risk_alert_internal._named(before -> 'limits', l ->> 'name') b
         WHERE rules ? 'limits' AND (l -> 'entity', l -> 'amount', l -> 'filter') IS DISTINCT FROM (b -> 'entity', b -> 'amount', b -> 'filter'));
    PERFORM risk_alert_internal._check_limit_entity(s, l, true) FROM unnest(new_limits) l;
    PERFORM risk_alert_internal._warn_of_index(s, f.name) FROM risk_alert.feature f
      WHERE f.stream_id = s.stream_id AND f.name <> ALL (new_limits) AND risk_alert_internal._named(before -> 'features', f.name) IS NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._import_rules(text, jsonb, bool, text, bigint) IS 'internal: see import_rules()';

-- The steps of import_rules() that run with the caller's privileges: watching a bare table, and trying new limits on its rows.
CREATE FUNCTION risk_alert_internal._import_document(stream_name text, rules jsonb, overwrite bool, path text) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    table_name CONSTANT text := COALESCE(rules ->> 'table', quote_ident(stream_name));
    relation regclass;
    result record;
    limit_name text;
    detail text;
    hint text;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,rules', stream_name, rules::text);
    PERFORM risk_alert_internal._check_document(stream_name, rules);

    -- an export does not qualify the names and operators of schema public
    path := concat_ws(', ', NULLIF(NULLIF(path, ''), '""'), 'public');
    IF rules ->> 'event_time' IS NOT NULL AND NOT EXISTS (SELECT FROM risk_alert.streams s WHERE s.stream = stream_name) THEN
        relation := risk_alert_internal._table_named(table_name, path);
        IF relation IS NULL THEN
            RAISE undefined_table USING MESSAGE = format('table %s does not exist', table_name),
                DETAIL = format('There is no stream "%s" yet, so the import would watch that table.', stream_name),
                HINT = 'Create the table or the gate first, or name another one in the attribute "table".';
        END IF;
        PERFORM risk_alert.watch(relation, rules ->> 'event_time', rules ->> 'key', name => stream_name);
    END IF;
    result := risk_alert_internal._import_rules(stream_name, rules, overwrite, path, risk_alert_internal._ticket());
    PERFORM risk_alert_internal._try_paid(stream_name) WHERE result.new_paid;
    FOREACH limit_name IN ARRAY result.new_limits LOOP
        BEGIN
            PERFORM risk_alert_internal._enforce_limit(stream_name, limit_name, t.passing, t.filtered, risk_alert_internal._ticket())
               FROM risk_alert_internal._try_limit(stream_name, limit_name) t WHERE overwrite IS NOT TRUE;
        EXCEPTION WHEN invalid_object_definition THEN
            GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
            RAISE invalid_object_definition USING MESSAGE = SQLERRM, DETAIL = detail,
                HINT = CASE WHEN hint LIKE 'ALTER TABLE %' THEN regexp_replace(hint, '; SELECT risk_alert[.]create_limit.*', '')
                            ELSE 'If the limit is right as it is, pass overwrite => true. Otherwise correct the file to match this: ' || hint END;
        END;
    END LOOP;
    RETURN result.version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._import_document(text, jsonb, bool, text) IS 'internal: see import_rules()';

CREATE FUNCTION risk_alert.import_rules(stream text, rules jsonb, overwrite bool DEFAULT false) RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._import_document(stream, rules, overwrite, pg_catalog.current_setting('search_path'));
COMMENT ON FUNCTION risk_alert.import_rules(text, jsonb, bool) IS
    'makes a stream what a document says, as export_rules() writes it, and returns the version of the rule set. '
    'Without `overwrite`, it fails if it would undo a change that the author of the document has not seen. See '
    'doc/files.md';
REVOKE ALL ON FUNCTION risk_alert.import_rules(text, jsonb, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert.import_rules(stream text, rules text, overwrite bool DEFAULT false) RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert.import_rules(stream, risk_alert_internal._parse_document(rules), overwrite);
COMMENT ON FUNCTION risk_alert.import_rules(text, text, bool) IS 'the same for the text of a file, which is JSON or a whole export';
REVOKE ALL ON FUNCTION risk_alert.import_rules(text, text, bool) FROM PUBLIC;
