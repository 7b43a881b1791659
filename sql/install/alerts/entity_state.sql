-- The list entries and snoozes that apply to one value of a stream's column.
--
-- Values are compared by the column's type, as rules compare them.  The table is not read.

CREATE FUNCTION risk_alert_internal._entity_column(stream_name text, entity_column text, OUT relation regclass,
                                                   OUT column_name name, OUT type oid, OUT collation_id oid)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- Find the table by name in pg_class, because a cast to regclass would need USAGE on its schema
    SELECT c.oid INTO relation FROM risk_alert.streams s, pg_class c
     WHERE s.stream = stream_name AND c.relname = (parse_ident(s.table_name))[2]
       AND risk_alert_internal._qualified(c.oid) = s.table_name;
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('stream "%s" does not exist', stream_name),
            HINT = 'The view risk_alert.streams lists the streams.';
    END IF;
    SELECT a.attname, risk_alert_internal._column_base_type(relation, a.attname), a.attcollation
      INTO column_name, type, collation_id
      FROM pg_attribute a
     WHERE a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped
       AND a.attname IN (entity_column, lower(entity_column COLLATE "C"),
                         replace(substring(entity_column, '^"(.*)"$'), '""', '"'))
     ORDER BY a.attname <> entity_column LIMIT 1;
    IF NOT FOUND THEN
        RAISE undefined_column USING MESSAGE = format('table %s has no column "%s"', relation, entity_column),
            HINT = 'Name a column of this table.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_column(text, text) IS
    'internal: a column of a stream, named as for entity_events(), and how its values are compared';

CREATE FUNCTION risk_alert_internal._unmapped(address inet) RETURNS inet
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN CASE WHEN address <<= '::ffff:0:0/96'
                THEN pg_catalog.set_masklen('0.0.0.0'::inet + (address - '::ffff:0:0'::inet), pg_catalog.masklen(address) - 96)
                ELSE address END;
COMMENT ON FUNCTION risk_alert_internal._unmapped(inet) IS 'internal: 192.0.2.1 for ::ffff:192.0.2.1';

-- Returns the entries of a list that match a value, including networks that contain an address.  This must agree
-- with look_up() in src/rules/list/list.c.
CREATE FUNCTION risk_alert_internal._matching_entries(list_name text, wanted text, type oid, collation_id oid)
    RETURNS SETOF text
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    is_cidr bool := type = 'cidr'::regtype;
    address inet;
    networks text[];
BEGIN
    RETURN QUERY SELECT unnest(risk_alert_internal._list_spellings(list_name, wanted, type, collation_id));
    IF type NOT IN ('inet'::regtype, 'cidr'::regtype) OR risk_alert_internal._invalid_texts(ARRAY[wanted], type) <> '{}' THEN
        RETURN;
    END IF;

    -- Collect the entries that are networks: those with a mask, or all for cidr, where the mask may be omitted
    address := CASE WHEN is_cidr THEN wanted::cidr::inet ELSE wanted::inet END;
    networks := ARRAY(SELECT e.value FROM risk_alert.list_entries e
                       WHERE e.list = list_name AND (is_cidr OR strpos(e.value, '/') > 0));
    RETURN QUERY
        SELECT n.entry
          FROM (SELECT unnest(networks) EXCEPT SELECT unnest(risk_alert_internal._invalid_texts(networks, type))
                OFFSET 0) n (entry),
               risk_alert_internal._unmapped(CASE WHEN is_cidr THEN n.entry::cidr::inet ELSE n.entry::inet END) network
         WHERE address <<= network OR risk_alert_internal._unmapped(address) <<= network;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._matching_entries(text, text, oid, oid) IS
    'internal: texts that in_list() accepts for a value of a type, including all that the list has';

CREATE FUNCTION risk_alert.entity_lists(stream text, entity_column text, value text)
    RETURNS SETOF risk_alert.list_entries
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record := risk_alert_internal._entity_column(stream, entity_column);
    list_name text;
    entries text[];
BEGIN
    FOR list_name IN SELECT l.list FROM risk_alert.stat_lists l ORDER BY l.list LOOP
        -- Match by the column's type, and also by the type that rules compare the list with, since a rule may cast
        -- a text column, as in in_list('bad_ips', ip::inet)
        entries := ARRAY(
            SELECT risk_alert_internal._matching_entries(list_name, value, c.type, c.collation_id)
             UNION
            SELECT risk_alert_internal._matching_entries(list_name, value, t.oid, 0) FROM pg_type t
             WHERE c.collation_id <> 0 AND t.typcollation = 0
               AND t.oid = (SELECT (risk_alert_internal._list_compared(list_name))[1]::oid));
        RETURN QUERY SELECT * FROM risk_alert.list_entries e
                      WHERE e.list = list_name AND e.value = ANY (entries)
                        AND (e.expires IS NULL OR e.expires > statement_timestamp())
                      ORDER BY e.value;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert.entity_lists(text, text, text) IS
    'returns the unexpired entries of all lists that match the given value of a column, as in_list() compares them';
REVOKE ALL ON FUNCTION risk_alert.entity_lists(text, text, text) FROM PUBLIC;

-- Returns the snoozes whose entity has this value in this column.  An entity is a text like "a=1, b=2", with
-- unquoted values.  So a value may end before any ", " that is followed by a column name and "=".  All such ways to
-- split the text are tried.
CREATE FUNCTION risk_alert.entity_snoozes(stream text, entity_column text, value text)
    RETURNS SETOF risk_alert.snoozes
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record := risk_alert_internal._entity_column(stream, entity_column);
    prefix text := c.column_name || '=';
    prefixes text[] := ARRAY(SELECT a.attname || '=' FROM pg_attribute a WHERE a.attrelid = c.relation AND a.attnum > 0);
BEGIN
    RETURN QUERY
        WITH reading AS (
            SELECT z.snooze_id, substr(array_to_string(parts[first:last], ', '), length(prefix) + 1) AS spelling
              FROM risk_alert.snoozes z, string_to_array(z.entity, ', ') parts,
                   generate_subscripts(parts, 1) first, generate_series(first, cardinality(parts)) last
             WHERE z.stream = entity_snoozes.stream AND starts_with(parts[first], prefix)
               AND (last = cardinality(parts) OR parts[last + 1] ^@ ANY (prefixes)))
        SELECT * FROM risk_alert.snoozes z
         WHERE z.snooze_id IN (
                   SELECT r.snooze_id FROM reading r
                    WHERE r.spelling IN (SELECT unnest(risk_alert_internal._equal_texts(
                              ARRAY(SELECT DISTINCT spelling FROM reading), value, c.type, c.collation_id))))
         ORDER BY z.until, z.snooze_id;
END
$$;
COMMENT ON FUNCTION risk_alert.entity_snoozes(text, text, text) IS
    'returns this node''s snoozes whose entity has the given value in a column, alone or with other columns';
REVOKE ALL ON FUNCTION risk_alert.entity_snoozes(text, text, text) FROM PUBLIC;
