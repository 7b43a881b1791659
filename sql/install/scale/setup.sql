-- What a publication brings besides the rule set: the stream itself, its screens, and the owners of shared entities.

CREATE FUNCTION risk_alert_internal._collated_type(type oid, typmod int, collation_id oid) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format_type(type, typmod)
           || CASE WHEN collation_id <> t.typcollation THEN ' COLLATE ' || collation_id::regcollation ELSE '' END
      FROM pg_type t WHERE t.oid = type
$$;
COMMENT ON FUNCTION risk_alert_internal._collated_type(oid, int, oid) IS
    'internal: the type of a column as in CREATE TABLE, with its collation unless that is the default';

CREATE FUNCTION risk_alert_internal._stream_setup(stream_name text) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_build_object(
               'node', current_setting('risk_alert.node_name', true),
               'stream', s.name, 'table', risk_alert_internal._qualified(s.relation),
               'key', risk_alert_internal._column_list(s.key), 'event_time', quote_ident(s.event_time),
               'created_at', s.created_at, 'spread', risk_alert_internal._is_spread(s),
               'citus', risk_alert_internal._citus_kind(s.relation) IS NOT DISTINCT FROM 'distributed',
               'owners', (SELECT c.owners::text FROM risk_alert.cluster_stream c WHERE c.stream_id = s.stream_id),
               'types', (SELECT jsonb_object_agg(
                                    a.attname,
                                    risk_alert_internal._collated_type(a.atttypid, a.atttypmod, a.attcollation))
                           FROM pg_attribute a
                          WHERE a.attrelid = s.relation AND a.attnum > 0 AND NOT a.attisdropped
                            AND risk_alert_internal._is_spread(s)),
               'screens', ARRAY(
                   SELECT jsonb_build_object('definition', c.definition, 'arguments', c.arguments::text)
                     FROM risk_alert_internal._screens(s.relation) c WHERE c.on_table = s.relation))
      FROM risk_alert_internal._find_stream(stream_name) s
$$;
COMMENT ON FUNCTION risk_alert_internal._stream_setup(text) IS
    'internal: what another node needs to create the same stream';

-- Returns why this database cannot act as a node, if so.  One reason is being a copy of a node's database, where
-- add_node() and remove_node() would change the original's cluster.
CREATE FUNCTION risk_alert_internal._own_node_problem(OUT message text, OUT detail text, OUT hint text) RETURNS record
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    named text;
BEGIN
    SELECT n.dbname INTO named FROM risk_alert.nodes n JOIN pg_foreign_server s ON s.srvname = n.name
     WHERE n.name = own;
    IF COALESCE(own, '') = '' THEN
        message := 'this server is not part of a cluster';
        detail := 'risk_alert.node_name is empty.';
        hint := 'Set risk_alert.node_name, and restart the server.';
    ELSIF NOT FOUND THEN
        message := 'this node has not been added to the cluster';
        detail := format('There is no foreign server for "%s", so features on other nodes may lack its rows.', own);
        hint := format('SELECT risk_alert.%s(%L, %L) -- as a superuser, with a host that all nodes can reach',
                       'add_node', own,
                       format('host=%s port=%s', COALESCE(host(inet_server_addr()), 'localhost'),
                              current_setting('port')));
    ELSIF named <> current_database() THEN
        message := 'the foreign server of this node names another database';
        detail := format('Node "%s" is database "%s". Features here read the rows of its cluster.', own, named);
        SELECT format('SELECT risk_alert.alter_stream(stream, scope => ''node'') FROM risk_alert.streams '
                      'WHERE scope = ''cluster''; DROP SERVER %s CASCADE '
                      '-- if this is a copy; if the database was renamed, call add_node() again instead',
                      string_agg(quote_ident(n.name), ', ' ORDER BY n.name)) INTO hint
          FROM risk_alert.nodes n JOIN pg_foreign_server s ON s.srvname = n.name;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._own_node_problem() IS
    'internal: why this database is not one of the plain nodes that it knows; NULL if it is';

CREATE FUNCTION risk_alert_internal._check_same_types(here jsonb, setup jsonb) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record;
BEGIN
    SELECT a.attname AS name, t.type, t.wanted INTO c
      FROM pg_attribute a,
           LATERAL (SELECT risk_alert_internal._collated_type(a.atttypid, a.atttypmod, a.attcollation),
                           setup -> 'types' ->> a.attname) t (type, wanted)
     WHERE a.attrelid = to_regclass(here ->> 'table') AND t.type <> t.wanted ORDER BY a.attnum;
    IF FOUND THEN
        RAISE datatype_mismatch USING
            MESSAGE = format('column "%s" of table %s has different types on the nodes', c.name, here ->> 'table'),
            DETAIL = format('It is %s on node "%s", and %s on node "%s".',
                            c.wanted, setup ->> 'node', c.type, here ->> 'node'),
            HINT = format('BEGIN; DROP TRIGGER IF EXISTS risk_alert_capture ON %1$s; '
                          'ALTER TABLE %1$s ALTER %2$I TYPE %3$s USING %2$I::%3$s; '
                          'SELECT risk_alert.alter_stream(stream) FROM risk_alert.streams WHERE stream = %4$L; '
                          'COMMIT -- on node %5$s, if its values fit that type',
                          here ->> 'table', c.name, c.wanted, here ->> 'stream', here ->> 'node');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_same_types(jsonb, jsonb) IS
    'internal: refuses a column that has another type here than in the publisher''s _stream_setup()';

CREATE FUNCTION risk_alert_internal._store_owners(stream_name text, nodes name[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id int := (risk_alert_internal._find_stream(stream_name)).stream_id;
BEGIN
    IF nodes IS DISTINCT FROM (SELECT c.owners FROM risk_alert.cluster_stream c WHERE c.stream_id = id) THEN
        INSERT INTO risk_alert.cluster_stream (stream_id, owners) VALUES (id, nodes)
            ON CONFLICT (stream_id) DO UPDATE SET owners = excluded.owners;
        PERFORM risk_alert_internal._invalidate_stream(id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._store_owners(text, name[]) IS
    'internal: this node''s part of set_owners()';

-- Records the present nodes as the members of a stream.  This happens at a publication and not in add_node(),
-- because a new node cannot serve the stream before it has the rules.
CREATE FUNCTION risk_alert_internal._store_members(stream_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id int := (risk_alert_internal._find_stream(stream_name)).stream_id;
    nodes name[] := ARRAY(SELECT n.name FROM risk_alert.nodes n WHERE n.added ORDER BY n.name COLLATE "C");
BEGIN
    IF nodes IS DISTINCT FROM (SELECT c.members FROM risk_alert.cluster_stream c WHERE c.stream_id = id AND c.removed IS NULL) THEN
        INSERT INTO risk_alert.cluster_stream (stream_id, members) VALUES (id, nodes)
            ON CONFLICT (stream_id) DO UPDATE SET members = excluded.members, removed = NULL;
        PERFORM risk_alert_internal._invalidate_stream(id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._store_members(text) IS
    'internal: makes the nodes that are known here the members of a stream';

CREATE FUNCTION risk_alert_internal._prepare_stream(setup jsonb, wait bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    stream_name text := setup ->> 'stream';
    here jsonb;
    screen jsonb;
BEGIN
    IF (setup -> 'citus')::bool THEN
        PERFORM risk_alert_internal._sync_citus_nodes(false);
        PERFORM risk_alert_internal._ensure_citus_stream(setup, risk_alert_internal._ticket());
    ELSIF NOT EXISTS (SELECT FROM risk_alert.streams s WHERE s.stream = stream_name) THEN
        PERFORM risk_alert.watch((setup ->> 'table')::regclass, setup ->> 'event_time', setup ->> 'key',
                                 name => stream_name);
    END IF;
    PERFORM risk_alert_internal._publish_lock(stream_name, wait);
    here := risk_alert_internal._stream_setup(stream_name);
    IF here -> 'node' = setup -> 'node' AND here - 'created_at' <> setup - 'created_at' THEN
        RAISE serialization_failure USING
            MESSAGE = format('stream "%s" was changed while it was being published', stream_name), HINT = 'Try again.';
    ELSIF (setup -> 'spread')::bool
          AND EXISTS (SELECT FROM unnest('{table,key,event_time}'::text[]) k WHERE here -> k <> setup -> k) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('stream "%s" has another table, key or event time on this node', stream_name),
            DETAIL = format('Here they are %s, (%s) and %s.', here ->> 'table', here ->> 'key', here ->> 'event_time'),
            HINT = format('SELECT risk_alert.unwatch(%L) -- on that node', stream_name);
    ELSIF (setup -> 'spread')::bool THEN
        PERFORM risk_alert_internal._check_same_types(here, setup);
    END IF;
    PERFORM risk_alert_internal._store_owners(stream_name, (setup ->> 'owners')::name[]);
    IF (setup -> 'spread')::bool AND NOT (setup -> 'citus')::bool THEN
        PERFORM risk_alert_internal._store_members(stream_name);
    END IF;

    -- Give the table the publisher's screens, with two exceptions.  Citus copies triggers itself.  And if the stream
    -- does not span nodes, this node may screen it differently, or the publisher may lack the TRIGGER privilege;
    -- cluster_health reports such differences.
    IF (setup -> 'citus')::bool OR here -> 'screens' = setup -> 'screens' THEN
        RETURN;
    ELSIF NOT (setup -> 'spread')::bool
          AND (here -> 'screens' <> '[]' OR here -> 'table' <> setup -> 'table'
               OR NOT has_table_privilege(here ->> 'table', 'TRIGGER')) THEN
        RETURN;
    ELSIF here -> 'screens' <> '[]' THEN
        PERFORM risk_alert.drop_screen(stream_name);
    END IF;
    FOR screen IN SELECT jsonb_array_elements(setup -> 'screens') LOOP
        PERFORM risk_alert_internal._check_screen((here ->> 'table')::regclass, (screen ->> 'arguments')::text[]);
        EXECUTE screen ->> 'definition';
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._prepare_stream(jsonb, bool) IS
    'internal: locks a stream for a publication, after creating it and its screens with the caller''s privileges';

CREATE FUNCTION risk_alert_internal._state_for(
        setup jsonb, lists text[], OUT epoch bigint, OUT missing text[], OUT numbered bool)
    RETURNS record
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE((SELECT s.epoch FROM risk_alert.stream s
                      WHERE s.name = setup ->> 'stream'
                        AND (NOT (setup -> 'citus')::bool OR s.created_at = (setup ->> 'created_at')::timestamptz)), 0),
           ARRAY(SELECT unnest(lists) EXCEPT SELECT l.name FROM risk_alert.list l),
           (SELECT risk_alert_internal._range_of(q.last_value) >= 0 FROM risk_alert.alert_alert_id_seq q)
$$;
COMMENT ON FUNCTION risk_alert_internal._state_for(jsonb, text[]) IS
    'internal: like _publish_state(), for a stream that the publication may be creating; also tells whether '
    'the node has a range of alert ids';

CREATE FUNCTION risk_alert.set_owners(stream text, nodes text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    known CONSTANT text[] := ARRAY(SELECT n.name FROM risk_alert.nodes n WHERE n.added ORDER BY n.name COLLATE "C");
    unknown CONSTANT text := (SELECT min(u) FROM unnest(nodes) u WHERE u <> ALL (known));
    node text;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,nodes', stream, nodes::text);
    IF NOT (risk_alert_internal._stream_setup(stream) -> 'spread')::bool THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('stream "%s" has no shared entities', stream), DETAIL = 'Its scope is node.',
            HINT = format('SELECT risk_alert.alter_stream(%L, scope => ''cluster'')', stream);
    ELSIF unknown IS NOT NULL THEN
        RAISE undefined_object USING MESSAGE = format('node "%s" does not exist', unknown),
            HINT = 'SELECT name FROM risk_alert.nodes';
    END IF;
    PERFORM risk_alert_internal._publish_check();
    PERFORM risk_alert_internal._publish_lock_all('SELECT risk_alert_internal._publish_lock($1, $2::bool)', stream);

    -- All nodes must take part, since one that is down would not learn the new owners later.  Lock them all first, so
    -- that this fails before an owner discards its windows, which it could not load again while a node is down.
    FOREACH node IN ARRAY known LOOP
        PERFORM risk_alert_internal._publish_run(node, 'SELECT risk_alert_internal._publish_lock($1, false)', stream);
    END LOOP;
    FOREACH node IN ARRAY known LOOP
        PERFORM risk_alert_internal._publish_run(node, 'SELECT risk_alert_internal._store_owners($1, $2::name[])',
                                                 stream, NULLIF(nodes, '{}')::text);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert.set_owners(text, text[]) IS
    'names the nodes that keep the windows of a stream''s shared entities, on all nodes at once; an empty array means '
    'every node. See doc/scale.md';
REVOKE ALL ON FUNCTION risk_alert.set_owners(text, text[]) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._remind_of_screens(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._is_spread(s) AND risk_alert_internal._citus_kind(s.relation) IS NULL THEN
        RAISE NOTICE 'other nodes do not have this change of stream "%" yet', s.name
            USING HINT = format('SELECT risk_alert.publish_cluster(%L)', s.name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._remind_of_screens(risk_alert.stream) IS
    'internal: says that a change of screens on plain nodes has to be published';
