--
-- An UPDATE hides when a row arrived, so a backtest warns if the row's value was listed before it
--
CREATE TABLE bd_pay (id int PRIMARY KEY, card int, at timestamptz, fraud bool);
SELECT risk_alert.watch('bd_pay', event_time => 'at');
SELECT risk_alert.create_list('bd_cards');
CREATE FUNCTION pg_temp.fired() RETURNS bigint LANGUAGE sql
    RETURN (SELECT fired FROM risk_alert.rule_variants('bd_pay', ARRAY['in_list(''bd_cards'', card)']));
INSERT INTO bd_pay SELECT n, n, now() + interval '1 day' FROM generate_series(1, 3) n;
SELECT risk_alert.list_add('bd_cards', '1');

-- claim: no warning if the updated row's value was never listed, or only after the UPDATE
UPDATE bd_pay SET fraud = true WHERE id > 1;
SELECT risk_alert.list_add('bd_cards', '2');
SELECT pg_temp.fired();

-- claim: the list does not get credit without a warning for a row that is dated ahead
UPDATE bd_pay SET fraud = true WHERE id = 1;
SELECT pg_temp.fired();

DROP FUNCTION pg_temp.fired;
SELECT risk_alert.unwatch('bd_pay');
SELECT risk_alert.drop_list('bd_cards');
DELETE FROM risk_alert.list_past WHERE list = 'bd_cards';
DROP TABLE bd_pay;
