-- What analysts do about one party or payment: blocks, trust, overrides of limits, passes, reports of fraud, and notes.
--
-- A row is never replaced.  Of the rows about one party, or one entity of a limit, the latest one that has not
-- expired applies, so backtests know what held when.  An action that needs approval begins when a second person gives it.
-- Until then it is a request, which ends if a later one takes effect, or asks for the same kind of action.
-- src/rules/party/actions.c reads the table.  Other nodes get copies under the same id, and apply their own rule of approval.

CREATE FUNCTION risk_alert_internal._action_key(subject text, parts text[]) RETURNS bigint
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_action_key';
COMMENT ON FUNCTION risk_alert_internal._action_key(text, text[]) IS 'internal: a hash that is the same for all spellings of a value';

-- C code depends on the order of the columns up to "until".
CREATE TABLE risk_alert.party_action (
    key         bigint NOT NULL GENERATED ALWAYS AS (risk_alert_internal._action_key(subject, parts)) STORED,
    action      text COLLATE "C" NOT NULL CHECK (action IN ('block', 'trust', 'unblock', 'note', 'limit', 'pass', 'fraud', 'no fraud')),
    stream      text,
    subject     text COLLATE "C" NOT NULL,
    parts       text[] NOT NULL CHECK (pg_catalog.array_position(parts, NULL) IS NULL),
    maximum     numeric,
    began_at    timestamptz,
    until       timestamptz,
    terms       jsonb,
    used_at     timestamptz,
    note        text NOT NULL,
    made_at     timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    made_by     name NOT NULL,
    made_login  name NOT NULL DEFAULT SESSION_USER,
    decided_at  timestamptz,
    decided_by  name,
    action_id   uuid PRIMARY KEY DEFAULT pg_catalog.gen_random_uuid(),
    lifted      bytea[],
    CHECK ((stream IS NULL) = (action IN ('block', 'trust', 'unblock', 'note')))
);
CREATE INDEX party_action_key ON risk_alert.party_action (key);
CREATE INDEX party_action_subject ON risk_alert.party_action (action, subject, until);
CREATE INDEX party_action_audit ON risk_alert.party_action (made_at);
CREATE INDEX party_action_decided ON risk_alert.party_action (decided_at) WHERE decided_at IS NOT NULL OR began_at IS NULL;
CREATE TRIGGER config_changed AFTER INSERT ON risk_alert.party_action
    FOR EACH STATEMENT EXECUTE FUNCTION risk_alert_internal._config_changed();
COMMENT ON TABLE risk_alert.party_action IS 'what analysts have done about parties and payments; see view party_actions';
COMMENT ON COLUMN risk_alert.party_action.key IS 'hash of subject and parts, by which payments find the row';
COMMENT ON COLUMN risk_alert.party_action.action IS 'what was done';
COMMENT ON COLUMN risk_alert.party_action.stream IS 'the stream of a limit or payment; NULL for a party';
COMMENT ON COLUMN risk_alert.party_action.subject IS 'the party''s kind, the limit''s name, or the payment''s stream';
COMMENT ON COLUMN risk_alert.party_action.parts IS 'the party''s value, the parts of the limit''s entity, or the payment''s key; in the copy of a pass, also the node that has the pass';
COMMENT ON COLUMN risk_alert.party_action.maximum IS 'the entity''s maximum under the limit; NULL for the usual one';
COMMENT ON COLUMN risk_alert.party_action.began_at IS 'when it took effect; NULL if it has not been approved';
COMMENT ON COLUMN risk_alert.party_action.until IS 'when it expires, or NULL';
COMMENT ON COLUMN risk_alert.party_action.terms IS 'of a pass, the values that the retry must have';
COMMENT ON COLUMN risk_alert.party_action.used_at IS 'when a retry used the pass';
COMMENT ON COLUMN risk_alert.party_action.lifted IS 'of a used pass, a digest of the row''s key with each rule that it has lifted';
COMMENT ON COLUMN risk_alert.party_action.note IS 'the reason';
COMMENT ON COLUMN risk_alert.party_action.made_at IS 'when it was asked for';
COMMENT ON COLUMN risk_alert.party_action.made_by IS 'the role that asked for it';
COMMENT ON COLUMN risk_alert.party_action.made_login IS 'the role that had logged in';
COMMENT ON COLUMN risk_alert.party_action.decided_at IS 'when it was approved or rejected';
COMMENT ON COLUMN risk_alert.party_action.decided_by IS 'who did that';
COMMENT ON COLUMN risk_alert.party_action.action_id IS 'identifies it on all nodes';
COMMENT ON INDEX risk_alert.party_action_key IS 'finds the actions about a party or payment';
COMMENT ON INDEX risk_alert.party_action_subject IS 'finds the kinds and limits that have actions, and the passes of a stream';
COMMENT ON INDEX risk_alert.party_action_audit IS 'pages through the audit log';
COMMENT ON INDEX risk_alert.party_action_decided IS 'finds approvals, and the actions that wait for one';
COMMENT ON TRIGGER config_changed ON risk_alert.party_action IS 'tells all processes that there are new keys';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.party_action', '');

CREATE VIEW risk_alert.party_actions AS
    SELECT a.action_id, a.action::text COLLATE "default", a.stream,
           CASE WHEN a.action NOT IN ('pass', 'fraud', 'no fraud') THEN a.subject COLLATE "default" END AS name,
           pg_catalog.array_to_string(a.parts, ', ') AS value, a.maximum, a.until,
           CASE WHEN a.action = 'pass' AND pg_catalog.cardinality(a.parts) > 1 THEN 'copy'
                WHEN a.began_at IS NULL AND a.decided_at IS NOT NULL THEN 'rejected'
                WHEN a.used_at IS NOT NULL THEN 'used'
                WHEN a.until <= pg_catalog.statement_timestamp() THEN 'expired'
                WHEN a.action NOT IN ('note', 'pass') AND EXISTS (
                    SELECT FROM risk_alert.party_action b
                     WHERE b.key = a.key AND b.subject = a.subject AND b.parts = a.parts AND b.stream IS NOT DISTINCT FROM a.stream
                       AND b.action NOT IN ('note', 'pass')
                       AND CASE WHEN a.began_at IS NULL THEN b.made_at > a.made_at AND (b.began_at IS NOT NULL OR b.action = a.action)
                                ELSE b.began_at > a.began_at AND (b.until <= pg_catalog.statement_timestamp()) IS NOT TRUE END) THEN 'replaced'
                WHEN a.began_at IS NULL THEN 'pending' ELSE 'active' END AS state,
           a.note, a.made_by, a.made_at, a.decided_by, a.began_at, a.terms, a.parts, a.key
      FROM risk_alert.party_action a;
COMMENT ON VIEW risk_alert.party_actions IS 'what analysts have done about parties and single payments, with the reasons';
COMMENT ON COLUMN risk_alert.party_actions.action_id IS 'for approve_action() and reject_action()';
COMMENT ON COLUMN risk_alert.party_actions.action IS 'block, trust, unblock, note, limit, pass, fraud or no fraud';
COMMENT ON COLUMN risk_alert.party_actions.stream IS 'the stream of a limit or payment; NULL for a party';
COMMENT ON COLUMN risk_alert.party_actions.name IS 'the party''s kind, or the limit''s name; NULL for a payment';
COMMENT ON COLUMN risk_alert.party_actions.value IS 'the party, the limit''s entity, or the payment''s key';
COMMENT ON COLUMN risk_alert.party_actions.maximum IS 'the entity''s own maximum; NULL if it gets the usual one back';
COMMENT ON COLUMN risk_alert.party_actions.until IS 'when it expires, or NULL';
COMMENT ON COLUMN risk_alert.party_actions.state IS 'pending, rejected, active, replaced while a later action applies or once a later request has overtaken it, expired, or used; copy for a pass of another node, whose name follows the key in `value`';
COMMENT ON COLUMN risk_alert.party_actions.note IS 'the reason';
COMMENT ON COLUMN risk_alert.party_actions.made_by IS 'who asked for it';
COMMENT ON COLUMN risk_alert.party_actions.made_at IS 'when that was';
COMMENT ON COLUMN risk_alert.party_actions.decided_by IS 'who approved or rejected it, if that was needed';
COMMENT ON COLUMN risk_alert.party_actions.began_at IS 'when it took effect';
COMMENT ON COLUMN risk_alert.party_actions.terms IS 'of a pass, the values that the retry must have';
COMMENT ON COLUMN risk_alert.party_actions.parts IS '`value` as an array';
COMMENT ON COLUMN risk_alert.party_actions.key IS 'a hash of `name` and `value` that is indexed';

CREATE FUNCTION risk_alert.is_blocked(kind text, value anyelement) RETURNS bool
    LANGUAGE c STABLE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_is_blocked';
COMMENT ON FUNCTION risk_alert.is_blocked(text, anyelement) IS 'true if block_party() applies to the party; in a backtest, at the event''s time';
REVOKE ALL ON FUNCTION risk_alert.is_blocked(text, anyelement) FROM PUBLIC;

CREATE FUNCTION risk_alert.is_trusted(kind text, value anyelement) RETURNS bool
    LANGUAGE c STABLE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_is_trusted';
COMMENT ON FUNCTION risk_alert.is_trusted(text, anyelement) IS 'true if trust_party() applies to the party; in a backtest, at the event''s time';
REVOKE ALL ON FUNCTION risk_alert.is_trusted(text, anyelement) FROM PUBLIC;

CREATE FUNCTION risk_alert.overridden_maximum(stream text, name text, at timestamptz, VARIADIC entity "any") RETURNS numeric
    LANGUAGE c STABLE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_overridden_maximum';
COMMENT ON FUNCTION risk_alert.overridden_maximum(text, text, timestamptz, "any") IS
    'returns the maximum that override_limit() had given an entity at a time, or NULL. A null `at` means now';
REVOKE ALL ON FUNCTION risk_alert.overridden_maximum(text, text, timestamptz, "any") FROM PUBLIC;

-- Validates a new action.  Trusting a blocked party is refused, and so is an unblock that was requested before the
-- present block, since either would lift a block by accident.
CREATE FUNCTION risk_alert_internal._check_action(a risk_alert.party_action) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF a.until <= clock_timestamp() THEN
        RAISE invalid_parameter_value USING MESSAGE = 'the action would have expired already',
            DETAIL = format('"until" is %s.', a.until), HINT = 'Give a later time, as in until => now() + interval ''1 day''.';
    ELSIF a.action IN ('trust', 'unblock') AND EXISTS (
        SELECT FROM risk_alert.party_actions b
         WHERE (b.key, b.action, b.state) = (risk_alert_internal._action_key(a.subject, a.parts), 'block', 'active')
           AND (a.action = 'trust' OR b.began_at > a.made_at)) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format(CASE a.action WHEN 'trust' THEN '%s %s is blocked' ELSE '%s %s was blocked after this request' END,
                             a.subject, a.parts[1]),
            HINT = format('SELECT risk_alert.unblock_party(%L, %L, ''why'')', a.subject, a.parts[1]);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_action(risk_alert.party_action) IS 'internal: refuses an action that cannot take effect';

CREATE FUNCTION risk_alert_internal._record_action(given jsonb, needs_approval bool, ticket bigint) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    a CONSTANT risk_alert.party_action := jsonb_populate_record(NULL::risk_alert.party_action, given);
    is_first CONSTANT bool := a.action IN ('block', 'trust', 'limit', 'pass')
        AND NOT EXISTS (SELECT FROM risk_alert.party_action t WHERE (t.action, t.subject) = (a.action, a.subject));
    waits CONSTANT bool := a.action NOT IN ('note', 'fraud', 'no fraud') AND (needs_approval OR risk_alert_internal._approval_required())
                           AND NOT (SELECT r.rolsuper FROM pg_roles r WHERE r.oid = caller);
BEGIN
    PERFORM risk_alert_internal._check_length('note', a.note), risk_alert_internal._check_action(a);
    IF (a.note ~ '[^[:space:]]') IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = 'the action needs a note',
            HINT = 'Give the reason, as in note => ''the customer has called''.';
    END IF;

    -- The first action on a column makes it a party, whose values alerts and refused rows show to all their
    -- readers.  So the caller must be allowed to read it.
    IF is_first AND a.stream IS NULL AND a.subject NOT IN (SELECT c.kind FROM risk_alert_internal._party_columns(NULL) c) AND EXISTS (
        SELECT FROM risk_alert_internal._party_columns(a.subject) c JOIN risk_alert.stream s ON s.name = c.stream
         WHERE NOT has_column_privilege(caller, s.relation, c.attname, 'SELECT')) THEN
        RAISE insufficient_privilege USING MESSAGE = format('permission denied for column %I', a.subject),
            DETAIL = 'No stream has it as a party or entity yet, so this needs SELECT on it in each stream.',
            HINT = 'Ask an administrator to name it in the stream''s parties.';
    END IF;
    INSERT INTO risk_alert.party_action (action_id, action, stream, subject, parts, maximum, began_at, until, terms, note, made_by)
        VALUES (a.action_id, a.action, a.stream, a.subject, a.parts, a.maximum, CASE WHEN NOT waits THEN clock_timestamp() END,
                a.until, a.terms, a.note, pg_get_userbyid(caller));

    -- After the first action of its kind, reload the affected rule sets, which look up only the kinds of action
    -- that exist
    PERFORM risk_alert_internal._refresh_stream(s.stream_id) FROM risk_alert.stream s
      WHERE is_first AND CASE WHEN a.stream IS NULL THEN s.name IN (SELECT c.stream FROM risk_alert_internal._party_columns(a.subject) c)
                              ELSE s.name = a.stream OR (s.stream_id, a.subject) IN (
                                  SELECT l.stream_id, l.name FROM risk_alert_internal._limits l) END
      ORDER BY s.stream_id;
    RETURN CASE WHEN waits THEN 'pending' ELSE 'active' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._record_action(jsonb, bool, bigint) IS 'internal: stores an action on this node, and returns its state';

CREATE FUNCTION risk_alert_internal._nodes_of_action(action text, stream text, subject text) RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN action IN ('fraud', 'no fraud') OR NOT EXISTS (SELECT FROM risk_alert.streams s WHERE s.scope = 'cluster') THEN '{}'
                WHEN risk_alert_internal._spans_nodes($2)
                     -- pass_once() is forwarded to the payment's node, which then makes the copies
                     OR (action = 'pass' AND EXISTS (SELECT FROM risk_alert.streams s WHERE (s.stream, s.scope) = ($2, 'cluster')))
                     OR EXISTS (SELECT FROM risk_alert_internal._party_columns(subject) c
                                 WHERE $2 IS NULL AND risk_alert_internal._spans_nodes(c.stream))
                THEN risk_alert_internal._other_nodes(true) ELSE '{}' END
$$;
COMMENT ON FUNCTION risk_alert_internal._nodes_of_action(text, text, text) IS 'internal: the other nodes that need a copy of an action';

CREATE FUNCTION risk_alert_internal._shared_actions() RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
    WITH shared AS (SELECT s.stream FROM risk_alert.streams s WHERE s.scope = 'cluster')
    SELECT jsonb_build_object('count', count(*), 'checksum', sum(hashtextextended(a.action_id::text, 0))) FROM risk_alert.party_actions a
     WHERE a.state = 'active' AND (a.action = 'limit' AND a.maximum IS NOT NULL AND a.stream IN (TABLE shared)
            OR a.action IN ('block', 'trust') AND a.name IN (SELECT c.kind FROM risk_alert_internal._party_columns(NULL) c JOIN shared USING (stream)))
$$;
COMMENT ON FUNCTION risk_alert_internal._shared_actions() IS 'internal: a summary of the actions that must be in force on all nodes';

-- Returns the actions that a node which catches up must copy.  These include actions that end others, such as an
-- unblock, and those that have expired within a day, since rows that are scored again need them.
CREATE FUNCTION risk_alert_internal._actions_to_copy() RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
    WITH shared AS (SELECT s.stream FROM risk_alert.streams s WHERE s.scope = 'cluster')
    SELECT COALESCE(jsonb_agg(to_jsonb(a) - 'key'), '[]') FROM risk_alert.party_action a
     WHERE a.began_at IS NOT NULL AND (a.until < now() - interval '1 day') IS NOT TRUE
       AND (a.action = 'limit' AND a.stream IN (TABLE shared)
            OR a.action IN ('block', 'trust', 'unblock')
               AND a.subject IN (SELECT c.kind FROM risk_alert_internal._party_columns(NULL) c JOIN shared USING (stream)))
$$;
COMMENT ON FUNCTION risk_alert_internal._actions_to_copy() IS 'internal: the actions that a node which catches up must have';

-- Stores actions from another node.  One that needed no approval there waits for an approval if this node requires
-- one.
CREATE FUNCTION risk_alert_internal._adopt_actions(actions jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
BEGIN
    INSERT INTO risk_alert.party_action AS t (action_id, action, stream, subject, parts, maximum, began_at, until, note, made_at, made_by,
                                              made_login, decided_at, decided_by)
        SELECT a.action_id, a.action, a.stream, a.subject, a.parts, a.maximum,
               CASE WHEN a.decided_by IS NOT NULL OR NOT risk_alert_internal._approval_required()
                         OR a.made_by IN (SELECT r.rolname FROM pg_roles r WHERE r.rolsuper) THEN a.began_at END,
               a.until, a.note, a.made_at, a.made_by, a.made_login, a.decided_at, a.decided_by
          FROM jsonb_populate_recordset(NULL::risk_alert.party_action, actions) a
        ON CONFLICT (action_id) DO UPDATE SET (began_at, decided_at, decided_by) = (excluded.began_at, excluded.decided_at, excluded.decided_by)
         WHERE t.began_at IS NULL AND t.decided_at IS NULL AND excluded.decided_at IS NOT NULL;
    IF FOUND THEN
        PERFORM risk_alert_internal._refresh_stream(s.stream_id) FROM risk_alert.stream s WHERE risk_alert_internal._is_spread(s)
          ORDER BY s.stream_id;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._adopt_actions(jsonb) IS 'internal: stores the actions of another node that this one lacks';

-- Copies blocks, trust and overrides from the node that publishes, since a new node needs them before its first
-- payment.  A Citus worker that fetches a publication asks the coordinator.
CREATE FUNCTION risk_alert_internal._copy_publishers_actions() RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._adopt_actions(g.result -> 'actions')
      FROM risk_alert_internal._gather(
               ARRAY(SELECT v.srvname::text FROM pg_foreign_server v
                      WHERE v.srvname <> current_setting('risk_alert.node_name')
                        AND CASE WHEN risk_alert_internal._serves_node() THEN v.srvname = current_setting('risk_alert_asked.node')
                                 ELSE 'citus_group=0' = ANY (v.srvoptions) END),
               format('SELECT risk_alert_internal._actions_to_copy() AS actions WHERE risk_alert_internal._shared_actions() <> %L',
                      risk_alert_internal._shared_actions()),
               'the blocks and overrides of node "%s" could not be copied') g
$$;
COMMENT ON FUNCTION risk_alert_internal._copy_publishers_actions() IS 'internal: copies the actions of the node from which a publication comes';

CREATE FUNCTION risk_alert_internal._take_action(action text, stream text, subject text, parts text[], until timestamptz, note text,
                                                 maximum numeric DEFAULT NULL, terms jsonb DEFAULT NULL) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    given CONSTANT jsonb := jsonb_build_object(
        'action_id', gen_random_uuid(), 'action', action, 'stream', stream, 'subject', subject, 'parts', parts,
        'until', NULLIF(until, 'infinity'), 'note', note, 'maximum', maximum, 'terms', terms);
    state CONSTANT text := risk_alert_internal._record_action(given, false, risk_alert_internal._ticket());
    copy CONSTANT jsonb := CASE WHEN action <> 'pass' THEN given        -- see scale/retries.sql
                                ELSE given || jsonb_build_object('parts', parts || risk_alert_internal._this_node()) END;
BEGIN
    PERFORM risk_alert_internal._act_on_nodes(
        risk_alert_internal._nodes_of_action(action, stream, subject), '_record_action', ARRAY[copy::text, (state = 'pending')::text],
        'the action does not apply on node "%s"', 'With a coordination service, the node copies it when it is back. Otherwise repeat the call. cluster_health reports a difference.');
    IF state = 'pending' THEN
        RAISE NOTICE 'the action takes effect once another analyst or administrator approves it'
            USING HINT = 'SELECT * FROM risk_alert.party_actions WHERE state = ''pending'' -- then call approve_action()';
    END IF;
    RETURN state;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._take_action(text, text, text, text[], timestamptz, text, numeric, jsonb) IS
    'internal: stores an action on all nodes that need it, and returns active or pending';

CREATE FUNCTION risk_alert_internal._decide_action(wanted uuid, approves bool, ticket bigint) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    a risk_alert.party_action;
BEGIN
    SELECT * INTO a FROM risk_alert.party_action t WHERE t.action_id = wanted FOR UPDATE;
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('action %s does not exist', wanted),
            HINT = 'SELECT * FROM risk_alert.party_actions WHERE state = ''pending''';
    ELSIF a.decided_at IS NOT NULL AND (a.began_at IS NOT NULL) = approves THEN
        RETURN false;
    ELSIF num_nonnulls(a.began_at, a.decided_at) > 0 THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the action has %s already', CASE WHEN a.began_at IS NULL THEN 'been rejected' ELSE 'taken effect' END);
    ELSIF approves AND EXISTS (SELECT FROM risk_alert.party_actions v WHERE (v.action_id, v.state) = (wanted, 'replaced')) THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'a later request has replaced this one',
            DETAIL = 'It has taken effect already, or asks for the same kind of action.',
            HINT = 'Look at the latest request, and ask again if this action is still needed.';
    ELSIF approves AND (a.made_by = pg_get_userbyid(caller) OR a.made_login = session_user)
          AND NOT (SELECT r.rolsuper FROM pg_roles r WHERE r.oid = caller) THEN
        RAISE insufficient_privilege USING MESSAGE = 'you cannot approve your own action',
            HINT = 'Ask another analyst or administrator, who logs in under another name.';
    END IF;
    PERFORM risk_alert_internal._check_action(a) WHERE approves;
    UPDATE risk_alert.party_action t
       SET (decided_at, decided_by, began_at) = (clock_timestamp(), pg_get_userbyid(caller), CASE WHEN approves THEN clock_timestamp() END)
     WHERE t.action_id = wanted;
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._decide_action(uuid, bool, bigint) IS 'internal: approves or rejects an action on this node';

CREATE FUNCTION risk_alert_internal._decide_everywhere(wanted uuid, approves bool) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    changed CONSTANT bool := risk_alert_internal._decide_action(wanted, approves, risk_alert_internal._ticket());
BEGIN
    PERFORM risk_alert_internal._act_on_nodes(
                risk_alert_internal._nodes_of_action(a.action, a.stream, a.name), '_decide_action', ARRAY[wanted::text, approves::text],
                'the action is not decided on node "%s"', 'Repeat the call once that node answers.')
       FROM risk_alert.party_actions a WHERE a.action_id = wanted AND a.action <> 'pass';
    RETURN changed;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._decide_everywhere(uuid, bool) IS 'internal: approves or rejects an action and its copies';

CREATE FUNCTION risk_alert.approve_action(action_id uuid) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._decide_everywhere(action_id, true);
COMMENT ON FUNCTION risk_alert.approve_action(uuid) IS
    'lets another person''s pending action of view party_actions take effect. Returns false if it has been approved already';
REVOKE ALL ON FUNCTION risk_alert.approve_action(uuid) FROM PUBLIC;

CREATE FUNCTION risk_alert.reject_action(action_id uuid) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._decide_everywhere(action_id, false);
COMMENT ON FUNCTION risk_alert.reject_action(uuid) IS 'rejects or withdraws a pending action. Returns false if it has been rejected already';
REVOKE ALL ON FUNCTION risk_alert.reject_action(uuid) FROM PUBLIC;
