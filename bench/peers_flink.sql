-- peers_flink.sql: Flink's side of bench/peers, with the features of peers.sql.
--
-- FlinkJob.java fills in the paths and the rule.  A streaming query allows one OVER window, so the
-- three are stacked.  A frame includes its start and a window of risk_alert does not, so frames are
-- 1 ms shorter.

CREATE TABLE payments (
    payment_id  BIGINT,
    created_at  TIMESTAMP(3),
    card_id     INT,
    merchant_id INT,
    amount      DECIMAL(10, 2),
    country     STRING,
    channel     INT,
    WATERMARK FOR created_at AS created_at - INTERVAL '0.001' SECOND
) WITH ('connector' = 'filesystem', 'format' = 'csv', 'path' = '${input}');

CREATE TABLE alerts (payment_id BIGINT)
WITH ('connector' = 'filesystem', 'format' = 'csv', 'path' = '${output}');

CREATE VIEW with_shop AS
SELECT *, COUNT(*) OVER w AS shop_count_1d, SUM(amount) OVER w AS shop_sum_1d
FROM payments
WINDOW w AS (PARTITION BY merchant_id ORDER BY created_at
             RANGE BETWEEN INTERVAL '23:59:59.999' HOUR TO SECOND PRECEDING AND CURRENT ROW);

CREATE VIEW with_hour AS
SELECT *, COUNT(*) OVER w AS card_count_1h, SUM(amount) OVER w AS card_sum_1h
FROM with_shop
WINDOW w AS (PARTITION BY card_id ORDER BY created_at
             RANGE BETWEEN INTERVAL '00:59:59.999' HOUR TO SECOND PRECEDING AND CURRENT ROW);

CREATE VIEW features AS
SELECT *, COUNT(*) OVER w AS card_count_30d, SUM(amount) OVER w AS card_sum_30d
FROM with_hour
WINDOW w AS (PARTITION BY card_id ORDER BY created_at
             RANGE BETWEEN INTERVAL '29 23:59:59.999' DAY TO SECOND PRECEDING AND CURRENT ROW);

INSERT INTO alerts SELECT payment_id FROM features WHERE ${rule};
