-- Reaching this node and the others alike: _gather() runs a query on many nodes, and _call_on()
-- calls a function on one.  The caller's node makes all requests, through the caller's user
-- mappings.  Code that handles each node's error itself uses _ask_nodes(), which _gather() wraps.

CREATE FUNCTION risk_alert_internal._ask_nodes(
        nodes text[], sql text, connect_ms int DEFAULT 3000, answer_ms int DEFAULT 5000,
        OUT node text, OUT answer text, OUT error text, OUT hint text, OUT denied text, OUT asked_at timestamptz,
        OUT answered_at timestamptz)
    RETURNS SETOF record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE ROWS 10 AS 'MODULE_PATHNAME', 'ra_ask_nodes';
COMMENT ON FUNCTION risk_alert_internal._ask_nodes(text[], text, int, int) IS
    'internal: asks nodes at the same time, with the caller''s rights there; the first value of what each says, or why it does not (denied: the role there that lacks a right); within connect_ms and then answer_ms';

-- Returns the other nodes to include: all if "cluster" is true, none if it is false, and by default those of add_node()
-- and Citus.  Servers from a plain CREATE SERVER are not included by default, because they can lead to any
-- database.
CREATE FUNCTION risk_alert_internal._other_nodes(cluster bool) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN ARRAY(
        SELECT n.name FROM risk_alert.nodes n LEFT JOIN pg_foreign_server s ON s.srvname = n.name
         WHERE n.name <> risk_alert_internal._this_node()
           AND COALESCE(cluster, s.srvversion = 'add_node' OR (s.oid IS NULL AND n.host IS NOT NULL)
                                 OR risk_alert_internal._option(s.srvoptions, 'citus_group') IS NOT NULL));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._other_nodes(bool) IS
    'internal: the other nodes whose alerts a function covers, by its argument "cluster"';

CREATE FUNCTION risk_alert_internal._readable_nodes(cluster bool) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN ARRAY(SELECT unnest(risk_alert_internal._other_nodes(cluster))
                 UNION
                 SELECT s.srvname::text FROM pg_foreign_server s
                  WHERE cluster IS NULL AND has_server_privilege(s.oid, 'USAGE')
                    AND s.srvname = ANY (risk_alert_internal._other_nodes(true)));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._readable_nodes(bool) IS
    'internal: _other_nodes(), and by default also those from CREATE SERVER that the caller may use';

CREATE FUNCTION risk_alert_internal._nodes_for(id bigint) RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._this_node() || CASE WHEN risk_alert_internal._range_of(id) < 0 THEN '{}'
                                                    ELSE risk_alert_internal._readable_nodes(NULL) END
$$;
COMMENT ON FUNCTION risk_alert_internal._nodes_for(bigint) IS
    'internal: the nodes on which the id of a case or alert means the same; for NULL, all nodes';

-- This node runs the query first, and its errors are the caller's.  The others are then asked in
-- parallel.  Rows travel as JSON, by the names of their columns, since versions may differ.
--
-- "failure" is the message about a node that fails, with %s for its name.  It is an error if all
-- nodes are "required", and otherwise a warning, which NULL suppresses.  To learn which nodes have
-- answered, pass a query that always returns a row.
CREATE FUNCTION risk_alert_internal._gather(nodes text[], query text, failure text,
                                            required bool DEFAULT false, hint text DEFAULT NULL)
    RETURNS TABLE (node text, result jsonb)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text;
    a record;
BEGIN
    IF nodes = '{}' THEN
        RETURN;
    END IF;
    own := risk_alert_internal._this_node();
    IF own = ANY (nodes) THEN
        RETURN QUERY EXECUTE format('SELECT $1, to_jsonb(r.*) FROM (%s) r', query) USING own;
    END IF;
    -- aggregate as json, since a jsonb array can hold only 256 MB
    FOR a IN SELECT * FROM risk_alert_internal._ask_nodes(
        NULLIF(array_remove(nodes, own), '{}'),
        format('SELECT pg_catalog.json_agg(pg_catalog.to_jsonb(r.*)) FROM (%s) r', query),
        answer_ms => CASE WHEN required THEN 20000 ELSE 5000 END)
    LOOP
        a.hint := COALESCE(hint, a.hint, format('SELECT * FROM risk_alert.check_node(%L)', a.node));
        IF a.error IS NULL THEN
            RETURN QUERY SELECT a.node, json_array_elements(a.answer::json)::jsonb;
        ELSIF required THEN
            RAISE connection_exception USING MESSAGE = format(failure, a.node),
                DETAIL = a.error, HINT = a.hint;
        ELSIF failure IS NOT NULL THEN
            RAISE WARNING '%: %', format(failure, a.node), a.error USING HINT = a.hint;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._gather(text[], text, text, bool, text) IS
    'internal: runs a query on some nodes, which may include this one, and returns its rows';

CREATE FUNCTION risk_alert_internal._call_on(node text, action text, VARIADIC arguments text[]) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    result jsonb;
BEGIN
    IF node <> risk_alert_internal._this_node() THEN
        RETURN risk_alert_internal._call_as_analyst(node, action, arguments);
    END IF;
    EXECUTE risk_alert_internal._call_text(action, arguments) INTO result;
    RETURN result;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._call_on(text, text, text[]) IS
    'internal: calls a function on any node under the caller''s name';
