-- Nodes that join or leave Citus.  The coordinator runs these functions; see src/scale/citus_sync.c.

-- Checks whether new nodes, whose servers _sync_citus_nodes() has given the VERSION 'new', are clones, and drops what
-- they have copied.  Only lower groups can be originals, since a clone is younger.  Timers are dropped before alerts,
-- because one that expires meanwhile raises an alert on both nodes.
CREATE FUNCTION risk_alert_internal._compare_new_citus_nodes() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_ddl_propagation = off
AS $$
DECLARE
    n record;
    original text;
BEGIN
    FOR n IN SELECT s.* FROM risk_alert_internal._citus_servers() s WHERE s.is_new ORDER BY s.groupid LOOP
        FOR original IN SELECT DISTINCT c.original FROM risk_alert_internal._copied_streams(n.name,
            ARRAY(SELECT s.name FROM risk_alert_internal._citus_servers() s WHERE s.groupid < n.groupid)) c
        LOOP
            PERFORM risk_alert_internal._node_step(n.name,
                                                   format('risk_alert_internal._use_alert_range(%s)', n.groupid));
            PERFORM risk_alert_internal._drop_copies(n.name, original, '_drop_copied_timers');
            PERFORM risk_alert_internal._drop_copies(n.name, original, '_drop_copied_alerts');
        END LOOP;
        EXECUTE format('ALTER SERVER %I VERSION NULL', n.name);
    END LOOP;
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._compare_new_citus_nodes() IS
    'internal: has new nodes of Citus that are clones drop what their originals have too';

CREATE FUNCTION risk_alert_internal._citus_servers(OUT name text, OUT groupid int, OUT is_new bool) RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT s.srvname::text, o.option_value::int, s.srvversion IS NOT DISTINCT FROM 'new'
      FROM pg_foreign_server s JOIN pg_foreign_data_wrapper w ON w.oid = s.srvfdw, pg_options_to_table(s.srvoptions) o
     WHERE w.fdwname = 'risk_alert_node' AND o.option_name = 'citus_group'
$$;
COMMENT ON FUNCTION risk_alert_internal._citus_servers() IS 'internal: the foreign servers of the nodes of Citus';

-- Moves the timers of delayed rules to another node.  Any node can evaluate them, since it reads the row from its
-- shard.  Each batch is stored on the target before it is deleted, so a failure loses none.
CREATE FUNCTION risk_alert_internal._move_timers(stream text, source text, target text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    portion text;
BEGIN
    LOOP
        SELECT t.timers INTO portion FROM risk_alert.on_node(source, $q$
            SELECT pg_catalog.jsonb_agg(t)
              FROM (SELECT w.* FROM risk_alert.timer w JOIN risk_alert.stream s USING (stream_id)
                     WHERE s.name = $1 AND w.waited >= 0 LIMIT 10000) t$q$, ARRAY[stream]) t (timers text);
        EXIT WHEN portion IS NULL;
        PERFORM FROM risk_alert.on_node(target, $q$
            WITH added AS (
                INSERT INTO risk_alert.timer
                SELECT (SELECT stream_id FROM risk_alert_internal._find_stream($1)), waited, event_time, event_id, key
                  FROM pg_catalog.jsonb_populate_recordset(NULL::risk_alert.timer, $2) ON CONFLICT DO NOTHING)
            SELECT risk_alert_internal._invalidate_stream(stream_id) FROM risk_alert_internal._find_stream($1)$q$,
            ARRAY[stream, portion]) t (nothing text);
        PERFORM FROM risk_alert.on_node(source, $q$
            DELETE FROM risk_alert.timer w USING pg_catalog.jsonb_populate_recordset(NULL::risk_alert.timer, $1) p
             WHERE (w.stream_id, w.waited, w.event_time, w.event_id) = (p.stream_id, p.waited, p.event_time, p.event_id)
            RETURNING 1$q$, ARRAY[portion]) t (one int);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._move_timers(text, text, text) IS
    'internal: moves the running waits of a distributed table to another node';

-- Drains the nodes that Citus removes or disables, and moves the timers of removed ones; a disabled node keeps its
-- shards and so its timers.  It runs before the change of pg_dist_node commits, while the node still has its foreign
-- server.  Errors become warnings, so that they do not keep Citus from removing the node.
CREATE FUNCTION risk_alert_internal._release_citus_nodes() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    n record;
    problem text;
BEGIN
    FOR n IN SELECT s.name, d.groupid IS NULL AS removed
               FROM risk_alert_internal._citus_servers() s
               LEFT JOIN pg_dist_node d ON d.groupid = s.groupid AND d.noderole = 'primary'
              WHERE d.isactive IS NOT TRUE AND s.groupid <> 0
    LOOP
        SELECT a.error INTO problem FROM risk_alert_internal._ask_nodes(
            ARRAY[n.name], $q$SELECT risk_alert.drain('10 seconds')$q$, 3000, 15000) a;
        IF problem IS NULL THEN
            BEGIN
                PERFORM risk_alert_internal._move_timers(t.name, n.name, t.target)
                   FROM (SELECT s.name::text, min(v.name) AS target
                           FROM risk_alert.stream s JOIN pg_dist_shard h ON h.logicalrelid = s.relation
                           JOIN pg_dist_placement p USING (shardid)
                           JOIN risk_alert_internal._citus_servers() v USING (groupid)
                          WHERE n.removed AND risk_alert_internal._is_spread(s) GROUP BY s.name) t;
                PERFORM risk_alert_internal._warn_of_removal(n.name);
            EXCEPTION WHEN OTHERS THEN
                problem := SQLERRM;
            END;
        END IF;
        PERFORM risk_alert_internal._warn_of_unknown_losses(n.name, problem) WHERE problem IS NOT NULL;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._release_citus_nodes() IS
    'internal: moves the waits of nodes that leave Citus, and names what stays on them';
