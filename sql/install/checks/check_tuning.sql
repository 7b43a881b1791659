-- check_setup() and install_pack(): one script for each stream, with its indexes and the memory for its windows

-- Returns the statements that create an index without blocking writes.  A partitioned table cannot be indexed
-- concurrently, but its partitions can.  The statement for the whole table then only attaches their indexes.  A
-- partition that has its index from an interrupted run is left out.
CREATE FUNCTION risk_alert_internal._index_script(statement text, part text[]) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT concat(string_agg(format(E'CREATE %sINDEX CONCURRENTLY ON %s (%s)%s;\n', part[1],
                                    risk_alert_internal._qualified(p.relid), part[3], part[4]), '' ORDER BY p.relid),
                  statement, ';')
      FROM risk_alert_internal._partitions(to_regclass(part[2])) p
     WHERE p.isleaf AND p.parentrelid IS NOT NULL
       AND NOT EXISTS (SELECT FROM pg_index i
                        WHERE i.indrelid = p.relid AND i.indisvalid AND i.indisunique = (part[1] IS NOT NULL)
                          AND substring(pg_get_indexdef(i.indexrelid), ' USING .*') = format(' USING btree (%s)%s', part[3], part[4])
                          AND NOT EXISTS (SELECT FROM pg_inherits h WHERE h.inhrelid = i.indexrelid))
$$;
COMMENT ON FUNCTION risk_alert_internal._index_script(text, text[]) IS
    'internal: statements that create an index without blocking writes; "part" has UNIQUE, table, columns and INCLUDE';

-- Merges the findings about indexes and memory into one script for each stream.  A finding belongs to the stream that
-- its object is named after.  An index that several streams need is in one script only, so that all scripts can be run
-- in turn.
--
-- The memory is for all streams together, and is set by the scripts of those that need most.  It is limited to half of
-- effective_cache_size, which stands for the machine's memory.  shared_buffers must not be far smaller, or payments
-- would wait for the disk to write the pages that their reads evict.
CREATE FUNCTION risk_alert_internal._check_tuning(findings risk_alert_internal._finding[])
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH found AS (
        SELECT f.*, (SELECT s.name FROM risk_alert.stream s WHERE starts_with(f.object || '.', s.name || '.')
                      ORDER BY length(s.name) DESC LIMIT 1) AS stream
          FROM unnest(findings) f WHERE f.name IN ('key', 'feature_memory') OR f.remediation ~ '^CREATE (UNIQUE )?INDEX '),
    wanted AS (
        SELECT f.stream, f.detail, statement, part, key,
               row_number() OVER (ORDER BY part[1] IS NULL, part[4] IS NULL, cardinality(key) DESC, f.stream,
                                           statement COLLATE "C") AS rank
          FROM found f,
               -- extract the CREATE INDEX statement, up to a semicolon or comment
               rtrim(substring(f.remediation, $re$^CREATE (?:UNIQUE )?INDEX (?:"[^"]*"|'[^']*'|-(?!-)|[^"';-])*$re$)) statement,
               regexp_match(statement, '^CREATE (UNIQUE )?INDEX (?:CONCURRENTLY )?ON ((?:"[^"]*"|[^"( ])+) '
                                       '[(]((?:"[^"]*"|[^"()])+)[)]( INCLUDE .*)?$') part,
               string_to_array(part[3], ', ') key
         WHERE f.stream IS NOT NULL AND statement IS NOT NULL),
    -- Leave out an index that another one covers.  All columns but the last are compared for equality, so their
    -- order does not matter.
    indexes AS (
        SELECT w.stream,
               string_agg(risk_alert_internal._index_script(w.statement, w.part), E'\n' ORDER BY w.rank) AS script,
               string_agg(DISTINCT substring(w.detail, 'Rows with more than .*'), ' ') AS caveats
          FROM wanted w, cardinality(w.key) n
         WHERE NOT EXISTS (SELECT FROM wanted o
                            WHERE o.rank < w.rank
                              AND (o.statement = w.statement
                                   OR num_nonnulls(w.part[1], w.part[4]) = 0 AND o.part[2] = w.part[2]
                                      AND o.key[:n - 1] @> w.key[:n - 1] AND o.key[n] = w.key[n]))
         GROUP BY w.stream),
    -- Memory needed by each stream.  One without a finding about its key is skipped, since that means that its
    -- table is locked.
    need AS (
        SELECT s.name AS stream, (SELECT sum(e.bytes) FROM risk_alert_internal._expected_windows(s) e) / 1048576 AS estimated,
               (SELECT max(substring(f.remediation, $re$feature_memory = '([0-9]+)MB'$re$)::float8)
                  FROM found f WHERE f.name = 'feature_memory' AND f.stream = s.name) AS observed
          FROM risk_alert.stream s WHERE s.name IN (SELECT f.stream FROM found f WHERE f.name = 'key')),
    memory AS (
        SELECT n.stream, t.needed, advised,
               CASE WHEN buffers * 1048576 > 2 * pg_size_bytes(current_setting('shared_buffers')) THEN buffers END AS buffers
          FROM need n,
               (SELECT ceil(GREATEST(1.2 * sum(estimated), max(observed))) AS needed, avg(estimated) AS mean FROM need) t,
               LEAST(t.needed, pg_size_bytes(current_setting('effective_cache_size')) / 2 / 1048576) advised,
               LEAST(t.needed, pg_size_bytes(current_setting('effective_cache_size')) / 4 / 1048576) buffers
         WHERE (n.estimated >= t.mean / 2 OR n.observed IS NOT NULL) AND t.needed IS NOT NULL
           AND advised * 1048576 > pg_size_bytes(current_setting('risk_alert.feature_memory', true)))
    SELECT 'tuning', 'info', stream, 'a script has the indexes and the memory that the stream needs',
           concat_ws(' ', 'Paste it into psql, outside a transaction.', i.caveats,
                     'The windows need about ' || m.needed || ' MB'
                     || CASE WHEN m.advised < m.needed THEN ', which is more than half of effective_cache_size.' ELSE '.' END),
           concat_ws(E'\n', i.script, 'ALTER SYSTEM SET risk_alert.feature_memory = ''' || m.advised
                                      || 'MB''; -- if the machine can spare it; then restart the server',
                     'ALTER SYSTEM SET shared_buffers = ''' || m.buffers || 'MB''; -- likewise')
      FROM indexes i FULL JOIN memory m USING (stream)
     ORDER BY stream
$$;
COMMENT ON FUNCTION risk_alert_internal._check_tuning(risk_alert_internal._finding[]) IS
    'internal: for each stream, one script with the indexes that these findings ask for, and the memory that it needs';
