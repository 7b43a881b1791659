-- Functions that show everything about one entity, such as a customer, card or device.
--
-- They run with the caller's privileges, so the table's grants and row-level security policies
-- decide which rows and columns are visible.
--
-- A policy can depend on the session's settings, so the table is read under the caller's.  Values
-- are parsed and formatted under the settings that alert keys use (src/features/eval/identity.c).

CREATE FUNCTION risk_alert_internal._fixed_input(value text, example anyelement) RETURNS anyelement
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = 'postgres'
    SET extra_float_digits = 1
    SET bytea_output = 'hex'
    SET lc_monetary = 'C'
AS $$
BEGIN
    example := value;
    RETURN example;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fixed_input(text, anyelement) IS
    'internal: converts a text to the type of the example, whatever the session''s settings';

CREATE FUNCTION risk_alert_internal._fixed_output(key anyelement, at anycompatible, columns record,
                                                  OUT event_key text, OUT event_time timestamptz,
                                                  OUT event jsonb)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = 'postgres'
    SET extra_float_digits = 1
    SET bytea_output = 'hex'
    SET lc_monetary = 'C'
AS $$
BEGIN
    -- use format(), which calls the type's output function; a cast to text can give a different result
    event_key := pg_catalog.format('%s', key);
    event_time := at;
    event := pg_catalog.to_jsonb(columns);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fixed_output(anyelement, anycompatible, record) IS
    'internal: formats an event, whatever the session''s settings';

-- Helpers that build queries run many times for each page of the console.  They are in PL/pgSQL, which keeps its plans;
-- before PostgreSQL 18, a function in SQL is planned again by each statement that calls it.
CREATE FUNCTION risk_alert_internal._column_base_type(relation regclass, column_name name)
    RETURNS regtype
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    base oid := (SELECT a.atttypid FROM pg_attribute a WHERE a.attrelid = relation AND a.attname = column_name);
    result regtype;
BEGIN
    WHILE base <> 0 LOOP
        SELECT t.oid, t.typbasetype INTO result, base FROM pg_type t WHERE t.oid = base;
    END LOOP;
    RETURN result;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._column_base_type(regclass, name) IS
    'internal: the type of a column, or the base type of its domain';

CREATE FUNCTION risk_alert_internal._equals_text(relation regclass, column_name name, value text)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    type CONSTANT regtype := risk_alert_internal._column_base_type(relation, column_name);
BEGIN
    RETURN format('t.%I %s', column_name, replace(risk_alert_internal._equals(type), '$1',
                  format('(SELECT risk_alert_internal._fixed_input(%s, NULL::%s))', value, format_type(type, -1))));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._equals_text(regclass, name, text) IS
    'internal: SQL that compares a column of t with a text expression, under any settings';

CREATE FUNCTION risk_alert_internal._compares_time(relation regclass, column_name name,
                                                   operator text, value text)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN format('t.%I OPERATOR(pg_catalog.%s) %s', column_name, operator,
                  CASE risk_alert_internal._column_base_type(relation, column_name) WHEN 'timestamptz'::regtype THEN value
                       ELSE format('pg_catalog.timezone(''UTC'', %s)', value) END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._compares_time(regclass, name, text, text) IS
    'internal: SQL that compares the event time of t with a timestamptz, under any settings';

CREATE FUNCTION risk_alert_internal._entity_events(stream text, entity_column text, value text,
                                                   since timestamptz, caller_path text, max_rows int,
                                                   times text)
    RETURNS TABLE (event_key text, event_time timestamptz, score int, decision text,
                   alert_id bigint, rules text[], outcome text, event jsonb)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
DECLARE
    s risk_alert.streams;
    relation regclass;
    column_name name;
    key_text text;
    readable text;
    source text;
    query text;
    keys text[];
    event_times timestamptz[];
    events jsonb[];
BEGIN
    IF max_rows < 0 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'max_rows must not be negative',
            DETAIL = pg_catalog.format('It is %s.', max_rows),
            HINT = 'Leave it out to get all events.';
    END IF;
    SELECT * INTO s FROM risk_alert.streams v WHERE v.stream = _entity_events.stream;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('stream "%s" does not exist', _entity_events.stream),
            HINT = 'The view risk_alert.streams lists the streams.';
    END IF;
    relation := s.table_name;
    -- accept the column's exact name, or else the name as an SQL identifier, quoted or not
    SELECT a.attname INTO column_name FROM pg_catalog.pg_attribute a
     WHERE a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped
       AND a.attname IN (entity_column, lower(entity_column COLLATE "C"),
                         replace(substring(entity_column, '^"(.*)"$'), '""', '"'))
     ORDER BY a.attname <> entity_column LIMIT 1;
    IF NOT FOUND THEN
        RAISE undefined_column USING
            MESSAGE = pg_catalog.format('table %s has no column "%s"', relation, entity_column),
            HINT = 'Name a column of this table. For a computed entity, name one that it is computed from.';
    END IF;

    SELECT pg_catalog.format(CASE pg_catalog.count(*) WHEN 1 THEN '%s' ELSE 'ROW(%s)' END,
                             pg_catalog.string_agg(c.name, ', ' ORDER BY c.n))
      INTO key_text
      FROM (SELECT pg_catalog.format('t.%I', k.name), k.n
              FROM pg_catalog.unnest(s.key) WITH ORDINALITY k (name, n)) c (name, n);
    SELECT pg_catalog.string_agg(pg_catalog.format('t.%I', a.attname), ', ' ORDER BY a.attnum)
      INTO readable
      FROM pg_catalog.pg_attribute a
     WHERE a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped
       AND (pg_catalog.has_column_privilege(relation, a.attnum, 'SELECT') OR a.attname = ANY (s.key || s.event_time));

    -- Build the query for the entity's latest events.  With an index on the column and the time, the scan ends after
    -- max_rows events.  Events with equal times are ordered by the text of their keys, which no index has, so all that
    -- tie with the last one are read.
    --
    -- The limit is a subquery, so that the planner prefers a plan that starts fast; otherwise it would expect few rows
    -- even for a large entity.  Citus accepts only a constant there.
    source := pg_catalog.format('SELECT %s FROM %s t WHERE %s AND %s', readable, relation,
                                risk_alert_internal._equals_text(relation, column_name, '$1'),
                                risk_alert_internal._compares_time(relation, s.event_time, '>=', '$2'));
    IF times IS NOT NULL THEN
        source := pg_catalog.format('%s AND t.%I OPERATOR(pg_catalog.=) ANY ($4::pg_catalog.%s[])', source, s.event_time,
                                    CASE risk_alert_internal._column_base_type(relation, s.event_time)
                                        WHEN 'timestamptz'::regtype THEN 'timestamptz' ELSE 'timestamp' END);
    END IF;
    IF max_rows IS NOT NULL THEN
        source := pg_catalog.format('%s ORDER BY t.%I DESC FETCH FIRST (%s %s) ROWS WITH TIES', source, s.event_time,
                                    CASE WHEN risk_alert_internal._citus_kind(relation) IS NULL THEN 'SELECT' END,
                                    max_rows);
    END IF;

    source := pg_catalog.format(
        'SELECT o.* FROM (SELECT * FROM (%s) t OFFSET 0) t'
        ' CROSS JOIN risk_alert_internal._fixed_output(%s, t.%I, (SELECT r.*::record FROM (SELECT %s) r)) o %s',
        source, key_text, s.event_time, readable, 'ORDER BY o.event_time DESC, o.event_key DESC LIMIT ' || max_rows);
    query := 'SELECT f.event_key, f.event_time, e.score, e.decision, e.alert_id, e.rules, a.outcome, f.event'
             '  FROM %s f (event_key, event_time, event)'
             '  LEFT JOIN risk_alert.alert_events e ON e.stream OPERATOR(pg_catalog.=) $3'
             '   AND e.event_key OPERATOR(pg_catalog.=) f.event_key AND e.event_time OPERATOR(pg_catalog.=) f.event_time'
             '  LEFT JOIN risk_alert.alerts a ON a.alert_id OPERATOR(pg_catalog.=) e.alert_id ORDER BY 2, 1';
    PERFORM pg_catalog.set_config('search_path', caller_path, true);
    IF risk_alert_internal._citus_kind(relation) IS NULL THEN
        RETURN QUERY EXECUTE pg_catalog.format(query, pg_catalog.concat('(', source, ')'))
            USING value, COALESCE(since, '-infinity'), s.stream, times;
        RETURN;
    END IF;

    -- In a query with a distributed table, Citus would demand the privilege to read the tables behind our views
    BEGIN
        EXECUTE pg_catalog.format('SELECT pg_catalog.array_agg(f.event_key), pg_catalog.array_agg(f.event_time),'
                                  '       pg_catalog.array_agg(f.event) FROM (%s) f', source)
           INTO keys, event_times, events USING value, COALESCE(since, '-infinity'), s.stream, times;
        RETURN QUERY EXECUTE pg_catalog.format(
            query, 'ROWS FROM (pg_catalog.unnest($1), pg_catalog.unnest($2), pg_catalog.unnest($4))')
            USING keys, event_times, s.stream, events;
    EXCEPTION WHEN connection_exception THEN
        RAISE connection_failure USING
            MESSAGE = pg_catalog.format('cannot read the events of stream "%s" while a node does not answer', s.stream),
            DETAIL = SQLERRM,
            HINT = 'The view risk_alert.cluster_alerts has the open alerts of the remaining nodes.';
    END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_events(text, text, text, timestamptz, text, int, text) IS
    'internal: entity_events(), which reads the table under the given search_path; only at the given times, if any';

-- Merges the results of _entity_events() on all nodes.  On Citus every node returns all events, but only its own
-- alerts, so of an event's duplicates the one with an alert is kept.
CREATE FUNCTION risk_alert_internal._entity_events_of_nodes(stream_name text, entity_column text, value text,
                                                            since timestamptz, caller_path text, max_rows int)
    RETURNS TABLE (event_key text, event_time timestamptz, score int, decision text,
                   alert_id bigint, rules text[], outcome text, event jsonb)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH found AS (
        SELECT * FROM risk_alert_internal._entity_events(stream_name, entity_column, value, since, caller_path, max_rows, NULL)
         UNION ALL
        SELECT t.* FROM risk_alert_internal._rows_of_other_nodes('entity_events', stream_name,
                            ARRAY[entity_column, value, to_jsonb(since) #>> '{}']
                            || array_remove(ARRAY[max_rows::text], NULL)) j,
                        jsonb_to_record(j) t (event_key text, event_time timestamptz, score int, decision text,
                                              alert_id bigint, rules text[], outcome text, event jsonb)
    )
    SELECT event_key, event_time, score, decision, alert_id, rules, outcome, event
      FROM (SELECT *, row_number() OVER (PARTITION BY event_time, event_key ORDER BY alert_id) AS n,
                   dense_rank() OVER (ORDER BY event_time DESC, event_key DESC) AS age
              FROM found) f
     WHERE (age > max_rows) IS NOT TRUE
       AND (n = 1 OR alert_id IS NOT NULL
            OR (SELECT risk_alert_internal._citus_kind(s.table_name::regclass) IS NULL
                  FROM risk_alert.streams s WHERE s.stream = stream_name))
     ORDER BY event_time, event_key, alert_id
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_events_of_nodes(text, text, text, timestamptz, text, int) IS
    'internal: entity_events() for a stream over several nodes';

CREATE FUNCTION risk_alert_internal._lacks_index(relation regclass, column_name name) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT COALESCE(sum(pg_relation_size(p.relid)), 0) > 16 * 1024 * 1024
              FROM (SELECT relation UNION SELECT t.relid FROM pg_partition_tree(relation) t) p (relid)
             WHERE NOT EXISTS (SELECT FROM pg_index i JOIN pg_attribute a ON (a.attrelid, a.attnum) = (i.indrelid, i.indkey[0])
                                WHERE i.indrelid = p.relid AND a.attname = column_name AND i.indisvalid AND i.indpred IS NULL
                                  AND pg_index_column_has_property(i.indexrelid, 1, 'orderable') OFFSET 0));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lacks_index(regclass, name) IS
    'internal: would a search by this column read more than 16 MB, because no B-tree begins with it?';

CREATE FUNCTION risk_alert_internal._index_statement(relation regclass, columns name[]) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    RETURN format('CREATE INDEX %sON %s (%s)',
                  (SELECT 'CONCURRENTLY ' AS how FROM pg_class c WHERE c.oid = relation AND c.relkind = 'r'), relation,
                  (SELECT string_agg(quote_ident(c), ', ') FROM unnest(columns) c));
COMMENT ON FUNCTION risk_alert_internal._index_statement(regclass, name[]) IS
    'internal: the statement that indexes these columns, leaving out NULLs';

CREATE FUNCTION risk_alert_internal._require_index(stream_name text, entity_column text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c CONSTANT record := risk_alert_internal._entity_column(stream_name, entity_column);
BEGIN
    IF risk_alert_internal._lacks_index(c.relation, c.column_name) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('table %s has no index on column "%s"', c.relation, c.column_name),
            DETAIL = 'The whole table would have to be read.',
            HINT = (SELECT risk_alert_internal._index_statement(c.relation, ARRAY[c.column_name, s.event_time])
                      FROM risk_alert.streams s WHERE s.stream = stream_name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._require_index(text, text) IS
    'internal: refuses a column by which a large table cannot be searched quickly';

CREATE FUNCTION risk_alert.entity_events(stream text, entity_column text, value text,
                                         since timestamptz DEFAULT '-infinity', max_rows int DEFAULT NULL,
                                         require_index bool DEFAULT false)
    RETURNS TABLE (event_key text, event_time timestamptz, score int, decision text,
                   alert_id bigint, rules text[], outcome text, event jsonb)
    LANGUAGE sql STABLE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT risk_alert_internal._require_index(stream, entity_column) WHERE require_index;
    SELECT * FROM risk_alert_internal._entity_events(stream, entity_column, value, since,
                                                     pg_catalog.current_setting('search_path'), max_rows, NULL)
     WHERE NOT risk_alert_internal._spans_nodes(stream)
     UNION ALL
    SELECT * FROM risk_alert_internal._entity_events_of_nodes(stream, entity_column, value, since,
                                                              pg_catalog.current_setting('search_path'), max_rows)
     WHERE risk_alert_internal._spans_nodes(stream);
END;
COMMENT ON FUNCTION risk_alert.entity_events(text, text, text, timestamptz, int, bool) IS
    'returns the events that have the given value in a column, in order of time, with their alerts; with '
    '`max_rows`, only that many of the latest. `require_index` refuses to scan more than 16 MB for lack of an index';
REVOKE ALL ON FUNCTION risk_alert.entity_events(text, text, text, timestamptz, int, bool) FROM PUBLIC;

-- Returns the alerts that contain events of an entity.  They are found through the events, since an alert names only
-- the entity of its lead rule.  A large merchant has too many events to read them all.  So its latest events are read
-- in growing batches, until they have enough alerts or outnumber the alerted events of the whole stream.  In that case
-- only the events at the times of those alerted events are read.
CREATE FUNCTION risk_alert_internal._entity_alert_ids(stream_name text, entity_column text, value text,
                                                      caller_path text, max_rows int)
    RETURNS SETOF bigint
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    portion int := 1000;
    times jsonb;
    events bigint;
    ids bigint[];
BEGIN
    IF max_rows < 0 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'max_rows must not be negative',
            DETAIL = format('It is %s.', max_rows),
            HINT = 'Leave it out to get all alerts.';
    END IF;
    LOOP
        SELECT sum(a.n), array_agg(a.alert_id ORDER BY a.latest DESC, a.alert_id DESC) FILTER (WHERE a.alert_id IS NOT NULL)
          INTO events, ids
          FROM (SELECT e.alert_id, count(*) AS n, max(e.event_time) AS latest
                  FROM risk_alert_internal._entity_events(stream_name, entity_column, value, NULL, caller_path,
                           CASE WHEN times IS NULL THEN portion END, translate(times::text, '[]', '{}')) e
                 GROUP BY 1) a;
        EXIT WHEN times IS NOT NULL OR coalesce(events, 0) < portion OR cardinality(ids) >= max_rows;
        portion := 4 * portion;

        -- Collect the times of the stream's alerted events, if there are few enough.  They are written in ISO
        -- format and in UTC, which is read correctly for columns with and without a time zone.
        SELECT CASE WHEN count(*) < portion THEN coalesce(jsonb_agg(DISTINCT a.utc), '[]') END INTO times
          FROM (SELECT (to_jsonb(e.event_time AT TIME ZONE 'UTC') #>> '{}') || 'Z' AS utc
                  FROM risk_alert.alert_events e WHERE e.stream = stream_name LIMIT portion) a;
    END LOOP;
    RETURN QUERY SELECT unnest(ids) LIMIT max_rows;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_alert_ids(text, text, text, text, int) IS
    'internal: the alerts of an entity''s events on this node, those of the latest events first';

CREATE FUNCTION risk_alert.entity_alerts(stream text, entity_column text, value text, max_rows int DEFAULT NULL)
    RETURNS SETOF risk_alert.alerts
    LANGUAGE sql STABLE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT l.alert
      FROM (SELECT u.alert
              FROM (SELECT a FROM risk_alert.alerts a
                     WHERE a.alert_id = ANY (ARRAY(
                               SELECT risk_alert_internal._entity_alert_ids(entity_alerts.stream, entity_column, value,
                                          pg_catalog.current_setting('search_path'), max_rows)))
                     UNION ALL
                    SELECT pg_catalog.jsonb_populate_record(NULL::risk_alert.alerts, j)
                      FROM risk_alert_internal._rows_of_other_nodes('entity_alerts', stream,
                               ARRAY[entity_column, value] || pg_catalog.array_remove(ARRAY[max_rows::text], NULL)) j
                   ) u (alert)
             ORDER BY (u.alert).last_event_time DESC LIMIT pg_catalog.abs(max_rows)) l
     ORDER BY (l.alert).alert_id;
END;
COMMENT ON FUNCTION risk_alert.entity_alerts(text, text, text, int) IS
    'returns the alerts of all events that have the given value in a column, whichever entity the alerts are about; '
    'with `max_rows`, only that many, those of the latest events';
REVOKE ALL ON FUNCTION risk_alert.entity_alerts(text, text, text, int) FROM PUBLIC;

-- Returns the names that alerts give the parts of an entity, given its stored list of columns and expressions.
-- This must agree with ra_entity_label() in src/rules/check/entity.c.
CREATE FUNCTION risk_alert_internal._entity_labels(list text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT COALESCE(t.name, translate(p.written, E',=\n', ';~ '))::name::text COLLATE "default"
          FROM unnest(risk_alert_internal._expression_list(list)) WITH ORDINALITY p (written, place)
          LEFT JOIN risk_alert_internal._expression_terms(p.written) t
                 ON t.kind = 'column' AND t.qualifier IS NULL AND t.written = p.written
         ORDER BY p.place)
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_labels(text) IS
    'internal: the names that alerts give the parts of an entity';
