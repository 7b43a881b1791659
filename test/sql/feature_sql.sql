--
-- feature_sql(): a feature as a query, which must find what backtest_events() finds
--
\set VERBOSITY terse
SET timezone = 'Europe/Berlin';
CREATE TABLE fs_pay (id int, region text, card int, payee int, amount numeric(10,2), kind text, at timestamptz NOT NULL, PRIMARY KEY (region, id));
CREATE INDEX ON fs_pay (card, at);
CREATE INDEX ON fs_pay (payee, at);
SELECT setseed(0.5);
INSERT INTO fs_pay
SELECT i, 'r' || i % 3, CASE WHEN i % 17 > 0 THEN i % 7 END, i % 5, CASE WHEN i % 11 > 0 THEN round((random() * 100)::numeric, 2) END,
       (ARRAY['a', 'b', NULL])[1 + i % 3], '2026-03-20'::timestamptz + i * interval '97 minutes'
  FROM generate_series(1, 600) i;
SELECT risk_alert.watch('fs_pay', event_time => 'at');
SELECT count(risk_alert.create_feature('fs_pay', name, entity, aggregate, within::interval, filter, include_current, lookup))
  FROM (VALUES ('n', 'card', 'count(*)', '1 day', NULL, true, NULL),
               ('spent', 'card', 'sum(amount)', '36 hours', 'kind = ''a''', true, NULL),
               ('mean', 'card', 'avg(amount * 2)', '1 month', NULL, false, NULL),
               ('most', 'card, kind', 'max(amount)', '1 month 2 days', NULL, true, NULL),
               ('kinds', 'card', 'count(DISTINCT kind)', '7 days', NULL, true, NULL),
               ('any_large', 'card', 'bool_or(amount > 95)', '2 days', NULL, true, NULL),
               ('all_small', 'card', 'every(amount < 90)', '2 days', 'kind = ''a''', false, NULL),
               ('typical', 'card', 'median(amount)', '2 days', NULL, true, NULL),
               ('high', 'card', 'percentile_disc(amount, 0.9)', '5 days', NULL, false, NULL),
               ('usual', 'card', 'mode(kind)', '5 days', NULL, true, NULL),
               ('same_kind', 'card', 'count_same(kind)', '5 days', 'amount > 20', true, NULL),
               ('same_size', 'card', 'count_same(round(amount, -1))', '5 days', NULL, false, NULL),
               ('new_kind', 'card', 'is_new(kind)', '1 day', NULL, true, NULL),
               ('known', 'card', 'first_seen()', NULL, NULL, true, NULL),
               ('known_before', 'card, payee', 'first_seen(at)', '1 hour', NULL, false, NULL),
               ('before', 'card', 'lag(amount)', '30 days', NULL, true, NULL),
               ('earliest', 'card', 'first(amount)', '5 days', 'amount > 50', true, NULL),
               ('got', 'payee', 'stddev(amount)', '10 days', NULL, true, 'card')) f (name, entity, aggregate, within, filter, include_current, lookup);
SELECT risk_alert.create_feature('fs_pay', 'today', 'card', 'count(*)', since => 'day in Europe/Berlin');
SELECT risk_alert.create_feature('fs_pay', 'this_week', 'card', 'sum(amount)', since => 'Week in America/New_York');
SELECT risk_alert.create_feature('fs_pay', 'this_month', 'card', 'count(DISTINCT kind)', '1 month', since => 'month in Pacific/Auckland', include_current => false);
SELECT risk_alert.create_feature('fs_pay', 'since_large', 'card', 'count(*)', '10 days', since => 'amount > 90');
SELECT risk_alert.create_feature('fs_pay', 'since_b', 'payee', 'max(amount)', '2 months', lookup => 'card', filter => 'amount < 50', since => 'kind = ''b''');
SELECT risk_alert.feature_sql('fs_pay', 'n') AS query \gx
SELECT risk_alert.feature_sql('fs_pay', 'most') AS query \gx
SELECT risk_alert.feature_sql('fs_pay', 'before') AS query \gx

-- claim: each query finds what the features of past events are
CREATE TABLE fs_found (name text, region text, id int, value text);
SELECT format('INSERT INTO fs_found SELECT %L, q.region, q.id, q.%I::text FROM (%s) q', feature, feature, risk_alert.feature_sql(stream, feature))
  FROM risk_alert.features WHERE stream = 'fs_pay' ORDER BY feature \gexec
SELECT f.name, count(*) AS events, count(f.value) AS values, count(*) FILTER (WHERE
           CASE WHEN f.name LIKE 'known%' THEN f.value::timestamptz IS DISTINCT FROM (b.features ->> f.name)::timestamptz
                ELSE f.value IS DISTINCT FROM b.features ->> f.name END) AS different
  FROM fs_found f JOIN risk_alert.backtest_events('fs_pay') b ON b.event_key = format('(%s,%s)', f.region, f.id)
 GROUP BY f.name ORDER BY f.name;

-- claim: those who read features may ask
SET ROLE risk_alert_analyst;
SELECT risk_alert.feature_sql('fs_pay', 'n') LIKE 'SELECT%' AS answered;
SET ROLE risk_alert_monitor;
SELECT risk_alert.feature_sql('fs_pay', 'n');
RESET ROLE;

-- refused: what no window can begin with
SELECT risk_alert.create_feature('fs_pay', 'bad', 'card', 'count(*)', '1 hour', since => 'day in Europe/Berlin');
SELECT risk_alert.create_feature('fs_pay', 'bad', 'card', 'count(*)', since => 'day in CET');
SELECT risk_alert.create_feature('fs_pay', 'bad', 'card', 'count(*)', since => 'day in Europe/Atlantis');
SELECT risk_alert.create_feature('fs_pay', 'bad', 'card', 'count(*)', '1 day', since => 'amount');
SELECT risk_alert.create_feature('fs_pay', 'bad', 'card', 'first_seen()', since => 'day in UTC');
SELECT risk_alert.create_feature('fs_pay', 'bad', 'card', 'count(*)', since => 'amount > 5');

-- claim: it can be changed, and taken off; definitions carry it along
SELECT risk_alert.alter_feature('fs_pay', 'today', since => 'month in UTC');
SELECT aggregate, within, since FROM risk_alert.features WHERE stream = 'fs_pay' AND feature = 'today';
SELECT risk_alert.alter_feature('fs_pay', 'today', since => 'amount > 5', within => '3 days');
SELECT aggregate, within, since FROM risk_alert.features WHERE stream = 'fs_pay' AND feature = 'today';
SELECT risk_alert.export_rules('fs_pay') AS rules \gset
SELECT risk_alert.alter_feature('fs_pay', 'today', since => '');
SELECT aggregate, within, since FROM risk_alert.features WHERE stream = 'fs_pay' AND feature = 'today';
SELECT risk_alert.import_rules('fs_pay', :'rules', overwrite => true);
SELECT feature, aggregate, within, since FROM risk_alert.features WHERE stream = 'fs_pay' AND since IS NOT NULL ORDER BY feature;

-- refused: what is not there, or not in the table
SELECT risk_alert.feature_sql('fs_pay', 'nothing');
SELECT risk_alert.feature_sql('nowhere', 'n');
SELECT risk_alert.create_feature('fs_pay', 'tried', 'card', 'count(*)', '1 hour', counts => 'refused');
SELECT risk_alert.feature_sql('fs_pay', 'tried');

SELECT risk_alert.unwatch('fs_pay');
DROP TABLE fs_pay, fs_found;
