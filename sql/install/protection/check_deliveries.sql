-- Check of view protection: do a stream's alerts reach their destinations?

-- Reports destinations that keep failing for 12 times retry_wait.  That is a minute by default, and allows for four
-- retries, so a receiver that is merely restarted is back by then.  ORDER BY makes the searches use the indexes.
--
-- A thorough check reports each destination once, at its first failure, and also if no sender serves it.  On a standby
-- it reports nothing, since a standby cannot read the feed, may lag behind the sender's heartbeat, and cannot run the
-- remedies.
CREATE FUNCTION risk_alert_internal._delivery_problems(thorough bool) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    horizon CONSTANT int := 1000;   -- with this many unread events, some are assumed to be for the destination
    d risk_alert.destination;
    failing_since timestamptz;
    gave_up bool;
    retry text;
BEGIN
    FOR d IN SELECT * FROM risk_alert.destination t WHERE NOT (thorough AND pg_is_in_recovery()) ORDER BY t.name LOOP
        failing_since := (SELECT o.first_failed_at FROM risk_alert.delivery o
                           WHERE o.destination_id = d.destination_id AND o.status = 'pending' AND o.first_failed_at IS NOT NULL
                           ORDER BY o.first_failed_at LIMIT 1);
        gave_up := (SELECT o.finished_at FROM risk_alert.delivery o
                     WHERE o.destination_id = d.destination_id AND o.status <> 'pending' AND o.status = 'failed'
                     ORDER BY o.finished_at LIMIT 1) IS NOT NULL;
        retry := format('SELECT risk_alert.retry_deliveries(%L)', d.name);
        IF thorough AND d.sender_seen_at < clock_timestamp() - interval '2 minutes'
           AND (gave_up OR EXISTS (SELECT FROM risk_alert.delivery o WHERE (o.destination_id, o.status) = (d.destination_id, 'pending'))
                OR (SELECT bool_or(f.is_routed) OR count(*) = horizon FROM risk_alert_internal._destination_feed(d, horizon) f)) THEN
            RETURN QUERY
                SELECT NULL::int, 'delivery', d.name, 'degraded', 'error', 'alerts wait, but no sender serves their destination',
                       format('A sender last served it at %s.', date_trunc('second', d.sender_seen_at)),
                       format('Start "risk-alert-console deliver". If the destination was removed from its file, run: '
                              'SELECT risk_alert.drop_destination(%L)', d.name);
        ELSIF thorough AND d.disabled THEN
            RETURN QUERY
                SELECT NULL::int, 'delivery', d.name, 'degraded', 'error', 'a destination is disabled', 'Its receiver answered 410 Gone.',
                       retry || ' -- after correcting its url and restarting the sender';
        ELSIF d.recipient_refused OR gave_up AND (thorough OR d.failures > 0)
              OR thorough AND failing_since IS NOT NULL
              OR failing_since < clock_timestamp() - LEAST(12 * d.retry_wait, '5 minutes') THEN
            RETURN QUERY
                SELECT s.stream_id, 'delivery', d.name, 'degraded', 'warning',
                       CASE WHEN NOT thorough THEN 'deliveries to a destination keep failing'
                            WHEN d.recipient_refused OR d.failures > 0 OR failing_since IS NOT NULL THEN 'deliveries to a destination fail'
                            ELSE 'deliveries to a destination were given up' END,
                       'Last error: ' || d.last_error || '.',
                       retry || ' -- once the receiver works, or the sender''s file is corrected; if it is no longer in that file, '
                                'call drop_destination'
                  FROM (SELECT NULL::int WHERE thorough
                         UNION ALL
                        SELECT x.stream_id FROM risk_alert.stream x
                         WHERE NOT thorough AND (d.streams IS NULL OR x.name = ANY (d.streams))) s (stream_id);
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._delivery_problems(bool) IS
    'internal: destinations that keep failing, for each stream whose alerts they get';
