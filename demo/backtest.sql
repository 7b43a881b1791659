-- backtest.sql: would another condition be better?  Asked of the payments that were streamed.

\pset footer off
\pset border 1
\pset linestyle unicode
SET timezone = 'UTC';

-- The payments were sent concurrently, so a backtest may warn that their exact order is not known
SET client_min_messages = error;

CREATE VIEW demo.test AS
SELECT fired AS alerts, true_positives AS frauds, round(100 * b."precision") || ' %' AS share_right,
       round(100 * recall) || ' %' AS share_found
FROM risk_alert.backtest('payments', demo.day(:live_from), demo.day(:days),
                         label => 'chargeback', label_delay => '2 days') b
WHERE rule IS NULL;

SELECT * FROM demo.test \gset before_
BEGIN;
SELECT risk_alert.alter_rule('payments', 'bad_terminal',
         condition => 'terminal_reports_7d >= 1 AND terminal_reports_7d > 0.3 * terminal_payments_7d') \g /dev/null
SELECT * FROM demo.test \gset after_
ROLLBACK;

\echo '      What if one report were enough for rule bad_terminal?  A backtest of the same 30 days says:'
SELECT * FROM (VALUES ('as it is', :before_alerts, :before_frauds, :'before_share_right', :'before_share_found'),
                      ('one report', :after_alerts, :after_frauds, :'after_share_right', :'after_share_found'))
         AS t (bad_terminal, alerts, "reported frauds", "precision", recall);
