-- Completes a stream that an earlier version has left half protected.  See streams/complete.sql.

-- Adds the screen for active limits and for a life cycle with reviews.  Whatever else would be refused or get a screen
-- now has so far been left to the application, and stays so.
CREATE FUNCTION risk_alert_internal._migrate_holds(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    was_screened CONSTANT bool := (risk_alert_internal._denial_marks(s)).columns IS NOT NULL;
    was_advisory CONSTANT bool := risk_alert_internal._definition(s.stream_id) ? 'reads_decision';
    is_screened bool;
BEGIN
    PERFORM risk_alert_internal._change_reviews(s, NULL, NULL, true);
    PERFORM risk_alert_internal._add_needed_screen(s, c.relowner) FROM pg_class c WHERE c.oid = s.relation;
    PERFORM risk_alert_internal._change_reviews(s, NULL, NULL, was_advisory);
    is_screened := (risk_alert_internal._denial_marks(s)).columns IS NOT NULL;
    IF is_screened AND NOT was_screened THEN
        RAISE WARNING 'stream "%" has a screen now', s.name
            USING DETAIL = format('It enforces %s, and stops the rows that any active rule denies.',
                                  (risk_alert_internal._need_of_screen(s)).need);
    END IF;
    IF (risk_alert_internal._idle_decision(s)).message IS NOT NULL
       OR NOT is_screened AND (risk_alert_internal._need_of_screen(s)).need IS NOT NULL THEN
        PERFORM risk_alert_internal._change_reviews(s, NULL, NULL, true);
    END IF;
    DELETE FROM risk_alert.accepted_cause a WHERE (a.stream_id, a.name) = (s.stream_id, 'unread_challenge');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_holds(risk_alert.stream) IS
    'internal: adds the screen that an earlier version''s stream lacks, or notes that its application reads the decisions';
