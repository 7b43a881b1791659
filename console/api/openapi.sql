-- The OpenAPI description.  The paths and schemas of streams are made from their columns, for those that the key's
-- role may use.  A request's numbers may also be strings, for languages that would round them.

-- route: read openapi()
WITH RECURSIVE base_type (stream, field, type) AS (
    SELECT stream, field, type::oid FROM risk_alert.stream_fields
    UNION ALL
    SELECT b.stream, b.field, t.typbasetype FROM base_type b JOIN pg_type t ON t.oid = b.type AND t.typtype = 'd'
), field AS (
    SELECT f.*, jsonb_strip_nulls(jsonb_build_object(
               'description', f.type::text,
               'type', to_jsonb(j.types || CASE WHEN NOT f.not_null AND NOT f.is_key THEN ARRAY['null'] END),
               'format', CASE t.typname WHEN 'timestamptz' THEN 'date-time' WHEN 'date' THEN 'date'
                                        WHEN 'uuid' THEN 'uuid' WHEN 'int8' THEN 'int64' END,
               -- without these, generators make types that hold nothing
               'additionalProperties', CASE WHEN 'object' = ANY (j.types) THEN true END,
               'items', CASE WHEN 'array' = ANY (j.types) THEN '{}'::jsonb END)) AS schema
    FROM risk_alert.stream_fields f JOIN base_type b USING (stream, field)
    JOIN pg_type t ON t.oid = b.type AND t.typtype <> 'd',
    LATERAL (SELECT CASE WHEN t.typname IN ('int2', 'int4') THEN '{integer}'
                         WHEN t.typname = 'int8' THEN '{integer,string}'
                         WHEN t.typname = 'numeric' THEN '{number,string}'
                         WHEN t.typname IN ('float4', 'float8') THEN '{number}'
                         WHEN t.typname = 'bool' THEN '{boolean}'
                         WHEN t.typname IN ('json', 'jsonb') THEN '{object,array,string,number,boolean}'
                         WHEN t.typcategory = 'A' THEN '{array}' WHEN t.typcategory = 'C' THEN '{object}'
                         ELSE '{string}'::text[] END) j (types)
), stream AS (
    -- A name that cannot be part of an identifier is replaced by a digest
    SELECT stream, CASE WHEN stream ~ '^[a-z][a-z0-9_]*$' COLLATE "C" THEN stream
                        ELSE 's' || left(encode(sha256(convert_to(stream, 'UTF8')), 'hex'), 8) END AS id,
           bool_or((to_jsonb(field.*) -> 'is_payload')::bool) IS TRUE AS has_payload,
           jsonb_object_agg(field, schema) AS all_fields,
           jsonb_object_agg(field, schema) FILTER (WHERE (to_jsonb(field.*) -> 'in_gate')::bool)
               - '{key,state,forced,expires_at}'::text[] AS gate_fields,
           jsonb_object_agg(field, schema) FILTER (WHERE may_insert) AS new_fields,
           jsonb_object_agg(field, schema) FILTER (WHERE may_update AND NOT is_key) AS changed_fields,
           jsonb_agg(field) FILTER (WHERE may_insert AND (is_key OR not_null AND NOT has_default)) AS required,
           (SELECT string_agg(CASE WHEN c ~ '[A-Za-z0-9_.~-]' COLLATE "C" THEN c ELSE
                       regexp_replace(encode(convert_to(c, 'UTF8'), 'hex'), '(..)', '%\1', 'g') END, '')
            FROM string_to_table(stream, NULL) c) AS path
    FROM field GROUP BY stream
), schema (name, fields, required, is_open) AS (
    SELECT id || '_event', new_fields, required, has_payload FROM stream
    UNION ALL SELECT id || '_changes', changed_fields, NULL, false FROM stream
    UNION ALL SELECT id || '_draft', all_fields, NULL, has_payload FROM stream
    UNION ALL SELECT id || '_payment', gate_fields, NULL, false FROM stream
), operation (path, method, id, summary, function, body, reply, parameters) AS (
    SELECT '/v1/streams/' || s.path || o.path, o.method, o.verb || '_' || s.id, o.summary, o.function,
           format(o.body, '#/components/schemas/' || s.id)::jsonb, o.reply, o.parameters::jsonb
    FROM stream s, LATERAL (VALUES
        ('/decisions', 'post', 'decide', 'Store an event and get its decision; a retry gets the first answer',
         'decide', '{"$ref": "%s_event"}', 'Decision', '[]', s.new_fields),
        ('/assessments', 'post', 'assess', 'Score an event without storing it',
         'risk_assess', '{"$ref": "%s_draft"}', 'Assessment', '[]', s.all_fields),
        ('/events', 'post', 'ingest', 'Store events; those whose key is known are left out',
         'ingest', '{"type": "array", "maxItems": 1000, "items": {"$ref": "%s_event"}}', 'Stored', '[]', s.new_fields),
        ('/events/{key}', 'patch', 'update', 'Record later facts about an event',
         'update_event', '{"$ref": "%s_changes"}', 'Updated',
         '[{"name": "key", "in": "path", "required": true, "schema": {"type": "string"}}]', s.changed_fields),
        ('/events/{key}', 'get', 'status', 'Read an event''s present decision, its review and its outcome',
         'event_status', NULL, 'EventStatus',
         '[{"name": "key", "in": "path", "required": true, "schema": {"type": "string"}}]', s.all_fields),
        ('/events/{key}/verdict', 'post', 'settle', 'Approve or deny a payment that waits for a verdict',
         'settle_review', '{"$ref": "#/components/schemas/Verdict"}', 'Changed',
         '[{"name": "key", "in": "path", "required": true, "schema": {"type": "string"}}]', s.all_fields),
        ('/payable', 'post', 'payable', 'Ask whether stored payments could be paid now',
         'payable', '{"$ref": "#/components/schemas/Keys"}', 'Payable', '[]', s.all_fields),
        ('/limits/{limit}/status', 'post', 'limit_status', 'Read what an entity has left under a limit',
         'limit_status', '{"$ref": "#/components/schemas/Entity"}', 'LimitStatus',
         '[{"name": "limit", "in": "path", "required": true, "schema": {"type": "string"}}]', s.all_fields),
        ('/limits/{limit}/overrides', 'post', 'override_limit', 'Give an entity another maximum under a limit',
         'override_limit', '{"$ref": "#/components/schemas/Override"}', 'Action',
         '[{"name": "limit", "in": "path", "required": true, "schema": {"type": "string"}}]', s.all_fields)
    ) o (path, method, verb, summary, function, body, reply, parameters, fields)
    WHERE o.fields IS NOT NULL
    UNION ALL
    SELECT format('/v1/gates/%s/%s', s.path, o.verb), 'post', o.verb || '_' || s.id, o.summary, o.verb,
           format('{"type": "object", "required": %s, "additionalProperties": false, "properties": {"key": {"type": "string"}%s}}',
                  o.required, CASE WHEN o.verb <> 'cancel' THEN format(
                      ', "payment": {"$ref": "#/components/schemas/%s_payment"}, "forced": {"type": "boolean"}', s.id) END)::jsonb,
           'GateAnswer', '[]'
    FROM stream s, (VALUES
        ('reserve', 'Judge a payment, and take room for it under the limits', '["key", "payment"]'),
        ('spend', 'Check a payment for the last time before it is charged', '["key"]'),
        ('cancel', 'Give the room of a payment back', '["key"]')) o (verb, summary, required)
    WHERE s.gate_fields IS NOT NULL
    UNION ALL VALUES
        ('/v1/alerts', 'get', 'list_alerts', 'Read the alerts raised or escalated since a cursor',
         'alerts_since', NULL::jsonb, 'Alerts',
         '[{"name": "cursor", "in": "query", "schema": {"type": "string"}},
           {"name": "limit", "in": "query", "schema": {"type": "integer", "minimum": 1, "maximum": 1000}},
           {"name": "changes", "in": "query", "schema": {"type": "boolean"}}]'::jsonb),
        ('/v1/alerts/{alert_id}', 'get', 'get_alert', 'Read an alert with its outcome and reviews',
         'alert_details', NULL, 'AlertDetails',
         '[{"name": "alert_id", "in": "path", "required": true, "schema": {"type": "string"}}]'),
        ('/v1/alerts/{alert_id}/resolution', 'post', 'resolve_alert', 'Close an alert',
         'resolve_alerts', '{"$ref": "#/components/schemas/Resolution"}', 'Resolved',
         '[{"name": "alert_id", "in": "path", "required": true, "schema": {"type": "string"}}]'),
        ('/v1/lists/{list}/entries', 'post', 'add_entry', 'Add a value to a list, or set its expiry and note',
         'list_add', '{"$ref": "#/components/schemas/Entry"}', 'Added',
         '[{"name": "list", "in": "path", "required": true, "schema": {"type": "string"}}]'),
        ('/v1/lists/{list}/entries/{value}', 'delete', 'remove_entry', 'Remove a value from a list',
         'list_remove', NULL, 'Removed',
         '[{"name": "list", "in": "path", "required": true, "schema": {"type": "string"}},
           {"name": "value", "in": "path", "required": true, "schema": {"type": "string"}},
           {"name": "cluster", "in": "query", "schema": {"type": "boolean"}}]'),
        ('/v1/parties/{kind}/blocks', 'post', 'block_party', 'Deny the payments of a party',
         'block_party', '{"$ref": "#/components/schemas/Block"}', 'Action',
         '[{"name": "kind", "in": "path", "required": true, "schema": {"type": "string"}}]'),
        ('/v1/parties/{kind}/blocks/{value}', 'delete', 'unblock_party', 'End the block of a party',
         'unblock_party', NULL, 'Action',
         '[{"name": "kind", "in": "path", "required": true, "schema": {"type": "string"}},
           {"name": "value", "in": "path", "required": true, "schema": {"type": "string"}},
           {"name": "note", "in": "query", "required": true, "schema": {"type": "string"}}]'),
        ('/healthz', 'get', 'health', 'Check that the database can be used', NULL, NULL, 'Health',
         '[{"name": "protection", "in": "query", "schema": {"type": "boolean"},
            "description": "also fail unless all streams are protected; needs a key"}]')
), path AS (
    SELECT path, jsonb_object_agg(method, jsonb_strip_nulls(jsonb_build_object(
               'operationId', id, 'summary', summary, 'parameters', parameters,
               'security', CASE WHEN function IS NULL THEN '[]'::jsonb END,
               'requestBody',
               ('{"required": true, "content": {"application/json": {"schema": ' || body::text || '}}}')::jsonb,
               'responses', format('{"default": {"$ref": "#/components/responses/Problem"},
                   "200": {"description": "Done",
                   "content": {"application/json": {"schema": {"$ref": "#/components/schemas/%s"}}}}}', reply)::jsonb)))
           AS item
    FROM operation
    WHERE function IS NULL OR EXISTS (SELECT FROM pg_proc p WHERE p.pronamespace = 'risk_alert'::regnamespace
                                      AND p.proname = function AND has_function_privilege(p.oid, 'EXECUTE'))
    GROUP BY path
)
SELECT json_build_object(
    'openapi', '3.1.0',
    'info', json_build_object('title', 'risk_alert', 'version', '1'),
    'security', '[{"key": []}]'::jsonb,
    'paths', (SELECT jsonb_object_agg(path, item) FROM path),
    'components', json_build_object(
        'securitySchemes', '{"key": {"type": "http", "scheme": "bearer"}}'::jsonb,
        'responses', '{"Problem": {"description": "An error; after status 503, send the same request again",
            "content": {"application/problem+json": {"schema": {"$ref": "#/components/schemas/Problem"}}}}}'::jsonb,
        'schemas', (SELECT COALESCE(jsonb_object_agg(name, jsonb_build_object(
                               'type', 'object', 'properties', CASE WHEN is_open THEN '{}' ELSE fields END,
                               'required', CASE WHEN is_open OR required IS NULL THEN '[]' ELSE required END,
                               'additionalProperties', is_open)), '{}')
                    FROM schema WHERE fields IS NOT NULL) || '{
    "Reason": {"type": "object", "required": ["rule", "points"], "properties": {
        "rule": {"type": "string"}, "points": {"type": "integer"}, "text": {"type": ["string", "null"]}}},
    "Decision": {"type": "object", "required": ["event_key", "decision", "duplicate"], "properties": {
        "event_key": {"type": "string"}, "duplicate": {"type": "boolean"},
        "decision": {"type": "string"},
        "skipped": {"type": ["string", "null"], "description": "what could not be evaluated"},
        "limit_name": {"type": ["string", "null"], "description": "the limit that has denied the event"},
        "score": {"type": ["integer", "null"]}, "version": {"type": ["integer", "null"]},
        "reasons": {"type": ["array", "null"], "items": {"$ref": "#/components/schemas/Reason"}}}},
    "Assessment": {"type": "object", "required": ["decision", "score", "reasons", "features", "version"],
        "properties": {
        "decision": {"type": "string"}, "score": {"type": "integer"}, "version": {"type": "integer"},
        "reasons": {"type": "array", "items": {"$ref": "#/components/schemas/Reason"}},
        "features": {"type": "object", "additionalProperties": true}}},
    "Alert": {"type": "object", "required": ["alert_id", "event", "stream", "happened_at"], "properties": {
        "alert_id": {"type": "string"}, "event": {"type": "string"}, "event_key": {"type": ["string", "null"]},
        "stream": {"type": "string"}, "entity": {"type": ["string", "null"]}, "score": {"type": "integer"},
        "decision": {"type": "string"}, "severity": {"type": "string"},
        "happened_at": {"type": "string", "format": "date-time"}, "outcome": {"type": ["string", "null"]},
        "reasons": {"type": "array", "items": {"$ref": "#/components/schemas/Reason"}}}},
    "Review": {"type": "object", "required": ["state", "deadline"], "properties": {
        "state": {"type": "string", "enum": ["waiting", "approved", "denied"]}, "event_key": {"type": "string"},
        "deadline": {"type": "string", "format": "date-time"}, "timed_out": {"type": "boolean"},
        "first_approved_at": {"type": "string", "format": "date-time"}, "revision": {"type": "integer"},
        "decided_at": {"type": ["string", "null"], "format": "date-time"}}},
    "EventStatus": {"type": "object", "required": ["event_key"], "properties": {
        "event_key": {"type": "string"}, "decision": {"type": ["string", "null"]}, "score": {"type": ["integer", "null"]},
        "reasons": {"type": ["array", "null"], "items": {"$ref": "#/components/schemas/Reason"}},
        "review": {"oneOf": [{"$ref": "#/components/schemas/Review"}, {"type": "null"}]},
        "alert_id": {"type": ["string", "null"]}, "outcome": {"type": ["string", "null"]}}},
    "AlertDetails": {"type": "object", "required": ["alert_id", "stream", "status", "reviews"], "properties": {
        "alert_id": {"type": "string"}, "stream": {"type": "string"}, "entity": {"type": ["string", "null"]},
        "event_key": {"type": ["string", "null"]}, "events": {"type": "integer"}, "score": {"type": "integer"},
        "decision": {"type": "string"}, "severity": {"type": "string"}, "status": {"type": "string"},
        "outcome": {"type": ["string", "null"]}, "raised_at": {"type": "string", "format": "date-time"},
        "reasons": {"type": "array", "items": {"$ref": "#/components/schemas/Reason"}},
        "reviews": {"type": "array", "items": {"$ref": "#/components/schemas/Review"}}}},
    "Alerts": {"type": "object", "required": ["alerts", "next_cursor"], "properties": {
        "alerts": {"type": "array", "items": {"$ref": "#/components/schemas/Alert"}},
        "next_cursor": {"type": "string"}}},
    "Resolution": {"type": "object", "required": ["outcome"], "additionalProperties": false, "properties": {
        "outcome": {"type": "string", "enum": ["true_positive", "false_positive", "inconclusive"]},
        "note": {"type": "string"}, "snooze": {"type": "string", "description": "an interval, such as P7D"},
        "take_over": {"type": "boolean"}}},
    "Entry": {"type": "object", "required": ["value"], "additionalProperties": false, "properties": {
        "value": {"type": "string"}, "expires": {"type": "string", "format": "date-time"},
        "note": {"type": "string"}, "cluster": {"type": "boolean"}}},
    "GateAnswer": {"type": "object", "required": ["decision", "duplicate"], "properties": {
        "decision": {"type": "string"}, "state": {"type": ["string", "null"]}, "duplicate": {"type": "boolean"},
        "code": {"type": ["string", "null"], "description": "why it is not approved; a shopper may see this"},
        "limit_name": {"type": ["string", "null"]}, "resets_at": {"type": ["string", "null"], "format": "date-time"},
        "expires_at": {"type": ["string", "null"], "format": "date-time"}, "score": {"type": ["integer", "null"]},
        "reasons": {"type": ["array", "null"], "items": {"$ref": "#/components/schemas/Reason"}}}},
    "Verdict": {"type": "object", "required": ["decision"], "additionalProperties": false, "properties": {
        "decision": {"type": "string", "enum": ["approve", "deny"]}, "note": {"type": "string"},
        "take_over": {"type": "boolean"}, "if_revision": {"type": "integer"}}},
    "Keys": {"type": "object", "required": ["event_keys"], "additionalProperties": false, "properties": {
        "event_keys": {"type": "array", "items": {"type": "string"}}}},
    "Payable": {"type": "object", "required": ["payments"], "properties": {"payments": {"type": "array", "items": {
        "type": "object", "required": ["event_key", "payable"], "properties": {
        "event_key": {"type": "string"}, "payable": {"type": "boolean"}, "decision": {"type": ["string", "null"]},
        "limit_name": {"type": ["string", "null"]}, "reason": {"type": ["string", "null"]}}}}}},
    "Entity": {"type": "object", "required": ["entity"], "additionalProperties": false, "properties": {
        "entity": {"type": "object", "additionalProperties": true}}},
    "LimitStatus": {"type": "object", "required": ["maximum", "used", "left"], "properties": {
        "maximum": {"type": ["string", "null"]}, "used": {"type": ["string", "null"]}, "left": {"type": ["string", "null"]},
        "frees_at": {"type": ["string", "null"], "format": "date-time"}}},
    "Override": {"type": "object", "required": ["entity", "maximum", "note"], "additionalProperties": false, "properties": {
        "entity": {"type": "object", "additionalProperties": true},
        "maximum": {"type": ["number", "string", "null"], "description": "null restores the usual maximum"},
        "until": {"type": "string", "format": "date-time"}, "note": {"type": "string"}}},
    "Block": {"type": "object", "required": ["value", "note"], "additionalProperties": false, "properties": {
        "value": {"type": "string"}, "until": {"type": "string", "format": "date-time"}, "note": {"type": "string"}}},
    "Action": {"type": "object", "required": ["state"], "properties": {"state": {"type": "string", "enum": ["active", "pending"]}}},
    "Changed": {"type": "object", "required": ["changed"], "properties": {"changed": {"type": "boolean"}}},
    "Stored": {"type": "object", "required": ["stored"], "properties": {"stored": {"type": "integer"}}},
    "Updated": {"type": "object", "required": ["updated"], "properties": {"updated": {"type": "boolean"}}},
    "Resolved": {"type": "object", "required": ["resolved"], "properties": {"resolved": {"type": "boolean"}}},
    "Added": {"type": "object", "required": ["added"], "properties": {"added": {"type": "boolean"}}},
    "Removed": {"type": "object", "required": ["removed"], "properties": {"removed": {"type": "boolean"}}},
    "Health": {"type": "object", "required": ["status"], "properties": {"status": {"type": "string"},
        "streams": {"type": "object", "additionalProperties": {"type": "string"}}}},
    "Problem": {"type": "object", "required": ["status", "title", "detail", "sqlstate"], "properties": {
        "status": {"type": "integer"}, "title": {"type": "string"}, "detail": {"type": "string"},
        "field": {"type": "string"}, "explanation": {"type": "string"}, "hint": {"type": "string"},
        "sqlstate": {"type": "string"}, "index": {"type": "integer", "description": "of the event in a batch"}}}
}'));
