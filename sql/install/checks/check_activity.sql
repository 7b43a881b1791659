-- check_setup(): what happens with a stream's events, and what makes them slow or inexact?

-- Reports what happens with a stream's events.  If they lead to no alerts, it names the first obstacle on their way
-- from the table.
CREATE FUNCTION risk_alert_internal._activity_finding(s risk_alert.stream, st risk_alert.stat_streams)
    RETURNS risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r record;
    f risk_alert_internal._finding;
BEGIN
    SELECT pg_catalog.count(*) FILTER (WHERE u.status = 'active') AS active,
           COALESCE(pg_catalog.sum(k.fired) FILTER (WHERE u.status = 'active'), 0) AS fired,
           COALESCE(pg_catalog.sum(k.errors) FILTER (WHERE u.status = 'active'), 0) AS errors INTO r
      FROM risk_alert.rule u LEFT JOIN risk_alert.rule_stat k USING (rule_id)
     WHERE u.stream_id = s.stream_id;

    f.name := 'activity';
    f.object := s.name;
    f.level := 'warning';
    -- Do not report queued events on a standby.  It processes nothing, and its queue also depends on replication,
    -- so only the primary can tell whether the worker is stuck.
    IF st.state NOT IN ('running', 'rebuilding', 'table locked', 'standby') AND st.queued > 0
       AND (SELECT c.problem FROM risk_alert_internal._captures c WHERE c.relation = s.relation) IS NULL THEN
        f.level := 'error';
        f.description := 'events are captured but not processed';
        f.detail := pg_catalog.format('%s events wait; state: %s.', st.queued, st.state);
        f.remediation := 'See the findings with level error.';
    ELSIF st.state NOT IN ('running', 'rebuilding', 'table locked', 'standby') THEN
        f.level := 'error';
        f.description := 'nothing happens with new rows';
        f.detail := pg_catalog.format('State: %s.', st.state);
        f.remediation := 'See the findings with level error.';
    ELSIF st.lag > interval '10 seconds' AND st.state <> 'standby' THEN
        f.description := 'the worker is behind';
        f.detail := pg_catalog.format('%s events wait, the oldest for %s.', st.queued, pg_catalog.date_trunc('second', st.lag));
        f.remediation := 'SELECT * FROM risk_alert.stat_rules ORDER BY total_time DESC -- and look for features without an index';
    ELSIF st.scored = 0 AND st.queued > 0 AND st.state = 'standby' THEN
        f.level := 'info';
        f.description := 'events wait for the worker of the primary server';
        f.detail := pg_catalog.format('%s events wait.', st.queued);
    ELSIF st.scored = 0 AND st.skipped > 0 THEN
        f.description := 'no event could be scored';
        f.detail := pg_catalog.format('%s events were skipped, the last one because: %s', st.skipped, st.last_skip);
    ELSIF st.scored = 0 AND risk_alert_internal._is_spread(s) THEN
        f.level := 'info';
        f.description := 'this node has scored no row';
        f.detail := 'Each row is scored on the node that stores it.';
        f.remediation := 'SELECT * FROM risk_alert.cluster_health WHERE name = ''activity''';
    ELSIF st.scored = 0 AND (SELECT v.xid::xid <> v.xmin FROM risk_alert.rule_set v
                              WHERE v.stream_id = s.stream_id ORDER BY v.version LIMIT 1) THEN
        -- The stream was restored: its first version names a transaction of another server, and statistics are not
        -- dumped
        f.level := 'info';
        f.description := 'no row has been inserted since the restore';
        f.detail := 'The stream comes from a dump. Features count the restored rows, but these are '
                    'not scored again.';
    ELSIF st.scored = 0 THEN
        f.level := 'info';
        f.description := 'no row has been inserted since the table is watched';
        f.detail := pg_catalog.format('Watched since %s. Rows that were there before are history: features count them, '
                                      'but they are not scored. Nor are updates and deletes, of which there were %s.',
                                      pg_catalog.date_trunc('second', s.created_at), st.processed);
        f.remediation := pg_catalog.format('SELECT (risk_alert.risk_assess(t)).* FROM %s t LIMIT 10', risk_alert_internal._qualified(s.relation));
    ELSIF r.active = 0 AND EXISTS (SELECT FROM risk_alert.feature u WHERE u.source_id = s.stream_id) THEN
        f.level := 'ok';
        f.description := 'events arrive, and features of other streams read them';
    ELSIF r.active = 0 THEN
        f.description := 'events are scored, but no rule is active';
        f.detail := pg_catalog.format('%s events were scored.', st.scored);
        f.remediation := 'Make one with risk_alert.create_rule().';
    ELSIF st.alerts + st.folded = 0
          AND (EXISTS (SELECT FROM risk_alert.refused_event e WHERE e.stream_id = s.stream_id AND e.score IS NOT NULL)
               OR EXISTS (SELECT FROM risk_alert_internal._screen_status() c
                           WHERE c.stream_id = s.stream_id AND c.refused + c.skipped > c.failed)) THEN
        f.level := 'ok';
        f.description := 'events are scored, and denied rows are refused';
        f.detail := pg_catalog.format('%s events scored. Refused rows raise no alerts; see risk_alert.refused_events.', st.scored);
    ELSIF st.alerts + st.folded = 0 AND st.snoozed > 0 THEN
        f.level := 'info';
        f.description := 'events are scored, but all alerts were snoozed';
        f.detail := pg_catalog.format('%s events scored, %s snoozed.', st.scored, st.snoozed);
    ELSIF st.alerts + st.folded = 0 AND r.fired = 0 THEN
        f.level := 'info';
        f.description := 'no active rule has fired yet';
        f.detail := pg_catalog.format('%s events were scored, by %s active rules; their conditions failed with an error %s times.',
                                      st.scored, r.active, r.errors);
        f.remediation := pg_catalog.format('SELECT (risk_alert.risk_assess(t)).* FROM %s t LIMIT 10 -- shows the values of the features',
                                           risk_alert_internal._qualified(s.relation));
    ELSIF st.alerts + st.folded = 0
          AND NOT EXISTS (SELECT FROM risk_alert.rule u WHERE u.stream_id = s.stream_id AND u.decision IS NOT NULL) THEN
        f.level := 'info';
        f.description := 'rules have fired, but no score has reached review_at';
        f.detail := pg_catalog.concat('Rules fired ', r.fired, ' times',
                                      '; review_at is ' || s.review_at, '.');
        f.remediation := 'Lower review_at with risk_alert.alter_stream(), or give rules more points.';
    ELSE
        f.level := 'ok';
        f.description := 'events are scored and alerts are raised';
        f.detail := pg_catalog.format('%s events scored, %s alerts, %s events folded into open alerts.', st.scored, st.alerts, st.folded);
    END IF;
    RETURN f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._activity_finding(risk_alert.stream, risk_alert.stat_streams) IS
    'internal: the finding "activity" of a stream';

-- A stream's events: their progress, their times, and the cache
CREATE FUNCTION risk_alert_internal._check_activity(s risk_alert.stream, st risk_alert.stat_streams) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN NEXT risk_alert_internal._activity_finding(s, st);

    IF st.last_event_time > pg_catalog.clock_timestamp() + interval '5 minutes' THEN
        RETURN NEXT ROW('clock', 'warning', s.name, 'events come from the future',
            pg_catalog.format('The latest is of %s, the server''s clock says %s. A window ends at the event''s own time.',
                              pg_catalog.date_trunc('second', st.last_event_time),
                              pg_catalog.date_trunc('second', pg_catalog.clock_timestamp())),
            'Set the clocks; a column of type timestamp is read as UTC.')::risk_alert_internal._finding;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._check_cache(s);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_activity(risk_alert.stream, risk_alert.stat_streams) IS 'internal: findings about what happens with a stream''s events';

CREATE FUNCTION risk_alert_internal._late_events(
        OUT stream_id int, OUT entity text, OUT screened bool, OUT events bigint,
        OUT microseconds bigint)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_late_events';
COMMENT ON FUNCTION risk_alert_internal._late_events() IS
    'internal: how many events arrived after a later one of their entity, and the largest delay';

-- Do event times arrive out of order?  See src/features/update/disorder.c.  Screens with concurrency pending or
-- serial are not affected, since they keep their limits in any order.  For the worker, a delay of less than a
-- second is only info, since concurrent sessions often commit a few milliseconds out of order.
--
-- On Citus, entities that span shards are ignored, because one statement's rows are written shard by shard.
CREATE FUNCTION risk_alert_internal._check_event_order(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT 'event_order',
               CASE WHEN bool_or(l.screened) OR max(l.microseconds) >= 1000000
                    THEN 'warning' ELSE 'info' END,
               s.name::text, 'event times arrive out of order',
               format('Events that arrived after a later event with the same %s: at least %s, late by '
                      'up to %s. An event does not see events with a later time, and earlier scores '
                      'are not revised, so a limit can be passed without an alert%s.',
                      l.entity, sum(l.events),
                      justify_hours(max(l.microseconds) * interval '1 microsecond'),
                      CASE WHEN bool_or(l.screened) THEN ' or a refusal' END),
               CASE WHEN e.shared THEN 'Use'
                    ELSE 'If a limit must hold in any order, screen the table with concurrency pending or serial. Or use'
               END || ' the time of arrival as the event time, with DEFAULT clock_timestamp().'
          FROM risk_alert_internal._late_events() l
         CROSS JOIN LATERAL (
                SELECT count(*) > 0 AND array_position(string_to_array(l.entity, ', '),
                                            risk_alert_internal._distribution_column(s.relation)::text) IS NULL
                  FROM risk_alert_internal._shared_features(s)) e (shared)
         WHERE l.stream_id = s.stream_id
           AND NOT (e.shared AND risk_alert_internal._citus_kind(s.relation) IS NOT NULL)
           AND (NOT l.screened
                OR EXISTS (SELECT FROM risk_alert_internal._screens(s.relation) t
                            WHERE (risk_alert_internal._parse_screen(t.arguments)).concurrency = 'committed'))
         GROUP BY l.entity, e.shared
         ORDER BY l.entity;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_event_order(risk_alert.stream) IS
    'internal: findings about events that arrive out of order';

CREATE FUNCTION risk_alert_internal._check_numbers(reader name)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'numbers', 'warning', s.name, 'numbers have too many digits to be kept in memory',
           pg_catalog.format('Features of %s of %s entities by %s are computed from the table for each event. Sums may have 18 digits '
                             'from the first one to the last decimal in use; feature "%s" can do with less if it rounds.',
                             c.uncached, c.entities, c.entity, f.name),
           CASE WHEN risk_alert_internal._sees_values(s.relation, reader) THEN
           pg_catalog.format('SELECT risk_alert.create_feature(%L, %L, entity => %L, aggregate => %L, within => %L, filter => %L, '
                             'include_current => %L, lookup => %L)', s.name, pg_catalog.left(f.name, 55) || '_rounded',
                             (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(e), ', ') FROM pg_catalog.unnest(f.entity) e),
                             risk_alert_internal._aggregate(f.function, pg_catalog.format('round(%s, 2)', f.value)), f.within, f.filter, f.include_current,
                             (SELECT pg_catalog.string_agg(pg_catalog.quote_ident(l), ', ') FROM pg_catalog.unnest(f.lookup) l))
           END
      FROM risk_alert_internal._cache_status() c
      JOIN risk_alert.stream s USING (stream_id)
      CROSS JOIN LATERAL (SELECT * FROM risk_alert.feature g
                           WHERE g.stream_id = s.stream_id AND g.result_type = 'numeric'::regtype AND g.function NOT IN ('lag', 'first')
                             AND g.counts = 'stored' AND num_nonnulls(g.delay, g.source_id, g.last, g.entity_sql) = 0
                             -- compare a long entity by prefix, since shared memory keeps only its first 127 bytes
                             AND CASE WHEN pg_catalog.octet_length(c.entity) < 127 THEN pg_catalog.array_to_string(g.entity, ', ') = c.entity
                                      ELSE pg_catalog.starts_with(pg_catalog.array_to_string(g.entity, ', '), c.entity) END
                           ORDER BY g.feature_id LIMIT 1) f
     WHERE c.uncached > 0
     ORDER BY s.name, c.entity
$$;
COMMENT ON FUNCTION risk_alert_internal._check_numbers(name) IS
    'internal: findings about numbers that make features slow';
