-- Checks of view protection: can the active rules be evaluated, and do their results take effect?

CREATE FUNCTION risk_alert_internal._unusable_rules(stream_id int, OUT rule text, OUT error text, OUT plain text)
    RETURNS SETOF record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE ROWS 1 AS 'MODULE_PATHNAME', 'ra_unusable_rules';
COMMENT ON FUNCTION risk_alert_internal._unusable_rules(int) IS
    'internal: the active rules of a stream that cannot be loaded; see src/worker/protection/unusable.c';

CREATE FUNCTION risk_alert_internal._missing_columns(s risk_alert.stream) RETURNS name[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(k ORDER BY k) FROM unnest(s.key || s.event_time) k
     WHERE NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = s.relation AND a.attname = k AND NOT a.attisdropped)
$$;
COMMENT ON FUNCTION risk_alert_internal._missing_columns(risk_alert.stream) IS
    'internal: the columns of key and event time that a stream''s table lacks, or NULL';

-- Returns the remedy for a rule that cannot be evaluated.  It loads the rule set, to find out whether a GRANT is
-- missing.
CREATE FUNCTION risk_alert_internal._repair_rule(s risk_alert.stream, rule text) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN NOT risk_alert_internal._role_exists(r.owner) THEN risk_alert_internal._take_rule(s.name, r.name, r.condition)
                WHEN p.kind = 'former condition of rule'
                THEN format('SELECT risk_alert.alter_rule(%L, %L, rollout => 100) -- this gives all entities the new condition', s.name, r.name)
                WHEN p.code = '42501' AND p.hint <> '' THEN p.hint
                ELSE 'Put right what it uses, or correct its condition with risk_alert.alter_rule().' END
      FROM risk_alert.rule r LEFT JOIN risk_alert_internal._load_problems(s.stream_id) p
             ON p.name = r.name AND p.kind IN ('rule', 'former condition of rule')
     WHERE (r.stream_id, r.name) = (s.stream_id, $2) ORDER BY p.kind = 'rule' DESC LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._repair_rule(risk_alert.stream, text) IS
    'internal: the remedy for a rule that cannot be loaded';

CREATE FUNCTION risk_alert_internal._unusable_problems(reader name, thorough bool)
    RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '100ms'
AS $$
DECLARE
    s risk_alert.stream;
BEGIN
    FOR s IN
        SELECT * FROM risk_alert.stream t
         WHERE risk_alert_internal._table_exists(t.relation) AND (thorough OR risk_alert_internal._preloaded())
    LOOP
        BEGIN
            RETURN QUERY
                SELECT s.stream_id, CASE WHEN u.rule IS NULL AND u.error IS NOT NULL THEN 'columns' ELSE 'rule' END, u.rule,
                       CASE WHEN u.error IS NULL THEN NULL
                            WHEN u.rule IS NOT NULL
                                 AND count(*) OVER () < (SELECT count(*) FROM risk_alert.rule r
                                                          WHERE r.stream_id = s.stream_id AND r.status = 'active')
                            THEN 'degraded' ELSE 'off' END,
                       'error', CASE WHEN u.rule IS NULL THEN 'no event can be scored' ELSE 'a rule cannot be evaluated' END,
                       CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN u.error ELSE u.plain END,
                       COALESCE((SELECT risk_alert_internal._repoint_call(r) FROM risk_alert_internal._lost_references() r
                                  WHERE r.stream_id = s.stream_id ORDER BY r.reference_id LIMIT 1),
                                CASE WHEN u.error IS NULL THEN NULL
                                     WHEN risk_alert_internal._missing_columns(s) IS NOT NULL
                                     THEN format('SELECT risk_alert.unwatch(%L) -- then watch the table with other columns', s.name)
                                     WHEN thorough AND risk_alert_internal._sees_values(s.relation, reader)
                                     THEN risk_alert_internal._repair_rule(s, u.rule) END,
                                'SELECT object, detail, remediation FROM risk_alert.check_setup() WHERE level = ''error''')
                  FROM risk_alert_internal._unusable_rules(s.stream_id) u;
        EXCEPTION WHEN lock_not_available THEN
            RETURN QUERY SELECT s.stream_id, 'rule', NULL, NULL, NULL, NULL, NULL, NULL;
        END;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._unusable_problems(name, bool) IS
    'internal: streams and active rules that cannot be loaded';

CREATE FUNCTION risk_alert_internal._suspended_problems(reader name, thorough bool)
    RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'rule', r.name,
               CASE WHEN NOT c.is_cause OR EXISTS (SELECT FROM risk_alert.rule o
                                                    WHERE o.stream_id = s.stream_id AND o.status = 'active' AND o.suspended_at IS NULL)
                    THEN 'degraded' ELSE 'off' END,
               CASE WHEN c.suspended THEN 'error' ELSE 'warning' END,
               CASE WHEN c.suspended THEN 'a rule is suspended after repeated errors'
                    ELSE 'a rule fired for far more events than usual, and is shadow now' END,
               CASE WHEN NOT c.suspended THEN 'Its circuit breaker has tripped.'
                    WHEN risk_alert_internal._sees_values(s.relation, reader) THEN r.suspended_for
                    ELSE r.suspended_for_plain END,
               format('SELECT risk_alert.alter_rule(%L, %L, status => %L) -- once it is correct; or ''shadow''',
                      s.name, r.name, CASE WHEN c.is_cause THEN 'active' ELSE r.status END)
          FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id),
               LATERAL (SELECT r.suspended_at IS NOT NULL AND (r.status = 'active' OR thorough AND r.status <> 'retired'),
                               r.status = 'active' OR (r.status = 'shadow' AND r.tripped_at IS NOT NULL)) c (suspended, is_cause)
         WHERE c.suspended OR (r.status = 'shadow' AND r.tripped_at IS NOT NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._suspended_problems(name, bool) IS
    'internal: active rules that errors or a circuit breaker have taken out of use';

CREATE FUNCTION risk_alert_internal._screen_failed_again(stream_id int) RETURNS timestamptz
    LANGUAGE c VOLATILE STRICT PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_screen_failed_again';
COMMENT ON FUNCTION risk_alert_internal._screen_failed_again(int) IS
    'internal: when a failure that could have changed a screen''s decision last followed another one';

-- Has a rule or feature failed twice within ten minutes?
CREATE FUNCTION risk_alert_internal._fails_repeatedly(of_feature bool, of_id int) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT count(*) > 1 FROM risk_alert.failed_evaluation e
     WHERE (e.is_feature, e.id) = (of_feature, of_id) AND e.failed_at > clock_timestamp() - interval '10 minutes'
$$;
COMMENT ON FUNCTION risk_alert_internal._fails_repeatedly(bool, int) IS 'internal: is a failure more than a single one?';

-- Reports rules and features that fail repeatedly.  A failure is reported for a minute, and that of a rule also until
-- its next success.  A change of the rule set ends the report.  If the rule cannot raise an alert by itself, the level
-- is only info, which gives the alert about it a medium severity.
--
-- A thorough check reports every failure of the last day, also of rules that are not active.
CREATE FUNCTION risk_alert_internal._failure_problems(reader name, thorough bool)
    RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    recently timestamptz := clock_timestamp() - interval '1 minute';
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'rule', r.name, 'degraded',
               CASE WHEN thorough AND (t.errors_in_row > 0 OR r.status = 'active' AND t.last_error_at > recently) THEN 'warning'
                    WHEN c.is_cause AND (r.decision IS NOT NULL OR abs(r.points) >= s.review_at) THEN 'warning' ELSE 'info' END,
               CASE WHEN c.is_cause OR t.errors_in_row > 0 THEN 'a rule fails' ELSE 'a rule has failed for some events' END,
               CASE WHEN thorough THEN t.errors || ' times, the last time with: ' ELSE '' END
               || CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN t.last_error ELSE t.last_error_plain END,
               format('SELECT * FROM risk_alert.failed_evaluations WHERE stream = %L AND rule = %L -- then %s', s.name, r.name,
                      CASE WHEN t.last_error LIKE 'feature "%" exceeded its budget of %'
                           THEN 'pass hops() a larger budget as its fourth argument, or filter out hubs, with alter_feature()'
                           ELSE 'remove the cause, or correct the rule with alter_rule()' END)
          FROM risk_alert.rule_stat t JOIN risk_alert.rule r USING (rule_id) JOIN risk_alert.stream s USING (stream_id),
               LATERAL (SELECT
               CASE WHEN r.status <> 'active' THEN false
                    -- if events are waiting for the worker to retry the rule (RA_OWED in src/worker/score/owed.h), report
                    -- it while the retries fail
                    WHEN (SELECT min(w.event_time) FROM risk_alert.timer w
                           WHERE (w.stream_id, w.waited) = (s.stream_id, 9000000000000000000 + r.rule_id)) IS NOT NULL
                    THEN EXISTS (SELECT FROM risk_alert.failed_evaluation e
                                  WHERE (e.is_feature, e.id) = (false, r.rule_id) AND e.failed_at > recently)
                    WHEN (t.errors_in_row > 0 OR t.last_error_at > recently)
                     AND t.last_error_at > (SELECT v.made_at FROM risk_alert.rule_set v
                                             WHERE v.stream_id = s.stream_id AND v.version = s.version)
                    THEN t.errors_in_row > 1 OR risk_alert_internal._fails_repeatedly(false, r.rule_id) END) c (is_cause)
         WHERE r.status <> 'retired' AND r.suspended_at IS NULL AND t.last_error_at IS NOT NULL
           AND (c.is_cause OR thorough AND r.tripped_at IS NULL AND risk_alert_internal._table_exists(s.relation)
                                       AND (t.errors_in_row > 0 OR t.last_error_at > clock_timestamp() - interval '1 day'));

    RETURN QUERY
        SELECT s.stream_id, 'feature', f.name::text, 'degraded',
               CASE WHEN EXISTS (SELECT FROM risk_alert.rule r
                                  WHERE r.stream_id = s.stream_id AND r.status = 'active'
                                    AND (r.decision IS NOT NULL OR abs(r.points) >= s.review_at)
                                    AND quote_ident(f.name) = ANY (risk_alert_internal._expression_tokens(r.condition)))
                    THEN 'warning' ELSE 'info' END,
               'a feature fails for some events',
               CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN e.message
                    ELSE 'SQLSTATE ' || e.sqlstate END,
               format('SELECT * FROM risk_alert.failed_evaluations WHERE stream = %L AND feature = %L '
                      '-- then correct it with alter_feature()', s.name, f.name)
          FROM (SELECT DISTINCT ON (x.id) x.* FROM risk_alert.failed_evaluation x
                 WHERE x.is_feature AND x.failed_at > recently ORDER BY x.id, x.failed_at DESC) e
          JOIN risk_alert.feature f ON f.feature_id = e.id JOIN risk_alert.stream s ON s.stream_id = f.stream_id
         WHERE CASE WHEN e.failed_at > (SELECT v.made_at FROM risk_alert.rule_set v
                                         WHERE v.stream_id = s.stream_id AND v.version = s.version)
                    THEN risk_alert_internal._fails_repeatedly(true, e.id)
                         AND risk_alert_internal._rules_read(s.stream_id, f.name) END;

    -- Report the screen's own failures, since the worker sees neither its timeouts nor the failures for refused rows.
    -- Only failures that could have changed the decision count.
    RETURN QUERY
        SELECT s.stream_id, 'screen_failure', NULL, 'degraded', 'warning', 'the screen could not evaluate all rules',
               CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN c.last_error ELSE c.last_error_plain END,
               format('SELECT failed, timed_out, last_error, last_error_at FROM risk_alert.stat_screen WHERE stream = %L',
                      s.name)
          FROM risk_alert_internal._screen_status() c JOIN risk_alert.stream s USING (stream_id)
         WHERE c.last_error_at > recently
           AND risk_alert_internal._screen_failed_again(s.stream_id)
               > GREATEST(recently, (SELECT v.made_at FROM risk_alert.rule_set v
                                      WHERE v.stream_id = s.stream_id AND v.version = s.version));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._failure_problems(name, bool) IS
    'internal: active rules and their features that have failed lately, in the worker or in a screen';

CREATE FUNCTION risk_alert_internal._screening_now(OUT stream_id int, OUT since timestamptz) RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 10 AS 'MODULE_PATHNAME', 'ra_screening_now';
COMMENT ON FUNCTION risk_alert_internal._screening_now() IS 'internal: the rows that sessions are screening right now';

CREATE FUNCTION risk_alert_internal._large_reads(OUT stream_id int, OUT object text, OUT statements bigint,
                                                 OUT version bigint)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 1 AS 'MODULE_PATHNAME', 'ra_list_large_reads';
COMMENT ON FUNCTION risk_alert_internal._large_reads() IS
    'internal: what screens have lately read much of a table for; see src/features/table/large_reads.c';

CREATE FUNCTION risk_alert_internal._stall_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT DISTINCT n.stream_id, 'stall', NULL, 'degraded', 'warning', 'rows wait in the screen',
               'A row has waited for more than 2 seconds, for a lock or a slow rule.',
               'SELECT pid, wait_event, pg_blocking_pids(pid), query FROM pg_stat_activity '
               'WHERE state = ''active'' ORDER BY query_start -- and give the screen a short timeout'
          FROM risk_alert_internal._screening_now() n
         WHERE n.since < clock_timestamp() - interval '2 seconds';

    -- Report rows that wait for a lock, since the screen's timeout covers neither the wait for the watched table nor
    -- what follows a decision.  Read pg_locks only if a session may have waited that long, since reading it briefly
    -- blocks all sessions.
    IF EXISTS (SELECT FROM pg_stat_get_activity(NULL) a
                WHERE a.wait_event_type = 'Lock' AND (a.query_start < clock_timestamp() - interval '2 seconds') IS NOT FALSE) THEN
        RETURN QUERY
            WITH locks AS MATERIALIZED (SELECT * FROM pg_locks)
            SELECT DISTINCT s.stream_id, 'stall', 'lock', 'degraded', 'warning', 'rows wait behind a lock',
                   'A transaction has waited for more than 2 seconds. It writes to the watched table, or waits for a table or a row '
                   'to which a foreign key of that refers.',
                   'SELECT pid, locktype, relation::regclass, pg_blocking_pids(pid) FROM pg_locks WHERE NOT granted '
                   '-- then end what blocks them; 0 stands for a prepared transaction'
              FROM locks awaited
              JOIN locks l ON l.pid = awaited.pid
              JOIN pg_database d ON d.oid = l.database AND d.datname = current_database()
              JOIN risk_alert.stream s
                ON (l.locktype, l.mode) = ('relation', 'RowExclusiveLock') AND s.relation IN (l.relation, pg_partition_root(l.relation))

                -- Include row locks in tables that a foreign key refers to, since ledgers lock the accounts before they
                -- insert a transfer.  A session that waits for a row holds or awaits its tuple lock.
                OR (l.locktype = 'tuple' OR NOT l.granted) AND EXISTS (
                       SELECT FROM pg_constraint k WHERE (k.conrelid, k.confrelid) = (s.relation, l.relation))
             WHERE awaited.waitstart < clock_timestamp() - interval '2 seconds'
               AND awaited.pid NOT IN (SELECT a.pid FROM pg_stat_get_activity(NULL) a WHERE a.backend_type ~ '^(risk_alert|logical replication)');
    END IF;

    RETURN QUERY
        SELECT s.stream_id, 'large_reads', r.object, 'degraded', 'warning', 'the screen keeps reading much of a table',
               'An index is missing or leaves too many rows, or a large window is not in memory.',
               'SELECT object, detail, remediation FROM risk_alert.check_setup() '
               'WHERE name IN (''index'', ''reference'', ''tuning'') AND level <> ''ok'''
          FROM risk_alert_internal._large_reads() r JOIN risk_alert.stream s USING (stream_id, version)
         WHERE r.statements >= 10;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._stall_problems() IS 'internal: screens and locks that hold up rows';

CREATE FUNCTION risk_alert_internal._challenge_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- Report challenge rules that a review can override (see src/rules/score/decision.c).  Rules that deny by
    -- themselves are ignored, since they cannot lead to a review.
    RETURN QUERY
        SELECT s.stream_id, 'hidden_challenge', r.name, 'degraded', 'warning', 'review can hide a challenge',
               'If other rules send the same event to review, its decision is review instead of challenge.',
               risk_alert_internal._accept_call(s.name, 'hidden_challenge', r.name)
                   || ' -- once the application asks for the second factor on review too'
          FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id)
         WHERE r.status = 'active' AND r.decision = 'challenge'
           AND (SELECT bool_or(o.decision = 'review' AND o.priority >= r.priority)
                       OR (r.priority <= 0 AND s.review_at < s.deny_at
                           AND sum(o.points) FILTER (WHERE o.points BETWEEN 1 AND s.deny_at - 1) >= s.review_at)
                  FROM risk_alert.rule o
                 WHERE o.stream_id = s.stream_id AND o.status = 'active' AND o.wait IS NULL
                   AND o.decision IS DISTINCT FROM 'deny');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._challenge_problems() IS
    'internal: challenges that do not reach the application';

CREATE FUNCTION risk_alert_internal._wait_problems(reader name) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'wait', r.name, 'degraded', 'warning', 'the wait of a rule ends before its events arrive',
               'A wait counts from the event time, so the rule is evaluated at once and cannot see what follows.',
               CASE WHEN risk_alert_internal._sees_values(s.relation, reader)
                    THEN format('SELECT risk_alert.alter_rule(%L, %L, wait => %L) -- or as long as events are late; '
                                'or correct the event times', s.name, r.name, r.wait + interval '1 day')
                    ELSE 'Correct the event times, or make the wait longer with risk_alert.alter_rule().' END
          FROM risk_alert.input_stat t JOIN risk_alert.stream s USING (stream_id)
          JOIN risk_alert.rule r USING (stream_id)
         WHERE (t.reference_id, t.attnum) = (0, 0) AND t.misses_in_row >= 20 AND r.status = 'active'
           AND r.wait = (SELECT min(o.wait) FROM risk_alert.rule o WHERE o.stream_id = s.stream_id AND o.status = 'active');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._wait_problems(name) IS
    'internal: rules whose wait had ended when each of the latest 20 events arrived';
