-- Streams on tables of Citus.  src/scale/citus_sync.c calls most of these functions.
--
-- watch() runs on the coordinator, and Citus creates the triggers on all nodes, present and future.  A node that finds
-- such a trigger fetches the stream from the coordinator; until then, its shards accept no rows.  The nodes of Citus
-- get ordinary foreign servers, so that publishing and all other cluster functions work as on plain nodes.
--
-- PL/pgSQL resolves names when it runs a statement, so Citus' catalogs need not exist when this is installed.

CREATE FUNCTION risk_alert_internal._is_citus_copy(relation regclass) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._citus_kind(relation) IS NULL THEN
        RETURN false;
    END IF;
    RETURN (SELECT g.groupid <> 0 FROM pg_dist_local_group g);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._is_citus_copy(regclass) IS
    'internal: is this a worker node of Citus, where the table''s triggers come from the coordinator?';

CREATE FUNCTION risk_alert_internal._citus_problem(relation regclass, OUT reason text, OUT hint text) RETURNS record
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(relation);
    kind text := risk_alert_internal._citus_kind(relation);
BEGIN
    IF kind IS NULL OR kind = 'local' THEN
        RETURN;
    ELSIF kind = 'reference'
          OR EXISTS (SELECT FROM pg_dist_partition p WHERE p.logicalrelid = relation AND p.repmodel <> 's') THEN
        reason := 'Citus must store each row on one node, chosen by a hash. This table has copies, or another method.';
        hint := format('SELECT pg_catalog.undistribute_table(%L)', fullname);
    ELSIF NOT EXISTS (SELECT FROM pg_dist_node n WHERE n.groupid = 0) THEN
        reason := 'Other nodes fetch the stream from the coordinator, but Citus does not know its address.';
        hint := format('SELECT pg_catalog.citus_set_coordinator_host(%L, %s) -- with a host that all nodes can reach',
                       COALESCE(host(inet_server_addr()), 'localhost'), current_setting('port'));
    ELSIF EXISTS (SELECT FROM pg_dist_node n WHERE n.isactive AND n.noderole = 'primary' AND NOT n.hasmetadata) THEN
        reason := 'Some nodes do not have the metadata of Citus.';
        hint := 'SELECT pg_catalog.start_metadata_sync_to_all_nodes()';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._citus_problem(regclass) IS
    'internal: why a table of Citus cannot be watched, or NULL';

CREATE FUNCTION risk_alert_internal._citus_triggers(OUT relation regclass, OUT trigger oid) RETURNS SETOF record
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF to_regclass('pg_catalog.pg_dist_partition') IS NOT NULL THEN
        RETURN QUERY
            SELECT p.logicalrelid, min(g.oid) FROM pg_dist_partition p JOIN pg_trigger g ON g.tgrelid = p.logicalrelid
             WHERE g.tgfoid = 'risk_alert.capture()'::regprocedure AND g.tgparentid = 0
               AND p.colocationid <> 0 AND p.repmodel = 's'
             GROUP BY p.logicalrelid;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._citus_triggers() IS
    'internal: the distributed tables with a capture trigger';

CREATE FUNCTION risk_alert_internal._citus_node_changes(OUT groupid int, OUT host text, OUT port int, OUT server name)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT n.groupid, n.nodename, n.nodeport, s.srvname
          FROM (SELECT * FROM pg_dist_node d WHERE d.isactive AND d.noderole = 'primary') n
          FULL JOIN (SELECT v.srvname, o.options
                       FROM pg_foreign_server v, risk_alert_internal._options(v.srvoptions) o (options)
                      WHERE v.srvfdw = (SELECT w.oid FROM pg_foreign_data_wrapper w WHERE w.fdwname = 'risk_alert_node')
                        AND o.options ? 'citus_group') s ON s.options ->> 'citus_group' = n.groupid::text
         WHERE (s.options ->> 'host', s.options ->> 'port') IS DISTINCT FROM (n.nodename, n.nodeport::text)
         ORDER BY n.groupid NULLS FIRST;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._citus_node_changes() IS
    'internal: nodes of Citus whose foreign server is missing or has another address, and servers without a node';

CREATE FUNCTION risk_alert_internal._add_citus_server(groupid int, host text, port int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.node_connection_timeout = 3000
AS $$
DECLARE
    asked record;
BEGIN
    SELECT r.success, r.result INTO asked
      FROM master_run_on_worker(ARRAY[host], ARRAY[port], '{"SHOW risk_alert.node_name"}', false) r;
    IF NOT asked.success OR asked.result = '' THEN
        RAISE connection_exception USING MESSAGE = format('cannot get the name of node %s:%s', host, port),
            DETAIL = COALESCE(NULLIF(asked.result, ''), 'risk_alert.node_name is empty there.'),
            HINT = 'Every node needs shared_preload_libraries = ''citus, risk_alert''.';
    ELSIF EXISTS (SELECT FROM pg_foreign_server s WHERE s.srvname = asked.result) THEN
        RAISE duplicate_object USING MESSAGE = format('the name of node %s:%s is taken', host, port),
            DETAIL = format('There is a foreign server "%s" already.', asked.result),
            HINT = 'Give each node its own risk_alert.node_name, and drop servers that were made by hand or under a former name.';
    END IF;

    -- as with Citus itself, each role connects under its own name, with the credentials that Citus has for it
    EXECUTE format('CREATE SERVER %I FOREIGN DATA WRAPPER risk_alert_node '
                   'OPTIONS (host %L, port %L, citus_group %L)', asked.result, host, port, groupid);
    EXECUTE format('CREATE USER MAPPING FOR PUBLIC SERVER %I OPTIONS (password_required ''false'')', asked.result);
    EXECUTE format('GRANT USAGE ON FOREIGN SERVER %I TO risk_alert_admin, risk_alert_analyst, risk_alert_monitor, '
                   'risk_alert_reader', asked.result);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_citus_server(int, text, int) IS
    'internal: asks a node of Citus for its name, and creates its foreign server';

CREATE FUNCTION risk_alert_internal._sync_citus_nodes(tolerant bool) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_ddl_propagation = off
    SET client_min_messages = warning
AS $$
DECLARE
    n record;
    complete bool := true;
    has_nodes bool := EXISTS (SELECT FROM risk_alert_internal._citus_servers());
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert_internal._citus_triggers()) THEN
        RETURN true;
    END IF;
    PERFORM risk_alert_internal._use_alert_range(g.groupid) FROM pg_dist_local_group g;
    IF NOT EXISTS (SELECT FROM risk_alert_internal._citus_node_changes()) THEN
        RETURN true;
    END IF;
    LOCK TABLE risk_alert.cluster_stream IN SHARE UPDATE EXCLUSIVE MODE;        -- one call at a time
    FOR n IN SELECT * FROM risk_alert_internal._citus_node_changes() LOOP
        BEGIN
            IF n.server IS NOT NULL THEN
                EXECUTE format('DROP SERVER %I CASCADE', n.server);
            END IF;
            PERFORM risk_alert_internal._add_citus_server(n.groupid, n.host, n.port) WHERE n.groupid IS NOT NULL;

            -- mark the new worker for _compare_new_citus_nodes(), since it may be a clone of another node
            IF has_nodes AND n.groupid > 0 AND (SELECT g.groupid = 0 FROM pg_dist_local_group g) THEN
                EXECUTE (SELECT format('ALTER SERVER %I VERSION ''new''', s.name)
                           FROM risk_alert_internal._citus_servers() s WHERE s.groupid = n.groupid);
            END IF;
        EXCEPTION WHEN connection_exception OR duplicate_object THEN
            IF NOT tolerant THEN
                RAISE;
            END IF;
            RAISE WARNING USING MESSAGE = SQLERRM;
            complete := false;
        END;
    END LOOP;
    RETURN complete;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._sync_citus_nodes(bool) IS
    'internal: keeps a foreign server for each node of Citus, if a distributed table is watched; if tolerant, returns '
    'false instead of failing for a node';

CREATE FUNCTION risk_alert_internal._move_stream(of_stream int, new_table regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._invalidate_stream(of_stream);
    UPDATE risk_alert.stream s SET relation = new_table WHERE s.stream_id = of_stream;
    PERFORM risk_alert_internal._refresh_stream(s.stream_id) FROM risk_alert.stream s
      WHERE s.stream_id = of_stream
         OR s.stream_id IN (SELECT f.stream_id FROM risk_alert.feature f WHERE f.source_id = of_stream);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._move_stream(int, regclass) IS
    'internal: gives a stream the table that has replaced its own';

-- Has new_table taken the place of old_table, as when Citus distributes a table?
--
-- If the old table is gone, the names must be equal.  To keep just anybody from taking over an old stream, the new
-- table must also come from the coordinator or a superuser, or this transaction must have dropped the old one.
-- "written" shows that: it is the xmin of the row that refers to the old table.
--
-- If the old table has become a shard, only the first 40 bytes of the names are compared, since Citus may shorten the
-- rest.
CREATE FUNCTION risk_alert_internal._was_replaced(old_table regclass, old_name text, written xid, new_table regclass)
    RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.override_table_visibility = off
AS $$
    SELECT CASE WHEN o.oid IS NULL
                THEN old_name = risk_alert_internal._qualified(new_table)
                     AND (age(written) <= 0 OR risk_alert_internal._is_citus_copy(new_table)
                          OR (SELECT r.rolsuper FROM pg_roles r WHERE r.rolname = session_user))
                ELSE o.relnamespace = n.relnamespace
                     AND left(regexp_replace(o.relname, '_[0-9]+$', ''), 40) = left(n.relname, 40)
                     AND EXISTS (SELECT FROM pg_trigger g
                                  WHERE g.tgrelid = o.oid
                                    AND g.tgname ~ ('^risk_alert_[a-z]+' || substring(o.relname, '_[0-9]+$') || '$'))
           END
      FROM pg_class n LEFT JOIN pg_class o ON o.oid = old_table
     WHERE n.oid = new_table AND n.oid <> old_table
$$;
COMMENT ON FUNCTION risk_alert_internal._was_replaced(regclass, text, xid, regclass) IS
    'internal: has a table taken the name of one that was dropped, or that Citus has turned into a shard?';

CREATE FUNCTION risk_alert_internal._adopt_table(new_table regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s record;
    problem record;
BEGIN
    FOR s IN SELECT t.stream_id, t.relation, t.xmin AS written, COALESCE(r.definition, '{}') AS definition
               FROM risk_alert.stream t LEFT JOIN risk_alert.rule_set r USING (stream_id, version)
    LOOP
        -- Move the stream to the new table, except on a worker that was added again, which has a new group and may
        -- have old rules.  There the stream gets its table when it is fetched from the coordinator, and rows wait
        -- until then.
        IF risk_alert_internal._was_replaced(s.relation, s.definition ->> 'table', s.written, new_table)
           AND (SELECT g.groupid = 0
                       OR (age(s.written) <= 0 AND EXISTS (SELECT FROM pg_foreign_server v
                                                            WHERE 'citus_group=' || g.groupid = ANY (v.srvoptions)))
                  FROM pg_dist_local_group g)
           AND NOT EXISTS (SELECT FROM risk_alert.stream t WHERE t.relation = new_table) THEN
            -- Remove the old trigger's dependencies on the rules' columns and functions, since nothing would keep
            -- them up to date
            DELETE FROM pg_depend d USING pg_trigger g
             WHERE d.classid = 'pg_trigger'::regclass AND d.objid = g.oid AND d.deptype = 'n' AND d.refobjid <> g.tgfoid
               AND g.tgrelid = s.relation AND starts_with(g.tgname, 'risk_alert_capture_');
            PERFORM risk_alert_internal._move_stream(s.stream_id, new_table);
        END IF;
        UPDATE risk_alert.reference r SET relation = new_table
          FROM jsonb_array_elements(s.definition -> 'references') d
         WHERE r.stream_id = s.stream_id AND r.name = d ->> 'name'
           AND risk_alert_internal._was_replaced(r.relation, d ->> 'table', r.xmin, new_table);
        IF FOUND THEN
            PERFORM risk_alert_internal._refresh_stream(s.stream_id);
        END IF;
    END LOOP;

    IF EXISTS (SELECT FROM risk_alert.stream t JOIN pg_dist_partition d ON d.logicalrelid = t.relation
                WHERE t.relation = new_table AND age(d.xmin) <= 0 AND d.partmethod = 'h' AND d.repmodel <> 's') THEN
        RAISE feature_not_supported USING MESSAGE = format('watched table %s cannot have several copies of a shard', new_table),
            DETAIL = 'Each copy would raise its own alerts.', HINT = 'SET citus.shard_replication_factor = 1';
    END IF;

    -- If this transaction has distributed the table, check that the new distribution column suits the stream's
    -- screen
    SELECT p.* INTO problem
      FROM (SELECT t FROM risk_alert.stream t JOIN pg_dist_partition d ON d.logicalrelid = t.relation
             WHERE t.relation = new_table AND age(d.xmin) <= 0 AND risk_alert_internal._is_spread(t)
               AND NOT risk_alert_internal._is_citus_copy(new_table) OFFSET 0) n,
           risk_alert_internal._spread_problem(n.t) p;
    IF problem.message IS NOT NULL THEN
        RAISE feature_not_supported USING MESSAGE = problem.message, DETAIL = problem.detail,
            HINT = 'If the table is screened, call risk_alert.drop_screen() before you change its distribution. '
                   || problem.hint;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._adopt_table(regclass) IS
    'internal: moves streams and references to a table with which Citus has replaced theirs';

CREATE FUNCTION risk_alert_internal._ensure_citus_stream(setup jsonb, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    wanted regclass := setup ->> 'table';
    created timestamptz := setup ->> 'created_at';
    s risk_alert.stream;
BEGIN
    IF NOT risk_alert_internal._is_citus_copy(wanted) THEN
        RETURN;
    END IF;
    LOCK TABLE risk_alert.cluster_stream IN SHARE UPDATE EXCLUSIVE MODE;        -- one call at a time
    PERFORM risk_alert.unwatch(t.name, force => true) FROM risk_alert.stream t
      WHERE (t.name = setup ->> 'stream' OR t.relation = wanted) AND t.created_at <> created;
    SELECT * INTO s FROM risk_alert.stream t WHERE t.name = setup ->> 'stream';
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._check_access(wanted, caller, true);
        INSERT INTO risk_alert.stream (name, relation, key, event_time, review_at, deny_at, suppress, owner, created_at)
            VALUES (risk_alert_internal._label('stream', setup ->> 'stream'), wanted,
                    risk_alert_internal._columns(wanted, setup ->> 'key'),
                    (risk_alert_internal._columns(wanted, setup ->> 'event_time'))[1],
                    50, 80, '1 hour', caller, created);
        s := risk_alert_internal._begin_change(setup ->> 'stream', caller);
        INSERT INTO risk_alert.migrated_stream (stream_id) VALUES (s.stream_id);
        PERFORM risk_alert_internal._end_change(s.stream_id);
    ELSIF risk_alert_internal._qualified(s.relation) IS NULL THEN
        PERFORM risk_alert_internal._check_access(wanted, caller, true);
        PERFORM risk_alert_internal._move_stream(s.stream_id, wanted);
    END IF;
    INSERT INTO risk_alert.cluster_stream AS c (stream_id, capture_trigger)
        SELECT s.stream_id, t.trigger FROM risk_alert_internal._citus_triggers() t WHERE t.relation = wanted
        ON CONFLICT (stream_id) DO UPDATE SET capture_trigger = excluded.capture_trigger
        WHERE c.capture_trigger IS DISTINCT FROM excluded.capture_trigger;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._ensure_citus_stream(jsonb, bigint) IS
    'internal: creates the coordinator''s stream on a worker node, without rules; created_at tells it from earlier '
    'streams';

-- Returns the rule set that workers fetch: the latest published one.  If there is none, they get the rules that the
-- table had when it was distributed, as epoch 0.
CREATE FUNCTION risk_alert_internal._rule_set_for_workers(s risk_alert.stream, OUT epoch bigint, OUT definition jsonb,
                                                          OUT lists text[], OUT role name)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    SELECT p.*, pg_get_userbyid(s.epoch_role) INTO epoch, definition, lists, role
      FROM risk_alert_internal._published_rule_set(s.name) p;
    IF epoch IS NULL THEN
        SELECT 0, risk_alert_internal._with_files(s.stream_id, v.definition), risk_alert_internal._lists_of(v.definition),
               CASE WHEN to_regrole(quote_ident(v.made_by)) IS NULL THEN pg_get_userbyid(s.owner) ELSE v.made_by END
          INTO epoch, definition, lists, role
          FROM (SELECT r.* FROM risk_alert.rule_set r, pg_dist_partition d
                 WHERE r.stream_id = s.stream_id AND d.logicalrelid = s.relation
                   AND risk_alert_internal._widen_xid(r.xmin) < risk_alert_internal._widen_xid(d.xmin)
                 ORDER BY r.version DESC LIMIT 1) v
         WHERE v.definition -> 'rules' <> '[]';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._rule_set_for_workers(risk_alert.stream) IS
    'internal: the rule set that worker nodes fetch, the lists that it uses, and the role that installs it';

CREATE FUNCTION risk_alert_internal._citus_streams() RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- wait for running publications, which do not include the node that asks, so that it does not miss them
    LOCK TABLE risk_alert.list_epoch IN SHARE MODE;
    RETURN to_jsonb(ARRAY(
        SELECT risk_alert_internal._stream_setup(s.name) || jsonb_build_object(
                   'epoch', p.epoch, 'role', p.role,
                   'list_epochs', (SELECT COALESCE(jsonb_object_agg(l.name, l.epoch), '{}') FROM risk_alert.list_epoch l
                                    WHERE l.name = ANY (n.lists) AND NOT l.dropped),
                   'definition', p.definition || jsonb_build_object('lists', (
                       SELECT COALESCE(jsonb_object_agg(l, risk_alert_internal._list_contents(l)), '{}')
                         FROM unnest(n.lists) l)))
          FROM risk_alert.stream s, risk_alert_internal._rule_set_for_workers(s) p,
               -- a rule may compute the name of a list, so send all published lists along with the first stream
               LATERAL (SELECT ARRAY(
                   SELECT unnest(p.lists) UNION
                   SELECT l.list FROM risk_alert.stat_lists l
                    WHERE l.epoch > 0 AND s.stream_id = (
                          SELECT min(t.stream_id) FROM risk_alert.stream t
                           WHERE t.epoch IS NOT NULL AND risk_alert_internal._citus_kind(t.relation) = 'distributed'))) n (lists)
         WHERE risk_alert_internal._citus_kind(s.relation) = 'distributed' ORDER BY s.stream_id));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._citus_streams() IS
    'internal: the streams of distributed tables, with what was published of them';

CREATE FUNCTION risk_alert_internal._install_fetched(fetched jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    stream text := fetched ->> 'stream';
    epoch bigint := fetched ->> 'epoch';
    publisher regrole := quote_ident(fetched ->> 'role');
    in_use jsonb;
BEGIN
    PERFORM risk_alert_internal._store_owners(stream, (fetched ->> 'owners')::name[]);
    BEGIN
        PERFORM risk_alert_internal._install_publication(stream, epoch, fetched -> 'definition', NULL, publisher);
    EXCEPTION WHEN syntax_error_or_access_rule_violation THEN
        -- The published text may use a name that was renamed since, so take the definition from a node that has
        -- followed the rename.  Prefer a worker, because the coordinator may also have unpublished changes.
        SELECT a.answer INTO in_use
          FROM risk_alert_internal._ask_nodes(
                   ARRAY(SELECT n.name FROM risk_alert.nodes n WHERE n.added AND NOT n.self),
                   format('SELECT (risk_alert_internal._current_rule_set(name)).definition FROM risk_alert.stream '
                          'WHERE name = %L AND epoch = %s', stream, epoch)) a
          JOIN pg_foreign_server s ON s.srvname = a.node
         WHERE a.answer IS NOT NULL ORDER BY 'citus_group=0' = ANY (s.srvoptions);
        IF NOT FOUND THEN
            RAISE;
        END IF;
        PERFORM risk_alert_internal._install_publication(stream, epoch, fetched -> 'definition' || in_use, NULL,
                                                         publisher);
    END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._install_fetched(jsonb) IS
    'internal: installs the publication in an element of _citus_streams()';

CREATE FUNCTION risk_alert_internal._try_to_install(streams jsonb) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    detail text;
BEGIN
    -- create all streams before installing any rules, since a feature may read another stream
    PERFORM risk_alert_internal._ensure_citus_stream(e, risk_alert_internal._ticket())
       FROM jsonb_array_elements(streams) e;
    PERFORM risk_alert_internal._install_fetched(e) FROM jsonb_array_elements(streams) e
      WHERE (e ->> 'epoch')::bigint > COALESCE((SELECT s.epoch FROM risk_alert.stream s WHERE s.name = e ->> 'stream'), -1);

    -- also update the lists, whose changes this node has missed if it was removed and added again
    PERFORM risk_alert_internal._adopt_list(l.key, l.value::bigint, false, e -> 'definition' -> 'lists' -> l.key)
       FROM jsonb_array_elements(streams) e, jsonb_each_text(e -> 'list_epochs') l
      WHERE l.value::bigint > (risk_alert_internal._list_state(l.key)).epoch;
    RETURN true;
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RAISE WARNING 'cannot install a stream of the coordinator: %', SQLERRM USING ERRCODE = SQLSTATE, DETAIL = detail,
        HINT = 'Correct that, and publish the stream again.';
    RETURN false;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_to_install(jsonb) IS
    'internal: installs all of these elements of _citus_streams(), or none';

CREATE FUNCTION risk_alert_internal._fetch_citus_streams() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '2s'
AS $$
DECLARE
    asked record;
    streams jsonb;
    gone int[];
BEGIN
    IF (SELECT g.groupid = 0 FROM pg_dist_local_group g)
       OR NOT EXISTS (SELECT FROM risk_alert_internal._citus_triggers() t
                        FULL JOIN risk_alert.cluster_stream c ON c.capture_trigger = t.trigger
                       WHERE c.capture_trigger IS DISTINCT FROM t.trigger) THEN
        RETURN true;
    END IF;
    gone := ARRAY(SELECT c.stream_id FROM risk_alert.cluster_stream c WHERE c.capture_trigger IS NOT NULL);
    SELECT a.answer, a.error INTO asked
      FROM risk_alert_internal._ask_nodes(
               ARRAY(SELECT s.srvname::text FROM pg_foreign_server s WHERE 'citus_group=0' = ANY (s.srvoptions)),
               'SELECT risk_alert_internal._citus_streams()', 3000, 30000) a;
    IF asked.answer IS NULL THEN
        RAISE connection_exception USING MESSAGE = 'cannot fetch streams from the coordinator',
            DETAIL = COALESCE(asked.error, 'It is not in pg_dist_node.'),
            HINT = 'SELECT * FROM risk_alert.check_setup() -- on the coordinator';
    END IF;

    -- skip streams whose tables are not here, as on a node that was removed from Citus
    SELECT COALESCE(jsonb_agg(e), '[]') INTO streams FROM jsonb_array_elements(asked.answer::jsonb) e
     WHERE risk_alert_internal._is_citus_copy(to_regclass(e ->> 'table'));
    LOCK TABLE risk_alert.cluster_stream IN SHARE UPDATE EXCLUSIVE MODE;
    gone := ARRAY(SELECT s.stream_id FROM risk_alert.stream s
                   WHERE s.stream_id = ANY (gone)
                     AND NOT asked.answer::jsonb @> jsonb_build_array(jsonb_build_object('stream', s.name)));
    DELETE FROM risk_alert.feature f WHERE f.source_id = ANY (gone);
    PERFORM risk_alert.unwatch(s.name, force => true) FROM risk_alert.stream s WHERE s.stream_id = ANY (gone);

    -- Install the streams together with their rules.  If that fails, try them one by one, so that one does not hold
    -- up the others.  A stream whose source comes later then succeeds in the next call.
    IF risk_alert_internal._try_to_install(streams) THEN
        RETURN true;
    END IF;
    RETURN (SELECT bool_and(risk_alert_internal._try_to_install(jsonb_build_array(e)))
              FROM jsonb_array_elements(streams) e);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fetch_citus_streams() IS
    'internal: on a worker node of Citus, fetches or drops streams whose triggers have come or gone; false if '
    'something is left to do';

CREATE FUNCTION risk_alert_internal._check_citus_publication(stream_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    locked regclass;
BEGIN
    -- If this transaction has locked a table by DDL, Citus holds the same lock on the other nodes in connections of
    -- its own, and the publication would wait for it forever
    SELECT l.relation INTO locked FROM pg_locks l
     WHERE l.pid = pg_backend_pid() AND l.mode IN ('ShareRowExclusiveLock', 'AccessExclusiveLock')
       AND (l.relation = s.relation
            OR l.relation IN (SELECT r.relation FROM risk_alert.reference r WHERE r.stream_id = s.stream_id));
    IF FOUND THEN
        RAISE active_sql_transaction USING
            MESSAGE = format('cannot publish in the transaction that has changed table %s or its triggers', locked),
            DETAIL = 'The other nodes of Citus do not see that change yet.', HINT = 'Commit first, then publish.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_citus_publication(text) IS
    'internal: refuses a publication that would wait for its own transaction';

-- Reviews do not move with a shard.  So this fails if the transaction has placed a shard on another node while one of
-- its stored payments waits for a verdict here.  The review of a held payment is found from any node (retries.sql).
CREATE FUNCTION risk_alert_internal._refuse_moved_reviews() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    moved record;
BEGIN
    FOR s IN SELECT t.* FROM risk_alert.stream t
              WHERE t.relation IN (SELECT h.logicalrelid FROM pg_dist_shard h JOIN pg_dist_placement p USING (shardid)
                                    WHERE age(p.xmin) <= 0)
    LOOP
        WITH waiting AS MATERIALIZED (
            SELECT r.event_key, r.deadline, risk_alert_internal._shard_of(s, r.event_key, NULL) AS shardid
              FROM risk_alert.review r WHERE (r.stream_id, r.state, r.wait) = (s.stream_id, 'waiting', 0))
        SELECT w.event_key, count(*) OVER () AS payments, max(w.deadline) OVER () AS deadline INTO moved
          FROM waiting w JOIN pg_dist_placement p USING (shardid), pg_dist_local_group g
         WHERE age(p.xmin) <= 0 AND p.groupid <> g.groupid ORDER BY w.deadline;
        IF FOUND THEN
            RAISE object_in_use USING
                MESSAGE = format('cannot move a shard of stream "%s" while its payments wait for a verdict', s.name),
                DETAIL = format('Their reviews would stay on node "%s". Waiting payments: %s. The last deadline is %s.',
                                current_setting('risk_alert.node_name'), moved.payments, moved.deadline),
                HINT = format('SELECT risk_alert.approve_event(%L, %L) -- or deny_event, for each of them; then move it again',
                              s.name, moved.event_key);
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_moved_reviews() IS
    'internal: refuses to commit the move or split of a shard whose payments wait for a verdict on this node';
