--
-- An analyst's desk: the order of waiting payments, and what the audit log, the totals and the links say about them
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA desk;
SET search_path = desk, risk_alert;
CREATE TABLE dk_cards (id int PRIMARY KEY, card int, amount numeric, chargeback bool NOT NULL DEFAULT false, decision text,
                       at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE TABLE dk_wires (LIKE dk_cards INCLUDING ALL);
SET client_min_messages = error;
SELECT FROM (VALUES ('dk_wires', 70, '1 day'), ('dk_cards', 55, '1 hour')) v (name, points, within),
       watch(name::regclass, 'at', name => name, entity => 'card', amount => 'amount', label => 'chargeback') stream,
       create_rule(stream, 'large', 'amount > 500', points => points) r, add_screen(stream, decision_column => 'decision') s,
       alter_stream(stream, reads_decision => true, review_within => within::interval) a;
RESET client_min_messages;

-- claim: waiting payments are handed out by their deadlines, whatever their scores are
INSERT INTO dk_wires (id, card, amount) VALUES (1, 7, 900);
INSERT INTO dk_cards (id, card, amount) VALUES (1, 8, 600);
INSERT INTO dk_cards (id, card, amount) VALUES (2, 9, 9000);
SELECT drain();
BEGIN;
SELECT stream, entity FROM next_alert();
SELECT stream, entity FROM next_alert();
SELECT stream, entity FROM next_alert();
ROLLBACK;
SELECT entity FROM next_alert('dk_wires');

-- claim: a snooze that could not spare the next payment its wait is not made, and the alert is resolved all the same
SELECT approve_event('dk_cards', '1'), deny_event('dk_cards', '2');
\set VERBOSITY sqlstate
SELECT FROM open_alerts a, resolve(a.alert_id, 'false_positive', snooze => '30 days') WHERE (a.stream, a.entity) = ('dk_cards', 'card=8');
\set VERBOSITY default
SELECT status, (SELECT count(*) FROM snoozes WHERE stream = 'dk_cards') FROM alerts WHERE (stream, entity) = ('dk_cards', 'card=8');

-- claim: the approved fraud of 600 is missed, and the denied one of 9,000 is caught
UPDATE dk_cards SET chargeback = true;
SELECT drain();
SELECT sum(frauds), sum(caught), sum(amount_caught), sum(amount_missed) FROM daily_frauds('dk_cards');

-- claim: the audit log has the verdict of a deadline, which is nobody's action
UPDATE review SET deadline = now(), due_at = now() WHERE state = 'waiting' AND stream_id = (SELECT stream_id FROM stream WHERE name = 'dk_wires');
DO $$ BEGIN
    FOR i IN 1 .. 600 LOOP
        EXIT WHEN (SELECT state FROM reviews WHERE stream = 'dk_wires') <> 'waiting';
        PERFORM pg_sleep(0.1);
    END LOOP;
END $$;
SELECT changed_by IS NULL, action, detail, note FROM audit_log('alert', max_rows => 1);
SELECT action FROM audit_log('alert', current_user::text, max_rows => 1);

-- claim: a screen that is changed in a subtransaction is not logged as dropped
SELECT FROM retry_on_lock($$SELECT risk_alert.alter_screen('dk_cards', timeout => '200 ms')$$);
SELECT action FROM audit_log('screen') WHERE object = 'dk_cards';

-- claim: a refusal raises an alert whether it takes the points of several rules or one rule denies
CREATE TABLE dk_moves (id serial PRIMARY KEY, giver text, taker text, counterparty text, amount int, at timestamptz DEFAULT now());
SELECT FROM watch('dk_moves', 'at', name => 'dk_moves', entity => 'giver') stream,
       (VALUES ('large', 'amount > 500', 40), ('round', 'amount % 100 = 0', 40), ('huge', 'amount > 5000', 80)) v (name, condition, points),
       create_rule(stream, name, condition, points => points);
SELECT FROM add_screen('dk_moves', on_deny => 'skip');
INSERT INTO dk_moves (giver, amount) VALUES ('sum', 600), ('alone', 6000);
SELECT drain();
SELECT entity, alert_id IS NOT NULL FROM refused_events WHERE stream = 'dk_moves' ORDER BY 1;

-- claim: parties of one kind hold the same entities whatever their names are, and so does a counterparty
INSERT INTO dk_moves (giver, taker, counterparty, amount) VALUES ('a', 'b', NULL, 1), ('b', 'c', NULL, 1), ('c', NULL, 'd', 1), ('d', 'e', NULL, 1);
SELECT string_agg(entity || '=' || value, ' ' ORDER BY step) FROM linked_entities('dk_moves', 'giver', 'c');
SELECT FROM alter_stream('dk_moves', parties => '{"giver": "account", "taker": "account"}');
SELECT string_agg(entity || '=' || value, ' ' ORDER BY step) FROM linked_entities('dk_moves', 'giver', 'a');

-- claim: the evidence of an alert has the accounts that payments link to its own
INSERT INTO dk_moves (giver, taker, amount) VALUES ('ring-1', 'ring-2', 1), ('ring-2', 'ring-3', 1), ('ring-3', 'ring-4', 1), ('ring-4', 'ring-1', 600);
SELECT drain();
BEGIN;
SELECT ARRAY(SELECT DISTINCT (regexp_matches(e, 'ring-.', 'g'))[1] ORDER BY 1)
  FROM alerts a, open_case(ARRAY[a.alert_id]) c, case_evidence(c) e WHERE a.entity = 'giver=ring-4';
ROLLBACK;

CREATE ROLE dk_ann LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE dk_bob LOGIN IN ROLE risk_alert_analyst;
CREATE TABLE dk_pay (id int PRIMARY KEY, card int, amount numeric, currency text DEFAULT 'EUR', chargeback bool NOT NULL DEFAULT false,
                     decision text, at timestamptz NOT NULL DEFAULT clock_timestamp());
GRANT USAGE ON SCHEMA desk TO dk_ann, dk_bob;
GRANT SELECT ON dk_pay TO dk_ann, dk_bob;
SET client_min_messages = error;
SELECT FROM watch('dk_pay', 'at', name => 'dk_pay', entity => 'card', amount => 'amount', label => 'chargeback') s,
       create_rule(s, 'large', 'amount > 500', decision => 'review', points => 0) r,
       create_rule(s, 'huge', 'amount > 5000', decision => 'deny', points => 0) h,
       add_screen(s, decision_column => 'decision') a, alter_stream(s, reads_decision => true, review_within => '1 hour') w;
RESET client_min_messages;
INSERT INTO dk_pay (id, card, amount) VALUES (1, 1, 600);
INSERT INTO dk_pay (id, card, amount) VALUES (2, 2, 700);
INSERT INTO dk_pay (id, card, amount) VALUES (3, 3, 800);
INSERT INTO dk_pay (id, card, amount) VALUES (4, 3, 900);
SELECT drain();

-- claim: two analysts get different payments, and a skipped one goes to the other analyst but does not come back
SET SESSION AUTHORIZATION dk_ann;
SELECT event_key, claimed_by FROM next_review('dk_pay');
SET SESSION AUTHORIZATION dk_bob;
SELECT event_key FROM next_review('dk_pay');
SELECT claim_review('dk_pay', '1');
SELECT settle_review('dk_pay', '1', 'approve');
SELECT skip_review('dk_pay', '2');
BEGIN;
SELECT entity FROM next_alert('dk_pay');
ROLLBACK;
SELECT event_key FROM next_review('dk_pay');
SET SESSION AUTHORIZATION dk_ann;
SELECT settle_review('dk_pay', '1', 'approve');
SELECT event_key FROM next_review('dk_pay');

-- claim: a verdict resolves the alert once nothing else in it waits
SELECT settle_review('dk_pay', '2', 'deny'), settle_review('dk_pay', '2', 'deny');
SET SESSION AUTHORIZATION dk_bob;
SELECT settle_review('dk_pay', '3', 'approve');
SELECT entity, status, outcome FROM alerts WHERE stream = 'dk_pay' ORDER BY 1;
SELECT settle_review('dk_pay', '4', 'deny');
SELECT outcome FROM alerts WHERE (stream, entity) = ('dk_pay', 'card=3');
SELECT analyst, approved, denied FROM analyst_activity('dk_pay') ORDER BY 1;

-- claim: a claim lapses, and the payment of a party that was blocked meanwhile cannot be approved
RESET SESSION AUTHORIZATION;
INSERT INTO dk_pay (id, card, amount) VALUES (5, 5, 550);
SELECT drain();
UPDATE review SET claimed_by = 'dk_ann', claimed_at = now() - interval '16 minutes' WHERE event_key = '5';
SET SESSION AUTHORIZATION dk_bob;
SELECT event_key FROM next_review('dk_pay');
BEGIN;
SELECT block_party('card', 5, note => 'stolen') WHERE set_config('client_min_messages', 'error', true) <> '';
SELECT settle_review('dk_pay', '5', 'approve');
ROLLBACK;
RESET SESSION AUTHORIZATION;

-- claim: figures are summed from the fates, and currencies stay apart.  Lost are 600 and USD 40, stopped 700 + 900 + 9000.
-- Cards 5 and 8 are the honest customers.
UPDATE review SET deadline = now(), due_at = now() WHERE event_key = '5';
INSERT INTO dk_pay (id, card, amount, currency) VALUES (6, 6, 40, 'USD'), (7, 7, 9000, 'EUR'), (8, 8, 6000, 'EUR'), (9, 8, 6000, 'EUR'), (10, 9, 10, 'EUR');
UPDATE dk_pay SET chargeback = true WHERE id IN (1, 6, 7);
DO $$ BEGIN
    FOR i IN 1 .. 600 LOOP
        EXIT WHEN (SELECT state FROM reviews WHERE (stream, event_key) = ('dk_pay', '5')) <> 'waiting';
        PERFORM pg_sleep(0.1);
    END LOOP;
END $$;
SET SESSION AUTHORIZATION dk_ann;
SELECT event_key, fate, is_fraud, reviewed_by, timed_out FROM payment_fates('dk_pay') ORDER BY event_time;
\x on
SELECT * FROM figures('dk_pay');
\x off
SELECT count(*), sum(payments) FILTER (WHERE day IS NOT NULL) FROM figures('dk_pay', '2000-01-01', '2000-02-01', by_day => true);
SELECT substring(r, 'Money lost</td><td class="r">(.*?)</td>'), r LIKE '%dk_bob</td><td class="r">1</td><td class="r">1<%' FROM report('dk_pay') r;
SELECT report(NULL) ~ 'Payments of all streams.*Money lost.*EUR.*dk_bob';

-- claim: under approval an action waits for a second person, and a note does not
RESET SESSION AUTHORIZATION;
SELECT current_database() AS db \gset
ALTER DATABASE :"db" SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION dk_ann;
SET client_min_messages = error;
SELECT block_party('card', 20, note => 'stolen'), trust_party('card', 21, note => 'known'), add_party_note('card', 20, 'called');
SELECT is_blocked('card', 20);
SELECT approve_action(action_id) FROM party_actions WHERE action = 'block';
SET SESSION AUTHORIZATION dk_bob;
SELECT approve_action(action_id), approve_action(action_id) FROM party_actions WHERE action = 'block';
SELECT reject_action(action_id) FROM party_actions WHERE action = 'trust';
SELECT is_blocked('card', 20), is_trusted('card', 21);
SELECT action, state, decided_by FROM party_actions ORDER BY made_at;

-- claim: an old request to unblock does not lift a newer block
SELECT block_party('card', 20, note => 'stolen again'), unblock_party('card', 20, 'found');
SET SESSION AUTHORIZATION dk_ann;
SELECT approve_action(action_id) FROM party_actions WHERE note = 'stolen again';
SELECT approve_action(action_id) FROM party_actions WHERE action = 'unblock';

-- claim: a request replaces an earlier one of its kind, and cannot be approved once a later action has taken effect
SELECT block_party('card', 22, note => 'first'), block_party('card', 22, note => 'second'), trust_party('card', 22, note => 'third');
SELECT note, state FROM party_actions WHERE value = '22' ORDER BY made_at;
SET SESSION AUTHORIZATION dk_bob;
SELECT approve_action(action_id) FROM party_actions WHERE note = 'second';
SELECT unblock_party('card', 22, 'fourth');
SET SESSION AUTHORIZATION dk_ann;
SELECT approve_action(action_id) FROM party_actions WHERE note = 'fourth';
SET SESSION AUTHORIZATION dk_bob;
SELECT approve_action(action_id) FROM party_actions WHERE note = 'first';
SELECT approve_action(action_id) FROM party_actions WHERE note = 'third';
SELECT is_blocked('card', 22), is_trusted('card', 22), count(*) FROM party_actions WHERE value = '22' AND state = 'pending';

-- claim: a block does not reveal a column that the analyst may not read
RESET SESSION AUTHORIZATION;
REVOKE SELECT ON dk_pay FROM dk_ann;
SET SESSION AUTHORIZATION dk_ann;
SELECT block_party('chargeback', true, note => 'x');
RESET SESSION AUTHORIZATION;
ALTER DATABASE :"db" RESET risk_alert.require_approval;

SELECT FROM unnest('{dk_cards,dk_wires,dk_moves,dk_pay}'::text[]) s, unwatch(s);
DELETE FROM party_action;
DELETE FROM alert WHERE stream LIKE 'dk\_%';
DELETE FROM refused_event WHERE stream = 'dk_moves';
DROP SCHEMA desk CASCADE;
DROP ROLE dk_ann, dk_bob;
