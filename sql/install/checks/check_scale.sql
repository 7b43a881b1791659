-- check_setup(), streams over several nodes

CREATE FUNCTION risk_alert_internal._check_scale(s risk_alert.stream) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    problem record := risk_alert_internal._spread_problem(s);
BEGIN
    IF problem.message IS NOT NULL THEN
        RETURN NEXT ROW('scope', 'error', s.name, problem.message, problem.detail,
                        problem.hint)::risk_alert_internal._finding;
    END IF;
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
    RETURN QUERY
    SELECT 'unpublished_list', 'warning', l.list, 'the list has changes that were not published',
           format('Other nodes score the rows of stream "%s" with their own copies of it.', s.name),
           format('SELECT risk_alert.publish_list(%L) -- on the node whose copy is right', l.list)
      FROM risk_alert.stat_lists l
     WHERE l.shared AND l.modified IS NOT FALSE
       AND l.list IN (SELECT unnest(risk_alert_internal._lists_of(risk_alert_internal._definition(s.stream_id))));
    IF s.epoch_version IS DISTINCT FROM s.version THEN
        RETURN NEXT ROW('unpublished', 'warning', s.name, 'the stream has changes that were not published',
            'Each node scores its rows with its own rules.',
            format('SELECT risk_alert.publish_cluster(%L)', s.name))::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_scale(risk_alert.stream) IS
    'internal: see check_setup()';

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
