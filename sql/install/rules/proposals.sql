-- Proposals: making, showing, approving and rejecting them.  approval.sql says when one is needed.

-- Returns the columns that a proposal's changes name and that were renamed since it was made.  A proposal is not
-- updated by a rename, and the former name may belong to another column by now.
CREATE FUNCTION risk_alert_internal._renamed_since(p risk_alert.proposal) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(DISTINCT format('column "%s"', r.former_name), ', ')
      FROM risk_alert.renamed_column r,
           (SELECT o.content FROM risk_alert_internal._objects(p.definition) o
            EXCEPT SELECT o.content FROM risk_alert_internal._objects(p.base) o) changed,
           jsonb_path_query(changed.content, 'strict $.** ? (@.type() == "string")') expression
     WHERE r.renamed_at > p.proposed_at AND r.stream IN (p.stream, changed.content ->> 'source')
       AND risk_alert_internal._mentions(expression #>> '{}', r.former_name)
$$;
COMMENT ON FUNCTION risk_alert_internal._renamed_since(risk_alert.proposal) IS
    'internal: the columns that a proposal''s changes name and that have been renamed since';

CREATE FUNCTION risk_alert_internal._merge_proposal(p risk_alert.proposal, OUT definition jsonb, OUT conflict text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
BEGIN
    SELECT * INTO s FROM risk_alert.stream t WHERE t.stream_id = p.stream_id;
    IF NOT FOUND THEN
        conflict := format('stream "%s"', p.stream);
        RETURN;
    END IF;
    SELECT m.definition, m.conflict INTO definition, conflict
      FROM risk_alert_internal._merge(p.base, p.definition, risk_alert_internal._definition(s.stream_id),
                                      pg_get_userbyid(p.proposed_by)) m;
    conflict := NULLIF(concat_ws(
        ', ', conflict, risk_alert_internal._renamed_since(p),
        CASE WHEN NOT EXISTS (SELECT FROM pg_roles u WHERE u.oid = p.proposed_by::oid) THEN 'the proposer, who was dropped' END,
        CASE WHEN (definition ->> 'review_at')::int > (definition ->> 'deny_at')::int THEN 'the thresholds' END,
        CASE WHEN definition ? 'label_delay' AND NOT definition ? 'label' THEN 'setting "label"' END,
        CASE WHEN p.screens -> 'before' <> risk_alert_internal._screen_list(s) THEN 'the screen' END), '');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._merge_proposal(risk_alert.proposal) IS
    'internal: the definition that approving a proposal would now give, or what prevents that';

CREATE FUNCTION risk_alert_internal._proposal_conflict(id bigint) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT m.conflict FROM risk_alert.proposal p, risk_alert_internal._merge_proposal(p) m WHERE p.proposal_id = id
$$;
COMMENT ON FUNCTION risk_alert_internal._proposal_conflict(bigint) IS 'internal: see view proposals';

CREATE VIEW risk_alert.proposals AS
    SELECT p.proposal_id, p.stream, p.change, p.note, pg_catalog.pg_get_userbyid(p.proposed_by) AS proposed_by, p.proposed_at,
           CASE WHEN p.approved THEN 'approved' WHEN NOT p.approved THEN 'rejected' ELSE 'open' END AS status,
           p.decided_by, p.decided_at, p.version, p.reason,
           CASE WHEN p.approved IS NULL THEN risk_alert_internal._proposal_conflict(p.proposal_id) END AS conflict,
           p.from_time, p.to_time
      FROM risk_alert.proposal p;
COMMENT ON VIEW risk_alert.proposals IS
    'proposed changes of active rules that need four-eyes approval, and the decisions on them';
COMMENT ON COLUMN risk_alert.proposals.proposal_id IS 'identifier of the proposal, as passed to approve_changes()';
COMMENT ON COLUMN risk_alert.proposals.stream IS 'name of the stream whose rules would change';
COMMENT ON COLUMN risk_alert.proposals.change IS 'the proposed statements; proposal_diff() shows their effect';
COMMENT ON COLUMN risk_alert.proposals.note IS 'the proposer''s explanation';
COMMENT ON COLUMN risk_alert.proposals.proposed_by IS 'role that made the proposal';
COMMENT ON COLUMN risk_alert.proposals.proposed_at IS 'when the proposal was made';
COMMENT ON COLUMN risk_alert.proposals.status IS 'open, approved or rejected';
COMMENT ON COLUMN risk_alert.proposals.decided_by IS 'role that approved or rejected the proposal';
COMMENT ON COLUMN risk_alert.proposals.decided_at IS 'when the proposal was approved or rejected';
COMMENT ON COLUMN risk_alert.proposals.version IS 'version of the rule set that contains the change';
COMMENT ON COLUMN risk_alert.proposals.reason IS 'why the proposal was rejected';
COMMENT ON COLUMN risk_alert.proposals.conflict IS
    'what has changed since an open proposal was made, so that it cannot be approved; NULL if nothing has';
COMMENT ON COLUMN risk_alert.proposals.from_time IS 'start of the period that the proposer chose for the backtest, or NULL';
COMMENT ON COLUMN risk_alert.proposals.to_time IS 'end of that period, or NULL';

CREATE FUNCTION risk_alert_internal._store_proposal(stream_name text, change text, note text, result jsonb, caller regrole,
                                                    from_time timestamptz, to_time timestamptz)
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    base jsonb := result -> 'base';
    wanted jsonb := result -> 'definition';
    screens jsonb := NULLIF(result -> 'screens', risk_alert_internal._screen_list(s));
    id bigint;
BEGIN
    PERFORM risk_alert_internal._not_null('change,result', change, (base || wanted)::text);
    PERFORM risk_alert_internal._check_length('note', note);
    IF COALESCE(from_time, '-infinity') >= COALESCE(to_time, 'infinity') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'from_time must be before to_time';
    ELSIF screens IS NULL AND NOT risk_alert_internal._differs_from(wanted, base) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('the statements change nothing about stream "%s"', s.name);
    ELSIF screens @? '$[*] ? (@.other != null)' OR jsonb_array_length(screens) > 1 THEN
        RAISE feature_not_supported USING MESSAGE = 'a proposal cannot create or change a trigger directly',
            HINT = 'Use risk_alert.drop_screen() and risk_alert.add_screen().';
    END IF;
    IF wanted -> 'models' <> '[]' THEN
        -- keep concurrent changes from deleting the model files before this proposal is visible
        PERFORM FROM risk_alert.stream t WHERE t.stream_id = s.stream_id FOR SHARE;
    END IF;
    wanted := risk_alert_internal._take_files(s.stream_id, wanted);
    INSERT INTO risk_alert.proposal (stream_id, stream, change, note, base, definition, screens, proposed_by, proposed_login,
                                     proposed_at, from_time, to_time)
        VALUES (s.stream_id, s.name, change, note, base - 'files', wanted,
                CASE WHEN screens IS NOT NULL
                     THEN jsonb_build_object('before', risk_alert_internal._screen_list(s), 'after', screens) END,
                caller::oid, session_user, clock_timestamp(), from_time, to_time)
        RETURNING proposal_id INTO id;
    RETURN id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._store_proposal(text, text, text, jsonb, regrole, timestamptz, timestamptz) IS
    'internal: stores the result of a trial as a proposal';

-- Tries an analyst's statements and stores the proposal in one call, so that the analyst cannot forge the result of
-- the trial.
CREATE FUNCTION risk_alert_internal._propose_for_analyst(stream_name text, change text, note text, path text,
                                                         from_time timestamptz, to_time timestamptz, ticket bigint)
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    result jsonb := risk_alert_internal._try_literal_calls(stream_name, change, path, caller);
BEGIN
    RETURN risk_alert_internal._store_proposal(stream_name, change, note, result, caller, from_time, to_time);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._propose_for_analyst(text, text, text, text, timestamptz, timestamptz, bigint) IS
    'internal: propose_changes() for a role that may not change rules';

CREATE FUNCTION risk_alert_internal._propose_changes(stream_name text, change text, note text, result jsonb,
                                                     from_time timestamptz, to_time timestamptz, ticket bigint)
    RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._store_proposal(stream_name, change, note, result, risk_alert_internal._caller(ticket),
                                               from_time, to_time)
$$;
COMMENT ON FUNCTION risk_alert_internal._propose_changes(text, text, text, jsonb, timestamptz, timestamptz, bigint) IS
    'internal: see propose_changes()';

CREATE FUNCTION risk_alert_internal._try_changes(stream text, change text, note text, path text,
                                                 from_time timestamptz, to_time timestamptz) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    result jsonb;
BEGIN
    IF NOT has_function_privilege('risk_alert.drop_rule(text, text)', 'EXECUTE') THEN
        RETURN risk_alert_internal._propose_for_analyst(stream, change, note, path, from_time, to_time,
                                                        risk_alert_internal._ticket());
    END IF;
    result := risk_alert_internal._try_statements(stream, change, path);
    -- get a new ticket, since the tried statements have used up the earlier ones
    RETURN risk_alert_internal._propose_changes(stream, change, note, result, from_time, to_time,
                                                risk_alert_internal._ticket());
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_changes(text, text, text, text, timestamptz, timestamptz) IS
    'internal: see propose_changes()';

CREATE FUNCTION risk_alert.propose_changes(stream text, change text, note text DEFAULT NULL,
                                           from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._try_changes(stream, change, note, pg_catalog.current_setting('search_path'), from_time, to_time);
COMMENT ON FUNCTION risk_alert.propose_changes(text, text, text, timestamptz, timestamptz) IS
    'submits a change of a stream''s rules or screen, given as SQL statements, for approval by another role; returns '
    'the proposal''s identifier. from_time and to_time are the period on which the approver backtests it';
REVOKE ALL ON FUNCTION risk_alert.propose_changes(text, text, text, timestamptz, timestamptz) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._screen_text(screens jsonb) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(COALESCE(c ->> 'other', format('screen(%s)', (SELECT string_agg(quote_literal(a), ', ')
                                                                      FROM jsonb_array_elements_text(c -> 'arguments') a))), '; ')
      FROM jsonb_array_elements(screens) c
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_text(jsonb) IS 'internal: the result of _screen_list(), for people';

CREATE FUNCTION risk_alert.proposal_diff(proposal_id bigint)
    RETURNS TABLE (kind text, name text, attribute text, old text, new text)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT d.*
      FROM risk_alert.proposal p,
           risk_alert_internal._differences(risk_alert_internal._with_screen(p.base, p.screens -> 'before'),
                                            risk_alert_internal._with_screen(p.definition, p.screens -> 'after')) d
     WHERE p.proposal_id = proposal_diff.proposal_id
$$;
COMMENT ON FUNCTION risk_alert.proposal_diff(bigint) IS
    'shows what a proposal would change, in the format of rule_set_diff()';
REVOKE ALL ON FUNCTION risk_alert.proposal_diff(bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._check_open(id bigint, p risk_alert.proposal) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._not_null('proposal_id', id::text);
    IF p.proposal_id IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = format('proposal %s does not exist', id),
            HINT = 'SELECT * FROM risk_alert.proposals WHERE status = ''open''';
    ELSIF p.approved IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('proposal %s was %s already', id, CASE WHEN p.approved THEN 'approved' ELSE 'rejected' END),
            DETAIL = format('%s did so.', p.decided_by);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_open(bigint, risk_alert.proposal) IS
    'internal: refuses a proposal that was not found, or is decided';

-- Refuses a proposal whose proposer was dropped, since it must be applied with that role's privileges.
CREATE FUNCTION risk_alert_internal._check_proposer(p risk_alert.proposal) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_roles u WHERE u.oid = p.proposed_by::oid) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the role that made proposal %s was dropped', p.proposal_id),
            DETAIL = 'Reject the proposal. You can propose its statements again, but read them first: they will run with '
                     'your privileges.',
            HINT = format('SELECT risk_alert.propose_changes(%L, %L, %L)', p.stream, p.change, p.note);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_proposer(risk_alert.proposal) IS
    'internal: refuses a proposal whose proposer no longer exists';

CREATE FUNCTION risk_alert_internal._proposed_rule_set(id bigint, for_backtest bool DEFAULT false,
                                                       OUT stream text, OUT definition jsonb)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    p risk_alert.proposal;
    conflict text;
BEGIN
    SELECT * INTO p FROM risk_alert.proposal t WHERE t.proposal_id = id;
    PERFORM risk_alert_internal._check_open(id, p);
    PERFORM risk_alert_internal._check_proposer(p);
    SELECT p.stream, m.definition, m.conflict INTO stream, definition, conflict FROM risk_alert_internal._merge_proposal(p) m;
    IF conflict IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the rules of stream "%s" have changed since proposal %s', p.stream, id),
            DETAIL = format('The changes conflict in %s.', conflict),
            HINT = 'Reject it, and have its statements proposed again.';
    END IF;
    IF for_backtest AND p.screens IS NOT NULL THEN
        RAISE WARNING USING
            MESSAGE = format('proposal %s changes the screen, which a backtest does not show', id),
            DETAIL = 'Both rule sets are counted with the present screen, although another on_failure can deny more payments.',
            HINT = format('SELECT * FROM risk_alert.proposal_diff(%s)', id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._proposed_rule_set(bigint, bool) IS
    'internal: the definition that approving an open proposal would now give';

CREATE FUNCTION risk_alert_internal._approve_changes(id bigint, if_version bigint, ticket bigint) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    p risk_alert.proposal;
    proposer regrole;
    s risk_alert.stream;
    before jsonb;
    wanted jsonb;
    new_version bigint;
BEGIN
    SELECT * INTO p FROM risk_alert.proposal t WHERE t.proposal_id = id FOR UPDATE;
    PERFORM risk_alert_internal._check_open(id, p);
    PERFORM risk_alert_internal._check_proposer(p);
    proposer := p.proposed_by::oid;
    IF caller = proposer OR session_user = p.proposed_login THEN
        RAISE insufficient_privilege USING
            MESSAGE = format('proposal %s must be approved by somebody else', id),
            DETAIL = format('%s has proposed it.', p.proposed_login);
    END IF;
    SELECT * INTO s FROM risk_alert.stream t WHERE t.name = p.stream FOR UPDATE;
    IF s.version <> if_version THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the rules of stream "%s" have changed since version %s', p.stream, if_version),
            DETAIL = format('Version %s is in effect. Read the proposal''s backtest again before you approve it.', s.version),
            HINT = format('SELECT * FROM risk_alert.backtest_proposal(%s)', id);
    END IF;
    s := risk_alert_internal._begin_approved(p.stream, proposer);
    before := risk_alert_internal._definition(s.stream_id);
    wanted := (risk_alert_internal._proposed_rule_set(id)).definition;

    -- defer the check for approval until the proposal has been marked with the new version's number
    SET CONSTRAINTS risk_alert.complete_rule_set DEFERRED;
    IF p.screens IS NOT NULL THEN
        PERFORM risk_alert_internal._check_access(s.relation, proposer, true);
        PERFORM risk_alert_internal._note_dropped_screen(s, NULL, proposer);
        PERFORM risk_alert_internal._drop_screens(s.relation);
    END IF;
    PERFORM risk_alert_internal._create_screen(s, ARRAY(SELECT jsonb_array_elements_text(c -> 'arguments')))
       FROM jsonb_array_elements(p.screens -> 'after') c;
    new_version := risk_alert_internal._put_rule_set(s, risk_alert_internal._with_screen(wanted, risk_alert_internal._screen_list(s)), proposer);
    PERFORM risk_alert_internal._store_origin(s, p.definition -> 'origin');
    UPDATE risk_alert.proposal t
       SET approved = true, decided_by = pg_get_userbyid(caller), decided_at = clock_timestamp(), version = new_version,
           base = before, definition = risk_alert_internal._definition(s.stream_id)
     WHERE t.proposal_id = id;
    RETURN new_version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._approve_changes(bigint, bigint, bigint) IS 'internal: see approve_changes()';

CREATE FUNCTION risk_alert.approve_changes(proposal_id bigint, if_version bigint DEFAULT NULL) RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._approve_changes(proposal_id, if_version, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.approve_changes(bigint, bigint) IS
    'approves another role''s proposal and applies its changes to the current rule set; returns the new version. With '
    'if_version, it is refused unless that is the stream''s version';
REVOKE ALL ON FUNCTION risk_alert.approve_changes(bigint, bigint) FROM PUBLIC;

-- Rejects a proposal.  Analysts may reject only their own.
CREATE FUNCTION risk_alert_internal._reject_changes(id bigint, why text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    p risk_alert.proposal;
    s risk_alert.stream;
BEGIN
    PERFORM risk_alert_internal._check_length('note', why);
    SELECT * INTO p FROM risk_alert.proposal t WHERE t.proposal_id = id FOR UPDATE;
    PERFORM risk_alert_internal._check_open(id, p);
    IF caller::oid <> p.proposed_by::oid AND NOT risk_alert_internal._has_full_grant(caller, 'risk_alert.reject_changes') THEN
        RAISE insufficient_privilege USING MESSAGE = format('permission denied to reject proposal %s', id),
            DETAIL = 'Analysts can only withdraw their own proposals.', HINT = 'Ask a member of risk_alert_admin.';
    END IF;
    UPDATE risk_alert.proposal t
       SET approved = false, decided_by = pg_get_userbyid(caller), decided_at = clock_timestamp(), reason = why
     WHERE t.proposal_id = id;
    IF p.definition -> 'models' <> '[]' THEN
        SELECT * INTO s FROM risk_alert.stream t WHERE t.stream_id = p.stream_id FOR NO KEY UPDATE;
        PERFORM risk_alert_internal._drop_model_files(s);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reject_changes(bigint, text, bigint) IS 'internal: see reject_changes()';

CREATE FUNCTION risk_alert.reject_changes(proposal_id bigint, reason text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._reject_changes(proposal_id, reason, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.reject_changes(bigint, text) IS
    'closes a proposal without applying it; analysts can withdraw their own in this way';
REVOKE ALL ON FUNCTION risk_alert.reject_changes(bigint, text) FROM PUBLIC;
