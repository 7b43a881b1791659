-- Rules whose reviews need the approvals of two analysts.  _end_review() asks here before it approves a payment.

-- Within a change of a stream.  NULL keeps the number, which must still suit the rule.
CREATE FUNCTION risk_alert_internal._change_approvals(s risk_alert.stream, rule_name text, wanted int) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule := risk_alert_internal._find_rule(s, rule_name);
BEGIN
    r.approvals := NULLIF(COALESCE(wanted, r.approvals), 1);
    IF r.approvals <> 2 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'approvals must be 1 or 2', DETAIL = format('It is %s.', wanted);
    ELSIF r.approvals = 2 AND (COALESCE(r.decision <> 'review', r.points <= 0) OR r.wait IS NOT NULL) THEN
        RAISE invalid_parameter_value USING MESSAGE = format('rule "%s" holds no payment for two approvals', rule_name),
            DETAIL = 'That takes the decision review, or points without a decision, and no wait.',
            HINT = 'Give it decision => ''review'', or approvals => 1.';
    END IF;
    UPDATE risk_alert.rule t SET approvals = r.approvals WHERE t.rule_id = r.rule_id AND t.approvals IS DISTINCT FROM r.approvals;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_approvals(risk_alert.stream, text, int) IS
    'internal: changes how many approvals a rule''s reviews need';

-- A stored payment is also scored again, since its alert may be missing or older than its row.  A rule that cannot be
-- evaluated counts as fired.
CREATE FUNCTION risk_alert_internal._needs_two(s risk_alert.stream, r risk_alert.review) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    names CONSTANT text[] := ARRAY(SELECT t.name FROM risk_alert.rule t WHERE (t.stream_id, t.approvals) = (s.stream_id, 2));
    shown CONSTANT text[] := (SELECT e.rules FROM risk_alert.alert_event e
                               WHERE (e.stream_id, e.event_id, e.event_time, e.wait) = (r.stream_id, r.event_id, r.event_time, r.wait));
BEGIN
    IF r.first_revision = r.revision OR names && shown THEN
        RETURN true;
    ELSIF names = '{}' THEN
        RETURN false;
    ELSIF risk_alert_internal._is_refused(r.wait) THEN
        RETURN shown IS NULL;
    END IF;
    RETURN EXISTS (SELECT FROM risk_alert_internal._score_again(s.name, r.event_key, s.version, r.waiting_since, 0) n
                    WHERE n.obstacle IS NOT NULL OR names && (n.rules || n.unknown));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._needs_two(risk_alert.stream, risk_alert.review) IS
    'internal: whether a waiting payment needs two approvals';

-- Records the first approval of review "seen", and leaves the payment and its alert to other analysts.  Returns false if
-- this approval is the second, or the payment has changed or been decided meanwhile, which _end_review() reports.
CREATE FUNCTION risk_alert_internal._approve_first(s risk_alert.stream, seen risk_alert.review, analyst text, remark text) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := quote_ident(analyst);
    r risk_alert.review;
    a risk_alert.alert;
BEGIN
    -- lock the payment's row before its review
    PERFORM risk_alert_internal._write_verdict(s.name, seen.event_key, 'review') WHERE NOT risk_alert_internal._is_refused(seen.wait);
    SELECT * INTO r FROM risk_alert.review t WHERE (t.stream_id, t.event_id, t.generation) = (s.stream_id, seen.event_id, 0) FOR UPDATE;
    IF (r.state, r.revision) IS DISTINCT FROM ('waiting', seen.revision) THEN
        RETURN false;
    ELSIF r.first_revision = r.revision THEN
        IF r.first_approver = analyst OR r.first_login = session_user THEN
            RAISE insufficient_privilege USING MESSAGE = format('event "%s" needs the approval of a second analyst', left(r.event_key, 100)),
                DETAIL = format('Role "%s" has given the first, logged in as "%s".', r.first_approver, r.first_login),
                HINT = 'Ask another analyst, who logs in under another name.';
        END IF;
        RETURN false;
    END IF;
    UPDATE risk_alert.review t
       SET (first_approver, first_login, first_approved_at, first_revision, claimed_at) = (analyst, session_user, clock_timestamp(), t.revision, NULL)
     WHERE (t.stream_id, t.event_id, t.generation) = (s.stream_id, r.event_id, 0);
    FOR a IN SELECT t.* FROM risk_alert.alert t JOIN risk_alert.alert_event e USING (alert_id)
              WHERE (e.stream_id, e.event_id, e.event_time, e.wait) = (r.stream_id, r.event_id, r.event_time, r.wait) FOR NO KEY UPDATE OF t
    LOOP
        INSERT INTO risk_alert.alert_change (alert_id, changed_by, action, note, old_status, new_status)
            VALUES (a.alert_id, analyst, 'noted', concat_ws(': ', 'first of two approvals', remark), a.status, a.status);
        PERFORM risk_alert_internal._announce_change(ARRAY[a.alert_id], 'noted', caller);
        PERFORM risk_alert_internal._release_alert(a, caller) WHERE a.assignee::oid = caller AND a.status <> 'resolved';
    END LOOP;
    RAISE NOTICE 'event "%" now waits for the approval of a second analyst', left(r.event_key, 100);
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._approve_first(risk_alert.stream, risk_alert.review, text, text) IS
    'internal: records an approval if it is the first of two; refuses a second one by the same person';
