-- Lets decide() and payable() wait until the followed tables have all that their sources have committed.
--
-- A call reads the end of the source's WAL, and waits until the feed has passed it.  The replication origin cannot show that,
-- since it advances before the applied transaction is visible.  The apply worker's messages can, since it takes them in turn:
-- a keepalive at that position, or any message from beyond it, comes after all earlier commits.

CREATE FUNCTION risk_alert_internal._query_kept(subscription oid, conninfo text, query text, deadline timestamptz) RETURNS text
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_query_kept';
COMMENT ON FUNCTION risk_alert_internal._query_kept(oid, text, text, timestamptz) IS
    'internal: the value of a query at a source, through a connection that the session keeps; NULL after a failure';

CREATE FUNCTION risk_alert_internal._await_check(subscription oid) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_await_check';
COMMENT ON FUNCTION risk_alert_internal._await_check(oid) IS 'internal: has a source checked, and waits some seconds at most for that';

-- Returns NULL unless the feed is connected.  Only one server can be, since the source gives its slot to one at a time.
CREATE FUNCTION risk_alert_internal._has_passed(of_subscription oid, lsn pg_lsn) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT bool_or(w.received_lsn > lsn OR w.latest_end_lsn >= lsn IS TRUE) FROM pg_stat_get_subscription(NULL) w
             WHERE w.subid = of_subscription AND w.relid IS NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._has_passed(oid, pg_lsn) IS 'internal: is all that a source has committed up to here visible?';

CREATE FUNCTION risk_alert_internal._refuse_stale(of_table regclass, reason text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE serialization_failure USING MESSAGE = format('table %s may lack changes of its source', of_table), DETAIL = reason,
        HINT = 'Nothing was decided, so try again. If this lasts, see risk_alert.protection.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._refuse_stale(regclass, text) IS 'internal: raises the error for a followed table that is not up to date';

-- Waits until a feed has passed a position.  The source sends only flushed WAL, and no keepalive for a position that the feed
-- has confirmed.  So if the feed does not get there at once, the source commits an empty message, which ends both delays.
CREATE FUNCTION risk_alert_internal._await_position(subid oid, conninfo text, lsn pg_lsn, deadline timestamptz) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    polls int := 0;
BEGIN
    WHILE risk_alert_internal._has_passed(subid, lsn) IS NOT TRUE LOOP
        IF clock_timestamp() > deadline THEN
            RETURN false;
        ELSIF polls = 1 THEN
            PERFORM risk_alert_internal._query_kept(subid, conninfo,
                'SET LOCAL synchronous_commit = local; SELECT CASE WHEN NOT pg_catalog.pg_is_in_recovery() '
                'THEN pg_catalog.pg_logical_emit_message(true, ''risk_alert'', text '''') END', deadline);
        ELSE
            PERFORM pg_sleep(LEAST(1 + polls / 10, 20) / 1000.0);
        END IF;
        polls := polls + 1;
    END LOOP;
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._await_position(oid, text, pg_lsn, timestamptz) IS
    'internal: waits until _has_passed(); false if the deadline comes first';

-- Waits for one subscription.  Its connection string is used only while the feed is connected, which shows that the string has
-- passed the server's checks.  The source also returns a stamp of each table's definition.  If one has changed, the tables may
-- have other defaults or have left the publication, so the source is checked first.
CREATE FUNCTION risk_alert_internal._catch_up_with(subid oid, tables regclass[], deadline timestamptz) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
DECLARE
    known record;
    answer text;
    partial regclass;
BEGIN
    LOOP
        SELECT min(s.subconninfo) AS conninfo, string_agg(f.definition ->> 'stamp', ' ' ORDER BY f.relation) AS stamps,
               count(*) = count(f.definition) AS checked,
               string_agg(', ' || risk_alert_internal._stamp_sql(quote_literal(f.definition ->> 'oid')), '' ORDER BY f.relation) AS sql
          INTO known FROM risk_alert.followed f, pg_subscription s WHERE f.relation = ANY (tables) AND s.oid = subid;
        IF risk_alert_internal._has_passed(subid, '0/0') IS NULL THEN
            answer := NULL;
            PERFORM pg_sleep(0.02);
        ELSE
            answer := risk_alert_internal._query_kept(subid, known.conninfo, concat(
                'SELECT pg_catalog.concat_ws('' '', CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn() '
                'ELSE pg_catalog.pg_current_wal_insert_lsn() END', known.sql, ')'), deadline);
            IF answer IS NULL THEN
                PERFORM risk_alert_internal._refuse_stale(tables[1], 'The source does not answer. The server log says why.');
            END IF;
            EXIT WHEN known.checked AND answer = concat_ws(' ', split_part(answer, ' ', 1), known.stamps);
            PERFORM risk_alert_internal._await_check(subid);
        END IF;
        IF clock_timestamp() > deadline THEN
            PERFORM risk_alert_internal._refuse_stale(tables[1], CASE WHEN answer IS NULL THEN 'Its feed is not connected.'
                                                                      ELSE 'A migration at the source has yet to be applied.' END);
        END IF;
    END LOOP;

    FOR partial IN SELECT x.relation FROM risk_alert.publication_fault x
                    WHERE x.subscription = subid AND x.relation = ANY (tables::oid[])
                      AND (x.unpublished OR x.omitted <> '{}' AND x.relation IN (
                               SELECT f.relation FROM risk_alert_internal._filtered_feeds() f WHERE NOT f.accepted))
    LOOP
        PERFORM risk_alert_internal._refuse_stale(partial, 'The source does not publish all its changes.');
    END LOOP;
    IF NOT risk_alert_internal._await_position(subid, known.conninfo, split_part(answer, ' ', 1)::pg_lsn, deadline) THEN
        PERFORM risk_alert_internal._refuse_stale(tables[1], 'Its feed is behind.');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._catch_up_with(oid, regclass[], timestamptz) IS 'internal: the part of _catch_up() for one subscription';

CREATE FUNCTION risk_alert_internal._catch_up(of_stream int, milliseconds int) RETURNS bool
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
DECLARE
    deadline CONSTANT timestamptz := clock_timestamp() + milliseconds * interval '1 ms';
    feed record;
BEGIN
    FOR feed IN
        SELECT s.oid, s.subenabled, array_agg(f.relation) AS tables,
               min(f.relation::oid) FILTER (WHERE b.srsubstate NOT IN ('s', 'r')) AS copied
          FROM risk_alert.followed f LEFT JOIN pg_subscription_rel b ON b.srrelid = f.relation
          LEFT JOIN pg_subscription s ON s.oid = b.srsubid
         WHERE f.relation IN (SELECT t.relation FROM risk_alert.stream t
                               WHERE t.stream_id = of_stream
                                  OR t.stream_id IN (SELECT e.source_id FROM risk_alert.feature e WHERE e.stream_id = of_stream)
                               UNION ALL
                              SELECT r.relation FROM risk_alert.reference r WHERE r.stream_id = of_stream)
         GROUP BY 1, 2
    LOOP
        IF feed.subenabled IS NOT TRUE THEN
            PERFORM risk_alert_internal._refuse_stale(feed.tables[1], 'No enabled subscription feeds it.');
        ELSIF feed.copied IS NOT NULL THEN
            PERFORM risk_alert_internal._refuse_stale(feed.copied, 'It is being copied.');
        END IF;
        PERFORM risk_alert_internal._catch_up_with(feed.oid, feed.tables, deadline);
    END LOOP;
    RETURN true;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._catch_up(int, int) IS
    'internal: waits until the followed tables that a stream reads are up to date, or raises an error';
