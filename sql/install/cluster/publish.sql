-- Publishing over the cluster: a rule set, or a change of a list, on all nodes or on none.
--
-- A publication is one global transaction.  It locks the stream's row on every live node, in the order
-- of the nodes' names, so that two publishers never wait for each other; then looks once more who is
-- live, since a node that joins later asks for what it has missed behind these locks (src/cluster/node/catchup.c);
-- gives the publication a number, its epoch, above all that any node has; and makes each node's
-- configuration equal to this node's.  What is the same already stays as it is: its windows,
-- statistics and owners.
--
-- Its own share a node does in the publisher's own transaction, with register local; otherwise in
-- a branch like any other, over the server that has its own name.
--
-- Epochs are numbers that are never given twice: any two publications have a node in
-- common, since each takes more than half of the nodes that are known.

CREATE FUNCTION risk_alert_internal._publish_nodes() RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    known text[];
    live text[];
BEGIN
    IF COALESCE(own, '') = '' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'this server is not part of a cluster',
            DETAIL = 'risk_alert.node_name is empty.',
            HINT = 'Set risk_alert.node_name, and restart the server.';
    END IF;
    PERFORM risk_alert_internal._sync_citus_nodes(false);
    SELECT array_agg(n.name ORDER BY n.name COLLATE "C"),
           array_agg(n.name ORDER BY n.name COLLATE "C") FILTER (WHERE n.live)
      INTO known, live
      FROM risk_alert.nodes n WHERE n.added;
    IF current_setting('risk_alert.lock_provider') = 'local' THEN
        RETURN known;               -- nobody tells who is live
    END IF;
    IF own <> ALL (COALESCE(live, '{}')) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('node "%s" is not a member of the cluster at present', own),
            DETAIL = 'So it does not know which nodes are.',
            HINT = 'View risk_alert.stat_coordination tells why it has no session.';
    ELSIF cardinality(live) * 2 <= cardinality(known) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'too few nodes are live to publish',
            DETAIL = format('Live are %s of %s: %s.', cardinality(live), cardinality(known), array_to_string(live, ', ')),
            HINT = 'Publishing takes more than half of the nodes, lest two halves publish different things. DROP SERVER removes a node that does not come back.';
    END IF;
    RETURN live;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_nodes() IS 'internal: the nodes that a publication goes to';

-- Only register local can commit what the caller has written together with the branches.  A branch to this very node would
-- also wait for the caller's locks.
CREATE FUNCTION risk_alert_internal._publish_check() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF pg_current_xact_id_if_assigned() IS NOT NULL THEN
        PERFORM set_config('risk_alert.commit_register', 'local', true);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_check() IS
    'internal: lets a transaction that has changes of its own publish with register local';

-- One step of a publication on a node
CREATE FUNCTION risk_alert_internal._publish_run(node text, sql text, VARIADIC params text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF node = current_setting('risk_alert.node_name') AND current_setting('risk_alert.commit_register') = 'local' THEN
        EXECUTE sql USING params[1], params[2], params[3], params[4], params[5], params[6];
    ELSE
        PERFORM risk_alert.global_execute(node, sql, params);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_run(text, text, text[]) IS 'internal: runs one step of a publication on a node';

-- Locks what is published on all nodes; which they are.  Who has come meanwhile is
-- locked out of order, so nobody waits for it.
--
-- A caller that has written already may hold a lock for which another publisher waits.  No node would detect that
-- deadlock, so such a caller waits on other nodes only for a limited time.
CREATE FUNCTION risk_alert_internal._publish_lock_all(sql text, object text) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    nodes text[] := risk_alert_internal._publish_nodes();
    has_written bool := pg_current_xact_id_if_assigned() IS NOT NULL;
    node text;
    absent text;
BEGIN
    FOREACH node IN ARRAY nodes LOOP
        IF has_written AND node <> current_setting('risk_alert.node_name') THEN
            PERFORM risk_alert_internal._publish_run(node, 'SELECT pg_catalog.set_config(''lock_timeout'', $1, true)',
                                                     COALESCE(NULLIF(current_setting('lock_timeout'), '0'), '10s'));
        END IF;
        PERFORM risk_alert_internal._publish_run(node, sql, object, 'true');
    END LOOP;
    FOREACH node IN ARRAY risk_alert_internal._publish_nodes() LOOP
        CONTINUE WHEN node = ANY (nodes);
        PERFORM risk_alert_internal._publish_run(node, sql, object, 'false');
        nodes := nodes || node;
    END LOOP;
    FOR node IN SELECT n.name FROM risk_alert.nodes n WHERE n.live AND NOT n.added LOOP
        RAISE NOTICE 'server "%" is left out, since it is not a node here', node
            USING HINT = 'Add it with the function add_node, or stop it.';
    END LOOP;
    absent := (SELECT string_agg(n.name, ', ' ORDER BY n.name) FROM risk_alert.nodes n WHERE n.added AND n.name <> ALL (nodes));
    IF absent IS NOT NULL AND absent IS DISTINCT FROM current_setting('risk_alert_asked.left_out', true) THEN
        PERFORM set_config('risk_alert_asked.left_out', absent, true);      -- one warning for the stream and its lists
        RAISE WARNING 'the publication leaves out nodes that are not members at present: %', absent USING
            DETAIL = 'If they still take payments, they use their old rules and lists until they have caught up.',
            HINT = 'SELECT * FROM risk_alert.cluster_health';
    END IF;
    RETURN nodes;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_lock_all(text, text) IS 'internal: locks what is to be published on all nodes, and names them';

-- Rule sets

-- The table's lock is for those who ask what was published
CREATE FUNCTION risk_alert_internal._publish_begin(wait bool) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    before text := current_setting('lock_timeout');
BEGIN
    IF NOT wait THEN
        PERFORM set_config('lock_timeout', '1s', true);
    END IF;
    LOCK TABLE risk_alert.list_epoch IN ROW EXCLUSIVE MODE;
    RETURN before;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_begin(bool) IS
    'internal: begins to lock what is published; returns the lock_timeout to be restored';

CREATE FUNCTION risk_alert_internal._publish_lock(stream_name text, wait bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id int := (risk_alert_internal._find_stream(stream_name)).stream_id;
    before text := risk_alert_internal._publish_begin(wait);
BEGIN
    PERFORM FROM risk_alert.stream s WHERE s.stream_id = id FOR UPDATE;
    IF NOT FOUND THEN               -- dropped while we waited
        PERFORM risk_alert_internal._find_stream(stream_name);
    END IF;
    PERFORM set_config('lock_timeout', before, true);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_lock(text, bool) IS 'internal: locks a stream''s configuration until the transaction ends';

-- What a publisher must know of a node, of these lists and of the stream
CREATE FUNCTION risk_alert_internal._publish_state(stream_name text, lists text[], OUT epoch bigint, OUT missing text[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    epoch := COALESCE((risk_alert_internal._find_stream(stream_name)).epoch, 0);
    missing := ARRAY(SELECT u.name FROM unnest(lists) u (name)
                      WHERE NOT EXISTS (SELECT FROM risk_alert.list l WHERE l.name = u.name));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_state(text, text[]) IS 'internal: a stream''s epoch, 0 if it was never published, and which of the lists are not there';

CREATE FUNCTION risk_alert_internal._conditions_and_inputs(definition jsonb) RETURNS SETOF text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE ROWS 20
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e #>> '{}'
      FROM unnest('{$.rules[*].condition, $.rules[*].former_condition, $.models[*].inputs[*]}'::jsonpath[]) path,
           jsonb_path_query(definition, path) e
$$;
COMMENT ON FUNCTION risk_alert_internal._conditions_and_inputs(jsonb) IS 'internal: the expressions of a definition that may use lists';

CREATE FUNCTION risk_alert_internal._lists_of(definition jsonb) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT DISTINCT risk_alert_internal._lists_used(e) FROM risk_alert_internal._conditions_and_inputs(definition) e)
$$;
COMMENT ON FUNCTION risk_alert_internal._lists_of(jsonb) IS
    'internal: the lists that a definition''s rules and models use';

CREATE FUNCTION risk_alert_internal._current_rule_set(stream_name text, OUT version bigint, OUT definition jsonb, OUT lists text[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
BEGIN
    version := s.version;
    definition := risk_alert_internal._with_files(s.stream_id, risk_alert_internal._definition(s.stream_id))
                  || jsonb_build_object('origin', risk_alert_internal._origin(s));
    lists := risk_alert_internal._lists_of(definition);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._current_rule_set(text) IS 'internal: a stream''s configuration here, and the lists that it uses';

-- What was published last, though it may have been changed here since
CREATE FUNCTION risk_alert_internal._published_rule_set(stream_name text, OUT epoch bigint, OUT definition jsonb, OUT lists text[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
BEGIN
    epoch := s.epoch;
    SELECT risk_alert_internal._with_files(s.stream_id, r.definition) INTO definition
      FROM risk_alert.rule_set r WHERE r.stream_id = s.stream_id AND r.version = s.epoch_version;
    lists := risk_alert_internal._lists_of(definition);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._published_rule_set(text) IS 'internal: the rule set of a stream that was published last, and the lists that it uses; NULL: none was';

-- Makes this node's configuration of the stream that of the definition.  What it can't have
-- here (a column is missing, the role may not read it) is an error.  expected: the version that the
-- definition was read from, if it is this node's own.
CREATE FUNCTION risk_alert_internal._install_publication(stream_name text, new_epoch bigint, wanted jsonb,
                                                         expected bigint, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    w record;
BEGIN
    PERFORM risk_alert_internal._publish_lock(stream_name, true);
    s := risk_alert_internal._find_stream(stream_name);
    IF s.version <> expected THEN
        RAISE serialization_failure USING
            MESSAGE = format('stream "%s" was changed while it was being published', s.name),
            HINT = 'Try again.';
    ELSIF s.epoch >= new_epoch THEN
        RAISE serialization_failure USING
            MESSAGE = format('epoch %s of stream "%s" is not newer than what is in use here', new_epoch, s.name),
            DETAIL = format('In use is epoch %s.', s.epoch),
            HINT = 'Try again.';
    END IF;
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);
    FOR w IN SELECT l.key AS name, l.value AS contents FROM jsonb_each(COALESCE(wanted -> 'lists', '{}')) l ORDER BY l.key LOOP
        IF NOT EXISTS (SELECT FROM risk_alert.list l WHERE l.name = w.name) THEN
            PERFORM risk_alert_internal._set_list(w.name, w.contents, caller);
        END IF;
    END LOOP;

    -- this reads a stored format: a publication without a scope, of 0.6 or before, counts the rows of one node
    PERFORM risk_alert_internal._change_scope(s, 'node', NULL)
      WHERE expected IS NULL AND NOT wanted ? 'scope' AND risk_alert_internal._citus_kind(s.relation) IS NULL
        AND NOT risk_alert_internal._is_spread(s);
    PERFORM risk_alert_internal._apply_definition(s, wanted, caller);
    UPDATE risk_alert.stream u
       SET epoch = new_epoch,
           epoch_version = u.version,
           epoch_role = caller
     WHERE u.stream_id = s.stream_id;
    PERFORM risk_alert_internal._end_change(s.stream_id);
    PERFORM risk_alert_internal._complete_stream(s, caller);
    PERFORM risk_alert_internal._copy_publishers_actions() WHERE risk_alert_internal._is_spread(s);

    -- now, since the transaction may go on to change it
    UPDATE risk_alert.rule_set u SET epoch = new_epoch WHERE u.stream_id = s.stream_id AND u.version = s.version;
    PERFORM risk_alert_internal._write_version(s.stream_id, s.version);
    PERFORM risk_alert_internal._store_origin(s, wanted -> 'origin');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._install_publication(text, bigint, jsonb, bigint, regrole) IS
    'internal: see _publish_apply()';

CREATE FUNCTION risk_alert_internal._publish_apply_as(stream_name text, new_epoch bigint, wanted jsonb, expected bigint, ticket bigint)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._install_publication(stream_name, new_epoch, wanted, expected,
                                                    risk_alert_internal._caller(ticket))
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_apply_as(text, bigint, jsonb, bigint, bigint) IS 'internal: see _publish_apply()';

CREATE FUNCTION risk_alert_internal._publish_apply(stream text, epoch bigint, definition jsonb, expected bigint) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._publish_apply_as(stream, epoch, definition, expected, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert_internal._publish_apply(text, bigint, jsonb, bigint) IS
    'internal: puts a published rule set into use on this node; new rules and features are the caller''s';

-- Gives a stream that is published to other nodes the scope cluster, unless its scope was chosen.  Otherwise each node
-- would count only its own rows, and allow the whole maximum of a limit.
CREATE FUNCTION risk_alert_internal._choose_scope(stream_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    detail text;
    hint text;
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.nodes n WHERE n.added AND NOT n.self)
       OR (risk_alert_internal._current_rule_set(stream_name)).definition ? 'scope' THEN
        RETURN;
    END IF;
    PERFORM risk_alert.alter_stream(stream_name, scope => 'cluster');
EXCEPTION WHEN feature_not_supported THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
    RAISE feature_not_supported USING MESSAGE = SQLERRM, DETAIL = concat_ws(' ', detail, hint),
        HINT = format('SELECT risk_alert.alter_stream(%L, scope => ''node'') -- if each node is to count only its own rows',
                      stream_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._choose_scope(text) IS
    'internal: gives a stream that has no scope yet the scope cluster, if there are other nodes';

-- A feature counts all nodes only if its source spans them too, so the source must have a scope.
CREATE FUNCTION risk_alert_internal._check_source_scopes(stream_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    f jsonb;
BEGIN
    FOR f IN SELECT jsonb_path_query((risk_alert_internal._current_rule_set(stream_name)).definition, '$.features[*] ? (exists (@.source))') LOOP
        IF NOT (risk_alert_internal._current_rule_set(f ->> 'source')).definition ? 'scope' THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = format('feature "%s" would count only one node''s rows of stream "%s"', f ->> 'name', f ->> 'source'),
                DETAIL = 'That stream has no scope yet. Give it the scope node if this is intended.',
                HINT = format('SELECT risk_alert.alter_stream(%L, scope => ''cluster'') -- then publish both streams', f ->> 'source');
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_source_scopes(text) IS 'internal: refuses to publish a feature whose source has no scope';

CREATE FUNCTION risk_alert.publish_cluster(stream text) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    setup jsonb;
    problem record;
    rule_set record;
    nodes text[];
    node text;
    state record;
    absent text[];
    missing text[] := '{}';
    own_epoch bigint;
    new_epoch bigint := 0;
    newest text;
    all_numbered bool := true;
BEGIN
    PERFORM risk_alert_internal._not_null('stream', stream);
    setup := risk_alert_internal._stream_setup(stream);
    IF setup ->> 'table' IS NOT NULL AND risk_alert_internal._citus_kind((setup ->> 'table')::regclass) IS NULL THEN
        PERFORM risk_alert_internal._choose_scope(stream);
        setup := risk_alert_internal._stream_setup(stream);
    END IF;
    PERFORM risk_alert_internal._publish_check();
    IF setup ->> 'table' IS NULL THEN
        RAISE undefined_table USING MESSAGE = format('the table of stream "%s" no longer exists', stream),
            HINT = format('SELECT risk_alert.unwatch(%L)', stream);
    ELSIF (setup -> 'citus')::bool THEN
        PERFORM risk_alert_internal._check_citus_publication(stream);
    ELSIF (setup -> 'spread')::bool THEN
        PERFORM risk_alert_internal._check_source_scopes(stream);
        problem := risk_alert_internal._own_node_problem();
        IF problem.message IS NOT NULL THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = problem.message, DETAIL = problem.detail, HINT = problem.hint;
        END IF;
    END IF;
    nodes := risk_alert_internal._publish_lock_all('SELECT risk_alert_internal._prepare_stream($1::jsonb, $2::bool)',
                                                   setup::text);

    rule_set := risk_alert_internal._current_rule_set(stream);
    SELECT COALESCE(array_agg(m.list ORDER BY m.list), '{}') INTO absent
      FROM unnest((risk_alert_internal._publish_state(stream, rule_set.lists)).missing) m (list);
    FOREACH node IN ARRAY nodes LOOP
        IF node = own THEN
            state := risk_alert_internal._state_for(setup, rule_set.lists);
            own_epoch := state.epoch;
        ELSE
            SELECT * INTO state
              FROM risk_alert.on_node(node, 'SELECT * FROM risk_alert_internal._state_for($1::jsonb, $2::text[])',
                                      ARRAY[setup::text, rule_set.lists::text])
                   n (epoch bigint, missing text[], numbered bool);
        END IF;
        IF state.epoch > new_epoch THEN
            new_epoch := state.epoch;
            newest := node;
        END IF;
        missing := missing || state.missing;
        all_numbered := all_numbered AND state.numbered;
    END LOOP;
    IF own_epoch < new_epoch THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('node "%s" has not caught up with what was published of stream "%s"', own, stream),
            DETAIL = format('Node "%s" has epoch %s of it, and this one %s. Its rule set would undo that.', newest, new_epoch, COALESCE(NULLIF(own_epoch, 0)::text, 'none')),
            HINT = format('SELECT risk_alert.pull_cluster(%L, %L) -- then make your changes again', stream, newest);
    END IF;
    new_epoch := new_epoch + 1;

    -- nodes that were defined by hand get their ranges of alert ids here; with other registers, we must not write
    IF NOT all_numbered AND current_setting('risk_alert.commit_register') = 'local' THEN
        PERFORM risk_alert_internal._number_nodes();
    ELSIF NOT all_numbered THEN
        PERFORM FROM risk_alert.on_node(own, 'SELECT risk_alert_internal._number_nodes()') n (nothing text);
    END IF;

    -- the nodes of one stream need the same lists
    PERFORM risk_alert_internal._share_list(l, false) FROM unnest(rule_set.lists) l
      WHERE (setup -> 'spread')::bool AND l <> ALL (absent) ORDER BY l;

    -- a list that is not here either is as missing there as it is here
    rule_set.definition := rule_set.definition || jsonb_build_object('lists',
        COALESCE((SELECT jsonb_object_agg(m.list, risk_alert_internal._list_contents(m.list))
                    FROM (SELECT DISTINCT u.list FROM unnest(missing) u (list)) m
                   WHERE m.list <> ALL (absent)), '{}'));
    FOREACH node IN ARRAY nodes LOOP
        PERFORM risk_alert_internal._publish_run(node, 'SELECT risk_alert_internal._publish_apply($1, $2::bigint, $3::jsonb, $4::bigint)',
                                        stream, new_epoch::text, rule_set.definition::text,
                                        CASE WHEN node = own THEN rule_set.version::text END);
    END LOOP;
    RETURN new_epoch;
END
$$;
COMMENT ON FUNCTION risk_alert.publish_cluster(text) IS
    'installs this node''s rule set of a stream (thresholds, references, features, models and rules) on all live '
    'nodes, atomically at commit, and creates the stream and its screens where they are missing; returns the epoch, '
    'which identifies the publication in alerts. The stream gets the scope cluster, unless it was given a scope';
REVOKE ALL ON FUNCTION risk_alert.publish_cluster(text) FROM PUBLIC;

CREATE FUNCTION risk_alert.pull_cluster(stream text, node text) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    there record;
    here record;
    contents jsonb;
    lists jsonb := '{}';
    list text;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,node', stream, node);
    SELECT * INTO there
      FROM risk_alert.on_node(node, 'SELECT * FROM risk_alert_internal._published_rule_set($1)', ARRAY[stream])
           n (epoch bigint, definition jsonb, lists text[]);
    here := risk_alert_internal._publish_state(stream, there.lists);
    IF there.epoch IS NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('stream "%s" was never published on node "%s"', stream, node),
            HINT = format('SELECT risk_alert.publish_cluster(%L) -- on that node', stream);
    ELSIF here.epoch >= there.epoch THEN
        RETURN here.epoch;
    END IF;
    FOREACH list IN ARRAY here.missing LOOP
        SELECT n.contents INTO contents
          FROM risk_alert.on_node(node, 'SELECT risk_alert_internal._list_contents($1)', ARRAY[list]) n (contents jsonb);
        lists := lists || jsonb_build_object(list, contents);
    END LOOP;
    PERFORM risk_alert_internal._publish_apply(stream, there.epoch, there.definition || jsonb_build_object('lists', lists), NULL);
    RETURN there.epoch;
END
$$;
COMMENT ON FUNCTION risk_alert.pull_cluster(text, text) IS
    'fetches the latest published rule set of a stream from another node and installs it here, as a new node must; '
    'returns its epoch';
REVOKE ALL ON FUNCTION risk_alert.pull_cluster(text, text) FROM PUBLIC;

-- Lists

-- A list is published once it was changed on all nodes, or the published rules of a stream use it.  A database that is
-- no node, such as a copy of one, changes only its own lists.
CREATE FUNCTION risk_alert_internal._is_published_list(list_name text) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.list_epoch p WHERE p.name = list_name AND p.epoch > 0 AND NOT p.dropped)
       -- with a join, the planner could parse every stored version before it finds the published ones
       AND NOT EXISTS (
           SELECT FROM risk_alert.stream s
            WHERE (SELECT list_name = ANY (risk_alert_internal._lists_of(r.definition)) FROM risk_alert.rule_set r
                    WHERE (r.stream_id, r.version) = (s.stream_id, s.epoch_version))) THEN
        RETURN false;
    END IF;
    RETURN (risk_alert_internal._own_node_problem()).message IS NULL
       AND EXISTS (SELECT FROM risk_alert.nodes n WHERE n.added AND NOT n.self);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._is_published_list(text) IS 'internal: do changes of a list go to all nodes by default?';

CREATE FUNCTION risk_alert_internal._list_lock(list_name text, wait bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    before text := risk_alert_internal._publish_begin(wait);
BEGIN
    PERFORM risk_alert_internal._label('list', list_name);
    INSERT INTO risk_alert.list_epoch (name) VALUES (list_name) ON CONFLICT (name) DO NOTHING;
    PERFORM FROM risk_alert.list_epoch l WHERE l.name = list_name FOR UPDATE;
    PERFORM set_config('lock_timeout', before, true);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_lock(text, bool) IS 'internal: locks a list against other changes on all nodes, until the transaction ends';

CREATE FUNCTION risk_alert_internal._list_state(list_name text, OUT epoch bigint, OUT dropped bool)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(pg_catalog.max(l.epoch), 0), COALESCE(pg_catalog.bool_or(l.dropped), false)
      FROM risk_alert.list_epoch l WHERE l.name = list_name
$$;
COMMENT ON FUNCTION risk_alert_internal._list_state(text) IS 'internal: a list''s epoch, 0 if it was never changed on all nodes, and whether it was dropped with that';

CREATE FUNCTION risk_alert_internal._note_list_epoch(list_name text, new_epoch bigint, is_dropped bool, is_modified bool, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
BEGIN
    INSERT INTO risk_alert.list_epoch AS l (name, epoch, dropped, epoch_role)
        VALUES (list_name, new_epoch, is_dropped, caller)
        ON CONFLICT (name) DO UPDATE
            SET epoch = EXCLUDED.epoch, dropped = EXCLUDED.dropped, epoch_role = EXCLUDED.epoch_role;
    UPDATE risk_alert.list l SET modified = is_modified WHERE l.name = list_name AND l.modified <> is_modified;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_list_epoch(text, bigint, bool, bool, bigint) IS 'internal: notes a change of a list on all nodes';

-- Makes a change of a list on this node that all others make too, with the caller's rights.  "change" has what the
-- publisher has determined for all nodes.  Its time and author reach the list's triggers as settings, and hold for the
-- rest of the transaction.
CREATE FUNCTION risk_alert_internal._list_apply(list text, epoch bigint, action text, value text, change jsonb)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    modified bool := (SELECT l.modified IS TRUE FROM risk_alert.stat_lists l WHERE l.list = _list_apply.list);
    expires timestamptz := change ->> 'expires';
    note text := change ->> 'note';
    spellings text[] := change ->> 'spellings';
    checksum numeric := change ->> 'checksum';
BEGIN
    PERFORM set_config('risk_alert_list.time', change ->> 'time', true),
            set_config('risk_alert_list.author', COALESCE(change ->> 'author', ''), true);
    IF action IN ('add', 'remove', 'replace', 'extend') AND modified IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = format('list "%s" does not exist', list),
            HINT = format('SELECT risk_alert.create_list(%L, cluster => true)'
                          ' -- if it exists on one node, call publish_list() there instead', list);
    END IF;

    -- the first change on all nodes may find lists that differ
    IF checksum IS NOT NULL THEN
        modified := modified OR checksum <> risk_alert_internal._list_checksum(list);
    END IF;
    CASE action
        WHEN 'create' THEN
            PERFORM risk_alert.create_list(list);
        WHEN 'drop' THEN
            PERFORM risk_alert.drop_list(list, cluster => false);
        WHEN 'add' THEN
            PERFORM risk_alert.list_add(list, value, expires, note, cluster => false);
        WHEN 'remove' THEN
            -- which spellings are equal depends on the rules, and those of the publisher decide
            PERFORM risk_alert_internal._list_remove(list, value, spellings, risk_alert_internal._ticket());
        WHEN 'replace', 'extend' THEN
            PERFORM risk_alert_internal._replace_list(list, value::text[], expires, note, false, action = 'extend', NULL,
                                                      risk_alert_internal._ticket());
    END CASE;
    PERFORM risk_alert_internal._note_list_epoch(list, epoch, action = 'drop', modified AND action IN ('add', 'remove', 'extend'), risk_alert_internal._ticket());
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_apply(text, bigint, text, text, jsonb) IS
    'internal: one node''s share of a change of a list on all nodes';

-- A node that has missed earlier changes (it has not caught up yet, or is new) gets the whole list first
CREATE FUNCTION risk_alert_internal._publish_list(action text, list text, value text, expires timestamptz, note text) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    nodes text[];
    node text;
    epochs bigint[] := '{}';
    state record;
    latest bigint := -1;
    gone bool;
    source text;
    contents jsonb;
    spellings text[];
    was_there bool;
    change jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('list', list);
    IF action IN ('add', 'remove', 'replace', 'extend') THEN
        PERFORM risk_alert_internal._not_null('value', value);
    END IF;
    PERFORM risk_alert_internal._publish_check();
    nodes := risk_alert_internal._publish_lock_all('SELECT risk_alert_internal._list_lock($1, $2::bool)', list);
    FOREACH node IN ARRAY nodes LOOP
        IF node = own THEN
            state := risk_alert_internal._list_state(list);
        ELSE
            SELECT n.epoch, n.dropped INTO state
              FROM risk_alert.on_node(node, 'SELECT * FROM risk_alert_internal._list_state($1)', ARRAY[list]) n (epoch bigint, dropped bool);
        END IF;
        epochs := epochs || state.epoch;
        IF state.epoch > latest THEN
            latest := state.epoch;
            gone := state.dropped;
            source := node;
        END IF;
    END LOOP;
    IF action = 'catch up' AND gone THEN
        RETURN NULL;
    ELSIF latest > ANY (epochs) AND NOT gone THEN
        PERFORM risk_alert_internal._warn_of_losses(
            list, source, ARRAY(SELECT u.name FROM unnest(nodes, epochs) u (name, epoch) WHERE u.epoch < latest));
        IF source = own THEN
            contents := risk_alert_internal._list_contents(list);
        ELSE
            SELECT n.contents INTO contents
              FROM risk_alert.on_node(source, 'SELECT risk_alert_internal._list_contents($1)', ARRAY[list]) n (contents jsonb);
        END IF;
    END IF;

    spellings := CASE action WHEN 'remove' THEN risk_alert_internal._equal_entries(list, value)
                             ELSE ARRAY[value] END;
    was_there := EXISTS (SELECT FROM risk_alert.list_entries e
                          WHERE e.list = _publish_list.list AND e.value = ANY (spellings));

    -- The time is taken under the lock, so that it grows from change to change
    change := jsonb_build_object(
        'expires', expires, 'note', note, 'author', current_setting('risk_alert_list.author', true),
        'time', COALESCE(NULLIF(current_setting('risk_alert_list.time', true), ''),
                         to_jsonb(clock_timestamp()) #>> '{}'),
        'spellings', CASE WHEN action = 'remove' THEN spellings::text END,
        'checksum', CASE WHEN latest = 0 THEN risk_alert_internal._list_checksum(list) END);
    FOR i IN 1 .. cardinality(nodes) LOOP
        IF epochs[i] < latest THEN
            PERFORM risk_alert_internal._publish_run(nodes[i], 'SELECT risk_alert_internal._adopt_list($1, $2::bigint, $3::bool, $4::jsonb)',
                                            list, latest::text, gone::text, contents::text);
        END IF;
        CONTINUE WHEN action = 'catch up';
        PERFORM risk_alert_internal._publish_run(
            nodes[i], 'SELECT risk_alert_internal._list_apply($1, $2::bigint, $3, $4, $5::jsonb)',
            list, (latest + 1)::text, action, value, change::text);
    END LOOP;
    RETURN was_there = (action = 'remove');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_list(text, text, text, timestamptz, text) IS 'internal: changes a list on all live nodes, or on none';

CREATE FUNCTION risk_alert_internal._publish_list(action text, list text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._publish_list(action, list, NULL, NULL, NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_list(text, text) IS 'internal: makes or drops a list on all live nodes, or on none';

-- A change on this node alone, of a list that is changed on all nodes otherwise
CREATE FUNCTION risk_alert_internal._list_changed(list_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF EXISTS (SELECT FROM risk_alert.list_epoch p JOIN risk_alert.list l USING (name)
                WHERE l.name = list_name AND p.epoch > 0 AND NOT l.modified) THEN
        UPDATE risk_alert.list l SET modified = true WHERE l.name = list_name AND NOT l.modified;
    END IF;

    -- an earlier transaction's DELETE is no longer the latest change
    IF EXISTS (SELECT FROM risk_alert.list_deletion d JOIN risk_alert.list l USING (list_id)
                WHERE l.name = list_name AND d.deleted_at <> now()) THEN
        BEGIN
            DELETE FROM risk_alert.list_deletion x
             WHERE x.ctid IN (SELECT d.ctid FROM risk_alert.list_deletion d JOIN risk_alert.list l USING (list_id)
                               WHERE l.name = list_name AND d.deleted_at <> now() FOR UPDATE OF d SKIP LOCKED);
        EXCEPTION WHEN serialization_failure THEN
            NULL;       -- another transaction has removed the row since our snapshot
        END;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_changed(text) IS 'internal: notes that a list was changed on this node';

-- Catching up: src/cluster/node/catchup.c

CREATE FUNCTION risk_alert_internal._is_member(node text, run text) RETURNS bool
    LANGUAGE c VOLATILE STRICT PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_is_member_fn';
COMMENT ON FUNCTION risk_alert_internal._is_member(text, text) IS
    'internal: is the node a member of the cluster, in this session of it, as far as this one knows?';

-- The order matters: see there.  The lock is against that of _publish_begin().
CREATE FUNCTION risk_alert_internal._publications(asker text, run text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT risk_alert_internal._is_member(asker, run) THEN
        RETURN NULL;
    END IF;
    LOCK TABLE risk_alert.list_epoch IN SHARE MODE;
    RETURN jsonb_build_object(
        'actions', risk_alert_internal._shared_actions(),
        'streams', COALESCE((SELECT jsonb_object_agg(s.name, s.epoch) FROM risk_alert.stream s WHERE s.epoch IS NOT NULL), '{}'),
        'lists', COALESCE((SELECT jsonb_object_agg(l.name, jsonb_build_object('epoch', l.epoch, 'dropped', l.dropped))
                             FROM risk_alert.list_epoch l WHERE l.epoch > 0), '{}'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publications(text, text) IS
    'internal: the epochs of what was published on this node, for another one that catches up; NULL: it is not known as a member';

-- What others have and this node does not, by their answers: lists first, since rules use them,
-- and those that were dropped last.  Streams that were never published here are none of its business.
CREATE FUNCTION risk_alert_internal._behind(answers jsonb)
    RETURNS TABLE (kind text, name text, node text, role oid, epoch bigint, dropped bool)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
DECLARE
    publisher oid := COALESCE((SELECT s.epoch_role FROM risk_alert.stream s WHERE s.epoch_role IS NOT NULL ORDER BY s.stream_id LIMIT 1),
                              (SELECT l.epoch_role FROM risk_alert.list_epoch l WHERE l.epoch_role IS NOT NULL ORDER BY l.name LIMIT 1));
BEGIN
    RETURN QUERY
        SELECT b.kind, b.name, b.node, b.role, b.epoch, b.dropped
          FROM (SELECT DISTINCT ON (e.key) 'list' AS kind, e.key AS name, a.key AS node,
                       COALESCE(l.epoch_role::oid, publisher) AS role,
                       (e.value ->> 'epoch')::bigint AS epoch, (e.value ->> 'dropped')::bool AS dropped
                  FROM jsonb_each(answers) a CROSS JOIN jsonb_each(a.value -> 'lists') e
                  LEFT JOIN risk_alert.list_epoch l ON l.name = e.key
                 WHERE (e.value ->> 'epoch')::bigint > COALESCE(l.epoch, 0)
                 ORDER BY e.key, (e.value ->> 'epoch')::bigint DESC, a.key) b
        UNION ALL
        SELECT c.kind, c.name, c.node, c.role, c.epoch, false
          FROM (SELECT DISTINCT ON (s.name) 'stream' AS kind, s.name AS name, a.key AS node, s.epoch_role::oid AS role,
                       (a.value -> 'streams' ->> s.name)::bigint AS epoch
                  FROM risk_alert.stream s CROSS JOIN jsonb_each(answers) a
                 WHERE (a.value -> 'streams' ->> s.name)::bigint > s.epoch
                 ORDER BY s.name, (a.value -> 'streams' ->> s.name)::bigint DESC, a.key) c
        ORDER BY 6, 1, 2;
    RETURN QUERY
        SELECT 'actions', a.key, a.key, publisher, 0::bigint, false FROM jsonb_each(answers) a, risk_alert_internal._shared_actions() own
         WHERE a.value -> 'actions' <> own;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._behind(jsonb) IS 'internal: what other nodes have published and this one has not';

CREATE FUNCTION risk_alert_internal._published(stream text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    p record := risk_alert_internal._published_rule_set(stream);
BEGIN
    RETURN CASE WHEN p.epoch IS NOT NULL
                THEN jsonb_build_object('epoch', p.epoch, 'definition', p.definition, 'lists', p.lists) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._published(text) IS 'internal: the rule set of a stream that was published last, for another node; NULL: none was';

-- content: what _published() says on another node, and lists that are missing here
CREATE FUNCTION risk_alert_internal._adopt_rule_set(stream text, epoch bigint, dropped bool, content jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._publish_lock(stream, true);
    epoch := (content -> 'published' ->> 'epoch')::bigint;
    IF (risk_alert_internal._publish_state(stream, '{}')).epoch < epoch THEN     -- it may have been published here meanwhile
        PERFORM risk_alert_internal._publish_apply(stream, epoch,
                                          content -> 'published' -> 'definition' || jsonb_build_object('lists', content -> 'lists'), NULL);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._adopt_rule_set(text, bigint, bool, jsonb) IS 'internal: puts a rule set into use that was published while this node was away';

CREATE FUNCTION risk_alert_internal._set_list_as(list_name text, contents jsonb, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._set_list(list_name, contents, risk_alert_internal._caller(ticket));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_list_as(text, jsonb, bigint) IS 'internal: gives a list these values';

CREATE FUNCTION risk_alert_internal._adopt_list(list text, epoch bigint, dropped bool, content jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._list_lock(list, true);
    IF (risk_alert_internal._list_state(list)).epoch >= epoch THEN
        RETURN;
    ELSIF NOT dropped THEN
        -- content is NULL on the source node
        PERFORM risk_alert_internal._set_list_as(list, content, risk_alert_internal._ticket()) WHERE content IS NOT NULL;
    ELSIF EXISTS (SELECT FROM risk_alert.lists l WHERE l.list = _adopt_list.list) THEN
        PERFORM risk_alert.drop_list(list, cluster => false);
    END IF;
    PERFORM risk_alert_internal._note_list_epoch(list, epoch, dropped, false, risk_alert_internal._ticket());
END
$$;
COMMENT ON FUNCTION risk_alert_internal._adopt_list(text, bigint, bool, jsonb) IS 'internal: gives a list the values that it got on all nodes while this one was away';

CREATE FUNCTION risk_alert_internal._catching_up(OUT since timestamptz, OUT behind bool)
    LANGUAGE c VOLATILE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_catching_up_fn';
COMMENT ON FUNCTION risk_alert_internal._catching_up() IS
    'internal: since when events wait until this node has caught up with publications of others (NULL: they do not), and whether it has yet to';

-- Comparing nodes

CREATE FUNCTION risk_alert_internal._cluster_rule_sets(
        OUT node text, OUT stream text, OUT epoch bigint, OUT version bigint, OUT modified bool, OUT error text)
    RETURNS SETOF record
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    unknown bool := current_setting('risk_alert.lock_provider', true) = 'local';    -- who is live
BEGIN
    RETURN QUERY
        SELECT COALESCE(NULLIF(own, ''), '(this)'), s.stream, s.epoch, s.version, s.modified, NULL FROM risk_alert.streams s;
    RETURN QUERY
        SELECT a.node, t.stream, t.epoch, t.version, t.modified, a.error
          FROM risk_alert_internal._ask_nodes(
                   COALESCE((SELECT array_agg(n.name) FROM risk_alert.nodes n WHERE n.added AND n.name <> own AND (n.live OR unknown)), '{}'),
                   'SELECT COALESCE(pg_catalog.jsonb_agg(pg_catalog.to_jsonb(s)), ''[]'') FROM risk_alert.streams s') a
          LEFT JOIN LATERAL jsonb_to_recordset(a.answer::jsonb) t (stream text, epoch bigint, version bigint, modified bool) ON true;
    RETURN QUERY
        SELECT n.name, NULL::text, NULL::bigint, NULL::bigint, NULL::bool, 'it is no member of the cluster at present'
          FROM risk_alert.nodes n WHERE n.added AND n.name <> own AND NOT n.live AND NOT unknown;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._cluster_rule_sets() IS 'internal: see view cluster_rule_sets';
