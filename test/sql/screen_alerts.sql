--
-- Adding a screen loses no alert
--
SET timezone = 'UTC';
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE TABLE sl_pay (id int, shop int DEFAULT 1, card int, amount int DEFAULT 0, fee int DEFAULT 0, note text,
    at timestamptz DEFAULT '2026-01-10', decision text, PRIMARY KEY (id, shop)) PARTITION BY LIST (shop);
CREATE TABLE sl_one PARTITION OF sl_pay FOR VALUES IN (1);
CREATE TABLE sl_rest PARTITION OF sl_pay DEFAULT;
CREATE INDEX ON sl_pay (card, at);
SELECT risk_alert.watch('sl_pay', event_time => 'at') \gset x_
SELECT risk_alert.create_list('sl_watched') \gset x_
SELECT risk_alert.create_feature('sl_pay', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day') \gset x_
SELECT risk_alert.create_rule('sl_pay', 'much', 'spent > 500', points => 60) \gset x_
SELECT risk_alert.create_rule('sl_pay', 'fee', 'fee > 100', points => 75) \gset x_
SELECT risk_alert.create_rule('sl_pay', 'watched', $$in_list('sl_watched', card)$$, points => 55) \gset x_
CREATE TRIGGER screen BEFORE INSERT OR UPDATE ON sl_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'concurrency=committed');
CREATE FUNCTION sl_fee() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.fee := CASE NEW.note WHEN 'express' THEN 200 WHEN 'free' THEN 0 ELSE NEW.fee END;
    RETURN NEW;
END $$;
CREATE TRIGGER then_fee BEFORE INSERT OR UPDATE ON sl_pay FOR EACH ROW EXECUTE FUNCTION sl_fee();

-- The alerts of the rows from "first" on, once the worker is done
CREATE FUNCTION sl_alerts(first int) RETURNS TABLE (key text, lead_rule text, score int, status text, events bigint)
LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT event_key, lead_rule, score, status, events FROM risk_alert.alert
    WHERE stream = 'sl_pay' AND substring(event_key FROM '\d+')::int >= first ORDER BY event_key, alert_id;
$$;

-- claim: a row that a later trigger changes gets the higher of the screen's score and the worker's
INSERT INTO sl_pay (id, card, amount, fee, note)
VALUES (11, 11, 0, 0, 'express'), (12, 12, 0, 200, 'free'), (13, 13, 600, 0, 'express'), (14, 14, 0, 0, NULL) RETURNING id, decision;
SELECT * FROM sl_alerts(11);

-- claim: a screened UPDATE raises its alert: also if it moves the row, or changes nothing that rules read, or is changed later
INSERT INTO sl_pay (id, card) SELECT i, i FROM generate_series(21, 26) i;
SELECT * FROM sl_alerts(21);
SELECT risk_alert.list_add('sl_watched', '23') \gset x_
UPDATE sl_pay SET amount = 600 WHERE id = 21 RETURNING decision;
UPDATE sl_pay SET amount = 600, shop = 2 WHERE id = 22 RETURNING decision;
UPDATE sl_pay SET note = 'called' WHERE id = 23 RETURNING decision;
UPDATE sl_pay SET note = 'express' WHERE id = 24 RETURNING decision;
BEGIN;
SAVEPOINT s;
UPDATE sl_pay SET amount = 600 WHERE id = 25 RETURNING decision;
ROLLBACK TO s;
UPDATE sl_pay SET note = 'express' WHERE id = 26;
UPDATE sl_pay SET amount = 1 WHERE id = 26;
COMMIT;
SELECT * FROM sl_alerts(21);

-- claim: a worse update escalates the row's alert, or raises another if that is resolved; the same score does nothing
INSERT INTO sl_pay (id, card, amount) SELECT i, i, 600 FROM generate_series(31, 33) i;
SELECT count(risk_alert.resolve(alert_id, 'false_positive')) FROM risk_alert.alerts
WHERE stream = 'sl_pay' AND entity IN ('card=32', 'card=33');
SELECT risk_alert.drain();
UPDATE sl_pay SET fee = 200 WHERE id IN (31, 32);
UPDATE sl_pay SET amount = 700 WHERE id = 33;
SELECT * FROM sl_alerts(31);

-- claim: the worker raises the alert of an approved row whose window the transaction changes afterwards
BEGIN;
INSERT INTO sl_pay (id, card, amount, at) VALUES (41, 41, 1, '2026-01-10 09:00'), (42, 41, 300, '2026-01-10 10:00')
RETURNING decision;
UPDATE sl_pay SET amount = 300 WHERE id = 41 RETURNING decision;
COMMIT;
SELECT * FROM sl_alerts(41);

-- claim: a row whose transaction corrects its key or time is one event, also if its score rises
ALTER TABLE sl_pay DISABLE TRIGGER screen;
CREATE TRIGGER screen_new BEFORE INSERT ON sl_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'concurrency=committed');
BEGIN;
INSERT INTO sl_pay (id, card, amount) SELECT i, i + 20, 600 FROM generate_series(51, 53) i;
UPDATE sl_pay SET at = at + interval '1 second' WHERE id = 51;
UPDATE sl_pay SET id = 59 WHERE id = 52;
UPDATE sl_pay SET at = at + interval '1 second', fee = 200 WHERE id = 53;
COMMIT;
SELECT * FROM sl_alerts(51);

-- claim: an upsert that only a later trigger turns into a change raises its alert
INSERT INTO sl_pay (id, card) VALUES (61, 61), (62, 62);
SELECT * FROM sl_alerts(61);
INSERT INTO sl_pay (id, card, note) VALUES (61, 61, 'express'), (62, 62, 'again')
ON CONFLICT (id, shop) DO UPDATE SET note = EXCLUDED.note RETURNING fee, decision;
SELECT * FROM sl_alerts(61);
DROP TRIGGER screen_new ON sl_pay;
ALTER TABLE sl_pay ENABLE TRIGGER screen;

-- claim: a row that is put back with a high fee and deleted again raises no alert
INSERT INTO sl_pay (id, card) VALUES (81, 81);
SELECT * FROM sl_alerts(81);
BEGIN;
DELETE FROM sl_pay WHERE id = 81;
INSERT INTO sl_pay (id, card, amount, note) VALUES (81, 81, 1, 'express') RETURNING fee, decision;
DELETE FROM sl_pay WHERE id = 81;
COMMIT;
SELECT * FROM sl_alerts(81);

-- claim: the worker escalates an alert if a model's rule is worth more than in the screen
SELECT risk_alert.load_model('sl_pay', 'sl_model', format => 'logistic', points => 100,
    definition => '{"features": ["spent"], "coef": {"spent": 0.01}, "intercept": -1}') \gset x_
BEGIN;
INSERT INTO sl_pay (id, card, amount, at) VALUES (91, 91, 120, '2026-01-10 10:00') RETURNING decision;
INSERT INTO sl_pay (id, card, amount, at) VALUES (90, 91, 80, '2026-01-10 09:00') RETURNING decision;
COMMIT;
SELECT *, round(100 / (1 + exp(1 - 0.01 * 200))) AS expected FROM sl_alerts(91);
SELECT risk_alert.drop_model('sl_pay', 'sl_model') \gset x_

-- claim: rows that join one alert update it a bounded number of times in their transaction, and are all counted
DROP TRIGGER then_fee ON sl_pay;
BEGIN;
SELECT pg_stat_get_xact_tuples_updated('risk_alert.alert'::regclass) AS before \gset
INSERT INTO sl_pay (id, card, amount) SELECT i, 40, 600 FROM generate_series(1001, 1400) i;
SELECT pg_stat_get_xact_tuples_updated('risk_alert.alert'::regclass) - :before AS updates;
COMMIT;
SELECT * FROM sl_alerts(1001);
SELECT count(*) FROM risk_alert.alert_events WHERE stream = 'sl_pay' AND substring(event_key FROM '\d+')::int > 1000;

-- claim: a feature that filters on the decision sees the stored decision, and a denied row keeps its alert
SELECT risk_alert.create_feature('sl_pay', 'passed', entity => 'card', aggregate => 'sum(fee)', within => '1 day',
    filter => $$decision <> 'deny'$$) \gset x_
SELECT risk_alert.create_rule('sl_pay', 'fees', 'passed > 50', points => 70) \gset x_
SELECT risk_alert.alter_rule('sl_pay', 'fee', points => 85) \gset x_
INSERT INTO sl_pay (id, card, fee) VALUES (2001, 51, 60), (2002, 52, 200) RETURNING id, decision;
SELECT * FROM sl_alerts(2001);

SELECT risk_alert.unwatch('sl_pay') \gset x_
SELECT risk_alert.drop_list('sl_watched') \gset x_
DROP TABLE sl_pay;
DROP FUNCTION sl_fee, sl_alerts;
DELETE FROM risk_alert.alert WHERE stream = 'sl_pay';
