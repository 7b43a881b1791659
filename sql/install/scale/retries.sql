-- The retry of a held or refused payment on another node than that of its first attempt.
--
-- A review or a pass stays on the node that stopped the payment.  The retry's node asks for it there, and uses it up in
-- a branch of the payment's own transaction.  So it lets one payment pass in the whole cluster, and a rollback gives it
-- back.  If that node does not answer, the retry is stopped like a new payment.
--
-- Screens call these functions as the extension's owner, and only for a payment that the rules stop.

-- "digest" is the beginning of the terms; the asking node compares the details that follow it.
CREATE FUNCTION risk_alert_internal._reviews_for_node(stream_name text, digest bytea)
    RETURNS TABLE (state text, event_key text, terms text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT r.state, r.event_key, encode(r.terms, 'hex') FROM risk_alert.review r JOIN risk_alert.stream s USING (stream_id)
     WHERE s.name = stream_name AND r.terms BETWEEN digest AND digest || decode(repeat('ff', 32), 'hex')
       AND r.in_force_until >= clock_timestamp()
$$;
COMMENT ON FUNCTION risk_alert_internal._reviews_for_node(text, bytea) IS
    'internal: the reviews in force that may be those of a held payment which is repeated on another node';

-- Called by src/screen/review/review_table.c.
CREATE FUNCTION risk_alert_internal._reviews_elsewhere(stream_name text, digest bytea)
    RETURNS TABLE (node text, state text, event_key text, terms bytea)
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT a.node, a.answer ->> 'state', a.answer ->> 'event_key', decode(a.answer ->> 'terms', 'hex')
      FROM risk_alert_internal._ask_for_retry(
               risk_alert_internal._other_nodes(true),
               format('SELECT * FROM risk_alert_internal._reviews_for_node(%L, %L)', stream_name, digest)) a
     ORDER BY a.node
$$;
COMMENT ON FUNCTION risk_alert_internal._reviews_elsewhere(text, bytea) IS 'internal: _reviews_for_node() of the other nodes';

CREATE FUNCTION risk_alert_internal._approval_for_node(stream_name text, key text, terms bytea, rules text[], pairs text[]) RETURNS bool
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$ SELECT risk_alert_internal._use_approval((risk_alert_internal._find_stream($1)).stream_id, $2, $3, $4, $5) $$;
COMMENT ON FUNCTION risk_alert_internal._approval_for_node(text, text, bytea, text[], text[]) IS
    'internal: _use_approval() for a payment that is repeated on another node';

CREATE FUNCTION risk_alert_internal._use_approval_on(node text, stream_name text, key text, terms bytea, rules text[], pairs text[])
    RETURNS bool
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert.global_execute(node, format('SELECT WHERE risk_alert_internal._approval_for_node(%L, %L, %L, %L, %L)',
                                                  stream_name, key, terms, rules, pairs)) > 0
$$;
COMMENT ON FUNCTION risk_alert_internal._use_approval_on(text, text, text, bytea, text[], text[]) IS
    'internal: uses up another node''s approval as part of this transaction; false if that fails';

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
-- of a pass.  Called by src/screen/review/passes.c.
CREATE FUNCTION risk_alert_internal._use_pass_elsewhere(stream_name text, event jsonb, lifted text[]) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    query CONSTANT text := 'SELECT * FROM risk_alert_internal._pass_for_node(%L, %L)';
    pass record;
BEGIN
    FOR pass IN SELECT a.action_id, a.parts[2] AS node FROM risk_alert.party_action a
                 WHERE (a.action, a.subject) = ('pass', stream_name) AND a.until > statement_timestamp()
                   AND cardinality(a.parts) = 2 AND a.used_at IS NULL AND event || a.terms = event
                 ORDER BY a.until
    LOOP
        CONTINUE WHEN pass.node <> ALL (risk_alert_internal._other_nodes(true));
        CONTINUE WHEN NOT EXISTS (SELECT FROM risk_alert_internal._ask_for_retry(ARRAY[pass.node], format(query, pass.action_id, false)));
        IF risk_alert.global_execute(pass.node, format(query, pass.action_id, true)) > 0 THEN
            -- the row's payout is judged here
            UPDATE risk_alert.party_action t SET (used_at, lifted) = (clock_timestamp(), risk_alert_internal._lifted_digests($3))
             WHERE t.action_id = pass.action_id;
            RETURN true;
        END IF;
    END LOOP;
    RETURN false;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._use_pass_elsewhere(text, jsonb, text[]) IS
    'internal: uses up another node''s pass that covers a row; false if there is none';

-- A payment waits for this, so a node gets a fifth of risk_alert.node_timeout, after which it also counts as down
CREATE FUNCTION risk_alert_internal._ask_for_retry(nodes text[], query text) RETURNS TABLE (node text, answer jsonb)
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    ms CONSTANT int := GREATEST(extract(epoch FROM current_setting('risk_alert.node_timeout')::interval) * 200, 1);
BEGIN
    RETURN QUERY
        SELECT a.node, jsonb_array_elements(a.answer::jsonb)
          FROM risk_alert_internal._ask_nodes(NULLIF(nodes, '{}'), format('SELECT pg_catalog.jsonb_agg(r) FROM (%s) r', query), ms, ms) a;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._ask_for_retry(text[], text) IS
    'internal: the rows of a query as JSON, from those of the nodes that answer in time';
