-- Stored and refused events, and why they were decided as they were.

-- A fate only narrows the search to the decisions that can lead to it; the page leaves out the rows with another fate.
-- route: read find_events(stream, entity_column, value, event_key, decision, rule, since, until, after, max_rows, fate)
WITH found AS MATERIALIZED (
    SELECT e.*, e FROM unnest(CASE WHEN $5::text IS NOT NULL THEN ARRAY[$5] WHEN $11::text = 'waiting' THEN '{review,refused}'
                                   WHEN $11 IN ('refused', 'denied', 'expired') THEN '{deny}' ELSE '{NULL}' END) d,
         risk_alert.find_events($1, entity_column => $2, value => $3, event_key => $4, decision => d, rule => $6,
                                from_time => $7, to_time => $8, after => $9, max_rows => $10, max_scan => 5000) e
    ORDER BY e.event_time DESC, e.source, e.refused_id DESC, e.event_key COLLATE "C" DESC LIMIT COALESCE($10, 50))
SELECT (f.e).*, p.amount, p.currency, p.fate, p.is_fraud, p.verdict FROM found f
LEFT JOIN risk_alert_internal._with_fates($1, ARRAY(SELECT e FROM found WHERE source <> 'unsearched'), current_setting('search_path')) p
       ON p.event_time = f.event_time AND COALESCE('r' || p.refused_id, 's' || p.event_key) = COALESCE('r' || f.refused_id, 's' || f.event_key)
WHERE f.event_time >= ALL (SELECT event_time FROM found WHERE source = 'unsearched')
ORDER BY f.event_time DESC, f.source, f.refused_id DESC, f.event_key COLLATE "C" DESC;

-- route: read refused_event(stream, refused_id)
SELECT 'refused' AS source, r.*,
       (SELECT jsonb_agg(to_jsonb(h) || jsonb_build_object('clearance', to_jsonb(c)) ORDER BY h.hit)
        FROM risk_alert.hits h LEFT JOIN risk_alert.clearances c USING (clearance_id) WHERE h.refused_id = $2) AS hits,
       (SELECT to_jsonb(v) FROM risk_alert.reviews v
        WHERE v.stream = $1 AND v.event_key = r.event_key AND v.refused AND v.state IN ('approved', 'denied') LIMIT 1) AS verdict
FROM risk_alert.refused_events r WHERE stream = $1 AND refused_id = $2;

-- route: read rules_of_version(stream, version)
SELECT r.*, h.definition ->> 'review_at' AS review_at, h.definition ->> 'deny_at' AS deny_at
FROM (SELECT definition FROM risk_alert.rule_set_history WHERE stream = $1 AND version = $2
      ORDER BY made_at DESC LIMIT 1) h,
     jsonb_to_recordset(h.definition -> 'rules') r (name text, condition text, former_condition text, decision text);

-- route: read explain_stored(stream, event_key)
SELECT * FROM risk_alert.explain_event($1, $2);
