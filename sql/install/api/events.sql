-- Writing events that are given as JSON, with the caller's rights.  See src/screen/json/store.c.

CREATE FUNCTION risk_alert.decide(stream text, event jsonb,
        OUT event_key text, OUT decision text, OUT score int, OUT reasons jsonb, OUT version bigint, OUT duplicate bool,
        OUT skipped text, OUT limit_name text)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_decide_event';
COMMENT ON FUNCTION risk_alert.decide(text, jsonb) IS
    'stores an event, given as a JSON object, and returns the decision of the stream''s screen with its reasons and the '
    'version of the rules. A retry with the same key gets the first answer, and `duplicate` is then true. '
    '`skipped` says what could not be evaluated, so that `on_failure` may have decided. `limit_name` is the limit that '
    'has denied the event, if any. See doc/api.md';
REVOKE ALL ON FUNCTION risk_alert.decide(text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.ingest(stream text, events jsonb) RETURNS bigint
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_ingest';
COMMENT ON FUNCTION risk_alert.ingest(text, jsonb) IS
    'stores a JSON array of events, and returns how many were stored. Events whose key is known are left out';
REVOKE ALL ON FUNCTION risk_alert.ingest(text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.update_event(stream text, event_key text, changes jsonb) RETURNS bool
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_update_event';
COMMENT ON FUNCTION risk_alert.update_event(text, text, jsonb) IS
    'records later facts about a stored event, such as a decline or a chargeback. Returns false if there is no such event';
REVOKE ALL ON FUNCTION risk_alert.update_event(text, text, jsonb) FROM PUBLIC;
