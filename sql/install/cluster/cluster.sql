-- The cluster: nodes, statements on them, and which one to choose.

-- A node is a foreign server, and who connects to it how is a user mapping:
-- credentials live where PostgreSQL protects them, dumps them and lets them be
-- granted.  The wrapper has no handler: there are no foreign tables.
CREATE FUNCTION risk_alert.node_validator(options text[], catalog oid) RETURNS void
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_node_validator';
COMMENT ON FUNCTION risk_alert.node_validator(text[], oid) IS
    'validates the options of nodes and their user mappings; PostgreSQL calls it for CREATE and ALTER of a SERVER or '
    'USER MAPPING';
REVOKE ALL ON FUNCTION risk_alert.node_validator(text[], oid) FROM PUBLIC;

CREATE FOREIGN DATA WRAPPER risk_alert_node NO HANDLER VALIDATOR risk_alert.node_validator;
COMMENT ON FOREIGN DATA WRAPPER risk_alert_node IS
    'nodes of a risk_alert cluster: CREATE SERVER ... FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host ''...'', port ''...'', dbname ''...'')';
REVOKE ALL ON FOREIGN DATA WRAPPER risk_alert_node FROM PUBLIC;

CREATE FUNCTION risk_alert.on_node(node text, sql text, params text[] DEFAULT '{}') RETURNS SETOF record
    LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE ROWS 10 AS 'MODULE_PATHNAME', 'ra_on_node';
COMMENT ON FUNCTION risk_alert.on_node(text, text, text[]) IS
    'runs one statement on a node, in its own transaction and through the caller''s user mapping; `params` are its '
    'parameters $1, $2 and so on. The call needs a column list: SELECT * FROM on_node(...) AS t (score int)';
REVOKE ALL ON FUNCTION risk_alert.on_node(text, text, text[]) FROM PUBLIC;

CREATE FUNCTION risk_alert.pick_node(strategy text, key text DEFAULT NULL) RETURNS text
    LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_pick_node';
COMMENT ON FUNCTION risk_alert.pick_node(text, text) IS
    'returns a live node, chosen by `strategy`: random, round_robin, least_loaded, or hash (the same node for the '
    'same key); several nodes need a coordination service';
REVOKE ALL ON FUNCTION risk_alert.pick_node(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.is_leader() RETURNS bool
    LANGUAGE c VOLATILE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_is_leader';
COMMENT ON FUNCTION risk_alert.is_leader() IS
    'returns true if this node is the leader of the cluster; several nodes need a coordination service';
REVOKE ALL ON FUNCTION risk_alert.is_leader() FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._members(
        OUT name text, OUT live bool, OUT leader bool, OUT self bool, OUT load float8, OUT last_seen timestamptz)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 10 AS 'MODULE_PATHNAME', 'ra_members_fn';
COMMENT ON FUNCTION risk_alert_internal._members() IS 'internal: see view nodes';

CREATE FUNCTION risk_alert_internal._node_status(
        OUT name text, OUT requests bigint, OUT errors bigint, OUT in_flight int, OUT mean_time float8,
        OUT min_time float8, OUT max_time float8, OUT last_time float8, OUT last_at timestamptz)
    RETURNS SETOF record
    LANGUAGE c VOLATILE PARALLEL RESTRICTED ROWS 10 AS 'MODULE_PATHNAME', 'ra_node_status';
COMMENT ON FUNCTION risk_alert_internal._node_status() IS 'internal: see view stat_nodes';

-- Options of servers are no secrets: everybody can read pg_foreign_server
CREATE FUNCTION risk_alert_internal._option(options text[], name text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT o.option_value FROM pg_catalog.pg_options_to_table(options) o WHERE o.option_name = name
$$;
COMMENT ON FUNCTION risk_alert_internal._option(text[], text) IS 'internal: the value of an option, NULL if it is not set';

CREATE VIEW risk_alert.nodes AS
    SELECT COALESCE(s.srvname, m.name) AS name,
           COALESCE(risk_alert_internal._option(s.srvoptions, 'host'), risk_alert_internal._option(s.srvoptions, 'hostaddr')) AS host,
           risk_alert_internal._option(s.srvoptions, 'port') AS port,
           risk_alert_internal._option(s.srvoptions, 'dbname') AS dbname,
           COALESCE(m.live, false) AS live,
           COALESCE(m.leader, false) AS leader,
           COALESCE(m.self, false) AS self,
           m.load,
           COALESCE(risk_alert_internal._option(s.srvoptions, 'weight')::float8, 1) AS weight,
           m.last_seen,
           s.srvname IS NOT NULL OR m.self IS TRUE AS added
      FROM (SELECT v.srvname::text, v.srvoptions
              FROM pg_catalog.pg_foreign_server v
              JOIN pg_catalog.pg_foreign_data_wrapper w ON w.oid = v.srvfdw
             WHERE w.fdwname = 'risk_alert_node') s
      FULL JOIN risk_alert_internal._members() m ON m.name = s.srvname;
COMMENT ON VIEW risk_alert.nodes IS
    'the nodes for which this database has a foreign server, and the members of the cluster';
COMMENT ON COLUMN risk_alert.nodes.name IS 'name of the node and of its foreign server';
COMMENT ON COLUMN risk_alert.nodes.port IS 'port of the node';
COMMENT ON COLUMN risk_alert.nodes.dbname IS 'name of the database on the node';
COMMENT ON COLUMN risk_alert.nodes.host IS
    'host of the node; NULL if it has no foreign server, or the server names no host';
COMMENT ON COLUMN risk_alert.nodes.live IS 'true if the node is currently a member';
COMMENT ON COLUMN risk_alert.nodes.leader IS 'true if the node is the leader';
COMMENT ON COLUMN risk_alert.nodes.self IS 'true for this server';
COMMENT ON COLUMN risk_alert.nodes.load IS 'load that the node last reported; 0 if idle';
COMMENT ON COLUMN risk_alert.nodes.weight IS 'relative share of requests (option weight of the foreign server)';
COMMENT ON COLUMN risk_alert.nodes.last_seen IS 'when the cluster last heard from the node';
COMMENT ON COLUMN risk_alert.nodes.added IS
    'false for a member without a foreign server here, as before add_node() or after DROP SERVER; it gets no publications';

CREATE VIEW risk_alert.stat_nodes AS
    SELECT s.srvname::text AS name,
           COALESCE(k.requests, 0) AS requests,
           COALESCE(k.errors, 0) AS errors,
           COALESCE(k.in_flight, 0) AS in_flight,
           k.mean_time,
           k.min_time,
           k.max_time,
           k.last_time,
           k.last_at
      FROM pg_catalog.pg_foreign_server s
      JOIN pg_catalog.pg_foreign_data_wrapper w ON w.oid = s.srvfdw
      LEFT JOIN risk_alert_internal._node_status() k ON k.name = s.srvname::text
     WHERE w.fdwname = 'risk_alert_node';
COMMENT ON VIEW risk_alert.stat_nodes IS
    'requests that this server has sent to each node with on_node() since it started; databases that use the same '
    'name for a node share a row';
COMMENT ON COLUMN risk_alert.stat_nodes.name IS 'name of the node';
COMMENT ON COLUMN risk_alert.stat_nodes.min_time IS 'duration of the shortest request, in milliseconds';
COMMENT ON COLUMN risk_alert.stat_nodes.max_time IS 'duration of the longest request, in milliseconds';
COMMENT ON COLUMN risk_alert.stat_nodes.requests IS 'number of completed requests';
COMMENT ON COLUMN risk_alert.stat_nodes.errors IS 'number of requests that failed or were cancelled';
COMMENT ON COLUMN risk_alert.stat_nodes.in_flight IS
    'number of statements now running on the node, including those of global transactions';
COMMENT ON COLUMN risk_alert.stat_nodes.mean_time IS
    'mean duration of a request in milliseconds, including connection time';
COMMENT ON COLUMN risk_alert.stat_nodes.last_time IS 'duration of the latest request, in milliseconds';
COMMENT ON COLUMN risk_alert.stat_nodes.last_at IS 'when the latest request began or ended';
