-- check_setup(), nodes that join or leave Citus

CREATE FUNCTION risk_alert_internal._check_citus_nodes() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert_internal._citus_triggers()) THEN
        RETURN;
    END IF;
    RETURN QUERY
    SELECT 'citus_deadlines', 'warning', 'citus.node_conninfo', 'the connections of Citus have no deadline',
           'If a node is cut off from the network, payments and queries that reach it hang for many minutes.',
           format('ALTER SYSTEM SET citus.node_conninfo = %L; SELECT pg_reload_conf() -- on every node',
                  c.value || ' keepalives_idle=5 keepalives_interval=1 tcp_user_timeout=10000')
      FROM current_setting('citus.node_conninfo', true) c (value) WHERE c.value !~ 'tcp_user_timeout';
    RETURN QUERY
    SELECT 'citus_new_node', 'warning', s.name, 'a new node has not been compared with the others yet',
           'If it is a clone, its alerts are in the queue twice. The worker keeps trying.',
           'SELECT risk_alert_internal._compare_new_citus_nodes() -- as a superuser; an error tells the cause'
      FROM risk_alert_internal._citus_servers() s WHERE s.is_new;
    RETURN QUERY
    SELECT 'citus_drained', 'warning', a.stream, 'this node is drained, but has open alerts',
           format('Removing the node takes %s alerts out of the queue.', count(*)),
           format('SELECT * FROM risk_alert.open_alerts WHERE stream = %L -- resolve them first', a.stream)
      FROM risk_alert.alert a
     WHERE a.status <> 'resolved'
       AND EXISTS (SELECT FROM pg_dist_node d JOIN pg_dist_local_group g USING (groupid)
                    WHERE groupid <> 0 AND d.noderole = 'primary' AND NOT d.shouldhaveshards
                      AND groupid NOT IN (SELECT p.groupid FROM pg_dist_placement p
                                            JOIN pg_dist_shard h USING (shardid)
                                            JOIN risk_alert_internal._citus_triggers() t
                                              ON t.relation = h.logicalrelid))
     GROUP BY a.stream;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_citus_nodes() IS 'internal: see check_setup()';
