-- Feeds: subscriptions that fill watched and referenced tables.  See doc/managed.md.

CREATE TABLE risk_alert.followed (
    relation    regclass PRIMARY KEY,
    since       timestamptz NOT NULL,
    left_out    name[],
    differs_in  oid,
    labels      text[],
    gone_labels text[],
    write_back  name,
    definition  jsonb
);
COMMENT ON TABLE risk_alert.followed IS 'tables that risk-alert-console follow has subscribed to';
COMMENT ON COLUMN risk_alert.followed.relation IS 'the table, which may be gone';
COMMENT ON COLUMN risk_alert.followed.since IS 'rows of the initial copy with an earlier event time are history';
COMMENT ON COLUMN risk_alert.followed.left_out IS 'columns of the source that must not be replicated';
COMMENT ON COLUMN risk_alert.followed.differs_in IS 'the subscription whose source has rows that are missing here or differ, or NULL';
COMMENT ON COLUMN risk_alert.followed.labels IS 'the labels of the enums in its columns at the source';
COMMENT ON COLUMN risk_alert.followed.gone_labels IS 'those that they no longer have';
COMMENT ON COLUMN risk_alert.followed.write_back IS 'the column that takes verdicts at the source, or NULL';
COMMENT ON COLUMN risk_alert.followed.definition IS 'its defaults and constraints at the source, as last applied';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.followed', '');

CREATE FUNCTION risk_alert.confirm() RETURNS trigger
    LANGUAGE c AS 'MODULE_PATHNAME', 'ra_confirm';
COMMENT ON FUNCTION risk_alert.confirm() IS
    'trigger function (BEFORE INSERT [OR UPDATE], FOR EACH ROW, ENABLE REPLICA) with which a replicated row replaces '
    'the reservation that has its primary key; see doc/exact/feeds.md';
REVOKE ALL ON FUNCTION risk_alert.confirm() FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._subscription_progress(
        subscription oid, pid int, message_at timestamptz, keepalive_at timestamptz, keepalive_lsn pg_lsn, errors bigint,
        OUT complete_at timestamptz, OUT first_seen timestamptz, OUT failing bool)
    RETURNS record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_subscription_progress';
COMMENT ON FUNCTION risk_alert_internal._subscription_progress(oid, int, timestamptz, timestamptz, pg_lsn, bigint) IS
    'internal: takes an observation of a running subscription, and returns until when it has applied everything';

CREATE FUNCTION risk_alert_internal._missing_columns(subscription oid) RETURNS text
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_missing_columns';
COMMENT ON FUNCTION risk_alert_internal._missing_columns(oid) IS
    'internal: returns and forgets the latest error of a subscription that a migration at its source can cause';

CREATE FUNCTION risk_alert_internal._is_resuming(subscription oid) RETURNS bool
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_is_resuming';
COMMENT ON FUNCTION risk_alert_internal._is_resuming(oid) IS 'internal: has a subscription just stopped for a migration?';

-- Returns the subscriptions that fill watched and referenced tables, with their problems.  An idle source reports
-- within wal_receiver_timeout, so only a longer silence counts as "behind".  Single partitions that are no longer
-- published are not a problem, since the source drops old ones.
--
-- Catalog columns that some PostgreSQL versions lack are read through to_jsonb().
CREATE FUNCTION risk_alert_internal._feeds()
    RETURNS TABLE (stream_id int, relation regclass, subscription name, problem text, copying bool, missing regclass[],
                   complete_at timestamptz)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE ROWS 10
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
DECLARE
    far interval := COALESCE(NULLIF(current_setting('wal_receiver_timeout')::interval, '0'), '1 minute') + '10 seconds';
BEGIN
    IF NOT EXISTS (SELECT FROM pg_subscription_rel) AND NOT EXISTS (SELECT FROM risk_alert.followed) THEN
        RETURN;
    END IF;
    RETURN QUERY
        WITH subscribed AS MATERIALIZED (
            SELECT COALESCE(pg_partition_root(b.srrelid), b.srrelid::regclass) AS relation, b.srsubid, b.srrelid,
                   b.srsubstate NOT IN ('s', 'r') AS copying, b.srsubstate = 'i' AS unstarted,
                   x.unpublished IS TRUE AS unpublished, x.blocks_updates, x.slot_lost
              FROM pg_subscription_rel b
              LEFT JOIN risk_alert.publication_fault x ON (x.subscription, x.relation) = (b.srsubid, b.srrelid)
        ), fed AS (
            SELECT b.relation, b.srsubid, bool_or(b.copying) AS copying, bool_or(b.srrelid = b.relation) AS whole,
                   bool_or(b.unpublished AND b.srrelid = b.relation) OR bool_and(b.unpublished) AS unpublished,
                   bool_or(b.blocks_updates) AS blocks_updates, bool_and(b.unstarted) AS unstarted,
                   bool_or(b.slot_lost) AS slot_lost
              FROM subscribed b GROUP BY 1, 2
             UNION ALL
            SELECT f.relation, NULL, false, true, false, false, false, false FROM risk_alert.followed f
             WHERE f.relation NOT IN (SELECT b.relation FROM subscribed b)
        )
        SELECT u.stream_id, f.relation, s.subname,
               CASE WHEN s.oid IS NULL THEN 'gone'
                    WHEN NOT s.subenabled THEN 'disabled'
                    WHEN w.pid IS NULL AND f.unstarted AND e.apply_error_count = 0
                         AND COALESCE(to_jsonb(e) -> 'sync_table_error_count', to_jsonb(e) -> 'sync_error_count') = '0' THEN 'starting'
                    WHEN f.slot_lost THEN 'slot_lost'
                    WHEN (w.pid IS NULL OR p.failing) AND NOT risk_alert_internal._is_resuming(s.oid) THEN 'failing'
                    WHEN f.unpublished THEN 'unpublished'
                    WHEN f.blocks_updates THEN 'blocks_updates'
                    WHEN f.copying THEN 'copying'
                    WHEN GREATEST(p.complete_at, p.first_seen) < clock_timestamp() - far THEN 'behind' END,
               f.copying,
               CASE WHEN NOT f.whole THEN ARRAY(
                    SELECT t.relid FROM risk_alert_internal._partitions(f.relation) t
                     WHERE t.isleaf AND t.relid NOT IN (
                            SELECT l.relid FROM subscribed b, risk_alert_internal._partitions(b.srrelid) l
                             WHERE b.relation = f.relation)) END,
               CASE WHEN f.copying OR f.unpublished OR f.slot_lost OR p.complete_at IS NULL THEN '-infinity'
                    ELSE p.complete_at END
          FROM fed f
          JOIN (SELECT t.stream_id, t.relation FROM risk_alert.stream t
                 UNION SELECT r.stream_id, r.relation FROM risk_alert.reference r) u USING (relation)
          LEFT JOIN pg_subscription s ON s.oid = f.srsubid
          LEFT JOIN LATERAL (SELECT * FROM pg_stat_get_subscription(s.oid) g WHERE g.subid = s.oid AND g.relid IS NULL
                                AND to_jsonb(g) ->> 'worker_type' IS DISTINCT FROM 'sequence synchronization'
                              ORDER BY g.latest_end_time DESC NULLS LAST LIMIT 1) w ON true
          LEFT JOIN LATERAL pg_stat_get_subscription_stats(s.oid) e ON true
          LEFT JOIN LATERAL risk_alert_internal._subscription_progress(
                        s.oid, w.pid, w.last_msg_send_time, w.latest_end_time, COALESCE(w.latest_end_lsn, '0/0'),
                        e.apply_error_count) p ON true
         WHERE risk_alert_internal._table_exists(f.relation);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._feeds() IS
    'internal: the subscriptions of the tables that each stream reads, and what is wrong with them';

-- Counts the subscriptions that feed a table.  That of a followed table is left out, since _feeds() already reports
-- if it is missing.
CREATE FUNCTION risk_alert_internal._count_subscriptions(of_table regclass) RETURNS int
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN (SELECT count(DISTINCT b.srsubid) - count(DISTINCT f.relation)
              FROM pg_subscription_rel b LEFT JOIN risk_alert.followed f ON f.relation = of_table
             WHERE COALESCE(pg_partition_root(b.srrelid), b.srrelid::regclass) = of_table);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._count_subscriptions(regclass) IS 'internal: how many subscriptions made by hand feed a table';

-- Returns a table's subscriptions, and whether all began by copying it.  One with copy_data = false is recognized
-- by being ready without an LSN.
CREATE FUNCTION risk_alert_internal._subscriptions_of(of_table regclass, OUT subids oid[], OUT copied bool)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    SELECT COALESCE(array_agg(DISTINCT b.srsubid), '{}'), bool_and(b.srsubstate <> 'r' OR b.srsublsn IS NOT NULL) IS TRUE
      INTO subids, copied
      FROM pg_subscription_rel b WHERE COALESCE(pg_partition_root(b.srrelid), b.srrelid::regclass) = of_table;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._subscriptions_of(regclass) IS
    'internal: the subscriptions that feed a table, and whether all of them began with a copy';

CREATE FUNCTION risk_alert_internal._interrupted_feeds()
    RETURNS TABLE (stream_id int, relation regclass, dropped bool, fed bool, since timestamptz)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT k.stream_id, k.relation, k.subscriptions > n, s.subids <> '{}', COALESCE(k.dropped_at, now())
          FROM (SELECT * FROM risk_alert.known_table x
                 WHERE (x.subscriptions > 0 OR x.gap IS NOT NULL) AND risk_alert_internal._table_exists(x.relation) OFFSET 0) k,
               risk_alert_internal._count_subscriptions(k.relation) n, risk_alert_internal._subscriptions_of(k.relation) s
         WHERE k.subscriptions > n OR (k.gap IS NOT NULL AND s.subids <> '{}' AND (k.gap && s.subids OR NOT s.copied));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._interrupted_feeds() IS
    'internal: the tables that have lost a subscription made by hand, or have missed changes and were not copied since';

-- Records the state of the feeds in known_table.  The worker calls this even if periodic checks are turned off.  It
-- writes only what has changed, and never waits for a row lock.
--
-- known_table.gap is NULL if no rows can be missing.  Otherwise it lists the subscriptions, perhaps none, whose copy of
-- the table is older than the gap.  The gap ends once only other subscriptions feed the table, and they have copied it.
CREATE FUNCTION risk_alert_internal._note_feeds() RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    fed regclass[];
    losing regclass[];
    t record;
BEGIN
    SELECT array_agg(f.relation), array_agg(f.relation) FILTER (WHERE f.problem IN ('slot_lost', 'unpublished'))
      INTO fed, losing FROM risk_alert_internal._feeds() f;
    FOR t IN
        SELECT k.stream_id, k.relation, k.version, s.subids, g.gap, d.dropped_at, GREATEST(k.subscriptions, n) AS most
          FROM (SELECT x.xmin AS version, x.*, x.relation = ANY (losing) AS loses FROM risk_alert.known_table x
                 WHERE x.subscriptions > 0 OR x.fed_by <> '{}' OR x.relation = ANY (fed) OFFSET 0) k,
               risk_alert_internal._count_subscriptions(k.relation) n, risk_alert_internal._subscriptions_of(k.relation) s,
               LATERAL (SELECT CASE WHEN NOT k.fed_by <@ s.subids
                                    THEN ARRAY(SELECT o FROM unnest(k.fed_by) o WHERE o = ANY (s.subids))
                                    WHEN k.gap && s.subids OR NOT s.copied THEN k.gap END) g (gap),
               LATERAL (SELECT CASE WHEN n < k.subscriptions OR (g.gap IS NOT NULL AND s.subids <> '{}' AND k.loses IS NOT TRUE)
                                    THEN COALESCE(k.dropped_at, now()) END) d (dropped_at)
         WHERE n > k.subscriptions OR (s.subids, g.gap, d.dropped_at) IS DISTINCT FROM (k.fed_by, k.gap, k.dropped_at)
    LOOP
        UPDATE risk_alert.known_table k SET subscriptions = t.most, dropped_at = t.dropped_at, fed_by = t.subids, gap = t.gap
         WHERE k.ctid = (SELECT x.ctid FROM risk_alert.known_table x
                          WHERE (x.stream_id, x.relation) = (t.stream_id, t.relation) AND x.xmin = t.version
                            FOR UPDATE SKIP LOCKED);
    END LOOP;
    RETURN fed IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_feeds() IS
    'internal: records in known_table which subscriptions feed each table, and its gaps; false if there is no feed';

-- Returns the time up to which a stream's feeds have delivered all rows.  An interrupted feed holds that back for
-- an hour only, since the missing rows may never come.
CREATE FUNCTION risk_alert_internal._fed_until(of_stream int) RETURNS timestamptz
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
BEGIN
    IF EXISTS (SELECT FROM (SELECT i.stream_id FROM risk_alert_internal._interrupted_feeds() i
                             WHERE i.since > now() - interval '1 hour'
                             UNION ALL
                            SELECT f.stream_id FROM risk_alert_internal._filtered_feeds() f WHERE NOT f.accepted
                             UNION ALL
                            SELECT k.stream_id FROM risk_alert.source_table t JOIN risk_alert.followed f ON f.relation = t.relation
                              JOIN risk_alert.known_table k ON k.relation = f.relation
                             WHERE t.replaced AND f.differs_in = t.subscription
                                OR t.migrating AND t.source_oid <> (t.shape ->> 'oid')::oid) d
                WHERE d.stream_id = of_stream
                   OR d.stream_id IN (SELECT e.source_id FROM risk_alert.feature e WHERE e.stream_id = of_stream)) THEN
        RETURN '-infinity';
    END IF;
    RETURN (SELECT COALESCE(min(CASE WHEN EXISTS (
                        SELECT f.stream_id, 'feed_partition', risk_alert_internal._qualified(m) FROM unnest(f.missing) m
                        EXCEPT SELECT a.stream_id, a.name, a.object FROM risk_alert.accepted_cause a)
                   THEN '-infinity' ELSE f.complete_at END), 'infinity')
              FROM risk_alert_internal._feeds() f
             WHERE f.stream_id = of_stream
                OR f.stream_id IN (SELECT e.source_id FROM risk_alert.feature e WHERE e.stream_id = of_stream));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._fed_until(int) IS
    'internal: the time before which all rows that a stream reads have arrived; infinity if no subscription feeds it';
