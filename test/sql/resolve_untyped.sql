--
-- resolve() with untyped arguments closes an alert
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE ROLE regress_ru_analyst IN ROLE risk_alert_analyst;
CREATE TABLE ru_pay (id int PRIMARY KEY, at timestamptz DEFAULT now());
SELECT FROM risk_alert.watch('ru_pay', 'at', suppress => '0');
SELECT FROM risk_alert.create_rule('ru_pay', 'each', 'id > 0', points => 60);
INSERT INTO ru_pay SELECT generate_series(1, 4);
SELECT FROM risk_alert.drain();
SELECT ids[1] AS a, ids[2] AS b, ids[3] AS c, ids[4] AS d
  FROM (SELECT array_agg(alert_id ORDER BY event_key) AS ids FROM risk_alert.alerts WHERE stream = 'ru_pay') t \gset
PREPARE two AS SELECT risk_alert.resolve($1, $2);
PREPARE three AS SELECT risk_alert.resolve($1, $2, $3);

-- claim: an analyst closes alerts, and finishes no global transaction
SET ROLE regress_ru_analyst;
SELECT risk_alert.resolve_global('mine', 'commit');
EXECUTE two(:'a', 'fraud');
EXECUTE two(:'a', 'true_positive');
EXECUTE three(:'b', 'false_positive', 'called');
SELECT risk_alert.resolve(:'c', 'inconclusive'), risk_alert.resolve(:'d', 'true_positive', 'called');
SELECT event_key, outcome, resolved_by FROM risk_alert.alerts WHERE stream = 'ru_pay' ORDER BY 1;

RESET ROLE;
SELECT FROM risk_alert.unwatch('ru_pay');
DELETE FROM risk_alert.alert WHERE stream = 'ru_pay';
DROP TABLE ru_pay;
DROP ROLE regress_ru_analyst;
