-- Parts of global transactions: those that this node has committed, and those lost in a promotion.
-- See src/cluster/recovery/part.c.

-- A row's xmin is used as data: it is the local transaction that ran this node's part.
CREATE TABLE risk_alert.global_part (
    gid          text COLLATE "C" NOT NULL,
    participants text NOT NULL,
    prepared_at  timestamptz NOT NULL
);
ALTER TABLE risk_alert.global_part REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.global_part IS 'global transactions whose part on this node has committed; kept for risk_alert.decision_retention';
COMMENT ON COLUMN risk_alert.global_part.gid IS 'name of the transaction';
COMMENT ON COLUMN risk_alert.global_part.participants IS 'who has a part of it, as node/OID of the database, separated by commas, as far as its coordinator knew when this one was prepared';
COMMENT ON COLUMN risk_alert.global_part.prepared_at IS 'when the branch was prepared here, or the coordinator decided';
CREATE INDEX global_part_prepared_at ON risk_alert.global_part (prepared_at);
COMMENT ON INDEX risk_alert.global_part_prepared_at IS 'for those that are old enough to remove, and for the latest ones';
REVOKE ALL ON risk_alert.global_part FROM PUBLIC;

CREATE TABLE risk_alert.global_part_later (
    gid          text COLLATE "C" NOT NULL,
    participants text NOT NULL,
    prepared_at  timestamptz NOT NULL
);
ALTER TABLE risk_alert.global_part_later REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.global_part_later IS 'global transactions that others have joined after their branch here was prepared, whether they have committed or not; kept for risk_alert.decision_retention';
COMMENT ON COLUMN risk_alert.global_part_later.gid IS 'name of the transaction';
COMMENT ON COLUMN risk_alert.global_part_later.participants IS 'all that have a part of it, as in global_part';
COMMENT ON COLUMN risk_alert.global_part_later.prepared_at IS 'when all of them were prepared';
CREATE INDEX global_part_later_prepared_at ON risk_alert.global_part_later (prepared_at);
COMMENT ON INDEX risk_alert.global_part_later_prepared_at IS 'for those that are old enough to remove, and for the latest ones';
REVOKE ALL ON risk_alert.global_part_later FROM PUBLIC;

-- This is not a column of global_part because few parts have subtransactions, and so that an upgrade need not lock
-- that table.
CREATE TABLE risk_alert.global_part_subxids (
    gid         text COLLATE "C" NOT NULL,
    subxids     xid[] NOT NULL,
    prepared_at timestamptz NOT NULL
);
ALTER TABLE risk_alert.global_part_subxids REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.global_part_subxids IS
    'subtransactions of the parts in global_part; kept for risk_alert.decision_retention';
COMMENT ON COLUMN risk_alert.global_part_subxids.gid IS 'name of the transaction';
COMMENT ON COLUMN risk_alert.global_part_subxids.subxids IS 'IDs of the subtransactions that were not rolled back';
COMMENT ON COLUMN risk_alert.global_part_subxids.prepared_at IS 'the same as in global_part';
CREATE INDEX global_part_subxids_prepared_at ON risk_alert.global_part_subxids (prepared_at);
COMMENT ON INDEX risk_alert.global_part_subxids_prepared_at IS 'finds the row of a part, and expired rows';
REVOKE ALL ON risk_alert.global_part_subxids FROM PUBLIC;

CREATE TABLE risk_alert.global_comparison (
    node  text NOT NULL,
    since timestamptz,
    again_since timestamptz,
    again_after timestamptz NOT NULL,
    CONSTRAINT global_comparison_pkey PRIMARY KEY (node)
);
COMMENT ON TABLE risk_alert.global_comparison IS 'nodes that this one still has to ask what it has lost, since it was promoted or restored';
COMMENT ON COLUMN risk_alert.global_comparison.node IS 'which; empty: the registers, which are asked last';
COMMENT ON COLUMN risk_alert.global_comparison.since IS 'transactions from then on are to be compared; NULL: not yet again, or the registers have answered';
COMMENT ON COLUMN risk_alert.global_comparison.again_since IS 'where the second comparison begins; NULL: this is the second';
COMMENT ON COLUMN risk_alert.global_comparison.again_after IS 'it waits for the branches that the node has prepared until then';
REVOKE ALL ON risk_alert.global_comparison FROM PUBLIC;

CREATE TABLE risk_alert.global_gap (
    since timestamptz NOT NULL,
    until timestamptz NOT NULL
);
ALTER TABLE risk_alert.global_gap REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.global_gap IS
    'periods that could not be searched for lost parts, because their records had expired; deleted by an operator';
COMMENT ON COLUMN risk_alert.global_gap.since IS 'start of the period';
COMMENT ON COLUMN risk_alert.global_gap.until IS 'end of the period';
REVOKE ALL ON risk_alert.global_gap FROM PUBLIC;

CREATE TABLE risk_alert.global_lost (
    gid         text COLLATE "C" NOT NULL,
    nodes       text[] NOT NULL,
    xids        xid[] NOT NULL,
    prepared_at timestamptz NOT NULL,
    found_at    timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    settled_at  timestamptz,
    settled_by  text,
    note        text,
    CONSTRAINT global_lost_pkey PRIMARY KEY (gid)
);
COMMENT ON TABLE risk_alert.global_lost IS 'global transactions that other nodes have committed, and of which this node has lost its part: see view lost_parts';
COMMENT ON COLUMN risk_alert.global_lost.gid IS 'name of the transaction';
COMMENT ON COLUMN risk_alert.global_lost.nodes IS 'nodes that have committed their parts; none: it was decided to commit, and all have lost theirs';
COMMENT ON COLUMN risk_alert.global_lost.xids IS 'transactions that are these parts there';
COMMENT ON COLUMN risk_alert.global_lost.prepared_at IS 'when the first of them was prepared or decided';
COMMENT ON COLUMN risk_alert.global_lost.found_at IS 'when this node found out';
COMMENT ON COLUMN risk_alert.global_lost.settled_at IS 'when somebody said that it is made up for';
COMMENT ON COLUMN risk_alert.global_lost.settled_by IS 'who';
COMMENT ON COLUMN risk_alert.global_lost.note IS 'and how';
REVOKE ALL ON risk_alert.global_lost FROM PUBLIC;

CREATE VIEW risk_alert.lost_parts AS
    SELECT l.gid, l.nodes, l.xids, l.prepared_at, l.found_at, l.settled_at, l.settled_by, l.note
      FROM risk_alert.global_lost l
     ORDER BY l.settled_at IS NOT NULL, l.prepared_at, l.gid;
COMMENT ON VIEW risk_alert.lost_parts IS
    'committed global transactions whose part on this node was lost by a restore, or by the promotion of a lagging '
    'standby; unsettled ones first';
COMMENT ON COLUMN risk_alert.lost_parts.gid IS 'identifier of the global transaction';
COMMENT ON COLUMN risk_alert.lost_parts.nodes IS
    'nodes that have committed their parts, one for each element of `xids`; empty if the decision was to commit but '
    'all nodes lost theirs';
COMMENT ON COLUMN risk_alert.lost_parts.xids IS
    'transaction IDs of these parts and of their subtransactions, in the same order; rows that they wrote last have '
    'them as xmin';
COMMENT ON COLUMN risk_alert.lost_parts.prepared_at IS 'when the first part was prepared or decided';
COMMENT ON COLUMN risk_alert.lost_parts.found_at IS 'when this node detected the loss';
COMMENT ON COLUMN risk_alert.lost_parts.settled_at IS 'when the loss was marked as compensated, see settle_lost_part()';
COMMENT ON COLUMN risk_alert.lost_parts.settled_by IS 'role that marked it';
COMMENT ON COLUMN risk_alert.lost_parts.note IS 'how the loss was compensated';
REVOKE ALL ON risk_alert.lost_parts FROM PUBLIC;

CREATE FUNCTION risk_alert.settle_lost_part(gid text, note text DEFAULT NULL) RETURNS bool
    LANGUAGE plpgsql VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    UPDATE risk_alert.global_lost l
       SET settled_at = clock_timestamp(), settled_by = session_user, note = settle_lost_part.note
     WHERE l.gid = settle_lost_part.gid AND l.settled_at IS NULL;
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert.settle_lost_part(text, text) IS
    'records that the lost part of a global transaction has been compensated, and how; returns false if there is no '
    'such unsettled part';
REVOKE ALL ON FUNCTION risk_alert.settle_lost_part(text, text) FROM PUBLIC;

-- Returns one foreign server for each other database of the cluster.  If several lead to the same database, the one
-- named after the node is preferred, since the others may lead to standbys.
CREATE FUNCTION risk_alert_internal._other_databases() RETURNS SETOF text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT ON (t.node, t.dbname) s.srvname::text
      FROM pg_foreign_server s JOIN pg_foreign_data_wrapper w ON w.oid = s.srvfdw
     CROSS JOIN LATERAL (
            SELECT COALESCE(max(o.option_value) FILTER (WHERE o.option_name = 'node_name'), s.srvname::text),
                   COALESCE(max(o.option_value) FILTER (WHERE o.option_name = 'dbname'), current_database()::text)
              FROM pg_options_to_table(s.srvoptions) o) t (node, dbname)
     WHERE w.fdwname = 'risk_alert_node'
       AND (t.node, t.dbname) <> (current_setting('risk_alert.node_name'), current_database()::text)
     ORDER BY t.node, t.dbname, s.srvname <> t.node, s.srvname
$$;
COMMENT ON FUNCTION risk_alert_internal._other_databases() IS
    'internal: one server for each other database that this one may have global transactions with';

-- Notes that this server is on a new timeline, after a promotion or a point-in-time restore, and so may have lost
-- parts.  last_commit is the time of the last commit that it had received, or NULL if a restart has made that
-- unknown.
CREATE FUNCTION risk_alert_internal._note_promotion(run bigint, dboid oid, this bigint, last_commit timestamptz) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    previous bigint;
    retention interval := current_setting('risk_alert.decision_retention')::interval;
    preparing interval := current_setting('risk_alert.commit_timeout')::interval;
    needed timestamptz;         -- parts can be lost from then on
    earliest timestamptz;       -- and can be searched for from then on
BEGIN
    -- Do this only once in each run of the server, since the timeline cannot change during a run
    UPDATE risk_alert.global_epoch e SET timeline = this
     WHERE e.epoch = run AND e.database = dboid AND e.timeline IS NULL;
    IF NOT FOUND THEN
        RETURN;
    END IF;
    SELECT e.timeline, COALESCE(last_commit, e.began_at) - interval '1 minute' - preparing INTO previous, needed
      FROM risk_alert.global_epoch e
     WHERE e.database = dboid AND e.epoch <> run ORDER BY e.began_at_lsn DESC LIMIT 1;
    IF previous IS NULL OR previous = this THEN
        RETURN;
    END IF;
    earliest := GREATEST(needed, now() - retention + LEAST(retention / 10, '1 minute'));
    INSERT INTO risk_alert.global_comparison AS c (node, since, again_since, again_after)
    SELECT DISTINCT n.node, earliest, earliest, now() + preparing
      FROM risk_alert_internal._other_databases() s, LATERAL (VALUES (s), ('')) n (node)
     WHERE n.node <> current_setting('risk_alert.node_name')
        ON CONFLICT (node) DO UPDATE
           SET since = LEAST(c.since, earliest), again_since = LEAST(c.again_since, c.since, earliest),
               again_after = EXCLUDED.again_after;
    IF FOUND AND needed < earliest THEN
        INSERT INTO risk_alert.global_gap (since, until) VALUES (needed, earliest);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_promotion(bigint, oid, bigint, timestamptz) IS
    'internal: if this run of the server is on another timeline than the previous one, other nodes are to be asked what it has lost';

-- Returns the committed transactions that "part" took part in, as far as this node knows, 10,000 at a time.  xid is
-- NULL if this node only decided the transaction as its coordinator, and had no part in it.
CREATE FUNCTION risk_alert_internal._parts_with(part text, since timestamptz, OUT parts jsonb, OUT next timestamptz)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_agg(jsonb_build_object('gid', f.gid, 'xid', f.xid, 'at', f.at, 'subxids',
                         (SELECT s.subxids FROM risk_alert.global_part_subxids s
                           WHERE s.prepared_at = f.at AND s.gid = f.gid AND s.xmin = f.xid::xid))),
           CASE WHEN count(*) = 10000 THEN max(f.at) END
      FROM (SELECT p.gid, p.xmin::text AS xid, p.prepared_at AS at
              FROM risk_alert.global_part p
             WHERE p.prepared_at >= since
               AND (part = ANY (string_to_array(p.participants, ','))
                    OR p.gid IN (SELECT l.gid FROM risk_alert.global_part_later l
                                  WHERE l.prepared_at >= since AND part = ANY (string_to_array(l.participants, ','))))
             UNION ALL
            SELECT c.gid, NULL, c.decided_at
              FROM risk_alert.global_commit c
             WHERE c.decided_at >= since AND part = ANY (string_to_array(c.parts, ','))
             ORDER BY 3 LIMIT 10000) f
$$;
COMMENT ON FUNCTION risk_alert_internal._parts_with(text, timestamptz) IS
    'internal: a node that was promoted asks which global transactions have committed here in which it has a part; next: there are more, from then on';

-- Has this node committed its part of the transaction?  The index is on time, so the search starts commit_timeout
-- before the asking node prepared its part, which is the most by which two parts can differ.
CREATE FUNCTION risk_alert_internal._part_committed(gid text, seconds_ago bigint) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.global_part p
                    WHERE p.gid = _part_committed.gid
                      AND p.prepared_at >= now() - make_interval(secs => seconds_ago)
                                           - current_setting('risk_alert.commit_timeout')::interval)
$$;
COMMENT ON FUNCTION risk_alert_internal._part_committed(text, bigint) IS
    'internal: has this node committed its part of the global transaction, which was prepared since so many seconds ago?';

CREATE FUNCTION risk_alert_internal._compare_parts(other text, parts jsonb, next timestamptz) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    prepared text[];
BEGIN
    -- Read the prepared transactions before the committed parts, with a new snapshot for each, so that a part which
    -- commits in between is not taken for lost.  See src/cluster/recovery/part.c.
    SELECT array_agg(g.transaction) INTO prepared
      FROM pg_prepared_xacts x CROSS JOIN LATERAL risk_alert_internal._gid(x.gid) g
     WHERE x.database = current_database() AND g.transaction IS NOT NULL;
    INSERT INTO risk_alert.global_lost AS l (gid, nodes, xids, prepared_at)
    SELECT DISTINCT ON (p.gid) p.gid,
           CASE WHEN p.xid IS NULL THEN '{}' ELSE array_fill(other, ARRAY[cardinality(p.xid::xid || p.subxids)]) END,
           CASE WHEN p.xid IS NULL THEN '{}' ELSE p.xid::xid || p.subxids END, p.at
      FROM jsonb_to_recordset(parts) p (gid text, xid text, at timestamptz, subxids xid[])
     WHERE p.gid <> ALL (COALESCE(prepared, '{}'))
       AND NOT EXISTS (SELECT FROM risk_alert.global_part h WHERE h.gid = p.gid)
       AND NOT EXISTS (SELECT FROM risk_alert.global_commit c WHERE c.gid = p.gid)
     ORDER BY p.gid, p.xid IS NULL
        ON CONFLICT (gid) DO UPDATE
           SET nodes = l.nodes || EXCLUDED.nodes, xids = l.xids || EXCLUDED.xids,
               prepared_at = LEAST(l.prepared_at, EXCLUDED.prepared_at)
         WHERE NOT l.nodes @> EXCLUDED.nodes;
    DELETE FROM risk_alert.global_comparison c WHERE c.node = other AND next IS NULL AND c.again_since IS NULL;
    UPDATE risk_alert.global_comparison c SET since = next WHERE c.node = other;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._compare_parts(text, jsonb, timestamptz) IS
    'internal: lists global transactions that the other node has committed, and of which this one has no part';
