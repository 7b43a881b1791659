-- Reading cases: one with its alerts, a page of them, and those of an alert.

CREATE FUNCTION risk_alert_internal._stored_case(wanted bigint) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT to_jsonb(v) || jsonb_build_object(
               'case_id', case_id::text, 'stream', c.stream, 'open_since', c.open_since,
               'listed', ARRAY(SELECT m FROM risk_alert.case_alert m WHERE m.case_id = wanted),
               'subjects', ARRAY(SELECT CASE WHEN s.is_party THEN jsonb_build_object('kind', s.name, 'value', s.value)
                                             ELSE jsonb_build_object('stream', s.name, 'event_key', s.value) END
                                   FROM risk_alert.case_subject s WHERE s.case_id = wanted ORDER BY NOT s.is_party, s.name, s.value),
               'history', ARRAY(SELECT to_jsonb(h) - '{case_id,change_id}'::text[] FROM risk_alert.case_change h
                                 WHERE h.case_id = wanted ORDER BY h.change_id))
      FROM risk_alert.cases v JOIN risk_alert.case_file c USING (case_id) WHERE case_id = wanted
$$;
COMMENT ON FUNCTION risk_alert_internal._stored_case(bigint) IS 'internal: what a case''s home stores about it';

CREATE FUNCTION risk_alert_internal._money_moved(of_alert bigint) RETURNS numeric
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN (SELECT pg_catalog.sum(pg_catalog.abs(e.amount)) FROM risk_alert.alert_event e WHERE e.alert_id = of_alert);
COMMENT ON FUNCTION risk_alert_internal._money_moved(bigint) IS 'internal: the amounts of an alert''s events, without their signs';

-- Returns this node's alerts that belong to a case: the listed ones, and those of the case's entity that were
-- unresolved at some time while the case was open.  Comparing the time at which an alert was raised would miss one
-- whose payment commits late.  An entity "id=..." means something else in each table, so it counts only in the case's
-- own stream.  If the case is the "holder" of its alerts, their totals are those that the legal hold has kept.  Only
-- amounts with the same "unit" can be added.
--
-- Here and below, "+ 0" keeps the planner from scanning the primary key from that id on.
CREATE FUNCTION risk_alert_internal._case_members(listed bigint[], removed bigint[], of_stream text, of_entity text,
                                                  since timestamptz, home text, holder bigint) RETURNS SETOF jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET jit = off
AS $$
    WITH of_entity AS MATERIALIZED (
        SELECT a.alert_id, a.resolved_at FROM risk_alert.alerts a
         WHERE a.entity = of_entity AND (a.stream = of_stream OR NOT starts_with(a.entity, 'id='))
    )
    SELECT to_jsonb(r) FROM (
        SELECT a.alert_id::text, a.stream, a.entity, a.severity, a.score, a.decision, a.reason,
               COALESCE(h.events, a.events) AS events,
               CASE WHEN a.alert_amount IS NOT NULL
                    THEN COALESCE(abs(h.amount), risk_alert_internal._money_moved(a.alert_id))::text END AS amount,
               CASE WHEN (SELECT risk_alert_internal._currencies()) ? a.stream THEN a.alert_id::text
                    WHEN a.alert_amount IS NOT NULL THEN a.stream END AS unit,
               a.raised_at, a.status, a.assignee, a.outcome
          FROM risk_alert.alerts a LEFT JOIN risk_alert.legal_hold h ON (h.alert_id, h.case_id) = (a.alert_id, holder)
         WHERE a.alert_id = ANY (listed || ARRAY(
                   SELECT e.alert_id FROM of_entity e
                    WHERE (e.resolved_at < since) IS NOT TRUE AND e.alert_id <> ALL (removed) ORDER BY 1 LIMIT 1001))
           AND a.alert_id + 0 >= (SELECT risk_alert_internal._first_id(home <> risk_alert_internal._this_node()))) r
$$;
COMMENT ON FUNCTION risk_alert_internal._case_members(bigint[], bigint[], text, text, timestamptz, text, bigint) IS
    'internal: this node''s alerts of a case, up to one more than a case can have';

CREATE FUNCTION risk_alert_internal._read_case(wanted bigint, every_node bool) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    home CONSTANT text := risk_alert_internal._home_of_case(wanted);
    c jsonb;
    stored record;
    alerts jsonb[];
BEGIN
    SELECT g.result -> 'c' INTO c FROM risk_alert_internal._gather(
        ARRAY[home], format('SELECT risk_alert_internal._stored_case(%s) AS c', wanted),
        'cannot read the cases of node "%s"', true) g;
    SELECT COALESCE(array_agg(m.alert_id) FILTER (WHERE NOT m.removed), '{}') AS listed,
           COALESCE(array_agg(m.alert_id) FILTER (WHERE m.removed), '{}') AS removed, array_agg(m.node) AS nodes
      INTO stored FROM jsonb_to_recordset(c -> 'listed') m (alert_id bigint, node text, removed bool);
    alerts := ARRAY(
        SELECT g.result -> 'a' || jsonb_build_object('node', g.node)
          FROM risk_alert_internal._gather(
                   ARRAY(SELECT unnest(risk_alert_internal._nodes_for(wanted))
                         UNION SELECT n.name FROM risk_alert.nodes n WHERE n.name = ANY (stored.nodes)),
                   format('SELECT risk_alert_internal._case_members(%L, %L, %L, %L, %L, %L, %L) AS a',
                          stored.listed, stored.removed, c ->> 'stream',
                          CASE WHEN c ->> 'outcome' IS NULL THEN c ->> 'entity' END, c ->> 'open_since', home,
                          CASE WHEN (c -> 'held')::bool THEN wanted END),
                   CASE WHEN every_node THEN 'cannot read the alerts of node "%s"'
                        ELSE 'alerts of node "%s" are missing' END, every_node) g,
               jsonb_to_record(g.result -> 'a') a (alert_id bigint, raised_at timestamptz)
         ORDER BY a.alert_id <> ALL (stored.listed), a.raised_at, a.alert_id);
    IF cardinality(alerts) > 1000 THEN
        RAISE WARNING program_limit_exceeded USING MESSAGE = format('case %s is full', wanted),
            DETAIL = 'A case has at most 1000 alerts. Further alerts of its entity are only in the queue.',
            HINT = 'Close it, and open another case for those.';
    END IF;
    RETURN c - '{listed,open_since}'::text[] || (
        SELECT jsonb_build_object(
                   'node', home, 'events', COALESCE(sum(a.events), 0),
                   'amount', CASE WHEN count(DISTINCT a.unit) = 1 THEN sum(a.amount)::text END,
                   'alerts', COALESCE(jsonb_agg(j - 'unit' ORDER BY a.raised_at, a.alert_id), '[]'),
                   'missing', ARRAY(SELECT unnest(stored.listed)::text EXCEPT SELECT unnest(alerts) ->> 'alert_id' ORDER BY 1),
                   'fingerprint', to_hex(COALESCE(bit_xor(hashtextextended((j - '{raised_at,status}'::text[])::text, 0)), 0)))
          FROM unnest(alerts[:1000]) j,
               jsonb_to_record(j) a (alert_id bigint, events bigint, amount numeric, unit text, raised_at timestamptz));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_case(bigint, bool) IS
    'internal: see case_details(); with every_node, a node that does not answer is an error';

CREATE FUNCTION risk_alert.case_details(case_id bigint) RETURNS jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._read_case(case_id, false);
COMMENT ON FUNCTION risk_alert.case_details(bigint) IS
    'returns a case of any node as JSON, with its `alerts`, the ids of `missing` ones, its `subjects`, its '
    '`history`, and a `fingerprint` for close_case(); ids and amounts are strings';
REVOKE ALL ON FUNCTION risk_alert.case_details(bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._check_page_size(max_rows int) RETURNS void
    LANGUAGE plpgsql IMMUTABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF (max_rows BETWEEN 1 AND 1000) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = 'max_rows must be between 1 and 1000',
            HINT = 'Read further rows as another page, with the argument "before".';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_page_size(int) IS 'internal: refuses a page that is empty or too long';

CREATE FUNCTION risk_alert_internal._case_page(state text, search text, before timestamptz, max_rows int, analyst text,
                                               asker text) RETURNS SETOF risk_alert.cases
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
AS $$
DECLARE
    first_id CONSTANT bigint := risk_alert_internal._first_id(asker <> risk_alert_internal._this_node());
    me CONSTANT oid[] := risk_alert_internal._own_roles(analyst);
    id CONSTANT bigint := substring(search, '^#?([0-9]{1,18})$');
BEGIN
    RETURN QUERY SELECT * FROM risk_alert.cases v WHERE v.case_id = ANY (ARRAY(
        SELECT c.case_id FROM risk_alert.case_file c
         WHERE CASE state WHEN 'held' THEN c.held ELSE (c.outcome IS NULL)::int = (state <> 'closed')::int END
           AND (state <> 'mine' OR c.assignee::oid = ANY (me))
           AND c.opened_at < COALESCE(before, 'infinity') AND c.case_id + 0 >= first_id
           AND (search IS NULL OR c.case_id = id
                OR risk_alert_internal._search_keys(c.entity, c.title, c.external_id) @> risk_alert_internal._word_keys(search)
                   AND strpos(translate(lower(concat_ws(' ', c.entity, c.title, c.external_id)), '=', ' '),
                              translate(lower(search), '=', ' ')) > 0)
         ORDER BY c.opened_at DESC FETCH FIRST (max_rows) ROWS WITH TIES));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._case_page(text, text, timestamptz, int, text, text) IS
    'internal: this node''s part of case_list()';

CREATE FUNCTION risk_alert.case_list(state text DEFAULT 'open', search text DEFAULT NULL,
                                     before timestamptz DEFAULT NULL, max_rows int DEFAULT 50)
    RETURNS SETOF risk_alert.cases
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
BEGIN
    PERFORM risk_alert_internal._check_page_size(max_rows), risk_alert_internal._check_queue(NULL, NULL, search);
    IF (state IN ('open', 'mine', 'closed', 'held')) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING MESSAGE = 'state is not known', DETAIL = format('It is "%s".', left(state, 100)),
            HINT = 'States are: open, mine, closed, held.';
    END IF;
    RETURN QUERY
        SELECT c.* FROM risk_alert_internal._gather(risk_alert_internal._nodes_for(NULL),
                            format('SELECT * FROM risk_alert_internal._case_page(%L, %L, %L, %s, %L, %L)', state,
                                   NULLIF(btrim(search), ''), before, max_rows, current_user, risk_alert_internal._this_node())
                            COLLATE "default", 'cases of node "%s" are missing') g,
                        jsonb_populate_record(NULL::risk_alert.cases, g.result) c
         ORDER BY c.opened_at DESC FETCH FIRST (max_rows) ROWS WITH TIES;
END
$$;
COMMENT ON FUNCTION risk_alert.case_list(text, text, timestamptz, int) IS
    'returns a page of the cases of all nodes that are open, mine, closed or held, latest first. `search` is an id, '
    'or words of a title, entity or external id. Pass the last row''s `opened_at` as `before` for the next page';
REVOKE ALL ON FUNCTION risk_alert.case_list(text, text, timestamptz, int) FROM PUBLIC;

-- Returns this node's cases that an alert belongs to.  The conditions must match those of _case_members().
CREATE FUNCTION risk_alert_internal._cases_with(wanted bigint, its_stream text, its_entity text, resolved_at timestamptz)
    RETURNS SETOF risk_alert.cases
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT * FROM risk_alert.cases v WHERE v.case_id = ANY (ARRAY(
        SELECT c.case_id FROM risk_alert.case_file c
         WHERE c.entity = its_entity AND c.outcome IS NULL AND (resolved_at < c.open_since) IS NOT TRUE
           AND (c.stream = its_stream OR NOT starts_with(its_entity, 'id='))
        UNION SELECT m.case_id FROM risk_alert.case_alert m WHERE m.alert_id = wanted
        EXCEPT SELECT m.case_id FROM risk_alert.case_alert m WHERE m.alert_id = wanted AND m.removed))
$$;
COMMENT ON FUNCTION risk_alert_internal._cases_with(bigint, text, text, timestamptz) IS
    'internal: this node''s cases that have an alert';

CREATE FUNCTION risk_alert.alert_cases(alert_id bigint) RETURNS SETOF risk_alert.cases
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT c.* FROM risk_alert.alert_details($1) a,
                    risk_alert_internal._gather(risk_alert_internal._nodes_for($1),
                        format('SELECT * FROM risk_alert_internal._cases_with(%s, %L, %L, %L)', $1, a ->> 'stream',
                               a ->> 'entity', a ->> 'resolved_at'),
                        'cases of node "%s" are missing') g,
                    jsonb_populate_record(NULL::risk_alert.cases, g.result) c
     WHERE c.case_id >= risk_alert_internal._first_id(g.node <> risk_alert_internal._this_node()
                                                      OR risk_alert_internal._is_elsewhere($1))
     ORDER BY c.opened_at
$$;
COMMENT ON FUNCTION risk_alert.alert_cases(bigint) IS
    'returns the cases of all nodes that an alert is in, or would be in if they were not full';
REVOKE ALL ON FUNCTION risk_alert.alert_cases(bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._in_open_cases(alerts jsonb) RETURNS SETOF bigint
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (g.result -> 'alert_id')::bigint FROM risk_alert_internal._gather(risk_alert_internal._nodes_for(NULL), format(
        'SELECT a.alert_id FROM pg_catalog.jsonb_to_recordset(%L) a (alert_id bigint, stream text, entity text),'
        ' risk_alert_internal._cases_with(a.alert_id, a.stream, a.entity, NULL) c WHERE c.outcome IS NULL', alerts),
        'cases of node "%s" are missing') g
$$;
COMMENT ON FUNCTION risk_alert_internal._in_open_cases(jsonb) IS
    'internal: the ids of those unresolved alerts that are in an open case of any node';
