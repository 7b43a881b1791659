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

-- route: read column_values(table_name, column_name)
SELECT value FROM risk_alert.column_values($1::regclass, $2) value;

-- route: write watch(table_name, event_time, key, name, entity, amount, label)
SELECT risk_alert.retry_on_lock(format(
         'SELECT risk_alert.watch(%L, %L, key => %L, name => %L, entity => %L, amount => %L, label => %L)',
         $1::text, $2::text, $3::text, $4::text, $5::text, $6::text, $7::text)) AS stream;

-- route: read configuration(stream)
SELECT * FROM risk_alert.configuration($1);

-- route: write configure(stream, changes, propose, note)
SELECT risk_alert.retry_on_lock(format('SELECT risk_alert.configure(%L, %L, propose => %L, note => %L)',
                                       $1::text, $2::jsonb, $3::bool, $4::text)) AS proposal_id;

-- route: slow try_limit(stream, changes)
SELECT risk_alert.configure($1, $2)
/* This creates a shadow limit.  To only try it, as the console did, run it between BEGIN and ROLLBACK. */;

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
