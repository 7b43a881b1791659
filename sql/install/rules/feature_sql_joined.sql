-- feature_sql() for features that read more than their stream's own columns: those with a source,
-- "last", hops(), a computed entity or a reference.

CREATE FUNCTION risk_alert_internal._is_joined(f risk_alert.feature) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT num_nonnulls(f.source_id, f.last, f.entity_sql, f.lookup_sql) > 0 OR f.entity = '{}'
           OR f.function ~ '^(lag|hops)_'
           OR EXISTS (SELECT FROM risk_alert.reference r WHERE risk_alert_internal._feature_uses_reference(f, r))
$$;
COMMENT ON FUNCTION risk_alert_internal._is_joined(risk_alert.feature) IS
    'internal: does the feature need more than a plain subquery over its stream''s table?';

-- Returns SQL for a time column, converted so that it can be compared with the event time of stream s in any
-- session time zone.
CREATE FUNCTION risk_alert_internal._comparable_time(relation regclass, alias text, col name, s risk_alert.stream)
    RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(CASE WHEN (a.atttypid = 'timestamptz'::regtype) = (e.atttypid = 'timestamptz'::regtype) THEN '%s.%I'
                       WHEN a.atttypid = 'date'::regtype THEN '(%s.%I::timestamp AT TIME ZONE ''UTC'')'
                       ELSE '(%s.%I AT TIME ZONE ''UTC'')' END, alias, col)
      FROM pg_attribute a, pg_attribute e
     WHERE a.attrelid = relation AND a.attname = col AND e.attrelid = s.relation AND e.attname = s.event_time
$$;
COMMENT ON FUNCTION risk_alert_internal._comparable_time(regclass, text, name, risk_alert.stream) IS
    'internal: SQL for a time column that is compared with a stream''s event time';

-- Returns a subquery that computes "items" for the row called "alias", joining the references that they need.  The
-- row's columns are in the innermost FROM, so that those of references do not make them ambiguous.  "more" has
-- further columns, which hide those of the row with the same name.
CREATE FUNCTION risk_alert_internal._with_references(s risk_alert.stream, alias text, items text, more text)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    query text := format(CASE WHEN more IS NULL THEN '(SELECT %s FROM (SELECT %s.*) AS this)'
                              ELSE '(SELECT "items".* FROM (SELECT %2$s.*) AS this,'
                                   ' LATERAL (SELECT %1$s FROM (SELECT %3$s) AS "more") AS "items")' END,
                         items, alias, more);
    needed text[] := ARRAY[items];
    joins text;
    r risk_alert.reference;
BEGIN
    FOR r IN SELECT * FROM risk_alert.reference t WHERE t.stream_id = s.stream_id ORDER BY t.reference_id DESC LOOP
        CONTINUE WHEN NOT risk_alert_internal._mentions_reference(r.name, VARIADIC needed);
        needed := needed || r.match || r.order_by;
        joins := concat(format(
            E'\n  LEFT JOIN LATERAL (SELECT %1$I.* FROM %2$s AS %1$I, (SELECT %3$s.*) AS event'
            '\n                      WHERE %4$s ORDER BY %5$s LIMIT 1) AS %1$I ON true',
            r.name, concat((SELECT 'ONLY ' FROM pg_class c WHERE c.oid = r.relation AND c.relkind = 'r'),
                           risk_alert_internal._qualified(r.relation)), alias,
            concat('(' || r.match || ')',
                   ' AND ' || risk_alert_internal._comparable_time(r.relation, quote_ident(r.name), r.valid_from, s)
                   || format(' <= event.%I', s.event_time)),
            concat_ws(', ', r.order_by, quote_ident(r.name) || '.' || quote_ident(r.valid_from) || ' DESC', (
                SELECT string_agg(format('%I.%I', r.name, k.name), ', ' ORDER BY k.n)
                  FROM pg_index i, unnest(risk_alert_internal._index_columns(i.indexrelid)) WITH ORDINALITY k (name, n)
                 WHERE i.indrelid = r.relation AND i.indisprimary), format('%I.ctid', r.name))), joins);
    END LOOP;
    RETURN COALESCE('(SELECT "items".* FROM (SELECT) AS "one row"' || joins
                    || E'\n CROSS JOIN LATERAL ' || query || ' AS "items")', query);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_references(risk_alert.stream, text, text, text) IS
    'internal: a subquery that evaluates expressions for one row and its references';

-- Returns a feature with hops() as a subquery for the row called "event".  Unlike the real feature, it has no limit
-- on the rows that it visits.
CREATE FUNCTION risk_alert_internal._hops_feature(s risk_alert.stream, f risk_alert.feature) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(
        E'(WITH RECURSIVE chain (account, at, hops) AS (\n'
        '  SELECT event.%1$I::%2$s, %3$s, 0\n'
        '  UNION\n'
        '  SELECT "row".%4$s::%2$s, "row".%5$I + interval ''0'', chain.hops + 1\n'
        '    FROM chain JOIN %7$s AS "row" ON "row".%8$I %9$s chain.account\n'
        '   WHERE "row".%5$I > chain.at AND "row".%5$I < event.%5$I AND chain.hops < %10$s%11$s)\n'
        ' SELECT min(hops) FROM chain WHERE account %9$s %6$s AND hops > 0)',
        f.lookup[1], account.type, b.since, c.arguments[1], s.event_time,
        c.arguments[2],
        risk_alert_internal._qualified(s.relation), f.entity[1],
        replace(account.equals, 'OPERATOR(pg_catalog.=)', '='), split_part(f.function, '_', 2),
        CASE WHEN counted.filter IS NOT NULL
             THEN E'\n     AND ' || risk_alert_internal._with_references(s, '"row"', counted.filter, NULL) END)
      FROM risk_alert_internal._without_drafts(f) counted, risk_alert_internal._window_bounds(s, f) b,
           risk_alert_internal._expression_terms(f.value) c,
           pg_attribute e,
           regexp_match(risk_alert_internal._equals(e.atttypid), '^(.*) CAST[(][$]1 AS (.*)[)]$') m (parts),
           LATERAL (SELECT m.parts[1], m.parts[2]) account (equals, type)
     WHERE e.attrelid = s.relation AND e.attname = f.entity[1] AND c.place = 1
$$;
COMMENT ON FUNCTION risk_alert_internal._hops_feature(risk_alert.stream, risk_alert.feature) IS
    'internal: a recursive subquery that computes a feature with hops() for one event';

-- The feature as a subquery, as of the time of the row called "event".  The lookup is that of the
-- row called "subject": the event, or for a second hop a row of another feature's window.
CREATE FUNCTION risk_alert_internal._joined_feature(s risk_alert.stream, f risk_alert.feature, subject text)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- check_limits() may have replaced the table of "s" with a copy that has the rows of all nodes
    source risk_alert.stream := COALESCE((SELECT t FROM risk_alert.stream t WHERE t.stream_id = f.source_id), s);
    alias text := CASE subject WHEN 'event' THEN '"row"' ELSE '"next row"' END;
    bounds record := risk_alert_internal._window_bounds(s, f);
    at text := risk_alert_internal._comparable_time(source.relation, alias, source.event_time, s);
    lookup text := COALESCE(f.lookup_sql, risk_alert_internal._column_list(f.lookup));
    own text := 'false';
    same text := 'true';
    rows text;
BEGIN
    f := risk_alert_internal._without_drafts(f);
    IF starts_with(f.function, 'hops_') THEN
        RETURN risk_alert_internal._hops_feature(s, f);
    END IF;
    IF f.source_id IS NULL THEN
        own := (SELECT string_agg(format('%s.%I = event.%2$I', alias, k), ' AND ') FROM unnest(s.key) k);
    END IF;
    IF lookup IS NOT NULL THEN
        same := format('(%s) = (SELECT * FROM lookup)',
                       COALESCE(f.entity_sql, risk_alert_internal._column_list(f.entity)));
    END IF;
    rows := format(
        E'WITH lookup AS %s,\nrows AS (\nSELECT x.*, %s AS own, row_number() OVER (ORDER BY %s) AS n'
        '\n  FROM %s AS %s,\n       LATERAL %s AS x\n WHERE x.same AND %s > %s AND %7$s <= %9$s)',
        risk_alert_internal._with_references(s, subject, lookup, NULL), own,
        -- the event comes last among the rows of its time
        (SELECT string_agg(alias || '.' || o.item || CASE WHEN o.n = 1 AND f.source_id IS NULL THEN ', ' || own ELSE '' END,
                           ', ' ORDER BY o.n)
           FROM unnest(risk_alert_internal._event_order(source, '')) WITH ORDINALITY o (item, n)),
        risk_alert_internal._qualified(source.relation), alias,
        risk_alert_internal._with_references(
            source, alias,
            -- compute the value only for rows that pass the filter, which may guard it, as qty > 0 guards amount /
            -- qty
            format('%s AS value, %s AS counts, %s AS restarts, %s AS same',
                   COALESCE('CASE WHEN ' || f.filter || ' THEN ' || f.value || ' END', f.value, '1'),
                   COALESCE(f.filter, 'true'),
                   COALESCE(risk_alert_internal._restart_condition(f.since), 'false'), same),
            (SELECT string_agg(format(E'\n%s AS %I', risk_alert_internal._joined_feature(s, g, alias), g.name), ',')
               FROM risk_alert.feature g WHERE risk_alert_internal._feature_uses_feature(f, g))),
        at, bounds.since, bounds.until);
    RETURN format(E'(%s\nSELECT %s\n  FROM (SELECT * FROM rows WHERE counts%s%s\n         ORDER BY n DESC%s) AS w%s)',
        rows,
        CASE WHEN f.function ~ '^(lag|first$)' THEN 'value'
             WHEN f.function = 'array_agg' THEN 'array_agg(value ORDER BY n DESC)'
             WHEN f.function = 'first_seen' THEN 'min(value)'
             WHEN f.function = 'count_same' THEN 'count(*)'
             WHEN f.function = 'is_new' THEN
                 format('CASE WHEN (SELECT bool_and(l IS NOT NULL) FROM lookup l) AND %s IS NOT NULL THEN count(*) = 0 END',
                        risk_alert_internal._with_references(s, subject, f.value, NULL))
             ELSE risk_alert_internal._aggregate(f.function, 'value') END,
        CASE WHEN f.function ~ '^(lag|is_new)' OR NOT f.include_current THEN ' AND NOT own' END,
        CASE WHEN f.since IS NOT NULL THEN ' AND n > ALL (SELECT n FROM rows WHERE restarts AND NOT own)' END,
        ' LIMIT ' || f.last,
        CASE WHEN f.function = 'first' THEN ' WHERE num_nulls(value) = 0 ORDER BY n LIMIT 1'
             WHEN f.function ~ '^lag'
             THEN format(' ORDER BY n DESC OFFSET %s LIMIT 1', COALESCE(substring(f.function, '[0-9]+')::int, 1) - 1)
             WHEN f.function IN ('count_same', 'is_new')
             THEN ' WHERE value = ' || risk_alert_internal._with_references(s, subject, f.value, NULL) END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._joined_feature(risk_alert.stream, risk_alert.feature, text) IS
    'internal: a subquery that computes a feature of any kind for one event';
