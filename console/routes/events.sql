-- Stored and refused events, and why they were decided as they were.

-- route: read find_events(stream, entity_column, value, event_key, decision, rule, since, until, after, max_rows)
SELECT * FROM risk_alert.find_events($1, entity_column => $2, value => $3, event_key => $4, decision => $5, rule => $6,
                                     from_time => $7, to_time => $8, after => $9, max_rows => $10, max_scan => 5000);

-- route: read refused_event(stream, refused_id)
SELECT 'refused' AS source, r.*,
       (SELECT jsonb_agg(to_jsonb(h) || jsonb_build_object('clearance', to_jsonb(c)) ORDER BY h.hit)
        FROM risk_alert.hits h LEFT JOIN risk_alert.clearances c USING (clearance_id) WHERE h.refused_id = $2) AS hits
FROM risk_alert.refused_events r WHERE stream = $1 AND refused_id = $2;

-- route: read rules_of_version(stream, version)
SELECT r.*, h.definition ->> 'review_at' AS review_at, h.definition ->> 'deny_at' AS deny_at
FROM (SELECT definition FROM risk_alert.rule_set_history WHERE stream = $1 AND version = $2
      ORDER BY made_at DESC LIMIT 1) h,
     jsonb_to_recordset(h.definition -> 'rules') r (name text, condition text, former_condition text, decision text);

-- route: read explain_stored(stream, event_key)
SELECT * FROM risk_alert.explain_event($1, $2);
