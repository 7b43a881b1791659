-- The scope of a stream, and what a stream over several nodes cannot have.

CREATE FUNCTION risk_alert_internal._is_spread(s risk_alert.stream) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(risk_alert_internal._citus_kind(s.relation) = 'distributed',
                    EXISTS (SELECT FROM risk_alert.cluster_stream c
                             WHERE c.stream_id = s.stream_id AND c.scope = 'cluster'))
$$;
COMMENT ON FUNCTION risk_alert_internal._is_spread(risk_alert.stream) IS
    'internal: do several nodes have rows of the stream?';

CREATE FUNCTION risk_alert_internal._distribution_column(relation regclass) RETURNS name
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._citus_kind(relation) = 'distributed' THEN
        RETURN (SELECT a.attname FROM pg_dist_partition p JOIN pg_attribute a ON a.attrelid = p.logicalrelid
                 WHERE p.logicalrelid = relation AND a.attnum = substring(p.partkey, ':varattno ([0-9]+)')::int);
    END IF;
    RETURN (SELECT c.distributed_by FROM risk_alert.cluster_stream c JOIN risk_alert.stream s USING (stream_id)
             WHERE s.relation = _distribution_column.relation);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._distribution_column(regclass) IS
    'internal: the column that decides which node has a row, or NULL';

CREATE FUNCTION risk_alert_internal._shared_features(s risk_alert.stream) RETURNS SETOF risk_alert.feature
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT f.* FROM risk_alert.feature f, risk_alert_internal._distribution_column(s.relation) d (name)
     WHERE risk_alert_internal._is_spread(s) AND f.stream_id = s.stream_id AND f.source_id IS NULL
       AND (d.name IS NOT NULL OR risk_alert_internal._citus_kind(s.relation) IS NULL)    -- else it has one shard
       AND NOT EXISTS (SELECT FROM unnest(f.entity, f.lookup) u (entity, lookup)
                        WHERE u.entity = d.name AND u.lookup = d.name)
$$;
COMMENT ON FUNCTION risk_alert_internal._shared_features(risk_alert.stream) IS
    'internal: the features whose windows have rows of several nodes, as in src/rules/load/catalog/spread.c';

CREATE FUNCTION risk_alert_internal._spread_problem(
        s risk_alert.stream, OUT message text, OUT detail text, OUT hint text)
    RETURNS record
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    distribution text := quote_ident(risk_alert_internal._distribution_column(s.relation));
    feature name;
    serial bool;
BEGIN
    SELECT f.name INTO feature FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND f.counts = 'confirmed';
    IF FOUND THEN
        message := format('feature "%s" cannot count the confirmed frauds of several nodes', feature);
        detail := 'Each node keeps the verdicts on its own alerts.';
        hint := 'Put the entities of frauds on a list with risk_alert.list_add().';
        RETURN;
    END IF;
    SELECT f.name INTO feature FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND f.counts <> 'stored';
    IF FOUND THEN
        message := format('feature "%s" cannot count the refused rows of several nodes', feature);
        detail := 'Each node keeps the rows that it has refused to itself.';
        hint := 'Store denied rows with on_deny => ''mark'', and count them with a filter on the decision column.';
        RETURN;
    END IF;
    SELECT f.name INTO feature FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND starts_with(f.function, 'hops_');
    IF FOUND THEN
        message := format('feature "%s" cannot follow chains through the rows of several nodes', feature);
        detail := 'hops() needs a table that has all its rows on one node.';
        hint := 'Define the feature on a stream over such a table.';
        RETURN;
    END IF;
    SELECT f.name INTO feature FROM risk_alert.feature f
     WHERE f.stream_id = s.stream_id AND f.function IN ('sum', 'count') AND f.source_id <> s.stream_id
       AND EXISTS (SELECT FROM risk_alert.feature o
                    WHERE (o.stream_id, o.source_id) = (f.source_id, s.stream_id) AND o.function IN ('sum', 'count'))
       AND EXISTS (SELECT FROM risk_alert.rule r
                    WHERE (r.stream_id, r.status) = (s.stream_id, 'active') AND (r.decision = 'deny' OR r.points >= s.deny_at)
                      AND quote_ident(f.name) = ANY (risk_alert_internal._expression_names(r.condition)))
       AND EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) c, risk_alert_internal._parse_screen(c.arguments) a
                    WHERE a.concurrency <> 'committed');
    IF FOUND THEN
        message := format('a screen cannot enforce a maximum over two tables with feature "%s" on several nodes', feature);
        detail := 'Concurrent payments in the two tables wait for each other only within one node.';
        hint := 'Store both kinds of payment in one table and create a limit, or give the screen concurrency => ''committed''.';
        RETURN;
    END IF;
    SELECT f.name, a.concurrency = 'serial' INTO feature, serial
      FROM risk_alert_internal._screens(s.relation) c, risk_alert_internal._parse_screen(c.arguments) a,
           risk_alert_internal._shared_features(s) f
     WHERE (a.concurrency = 'serial'
            OR (a.concurrency <> 'committed'
                AND EXISTS (SELECT FROM risk_alert.feature o
                             WHERE o.stream_id = s.stream_id AND risk_alert_internal._feature_uses_feature(f, o))))
       AND (SELECT bool_or(f.entity <@ n.columns AND f.entity @> n.columns) IS NOT FALSE
              FROM (SELECT risk_alert_internal._columns(s.relation, e) FROM unnest(a.entities) e) n (columns));
    IF FOUND THEN
        message := format('a screen cannot enforce a strict limit on feature "%s"', feature);
        detail := CASE WHEN serial THEN 'Concurrency serial works within one node, but the feature has rows of several.'
                       ELSE 'It has rows of several nodes and aggregates another feature, so no one node computes it.' END;
        hint := format('Add the screen with concurrency => %L', CASE WHEN serial THEN 'pending' ELSE 'committed' END)
                || COALESCE(', or with entities => ARRAY[' || quote_literal(distribution) || ']', '') || '.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._spread_problem(risk_alert.stream) IS
    'internal: why the features or screens of a stream cannot work over several nodes; NULL if they can';

CREATE FUNCTION risk_alert_internal._check_spread(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    problem record;
BEGIN
    SELECT p.* INTO problem
      FROM (SELECT s FROM risk_alert.stream s
             WHERE s.stream_id = of_stream AND risk_alert_internal._is_spread(s) OFFSET 0) t,
           risk_alert_internal._spread_problem(t.s) p;
    IF problem.message IS NOT NULL THEN
        RAISE feature_not_supported USING MESSAGE = problem.message, DETAIL = problem.detail, HINT = problem.hint;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_spread(int) IS
    'internal: raises the error that _spread_problem() finds';

CREATE FUNCTION risk_alert_internal._change_scope(s risk_alert.stream, new_scope text, routed_by text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
    kind text := risk_alert_internal._citus_kind(s.relation);
    column_name name := risk_alert_internal._distribution_column(s.relation);
    columns name[];
BEGIN
    IF new_scope IS NULL AND routed_by IS NULL THEN
        RETURN;
    ELSIF new_scope NOT IN ('node', 'cluster') THEN
        RAISE invalid_parameter_value USING MESSAGE = format('invalid scope "%s"', left(new_scope, 100)),
            HINT = 'The scopes are node and cluster.';
    END IF;
    PERFORM risk_alert_internal._check_length('distributed_by', routed_by);
    IF routed_by <> '' THEN
        columns := risk_alert_internal._columns(s.relation, routed_by);
    END IF;
    new_scope := COALESCE(new_scope, CASE WHEN risk_alert_internal._is_spread(s) THEN 'cluster' ELSE 'node' END);
    IF cardinality(columns) > 1 OR (columns IS NOT NULL AND new_scope = 'node') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'distributed_by must be one column of a cluster-wide stream',
            DETAIL = format('It is "%s", and the scope is %s.', routed_by, new_scope),
            HINT = 'Pass scope => ''cluster'', and the column by which the application chooses a node.';
    ELSIF (kind = 'distributed') <> (new_scope = 'cluster') OR (kind IS NOT NULL AND columns[1] <> column_name) THEN
        RAISE invalid_parameter_value USING MESSAGE = format('Citus decides where the rows of %s are', fullname),
            DETAIL = format('It is a %s table of Citus.', kind), HINT = 'Leave out scope and distributed_by.';
    ELSIF kind IS NOT NULL THEN
        RETURN;
    ELSIF new_scope = 'cluster' AND COALESCE(current_setting('risk_alert.node_name', true), '') = '' THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'this server is not part of a cluster',
            DETAIL = 'risk_alert.node_name is empty.', HINT = 'Set risk_alert.node_name, and restart the server.';
    END IF;
    IF routed_by IS NOT NULL OR new_scope = 'node' THEN
        column_name := columns[1];
    END IF;
    INSERT INTO risk_alert.cluster_stream AS c (stream_id, scope, distributed_by)
        VALUES (s.stream_id, new_scope, column_name)
        ON CONFLICT (stream_id) DO UPDATE SET scope = excluded.scope, distributed_by = excluded.distributed_by,
                                              removed = CASE WHEN excluded.scope = 'cluster' THEN c.removed END
        WHERE (c.scope, c.distributed_by) IS DISTINCT FROM (excluded.scope, excluded.distributed_by);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_scope(risk_alert.stream, text, text) IS
    'internal: sets the scope within a change of a stream; NULL keeps a setting, and an empty routed_by clears it';
