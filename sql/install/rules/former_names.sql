-- Translates earlier versions of a rule set, and the features of their alerts, to the present names of columns and
-- enum labels.  The history itself stays as it was written.
--
-- A rename makes a new version of each stream that uses the name, and is recorded afterwards.  So the renames that a
-- version lacks are those since the following version was made.

-- Written by src/rules/ddl/former_names.c.  The columns of watched tables are in table renamed_column.
CREATE TABLE risk_alert.renamed_member (
    object      text NOT NULL,
    former_name text NOT NULL,
    latest_name text NOT NULL,
    renamed_at  timestamptz NOT NULL DEFAULT clock_timestamp()
);
ALTER TABLE risk_alert.renamed_member REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.renamed_member IS 'earlier names of enum labels and of the columns of referenced tables';
COMMENT ON COLUMN risk_alert.renamed_member.object IS 'qualified name of the enum type or table at that time';
COMMENT ON COLUMN risk_alert.renamed_member.former_name IS 'a name that the label or column had';
COMMENT ON COLUMN risk_alert.renamed_member.latest_name IS 'its latest name';
COMMENT ON COLUMN risk_alert.renamed_member.renamed_at IS 'when it lost the former name';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.renamed_member', '');

CREATE FUNCTION risk_alert_internal._record_former_name(of_type regtype, old_name text, new_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    table_id regclass := (SELECT NULLIF(t.typrelid, 0) FROM pg_type t WHERE t.oid = of_type);
BEGIN
    IF table_id IS NULL
       OR EXISTS (SELECT FROM risk_alert.reference r WHERE r.relation = table_id)
       OR EXISTS (SELECT FROM risk_alert.rule_set v
                   WHERE v.definition -> 'references' @> jsonb_build_array(jsonb_build_object('table', of_type::text))) THEN
        UPDATE risk_alert.renamed_member m SET latest_name = new_name
         WHERE m.object = of_type::text AND m.latest_name = old_name;
        INSERT INTO risk_alert.renamed_member VALUES (of_type::text, old_name, new_name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._record_former_name(regtype, text, text) IS
    'internal: records a renamed enum label, or a renamed column of a table that is or was referenced';

CREATE FUNCTION risk_alert_internal._translate_expression(expression text, columns jsonb, labels jsonb) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_translate_expression';
COMMENT ON FUNCTION risk_alert_internal._translate_expression(text, jsonb, jsonb) IS
    'internal: replaces column references and enum labels in a canonical expression';

-- Returns the enum labels and referenced columns that were renamed since a time.  If a former name was used twice,
-- the earlier rename counts.
CREATE FUNCTION risk_alert_internal._renamed_members(since timestamptz) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(jsonb_object_agg(o.object, o.names), '{}')
      FROM (SELECT m.object, jsonb_object_agg(m.former_name, m.latest_name ORDER BY m.renamed_at DESC) AS names
              FROM risk_alert.renamed_member m WHERE m.renamed_at >= since GROUP BY m.object) o
$$;
COMMENT ON FUNCTION risk_alert_internal._renamed_members(timestamptz) IS
    'internal: for each enum type and referenced table, the latest names of what was renamed since a time';

-- Returns the columns of a stream and of its references "refs" that were renamed since a time.  The referenced
-- tables may have been renamed too.
CREATE FUNCTION risk_alert_internal._renamed_columns(s risk_alert.stream, refs jsonb, since timestamptz)
    RETURNS TABLE (reference text, former_name text, latest_name text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT ON (c.reference, c.former_name) c.reference, c.former_name, c.latest_name
      FROM (SELECT NULL, c.former_name::text, c.column_name::text, c.renamed_at
              FROM risk_alert.renamed_column c WHERE c.stream = s.name
            UNION ALL
            SELECT r ->> 'name', m.former_name, m.latest_name, m.renamed_at
              FROM jsonb_array_elements(refs) r
              LEFT JOIN risk_alert.reference p ON p.stream_id = s.stream_id AND p.name = r ->> 'name'
              JOIN risk_alert.renamed_member m
                ON m.object IN (r ->> 'table', risk_alert_internal._qualified(COALESCE(to_regclass(r ->> 'table'), p.relation)))
           ) c (reference, former_name, latest_name, renamed_at)
     WHERE c.renamed_at >= since
     ORDER BY c.reference, c.former_name, c.renamed_at
$$;
COMMENT ON FUNCTION risk_alert_internal._renamed_columns(risk_alert.stream, jsonb, timestamptz) IS
    'internal: the columns of a stream''s table and of its references that were renamed since a time';

-- Returns a map from former to present column names, for translating expressions.  If a feature has a column's new
-- name, the column must be written as event.column.  Where that means something else, as in a feature with "last", pass
-- may_qualify = false: the expression then fails instead of changing its meaning.
CREATE FUNCTION risk_alert_internal._column_map(s risk_alert.stream, refs jsonb, since timestamptz, features text[],
                                                may_qualify bool) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(jsonb_object_agg(e.former, e.latest), '{}')
      FROM risk_alert_internal._renamed_columns(s, refs, since) c,
           LATERAL (SELECT format('%I.%I', COALESCE(c.reference, 'event'), c.former_name),
                           format('%I.%I', COALESCE(c.reference, 'event'), c.latest_name)
                    UNION ALL
                    SELECT quote_ident(c.former_name),
                           CASE WHEN c.latest_name = ANY (features) THEN 'event.' ELSE '' END || quote_ident(c.latest_name)
                     WHERE c.reference IS NULL AND c.former_name <> ALL (features)
                       AND (may_qualify OR c.latest_name <> ALL (features))) e (former, latest)
$$;
COMMENT ON FUNCTION risk_alert_internal._column_map(risk_alert.stream, jsonb, timestamptz, text[], bool) IS
    'internal: the present text for each way in which an expression names a renamed column';

-- Translates the placeholders of a reason. {(...)} is an expression; anything else in braces is a name, quoted only
-- if it has to be.
CREATE FUNCTION risk_alert_internal._translate_reason(reason text, columns jsonb, labels jsonb) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(string_agg(COALESCE('{' || COALESCE(
               columns ->> p.inside, columns ->> quote_ident(p.inside),
               columns ->> ('event.' || quote_ident(substring(p.inside FROM '^event[.](.*)'))),
               CASE WHEN p.inside LIKE '(%)'
                    THEN risk_alert_internal._translate_expression(p.inside, columns, labels) END)
               || '}', p.written), '' ORDER BY p.n), '')
      FROM risk_alert_internal._scan_reason(reason) WITH ORDINALITY p (written, inside, n)
$$;
COMMENT ON FUNCTION risk_alert_internal._translate_reason(text, jsonb, jsonb) IS
    'internal: replaces the names of columns in a reason';

-- Translates the given attributes of an object.  Each is an expression or an array of column names, except reason,
-- valid_from and inputs.
CREATE FUNCTION risk_alert_internal._translate_attributes(object jsonb, attributes text[], columns jsonb, labels jsonb)
    RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT object || COALESCE(jsonb_object_agg(a.key, CASE
               WHEN a.key = 'reason' THEN to_jsonb(risk_alert_internal._translate_reason(a.value #>> '{}', columns, labels))
               WHEN a.key = 'valid_from'
               THEN COALESCE(to_jsonb((parse_ident(columns ->> format('%I.%I', object ->> 'name', a.value #>> '{}')))[2]), a.value)
               WHEN jsonb_typeof(a.value) = 'string'
               THEN to_jsonb(risk_alert_internal._translate_expression(a.value #>> '{}', columns, labels))
               ELSE (SELECT jsonb_agg(CASE WHEN a.key = 'inputs' THEN risk_alert_internal._translate_expression(e.item, columns, labels)
                                           ELSE COALESCE((parse_ident(columns ->> ('event.' || quote_ident(e.item))))[2], e.item) END
                                      ORDER BY e.n)
                       FROM jsonb_array_elements_text(a.value) WITH ORDINALITY e (item, n)) END), '{}')
      FROM jsonb_each(object) a
     WHERE a.key = ANY (attributes) AND a.value NOT IN ('null', '""', '[]') AND jsonb_typeof(a.value) <> 'number'
$$;
COMMENT ON FUNCTION risk_alert_internal._translate_attributes(jsonb, text[], jsonb, jsonb) IS
    'internal: replaces the names of columns and labels in some attributes of a definition''s object';

CREATE FUNCTION risk_alert_internal._translate_version(v risk_alert.rule_set) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    since timestamptz := (SELECT min(n.made_at) FROM risk_alert.rule_set n
                           WHERE n.stream_id = v.stream_id AND n.version > v.version);
    refs jsonb := v.definition -> 'references';
    s risk_alert.stream;
    labels jsonb;
    features text[];
    plain jsonb;                    -- for expressions that cannot use features
    with_features jsonb;
    result jsonb;
BEGIN
    IF v.definition IS NULL OR NOT EXISTS (SELECT FROM risk_alert.renamed_column c WHERE c.renamed_at >= since
                                           UNION ALL
                                           SELECT FROM risk_alert.renamed_member m WHERE m.renamed_at >= since) THEN
        RETURN v.definition;
    END IF;
    SELECT * INTO s FROM risk_alert.stream t WHERE t.stream_id = v.stream_id;
    labels := risk_alert_internal._renamed_members(since);
    features := ARRAY(SELECT n #>> '{}' FROM jsonb_path_query(v.definition, '$.features[*].name') n
                      UNION ALL
                      SELECT n #>> '{}' FROM jsonb_path_query(v.definition, '$.models[*].name') n);
    plain := risk_alert_internal._column_map(s, refs, since, '{}', false);
    with_features := risk_alert_internal._column_map(s, refs, since, features, true);

    SELECT jsonb_object_agg(k.kind, k.objects) INTO result
      FROM (SELECT kind, jsonb_agg(CASE kind
                       WHEN 'references' THEN risk_alert_internal._translate_attributes(o, '{match,order_by,valid_from}', plain, labels)
                       WHEN 'models' THEN risk_alert_internal._translate_attributes(o, '{inputs}', with_features, labels)
                       WHEN 'rules' THEN risk_alert_internal._translate_attributes(
                           risk_alert_internal._translate_attributes(o, '{entity}', plain, labels),
                           '{condition,former_condition,reason}', with_features, labels)
                       WHEN 'features' THEN risk_alert_internal._translate_feature(o, s, refs, since, features, labels)
                       ELSE risk_alert_internal._translate_attributes(o, risk_alert_internal._expression_arguments(kind, o), plain, labels)
                       END ORDER BY n) AS objects
              FROM unnest('{references,features,models,rules,limits,sanctions}'::text[]) kind,
                   jsonb_array_elements(v.definition -> kind) WITH ORDINALITY e (o, n)
             GROUP BY kind) k;
    RETURN risk_alert_internal._translate_attributes(v.definition, '{entity,amount,currency,label,rescore,distributed_by,draft,paid,void,forced}',
                                                     plain, labels)
           || COALESCE(result, '{}');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._translate_version(risk_alert.rule_set) IS
    'internal: the definition of a version, with the present names of columns and enum labels';

-- Translates a feature.  If it reads another stream, only its lookup names columns of its own stream, and the rest
-- those of the source.
CREATE FUNCTION risk_alert_internal._translate_feature(feature jsonb, s risk_alert.stream, refs jsonb, since timestamptz,
                                                       features text[], labels jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    plain jsonb := risk_alert_internal._column_map(s, refs, since, '{}', false);
BEGIN
    feature := risk_alert_internal._translate_attributes(feature, '{lookup,lookup_sql}', plain, labels);
    IF feature ->> 'source' IS NOT NULL THEN
        SELECT * INTO s FROM risk_alert.stream t WHERE t.name = feature ->> 'source';
        SELECT jsonb_agg(risk_alert_internal._reference_definition(r)) INTO refs
          FROM risk_alert.reference r WHERE r.stream_id = s.stream_id;
        plain := risk_alert_internal._column_map(s, refs, since, '{}', false);
    END IF;
    RETURN risk_alert_internal._translate_attributes(
        risk_alert_internal._translate_attributes(feature, '{entity,entity_sql,since}', plain, labels), '{aggregate,filter}',
        CASE WHEN feature ->> 'last' IS NULL AND NOT starts_with(feature ->> 'aggregate', 'hops(') THEN plain
             ELSE risk_alert_internal._column_map(s, refs, since, features, false) END, labels);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._translate_feature(jsonb, risk_alert.stream, jsonb, timestamptz, text[], jsonb) IS
    'internal: a feature of a definition, with the present names of columns and enum labels';

-- Translates an alert's rule set and feature values to the present names.  The values include columns of references, as
-- reference.column without quotes.  Enum labels are translated by the type of the present feature or column.
CREATE FUNCTION risk_alert_internal._translate_alert(wanted bigint, shown jsonb, OUT definition jsonb, OUT features jsonb)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._translate_version(v),
           (SELECT COALESCE(jsonb_object_agg(n.name, COALESCE(m.labels -> t.type -> (f.value #>> '{}'), f.value)), shown)
              FROM jsonb_each(shown) f
             CROSS JOIN LATERAL (SELECT COALESCE(m.columns ->> f.key, f.key)) n (name)
              LEFT JOIN LATERAL (SELECT p.result_type::text FROM risk_alert.feature p
                                  WHERE p.stream_id = s.stream_id AND p.name = f.key
                                 UNION ALL
                                 SELECT c.atttypid::regtype::text
                                   FROM risk_alert.reference r JOIN pg_attribute c ON c.attrelid = r.relation
                                  WHERE r.stream_id = s.stream_id AND r.name || '.' || c.attname = n.name
                                 LIMIT 1) t (type) ON true)
      FROM risk_alert.alert a
      LEFT JOIN risk_alert.stream s USING (stream_id)
      LEFT JOIN risk_alert.rule_set v ON (v.stream_id, v.version) = (a.stream_id, a.rule_set_version)
     CROSS JOIN LATERAL (SELECT (SELECT jsonb_object_agg(c.reference || '.' || c.former_name, c.reference || '.' || c.latest_name)
                                   FROM risk_alert_internal._renamed_columns(s, v.definition -> 'references', a.raised_at) c
                                  WHERE c.reference IS NOT NULL),
                                risk_alert_internal._renamed_members(a.raised_at) OFFSET 0) m (columns, labels)
     WHERE a.alert_id = wanted
$$;
COMMENT ON FUNCTION risk_alert_internal._translate_alert(bigint, jsonb) IS
    'internal: the rule set of an alert and the features that it shows, with the present names of columns and enum labels';
