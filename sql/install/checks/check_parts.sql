-- Findings about global transactions and failovers, see src/cluster/recovery/part.c

CREATE FUNCTION risk_alert_internal._check_parts() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    node text := COALESCE(NULLIF(current_setting('risk_alert.node_name', true), ''), 'server');
    r record;
    slots text;
BEGIN
    -- Skip this on a standby, which only has copies of its primary's tables, and cannot settle anything
    IF pg_is_in_recovery() THEN
        RETURN;
    END IF;
    SELECT count(*) AS n, min(l.prepared_at) AS first, max(l.prepared_at) AS last INTO r
      FROM risk_alert.global_lost l WHERE l.settled_at IS NULL;
    IF r.n > 0 THEN
        RETURN NEXT ROW('lost_parts', 'error', node, 'this node has lost its part of global transactions that have committed',
            format('There are %s, from %s to %s. This server was promoted without the latest changes of its primary, or was restored.',
                   r.n, date_trunc('second', r.first), date_trunc('second', r.last)),
            'SELECT * FROM risk_alert.lost_parts WHERE settled_at IS NULL -- make up for each, then call risk_alert.settle_lost_part(gid, note)')::risk_alert_internal._finding;
    END IF;
    SELECT min(g.since) AS since, max(g.until) AS until INTO r FROM risk_alert.global_gap g;
    IF r.since IS NOT NULL THEN
        RETURN NEXT ROW('lost_parts_incomplete', 'warning', node,
            'this node may have lost parts of global transactions that lost_parts does not list',
            format('This server was promoted or restored. Transactions from %s to %s were older than '
                   'risk_alert.decision_retention when it compared with the other nodes.',
                   date_trunc('second', r.since), date_trunc('second', r.until) + interval '1 second'),
            'DELETE FROM risk_alert.global_gap -- after you have reconciled that period with the other nodes'
            )::risk_alert_internal._finding;
    END IF;
    SELECT string_agg(COALESCE(NULLIF(c.node, ''), 'the registers'), ', ' ORDER BY c.node = '', c.node) AS nodes,
           array_agg(c.node ORDER BY c.node) FILTER (WHERE c.node <> '') AS servers,
           bool_and(c.since IS NULL) FILTER (WHERE c.node <> '') AS answered,
           max(c.again_after) AS again_after INTO r
      FROM risk_alert.global_comparison c;
    IF r.answered THEN
        RETURN NEXT ROW('promotion', 'warning', node,
            'it is not known yet what this node has lost of global transactions',
            format('This server was promoted or restored. It compares with %s again after %s, '
                   'when the branches prepared there until then are finished.',
                   array_to_string(r.servers, ', '), date_trunc('second', r.again_after)),
            format('SELECT * FROM unnest(%L::text[]) node, risk_alert.on_node(node, '
                   '''SELECT gid, prepared FROM pg_prepared_xacts '
                   'WHERE database = current_database() AND starts_with(gid, $1)'', ARRAY[%L]) '
                   'b (branch text, prepared timestamptz) ORDER BY prepared '
                   '-- stat_recovery there says why a branch stays; a node that is gone for good: drop its server',
                   r.servers, 'ra:' || current_setting('risk_alert.cluster_name', true) || ':')
            )::risk_alert_internal._finding;
    ELSIF r.nodes IS NOT NULL THEN
        RETURN NEXT ROW('promotion', 'warning', node, 'it is not known yet what this node has lost of global transactions',
            format('This server was promoted or restored, and has not compared with %s yet.', r.nodes),
            'SELECT * FROM risk_alert.cluster_health WHERE level = ''error'' -- see stat_recovery, too; a node that is gone for good: drop its server')::risk_alert_internal._finding;
    END IF;

    IF NOT EXISTS (SELECT FROM risk_alert.global_part) AND NOT EXISTS (SELECT FROM risk_alert.global_commit)
       AND NOT EXISTS (SELECT FROM pg_foreign_server s JOIN pg_foreign_data_wrapper w ON w.oid = s.srvfdw
                        WHERE w.fdwname = 'risk_alert_node' AND s.srvname <> node
                          AND current_setting('risk_alert.node_name', true) <> '') THEN
        RETURN;
    END IF;
    SELECT string_agg(a.application_name, ', ' ORDER BY a.application_name) AS names,
           bool_or(a.sync_state IN ('sync', 'quorum')) AS synchronous,
           (SELECT s.reset_val FROM pg_settings s WHERE s.name = 'synchronous_commit') AS setting INTO r
      FROM pg_stat_replication a LEFT JOIN pg_replication_slots s ON s.active_pid = a.pid
     WHERE a.state IN ('streaming', 'catchup') AND s.slot_type IS DISTINCT FROM 'logical'
       AND a.application_name NOT IN ('pg_receivewal', 'pg_basebackup');
    -- a standby that is not connected shows only as an inactive slot
    SELECT string_agg(s.slot_name, ', ' ORDER BY s.slot_name) INTO slots
      FROM pg_replication_slots s WHERE s.slot_type = 'physical' AND NOT s.active;
    IF r.names IS NULL AND slots IS NULL AND current_setting('synchronous_standby_names') = '' THEN
        RETURN;
    END IF;
    IF NOT COALESCE(r.synchronous, current_setting('synchronous_standby_names') <> '') THEN
        RETURN NEXT ROW('asynchronous_standbys', 'warning', node, 'a failover can break global transactions apart',
            format('Standbys %s, and none is synchronous. One that is promoted may lack what other nodes have committed.',
                   COALESCE('(' || r.names || ') are attached', 'have slots (' || slots || ') but are not connected')),
            'ALTER SYSTEM SET synchronous_standby_names = ''*'' -- then SELECT pg_reload_conf(); with Patroni set synchronous_mode instead')::risk_alert_internal._finding;
    ELSIF r.setting IN ('off', 'local') THEN
        RETURN NEXT ROW('asynchronous_standbys', 'warning', node, 'a failover can break global transactions apart',
            format('synchronous_commit is %s, so COMMIT does not wait for the synchronous standby.', r.setting),
            'ALTER SYSTEM SET synchronous_commit = on -- then SELECT pg_reload_conf()')::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_parts() IS
    'internal: findings about parts of global transactions that were lost, or can be';
