-- View protection: is each stream protected?  See doc/monitoring.md.
--
-- _checks() is the one list of checks.  The views, check_setup() and the alerts (alerts.sql) all read it.  A check is a
-- function that returns a _problem for each thing that is wrong, for all streams at once.  It runs every second, so:
--
--   * It reads only the catalog, the configuration and statistics, never anything that grows with history.
--   * It finds tables in the catalog by index, since there may be thousands of partitions.
--   * It writes nothing, and does not wait for a user's table.  If it cannot tell, it returns a row whose state is NULL,
--     and what the last round recorded under that name remains valid.
--   * Its texts have no times or counts, since a round writes them whenever they change.
--   * It shows values, conditions and error messages only if _sees_values(relation, reader).  For alerts, the reader is
--     NULL.
--
-- check_setup() passes "thorough".  A check may then take longer and show counts, and also reports what is too slight to
-- be a cause.  Such a row may have no stream.  The checks in ../checks/ run only then.

-- Runs all checks.  Causes are listed before their effects, since the view and check_setup() show the first of the
-- worst problems.
CREATE FUNCTION risk_alert_internal._checks(reader name, thorough bool) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
BEGIN
    IF thorough THEN
        RETURN QUERY
            SELECT NULL::int, f.name, f.object, 'off', f.level, f.description, f.detail, f.remediation
              FROM (SELECT * FROM risk_alert_internal._check_server(reader)
                    UNION ALL SELECT * FROM risk_alert_internal._check_files()
                    UNION ALL SELECT * FROM risk_alert_internal._check_cluster()
                    UNION ALL SELECT * FROM risk_alert_internal._check_parts()) f;

        -- _check_server() has reported this, and the other checks would fail
        IF (SELECT e.extversion FROM pg_extension e WHERE e.extname = 'risk_alert')
           <> risk_alert_internal._library_version() THEN
            RETURN;
        END IF;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._table_problems(thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._capture_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._screen_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._inheritance_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._feed_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._worker_problems(reader, thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._stale_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._node_problems(reader);
    RETURN QUERY SELECT * FROM risk_alert_internal._unpublished_problems(thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._owner_problems(reader, thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._held_problems(reader);
    RETURN QUERY SELECT * FROM risk_alert_internal._referenced_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._column_problems(reader);
    RETURN QUERY SELECT * FROM risk_alert_internal._unusable_problems(reader, thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._no_rule_problems(thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._limit_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._suspended_problems(reader, thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._failure_problems(reader, thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._stall_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._skip_problems(reader, thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._row_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._list_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._sanctions_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._sanctions_rule_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._unmatched_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._history_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._challenge_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._local_time_problems();
    RETURN QUERY SELECT * FROM risk_alert_internal._wait_problems(reader);
    RETURN QUERY SELECT * FROM risk_alert_internal._delivery_problems(thorough);
    RETURN QUERY SELECT * FROM risk_alert_internal._outcome_problems(reader);
    RETURN QUERY SELECT * FROM risk_alert_internal._refusal_problems();
    IF thorough THEN
        RETURN QUERY
            SELECT NULL::int, f.name, f.object, 'degraded', f.level, f.description, f.detail, f.remediation
              FROM (SELECT * FROM risk_alert_internal._check_streams(reader)
                    UNION ALL SELECT * FROM risk_alert_internal._check_scale()
                    UNION ALL SELECT * FROM risk_alert_internal._check_citus()
                    UNION ALL SELECT * FROM risk_alert_internal._check_citus_nodes()
                    UNION ALL SELECT * FROM risk_alert_internal._check_lists(reader)
                    UNION ALL SELECT * FROM risk_alert_internal._check_elsewhere()) f;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._checks(name, bool) IS 'internal: runs all checks';

CREATE FUNCTION risk_alert_internal._cause(description text, object text, detail text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN description || COALESCE(' (' || NULLIF(object, '') || ')', '') || COALESCE(': ' || detail, '');
COMMENT ON FUNCTION risk_alert_internal._cause(text, text, text) IS 'internal: a problem as one text';

-- Returns the results of the checks, with who has accepted each.  It adds a problem for each stream whose active rules
-- read a source stream that is off, which depends on the other results and on what is accepted.  Two problems of a
-- source are not passed on: the worker, which each stream reports itself, and the lack of rules, which a source does
-- not need.
CREATE FUNCTION risk_alert_internal._problems(reader name, thorough bool DEFAULT false)
    RETURNS TABLE (stream_id int, name text, object text, state text, level text, description text, detail text,
                   remedy text, since timestamptz, accepted_by name)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
BEGIN
    RETURN QUERY
        WITH checked AS MATERIALIZED (
            SELECT * FROM risk_alert_internal._checks(reader, thorough) WITH ORDINALITY c
        ), present AS (
            SELECT * FROM checked c WHERE c.state IS NOT NULL
             UNION ALL
            SELECT l.stream_id, l.name, NULLIF(l.object, ''), l.state, l.level, l.description, l.detail, l.remedy,
                   c.ordinality
              FROM checked c
              JOIN risk_alert.lapse l ON (l.stream_id, l.name, l.object) = (c.stream_id, c.name, COALESCE(c.object, l.object))
             WHERE c.state IS NULL AND l.over_at IS NULL
               AND NOT EXISTS (SELECT FROM checked o
                                WHERE (o.stream_id, o.name, COALESCE(o.object, '')) = (l.stream_id, l.name, l.object)
                                  AND o.state IS NOT NULL)
        ), own AS (
            SELECT p.*, a.accepted_by
              FROM present p
              LEFT JOIN risk_alert.accepted_cause a
                     ON (a.stream_id, a.name, a.object) = (p.stream_id, p.name, COALESCE(p.object, ''))
                    AND a.cause = risk_alert_internal._cause(p.description, p.object, p.detail)
        ), inherited AS (
            SELECT DISTINCT ON (f.stream_id, s.name)
                   f.stream_id, 'source', s.name, 'degraded', 'error', 'a source of features is off',
                   format('There, %s.', o.description),
                   format('SELECT cause, remedy FROM risk_alert.protection WHERE stream = %L', s.name), o.ordinality, NULL::name
              FROM own o JOIN risk_alert.stream s USING (stream_id) JOIN risk_alert.feature f ON f.source_id = s.stream_id
             WHERE CASE WHEN o.state = 'off' AND o.accepted_by IS NULL AND o.name NOT IN ('worker', 'rules')
                             AND f.stream_id <> o.stream_id
                        THEN risk_alert_internal._rules_read(f.stream_id, f.name) END
             ORDER BY f.stream_id, s.name, o.ordinality
        )
        SELECT p.stream_id, p.name, p.object, p.state, p.level, p.description, p.detail, p.remedy,
               COALESCE(l.since, statement_timestamp()), p.accepted_by
          FROM (TABLE own UNION ALL TABLE inherited) p
          LEFT JOIN risk_alert.lapse l ON (l.stream_id, l.name, l.object) = (p.stream_id, p.name, COALESCE(p.object, ''))
         ORDER BY p.state = 'off' DESC, p.ordinality;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._problems(name, bool) IS 'internal: the present problems of all streams, worst first';

-- Returns the rows of view "protection".  A table with our triggers but no stream appears under its own name.  It
-- raises no alert, since alerts belong to streams.
CREATE FUNCTION risk_alert_internal._protection(ticket bigint)
    RETURNS TABLE (stream text, name text, object text, state text, cause text, since timestamptz, remedy text,
                   accepted_by name, rank bigint)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    reader name := pg_get_userbyid(risk_alert_internal._caller(ticket));
BEGIN
    RETURN QUERY
        SELECT s.name, p.name, p.object, p.state, risk_alert_internal._cause(p.description, p.object, p.detail),
               p.since, p.remedy, p.accepted_by, p.ordinality
          FROM risk_alert_internal._problems(reader) WITH ORDINALITY p JOIN risk_alert.stream s USING (stream_id);
    RETURN QUERY
        SELECT DISTINCT t.table_name, 'trigger', NULL, 'off', 'the table has triggers of risk_alert, but is not watched',
               statement_timestamp(),
               'Call watch() and import_rules() for it, or drop the triggers that check_setup() lists.', NULL::name, 0::bigint
          FROM risk_alert_internal._triggers_without_stream() t
         WHERE t.screens OR t.trigger_name = 'risk_alert_truncate';     -- unwatch() drops these, but may leave others
END
$$;
COMMENT ON FUNCTION risk_alert_internal._protection(bigint) IS 'internal: see view protection_causes';

CREATE VIEW risk_alert.protection_causes AS
    SELECT p.stream, p.name, p.object, p.state, p.cause, p.since, p.remedy, p.accepted_by
      FROM risk_alert_internal._protection(risk_alert_internal._ticket()) p
     ORDER BY p.stream, p.rank;
COMMENT ON VIEW risk_alert.protection_causes IS 'all reasons why streams are not fully protected, worst first';
COMMENT ON COLUMN risk_alert.protection_causes.stream IS 'name of the stream, or of a table that has triggers but no stream';
COMMENT ON COLUMN risk_alert.protection_causes.name IS 'kind of the cause, and name of its finding in check_setup()';
COMMENT ON COLUMN risk_alert.protection_causes.object IS
    'rule, feature, reference, list, column, table or source concerned; NULL for the stream';
COMMENT ON COLUMN risk_alert.protection_causes.state IS 'state that it puts the stream in: degraded or off';
COMMENT ON COLUMN risk_alert.protection_causes.cause IS 'what is wrong; monitoring roles see only the SQLSTATE of an error';
COMMENT ON COLUMN risk_alert.protection_causes.since IS 'when it was first seen';
COMMENT ON COLUMN risk_alert.protection_causes.remedy IS 'what to do, if possible as a statement';
COMMENT ON COLUMN risk_alert.protection_causes.accepted_by IS
    'role that has accepted it with accept_cause(), so that it does not count; otherwise NULL';

CREATE VIEW risk_alert.protection AS
    SELECT COALESCE(s.name, w.stream) AS stream, COALESCE(w.state, 'protecting') AS state, w.cause, w.since, w.remedy
      FROM risk_alert.stream s
      FULL JOIN (SELECT DISTINCT ON (p.stream) p.stream, p.state, p.remedy,
                        p.cause || COALESCE(' (and ' || NULLIF(pg_catalog.count(*) OVER stream - 1, 0) || ' more)', '') AS cause,
                        pg_catalog.min(p.since) OVER stream AS since
                   FROM risk_alert_internal._protection(risk_alert_internal._ticket()) p
                  WHERE p.accepted_by IS NULL
                 WINDOW stream AS (PARTITION BY p.stream)
                  ORDER BY p.stream, p.rank) w ON w.stream = s.name;
COMMENT ON VIEW risk_alert.protection IS 'whether each stream is protected, and if not, why';
COMMENT ON COLUMN risk_alert.protection.stream IS 'name of the stream, or of a table that has triggers but no stream';
COMMENT ON COLUMN risk_alert.protection.state IS
    'protecting; degraded (some rules or rows are affected); or off (rows are not scored, or not screened)';
COMMENT ON COLUMN risk_alert.protection.cause IS
    'the worst reason, see protection_causes for all; NULL while the stream is protecting';
COMMENT ON COLUMN risk_alert.protection.since IS 'when the oldest reason was first seen; NULL while the stream is protecting';
COMMENT ON COLUMN risk_alert.protection.remedy IS 'what to do about the cause, if possible as a statement';

CREATE FUNCTION risk_alert_internal._accept_cause(stream_name text, wanted text, of_object text, accepted bool,
                                                  ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    acceptable CONSTANT text[] :=
        '{column_name,damaged_refusal,empty_list,empty_sanctions,feed_dropped,feed_filter,feed_gap,feed_label,feed_partition,feed_rows,'
        'feed_screen,feed_time,feed_unchecked,'
        'hidden_challenge,hidden_sanctions,inheritance,large_reads,late_rows,local_time,lost_key,missed_rows,missing_rows,'
        'negative_amounts,null_input,override,partial_sanctions,refuses_all,rules,skipped,subscription,table_name,uncounted,'
        'unmatched,unpublished,unpublished_list,valid_from,wait}';
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name,accepted', stream_name, wanted, accepted::text);
    s := risk_alert_internal._find_stream(stream_name);
    IF wanted <> ALL (acceptable) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('cause "%s" cannot be accepted', wanted),
            DETAIL = format('Only these causes can be intended: %s.', array_to_string(acceptable, ', ')),
            HINT = format('SELECT name, object, remedy FROM risk_alert.protection_causes WHERE stream = %L', s.name);
    END IF;
    PERFORM risk_alert_internal._audit_setting(format('exception from the protection of %s for %s', s.name, concat_ws(' of ', wanted, of_object)),
                                               CASE WHEN accepted THEN 'accepted as intended' END);
    IF NOT accepted THEN
        DELETE FROM risk_alert.accepted_cause a
         WHERE (a.stream_id, a.name, a.object) = (s.stream_id, wanted, COALESCE(of_object, ''));
        RETURN;
    END IF;
    INSERT INTO risk_alert.accepted_cause
        SELECT s.stream_id, wanted, COALESCE(of_object, ''),
               risk_alert_internal._cause(p.description, p.object, p.detail), pg_get_userbyid(caller)
          FROM risk_alert_internal._problems(NULL) p
         WHERE p.stream_id = s.stream_id AND p.name = wanted AND p.object IS NOT DISTINCT FROM of_object LIMIT 1
        ON CONFLICT (stream_id, name, object) DO UPDATE SET cause = excluded.cause, accepted_by = excluded.accepted_by;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('stream "%s" has no cause "%s"%s', s.name, wanted, ' for "' || of_object || '"'),
            HINT = format('SELECT name, object FROM risk_alert.protection_causes WHERE stream = %L', s.name);
    ELSIF wanted = 'missed_rows' THEN
        -- delete the gap rather than keep an acceptance, so that the next gap is reported again
        DELETE FROM risk_alert.accepted_cause a WHERE (a.stream_id, a.name) = (s.stream_id, wanted);
        PERFORM risk_alert_internal._close_gap(s.stream_id, NULL);
    ELSIF wanted IN ('feed_dropped', 'feed_gap') THEN
        -- reset the record of the interruption rather than keep an acceptance, so that the next one is reported
        -- again
        DELETE FROM risk_alert.accepted_cause a WHERE (a.stream_id, a.name) = (s.stream_id, wanted);
        UPDATE risk_alert.known_table k
           SET subscriptions = risk_alert_internal._count_subscriptions(k.relation), dropped_at = NULL, gap = NULL,
               fed_by = (risk_alert_internal._subscriptions_of(k.relation)).subids
         WHERE k.stream_id = s.stream_id AND risk_alert_internal._qualified(k.relation) = of_object;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._accept_cause(text, text, text, bool, bigint) IS 'internal: see accept_cause()';

CREATE FUNCTION risk_alert.accept_cause(stream text, name text, object text DEFAULT NULL, accepted bool DEFAULT true)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._accept_cause(stream, name, object, accepted, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.accept_cause(text, text, text, bool) IS
    'declares that a row of protection_causes is intended, so that it no longer counts in the view protection; '
    '`accepted => false` takes that back';
REVOKE ALL ON FUNCTION risk_alert.accept_cause(text, text, text, bool) FROM PUBLIC;
