-- check_setup(), streams over several nodes

CREATE FUNCTION risk_alert_internal._check_scale() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
BEGIN
    FOR s IN SELECT * FROM risk_alert.stream x WHERE risk_alert_internal._is_spread(x) ORDER BY x.name LOOP
        RETURN QUERY SELECT 'scope', 'error', s.name, p.message, p.detail, p.hint
                       FROM risk_alert_internal._spread_problem(s) p WHERE p.message IS NOT NULL;
        IF risk_alert_internal._citus_kind(s.relation) IS NULL THEN
            RETURN QUERY SELECT 'scope', 'error', s.name, p.message, p.detail, p.hint
                           FROM risk_alert_internal._own_node_problem() p WHERE p.message IS NOT NULL;
        END IF;
        RETURN QUERY
            SELECT 'equal_times', 'warning', s.name, format('feature "%s" can miss a new value', f.name),
                   format('The event time is of type %s. Two rows of a shared entity that have the same time and commit '
                          'almost at once count each other, so is_new is false for both.',
                          format_type(a.atttypid, a.atttypmod)),
                   'Use an event time with microseconds, or a feature of a local entity.'
              FROM risk_alert_internal._shared_features(s) f, pg_attribute a
             WHERE f.function = 'is_new' AND a.attrelid = s.relation AND a.attname = s.event_time
               AND (a.atttypid = 'date'::regtype OR a.atttypmod BETWEEN 0 AND 2);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_scale() IS 'internal: see check_setup()';

CREATE FUNCTION risk_alert_internal._check_citus() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'citus_stream', 'error', t.relation::text, 'this node has no stream for a distributed table',
           'The table has a capture trigger, and its shards accept no rows until the stream is fetched.',
           'SELECT risk_alert_internal._sync_citus_nodes(true), risk_alert_internal._fetch_citus_streams()'
           ' -- as a superuser; a warning tells the cause'
      FROM risk_alert_internal._citus_triggers() t
     WHERE t.relation NOT IN (SELECT s.relation FROM risk_alert.stream s)
$$;
COMMENT ON FUNCTION risk_alert_internal._check_citus() IS
    'internal: see check_setup()';
