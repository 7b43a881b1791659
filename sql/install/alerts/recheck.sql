-- Scores an alert's event again: would it alert now, and if not, why not?
--
-- The event is scored with the privileges of the rules' owners, as in a backtest.  The cause of a
-- difference is looked up in the table with the caller's privileges, if the caller may read it.
-- Row-level security policies are evaluated under the caller's settings, as in streams/entities.sql.

CREATE FUNCTION risk_alert_internal._score_again(stream text, event_key text, version bigint,
                                                 clock timestamptz, wait bigint, OUT score int, OUT rules text[],
                                                 OUT features jsonb, OUT event jsonb,
                                                 OUT functions text, OUT restored xid, OUT pairs text[],
                                                 OUT unknown text[], OUT obstacle text)
    RETURNS record
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_score_again';
COMMENT ON FUNCTION risk_alert_internal._score_again(text, text, bigint, timestamptz, bigint) IS
    'internal: scores a stored event as of its time with a version of the rules; NULL: it is gone';

-- Returns the transaction that raised an alert.  A row with a later xmin was written after the alert.
CREATE FUNCTION risk_alert_internal._alert_xid(wanted bigint) RETURNS xid
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.xmin FROM risk_alert.alert a JOIN risk_alert.alert_event e USING (alert_id)
     WHERE a.alert_id = wanted AND e.event_key = a.event_key AND e.event_time = a.event_time
$$;
COMMENT ON FUNCTION risk_alert_internal._alert_xid(bigint) IS
    'internal: the transaction that has raised the alert';

CREATE FUNCTION risk_alert_internal._refuse_refused(alert_id bigint, wait bigint) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF wait < 0 THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the row of alert %s was refused', alert_id), DETAIL = 'Only a stored row can be scored again.',
            HINT = format('SELECT * FROM risk_alert.alert_row(%s)', alert_id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_refused(bigint, bigint) IS
    'internal: raises an error for an alert''s event that was never stored';

-- Returns an alert's first event.  With "shown", it returns the event whose rules and features the alert shows: the
-- first one that was added with the alert's score and rules.  "added" is the transaction that added the event, so a
-- row with a later xmin was written afterwards.
--
-- If the first event has moved to another alert, its score comes from this alert, unless other events have
-- escalated it, and "added" is unknown.
CREATE FUNCTION risk_alert_internal._event_of_alert(wanted bigint, shown bool, OUT event_key text,
                                                    OUT event_time timestamptz, OUT score int,
                                                    OUT rules text[], OUT added xid, OUT wait bigint)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.event_key, e.event_time, e.score, e.rules, e.xmin, e.wait
      FROM risk_alert.alert a,
           LATERAL (SELECT v.event_key, v.event_time, v.score, v.rules, v.xmin, v.wait, v.ctid
                      FROM risk_alert.alert_event v WHERE v.alert_id = a.alert_id
                    UNION ALL
                    SELECT v.event_key, v.event_time,
                           CASE WHEN a.first_rules IS NULL OR a.events = 0 THEN a.score END,
                           CASE WHEN a.events = 0 THEN a.rules ELSE COALESCE(a.first_rules, a.rules) END,
                           NULL, v.wait, NULL
                      FROM risk_alert.alert_event v
                     WHERE (v.stream_id, v.event_id, v.event_time, v.wait)
                           = (a.stream_id, risk_alert_internal._event_id(a.event_key), a.event_time, 0)
                       AND NOT EXISTS (SELECT FROM risk_alert.alert_event o
                                        WHERE (o.alert_id, o.event_key, o.event_time)
                                              = (a.alert_id, a.event_key, a.event_time))) e
     WHERE a.alert_id = wanted
     ORDER BY shown AND e.rules = a.rules DESC, shown AND e.score = a.score DESC NULLS LAST,
              e.event_key = a.event_key AND e.event_time = a.event_time DESC,
              risk_alert_internal._widen_xid(e.xmin), e.ctid
     LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._event_of_alert(bigint, bool) IS
    'internal: the first event of an alert, or the one whose features it shows';

-- Widens a transaction ID to 64 bits, to compare the xmin of stored rows.  age() would turn negative after 2^31
-- transactions.
CREATE FUNCTION risk_alert_internal._widen_xid(xid) RETURNS bigint
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_widen_xid_fn';
COMMENT ON FUNCTION risk_alert_internal._widen_xid(xid) IS
    'internal: the latest 64-bit transaction ID that has these low 32 bits';

-- Counts the rows that were written after transaction "raised", and whose "columns" equal the "given" columns of
-- the event.  If "raised" is NULL, rows of any age count.  "within" limits the count to the window of that length,
-- without the rows at the event's own time; NULL means no limit.  Returns NULL if the caller may not read the rows.
CREATE FUNCTION risk_alert_internal._written_since(s risk_alert.streams, columns name[], given name[],
                                                   event jsonb, raised xid, within interval,
                                                   delay interval, caller_path text)
    RETURNS bigint
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- intervals are subtracted in UTC, where all days have 24 hours
    at CONSTANT timestamp := (risk_alert_internal._fixed_input(event ->> s.event_time,
                                  NULL::timestamptz) AT TIME ZONE 'UTC') - COALESCE(delay, '0');
    upper_bound CONSTANT timestamptz := at AT TIME ZONE 'UTC';
    lower_bound CONSTANT timestamptz := COALESCE((at - within) AT TIME ZONE 'UTC', '-infinity');
    relation regclass;
    condition text;
    query text;
    found bigint;
BEGIN
    IF NOT pg_catalog.has_schema_privilege((pg_catalog.parse_ident(s.table_name))[1], 'USAGE') THEN
        RETURN NULL;
    END IF;
    relation := s.table_name;
    IF NOT pg_catalog.has_table_privilege(relation, 'SELECT') THEN
        RETURN NULL;
    END IF;
    SELECT pg_catalog.string_agg(risk_alert_internal._equals_text(relation, a.attname,
               pg_catalog.format('$1 OPERATOR(pg_catalog.->>) %L', g.name)), ' AND ') INTO condition
      FROM unnest(columns, given) g (name_there, name)
      JOIN pg_catalog.pg_attribute a ON a.attrelid = relation AND a.attname = g.name_there;
    IF condition IS NULL THEN
        RETURN NULL;    -- the columns were dropped
    END IF;
    query := pg_catalog.format(
        'SELECT pg_catalog.count(*) FROM %s t WHERE %s AND %s AND %s'
        '   AND (risk_alert_internal._widen_xid(t.xmin) OPERATOR(pg_catalog.>)'
        '        risk_alert_internal._widen_xid($4)) IS NOT FALSE',
        relation, condition, risk_alert_internal._compares_time(relation, s.event_time, '>', '$2'),
        risk_alert_internal._compares_time(relation, s.event_time,
            CASE WHEN within IS NULL OR delay > '0' THEN '<=' ELSE '<' END, '$3'));
    PERFORM pg_catalog.set_config('search_path', caller_path, true);
    EXECUTE query INTO found USING event, lower_bound, upper_bound, raised;
    RETURN found;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._written_since(
        risk_alert.streams, name[], name[], jsonb, xid, interval, interval, text) IS
    'internal: how many rows of an entity were written after an alert';

-- Raises an error if an alert of this node cannot be rechecked.  a is its row, or NULL.
CREATE FUNCTION risk_alert_internal._require_recheckable(wanted bigint, a risk_alert.alerts)
    RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF a.alert_id IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('alert %s does not exist', wanted);
    ELSIF a.event_key IS NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = pg_catalog.format('alert %s has no event', a.alert_id),
            DETAIL = 'It is about its lead rule.';
    ELSIF risk_alert_internal._is_forwarded()
          AND pg_catalog.row_security_active((SELECT t.table_name FROM risk_alert.streams t WHERE t.stream = a.stream))
    THEN
        RAISE insufficient_privilege USING
            MESSAGE = 'cannot recheck an alert of another node under row-level security',
            DETAIL = 'A policy may depend on settings that only your session has.',
            HINT = 'Use a role that row-level security does not restrict.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._require_recheckable(bigint, risk_alert.alerts) IS
    'internal: refuses to recheck some alerts';

-- Returns the features that differ between an alert and its event as it is scored now, each with the likely
-- cause.  The arguments are variables of _recheck().
CREATE FUNCTION risk_alert_internal._recheck_features(a risk_alert.alerts, s risk_alert.streams, definition jsonb,
                                                      shown record, shown_again record, of_event text, restored bool,
                                                      row_written bool, caller_path text)
    RETURNS TABLE (item text, alerted text, now text, same bool, why text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
DECLARE
    f record;
    written bigint;
    refused bool;
    screened bool;
    shared bool;            -- the feature's window has rows of several nodes
    outage text;            -- the cause, if nodes were missing
BEGIN
    screened := EXISTS (
        SELECT FROM pg_catalog.pg_trigger g JOIN pg_catalog.pg_proc p ON p.oid = g.tgfoid
         WHERE p.proname = 'screen' AND p.pronamespace = 'risk_alert'::regnamespace
           AND COALESCE(pg_catalog.pg_partition_root(g.tgrelid), g.tgrelid)::text = s.table_name);

    outage := 'the alert was raised without the rows of ' || (a.features ->> '_missing_nodes');
    FOR f IN
        SELECT n.name, a.features -> n.name AS alerted, shown_again.features -> n.name AS now,
               d.entity, d.lookup, d.within, d.delay, d.counts, d.source,
               COALESCE(d.entity_sql, d.lookup_sql) IS NOT NULL OR d.entity = '{}'
                   OR pg_catalog.starts_with(d.aggregate, 'hops(') AS computed
          FROM (SELECT pg_catalog.jsonb_object_keys(a.features || shown_again.features)) n (name)
          LEFT JOIN pg_catalog.jsonb_to_recordset(definition -> 'features')
                    d (name text, entity name[], lookup name[], within interval, delay interval,
                       counts text, source text, entity_sql text, lookup_sql text, aggregate text)
            ON d.name = n.name
         WHERE a.features -> n.name IS DISTINCT FROM shown_again.features -> n.name
           AND (n.name <> '_missing_nodes' OR d.name IS NOT NULL)
           -- Skip features that a screened alert lacks: a screen computes only what active rules read, and the
           -- worker may not have added the rest
           AND (a.features ? n.name OR NOT screened)
           -- Skip referenced columns that were not computed again: an earlier rule set is loaded without its reason
           -- texts, and so without the columns that only they read
           AND (shown_again.features ? n.name OR d.name IS NOT NULL
                OR NOT EXISTS (SELECT FROM pg_catalog.jsonb_array_elements(definition -> 'references') r
                                WHERE pg_catalog.starts_with(n.name, (r ->> 'name') || '.')))
         ORDER BY n.name
    LOOP
        shared := s.scope = 'cluster' AND NOT EXISTS (SELECT FROM unnest(f.entity, f.lookup) u (entity, lookup)
                                                       WHERE u.entity = s.distributed_by AND u.lookup = u.entity);
        IF f.entity IS NULL AND EXISTS (SELECT FROM pg_catalog.jsonb_array_elements(definition -> 'references') r
                                         WHERE pg_catalog.starts_with(f.name, (r ->> 'name') || '.')) THEN
            RETURN QUERY VALUES ('reference ' || f.name || of_event, f.alerted #>> '{}', f.now #>> '{}', false,
                                 CASE WHEN row_written THEN 'the event''s row was written again after the alert'
                                      ELSE 'the referenced table has changed' END);
            CONTINUE;
        -- Blame the outage only for a feature that reads other nodes; an entity with all its rows on this node is
        -- not affected
        ELSIF outage IS NOT NULL AND f.entity IS NOT NULL AND (f.source IS NOT NULL OR f.computed OR shared) THEN
            RETURN QUERY VALUES ('feature ' || f.name || of_event, f.alerted #>> '{}', f.now #>> '{}', false, outage);
            CONTINUE;
        ELSIF f.counts = 'confirmed' THEN
            RETURN QUERY VALUES ('feature ' || f.name || of_event, f.alerted #>> '{}', f.now #>> '{}', false,
                                 'verdicts or rows have changed');
            CONTINUE;
        ELSIF f.source IS NOT NULL OR f.computed OR (f.entity IS NOT NULL AND shown.wait > 0) THEN
            RETURN QUERY VALUES ('feature ' || f.name || of_event, f.alerted #>> '{}', f.now #>> '{}', false,
                                 'rows of stream ' || COALESCE(f.source, a.stream) || ' have changed');
            CONTINUE;
        ELSIF f.entity IS NULL AND definition ? 'models' THEN
            RETURN QUERY VALUES ('model ' || f.name || of_event, f.alerted #>> '{}',
                                 f.now #>> '{}', false, 'its inputs differ');
            CONTINUE;
        END IF;
        written := risk_alert_internal._written_since(s, f.entity, f.lookup, shown_again.event,
                                                      shown.added, f.within, f.delay, caller_path);
        refused := false;
        IF f.counts IS NOT NULL
           AND pg_catalog.has_table_privilege('risk_alert.refused_events', 'SELECT') THEN
            refused := EXISTS (SELECT FROM risk_alert.refused_events r
                                WHERE r.stream = a.stream AND r.refused_at >= a.raised_at
                                  AND r.event_time < shown.event_time);
        END IF;
        RETURN QUERY VALUES (
            'feature ' || f.name || of_event, f.alerted #>> '{}', f.now #>> '{}', false,
            CASE WHEN row_written THEN 'the event''s row was written again after the alert'
                 WHEN written > 0 AND f.counts IS DISTINCT FROM 'refused'
                 THEN 'rows in its window were written after the alert: ' || written
                 WHEN refused THEN 'attempts were refused after the alert'
                 WHEN written IS NOT NULL AND restored
                 THEN 'not known: the alert was restored from a dump'
                 -- rows with a later event time than this event existed before the alert was raised
                 WHEN screened AND f.delay IS NULL AND
                      risk_alert_internal._written_since(s, f.entity, f.lookup, shown_again.event,
                          NULL, f.within, -f.within, caller_path) >
                      risk_alert_internal._written_since(s, f.entity, f.lookup, shown_again.event,
                          shown.added, f.within, -f.within, caller_path)
                 THEN 'the row came late, so the screen may have scored it as of a later event'
                 WHEN written IS NOT NULL AND shared
                 THEN 'rows were written on other nodes, are gone, or have the same event time'
                 WHEN written IS NOT NULL
                 THEN 'rows that counted are gone, or others have the same event time'
                 END);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._recheck_features(risk_alert.alerts, risk_alert.streams, jsonb, record,
        record, text, bool, bool, text) IS
    'internal: the features that recheck() reports';

-- Returns why the score or the rules of an alert's first event may differ although no feature does.  The
-- arguments are variables of _recheck().
CREATE FUNCTION risk_alert_internal._recheck_cause(a risk_alert.alerts, definition jsonb, first record, again record,
                                                   escalated bool, row_written bool)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
DECLARE
    lists text;
    changed_lists text;
BEGIN
    SELECT pg_catalog.string_agg(DISTINCT l.name, ', ') INTO lists
      FROM pg_catalog.jsonb_to_recordset(definition -> 'rules') r (name text, condition text, former_condition text)
     CROSS JOIN LATERAL risk_alert_internal._lists_used(concat_ws(' ', r.condition, r.former_condition)) l (name)
     WHERE (r.name = ANY (first.rules)) <> (r.name = ANY (again.rules));

    -- Also name the lists that have changed.  A rewritten row may not be the cause, since an UPDATE may have set
    -- only columns that no rule reads.
    SELECT 'lists have other values: ' || string_agg(DISTINCT l.name, ', ') INTO changed_lists
      FROM pg_catalog.jsonb_to_recordset(definition -> 'rules') r (name text, condition text, former_condition text)
     CROSS JOIN LATERAL risk_alert_internal._lists_used(concat_ws(' ', r.condition, r.former_condition)) l (name)
     WHERE row_written AND (r.name = ANY (first.rules)) <> (r.name = ANY (again.rules))
       AND EXISTS (SELECT FROM risk_alert.list_history h
                    WHERE h.list = l.name AND (h.changed_at >= a.raised_at OR h.expires BETWEEN a.raised_at AND now()));
    RETURN CASE WHEN row_written
                THEN concat_ws('; ', changed_lists, 'the event''s row was written again after the alert')
                WHEN lists IS NOT NULL THEN 'lists have other values: ' || lists
                WHEN again.functions IS NOT NULL
                THEN 'functions may read tables that have changed: ' || again.functions
                WHEN first.added = again.restored
                THEN 'not known: the alert was restored from a dump'
                WHEN escalated
                THEN 'its features may differ; the alert has those of a later event'
                ELSE 'the rules depend on something else that has changed' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._recheck_cause(risk_alert.alerts, jsonb, record, record, bool, bool) IS
    'internal: the cause that recheck() gives for another score';

CREATE FUNCTION risk_alert_internal._recheck(alert_id bigint, caller_path text)
    RETURNS TABLE (item text, alerted text, now text, same bool, why text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_column
DECLARE
    a risk_alert.alerts;
    first record;
    shown record;           -- the event whose features the alert has
    escalated bool;         -- that is another event
    first_version bigint;
    s risk_alert.streams;
    again record;
    shown_again record;
    restored bool;          -- the event was added to the alert before the dump
    of_event text;
    definition jsonb;
    row_written bool;
    features_differ bool;
    reason text;
BEGIN
    SELECT * INTO a FROM risk_alert.alerts v WHERE v.alert_id = _recheck.alert_id;
    IF NOT FOUND AND risk_alert_internal._is_elsewhere(_recheck.alert_id) THEN
        RETURN QUERY SELECT t.*
            FROM risk_alert_internal._call_as_analyst(risk_alert_internal._node_of_alert(_recheck.alert_id),
                                                      'recheck', ARRAY[_recheck.alert_id::text]) j,
                 pg_catalog.jsonb_to_record(j) t (item text, alerted text, now text, same bool, why text);
        RETURN;
    END IF;
    PERFORM risk_alert_internal._require_recheckable(_recheck.alert_id, a);

    -- Look up both the first event and the shown one: an event that escalates an alert replaces the alert's rule
    -- set version and features
    SELECT * INTO first FROM risk_alert_internal._event_of_alert(a.alert_id, false);
    SELECT * INTO shown FROM risk_alert_internal._event_of_alert(a.alert_id, true);
    PERFORM risk_alert_internal._refuse_refused(a.alert_id, LEAST(first.wait, shown.wait));
    escalated := (shown.event_key, shown.event_time, shown.wait) <> (first.event_key, first.event_time, first.wait);
    of_event := CASE WHEN escalated THEN ' of event ' || shown.event_key ELSE '' END;
    SELECT h.version INTO first_version FROM risk_alert.rule_set_history h
     WHERE escalated AND h.stream = a.stream AND h.version <= a.rule_set_version
       AND h.made_at <= a.raised_at
     ORDER BY h.made_at DESC LIMIT 1;
    first_version := COALESCE(first_version, a.rule_set_version);

    -- _score_again() evaluates row-level security policies, which need the caller's search_path.  Until the path is
    -- restored, all names must be qualified.
    PERFORM pg_catalog.set_config('search_path', caller_path, true);
    SELECT * INTO again
      FROM risk_alert_internal._score_again(a.stream, a.event_key, first_version, a.raised_at, first.wait);
    shown_again := again;
    IF escalated AND again.score IS NOT NULL THEN
        SELECT * INTO shown_again
          FROM risk_alert_internal._score_again(a.stream, shown.event_key, a.rule_set_version,
                                                a.raised_at, shown.wait);
    END IF;
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);

    IF again.score IS NULL THEN
        RETURN QUERY VALUES ('event', a.event_key, NULL, false, 'its row is gone');
        RETURN;
    END IF;

    SELECT * INTO s FROM risk_alert.streams v WHERE v.stream = a.stream;
    SELECT t.definition, t.features INTO definition, a.features
      FROM risk_alert_internal._translate_alert(a.alert_id, a.features) t;
    IF shown_again.score IS NULL THEN
        RETURN QUERY VALUES ('event', shown.event_key, NULL, false, 'its row is gone');
    END IF;

    -- The transaction IDs of rows from a restored dump do not show their original order, so compare with the
    -- restore instead
    restored := risk_alert_internal._widen_xid(shown.added)
                <= risk_alert_internal._widen_xid(again.restored);
    IF restored THEN
        shown.added := again.restored;
    END IF;
    IF risk_alert_internal._widen_xid(first.added)
       <= risk_alert_internal._widen_xid(again.restored) THEN
        first.added := again.restored;
    END IF;
    row_written := shown_again.score IS NOT NULL AND
        risk_alert_internal._written_since(s, s.key, s.key, shown_again.event, shown.added,
                                           NULL, NULL, caller_path) > 0;

    RETURN QUERY SELECT * FROM risk_alert_internal._recheck_features(a, s, definition, shown, shown_again, of_event,
                                                                     restored, row_written, caller_path);
    features_differ := FOUND;

    IF escalated THEN
        row_written := risk_alert_internal._written_since(s, s.key, s.key, again.event, first.added,
                                                          NULL, NULL, caller_path) > 0;
        SELECT h.definition INTO definition FROM risk_alert.rule_set_history h
         WHERE h.stream = a.stream AND h.version = first_version;
    END IF;
    reason := CASE WHEN features_differ THEN 'features differ'
                   ELSE risk_alert_internal._recheck_cause(a, definition, first, again, escalated, row_written) END;
    RETURN QUERY
        SELECT v.item, v.alerted, v.now, v.alerted IS NOT DISTINCT FROM v.now,
               CASE WHEN v.alerted IS DISTINCT FROM v.now THEN reason END
          FROM (VALUES ('score', first.score::text, again.score::text),
                       ('rules', pg_catalog.array_to_string(first.rules, ', '),
                        pg_catalog.array_to_string(again.rules, ', '))) v (item, alerted, now);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._recheck(bigint, text) IS
    'internal: recheck(), which reads the table under the given search_path';

CREATE FUNCTION risk_alert.recheck(alert_id bigint)
    RETURNS TABLE (item text, alerted text, now text, same bool, why text)
    LANGUAGE sql STABLE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._recheck(alert_id, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.recheck(bigint) IS
    'scores an alert''s first event again, as of its event time and with the rules of that time, and shows what '
    'differs. Superseded by explain_alert(), unless you need to know whether the stored rows have changed since';
REVOKE ALL ON FUNCTION risk_alert.recheck(bigint) FROM PUBLIC;
