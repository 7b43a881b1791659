-- Reservations: their end, the reviews of their payments, and writing verdicts back to the source.  See doc/exact/feeds.md.
--
-- A verdict is sent when it is given, and again whenever the feed brings a version of the row that lacks it.  The UPDATE at the
-- source changes only a row that lacks it.  So the source changes once, whichever side fails in between.

-- A denied row stays, as it does behind any screen that marks: no payment is expected for it.  A held one stays until its verdict,
-- which begins its time anew.  A reservation for a draft of the source becomes that draft again.
--
-- The condition is repeated because partitions have the same TIDs.  The margin leaves time for a check to find that the payment
-- was not published, even if each other source makes it wait for its timeout.
CREATE FUNCTION risk_alert_internal._voidings(OUT owner oid, OUT statement text) RETURNS SETOF record
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    margin interval := COALESCE(NULLIF(current_setting('wal_receiver_timeout')::interval, '0'), '1 minute')
                       + interval '10 seconds' * (SELECT GREATEST(count(*) - 1, 0) FROM pg_stat_subscription WHERE relid IS NULL);
BEGIN
    RETURN QUERY
        SELECT c.relowner,
               format('%1$s WHERE %3$s AND ctid = ANY (ARRAY(SELECT ctid FROM %2$s t WHERE %3$s ORDER BY %4$I LIMIT 1000 FOR UPDATE SKIP LOCKED))',
                      w.command, fullname, expired || w.condition, a[1])
          FROM risk_alert.stream s JOIN pg_class c ON c.oid = s.relation
          JOIN pg_trigger g ON g.tgrelid = c.oid AND g.tgfoid = 'risk_alert.confirm()'::regprocedure
         CROSS JOIN risk_alert_internal._trigger_arguments(c.oid, g.tgname) a
         CROSS JOIN risk_alert_internal._qualified(c.oid) fullname
         CROSS JOIN concat(format('%I < %L AND %I IS DISTINCT FROM ''deny''', a[1], LEAST(risk_alert_internal._fed_until(s.stream_id), now() - margin), a[2]),
                           (SELECT format(' AND %I IS DISTINCT FROM ''review''', a[2]) FROM risk_alert.review r
                             WHERE (r.stream_id, r.state) = (s.stream_id, 'waiting') LIMIT 1)) expired
          LEFT JOIN LATERAL (SELECT format('(SELECT %s FROM jsonb_populate_record(t.*, %L))', d, jsonb_build_object(a[1], NULL))
                               FROM (SELECT (risk_alert_internal._state_conditions(s.stream_id)).is_draft) x (d) WHERE d IS NOT NULL) k (is_draft) ON true
          JOIN LATERAL (VALUES (format('DELETE FROM %s t', fullname), COALESCE(' AND NOT ' || k.is_draft, '')),
                               (format('UPDATE %s t SET %I = NULL', fullname, a[1]), ' AND ' || k.is_draft)) w (command, condition) ON w.condition IS NOT NULL
         WHERE g.tgenabled IN ('R', 'A') AND g.tgnargs >= 2
           AND s.relation IN (SELECT f.relation FROM risk_alert_internal._feeds() f
                              EXCEPT SELECT d.relation FROM risk_alert_internal._interrupted_feeds() d);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._voidings() IS
    'internal: the statements that end the reservations which no payment has confirmed in time';

CREATE FUNCTION risk_alert_internal._write_back_column(of_table regclass) RETURNS name
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN (SELECT f.write_back FROM risk_alert.followed f WHERE f.relation = COALESCE(pg_catalog.pg_partition_root(of_table), of_table));
COMMENT ON FUNCTION risk_alert_internal._write_back_column(regclass) IS 'internal: the column of a followed table that takes verdicts at its source';

-- "change" says whether the payment ends, returns, changes its terms or stays.  An approval was given for other terms than
-- the new ones, so it is no longer sent.
CREATE FUNCTION risk_alert_internal._follow_review(of_stream int, key text, change text, lacks_verdict bool) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.review;
    renews bool;
BEGIN
    SELECT * INTO r FROM risk_alert.review t WHERE (t.stream_id, t.event_id, t.wait) = (of_stream, risk_alert_internal._event_id(key), 0);
    renews := (r.state, change) IN (('waiting', 'changes'), ('voided', 'returns'), ('approved', 'changes'));
    IF r.state = 'waiting' AND change = 'ends' THEN
        PERFORM risk_alert_internal._void_review(of_stream, key);
    ELSIF renews AND r.state <> 'approved' THEN
        PERFORM risk_alert_internal._begin_review(of_stream, key, r.event_time, r.deadline - r.waiting_since, 'deny', true, true);
    ELSIF r.state IN ('approved', 'denied') AND (renews OR lacks_verdict) THEN
        UPDATE risk_alert.review t
           SET outdated = t.outdated OR renews,
               send_at = (SELECT clock_timestamp() FROM risk_alert.stream s
                           WHERE s.stream_id = of_stream AND risk_alert_internal._write_back_column(s.relation) IS NOT NULL AND NOT (t.outdated OR renews))
         WHERE (t.stream_id, t.event_id) = (of_stream, r.event_id);
    END IF;
    RETURN renews IS TRUE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._follow_review(int, text, text, bool) IS
    'internal: adapts a review to a replicated change of its row; true if the analysts must see the payment again';

-- Returns NULL if the row is gone.  An approval is written only while the source has the values that rules
-- read here, since the feed may be behind.  If it is, the row's next version has the verdict sent again.
CREATE FUNCTION risk_alert_internal._write_back_statement(subid oid, s risk_alert.stream, r risk_alert.review) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
    SET extra_float_digits = 3
AS $$
DECLARE
    fullname CONSTANT text := risk_alert_internal._qualified(s.relation);
    target CONSTANT name := risk_alert_internal._write_back_column(s.relation);
    tests text;
    row_test text;
BEGIN
    SELECT string_agg(format(CASE WHEN c.is_key THEN 'format(''%%I = %%L'', %L, t.%1$I)'
                                  ELSE 'format(''(%%I = %%L) IS NOT FALSE'', %L, t.%1$I)' END, c.name), ', ')
      INTO tests FROM risk_alert_internal._fed_columns(subid, s.relation) c
      JOIN pg_type y ON y.oid = risk_alert_internal._column_base_type(s.relation, c.name)
     WHERE c.is_key OR (r.state = 'approved' AND c.is_used AND (y.typcategory IN ('N', 'S') OR y.typname = 'uuid')
                        AND c.name <> ALL (risk_alert_internal._reservation_columns(s.relation) || target::text));
    IF tests IS NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'the source has not been checked yet';
    END IF;
    row_test := risk_alert_internal._query_as_owner(s.relation, format(
        'SELECT min(concat_ws('' AND '', %s)) FROM %s t WHERE %s', tests, fullname, risk_alert_internal._row_by_key(s, quote_literal(r.event_key))));

    -- the source's triggers get their usual search_path
    RETURN 'RESET search_path; WITH changed AS (' || format('UPDATE %s SET %I = %L WHERE (%2$I IS NULL OR %2$I::text = ''review'') AND ', fullname, target,
                                                            CASE r.state WHEN 'approved' THEN 'approve' ELSE 'deny' END)
           || row_test || ' RETURNING 1) SELECT pg_catalog.to_jsonb(pg_catalog.count(*)) FROM changed';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._write_back_statement(oid, risk_alert.stream, risk_alert.review) IS
    'internal: the statement that writes a verdict at the source';

-- One step of src/worker/jobs/stepwise.c.  It locks nothing while it waits for the source, so send_at tells whether the feed has
-- asked for the verdict again meanwhile.  Only a life cycle notices new terms, so verdicts wait for one.
CREATE FUNCTION risk_alert_internal._write_back_next() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r CONSTANT risk_alert.review := (SELECT t FROM risk_alert.review t WHERE t.send_at <= clock_timestamp()
                                      ORDER BY t.error IS NOT NULL, t.send_at LIMIT 1);
    s CONSTANT risk_alert.stream := (SELECT t FROM risk_alert.stream t WHERE t.stream_id = r.stream_id);
    subid oid;
    failure text;
BEGIN
    IF r.stream_id IS NULL THEN
        RETURN false;
    END IF;
    BEGIN
        subid := (risk_alert_internal._subscriptions_of(s.relation)).subids[1];
        IF risk_alert_internal._write_back_column(s.relation) IS NULL THEN
            NULL;       -- it has been switched off
        ELSIF subid IS NULL OR NOT risk_alert_internal._has_lifecycle(s.stream_id) THEN
            failure := CASE WHEN subid IS NULL THEN 'no subscription feeds the table' ELSE 'the stream has no life cycle' END;
        ELSE
            PERFORM risk_alert_internal._ask_source(subid, risk_alert_internal._write_back_statement(subid, s, r));
        END IF;
    EXCEPTION WHEN OTHERS OR query_canceled THEN
        failure := left(SQLERRM, 500);
    END;
    UPDATE risk_alert.review t
       SET error = failure,
           send_at = CASE WHEN failure IS NOT NULL THEN clock_timestamp() + LEAST(GREATEST((now() - t.decided_at) / 10, '1 s'), '30 s') END
     WHERE (t.stream_id, t.event_id, t.send_at) = (r.stream_id, r.event_id, r.send_at);
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._write_back_next() IS 'internal: writes the next verdict to its source; false if none is due';
