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
       alter_stream(stream, review_within => within::interval) a;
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
SELECT FROM retry_on_lock($$SELECT risk_alert.configure('dk_cards', '[{"kind": "screen", "name": "", "set": {"timeout": "200 ms"}}]')$$);
SELECT action FROM audit_log('screen') WHERE object = 'dk_cards';

-- claim: a refusal raises an alert if it takes the points of several rules, but not if one rule denies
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

SET client_min_messages = error;
SELECT FROM unnest('{dk_cards,dk_wires,dk_moves}'::text[]) s, unwatch(s);
DELETE FROM alert WHERE stream LIKE 'dk\_%';
DELETE FROM refused_event WHERE stream = 'dk_moves';
DROP SCHEMA desk CASCADE;
