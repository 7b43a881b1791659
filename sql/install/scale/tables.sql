-- Streams whose rows are on several nodes: their table, and the functions that nodes call on each other (src/scale).

-- src/rules/load/catalog/config.c depends on the order of the columns.
CREATE TABLE risk_alert.cluster_stream (
    stream_id       int PRIMARY KEY,
    scope           text,
    distributed_by  name,
    owners          name[],
    capture_trigger oid,
    members         name[],
    removed         bool
);
COMMENT ON TABLE risk_alert.cluster_stream IS 'settings of streams over several nodes; see view streams';
COMMENT ON COLUMN risk_alert.cluster_stream.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.cluster_stream.scope IS 'node or cluster; NULL if it was never set, as with Citus';
COMMENT ON COLUMN risk_alert.cluster_stream.distributed_by IS 'column by which the application routes rows to nodes';
COMMENT ON COLUMN risk_alert.cluster_stream.owners IS 'nodes that keep the windows of shared entities; NULL for all';
COMMENT ON COLUMN risk_alert.cluster_stream.capture_trigger IS
    'on a worker node of Citus, the trigger for which the stream was fetched';
COMMENT ON COLUMN risk_alert.cluster_stream.members IS 'plain nodes that had the stream at its last publication; NULL for all';
COMMENT ON COLUMN risk_alert.cluster_stream.removed IS 'true if remove_node() has separated this node from them since';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.cluster_stream', '');

CREATE FUNCTION risk_alert_internal._citus_kind(relation regclass) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_citus_kind';
COMMENT ON FUNCTION risk_alert_internal._citus_kind(regclass) IS
    'internal: local, reference or distributed; NULL if Citus does not manage the table';

CREATE FUNCTION risk_alert_internal._read_rows(
        query text, relation regclass, types text[], args text[], by_index bool, lock_timeout int)
    RETURNS SETOF record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_read_rows';
COMMENT ON FUNCTION risk_alert_internal._read_rows(text, regclass, text[], text[], bool, int) IS
    'internal: runs another node''s query of a watched table';

CREATE FUNCTION risk_alert_internal._serve(VARIADIC messages text[]) RETURNS SETOF text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_serve';
COMMENT ON FUNCTION risk_alert_internal._serve(text[]) IS
    'internal: replies to another node''s messages about shared entities';

CREATE FUNCTION risk_alert_internal._node_troubles(stream_id int, OUT kind text, OUT node text, OUT reason text)
    RETURNS SETOF record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_node_troubles';
COMMENT ON FUNCTION risk_alert_internal._node_troubles(int) IS
    'internal: the nodes of a stream that are down or do not serve as owners, as far as this node knows';

CREATE FUNCTION risk_alert_internal._node_needed_for_change(stream_id int) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_node_needed_for_change';
COMMENT ON FUNCTION risk_alert_internal._node_needed_for_change(int) IS
    'internal: a node that is down, if the owners would need it after this transaction''s change of shared features';
