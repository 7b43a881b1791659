-- Opening a case, and working on it.  The internal functions that take a ticket run on the case's home.

CREATE FUNCTION risk_alert_internal._refuse_closed(case_id bigint, outcome text) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF outcome IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('case %s is closed', case_id),
            DETAIL = format('Its outcome is %s.', outcome),
            HINT = CASE outcome WHEN 'reported' THEN 'Open another case.'
                                ELSE format('SELECT risk_alert.reopen_case(%s)', case_id) END;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_closed(bigint, text) IS 'internal: refuses a case that has an outcome';

-- Locks a case and returns it.  It uses a no-op UPDATE rather than a row lock, so that a transaction with an older
-- snapshot gets a serialization failure instead of missing this change.
CREATE FUNCTION risk_alert_internal._lock_case(wanted bigint, OUT c risk_alert.case_file)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.case_file f SET held = f.held WHERE f.case_id = wanted RETURNING * INTO c;
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('case %s does not exist', wanted);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_case(bigint) IS 'internal: a case of this node, locked';

CREATE FUNCTION risk_alert_internal._log_case(case_id bigint, caller regrole, action text, detail text, note text)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._check_length('note', note);
    INSERT INTO risk_alert.case_change (case_id, changed_by, action, detail, note)
        VALUES (case_id, pg_get_userbyid(caller), action, detail, note);
$$;
COMMENT ON FUNCTION risk_alert_internal._log_case(bigint, regrole, text, text, text) IS
    'internal: adds a line to a case''s history';

CREATE FUNCTION risk_alert_internal._case_text(argument text, given text, longest int) RETURNS text
    LANGUAGE plpgsql IMMUTABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._not_null(argument, given);
    IF length(given) > longest THEN
        RAISE program_limit_exceeded USING MESSAGE = format('%s is too long', argument),
            DETAIL = format('It has %s characters; at most %s are possible.', length(given), longest);
    ELSIF given !~ '[^[:space:]]' THEN
        RAISE invalid_parameter_value USING MESSAGE = format('%s is empty', argument);
    END IF;
    RETURN given;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._case_text(text, text, int) IS
    'internal: returns a text, unless it is empty or too long';

-- Returns a JSON array with the alert_id and node of each alert, in the given order.  The other alerts of the same
-- items are appended, since the queue shows a whole item as one row.
CREATE FUNCTION risk_alert_internal._locate_alerts(alert_ids bigint[]) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own CONSTANT text := risk_alert_internal._this_node();
    located jsonb := '[]';
    id bigint;
BEGIN
    IF (cardinality(alert_ids) BETWEEN 1 AND 1000) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = 'alert_ids must have between 1 and 1000 ids';
    END IF;
    FOREACH id IN ARRAY alert_ids LOOP
        PERFORM risk_alert.alert_details(id);
        located := located || jsonb_build_object('alert_id', id, 'node',
            CASE WHEN risk_alert_internal._is_elsewhere(id) THEN risk_alert_internal._node_of_alert(id) ELSE own END);
    END LOOP;
    IF EXISTS (SELECT FROM unnest(alert_ids) i WHERE risk_alert_internal._involves_nodes(i)) THEN
        located := located || to_jsonb(ARRAY(SELECT jsonb_build_object('alert_id', a.alert_id, 'node', a.node)
                                               FROM unnest(risk_alert_internal._items_of(alert_ids)) a));
    END IF;
    RETURN located;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._locate_alerts(bigint[]) IS
    'internal: finds the nodes of alerts, and refuses ids that no alert has';

CREATE FUNCTION risk_alert_internal._store_case_alerts(wanted bigint, alerts jsonb, OUT added text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    stranger bigint;
BEGIN
    SELECT a.alert_id INTO stranger FROM jsonb_to_recordset(alerts) a (alert_id bigint, node text)
     WHERE risk_alert_internal._range_of(LEAST(wanted, a.alert_id)) < 0 AND a.node <> (SELECT risk_alert_internal._this_node());
    IF FOUND THEN
        RAISE feature_not_supported USING MESSAGE = format('alert %s cannot be in a case of another node', stranger),
            DETAIL = 'The alert or the case is older than the cluster, so its id is not unique.',
            HINT = 'Open a new case, with the oldest alert first.';
    END IF;
    WITH stored AS (
        INSERT INTO risk_alert.case_alert AS m
            SELECT wanted, a.alert_id, min(a.node), false FROM jsonb_to_recordset(alerts) a (alert_id bigint, node text)
             GROUP BY a.alert_id
            ON CONFLICT (case_id, alert_id) DO UPDATE SET removed = false, node = EXCLUDED.node WHERE m.removed
            RETURNING m.alert_id)
    SELECT string_agg(s.alert_id::text, ', ' ORDER BY s.alert_id) INTO added FROM stored s;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._store_case_alerts(bigint, jsonb) IS
    'internal: stores alerts of a case, which is locked, and returns the ids of the new ones';

CREATE FUNCTION risk_alert_internal._add_to_case(wanted bigint, alerts jsonb, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._refuse_closed(wanted, (risk_alert_internal._lock_case(wanted)).outcome);
    PERFORM risk_alert_internal._add_case_alerts(wanted, alerts, risk_alert_internal._caller(ticket));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_to_case(bigint, jsonb, bigint) IS 'internal: see add_to_case()';

CREATE FUNCTION risk_alert_internal._add_case_alerts(wanted bigint, alerts jsonb, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    added CONSTANT text := risk_alert_internal._store_case_alerts(wanted, alerts);
BEGIN
    IF (SELECT count(*) FROM risk_alert.case_alert m WHERE m.case_id = wanted AND NOT m.removed) > 1000 THEN
        RAISE program_limit_exceeded USING MESSAGE = 'a case has at most 1000 alerts', HINT = 'Open another case.';
    END IF;
    PERFORM risk_alert_internal._log_case(wanted, caller, 'added alerts', added, NULL) WHERE added IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_case_alerts(bigint, jsonb, regrole) IS
    'internal: adds alerts to a case, which is locked, and records that';

CREATE FUNCTION risk_alert.add_to_case(case_id bigint, alert_ids bigint[] DEFAULT NULL, subjects jsonb DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._call_on(risk_alert_internal._home_of_case(case_id), '_add_to_case', case_id::text,
                                        risk_alert_internal._locate_alerts(alert_ids)::text)
     WHERE subjects IS NULL OR cardinality(alert_ids) > 0;
    SELECT risk_alert_internal._call_on(risk_alert_internal._home_of_case(case_id), '_change_subjects', case_id::text,
                                        risk_alert_internal._checked_subjects(subjects)::text, 'false')
     WHERE subjects IS NOT NULL;
    SELECT NULL
$$;
COMMENT ON FUNCTION risk_alert.add_to_case(bigint, bigint[], jsonb) IS
    'adds alerts of any stream, entity or node to an open case. `subjects` are parties and payments, as in '
    '''[{"kind": "card", "value": "7"}, {"stream": "payments", "event_key": "42"}]''';
REVOKE ALL ON FUNCTION risk_alert.add_to_case(bigint, bigint[], jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._open_case(alerts jsonb, given_title text, ticket bigint) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    a CONSTANT risk_alert.alerts := CASE WHEN alerts <> '[]' THEN risk_alert_internal._shown_alert((alerts #>> '{0,alert_id}')::bigint) END;
    title CONSTANT text := risk_alert_internal._case_text('title', COALESCE(given_title, left(a.entity, 200), a.lead_rule), 200);
    id bigint;
BEGIN
    SELECT s.last_value - s.last_value % risk_alert_internal._first_id(true) + nextval('risk_alert.case_file_case_id_seq')
      INTO id FROM risk_alert.alert_alert_id_seq s;
    INSERT INTO risk_alert.case_file (case_id, title, first_alert, stream, entity, assignee)
        VALUES (id, title, COALESCE(a.alert_id, 0), COALESCE(a.stream, ''), a.entity, caller);
    PERFORM risk_alert_internal._log_case(id, caller, 'opened', NULL, title);
    PERFORM risk_alert_internal._add_case_alerts(id, alerts, caller);
    RETURN id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._open_case(jsonb, text, bigint) IS 'internal: see open_case()';

CREATE FUNCTION risk_alert.open_case(alert_ids bigint[] DEFAULT NULL, title text DEFAULT NULL, subjects jsonb DEFAULT NULL) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    checked CONSTANT jsonb := risk_alert_internal._checked_subjects(subjects);
    alerts CONSTANT jsonb := CASE WHEN checked = '[]' OR cardinality(alert_ids) > 0 THEN risk_alert_internal._locate_alerts(alert_ids) ELSE '[]' END;
    home CONSTANT text := COALESCE(alerts #>> '{0,node}', risk_alert_internal._this_node());
    id CONSTANT bigint := risk_alert_internal._call_on(home, '_open_case', alerts::text, COALESCE(
        title, CASE WHEN alerts = '[]' THEN left((checked #>> '{0,name}') || '=' || (checked #>> '{0,value}'), 200) END));
BEGIN
    PERFORM risk_alert_internal._call_on(home, '_change_subjects', id::text, checked::text, 'false') WHERE checked <> '[]';
    RETURN id;
END
$$;
COMMENT ON FUNCTION risk_alert.open_case(bigint[], text, jsonb) IS
    'opens a case with these alerts and `subjects`, as in add_to_case(), assigns it to the caller, and returns its id. '
    'Unresolved and new alerts of the first alert''s entity join it';
REVOKE ALL ON FUNCTION risk_alert.open_case(bigint[], text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._remove_from_case(wanted bigint, alert bigint, ticket bigint) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._refuse_closed(wanted, (risk_alert_internal._lock_case(wanted)).outcome);
    INSERT INTO risk_alert.case_alert VALUES (wanted, alert, NULL, true)
        ON CONFLICT (case_id, alert_id) DO UPDATE SET removed = true, node = NULL;
    SELECT risk_alert_internal._log_case(wanted, risk_alert_internal._caller(ticket), 'removed alert', alert::text, NULL);
$$;
COMMENT ON FUNCTION risk_alert_internal._remove_from_case(bigint, bigint, bigint) IS 'internal: see remove_from_case()';

CREATE FUNCTION risk_alert.remove_from_case(case_id bigint, alert_id bigint DEFAULT NULL, subjects jsonb DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c CONSTANT jsonb := risk_alert_internal._read_case(case_id, false);
BEGIN
    IF subjects IS NOT NULL THEN
        PERFORM risk_alert_internal._call_on(c ->> 'node', '_change_subjects', case_id::text, to_jsonb(ARRAY(
            SELECT jsonb_build_object('is_party', s ? 'kind', 'name', COALESCE(s ->> 'kind', s ->> 'stream'),
                                      'value', COALESCE(s ->> 'value', s ->> 'event_key'))
              FROM jsonb_path_query(subjects, '$[*]') s))::text, 'true');
        IF alert_id IS NULL THEN
            RETURN;
        END IF;
    END IF;
    PERFORM risk_alert_internal._not_null('alert_id', alert_id::text);
    IF NOT (jsonb_path_query_array(c, '$.alerts.alert_id') || (c -> 'missing')) ? alert_id::text THEN
        RAISE undefined_object USING MESSAGE = format('alert %s is not in case %s', alert_id, case_id),
            HINT = format('SELECT risk_alert.case_details(%s)', case_id);
    END IF;
    PERFORM risk_alert_internal._call_on(c ->> 'node', '_remove_from_case', case_id::text, alert_id::text);
END
$$;
COMMENT ON FUNCTION risk_alert.remove_from_case(bigint, bigint, jsonb) IS
    'takes an alert or `subjects` out of an open case; the alert does not join again by itself';
REVOKE ALL ON FUNCTION risk_alert.remove_from_case(bigint, bigint, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._alter_case(wanted bigint, new_title text, new_assignee text, new_id text,
                                                ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    c risk_alert.case_file := risk_alert_internal._lock_case(wanted);
BEGIN
    IF new_title IS NOT NULL THEN
        c.title := risk_alert_internal._case_text('title', new_title, 200);
        PERFORM risk_alert_internal._log_case(wanted, caller, 'renamed', NULL, c.title);
    END IF;
    IF new_assignee IS NOT NULL THEN
        c.assignee := CASE WHEN new_assignee <> '' THEN risk_alert_internal._find_analyst(new_assignee) END;
        PERFORM risk_alert_internal._log_case(wanted, caller, CASE new_assignee WHEN '' THEN 'unassigned' ELSE 'assigned' END,
                                              NULLIF(new_assignee, ''), NULL);
    END IF;
    IF new_id IS NOT NULL THEN
        c.external_id := CASE WHEN new_id <> '' THEN risk_alert_internal._case_text('external_id', new_id, 200) END;
        PERFORM risk_alert_internal._log_case(wanted, caller, 'set external id', NULL, c.external_id);
    END IF;
    UPDATE risk_alert.case_file SET title = c.title, assignee = c.assignee, external_id = c.external_id
     WHERE case_id = wanted;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alter_case(bigint, text, text, text, bigint) IS 'internal: see alter_case()';

CREATE FUNCTION risk_alert.alter_case(case_id bigint, title text DEFAULT NULL, assignee text DEFAULT NULL,
                                      external_id text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._call_on(risk_alert_internal._home_of_case(case_id), '_alter_case', case_id::text,
                                        title, assignee, external_id)
$$;
COMMENT ON FUNCTION risk_alert.alter_case(bigint, text, text, text) IS
    'changes an open or closed case; NULL leaves a value as it is, and an empty string removes the assignee or the '
    'external id';
REVOKE ALL ON FUNCTION risk_alert.alter_case(bigint, text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._add_case_note(wanted bigint, note text, ticket bigint) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._lock_case(wanted);
    SELECT risk_alert_internal._log_case(wanted, risk_alert_internal._caller(ticket), 'noted', NULL,
                                         risk_alert_internal._case_text('note', note, NULL));
$$;
COMMENT ON FUNCTION risk_alert_internal._add_case_note(bigint, text, bigint) IS 'internal: see add_case_note()';

CREATE FUNCTION risk_alert.add_case_note(case_id bigint, note text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._call_on(risk_alert_internal._home_of_case(case_id), '_add_case_note', case_id::text, note)
$$;
COMMENT ON FUNCTION risk_alert.add_case_note(bigint, text) IS 'adds a note to the history of an open or closed case';
REVOKE ALL ON FUNCTION risk_alert.add_case_note(bigint, text) FROM PUBLIC;
