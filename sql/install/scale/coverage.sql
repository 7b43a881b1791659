-- Functions that read one node's alerts or statistics, when called for a stream over several nodes: they either add the
-- other nodes' results, or warn that these are missing.

CREATE FUNCTION risk_alert_internal._spans_nodes(stream text) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT risk_alert_internal._is_spread(s) FROM risk_alert.stream s WHERE s.name = stream) IS TRUE
       AND NOT risk_alert_internal._is_forwarded();
END
$$;
COMMENT ON FUNCTION risk_alert_internal._spans_nodes(text) IS
    'internal: does a call for this stream concern other nodes? A forwarded call does not';

-- "arguments" are those after the stream.  Unless a hint is given, it is a query that repeats the call on every node.
CREATE FUNCTION risk_alert_internal._warn_one_node(action text, stream text, arguments text[], hint text DEFAULT NULL)
    RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    result text;
BEGIN
    IF NOT risk_alert_internal._spans_nodes(stream) THEN
        RETURN;
    ELSIF hint IS NULL THEN
        result := pg_get_function_result(format('risk_alert.%I', action)::regproc);
        hint := format('SELECT n.name, t.* FROM risk_alert.nodes n, risk_alert.on_node(n.name, %L) AS t (%s)',
                       format('SELECT * FROM risk_alert.%I(%s)', action,
                              (SELECT string_agg(quote_nullable(a), ', ') FROM unnest(stream || arguments) a)),
                       COALESCE(substring(result, '^TABLE[(](.*)[)]$'), action || ' ' || result));
    END IF;
    RAISE WARNING '%() covers only node "%"', action, current_setting('risk_alert.node_name', true)
        USING DETAIL = format('Stream "%s" has rows and alerts on several nodes.', stream), HINT = hint;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_one_node(text, text, text[], text) IS
    'internal: warns that a function leaves out the other nodes of a stream, if there are any';

-- Other nodes are not asked under row-level security: a policy may depend on settings that only this session has.
CREATE FUNCTION risk_alert_internal._rows_of_other_nodes(action text, stream_name text, arguments text[])
    RETURNS SETOF jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    relation regclass;
    on_citus bool;
    node text;
BEGIN
    IF NOT risk_alert_internal._spans_nodes(stream_name) THEN
        RETURN;
    END IF;
    relation := (SELECT s.table_name FROM risk_alert.streams s WHERE s.stream = stream_name);
    on_citus := risk_alert_internal._citus_kind(relation) IS NOT NULL;
    IF row_security_active(relation) AND on_citus AND action = 'entity_events' THEN
        RAISE WARNING 'entity_events() has the alerts of node "%" only', current_setting('risk_alert.node_name', true)
            USING DETAIL = 'It returns the events of all nodes, but without the alerts that other nodes have raised.',
                  HINT = 'Call it on each node, or as a role that row-level security does not restrict.';
        RETURN;
    ELSIF row_security_active(relation) THEN
        PERFORM risk_alert_internal._warn_one_node(action, stream_name, NULL,
            'Call it on each node, or as a role that row-level security does not restrict.');
        RETURN;
    END IF;
    FOR node IN SELECT n.name FROM risk_alert.nodes n WHERE n.added AND n.name <> risk_alert_internal._this_node() LOOP
        BEGIN
            RETURN QUERY SELECT * FROM risk_alert_internal._call_as_analyst(node, action, stream_name || arguments);
        EXCEPTION WHEN connection_exception OR insufficient_privilege OR undefined_object THEN
            -- On Citus each node reads the whole table, so one that is down makes the others fail too.
            IF on_citus AND starts_with(SQLSTATE, '08') THEN
                RAISE;
            END IF;
            RAISE WARNING '%() lacks the rows of node "%": %', action, node, SQLERRM
                USING HINT = format('SELECT * FROM risk_alert.check_node(%L)', node);
        END;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._rows_of_other_nodes(text, text, text[]) IS
    'internal: what a function returns to the caller on the other nodes of a stream, if there are any';

-- The query counts as forwarded on this node, so that functions do not warn that they cover only one.
CREATE FUNCTION risk_alert.on_all_nodes(sql text) RETURNS TABLE (node text, result jsonb)
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE ROWS 100
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    asked_by text := current_setting('risk_alert_asked.by', true);
BEGIN
    PERFORM set_config('risk_alert_asked.by', 'analyst', true);
    RETURN QUERY SELECT NULLIF(g.node, ''), g.result FROM risk_alert_internal._gather(
        risk_alert_internal._nodes_for(NULL), sql, 'node "%s" is left out') g;
    PERFORM set_config('risk_alert_asked.by', COALESCE(asked_by, ''), true);
END
$$;
COMMENT ON FUNCTION risk_alert.on_all_nodes(text) IS
    'runs a query on this node and then on all others at once, and returns each row as JSON; a node that fails or '
    'takes more than 5 seconds is left out with a WARNING. Qualify names with their schema';
REVOKE ALL ON FUNCTION risk_alert.on_all_nodes(text) FROM PUBLIC;
