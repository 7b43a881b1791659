-- next_alert(): assigns alerts to analysts who work concurrently.  The function returns rows of
-- view alerts, so it is created after the views.

-- An alert that another session has locked is passed over: that session may be taking it.  So
-- nobody waits.  An alert that was taken since the query began is read again when it is locked, and
-- then its assignee is seen.
--
-- Alerts with a waiting payment come first, by its deadline, since a missed one cannot be made up for.  Overdue alerts
-- are next, those of the worst severity before others, and of these the one that was due first.  The order of the
-- others is that of view open_alerts and of the index alert_worst.  An alert whose assignee was dropped belongs to
-- nobody.  Another node gets no alert whose id has no range, since the id means another alert there.
CREATE FUNCTION risk_alert_internal._next_alert(stream_name text, ticket bigint)
    RETURNS SETOF risk_alert.alerts
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    analyst regrole := risk_alert_internal._find_analyst(pg_catalog.pg_get_userbyid(caller));
    forwarded bool := risk_alert_internal._is_forwarded();
    skipped bigint[] := risk_alert_internal._skipped_alerts(pg_catalog.pg_get_userbyid(caller));
    worst risk_alert.alert;
    deadline risk_alert.alert_deadline;
BEGIN
    SELECT a.* INTO worst
      FROM risk_alert_internal._own_reviews r JOIN risk_alert.alert a USING (alert_id)
     WHERE r.state = 'waiting' AND a.status <> 'resolved' AND a.alert_id <> ALL (skipped)
       AND (a.assignee IS NULL
            OR NOT EXISTS (SELECT FROM pg_catalog.pg_roles o WHERE o.oid = a.assignee))
       AND (stream_name IS NULL OR a.stream = stream_name)
       AND (NOT forwarded OR risk_alert_internal._range_of(a.alert_id) >= 0)
     ORDER BY r.deadline
     LIMIT 1
       FOR NO KEY UPDATE OF a SKIP LOCKED;
    FOR deadline IN
        SELECT * FROM risk_alert.alert_deadline d
         ORDER BY pg_catalog.array_position('{critical,high,medium}'::text[], d.severity)
    LOOP
        EXIT WHEN worst.alert_id IS NOT NULL;
        SELECT * INTO worst
          FROM risk_alert.alert a
         WHERE a.status <> 'resolved' AND a.severity = deadline.severity AND a.alert_id <> ALL (skipped)
           AND a.raised_at < pg_catalog.now() - deadline.within
           AND (a.assignee IS NULL
                OR NOT EXISTS (SELECT FROM pg_catalog.pg_roles r WHERE r.oid = a.assignee))
           AND (stream_name IS NULL OR a.stream = stream_name)
           AND (NOT forwarded OR risk_alert_internal._range_of(a.alert_id) >= 0)
         ORDER BY a.raised_at
         LIMIT 1
           FOR NO KEY UPDATE SKIP LOCKED;
    END LOOP;
    IF worst.alert_id IS NULL THEN
        SELECT * INTO worst
          FROM risk_alert.alert a
         WHERE a.status <> 'resolved' AND a.alert_id <> ALL (skipped)
           AND (a.assignee IS NULL
                OR NOT EXISTS (SELECT FROM pg_catalog.pg_roles r WHERE r.oid = a.assignee))
           AND (stream_name IS NULL OR a.stream = stream_name)
           AND (NOT forwarded OR risk_alert_internal._range_of(a.alert_id) >= 0)
         ORDER BY pg_catalog.array_position('{critical,high,medium}'::text[], a.severity),
                  a.score + CASE a.decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END DESC,
                  a.magnitude DESC, a.raised_at, a.alert_id
         LIMIT 1
           FOR NO KEY UPDATE SKIP LOCKED;
    END IF;
    IF worst.alert_id IS NOT NULL THEN
        PERFORM risk_alert_internal._give_alert(worst, analyst, caller);
        RETURN QUERY SELECT * FROM risk_alert.alerts v WHERE v.alert_id = worst.alert_id;
    ELSIF stream_name IS NOT NULL THEN
        -- No alert was found, so raise an error if the stream is unknown.  This is checked last, because the alerts
        -- of a dropped stream can still be taken.
        PERFORM risk_alert_internal._find_stream(stream_name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._next_alert(text, bigint) IS 'internal: see next_alert()';

-- Returns the priority of the alert that _next_alert() would choose, as a value that can be compared between nodes.
-- Nothing is locked.
CREATE FUNCTION risk_alert_internal._next_alert_rank(stream_name text, for_other_node bool) RETURNS numeric[]
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH waiting AS NOT MATERIALIZED (
        SELECT a.*, array_position('{critical,high,medium}'::text[], a.severity) AS level,
               a.score + CASE a.decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END AS urgency
          FROM risk_alert.alert a
         WHERE a.status <> 'resolved' AND (stream_name IS NULL OR a.stream = stream_name)
           AND (a.assignee IS NULL OR NOT EXISTS (SELECT FROM pg_roles r WHERE r.oid = a.assignee))
           AND (NOT for_other_node OR risk_alert_internal._range_of(a.alert_id) >= 0)
    )
    SELECT COALESCE(
        (SELECT ARRAY[-1, extract(epoch FROM r.deadline)] FROM risk_alert_internal._own_reviews r JOIN waiting USING (alert_id)
          WHERE r.state = 'waiting' ORDER BY r.deadline LIMIT 1),
        (SELECT min(ARRAY[0, o.level, extract(epoch FROM o.raised_at)])
           FROM risk_alert.alert_deadline d,
                LATERAL (SELECT * FROM waiting w WHERE w.severity = d.severity AND w.raised_at < now() - d.within
                          ORDER BY w.raised_at LIMIT 1) o),
        (SELECT ARRAY[1, w.level, -w.urgency, -w.magnitude, extract(epoch FROM w.raised_at)]
           FROM waiting w ORDER BY w.level, w.urgency DESC, w.magnitude DESC, w.raised_at LIMIT 1))
$$;
COMMENT ON FUNCTION risk_alert_internal._next_alert_rank(text, bool) IS
    'internal: the sort key of the alert that this node would hand out next; NULL if there is none';

-- Takes the most urgent alert in the cluster, trying the nodes in the order of their _next_alert_rank().
CREATE FUNCTION risk_alert_internal._next_alert_of_nodes(stream_name text, cluster bool)
    RETURNS SETOF risk_alert.alerts
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := risk_alert_internal._this_node();
    others text[] := risk_alert_internal._other_nodes(cluster);
    a record;
BEGIN
    IF others <> '{}' THEN
        FOR a IN SELECT n.node, n.error, n.hint, n.answer::numeric[] AS rank
                   FROM risk_alert_internal._ask_nodes(others,
                            format('SELECT risk_alert_internal._next_alert_rank(%L, true)', stream_name)) n
                  UNION ALL
                 SELECT own, NULL, NULL, risk_alert_internal._next_alert_rank(stream_name, false)
                  ORDER BY rank NULLS FIRST, node
        LOOP
            IF a.error IS NOT NULL THEN
                RAISE WARNING 'alerts of node "%" are missing: %', a.node, a.error
                    USING HINT = COALESCE(a.hint, format('SELECT * FROM risk_alert.check_node(%L)', a.node));
            END IF;
            CONTINUE WHEN a.rank IS NULL;
            IF a.node = own THEN
                RETURN QUERY SELECT * FROM risk_alert_internal._next_alert(stream_name, risk_alert_internal._ticket());
            ELSE
                RETURN QUERY SELECT v.*
                    FROM risk_alert_internal._call_as_analyst(a.node, 'next_alert', ARRAY[stream_name, 'false']) r,
                         jsonb_populate_record(NULL::risk_alert.alerts, r) v;
            END IF;
            IF FOUND THEN
                RETURN;
            END IF;
        END LOOP;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._next_alert(stream_name, risk_alert_internal._ticket());
END
$$;
COMMENT ON FUNCTION risk_alert_internal._next_alert_of_nodes(text, bool) IS
    'internal: next_alert() over this node and others';

-- Assigns an alert to the caller, unless it has an assignee already, who is then returned.  "waits" says whether to
-- wait for a lock on the alert.
CREATE FUNCTION risk_alert_internal._claim_alert(wanted bigint, waits bool, ticket bigint) RETURNS name
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    a risk_alert.alert;
BEGIN
    PERFORM FROM risk_alert.alert t WHERE t.alert_id = wanted AND waits FOR NO KEY UPDATE;
    SELECT * INTO a FROM risk_alert.alert t WHERE t.alert_id = wanted AND t.status <> 'resolved'
       FOR NO KEY UPDATE SKIP LOCKED;
    IF risk_alert_internal._role_exists(a.assignee) THEN
        RETURN pg_get_userbyid(a.assignee);
    ELSIF FOUND THEN
        PERFORM risk_alert_internal._give_alert(a, risk_alert_internal._find_analyst(pg_get_userbyid(caller)), caller);
    END IF;
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._claim_alert(bigint, bool, bigint) IS
    'internal: assigns an alert to the caller unless somebody has it; a locked one is skipped or waited for';

-- Takes the next alert together with the other alerts of its item.  Analysts can take different alerts of one item at
-- the same time, and an alert can join an item that is assigned.  So an item belongs to the analyst who has its first
-- alert, and other analysts hand their alerts over and try again.  Only the lock on the first alert is waited for: the
-- winner must not wait for an alert that a loser has locked.
CREATE FUNCTION risk_alert_internal._next_item(stream_name text, cluster bool) RETURNS SETOF risk_alert.alerts
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    failure CONSTANT text := 'next_alert() has not assigned an alert of node "%s"';
    taken risk_alert.alerts;
    alerts risk_alert_internal._item_alert[];
    holder text;
BEGIN
    LOOP
        SELECT * INTO taken FROM risk_alert_internal._next_alert_of_nodes(stream_name, cluster);
        EXIT WHEN NOT FOUND;
        alerts := CASE WHEN risk_alert_internal._involves_nodes(taken.alert_id)
                        AND risk_alert_internal._other_nodes(cluster) <> '{}'
                       THEN risk_alert_internal._items_of(ARRAY[taken.alert_id]) END;
        holder := (SELECT risk_alert_internal._act_on_nodes(
                              ARRAY[a.node], '_claim_alert', ARRAY[a.alert_id::text, 'true'], failure, NULL) #>> '{}'
                     FROM unnest(alerts[:1]) a WHERE a.alert_id <> taken.alert_id);
        IF holder IS NULL THEN
            PERFORM risk_alert_internal._act_on_nodes(ARRAY[a.node], '_claim_alert', ARRAY[a.alert_id::text, 'false'],
                                                      failure, NULL)
               FROM unnest(alerts[2:]) a WHERE a.assignee IS NULL;
            RETURN NEXT taken;
            EXIT;
        END IF;
        PERFORM risk_alert_internal._act_on_nodes(ARRAY[a.node], '_assign', ARRAY[a.alert_id::text, holder],
                                                  failure, NULL)
           FROM unnest(alerts) a WHERE a.alert_id = taken.alert_id;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._next_item(text, bool) IS
    'internal: next_alert(), which takes all alerts of an item';

CREATE FUNCTION risk_alert.next_alert(stream text DEFAULT NULL, cluster bool DEFAULT NULL)
    RETURNS SETOF risk_alert.alerts
    LANGUAGE sql VOLATILE PARALLEL UNSAFE ROWS 1
    RETURN risk_alert_internal._next_item(stream, cluster);
COMMENT ON FUNCTION risk_alert.next_alert(text, bool) IS
    'assigns an unassigned alert to the caller and returns it: first that of the waiting payment with the earliest '
    'deadline, then an overdue one, otherwise the worst; returns no row if there is none. It considers all nodes if '
    '`cluster` is true, only this one if false, and by default all but those defined with CREATE SERVER';
REVOKE ALL ON FUNCTION risk_alert.next_alert(text, bool) FROM PUBLIC;
