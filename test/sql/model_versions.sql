--
-- Versions of models: challengers, comparisons, and models as a part of the rule set
--
\set SHOW_CONTEXT never
CREATE ROLE mv_ann IN ROLE risk_alert_admin;
CREATE ROLE mv_bob IN ROLE risk_alert_admin;
CREATE ROLE mv_cat IN ROLE risk_alert_analyst;
CREATE TABLE mv (id int PRIMARY KEY, at timestamptz DEFAULT '2026-01-01', card int, x int, y int, bad bool);
CREATE INDEX ON mv (card, at);
GRANT SELECT ON mv TO mv_ann, mv_bob;
SELECT risk_alert.watch('mv', event_time => 'at', suppress => '0');
\set by_x '{"features": ["x"], "coef": {"x": 1}, "intercept": 0}'
\set by_y '{"features": ["y"], "coef": {"y": 1}, "intercept": 0}'
CREATE VIEW mv_now AS SELECT score, features,
	(SELECT string_agg(version || ' ' || status, ', ' ORDER BY version) FROM risk_alert.models) AS versions
FROM risk_alert.risk_assess('mv', '{"x": 0, "y": 40}');

-- claim: a version in shadow is scored, without effect
SELECT risk_alert.load_model('mv', 'm', :'by_x', points => 100, status => 'shadow');
TABLE mv_now;
SELECT risk_alert.alter_model('mv', 'm', 1, 'retired');
BEGIN;
SELECT risk_alert.create_rule('mv', 'early', 'm > 0.9');
SELECT risk_alert.load_model('mv', 'm', :'by_y', status => 'shadow');
ROLLBACK;
SELECT risk_alert.alter_model('mv', 'm', 1, 'active');
SELECT risk_alert.load_model('mv', 'm', :'by_y', points => 70, status => 'shadow');
TABLE mv_now;
SELECT margin FROM risk_alert.predict('mv', 'm@2', '{3}');

-- claim: of 3 * 3 pairs of a fraud and another event, x has 5 in order and one tie, and y all.  There are 4 alerts.
INSERT INTO mv (id, at, x, y, bad) SELECT id, '2026-01-01Z'::timestamptz + id * interval '1 hour', x, y, bad
FROM (VALUES (1, 3, 9, true), (2, 2, 3, false), (3, 1, 8, true), (4, 1, 2, false), (5, -1, 7, true), (6, -2, 1, false)) v (id, x, y, bad);
SELECT risk_alert.drain();
SELECT version, status, events, labelled, frauds, round(9 * auc::numeric, 3) AS pairs, 6 * alert_rate AS alerts, "precision"
FROM risk_alert.compare_models('mv', label => 'bad');

-- claim: the view goes by what analysts have found, which is 2 * 2 pairs
SELECT count(risk_alert.resolve(alert_id, CASE WHEN bad THEN 'true_positive' ELSE 'false_positive' END))
FROM risk_alert.alerts JOIN mv ON stream = 'mv' AND event_key = id::text;
SET ROLE mv_cat;
SELECT stream, version, events, labelled, frauds, 4 * auc AS pairs, "precision" FROM risk_alert.model_performance;
RESET ROLE;

-- claim: x stays as it is, and y is -8 in 5 of 100 events at first, then in 30
INSERT INTO mv (id, at, x, y) SELECT n, '2025-01-01Z'::timestamptz + n * interval '1 hour', -1 - n % 20,
	-9 + (n % 100 < CASE WHEN n < 200 THEN 5 ELSE 30 END)::int FROM generate_series(100, 299) n;
SELECT version, round(score_drift::numeric, 4), input_drift FROM risk_alert.compare_models('mv', to_time => '2025-12-01');
SELECT round(25.0 / 101 * (ln(30.5 / 5.5) + ln(95.5 / 70.5)), 4) AS expected;
SELECT version, events, auc, input_drift FROM risk_alert.compare_models('mv', to_time => '2000-01-01');
SELECT risk_alert.drain();

-- claim: the challenger takes over; backtests and restore_rule_set() know the model of an earlier rule set
SELECT version AS before FROM risk_alert.streams WHERE stream = 'mv' \gset
SELECT risk_alert.alter_model('mv', 'm', 2, 'active');
TABLE mv_now;
SELECT kind, attribute, left(old, 8) AS old, left(new, 8) AS new FROM risk_alert.rule_set_diff('mv', :before, :before + 1)
WHERE attribute <> 'owner';
SELECT fired FROM generate_series(:before, :before + 1) v, risk_alert.backtest('mv', version => v) WHERE rule IS NULL;
SELECT risk_alert.restore_rule_set('mv', :before) > 0;
TABLE mv_now;

-- claim: a version that is dropped takes its file with it, which an export has
SELECT risk_alert.export_rules('mv') AS exported \gset
SELECT risk_alert.drop_model('mv', 'm', 1);
SELECT risk_alert.alter_model('mv', 'm', 1, 'shadow');
SELECT risk_alert.alter_model('mv', 'm', 3, 'active');
SELECT risk_alert.drop_model('mv', 'm', 2);
SELECT risk_alert.restore_rule_set('mv', :before);
SELECT fired FROM risk_alert.backtest('mv', version => :before);
SELECT risk_alert.drop_model('mv', 'm');
SELECT (SELECT count(*) FROM risk_alert.model_file) AS files, count(*) AS rules FROM risk_alert.rules WHERE stream = 'mv';
SELECT risk_alert.import_rules('mv', :'exported', overwrite => true);
TABLE mv_now;

-- claim: a challenger needs no approval; an active version does, and so do its features
SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION mv_ann;
SELECT risk_alert.create_feature('mv', 'spent', 'card', 'sum(x)', '1 day');
SELECT risk_alert.load_model('mv', 'm', :'by_x', status => 'shadow');
SELECT risk_alert.alter_model('mv', 'm', 3, 'active');
SELECT risk_alert.load_model('mv', 'm', :'by_y');
SELECT risk_alert.propose_changes('mv', $$
	SELECT risk_alert.load_model('mv', 'm', '{"features": ["spent"], "coef": {"spent": 1}, "intercept": 50}') $$) AS id \gset
SET SESSION AUTHORIZATION mv_bob;
SELECT risk_alert.approve_changes(:id) > 0;
SELECT risk_alert.alter_feature('mv', 'spent', within => '2 days');
RESET SESSION AUTHORIZATION;
RESET risk_alert.require_approval;
TABLE mv_now;
SELECT risk_alert.alter_feature('mv', 'spent', aggregate => 'max(at)');

-- claim: who makes a version active doesn't become its owner, and it keeps working when that is gone
SELECT risk_alert.alter_model('mv', 'm', 3, 'active');
SELECT owner FROM risk_alert.models WHERE status = 'active';
SELECT risk_alert.drop_feature('mv', 'spent');
DROP OWNED BY mv_ann;
DROP ROLE mv_ann;
SELECT * FROM risk_alert.check_setup() WHERE object LIKE 'mv.m%' ORDER BY object \gx
SELECT risk_alert.alter_model('mv', 'm', 3, 'active');
TABLE mv_now;

-- claim: an import keeps the version that had its number; and retired versions follow a column's new name
SELECT risk_alert.drop_model('mv', 'm');
SELECT risk_alert.load_model('mv', 'm', replace(:'by_y', '0', '5'));
SELECT risk_alert.create_rule('mv', 'm', 'm > 0.9 OR x > 100');
SELECT risk_alert.import_rules('mv', :'exported', overwrite => true);
ALTER TABLE mv RENAME y TO z;
SELECT version, status, inputs FROM risk_alert.models ORDER BY 1;

-- claim: lists of inputs are needed like those of rules
SELECT risk_alert.load_model('mv', 'm', :'by_x', inputs => ARRAY[$$in_list('mv', card)$$]);
SELECT risk_alert.create_list('mv');
SELECT risk_alert.load_model('mv', 'm', :'by_x', inputs => ARRAY[$$in_list('mv', card)$$]);
SELECT risk_alert.drop_list('mv');
SELECT lists FROM risk_alert_internal._current_rule_set('mv');

-- claim: a failing version suspends no rule; those that 0.3 has suspended for it run again with the next one
SELECT risk_alert.load_model('mv', 'm', :'by_x', inputs => '{1 / x}');
SELECT risk_alert.drop_list('mv');
SELECT risk_alert.create_rule('mv', 'sure', 'm > 0.9');
INSERT INTO mv (id, x) SELECT n, 0 FROM generate_series(1000, 1200) n;
SELECT risk_alert.drain();
SELECT count(suspended_at) FROM risk_alert.rules WHERE stream = 'mv';
UPDATE risk_alert.rule SET suspended_at = now(), suspended_for = 'division by zero' WHERE name IN ('m', 'sure');
SELECT risk_alert.alter_model('mv', 'm', 1, 'active');
SELECT count(suspended_at) FROM risk_alert.rules WHERE stream = 'mv';

-- claim: also when the next one comes with a whole rule set
SELECT version AS good FROM risk_alert.streams WHERE stream = 'mv' \gset
SELECT risk_alert.load_model('mv', 'm', :'by_x', inputs => '{1 / x}') AS failing \gset
UPDATE risk_alert.rule SET suspended_at = now(), suspended_for = 'division by zero' WHERE name IN ('m', 'sure');
SELECT count(suspended_at) FROM risk_alert.rules WHERE stream = 'mv';
SELECT risk_alert.restore_rule_set('mv', :good) > 0;
SELECT count(suspended_at) FROM risk_alert.rules WHERE stream = 'mv';

-- claim: a model's own rule can't do without the model, whose points it would get in full
SELECT risk_alert.alter_rule('mv', 'm', condition => 'x < 0');
BEGIN;
SELECT risk_alert.alter_rule('mv', 'm', condition => 'm > 0 AND (x < 0)');
ROLLBACK;

-- claim: the file of a proposal goes when that is rejected
SELECT count(*) AS files FROM risk_alert.model_file \gset
SELECT risk_alert.propose_changes('mv', $$
	SELECT risk_alert.load_model('mv', 'm', '{"features": ["x"], "coef": {"x": 1}, "intercept": 77}') $$) AS id \gset
SELECT count(*) - :files AS more FROM risk_alert.model_file;
SELECT risk_alert.reject_changes(:id);
SELECT count(*) - :files AS more FROM risk_alert.model_file;

-- claim: names in the file are matched as they are written
BEGIN;
ALTER TABLE mv ADD "X" int, ADD "the sum" int;
SELECT risk_alert.load_model('mv', 'written', points => 100, definition =>
	'{"features": ["X", "the sum"], "coef": {"X": 1, "the sum": 1}, "intercept": -5}');
SELECT inputs FROM risk_alert.models WHERE model = 'written';
SELECT features -> 'written' AS one_half FROM risk_alert.risk_assess('mv', '{"x": -100, "X": 2, "the sum": 3}');
ROLLBACK;

DROP VIEW mv_now;
DROP TABLE mv;
SELECT count(*) FROM risk_alert.model_performance;
SELECT risk_alert.unwatch('mv');
SELECT count(*) FROM risk_alert.model_file;
DELETE FROM risk_alert.alert WHERE stream = 'mv';
DELETE FROM risk_alert.proposal WHERE stream = 'mv';
DROP ROLE mv_bob, mv_cat;
