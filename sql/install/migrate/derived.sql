-- Computes what earlier versions did not derive from their data.  These steps lock no table of a user.

-- Completes the data of these streams, whose tables may be locked or gone.  All streams share one scan of the alerts.
CREATE FUNCTION risk_alert_internal._migrate_derived(streams int[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
BEGIN
    -- have trigger record_kind set rule.kind and reference.comparison
    UPDATE risk_alert.rule SET condition = condition WHERE stream_id = ANY (streams);
    UPDATE risk_alert.reference SET match = match WHERE stream_id = ANY (streams);
    PERFORM risk_alert_internal._migrate_limits(s) FROM risk_alert.stream s WHERE s.stream_id = ANY (streams);

    -- Before version 0.5, a true positive did not confirm its events.  Locking the alert keeps it from being reopened,
    -- which could not withdraw a confirmation that is not committed yet.
    INSERT INTO risk_alert.confirmed_event
        SELECT e.stream_id, e.event_time, digest,
               COALESCE((SELECT max(c.changed_at) FROM risk_alert.alert_change c
                          WHERE c.alert_id = a.alert_id AND c.action = 'resolved'), a.raised_at)
          FROM risk_alert.alert a JOIN risk_alert_internal._judgements e USING (alert_id),
               risk_alert_internal._key_digest(e.event_key) digest
         WHERE a.outcome = 'true_positive' AND e.is_fraud AND a.stream_id = ANY (streams)
           AND NOT risk_alert_internal._is_refused(e.wait)
           AND NOT EXISTS (SELECT FROM risk_alert.confirmed_event c
                            WHERE (c.stream_id, c.event_time, c.key_digest) = (e.stream_id, e.event_time, digest))
           FOR SHARE OF a;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_derived(int[]) IS
    'internal: records the kinds of rules and references, and the confirmed frauds of old streams';

-- Finds the rare words of the sanctions lists that were last changed before version 0.6.  A list that has some is
-- complete, and one of persons needs none.
CREATE FUNCTION risk_alert_internal._migrate_lists() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    of_list text;
BEGIN
    FOR of_list IN SELECT l.list FROM risk_alert.sanctions_list l WHERE l.words_found IS NULL LOOP
        LOCK TABLE risk_alert.sanctions_list IN SHARE ROW EXCLUSIVE MODE;       -- as a load does
        PERFORM risk_alert_internal._find_rare_words(of_list, NULL)
           FROM risk_alert.sanctioned_names n WHERE n.list = of_list AND n.delisted_at IS NULL
         HAVING count(n.rare_words) = 0 AND bool_or(n.kind IS DISTINCT FROM 'person');
        UPDATE risk_alert.sanctions_list l SET words_found = true WHERE l.list = of_list;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_lists() IS 'internal: finds the rare words of old sanctions lists';
