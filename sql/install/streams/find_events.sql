-- The events of a stream, stored and refused, with the decisions that were recorded for them.  Nothing is scored.
--
-- The order is by time, latest first.  Within one time, refused rows come first by their id, then stored rows by their
-- key.  With max_scan, each of the two sources first finds its horizon: the time down to which it has that many rows.
-- It reads no further, and returns a row with the source "unsearched" for that time.  A page ends at the first such row.
--
-- The table is read with the caller's privileges and search_path, as in entities.sql.

-- The WHERE clause keeps the worker's lookups from using this index, which is slow for them if many events have the
-- same time.
CREATE INDEX alert_event_time ON risk_alert.alert_event (stream_id, event_time) WHERE pg_catalog.isfinite(event_time);
COMMENT ON INDEX risk_alert.alert_event_time IS 'finds the latest events that have an alert';
CREATE INDEX refused_event_time ON risk_alert.refused_event (stream, (COALESCE(event_time, refused_at)), refused_id);
COMMENT ON INDEX risk_alert.refused_event_time IS 'pages through the refused rows of a stream';
CREATE INDEX refused_event_key ON risk_alert.refused_event (pg_catalog.hashtextextended(event_key, 0));
COMMENT ON INDEX risk_alert.refused_event_key IS 'finds the refused rows with a key';

CREATE TYPE risk_alert_internal._event_row AS (
    source text, event_key text, event_time timestamptz, decision text, recorded_by text, score int, rules text[],
    reasons jsonb, error text, rule_set_version bigint, alert_id bigint, refused_id bigint, event jsonb, cursor text);
COMMENT ON TYPE risk_alert_internal._event_row IS 'internal: a row of find_events()';

-- A search covers from_time <= time < to_time.  If the previous page ended among the events at to_time, it also
-- covers the rest of those, which sort after after_refused or after_key.
CREATE TYPE risk_alert_internal._event_search AS (
    stream text, column_name name, value text, event_key text, decision text, rule text, from_time timestamptz,
    to_time timestamptz, after_refused bigint, after_key text, max_rows int, max_scan int);
COMMENT ON TYPE risk_alert_internal._event_search IS 'internal: the arguments of find_events()';

CREATE FUNCTION risk_alert_internal._readable_columns(relation regclass) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT string_agg(format('t.%I', a.attname), ', ' ORDER BY a.attnum) FROM pg_attribute a
             WHERE a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped
               AND has_column_privilege(relation, a.attnum, 'SELECT'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._readable_columns(regclass) IS
    'internal: SQL that lists the columns of t which the caller may read';

-- Returns SQL for the columns that a table's screen fills, as far as "reader" may read them.  An approval without a
-- score is ignored: a screen never writes that, so it is the column's default, or somebody else wrote it.
CREATE FUNCTION risk_alert_internal._screen_columns(relation regclass, reader name, OUT decision text, OUT score text,
                                                    OUT skipped text, OUT result text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    SELECT min(c.sql) FILTER (WHERE a.attname = o.score_column),
           min(c.sql) FILTER (WHERE a.attname = o.decision_column),
           min(c.sql) FILTER (WHERE a.attname = o.skipped_column), min(c.sql) FILTER (WHERE a.attname = o.result_column)
      INTO score, decision, skipped, result
      FROM (SELECT * FROM risk_alert_internal._screens(relation) LIMIT 1) s,
           risk_alert_internal._parse_screen(s.arguments) o, pg_attribute a, format('t.%I', a.attname) c (sql)
     WHERE a.attrelid = relation AND a.attname = ANY (o.columns)
       AND has_column_privilege(reader, relation, a.attnum, 'SELECT');
    decision := decision || '::pg_catalog.text';
    IF score IS NOT NULL AND decision IS NOT NULL THEN
        decision := format('CASE WHEN %s IS NOT NULL OR %s OPERATOR(pg_catalog.<>) ''approve'' THEN %2$s END', score, decision);
    END IF;
    IF result IS NOT NULL THEN
        decision := format('COALESCE(%s OPERATOR(pg_catalog.->>) ''decision''%s)', result, ', ' || decision);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_columns(regclass, name) IS
    'internal: SQL for what the screen has written into t; NULL where there is no column that the reader may read';

-- Combines what the screen wrote in a row with what alert_event has about it.  An event can have several rows
-- there, one for each wait of a delayed rule.  Those of refused attempts with the same key come last.
--
-- This reads a stored format: before 0.7, an event had no reasons of its own.  It gets those of its alert if it
-- raised that alert, and no other event has replaced them.
CREATE FUNCTION risk_alert_internal._recorded_decision(of_stream int, key text, at timestamptz, decision text, score int,
                                                       skipped text, result jsonb, OUT r risk_alert_internal._event_row)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    e record;
BEGIN
    r := ROW('stored', key, at, decision, CASE WHEN decision IS NOT NULL THEN 'screen' END,
             COALESCE((result ->> 'score')::int, score), NULL::text[], NULLIF(result -> 'reasons', 'null'),
             'not evaluated: ' || COALESCE(result ->> 'skipped', skipped), (result ->> 'version')::bigint,
             NULL::bigint, NULL::bigint, NULL::jsonb, NULL::text);
    IF r.reasons <> '[]' THEN
        r.rules := ARRAY(SELECT jsonb_path_query(r.reasons, '$[*].rule') #>> '{}');
    END IF;
    FOR e IN SELECT * FROM risk_alert.alert_event v
              WHERE (v.stream_id, v.event_id, v.event_time) = (of_stream, risk_alert_internal._event_id(key), at)
              ORDER BY v.wait < 0, v.wait
    LOOP
        IF e.rule_set_version IS NULL THEN
            SELECT a.reasons, a.rule_set_version INTO e.reasons, e.rule_set_version FROM risk_alert.alert a
             WHERE (a.alert_id, a.event_key) = (e.alert_id, key) AND (a.events = 1 OR a.first_rules IS NULL);
        END IF;
        r.reasons := COALESCE(r.reasons || to_jsonb(ARRAY(SELECT o FROM jsonb_array_elements(e.reasons) o
                                                           WHERE NOT r.reasons @> jsonb_build_array(jsonb_build_object('rule', o -> 'rule')))),
                              e.reasons);
        r.rule_set_version := COALESCE(r.rule_set_version, e.rule_set_version);
        r.rules := r.rules || ARRAY(SELECT n FROM unnest(e.rules) n WHERE (n = ANY (r.rules)) IS NOT TRUE);
        CONTINUE WHEN r.alert_id IS NOT NULL;
        r.alert_id := e.alert_id;
        IF decision IS NULL AND e.decision IS NOT NULL THEN
            r.decision := e.decision;
            r.score := e.score;
            r.recorded_by := 'alert';
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._recorded_decision(int, text, timestamptz, text, int, text, jsonb) IS
    'internal: completes what a screen has written into a row with what its alerts have recorded';

CREATE FUNCTION risk_alert_internal._stream_number(stream text) RETURNS int
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT s.stream_id FROM risk_alert.stream s WHERE s.name = $1
$$;
COMMENT ON FUNCTION risk_alert_internal._stream_number(text) IS 'internal: the stream_id of a stream';

CREATE FUNCTION risk_alert_internal._alerted_keys(q risk_alert_internal._event_search, wanted text, OUT keys text[],
                                                  OUT horizon timestamptz)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET enable_sort = off
AS $$
DECLARE
    of_stream CONSTANT int := risk_alert_internal._stream_number(q.stream);
    e record;
    scanned int := 0;
    matched int := 0;
BEGIN
    keys := '{}';
    FOR e IN SELECT v.event_key, v.event_time, (q.rule IS NULL OR q.rule = ANY (v.rules))
                                               AND (v.decision = wanted OR v.wait > 0) IS NOT FALSE AS may_match
               FROM risk_alert.alert_event v
              WHERE v.stream_id = of_stream AND isfinite(v.event_time) AND v.event_time BETWEEN q.from_time AND q.to_time
              ORDER BY v.event_time DESC
    LOOP
        IF e.event_time < horizon THEN
            RETURN;
        ELSIF e.may_match THEN
            keys := array_append(keys, e.event_key);
        END IF;
        CONTINUE WHEN e.event_time = q.to_time OR q.max_scan IS NULL;
        scanned := scanned + 1;
        matched := matched + e.may_match::int;
        IF scanned >= q.max_scan OR matched >= 2 * q.max_rows THEN
            horizon := e.event_time;
        END IF;
    END LOOP;
    horizon := NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alerted_keys(risk_alert_internal._event_search, text) IS
    'internal: the keys of the latest events whose alert may have the rule and the wanted decision';

-- Builds the query for stored events.  In it, $1 is the stream's id, and $2 has the keys.  The inner LIMIT only makes
-- the planner prefer a plan that starts fast; Citus accepts no subquery there.
CREATE FUNCTION risk_alert_internal._stored_query(q risk_alert_internal._event_search, s risk_alert.streams, by_keys bool)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
DECLARE
    relation CONSTANT regclass := s.table_name;
    screen CONSTANT record := risk_alert_internal._screen_columns(relation, current_user);
    to_time CONSTANT text := format('%L::pg_catalog.timestamptz', q.to_time);
    key_text text := format('risk_alert_internal._fixed_text(ROW(%s))',
                            (SELECT string_agg(format('t.%I', k), ', ') FROM unnest(s.key) k));
    source text := format('%s t WHERE true', relation);
BEGIN
    -- Cast keys of common types directly: their text depends on no setting, and a cast is much faster than
    -- _fixed_text()
    IF cardinality(s.key) = 1 THEN
        key_text := format(CASE WHEN risk_alert_internal._column_base_type(relation, s.key[1])
                                     = ANY ('{int4,int8,uuid,text,varchar}'::regtype[])
                                THEN 't.%I::pg_catalog.text' ELSE 'risk_alert_internal._fixed_text(t.%I)' END, s.key[1]);
    END IF;
    IF q.event_key IS NOT NULL OR by_keys THEN
        SELECT format('%s t WHERE %s', relation, string_agg(risk_alert_internal._equals_text(relation, k.name, format(
                   '(risk_alert_internal._key_values(%s, %s))[%s]', COALESCE(quote_literal(q.event_key), 'k.key'),
                   cardinality(s.key), k.n)), ' AND '))
          INTO source FROM unnest(s.key) WITH ORDINALITY k (name, n);
    END IF;
    IF by_keys THEN
        source := format('(SELECT DISTINCT pg_catalog.unnest($2)) k (key), LATERAL (SELECT %s FROM %s OFFSET 0) t WHERE true',
                         risk_alert_internal._readable_columns(relation), source);
    END IF;
    source := concat_ws(' AND ', source,
        CASE WHEN q.value IS NOT NULL THEN risk_alert_internal._equals_text(relation, q.column_name, quote_literal(q.value)) END,
        risk_alert_internal._compares_time(relation, s.event_time, '>=', format('%L::pg_catalog.timestamptz', q.from_time)),
        risk_alert_internal._compares_time(
            relation, s.event_time, CASE num_nonnulls(q.after_refused, q.after_key) WHEN 0 THEN '<' ELSE '<=' END, to_time),
        format('(%s OR %s COLLATE pg_catalog."C" OPERATOR(pg_catalog.<) ',
               risk_alert_internal._compares_time(relation, s.event_time, '<', to_time), key_text)
            || quote_literal(q.after_key) || ')',
        '(' || screen.decision || ' OPERATOR(pg_catalog.=) ' || quote_literal(q.decision) || ') IS NOT FALSE');
    RETURN format($q$
        SELECT r.source, r.event_key, r.event_time, r.decision, r.recorded_by, r.score, r.rules, r.reasons, r.error,
               r.rule_set_version, r.alert_id, r.refused_id,
               (risk_alert_internal._fixed_output(0, r.event_time, t.*::record)).event, r.cursor
          FROM (SELECT %s FROM %s ORDER BY t.%I DESC, %s COLLATE pg_catalog."C" DESC LIMIT %12$s) t,
               risk_alert_internal._recorded_decision($1, %4$s COLLATE pg_catalog."default", %s, %s, %s::int, %s, %s) r
         WHERE %s LIMIT %s$q$,
        risk_alert_internal._readable_columns(relation), source, s.event_time, key_text,
        format(CASE risk_alert_internal._column_base_type(relation, s.event_time) WHEN 'timestamptz'::regtype THEN 't.%I'
                    ELSE 'pg_catalog.timezone(''UTC'', t.%I::timestamp)' END, s.event_time),
        COALESCE(screen.decision, 'NULL'), COALESCE(screen.score, 'NULL'), COALESCE(screen.skipped, 'NULL'),
        COALESCE(screen.result, 'NULL'),
        concat_ws(' AND ', 'true', 'r.decision OPERATOR(pg_catalog.=) ' || quote_literal(q.decision),
                  quote_literal(q.rule) || ' OPERATOR(pg_catalog.=) ANY (r.rules)'), q.max_rows,
        CASE WHEN risk_alert_internal._citus_kind(relation) IS NULL THEN '(SELECT NULL::int)' ELSE '1000000000' END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._stored_query(risk_alert_internal._event_search, risk_alert.streams, bool) IS
    'internal: the query for a page of stored events';

-- Searches the stored events.  If only events with an alert can match, it searches alert_event instead of the table,
-- except on Citus, which cannot look up the rows that way.
CREATE FUNCTION risk_alert_internal._stored_events(q risk_alert_internal._event_search, s risk_alert.streams,
                                                   caller_path text)
    RETURNS SETOF risk_alert_internal._event_row
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    relation CONSTANT regclass := s.table_name;
    screen CONSTANT record := risk_alert_internal._screen_columns(relation, current_user);
    by_alerts bool := q.value IS NULL AND q.event_key IS NULL AND risk_alert_internal._citus_kind(relation) IS NULL
        AND (q.rule IS NOT NULL AND screen.result IS NULL OR q.decision IS NOT NULL AND screen.decision IS NULL);
    rest risk_alert_internal._event_row := ROW('unsearched');
    keys text[];
    query text;
BEGIN
    IF NOT by_alerts AND q.event_key IS NULL AND q.max_scan IS NOT NULL
       AND risk_alert_internal._lacks_index(relation, COALESCE(q.column_name, s.event_time)) THEN
        RAISE WARNING 'stored events without an alert are left out' USING
            DETAIL = format('Table %s has no index to find them.', relation),
            HINT = risk_alert_internal._index_statement(relation, ARRAY[q.column_name, s.event_time]);
        by_alerts := true;
    END IF;
    IF by_alerts THEN
        SELECT * INTO keys, rest.event_time
          FROM risk_alert_internal._alerted_keys(q, CASE WHEN screen.decision IS NULL THEN q.decision END);
    ELSIF q.event_key IS NULL AND q.max_scan IS NOT NULL THEN
        query := format(
            'SELECT (risk_alert_internal._fixed_output(0, h.at, ROW())).event_time'
            '  FROM (SELECT t.%I FROM %s t WHERE %s ORDER BY 1 DESC OFFSET (%s %s) LIMIT 1) h (at)', s.event_time, relation,
            concat_ws(' AND ', risk_alert_internal._compares_time(relation, s.event_time, '>=', '$1'),
                      risk_alert_internal._compares_time(relation, s.event_time, '<', '$2'),
                      CASE WHEN q.value IS NOT NULL THEN risk_alert_internal._equals_text(relation, q.column_name, '$3') END),
            CASE WHEN risk_alert_internal._citus_kind(relation) IS NULL THEN 'SELECT' END,
            CASE num_nonnulls(q.decision, q.rule) WHEN 0 THEN q.max_rows ELSE q.max_scan END);
        PERFORM set_config('search_path', caller_path, true);
        EXECUTE query INTO rest.event_time USING q.from_time, q.to_time, q.value;
    END IF;
    q.from_time := COALESCE(rest.event_time, q.from_time);
    PERFORM pg_catalog.set_config('search_path', caller_path, true);
    RETURN QUERY EXECUTE risk_alert_internal._stored_query(q, s, by_alerts)
        USING risk_alert_internal._stream_number(q.stream), keys;
    RETURN QUERY SELECT rest.* WHERE rest.event_time IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._stored_events(risk_alert_internal._event_search, risk_alert.streams, text) IS
    'internal: the stored events of find_events()';

-- Searches the refused rows.  The indexes on keys and values are not ordered by time, so if they give too many
-- rows, the index on time is used instead.
CREATE FUNCTION risk_alert_internal._refused_events(q risk_alert_internal._event_search, as_json jsonb)
    RETURNS SETOF risk_alert_internal._event_row
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
    SET enable_seqscan = off
AS $$
DECLARE
    spellings CONSTANT jsonb[] := ARRAY[jsonb_build_object(COALESCE(q.column_name, ''), as_json),
                                        jsonb_build_object(COALESCE(q.column_name, ''), q.value)];
    of_entity CONSTANT text COLLATE "default" := q.column_name || '=' || q.value;
    rest risk_alert_internal._event_row := ROW('unsearched');
    ids bigint[];
BEGIN
    PERFORM FROM risk_alert.refused_event r WHERE r.stream = q.stream ORDER BY COALESCE(r.event_time, r.refused_at) LIMIT 1;
    IF NOT FOUND THEN
        RETURN;     -- search() asks all streams, and the queries below take long to plan
    ELSIF q.event_key IS NOT NULL THEN
        ids := ARRAY(SELECT r.refused_id FROM risk_alert.refused_event r
                      WHERE hashtextextended(r.event_key, 0) = hashtextextended(q.event_key, 0) LIMIT q.max_scan + 1);
    ELSIF q.value IS NOT NULL THEN
        ids := ARRAY(
            SELECT r.refused_id FROM risk_alert.refused_event r
             WHERE r.entity = of_entity OR risk_alert_internal._refused_keys(r.stream_id, r.refused_at, r.event) && ARRAY(
                       SELECT unnest((risk_alert_internal._refused_keys(s.stream_id, week, spelling))[2:])
                         FROM (SELECT min(refused_at), max(refused_at) FROM risk_alert.refused_event) p,
                              generate_series(p.min, p.max + '168 hours', '168 hours') week, unnest(spellings) spelling,
                              risk_alert.stream s
                        WHERE s.name = q.stream)
             LIMIT q.max_scan + 1);
    END IF;
    IF q.max_scan IS NOT NULL AND (ids IS NULL OR cardinality(ids) > q.max_scan) THEN
        ids := NULL;
        SELECT t.at INTO rest.event_time FROM risk_alert.refused_event r, LATERAL (SELECT COALESCE(r.event_time, r.refused_at)) t (at)
         WHERE r.stream = q.stream AND t.at >= q.from_time AND t.at < q.to_time ORDER BY 1 DESC
        OFFSET CASE num_nonnulls(q.event_key, q.value, q.rule) WHEN 0 THEN q.max_rows ELSE q.max_scan END LIMIT 1;
    END IF;
    RETURN QUERY
        SELECT 'refused', r.event_key, t.at, 'deny', 'screen', r.score, r.rules, r.reasons, r.error, r.rule_set_version,
               NULL::bigint, r.refused_id, r.event, NULL
          FROM (SELECT * FROM risk_alert.refused_event WHERE ids IS NULL
                UNION ALL
                (SELECT * FROM risk_alert.refused_event WHERE refused_id = ANY (ids) OFFSET 0)) r,
               LATERAL (SELECT COALESCE(r.event_time, r.refused_at)) t (at)
         WHERE r.stream = q.stream AND t.at >= COALESCE(rest.event_time, q.from_time) AND t.at <= q.to_time
           AND (t.at < q.to_time OR r.refused_id < q.after_refused)
           AND (q.event_key IS NULL OR r.event_key = q.event_key) AND (q.rule IS NULL OR q.rule = ANY (r.rules))
           AND (q.value IS NULL OR r.entity = of_entity OR r.event @> ANY (spellings))
         ORDER BY t.at DESC, r.refused_id DESC LIMIT q.max_rows;
    RETURN QUERY SELECT rest.* WHERE rest.event_time IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refused_events(risk_alert_internal._event_search, jsonb) IS
    'internal: the refused rows of find_events()';

CREATE FUNCTION risk_alert_internal._stored_on_citus(q risk_alert_internal._event_search, s risk_alert.streams, caller_path text)
    RETURNS SETOF risk_alert_internal._event_row
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
    WITH page AS MATERIALIZED (SELECT * FROM risk_alert_internal._stored_events(q, s, caller_path))
    SELECT jsonb_populate_record(p, COALESCE(jsonb_strip_nulls(to_jsonb(a)), '{}') - '{source,error}'::text[])
      FROM (SELECT ROW(page.*)::risk_alert_internal._event_row FROM page) r (p)
      LEFT JOIN (SELECT DISTINCT ON (event_key, event_time) * FROM risk_alert_internal._from_citus_nodes(q.stream, format(
                     'SELECT r.* FROM pg_catalog.jsonb_to_recordset(%L) e (event_key text, event_time timestamptz, decision text, score int),'
                     ' risk_alert_internal._recorded_decision(risk_alert_internal._stream_number(%L), e.event_key, e.event_time, e.decision,'
                     ' e.score, NULL, NULL) r WHERE r.alert_id IS NOT NULL',
                     (SELECT jsonb_agg(e) FROM (SELECT event_key, event_time, decision, score FROM page) e), q.stream),
                     NULL::risk_alert_internal._event_row)) a ON (a.event_key, a.event_time) = ((p).event_key, (p).event_time)
$$;
COMMENT ON FUNCTION risk_alert_internal._stored_on_citus(risk_alert_internal._event_search, risk_alert.streams, text) IS
    'internal: _stored_events(), completed with what the alerts of the other nodes have recorded';

-- Returns one page of find_events().  The cursor "after" is a time, optionally followed by " r" and a refused row's
-- id, or by " s" and a stored row's key.
CREATE FUNCTION risk_alert_internal._find_events(q risk_alert_internal._event_search, after text, caller_path text)
    RETURNS SETOF risk_alert_internal._event_row
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    s CONSTANT risk_alert.streams := (SELECT v FROM risk_alert.streams v WHERE v.stream = q.stream);
    c CONSTANT record := risk_alert_internal._entity_column(q.stream, COALESCE(q.column_name, s.event_time));
    place CONSTANT text[] := regexp_match(after, '^([0-9][-+:.T0-9]+(?: BC)?|-infinity)(?: r([0-9]{1,18})| s(.*))?$');
    with_stored bool := q.decision IS DISTINCT FROM 'refused';
    for_citus CONSTANT bool := risk_alert_internal._is_coordinator() AND risk_alert_internal._is_distributed(q.stream);
    as_json jsonb;
    e risk_alert_internal._event_row;
BEGIN
    PERFORM risk_alert_internal._check_page(q.max_rows, q.max_scan);
    IF q.decision NOT IN ('approve', 'challenge', 'review', 'deny', 'refused') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'decision is not known',
            DETAIL = format('It is "%s".', left(q.decision, 100)), HINT = 'Choose approve, challenge, review, deny or refused.';
    ELSIF num_nonnulls(q.column_name, q.value) = 1 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'entity_column and value must be given together';
    ELSIF after IS NOT NULL AND place IS NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = '"after" is not a cursor of find_events()',
            DETAIL = format('It is "%s".', left(after, 100)),
            HINT = 'Take it from the last row of the page before; NULL gives the first page.';
    ELSIF place[1]::timestamptz < q.to_time THEN
        SELECT place[1], place[2], place[3] INTO q.to_time, q.after_refused, q.after_key;
    END IF;
    IF q.value IS NOT NULL THEN
        q.column_name := c.column_name;
        EXECUTE format('SELECT o.event_key, o.event -> ''f1'' FROM (SELECT risk_alert_internal._fixed_input($1, NULL::%s)) i (v),'
                       ' risk_alert_internal._fixed_output(i.v, now(), ROW(i.v)) o', format_type(c.type, -1))
           INTO q.value, as_json USING q.value;
    END IF;
    IF with_stored AND EXISTS (SELECT FROM unnest(s.key || s.event_time || c.column_name) n
                                WHERE NOT has_column_privilege(c.relation, n, 'SELECT')) THEN
        RAISE WARNING insufficient_privilege USING MESSAGE = 'only refused events are listed',
            DETAIL = format('The others need SELECT on table %s.', s.table_name);
        with_stored := false;
    END IF;
    PERFORM risk_alert_internal._warn_one_node('find_events', q.stream, NULL, 'Search on each node.')
      WHERE NOT for_citus OR num_nonnulls(q.rule, q.decision) > 0;
    FOR e IN
        SELECT * FROM (SELECT * FROM risk_alert_internal._stored_events(q, s, caller_path) WHERE with_stored AND NOT for_citus
                       UNION ALL
                       SELECT * FROM risk_alert_internal._stored_on_citus(q, s, caller_path) WHERE with_stored AND for_citus
                       UNION ALL
                       SELECT * FROM risk_alert_internal._refused_events(q, as_json)
                        WHERE q.decision IS NULL OR q.decision IN ('deny', 'refused')
                       UNION ALL
                       SELECT * FROM risk_alert_internal._from_citus_nodes(
                           q.stream, format('SELECT * FROM risk_alert_internal._refused_events(%L, %L)', q, as_json), NULL::risk_alert_internal._event_row)
                        WHERE (q.decision IS NULL OR q.decision IN ('deny', 'refused')) AND for_citus) u
         ORDER BY u.event_time DESC, u.source, u.refused_id DESC, u.event_key COLLATE "C" DESC LIMIT q.max_rows
    LOOP
        e.cursor := (to_jsonb(e.event_time) #>> '{}') || COALESCE(' r' || e.refused_id, ' s' || e.event_key, '');
        RETURN NEXT e;
        EXIT WHEN e.source = 'unsearched';
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_events(risk_alert_internal._event_search, text, text) IS
    'internal: see find_events()';

CREATE FUNCTION risk_alert.find_events(
        stream text, entity_column text DEFAULT NULL, value text DEFAULT NULL, event_key text DEFAULT NULL,
        decision text DEFAULT NULL, rule text DEFAULT NULL, from_time timestamptz DEFAULT NULL,
        to_time timestamptz DEFAULT NULL, after text DEFAULT NULL, max_rows int DEFAULT 50, max_scan int DEFAULT NULL)
    RETURNS SETOF risk_alert_internal._event_row
    LANGUAGE sql STABLE PARALLEL UNSAFE ROWS 50
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._find_events(
        ROW(stream, entity_column, value, event_key, decision, rule, COALESCE(from_time, '-infinity'),
            COALESCE(to_time, 'infinity'), NULL, NULL, COALESCE(max_rows, 50), max_scan),
        after, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.find_events(text, text, text, text, text, text, timestamptz, timestamptz, text, int, int) IS
    'returns a page of this node''s stored and refused events, latest first, with the decisions that were recorded. '
    '`decision` can also be refused. Pass the last row''s `cursor` as `after` for the next page. `max_scan` bounds the '
    'search. See doc/screening.md';
REVOKE ALL ON FUNCTION risk_alert.find_events(text, text, text, text, text, text, timestamptz, timestamptz, text, int, int)
    FROM PUBLIC;
