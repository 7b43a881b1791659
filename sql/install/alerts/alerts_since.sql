-- alerts_since(): a gap-free feed of what has happened to alerts since an application last asked.
--
-- Transactions commit in any order, so a number assigned at INSERT cannot tell what is new.  Each
-- alert and escalation stores its transaction's number (feed_position), and a cursor says which
-- transactions have been read: all before a certain one, except those that were still open.  Open
-- transactions are looked up individually, so a call's cost depends only on what it returns,
-- however long a transaction stays open.
--
-- Audit samples (set_audit_sample()) are omitted, as in notifications.
--
-- A cursor is a text of the form 'UPTO,OPEN,OPEN...'.  All positions before UPTO have been read,
-- except each UPTO - OPEN.  For a partly read transaction, OPEN has two more numbers: 0 (alerts) or
-- 1 (escalations), and the last one that was read.
--
-- A dump contains positions and cursors, but the new server has different transaction IDs.  So
-- table alert_feed, which is not dumped, stores the offset from transaction ID to position.  The
-- first position is the time of CREATE EXTENSION in microseconds.  No server runs transactions at
-- that rate, so positions after a restore are greater than all earlier ones.

-- Returns the feed positions of the transactions that are open in the caller's snapshot, including the caller's
-- own.  "beyond" is the first position that the snapshot does not cover.
CREATE FUNCTION risk_alert_internal._open_positions(OUT positions bigint[], OUT beyond bigint)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT f.ahead + x.xid::text::bigint
                   FROM (SELECT pg_catalog.pg_snapshot_xip(pg_catalog.pg_current_snapshot())
                          UNION
                         SELECT pg_catalog.pg_current_xact_id_if_assigned()) x (xid)
                  WHERE x.xid IS NOT NULL),
           f.ahead + pg_catalog.pg_snapshot_xmax(pg_catalog.pg_current_snapshot())::text::bigint
      FROM risk_alert.alert_feed f
$$;
COMMENT ON FUNCTION risk_alert_internal._open_positions() IS
    'internal: positions of transactions that have not ended, and the first one that is not given yet';

-- Raises an error on a standby, which cannot tell which transactions are open and so could skip their alerts.
CREATE FUNCTION risk_alert_internal._refuse_standby() RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF pg_catalog.pg_is_in_recovery() THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = 'a standby cannot tell which alerts are new',
            HINT = 'Ask the primary.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_standby() IS 'internal: refuses to read new alerts on a standby';

CREATE FUNCTION risk_alert.alerts_cursor() RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._refuse_standby();
    RETURN (SELECT pg_catalog.concat_ws(',', o.beyond,
                       (SELECT pg_catalog.string_agg((o.beyond - p)::text, ',')
                          FROM pg_catalog.unnest(o.positions) p WHERE p < o.beyond))
              FROM risk_alert_internal._open_positions() o);
END
$$;
COMMENT ON FUNCTION risk_alert.alerts_cursor() IS
    'returns a cursor from which alerts_since() reports only what happens from now on';
REVOKE ALL ON FUNCTION risk_alert.alerts_cursor() FROM PUBLIC;

-- Returns the next alerts and changes after a cursor, except at the positions of running transactions.  It
-- relies on the planner settings of alerts_since().
CREATE FUNCTION risk_alert_internal._read_feed(upto bigint, late bigint[], late_kinds int[], late_ids bigint[],
                                               running bigint[], max_rows int, changes bool, OUT positions bigint[],
                                               OUT kinds int[], OUT ids bigint[], OUT n int)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- Alerts of the caller's own transaction are returned only after it commits, since it may still raise more.
    -- Escalations are read through their own index, because a million other changes may lie between two of them.
    SELECT pg_catalog.array_agg(f.position ORDER BY f.position, f.kind, f.id),
           pg_catalog.array_agg(f.kind ORDER BY f.position, f.kind, f.id),
           pg_catalog.array_agg(f.id ORDER BY f.position, f.kind, f.id), pg_catalog.count(*)
      INTO positions, kinds, ids, n
      FROM (SELECT u.position, u.kind, u.id
              FROM ((SELECT a.feed_position, 0, a.alert_id
                       FROM risk_alert.alert a
                      WHERE a.feed_position >= upto AND a.feed_position <> ALL (running)
                        AND a.decision <> 'approve'
                      ORDER BY a.feed_position, a.alert_id LIMIT max_rows)
                     UNION ALL
                    (SELECT c.feed_position, 1, c.change_id
                       FROM risk_alert.alert_change c
                      WHERE c.feed_position >= upto AND c.feed_position <> ALL (running)
                        AND c.action = 'escalated'
                      ORDER BY c.feed_position, c.change_id LIMIT max_rows)
                     UNION ALL
                    (SELECT c.feed_position, 1, c.change_id
                       FROM risk_alert.alert_change c
                      WHERE c.feed_position >= upto AND c.feed_position <> ALL (running)
                        AND changes AND c.action <> 'escalated'
                      ORDER BY c.feed_position, c.change_id LIMIT max_rows)
                     UNION ALL
                    SELECT l.position, r.kind, r.id
                      FROM ROWS FROM (pg_catalog.unnest(late), pg_catalog.unnest(late_kinds),
                                      pg_catalog.unnest(late_ids)) l (position, kind, id)
                     CROSS JOIN LATERAL (
                           (SELECT 0, a.alert_id
                              FROM risk_alert.alert a
                             WHERE a.feed_position = l.position AND a.decision <> 'approve'
                               AND l.kind = 0 AND a.alert_id > l.id
                             ORDER BY a.feed_position, a.alert_id LIMIT max_rows)
                            UNION ALL
                           (SELECT 1, c.change_id
                              FROM risk_alert.alert_change c
                             WHERE c.feed_position = l.position AND c.action = 'escalated'
                               AND c.change_id > CASE l.kind WHEN 1 THEN l.id ELSE 0 END
                             ORDER BY c.feed_position, c.change_id LIMIT max_rows)
                            UNION ALL
                           (SELECT 1, c.change_id
                              FROM risk_alert.alert_change c
                             WHERE c.feed_position = l.position AND changes AND c.action <> 'escalated'
                               AND c.change_id > CASE l.kind WHEN 1 THEN l.id ELSE 0 END
                             ORDER BY c.feed_position, c.change_id LIMIT max_rows)) r (kind, id)
                     WHERE l.position <> ALL (running)) u (position, kind, id)
             ORDER BY u.position, u.kind, u.id LIMIT max_rows) f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_feed(bigint, bigint[], int[], bigint[], bigint[], int, bool) IS
    'internal: the next entries for alerts_since()';

-- Declared STABLE so that all its queries use one snapshot, that of the calling statement.
CREATE FUNCTION risk_alert.alerts_since(cursor text DEFAULT NULL, max_rows int DEFAULT 1000, changes bool DEFAULT false)
    RETURNS TABLE (alert_id bigint, event text, event_key text, stream text, entity text, score int,
                   decision text, severity text, happened_at timestamptz, next_cursor text, outcome text, reasons jsonb)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER ROWS 100
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_bitmapscan = off
    SET jit = off
    SET plan_cache_mode = force_generic_plan
AS $$
#variable_conflict use_column
DECLARE
    parts text[] := pg_catalog.string_to_array(cursor, ',');
    upto bigint;
    late bigint[];          -- positions before it that have not been read, or not all of it
    late_kinds int[];       -- what was read of these: see above
    late_ids bigint[];
    running record;
    kinds int[];            -- what is returned
    ids bigint[];
    positions bigint[];
    n int;
    next_upto bigint;
    next_text text;
BEGIN
    PERFORM risk_alert_internal._refuse_standby();
    IF cursor IS NULL AND risk_alert_internal._is_coordinator() THEN
        RAISE WARNING 'alerts_since() covers only the coordinator' USING
            DETAIL = 'Alerts and verdicts of a distributed table arise on the nodes of its shards.', HINT = 'Call it on every node.';
    END IF;
    IF cursor !~ E'^\\d{1,18}(,\\d{1,18}(\\.[01]\\.\\d{1,18})?)*$' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'cursor is not one of alerts_since()',
            DETAIL = pg_catalog.format('It is "%s".', pg_catalog."left"(cursor, 100)),
            HINT = 'Take it from column next_cursor, or from alerts_cursor(); NULL begins with the first alert.';
    ELSIF max_rows IS NULL OR max_rows < 1 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'max_rows must be 1 or more',
            DETAIL = pg_catalog.format('It is %s.', COALESCE(max_rows::text, 'NULL'));
    END IF;
    upto := COALESCE(parts[1]::bigint, 0);
    SELECT pg_catalog.array_agg(upto - pg_catalog.split_part(p, '.', 1)::bigint),
           pg_catalog.array_agg(COALESCE(NULLIF(pg_catalog.split_part(p, '.', 2), ''), '0')::int),
           pg_catalog.array_agg(COALESCE(NULLIF(pg_catalog.split_part(p, '.', 3), ''), '0')::bigint)
      INTO late, late_kinds, late_ids
      FROM pg_catalog.unnest(parts[2:]) p;
    SELECT * INTO running FROM risk_alert_internal._open_positions();

    SELECT * INTO positions, kinds, ids, n
      FROM risk_alert_internal._read_feed(upto, late, late_kinds, late_ids, running.positions, max_rows, changes);
    IF n = 0 THEN
        RETURN;
    END IF;

    -- Never move the cursor back, even if the caller's snapshot is older than the cursor
    next_upto := GREATEST(upto, positions[n] + 1);
    SELECT pg_catalog.concat_ws(',', next_upto, pg_catalog.string_agg(
               (next_upto - o.position) || COALESCE('.' || o.kind || '.' || o.id, ''), ','
               ORDER BY o.position))
      INTO next_text
      FROM (SELECT r.position, NULL::int AS kind, NULL::bigint AS id
              FROM pg_catalog.unnest(running.positions) r (position)
             WHERE r.position >= upto AND r.position < next_upto
             UNION ALL
            SELECT l.position, CASE WHEN l.id > 0 THEN l.kind END, NULLIF(l.id, 0)
              FROM ROWS FROM (pg_catalog.unnest(late), pg_catalog.unnest(late_kinds),
                                      pg_catalog.unnest(late_ids)) l (position, kind, id)
             WHERE l.position = ANY (running.positions) OR l.position >= running.beyond
                OR (n = max_rows AND l.position > positions[n])
             UNION ALL
            SELECT positions[n], kinds[n], ids[n] WHERE n = max_rows) o;

    RETURN QUERY
        SELECT a.alert_id, CASE f.kind WHEN 0 THEN 'raised' ELSE c.action END,
               COALESCE(c.event_key, a.event_key), a.stream, a.entity,
               COALESCE(c.new_score, e.old_score, a.score),
               COALESCE(c.new_decision, e.old_decision, a.decision),
               COALESCE(c.new_severity, e.old_severity, a.severity),
               COALESCE(c.changed_at, a.raised_at), next_text, c.outcome, a.reasons
          FROM ROWS FROM (pg_catalog.unnest(kinds), pg_catalog.unnest(ids)) f (kind, id)
          LEFT JOIN risk_alert.alert_change c ON f.kind = 1 AND c.change_id = f.id
          JOIN risk_alert.alert a ON a.alert_id = CASE f.kind WHEN 0 THEN f.id ELSE c.alert_id END
          LEFT JOIN LATERAL (
                SELECT x.old_score, x.old_decision, x.old_severity
                  FROM risk_alert.alert_change x
                 WHERE x.alert_id = a.alert_id AND x.action = 'escalated' AND x.change_id > COALESCE(c.change_id, 0)
                 ORDER BY x.change_id LIMIT 1) e ON true
         ORDER BY COALESCE(c.changed_at, a.raised_at), a.alert_id, f.kind, f.id;
END
$$;
COMMENT ON FUNCTION risk_alert.alerts_since(text, int, bool) IS
    'returns the alerts raised or escalated since the cursor, without gaps and each occurrence once; pass '
    '`next_cursor` to the next call. With `changes => true`, it also returns the actions of analysts with their '
    '`outcome`, the verdicts of reviews, and withdrawn approvals';
REVOKE ALL ON FUNCTION risk_alert.alerts_since(text, int, bool) FROM PUBLIC;
