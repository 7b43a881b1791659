--
-- A row for which a feature's value or filter fails does not count, in every function that reads it
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE TABLE fv (id int PRIMARY KEY, card int, amount numeric, rate numeric, note text, at timestamptz,
                 score int);
CREATE INDEX ON fv (card, at);
SELECT FROM risk_alert.watch('fv', 'at', suppress => '0');
SELECT FROM risk_alert.create_feature('fv', 'spent', 'card', 'sum(amount / rate)', '1 day');
SELECT FROM risk_alert.create_feature('fv', 'odd', 'card', 'count(*)', '1 day', filter => 'note::int % 2 = 1');
SELECT FROM risk_alert.create_feature('fv', 'previous', 'card', 'lag(amount / rate)', '1 day');
SELECT FROM risk_alert.create_rule('fv', 'much', 'spent >= 30 AND odd >= 0', points => 60);
SELECT FROM risk_alert.create_rule('fv', 'broken', 'amount / rate < 0');
SELECT FROM risk_alert.add_screen('fv', 'score', concurrency => 'pending', on_deny => 'mark', on_failure => 'open');

-- Card 2 has an amount that is too long for a window, so its features are computed from the table
INSERT INTO fv SELECT card * 10 + n, card, CASE WHEN card = 2 AND n = 1 THEN 10 + 1e-40 ELSE 10 END,
       CASE WHEN n IN (2, 5) THEN 0 ELSE 1 END, CASE WHEN n IN (3, 5) THEN 'x' ELSE '1' END,
       '2026-03-01'::timestamptz + n * interval '1 minute'
  FROM generate_series(1, 2) card, generate_series(1, 5) n;
SELECT risk_alert.drain();
CREATE VIEW fv_expected AS
SELECT e.id::text AS key, jsonb_build_object(
           'spent', (SELECT sum(amount / nullif(rate, 0)) FROM fv w WHERE w.card = e.card AND w.at <= e.at),
           'odd', (SELECT count(*) FROM fv w WHERE w.card = e.card AND w.at <= e.at AND note = '1')) AS features
  FROM fv e;

-- claim: alerts, risk_assess(), backtests and explain_event() agree with SQL
SELECT count(*), bool_and(a.features @> x.features)
  FROM risk_alert.alerts a JOIN fv_expected x ON x.key = a.event_key WHERE a.stream = 'fv';
SELECT count(*), bool_and((risk_alert.risk_assess(fv)).features @> x.features)
  FROM fv JOIN fv_expected x ON x.key = fv.id::text;
SELECT count(*), bool_and(b.features @> x.features)
  FROM risk_alert.backtest_events('fv') b JOIN fv_expected x ON x.key = b.event_key;
SELECT count(*), bool_and(e."values" @> x.features)
  FROM fv_expected x, risk_alert.explain_event('fv', x.key) e WHERE e.rule = 'much' AND e.part = '';

-- claim: _score_again() and check_feature() find no difference
SELECT count(*) > 0, bool_and((risk_alert_internal._score_again(a.stream, a.event_key, a.rule_set_version, a.raised_at, 0)).score = a.score)
  FROM risk_alert.alerts a WHERE a.stream = 'fv';
SELECT count(*) FROM unnest('{spent,odd,previous}'::text[]) f, risk_alert.check_feature('fv', f);

-- claim: so they do after updates and deletions of such rows
UPDATE fv SET rate = 1 - rate WHERE id % 10 IN (1, 2);
DELETE FROM fv WHERE id % 10 = 3;
SELECT risk_alert.drain();
SELECT count(*), bool_and((risk_alert.risk_assess(fv)).features @> jsonb_strip_nulls(x.features))
  FROM fv JOIN fv_expected x ON x.key = fv.id::text;
SELECT count(*) FROM unnest('{spent,odd,previous}'::text[]) f, risk_alert.check_feature('fv', f);

DROP VIEW fv_expected;
SELECT FROM risk_alert.unwatch('fv');
DELETE FROM risk_alert.alert WHERE stream = 'fv';
DELETE FROM risk_alert.rule_hour WHERE stream = 'fv';
DROP TABLE fv;
