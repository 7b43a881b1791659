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
INSERT INTO pr (card, amount) VALUES (1, 5000);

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

-- claim: so are earlier payments that lose their rate because it is updated in place
UPDATE pr_rate SET since = clock_timestamp() WHERE currency = 'USD';
SELECT FROM risk_alert.drain();
INSERT INTO pr (card, currency) VALUES (1, 'USD');
:show
UPDATE pr_rate SET since = '2020-01-01' WHERE currency = 'USD';
:show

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

-- claim: a challenge that the application cannot read
SELECT FROM risk_alert.create_rule('pr', 'second_factor', 'amount > 30', decision => 'challenge');
:show
:remedy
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
INSERT INTO pr (card, amount) VALUES (1, 5000);

-- claim: a watched table that is gone
SELECT FROM risk_alert.drain();
DROP TABLE pr;
:show
:remedy

DROP TABLE pr_archive, pr_rate, pr_card_old, pr_listed;
DROP FUNCTION pr_odd;
DELETE FROM risk_alert.alert WHERE stream = 'pr';
DELETE FROM risk_alert.refused_event WHERE stream = 'pr';
