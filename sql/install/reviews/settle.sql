-- The work on waiting payments: taking one, skipping it, and settling it with one decision.
--
-- A claim is recorded in the payment's review.  It lapses after a quarter of an hour, or halfway to the deadline if
-- that is sooner, so that a colleague has time to decide if the analyst has left.  The payment's alert is assigned too,
-- which keeps next_alert() away from it.
--
-- "enable_sort = off" makes a query stop at the first match in an index, also in a table without statistics.

CREATE FUNCTION risk_alert_internal._review_holder(r risk_alert.review) RETURNS name
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(CASE WHEN r.claimed_at > since THEN r.claimed_by END, (
        SELECT o.rolname FROM risk_alert.alert a JOIN pg_roles o ON o.oid = a.assignee
         WHERE a.alert_id = (SELECT e.alert_id FROM risk_alert.alert_event e
                              WHERE (e.stream_id, e.event_id, e.event_time, e.wait) = (r.stream_id, r.event_id, r.event_time, r.wait))
           AND a.status <> 'resolved' AND o.rolcanlogin
           AND EXISTS (SELECT FROM risk_alert.alert_change c
                        WHERE c.alert_id = a.alert_id AND c.changed_by IS NOT NULL AND c.changed_at > since)))
      FROM risk_alert_internal._claims_since(r.deadline) since
$$;
COMMENT ON FUNCTION risk_alert_internal._review_holder(risk_alert.review) IS
    'internal: who has claimed a waiting payment, or has worked on its alert, unless that has lapsed';

CREATE FUNCTION risk_alert_internal._has_skipped(analyst name, r risk_alert.review) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (analyst = ANY (r.skipped_by) AND r.skipped_at > now() - interval '10 minutes'
            OR (r.first_approver, r.first_revision) = (analyst, r.revision)) IS TRUE
$$;
COMMENT ON FUNCTION risk_alert_internal._has_skipped(name, risk_alert.review) IS
    'internal: whether an analyst has just skipped a payment, or has given the first of its two approvals';

CREATE FUNCTION risk_alert_internal._skipped_alerts(analyst name) RETURNS bigint[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT e.alert_id FROM risk_alert.review r JOIN risk_alert.alert_event e USING (stream_id, event_id, event_time, wait)
                  WHERE r.state = 'waiting' AND num_nonnulls(r.skipped_at, r.first_revision) > 0
                    AND risk_alert_internal._has_skipped(analyst, r))
$$;
COMMENT ON FUNCTION risk_alert_internal._skipped_alerts(name) IS 'internal: the alerts of the payments that an analyst has just skipped';

-- Claims a review, which must be locked already, for "caller".  This also assigns its alert, if that is unassigned or
-- belongs to the previous claimant.
CREATE FUNCTION risk_alert_internal._take_review(r risk_alert.review, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.review t SET (claimed_by, claimed_at, claimed_revision) = (pg_get_userbyid(caller), clock_timestamp(), t.revision)
     WHERE (t.stream_id, t.event_id, t.generation) = (r.stream_id, r.event_id, 0);
    PERFORM risk_alert_internal._give_alert(f.a, caller, caller) FROM (
        SELECT a FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id)
         WHERE (e.stream_id, e.event_id, e.event_time, e.wait) = (r.stream_id, r.event_id, r.event_time, r.wait) AND a.status <> 'resolved'
           AND (a.assignee IS NULL OR a.assignee::oid <> caller AND pg_get_userbyid(a.assignee) = r.claimed_by)
           FOR NO KEY UPDATE OF a SKIP LOCKED) f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._take_review(risk_alert.review, regrole) IS 'internal: gives a waiting payment to the caller';

CREATE FUNCTION risk_alert_internal._next_review(stream_name text, ticket bigint) RETURNS SETOF risk_alert.reviews
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER ROWS 1
    SET search_path = pg_catalog, pg_temp
    SET jit = off
    SET enable_sort = off
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    me CONSTANT name := pg_get_userbyid(caller);
    of_stream CONSTANT int := (SELECT (risk_alert_internal._find_stream(stream_name)).stream_id WHERE stream_name IS NOT NULL);
    r risk_alert.review;
BEGIN
    -- FOR NO KEY UPDATE rechecks the conditions, so a review that somebody has claimed meanwhile is skipped
    SELECT * INTO r FROM risk_alert.review t
     WHERE t.state = 'waiting' AND (t.stream_id = of_stream) IS NOT FALSE
       AND NOT risk_alert_internal._has_skipped(me, t)
       AND (risk_alert_internal._review_holder(t) = me) IS NOT FALSE
     ORDER BY t.deadline LIMIT 1 FOR NO KEY UPDATE SKIP LOCKED;
    IF FOUND THEN
        PERFORM risk_alert_internal._take_review(r, caller);
        RETURN QUERY SELECT v.* FROM risk_alert_internal._own_reviews v JOIN risk_alert.stream s ON s.name = v.stream
                      WHERE (s.stream_id, v.event_key) = (r.stream_id, r.event_key);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._next_review(text, bigint) IS 'internal: see next_review()';

CREATE FUNCTION risk_alert_internal._next_deadline(stream_name text, analyst name) RETURNS timestamptz
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
    SET enable_sort = off
AS $$
    SELECT t.deadline FROM risk_alert.review t
     WHERE t.state = 'waiting' AND (stream_name IS NULL OR t.stream_id = (SELECT s.stream_id FROM risk_alert.stream s WHERE s.name = stream_name))
       AND NOT risk_alert_internal._has_skipped(analyst, t) AND (risk_alert_internal._review_holder(t) = analyst) IS NOT FALSE
     ORDER BY t.deadline LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._next_deadline(text, name) IS 'internal: the deadline of the payment that _next_review() would take';

CREATE FUNCTION risk_alert.next_review(stream text DEFAULT NULL) RETURNS SETOF risk_alert.reviews
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own CONSTANT text := risk_alert_internal._this_node();
    others CONSTANT text[] := CASE WHEN NOT risk_alert_internal._serves_node() THEN risk_alert_internal._readable_nodes(NULL) END;
    node text;
BEGIN
    FOR node IN
        SELECT g.node FROM risk_alert_internal._gather(own || others, format(
            'SELECT risk_alert_internal._next_deadline(%L, %L) AS deadline', stream, current_user), 'reviews of node "%s" are missing') g
         WHERE g.node = own OR g.result -> 'deadline' <> 'null' ORDER BY (g.result ->> 'deadline')::timestamptz
    LOOP
        IF node = own THEN
            RETURN QUERY SELECT * FROM risk_alert_internal._next_review(stream, risk_alert_internal._ticket());
        ELSE
            RETURN QUERY SELECT r.* FROM risk_alert_internal._call_as_analyst(node, '_next_review', ARRAY[stream]) a,
                                         jsonb_populate_record(NULL::risk_alert.reviews, a) r;
        END IF;
        EXIT WHEN FOUND;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert.next_review(text) IS
    'claims and returns the waiting payment with the earliest deadline on any node, among those that nobody else has '
    'claimed and the caller has not just skipped; returns no row if there is none';
REVOKE ALL ON FUNCTION risk_alert.next_review(text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._hold_review(stream_name text, key text, skips bool, ticket bigint) RETURNS name
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    me CONSTANT name := pg_get_userbyid(caller);
    of_stream CONSTANT int := (risk_alert_internal._find_stream(stream_name)).stream_id;
    r risk_alert.review;
    holder name;
BEGIN
    SELECT * INTO r FROM risk_alert.review t
     WHERE (t.stream_id, t.event_id, t.state) = (of_stream, risk_alert_internal._event_id(key), 'waiting') FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RETURN NULL;
    END IF;
    holder := risk_alert_internal._review_holder(r);
    IF skips THEN
        UPDATE risk_alert.review t
           SET (skipped_by, skipped_at, claimed_by) = (array_remove(t.skipped_by, me) || me, clock_timestamp(), NULLIF(t.claimed_by, me))
         WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, r.event_id, 0);
        PERFORM risk_alert_internal._release_alert(a, caller) FROM risk_alert_internal._own_reviews v JOIN risk_alert.alert a USING (alert_id)
          WHERE (v.stream, v.event_key) = (stream_name, key) AND a.assignee::oid = caller AND a.status <> 'resolved' FOR NO KEY UPDATE OF a;
    ELSIF (holder = me) IS NOT FALSE AND (r.first_approver, r.first_revision) IS DISTINCT FROM (me, r.revision) THEN
        PERFORM risk_alert_internal._take_review(r, caller);
    END IF;
    RETURN COALESCE(holder, me);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._hold_review(text, text, bool, bigint) IS 'internal: see claim_review() and skip_review()';

CREATE FUNCTION risk_alert.claim_review(stream text, event_key text) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._call_on(risk_alert_internal._node_of_review(stream, event_key), '_hold_review', stream, event_key, 'false')
           OPERATOR(pg_catalog.#>>) '{}';
COMMENT ON FUNCTION risk_alert.claim_review(text, text) IS
    'claims a waiting payment for a quarter of an hour or half its remaining time, unless somebody else has it. '
    'Returns the analyst who has it now, or NULL if it does not wait';
REVOKE ALL ON FUNCTION risk_alert.claim_review(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.skip_review(stream text, event_key text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT risk_alert_internal._call_on(risk_alert_internal._node_of_review(stream, event_key), '_hold_review', stream, event_key, 'true');
END;
COMMENT ON FUNCTION risk_alert.skip_review(text, text) IS
    'leaves a waiting payment to others; next_review() and next_alert() do not offer it to the caller for ten minutes';
REVOKE ALL ON FUNCTION risk_alert.skip_review(text, text) FROM PUBLIC;

-- Ends the caller's claim on one payment, or without a key on all.  Their alerts are given back too, unless a colleague
-- has assigned them.  "claimed_by" stays, for _check_revision().
CREATE FUNCTION risk_alert_internal._release_review(stream_name text, key text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
    SET enable_sort = off
    SET jit = off
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    me CONSTANT name := pg_get_userbyid(caller);
    of_stream CONSTANT int := (SELECT (risk_alert_internal._find_stream(stream_name)).stream_id WHERE stream_name IS NOT NULL);
    id CONSTANT text := risk_alert_internal._event_id(key);
BEGIN
    UPDATE risk_alert.review r SET claimed_at = NULL
     WHERE (r.state, r.claimed_by) = ('waiting', me) AND r.claimed_at IS NOT NULL
       AND (of_stream IS NULL OR r.stream_id = of_stream) AND (id IS NULL OR r.event_id = id);
    PERFORM risk_alert_internal._release_alert(a, caller) FROM risk_alert.alert a
      WHERE a.assignee::oid = caller AND a.status <> 'resolved'
        AND EXISTS (SELECT FROM risk_alert.alert_event e JOIN risk_alert.review r USING (stream_id, event_id, event_time, wait)
                     WHERE e.alert_id = a.alert_id AND r.state = 'waiting'
                       AND (of_stream IS NULL OR r.stream_id = of_stream) AND (id IS NULL OR r.event_id = id))
        AND me = (SELECT c.changed_by FROM risk_alert.alert_change c
                   WHERE (c.alert_id, c.action) = (a.alert_id, 'assigned') ORDER BY c.changed_at DESC LIMIT 1)
        FOR NO KEY UPDATE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._release_review(text, text, bigint) IS 'internal: release_review() on one node';

CREATE FUNCTION risk_alert.release_review(stream text DEFAULT NULL, event_key text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT risk_alert_internal._act_on_nodes(
        CASE WHEN event_key IS NOT NULL THEN ARRAY[risk_alert_internal._node_of_review(stream, event_key)]
             ELSE pg_catalog.array_prepend(risk_alert_internal._this_node(), risk_alert_internal._readable_nodes(NULL)) END,
        '_release_review', ARRAY[stream, event_key], 'your claims on node "%s" remain', NULL);
END;
COMMENT ON FUNCTION risk_alert.release_review(text, text) IS
    'ends the caller''s claim on a waiting payment without skipping it; without `event_key`, ends all of the caller''s claims';
REVOKE ALL ON FUNCTION risk_alert.release_review(text, text) FROM PUBLIC;

-- Resolves the alert of a payment that has been settled, once analysts have given a verdict on each of its events.  An
-- outcome applies to all events without a verdict, so only resolve() may close an alert that has one.  An alert of a
-- colleague, or in a colleague's case, stays open without "take_over".
CREATE FUNCTION risk_alert_internal._resolve_settled(wanted bigint, remark text, caller regrole, take_over bool DEFAULT false)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_sort = off
    SET jit = off
AS $$
DECLARE
    mine CONSTANT oid[] := risk_alert_internal._own_roles(pg_get_userbyid(caller));
    a risk_alert.alert;
BEGIN
    -- Lock the alert, so that if two analysts settle its last payments at once, the second sees the verdict of the
    -- first
    SELECT * INTO a FROM risk_alert.alert t WHERE t.alert_id = wanted AND t.status <> 'resolved' FOR NO KEY UPDATE;
    IF NOT FOUND OR take_over IS NOT TRUE AND EXISTS (
        SELECT FROM pg_roles o
         WHERE o.oid <> ALL (mine) AND (o.oid = a.assignee OR o.rolname IN (
                   SELECT c.assignee FROM risk_alert_internal._cases_with(wanted, a.stream, a.entity, NULL) c WHERE c.outcome IS NULL))) THEN
        RETURN;
    END IF;
    PERFORM FROM risk_alert_internal._judgements j WHERE j.alert_id = wanted AND j.verdict IS NULL ORDER BY j.replica_id LIMIT 1;
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._close_alerts(ARRAY[wanted], (
            SELECT CASE WHEN bool_or(j.is_fraud) THEN 'true_positive' ELSE 'false_positive' END
              FROM risk_alert_internal._judgements j WHERE j.alert_id = wanted), remark, caller);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resolve_settled(bigint, text, regrole, bool) IS
    'internal: resolves an alert by the verdicts on its payments';

-- Refuses a verdict that has just been given if the payment has changed since the analyst saw it.  That is revision "seen"
-- or else, for an approval, the one that the analyst has claimed.  Checking before the verdict would lock the review
-- before the payment's row, and could deadlock with an UPDATE.
CREATE FUNCTION risk_alert_internal._check_revision(stream_name text, key text, seen int, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r CONSTANT risk_alert.review := (
        SELECT t FROM risk_alert.review t
         WHERE (t.stream_id, t.event_id, t.generation)
               = ((risk_alert_internal._find_stream(stream_name)).stream_id, risk_alert_internal._event_id(key), 0));
BEGIN
    IF r.revision <> COALESCE(seen, CASE WHEN r.state <> 'denied' AND r.claimed_by = pg_get_userbyid(caller) THEN r.claimed_revision END) THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('event "%s" has changed since it was shown', left(key, 100)),
            DETAIL = 'It has another amount or party now. Nothing was decided.',
            HINT = CASE WHEN seen IS NOT NULL THEN 'Look at it again.'
                        ELSE format('SELECT risk_alert.claim_review(%L, %L) -- and look at it again', stream_name, key) END;
    END IF;
    UPDATE risk_alert.review t SET claimed_revision = NULL
     WHERE (t.stream_id, t.event_id) = (r.stream_id, r.event_id) AND t.claimed_revision IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_revision(text, text, int, regrole) IS
    'internal: refuses a verdict on a payment that has changed since the analyst saw it';

-- Gives a waiting payment its verdict.  Returns whether the verdict is new, the payment's alert, and the numbers of
-- the hits that the caller must clear.
CREATE FUNCTION risk_alert_internal._settle_review(stream_name text, key text, decision text, remark text, take_over bool, seen int,
                                                   ticket bigint, OUT changed bool, OUT alert_id bigint, OUT hits int[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    of_stream CONSTANT int := (risk_alert_internal._find_stream(stream_name)).stream_id;
    holder CONSTANT name := (SELECT risk_alert_internal._review_holder(r) FROM risk_alert.review r
                              WHERE (r.stream_id, r.event_id, r.state) = (of_stream, risk_alert_internal._event_id(key), 'waiting'));
    own_pairs text[];
BEGIN
    PERFORM risk_alert_internal._not_null('event_key,decision', key, decision), risk_alert_internal._check_length('note', remark);
    IF decision NOT IN ('approve', 'deny') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'decision must be approve or deny', DETAIL = format('It is "%s".', left(decision, 100));
    ELSIF holder <> pg_get_userbyid(caller) AND take_over IS NOT TRUE THEN
        RAISE object_in_use USING MESSAGE = format('"%s" is working on event "%s"', holder, left(key, 100)),
            HINT = format('SELECT risk_alert.settle_review(%L, %L, %L, take_over => true)', stream_name, key, decision);
    END IF;
    changed := risk_alert_internal._end_review(risk_alert_internal._find_stream(stream_name), key, decision, remark,
                                               pg_get_userbyid(caller)::text COLLATE "default");
    PERFORM risk_alert_internal._check_revision(stream_name, key, seen, caller) WHERE changed;
    SELECT e.alert_id, e.pairs INTO alert_id, own_pairs
      FROM risk_alert.review r JOIN risk_alert.alert_event e USING (stream_id, event_id, event_time, wait)
     WHERE (r.stream_id, r.event_id, r.generation) = (of_stream, risk_alert_internal._event_id(key), 0)
       AND r.state <> 'waiting';        -- the first of two approvals clears and resolves nothing
    IF changed AND decision = 'approve' AND own_pairs <> '{}' THEN
        IF (remark ~ '[^[:space:]]') IS NOT TRUE THEN
            RAISE invalid_parameter_value USING MESSAGE = format('approving event "%s" needs a note', left(key, 100)),
                DETAIL = 'It has a hit on a list, which the approval clears.',
                HINT = format('SELECT risk_alert.settle_review(%L, %L, ''approve'', ''what you have checked'')', stream_name, key);
        END IF;

        -- Choose the hits to clear.  The alert has the hits of all its payments, so they are cleared only once the
        -- other payments are approved too.  Embargo hits are left out, since they are lifted only by hand, and so are
        -- hits without an entity, which would be cleared for everybody.
        hits := ARRAY(
            SELECT h.n FROM risk_alert.alert a, jsonb_array_elements(a.hits) WITH ORDINALITY h (line, n)
             WHERE a.alert_id = _settle_review.alert_id AND num_nonnulls(h.line ->> 'version', h.line ->> 'entity') = 2
               AND h.line ->> 'entry' IS DISTINCT FROM 'embargo' AND NOT EXISTS (
                   SELECT FROM risk_alert.alert_event e LEFT JOIN risk_alert.review r USING (stream_id, event_id, event_time, wait)
                    WHERE e.alert_id = a.alert_id AND e.pairs <> '{}' AND (r.state = 'approved' AND r.decided_by IS NOT NULL) IS NOT TRUE
                      AND (r.state = 'denied' OR NOT e.pairs <@ own_pairs)));
    END IF;
    PERFORM risk_alert_internal._resolve_settled(alert_id, remark, caller, take_over) WHERE changed;
    UPDATE risk_alert.unfiled_verdict v SET resolves = true
     WHERE changed AND (v.stream_id, v.event_key) = (of_stream, key) AND v.decided_at >= statement_timestamp();
END
$$;
COMMENT ON FUNCTION risk_alert_internal._settle_review(text, text, text, text, bool, int, bigint) IS 'internal: settle_review() on the payment''s node';

CREATE FUNCTION risk_alert.settle_review(stream text, event_key text, decision text, note text DEFAULT NULL, take_over bool DEFAULT false,
                                         if_revision int DEFAULT NULL) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    settled CONSTANT jsonb := risk_alert_internal._call_on(risk_alert_internal._node_of_review(stream, event_key), '_settle_review',
                                                           stream, event_key, decision, note, take_over::text, if_revision::text);
BEGIN
    PERFORM risk_alert.clear_hits((settled ->> 'alert_id')::bigint, note, hit::int)
       FROM jsonb_array_elements(NULLIF(settled -> 'hits', 'null')) hit;
    RETURN (settled -> 'changed')::bool;
END
$$;
COMMENT ON FUNCTION risk_alert.settle_review(text, text, text, text, bool, int) IS
    'approves or denies a waiting payment, and resolves its alert once each event in it has a verdict. An approval '
    'also clears its sanctions hits. Returns false if the payment has that verdict already. See doc/exact/desk.md for '
    '`take_over` and `if_revision`';
REVOKE ALL ON FUNCTION risk_alert.settle_review(text, text, text, text, bool, int) FROM PUBLIC;
