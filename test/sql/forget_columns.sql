--
-- Each column that can hold personal data is cleaned by forget(), or is exempt for a reason.  If
-- this test shows a new column, handle it in forget(), or add it below; an exemption that can hold
-- a customer's value also belongs in "Erasing personal data" in doc/operations.md.
--
\pset format unaligned
\pset tuples_only on
CREATE TEMP TABLE treated AS
SELECT treatment, split_part(t, ':', 1) AS relname, attname
  FROM (VALUES
    ('cleaned', 'alert: event_key entity reasons features hits pairs; alert_change: note event_key;
        clearance: name entity event_key reason withdrawn_for list entry listed_name;
        alert_event: event_key event_id pairs reasons; failed_evaluation: event_key event_id message;
        case_file: title entity external_id; case_change: note; case_subject: value; party_action: parts terms note;
        global_lost: note; list_change: value; list_entry: value note; list_past: value note;
        proposal: note reason; refused_event: event_key entity reasons features event error hits;
        rule: suspended_for; rule_stat: last_error; snooze: entity reason; stream_stat: last_skip;
        review: event_id event_key; unfiled_verdict: event_key note;
        timer: event_id key; kept_chunk: data; kept_set: name findings'),
    ('discarded afterwards', 'queue_0: data; queue_1: data; queue_2: data'),
    ('exempt: configuration and its history', 'feature: value filter since entity_sql lookup_sql;
        reference: match order_by comparison;
        model: inputs; model_file: content names; proposal: change base definition screens;
        dropped_screen: screens decision; stream_option: label amount_sql parties party_kinds draft paid void forced;
        rule: condition former_condition reason entity_sql;
        followed: definition; rule_set: definition screens; declaration: arguments context; spelling: typed;
        audit_entry: kind object action detail'),
    ('exempt: published sanctions lists', 'sanctioned_names: list entry name main_name kind rare_words birth_dates countries
        programmes identifiers identifier_keys; sanctions_cause: entry name; sanctions_list: list last_entries;
        sanctions_comparison: definition failure triggers'),
    ('exempt: deleted when its legal hold ends', 'legal_hold: event_list'),
    ('exempt: chosen by the application', 'fence: key; once: key; refused_event: application_name'),
    ('exempt: messages without values of events', 'delivery: last_error reached; destination: last_error;
        queue_lane: denied reason_plain; rule: suspended_for_plain; accepted_cause: cause; lapse: description detail remedy;
        rule_stat: last_error_plain; stream_stat: problem last_skip_plain problem_plain'),
    ('exempt: errors that are kept only while work waits', 'queue_lane: reason; review: obstacle error;
        unsent_decision: event_key error'),
    ('exempt: names of objects and roles', 'alarm: rule list; destination: name streams rules;
        alert: stream lead_rule rules first_rules; alert_event: rules;
        case_file: stream; case_alert: node; case_change: detail; case_subject: name; party_action: action stream subject;
        erasure: stream; list: name; list_epoch: name; list_past: list added_by removed_by;
        proposal: stream; refused_event: stream rules role; renamed_column: stream; rule: name;
        rule_hour: stream rule; rule_set: stream digest imported; declaration: member name; spelling: digest;
        snooze: stream rules; stream: name;
        renamed_member: object former_name latest_name; accepted_cause: object; known_table: names screen keys;
        lapse: object; api_key: name; clearance: stream reference; publication_fault: omitted;
        followed: labels gone_labels; source_table: former_names shape'),
    ('exempt: keywords and digests', 'delivery: event severity decision status;
        destination: kind severities events urgent feed_cursor; alarm_state: about; alert: decision severity status outcome;
        alert_change: action old_status new_status outcome old_decision new_decision old_severity
        new_severity; alert_deadline: severity; failed_evaluation: sqlstate;
        feature: function counts; fence: key_type; model: status digest; model_file: digest format;
        rule: severity status decision kind; alert_event: decision; cluster_stream: scope;
        accepted_cause: name; lapse: name state level reported; api_key: hash;
        clearance: version; snooze: pairs; case_file: outcome; case_change: action;
        review: state on_timeout parties terms used_by; unfiled_verdict: state decision;
        stream_option: on_review_timeout currency_code; confirmed_event: key_digest; party_action: lifted'),
    ('exempt: nodes and their transactions', 'alert_range: node;
        global_by_hand: gid node decision decided_by register told;
        global_commit: gid participants parts; global_comparison: node;
        global_lost: gid nodes settled_by; global_part: gid participants; global_part_subxids: gid;
        global_part_later: gid participants; global_recalled: gid; global_recovered: gid;
        paxos_acceptor: gid value decided; paxos_admission: incarnation acceptors;
        paxos_forgotten: gids')) v (treatment, tables),
       regexp_split_to_table(tables, ';\s+') t,
       regexp_split_to_table(split_part(t, ': ', 2), '\s+') attname;

-- claim: no column is missing above, and none is listed that does not exist
SELECT relname, attname, COALESCE(treatment, 'not listed')
  FROM (SELECT c.relname::text, a.attname::text, true AS present
          FROM pg_class c JOIN pg_attribute a ON a.attrelid = c.oid JOIN pg_type t ON t.oid = a.atttypid
         WHERE c.relnamespace IN ('risk_alert'::regnamespace, 'risk_alert_internal'::regnamespace)
           AND c.relkind IN ('r', 'p', 'm')
           AND ARRAY[t.oid, t.typelem, t.typbasetype]::regtype[] && '{text,varchar,json,jsonb,bytea}') c
  FULL JOIN treated USING (relname, attname)
 WHERE present IS NULL OR treatment IS NULL ORDER BY 1, 2;
DROP TABLE treated;
