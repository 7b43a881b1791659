--
-- A screen that keeps reading much of a table is reported, and the missing index is named
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE TABLE lr (id serial PRIMARY KEY, device text, mail text, bank int, at timestamptz DEFAULT now());
INSERT INTO lr (device) SELECT 'd' || n FROM generate_series(1, 10000) n;
CREATE TABLE lr_branch (id int PRIMARY KEY, bank int, closed bool, address char(1000)) WITH (fillfactor = 10);
INSERT INTO lr_branch SELECT n, 1, false, '' FROM generate_series(1, 300) n;
CREATE INDEX ON lr_branch (bank);
SELECT FROM risk_alert.watch('lr', 'at');
SELECT FROM risk_alert.create_feature('lr', 'n', $$NULLIF(device, '')$$, 'count(*)', '1 day');
SELECT FROM risk_alert.create_rule('lr', 'r', 'n > 5');
SELECT FROM risk_alert.add_screen('lr');
CREATE VIEW lr_causes AS SELECT name, object, state FROM risk_alert.protection_causes WHERE stream = 'lr' AND name = 'large_reads';
CREATE VIEW lr_advice AS SELECT remediation FROM risk_alert.check_setup() WHERE name = 'tuning' AND object = 'lr';
CREATE VIEW lr_payments AS SELECT format('INSERT INTO lr (device, bank) VALUES (gen_random_uuid(), 1)') FROM generate_series(1, 5);

-- claim: a few such statements are no cause, but ten are
\set ECHO none
TABLE lr_payments \gexec
TABLE lr_causes;
\echo five more
TABLE lr_payments \gexec
TABLE lr_causes;
\set ECHO all

-- claim: the advised index is used, and then no longer asked for
TABLE lr_advice \gexec
TABLE lr_advice;
ANALYZE lr;
BEGIN;
SELECT pg_stat_get_xact_tuples_returned('lr'::regclass) AS scanned \gset
INSERT INTO lr (device) VALUES ('new');
SELECT pg_stat_get_xact_tuples_returned('lr'::regclass) - :scanned;
ROLLBACK;

-- claim: an expression that could fail an INSERT is not advised
SELECT FROM risk_alert.create_feature('lr', 'by_mail', 'lower(mail), 100 / bank', 'count(*)', '1 day');
SELECT FROM risk_alert.create_feature('lr', 'by_number', 'mail::int', 'count(*)', '1 day');
TABLE lr_advice;

-- claim: a change of the rules starts the count again; an index that leaves too many rows is reported too
SELECT FROM risk_alert.drop_feature('lr', 'by_mail');
SELECT FROM risk_alert.drop_feature('lr', 'by_number');
SELECT FROM risk_alert.create_reference('lr', 'branch', 'lr_branch', 'branch.bank = event.bank');
SELECT FROM risk_alert.create_rule('lr', 'closed', 'branch.closed');
\set ECHO none
TABLE lr_payments \gexec
TABLE lr_causes;
\echo five more
TABLE lr_payments \gexec
TABLE lr_causes;
\set ECHO all

-- claim: a range of IPv4 addresses in IPv6 notation is found without reading the others
CREATE TABLE lr_range AS SELECT inet '::ffff:1.0.0.0' + 256 * n AS low, inet '::ffff:1.0.0.255' + 256 * n AS high FROM generate_series(0, 99) n;
SELECT low FROM lr_range WHERE risk_alert.reference_span(low, high) && risk_alert.reference_span(inet '::ffff:1.0.7.9', inet '::ffff:1.0.7.9');
SELECT count(*) FILTER (WHERE a.ip < b.ip AND lower(risk_alert.reference_span(a.ip, a.ip)) > lower(risk_alert.reference_span(b.ip, b.ip)))
  FROM unnest('{0.0.0.0/0, 1.2.3.4, 255.255.255.255, ::/0, ::, ::1, ::ffff:0:0/96, ::ffff:1.2.3.4, ::1:0:0:0, 0:0:0:1::, 2001:db8::1, ffff::}'::inet[]) a (ip),
       unnest('{0.0.0.0/0, 1.2.3.4, 255.255.255.255, ::/0, ::, ::1, ::ffff:0:0/96, ::ffff:1.2.3.4, ::1:0:0:0, 0:0:0:1::, 2001:db8::1, ffff::}'::inet[]) b (ip);
DROP TABLE lr_range;

SELECT FROM risk_alert.drop_screen('lr');
SELECT risk_alert.drain() AS drained \gset
SELECT FROM risk_alert.unwatch('lr');
DELETE FROM risk_alert.alert WHERE stream = 'lr';
DROP VIEW lr_causes, lr_advice, lr_payments;
DROP TABLE lr, lr_branch;
