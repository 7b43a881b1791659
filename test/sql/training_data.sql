--
-- training_data() gives each past event the inputs that a model gets live.
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
SET timezone = 'Asia/Tokyo';
CREATE SCHEMA td;
SET search_path = td;
CREATE TYPE channel AS ENUM ('web', 'shop');
CREATE TABLE sale (id int PRIMARY KEY, at timestamptz NOT NULL, card int, amount numeric(10,2), abroad bool,
                   country text, channel channel, fraud bool DEFAULT false);
CREATE INDEX ON sale (card, at);
SELECT risk_alert.watch('sale', event_time => 'at', label => 'fraud', label_delay => '2 days', suppress => '0');
SELECT risk_alert.create_feature('sale', 'n_1h', 'card', 'count(*)', '1 hour');
SELECT risk_alert.create_feature('sale', 'n_1d', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_feature('sale', 'frauds', 'card', 'count(*)', '30 days', filter => 'fraud');
INSERT INTO sale
SELECT i, timestamptz '2025-01-01Z' + i * i % 9001 * interval '1 minute', i % 7, NULLIF(i % 50, 0) * 1.37,
       NULLIF(i % 3, 0) = 1, (ARRAY['AT', 'Ö,"', ''])[i % 4], (ARRAY['web', 'shop'])[i % 3]::channel, NULLIF(i % 11, 1) = 0
  FROM generate_series(1, 600) i;

-- Equal to plain SQL.  Counts are integers, so their quotient is one too.  Times are in UTC, and a fraud counts only
-- once its label is known.
SELECT count(*) AS events, count(*) FILTER (WHERE t.label) AS frauds, max(t.inputs[4]) AS most_frauds,
       bool_and(t.event_time = s.at AND t.label IS NOT DISTINCT FROM s.fraud) AS labels,
       bool_and(t.inputs = ARRAY[s.amount, s.abroad::int, w.n_1h / w.n_1d, w.frauds,
                                 extract(hour FROM s.at AT TIME ZONE 'UTC'), NULL, NULL]::float8[]) AS numbers,
       bool_and(t.categories = ARRAY[NULL, NULL, NULL, NULL, NULL, s.country, s.channel::text]) AS categories
  FROM risk_alert.training_data('sale', '{amount, abroad, "n_1h / NULLIF(n_1d, 0)", frauds, "extract(hour FROM at)",
                                          country, channel}') t
  JOIN sale s ON s.id = t.event_key::int,
       LATERAL (SELECT count(*) FILTER (WHERE at > s.at - interval '1 hour') AS n_1h,
                       count(*) FILTER (WHERE at > s.at - interval '24 hours') AS n_1d,
                       count(*) FILTER (WHERE fraud AND at <= s.at - interval '48 hours') AS frauds
                  FROM sale WHERE card = s.card AND (at, id) <= (s.at, s.id)) w;

-- Equal to what a loaded model gets
SELECT risk_alert.load_model('sale', 'm', '{"features": ["a", "b"], "coef": {"a": 1, "b": 1}, "intercept": 0}'::jsonb,
                             inputs => '{"amount / 3", "n_1h / NULLIF(n_1d, 0)"}');
SELECT count(*), bool_and(t.inputs = b.inputs) AS same, bool_and(t.categories IS NULL) AS no_categories
  FROM risk_alert.training_data('sale', '{"amount / 3", "n_1h / NULLIF(n_1d, 0)"}') t
  JOIN risk_alert.backtest_models('sale') b USING (event_key);

-- The functions of rules need no schema
SELECT inputs FROM risk_alert.training_data('sale', '{"round(distance_km(0, 0, 0, card))"}') WHERE event_key = '1';
SELECT fired FROM risk_alert.rule_variants('sale', ARRAY['distance_km(0, 0, 0, card) < 1']);

-- A period, in order of time; the label itself is hidden from the inputs
SELECT event_key, label, inputs
  FROM risk_alert.training_data('sale', '{fraud}', from_time => '2025-01-01 01:30Z', to_time => '2025-01-01 02:30Z');

-- Events whose label is not known yet are left out
INSERT INTO sale (id, at, card) VALUES (1001, now() - interval '49 hours', 1), (1002, now() - interval '47 hours', 1);
SELECT event_key FROM risk_alert.training_data('sale', '{amount}', from_time => now() - interval '3 days');
SELECT event_key FROM risk_alert.training_data('sale', '{amount}', 'fraud', '1 day', now() - interval '3 days');
SELECT count(*) FROM risk_alert.training_data('sale', '{amount}', 'fraud', '100000 years');

-- So are those for which a model would fail
SELECT count(*) FROM risk_alert.training_data('sale', '{amount, "1 / card"}');
SELECT count(*) FROM sale WHERE card <> 0 AND id < 1002;
SELECT count(*) FROM risk_alert.training_data('sale', ARRAY[$$CASE WHEN id = 5 THEN 'Infinity'::float8 END$$]);

-- Mistakes
SELECT * FROM risk_alert.training_data('sale', NULL);
SELECT * FROM risk_alert.training_data('sale', '{}');
SELECT * FROM risk_alert.training_data('sale', '{amount, NULL}');
SELECT * FROM risk_alert.training_data('sale', array_fill('amount'::text, '{1001}'));
SELECT * FROM risk_alert.training_data('sale', '{amont}');
SELECT * FROM risk_alert.training_data('sale', '{m}');

SELECT risk_alert.unwatch('sale');
DROP SCHEMA td CASCADE;
