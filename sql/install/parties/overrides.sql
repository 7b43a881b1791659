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
    SELECT array_agg(CASE WHEN e.value IS NOT NULL THEN risk_alert_internal._usual_spelling(e.part, e.value, ARRAY[e.type]) END ORDER BY e.n),
           jsonb_object_agg(e.part, 'its value') INTO parts, example
      FROM (SELECT p.*, CASE WHEN jsonb_typeof(entity) IN ('string', 'number') AND count(*) OVER () = 1 THEN entity #>> '{}'
                             ELSE COALESCE(entity ->> p.part, entity ->> substring(p.part, '^\w+[.](\w+)$')) END AS value
              FROM risk_alert_internal._limit_entity(stream, name) WITH ORDINALITY p (part, type, n)) e;
    IF parts IS NULL THEN
        RAISE feature_not_supported USING MESSAGE = format('limit "%s" is for all rows together', name),
            HINT = 'An administrator can change the maximum of the limit itself.';
    ELSIF array_position(parts, NULL) IS NOT NULL THEN
        RAISE null_value_not_allowed USING MESSAGE = format('the entity of limit "%s" is missing or null', name),
            HINT = format('Pass it as in %L.', example);
    END IF;
    RETURN risk_alert_internal._take_action('limit', stream, name, parts, until, note, maximum);
END
$$;
COMMENT ON FUNCTION risk_alert.override_limit(text, text, jsonb, numeric, timestamptz, text) IS
    'gives one entity a higher or lower maximum under a limit, until a time or for good; a null `maximum` restores the '
    'usual one. `entity` has the parts of the limit''s entity, as in ''{"card_id": 7}''. `note` is required. Returns '
    'active, or pending if it needs approval. See doc/parties.md';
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
