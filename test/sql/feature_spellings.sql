--
-- mode and percentile_disc treat equal values as one, and show the latest spelling
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE SCHEMA fs;
CREATE EXTENSION citext SCHEMA fs;
SET search_path = fs;
CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TABLE t (id serial PRIMARY KEY, card int, mail citext, name text COLLATE loose, amount numeric, fee numeric,
                n int, at timestamptz);
CREATE INDEX ON t (card, at);
DO $$ BEGIN
    PERFORM risk_alert.watch('t', 'at', name => 'fs');
    PERFORM risk_alert.create_feature('fs', name, 'card', aggregate, '1 day')
       FROM (VALUES ('mails', 'mode(mail)'), ('names', 'mode(name)'), ('usual', 'mode(amount)'),
                    ('middle', 'percentile_disc(amount, 0.5)'), ('fees', 'sum(fee)')) v (name, aggregate);
    PERFORM risk_alert.create_rule('fs', 'shows', 'n = 5 AND fees > 0', reason => '{mails} {names} {usual} {middle}');
END $$;

-- Card 2 has a fee with too many digits for a window
INSERT INTO t (card, mail, name, amount, fee, n, at)
SELECT card, name, name, amount, CASE card WHEN 2 THEN 100.12345678901234567891 ELSE 1 END, n,
       timestamptz '2026-01-01' + n * interval '1 minute'
  FROM generate_series(1, 2) card,
       unnest('{bob,zoe,ZOE,Zoe,bob}'::text[], '{1,2.0,2.000,2.00,3}'::numeric[]) WITH ORDINALITY v (name, amount, n);
SELECT risk_alert.drain();

-- claim: three of five are Zoe and 2.00
SELECT entity, reason FROM risk_alert.open_alerts WHERE stream = 'fs' ORDER BY 1;
SELECT features - 'fees' FROM risk_alert.backtest_events('fs') WHERE score > 0;

-- claim: the query of feature_sql() computes no value that the filter excludes: 12 / 1, 12 / 2, 12 / 3, 12 / 4
SELECT risk_alert.create_feature('fs', 'guarded', 'card', 'min(12 / (n - 1))', '1 day', 'n > 1', last => 2);
SELECT format('SELECT array_agg(guarded ORDER BY id) FROM (%s) q WHERE id IN (SELECT id FROM t WHERE card = 1)',
              risk_alert.feature_sql('fs', 'guarded')) AS query \gset
:query;

SELECT risk_alert.unwatch('fs');
DELETE FROM risk_alert.alert WHERE stream = 'fs';
DROP SCHEMA fs CASCADE;
