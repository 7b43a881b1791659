--
-- Features of PostgreSQL 17 and later: named wait events and transaction_timeout.
--
SET timezone = 'UTC';
CREATE TABLE ns_pay (id int PRIMARY KEY, amount int, at timestamptz);
SELECT risk_alert.watch('ns_pay', event_time => 'at', suppress => '0');
CREATE FUNCTION ns_slow(amount int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM pg_sleep(0.2);
    RETURN amount > 10;
END
$$;
SELECT risk_alert.create_rule('ns_pay', 'slow', 'ns_slow(amount)', points => 60);

-- claim: transaction_timeout does not end the worker, whose batch takes longer
CREATE VIEW ns_worker AS SELECT pid, wait_event FROM pg_stat_activity WHERE backend_type = 'risk_alert worker' AND datname = current_database();
DO $$
DECLARE
    before int := (SELECT pid FROM ns_worker);
BEGIN
    IF current_setting('server_version_num')::int >= 170000 THEN
        EXECUTE format('ALTER DATABASE %I SET transaction_timeout = ''100ms''', current_database());
        COMMIT;
    END IF;
    PERFORM pg_terminate_backend(before);
    LOOP
        PERFORM pg_stat_clear_snapshot();
        EXIT WHEN EXISTS (SELECT FROM ns_worker WHERE pid <> before);
        PERFORM pg_sleep(0.01);
    END LOOP;
END
$$;
SELECT pid AS worker FROM ns_worker \gset
INSERT INTO ns_pay VALUES (1, 100, '2020-01-01'), (2, 1, '2020-01-01'), (3, 100, '2020-01-01');
SELECT risk_alert.drain();
SELECT event_key FROM risk_alert.alerts WHERE stream = 'ns_pay' ORDER BY event_key;
SELECT pid = :worker AS same FROM ns_worker;
DO $$
BEGIN
    IF current_setting('server_version_num')::int >= 170000 THEN
        EXECUTE format('ALTER DATABASE %I RESET transaction_timeout', current_database());
    END IF;
END
$$;

-- claim: pg_stat_activity says what the worker waits for
DO $$
DECLARE
    expected text := CASE WHEN current_setting('server_version_num')::int >= 170000 THEN 'RiskAlertWorker' ELSE 'Extension' END;
BEGIN
    FOR i IN 1 .. 1000 LOOP
        PERFORM pg_stat_clear_snapshot();
        IF EXISTS (SELECT FROM ns_worker WHERE wait_event = expected) THEN
            RETURN;
        END IF;
        PERFORM pg_sleep(0.01);
    END LOOP;
    RAISE 'it waits for %', (SELECT wait_event FROM ns_worker);
END
$$;

SELECT risk_alert.unwatch('ns_pay');
DROP VIEW ns_worker;
DROP TABLE ns_pay;
DROP FUNCTION ns_slow;
