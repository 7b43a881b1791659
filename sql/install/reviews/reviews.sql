-- Reviews: stored payments that wait for a verdict.
--
-- src/screen/review/review.c begins a review in the payment's transaction.  It ends once, by an analyst or at its deadline.
-- The verdict is written to the payment's row and to the history of its alert, from which NOTIFY, the feed and
-- webhooks take it (filing.sql).
--
-- Locking: the payment's row comes before the row of its review, as in the application's own transactions.
-- _claim_review() locks a review alone, but waits for nothing and commits at once.  The deadline of a held attempt
-- takes the row second, and gives that up after 20 ms.

CREATE TABLE risk_alert.review (
    stream_id     int NOT NULL,
    event_id      text NOT NULL,
    event_key     text NOT NULL,
    event_time    timestamptz NOT NULL,
    state         text NOT NULL,
    waiting_since timestamptz NOT NULL,
    deadline      timestamptz NOT NULL,
    on_timeout    text NOT NULL,
    due_at        timestamptz,
    decided_by    name,
    decided_at    timestamptz,
    change_id     bigint,
    revision      int NOT NULL DEFAULT 0,
    unfinished    int NOT NULL DEFAULT 0,
    obstacle      text,
    error         text,
    wait          bigint NOT NULL DEFAULT 0,
    terms         bytea,
    in_force_until timestamptz,
    parties       bytea,
    claimed_by    name,
    claimed_at    timestamptz,
    skipped_by    name[],
    skipped_at    timestamptz,
    send_at       timestamptz,
    claimed_revision int,
    generation    int NOT NULL DEFAULT 0,
    used_by       bytea,
    first_approver name,
    first_login   name,
    first_approved_at timestamptz,
    first_revision int,
    PRIMARY KEY (stream_id, event_id, generation)
);
CREATE INDEX review_due ON risk_alert.review (due_at) WHERE due_at IS NOT NULL;
CREATE INDEX review_turn ON risk_alert.review ((CASE WHEN unfinished > 0 THEN 0 WHEN obstacle IS NULL THEN 1 ELSE 2 END), due_at)
    WHERE due_at IS NOT NULL;
CREATE INDEX review_unsent ON risk_alert.review (send_at) WHERE send_at IS NOT NULL;
CREATE INDEX review_waiting ON risk_alert.review (deadline) WHERE state = 'waiting';
CREATE INDEX review_key ON risk_alert.review USING hash (event_key);
CREATE INDEX review_used ON risk_alert.review (used_by) WHERE used_by IS NOT NULL;
CREATE INDEX review_terms ON risk_alert.review (terms) WHERE terms IS NOT NULL;
COMMENT ON TABLE risk_alert.review IS 'payments that wait or have waited for a verdict; see view reviews';
COMMENT ON COLUMN risk_alert.review.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.review.event_id IS 'the key in a form that fits an index, as in table alert_event';
COMMENT ON COLUMN risk_alert.review.event_key IS 'key of the payment';
COMMENT ON COLUMN risk_alert.review.event_time IS 'its event time when the review began';
COMMENT ON COLUMN risk_alert.review.state IS 'waiting, approved or denied; voided if the payment became void or a draft while it waited';
COMMENT ON COLUMN risk_alert.review.waiting_since IS 'when the payment was marked for review';
COMMENT ON COLUMN risk_alert.review.deadline IS 'when `on_timeout` applies';
COMMENT ON COLUMN risk_alert.review.on_timeout IS 'approve or deny';
COMMENT ON COLUMN risk_alert.review.due_at IS 'the deadline, or when to try again after an error; NULL once the row has the verdict';
COMMENT ON COLUMN risk_alert.review.decided_by IS 'the analyst; NULL if the deadline has decided';
COMMENT ON COLUMN risk_alert.review.decided_at IS 'when the verdict was given';
COMMENT ON COLUMN risk_alert.review.change_id IS 'the line of the alert''s history that has the verdict and its note';
COMMENT ON COLUMN risk_alert.review.revision IS 'how often a change of the payment has renewed the review';
COMMENT ON COLUMN risk_alert.review.unfinished IS 'attempts at the deadline that have not returned, including a running one';
COMMENT ON COLUMN risk_alert.review.obstacle IS 'why the latest attempt has failed';
COMMENT ON COLUMN risk_alert.review.error IS 'the message of its error, which may quote values';
COMMENT ON COLUMN risk_alert.review.wait IS 'as in table alert_event: negative if the payment could not wait in its row, else 0';
COMMENT ON COLUMN risk_alert.review.terms IS 'a digest of what the analyst sees, by which a retry of the payment is known';
COMMENT ON COLUMN risk_alert.review.in_force_until IS 'until when the review decides about a repeated attempt; NULL if one has used the approval, or the row has waited';
COMMENT ON COLUMN risk_alert.review.parties IS 'a digest of the parties when the review began, if one is a column of a reference';
COMMENT ON COLUMN risk_alert.review.claimed_by IS 'the analyst who took it last';
COMMENT ON COLUMN risk_alert.review.claimed_at IS 'when that was';
COMMENT ON COLUMN risk_alert.review.skipped_by IS 'the analysts who have skipped it';
COMMENT ON COLUMN risk_alert.review.skipped_at IS 'when the last of them did';
COMMENT ON COLUMN risk_alert.review.send_at IS 'when to write the verdict to the source of a followed table; NULL if there is nothing to write';
COMMENT ON COLUMN risk_alert.review.claimed_revision IS 'its revision when it was taken last; NULL after an analyst''s verdict';
COMMENT ON COLUMN risk_alert.review.generation IS '0 for the latest review under its key; those of earlier payments count up from 1';
COMMENT ON COLUMN risk_alert.review.used_by IS 'a digest of the key of the row that has used the approval of an attempt';
COMMENT ON COLUMN risk_alert.review.first_approver IS 'the analyst who has given the first of two approvals';
COMMENT ON COLUMN risk_alert.review.first_login IS 'as whom that session was logged in';
COMMENT ON COLUMN risk_alert.review.first_approved_at IS 'when that was';
COMMENT ON COLUMN risk_alert.review.first_revision IS 'the revision that was approved; the approval counts for no other';
COMMENT ON INDEX risk_alert.review_used IS 'finds the approval that a row has used';
COMMENT ON INDEX risk_alert.review_unsent IS 'finds the verdicts to write to a source';
COMMENT ON INDEX risk_alert.review_terms IS 'finds the review of a retry';
COMMENT ON INDEX risk_alert.review_due IS 'finds the reviews whose deadlines have passed';
COMMENT ON INDEX risk_alert.review_turn IS 'finds the next of them without passing over those that have failed';
COMMENT ON INDEX risk_alert.review_waiting IS 'finds the waiting payments';
COMMENT ON INDEX risk_alert.review_key IS 'finds the review of a payment';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.review', '');

CREATE FUNCTION risk_alert_internal._claims_since(deadline timestamptz) RETURNS timestamptz
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN pg_catalog.now() - LEAST(interval '15 minutes', deadline - pg_catalog.now());
COMMENT ON FUNCTION risk_alert_internal._claims_since(timestamptz) IS 'internal: a claim from before this time has lapsed';

CREATE VIEW risk_alert_internal._own_reviews AS
    SELECT s.name AS stream, r.event_key, e.alert_id, r.state, r.deadline, r.decided_by, r.decided_at, c.note,
           CASE WHEN n.approvals = 1 THEN r.on_timeout ELSE 'deny' END AS on_timeout, r.waiting_since, r.event_time, e.score, e.rules, e.amount AS event_amount,
           risk_alert_internal._is_refused(r.wait) AS refused,
           CASE WHEN r.state = 'waiting' AND r.claimed_at > risk_alert_internal._claims_since(r.deadline) THEN r.claimed_by END AS claimed_by,
           r.revision, n.approvals, CASE WHEN r.first_revision = r.revision THEN r.first_approver END AS first_approver,
           CASE WHEN r.first_revision = r.revision THEN r.first_approved_at END AS first_approved_at
      FROM risk_alert.review r
      -- Without statistics, the planner would look for a key among all reviews of its stream.  "+ 0" prevents that.
      JOIN risk_alert.stream s ON s.stream_id = r.stream_id + 0
      LEFT JOIN risk_alert.alert_event e
        ON (e.stream_id, e.event_id, e.event_time, e.wait) = (r.stream_id, r.event_id, r.event_time, r.wait)
      LEFT JOIN risk_alert.alert_change c USING (change_id)
     CROSS JOIN LATERAL (
           SELECT CASE WHEN r.first_revision = r.revision OR r.state = 'waiting' AND EXISTS (
                           SELECT FROM risk_alert.rule t WHERE t.stream_id = r.stream_id AND t.name = ANY (e.rules) AND t.approvals = 2)
                       THEN 2 ELSE 1 END) n (approvals)
     WHERE r.generation = 0;
COMMENT ON VIEW risk_alert_internal._own_reviews IS 'internal: this node''s part of view reviews';

-- Returns the reviews of the Citus workers when called on the coordinator, the only node that applications know.  A
-- query from another node gets none, so that on_all_nodes() returns each review once.  A role that was granted only
-- the view gets a warning instead, since it may not call the functions that ask other nodes.
CREATE FUNCTION risk_alert_internal._reviews_of_workers() RETURNS SETOF risk_alert_internal._own_reviews
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_extension e WHERE e.extname = 'citus') THEN
        RETURN;
    ELSIF NOT EXISTS (SELECT FROM unnest('{risk_alert_admin,risk_alert_analyst,risk_alert_reader}'::name[]) r WHERE pg_has_role(r, 'USAGE')) THEN
        RAISE WARNING 'view "reviews" shows you only the reviews of this node' USING HINT = format('GRANT risk_alert_reader TO %I', current_user);
    ELSIF risk_alert_internal._is_coordinator() THEN
        RETURN QUERY
            SELECT r.* FROM risk_alert_internal._gather(risk_alert_internal._other_nodes(NULL), 'SELECT * FROM risk_alert.reviews',
                                                        'reviews of node "%s" are missing') g,
                            jsonb_populate_record(NULL::risk_alert_internal._own_reviews, g.result) r;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reviews_of_workers() IS 'internal: on the coordinator of Citus, the reviews of the other nodes';

CREATE VIEW risk_alert.reviews AS
    SELECT * FROM risk_alert_internal._own_reviews UNION ALL SELECT * FROM risk_alert_internal._reviews_of_workers();
COMMENT ON VIEW risk_alert.reviews IS
    'the payments that wait for a verdict or have got one, one row for each; on the coordinator of Citus, those of all nodes';
COMMENT ON COLUMN risk_alert.reviews.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.reviews.event_key IS 'key of the payment';
COMMENT ON COLUMN risk_alert.reviews.alert_id IS 'the alert that has the payment; NULL until the worker has written it';
COMMENT ON COLUMN risk_alert.reviews.state IS 'waiting, approved or denied; voided if the payment became void or a draft while it waited';
COMMENT ON COLUMN risk_alert.reviews.deadline IS 'when `on_timeout` applies';
COMMENT ON COLUMN risk_alert.reviews.decided_by IS 'the analyst; NULL while it waits, or if the deadline has decided';
COMMENT ON COLUMN risk_alert.reviews.decided_at IS 'when the verdict was given';
COMMENT ON COLUMN risk_alert.reviews.note IS 'the note of the verdict';
COMMENT ON COLUMN risk_alert.reviews.on_timeout IS 'approve or deny';
COMMENT ON COLUMN risk_alert.reviews.waiting_since IS 'when the payment was marked for review';
COMMENT ON COLUMN risk_alert.reviews.event_time IS 'its event time';
COMMENT ON COLUMN risk_alert.reviews.score IS 'its score';
COMMENT ON COLUMN risk_alert.reviews.rules IS 'the rules that fired for it';
COMMENT ON COLUMN risk_alert.reviews.event_amount IS 'its amount, if the stream has one';
COMMENT ON COLUMN risk_alert.reviews.refused IS 'true if the payment could not wait in its row, so that the application must repeat it';
COMMENT ON COLUMN risk_alert.reviews.revision IS 'grows when the payment gets another amount or party; for settle_review()';
COMMENT ON COLUMN risk_alert.reviews.approvals IS 'how many different analysts must approve it: 1 or 2';
COMMENT ON COLUMN risk_alert.reviews.first_approver IS 'the analyst who has given the first of two approvals; NULL again if the payment changes';
COMMENT ON COLUMN risk_alert.reviews.first_approved_at IS 'when the first approval was given';
COMMENT ON COLUMN risk_alert.reviews.claimed_by IS 'the analyst who is working on it, or NULL';

CREATE FUNCTION risk_alert_internal._check_holds(s risk_alert.stream, OUT description text, OUT detail text, OUT remedy text)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id AND o.review_within IS NOT NULL) THEN
        RETURN;
    ELSIF NOT risk_alert_internal._holds_payments(s.name) THEN
        RETURN QUERY VALUES (format('no payment of stream "%s" waits for a verdict yet', s.name),
                             'That takes a screen with a decision_column or a result_column.',
                             'Give it one with risk_alert.add_screen() or risk_alert.alter_screen().');
    ELSIF (SELECT count(*) >= 3 AND bool_and(num_nulls(r.terms, r.in_force_until) = 0) FROM risk_alert.review r
            WHERE r.stream_id = s.stream_id AND risk_alert_internal._is_refused(r.wait) AND r.state = 'approved') THEN
        RETURN QUERY VALUES (format('no approved payment of stream "%s" has been repeated', s.name),
                             'A payment that failed with RA003 is made only if the application repeats it with the same key and terms.',
                             'If each attempt gets a new key, give the key column a default, and call risk_alert.set_lifecycle() again.');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_holds(risk_alert.stream) IS 'internal: why no payment of a stream waits for its review, or none is released';

-- Sets a stream's review options, as a step in changing the stream.  NULL keeps an option, and within = 0 switches
-- reviews off.
CREATE FUNCTION risk_alert_internal._change_reviews(s risk_alert.stream, within interval, on_timeout text, reads_decision bool)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o risk_alert.stream_option;
BEGIN
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    o.reads_decision := NULLIF(COALESCE(reads_decision, o.reads_decision), false);
    o.review_within := NULLIF(COALESCE(within, o.review_within), '0');
    IF on_timeout NOT IN ('approve', 'deny') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'on_review_timeout must be approve or deny', DETAIL = format('It is "%s".', left(on_timeout, 100));
    ELSIF o.review_within NOT BETWEEN '0' AND '1 year' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'review_within must be between 0 and 1 year', DETAIL = format('It is "%s".', o.review_within);
    ELSIF o.review_within IS NULL AND on_timeout IS NOT NULL AND within IS NULL THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('stream "%s" has no review_within', s.name),
            HINT = format('SELECT risk_alert.alter_stream(%L, review_within => ''4 hours'', on_review_timeout => %L)',
                          s.name, on_timeout);
    END IF;
    o.on_review_timeout := CASE WHEN o.review_within IS NOT NULL THEN COALESCE(on_timeout, o.on_review_timeout, 'deny') END;
    PERFORM risk_alert_internal._store_options(o);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_reviews(risk_alert.stream, interval, text, bool) IS
    'internal: sets how long payments wait for a verdict, what happens then, and who enforces it';

-- Opens the review of a payment.  A payment that is screened again keeps its deadline while it waits.  After an
-- approval it gets a new review, but the denial of a stored row stays.
--
-- An existing review is found by ON CONFLICT, which unlike a query takes no predicate lock.  So SERIALIZABLE
-- transactions that only insert do not conflict here.
CREATE FUNCTION risk_alert_internal._begin_review(of_stream int, key text, at timestamptz, within interval, by_default text,
                                                  is_update bool, unscored_change bool) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    moment CONSTANT timestamptz := clock_timestamp();
    had bool;
BEGIN
    INSERT INTO risk_alert.review AS t
        VALUES (of_stream, risk_alert_internal._event_id(key), key, at, 'waiting', moment, moment + within,
                CASE WHEN unscored_change THEN 'deny' ELSE by_default END, moment + within)
        ON CONFLICT (stream_id, event_id, generation) DO UPDATE
           SET (event_time, state, revision, decided_by, decided_at, change_id) = (at, 'waiting', t.revision + 1, NULL, NULL, NULL),
               (wait, terms, in_force_until, parties, used_by) = (0, NULL, NULL, NULL, NULL),
               send_at = CASE WHEN t.state = 'approved' OR t.send_at IS NOT NULL THEN risk_alert_internal._send_time(of_stream) END,
               (waiting_since, deadline, due_at, unfinished, obstacle, error) = (
                   SELECT k.waiting_since, k.deadline, k.due_at, k.unfinished, k.obstacle, k.error
                     FROM unnest(ARRAY[CASE t.state WHEN 'waiting' THEN t ELSE excluded END]) k),
               on_timeout = CASE WHEN t.state = 'waiting' AND NOT unscored_change THEN t.on_timeout ELSE excluded.on_timeout END
         WHERE NOT (t.state = 'denied' AND is_update AND t.wait = 0)
        RETURNING t.revision > 0 INTO had;
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._repeat_verdict(of_stream, key);
    ELSIF had THEN
        -- applications must not hear of an approval that has ended before it could be filed
        DELETE FROM risk_alert.unfiled_verdict v WHERE (v.stream_id, v.event_key, v.state) = (of_stream, key, 'approved');
    END IF;
    RETURN had IS TRUE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._begin_review(int, text, timestamptz, interval, text, bool, bool) IS
    'internal: makes a stored payment wait for a verdict; true if that replaces an earlier review';

-- Frees a key for another payment; see src/screen/review/identity.c.  A verdict on an attempt still decides about its
-- terms, unless "row_is_gone" says that these were the terms of a row.
CREATE FUNCTION risk_alert_internal._retire_review(of_stream int, key text, row_is_gone bool) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.review r
       SET generation = (SELECT max(t.generation) + 1 FROM risk_alert.review t WHERE (t.stream_id, t.event_id) = (r.stream_id, r.event_id)),
           state = CASE r.state WHEN 'waiting' THEN 'voided' ELSE r.state END,
           in_force_until = CASE WHEN r.state <> 'waiting' AND NOT row_is_gone THEN r.in_force_until END,
           (decided_at, due_at, send_at, unfinished, obstacle, error) = (COALESCE(r.decided_at, clock_timestamp()), NULL, NULL, 0, NULL, NULL)
     WHERE (r.stream_id, r.event_id, r.generation) = (of_stream, risk_alert_internal._event_id(key), 0);
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._retire_review(int, text, bool) IS 'internal: makes a review that of an earlier payment with its key';

-- Gives a new review the next revision of its key, so that whoever has seen the earlier payment cannot approve this one.
CREATE FUNCTION risk_alert_internal._continue_review(of_stream int, key text) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.review r SET (revision, claimed_by, claimed_revision) = (e.revision + 1, e.claimed_by, e.claimed_revision)
      FROM (SELECT * FROM risk_alert.review t WHERE (t.stream_id, t.event_id) = (of_stream, risk_alert_internal._event_id(key))
             ORDER BY t.generation DESC LIMIT 1) e
     WHERE (r.stream_id, r.event_id, r.generation, r.revision) = (of_stream, e.event_id, 0, 0) AND e.generation > 0;
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._continue_review(int, text) IS 'internal: continues the revisions of a key that has come again';

CREATE FUNCTION risk_alert_internal._move_review(of_stream int, former_key text, key text) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.review;
BEGIN
    DELETE FROM risk_alert.review t
     WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, risk_alert_internal._event_id(former_key), 0) RETURNING * INTO r;
    IF FOUND THEN
        r.event_key := key;
        r.event_id := risk_alert_internal._event_id(key);
        PERFORM risk_alert_internal._retire_review(of_stream, key, false);      -- a deleted payment may have left one
        INSERT INTO risk_alert.review VALUES (r.*);
    END IF;
    RETURN r.state IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._move_review(int, text, text) IS
    'internal: lets a review follow its payment to another key; false if it has none';

-- Schedules a payment's verdict to be written to its row again.  This is needed when an application saves a stale
-- copy of the payment, which marks it for review again or clears its decision.
CREATE FUNCTION risk_alert_internal._repeat_verdict(of_stream int, key text) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.review r SET due_at = clock_timestamp()
     WHERE r.stream_id = of_stream AND r.event_id = risk_alert_internal._event_id(key) AND r.state IN ('approved', 'denied')
       AND (r.generation, r.wait) = (0, 0);
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._repeat_verdict(int, text) IS
    'internal: has the verdict of a payment written to its row again; false if it has none';

CREATE FUNCTION risk_alert_internal._void_review(of_stream int, key text) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.review r SET (state, due_at, decided_at, unfinished, obstacle, error) = ('voided', NULL, clock_timestamp(), 0, NULL, NULL)
     WHERE (r.stream_id, r.event_id, r.state, r.wait) = (of_stream, risk_alert_internal._event_id(key), 'waiting', 0);
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._void_review(int, text) IS 'internal: ends the review of a payment that will not be made';

-- Stores the digests of a payment in its review.  The review always exists, so the INSERT only serves to find it by
-- ON CONFLICT, without a predicate lock, as in _begin_review().
CREATE FUNCTION risk_alert_internal._note_terms(of_stream int, key text, of_terms bytea, of_parties bytea) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    INSERT INTO risk_alert.review AS t VALUES (of_stream, risk_alert_internal._event_id(key), key, now(), 'voided', now(), now(), 'deny')
        ON CONFLICT (stream_id, event_id, generation) DO UPDATE
           SET (terms, parties, first_revision) = (of_terms, COALESCE(of_parties, t.parties), NULL);
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_terms(int, text, bytea, bytea) IS
    'internal: records what the analyst of a waiting payment will see';

CREATE FUNCTION risk_alert_internal._has_other_parties(of_stream int, key text, digest bytea) RETURNS bool
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (SELECT FROM risk_alert.review r
                    WHERE (r.stream_id, r.event_id, r.generation) = (of_stream, risk_alert_internal._event_id(key), 0) AND r.parties <> digest);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._has_other_parties(int, text, bytea) IS
    'internal: whether a payment had other parties when its review began';

CREATE FUNCTION risk_alert_internal._review_has_state(of_stream int, key text, wanted text) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN EXISTS (SELECT FROM risk_alert.review r
                    WHERE r.stream_id = of_stream AND r.event_id = risk_alert_internal._event_id(key) AND wanted IN (r.state, 'any')
                      AND r.generation = 0 AND r.wait = 0);      -- that of a refused attempt is about other values
COMMENT ON FUNCTION risk_alert_internal._review_has_state(int, text, text) IS 'internal: whether a stored row has a review in this state';

CREATE FUNCTION risk_alert_internal._write_verdict(stream text, event_key text, decision text) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_write_verdict';
COMMENT ON FUNCTION risk_alert_internal._write_verdict(text, text, text) IS
    'internal: writes a decision to a row that is marked for review, and returns the one that it has then; NULL without a row';

CREATE FUNCTION risk_alert_internal._deny_unpaid(stream text, event_key text, event_time timestamptz) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_deny_unpaid';
COMMENT ON FUNCTION risk_alert_internal._deny_unpaid(text, text, timestamptz) IS
    'internal: writes the denial of a held UPDATE to its row, if that is approved and not paid';

CREATE FUNCTION risk_alert_internal._shown_hits(r risk_alert.review) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_remove(array_agg(p), NULL) FROM risk_alert.alert_event e LEFT JOIN unnest(e.pairs) p ON true
     WHERE (e.stream_id, e.event_id, e.event_time) = (r.stream_id, r.event_id, r.event_time)
$$;
COMMENT ON FUNCTION risk_alert_internal._shown_hits(risk_alert.review) IS
    'internal: the digests of the hits that alerts show for a payment; NULL if it has no alert yet';

-- Returns the sanctions rule that forbids approving a waiting payment: one that denies it, or one with a hit that no alert
-- shows.  Its payee may have been listed, or its row updated, while it waited.  If "shown" is NULL, only a denial counts.
-- Raises an error if such a rule cannot be evaluated.
CREATE FUNCTION risk_alert_internal._new_sanctions_hit(s risk_alert.stream, r risk_alert.review, shown text[]) RETURNS name
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    names CONSTANT name[] := ARRAY(SELECT f.name FROM risk_alert.reference f
                                    WHERE f.stream_id = s.stream_id AND risk_alert_internal._is_sanctions_table(f.relation));
    fired name;
    is_unknown bool;
BEGIN
    IF names = '{}' THEN
        RETURN NULL;
    END IF;
    SELECT t.name, t.name = ANY (n.unknown) INTO fired, is_unknown
      FROM risk_alert_internal._score_again(s.name, r.event_key, s.version, r.waiting_since, 0) n, risk_alert.rule t
     WHERE (t.stream_id, t.status) = (s.stream_id, 'active') AND t.decision IN ('deny', 'review')
       AND (t.name = ANY (n.unknown) OR (t.name = ANY (n.rules) AND (t.decision = 'deny' OR NOT n.pairs <@ shown)))
       AND EXISTS (SELECT FROM unnest(names) f WHERE risk_alert_internal._mentions_reference(f, t.condition))
     ORDER BY 2, 1;
    IF is_unknown THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('sanctions rule "%s" could not be evaluated', fired),
            DETAIL = 'A payment is not approved without that check.',
            HINT = format('SELECT * FROM risk_alert.explain_event(%L, %L)', s.name, r.event_key);
    END IF;
    RETURN fired;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._new_sanctions_hit(risk_alert.stream, risk_alert.review, text[]) IS
    'internal: the rule that has found a sanctions hit for a payment while it waited, or NULL';

-- Returns the reason why a payment must not be approved automatically at its deadline, or NULL if there is none.  The
-- rules are evaluated again, since references, lists and windows may have changed while it waited.  Raises an error if
-- they cannot be evaluated.
CREATE FUNCTION risk_alert_internal._objection(s risk_alert.stream, r risk_alert.review) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    objection text;
    n record;
BEGIN
    SELECT CASE WHEN bool_or(a.outcome = 'true_positive') THEN 'its alert is a true positive'
                WHEN bool_or(e.pairs <> '{}' AND a.outcome IS DISTINCT FROM 'false_positive') THEN 'it has a hit on a list'
                WHEN bool_or(e.decision = 'deny') THEN 'the rules deny it' END INTO objection
      FROM risk_alert.alert_event e JOIN risk_alert.alert a USING (alert_id)
     WHERE (e.stream_id, e.event_id, e.event_time) = (r.stream_id, r.event_id, r.event_time)
       AND (NOT risk_alert_internal._is_refused(e.wait) OR e.wait = r.wait);

    IF objection IS NULL AND risk_alert_internal._needs_two(s, r) THEN
        RETURN 'it needs two approvals';
    END IF;

    -- a payment that was not stored needs no scoring here, since its retry is screened by all rules
    IF objection IS NOT NULL OR risk_alert_internal._is_refused(r.wait) THEN
        RETURN objection;
    END IF;

    -- Score the payment again, also with the delayed rules whose wait has passed, since the worker may not have run
    -- them yet
    FOR n IN
        SELECT a.* FROM (SELECT 0 UNION SELECT (extract(epoch FROM t.wait) * 1e6)::bigint FROM risk_alert.rule t
                          WHERE (t.stream_id, t.status) = (s.stream_id, 'active') AND r.event_time + t.wait <= now()) w (wait),
                        risk_alert_internal._score_again(s.name, r.event_key, s.version,
                                                         r.waiting_since + make_interval(secs => w.wait / 1e6), w.wait) a
    LOOP
        IF n.obstacle IS NOT NULL THEN
            RAISE object_not_in_prerequisite_state USING MESSAGE = n.obstacle;
        ELSIF n.score >= s.deny_at OR EXISTS (
            SELECT FROM risk_alert.rule t WHERE t.stream_id = s.stream_id AND t.name = ANY (n.rules) AND t.decision = 'deny') THEN
            RETURN format('the rules deny it (%s)', array_to_string(n.rules, ', '));
        END IF;
    END LOOP;
    SELECT f.name INTO n FROM risk_alert.reference f JOIN risk_alert.known_table k USING (stream_id, relation)
     WHERE f.stream_id = s.stream_id AND k.had_rows AND NOT risk_alert_internal._has_rows(f.relation)
       AND risk_alert_internal._reference_matters(f)
       AND NOT EXISTS (SELECT FROM risk_alert.accepted_cause a
                        WHERE (a.stream_id, a.name, a.object) = (s.stream_id, 'missing_rows', f.name::text));
    IF FOUND THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('the table of reference "%s" has become empty', n.name);
    END IF;
    SELECT p.description INTO n
      FROM (SELECT * FROM risk_alert_internal._list_problems() UNION ALL SELECT * FROM risk_alert_internal._referenced_problems()) p
     WHERE p.stream_id = s.stream_id AND p.name IN ('empty_list', 'table_name')
       AND NOT EXISTS (SELECT FROM risk_alert.accepted_cause a WHERE (a.stream_id, a.name, a.object) = (p.stream_id, p.name, p.object));
    IF FOUND THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = n.description;
    END IF;
    RETURN CASE WHEN risk_alert_internal._new_sanctions_hit(s, r, COALESCE(risk_alert_internal._shown_hits(r), '{}')) IS NOT NULL
                THEN 'it has a hit on a list' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._objection(risk_alert.stream, risk_alert.review) IS
    'internal: why a payment is denied at its deadline, although the default is to approve it';

CREATE FUNCTION risk_alert_internal._rules_deny(r risk_alert.review) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.alert_event e
                    WHERE e.stream_id = r.stream_id AND e.event_id = r.event_id AND e.event_time = r.event_time
                      AND NOT risk_alert_internal._is_refused(e.wait) AND e.decision = 'deny')
$$;
COMMENT ON FUNCTION risk_alert_internal._rules_deny(risk_alert.review) IS
    'internal: whether the worker has scored a waiting payment again and denied it, as after an UPDATE';

-- Ends a review with a verdict.  "analyst" is NULL if the deadline ends it.  Returns false if the payment has its
-- verdict already, and the caller does not contradict it.
CREATE FUNCTION risk_alert_internal._end_review(s risk_alert.stream, key text, wanted text, remark text, analyst text)
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    states CONSTANT jsonb := '{"approve": "approved", "deny": "denied"}';
    id CONSTANT text := risk_alert_internal._event_id(key);
    r risk_alert.review;
    seen int;
    written text;
    is_gone bool;
    hit name;
    verdict risk_alert.unfiled_verdict;
BEGIN
    PERFORM risk_alert_internal._await_alert(s, id) WHERE analyst IS NOT NULL;
    SELECT * INTO r FROM risk_alert.review t WHERE (t.stream_id, t.event_id, t.generation) = (s.stream_id, id, 0);
    IF r.state = 'waiting' AND NOT risk_alert_internal._is_refused(r.wait)
       AND risk_alert_internal._node_of_shard(s.name, key, NULL) IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the shard of event "%s" has moved while it waited for its verdict', left(key, 100)),
            DETAIL = format('Its review is on node "%s".', current_setting('risk_alert.node_name')),
            HINT = 'Move the shard back, and give the verdicts before you move it again.';
    ELSIF r.state = 'waiting' THEN
        seen := r.revision;
        IF wanted = 'approve' AND analyst IS NOT NULL AND risk_alert_internal._needs_two(s, r) THEN
            IF risk_alert_internal._approve_first(s, r, analyst, remark) THEN
                RETURN true;
            END IF;
        END IF;
        written := CASE WHEN risk_alert_internal._is_refused(r.wait) THEN wanted
                        ELSE risk_alert_internal._write_verdict(s.name, key, wanted) END;
        -- Free the room of a payout that is denied.  Its review stops it anyway, so that must not fail the verdict.
        IF risk_alert_internal._is_refused(r.wait) AND wanted = 'deny' THEN
            BEGIN
                PERFORM risk_alert_internal._deny_unpaid(s.name, key, r.event_time);
                PERFORM risk_alert_internal._send_decision(s.stream_id, key);
            EXCEPTION WHEN OTHERS THEN
                NULL;
            END;
        END IF;
        is_gone := written IS NULL;
        written := COALESCE(written, wanted);
        SELECT * INTO r FROM risk_alert.review t WHERE (t.stream_id, t.event_id, t.generation) = (s.stream_id, id, 0) FOR UPDATE;
    END IF;
    IF r.state IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = format('event "%s" of stream "%s" does not wait for a verdict', left(key, 100), s.name),
            HINT = CASE WHEN EXISTS (SELECT FROM risk_alert.stream_option o
                                      WHERE o.stream_id = s.stream_id AND o.review_within IS NOT NULL)
                        THEN 'SELECT * FROM risk_alert.reviews WHERE state = ''waiting'''
                        ELSE format('SELECT risk_alert.alter_stream(%L, review_within => ''4 hours'') '
                                    '-- to have payments wait from now on', s.name) END;
    ELSIF r.state = states ->> wanted THEN
        RETURN false;
    ELSIF r.state <> 'waiting' THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('event "%s" of stream "%s" has been %s already', left(key, 100), s.name, r.state),
            DETAIL = COALESCE('That was decided by "' || r.decided_by || '".',
                              CASE r.state WHEN 'voided' THEN 'It will not be paid.' ELSE 'Its deadline has passed.' END);
    ELSIF written <> wanted AND analyst IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the row of event "%s" is no longer marked for review', left(key, 100)),
            DETAIL = format('An UPDATE has given it a decision that counts as %s.', written),
            HINT = format('SELECT risk_alert.%s_event(%L, %L)', written, s.name, key);
    ELSIF written = 'approve' AND analyst IS NOT NULL AND r.revision <> seen THEN
        RAISE serialization_failure USING
            MESSAGE = format('event "%s" has just been changed', left(key, 100)), HINT = 'Look at it again before you approve it.';
    ELSIF written = 'approve' AND analyst IS NOT NULL AND r.wait = 0 THEN
        hit := risk_alert_internal._new_sanctions_hit(s, r, risk_alert_internal._shown_hits(r));
        IF hit IS NOT NULL THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = format('event "%s" cannot be approved, since rule "%s" has a sanctions hit for it by now', left(key, 100), hit),
                DETAIL = 'A list or the row has changed while the payment waited.',
                HINT = 'Deny it, or clear the hit first. If no alert shows the hit, an administrator raises one with risk_alert.rescan().';
        ELSIF EXISTS (SELECT FROM risk_alert.party_action a WHERE a.action = 'block')
              AND 'blocked_party' = ANY ((risk_alert_internal._score_again(s.name, key, s.version, clock_timestamp(), 0)).rules) THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = format('event "%s" cannot be approved, since one of its parties is blocked', left(key, 100)),
                HINT = 'Deny it, or end the block with risk_alert.unblock_party().';
        END IF;
        PERFORM risk_alert_internal._check_followed_approval(s, key);
        IF risk_alert_internal._rules_deny(r) THEN
            RAISE WARNING 'you have approved event "%", which the rules deny by now', left(key, 100)
                USING DETAIL = 'It was scored again after it was marked for review, for example because it was updated.';
        END IF;
    END IF;

    verdict := ROW(s.stream_id, key, r.event_time, r.wait, states ->> written, analyst, clock_timestamp(),
                   CASE WHEN written = wanted THEN remark ELSE 'the row had this decision at the deadline' END, false, now(), NULL);
    r.change_id := risk_alert_internal._file_verdict(verdict);
    INSERT INTO risk_alert.unfiled_verdict SELECT verdict.* WHERE r.change_id IS NULL;
    UPDATE risk_alert.review t
       SET (state, due_at, decided_by, decided_at, change_id) = (verdict.state, NULL, analyst, verdict.decided_at, r.change_id),
           (unfinished, obstacle, error) = (0, CASE WHEN is_gone THEN 'The row is gone' END, NULL),
           in_force_until = CASE WHEN risk_alert_internal._is_refused(t.wait)
                                 THEN verdict.decided_at + (t.deadline - t.waiting_since) END,
           send_at = CASE WHEN t.wait = 0 THEN risk_alert_internal._send_time(s.stream_id) END
     WHERE (t.stream_id, t.event_id, t.generation) = (s.stream_id, id, 0);
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._end_review(risk_alert.stream, text, text, text, text) IS
    'internal: gives a waiting payment its verdict';

-- Chooses a due review for src/worker/jobs/stepwise.c, and counts the attempt as unfinished until it succeeds or fails.
-- Reviews that have failed come last.  Only the "slow" process takes reviews with unfinished attempts.  It then takes
-- others too, since the attempts may have timed out only because a new process takes long to load the rules.
CREATE FUNCTION risk_alert_internal._claim_review(slow bool) RETURNS TABLE (of_stream int, id text, seconds int)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_sort = off
    SET jit = off
AS $$
BEGIN
    SET LOCAL synchronous_commit = off;
    FOR turn IN (NOT slow)::int .. 2 LOOP
        SELECT t.stream_id, t.event_id, 4 ^ LEAST(t.unfinished, 3) INTO of_stream, id, seconds FROM risk_alert.review t
         WHERE t.due_at <= now() AND turn = CASE WHEN t.unfinished > 0 THEN 0 WHEN t.obstacle IS NULL THEN 1 ELSE 2 END
         ORDER BY t.due_at LIMIT 1 FOR UPDATE SKIP LOCKED;
        CONTINUE WHEN NOT FOUND;
        UPDATE risk_alert.review t
           SET unfinished = t.unfinished + 1, due_at = clock_timestamp() + make_interval(secs => 2 * seconds),
               obstacle = CASE turn WHEN 0 THEN 'A trigger or rule takes too long, or ends its process' ELSE t.obstacle END,
               error = CASE WHEN turn > 0 THEN t.error END
         WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, id, 0);
        RETURN NEXT;
        EXIT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._claim_review(bool) IS
    'internal: the next review whose deadline has passed, if any, and the time allowed for ending it';

CREATE FUNCTION risk_alert_internal._expire_review(of_stream int, id text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '20ms'
AS $$
DECLARE
    r risk_alert.review;
    s risk_alert.stream;
    objection text;
    written text;
    trouble text := 'A row cannot be locked';
    is_brief bool;
BEGIN
    SELECT CASE WHEN risk_alert_internal._is_refused(t.wait) THEN 'review'
                ELSE risk_alert_internal._write_verdict(m.name, t.event_key, 'review') END INTO written
       FROM risk_alert.review t JOIN risk_alert.stream m USING (stream_id) WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, id, 0);

    -- this finds nothing if a verdict was given since _claim_review(), because a verdict resets "unfinished"
    SELECT * INTO r FROM risk_alert.review t WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, id, 0) AND t.unfinished > 0 FOR UPDATE;
    SELECT * INTO s FROM risk_alert.stream t WHERE t.stream_id = of_stream;
    IF (r.state, r.on_timeout) = ('waiting', 'approve') THEN
        trouble := 'The rules cannot be evaluated';
        objection := CASE WHEN written IS NULL THEN 'its row is gone' ELSE risk_alert_internal._objection(s, r) END;
    END IF;
    trouble := 'The verdict cannot be written';
    IF r.state = 'waiting' THEN
        PERFORM risk_alert_internal._end_review(s, r.event_key, CASE WHEN objection IS NULL THEN r.on_timeout ELSE 'deny' END,
                                                concat_ws(', and ', 'the deadline has passed', objection), NULL);
    ELSIF r.state IS NOT NULL THEN
        written := risk_alert_internal._write_verdict(s.name, r.event_key, CASE r.state WHEN 'denied' THEN 'deny' ELSE 'approve' END);
        UPDATE risk_alert.review t
           SET (due_at, unfinished, obstacle, error) = (NULL, 0, CASE WHEN written IS NULL THEN 'The row is gone' END, NULL)
         WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, id, 0);
    END IF;
EXCEPTION WHEN OTHERS OR query_canceled OR assert_failure THEN
    is_brief := SQLSTATE IN ('55P03', '40P01');         -- a lock timeout or a deadlock
    IF NOT is_brief AND r.error IS DISTINCT FROM left(SQLERRM, 500) THEN
        RAISE WARNING 'could not end a review of stream "%": %',
            (SELECT t.name FROM risk_alert.stream t WHERE t.stream_id = of_stream), SQLERRM;
    END IF;

    -- Retry after a second if the obstacle is brief.  Otherwise wait a quarter of the time that the review is
    -- overdue, up to 30 seconds.
    PERFORM FROM risk_alert.review t WHERE (t.stream_id, t.event_id, t.generation) = (of_stream, id, 0) AND t.unfinished > 0 FOR UPDATE SKIP LOCKED;
    UPDATE risk_alert.review t
       SET unfinished = t.unfinished - 1, obstacle = trouble, error = left(SQLERRM, 500),
           due_at = clock_timestamp() + GREATEST('1 s', CASE WHEN NOT is_brief
                                                             THEN LEAST((now() - LEAST(t.deadline, t.decided_at)) / 4, '30 s') END)
     WHERE FOUND AND (t.stream_id, t.event_id, t.generation) = (of_stream, id, 0);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._expire_review(int, text) IS
    'internal: ends a review that _claim_review() has chosen, or records why that fails';

CREATE FUNCTION risk_alert_internal._canonical_key(stream text, event_key text) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_canonical_key';
COMMENT ON FUNCTION risk_alert_internal._canonical_key(text, text) IS 'internal: a key as alerts and reviews spell it';

CREATE FUNCTION risk_alert_internal._decide_review(stream_name text, key text, decision text, remark text, ticket bigint)
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
BEGIN
    PERFORM risk_alert_internal._not_null('stream,event_key,decision', stream_name, key,
                                          CASE WHEN decision IN ('approve', 'deny') THEN decision END);
    PERFORM risk_alert_internal._check_length('note', remark);

    -- If the key is not found as given, normalize it: a timestamp in it may be written in the caller's time zone
    IF NOT EXISTS (SELECT FROM risk_alert_internal._own_reviews r WHERE (r.stream, r.event_key) = (stream_name, key)) THEN
        BEGIN
            key := risk_alert_internal._canonical_key(stream_name, key);
        EXCEPTION WHEN data_exception OR undefined_object THEN
            NULL;       -- _end_review() reports that no such payment waits
        END;
    END IF;
    IF NOT risk_alert_internal._end_review(risk_alert_internal._find_stream(stream_name), key, decision, remark,
                                           pg_get_userbyid(caller)::text COLLATE "default") THEN
        RETURN false;
    END IF;
    PERFORM risk_alert_internal._check_revision(stream_name, key, NULL, caller);
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._decide_review(text, text, text, text, bigint) IS
    'internal: approve_event() and deny_event() on the payment''s node';

CREATE FUNCTION risk_alert_internal._node_of_review(stream_name text, key text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    nodes text[];
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert_internal._own_reviews r WHERE (r.stream, r.event_key) = (stream_name, key)) THEN
        nodes := ARRAY(SELECT g.node FROM risk_alert_internal._gather(
            risk_alert_internal._readable_nodes(NULL),
            format('SELECT 1 FROM risk_alert.reviews WHERE (stream, event_key) = (%L, %L)', stream_name, key),
            'reviews of node "%s" are missing') g);
    END IF;
    IF cardinality(nodes) > 1 THEN
        RAISE cardinality_violation USING
            MESSAGE = format('several nodes have an event "%s"', left(key, 100)),
            DETAIL = format('They are: %s.', array_to_string(nodes, ', ')), HINT = 'Give the verdict on the payment''s node.';
    END IF;
    RETURN COALESCE(nodes[1], risk_alert_internal._this_node());
END
$$;
COMMENT ON FUNCTION risk_alert_internal._node_of_review(text, text) IS 'internal: the node that has the review of a payment, or else this one';

CREATE FUNCTION risk_alert_internal._give_verdict(stream_name text, key text, decision text, remark text) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN risk_alert_internal._call_on(risk_alert_internal._node_of_review(stream_name, key), '_decide_review',
                                        stream_name, key, decision, remark);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._give_verdict(text, text, text, text) IS
    'internal: gives a verdict on the node that has the payment';

CREATE FUNCTION risk_alert.approve_event(stream text, event_key text, note text DEFAULT NULL) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._give_verdict(stream, event_key, 'approve', note);
COMMENT ON FUNCTION risk_alert.approve_event(text, text, text) IS
    'approves a payment that waits for a verdict, and writes that to its row. Returns false if it has been approved '
    'already, and raises an error if it has been denied. After the first of two approvals, it keeps waiting. See doc/reviews.md';
REVOKE ALL ON FUNCTION risk_alert.approve_event(text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.deny_event(stream text, event_key text, note text DEFAULT NULL) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._give_verdict(stream, event_key, 'deny', note);
COMMENT ON FUNCTION risk_alert.deny_event(text, text, text) IS
    'denies a payment that waits for a verdict, and writes that to its row. It is a confirmed fraud from then on. '
    'Returns false if it has been denied already, and raises an error if it has been approved';
REVOKE ALL ON FUNCTION risk_alert.deny_event(text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._warn_of_reviews(alert_ids bigint[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    waiting record;
BEGIN
    SELECT r.*, s.name AS stream, count(*) OVER () AS payments INTO waiting
      FROM risk_alert.alert_event e JOIN risk_alert.stream s USING (stream_id),
           LATERAL (SELECT * FROM risk_alert.review t
                     WHERE (t.stream_id, t.event_id, t.event_time, t.wait) = (e.stream_id, e.event_id, e.event_time, e.wait) OFFSET 0) r
     WHERE e.alert_id = ANY (alert_ids) AND r.state = 'waiting' ORDER BY r.deadline LIMIT 1;
    IF FOUND THEN
        RAISE WARNING '% for a verdict', CASE waiting.payments WHEN 1 THEN 'a payment still waits'
                                                               ELSE waiting.payments || ' payments still wait' END
            USING DETAIL = format('Resolving an alert decides no payment. At its deadline, event "%s" is %s.', waiting.event_key,
                                  CASE waiting.on_timeout WHEN 'deny' THEN 'denied' ELSE 'approved' END),
                  HINT = format('SELECT risk_alert.deny_event(%L, %L) -- or approve_event', waiting.stream, waiting.event_key);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_reviews(bigint[]) IS
    'internal: warns of the payments in these alerts that still wait';

CREATE FUNCTION risk_alert_internal._stored_decision(stream text, key text, OUT event_key text, OUT decision text,
                                                     OUT score int, OUT reasons jsonb, OUT event_time timestamptz)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_stored_decision';
COMMENT ON FUNCTION risk_alert_internal._stored_decision(text, text) IS
    'internal: what the screen has written into a row that the caller may read';

-- An alert with another time than the row's or its review's is that of an earlier payment.  If "at" is NULL, any counts.
CREATE FUNCTION risk_alert_internal._event_outcome(stream text, key text, at timestamptz) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_build_object('alert_id', a.alert_id::text, 'outcome', a.outcome, 'review', (
               SELECT jsonb_build_object('state', r.state, 'deadline', r.deadline, 'decided_at', r.decided_at,
                                         'timed_out', r.state IN ('approved', 'denied') AND r.decided_by IS NULL)
                      || jsonb_strip_nulls(jsonb_build_object(
                             'first_approved_at', CASE WHEN r.first_revision = r.revision THEN r.first_approved_at END))
                WHERE r.state IS NOT NULL))
      FROM risk_alert.stream s
     CROSS JOIN risk_alert_internal._event_id($2) id
      LEFT JOIN LATERAL (SELECT * FROM risk_alert.review t
                          WHERE (t.stream_id, t.event_id, t.generation) = (s.stream_id, id, 0) OFFSET 0) r ON true
      LEFT JOIN LATERAL (SELECT t.* FROM risk_alert.alert_event e JOIN risk_alert.alert t USING (alert_id)
                          WHERE (e.stream_id, e.event_id) = (s.stream_id, id) AND t.decision <> 'approve'
                            AND (NOT risk_alert_internal._is_refused(e.wait) OR e.wait = r.wait)
                            AND ($3 IS NULL OR e.event_time IN ($3, r.event_time))
                          ORDER BY e.event_time DESC, e.wait LIMIT 1) a ON true
     WHERE s.name = $1 AND $2 IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._event_outcome(text, text, timestamptz) IS 'internal: the review and the alert of an event';

-- A key without a review of its own may be that of an early repetition, which _review_refused() has recorded with its terms.
CREATE FUNCTION risk_alert_internal._held_status(stream text, key text) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_build_object('event_key', r.event_key, 'score', r.score, 'reasons', NULL,
                              'decision', CASE r.state WHEN 'approved' THEN 'approve' WHEN 'denied' THEN 'deny' ELSE 'review' END)
           || risk_alert_internal._event_outcome(r.stream, r.event_key, r.event_time)
      FROM risk_alert_internal._own_reviews r
     WHERE r.refused AND r.stream = $1 AND r.event_key = COALESCE((
               SELECT CASE WHEN a.generation > 0 THEN (
                          SELECT t.event_key FROM risk_alert.review t
                           WHERE t.terms = a.terms AND t.stream_id + 0 = a.stream_id
                             AND risk_alert_internal._is_refused(t.wait) AND t.waiting_since <= a.waiting_since
                           ORDER BY t.waiting_since DESC LIMIT 1) END
                 FROM risk_alert.review a
                WHERE (a.stream_id, a.event_id) = ((SELECT s.stream_id FROM risk_alert.stream s WHERE s.name = $1), risk_alert_internal._event_id($2))
                ORDER BY a.generation LIMIT 1), $2)
       AND NOT EXISTS (SELECT FROM risk_alert.review u      -- the payment was stored under this key, and is gone
                        WHERE u.used_by = risk_alert_internal._key_digest($2) AND (u.event_key, u.event_time) = ($2, r.event_time))
$$;
COMMENT ON FUNCTION risk_alert_internal._held_status(text, text) IS 'internal: event_status() of a payment that has a review, but no row';

-- Returns the status of a payment, asking other nodes if necessary.  "stored" is the status in the payment's row, if
-- the caller sees the row here.  On Citus every row is visible, but its review and alert are on the node of its shard.
-- On plain nodes, a key that is unknown here may be another node's.  As in scoring, the nodes are asked as the
-- extension's owner, so their rows are read only for a caller who may read all rows here.
CREATE FUNCTION risk_alert_internal._status_on_nodes(stream text, key text, stored jsonb, ticket bigint) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    at CONSTANT timestamptz := stored ->> 'event_time';
    status CONSTANT jsonb := COALESCE(stored - 'event_time' || risk_alert_internal._event_outcome(stream, stored ->> 'event_key', at),
                                      risk_alert_internal._held_status(stream, key));
    caller CONSTANT oid := risk_alert_internal._caller(ticket);
BEGIN
    IF NOT risk_alert_internal._spans_nodes(stream) OR risk_alert_internal._serves_node() OR status -> 'review' <> 'null'
       OR (status IS NOT NULL AND NOT risk_alert_internal._is_distributed(stream)) THEN
        RETURN status;
    END IF;
    RETURN COALESCE((
        SELECT COALESCE(stored - 'event_time', '{}') || (g.result -> 'status')
          FROM risk_alert_internal._gather(
                   risk_alert_internal._other_nodes(true),
                   CASE WHEN stored IS NOT NULL
                        THEN format('SELECT risk_alert_internal._event_outcome(%L, %L, %L) AS status', stream,
                                    stored ->> 'event_key', stored ->> 'event_time')
                        WHEN risk_alert_internal._is_distributed(stream) OR NOT EXISTS (
                            SELECT FROM pg_class c, pg_roles r
                             WHERE (c.oid, r.oid) = (risk_alert_internal._table_of(stream), caller) AND has_table_privilege(r.oid, c.oid, 'SELECT')
                               AND (NOT c.relrowsecurity OR r.rolsuper OR r.rolbypassrls
                                    OR (pg_has_role(r.oid, c.relowner, 'USAGE') AND NOT c.relforcerowsecurity)))
                        THEN format('SELECT risk_alert_internal._held_status(%L, %L) AS status', stream, key)
                        ELSE format('SELECT risk_alert.event_status(%L, %L) AS status', stream, key) END,
                   'the status of the event may lack what node "%s" knows') g
         WHERE g.result -> 'status' <> 'null' AND (stored IS NULL OR jsonb_strip_nulls(g.result -> 'status') <> '{}')
         ORDER BY g.result #> '{status,review}' = 'null', g.node LIMIT 1), status);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._status_on_nodes(text, text, jsonb, bigint) IS 'internal: see event_status()';

CREATE FUNCTION risk_alert.event_status(stream text, event_key text) RETURNS jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._status_on_nodes(stream, event_key, (
        SELECT pg_catalog.to_jsonb(d.*) FROM risk_alert_internal._stored_decision(stream, event_status.event_key) d
         WHERE d.event_key IS NOT NULL), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.event_status(text, text) IS
    'returns a stored event''s present decision, score and reasons, its review, and its alert with the outcome, as JSON. '
    'Returns NULL if the caller can see no such row, unless the payment was held before it could be stored';
REVOKE ALL ON FUNCTION risk_alert.event_status(text, text) FROM PUBLIC;
