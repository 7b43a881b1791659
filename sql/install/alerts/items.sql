-- Items: the alerts that several nodes have raised for one burst at a shared entity.
--
-- Each node deduplicates its own events, so a burst leaves an alert on every node that stores some of its rows.  These
-- are one item if a single server would have made one alert of them: they have the same stream, entity and lead rule,
-- their event times are less than "suppress" after the first one's, and they were open at the same time.
--
-- Items are not stored.  They are computed from the nodes that answer, so an alert is only ever represented by another
-- one that the caller has just seen.  Alerts with hits are items of their own, since they must not be resolved
-- unseen.

-- Returns the streams that span several nodes.  local_labels has the name of the distribution column if all alerts
-- of an entity with that column are on one node, which holds unless a feature looks the entity up by another column.
CREATE FUNCTION risk_alert_internal._spread_streams(OUT stream_id int, OUT suppress interval, OUT local_labels text[])
    RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT s.stream_id, s.suppress,
           ARRAY(SELECT unnest(ARRAY[d.name::text, quote_ident(d.name)])
                   FROM risk_alert_internal._distribution_column(s.relation) d (name)
                  WHERE d.name IS NOT NULL
                    AND NOT EXISTS (SELECT FROM risk_alert_internal._shared_features(s) f
                                     WHERE d.name = ANY (f.entity)))
      FROM risk_alert.stream s WHERE risk_alert_internal._is_spread(s)
$$;
COMMENT ON FUNCTION risk_alert_internal._spread_streams() IS
    'internal: the streams over several nodes, and the column names that make an entity local';

CREATE FUNCTION risk_alert_internal._involves_nodes(alert_id bigint) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF alert_id IS NULL OR risk_alert_internal._range_of(alert_id) < 0 OR risk_alert_internal._is_forwarded() THEN
        RETURN false;
    END IF;
    RETURN (SELECT risk_alert_internal._spans_nodes(a.stream) FROM risk_alert.alert a
             WHERE a.alert_id = _involves_nodes.alert_id) IS NOT FALSE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._involves_nodes(bigint) IS
    'internal: is this an alert of another node, or of a stream over several nodes?';

-- "item" is the id of the item's first alert.  Event times are in seconds, so that adding "suppress" cannot overflow.
CREATE TYPE risk_alert_internal._item_alert AS (
    item bigint, node text, alert_id bigint, stream text, lead_rule text, entity text, entity_hash bigint,
    severity text, score int, status text, outcome text, assignee name, events bigint, amount numeric,
    starts numeric, ends numeric, raised_at timestamptz, resolved_at timestamptz, due_at timestamptz,
    worst_key bigint[], is_mine bool, is_found bool);
COMMENT ON TYPE risk_alert_internal._item_alert IS 'internal: an alert that can be part of an item';

-- Returns the given alerts, or those with the stream, entity and lead rule of the "seeds", or else those among the
-- 10,000 worst.  Resolved alerts have no index on the hash of their entity, and are found by its text.
CREATE FUNCTION risk_alert_internal._shared_alerts(alert_ids bigint[], seeds jsonb, search text, analyst text,
                                                   filters jsonb DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._item_alert
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_bitmapscan = on
    SET jit = off
AS $$
DECLARE
    me oid[] := risk_alert_internal._own_roles(analyst);
    matches bigint[] := risk_alert_internal._matching_alerts(seeds -> 0 ->> 'outcome' IS NOT NULL, search, filters);
BEGIN
    IF seeds IS NOT NULL THEN
        alert_ids := ARRAY(
            SELECT f.alert_id
              FROM jsonb_to_recordset(seeds)
                   k (stream text, lead_rule text, entity text, entity_hash bigint, outcome text)
              JOIN risk_alert.stream s ON s.name = k.stream,
                   LATERAL (SELECT a.alert_id FROM risk_alert.alert a
                             WHERE k.outcome IS NULL AND a.status <> 'resolved' AND a.stream_id = s.stream_id
                               AND hashtextextended(a.entity, 0) = hashtextextended(k.entity, 0)
                               AND a.lead_rule || '' = k.lead_rule
                            UNION ALL
                            SELECT a.alert_id FROM risk_alert.alert a
                             WHERE a.status <> 'resolved' AND a.stream_id = s.stream_id
                               AND a.entity_hash = k.entity_hash AND a.lead_rule || '' = k.lead_rule
                            UNION ALL
                            SELECT a.alert_id FROM risk_alert.alert a
                             WHERE k.outcome IS NOT NULL AND a.entity = k.entity
                               AND (a.stream_id, a.lead_rule, a.outcome) = (s.stream_id, k.lead_rule, k.outcome)) f);
    ELSIF alert_ids IS NULL THEN
        alert_ids := risk_alert_internal._worst_alerts(NULL, NULL, NULL, false, NULL, 10000, 0);
    END IF;
    RETURN QUERY
        SELECT NULL::bigint, current_setting('risk_alert.node_name', true), a.alert_id, a.stream, a.lead_rule, a.entity,
               CASE WHEN a.outcome IS NULL THEN a.entity_hash END, a.severity, a.score, a.status, a.outcome, r.rolname,
               a.events, v.alert_amount, extract(epoch FROM a.event_time),
               extract(epoch FROM a.event_time) + extract(epoch FROM s.suppress), a.raised_at, v.resolved_at, v.due_at,
               risk_alert_internal._worst_key(a.severity, a.score, a.decision, a.magnitude, a.raised_at, a.alert_id),
               r.oid = ANY (me), matches IS NULL OR a.alert_id IN (SELECT unnest(matches))
          FROM risk_alert.alert a JOIN risk_alert_internal._spread_streams() s USING (stream_id)
          JOIN risk_alert.alerts v USING (alert_id) LEFT JOIN pg_roles r ON r.oid = a.assignee
         WHERE a.alert_id = ANY (alert_ids) AND risk_alert_internal._range_of(a.alert_id) >= 0 AND s.suppress > '0'
           AND a.entity IS NOT NULL AND a.event_key IS NOT NULL AND a.decision <> 'approve' AND a.pairs IS NULL
           AND NOT EXISTS (SELECT FROM unnest(s.local_labels) l WHERE strpos(', ' || a.entity, ', ' || l || '=') > 0);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._shared_alerts(bigint[], jsonb, text, text, jsonb) IS
    'internal: alerts of this node that can be part of an item';

-- Returns the alerts of all nodes that have the same entities as the given alerts, grouped into items.  It first
-- asks the nodes that hold the given alerts for their entities, and then all nodes for the alerts of these
-- entities.  "warning", if given, is the message for each node that fails in the second step.
CREATE FUNCTION risk_alert_internal._find_items(alert_ids bigint[], holders text[], others text[], warning text,
                                                search text DEFAULT NULL, filters jsonb DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._item_alert
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    question CONSTANT text := 'SELECT * FROM risk_alert_internal._shared_alerts(%L, %L, %L, %L, %L)';
    analyst text COLLATE "default" := current_user;
    seeds jsonb;
    a risk_alert_internal._item_alert;
    first risk_alert_internal._item_alert;
BEGIN
    IF others = '{}' OR NOT EXISTS (SELECT FROM risk_alert_internal._spread_streams() s WHERE s.suppress > '0') THEN
        RETURN;
    ELSIF alert_ids IS NOT NULL THEN
        SELECT jsonb_agg(k) INTO seeds
          FROM (SELECT s.stream, s.lead_rule, s.entity, s.entity_hash, s.outcome
                  FROM risk_alert_internal._shared_alerts(alert_ids, NULL, NULL, analyst) s
                UNION
                SELECT s.stream, s.lead_rule, s.entity, s.entity_hash, s.outcome
                  FROM risk_alert_internal._gather(
                           holders, format(question, alert_ids, NULL, NULL, analyst, NULL), NULL) n,
                       jsonb_populate_record(NULL::risk_alert_internal._item_alert, n.result) s) k;
        IF seeds IS NULL THEN
            RETURN;
        END IF;
    END IF;
    FOR a IN
        WITH u AS (
            SELECT * FROM risk_alert_internal._shared_alerts(NULL, seeds, search, analyst, filters)
            UNION ALL
            SELECT s.*
              FROM risk_alert_internal._gather(
                       others, format(question, NULL, seeds, search, analyst, filters), warning) n,
                   jsonb_populate_record(NULL::risk_alert_internal._item_alert, n.result) s)
        SELECT * FROM u
         ORDER BY u.stream, u.lead_rule, COALESCE(u.entity_hash::text, u.entity), u.outcome, u.starts, u.alert_id
    LOOP
        IF (a.stream, a.lead_rule, COALESCE(a.entity_hash::text, a.entity), a.outcome) IS DISTINCT FROM
           (first.stream, first.lead_rule, COALESCE(first.entity_hash::text, first.entity), first.outcome)
           OR a.starts >= first.ends OR a.raised_at > first.resolved_at OR first.raised_at > a.resolved_at THEN
            first := a;
        END IF;
        a.item := first.alert_id;
        RETURN NEXT a;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_items(bigint[], text[], text[], text, text, jsonb) IS
    'internal: the alerts of all nodes for the entities of these alerts, with their items; NULL: for the whole queue';

CREATE FUNCTION risk_alert_internal._items_of(alert_ids bigint[]) RETURNS risk_alert_internal._item_alert[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    holders text[] := ARRAY(SELECT risk_alert_internal._node_of_alert(min(i)) FROM unnest(alert_ids) i
                             WHERE risk_alert_internal._is_elsewhere(i) GROUP BY risk_alert_internal._range_of(i));
BEGIN
    RETURN ARRAY(
        WITH a AS (SELECT * FROM risk_alert_internal._find_items(
                                     alert_ids, holders, risk_alert_internal._other_nodes(true),
                                     'alerts that node "%s" has for this entity are left out'))
        SELECT ROW(a.*)::risk_alert_internal._item_alert FROM a
         WHERE a.item IN (SELECT n.item FROM a n WHERE n.alert_id = ANY (alert_ids)) ORDER BY a.raised_at, a.alert_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._items_of(bigint[]) IS
    'internal: all alerts of the items of these alerts, in the order in which they were raised';

-- Returns the alerts that each queue must hide, so that it shows an item only once.  The alert that stays is the
-- item's first one that belongs in that queue and matches the search.
CREATE FUNCTION risk_alert_internal._repeated_alerts(alerts risk_alert_internal._item_alert[])
    RETURNS TABLE (queue text, alert_id bigint, stream text, rule text, severity text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT p.name, p.alert_id, p.stream, p.lead_rule, p.severity
      FROM (SELECT q.name, a.*, row_number() OVER (PARTITION BY q.name, a.item ORDER BY q.key) AS place
              FROM (SELECT u.*, count(u.assignee) OVER (PARTITION BY u.item) > 0 AS is_taken FROM unnest(alerts) u) a,
                   LATERAL (VALUES ('open', true, a.worst_key), ('mine', a.is_mine, a.worst_key),
                                   ('unassigned', a.assignee IS NULL, a.worst_key),
                                   ('overdue', a.due_at < now(),
                                    ARRAY[(extract(epoch FROM a.due_at) * 1000000)::bigint, a.alert_id]),
                                   ('resolved', true,
                                    ARRAY[(extract(epoch FROM a.resolved_at) * -1000000)::bigint, -a.alert_id])
                           ) q (name, belongs, key)
             WHERE q.belongs AND a.is_found AND (q.name = 'resolved') = (a.status = 'resolved')) p
     WHERE p.place > 1 OR (p.name = 'unassigned' AND p.is_taken)
$$;
COMMENT ON FUNCTION risk_alert_internal._repeated_alerts(risk_alert_internal._item_alert[]) IS
    'internal: the alerts that each queue leaves out, because another alert stands for their item';

CREATE FUNCTION risk_alert.alert_item(alert_id bigint)
    RETURNS TABLE (node text, item_alert_id bigint, severity text, score int, events bigint, amount numeric,
                   status text, assignee name, outcome text, raised_at timestamptz)
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE ROWS 3
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT a.node, a.alert_id, a.severity, a.score, a.events, a.amount, a.status, a.assignee, a.outcome, a.raised_at
      FROM unnest(risk_alert_internal._items_of(ARRAY[$1])) a WHERE a.alert_id <> $1
$$;
COMMENT ON FUNCTION risk_alert.alert_item(bigint) IS
    'returns the other alerts that are one item of the queue with this one, because their nodes have raised them for '
    'the same burst at a shared entity';
REVOKE ALL ON FUNCTION risk_alert.alert_item(bigint) FROM PUBLIC;

-- Calls an internal function, whose last argument is a ticket, on the given nodes.  A node that fails causes only a
-- warning, because the others must still do their part.
CREATE FUNCTION risk_alert_internal._act_on_nodes(nodes text[], action text, arguments text[], warning text, hint text)
    RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF nodes = ARRAY[risk_alert_internal._this_node()] THEN
        RETURN risk_alert_internal._call_on(nodes[1], action, VARIADIC arguments);
    END IF;
    RETURN (SELECT jsonb_agg(n.result) #> '{0,value}' FROM risk_alert_internal._gather(nodes,
                format('SELECT risk_alert_internal._answer_analyst(%L, %L, %L) AS value',
                       current_user, action, arguments),
                warning, hint => hint) n);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._act_on_nodes(text[], text, text[], text, text) IS
    'internal: does a step of an analyst''s action on this node, or on other nodes, and returns a result of it';

CREATE FUNCTION risk_alert_internal._check_item_assignees(alerts risk_alert_internal._item_alert[], take_over bool)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._report_assignee(a.alert_id, a.assignee, count(*) OVER ())
       FROM unnest(alerts) a WHERE take_over IS NOT TRUE AND a.outcome IS NULL AND NOT a.is_mine LIMIT 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_item_assignees(risk_alert_internal._item_alert[], bool) IS
    'internal: _check_assignees() before any node has resolved a part of an item';

-- Applies an analyst's action to all alerts of an item.  Only the first alert's call can raise an error, so an error
-- means that nothing has changed.  The named alert goes first, unless the action does not apply to it: an alert that
-- has joined an assigned item has no assignee to remove, for example.
--
-- The arguments are passed as a row, so that they are converted to text here, independently of the caller's settings.
CREATE FUNCTION risk_alert_internal._act_on_item(action text, wanted bigint, argument_row record) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = 'iso_8601'
AS $$
DECLARE
    arguments text[] := ARRAY(SELECT a.value FROM json_each_text(to_json(argument_row)) a);
    whole risk_alert_internal._item_alert[] := CASE WHEN action NOT IN ('add_note', 'snooze')
                                                    THEN risk_alert_internal._items_of(ARRAY[wanted]) END;
    alerts risk_alert_internal._item_alert[] := ARRAY(
        SELECT a FROM unnest(whole) a
         WHERE CASE action WHEN 'acknowledge' THEN a.status = 'open' WHEN 'unassign' THEN a.assignee IS NOT NULL
                           ELSE true END
         ORDER BY a.alert_id <> wanted);
    first bigint := COALESCE((alerts[1]).alert_id, wanted);
    node text := CASE WHEN risk_alert_internal._is_elsewhere(first) THEN risk_alert_internal._node_of_alert(first) END;
    snoozes bool := action = 'snooze' OR (action = 'resolve' AND arguments[3] IS NOT NULL);
    ending jsonb;
BEGIN
    -- Do nothing if the whole item is in the wanted state: a program may call this for each of an item's alerts,
    -- although the first call has changed them all
    IF cardinality(whole) > 1 AND (
        SELECT bool_and(CASE action WHEN 'resolve' THEN a.outcome = arguments[1] WHEN 'reopen' THEN a.outcome IS NULL
                                    WHEN 'acknowledge' THEN a.status = 'acknowledged' END IS TRUE)
          FROM unnest(whole) a) THEN
        RETURN;
    END IF;
    IF action = 'resolve' AND cardinality(alerts) > 1 THEN
        PERFORM risk_alert_internal._check_item_assignees(alerts, arguments[4]::bool);
    END IF;
    IF action = 'resolve' AND arguments[1] = 'true_positive' THEN
        ending := risk_alert_internal._snoozes_to_end(first || ARRAY(SELECT a.alert_id FROM unnest(alerts) a), false);
    END IF;
    IF node IS NULL THEN
        EXECUTE risk_alert_internal._call_text('_' || action, first::text || arguments);
    ELSE
        PERFORM risk_alert_internal._call_as_analyst(node, action, first::text || arguments);
    END IF;

    IF action = 'resolve' THEN
        arguments[3] := NULL;       -- one snooze is enough
    END IF;
    PERFORM risk_alert_internal._act_on_nodes(ARRAY[a.node], '_' || action, a.alert_id::text || arguments,
                format('%s() has not changed alert %s of node "%%s"', action, a.alert_id),
                format('SELECT risk_alert.%s(%s)', action,
                       risk_alert_internal._literals(a.alert_id::text || arguments)))
       FROM unnest(alerts[2:]) a;
    PERFORM risk_alert_internal._finish_snoozes(ending);
    IF snoozes THEN
        PERFORM risk_alert_internal._spread_snooze(first, COALESCE(node, risk_alert_internal._this_node()));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._act_on_item(text, bigint, record) IS
    'internal: does what an analyst asks for with an alert of any node, and with the other alerts of its item';
