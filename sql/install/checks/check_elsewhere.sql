-- check_setup(), other nodes: one row for each node that reports problems.  View cluster_health has
-- the details.
--
-- Monitoring calls check_setup() every minute, even while nodes are down.  So nodes that are known
-- to be down are skipped, the others get a short timeout, and a failure never raises an error.  A
-- queried node does not query others in turn: the query sets a marker in its transaction.
--
-- The queries run as the extension's owner, as in the recovery of global transactions.

CREATE FUNCTION risk_alert_internal._check_elsewhere() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    members_known bool;
    r record;
    wrong record;
BEGIN
    IF COALESCE(current_setting('risk_alert_asked.by', true), '') <> '' OR NOT risk_alert_internal._preloaded() THEN
        RETURN;
    END IF;
    members_known := current_setting('risk_alert.lock_provider') <> 'local'
                     AND EXISTS (SELECT FROM risk_alert.nodes n WHERE n.self AND n.live);
    FOR r IN
        WITH other AS MATERIALIZED (
            SELECT s.srvname::text AS name, n.live OR NOT members_known AS live,
                   EXISTS (SELECT FROM pg_user_mapping m
                            WHERE m.umserver = s.oid AND (m.umuser = 0 OR pg_get_userbyid(m.umuser) = current_user)) AS mapped
              FROM pg_foreign_server s
              JOIN pg_foreign_data_wrapper w ON w.oid = s.srvfdw AND w.fdwname = 'risk_alert_node'
              JOIN risk_alert.nodes n ON n.name = s.srvname
             WHERE s.srvname <> own
        )
        SELECT o.name, o.live, o.mapped, a.error, a.hint, a.denied, a.answer::jsonb AS said
          FROM other o
          LEFT JOIN risk_alert_internal._ask_nodes(
                   COALESCE((SELECT array_agg(a.name) FROM other a WHERE a.live AND a.mapped), '{}'), $question$
SELECT pg_catalog.jsonb_build_object(
    'asked_by', asked.by,
    'name', pg_catalog.current_setting('risk_alert.node_name', true),
    'findings', (SELECT pg_catalog.jsonb_agg(pg_catalog.jsonb_build_object(
                            'level', c.level, 'name', c.name, 'description', c.description))
                   FROM risk_alert.check_setup() c
                  WHERE c.level OPERATOR(pg_catalog.=) ANY ('{error,warning}'::pg_catalog.text[])))
  FROM (SELECT pg_catalog.set_config('risk_alert_asked.by', 'check_setup', true)) asked (by)$question$,
                   1000, 2000) a ON a.node = o.name
         ORDER BY o.name
    LOOP
        IF NOT r.live THEN
            RETURN NEXT ROW('other_node', 'warning', r.name, 'another node is no live member of the cluster',
                'It has no session at the coordination service.', 'Bring it back, or drop its server if it is gone for good.'
                )::risk_alert_internal._finding;
        ELSIF NOT r.mapped THEN
            RETURN NEXT ROW('other_node', 'info', r.name, 'another node is not asked how it is',
                format('The owner of the extension, %I, has no user mapping for it.', current_user),
                'Make one with CREATE USER MAPPING; recovery of global transactions uses it, too.')::risk_alert_internal._finding;
        ELSIF r.denied IS NOT NULL THEN
            RETURN NEXT ROW('other_node', 'info', r.name, 'another node does not tell how it is',
                format('The user mapping of %I names role %I: %s.', current_user, r.denied, r.error),
                format('GRANT risk_alert_monitor TO %I -- on that server', r.denied))::risk_alert_internal._finding;
        ELSIF r.said IS NULL THEN
            RETURN NEXT ROW('other_node', 'warning', r.name, 'another node cannot be asked', r.error,
                format('SELECT * FROM risk_alert.cluster_health WHERE node = %L', r.name))::risk_alert_internal._finding;
        ELSIF r.said ->> 'name' = own THEN
            CONTINUE;           -- the server leads to this node: check_node() says so
        ELSIF jsonb_typeof(r.said -> 'findings') = 'array' THEN
            SELECT bool_or(f ->> 'level' = 'error') AS errors, count(*) AS number,
                   string_agg(format('%s: %s', f ->> 'name', f ->> 'description'), '; ') FILTER (WHERE n <= 3) AS first
              INTO wrong
              FROM jsonb_array_elements(r.said -> 'findings') WITH ORDINALITY u (f, n);
            RETURN NEXT ROW('other_node', CASE WHEN wrong.errors THEN 'warning' ELSE 'info' END, r.name,
                CASE WHEN wrong.errors THEN 'another node has errors' ELSE 'another node has warnings' END,
                concat(wrong.first, '; and ' || NULLIF(GREATEST(wrong.number - 3, 0), 0) || ' more', '.'),
                format('SELECT * FROM risk_alert.cluster_health WHERE node = %L', r.name))::risk_alert_internal._finding;
        ELSE
            RETURN NEXT ROW('other_node', 'ok', r.name, 'another node finds nothing wrong', NULL, NULL)::risk_alert_internal._finding;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_elsewhere() IS 'internal: what other nodes find wrong';
