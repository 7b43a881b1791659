-- Checks of view protection: do references find the rows that active rules need?

CREATE FUNCTION risk_alert_internal._referenced_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT r.stream_id, 'reference', r.name::text, 'degraded', 'error', 'a reference cannot be read',
               'Its table no longer exists.', risk_alert_internal._repoint_call(r)
          FROM risk_alert_internal._lost_references() r ORDER BY r.reference_id;

    RETURN QUERY
        SELECT s.stream_id, 'table_name', r.name::text, 'degraded', 'error',
               'another table has taken the name of a referenced table',
               format('The reference reads %s, not %s.', risk_alert_internal._qualified(r.relation), t.name),
               format('SELECT risk_alert.alter_reference(%L, %L, table_name => %L) -- or, if the tables are unrelated: %s',
                      s.name, quote_ident(r.name), t.name, risk_alert_internal._accept_call(s.name, 'table_name', r.name))
          FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id)
          JOIN risk_alert_internal._taken_names t ON (t.stream_id, t.relation) = (r.stream_id, r.relation)
         WHERE CASE WHEN t.successor <> r.relation THEN risk_alert_internal._reference_matters(r) END;

    RETURN QUERY
        SELECT s.stream_id, 'reference', r.name::text, 'degraded', 'error', 'changes of a referenced table are not reported',
               format('Trigger "risk_alert_reference" on table %s is missing or not always enabled.', t.fullname),
               CASE WHEN d.on_table <> r.relation
                    THEN format('ALTER TABLE %s ENABLE ALWAYS TRIGGER risk_alert_reference', t.fullname)
                    ELSE format('SELECT risk_alert.alter_stream(%L)', s.name) END
          FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id)
          LEFT JOIN risk_alert_internal._disabled_triggers d
                 ON d.relation = r.relation AND d.tgfoid = 'risk_alert.follow_reference()'::regprocedure
         CROSS JOIN LATERAL (SELECT risk_alert_internal._qualified(COALESCE(d.on_table, r.relation))) t (fullname)
         WHERE risk_alert_internal._table_exists(r.relation)
           AND (d.on_table IS NOT NULL OR NOT EXISTS (
                    SELECT FROM pg_trigger g WHERE g.tgrelid = r.relation AND g.tgname = 'risk_alert_reference' OFFSET 0));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._referenced_problems() IS
    'internal: referenced tables that were replaced or dropped, or whose trigger is disabled or gone';

-- Reports references that have stopped finding rows.  Many references rarely find one, such as a list of sanctions.
-- So a run of misses counts only if most lookups used to find a row, and if chance would give so long a run less
-- than once in a billion times.
CREATE FUNCTION risk_alert_internal._row_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    t record;
    used risk_alert.reference;
    description text;
BEGIN
    FOR t IN
        SELECT r AS reference, s.name AS stream, i.missing_at > clock_timestamp() - interval '1 hour' AS is_missing,
               ARRAY(SELECT a.attname
                       FROM risk_alert.input_stat n JOIN pg_attribute a ON (a.attrelid, a.attnum) = (r.relation, n.attnum)
                      WHERE (n.stream_id, n.reference_id) = (r.stream_id, r.reference_id) AND n.attnum > 0
                        AND n.missing_at > clock_timestamp() - interval '1 hour') AS null_columns,
               CASE WHEN k.had_rows AND risk_alert_internal._citus_kind(r.relation) IS NULL
                    THEN risk_alert_internal._has_rows(r.relation) ELSE true END AS has_rows,
               EXISTS (SELECT FROM risk_alert.input_stat n
                        WHERE (n.stream_id, n.reference_id, n.attnum) = (r.stream_id, r.reference_id, -2)
                          AND n.missing_at > clock_timestamp() - interval '1 minute') AS was_empty,
               i.hits >= GREATEST(i.misses, 5) AND i.misses_in_row >= 20 AND r.relation <> 'risk_alert.sanctioned_names'::regclass
                   AND i.misses_in_row * ln((i.misses + 1) / (i.hits + i.misses + 2)::float8) < ln(1e-9) AS has_stopped
          FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id)
          LEFT JOIN risk_alert.known_table k ON (k.stream_id, k.relation) = (r.stream_id, r.relation)
          LEFT JOIN risk_alert.input_stat i ON (i.stream_id, i.reference_id, i.attnum) = (r.stream_id, r.reference_id, 0)
         WHERE risk_alert_internal._table_exists(r.relation)
    LOOP
        used := t.reference;
        IF t.has_rows IS NULL THEN
            RETURN QUERY SELECT used.stream_id, 'missing_rows', used.name::text, NULL, NULL, NULL, NULL, NULL;
            CONTINUE;
        ELSIF NOT t.has_rows THEN
            description := 'a referenced table has become empty';
        ELSIF t.was_empty THEN
            description := 'events were scored while a referenced table was empty';
        ELSIF t.has_stopped THEN
            description := 'a reference no longer finds rows';
        ELSIF (CASE WHEN t.is_missing THEN risk_alert_internal._converts_amounts(used, NULL) END) THEN
            description := 'amounts are left out of a limit because a reference finds no row for them';
        ELSIF EXISTS (SELECT FROM unnest(t.null_columns) c WHERE risk_alert_internal._converts_amounts(used, c)) THEN
            description := 'amounts are left out of a limit because their rate is NULL';
        ELSE
            CONTINUE;
        END IF;
        RETURN QUERY
            SELECT used.stream_id, 'missing_rows', used.name::text, 'degraded', 'warning', description,
                   format('Table %s.', risk_alert_internal._qualified(used.relation)),
                   format('%s If this is intended: %s',
                          CASE WHEN t.has_rows AND t.was_empty
                               THEN format('Score these events again with risk_alert.rescan(%L), and empty and load the table in one '
                                           'transaction next time.', t.stream)
                               ELSE 'Add the missing rows or values, or correct the match with risk_alert.alter_reference().' END,
                          risk_alert_internal._accept_call(t.stream, 'missing_rows', used.name))
             WHERE risk_alert_internal._reference_matters(used);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._row_problems() IS 'internal: references that lack rows';

-- Do active rules give a default to every column of the reference that they read?  Then missing rows are normal, as for
-- a table of exceptions in COALESCE(raised.maximum, 1000).  A default of false does not count, since that is how a
-- block list is read.
CREATE FUNCTION risk_alert_internal._has_defaults(r risk_alert.reference) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    prefix CONSTANT text := quote_ident(r.name) || '.';
BEGIN
    RETURN COALESCE((
        SELECT bool_and((w.tokens[i - 1] LIKE 'COALESCE(%' AND w.tokens[i - 1] NOT LIKE '% false)') IS TRUE)
          FROM risk_alert_internal._needed_expressions(prefix) e, risk_alert_internal._expression_tokens(e.expression) w (tokens),
               generate_subscripts(w.tokens, 1) i
         WHERE e.of_stream = r.stream_id AND (e.kind, e.name) <> ('reference', quote_ident(r.name))
           AND starts_with(w.tokens[i], prefix)), false);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._has_defaults(risk_alert.reference) IS
    'internal: do active rules give a default to every column of the reference that they read?';

-- Reports references that have never found a row.  A wrong match looks like a block list without hits, and only a
-- person can tell them apart.  Name screening is exempt, since it rarely finds a row, and so is a table that has always
-- been empty.  The text has a hash of the match, so that accepting it covers no other match, and monitoring roles see
-- no literals.
CREATE FUNCTION risk_alert_internal._unmatched_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT r.stream_id, 'unmatched', r.name::text, 'degraded', 'warning', 'a reference has never found a row',
               format('Table %s, match %s.', risk_alert_internal._qualified(r.relation), to_hex(hashtext(r.match))),
               'Correct the match with risk_alert.alter_reference(). If matches are rare, as in a block list: '
               || risk_alert_internal._accept_call(s.name, 'unmatched', r.name)
          FROM risk_alert.input_stat i JOIN risk_alert.reference r USING (stream_id, reference_id)
          JOIN risk_alert.known_table k USING (stream_id, relation) JOIN risk_alert.stream s USING (stream_id)
         WHERE CASE WHEN i.attnum = 0 AND i.hits = 0 AND i.misses_in_row >= 100 AND k.had_rows
                         AND i.definition = hashtextextended(r.match, r.relation::oid::bigint)
                         AND risk_alert_internal._table_exists(r.relation) AND r.relation <> 'risk_alert.sanctioned_names'::regclass
                         AND NOT risk_alert_internal._calls(r.match, 'name_score', 'name_score_in_text', 'part_of_hit')
                    THEN risk_alert_internal._reference_matters(r) AND NOT risk_alert_internal._has_defaults(r) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._unmatched_problems() IS 'internal: references in use that have never found a row';

-- Reports tables with valid_from that lose former versions of their rows.  The table's trigger detects an UPDATE
-- that raises valid_from, and the worker finds rows that were deleted and inserted with a later one
-- (src/worker/protection/versions.c).  A unique key can show the problem before it happens: if the match names all
-- its columns, and it lacks valid_from, a new version can only replace the old one.
CREATE FUNCTION risk_alert_internal._history_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'valid_from', r.name::text, 'degraded', 'warning',
               CASE WHEN i.missing_at IS NULL THEN 'a table with valid_from can hold only one version of each row'
                    ELSE 'a table with valid_from has lost former versions of rows' END,
               format('When a row of %s is replaced by one with a later %I, earlier events lose it, and features leave them out.',
                      risk_alert_internal._qualified(r.relation), r.valid_from),
               format('SELECT risk_alert.alter_reference(%L, %L, valid_from => '''') -- or append new versions, with %I '
                      'in the unique key; or, if this is intended: %s', s.name, quote_ident(r.name), r.valid_from,
                      risk_alert_internal._accept_call(s.name, 'valid_from', r.name))
          FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id)
          LEFT JOIN risk_alert.input_stat i ON (i.stream_id, i.reference_id, i.attnum) = (r.stream_id, r.reference_id, -1)
                                           AND i.missing_at > clock_timestamp() - interval '1 hour'
         WHERE CASE WHEN r.valid_from IS NULL THEN false
                    WHEN i.missing_at IS NOT NULL THEN risk_alert_internal._reference_matters(r)
                    WHEN EXISTS (
                        SELECT FROM pg_index x
                         WHERE x.indrelid = r.relation AND x.indisunique AND x.indpred IS NULL AND x.indexprs IS NULL
                           AND NOT EXISTS (
                               SELECT FROM pg_attribute a
                                WHERE a.attrelid = x.indrelid AND a.attnum = ANY ((x.indkey::int2[])[0:x.indnkeyatts - 1])
                                  AND (a.attname = r.valid_from OR format('%I.%I', r.name, a.attname)
                                       <> ALL (risk_alert_internal._expression_tokens(r.match)))))
                    THEN EXISTS (SELECT FROM risk_alert_internal._reference_features(r)) END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._history_problems() IS
    'internal: references with valid_from whose table does not keep former versions';
