-- add_node(), add_node_user() and remove_node(): setting up a cluster from one of its nodes.
--
-- They cannot be global transactions, since those need what they set up.  So they check all nodes first, and then run
-- repeatable steps (node_servers.sql), which commit on each other node separately.
--
-- Passwords travel as parameters only.  The caller's own statement may contain one as well.  An error is logged before
-- a function's SET clauses are undone, so log_min_error_statement keeps that statement out of the log.

CREATE FUNCTION risk_alert_internal._parse_conninfo(conninfo text, OUT keyword text, OUT value text)
    RETURNS SETOF record
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE ROWS 5 AS 'MODULE_PATHNAME', 'ra_parse_conninfo';
COMMENT ON FUNCTION risk_alert_internal._parse_conninfo(text) IS 'internal: the options of a connection string';

-- Makes a foreign server's options demand verified TLS, unless all its hosts are Unix sockets or loopback addresses.
-- console/tls.c has the same rule.
CREATE FUNCTION risk_alert_internal._with_verified_tls(options jsonb) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM string_to_table(concat_ws(',', options ->> 'host', options ->> 'hostaddr'), ',') host
                    WHERE host !~* '^([/@].*|localhost|127(\.[0-9]{1,3}){3}|::1|)$') THEN
        RETURN options;
    ELSIF options ->> 'sslmode' <> 'verify-full' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'this sslmode is not safe for a node on another host',
            DETAIL = 'Whoever can pose as that node would get the password and the rows.',
            HINT = 'Use sslmode=verify-full, and name the certificate authority''s file with sslrootcert.';
    END IF;

    -- libpq prefers GSSAPI encryption, and then ignores sslmode
    RETURN options || '{"sslmode": "verify-full", "gssencmode": "disable"}';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_verified_tls(jsonb) IS
    'internal: requires verified TLS for a node on another host';

CREATE FUNCTION risk_alert_internal._node_step(node text, sql text, argument jsonb DEFAULT NULL) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    result text;
BEGIN
    sql := format('SELECT (%s)::text FROM (SELECT $1::jsonb) a (argument)', sql);
    IF node = current_setting('risk_alert.node_name') THEN
        EXECUTE sql INTO result USING argument;
        RETURN result;
    END IF;
    PERFORM FROM risk_alert.on_node(node,
        $q$SELECT pg_catalog.set_config('log_parameter_max_length', '0', false),
                  pg_catalog.set_config('log_parameter_max_length_on_error', '0', false)$q$) t (a text, b text);
    RETURN (SELECT t.r FROM risk_alert.on_node(node, sql, ARRAY[argument::text]) t (r text));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._node_step(text, text, jsonb) IS
    'internal: evaluates an expression on a node, without logging its argument there';

-- Returns {node: state}.  Nodes in "optional" are left out if they do not answer.
CREATE FUNCTION risk_alert_internal._node_states(nodes text[], optional text[], changing bool) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    states jsonb := '{}';
    a record;
BEGIN
    FOR a IN SELECT n.node, n.error, n.answer::jsonb AS state
               FROM risk_alert_internal._ask_nodes(nodes, 'SELECT risk_alert_internal._node_state()', 10000, 30000) n
    LOOP
        IF a.error IS NOT NULL AND a.node = ANY (optional) THEN
            RAISE WARNING 'node "%" does not answer, and keeps its foreign servers', a.node USING DETAIL = a.error;
        ELSIF a.error IS NOT NULL THEN
            RAISE connection_exception USING MESSAGE = format('node "%s" does not answer', a.node), DETAIL = a.error,
                HINT = format('SELECT risk_alert.remove_node(%L, force => true) -- if it is gone for good', a.node);
        ELSIF changing AND a.state ->> 'in_doubt' IS NOT NULL THEN
            RAISE object_in_use USING MESSAGE = format('a global transaction is in doubt on node "%s"', a.node),
                DETAIL = format('The set of nodes cannot change until %s is finished.', a.state ->> 'in_doubt'),
                HINT = 'SELECT * FROM risk_alert.global_transactions -- on that node';
        ELSE
            states := states || jsonb_build_object(a.node, a.state);
        END IF;
    END LOOP;
    RETURN states;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._node_states(text[], text[], bool) IS
    'internal: checks that nodes answer and, if the set of nodes is changing, that nothing is in doubt';

-- Admits the nodes that need it as Paxos acceptors.  The set of acceptors changes by one node, so its old and new
-- majorities overlap.  paxos_admit() normally waits for proposals that rely on lost votes; the wait is skipped if no
-- acceptor of the new set has voted yet.  This node comes last, since its admission is the only one that an error
-- rolls back.
CREATE FUNCTION risk_alert_internal._give_votes(nodes text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    states jsonb := risk_alert_internal._node_states(nodes, '{}', false);
    at_once bool := NOT states @? '$.* ? (@.vote == "has" && @.voted == true)';
    n record;
BEGIN
    FOR n IN SELECT * FROM jsonb_each(states) s ORDER BY s.key = current_setting('risk_alert.node_name'), s.key LOOP
        IF n.value ->> 'vote' = 'needs' THEN
            PERFORM risk_alert_internal._node_step(n.key, 'risk_alert_internal._take_vote(argument::bool)',
                                                   to_jsonb(at_once));
        ELSIF n.value ->> 'vote' = 'cannot'
              AND ((n.value -> 'voted')::bool OR current_setting('risk_alert.commit_register') = 'paxos') THEN
            RAISE WARNING 'node "%" has no vote in the Paxos register yet', n.key USING
                DETAIL = 'Some acceptors have not been added with add_node(), or there are too many.',
                HINT = 'Add the remaining nodes, or set risk_alert.paxos_acceptors and repeat the call.';
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._give_votes(text[]) IS
    'internal: admits those of the nodes that are Paxos acceptors and have no vote';

-- Checks that a node can be reached and is fit to join.  It connects even if that is this node, since the other
-- nodes will use the same address.
CREATE FUNCTION risk_alert_internal._check_new_node(node text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own bool := node = current_setting('risk_alert.node_name');
    there record;
    detail text;
    absent text;
BEGIN
    BEGIN
        SELECT * INTO there
          FROM risk_alert.on_node(node, $q$SELECT current_user, pg_catalog.current_setting('is_superuser'),
                                                  pg_catalog.current_database()$q$) t (role text, super bool, db text);
    EXCEPTION WHEN connection_exception OR object_not_in_prerequisite_state THEN
        GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
        RAISE USING ERRCODE = SQLSTATE, MESSAGE = SQLERRM, DETAIL = detail,
            HINT = 'Check the connection string, and that server''s pg_hba.conf, node_name and cluster_name.';
    END;
    IF NOT there.super THEN
        RAISE insufficient_privilege USING MESSAGE = format('role "%s" is no superuser on node "%s"', there.role, node),
            DETAIL = 'Only a superuser can create the user mappings of the extension''s owner.',
            HINT = 'Name a superuser in the connection string.';
    ELSIF own AND there.db <> current_database() THEN
        RAISE invalid_parameter_value USING MESSAGE = 'the connection string of this node leads to another database',
            DETAIL = format('It leads to "%s".', there.db), HINT = format('Use dbname=%s.', current_database());
    END IF;
    PERFORM FROM risk_alert.on_node(node,
        $q$SELECT 1 FROM pg_catalog.pg_extension WHERE extname = 'risk_alert'$q$) t (one int);
    IF NOT FOUND AND NOT own THEN
        RAISE undefined_object USING MESSAGE = format('node "%s" does not have the extension', node),
            DETAIL = format('It is missing in database "%s".', there.db),
            HINT = 'CREATE EXTENSION risk_alert -- on that node';
    END IF;
    SELECT s.table_name INTO absent FROM risk_alert.streams s
     WHERE CASE WHEN s.scope = 'cluster' AND NOT own
                THEN (SELECT t.name IS NULL
                        FROM risk_alert.on_node(node, 'SELECT pg_catalog.to_regclass($1)', ARRAY[s.table_name])
                             t (name text)) END;
    IF FOUND THEN
        RAISE undefined_table USING MESSAGE = format('node "%s" does not have table %s', node, absent),
            DETAIL = 'Its stream has the scope cluster, so features would read it there at once.',
            HINT = 'Create the table and its indexes on that node first.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_new_node(text) IS
    'internal: checks the connection to a new node';

CREATE FUNCTION risk_alert.add_node(name text, conninfo text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET log_min_error_statement = panic
    SET log_parameter_max_length_on_error = 0
AS $$
DECLARE
    credentials CONSTANT text[] := '{user,password,passfile,sslcert,sslkey,sslpassword}';
    own text := current_setting('risk_alert.node_name', true);
    is_new bool := NOT EXISTS (SELECT FROM pg_foreign_server s WHERE s.srvname = name);
    nodes text[];
    definitions jsonb;
    users jsonb;
    originals text[] := '{}';
    copied record;
    other text;
    problem text;
BEGIN
    PERFORM risk_alert_internal._not_null('name,conninfo', name, left(conninfo, 0));
    IF to_regclass('pg_catalog.pg_dist_node') IS NOT NULL THEN
        IF EXISTS (SELECT FROM pg_catalog.pg_dist_node) THEN
            RAISE feature_not_supported USING MESSAGE = 'the nodes of this database are managed by Citus',
                DETAIL = 'They are taken from pg_dist_node.', HINT = 'Add the node with citus_add_node().';
        END IF;
    END IF;
    IF COALESCE(own, '') = '' THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'this server has no node name',
            DETAIL = 'Every node of a cluster needs one.', HINT = 'Set risk_alert.node_name, and restart the server.';
    ELSIF name !~ '^[^=:[:space:]]+$' OR octet_length(name) > 63 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'invalid node name',
            DETAIL = 'The first argument must be the name that the node has in its settings.',
            HINT = 'SHOW risk_alert.node_name -- on that node';
    END IF;
    LOCK TABLE risk_alert.alert_range IN SHARE UPDATE EXCLUSIVE MODE;       -- one call at a time

    -- Define the node on this server.  It also gets mappings for the roles of add_node_user(), which are recognized
    -- by a mapping that logs in to this node under the role's own name.
    SELECT jsonb_object_agg(m.usename, o.options) INTO users
      FROM pg_user_mappings m CROSS JOIN risk_alert_internal._options(m.umoptions) o (options)
     WHERE m.srvname = own AND own = ANY (risk_alert_internal._added_nodes()) AND m.usename <> current_user
       AND o.options - 'password' = jsonb_build_object('user', m.usename)
       AND m.umuser <> 0 AND has_server_privilege(m.umuser, m.srvid, 'USAGE');
    SELECT jsonb_build_object(
               'server', jsonb_build_object('dbname', current_database(), 'node_name', name)
                         || COALESCE(jsonb_object_agg(c.keyword, c.value) - credentials, '{}'),
               'owner', jsonb_build_object('user', current_user)
                        || COALESCE(jsonb_object_agg(c.keyword, c.value) FILTER (WHERE c.keyword = ANY (credentials)),
                                    '{}'))
      INTO definitions FROM risk_alert_internal._parse_conninfo(conninfo) c;
    IF NOT definitions -> 'server' ?| '{host,hostaddr}' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'the connection string names no host',
            DETAIL = 'All nodes will connect with this string.', HINT = 'Add a host that they can reach.';
    END IF;
    definitions := jsonb_set(definitions, '{server}', risk_alert_internal._with_verified_tls(definitions -> 'server'));
    users := COALESCE(users, '{}');
    PERFORM risk_alert_internal._define_nodes(jsonb_build_object(name, definitions), users);
    PERFORM risk_alert_internal._check_new_node(name);

    -- Check all nodes, then copy the definitions to them
    nodes := risk_alert_internal._added_nodes();
    SELECT s.key, k.node INTO other, problem
      FROM jsonb_each(risk_alert_internal._node_states(nodes, '{}', is_new)) s
     CROSS JOIN jsonb_array_elements_text(s.value -> 'nodes') k (node)
     WHERE k.node <> ALL (nodes) AND NOT s.value -> 'nodes' ? own;
    IF FOUND THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('node "%s" is in a cluster already', other),
            DETAIL = format('It knows node "%s", and this node does not.', problem),
            HINT = format('To join that cluster, call add_node() on node "%s".', other);
    END IF;
    FOR copied IN SELECT * FROM risk_alert_internal._copied_streams(name, array_remove(nodes, name)) WHERE is_new LOOP
        PERFORM risk_alert_internal._check_copied_rows(name, copied.original, copied.stream);
        originals := array_remove(originals, copied.original) || copied.original;
    END LOOP;
    SELECT jsonb_object_agg(s.srvname, jsonb_build_object('server', risk_alert_internal._options(s.srvoptions),
                                                          'owner', risk_alert_internal._options(m.umoptions)))
      INTO definitions
      FROM pg_foreign_server s JOIN pg_user_mappings m ON m.srvid = s.oid AND m.usename = current_user
     WHERE s.srvname = ANY (nodes);
    FOREACH other IN ARRAY array_remove(nodes, own) LOOP
        PERFORM risk_alert_internal._node_step(other, 'risk_alert_internal._define_nodes(argument -> 0, argument -> 1)',
                                               jsonb_build_array(definitions, users));
    END LOOP;
    PERFORM risk_alert_internal._number_nodes();
    PERFORM risk_alert_internal._drop_copies(name, o, '_drop_copied_alerts') FROM unnest(originals) o;
    PERFORM risk_alert_internal._give_votes(nodes);
END
$$;
COMMENT ON FUNCTION risk_alert.add_node(text, text) IS
    'adds a node to the cluster, or changes its connection string: creates foreign servers, user mappings for the '
    'extension''s owner and Paxos votes on all nodes. Call it on one node for every node, including that one; '
    '`conninfo` must name a superuser. See doc/cluster.md';
REVOKE ALL ON FUNCTION risk_alert.add_node(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.add_node_user(role_name text, password text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET log_min_error_statement = panic
    SET log_parameter_max_length_on_error = 0
AS $$
DECLARE
    nodes text[] := risk_alert_internal._added_nodes();
    node text;
    is_owner bool;
BEGIN
    PERFORM risk_alert_internal._not_null('role_name,password', role_name, left(password, 0));
    IF array_position(nodes, current_setting('risk_alert.node_name', true)) IS NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'this node has not been added to a cluster',
            DETAIL = 'Roles get access to the nodes that add_node() has defined.',
            HINT = 'Call add_node() for every node first, including this one.';
    END IF;
    FOREACH node IN ARRAY nodes LOOP
        is_owner := risk_alert_internal._node_step(node,
            $q$SELECT r.oid = e.extowner FROM pg_catalog.pg_roles r, pg_catalog.pg_extension e
                WHERE r.rolname = argument ->> 0 AND e.extname = 'risk_alert'$q$, jsonb_build_array(role_name));
        IF is_owner IS NULL THEN
            RAISE undefined_object USING MESSAGE = format('role "%s" does not exist on node "%s"', role_name, node),
                DETAIL = 'The role logs in to every node under its own name.',
                HINT = 'Create it there, with the same password.';
        ELSIF is_owner THEN
            RAISE invalid_parameter_value USING MESSAGE = format('role "%s" owns the extension', role_name),
                DETAIL = 'Its user mappings come from the nodes'' connection strings.',
                HINT = 'Call add_node() again to change them.';
        END IF;
    END LOOP;
    PERFORM risk_alert_internal._node_step(n,
                $q$SELECT pg_catalog.count(risk_alert_internal._map_role(argument ->> 'user', s, argument))
                     FROM pg_catalog.unnest(risk_alert_internal._added_nodes()) s$q$,
                jsonb_build_object('user', role_name, 'password', password))
       FROM unnest(nodes) n;
END
$$;
COMMENT ON FUNCTION risk_alert.add_node_user(text, text) IS
    'lets a role connect from every node to every node, under its own name and with this password; the role must '
    'exist on all nodes';
REVOKE ALL ON FUNCTION risk_alert.add_node_user(text, text) FROM PUBLIC;

-- Warns of the alerts, queued events and waits that a leaving node takes with it.
CREATE FUNCTION risk_alert_internal._warn_of_removal(node text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s record;
BEGIN
    FOR s IN
        SELECT * FROM jsonb_to_recordset(risk_alert_internal._node_step(node, $q$
            SELECT pg_catalog.jsonb_agg(t ORDER BY t.stream)
              FROM (SELECT stream, a.alerts, a.ids, q.queued,
                           v.scope = 'cluster' AND risk_alert_internal._citus_kind(s.relation) IS NULL AS takes_rows,
                           (SELECT pg_catalog.count(*) FROM risk_alert.timer w
                             WHERE w.stream_id = s.stream_id AND w.waited >= 0) AS waits
                      FROM risk_alert.streams v JOIN risk_alert.stream s ON s.name = v.stream
                      LEFT JOIN risk_alert.stat_streams q USING (stream)
                      FULL JOIN (SELECT stream, pg_catalog.count(*) AS alerts,
                                        (pg_catalog.array_agg(alert_id ORDER BY alert_id))[:10] AS ids
                                   FROM risk_alert.alert WHERE status <> 'resolved' GROUP BY stream) a USING (stream)) t
            $q$)::jsonb) t (stream text, takes_rows bool, alerts bigint, ids bigint[], waits bigint, queued bigint)
         WHERE t.takes_rows OR GREATEST(t.alerts, t.waits, t.queued) > 0
    LOOP
        RAISE WARNING 'stream "%" loses the % of node "%"', s.stream,
                      CASE WHEN s.takes_rows THEN 'rows and alerts' ELSE 'alerts' END, node USING
            DETAIL = concat_ws(' ', CASE WHEN s.takes_rows THEN 'Features no longer count its rows.' END,
                               format('Open alerts that stay there: %s. Running waits: %s. Queued events: %s.',
                                      COALESCE(s.alerts, 0), s.waits, COALESCE(s.queued, 0)),
                               'The oldest open alerts are ' || array_to_string(s.ids, ', ') || '.'),
            HINT = format('SELECT * FROM risk_alert.open_alerts WHERE stream = %L -- on that node%s', s.stream,
                          CASE WHEN s.waits > 0 THEN '; keep it running until its waits have ended' END);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_removal(text) IS
    'internal: names what the streams lose when a node is removed';

CREATE FUNCTION risk_alert_internal._warn_of_unknown_losses(node text, cause text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE WARNING 'node "%" leaves the cluster with any open alerts and running waits that it has', node USING
        DETAIL = format('They could not be listed: %s.', rtrim(cause, '.')),
        HINT = 'SELECT * FROM risk_alert.open_alerts -- on that node, or in a backup of it';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_unknown_losses(text, text) IS
    'internal: warns of a node that leaves and cannot be asked';

CREATE FUNCTION risk_alert_internal._warn_of_limits(node text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s record;
BEGIN
    FOR s IN SELECT v.stream, string_agg(format('"%s"', l.name), ', ' ORDER BY l.name) AS names
               FROM risk_alert.streams v JOIN risk_alert.limits l USING (stream)
              WHERE v.scope = 'cluster' AND l.status = 'active' GROUP BY 1 ORDER BY 1
    LOOP
        RAISE WARNING 'limits of stream "%" lose the rows of node "%": %', s.stream, node, s.names USING
            DETAIL = 'Whatever was paid on that node can be spent again, until it has left the limit''s window.',
            HINT = 'Stop that node, and copy its recent rows to the nodes that remain.';
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_limits(text) IS 'internal: names the limits that no longer count a node''s rows';

CREATE FUNCTION risk_alert.remove_node(name text, force bool DEFAULT false) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name');
    step CONSTANT text := 'risk_alert_internal._drop_node(argument ->> 0)';
    nodes text[];
    states jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('name,force', name, force::text);
    LOCK TABLE risk_alert.alert_range IN SHARE UPDATE EXCLUSIVE MODE;       -- one call at a time
    nodes := risk_alert_internal._added_nodes();
    states := risk_alert_internal._node_states(array_remove(nodes, own) || own,
                                               CASE WHEN force THEN nodes ELSE ARRAY[name] END, true);
    IF NOT EXISTS (SELECT FROM jsonb_each(states) s WHERE s.value -> 'nodes' ? name) THEN
        RAISE undefined_object USING MESSAGE = format('node "%s" has not been added', name),
            DETAIL = 'A node that was defined with CREATE SERVER is removed with DROP SERVER.',
            HINT = 'SELECT * FROM risk_alert.nodes';
    END IF;
    IF states ? name THEN
        PERFORM risk_alert_internal._warn_of_removal(name);
    ELSE
        PERFORM risk_alert_internal._warn_of_unknown_losses(name, 'the node does not answer');
        IF 2 * (SELECT count(*) FROM jsonb_object_keys(states)) < cardinality(nodes) OR cardinality(nodes) = 2 THEN
            RAISE WARNING 'the nodes that do not answer may go on as a cluster of their own' USING
                DETAIL = 'The nodes that answer are no majority. If the others are only cut off, both sides can spend a shared limit.',
                HINT = 'Make sure that those nodes are stopped.';
        END IF;
    END IF;
    PERFORM risk_alert_internal._warn_of_limits(name);
    PERFORM risk_alert_internal._node_step(n, step, jsonb_build_array(name))
       FROM jsonb_object_keys(states - own) n;

    -- Drop the other node's server now.  If this node removes itself, it needs its foreign servers until the
    -- remaining nodes have been admitted as acceptors.
    IF name <> own THEN
        PERFORM risk_alert_internal._drop_node(name);
    END IF;
    IF states ?& array_remove(nodes, name) THEN
        PERFORM risk_alert_internal._give_votes(array_remove(nodes, name));
    END IF;
    IF name = own THEN
        PERFORM risk_alert_internal._drop_node(name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert.remove_node(text, bool) IS
    'undoes add_node() on all nodes; the node itself may be down. With `force`, other nodes that are down are skipped';
REVOKE ALL ON FUNCTION risk_alert.remove_node(text, bool) FROM PUBLIC;
