-- Checks of view protection: do all nodes have the latest rules and lists?

CREATE FUNCTION risk_alert_internal._rules_are_stale() RETURNS bool
    LANGUAGE c VOLATILE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_rules_are_stale';
COMMENT ON FUNCTION risk_alert_internal._rules_are_stale() IS 'internal: may a publication have left this node out?';

CREATE FUNCTION risk_alert_internal._active_lists(of_stream int) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._lists_of(jsonb_build_object('rules', jsonb_agg(jsonb_build_object(
               'condition', r.condition, 'former_condition', r.former_condition))))
      FROM risk_alert.rule r WHERE (r.stream_id, r.status) = (of_stream, 'active')
$$;
COMMENT ON FUNCTION risk_alert_internal._active_lists(int) IS 'internal: the lists that the active rules of a stream name';

-- Reports the streams for which this node may lack the latest rules.  The choice of streams must agree with
-- src/rules/load/catalog/published.c.
CREATE FUNCTION risk_alert_internal._stale_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT risk_alert_internal._rules_are_stale() THEN
        RETURN;
    END IF;
    RETURN QUERY
        SELECT s.stream_id, 'stale_rules', NULL, 'degraded', 'error', 'this node may lack the latest rules or lists',
               'It has no session at the coordination service, or has not caught up with the other nodes. '
               'After risk_alert.stale_rules_grace, its screens apply on_failure to all rows.',
               'SELECT c.state, c.last_error, (SELECT r.last_error FROM risk_alert.stat_recovery r) AS catching_up '
               'FROM risk_alert.stat_coordination c'
          FROM risk_alert.stream s
         WHERE CASE WHEN s.epoch IS NOT NULL THEN true
                    WHEN EXISTS (SELECT FROM risk_alert.list_epoch) THEN risk_alert_internal._active_lists(s.stream_id) <> '{}' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._stale_problems() IS 'internal: the streams for which this node may lack a publication';

-- Could two definitions lead to different decisions?  New features, references and models are ignored: they matter
-- only once an active rule reads them, which shows as a change of that rule.
CREATE FUNCTION risk_alert_internal._decides_differently(published jsonb, present jsonb) RETURNS bool
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT published - parts <> present - parts
           OR jsonb_path_query_array(published, active) <> jsonb_path_query_array(present, active)
           OR NOT present @> (published - 'rules')
      FROM (VALUES ('{rules,features,references,models}'::text[], '$.*[*] ? (@.status == "active")'::jsonpath)) v (parts, active)
$$;
COMMENT ON FUNCTION risk_alert_internal._decides_differently(jsonb, jsonb) IS
    'internal: whether two definitions of a stream differ in more than drafts and shadow rules';

-- Reports changes of rules that the other nodes lack because they were not published.  For a stream over several
-- nodes, a thorough check reports every change, also one that no active rule depends on.
CREATE FUNCTION risk_alert_internal._unpublished_problems(thorough bool) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    has_peers CONSTANT bool := EXISTS (
        SELECT FROM pg_foreign_server v JOIN pg_foreign_data_wrapper w ON w.oid = v.srvfdw
         WHERE w.fdwname = 'risk_alert_node' AND v.srvname <> current_setting('risk_alert.node_name', true));
    spread CONSTANT int[] := ARRAY(SELECT s.stream_id FROM risk_alert.stream s WHERE thorough AND risk_alert_internal._is_spread(s));
BEGIN
    IF NOT has_peers AND spread = '{}' THEN
        RETURN;
    END IF;
    RETURN QUERY
        SELECT s.stream_id, 'unpublished', NULL, 'degraded', 'warning', 'the stream has changes that were not published',
               concat('Each node scores its rows with its own rules.', CASE WHEN s.stream_id = ANY (spread) THEN ' Drafts count too.' END),
               format('SELECT risk_alert.publish_cluster(%L)', s.name)
          FROM risk_alert.stream s
         WHERE CASE WHEN s.epoch_version = s.version THEN false
                    WHEN s.stream_id = ANY (spread) THEN true
                    WHEN NOT has_peers THEN false
                    WHEN s.epoch IS NULL
                    THEN risk_alert_internal._is_spread(s)
                         AND EXISTS (SELECT FROM risk_alert.rule r WHERE (r.stream_id, r.status) = (s.stream_id, 'active'))
                    ELSE (SELECT risk_alert_internal._decides_differently(p.definition, risk_alert_internal._definition(s.stream_id))
                            FROM risk_alert.rule_set p WHERE (p.stream_id, p.version) = (s.stream_id, s.epoch_version)) END;
    RETURN QUERY
        SELECT CASE WHEN s.stream_id <> ALL (spread) THEN s.stream_id END, 'unpublished_list', l.name::text, 'degraded', 'warning',
               'the list has changes that were not published',
               format('Other nodes score the rows of stream "%s" with their own copies of it.', s.name),
               format('SELECT risk_alert.publish_list(%L) -- on the node whose copy is right', l.name)
          FROM risk_alert.list l LEFT JOIN risk_alert.list_epoch p USING (name), risk_alert.stream s
         WHERE CASE WHEN p.epoch > 0 AND NOT l.modified THEN false
                    WHEN s.stream_id = ANY (spread)
                    THEN l.name = ANY (risk_alert_internal._lists_of(risk_alert_internal._definition(s.stream_id)))
                         AND (p.epoch > 0 OR l.name IN (SELECT risk_alert_internal._shared_lists()))
                    WHEN p.epoch > 0 AND has_peers THEN l.name = ANY (risk_alert_internal._active_lists(s.stream_id)) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._unpublished_problems(bool) IS
    'internal: changes of active rules and of their lists that only this node has';
