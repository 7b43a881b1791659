-- check_limits(): verifies limits against the table with plain SQL.  And the warning about rules that only look like limits.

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
    key text := array_to_string(ARRAY(SELECT format('event.%I', k) FROM unnest(s.key) k), ', ');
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
        query := format(
            E'SELECT (%s)::text, event.%I::timestamptz, w.used, l.maximum\n  FROM %s AS event,\n       LATERAL %s AS l,\n'
            '       LATERAL (SELECT COALESCE(%s, 0)::numeric OFFSET 0) AS w (used)\n'
            ' WHERE event.%2$I::timestamptz >= $1 AND event.%2$I::timestamptz < $2 AND l.applies\n'
            '   AND (NOT l.complete OR (w.used > l.maximum) IS NOT FALSE)\n ORDER BY 2, 1',
            key, s.event_time, risk_alert_internal._qualified(s.relation),
            risk_alert_internal._with_references(
                s, 'event', format('(%s) AND (%s) IS NOT FALSE AND (%s) IS NOT FALSE AS applies, %s AS complete, (%s)::numeric AS maximum',
                                   l.filter, COALESCE(f.filter, 'true'), l.adds, l.complete, maximum), NULL),
            CASE WHEN f.since LIKE 'payment in %' THEN risk_alert_internal._with_references(s, 'event', f.value, NULL)
                 WHEN risk_alert_internal._is_joined(f) THEN risk_alert_internal._joined_feature(s, f, 'event')
                 ELSE format('(SELECT %s FROM %s WHERE %s AND %s)', risk_alert_internal._feature_value(s, f),
                             risk_alert_internal._qualified(s.relation), risk_alert_internal._entity_conditions(f),
                             risk_alert_internal._feature_conditions(s, f, true)) END);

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
