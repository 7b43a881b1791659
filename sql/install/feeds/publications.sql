-- What only the source of a feed knows: asking it, and keeping its answer.  See src/worker/jobs/publications.c.

-- Filled by src/worker/jobs/publications.c.  Not included in dumps, since a restore changes OIDs.
CREATE TABLE risk_alert.publication_fault (
    subscription   oid,
    relation       oid,
    unpublished    bool NOT NULL,
    blocks_updates bool NOT NULL,
    slot_lost      bool NOT NULL,
    omitted        text[] NOT NULL,
    unlisted       name[] NOT NULL,
    seen_columns   name[] NOT NULL,
    partitions     oid[] NOT NULL,
    PRIMARY KEY (subscription, relation)
);
COMMENT ON TABLE risk_alert.publication_fault IS 'for each subscribed table, the faults that only its source can see';
COMMENT ON COLUMN risk_alert.publication_fault.subscription IS 'the subscription, which may be gone';
COMMENT ON COLUMN risk_alert.publication_fault.relation IS 'the table or partition';
COMMENT ON COLUMN risk_alert.publication_fault.unpublished IS 'the source no longer publishes its INSERTs';
COMMENT ON COLUMN risk_alert.publication_fault.blocks_updates IS
    'it has no replica identity, or its column list does not cover that, so UPDATE and DELETE fail at the source';
COMMENT ON COLUMN risk_alert.publication_fault.slot_lost IS 'the subscription''s slot is missing, or has lost WAL';
COMMENT ON COLUMN risk_alert.publication_fault.omitted IS
    'what is not published: UPDATE, DELETE, rows outside a filter, or other partitions of the same table';
COMMENT ON COLUMN risk_alert.publication_fault.unlisted IS 'the columns that the source has dropped, or that its column list leaves out';
COMMENT ON COLUMN risk_alert.publication_fault.seen_columns IS 'all columns that the table has been seen to have at the source';
COMMENT ON COLUMN risk_alert.publication_fault.partitions IS 'the partitions that it had there at the last check';

-- Not included in dumps, since a restore changes OIDs.
CREATE TABLE risk_alert.source_failure (
    subscription   oid PRIMARY KEY,
    repeated       bool NOT NULL
);
COMMENT ON TABLE risk_alert.source_failure IS 'subscriptions whose latest check at the source has failed';
COMMENT ON COLUMN risk_alert.source_failure.subscription IS 'the subscription';
COMMENT ON COLUMN risk_alert.source_failure.repeated IS 'the check before has failed too';

CREATE FUNCTION risk_alert_internal._query_source(subscription oid, conninfo text, query text, limited bool) RETURNS jsonb
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_query_source';
COMMENT ON FUNCTION risk_alert_internal._query_source(oid, text, text, bool) IS 'internal: see _ask_source()';

CREATE FUNCTION risk_alert_internal._ask_source(subid oid, query text, limited bool DEFAULT true) RETURNS jsonb
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._query_source(s.oid, s.subconninfo, query, limited) FROM pg_subscription s WHERE s.oid = subid
$$;
COMMENT ON FUNCTION risk_alert_internal._ask_source(oid, text, bool) IS
    'internal: the jsonb value of a query at the source of a subscription; "limited" replaces the source''s timeouts by short ones';

-- Returns the feeds whose publications omit rows, columns or operations.  "detail" lists the omissions, and is part
-- of the text of the finding feed_filter.  So accepting that finding does not cover a later omission.
CREATE FUNCTION risk_alert_internal._filtered_feeds()
    RETURNS TABLE (stream_id int, relation regclass, omitted text[], detail text, accepted bool)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE ROWS 1
    SET search_path = pg_catalog, pg_temp
    SET plan_cache_mode = force_generic_plan
    SET jit = off
AS $$
BEGIN
    RETURN QUERY
        WITH faults AS MATERIALIZED (
            SELECT DISTINCT COALESCE(pg_partition_root(b.srrelid), b.srrelid::regclass) AS relation, x.omitted, x.unlisted
              FROM risk_alert.publication_fault x
              JOIN pg_subscription_rel b ON (x.subscription, x.relation) = (b.srsubid, b.srrelid)
             WHERE x.omitted <> '{}' OR x.unlisted <> '{}'
        ), omissions AS (
            SELECT k.stream_id, k.relation, array_agg(DISTINCT o.what COLLATE "C") AS omitted
              FROM faults f JOIN risk_alert.known_table k USING (relation) JOIN risk_alert.stream s USING (stream_id),
                   LATERAL (SELECT unnest(f.omitted)
                             UNION ALL
                            SELECT format('column %I', a.attname) FROM pg_attribute a
                             WHERE a.attrelid = k.relation AND a.attname = ANY (f.unlisted) AND a.attgenerated = ''
                               AND a.attnum IN (
                                    SELECT unnest(l.attnums) FROM risk_alert.capture_layout l
                                     WHERE l.layout_id = s.layout_id AND s.relation = k.relation
                                     UNION ALL
                                    SELECT unnest(u.attnums) FROM risk_alert.reference_use u
                                     WHERE u.relation = k.relation AND (u.stream_id = s.stream_id OR s.relation = k.relation))
                           ) o (what)
             GROUP BY 1, 2
        )
        SELECT o.stream_id, o.relation, o.omitted COLLATE "default", d COLLATE "default",
               EXISTS (SELECT FROM risk_alert.accepted_cause a
                        WHERE (a.stream_id, a.name, a.object) = (o.stream_id, 'feed_filter', risk_alert_internal._qualified(o.relation))
                          AND right(a.cause, length(d)) = d COLLATE "default")
          FROM omissions o, format('Left out: %s.', array_to_string(o.omitted, ', ')) d;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._filtered_feeds() IS
    'internal: the tables whose publications leave out changes, rows, or columns that a stream reads';

-- Returns an SQL condition for the source: was a new partition attached with rows in it?  PostgreSQL does not replicate
-- such rows.  The partition's first row was there before if an earlier transaction or command wrote it than wrote the
-- partition's row in pg_inherits.  ts_stat() only serves to run a query that is built at the source.
--
-- If that row may not be read, a partition counts if it is not empty, and was not created and attached in one
-- transaction.
CREATE FUNCTION risk_alert_internal._attached_rows_test() RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT $query$
    EXISTS (SELECT FROM (SELECT unnest(t.partitions) EXCEPT SELECT unnest(t.former_partitions)) p (oid)
              JOIN pg_catalog.pg_type y ON y.typrelid = p.oid,
                   LATERAL (SELECT h.xmin, h.cmin, h.xmin <> y.xmin AS later
                              FROM pg_catalog.pg_partition_ancestors(p.oid) a
                              JOIN pg_catalog.pg_inherits h ON h.inhrelid = a.relid
                             ORDER BY age(h.xmin) LIMIT 1) i
             WHERE CASE WHEN t.former_partitions IS NULL OR t.oid <> t.known THEN false
                        WHEN NOT has_table_privilege(p.oid, 'SELECT') OR row_security_active(p.oid)
                             OR NOT has_schema_privilege(y.typnamespace, 'USAGE')
                        THEN i.later AND pg_relation_size(p.oid) > 0
                        ELSE EXISTS (SELECT FROM ts_stat(format(
                            'SELECT tsvector ''a'' FROM (SELECT xmin, cmin FROM %s LIMIT 1) r WHERE '
                            '%L AND age(xmin) > age(%L::xid) OR xmin = %3$L AND cmin::text::int8 < %s',
                            p.oid::pg_catalog.regclass, i.later, i.xmin, i.cmin))) END
    )$query$
$$;
COMMENT ON FUNCTION risk_alert_internal._attached_rows_test() IS
    'internal: the part of _publication_query() that tells whether a partition was attached with rows in it';

-- Builds the query that asks a source about its publications.  It reads catalogs through to_jsonb(), since older
-- sources lack some columns.
--
-- "tables" is a VALUES list.  In it, "names" has schemas and names in turn: the former ones of a followed table, and
-- then the present one.  "known" is its OID at the source.  A table that has taken one of these names replaces it.  So
-- does a published table of which it became a partition.
CREATE FUNCTION risk_alert_internal._publication_query(tables text, publications text[], slot name) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format($query$
               WITH published AS (
                   SELECT schemaname::pg_catalog.text AS nspname, tablename::pg_catalog.text AS relname,
                          min(j ->> 'attnames')::pg_catalog.jsonb AS listed,
                          ARRAY[CASE WHEN NOT bool_or(pubupdate) THEN 'UPDATE' END,
                                CASE WHEN NOT bool_or(pubdelete) THEN 'DELETE' END,
                                CASE WHEN bit_or(kinds) IS DISTINCT FROM bit_or(kinds) FILTER (WHERE j ->> 'rowfilter' IS NULL)
                                     THEN 'rows outside filter ' || to_hex(sum(hashtext(j ->> 'rowfilter'))) END
                               ] AS omitted
                     FROM pg_catalog.pg_publication_tables t JOIN pg_catalog.pg_publication USING (pubname),
                          pg_catalog.to_jsonb(t) j, LATERAL (SELECT pubinsert::int + 2 * pubupdate::int + 4 * pubdelete::int) k (kinds)
                    WHERE pubname = ANY (%2$L) GROUP BY 1, 2 HAVING bool_or(pubinsert)
               ), tables AS (
                   SELECT t.*, c.*, CASE WHEN t.is_partition OR c.oid = t.known AND c.relispartition
                                         THEN pg_catalog.pg_partition_root(c.oid) END AS root,
                          ARRAY(SELECT a.attname FROM pg_catalog.pg_attribute a
                                 WHERE a.attrelid = c.oid AND a.attnum > 0 AND NOT a.attisdropped) AS columns,
                          ARRAY(SELECT p.relid::pg_catalog.oid FROM pg_catalog.pg_partition_tree(c.oid) p
                                 WHERE p.isleaf AND p.level > 0 AND NOT EXISTS (
                                        -- The tree ignores the snapshot.  Leave newer partitions to the next check.
                                        SELECT FROM pg_catalog.pg_partition_ancestors(p.relid) a
                                         WHERE a.relid <> pg_catalog.pg_partition_root(c.oid)
                                           AND NOT EXISTS (SELECT FROM pg_catalog.pg_inherits h WHERE h.inhrelid = a.relid))
                                 ORDER BY 1) AS partitions
                     FROM (VALUES %1$s) t (relation, names, known, is_partition, former_columns, former_partitions)
                     LEFT JOIN LATERAL (
                          SELECT c.oid, n.nspname::pg_catalog.text, c.relname::pg_catalog.text, c.relispartition
                            FROM (SELECT c.oid, i FROM generate_series(1, cardinality(t.names), 2) i
                                    JOIN pg_catalog.pg_namespace n ON n.nspname = t.names[i]::name
                                    JOIN pg_catalog.pg_class c ON (c.relnamespace, c.relname) = (n.oid, t.names[i + 1]::name)
                                   UNION ALL VALUES (t.known, NULL::int), (pg_catalog.pg_partition_root(t.known), -1)) k (oid, rank)
                            JOIN pg_catalog.pg_class c ON c.oid = k.oid AND c.relkind IN ('r', 'p')
                            JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
                           WHERE k.rank IS DISTINCT FROM -1 OR c.oid <> t.known
                             AND (n.nspname::pg_catalog.text, c.relname::pg_catalog.text) IN (SELECT nspname, relname FROM published)
                           ORDER BY CASE WHEN c.oid = t.known AND c.relispartition THEN 0 ELSE k.rank END LIMIT 1) c ON true
               ), unpublished_partitions AS (
                   SELECT t.root, array_agg(DISTINCT 'partition ' || p.relid::pg_catalog.text) AS omitted
                     FROM (SELECT DISTINCT root FROM tables) t, pg_catalog.pg_partition_tree(t.root) p
                    WHERE p.isleaf AND NOT EXISTS (
                           SELECT FROM pg_catalog.pg_partition_ancestors(p.relid) a
                             JOIN pg_catalog.pg_class c ON c.oid = a.relid
                             JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
                            WHERE (n.nspname::pg_catalog.text, c.relname::pg_catalog.text) IN (SELECT nspname, relname FROM published))
                    GROUP BY 1)
               SELECT COALESCE(pg_catalog.jsonb_agg(f), '[]') FROM (
                   SELECT t.relation, u.relname IS NULL AS unpublished,
                          (t.nspname, t.relname) IN (
                              SELECT n.nspname::pg_catalog.text, c.relname::pg_catalog.text
                                FROM pg_catalog.pg_publication p
                                JOIN pg_catalog.pg_publication_rel r ON r.prpubid = p.oid
                                JOIN pg_catalog.pg_class c ON c.oid = r.prrelid
                                JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
                                LEFT JOIN pg_catalog.pg_partition_tree(c.oid) part ON part.isleaf
                                JOIN pg_catalog.pg_class leaf ON leaf.oid = COALESCE(part.relid, c.oid)
                               WHERE p.pubname = ANY (%2$L) AND (p.pubupdate OR p.pubdelete)
                                 AND (leaf.relreplident <> 'f' AND pg_catalog.pg_get_replica_identity_index(leaf.oid) IS NULL
                                      OR pg_catalog.to_jsonb(r) ->> 'prattrs' IS NOT NULL AND (leaf.relreplident = 'f' OR EXISTS (
                                      SELECT FROM pg_catalog.pg_index i
                                        JOIN pg_catalog.pg_attribute k ON k.attrelid = leaf.oid
                                        JOIN pg_catalog.pg_attribute a ON (a.attrelid, a.attname) = (c.oid, k.attname)
                                       WHERE i.indrelid = leaf.oid AND k.attnum = ANY (i.indkey[0:i.indnkeyatts - 1])
                                         AND (i.indisreplident OR i.indisprimary AND leaf.relreplident = 'd')
                                         AND NOT pg_catalog.to_jsonb(r) -> 'prattrs' @> pg_catalog.to_jsonb(a.attnum))))
                          ) AS blocks_updates,
                          NOT EXISTS (SELECT FROM pg_catalog.pg_replication_slots s
                                       WHERE s.slot_name = %3$L AND s.database = pg_catalog.current_database()
                                         AND pg_catalog.to_jsonb(s) ->> 'wal_status' IS DISTINCT FROM 'lost') AS slot_lost,
                          CASE WHEN u.relname IS NULL THEN '{}' ELSE array_remove(u.omitted, NULL) || o.omitted END AS omitted,
                          ARRAY(SELECT c FROM unnest(seen) c
                                 WHERE u.relname IS NOT NULL AND (c <> ALL (t.columns) OR NOT u.listed ? c)) AS unlisted,
                          seen AS seen_columns, t.partitions,
                          CASE WHEN pg_catalog.pg_is_in_recovery() THEN pg_catalog.pg_last_wal_replay_lsn()
                               ELSE pg_catalog.pg_current_wal_insert_lsn() END AS lsn,
                          (SELECT pg_catalog.jsonb_build_object('oid', t.oid, 'name', ARRAY[t.nspname, t.relname], 'columns',
                                      array_agg(CASE WHEN NOT a.attisdropped THEN a.attname END ORDER BY a.attnum))
                             FROM pg_catalog.pg_attribute a WHERE a.attrelid = t.oid AND a.attnum > 0 HAVING count(*) > 0) AS shape,
                          (SELECT ARRAY[n.nspname, c.relname] FROM pg_catalog.pg_class c
                             JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace WHERE c.oid = t.known) AS known_name,
                          ARRAY(SELECT DISTINCT e.enumlabel FROM pg_catalog.pg_attribute a
                                  JOIN pg_catalog.pg_type y ON y.oid = a.atttypid
                                  JOIN pg_catalog.pg_enum e ON e.enumtypid IN (y.oid, y.typbasetype, y.typelem)
                                 WHERE a.attrelid = t.oid ORDER BY 1) AS labels,
                          (SELECT pg_catalog.jsonb_agg(ARRAY[a.attname, CASE b.typtype WHEN 'e' THEN 'text' ELSE b.typname END]
                                                       ORDER BY a.attnum)
                             FROM pg_catalog.pg_attribute a JOIN pg_catalog.pg_type y ON y.oid = a.atttypid
                             JOIN pg_catalog.pg_type b ON b.oid = COALESCE(NULLIF(y.typbasetype, 0), y.oid)
                            WHERE a.attrelid = t.oid AND a.attnum > 0 AND a.attgenerated = '' AND u.relname IS NOT NULL
                              AND u.listed ? a.attname IS NOT FALSE) AS types,
                          %4$s AS attached_rows, %5$s AS definition
                     FROM tables t LEFT JOIN published u USING (nspname, relname) LEFT JOIN unpublished_partitions o USING (root),
                          LATERAL (SELECT ARRAY(SELECT DISTINCT unnest(t.columns || t.former_columns) ORDER BY 1)) k (seen)
                   ) f$query$, tables, publications, slot, risk_alert_internal._attached_rows_test(),
                  risk_alert_internal._definition_sql('t.oid'))
$$;
COMMENT ON FUNCTION risk_alert_internal._publication_query(text, text[], name) IS
    'internal: the query that asks a source for the rows of publication_fault';

-- Returns the subscriptions whose connection strings are safe to use for asking the source.  That of a running
-- subscription has passed the server's checks.  That of a failing one may not have, so it is used only if a superuser
-- owns it.
CREATE FUNCTION risk_alert_internal._sources_to_ask() RETURNS TABLE (subid oid)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT o.oid FROM risk_alert_internal._feeds() f
      JOIN pg_subscription o ON o.subname = f.subscription JOIN pg_roles r ON r.oid = o.subowner
      JOIN pg_database d ON (d.oid, d.datname) = (o.subdbid, current_database())
     WHERE COALESCE(f.problem, '') NOT IN ('disabled', 'starting')
       AND (r.rolsuper OR o.oid IN (SELECT w.subid FROM pg_stat_subscription w WHERE w.received_lsn IS NOT NULL))
$$;
COMMENT ON FUNCTION risk_alert_internal._sources_to_ask() IS 'internal: the subscriptions that feed streams, and whose sources can be asked';

-- Stores the faults that a source has reported, and notes a gap in the table where rows may be missing: after a lost
-- slot, an unpublished table, or a partition that was attached with rows.  An omission that ends without having been
-- accepted leaves a gap too, except that of a partition, which is then copied.  Nothing is written if the answer is
-- unchanged.
CREATE FUNCTION risk_alert_internal._record_publication_faults(subid oid, faults jsonb) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    before jsonb := (SELECT jsonb_agg(f) FROM risk_alert_internal._filtered_feeds() f WHERE NOT f.accepted);
    answer risk_alert.publication_fault[] := ARRAY(
        SELECT jsonb_populate_record(NULL::risk_alert.publication_fault, f || jsonb_build_object('subscription', subid))
          FROM jsonb_array_elements(faults) f);
BEGIN
    DELETE FROM risk_alert.publication_fault x
     WHERE (x.subscription = subid AND x <> ALL (answer)) OR x.subscription NOT IN (SELECT oid FROM pg_subscription);
    INSERT INTO risk_alert.publication_fault SELECT * FROM unnest(answer) ON CONFLICT DO NOTHING;
    UPDATE risk_alert.known_table k SET gap = s.subids
      FROM (SELECT f.stream_id, f.relation FROM risk_alert_internal._feeds() f WHERE f.problem IN ('slot_lost', 'unpublished')
             UNION
            SELECT t.stream_id, t.relation FROM jsonb_to_recordset(faults) f (relation oid, attached_rows bool)
              JOIN risk_alert.known_table t ON t.relation = COALESCE(pg_partition_root(f.relation), f.relation::regclass)
             WHERE f.attached_rows
             UNION
            SELECT stream_id, relation FROM jsonb_to_recordset(before) b (stream_id int, relation regclass, omitted text[])
              LEFT JOIN risk_alert_internal._filtered_feeds() f USING (stream_id, relation)
             WHERE EXISTS (SELECT FROM unnest(b.omitted) o WHERE o <> ALL (COALESCE(f.omitted, '{}')) AND o NOT LIKE 'partition %')
           ) g, risk_alert_internal._subscriptions_of(g.relation) s
     WHERE (k.stream_id, k.relation) = (g.stream_id, g.relation) AND k.gap IS DISTINCT FROM s.subids;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._record_publication_faults(oid, jsonb) IS
    'internal: stores a source''s answer to _publication_query()';

CREATE FUNCTION risk_alert_internal._is_comparable(subid oid, of_table regclass) RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.publication_fault x JOIN pg_constraint k ON (k.conrelid, k.contype) = (x.relation, 'p')
                    WHERE (x.subscription, x.relation) = (subid, of_table) AND x.omitted = '{}' AND NOT x.unpublished
                      AND NOT EXISTS (SELECT FROM risk_alert.source_table t WHERE t.relation = of_table AND t.migrating)
                      AND NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = k.conrelid AND a.attnum = ANY (k.conkey)
                                         AND (a.attname <> ALL (x.seen_columns) OR a.attname = ANY (x.unlisted))))
$$;
COMMENT ON FUNCTION risk_alert_internal._is_comparable(oid, regclass) IS
    'internal: does the source publish all rows of a table, with its primary key?';

-- Asks a subscription's source for faults and migrations, and returns the followed tables whose rows must be compared
-- now.  The lock keeps two checks from applying their answers in the wrong order.
--
-- "asked" gets the table and the missing columns from the feed's error message, which may use the quotation marks of
-- any language.
CREATE FUNCTION risk_alert_internal._check_source(subid oid) RETURNS SETOF regclass
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = 0
AS $$
DECLARE
    marks CONSTANT text := '"\u00ab\u00bb\u201c-\u201e';
    asked text[];
    faults jsonb;
BEGIN
    LOCK TABLE risk_alert.source_table IN EXCLUSIVE MODE;
    asked := ARRAY(SELECT btrim(m[1]) FROM regexp_matches(risk_alert_internal._missing_columns(subid),
                                                          format('[%1$s]([^%1$s]+)[%1$s]', marks), 'g') m);
    DELETE FROM risk_alert.source_table t
     WHERE (t.subscription, t.relation) NOT IN (SELECT b.srsubid, b.srrelid FROM pg_subscription_rel b
                                                  JOIN risk_alert.followed f ON f.relation = b.srrelid);
    DELETE FROM risk_alert.column_alias x
     WHERE NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = x.relation AND x.attnum IN (0, a.attnum) AND NOT a.attisdropped);
    SELECT risk_alert_internal._ask_source(subid, risk_alert_internal._publication_query(
               string_agg(format('(%s, %L::text[], %L::oid, %L::bool, %L::name[], %L::oid[])', c.oid,
                                 t.former_names || risk_alert_internal._name_parts(c.oid), t.source_oid, c.relispartition,
                                 x.seen_columns, x.partitions), ', '), s.subpublications, s.subslotname)) INTO faults
      FROM pg_subscription s JOIN pg_subscription_rel b ON b.srsubid = s.oid JOIN pg_class c ON c.oid = b.srrelid AND c.relkind <> 'S'
      LEFT JOIN risk_alert.publication_fault x ON (x.subscription, x.relation) = (s.oid, c.oid)
      LEFT JOIN risk_alert.source_table t ON (t.subscription, t.relation) = (s.oid, c.oid)
     WHERE s.oid = subid GROUP BY s.subpublications, s.subslotname;

    -- If two subscriptions feed a table, follow only the renames of the one that source_table records
    SELECT jsonb_agg(CASE WHEN f.relation IS NULL OR a -> 'shape' = 'null' OR t.subscription <> subid THEN a
                          ELSE risk_alert_internal._follow_renames(subid, f.relation, a, asked) END) INTO faults
      FROM jsonb_array_elements(faults) a
      LEFT JOIN (risk_alert.followed f JOIN pg_subscription_rel b ON (b.srsubid, b.srrelid) = (subid, f.relation))
             ON f.relation = (a ->> 'relation')::oid
      LEFT JOIN risk_alert.source_table t ON t.relation = f.relation;
    PERFORM risk_alert_internal._record_publication_faults(subid, faults);
    UPDATE risk_alert.followed f
       SET labels = a.labels, gone_labels = ARRAY(SELECT unnest(f.labels || f.gone_labels) EXCEPT SELECT unnest(a.labels))
      FROM jsonb_to_recordset(faults) a (relation oid, labels text[])
     WHERE f.relation = a.relation AND a.labels <> '{}' AND a.labels IS DISTINCT FROM f.labels;
    PERFORM risk_alert_internal._add_source_columns(subid, f, a -> 'types', asked),
            risk_alert_internal._widen_source_columns(f.relation, a -> 'types')
       FROM jsonb_array_elements(faults) a JOIN risk_alert.followed f ON f.relation = (a ->> 'relation')::oid
       JOIN pg_subscription_rel b ON (b.srsubid, b.srrelid) = (subid, f.relation)
      WHERE jsonb_typeof(a -> 'types') = 'array';
    PERFORM risk_alert_internal._follow_definition(f, a -> 'definition')
       FROM jsonb_array_elements(faults) a JOIN risk_alert.followed f ON f.relation = (a ->> 'relation')::oid
      WHERE a -> 'shape' <> 'null';
    RETURN QUERY
        SELECT f.relation FROM risk_alert.followed f
         WHERE f.differs_in IS DISTINCT FROM subid AND risk_alert_internal._is_comparable(subid, f.relation)
           AND NOT risk_alert_internal._is_resuming(subid)
           AND f.relation IN (SELECT e.relation FROM risk_alert_internal._feeds() e WHERE e.problem IS NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_source(oid) IS
    'internal: asks the source of a subscription for its faults, and applies its migrations';

-- Records whether a subscription's source has answered; NULL stands for all subscriptions.  Writes nothing if the
-- outcome is unchanged.
CREATE FUNCTION risk_alert_internal._note_source(of_subscription oid, answered bool) RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    DELETE FROM risk_alert.source_failure x
     WHERE (x.subscription = of_subscription AND answered) OR x.subscription NOT IN (SELECT oid FROM pg_subscription);
    INSERT INTO risk_alert.source_failure AS x
        SELECT s.oid, false FROM pg_subscription s JOIN pg_database d ON (d.oid, d.datname) = (s.subdbid, current_database())
         WHERE s.oid = COALESCE(of_subscription, s.oid) AND NOT answered
        ON CONFLICT (subscription) DO UPDATE SET repeated = true WHERE NOT x.repeated;
    SELECT answered
$$;
COMMENT ON FUNCTION risk_alert_internal._note_source(oid, bool) IS 'internal: records whether the checks of a source have run';
