-- Actions about one payment: a pass for its retry, and the report of a fraud.  Both stay on the payment's node.

-- Returns the values that the retry of a refused or denied row must have in order to use a pass: its currency, and all
-- columns that the rules read except times.  If no party column identifies the customer, the key must do that, so
-- the application must choose it.
CREATE FUNCTION risk_alert_internal._pass_terms(stream_name text, event jsonb, rules text[]) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    state CONSTANT text[] := (SELECT risk_alert_internal._expression_names(concat_ws(', ', o.draft, o.paid, o.void, o.forced))
                                FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id AND num_nonnulls(o.draft, o.paid, o.void, o.forced) > 0);
    marks CONSTANT text[] := ARRAY(
        SELECT unnest(o.columns)
          FROM risk_alert_internal._screens(s.relation) t, risk_alert_internal._parse_screen(t.arguments) o);
    binding record;
    terms jsonb;
BEGIN
    SELECT n AS name, r.rule_id, r.kind = 'limit' AS is_limit, r.approvals INTO binding
      FROM unnest(rules) n LEFT JOIN risk_alert.rule r ON (r.stream_id, r.name) = (s.stream_id, n)
     WHERE n = 'blocked_party' OR r.kind = 'limit' OR r.approvals = 2 OR EXISTS (
               SELECT FROM risk_alert.reference f
                WHERE f.stream_id = s.stream_id AND risk_alert_internal._is_sanctions_table(f.relation)
                  AND risk_alert_internal._mentions_reference(f.name, r.condition));
    IF FOUND THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('no pass lifts rule "%s"', binding.name),
            HINT = CASE WHEN binding.is_limit THEN 'Raise the customer''s limit with risk_alert.override_limit().'
                        WHEN binding.approvals = 2 THEN 'The payment needs the approvals of two analysts.'
                        WHEN binding.rule_id IS NOT NULL THEN 'Clear the hit with risk_alert.clear_hits().'
                        ELSE 'End the block with risk_alert.unblock_party().' END;
    END IF;
    SELECT COALESCE(jsonb_object_agg(a.attname, event -> a.attname::text), '{}') INTO terms
      FROM risk_alert.capture_layout l JOIN pg_attribute a ON a.attrelid = s.relation
       AND (a.attnum = ANY (l.attnums) OR a.attname = risk_alert_internal._currency_of(s.relation) AND event ? a.attname::text)
     WHERE l.layout_id = s.layout_id AND a.attname <> ALL (s.key) AND a.attname <> ALL (marks)
       AND (quote_ident(a.attname) = ANY (state)) IS NOT TRUE
       AND risk_alert_internal._column_base_type(s.relation, a.attname) <> ALL ('{timestamptz,timestamp,date}'::regtype[]::oid[]);
    IF NOT EXISTS (SELECT FROM risk_alert_internal._party_columns(NULL) c
                    WHERE c.stream = s.name AND (c.reference IS NOT NULL OR terms -> c.attname::text <> 'null')) THEN
        terms := terms || (SELECT jsonb_object_agg(k, event -> k::text) FROM unnest(risk_alert_internal._chosen_key(s.stream_id)) k);
        IF terms IS NULL THEN
            RAISE object_not_in_prerequisite_state USING MESSAGE = 'the retry of this payment could not be recognized',
                DETAIL = 'The table generates its key, and no column is known to say whose payment it is.',
                HINT = 'Declare such a column with the option parties of risk_alert.alter_stream().';
        END IF;
    END IF;
    IF NOT event @> terms THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'some values of the refused payment are not known',
            DETAIL = 'The rules read other columns by now, or you may not read them.',
            HINT = 'Let the customer try again, and give the pass to that attempt.';
    END IF;
    RETURN terms;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._pass_terms(text, jsonb, text[]) IS 'internal: what a pass for a refused row covers';

-- Returns the latest event with this key.  find_events() warns that it covers one node, but _give_pass() asks the others.
CREATE FUNCTION risk_alert_internal._latest_event(stream text, key text) RETURNS risk_alert_internal._event_row
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = error
AS $$ SELECT e FROM risk_alert.find_events($1, event_key => $2, max_rows => 1) e $$;
COMMENT ON FUNCTION risk_alert_internal._latest_event(text, text) IS 'internal: the event to which pass_once() applies, or NULL';

CREATE FUNCTION risk_alert_internal._give_pass(stream text, e risk_alert_internal._event_row, key text, until timestamptz, note text)
    RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    review CONSTANT text := (SELECT r.state FROM risk_alert_internal._own_reviews r WHERE (r.stream, r.event_key) = (_give_pass.stream, e.event_key));
    wanted jsonb;
    earlier text;
    node text := risk_alert_internal._node_of_row(stream, e.event_key, e.event);
BEGIN
    PERFORM risk_alert_internal._not_null('event_key,until', key, until::text);
    IF e.event_key IS NULL AND risk_alert_internal._spans_nodes(stream) THEN
        SELECT g.node INTO node
          FROM risk_alert_internal._gather(risk_alert_internal._other_nodes(true),
                                           format('SELECT e.event_key FROM risk_alert_internal._latest_event(%L, %L) e', stream, key),
                                           'the refused payments of node "%s" are missing') g
         WHERE g.result ->> 'event_key' IS NOT NULL ORDER BY g.node;
    END IF;
    IF node IS NOT NULL THEN
        RETURN risk_alert_internal._call_on(node, 'pass_once', stream, key, to_jsonb(until) #>> '{}', note) #>> '{}';
    ELSIF review = 'waiting' THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('event "%s" waits for a verdict', left(key, 100)),
            HINT = format('SELECT risk_alert.settle_review(%L, %L, ''approve'')', stream, key);
    ELSIF (e.decision = 'deny' OR review = 'denied') IS NOT TRUE OR e.event IS NULL THEN
        RAISE undefined_object USING MESSAGE = format('stream "%s" has no refused event "%s"', stream, left(key, 100)),
            HINT = format('SELECT * FROM risk_alert.find_events(%L, decision => ''deny'')', stream);
    END IF;
    wanted := risk_alert_internal._pass_terms(stream, e.event, e.rules);

    -- Reuse an existing pass with the same terms, so that a repeated call does not let a second payment through
    PERFORM pg_advisory_xact_lock(jsonb_hash_extended(wanted, hashtext(stream)));
    PERFORM risk_alert_internal._check_snapshot(
        'the passes', 'SELECT count(*) FROM risk_alert.party_actions a WHERE (a.action, a.stream) = (''pass'', $1)', stream);
    SELECT a.state INTO earlier FROM risk_alert.party_actions a
     WHERE (a.action, a.stream, a.terms) = ('pass', _give_pass.stream, wanted) AND a.state IN ('active', 'pending');
    RETURN COALESCE(earlier, risk_alert_internal._take_action('pass', stream, stream, ARRAY[e.event_key], until, note, terms => wanted));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._give_pass(text, risk_alert_internal._event_row, text, timestamptz, text) IS
    'internal: see pass_once()';

CREATE FUNCTION risk_alert.pass_once(stream text, event_key text, until timestamptz DEFAULT now() + interval '1 day',
                                     note text DEFAULT NULL) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._give_pass(stream, risk_alert_internal._latest_event(stream, event_key), event_key, until, note);
COMMENT ON FUNCTION risk_alert.pass_once(text, text, timestamptz, text) IS
    'lets a refused or denied payment pass once if it is tried again before `until`, also under another key. Limits, '
    'blocks and sanctions hits still apply. `note` is required. Returns active, or pending if it needs approval';
REVOKE ALL ON FUNCTION risk_alert.pass_once(text, text, timestamptz, text) FROM PUBLIC;

-- "lifted" has the key of a row, followed by the names of rules, each with the values that it has read
CREATE FUNCTION risk_alert_internal._lifted_digests(lifted text[]) RETURNS bytea[]
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT ARRAY(SELECT risk_alert_internal._key_digest(ARRAY[lifted[1], rule]::text) FROM unnest(lifted[2:]) rule) $$;
COMMENT ON FUNCTION risk_alert_internal._lifted_digests(text[]) IS 'internal: what a used pass records of a row and its rules';

CREATE FUNCTION risk_alert_internal._pass_has_covered(stream_name text, lifted text[]) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.party_action a, risk_alert_internal._lifted_digests($2) digests
                    WHERE (a.action, a.subject) = ('pass', stream_name) AND digests <@ a.lifted)
$$;
COMMENT ON FUNCTION risk_alert_internal._pass_has_covered(text, text[]) IS 'internal: whether a pass has lifted these rules for a row';

-- Called by src/screen/review/passes.c.  Of two concurrent retries, the second skips the locked pass and is refused.
CREATE FUNCTION risk_alert_internal._use_pass(stream_name text, event jsonb, lifted text[]) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.party_action t SET (used_at, lifted) = (clock_timestamp(), risk_alert_internal._lifted_digests($3))
     WHERE t.action_id = (SELECT a.action_id FROM risk_alert.party_action a
                           WHERE (a.action, a.subject) = ('pass', stream_name) AND a.until > statement_timestamp()
                             AND a.began_at IS NOT NULL AND a.used_at IS NULL AND cardinality(a.parts) = 1 AND event || a.terms = event
                           ORDER BY a.until LIMIT 1 FOR UPDATE SKIP LOCKED);
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._use_pass(text, jsonb, text[]) IS 'internal: uses up a pass that covers a row; false if there is none';

CREATE FUNCTION risk_alert_internal._is_reported(of_stream int, key text, at timestamptz) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.stream s, risk_alert.party_actions a
                    WHERE s.stream_id = of_stream AND a.key = risk_alert_internal._action_key(s.name, ARRAY[$2])
                      AND (a.action, a.stream, a.value, a.state) = ('fraud', s.name, $2, 'active'))
       AND EXISTS (SELECT FROM risk_alert.confirmed_event c     -- an earlier payment with this key has another time
                    WHERE (c.stream_id, c.event_time, c.key_digest) = (of_stream, at, risk_alert_internal._key_digest($2))
                      AND c.withdrawn_at IS NULL)
$$;
COMMENT ON FUNCTION risk_alert_internal._is_reported(int, text, timestamptz) IS 'internal: whether report_fraud() stands for an event';

CREATE FUNCTION risk_alert_internal._report_fraud(stream_name text, given_key text, key text, at timestamptz, remark text, withdraw bool,
                                                  ticket bigint) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    digest CONSTANT bytea := risk_alert_internal._key_digest(key);
BEGIN
    PERFORM risk_alert_internal._not_null('event_key,withdraw', given_key, withdraw::text);
    IF key IS NULL OR at IS NULL THEN
        RAISE undefined_object USING MESSAGE = format('stream "%s" has no stored event "%s"', s.name, left(given_key, 100)),
            DETAIL = 'A refused payment has cost nothing, and cannot be reported.',
            HINT = format('SELECT * FROM risk_alert.search(%L)', left(given_key, 100));
    END IF;
    PERFORM pg_advisory_xact_lock(risk_alert_internal._action_key(s.name, ARRAY[key]));
    IF risk_alert_internal._is_reported(s.stream_id, key, at) <> withdraw THEN
        RETURN false;
    END IF;
    PERFORM risk_alert_internal._record_action(jsonb_build_object(
        'action_id', gen_random_uuid(), 'action', CASE WHEN withdraw THEN 'no fraud' ELSE 'fraud' END, 'stream', s.name,
        'subject', s.name, 'parts', ARRAY[key], 'note', remark), false, ticket);
    IF withdraw THEN
        -- withdraw the confirmation as fraud, unless an analyst has also confirmed it by resolving its alert or
        -- denying its review
        UPDATE risk_alert.confirmed_event c SET withdrawn_at = clock_timestamp()
         WHERE (c.stream_id, c.event_time, c.key_digest) = (s.stream_id, at, digest) AND c.withdrawn_at IS NULL
           AND NOT EXISTS (SELECT FROM risk_alert_internal._judgements e
                            WHERE (e.stream_id, e.event_id, e.event_time) = (s.stream_id, risk_alert_internal._event_id(key), at)
                              AND e.is_fraud)
           AND NOT EXISTS (SELECT FROM risk_alert_internal._own_reviews r
                            WHERE (r.stream, r.event_key, r.state) = (s.name, key, 'denied') AND r.decided_by IS NOT NULL);
    ELSE
        INSERT INTO risk_alert.confirmed_event SELECT s.stream_id, at, digest, clock_timestamp()
         WHERE NOT EXISTS (SELECT FROM risk_alert.confirmed_event c
                            WHERE (c.stream_id, c.event_time, c.key_digest) = (s.stream_id, at, digest) AND c.withdrawn_at IS NULL);
    END IF;
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_fraud(text, text, text, timestamptz, text, bool, bigint) IS 'internal: see report_fraud()';

CREATE FUNCTION risk_alert.report_fraud(stream text, event_key text, note text, withdraw bool DEFAULT false) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT CASE WHEN node IS NULL
                THEN risk_alert_internal._report_fraud(stream, report_fraud.event_key, e.event_key, e.event_time, note, withdraw,
                                                       risk_alert_internal._ticket())
                ELSE risk_alert_internal._call_on(node, 'report_fraud', stream, e.event_key, note, withdraw::text)::bool END
      FROM (SELECT) one_row
      LEFT JOIN risk_alert.find_events(stream, event_key => report_fraud.event_key, max_rows => 1000) e
        ON e.source OPERATOR(pg_catalog.=) 'stored', risk_alert_internal._node_of_row(stream, e.event_key, e.event) node LIMIT 1;
END;
COMMENT ON FUNCTION risk_alert.report_fraud(text, text, text, bool) IS
    'records that a stored event was a fraud, whether or not it had an alert; with `withdraw`, takes that back. It then '
    'counts as confirmed in labels, features and figures. Returns false if that changes nothing';
REVOKE ALL ON FUNCTION risk_alert.report_fraud(text, text, text, bool) FROM PUBLIC;
