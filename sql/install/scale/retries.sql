-- The retry of a held or refused payment on another node than that of its first attempt.
--
-- A review or a pass stays on the node that stopped the payment.  The retry's node asks for it there, and uses it up in
-- a branch of the payment's own transaction.  So it lets one payment pass in the whole cluster, and a rollback gives it
-- back.  If that node does not answer, the retry is stopped like a new payment.
--
-- Screens call these functions as the extension's owner, and only for a payment that the rules stop.

-- Returns the review that is in force for these terms.  If "hits" is not NULL, uses up its approval as _use_approval()
-- does, and returns no row if that fails.
CREATE FUNCTION risk_alert_internal._review_for_node(stream_name text, digest bytea, hits text[])
    RETURNS TABLE (state text, event_key text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT r.state, r.event_key
      FROM (SELECT t.* FROM risk_alert.review t JOIN risk_alert.stream s USING (stream_id)
             WHERE (s.name, t.terms) = (stream_name, digest) AND t.in_force_until >= clock_timestamp() LIMIT 1) r
     WHERE hits IS NULL OR risk_alert_internal._use_approval(r.stream_id, r.event_key, digest, hits)
$$;
COMMENT ON FUNCTION risk_alert_internal._review_for_node(text, bytea, text[]) IS
    'internal: finds or uses the review of a held payment that is repeated on another node';

-- Returns the state of another node's review of these terms, or NULL.  A denial comes first, and an approval is used up.
-- Called by src/screen/refusal/held.c.
CREATE FUNCTION risk_alert_internal._review_elsewhere(stream_name text, digest bytea, hits text[],
                                                      OUT state text, OUT event_key text)
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    query CONSTANT text := 'SELECT * FROM risk_alert_internal._review_for_node(%L, %L, %L)';
    node text;
BEGIN
    SELECT a.node, a.answer::jsonb ->> 'state', a.answer::jsonb ->> 'event_key' INTO node, state, event_key
      FROM risk_alert_internal._ask_for_retry(
               risk_alert_internal._other_nodes(true), format(query, stream_name, digest, NULL)) a
     ORDER BY array_position('{denied,approved,waiting}', a.answer::jsonb ->> 'state'), a.node;
    IF state = 'approved' THEN
        state := CASE WHEN risk_alert.global_execute(node, format(query, stream_name, digest, hits)) > 0 THEN state END;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._review_elsewhere(text, bytea, text[]) IS
    'internal: applies the review that another node has of a held payment';

CREATE FUNCTION risk_alert_internal._pass_for_node(wanted uuid, uses bool) RETURNS SETOF uuid
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT uses THEN
        RETURN QUERY SELECT a.action_id FROM risk_alert.party_actions a WHERE (a.action_id, a.action, a.state) = (wanted, 'pass', 'active');
    ELSE
        RETURN QUERY
            UPDATE risk_alert.party_action t SET used_at = clock_timestamp()
             WHERE t.action_id = (SELECT a.action_id FROM risk_alert.party_action a
                                   WHERE (a.action_id, a.action) = (wanted, 'pass') AND a.began_at IS NOT NULL
                                     AND a.used_at IS NULL FOR UPDATE SKIP LOCKED)
            RETURNING t.action_id;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._pass_for_node(uuid, bool) IS
    'internal: finds or uses an active pass for a payment that is repeated on another node';

-- Other nodes have copies of a pass, which name its node.  So a refused payment asks no node unless it has the terms
-- of a pass.  Called by src/screen/refusal/passes.c.
CREATE FUNCTION risk_alert_internal._use_pass_elsewhere(stream_name text, event jsonb) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    query CONSTANT text := 'SELECT * FROM risk_alert_internal._pass_for_node(%L, %L)';
    pass record;
BEGIN
    FOR pass IN SELECT a.action_id, a.parts[2] AS node FROM risk_alert.party_action a
                 WHERE (a.action, a.subject) = ('pass', stream_name) AND a.until > statement_timestamp()
                   AND cardinality(a.parts) = 2 AND event || a.terms = event
                 ORDER BY a.until
    LOOP
        CONTINUE WHEN pass.node <> ALL (risk_alert_internal._other_nodes(true));
        CONTINUE WHEN NOT EXISTS (SELECT FROM risk_alert_internal._ask_for_retry(ARRAY[pass.node], format(query, pass.action_id, false)));
        IF risk_alert.global_execute(pass.node, format(query, pass.action_id, true)) > 0 THEN
            RETURN true;
        END IF;
    END LOOP;
    RETURN false;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._use_pass_elsewhere(text, jsonb) IS
    'internal: uses up another node''s pass that covers a row; false if there is none';

-- A payment waits for this, so a node gets a fifth of risk_alert.node_timeout, after which it also counts as down
CREATE FUNCTION risk_alert_internal._ask_for_retry(nodes text[], query text) RETURNS TABLE (node text, answer text)
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    ms CONSTANT int := GREATEST(extract(epoch FROM current_setting('risk_alert.node_timeout')::interval) * 200, 1);
BEGIN
    RETURN QUERY
        SELECT a.node, a.answer
          FROM risk_alert_internal._ask_nodes(NULLIF(nodes, '{}'), format('SELECT pg_catalog.to_jsonb(r) FROM (%s) r', query), ms, ms) a
         WHERE a.answer IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._ask_for_retry(text[], text) IS
    'internal: the first row of a query as JSON, from those of the nodes that return one in time';
