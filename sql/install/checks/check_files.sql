-- Files that src/base/state_file.c has set aside.  View protection reports those of refused rows.

CREATE FUNCTION risk_alert_internal._check_files() RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT 'damaged_file', CASE WHEN e.effect IS NULL THEN 'warning' ELSE 'error' END, f.path, 'a file was damaged',
           COALESCE(e.effect, 'The server does not need it any more.'),
           format('Check the disk. ' || COALESCE(e.remedy, 'Remove %s.'), f.path || '.damaged from the data directory')
      FROM (VALUES ('risk_alert.generation', 'This server grants no advisory locks, since fencing tokens could repeat.',
                    'Make sure that the clock was not set back, remove %s, and restart the server.'),
                   ('risk_alert.place', 'This server is passive, since it may be a copy of the node.',
                    'Make sure that no other server is this node, remove %s, and restart the server.'),
                   ('pg_stat_tmp/risk_alert.acceptor', 'This node has no vote in the Paxos register.',
                    'Run SELECT risk_alert.paxos_admit(), and remove %s.'),
                   ('pg_stat_tmp/risk_alert.session', NULL, NULL),
                   ('pg_stat_tmp/risk_alert.commits', NULL, NULL)) f (path, effect, remedy)
      LEFT JOIN LATERAL (SELECT f.effect, f.remedy WHERE (pg_stat_file(f.path, true)).size IS NULL) e ON true
     WHERE (pg_stat_file(f.path || '.damaged', true)).size IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._check_files() IS 'internal: see check_setup()';
