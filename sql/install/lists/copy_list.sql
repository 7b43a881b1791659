-- Copying a whole list, with its history, to other nodes.  Single changes are published by cluster/publish.sql.
--
-- A copy is a JSON array of the list's entries.  Its first element also carries the history, under keys that nodes of
-- version 0.2 ignore.  An empty list has an expired placeholder for that.

CREATE FUNCTION risk_alert_internal._list_contents(list_name text) RETURNS jsonb
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
AS $$
    SELECT CASE WHEN h.past IS NULL AND c.entries IS NULL THEN '[]'
                ELSE jsonb_set(e.entries, '{0}', e.entries -> 0 || jsonb_build_object(
                         'past', COALESCE(h.past, '[]'),
                         'since', (SELECT min(n.since) FROM risk_alert.list_past_since n))) END
      FROM (SELECT jsonb_agg(jsonb_build_object('value', e.value, 'expires', e.expires, 'note', e.note,
                                                'added_by', e.added_by, 'added_at', e.added_at))
              FROM risk_alert.list l JOIN risk_alert.list_entry e USING (list_id)
             WHERE l.name = list_name) c (entries),
           (SELECT jsonb_agg(to_jsonb(p) - 'list')
              FROM (SELECT * FROM risk_alert.list_past p WHERE p.list = list_name
                     ORDER BY p.ended_at DESC LIMIT 100000) p) h (past),
           COALESCE(c.entries, '[{"placeholder": true, "value": "", "expires": "-infinity", "added_by": "",
                                  "added_at": "-infinity"}]') e (entries)
$$;
COMMENT ON FUNCTION risk_alert_internal._list_contents(text) IS
    'internal: a copy of a list: its entries, and the latest 100,000 of their earlier versions';
REVOKE ALL ON FUNCTION risk_alert_internal._list_contents(text) FROM PUBLIC;

-- The history is merged, so that the audit trail keeps changes that were made on this node alone.  Each node records a
-- cluster-wide change with its own time, so equal versions are recognised by the middle of their period.
CREATE FUNCTION risk_alert_internal._set_list(list_name text, contents jsonb, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET work_mem = '64MB'
    SET enable_nestloop = off       -- the planner does not know the length of the arrays
    SET jit = off
AS $$
DECLARE
    id int;
    past jsonb := COALESCE(contents #> '{0,past}', '[]');
    entries jsonb := CASE WHEN contents -> 0 ? 'placeholder' THEN '[]' ELSE contents END;
BEGIN
    INSERT INTO risk_alert.list (name, owner) VALUES (risk_alert_internal._label('list', list_name), caller)
        ON CONFLICT (name) DO NOTHING;
    id := risk_alert_internal._find_list(list_name);

    -- End the entries that the copy has removed, changed, or added again, at the time when that happened there
    WITH outdated AS (
        SELECT DISTINCT ON (e.value) e.value, COALESCE(p.ended_at, now()) AS ended_at,
               CASE WHEN p.value IS NOT NULL THEN p.removed_by
                    WHEN c.value IS NULL THEN pg_get_userbyid(caller)::text END AS removed_by
          FROM risk_alert.list_entry e
          LEFT JOIN jsonb_to_recordset(entries) c (value text, expires timestamptz, note text) ON c.value = e.value
          LEFT JOIN jsonb_populate_recordset(NULL::risk_alert.list_past, past) p
                 ON p.value = e.value AND p.added_at + (p.ended_at - p.added_at) / 2 > e.added_at
         WHERE e.list_id = id
           AND (c.value IS NULL OR p.value IS NOT NULL OR (c.expires, c.note) IS DISTINCT FROM (e.expires, e.note))
         ORDER BY e.value, p.ended_at
    ), gone AS (
        DELETE FROM risk_alert.list_entry e USING outdated o WHERE e.list_id = id AND e.value = o.value
            RETURNING e.*, o.ended_at, o.removed_by
    )
    INSERT INTO risk_alert.list_past (list, value, expires, note, added_by, added_at, ended_at, removed_by)
        SELECT list_name, g.value, g.expires, g.note, g.added_by, g.added_at, g.ended_at, g.removed_by FROM gone g;

    INSERT INTO risk_alert.list_past (list, value, expires, note, added_by, added_at, ended_at, removed_by)
        SELECT list_name, p.value, p.expires, p.note, p.added_by, p.added_at, p.ended_at, p.removed_by
          FROM jsonb_populate_recordset(NULL::risk_alert.list_past, past) p
         WHERE NOT EXISTS (SELECT FROM risk_alert.list_past o
                            WHERE o.list = list_name AND o.value = p.value
                              AND p.added_at + (p.ended_at - p.added_at) / 2 BETWEEN o.added_at AND o.ended_at);
    INSERT INTO risk_alert.list_entry (list_id, value, expires, note, added_by, added_at)
        SELECT id, c.value, c.expires, c.note, c.added_by, c.added_at
          FROM jsonb_to_recordset(entries) c (value text, expires timestamptz, note text, added_by name,
                                              added_at timestamptz)
        ON CONFLICT (list_id, value) DO NOTHING;

    -- Otherwise entries that are older than this node's extension would count as listed since always
    INSERT INTO risk_alert.list_past_since
        SELECT (contents #>> '{0,since}')::timestamptz
         WHERE (contents #>> '{0,since}')::timestamptz < (SELECT min(n.since) FROM risk_alert.list_past_since n)
        ON CONFLICT DO NOTHING;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_list(text, jsonb, regrole) IS
    'internal: makes a list equal to a copy from _list_contents(), creating it if necessary';
REVOKE ALL ON FUNCTION risk_alert_internal._set_list(text, jsonb, regrole) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._shared_lists() RETURNS SETOF text
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT DISTINCT unnest(risk_alert_internal._lists_of(risk_alert_internal._definition(s.stream_id)))
          FROM risk_alert.stream s
         WHERE CASE WHEN s.epoch IS NOT NULL THEN risk_alert_internal._is_spread(s) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._shared_lists() IS
    'internal: the lists that published streams over several nodes use';
REVOKE ALL ON FUNCTION risk_alert_internal._shared_lists() FROM PUBLIC;

-- Local changes wait for this lock, so none is lost between reading the list and clearing its flag "modified".
CREATE FUNCTION risk_alert_internal._freeze_list(list_name text, wait bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._list_lock(list_name, wait);
    PERFORM FROM risk_alert.list l WHERE l.name = list_name FOR UPDATE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._freeze_list(text, bool) IS
    'internal: locks a list against all changes until the transaction ends';
REVOKE ALL ON FUNCTION risk_alert_internal._freeze_list(text, bool) FROM PUBLIC;

-- "checksum" is NULL unless the list has entries or removals that were not published.
CREATE FUNCTION risk_alert_internal._unpublished_state(list_name text, OUT epoch bigint, OUT checksum numeric)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT s.epoch,
           (SELECT COALESCE((SELECT sum(hashtextextended(format('%s %L', e.value, date_part('epoch', e.expires)), 0))
                               FROM risk_alert.list_entry e WHERE e.list_id = l.list_id),
                            CASE WHEN l.modified THEN 0 END)
              FROM risk_alert.list l WHERE l.name = list_name AND (l.modified OR s.epoch = 0))
      FROM risk_alert_internal._list_state(list_name) s
$$;
COMMENT ON FUNCTION risk_alert_internal._unpublished_state(text) IS
    'internal: a list''s epoch, and a checksum of its entries if it was changed on this node alone';
REVOKE ALL ON FUNCTION risk_alert_internal._unpublished_state(text) FROM PUBLIC;

-- Without "force", this node's list replaces the others only if it is up to date and no other node would lose changes
-- of its own.  Returns the list's epoch.
CREATE FUNCTION risk_alert_internal._share_list(list text, force bool) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    nodes text[] := risk_alert_internal._publish_lock_all('SELECT risk_alert_internal._freeze_list($1, $2::bool)', list);
    here record := risk_alert_internal._unpublished_state(list);
    there record;
    latest bigint;
    conflicts text;
    contents text;
    node text;
BEGIN
    SELECT max(s.epoch) AS epoch,
           string_agg(n.name, ', ' ORDER BY n.name) FILTER (
               WHERE s.epoch >= here.epoch AND s.checksum IS NOT NULL
                 AND s.checksum IS DISTINCT FROM here.checksum) AS conflicts
      INTO there
      FROM (SELECT u FROM unnest(nodes) u WHERE u <> own OFFSET 0) n (name),
           risk_alert.on_node(n.name, 'SELECT * FROM risk_alert_internal._unpublished_state($1)', ARRAY[list])
               s (epoch bigint, checksum numeric);
    latest := GREATEST(here.epoch, there.epoch);
    conflicts := CASE WHEN NOT force THEN there.conflicts END;
    IF conflicts IS NOT NULL THEN
        RAISE WARNING 'list "%" differs between the nodes', list USING
            DETAIL = format('It has changes that were made only on %s.', conflicts),
            HINT = format('SELECT risk_alert.publish_list(%L) -- on the node whose copy is right', list);
    END IF;
    IF NOT force AND (conflicts IS NOT NULL OR here.epoch < latest OR (latest > 0 AND here.checksum IS NULL)) THEN
        PERFORM risk_alert_internal._publish_list('catch up', list);
        RETURN latest;
    END IF;

    contents := risk_alert_internal._list_contents(list);
    FOREACH node IN ARRAY nodes LOOP
        PERFORM risk_alert_internal._publish_run(
            node, 'SELECT risk_alert_internal._adopt_list($1, $2::bigint, false, $3::jsonb)',
            list, (latest + 1)::text, CASE WHEN node <> own THEN contents END);
    END LOOP;
    RETURN latest + 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._share_list(text, bool) IS 'internal: gives all live nodes the same list';
REVOKE ALL ON FUNCTION risk_alert_internal._share_list(text, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert.publish_list(list text) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._not_null('list', list);
    PERFORM risk_alert_internal._publish_check();
    IF NOT EXISTS (SELECT FROM risk_alert.stat_lists l WHERE l.list = publish_list.list) THEN
        RAISE undefined_object USING MESSAGE = format('list "%s" does not exist', list),
            HINT = format('SELECT risk_alert.create_list(%L, cluster => true)', list);
    END IF;
    RETURN risk_alert_internal._share_list(list, true);
END
$$;
COMMENT ON FUNCTION risk_alert.publish_list(text) IS
    'replaces a list on all live nodes with this node''s copy, atomically at commit, and returns its new epoch';
REVOKE ALL ON FUNCTION risk_alert.publish_list(text) FROM PUBLIC;

CREATE VIEW risk_alert.stat_lists AS
    SELECT l.name AS list, NULLIF(p.epoch, 0) AS epoch, CASE WHEN p.epoch > 0 THEN l.modified END AS modified,
           l.name IN (SELECT risk_alert_internal._shared_lists()) AS shared
      FROM risk_alert.list l LEFT JOIN risk_alert.list_epoch p USING (name);
COMMENT ON VIEW risk_alert.stat_lists IS 'whether the lists of this node are those that were published';
COMMENT ON COLUMN risk_alert.stat_lists.list IS 'name of the list';
COMMENT ON COLUMN risk_alert.stat_lists.epoch IS 'number of cluster-wide changes of the list; NULL if there was none';
COMMENT ON COLUMN risk_alert.stat_lists.modified IS 'true if a cluster-wide list was also changed on this node alone';
COMMENT ON COLUMN risk_alert.stat_lists.shared IS 'true if a published stream over several nodes uses the list';
