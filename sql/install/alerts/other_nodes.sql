-- Working on the alerts of other nodes.
--
-- A function that is given the id of another node's alert calls itself on that node, through the caller's user mapping
-- and under the caller's name.  So the caller can do nothing that on_node() would not allow, and the call commits there
-- at once.  A transaction-local setting marks the forwarded call, which is never forwarded again.

CREATE FUNCTION risk_alert_internal._is_forwarded() RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN current_setting('risk_alert_asked.by', true) IS NOT DISTINCT FROM 'analyst';
COMMENT ON FUNCTION risk_alert_internal._is_forwarded() IS 'internal: has another node forwarded this call?';

CREATE FUNCTION risk_alert_internal._is_elsewhere(alert_id bigint) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF alert_id IS NULL OR risk_alert_internal._range_of(alert_id) < 0 OR risk_alert_internal._is_forwarded() THEN
        RETURN false;
    END IF;
    RETURN NOT EXISTS (SELECT FROM risk_alert.alert a WHERE a.alert_id = _is_elsewhere.alert_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._is_elsewhere(bigint) IS 'internal: can only another node have this alert?';

-- Returns the node that stores an alert, which is normally the owner of the id's range.  If that owner is not
-- known, or has been renamed, all nodes are asked.
CREATE FUNCTION risk_alert_internal._node_of_alert(alert_id bigint) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    state jsonb := risk_alert_internal._alert_ranges();
    others text[] := ARRAY(SELECT n.name FROM risk_alert.nodes n WHERE n.added AND n.name <> state ->> 'node');
    owner text;
    failures text;
BEGIN
    SELECT min(r.node) INTO owner FROM jsonb_to_recordset(state -> 'ranges') r (number int, node text)
     WHERE r.number = risk_alert_internal._range_of(alert_id) HAVING count(*) = 1;
    IF owner = ANY (others) THEN
        RETURN owner;
    END IF;
    SELECT min(a.node) FILTER (WHERE a.answer IS NOT NULL), string_agg(a.node || ': ' || a.error, '; ')
      INTO owner, failures
      FROM risk_alert_internal._ask_nodes(CASE WHEN owner = state ->> 'node' THEN '{}' ELSE others END,
                                          'SELECT 1 FROM risk_alert.alerts WHERE alert_id = ' || alert_id) a;
    IF owner IS NULL AND failures IS NOT NULL THEN
        RAISE connection_exception USING MESSAGE = format('alert %s is on none of the nodes that answer', alert_id),
            DETAIL = failures, HINT = 'SELECT * FROM risk_alert.cluster_health';
    ELSIF owner IS NULL THEN
        RAISE undefined_object USING MESSAGE = format('alert %s does not exist', alert_id);
    END IF;
    RETURN owner;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._node_of_alert(bigint) IS 'internal: the other node that has an alert';

CREATE FUNCTION risk_alert_internal._literals(arguments text[]) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN (SELECT string_agg(quote_nullable(a), ', ') FROM unnest(arguments) a);
COMMENT ON FUNCTION risk_alert_internal._literals(text[]) IS 'internal: values as the arguments of a call';

CREATE FUNCTION risk_alert_internal._call_text(action text, arguments text[]) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN format(CASE WHEN starts_with(action, '_')
                       THEN 'SELECT to_jsonb(r) FROM risk_alert_internal.%I(%s, risk_alert_internal._ticket()) r'
                       ELSE 'SELECT to_jsonb(r) FROM risk_alert.%I(%s) r' END,
                  action, risk_alert_internal._literals(arguments));
COMMENT ON FUNCTION risk_alert_internal._call_text(text, text[]) IS
    'internal: the query that calls a public function, or an internal one that takes a ticket';

-- Runs an analyst's forwarded call on the alert's node, under the analyst's role.  The role of the user mapping
-- must be a member of that role.
CREATE FUNCTION risk_alert_internal._answer_analyst(analyst text, action text, arguments text[]) RETURNS SETOF jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_roles r WHERE r.rolname = analyst AND pg_has_role(session_user, r.oid, 'MEMBER')) THEN
        RAISE insufficient_privilege USING
            MESSAGE = format('cannot work on the alerts of this node as role "%s"', analyst),
            DETAIL = format('The user mapping logs in as "%s", which is not a member of such a role.', session_user),
            HINT = 'Create the role on that node, and name it in the user mapping.';
    END IF;
    PERFORM set_config('role', analyst, true), set_config('risk_alert_asked.by', 'analyst', true);
    IF action IN ('entity_events', 'entity_alerts') THEN
        -- Refuse to read rows under row-level security: a policy may depend on settings that only the analyst's own
        -- session has
        IF (SELECT row_security_active(s.table_name) FROM risk_alert.streams s WHERE s.stream = arguments[1]) THEN
            RAISE insufficient_privilege USING MESSAGE = 'row-level security restricts you on that node',
                HINT = 'Call the function there.';
        END IF;
    END IF;
    RETURN QUERY EXECUTE risk_alert_internal._call_text(action, arguments);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._answer_analyst(text, text, text[]) IS
    'internal: calls a function for an analyst on another node, and returns its rows';

CREATE FUNCTION risk_alert_internal._call_as_analyst(node text, action text, arguments text[]) RETURNS SETOF jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF action NOT IN ('entity_events', 'entity_alerts', 'alert_details', 'alert_row', 'explain_alert')
       AND current_setting('transaction_read_only')::bool THEN
        RAISE read_only_sql_transaction USING
            MESSAGE = format('cannot execute %s() in a read-only transaction', action),
            DETAIL = format('It would change an alert on node "%s".', node);
    END IF;
    RETURN QUERY SELECT * FROM risk_alert.on_node(node, 'SELECT risk_alert_internal._answer_analyst($1, $2, $3)',
                                                  ARRAY[current_user::text, action, arguments::text]) t (r jsonb);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._call_as_analyst(text, text, text[]) IS
    'internal: calls a function on another node under the caller''s name, and returns its rows';

-- Resolves alerts, and the other alerts of their items, on whichever nodes they are.  Local alerts come first, so
-- that invalid arguments are refused before another node commits anything.
CREATE FUNCTION risk_alert_internal._resolve_on_nodes(alert_ids bigint[], result text, remark text, take_over bool)
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    alerts risk_alert_internal._item_alert[] := risk_alert_internal._items_of(alert_ids);
    closed bigint;
    ending jsonb;
    part record;
BEGIN
    IF EXISTS (SELECT FROM unnest(alerts) a WHERE a.item <> a.alert_id) THEN
        PERFORM risk_alert_internal._check_item_assignees(alerts, take_over);
        alert_ids := alert_ids || ARRAY(SELECT a.alert_id FROM unnest(alerts) a);
    END IF;
    IF result = 'true_positive' THEN
        ending := risk_alert_internal._snoozes_to_end(alert_ids, false);
    END IF;
    closed := risk_alert_internal._resolve_alerts(
        ARRAY(SELECT i FROM unnest(alert_ids) i WHERE NOT risk_alert_internal._is_elsewhere(i)), result, remark,
        take_over, risk_alert_internal._ticket());
    FOR part IN SELECT risk_alert_internal._node_of_alert(min(i)) AS node, array_agg(i) AS ids
                  FROM unnest(alert_ids) i WHERE risk_alert_internal._is_elsewhere(i)
                 GROUP BY risk_alert_internal._range_of(i) ORDER BY 1
    LOOP
        closed := closed + risk_alert_internal._call_as_analyst(part.node, 'resolve_alerts',
                                                                ARRAY[part.ids::text, result, remark, take_over::text])::bigint;
    END LOOP;
    PERFORM risk_alert_internal._finish_snoozes(ending);
    RETURN closed;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resolve_on_nodes(bigint[], text, text, bool) IS
    'internal: resolve_alerts() for alerts of several nodes, and the other alerts of their items';

-- Runs a query for these alerts on the nodes that store them, and returns the rows as a JSON array.  A node that
-- fails is skipped silently, since the caller goes on to act on its alerts and reports the failure then.
CREATE FUNCTION risk_alert_internal._query_alerts(alert_ids bigint[], query text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    restricted CONSTANT text := 'SELECT * FROM (%s) q WHERE q.alert_id = ANY (%L)';
    remote CONSTANT bigint[] := ARRAY(SELECT i FROM unnest(alert_ids) i WHERE risk_alert_internal._is_elsewhere(i));
    own jsonb;
BEGIN
    EXECUTE format('SELECT jsonb_agg(r.*) FROM (%s) r', format(restricted, query, alert_ids)) INTO own;
    RETURN COALESCE(own, '[]') || to_jsonb(ARRAY(
        SELECT n.result FROM risk_alert_internal._gather(
            ARRAY(SELECT DISTINCT risk_alert_internal._node_of_alert(min(i)) FROM unnest(remote) i
                   GROUP BY risk_alert_internal._range_of(i)), format(restricted, query, remote), NULL) n));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._query_alerts(bigint[], text) IS
    'internal: runs a query on the nodes of these alerts, and returns the rows with their ids as an array';
