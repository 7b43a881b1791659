--
-- A further rule revises the alert of a screened row, also if the score cannot rise
--
SET timezone = 'UTC';
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE TABLE sr_pay (id int PRIMARY KEY, amount int DEFAULT 2000, country text, at timestamptz DEFAULT '2026-01-10');
SELECT risk_alert.watch('sr_pay', event_time => 'at') \gset x_
SELECT risk_alert.create_rule('sr_pay', 'large', 'amount > 1000', points => 100) \gset x_
SELECT risk_alert.create_rule('sr_pay', 'sanction', $$country = 'KP'$$, points => 100, severity => 'critical') \gset x_
SELECT risk_alert.create_rule('sr_pay', 'unknown', $$country = 'XX'$$, points => 100) \gset x_
SELECT risk_alert.add_screen('sr_pay', on_deny => 'mark', updates => false) \gset x_
PREPARE sr_alerts(int) AS
    SELECT event_key, rules, severity, status, events,
           (SELECT count(*) FROM risk_alert.alert_history h WHERE h.alert_id = a.alert_id AND action = 'escalated')
    FROM risk_alert.alerts a WHERE stream = 'sr_pay' AND event_key::int >= $1 ORDER BY event_key, alert_id;

-- claim: the alert names a rule that fires for the completed row; a higher severity escalates it
BEGIN;
INSERT INTO sr_pay (id) VALUES (1), (2), (3);
UPDATE sr_pay SET country = (ARRAY['KP', 'XX', 'NO'])[id];
COMMIT;
SELECT risk_alert.drain();
EXECUTE sr_alerts(1);

-- claim: so it is for screened updates, also two in one batch, and after the alert was resolved
CREATE TRIGGER screen_update BEFORE UPDATE ON sr_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=mark');
INSERT INTO sr_pay (id, amount) VALUES (11, 2000), (12, 2000), (13, 2000), (14, 1);
SELECT risk_alert.drain();
SELECT count(risk_alert.resolve(alert_id, 'false_positive')) FROM risk_alert.alerts
WHERE stream = 'sr_pay' AND event_key IN ('12', '13');
BEGIN;
UPDATE sr_pay SET amount = 3000 WHERE id IN (13, 14);
UPDATE sr_pay SET country = 'KP' WHERE id IN (11, 12, 14);
COMMIT;
SELECT risk_alert.drain();
EXECUTE sr_alerts(11);

-- claim: if another rule takes the place of the one that the alert shows, the alert follows
INSERT INTO sr_pay (id, amount, country) VALUES (21, 2000, 'KP');
SELECT risk_alert.drain();
UPDATE sr_pay SET country = 'XX' WHERE id = 21;
SELECT risk_alert.drain();
EXECUTE sr_alerts(21);

DEALLOCATE sr_alerts;
SELECT risk_alert.unwatch('sr_pay') \gset x_
DROP TABLE sr_pay;
DELETE FROM risk_alert.alert WHERE stream = 'sr_pay';
DELETE FROM risk_alert.rule_hour WHERE stream = 'sr_pay';
