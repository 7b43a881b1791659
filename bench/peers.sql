-- peers.sql: risk_alert's side of bench/peers.  psql variables: csv, rule.
--
-- peers_duckdb.sql and peers_flink.sql define the same six features.

CREATE INDEX ON payments (card_id, created_at);
CREATE INDEX ON payments (merchant_id, created_at);

SELECT risk_alert.watch('payments', event_time => 'created_at', key => 'payment_id');
SELECT risk_alert.create_feature('payments', name, entity, aggregate, within::interval)
FROM (VALUES ('card_count_1h', 'card_id', 'count(*)', '1 hour'),
             ('card_sum_1h', 'card_id', 'sum(amount)', '1 hour'),
             ('shop_count_1d', 'merchant_id', 'count(*)', '1 day'),
             ('shop_sum_1d', 'merchant_id', 'sum(amount)', '1 day'),
             ('card_count_30d', 'card_id', 'count(*)', '30 days'),
             ('card_sum_30d', 'card_id', 'sum(amount)', '30 days')
     ) feature (name, entity, aggregate, within);
SELECT risk_alert.create_rule('payments', 'unusual', :'rule', points => 50);

CREATE UNLOGGED TABLE bench.input (LIKE payments);
COPY bench.input FROM :'csv' (FORMAT csv);

-- Inserts a part of the input into the watched table, in transactions of 1,000 rows
CREATE PROCEDURE bench.replay(after_id bigint, last_id bigint) LANGUAGE plpgsql AS $$
DECLARE
    batch payments[];
BEGIN
    FOR batch IN
        SELECT array_agg(ROW(i.*)::payments ORDER BY payment_id)
        FROM bench.input i WHERE payment_id > after_id AND payment_id <= last_id
        GROUP BY payment_id / 1000 ORDER BY payment_id / 1000
    LOOP
        INSERT INTO payments SELECT * FROM unnest(batch);
        COMMIT;
    END LOOP;
END
$$;

-- Runs backtest()
CREATE FUNCTION bench.time_backtest(OUT seconds float8, OUT fired bigint)
LANGUAGE plpgsql AS $$
DECLARE
    began timestamptz := clock_timestamp();
BEGIN
    SELECT b.fired INTO STRICT fired FROM risk_alert.backtest('payments') b WHERE rule = 'unusual';
    seconds := extract(epoch FROM clock_timestamp() - began);
END
$$;
