--
-- Expressions in a rule's entity and reason
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE SCHEMA alert_text;
SET search_path = alert_text, risk_alert;
CREATE TABLE at_pay (id int PRIMARY KEY, login text, doc jsonb, cents int, shop int, "a-b" int DEFAULT 7,
                     at timestamptz DEFAULT '2025-01-01Z');
CREATE INDEX ON at_pay (shop, at);
CREATE TABLE at_shop (id int PRIMARY KEY, "dayLimit" int, chain text);
INSERT INTO at_shop VALUES (1, 100, 'acme');
SELECT watch('at_pay', 'at');
SELECT create_reference('at_pay', 's', 'at_shop', 's.id = event.shop');
SELECT create_feature('at_pay', 'n', 'shop', 'count(*)', '1 day');
CREATE VIEW at_rules AS SELECT rule, entity, entity_sql, reason FROM rules WHERE stream = 'at_pay' ORDER BY 1;
CREATE VIEW at_alerts AS SELECT lead_rule, entity, events, decision, reason FROM alerts WHERE stream = 'at_pay' ORDER BY event_key::int;

-- claim: one alert for each value of the expression; names in reasons mean what they did
SELECT create_rule('at_pay', 'card', 'cents = 150', entity => $$doc ->> 'card'$$,
                   reason => $${doc ->> 'card'} paid {round(cents / 100.0, 2)} of {s.dayLimit}, {a-b}, {{x}}, {n * 2}{'}' || ''}$$),
       create_rule('at_pay', 'login', 'cents = 2', entity => 'shop, lower(login)', reason => '{"a-b" + 1} at {upper(s.chain)}');
TABLE at_rules;
INSERT INTO at_pay (id, login, doc, cents, shop)
VALUES (1, NULL, '{"card": "c1", "try": 1}', 150, 1), (2, NULL, '{"card": "c1", "try": 2}', 150, 1),
       (3, NULL, '{"card": "c2"}', 150, 1), (4, 'Ann', NULL, 2, 1), (5, 'ANN', NULL, 2, 1);
SELECT drain();
TABLE at_alerts;
SELECT reasons -> 0 ->> 'text' FROM risk_assess('at_pay', '{"cents": 150, "shop": 1, "doc": {"card": "c9"}, "a-b": 1, "at": "2025-01-01Z"}');
SELECT entity FROM alert_queue(stream => 'at_pay', search => 'c2');

-- claim: a snooze covers that value alone
SELECT resolve(alert_id, 'false_positive', snooze => '1 day') FROM alerts WHERE stream = 'at_pay' AND event_key = '4';
INSERT INTO at_pay (id, login, cents, shop) VALUES (6, 'aNN', 2, 1), (7, 'Bob', 2, 1);
SELECT drain();
SELECT entity FROM open_alerts WHERE stream = 'at_pay' AND lead_rule = 'login';

-- claim: forget() finds the value in another spelling, also without its rows
DELETE FROM at_pay WHERE id IN (4, 5, 6);
SELECT sum(removed) > 0 FROM forget('at_pay', 'login', 'Ann');
SELECT event_key, entity FROM alerts WHERE stream = 'at_pay' AND lead_rule = 'login' ORDER BY 1;
SELECT count(*) FROM snoozes WHERE stream = 'at_pay';

-- claim: what the expressions use cannot be dropped, and they follow renames
CREATE FUNCTION mask(text) RETURNS text IMMUTABLE RETURN left($1, 1) || '*';
SELECT alter_rule('at_pay', 'login', entity => 'mask(login)', reason => '{mask(login)} at {upper(s.chain)}');
SELECT alter_rule('at_pay', 'card', reason => '{n + cents}');
\set VERBOSITY terse
DROP FUNCTION mask;
ALTER TABLE at_pay DROP COLUMN doc;
SELECT drop_feature('at_pay', 'n');
SELECT drop_reference('at_pay', 's');
\set VERBOSITY default
ALTER FUNCTION mask RENAME TO initial;
ALTER TABLE at_pay RENAME doc TO payload;
ALTER TABLE at_pay RENAME cents TO "Cents";
TABLE at_rules;

-- claim: they survive an export, and an earlier version can be backtested
CREATE TABLE at_before AS TABLE at_rules;
SELECT export_rules('at_pay') AS exported, version FROM streams WHERE stream = 'at_pay' \gset
SELECT drop_rule('at_pay', 'card'), alter_rule('at_pay', 'login', entity => 'shop', reason => 'x');
SELECT rule, fired FROM backtest('at_pay', version => :version) WHERE rule IS NOT NULL ORDER BY 1;
SELECT risk_alert.import_rules('at_pay', :'exported', overwrite => true);
TABLE at_before EXCEPT TABLE at_rules;

-- claim: an expression that fails changes no decision and loses no alert, in the worker and in a screen
SELECT create_rule('at_pay', 'fails', '"Cents" = 0', decision => 'deny', entity => 'login::int', reason => 'ratio {1 / "Cents"}');
INSERT INTO at_pay (id, login, "Cents") SELECT i, 'x', 0 FROM generate_series(10, 39) i;
SELECT drain();
SELECT entity, decision, reason, count(*) FROM at_alerts WHERE lead_rule = 'fails' GROUP BY 1, 2, 3;
SELECT suspended_at IS NULL FROM rules WHERE stream = 'at_pay' AND rule = 'fails';
CREATE TRIGGER screen BEFORE INSERT ON at_pay FOR EACH ROW EXECUTE FUNCTION screen('', '', 'on_deny=error');
INSERT INTO at_pay (id, login, "Cents") VALUES (40, 'x', 0);
DROP TRIGGER screen ON at_pay;

-- claim: nor does one that can no longer be loaded
BEGIN;
UPDATE rule SET entity_sql = 'gone(login)', reason = 'is {(gone(login))}'
 WHERE name = 'fails' AND stream_id = (SELECT stream_id FROM stream WHERE name = 'at_pay');
SELECT alter_stream('at_pay', suppress => '2 hours');
COMMIT;
INSERT INTO at_pay (id, login, "Cents") VALUES (41, '1', 0);
SELECT drain();
SELECT entity, decision, reason FROM alerts WHERE stream = 'at_pay' AND event_key = '41';
SELECT drop_rule('at_pay', 'fails');

-- claim: mistakes are refused
\set VERBOSITY terse
SELECT alter_rule('at_pay', 'card', reason => '{lower(logn)}');
SELECT alter_rule('at_pay', 'card', reason => '{now() - at}');
SELECT alter_rule('at_pay', 'card', reason => $${lower('x)}$$);
SELECT alter_rule('at_pay', 'card', entity => 'n + 1');
SELECT alter_rule('at_pay', 'card', entity => 'shop, 1 + 1');
SELECT alter_rule('at_pay', 'card', entity => 'ARRAY[shop]');

-- claim: the author of an expression cannot run code or read tables as the rule's owner
CREATE ROLE regress_at_author IN ROLE risk_alert_admin;
GRANT ALL ON SCHEMA alert_text TO regress_at_author;
GRANT SELECT, TRIGGER ON at_pay TO regress_at_author;
SET ROLE regress_at_author;
CREATE FUNCTION mine(text) RETURNS text IMMUTABLE RETURN $1;
SELECT alter_rule('at_pay', 'card', reason => '{mine(login)}');
SELECT alter_rule('at_pay', 'card', entity => 'mine(login)');
SELECT alter_rule('at_pay', 'card', reason => $${table_to_xml('at_shop', true, true, '')}$$);
SELECT alter_rule('at_pay', 'card', entity => 'lower(s.chain)');
SELECT alter_rule('at_pay', 'card', entity => 'initial(login)');
\set VERBOSITY default

-- claim: a pack's entities and reasons have the mapped expressions, unless these may not be used there
SELECT $$ {"features": [], "rules": [{"name": "big", "condition": "amount > 1", "entity": "card",
                                      "reason": "{card}: {amount}, {(amount * 2)}"}]} $$ AS pack \gset
SELECT count(*) FROM install_pack('at_pay', :'pack', $${"card": "payload ->> 'card'", "amount": "\"Cents\" * 0.01"}$$,
                                  prefix => 'p_', backtest => '0');
SELECT count(*) FROM install_pack('at_pay', :'pack', '{"card": "mine(login)", "amount": "Cents"}', prefix => 'q_', backtest => '0');
RESET ROLE;
SELECT * FROM at_rules WHERE rule LIKE '%big';

SELECT risk_alert.drain() AS drained \gset
SELECT unwatch('at_pay');
DELETE FROM alert WHERE stream = 'at_pay';
DELETE FROM refused_event WHERE stream = 'at_pay';
DELETE FROM erasure WHERE stream = 'at_pay';
DROP SCHEMA alert_text CASCADE;
DROP ROLE regress_at_author;
