-- run_once(): every node's cron starts a job, and only one node runs it.
--
-- The time of a key's last run is stored in table once on a majority of the nodes.  A caller writes
-- to the nodes one by one, in name order, until it has a majority.  Any two majorities share a
-- node, so one of two concurrent callers finds the other's row locked there and waits for the
-- outcome.  No lock from the coordination service is needed, so none can be lost.  These writes and
-- the job's own form one global transaction.
--
-- The writes run as the extension's owner, as for the Paxos register, whose acceptors are the same
-- nodes.

CREATE TABLE risk_alert.once (
    key       text NOT NULL,
    called_at timestamptz NOT NULL,
    CONSTRAINT once_pkey PRIMARY KEY (key)
) WITH (fillfactor = 50);
COMMENT ON TABLE risk_alert.once IS 'when run_once() has run the job of a key last; a majority of the nodes knows it';
COMMENT ON COLUMN risk_alert.once.key IS 'names the job';
COMMENT ON COLUMN risk_alert.once.called_at IS 'when it was called for, by the clock of the node that did';
REVOKE ALL ON risk_alert.once FROM PUBLIC;
-- Include the table in dumps, so that a restore does not make jobs run again.
SELECT pg_catalog.pg_extension_config_dump('risk_alert.once', '');

-- Returns the start of the period that contains "at", by the calendar and clock of the session's time zone.
-- Periods begin half a minute early: cron starts jobs at full minutes, so nodes whose clocks differ slightly still
-- agree on the period.
CREATE FUNCTION risk_alert_internal._period_start(period interval, at timestamptz) RETURNS timestamptz
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    early interval := LEAST(interval '30 seconds', period / 2);
    shifted timestamptz := at + early;
    wall timestamp := shifted;
    months bigint := extract(year FROM period) * 12 + extract(month FROM period);
    month bigint;
    start timestamp;
BEGIN
    IF period <= interval '0' OR (months <> 0 AND period <> make_interval(months => months::int)) THEN
        RAISE EXCEPTION 'invalid period: "%"', period
            USING ERRCODE = 'invalid_parameter_value',
                  HINT = 'Give a number of months, or of days, hours, minutes and seconds: 1 day, for example.';
    ELSIF months <> 0 THEN
        month := (extract(year FROM wall)::bigint - 1) * 12 + extract(month FROM wall)::bigint - 1;
        month := month - month % months;
        start := make_date((month / 12)::int + 1, (month % 12)::int + 1, 1);
    ELSE
        start := date_bin(period, wall, '2001-01-01');      -- a Monday, with which weeks begin
    END IF;
    -- When summer time ends, an hour occurs twice, and the cast picks the second one.  Correct a start that thus
    -- lies in the future.
    RETURN CASE WHEN start::timestamptz > shifted THEN shifted - (wall - start) ELSE start::timestamptz END - early;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._period_start(interval, timestamptz) IS 'internal: see run_once()';

-- Records on this node that the job runs now.  Returns false if it has already run in this period.  A recorded time
-- far in the future comes from a wrong clock, and is ignored.
CREATE FUNCTION risk_alert_internal._claim_run(nodes text, key text, since timestamptz, called_at timestamptz) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- Refuse if this node knows a different set of nodes than the caller, since majorities of different sets need
    -- not overlap
    IF nodes IS NOT NULL THEN
        IF nodes <> risk_alert_internal._paxos_identity() THEN
            RAISE EXCEPTION 'node "%" knows other nodes', current_setting('risk_alert.node_name')
                USING ERRCODE = 'object_not_in_prerequisite_state', SCHEMA = 'risk_alert', TABLE = 'once',
                      DETAIL = format('It knows %s, and the job is to run once on %s.', risk_alert_internal._paxos_identity(), nodes),
                      HINT = 'Make a server for each node on all nodes, or set risk_alert.paxos_acceptors to the same value on all.';
        END IF;
    END IF;
    INSERT INTO risk_alert.once AS o VALUES (key, called_at)
        ON CONFLICT ON CONSTRAINT once_pkey DO UPDATE SET called_at = EXCLUDED.called_at
         WHERE o.called_at < since OR o.called_at > clock_timestamp() + interval '1 hour';
    RETURN FOUND;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._claim_run(text, text, timestamptz, timestamptz) IS 'internal: other nodes tell this one that they run a job, see run_once()';

-- Calls _claim_run() on a majority of the nodes, within this transaction.  DateStyle is fixed so that the other
-- nodes read the times correctly.
CREATE FUNCTION risk_alert_internal._claim_period(key text, period interval) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO, YMD'
AS $$
DECLARE
    own text := current_setting('risk_alert.node_name', true);
    called_at timestamptz := clock_timestamp();
    since timestamptz := risk_alert_internal._period_start(period, called_at);
    nodes text[];
    other text;
    identity text;
    granted bool;
    claims int := 0;
    away text;
    concerned text;
BEGIN
    IF key IS NULL OR period IS NULL THEN
        RAISE EXCEPTION '% must not be null', CASE WHEN key IS NULL THEN 'key' ELSE 'period' END
            USING ERRCODE = 'null_value_not_allowed';
    ELSIF octet_length(key) > 255 THEN
        RAISE EXCEPTION 'the key is too long' USING ERRCODE = 'invalid_parameter_value', DETAIL = 'It may have 255 bytes.';
    END IF;
    -- The claims must commit together with what is written here, so this node's own commit decides
    PERFORM set_config('risk_alert.commit_register', 'local', true);
    IF (SELECT count(*) FROM risk_alert.nodes n WHERE n.added AND n.name <> own) > 0 THEN
        nodes := risk_alert_internal._paxos_acceptors();
        identity := risk_alert_internal._paxos_identity();
    ELSE
        nodes := ARRAY[own];
    END IF;
    FOREACH other IN ARRAY nodes LOOP
        BEGIN
            IF other = own THEN
                granted := risk_alert_internal._claim_run(identity, key, since, called_at);
            ELSE
                granted := risk_alert.global_execute(other,
                    'SELECT FROM risk_alert_internal._claim_run($1, $2, $3::pg_catalog.timestamptz, $4::pg_catalog.timestamptz) c WHERE c',
                    ARRAY[identity, key, since::text, called_at::text]) > 0;
            END IF;
            claims := claims + 1;
        EXCEPTION WHEN connection_exception OR object_not_in_prerequisite_state THEN
            -- Treat a node that is unreachable, passive or under the wrong name as absent, but raise the error of
            -- one that knows a different set of nodes
            GET STACKED DIAGNOSTICS concerned = TABLE_NAME;
            IF concerned = 'once' OR SQLSTATE !~ '^(08|55000)' THEN
                RAISE;
            END IF;
            away := concat_ws('; ', away, SQLERRM);
        END;
        EXIT WHEN NOT granted OR claims > cardinality(nodes) / 2;
    END LOOP;
    IF claims = 0 OR (granted AND claims <= cardinality(nodes) / 2) THEN
        RAISE EXCEPTION 'too few nodes can be asked whether the job has run'
            USING ERRCODE = 'object_not_in_prerequisite_state',
                  DETAIL = format('More than half of %s must answer: %s.', array_to_string(nodes, ', '), away);
    END IF;
    RETURN granted;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._claim_period(text, interval) IS 'internal: may this transaction run the job? See run_once()';

CREATE FUNCTION risk_alert_internal._run_job(sql text) RETURNS bool
    LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_run_job';
COMMENT ON FUNCTION risk_alert_internal._run_job(text) IS 'internal: runs statements with the caller''s rights and settings; true';

CREATE FUNCTION risk_alert.run_once(key text, period interval, sql text) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN risk_alert_internal._claim_period(key, period) THEN risk_alert_internal._run_job(sql) ELSE false END;
COMMENT ON FUNCTION risk_alert.run_once(text, interval, text) IS
    'runs a job unless a node of the cluster has already run the job with this key in the current period (such as 1 '
    'day), and returns whether it ran. If the job is running elsewhere, the call waits, and takes over if that run '
    'fails';
REVOKE ALL ON FUNCTION risk_alert.run_once(text, interval, text) FROM PUBLIC;
