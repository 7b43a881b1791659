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

-- The queue is not read, since that takes longest when the worker is behind.  A batch that rebuilds windows may be long.
CREATE FUNCTION risk_alert_internal._worker_problems(reader name) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    far CONSTANT interval := '1 minute';
    stuck interval := GREATEST(COALESCE(NULLIF(risk_alert_internal._protection_delay(), '0'), far), '5 seconds');
    moment timestamptz := clock_timestamp();
    w record;
BEGIN
    -- only the primary can tell, and its last round is replicated
    IF pg_is_in_recovery() THEN
        RETURN QUERY SELECT s.stream_id, 'worker', NULL, NULL, NULL, NULL, NULL, NULL FROM risk_alert.stream s;
        RETURN;
    END IF;

    SELECT * INTO w FROM risk_alert_internal._worker_status_for(COALESCE(reader, '')) k
     WHERE k.database = current_database();
    RETURN QUERY
        SELECT s.stream_id, 'worker', NULL,
               CASE WHEN f.behind OR k.screen IS NOT NULL THEN 'degraded' ELSE 'off' END,
               CASE WHEN f.behind THEN 'warning' ELSE 'error' END, f.description, f.detail, f.remedy
          FROM risk_alert.stream s
          LEFT JOIN risk_alert.known_table k USING (stream_id, relation)
          LEFT JOIN risk_alert_internal._worker_progress() p ON p.stream_group = s.stream_id % 64
         CROSS JOIN LATERAL (
                SELECT * FROM (VALUES
                    (1, w.state IS NULL OR w.state NOT IN ('running', 'rebuilding'), false, 'no worker scores the events',
                     CASE WHEN NOT risk_alert_internal._preloaded() THEN 'The library is not preloaded.'
                          WHEN w.state = 'failed' THEN concat_ws(' ', 'It has failed.', 'Its last error was: ' || w.last_error)
                          ELSE format('Its state is: %s.', COALESCE(w.state, 'waiting')) END,
                     'SELECT * FROM risk_alert.check_setup() WHERE name IN (''preload'', ''version'', ''worker'')'),
                    (2, GREATEST(p.alive_at, w.started_at) < moment - CASE w.state WHEN 'rebuilding' THEN far ELSE stuck END,
                     false, 'the worker does not respond', format('Its process is %s.', COALESCE(p.pid, w.pid)),
                     format('SELECT state, wait_event, pg_blocking_pids(pid) FROM pg_stat_activity WHERE pid = %s '
                            '-- then end what blocks it', COALESCE(p.pid, w.pid))),
                    (3, GREATEST(p.caught_up_at, w.started_at) < moment - far, true, 'the worker is far behind',
                     'It has had a backlog for more than a minute.',
                     'SELECT * FROM risk_alert.stat_rules ORDER BY total_time DESC -- and look for features without an index')
                    ) v (n, holds, behind, description, detail, remedy)
                 WHERE v.holds ORDER BY v.n LIMIT 1) f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._worker_problems(name) IS
    'internal: streams whose worker is absent, stuck or far behind';

-- While the watched table itself is locked, as by a migration, no new row can pass unscored.
CREATE FUNCTION risk_alert_internal._held_problems(reader name) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.queue_lane) THEN
        RETURN;
    END IF;
    RETURN QUERY
        SELECT s.stream_id, 'table_owner', NULL, 'off', 'error', 'events wait because the owner of the table may not read it',
               CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN l.denied END,
               'SELECT remediation FROM risk_alert.check_setup() WHERE name = ''table_owner'''
          FROM risk_alert.stream s JOIN risk_alert.queue_lane l USING (stream_id)
         WHERE l.xid IS NULL AND l.denied IS NOT NULL;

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

-- No skip is ordinary: a row without an event time is not scored later either.  The detail has no values for any
-- reader, so that an accepted reason is the same for all.
CREATE FUNCTION risk_alert_internal._skip_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'skipped', NULL, 'degraded', 'warning', 'the worker has skipped an event', t.last_skip_plain,
               format('SELECT skipped, last_skip FROM risk_alert.stat_streams WHERE stream = %L '
                      '-- then correct the rows or the feature; or, if this is intended: %s',
                      s.name, risk_alert_internal._accept_call(s.name, 'skipped', NULL))
          FROM risk_alert.stream_stat t JOIN risk_alert.stream s USING (stream_id)
         WHERE t.skipped_at > clock_timestamp() - interval '1 minute' AND risk_alert_internal._table_exists(s.relation)
           AND EXISTS (SELECT FROM risk_alert.rule r WHERE r.stream_id = s.stream_id AND r.status = 'active');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._skip_problems() IS
    'internal: streams of which the worker could not score an event in the last minute';
