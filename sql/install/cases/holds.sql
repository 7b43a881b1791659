-- Legal holds: a reported case and its alerts are neither erased nor deleted.
--
-- The hold on an alert is stored on the alert's node, so it works while the case's home is down.  Placing a hold takes
-- ROW EXCLUSIVE on table legal_hold, and forget() takes SHARE, so no hold appears while forget() runs.
--
-- An event that is scored again can move to a new alert, so a hold keeps a copy of its alert's events.

CREATE TABLE risk_alert.legal_hold (
    alert_id    bigint NOT NULL,
    case_id     bigint NOT NULL,
    held_at     timestamptz NOT NULL DEFAULT clock_timestamp(),
    held_by     name NOT NULL,
    events      bigint NOT NULL,
    amount      numeric,
    event_list  jsonb NOT NULL,
    PRIMARY KEY (alert_id, case_id)
);
COMMENT ON TABLE risk_alert.legal_hold IS 'alerts of reported cases; see view legal_holds';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.legal_hold', '');

CREATE VIEW risk_alert.legal_holds AS
    SELECT h.alert_id, h.case_id, h.held_at, h.held_by, h.event_list FROM risk_alert.legal_hold h;
COMMENT ON VIEW risk_alert.legal_holds IS 'the alerts of this node that are under a legal hold';
COMMENT ON COLUMN risk_alert.legal_holds.alert_id IS 'the alert';
COMMENT ON COLUMN risk_alert.legal_holds.case_id IS 'the reported case, which may be on another node';
COMMENT ON COLUMN risk_alert.legal_holds.held_at IS 'when the hold began';
COMMENT ON COLUMN risk_alert.legal_holds.held_by IS 'role that closed the case';
COMMENT ON COLUMN risk_alert.legal_holds.event_list IS 'the first 10,000 events that the alert had then';

CREATE FUNCTION risk_alert_internal._evidence_events(wanted bigint) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT to_jsonb(ARRAY(SELECT r FROM (
        SELECT e.event_key, e.event_time, e.event_amount, e.score, e.decision, array_to_string(e.rules, ', ') AS rules
          FROM risk_alert.alert_events e WHERE e.alert_id = wanted ORDER BY e.event_time, e.event_key LIMIT 10000) r))
$$;
COMMENT ON FUNCTION risk_alert_internal._evidence_events(bigint) IS 'internal: the first events of an alert';

-- Puts a case's legal hold on alerts.  The no-op UPDATE makes a concurrent purge fail if its snapshot is too old to
-- see the hold.
CREATE FUNCTION risk_alert_internal._hold_alerts(wanted bigint, ids bigint[], caller regrole) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    UPDATE risk_alert.alert a SET events = a.events WHERE a.alert_id = ANY (ids);
    INSERT INTO risk_alert.legal_hold (alert_id, case_id, held_by, events, amount, event_list)
        SELECT a.alert_id, wanted, pg_get_userbyid(caller), a.events, risk_alert_internal._money_moved(a.alert_id),
               risk_alert_internal._evidence_events(a.alert_id)
          FROM risk_alert.alert a WHERE a.alert_id = ANY (ids)
        ON CONFLICT (alert_id, case_id) DO UPDATE
           SET (events, amount, event_list) = (EXCLUDED.events, EXCLUDED.amount, EXCLUDED.event_list);
$$;
COMMENT ON FUNCTION risk_alert_internal._hold_alerts(bigint, bigint[], regrole) IS
    'internal: puts a case''s hold on alerts of this node';

CREATE FUNCTION risk_alert_internal._holds_on(alert bigint) RETURNS bigint[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(h.case_id ORDER BY h.case_id) FROM risk_alert.legal_hold h WHERE h.alert_id = alert
$$;
COMMENT ON FUNCTION risk_alert_internal._holds_on(bigint) IS
    'internal: the cases that hold an alert; NULL if none does';

-- Trigger that protects rows under a legal hold.  TRUNCATE fails, but DELETE skips a held row, because an error
-- would keep a periodic purge from deleting all the others.
CREATE FUNCTION risk_alert_internal._respect_holds() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    holder bigint;
BEGIN
    IF TG_OP = 'TRUNCATE' THEN
        PERFORM risk_alert_internal._check_snapshot('the legal holds', $q$SELECT count(*) FROM risk_alert.legal_hold WHERE $1$q$, true);
        SELECT h.case_id INTO holder FROM risk_alert.legal_hold h
         UNION ALL SELECT c.case_id FROM risk_alert.case_file c WHERE c.held LIMIT 1;
        IF FOUND THEN
            RAISE object_not_in_prerequisite_state USING MESSAGE = format('case %s is under a legal hold', holder),
                HINT = 'Use DELETE, which skips the rows that are held.';
        ELSIF TG_TABLE_NAME = 'case_file' THEN
            DELETE FROM risk_alert.case_alert;
            DELETE FROM risk_alert.case_subject;
            DELETE FROM risk_alert.case_change;
        END IF;
    ELSIF TG_TABLE_NAME = 'alert' THEN
        SELECT h.case_id INTO holder FROM risk_alert.legal_hold h WHERE h.alert_id = OLD.alert_id;
        IF FOUND THEN
            RAISE NOTICE 'alert % is kept: case % is under a legal hold', OLD.alert_id, holder;
            RETURN NULL;
        END IF;
    ELSIF OLD.held THEN
        RAISE NOTICE 'case % is kept: it is under a legal hold', OLD.case_id;
        RETURN NULL;
    ELSE
        DELETE FROM risk_alert.case_alert m WHERE m.case_id = OLD.case_id;
        DELETE FROM risk_alert.case_subject s WHERE s.case_id = OLD.case_id;
        DELETE FROM risk_alert.case_change h WHERE h.case_id = OLD.case_id;
    END IF;
    RETURN OLD;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._respect_holds() IS
    'internal: trigger function that keeps held alerts and cases, and deletes what belongs to other cases';

CREATE TRIGGER keep_held BEFORE DELETE ON risk_alert.alert
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._respect_holds();
CREATE TRIGGER keep_held BEFORE DELETE ON risk_alert.case_file
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._respect_holds();
CREATE TRIGGER refuse_held BEFORE TRUNCATE ON risk_alert.alert
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._respect_holds();
CREATE TRIGGER refuse_held BEFORE TRUNCATE ON risk_alert.case_file
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._respect_holds();
COMMENT ON TRIGGER keep_held ON risk_alert.alert IS 'skips alerts under a legal hold';
COMMENT ON TRIGGER keep_held ON risk_alert.case_file IS 'skips cases under a legal hold, and deletes the history of others';
COMMENT ON TRIGGER refuse_held ON risk_alert.alert IS 'refuses TRUNCATE during a legal hold';
COMMENT ON TRIGGER refuse_held ON risk_alert.case_file IS 'refuses TRUNCATE during a legal hold';

-- Lifts a case's holds on this node.  Each node logs that itself, since its part commits even if the caller rolls
-- back.
CREATE FUNCTION risk_alert_internal._lift_hold(wanted bigint, reason text, ticket bigint) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    DELETE FROM risk_alert.legal_hold h WHERE h.case_id = wanted;
    UPDATE risk_alert.case_file c SET held = false WHERE c.case_id = wanted;
    SELECT risk_alert_internal._log_case(wanted, risk_alert_internal._caller(ticket), 'lifted hold', NULL,
                                         risk_alert_internal._case_text('reason', reason, 10000));
$$;
COMMENT ON FUNCTION risk_alert_internal._lift_hold(bigint, text, bigint) IS
    'internal: this node''s part of lift_hold()';

-- Lifts a case's holds on all nodes.  The case need not exist or be closed: a failed close_case() can leave holds
-- behind, and so can a home node that has left the cluster.
CREATE FUNCTION risk_alert.lift_hold(case_id bigint, reason text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._not_null('case_id', case_id::text);
    PERFORM risk_alert_internal._call_on(g.node, '_lift_hold', case_id::text, reason)
       FROM risk_alert_internal._gather(risk_alert_internal._nodes_for(case_id),
                format('SELECT 1 FROM risk_alert.legal_holds WHERE case_id = %1$s'
                       ' UNION SELECT 1 FROM risk_alert.cases WHERE case_id = %1$s AND held', case_id),
                'cannot read the legal holds of node "%s"', true) g;
    IF NOT FOUND THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('case %s is not under a legal hold', case_id),
            HINT = 'SELECT * FROM risk_alert.case_list(''held'')';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert.lift_hold(bigint, text) IS
    'ends the legal hold on a case and its alerts on all nodes, and records who did so and why';
REVOKE ALL ON FUNCTION risk_alert.lift_hold(bigint, text) FROM PUBLIC;
