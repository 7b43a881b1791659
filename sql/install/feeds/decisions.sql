-- Writes to the source the decisions that change without a review: after new terms, the block of a party, or a late call of
-- decide().  Verdicts of reviews are in reservations.sql.
--
-- A row of unsent_decision only names a payment.  The decision is read when it is sent, so order and repetition do not matter.

-- Not included in dumps, since the feed must begin again after a restore.
CREATE TABLE risk_alert.unsent_decision (
    stream_id int NOT NULL,
    event_key text,
    block     uuid,
    since     timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    send_at   timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    error     text,
    id        uuid PRIMARY KEY DEFAULT pg_catalog.gen_random_uuid()
);
CREATE INDEX unsent_decision_due ON risk_alert.unsent_decision (send_at);
COMMENT ON TABLE risk_alert.unsent_decision IS 'payments of followed tables whose source may have an outdated decision';
COMMENT ON COLUMN risk_alert.unsent_decision.stream_id IS 'the stream, which may be gone';
COMMENT ON COLUMN risk_alert.unsent_decision.event_key IS 'the payment; NULL for all that the block may concern';
COMMENT ON COLUMN risk_alert.unsent_decision.block IS 'the action_id of a block that may end the payment''s approval, or NULL';
COMMENT ON COLUMN risk_alert.unsent_decision.since IS 'when the row was added';
COMMENT ON COLUMN risk_alert.unsent_decision.send_at IS 'when the next attempt is due';
COMMENT ON COLUMN risk_alert.unsent_decision.error IS 'why the latest attempt has failed';
COMMENT ON COLUMN risk_alert.unsent_decision.id IS 'identifies the row';
COMMENT ON INDEX risk_alert.unsent_decision_due IS 'finds the next one to send';

CREATE FUNCTION risk_alert_internal._judge_stored(stream text, event_key text, anyway bool) RETURNS bool
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_judge_stored';
COMMENT ON FUNCTION risk_alert_internal._judge_stored(text, text, bool) IS
    'internal: has the screen judge a stored row that has no decision, or `anyway`; false if it refuses the row with an error';

CREATE FUNCTION risk_alert_internal._send_decision(of_stream int, key text) RETURNS bool
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    INSERT INTO risk_alert.unsent_decision SELECT of_stream, key WHERE risk_alert_internal._send_time(of_stream) IS NOT NULL;
    SELECT true
$$;
COMMENT ON FUNCTION risk_alert_internal._send_decision(int, text) IS 'internal: has a payment''s decision written to its source, if that takes verdicts';

-- The delay lets payments commit that were being approved when the block began
CREATE FUNCTION risk_alert_internal._note_block() RETURNS trigger
    LANGUAGE plpgsql SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    INSERT INTO risk_alert.unsent_decision (stream_id, block, send_at)
        SELECT s.stream_id, NEW.action_id, clock_timestamp() + '1 second'
          FROM risk_alert.followed f JOIN risk_alert.stream s USING (relation) WHERE f.write_back IS NOT NULL;
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_block() IS 'internal: has the approvals of a blocked party withdrawn at the sources';
CREATE TRIGGER note_block AFTER INSERT OR UPDATE OF began_at ON risk_alert.party_action
    FOR EACH ROW WHEN (NEW.action = 'block' AND NEW.began_at IS NOT NULL) EXECUTE FUNCTION risk_alert_internal._note_block();
COMMENT ON TRIGGER note_block ON risk_alert.party_action IS 'tells the sources of followed tables';

-- Returns the keys and decisions of a stream's open payments that meet a condition on the row t
CREATE FUNCTION risk_alert_internal._open_payments(s risk_alert.stream, condition text) RETURNS TABLE (event_key text, decision text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
    SET extra_float_digits = 3
AS $$
    SELECT p ->> 0, p ->> 1 FROM risk_alert_internal._state_conditions(s.stream_id) c,
           jsonb_array_elements(risk_alert_internal._query_as_owner(s.relation, format(
               'SELECT COALESCE(jsonb_agg(ARRAY[(%s)::text, (%s)::text]), ''[]'') FROM %s t WHERE (%s) AND %s IS NOT TRUE AND %s IS NOT TRUE',
               (SELECT string_agg(format('t.%I', k), ', ') FROM unnest(s.key) k), (risk_alert_internal._denial_marks(s)).decision,
               s.relation, COALESCE(condition, 'false'), COALESCE(c.takes_no_room, 'false'), COALESCE(c.has_left, 'false')))::jsonb) p
$$;
COMMENT ON FUNCTION risk_alert_internal._open_payments(risk_alert.stream, text) IS 'internal: payments that are neither drafts, void nor paid';

-- Takes one step for a row of unsent_decision, and returns why it has failed, or NULL.  A new decision is sent in a later step,
-- after it has been committed.  While a payment cannot be judged, its approval is replaced by "review".
CREATE FUNCTION risk_alert_internal._settle_decision(s risk_alert.stream, u risk_alert.unsent_decision) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    p record;
    failure text;
BEGIN
    IF u.event_key IS NULL THEN
        INSERT INTO risk_alert.unsent_decision
            SELECT s.stream_id, o.event_key, u.block FROM risk_alert_internal._open_payments(s, (
                       SELECT string_agg(CASE WHEN c.reference IS NOT NULL THEN 'true' ELSE risk_alert_internal._equals_text(
                                  s.relation, c.attname, quote_nullable(risk_alert_internal._as_type(a.parts[1], c.type))) END, ' OR ')
                         FROM risk_alert.party_action a, risk_alert_internal._party_columns(a.subject) c
                        WHERE a.action_id = u.block AND c.stream = s.name)) o
             WHERE o.decision IN ('approve', 'challenge');
        RETURN NULL;
    END IF;
    SELECT * INTO p FROM risk_alert_internal._open_payments(s, risk_alert_internal._row_by_key(s, quote_literal(u.event_key)));
    IF NOT FOUND OR u.block IS NOT NULL AND p.decision IN ('approve', 'challenge') AND ('blocked_party' = ANY (
           (risk_alert_internal._score_again(s.name, u.event_key, s.version, clock_timestamp(), 0)).rules)) IS NOT TRUE THEN
        RETURN NULL;
    ELSIF p.decision IS NULL OR u.block IS NOT NULL AND p.decision IN ('approve', 'challenge') THEN
        BEGIN
            PERFORM risk_alert_internal._catch_up(s.stream_id, 2000);
            PERFORM risk_alert_internal._judge_stored(s.name, u.event_key, p.decision IS NOT NULL);
            IF EXISTS (SELECT FROM risk_alert_internal._open_payments(s, risk_alert_internal._row_by_key(s, quote_literal(u.event_key))) o
                        WHERE o.decision IS NOT DISTINCT FROM p.decision) THEN
                RAISE object_not_in_prerequisite_state USING MESSAGE = 'the screen does not mark the payment';
            END IF;
            -- the feed has cleared the approval, so the screen has not seen that there was one
            PERFORM risk_alert_internal._withdraw_approval(s.stream_id, u.event_key, d.event_time, 0, d.decision)
               FROM risk_alert_internal._stored_decision(s.name, u.event_key) d WHERE p.decision IS NULL AND d.decision IN ('review', 'deny');
            PERFORM risk_alert_internal._send_decision(s.stream_id, u.event_key);
            RETURN NULL;
        EXCEPTION WHEN OTHERS THEN
            failure := left(SQLERRM, 500);
            p.decision := NULL;
        END;
    END IF;
    RETURN COALESCE(risk_alert_internal._write_back(s, u.event_key,
                        CASE p.decision WHEN 'approve' THEN 'approved' WHEN 'deny' THEN 'denied' ELSE 'waiting' END), failure);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._settle_decision(risk_alert.stream, risk_alert.unsent_decision) IS
    'internal: judges a payment again if need be, or writes its decision to the source';

CREATE FUNCTION risk_alert_internal._send_next_decision() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    u CONSTANT risk_alert.unsent_decision := (SELECT t FROM risk_alert.unsent_decision t WHERE t.send_at <= statement_timestamp()
                                               ORDER BY t.send_at LIMIT 1);
    failure text;
BEGIN
    BEGIN
        SELECT risk_alert_internal._settle_decision(s, u) INTO failure FROM risk_alert.stream s
         WHERE s.stream_id = u.stream_id AND risk_alert_internal._write_back_column(s.relation) IS NOT NULL;
    EXCEPTION WHEN OTHERS OR query_canceled THEN
        failure := left(SQLERRM, 500);
    END;
    DELETE FROM risk_alert.unsent_decision t WHERE t.id = u.id AND failure IS NULL;
    UPDATE risk_alert.unsent_decision t SET (error, send_at) = (failure, risk_alert_internal._retry_time(t.since)) WHERE t.id = u.id;
    RETURN u.id IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._send_next_decision() IS 'internal: takes a step for the next row of unsent_decision; false if none is due';

-- Nothing checks a followed payment when the source changes or pays it, so its approval has to.  Fails if a limit or a rule
-- denies the payment on today's data.
CREATE FUNCTION risk_alert_internal._check_followed_approval(s risk_alert.stream, key text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    deciding text;
BEGIN
    IF EXISTS (SELECT FROM risk_alert.followed f WHERE f.relation = s.relation) THEN
        deciding := risk_alert_internal._denying_rule(s, key, '{}');
    END IF;
    IF deciding IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('event "%s" cannot be approved, since "%s" denies it by now', left(key, 100), deciding),
            DETAIL = 'The source has changed the payment, or data that the rules read, while it waited.',
            HINT = format('SELECT risk_alert.deny_event(%L, %L)', s.name, key);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_followed_approval(risk_alert.stream, text) IS
    'internal: refuses to approve a followed payment that a limit or a rule denies';
