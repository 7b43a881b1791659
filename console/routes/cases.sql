-- Cases, and the audit log.

-- route: read cases(state, search, before, max_rows)
SELECT * FROM risk_alert.case_list(state => $1, search => $2, before => $3, max_rows => $4);

-- route: read related_cases(search)
SELECT c.case_id, c.title FROM unnest('{open,closed}'::text[]) state, risk_alert.case_list(state, $1, max_rows => 10) c;

-- route: read case_details(case_id)
SELECT risk_alert.case_details($1) AS details;

-- route: read alert_cases(alert_id)
SELECT * FROM risk_alert.alert_cases($1);

-- route: read open_cases_of(alert_ids)
SELECT DISTINCT c.case_id FROM jsonb_array_elements_text($1) id, risk_alert.alert_cases(id::bigint) c
WHERE c.outcome IS NULL ORDER BY 1;

-- route: slow case_evidence(case_id)
SELECT risk_alert.case_evidence($1) AS html;

-- route: write open_case(alert_ids, title, subjects)
SELECT risk_alert.open_case(ARRAY(SELECT jsonb_array_elements_text($1)::bigint), $2, subjects => $3) AS case_id;

-- route: write add_to_case(case_id, alert_ids, subjects)
SELECT risk_alert.add_to_case($1, ARRAY(SELECT jsonb_array_elements_text($2)::bigint), subjects => $3);

-- route: write remove_from_case(case_id, alert_id, subjects)
SELECT risk_alert.remove_from_case($1, $2, subjects => $3);

-- route: write alter_case(case_id, title, assignee, external_id)
SELECT risk_alert.alter_case($1, title => $2, assignee => $3, external_id => $4);

-- route: write add_case_note(case_id, note)
SELECT risk_alert.add_case_note($1, $2);

-- route: write close_case(case_id, outcome, note, take_over, if_fingerprint)
SELECT risk_alert.close_case($1, outcome => $2, note => $3, take_over => $4, if_fingerprint => $5);

-- route: write lift_hold(case_id, reason)
SELECT risk_alert.lift_hold($1, $2);

-- route: write reopen_case(case_id)
SELECT risk_alert.reopen_case($1);

-- route: read audit_log(of_kind, of_role, before, max_rows, since)
SELECT * FROM risk_alert.audit_log(of_kind => $1, of_role => $2, before => $3, max_rows => $4)
WHERE $5::timestamptz IS NULL OR changed_at >= $5;
