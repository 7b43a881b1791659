-- What every page needs to know: the user's rights, and the streams.

-- route: read rights()
SELECT pg_has_role('risk_alert_analyst', 'USAGE') AS analyst,
       pg_has_role('risk_alert_admin', 'USAGE') AS admin,
       pg_has_role('risk_alert_reader', 'USAGE') AS reader,
       current_setting('risk_alert.node_name', true) AS node,
       current_setting('risk_alert.require_approval', true) IS NOT DISTINCT FROM 'on' AS approval;

-- route: read cluster()
SELECT EXISTS (SELECT FROM risk_alert.nodes WHERE host IS NOT NULL AND NOT self) AS cluster;

-- route: read streams()
SELECT s.stream, s.table_name, s.key, s.event_time, s.review_at, s.deny_at, s.version, s.epoch, s.modified, s.rules,
       s.entity, s.label, s.label_delay, p.parties, s.currency, s.currency_code,
       m.column_name AS amount, m.factor AS amount_factor, COALESCE(s.amount_sql, quote_ident(s.amount)) AS amount_sql,
       (SELECT risk_alert_internal._currencies()) ? s.stream AS has_currencies,
       ARRAY(SELECT unnest(s.entity)
             UNION SELECT jsonb_object_keys(p.parties)::name
             UNION SELECT unnest(r.entity) FROM risk_alert.rules r WHERE r.stream = s.stream
             UNION SELECT unnest(f.lookup) FROM risk_alert.features f
                    WHERE f.stream = s.stream AND f.entity_sql IS NULL AND f.lookup_sql IS NULL
             EXCEPT SELECT s.currency ORDER BY 1) AS entity_columns,
       has_any_column_privilege(c.oid, 'SELECT') IS TRUE AS readable,
       EXISTS (SELECT FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                WHERE a.attrelid = c.oid AND a.attname = s.event_time AND t.typoutput = 'date_out'::regproc) AS dated,
       (SELECT max(CASE o.on_deny WHEN 'mark' THEN 'marks' ELSE 'refuses' END)
        FROM pg_trigger g, risk_alert_internal._parse_screen(risk_alert_internal._trigger_arguments(g.tgrelid, g.tgname)) o
        WHERE g.tgrelid = c.oid AND g.tgfoid = 'risk_alert.screen()'::regprocedure AND g.tgenabled IN ('O', 'A')) AS screen,
       least((SELECT t.last_event_time FROM risk_alert.stat_streams t
               WHERE t.stream = s.stream AND isfinite(t.last_event_time))::date,
             COALESCE((now() - s.label_delay)::date - 1, current_date)) AS labelled_until,
       current_date AS today
FROM risk_alert.streams s
     LEFT JOIN (pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace) ON format('%I.%I', n.nspname, c.relname) = s.table_name,
     risk_alert_internal._amount_column(s.amount, s.amount_sql) m,
     LATERAL (SELECT COALESCE(jsonb_object_agg(path[1], kind), '{}') AS parties
              FROM jsonb_each_text(s.parties) e (name, kind), parse_ident(name) path WHERE cardinality(path) = 1) p
ORDER BY s.rules DESC, s.stream;

-- route: read analysts()
SELECT rolname AS analyst FROM pg_roles
WHERE rolcanlogin AND NOT rolsuper AND pg_has_role(oid, 'risk_alert_analyst', 'MEMBER')
ORDER BY rolname;
