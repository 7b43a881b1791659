--
-- A verdict runs the table's triggers as a new session of its owner would
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_vt_app IN ROLE risk_alert_analyst;
CREATE ROLE regress_vt_ann IN ROLE risk_alert_analyst;
CREATE SCHEMA vt AUTHORIZATION regress_vt_app;
SET search_path = vt, risk_alert;
SET ROLE regress_vt_app;
CREATE TABLE vt_pay (id int PRIMARY KEY, action text, tenant text DEFAULT 'a', decision text, at timestamptz DEFAULT now());
CREATE TABLE balances AS SELECT unnest('{a,b}'::text[]) AS tenant, 100 AS balance;
CREATE FUNCTION act() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN EXECUTE NEW.action; RETURN NULL; END';
CREATE TRIGGER act AFTER UPDATE ON vt_pay FOR EACH ROW EXECUTE FUNCTION act();
CREATE PROCEDURE debit() LANGUAGE plpgsql AS 'BEGIN UPDATE balances SET balance = balance - 1; END';
CREATE PROCEDURE midnight() LANGUAGE plpgsql SET search_path = pg_catalog AS
    $$BEGIN RAISE NOTICE 'midnight is at %', extract(epoch FROM timestamptz '1970-01-01')::int; END$$;
CREATE TABLE entries (amount int);
CREATE FUNCTION balanced() RETURNS trigger LANGUAGE plpgsql AS
    $$BEGIN ASSERT (SELECT sum(amount) FROM entries) = 0, 'unbalanced'; RAISE NOTICE 'checked by %', current_user; RETURN NULL; END$$;
CREATE CONSTRAINT TRIGGER balanced AFTER INSERT ON entries INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.amount >= 0)
    EXECUTE FUNCTION balanced();
GRANT USAGE ON SCHEMA vt TO PUBLIC;
GRANT SELECT, INSERT ON entries TO PUBLIC;
RESET ROLE;
SELECT FROM watch('vt_pay', 'at', name => 'vt_pay');
SELECT FROM create_rule('vt_pay', 'each', 'id > 0', decision => 'review');
SELECT FROM add_screen('vt_pay', decision_column => 'decision');
SELECT FROM alter_stream('vt_pay', reads_decision => true, review_within => '4 hours');
INSERT INTO vt_pay VALUES
    (1, 'CALL debit()'), (2, 'SET app.tenant = b; CALL debit()'), (3, 'CALL midnight()'),
    (4, 'INSERT INTO entries VALUES (5); INSERT INTO entries VALUES (-5)'),
    (5, 'INSERT INTO entries VALUES (6); INSERT INTO entries VALUES (-6)'),
    (6, 'INSERT INTO entries VALUES (7)'), (7, 'SET CONSTRAINTS ALL IMMEDIATE'),
    (8, 'INSERT INTO entries VALUES (0); CREATE TEMP TABLE left_behind ()'), (9, 'RESET ROLE'),
    (10, 'DO $$BEGIN INSERT INTO entries VALUES (8), (-8); EXCEPTION WHEN OTHERS THEN END$$');
ALTER TABLE balances ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
ALTER TABLE vt_pay ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
CREATE POLICY own ON balances USING (tenant = current_setting('app.tenant', true));
CREATE POLICY own ON vt_pay USING (tenant = current_setting('app.tenant', true));

-- claim: check_setup() warns that a trigger may not find its rows
SELECT description, detail FROM check_setup() WHERE name = 'row_security' AND level = 'warning' AND detail ~ 'balances';

-- claim: forced policies hold in triggers and afterwards, without the caller's tenant, and do not hide the payment
SET ROLE regress_vt_app;
SET app.tenant = a;
SELECT approve_event('vt_pay', '1');
TABLE balances;
CALL debit();
-- nor do triggers find the caller's temporary table, or change its settings
CREATE TEMP TABLE balances (balance int);
SELECT approve_event('vt_pay', '2'), current_setting('app.tenant');
DROP TABLE pg_temp.balances;
RESET ROLE;
TABLE balances ORDER BY 1;

-- claim: neither side uses a plan that was made under the other's settings
ALTER ROLE regress_vt_app SET timezone = 'Etc/GMT+1';
SET ROLE regress_vt_ann;
SET timezone = 'UTC';
CALL midnight();
SELECT approve_event('vt_pay', '3');
CALL midnight();

-- claim: deferred triggers run after all others, and each as the role that has caused it
BEGIN;
INSERT INTO entries VALUES (0);
SELECT approve_event('vt_pay', '4');
SELECT approve_event('vt_pay', '5');
COMMIT;
SELECT approve_event('vt_pay', '6');
BEGIN;
INSERT INTO entries VALUES (0);
SELECT approve_event('vt_pay', '7');
COMMIT;
-- also if the trigger catches all errors
SELECT approve_event('vt_pay', '10');
SELECT count(*) FROM entries WHERE amount = 8;

-- claim: a trigger leaves nothing in the caller's session, and cannot become its user
SELECT approve_event('vt_pay', '8');
SELECT approve_event('vt_pay', '9');
RESET ROLE;
SELECT decision, array_agg(id ORDER BY id) FROM vt_pay GROUP BY 1 ORDER BY 1;

SET client_min_messages = error;
SELECT FROM unwatch('vt_pay', force => true);
DELETE FROM risk_alert.alert WHERE stream = 'vt_pay';
DROP SCHEMA vt CASCADE;
DROP ROLE regress_vt_app, regress_vt_ann;
