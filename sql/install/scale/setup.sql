-- What a publication brings besides the rule set: the stream itself, its screens, and the owners of shared entities.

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
               'screens', ARRAY(
                   SELECT jsonb_build_object('definition', c.definition, 'arguments',
                                             risk_alert_internal._trigger_arguments(c.on_table, c.trigger)::text)
                     FROM risk_alert_internal._screens(s.relation) c WHERE c.on_table = s.relation))
      FROM risk_alert_internal._find_stream(stream_name) s
$$;
COMMENT ON FUNCTION risk_alert_internal._stream_setup(text) IS
    'internal: what another node needs to create the same stream';
REVOKE ALL ON FUNCTION risk_alert_internal._stream_setup(text) FROM PUBLIC;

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
REVOKE ALL ON FUNCTION risk_alert_internal._store_owners(text, name[]) FROM PUBLIC;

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
    END IF;
    PERFORM risk_alert_internal._store_owners(stream_name, (setup ->> 'owners')::name[]);

    -- Citus copies triggers itself.  Nodes with streams of their own may screen them differently, or have a publisher
    -- that cannot create triggers; cluster_health reports that.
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
REVOKE ALL ON FUNCTION risk_alert_internal._prepare_stream(jsonb, bool) FROM PUBLIC;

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
REVOKE ALL ON FUNCTION risk_alert_internal._state_for(jsonb, text[]) FROM PUBLIC;

CREATE FUNCTION risk_alert.set_owners(stream text, nodes text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    unknown text;
    node text;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,nodes', stream, nodes::text);
    IF NOT (risk_alert_internal._stream_setup(stream) -> 'spread')::bool THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('stream "%s" has no shared entities', stream), DETAIL = 'Its scope is node.',
            HINT = format('SELECT risk_alert.alter_stream(%L, scope => ''cluster'')', stream);
    END IF;
    PERFORM risk_alert_internal._publish_check();
    PERFORM risk_alert_internal._publish_lock_all('SELECT risk_alert_internal._publish_lock($1, $2::bool)', stream);

    -- all nodes must take part, since one that is away would not catch up with this
    FOR node IN SELECT n.name FROM risk_alert.nodes n LOOP
        PERFORM risk_alert_internal._publish_run(node, 'SELECT risk_alert_internal._store_owners($1, $2::name[])',
                                                 stream, NULLIF(nodes, '{}')::text);
    END LOOP;
    SELECT unnest(nodes) INTO unknown EXCEPT SELECT n.name FROM risk_alert.nodes n;
    IF FOUND THEN
        RAISE undefined_object USING MESSAGE = format('node "%s" does not exist', unknown),
            HINT = 'SELECT name FROM risk_alert.nodes';
    END IF;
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
REVOKE ALL ON FUNCTION risk_alert_internal._remind_of_screens(risk_alert.stream) FROM PUBLIC;
