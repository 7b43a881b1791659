--
-- Features whose windows end some time before the event
--
\set SHOW_CONTEXT never
SET intervalstyle = postgres;
CREATE TABLE fd (id int PRIMARY KEY, at timestamptz, terminal int, bad bool DEFAULT false, score int);
CREATE INDEX ON fd (terminal, at);
SELECT risk_alert.watch('fd', event_time => 'at', suppress => '0');
SELECT risk_alert.create_feature('fd', 'ids', 'terminal', 'sum(id)', '2 days', delay => '3 days');
SELECT risk_alert.create_feature('fd', 'frauds', 'terminal', 'count(*) FILTER (WHERE bad)', '2 days', delay => '3 days');
SELECT risk_alert.create_rule('fd', 'risky', 'frauds > 0', 60);
SELECT risk_alert.add_screen('fd', 'score');

-- claim: day n counts the days n - 4 and n - 3, with the labels that they have got since
INSERT INTO fd SELECT n, '2026-01-01Z'::timestamptz + n * interval '24 hours', 1 FROM generate_series(1, 4) n;
UPDATE fd SET bad = true WHERE id = 3;
INSERT INTO fd SELECT n, '2026-01-01Z'::timestamptz + n * interval '24 hours', 1 FROM generate_series(5, 8) n;
SELECT id, fd.score AS screened, b.features FROM risk_alert.backtest_events('fd', '2026-01-04Z') b JOIN fd ON event_key = id::text
ORDER BY id;
SELECT risk_alert.feature_sql('fd', 'ids') || ' ORDER BY 1' \gexec
SELECT risk_alert.drain();
SELECT value, expected FROM risk_alert.check_feature('fd', 'ids', all_compared => true);

-- claim: a late change enters that window
UPDATE fd SET bad = true WHERE id IN (2, 5);
SELECT risk_alert.drain();
SELECT value, expected FROM risk_alert.check_feature('fd', 'ids', all_compared => true);

-- claim: it is a part of the definition
SELECT risk_alert.export_rules('fd') AS exported, version FROM risk_alert.streams WHERE stream = 'fd' \gset
SELECT risk_alert.alter_feature('fd', 'ids', delay => '0');
SELECT features FROM generate_series(:version, :version + 1) v, risk_alert.backtest_events('fd', '2026-01-09Z', version => v);
SELECT risk_alert.import_rules('fd', :'exported', overwrite => true);
SELECT feature, delay FROM risk_alert.features WHERE stream = 'fd' ORDER BY 1;

-- claim: what can't be is refused
SELECT risk_alert.alter_feature('fd', 'ids', delay => '-1 hour');
SELECT risk_alert.create_feature('fd', 'f', 'terminal', 'count(*)', '1 day', delay => '1 month');
SELECT risk_alert.create_feature('fd', 'f', 'terminal', 'count(*)', since => 'day in UTC', delay => '1 day');
SELECT risk_alert.create_feature('fd', 'f', 'terminal', 'first_seen()', delay => '1 day');

SELECT risk_alert.drop_screen('fd');
SELECT risk_alert.unwatch('fd');
DELETE FROM risk_alert.alert WHERE stream = 'fd';
DROP TABLE fd;
