-- Closing and reopening a case.
--
-- Other nodes commit their steps at once, so close_case() orders them such that a failure leaves the case open, and the
-- call can be repeated:
--
--  1. Read the case from all nodes, and compare it with what the caller has seen.
--  2. Each node checks that its alerts can be resolved.
--  3. Each node checks that again under a lock, resolves them, and holds them if the case is reported.
--  4. The home stores the alerts and the outcome.
--
-- An alert that is raised after step 1 is not in the case, and stays unresolved in the queue.

CREATE FUNCTION risk_alert_internal._refuse_changed_case(case_id bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE object_not_in_prerequisite_state USING MESSAGE = format('case %s has changed since it was shown', case_id),
        DETAIL = 'It has other alerts now, or one of them has changed. It was not closed.',
        HINT = 'Look at the case, and decide again.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_changed_case(bigint) IS
    'internal: the error for closing a case that is not as the caller saw it';

-- Checks and, unless only_check is set, resolves a case's alerts on this node.  It has a lock_timeout because no
-- node would detect a deadlock between callers on two nodes.
CREATE FUNCTION risk_alert_internal._close_case_alerts(wanted bigint, alerts jsonb, result text, take_over bool,
                                                       only_check bool, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '10s'
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    ids CONSTANT bigint[] := ARRAY(SELECT jsonb_array_elements(alerts) ->> 'alert_id');
    unresolved bigint[];
BEGIN
    IF result = 'reported' THEN
        LOCK TABLE risk_alert.legal_hold IN ROW EXCLUSIVE MODE;      -- before the alerts, as in forget()
    END IF;
    PERFORM risk_alert_internal._lock_alerts(ids);
    IF EXISTS (SELECT * FROM jsonb_to_recordset(alerts)
                             s (alert_id bigint, events bigint, score int, decision text, severity text, outcome text)
               EXCEPT SELECT a.alert_id, a.events, a.score, a.decision, a.severity, a.outcome
                        FROM risk_alert.alert a WHERE a.alert_id = ANY (ids)) THEN
        PERFORM risk_alert_internal._refuse_changed_case(wanted);
    END IF;
    unresolved := ARRAY(SELECT a.alert_id FROM risk_alert.alert a WHERE a.alert_id = ANY (ids) AND a.outcome IS NULL);
    PERFORM risk_alert_internal._check_assignees(unresolved, take_over IS TRUE, caller);
    IF only_check THEN
        RETURN;
    ELSIF result = 'reported' THEN
        PERFORM risk_alert_internal._hold_alerts(wanted, ids, caller);
        result := 'true_positive';
    END IF;
    PERFORM risk_alert_internal._end_snoozes(ids, caller) WHERE result = 'true_positive';
    PERFORM risk_alert_internal._close_alerts(unresolved, result, format('closed with case %s', wanted), caller);
    PERFORM risk_alert_internal._compare_with_clearances(a.alert_id, result)
       FROM risk_alert.alert a WHERE a.alert_id = ANY (ids) AND a.pairs IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._close_case_alerts(bigint, jsonb, text, bool, bool, bigint) IS
    'internal: steps 2 and 3 of close_case(), for this node''s alerts';

-- Stores the alerts and the outcome of a case on its home node.  "changes" is the number of history entries that
-- close_case() has read; if that has changed, the case is not closed.
CREATE FUNCTION risk_alert_internal._close_case(wanted bigint, alerts jsonb, result text, note text, changes int,
                                                ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF result = 'reported' THEN
        LOCK TABLE risk_alert.legal_hold IN ROW EXCLUSIVE MODE;
    END IF;
    PERFORM risk_alert_internal._refuse_closed(wanted, (risk_alert_internal._lock_case(wanted)).outcome);
    IF changes <> (SELECT count(*) FROM risk_alert.case_change h WHERE h.case_id = wanted) THEN
        PERFORM risk_alert_internal._refuse_changed_case(wanted);
    END IF;
    PERFORM risk_alert_internal._store_case_alerts(wanted, alerts);
    UPDATE risk_alert.case_file SET outcome = result, closed_at = clock_timestamp(), held = (result = 'reported')
     WHERE case_id = wanted;
    PERFORM risk_alert_internal._log_case(wanted, risk_alert_internal._caller(ticket), 'closed', result, note);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._close_case(bigint, jsonb, text, text, int, bigint) IS
    'internal: step 4 of close_case()';

CREATE FUNCTION risk_alert.close_case(case_id bigint, outcome text, note text DEFAULT NULL,
                                      take_over bool DEFAULT false, if_fingerprint text DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c jsonb;
    step record;
    ending jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('outcome', outcome), risk_alert_internal._check_length('note', note);
    IF outcome NOT IN ('true_positive', 'false_positive', 'inconclusive', 'reported') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'outcome is not known', DETAIL = format('It is "%s".', left(outcome, 100)),
            HINT = 'Outcomes are: true_positive, false_positive, inconclusive, reported.';
    END IF;
    c := risk_alert_internal._read_case(case_id, true);
    PERFORM risk_alert_internal._refuse_closed(case_id, c ->> 'outcome');
    IF if_fingerprint <> c ->> 'fingerprint' THEN
        PERFORM risk_alert_internal._refuse_changed_case(case_id);
    ELSIF take_over IS NOT TRUE AND c ->> 'assignee' NOT IN (
              SELECT pg_get_userbyid(unnest(risk_alert_internal._own_roles(current_user)))) THEN
        RAISE object_in_use USING MESSAGE = format('case %s is assigned to "%s"', case_id, c ->> 'assignee'),
            DETAIL = 'That analyst may be working on it.', HINT = 'To close it anyway, pass take_over => true.';
    END IF;
    PERFORM risk_alert_internal._refuse_others_cases(ARRAY(SELECT jsonb_array_elements(c -> 'alerts') ->> 'alert_id')::bigint[])
      WHERE take_over IS NOT TRUE;
    IF outcome IN ('true_positive', 'reported') THEN
        ending := risk_alert_internal._snoozes_to_end(
                      ARRAY(SELECT jsonb_array_elements(c -> 'alerts') ->> 'alert_id')::bigint[], true);
    END IF;
    FOR step IN SELECT only_check, a ->> 'node' AS node, jsonb_agg(a) AS alerts
                  FROM unnest('{true,false}'::bool[]) only_check, jsonb_array_elements(c -> 'alerts') a
                 GROUP BY 1, 2 ORDER BY 1 DESC, 2
    LOOP
        PERFORM risk_alert_internal._call_on(step.node, '_close_case_alerts', case_id::text, step.alerts::text, outcome,
                                             take_over::text, step.only_check::text);
    END LOOP;
    PERFORM risk_alert_internal._finish_snoozes(ending);
    PERFORM risk_alert_internal._call_on(c ->> 'node', '_close_case', case_id::text, c ->> 'alerts', outcome, note,
                                         jsonb_array_length(c -> 'history')::text);
END
$$;
COMMENT ON FUNCTION risk_alert.close_case(bigint, text, text, bool, text) IS
    'closes a case as true_positive, false_positive, inconclusive or reported, and resolves its unresolved alerts; '
    'reported puts a legal hold on it. Another analyst''s case or alert is refused without `take_over`. With '
    '`if_fingerprint` from case_details(), a case whose alerts have changed since is refused';
REVOKE ALL ON FUNCTION risk_alert.close_case(bigint, text, text, bool, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._reopen_case(wanted bigint, note text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c CONSTANT risk_alert.case_file := risk_alert_internal._lock_case(wanted);
BEGIN
    IF c.outcome IS NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('case %s is not closed', wanted);
    ELSIF c.held THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('case %s is under a legal hold', wanted),
            HINT = 'Open another case, or ask an administrator to lift the hold.';
    END IF;
    UPDATE risk_alert.case_file SET outcome = NULL, closed_at = NULL, open_since = clock_timestamp() WHERE case_id = wanted;
    PERFORM risk_alert_internal._log_case(wanted, risk_alert_internal._caller(ticket), 'reopened', NULL, note);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reopen_case(bigint, text, bigint) IS 'internal: see reopen_case()';

CREATE FUNCTION risk_alert.reopen_case(case_id bigint, note text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._call_on(risk_alert_internal._home_of_case(case_id), '_reopen_case', case_id::text, note)
$$;
COMMENT ON FUNCTION risk_alert.reopen_case(bigint, text) IS
    'reopens a closed case that is not under a legal hold; its alerts keep their outcomes';
REVOKE ALL ON FUNCTION risk_alert.reopen_case(bigint, text) FROM PUBLIC;
