-- Features count the refused attempts that were logged under a column's former name
\pset tuples_only on
CREATE TABLE rr (id int PRIMARY KEY, card int, shop int, amount int, at timestamptz DEFAULT now());
CREATE INDEX ON rr (card, at);
SELECT FROM risk_alert.watch('rr', event_time => 'at', suppress => '0');
SELECT FROM risk_alert.create_feature('rr', 'tried', 'card', 'sum(amount)', '1 day',
                                      counts => 'refused');
SELECT FROM risk_alert.create_rule('rr', 'show', 'tried >= 0', 50, alert_on_refusal => false);
SELECT FROM risk_alert.create_rule('rr', 'deny', 'amount >= 100 AND shop > 0', 100, alert_on_refusal => false);
SELECT FROM risk_alert.add_screen('rr', on_deny => 'skip');
INSERT INTO rr VALUES (1, 1, 2, 100), (2, 2, 1, 1000);
SELECT risk_alert.drain();
ALTER TABLE rr RENAME card TO pan;
ALTER TABLE rr RENAME amount TO cents;
INSERT INTO rr VALUES (3, 1, 2, 200);
SELECT risk_alert.drain();

-- claim: also when two columns have exchanged names; the cards have tried 300 and 1000
ALTER TABLE rr RENAME shop TO card;
ALTER TABLE rr RENAME pan TO shop;
SELECT FROM risk_alert.alter_stream('rr');
SELECT risk_alert.drain();
INSERT INTO rr VALUES (4, 1, 2, 1), (5, 2, 1, 1);
SELECT risk_alert.drain();
SELECT event_key, features FROM risk_alert.alerts WHERE stream = 'rr' ORDER BY 1;
SELECT event_key, features FROM risk_alert.backtest_events('rr') ORDER BY 1;

SELECT FROM risk_alert.drop_screen('rr');
SELECT FROM risk_alert.unwatch('rr');
DROP TABLE rr;
DELETE FROM risk_alert.alert WHERE stream = 'rr';
DELETE FROM risk_alert.refused_event WHERE stream = 'rr';
DELETE FROM risk_alert.renamed_column WHERE stream = 'rr';
