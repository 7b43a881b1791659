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

CREATE FUNCTION risk_alert_internal._is_distributed(stream text) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN risk_alert_internal._citus_kind(risk_alert_internal._table_of(stream)) IS NOT DISTINCT FROM 'distributed';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._is_distributed(text) IS 'internal: does Citus distribute the table of this stream?';

CREATE FUNCTION risk_alert_internal._table_of(stream text) RETURNS regclass
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT s.relation FROM risk_alert.stream s WHERE s.name = stream $$;
COMMENT ON FUNCTION risk_alert_internal._table_of(text) IS 'internal: the table of a stream, or NULL';

-- src/cluster/net/greeting.c sets risk_alert_asked.node on connections between nodes.
CREATE FUNCTION risk_alert_internal._serves_node() RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN COALESCE(pg_catalog.current_setting('risk_alert_asked.node', true), '') <> '';
COMMENT ON FUNCTION risk_alert_internal._serves_node() IS 'internal: is this session a connection from another node?';

CREATE FUNCTION risk_alert_internal._is_coordinator() RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (SELECT FROM pg_foreign_server s
                    WHERE s.srvname = current_setting('risk_alert.node_name', true) AND 'citus_group=0' = ANY (s.srvoptions))
       AND NOT risk_alert_internal._is_forwarded() AND NOT risk_alert_internal._serves_node();
END
$$;
COMMENT ON FUNCTION risk_alert_internal._is_coordinator() IS
    'internal: is this the coordinator of Citus, and does the caller expect it to answer for all nodes?';

-- Returns the other nodes to read a stream's rows from.  There are none under row-level security, since a policy
-- may depend on settings that only this session has.
CREATE FUNCTION risk_alert_internal._nodes_to_read(stream text) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN CASE WHEN risk_alert_internal._spans_nodes(stream) AND NOT risk_alert_internal._serves_node()
                     AND NOT row_security_active(risk_alert_internal._table_of(stream))
                THEN risk_alert_internal._readable_nodes(NULL) ELSE '{}' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._nodes_to_read(text) IS 'internal: the other nodes whose part of a stream the caller can be shown';

-- Runs a query here, and on the other nodes for streams that span nodes without Citus.  The query must cover all
-- streams, and have a column "stream".  If other nodes are asked, the local run is marked as forwarded, so that it does
-- not warn that they are missing.
CREATE FUNCTION risk_alert_internal._on_plain_nodes(query text, result anyelement) RETURNS SETOF anyelement
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 50
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    streams CONSTANT text[] := ARRAY(SELECT s.stream FROM risk_alert.streams s
                                      WHERE s.scope = 'cluster' AND NOT risk_alert_internal._is_distributed(s.stream));
    asked_by CONSTANT text := current_setting('risk_alert_asked.by', true);
    nodes CONSTANT text[] := (SELECT risk_alert_internal._nodes_to_read(s) FROM unnest(streams) s ORDER BY 1 LIMIT 1);
BEGIN
    PERFORM set_config('risk_alert_asked.by', 'analyst', true) WHERE nodes <> '{}';
    RETURN QUERY EXECUTE query;
    IF nodes <> '{}' THEN
        PERFORM set_config('risk_alert_asked.by', COALESCE(asked_by, ''), true);
        RETURN QUERY SELECT r.* FROM risk_alert_internal._gather(nodes, format('SELECT * FROM (%s) q WHERE q.stream = ANY (%L)', query, streams),
                                                                 'node "%s" is left out') g, jsonb_populate_record($2, g.result) r;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._on_plain_nodes(text, anyelement) IS
    'internal: the rows of a query here, and for streams with the scope cluster on the other nodes, with the type of `result`';

-- The distribution value comes from the key, or else from "event", which has the row's columns that the caller may read.
CREATE FUNCTION risk_alert_internal._shard_of(s risk_alert.stream, event_key text, event jsonb) RETURNS bigint
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    column_name CONSTANT name := risk_alert_internal._distribution_column(s.relation);
    shard bigint;
BEGIN
    EXECUTE format('SELECT get_shard_id_for_distribution_column($1, risk_alert_internal._fixed_input($2, NULL::%s))',
                   format_type(COALESCE(risk_alert_internal._column_base_type(s.relation, column_name), 'text'::regtype), -1))
       INTO shard USING s.relation, COALESCE((risk_alert_internal._key_values(event_key, cardinality(s.key)))[array_position(s.key, column_name)],
                                             event ->> column_name);
    RETURN shard;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._shard_of(risk_alert.stream, text, jsonb) IS 'internal: the shard of a row of a distributed table';

CREATE FUNCTION risk_alert_internal._node_of_shard(stream_name text, event_key text, event jsonb) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    shard bigint;
BEGIN
    IF event_key IS NULL OR NOT risk_alert_internal._is_distributed(s.name) THEN
        RETURN NULL;
    END IF;
    shard := risk_alert_internal._shard_of(s, event_key, event);
    RETURN (SELECT NULLIF(v.srvname, current_setting('risk_alert.node_name'))
              FROM pg_dist_placement p JOIN pg_foreign_server v ON 'citus_group=' || p.groupid = ANY (v.srvoptions)
             WHERE p.shardid = shard LIMIT 1);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._node_of_shard(text, text, jsonb) IS
    'internal: on Citus, the other node that has the shard of a row; otherwise NULL';

CREATE FUNCTION risk_alert_internal._node_of_row(stream_name text, event_key text, event jsonb) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT risk_alert_internal._node_of_shard(stream_name, event_key, event) WHERE NOT risk_alert_internal._is_forwarded() $$;
COMMENT ON FUNCTION risk_alert_internal._node_of_row(text, text, jsonb) IS 'internal: the node to which a call about a row is forwarded, or NULL';

-- Runs a query on the other Citus nodes.  This is needed for the extension's own tables, which unlike a distributed
-- table have only what concerns the local shards.
CREATE FUNCTION risk_alert_internal._from_citus_nodes(stream text, query text, result anyelement) RETURNS SETOF anyelement
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._is_distributed(stream) THEN
        RETURN QUERY SELECT r.* FROM risk_alert_internal._gather(risk_alert_internal._other_nodes(NULL), query, 'node "%s" does not answer', true) g,
                                     jsonb_populate_record($3, g.result) r;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._from_citus_nodes(text, text, anyelement) IS
    'internal: for a distributed table, the rows of a query on the other nodes, with the type of `result`';

-- Warns that function "action" covers only this node of a stream that spans several.  The default hint is a query
-- that repeats the call on every node, with "arguments" after the stream.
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

-- Calls function "action" on a stream's other nodes, and returns the rows.  They are not asked under row-level
-- security, since a policy may depend on settings that only this session has.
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
            -- On Citus, a node that is down is an error and not a warning: each node reads the whole table, so the
            -- others would fail too.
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

-- The local run is marked as forwarded, so that functions in the query do not warn that they cover only one node.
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
