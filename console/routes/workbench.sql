-- The workbench: check, backtest, save and propose a rule.
--
-- A changed rule arrives as `fields`, a JSON object with the arguments of create_rule() or alter_rule().
-- backtest_rule and propose_rule build the same statement from it.  They take the arguments' names from a
-- fixed list and quote the values, so the statement is always one call of one of these two functions.

-- The names that a condition can use
-- route: read vocabulary(stream)
SELECT CASE WHEN t.reference IS NULL THEN 'column' ELSE 'reference' END AS kind,
       concat(quote_ident(t.reference) || '.', quote_ident(a.attname)) AS name,
       format_type(a.atttypid, NULL) AS type, NULL AS about, NULL::interval AS within
FROM (SELECT NULL::name AS reference, table_name FROM risk_alert.streams WHERE stream = $1::text
      UNION ALL
      SELECT reference, table_name FROM risk_alert.stream_references WHERE stream = $1::text) t
JOIN (pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace) ON format('%I.%I', n.nspname, c.relname) = t.table_name
JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped
UNION ALL
SELECT 'feature', quote_ident(feature), result_type::text,
       concat(aggregate, ' of ' || source, ' by ', array_to_string(entity, ', '), ' where ' || filter), within
FROM risk_alert.features WHERE stream = $1::text
UNION ALL
SELECT 'model', quote_ident(model), 'double precision', 'probability of fraud', NULL
FROM risk_alert.models WHERE stream = $1::text AND status = 'active'
UNION ALL
SELECT 'list', list, 'list', NULL, NULL FROM risk_alert.stat_lists;

-- An empty period has no events, so this only reports mistakes.
-- route: read check_condition(stream, condition)
SELECT events FROM risk_alert.rule_variants($1, ARRAY[$2::text], 'infinity', 'infinity');

-- Each user has one set of kept features for a stream.  New payments would make it stale at once, so its period ends
-- at the present, or on a busy stream before the payments that are still being committed, but after the alert in view.
-- route: keep keep_features(stream, from_time, to_time, renew, alert_id)
SELECT w.kept, w.to_time
FROM (SELECT 'workbench of ' || current_user AS kept,
             least($3::timestamptz, (SELECT greatest(now() - CASE WHEN processed > 10000 THEN interval '10 s' ELSE '0' END,
                                                     (SELECT a.last_event_time + interval '1 microsecond'
                                                      FROM risk_alert.alerts a WHERE a.alert_id = $5::bigint))
                                     FROM risk_alert.stat_streams
                                     WHERE stream = $1::text AND (last_event_time > now()) IS NOT TRUE)) AS to_time) w
WHERE CASE WHEN $4::bool IS NOT TRUE AND (SELECT k.stale IS NULL FROM risk_alert.kept_features k
                                           WHERE (k.stream, k.name, k.from_time, k.to_time) =
                                                 ($1::text, w.kept, $2::timestamptz, w.to_time)) THEN true
           ELSE risk_alert.keep_features($1::text, w.kept, $2::timestamptz, w.to_time, expires => '8 hours') >= 0 END;

-- route: slow backtest_rule(stream, rule, is_new, fields, from_time, to_time, kept)
SELECT * FROM risk_alert.backtest_changes($1::text,
         format('SELECT risk_alert.%s(%L, %L%s)', CASE WHEN $3::bool THEN 'create_rule' ELSE 'alter_rule' END,
                $1::text, $2::text,
                (SELECT string_agg(format(', %s => %L', field, $4::jsonb ->> field), '')
                 FROM unnest('{condition,points,severity,reason,status,rollout,decision,alert_on_refusal}'::text[]) field
                 WHERE $4::jsonb ->> field IS NOT NULL)),
         from_time => $5, to_time => $6,
         kept => (SELECT name FROM risk_alert.kept_features WHERE stream = $1::text AND name = $7::text));

-- route: slow rule_variants(stream, conditions, from_time, to_time, kept)
SELECT * FROM risk_alert.rule_variants($1::text, ARRAY(SELECT jsonb_array_elements_text($2)), $3, $4,
         kept => (SELECT name FROM risk_alert.kept_features WHERE stream = $1::text AND name = $5::text));

-- Does a condition hold for the events of one moment?
-- route: slow test_moment(stream, condition, event_time)
SELECT events, fired
FROM risk_alert.rule_variants($1, ARRAY[$2::text], $3::timestamptz, $3::timestamptz + interval '1 microsecond');

-- route: write propose_rule(stream, rule, is_new, fields, note, from_time, to_time)
SELECT risk_alert.propose_changes($1::text,
         format('SELECT risk_alert.%s(%L, %L%s)', CASE WHEN $3::bool THEN 'create_rule' ELSE 'alter_rule' END,
                $1::text, $2::text,
                (SELECT string_agg(format(', %s => %L', field, $4::jsonb ->> field), '')
                 FROM unnest('{condition,points,severity,reason,status,rollout,decision,alert_on_refusal}'::text[]
                             || '{unchanged_since}') field
                 WHERE $4::jsonb ->> field IS NOT NULL)),
         note => $5, from_time => $6, to_time => $7) AS proposal_id;

-- route: write create_rule(stream, rule, condition, points, severity, reason, status, rollout,
--                          decision, priority, wait, entity, alert_on_refusal)
SELECT risk_alert.create_rule($1, $2, condition => $3, points => $4, severity => $5, reason => $6, status => $7,
                              rollout => $8, decision => $9, priority => $10, wait => $11, entity => $12,
                              alert_on_refusal => $13);

-- route: write alter_rule(stream, rule, condition, points, severity, reason, status, rollout, unchanged_since,
--                         decision, alert_on_refusal)
SELECT risk_alert.alter_rule($1, $2, condition => $3, points => $4, severity => $5, reason => $6, status => $7,
                             rollout => $8, unchanged_since => $9, decision => $10, alert_on_refusal => $11);
