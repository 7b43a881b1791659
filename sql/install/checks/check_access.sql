-- check_setup(): can a stream's table be read, and by whom?  Locks and row-level security.

-- Returns a table that the stream reads and another session has locked.  If there is none, it locks them all, since the
-- checks of features and rules open them, and would wait.
CREATE FUNCTION risk_alert_internal._locked_table(s risk_alert.stream) RETURNS regclass
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_ddl_propagation = off      -- or Citus would lock the table on all nodes
AS $$
DECLARE
    used regclass;
BEGIN
    FOR used IN
        WITH read AS (SELECT s.stream_id UNION SELECT f.source_id FROM risk_alert.feature f WHERE f.stream_id = s.stream_id)
        SELECT t.relation FROM (SELECT x.relation FROM risk_alert.stream x JOIN read USING (stream_id)
                                 UNION SELECT r.relation FROM risk_alert.reference r JOIN read USING (stream_id)) t
         WHERE (SELECT c.relkind IN ('r', 'p') FROM pg_class c WHERE c.oid = t.relation) ORDER BY t.relation <> s.relation
    LOOP
        EXECUTE format('LOCK TABLE ONLY %s IN ACCESS SHARE MODE NOWAIT', used);
    END LOOP;
    RETURN NULL;
EXCEPTION WHEN lock_not_available THEN
    RETURN used;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._locked_table(risk_alert.stream) IS 'internal: a locked table that a stream reads, or NULL';

CREATE FUNCTION risk_alert_internal._check_lock(s risk_alert.stream, st risk_alert.stat_streams) RETURNS risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    locked CONSTANT regclass := risk_alert_internal._locked_table(s);
    readable CONSTANT bool := locked IS NULL;
    fullname CONSTANT text := risk_alert_internal._qualified(COALESCE(locked, s.relation));
    b record;
BEGIN
    -- Go on if the worker reports a lock although we got ours, since the lock may be on one of the table's indexes
    IF readable AND st.state <> 'table locked' THEN
        RETURN NULL;
    END IF;
    SELECT * INTO b FROM risk_alert_internal._blockers(ARRAY(SELECT t.pid FROM risk_alert_internal._table_locks t WHERE t.relation = COALESCE(locked, s.relation)));
    IF readable AND b.detail IS NULL THEN
        RETURN NULL;
    END IF;
    RETURN ROW('table_lock', CASE WHEN st.queued > 0 THEN 'warning' ELSE 'info' END, s.name,
        CASE WHEN st.queued > 0 THEN 'events wait for a lock on the table' ELSE 'the table is locked, and was not checked' END,
        pg_catalog.concat_ws(' ', pg_catalog.format('Table %s; %s events wait.', fullname, st.queued), b.detail),
        b.remediation)::risk_alert_internal._finding;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_lock(risk_alert.stream, risk_alert.stat_streams) IS 'internal: who keeps a stream''s table locked, or NULL';

-- Checks the effects of row-level security.  It may have been enabled after watch(), so features and rules can
-- belong to roles that could not create them now.
CREATE FUNCTION risk_alert_internal._check_row_security(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    barred name[];      -- roles that may not see all rows
    visible text := 'Features count all rows. Members of risk_alert_admin and risk_alert_analyst '
                    'see them, and the reasons and features of alerts.';
BEGIN
    -- Which tables a trigger writes is unknown, so consider all tables of the same owner.  Bit 16 of tgtype means
    -- UPDATE.
    RETURN QUERY
        SELECT 'row_security', 'warning', s.name, 'policies may hide rows from the triggers that a verdict fires',
               format('Table %s has forced row-level security, and these triggers do not see the caller''s settings.', min(c.relname)),
               'Have the triggers set what the policies need from the row, with set_config().'
          FROM risk_alert.stream_option o, pg_class t JOIN pg_roles r ON r.oid = t.relowner JOIN pg_class c USING (relowner)
         WHERE o.stream_id = s.stream_id AND o.review_within IS NOT NULL AND t.oid = s.relation
           AND NOT (r.rolsuper OR r.rolbypassrls) AND c.relrowsecurity AND c.relforcerowsecurity AND c.oid <> t.oid
           AND (SELECT bool_and(p.prosrc !~* 'set_config|set local') FROM pg_trigger g JOIN pg_proc p ON p.oid = g.tgfoid
                 WHERE g.tgrelid = t.oid AND g.tgtype & 16 <> 0 AND NOT g.tgisinternal AND p.probin IS NULL)
        HAVING count(*) > 0;
    IF NOT (SELECT c.relrowsecurity FROM pg_catalog.pg_class c WHERE c.oid = s.relation) THEN
        RETURN;
    END IF;
    SELECT pg_catalog.array_agg(r.rolname ORDER BY r.rolname) INTO barred
      FROM pg_catalog.pg_roles r
     WHERE r.oid IN (SELECT f.owner FROM risk_alert.feature f WHERE f.stream_id = s.stream_id
                     UNION ALL
                     SELECT m.owner FROM risk_alert.model m WHERE m.stream_id = s.stream_id AND m.status <> 'retired'
                     UNION ALL
                     SELECT u.owner FROM risk_alert.rule u
                      WHERE u.stream_id = s.stream_id AND u.status <> 'retired')
       AND NOT r.rolsuper AND NOT r.rolbypassrls
       AND NOT EXISTS (SELECT FROM pg_catalog.pg_class c
                        WHERE c.oid = s.relation
                          AND pg_catalog.pg_has_role(r.oid, c.relowner, 'USAGE'));
    IF barred IS NULL THEN
        RETURN NEXT ROW('row_security', 'info', s.name,
            'features and alerts do not follow the policies of the table', visible, NULL
            )::risk_alert_internal._finding;
    ELSE
        RETURN NEXT ROW('row_security', 'warning', s.name,
            'features and rules belong to roles that may not see all rows of the table',
            pg_catalog.format('Roles: %s. %s', risk_alert_internal._column_list(barred), visible),
            'Let the owner of the table, or a role with BYPASSRLS, write them.'
            )::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_row_security(risk_alert.stream) IS
    'internal: findings about row-level security of a stream''s table';
