-- Checks of view protection that look at what has become of the rows, whatever the cause.  See src/worker/score/outcomes.c.

-- The table has no primary key, so that the worker's INSERT never waits for a transaction that has deleted a gap.
CREATE TABLE risk_alert.gap (
    stream_id   int NOT NULL,
    first_at    timestamptz NOT NULL,
    last_at     timestamptz NOT NULL,
    rows        bigint NOT NULL
);
ALTER TABLE risk_alert.gap REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.gap IS 'times at which rows were stored or changed without our triggers; see view protection';
COMMENT ON COLUMN risk_alert.gap.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.gap.first_at IS 'when the first such transaction began; -infinity if the table has replaced a watched one';
COMMENT ON COLUMN risk_alert.gap.last_at IS 'when the latest one committed';
COMMENT ON COLUMN risk_alert.gap.rows IS 'the most rows that one of them has inserted, and at least 1';

-- Records that a transaction has stored rows without firing our triggers.  Rows that are loaded before there are
-- active rules, or before watch() in the same transaction, are history and need no scoring, so they are not
-- recorded.
CREATE FUNCTION risk_alert_internal._note_gap(of_stream int, began timestamptz, ended timestamptz, missed bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.gap g SET first_at = LEAST(g.first_at, began), last_at = GREATEST(g.last_at, ended),
                                rows = GREATEST(g.rows, missed)
     WHERE g.ctid = (SELECT x.ctid FROM risk_alert.gap x WHERE x.stream_id = of_stream LIMIT 1 FOR UPDATE SKIP LOCKED);
    IF NOT FOUND THEN
        INSERT INTO risk_alert.gap
            SELECT s.stream_id, began, ended, missed FROM risk_alert.stream s
             WHERE s.stream_id = of_stream AND s.created_at <> began
               AND EXISTS (SELECT FROM risk_alert.rule r
                            WHERE r.stream_id = of_stream AND r.status = 'active' AND r.created_at < ended);
    END IF;

    -- Retry the verdicts whose row was gone, since the missed rows may be those of a detached partition that has
    -- come back
    UPDATE risk_alert.review r SET (due_at, obstacle) = (clock_timestamp(), NULL)
     WHERE r.ctid = ANY (ARRAY(SELECT t.ctid FROM risk_alert.review t
                                WHERE t.stream_id = of_stream AND t.obstacle = 'The row is gone' AND t.due_at IS NULL
                                  FOR UPDATE SKIP LOCKED));

    -- if somebody has resolved the alert about earlier missed rows, have a new alert raised for these
    UPDATE risk_alert.lapse l SET reported = NULL
     WHERE (l.stream_id, l.name) = (of_stream, 'missed_rows') AND l.reported IS NOT NULL
       AND NOT EXISTS (SELECT FROM risk_alert_internal._protection_alerts p WHERE p.stream_id = of_stream);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_gap(int, timestamptz, timestamptz, bigint) IS
    'internal: records a transaction whose rows got past the triggers';

-- Notes, for the rest of the transaction, the table that has replaced a stream's table; called by unwatch().  watch()
-- then begins the new stream with a gap, because that table has rows that nobody has scored: those stored since, and
-- those that were still queued.
CREATE FUNCTION risk_alert_internal._note_successor(of_stream int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM set_config('risk_alert_successor.table_' || n.successor::oid, 'on', true)
       FROM (SELECT t.successor FROM risk_alert_internal._taken_names t JOIN risk_alert.stream s USING (stream_id, relation)
              WHERE t.stream_id = of_stream
              UNION ALL
             SELECT to_regclass(l.name) FROM risk_alert_internal._lost_tables l WHERE l.stream_id = of_stream AND l.restored) n;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_successor(int) IS 'internal: notes the table that has replaced that of a stream';

CREATE FUNCTION risk_alert_internal._inherit_gap(of_stream int, relation regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF current_setting('risk_alert_successor.table_' || relation::oid, true) = 'on' THEN
        INSERT INTO risk_alert.gap
            SELECT of_stream, '-infinity', clock_timestamp(), 1
             WHERE pg_relation_size(relation) > 0
                OR EXISTS (SELECT FROM pg_partition_tree(relation) p WHERE pg_relation_size(p.relid) > 0);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._inherit_gap(int, regclass) IS
    'internal: records a gap for a new stream whose table has replaced a watched one, unless it is empty';

-- Deletes a stream's record of missed rows, as after a rescan.  The record stays if a rescan with a filter has
-- scored fewer rows than were missed, since it cannot have covered them.
CREATE FUNCTION risk_alert_internal._close_gap(of_stream int, scored bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    DELETE FROM risk_alert.gap g WHERE g.stream_id = of_stream AND g.last_at < statement_timestamp() AND (g.rows > scored) IS NOT TRUE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._close_gap(int, bigint) IS 'internal: forgets the rows that were missed before this statement';

-- Reports problems with what has become of rows.  Worker statistics from before the current rule set are ignored,
-- since they hold for one version only.
CREATE FUNCTION risk_alert_internal._outcome_problems(reader name) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
    SET datestyle = 'ISO'
AS $$
BEGIN
    RETURN QUERY
        WITH counted AS MATERIALIZED (
            SELECT s.name, s.relation, t.*
              FROM risk_alert.input_stat t JOIN risk_alert.stream s USING (stream_id)
             WHERE t.reference_id = 0 AND t.missing_at IS NOT NULL
               AND t.missing_at > (SELECT v.made_at FROM risk_alert.rule_set v
                                    WHERE v.stream_id = s.stream_id AND v.version = s.version))
        SELECT s.stream_id, 'missed_rows', NULL, 'degraded', 'error', 'rows were stored or changed without being scored',
               CASE WHEN g.first_at = '-infinity' THEN 'The table has replaced a watched one, and had rows before it was watched.'
                    ELSE format('They got past the triggers from %s on, as with session_replication_role = replica.',
                                date_trunc('second', g.first_at)) END,
               format('SELECT * FROM risk_alert.rescan(%L) -- with a filter, if you know the rows; or, if they are history: %s',
                      s.name, risk_alert_internal._accept_call(s.name, 'missed_rows', NULL))
          FROM (SELECT x.stream_id, min(x.first_at) FROM risk_alert.gap x GROUP BY 1) g (stream_id, first_at)
          JOIN risk_alert.stream s USING (stream_id)
         UNION ALL
        -- the numbers -4 and -5 are RA_OUTCOME_UNDENIED and RA_OUTCOME_APPROVED in src/worker/stats/inputs.h
        SELECT c.stream_id, 'passed', NULL, 'degraded', 'warning', 'rows are stored that the rules deny',
               'A later trigger or an UPDATE changes them, concurrent rows do not see each other, or the rules were stale. '
               'Each has an alert.',
               'Make the rule a limit with risk_alert.create_limit(). Or have the trigger fire before the screen, '
               'or call risk_alert.alter_screen() with updates => true or concurrency => ''pending''.'
          FROM counted c WHERE c.attnum = -4 AND c.missing_at > clock_timestamp() - interval '1 minute'
         UNION ALL
        SELECT c.stream_id, 'override', NULL, 'degraded', 'warning', 'a rule approves nearly all rows',
               'It overrides the other rules, except limits.',
               format('SELECT rule, condition FROM risk_alert.rules WHERE stream = %L AND decision = ''approve'' '
                      '-- then correct it with alter_rule(); or, if this is intended: %s', c.name,
                      risk_alert_internal._accept_call(c.name, 'override', NULL))
          FROM counted c WHERE c.attnum = -5 AND c.missing_at > clock_timestamp() - interval '1 hour'
         UNION ALL
        SELECT s.stream_id, 'overdue_reviews', NULL, 'degraded', 'error', 'payments still wait after their deadline',
               COALESCE(r.obstacle, 'A row is locked, or no background process is free')
               || CASE WHEN risk_alert_internal._sees_values(s.relation, reader)
                       THEN format(' (event "%s"%s).', left(r.event_key, 100), ': ' || r.error) ELSE '.' END,
               format('SELECT * FROM risk_alert.reviews WHERE stream = %L AND state = ''waiting'' AND deadline < now() '
                      '-- then call approve_event() or deny_event()', s.name)
          FROM risk_alert.stream s
          JOIN (SELECT DISTINCT ON (t.stream_id) t.* FROM risk_alert.review t
                 WHERE (t.state = 'waiting' AND t.deadline < now() - interval '30 seconds')
                    -- or a verdict whose write has failed and is being retried; retries are never more than 3
                    -- minutes apart
                    OR (t.state <> 'waiting' AND t.due_at < now() + interval '3 minutes' AND t.obstacle <> 'A row cannot be locked')
                 ORDER BY t.stream_id, t.obstacle IS NULL, t.deadline, t.event_id) r USING (stream_id)
         UNION ALL
        SELECT DISTINCT v.stream_id, 'overdue_reviews', NULL, 'degraded', 'error', 'verdicts do not reach their alerts',
               'They are in force, but applications are not notified. The server''s log says why.',
               'Correct that; the verdicts are then written by themselves.'
          FROM risk_alert.unfiled_verdict v
         WHERE v.decided_at < now() - interval '30 seconds' AND EXISTS (
                   SELECT FROM risk_alert.alert_event e
                    WHERE (e.stream_id, e.event_id, e.event_time, e.wait)
                          = (v.stream_id, risk_alert_internal._event_id(v.event_key), v.event_time, v.wait))
         UNION ALL
        SELECT s.stream_id, 'write_back', NULL, 'degraded', 'error', 'verdicts do not reach the source',
               CASE WHEN r.error IS NULL THEN 'No background process is free, or the source is slow.'
                    WHEN risk_alert_internal._sees_values(s.relation, reader) THEN format('For event "%s", %s.', left(r.event_key, 100), r.error)
                    ELSE 'An attempt has failed.' END,
               'Correct that; the verdicts are then written by themselves. A life cycle comes from risk_alert.set_lifecycle().'
          FROM risk_alert.stream s
          JOIN (SELECT DISTINCT ON (t.stream_id) t.*
                  FROM (SELECT v.stream_id, v.event_key, v.error, v.send_at, COALESCE(v.decided_at, v.waiting_since) AS since
                          FROM risk_alert.review v WHERE v.send_at IS NOT NULL
                         UNION ALL
                        SELECT u.stream_id, u.event_key, u.error, u.send_at, u.since FROM risk_alert.unsent_decision u) t
                 WHERE CASE WHEN t.error IS NULL THEN t.send_at ELSE t.since END < now() - interval '15 seconds'
                 ORDER BY t.stream_id, t.error IS NULL, t.since, t.event_key) r USING (stream_id)
         UNION ALL
        -- Report a run of NULLs that chance would give less than once in a billion times.  It must be at least 20
        -- long, or 100 if the column has been NULL before.
        SELECT c.stream_id, 'null_input', a.attname::text, 'degraded', 'warning', 'a column has turned NULL',
               'An active rule reads it, and it used to have values.',
               'Have the application fill it in again, or change the rules. If this is intended: '
               || risk_alert_internal._accept_call(c.name, 'null_input', a.attname)
          FROM counted c JOIN pg_attribute a ON (a.attrelid, a.attnum) = (c.relation, c.attnum) AND NOT a.attisdropped
         WHERE c.attnum > 0 AND c.hits >= GREATEST(c.misses, 5) AND c.misses_in_row >= CASE c.misses WHEN 0 THEN 20 ELSE 100 END
           AND c.misses_in_row * ln((c.misses + 1) / (c.hits + c.misses + 2)::float8) < ln(1e-9);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._outcome_problems(name) IS
    'internal: rows that were not scored or not denied, rules that override all others, and inputs that have turned NULL';
