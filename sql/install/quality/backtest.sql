-- Backtests: how rules would have scored past events.

CREATE FUNCTION risk_alert.backtest(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL,
                                    label text DEFAULT NULL, label_delay interval DEFAULT NULL,
                                    amount text DEFAULT NULL, version bigint DEFAULT NULL)
    RETURNS TABLE (rule text, events bigint, fired bigint, alerts bigint, true_positives bigint, false_positives bigint,
                   "precision" float8, recall float8, amount_caught numeric, overrode bigint)
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_backtest';
COMMENT ON FUNCTION risk_alert.backtest(text, timestamptz, timestamptz, text, interval, text, bigint) IS
    'replays past events through the current rule set or an earlier version, and returns what each rule would have '
    'found; the row whose `rule` is NULL covers all rules together. See doc/backtest.md';
REVOKE ALL ON FUNCTION risk_alert.backtest(text, timestamptz, timestamptz, text, interval, text, bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert.backtest_events(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL,
                                           version bigint DEFAULT NULL)
    RETURNS TABLE (event_key text, event_time timestamptz, score int, decision text, rules text[], features jsonb,
                   wait interval)
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_backtest_events';
COMMENT ON FUNCTION risk_alert.backtest_events(text, timestamptz, timestamptz, bigint) IS
    'replays past events through the current rule set or an earlier version, and returns each with its score, '
    'decision, rules and features, in order of event time';
REVOKE ALL ON FUNCTION risk_alert.backtest_events(text, timestamptz, timestamptz, bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert.rule_variants(stream text, conditions text[], from_time timestamptz DEFAULT NULL,
                                         to_time timestamptz DEFAULT NULL, label text DEFAULT NULL,
                                         label_delay interval DEFAULT NULL, amount text DEFAULT NULL,
                                         kept text DEFAULT NULL, new_columns bool DEFAULT true)
    RETURNS TABLE (condition text, events bigint, fired bigint, new_alerts bigint, true_positives bigint,
                   false_positives bigint, new_true_positives bigint, "precision" float8, recall float8,
                   errors bigint, amount_caught numeric)
    LANGUAGE c STABLE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_rule_variants';
COMMENT ON FUNCTION risk_alert.rule_variants(text, text[], timestamptz, timestamptz, text, interval, text, text, bool) IS
    'backtests up to 200 conditions that are not rules yet, in one pass: for how many past events each is true, and what it '
    'would add to the current rules. With `new_columns` false, the latter is NULL, and only the conditions'' features are computed';
REVOKE ALL ON FUNCTION risk_alert.rule_variants(text, text[], timestamptz, timestamptz, text, interval, text, text, bool)
    FROM PUBLIC;

CREATE FUNCTION risk_alert.backtest_changes(stream text, change text, from_time timestamptz DEFAULT NULL,
                                            to_time timestamptz DEFAULT NULL, label text DEFAULT NULL,
                                            label_delay interval DEFAULT NULL, amount text DEFAULT NULL,
                                            kept text DEFAULT NULL)
    RETURNS TABLE (item text, events bigint, frauds bigint, legitimate bigint, fraud_amount numeric, examples jsonb,
                   approved bigint, challenged bigint, review bigint, denied bigint)
    LANGUAGE c VOLATILE PARALLEL UNSAFE ROWS 5 AS 'MODULE_PATHNAME', 'ra_backtest_changes';
COMMENT ON FUNCTION risk_alert.backtest_changes(text, text, timestamptz, timestamptz, text, interval, text, text) IS
    'compares the events that alert with the current rules and after a change, given as for propose_changes(). The '
    'items are all, present, changed, gained and lost; present and changed also count all events by decision';
REVOKE ALL ON FUNCTION risk_alert.backtest_changes(text, text, timestamptz, timestamptz, text, interval, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.backtest_proposal(proposal_id bigint, from_time timestamptz DEFAULT NULL,
                                             to_time timestamptz DEFAULT NULL, label text DEFAULT NULL,
                                             label_delay interval DEFAULT NULL, amount text DEFAULT NULL)
    RETURNS TABLE (item text, events bigint, frauds bigint, legitimate bigint, fraud_amount numeric, examples jsonb,
                   approved bigint, challenged bigint, review bigint, denied bigint)
    LANGUAGE c STABLE PARALLEL UNSAFE ROWS 5 AS 'MODULE_PATHNAME', 'ra_backtest_proposal';
COMMENT ON FUNCTION risk_alert.backtest_proposal(bigint, timestamptz, timestamptz, text, interval, text) IS
    'returns what backtest_changes() does, for the rule set that approving an open proposal would now give. '
    'Without from_time and to_time, it covers the proposal''s period';
REVOKE ALL ON FUNCTION risk_alert.backtest_proposal(bigint, timestamptz, timestamptz, text, interval, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.explain_event(stream text, event_key text)
    RETURNS TABLE (rule text, part text, condition text, holds bool, "values" jsonb, error text,
                   decides bool, actual text, threshold text, nearest text)
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_explain_event';
COMMENT ON FUNCTION risk_alert.explain_event(text, text) IS
    'breaks down each rule''s condition for one stored event: which parts are true, and for which values';
REVOKE ALL ON FUNCTION risk_alert.explain_event(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._backtest_status(OUT pid int, OUT stream_id int, OUT started_at timestamptz,
                                                     OUT events_read bigint, OUT events bigint,
                                                     OUT ends_at timestamptz, OUT phase text)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 1 AS 'MODULE_PATHNAME', 'ra_backtest_status';
COMMENT ON FUNCTION risk_alert_internal._backtest_status() IS 'internal: see view stat_progress';

CREATE VIEW risk_alert.stat_progress AS
    SELECT b.pid,
           s.name AS stream,
           b.started_at,
           b.events_read,
           b.events,
           b.ends_at,
           b.phase
      FROM risk_alert_internal._backtest_status() b
      JOIN risk_alert.stream s USING (stream_id);
COMMENT ON VIEW risk_alert.stat_progress IS 'progress of running backtests and of rescan()';
COMMENT ON COLUMN risk_alert.stat_progress.pid IS
    'process ID of the session; pg_cancel_backend(pid) stops the backtest';
COMMENT ON COLUMN risk_alert.stat_progress.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stat_progress.started_at IS 'when the backtest began to read events';
COMMENT ON COLUMN risk_alert.stat_progress.events_read IS
    'the part of the work that is done, counted in events';
COMMENT ON COLUMN risk_alert.stat_progress.events IS
    'estimated number of events, including those before from_time that fill the windows';
COMMENT ON COLUMN risk_alert.stat_progress.ends_at IS
    'estimated time of completion; NULL at the beginning of each phase';
COMMENT ON COLUMN risk_alert.stat_progress.phase IS 'reading rows, computing features or evaluating rules';

-- The following tables record history that backtests need and that the watched table does not show.  They are not
-- dumped: transaction IDs and column numbers mean nothing on another server.

-- See src/capture/history/change_log.c
CREATE TABLE risk_alert.row_change (
    stream_id   int NOT NULL,
    first_day   date NOT NULL,
    last_day    date NOT NULL,
    kind        "char" NOT NULL,
    attnum      smallint NOT NULL
);
CREATE INDEX row_change_day ON risk_alert.row_change (stream_id, first_day, attnum);
ALTER TABLE risk_alert.row_change REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.row_change IS 'days of which rows were updated or removed; backtests warn of them';
COMMENT ON COLUMN risk_alert.row_change.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.row_change.first_day IS 'first day (UTC) of the rows'' event times';
COMMENT ON COLUMN risk_alert.row_change.last_day IS 'last day of their event times';
COMMENT ON COLUMN risk_alert.row_change.kind IS 'U: updated, D: deleted, P: removed with their partition, C: converted';
COMMENT ON COLUMN risk_alert.row_change.attnum IS 'column whose value an UPDATE has changed; 0: none';
COMMENT ON INDEX risk_alert.row_change_day IS 'finds out whether a change is already recorded';

CREATE TABLE risk_alert.row_move (
    stream_id   int NOT NULL,
    xid         xid8 NOT NULL,
    last_day    date NOT NULL
);
CREATE INDEX row_move_day ON risk_alert.row_move (stream_id, last_day, xid);
ALTER TABLE risk_alert.row_move REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.row_move IS 'transactions that have deleted rows and inserted them again, as a move between partitions does';
COMMENT ON COLUMN risk_alert.row_move.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.row_move.xid IS 'the transaction or subtransaction';
COMMENT ON COLUMN risk_alert.row_move.last_day IS 'last day (UTC) of the moved rows'' event times; -infinity for a rewrite by ALTER TABLE';
COMMENT ON INDEX risk_alert.row_move_day IS 'finds recent rewrites';

-- See src/capture/history/commit_order.c
CREATE TABLE risk_alert.commit_order (
    first_xid   xid8 NOT NULL,
    last_xid    xid8 NOT NULL,
    began       bigint NOT NULL,
    ended       bigint NOT NULL,
    preceding   bigint NOT NULL,
    taken       bigint NOT NULL,
    in_order    bool NOT NULL,
    prepared    bool NOT NULL,
    started_at  timestamptz NOT NULL
);
CREATE INDEX commit_order_xid ON risk_alert.commit_order (last_xid);
ALTER TABLE risk_alert.commit_order REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.commit_order IS
    'transactions whose IDs do not tell backtests when their rows arrived';
COMMENT ON COLUMN risk_alert.commit_order.first_xid IS
    'first of a run of IDs of a transaction and its subtransactions';
COMMENT ON COLUMN risk_alert.commit_order.last_xid IS 'last ID of that run';
COMMENT ON COLUMN risk_alert.commit_order.began IS
    'position of the first insert in the order of commits';
COMMENT ON COLUMN risk_alert.commit_order.ended IS
    'position of the commit or PREPARE; 0 if the row stands for the deleted or omitted records of these IDs';
COMMENT ON COLUMN risk_alert.commit_order.preceding IS 'position of the commit before it';
COMMENT ON COLUMN risk_alert.commit_order.taken IS
    'last position that a worker had taken from the queue by then';
COMMENT ON COLUMN risk_alert.commit_order.in_order IS
    'rows were inserted in the order of their IDs';
COMMENT ON COLUMN risk_alert.commit_order.prepared IS 'the transaction was prepared';
COMMENT ON COLUMN risk_alert.commit_order.started_at IS 'when the transaction started';
COMMENT ON INDEX risk_alert.commit_order_xid IS 'finds the record of a row''s xmin';

-- Deletes old rows of commit_order.  A single row with ended = 0 then stands for all transaction IDs whose records
-- are gone.  While recording is turned off, that row covers all future IDs too.
CREATE FUNCTION risk_alert_internal._prune_commit_order() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    portion CONSTANT int := 2000;
    forever CONSTANT xid8 := '18446744073709551615';
    minutes CONSTANT int := (SELECT setting FROM pg_settings WHERE name = 'risk_alert.commit_order_retention');
    -- The number of rows above commit_order_size, at 120 bytes each with the index entry.  This process's latest
    -- deletions are subtracted, since the statistics do not include them yet.
    excess CONSTANT bigint := pg_stat_get_live_tuples('risk_alert.commit_order'::regclass)
                              - pg_stat_get_xact_tuples_deleted('risk_alert.commit_order'::regclass)
                              - pg_size_bytes(current_setting('risk_alert.commit_order_size')) / 120;
    expired int := 0;
    upto xid8;
BEGIN
    LOCK risk_alert.commit_order IN ROW EXCLUSIVE MODE NOWAIT;
    IF EXISTS (SELECT FROM risk_alert.commit_order c WHERE c.last_xid = forever) THEN
        upto := CASE WHEN minutes <> 0 THEN pg_current_xact_id() END;
    ELSIF minutes >= 0 THEN
        SELECT count(*), max(c.last_xid) INTO expired, upto
          FROM (SELECT *, bool_and(ended = 0 OR minutes = 0 OR n <= excess
                                   OR started_at < now() - make_interval(mins => minutes)) OVER (ORDER BY n) AS all_expired
                  FROM (SELECT *, row_number() OVER (ORDER BY last_xid) AS n
                          FROM risk_alert.commit_order ORDER BY last_xid LIMIT portion + 1) oldest) c
         WHERE c.all_expired AND c.ended <> 0;
        IF minutes = 0 AND expired < portion THEN
            upto := forever;
        END IF;
    END IF;
    IF upto IS NOT NULL THEN
        DELETE FROM risk_alert.commit_order c WHERE c.last_xid = forever;
        EXECUTE 'DELETE FROM risk_alert.commit_order WHERE last_xid <= $1' USING upto;
        INSERT INTO risk_alert.commit_order VALUES ('0', upto, 0, 0, 0, 0, true, false, 'infinity');
    END IF;
    RETURN expired >= portion;
EXCEPTION WHEN lock_not_available THEN
    RETURN false;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._prune_commit_order() IS
    'internal: deletes a portion of the expired records; returns true if there may be more';

CREATE FUNCTION risk_alert_internal._note_commit() RETURNS void
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_note_commit';
COMMENT ON FUNCTION risk_alert_internal._note_commit() IS
    'internal: gives this transaction a position in the order of commits';

CREATE FUNCTION risk_alert_internal._delete_row_changes() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    DELETE FROM risk_alert.row_change c WHERE TG_OP = 'TRUNCATE' OR c.stream_id = OLD.stream_id;
    DELETE FROM risk_alert.row_move m WHERE TG_OP = 'TRUNCATE' OR m.stream_id = OLD.stream_id;
    PERFORM risk_alert_internal._drop_kept(ARRAY(
        SELECT k.kept_id FROM risk_alert.kept_set k WHERE TG_OP = 'TRUNCATE' OR OLD.stream_id = ANY (k.streams)));
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._delete_row_changes() IS
    'internal: trigger function that deletes a stream''s rows of row_change and row_move, and its kept features';

CREATE TRIGGER delete_row_changes AFTER DELETE ON risk_alert.stream
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._delete_row_changes();
CREATE TRIGGER truncate_row_changes AFTER TRUNCATE ON risk_alert.stream
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._delete_row_changes();
COMMENT ON TRIGGER delete_row_changes ON risk_alert.stream IS 'deletes the records of changed rows with their stream';
COMMENT ON TRIGGER truncate_row_changes ON risk_alert.stream IS 'the same for TRUNCATE';

-- See src/backtest/order/timeline.c
CREATE TABLE risk_alert.list_transaction (
    xid         xid8 PRIMARY KEY,
    started_at  timestamptz NOT NULL
);
COMMENT ON TABLE risk_alert.list_transaction IS 'transactions that have changed lists; tells backtests which rows came before a change';
COMMENT ON COLUMN risk_alert.list_transaction.xid IS 'the transaction';
COMMENT ON COLUMN risk_alert.list_transaction.started_at IS 'the time that list_history shows for its changes';

CREATE FUNCTION risk_alert_internal._note_list_transaction() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    INSERT INTO risk_alert.list_transaction VALUES (pg_current_xact_id(), risk_alert_internal._list_time())
        ON CONFLICT DO NOTHING;
    PERFORM risk_alert_internal._note_commit();
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_list_transaction() IS
    'internal: trigger function that records a transaction in list_transaction';

CREATE TRIGGER note_transaction AFTER INSERT ON risk_alert.list_change
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._note_list_transaction();
COMMENT ON TRIGGER note_transaction ON risk_alert.list_change IS 'records the transaction, for backtests';
