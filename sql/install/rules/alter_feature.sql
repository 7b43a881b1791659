-- Changes a feature's definition while rules use it.

-- Prints an interval as definitions store it, whatever the session's IntervalStyle.
CREATE FUNCTION risk_alert_internal._interval_text(value interval) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres
AS $$
    SELECT value::text
$$;
COMMENT ON FUNCTION risk_alert_internal._interval_text(interval) IS
    'internal: an interval as definitions have it';

-- Changes a feature.  The given expressions are parsed with the caller's search_path; attributes that are not given
-- keep their stored values.
CREATE FUNCTION risk_alert_internal._alter_feature(
        stream_name text, feature_name text, entity_columns text, aggregate text,
        window_length interval, filter_text text, current_too bool, lookup_columns text,
        counted text, since_text text, its_delay interval, source_name text, last_events int,
        search_path text, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    source risk_alert.stream;
    f risk_alert.feature;
    checked record;
    new_definition jsonb;
    wanted jsonb;
    typed CONSTANT jsonb := jsonb_build_object('entity', entity_columns, 'lookup', lookup_columns, 'aggregate', aggregate,
                                               'filter', NULLIF(filter_text, ''), 'since', since_text);
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, feature_name);
    PERFORM risk_alert_internal._check_length('entity', entity_columns);
    PERFORM risk_alert_internal._check_length('lookup', lookup_columns);
    PERFORM risk_alert_internal._check_length('aggregate', aggregate);
    PERFORM risk_alert_internal._check_length('filter', filter_text);
    s := risk_alert_internal._lock_stream(stream_name);
    PERFORM risk_alert_internal._check_table_exists(s);
    f := risk_alert_internal._find_feature(s, feature_name);
    PERFORM risk_alert_internal._refuse_part_of_limit(s, 'feature', f.name);
    IF lookup_columns IS NULL
       AND (entity_columns IS NULL OR (f.lookup, f.lookup_sql) IS DISTINCT FROM (f.entity, f.entity_sql)) THEN
        lookup_columns := risk_alert_internal._entity_text(f.lookup, f.lookup_sql);
    END IF;
    entity_columns := COALESCE(entity_columns, risk_alert_internal._entity_text(f.entity, f.entity_sql));
    source_name := NULLIF(COALESCE(source_name, (SELECT t.name FROM risk_alert.stream t WHERE t.stream_id = f.source_id)), '');
    source := risk_alert_internal._find_stream(COALESCE(source_name, s.name));
    last_events := NULLIF(COALESCE(last_events, f.last), 0);

    -- If no aggregate is given, check the filter with count(*), except for hops(), the only aggregate that affects
    -- what a filter may read
    IF aggregate IS NULL AND starts_with(f.function, 'hops_') THEN
        aggregate := risk_alert_internal._aggregate(f.function, f.value);
    END IF;
    checked := risk_alert_internal._check_feature(
        s.stream_id, entity_columns, lookup_columns, COALESCE(aggregate, 'count(*)'), NULLIF(filter_text, ''),
        COALESCE(window_length, f.within), search_path, caller, NULLIF(source.stream_id, s.stream_id), last_events);
    new_definition := jsonb_build_object(
        'entity', to_jsonb(checked.entity_columns),
        'lookup', to_jsonb(checked.lookup_columns),
        'entity_sql', checked.entity_sql,
        'lookup_sql', checked.lookup_sql,
        'source', source_name,
        'last', last_events,
        'include_current', COALESCE(current_too, f.include_current),
        'counts', COALESCE(counted, f.counts));
    IF aggregate IS NOT NULL THEN
        new_definition := new_definition || jsonb_build_object(
            'aggregate', risk_alert_internal._aggregate(checked.function, checked.value_text));
    END IF;
    -- take the checked filter even if none was given, since the aggregate may have brought a FILTER clause
    IF COALESCE(filter_text, checked.filter_text) IS NOT NULL THEN
        new_definition := new_definition || jsonb_build_object('filter', checked.filter_text);
    END IF;

    IF since_text IS NOT NULL OR window_length IS NOT NULL OR aggregate IS NOT NULL THEN
        window_length := COALESCE(window_length, risk_alert_internal._calendar_length(since_text), f.within);
        new_definition := new_definition || jsonb_build_object(
            'within', risk_alert_internal._interval_text(window_length),
            'since', risk_alert_internal._check_since(
                source, entity_columns,
                COALESCE(aggregate, risk_alert_internal._aggregate(f.function, f.value)),
                window_length, NULLIF(COALESCE(since_text, f.since), ''), search_path, caller));
    END IF;

    IF its_delay IS NOT NULL THEN
        new_definition := new_definition || jsonb_build_object(
            'delay', risk_alert_internal._interval_text(NULLIF(its_delay, '0')));
    END IF;

    wanted := risk_alert_internal._definition(s.stream_id);
    wanted := wanted || jsonb_build_object('features', (
        SELECT jsonb_agg(CASE WHEN x ->> 'name' <> f.name THEN x
                              ELSE '{"filter": null}' || jsonb_strip_nulls(x || new_definition) END)
          FROM jsonb_array_elements(wanted -> 'features') x));
    PERFORM risk_alert_internal._put_definition(stream_name, wanted, caller);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'features', f.name, typed);
    PERFORM risk_alert_internal._warn_of_index(s, f.name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alter_feature(text, text, text, text, interval, text, bool,
                                                       text, text, text, interval, text, int, text, bigint) IS
    'internal: see alter_feature()';

CREATE FUNCTION risk_alert.alter_feature(
        stream text, name text, entity text DEFAULT NULL, aggregate text DEFAULT NULL,
        within interval DEFAULT NULL, filter text DEFAULT NULL, include_current bool DEFAULT NULL,
        lookup text DEFAULT NULL, counts text DEFAULT NULL, since text DEFAULT NULL,
        delay interval DEFAULT NULL, source text DEFAULT NULL, last int DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._alter_feature(
        stream, name, entity, aggregate, within, filter, include_current, lookup, counts,
        since, delay, source, last, pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.alter_feature(text, text, text, text, interval, text, bool, text,
                                             text, text, interval, text, int) IS
    'changes a feature while rules use it. The arguments are those of create_feature(); omitted ones keep their '
    'values. An empty `filter`, `since` or `source` removes the option, and so does 0 for `delay` or `last`. '
    'If a rule could no longer be evaluated, the call fails and changes nothing';
REVOKE ALL ON FUNCTION risk_alert.alter_feature(text, text, text, text, interval, text, bool, text,
                                                text, text, interval, text, int) FROM PUBLIC;
