-- Checks of view protection: do the subscriptions bring the rows, and do the triggers see them?

CREATE FUNCTION risk_alert_internal._feed_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    f record;
BEGIN
    RETURN QUERY
        SELECT d.stream_id, 'feed_dropped', fullname, CASE WHEN d.relation = s.relation THEN 'off' ELSE 'degraded' END,
               'error', 'a subscription no longer feeds a table', 'It was dropped, or the table was removed from it.',
               risk_alert_internal._accept_call(s.name, 'feed_dropped', fullname)
               || ' -- if that was meant; otherwise subscribe to the table again'
          FROM risk_alert_internal._dropped_feeds() d JOIN risk_alert.stream s USING (stream_id),
               risk_alert_internal._qualified(d.relation) fullname;

    -- a table can have several subscriptions; the worst one is shown
    FOR f IN
        SELECT DISTINCT ON (e.stream_id, e.relation)
               e.*, s.name AS stream, s.event_time, s.relation = e.relation AS own,
               risk_alert_internal._qualified(e.relation) AS fullname
          FROM risk_alert_internal._feeds() e JOIN risk_alert.stream s USING (stream_id)
         ORDER BY e.stream_id, e.relation, e.problem IS NULL, e.problem IN ('copying', 'behind'), e.subscription
    LOOP
        -- a standby runs no subscription, so its NULL state leaves the verdict to the primary's last check
        RETURN QUERY
            SELECT f.stream_id, 'feed', f.fullname,
                   CASE WHEN pg_is_in_recovery() THEN NULL WHEN f.own AND v.stopped THEN 'off' ELSE 'degraded' END,
                   CASE WHEN v.stopped THEN 'error' ELSE 'warning' END, v.description,
                   'Subscription "' || f.subscription || '".', format(v.remedy, f.subscription, f.fullname)
              FROM (VALUES
                    ('gone', true, 'no subscription feeds a followed table',
                     'Run risk-alert-console follow. Or, to stop following: DELETE FROM risk_alert.followed '
                     'WHERE relation = %2$L::regclass'),
                    ('disabled', true, 'the subscription that feeds a table is disabled',
                     'ALTER SUBSCRIPTION %1$I ENABLE -- or, if it is left over: DROP SUBSCRIPTION %1$I'),
                    ('starting', true, 'the subscription that feeds a table has not started yet',
                     'Wait for wal_retrieve_retry_interval. If it has not started then, the server log says why.'),
                    ('failing', true, 'the subscription that feeds a table fails or cannot connect',
                     'Look for its error in the server log. If a column or table is missing, add it, or run '
                     'risk-alert-console follow again.'),
                    ('unpublished', true, 'the source no longer publishes a table',
                     'Add it to the publication again, or run risk-alert-console follow again. Its changes in between '
                     'are missing.'),
                    ('blocks_updates', false,
                     'UPDATE and DELETE fail at the source, since a table''s column list does not cover its replica identity',
                     'Run risk-alert-console follow again, or remove the column list with ALTER PUBLICATION at the source.'),
                    ('copying', false, 'a subscription has not finished copying a table',
                     'SELECT * FROM pg_stat_progress_copy -- if that does not advance, the server log says why'),
                    ('behind', false, 'the subscription that feeds a table is far behind',
                     'SELECT s.latest_end_time, a.wait_event, pg_blocking_pids(pid) FROM pg_stat_subscription s '
                     'JOIN pg_stat_activity a USING (pid) WHERE s.subname = %L -- and compare the clocks of both servers')
                   ) v (problem, stopped, description, remedy)
             WHERE v.problem = f.problem;

        RETURN QUERY
            SELECT f.stream_id, 'feed_partition', part, 'degraded', 'error', 'no subscription feeds a partition',
                   'Other partitions of the table are subscribed.',
                   format('ALTER SUBSCRIPTION %I REFRESH PUBLICATION -- or, if the source has no such partition: %s',
                          f.subscription, risk_alert_internal._accept_call(f.stream, 'feed_partition', part))
              FROM unnest(f.missing) m, risk_alert_internal._qualified(m) part;

        CONTINUE WHEN NOT f.own OR f.problem = 'gone' OR f.copying;
        RETURN QUERY
            WITH triggers AS (
                SELECT g.tgname, g.tgenabled IN ('A', 'R') AS fires, p.proname
                  FROM pg_trigger g JOIN pg_proc p ON p.oid = g.tgfoid AND p.pronamespace = 'risk_alert'::regnamespace
                 WHERE g.tgrelid = f.relation AND g.tgtype & 5 = 5 AND g.tgenabled <> 'D')
            SELECT f.stream_id, 'subscription', NULL, 'off', 'warning',
                   'rows that arrive by logical replication are not captured',
                   'A trigger fires for them only if it is enabled ALWAYS.',
                   format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %I -- or, if the source scores them: %s', f.fullname,
                          min(t.tgname), risk_alert_internal._accept_call(f.stream, 'subscription', NULL))
              FROM triggers t WHERE t.proname = 'capture' HAVING NOT bool_or(t.fires)
             UNION ALL
            SELECT f.stream_id, 'feed_screen', NULL, 'degraded', 'warning', 'the screen does not decide replicated rows',
                   'The source has committed them before they arrive.',
                   format('SELECT risk_alert.drop_screen(%L) -- or decide before paying, see risk-alert-console follow '
                          '--reserve; or, if the screen is for local rows: %s', f.stream,
                          risk_alert_internal._accept_call(f.stream, 'feed_screen', NULL))
              FROM triggers t WHERE t.proname IN ('screen', 'confirm')
            HAVING bool_or(t.proname = 'screen') AND NOT bool_or(t.fires);

        RETURN QUERY
            SELECT f.stream_id, 'feed_time', NULL, 'degraded', 'warning',
                   'the source can overwrite the event time of a reservation',
                   'The column has no time zone, so a local time would move the payment out of its limits.',
                   format('BEGIN; DROP TRIGGER %1$I ON %2$s; CREATE TRIGGER %1$I BEFORE INSERT OR UPDATE ON %2$s FOR EACH ROW '
                          'EXECUTE FUNCTION risk_alert.confirm(%3$s); ALTER TABLE %2$s ENABLE REPLICA TRIGGER %1$I; COMMIT '
                          '-- or, if the source stores only UTC: %4$s', g.tgname, f.fullname,
                          (SELECT string_agg(quote_literal(n), ', ')
                             FROM unnest(array_remove(named, a.attname::text) || a.attname::text) n),
                          risk_alert_internal._accept_call(f.stream, 'feed_time', NULL))
              FROM pg_trigger g JOIN pg_attribute a ON (a.attrelid, a.attname) = (g.tgrelid, f.event_time)
             CROSS JOIN risk_alert_internal._trigger_arguments(g.tgrelid, g.tgname) named
             WHERE g.tgrelid = f.relation AND g.tgfoid = 'risk_alert.confirm()'::regprocedure AND g.tgenabled IN ('A', 'R')
               AND (SELECT y.typoutput FROM pg_type y WHERE y.oid = a.atttypid) IN ('timestamp_out'::regproc, 'date_out'::regproc)
               AND (g.tgtype & 16 = 0 OR a.attname <> ALL (named));
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._feed_problems() IS
    'internal: subscriptions that do not deliver, and triggers that do not fire for their rows';
