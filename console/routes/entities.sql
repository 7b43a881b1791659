-- All about one card, terminal or customer.

-- route: read entity_events(stream, entity_column, value, max_rows)
SELECT * FROM risk_alert.entity_events($1, $2, $3, max_rows => $4);

-- route: read entity_alerts(stream, entity_column, value)
SELECT alert_id, severity, entity, alert_amount AS amount, reason, status, assignee, outcome, raised_at
FROM risk_alert.entity_alerts($1, $2, $3, max_rows => 50)
ORDER BY raised_at DESC, alert_id DESC;

-- hops() is about a pair of accounts, so it has no value for one of them.
-- route: read entity_features(stream, entity_column, value)
SELECT f.feature, f.aggregate, f.within, f.include_current AND f.source IS NULL AS include_current,
       a.features ->> f.feature AS value
FROM risk_alert.risk_assess($1::text, jsonb_build_object($2::text, $3::text)) a, risk_alert.features f
WHERE f.stream = $1::text AND f.lookup = ARRAY[$2::text::name] AND f.lookup_sql IS NULL AND f.entity_sql IS NULL
  AND NOT starts_with(f.aggregate, 'hops(')
ORDER BY f.feature;

-- route: read entity_refusals(stream, entity_column, value)
SELECT refused_id, event_time, rules, error, event FROM risk_alert.refused_events
WHERE stream = $1 AND entity = $2::text || '=' || $3::text ORDER BY refused_id DESC LIMIT 25;

-- route: read entity_lists(stream, entity_column, value)
SELECT * FROM risk_alert.entity_lists($1, $2, $3);

-- route: read entity_snoozes(stream, entity_column, value)
SELECT * FROM risk_alert.entity_snoozes($1, $2, $3);
