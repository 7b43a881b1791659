-- The payload column of a stream, which takes an event in JSON as a whole.  See src/rules/api/event.c.

CREATE FUNCTION risk_alert_internal._change_payload(s risk_alert.stream, payload text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    columns CONSTANT name[] := CASE WHEN btrim(payload) <> '' THEN risk_alert_internal._columns(s.relation, payload) END;
    o risk_alert.stream_option;
BEGIN
    IF columns IS NOT NULL AND NOT EXISTS (
           SELECT FROM pg_attribute a
            WHERE (a.attrelid, ARRAY[a.attname], a.atttypid, a.attgenerated) = (s.relation, columns, 'jsonb'::regtype, '')) THEN
        RAISE datatype_mismatch USING MESSAGE = 'payload must be one column of type jsonb that is not generated',
            HINT = format('ALTER TABLE %s ADD body jsonb -- then name that', risk_alert_internal._qualified(s.relation));
    END IF;
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    o.payload := columns[1];
    PERFORM risk_alert_internal._audit_setting('payload column of ' || s.name, o.payload);
    PERFORM risk_alert_internal._store_options(o);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_payload(risk_alert.stream, text) IS
    'internal: sets the column that takes the whole of an event in JSON';
