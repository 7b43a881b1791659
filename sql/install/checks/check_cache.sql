-- check_setup(), the window cache: are many windows read from the table, and what would help?

CREATE FUNCTION risk_alert_internal._window_columns(stream_id int,
        OUT entity text, OUT entity_attnums int2[], OUT attnum int2, OUT seconds float8, OUT most_events int,
        OUT window_bytes float8, OUT event_bytes float8)
    RETURNS SETOF record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE ROWS 10
    AS 'MODULE_PATHNAME', 'ra_list_window_columns';
COMMENT ON FUNCTION risk_alert_internal._window_columns(int) IS
    'internal: the columns that a stream''s windows are built from, and their length and size';

-- Estimates the number and size of a stream's windows.  It uses only the statistics of ANALYZE, so it is fast on any
-- table.  They are read for each partition, since autovacuum does not analyze the parent.  The events are those of the
-- busiest period as long as the window, by the histograms of the event time, and are assumed to fall on the entities at
-- random.
CREATE FUNCTION risk_alert_internal._expected_windows(s risk_alert.stream)
    RETURNS TABLE (entity text, seconds float8, entities float8, events float8, bytes float8)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
#variable_conflict use_column
BEGIN
    RETURN QUERY
        WITH stats AS MATERIALIZED (
            SELECT p.isleaf, c.oid, c.reltuples::float8 AS tuples, x.*
              FROM risk_alert_internal._partitions(s.relation) p
              JOIN pg_class c ON c.oid = p.relid AND c.reltuples > 0
              JOIN pg_namespace n ON n.oid = c.relnamespace,
                   LATERAL (SELECT t.attname, t.null_frac, t.n_distinct, t.most_common_freqs AS shares,
                                   CASE WHEN t.attname = s.event_time THEN t.most_common_vals::text END AS common,
                                   CASE WHEN t.attname = s.event_time THEN t.histogram_bounds::text END AS bounds
                              FROM pg_stats t
                             WHERE t.schemaname = n.nspname AND t.tablename = c.relname AND t.inherited <> p.isleaf
                            OFFSET 0) x),
        bucket AS MATERIALIZED (
            SELECT date_part('epoch', b.at) AS ends, date_part('epoch', b.at) - date_part('epoch', b.begins) AS width,
                   t.tuples * b.share AS events
              FROM stats t,
                   LATERAL (SELECT h.at, lag(h.at) OVER (ORDER BY h.at) AS begins,
                                   (1 - t.null_frac - COALESCE((SELECT sum(f) FROM unnest(t.shares) f), 0))
                                   / NULLIF(count(*) OVER () - 1, 0) AS share
                              FROM unnest(t.bounds::timestamptz[]) h (at)
                             UNION ALL
                            SELECT v.at, v.at, v.share FROM unnest(t.common::timestamptz[], t.shares) v (at, share)) b
             WHERE t.isleaf AND isfinite(b.at) AND isfinite(b.begins))
        SELECT w.entity, w.seconds, entities, e.events,
               entities * w.window_bytes + LEAST(e.events, entities * w.most_events) * w.event_bytes
          FROM (SELECT DISTINCT c.entity, c.entity_attnums, c.seconds, c.most_events, c.window_bytes, c.event_bytes
                  FROM risk_alert_internal._window_columns(s.stream_id) c) w,
               LATERAL (SELECT COALESCE(exp(sum(ln(GREATEST(c.different, 1)))), 1) AS different,
                               COALESCE(min(c.present), 1) AS present
                          FROM (SELECT max(CASE WHEN t.n_distinct < 0 THEN -t.n_distinct * t.tuples ELSE t.n_distinct END)
                                           AS different, max(1 - t.null_frac) AS present
                                  FROM pg_attribute a JOIN stats t USING (attname)
                                 WHERE a.attrelid = s.relation AND a.attnum = ANY (w.entity_attnums)
                                 GROUP BY a.attnum) c) d,
               LATERAL (SELECT d.present * max(p.events) AS events
                          FROM (SELECT sum(b.events * w.seconds / GREATEST(b.width, w.seconds))
                                           OVER (ORDER BY b.ends RANGE w.seconds PRECEDING) AS events
                                  FROM bucket b) p) e,
               -- a computed entity has no statistics, so estimate the number of entities from the number of events
               -- alone
               LEAST(d.different, 1e6 * e.events) possible,
               float8(possible * (1 - exp(-LEAST(e.events / NULLIF(possible, 0), 50)))) entities
         WHERE e.events > 0;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._expected_windows(risk_alert.stream) IS
    'internal: for each entity of stat_features, estimates of the windows that have events; none without statistics';

-- Advises covering indexes for the given entities of stat_features.  All windows with the same entity columns share
-- one index.  No index is advised that would include a column that is set after the INSERT, since that UPDATE could
-- not be HOT and would write to every index.  A column counts as such if the stream rescores it or has seen it
-- updated lately, or if it is a nullable boolean or enum.
CREATE FUNCTION risk_alert_internal._check_covering(s risk_alert.stream, entities text[])
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH needed AS (
        SELECT ARRAY(SELECT a.attname
                       FROM unnest(w.entity_attnums) WITH ORDINALITY e (attnum, n)
                       JOIN pg_attribute a ON a.attrelid = s.relation AND a.attnum = e.attnum
                      ORDER BY e.n) AS entity,
               array_agg(DISTINCT w.attnum) AS attnums
          FROM risk_alert_internal._window_columns(s.stream_id) w
         WHERE w.entity_attnums IS NOT NULL
         GROUP BY w.entity_attnums HAVING bool_or(w.entity = ANY (entities)))
    SELECT 'index', 'info', s.name,
           'a covering index would speed up entities that are not in memory',
           format('Windows by %s that are not in memory are read from the table. With this index, rows that '
                  'VACUUM has seen come from the index alone. It can replace the index on (%s).',
                  risk_alert_internal._column_list(n.entity),
                  risk_alert_internal._column_list(n.entity || s.event_time))
           || COALESCE(' Rows with more than about 2,700 bytes in '
                       || risk_alert_internal._column_list(c.unbounded)
                       || ' could no longer be stored.', ''),
           risk_alert_internal._create_index(s.relation, n.entity || s.event_time, false)
           || COALESCE(' INCLUDE (' || risk_alert_internal._column_list(c.included) || ')', '')
      FROM needed n,
           LATERAL (SELECT array_agg(a.attname ORDER BY a.attnum) AS included,
                           array_agg(a.attname ORDER BY a.attnum) FILTER (
                               WHERE a.attlen < 0 AND t.typcategory <> 'N'
                                 AND NOT (t.typcategory = 'S' AND a.atttypmod BETWEEN 0 AND 260)
                           ) AS unbounded,
                           count(*) FILTER (WHERE a.attgenerated = 'v') AS virtual,
                           bool_or(t.typcategory IN ('B', 'E') AND NOT a.attnotnull
                                   OR EXISTS (SELECT FROM risk_alert.rescore r
                                               WHERE r.stream_id = s.stream_id AND a.attname = ANY (r.columns))
                                   OR EXISTS (SELECT FROM risk_alert.row_change u
                                               WHERE u.stream_id = s.stream_id AND u.kind = 'U' AND u.attnum = a.attnum
                                                 AND u.first_day >= current_date - 2)) AS is_set_later,
                           count(*) + cardinality(n.entity) + 1 AS width
                      FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                     WHERE a.attrelid = s.relation AND a.attnum = ANY (n.attnums)
                       AND a.attname <> ALL (n.entity || s.event_time)) c
     WHERE c.virtual = 0 AND c.is_set_later IS NOT TRUE AND c.width <= current_setting('max_index_keys')::int
       -- Advise no index on a column of unbounded length if the TOAST table is in use, since a long value would
       -- make the build fail
       AND (c.unbounded IS NULL OR NOT EXISTS (
                SELECT FROM pg_class
                 WHERE oid IN (SELECT s.relation UNION SELECT relid FROM risk_alert_internal._partitions(s.relation))
                   AND pg_relation_size(reltoastrelid) > 0))
       AND NOT EXISTS (SELECT FROM pg_index i, risk_alert_internal._index_columns(i.indexrelid) key
                        WHERE i.indrelid = s.relation AND i.indisvalid AND i.indpred IS NULL
                          AND key[:cardinality(n.entity)] @> n.entity
                          AND key[cardinality(n.entity) + 1] = s.event_time
                          AND i.indkey::int2[] @> n.attnums)
     ORDER BY n.entity
$$;
COMMENT ON FUNCTION risk_alert_internal._check_covering(risk_alert.stream, text[]) IS
    'internal: findings about covering indexes that a stream lacks';

CREATE FUNCTION risk_alert_internal._check_cache(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    present numeric := pg_size_bytes(current_setting('risk_alert.feature_memory', true));
    enough numeric;
    missed text[];
    r record;
BEGIN
    -- Compute the memory to advise: room for the windows that this database has lost to eviction, and for these and
    -- the cached ones to grow.  If all windows of an entity are evicted, assume that they are as large as the
    -- others.
    SELECT GREATEST(sum(GREATEST(1.5 * c.seen - c.entities, 0) * c.each), present / 4) + present
      INTO enough
      FROM (SELECT seen, entities, evictions,
                   COALESCE(memory::numeric / NULLIF(entities, 0),
                            sum(memory) OVER () / NULLIF(sum(entities) OVER (), 0), 1024) AS each
              FROM risk_alert_internal._cache_status()) c
     WHERE c.evictions > 0;

    -- Find the entities with more misses than hits.  Each rebuild is subtracted from the hits, since the lookup
    -- after it counts as one.
    FOR r IN
        SELECT * FROM risk_alert_internal._cache_status() c
         WHERE c.stream_id = s.stream_id AND c.rebuilds > c.hits - c.rebuilds
    LOOP
        -- Blame memory only if there are more reads than entities, since each must be read once anyway.  The factor
        -- covers the error of the estimate "seen".
        IF r.evictions > 0 AND r.rebuilds > 1.25 * r.seen THEN
            RETURN NEXT ROW('feature_memory', 'warning', s.name,
                'there is too little memory for features',
                format('Entities by %s: read from the table %s times, evicted %s times. '
                       'Of about %s entities, %s are in memory.', r.entity,
                       r.rebuilds, r.evictions, r.seen, r.entities),
                format('ALTER SYSTEM SET risk_alert.feature_memory = ''%sMB'' '
                       '-- if the machine can spare it; then restart the server',
                       ceil(enough / 1048576)))::risk_alert_internal._finding;
        END IF;
        -- advise an index only from 10,000 reads on, since fewer take less than a second in all
        IF r.rebuilds >= 10000 THEN
            missed := missed || r.entity;
        END IF;
    END LOOP;

    -- Also advise an index for long windows with many events.  It would not help short ones, whose recent rows are
    -- seldom vacuumed, and a few rows are read fast anyway.
    missed := missed || ARRAY(SELECT e.entity FROM risk_alert_internal._expected_windows(s) e
                               WHERE e.seconds > 86400 * 2 AND e.events >= GREATEST(100000, 4 * e.entities));
    IF missed <> '{}' THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._check_covering(s, missed);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_cache(risk_alert.stream) IS
    'internal: findings about windows that are read from the table';
