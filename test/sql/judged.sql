--
-- Outcomes go to the payment that was judged, totals add neither signs nor currencies, and claims end in time
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA judged;
SET search_path = judged, risk_alert;
SET client_min_messages = error;
CREATE ROLE jd_ann LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE jd_bob LOGIN IN ROLE risk_alert_analyst;
CREATE TABLE jd_pay (id int PRIMARY KEY, shop int, card int, amount numeric, status text NOT NULL DEFAULT 'new', decision text,
                     at timestamptz NOT NULL DEFAULT clock_timestamp());
SELECT FROM watch('jd_pay', 'at', name => 'jd_pay', entity => 'shop', amount => 'amount') s,
       create_rule(s, 'large', 'amount > 500', points => 60) r, create_rule(s, 'huge', 'amount > 5000', points => 30) h,
       add_screen(s, decision_column => 'decision') a;
SELECT FROM set_lifecycle('jd_pay', paid => $$status = 'paid'$$, void => $$status = 'cancelled'$$);
CREATE FUNCTION alert_of(key int) RETURNS bigint LANGUAGE sql
    RETURN (SELECT alert_id FROM alert_events WHERE (stream, event_key) = ('jd_pay', key::text));
CREATE FUNCTION state_of(key int) RETURNS text LANGUAGE sql
    RETURN (SELECT concat_ws(' ', events, status, outcome, assignee) FROM alerts WHERE alert_id = alert_of(key));
CREATE FUNCTION frauds() RETURNS text LANGUAGE sql
    RETURN (SELECT string_agg(event_key, ' ' ORDER BY event_time) FROM payment_fates('jd_pay') WHERE is_fraud);
GRANT USAGE ON SCHEMA judged TO jd_ann, jd_bob;
GRANT SELECT ON jd_pay TO jd_ann, jd_bob;
INSERT INTO jd_pay (id, shop, card, amount)
    VALUES (1, 1, 1, 600), (2, 1, 2, 700), (3, 2, 3, 600), (4, 2, 4, 9000), (5, 3, 5, 800), (6, 3, 6, 1000);
SELECT drain();
UPDATE jd_pay SET status = 'cancelled' WHERE id = 2;
SELECT drain();

-- claim: denying a payment does not label another card's cancelled payment
SELECT settle_review('jd_pay', '1', 'deny');
SELECT frauds(), state_of(2);

-- claim: an approval does not close the alert of a payment that the rules have denied
SELECT settle_review('jd_pay', '3', 'approve');
SELECT state_of(4);

-- claim: the approved payment of a true positive is no fraud, neither after an update nor after a withdrawn report
SELECT settle_review('jd_pay', '5', 'approve'), settle_review('jd_pay', '6', 'deny');
SELECT risk_alert_internal._migrate_derived(ARRAY[stream_id]) FROM stream WHERE name = 'jd_pay';
SELECT frauds(), state_of(5);
SELECT report_fraud('jd_pay', '5', 'a chargeback'), report_fraud('jd_pay', '5', 'a mistake', withdraw => true), frauds();

-- claim: nor does its amount count as confirmed
SELECT sum(amount_confirmed) FROM daily_alerts('jd_pay');
SELECT amount_caught FROM rule_quality('jd_pay') WHERE rule = 'large';

-- claim: the true positives of an old stream are confirmed even if its table is gone, and its alerts are read only once
BEGIN;
SELECT stream_id AS old FROM stream WHERE name = 'jd_pay' \gset
DROP TABLE jd_pay;
DELETE FROM migrated_stream WHERE stream_id = :old;
DELETE FROM confirmed_event WHERE stream_id = :old;
SELECT risk_alert_internal._migrate();
DELETE FROM confirmed_event WHERE stream_id = :old RETURNING key_digest = risk_alert_internal._key_digest('6');
SELECT risk_alert_internal._migrate();
SELECT count(*) FROM confirmed_event WHERE stream_id = :old;
ROLLBACK;

-- claim: neither resolve() nor a verdict closes a colleague's alert, or one in a colleague's case, without take_over
INSERT INTO jd_pay (id, shop, card, amount) SELECT n, n, n, 600 FROM generate_series(11, 13) n;
SELECT drain();
SELECT assign(alert_of(4), 'jd_bob'), assign(alert_of(11), 'jd_bob'), assign(alert_of(12), 'jd_bob');
UPDATE alert_change SET changed_at = changed_at - interval '1 hour' WHERE alert_id IN (alert_of(11), alert_of(12));
SET SESSION AUTHORIZATION jd_bob;
SELECT FROM open_case(ARRAY[alert_of(13)]);
SET SESSION AUTHORIZATION jd_ann;
\set VERBOSITY sqlstate
SELECT resolve(alert_of(4), 'false_positive');
SELECT resolve_alerts(ARRAY[alert_of(4)], 'false_positive');
SELECT resolve(alert_of(13), 'false_positive');
DO $$ BEGIN PERFORM close_case(open_case(ARRAY[alert_of(13)], 'mine too'), 'false_positive'); END $$;
\set VERBOSITY default
SELECT settle_review('jd_pay', '11', 'approve'), settle_review('jd_pay', '12', 'approve', take_over => true),
       settle_review('jd_pay', '13', 'approve');
SELECT state_of(11), state_of(12), state_of(13);
RESET SESSION AUTHORIZATION;

-- claim: a released payment is free for a colleague, and is not skipped
INSERT INTO jd_pay (id, shop, card, amount) VALUES (21, 21, 1, 600), (22, 22, 1, 600), (23, 22, 2, 600), (24, 24, 1, 600);
SELECT drain();
SET SESSION AUTHORIZATION jd_ann;
SELECT claim_review('jd_pay', '21'), claim_review('jd_pay', '22'), release_review('jd_pay', '21');
SELECT state_of(21), state_of(22);
SELECT event_key FROM next_review('jd_pay');

-- claim: without arguments, all claims end, also that on the rest of an alert.  What a colleague has assigned stays.
SELECT settle_review('jd_pay', '22', 'approve');
SET SESSION AUTHORIZATION jd_bob;
SELECT assign(alert_of(24), 'jd_ann'), release_review();
SELECT claim_review('jd_pay', '21'), claim_review('jd_pay', '23');
SET SESSION AUTHORIZATION jd_ann;
SELECT release_review();
SELECT state_of(21), state_of(23), state_of(24);
SET SESSION AUTHORIZATION jd_bob;
SELECT claim_review('jd_pay', '21'), claim_review('jd_pay', '23');
RESET SESSION AUTHORIZATION;

-- claim: a claim ends halfway to the deadline.  Both were claimed four minutes ago, and have three and five left.
UPDATE review SET claimed_at = now() - interval '4 minutes', deadline = now() + CASE event_key WHEN '21' THEN 3 ELSE 5 END * interval '1 minute'
 WHERE event_key IN ('21', '23') AND claimed_by = 'jd_bob';
UPDATE alert_change SET changed_at = changed_at - interval '4 minutes' WHERE alert_id IN (alert_of(21), alert_of(23));
SET SESSION AUTHORIZATION jd_ann;
SELECT event_key, claimed_by FROM reviews WHERE stream = 'jd_pay' AND event_key IN ('21', '23') ORDER BY 1;
SELECT claim_review('jd_pay', '21'), claim_review('jd_pay', '23');
RESET SESSION AUTHORIZATION;

-- claim: the manual's pruning leaves the reviews that wait and those of denied rows, which stay denied
BEGIN;
SELECT FROM deny_event('jd_pay', '24');
DELETE FROM jd_pay WHERE id = 24;
DELETE FROM alert WHERE stream = 'jd_pay';
DELETE FROM risk_alert.review r USING risk_alert.stream s
 WHERE (s.stream_id, s.name, r.state) = (r.stream_id, 'jd_pay', 'denied') AND r.decided_at < now() + interval '1 hour'
   AND NOT EXISTS (SELECT FROM risk_alert.find_events(s.name, event_key => r.event_key) e WHERE e.source = 'stored');
SELECT string_agg(event_key || ' ' || state, ', ' ORDER BY event_key::int) FROM reviews WHERE stream = 'jd_pay';
\set VERBOSITY sqlstate
UPDATE jd_pay SET decision = 'approve', status = 'paid' WHERE id = 6;
\set VERBOSITY default
ROLLBACK;

-- claim: repeating a held payment gives its alert nothing more to judge
CREATE TABLE jd_now (id int PRIMARY KEY, card int, amount numeric, at timestamptz NOT NULL DEFAULT clock_timestamp());
SELECT FROM watch('jd_now', 'at', name => 'jd_now', entity => 'card', amount => 'amount') s,
       create_rule(s, 'large', 'amount > 500', decision => 'review') r, set_lifecycle(s, paid => 'true') l;
\set VERBOSITY sqlstate
INSERT INTO jd_now VALUES (1, 1, 600);
INSERT INTO jd_now VALUES (1, 1, 600);
SELECT drain();
INSERT INTO jd_now VALUES (1, 1, 600);
\set VERBOSITY default
SELECT drain();
SELECT settle_review('jd_now', '1', 'approve');
SELECT events, outcome FROM alerts WHERE stream = 'jd_now';

-- Money out is negative in jd_book, and jd_fx has two currencies
CREATE TABLE jd_book (id int PRIMARY KEY, account text, other text, amount numeric, at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE TABLE jd_fx (LIKE jd_book INCLUDING ALL, currency text);
SELECT FROM unnest('{jd_book,jd_fx}'::text[]) name,
       watch(name::regclass, 'at', name => name, entity => 'account', amount => 'amount', label => 'confirmed') s,
       create_rule(s, 'large', 'abs(amount) > 500', points => 60) r;
INSERT INTO jd_book VALUES (1, 'a', 'x', -3900), (2, 'b', 'x', 1000), (3, 'b', 'x', -900);
INSERT INTO jd_fx (id, account, other, amount, currency) VALUES (1, 'c', 'x', 600, 'EUR'), (2, 'c', 'x', 90000, 'JPY'), (3, 'd', 'x', 700, 'EUR');
SELECT drain();
CREATE FUNCTION case_amount(VARIADIC accounts text[]) RETURNS text LANGUAGE sql
    RETURN case_details(open_case(ARRAY(SELECT alert_id FROM alerts WHERE stream LIKE 'jd\_%' AND substr(entity, 9) = ANY (accounts)))) ->> 'amount';

-- claim: a case adds up money in and out, but neither currencies nor streams
BEGIN;
SELECT case_amount('a', 'b'), case_amount('d');
ROLLBACK;
BEGIN;
SELECT case_amount('c', 'd') IS NULL;
ROLLBACK;
BEGIN;
SELECT case_amount('a', 'd') IS NULL;
ROLLBACK;

-- claim: an alert has no amount if it could be one of several currencies
SELECT entity, a.alert_amount, o.alert_amount, q.amount FROM alerts a JOIN open_alerts o USING (entity) JOIN alert_queue('open', 'jd_fx') q USING (entity)
 ORDER BY 1;

-- claim: totals are positive, and NULL where they would mix currencies
SELECT resolve_alerts(array_agg(alert_id), 'true_positive') FROM alerts WHERE stream IN ('jd_book', 'jd_fx');
SELECT s, (SELECT sum(amount_confirmed) FROM daily_alerts(s)), (SELECT amount_caught FROM rule_quality(s)),
       (SELECT sum(amount_caught) FROM daily_frauds(s)), (SELECT amount_caught FROM backtest(s) WHERE rule = 'large'),
       (SELECT money_lost FROM figures(s))
  FROM unnest('{jd_book,jd_fx}'::text[]) s;
SELECT sum(amount_confirmed) IS NULL FROM daily_alerts(NULL);
SELECT s, (SELECT l.links -> 0 ->> 'amount' FROM linked_entities(s, 'account', a, via => 'account, other') l WHERE step = 0)
  FROM (VALUES ('jd_book', 'b'), ('jd_fx', 'c')) v (s, a);

SELECT FROM unnest('{jd_pay,jd_now,jd_book,jd_fx}'::text[]) s, unwatch(s, force => true);
DELETE FROM party_action WHERE stream = 'jd_pay';
DELETE FROM refused_event WHERE stream = 'jd_now';
DELETE FROM case_file WHERE case_id IN (SELECT case_id FROM cases WHERE assignee = 'jd_bob');
DELETE FROM alert WHERE stream LIKE 'jd\_%';
DROP SCHEMA judged CASCADE;
DROP ROLE jd_ann, jd_bob;
