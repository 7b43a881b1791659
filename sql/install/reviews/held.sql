-- Reviews of payments that cannot wait in their rows.  See src/screen/review/held.c.

-- Returns the key columns that the retry of a payment has too, or NULL if there are none.  The others are the event time
-- and what the table generates.  src/rules/load/rules/lifecycle.c makes the same choice for the digest of an attempt.
CREATE FUNCTION risk_alert_internal._chosen_key(of_stream int) RETURNS name[]
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(a.attname) FROM risk_alert.stream s JOIN pg_attribute a ON a.attrelid = s.relation AND a.attname = ANY (s.key)
     WHERE s.stream_id = of_stream AND a.attname <> s.event_time AND a.attidentity = '' AND (NOT a.atthasdef OR a.attgenerated <> '')
$$;
COMMENT ON FUNCTION risk_alert_internal._chosen_key(int) IS 'internal: the key columns that the application chooses for a payment';

-- A row in a locked table counts as approved: a needless withdrawal does less harm than a missing one.
CREATE FUNCTION risk_alert_internal._may_be_approved(of_stream int, key text) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (SELECT FROM risk_alert.stream s, risk_alert_internal._stored_decision(s.name, $2) d
                    WHERE s.stream_id = of_stream AND d.decision IN ('approve', 'challenge'));
EXCEPTION WHEN OTHERS THEN
    RETURN SQLSTATE = '55P03';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._may_be_approved(int, text) IS 'internal: whether the row of a held UPDATE shows an approval';

-- Opens the review of a payment that was held without being stored.  Called by the worker.  If an attempt with the same
-- key and other terms still waits, this one only raises an alert, so an analyst approves the terms that its alert shows.
-- That does not apply if the key has come again for another payment: the table generates it, or its row is gone.
-- "of_row" says that the statement was an UPDATE of a committed row.
CREATE FUNCTION risk_alert_internal._review_refused(of_stream int, held_key text, at timestamptz, event bigint, digest bytea,
                                                    refused_at timestamptz, rules text[], pairs text[], of_row bool) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '20ms'
AS $$
BEGIN
    -- If a retry was held despite an approval, it has a hit that the analyst has not seen, which ends that approval.  Or
    -- an equal payment of its transaction has used the approval, and each of them needs its own.
    UPDATE risk_alert.review r SET terms = NULL
     WHERE (r.terms, r.stream_id, r.state) = (digest, of_stream, 'approved') AND r.decided_at < refused_at
       AND NOT risk_alert_internal._has_shown_hits(r, $7, $8) AND r.in_force_until IS NOT NULL;
    IF EXISTS (SELECT FROM risk_alert.review r
                WHERE r.terms = digest AND r.stream_id = of_stream
                  AND (r.decided_at >= refused_at OR (r.in_force_until >= refused_at AND r.state <> 'approved'))) THEN
        -- This attempt came before the first had its review, and its error may name another key.  See _held_status().
        INSERT INTO risk_alert.review (stream_id, event_id, event_key, event_time, state, waiting_since, deadline, on_timeout, terms, generation)
            SELECT of_stream, id, held_key, at, 'voided', now(), now(), 'deny', digest, 1 FROM risk_alert_internal._event_id(held_key) id
             WHERE NOT EXISTS (SELECT FROM risk_alert.review r WHERE (r.stream_id, r.event_id) = (of_stream, id));
        RETURN false;
    END IF;
    PERFORM risk_alert_internal._retire_review(of_stream, held_key, false) FROM risk_alert.review r
      WHERE (r.stream_id, r.event_id, r.generation) = (of_stream, risk_alert_internal._event_id(held_key), 0)
        AND CASE WHEN r.state = 'denied' THEN risk_alert_internal._is_refused(r.wait) OR r.waiting_since < refused_at
                 ELSE NOT of_row AND r.waiting_since < refused_at
                      AND (r.wait = 0 OR risk_alert_internal._chosen_key(of_stream) IS NULL) END;
    INSERT INTO risk_alert.review AS t (stream_id, event_id, event_key, event_time, state, waiting_since, deadline, on_timeout, due_at,
                                        wait, terms, in_force_until)
        SELECT s.stream_id, risk_alert_internal._event_id(held_key), held_key, at, 'waiting', now(), d.deadline, COALESCE(o.on_review_timeout, 'deny'),
               d.deadline, event, digest, 'infinity'
          FROM risk_alert.stream s LEFT JOIN risk_alert.stream_option o USING (stream_id),
               LATERAL (SELECT now() + COALESCE(o.review_within, '0')) d (deadline)
         WHERE s.stream_id = of_stream
        ON CONFLICT (stream_id, event_id, generation) DO UPDATE
           SET (event_time, state, waiting_since, deadline, on_timeout, due_at, wait, terms, in_force_until) =
               (at, 'waiting', now(), excluded.deadline, excluded.on_timeout, excluded.due_at, event, digest, 'infinity'),
               (revision, decided_by, decided_at, change_id, unfinished, obstacle, error, used_by) =
               (t.revision + 1, NULL, NULL, NULL, 0, NULL, NULL, NULL)
         -- keep a later review of the stored row
         WHERE t.state <> 'waiting' AND (risk_alert_internal._is_refused(t.wait) OR t.waiting_since < refused_at);
    IF FOUND AND of_row THEN
        PERFORM risk_alert_internal._withdraw_approval(of_stream, held_key, at, event, 'review')
          WHERE risk_alert_internal._may_be_approved(of_stream, held_key);
    END IF;
    PERFORM risk_alert_internal._continue_review(of_stream, held_key);
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._review_refused(int, text, timestamptz, bigint, bytea, timestamptz, text[], text[], bool) IS
    'internal: opens the review of a payment that was held before it could be stored; false if these terms have one';

-- An approval covers only the hits that the analyst has seen.  "rules" have found a payment on a list, and "pairs" are the
-- digests of their hits.
CREATE FUNCTION risk_alert_internal._has_shown_hits(r risk_alert.review, rules text[], pairs text[]) RETURNS bool
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN $2 || $3 = '{}' OR EXISTS (
        SELECT FROM risk_alert.alert_event e
         WHERE (e.stream_id, e.event_id, e.event_time, e.wait) = (r.stream_id, r.event_id, r.event_time, r.wait)
           AND $2 <@ e.rules AND $3 <@ COALESCE(e.pairs, '{}'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._has_shown_hits(risk_alert.review, text[], text[]) IS
    'internal: whether the alert of a review has shown these hits';

CREATE FUNCTION risk_alert_internal._approval_covers(of_stream int, key text, rules text[], pairs text[]) RETURNS bool
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (SELECT FROM risk_alert.review r
                    WHERE (r.stream_id, r.event_id, r.state) = (of_stream, risk_alert_internal._event_id(key), 'approved')
                      AND r.generation = 0 AND risk_alert_internal._has_shown_hits(r, rules, pairs));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._approval_covers(int, text, text[], text[]) IS
    'internal: whether a stored payment has been approved with these hits';

-- Uses up the approval of a held payment when it is retried.  Of two concurrent retries, the second waits for the
-- first, and finds the approval used.  "row_key" is the key of the retry, unless that is on another node.
CREATE FUNCTION risk_alert_internal._use_approval(of_stream int, key text, digest bytea, rules text[], pairs text[],
                                                  row_key text DEFAULT '') RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.review r SET (in_force_until, used_by) = (NULL, risk_alert_internal._key_digest(NULLIF(row_key, '')))
     WHERE (r.stream_id, r.event_id, r.state, r.terms) = (of_stream, risk_alert_internal._event_id(key), 'approved', digest)
       AND r.in_force_until IS NOT NULL AND risk_alert_internal._has_shown_hits(r, rules, pairs);
    IF FOUND THEN
        RETURN true;
    ELSIF current_setting('transaction_isolation') IN ('repeatable read', 'serializable') AND NOT EXISTS (
        SELECT FROM risk_alert.review r
         WHERE (r.stream_id, r.event_id, r.state, r.terms) = (of_stream, risk_alert_internal._event_id(key), 'approved', digest)) THEN
        RAISE serialization_failure USING
            MESSAGE = 'could not serialize access due to a concurrent verdict',
            DETAIL = 'The payment was approved after this transaction had begun.', HINT = 'Repeat the transaction.';
    END IF;
    RETURN false;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._use_approval(int, text, bytea, text[], text[], text) IS
    'internal: lets the retry of an approved payment pass, once';

-- A payment that has passed by the approval of an attempt has no alert of its own.  It needs none when the worker scores
-- it again, unless it has become larger or fires a further rule.
CREATE FUNCTION risk_alert_internal._attempt_was_approved(of_stream int, key text, rules text[], pairs text[], amount numeric) RETURNS bool
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (
        SELECT FROM (SELECT * FROM risk_alert.review t WHERE t.used_by = risk_alert_internal._key_digest(key)
                     UNION ALL
                     SELECT * FROM risk_alert.review t WHERE (t.stream_id, t.event_id) = (of_stream, risk_alert_internal._event_id(key))) r,
                    LATERAL (SELECT * FROM risk_alert.alert_event t
                              WHERE (t.stream_id, t.event_id, t.event_time, t.wait) = (r.stream_id, r.event_id, r.event_time, r.wait)
                             OFFSET 0) e
         WHERE (r.stream_id + 0, r.state, r.generation) = (of_stream, 'approved', 0)
           AND risk_alert_internal._is_refused(r.wait)
           AND $3 <@ e.rules AND $4 <@ COALESCE(e.pairs, '{}') AND (abs($5) > abs(e.amount)) IS NOT TRUE);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._attempt_was_approved(int, text, text[], text[], numeric) IS
    'internal: whether an analyst has approved a stored payment with these rules and hits, before it was stored';
