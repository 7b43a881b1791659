-- hops(): chains of transfers.  tap/features/130_hops.pl compares it with a recursive query.
\set VERBOSITY terse
SET TimeZone = 'UTC';
CREATE TABLE wires (id int PRIMARY KEY, payer text, payee text, amount numeric DEFAULT 100, day date,
                    bank int, risk int, verdict text, skipped text);
SELECT risk_alert.watch('wires', 'day', suppress => '0');
CREATE FUNCTION chain(name text, aggregate text, filter text DEFAULT NULL) RETURNS void LANGUAGE sql
    RETURN risk_alert.create_feature('wires', name, 'payer', aggregate, '20 days', filter, lookup => 'payee');

-- It asks for the index of its entity
SELECT chain('cycle', 'hops(payee, event.payer, 3)');
SELECT count(*) FROM risk_alert.check_setup() c WHERE name = 'index' AND c::text ~ 'CREATE INDEX.*wires.*payer, day';
CREATE INDEX ON wires (payer, day);
SELECT count(*) FROM risk_alert.check_setup() c WHERE name = 'index' AND c::text ~ 'CREATE INDEX.*wires.*payer, day';

-- What is refused
SELECT chain('bad', 'hops(payee)');
SELECT chain('bad', 'hops(*)');
SELECT chain('bad', 'hops(lower(payee), event.payer, 3)');
SELECT chain('bad', 'hops(payee, lower(event.payer), 3)');
SELECT chain('bad', 'hops(payee, payer, 3)');
SELECT chain('bad', 'hops(event.payee, event.payer, 3)');
SELECT chain('bad', 'hops(payer, event.payer, 3)');
SELECT chain('bad', 'hops(bank, event.payer, 3)');
SELECT chain('bad', 'hops(payee, event.bank, 3)');
SELECT chain('bad', 'hops(payee, event.payer, 0)');
SELECT chain('bad', 'hops(payee, event.payer, 11)');
SELECT chain('bad', 'hops(payee, event.payer, bank)');
SELECT chain('bad', 'hops(payee, event.payer, 3, 1000001)');
SELECT chain('bad', 'hops(DISTINCT payee, event.payer, 3)');
SELECT chain('bad', 'hops(payee, event.payer, 3)', 'cycle > 1');
SELECT risk_alert.create_feature('wires', 'bad', 'payer', 'hops(payee, event.payer, 3)', '1 day');
SELECT risk_alert.create_feature('wires', 'bad', 'payer, bank', 'hops(payee, event.payer, 3)', '1 day',
                                 lookup => 'payee, bank');
SELECT risk_alert.create_feature('wires', 'bad', 'payer', 'max(cycle)', '1 day', last => 3);
SELECT risk_alert.alter_feature('wires', 'cycle', last => 3);
SELECT risk_alert.create_feature('wires', 'bad', 'payer', 'hops(payee, event.payer, 3)', '1 day',
                                 lookup => 'payee', delay => '1 day');
SELECT risk_alert.alter_feature('wires', 'cycle', since => 'amount > 1');
SELECT risk_alert.alter_feature('wires', 'cycle', counts => 'all');
SELECT risk_alert.alter_feature('wires', 'cycle', lookup => 'payer');
CREATE TABLE others (LIKE wires INCLUDING ALL);
SELECT risk_alert.watch('others', 'day');
SELECT risk_alert.alter_feature('wires', 'cycle', source => 'others');
SELECT * FROM risk_alert.check_feature('wires', 'cycle');

-- A chain rises strictly in time, within the window, and each of its rows passes the filter
SELECT chain('alike', 'hops(payee, event.payer, 3) FILTER (WHERE bank IS NULL)');
SELECT risk_alert.alter_feature('wires', 'alike', filter => 'amount >= 0.9 * event.amount');
SELECT risk_alert.create_rule('wires', 'circle', 'cycle <= 3', 50, reason => 'back in {cycle}');
INSERT INTO wires (id, payer, payee, amount, day) VALUES
    (1, 'b', 'c', 100, '2026-01-02'), (2, 'c', 'd', 100, '2026-01-03'), (3, 'd', 'a', 100, '2026-01-04'),
    (4, 'c', 'a', 10, '2026-01-05'), (5, 'c', 'e', 100, '2026-01-02'), (6, 'c', NULL, 100, '2026-01-03');
CREATE FUNCTION assess(payer text, payee text, day date) RETURNS jsonb LANGUAGE sql
    RETURN (risk_alert.risk_assess('wires', jsonb_build_object('payer', payer, 'payee', payee, 'day', day,
                                                               'amount', 100))).features;
SELECT *, assess(payer, payee, day::date) FROM (VALUES
    ('a', 'b', '2026-01-04', 'the last row has the time of the event'),
    ('a', 'b', '2026-01-05', 'three rows'),
    ('a', 'b', '2026-01-06', 'a small row makes it shorter'),
    ('a', 'b', '2026-01-21', 'the first row is still in the window'),
    ('a', 'b', '2026-01-22', 'no longer'),
    ('e', 'b', '2026-01-06', 'two rows of one day'),
    ('b', 'b', '2026-01-06', 'no chain of length 0'),
    (NULL, 'b', '2026-01-06', 'NULL is no account'),
    ('a', NULL, '2026-01-06', 'likewise')) v (payer, payee, day, why);

-- The worker sees updates and deletes; a backtest does not see a row that came late
INSERT INTO wires (id, payer, payee, day) VALUES (7, 'a', 'b', '2026-01-06');
SELECT risk_alert.drain();
INSERT INTO wires (id, payer, payee, day) VALUES (8, 'b', 'a', '2026-01-01');
INSERT INTO wires (id, payer, payee, day) VALUES (9, 'a', 'b', '2026-01-06');
SELECT risk_alert.drain();
SELECT event_key, features FROM risk_alert.backtest_events('wires', '2026-01-06');
SELECT event_key, inputs FROM risk_alert.training_data('wires', '{cycle,alike}', 'false', from_time => '2026-01-06');
SELECT condition, holds, "values" FROM risk_alert.explain_event('wires', '9');
DELETE FROM wires WHERE id = 8;
UPDATE wires SET payee = 'z' WHERE id = 4;
INSERT INTO wires (id, payer, payee, day) VALUES (10, 'a', 'b', '2026-01-07');
SELECT risk_alert.drain();
SELECT event_key, entity, reasons -> 0 ->> 'text' AS reason, features FROM risk_alert.alerts
 WHERE stream = 'wires' ORDER BY event_time, alert_id;
SELECT count(*) FROM risk_alert.backtest('wires');
SELECT column_name FROM risk_alert.alerts, risk_alert.alert_row(alert_id) WHERE stream = 'wires' AND event_key = '10' AND used;

-- A rule that waits searches as of the later time
SELECT risk_alert.create_rule('wires', 'returned', 'cycle IS NOT NULL', 50, wait => '5 days');
BEGIN;
INSERT INTO wires (id, payer, payee, day) VALUES (21, 'm', 'n', '2026-01-10'), (22, 'n', 'm', '2026-01-12');
COMMIT;
SELECT risk_alert.drain();
SET client_min_messages = error;
SELECT event_key, wait, rules, features -> 'cycle' AS cycle FROM risk_alert.backtest_events('wires', '2026-01-10');
RESET client_min_messages;
SELECT risk_alert.drop_rule('wires', 'returned');

-- The query for the feature
SELECT risk_alert.feature_sql('wires', 'alike') AS query \gset
\echo :query
SELECT * FROM (:query) q WHERE alike IS NOT NULL ORDER BY id;

-- A search that exceeds its budget gives -1 and fails the rules that read it, which stay in force
SELECT risk_alert.alter_feature('wires', 'cycle', aggregate => 'hops(payee, event.payer, 3, 5)');
INSERT INTO wires (id, payer, payee, day) SELECT i, 'hub', 'x' || i, '2026-02-01' FROM generate_series(11, 15) i;
SELECT assess('x11', 'hub', '2026-02-02') -> 'cycle' AS at_the_budget;
INSERT INTO wires (id, payer, payee, day) VALUES (16, 'hub', 'x16', '2026-02-01');
SELECT assess('x11', 'hub', '2026-02-02') -> 'cycle' AS above_it;
INSERT INTO wires (id, payer, payee, day) SELECT i, 'y', 'hub', '2026-02-02' FROM generate_series(101, 250) i;
SELECT risk_alert.drain();
SELECT errors, last_error FROM risk_alert.stat_rules WHERE stream = 'wires';
SELECT DISTINCT message FROM risk_alert.failed_evaluations WHERE stream = 'wires';
SELECT condition, holds, error FROM risk_alert.explain_event('wires', '101');
SELECT rule, events, fired FROM risk_alert.backtest('wires', '2026-02-02');

-- So does the rule of a model that reads it, and training data leaves the event out
SELECT risk_alert.load_model('wires', 'm', '{"features": ["cycle"], "coef": {"cycle": -9}, "intercept": 0}',
                             points => 100);
INSERT INTO wires (id, payer, payee, day) VALUES (251, 'y', 'hub', '2026-02-02');
SELECT risk_alert.drain();
SELECT rule, message FROM risk_alert.failed_evaluations WHERE stream = 'wires' AND event_key = '251' ORDER BY 1;
SELECT count(*) FROM risk_alert.training_data('wires', '{cycle}', 'false', from_time => '2026-02-02');
SELECT risk_alert.drop_model('wires', 'm');

-- A screen sees the earlier rows of its statement, and on_failure decides if the budget is exceeded
SELECT risk_alert.add_screen('wires', 'risk', 'verdict', on_failure => 'closed', concurrency => 'serial',
                             skipped_column => 'skipped') IS NOT NULL;
INSERT INTO wires (id, payer, payee, day) VALUES
    (301, 'p', 'q', '2026-03-01'), (302, 'q', 'r', '2026-03-02'), (303, 'r', 'p', '2026-03-03'),
    (304, 'y', 'hub', '2026-02-03')
    RETURNING id, risk, verdict, skipped;

-- The version that an UPDATE replaces is no part of a chain
CREATE TRIGGER on_update BEFORE UPDATE ON wires FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('risk', 'verdict');
INSERT INTO wires (id, payer, payee, day) VALUES (305, 's', 't', '2026-03-01');
UPDATE wires SET payer = 't', payee = 's', day = '2026-03-02' WHERE id = 305 RETURNING id, risk, verdict;
DROP TRIGGER on_update ON wires;
SELECT risk_alert.drain();

-- Definitions follow renames, protect their columns, and survive export, import and old versions
SELECT version AS old FROM risk_alert.streams WHERE stream = 'wires' \gset
SELECT count(*) FROM risk_alert.backtest_events('wires', '2026-03-01', version => :old) WHERE features ->> 'cycle' = '2';
SELECT replace(risk_alert.export_rules('wires'), '''wires''', '''others''') AS script \gset
\o /dev/null
:script
\o
ALTER TABLE wires RENAME payer TO "from, 1";
ALTER TABLE wires RENAME payee TO "to ""x"", 2";
ALTER TABLE wires DROP "to ""x"", 2";
BEGIN;
DROP TRIGGER risk_alert_capture ON others;
ALTER TABLE others ALTER payer TYPE varchar(30), ALTER payee TYPE varchar(20);
SELECT risk_alert.alter_stream('others');
COMMIT;
INSERT INTO others (id, payer, payee, day) VALUES (1, 'a', 'b', '2026-01-01'), (2, 'b', 'a', '2026-01-02');
SELECT id, features FROM others o, risk_alert.risk_assess(o) ORDER BY id;
SELECT stream, feature, entity, lookup, aggregate, filter, result_type FROM risk_alert.features
 WHERE stream IN ('wires', 'others') ORDER BY 1, 2;
SELECT risk_alert.alter_feature('wires', 'cycle', within => '30 days');
SELECT features FROM wires w, risk_alert.risk_assess(w) WHERE id = 303;
SELECT risk_alert.feature_sql('wires', 'cycle') AS query \gset
SELECT * FROM (:query) q WHERE id = 303;

-- With approval, a change of a limit needs a second role
CREATE ROLE regress_hops_ann IN ROLE risk_alert_admin;
CREATE ROLE regress_hops_bob IN ROLE risk_alert_admin;
GRANT SELECT, TRIGGER ON others TO regress_hops_ann, regress_hops_bob;
SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION regress_hops_ann;
SELECT risk_alert.alter_feature('others', 'cycle', aggregate => 'hops(payee, event.payer, 3, 1)');
SELECT risk_alert.propose_changes('others',
    $$SELECT risk_alert.alter_feature('others', 'cycle', aggregate => 'hops(payee, event.payer, 2)')$$) AS id \gset
SELECT item, events FROM risk_alert.backtest_proposal(:id);
SET SESSION AUTHORIZATION regress_hops_bob;
SELECT risk_alert.approve_changes(:id) > 0;
RESET SESSION AUTHORIZATION;
RESET risk_alert.require_approval;
SELECT aggregate FROM risk_alert.features WHERE stream = 'others' AND feature = 'cycle';

-- A chain may pass through rows that a policy hides
ALTER TABLE others ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON others USING (id = 2);
SET ROLE regress_hops_ann;
SELECT holds, "values", error FROM risk_alert.explain_event('others', '2');
RESET ROLE;

DELETE FROM risk_alert.proposal;
SELECT risk_alert.unwatch('wires'), risk_alert.unwatch('others');
DROP FUNCTION chain, assess;
DROP TABLE wires, others;
DROP ROLE regress_hops_ann, regress_hops_bob;
