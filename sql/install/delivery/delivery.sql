-- The outbox from which "risk-alert-console deliver" (the sender) sends webhooks, Slack messages and e-mail.
--
-- A sender declares its destinations, and then repeats three calls for each of them:
--
--   1. queue_deliveries() reads alerts_since(), adds a row to the outbox for each event that the destination's route
--      accepts, and moves the destination's cursor, all in one transaction.
--   2. lease_deliveries() reserves rows that are due, and returns the messages for them.
--   3. finish_deliveries() records what the receiver answered.
--
-- If a sender dies between 2 and 3, its lease expires and the rows are sent again.  A lease is a random value and not
-- a row's number, because a failover can give the same number to another row.  The calls keep no state in the session,
-- so they work through a transaction pooler, and they write nothing but a heartbeat while there is nothing to do.
--
-- The database has neither urls nor secrets, and the outbox has no values of customers: messages are built from
-- the alert when they are sent.  So forget() need not know these tables.
--
-- In a cluster, each node has the outbox for its own alerts, and the sender finds them by delivery_nodes().
-- Deliveries that may repeat an item (items.sql) are held back until _drop_repeats() has compared them with the others.
--
-- Locking: a function that waits for rows of the outbox locks their destination first.  lease_deliveries() skips
-- whatever is locked.  So any number of senders can serve a destination without a deadlock.

CREATE TABLE risk_alert.destination (
    destination_id  uuid PRIMARY KEY DEFAULT pg_catalog.gen_random_uuid(),
    name            text NOT NULL UNIQUE,
    kind            text NOT NULL CHECK (kind IN ('webhook', 'slack', 'email')),
    streams         text[],
    rules           text[],
    severities      text[],
    events          text[],
    urgent          text[] NOT NULL,
    group_wait      interval NOT NULL,
    group_interval  interval NOT NULL,
    retry_wait      interval NOT NULL,
    retry_for       interval,
    feed_cursor     text NOT NULL,
    sender_seen_at  timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    disabled        bool NOT NULL DEFAULT false,
    paused_until    timestamptz,
    last_message_at timestamptz,
    failures        bigint NOT NULL DEFAULT 0,
    delivered       bigint NOT NULL DEFAULT 0,
    last_success_at timestamptz,
    last_error      text,
    last_error_at   timestamptz,
    created_at      timestamptz NOT NULL DEFAULT pg_catalog.now(),
    recipient_refused bool NOT NULL DEFAULT false
);
COMMENT ON TABLE risk_alert.destination IS 'destinations that senders have declared; see view stat_deliveries';
COMMENT ON COLUMN risk_alert.destination.destination_id IS 'random, so that ids of messages differ between databases';
COMMENT ON COLUMN risk_alert.destination.name IS 'its name in the sender''s file';
COMMENT ON COLUMN risk_alert.destination.kind IS 'webhook, slack or email';
COMMENT ON COLUMN risk_alert.destination.streams IS 'streams whose alerts it gets; NULL: all';
COMMENT ON COLUMN risk_alert.destination.rules IS 'rules of which one must have fired; NULL: any';
COMMENT ON COLUMN risk_alert.destination.severities IS 'severities that it gets; NULL: all';
COMMENT ON COLUMN risk_alert.destination.events IS 'events that it gets; NULL: all, but verdicts only for webhooks';
COMMENT ON COLUMN risk_alert.destination.urgent IS 'severities that are sent first, and do not wait for a group';
COMMENT ON COLUMN risk_alert.destination.group_wait IS 'how long an alert waits for others to share its message';
COMMENT ON COLUMN risk_alert.destination.group_interval IS 'shortest time between two messages that are not urgent';
COMMENT ON COLUMN risk_alert.destination.retry_wait IS 'longest wait before the first retry';
COMMENT ON COLUMN risk_alert.destination.retry_for IS 'how long a delivery is retried; NULL: until it succeeds';
COMMENT ON COLUMN risk_alert.destination.feed_cursor IS 'cursor of alerts_since() up to which the outbox is filled';
COMMENT ON COLUMN risk_alert.destination.sender_seen_at IS 'when a sender last served it';
COMMENT ON COLUMN risk_alert.destination.disabled IS 'whether the receiver has answered 410 Gone';
COMMENT ON COLUMN risk_alert.destination.paused_until IS 'nothing is sent before this time';
COMMENT ON COLUMN risk_alert.destination.last_message_at IS 'when the last group was sent; NULL: do not wait';
COMMENT ON COLUMN risk_alert.destination.failures IS 'messages that have failed since the last success';
COMMENT ON COLUMN risk_alert.destination.delivered IS 'deliveries that have succeeded, including pruned ones';
COMMENT ON COLUMN risk_alert.destination.last_success_at IS 'when a message last succeeded';
COMMENT ON COLUMN risk_alert.destination.last_error IS 'why a message last failed';
COMMENT ON COLUMN risk_alert.destination.last_error_at IS 'when that was';
COMMENT ON COLUMN risk_alert.destination.created_at IS 'when it was first declared';
COMMENT ON COLUMN risk_alert.destination.recipient_refused IS
    'whether the last e-mail that was delivered had a recipient who was refused for good, or was given up';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.destination', '');

CREATE TABLE risk_alert.delivery (
    delivery_id     bigint GENERATED BY DEFAULT AS IDENTITY PRIMARY KEY,
    destination_id  uuid NOT NULL,
    alert_id        bigint NOT NULL,
    raised_at       timestamptz NOT NULL,
    happened_at     timestamptz NOT NULL,
    event           text NOT NULL,
    severity        text NOT NULL,
    decision        text NOT NULL,
    score           int NOT NULL,
    urgent          bool NOT NULL,
    status          text NOT NULL DEFAULT 'pending' CHECK (status IN ('pending', 'delivered', 'failed')),
    attempts        int NOT NULL DEFAULT 0,
    created_at      timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    next_attempt_at timestamptz NOT NULL,
    lease           uuid,
    leased_until    timestamptz,
    first_failed_at timestamptz,
    finished_at     timestamptz,
    last_error      text,
    compare_at      timestamptz,
    reached         text,
    change_id       bigint
);
CREATE INDEX delivery_due ON risk_alert.delivery (destination_id, urgent, next_attempt_at) WHERE status = 'pending';
CREATE INDEX delivery_lease ON risk_alert.delivery (lease) WHERE lease IS NOT NULL;
CREATE INDEX delivery_finished ON risk_alert.delivery (destination_id, status, finished_at) WHERE status <> 'pending';
CREATE INDEX delivery_held ON risk_alert.delivery (destination_id, compare_at) WHERE compare_at IS NOT NULL;
CREATE INDEX delivery_alert ON risk_alert.delivery (alert_id);
CREATE INDEX delivery_retried ON risk_alert.delivery (destination_id, first_failed_at)
    WHERE status = 'pending' AND first_failed_at IS NOT NULL;
CREATE INDEX delivery_partial ON risk_alert.delivery (destination_id, next_attempt_at)
    WHERE status = 'pending' AND reached IS NOT NULL;
COMMENT ON TABLE risk_alert.delivery IS
    'the outbox: one row for each event of an alert and destination; see view deliveries';
COMMENT ON COLUMN risk_alert.delivery.delivery_id IS 'number of the delivery';
COMMENT ON COLUMN risk_alert.delivery.destination_id IS 'where it goes';
COMMENT ON COLUMN risk_alert.delivery.alert_id IS 'the alert, which may have been deleted';
COMMENT ON COLUMN risk_alert.delivery.raised_at IS 'tells the alert from a later one that reuses its number';
COMMENT ON COLUMN risk_alert.delivery.happened_at IS 'when the event happened';
COMMENT ON COLUMN risk_alert.delivery.event IS 'raised, escalated, resolved, reopened, approved, denied or withdrawn';
COMMENT ON COLUMN risk_alert.delivery.severity IS 'the alert''s severity at that time';
COMMENT ON COLUMN risk_alert.delivery.decision IS 'its decision at that time';
COMMENT ON COLUMN risk_alert.delivery.score IS 'its score at that time';
COMMENT ON COLUMN risk_alert.delivery.urgent IS 'whether it is sent first, and without waiting for a group';
COMMENT ON COLUMN risk_alert.delivery.status IS 'pending, delivered or failed';
COMMENT ON COLUMN risk_alert.delivery.attempts IS 'how often it was leased';
COMMENT ON COLUMN risk_alert.delivery.created_at IS 'when it entered the outbox';
COMMENT ON COLUMN risk_alert.delivery.next_attempt_at IS 'when it is due';
COMMENT ON COLUMN risk_alert.delivery.lease IS 'identifies the message in which it is being sent';
COMMENT ON COLUMN risk_alert.delivery.leased_until IS 'when that message counts as lost';
COMMENT ON COLUMN risk_alert.delivery.first_failed_at IS 'when its first attempt failed';
COMMENT ON COLUMN risk_alert.delivery.finished_at IS 'when it was delivered or given up';
COMMENT ON COLUMN risk_alert.delivery.last_error IS 'why its last attempt failed';
COMMENT ON COLUMN risk_alert.delivery.compare_at IS 'when to compare it with other nodes; NULL: it can be sent';
COMMENT ON COLUMN risk_alert.delivery.reached IS 'recipients who have the e-mail, while it is retried for others';
COMMENT ON COLUMN risk_alert.delivery.change_id IS 'the line of the alert''s history that has the verdict, and so its payment';
COMMENT ON INDEX risk_alert.delivery_retried IS 'finds the delivery that has been failing longest';
COMMENT ON INDEX risk_alert.delivery_partial IS 'finds e-mail that only some of its recipients have';
COMMENT ON INDEX risk_alert.delivery_held IS 'finds the deliveries to compare with other nodes';
COMMENT ON INDEX risk_alert.delivery_alert IS 'finds the deliveries of an item';
COMMENT ON INDEX risk_alert.delivery_due IS 'finds what to send next';
COMMENT ON INDEX risk_alert.delivery_lease IS 'finds the deliveries of a message';
COMMENT ON INDEX risk_alert.delivery_finished IS 'finds failed deliveries, and those to prune';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.delivery', '');
SELECT pg_catalog.pg_extension_config_dump('risk_alert.delivery_delivery_id_seq', '');

CREATE VIEW risk_alert.stat_deliveries AS
    SELECT d.name AS destination, d.kind,
           CASE WHEN d.disabled THEN 'disabled'
                WHEN p.retried > 0 OR (d.failures > 0 AND f.failed > 0) OR d.recipient_refused THEN 'failing'
                ELSE 'ok' END AS state,
           p.pending, d.delivered, f.failed, p.oldest_pending, d.last_success_at, d.last_error, d.last_error_at,
           d.sender_seen_at
      FROM risk_alert.destination d
     CROSS JOIN LATERAL (
           SELECT pg_catalog.count(*) AS pending, pg_catalog.count(o.first_failed_at) AS retried,
                  pg_catalog.min(o.created_at) AS oldest_pending
             FROM risk_alert.delivery o WHERE o.destination_id = d.destination_id AND o.status = 'pending') p
     CROSS JOIN LATERAL (
           SELECT pg_catalog.count(*) AS failed
             FROM risk_alert.delivery o WHERE o.destination_id = d.destination_id AND o.status = 'failed') f;
COMMENT ON VIEW risk_alert.stat_deliveries IS 'state and backlog of each destination to which alerts are delivered';
COMMENT ON COLUMN risk_alert.stat_deliveries.destination IS 'name of the destination';
COMMENT ON COLUMN risk_alert.stat_deliveries.kind IS 'webhook, slack or email';
COMMENT ON COLUMN risk_alert.stat_deliveries.state IS
    'ok, failing (deliveries have failed and have not succeeded since, or a recipient is refused) or disabled (the '
    'receiver answered 410 Gone)';
COMMENT ON COLUMN risk_alert.stat_deliveries.pending IS 'deliveries that wait in the outbox';
COMMENT ON COLUMN risk_alert.stat_deliveries.delivered IS 'deliveries that have succeeded, in total';
COMMENT ON COLUMN risk_alert.stat_deliveries.failed IS 'deliveries that were given up in the last 30 days';
COMMENT ON COLUMN risk_alert.stat_deliveries.oldest_pending IS 'when the oldest pending delivery entered the outbox';
COMMENT ON COLUMN risk_alert.stat_deliveries.last_success_at IS 'when a message last succeeded';
COMMENT ON COLUMN risk_alert.stat_deliveries.last_error IS 'why a message last failed';
COMMENT ON COLUMN risk_alert.stat_deliveries.last_error_at IS 'when a message last failed';
COMMENT ON COLUMN risk_alert.stat_deliveries.sender_seen_at IS 'when a sender last reported; it does every 30 seconds';

CREATE VIEW risk_alert.deliveries AS
    SELECT o.delivery_id, d.name AS destination, o.alert_id, o.event, o.status, o.attempts, o.created_at,
           CASE WHEN o.status = 'pending' AND NOT d.disabled
                THEN GREATEST(o.next_attempt_at, o.leased_until, o.compare_at, d.paused_until,
                              CASE WHEN NOT o.urgent AND o.reached IS NULL
                                   THEN d.last_message_at + d.group_interval END)
           END AS next_attempt_at,
           o.last_error
      FROM risk_alert.delivery o
      JOIN risk_alert.destination d ON d.destination_id = o.destination_id;
COMMENT ON VIEW risk_alert.deliveries IS
    'the outbox: pending deliveries, those delivered in the last 7 days, and those given up in the last 30';
COMMENT ON COLUMN risk_alert.deliveries.delivery_id IS 'number of the delivery';
COMMENT ON COLUMN risk_alert.deliveries.destination IS 'name of the destination';
COMMENT ON COLUMN risk_alert.deliveries.alert_id IS 'the alert';
COMMENT ON COLUMN risk_alert.deliveries.event IS 'raised, escalated, resolved, reopened, approved, denied or withdrawn';
COMMENT ON COLUMN risk_alert.deliveries.status IS 'pending, delivered or failed';
COMMENT ON COLUMN risk_alert.deliveries.attempts IS 'attempts so far';
COMMENT ON COLUMN risk_alert.deliveries.created_at IS 'when it entered the outbox';
COMMENT ON COLUMN risk_alert.deliveries.next_attempt_at IS 'when it is due; NULL unless it is going to be sent';
COMMENT ON COLUMN risk_alert.deliveries.last_error IS 'why its last attempt failed';

CREATE FUNCTION risk_alert_internal._find_destination(wanted text, lock_row bool) RETURNS risk_alert.destination
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    d risk_alert.destination;
BEGIN
    IF lock_row THEN
        SELECT * INTO d FROM risk_alert.destination t WHERE t.name = wanted FOR UPDATE;
    ELSE
        SELECT * INTO d FROM risk_alert.destination t WHERE t.name = wanted;
    END IF;
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._not_null('destination', wanted);
        RAISE undefined_object USING
            MESSAGE = format('destination "%s" does not exist', wanted),
            HINT = 'View risk_alert.stat_deliveries lists the destinations.';
    END IF;
    RETURN d;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_destination(text, bool) IS
    'internal: the destination of a name, or an error';

-- Creates or updates the given destinations.  Others are kept: another sender may serve them, and a mistake in a
-- configuration file must not discard alerts.
--
-- A new destination starts at the present, so that it is not sent years of old alerts.  But a node may raise alerts
-- before the sender discovers it, so for such a node the sender passes "since" from delivery_nodes().
CREATE FUNCTION risk_alert.declare_destinations(destinations jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    n record;
    unknown record;
    start text;
BEGIN
    PERFORM risk_alert_internal._not_null('destinations', destinations::text);
    FOR n IN
        SELECT * FROM jsonb_to_recordset(destinations) j (
            name text, former_name text, kind text, streams text[], rules text[], severities text[], events text[],
            urgent text[], group_wait interval, group_interval interval, retry_wait interval, retry_for interval,
            since timestamptz)
         ORDER BY j.name
    LOOP
        UPDATE risk_alert.destination d SET name = n.name
         WHERE d.name = n.former_name AND NOT EXISTS (SELECT FROM risk_alert.destination t WHERE t.name = n.name);

        start := (SELECT LEAST(min(a.feed_position),
                               (SELECT min(p) FROM risk_alert_internal._open_positions() o, unnest(o.positions) p))
                    FROM risk_alert.alert a
                   WHERE a.raised_at >= n.since
                     AND NOT EXISTS (SELECT FROM risk_alert.destination t WHERE t.name = n.name)
                  HAVING count(*) > 0);
        INSERT INTO risk_alert.destination (name, kind, streams, rules, severities, events, urgent, group_wait,
                                            group_interval, retry_wait, retry_for, feed_cursor)
        VALUES (n.name, n.kind, n.streams, n.rules, n.severities, n.events, COALESCE(n.urgent, '{critical}'),
                COALESCE(n.group_wait, '0'), COALESCE(n.group_interval, '0'), COALESCE(n.retry_wait, '5 seconds'),
                n.retry_for, COALESCE(start, risk_alert.alerts_cursor()))
        ON CONFLICT (name) DO UPDATE
           SET kind = excluded.kind, streams = excluded.streams, rules = excluded.rules,
               severities = excluded.severities, events = excluded.events, urgent = excluded.urgent,
               group_wait = excluded.group_wait, group_interval = excluded.group_interval,
               retry_wait = excluded.retry_wait, retry_for = excluded.retry_for,
               sender_seen_at = excluded.sender_seen_at;
        PERFORM risk_alert_internal._audit_setting('destination ' || n.name, concat_ws('; ', n.kind,
            'streams ' || array_to_string(n.streams, ', '), 'rules ' || array_to_string(n.rules, ', '),
            'severities ' || array_to_string(n.severities, ', '), 'events ' || array_to_string(n.events, ', ')), true);

        FOR unknown IN
            SELECT 'stream' AS what, u.name FROM unnest(n.streams) u (name)
             WHERE NOT EXISTS (SELECT FROM risk_alert.stream s WHERE s.name = u.name)
             UNION ALL
            SELECT 'rule', u.name FROM unnest(n.rules) u (name)
             WHERE u.name <> 'protection' AND NOT EXISTS (SELECT FROM risk_alert.rule r WHERE r.name = u.name)
        LOOP
            RAISE WARNING USING ERRCODE = 'undefined_object',
                MESSAGE = format('the route of destination "%s" names %s "%s", which does not exist',
                                 n.name, unknown.what, unknown.name);
        END LOOP;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert.declare_destinations(jsonb) IS
    'for `risk-alert-console deliver`: creates or updates destinations and their routes';
REVOKE ALL ON FUNCTION risk_alert.declare_destinations(jsonb) FROM PUBLIC;

-- Lists the other nodes, with the addresses at which the sender logs in with its own password.  An address is given
-- only for servers of add_node() and Citus that a superuser owns.  Otherwise any administrator could create a server to
-- capture the password.
CREATE FUNCTION risk_alert.delivery_nodes(destination text)
    RETURNS TABLE (node text, host text, hostaddr text, port text, dbname text, since text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT n.name, a.options ->> 'host', a.options ->> 'hostaddr', COALESCE(a.options ->> 'port', '5432'),
           COALESCE(a.options ->> 'dbname', current_database()),
           (SELECT to_jsonb(GREATEST(d.created_at, now() - d.retry_for)) #>> '{}' FROM risk_alert.destination d
             WHERE d.name = destination)
      FROM unnest(risk_alert_internal._other_nodes(true)) n (name)
      LEFT JOIN (SELECT s.srvname, risk_alert_internal._options(s.srvoptions) AS options
                   FROM pg_foreign_server s JOIN pg_roles r ON r.oid = s.srvowner AND r.rolsuper
                  WHERE s.srvname = ANY (risk_alert_internal._other_nodes(NULL))) a ON a.srvname = n.name
     ORDER BY 1
$$;
COMMENT ON FUNCTION risk_alert.delivery_nodes(text) IS
    'for `risk-alert-console deliver`: returns the other nodes, the addresses of those from add_node() or Citus, and '
    'the time from which a destination gets their alerts';
REVOKE ALL ON FUNCTION risk_alert.delivery_nodes(text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._deliveries_of(destination text, alert_ids bigint[])
    RETURNS SETOF risk_alert.delivery
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT o.* FROM risk_alert.delivery o JOIN risk_alert.destination d USING (destination_id)
     WHERE d.name = destination AND o.alert_id = ANY (alert_ids)
       AND (o.status = 'delivered'
            OR (o.status = 'pending' AND NOT d.disabled AND d.sender_seen_at > now() - interval '1 minute'))
$$;
COMMENT ON FUNCTION risk_alert_internal._deliveries_of(text, bigint[]) IS
    'internal: the deliveries of these alerts that have succeeded, or that a sender is working on';

-- Drops or releases the deliveries that were held back as possible duplicates.  One is dropped only if another node has
-- delivered the same news about the same item.  It stays held while another node is about to deliver; if both are held,
-- the one queued first is released.  So if a node does not answer, the receiver gets a duplicate.
--
-- A resolution or a reopening is always sent if the receiver has heard of that very alert, or may have before the
-- outbox was pruned.  No lock is held while the other nodes are asked.
CREATE FUNCTION risk_alert_internal._drop_repeats(d risk_alert.destination) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
AS $$
DECLARE
    held risk_alert.delivery[] := ARRAY(SELECT o FROM risk_alert.delivery o
                                         WHERE o.destination_id = d.destination_id AND o.compare_at <= now()
                                         ORDER BY o.compare_at LIMIT 1000);
    alerts risk_alert_internal._item_alert[];
    theirs risk_alert.delivery[];
BEGIN
    IF cardinality(held) = 0 THEN
        RETURN;
    END IF;
    alerts := ARRAY(SELECT risk_alert_internal._find_items(ARRAY(SELECT h.alert_id FROM unnest(held) h), '{}',
                                                           risk_alert_internal._other_nodes(true), NULL));
    SELECT array_agg(r) INTO theirs
      FROM risk_alert_internal._gather(
               ARRAY(SELECT a.node FROM unnest(alerts) a EXCEPT SELECT risk_alert_internal._this_node()),
               format('SELECT * FROM risk_alert_internal._deliveries_of(%L, %L)', d.name,
                      ARRAY(SELECT a.alert_id FROM unnest(alerts) a)), NULL) n,
           jsonb_populate_record(NULL::risk_alert.delivery, n.result) r;

    PERFORM risk_alert_internal._find_destination(d.name, lock_row => true);
    WITH other AS MATERIALIZED (
        SELECT a.item, t.* FROM unnest(theirs) t JOIN unnest(alerts) a USING (alert_id)
    ), own AS MATERIALIZED (
        SELECT a.item, h.* FROM unnest(held) h JOIN unnest(alerts) a USING (alert_id)
    ), covered AS (
        SELECT h.delivery_id, bool_or(t.status = 'delivered') AS is_sent FROM own h JOIN other t USING (item)
         WHERE (t.compare_at IS NULL OR (t.created_at, t.alert_id) < (h.created_at, h.alert_id))
           AND CASE WHEN h.event IN ('resolved', 'reopened') THEN h.raised_at > now() - interval '7 days'
                    ELSE t.event IN ('raised', 'escalated') AND t.score >= h.score AND h.decision IN ('review', t.decision)
                         AND risk_alert_internal._severity_rank(t.severity)
                             <= risk_alert_internal._severity_rank(h.severity)
               END
         GROUP BY 1
    ), verdict AS MATERIALIZED (
        SELECT h.delivery_id,
               CASE WHEN e.is_announced THEN 'send' WHEN NOT e.is_announced OR NOT c.is_sent THEN 'hold'
                    WHEN c.is_sent THEN 'drop' ELSE 'send' END AS action
          FROM unnest(held) h LEFT JOIN covered c USING (delivery_id),
               LATERAL (SELECT bool_or(o.compare_at IS NULL) FROM risk_alert.delivery o
                         WHERE h.event IN ('resolved', 'reopened') AND o.alert_id = h.alert_id
                           AND o.destination_id = h.destination_id
                           AND (o.event IN ('raised', 'escalated', 'approved', 'denied', 'withdrawn')
                                OR o.delivery_id < h.delivery_id)) e (is_announced)
    ), dropped AS (
        DELETE FROM risk_alert.delivery o USING verdict v
         WHERE o.delivery_id = v.delivery_id AND v.action = 'drop' AND o.compare_at IS NOT NULL
    )
    UPDATE risk_alert.delivery o
       SET compare_at = CASE v.action WHEN 'hold' THEN now() + LEAST(now() - o.created_at, '10 seconds') END
      FROM verdict v WHERE o.delivery_id = v.delivery_id AND v.action <> 'drop' AND o.compare_at IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_repeats(risk_alert.destination) IS
    'internal: drops held deliveries that repeat those of other nodes, and releases the others';

-- Returns a destination's next events from alerts_since(), and whether its route accepts each.  Analysts' actions
-- on audit samples, which have the decision "approve", are in the feed too, but are never accepted.  An alert about
-- protection, a column or a list passes any route by rule: it may be the only sign that those rules no longer fire.
CREATE FUNCTION risk_alert_internal._destination_feed(d risk_alert.destination, max_rows int)
    RETURNS TABLE (alert_id bigint, raised_at timestamptz, happened_at timestamptz, event text, severity text,
                   decision text, score int, next_cursor text, change_id bigint, is_routed bool)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET jit = off
AS $$
BEGIN
    RETURN QUERY
        SELECT f.alert_id, a.raised_at, f.happened_at, f.event, f.severity, f.decision, f.score, f.next_cursor,
               (SELECT min(c.change_id) FROM risk_alert.alert_change c
                 WHERE f.event IN ('approved', 'denied', 'withdrawn')
                   AND (c.alert_id, c.action, c.changed_at, c.event_key) = (f.alert_id, f.event, f.happened_at, f.event_key)),
               f.event = ANY (COALESCE(d.events, CASE d.kind WHEN 'webhook' THEN '{approved,denied,withdrawn}'::text[] END
                                                 || '{raised,escalated,resolved,reopened}'::text[]))
               AND f.decision <> 'approve' AND (d.streams IS NULL OR f.stream = ANY (d.streams))
               AND (d.severities IS NULL OR f.severity = ANY (d.severities))
               AND (d.rules IS NULL OR d.rules && (a.rules || a.lead_rule)
                    OR a.rules = '{}' AND a.event_key IS NULL AND NOT EXISTS (
                        SELECT FROM risk_alert.rule r
                         WHERE (r.stream_id, r.name) = (a.stream_id, NULLIF(a.lead_rule, 'protection'))))
          FROM risk_alert.alerts_since(d.feed_cursor, max_rows, changes => true) f
         CROSS JOIN LATERAL (SELECT t.raised_at, t.rules, t.lead_rule, t.event_key, t.stream_id
                               FROM risk_alert.alert t WHERE t.alert_id = f.alert_id OFFSET 0) a;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._destination_feed(risk_alert.destination, int) IS
    'internal: what has happened since a destination''s cursor, and whether its route accepts it';

CREATE FUNCTION risk_alert.queue_deliveries(destination text) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_bitmapscan = off
    SET jit = off
AS $$
DECLARE
    batch CONSTANT int := 1000;
    d risk_alert.destination := risk_alert_internal._find_destination(destination, lock_row => false);
    rows_read int;
    new_cursor text;
BEGIN
    PERFORM risk_alert_internal._stand_in_for_worker();
    PERFORM risk_alert_internal._drop_repeats(d);
    IF d.sender_seen_at > clock_timestamp() - interval '30 seconds'
       AND NOT EXISTS (SELECT FROM risk_alert.alerts_since(d.feed_cursor, 1, changes => true)) THEN
        RETURN false;
    END IF;

    -- Read the cursor again under the lock: another sender may have moved it.  Held deliveries wait a moment, so that
    -- nodes which queue theirs at the same time see each other's.
    d := risk_alert_internal._find_destination(destination, lock_row => true);
    WITH feed AS MATERIALIZED (
        SELECT f.*, f.event <> 'resolved' AND f.severity = ANY (d.urgent) AS urgent
          FROM risk_alert_internal._destination_feed(d, batch) f
    ), queued AS (
        INSERT INTO risk_alert.delivery (destination_id, alert_id, raised_at, happened_at, event, severity, decision,
                                         score, change_id, urgent, next_attempt_at, compare_at)
        SELECT d.destination_id, f.alert_id, f.raised_at, f.happened_at, f.event, f.severity, f.decision, f.score,
               f.change_id, f.urgent, clock_timestamp() + CASE WHEN f.urgent THEN interval '0' ELSE d.group_wait END,
               CASE WHEN f.event IN ('approved', 'denied', 'withdrawn') THEN NULL
                    WHEN f.alert_id IN (SELECT s.alert_id FROM risk_alert_internal._shared_alerts(
                                            ARRAY(SELECT r.alert_id FROM feed r WHERE r.is_routed), NULL, NULL, NULL) s)
                    THEN clock_timestamp() + interval '400 ms' END
          FROM feed f WHERE f.is_routed
    )
    SELECT count(*), min(f.next_cursor) INTO rows_read, new_cursor FROM feed f;

    UPDATE risk_alert.destination t
       SET feed_cursor = COALESCE(new_cursor, t.feed_cursor), sender_seen_at = clock_timestamp()
     WHERE t.destination_id = d.destination_id;

    -- Prune old finished deliveries.  The limit is above what one call can add, so pruning keeps up.
    DELETE FROM risk_alert.delivery o
     WHERE o.delivery_id = ANY (ARRAY(
               SELECT old_row.delivery_id
                 FROM (VALUES ('delivered', interval '7 days'), ('failed', interval '30 days')) keep (status, age)
                CROSS JOIN LATERAL (
                      SELECT t.delivery_id FROM risk_alert.delivery t
                       WHERE t.destination_id = d.destination_id AND t.status <> 'pending'
                         AND t.status = keep.status AND t.finished_at < now() - keep.age
                       LIMIT 2 * batch) old_row));
    RETURN rows_read = batch;
END
$$;
COMMENT ON FUNCTION risk_alert.queue_deliveries(text) IS
    'for `risk-alert-console deliver`: adds new events to a destination''s outbox and prunes old deliveries; returns '
    'true if more events may be waiting';
REVOKE ALL ON FUNCTION risk_alert.queue_deliveries(text) FROM PUBLIC;

-- Locks pending deliveries of a destination, urgent ones first, and returns their ids.  Deliveries of deleted alerts
-- are dropped here, since nothing is left to send.  Alerts are deleted in bulk, so when one such delivery is found,
-- many are dropped at once.
CREATE FUNCTION risk_alert_internal._lock_deliveries(wanted uuid, due_by timestamptz, max_rows int, served text)
    RETURNS bigint[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    locked bigint[] := '{}';
    is_urgent bool;
    has_orphans bool := false;
BEGIN
    FOREACH is_urgent IN ARRAY '{true,false}'::bool[] LOOP
        SELECT locked || array_agg(o.delivery_id) FILTER (WHERE a.alert_id IS NOT NULL),
               has_orphans OR count(a.alert_id) < count(*)
          INTO locked, has_orphans
          FROM (SELECT t.delivery_id, t.alert_id, t.raised_at FROM risk_alert.delivery t
                 WHERE t.destination_id = wanted AND t.status = 'pending' AND t.urgent = is_urgent
                   AND t.compare_at IS NULL AND t.reached IS NOT DISTINCT FROM served
                   AND t.next_attempt_at <= due_by AND (t.leased_until IS NULL OR t.leased_until <= now())
                 ORDER BY t.next_attempt_at LIMIT max_rows - cardinality(locked) FOR UPDATE SKIP LOCKED) o
          LEFT JOIN LATERAL (SELECT t.alert_id FROM risk_alert.alert t
                              WHERE t.alert_id = o.alert_id AND t.raised_at = o.raised_at OFFSET 0) a ON true;
    END LOOP;

    IF has_orphans THEN
        DELETE FROM risk_alert.delivery o
         WHERE o.delivery_id = ANY (ARRAY(
                   SELECT t.delivery_id FROM risk_alert.delivery t
                    WHERE t.destination_id = wanted AND t.status = 'pending'
                      AND NOT EXISTS (SELECT FROM risk_alert.alert a
                                       WHERE a.alert_id = t.alert_id AND a.raised_at = t.raised_at OFFSET 0)
                    LIMIT 100000 FOR UPDATE SKIP LOCKED));
    END IF;
    RETURN locked;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_deliveries(uuid, timestamptz, int, text) IS
    'internal: locks pending deliveries that are not leased and have reached these recipients, urgent ones first';

-- Makes a text convertible to UTF-8.  A database in WIN1252, for example, can hold bytes that stand for no
-- character.  One such byte in a message would make every attempt to fetch it fail.
CREATE FUNCTION risk_alert_internal._convertible(content text) RETURNS text
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c text;
BEGIN
    IF getdatabaseencoding() IN ('UTF8', 'SQL_ASCII') THEN
        RETURN content;
    END IF;
    FOR c IN SELECT DISTINCT t FROM string_to_table(content, NULL) t WHERE t COLLATE "C" > chr(127) LOOP
        BEGIN
            PERFORM convert_to(c, 'UTF8');
        EXCEPTION WHEN untranslatable_character OR character_not_in_repertoire THEN
            content := replace(content, c, '?');
        END;
    END LOOP;
    RETURN content;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._convertible(text) IS
    'internal: the text with a question mark for each character that Unicode lacks';

-- Builds the webhook message of a delivery.  Its id is derived from the event, not random.  So the id stays the
-- same if a failover loses the outbox's latest rows and they are queued again, and it differs if a lost alert's
-- number is given to another alert.
CREATE FUNCTION risk_alert_internal._webhook_message(o risk_alert.delivery, with_values bool, console_url text)
    RETURNS TABLE (message_id text, payload text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    happened text := to_char(o.happened_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"');
    a risk_alert.alert;
    data jsonb;
BEGIN
    SELECT * INTO a FROM risk_alert.alert t WHERE t.alert_id = o.alert_id;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    data := jsonb_build_object(
        'alert_id', o.alert_id::text, 'database', current_database(),
        'node', NULLIF(current_setting('risk_alert.node_name', true), ''), 'stream', a.stream,
        'severity', o.severity, 'score', o.score, 'decision', o.decision, 'lead_rule', a.lead_rule, 'rules', a.rules,
        'url', console_url || '/alerts/' || o.alert_id);
    IF o.event = 'resolved' THEN
        data := data || jsonb_build_object('outcome', (
            SELECT c.outcome FROM risk_alert.alert_change c
             WHERE c.alert_id = o.alert_id AND c.action = 'resolved' AND c.changed_at = o.happened_at LIMIT 1));
    END IF;
    IF with_values THEN
        data := data || (SELECT jsonb_build_object('entity', v.entity, 'event_key', v.event_key,
                                                   'amount', v.alert_amount::text, 'reason', v.reason)
                           FROM risk_alert.alerts v WHERE v.alert_id = o.alert_id);
    END IF;

    -- send the payment's key even without with_values, since the receiver cannot apply a verdict without it
    IF o.event IN ('approved', 'denied', 'withdrawn') THEN
        data := data - '{amount,reason}'::text[] || (
            SELECT jsonb_build_object('event_key', min(c.event_key), 'timed_out', min(c.changed_by::text) IS NULL AND o.event <> 'withdrawn',
                                      'decision', CASE o.event WHEN 'approved' THEN 'approve' WHEN 'denied' THEN 'deny' ELSE o.decision END)
              FROM risk_alert.alert_change c
             WHERE (c.alert_id, c.action, c.changed_at) = (o.alert_id, o.event, o.happened_at) AND (c.change_id = o.change_id) IS NOT FALSE);
    END IF;

    message_id := 'msg_' || "left"(encode(sha256(convert_to(
        concat_ws(' ', o.destination_id, o.alert_id, o.event, happened, o.severity, o.decision, o.score, o.change_id),
        'UTF8')), 'hex'), 32);
    payload := jsonb_build_object('type', CASE WHEN o.event IN ('approved', 'denied', 'withdrawn') THEN 'review.' ELSE 'alert.' END || o.event,
                                  'timestamp', happened, 'data', data);
    RETURN NEXT;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._webhook_message(risk_alert.delivery, bool, text) IS
    'internal: the webhook-id and the payload of a delivery';

-- Builds one plain-text message for a leased group of deliveries: a title, the ten worst alerts, and a footer.  The
-- sender adds links and markup, and escapes the rest.  An alert with several deliveries in the group is shown once,
-- with the latest.
CREATE FUNCTION risk_alert_internal._group_message(wanted uuid, with_values bool)
    RETURNS TABLE (part text, alert_id bigint, heading text, content text)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH item AS MATERIALIZED (
        SELECT o.*, a.stream, a.lead_rule,
               row_number() OVER (ORDER BY o.urgent DESC, o.rank, array_position('{deny,review}'::text[], o.decision),
                                           o.score DESC, o.alert_id) AS n
          FROM (SELECT DISTINCT ON (t.alert_id) t.alert_id, t.event, t.severity, t.decision, t.score, t.urgent,
                       array_position('{critical,high,medium,low}'::text[], t.severity) AS rank
                  FROM risk_alert.delivery t WHERE t.lease = wanted
                 ORDER BY t.alert_id, t.happened_at DESC, t.delivery_id DESC) o
         CROSS JOIN LATERAL (SELECT t.stream, t.lead_rule FROM risk_alert.alert t
                              WHERE t.alert_id = o.alert_id OFFSET 0) a
    )
    SELECT p.part, p.alert_id, p.heading,
           CASE WHEN length(p.content) > 300 THEN rpad("left"(p.content, 297), 300, '.') ELSE p.content END
      FROM (SELECT 0, 'title', NULL::bigint, NULL,
                   format('%s %s in %s: %s', count(*), CASE count(*) WHEN 1 THEN 'alert' ELSE 'alerts' END,
                          CASE count(DISTINCT i.stream) WHEN 1 THEN min(i.stream)
                               ELSE count(DISTINCT i.stream) || ' streams' END,
                          (SELECT string_agg(s.alerts || ' ' || s.severity, ', ' ORDER BY s.rank)
                             FROM (SELECT severity, rank, count(*) AS alerts FROM item GROUP BY 1, 2) s))
              FROM item i HAVING count(*) > 0
             UNION ALL
            SELECT i.n, 'alert', i.alert_id, format('%s: %s, score %s, %s', i.event, i.severity, i.score, i.decision),
                   concat_ws(' | ', i.stream, i.lead_rule,
                             (SELECT NULLIF(concat_ws(' | ', v.entity, 'amount ' || v.alert_amount, v.reason), '')
                                FROM risk_alert.alerts v WHERE with_values AND v.alert_id = i.alert_id))
              FROM item i WHERE i.n <= 10
             UNION ALL
            SELECT 11, 'footer', NULL, NULL,
                   concat('Database ', current_database(),
                          ' on node ' || NULLIF(current_setting('risk_alert.node_name', true), ''), '.',
                          ' ' || sum(r.alerts) || ' more, by rule: '
                              || string_agg(r.lead_rule || ' ' || r.alerts, ', ' ORDER BY r.alerts DESC, r.lead_rule))
              FROM (SELECT lead_rule, count(*) AS alerts FROM item WHERE n > 10 GROUP BY 1) r
            HAVING EXISTS (SELECT FROM item)) p (n, part, alert_id, heading, content)
     ORDER BY p.n
$$;
COMMENT ON FUNCTION risk_alert_internal._group_message(uuid, bool) IS
    'internal: the parts of the Slack message or e-mail for the deliveries of a lease';

-- Is it time to send the destination's next group message?  Groups are group_interval apart, and urgent groups at
-- most a second, which is Slack's rate limit.
CREATE FUNCTION risk_alert_internal._group_is_due(d risk_alert.destination) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM (VALUES (true, LEAST(d.group_interval, interval '1 second')),
                            (false, d.group_interval)) g (urgent, gap)
         CROSS JOIN LATERAL (
               SELECT FROM risk_alert.delivery o
                WHERE o.destination_id = d.destination_id AND o.status = 'pending' AND o.urgent = g.urgent
                  AND o.compare_at IS NULL AND o.reached IS NULL
                  AND o.next_attempt_at <= now() AND (o.leased_until IS NULL OR o.leased_until <= now())
                LIMIT 1) due
         WHERE d.last_message_at IS NULL OR d.last_message_at + g.gap <= now());
END
$$;
COMMENT ON FUNCTION risk_alert_internal._group_is_due(risk_alert.destination) IS
    'internal: whether it is time for a Slack message or an e-mail';

-- Reserves due deliveries and returns their messages.  A webhook message is one row, with part = 'payload'.  A group
-- message is several consecutive rows with the same lease.  Its id is derived from its events, so that mail programs
-- recognize a repeated message.
--
-- Deliveries that some recipients already have form groups of their own, with a row whose part is 'reached'.  These
-- neither wait for group_interval nor make other groups wait.
CREATE FUNCTION risk_alert.lease_deliveries(destination text, max_messages int, lease_time interval,
                                            with_values bool DEFAULT false, console_url text DEFAULT NULL)
    RETURNS TABLE (lease uuid, message_id text, part text, alert_id bigint, heading text, content text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER ROWS 10
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_bitmapscan = off
    SET jit = off
AS $$
DECLARE
    max_group CONSTANT int := 20000;
    d risk_alert.destination := risk_alert_internal._find_destination(destination, lock_row => false);
    ids bigint[];
    group_lease uuid;
    group_id uuid;
    served text;
BEGIN
    IF (max_messages BETWEEN 1 AND 1000 AND lease_time > interval '0') IS NOT TRUE THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'max_messages must be from 1 to 1000, and lease_time must be positive';
    ELSIF d.disabled OR d.paused_until > now() THEN
        RETURN;
    END IF;

    IF d.kind = 'webhook' THEN
        ids := risk_alert_internal._lock_deliveries(d.destination_id, now(), max_messages, NULL);
        RETURN QUERY
            WITH leased AS (
                UPDATE risk_alert.delivery o
                   SET lease = gen_random_uuid(), leased_until = clock_timestamp() + lease_time,
                       attempts = o.attempts + 1
                 WHERE o.delivery_id = ANY (ids)
             RETURNING o AS delivery)
            SELECT (l.delivery).lease, m.message_id, 'payload', (l.delivery).alert_id, NULL::text,
                   risk_alert_internal._convertible(m.payload)
              FROM leased l, risk_alert_internal._webhook_message(l.delivery, with_values, console_url) m;
        RETURN;
    END IF;

    -- Ask again under the lock, since another sender may just have sent the group.
    FOR round IN 1..2 LOOP
        served := NULL;
        IF NOT risk_alert_internal._group_is_due(d) THEN
            SELECT o.reached INTO served FROM risk_alert.delivery o
             WHERE o.destination_id = d.destination_id AND o.status = 'pending' AND o.reached IS NOT NULL
               AND o.next_attempt_at <= now() AND (o.leased_until IS NULL OR o.leased_until <= now())
             ORDER BY o.next_attempt_at LIMIT 1;
            IF NOT FOUND THEN
                RETURN;
            END IF;
        END IF;
        EXIT WHEN round = 2;
        SELECT * INTO d FROM risk_alert.destination t WHERE t.destination_id = d.destination_id FOR UPDATE SKIP LOCKED;
        IF NOT FOUND THEN
            RETURN;
        END IF;
    END LOOP;

    -- Put all pending deliveries in the message, whether due or not.  If they exceed max_group, the next message
    -- follows at once.
    ids := risk_alert_internal._lock_deliveries(d.destination_id, 'infinity', max_group, served);
    IF ids = '{}' THEN
        RETURN;
    END IF;
    group_lease := gen_random_uuid();
    WITH leased AS (
        UPDATE risk_alert.delivery o
           SET lease = group_lease, leased_until = clock_timestamp() + lease_time, attempts = o.attempts + 1
         WHERE o.delivery_id = ANY (ids)
     RETURNING concat_ws(' ', o.alert_id, o.event, extract(epoch FROM o.happened_at)) COLLATE "C" AS event)
    SELECT "left"(encode(sha256(convert_to(d.destination_id || string_agg(l.event, ',' ORDER BY l.event), 'UTF8')),
                         'hex'), 32)::uuid
      INTO group_id FROM leased l;
    UPDATE risk_alert.destination t
       SET last_message_at = CASE WHEN cardinality(ids) < max_group THEN clock_timestamp() END
     WHERE t.destination_id = d.destination_id AND served IS NULL;
    RETURN QUERY
        SELECT group_lease, group_id::text, m.part, m.alert_id, m.heading, risk_alert_internal._convertible(m.content)
          FROM risk_alert_internal._group_message(group_lease, with_values) m;
    IF FOUND AND served IS NOT NULL THEN
        RETURN QUERY SELECT group_lease, group_id::text, 'reached', NULL::bigint, NULL::text, served;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert.lease_deliveries(text, int, interval, bool, text) IS
    'for `risk-alert-console deliver`: reserves deliveries that are due, and returns their messages';
REVOKE ALL ON FUNCTION risk_alert.lease_deliveries(text, int, interval, bool, text) FROM PUBLIC;

-- results is an array of {lease, outcome, error, retry_after, reached}.  The outcomes:
--
--   delivered     the receiver has accepted the message; an error names the recipients that it has refused for good
--   refused       it has not accepted this message; others may succeed
--   unavailable   it cannot be reached or is overloaded; after eight failures in a row the whole destination pauses,
--                 so that a large backlog is not tried row by row.  Slack and e-mail also pause after refusals,
--                 since each of their messages carries the whole backlog
--   gone          it has answered 410; the destination is disabled and keeps its backlog
--   interrupted   the sender is stopping; the deliveries are due again at once
--   sending       it still waits for the answer; the lease lasts for retry_after more seconds
--
-- With a failure, "reached" names the recipients who have the e-mail all the same.  Such a failure delays no other
-- message.
--
-- A result is ignored if its deliveries have been leased again.
CREATE FUNCTION risk_alert.finish_deliveries(destination text, results jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_bitmapscan = off
    SET jit = off
AS $$
DECLARE
    d risk_alert.destination := risk_alert_internal._find_destination(destination, lock_row => true);
    moment CONSTANT timestamptz := clock_timestamp();
    r record;
    finished bigint;
    most_attempts int;
    is_partial bool;
BEGIN
    FOR r IN
        SELECT j.lease, j.outcome, NULLIF("left"(j.error, 1000), '') AS error, j.reached,
               0.5 + random() / 2 AS jitter,
               CASE WHEN j.retry_after > 0
                    THEN moment + make_interval(secs => LEAST(j.retry_after, 86400)) END AS not_before
          FROM jsonb_to_recordset(results) j (lease uuid, outcome text, error text, retry_after bigint, reached text)
    LOOP
        IF r.outcome = 'delivered' THEN
            UPDATE risk_alert.delivery o
               SET status = 'delivered', finished_at = moment, lease = NULL, leased_until = NULL, reached = NULL,
                   last_error = CASE d.kind WHEN 'email' THEN r.error END
             WHERE o.lease = r.lease;
            GET DIAGNOSTICS finished = ROW_COUNT;
            d.delivered := d.delivered + finished;
            d.failures := 0;
            d.last_success_at := moment;
            d.recipient_refused := d.kind = 'email' AND r.error IS NOT NULL;
            IF d.recipient_refused THEN
                d.last_error := r.error;
                d.last_error_at := moment;
            END IF;
        ELSIF r.outcome = 'sending' THEN
            UPDATE risk_alert.delivery o SET leased_until = r.not_before WHERE o.lease = r.lease;
        ELSIF r.outcome = 'interrupted' THEN
            UPDATE risk_alert.delivery o SET lease = NULL, leased_until = NULL WHERE o.lease = r.lease;
            CONTINUE WHEN NOT FOUND;
            d.last_message_at := NULL;
        ELSIF r.outcome IN ('refused', 'unavailable', 'gone') THEN
            -- The wait before a retry doubles with each attempt, up to an hour.  A group uses the highest attempt
            -- count of its deliveries, or else a steady flow of new alerts would keep the wait short.  An urgent
            -- delivery uses its own count.
            SELECT max(o.attempts), COALESCE(r.reached, max(o.reached)) IS NOT NULL INTO most_attempts, is_partial
              FROM risk_alert.delivery o WHERE o.lease = r.lease;
            UPDATE risk_alert.delivery o
               SET lease = NULL, leased_until = NULL, last_error = r.error, reached = COALESCE(r.reached, o.reached),
                   first_failed_at = COALESCE(o.first_failed_at, moment),
                   next_attempt_at = moment + r.jitter * LEAST(
                       d.retry_wait * 2 ^ LEAST(CASE WHEN o.urgent THEN o.attempts ELSE most_attempts END - 1, 20),
                       interval '1 hour'),
                   status = CASE WHEN o.first_failed_at + d.retry_for <= moment THEN 'failed' ELSE 'pending' END,
                   finished_at = CASE WHEN o.first_failed_at + d.retry_for <= moment THEN moment END
             WHERE o.lease = r.lease;
            CONTINUE WHEN NOT FOUND;
            d.last_error := r.error;
            d.last_error_at := moment;
            d.recipient_refused := d.recipient_refused OR (is_partial AND EXISTS (
                SELECT FROM risk_alert.delivery o
                 WHERE o.destination_id = d.destination_id AND o.status <> 'pending' AND o.status = 'failed'
                   AND o.finished_at = moment));
            CONTINUE WHEN is_partial;
            d.failures := d.failures + 1;
            d.last_message_at := NULL;
            d.disabled := d.disabled OR r.outcome = 'gone';
            d.paused_until := GREATEST(d.paused_until, r.not_before,
                CASE WHEN (r.outcome = 'unavailable' OR d.kind <> 'webhook') AND d.failures >= 8
                     THEN moment + r.jitter * d.retry_wait END);
        ELSE
            RAISE invalid_parameter_value USING
                MESSAGE = format('unknown outcome "%s"', r.outcome),
                HINT = 'Use delivered, refused, unavailable, gone, interrupted or sending.';
        END IF;
    END LOOP;

    UPDATE risk_alert.destination t
       SET delivered = d.delivered, failures = d.failures, last_success_at = d.last_success_at,
           last_error = d.last_error, last_error_at = d.last_error_at, last_message_at = d.last_message_at,
           disabled = d.disabled, paused_until = d.paused_until, sender_seen_at = moment,
           recipient_refused = d.recipient_refused
     WHERE t.destination_id = d.destination_id;
END
$$;
COMMENT ON FUNCTION risk_alert.finish_deliveries(text, jsonb) IS
    'for `risk-alert-console deliver`: records the receiver''s answers to leased messages, and schedules retries';
REVOKE ALL ON FUNCTION risk_alert.finish_deliveries(text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.retry_deliveries(destination text) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    d risk_alert.destination := risk_alert_internal._find_destination(destination, lock_row => true);
    retried bigint;
BEGIN
    UPDATE risk_alert.destination t
       SET disabled = false, paused_until = NULL, last_message_at = NULL, failures = 0, recipient_refused = false
     WHERE t.destination_id = d.destination_id;
    UPDATE risk_alert.delivery o
       SET status = 'pending', next_attempt_at = LEAST(o.next_attempt_at, now()), first_failed_at = NULL,
           finished_at = NULL
     WHERE o.destination_id = d.destination_id AND (o.status = 'pending' OR o.status = 'failed');
    GET DIAGNOSTICS retried = ROW_COUNT;
    RETURN retried;
END
$$;
COMMENT ON FUNCTION risk_alert.retry_deliveries(text) IS
    'enables a destination again, and makes its failed and pending deliveries due now; returns their number';
REVOKE ALL ON FUNCTION risk_alert.retry_deliveries(text) FROM PUBLIC;

CREATE FUNCTION risk_alert.drop_destination(destination text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    d risk_alert.destination := risk_alert_internal._find_destination(destination, lock_row => true);
BEGIN
    DELETE FROM risk_alert.delivery o WHERE o.destination_id = d.destination_id;
    DELETE FROM risk_alert.destination t WHERE t.destination_id = d.destination_id;
    PERFORM risk_alert_internal._audit_setting('destination ' || d.name, NULL);
END
$$;
COMMENT ON FUNCTION risk_alert.drop_destination(text) IS
    'removes a destination and discards its deliveries; a sender whose file still has it declares it again';
REVOKE ALL ON FUNCTION risk_alert.drop_destination(text) FROM PUBLIC;
