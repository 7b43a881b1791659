-- Check of view protection: do a stream's alerts reach their destinations?

-- Twelve times retry_wait is a minute by default, and allows for four retries.  A receiver that is merely restarted
-- is back by then.  ORDER BY makes the searches use the indexes.
CREATE FUNCTION risk_alert_internal._delivery_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH failing AS MATERIALIZED (
            SELECT d.name, d.streams, d.last_error, d.recipient_refused FROM risk_alert.destination d
             WHERE d.recipient_refused
                OR (SELECT o.first_failed_at FROM risk_alert.delivery o
                     WHERE o.destination_id = d.destination_id AND o.status = 'pending'
                       AND o.first_failed_at IS NOT NULL
                     ORDER BY o.first_failed_at LIMIT 1) < clock_timestamp() - LEAST(12 * d.retry_wait, '5 minutes')
                OR (d.failures > 0
                    AND (SELECT o.finished_at FROM risk_alert.delivery o
                          WHERE o.destination_id = d.destination_id AND o.status <> 'pending' AND o.status = 'failed'
                          ORDER BY o.finished_at LIMIT 1) IS NOT NULL)
        )
        SELECT s.stream_id, 'delivery', f.name, 'degraded', 'warning', 'deliveries to a destination keep failing',
               'Last error: ' || f.last_error || '.',
               format('SELECT risk_alert.retry_deliveries(%L) -- once the receiver works, or the sender''s file is '
                      'corrected; if it is no longer in that file, call drop_destination', f.name)
          FROM failing f JOIN risk_alert.stream s ON f.streams IS NULL OR s.name = ANY (f.streams)
         ORDER BY f.name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._delivery_problems() IS
    'internal: destinations that keep failing, for each stream whose alerts they get';
