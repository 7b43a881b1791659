-- Runs statements that lock a busy table.
--
-- While a request for a table lock waits, PostgreSQL queues every later INSERT behind it.  So each attempt waits only
-- briefly, and is then rolled back, which also releases the locks that it has got.

CREATE FUNCTION risk_alert_internal._retry_on_lock(statement text, attempts int, path text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '100ms'
AS $$
DECLARE
    result text;
BEGIN
    PERFORM risk_alert_internal._not_null('statement,attempts', statement, attempts::text);
    IF attempts NOT BETWEEN 1 AND 10000 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'attempts must be between 1 and 10000', DETAIL = format('It is %s.', attempts);
    END IF;
    FOR attempt IN 1 .. attempts LOOP
        BEGIN
            PERFORM set_config('search_path', path, true);
            EXECUTE statement INTO result;
            RETURN result;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_sleep(0.4) WHERE attempt < attempts;
        END;
    END LOOP;
    RAISE lock_not_available USING
        MESSAGE = 'another transaction holds a lock that this change needs',
        DETAIL = 'Nothing was changed, because a longer wait could hold up the applications that use the table.',
        HINT = 'Try again when long transactions, backtests, dumps and VACUUM of the table have ended.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._retry_on_lock(text, int, text) IS 'internal: see retry_on_lock()';

CREATE FUNCTION risk_alert.retry_on_lock(statement text, attempts int DEFAULT 10) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._retry_on_lock(statement, attempts, pg_catalog.current_setting('search_path'));
COMMENT ON FUNCTION risk_alert.retry_on_lock(text, int) IS
    'runs a SELECT that locks a busy table, such as a call of watch(), and returns its first value. It waits at most '
    '100 ms for a lock, so that applications do not queue behind it for longer, and tries again twice a second';
REVOKE ALL ON FUNCTION risk_alert.retry_on_lock(text, int) FROM PUBLIC;
