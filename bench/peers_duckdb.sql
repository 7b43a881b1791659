-- peers_duckdb.sql: DuckDB's side of bench/peers, with the features of peers.sql.
--
-- A frame includes its start and a window of risk_alert does not, so frames are 1 ms shorter.

CREATE TABLE payments (
    payment_id  bigint,
    created_at  timestamp,
    card_id     int,
    merchant_id int,
    amount      decimal(10, 2),
    country     text,
    channel     int
);
COPY payments FROM 'payments.csv' (FORMAT csv, HEADER false);

CREATE VIEW features AS
SELECT payment_id, amount,
       count(*) OVER card_1h AS card_count_1h, sum(amount) OVER card_1h AS card_sum_1h,
       count(*) OVER shop_1d AS shop_count_1d, sum(amount) OVER shop_1d AS shop_sum_1d,
       count(*) OVER card_30d AS card_count_30d, sum(amount) OVER card_30d AS card_sum_30d
FROM payments
WINDOW card_1h AS (PARTITION BY card_id ORDER BY created_at
                   RANGE INTERVAL '00:59:59.999' PRECEDING),
       shop_1d AS (PARTITION BY merchant_id ORDER BY created_at
                   RANGE INTERVAL '23:59:59.999' PRECEDING),
       card_30d AS (PARTITION BY card_id ORDER BY created_at
                    RANGE INTERVAL '29 days 23:59:59.999' PRECEDING);
