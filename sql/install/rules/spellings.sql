-- Spellings: how users typed the expressions that are stored in canonical form, so that exports can show them that way.
--
-- Nothing else reads them.  A spelling is found by the canonical text, so it no longer applies once that has changed, as by
-- a rename.  It applies again if an earlier version is restored.

CREATE TABLE risk_alert.spelling (
    stream_id   int,
    digest      text,
    typed       text NOT NULL,
    PRIMARY KEY (stream_id, digest)
);
COMMENT ON TABLE risk_alert.spelling IS 'expressions as they were typed; see export_rules()';
COMMENT ON COLUMN risk_alert.spelling.stream_id IS 'stream that it belongs to';
COMMENT ON COLUMN risk_alert.spelling.digest IS 'identifies the object, the attribute and the canonical text';
COMMENT ON COLUMN risk_alert.spelling.typed IS 'the text; empty if the user left the attribute out';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.spelling', '');

CREATE FUNCTION risk_alert_internal._digest_of(value jsonb) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.left(pg_catalog.encode(pg_catalog.sha256(pg_catalog.convert_to(value::text, pg_catalog.getdatabaseencoding())), 'hex'), 24);
COMMENT ON FUNCTION risk_alert_internal._digest_of(jsonb) IS 'internal: a short hash of a JSON value';

-- A feature's aggregate and filter share their identity, since one can be written within the other.
CREATE FUNCTION risk_alert_internal._spelling_digest(object jsonb, attribute text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN risk_alert_internal._digest_of(pg_catalog.jsonb_build_array(
        object -> 'name', attribute, object -> attribute,
        CASE attribute WHEN 'aggregate' THEN object ->> 'filter' WHEN 'filter' THEN object ->> 'aggregate' END));
COMMENT ON FUNCTION risk_alert_internal._spelling_digest(jsonb, text) IS 'internal: the key of an attribute''s spelling';

-- Would a text mean the same in a file?  It would not if the session's search_path has found one of its names outside schema
-- public, or if the session's settings have given a constant its value.
CREATE FUNCTION risk_alert_internal._reads_alike(canonical text, typed text) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT NOT EXISTS (SELECT FROM risk_alert_internal._expression_terms(canonical) t
                        WHERE t.kind IN ('call', 'cast', 'operator') AND t.qualifier NOT IN ('risk_alert', 'public')
                          AND strpos(typed, quote_ident(t.qualifier) || '.') = 0)
           AND (canonical !~ '''::(time|date|tstz|tsrange)'
                OR current_setting('TimeZone') IN ('UTC', 'Etc/UTC') AND current_setting('DateStyle') LIKE '%MDY')
           AND current_setting('IntervalStyle') <> 'sql_standard'
           AND current_setting('standard_conforming_strings')::bool AND NOT current_setting('transform_null_equals')::bool
$$;
COMMENT ON FUNCTION risk_alert_internal._reads_alike(text, text) IS 'internal: is a typed expression independent of the session?';

-- Records the spellings of an object's attributes.  Both objects have the form of a file, and "typed" only needs the
-- attributes that the user has just given.
CREATE FUNCTION risk_alert_internal._note_spellings(of_stream int, canonical jsonb, typed jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    pair CONSTANT jsonb := jsonb_build_object('aggregate', canonical -> 'aggregate', 'filter', canonical -> 'filter');
BEGIN
    -- A feature's aggregate can contain its filter, so their spellings are kept or dropped together.  Otherwise an export could
    -- have the filter twice, or not at all.
    IF canonical ? 'aggregate' AND COALESCE(typed ->> 'aggregate', typed ->> 'filter') IS NOT NULL THEN
        typed := pair || jsonb_strip_nulls(typed);
        IF typed ->> 'filter' <> '' AND typed ->> 'aggregate' ~* 'filter'
           OR NOT risk_alert_internal._reads_alike(concat(pair ->> 'aggregate', ' ', pair ->> 'filter'),
                                                   concat(typed ->> 'aggregate', ' ', typed ->> 'filter')) THEN
            typed := typed || pair;
        END IF;
    END IF;
    WITH given AS (
        SELECT risk_alert_internal._spelling_digest(canonical, a.key) AS digest, a.value,
               a.value <> canonical ->> a.key
               AND (canonical ? 'aggregate' AND pair ? a.key OR risk_alert_internal._reads_alike(canonical ->> a.key, a.value)) AS is_kept
          FROM jsonb_each_text(typed) a
         WHERE a.key <> 'name' AND (a.key <> 'table' OR canonical ->> 'table' IN (a.value, 'public.' || a.value))
           AND jsonb_typeof(typed -> a.key) = 'string' AND jsonb_typeof(canonical -> a.key) = 'string'
    ), dropped AS (
        DELETE FROM risk_alert.spelling p USING given g WHERE (p.stream_id, p.digest) = (of_stream, g.digest) AND NOT g.is_kept)
    INSERT INTO risk_alert.spelling SELECT of_stream, g.digest, g.value FROM given g WHERE g.is_kept
        ON CONFLICT (stream_id, digest) DO UPDATE SET typed = excluded.typed;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_spellings(int, jsonb, jsonb) IS 'internal: records how the attributes of an object were typed';

CREATE FUNCTION risk_alert_internal._spellings(of_stream int) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN (SELECT COALESCE(pg_catalog.jsonb_object_agg(p.digest, p.typed), '{}') FROM risk_alert.spelling p WHERE p.stream_id = of_stream);
COMMENT ON FUNCTION risk_alert_internal._spellings(int) IS 'internal: all spellings of a stream, by their digests';

-- Records the spellings after a call has created or changed an object.  "member" is that of a document, and "stream" for the settings.
CREATE FUNCTION risk_alert_internal._note_typed(of_stream int, member text, object_name text, typed jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    canonical jsonb;
BEGIN
    CASE member
    WHEN 'stream' THEN
        canonical := risk_alert_internal._definition(of_stream);
    WHEN 'references' THEN
        SELECT risk_alert_internal._reference_definition(r) INTO canonical
          FROM risk_alert.reference r WHERE (r.stream_id, r.name) = (of_stream, object_name::name);
    WHEN 'features' THEN
        SELECT risk_alert_internal._portable_feature(risk_alert_internal._feature_definition(f)) INTO canonical
          FROM risk_alert.feature f WHERE (f.stream_id, f.name) = (of_stream, object_name::name);
    WHEN 'rules' THEN
        SELECT to_jsonb(r) || jsonb_build_object('entity', COALESCE(r.entity_sql, risk_alert_internal._column_list(r.entity))) INTO canonical
          FROM risk_alert.rule r WHERE (r.stream_id, r.name) = (of_stream, object_name);
    END CASE;
    PERFORM risk_alert_internal._note_spellings(of_stream, canonical, typed);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_typed(int, text, text, jsonb) IS 'internal: records how the arguments of a call were typed';
