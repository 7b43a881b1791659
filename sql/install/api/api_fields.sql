-- What the HTTP API needs to know about the fields of events.

CREATE FUNCTION risk_alert.check_events(stream text, events jsonb, need_keys bool) RETURNS jsonb
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_events';
COMMENT ON FUNCTION risk_alert.check_events(text, jsonb, bool) IS
    'for the API server: returns an event or an array of events unchanged, or raises the error that `decide()` would '
    'for an unknown field or a bad value. With `need_keys`, each event must have its key';
REVOKE ALL ON FUNCTION risk_alert.check_events(text, jsonb, bool) FROM PUBLIC;

-- The view leaves out the columns that triggers fill.  They are found in the triggers' arguments: for screen(), the
-- first two (score and decision) and its options, and for confirm(), the first (the end of a reservation).
-- pg_trigger stores the arguments as bytes, each followed by a zero, so they are compared in that form.
CREATE VIEW risk_alert.stream_fields AS
    SELECT s.name AS stream, a.attname AS field, a.atttypid::regtype AS type, a.attname = ANY (s.key) AS is_key,
           a.attnotnull OR a.attname = s.event_time AS not_null,
           a.atthasdef OR a.attidentity <> '' AS has_default,
           pg_catalog.has_column_privilege(a.attrelid, a.attnum, 'INSERT') AS may_insert,
           pg_catalog.has_column_privilege(a.attrelid, a.attnum, 'UPDATE') AS may_update,
           EXISTS (SELECT FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id AND o.payload = a.attname) AS is_payload
      FROM risk_alert.stream s JOIN pg_catalog.pg_attribute a ON a.attrelid = s.relation,
           pg_catalog.decode('00', 'hex') zero,
           pg_catalog.convert_to(a.attname, pg_catalog.getdatabaseencoding()) bytes
     WHERE a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '' AND a.attidentity <> 'a'
       AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger t
                        WHERE t.tgrelid = a.attrelid
                          AND (t.tgfoid = pg_catalog.to_regproc('risk_alert.screen')
                               AND (position(zero || bytes || zero IN zero || t.tgargs) > 0
                                    OR position('_column=' || bytes || zero IN t.tgargs) > 0)
                               OR t.tgfoid = pg_catalog.to_regproc('risk_alert.confirm')
                               AND position(bytes || zero IN t.tgargs) = 1));
COMMENT ON VIEW risk_alert.stream_fields IS
    'the fields that an event can have: the columns of its table that are neither generated nor filled in by risk_alert';
COMMENT ON COLUMN risk_alert.stream_fields.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stream_fields.field IS 'name of the column';
COMMENT ON COLUMN risk_alert.stream_fields.type IS 'its type';
COMMENT ON COLUMN risk_alert.stream_fields.is_key IS 'whether it is part of the stream''s key';
COMMENT ON COLUMN risk_alert.stream_fields.not_null IS 'whether null is refused';
COMMENT ON COLUMN risk_alert.stream_fields.has_default IS 'whether it gets a value if an event has none';
COMMENT ON COLUMN risk_alert.stream_fields.may_insert IS 'whether the current role can set it in a new event';
COMMENT ON COLUMN risk_alert.stream_fields.may_update IS 'whether the current role can change it';
COMMENT ON COLUMN risk_alert.stream_fields.is_payload IS 'whether it takes the whole of a new event, which then has any fields';
