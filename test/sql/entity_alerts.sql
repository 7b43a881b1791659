--
-- entity_alerts() for an entity with many events
--
SET client_min_messages = warning;
CREATE TABLE ea_pay (id int PRIMARY KEY, shop int, amount int, at timestamp);
INSERT INTO ea_pay SELECT n, 1, 1, timestamp '2026-01-01' + n * interval '1 second' FROM generate_series(1, 30000) n;
CREATE INDEX ON ea_pay (shop, at);
SELECT risk_alert.watch('ea_pay', 'at', suppress => '0');
SELECT risk_alert.create_rule('ea_pay', 'large', 'amount > 100');
INSERT INTO ea_pay SELECT -n, 1 + n % 2, 500, timestamp '2026-01-01' + n * interval '1000 seconds' FROM generate_series(1, 20) n;
SELECT risk_alert.drain();
ANALYZE ea_pay;

CREATE FUNCTION ea_find(max_rows int, OUT keys int[], OUT rows_read bigint) LANGUAGE plpgsql AS $$
BEGIN
    rows_read := pg_stat_get_xact_tuples_returned('ea_pay'::regclass) + pg_stat_get_xact_tuples_returned('ea_pay_shop_at_idx'::regclass);
    keys := ARRAY(SELECT event_key::int FROM risk_alert.entity_alerts('ea_pay', 'shop', '1', max_rows) ORDER BY 1);
    rows_read := pg_stat_get_xact_tuples_returned('ea_pay'::regclass) + pg_stat_get_xact_tuples_returned('ea_pay_shop_at_idx'::regclass) - rows_read;
END $$;

-- claim: if the stream has few alerts, most of the entity's events are not read; the session's time zone does not matter
SET timezone = 'Asia/Tokyo';
SELECT keys, rows_read < 1500 AS few FROM ea_find(NULL);
SELECT keys, rows_read < 1500 AS few FROM ea_find(3);
RESET timezone;

-- claim: if it has many, the entity's latest events are read until they have enough alerts
INSERT INTO ea_pay SELECT 100000 + n, 2, 500, timestamp '2026-01-02' + n * interval '1 second' FROM generate_series(1, 4000) n;
INSERT INTO ea_pay VALUES (-100, 1, 500, '2026-01-01 07:30');
SELECT risk_alert.drain();
SELECT keys, rows_read < 5500 AS few FROM ea_find(1);
SELECT keys FROM ea_find(NULL);
SELECT keys FROM ea_find(0);
\set VERBOSITY terse
SELECT keys FROM ea_find(-1);

SELECT risk_alert.unwatch('ea_pay');
DELETE FROM risk_alert.alert WHERE stream = 'ea_pay';
DROP FUNCTION ea_find;
DROP TABLE ea_pay;
