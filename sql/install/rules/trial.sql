-- Tries the statements of a proposal: runs them, records the rule set and the screens that result, and rolls them back.
--
-- Whatever else the statements change would be lost, so it is refused.  PostgreSQL's counters of the rows that the
-- transaction has written show such changes.

-- Returns a summary of what this transaction has written outside the rule set, to be compared before and after a trial.
-- Concurrent changes do not affect it.  The catalogs of triggers, dependencies and tables are left out, since changes
-- of rules write them too; new tables and columns still show in pg_attribute.
CREATE FUNCTION risk_alert_internal._outside_state(s risk_alert.stream) RETURNS jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.override_table_visibility = off
AS $$
    SELECT jsonb_object_agg(u.what, u.state)
      FROM (SELECT CASE WHEN starts_with(c.relname, 'list') AND n.nspname = 'risk_alert' THEN 'lists'
                        WHEN c.relname = 'alarm' AND n.nspname = 'risk_alert' THEN 'alarms'
                        WHEN n.nspname = 'pg_catalog' THEN 'objects of the database'
                        ELSE format('table %I.%I', n.nspname, c.relname) END,
                   sum(pg_stat_get_xact_tuples_inserted(c.oid) + pg_stat_get_xact_tuples_updated(c.oid)
                       + pg_stat_get_xact_tuples_deleted(c.oid))::text
              FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
             WHERE c.relkind = 'r' AND c.relpersistence <> 't'
               AND CASE n.nspname
                   WHEN 'pg_catalog' THEN c.relname IN ('pg_proc', 'pg_authid', 'pg_auth_members', 'pg_policy')
                                          OR c.relname = 'pg_attribute' AND pg_my_temp_schema() = 0
                   WHEN 'risk_alert' THEN c.relname IN ('list', 'list_entry', 'list_grant', 'alarm', 'alert', 'alert_change',
                                                        'alert_deadline', 'snooze', 'proposal', 'erasure')
                   ELSE true END
             GROUP BY 1
            UNION ALL
            SELECT 'other streams', count(*)::text FROM risk_alert.rule_set r
             WHERE r.xid = pg_current_xact_id() AND r.stream_id <> s.stream_id HAVING count(*) > 0
            UNION ALL
            SELECT DISTINCT format('the triggers or columns of table %s', l.relation::regclass), 'locked' FROM pg_locks l
             WHERE l.pid = pg_backend_pid() AND l.mode IN ('ShareRowExclusiveLock', 'AccessExclusiveLock')
               AND l.relation IN (SELECT t.relation FROM risk_alert.stream t WHERE t.stream_id <> s.stream_id
                                  EXCEPT SELECT r.relation FROM risk_alert.reference r WHERE r.stream_id = s.stream_id)
            UNION ALL
            SELECT 'the columns that are set later',
                   concat((SELECT o.set_later FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id))
            UNION ALL
            SELECT 'what is published of the stream', format('epoch %s', s.epoch)) u (what, state)
     WHERE u.state <> '0'
$$;
COMMENT ON FUNCTION risk_alert_internal._outside_state(risk_alert.stream) IS
    'internal: fingerprints of what a proposal for a stream cannot change, by their descriptions';

CREATE FUNCTION risk_alert_internal._run_literal_calls(change text, analyst oid, search_path text) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_run_literal_calls';
COMMENT ON FUNCTION risk_alert_internal._run_literal_calls(text, oid, text) IS
    'internal: calls configuration functions with literal arguments in the name of an analyst';

CREATE FUNCTION risk_alert_internal._check_proposed_statements(change text) RETURNS void
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_check_proposed_statements';
COMMENT ON FUNCTION risk_alert_internal._check_proposed_statements(text) IS
    'internal: refuses commands that a proposal cannot hold, such as TRUNCATE and GRANT';

-- Returns the state before a trial.  It locks the stream, so that others cannot change the rule set until the trial
-- is rolled back.
CREATE FUNCTION risk_alert_internal._begin_trial(stream_name text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
    base jsonb := risk_alert_internal._definition(s.stream_id);
BEGIN
    RETURN jsonb_build_object('base', base, 'definition', base, 'outside', risk_alert_internal._outside_state(s));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._begin_trial(text) IS 'internal: the state before statements are tried';

CREATE FUNCTION risk_alert_internal._end_trial(stream_name text, before jsonb) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    changed text;
BEGIN
    SELECT string_agg(a.key, ', ' ORDER BY a.key) INTO changed FROM jsonb_each(risk_alert_internal._outside_state(s)) a
     WHERE a.value IS DISTINCT FROM before -> 'outside' -> a.key;
    IF changed IS NOT NULL THEN
        RAISE feature_not_supported USING
            MESSAGE = format('a proposal can change only the rule set and the screen of stream "%s"', stream_name),
            DETAIL = format('The statements also change %s.', changed),
            HINT = 'Run those statements by themselves first, or put them into a proposal for their own stream.';
    END IF;
    RETURN jsonb_build_object(
        'base', before -> 'base', 'screens', risk_alert_internal._screen_list(s),
        'definition', risk_alert_internal._with_files(s.stream_id, risk_alert_internal._definition(s.stream_id))
                      || jsonb_build_object('origin', risk_alert_internal._origin(s)));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._end_trial(text, jsonb) IS
    'internal: the base, definition and screens after statements were tried; refuses changes of anything else';

CREATE FUNCTION risk_alert_internal._try_literal_calls(stream_name text, change text, path text, analyst regrole) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    result jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,change', stream_name, change);
    result := risk_alert_internal._begin_trial(stream_name);
    PERFORM risk_alert_internal._run_literal_calls(change, analyst, path);
    result := risk_alert_internal._end_trial(stream_name, result);
    RAISE EXCEPTION USING ERRCODE = 'RA002', MESSAGE = 'the statements are tried, and rolled back';
EXCEPTION WHEN SQLSTATE 'RA002' THEN
    RETURN result;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_literal_calls(text, text, text, regrole) IS
    'internal: the result of _end_trial() for an analyst''s statements';

CREATE FUNCTION risk_alert_internal._try_for_analyst(stream_name text, change text, path text, ticket bigint) RETURNS jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._try_literal_calls(stream_name, change, path, risk_alert_internal._caller(ticket))
$$;
COMMENT ON FUNCTION risk_alert_internal._try_for_analyst(text, text, text, bigint) IS
    'internal: _try_statements() for a role that may not change rules';

-- Runs the statements of a proposal, and returns their result after rolling them back.  An administrator's statements
-- run unrestricted, as if typed.  The rollback also restores the search_path.
CREATE FUNCTION risk_alert_internal._try_statements(stream text, change text, path text) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    result jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,change', stream, change);
    IF NOT has_function_privilege('risk_alert.drop_rule(text, text)', 'EXECUTE') THEN
        RETURN risk_alert_internal._try_for_analyst(stream, change, path, risk_alert_internal._ticket());
    END IF;
    PERFORM risk_alert_internal._check_proposed_statements(change);
    BEGIN
        result := risk_alert_internal._begin_trial(stream);
        PERFORM set_config('search_path', path, true);
        EXECUTE change;
        result := risk_alert_internal._end_trial(stream, result);
        RAISE EXCEPTION USING ERRCODE = 'RA002', MESSAGE = 'the statements are tried, and rolled back';
    EXCEPTION WHEN SQLSTATE 'RA002' THEN
        RETURN result;
    END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_statements(text, text, text) IS
    'internal: the result of _end_trial() for these statements';

CREATE FUNCTION risk_alert_internal._changed_rule_set(INOUT stream text, change text, path text, OUT definition jsonb)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    definition := (risk_alert_internal._try_statements(stream, change, path) -> 'definition') - 'files';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._changed_rule_set(text, text, text) IS 'internal: see backtest_changes()';
