-- Alert ids that are unique in a cluster.
--
-- Range n has the ids from (n + 1) * 10^12 on.  Smaller ids are from before a node had a range.  The last range ends
-- below 2^53, so ids are exact in JavaScript.  A node uses the range that its sequence is in, and the sequence only
-- moves forward, as alerts_since() requires.
--
-- Table alert_range only grows, and _number_nodes() merges the copies of all nodes.  New ranges go to nodes in name
-- order, and are reserved for unreachable nodes too.  So concurrent callers agree without a lock if they know the same
-- nodes.  If two nodes do share a range, as a node and its renamed copy do, the next call gives both a new one.

CREATE TABLE risk_alert.alert_range (
    number  int NOT NULL CONSTRAINT alert_range_number CHECK (number BETWEEN 0 AND 9005),
    node    text NOT NULL,
    retired bool NOT NULL DEFAULT false,
    PRIMARY KEY (number, node)
);
COMMENT ON TABLE risk_alert.alert_range IS 'ranges of alert ids that were given to nodes; remove_node() retires them';
REVOKE ALL ON risk_alert.alert_range FROM PUBLIC;
SELECT pg_catalog.pg_extension_config_dump('risk_alert.alert_range', '');

CREATE FUNCTION risk_alert_internal._range_of(alert_id bigint) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN alert_id / 1000000000000 - 1;
COMMENT ON FUNCTION risk_alert_internal._range_of(bigint) IS
    'internal: the range of an alert id; negative if it has none';

CREATE FUNCTION risk_alert_internal._this_node() RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE((SELECT min(n.name) FROM risk_alert.nodes n WHERE n.self),
                    current_setting('risk_alert.node_name', true), '')
$$;
COMMENT ON FUNCTION risk_alert_internal._this_node() IS 'internal: the name of this node; empty if it has none';

CREATE FUNCTION risk_alert_internal._use_alert_range(n int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF n IS NULL OR n NOT BETWEEN 0 AND 9005 THEN
        RAISE numeric_value_out_of_range USING MESSAGE = format('there is no range %s of alert ids', n),
            DETAIL = 'Ranges are numbered from 0 to 9005.';
    END IF;
    IF (SELECT risk_alert_internal._range_of(s.last_value) FROM risk_alert.alert_alert_id_seq s) < n THEN
        -- check again under a lock: a second setval() would hand out ids twice
        LOCK TABLE risk_alert.alert_range IN SHARE UPDATE EXCLUSIVE MODE;
        PERFORM setval('risk_alert.alert_alert_id_seq', (n + 1) * 1000000000000)
           FROM risk_alert.alert_alert_id_seq s WHERE risk_alert_internal._range_of(s.last_value) < n;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._use_alert_range(int) IS
    'internal: takes this node''s new alert ids from range n, unless it uses that or a later one; not undone by a '
    'rollback';

CREATE FUNCTION risk_alert_internal._alert_ranges() RETURNS jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_build_object('node', risk_alert_internal._this_node(),
                              'uses', risk_alert_internal._range_of(s.last_value),
                              'ranges', ARRAY(SELECT r FROM risk_alert.alert_range r))
      FROM risk_alert.alert_alert_id_seq s
$$;
COMMENT ON FUNCTION risk_alert_internal._alert_ranges() IS
    'internal: this node''s name, the range that it uses, and the ranges that it knows';

CREATE FUNCTION risk_alert_internal._store_alert_ranges(ranges jsonb) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    INSERT INTO risk_alert.alert_range AS r
        SELECT * FROM jsonb_populate_recordset(NULL::risk_alert.alert_range, ranges) ORDER BY 1, 2
        ON CONFLICT (number, node) DO UPDATE SET retired = true WHERE EXCLUDED.retired AND NOT r.retired;
    SELECT risk_alert_internal._use_alert_range(max(r.number)) FROM risk_alert.alert_range r
     WHERE r.node = (SELECT risk_alert_internal._this_node()) AND NOT r.retired HAVING count(*) > 0;
$$;
COMMENT ON FUNCTION risk_alert_internal._store_alert_ranges(jsonb) IS
    'internal: merges ranges into alert_range, and uses the latest one of this node';

CREATE FUNCTION risk_alert_internal._number_nodes() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := risk_alert_internal._this_node();
    states jsonb;
    ranges jsonb;
    behind text[];
    failed record;
BEGIN
    -- Ask the other nodes for their ranges, ignoring a server that answers under another name, which is an alias.
    -- If no node answers, this node keeps its present ids.
    SELECT jsonb_object_agg(a.node, a.answer::jsonb) INTO states
      FROM risk_alert_internal._ask_nodes(ARRAY(SELECT n.name FROM risk_alert.nodes n WHERE n.added AND n.name <> own),
                                          'SELECT risk_alert_internal._alert_ranges()') a
     WHERE a.answer IS NULL OR a.answer::jsonb ->> 'node' = a.node
    HAVING count(a.answer) > 0;
    IF states IS NULL OR own = '' THEN
        RETURN;
    END IF;
    states := states || jsonb_build_object(own, risk_alert_internal._alert_ranges());

    WITH known AS (
        SELECT u.number, u.node, bool_or(u.retired) AS retired, count(*) OVER (PARTITION BY u.number) > 1 AS shared,
               u.number = max(u.number) OVER (PARTITION BY u.node) AS latest
          FROM (SELECT r.* FROM jsonb_each(states) s,
                       jsonb_to_recordset(s.value -> 'ranges') r (number int, node text, retired bool)
                 UNION ALL
                SELECT (s.value ->> 'uses')::int, s.key, false FROM jsonb_each(states) s) u
         WHERE u.number >= 0 GROUP BY u.number, u.node
    )
    SELECT jsonb_agg(r) INTO ranges
      FROM (SELECT k.number, k.node, k.retired FROM known k
             UNION ALL
            SELECT (SELECT COALESCE(max(k.number), -1) FROM known k) + row_number() OVER (ORDER BY n COLLATE "C"),
                   n, false
              FROM jsonb_object_keys(states) n
             WHERE n NOT IN (SELECT k.node FROM known k WHERE k.latest AND NOT k.retired AND NOT k.shared)) r;

    behind := ARRAY(SELECT s.key FROM jsonb_each(states) s
                     WHERE NOT s.value -> 'ranges' @> ranges OR (s.value ->> 'uses')::int < 0);
    FOR failed IN SELECT * FROM risk_alert_internal._ask_nodes(array_remove(behind, own),
                      format('SELECT risk_alert_internal._store_alert_ranges(%L)', ranges)) a WHERE a.error IS NOT NULL
    LOOP
        RAISE WARNING 'node "%" did not store the ranges of alert ids', failed.node
            USING DETAIL = failed.error, HINT = 'Repeat the call.';
    END LOOP;
    IF own = ANY (behind) THEN
        PERFORM risk_alert_internal._store_alert_ranges(ranges);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._number_nodes() IS
    'internal: gives a range of alert ids to every reachable node that lacks one, through the caller''s user mappings';
