-- The document of a stream: what its users have said, as export_rules() writes it and import_rules() reads it.
--
-- It is derived from a definition in two steps.  _document() takes out all that is generated, and gives each object the
-- arguments of the function that creates it.  _written() then leaves out defaults, and spells the rest as it was typed.

-- The attributes of each kind of object, in the order of an export.  Each has its JSON type, in capitals if it is required.
-- doc/rules.schema.json describes the same for editors.
CREATE FUNCTION risk_alert_internal._file_attributes() RETURNS json
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN '{
    "stream": {"$schema": "string", "table": "string", "event_time": "string", "key": "string", "entity": "string",
        "amount": "string", "currency": "string", "parties": "object", "label": "string", "label_delay": "string", "scope": "string",
        "distributed_by": "string", "review_at": "number", "deny_at": "number", "suppress": "string", "audit_share": "number",
        "rescore": "string", "set_later": "string", "payload": "string", "draft": "string", "paid": "string", "void": "string",
        "forced": "string", "review_within": "string", "on_review_timeout": "string", "reads_decision": "boolean",
        "screen": "object", "references": "array", "features": "array", "limits": "array", "sanctions": "array",
        "models": "array", "rules": "array", "files": "array", "based_on": "string"},
    "screen": {"score_column": "string", "decision_column": "string", "result_column": "string", "skipped_column": "string",
        "on_deny": "string", "concurrency": "string", "entities": "array", "timeout": "string", "on_failure": "string",
        "updates": "boolean", "trigger": "string"},
    "references": {"name": "STRING", "table": "STRING", "match": "STRING", "order_by": "string", "valid_from": "string"},
    "features": {"name": "STRING", "source": "string", "entity": "STRING", "lookup": "string", "aggregate": "STRING",
        "within": "string", "since": "string", "last": "number", "delay": "string", "filter": "string",
        "include_current": "boolean", "counts": "string", "counts_denied": "boolean"},
    "limits": {"name": "STRING", "entity": "STRING", "amount": "string", "within": "string", "since": "string", "zone": "string",
        "anchor": "string", "maximum": "NUMBER OR STRING", "filter": "string", "refunds": "boolean", "warn_at": "number",
        "status": "string", "points": "number", "severity": "string", "reason": "string", "alert_entity": "string",
        "alert_on_refusal": "boolean"},
    "models": {"name": "STRING", "version": "NUMBER", "status": "STRING", "inputs": "ARRAY", "digest": "STRING"},
    "rules": {"name": "STRING", "condition": "STRING", "decision": "string", "priority": "number", "approvals": "number",
        "points": "number", "severity": "string", "reason": "string", "entity": "string", "wait": "string", "status": "string",
        "rollout": "number", "former_condition": "string", "former_points": "number", "breaker": "number",
        "alert_on_refusal": "boolean"}}'::json;
COMMENT ON FUNCTION risk_alert_internal._file_attributes() IS 'internal: the attributes that a file of rules can have';

CREATE FUNCTION risk_alert_internal._file_defaults(member text, object jsonb) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN CASE member
        WHEN 'stream' THEN '{"review_at": 50, "deny_at": 80, "suppress": "1 hour", "audit_share": 0, "on_review_timeout": "deny"}'::jsonb
                           || jsonb_build_object('review_within', CASE WHEN object ? 'paid' THEN '1 day' ELSE '0' END)
        WHEN 'screen' THEN '{"concurrency": "pending", "on_failure": "safe", "updates": true}'::jsonb
                           || jsonb_build_object('on_deny', CASE WHEN object ?| '{decision_column,result_column}' THEN 'mark' ELSE 'error' END)
        WHEN 'features' THEN '{"include_current": true, "counts": "stored", "counts_denied": false}'
        WHEN 'limits' THEN '{"refunds": false, "status": "active", "points": 100, "severity": "high"}'
        WHEN 'rules' THEN '{"severity": "medium", "status": "active", "rollout": 100, "priority": 0, "approvals": 1}'::jsonb
                          || jsonb_build_object('points', CASE WHEN object ->> 'decision' <> '' THEN 0 ELSE 50 END,
                                                'reason', risk_alert_internal._plain_reason(object ->> 'name'))
        ELSE '{}' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._file_defaults(text, jsonb) IS 'internal: the values of the attributes that an object leaves out';

CREATE FUNCTION risk_alert_internal._without_defaults(member text, object jsonb) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    object := jsonb_strip_nulls(object);
    RETURN object - ARRAY(SELECT d.key FROM jsonb_each(risk_alert_internal._file_defaults(member, object)) d WHERE d.value = object -> d.key);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._without_defaults(text, jsonb) IS 'internal: an object without the attributes that it need not name';

-- Converts the result of _screen_list() to arguments of add_screen().  A trigger that this would not make is only described.
CREATE FUNCTION risk_alert_internal._screen_document(screens jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN screens @? '$[*] ? (@.other != null)' THEN jsonb_build_object('trigger', risk_alert_internal._screen_text(screens))
           ELSE risk_alert_internal._without_defaults('screen', jsonb_build_object(
               'score_column', quote_ident(o.score_column), 'decision_column', quote_ident(o.decision_column),
               'skipped_column', quote_ident(o.skipped_column), 'result_column', quote_ident(o.result_column),
               'on_deny', o.on_deny, 'concurrency', o.concurrency, 'on_failure', o.on_failure, 'updates', o.updates,
               'entities', NULLIF(o.entities, '{}'), 'timeout', o.timeout || CASE WHEN o.timeout ~ '[a-z] *$' THEN '' ELSE 'ms' END)) END
      FROM risk_alert_internal._parse_screen(ARRAY(SELECT jsonb_array_elements_text(screens -> 0 -> 'arguments'))) o
     WHERE screens <> '[]'
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_document(jsonb) IS 'internal: the member "screen" of a document; NULL without a screen';

CREATE FUNCTION risk_alert_internal._with_screen(definition jsonb, screens jsonb) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN definition || pg_catalog.jsonb_strip_nulls(pg_catalog.jsonb_build_object('screen', risk_alert_internal._screen_document(screens)));
COMMENT ON FUNCTION risk_alert_internal._with_screen(jsonb, jsonb) IS 'internal: a definition with the member "screen"';

-- If the table was dropped, its screen is that of the latest version.
CREATE FUNCTION risk_alert_internal._whole_definition(s risk_alert.stream) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN risk_alert_internal._with_screen(
        risk_alert_internal._definition(s.stream_id),
        CASE WHEN risk_alert_internal._qualified(s.relation) IS NOT NULL THEN risk_alert_internal._screen_list(s)
             ELSE (SELECT r.screens FROM risk_alert.rule_set r WHERE r.stream_id = s.stream_id AND r.screens IS NOT NULL
                    ORDER BY r.version DESC LIMIT 1) END);
COMMENT ON FUNCTION risk_alert_internal._whole_definition(risk_alert.stream) IS 'internal: the present definition of a stream, with its screen';

-- Takes the generated objects out of a definition.  A limit gets the attributes of its rule that users can change.
CREATE FUNCTION risk_alert_internal._declared(definition jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._without_limit_parts(d) || jsonb_build_object(
               'rules', risk_alert_internal._except(d -> 'rules', risk_alert_internal._generated_for_limits(d)),
               'limits', (SELECT COALESCE(jsonb_agg((l - 'has_reason') || jsonb_strip_nulls(jsonb_build_object(
                                     'status', r -> 'status', 'points', r -> 'points', 'severity', r -> 'severity',
                                     'reason', CASE WHEN l ? 'has_reason' THEN r -> 'reason' END, 'alert_entity', r -> 'entity',
                                     'alert_on_refusal', r -> 'alert_on_refusal')) ORDER BY l ->> 'name' COLLATE "C"), '[]')
                            FROM jsonb_array_elements(d -> 'limits') l, risk_alert_internal._named(d -> 'rules', l ->> 'name') r))
      FROM risk_alert_internal._without_sanctions(risk_alert_internal._declare_limits(definition)) d
$$;
COMMENT ON FUNCTION risk_alert_internal._declared(jsonb) IS 'internal: a definition without its generated features, references and rules';

-- A sum leaves out the rows that the screen marks as denied (denied_rows.sql), so one that does not has to say so.  The scope
-- cluster is left out, since publishing chooses it, and a single server would refuse it.
CREATE FUNCTION risk_alert_internal._document(definition jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT p || jsonb_strip_nulls(jsonb_build_object(
               'event_time', quote_ident(definition ->> 'event_time'), 'screen', screen,
               'key', risk_alert_internal._column_list(ARRAY(SELECT jsonb_array_elements_text(definition -> 'key'))::name[]),
               'scope', CASE WHEN definition ->> 'scope' = 'node' OR definition ->> 'distributed_by' <> '' THEN definition -> 'scope' END,
               'distributed_by', NULLIF(definition ->> 'distributed_by', ''),
               'features', (SELECT jsonb_agg(f || CASE WHEN marks <> '{}' AND f ->> 'aggregate' ^@ 'sum(' AND NOT f ?| '{source,counts}'
                                                            AND NOT risk_alert_internal._expression_names(f ->> 'filter', f ->> 'aggregate') && marks
                                                       THEN '{"counts_denied": true}'::jsonb ELSE '{}' END ORDER BY n)
                              FROM jsonb_array_elements(p -> 'features') WITH ORDINALITY e (f, n))))
      FROM risk_alert_internal._portable(risk_alert_internal._declared(definition)) p, jsonb_extract_path(definition, 'screen') screen,
           array_remove(CASE WHEN NOT screen ? 'on_deny' THEN ARRAY[screen ->> 'decision_column', screen ->> 'result_column'] END, NULL) marks
$$;
COMMENT ON FUNCTION risk_alert_internal._document(jsonb) IS 'internal: the document of a definition, in canonical form';

CREATE FUNCTION risk_alert_internal._written_object(member text, object jsonb, spellings jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres_verbose
AS $$
BEGIN
    RETURN risk_alert_internal._without_defaults(member, object || (
        SELECT COALESCE(jsonb_object_agg(a.key, NULLIF(COALESCE(
                   spellings ->> risk_alert_internal._spelling_digest(object, a.key),
                   CASE WHEN a.key = ANY ('{within,delay,wait,suppress,label_delay,review_within}')
                        THEN replace(replace(replace(ltrim(a.value::interval::text, '@ '), 'mon', 'month'), 'min', 'minute'), 'sec', 'second')
                        ELSE a.value END), '')), '{}')
          FROM jsonb_each_text(object) a WHERE jsonb_typeof(object -> a.key) = 'string' AND a.value <> ''));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._written_object(text, jsonb, jsonb) IS 'internal: an object of a document as an export has it';

CREATE FUNCTION risk_alert_internal._written(document jsonb, spellings jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._written_object('stream', document - members, spellings)
           || jsonb_strip_nulls(jsonb_build_object('screen', risk_alert_internal._written_object('screen', document -> 'screen', spellings))) || (
               SELECT COALESCE(jsonb_object_agg(w.member, w.objects), '{}')
                 FROM (SELECT m, jsonb_agg(risk_alert_internal._written_object(m, o, spellings) ORDER BY n)
                         FROM unnest(members) m, jsonb_array_elements(document -> m) WITH ORDINALITY e (o, n) GROUP BY m) w (member, objects))
      FROM CAST('{references,features,limits,sanctions,models,rules}' AS text[]) members
$$;
COMMENT ON FUNCTION risk_alert_internal._written(jsonb, jsonb) IS 'internal: a document as an export has it';

-- The table's name and its key are left out where watch() would find them itself.
CREATE FUNCTION risk_alert.stream_rules(stream text) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream);
    o CONSTANT risk_alert.stream_option := (SELECT t FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id);
    document CONSTANT jsonb := risk_alert_internal._document(risk_alert_internal._whole_definition(s));
BEGIN
    RETURN jsonb_strip_nulls(
        risk_alert_internal._with_files(s.stream_id, risk_alert_internal._written(document, risk_alert_internal._spellings(s.stream_id)))
        || jsonb_build_object(
            'table', NULLIF(risk_alert_internal._qualified(s.relation), format('public.%I', s.name)),
            'key', (SELECT document -> 'key' WHERE NOT EXISTS (
                        SELECT FROM pg_index i
                         WHERE i.indrelid = s.relation AND i.indisprimary AND risk_alert_internal._index_columns(i.indexrelid) = s.key)),
            'set_later', risk_alert_internal._column_list(o.set_later), 'payload', quote_ident(o.payload),
            'based_on', risk_alert_internal._digest_of(document)));
END
$$;
COMMENT ON FUNCTION risk_alert.stream_rules(text) IS
    'returns the definition of a stream as the JSON document that export_rules() writes and import_rules() takes';
REVOKE ALL ON FUNCTION risk_alert.stream_rules(text) FROM PUBLIC;

-- Prints a document with one line for each setting and each object.
CREATE FUNCTION risk_alert_internal._print_document(document jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH place AS MATERIALIZED (
        SELECT m.key AS member, a.key, a.n
          FROM json_each(risk_alert_internal._file_attributes()) m, json_object_keys(m.value) WITH ORDINALITY a (key, n)
    ), line AS (
        SELECT m.key AS member, o.n, '{' || string_agg(format('"%s": %s', a.key, a.value), ', ' ORDER BY a.key <> 'name', p.n, a.key) || '}' AS text
          FROM jsonb_each(document - 'parties') m, jsonb_path_query(m.value, '$[*] ? (@.type() == "object")') WITH ORDINALITY o (object, n),
               jsonb_each(o.object) a LEFT JOIN LATERAL (SELECT t.n FROM place t WHERE (t.member, t.key) = (m.key, a.key)) p ON true
         GROUP BY m.key, o.n
    )
    SELECT E'{\n' || string_agg(format('    "%s": %s', p.key, COALESCE((
               SELECT CASE p.key WHEN 'screen' THEN min(l.text)
                                 ELSE E'[\n        ' || string_agg(l.text, E',\n        ' ORDER BY l.n) || E'\n    ]' END
                 FROM line l WHERE l.member = p.key), (document -> p.key)::text)), E',\n' ORDER BY p.n) || E'\n}'
      FROM place p WHERE p.member = 'stream' AND document ? p.key
$$;
COMMENT ON FUNCTION risk_alert_internal._print_document(jsonb) IS 'internal: the text of a document';

-- The document is dollar-quoted, so that it needs no escaping.
CREATE FUNCTION risk_alert.export_rules(stream text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream);
    rules CONSTANT text := risk_alert_internal._print_document(risk_alert.stream_rules(stream));
    needs text;
    tag text := '$rules$';
BEGIN
    SELECT string_agg(format(E'-- Needs %s.\n', regexp_replace(n.need, '[[:cntrl:]]', ' ', 'g')), '' ORDER BY n.need COLLATE "C") INTO needs
      FROM (SELECT format('the list "%s"', unnest(risk_alert_internal._lists_of(risk_alert_internal._definition(s.stream_id))))
             UNION
            SELECT format('an index for (%s, %I)%s', risk_alert_internal._entity_text(f.entity, f.entity_sql), t.event_time,
                          CASE WHEN f.source_id IS NOT NULL THEN format(' of stream "%s"', t.name) END)
              FROM risk_alert.feature f JOIN risk_alert.stream t ON t.stream_id = COALESCE(f.source_id, f.stream_id)
             WHERE f.stream_id = s.stream_id AND risk_alert_internal._entity_text(f.entity, f.entity_sql) <> '') n (need);
    FOR n IN 2 .. 1000000 LOOP
        EXIT WHEN strpos(rules, tag) = 0;
        tag := format('$rules%s$', n);
    END LOOP;
    RETURN format(E'%sSELECT risk_alert.import_rules(%L, %s\n%s\n%3$s);\n', needs, s.name, tag, rules);
END
$$;
COMMENT ON FUNCTION risk_alert.export_rules(text) IS
    'returns an SQL statement that sets up the stream in another database. See doc/files.md';
REVOKE ALL ON FUNCTION risk_alert.export_rules(text) FROM PUBLIC;

-- Returns the objects of a document.  Its settings count as one object of the member "stream".
CREATE FUNCTION risk_alert_internal._document_objects(document jsonb) RETURNS TABLE (member text, name text, object jsonb)
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'stream', '', document - '{screen,references,features,limits,sanctions,models,rules,files,based_on}'::text[]
     UNION ALL
    SELECT m, concat(o ->> 'name', CASE WHEN m = 'models' AND o ->> 'status' = 'shadow' THEN ' (shadow)' END), o
      FROM unnest('{screen,references,features,limits,sanctions,models,rules}'::text[]) m, jsonb_path_query(document -> m, '$[*]') o
$$;
COMMENT ON FUNCTION risk_alert_internal._document_objects(jsonb) IS 'internal: the settings, the screen and the other objects of a document';
