--
-- The memory limit of backtests
--
SET client_min_messages = warning;
CREATE TABLE bm_pay (id int PRIMARY KEY, card int, amount numeric, at timestamptz, day date DEFAULT '2026-01-01');
INSERT INTO bm_pay SELECT n, n, 1, timestamptz '2026-01-01Z' + n * interval '1 second' FROM generate_series(1, 30000) n;
CREATE INDEX ON bm_pay (card, at);
CREATE INDEX ON bm_pay (at);
ANALYZE bm_pay;
SELECT risk_alert.watch('bm_pay', 'at');
SELECT risk_alert.create_feature('bm_pay', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('bm_pay', 'spends', 'spent > 0');

-- claim: any number of cards fits
SET risk_alert.backtest_memory = '4MB';
SELECT events, fired FROM risk_alert.backtest('bm_pay') WHERE rule = 'spends';
\set SHOW_CONTEXT never

-- claim: one window that exceeds the limit ends the backtest with an error
SELECT risk_alert.create_feature('bm_pay', 'pad', '', 'lag(repeat(id::text, 100))', '1 day');
SELECT risk_alert.create_rule('bm_pay', 'padded', $$pad = ''$$);
SELECT events, fired FROM risk_alert.backtest('bm_pay') WHERE rule IS NULL;
\echo :LAST_ERROR_SQLSTATE

-- claim: the limit is on what that window holds at one time, not on the length of the history
SELECT risk_alert.alter_feature('bm_pay', 'pad', within => '1 minute');
SELECT events, fired FROM risk_alert.backtest('bm_pay') WHERE rule = 'spends';
SELECT risk_alert.alter_feature('bm_pay', 'pad', within => '1 day');

-- claim: install_pack() keeps its rules if their backtest is too large
SET client_min_messages = error;
SELECT count(*) FILTER (WHERE added) > 0 AS added, count(alerts_per_day) AS figures
  FROM risk_alert.install_pack('bm_pay', '{"rules": [{"name": "long", "condition": "wide IS NULL"}],
       "features": [{"name": "wide", "entity": "", "aggregate": "lag(repeat(id::text, 99))", "within": "1 day"}]}');
SELECT count(*) > 2 AS kept FROM risk_alert.rules WHERE stream = 'bm_pay';
SET client_min_messages = warning;
RESET risk_alert.backtest_memory;

-- claim: rows of one event time count too, since they are held at once
SELECT risk_alert.unwatch('bm_pay');
SELECT risk_alert.watch('bm_pay', 'day');
SELECT risk_alert.create_feature('bm_pay', 'n', 'amount', 'count(*)', '1 day');
SELECT risk_alert.create_rule('bm_pay', 'pays', 'n > 0');
SET risk_alert.backtest_memory = '2MB';
SELECT events, fired FROM risk_alert.backtest('bm_pay') WHERE rule IS NULL;
RESET risk_alert.backtest_memory;

SELECT risk_alert.unwatch('bm_pay');
DROP TABLE bm_pay;
