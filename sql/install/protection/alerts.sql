-- Alerts about protection.  src/worker/protection/rounds.c calls _judge_protection() about once a second.
--
-- A round compares the present problems with table lapse.  A problem that has lasted risk_alert.protection_delay raises
-- an alert for its stream, or escalates the one that is open, so that no cause hides behind an earlier one.  When all
-- problems have been gone for as long, the alert is resolved.
--
-- A round that has nothing to write takes no lock on lapse and no transaction ID.  One that has locks the table, or is
-- skipped if another process is in a round.  No round waits for an analyst.

-- An alert that an analyst has reopened is left out, so that it is not resolved automatically.
CREATE VIEW risk_alert_internal._protection_alerts AS
    SELECT a.alert_id, a.stream_id FROM risk_alert.alert a
     WHERE pg_catalog.hashtextextended(a.entity, 0) IS NULL AND a.lead_rule = 'protection' AND a.status <> 'resolved'
       AND a.event_key IS NULL AND a.rules = '{}' AND a.reasons -> 0 ? 'cause'
       AND NOT EXISTS (SELECT FROM risk_alert.alert_change c WHERE c.alert_id = a.alert_id AND c.action = 'reopened' OFFSET 0);
COMMENT ON VIEW risk_alert_internal._protection_alerts IS 'internal: the open alerts about protection';

-- Returns the streams to check, leaving out those that are being restored: an alert raised during a restore could take
-- the id of one in the dump.  A restored stream has no capture layout until its trigger is created, and even then
-- pg_restore may still be loading other tables.
CREATE FUNCTION risk_alert_internal._judged_streams() RETURNS int[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN ARRAY(
        SELECT s.stream_id FROM risk_alert.stream s
         WHERE EXISTS (SELECT FROM risk_alert.capture_layout l WHERE l.stream_id = s.stream_id)
           AND CASE WHEN EXISTS (SELECT FROM risk_alert.stream_stat t WHERE t.stream_id = s.stream_id) THEN true
                    ELSE NOT EXISTS (SELECT FROM pg_stat_activity a
                                      WHERE a.datname = current_database() AND a.application_name = 'pg_restore') END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judged_streams() IS 'internal: the streams that are not being restored';

CREATE FUNCTION risk_alert_internal._report_lapses(of_stream int, due timestamptz) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    a risk_alert.alert;
    open_alert bigint;
    new_severity text;
    new_reasons jsonb;
BEGIN
    SELECT * INTO STRICT s FROM risk_alert.stream t WHERE t.stream_id = of_stream;
    SELECT CASE WHEN bool_or(l.state = 'off') THEN 'critical' WHEN bool_or(l.level <> 'info') THEN 'high' ELSE 'medium' END,
           jsonb_agg(jsonb_build_object(
               'rule', 'protection', 'points', 0, 'cause', l.name, 'remedy', l.remedy,
               'text', format('protection is %s: %s', l.state, risk_alert_internal._cause(l.description, l.object, l.detail)))
               ORDER BY l.state DESC, l.since, l.name, l.object)
      INTO new_severity, new_reasons
      FROM (SELECT * FROM risk_alert.lapse x WHERE x.stream_id = of_stream AND x.over_at IS NULL AND x.since <= due
             ORDER BY x.state DESC, x.reported NULLS FIRST, x.since LIMIT 10) l;

    open_alert := (SELECT max(p.alert_id) FROM risk_alert_internal._protection_alerts p WHERE p.stream_id = of_stream);
    IF open_alert IS NULL THEN
        INSERT INTO risk_alert.alert (stream_id, stream, lead_rule, event_time, last_event_time, score, decision, severity,
                                      rules, reasons, features, rule_set_version)
            VALUES (of_stream, s.name, 'protection', now(), now(), 0, 'review', new_severity, '{}', new_reasons, '{}',
                    s.version)
            RETURNING * INTO a;
    ELSE
        SELECT * INTO a FROM risk_alert.alert t WHERE t.alert_id = open_alert AND t.status <> 'resolved'
           FOR NO KEY UPDATE SKIP LOCKED;
        IF NOT FOUND THEN
            RETURN;
        END IF;
        new_severity := CASE WHEN a.severity = 'critical' OR new_severity = 'medium' THEN a.severity ELSE new_severity END;
        UPDATE risk_alert.alert t SET severity = new_severity, reasons = new_reasons, last_event_time = now()
         WHERE t.alert_id = open_alert;
        INSERT INTO risk_alert.alert_change (alert_id, action, note, old_status, new_status, old_score, new_score,
                                             old_decision, new_decision, old_severity, new_severity)
            VALUES (open_alert, 'escalated', 'it was: ' || (a.reasons -> 0 ->> 'text'), a.status, a.status, 0, 0,
                    a.decision, a.decision, a.severity, new_severity);
    END IF;
    PERFORM risk_alert_internal._notify_eventless(a.alert_id, s.name,
                                                  CASE WHEN open_alert IS NULL THEN 'raised' ELSE 'escalated' END);
    UPDATE risk_alert.lapse l SET reported = GREATEST(l.reported, l.state)
     WHERE l.stream_id = of_stream AND l.over_at IS NULL AND l.since <= due;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_lapses(int, timestamptz) IS
    'internal: raises or escalates the alert about a stream''s problems that began before this time';

CREATE FUNCTION risk_alert_internal._resolve_lapse(wanted bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM FROM risk_alert.alert a WHERE a.alert_id = wanted AND a.status <> 'resolved' FOR NO KEY UPDATE SKIP LOCKED;
    IF FOUND THEN
        PERFORM risk_alert_internal._close_alerts(ARRAY[wanted], 'inconclusive', 'it is over', NULL);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resolve_lapse(bigint) IS
    'internal: resolves an alert about protection, unless an analyst has locked it';

-- Runs one round of checks.  Returns the time at which the next problem will have lasted for the delay, or NULL.
CREATE FUNCTION risk_alert_internal._judge_protection() RETURNS timestamptz
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '100ms'
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
DECLARE
    delay interval := risk_alert_internal._protection_delay();
    streams int[];
    present risk_alert_internal._problem[];
    moment timestamptz;
    due timestamptz;
    locked text;
BEGIN
    streams := risk_alert_internal._judged_streams();
    PERFORM risk_alert_internal._note_tables(streams);
    DELETE FROM risk_alert.input_stat t
     WHERE (t.reference_id > 0 AND NOT EXISTS (SELECT FROM risk_alert.reference r WHERE r.reference_id = t.reference_id))
        OR (t.reference_id < 0 AND NOT EXISTS (SELECT FROM risk_alert.rule r WHERE r.rule_id = t.attnum));
    present := ARRAY(
        SELECT DISTINCT ON (p.stream_id, p.name, p.object)
               ROW(p.stream_id, p.name, COALESCE(p.object, ''), p.state, p.level, p.description, p.detail,
                   p.remedy)::risk_alert_internal._problem
          FROM risk_alert_internal._problems(NULL) WITH ORDINALITY p
         WHERE p.accepted_by IS NULL AND p.stream_id = ANY (streams)
         ORDER BY p.stream_id, p.name, p.object, p.ordinality);
    moment := clock_timestamp();

    -- Report only problems that have lasted for the whole delay since the server started.  A start time in the
    -- future is ignored, since it means that the clock was set back.
    due := moment - delay;
    IF pg_postmaster_start_time() BETWEEN due AND moment THEN
        due := '-infinity';
    END IF;

    IF EXISTS (SELECT FROM unnest(present) p FULL JOIN risk_alert.lapse l USING (stream_id, name, object)
                WHERE CASE WHEN p.state IS NULL THEN l.over_at IS NULL OR l.over_at NOT BETWEEN moment - delay AND moment
                           ELSE (p.state, p.description, p.detail, p.remedy, NULL) IS DISTINCT FROM
                                (l.state, l.description, l.detail, l.remedy, l.over_at)
                                OR l.since > moment OR (l.since <= due AND l.state > COALESCE(l.reported, '')) END) THEN
        LOCK TABLE risk_alert.lapse IN SHARE ROW EXCLUSIVE MODE NOWAIT;
        INSERT INTO risk_alert.lapse AS l SELECT p.*, moment FROM unnest(present) p
            ON CONFLICT (stream_id, name, object) DO UPDATE
           SET state = excluded.state, level = excluded.level, description = excluded.description,
               detail = excluded.detail, remedy = excluded.remedy, since = LEAST(l.since, moment), over_at = NULL;

        -- Mark the problems that have ended.  One that was never reported is deleted at once, so that short
        -- problems do not add up.
        WITH gone AS (
            SELECT l.ctid, l.reported IS NULL OR l.over_at NOT BETWEEN moment - delay AND moment AS forget
              FROM risk_alert.lapse l
             WHERE (l.stream_id, l.name, l.object) NOT IN (SELECT p.stream_id, p.name, p.object FROM unnest(present) p)
        ), marked AS (
            UPDATE risk_alert.lapse l SET over_at = moment FROM gone g WHERE l.ctid = g.ctid AND g.forget IS NULL
        ), forgotten AS (
            DELETE FROM risk_alert.lapse l USING gone g WHERE l.ctid = g.ctid AND g.forget RETURNING l.stream_id
        )
        SELECT streams || array_agg(f.stream_id) INTO streams FROM forgotten f;      -- also those that were unwatched

        PERFORM risk_alert_internal._report_lapses(u.stream_id, due)
           FROM (SELECT DISTINCT l.stream_id FROM risk_alert.lapse l JOIN risk_alert.stream s USING (stream_id)
                  WHERE l.over_at IS NULL AND l.since <= due AND l.state > COALESCE(l.reported, '') ORDER BY 1) u;
    END IF;

    PERFORM risk_alert_internal._resolve_lapse(a.alert_id)
       FROM (SELECT DISTINCT unnest(streams)) s (stream_id),
            LATERAL (SELECT p.alert_id FROM risk_alert_internal._protection_alerts p
                      WHERE p.stream_id = s.stream_id OFFSET 0) a
      WHERE NOT EXISTS (SELECT FROM risk_alert.lapse l WHERE l.stream_id = s.stream_id);
    RETURN (SELECT GREATEST(min(l.since), pg_postmaster_start_time()) + delay FROM risk_alert.lapse l
             WHERE l.over_at IS NULL AND l.since > due AND l.state > COALESCE(l.reported, '') HAVING count(*) > 0);
EXCEPTION WHEN lock_not_available THEN
    -- No alert can be raised while our tables are locked, so log a lock that lasts
    SELECT string_agg(DISTINCT l.relation::regclass::text, ', ') INTO locked
      FROM pg_locks l JOIN pg_database d ON d.oid = l.database
     WHERE d.datname = current_database() AND l.waitstart < clock_timestamp() - interval '2 seconds'
       AND (SELECT c.relnamespace FROM pg_class c WHERE c.oid = l.relation) = 'risk_alert'::regnamespace;
    IF locked IS NOT NULL THEN
        RAISE LOG 'a lock keeps risk_alert from checking protection' USING
            DETAIL = format('Sessions have waited more than 2 seconds for %s. Payments may be held up.', locked),
            HINT = 'SELECT pid, relation::regclass, pg_blocking_pids(pid) FROM pg_locks WHERE NOT granted';
    END IF;
    RETURN NULL;    -- the next round tries again
END
$$;
COMMENT ON FUNCTION risk_alert_internal._judge_protection() IS
    'internal: one round of checks; records problems, and raises and resolves their alerts';

CREATE FUNCTION risk_alert_internal._protection_overdue() RETURNS bool
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_protection_overdue_fn';
COMMENT ON FUNCTION risk_alert_internal._protection_overdue() IS
    'internal: has the worker missed its rounds of checks, so that this session should run one?';

-- Runs an overdue round of checks in place of the worker.  Senders of deliveries call this, since they run even if
-- the server can start no background process.  An error becomes a warning, so that it does not hold up deliveries.
CREATE FUNCTION risk_alert_internal._stand_in_for_worker() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = on
    SET enable_bitmapscan = on
AS $$
BEGIN
    IF risk_alert_internal._protection_overdue() THEN
        PERFORM risk_alert_internal._judge_protection();
    END IF;
EXCEPTION WHEN OTHERS THEN
    RAISE WARNING 'could not check the protection of streams: SQLSTATE %', SQLSTATE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._stand_in_for_worker() IS
    'internal: runs a round of checks if the worker has missed its own';
