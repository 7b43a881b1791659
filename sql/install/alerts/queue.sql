-- The queue of alerts, for consoles: pages by key, filters and counts, over all nodes.
--
-- Unresolved alerts form groups by stream, lead rule and severity.  There are few groups, so a page merges the
-- beginnings of the selected groups, and a count reads only the index.  filters.sql has the other filters, and max_scan.
--
-- Each row has a sort key, an array of integers that nodes can compare.  Its text is the cursor.  Decision and
-- score make one integer, the urgency.
--
-- Each node pages and counts its own alerts.  The node that asks then takes out those that repeat an item (items.sql).

CREATE INDEX alert_group ON risk_alert.alert (
        stream, lead_rule, severity,
        (score + CASE decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END) DESC,
        magnitude DESC, raised_at, alert_id)
    INCLUDE (assignee, score, decision) WHERE status <> 'resolved';
COMMENT ON INDEX risk_alert.alert_group IS 'pages through the queue, and counts it';
CREATE INDEX alert_assignee ON risk_alert.alert ((assignee::oid)) WHERE status <> 'resolved' AND assignee IS NOT NULL;
COMMENT ON INDEX risk_alert.alert_assignee IS 'finds the alerts of an analyst';
CREATE INDEX alert_change_resolved ON risk_alert.alert_change (changed_at, alert_id) WHERE action = 'resolved';
COMMENT ON INDEX risk_alert.alert_change_resolved IS 'finds the alerts that were resolved in a period';

CREATE FUNCTION risk_alert_internal._microseconds(at timestamptz) RETURNS bigint
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN (EXTRACT(epoch FROM at) * 1000000)::bigint;
COMMENT ON FUNCTION risk_alert_internal._microseconds(timestamptz) IS 'internal: a time as part of a sort key';

CREATE FUNCTION risk_alert_internal._severity_rank(severity text) RETURNS int
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN array_position('{critical,high,medium,low}'::text[], severity);
COMMENT ON FUNCTION risk_alert_internal._severity_rank(text) IS 'internal: 1 for critical, up to 4 for low';

CREATE FUNCTION risk_alert_internal._worst_key(
        severity text, score int, decision text, magnitude int, raised_at timestamptz, alert_id bigint)
    RETURNS bigint[]
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN ARRAY[risk_alert_internal._severity_rank(severity),
                 -(score + CASE decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END),
                 -magnitude, risk_alert_internal._microseconds(raised_at), alert_id];
COMMENT ON FUNCTION risk_alert_internal._worst_key(text, int, text, int, timestamptz, bigint) IS
    'internal: the sort key for worst first';

-- Lists the groups of unresolved alerts.  It emulates a skip scan of the index, so it reads one entry per group.
CREATE FUNCTION risk_alert_internal._alert_groups(OUT stream text, OUT lead_rule text, OUT severity text)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE PARALLEL SAFE ROWS 20
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH RECURSIVE found AS (
            (SELECT a.stream, a.lead_rule, a.severity FROM risk_alert.alert a
              WHERE a.status <> 'resolved' ORDER BY 1, 2, 3 LIMIT 1)
            UNION ALL
            SELECT n.* FROM found f, LATERAL (
                (SELECT a.stream, a.lead_rule, a.severity FROM risk_alert.alert a
                  WHERE a.status <> 'resolved' AND a.stream = f.stream AND a.lead_rule = f.lead_rule
                    AND a.severity > f.severity ORDER BY 1, 2, 3 LIMIT 1)
                UNION ALL
                (SELECT a.stream, a.lead_rule, a.severity FROM risk_alert.alert a
                  WHERE a.status <> 'resolved' AND a.stream = f.stream AND a.lead_rule > f.lead_rule
                  ORDER BY 1, 2, 3 LIMIT 1)
                UNION ALL
                (SELECT a.stream, a.lead_rule, a.severity FROM risk_alert.alert a
                  WHERE a.status <> 'resolved' AND a.stream > f.stream ORDER BY 1, 2, 3 LIMIT 1)
                LIMIT 1) n)
        SELECT * FROM found;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alert_groups() IS 'internal: the groups of unresolved alerts';

-- Returns the ids of the worst unresolved alerts after the sort key "after".  The index mixes ascending and
-- descending columns, so "after the key" takes three UNION branches instead of one row comparison.
CREATE FUNCTION risk_alert_internal._worst_alerts(of_stream text, of_severity text, of_rule text, unassigned bool,
                                                  after bigint[], max_rows int, first_id bigint) RETURNS bigint[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    after_time timestamptz := timestamptz 'epoch' + COALESCE(after[4], 0) * interval '1 microsecond';
BEGIN
    RETURN ARRAY(
        WITH waiting AS NOT MATERIALIZED (
            SELECT a.stream, a.lead_rule, a.severity, a.magnitude, a.raised_at, a.alert_id,
                   a.score + CASE a.decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0 ELSE -200 END AS urgency
              FROM risk_alert.alert a
             WHERE a.status <> 'resolved' AND a.alert_id + 0 >= first_id
               AND (NOT unassigned OR a.assignee IS NULL OR a.assignee::oid NOT IN (SELECT r.oid FROM pg_roles r)))
        SELECT p.alert_id
          FROM (SELECT g.*, r.rank,
                       CASE WHEN r.rank = after[1] THEN -after[2] ELSE 1000 END AS urgency, -after[3] AS magnitude
                  FROM risk_alert_internal._alert_groups() g, risk_alert_internal._severity_rank(g.severity) r (rank)
                 WHERE (g.stream = of_stream AND g.severity = of_severity AND g.lead_rule = of_rule
                        AND r.rank >= after[1]) IS NOT FALSE OFFSET 0) g,
               LATERAL ((SELECT * FROM waiting w
                          WHERE (w.stream, w.lead_rule, w.severity, w.urgency, w.magnitude)
                                = (g.stream, g.lead_rule, g.severity, g.urgency, g.magnitude)
                            AND (w.raised_at, w.alert_id) > (after_time, after[5])
                          ORDER BY w.raised_at, w.alert_id LIMIT max_rows)
                        UNION ALL
                        (SELECT * FROM waiting w
                          WHERE (w.stream, w.lead_rule, w.severity, w.urgency)
                                = (g.stream, g.lead_rule, g.severity, g.urgency)
                            AND w.magnitude < g.magnitude
                          ORDER BY w.magnitude DESC, w.raised_at, w.alert_id LIMIT max_rows)
                        UNION ALL
                        (SELECT * FROM waiting w
                          WHERE (w.stream, w.lead_rule, w.severity) = (g.stream, g.lead_rule, g.severity)
                            AND w.urgency < g.urgency
                          ORDER BY w.urgency DESC, w.magnitude DESC, w.raised_at, w.alert_id LIMIT max_rows)) p
         ORDER BY g.rank, p.urgency DESC, p.magnitude DESC, p.raised_at, p.alert_id LIMIT max_rows);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._worst_alerts(text, text, text, bool, bigint[], int, bigint) IS
    'internal: a page of unresolved alerts, worst first';

CREATE FUNCTION risk_alert_internal._overdue_alerts(of_stream text, of_severity text, of_rule text, after bigint[],
                                                    max_rows int, first_id bigint, max_scan int) RETURNS bigint[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_sort = off
AS $$
DECLARE
    after_time timestamptz := COALESCE(timestamptz 'epoch' + after[1] * interval '1 microsecond', '-infinity');
BEGIN
    -- Find overdue alerts by raised_at.  The lower bound has a margin, because a deadline in days or months varies
    -- in length.
    RETURN ARRAY(
        SELECT p.alert_id
          FROM risk_alert.alert_deadline d,
               LATERAL (SELECT CASE WHEN a.n > max_scan THEN NULL ELSE a.alert_id END AS alert_id FROM (
                            SELECT a.alert_id, a.stream, a.lead_rule,
                                   row_number() OVER (ORDER BY a.severity, a.raised_at, a.alert_id) AS n
                              FROM risk_alert.alert a
                             WHERE a.status <> 'resolved' AND a.severity = ANY (ARRAY[d.severity])
                               AND a.raised_at < now() - d.within
                               AND a.raised_at >= after_time - d.within
                                                  - CASE WHEN d.within >= '28 days' THEN interval '4 days'
                                                         WHEN d.within >= '1 day' THEN '1 hour' ELSE '0' END
                               AND (a.raised_at + d.within, a.alert_id) > (after_time, COALESCE(after[2], 0))
                             ORDER BY a.severity, a.raised_at, a.alert_id LIMIT max_scan + 1) a
                         WHERE (a.stream = of_stream AND a.lead_rule = of_rule) IS NOT FALSE AND a.alert_id >= first_id
                            OR a.n > max_scan
                         LIMIT max_rows) p
         WHERE d.severity IN (SELECT g.severity FROM risk_alert_internal._alert_groups() g
                               WHERE (g.stream = of_stream AND g.severity = of_severity AND g.lead_rule = of_rule)
                                     IS NOT FALSE));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._overdue_alerts(text, text, text, bigint[], int, bigint, int) IS
    'internal: a page of overdue alerts for each severity';

CREATE FUNCTION risk_alert_internal._resolved_alerts(of_stream text, of_severity text, of_rule text, after bigint[],
                                                     max_rows int, first_id bigint, max_scan int) RETURNS bigint[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_sort = off
AS $$
DECLARE
    after_time timestamptz := COALESCE(timestamptz 'epoch' - after[1] * interval '1 microsecond', 'infinity');
BEGIN
    RETURN ARRAY(
        SELECT CASE WHEN c.n > max_scan THEN NULL ELSE c.alert_id END
          FROM (SELECT c.alert_id, c.change_id, row_number() OVER (ORDER BY c.changed_at DESC, c.alert_id DESC) AS n
                  FROM risk_alert.alert_change c
                 WHERE c.action = 'resolved' AND (c.changed_at, c.alert_id) < (after_time, COALESCE(-after[2], 0))
                 ORDER BY c.changed_at DESC, c.alert_id DESC LIMIT max_scan + 1) c
         WHERE c.n > max_scan
            OR (SELECT a.status = 'resolved' AND a.alert_id >= first_id
                       AND (a.stream = of_stream AND a.severity = of_severity AND a.lead_rule = of_rule) IS NOT FALSE
                       AND NOT EXISTS (SELECT FROM risk_alert.alert_change l
                                        WHERE l.alert_id = c.alert_id AND l.action || '' = 'resolved'
                                          AND l.change_id + 0 > c.change_id)
                  FROM risk_alert.alert a WHERE a.alert_id = c.alert_id)
         LIMIT max_rows);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resolved_alerts(text, text, text, bigint[], int, bigint, int) IS
    'internal: a page of resolved alerts, latest first';

-- Returns the lowest alert id to show.  Ids below 10^12 are from before this node had its own range of ids, and are
-- hidden from other nodes, where they would mean different alerts.
CREATE FUNCTION risk_alert_internal._first_id(for_other_node bool) RETURNS bigint
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE WHEN for_other_node THEN 1000000000000 ELSE 0 END;
COMMENT ON FUNCTION risk_alert_internal._first_id(bool) IS 'internal: the lowest id of an alert that a queue shows';

-- Returns an analyst's role and the roles that it is a member of.  A superuser gets only its own role: PostgreSQL
-- counts it as a member of every role, which would make everybody's alerts its own.
CREATE FUNCTION risk_alert_internal._own_roles(analyst text) RETURNS oid[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(r.oid) FROM pg_roles me, pg_roles r
     WHERE me.rolname = analyst AND (r.oid = me.oid OR NOT me.rolsuper AND pg_has_role(me.oid, r.oid, 'MEMBER'))
$$;
COMMENT ON FUNCTION risk_alert_internal._own_roles(text) IS 'internal: an analyst and the analyst''s groups';

-- Returns one page of this node's queue.  It finds candidates by an index, and then applies all conditions and the
-- order to them.  A row of NULLs says that max_scan has cut the search short.
CREATE FUNCTION risk_alert_internal._queue_page(
        queue text, of_stream text, of_severity text, of_rule text, search text, after bigint[], max_rows int,
        analyst text, for_other_node bool, filters jsonb DEFAULT NULL)
    RETURNS TABLE (alert_id bigint, stream text, severity text, score int, decision text, entity text, amount numeric,
                   reason text, lead_rule text, events bigint, status text, assignee name, outcome text,
                   event_time timestamptz, raised_at timestamptz, due_at timestamptz, sort_key bigint[])
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 50
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET enable_seqscan = off
    SET enable_bitmapscan = off
    SET jit = off
AS $$
#variable_conflict use_column
DECLARE
    me oid[] := risk_alert_internal._own_roles(analyst);
    first_id bigint := risk_alert_internal._first_id(for_other_node);
    max_scan int := filters ->> 'max_scan';
    candidates bigint[] := COALESCE(
        risk_alert_internal._matching_alerts(queue = 'resolved', search, filters,
                                             CASE queue WHEN 'mine' THEN COALESCE(me, '{}') END),
        CASE queue
            WHEN 'overdue'
            THEN risk_alert_internal._overdue_alerts(of_stream, of_severity, of_rule, after, max_rows, first_id, max_scan)
            WHEN 'resolved'
            THEN risk_alert_internal._resolved_alerts(of_stream, of_severity, of_rule, after, max_rows, first_id, max_scan)
            ELSE risk_alert_internal._worst_alerts(of_stream, of_severity, of_rule, queue = 'unassigned', after, max_rows,
                                                   first_id) END);
BEGIN
    IF array_position(candidates, NULL) > 0 THEN
        RETURN NEXT;
    END IF;
    RETURN QUERY
        SELECT v.alert_id, v.stream, v.severity, v.score, v.decision, v.entity, v.alert_amount, v.reason, v.lead_rule,
               v.events, v.status, v.assignee, v.outcome, v.event_time, v.raised_at, v.due_at, page.sort_key
          FROM (SELECT a.alert_id, k.sort_key
                  FROM risk_alert.alert a LEFT JOIN risk_alert.alert_deadline d USING (severity),
                       LATERAL (SELECT CASE queue
                           WHEN 'overdue' THEN ARRAY[risk_alert_internal._microseconds(a.raised_at + d.within), a.alert_id]
                           WHEN 'resolved' THEN ARRAY[(SELECT -risk_alert_internal._microseconds(r.resolved_at)
                                                         FROM risk_alert.alerts r WHERE r.alert_id = a.alert_id),
                                                      -a.alert_id]
                           ELSE risk_alert_internal._worst_key(a.severity, a.score, a.decision, a.magnitude,
                                                               a.raised_at, a.alert_id) END OFFSET 0) k (sort_key)
                 WHERE a.alert_id = ANY (candidates) AND a.alert_id + 0 >= first_id
                   AND (a.status = 'resolved') = (queue = 'resolved')
                   AND (a.stream = of_stream AND a.severity = of_severity AND a.lead_rule = of_rule
                        AND k.sort_key > after) IS NOT FALSE
                   AND CASE queue WHEN 'unassigned' THEN (a.assignee::oid IN (SELECT r.oid FROM pg_roles r)) IS NOT TRUE
                                  WHEN 'overdue' THEN a.raised_at < now() - d.within
                                  ELSE true END
                 ORDER BY k.sort_key LIMIT max_rows) page,
               LATERAL (SELECT * FROM risk_alert.alerts w WHERE w.alert_id = page.alert_id LIMIT 1) v;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._queue_page(text, text, text, text, text, bigint[], int, text, bool, jsonb) IS
    'internal: this node''s part of alert_queue()';

CREATE FUNCTION risk_alert_internal._check_queue(queue text, severity text, search text) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF queue NOT IN ('open', 'mine', 'unassigned', 'overdue', 'resolved') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'queue is not known', DETAIL = format('It is "%s".', left(queue, 100)),
            HINT = 'Queues are: open, mine, unassigned, overdue, resolved.';
    ELSIF severity NOT IN ('low', 'medium', 'high', 'critical') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'severity is not known',
            DETAIL = format('It is "%s".', left(severity, 100)), HINT = 'Severities are: low, medium, high, critical.';
    ELSIF octet_length(search) > 10000 THEN
        RAISE program_limit_exceeded USING MESSAGE = 'search is too long',
            DETAIL = format('It has %s bytes; at most 10000 are possible.', octet_length(search)),
            HINT = 'Search for an alert id, an event key or an entity.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_queue(text, text, text) IS 'internal: checks the filters of a queue';

-- alert_queue() returns this type, since RETURNS TABLE cannot have a column with the name of an argument.
CREATE TYPE risk_alert_internal._queue_row AS (
    node text, alert_id bigint, stream text, severity text, score int, decision text, entity text, amount numeric,
    reason text, lead_rule text, events bigint, status text, assignee name, outcome text, event_time timestamptz,
    raised_at timestamptz, due_at timestamptz, cursor text);
COMMENT ON TYPE risk_alert_internal._queue_row IS 'internal: a row of alert_queue()';

CREATE FUNCTION risk_alert.alert_queue(queue text DEFAULT 'open', stream text DEFAULT NULL, severity text DEFAULT NULL,
                                       rule text DEFAULT NULL, search text DEFAULT NULL, after text DEFAULT NULL,
                                       max_rows int DEFAULT 50, cluster bool DEFAULT NULL, assignee text DEFAULT NULL,
                                       from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL,
                                       containing text DEFAULT NULL, max_scan int DEFAULT NULL,
                                       alert_ids bigint[] DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._queue_row
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 50
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_variable
DECLARE
    analyst text COLLATE "default" := current_user;     -- the collation of a name would rule out indexes
    others text[] := risk_alert_internal._readable_nodes(cluster);
    filters jsonb := risk_alert_internal._queue_filters(assignee, from_time, to_time, containing, alert_ids, max_scan);
    key bigint[];
    answers jsonb;
    page risk_alert_internal._queue_row[];
    alerts risk_alert_internal._item_alert[];
    missing int := COALESCE(max_rows, 50);
    added int;
BEGIN
    queue := COALESCE(queue, 'open');
    search := NULLIF(btrim(search), '');
    max_rows := COALESCE(max_rows, 50);
    PERFORM risk_alert_internal._check_queue(queue, severity, search);
    PERFORM risk_alert_internal._check_page(max_rows, NULL);
    -- Pass no filters if there is only max_scan, since these queues need no scan limit
    IF queue IN ('open', 'unassigned') AND search IS NULL AND filters - 'max_scan' = '{}' THEN
        filters := NULL;
    END IF;
    IF after !~ (CASE WHEN queue IN ('overdue', 'resolved') THEN '^-?[0-9]{1,16},-?[0-9]{1,18}$'
                      ELSE '^[1-4](,-?[0-9]{1,9}){2},-?[0-9]{1,16},[0-9]{1,18}$' END) THEN
        RAISE invalid_parameter_value USING MESSAGE = format('"after" is not a cursor of the queue %s', queue),
            DETAIL = format('It is "%s".', left(after, 100)),
            HINT = 'Take it from the last row of the page before; NULL gives the first page.';
    END IF;
    LOOP
        key := string_to_array(after, ',');
        SELECT jsonb_object_agg(n.node, n.result -> 'page'), COALESCE(array_agg(n.node), '{}')
          INTO answers, others
          FROM risk_alert_internal._gather(others, format(
                   'SELECT COALESCE(pg_catalog.jsonb_agg(p.*), ''[]'') AS page'
                   ' FROM risk_alert_internal._queue_page(%L, %L, %L, %L, %L, %L, %L, %L, true, %L) p',
                   queue, stream, severity, rule, search, key, max_rows, analyst, filters),
                   'alerts of node "%s" are missing') n;
        page := ARRAY(
            SELECT ROW(p.node, p.alert_id, p.stream, p.severity, p.score, p.decision, p.entity, p.amount, p.reason,
                       p.lead_rule, p.events, p.status, p.assignee, p.outcome, p.event_time, p.raised_at, p.due_at,
                       array_to_string(p.sort_key, ','))::risk_alert_internal._queue_row
              FROM (SELECT NULLIF(current_setting('risk_alert.node_name', true), '') AS node, l.*
                      FROM risk_alert_internal._queue_page(queue, stream, severity, rule, search, key, max_rows,
                                                           analyst, false, filters) l
                    UNION ALL
                    SELECT n.key, r.*
                      FROM jsonb_each(answers) n, jsonb_to_recordset(n.value) r (
                               alert_id bigint, stream text, severity text, score int, decision text, entity text,
                               amount numeric, reason text, lead_rule text, events bigint, status text, assignee name,
                               outcome text, event_time timestamptz, raised_at timestamptz, due_at timestamptz,
                               sort_key bigint[])) p
             ORDER BY p.sort_key);
        IF cardinality(page) > 0 AND (page[cardinality(page)]).alert_id IS NULL THEN
            RAISE WARNING 'not all alerts were searched' USING
                DETAIL = format('The search is limited to %s at a time, so more may match.', max_scan),
                HINT = 'Choose a shorter period in the queue, or search without the limit.';
        END IF;
        page := ARRAY(SELECT p FROM unnest(page[:max_rows]) p WHERE p.alert_id IS NOT NULL);
        alerts := ARRAY(SELECT risk_alert_internal._find_items(
                            ARRAY(SELECT p.alert_id FROM unnest(page) p),
                            ARRAY(SELECT unnest(others) INTERSECT SELECT p.node FROM unnest(page) p),
                            others, NULL, search, filters));
        RETURN QUERY
            WITH shown AS MATERIALIZED (        -- else the LIMIT leads to a nested loop
                SELECT p.*, i.* FROM unnest(page) WITH ORDINALITY p
                  LEFT JOIN (SELECT a.alert_id, risk_alert_internal._alert_amount(
                                        sum(a.amount) OVER w, (sum(a.events) OVER w)::bigint, a.stream, a.entity,
                                        (SELECT risk_alert_internal._currencies())),
                                    (sum(a.events) OVER w)::bigint, (min(a.assignee::text) OVER w)::name
                               FROM unnest(alerts) a WINDOW w AS (PARTITION BY a.item)
                            ) i (id, item_amount, item_events, item_assignee) ON i.id = p.alert_id
                 WHERE p.alert_id NOT IN (SELECT r.alert_id FROM risk_alert_internal._repeated_alerts(alerts) r
                                           WHERE r.queue = queue))
            SELECT p.node, p.alert_id, p.stream, p.severity, p.score, p.decision, p.entity,
                   CASE WHEN p.id IS NULL THEN p.amount ELSE p.item_amount END, p.reason, p.lead_rule,
                   COALESCE(p.item_events, p.events),
                   p.status, COALESCE(p.assignee, p.item_assignee), p.outcome, p.event_time, p.raised_at, p.due_at,
                   p.cursor
              FROM shown p ORDER BY p.ordinality LIMIT missing;
        GET DIAGNOSTICS added = ROW_COUNT;
        missing := missing - added;
        EXIT WHEN missing = 0 OR cardinality(page) < max_rows;
        after := (page[max_rows]).cursor;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert.alert_queue(text, text, text, text, text, text, int, bool, text, timestamptz, timestamptz,
                                           text, int, bigint[]) IS
    'returns a page of the alert queue open, mine, unassigned, overdue or resolved, from all nodes; the alerts of '
    'one burst at a shared entity are one row. `rule` is the lead rule, and `search` an alert id, event key or entity. '
    'The times are those of raising, `containing` is part of an entity, reason or note, and `max_scan` bounds the search. '
    'Pass the last row''s `cursor` as `after` for the next page. See doc/exact/alerts.md';
REVOKE ALL ON FUNCTION risk_alert.alert_queue(text, text, text, text, text, text, int, bool, text, timestamptz, timestamptz,
                                           text, int, bigint[]) FROM PUBLIC;

-- Counts this node's alerts by group and queue.  "alerts" is NULL if max_scan has cut the count of that group
-- short, or the counts of all groups if the row names no group.
CREATE FUNCTION risk_alert_internal._group_counts(search text, analyst text, for_other_node bool,
                                                  filters jsonb DEFAULT NULL)
    RETURNS TABLE (stream text, rule text, severity text, queue text, alerts bigint)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET enable_seqscan = off
    SET enable_bitmapscan = off
    SET jit = off
AS $$
#variable_conflict use_column
DECLARE
    me oid[] := risk_alert_internal._own_roles(analyst);
    first_id bigint := risk_alert_internal._first_id(for_other_node);
    max_scan int := filters ->> 'max_scan';
    matches bigint[] := risk_alert_internal._matching_alerts(false, search, filters);
    mine bigint[] := risk_alert_internal._matching_alerts(false, search, filters, COALESCE(me, '{}'));
BEGIN
    RETURN QUERY
        WITH counted AS (
            SELECT g.stream, g.lead_rule, g.severity, c.*, c.open >= max_scan AS is_cut
              FROM (SELECT g.*, now() - d.within AS due
                      FROM risk_alert_internal._alert_groups() g LEFT JOIN risk_alert.alert_deadline d USING (severity)
                     WHERE matches IS NULL OFFSET 0) g,
                   LATERAL (SELECT count(*) AS open, count(*) FILTER (WHERE a.raised_at < g.due) AS overdue,
                                   count(*) FILTER (WHERE a.assignee IS NOT NULL
                                                      AND a.assignee::oid IN (SELECT r.oid FROM pg_roles r)) AS assigned
                              FROM (SELECT a.raised_at, a.assignee FROM risk_alert.alert a
                                     WHERE a.status <> 'resolved' AND a.alert_id + 0 >= first_id
                                       AND (a.stream, a.lead_rule, a.severity) = (g.stream, g.lead_rule, g.severity)
                                     ORDER BY a.score + CASE a.decision WHEN 'deny' THEN 200 WHEN 'review' THEN 0
                                                                        ELSE -200 END DESC
                                     LIMIT max_scan) a) c
            UNION ALL
            SELECT a.stream, a.lead_rule, a.severity, count(*), count(*) FILTER (WHERE a.raised_at < now() - d.within),
                   count(*) FILTER (WHERE a.assignee::oid IN (SELECT r.oid FROM pg_roles r)), false
              FROM risk_alert.alert a LEFT JOIN risk_alert.alert_deadline d USING (severity)
             WHERE a.alert_id = ANY (matches) AND a.alert_id + 0 >= first_id
             GROUP BY 1, 2, 3
            UNION ALL
            SELECT NULL, NULL, NULL, 0, 0, 0, array_position(matches, NULL) > 0)
        SELECT c.stream, c.lead_rule, c.severity, q.name, n.alerts
          FROM counted c,
               LATERAL (VALUES ('open', c.open), ('unassigned', c.open - c.assigned), ('overdue', c.overdue)) q (name, alerts),
               LATERAL (SELECT q.alerts WHERE q.alerts > 0 UNION ALL SELECT NULL WHERE c.is_cut) n
         WHERE q.name <> 'overdue' OR EXISTS (SELECT FROM risk_alert.alert_deadline d WHERE (d.severity = c.severity) IS NOT FALSE)
        UNION ALL
        SELECT a.stream, a.lead_rule, a.severity, 'mine', count(*) FROM risk_alert.alert a
         WHERE a.alert_id = ANY (mine) AND a.alert_id + 0 >= first_id GROUP BY 1, 2, 3
        UNION ALL
        SELECT NULL, NULL, NULL, 'mine', NULL WHERE array_position(mine, NULL) > 0;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._group_counts(text, text, bool, jsonb) IS
    'internal: the number of this node''s unresolved alerts in each group and queue';

CREATE FUNCTION risk_alert.alert_counts(queue text DEFAULT 'open', stream text DEFAULT NULL, severity text DEFAULT NULL,
                                        rule text DEFAULT NULL, search text DEFAULT NULL, cluster bool DEFAULT NULL,
                                        assignee text DEFAULT NULL, from_time timestamptz DEFAULT NULL,
                                        to_time timestamptz DEFAULT NULL, containing text DEFAULT NULL,
                                        max_scan int DEFAULT NULL)
    RETURNS TABLE (facet text, value text, alerts bigint, exact bool)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 20
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_variable
DECLARE
    analyst text COLLATE "default" := current_user;
    filters jsonb := risk_alert_internal._queue_filters(assignee, from_time, to_time, containing, NULL, max_scan);
    nodes CONSTANT text[] := risk_alert_internal._readable_nodes(cluster);
BEGIN
    queue := COALESCE(queue, 'open');
    search := NULLIF(btrim(search), '');
    PERFORM risk_alert_internal._check_queue(queue, severity, search);
    RETURN QUERY
        WITH answer AS (
            SELECT * FROM risk_alert_internal._gather(nodes,
                format('SELECT COALESCE(pg_catalog.jsonb_agg(c.*), ''[]'') AS counts'
                       ' FROM risk_alert_internal._group_counts(%L, %L, true, %L) c',
                       search, analyst, filters),
                'alerts of node "%s" are missing')
        ), counted AS (
            SELECT * FROM risk_alert_internal._group_counts(search, analyst, false, filters)
            UNION ALL
            SELECT r.* FROM answer n,
                   jsonb_to_recordset(n.result -> 'counts')
                       r (stream text, rule text, severity text, queue text, alerts bigint)
            UNION ALL
            SELECT r.stream, r.rule, r.severity, r.queue, -1 FROM risk_alert_internal._repeated_alerts(ARRAY(
                       SELECT risk_alert_internal._find_items(NULL, NULL, ARRAY(SELECT n.node FROM answer n), NULL,
                                                              search, filters))) r
            UNION ALL
            SELECT NULL, NULL, NULL, unnest('{open,mine,unassigned,overdue}'::text[]), 0)
        SELECT f.facet, f.value, sum(c.alerts)::bigint,
               bool_and(c.alerts IS NOT NULL
                        AND c.queue NOT IN (SELECT u.queue FROM counted u WHERE u.alerts IS NULL AND u.stream IS NULL))
               AND (nodes <@ ARRAY(SELECT n.node FROM answer n)) IS NOT FALSE
          FROM counted c,
               LATERAL (VALUES ('queue', c.queue), ('stream', c.stream), ('severity', c.severity),
                               ('rule', c.rule)) f (facet, value)
         WHERE f.value IS NOT NULL
           AND ((f.facet = 'queue' OR c.queue = queue) AND (f.facet = 'stream' OR c.stream = stream)
                AND (f.facet = 'severity' OR c.severity = severity) AND (f.facet = 'rule' OR c.rule = rule)) IS NOT FALSE
         GROUP BY 1, 2 HAVING f.facet = 'queue' OR sum(c.alerts) > 0 ORDER BY 1, 3 DESC, 2;
END
$$;
COMMENT ON FUNCTION risk_alert.alert_counts(text, text, text, text, text, bool, text, timestamptz, timestamptz, text, int) IS
    'counts the unresolved alerts of all nodes by queue, stream, severity and lead rule, as the rows of '
    'alert_queue(). The filters are the same, and each facet applies all of them but its own. `exact` is false if '
    '`max_scan` has ended the count, or if a node is missing';
REVOKE ALL ON FUNCTION risk_alert.alert_counts(text, text, text, text, text, bool, text, timestamptz, timestamptz, text, int) FROM PUBLIC;
