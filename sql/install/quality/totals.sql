-- Totals of a period, over all nodes: alerts and frauds by day, and the work of each analyst.
--
-- Days are those of the session's time zone.  Alerts about a rule itself and audit samples are left out.

CREATE VIEW risk_alert_internal._rule_firings AS
    SELECT h.stream, h.rule, h.hour, h.fired FROM risk_alert.rule_hour h;
COMMENT ON VIEW risk_alert_internal._rule_firings IS
    'internal: how often each rule has fired on this node, by hour, for the console';

-- Counts this node's alerts by day.  An alert is on time if it was resolved before its deadline, and late if it was
-- resolved afterwards or is overdue.  It is also late if the review of one of its payments has timed out.
CREATE FUNCTION risk_alert_internal._daily_alerts(of_stream text, from_time timestamptz, to_time timestamptz, zone text)
    RETURNS TABLE (day date, alerts bigint, unresolved bigint, true_positives bigint, false_positives bigint,
                   amount_confirmed numeric, on_time bigint, late bigint)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
    SET max_parallel_workers_per_gather = 0     -- each worker would group all resolutions again
    SET timezone = 'UTC'
    SET work_mem = '64MB'
    SET jit = off
AS $$
DECLARE
    has_one_unit CONSTANT bool := (
        SELECT count(*) <= 1 AND count(risk_alert_internal._currency_sql(s, o)) = 0
          FROM risk_alert.stream s JOIN risk_alert.stream_option o USING (stream_id)
         WHERE (s.name = of_stream) IS NOT FALSE AND num_nonnulls(o.amount, o.amount_sql) > 0);
BEGIN
    PERFORM set_config('timezone', zone, true);
    RETURN QUERY
        SELECT a.raised_at::date, count(*), count(*) FILTER (WHERE a.outcome IS NULL),
               count(*) FILTER (WHERE a.outcome = 'true_positive'), count(*) FILTER (WHERE a.outcome = 'false_positive'),
               -- A delayed rule can put an event into a second alert, so leave out what an earlier true positive has
               -- counted
               COALESCE(sum((SELECT sum(abs(e.amount)) FROM risk_alert_internal._judgements e
                              WHERE e.alert_id = a.alert_id AND e.is_fraud AND NOT (e.wait > 0 AND EXISTS (
                                    SELECT FROM risk_alert.alert_event f JOIN risk_alert.alert b USING (alert_id)
                                     WHERE (f.stream_id, f.event_id, f.event_time) = (e.stream_id, e.event_id, e.event_time)
                                       AND f.wait < e.wait AND b.outcome = 'true_positive' AND b.decision <> 'approve')))
                        ) FILTER (WHERE has_one_unit AND a.outcome = 'true_positive'),
                        CASE WHEN has_one_unit AND count(a.amount) > 0 THEN 0 END),
               count(*) FILTER (WHERE a.outcome IS NOT NULL AND m.missed IS NOT TRUE
                                  AND COALESCE(c.resolved_at - a.raised_at <= d.within, m.alert_id IS NOT NULL)),
               count(*) FILTER (WHERE CASE WHEN a.outcome IS NULL THEN now() ELSE c.resolved_at END - a.raised_at > d.within
                                      OR m.missed)
          FROM risk_alert.alert a
          LEFT JOIN risk_alert.alert_deadline d USING (severity)
          LEFT JOIN (SELECT h.alert_id, max(h.changed_at) AS resolved_at FROM risk_alert.alert_change h
                      WHERE h.action = 'resolved' AND h.changed_at >= COALESCE(from_time, '-infinity')
                      GROUP BY h.alert_id) c USING (alert_id)
          LEFT JOIN (SELECT h.alert_id, bool_or(h.changed_by IS NULL) AS missed FROM risk_alert.alert_change h
                      WHERE h.action IN ('approved', 'denied') AND h.changed_at >= COALESCE(from_time, '-infinity')
                      GROUP BY h.alert_id) m USING (alert_id)
         WHERE (of_stream IS NULL OR a.stream = of_stream) AND a.event_key IS NOT NULL AND a.decision <> 'approve'
           AND a.raised_at >= COALESCE(from_time, '-infinity') AND a.raised_at < COALESCE(to_time, 'infinity')
         GROUP BY 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._daily_alerts(text, timestamptz, timestamptz, text) IS
    'internal: this node''s part of daily_alerts()';

CREATE FUNCTION risk_alert.daily_alerts(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (day date, alerts bigint, unresolved bigint, true_positives bigint, false_positives bigint,
                   amount_confirmed numeric, on_time bigint, late bigint)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT t.day, sum(t.alerts)::bigint, sum(t.unresolved)::bigint, sum(t.true_positives)::bigint,
           sum(t.false_positives)::bigint, sum(t.amount_confirmed), sum(t.on_time)::bigint, sum(t.late)::bigint
      FROM (SELECT * FROM risk_alert_internal._daily_alerts(stream, from_time, to_time, current_setting('timezone'))
            UNION ALL
            SELECT r.*
              FROM risk_alert_internal._gather(risk_alert_internal._readable_nodes(NULL), format(
                       'SELECT * FROM risk_alert_internal._daily_alerts(%L, %L, %L, %L)', stream,
                       to_jsonb(from_time) #>> '{}', to_jsonb(to_time) #>> '{}', current_setting('timezone')),
                       'alerts of node "%s" are missing') n,
                   jsonb_to_record(n.result) r (day date, alerts bigint, unresolved bigint, true_positives bigint,
                                                false_positives bigint, amount_confirmed numeric, on_time bigint,
                                                late bigint)) t
     GROUP BY t.day ORDER BY t.day
$$;
COMMENT ON FUNCTION risk_alert.daily_alerts(text, timestamptz, timestamptz) IS
    'returns, by the day on which they were raised, the alerts of all nodes, their outcomes, the amount of the true '
    'positives, and how many kept or missed their deadline; a NULL `stream` means all streams';
REVOKE ALL ON FUNCTION risk_alert.daily_alerts(text, timestamptz, timestamptz) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._list_frauds(stream text, from_time timestamptz, to_time timestamptz, label text,
                                                 label_delay interval, amount text)
    RETURNS TABLE (event_key text, event_time timestamptz, amount numeric, events bigint)
    LANGUAGE c STABLE PARALLEL UNSAFE SET risk_alert.backtest_by_time = on AS 'MODULE_PATHNAME', 'ra_list_frauds';
COMMENT ON FUNCTION risk_alert_internal._list_frauds(text, timestamptz, timestamptz, text, interval, text) IS
    'internal: a row for each fraud of a period, and rows without a key that count the other events';

CREATE FUNCTION risk_alert_internal._alerted(of_stream text, events jsonb, OUT event_key text, OUT event_time timestamptz)
    RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT f.event_key, f.event_time
      FROM risk_alert.stream s, jsonb_to_recordset(events) f (event_key text, event_time timestamptz)
     WHERE s.name = of_stream
       AND EXISTS (SELECT FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id)
                    WHERE (e.stream_id, e.event_id, e.event_time)
                          = (s.stream_id, risk_alert_internal._event_id(f.event_key), f.event_time)
                      AND a.decision <> 'approve' OFFSET 0)
       AND NOT EXISTS (SELECT FROM risk_alert.review r
                        WHERE (r.stream_id, r.event_id) = (s.stream_id, risk_alert_internal._event_id(f.event_key))
                          AND (r.generation, r.state) = (0, 'approved') OFFSET 0)
$$;
COMMENT ON FUNCTION risk_alert_internal._alerted(text, jsonb) IS
    'internal: those of the events that are part of an alert on this node, and were not approved in a review';

CREATE FUNCTION risk_alert_internal._daily_frauds(stream text, from_time timestamptz, to_time timestamptz, label text,
                                                  amount text, caller_path text)
    RETURNS TABLE (day date, events bigint, frauds bigint, caught bigint, amount_caught numeric, amount_missed numeric)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    listed jsonb;
    keys jsonb;
    has_dates bool := EXISTS (
        SELECT FROM risk_alert.streams s JOIN pg_attribute a ON a.attname = s.event_time AND a.atttypid = 'date'::regtype
          JOIN pg_class c ON c.oid = a.attrelid JOIN pg_namespace n ON n.oid = c.relnamespace
         WHERE s.stream = _daily_frauds.stream AND s.table_name = format('%I.%I', n.nspname, c.relname));
BEGIN
    -- A date as event time is read as midnight UTC, but means that day in every time zone, so shift the bounds to
    -- UTC
    IF has_dates THEN
        from_time := from_time::timestamp AT TIME ZONE 'UTC';
        to_time := to_time::timestamp AT TIME ZONE 'UTC';
    END IF;
    PERFORM set_config('search_path', caller_path, true);
    SELECT pg_catalog.jsonb_agg(f) INTO listed
      FROM risk_alert_internal._list_frauds(stream, from_time, to_time, label, NULL, amount) f;
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    keys := jsonb_path_query_array(listed, '$[*] ? (@.event_key != null)');
    RETURN QUERY
        SELECT CASE WHEN has_dates THEN (f.event_time AT TIME ZONE 'UTC')::date ELSE f.event_time::date END,
               sum(f.events)::bigint, count(f.event_key), count(c.event_key),
               sum(CASE WHEN c.event_key IS NOT NULL THEN abs(f.amount) WHEN f.amount IS NOT NULL THEN 0 END),
               sum(CASE WHEN c.event_key IS NULL THEN abs(f.amount) WHEN f.amount IS NOT NULL THEN 0 END)
          FROM jsonb_to_recordset(listed) f (event_key text, event_time timestamptz, amount numeric, events bigint)
          LEFT JOIN (SELECT * FROM risk_alert_internal._alerted(stream, keys)
                     UNION
                     SELECT r.*
                       FROM risk_alert_internal._gather(
                           risk_alert_internal._readable_nodes(risk_alert_internal._spans_nodes(stream)),
                           format('SELECT * FROM risk_alert_internal._alerted(%L, %L)', stream, keys),
                           'alerts of node "%s" are missing') n,
                            jsonb_to_record(n.result) r (event_key text, event_time timestamptz)) c
                 USING (event_key, event_time)
         GROUP BY 1 ORDER BY 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._daily_frauds(text, timestamptz, timestamptz, text, text, text) IS
    'internal: daily_frauds(), which reads the label under the given search_path';

CREATE FUNCTION risk_alert.daily_frauds(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL,
                                        label text DEFAULT NULL, amount text DEFAULT NULL)
    RETURNS TABLE (day date, events bigint, frauds bigint, caught bigint, amount_caught numeric, amount_missed numeric)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._daily_frauds(stream, from_time, to_time, label, amount,
                                                    pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.daily_frauds(text, timestamptz, timestamptz, text, text) IS
    'returns, by the day of the event time, the events, the frauds by the label, those of them that are part of an '
    'alert and were not approved, and the amounts caught and missed; `label` and `amount` default to the stream''s';
REVOKE ALL ON FUNCTION risk_alert.daily_frauds(text, timestamptz, timestamptz, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._resolutions(of_stream text, from_time timestamptz, to_time timestamptz)
    RETURNS TABLE (analyst name, outcome text, seconds float8[])
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
    SET work_mem = '64MB'
    SET jit = off
AS $$
BEGIN
    RETURN QUERY
        SELECT c.changed_by, a.outcome, array_agg(date_part('epoch', c.changed_at - a.raised_at))
          FROM (SELECT DISTINCT ON (h.alert_id) h.alert_id, h.changed_by, h.changed_at FROM risk_alert.alert_change h
                 WHERE h.action = 'resolved' AND h.changed_at >= COALESCE(from_time, '-infinity')
                 ORDER BY h.alert_id, h.change_id DESC) c
          JOIN risk_alert.alert a USING (alert_id)
         WHERE a.status = 'resolved' AND (of_stream IS NULL OR a.stream = of_stream) AND c.changed_by IS NOT NULL
           AND c.changed_at < COALESCE(to_time, 'infinity')
         GROUP BY 1, 2
        UNION ALL
        SELECT r.decided_by, r.state, array_agg(date_part('epoch', r.decided_at - r.waiting_since))
          FROM risk_alert.review r JOIN risk_alert.stream s USING (stream_id)
         WHERE (of_stream IS NULL OR s.name = of_stream) AND r.decided_by IS NOT NULL
           AND r.decided_at >= COALESCE(from_time, '-infinity') AND r.decided_at < COALESCE(to_time, 'infinity')
         GROUP BY 1, 2;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resolutions(text, timestamptz, timestamptz) IS
    'internal: this node''s part of analyst_activity()';

CREATE FUNCTION risk_alert.analyst_activity(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (analyst name, resolved bigint, true_positives bigint, false_positives bigint, median_time interval,
                   approved bigint, denied bigint)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT t.analyst, count(*) FILTER (WHERE NOT is_verdict), count(*) FILTER (WHERE t.outcome = 'true_positive'),
           count(*) FILTER (WHERE t.outcome = 'false_positive'),
           make_interval(secs => percentile_cont(0.5) WITHIN GROUP (ORDER BY s.seconds) FILTER (WHERE NOT is_verdict)),
           count(*) FILTER (WHERE t.outcome = 'approved'), count(*) FILTER (WHERE t.outcome = 'denied')
      FROM (SELECT * FROM risk_alert_internal._resolutions(stream, from_time, to_time)
            UNION ALL
            SELECT r.*
              FROM risk_alert_internal._gather(risk_alert_internal._readable_nodes(NULL), format(
                       'SELECT * FROM risk_alert_internal._resolutions(%L, %L, %L)', stream,
                       to_jsonb(from_time) #>> '{}', to_jsonb(to_time) #>> '{}'),
                       'alerts of node "%s" are missing') n,
                   jsonb_to_record(n.result) r (analyst name, outcome text, seconds float8[])) t,
           LATERAL (SELECT t.outcome IN ('approved', 'denied')) v (is_verdict), unnest(t.seconds) s (seconds)
     GROUP BY t.analyst ORDER BY 2 DESC, t.analyst
$$;
COMMENT ON FUNCTION risk_alert.analyst_activity(text, timestamptz, timestamptz) IS
    'returns for each analyst the alerts of all nodes that were resolved in a period, the median time from alert to '
    'outcome, and the waiting payments that were approved and denied; a NULL `stream` means all streams';
REVOKE ALL ON FUNCTION risk_alert.analyst_activity(text, timestamptz, timestamptz) FROM PUBLIC;
