-- Checks of view protection: does the worker score the events, and in time?

CREATE FUNCTION risk_alert_internal._worker_progress(OUT stream_group int, OUT pid int, OUT alive_at timestamptz,
                                                     OUT caught_up_at timestamptz)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 64 AS 'MODULE_PATHNAME', 'ra_worker_progress';
COMMENT ON FUNCTION risk_alert_internal._worker_progress() IS
    'internal: for each stream_id modulo 64, when its worker was last seen working, and last had nothing to do';

CREATE FUNCTION risk_alert_internal._protection_delay() RETURNS interval
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN COALESCE(pg_catalog.current_setting('risk_alert.protection_delay', true), '5s')::interval;
COMMENT ON FUNCTION risk_alert_internal._protection_delay() IS 'internal: setting risk_alert.protection_delay';

-- Explains why the worker does not run, given its state.
CREATE FUNCTION risk_alert_internal._worker_absence(state text, last_error text,
                                                    OUT level text, OUT description text, OUT detail text, OUT remedy text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN state IN ('starting', 'paused') OR (state = 'waiting' AND has_slot) THEN 'warning' ELSE 'error' END,
           CASE state WHEN 'starting' THEN 'the worker is starting'
                      WHEN 'waiting' THEN 'the worker waits to be started'
                      WHEN 'paused' THEN 'the worker is paused for a command that needs the database for itself'
                      WHEN 'failed' THEN 'the worker has failed and is tried again after a pause'
                      WHEN 'waiting for ALTER EXTENSION risk_alert UPDATE'
                      THEN 'the worker waits until extension and library have the same version'
                      ELSE 'no worker runs for this database' END,
           CASE WHEN NOT risk_alert_internal._preloaded() THEN 'The library is not preloaded.'
                WHEN last_error IS NOT NULL THEN 'Its last error was: ' || last_error
                WHEN d.datistemplate THEN 'Template databases get no worker.'
                WHEN NOT d.datallowconn THEN 'The database allows no connections.'
                WHEN NOT has_slot THEN format('All %s of max_worker_processes are in use.', slots)
                ELSE 'The server log may tell why.' END,
           CASE WHEN d.datistemplate THEN format('ALTER DATABASE %I IS_TEMPLATE false', d.datname)
                WHEN NOT has_slot AND last_error IS NULL
                THEN risk_alert_internal._setting_hint('max_worker_processes', (slots + 8)::text) END
      FROM pg_database d, CAST(current_setting('max_worker_processes') AS int) slots,
           LATERAL (SELECT risk_alert_internal._used_worker_slots() < slots) u (has_slot)
     WHERE d.datname = current_database()
$$;
COMMENT ON FUNCTION risk_alert_internal._worker_absence(text, text) IS 'internal: see _worker_problems()';

-- Reports a worker that is missing, stuck or behind.  It does not read the queue, since that takes longest just when
-- the worker is behind.  A batch that rebuilds windows is allowed to take long.  A thorough check returns one row for
-- the whole database if the worker is absent, waits for a lock, or is well.
CREATE FUNCTION risk_alert_internal._worker_problems(reader name, thorough bool)
    RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    far CONSTANT interval := '1 minute';
    stuck interval := GREATEST(COALESCE(NULLIF(risk_alert_internal._protection_delay(), '0'), far), '5 seconds');
    moment timestamptz := clock_timestamp();
    here CONSTANT text := current_database();
    w record;
    a record;
BEGIN
    -- A standby has no worker.  The NULL state keeps the result of the primary's last round, which is replicated.
    IF pg_is_in_recovery() THEN
        RETURN QUERY SELECT s.stream_id, 'worker', NULL, NULL, NULL, NULL, NULL, NULL FROM risk_alert.stream s;
        RETURN QUERY
            SELECT NULL::int, 'worker', here, 'degraded', 'info', 'this server is a standby',
                   'Its worker starts when it is promoted. Streams, features and rules are changed on the primary server.', NULL
             WHERE thorough;
        RETURN;
    END IF;

    SELECT * INTO w FROM risk_alert_internal._worker_status_for(COALESCE(reader, '')) k
     WHERE k.database = current_database();
    IF w.state IS NULL OR w.state NOT IN ('running', 'rebuilding') THEN
        a := risk_alert_internal._worker_absence(w.state, w.last_error);
        IF thorough AND risk_alert_internal._preloaded() THEN
            RETURN QUERY SELECT NULL::int, 'worker', here, 'off', a.level, a.description, a.detail, a.remedy;
        ELSE
            RETURN QUERY
                SELECT s.stream_id, 'worker', NULL, CASE WHEN k.screen IS NULL THEN 'off' ELSE 'degraded' END, 'error',
                       'no worker scores the events', format('Its state is: %s. %s', COALESCE(w.state, 'waiting'), a.detail),
                       COALESCE(a.remedy, 'SELECT * FROM risk_alert.check_setup() WHERE name IN (''preload'', ''version'', ''worker'')')
                  FROM risk_alert.stream s LEFT JOIN risk_alert.known_table k USING (stream_id, relation);
        END IF;
        RETURN;
    ELSIF thorough THEN
        RETURN QUERY
            SELECT NULL::int, 'worker', here, 'off', 'warning', 'the worker waits for a lock that another transaction holds',
                   format('It waits for %s since %s. %s', COALESCE(risk_alert_internal._qualified(l.relation), l.locktype),
                          date_trunc('second', l.waitstart), b.detail), b.remediation
              FROM pg_locks l, risk_alert_internal._blockers(pg_blocking_pids(l.pid)) b
             WHERE l.pid = w.pid AND NOT l.granted AND l.waitstart < moment - interval '1 second' AND b.detail IS NOT NULL;
        IF FOUND THEN
            RETURN;
        END IF;
    END IF;
    RETURN QUERY
        SELECT s.stream_id, 'worker', NULL,
               CASE WHEN f.behind OR k.screen IS NOT NULL THEN 'degraded' ELSE 'off' END,
               CASE WHEN f.behind THEN 'warning' ELSE 'error' END, f.description, f.detail, f.remedy
          FROM risk_alert.stream s
          LEFT JOIN risk_alert.known_table k USING (stream_id, relation)
          LEFT JOIN risk_alert_internal._worker_progress() p ON p.stream_group = s.stream_id % 64
         CROSS JOIN LATERAL (
                SELECT * FROM (VALUES
                    (GREATEST(p.alive_at, w.started_at) < moment - CASE w.state WHEN 'rebuilding' THEN far ELSE stuck END,
                     false, 'the worker does not respond', format('Its process is %s.', COALESCE(p.pid, w.pid)),
                     format('SELECT state, wait_event, pg_blocking_pids(pid) FROM pg_stat_activity WHERE pid = %s '
                            '-- then end what blocks it', COALESCE(p.pid, w.pid))),
                    (GREATEST(p.caught_up_at, w.started_at) < moment - far, true, 'the worker is far behind',
                     'It has had a backlog for more than a minute.',
                     'SELECT * FROM risk_alert.stat_rules ORDER BY total_time DESC -- and look for features without an index')
                    ) v (holds, behind, description, detail, remedy)
                 WHERE v.holds ORDER BY v.behind LIMIT 1) f;
    IF thorough AND NOT FOUND THEN
        RETURN QUERY
            SELECT NULL::int, 'worker', here, 'degraded', 'ok', 'the worker is running',
                   format('Its process is %s, since %s.', w.pid, date_trunc('second', w.started_at)), NULL;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._worker_problems(name, bool) IS
    'internal: streams whose worker is absent, stuck or far behind';

-- Reports streams whose table's owner lacks the privileges to compute the features.  The worker notes that in
-- queue_lane.  A thorough check tests the privileges itself, so it also finds a fault before the first event, and knows
-- the remedy.
CREATE FUNCTION risk_alert_internal._owner_problems(reader name, thorough bool) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'table_owner', NULL, CASE WHEN l.denied IS NULL THEN 'degraded' ELSE 'off' END,
               f.level, f.description, f.detail, f.remedy
          FROM risk_alert.stream s
          LEFT JOIN risk_alert.queue_lane l ON l.stream_id = s.stream_id AND l.xid IS NULL
          LEFT JOIN LATERAL (SELECT (SELECT c.relowner FROM pg_class c WHERE c.oid = s.relation) AS owner,
                                    risk_alert_internal._denied(s) AS denial     -- this opens the table
                              WHERE CASE WHEN thorough THEN risk_alert_internal._locked_table(s) IS NULL END OFFSET 0) t ON true
         CROSS JOIN LATERAL (
                SELECT * FROM (VALUES
                    (1, (t.denial).reason IS NOT NULL,
                     CASE WHEN (t.denial).reason IS NULL THEN NULL
                          WHEN EXISTS (SELECT FROM risk_alert.feature u WHERE u.stream_id = s.stream_id) THEN 'error'
                          WHEN s.stream_id IN (SELECT w.stream_id FROM risk_alert_internal._waiting w WHERE w.events > 0)
                          THEN 'error' ELSE 'warning' END,
                     'the owner of the table may not read it',
                     format('Features of table %s are computed with the owner''s privileges: %s.',
                            risk_alert_internal._qualified(s.relation), (t.denial).reason),
                     COALESCE((t.denial).remedy, 'Give role ' || t.owner::regrole || ' the privilege.')),
                    (2, l.denied IS NOT NULL, CASE WHEN t.owner IS NULL THEN 'error' ELSE 'warning' END,
                     'events wait because the owner of the table may not read it',
                     CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN l.denied END,
                     COALESCE('Wait ten seconds. If it is still so, give role ' || t.owner::regrole || ' the privilege.',
                              'SELECT remediation FROM risk_alert.check_setup() WHERE name = ''table_owner''')),
                    (3, NOT risk_alert_internal._role_exists(t.owner), 'warning', 'the owner of the table no longer exists',
                     format('Table %s belongs to the role with OID %s.', risk_alert_internal._qualified(s.relation), t.owner),
                     format('ALTER TABLE %s OWNER TO CURRENT_USER', risk_alert_internal._qualified(s.relation)))
                    ) v (n, holds, level, description, detail, remedy)
                 WHERE v.holds ORDER BY v.n LIMIT 1) f
         WHERE thorough OR l.denied IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._owner_problems(name, bool) IS 'internal: streams whose table its owner may not read';

-- Reports streams whose events the worker has had to set aside.  A lock on the watched table itself, as by a
-- migration, is not reported, since no new row can pass unscored meanwhile.
CREATE FUNCTION risk_alert_internal._held_problems(reader name) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.queue_lane) THEN
        RETURN;
    END IF;
    RETURN QUERY
        SELECT DISTINCT ON (s.stream_id)
               s.stream_id, 'backlog', NULL, 'degraded', 'warning', 'events wait to be scored',
               CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN l.reason ELSE l.reason_plain END,
               CASE WHEN l.reason_plain LIKE ANY ('{% is locked,%SQLSTATE 55P03}')
                    THEN 'SELECT relation::regclass, pid FROM pg_locks WHERE mode = ''AccessExclusiveLock'' '
                         'AND relation IS NOT NULL -- the events are scored when that transaction has ended'
                    ELSE 'Remove the cause of the error, or change the rule or feature. The events are then scored.' END
          FROM risk_alert.stream s JOIN risk_alert.queue_lane l USING (stream_id)
         WHERE CASE WHEN l.denied IS NULL AND l.waiting_since < clock_timestamp() - interval '5 seconds'
                    THEN s.relation NOT IN (SELECT k.relation FROM pg_locks k
                                             WHERE k.locktype = 'relation' AND k.mode = 'AccessExclusiveLock') END
         ORDER BY s.stream_id, l.waiting_since;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._held_problems(name) IS
    'internal: streams whose events the worker has set aside';

-- Reports events that the worker has skipped.  Every skip counts, even that of a row without an event time, which is
-- not scored later either.  In view "protection" the detail never has values, so that an accepted reason is the same
-- for all readers.  A thorough check also reports earlier skips.
CREATE FUNCTION risk_alert_internal._skip_problems(reader name, thorough bool)
    RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'skipped', NULL, 'degraded', CASE WHEN c.recent OR c.many THEN 'warning' ELSE 'info' END,
               CASE WHEN as_cause THEN 'the worker has skipped an event' ELSE 'some events could not be scored' END,
               CASE WHEN as_cause THEN t.last_skip_plain
                    ELSE format('%s events, the last one because: %s', t.skipped,
                                CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN t.last_skip
                                     ELSE t.last_skip_plain END) END,
               CASE WHEN as_cause THEN format('SELECT skipped, last_skip FROM risk_alert.stat_streams WHERE stream = %L '
                                              '-- then correct the rows or the feature; or, if this is intended: %s',
                                              s.name, risk_alert_internal._accept_call(s.name, 'skipped', NULL)) END
          FROM risk_alert.stream_stat t JOIN risk_alert.stream s USING (stream_id),
               LATERAL (SELECT t.skipped_at > clock_timestamp() - interval '1 minute'
                               AND EXISTS (SELECT FROM risk_alert.rule r WHERE r.stream_id = s.stream_id AND r.status = 'active'),
                               thorough AND t.scored > 0 AND t.skipped > t.scored / 100) c (recent, many),
               COALESCE(c.recent AND NOT c.many, false) as_cause
         WHERE (c.recent OR thorough AND t.scored > 0 AND t.skipped > 0) AND risk_alert_internal._table_exists(s.relation);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._skip_problems(name, bool) IS
    'internal: streams of which the worker could not score an event in the last minute';
