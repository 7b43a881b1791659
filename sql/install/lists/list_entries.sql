-- Loading lists from files: view list_entries accepts COPY, INSERT, UPDATE and DELETE.
-- src/rules/list/list_rows.c validates the rows and passes them in batches to the two functions
-- here, which nothing else may call.

-- Lock the lists against drop_list(), note the change, and leave the published ones for _publish_rows()
CREATE FUNCTION risk_alert_internal._hold_lists(list_ids int[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wanted int;
    list_name text;
BEGIN
    FOR wanted IN SELECT DISTINCT u.id FROM pg_catalog.unnest(list_ids) u (id) ORDER BY u.id LOOP
        SELECT l.name INTO list_name FROM risk_alert.list l WHERE l.list_id = wanted FOR KEY SHARE;
        IF NOT FOUND THEN
            RAISE undefined_object USING
                MESSAGE = 'a list was dropped while values were put on it';
        END IF;
        PERFORM risk_alert_internal._list_changed(list_name);
        IF risk_alert_internal._is_published_list(list_name) THEN
            PERFORM set_config('risk_alert_list.to_publish',
                               (NULLIF(current_setting('risk_alert_list.to_publish', true), '')::text[] || list_name)::text, true);
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._hold_lists(int[]) IS 'internal: keeps lists that are about to change from being dropped';

-- Adds values to lists as list_add() would, except that an unchanged entry is not rewritten.  That makes it cheap
-- to load a daily file which changes little.  Only an UPDATE gives a permanent entry an expiry.
CREATE FUNCTION risk_alert_internal._put_entries(list_ids int[], new_values text[], expiries timestamptz[], remarks text[], caller name,
                                                 is_update bool)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET work_mem = '64MB'
AS $$
BEGIN
    PERFORM risk_alert_internal._hold_lists(list_ids);

    -- Try a plain INSERT first.  It takes a third of the time if all values are new, as in a first load.
    IF pg_catalog.cardinality(list_ids) > 100 THEN
        BEGIN
            INSERT INTO risk_alert.list_entry (list_id, value, expires, note, added_by)
                SELECT n.list_id, n.value, n.expires, n.note, caller
                  FROM unnest(list_ids, new_values, expiries, remarks) n (list_id, value, expires, note);
            RETURN;
        EXCEPTION WHEN unique_violation THEN
            NULL;
        END;
    END IF;

    -- The query below skips unchanged entries by its snapshot, so above READ COMMITTED check that the snapshot is
    -- not stale
    PERFORM risk_alert_internal._check_entries(n.list_id, array_agg(n.value))
       FROM unnest(list_ids, new_values) n (list_id, value)
      WHERE current_setting('transaction_isolation') <> 'read committed'
      GROUP BY n.list_id;

    -- If a value is given several times, the last one wins.  Existing entries are looked up by a sub-select, which
    -- unlike a join always uses the index.
    INSERT INTO risk_alert.list_entry AS e (list_id, value, expires, note, added_by)
        SELECT n.list_id, n.value, n.expires, n.note, caller
          FROM (SELECT DISTINCT ON (u.list_id, u.value COLLATE "C") u.*
                  FROM unnest(list_ids, new_values, expiries, remarks)
                       WITH ORDINALITY u (list_id, value, expires, note, place)
                 ORDER BY u.list_id, u.value COLLATE "C", u.place DESC) n
         WHERE (SELECT (o.expires, o.note) IS NOT DISTINCT FROM (CASE WHEN is_update OR o.expires IS NOT NULL THEN n.expires END, n.note)
                  FROM risk_alert.list_entry o WHERE o.list_id = n.list_id AND o.value = n.value) IS NOT TRUE
        ON CONFLICT (list_id, value) DO UPDATE
            SET expires = CASE WHEN is_update OR e.expires IS NOT NULL THEN EXCLUDED.expires END, note = EXCLUDED.note,
                added_by = EXCLUDED.added_by, added_at = EXCLUDED.added_at;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_entries(int[], text[], timestamptz[], text[], name, bool) IS 'internal: puts values on lists';

CREATE FUNCTION risk_alert_internal._remove_entries(list_ids int[], old_values text[], caller name) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- Remember which lists were emptied by a deletion, so that purging their expired entries does not end the
    -- finding empty_list
    emptied int[] := ARRAY(SELECT d.list_id FROM risk_alert.list_deletion d
                            WHERE d.list_id = ANY (list_ids)
                              AND NOT EXISTS (SELECT FROM risk_alert.list_entry e
                                               WHERE e.list_id = d.list_id AND COALESCE(e.expires > d.deleted_at, true)));
BEGIN
    PERFORM risk_alert_internal._hold_lists(list_ids);
    INSERT INTO risk_alert.list_deletion
        SELECT l.id, now() FROM (SELECT DISTINCT unnest(list_ids)) l (id)
         WHERE NOT EXISTS (SELECT FROM risk_alert.list_deletion d WHERE d.list_id = l.id AND d.deleted_at = now())
           AND (l.id = ANY (emptied)
                OR EXISTS (SELECT FROM unnest(list_ids, old_values) o (list_id, value)
                            WHERE o.list_id = l.id
                              AND (SELECT COALESCE(e.expires > now(), true) FROM risk_alert.list_entry e
                                    WHERE e.list_id = o.list_id AND e.value = o.value)));
    PERFORM risk_alert_internal._take_off(o.list_id, pg_catalog.array_agg(o.value), caller)
       FROM unnest(list_ids, old_values) o (list_id, value)
      GROUP BY o.list_id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._remove_entries(int[], text[], name) IS 'internal: takes values off lists';

CREATE FUNCTION risk_alert_internal._list_rows() RETURNS trigger
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_list_rows';
COMMENT ON FUNCTION risk_alert_internal._list_rows() IS 'internal: trigger function that changes lists through view list_entries';

-- Publishes the lists that a statement on the view has changed.  If the nodes' copies differed before, that fails.
CREATE FUNCTION risk_alert_internal._publish_rows() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    lists CONSTANT text[] := NULLIF(current_setting('risk_alert_list.to_publish', true), '');
    list text;
BEGIN
    FOR list IN SELECT DISTINCT unnest(lists) ORDER BY 1 LOOP
        PERFORM set_config('risk_alert_list.to_publish', '', true), risk_alert_internal._publish_check();
        PERFORM risk_alert_internal._share_list(list, false);
        IF risk_alert_internal._is_unpublished(list) THEN
            RAISE object_not_in_prerequisite_state USING MESSAGE = format('the change of list "%s" cannot be published', list),
                DETAIL = 'Other nodes have changes of it that this node lacks.',
                HINT = format('SELECT risk_alert.publish_list(%L) -- on the node whose copy is right; then try again', list);
        END IF;
    END LOOP;
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_rows() IS 'internal: trigger function that takes changes of view list_entries to all nodes';

CREATE TRIGGER change_begins BEFORE INSERT OR UPDATE OR DELETE ON risk_alert.list_entries
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._list_rows();
CREATE TRIGGER change_row INSTEAD OF INSERT OR UPDATE OR DELETE ON risk_alert.list_entries
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._list_rows();
CREATE TRIGGER change_ends AFTER INSERT OR UPDATE OR DELETE ON risk_alert.list_entries
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._list_rows();
CREATE TRIGGER change_is_published AFTER INSERT OR UPDATE OR DELETE ON risk_alert.list_entries
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._publish_rows();
COMMENT ON TRIGGER change_is_published ON risk_alert.list_entries IS 'publishes the change; its name sorts after change_ends';
COMMENT ON TRIGGER change_begins ON risk_alert.list_entries IS 'begins to collect rows';
COMMENT ON TRIGGER change_row ON risk_alert.list_entries IS 'checks and collects a row';
COMMENT ON TRIGGER change_ends ON risk_alert.list_entries IS 'writes what was collected';
