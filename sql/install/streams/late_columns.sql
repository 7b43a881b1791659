-- Columns that get their values after a row was scored, such as the outcome of a payment.

-- Sets a stream's list of late columns.  It also clears the late columns that packs have assumed, so that the
-- user's list is complete, even if it is empty.
CREATE FUNCTION risk_alert_internal._change_set_later(s risk_alert.stream, list text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o risk_alert.stream_option;
BEGIN
    PERFORM risk_alert_internal._check_length('set_later', list);
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    o.set_later := CASE WHEN btrim(list) <> '' THEN risk_alert_internal._columns(s.relation, list) END;
    o.late_in_packs := NULL;
    IF o.set_later && (s.key || s.event_time) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'the key and the event time of a stream cannot be set later',
            DETAIL = 'A row needs them in order to be scored.',
            HINT = 'Name only outcomes, as in set_later => ''declined''.';
    END IF;
    PERFORM risk_alert_internal._store_options(o);
    PERFORM risk_alert_internal._audit_setting('columns of ' || s.name || ' that are set later', array_to_string(o.set_later, ', '));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_set_later(risk_alert.stream, text) IS
    'internal: sets the columns that get their values after a row was scored';
