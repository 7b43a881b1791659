-- Earlier versions of rule sets: comparing two versions, and reverting to one.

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
    -- the stored definition is NULL while this transaction is still making the version
    RETURN COALESCE(r.definition, risk_alert_internal._definition(s.stream_id));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._version(text, bigint) IS
    'internal: the definition of a version';

-- Flattens a definition into one row for each attribute of each object.
CREATE FUNCTION risk_alert_internal._attributes(definition jsonb)
    RETURNS TABLE (kind text, name text, attribute text, value text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'setting', s.key, 'value', s.value
      FROM jsonb_each_text(definition - '{stream,table,features,models,rules,references}'::text[]) s
    UNION ALL
    SELECT o.kind, o.object ->> 'name', a.key,
           CASE WHEN jsonb_typeof(a.value) <> 'array' OR a.key = 'inputs' THEN a.value #>> '{}'
                ELSE risk_alert_internal._column_list(
                         ARRAY(SELECT jsonb_array_elements_text(a.value))::name[]) END
      FROM (SELECT 'feature', '{"counts": "stored"}' || f
              FROM jsonb_array_elements(definition -> 'features') f
            UNION ALL
            SELECT CASE m ->> 'status' WHEN 'active' THEN 'model' ELSE 'shadow model' END, m - 'status'
              FROM jsonb_array_elements(definition -> 'models') m
            UNION ALL
            SELECT 'reference', r FROM jsonb_array_elements(definition -> 'references') r
            UNION ALL
            SELECT 'rule', '{"rollout": 100}' || r
              FROM jsonb_array_elements(definition -> 'rules') r) o (kind, object)
     CROSS JOIN jsonb_each(o.object - 'name') a
$$;
COMMENT ON FUNCTION risk_alert_internal._attributes(jsonb) IS
    'internal: what a definition says, one attribute a row';

CREATE FUNCTION risk_alert.rule_set_diff(stream text, from_version bigint, to_version bigint)
    RETURNS TABLE (kind text, name text, attribute text, old text, new text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
BEGIN
    PERFORM risk_alert_internal._not_null('stream,from_version,to_version', stream,
                                          from_version::text, to_version::text);
    RETURN QUERY
        SELECT kind, name, attribute, a.value, b.value
          FROM risk_alert_internal._attributes(risk_alert_internal._version(stream, from_version)) a
          FULL JOIN risk_alert_internal._attributes(
                        risk_alert_internal._version(stream, to_version)) b
               USING (kind, name, attribute)
         WHERE a.value IS DISTINCT FROM b.value
         ORDER BY kind COLLATE "C", name COLLATE "C", attribute COLLATE "C";
END
$$;
COMMENT ON FUNCTION risk_alert.rule_set_diff(text, bigint, bigint) IS
    'returns the differences between two versions of a stream''s rule set; `old` or `new` is NULL where the rule, '
    'feature or attribute does not exist in that version';
REVOKE ALL ON FUNCTION risk_alert.rule_set_diff(text, bigint, bigint) FROM PUBLIC;

-- Reverts a stream to an earlier version.  It checks that the lists still exist, since a rule whose list is gone
-- would fail for each event.
CREATE FUNCTION risk_alert_internal._restore_rule_set(stream_name text, of_version bigint, overwrite bool,
                                                      ticket bigint) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    wanted jsonb;
    missing record;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,version', stream_name, of_version::text);
    s := risk_alert_internal._lock_stream(stream_name);
    wanted := risk_alert_internal._version(stream_name, of_version);
    wanted := COALESCE((SELECT risk_alert_internal._translate_version(v) FROM risk_alert.rule_set v
                         WHERE v.stream_id = s.stream_id
                           AND v.version = of_version), wanted);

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
    RETURN risk_alert_internal._put_rule_set(s, risk_alert_internal._keep_lifecycle(s, wanted), overwrite, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._restore_rule_set(text, bigint, bool, bigint) IS
    'internal: see restore_rule_set()';

CREATE FUNCTION risk_alert.restore_rule_set(stream text, version bigint, overwrite bool DEFAULT false) RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._restore_rule_set(stream, version, overwrite, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.restore_rule_set(text, bigint, bool) IS
    'restores the thresholds, references, features, models and rules of an earlier version as a new version, and '
    'returns its number; objects that do not differ are kept, and so is a life cycle that the version lacks. '
    'Without `overwrite`, it fails if it would switch off a limit or a sanctions check';
REVOKE ALL ON FUNCTION risk_alert.restore_rule_set(text, bigint, bool) FROM PUBLIC;
