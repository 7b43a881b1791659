-- check_limits(): verifies limits against the table with plain SQL.  And the warning about rules that only look like limits.

-- Returns a query for the rows between the times $1 and $2 that exceed a limit.  It reads each row once.  A window's sum is the
-- entity's running total at the window's end minus that before its start; no frame of a window function could express months,
-- or periods that depend on the row.  NaN and infinities cannot be subtracted, so huge numbers stand in for them meanwhile.
CREATE FUNCTION risk_alert_internal._limit_query(s risk_alert.stream, f risk_alert.feature, l risk_alert_internal._limits, maximum text)
    RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    counted CONSTANT risk_alert.feature := risk_alert_internal._without_drafts(f);
    restarts CONSTANT text := risk_alert_internal._restart_condition(counted.since);
    applies CONSTANT text := format('(%s) AND (%s) IS NOT FALSE AND (%s) IS NOT FALSE', l.filter, COALESCE(f.filter, 'true'), l.adds);
    entity text := COALESCE(f.entity_sql, risk_alert_internal._column_list(f.entity), 'true');
    key CONSTANT text := (SELECT string_agg(format('event.%I', k), ', ') FROM unnest(s.key) k);
    parts text;         -- names for the parts of the entity
    narrowed text;      -- a condition by which an index can find the earlier rows of the checked entities
    source text;
    rows text;
BEGIN
    SELECT string_agg(p.part || CASE WHEN t.typname IN ('xid', 'cid', 'aclitem') THEN '::text' ELSE '' END, ', '),     -- these have no order
           string_agg('e' || p.n, ', '),
           '(' || string_agg('x.e' || p.n, ', ') FILTER (WHERE t.oid IS NOT NULL) || ') IN (SELECT '
               || string_agg('e' || p.n, ', ') FILTER (WHERE t.oid IS NOT NULL) || ' FROM checked) AND'
      INTO entity, parts, narrowed
      FROM risk_alert_internal._expression_terms('ROW(' || entity || ')') c, unnest(c.arguments) WITH ORDINALITY p (part, n)
      LEFT JOIN pg_attribute a ON (a.attrelid, quote_ident(a.attname)) = (s.relation, p.part)
      LEFT JOIN pg_type t ON t.oid = a.atttypid AND t.typnamespace = 'pg_catalog'::regnamespace     -- else = may be another type's
     WHERE c.place = 1;
    source := format('%s AS event, LATERAL %s AS x (%s)', risk_alert_internal._qualified(s.relation), risk_alert_internal._with_references(
        s, 'event', format('%s, %s AS applies, %s AS complete, (%s)::numeric AS maximum, %s AS counts, (%s)::numeric AS value, %s AS restarts',
                           entity, applies, l.complete, maximum, format('(%s) AND (%s)', l.filter, COALESCE(counted.filter, 'true')), COALESCE(f.value, '1'),
                           COALESCE(restarts, 'false')), NULL), parts);
    IF f.since LIKE 'payment in %' THEN
        RETURN format('SELECT (%s)::text, event.%I::timestamptz, COALESCE(x.value, 0), x.maximum FROM %s WHERE event.%2$I >= $1 AND event.%2$I < $2'
                      ' AND CASE WHEN x.applies THEN NOT x.complete OR (COALESCE(x.value, 0) > x.maximum) IS NOT FALSE END ORDER BY 2, 1',
                      key, s.event_time, source);
    END IF;

    -- "since" is NULL for a row that is not checked itself
    rows := format($sql$
        SELECT %1$s, event.%2$I::timestamptz AS at, (%3$s)::text AS key, ROW(%4$s) AS place, x.restarts,
               CASE WHEN x.counts AND num_nulls(%1$s) = 0 THEN CASE x.value WHEN 'Infinity' THEN 1e1000 WHEN '-Infinity' THEN -1e2000
                                                                            WHEN 'NaN' THEN 1e3000 ELSE x.value END END AS value,
               CASE WHEN event.%2$I >= $1 AND x.applies THEN LEAST((%5$s)::timestamptz, event.%2$I) END AS since,
               CASE WHEN event.%2$I >= $1 AND x.applies THEN x.complete END AS complete,
               CASE WHEN event.%2$I >= $1 AND x.applies THEN x.maximum END AS maximum
          FROM %6$s$sql$, regexp_replace(parts, '\me', 'x.e', 'g'), s.event_time, key,
        (SELECT string_agg('event.' || o, ', ') FROM unnest(risk_alert_internal._event_order(s, '')) o),
        (risk_alert_internal._window_bounds(s, f)).since, source);

    -- An entity's rows are numbered by "n".  "passed" of them lie before a row's window, and row "restart" is the last other
    -- one that restarts it.  If that is a later row of the same time, the row still counts in its own window.
    RETURN format($sql$
        WITH checked AS NOT MATERIALIZED (%1$s WHERE event.%2$I >= $1 AND event.%2$I < $2),
        rows AS (TABLE checked UNION ALL %1$s WHERE %3$s $1 > '-infinity' AND event.%2$I < $1 AND event.%2$I > (SELECT min(since) FROM checked)),
        numbered AS (
            SELECT *, row_number() OVER whole AS n, width_bucket(since, array_agg(at) OVER whole) AS passed
              FROM rows WINDOW whole AS (PARTITION BY %4$s ORDER BY %5$s ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)
        ), totals AS (
            SELECT *, sum(value) OVER peers AS total, sum(value) OVER sorted AS upto, %6$s AS restart
              FROM numbered WINDOW peers AS (PARTITION BY %4$s ORDER BY at), sorted AS (PARTITION BY %4$s ORDER BY %5$s)
        ), sums AS (
            SELECT *, COALESCE(total, 0) - COALESCE(nth_value(upto, NULLIF(GREATEST(passed, restart), 0)::int) OVER whole, 0)
                      + CASE WHEN restart > GREATEST(passed, n) THEN COALESCE(value, 0) ELSE 0 END AS used
              FROM totals WINDOW whole AS (PARTITION BY %4$s ORDER BY %5$s ROWS BETWEEN UNBOUNDED PRECEDING AND UNBOUNDED FOLLOWING)
        )
        SELECT key, at, u.used, maximum
          FROM sums, LATERAL (SELECT CASE WHEN abs(used) < 1e999 THEN used WHEN used BETWEEN 0 AND 1e1999 THEN 'Infinity'
                                          WHEN used < 0 AND mod(round(used, -1000), 1e2000) = 0 THEN '-Infinity' ELSE 'NaN' END) u (used)
         WHERE since IS NOT NULL AND (NOT complete OR (u.used > maximum) IS NOT FALSE) ORDER BY 2, 1$sql$,
        rows, s.event_time, narrowed, parts, CASE WHEN restarts IS NULL THEN 'at' ELSE 'at, place' END,
        CASE WHEN restarts IS NULL THEN '0' ELSE 'COALESCE(NULLIF(max(n) FILTER (WHERE restarts) OVER peers, n), max(n) FILTER (WHERE restarts)'
                                                 ' OVER (sorted ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING))' END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_query(risk_alert.stream, risk_alert.feature, risk_alert_internal._limits, text) IS
    'internal: a query for the rows that exceed a limit';

-- Builds the queries of check_limits(), which run with the caller's privileges.  So they must not call code that the
-- author of a limit could have written, unless the caller has no privilege that the author lacks.  Such code is
-- recognizable, since stored expressions qualify every name outside pg_catalog.
CREATE FUNCTION risk_alert_internal._limit_queries(stream_name text, copy regclass, ticket bigint) RETURNS TABLE (name text, query text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    l risk_alert_internal._limits;
    f risk_alert.feature;
    author text;
    maximum text;
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    s.relation := COALESCE(copy, s.relation);
    FOR l IN SELECT * FROM risk_alert_internal._limits t WHERE t.stream_id = s.stream_id AND t.status = 'active' ORDER BY t.name LOOP
        f := risk_alert_internal._find_feature(s, quote_ident(l.name));
        name := l.name;
        maximum := COALESCE((SELECT format('COALESCE(risk_alert.overridden_maximum(%L, %L, %I::timestamptz, %s), %s)',
                                           s.name, l.name, s.event_time, COALESCE(NULLIF(v.entity, ''), '''''::text'), l.maximum)
                               FROM risk_alert.limits v WHERE (v.stream, v.name) = (s.name, l.name) AND EXISTS (
                                   SELECT FROM risk_alert.party_action a WHERE (a.action, a.subject, a.stream) = ('limit', l.name, s.name))),
                            l.maximum);
        query := risk_alert_internal._limit_query(s, f, l, maximum);

        SELECT d.refobjid::regrole INTO author
          FROM pg_shdepend d JOIN pg_database b ON b.oid = d.dbid AND b.datname = current_database()
         WHERE d.classid = 'pg_proc'::regclass AND d.objid = 'risk_alert_internal._rules_run_as_this_role(int)'::regprocedure
           AND d.objsubid = s.stream_id AND NOT pg_has_role(d.refobjid, caller, 'MEMBER')
           AND d.refobjid IS DISTINCT FROM to_regrole('risk_alert_monitor')     -- see src/rules/ddl/roles.c
           AND EXISTS (SELECT FROM risk_alert_internal._expression_terms(query) t
                        WHERE t.kind IN ('call', 'cast', 'operator') AND t.qualifier <> 'risk_alert')
         LIMIT 1;
        IF FOUND THEN
            RAISE insufficient_privilege USING
                MESSAGE = format('cannot check limit "%s" as role %s', l.name, caller),
                DETAIL = format('It calls functions that role %s has chosen, and they would run with your privileges.', author),
                HINT = format('SET ROLE %s', author);
        END IF;
        RETURN NEXT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_queries(text, regclass, bigint) IS
    'internal: for each active limit, a query for the rows that exceed it between the times $1 and $2; it reads `copy` if that is given';

-- Copies the rows of the period, and of the windows before it, into a temporary table.  This is needed because Citus
-- cannot plan the queries of check_limits(), and plain nodes cannot join each other's rows.  The copy has the table's
-- name, which stored expressions may use.
CREATE FUNCTION risk_alert_internal._copy_for_limits(stream_name text, from_time timestamptz, to_time timestamptz) RETURNS regclass
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s CONSTANT risk_alert.streams := (SELECT v FROM risk_alert.streams v WHERE v.stream = stream_name);
    relation CONSTANT regclass := s.table_name;
    copy CONSTANT text := (SELECT format('pg_temp.%I', c.relname) FROM pg_class c WHERE c.oid = relation);
    -- copy a few days more on each side, since months and time zones can make a window longer than it seems
    query CONSTANT text := (
        SELECT format('SELECT * FROM %s t WHERE t.%I >= %L AND t.%2$I < %4$L', s.table_name, s.event_time,
                      COALESCE(CASE WHEN bool_or(f.since LIKE 'ever in %') IS NOT TRUE
                                    THEN from_time - max(f.within + COALESCE(f.delay, '0')) - interval '5 days' END, '-infinity'),
                      COALESCE(to_time + interval '1 day', 'infinity'))
          FROM risk_alert.limits l JOIN risk_alert.features f ON (f.stream, f.feature) = (l.stream, l.name) WHERE l.stream = s.stream);
    node text;
    indexed text;
BEGIN
    -- cast domains to their base types, since their constraints may call functions of the table's owner
    EXECUTE format('CREATE TABLE %s AS SELECT %s FROM (%s) t', copy, (
        SELECT string_agg(format('t.%I::%s', a.attname, format_type(risk_alert_internal._column_base_type(relation, a.attname), -1)), ', ')
          FROM pg_attribute a WHERE a.attrelid = relation AND a.attnum > 0 AND NOT a.attisdropped), query);
    FOREACH node IN ARRAY CASE WHEN risk_alert_internal._is_distributed(s.stream) THEN '{}' ELSE risk_alert_internal._other_nodes(true) END LOOP
        IF (SELECT n.hidden FROM risk_alert.on_node(node, 'SELECT pg_catalog.row_security_active($1::text)', ARRAY[s.table_name]) n (hidden bool)) THEN
            RAISE insufficient_privilege USING MESSAGE = format('row-level security restricts you on node "%s"', node);
        END IF;
        EXECUTE format('INSERT INTO %1$s SELECT r.* FROM risk_alert.on_node($1, $2) n (fields json), json_populate_record(NULL::%1$s, n.fields) r', copy)
            USING node, format('SELECT pg_catalog.to_json(q.*) FROM (%s) q', query);
    END LOOP;
    FOR indexed IN
        SELECT DISTINCT string_agg(quote_ident(a.attname), ', ' ORDER BY k.n)
          FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid JOIN pg_am m ON m.oid = c.relam AND m.amname = 'btree',
               unnest(i.indkey) WITH ORDINALITY k (attnum, n) JOIN pg_attribute a ON (a.attrelid, a.attnum) = (relation, k.attnum)
         WHERE i.indrelid = relation AND k.n <= i.indnkeyatts GROUP BY i.indexrelid
    LOOP
        EXECUTE format('CREATE INDEX ON %s (%s)', copy, indexed);
    END LOOP;
    EXECUTE format('ANALYZE %s', copy);
    RETURN copy;
EXCEPTION WHEN insufficient_privilege OR undefined_object OR read_only_sql_transaction OR duplicate_table THEN
    IF risk_alert_internal._is_distributed(s.stream) THEN
        RAISE USING ERRCODE = SQLSTATE, MESSAGE = format('cannot check the limits of distributed table %s: %s', s.table_name, SQLERRM),
            DETAIL = 'Its rows have to be copied into a temporary table.',
            HINT = 'Call it in a transaction that may write, as a role that may read all rows and create temporary tables.';
    END IF;
    PERFORM risk_alert_internal._warn_one_node('check_limits', s.stream, NULL,
                                               format('The rows of the other nodes could not be copied: %s.', SQLERRM));
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._copy_for_limits(text, timestamptz, timestamptz) IS
    'internal: a temporary table with the rows of all nodes that check_limits() needs';

CREATE FUNCTION risk_alert.check_limits(stream text, from_time timestamptz DEFAULT NULL, to_time timestamptz DEFAULT NULL)
    RETURNS TABLE (name text, event_key text, event_time timestamptz, used numeric, maximum numeric)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET standard_conforming_strings = on
    SET row_security = off
    SET jit = off
AS $$
DECLARE
    copy CONSTANT regclass := CASE WHEN risk_alert_internal._spans_nodes(stream) OR risk_alert_internal._is_distributed(stream)
                                   THEN risk_alert_internal._copy_for_limits(stream, from_time, to_time) END;
    l record;
BEGIN
    FOR l IN SELECT * FROM risk_alert_internal._limit_queries(stream, copy, risk_alert_internal._ticket()) LOOP
        RETURN QUERY EXECUTE format('SELECT %L::text, q.* FROM (%s) q', l.name, l.query)
            USING COALESCE(from_time, '-infinity'), COALESCE(to_time, 'infinity');
    END LOOP;
    IF copy IS NOT NULL THEN
        EXECUTE format('DROP TABLE %s', copy);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert.check_limits(text, timestamptz, timestamptz) IS
    'returns the stored rows of all nodes that an active limit would deny, computed from the table by plain SQL with the caller''s '
    'privileges. `from_time` and `to_time` restrict the event times. No row means that all limits hold';
REVOKE ALL ON FUNCTION risk_alert.check_limits(text, timestamptz, timestamptz) FROM PUBLIC;

-- Finds ordinary rules on a sum that look like limits, but that an approving rule with a higher priority can
-- override.
CREATE FUNCTION risk_alert_internal._lifted_rules(s risk_alert.stream, OUT lifting text, OUT lifted text)
    RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT a.name, string_agg(format('"%s"', d.name), ', ' ORDER BY d.name)
      FROM risk_alert.rule a JOIN risk_alert.rule d USING (stream_id)
     WHERE a.stream_id = s.stream_id AND a.status = 'active' AND a.decision = 'approve' AND a.wait IS NULL
       AND d.status = 'active' AND d.wait IS NULL
       AND a.priority > CASE WHEN d.decision = 'deny' THEN d.priority WHEN d.points >= s.deny_at THEN 0 END
       AND EXISTS (SELECT FROM risk_alert.feature f
                    WHERE f.stream_id = s.stream_id AND f.function = 'sum'
                      AND quote_ident(f.name)
                          = ANY (risk_alert_internal._expression_names(d.condition)))
     GROUP BY a.name ORDER BY a.name
$$;
COMMENT ON FUNCTION risk_alert_internal._lifted_rules(risk_alert.stream) IS
    'internal: the rules that approve, each with the denying rules on sums that it overrides';

CREATE FUNCTION risk_alert_internal._warn_of_lifting(s risk_alert.stream, rule_name text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    lifted text := (SELECT l.lifted FROM risk_alert_internal._lifted_rules(s) l WHERE l.lifting = rule_name);
BEGIN
    IF lifted IS NOT NULL THEN
        RAISE WARNING 'rule "%" lifts a rule on a sum', rule_name USING
            DETAIL = format('Rows that it approves pass whatever their amount, despite %s.', lifted),
            HINT = 'No rule lifts a limit that risk_alert.create_limit() has made.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_lifting(risk_alert.stream, text) IS
    'internal: warns if a new rule overrides a denying rule on a sum';
