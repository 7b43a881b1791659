-- Lists.

CREATE TRIGGER list_changed
    AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON risk_alert.list
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._config_changed();
COMMENT ON TRIGGER list_changed ON risk_alert.list IS 'makes all processes look at the lists again';
CREATE TRIGGER list_changed
    AFTER INSERT OR UPDATE OR DELETE OR TRUNCATE ON risk_alert.list_entry
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._config_changed();
COMMENT ON TRIGGER list_changed ON risk_alert.list_entry IS 'makes all processes look at the lists again';

CREATE FUNCTION risk_alert_internal._network_size(entry text) RETURNS int
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_network_size';
COMMENT ON FUNCTION risk_alert_internal._network_size(text) IS 'internal: see src/rules/list/list_networks.c';
CREATE INDEX list_entry_networks ON risk_alert.list_entry (list_id, risk_alert_internal._network_size(value))
    WHERE risk_alert_internal._network_size(value) IS NOT NULL;
COMMENT ON INDEX risk_alert.list_entry_networks IS 'finds the sizes of the networks that a list has';

-- All but plain positive integers, UUIDs, IPv4 and e-mail addresses, and networks; see src/rules/list/list_spellings.c
CREATE INDEX list_entry_unusual ON risk_alert.list_entry (list_id, value)
    WHERE NOT ((value COLLATE "C" ~ '^[1-9][0-9]*$' AND length(value) < 20)
               OR (value LIKE '________-____-____-____-____________' AND value COLLATE "C" ~ '^[0-9a-f-]+$')
               OR value COLLATE "C" ~ '^(0|[1-9][0-9]*)([.](0|[1-9][0-9]*)){3}$'
               OR value COLLATE "C" ~ '^[a-z0-9._+-]+@[a-z0-9.-]+$'
               OR risk_alert_internal._network_size(value) IS NOT NULL);
COMMENT ON INDEX risk_alert.list_entry_unusual IS 'the entries that a process must parse to know what they equal';

-- What they find then.  More than a hundred values at a time are cheaper to read with their list.
CREATE FUNCTION risk_alert_internal._note_list_changes() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    full_up bool;
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        INSERT INTO risk_alert.list_change (list_id) VALUES (0);
        RETURN NULL;
    END IF;
    WITH noted AS (
        INSERT INTO risk_alert.list_change (list_id, value)
            SELECT DISTINCT c.list_id, CASE WHEN many.n <= 100 THEN c.value END
              FROM changed c, (SELECT pg_catalog.count(*) AS n FROM (SELECT FROM changed LIMIT 101) m) many
            RETURNING change_id)
    SELECT pg_catalog.bool_or(n.change_id % 1000 = 0) INTO full_up FROM noted n;

    -- now and then; whoever has not read them yet reads all lists
    IF full_up THEN
        BEGIN
            DELETE FROM risk_alert.list_change c
             WHERE c.change_id IN (SELECT d.change_id FROM risk_alert.list_change d FOR UPDATE SKIP LOCKED);
            INSERT INTO risk_alert.list_change (list_id) VALUES (0);
        EXCEPTION WHEN serialization_failure THEN
            -- REPEATABLE READ, and somebody else has done it since our snapshot
            NULL;
        END;
    END IF;
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_list_changes() IS 'internal: trigger function that notes which values of lists have changed';

CREATE TRIGGER note_added AFTER INSERT ON risk_alert.list_entry
    REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._note_list_changes();
CREATE TRIGGER note_removed AFTER DELETE ON risk_alert.list_entry
    REFERENCING OLD TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._note_list_changes();
-- (nothing changes the value of an entry)
CREATE TRIGGER note_changed AFTER UPDATE ON risk_alert.list_entry
    REFERENCING NEW TABLE AS changed FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._note_list_changes();
CREATE TRIGGER note_truncated AFTER TRUNCATE ON risk_alert.list_entry
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._note_list_changes();
COMMENT ON TRIGGER note_added ON risk_alert.list_entry IS 'notes the values that were added';
COMMENT ON TRIGGER note_removed ON risk_alert.list_entry IS 'notes the values that were removed';
COMMENT ON TRIGGER note_changed ON risk_alert.list_entry IS 'notes the values that have another expiry';
COMMENT ON TRIGGER note_truncated ON risk_alert.list_entry IS 'notes that all values are gone';

CREATE FUNCTION risk_alert_internal._find_list(list_name text) RETURNS int
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    found_id int;
BEGIN
    -- keeps drop_list() out until the transaction ends
    SELECT l.list_id INTO found_id FROM risk_alert.list l WHERE l.name = list_name FOR KEY SHARE;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('list "%s" does not exist', list_name),
            HINT = pg_catalog.format('SELECT risk_alert.create_list(%L)', list_name);
    END IF;
    RETURN found_id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_list(text) IS 'internal: the list of that name';

-- Under REPEATABLE READ, fails if entries were added, changed or removed after the snapshot.
-- "only_values" restricts the check to these values; NULL checks the whole list.
CREATE FUNCTION risk_alert_internal._check_entries(target int, only_values text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- The sub-select, unlike a join, always uses the index
    PERFORM risk_alert_internal._check_snapshot(
        'the list',
        CASE WHEN only_values IS NULL
             THEN 'SELECT sum(hashtidextended(e.ctid, 0)) FROM risk_alert.list_entry e'
                  ' WHERE e.list_id = $1'
             ELSE 'SELECT sum((SELECT hashtidextended(e.ctid, 0) FROM risk_alert.list_entry e'
                  ' WHERE e.list_id = $1 AND e.value = u.value)) FROM unnest($2) u (value)' END,
        target, only_values);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_entries(int, text[]) IS
    'internal: fails if the snapshot misses a change of a list';

CREATE FUNCTION risk_alert_internal._create_list(list_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
BEGIN
    PERFORM risk_alert_internal._not_null('name', list_name);
    PERFORM risk_alert_internal._check_new_name('list', list_name);
    IF EXISTS (SELECT FROM risk_alert.list OFFSET 9999) THEN
        PERFORM risk_alert_internal._too_many('lists', 10000);
    END IF;
    INSERT INTO risk_alert.list (name, owner) VALUES (risk_alert_internal._label('list', list_name), caller)
        ON CONFLICT (name) DO NOTHING;
    IF NOT FOUND THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('list "%s" exists already', list_name);
    END IF;
    PERFORM risk_alert_internal._list_changed(list_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_list(text, bigint) IS 'internal: see create_list()';

CREATE FUNCTION risk_alert.create_list(name text, cluster bool DEFAULT false) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN cluster THEN risk_alert_internal._publish_list('create', name)
                ELSE risk_alert_internal._create_list(name, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.create_list(text, bool) IS
    'creates an empty list for use with in_list(); with `cluster => true`, atomically on all live nodes';
REVOKE ALL ON FUNCTION risk_alert.create_list(text, bool) FROM PUBLIC;

-- Conditions are kept in one canonical spelling, so a list named by a literal
-- can be found in them.
CREATE FUNCTION risk_alert_internal._drop_list(list_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    target int;
    used_by text;
BEGIN
    PERFORM risk_alert_internal._not_null('name', list_name);
    SELECT pg_catalog.string_agg(pg_catalog.format('%s of stream "%s"', r.name, s.name), ', ' ORDER BY s.name, r.name)
      INTO used_by
      FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id)
     CROSS JOIN pg_catalog.concat_ws(' ', r.condition, r.former_condition) c (conditions)
     WHERE pg_catalog.strpos(c.conditions, 'risk_alert.in_list(') > 0
       AND list_name IN (SELECT risk_alert_internal._lists_used(c.conditions));
    IF used_by IS NOT NULL THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = pg_catalog.format('cannot drop list "%s" because rules use it', list_name),
            DETAIL = pg_catalog.format('Rules: %s.', used_by),
            HINT = 'Alter or drop the rules first.';
    END IF;
    SELECT pg_catalog.string_agg(DISTINCT pg_catalog.format('%s of stream "%s"', m.model, m.stream), ', ') INTO used_by
      FROM risk_alert.models m
     WHERE m.status <> 'retired' AND list_name IN (SELECT risk_alert_internal._lists_used(pg_catalog.unnest(m.inputs)));
    IF used_by IS NOT NULL THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = pg_catalog.format('cannot drop list "%s" because models use it', list_name),
            DETAIL = pg_catalog.format('Models: %s.', used_by),
            HINT = 'Drop the models first.';
    END IF;
    SELECT l.list_id INTO target FROM risk_alert.list l WHERE l.name = list_name FOR UPDATE;
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._find_list(list_name);
    END IF;
    PERFORM risk_alert_internal._check_entries(target, NULL);
    PERFORM risk_alert_internal._check_snapshot('the rules or models that use the list', $query$
        SELECT count(*)
          FROM (SELECT concat_ws(' ', r.condition, r.former_condition) FROM risk_alert.rule r
                UNION ALL
                SELECT unnest(m.inputs) FROM risk_alert.models m WHERE m.status <> 'retired') u (e)
         WHERE strpos(u.e, 'in_list(') > 0 AND $1 IN (SELECT risk_alert_internal._lists_used(u.e))
        $query$, list_name);
    PERFORM risk_alert_internal._take_off(target, ARRAY(SELECT e.value FROM risk_alert.list_entry e WHERE e.list_id = target),
                                          pg_catalog.pg_get_userbyid(caller));
    DELETE FROM risk_alert.list l WHERE l.list_id = target;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_list(text, bigint) IS 'internal: see drop_list()';

CREATE FUNCTION risk_alert.drop_list(name text, cluster bool DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN COALESCE(cluster, risk_alert_internal._is_published_list(name))
                THEN risk_alert_internal._publish_list('drop', name)
                ELSE risk_alert_internal._drop_list(name, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.drop_list(text, bool) IS
    'drops a list and its values, unless a rule uses it. '
    'With `cluster => true`, the default for a published list, the change is made atomically on all live nodes';
REVOKE ALL ON FUNCTION risk_alert.drop_list(text, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._list_add(list_name text, new_value text, expiry timestamptz, remark text, ticket bigint)
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    target int;
    added bool;
BEGIN
    PERFORM risk_alert_internal._not_null('list,value', list_name, new_value);
    PERFORM risk_alert_internal._check_length('note', remark);
    IF pg_catalog.octet_length(new_value) > 1000 THEN
        RAISE program_limit_exceeded USING
            MESSAGE = pg_catalog.format('value is too long for list "%s"', list_name),
            DETAIL = pg_catalog.format('It has %s bytes; at most 1000 are possible.', pg_catalog.octet_length(new_value)),
            HINT = 'List a digest of it, such as md5(value), and look that up.';
    END IF;
    PERFORM risk_alert_internal._check_list_grant(list_name, caller, 'risk_alert.list_add');
    target := risk_alert_internal._find_list(list_name);

    -- xmax = 0: the row is new
    INSERT INTO risk_alert.list_entry AS e (list_id, value, expires, note, added_by, added_at)
        VALUES (target, new_value, expiry, remark, risk_alert_internal._list_author(caller),
                risk_alert_internal._list_time())
        ON CONFLICT (list_id, value) DO UPDATE
            SET expires = CASE WHEN e.expires IS NOT NULL THEN EXCLUDED.expires END, note = EXCLUDED.note,
                added_by = EXCLUDED.added_by, added_at = EXCLUDED.added_at
        RETURNING e.xmax = 0 INTO added;
    PERFORM risk_alert_internal._list_changed(list_name);
    RETURN added;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_add(text, text, timestamptz, text, bigint) IS 'internal: see list_add()';

CREATE FUNCTION risk_alert.list_add(list text, value text, expires timestamptz DEFAULT NULL, note text DEFAULT NULL,
                                    cluster bool DEFAULT NULL) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN COALESCE(cluster, risk_alert_internal._is_published_list(list))
                THEN risk_alert_internal._publish_entries('add', list, value, expires, note)
                ELSE risk_alert_internal._list_add(list, value, expires, note, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.list_add(text, text, timestamptz, text, bool) IS
    'adds a value to a list and returns true; if the value is there already, sets its expiry and note and returns '
    'false. A permanent entry stays permanent. With `cluster => true`, the default for a published list, the change is '
    'made atomically on all live nodes';
REVOKE ALL ON FUNCTION risk_alert.list_add(text, text, timestamptz, text, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._list_spellings(list text, value text, type oid,
                                                    collation_id oid) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_list_spellings';
COMMENT ON FUNCTION risk_alert_internal._list_spellings(text, text, oid, oid) IS
    'internal: spellings of a value of a type, including all that a list has';

-- The texts that list_remove() removes: the value, and those that the list's rules take as equal
CREATE FUNCTION risk_alert_internal._equal_entries(list_name text, value text) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    compared text[] := risk_alert_internal._list_compared(list_name);
BEGIN
    IF compared = '{}' OR NOT EXISTS (SELECT FROM risk_alert.list l WHERE l.name = list_name) THEN
        RETURN ARRAY[value];
    END IF;
    RETURN risk_alert_internal._list_spellings(list_name, value, compared[1]::oid,
                                               compared[4]::oid);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._equal_entries(text, text) IS
    'internal: the spellings under which a list may have a value';

CREATE FUNCTION risk_alert_internal._list_remove(list_name text, old_value text, spellings text[], ticket bigint)
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    target int;
    removed bool;
BEGIN
    PERFORM risk_alert_internal._not_null('list,value', list_name, old_value);
    PERFORM risk_alert_internal._check_list_grant(list_name, caller, 'risk_alert.list_remove');
    target := risk_alert_internal._find_list(list_name);
    spellings := COALESCE(spellings, risk_alert_internal._equal_entries(list_name, old_value));
    PERFORM risk_alert_internal._check_entries(target, spellings);
    removed := risk_alert_internal._take_off(target, spellings, risk_alert_internal._list_author(caller)) > 0;
    IF removed THEN
        PERFORM risk_alert_internal._list_changed(list_name);
    END IF;
    RETURN removed;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_remove(text, text, text[], bigint) IS 'internal: see list_remove()';

CREATE FUNCTION risk_alert.list_remove(list text, value text, cluster bool DEFAULT NULL) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN COALESCE(cluster, risk_alert_internal._is_published_list(list))
                THEN risk_alert_internal._publish_entries('remove', list, value, NULL, NULL)
                ELSE risk_alert_internal._list_remove(list, value, NULL, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.list_remove(text, text, bool) IS
    'removes a value from a list, in all its spellings; returns false if it was not there. '
    'With `cluster => true`, the default for a published list, the change is made atomically on all live nodes';
REVOKE ALL ON FUNCTION risk_alert.list_remove(text, text, bool) FROM PUBLIC;
