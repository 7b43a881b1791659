-- peers_bank_duckdb.sql: DuckDB's side of bench/peers_bank, with the features of the card pack and of bank_rules.sql.
--
-- A frame includes its start and a window of risk_alert does not, so frames begin a microsecond later.  No two payments
-- have the same time.  Addresses are numbers.

CREATE TABLE payments (
    id bigint, "at" timestamp, card bigint, merchant int, amount decimal(12, 2), currency int, declined bool,
    customer bigint, ip bigint, device text, bin text, card_country text, ip_country text, lat double, lon double,
    prepaid bool, cvc_failed bool, fraud bool);
CREATE TABLE customers (id bigint, daily_limit decimal(12, 2), blocked bool);
CREATE TABLE ip_ranges (low bigint, high bigint, country text);
CREATE TABLE rates (currency int, since timestamp, eur decimal(12, 6));
CREATE TABLE logins ("at" timestamp, customer bigint, ok bool);
CREATE TABLE refunds ("at" timestamp, merchant int, amount decimal(12, 2));
COPY payments FROM 'bank_payments.csv' (HEADER false);
COPY customers FROM 'bank_customers.csv' (HEADER false);
COPY ip_ranges FROM 'bank_ip_ranges.csv' (HEADER false);
COPY rates FROM 'bank_rates.csv' (HEADER false);
COPY logins FROM 'bank_logins.csv' (HEADER false);
COPY refunds FROM 'bank_refunds.csv' (HEADER false);

CREATE MACRO back(length) AS length::interval - INTERVAL 1 MICROSECOND;
CREATE MACRO distance_km(lat1, lon1, lat2, lon2) AS
    2 * 6371.0088 * asin(sqrt(sin(radians(lat2 - lat1) / 2) ** 2
                              + cos(radians(lat1)) * cos(radians(lat2)) * sin(radians(lon2 - lon1) / 2) ** 2));
CREATE MACRO speed_kmh(lat1, lon1, time1, lat2, lon2, time2) AS
    distance_km(lat1, lon1, lat2, lon2) * 3600 / epoch(time2 - time1);

CREATE VIEW marked AS
SELECT *, amount > 0 AND NOT declined AS paid, declined AND amount >= 0 AS failed,
       amount >= 0 AND abs(lat) <= 90 AND abs(lon) <= 360 AND NOT declined AS located,
       count(*) FILTER (NOT declined AND amount >= 0)
           OVER (PARTITION BY card ORDER BY "at" ROWS UNBOUNDED PRECEDING) AS successes
  FROM payments;

CREATE MACRO with_pack(events) AS TABLE
SELECT *,
       count(*) FILTER (amount > 0) OVER card_1h AS cards_count_1h,
       count(*) FILTER (amount > 0 AND amount <= 1) OVER card_1h AS cards_tiny_1h,
       count(*) FILTER (amount > 0) OVER card_24h AS cards_count_24h,
       sum(amount) OVER card_24h AS cards_sum_24h,
       count(*) FILTER (paid) OVER card_past AS cards_count_30d,
       count(amount) FILTER (paid) OVER card_past AS cards_amounts_30d,
       avg(amount) FILTER (paid) OVER card_past AS cards_avg_30d,
       stddev(amount) FILTER (paid) OVER card_past AS cards_stddev_30d,
       count(*) FILTER (paid) OVER pair_past = 0 AS cards_merchant_is_new,
       count(*) FILTER (failed) OVER streak AS cards_declined_7d,
       count(DISTINCT customer) FILTER (amount >= 0) OVER card_30d AS cards_customers_30d,
       last_value(if(located, lat, NULL) IGNORE NULLS) OVER trip AS cards_last_lat,
       last_value(if(located, lon, NULL) IGNORE NULLS) OVER trip AS cards_last_lon,
       last_value(if(located, "at", NULL) IGNORE NULLS) OVER trip AS cards_last_seen,
       count(*) FILTER (amount >= 0) OVER merchant_10m AS cards_merchant_count_10m,
       count(*) FILTER (failed) OVER merchant_10m AS cards_merchant_declined_10m,
       count(DISTINCT card) FILTER (amount BETWEEN 0 AND 1) OVER merchant_10m AS cards_merchant_tested_10m,
       count(*) FILTER (paid) OVER merchant_known AS cards_merchant_known_7d,
       count(*) FILTER (paid AND fraud) OVER merchant_known AS cards_merchant_frauds_7d,
       count(DISTINCT card) FILTER (failed) OVER bin_10m AS cards_bin_declined_10m,
       count(*) FILTER (amount > 0) OVER ip_90m AS cards_ip_count_90m,
       count(DISTINCT card) FILTER (amount >= 0) OVER device_24h AS cards_device_cards_24h,
       count(DISTINCT card) FILTER (amount >= 0) OVER customer_30d AS cards_customer_cards_30d
  FROM query_table(events)
WINDOW card_1h AS (PARTITION BY card ORDER BY "at" RANGE back('1 hour') PRECEDING),
       card_24h AS (PARTITION BY card ORDER BY "at" RANGE back('24 hours') PRECEDING),
       card_30d AS (PARTITION BY card ORDER BY "at" RANGE back('30 days') PRECEDING),
       card_past AS (PARTITION BY card ORDER BY "at"
                     RANGE BETWEEN back('30 days') PRECEDING AND INTERVAL 1 MICROSECOND PRECEDING),
       pair_past AS (PARTITION BY card, merchant ORDER BY "at"
                     RANGE BETWEEN back('30 days') PRECEDING AND INTERVAL 1 MICROSECOND PRECEDING),
       streak AS (PARTITION BY card, successes ORDER BY "at" RANGE back('7 days') PRECEDING),
       trip AS (PARTITION BY card ORDER BY "at"
                RANGE BETWEEN back('23 hours') PRECEDING AND INTERVAL 1 MICROSECOND PRECEDING),
       merchant_10m AS (PARTITION BY merchant ORDER BY "at" RANGE back('10 minutes') PRECEDING),
       merchant_known AS (PARTITION BY merchant ORDER BY "at"
                          RANGE BETWEEN back('14 days') PRECEDING AND INTERVAL 7 DAY PRECEDING),
       bin_10m AS (PARTITION BY bin ORDER BY "at" RANGE back('10 minutes') PRECEDING),
       ip_90m AS (PARTITION BY ip ORDER BY "at" RANGE back('90 minutes') PRECEDING),
       device_24h AS (PARTITION BY device ORDER BY "at" RANGE back('24 hours') PRECEDING),
       customer_30d AS (PARTITION BY customer ORDER BY "at" RANGE back('30 days') PRECEDING);

CREATE VIEW pack AS FROM with_pack('marked');

-- A source's rows join the payments of their entity as rows without an id
CREATE VIEW guessed AS
SELECT id, count(*) FILTER (id IS NULL) OVER (PARTITION BY customer ORDER BY "at" RANGE back('1 hour') PRECEDING)
           AS failed_logins_1h
  FROM (SELECT id, "at", customer FROM payments UNION ALL SELECT NULL, "at", customer FROM logins WHERE NOT ok)
QUALIFY id IS NOT NULL;
CREATE VIEW refunded AS
SELECT id, sum(amount) OVER (PARTITION BY merchant ORDER BY "at" RANGE back('30 days') PRECEDING) AS refunded_30d
  FROM (SELECT NULL AS id, "at", merchant, amount FROM refunds UNION ALL SELECT id, "at", merchant, NULL FROM payments)
QUALIFY id IS NOT NULL;
CREATE VIEW converted AS
SELECT p.*, sum(amount * fx.eur) FILTER (declined IS NOT TRUE)
                OVER (PARTITION BY card ORDER BY "at" RANGE back('24 hours') PRECEDING) AS spent_24h
  FROM marked p ASOF LEFT JOIN rates fx ON fx.currency = p.currency AND p."at" >= fx.since;

CREATE VIEW bank AS
SELECT p.*, failed_logins_1h, refunded_30d, {daily_limit: c.daily_limit, blocked: c.blocked} AS holder,
       {country: if(p.ip <= r.high, r.country, NULL)} AS net
  FROM with_pack('converted') p JOIN guessed USING (id) JOIN refunded USING (id)
  LEFT JOIN customers c ON c.id = p.customer
  ASOF LEFT JOIN ip_ranges r ON p.ip >= r.low;
