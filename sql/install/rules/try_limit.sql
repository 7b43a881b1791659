-- create_limit() tries a new limit on the latest rows, and says what it makes of them.  The queries run with the caller's
-- privileges, who has just written their expressions.

CREATE FUNCTION risk_alert_internal._has_local_default(relation regclass, column_name text) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (
        SELECT FROM pg_attribute a JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
         WHERE (a.attrelid, a.attname, a.atttypid) = (relation, column_name, 'timestamp'::regtype)
           AND pg_get_expr(d.adbin, d.adrelid)
               ~* '^[(]*((now|(clock|statement|transaction)_timestamp)[(][)]|(current_timestamp|localtimestamp)([(][0-6][)])?)([)]::[^)]*[)]?[a-z ]*)?$')
$$;
COMMENT ON FUNCTION risk_alert_internal._has_local_default(regclass, text) IS
    'internal: is a column''s default the present in the session''s time zone?';

CREATE FUNCTION risk_alert_internal._query_within(query text, ms int) RETURNS jsonb
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_query_within';
COMMENT ON FUNCTION risk_alert_internal._query_within(text, int) IS 'internal: the jsonb value of a query; NULL if it fails or takes longer';

-- Does a reference call user-defined code?  That may be another role's, and must not run with the caller's privileges.
CREATE FUNCTION risk_alert_internal._references_call_users(of_stream int) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.reference r, risk_alert_internal._expression_terms(concat_ws(', ', r.match, r.order_by)) t
                    WHERE r.stream_id = of_stream AND t.kind IN ('call', 'cast', 'operator') AND t.qualifier <> 'risk_alert')
$$;
COMMENT ON FUNCTION risk_alert_internal._references_call_users(int) IS 'internal: do the references of a stream call functions of users?';

-- Builds the query that replays the latest rows under a limit, and counts those that it refuses.  A backtest cannot do that, since
-- it keeps a refused row in the windows of later ones.  Older rows all count, as they have happened.
--
-- "carried" sums up the older rows in each window, by sorting the window's start in among them.  "replay" takes one row of each
-- entity per step, and keeps the times and running totals of the rows that count.  "since" is exclusive.
CREATE FUNCTION risk_alert_internal._replay_query(s risk_alert.stream, f risk_alert.feature) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format($query$
        WITH RECURSIVE latest AS (SELECT * FROM %1$s AS event WHERE %2$I < 'infinity' ORDER BY %4$s LIMIT 1000),
        tried AS (
            SELECT l.*, event.%2$I::timestamptz AS at, (%7$s)::timestamptz AS since, row_number() OVER (PARTITION BY l.entity ORDER BY %3$s) AS n
              FROM latest AS event, LATERAL %6$s AS l),
        older AS (
            SELECT l.entity, event.%2$I::timestamptz AS at, l.counts, l.value,
                   bool_or(l.restarts) OVER (PARTITION BY l.entity ORDER BY %4$s) AS is_reset
              FROM %1$s AS event, LATERAL %6$s AS l
             WHERE event.%2$I > (SELECT min(since) FROM tried) AND event.%2$I <= (SELECT min(at) FROM tried)
               AND l.entity IN (SELECT entity FROM tried) AND ROW(%5$s) NOT IN (SELECT %5$s FROM latest AS event)),
        carried AS MATERIALIZED (
            SELECT * FROM tried JOIN (
                SELECT entity, n, sum(value) OVER (PARTITION BY entity ORDER BY at DESC, n NULLS LAST) AS older
                  FROM (SELECT entity, since, n, 0 FROM tried UNION ALL
                        SELECT entity, at, NULL, value FROM older WHERE counts AND NOT is_reset) u (entity, at, n, value)) o USING (entity, n)),
        replay (entity, n, refused, is_reset, times, totals) AS (
            SELECT DISTINCT entity, 0::bigint, false, false, '{}'::timestamptz[], '{0}'::numeric[] FROM tried
             UNION ALL
            SELECT r.entity, r.n, v.refused, p.is_reset OR (r.restarts AND NOT v.refused),
                   CASE WHEN v.refused THEN p.times WHEN r.restarts THEN '{}' WHEN r.counts THEN p.times || r.at ELSE p.times END,
                   CASE WHEN v.refused THEN p.totals WHEN r.restarts THEN '{0}' WHEN r.counts THEN p.totals || t.total ELSE p.totals END
              FROM replay p JOIN carried r ON (r.entity, r.n) = (p.entity, p.n + 1),
                   LATERAL (SELECT p.totals[cardinality(p.totals)] + COALESCE(r.value, 0)) t (total),
                   LATERAL (SELECT r.is_judged AND risk_alert.over_limit(
                                t.total - p.totals[width_bucket(r.since, p.times) + 1] + CASE WHEN p.is_reset THEN 0 ELSE r.older END,
                                r.maximum, r.passes, r.adds, r.complete) IS TRUE OFFSET 0) v (refused))
        SELECT to_jsonb(count(*) FILTER (WHERE refused)) FROM replay$query$,
        risk_alert_internal._qualified(s.relation), s.event_time,
        'event.' || array_to_string(risk_alert_internal._event_order(s, ''), ', event.'),
        'event.' || array_to_string(risk_alert_internal._event_order(s, ' DESC'), ', event.'),
        (SELECT string_agg(format('event.%I', k), ', ') FROM unnest(s.key) k),
        risk_alert_internal._with_references(s, 'event', format(
            'hash_record_extended(ROW(%s), 0) AS entity, CASE WHEN %s THEN (%s)::numeric END AS value, %s AS counts, (%s) IS TRUE AS restarts, '
            '(%s) IS NOT TRUE AS is_judged, %s AS maximum, %s AS adds, %s AS complete, %2$s AS passes',
            COALESCE(f.entity_sql, risk_alert_internal._column_list(NULLIF(f.entity, '{}')), 'true'), l.filter, COALESCE(f.value, '1'),
            COALESCE(f.filter, 'true'), COALESCE(risk_alert_internal._restart_condition((risk_alert_internal._without_drafts(f)).since), 'false'),
            concat_ws(' OR ', 'false', c.takes_no_room, '(' || o.forced || ')'), l.maximum, l.adds, l.complete), NULL),
        CASE WHEN f.since ^@ 'payment in ' THEN format('event.%I', s.event_time) ELSE (risk_alert_internal._window_bounds(s, f)).since END)
      FROM risk_alert_internal._limits l LEFT JOIN risk_alert.stream_option o USING (stream_id), risk_alert_internal._state_conditions(s.stream_id) c
     WHERE (l.stream_id, l.name) = (s.stream_id, f.name::text)
$$;
COMMENT ON FUNCTION risk_alert_internal._replay_query(risk_alert.stream, risk_alert.feature) IS
    'internal: a query that counts how many of the latest rows a limit would have refused';

-- Builds the queries that try a limit on the latest rows.  The "survey" also collects the values of a currency column that
-- the limit ignores, and those of the entity.
CREATE FUNCTION risk_alert_internal._trial_query(stream_name text, limit_name text, OUT survey text, OUT replay text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    l risk_alert.limits;
    currency text;
    amount text;
    read text;
    texts text;
BEGIN
    SELECT * INTO l FROM risk_alert.limits t WHERE (t.stream, t.name) = (stream_name, limit_name);
    amount := CASE WHEN l.amount ^@ 'risk_alert.major_units(' THEN '' ELSE l.amount END;     -- that converts nothing
    read := concat_ws(' ', l.entity, amount, l.filter, l.maximum);
    SELECT concat(quote_ident(t.name) || '.', quote_ident(a.attname)) INTO currency
      FROM (SELECT NULL::name, s.relation
             UNION ALL
            SELECT r.name, r.relation FROM risk_alert.reference r
             WHERE r.stream_id = s.stream_id AND risk_alert_internal._mentions_reference(r.name, l.entity)) t (name, relation)
      JOIN pg_attribute a ON a.attrelid = t.relation AND a.attnum > 0 AND NOT a.attisdropped
     WHERE (a.attname ~* 'currency|^(ccy|asset)$' OR (t.relation, a.attname) IN (SELECT s.relation, o.currency FROM risk_alert.stream_option o
                                                                                 WHERE o.stream_id = s.stream_id))
       AND read !~* 'currency|ccy|asset' AND quote_ident(a.attname) <> ALL (risk_alert_internal._expression_names(read))
       AND amount !~ '[a-z_"][.][a-z_"]'      -- a reference may convert it
     ORDER BY t.name NULLS FIRST, length(a.attname) LIMIT 1;

    -- the plain columns of the entity, each with its text; that is in lower case if the column ignores case
    SELECT string_agg(format(CASE WHEN a.atttypid IN ('text'::regtype, 'varchar'::regtype) AND c.collisdeterministic
                                  THEN '%L, event.%I' ELSE '%L, lower(event.%I::text COLLATE "C")' END,
                             quote_ident(a.attname), a.attname), ', ') INTO texts
      FROM pg_attribute a LEFT JOIN pg_collation c ON c.oid = a.attcollation
     WHERE a.attrelid = s.relation AND quote_ident(a.attname) = ANY (string_to_array(l.entity, ', '));

    IF risk_alert_internal._references_call_users(s.stream_id) THEN
        RETURN;
    END IF;
    SELECT format(
        'SELECT jsonb_build_object(''rows'', count(*), '
        '  ''filtered'', count(*) FILTER (WHERE l.passes IS NOT TRUE), ''negative'', count(*) FILTER (WHERE l.passes AND l.amount < 0), '
        '  ''counted'', count(*) FILTER (WHERE l.counts), ''column'', %4$L, '
        '  ''texts'', jsonb_agg(jsonb_build_object(%5$s)) FILTER (WHERE l.counts), '
        '  ''currencies'', array_agg(DISTINCT l.currency) FILTER (WHERE l.counts AND l.currency IS NOT NULL)) '
        'FROM (SELECT * FROM %2$s WHERE %1$I < ''infinity'' ORDER BY %1$I DESC LIMIT 1000) AS event, LATERAL %3$s AS l',
        s.event_time, risk_alert_internal._qualified(s.relation),
        risk_alert_internal._with_references(
            s, 'event', format('%s AS passes, %s AS amount, %s AS counts, (%s)::text AS currency', COALESCE(l.filter, 'true'),
                               COALESCE(l.amount, '1'), COALESCE(f.filter, 'true'), COALESCE(currency, 'NULL')), NULL), currency,
        texts), risk_alert_internal._replay_query(s, f) INTO survey, replay
      FROM risk_alert.feature f WHERE (f.stream_id, f.name::text) = (s.stream_id, limit_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._trial_query(text, text) IS 'internal: queries that count what a limit makes of the latest rows';

-- Refuses a new limit that would not do what it is meant for, whatever its status: nothing tries it again when it
-- is made active.  The hint runs the statement "first", if any, and creates the limit with these "changes".
CREATE FUNCTION risk_alert_internal._refuse_limit(l risk_alert.limits, message text, detail text, first text, changes jsonb, remark text)
    RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    arguments CONSTANT text := (
        SELECT string_agg(format(', %s => %L', a.name, v), '' ORDER BY a.n)
          FROM unnest('{entity,amount,within,maximum,since,zone,anchor,filter,refunds,warn_at,status}'::text[]) WITH ORDINALITY a (name, n),
               jsonb_extract_path_text(to_jsonb(l) || changes, a.name) v
         WHERE v IS NOT NULL AND (a.name, v) NOT IN (('status', 'active'), ('refunds', 'false')));
BEGIN
    RAISE invalid_object_definition USING MESSAGE = message, DETAIL = detail,
        HINT = concat(first || '; ', format('SELECT risk_alert.create_limit(%L, %L%s)', l.stream, l.name, arguments),
                      ' -- ' || remark);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_limit(risk_alert.limits, text, text, text, jsonb, text) IS
    'internal: raises an error about a new limit, with the call that creates a better one';

CREATE FUNCTION risk_alert_internal._try_limit(stream text, limit_name text, OUT passing bigint, OUT filtered bigint)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET standard_conforming_strings = on
    SET jit = off
AS $$
DECLARE
    queries CONSTANT record := risk_alert_internal._trial_query(stream, limit_name);
    found_rows CONSTANT jsonb := risk_alert_internal._query_within(queries.survey, 800);
    l risk_alert.limits;
    t record;
    part record;
BEGIN
    SELECT * INTO l FROM risk_alert.limits v WHERE (v.stream, v.name) = (_try_limit.stream, limit_name);
    PERFORM risk_alert_internal._refuse_limit(
                l, format('the default of column "%s" depends on the session''s time zone', s.event_time),
                'Payments from sessions in different zones would fall into different windows.',
                format('ALTER TABLE %s ALTER %I SET DEFAULT timezone(''UTC'', now())', s.table_name, s.event_time), '{}', NULL)
       FROM risk_alert.streams s
      WHERE s.stream = l.stream AND risk_alert_internal._has_local_default(risk_alert_internal._table_of(s.stream), s.event_time);
    SELECT * INTO t FROM jsonb_to_record(COALESCE(found_rows, '{}'))
        x (rows bigint, filtered bigint, negative bigint, counted bigint, "column" text, currencies text[]);
    IF t.rows IS NULL THEN
        RAISE NOTICE 'limit "%" could not be tried on the latest rows', limit_name
            USING DETAIL = 'That takes the right to read its tables, and on a large one an index on the event time.',
                  HINT = format('SELECT * FROM risk_alert.backtest(%L, now() - interval ''1 day'')', stream);
    END IF;

    -- A gate has no rows yet, and takes any currency that it is sent
    IF cardinality(t.currencies) > 1 OR t."column" IS NOT NULL AND risk_alert_internal._is_gate(risk_alert_internal._table_of(stream)) THEN
        PERFORM risk_alert_internal._refuse_limit(
            l, format('limit "%s" would add up several currencies', limit_name),
            format('Column %s has %s.', t."column", CASE WHEN cardinality(t.currencies) > 1 THEN left(array_to_string(t.currencies, ', '), 100)
                                                         ELSE 'the currency of each payment' END),
            NULL, jsonb_build_object('entity', concat_ws(', ', NULLIF(l.entity, ''), t."column")),
            'or convert the amount; if it is converted already, have alter_limit() take that column out again');
    END IF;
    IF (t.rows > 0) IS NOT TRUE THEN
        RETURN;
    END IF;
    IF t.negative > t.counted THEN
        PERFORM risk_alert_internal._refuse_limit(
            l, format('limit "%s" would leave out most rows', limit_name), 'Their amounts are negative, and count as refunds.',
            NULL, jsonb_build_object('amount', '-(' || l.amount || ')'),
            'if it limits money out; otherwise leave these rows out by its filter');
    END IF;
    FOR part IN
        SELECT e.key AS name, bool_or(e.value LIKE '%_@_%' AND e.value <> lower(e.value COLLATE "C")) AS has_capitals,
               bool_or(e.value <> '') AND count(*) FILTER (WHERE e.value IS NULL OR (e.value, e.key) = ('', l.entity)) > 1 AS has_blanks
          FROM jsonb_array_elements(NULLIF(found_rows -> 'texts', 'null')) r, jsonb_each_text(r) e GROUP BY 1
    LOOP
        CONTINUE WHEN (part.has_capitals OR part.has_blanks) IS NOT TRUE;
        PERFORM risk_alert_internal._refuse_limit(
            l, format('limit "%s" would not tell customers apart by column %s', limit_name, part.name),
            concat_ws(' ', CASE WHEN part.has_capitals THEN 'Each way to capitalize an e-mail address would get its own limit.' END,
                      CASE WHEN part.has_blanks THEN 'Rows with NULL would be refused, and empty texts would share one limit.' END),
            NULL, jsonb_strip_nulls(jsonb_build_object(
                'entity', CASE WHEN part.has_capitals THEN array_to_string(
                              array_replace(string_to_array(l.entity, ', '), part.name, format('lower(%s)', part.name)), ', ') END,
                'filter', CASE WHEN part.has_blanks THEN concat('(' || l.filter || ') AND ', part.name,
                                                                 CASE l.entity WHEN part.name THEN '::text > ''''' ELSE ' IS NOT NULL' END) END)),
            CASE WHEN part.has_blanks THEN 'the empty rows then need a limit by another column' END);
    END LOOP;
    passing := t.rows - t.filtered;
    filtered := t.filtered;
    RAISE NOTICE 'limit "%" counts % of the latest % rows, and leaves out %', limit_name, t.counted, t.rows, t.rows - t.counted
        USING DETAIL = COALESCE('It would have refused ' || risk_alert_internal._query_within(queries.replay, 1000)::text || '.',
                                'How many it would have refused could not be counted within a second.');
    IF passing = 0 THEN
        RAISE WARNING 'the filter of limit "%" matches none of these rows', limit_name
            USING HINT = 'Correct it with risk_alert.alter_limit().';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_limit(text, text) IS
    'internal: reports what a limit makes of the latest rows, and returns how many pass its filter and how many do not';
