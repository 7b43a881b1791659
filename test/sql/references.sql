--
-- References: windows that depend on them, chains, labels, and changes of their tables
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA refs;
SET search_path = refs;
SET timezone = 'UTC';
CREATE TABLE pay (id serial PRIMARY KEY, account int, amount int, at timestamptz DEFAULT '2026-01-01');
CREATE INDEX ON pay (account, at);
CREATE TABLE accounts (id int PRIMARY KEY, holder int);
CREATE INDEX ON accounts (holder);
CREATE TABLE holders (id int PRIMARY KEY, family int, phone text);
CREATE INDEX ON holders (family);
INSERT INTO holders SELECT i, i / 2 FROM generate_series(0, 500) i;
INSERT INTO accounts SELECT i, i / 2 FROM generate_series(1, 1000) i;
INSERT INTO pay (account, amount) SELECT 1 + i % 1000, 1 FROM generate_series(1, 5000) i;
ANALYZE pay, accounts, holders;
SELECT risk_alert.watch('pay', 'at', name => 'rpay');
SELECT risk_alert.create_reference('rpay', 'a', 'accounts', 'a.id = event.account');
SELECT risk_alert.create_reference('rpay', 'h', 'holders', 'h.id = a.holder');
SELECT risk_alert.create_feature('rpay', 'by_account', 'account', 'sum(amount)', '1 day');
SELECT risk_alert.create_feature('rpay', 'by_holder', 'a.holder', 'sum(amount)', '1 day');
SELECT risk_alert.create_feature('rpay', 'by_family', 'h.family', 'sum(amount)', '1 day');

-- The accounts for which a feature differs from plain SQL
CREATE VIEW wrong AS
    WITH joined AS (SELECT p.account, p.amount, a.holder, h.family
                      FROM pay p JOIN accounts a ON a.id = p.account JOIN holders h ON h.id = a.holder)
    SELECT a.id FROM accounts a JOIN holders h ON h.id = a.holder,
           risk_alert.risk_assess('rpay', jsonb_build_object('account', a.id, 'amount', 0, 'at', '2026-01-01')) r
     WHERE a.id < 20
       AND ((r.features ->> 'by_holder')::int, (r.features ->> 'by_family')::int) IS DISTINCT FROM
           ((SELECT COALESCE(sum(amount), 0) FROM joined j WHERE j.holder = a.holder),
            (SELECT COALESCE(sum(amount), 0) FROM joined j WHERE j.family = h.family));
CREATE VIEW cached AS
    SELECT string_agg(entity, ', ' ORDER BY entity COLLATE "C") FROM risk_alert.stat_features
     WHERE stream = 'rpay' AND entities >= 5;
CREATE PROCEDURE warm() LANGUAGE sql AS $$
    INSERT INTO pay (account, amount) SELECT id, 1 FROM accounts WHERE id BETWEEN 2 AND 40
$$;

-- claim: a window of a chained entity is read through indexes: the 20 payments of four accounts
BEGIN;
SELECT seq_tup_read + idx_tup_fetch AS before FROM pg_stat_xact_user_tables WHERE relid = 'pay'::regclass \gset
SELECT features -> 'by_family' FROM risk_alert.risk_assess('rpay', '{"account": 100, "amount": 0, "at": "2026-01-01"}');
SELECT seq_tup_read + idx_tup_fetch - :before < 100 FROM pg_stat_xact_user_tables WHERE relid = 'pay'::regclass;
COMMIT;

-- claim: a new holder with its first account and payment invalidates no window
CALL warm();
SELECT risk_alert.drain();
BEGIN;
INSERT INTO holders VALUES (2000, 1);
INSERT INTO accounts VALUES (2000, 2000);
INSERT INTO pay (account, amount) VALUES (2000, 70);
COMMIT;
SELECT risk_alert.drain();
TABLE cached;
TABLE wrong;

-- claim: a change invalidates only the windows that depend on it
UPDATE holders SET family = 2 WHERE id = 2000;
SELECT risk_alert.drain();
TABLE cached;
TABLE wrong;

-- claim: a deleted payment leaves the window of its former holder, whichever is processed first.
-- A transaction of more events than a batch separates the two, and the lock makes them wait together.
CREATE TABLE brake (id int PRIMARY KEY);
SELECT risk_alert.create_reference('rpay', 'b', 'brake', 'b.id = event.account');
ALTER SYSTEM SET risk_alert.batch_size = 10;
SELECT pg_reload_conf();
CALL warm();
SELECT risk_alert.drain();
BEGIN;
LOCK brake;
PREPARE TRANSACTION 'brake';
UPDATE accounts SET holder = 400 WHERE id = 2;
INSERT INTO pay (account, amount) SELECT 900, 0 FROM generate_series(1, 20);
DELETE FROM pay WHERE account = 2;
ROLLBACK PREPARED 'brake';
SELECT risk_alert.drain();
TABLE wrong;
CALL warm();
SELECT risk_alert.drain();
BEGIN;
LOCK brake;
PREPARE TRANSACTION 'brake';
DELETE FROM pay WHERE account = 4;
INSERT INTO pay (account, amount) SELECT 900, 0 FROM generate_series(1, 20);
UPDATE accounts SET holder = 400 WHERE id = 4;
ROLLBACK PREPARED 'brake';
SELECT risk_alert.drain();
TABLE wrong;
ALTER SYSTEM RESET risk_alert.batch_size;
SELECT pg_reload_conf();

-- claim: a screen's timeout also holds while a referenced table is locked, in a new session too
SELECT risk_alert.add_screen('rpay', timeout => '100ms', on_failure => 'open');
SELECT risk_alert.create_rule('rpay', 'family', 'by_family > 1000', points => 100);
BEGIN;
LOCK accounts;
PREPARE TRANSACTION 'brake';
\c
SET search_path = refs;
SET timezone = 'UTC';
SET statement_timeout = '100s';
SET client_min_messages = error;
INSERT INTO pay (account, amount) VALUES (7, 1) RETURNING account;
ROLLBACK PREPARED 'brake';
INSERT INTO pay (account, amount) VALUES (7, 1) RETURNING account;
BEGIN;
LOCK accounts;
PREPARE TRANSACTION 'brake';
INSERT INTO pay (account, amount) VALUES (9, 1) RETURNING account;
ROLLBACK PREPARED 'brake';
RESET client_min_messages;
RESET statement_timeout;

-- claim: a screen sees a change that its own statement has made: two families' 2 * 600 exceed 1,000
SELECT risk_alert.drop_screen('rpay');
SELECT risk_alert.add_screen('rpay', on_deny => 'error') IS NOT NULL;
INSERT INTO pay (account, amount) VALUES (700, 600), (800, 600);
SELECT risk_alert.drain();
INSERT INTO pay (account, amount) VALUES (700, 0);
SELECT risk_alert.drain();
\set VERBOSITY sqlstate
WITH moved AS (UPDATE accounts SET holder = 350 WHERE id = 800 RETURNING id)
INSERT INTO pay (account, amount) SELECT id, 0 FROM moved;
\set VERBOSITY default
SELECT risk_alert.drop_screen('rpay');
SELECT risk_alert.drain();
TABLE wrong;

-- claim: forget() erases an error that quotes a referenced value
UPDATE holders SET phone = '+49 170 555' WHERE id = 300;
SELECT risk_alert.create_rule('rpay', 'phone', 'h.phone::int > 0');
INSERT INTO pay (account, amount) VALUES (600, 1);
SELECT risk_alert.drain();
SELECT last_error ~ '555' FROM risk_alert.stat_rules WHERE stream = 'rpay' AND rule = 'phone';
SELECT count(*) > 0 FROM risk_alert.forget('rpay', 'account', '600');
SELECT last_error ~ '555' FROM risk_alert.stat_rules WHERE stream = 'rpay' AND rule = 'phone';
SELECT * FROM risk_alert.entity_events('rpay', 'a.holder', '300');

-- claim: a referenced table becomes a partition only in the way that the hint describes
CREATE TABLE all_accounts (LIKE accounts INCLUDING ALL) PARTITION BY RANGE (id);
ALTER TABLE all_accounts ATTACH PARTITION accounts DEFAULT;
SELECT replace(risk_alert.export_rules('rpay'), 'refs.accounts', 'refs.all_accounts') AS edited \gset
BEGIN;
\o /dev/null
:edited
\o
ALTER TABLE all_accounts ATTACH PARTITION accounts DEFAULT;
COMMIT;
CALL warm();
UPDATE accounts SET holder = 5 WHERE id = 3;
SELECT risk_alert.drain();
TABLE wrong;

-- claim: the timeout also holds while only a partition is locked
SELECT risk_alert.add_screen('rpay', timeout => '100ms', on_failure => 'open') IS NOT NULL;
BEGIN;
LOCK accounts;
PREPARE TRANSACTION 'brake';
SET statement_timeout = '100s';
SET client_min_messages = error;
INSERT INTO pay (account, amount) VALUES (11, 1) RETURNING account;
RESET client_min_messages;
RESET statement_timeout;
ROLLBACK PREPARED 'brake';
SELECT risk_alert.drop_screen('rpay');
SELECT risk_alert.drain();
DROP VIEW wrong;
SELECT risk_alert.import_rules('rpay', '{"features": [], "rules": []}', overwrite => true) > 0;
TRUNCATE pay RESTART IDENTITY;

-- claim: without a primary key, windows follow the order of the rows in the table
CREATE TABLE rates AS VALUES (1, 2, ''), (1, 3, '');
SELECT risk_alert.create_reference('rpay', 'fx', 'rates', 'fx.column1 = event.account');
SELECT risk_alert.create_feature('rpay', 'total', 'account', 'sum(amount * fx.column2)', '1 day');
INSERT INTO pay (account, amount) VALUES (1, 100);
SELECT risk_alert.drain();
UPDATE rates SET column3 = 'moved' WHERE column2 = 2;
SELECT risk_alert.drain();
SELECT features -> 'total', 100 * (SELECT column2 FROM rates ORDER BY ctid LIMIT 1)
  FROM risk_alert.risk_assess('rpay', '{"account": 1, "amount": 0, "at": "2026-01-01"}');

-- claim: they also follow a primary key that is added later
ALTER TABLE rates ADD PRIMARY KEY (column3);
INSERT INTO pay (id, account, amount) VALUES (100, 1, 0);
SELECT risk_alert.drain();
UPDATE rates SET column3 = 'x' WHERE column2 = 3;
SELECT risk_alert.drain();
SELECT features -> 'total', 100 * (SELECT column2 FROM rates ORDER BY column3 LIMIT 1)
  FROM risk_alert.risk_assess('rpay', '{"account": 1, "amount": 0, "at": "2026-01-01"}');
DELETE FROM pay WHERE id = 100;

-- claim: feature_sql() does not see inheritance children either
CREATE TABLE more_rates () INHERITS (rates);
INSERT INTO more_rates VALUES (2, 9, 'child');
INSERT INTO pay (account, amount) VALUES (2, 100);
SELECT risk_alert.feature_sql('rpay', 'total') AS query \gset
SELECT * FROM (:query) q ORDER BY 1;

-- claim: a copy is not used for a key whose changes the trigger does not report
CREATE TABLE blocked AS SELECT 1 AS id, false AS bad;
CREATE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS 'BEGIN RETURN $1; END';
CREATE ROLE regress_refs IN ROLE risk_alert_admin;
GRANT USAGE ON SCHEMA refs TO regress_refs;
GRANT ALL ON pay, blocked TO regress_refs;
SET ROLE regress_refs;
SELECT risk_alert.create_reference('rpay', 'k', 'blocked', 'same(k.id) = event.account');
SELECT risk_alert.create_rule('rpay', 'bad', 'k.bad', points => 100);
RESET ROLE;
CREATE OR REPLACE FUNCTION same(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT $1';
SELECT sum(risk_alert.risk_score('rpay', jsonb_build_object('id', i, 'account', 1))) FROM generate_series(1, 200) i;
SELECT pg_current_xact_id() IS NOT NULL;
SELECT sum(risk_alert.risk_score('rpay', jsonb_build_object('id', i, 'account', 1))) FROM generate_series(1, 200) i;
UPDATE blocked SET bad = true;
SELECT risk_alert.risk_score('rpay', '{"account": 1}');
SELECT risk_alert.import_rules('rpay', '{"features": [], "rules": []}', overwrite => true) > 0;

-- claim: counting all rows of a source takes a privilege on its table
CREATE TABLE login (id int PRIMARY KEY, code char(5), at timestamptz);
INSERT INTO login VALUES (1, '12345', '2026-01-01');
SELECT risk_alert.watch('login', 'at', name => 'rlogin');
SET ROLE regress_refs;
SELECT risk_alert.create_feature('rpay', 'f', '', 'count(*)', '1 day', source => 'rlogin');
RESET ROLE;

-- claim: renaming a column that a source's reference matches by gives no warning
CREATE INDEX ON login (id, at);
SELECT risk_alert.create_reference('rpay', 'h', 'holders', 'h.id = event.account');
SELECT risk_alert.create_reference('rlogin', 'who', 'holders', 'who.id = event.id');
SELECT risk_alert.create_feature('rpay', 'logins', 'who.family', 'count(*)', '1 day', source => 'rlogin', lookup => 'h.family');
ALTER TABLE holders RENAME id TO holder_id;

-- claim: forget() erases a computed entity whose column was renamed
SELECT risk_alert.create_feature('rpay', 'by_phone', 'h.phone', 'count(*)', '1 day');
SELECT risk_alert.create_rule('rpay', 'known', 'by_phone > 0');
ALTER TABLE holders RENAME phone TO mobile;
INSERT INTO pay (id, account, amount) VALUES (101, 300, 1);
SELECT risk_alert.drain();
SELECT entity, risk_alert.resolve(alert_id, 'inconclusive') FROM risk_alert.alerts WHERE stream = 'rpay' AND event_key = '101';
SELECT count(*) > 0 FROM risk_alert.forget('rpay', 'account', '300');
SELECT entity IS NULL FROM risk_alert.alerts WHERE stream = 'rpay' AND event_key = '101';

-- claim: a reference that would find the event itself is warned of
SELECT risk_alert.create_reference('rpay', 'previous', 'pay', 'previous.account = event.account', valid_from => 'at');
SELECT risk_alert.drop_reference('rpay', 'previous');

-- claim: the cast that the hint names does not truncate
SELECT risk_alert.create_feature('rpay', 'f', 'code', 'count(*)', '1 day', source => 'rlogin', lookup => 'account');

-- claim: an earlier version is measured with a label from a later reference; valid_from is warned of
CREATE TABLE chargebacks (payment int PRIMARY KEY, at timestamptz);
INSERT INTO chargebacks VALUES (2, '2026-02-01');
SELECT risk_alert.create_rule('rpay', 'second', 'account = 2');
SELECT version FROM risk_alert.streams WHERE stream = 'rpay' \gset
SELECT risk_alert.create_reference('rpay', 'back', 'chargebacks', 'back.payment = event.id');
SELECT risk_alert.create_reference('rpay', 'known', 'chargebacks', 'known.payment = event.id', valid_from => 'at');
SET client_min_messages = error;
SELECT true_positives FROM risk_alert.backtest('rpay', label => 'back.payment IS NOT NULL', version => :version)
 WHERE rule = 'second';
RESET client_min_messages;
SELECT true_positives FROM risk_alert.rule_variants('rpay', ARRAY['account = 2'], from_time => '2026-03-01',
                                                  label => 'known.payment IS NOT NULL', label_delay => '1 day');

-- claim: check_setup() reports a feature whose source has lost a reference
CREATE TABLE devices (id int PRIMARY KEY, kind int);
ALTER TABLE login ADD device int;
SELECT risk_alert.create_reference('rlogin', 'd', 'devices', 'd.id = event.device');
SELECT risk_alert.create_feature('rpay', 'kinds', 'id', 'max(d.kind)', '1 day', source => 'rlogin');
SET client_min_messages = error;
DROP TRIGGER risk_alert_capture ON login;
ALTER TABLE login DROP device CASCADE;
SELECT * FROM risk_alert.check_setup() c WHERE c::text LIKE '(feature,error,rpay.%';
SELECT risk_alert.drop_feature('rpay', 'kinds');
RESET client_min_messages;

-- claim: a referenced table can be dropped once the triggers are, as pg_restore --clean does it
DROP TRIGGER risk_alert_capture ON pay;
DROP TABLE chargebacks;

SET client_min_messages = error;
SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('rpay'), risk_alert.unwatch('rlogin');
DELETE FROM risk_alert.alert WHERE stream = 'rpay';
DELETE FROM risk_alert.refused_event WHERE stream = 'rpay';
DELETE FROM risk_alert.erasure WHERE stream = 'rpay';
DROP SCHEMA refs CASCADE;
DROP ROLE regress_refs;
