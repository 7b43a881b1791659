-- The queue, an alert, and what analysts do with it.

-- route: read queue(queue, stream, severity, rule, search, assigned_to, since, until, containing, after, max_rows, max_scan)
SELECT * FROM risk_alert.alert_queue(queue => $1, stream => $2, severity => $3, rule => $4, search => $5,
                                     assignee => $6, from_time => $7, to_time => $8, containing => $9,
                                     after => $10, max_rows => $11, max_scan => $12);

-- route: read queue_counts(queue, stream, severity, rule, search, assigned_to, since, until, containing, max_scan)
SELECT * FROM risk_alert.alert_counts(queue => $1, stream => $2, severity => $3, rule => $4, search => $5,
                                      assignee => $6, from_time => $7, to_time => $8, containing => $9, max_scan => $10);

-- Groups, and colleagues who can no longer log in, have alerts too.
-- route: read assignees()
SELECT rolname AS assignee FROM pg_roles
WHERE NOT rolsuper AND rolname <> 'risk_alert_analyst' AND pg_has_role(oid, 'risk_alert_analyst', 'MEMBER') ORDER BY 1;

-- route: read alert(alert_id)
SELECT risk_alert.alert_details($1) AS alert;

-- route: read alert_item(alert_id)
SELECT * FROM risk_alert.alert_item($1);

-- route: read alert_row(alert_id)
SELECT * FROM risk_alert.alert_row($1);

-- route: read explain_alert(alert_id)
SELECT * FROM risk_alert.explain_alert($1);

-- route: read related_alerts(stream, search)
SELECT * FROM risk_alert.alert_queue('open', stream => $1, search => $2, max_rows => 10, max_scan => 1000)
UNION ALL
SELECT * FROM risk_alert.alert_queue('resolved', stream => $1, search => $2, max_rows => 10, max_scan => 1000);

-- route: write next_alert(stream)
SELECT alert_id FROM risk_alert.next_alert($1);

-- route: write resolve(alert_id, outcome, note, snooze, take_over, if_events)
SELECT risk_alert.resolve(alert_id => $1, outcome => $2, note => $3, snooze => $4, take_over => $5,
                          if_events => $6);

-- route: write resolve_alerts(alert_ids, outcome, note, take_over, if_events)
SELECT risk_alert.resolve_alerts(ARRAY(SELECT jsonb_array_elements_text($1)::bigint), $2, $3, $4,
         if_events => CASE WHEN $5::jsonb IS NOT NULL THEN ARRAY(SELECT jsonb_array_elements_text($5)::bigint) END) AS resolved;

-- route: read clock()
SELECT now();

-- route: write resolve_unchanged(seen, outcome, note, seen_at)
SELECT cardinality(ids) AS done, risk_alert.resolve_alerts(ids, $2, $3, take_over => true)
FROM risk_alert.unchanged_alerts($1, $4) ids;

-- route: write assign_unchanged(seen, assignee, seen_at)
SELECT count(CASE WHEN $2::text IS NULL THEN risk_alert.unassign(id) ELSE risk_alert.assign(id, $2) END IS NULL) AS done
FROM unnest(risk_alert.unchanged_alerts($1, $3)) id;

-- route: write reopen(alert_id, note)
SELECT risk_alert.reopen($1, $2);

-- route: write assign(alert_id, assignee)
SELECT risk_alert.assign($1, $2);

-- route: write unassign(alert_id)
SELECT risk_alert.unassign($1);

-- route: write add_note(alert_id, note)
SELECT risk_alert.add_note($1, $2);

-- route: write snooze(alert_id, duration, reason)
SELECT risk_alert.snooze($1, now() + $2::interval, $3);

-- route: read snoozes(after, max_rows)
SELECT *, snooze_id AS cursor FROM risk_alert.snoozes
WHERE $1::bigint IS NULL OR snooze_id < $1 ORDER BY snooze_id DESC LIMIT $2;

-- Each node numbers its snoozes, and unsnooze() takes this node's number.  With the alert's id, which is unique in a
-- cluster, the id of a snooze that this node has no copy of matches no row.
-- route: write unsnooze(snooze_id, alert_id)
SELECT risk_alert.unsnooze(snooze_id) FROM risk_alert.snoozes
WHERE snooze_id = $1 AND alert_id IS NOT DISTINCT FROM $2;

-- Those of the given alerts that have hits, on any node
-- route: read alerts_with_hits(alert_ids)
SELECT result ->> 'alert_id' AS alert_id
FROM risk_alert.on_all_nodes(format('SELECT alert_id FROM risk_alert.hits WHERE alert_id = ANY (%L::bigint[]) AND hit = 1',
                                    ARRAY(SELECT jsonb_array_elements_text($1)::bigint)));

-- route: write clear_hits(alert_id, reason, hit, any_entity, refused_id)
SELECT state FROM risk_alert.clear_hits(alert_id => $1, reason => $2, hit => $3, any_entity => $4, refused_id => $5);

-- Each node numbers its clearances too, so this node's copy is found by what it covers.
-- route: write withdraw_clearances(clearances, reason)
SELECT risk_alert.withdraw_clearance(c.clearance_id, $2)
FROM risk_alert.clearances c, jsonb_populate_recordset(NULL::risk_alert.clearances, $1) shown
WHERE c.withdrawn_at IS NULL AND c.name = shown.name AND (c.stream, c.reference, c.entity, c.list, c.entry)
      IS NOT DISTINCT FROM (shown.stream, shown.reference, shown.entity, shown.list, shown.entry);
