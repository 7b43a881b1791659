-- What the HTTP API needs to know about the fields of events.

CREATE FUNCTION risk_alert.check_events(stream text, events jsonb, need_keys bool) RETURNS jsonb
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_events';
COMMENT ON FUNCTION risk_alert.check_events(text, jsonb, bool) IS
    'for the API server: returns an event or an array of events unchanged, or raises the error that decide() would '
    'for an unknown field or a bad value. With `need_keys`, each event must have its key';
REVOKE ALL ON FUNCTION risk_alert.check_events(text, jsonb, bool) FROM PUBLIC;

-- The view leaves out the columns that triggers fill.  They are found in the triggers' arguments: for screen(), the
-- score, the decision and the like, and for confirm(), the first (the end of a reservation).
CREATE VIEW risk_alert.stream_fields AS
    SELECT s.name AS stream, a.attname AS field, a.atttypid::regtype AS type, a.attname = ANY (s.key) AS is_key,
           a.attnotnull OR a.attname = s.event_time AS not_null,
           a.atthasdef OR a.attidentity <> '' AS has_default,
           pg_catalog.has_column_privilege(a.attrelid, a.attnum, 'INSERT') AS may_insert,
           pg_catalog.has_column_privilege(a.attrelid, a.attnum, 'UPDATE') AS may_update,
           EXISTS (SELECT FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id AND o.payload = a.attname) AS is_payload,
           risk_alert_internal._is_gate(s.relation) AS in_gate
      FROM risk_alert.stream s
     CROSS JOIN LATERAL (SELECT ARRAY(
                SELECT pg_catalog.unnest(CASE WHEN t.tgfoid = pg_catalog.to_regproc('risk_alert.confirm') THEN g[1:1]
                                              ELSE (risk_alert_internal._parse_screen(g)).columns END)
                  FROM pg_catalog.pg_trigger t, risk_alert_internal._trigger_arguments(t.tgrelid, t.tgname) g
                 WHERE t.tgrelid = s.relation AND t.tgfoid IN (pg_catalog.to_regproc('risk_alert.screen'),
                                                               pg_catalog.to_regproc('risk_alert.confirm')))
                OFFSET 0) f (filled)
      JOIN pg_catalog.pg_attribute a ON a.attrelid = s.relation
     WHERE a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = '' AND a.attidentity <> 'a'
       AND a.attname <> ALL (f.filled);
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
COMMENT ON COLUMN risk_alert.stream_fields.in_gate IS 'whether the stream is a gate';
