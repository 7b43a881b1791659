-- Spellings: how users typed the expressions that are stored in canonical form, so that exports can show them that way.
--
-- Nothing else reads them.  A spelling is found by the canonical text, so it no longer applies once that has changed, as by
-- a rename.  It applies again if an earlier version is restored.

CREATE TABLE risk_alert.spelling (
    stream_id   int,
    digest      bytea,
    typed       text NOT NULL,
    PRIMARY KEY (stream_id, digest)
);
COMMENT ON TABLE risk_alert.spelling IS 'expressions as they were typed; see export_rules()';
COMMENT ON COLUMN risk_alert.spelling.stream_id IS 'stream that it belongs to';
COMMENT ON COLUMN risk_alert.spelling.digest IS 'identifies the object, the attribute and the canonical text';
COMMENT ON COLUMN risk_alert.spelling.typed IS 'the text; empty if the user left the attribute out';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.spelling', '');

-- A feature's aggregate and filter share their identity, since one can be written within the other.
CREATE FUNCTION risk_alert_internal._spelling_digest(object jsonb, attribute text) RETURNS bytea
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN pg_catalog.sha256(pg_catalog.convert_to(pg_catalog.jsonb_build_array(
        object -> 'name', attribute, object -> attribute,
        CASE attribute WHEN 'aggregate' THEN object ->> 'filter' WHEN 'filter' THEN object ->> 'aggregate' END)::text,
        pg_catalog.getdatabaseencoding()));
COMMENT ON FUNCTION risk_alert_internal._spelling_digest(jsonb, text) IS 'internal: the key of an attribute''s spelling';

-- Would a text mean the same in a file?  It would not if the session's search_path has found one of its names outside schema
-- public, or if the session's settings have given a constant its value.
CREATE FUNCTION risk_alert_internal._reads_alike(canonical text, typed text) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT NOT EXISTS (SELECT FROM risk_alert_internal._expression_terms(canonical) t
                        WHERE t.kind IN ('call', 'cast', 'operator') AND t.qualifier NOT IN ('public', 'risk_alert')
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
BEGIN
    WITH given AS (
        SELECT risk_alert_internal._spelling_digest(canonical, a.key) AS digest, a.value,
               a.value <> canonical ->> a.key AND risk_alert_internal._reads_alike(canonical ->> a.key, a.value) AS is_kept
          FROM jsonb_each_text(typed) a
         WHERE a.key NOT IN ('name', 'table') AND jsonb_typeof(typed -> a.key) = 'string' AND jsonb_typeof(canonical -> a.key) = 'string'
    ), dropped AS (
        DELETE FROM risk_alert.spelling p USING given g WHERE (p.stream_id, p.digest) = (of_stream, g.digest) AND NOT g.is_kept)
    INSERT INTO risk_alert.spelling SELECT of_stream, g.digest, g.value FROM given g WHERE g.is_kept
        ON CONFLICT (stream_id, digest) DO UPDATE SET typed = excluded.typed;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_spellings(int, jsonb, jsonb) IS 'internal: records how the attributes of an object were typed';

CREATE FUNCTION risk_alert_internal._spelled(of_stream int, object jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT jsonb_strip_nulls(object || COALESCE(jsonb_object_agg(a.key, NULLIF(p.typed, '')), '{}'))
              FROM jsonb_each(object) a,
                   LATERAL (SELECT t.typed FROM risk_alert.spelling t
                             WHERE (t.stream_id, t.digest) = (of_stream, risk_alert_internal._spelling_digest(object, a.key)) OFFSET 0) p
             WHERE jsonb_typeof(a.value) = 'string');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._spelled(int, jsonb) IS 'internal: an object of a file, with its attributes as they were typed';
