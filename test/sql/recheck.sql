--
-- recheck(): an alert's event, scored again with the rules of then
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
CREATE ROLE ra_rc_analyst IN ROLE risk_alert_analyst;
CREATE TABLE rc_pay (id int PRIMARY KEY, card int, shop text, amount numeric(10,2), at timestamptz);
CREATE INDEX ON rc_pay (card, at);
SELECT risk_alert.watch('rc_pay', event_time => 'at', review_at => 1, suppress => '0');
SELECT risk_alert.create_feature('rc_pay', 'n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_feature('rc_pay', 'total', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_list('rc_shops');
SELECT risk_alert.list_add('rc_shops', 'bad');
SELECT risk_alert.create_rule('rc_pay', 'often', 'n > 2', 30);
SELECT risk_alert.create_rule('rc_pay', 'shop', 'risk_alert.in_list(''rc_shops'', shop)', 20);
INSERT INTO rc_pay SELECT i, i / 10, CASE WHEN i = 40 THEN 'bad' ELSE 'good' END, i, '2026-01-01Z'::timestamptz + i * interval '1 minute'
FROM unnest('{11,12,13,21,22,23,31,32,33,40}'::int[]) i;
SELECT risk_alert.drain();
CREATE VIEW rc_alert AS SELECT event_key, alert_id FROM risk_alert.alerts WHERE stream = 'rc_pay';
GRANT SELECT ON rc_alert TO ra_rc_analyst;

-- claim: nothing has changed, nor do other rules and features since then make a difference
SELECT event_key, r.* FROM rc_alert, risk_alert.recheck(alert_id) r ORDER BY event_key, item;

-- claim: who may not read the table is told what differs, and not why; earlier rules run as their authors
INSERT INTO rc_pay VALUES (34, 3, 'good', 5, '2026-01-01 00:32:30Z');
SELECT risk_alert.drain();
SET ROLE ra_rc_analyst;
SELECT event_key, r.* FROM rc_alert, risk_alert.recheck(alert_id) r WHERE event_key = '33' ORDER BY item;
RESET ROLE;
DELETE FROM rc_pay WHERE id = 34;
SELECT FROM risk_alert.drain();
SELECT risk_alert.alter_rule('rc_pay', 'often', 'n > 200');
SELECT risk_alert.drop_rule('rc_pay', 'shop');
SELECT risk_alert.create_feature('rc_pay', 'most', 'card', 'max(amount)', '2 days');
SELECT event_key, count(*), bool_and(r.same) FROM rc_alert, risk_alert.recheck(alert_id) r GROUP BY 1 ORDER BY 1;

SET ROLE ra_rc_analyst;
SELECT event_key, r.* FROM rc_alert, risk_alert.recheck(alert_id) r WHERE event_key = '33' ORDER BY item;
RESET ROLE;

-- claim: what differs, and why: a late event, an update, a deleted row of the entity, a list, the row itself is gone
INSERT INTO rc_pay VALUES (14, 1, 'good', 5, '2026-01-01 00:12:30Z');
UPDATE rc_pay SET card = 5 WHERE id = 23;
DELETE FROM rc_pay WHERE id = 31;
SELECT risk_alert.list_remove('rc_shops', 'bad');
SELECT risk_alert.drain();
SELECT event_key, r.* FROM rc_alert, risk_alert.recheck(alert_id) r ORDER BY event_key, item;
DELETE FROM rc_pay WHERE id = 13;
SELECT FROM risk_alert.drain();
SELECT r.* FROM rc_alert, risk_alert.recheck(alert_id) r WHERE event_key = '13';

SELECT * FROM risk_alert.recheck(-1);

SELECT risk_alert.unwatch('rc_pay');
SELECT risk_alert.drop_list('rc_shops');
DROP VIEW rc_alert;
DROP TABLE rc_pay;
DROP ROLE ra_rc_analyst;
