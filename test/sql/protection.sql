--
-- View protection: each cause is shown, and its remedy ends it.  tap/monitoring/180_protection.pl has the alerts.
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;

CREATE TABLE pr_rate (currency text, since timestamptz, usd numeric, PRIMARY KEY (currency, since));
INSERT INTO pr_rate VALUES ('EUR', '2020-01-01', 1.10);
CREATE TABLE pr_card (card int PRIMARY KEY, stolen bool);
INSERT INTO pr_card SELECT g, false FROM generate_series(1, 100) g;
CREATE TABLE pr_listed (card int PRIMARY KEY);
CREATE TABLE pr (id serial, card int, currency text DEFAULT 'EUR', amount numeric DEFAULT 1, note text DEFAULT '1',
                 at timestamptz DEFAULT now(), PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE pr_old PARTITION OF pr FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
CREATE TABLE pr_new PARTITION OF pr DEFAULT;
CREATE INDEX ON pr (card, at);
SELECT FROM risk_alert.watch('pr', 'at', key => 'id, at');
SELECT FROM risk_alert.create_reference('pr', 'fx', 'pr_rate', 'fx.currency = event.currency', valid_from => 'since');
SELECT FROM risk_alert.create_reference('pr', 'c', 'pr_card', 'c.card = event.card');
SELECT FROM risk_alert.create_reference('pr', 'listed', 'pr_listed', 'listed.card = event.card');
SELECT FROM risk_alert.create_feature('pr', 'usd', entity => 'card', aggregate => 'sum(amount * fx.usd)', within => '1 day');
SELECT FROM risk_alert.create_rule('pr', 'over_limit', 'usd > 1000', decision => 'deny');
SELECT FROM risk_alert.create_rule('pr', 'stolen', 'c.stolen OR listed.card IS NOT NULL', decision => 'deny');
SELECT FROM risk_alert.add_screen('pr', on_deny => 'error');

\set show 'SELECT FROM risk_alert.drain(); SELECT state, cause FROM risk_alert.protection WHERE stream = ''pr'';'
\set remedy 'SELECT remedy FROM risk_alert.protection WHERE stream = ''pr'' \\gexec'

-- claim: a healthy stream is protected, also if a reference to an empty table never finds a row
INSERT INTO pr (card) SELECT generate_series(1, 100);
SELECT FROM risk_alert.drain();
SELECT * FROM risk_alert.protection WHERE stream = 'pr';

-- claim: reading the view takes no transaction ID
BEGIN;
SELECT state FROM risk_alert.protection WHERE stream = 'pr';
SELECT pg_current_xact_id_if_assigned() IS NULL;
COMMIT;

-- claim: ordinary migrations change nothing
ALTER TABLE pr ADD extra int;
ALTER TABLE pr_card RENAME TO pr_cards;
CREATE VIEW pr_card AS TABLE pr_cards;
:show
DROP VIEW pr_card;
ALTER TABLE pr_cards RENAME TO pr_card;

-- claim: triggers that are disabled or gone, also on one partition
ALTER TABLE pr DISABLE TRIGGER risk_alert_capture;
:show
SELECT level, name, description FROM risk_alert.check_setup() WHERE object = 'pr' AND name IN ('trigger', 'partition');
:remedy
DROP TRIGGER risk_alert_capture ON pr;
:show
:remedy
ALTER TABLE pr_new DISABLE TRIGGER USER;
SELECT name, state, cause FROM risk_alert.protection_causes WHERE stream = 'pr';
SELECT remedy FROM risk_alert.protection_causes WHERE stream = 'pr' \gexec
ALTER TABLE pr DISABLE TRIGGER risk_alert_screen;
:show
:remedy
ALTER TABLE pr_rate DISABLE TRIGGER risk_alert_reference;
:show
:remedy
DROP TRIGGER risk_alert_screen ON pr;
:show
:remedy
:show
\set VERBOSITY terse
INSERT INTO pr (card, amount) VALUES (1, 5000);
\set VERBOSITY default

-- claim: check_setup() warns of session_replication_role = replica, and its remedy works
BEGIN;
ALTER DATABASE :"DBNAME" SET session_replication_role = replica;
SELECT level, remediation FROM risk_alert.check_setup() WHERE name = 'replication_role' AND object = :'DBNAME' \gset
\echo :level
:remediation;
SELECT count(*) FROM risk_alert.check_setup() WHERE name = 'replication_role' AND object = :'DBNAME';
ROLLBACK;

-- claim: drop_screen() confirms that a screen was dropped on purpose
BEGIN;
DROP TRIGGER risk_alert_screen ON pr;
SELECT risk_alert.drop_screen('pr');
SELECT state FROM risk_alert.protection WHERE stream = 'pr';
SELECT risk_alert.drop_screen('pr');
ROLLBACK;

-- claim: a rule that cannot be loaded is known at once, without an event; a shadow rule does not count
CREATE FUNCTION pr_odd(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN true; END';
SELECT FROM risk_alert.create_rule('pr', 'odd', 'pr_odd(1) AND card < 0', status => 'shadow');
CREATE OR REPLACE FUNCTION pr_odd(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RAISE ''secret''; END';
:show
CREATE OR REPLACE FUNCTION pr_odd(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN true; END';
SELECT FROM risk_alert.alter_rule('pr', 'odd', status => 'active');
:show
CREATE OR REPLACE FUNCTION pr_odd(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RAISE ''secret''; END';
:show

-- claim: a monitor sees the cause without the error's text
SET ROLE risk_alert_monitor;
SELECT state, cause FROM risk_alert.protection WHERE stream = 'pr';
RESET ROLE;
CREATE OR REPLACE FUNCTION pr_odd(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN true; END';
:show

-- claim: a rule that is suspended, or whose circuit breaker has tripped
UPDATE risk_alert.rule SET suspended_at = now(), suspended_for = 'an error'
 WHERE name = 'odd' AND stream_id = (SELECT stream_id FROM risk_alert.stream WHERE name = 'pr');
:show
:remedy
UPDATE risk_alert.rule SET status = 'shadow', tripped_at = now()
 WHERE name = 'odd' AND stream_id = (SELECT stream_id FROM risk_alert.stream WHERE name = 'pr');
:show
:remedy
:show
SELECT FROM risk_alert.drop_rule('pr', 'odd');

-- claim: a feature that fails counts only if an active rule reads it, and so does a rule that fails
SELECT FROM risk_alert.create_feature('pr', 'notes', entity => 'card', aggregate => 'sum(note::int)', within => '1 day');
INSERT INTO pr (card, note) VALUES (1, 'x');
:show
SELECT FROM risk_alert.create_rule('pr', 'many_notes', 'notes > 100');
INSERT INTO pr (card, note) VALUES (1, 'x');
:show
SELECT FROM risk_alert.alter_rule('pr', 'many_notes', condition => 'note::int > 100'), risk_alert.drop_feature('pr', 'notes');
:show
INSERT INTO pr (card, note) VALUES (1, 'x');
:show
SELECT FROM risk_alert.drop_rule('pr', 'many_notes');

-- claim: one payment without a rate is reported, until the rate is there
INSERT INTO pr (card, currency) VALUES (1, 'USD');
INSERT INTO pr (card) VALUES (1);
:show
INSERT INTO pr_rate VALUES ('USD', '2020-01-01', 1);
:show

-- claim: so is a rate that is NULL, but not NULL in a column that converts no amount
ALTER TABLE pr_rate ADD ceiling numeric;
SELECT FROM risk_alert.create_rule('pr', 'above_ceiling', 'amount > fx.ceiling');
INSERT INTO pr (card) VALUES (1);
:show
INSERT INTO pr_rate VALUES ('GBP', '2020-01-01', NULL);
INSERT INTO pr (card, currency) VALUES (1, 'GBP'), (1, 'EUR');
:show
UPDATE pr_rate SET usd = 1.3 WHERE currency = 'GBP';
:show
SELECT FROM risk_alert.drop_rule('pr', 'above_ceiling');

-- claim: so are earlier payments that lose their rate because it is updated in place
UPDATE pr_rate SET since = clock_timestamp() WHERE currency = 'USD';
SELECT FROM risk_alert.drain();
INSERT INTO pr (card, currency) VALUES (1, 'USD');
:show
UPDATE pr_rate SET since = '2020-01-01' WHERE currency = 'USD';
:show

-- claim: that UPDATE is reported for an hour
UPDATE risk_alert.input_stat SET missing_at = missing_at - interval '1 hour' WHERE attnum = -1;
:show

-- claim: new versions, a purge of superseded ones, and a reload that keeps the latest raise nothing
INSERT INTO pr_rate VALUES ('EUR', '2021-01-01', 1.10), ('SEK', '2021-01-01', 0.1);
:show
DELETE FROM pr_rate WHERE currency = 'EUR' AND since < '2021-01-01';
INSERT INTO pr_rate VALUES ('EUR', '2022-01-01', 1.10);
:show
CREATE TEMP TABLE pr_export AS SELECT * FROM pr_rate WHERE (currency, since) <> ('EUR', '2021-01-01');
TRUNCATE pr_rate;
INSERT INTO pr_rate TABLE pr_export;
:show

-- claim: a version that is postponed before it is in force raises nothing
INSERT INTO pr_rate VALUES ('NOK', '2100-01-01', 0.1);
SELECT FROM risk_alert.drain();
UPDATE pr_rate SET since = '2101-01-01' WHERE currency = 'NOK';
:show
DELETE FROM pr_rate WHERE currency = 'NOK';

-- claim: a row that is deleted and inserted with a later valid_from is reported, and so is such a reload
DELETE FROM pr_rate WHERE currency = 'SEK';
SELECT FROM risk_alert.drain();
INSERT INTO pr_rate VALUES ('SEK', '2022-01-01', 0.1);
:show
UPDATE risk_alert.input_stat SET missing_at = missing_at - interval '1 hour' WHERE attnum = -1;
:show
TRUNCATE pr_rate;
INSERT INTO pr_rate SELECT currency, '2023-01-01', usd FROM pr_export;
:show
UPDATE risk_alert.input_stat SET missing_at = missing_at - interval '1 hour' WHERE attnum = -1;
UPDATE pr_rate SET since = '2020-01-01';
DROP TABLE pr_export;

-- claim: a missing row is no problem if the feature provides for it
INSERT INTO pr (card, currency) VALUES (1, 'CHF');
:show
SELECT FROM risk_alert.alter_feature('pr', 'usd', aggregate => 'sum(amount * coalesce(fx.usd, 1))');
:show
SELECT FROM risk_alert.alter_feature('pr', 'usd', aggregate => 'sum(coalesce(amount * fx.usd, amount))');
:show
SELECT FROM risk_alert.alter_feature('pr', 'usd', aggregate => 'sum(coalesce(amount, 0) / fx.usd::float8)');
:show
SELECT FROM risk_alert.alter_feature('pr', 'usd', aggregate => 'sum(amount * coalesce(fx.usd, 1))');

-- claim: valid_from on a table that has room for only one version of a row
CREATE UNIQUE INDEX pr_one ON pr_rate (currency) INCLUDE (since);
:show
DROP INDEX pr_one;

-- claim: a few unknown cards are normal, a long run is not, and it ends with the next known card
INSERT INTO pr (card) SELECT generate_series(1001, 1010);
:show
INSERT INTO pr (card) SELECT generate_series(1011, 1030);
:show
INSERT INTO pr (card) VALUES (2);
:show

-- claim: a referenced table that has become empty
DELETE FROM pr_card;
:show
INSERT INTO pr_card SELECT g, false FROM generate_series(1, 100) g;
:show

-- claim: a reload is reported afterwards if an event was scored while the table was empty
TRUNCATE pr_card;
INSERT INTO pr (card, currency) VALUES (1, 'EUR');
SELECT FROM risk_alert.drain();
INSERT INTO pr_card SELECT g, false FROM generate_series(1, 100) g;
:show
UPDATE risk_alert.input_stat SET missing_at = missing_at - interval '1 minute' WHERE attnum = -2;
:show

-- claim: a list that never had entries raises nothing, nor does list_remove() of the only entry, nor expiry and a purge
SELECT FROM risk_alert.create_list('pr''s list');
SELECT FROM risk_alert.create_rule('pr', 'blocked', $$in_list('pr''s list', card)$$, decision => 'deny');
\set fill 'SELECT FROM risk_alert.list_add($$pr''s list$$, ''666'');'
\set empty 'DELETE FROM risk_alert.list_entries WHERE list = $$pr''s list$$;'
:show
:fill
SELECT risk_alert.list_remove('pr''s list', '666');
:show
SELECT FROM risk_alert.list_add('pr''s list', '666', expires => now());
:show
:empty
:show

-- claim: a DELETE that empties a list is reported if an active rule uses the list, until it is loaded again
:fill
SELECT FROM risk_alert.list_add('pr''s list', '7', expires => now());
DELETE FROM risk_alert.list_entries WHERE list = 'pr''s list' AND value = '666';
:show
:empty
:show
BEGIN;
SELECT risk_alert.accept_cause('pr', 'empty_list', 'pr''s list');
SELECT state FROM risk_alert.protection WHERE stream = 'pr';
ROLLBACK;
SELECT FROM risk_alert.alter_rule('pr', 'blocked', status => 'shadow');
:show
SELECT FROM risk_alert.alter_rule('pr', 'blocked', status => 'active');
:fill
:show

-- claim: after a reload, list_remove() or expiry of the last entry raises nothing either
BEGIN;
:empty
:fill
COMMIT;
:show
SELECT risk_alert.list_remove('pr''s list', '666');
:show
:fill
BEGIN;
:empty
SELECT FROM risk_alert.list_add('pr''s list', '666', expires => now() + interval '1 microsecond');
COMMIT;
:show
SELECT FROM risk_alert.drop_rule('pr', 'blocked'), risk_alert.drop_list('pr''s list');

-- claim: a referenced table whose name another has taken; a change of the rules does not hide that
ALTER TABLE pr_card RENAME TO pr_card_old;
CREATE TABLE pr_card (LIKE pr_card_old INCLUDING ALL);
SELECT FROM risk_alert.alter_stream('pr', suppress => '2 hours');
SELECT state, cause, remedy FROM risk_alert.protection WHERE stream = 'pr';

-- claim: a cause can be accepted, and that can be taken back
SELECT risk_alert.accept_cause('pr', 'table_name', 'c');
:show
SELECT level, name, object, remediation FROM risk_alert.check_setup() WHERE name = 'table_name' AND object = 'pr.c';
SELECT risk_alert.accept_cause('pr', 'table_name', 'c', accepted => false);
:show
SELECT risk_alert.accept_cause('pr', 'table_name');
SELECT risk_alert.accept_cause('pr', 'trigger');
DROP TABLE pr_card;
:show

-- claim: a challenge that the application can read is no cause
ALTER TABLE pr ADD risk_decision text;
SELECT FROM risk_alert.alter_screen('pr', decision_column => 'risk_decision');
SELECT FROM risk_alert.create_rule('pr', 'second_factor', 'amount > 30', decision => 'challenge');
INSERT INTO pr (card, amount) VALUES (3, 50) RETURNING risk_decision;
:show

-- claim: a challenge that review can hide, by points or by a decision of at least its priority
SELECT FROM risk_alert.create_rule('pr', 'large', 'amount > 100', points => 30);
:show
SELECT FROM risk_alert.create_rule('pr', 'larger', 'amount > 200', points => 30);
:show
SELECT FROM risk_alert.alter_rule('pr', 'second_factor', priority => 1);
:show
SELECT FROM risk_alert.alter_rule('pr', 'larger', decision => 'review', priority => 1);
:show
:remedy
:show

-- claim: a wait that has ended before each of many events arrives, but not before a few
SELECT FROM risk_alert.create_rule('pr', 'unconfirmed', 'amount < 0', wait => '10 minutes');
INSERT INTO pr (card, at) SELECT g, now() - interval '2 hours' FROM generate_series(1, 10) g;
:show
INSERT INTO pr (card, at) SELECT g, now() - interval '2 hours' FROM generate_series(1, 10) g;
:show
:remedy
INSERT INTO pr (card, at) VALUES (1, now() - interval '2 hours');
:show

-- claim: a watched table whose name another has taken; the remedy moves rules and screen to that one
SELECT count(risk_alert.drop_rule('pr', r)) FROM unnest('{second_factor,larger}'::text[]) r;
ALTER TABLE pr RENAME TO pr_archive;
CREATE TABLE pr (LIKE pr_archive INCLUDING ALL);
:show
:remedy
:show
\set VERBOSITY terse
INSERT INTO pr (card, amount) VALUES (1, 5000);
\set VERBOSITY default

-- claim: rows that such a table got before the remedy are reported until they are rescanned
ALTER TABLE pr RENAME TO pr_before;
CREATE TABLE pr (LIKE pr_before INCLUDING ALL);
INSERT INTO pr (card, amount) VALUES (7, 5000);
:remedy
:show
:remedy
:show
DROP TABLE pr_before;

-- claim: a watched table that is gone
SELECT FROM risk_alert.drain();
DROP TABLE pr;
:show
:remedy

DROP TABLE pr_archive, pr_rate, pr_card_old, pr_listed;

CREATE TABLE pr_login (id serial PRIMARY KEY, card int, at timestamptz DEFAULT now());
CREATE TABLE pr_limit (id serial PRIMARY KEY, card int, most numeric, since timestamptz);
INSERT INTO pr_limit (card, most, since) VALUES (1, 100, '2020-01-01'), (1, 200, '2999-01-01');
CREATE TABLE pr (id serial PRIMARY KEY, card int, amount numeric, note text, at timestamptz DEFAULT now());
SELECT FROM risk_alert.watch('pr', 'at');
SELECT FROM risk_alert.watch('pr_login', 'at');
SELECT FROM risk_alert.create_reference('pr', 'l', 'pr_limit', 'l.card = event.card', valid_from => 'since');
SELECT FROM risk_alert.create_feature('pr', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
SELECT FROM risk_alert.create_feature('pr', 'logins', source => 'pr_login', entity => 'card', aggregate => 'count(*)',
                                      within => '1 day');
SELECT FROM risk_alert.create_rule('pr', 'over_limit', 'spent > l.most AND logins < 5 AND card > 0', decision => 'deny');
SELECT FROM risk_alert.create_rule('pr', 'trial', 'note = ''card''', status => 'shadow');

-- claim: valid_from that is raised in place, with a surrogate key and no feature; a future row may be postponed
UPDATE pr_limit SET most = most + 1;
UPDATE pr_limit SET since = '3000-01-01' WHERE since > now();
:show
UPDATE pr_limit SET since = now() WHERE since < now();
:show
:remedy
:show

-- claim: a column whose name another has taken, but neither a mere rename nor a column that only a shadow rule reads
ALTER TABLE pr RENAME note TO note_old;
ALTER TABLE pr ADD note text;
ALTER TABLE pr RENAME card TO card_old;
:show
ALTER TABLE pr ADD card bigint;
:show
SELECT remedy FROM risk_alert.protection WHERE stream = 'pr';
SET ROLE risk_alert_monitor;
SELECT remedy FROM risk_alert.protection WHERE stream = 'pr';
RESET ROLE;
BEGIN;
SELECT risk_alert.accept_cause('pr', 'column_name', 'card');
SELECT state FROM risk_alert.protection WHERE stream = 'pr';
ROLLBACK;

-- claim: the same in a source and in a referenced table; after the remedies, the new columns are read
ALTER TABLE pr_login RENAME card TO card_old;
ALTER TABLE pr_login ADD card bigint;
:remedy
:show
:remedy
ALTER TABLE pr_limit RENAME most TO most_old;
ALTER TABLE pr_limit ADD most numeric DEFAULT 10;
:show
:remedy
:show
SELECT decision, features FROM risk_alert.risk_assess('pr', '{"card": 1, "amount": 50}');

-- claim: an inheritance child that is no longer watched
CREATE TABLE pr_child (LIKE pr INCLUDING ALL);
SELECT FROM risk_alert.watch('pr_child', 'at');
ALTER TABLE pr_child INHERIT pr;
SELECT FROM risk_alert.unwatch('pr_child');
:show
BEGIN;
SELECT risk_alert.accept_cause('pr', 'inheritance', 'public.pr_child');
SELECT state FROM risk_alert.protection WHERE stream = 'pr';
ROLLBACK;
:remedy
:show

-- claim: an event that the worker has skipped counts for a minute, unless the stream has no active rule
INSERT INTO pr (card, at) VALUES (1, NULL);
INSERT INTO pr_login (card, at) VALUES (1, NULL);
:show
SELECT state FROM risk_alert.protection WHERE stream = 'pr_login';
UPDATE risk_alert.stream_stat SET skipped_at = skipped_at - interval '1 minute';
INSERT INTO pr (card) VALUES (1);
:show

-- claim: the remedy for a dropped referenced table is alter_reference()
DROP TABLE pr_limit CASCADE;
CREATE TABLE pr_limit (card bigint PRIMARY KEY, most numeric);
SELECT state, remedy FROM risk_alert.protection WHERE stream = 'pr';
:remedy
:show

-- claim: a source that is off degrades its reader, and is not told to unwatch while it is a source
ALTER TABLE pr_login RENAME TO pr_login_old;
CREATE TABLE pr_login (LIKE pr_login_old INCLUDING ALL);
:show
SELECT state, remedy FROM risk_alert.protection WHERE stream = 'pr_login';
SELECT risk_alert.export_rules('pr') AS script \gset
SELECT FROM risk_alert.drop_rule('pr', 'over_limit'), risk_alert.drop_feature('pr', 'logins');
SELECT remedy FROM risk_alert.protection WHERE stream = 'pr_login' \gexec
\o /dev/null
SELECT risk_alert.import_rules('pr', :'script', overwrite => true);
\o
INSERT INTO pr_login (card) VALUES (1);
:show
SELECT features -> 'logins' FROM risk_alert.risk_assess('pr', '{"card": 1, "amount": 50}');

-- claim: a stream that never had an active rule raises nothing; one that has lost its last is off, but not its readers
\set causes 'SELECT stream, state, cause FROM risk_alert.protection WHERE stream IN (''pr'', ''pr_login'') ORDER BY 1;'
SELECT FROM risk_alert.create_rule('pr_login', 'odd', 'card < 0', status => 'shadow');
:causes
SELECT FROM risk_alert.alter_rule('pr_login', 'odd', status => 'active');
SELECT FROM risk_alert.alter_rule('pr_login', 'odd', status => 'draft');
:causes
SELECT level, description FROM risk_alert.check_setup() WHERE name = 'rules' AND object = 'pr_login';

-- claim: accepting that does not cover the next loss; the remedy restores the rule
SELECT risk_alert.accept_cause('pr_login', 'rules');
:causes
SELECT FROM risk_alert.alter_rule('pr_login', 'odd', status => 'active');
SELECT FROM risk_alert.drop_rule('pr_login', 'odd');
:causes
SELECT remedy FROM risk_alert.protection WHERE stream = 'pr_login' \gexec
:causes

-- claim: a rule that applies to no entity does not count as active
SELECT FROM risk_alert.alter_rule('pr_login', 'odd', rollout => 0);
:causes

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('pr'), risk_alert.unwatch('pr_login');
DROP TABLE pr, pr_child, pr_limit, pr_login, pr_login_old;
DELETE FROM risk_alert.renamed_column WHERE stream IN ('pr', 'pr_login');
DELETE FROM risk_alert.renamed_member WHERE object = 'public.pr_limit';
DROP FUNCTION pr_odd;
DELETE FROM risk_alert.alert WHERE stream = 'pr';
DELETE FROM risk_alert.refused_event WHERE stream = 'pr';
DELETE FROM risk_alert.list_past WHERE list = 'pr''s list';
