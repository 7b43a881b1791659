-- The statements of the HTTP API.  Each returns its reply as one JSON object, or no row for status 404.
-- endpoint.c has their paths, and openapi.sql their description.  This interface is released.

-- route: write decide(stream, body)
SELECT to_json(d) FROM risk_alert.decide($1, risk_alert.check_events($1, $2, true)) d;

-- route: read assess(stream, body)
SELECT json_build_object('decision', decision, 'score', score, 'reasons', reasons, 'features', features,
                         'version', rule_set_version)
FROM risk_alert.risk_assess($1, risk_alert.check_events($1, $2, false));

-- route: write ingest(stream, body)
SELECT json_build_object('stored', risk_alert.ingest($1, risk_alert.check_events($1, $2, true)));

-- route: write update_event(stream, key, body)
SELECT '{"updated": true}' WHERE risk_alert.update_event($1, $2, $3);

-- route: read event(stream, key)
SELECT s FROM risk_alert.event_status($1, $2) s WHERE s IS NOT NULL;

-- route: write verdict(stream, key, decision, note, take_over, if_revision)
SELECT json_build_object('changed', risk_alert.settle_review($1, $2, $3, $4, COALESCE($5, false), ($6::jsonb ->> 'if_revision')::int));

-- route: write payable(stream, event_keys)
SELECT json_build_object('payments', COALESCE(json_agg(p), '[]'))
FROM jsonb_to_record(COALESCE($2::jsonb, '{}')) b (event_keys text[]), risk_alert.payable($1, b.event_keys) p;

-- Amounts are strings, so that they keep all digits
-- route: read limit_status(stream, limit, entity)
SELECT json_build_object('maximum', maximum::text, 'used', used::text, 'left', "left"::text, 'frees_at', frees_at)
FROM risk_alert.limit_status($1, $2, $3::jsonb -> 'entity');

-- route: write override_limit(stream, limit, entity, maximum, until, note)
SELECT json_build_object('state', risk_alert.override_limit($1, $2, $3::jsonb -> 'entity',
    -- null ends an override, so a missing field must fail instead; $3 and $4 are both the whole body, if their field is not null
    (COALESCE($4::jsonb -> 'maximum', $3::jsonb -> 'maximum', '"no field maximum"') #>> '{}')::numeric, $5, $6));

-- route: write reserve(gate, key, payment, forced)
SELECT to_json(a) FROM risk_alert.reserve($1, $2, $3::jsonb -> 'payment', $4) a;

-- route: write spend(gate, key, payment, forced)
SELECT to_json(a) FROM risk_alert.spend($1, $2, $3::jsonb -> 'payment', $4) a;

-- route: write cancel_payment(gate, key)
SELECT to_json(a) FROM risk_alert.cancel($1, $2) a;

-- route: write block_party(kind, value, until, note)
SELECT json_build_object('state', risk_alert.block_party($1, $2::text, $3, $4));

-- route: write unblock_party(kind, value, note)
SELECT json_build_object('state', risk_alert.unblock_party($1, $2::text, $3));

-- route: read alert(alert_id)
SELECT jsonb_object_agg(k, d -> k) || jsonb_build_object('reviews', (
           SELECT COALESCE(jsonb_agg(r - '{stream,alert_id,rules,score}'::text[]), '[]') FROM jsonb_array_elements(d -> 'reviews') r))
FROM risk_alert.alert_details($1::bigint) d,
     unnest('{alert_id,stream,entity,event_key,events,score,decision,severity,reasons,status,outcome,raised_at}'::text[]) k
GROUP BY d;

-- Ids are strings, since those of a cluster can exceed what JavaScript's numbers hold
-- route: read alerts(cursor, limit, changes)
SELECT json_build_object(
           'alerts', COALESCE(json_agg(json_build_object(
               'alert_id', alert_id::text, 'event', event, 'event_key', event_key, 'stream', stream, 'entity', entity,
               'score', score, 'decision', decision, 'severity', severity, 'happened_at', happened_at,
               'outcome', outcome, 'reasons', reasons)
               ORDER BY ordinality), '[]'),
           'next_cursor', COALESCE(min(next_cursor), $1, ''))
FROM risk_alert.alerts_since(NULLIF($1, ''), LEAST($2, 1000), COALESCE($3, false)) WITH ORDINALITY;

-- route: write resolve(alert_id, outcome, note, snooze, take_over)
SELECT '{"resolved": true}' FROM risk_alert.resolve($1::bigint, $2, $3, $4, COALESCE($5, false));

-- route: write list_add(list, value, expires, note, cluster)
SELECT json_build_object('added', risk_alert.list_add($1, $2, $3, $4, $5));

-- route: write list_remove(list, value, cluster)
SELECT json_build_object('removed', risk_alert.list_remove($1, $2, $3));

-- For webhook.c: the signature of the only item in Adyen's message, and the text that it signs
-- route: read adyen_signature(body)
SELECT json_build_object('signature', i #>> '{additionalData,hmacSignature}', 'message', array_to_string(ARRAY[
           i ->> 'pspReference', i ->> 'originalReference', i ->> 'merchantAccountCode', i ->> 'merchantReference',
           i #>> '{amount,value}', i #>> '{amount,currency}', i ->> 'eventCode', i ->> 'success'], ':', ''))
FROM jsonb_extract_path($1, 'notificationItems') items, jsonb_extract_path(items, '0', 'NotificationRequestItem') i
WHERE items -> 0 IS NOT NULL AND items -> 1 IS NULL;

-- route: read health(protection)
SELECT '{"status": "ok"}' WHERE $1::bool IS NOT TRUE;

-- api.c reads the status from the beginning of the reply
-- route: read protection(protection)
SELECT format('{"status": "%s", "streams": %s}', COALESCE(max(NULLIF(state, 'protecting')), 'ok'),
              COALESCE(json_object_agg(stream, state), '{}'))
FROM risk_alert.protection HAVING $1::text IS NOT NULL;
