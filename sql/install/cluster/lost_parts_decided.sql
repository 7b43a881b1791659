-- Global transactions that a register has decided, but whose parts all nodes have lost.  See
-- src/cluster/recovery/lost_decisions.c.  A list of decisions is a JSON object that maps
-- transaction names to times.

CREATE TABLE risk_alert.global_recalled (
    gid        text COLLATE "C" NOT NULL,
    decided_at timestamptz NOT NULL,
    CONSTRAINT global_recalled_pkey PRIMARY KEY (gid)
);
COMMENT ON TABLE risk_alert.global_recalled IS 'commits in the registers from the time of a promotion, whose parts are still to be looked for';
COMMENT ON COLUMN risk_alert.global_recalled.gid IS 'name of the transaction';
COMMENT ON COLUMN risk_alert.global_recalled.decided_at IS 'when the register got it';
CREATE INDEX global_recalled_decided_at ON risk_alert.global_recalled (decided_at);
COMMENT ON INDEX risk_alert.global_recalled_decided_at IS 'nodes find their parts by time';
REVOKE ALL ON risk_alert.global_recalled FROM PUBLIC;

-- Returns the transactions for which this node has accepted "commit", 10,000 at a time.  Only votes in the
-- coordinator's own ballot (0) count, since a later ballot may come long after the branches were prepared.
CREATE FUNCTION risk_alert_internal._votes_to_commit(since timestamptz, OUT decisions jsonb, OUT next timestamptz)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_object_agg(v.gid, v.created_at), CASE WHEN count(*) = 10000 THEN max(v.created_at) END
      FROM (SELECT a.gid, a.created_at FROM risk_alert.paxos_acceptor a
             WHERE a.created_at >= since AND a.accepted = 0 AND a.value = 'commit'
             ORDER BY a.created_at LIMIT 10000) v
$$;
COMMENT ON FUNCTION risk_alert_internal._votes_to_commit(timestamptz) IS
    'internal: a node that was promoted asks for which global transactions this one has voted commit; next: there are more, from then on';

CREATE FUNCTION risk_alert_internal._recall(decisions jsonb) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH told AS (
        SELECT d.key AS gid, d.value::timestamptz AS at, d.value::timestamptz > c.again_after + interval '1 minute' AS late
          FROM jsonb_each_text(decisions) d, risk_alert.global_comparison c WHERE c.node = ''),
    kept AS (
        INSERT INTO risk_alert.global_recalled (gid, decided_at)
        SELECT t.gid, t.at FROM told t WHERE NOT t.late ON CONFLICT DO NOTHING)
    SELECT EXISTS (SELECT FROM told t WHERE t.late)
$$;
COMMENT ON FUNCTION risk_alert_internal._recall(jsonb) IS
    'internal: keeps the commits that a register has told of, but for those that came well after the promotion; true: there were such';

-- Returns those of the decisions for which this node has no part.  It uses EXCEPT, whose cost, unlike an
-- anti-join's, does not depend on the planner's row estimates.
CREATE FUNCTION risk_alert_internal._parts_missing(decisions jsonb, nearby bool) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_custom_plan
AS $$
DECLARE
    margin interval := current_setting('risk_alert.commit_timeout')::interval + interval '1 minute';
    remembered timestamptz := now() - current_setting('risk_alert.decision_retention')::interval + margin;
    earliest timestamptz := '-infinity';
    latest timestamptz := 'infinity';
    prepared text[];
BEGIN
    -- This reads a stored format: the runs of version 0.1 have no timeline, and their parts were not recorded.  So
    -- ignore the decisions from that time.
    IF EXISTS (SELECT FROM risk_alert.global_epoch e WHERE e.timeline IS NULL) THEN
        SELECT GREATEST(remembered, COALESCE(min(e.began_at), now()) + margin) INTO remembered
          FROM risk_alert.global_epoch e WHERE e.timeline IS NOT NULL;
    END IF;
    IF nearby THEN
        SELECT min(d.value::timestamptz) - margin, max(d.value::timestamptz) + margin INTO earliest, latest
          FROM jsonb_each_text(decisions) d;
    END IF;
    -- Read the prepared transactions before the committed parts, with a new snapshot for each, so that a part which
    -- commits in between is not taken for lost.  See src/cluster/recovery/part.c.
    SELECT array_agg(g.transaction) INTO prepared
      FROM pg_prepared_xacts x CROSS JOIN LATERAL risk_alert_internal._gid(x.gid) g;
    RETURN (SELECT jsonb_object_agg(m.gid, m.at)
              FROM (SELECT k.gid, decisions -> k.gid
                      FROM (SELECT d.key COLLATE "C" FROM jsonb_each_text(decisions) d WHERE d.value::timestamptz > remembered
                            EXCEPT SELECT unnest(prepared) COLLATE "C"
                            EXCEPT SELECT p.gid FROM risk_alert.global_part p WHERE p.prepared_at BETWEEN earliest AND latest) k (gid)
                     WHERE (SELECT 'abort' IN (a.value, a.decided) FROM risk_alert.paxos_acceptor a WHERE a.gid = k.gid) IS NOT TRUE
                   ) m (gid, at));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._parts_missing(jsonb, bool) IS
    'internal: those of the transactions of which this database surely has no part, and no vote to abort; nearby: it looks at about their time only';
