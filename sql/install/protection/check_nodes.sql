-- Checks of view protection: do all nodes of a spread stream take part?

-- Reports problems with the other nodes of a stream.  The reason can quote an error message, so it is shown only to
-- readers who may see values.
CREATE FUNCTION risk_alert_internal._node_problems(reader name) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    features text;
BEGIN
    IF COALESCE(current_setting('risk_alert.node_name', true), '') = '' THEN
        RETURN;
    END IF;
    FOR s IN SELECT * FROM risk_alert.stream x WHERE risk_alert_internal._is_spread(x) LOOP
        SELECT string_agg(f.name, ', ' ORDER BY f.name) INTO features FROM risk_alert_internal._shared_features(s) f;
        CONTINUE WHEN features IS NULL;
        RETURN QUERY
            SELECT s.stream_id, 'removed_node', NULL, 'degraded', 'error', 'this node has been removed from the cluster',
                   format('These features lack the rows of the others, and their limits refuse all payments: %s.', features),
                   format('SELECT risk_alert.alter_stream(%L, scope => ''node'') -- if it is to work by itself; '
                          'otherwise stop it, or add it again and publish', s.name)
             WHERE EXISTS (SELECT FROM risk_alert.cluster_stream c WHERE c.stream_id = s.stream_id AND c.removed)
                OR risk_alert_internal._citus_kind(s.relation) IS NULL
                   AND EXISTS (SELECT FROM risk_alert_internal._node_troubles(s.stream_id) t WHERE t.kind = 'disowns');
        RETURN QUERY
            SELECT s.stream_id, 'node', t.node, 'degraded', 'error',
                   CASE t.kind WHEN 'down' THEN 'a node does not answer'
                               WHEN 'owner' THEN 'a node does not serve as an owner of shared entities'
                               ELSE 'this node cannot exchange rows with the others' END,
                   concat_ws(' ', format(CASE t.kind WHEN 'down' THEN 'These features may lack its rows: %s.'
                                         ELSE 'These features are slow, and hold no strict limit: %s.' END, features),
                             CASE WHEN risk_alert_internal._sees_values(s.relation, reader)
                                  THEN 'The reason: ' || t.reason END),
                   CASE t.kind WHEN 'down' THEN 'SELECT * FROM risk_alert.cluster_health'
                               WHEN 'owner' THEN format('SELECT risk_alert.publish_cluster(%L) -- if the nodes differ; '
                                                        'see also view cluster_health', s.name)
                               ELSE 'Increase max_worker_processes by two, and restart the server.' END
              FROM risk_alert_internal._node_troubles(s.stream_id) t WHERE t.kind <> 'disowns';
        RETURN QUERY
            SELECT s.stream_id, 'new_node', v.srvname::text, 'degraded', 'warning',
                   'a node was added after the stream was published',
                   format('These features do not count its rows: %s.', features),
                   format('SELECT risk_alert.publish_cluster(%L)', s.name)
              FROM risk_alert.cluster_stream c, risk_alert.nodes n JOIN pg_foreign_server v ON v.srvname = n.name
             WHERE c.stream_id = s.stream_id AND v.srvname <> ALL (c.members);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._node_problems(name) IS
    'internal: nodes whose rows are missing from the shared entities of a stream';
