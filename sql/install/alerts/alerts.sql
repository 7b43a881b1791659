-- Alerts: the work of analysts.  Raising and folding is the worker's
-- (src/alerts/alert.c); what was done by whom is kept in alert_change.
--
--               acknowledge          assign
--         open ------------> acknowledged ------------> investigating
--          |  `----------------assign------------------^     |
--          '-----------------> resolved <--------------------'
--          ^                       |         resolve, from any of them
--          '-------reopen----------'
--
-- unassign leads from investigating back to open.

-- The alert, locked
CREATE FUNCTION risk_alert_internal._find_alert(wanted bigint) RETURNS risk_alert.alert
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    a risk_alert.alert;
BEGIN
    PERFORM risk_alert_internal._not_null('alert_id', wanted::text);
    SELECT * INTO a FROM risk_alert.alert WHERE alert_id = wanted FOR NO KEY UPDATE;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('alert %s does not exist', wanted);
    END IF;
    RETURN a;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_alert(bigint) IS 'internal: the alert of that number, locked';

CREATE FUNCTION risk_alert_internal._refuse_resolved(a risk_alert.alert) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF a.status = 'resolved' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = pg_catalog.format('alert %s is resolved', a.alert_id),
            DETAIL = pg_catalog.format('Its outcome is %s.', a.outcome),
            HINT = pg_catalog.format('SELECT risk_alert.reopen(%s)', a.alert_id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_resolved(risk_alert.alert) IS 'internal: refuses an alert that is resolved';

CREATE FUNCTION risk_alert_internal._notify_at_commit(payload text) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_notify_at_commit';
COMMENT ON FUNCTION risk_alert_internal._notify_at_commit(text) IS
    'internal: notifies the channel risk_alert_changes, unless the transaction is prepared';

CREATE FUNCTION risk_alert_internal._announce_change(alert_ids bigint[], action text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._notify_at_commit(json_build_object(
                'alert_id', i.id, 'stream', (SELECT a.stream FROM risk_alert.alert a WHERE a.alert_id = i.id),
                'event', action, 'by', pg_get_userbyid(caller))::text)
       FROM unnest(CASE WHEN cardinality(alert_ids) > 100 THEN '{NULL}' ELSE alert_ids END) i (id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._announce_change(bigint[], text, regrole) IS
    'internal: notifies listeners of an analyst''s action on each alert, or once if there are more than 100';

CREATE FUNCTION risk_alert_internal._acknowledge(wanted bigint, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    a risk_alert.alert := risk_alert_internal._find_alert(wanted);
BEGIN
    PERFORM risk_alert_internal._refuse_resolved(a);
    IF a.status <> 'open' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = pg_catalog.format('alert %s has been acknowledged already', a.alert_id),
            DETAIL = pg_catalog.format('Its status is %s.', a.status),
            HINT = pg_catalog.format('SELECT * FROM risk_alert.alert_history WHERE alert_id = %s', a.alert_id);
    END IF;
    UPDATE risk_alert.alert SET status = 'acknowledged' WHERE alert_id = a.alert_id;
    INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, old_status, new_status)
        VALUES (a.alert_id, pg_catalog.pg_get_userbyid(caller), 'acknowledged', a.status, 'acknowledged');
    PERFORM risk_alert_internal._announce_change(ARRAY[a.alert_id], 'acknowledged', caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._acknowledge(bigint, bigint) IS 'internal: see acknowledge()';

CREATE FUNCTION risk_alert.acknowledge(alert_id bigint) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN risk_alert_internal._involves_nodes(alert_id)
                THEN risk_alert_internal._act_on_item('acknowledge', alert_id, ROW())
                ELSE risk_alert_internal._acknowledge(alert_id, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.acknowledge(bigint) IS
    'marks an open alert as seen';
REVOKE ALL ON FUNCTION risk_alert.acknowledge(bigint) FROM PUBLIC;

-- The role of that name, if it can work on alerts
CREATE FUNCTION risk_alert_internal._find_analyst(role_name text) RETURNS regrole
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    analyst oid;
BEGIN
    SELECT r.oid INTO analyst FROM pg_catalog.pg_roles r WHERE r.rolname = role_name;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('role "%s" does not exist', role_name);
    ELSIF NOT pg_catalog.pg_has_role(analyst, 'risk_alert_analyst', 'MEMBER') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = pg_catalog.format('role "%s" cannot work on alerts', role_name),
            DETAIL = 'It is not a member of role risk_alert_analyst.',
            HINT = pg_catalog.format('GRANT risk_alert_analyst TO %I', role_name);
    END IF;
    RETURN analyst;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_analyst(text) IS 'internal: the role of that name, a member of risk_alert_analyst';

CREATE FUNCTION risk_alert_internal._give_alert(a risk_alert.alert, analyst regrole, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.alert SET status = 'investigating', assignee = analyst WHERE alert_id = a.alert_id;
    INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, old_status, new_status, assignee)
        VALUES (a.alert_id, pg_catalog.pg_get_userbyid(caller), 'assigned', a.status, 'investigating',
                pg_catalog.pg_get_userbyid(analyst));
    PERFORM risk_alert_internal._announce_change(ARRAY[a.alert_id], 'assigned', caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._give_alert(risk_alert.alert, regrole, regrole) IS
    'internal: assigns an alert, which is locked, to an analyst';

CREATE FUNCTION risk_alert_internal._assign(wanted bigint, assignee text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    a risk_alert.alert;
    analyst regrole;
BEGIN
    PERFORM risk_alert_internal._not_null('alert_id,assignee', wanted::text, assignee);
    analyst := risk_alert_internal._find_analyst(assignee);
    a := risk_alert_internal._find_alert(wanted);
    PERFORM risk_alert_internal._refuse_resolved(a);
    PERFORM risk_alert_internal._give_alert(a, analyst, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._assign(bigint, text, bigint) IS 'internal: see assign()';

CREATE FUNCTION risk_alert.assign(alert_id bigint, assignee text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN risk_alert_internal._involves_nodes(alert_id)
                THEN risk_alert_internal._act_on_item('assign', alert_id, ROW(assignee))
                ELSE risk_alert_internal._assign(alert_id, assignee, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.assign(bigint, text) IS
    'assigns an alert to a member of risk_alert_analyst for investigation';
REVOKE ALL ON FUNCTION risk_alert.assign(bigint, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._release_alert(a risk_alert.alert, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.alert SET status = 'open', assignee = NULL WHERE alert_id = a.alert_id;
    INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, old_status, new_status)
        VALUES (a.alert_id, pg_catalog.pg_get_userbyid(caller), 'unassigned', a.status, 'open');
    PERFORM risk_alert_internal._announce_change(ARRAY[a.alert_id], 'unassigned', caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._release_alert(risk_alert.alert, regrole) IS 'internal: takes a locked alert from its assignee';

CREATE FUNCTION risk_alert_internal._unassign(wanted bigint, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    a risk_alert.alert := risk_alert_internal._find_alert(wanted);
BEGIN
    PERFORM risk_alert_internal._refuse_resolved(a);
    IF a.assignee IS NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = pg_catalog.format('alert %s is assigned to nobody', a.alert_id),
            DETAIL = pg_catalog.format('Its status is %s.', a.status);
    END IF;
    PERFORM risk_alert_internal._release_alert(a, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._unassign(bigint, bigint) IS 'internal: see unassign()';

CREATE FUNCTION risk_alert.unassign(alert_id bigint) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN risk_alert_internal._involves_nodes(alert_id)
                THEN risk_alert_internal._act_on_item('unassign', alert_id, ROW())
                ELSE risk_alert_internal._unassign(alert_id, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.unassign(bigint) IS
    'removes an alert''s assignee; the alert is open again, so others can work on it';
REVOKE ALL ON FUNCTION risk_alert.unassign(bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._add_note(wanted bigint, remark text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    a risk_alert.alert;
BEGIN
    PERFORM risk_alert_internal._not_null('alert_id,note', wanted::text, remark);
    PERFORM risk_alert_internal._check_length('note', remark);
    a := risk_alert_internal._find_alert(wanted);
    IF remark !~ '[^[:space:]]' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = pg_catalog.format('note for alert %s is empty', a.alert_id);
    END IF;
    INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, note, old_status, new_status)
        VALUES (a.alert_id, pg_catalog.pg_get_userbyid(caller), 'noted', remark, a.status, a.status);
    PERFORM risk_alert_internal._announce_change(ARRAY[a.alert_id], 'noted', caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_note(bigint, text, bigint) IS 'internal: see add_note()';

CREATE FUNCTION risk_alert.add_note(alert_id bigint, note text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN risk_alert_internal._involves_nodes(alert_id)
                THEN risk_alert_internal._act_on_item('add_note', alert_id, ROW(note))
                ELSE risk_alert_internal._add_note(alert_id, note, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.add_note(bigint, text) IS 'adds a note to an alert''s history';
REVOKE ALL ON FUNCTION risk_alert.add_note(bigint, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._check_outcome(result text) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF result NOT IN ('true_positive', 'false_positive', 'inconclusive') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'outcome is not known',
            DETAIL = pg_catalog.format('It is "%s".', result),
            HINT = 'Outcomes are: true_positive, false_positive, inconclusive.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_outcome(text) IS
    'internal: refuses what is no outcome of an alert';

CREATE FUNCTION risk_alert_internal._report_assignee(alert_id bigint, assignee name, alerts bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE object_in_use USING MESSAGE = format('alert %s is assigned to "%s"', alert_id, assignee),
        DETAIL = CASE WHEN alerts > 1 THEN format('%s of these alerts are assigned to others.', alerts)
                      ELSE 'That analyst may be working on it.' END,
        HINT = 'To resolve it anyway, pass take_over => true.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_assignee(bigint, name, bigint) IS
    'internal: the error for resolving the alerts of other analysts';

CREATE FUNCTION risk_alert_internal._check_assignees(alert_ids bigint[], take_over bool, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
AS $$
BEGIN
    PERFORM risk_alert_internal._report_assignee(a.alert_id, r.rolname, count(*) OVER ())
       FROM risk_alert.alert a JOIN pg_roles r ON r.oid = a.assignee
      WHERE take_over IS NOT TRUE AND a.alert_id = ANY (alert_ids) AND r.oid <> caller
        AND (r.rolcanlogin OR NOT pg_has_role(caller, r.oid, 'MEMBER'))     -- a group's alert is that of its members
      ORDER BY a.alert_id LIMIT 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_assignees(bigint[], bool, regrole) IS
    'internal: refuses to resolve the alerts of other analysts';

CREATE FUNCTION risk_alert_internal._close_alerts(alert_ids bigint[], result text, remark text,
                                                  caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET enable_seqscan = off
    SET jit = off
AS $$
BEGIN
    IF result = 'true_positive' THEN
        PERFORM risk_alert_internal._end_snoozes(alert_ids, caller);
    END IF;
    INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, note, old_status, new_status,
                                         outcome)
        SELECT a.alert_id, pg_catalog.pg_get_userbyid(caller), 'resolved', remark, a.status,
               'resolved', result
          FROM risk_alert.alert a WHERE a.alert_id = ANY (alert_ids);
    UPDATE risk_alert.alert SET status = 'resolved', outcome = result
     WHERE alert_id = ANY (alert_ids);
    PERFORM risk_alert_internal._confirm_events(alert_ids, result = 'true_positive') WHERE result <> 'inconclusive';
    PERFORM risk_alert_internal._warn_of_reviews(alert_ids);
    PERFORM risk_alert_internal._announce_change(alert_ids, 'resolved', caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._close_alerts(bigint[], text, text, regrole) IS
    'internal: resolves alerts, which are locked and not resolved yet';

CREATE FUNCTION risk_alert_internal._lock_alerts(alert_ids bigint[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM FROM risk_alert.alert a WHERE a.alert_id = ANY (alert_ids) ORDER BY a.alert_id FOR NO KEY UPDATE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_alerts(bigint[]) IS 'internal: locks those of the alerts that this node has';

-- The lock keeps events from joining this node's alerts until they are resolved.  An item counts as a whole, as in
-- alert_queue(), since it is resolved as a whole.  The result is always false, so that a CASE goes on.
CREATE FUNCTION risk_alert_internal._refuse_grown(alert_ids bigint[], if_events bigint[]) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    items risk_alert_internal._item_alert[];
    seen record;
    present bigint;
BEGIN
    IF cardinality(if_events) <> COALESCE(cardinality(alert_ids), 0) THEN
        RAISE invalid_parameter_value USING MESSAGE = 'if_events must have one number for each alert';
    END IF;
    PERFORM risk_alert_internal._lock_alerts(alert_ids);
    IF EXISTS (SELECT FROM unnest(alert_ids) i WHERE risk_alert_internal._involves_nodes(i)) THEN
        items := risk_alert_internal._items_of(alert_ids);
    END IF;
    FOR seen IN SELECT * FROM unnest(alert_ids, if_events) u (id, events) LOOP
        present := COALESCE(
            (SELECT sum(a.events) FROM unnest(items) a JOIN unnest(items) named USING (item)
              WHERE named.alert_id = seen.id AND named.outcome IS NULL),
            (SELECT a.events FROM risk_alert.alerts a WHERE a.alert_id = seen.id AND a.outcome IS NULL));
        IF present IS NULL AND risk_alert_internal._is_elsewhere(seen.id) THEN
            SELECT d ->> 'events' INTO present FROM risk_alert.alert_details(seen.id) d WHERE d ->> 'outcome' IS NULL;
        END IF;
        IF present > seen.events THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = format('alert %s has grown since it was shown', seen.id),
                DETAIL = format('It has %s events now, not %s. Nothing was resolved.', present, seen.events),
                HINT = 'Look at the new events, and decide again.';
        END IF;
    END LOOP;
    RETURN false;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_grown(bigint[], bigint[]) IS
    'internal: refuses unresolved alerts that have more events than the caller has seen';

-- Always returns false, too.  A node that is down must not stop the work on other nodes' alerts, so its cases are skipped.
CREATE FUNCTION risk_alert_internal._refuse_others_cases(alert_ids bigint[]) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    query text;
    c jsonb;
BEGIN
    IF risk_alert_internal._is_forwarded() THEN
        RETURN false;
    END IF;
    query := format(
        'SELECT a.alert_id, c.case_id, c.assignee'
        ' FROM pg_catalog.jsonb_to_recordset(%L) a (alert_id bigint, stream text, entity text),'
        ' risk_alert_internal._cases_with(a.alert_id, a.stream, a.entity, NULL) c'
        ' WHERE c.outcome IS NULL AND c.assignee <> ALL (%L)',
        risk_alert_internal._query_alerts(alert_ids, 'SELECT alert_id, stream, entity FROM risk_alert.alerts WHERE outcome IS NULL'),
        ARRAY(SELECT pg_get_userbyid(unnest(risk_alert_internal._own_roles(current_user)))));
    EXECUTE format('SELECT to_jsonb(r) FROM (%s) r', query) INTO c;
    IF c IS NULL AND risk_alert_internal._first_id(true) <= ANY (alert_ids) THEN
        SELECT n.result INTO c
          FROM risk_alert_internal._gather(risk_alert_internal._readable_nodes(NULL),
                   query || ' AND LEAST(a.alert_id, c.case_id) >= ' || risk_alert_internal._first_id(true), NULL) n;
    END IF;
    IF c IS NOT NULL THEN
        RAISE object_in_use USING
            MESSAGE = format('alert %s is in case %s, which is assigned to "%s"', c -> 'alert_id', c -> 'case_id', c ->> 'assignee'),
            DETAIL = 'That analyst may be working on it.', HINT = 'To resolve it anyway, pass take_over => true.';
    END IF;
    RETURN false;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_others_cases(bigint[]) IS
    'internal: refuses unresolved alerts that are in an open case of another analyst';

CREATE FUNCTION risk_alert_internal._resolve(wanted bigint, result text, remark text, silence interval,
                                             take_over bool, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    a risk_alert.alert;
BEGIN
    PERFORM risk_alert_internal._not_null('alert_id,outcome', wanted::text, result);
    PERFORM risk_alert_internal._check_length('note', remark);
    a := risk_alert_internal._find_alert(wanted);
    PERFORM risk_alert_internal._refuse_resolved(a);
    PERFORM risk_alert_internal._check_outcome(result);
    IF silence IS NOT NULL AND result = 'true_positive' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'rules that have found a true positive are not snoozed',
            HINT = 'Resolve the alert without snooze.';
    END IF;
    PERFORM risk_alert_internal._check_assignees(ARRAY[a.alert_id], take_over, caller) WHERE a.assignee IS NOT NULL;
    PERFORM risk_alert_internal._close_alerts(ARRAY[a.alert_id], result, remark, caller);
    IF silence IS NOT NULL THEN
        PERFORM risk_alert_internal._silence(a, pg_catalog.clock_timestamp() + silence,
                                             COALESCE(remark, result), caller);
    END IF;
    IF a.pairs IS NOT NULL THEN
        PERFORM risk_alert_internal._compare_with_clearances(a.alert_id, result);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resolve(bigint, text, text, interval, bool, bigint) IS 'internal: see resolve()';

CREATE FUNCTION risk_alert.resolve(alert_id bigint, outcome text, note text DEFAULT NULL, snooze interval DEFAULT NULL,
                                   take_over bool DEFAULT NULL, if_events bigint DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN if_events IS NOT NULL AND risk_alert_internal._refuse_grown(ARRAY[alert_id], ARRAY[if_events])
                THEN NULL
                WHEN take_over IS NOT TRUE AND risk_alert_internal._refuse_others_cases(ARRAY[alert_id]) THEN NULL
                WHEN risk_alert_internal._involves_nodes(alert_id)
                THEN risk_alert_internal._act_on_item('resolve', alert_id, ROW(outcome, note, snooze, take_over))
                ELSE risk_alert_internal._resolve(alert_id, outcome, note, snooze, take_over,
                                                  risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.resolve(bigint, text, text, interval, bool, bigint) IS
    'closes an alert with the outcome true_positive, false_positive or inconclusive; with `snooze`, the alert''s '
    'rules raise no alerts for its entity for that long. Another analyst''s alert is refused without `take_over`. '
    'With `if_events`, an alert that has more events than that is refused';
REVOKE ALL ON FUNCTION risk_alert.resolve(bigint, text, text, interval, bool, bigint) FROM PUBLIC;

-- In the order of their numbers, so that two sessions that resolve the same alerts do not wait for
-- each other in a circle.  No array is as good as an empty one: array_agg() makes none of no rows.
CREATE FUNCTION risk_alert_internal._resolve_alerts(alert_ids bigint[], result text, remark text,
                                                    take_over bool, ticket bigint)
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    closing bigint[];
BEGIN
    PERFORM risk_alert_internal._not_null('outcome', result);
    PERFORM risk_alert_internal._check_length('note', remark);
    PERFORM risk_alert_internal._check_outcome(result);
    -- refuse what is NULL, or no alert's number
    PERFORM risk_alert_internal._find_alert(i.id) FROM pg_catalog.unnest(alert_ids) i (id)
      WHERE NOT EXISTS (SELECT FROM risk_alert.alert a WHERE a.alert_id = i.id);
    SELECT pg_catalog.array_agg(l.alert_id) FILTER (WHERE l.status <> 'resolved') INTO closing
      FROM (SELECT a.alert_id, a.status FROM risk_alert.alert a
             WHERE a.alert_id = ANY (_resolve_alerts.alert_ids)
             ORDER BY a.alert_id FOR NO KEY UPDATE) l;
    IF closing IS NOT NULL THEN
        PERFORM risk_alert_internal._check_assignees(closing, take_over, caller);
        PERFORM risk_alert_internal._close_alerts(closing, result, remark, caller);
    END IF;
    RETURN COALESCE(pg_catalog.cardinality(closing), 0);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._resolve_alerts(bigint[], text, text, bool, bigint) IS
    'internal: see resolve_alerts()';

CREATE FUNCTION risk_alert.resolve_alerts(alert_ids bigint[], outcome text, note text DEFAULT NULL,
                                          take_over bool DEFAULT NULL, if_events bigint[] DEFAULT NULL)
    RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN if_events IS NOT NULL AND risk_alert_internal._refuse_grown(alert_ids, if_events) THEN NULL
                WHEN take_over IS NOT TRUE AND risk_alert_internal._refuse_others_cases(alert_ids) THEN NULL
                WHEN EXISTS (SELECT FROM unnest(alert_ids) i WHERE risk_alert_internal._involves_nodes(i))
                THEN risk_alert_internal._resolve_on_nodes(alert_ids, outcome, note, take_over)
                ELSE risk_alert_internal._resolve_alerts(alert_ids, outcome, note, take_over,
                                                         risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.resolve_alerts(bigint[], text, text, bool, bigint[]) IS
    'closes those of the given alerts that are not resolved yet, and returns their number; `take_over` is as in '
    'resolve(), and so is `if_events`, which has one number for each alert';
REVOKE ALL ON FUNCTION risk_alert.resolve_alerts(bigint[], text, text, bool, bigint[]) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._reopen(wanted bigint, remark text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    a risk_alert.alert := risk_alert_internal._find_alert(wanted);
BEGIN
    PERFORM risk_alert_internal._check_length('note', remark);
    IF a.status <> 'resolved' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = pg_catalog.format('alert %s is not resolved', a.alert_id),
            DETAIL = pg_catalog.format('Its status is %s.', a.status);
    END IF;
    UPDATE risk_alert.alert SET status = 'open', outcome = NULL, assignee = NULL WHERE alert_id = a.alert_id;
    PERFORM risk_alert_internal._confirm_events(ARRAY[a.alert_id], NULL) WHERE a.outcome <> 'inconclusive';
    INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, note, old_status, new_status)
        VALUES (a.alert_id, pg_catalog.pg_get_userbyid(caller), 'reopened', remark, a.status, 'open');
    PERFORM risk_alert_internal._announce_change(ARRAY[a.alert_id], 'reopened', caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reopen(bigint, text, bigint) IS 'internal: see reopen()';

CREATE FUNCTION risk_alert.reopen(alert_id bigint, note text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN risk_alert_internal._involves_nodes(alert_id)
                THEN risk_alert_internal._act_on_item('reopen', alert_id, ROW(note))
                ELSE risk_alert_internal._reopen(alert_id, note, risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.reopen(bigint, text) IS
    'reopens a resolved alert, and clears its outcome and assignee';
REVOKE ALL ON FUNCTION risk_alert.reopen(bigint, text) FROM PUBLIC;
