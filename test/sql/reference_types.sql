-- Columns that references and sources read can get another type, unless a rule or feature would break.
SET client_min_messages = warning;
\set SHOW_CONTEXT never
CREATE TABLE rt_customer (id int PRIMARY KEY, allowed int, country varchar(2));
INSERT INTO rt_customer VALUES (1, 100, 'DE');
CREATE TABLE rt_login (id int PRIMARY KEY, customer int, device varchar(20), tries int, at timestamptz DEFAULT '2026-01-01Z');
CREATE INDEX ON rt_login (customer, at);
INSERT INTO rt_login VALUES (1, 1, 'a', 1), (2, 1, 'b', 2);
CREATE TABLE rt_pay (id int PRIMARY KEY, customer int, at timestamptz DEFAULT '2026-01-01 01:00Z');
CREATE INDEX ON rt_pay (customer, at);
DO $$ BEGIN
    PERFORM risk_alert.watch('rt_pay', 'at', suppress => '0'), risk_alert.watch('rt_login', 'at');
    PERFORM risk_alert.create_reference('rt_pay', 'c', 'rt_customer', 'c.id = event.customer');
    PERFORM risk_alert.create_reference('rt_login', 'who', 'rt_customer', 'who.id = event.customer');
    PERFORM risk_alert.create_feature('rt_pay', 'most', 'customer', 'max(c.allowed)', '1 day');
    PERFORM risk_alert.create_feature('rt_pay', 'devices', 'customer', 'count(DISTINCT device)', '1 day', source => 'rt_login');
    PERFORM risk_alert.create_feature('rt_pay', 'tries', 'customer', 'max(tries)', '1 day', source => 'rt_login');
    PERFORM risk_alert.create_feature('rt_pay', 'then_most', 'customer', 'max(who.allowed)', '1 day', source => 'rt_login');
    PERFORM risk_alert.create_rule('rt_pay', 'all', $r$most + devices + tries + then_most > 0 AND c.country = 'DE'$r$);
END $$;
INSERT INTO rt_pay VALUES (1, 1);
SELECT risk_alert.drain();

-- a referenced table needs no preparation
ALTER TABLE rt_customer ALTER id TYPE bigint, ALTER allowed TYPE numeric, ALTER country TYPE text;
UPDATE rt_customer SET allowed = 100.5;
INSERT INTO rt_pay VALUES (2, 1);
SELECT risk_alert.drain();

-- a source is a watched table; its entity and the lookup can be widened one after the other
BEGIN;
DROP TRIGGER risk_alert_capture ON rt_login;
ALTER TABLE rt_login ALTER device TYPE text, ALTER tries TYPE bigint, ALTER customer TYPE bigint;
SELECT risk_alert.alter_stream('rt_login');
COMMIT;
INSERT INTO rt_login VALUES (3, 1, repeat('c', 30), 5000000000);
INSERT INTO rt_pay VALUES (3, 1);
SELECT risk_alert.drain();
BEGIN;
DROP TRIGGER risk_alert_capture ON rt_pay;
ALTER TABLE rt_pay ALTER customer TYPE bigint;
SELECT risk_alert.alter_stream('rt_pay');
COMMIT;
INSERT INTO rt_pay VALUES (4, 1);
SELECT risk_alert.drain();
SELECT event_key, features FROM risk_alert.alerts WHERE stream = 'rt_pay' ORDER BY 1;
SELECT name, result_type FROM risk_alert.feature WHERE stream_id = (SELECT stream_id FROM risk_alert.stream WHERE name = 'rt_pay') ORDER BY 1;
SELECT name, object, description FROM risk_alert.check_setup() WHERE level = 'error' AND object LIKE '%rt\_%';

-- refused
SET client_min_messages = error;
ALTER TABLE rt_customer ALTER allowed TYPE text;
ALTER TABLE rt_customer ALTER id TYPE text;
SELECT score FROM risk_alert.risk_assess('rt_pay', '{"customer": 1, "at": "2026-01-01 02:00Z"}');

SELECT risk_alert.unwatch('rt_pay'), risk_alert.unwatch('rt_login');
DROP TABLE rt_pay, rt_login, rt_customer;

-- a rule that was broken before does not stop a change, and does not hide one that the change breaks
CREATE ROLE ra_rt_author IN ROLE risk_alert_admin;
CREATE TABLE rt_limit (id int PRIMARY KEY, most int);
CREATE TABLE rt_order (id int PRIMARY KEY, amount int, at timestamptz);
GRANT SELECT ON rt_order TO ra_rt_author;
CREATE FUNCTION rt_odd(n int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN n % 2 = 1; END';
SELECT risk_alert.watch('rt_order', 'at'), risk_alert.create_reference('rt_order', 'l', 'rt_limit', 'l.id = event.id');
SET ROLE ra_rt_author;
SELECT risk_alert.create_rule('rt_order', 'odd', 'rt_odd(amount)', status => 'retired');
RESET ROLE;
SELECT risk_alert.create_rule('rt_order', 'over', 'amount > l.most');
REVOKE EXECUTE ON FUNCTION rt_odd FROM PUBLIC;
SELECT p.kind, p.name FROM risk_alert.stream s, risk_alert_internal._load_problems(s.stream_id) p WHERE s.name = 'rt_order';
ALTER TABLE rt_limit ALTER most TYPE bigint;
ALTER TABLE rt_limit ALTER most TYPE text;
SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('rt_order');
DROP TABLE rt_order, rt_limit;
DROP FUNCTION rt_odd;
DROP ROLE ra_rt_author;
