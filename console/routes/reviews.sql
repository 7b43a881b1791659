-- Payments that wait for a verdict.

-- Those of all nodes, by deadline.  `waiting` also counts the payments beyond `max_rows`.
-- route: read waiting_payments(stream, alert_ids, max_rows)
SELECT w.stream, w.event_key, w.alert_id, w.deadline, w.on_timeout, w.event_amount AS amount, w.entity, w.claimed_by, w.revision,
       w.approvals, w.first_approver,
       sum(w.total) FILTER (WHERE w.place = 1) OVER () AS waiting
FROM risk_alert.on_all_nodes(format(
         $$WITH waiting AS NOT MATERIALIZED (
               SELECT * FROM risk_alert_internal._own_reviews
               WHERE state = 'waiting' AND (%1$L::text IS NULL OR stream = %1$L)
                 AND (%2$L::bigint[] IS NULL OR alert_id = ANY (%2$L::bigint[])))
           SELECT r.*, (SELECT a.entity FROM risk_alert.alerts a WHERE a.alert_id = r.alert_id),
                  (SELECT count(*) FROM waiting) AS total, row_number() OVER () AS place
           FROM (SELECT * FROM waiting ORDER BY deadline, event_key LIMIT %3$L) r$$,
         $1::text, CASE WHEN $2::jsonb IS NOT NULL THEN ARRAY(SELECT jsonb_array_elements_text($2)::bigint) END, $3::int)),
     jsonb_to_record(result) w (stream text, event_key text, alert_id bigint, deadline timestamptz, on_timeout text,
                                event_amount numeric, entity text, claimed_by text, revision int,
                                approvals int, first_approver text, total bigint, place bigint)
ORDER BY w.deadline, w.event_key LIMIT $3::int;

-- The built-in rule also finds a blocked party in a referenced row, such as the holder of the card.
-- route: read payment_blocks(stream, event)
SELECT r ->> 'text' AS reason FROM risk_alert.risk_assess($1::text, $2::jsonb) a, jsonb_array_elements(a.reasons) r
WHERE r ->> 'rule' = 'blocked_party';

-- route: write next_review(stream)
SELECT stream, event_key, alert_id FROM risk_alert.next_review($1);

-- route: write claim_review(stream, event_key)
SELECT risk_alert.claim_review($1, $2) AS holder;

-- Logging out runs it too, without arguments.
-- route: write release_review(stream, event_key)
SELECT risk_alert.release_review($1, $2);

-- route: write skip_review(stream, event_key)
SELECT risk_alert.skip_review($1, $2);

-- route: write settle_review(stream, event_key, decision, note, take_over, if_revision)
SELECT risk_alert.settle_review($1, $2, $3, note => $4, take_over => $5, if_revision => $6) AS decided;
