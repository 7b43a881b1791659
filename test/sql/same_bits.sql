--
-- Features, scores and predictions do not depend on the processor
--
-- Some values depend on the C library's version, so they are not in the expected output.  test/arm64 first runs this
-- natively, with RISK_ALERT_SAVE naming a file for them, and then on ARM with RISK_ALERT_COMPARE naming that file.
--
SET client_min_messages = warning;
CREATE SCHEMA bits;
SET search_path = bits;
CREATE TABLE result (what text, n bigint, value text);

-- A number between -1 and 1 that uses all bits of a double
CREATE FUNCTION noise(n int, salt int) RETURNS float8 LANGUAGE sql IMMUTABLE
    RETURN hashint4extended(n, salt) / 9.3e18::float8;
CREATE TABLE pay (id int PRIMARY KEY, at timestamptz NOT NULL, card text, a float8, b float4, c numeric, d bigint);
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', 'at', suppress => '0');
SELECT count(risk_alert.create_feature('pay', split_part(f, '(', 1) || '_' || x, 'card', format(f, x), '1 hour'))
  FROM unnest('{sum(%s), avg(%s), stddev(%s), variance(%s), min(%s), count(DISTINCT %s),
                "percentile_cont(%s, 0.37)"}'::text[]) f, unnest('{a, b, c, d}'::text[]) x;
SELECT risk_alert.create_rule('pay', 'always', 'num_nulls(' || string_agg(feature, ', ' ORDER BY feature) || ') >= 0', 50)
  FROM risk_alert.features WHERE stream = 'pay';

\set xgboost `cat "$PG_ABS_SRCDIR/models/xgboost-2.1.4-dart.model"`
\set lightgbm `cat "$PG_ABS_SRCDIR/models/lightgbm-4.7.0-binary.model"`
SELECT count(risk_alert.load_model('pay', name, file, inputs => '{a, avg_b, stddev_c, b}', points => 10,
                                   calibration => calibration::jsonb))
  FROM (VALUES ('xgboost', :'xgboost', '{"method": "sigmoid", "a": -3.1, "b": 0.7}'),
               ('lightgbm', :'lightgbm', '{"method": "isotonic", "x": [0.1, 0.9], "y": [0.03, 0.97]}'),
               ('logistic', '{"features": ["a", "b", "c", "d"], "coef": {"a": 0.3, "b": -1.1, "c": 2.7, "d": 0.9},
                              "intercept": -0.1, "impute": {"a": 0, "b": 0, "c": 0, "d": 0}}', NULL)) m (name, file, calibration);

-- An isolation forest with 4,096 different margins
SELECT risk_alert.load_model('pay', 'forest', jsonb_build_object(
           'format', 'trees', 'version', 1, 'features', '{a, b, c, d}'::text[], 'inputs', 'float64', 'base', -1,
           'link', 'isolation', 'trees', jsonb_agg(format(
               '{"left": [1, -1, -1], "right": [2, -1, -1], "feature": [%s, -2, -2], "threshold": [%s, -2, -2],
                 "missing_left": [0, 0, 0], "value": [0, 0, %s], "cover": [3, 2, 1]}',
               t % 4, t / 4 * 0.25 - 0.75, noise(t, 0) / 9)::jsonb)), points => 10)
  FROM generate_series(0, 27) t;

INSERT INTO pay SELECT n, '2026-01-01Z'::timestamptz + n * interval '17 s', 'é' || n % 3,
                       noise(n, 1) / noise(n, 2), noise(n, 3), round(noise(n, 4)::numeric, 6), hashint4extended(n, 5)
  FROM generate_series(1, 300) n;
SELECT risk_alert.drain('10 min');

INSERT INTO result SELECT 'alert', event_key::int, (score, features, reasons) FROM risk_alert.alerts WHERE stream = 'pay';
INSERT INTO result SELECT 'backtest', event_key::int, inputs FROM risk_alert.training_data('pay',
    ARRAY(SELECT feature FROM risk_alert.features WHERE stream = 'pay' ORDER BY 1));
INSERT INTO result SELECT 'explanation', n, string_agg("values"::text, '' ORDER BY "values"::text)
  FROM generate_series(30, 300, 30) n, risk_alert.explain_event('pay', n::text) GROUP BY n;
INSERT INTO result SELECT model, row_number, (margin, probability)
  FROM risk_alert.models, risk_alert.predict_rows('pay', model,
       (SELECT jsonb_agg(ARRAY[noise(n, 1), noise(n, 2), noise(n, 3), noise(n, 4)]) FROM generate_series(1, 10000) n))
 WHERE stream = 'pay';
INSERT INTO result
SELECT 'distance', n, risk_alert.distance_km(90 * noise(n, 1), 180 * noise(n, 2), 90 * noise(n, 3), 180 * noise(n, 4))
  FROM generate_series(1, 10000) n;
INSERT INTO result SELECT 'name', n, risk_alert.name_score(name, overlay(name PLACING 'ø' FROM n FOR n % 4), 2)
  FROM CAST('Jürgen Владимирович Nuñez-Šťastný' AS text) name, generate_series(1, 30) n;
SELECT what, count(value) FROM result GROUP BY what ORDER BY what;

\set save /dev/null
\set compare /dev/null
\getenv save RISK_ALERT_SAVE
\getenv compare RISK_ALERT_COMPARE
COPY result TO STDOUT \g :save
CREATE TABLE native (LIKE result);
COPY native FROM :'compare';

-- claim: all digits are those of the native run
SELECT what, count(*), min(ARRAY[native.value, result.value]) AS example FROM native FULL JOIN result USING (what, n)
 WHERE native.value IS DISTINCT FROM result.value AND :'compare' <> '/dev/null' GROUP BY what;

SELECT risk_alert.unwatch('pay');
DROP SCHEMA bits CASCADE;
