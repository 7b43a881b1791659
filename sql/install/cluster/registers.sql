-- Decision registers of global transactions: the nodes' own (Paxos).

CREATE TABLE risk_alert.paxos_acceptor (
    gid         text COLLATE "C" PRIMARY KEY,
    promised    bigint NOT NULL DEFAULT -1,
    promised_by bigint NOT NULL DEFAULT 0,
    accepted    bigint NOT NULL DEFAULT -1,
    accepted_by bigint NOT NULL DEFAULT 0,
    value       text CONSTRAINT paxos_acceptor_value CHECK (value IN ('commit', 'abort')),
    decided     text CONSTRAINT paxos_acceptor_decided CHECK (decided IN ('commit', 'abort')),
    created_at  timestamptz NOT NULL DEFAULT clock_timestamp(),
    changed_at  timestamptz NOT NULL DEFAULT clock_timestamp()
) WITH (fillfactor = 50);
COMMENT ON TABLE risk_alert.paxos_acceptor IS
    'votes of this node about global transactions; what is lost or changed here can break a transaction apart';
COMMENT ON COLUMN risk_alert.paxos_acceptor.gid IS 'names the global transaction';
COMMENT ON COLUMN risk_alert.paxos_acceptor.promised IS 'ballot below which nothing is accepted any more; -1: none';
COMMENT ON COLUMN risk_alert.paxos_acceptor.promised_by IS 'whose ballot that is';
COMMENT ON COLUMN risk_alert.paxos_acceptor.accepted IS 'highest ballot that was accepted; -1: none';
COMMENT ON COLUMN risk_alert.paxos_acceptor.accepted_by IS 'whose ballot that is';
COMMENT ON COLUMN risk_alert.paxos_acceptor.value IS 'what was accepted';
COMMENT ON COLUMN risk_alert.paxos_acceptor.decided IS 'the outcome, if this node was told';
COMMENT ON COLUMN risk_alert.paxos_acceptor.created_at IS 'when this node first heard of the transaction, or the one that it has the vote from';
COMMENT ON COLUMN risk_alert.paxos_acceptor.changed_at IS 'when it last voted on it, or was told something';
COMMENT ON CONSTRAINT paxos_acceptor_pkey ON risk_alert.paxos_acceptor IS 'one row per global transaction';
COMMENT ON INDEX risk_alert.paxos_acceptor_pkey IS 'one row per global transaction';
CREATE INDEX paxos_acceptor_age ON risk_alert.paxos_acceptor (created_at);
COMMENT ON INDEX risk_alert.paxos_acceptor_age IS 'for the removal of old rows';
REVOKE ALL ON risk_alert.paxos_acceptor FROM PUBLIC;

-- A row for many votes: marking each of them would cost as much as the vote itself
CREATE TABLE risk_alert.paxos_forgotten (
    forgotten_at timestamptz NOT NULL DEFAULT clock_timestamp(),
    gids         text[] COLLATE "C" NOT NULL
);
ALTER TABLE risk_alert.paxos_forgotten REPLICA IDENTITY FULL;
COMMENT ON TABLE risk_alert.paxos_forgotten IS 'global transactions all of whose branches are finished: this node''s votes about them go after register_retention, and the row here with them';
COMMENT ON COLUMN risk_alert.paxos_forgotten.forgotten_at IS 'when this node was told so';
COMMENT ON COLUMN risk_alert.paxos_forgotten.gids IS 'which: names as in paxos_acceptor';
CREATE INDEX paxos_forgotten_age ON risk_alert.paxos_forgotten (forgotten_at);
COMMENT ON INDEX risk_alert.paxos_forgotten_age IS 'for the removal of old rows';
REVOKE ALL ON risk_alert.paxos_forgotten FROM PUBLIC;

CREATE TABLE risk_alert.paxos_admission (
    one               bool PRIMARY KEY DEFAULT true CONSTRAINT paxos_admission_one CHECK (one),
    incarnation       text NOT NULL,
    system_identifier numeric NOT NULL,
    timeline          bigint NOT NULL,
    database          oid NOT NULL,
    acceptors         text NOT NULL,
    admitted_at       timestamptz NOT NULL
);
COMMENT ON TABLE risk_alert.paxos_admission IS 'the server that may vote as this node, see paxos_admit()';
COMMENT ON COLUMN risk_alert.paxos_admission.one IS 'true: there is one row at most';
COMMENT ON COLUMN risk_alert.paxos_admission.incarnation IS 'a random number; a file that backups leave out has the same';
COMMENT ON COLUMN risk_alert.paxos_admission.system_identifier IS 'of the database cluster that was admitted, as in pg_control_system()';
COMMENT ON COLUMN risk_alert.paxos_admission.timeline IS 'on which it was then: another one means that it was restored or promoted';
COMMENT ON COLUMN risk_alert.paxos_admission.database IS 'OID of the database: a copy of it has no vote';
COMMENT ON COLUMN risk_alert.paxos_admission.acceptors IS 'the set of acceptors in which it votes';
COMMENT ON COLUMN risk_alert.paxos_admission.admitted_at IS 'when paxos_admit() was run here';
COMMENT ON INDEX risk_alert.paxos_admission_pkey IS 'one row';
REVOKE ALL ON risk_alert.paxos_admission FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._paxos_promise(acceptors text, node text, gid text, ballot bigint, proposer bigint,
        OUT granted bool, OUT promised bigint, OUT promised_by bigint, OUT accepted bigint, OUT accepted_by bigint,
        OUT value text, OUT decided text)
    RETURNS record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_acceptor_promise';
COMMENT ON FUNCTION risk_alert_internal._paxos_promise(text, text, text, bigint, bigint) IS
    'internal: other nodes ask this one to ignore lower ballots, and for what it has accepted';

CREATE FUNCTION risk_alert_internal._paxos_accept(acceptors text, node text, gid text, ballot bigint, proposer bigint, decision text,
        OUT granted bool, OUT promised bigint, OUT promised_by bigint, OUT accepted bigint, OUT accepted_by bigint,
        OUT value text, OUT decided text)
    RETURNS record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_acceptor_accept';
COMMENT ON FUNCTION risk_alert_internal._paxos_accept(text, text, text, bigint, bigint, text) IS
    'internal: other nodes ask this one to accept a decision';

CREATE FUNCTION risk_alert_internal._paxos_learn(acceptors text, node text, gid text,
        OUT granted bool, OUT promised bigint, OUT promised_by bigint, OUT accepted bigint, OUT accepted_by bigint,
        OUT value text, OUT decided text)
    RETURNS record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_acceptor_learn';
COMMENT ON FUNCTION risk_alert_internal._paxos_learn(text, text, text) IS
    'internal: other nodes ask this one for what it has accepted';

CREATE FUNCTION risk_alert_internal._paxos_decided(acceptors text, node text, gid text, decision text,
        OUT granted bool, OUT promised bigint, OUT promised_by bigint, OUT accepted bigint, OUT accepted_by bigint,
        OUT value text, OUT decided text)
    RETURNS record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_acceptor_decided';
COMMENT ON FUNCTION risk_alert_internal._paxos_decided(text, text, text, text) IS
    'internal: another node tells the outcome';

CREATE FUNCTION risk_alert_internal._paxos_forget(acceptors text, node text, gids text[]) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_acceptor_forget';
COMMENT ON FUNCTION risk_alert_internal._paxos_forget(text, text, text[]) IS
    'internal: all branches are finished, so the entries may go after register_retention';

CREATE FUNCTION risk_alert_internal._paxos_problem() RETURNS text
    LANGUAGE c VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_acceptor_problem';
COMMENT ON FUNCTION risk_alert_internal._paxos_problem() IS 'internal: why this node has no vote in the Paxos register; NULL: it has one';

CREATE FUNCTION risk_alert_internal._paxos_acceptors() RETURNS text[]
    LANGUAGE c STABLE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_acceptor_names';
COMMENT ON FUNCTION risk_alert_internal._paxos_acceptors() IS 'internal: names of the nodes whose majority is the Paxos register';

CREATE FUNCTION risk_alert_internal._paxos_identity() RETURNS text
    LANGUAGE c STABLE PARALLEL RESTRICTED AS 'MODULE_PATHNAME', 'ra_acceptor_identity';
COMMENT ON FUNCTION risk_alert_internal._paxos_identity() IS 'internal: the set of acceptors, as all of them must know it';

CREATE FUNCTION risk_alert_internal._paxos_admit(incarnation text) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_acceptor_admit';
COMMENT ON FUNCTION risk_alert_internal._paxos_admit(text) IS 'internal: lets this server vote, see paxos_admit()';

-- The votes of this node, in portions; problem: why it has no vote itself, so that it may lack some
CREATE FUNCTION risk_alert_internal._paxos_votes(after text, OUT votes jsonb, OUT next text, OUT problem text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_agg(to_jsonb(v)), CASE WHEN count(*) = 10000 THEN max(v.gid) END, risk_alert_internal._paxos_problem()
      FROM (SELECT a.gid, a.promised, a.promised_by, a.accepted, a.accepted_by, a.value, a.decided, a.created_at
              FROM risk_alert.paxos_acceptor a WHERE a.gid > after ORDER BY a.gid LIMIT 10000) v
$$;
COMMENT ON FUNCTION risk_alert_internal._paxos_votes(text) IS 'internal: votes of this node on transactions whose names come after that one; next: there are more';

-- An acceptor that has forgotten votes takes over those of all others.  Why nothing is undone by that:
--
-- 1. It has given no vote since it forgot any, and for so long (65 s, see paxos_admit()) that no proposer
--    counts on one that it gave before: a proposal lasts a minute at most.  So the promises it has
--    forgotten bind it no more.
-- 2. If something was decided with a forgotten vote, then by a majority, which had another member.  That
--    one, or whoever has taken over its votes, still has the ballot, or a higher one with the same value.  So this
--    acceptor has it now, too, and every majority that it is in will find it.
-- 3. What it takes over is no vote of its own: together with another acceptor's it might decide something
--    against a promise that it has forgotten, and whose proposer's request arrives late elsewhere.  So it is
--    stored with a ballot just below, which nobody else has: proposers find it, but nobody who counts
--    equal ballots does.
-- 4. To promise more than was asked for harms nobody.
--
-- test/model/commit.pml has this as AMNESIA.  It holds if the others have forgotten nothing themselves;
-- strict asks for that.  Nothing has to be decided for it, so no transaction can stand in its way.
CREATE FUNCTION risk_alert_internal._paxos_import(strict bool DEFAULT false) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    others text[] := array_remove(risk_alert_internal._paxos_acceptors(), current_setting('risk_alert.node_name'));
    other text;
    after text;
    part record;
BEGIN
    FOREACH other IN ARRAY others LOOP
        after := '';
        LOOP
            -- within a time: recovery has branches to finish
            SELECT v.votes, v.next, v.problem, a.error INTO part
              FROM risk_alert_internal._ask_nodes(ARRAY[other],
                       format('SELECT pg_catalog.to_jsonb(v) FROM risk_alert_internal._paxos_votes(%L) v', after),
                       answer_ms => 10000) a
              LEFT JOIN LATERAL jsonb_to_record(a.answer::jsonb) v (votes jsonb, next text, problem text) ON true;
            IF part.error IS NOT NULL THEN
                RAISE EXCEPTION 'acceptor "%" could not be asked what it knows', other
                    USING ERRCODE = 'object_not_in_prerequisite_state',
                          DETAIL = part.error,
                          HINT = 'With force => true it is not asked; do that only if no global transaction is in doubt on any node.';
            END IF;
            IF strict AND part.problem IS NOT NULL THEN
                RAISE EXCEPTION 'acceptor "%" has no vote itself', other
                    USING ERRCODE = 'object_not_in_prerequisite_state', DETAIL = part.problem,
                          HINT = 'Run risk_alert.paxos_admit() on both nodes.';
            END IF;
            INSERT INTO risk_alert.paxos_acceptor AS a (gid, promised, promised_by, accepted, accepted_by, value, decided, created_at)
            SELECT v.gid, v.promised, v.promised_by, v.accepted,
                   CASE WHEN v.accepted < 0 THEN v.accepted_by ELSE GREATEST(v.accepted_by, -9223372036854775807) - 1 END,
                   v.value, v.decided, COALESCE(v.created_at, clock_timestamp())
              FROM jsonb_to_recordset(part.votes) v (gid text, promised bigint, promised_by bigint,
                                                     accepted bigint, accepted_by bigint, value text, decided text,
                                                     created_at timestamptz)
                ON CONFLICT (gid) DO UPDATE
                   SET (promised, promised_by) =
                       (SELECT b.c, b.p FROM (VALUES (a.promised, a.promised_by), (EXCLUDED.promised, EXCLUDED.promised_by)) b (c, p)
                         ORDER BY b.c DESC, b.p DESC LIMIT 1),
                       (accepted, accepted_by, value) =
                       (SELECT b.c, b.p, b.v FROM (VALUES (a.accepted, a.accepted_by, a.value),
                                                          (EXCLUDED.accepted, EXCLUDED.accepted_by, EXCLUDED.value)) b (c, p, v)
                         ORDER BY b.c DESC, b.p DESC LIMIT 1),
                       decided = COALESCE(a.decided, EXCLUDED.decided), changed_at = clock_timestamp()
                 WHERE (EXCLUDED.promised, EXCLUDED.promised_by) > (a.promised, a.promised_by)
                    OR (EXCLUDED.accepted, EXCLUDED.accepted_by) > (a.accepted, a.accepted_by)
                    OR (a.decided IS NULL AND EXCLUDED.decided IS NOT NULL);
            after := part.next;
            EXIT WHEN after IS NULL;
        END LOOP;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._paxos_import(bool) IS
    'internal: takes over the votes of all other acceptors, see paxos_admit()';

CREATE FUNCTION risk_alert_internal._run_age() RETURNS interval
    LANGUAGE c VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    AS 'MODULE_PATHNAME', 'ra_run_age';
COMMENT ON FUNCTION risk_alert_internal._run_age() IS
    'internal: for how long this run of the server has had this extension in this database; NULL: its worker has not noted it yet';

-- A server that lost votes, or never had any, may vote again when it has taken over those of the others.
-- Proposals that count on its own end within a minute; what votes there were, was lost before this run, or
-- before the tables of this extension were made.  First that, then the others are asked.
CREATE FUNCTION risk_alert.paxos_admit(force bool DEFAULT false) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._paxos_problem() IS NULL
       AND (SELECT a.acceptors = risk_alert_internal._paxos_identity() FROM risk_alert_internal._paxos_admission() a) THEN
        RETURN risk_alert_internal._paxos_identity();
    END IF;
    IF NOT force THEN
        IF COALESCE(risk_alert_internal._run_age(), '0') < '65 s' THEN
            RAISE EXCEPTION 'this server has had this database for less than 65 seconds'
                USING ERRCODE = 'object_not_in_prerequisite_state',
                      DETAIL = 'Proposals that count on votes it may have lost can still be under way.',
                      HINT = format('Wait for %s s, or say force => true if no global transaction is in doubt on any node.',
                             ceil(65 - COALESCE(extract(epoch FROM risk_alert_internal._run_age()), 0)));
        END IF;
        PERFORM risk_alert_internal._paxos_import();
    END IF;
    RETURN risk_alert_internal._paxos_admit(gen_random_uuid()::text);
END
$$;
COMMENT ON FUNCTION risk_alert.paxos_admit(bool) IS
    'gives this server its vote in the Paxos register; needed at setup, after a restore or promotion, and after the '
    'set of acceptors has changed. It copies the votes of the other acceptors, unless `force` is true';
REVOKE ALL ON FUNCTION risk_alert.paxos_admit(bool) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._paxos_admission(OUT acceptors text, OUT admitted_at timestamptz)
    RETURNS SETOF record
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT a.acceptors, a.admitted_at FROM risk_alert.paxos_admission a
$$;
COMMENT ON FUNCTION risk_alert_internal._paxos_admission() IS 'internal: the set of acceptors that this node was admitted to';

-- Only where whoever promotes sees to it that the old primary server is gone: it could still vote
CREATE FUNCTION risk_alert_internal._paxos_may_return() RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT current_setting('risk_alert.paxos_readmit')::bool
       AND EXISTS (SELECT FROM risk_alert.paxos_admission a
                    WHERE a.system_identifier = (SELECT s.system_identifier::numeric FROM pg_control_system() s)
                      AND a.database = (SELECT d.oid FROM pg_database d WHERE d.datname = current_database())
                      AND a.acceptors = risk_alert_internal._paxos_identity())
       AND risk_alert_internal._paxos_problem() IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._paxos_may_return() IS
    'internal: has this server lost the vote that it was given, and shall it get it back by itself?';

CREATE FUNCTION risk_alert_internal._paxos_return() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._run_age() >= '65 s' THEN
        PERFORM risk_alert_internal._paxos_import(strict => true);
        PERFORM risk_alert_internal._paxos_admit(gen_random_uuid()::text);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._paxos_return() IS 'internal: gives this server its vote again, as soon as that is safe';

CREATE FUNCTION risk_alert_internal._register_propose(kind text, gid text, decision text, timeout int DEFAULT 5000) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_register_propose_fn';
COMMENT ON FUNCTION risk_alert_internal._register_propose(text, text, text, int) IS
    'internal: proposes a decision to a register (zookeeper, paxos), and returns what stands: commit, abort, or unknown and why';

CREATE FUNCTION risk_alert_internal._register_read(kind text, gid text, timeout int DEFAULT 5000) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_register_read_fn';
COMMENT ON FUNCTION risk_alert_internal._register_read(text, text, int) IS
    'internal: what stands in a register (zookeeper, paxos): commit, abort, none, or unknown and why';

CREATE FUNCTION risk_alert_internal._register_forget(kind text, gid text) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_register_forget_fn';
COMMENT ON FUNCTION risk_alert_internal._register_forget(text, text) IS
    'internal: tells a register (zookeeper, paxos) that all branches are finished';
