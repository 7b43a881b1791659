-- Pages of a long list.  A query of list_entries or list_history sorts the whole list, since the planner cannot push
-- ORDER BY and LIMIT through their join.  These functions disable other plans than index scans, because the statistics
-- may be older than the list.

CREATE FUNCTION risk_alert.list_page(list text, start text DEFAULT NULL, max_rows int DEFAULT 100)
    RETURNS TABLE (list text, value text, expires timestamptz, note text, added_by name, added_at timestamptz)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 100
    SET search_path = pg_catalog, pg_temp
    SET enable_sort = off
    SET jit = off
AS $$
    SELECT $1, e.value, e.expires, e.note, e.added_by, e.added_at FROM risk_alert.list_entry e
     WHERE e.list_id = (SELECT l.list_id FROM risk_alert.list l WHERE l.name = $1) AND e.value >= COALESCE(start, '')
     ORDER BY e.value LIMIT max_rows
$$;
COMMENT ON FUNCTION risk_alert.list_page(text, text, int) IS
    'returns the values of a list in order, from `start` on, without reading the whole list';
REVOKE ALL ON FUNCTION risk_alert.list_page(text, text, int) FROM PUBLIC;

-- The WHERE clause and the collations keep the planner from choosing these small indexes to look up a value.
CREATE INDEX list_entry_latest ON risk_alert.list_entry (list_id, added_at) WHERE isfinite(added_at);
COMMENT ON INDEX risk_alert.list_entry_latest IS 'finds the latest entries of a list';
CREATE INDEX list_past_latest ON risk_alert.list_past (list COLLATE "C", added_at);
COMMENT ON INDEX risk_alert.list_past_latest IS 'finds the latest former entries of a list';
CREATE INDEX list_past_latest_removed ON risk_alert.list_past (list COLLATE "C", ended_at) WHERE removed_by IS NOT NULL;
COMMENT ON INDEX risk_alert.list_past_latest_removed IS 'finds the latest removals from a list';

CREATE FUNCTION risk_alert.latest_list_changes(list text)
    RETURNS TABLE (list text, value text, action text, changed_at timestamptz, changed_by name, expires timestamptz, note text)
    LANGUAGE sql STABLE STRICT PARALLEL SAFE SECURITY DEFINER ROWS 100
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_bitmapscan = off
    SET jit = off
AS $$
    (SELECT $1, e.value, 'added', e.added_at, e.added_by, e.expires, e.note FROM risk_alert.list_entry e
      WHERE e.list_id = (SELECT l.list_id FROM risk_alert.list l WHERE l.name = $1) AND isfinite(e.added_at)
      ORDER BY e.added_at DESC LIMIT 100)
    UNION ALL
    (SELECT $1, p.value, 'added', p.added_at, p.added_by::name, p.expires, p.note FROM risk_alert.list_past p
      WHERE p.list COLLATE "C" = $1 ORDER BY p.added_at DESC LIMIT 100)
    UNION ALL
    (SELECT $1, p.value, 'removed', p.ended_at, p.removed_by::name, NULL, NULL FROM risk_alert.list_past p
      WHERE p.list COLLATE "C" = $1 AND p.removed_by IS NOT NULL ORDER BY p.ended_at DESC LIMIT 100)
    ORDER BY 4 DESC, 2 LIMIT 100
$$;
COMMENT ON FUNCTION risk_alert.latest_list_changes(text) IS
    'returns the latest 100 rows of list_history for one list, without reading the whole list';
REVOKE ALL ON FUNCTION risk_alert.latest_list_changes(text) FROM PUBLIC;
