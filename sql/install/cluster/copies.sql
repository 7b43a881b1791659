-- Nodes that were made from a copy of another node, such as a base backup or a clone of Citus.
--
-- A copy has the alerts, refused rows, waits and queued events of its original.  When it joins the cluster, both nodes
-- process their queues, and the copy deletes what the original has too.  Nothing else is deleted, so this can be
-- repeated, and a copy keeps what it has found in rows of its own.

-- Returns the streams that "node" has copied from another node, recognized by an equal creation time.  Citus gives
-- all nodes the same creation time, so there the system identifier must be equal too.
CREATE FUNCTION risk_alert_internal._copied_streams(node text, others text[], OUT original text, OUT stream jsonb)
    RETURNS SETOF record
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH known AS MATERIALIZED (
            SELECT n AS name, s AS stream
              FROM unnest(node || others) n, jsonb_array_elements(risk_alert_internal._node_step(n, $q$
                   SELECT pg_catalog.jsonb_agg(t)
                     FROM (SELECT v.stream, v.table_name, v.key, v.event_time, v.scope, pg_catalog.concat_ws(' ',
                                      s.stream_id, EXTRACT(epoch FROM s.created_at),
                                      (SELECT c.system_identifier FROM pg_catalog.pg_control_system() c
                                        WHERE risk_alert_internal._citus_kind(s.relation) IS NOT NULL)) AS origin
                             FROM risk_alert.stream s JOIN risk_alert.streams v ON v.stream = s.name) t$q$)::jsonb) s
        )
        SELECT o.name, o.stream FROM known o JOIN known c ON c.stream -> 'origin' = o.stream -> 'origin'
         WHERE c.name = node AND o.name <> node ORDER BY 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._copied_streams(text, text[]) IS
    'internal: the streams that a node has in common with others because it is a copy of them';

-- Checks whether a copied node still has table rows that its original has too; for clusters without Citus.  The rows
-- are not deleted, since the user must decide which node keeps them.  Only the latest rows are compared.
CREATE FUNCTION risk_alert_internal._check_copied_rows(node text, original text, stream jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    relation text := stream ->> 'table_name';
    message text := format('node "%s" has copies of rows that node "%s" has in table %s', node, original, relation);
    hint text := format('TRUNCATE %s -- on node %s; or delete each row on one of the two nodes', relation, node);
    latest jsonb;
    doubled bool;
BEGIN
    IF relation IS NULL THEN
        RETURN;
    END IF;
    latest := risk_alert_internal._node_step(node, format(
        'SELECT pg_catalog.jsonb_agg(t.*) FROM (SELECT * FROM %s ORDER BY %I DESC LIMIT 1000) t',
        relation, stream ->> 'event_time'));
    doubled := risk_alert_internal._node_step(original, format(
        'EXISTS (SELECT FROM %1$s t JOIN pg_catalog.jsonb_populate_recordset(NULL::%1$s, a.argument) c USING (%2$s)'
        '         WHERE pg_catalog.to_jsonb(t.*) = pg_catalog.to_jsonb(c.*))', relation,
        (SELECT string_agg(quote_ident(k), ', ') FROM jsonb_array_elements_text(stream -> 'key') k)), latest);
    IF doubled AND stream ->> 'scope' = 'cluster' THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = message, HINT = hint,
            DETAIL = format('The features of stream "%s" would count them twice.', stream ->> 'stream');
    ELSIF doubled THEN
        RAISE WARNING USING MESSAGE = message, HINT = hint,
            DETAIL = 'Rules that wait fire on both nodes, and with the scope cluster the rows would count twice.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_copied_rows(text, text, jsonb) IS
    'internal: refuses a copy of a node while both have the same rows';

-- Deletes the timers of delayed rules that the original node has too.  This is for Citus only, where the original
-- evaluates them wherever their rows have moved.  Without Citus, a timer ends when its row is deleted.
CREATE FUNCTION risk_alert_internal._drop_copied_timers(original text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    DELETE FROM risk_alert.timer t
     USING risk_alert.on_node(original,
                              'SELECT stream_id, event_time, event_id FROM risk_alert.timer WHERE waited >= 0')
           o (stream_id int, event_time timestamptz, event_id text)
     WHERE (t.stream_id, t.event_time, t.event_id) = (o.stream_id, o.event_time, o.event_id)
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_copied_timers(text) IS
    'internal: deletes the waits that another node has too';

CREATE FUNCTION risk_alert_internal._drop_copied_alerts(original text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    copied bigint[];
    its_range bigint;
    own risk_alert.alert;
    old_id bigint;
BEGIN
    PERFORM risk_alert_internal._drop_copied_cases(original);
    DELETE FROM risk_alert.refused_event r
     USING risk_alert.on_node(original, 'SELECT refused_id, refused_at FROM risk_alert.refused_event')
           o (id bigint, at timestamptz)
     WHERE (r.refused_id, r.refused_at) = (o.id, o.at);

    DELETE FROM risk_alert.review r
     USING risk_alert.on_node(original, 'SELECT stream_id, event_id, waiting_since FROM risk_alert.review')
           o (stream_id int, event_id text, since timestamptz)
     WHERE (r.stream_id, r.event_id, r.waiting_since) = (o.stream_id, o.event_id, o.since);

    -- Delete the alert events that the original has too.  Either they were copied with their alert, or they were
    -- still queued and have raised an alert on each node.
    WITH theirs AS MATERIALIZED (
        SELECT * FROM risk_alert.on_node(original,
                'SELECT e.replica_id, e.stream_id, e.event_id, e.event_time, e.wait, COALESCE(a.entity, '''')'
                '  FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id)')
            o (replica_id uuid, stream_id int, event_id text, event_time timestamptz, wait bigint, entity text)
    ), gone AS (
        DELETE FROM risk_alert.alert_event d WHERE d.replica_id IN (
            SELECT o.replica_id FROM theirs o
             UNION ALL
            SELECT e.replica_id FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id), theirs o
             WHERE (e.stream_id, e.event_id, e.event_time, e.wait, COALESCE(a.entity, ''))
                   = (o.stream_id, o.event_id, o.event_time, o.wait, o.entity))
        RETURNING d.alert_id
    )
    SELECT ARRAY(SELECT g.alert_id FROM gone g
                  UNION
                 SELECT a.alert_id FROM risk_alert.alert a
                   JOIN risk_alert.on_node(original, 'SELECT alert_id, raised_at FROM risk_alert.alert')
                        o (alert_id bigint, raised_at timestamptz) USING (alert_id, raised_at)) INTO copied;
    DELETE FROM risk_alert.alert a USING unnest(copied) c (alert_id)
     WHERE a.alert_id = c.alert_id AND NOT EXISTS (SELECT FROM risk_alert.alert_event e WHERE e.alert_id = a.alert_id);

    -- Give each remaining alert a new id if the original uses, or may yet use, the old one.
    its_range := risk_alert_internal._node_step(original, $q$risk_alert_internal._alert_ranges() ->> 'uses'$q$);
    FOR own IN SELECT a.* FROM risk_alert.alert a
                 LEFT JOIN risk_alert.on_node(original, 'SELECT alert_id FROM risk_alert.alert') o (id bigint)
                        ON o.id = a.alert_id
                WHERE o.id IS NOT NULL OR risk_alert_internal._range_of(a.alert_id) = its_range FOR UPDATE OF a
    LOOP
        old_id := own.alert_id;
        own.alert_id := nextval('risk_alert.alert_alert_id_seq');
        UPDATE risk_alert.alert_event e SET alert_id = own.alert_id WHERE e.alert_id = old_id;
        UPDATE risk_alert.alert_change c SET alert_id = own.alert_id WHERE c.alert_id = old_id;
        UPDATE risk_alert.legal_hold h SET alert_id = own.alert_id WHERE h.alert_id = old_id;
        UPDATE risk_alert.case_file c SET first_alert = own.alert_id WHERE c.first_alert = old_id;
        UPDATE risk_alert.case_alert m SET alert_id = own.alert_id WHERE m.alert_id = old_id;
        UPDATE risk_alert.delivery d SET alert_id = own.alert_id WHERE d.alert_id = old_id;
        SELECT GREATEST(count(*), 1), CASE WHEN count(*) = own.events THEN own.amount ELSE sum(e.amount) END
          INTO own.events, own.amount FROM risk_alert.alert_event e WHERE e.alert_id = own.alert_id;
        DELETE FROM risk_alert.alert a WHERE a.alert_id = old_id;
        INSERT INTO risk_alert.alert VALUES (own.*);
    END LOOP;
    DELETE FROM risk_alert.delivery d USING unnest(copied) c (alert_id) WHERE d.alert_id = c.alert_id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_copied_alerts(text) IS
    'internal: deletes the alerts and refused rows that another node has too';

-- Drains the queues of a copied node and its original, then runs "step" on the copy: _drop_copied_timers() or
-- _drop_copied_alerts().  The copy must already have its own range of alert ids.
CREATE FUNCTION risk_alert_internal._drop_copies(node text, original text, step text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    each text;
BEGIN
    FOREACH each IN ARRAY ARRAY[node, original] LOOP
        IF NOT risk_alert_internal._node_step(each, $q$risk_alert.drain('10 seconds')$q$)::bool THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = format('node "%s" has events that are still to be processed', each),
                DETAIL = format('Node "%s" is a copy of node "%s", so both may raise alerts for them.', node, original),
                HINT = format('SELECT * FROM risk_alert.check_setup() -- on node %s', each);
        END IF;
    END LOOP;
    PERFORM risk_alert_internal._node_step(node, format('risk_alert_internal.%I(%L)', step, original));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_copies(text, text, text) IS
    'internal: lets a copy and its original process their queues, and then runs a step on the copy';
