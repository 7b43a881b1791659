-- One entity's own maximum under a limit.  src/rules/load/rules/parties.c puts it into the limit's condition.

-- Returns the parts of a limit's entity with their types.  The type is NULL for a part that is an expression.
CREATE FUNCTION risk_alert_internal._limit_entity(stream_name text, limit_name text) RETURNS TABLE (part text, type regtype)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 2
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
BEGIN
    PERFORM risk_alert_internal._find_limit(s, limit_name);
    RETURN QUERY
        SELECT e.name::text COLLATE "default", (
                   SELECT risk_alert_internal._column_base_type(t.relation, a.attname)::regtype
                     FROM (SELECT NULL::name, s.relation UNION ALL
                           SELECT r.name, r.relation FROM risk_alert.reference r WHERE r.stream_id = s.stream_id) t (name, relation)
                     JOIN pg_attribute a ON a.attrelid = t.relation AND a.attnum > 0
                    WHERE e.name = concat(t.name || '.', a.attname) LIMIT 1)
          FROM risk_alert.feature f, unnest(f.entity) WITH ORDINALITY e (name, n)
         WHERE (f.stream_id, f.name::text) = (s.stream_id, limit_name) ORDER BY e.n;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_entity(text, text) IS 'internal: the parts of a limit''s entity, in their order';

CREATE FUNCTION risk_alert_internal._limit_part(stream text, name text, event jsonb, part text) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_limit_part';
COMMENT ON FUNCTION risk_alert_internal._limit_part(text, text, jsonb, text) IS
    'internal: the value that a part of a limit''s entity has for a row; NULL if it cannot be computed';

-- Returns the fields of an event that a part of an entity reads.  For a reference, these are the columns that lead to it.
CREATE FUNCTION risk_alert_internal._part_inputs(stream text, name text, part text, event jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- a long part is cut off, so take the whole entity instead
    names CONSTANT text[] := risk_alert_internal._expression_names(COALESCE(
        (SELECT f.entity_sql FROM risk_alert.features f WHERE (f.stream, f.feature::text) = ($1, $2) AND octet_length(part) >= 60), part));
BEGIN
    RETURN (WITH RECURSIVE link AS MATERIALIZED (SELECT * FROM risk_alert_internal._equality_links(stream)), chain AS (
                SELECT k.* FROM link k WHERE k.reference::text IN (SELECT split_part(unnest(names), '.', 1))
                 UNION
                SELECT k.* FROM chain c JOIN link k ON k.reference = c.parent)
            SELECT jsonb_object_agg(e.key, e.value) FROM jsonb_each(event) e
             WHERE names && ARRAY[quote_ident(e.key), 'event.' || quote_ident(e.key)]
                OR e.key IN (SELECT c.parent_column FROM chain c WHERE c.parent IS NULL));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._part_inputs(text, text, text, jsonb) IS
    'internal: the fields from which a part of a limit''s entity is computed, or NULL';

-- Returns the value of a part that is an expression.  It is computed if the entity has the columns that it reads.  A value that is
-- given instead must be known to occur: the expression leaves it as it is, or the entity has payments in its window.
CREATE FUNCTION risk_alert_internal._computed_part(stream text, name text, part text, given text, entity jsonb) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    value text := risk_alert_internal._limit_part(stream, name, risk_alert_internal._part_inputs(stream, name, part, entity), part);
    columns CONSTANT text[] := ARRAY(SELECT (parse_ident(n))[1] FROM unnest(risk_alert_internal._expression_names(part)) n
                                      WHERE cardinality(parse_ident(n)) = 1);
BEGIN
    IF given IS NULL OR value = given THEN
        RETURN value;
    ELSIF value IS NULL THEN
        BEGIN
            value := risk_alert_internal._limit_part(stream, name, (SELECT jsonb_object_agg(c, given) FROM unnest(columns) c), part);
        EXCEPTION WHEN data_exception THEN
            NULL;       -- the columns have another type
        END;
        IF value = given OR (risk_alert.limit_status(stream, name, entity)).used <> 0 THEN
            RETURN given;
        END IF;
    END IF;
    RAISE invalid_parameter_value USING MESSAGE = format('"%s" is not known to be a value of %s', left(given, 100), part),
        DETAIL = 'An override for it might never apply.',
        HINT = format('Pass the columns of a payment instead, as in %L.',
                      (SELECT COALESCE(jsonb_object_agg(c, 'its value'), '{"account_id": 7}') FROM unnest(columns) c));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._computed_part(text, text, text, text, jsonb) IS
    'internal: the value under which an override is stored for a part that is an expression';

CREATE FUNCTION risk_alert.override_limit(stream text, name text, entity jsonb, maximum numeric, until timestamptz DEFAULT NULL,
                                          note text DEFAULT NULL) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    parts text[];
    example jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name,entity', stream, name, entity::text);
    IF NOT (maximum >= 0 AND maximum < 'Infinity') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'maximum must be a number of at least 0', DETAIL = format('It is %s.', maximum);
    END IF;
    SELECT array_agg(CASE WHEN e.type IS NULL THEN risk_alert_internal._computed_part(
                              stream, name, e.part, e.value,
                              CASE jsonb_typeof(entity) WHEN 'object' THEN entity ELSE jsonb_build_object(e.part, e.value) END)
                          WHEN e.value IS NOT NULL THEN risk_alert_internal._usual_spelling(
                              e.part, risk_alert_internal._as_gates_store(ARRAY[stream], e.value), ARRAY[e.type]) END ORDER BY e.n),
           jsonb_object_agg(e.part, 'its value') INTO parts, example
      FROM (SELECT p.*, CASE WHEN jsonb_typeof(entity) IN ('string', 'number') AND count(*) OVER () = 1 THEN entity #>> '{}'
                             ELSE COALESCE(entity ->> p.part, entity ->> substring(p.part, '^\w+[.](\w+)$')) END AS value
              FROM risk_alert_internal._limit_entity(stream, name) WITH ORDINALITY p (part, type, n)) e;
    IF parts IS NULL AND entity <> '{}' THEN
        RAISE feature_not_supported USING MESSAGE = format('limit "%s" is for all rows together', name),
            HINT = 'To change its maximum for all of them, pass ''{}'' as the entity.';
    ELSIF array_position(parts, NULL) IS NOT NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = format('the entity of limit "%s" is missing or null', name),
            HINT = format('Pass it as in %L.', example);
    END IF;
    RETURN risk_alert_internal._take_action('limit', stream, name, COALESCE(parts, '{""}'), until, note, maximum);
END
$$;
COMMENT ON FUNCTION risk_alert.override_limit(text, text, jsonb, numeric, timestamptz, text) IS
    'gives one entity a higher or lower maximum under a limit, until a time or for good; a null `maximum` restores '
    'the usual one. `entity` has the parts of the limit''s entity, as in ''{"card_id": 7}'', or the columns from '
    'which they are computed; for a limit on all rows together it is ''{}''. `note` and the result are as in '
    'block_party(). See doc/parties.md';
REVOKE ALL ON FUNCTION risk_alert.override_limit(text, text, jsonb, numeric, timestamptz, text) FROM PUBLIC;

-- Ends the overrides of limits that are dropped or get another entity.  Otherwise the maximum of card 7 would apply
-- to customer 7, or to a later limit of the same name.
CREATE FUNCTION risk_alert_internal._end_overrides(stream_name text, limit_names text[], actor name) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    ended risk_alert.party_actions[] := ARRAY(
        SELECT a FROM risk_alert.party_actions a
         WHERE (a.action, a.stream) = ('limit', stream_name) AND (a.name = ANY (limit_names)) IS NOT FALSE
           AND (a.state = 'pending' OR a.state = 'active' AND num_nonnulls(a.maximum, a.until) > 0));
BEGIN
    IF ended = '{}' THEN
        RETURN;
    END IF;
    UPDATE risk_alert.party_action t SET (decided_at, decided_by) = (clock_timestamp(), actor)
      FROM unnest(ended) a WHERE t.action_id = a.action_id AND a.state = 'pending';
    INSERT INTO risk_alert.party_action (action, stream, subject, parts, began_at, note, made_by)
        SELECT 'limit', stream_name, a.name, a.parts, clock_timestamp(), 'the limit was dropped, or has another entity', actor
          FROM unnest(ended) a WHERE a.state = 'active';
    RAISE WARNING 'the overrides of limit "%" have ended', (ended[1]).name
        USING DETAIL = 'The limit was dropped, or has another entity.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._end_overrides(text, text[], name) IS
    'internal: ends the overrides of some limits of a stream, or with NULL of all';
