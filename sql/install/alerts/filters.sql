-- The filters of the queue that select single alerts, and acting on what they have found.
--
-- They travel between functions and nodes as one JSON object, with the names of alert_queue()'s arguments.  Its member
-- max_scan bounds each index scan.  An array of ids contains a NULL if that bound may have left out some alerts.

CREATE FUNCTION risk_alert_internal._queue_filters(assignee text, from_time timestamptz, to_time timestamptz,
                                                   containing text, alert_ids bigint[], max_scan int) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_queue(NULL, NULL, containing), risk_alert_internal._check_page(NULL, max_scan);
    RETURN NULLIF(jsonb_strip_nulls(jsonb_build_object(
        'assignee', assignee, 'from_time', from_time, 'to_time', to_time, 'containing', NULLIF(btrim(containing), ''),
        'alert_ids', array_remove(alert_ids, NULL)::text, 'max_scan', max_scan)), '{}');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._queue_filters(text, timestamptz, timestamptz, text, bigint[], int) IS
    'internal: checks filters of the queue, and returns them as an object; NULL if there are none';

CREATE FUNCTION risk_alert_internal._check_page(max_rows int, max_scan int) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF max_rows NOT BETWEEN 1 AND 10000 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'max_rows must be between 1 and 10000',
            DETAIL = format('It is %s.', max_rows), HINT = 'For more rows, pass the last row''s cursor as "after".';
    ELSIF max_scan NOT BETWEEN 1 AND 1000000 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'max_scan must be between 1 and 1000000',
            DETAIL = format('It is %s.', max_scan), HINT = 'Leave it out to search everything.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_page(int, int) IS 'internal: checks the size of a page and of its search';

CREATE FUNCTION risk_alert_internal._searched_entities(search text) RETURNS text[]
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN search || ARRAY(
        SELECT DISTINCT format('%s=%s', n.name, search)
          FROM risk_alert.stream s JOIN pg_attribute c ON c.attrelid = s.relation AND c.attnum > 0,
               LATERAL (VALUES (c.attname::text), (quote_ident(c.attname))) n (name)
        UNION
        SELECT format('%s=%s', f.entity[1], search) FROM risk_alert.feature f WHERE f.entity_sql IS NOT NULL
        UNION
        SELECT format('%s=%s', (risk_alert_internal._entity_labels(r.entity_sql))[1], search)
          FROM (SELECT DISTINCT u.entity_sql FROM risk_alert.rule u WHERE u.entity_sql IS NOT NULL) r);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._searched_entities(text) IS 'internal: the entities that a search can mean';

-- Returns the ids of the latest alerts in a time range.  Unresolved alerts are read separately for each severity,
-- so that a flood of minor ones does not displace the critical ones.
CREATE FUNCTION risk_alert_internal._latest_alerts(resolved bool, from_time timestamptz, to_time timestamptz,
                                                   max_scan int) RETURNS bigint[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_bitmapscan = off
    SET enable_sort = off
AS $$
BEGIN
    RETURN ARRAY(
        SELECT CASE WHEN l.n > max_scan THEN NULL ELSE l.alert_id END
          FROM (SELECT p.* FROM unnest('{critical,high,medium,low}'::text[]) s (severity),
                       LATERAL (SELECT a.alert_id, row_number() OVER () AS n
                                  FROM (SELECT a.alert_id FROM risk_alert.alert a
                                         WHERE a.status <> 'resolved' AND a.severity = ANY (ARRAY[s.severity])
                                           AND a.raised_at >= from_time AND a.raised_at < to_time
                                         ORDER BY a.severity DESC, a.raised_at DESC LIMIT max_scan + 1) a) p
                 WHERE NOT resolved
                UNION ALL
                SELECT a.alert_id, row_number() OVER ()
                  FROM ((SELECT a.alert_id FROM risk_alert.alert a
                          WHERE (isfinite(from_time) OR isfinite(to_time))
                            AND a.raised_at >= from_time AND a.raised_at < to_time
                          ORDER BY a.raised_at DESC LIMIT max_scan + 1)
                        UNION ALL
                        (SELECT c.alert_id FROM risk_alert.alert_change c
                          WHERE NOT (isfinite(from_time) OR isfinite(to_time)) AND c.action = 'resolved'
                          ORDER BY c.changed_at DESC, c.alert_id DESC LIMIT max_scan + 1)) a
                 WHERE resolved) l);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._latest_alerts(bool, timestamptz, timestamptz, int) IS
    'internal: the latest alerts of a period, as candidates for filters';

-- Returns the ids of the alerts that match a search and filters.  The indexes on entity and assignee are not ordered
-- by time, so if they give more than max_scan alerts, the latest alerts are searched too.
CREATE FUNCTION risk_alert_internal._matching_alerts(resolved bool, search text, filters jsonb, owners oid[] DEFAULT NULL)
    RETURNS bigint[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET enable_bitmapscan = on
AS $$
DECLARE
    max_scan CONSTANT int := filters ->> 'max_scan';
    from_time CONSTANT timestamptz := COALESCE(filters ->> 'from_time', '-infinity');
    to_time CONSTANT timestamptz := COALESCE(filters ->> 'to_time', 'infinity');
    needle CONSTANT text := lower(filters ->> 'containing');
    entities CONSTANT text[] := risk_alert_internal._searched_entities(search);
    ids bigint[] := filters ->> 'alert_ids';
    named bigint[];
BEGIN
    IF num_nonnulls(search, NULLIF(filters - 'max_scan', '{}'), owners) = 0 THEN
        RETURN NULL;
    ELSIF filters ? 'assignee' THEN
        owners := ARRAY(SELECT r.oid FROM pg_roles r
                         WHERE r.rolname = filters ->> 'assignee' AND (r.oid = ANY (owners)) IS NOT FALSE);
    END IF;
    named := ARRAY(SELECT e.alert_id FROM risk_alert.alert_event e WHERE search IS NOT NULL AND e.event_key = search)
             || regexp_match(search, '^#?([0-9]{1,18})$')::bigint[];
    IF ids IS NULL THEN
        IF search IS NOT NULL THEN
            ids := named || ARRAY(SELECT a.alert_id FROM risk_alert.alert a WHERE a.entity = ANY (entities)
                                   LIMIT max_scan + 1);
        ELSIF owners IS NOT NULL AND NOT resolved THEN
            ids := ARRAY(SELECT a.alert_id FROM risk_alert.alert a
                          WHERE a.status <> 'resolved' AND a.assignee IS NOT NULL AND a.assignee::oid = ANY (owners)
                          ORDER BY a.assignee::oid LIMIT max_scan + 1);
        END IF;
        IF ids IS NULL OR cardinality(ids) > max_scan THEN
            ids := ids || risk_alert_internal._latest_alerts(resolved, from_time, to_time, max_scan);
        END IF;
    END IF;
    RETURN ARRAY(
        SELECT a.alert_id
          FROM (SELECT * FROM risk_alert.alert a WHERE a.alert_id = ANY (ids) OFFSET 0) a
         WHERE (a.status = 'resolved') = resolved AND a.raised_at >= from_time AND a.raised_at < to_time
           AND (search IS NULL OR a.alert_id = ANY (named) OR a.entity = ANY (entities))
           AND (owners IS NULL OR a.assignee::oid = ANY (owners))
           AND (needle IS NULL OR strpos(translate(lower(a.entity), '=', ' '), translate(needle, '=', ' ')) > 0
                OR EXISTS (SELECT FROM jsonb_array_elements(a.reasons) r WHERE strpos(lower(r ->> 'text'), needle) > 0)
                OR EXISTS (SELECT FROM risk_alert.alert_change c
                            WHERE c.alert_id = a.alert_id AND strpos(lower(c.note), needle) > 0 OFFSET 0))
        UNION ALL
        SELECT NULL WHERE array_position(ids, NULL) > 0);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._matching_alerts(bool, text, jsonb, oid[]) IS
    'internal: the alerts that match a search and filters, and belong to these roles; NULL if no filter is given';

-- Locks the given alerts, and returns those that are still as the caller has seen them.  The locks delay no
-- payment, because screens and the worker skip a locked alert and raise a new one.
CREATE FUNCTION risk_alert.unchanged_alerts(seen jsonb, seen_at timestamptz DEFAULT NULL) RETURNS bigint[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    ids CONSTANT bigint[] := ARRAY(SELECT s.alert_id FROM jsonb_to_recordset(seen) s (alert_id bigint));
    unchanged jsonb;
    items risk_alert_internal._item_alert[];
    touched bigint[];
BEGIN
    IF cardinality(ids) > 1000 THEN
        RAISE program_limit_exceeded USING MESSAGE = 'too many alerts for one call',
            DETAIL = format('There are %s; at most 1000 are possible.', cardinality(ids)),
            HINT = 'Pass them in parts, and commit after each.';
    END IF;
    PERFORM risk_alert_internal._lock_alerts(ids);
    IF seen_at IS NOT NULL THEN
        IF EXISTS (SELECT FROM unnest(ids) i WHERE risk_alert_internal._involves_nodes(i)) THEN
            items := risk_alert_internal._items_of(ids);
        END IF;
        touched := ARRAY(SELECT jsonb_array_elements(risk_alert_internal._query_alerts(
            ids || ARRAY(SELECT a.alert_id FROM unnest(items) a),
            format('SELECT alert_id FROM risk_alert.alert_history WHERE changed_by IS NOT NULL AND changed_at >= %L',
                   to_jsonb(seen_at) #>> '{}'))) ->> 'alert_id');
        touched := touched || ARRAY(SELECT a.alert_id FROM unnest(items) a JOIN unnest(items) t USING (item)
                                     WHERE t.alert_id = ANY (touched));
    END IF;
    SELECT jsonb_agg(u) INTO unchanged FROM (
        SELECT q.alert_id, q.stream, q.entity FROM risk_alert.alert_queue(alert_ids => ids, max_rows => 1001) q
         WHERE EXISTS (SELECT FROM jsonb_populate_recordset(NULL::risk_alert_internal._queue_row, seen) s
                        WHERE s.alert_id = q.alert_id
                          AND (s.events, s.amount, s.score, s.decision, s.severity, s.assignee) IS NOT DISTINCT FROM
                              (q.events, q.amount, q.score, q.decision, q.severity, q.assignee))) u;
    RETURN ARRAY(SELECT u.alert_id FROM jsonb_to_recordset(unchanged) u (alert_id bigint)
                 EXCEPT SELECT unnest(touched)
                 EXCEPT SELECT risk_alert_internal._in_open_cases(unchanged) ORDER BY 1);
END
$$;
COMMENT ON FUNCTION risk_alert.unchanged_alerts(jsonb, timestamptz) IS
    'takes up to 1000 rows of alert_queue() as a JSON array, and locks their alerts. Returns the ids of those that are '
    'unresolved, are in no open case, and still have the same events, amount, score, decision, severity and assignee. '
    'With `seen_at`, alerts on which someone has acted since then, such as with a note, are left out too';
REVOKE ALL ON FUNCTION risk_alert.unchanged_alerts(jsonb, timestamptz) FROM PUBLIC;
