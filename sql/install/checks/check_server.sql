-- check_setup(): diagnoses why the extension does not work.
--
-- There is one function per subject, each returning findings.  _checks() in ../protection/protection.sql lists them.
-- A finding has a name that programs can rely on, a level (error: it cannot work; warning: it is
-- degraded; info; ok), and a remediation.  The remediation is either statements that can be pasted
-- as they are, with further steps or choices in a trailing comment, or a sentence if only the
-- reader knows what is missing.  Error hints follow the same convention.
--
-- The caller may be a monitoring role, which must not see values from a stream's table, conditions
-- or thresholds: see _sees_values().  The functions run as the extension's owner, so an argument
-- tells them who the caller is, or what the caller may see.

CREATE TYPE risk_alert_internal._finding AS (
    name        text,
    level       text,
    object      text,
    description text,
    detail      text,
    remediation text
);
COMMENT ON TYPE risk_alert_internal._finding IS 'internal: a row of check_setup()';

-- Describes the sessions at the end of the chains of lock waits that start at "pids": those that block others
-- without waiting themselves.
CREATE FUNCTION risk_alert_internal._blockers(pids int[], OUT detail text, OUT remediation text) RETURNS record
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH RECURSIVE waited_for (pid) AS (
        SELECT u.pid FROM pg_catalog.unnest(pids) u (pid)
         UNION
        SELECT b.pid FROM waited_for w CROSS JOIN LATERAL pg_catalog.unnest(pg_catalog.pg_blocking_pids(w.pid)) b (pid)
    ), blocker AS (
        SELECT w.pid FROM waited_for w WHERE w.pid = 0 OR pg_catalog.pg_blocking_pids(w.pid) = '{}'
    )
    SELECT pg_catalog.string_agg(CASE WHEN b.pid = 0 THEN 'A prepared transaction holds it.'
                                      WHEN a.backend_type = 'startup' THEN 'It is locked on the primary server.'
                                      WHEN a.usename IS NULL THEN pg_catalog.format('Process %s is in the way: %s.', b.pid, a.backend_type)
                                      ELSE pg_catalog.format('Process %s is in the way: user %s, application "%s", %s.',
                                                             b.pid, a.usename, a.application_name, a.state) END, ' ' ORDER BY b.pid),
           CASE WHEN pg_catalog.min(b.pid) = 0
                THEN 'SELECT * FROM pg_catalog.pg_prepared_xacts -- then COMMIT PREPARED or ROLLBACK PREPARED'
                ELSE pg_catalog.string_agg(pg_catalog.format('SELECT pg_terminate_backend(%s)', b.pid), '; ' ORDER BY b.pid)
                         FILTER (WHERE a.backend_type <> 'startup')
                     || ' -- or end its transaction' END
      FROM blocker b LEFT JOIN pg_catalog.pg_stat_activity a ON a.pid = b.pid
$$;
COMMENT ON FUNCTION risk_alert_internal._blockers(int[]) IS 'internal: the sessions that those of the processes wait for in the end, and how to end them';

-- Returns the remediation for a setting that needs a restart.  ALTER SYSTEM does not help if the setting is on the
-- server's command line, which takes precedence.
CREATE FUNCTION risk_alert_internal._setting_hint(wanted text, value text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN s.source = 'command line'
                THEN pg_catalog.format('The server has it on its command line, where Patroni puts it. '
                                       'So run "patronictl edit-config -p %s=%s", and restart the server with patronictl.', wanted, value)
                ELSE pg_catalog.format('ALTER SYSTEM SET %s = %s -- then restart the server', wanted, value) END
      FROM pg_catalog.pg_settings s WHERE s.name = wanted
$$;
COMMENT ON FUNCTION risk_alert_internal._setting_hint(text, text) IS 'internal: how to change a setting that takes a restart';

CREATE FUNCTION risk_alert_internal._used_worker_slots() RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT count(*) FROM pg_stat_activity a
     WHERE a.backend_type NOT IN ('client backend', 'autovacuum launcher', 'autovacuum worker', 'background writer',
                                  'checkpointer', 'walwriter', 'walsender', 'walreceiver', 'startup', 'archiver',
                                  'standalone backend', 'walsummarizer', 'slotsync worker', 'io worker')
$$;
COMMENT ON FUNCTION risk_alert_internal._used_worker_slots() IS 'internal: how many of max_worker_processes are in use';

CREATE FUNCTION risk_alert_internal._check_worker_slots(reader name) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    database name := pg_catalog.current_database();
    slots int := pg_catalog.current_setting('max_worker_processes')::int;
    used bigint := risk_alert_internal._used_worker_slots();
    w record;
BEGIN
    SELECT * INTO w FROM risk_alert_internal._worker_status_for(reader) k WHERE k.database = current_database();
    IF w.workers_missing THEN
        RETURN NEXT ROW('workers', 'warning', database, 'there is no room for further workers',
            pg_catalog.format('%s of %s share the streams (risk_alert.workers), so a slow one delays more of the others.',
                              w.workers, pg_catalog.current_setting('risk_alert.workers')),
            risk_alert_internal._setting_hint('max_worker_processes', (slots + 8)::text))::risk_alert_internal._finding;
    END IF;
    RETURN NEXT ROW('worker_slots', CASE WHEN used < slots THEN 'ok' WHEN w.state IN ('running', 'rebuilding') THEN 'info' ELSE 'warning' END, 'server',
        pg_catalog.format('%s of %s worker processes are in use', used, slots),
        'The launcher, the workers of each database, the broker and recovery of global transactions take one each, out of max_worker_processes.',
        CASE WHEN used >= slots
             THEN risk_alert_internal._setting_hint('max_worker_processes', (slots + 8)::text) END)::risk_alert_internal._finding;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_worker_slots(name) IS 'internal: are there enough worker processes?';

-- Reports sessions whose session_replication_role keeps triggers from firing.  View "protection" reports the rows
-- that they store.
CREATE FUNCTION risk_alert_internal._check_replication_role()
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
BEGIN
    IF pg_catalog.current_setting('session_replication_role') = 'replica' THEN
        RETURN NEXT ROW('replication_role', 'warning', 'session', 'triggers do not fire in this session',
            'session_replication_role is replica.', 'RESET session_replication_role')::risk_alert_internal._finding;
    END IF;
    FOR r IN
        SELECT s.setdatabase, s.setrole, d.datname,
               CASE WHEN s.setrole <> 0 THEN pg_catalog.pg_get_userbyid(s.setrole) END AS rolname
          FROM pg_catalog.pg_db_role_setting s LEFT JOIN pg_catalog.pg_database d ON d.oid = s.setdatabase
         WHERE 'session_replication_role=replica' = ANY (s.setconfig)
           AND (s.setdatabase = 0 OR d.datname = pg_catalog.current_database())
         ORDER BY 1, 2
    LOOP
        RETURN NEXT ROW('replication_role', 'warning', COALESCE(r.rolname, r.datname, 'all roles'),
            'triggers do not fire in sessions with this setting', 'session_replication_role is set to replica.',
            pg_catalog.format('ALTER ROLE %s%s RESET session_replication_role', COALESCE(pg_catalog.quote_ident(r.rolname), 'ALL'),
                              ' IN DATABASE ' || pg_catalog.quote_ident(r.datname)))::risk_alert_internal._finding;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_replication_role() IS
    'internal: findings about session_replication_role';

-- Reports transactions that stay open for long, and global ones that have ended differently on two nodes.
CREATE FUNCTION risk_alert_internal._check_transactions(reader name)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
BEGIN
    -- Find long transactions that have written events, which the worker cannot see until they commit.  They are
    -- recognized by their lock on a queue table.
    FOR r IN
        SELECT DISTINCT a.pid, a.usename, a.application_name, a.state, a.xact_start
          FROM pg_catalog.pg_locks l JOIN pg_catalog.pg_stat_activity a ON a.pid = l.pid
         WHERE l.locktype = 'relation' AND l.mode = 'RowExclusiveLock' AND l.granted
           AND l.database = (SELECT d.oid FROM pg_catalog.pg_database d WHERE d.datname = pg_catalog.current_database())
           AND l.relation IN ('risk_alert.queue_0'::regclass, 'risk_alert.queue_1'::regclass, 'risk_alert.queue_2'::regclass)
           AND a.xact_start < pg_catalog.clock_timestamp() - interval '1 minute'
         ORDER BY a.xact_start, a.pid
    LOOP
        RETURN NEXT ROW('long_transaction', 'warning', pg_catalog.format('process %s', r.pid),
            'a transaction has written events and does not end',
            pg_catalog.format('User %s, application "%s", %s, began at %s. Its events are scored when it commits; others are not held up.',
                              r.usename, r.application_name, r.state, pg_catalog.date_trunc('second', r.xact_start)),
            pg_catalog.format('SELECT pg_terminate_backend(%s) -- or commit it', r.pid))::risk_alert_internal._finding;
    END LOOP;
    FOR r IN
        SELECT p.gid, p.owner, p.prepared, g.transaction, g.coordinator
          FROM pg_catalog.pg_prepared_xacts p CROSS JOIN LATERAL risk_alert_internal._gid(p.gid) g
         WHERE p.database = pg_catalog.current_database()
           AND p.prepared < pg_catalog.clock_timestamp()
               - COALESCE(pg_catalog.current_setting('risk_alert.prepared_warning', true), '5min')::interval
         ORDER BY p.prepared, p.gid
    LOOP
        -- For a branch of a global transaction, advise against ROLLBACK PREPARED, which could contradict the other
        -- nodes
        IF r.transaction IS NOT NULL THEN
            RETURN NEXT ROW('global_transaction', 'warning', r.gid, 'a branch of a global transaction waits for its outcome',
                pg_catalog.concat_ws(' ',
                    pg_catalog.format('Node %s coordinates it; it was prepared at %s, and holds its locks and keeps VACUUM from removing rows.',
                                      r.coordinator, pg_catalog.date_trunc('second', r.prepared)),
                    (SELECT pg_catalog.format('Last error of recovery: %s.', k.last_error)
                       FROM risk_alert_internal._recovery_status_for(reader) k
                      WHERE k.last_error IS NOT NULL)),
                pg_catalog.format('Bring node %1$s back. If it is lost for good, do as the other nodes did, SELECT risk_alert.resolve_global(%2$L, ''commit'') or SELECT risk_alert.resolve_global(%2$L, ''abort''), and do not use ROLLBACK PREPARED.',
                                  r.coordinator, r.transaction))::risk_alert_internal._finding;
            CONTINUE;
        END IF;
        RETURN NEXT ROW('prepared_transaction', 'warning', r.gid, 'a prepared transaction waits to be finished',
            pg_catalog.format('Prepared by %s at %s. Its events are scored when it is committed.',
                              r.owner, pg_catalog.date_trunc('second', r.prepared)),
            pg_catalog.format('COMMIT PREPARED %1$L -- or ROLLBACK PREPARED %1$L', r.gid))::risk_alert_internal._finding;
    END LOOP;

    FOR r IN
        SELECT c.gid, c.detail FROM risk_alert_internal._contradictions() c
    LOOP
        RETURN NEXT ROW('global_decision', 'error', r.gid,
            'a global transaction has committed on one node and not on another', r.detail,
            'Compare what it has written on these nodes, and correct it there. '
            'Then delete its rows of table risk_alert.global_by_hand on each node.'
            )::risk_alert_internal._finding;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_transactions(name) IS
    'internal: findings about transactions';

-- Warns of settings that a standby may lack.  Configuration files are not replicated, so a standby has them as they
-- were when it was made.
CREATE FUNCTION risk_alert_internal._check_standby_settings() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH standbys AS (
        SELECT EXISTS (SELECT FROM pg_stat_activity a WHERE a.backend_type = 'walsender' AND a.datid IS NULL)
               OR EXISTS (SELECT FROM pg_replication_slots s WHERE s.slot_type = 'physical') AS exist
    ), local AS (
        SELECT s.name, s.reset_val, s.sourcefile FROM pg_settings s
         WHERE starts_with(s.name, 'risk_alert.') AND s.source IN ('configuration file', 'command line') AND s.reset_val <> s.boot_val)
    SELECT 'approval', CASE WHEN b.exist THEN 'warning' ELSE 'info' END, current_database(),
           'approval is mandatory only by the configuration of this server',
           'After a failover to a standby that lacks the setting, one administrator can change rules alone.',
           format('ALTER DATABASE %I SET risk_alert.require_approval = on', current_database())
      FROM local l, standbys b WHERE l.name = 'risk_alert.require_approval' AND NOT risk_alert_internal._database_requires_approval()
     UNION ALL
    SELECT 'standby_settings', 'info', 'server', 'standbys may lack settings that were made with ALTER SYSTEM',
           string_agg(l.name, ', ' ORDER BY l.name), 'Run the same ALTER SYSTEM on each standby, since it is not replicated.'
      FROM local l, standbys b
     WHERE b.exist AND l.sourcefile LIKE '%postgresql.auto.conf' AND l.name <> 'risk_alert.require_approval' HAVING count(*) > 0
$$;
COMMENT ON FUNCTION risk_alert_internal._check_standby_settings() IS 'internal: findings about settings that a failover can lose';

-- Checks the server as a whole: the library, the worker, and transactions that hold things up.
CREATE FUNCTION risk_alert_internal._check_server(reader name)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    preloaded bool := risk_alert_internal._preloaded();
    r record;
    installed text;
BEGIN
    RETURN NEXT ROW('preload', CASE WHEN preloaded THEN 'ok' ELSE 'error' END, 'server',
        CASE WHEN preloaded THEN 'the library is preloaded'
             ELSE 'the library is not preloaded: nothing processes events' END,
        pg_catalog.format('shared_preload_libraries = ''%s''', pg_catalog.current_setting('shared_preload_libraries')),
        CASE WHEN NOT preloaded THEN risk_alert_internal._preload_hint() END)::risk_alert_internal._finding;

    SELECT e.extversion INTO installed FROM pg_catalog.pg_extension e WHERE e.extname = 'risk_alert';
    IF installed = risk_alert_internal._library_version() THEN
        RETURN NEXT ROW('version', 'ok', 'server', 'extension and library have the same version', installed, NULL)::risk_alert_internal._finding;
    ELSE
        RETURN NEXT ROW('version', 'error', 'server', 'extension and library have different versions',
            pg_catalog.format('The extension has version %s, the loaded library %s.', installed, risk_alert_internal._library_version()),
            'ALTER EXTENSION risk_alert UPDATE -- or restart the server, if the library is the older one')::risk_alert_internal._finding;
    END IF;

    RETURN QUERY SELECT * FROM risk_alert_internal._check_worker_slots(reader);

    SELECT p.used, p.places INTO r FROM risk_alert_internal._cache_places() p;
    IF preloaded AND r.used >= r.places THEN
        RETURN NEXT ROW('feature_memory', 'warning', 'server', 'there is no place for the windows of further entities',
            pg_catalog.format('Features of all databases use %s of %s places. For entities (other columns, or another stream) that have none, '
                              'each event reads the table.', r.used, r.places),
            pg_catalog.format('ALTER SYSTEM SET risk_alert.feature_memory = ''%sMB'' -- then restart the server; there is a place for each 128 kB',
                              GREATEST(r.places / 4, 8)))::risk_alert_internal._finding;
    END IF;

    RETURN QUERY SELECT * FROM risk_alert_internal._check_replication_role();
    RETURN QUERY SELECT * FROM risk_alert_internal._check_standby_settings();

    SELECT c.since, c.behind INTO r FROM risk_alert_internal._catching_up() c;
    IF (r.since IS NOT NULL OR r.behind) AND NOT pg_catalog.pg_is_in_recovery()
       AND (EXISTS (SELECT FROM risk_alert.stream s WHERE s.epoch IS NOT NULL) OR EXISTS (SELECT FROM risk_alert.list_epoch)) THEN
        RETURN NEXT ROW('catch_up', 'warning', pg_catalog.current_setting('risk_alert.node_name'),
            CASE WHEN r.since IS NOT NULL THEN 'events wait until this node has caught up with the others'
                 ELSE 'events are scored although this node has not caught up with the others' END,
            pg_catalog.concat_ws(' ', 'What was published while it was away may be missing here.',
                'Since ' || pg_catalog.date_trunc('second', r.since) || '.',
                (SELECT pg_catalog.format('Last error: %s.', k.last_error)
                   FROM risk_alert_internal._recovery_status_for(reader) k
                  WHERE k.last_error IS NOT NULL)),
            'SELECT n.name, c.* FROM risk_alert.nodes n, risk_alert.check_node(n.name) c -- risk_alert.catch_up_timeout limits how long events wait')::risk_alert_internal._finding;
    END IF;

    RETURN QUERY SELECT * FROM risk_alert_internal._check_transactions(reader);

    FOR r IN
        SELECT u.role FROM pg_catalog.unnest('{risk_alert_admin,risk_alert_analyst,risk_alert_monitor,risk_alert_locker,risk_alert_scorer,risk_alert_transactor,'
                                             'risk_alert_reader,risk_alert_delivery,risk_alert_api}'::name[]) u (role)
         WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_roles p WHERE p.rolname = u.role)
    LOOP
        RETURN NEXT ROW('roles', 'error', r.role, 'a role of risk_alert is missing',
            'Its rights went with it.',
            'Create it, and repeat the GRANT statements of the extension''s script.')::risk_alert_internal._finding;
    END LOOP;
    IF pg_catalog.to_regrole('risk_alert_analyst') IS NOT NULL
       AND NOT EXISTS (SELECT FROM pg_catalog.pg_auth_members m WHERE m.roleid = pg_catalog.to_regrole('risk_alert_analyst')) THEN
        RETURN NEXT ROW('roles', 'info', 'risk_alert_analyst', 'nobody but superusers can work on alerts',
            'The role has no members.', 'Grant it to those who should.')::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_server(name) IS
    'internal: findings about the server';

-- Checks this node's part in the cluster: its session at the coordination service, and its admission as a Paxos
-- acceptor.
CREATE FUNCTION risk_alert_internal._check_cluster() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    node text := COALESCE(NULLIF(pg_catalog.current_setting('risk_alert.node_name', true), ''), 'server');
    l record;
    acceptors text[];
    problem text;
BEGIN
    IF NOT risk_alert_internal._preloaded() THEN
        RETURN;
    END IF;
    SELECT * INTO l FROM risk_alert_internal._lock_status();
    IF l.state = 'failed' THEN
        RETURN NEXT ROW('coordination', 'error', node, 'the broker cannot work as it is configured', l.last_error,
            pg_catalog.format(CASE WHEN l.last_error LIKE '%has no TLS%'
                THEN 'Run a tunnel (stunnel, for example), let risk_alert.%1$s_hosts name its local end, and set coordination_tls to off; the broker tries again by itself.'
                ELSE 'Correct risk_alert.node_name, %1$s_hosts, coordination_tls or coordination_password_file, or install library risk_alert_%1$s; the broker tries again by itself.'
                END, l.provider))::risk_alert_internal._finding;
    ELSIF l.state = 'connected' AND pg_catalog.pg_is_in_recovery() THEN
        RETURN NEXT ROW('coordination', 'info', node, 'this server is a standby, and no member of the cluster',
            'It sees who is, and becomes one itself when it is promoted. Advisory locks of the cluster are taken on the primary server.',
            NULL)::risk_alert_internal._finding;
    ELSIF l.state = 'connected' AND EXISTS (SELECT FROM risk_alert_internal._members() m WHERE m.name = node AND NOT m.self) THEN
        RETURN NEXT ROW('coordination', 'error', node, 'another server is this node',
            CASE WHEN pg_catalog.current_setting('risk_alert.passive')::bool THEN 'So this one takes no part in the cluster.'
                 ELSE 'So this one is no member of the cluster.' END,
            'Give it a risk_alert.node_name of its own, and restart it.')::risk_alert_internal._finding;
    ELSIF l.state = 'connected' THEN
        RETURN NEXT ROW('coordination', 'ok', node, 'this node has a session at the coordination service',
            pg_catalog.format('It is %s.', l.provider), NULL)::risk_alert_internal._finding;
    ELSIF l.provider = 'local' AND pg_catalog.current_setting('risk_alert.passive')::bool THEN
        RETURN NEXT ROW('coordination', 'error', node, 'another server is this node',
            'Or it is not known yet whether one is. So this one takes no part in the cluster.',
            'Give it a risk_alert.node_name of its own, and restart it.')::risk_alert_internal._finding;
    ELSIF l.provider <> 'local' THEN
        RETURN NEXT ROW('coordination', 'warning', node, 'the coordination service cannot be asked',
            pg_catalog.concat_ws(' ', pg_catalog.format('State: %s.', l.state), l.last_error),
            'Bring it back; advisory locks wait or time out meanwhile.')::risk_alert_internal._finding;
    END IF;

    -- A node that knows other nodes needs prepared transactions, to commit with them and to publish rules
    IF pg_catalog.current_setting('max_prepared_transactions') = '0'
       AND EXISTS (SELECT FROM pg_catalog.pg_foreign_server s JOIN pg_catalog.pg_foreign_data_wrapper w ON w.oid = s.srvfdw
                    WHERE w.fdwname = 'risk_alert_node' AND s.srvname <> node) THEN
        RETURN NEXT ROW('prepared_transactions', 'warning', node, 'this node cannot take part in global transactions',
            'max_prepared_transactions is 0.',
            risk_alert_internal._setting_hint('max_prepared_transactions', '100'))::risk_alert_internal._finding;
    END IF;

    -- Check an admitted acceptor even if this session uses another register, since other nodes rely on its vote
    IF pg_catalog.pg_is_in_recovery()
       OR (pg_catalog.current_setting('risk_alert.commit_register') <> 'paxos'
           AND NOT EXISTS (SELECT FROM risk_alert_internal._paxos_admission())) THEN
        RETURN;
    END IF;
    BEGIN
        acceptors := risk_alert_internal._paxos_acceptors();
    EXCEPTION WHEN OTHERS THEN
        GET STACKED DIAGNOSTICS problem = PG_EXCEPTION_DETAIL;
        RETURN NEXT ROW('paxos_vote', 'error', node, 'there is no Paxos register, so no global transaction can commit', problem,
            'Make a server for each node, or name the acceptors in risk_alert.paxos_acceptors.')::risk_alert_internal._finding;
        RETURN;
    END;
    IF node <> ALL (acceptors) THEN
        RETURN NEXT ROW('paxos_vote', 'info', node, 'this node is no acceptor of the Paxos register',
            pg_catalog.format('Acceptors are %s.', pg_catalog.array_to_string(acceptors, ', ')), NULL)::risk_alert_internal._finding;
        RETURN;
    END IF;
    problem := risk_alert_internal._paxos_problem();
    IF problem IS NULL THEN
        SELECT pg_catalog.format('It votes as one of %s, and the acceptors are %s.', a.acceptors, risk_alert_internal._paxos_identity()) INTO problem
          FROM risk_alert_internal._paxos_admission() a WHERE a.acceptors <> risk_alert_internal._paxos_identity();
    END IF;
    IF problem IS NULL THEN
        RETURN NEXT ROW('paxos_vote', 'ok', node, 'this node has a vote in the Paxos register', NULL, NULL)::risk_alert_internal._finding;
    ELSE
        RETURN NEXT ROW('paxos_vote', CASE WHEN pg_catalog.cardinality(acceptors) = 1 THEN 'error' ELSE 'warning' END, node,
            'this node has no vote in the Paxos register', problem,
            'SELECT risk_alert.paxos_admit() -- as the owner of the extension; doc/transactions.md tells what it asks for')::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_cluster() IS 'internal: findings about this node''s part in the cluster';
