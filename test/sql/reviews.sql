--
-- Reviews: a stopped payment reaches a person, and the verdict comes back
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA reviewed;
SET search_path = reviewed, risk_alert;
SET timezone = 'UTC';
CREATE ROLE ra_review_ann IN ROLE risk_alert_analyst;
CREATE ROLE ra_review_bob IN ROLE risk_alert_analyst;
CREATE ROLE ra_review_shop IN ROLE risk_alert_scorer;
GRANT USAGE ON SCHEMA reviewed TO PUBLIC;
CREATE PROCEDURE make(name text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE %I (id int PRIMARY KEY, card int, amount numeric, items int, decision text, risk jsonb,'
                   '                 at timestamptz DEFAULT clock_timestamp());'
                   'CREATE INDEX ON %1$I (card, at)', name);
    PERFORM watch(name::regclass, 'at', name => name, entity => 'card', amount => 'amount');
END $$;

CALL make('rv_main');
SELECT create_rule('rv_main', 'large', 'amount > 100', decision => 'review');
SELECT alter_stream('rv_main', on_review_timeout => 'deny');
SELECT alter_stream('rv_main', review_within => '4 hours', on_review_timeout => 'refuse');
SELECT alter_stream('rv_main', reads_decision => true, review_within => '4 hours');
SELECT add_screen('rv_main', decision_column => 'decision', result_column => 'risk', updates => false) IS NOT NULL;
SELECT create_limit('rv_main', 'daily', 'card', 'amount', '1 day', 1000);
SELECT review_within, on_review_timeout FROM streams WHERE stream = 'rv_main';

-- claim: each payment waits by itself, also where alerts are folded, and counts towards limits
INSERT INTO rv_main VALUES (1, 1, 400);
INSERT INTO rv_main VALUES (2, 1, 500), (3, 2, 5);
SELECT event_key, state, deadline - waiting_since, event_amount, count(*) OVER (PARTITION BY alert_id)
  FROM reviews WHERE stream = 'rv_main' ORDER BY 1;
SELECT limit_left('rv_main', 'daily', '{"card": 1}');

-- claim: resolving an alert decides no payment
SELECT resolve(alert_id, 'inconclusive') FROM open_alerts WHERE stream = 'rv_main';

-- claim: an analyst without rights on the table gives a verdict once, and a denied payment frees its room
SELECT alerts_cursor() AS cursor \gset
SET ROLE ra_review_ann;
SELECT approve_event('rv_main', '1', 'called the customer'), deny_event('rv_main', '2');
SET ROLE ra_review_bob;
SELECT approve_event('rv_main', '1');
SELECT deny_event('rv_main', '1');
SELECT approve_event('rv_main', '3');
SELECT event_key, state, decided_by, note FROM reviews WHERE stream = 'rv_main' ORDER BY 1;
SELECT event, event_key, reasons -> 0 ->> 'rule' FROM alerts_since(:'cursor', changes => true) WHERE stream = 'rv_main';
RESET ROLE;
SELECT id, decision, risk - 'version' FROM rv_main ORDER BY 1;
SELECT limit_left('rv_main', 'daily', '{"card": 1}');

-- claim: the application can ask for the verdict of a row that it may read, and cannot give one
SET ROLE ra_review_shop;
SELECT event_status('rv_main', '2');
RESET ROLE;
GRANT SELECT ON rv_main TO ra_review_shop;
SET ROLE ra_review_shop;
SELECT event_status('rv_main', '2') #- '{review,deadline}' #- '{review,decided_at}' #- '{alert_id}', event_status('rv_main', '9') IS NULL;
SELECT approve_event('rv_main', '2');
RESET ROLE;

-- claim: a verdict that is rolled back changes nothing, and a snooze hides no waiting payment
INSERT INTO rv_main VALUES (4, 3, 200);
BEGIN;
SELECT deny_event('rv_main', '4');
ROLLBACK;
SET client_min_messages = error;
SELECT snooze(alert_id, now() + interval '1 day', 'known') IS NOT NULL FROM reviews WHERE stream = 'rv_main' AND event_key = '4';
RESET client_min_messages;
INSERT INTO rv_main VALUES (5, 3, 200);
SELECT event_key, state, alert_id IS NOT NULL FROM reviews WHERE stream = 'rv_main' AND state = 'waiting' ORDER BY 1;

-- claim: a verdict does not overwrite what the application has decided meanwhile, nor is it lost to a trigger
UPDATE rv_main SET decision = 'deny' WHERE id = 4;
SELECT approve_event('rv_main', '4');
CREATE FUNCTION skip() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER skip BEFORE UPDATE ON rv_main FOR EACH ROW EXECUTE FUNCTION skip();
SELECT approve_event('rv_main', '5');
DROP TRIGGER skip ON rv_main;

-- claim: a stale copy of a row does not erase its verdict, and a deadline approves nothing that was cancelled or raised
SELECT alter_stream('rv_main', on_review_timeout => 'approve');
SELECT create_rule('rv_main', 'many', 'items > 50', decision => 'deny');
INSERT INTO rv_main VALUES (10, 10, 200, 1), (11, 11, 200, 1), (12, 12, 200, 1), (13, 13, 200, 1), (14, 14, 200, 1), (15, 15, 200, 1);
UPDATE rv_main SET amount = 900 WHERE id = 13;
SELECT resolve(alert_id, 'true_positive') FROM reviews WHERE stream = 'rv_main' AND event_key = '14';
SELECT create_rule('rv_main', 'blocked', 'card = 15', decision => 'deny');
UPDATE rv_main SET decision = 'review' WHERE id IN (2, 3);
UPDATE rv_main SET decision = 'cancelled' WHERE id = 10;
UPDATE rv_main SET items = 60 WHERE id = 11;
SELECT drain();
UPDATE risk_alert.review SET due_at = now() WHERE event_key LIKE '1_' AND state = 'waiting';
DO $$
BEGIN
    WHILE EXISTS (SELECT FROM risk_alert.review WHERE due_at < clock_timestamp() + interval '1 minute') LOOP
        PERFORM pg_sleep(0.05);
    END LOOP;
END $$;
SELECT id, decision, state, event_amount, note FROM rv_main JOIN reviews ON stream = 'rv_main' AND event_key = id::text
 WHERE id IN (2, 3) OR id >= 10 ORDER BY 1;
UPDATE rv_main SET decision = 'approve' WHERE id = 2;
SELECT alter_stream('rv_main', on_review_timeout => 'deny');

-- claim: an UPDATE does not approve a waiting payment, in one step or in two
INSERT INTO rv_main VALUES (16, 16, 200);
UPDATE rv_main SET decision = 'approve' WHERE id = 16;
UPDATE rv_main SET decision = NULL WHERE id = 16;
UPDATE rv_main SET decision = 'approve' WHERE id = 16;
UPDATE rv_main SET decision = 'review' WHERE id = 16;
SELECT deny_event('rv_main', '16');

-- claim: an UPDATE that is not screened raises an alert if the rules would now hold the payment
INSERT INTO rv_main VALUES (17, 17, 20), (18, 18, 20);
SELECT drain();
UPDATE rv_main SET amount = CASE id WHEN 17 THEN 900 ELSE 30 END WHERE id IN (17, 18);
SELECT drain();
SELECT entity, decision FROM open_alerts WHERE stream = 'rv_main' AND entity IN ('card=17', 'card=18');

-- claim: it also reopens the alert of an approved payment whose amount it changes
INSERT INTO rv_main VALUES (19, 19, 200);
SELECT drain();
SELECT approve_event('rv_main', '19'), resolve(alert_id, 'false_positive') FROM reviews WHERE stream = 'rv_main' AND event_key = '19';
UPDATE rv_main SET amount = 990 WHERE id = 19;
SELECT drain();
SELECT a.status, a.decision, r.event_amount FROM reviews r JOIN alerts a USING (alert_id) WHERE r.stream = 'rv_main' AND r.event_key = '19';

-- claim: a denial cannot be overturned by way of another mark or another key
BEGIN;
UPDATE rv_main SET decision = NULL WHERE id = 16;
UPDATE rv_main SET decision = 'approve' WHERE id = 16;
ROLLBACK;
BEGIN;
UPDATE rv_main SET id = 116 WHERE id = 16;
UPDATE rv_main SET decision = 'approve' WHERE id = 116;
ROLLBACK;
BEGIN;
UPDATE rv_main SET decision = NULL WHERE id = 16;
UPDATE rv_main SET id = 116 WHERE id = 16;
UPDATE rv_main SET id = 117, decision = 'approve' WHERE id = 116;
ROLLBACK;

-- claim: another amount is approved neither by a default nor by an earlier verdict, whatever mark comes with it
BEGIN;
SELECT FROM alter_stream('rv_main', on_review_timeout => 'approve');
INSERT INTO rv_main VALUES (30, 30, 200);
UPDATE rv_main SET decision = 'review', amount = 995 WHERE id = 19;
UPDATE rv_main SET decision = NULL, amount = 900 WHERE id = 30;
SELECT event_key, state, on_timeout FROM reviews WHERE stream = 'rv_main' AND event_key IN ('19', '30') ORDER BY 1;
ROLLBACK;

-- claim: a review follows its row to another partition, and still guards it
CREATE TABLE rv_parts (id int, status text DEFAULT 'new', amount int, decision text, at timestamptz DEFAULT now(),
                       PRIMARY KEY (id, status)) PARTITION BY LIST (status);
CREATE TABLE rv_new PARTITION OF rv_parts FOR VALUES IN ('new');
CREATE TABLE rv_done (decision text, at timestamptz, amount int, status text NOT NULL, id int NOT NULL);
ALTER TABLE rv_parts ATTACH PARTITION rv_done DEFAULT;
SELECT FROM watch('rv_parts', 'at', name => 'rv_parts');
SELECT FROM create_rule('rv_parts', 'large', 'amount > 100', decision => 'review');
SELECT FROM add_screen('rv_parts', decision_column => 'decision', updates => false);
SELECT FROM alter_stream('rv_parts', reads_decision => true, review_within => '4 hours');
INSERT INTO rv_parts (id, amount) VALUES (1, 200), (2, 200);
SELECT deny_event('rv_parts', '(2,new)');
UPDATE rv_parts SET status = 'done', decision = 'approve' WHERE id = 1;
UPDATE rv_parts SET status = 'done', decision = 'approve' WHERE id = 2;
-- also if another trigger writes to a watched table in the middle of the move
CALL make('rv_log');
CREATE FUNCTION log_move() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO rv_log VALUES (OLD.id); DELETE FROM rv_log; RETURN NULL; END';
CREATE TRIGGER write_log AFTER DELETE ON rv_parts FOR EACH ROW EXECUTE FUNCTION log_move();
UPDATE rv_parts SET status = 'done', decision = 'approve' WHERE id = 1;
-- a move that fails half-way leaves nothing behind for the next new row
BEGIN;
INSERT INTO rv_log VALUES (1);
SAVEPOINT before_move;
UPDATE rv_parts SET status = 'done' WHERE id = 1;
ROLLBACK TO before_move;
INSERT INTO rv_parts (id, amount) VALUES (3, 5);
SELECT event_key, state FROM reviews WHERE stream = 'rv_parts' ORDER BY 1;
ROLLBACK;
UPDATE rv_parts SET status = 'done';
SELECT event_key, state FROM reviews WHERE stream = 'rv_parts' ORDER BY 1;
SELECT approve_event('rv_parts', '(1,done)');
SELECT id, decision FROM rv_parts ORDER BY 1;
SELECT drain(), unwatch('rv_parts');
DROP TABLE rv_parts;

-- claim: with screened updates, recording an outcome neither reopens a review nor is refused, but a limit still holds
CALL make('rv_later');
ALTER TABLE rv_later ADD declined bool NOT NULL DEFAULT false, ADD fraud bool;
SELECT FROM create_feature('rv_later', 'bad', 'card', 'count(*)', '1 day', filter => 'declined OR fraud');
SELECT FROM create_rule('rv_later', 'large', 'amount > 100 OR bad > 5', decision => 'review');
SELECT FROM add_screen('rv_later', decision_column => 'decision', on_deny => 'error', updates => true);
SELECT FROM create_limit('rv_later', 'daily', 'card', 'amount', '1 day', 1000, filter => 'NOT declined');
SELECT FROM alter_stream('rv_later', reads_decision => true, review_within => '4 hours', set_later => 'declined', label => 'fraud');
INSERT INTO rv_later VALUES (1, 1, 600), (2, 2, 600);
SELECT approve_event('rv_later', '1'), deny_event('rv_later', '2');
UPDATE rv_later SET declined = true WHERE id = 1 RETURNING decision;
INSERT INTO rv_later VALUES (3, 1, 600);
UPDATE rv_later SET declined = false WHERE id = 1;
-- a stale copy that is screened again does not reopen a denial
BEGIN;
UPDATE rv_later SET decision = 'review' WHERE id = 2;
UPDATE rv_later SET amount = 601 WHERE id = 2;
SELECT event_key, state FROM reviews WHERE stream = 'rv_later' ORDER BY 1;
ROLLBACK;
SELECT FROM create_rule('rv_later', 'blocked', 'card = 1', decision => 'deny');
UPDATE rv_later SET fraud = true WHERE id = 1 RETURNING decision;
SELECT deny_event('rv_later', '3');

-- claim: set_later, which needs no approval, cannot hide an update that the rules deny
SELECT FROM create_feature('rv_later', 'items_bought', 'card', 'sum(items)', '1 day');
SELECT FROM create_rule('rv_later', 'hoarding', 'items_bought > 50', decision => 'deny');
SELECT FROM alter_stream('rv_later', set_later => 'declined, items');
INSERT INTO rv_later VALUES (4, 4, 10, 1) RETURNING decision;
UPDATE rv_later SET items = 99 WHERE id = 4 RETURNING decision;
SELECT drain();
SELECT decision, lead_rule FROM alerts WHERE stream = 'rv_later' AND event_key = '4';
SELECT drain(), unwatch('rv_later');
DROP TABLE rv_later;

-- claim: with the card pack and screened updates, an approval outlasts the outcome, but not another amount or a denial
CALL make('rv_pack');
ALTER TABLE rv_pack ADD declined bool, ADD merchant int, ADD fraud bool;
SET client_min_messages = error;
SELECT count(*) > 0 FROM install_pack('rv_pack', 'card_payments', backtest => '0');
SELECT count(alter_rule(stream, rule, status => 'active')) > 0 FROM rules WHERE stream = 'rv_pack';
RESET client_min_messages;
SELECT FROM create_rule('rv_pack', 'large', 'amount > 100', decision => 'review');
SELECT FROM add_screen('rv_pack', decision_column => 'decision', updates => true);
SELECT FROM alter_stream('rv_pack', reads_decision => true, review_within => '4 hours');
INSERT INTO rv_pack VALUES (1, 1, 200) RETURNING decision;
SELECT approve_event('rv_pack', '1');
UPDATE rv_pack SET declined = false RETURNING decision;
UPDATE rv_pack SET fraud = true RETURNING decision;
BEGIN;
UPDATE rv_pack SET declined = true, decision = 'deny' RETURNING decision;
ROLLBACK;
BEGIN;
SELECT FROM create_rule('rv_pack', 'no_declines', 'declined', decision => 'deny');
UPDATE rv_pack SET declined = true RETURNING decision;
ROLLBACK;
UPDATE rv_pack SET amount = 300 RETURNING decision;

-- claim: the screen cannot be dropped while payments wait
SELECT drop_screen('rv_pack');
SELECT deny_event('rv_pack', '1'), drain(), unwatch('rv_pack');
DROP TABLE rv_pack;

-- claim: an UPDATE that approves a denied row, or clears its decision, gives it an open alert, also without reviews
CREATE TABLE rv_bare (id int PRIMARY KEY, amount numeric, tries int, note text, decision text, at timestamptz DEFAULT now());
SELECT FROM watch('rv_bare', 'at', name => 'rv_bare');
SELECT FROM create_rule('rv_bare', 'large', 'amount > 100 OR note = ''odd''', decision => 'review');
SELECT FROM create_rule('rv_bare', 'huge', 'amount > 5000', decision => 'deny');
SELECT FROM add_screen('rv_bare', decision_column => 'decision', updates => false);
CREATE VIEW bare_alerts AS SELECT event_key FROM alerts WHERE stream = 'rv_bare' AND status = 'open' GROUP BY 1 ORDER BY 1;
INSERT INTO rv_bare VALUES (0, 9000), (1, 9000), (2, 9000) RETURNING decision;
SELECT drain();
SELECT count(resolve(alert_id, 'true_positive')) FROM alerts WHERE stream = 'rv_bare';
UPDATE rv_bare SET decision = CASE id WHEN 1 THEN 'approve' WHEN 2 THEN 'cancelled' END;
SELECT drain();
TABLE bare_alerts;
SELECT count(resolve(alert_id, 'true_positive')) FROM alerts WHERE stream = 'rv_bare' AND status = 'open';
SELECT deny_event('rv_bare', '1');

-- claim: a raised amount is noticed although the stream has no option "amount"
SELECT FROM alter_stream('rv_bare', reads_decision => true, review_within => '4 hours', on_review_timeout => 'approve');
INSERT INTO rv_bare SELECT i, 200 FROM generate_series(3, 6) i;
SELECT approve_event('rv_bare', '3'), approve_event('rv_bare', '4'), drain();
SELECT count(resolve(alert_id, 'false_positive')) FROM alerts WHERE stream = 'rv_bare' AND event_key IN ('3', '4');
UPDATE rv_bare SET amount = 400 WHERE id IN (3, 5);
UPDATE rv_bare SET tries = 2, note = 'sent' WHERE id IN (4, 6);
SELECT drain();
TABLE bare_alerts;
SELECT event_key, on_timeout FROM reviews WHERE stream = 'rv_bare' AND state = 'waiting' ORDER BY 1;
SELECT deny_event('rv_bare', '5'), deny_event('rv_bare', '6'), unwatch('rv_bare');
DROP TABLE rv_bare CASCADE;

-- claim: a screen for updates lets a verdict pass, and a raised amount needs a new one
SELECT alter_screen('rv_main', updates => true) IS NOT NULL;
SELECT approve_event('rv_main', '5');
UPDATE rv_main SET amount = 300 WHERE id = 5 RETURNING decision;
SELECT state FROM reviews WHERE stream = 'rv_main' AND event_key = '5';

-- claim: a new review has the present amount and an open alert, and follows the row to another key
INSERT INTO rv_main VALUES (20, 20, 150);
SELECT approve_event('rv_main', '20'), resolve(alert_id, 'false_positive') FROM reviews WHERE stream = 'rv_main' AND event_key = '20';
UPDATE rv_main SET amount = 900 WHERE id = 20;
SELECT drain();
SELECT r.state, r.event_amount, a.status FROM reviews r JOIN alerts a USING (alert_id) WHERE r.stream = 'rv_main' AND r.event_key = '20';
UPDATE rv_main SET id = 21 WHERE id = 20;
SELECT drain();
SELECT event_key, state, alert_id IS NOT NULL FROM reviews WHERE stream = 'rv_main' AND event_key IN ('20', '21');

-- claim: a waiting payment cannot be forgotten, and no verdict is recorded without a screen to write it for
SELECT * FROM forget('rv_main', 'card', '20');
BEGIN;
SELECT drop_screen('rv_main');
SELECT deny_event('rv_main', '21');
ROLLBACK;

-- claim: the table's triggers may write rows with deferred constraints, but other rows that they change are screened
CREATE TABLE ledger (payment int REFERENCES rv_main DEFERRABLE INITIALLY DEFERRED);
INSERT INTO rv_main VALUES (22, 22, 5);
CREATE FUNCTION book() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO ledger VALUES (NEW.id); UPDATE rv_main SET amount = 200 WHERE id = 22; RETURN NEW; END';
CREATE TRIGGER book BEFORE UPDATE ON rv_main FOR EACH ROW WHEN (NEW.id = 21) EXECUTE FUNCTION book();
SELECT deny_event('rv_main', '21');
SELECT id, decision FROM rv_main WHERE id > 20 ORDER BY 1;
DROP TRIGGER book ON rv_main;

-- claim: an UPDATE neither overturns a denial nor releases a waiting payment
UPDATE rv_main SET amount = 1 WHERE id IN (21, 22) RETURNING id, decision;

-- claim: a payment whose alert was deleted can still be decided
SELECT drain();
DELETE FROM risk_alert.alert WHERE stream = 'rv_main';
SELECT approve_event('rv_main', '5');
SELECT event_key, state, alert_id IS NOT NULL FROM reviews WHERE stream = 'rv_main' ORDER BY 1;

-- claim: switching reviews off releases no payment that waits or was denied
CALL make('rv_off');
SELECT FROM create_rule('rv_off', 'large', 'amount > 100', decision => 'review');
SELECT FROM add_screen('rv_off', decision_column => 'decision', updates => true);
SELECT FROM alter_stream('rv_off', reads_decision => true, review_within => '4 hours', on_review_timeout => 'approve');
INSERT INTO rv_off SELECT i, i, 200 FROM generate_series(1, 4) i;
SELECT drain(), deny_event('rv_off', '2');
SELECT FROM alter_stream('rv_off', review_within => '0');
UPDATE rv_off SET decision = 'approve' WHERE id = 1;
UPDATE rv_off SET decision = 'approve' WHERE id = 2;
-- another amount is not approved by default, also under a snooze
SELECT count(snooze(alert_id, now() + interval '1 day', 'known')) FROM reviews WHERE stream = 'rv_off' AND event_key = '3';
UPDATE rv_off SET amount = CASE id WHEN 1 THEN 50 ELSE 900 END WHERE id IN (1, 3) RETURNING decision;
SELECT event_key, state, on_timeout, deadline - waiting_since FROM reviews WHERE stream = 'rv_off' ORDER BY 1;
-- a verdict is still written, and is due again after the save of a stale copy
SELECT approve_event('rv_off', '4');
SELECT decision FROM rv_off WHERE id = 4;
BEGIN;
UPDATE rv_off SET decision = 'review' WHERE id = 4;
SELECT r.due_at IS NOT NULL FROM risk_alert.review r JOIN risk_alert.stream s USING (stream_id)
 WHERE (s.name, r.event_key) = ('rv_off', '4');
ROLLBACK;
SELECT deny_event('rv_off', '1');
SELECT deny_event('rv_off', '3');
SELECT drain(), unwatch('rv_off');

-- claim: the options are part of the rule set
SELECT version AS with_reviews FROM streams WHERE stream = 'rv_main' \gset
SELECT alter_stream('rv_main', review_within => '0');
INSERT INTO rv_main VALUES (6, 4, 200) RETURNING decision;
SELECT count(*) FROM reviews WHERE stream = 'rv_main' AND event_key = '6';
SELECT restore_rule_set('rv_main', :with_reviews) IS NOT NULL;
SELECT review_within, on_review_timeout FROM streams WHERE stream = 'rv_main';

-- claim: a row that on_failure marks for review has an alert and waits, whatever has failed
CALL make('rv_fail');
SELECT create_rule('rv_fail', 'dear', 'amount / items > 100', points => 100);
SELECT create_feature('rv_fail', 'spent', 'card', 'sum(amount)', '1 day'), create_rule('rv_fail', 'much', 'spent > 900', 100);
SELECT add_screen('rv_fail', decision_column => 'decision', on_failure => 'review') IS NOT NULL;
SELECT alter_stream('rv_fail', reads_decision => true, review_within => '1 hour');
SET client_min_messages = error;
INSERT INTO rv_fail VALUES (1, 1, 500, 0) RETURNING decision;
INSERT INTO rv_fail (id, card, amount, items, at) VALUES (2, 2, 5, 1, NULL) RETURNING decision;
RESET client_min_messages;
SELECT drain();
SELECT r.event_key, r.state, a.decision, a.lead_rule, a.entity, a.reason
  FROM reviews r JOIN alerts a USING (alert_id) WHERE r.stream = 'rv_fail' ORDER BY 1;

-- claim: a refusal raises an alert unless alert_on_refusal is off; the alert has the row and can join a case
CALL make('rv_refuse');
SELECT create_rule('rv_refuse', 'huge', 'amount > 9000', decision => 'deny');
SELECT create_rule('rv_refuse', 'empty', 'items = 0', decision => 'deny', alert_on_refusal => false);
SELECT add_screen('rv_refuse', on_deny => 'skip') IS NOT NULL;
BEGIN;
INSERT INTO rv_refuse VALUES (1, 1, 9500, 1), (2, 1, 9600, 1), (3, 2, 5, 0);
ROLLBACK;
SELECT drain();
SELECT event_key, alert_id IS NOT NULL FROM refused_events WHERE stream = 'rv_refuse' ORDER BY 1;
SELECT alert_id AS refusal FROM open_alerts WHERE stream = 'rv_refuse' \gset
SET ROLE ra_review_ann;
SELECT entity, decision, events, alert_amount FROM alerts WHERE alert_id = :refusal;
SELECT event_key, refused, wait FROM alert_events WHERE alert_id = :refusal ORDER BY 1;
SELECT column_name, value FROM alert_row(:refusal) WHERE column_name <> 'at';
SELECT open_case(ARRAY[:refusal]) AS opened \gset
RESET ROLE;
SELECT rule, alert_on_refusal FROM rules WHERE stream = 'rv_refuse' ORDER BY 1;

-- claim: an unchanged retry is the same event, and a changed one is not
INSERT INTO rv_refuse (id, card, amount, at) SELECT 7, unnest('{7,7,8}'::int[]), 9500, '2026-01-01';
SELECT drain();
SELECT entity, events FROM alerts WHERE stream = 'rv_refuse' AND event_key = '7' ORDER BY 1;

-- claim: the audit log has who changed a screen, also by hand, and who gave a verdict
ALTER TABLE rv_refuse DISABLE TRIGGER risk_alert_screen;
ALTER TABLE rv_refuse ENABLE TRIGGER risk_alert_screen;
SELECT alter_screen('rv_refuse', on_deny => 'error') IS NOT NULL;
DROP TRIGGER risk_alert_screen ON rv_refuse;
SELECT action, detail, changed_by = current_user FROM audit_log('screen') WHERE object = 'rv_refuse' ORDER BY changed_at;
SELECT action, detail FROM audit_log('alert') WHERE action IN ('approved', 'denied') LIMIT 1;

SELECT count(unwatch(stream, force => true)) FROM (SELECT stream FROM streams WHERE stream LIKE 'rv\_%' ORDER BY 1 DESC) s;
DELETE FROM risk_alert.case_file WHERE case_id = :opened;
DELETE FROM risk_alert.alert WHERE stream LIKE 'rv\_%';
DELETE FROM risk_alert.refused_event WHERE stream LIKE 'rv\_%';
SET client_min_messages = warning;
DROP SCHEMA reviewed CASCADE;
DROP ROLE ra_review_ann, ra_review_bob, ra_review_shop;
