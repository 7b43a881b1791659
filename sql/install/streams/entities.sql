-- Functions that show everything about one entity, such as a customer, card or device.
--
-- They run with the caller's privileges, so the table's grants and row-level security policies
-- decide which rows and columns are visible.
--
-- They use the same settings under which alert keys were formatted (src/features/eval/identity.c).

CREATE FUNCTION risk_alert.entity_events(stream text, entity_column text, value text,
                                         since timestamptz DEFAULT '-infinity')
    RETURNS TABLE (event_key text, event_time timestamptz, score int, decision text,
                   alert_id bigint, rules text[], outcome text, event jsonb)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = 'postgres'
    SET extra_float_digits = 1
    SET bytea_output = 'hex'
    SET lc_monetary = 'C'
AS $$
#variable_conflict use_column
DECLARE
    s risk_alert.streams;
    relation regclass;
    column_name name;
    entity_type regtype;
    key_text text;
    readable text;
BEGIN
    SELECT * INTO s FROM risk_alert.streams v WHERE v.stream = entity_events.stream;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('stream "%s" does not exist', entity_events.stream),
            HINT = 'The view risk_alert.streams lists the streams.';
    END IF;
    relation := s.table_name;
    -- the name as it is stored, or else as SQL reads it
    SELECT a.attname, a.atttypid INTO column_name, entity_type FROM pg_catalog.pg_attribute a
     WHERE a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped
       AND a.attname IN (entity_column, lower(entity_column COLLATE "C"),
                         replace(substring(entity_column, '^"(.*)"$'), '""', '"'))
     ORDER BY a.attname <> entity_column LIMIT 1;
    IF NOT FOUND THEN
        RAISE undefined_column USING
            MESSAGE = pg_catalog.format('table %s has no column "%s"', relation, entity_column);
    END IF;

    -- format() writes a value as its type does, which a cast does not always
    SELECT pg_catalog.format(CASE pg_catalog.count(*) WHEN 1 THEN 'pg_catalog.format(''%%s'', %s)'
                                  ELSE 'ROW(%s)::text' END,
                             pg_catalog.string_agg(c.name, ', ' ORDER BY c.n))
      INTO key_text
      FROM (SELECT pg_catalog.format('t.%I', k.name), k.n
              FROM pg_catalog.unnest(s.key) WITH ORDINALITY k (name, n)) c (name, n);
    SELECT pg_catalog.string_agg(pg_catalog.format('t.%I', a.attname), ', ' ORDER BY a.attnum)
      INTO readable
      FROM pg_catalog.pg_attribute a
     WHERE a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped
       AND pg_catalog.has_column_privilege(relation, a.attnum, 'SELECT');

    RETURN QUERY EXECUTE pg_catalog.format(
        'SELECT t.event_key, t.event_time, e.score, a.decision, e.alert_id, e.rules, a.outcome,'
        '       t.event'
        '  FROM (SELECT %s AS event_key, t.%I::timestamptz AS event_time,'
        '               (SELECT pg_catalog.to_jsonb(r) FROM (SELECT %s) r) AS event'
        '          FROM %s t WHERE t.%I %s AND t.%I >= $2) t'
        '  LEFT JOIN risk_alert.alert_events e'
        '    ON e.stream = $3 AND e.event_key = t.event_key AND e.event_time = t.event_time'
        '  LEFT JOIN risk_alert.alerts a ON a.alert_id = e.alert_id'
        ' ORDER BY t.event_time, t.event_key',
        key_text, s.event_time, readable, relation, column_name,
        risk_alert_internal._equals(entity_type), s.event_time)
        USING value, COALESCE(since, '-infinity'), s.stream;
END
$$;
COMMENT ON FUNCTION risk_alert.entity_events(text, text, text, timestamptz) IS
    'returns the events that have the given value in a column, in order of time, with their alerts';
REVOKE ALL ON FUNCTION risk_alert.entity_events(text, text, text, timestamptz) FROM PUBLIC;

-- An alert names one entity only: that of its lead rule
CREATE FUNCTION risk_alert.entity_alerts(stream text, entity_column text, value text)
    RETURNS SETOF risk_alert.alerts
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT a.* FROM risk_alert.alerts a
     WHERE a.alert_id IN (SELECT e.alert_id
                            FROM risk_alert.entity_events(entity_alerts.stream, entity_column, value) e)
     ORDER BY a.alert_id
$$;
COMMENT ON FUNCTION risk_alert.entity_alerts(text, text, text) IS
    'returns the alerts of all events that have the given value in a column, whichever entity the alerts are about';
REVOKE ALL ON FUNCTION risk_alert.entity_alerts(text, text, text) FROM PUBLIC;
