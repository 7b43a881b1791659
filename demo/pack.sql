-- pack.sql: ready-made rules for card fraud, fitted to the first 60 days.  It follows rules.sql.

\set reviews_in_1000 10

SELECT FROM risk_alert.install_pack('payments', 'card_payments', '{"card": "card_id", "merchant": "merchant_id"}');

CREATE TEMPORARY TABLE tuning AS
SELECT *
FROM risk_alert.tune_rules('payments', per_thousand => :reviews_in_1000, to_time => demo.day(60), apply => true);
