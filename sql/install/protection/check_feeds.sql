-- Checks of view protection: do the subscriptions bring the rows, and do the triggers see them?

CREATE FUNCTION risk_alert_internal._feed_trigger_problems(s risk_alert.stream, copying bool)
    RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
BEGIN
    -- Find triggers that no longer fire for replicated rows, as after ENABLE TRIGGER without ALWAYS on the table or
    -- on one partition
    RETURN QUERY
        SELECT s.stream_id, 'feed_trigger', part, 'degraded', 'error',
               CASE WHEN confirms THEN 'replicated payments do not replace their reservations'
                    ELSE 'replicated rows of a partition are not captured' END,
               format('Trigger "%s" does not fire for them.', g.tgname),
               format('ALTER TABLE %s ENABLE %s TRIGGER %I', part, CASE WHEN confirms THEN 'REPLICA' ELSE 'ALWAYS' END, g.tgname)
          FROM pg_trigger r
          JOIN pg_trigger g ON (g.tgname, g.tgfoid) = (r.tgname, r.tgfoid) AND g.tgenabled IN ('O', 'D'),
               LATERAL (SELECT r.tgfoid = 'risk_alert.confirm()'::regprocedure) c (confirms),
               risk_alert_internal._qualified(g.tgrelid) part
         WHERE r.tgrelid = s.relation
           AND (confirms OR r.tgfoid = 'risk_alert.capture()'::regprocedure AND r.tgtype & 1 = 1 AND g.tgenabled = 'O')
           AND CASE WHEN r.tgenabled IN ('A', 'R') THEN pg_partition_root(g.tgrelid) = s.relation
                    ELSE confirms AND g.oid = r.oid END;

    IF copying THEN
        RETURN;
    END IF;
    RETURN QUERY
        WITH triggers AS (
            SELECT g.tgname, g.tgenabled IN ('A', 'R') AS fires, p.proname
              FROM pg_trigger g JOIN pg_proc p ON p.oid = g.tgfoid AND p.pronamespace = 'risk_alert'::regnamespace
             WHERE g.tgrelid = s.relation AND g.tgtype & 5 = 5 AND (g.tgenabled <> 'D' OR p.proname = 'confirm'))
        SELECT s.stream_id, 'subscription', NULL, 'off', 'warning',
               'rows that arrive by logical replication are not captured',
               'A trigger fires for them only if it is enabled ALWAYS.',
               format('ALTER TABLE %s ENABLE ALWAYS TRIGGER %I -- or, if the source scores them: %s', fullname,
                      min(t.tgname), risk_alert_internal._accept_call(s.name, 'subscription', NULL))
          FROM triggers t WHERE t.proname = 'capture' HAVING NOT bool_or(t.fires)
         UNION ALL
        SELECT s.stream_id, 'feed_screen', NULL, 'degraded', 'warning', 'the screen does not decide replicated rows',
               'The source has committed them before they arrive.',
               format('SELECT risk_alert.drop_screen(%L) -- or decide before paying, see risk-alert-console follow '
                      '--reserve; or, if the screen is for local rows: %s', s.name,
                      risk_alert_internal._accept_call(s.name, 'feed_screen', NULL))
          FROM triggers t WHERE t.proname IN ('screen', 'confirm')
        HAVING bool_or(t.proname = 'screen') AND NOT bool_or(t.fires OR t.proname = 'confirm');

    RETURN QUERY
        SELECT s.stream_id, 'feed_time', NULL, 'degraded', 'warning',
               'the source can overwrite the event time of a reservation',
               'An earlier, later or local time would move the payment out of its limits.',
               format('BEGIN; DROP TRIGGER %1$I ON %2$s; CREATE TRIGGER %1$I BEFORE INSERT OR UPDATE ON %2$s FOR EACH ROW '
                      'EXECUTE FUNCTION risk_alert.confirm(%3$s); ALTER TABLE %2$s ENABLE REPLICA TRIGGER %1$I; COMMIT '
                      '-- or, if this is intended: %4$s', g.tgname, fullname,
                      (SELECT string_agg(quote_literal(n), ', ')
                         FROM unnest(array_remove(named, a.attname::text) || a.attname::text) n),
                      risk_alert_internal._accept_call(s.name, 'feed_time', NULL))
          FROM pg_trigger g JOIN pg_attribute a ON (a.attrelid, a.attname) = (g.tgrelid, s.event_time)
         CROSS JOIN risk_alert_internal._trigger_arguments(g.tgrelid, g.tgname) named
         WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.confirm()'::regprocedure AND g.tgenabled IN ('A', 'R')
           AND (g.tgtype & 16 = 0 OR a.attname <> ALL (named));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._feed_trigger_problems(risk_alert.stream, bool) IS
    'internal: triggers of a subscribed stream that do not handle its replicated rows';

CREATE FUNCTION risk_alert_internal._source_problems(of_stream int, stream text, of_table regclass, problem text)
    RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname CONSTANT text := risk_alert_internal._qualified(of_table);
    subids CONSTANT oid[] := (risk_alert_internal._subscriptions_of(of_table)).subids;
BEGIN
    RETURN QUERY
        SELECT of_stream, 'feed_rows', fullname, 'degraded', 'error', 'rows of a table are missing or differ from the source',
               'A migration has changed them in a way that is not replicated, they are in a child table there, or they were '
               'changed or deleted here.',
               'Run risk-alert-console follow again, which copies them. Or, if this is intended: '
               || risk_alert_internal._accept_call(stream, 'feed_rows', fullname)
          FROM risk_alert.followed f WHERE f.relation = of_table AND f.differs_in = ANY (subids)
         UNION ALL
        SELECT of_stream, 'feed_label', label, 'degraded', 'error', 'the source no longer has an enum label that rules name',
               format('It was a label of a column of %s, and may have been renamed.', fullname),
               'Write the new label in the rules, features and references that name it. Or, if they mean something else: '
               || risk_alert_internal._accept_call(stream, 'feed_label', label)
          FROM risk_alert.followed f, unnest(f.gone_labels) label
         WHERE f.relation = of_table
           AND EXISTS (SELECT FROM (SELECT r.condition FROM risk_alert.rule r WHERE r.stream_id = of_stream AND r.status = 'active'
                                     UNION ALL
                                    SELECT concat_ws(' ', x.value, x.filter) FROM risk_alert.feature x
                                     WHERE of_stream IN (x.stream_id, x.source_id)
                                     UNION ALL
                                    SELECT r.match FROM risk_alert.reference r WHERE r.stream_id = of_stream) e (expression)
                        WHERE strpos(e.expression, quote_literal(label)) > 0)
         UNION ALL
        SELECT DISTINCT of_stream, 'feed_unchecked', fullname, 'degraded', 'warning', 'the source of a table cannot be checked',
               'So rows could be missing unnoticed.',
               'Correct the error that the server log shows after "could not check". The check needs a free one of '
               'max_worker_processes here, and of max_wal_senders at the source. If row-level security hides rows from the '
               'subscription''s role there, give it BYPASSRLS. Or, if this is intended: '
               || risk_alert_internal._accept_call(stream, 'feed_unchecked', fullname)
          FROM risk_alert.source_failure x WHERE x.subscription = ANY (subids) AND x.repeated AND problem IS NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._source_problems(int, text, regclass, text) IS
    'internal: a table that differs from its source, or cannot be compared with it';

CREATE FUNCTION risk_alert_internal._feed_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    held CONSTANT text := 'Rules that wait are held for an hour, and no reservation is deleted.';
    f record;
BEGIN
    RETURN QUERY
        SELECT d.stream_id, 'feed_dropped', fullname,
               CASE WHEN d.relation = s.relation AND NOT d.fed THEN 'off' ELSE 'degraded' END, 'error',
               CASE WHEN d.fed THEN 'one of the subscriptions of a table no longer feeds it'
                    ELSE 'a subscription no longer feeds a table' END,
               'It was dropped, or the table was removed from it. ' || held,
               risk_alert_internal._accept_call(s.name, 'feed_dropped', fullname)
               || CASE WHEN d.fed THEN ' -- if another one has taken over without a gap, or its rows are no longer needed'
                       ELSE ' -- if that was meant; otherwise subscribe to the table again' END
          FROM risk_alert_internal._interrupted_feeds() d JOIN risk_alert.stream s USING (stream_id),
               risk_alert_internal._qualified(d.relation) fullname
         WHERE d.dropped;

    -- a table can have several subscriptions; the worst one is shown
    FOR f IN
        SELECT DISTINCT ON (e.stream_id, e.relation)
               e.*, s.name AS stream, s.relation = e.relation AS own,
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
                    ('slot_lost', true, 'the source has lost the slot of the subscription that feeds a table',
                     'Drop the subscription, empty its tables, and copy them again: see "Beginning again" in '
                     'doc/exact/feeds.md. A new slot alone would leave out the changes in between.'),
                    ('failing', true, 'the subscription that feeds a table fails or cannot connect',
                     'Look for its error in the server log. After a migration at the source, run risk-alert-console follow again.'),
                    ('unpublished', true, 'the source no longer publishes a table',
                     'Add it to the publication again, or run risk-alert-console follow again. Its changes in between '
                     'are missing.'),
                    ('blocks_updates', false,
                     'UPDATE and DELETE fail at the source, since a table has no replica identity, or its column list does not cover it',
                     'Give the table a primary key there, or run risk-alert-console follow again, or remove the column list.'),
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

        RETURN QUERY
            SELECT f.stream_id, 'feed_gap', f.fullname, 'degraded', 'error', 'rows or changes of a table may be missing',
                   'Its feed had lost its slot, its subscription or a part of its publication, or the source has attached a '
                   'partition that had rows. No new copy has followed. ' || held,
                   risk_alert_internal._accept_call(f.stream, 'feed_gap', f.fullname)
                   || ' -- if nothing that matters is missing; otherwise see "Beginning again" in doc/exact/feeds.md'
              FROM risk_alert_internal._interrupted_feeds() d
             WHERE (d.stream_id, d.relation) = (f.stream_id, f.relation) AND NOT d.dropped
               AND COALESCE(f.problem, '') NOT IN ('slot_lost', 'unpublished');

        RETURN QUERY SELECT * FROM risk_alert_internal._source_problems(f.stream_id, f.stream, f.relation, f.problem);
        CONTINUE WHEN NOT f.own OR f.problem = 'gone';
        RETURN QUERY
            SELECT p.* FROM risk_alert.stream s, risk_alert_internal._feed_trigger_problems(s, f.copying) p
             WHERE s.stream_id = f.stream_id;
    END LOOP;

    RETURN QUERY
        SELECT d.stream_id, 'feed_filter', fullname, 'degraded', 'warning', 'the source publishes only a part of a table', d.detail,
               risk_alert_internal._accept_call(s.name, 'feed_filter', fullname)
               || ' -- if that is meant; otherwise run risk-alert-console follow again, use ALTER PUBLICATION at the source, or '
                  'stop reading a column that it has dropped. Until then, rules that wait are held, and no reservation is deleted'
          FROM risk_alert_internal._filtered_feeds() d JOIN risk_alert.stream s USING (stream_id),
               risk_alert_internal._qualified(d.relation) fullname;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._feed_problems() IS
    'internal: subscriptions that do not deliver, and triggers that do not fire for their rows';
