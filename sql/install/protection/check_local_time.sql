-- Check of view protection: does an event time without a zone hold local times?  See src/worker/protection/local_time.c.

CREATE FUNCTION risk_alert_internal._local_time_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'local_time', NULL, 'degraded', 'warning', 'the event time holds local times',
               'It is read as UTC, so these events can escape limits, and their waits end at the wrong time.',
               'Store now() AT TIME ZONE ''UTC'', or use a timestamptz column. If this is intended: '
               || risk_alert_internal._accept_call(s.name, 'local_time', NULL)
          FROM risk_alert.input_stat t JOIN risk_alert.stream s USING (stream_id)
         WHERE (t.reference_id, t.attnum) = (0, -3) AND t.missing_at > clock_timestamp() - interval '1 hour'
           AND (SELECT y.typoutput FROM pg_attribute a JOIN pg_type y ON y.oid = a.atttypid
                 WHERE (a.attrelid, a.attname) = (s.relation, s.event_time)) = 'timestamp_out'::regproc;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._local_time_problems() IS
    'internal: streams in which the worker has seen local times within the last hour';
