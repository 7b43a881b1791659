-- Reservations: their end, the reviews of their payments, and writing verdicts back to the source.  See doc/exact/feeds.md.
--
-- A verdict is sent when it is given, and again whenever the feed brings a version of the row that lacks it.  The UPDATE at the
-- source changes only a row that lacks it.  So the source changes once, whichever side fails in between.  If an approval ends,
-- "review" is sent in the same way.

-- Returns the statements that void expired reservations.  A denied row stays, since no payment is expected for it.  A
-- held one stays until its verdict, which restarts its time.  A reservation for a draft of the source becomes that
-- draft again.
--
-- The margin leaves time for a check to find that the payment was not published, even if every other source makes the
-- check wait for its timeout.  The statements repeat their condition, because a ctid is not unique across partitions.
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

-- Updates a payment's review when the feed brings a new version of its row.  "stage" is open or paid, or none for a
-- draft or a void row.  "claimed" is the verdict in the source's row, and moved_to is the row's new event time, or
-- -infinity.  New terms end an approval: the payment waits again, at once or when it is released.
CREATE FUNCTION risk_alert_internal._follow_review(of_stream int, key text, stage text, new_terms bool, claimed text,
                                                   moved_to timestamptz) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r CONSTANT risk_alert.review := (SELECT t FROM risk_alert.review t
                                      WHERE (t.stream_id, t.event_id, t.wait, t.generation) = (of_stream, risk_alert_internal._event_id(key), 0, 0));
    renews CONSTANT bool := stage <> 'none' AND (r.state = 'voided' OR (new_terms AND r.state IN ('waiting', 'approved')));
BEGIN
    IF renews AND (r.state, stage) = ('approved', 'paid') THEN
        -- The payment was paid with other terms.  It is too late for another review, so only keep the approval from
        -- being sent to the source.
        UPDATE risk_alert.review t SET (send_at, error) = (NULL, NULL) WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, r.event_id, 0);
    ELSIF renews THEN
        PERFORM risk_alert_internal._begin_review(of_stream, key, GREATEST(r.event_time, moved_to), r.deadline - r.waiting_since,
                                                  'deny', true, true);
    ELSIF stage = 'none' AND r.state = 'waiting' THEN
        PERFORM risk_alert_internal._void_review(of_stream, key);
    ELSIF stage = 'none' AND r.state = 'approved' AND new_terms THEN
        UPDATE risk_alert.review t SET (state, decided_by, send_at) = ('voided', NULL, risk_alert_internal._send_time(of_stream))
         WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, r.event_id, 0);
    ELSIF claimed = ANY (risk_alert_internal._replaced_verdicts(r.state)) AND (r.state, stage) <> ('approved', 'paid') THEN
        UPDATE risk_alert.review t SET send_at = risk_alert_internal._send_time(of_stream)
         WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, r.event_id, 0);
    END IF;
    PERFORM risk_alert_internal._withdraw_approval(of_stream, key, t.event_time, 0, 'review') FROM risk_alert.review t
      WHERE r.state = 'approved' AND (t.stream_id, t.event_id, t.generation) = (of_stream, r.event_id, 0) AND t.state <> 'approved';
    RETURN renews IS TRUE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._follow_review(int, text, text, bool, text, timestamptz) IS
    'internal: adapts a review to a replicated change of its row; true if the analysts must see the payment again';

CREATE FUNCTION risk_alert_internal._send_time(of_stream int) RETURNS timestamptz
    LANGUAGE sql VOLATILE STRICT PARALLEL SAFE
    RETURN (SELECT pg_catalog.clock_timestamp() FROM risk_alert.stream s
             WHERE s.stream_id = of_stream AND risk_alert_internal._write_back_column(s.relation) IS NOT NULL);
COMMENT ON FUNCTION risk_alert_internal._send_time(int) IS 'internal: the present if a stream''s verdicts are written back, else NULL';

-- Returns the values in the source's column that a verdict may overwrite.  NULL there counts as "review".  Any
-- other value was set by the application, and is kept.
CREATE FUNCTION risk_alert_internal._replaced_verdicts(state text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN CASE state WHEN 'approved' THEN '{review}'::text[] WHEN 'denied' THEN '{review,approve}' ELSE '{approve}' END;
COMMENT ON FUNCTION risk_alert_internal._replaced_verdicts(text) IS 'internal: the values at a source that a review in this state overwrites';

-- Builds the statement that writes a verdict to the source, and returns whether the row there still lacks it.  Returns
-- NULL if the row is gone, or if an approved row is a draft again.  An approval is written only if the source still has
-- the values that the rules read here, since the feed may be behind.
CREATE FUNCTION risk_alert_internal._write_back_statement(subid oid, s risk_alert.stream, key text, state text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
    SET extra_float_digits = 3
AS $$
DECLARE
    fullname CONSTANT text := risk_alert_internal._qualified(s.relation);
    target CONSTANT name := risk_alert_internal._write_back_column(s.relation);
    lacks CONSTANT text := format('COALESCE(%I::text, ''review'') = ANY (%L::text[])', target, risk_alert_internal._replaced_verdicts(state));
    sql record;     -- expressions that write the conditions for the source
    tests jsonb;
BEGIN
    -- Lock before taking a snapshot: if a column is being widened, the rewritten table would look empty to an earlier
    -- snapshot.
    EXECUTE format('LOCK TABLE %s IN ACCESS SHARE MODE', fullname);
    SELECT string_agg(format('format(''%%I = %%L'', %L, t.%1$I)', c.name), ', ') FILTER (WHERE c.is_key) AS key,
           string_agg(format(', format(''(%%I = %%L) IS NOT FALSE'', %L, t.%1$I)', c.name), '')
               FILTER (WHERE state = 'approved' AND c.is_used AND NOT c.is_key AND c.name <> target
                         AND (y.typcategory IN ('N', 'S') OR y.typname = 'uuid')) AS terms
      INTO sql FROM risk_alert_internal._fed_columns(subid, s.relation) c
      JOIN pg_type y ON y.oid = risk_alert_internal._column_base_type(s.relation, c.name);
    IF sql.key IS NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'the source has not been checked yet';
    END IF;
    tests := risk_alert_internal._query_as_owner(s.relation, format(
        'SELECT jsonb_build_array(min(concat_ws('' AND '', %s)), min(concat_ws('' AND '', ''true''%s))) FROM %s t WHERE %s%s',
        sql.key, sql.terms, fullname, risk_alert_internal._row_by_key(s, quote_literal(key)),
        CASE WHEN state = 'approved' THEN ' AND NOT ' || (risk_alert_internal._state_conditions(s.stream_id)).is_draft END));

    -- Reset search_path, so that the source's triggers get their usual one.  Turn row_security off, so that a policy
    -- which could hide the row raises an error.
    RETURN CASE WHEN tests ->> 0 IS NOT NULL THEN format(
        'RESET search_path; SET row_security = off; UPDATE %1$s SET %2$I = %3$L WHERE %4$s AND %5$s AND %6$s; '
        'SELECT pg_catalog.to_jsonb(EXISTS (SELECT FROM %1$s WHERE %4$s AND %5$s))', fullname, target,
        CASE state WHEN 'approved' THEN 'approve' WHEN 'denied' THEN 'deny' ELSE 'review' END, lacks, tests ->> 0, tests ->> 1) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._write_back_statement(oid, risk_alert.stream, text, text) IS
    'internal: the statement that writes a verdict at the source';

-- Writes a verdict to the source, and returns why that has failed, or NULL.  "state" is that of a review.
--
-- Verdicts are held back until the stream has a life cycle, since changed terms go unnoticed without one.  They are
-- also held back unless this server holds the slot, so that a copy of it does not write to the production source.
CREATE FUNCTION risk_alert_internal._write_back(s risk_alert.stream, key text, state text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    subid CONSTANT oid := (risk_alert_internal._subscriptions_of(s.relation)).subids[1];
BEGIN
    IF risk_alert_internal._write_back_column(s.relation) IS NULL THEN
        RETURN NULL;    -- it has been switched off
    ELSIF NOT EXISTS (SELECT FROM pg_subscription b WHERE b.oid = subid AND b.subenabled) THEN
        RETURN 'no enabled subscription feeds the table';
    ELSIF risk_alert_internal._has_passed(subid, '0/0') IS NULL THEN
        RETURN 'the feed is not connected, so another server may hold its slot';
    ELSIF NOT risk_alert_internal._has_lifecycle(s.stream_id) THEN
        RETURN 'the stream has no life cycle';
    ELSIF risk_alert_internal._ask_source(subid, risk_alert_internal._write_back_statement(subid, s, key, state)) = 'true' THEN
        RETURN 'the source''s row has other values than were approved, or a trigger there ignores the UPDATE';
    END IF;
    RETURN NULL;
EXCEPTION WHEN OTHERS OR query_canceled THEN
    RETURN left(SQLERRM, 500);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._write_back(risk_alert.stream, text, text) IS 'internal: writes a verdict at the source';

CREATE FUNCTION risk_alert_internal._retry_time(since timestamptz) RETURNS timestamptz
    LANGUAGE sql VOLATILE STRICT PARALLEL SAFE
    RETURN pg_catalog.clock_timestamp() + LEAST(GREATEST((pg_catalog.now() - since) / 10, '1 s'), '30 s');
COMMENT ON FUNCTION risk_alert_internal._retry_time(timestamptz) IS 'internal: when to try again to write a verdict of this time';

-- Sends the next due verdict to its source; one step of src/worker/jobs/stepwise.c.  No row is locked while it waits
-- for the source, so it checks send_at to see whether the feed has asked for the verdict again meanwhile.
CREATE FUNCTION risk_alert_internal._write_back_next() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r CONSTANT risk_alert.review := (SELECT t FROM risk_alert.review t WHERE t.send_at <= clock_timestamp()
                                      ORDER BY t.error IS NOT NULL, t.send_at LIMIT 1);
    failure text;
BEGIN
    IF r.stream_id IS NULL OR r.error IS NOT NULL AND r.send_at > (SELECT min(u.send_at) FROM risk_alert.unsent_decision u) THEN
        RETURN risk_alert_internal._send_next_decision();
    END IF;
    SELECT risk_alert_internal._write_back(s, r.event_key, r.state) INTO failure FROM risk_alert.stream s WHERE s.stream_id = r.stream_id;
    UPDATE risk_alert.review t
       SET error = failure,
           send_at = CASE WHEN failure IS NOT NULL THEN risk_alert_internal._retry_time(COALESCE(t.decided_at, t.waiting_since)) END
     WHERE (t.stream_id, t.event_id, t.send_at, t.generation) = (r.stream_id, r.event_id, r.send_at, 0);
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._write_back_next() IS 'internal: writes the next verdict to its source; false if none is due';
