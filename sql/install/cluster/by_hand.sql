-- Heuristic decisions: resolve_global(gid, 'commit') or 'abort', when the register is unreachable or
-- against its decision.  Each node sends its own to the others: see src/cluster/recovery/byhand.c.

CREATE TABLE risk_alert.global_by_hand (
    gid        text COLLATE "C" NOT NULL,
    node       text NOT NULL,
    decision   text NOT NULL,
    decided_by text,
    decided_at timestamptz NOT NULL DEFAULT pg_catalog.clock_timestamp(),
    register   text,
    told       text[] NOT NULL DEFAULT '{}',
    CONSTRAINT global_by_hand_pkey PRIMARY KEY (gid, node)
);
COMMENT ON TABLE risk_alert.global_by_hand IS 'global transactions that were finished by hand, on any node; rows stay until somebody deletes them';
COMMENT ON COLUMN risk_alert.global_by_hand.gid IS 'name of the transaction';
COMMENT ON COLUMN risk_alert.global_by_hand.node IS 'whose branch was finished';
COMMENT ON COLUMN risk_alert.global_by_hand.decision IS 'commit or abort';
COMMENT ON COLUMN risk_alert.global_by_hand.decided_by IS 'role that has logged in to decide it; NULL: it was not decided by hand, but another node''s was, and differs';
COMMENT ON COLUMN risk_alert.global_by_hand.decided_at IS 'when that was; if not by hand: when the difference was found';
COMMENT ON COLUMN risk_alert.global_by_hand.register IS 'what the transaction''s register says, commit or abort; NULL: this node could not ask it yet';
COMMENT ON COLUMN risk_alert.global_by_hand.told IS 'other nodes that know of it, if it is this node''s own';
REVOKE ALL ON risk_alert.global_by_hand FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._branch_fate(gid text) RETURNS text
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    -- a part that has actually committed takes precedence over an operator's decision
    SELECT 'commit' FROM risk_alert.global_part p WHERE p.gid = _branch_fate.gid
     UNION ALL
    SELECT h.decision FROM risk_alert.global_by_hand h
     WHERE h.gid = _branch_fate.gid AND h.node = current_setting('risk_alert.node_name')
     UNION ALL
    SELECT 'commit' FROM risk_alert.global_commit c, risk_alert_internal._gid(_branch_fate.gid) g
     WHERE c.epoch = g.epoch AND c.number = g.number AND c.gid = _branch_fate.gid
     LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._branch_fate(text) IS
    'internal: what this node has done in a global transaction: commit or abort; NULL: nothing yet, or it does not know';

-- Records another node's manual decision.  If this node's branch has ended differently, it records its own outcome
-- too, so that the other nodes learn of the conflict.
CREATE FUNCTION risk_alert_internal._hear_by_hand(decision text) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    told risk_alert.global_by_hand := json_populate_record(NULL::risk_alert.global_by_hand, decision::json);
    own text := risk_alert_internal._branch_fate(told.gid);
BEGIN
    INSERT INTO risk_alert.global_by_hand (gid, node, decision, decided_by, decided_at)
    VALUES (told.gid, told.node, told.decision, told.decided_by, told.decided_at)
        ON CONFLICT DO NOTHING;
    IF own <> told.decision THEN
        INSERT INTO risk_alert.global_by_hand (gid, node, decision)
        VALUES (told.gid, current_setting('risk_alert.node_name'), own)
            ON CONFLICT DO NOTHING;
    END IF;
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._hear_by_hand(text) IS
    'internal: another node tells what was decided there by hand, as a row of global_by_hand in JSON';

-- Lists, for check_setup(), the transactions whose manual decisions contradict each other or the register.
CREATE FUNCTION risk_alert_internal._contradictions(OUT gid text, OUT detail text) RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL RESTRICTED
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT h.gid,
           string_agg(format(CASE WHEN h.decided_by IS NULL THEN 'Node %s: %s.'
                                  ELSE 'Node %s: %s, by %s at %s.' END,
                             h.node, h.decision, h.decided_by, date_trunc('second', h.decided_at)),
                      ' ' ORDER BY h.node) || COALESCE(' Its register: ' || max(h.register) || '.', '')
      FROM risk_alert.global_by_hand h
     GROUP BY h.gid
    HAVING count(DISTINCT h.decision) > 1 OR bool_or(h.register <> h.decision)
     ORDER BY h.gid
$$;
COMMENT ON FUNCTION risk_alert_internal._contradictions() IS
    'internal: global transactions that were decided by hand, and otherwise elsewhere';

CREATE VIEW risk_alert.decisions_by_hand AS
    SELECT h.gid, h.node, h.decision, h.decided_by, h.decided_at, h.register
      FROM risk_alert.global_by_hand h
     WHERE h.decided_by IS NOT NULL
     ORDER BY h.decided_at DESC, h.gid, h.node;
COMMENT ON VIEW risk_alert.decisions_by_hand IS
    'heuristic decisions: global transactions that an operator decided, on this node or on one that could tell it; '
    'latest first';
COMMENT ON COLUMN risk_alert.decisions_by_hand.gid IS 'identifier of the global transaction';
COMMENT ON COLUMN risk_alert.decisions_by_hand.node IS 'node whose branch was finished';
COMMENT ON COLUMN risk_alert.decisions_by_hand.decision IS 'commit or abort';
COMMENT ON COLUMN risk_alert.decisions_by_hand.decided_by IS 'login role of the operator';
COMMENT ON COLUMN risk_alert.decisions_by_hand.decided_at IS 'when the decision was made';
COMMENT ON COLUMN risk_alert.decisions_by_hand.register IS
    'outcome in the decision register, commit or abort; NULL if it could not be read yet';
REVOKE ALL ON risk_alert.decisions_by_hand FROM PUBLIC;
