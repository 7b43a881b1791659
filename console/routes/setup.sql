-- Setting up a stream, and changing its objects.  Whatever can lock an application's table goes through retry_on_lock().

-- route: read tables()
SELECT t.table_name, pg_get_userbyid(c.relowner) AS owner, s.stream,
       concat_ws(E'\n',
           CASE WHEN NOT has_schema_privilege(n.oid, 'USAGE')
                THEN format('GRANT USAGE ON SCHEMA %I TO %I;', n.nspname, current_user) END,
           (SELECT 'GRANT ' || string_agg(p, ', ') || format(' ON %s TO %I;', t.table_name, current_user)
            FROM unnest('{SELECT,TRIGGER}'::text[]) p WHERE NOT has_table_privilege(c.oid, p))) AS missing_grants
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
CROSS JOIN format('%I.%I', n.nspname, c.relname) t (table_name)
LEFT JOIN risk_alert.streams s USING (table_name)
WHERE c.relkind IN ('r', 'p') AND NOT c.relispartition AND c.relpersistence <> 't'
  AND n.nspname NOT IN ('pg_catalog', 'information_schema', 'risk_alert', 'risk_alert_internal')
ORDER BY 1;

-- route: read table_columns(table_name)
SELECT quote_ident(a.attname) AS name, format_type(a.atttypid, NULL) AS type, t.typcategory AS category
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_attribute a ON a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped JOIN pg_type t ON t.oid = a.atttypid
WHERE n.nspname = (parse_ident($1::text))[1] AND c.relname = (parse_ident($1::text))[2]
ORDER BY a.attnum;

-- route: read table_profile(table_name)
SELECT quote_ident(a.attname) AS name, format_type(a.atttypid, NULL) AS type, t.typcategory AS category,
       ARRAY(SELECT risk_alert.column_values(a.attrelid, quote_ident(a.attname))
             WHERE t.typcategory IN ('S', 'E', 'B', 'N') AND has_column_privilege(a.attrelid, a.attnum, 'SELECT')) AS values,
       EXISTS (SELECT FROM pg_constraint k
               WHERE k.conrelid = a.attrelid AND k.contype IN ('p', 'f') AND a.attnum = ANY (k.conkey)) AS is_link
FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
WHERE a.attrelid = $1::regclass AND a.attnum > 0 AND NOT a.attisdropped ORDER BY a.attnum;

-- route: read preview_stream(table_name, rules)
SELECT * FROM risk_alert.preview_stream($1::regclass, $2);

-- route: write create_gate(name, columns, parties, amount)
SELECT stream FROM risk_alert.create_gate($1, $2, $3) stream, risk_alert.alter_stream(stream, amount => $4);

-- route: read minor_units(currencies)
SELECT currency, factor FROM jsonb_array_elements_text($1) currency, risk_alert.major_units(1, currency) factor
WHERE factor <> 0.01;

-- The currencies of some payments, and of the first payments of some alerts, on all nodes
-- route: read currencies(stream, wanted)
SELECT c.* FROM risk_alert.on_all_nodes(format(
         $$WITH w AS (SELECT w.alert_id, COALESCE(w.event_key, a.event_key) AS event_key
                      FROM jsonb_to_recordset(%2$L) w (event_key text, alert_id bigint)
                      LEFT JOIN risk_alert.alerts a USING (alert_id))
           SELECT w.*, NULLIF(f.currency, 'unknown') AS currency
           FROM w JOIN risk_alert.payment_fates(%1$L, event_keys => ARRAY(SELECT event_key FROM w)) f USING (event_key)$$,
         $1::text, $2::jsonb)),
     jsonb_to_record(result) c (alert_id bigint, event_key text, currency text);

-- The document is sent as text, so that its numbers keep their type.
-- route: read stream_rules(stream)
SELECT risk_alert.stream_rules($1)::text AS rules, quote_ident(s.currency) AS currency,
       COALESCE(s.amount_sql, quote_ident(s.amount)) AS amount_sql,
       (SELECT jsonb_object_agg(severity, concat_ws(' ', NULLIF(d, 0) || CASE d WHEN 1 THEN ' day' ELSE ' days' END,
                                                    NULLIF(h, 0) || CASE h WHEN 1 THEN ' hour' ELSE ' hours' END,
                                                    NULLIF(m, 0) || CASE m WHEN 1 THEN ' minute' ELSE ' minutes' END,
                                                    NULLIF(s, 0) || CASE s WHEN 1 THEN ' second' ELSE ' seconds' END))
        FROM risk_alert.deadlines, trim_scale(extract(epoch FROM within)) t,
             LATERAL (SELECT div(t, 86400), div(t % 86400, 3600), div(t % 3600, 60), t % 60) p (d, h, m, s)) AS deadlines
FROM (SELECT) one LEFT JOIN risk_alert.streams s ON s.stream = $1;

-- route: write import_rules(stream, rules)
SELECT risk_alert.retry_on_lock(format('SELECT risk_alert.import_rules(%L, %L)', $1::text, $2::text)) AS version;

-- route: write propose_rules(stream, rules, note)
SELECT risk_alert.retry_on_lock(format('SELECT risk_alert.propose_changes(%L, %L, %L)', $1::text,
         format('SELECT risk_alert.import_rules(%L, %L)', $1::text, $2::text), $3::text)) AS proposal_id;

-- route: slow try_limit(stream, rules)
SELECT risk_alert.import_rules($1, $2::text)
/* This creates a shadow limit.  To only try it, as the console did, run it between BEGIN and ROLLBACK. */;

-- route: write set_deadlines(deadlines)
SELECT count(risk_alert.set_deadline(key, NULLIF(value, '')::interval)) FROM jsonb_each_text($1::jsonb);

-- route: write unwatch(stream)
SELECT risk_alert.retry_on_lock(format('SELECT risk_alert.unwatch(%L)', $1::text));

-- route: read missing_indexes(stream)
SELECT DISTINCT remediation FROM risk_alert.check_setup()
WHERE name = 'index' AND level = 'warning' AND starts_with(object, $1::text || '.') AND remediation IS NOT NULL
ORDER BY 1;

-- route: write accept_cause(stream, name, object)
SELECT risk_alert.accept_cause($1, $2, $3);

-- route: slow try_rescan(stream, from_time, to_time)
SELECT r.* FROM risk_alert.streams s, risk_alert.rescan(s.stream,
         format('%I >= %L AND %I < %L', s.event_time, $2::date, s.event_time, $3::date)) r
WHERE s.stream = $1
/* This raises the alerts.  To only count them, as the console did, run it between BEGIN and ROLLBACK. */;

-- It returns no row if the rules are no longer those with which the alerts were counted.
-- route: keep rescan(stream, from_time, to_time, version)
WITH s AS MATERIALIZED (SELECT stream, event_time FROM risk_alert.streams WHERE stream = $1 AND version = $4)
SELECT r.* FROM s, risk_alert.rescan(s.stream,
         format('%I >= %L AND %I < %L', s.event_time, $2::date, s.event_time, $3::date)) r;
