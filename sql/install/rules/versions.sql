-- Earlier versions of rule sets: comparing two versions, and reverting to one.

-- Stores the stream's present state as the content of a version.
CREATE FUNCTION risk_alert_internal._write_version(of_stream int, of_version bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    present CONSTANT jsonb := risk_alert_internal._definition(of_stream);
    triggers CONSTANT jsonb := (SELECT risk_alert_internal._screen_list(s) FROM risk_alert.stream s WHERE s.stream_id = of_stream);
BEGIN
    UPDATE risk_alert.rule_set r
       SET definition = COALESCE(present, '{"unwatched": true}'), screens = triggers,
           digest = risk_alert_internal._digest_of(risk_alert_internal._document(risk_alert_internal._with_screen(present, triggers)))
     WHERE (r.stream_id, r.version) = (of_stream, of_version);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._write_version(int, bigint) IS 'internal: fills in a row of table rule_set';

-- Returns how the stream's present version came about: its spellings, and the file that it was imported from.  A proposal or a
-- publication carries this as the member "origin" of its definition.
CREATE FUNCTION risk_alert_internal._origin(s risk_alert.stream) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN (SELECT pg_catalog.jsonb_build_object('spellings', risk_alert_internal._spellings(s.stream_id), 'imported', r.imported)
              FROM risk_alert.rule_set r WHERE (r.stream_id, r.version) = (s.stream_id, s.version));
COMMENT ON FUNCTION risk_alert_internal._origin(risk_alert.stream) IS 'internal: the spellings of a stream, and its latest import';

CREATE FUNCTION risk_alert_internal._store_origin(s risk_alert.stream, origin jsonb) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    INSERT INTO risk_alert.spelling AS p SELECT s.stream_id, e.key, e.value FROM jsonb_each_text(origin -> 'spellings') e
        ON CONFLICT (stream_id, digest) DO UPDATE SET typed = excluded.typed WHERE p.typed <> excluded.typed;
    UPDATE risk_alert.rule_set r SET imported = origin -> 'imported'
     WHERE (r.stream_id, r.version) = (s.stream_id, s.version) AND origin -> 'imported' <> 'null'
$$;
COMMENT ON FUNCTION risk_alert_internal._store_origin(risk_alert.stream, jsonb) IS 'internal: stores what _origin() has returned';

-- Returns the definition of a version of the stream.  Earlier streams of the same name are not considered.
CREATE FUNCTION risk_alert_internal._version(stream_name text, of_version bigint) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    r risk_alert.rule_set;
BEGIN
    SELECT * INTO r FROM risk_alert.rule_set v
     WHERE v.stream_id = s.stream_id AND v.version = of_version;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('stream "%s" has no version %s', s.name, of_version),
            HINT = format('SELECT version, made_at, made_by FROM risk_alert.rule_set_history '
                          'WHERE stream = %L', s.name);
    END IF;
    -- The stored definition is NULL while this transaction is still making the version.  Versions from before 0.7 have no
    -- screens, and get the present ones.
    RETURN risk_alert_internal._with_screen(COALESCE(r.definition, risk_alert_internal._definition(s.stream_id)),
                                            CASE WHEN r.definition IS NULL OR r.screens IS NULL
                                                 THEN risk_alert_internal._screen_list(s) ELSE r.screens END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._version(text, bigint) IS
    'internal: the definition of a version';

-- Flattens a definition into one row for each attribute of each object that users have made.
CREATE FUNCTION risk_alert_internal._attributes(definition jsonb)
    RETURNS TABLE (kind text, name text, attribute text, value text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH declared AS MATERIALIZED (SELECT risk_alert_internal._declared(definition) AS d)
    SELECT 'setting', s.key, 'value', s.value
      FROM jsonb_each_text(definition - '{stream,table,screen,features,limits,sanctions,models,rules,references,origin}'::text[]) s
    UNION ALL
    SELECT o.kind, COALESCE(o.object ->> 'name', definition ->> 'stream'), a.key,
           CASE WHEN jsonb_typeof(a.value) <> 'array' OR o.kind <> 'feature' THEN a.value #>> '{}'
                ELSE risk_alert_internal._column_list(ARRAY(SELECT jsonb_array_elements_text(a.value))::name[]) END
      FROM (SELECT CASE WHEN k.kind = 'model' AND e ->> 'status' <> 'active' THEN 'shadow model' ELSE k.kind END,
                   k.defaults || CASE k.kind WHEN 'model' THEN e - 'status' ELSE e END
              FROM declared,
                   (VALUES ('features', 'feature', '{"counts": "stored"}'::jsonb), ('models', 'model', '{}'), ('references', 'reference', '{}'),
                           ('rules', 'rule', '{"rollout": 100}'), ('limits', 'limit', '{}'), ('sanctions', 'sanctions check', '{"status": "active"}'),
                           ('screen', 'screen', risk_alert_internal._file_defaults('screen', definition -> 'screen'))) k (member, kind, defaults),
                   jsonb_path_query(d -> k.member, '$[*]') e) o (kind, object)
     CROSS JOIN jsonb_each(o.object - 'name') a
$$;
COMMENT ON FUNCTION risk_alert_internal._attributes(jsonb) IS
    'internal: what a definition says, one attribute a row';

CREATE FUNCTION risk_alert_internal._differences(before jsonb, after jsonb)
    RETURNS TABLE (kind text, name text, attribute text, old text, new text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT kind, name, attribute, a.value, b.value
      FROM risk_alert_internal._attributes(before) a FULL JOIN risk_alert_internal._attributes(after) b USING (kind, name, attribute)
     WHERE a.value IS DISTINCT FROM b.value
     ORDER BY kind COLLATE "C", name COLLATE "C", attribute COLLATE "C"
$$;
COMMENT ON FUNCTION risk_alert_internal._differences(jsonb, jsonb) IS 'internal: the attributes in which two definitions differ';

CREATE FUNCTION risk_alert.rule_set_diff(stream text, from_version bigint, to_version bigint)
    RETURNS TABLE (kind text, name text, attribute text, old text, new text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._not_null('stream,from_version,to_version', stream,
                                          from_version::text, to_version::text);
    RETURN QUERY SELECT * FROM risk_alert_internal._differences(risk_alert_internal._version(stream, from_version),
                                                                risk_alert_internal._version(stream, to_version));
END
$$;
COMMENT ON FUNCTION risk_alert.rule_set_diff(text, bigint, bigint) IS
    'returns the differences between two versions of a stream''s rule set; `old` or `new` is NULL where the rule, '
    'feature or attribute does not exist in that version';
REVOKE ALL ON FUNCTION risk_alert.rule_set_diff(text, bigint, bigint) FROM PUBLIC;

-- Reverts a stream to an earlier version.  It checks that the lists still exist, since a rule whose list is gone
-- would fail for each event.
CREATE FUNCTION risk_alert_internal._restore_rule_set(stream_name text, of_version bigint, overwrite bool,
                                                      seen bigint, ticket bigint) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    wanted jsonb;
    missing record;
    before jsonb;
    binding text[];
BEGIN
    PERFORM risk_alert_internal._not_null('stream,version', stream_name, of_version::text);
    s := risk_alert_internal._lock_stream(stream_name);
    before := risk_alert_internal._whole_definition(s);
    binding := risk_alert_internal._binding_rules(s.stream_id);
    wanted := risk_alert_internal._version(stream_name, of_version);

    -- keep the present screen if the version has none, or only the one that a stream gets by itself
    wanted := jsonb_strip_nulls(jsonb_build_object('screen', COALESCE(NULLIF(wanted -> 'screen', '{}'), before -> 'screen', wanted -> 'screen')))
              || COALESCE((SELECT risk_alert_internal._translate_version(v) FROM risk_alert.rule_set v
                            WHERE v.stream_id = s.stream_id AND v.version = of_version), wanted);

    -- use the present names of referenced tables, which may have been renamed since
    wanted := wanted || jsonb_strip_nulls(jsonb_build_object('references', (
        SELECT jsonb_agg(x.r || jsonb_build_object('table', COALESCE(
                   risk_alert_internal._qualified(COALESCE(to_regclass(x.r ->> 'table'), p.relation)), x.r ->> 'table'))
                   ORDER BY x.n)
          FROM jsonb_array_elements(wanted -> 'references') WITH ORDINALITY x (r, n)
          LEFT JOIN risk_alert.reference p
                 ON p.name = x.r ->> 'name' AND p.stream_id = s.stream_id)));
    SELECT r ->> 'name' AS rule, l.name AS list INTO missing
      FROM jsonb_array_elements(wanted -> 'rules') r
     CROSS JOIN unnest(risk_alert_internal._missing_lists(
                           concat_ws(' ', r ->> 'condition', r ->> 'former_condition'))) l (name)
     ORDER BY l.name, r ->> 'name' LIMIT 1;
    IF FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('version %s of stream "%s" needs list "%s", which does not exist',
                             of_version, stream_name, missing.list),
            DETAIL = format('Rule "%s" looks values up in it.', missing.rule),
            HINT = format('SELECT risk_alert.create_list(%L)', missing.list);
    END IF;
    PERFORM risk_alert_internal._put_rule_set(s, risk_alert_internal._keep_lifecycle(s, wanted), caller);
    IF overwrite IS NOT TRUE THEN
        PERFORM risk_alert_internal._refuse_unseen(s, COALESCE(seen, risk_alert_internal._before_others(s, of_version, caller)), before);
        PERFORM risk_alert_internal._refuse_switching_off(s, binding, NULL) WHERE seen IS NULL;
    END IF;
    RETURN (risk_alert_internal._find_stream(stream_name)).version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._restore_rule_set(text, bigint, bool, bigint, bigint) IS
    'internal: see restore_rule_set()';

CREATE FUNCTION risk_alert.restore_rule_set(stream text, version bigint, overwrite bool DEFAULT false, seen bigint DEFAULT NULL)
    RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._restore_rule_set(stream, version, overwrite, seen, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.restore_rule_set(text, bigint, bool, bigint) IS
    'restores an earlier version of a stream as a new version, and returns its number. Without `overwrite`, it fails '
    'if it would undo a change that the caller has not seen; `seen` names the latest version that the caller has '
    'looked at. See doc/exact/changes.md';
REVOKE ALL ON FUNCTION risk_alert.restore_rule_set(text, bigint, bool, bigint) FROM PUBLIC;
