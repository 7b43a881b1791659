-- generate.sql: made-up card payments of the last 90 days, and the shop and the analyst that handle them.
--
-- Each card has its usual amount, pace and merchants, but also tries others and makes large purchases.
-- Some cards are stolen.  The first 60 days go into the table payments.  The other 30 wait in demo.traffic, which
-- also knows the frauds.
--
-- Each random number is a hash of the seed and its purpose, so a seed gives the same payments on every machine.
--
-- psql variables: seed, cards.

CREATE TABLE payments (
    payment_id    bigint PRIMARY KEY,
    created_at    timestamptz NOT NULL DEFAULT clock_timestamp(),
    card_id       int NOT NULL,
    merchant_id   int NOT NULL,
    amount        numeric(10,2) NOT NULL,
    status        text NOT NULL DEFAULT 'new',      -- then paid, or failed
    risk_decision text,
    disputed      bool NOT NULL DEFAULT false       -- the cardholder has reported it as fraud; no rule reads this
);

CREATE SCHEMA demo;

-- A uniform random number in (0, 1) for a purpose and up to two ids
CREATE FUNCTION demo.draw(what text, a bigint, b bigint DEFAULT 0) RETURNS float8 IMMUTABLE
RETURN ((hashint8extended(b, hashint8extended(a, hashtextextended(what COLLATE "C", :seed)))
         & 4503599627370495) + 0.5) / 4503599627370496.0::float8;

-- The time at which a day of the simulation begins
SELECT date_trunc('second', now()) - 90 * interval '24 hours' AS origin \gset
CREATE FUNCTION demo.day(day float8) RETURNS timestamptz STABLE
RETURN timestamptz :'origin' + round(day * 86400) * interval '1 second';

CREATE TABLE demo.traffic AS
WITH card AS (
    SELECT card_id, 10 + 70 * demo.draw('usual amount', card_id) AS usual, 0.5 + 3 * demo.draw('pace', card_id) AS a_day
    FROM generate_series(1, :cards) card_id
), honest AS (
    SELECT card_id, 90 * demo.draw('time', card_id, n) AS day,
           CASE WHEN demo.draw('tries', card_id, n) < 0.1 THEN demo.draw('other', card_id, n)
                ELSE demo.draw('merchant', card_id, ceil(8 * demo.draw('favourite', card_id, n))::int) END AS merchant,
           usual * (0.2 + demo.draw('amount', card_id, n) + 0.6 * demo.draw('more', card_id, n))
                 * CASE WHEN demo.draw('large', card_id, n) < 0.01 THEN 2 + 4 * demo.draw('size', card_id, n)
                        ELSE 1 END AS amount
    FROM card, generate_series(1, (90 * a_day)::int) n
), theft AS (
    -- Some thieves first test the card with 1.00.  Careful ones spend little, and hours apart.
    SELECT theft, ceil(:cards * demo.draw('victim', theft))::int AS card_id, 90 * demo.draw('theft', theft) AS day,
           demo.draw('tests', theft) < 0.4 AS tests, demo.draw('careful', theft) < 0.5 AS careful
    FROM generate_series(1, :cards / 4) theft
), stolen AS (
    SELECT card_id, day + (n + demo.draw('gap', theft, n)) * CASE WHEN careful THEN 0.2 ELSE 0.005 END AS day,
           demo.draw('fence', theft, n) AS merchant,
           CASE WHEN tests AND n = 1 THEN 1
                ELSE (40 + 300 * demo.draw('loot', theft, n)) * CASE WHEN careful THEN 0.5 ELSE 1 END END AS amount
    FROM theft, generate_series(1, 2 + (4 * demo.draw('payments', theft))::int) n
)
SELECT row_number() OVER (ORDER BY day, card_id) AS payment_id, demo.day(day) AS created_at, card_id,
       ceil(500 * merchant)::int AS merchant_id, amount::numeric(10,2), is_fraud
FROM (SELECT *, false AS is_fraud FROM honest UNION ALL SELECT *, true FROM stolen) p
WHERE demo.day(day) < demo.day(90);
ALTER TABLE demo.traffic ADD PRIMARY KEY (payment_id);
CREATE INDEX ON demo.traffic (created_at);

INSERT INTO payments
SELECT payment_id, created_at, card_id, merchant_id, amount, 'paid', NULL, is_fraud
FROM demo.traffic WHERE created_at < demo.day(60) ORDER BY payment_id;
CREATE INDEX ON payments (card_id, created_at);
CREATE INDEX ON payments (merchant_id, created_at);
CREATE INDEX ON payments (created_at);
ANALYZE payments, demo.traffic;

-- The shop pays out what is approved, and gives up what is denied
CREATE PROCEDURE demo.pay_out(since timestamptz)
BEGIN ATOMIC
    UPDATE payments SET status = CASE risk_decision WHEN 'approve' THEN 'paid' ELSE 'failed' END
    WHERE created_at >= since AND status = 'new' AND risk_decision IN ('approve', 'deny');
END;

-- Sends the traffic of some days, at up to "rate" payments a second.  After "seconds", it begins no further day,
-- provided that an honest payment is held.
CREATE PROCEDURE demo.send(first_day int, last_day int, rate float8 DEFAULT NULL, seconds float8 DEFAULT 3600)
LANGUAGE plpgsql AS $$
DECLARE
    began CONSTANT timestamptz := clock_timestamp();
    sent bigint := 0;
    added bigint;
BEGIN
    FOR d IN first_day .. last_day LOOP
        INSERT INTO payments
        SELECT payment_id, created_at, card_id, merchant_id, amount
        FROM demo.traffic WHERE created_at >= demo.day(d) AND created_at < demo.day(d + 1) ORDER BY payment_id;
        GET DIAGNOSTICS added = ROW_COUNT;
        sent := sent + added;
        COMMIT;
        CALL demo.pay_out(demo.day(d));
        COMMIT;
        PERFORM pg_sleep_until(began + least(coalesce(sent / rate, 0), seconds) * interval '1 second');
        EXIT WHEN clock_timestamp() >= began + seconds * interval '1 second'
              AND EXISTS (SELECT FROM risk_alert.reviews JOIN demo.traffic ON event_key = payment_id::text
                          WHERE NOT is_fraud);
    END LOOP;
    ASSERT risk_alert.drain('10 minutes');
END
$$;

-- The analyst calls the cardholder about a held payment, and always learns the truth
CREATE FUNCTION demo.review(id bigint) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    RETURN risk_alert.settle_review('payments', id::text, CASE WHEN is_fraud THEN 'deny' ELSE 'approve' END,
               format('The cardholder %s the payment.', CASE WHEN is_fraud THEN 'denies' ELSE 'confirms' END))
    FROM demo.traffic WHERE payment_id = id;
END
$$;

-- Cardholders report the frauds up to a time
CREATE PROCEDURE demo.report_frauds(until timestamptz)
BEGIN ATOMIC
    UPDATE payments p SET disputed = true
    FROM demo.traffic t WHERE t.payment_id = p.payment_id AND t.is_fraud AND NOT p.disputed AND t.created_at < until;
END;
