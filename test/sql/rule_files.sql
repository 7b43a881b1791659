--
-- A stream in one file: written by hand, exported, planned, and kept from undoing unseen changes.
--
\set SHOW_CONTEXT never
\pset tuples_only on
\pset format unaligned
SET search_path = public, risk_alert;
CREATE TABLE rf (id int PRIMARY KEY, card int, amount numeric, status text DEFAULT 'new', decision text, at timestamptz DEFAULT now());
CREATE TABLE rf_cards (card int PRIMARY KEY, most numeric);
INSERT INTO rf SELECT n, n % 2, 100 * n, 'sent', NULL, now() - interval '1 hour' + n * interval '1 minute' FROM generate_series(1, 6) n;
SELECT $${
    "event_time": "at", "amount": "amount", "paid": "status='sent'", "void": "status IN ('failed','lost')",
    "screen": {"decision_column": "decision", "timeout": "20 seconds"},
    "references": [{"name": "c", "table": "rf_cards", "match": "c.card=event.card"}],
    "features": [{"name": "recent", "entity": "card", "aggregate": "sum(amount) FILTER (WHERE amount>1)", "within": "90 minutes"}],
    "limits": [{"name": "daily", "entity": "card", "amount": "amount", "within": "1 day", "maximum": "coalesce(c.most,1000)"}],
    "rules": [{"name": "large", "condition": "amount>450", "decision": "review"},
              {"name": "listed", "condition": "in_list('rf_bad', card::text)", "status": "draft"}]}$$ AS file \gset

-- A plan for a bare table changes nothing.  Row 5 is large, and row 6 brings its card to 1,200.
SELECT action, description FROM plan_rules('rf', :'file');
SELECT count(*) FROM streams WHERE stream = 'rf';

-- The import sets up everything, a second one changes nothing, and the export is what was typed
CREATE INDEX ON rf (card, at);
SELECT create_list('rf_bad');
SELECT import_rules('rf', :'file');
SELECT import_rules('rf', :'file');
SELECT export_rules('rf') AS exported \gset
\echo :exported
:exported
SELECT action, description FROM plan_rules('rf', :'exported');
INSERT INTO rf (id, card, amount) VALUES (7, 1, 200), (8, 2, 500), (9, 3, 10) RETURNING id, decision;

-- The limit follows an edited life cycle
SELECT import_rules('rf', replace(:'file', $$('failed','lost')$$, $$('failed')$$));
INSERT INTO rf (id, card, amount, status) VALUES (10, 4, 400, 'lost'), (11, 4, 400, 'lost'), (12, 4, 400, 'lost') RETURNING id, decision;
SELECT * FROM rule_set_diff('rf', 1, 2);

-- A change by hand is not undone, unless the file has it too, or says so
SELECT alter_limit('rf', 'daily', maximum => 300);
SELECT alter_screen('rf', on_failure => 'closed') IS NOT NULL;
SELECT * FROM rule_set_diff('rf', 2, 4);
SELECT import_rules('rf', :'file');
SELECT action, kind, name FROM plan_rules('rf', :'file');
SELECT import_rules('rf', jsonb_set(jsonb_set(:'file', '{limits,0,maximum}', '300'), '{screen,on_failure}', '"closed"'));
SELECT import_rules('rf', :'file');

-- Nor is a change that the same role has made through an export
BEGIN;
SELECT import_rules('rf', jsonb_set(stream_rules('rf'), '{limits,0,maximum}', '200'));
SELECT import_rules('rf', :'file');
ROLLBACK;

-- A hand-written file does not drop a limit, the life cycle or the screen by leaving them out; an edited export does
SELECT import_rules('rf', :'file'::jsonb - 'limits');
SELECT import_rules('rf', :'file'::jsonb - 'void');
BEGIN;
SELECT import_rules('rf', stream_rules('rf') - 'limits');
SELECT count(*) FROM limits WHERE stream = 'rf';
ROLLBACK;

-- Two roles edit the same export, and one restores a version over the other's change
CREATE ROLE regress_rf_ann IN ROLE risk_alert_admin;
GRANT SELECT, TRIGGER ON rf, rf_cards TO regress_rf_ann;
SELECT stream_rules('rf') AS base \gset
SET ROLE regress_rf_ann;
SELECT import_rules('rf', :'base'::jsonb || '{"deny_at": 90}');
SELECT import_rules('rf', :'base'::jsonb || '{"deny_at": 95}');
SELECT count(*) FROM plan_rules('rf', :'base'::jsonb);
RESET ROLE;
SELECT import_rules('rf', :'base'::jsonb || '{"review_at": 40}');
SELECT restore_rule_set('rf', 6);
SELECT restore_rule_set('rf', 6, seen => 7);
SELECT restore_rule_set('rf', 6, seen => 8);

-- An approved import keeps its spelling
SET ROLE regress_rf_ann;
SELECT propose_changes('rf', format('SELECT risk_alert.import_rules(%L, %L)', 'rf',
                                    jsonb_set(stream_rules('rf'), '{limits,0,filter}', '"amount>5"'))) AS proposal \gset
RESET ROLE;
SELECT * FROM proposal_diff(:proposal) WHERE attribute <> 'owner';
UPDATE risk_alert.proposal SET proposed_login = 'regress_rf_ann' WHERE proposal_id = :proposal;
SELECT approve_changes(:proposal);
SELECT stream_rules('rf') #>> '{limits,0,filter}';

-- A rename reaches the arguments, and a constant that depends on the session is not exported as it was typed
ALTER TABLE rf RENAME amount TO cents;
SET timezone = 'Asia/Tokyo';
SELECT create_rule('rf', 'early', $$at < '2020-01-01'$$);
RESET timezone;
SELECT stream_rules('rf') -> 'limits', stream_rules('rf') #>> '{rules,0,condition}';

-- Files as people save them, and with their mistakes
SELECT import_rules('rf', U&'\FEFF' || replace(export_rules('rf'), E'\n', E'\r\n')) = version FROM streams WHERE stream = 'rf';
SELECT import_rules('rf', '{"limits": [], "rules": [], "limits": []}');
SELECT import_rules('rf', '{}');
SELECT import_rules('rf', '{"event_time": "at", "limits": [{"name": "x", "entity": "card", "within": "1 day", "maximun": 5}]}');
SELECT import_rules('rf', jsonb_set(stream_rules('rf'), '{limits,0,maximum}', '"nothing"'));
SELECT import_rules('rf_absent', '{"event_time": "at"}');

-- A count leaves out refunds, and only a paid refund makes room
CREATE TABLE rf_refunds (LIKE rf INCLUDING ALL);
SELECT import_rules('rf_refunds', $${"event_time": "at", "amount": "cents", "paid": "status = 'sent'", "limits": [
    {"name": "two", "entity": "card", "within": "1 day", "maximum": 2},
    {"name": "net", "entity": "card", "amount": "cents", "within": "1 day", "maximum": 100, "refunds": true},
    {"name": "gross", "entity": "card", "amount": "cents", "within": "1 day", "maximum": 100, "filter": "cents <> 0"}]}$$);
INSERT INTO rf_refunds (id, card, cents, status) VALUES (1, 1, 60, 'sent'), (2, 1, -10, 'sent'), (3, 1, 20, 'sent'), (4, 1, -30, 'new');
SELECT name, limit_left(stream, name, '{"card": 1}') FROM limits WHERE stream = 'rf_refunds' ORDER BY 1;

-- Voiding a paid refund raises an alert, unlike voiding an open one
SELECT FROM set_lifecycle('rf_refunds', paid => $$status = 'sent'$$, void => $$status = 'failed'$$);
UPDATE rf_refunds SET status = 'failed' WHERE id IN (2, 4);
SELECT FROM drain();
SELECT event_key, reasons FROM alerts WHERE stream = 'rf_refunds';

-- One transaction can import twice, as a tool does that runs all pending migrations at once
BEGIN;
SELECT FROM import_rules('rf_refunds', jsonb_set(stream_rules('rf_refunds') - 'based_on', '{limits,0,maximum}', '110'));
SELECT FROM import_rules('rf_refunds', jsonb_set(stream_rules('rf_refunds') - 'based_on', '{limits,0,maximum}', '120'));
COMMIT;

-- A file needs units, and does not end overrides by accident
SELECT import_rules('rf_refunds', jsonb_set(stream_rules('rf_refunds'), '{limits,0,within}', '"24"'));
BEGIN;
SELECT FROM override_limit('rf_refunds', 'gross', '{"card": 1}', 5, now() + interval '1 day', 'stolen');
SELECT import_rules('rf_refunds', jsonb_set(stream_rules('rf_refunds'), '{limits,0,entity}', '"id"'));
ROLLBACK;

-- A limit's event time does not get the session's local time as its default, neither before nor afterwards
CREATE TABLE rf_local (id int PRIMARY KEY, at timestamp DEFAULT now(), seen timestamp);
CREATE INDEX ON rf_local (id, at);
\set file '{"event_time": "at", "limits": [{"name": "x", "entity": "id", "within": "1 day", "maximum": 5}]}'
SELECT FROM import_rules('rf_local', :'file');
ALTER TABLE rf_local ALTER at SET DEFAULT timezone('UTC', now()), ALTER seen SET DEFAULT now();
SELECT FROM import_rules('rf_local', :'file');
ALTER TABLE rf_local ALTER at SET DEFAULT CURRENT_TIMESTAMP(6);
SELECT FROM unwatch('rf_local', force => true);
DROP TABLE rf_local;

-- An export has the filter of a feature once, however it was typed
SET timezone = 'Asia/Tokyo';
SELECT create_feature('rf_refunds', 'f1', 'card', $$max(greatest(at, '2020-01-01')) FILTER (WHERE cents>1)$$, '1 day'),
       create_feature('rf_refunds', 'f2', 'card', $$sum(cents) FILTER (WHERE at>'2020-01-01')$$, '1 day');
RESET timezone;
SELECT create_feature('rf_refunds', n, 'card', 'sum(cents) FILTER (WHERE cents>1)', '1 day') FROM unnest('{f3,f4}'::text[]) n;
SELECT alter_feature('rf_refunds', 'f3', filter => 'cents>1'), alter_feature('rf_refunds', 'f4', aggregate => 'sum(cents)');
SELECT f ->> 'aggregate', f ->> 'filter' FROM jsonb_array_elements(stream_rules('rf_refunds') -> 'features') f;

-- The rule of warn_at replaces no other
SELECT create_rule('rf_refunds', 'two:warning', 'cents > 1000', decision => 'deny');
SELECT alter_limit('rf_refunds', 'two', warn_at => 0.5);
SELECT import_rules('rf_refunds', jsonb_set(stream_rules('rf_refunds'), '{limits,2,warn_at}', '0.5'));

-- A period is not a column, so a restore does not rename it
ALTER TABLE rf_refunds ADD day int;
SELECT alter_limit('rf_refunds', 'two', since => 'day');
SELECT version AS daily FROM streams WHERE stream = 'rf_refunds' \gset
SELECT alter_limit('rf_refunds', 'two', maximum => 3);
ALTER TABLE rf_refunds RENAME day TO weekday;
SELECT restore_rule_set('rf_refunds', :daily) > :daily;
SELECT since, maximum FROM limits WHERE (stream, name) = ('rf_refunds', 'two');

-- A limit still leaves out the denied rows after their column is renamed, and the screen no longer marks it
ALTER TABLE rf RENAME decision TO verdict;
BEGIN;
SELECT drop_screen('rf');
SELECT add_screen('rf') IS NOT NULL;
SELECT alter_limit('rf', 'daily', maximum => 2000);
SELECT filter LIKE '%verdict%' FROM features WHERE (stream, feature) = ('rf', 'daily');
ROLLBACK;

SELECT unwatch('rf', force => true), unwatch('rf_refunds', force => true), drop_list('rf_bad');
DELETE FROM risk_alert.proposal WHERE stream = 'rf';
DROP TABLE rf, rf_cards, rf_refunds;
DROP ROLE regress_rf_ann;
