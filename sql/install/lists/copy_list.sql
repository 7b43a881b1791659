-- Copying a whole list, with its history, to other nodes.  Single changes are published by cluster/publish.sql.
--
-- A copy is a JSON object with the list's "entries", their "past" versions, and the time "since" which those are known.

CREATE FUNCTION risk_alert_internal._list_contents(list_name text) RETURNS jsonb
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
AS $$
    SELECT jsonb_build_object('entries', COALESCE(c.entries, '[]'), 'past', COALESCE(h.past, '[]'),
                              'since', (SELECT min(n.since) FROM risk_alert.list_past_since n))
      FROM (SELECT jsonb_agg(jsonb_build_object('value', e.value, 'expires', e.expires, 'note', e.note,
                                                'added_by', e.added_by, 'added_at', e.added_at))
              FROM risk_alert.list l JOIN risk_alert.list_entry e USING (list_id)
             WHERE l.name = list_name) c (entries),
           (SELECT jsonb_agg(to_jsonb(p) - 'list')
              FROM (SELECT * FROM risk_alert.list_past p WHERE p.list = list_name
                     ORDER BY p.ended_at DESC LIMIT 100000) p) h (past)
$$;
COMMENT ON FUNCTION risk_alert_internal._list_contents(text) IS
    'internal: a copy of a list: its entries, and the latest 100,000 of their earlier versions';

-- Replaces a list's entries by a copy from another node.  The history is merged, so that the audit trail keeps
-- changes that were made on this node alone.  All nodes record a cluster-wide change with the same time, so a version
-- of an entry is identified by its value and the time when it was added.
CREATE FUNCTION risk_alert_internal._set_list(list_name text, contents jsonb, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET work_mem = '64MB'
    SET enable_nestloop = off       -- the planner does not know the length of the arrays
    SET jit = off
AS $$
DECLARE
    id int;
    past jsonb := contents -> 'past';
    entries jsonb := contents -> 'entries';
BEGIN
    IF entries IS NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the copy of list "%s" comes from another version of risk_alert', list_name),
            DETAIL = 'Publishing needs the same version on all nodes.',
            HINT = 'SELECT * FROM risk_alert.cluster_health';
    END IF;
    INSERT INTO risk_alert.list (name, owner) VALUES (risk_alert_internal._label('list', list_name), caller)
        ON CONFLICT (name) DO NOTHING;
    id := risk_alert_internal._find_list(list_name);

    -- End the local entries that the source has removed, changed or added again, at the source's times
    WITH outdated AS (
        SELECT e.value, COALESCE(p.ended_at, now()) AS ended_at,
               CASE WHEN p.value IS NOT NULL THEN p.removed_by
                    WHEN c.value IS NULL THEN pg_get_userbyid(caller)::text END AS removed_by
          FROM risk_alert.list_entry e
          LEFT JOIN jsonb_to_recordset(entries) c (value text, expires timestamptz, note text, added_at timestamptz)
                 ON c.value = e.value
          LEFT JOIN (SELECT DISTINCT ON (v.value, v.added_at) v.*
                       FROM jsonb_populate_recordset(NULL::risk_alert.list_past, past) v
                      ORDER BY v.value, v.added_at, v.ended_at DESC) p ON (p.value, p.added_at) = (e.value, e.added_at)
         WHERE e.list_id = id AND (c.added_at, c.expires, c.note) IS DISTINCT FROM (e.added_at, e.expires, e.note)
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
                            WHERE o.list = list_name
                              AND (o.value, o.added_at, o.ended_at) = (p.value, p.added_at, p.ended_at));
    INSERT INTO risk_alert.list_entry (list_id, value, expires, note, added_by, added_at)
        SELECT id, c.value, c.expires, c.note, c.added_by, c.added_at
          FROM jsonb_to_recordset(entries) c (value text, expires timestamptz, note text, added_by name,
                                              added_at timestamptz)
        ON CONFLICT (list_id, value) DO NOTHING;

    -- Adopt the source's start of history if it is earlier, because an entry from before that start counts as
    -- always listed
    INSERT INTO risk_alert.list_past_since
        SELECT (contents ->> 'since')::timestamptz
         WHERE (contents ->> 'since')::timestamptz < (SELECT min(n.since) FROM risk_alert.list_past_since n)
        ON CONFLICT DO NOTHING;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_list(text, jsonb, regrole) IS
    'internal: makes a list equal to a copy from _list_contents(), creating it if necessary';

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

-- Locks a list for publication.  Local changes wait for this lock, so none is lost between reading the list and
-- clearing its flag "modified".  Getting the lock times out, because a local change may in turn be waiting for this
-- publication on another node.
CREATE FUNCTION risk_alert_internal._freeze_list(list_name text, wait bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    before text := current_setting('lock_timeout');
    id int;
BEGIN
    PERFORM risk_alert_internal._list_lock(list_name, wait);
    BEGIN
        PERFORM set_config('lock_timeout', '2s', true);
        SELECT l.list_id INTO id FROM risk_alert.list l WHERE l.name = list_name FOR UPDATE;
        PERFORM set_config('lock_timeout', before, true);
    EXCEPTION WHEN lock_not_available THEN
        RAISE lock_not_available USING MESSAGE = format('cannot publish list "%s" while it is being changed', list_name),
            DETAIL = format('A transaction on node "%s" has changed it.', current_setting('risk_alert.node_name')),
            HINT = 'Try again when that transaction has ended.';
    END;
    PERFORM risk_alert_internal._check_entries(id, NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._freeze_list(text, bool) IS
    'internal: locks a list against all changes until the transaction ends';

-- A list has unpublished changes if it was modified since its last publication, or never published.
CREATE FUNCTION risk_alert_internal._is_unpublished(list_name text) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.list l LEFT JOIN risk_alert.list_epoch p USING (name)
                    WHERE l.name = list_name AND (l.modified OR COALESCE(p.epoch, 0) = 0))
$$;
COMMENT ON FUNCTION risk_alert_internal._is_unpublished(text) IS
    'internal: does a list have changes that were made on this node alone?';

CREATE FUNCTION risk_alert_internal._list_checksum(list_name text) RETURNS numeric
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(sum(hashtextextended(format('%L %L %L', e.value, extract(epoch FROM e.expires), e.note), 0)), 0)
      FROM risk_alert.list l JOIN risk_alert.list_entry e USING (list_id) WHERE l.name = list_name
$$;
COMMENT ON FUNCTION risk_alert_internal._list_checksum(text) IS 'internal: a checksum of a list''s entries';

-- Describes this node's copy of a list, for comparison with another node's.  "descends" is true if this copy's history
-- includes the other's latest change.  Epochs cannot show that, because a node that was removed from the cluster goes
-- on incrementing its own.
CREATE FUNCTION risk_alert_internal._list_status(list_name text, other_change timestamptz) RETURNS jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_build_object(
               'epoch', (risk_alert_internal._list_state(list_name)).epoch,
               'unpublished', risk_alert_internal._is_unpublished(list_name),
               'checksum', risk_alert_internal._list_checksum(list_name),
               'last_change', max(h.changed_at),
               'descends', other_change IS NULL OR bool_or(h.changed_at = other_change) IS TRUE)
      FROM risk_alert.list_history h WHERE h.list = list_name
$$;
COMMENT ON FUNCTION risk_alert_internal._list_status(text, timestamptz) IS
    'internal: what is needed to compare this node''s copy of a list with another';

CREATE FUNCTION risk_alert_internal._status_on(node text, list text, other_change text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF node = current_setting('risk_alert.node_name') THEN
        RETURN risk_alert_internal._list_status(list, other_change::timestamptz);
    END IF;
    RETURN (SELECT a.answer FROM risk_alert_internal._ask_nodes(
                ARRAY[node], format('SELECT risk_alert_internal._list_status(%L, %L)', list, other_change), 3000, 600000) a);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._status_on(text, text, text) IS
    'internal: _list_status() on a node; NULL if the node does not answer';

CREATE FUNCTION risk_alert_internal._losing_nodes(list text, source text, nodes text[]) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    winner jsonb := risk_alert_internal._status_on(source, list, NULL);
    other jsonb;
    node text;
    losing text;
BEGIN
    FOREACH node IN ARRAY array_remove(nodes, source) LOOP
        other := risk_alert_internal._status_on(node, list, NULL);
        CONTINUE WHEN (other -> 'checksum' <> winner -> 'checksum') IS NOT TRUE
                   OR (other -> 'epoch' = '0' AND other -> 'checksum' = '0');
        IF (other -> 'unpublished')::bool
           OR (other -> 'epoch' = winner -> 'epoch' AND NOT (winner -> 'unpublished')::bool)
           OR NOT (risk_alert_internal._status_on(source, list, other ->> 'last_change') -> 'descends')::bool THEN
            losing := concat_ws(', ', losing, node);
        END IF;
    END LOOP;
    RETURN losing;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._losing_nodes(text, text, text[]) IS
    'internal: the nodes that would lose changes of their own if they got the source''s copy of a list; NULL if none';

CREATE FUNCTION risk_alert_internal._warn_of_losses(list text, source text, nodes text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    losing text := risk_alert_internal._losing_nodes(list, source, nodes);
BEGIN
    IF losing IS NOT NULL THEN
        RAISE WARNING 'changes of list "%" on % are discarded', list, losing
            USING DETAIL = format('The list is replaced with that of node %s.', source),
                  HINT = format('SELECT * FROM risk_alert.list_history WHERE list = %L -- on those nodes', list);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_losses(text, text, text[]) IS
    'internal: warns if the source''s copy of a list discards changes on these nodes';

CREATE FUNCTION risk_alert_internal._share_list(list text, force bool) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    sends bool := force OR risk_alert_internal._is_unpublished(list);
    nodes text[] := risk_alert_internal._publish_lock_all(
        CASE WHEN sends THEN 'SELECT risk_alert_internal._freeze_list($1, $2::bool)'
             ELSE 'SELECT risk_alert_internal._list_lock($1, $2::bool)' END, list);
    latest bigint := (risk_alert_internal._list_state(list)).epoch;
    newest text := own;
    epoch bigint;
    losing text;
    contents text;
    node text;
BEGIN
    FOREACH node IN ARRAY array_remove(nodes, own) LOOP
        SELECT s.epoch INTO epoch
          FROM risk_alert.on_node(node, 'SELECT (risk_alert_internal._list_state($1)).epoch', ARRAY[list]) s (epoch bigint);
        IF epoch > latest THEN
            latest := epoch;
            newest := node;
        END IF;
    END LOOP;

    IF force THEN
        PERFORM risk_alert_internal._warn_of_losses(list, own, nodes);
    ELSE
        losing := risk_alert_internal._losing_nodes(list, newest, nodes);
        IF losing IS NOT NULL THEN
            RAISE WARNING 'list "%" differs between the nodes, and is not published', list USING
                DETAIL = format('The copy of %s would discard changes on %s.', newest, losing),
                HINT = format('SELECT risk_alert.publish_list(%L) -- on the node whose copy is right', list);
            RETURN latest;
        ELSIF NOT sends OR newest <> own THEN
            PERFORM risk_alert_internal._publish_list('catch up', list);
            RETURN latest;
        END IF;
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
COMMENT ON FUNCTION risk_alert_internal._share_list(text, bool) IS
    'internal: gives all live nodes the same list, and returns its epoch; without force, only warns if a node would '
    'lose changes of its own';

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
           l.name IN (SELECT risk_alert_internal._shared_lists()) AS shared,
           CASE WHEN p.epoch > 0 AND risk_alert_internal._sees_values(0, current_user)
                THEN risk_alert_internal._list_checksum(l.name) END AS checksum
      FROM risk_alert.list l LEFT JOIN risk_alert.list_epoch p USING (name);
COMMENT ON VIEW risk_alert.stat_lists IS 'whether the lists of this node are those that were published';
COMMENT ON COLUMN risk_alert.stat_lists.list IS 'name of the list';
COMMENT ON COLUMN risk_alert.stat_lists.epoch IS 'number of cluster-wide changes of the list; NULL if there was none';
COMMENT ON COLUMN risk_alert.stat_lists.modified IS 'true if a cluster-wide list was also changed on this node alone';
COMMENT ON COLUMN risk_alert.stat_lists.shared IS 'true if a published stream over several nodes uses the list';
COMMENT ON COLUMN risk_alert.stat_lists.checksum IS
    'checksum of the entries of a cluster-wide list; NULL for roles that may not read them';
