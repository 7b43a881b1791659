--
-- Models that were trained elsewhere: two trees, whose answers are worked out here by hand.
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
CREATE SCHEMA mo;
SET search_path = mo;
CREATE TABLE pay (id int PRIMARY KEY, at timestamptz NOT NULL, card int, amount numeric(10,2), abroad bool);
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', event_time => 'at');
SELECT risk_alert.create_feature('pay', 'n_1h', 'card', 'count(*)', '1 hour');

-- The first tree: amount < 100 gives -1, else 1 if there are fewer than 3 payments, else 2.  The second: abroad
-- gives 0.5, else -0.5.  Missing amounts go right, missing "abroad" left.
CREATE FUNCTION file(objective text DEFAULT 'binary:logistic', first_child int DEFAULT 1, split_type int DEFAULT 0) RETURNS jsonb
LANGUAGE sql AS $$ SELECT format('{"version": [1, 7, 4], "learner": {
	"feature_names": ["amount", "n_1h", "abroad"],
	"learner_model_param": {"base_score": "5E-1", "num_class": "0", "num_feature": "3"},
	"objective": {"name": "%s"},
	"gradient_booster": {"name": "gbtree", "model": {"trees": [
		{"left_children": [%s, -1, 3, -1, -1], "right_children": [2, -1, 4, -1, -1], "split_indices": [0, 0, 1, 0, 0],
		 "split_conditions": [100, -1, 3, 1, 2], "sum_hessian": [10, 6, 4, 2, 2], "default_left": [0, 0, 0, 0, 0],
		 "split_type": [%s, 0, 0, 0, 0]},
		{"left_children": [1, -1, -1], "right_children": [2, -1, -1], "split_indices": [2, 0, 0],
		 "split_conditions": [0.5, -0.5, 0.5], "sum_hessian": [10, 5, 5], "default_left": [1, 0, 0], "split_type": [0, 0, 0]}]}}}}',
	objective, first_child, split_type)::jsonb $$;

SELECT risk_alert.load_model('pay', 'fraud', file(), points => 80);
SELECT model, version, format, inputs FROM risk_alert.models;
SELECT rule, condition, points, status FROM risk_alert.rules;

-- claim: these are the trees' leaves, added
SELECT i, p.margin, round(p.probability::numeric, 6) AS probability, round((1 / (1 + exp(-p.margin)))::numeric, 6) AS expected
FROM (VALUES ('{99.99, 1, 0}'::real[]), ('{100, 2, 1}'), ('{100, 3, 1}'), ('{NULL, 3, NULL}'), ('{NULL, NULL, NULL}')) x (i),
	risk_alert.predict('pay', 'fraud', i) p;
SELECT * FROM risk_alert.predict('pay', 'fraud', '{1, 2}');
SELECT * FROM risk_alert.predict('pay', 'fraud', '{1, 2, Infinity}');
SELECT * FROM risk_alert.predict('pay', 'nobody', '{1, 2, 3}');

-- claim: the probability times the points is the score, and the reason names what has contributed
INSERT INTO pay SELECT g, '2026-01-01Z'::timestamptz + g * interval '1 min', 1, 50, false FROM generate_series(1, 3) g;
SELECT score, reasons, features FROM risk_alert.risk_assess('pay', '{"card": 1, "at": "2026-01-01 00:10Z", "amount": 200, "abroad": true}');
SELECT round(80 / (1 + exp(-2.5))) AS expected;
SELECT score, reasons FROM risk_alert.risk_assess('pay', '{"card": 2, "at": "2026-01-01 00:10Z", "amount": 5, "abroad": false}');

SELECT risk_alert.drain();
SELECT part, condition, (SELECT jsonb_object_agg(key, round(value::numeric, 4)) FROM jsonb_each("values")) AS "values"
FROM risk_alert.explain_event('pay', '3');

-- claim: other conditions use its name, and expressions can be inputs
SELECT risk_alert.create_rule('pay', 'sure', 'fraud > 0.9 AND amount > 150', 10, reason => 'as likely as {fraud}');
SELECT score, reasons -> 1 AS reason FROM risk_alert.risk_assess('pay', '{"card": 1, "at": "2026-01-01 00:10Z", "amount": 200, "abroad": true}');
SELECT risk_alert.load_model('pay', 'fraud', file(), inputs => '{amount / 2, n_1h, amount > 10}', points => 100);
SELECT version, status, inputs FROM risk_alert.models ORDER BY 1;
SELECT rule, points, status FROM risk_alert.rules ORDER BY 1;

-- claim: it follows a column that is renamed, and protects what it needs
ALTER TABLE pay RENAME amount TO money;
SELECT inputs FROM risk_alert.models WHERE version = 2;
ALTER TABLE pay DROP COLUMN money;
SELECT risk_alert.drop_feature('pay', 'n_1h');
SELECT risk_alert.drop_model('pay', 'fraud');
SELECT risk_alert.create_feature('pay', 'fraud', 'card', 'count(*)', '1 hour');
SELECT risk_alert.load_model('pay', 'n_1h', file());

-- claim: what we would score wrongly is refused
SELECT risk_alert.load_model('pay', 'other', file('multi:softprob'));
SELECT risk_alert.load_model('pay', 'other', file(first_child => 2));
SELECT risk_alert.load_model('pay', 'other', file(first_child => 0));
SELECT risk_alert.load_model('pay', 'other', file(first_child => 5));
SELECT risk_alert.load_model('pay', 'other', file(split_type => 1));
SELECT risk_alert.load_model('pay', 'other', '[]');
SELECT risk_alert.load_model('pay', 'other', '');
SELECT risk_alert.load_model('pay', 'other', '/srv/model.json');
SELECT risk_alert.load_model('pay', 'other', left(file()::text, 300));
SELECT risk_alert.load_model('pay', 'other', repeat('{"a":', 1000000));
SELECT risk_alert.load_model('pay', 'other', repeat(repeat(' ', 1000), 68000));
SELECT risk_alert.load_model('pay', 'other', '{L\000\000'::bytea);
SELECT risk_alert.load_model('pay', 'other', '\x800495'::bytea);
SELECT risk_alert.load_model('pay', 'other', file(), 'lightgbm');
SELECT risk_alert.load_model('pay', 'other', file(), 'onnx');
SELECT risk_alert.load_model('pay', 'other', jsonb_set(file(), '{learner,attributes}', '{"best_iteration": "0"}'));
SELECT risk_alert.load_model('pay', 'sure', file(), inputs => '{1, 2, 3}', points => 10);
SELECT risk_alert.load_model('pay', 'other', file(), inputs => '{money}');
SELECT risk_alert.load_model('pay', 'other', file(), inputs => ARRAY['money', NULL, 'card']);
SELECT risk_alert.load_model('pay', 'other', file(), inputs => '{money, fraud, card}');

-- claim: whatever one value of a file is replaced by, the file is refused, or loaded and used
CREATE FUNCTION places(part jsonb, place text[] DEFAULT '{}') RETURNS SETOF text[] LANGUAGE sql AS $$
	SELECT place WHERE place <> '{}'
	UNION ALL SELECT mo.places(value, place || key) FROM jsonb_each(CASE WHEN jsonb_typeof(part) = 'object' THEN part ELSE '{}' END)
	UNION ALL SELECT mo.places(value, place || (i - 1)::text)
	FROM jsonb_array_elements(CASE WHEN jsonb_typeof(part) = 'array' THEN part ELSE '[]' END) WITH ORDINALITY x (value, i)
$$;
DO $$
DECLARE
	place text[];
	other jsonb;
BEGIN
	FOR place, other IN SELECT p, o FROM mo.places(mo.file()) p, jsonb_array_elements(
		'[null, -1, 2, 3.5, 1e300, 4294967295, "x", "1e999", [], {}, true]') o WHERE p[2] IS DISTINCT FROM 'feature_names' LOOP
		BEGIN
			PERFORM risk_alert.load_model('pay', 'damaged', jsonb_set(mo.file(), place, other), inputs => '{1, 2, 3}');
			PERFORM risk_alert.predict('pay', 'damaged', '{1, 2, 3}');
		EXCEPTION WHEN invalid_parameter_value OR feature_not_supported THEN
			NULL;
		END;
	END LOOP;
	PERFORM risk_alert.drop_model('pay', 'damaged');
END $$;

-- claim: logistic regression, where a missing input stands for its usual value
SELECT risk_alert.load_model('pay', 'plain', '{"features": ["money", "n_1h"], "coef": {"money": 0.01, "n_1h": 2},
	"impute": {"money": 40, "n_1h": 1}, "intercept": -3}', 'logistic');
SELECT i, p.margin FROM (VALUES ('{100, 2}'::float8[]), ('{NULL, 2}'), ('{NULL, NULL}')) x (i), risk_alert.predict('pay', 'plain', i) p;
SELECT risk_alert.predict('pay', 'plain', '{1.7e308, 1.7e308}');
SELECT risk_alert.drop_model('pay', 'plain');

-- claim: an input that is infinite or fails makes the model's rules fail, and on_failure decides; NaN is missing
CREATE TABLE odd (id int PRIMARY KEY, at timestamptz DEFAULT now(), x numeric, decision text);
SELECT risk_alert.watch('odd', event_time => 'at');
SELECT risk_alert.load_model('odd', 'm', file(), inputs => '{x, 1000 / x, true}');
SELECT risk_alert.create_rule('odd', 'high', 'm > 0.9', 100);
SELECT risk_alert.add_screen('odd', decision_column => 'decision', on_failure => 'review');
INSERT INTO odd (id, x) VALUES (1, 1), (2, 'Infinity'), (3, 200), (4, 0), (5, 'NaN'), (6, 1e39) RETURNING id, decision;
SELECT risk_alert.drop_screen('odd');
INSERT INTO odd (id, x) SELECT 10 + id, x FROM odd;
SELECT risk_alert.drain();
SELECT event_key, reason FROM risk_alert.alerts WHERE stream = 'odd' ORDER BY event_key::int;
SELECT evaluated, fired, errors, last_error FROM risk_alert.stat_rules WHERE stream = 'odd';
SELECT rule, part, error FROM risk_alert.explain_event('odd', '4');
SELECT events, errors FROM risk_alert.compare_models('odd');
SELECT risk_alert.drop_rule('odd', 'high');

-- claim: a numeric becomes the double that the server's cast gives
SELECT risk_alert.load_model('odd', 'm', file(), inputs => '{x, -x, 0}');
INSERT INTO odd (id, x) SELECT n, round(hashint8extended(n, 0) / 7.0000000000000000000000001 / 10::numeric ^ (n % 31), n % 29)
FROM generate_series(100, 20099) n;
SELECT count(*) FROM risk_alert.backtest_models('odd') JOIN odd ON event_key = id::text
WHERE id >= 100 AND inputs = ARRAY[x, -x, 0]::float8[];
SELECT risk_alert.unwatch('odd');

-- claim: inputs take the right to read their columns
CREATE ROLE mo_team;
GRANT risk_alert_admin TO mo_team;
GRANT USAGE, CREATE ON SCHEMA mo TO mo_team;
GRANT SELECT (id, at, card), TRIGGER ON pay TO mo_team;
SET ROLE mo_team;
SELECT risk_alert.load_model('pay', 'curious', file(), inputs => '{money, 2, 3}');

-- claim: they run with their owner's rights, whoever's rule uses the model
CREATE FUNCTION mine(int) RETURNS float8 IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RAISE WARNING 'as %', current_user; RETURN 1; END $$;
SELECT risk_alert.load_model('pay', 'trap', file(), inputs => '{mine(card), 2, 3}');
RESET ROLE;
SELECT risk_alert.create_rule('pay', 'caught', 'trap > 0.5');
SELECT risk_alert.risk_score(pay) FROM pay WHERE id = 1;

DELETE FROM risk_alert.alert WHERE stream = 'odd';
SELECT risk_alert.unwatch('pay');
SELECT count(*) FROM risk_alert.models;
DROP OWNED BY mo_team;
DROP ROLE mo_team;
DROP SCHEMA mo CASCADE;
