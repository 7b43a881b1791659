-- Translates a feature to plain SQL, for users who want to verify a value or see what it means.
--
-- Names in a feature's expressions are columns of the table.  In the subquery they refer to the
-- rows in the window, because the innermost FROM takes precedence.

-- Returns SQL for the value of an expression in the event being scored, with which count_same and is_new compare
-- the window's rows.
CREATE FUNCTION risk_alert_internal._event_value(s risk_alert.stream, value text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN EXISTS (SELECT FROM pg_attribute a
                              WHERE a.attrelid = s.relation AND a.attnum > 0 AND format('%I', a.attname) = value)
                THEN format('event.%s', value) ELSE format('(SELECT %s FROM (SELECT event.*) AS this)', value) END
$$;
COMMENT ON FUNCTION risk_alert_internal._event_value(risk_alert.stream, text) IS
    'internal: an expression of a feature, for the event at hand';

-- Returns the select-list expression that computes a feature from the rows of its window.
CREATE FUNCTION risk_alert_internal._feature_value(s risk_alert.stream, f risk_alert.feature) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN f.function IN ('lag', 'first') THEN f.value
                WHEN f.function = 'first_seen' THEN format('min(%s)', f.value)
                WHEN f.function = 'count_same' THEN 'count(*)'
                WHEN f.function = 'is_new' THEN
                    format('CASE WHEN (%s, %s) IS NOT NULL THEN count(*) = 0 END',
                           (SELECT string_agg(format('event.%I', l.name), ', ' ORDER BY l.n)
                              FROM unnest(f.lookup) WITH ORDINALITY l (name, n)),
                           risk_alert_internal._event_value(s, f.value))
                ELSE risk_alert_internal._aggregate(f.function, f.value) END
$$;
COMMENT ON FUNCTION risk_alert_internal._feature_value(risk_alert.stream, risk_alert.feature) IS
    'internal: what a feature computes from the rows that count';

-- Returns the condition that selects the rows of the entity that the event looks up.
CREATE FUNCTION risk_alert_internal._entity_conditions(f risk_alert.feature) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(format('%I = event.%I', e.name, l.name), ' AND ' ORDER BY e.n)
      FROM unnest(f.entity) WITH ORDINALITY e (name, n) JOIN unnest(f.lookup) WITH ORDINALITY l (name, n) USING (n)
$$;
COMMENT ON FUNCTION risk_alert_internal._entity_conditions(risk_alert.feature) IS
    'internal: which rows are those of the entity that an event looks up';

-- The columns by which events are sorted: the time, then the key.  See src/features/define/key_order.c.
CREATE FUNCTION risk_alert_internal._event_order(s risk_alert.stream, direction text) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(concat(quote_ident(k.name),
                            CASE WHEN a.attcollation <> 0 THEN ' COLLATE "C"' END, direction)
                     ORDER BY k.n)
      FROM unnest(s.event_time || array_remove(s.key, s.event_time)) WITH ORDINALITY k (name, n)
      LEFT JOIN pg_attribute a ON a.attrelid = s.relation AND a.attname = k.name
$$;
COMMENT ON FUNCTION risk_alert_internal._event_order(risk_alert.stream, text) IS
    'internal: the items of an ORDER BY clause that sorts a stream''s events';

-- Returns SQL for the bounds of the window of the row called "event": a row counts if since < its time <= until.
CREATE FUNCTION risk_alert_internal._window_bounds(s risk_alert.stream, f risk_alert.feature, OUT since text, OUT until text)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    is_timestamptz bool := (SELECT a.atttypid = 'timestamptz'::regtype FROM pg_attribute a
                             WHERE a.attrelid = s.relation AND a.attname = s.event_time);
    period CONSTANT text := CASE WHEN risk_alert_internal._calendar_length(f.since) IS NOT NULL THEN split_part(f.since, ' ', 1) END;
    calendar CONSTANT text[] := risk_alert_internal._calendar_arguments(f.since);
    -- a date is local already
    zone CONSTANT text := (SELECT CASE WHEN risk_alert_internal._column_base_type(t.relation, t.event_time) = 'date'::regtype
                                       THEN 'UTC' ELSE split_part(f.since, ' ', 3) END
                             FROM risk_alert.stream t WHERE t.stream_id = COALESCE(f.source_id, s.stream_id));
    months int;
    seconds numeric;
    moment text;
BEGIN
    until := format('event.%I', s.event_time);

    -- split the length into months and seconds, since a window's days always have 24 hours, and its months are
    -- those of UTC
    months := 12 * extract(year FROM f.within)::int + extract(month FROM f.within)::int;
    seconds := extract(epoch FROM f.within - make_interval(months => months));
    IF f.delay IS NOT NULL THEN
        until := format('(%s - interval ''%s seconds'')', until, trim_scale(extract(epoch FROM f.delay)));
    END IF;
    since := until;
    IF months > 0 THEN
        since := format(CASE WHEN is_timestamptz THEN '(%s AT TIME ZONE ''UTC'' - interval %L) AT TIME ZONE ''UTC''' ELSE '%s - interval %L' END,
                        since, months || CASE months WHEN 1 THEN ' month' ELSE ' months' END);
    END IF;
    IF seconds > 0 THEN
        since := format('%s - interval %L', since,
                        CASE WHEN seconds = 3600 THEN '1 hour' WHEN seconds % 3600 = 0 THEN trim_scale(seconds / 3600) || ' hours'
                             ELSE trim_scale(seconds) || ' seconds' END);
    END IF;
    IF f.function = 'first_seen' OR period = 'ever' THEN
        since := '''-infinity''';
    ELSIF calendar IS NOT NULL THEN
        since := risk_alert_internal._with_references(s, 'event', format(
            'risk_alert.period_start(%s, %I, %s, %s) - interval ''1 microsecond''', calendar[1], s.event_time, calendar[2], calendar[3]), NULL);
    ELSIF period <> 'payment' THEN
        -- Compute the start of the calendar period in two ways and take the earlier: the first is too late if
        -- midnight occurs twice, the second if clocks jump to midnight
        moment := format(CASE WHEN is_timestamptz THEN 'event.%I'
                              ELSE 'event.%I::timestamp AT TIME ZONE ''UTC''' END, s.event_time);
        since := format(CASE period WHEN 'hour' THEN '(date_trunc(%1$L, %2$s, %3$L) - %4$s)' ELSE
                        E'least(date_trunc(%1$L, %2$s, %3$L) - %4$s,\n                 '
                        '(date_trunc(%1$L, %2$s AT TIME ZONE %3$L) - %4$s) AT TIME ZONE %3$L)' END,
                        period, moment, zone, 'interval ''1 microsecond''')
                 || CASE WHEN is_timestamptz THEN '' ELSE ' AT TIME ZONE ''UTC''' END;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._window_bounds(risk_alert.stream, risk_alert.feature) IS
    'internal: SQL for the two ends of a feature''s window';

-- Returns the condition that selects, among the rows of the entity, those that count for the row called "event".
-- With any_path, values are compared by their type's equality even if the search_path lacks its schema.
CREATE FUNCTION risk_alert_internal._feature_conditions(s risk_alert.stream, f risk_alert.feature,
                                                        any_path bool) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    bounds record := risk_alert_internal._window_bounds(s, f);
    own text := array_to_string(ARRAY(SELECT format('%I', k.name) FROM unnest(s.key) k (name)), ', ');
    event text := array_to_string(ARRAY(SELECT format('event.%I', k.name) FROM unnest(s.key) k (name)), ', ');
BEGIN
    f := risk_alert_internal._without_drafts(f);
    RETURN format('%I > %s AND %1$I <= %3$s', s.event_time, bounds.since, bounds.until)
        || CASE WHEN risk_alert_internal._restart_condition(f.since) IS NOT NULL
                THEN format(E'\n           AND ((%4$s) = (%5$s) OR (%7$s) > ALL ('
                            '\n                SELECT %7$s FROM %2$s'
                            '\n                 WHERE %3$s AND %1$I <= event.%1$I'
                            ' AND (%4$s) <> (%5$s) AND (%6$s)'
                            '\n                 ORDER BY %8$s LIMIT 1))',
                            s.event_time, risk_alert_internal._qualified(s.relation),
                            risk_alert_internal._entity_conditions(f), own, event, f.since,
                            array_to_string(risk_alert_internal._event_order(s, ''), ', '),
                            array_to_string(risk_alert_internal._event_order(s, ' DESC'), ', '))
                ELSE '' END
        || CASE WHEN f.filter IS NOT NULL THEN format(E'\n           AND (%s)', f.filter) ELSE '' END
        || CASE WHEN f.function = 'first' THEN format(E'\n           AND (%s) IS NOT NULL', f.value) ELSE '' END
        || CASE WHEN f.function IN ('count_same', 'is_new')
                THEN format(CASE WHEN any_path THEN ' AND ARRAY[%s] = ARRAY[%s] AND num_nulls(%1$s) = 0'
                                 ELSE E'\n           AND (%s) = %s' END,
                            f.value, risk_alert_internal._event_value(s, f.value)) ELSE '' END
        || CASE WHEN f.function IN ('lag', 'is_new') OR NOT f.include_current
                THEN format(E'\n           AND (%s) <> (%s)', own, event) ELSE '' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._feature_conditions(risk_alert.stream, risk_alert.feature, bool) IS
    'internal: which rows of an entity a feature counts';

CREATE FUNCTION risk_alert.feature_sql(stream text, feature text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream);
    f risk_alert.feature;
    event text := array_to_string(ARRAY(SELECT format('event.%I', k.name) FROM unnest(s.key) k (name)), ', ');
    conditions text;
    sorted text[];
BEGIN
    SELECT * INTO f FROM risk_alert.feature t WHERE t.stream_id = s.stream_id AND t.name = feature;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('feature "%s" of stream "%s" does not exist', feature, stream),
            HINT = 'The view risk_alert.features lists the features.';
    ELSIF f.counts = 'confirmed' THEN
        RAISE feature_not_supported USING
            MESSAGE = format('feature "%s" depends on verdicts, which are not in the table', feature),
            HINT = 'They are in the views risk_alert.alerts and risk_alert.reviews.';
    ELSIF f.counts <> 'stored' THEN
        RAISE feature_not_supported USING
            MESSAGE = format('feature "%s" counts rows that are not in the table', feature),
            DETAIL = 'It counts those that screening has refused.',
            HINT = 'They are in view risk_alert.refused_events.';
    ELSIF risk_alert_internal._citus_kind(s.relation) IS NULL THEN
        PERFORM risk_alert_internal._warn_one_node('feature_sql', stream, NULL,
            'In the query, replace the table with the union of the tables of all nodes.');
    ELSIF risk_alert_internal._distribution_column(s.relation) IS NOT NULL
          AND (risk_alert_internal._is_joined(f)
               OR f.name IN (SELECT g.name FROM risk_alert_internal._shared_features(s) g)) THEN
        RAISE feature_not_supported USING
            MESSAGE = format('Citus cannot run the query for feature "%s"', feature),
            DETAIL = 'It runs only plain subqueries that match rows by the distribution column.',
            HINT = 'Use risk_alert.explain_event(), or define the feature on a local copy of the table.';
    END IF;
    IF risk_alert_internal._is_joined(f) THEN
        RETURN format(E'SELECT %s,\n%s AS %I\n  FROM %s AS event', event, risk_alert_internal._joined_feature(s, f, 'event'),
                      f.name, risk_alert_internal._qualified(s.relation));
    END IF;

    sorted := risk_alert_internal._event_order(
        s, CASE f.function WHEN 'lag' THEN ' DESC' ELSE '' END);
    IF f.function = 'first' THEN
        -- the event itself comes last among those of its time
        sorted := sorted[:1]
            || format('(%s) = (%s)', risk_alert_internal._column_list(s.key), event) || sorted[2:];
    END IF;
    conditions := risk_alert_internal._entity_conditions(f)
        || E'\n           AND ' || risk_alert_internal._feature_conditions(s, f, false)
        || CASE WHEN f.function IN ('lag', 'first')
                THEN format(E'\n         ORDER BY %s LIMIT 1', array_to_string(sorted, ', '))
                ELSE '' END;
    RETURN format(E'SELECT %s,\n       (SELECT %s\n          FROM %s\n         WHERE %s) AS %I\n  FROM %3$s AS event',
                  event, risk_alert_internal._feature_value(s, f), risk_alert_internal._qualified(s.relation), conditions, f.name);
END
$$;
COMMENT ON FUNCTION risk_alert.feature_sql(text, text) IS
    'returns an SQL query that computes the feature for every row of the table; in that query, events with the same '
    'event time all count for each other';
REVOKE ALL ON FUNCTION risk_alert.feature_sql(text, text) FROM PUBLIC;
