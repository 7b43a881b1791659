-- The steps that add_node(), add_node_user() and remove_node() run on each node: changing its foreign servers, user
-- mappings and Paxos vote.  Every step can be repeated.  Only superusers may call them.

-- Returns the foreign servers that add_node() has created, which are marked by their VERSION.  They must also belong
-- to a superuser: any administrator can create a server with that mark, and must not be sent the passwords of the
-- other nodes.
CREATE FUNCTION risk_alert_internal._added_nodes() RETURNS text[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT s.srvname::text
                   FROM pg_foreign_server s
                   JOIN pg_foreign_data_wrapper w ON w.oid = s.srvfdw AND w.fdwname = 'risk_alert_node'
                   JOIN pg_roles r ON r.oid = s.srvowner AND r.rolsuper
                  WHERE s.srvversion = 'add_node' ORDER BY s.srvname)
$$;
COMMENT ON FUNCTION risk_alert_internal._added_nodes() IS 'internal: the nodes that add_node() has defined';

CREATE FUNCTION risk_alert_internal._options(options text[]) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(jsonb_object_agg(o.option_name, o.option_value), '{}') FROM pg_options_to_table(options) o
$$;
COMMENT ON FUNCTION risk_alert_internal._options(text[]) IS
    'internal: the options of a server or user mapping as an object';

-- Changes the options of a server or user mapping to the wanted ones.  An error is caught and raised again, because
-- its context would quote the statement with the password.
CREATE FUNCTION risk_alert_internal._set_options(object text, present text[], wanted jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET pg_stat_statements.track = 'none'
AS $$
DECLARE
    changes text;
    hint text;
BEGIN
    SELECT string_agg(CASE WHEN w.key IS NULL THEN format('DROP %I', p.option_name)
                           WHEN p.option_name IS NULL THEN format('ADD %I %L', w.key, w.value)
                           ELSE format('SET %I %L', w.key, w.value) END, ', ') INTO changes
      FROM pg_options_to_table(present) p FULL JOIN jsonb_each_text(wanted) w ON w.key = p.option_name
     WHERE w.value IS DISTINCT FROM p.option_value;
    IF changes IS NOT NULL THEN
        EXECUTE format('ALTER %s OPTIONS (%s)', object, changes);
    END IF;
EXCEPTION WHEN OTHERS OR query_canceled THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    RAISE USING ERRCODE = SQLSTATE, MESSAGE = split_part(SQLERRM, ': "', 1),
        DETAIL = format('The options of %s could not be set.', object),
        HINT = COALESCE(NULLIF(hint, ''), 'Repeat the call.');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_options(text, text[], jsonb) IS
    'internal: replaces the options of a server or user mapping';

CREATE FUNCTION risk_alert_internal._map_role(role_name text, node text, options jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    mapping text := format('USER MAPPING FOR %I SERVER %I', role_name, node);
    present text[];
BEGIN
    SELECT m.umoptions INTO present FROM pg_user_mappings m WHERE m.srvname = node AND m.usename = role_name;
    IF NOT FOUND THEN
        EXECUTE 'CREATE ' || mapping;
    END IF;
    PERFORM risk_alert_internal._set_options(mapping, present, options);
    EXECUTE format('GRANT USAGE ON FOREIGN SERVER %I TO %I', node, role_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._map_role(text, text, jsonb) IS
    'internal: gives a role USAGE and a user mapping for a node';

-- Creates or updates the foreign servers and user mappings of nodes.  "nodes" is {name: {server: options, owner:
-- options}}.  "users" is {role: options}, and applies to new servers only, so that access which was revoked stays
-- revoked.
CREATE FUNCTION risk_alert_internal._define_nodes(nodes jsonb, users jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    n record;
BEGIN
    FOR n IN SELECT e.key AS name, e.value, s.srvoptions, s.srvowner, w.fdwname
               FROM jsonb_each(nodes) e
               LEFT JOIN pg_foreign_server s ON s.srvname = e.key
               LEFT JOIN pg_foreign_data_wrapper w ON w.oid = s.srvfdw
    LOOP
        IF n.fdwname IS NULL THEN
            EXECUTE format('CREATE SERVER %I VERSION ''add_node'' FOREIGN DATA WRAPPER risk_alert_node', n.name);
            PERFORM risk_alert_internal._map_role(u.key, n.name, u.value)
               FROM jsonb_each(users) u JOIN pg_roles r ON r.rolname = u.key;
        ELSIF n.fdwname <> 'risk_alert_node' THEN
            RAISE duplicate_object USING MESSAGE = format('server "%s" exists and is not a node', n.name),
                DETAIL = format('It belongs to the foreign-data wrapper %I.', n.fdwname),
                HINT = format('ALTER SERVER %I RENAME TO %I', n.name, 'old_' || n.name);
        ELSIF n.name <> ALL (risk_alert_internal._added_nodes()) THEN
            EXECUTE format('ALTER SERVER %1$I OWNER TO CURRENT_USER; ALTER SERVER %1$I VERSION ''add_node''; '
                           'GRANT USAGE ON FOREIGN SERVER %1$I TO %2$s', n.name, n.srvowner::regrole);
        END IF;
        PERFORM risk_alert_internal._set_options(format('SERVER %I', n.name), n.srvoptions,
            (n.value -> 'server')
            || jsonb_strip_nulls(jsonb_build_object('weight', risk_alert_internal._option(n.srvoptions, 'weight'))));
        PERFORM risk_alert_internal._map_role(current_user, n.name, n.value -> 'owner');
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._define_nodes(jsonb, jsonb) IS
    'internal: creates or updates the servers and user mappings of nodes';

CREATE FUNCTION risk_alert_internal._drop_node(node text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = warning
AS $$
DECLARE
    leaving bool := node = current_setting('risk_alert.node_name');
    server text;
    id int;
BEGIN
    -- Mark the cluster-wide streams of a leaving node as removed.  Otherwise it would check shared limits against
    -- its own rows only.
    FOR id IN UPDATE risk_alert.cluster_stream c SET removed = true, members = risk_alert_internal._added_nodes()
               WHERE leaving AND c.scope = 'cluster' AND cardinality(risk_alert_internal._added_nodes()) > 1 RETURNING c.stream_id
    LOOP
        PERFORM risk_alert_internal._invalidate_stream(id);
    END LOOP;
    FOREACH server IN ARRAY risk_alert_internal._added_nodes() LOOP
        IF leaving OR server = node THEN
            EXECUTE format('DROP SERVER %I CASCADE', server);
        END IF;
    END LOOP;
    DELETE FROM risk_alert.paxos_admission WHERE leaving;
    UPDATE risk_alert.alert_range r SET retired = true WHERE r.node = _drop_node.node;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_node(text) IS
    'internal: drops the server of a node; on that node itself, the servers of all nodes';

-- Describes this node for add_node() and remove_node().  Member "vote" is its state as a Paxos acceptor: "has"
-- (admitted), "needs" (to be admitted), "none" (not an acceptor) or "cannot" (add_node() has not defined all
-- acceptors).
CREATE FUNCTION risk_alert_internal._node_state() RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    vote text;
BEGIN
    BEGIN
        vote := CASE WHEN current_setting('risk_alert.node_name') <> ALL (risk_alert_internal._paxos_acceptors())
                     THEN 'none'
                     WHEN risk_alert_internal._paxos_problem() IS NULL AND risk_alert_internal._paxos_identity()
                          = (SELECT a.acceptors FROM risk_alert.paxos_admission a) THEN 'has'
                     WHEN risk_alert_internal._paxos_acceptors() <@ risk_alert_internal._added_nodes() THEN 'needs'
                     ELSE 'cannot' END;
    EXCEPTION WHEN object_not_in_prerequisite_state THEN
        vote := 'cannot';       -- there are no acceptors, or too many
    END;
    RETURN jsonb_build_object('nodes', risk_alert_internal._added_nodes(), 'vote', vote,
        'voted', EXISTS (SELECT FROM risk_alert.paxos_acceptor),
        'in_doubt', (SELECT min(g.gid) FROM risk_alert.global_transactions g WHERE g.state = 'in doubt'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._node_state() IS
    'internal: what add_node() and remove_node() must know about this node';

CREATE FUNCTION risk_alert_internal._take_vote(at_once bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF at_once THEN
        PERFORM risk_alert_internal._paxos_import();
    END IF;
    PERFORM risk_alert.paxos_admit(force => at_once);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._take_vote(bool) IS
    'internal: paxos_admit() as the extension''s owner; at_once skips its waiting time, but still copies the votes';
