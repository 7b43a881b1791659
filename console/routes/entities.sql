-- All about one card, terminal or customer.

-- route: read entity_events(stream, entity_column, value, max_rows, scan)
SELECT * FROM risk_alert.entity_events($1, $2, $3, max_rows => $4, require_index => $5::bool IS NOT TRUE);

-- The entity's own alerts, and those of the events that the page shows.  entity_alerts() may read all its events.
-- route: read entity_alerts(stream, entity, alert_ids)
SELECT a.* FROM unnest('{open,resolved}'::text[]) queue, LATERAL (
    SELECT * FROM risk_alert.alert_queue(queue, $1, search => $2, max_scan => 1000)
    UNION
    SELECT * FROM risk_alert.alert_queue(queue, alert_ids => ARRAY(SELECT jsonb_array_elements_text($3)::bigint))) a
ORDER BY queue, raised_at DESC, alert_id DESC LIMIT 50;

-- hops() is about a pair of accounts, so it has no value for one of them.
-- route: read entity_features(stream, entity_column, value)
SELECT f.feature, f.aggregate, f.within, f.include_current AND f.source IS NULL AS include_current,
       a.features ->> f.feature AS value
FROM risk_alert.streams s,
     risk_alert.risk_assess(s.stream, jsonb_build_object(COALESCE(s.payload::text, $2::text), NULL, $2::text, $3::text)) a,
     risk_alert.features f
WHERE s.stream = $1::text AND f.stream = $1::text AND f.lookup = ARRAY[$2::text::name] AND f.lookup_sql IS NULL AND f.entity_sql IS NULL
  AND NOT starts_with(f.aggregate, 'hops(')
ORDER BY f.feature;

-- route: read entity_references(stream, entity_column, value)
SELECT * FROM risk_alert.entity_references($1, $2, $3);

-- route: read entity_lists(stream, entity_column, value)
SELECT * FROM risk_alert.entity_lists($1, $2, $3);

-- route: read entity_snoozes(stream, entity_column, value)
SELECT * FROM risk_alert.entity_snoozes($1, $2, $3);

-- route: read linked_entities(stream, entity_column, value, within, around, max_entities)
SELECT * FROM risk_alert.linked_entities($1, $2, $3, within => $4, around => $5, max_entities => $6);
