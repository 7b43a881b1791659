-- Features and rules.

-- How the beginning of a feature's window is stored: ERROR if it can't be one
CREATE FUNCTION risk_alert_internal._check_since(s risk_alert.stream, entity_columns text, aggregate text, window_length interval,
                                                 since_text text, search_path text, caller regrole) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    calendar interval := risk_alert_internal._calendar_length(since_text);
    words text[] := regexp_split_to_array(btrim(since_text), E'\\s+');
BEGIN
    IF since_text IS NULL THEN
        RETURN NULL;
    ELSIF risk_alert_internal._first_name(aggregate) = 'first_seen' THEN
        RAISE feature_not_supported USING
            MESSAGE = 'the window of first_seen() has no beginning',
            HINT = 'Use first(x).';
    ELSIF calendar IS NULL THEN
        PERFORM risk_alert_internal._check_length('since', since_text);
        RETURN (risk_alert_internal._check_feature(s.stream_id, entity_columns, NULL, 'count(*)', since_text, window_length,
                                                   search_path, caller, NULL, NULL)).filter_text;
    END IF;
    PERFORM risk_alert_internal._check_period(s, lower(words[1]), words[3]);
    IF window_length <> calendar THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('the window is a %s long, not "%s"', lower(words[1]), window_length),
            HINT = 'Leave out within.';
    END IF;
    RETURN format('%s in %s', lower(words[1]), words[3]);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_since(risk_alert.stream, text, text, interval, text, text, regrole) IS
    'internal: refuses what a window can''t begin with, and says how the rest is stored';

CREATE FUNCTION risk_alert_internal._check_delay(delay interval, function text, since text) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF delay NOT BETWEEN '0' AND '3660 days' OR date_trunc('month', delay) <> '0' OR abs(extract(day FROM delay)) > 3660 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'delay must be between 0 and 3660 days, and have no months',
            DETAIL = format('It is "%s".', delay),
            HINT = 'Write days or hours, as in delay => ''7 days''.';
    ELSIF delay IS NOT NULL AND (function = 'first_seen' OR since IS NOT NULL) THEN
        RAISE feature_not_supported USING
            MESSAGE = 'a feature with since or first_seen() cannot have a delay',
            HINT = 'Say by within how long its window is.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_delay(interval, text, text) IS
    'internal: refuses a delay that a feature cannot have';

-- "given" has the arguments of create_feature() by name.  The result is the row to be stored.
CREATE FUNCTION risk_alert_internal._checked_feature(s risk_alert.stream, given jsonb, search_path text, caller regrole)
    RETURNS risk_alert.feature
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    f risk_alert.feature;
    source risk_alert.stream := s;
BEGIN
    f.stream_id := s.stream_id;
    f.name := risk_alert_internal._identifier('feature', given ->> 'name');
    f.within := given ->> 'within';
    f.include_current := COALESCE(given ->> 'include_current', 'true');
    f.counts := COALESCE(given ->> 'counts', 'stored');
    f.delay := NULLIF((given ->> 'delay')::interval, '0');
    f.last := given ->> 'last';
    f.owner := caller;
    IF f.counts NOT IN ('stored', 'refused', 'all', 'confirmed') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'counts must be stored, refused, all or confirmed',
            DETAIL = pg_catalog.format('It is "%s".', f.counts),
            HINT = 'It says which rows a feature counts: those of the table, those that screening has refused, both, or '
                   'confirmed frauds.';
    END IF;
    IF given ->> 'source' <> s.name THEN
        -- unwatch() and drop_reference() of the source must see this feature
        PERFORM FROM risk_alert.stream t WHERE t.name = given ->> 'source' FOR KEY SHARE;
        source := risk_alert_internal._find_stream(given ->> 'source');
        PERFORM risk_alert_internal._check_table_exists(source);
        PERFORM risk_alert_internal._check_access(source.relation, caller, false);
        f.source_id := source.stream_id;
    ELSIF given ->> 'source' = s.name THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'the source of a feature must be another stream',
            HINT = 'Leave out source.';
    END IF;

    SELECT * INTO f.entity, f.lookup, f.function, f.value, f.filter, f.result_type, f.entity_sql, f.lookup_sql
      FROM risk_alert_internal._check_feature(s.stream_id, given ->> 'entity', given ->> 'lookup', given ->> 'aggregate',
                                              given ->> 'filter', f.within, search_path, caller, f.source_id, f.last);
    f.since := risk_alert_internal._check_since(source, given ->> 'entity', given ->> 'aggregate', f.within,
                                                given ->> 'since', search_path, caller);
    PERFORM risk_alert_internal._check_delay(f.delay, f.function, f.since);
    IF starts_with(f.since, 'risk_alert.calendar(')
       AND (risk_alert_internal._calendar_arguments(f.since) IS NULL OR num_nonnulls(f.source_id, f.last) > 0 OR f.counts = 'confirmed') THEN
        RAISE feature_not_supported USING
            MESSAGE = 'since must be a plain call of calendar(), in a feature over the stream''s own rows and without last',
            HINT = 'Write a fixed zone, as in since => ''day in Europe/Berlin''.';
    ELSIF starts_with(f.function, 'hops_') AND (f.counts <> 'stored' OR num_nonnulls(f.since, f.delay) > 0) THEN
        RAISE feature_not_supported USING
            MESSAGE = 'a feature with hops cannot have since, delay or counts',
            HINT = 'Leave them out, and say by within how far back a chain may begin.';
    ELSIF f.counts = 'confirmed' AND (num_nonnulls(f.source_id, f.last) > 0 OR f.function = 'first_seen') THEN
        RAISE feature_not_supported USING
            MESSAGE = 'a feature that counts confirmed frauds cannot have a source, last or first_seen()',
            HINT = 'Say by within how long a fraud counts.';
    ELSIF f.counts IN ('refused', 'all') AND (num_nonnulls(f.source_id, f.entity_sql) > 0 OR f.entity = '{}') THEN
        RAISE feature_not_supported USING
            MESSAGE = 'a feature that counts refused rows needs columns of its own stream as its entity',
            HINT = 'Leave out counts.';
    END IF;
    RETURN f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._checked_feature(risk_alert.stream, jsonb, text, regrole) IS
    'internal: checks the arguments of a feature, and returns it as it is stored';

-- Within a change of a stream.  "given" is as for _checked_feature().
CREATE FUNCTION risk_alert_internal._add_feature(s risk_alert.stream, given jsonb, search_path text, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id name;
    there risk_alert.feature;
    new risk_alert.feature;
BEGIN
    PERFORM risk_alert_internal._check_access(s.relation, caller, false);
    id := risk_alert_internal._identifier('feature', given ->> 'name');
    SELECT * INTO there FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND f.name = id;
    IF FOUND AND NOT risk_alert_internal._role_exists(there.owner) THEN
        -- Nobody can use it, and rules may.  Who writes the same becomes its owner.
        new := risk_alert_internal._checked_feature(s, given, search_path, caller);
        IF risk_alert_internal._feature_definition(there) - '{owner,within,delay}'::text[]
           <> risk_alert_internal._feature_definition(new) - '{owner,within,delay}'::text[]
           OR (there.within, there.delay) IS DISTINCT FROM (new.within, new.delay) THEN
            RAISE duplicate_object USING
                MESSAGE = pg_catalog.format('feature "%s" of stream "%s" exists already',
                                            id, s.name),
                DETAIL = 'Its owner no longer exists. It becomes yours if you create the same.',
                HINT = risk_alert_internal._take_feature(s.name, there);
        END IF;
        UPDATE risk_alert.feature SET owner = caller WHERE feature_id = there.feature_id;
        RETURN;
    ELSIF FOUND THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('feature "%s" of stream "%s" exists already', id, s.name),
            HINT = 'Change it with risk_alert.alter_feature(), or choose another name.';
    ELSIF EXISTS (SELECT FROM risk_alert.model m WHERE m.stream_id = s.stream_id AND m.name = id AND m.status <> 'retired') THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('feature "%s" would have the name of a model of stream "%s"', id, s.name),
            DETAIL = 'Conditions use both by their names.',
            HINT = 'Choose another name.';
    ELSIF EXISTS (SELECT FROM pg_catalog.pg_attribute a
                   WHERE a.attrelid = s.relation AND a.attname = id AND NOT a.attisdropped) THEN
        RAISE duplicate_column USING
            MESSAGE = pg_catalog.format('feature "%s" would have the name of a column of table %s',
                                        id, risk_alert_internal._qualified(s.relation)),
            DETAIL = 'Conditions use both by their names.',
            HINT = 'Choose another name.';
    END IF;
    new := risk_alert_internal._checked_feature(s, given, search_path, caller);
    new.feature_id := nextval('risk_alert.feature_feature_id_seq');
    new.created_at := now();
    INSERT INTO risk_alert.feature VALUES (new.*);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_feature(risk_alert.stream, jsonb, text, regrole) IS 'internal: makes a feature';

CREATE FUNCTION risk_alert_internal._computed_index(stream_id int, feature name) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_computed_index';
COMMENT ON FUNCTION risk_alert_internal._computed_index(int, name) IS
    'internal: the column list of the index that a feature''s computed entity lacks, or NULL';

CREATE FUNCTION risk_alert_internal._index_to_create(f risk_alert.feature, OUT relation regclass, OUT statement text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT s.relation,
           CASE WHEN f.entity_sql IS NOT NULL
                THEN left(risk_alert_internal._create_index(s.relation, '{a}', false), -length('(a)'))
                     || risk_alert_internal._computed_index(f.stream_id, f.name)
                WHEN NOT risk_alert_internal._entity_index(s.relation, f.entity, s.event_time)
                THEN risk_alert_internal._create_index(s.relation, f.entity || s.event_time, false) END
      FROM risk_alert.stream s
     WHERE s.stream_id = COALESCE(f.source_id, f.stream_id) AND f.counts <> 'refused'
$$;
COMMENT ON FUNCTION risk_alert_internal._index_to_create(risk_alert.feature) IS
    'internal: the statement that creates the index that a feature''s windows lack, or NULL';

CREATE FUNCTION risk_alert_internal._warn_of_index(s risk_alert.stream, feature_name name) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    missing record;
BEGIN
    SELECT i.* INTO missing FROM risk_alert.feature f, risk_alert_internal._index_to_create(f) i
     WHERE f.stream_id = s.stream_id AND f.name = feature_name;
    IF missing.statement IS NOT NULL THEN
        RAISE WARNING USING
            MESSAGE = pg_catalog.format('table %s has no index for feature "%s"',
                                        risk_alert_internal._qualified(missing.relation), feature_name),
            DETAIL = 'Each entity that is not in memory is read from the table, by a sequential scan.',
            HINT = missing.statement;
    END IF;
    PERFORM risk_alert_internal._warn_of_reference(s, r.name, true)
       FROM risk_alert.reference r JOIN risk_alert.feature f USING (stream_id)
      WHERE r.stream_id = s.stream_id AND f.name = feature_name AND r.valid_from IS NOT NULL
        AND risk_alert_internal._feature_uses_reference(f, r);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_index(risk_alert.stream, name) IS
    'internal: warns if the table has no index for a feature''s windows';

CREATE FUNCTION risk_alert_internal._create_feature(stream_name text, feature_name text, entity_columns text, aggregate text,
                                           window_length interval, filter_text text, current_too bool,
                                           lookup_columns text, counted text, since_text text, its_delay interval,
                                           source_name text, last_events int, search_path text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
BEGIN
    -- some windows need none, and one without a beginning has none
    window_length := COALESCE(window_length, risk_alert_internal._calendar_length(since_text),
                              CASE WHEN risk_alert_internal._first_name(aggregate) = 'first_seen' THEN '10 years'::interval END);
    PERFORM risk_alert_internal._not_null('stream,name,entity,aggregate,within,include_current,counts',
                                 stream_name, feature_name, entity_columns, aggregate,
                                 window_length::text, current_too::text, counted);
    PERFORM risk_alert_internal._check_new_name('feature', feature_name);
    PERFORM risk_alert_internal._check_length('entity', entity_columns);
    PERFORM risk_alert_internal._check_length('lookup', lookup_columns);
    PERFORM risk_alert_internal._check_length('aggregate', aggregate);
    PERFORM risk_alert_internal._check_length('filter', filter_text);
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);
    IF EXISTS (SELECT FROM risk_alert.feature f WHERE f.stream_id = s.stream_id OFFSET 999) THEN
        PERFORM risk_alert_internal._too_many('features of stream "' || s.name || '"', 1000);
    END IF;
    PERFORM risk_alert_internal._add_feature(s, jsonb_build_object(
        'name', feature_name, 'entity', entity_columns, 'aggregate', aggregate, 'filter', filter_text,
        'within', risk_alert_internal._interval_text(window_length), 'include_current', current_too,
        'lookup', lookup_columns, 'counts', counted, 'since', since_text,
        'delay', risk_alert_internal._interval_text(its_delay), 'source', source_name, 'last', last_events),
        search_path, caller);
    PERFORM risk_alert_internal._leave_out_denied(s, risk_alert_internal._identifier('feature', feature_name), caller);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'features', risk_alert_internal._identifier('feature', feature_name), jsonb_build_object(
        'entity', entity_columns, 'lookup', lookup_columns, 'aggregate', aggregate, 'filter', COALESCE(filter_text, ''), 'since', since_text));
    PERFORM risk_alert_internal._end_change(s.stream_id);

    PERFORM risk_alert_internal._warn_of_owner(s.stream_id);
    PERFORM risk_alert_internal._warn_of_index(s, risk_alert_internal._identifier('feature', feature_name));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_feature(text, text, text, text, interval, text, bool, text, text, text, interval, text, int, text, bigint) IS
    'internal: see create_feature()';

CREATE FUNCTION risk_alert.create_feature(stream text, name text, entity text, aggregate text, within interval DEFAULT NULL,
                                          filter text DEFAULT NULL, include_current bool DEFAULT true,
                                          lookup text DEFAULT NULL, counts text DEFAULT 'stored', since text DEFAULT NULL,
                                          delay interval DEFAULT NULL, source text DEFAULT NULL, last int DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._create_feature(stream, name, entity, aggregate, within, filter, include_current, lookup,
                                      counts, since, delay, source, last, pg_catalog.current_setting('search_path'),
                                      risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.create_feature(text, text, text, text, interval, text, bool, text, text, text, interval, text, int) IS
    'creates a feature: an aggregate, such as ''sum(amount)'', over a sliding window of one entity''s events. '
    '`entity` has the columns or expressions that identify the entity, and `within` is the window''s length (1 second to 10 '
    'years). `filter` is a condition that events must meet, and `include_current` says whether the event being scored '
    'counts. `lookup` names the event''s columns that select the window, if they differ from `entity`. `counts` '
    'chooses the rows: stored, refused (by screening) or all. `since` starts the window with a calendar period, such '
    'as ''day in Europe/Berlin'', or after the latest event that meets a condition. `delay` ends the window that long '
    'before the event. `source` names another stream whose rows are aggregated. With `last`, only that many of the '
    'latest events count. See doc/features.md';
REVOKE ALL ON FUNCTION risk_alert.create_feature(text, text, text, text, interval, text, bool, text, text, text, interval, text, int) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._find_feature(s risk_alert.stream, feature_name text) RETURNS risk_alert.feature
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id name := risk_alert_internal._identifier('feature', feature_name);
    f risk_alert.feature;
BEGIN
    SELECT * INTO f FROM risk_alert.feature t WHERE t.stream_id = s.stream_id AND t.name = id;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('feature "%s" of stream "%s" does not exist', id, s.name),
            HINT = pg_catalog.format('SELECT feature FROM risk_alert.features WHERE stream = %L', s.name);
    END IF;
    RETURN f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_feature(risk_alert.stream, text) IS 'internal: the feature of that name';

-- Only a feature with "last" can use another one, which has none
CREATE FUNCTION risk_alert_internal._feature_uses_feature(f risk_alert.feature, other risk_alert.feature) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT f.last IS NOT NULL AND f.source_id IS NULL AND other.stream_id = f.stream_id AND other.last IS NULL
           AND quote_ident(other.name)
               = ANY (risk_alert_internal._expression_names(f.value, f.filter))
$$;
COMMENT ON FUNCTION risk_alert_internal._feature_uses_feature(risk_alert.feature, risk_alert.feature) IS
    'internal: does a feature aggregate the values of another one?';

-- Features with "last" are created in order of their names, so the parser may not know the other yet
CREATE FUNCTION risk_alert_internal._check_nested(feature_name text, features jsonb) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    f risk_alert.feature;
    other risk_alert.feature;
    id name;
BEGIN
    SELECT 0, x.aggregate, x.filter, x.last INTO f.stream_id, f.value, f.filter, f.last
      FROM jsonb_to_recordset(features) x (name text, aggregate text, filter text, last int, source text)
     WHERE x.name = feature_name AND x.source IS NULL;
    other.stream_id := 0;
    FOR id IN
        SELECT x.name FROM jsonb_to_recordset(features) x (name text, last int)
         WHERE x.last IS NOT NULL AND f.last IS NOT NULL
    LOOP
        other.name := id;
        IF risk_alert_internal._feature_uses_feature(f, other) THEN
            RAISE feature_not_supported USING
                MESSAGE = format('it uses feature "%s", and a nested feature cannot have "last"', other.name);
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_nested(text, jsonb) IS
    'internal: refuses a feature of a definition that uses one with "last"';

CREATE FUNCTION risk_alert_internal._rule_uses_feature(r risk_alert.rule, feature name, in_reason bool DEFAULT true)
    RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._uses_feature(r.stream_id, feature, r.condition, CASE WHEN in_reason THEN r.reason ELSE '' END,
                                             r.owner)
           OR risk_alert_internal._uses_feature(r.stream_id, feature, r.former_condition, '', r.former_owner) IS TRUE
$$;
COMMENT ON FUNCTION risk_alert_internal._rule_uses_feature(risk_alert.rule, name, bool) IS
    'internal: does a rule use a feature or model in its condition, its former condition or its reason?';

-- Which rules use a feature is the parser's to say, while the feature is there:
-- once it is gone, a column that has been given its name would stand in for it.
CREATE FUNCTION risk_alert_internal._drop_feature(stream_name text, feature_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    id name;
    used_by text;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, feature_name);
    s := risk_alert_internal._begin_change(stream_name, caller);
    id := (risk_alert_internal._find_feature(s, feature_name)).name;

    SELECT pg_catalog.string_agg(r.name, ', ' ORDER BY r.name) INTO used_by
      FROM risk_alert.rule r
     WHERE r.stream_id = s.stream_id
       AND risk_alert_internal._rule_uses_feature(r, id);
    IF used_by IS NOT NULL THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = pg_catalog.format('cannot drop feature "%s" of stream "%s" because rules use it', id, s.name),
            DETAIL = pg_catalog.format('Rules: %s.', used_by),
            HINT = 'Alter or drop the rules first.';
    END IF;
    SELECT pg_catalog.string_agg(DISTINCT m.name::text, ', ' ORDER BY m.name::text) INTO used_by
      FROM risk_alert.model m
     WHERE m.stream_id = s.stream_id AND m.status <> 'retired' AND risk_alert_internal._model_uses(m, id);
    IF used_by IS NOT NULL THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = pg_catalog.format('cannot drop feature "%s" of stream "%s" because models use it', id, s.name),
            DETAIL = pg_catalog.format('Models: %s.', used_by),
            HINT = 'Drop the models first.';
    END IF;
    SELECT pg_catalog.string_agg(f.name, ', ' ORDER BY f.name) INTO used_by
      FROM risk_alert.feature f JOIN risk_alert.feature g USING (stream_id)
     WHERE stream_id = s.stream_id AND g.name = id AND risk_alert_internal._feature_uses_feature(f, g);
    IF used_by IS NOT NULL THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = pg_catalog.format('cannot drop feature "%s" of stream "%s" because features use it', id, s.name),
            DETAIL = pg_catalog.format('Features: %s.', used_by),
            HINT = 'Alter or drop these first.';
    END IF;
    DELETE FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND f.name = id;
    PERFORM risk_alert_internal._end_change(s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_feature(text, text, bigint) IS 'internal: see drop_feature()';

CREATE FUNCTION risk_alert.drop_feature(stream text, name text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._drop_feature(stream, name, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.drop_feature(text, text) IS
    'drops a feature, unless a rule, model or other feature uses it';
REVOKE ALL ON FUNCTION risk_alert.drop_feature(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._check_rule_settings(rule_name text, points int, severity text, status text,
                                                         rollout int) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF points NOT BETWEEN -100 AND 100 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = pg_catalog.format('points of rule "%s" must be between -100 and 100', rule_name),
            DETAIL = pg_catalog.format('They are %s.', points),
            HINT = 'The score is the sum of the points, kept within 0 and 100.';
    ELSIF severity NOT IN ('low', 'medium', 'high', 'critical') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = pg_catalog.format('severity of rule "%s" is not known', rule_name),
            DETAIL = pg_catalog.format('It is "%s".', severity),
            HINT = 'Severities are: low, medium, high, critical.';
    ELSIF status NOT IN ('draft', 'shadow', 'active', 'retired') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = pg_catalog.format('status of rule "%s" is not known', rule_name),
            DETAIL = pg_catalog.format('It is "%s".', status),
            HINT = 'A rule is draft (not evaluated), shadow (evaluated and counted, without effect), active or retired.';
    ELSIF rollout NOT BETWEEN 0 AND 100 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = pg_catalog.format('rollout of rule "%s" must be between 0 and 100', rule_name),
            DETAIL = pg_catalog.format('It is %s.', rollout),
            HINT = 'For so many percent of the entities the rule counts, and for the others it is shadow.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_rule_settings(text, int, text, text, int) IS 'internal: checks points, severity, status and rollout of a rule';

CREATE FUNCTION risk_alert_internal._find_rule(s risk_alert.stream, rule_name text) RETURNS risk_alert.rule
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule;
BEGIN
    SELECT * INTO r FROM risk_alert.rule u WHERE u.stream_id = s.stream_id AND u.name = rule_name;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('rule "%s" of stream "%s" does not exist', rule_name, s.name),
            HINT = pg_catalog.format('SELECT rule FROM risk_alert.rules WHERE stream = %L', s.name);
    END IF;
    RETURN r;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_rule(risk_alert.stream, text) IS 'internal: the rule of that name';

-- Within a change of a stream
-- The rule that has a model's name has its points times the probability, but only if it uses the model
CREATE FUNCTION risk_alert_internal._check_model_rule(s risk_alert.stream, rule_name text, condition_text text,
                                                      caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.model m
                    WHERE m.stream_id = s.stream_id AND m.name = rule_name AND m.status <> 'retired') THEN
        RETURN;
    ELSIF NOT risk_alert_internal._uses_feature(s.stream_id, rule_name::name, condition_text, '', caller) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('the condition of rule "%s" must use the model of that name', rule_name),
            DETAIL = 'The rule has the model''s points, which are multiplied by its probability.',
            HINT = format('Write: %I > 0 AND (%s)', rule_name, condition_text);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_model_rule(risk_alert.stream, text, text, regrole) IS
    'internal: refuses a condition without the model for a model''s own rule';

CREATE FUNCTION risk_alert_internal._add_rule(s risk_alert.stream, rule_name text, condition_text text, rule_points int,
                                     rule_severity text, reason_text text, rule_status text, rule_rollout int,
                                     search_path text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_access(s.relation, caller, false);

    rule_name := risk_alert_internal._label('rule', rule_name);
    PERFORM risk_alert_internal._check_rule_settings(rule_name, rule_points, rule_severity, rule_status, rule_rollout);
    IF EXISTS (SELECT FROM risk_alert.rule r WHERE r.stream_id = s.stream_id AND r.name = rule_name) THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('rule "%s" of stream "%s" exists already', rule_name, s.name),
            HINT = 'Change it with risk_alert.alter_rule(), or choose another name.';
    END IF;

    condition_text := risk_alert_internal._check_condition(s.stream_id, condition_text, search_path, caller);
    PERFORM risk_alert_internal._check_model_rule(s, rule_name, condition_text, caller);
    PERFORM risk_alert_internal._warn_of_lists(rule_name, condition_text);
    INSERT INTO risk_alert.rule (stream_id, name, condition, points, severity, reason, status, owner, rollout)
        VALUES (s.stream_id, rule_name, condition_text,
                rule_points, rule_severity,
                CASE WHEN reason_text IS NULL THEN risk_alert_internal._plain_reason(rule_name)
                     ELSE risk_alert_internal._check_reason(s.stream_id, reason_text, caller, search_path) END,
                rule_status, caller, rule_rollout);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_rule(risk_alert.stream, text, text, int, text, text, text, int, text, regrole) IS
    'internal: makes a rule';

-- After a rule has begun to wait: has the worker create timers for the stored events whose wait is still running.  They
-- have them already if another rule has the same wait.  See src/worker/score/timers.c.
CREATE FUNCTION risk_alert_internal._cover_wait(of_rule int) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    INSERT INTO risk_alert.timer (stream_id, waited, event_time, event_id, key)
    SELECT r.stream_id, -extract(epoch FROM r.wait) * 1000000,
           (clock_timestamp() AT TIME ZONE 'UTC' - r.wait) AT TIME ZONE 'UTC', '', '{}'
      FROM risk_alert.rule r
     WHERE r.rule_id = of_rule AND r.wait IS NOT NULL AND r.status <> 'retired'
       AND NOT EXISTS (SELECT FROM risk_alert.rule o
                        WHERE o.stream_id = r.stream_id AND o.rule_id <> r.rule_id AND o.wait = r.wait
                          AND o.status <> 'retired')
        ON CONFLICT DO NOTHING
$$;
COMMENT ON FUNCTION risk_alert_internal._cover_wait(int) IS 'internal: applies the wait of a rule to stored events';

-- Within a change of a stream.  NULL keeps what the rule has; an empty decision and a wait of 0 remove it.
CREATE FUNCTION risk_alert_internal._change_effect(s risk_alert.stream, rule_name text, new_decision text,
                                                   new_priority int, new_wait interval) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule := risk_alert_internal._find_rule(s, rule_name);
    old_wait CONSTANT interval := r.wait;
BEGIN
    r.decision := NULLIF(COALESCE(new_decision, r.decision), '');
    r.priority := COALESCE(new_priority, CASE WHEN r.decision IS NULL THEN 0 ELSE r.priority END);
    r.wait := NULLIF(COALESCE(new_wait, r.wait), '0');
    IF r.decision NOT IN ('approve', 'challenge', 'review', 'deny') THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('decision of rule "%s" is not known', rule_name),
            DETAIL = format('It is "%s".', r.decision),
            HINT = 'Decisions are: approve, challenge, review, deny.';
    ELSIF r.decision IS NULL AND r.priority <> 0 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('rule "%s" has a priority but no decision', rule_name),
            DETAIL = 'Priorities choose among decisions. Points are added up in any order.',
            HINT = 'Give it a decision, or leave out priority.';
    ELSIF r.wait NOT BETWEEN '0' AND '3660 days' OR date_trunc('month', r.wait) <> '0'
          OR abs(extract(day FROM r.wait)) > 3660 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'wait must be between 0 and 3660 days, and have no months',
            DETAIL = format('It is "%s".', r.wait),
            HINT = 'Write days, hours or minutes, as in wait => ''30 minutes''.';
    ELSIF new_decision = 'challenge' THEN
        PERFORM risk_alert_internal._check_challenge(s);
    END IF;
    UPDATE risk_alert.rule u SET decision = r.decision, priority = r.priority, wait = r.wait
     WHERE u.rule_id = r.rule_id
       AND (u.decision, u.priority, u.wait::text) IS DISTINCT FROM (r.decision, r.priority, r.wait::text);
    IF r.wait IS DISTINCT FROM old_wait THEN
        PERFORM risk_alert_internal._cover_wait(r.rule_id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_effect(risk_alert.stream, text, text, int, interval) IS
    'internal: changes the decision, priority and wait of a rule';

-- Within a change of a stream.  NULL stands for the default.
CREATE FUNCTION risk_alert_internal._change_refusal(s risk_alert.stream, rule_name text, alerts bool) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    UPDATE risk_alert.rule r SET alert_on_refusal = alerts WHERE (r.stream_id, r.name) = (s.stream_id, rule_name)
$$;
COMMENT ON FUNCTION risk_alert_internal._change_refusal(risk_alert.stream, text, bool) IS
    'internal: changes whether a rule''s refusals raise alerts';

-- Within a change of a stream.  NULL keeps the rule's entity, and an empty list removes it.
CREATE FUNCTION risk_alert_internal._change_entity(s risk_alert.stream, rule_name text, list text, search_path text,
                                                   caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    columns name[];
    expressions text;
BEGIN
    PERFORM risk_alert_internal._check_length('entity', list);
    expressions := risk_alert_internal._entity_expressions(s.stream_id, list, search_path, caller);
    IF expressions IS NULL THEN
        columns := risk_alert_internal._check_entity(s.stream_id, list, caller);
    END IF;
    IF num_nonnulls(columns, expressions) > 0 THEN
        PERFORM risk_alert_internal._check_access(s.relation, caller, false);
    END IF;
    UPDATE risk_alert.rule r SET entity = columns, entity_sql = expressions
     WHERE r.stream_id = s.stream_id AND r.name = rule_name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_entity(risk_alert.stream, text, text, text, regrole) IS
    'internal: changes what a rule''s alerts are about';

CREATE FUNCTION risk_alert_internal._create_rule(stream_name text, rule_name text, condition_text text, rule_points int,
                                        rule_severity text, reason_text text, rule_status text, rule_rollout int,
                                        rule_decision text, rule_priority int, rule_wait interval, rule_entity text,
                                        alerts bool, rule_approvals int, search_path text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
BEGIN
    rule_points := COALESCE(rule_points, CASE WHEN rule_decision <> '' THEN 0 ELSE 50 END);
    PERFORM risk_alert_internal._not_null('stream,name,condition,severity,status,rollout',
                                 stream_name, rule_name, condition_text, rule_severity, rule_status,
                                 rule_rollout::text);
    PERFORM risk_alert_internal._check_new_name('rule', rule_name);
    IF rule_name IN ('blocked_party', 'trusted_party') THEN
        RAISE WARNING 'rule "%" has the name of a built-in rule', rule_name USING HINT = 'Choose another name, or figures take it for that one.';
    END IF;
    PERFORM risk_alert_internal._check_length('condition', condition_text);
    PERFORM risk_alert_internal._check_length('reason', reason_text);
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);
    IF EXISTS (SELECT FROM risk_alert.rule r WHERE r.stream_id = s.stream_id OFFSET 9999) THEN
        PERFORM risk_alert_internal._too_many('rules of stream "' || s.name || '"', 10000);
    ELSIF EXISTS (SELECT FROM risk_alert.model m
                   WHERE m.stream_id = s.stream_id AND m.name = rule_name AND m.status <> 'retired') THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('rule "%s" would have the name of a model of stream "%s"', rule_name, s.name),
            DETAIL = 'That name is for the rule which has the model''s points.',
            HINT = 'Choose another name, or give risk_alert.load_model() points.';
    END IF;
    PERFORM risk_alert_internal._add_rule(s, rule_name, condition_text, rule_points, rule_severity, reason_text, rule_status,
                                    rule_rollout, search_path, caller);
    PERFORM risk_alert_internal._change_effect(s, rule_name, rule_decision, rule_priority, rule_wait);
    PERFORM risk_alert_internal._change_entity(s, rule_name, rule_entity, search_path, caller);
    PERFORM risk_alert_internal._change_refusal(s, rule_name, alerts) WHERE alerts IS NOT NULL;
    PERFORM risk_alert_internal._change_approvals(s, rule_name, rule_approvals);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'rules', rule_name,
                                            jsonb_build_object('condition', condition_text, 'reason', reason_text, 'entity', rule_entity));
    PERFORM risk_alert_internal._end_change(s.stream_id, rule_name);
    PERFORM risk_alert_internal._complete_stream(s, caller);
    IF rule_decision = 'approve' THEN
        PERFORM risk_alert_internal._warn_of_lifting(s, rule_name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_rule(text, text, text, int, text, text, text, int, text, int, interval, text, bool, int, text, bigint) IS 'internal: see create_rule()';

CREATE FUNCTION risk_alert.create_rule(stream text, name text, condition text, points int DEFAULT NULL,
                                       severity text DEFAULT 'medium', reason text DEFAULT NULL,
                                       status text DEFAULT 'active', rollout int DEFAULT 100,
                                       decision text DEFAULT NULL, priority int DEFAULT 0, wait interval DEFAULT NULL,
                                       entity text DEFAULT NULL, alert_on_refusal bool DEFAULT NULL, approvals int DEFAULT 1)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._create_rule(stream, name, condition, points, severity, reason, status, rollout,
                                   decision, priority, wait, entity, alert_on_refusal, approvals,
                                   pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.create_rule(text, text, text, int, text, text, text, int, text, int, interval, text, bool, int) IS
    'creates a rule, which adds its points to the score of every event for which the condition is true. The condition '
    'is a boolean expression over columns, features, models and lists. `severity` is low, medium, high or critical. '
    '`reason` is the text for alerts, in which {name} stands for a column, feature or expression; it defaults to the '
    'rule''s name. `status` is draft, shadow, active or retired. `rollout` is the percentage of entities for which the rule '
    'counts. `decision` (approve, challenge, review or deny) lets the rule decide regardless of the score; the highest '
    '`priority` wins. `points` defaults to 50, or to 0 with a decision. With `wait`, the rule is evaluated that long '
    'after the event. `entity` has the columns or expressions that its alerts are about, by default those of its first '
    'feature or else the stream''s. A refused row for which it fires raises an alert, unless `alert_on_refusal` '
    'is false. With `approvals => 2`, a payment that it holds for review needs the approvals of two analysts. See doc/rules.md';
REVOKE ALL ON FUNCTION risk_alert.create_rule(text, text, text, int, text, text, text, int, text, int, interval, text, bool, int) FROM PUBLIC;

-- Who writes a condition owns the rule from then on: nobody gains another's
-- rights by altering a rule.  A suspended rule gets a new chance when its condition or
-- its status is given.  What is usual for its breaker is found out anew for another condition, and
-- when somebody has decided what becomes of a rule that had tripped.  Within a change of a stream.
CREATE FUNCTION risk_alert_internal._change_rule(s risk_alert.stream, rule_name text, condition_text text, rule_points int,
                                        rule_severity text, reason_text text, rule_status text, rule_rollout int,
                                        search_path text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule := risk_alert_internal._find_rule(s, rule_name);
BEGIN
    PERFORM risk_alert_internal._check_rule_settings(rule_name, rule_points, rule_severity, rule_status, rule_rollout);

    IF condition_text IS NOT NULL THEN
        PERFORM risk_alert_internal._check_access(s.relation, caller, false);
        r.condition := risk_alert_internal._check_condition(s.stream_id, condition_text, search_path, caller);
        r.owner := caller;
        PERFORM risk_alert_internal._check_model_rule(s, r.name, r.condition, caller);
        PERFORM risk_alert_internal._warn_of_lists(rule_name, r.condition);
    END IF;
    IF reason_text IS NOT NULL THEN
        -- the caller must not have shown to him what only the owner may read
        PERFORM risk_alert_internal._check_access(s.relation, caller, false);
        r.reason := risk_alert_internal._check_reason(s.stream_id, reason_text, caller, search_path);
        IF (SELECT u.rolsuper FROM pg_roles u WHERE u.oid = r.owner) THEN     -- whose rules are restricted
            PERFORM risk_alert_internal._check_reason(s.stream_id, r.reason, r.owner);
        END IF;
    END IF;
    UPDATE risk_alert.rule u
       SET condition = r.condition, owner = r.owner, reason = r.reason,
           points = COALESCE(rule_points, u.points),
           severity = COALESCE(rule_severity, u.severity),
           status = COALESCE(rule_status, u.status),
           rollout = COALESCE(rule_rollout, u.rollout),
           former_condition = CASE WHEN rule_rollout IS DISTINCT FROM 100 THEN u.former_condition END,
           former_points = CASE WHEN rule_rollout IS DISTINCT FROM 100 THEN u.former_points END,
           former_owner = CASE WHEN rule_rollout IS DISTINCT FROM 100 THEN u.former_owner END,
           suspended_at = CASE WHEN COALESCE(condition_text, rule_status) IS NULL THEN u.suspended_at END,
           suspended_for = CASE WHEN COALESCE(condition_text, rule_status) IS NULL THEN u.suspended_for END,
           usual_since = CASE WHEN r.condition <> u.condition
                                   OR (u.tripped_at IS NOT NULL AND rule_status IS NOT NULL)
                              THEN pg_catalog.clock_timestamp() ELSE u.usual_since END,
           tripped_at = CASE WHEN rule_status IS NULL THEN u.tripped_at END
     WHERE u.rule_id = r.rule_id;
    IF r.status = 'retired' THEN
        PERFORM risk_alert_internal._cover_wait(r.rule_id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_rule(risk_alert.stream, text, text, int, text, text, text, int, text, regrole) IS
    'internal: changes what is given of a rule';

-- After alter_rule() has changed the rule that was "before".  If the change is to be rolled out, the
-- other entities keep what was in force for all of them.  A further change replaces only what is on
-- trial, and a change back to the former rule ends the rollout unless a percentage was given.
CREATE FUNCTION risk_alert_internal._keep_former(before risk_alert.rule, rollout_given bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.rule;
BEGIN
    SELECT * INTO STRICT r FROM risk_alert.rule u WHERE u.rule_id = before.rule_id;
    IF r.rollout = 100 OR (r.condition, r.points) = (before.condition, before.points) THEN
        RETURN;
    ELSIF (r.condition, r.points) = (r.former_condition, r.former_points) AND NOT rollout_given THEN
        UPDATE risk_alert.rule u SET rollout = 100, former_condition = NULL, former_points = NULL, former_owner = NULL
         WHERE u.rule_id = r.rule_id;
        RETURN;
    ELSIF before.rollout = 100 AND before.status = 'active' AND r.status = 'active' AND before.suspended_at IS NULL THEN
        UPDATE risk_alert.rule u
           SET former_condition = before.condition, former_points = before.points, former_owner = before.owner
         WHERE u.rule_id = r.rule_id;
    ELSIF r.former_condition IS NULL THEN
        RETURN;
    END IF;

    IF (r.decision, r.priority, r.wait) IS DISTINCT FROM (before.decision, before.priority, before.wait) THEN
        RAISE feature_not_supported USING
            MESSAGE = format('cannot roll out a change of the decision, priority or wait of rule "%s"', r.name),
            DETAIL = 'Entities outside the rollout keep the former condition and points, but these would change for them too.',
            HINT = 'Change them for all entities in a separate call, or roll out a second rule that has them.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._keep_former(risk_alert.rule, bool) IS
    'internal: keeps a changed rule''s condition and points for the entities outside its rollout';

CREATE FUNCTION risk_alert_internal._refuse_changed_rule(stream_name text, rule_name text, since bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
    changed text;
BEGIN
    SELECT string_agg(d.attribute, ', ') INTO changed FROM risk_alert.rule_set_diff(s.name, since, s.version) d
     WHERE d.kind = 'rule' AND d.name = rule_name;
    IF changed IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('rule "%s" has changed since version %s', rule_name, since),
            DETAIL = format('Version %s differs in: %s.', s.version, changed),
            HINT = format('SELECT * FROM risk_alert.rule_set_diff(%L, %s, %s)', s.name, since, s.version);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_changed_rule(text, text, bigint) IS
    'internal: locks a stream, and refuses a rule that differs from what it was in a version';

CREATE FUNCTION risk_alert_internal._alter_rule(stream_name text, rule_name text, condition_text text, rule_points int,
                                       rule_severity text, reason_text text, rule_status text, rule_rollout int,
                                       rule_decision text, rule_priority int, rule_wait interval, rule_entity text,
                                       unchanged_since bigint, alerts bool, rule_approvals int, search_path text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    before risk_alert.rule;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, rule_name);
    PERFORM risk_alert_internal._check_length('condition', condition_text);
    PERFORM risk_alert_internal._check_length('reason', reason_text);
    IF unchanged_since IS NOT NULL THEN
        PERFORM risk_alert_internal._refuse_changed_rule(stream_name, rule_name, unchanged_since);
    END IF;
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);
    before := risk_alert_internal._find_rule(s, rule_name);
    IF condition_text <> before.condition THEN
        PERFORM risk_alert_internal._refuse_part_of_limit(s, 'rule', rule_name);
    END IF;
    PERFORM risk_alert_internal._change_rule(s, rule_name, condition_text, rule_points, rule_severity, reason_text, rule_status,
                                    rule_rollout, search_path, caller);
    PERFORM risk_alert_internal._change_effect(s, rule_name, rule_decision, rule_priority, rule_wait);
    PERFORM risk_alert_internal._change_entity(s, rule_name, rule_entity, search_path, caller);
    PERFORM risk_alert_internal._change_refusal(s, rule_name, alerts) WHERE alerts IS NOT NULL;
    PERFORM risk_alert_internal._change_approvals(s, rule_name, rule_approvals);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'rules', rule_name,
                                            jsonb_build_object('condition', condition_text, 'reason', reason_text, 'entity', rule_entity));
    PERFORM risk_alert_internal._keep_former(before, rule_rollout IS NOT NULL);
    UPDATE risk_alert.declaration d SET arguments = d.arguments || '{"has_reason": true}'
     WHERE (d.stream_id, d.member, d.name) = (s.stream_id, 'limits', rule_name) AND reason_text <> before.reason;
    PERFORM risk_alert_internal._end_change(s.stream_id, rule_name);
    PERFORM risk_alert_internal._complete_stream(s, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alter_rule(text, text, text, int, text, text, text, int, text, int, interval, text, bigint, bool, int, text, bigint) IS 'internal: see alter_rule()';

CREATE FUNCTION risk_alert.alter_rule(stream text, name text, condition text DEFAULT NULL, points int DEFAULT NULL,
                                      severity text DEFAULT NULL, reason text DEFAULT NULL,
                                      status text DEFAULT NULL, rollout int DEFAULT NULL,
                                      decision text DEFAULT NULL, priority int DEFAULT NULL, wait interval DEFAULT NULL,
                                      entity text DEFAULT NULL, unchanged_since bigint DEFAULT NULL,
                                      alert_on_refusal bool DEFAULT NULL, approvals int DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._alter_rule(stream, name, condition, points, severity, reason, status, rollout,
                                  decision, priority, wait, entity, unchanged_since, alert_on_refusal, approvals,
                                  pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.alter_rule(text, text, text, int, text, text, text, int, text, int, interval, text, bigint, bool, int) IS
    'changes a rule. The arguments are those of create_rule(); omitted ones keep their values. A caller who sets the '
    'condition becomes the rule''s owner. `status => ''active''` also resumes a suspended rule. '
    '`decision => ''''`, `entity => ''''` and `wait => ''0''` remove these options. If an active rule gets another '
    'condition or other points together with a `rollout` below 100, the remaining entities keep the former ones. '
    'With `unchanged_since`, the call is refused if the rule differs from what it was in that version of the rule set';
REVOKE ALL ON FUNCTION risk_alert.alter_rule(text, text, text, int, text, text, text, int, text, int, interval, text, bigint, bool, int) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._drop_rule(stream_name text, rule_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    r risk_alert.rule;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, rule_name);
    s := risk_alert_internal._begin_change(stream_name, caller);
    r := risk_alert_internal._find_rule(s, rule_name);
    DELETE FROM risk_alert.rule u WHERE u.rule_id = r.rule_id;
    PERFORM risk_alert_internal._end_overrides(s.name, ARRAY[r.name], pg_get_userbyid(caller));
    PERFORM risk_alert_internal._end_change(s.stream_id, rule_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_rule(text, text, bigint) IS 'internal: see drop_rule()';

CREATE FUNCTION risk_alert.drop_rule(stream text, name text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._drop_rule(stream, name, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.drop_rule(text, text) IS
    'drops a rule; to switch it off but keep it, call alter_rule() with `status => ''retired''`';
REVOKE ALL ON FUNCTION risk_alert.drop_rule(text, text) FROM PUBLIC;
