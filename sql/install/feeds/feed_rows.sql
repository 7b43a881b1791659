-- Compares the rows of followed tables with their source, and repairs them.  See doc/exact/feeds.md.
--
-- The source and the feed move on while we look, so a row counts as different only after three steps:
--
--   1. Read some pages at the source, and note the end of its WAL.
--   2. Wait until the feed has applied all up to there, and compare.
--   3. Read the pages again, and keep the rows that have not changed meanwhile.
--
-- A row travels as a JSON object of texts.  Its version at the source is under the empty key, which no column can have.

CREATE FUNCTION risk_alert_internal._reservation_columns(of_table regclass) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._trigger_arguments(of_table, g.tgname) FROM pg_trigger g
     WHERE (g.tgrelid, g.tgfoid) = (of_table, 'risk_alert.confirm()'::regprocedure) LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._reservation_columns(regclass) IS
    'internal: the columns for the end and the decision of a reservation; NULL if the table has no reservations';

-- Returns the columns that a followed table shares with its source, except those for decisions.  "value" is SQL that
-- reads the column from the JSON row s.r.  A row that was reserved here keeps its event time, and the values that the
-- source leaves NULL.
CREATE FUNCTION risk_alert_internal._fed_columns(subid oid, of_table regclass)
    RETURNS TABLE (name name, value text, equals text, is_number bool, is_key bool, is_time bool, is_used bool)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT a.attname, format('CAST(s.r ->> %L AS %s)', a.attname, format_type(t.oid, -1)),
           CASE WHEN k.oid IS NOT NULL THEN replace(risk_alert_internal._equals(t.oid), '$1', format('s.r ->> %L', a.attname)) END,
           t.typcategory = 'N', k.oid IS NOT NULL,
           EXISTS (SELECT FROM risk_alert.stream s WHERE (s.relation, s.event_time) = (of_table, a.attname)),
           a.attnum IN (SELECT unnest(l.attnums) FROM risk_alert.stream s JOIN risk_alert.capture_layout l USING (layout_id)
                         WHERE s.relation = of_table
                         UNION ALL
                        SELECT unnest(u.attnums) FROM risk_alert.reference_use u WHERE u.relation = of_table)
      FROM risk_alert.publication_fault x JOIN pg_attribute a ON a.attrelid = x.relation
      JOIN pg_type t ON t.oid = risk_alert_internal._column_base_type(of_table, a.attname)
      LEFT JOIN pg_constraint k ON (k.conrelid, k.contype) = (of_table, 'p') AND a.attnum = ANY (k.conkey)
     WHERE (x.subscription, x.relation) = (subid, of_table) AND a.attgenerated = ''
       AND a.attname = ANY (x.seen_columns) AND a.attname <> ALL (x.unlisted)
       AND (t.typcategory = 'D' OR a.attname <> ALL (COALESCE(risk_alert_internal._reservation_columns(of_table), '{}')))
     ORDER BY a.attnum
$$;
COMMENT ON FUNCTION risk_alert_internal._fed_columns(oid, regclass) IS 'internal: the columns of a table that its feed fills';

-- Lists the table at the source and its partitions, newest first, as objects with "name" and "pages".
CREATE FUNCTION risk_alert_internal._source_parts(subid oid, of_table regclass) RETURNS SETOF jsonb
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_array_elements(risk_alert_internal._ask_source(subid, format($query$
               SELECT jsonb_agg(jsonb_build_object('name', oid::regclass::text, 'pages', pages) ORDER BY oid DESC)
                 FROM (WITH RECURSIVE t (oid) AS (SELECT %1$L::regclass::oid
                                                   UNION SELECT inhrelid FROM pg_inherits JOIN t ON inhparent = t.oid) TABLE t) t,
                      div(pg_relation_size(oid), current_setting('block_size')::int) pages
                WHERE pages > 0$query$, risk_alert_internal._qualified(of_table))))
$$;
COMMENT ON FUNCTION risk_alert_internal._source_parts(oid, regclass) IS 'internal: a table at the source, its partitions and its children, unless empty';

-- Reads some pages of a table at the source, and returns the rows with the source's WAL position.  At the start of a
-- WAL page, the insert position lies after the page header of 24 or 40 bytes.  A feed only gets to the page's start, so
-- the header is subtracted.  row_security is off, so that a policy which could hide rows raises an error.
CREATE FUNCTION risk_alert_internal._source_rows(subid oid, part text, pages int[], columns name[], OUT rows jsonb, OUT lsn pg_lsn)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT answer -> 0, (answer ->> 1)::pg_lsn - CASE WHEN (answer ->> 2)::int IN (24, 40) THEN (answer ->> 2)::int ELSE 0 END
      FROM risk_alert_internal._ask_source(subid, format($query$
               SET row_security = off;
               SELECT jsonb_build_array(rows, lsn, (lsn - '0/0') %% current_setting('wal_block_size')::int)
                 FROM (SELECT COALESCE(jsonb_agg(jsonb_object(%L::text[], ARRAY[concat(t.ctid, t.xmin)%s])), '[]'),
                              pg_current_wal_insert_lsn()
                         FROM ONLY %s t
                        WHERE t.ctid = ANY (ARRAY(SELECT format('(%%s,%%s)', p, n)::tid FROM unnest(%L::int[]) p,
                                                         generate_series(1, current_setting('block_size')::int / 28) n))
                      ) r (rows, lsn)$query$, ''::name || columns,
               (SELECT string_agg(format(', CASE num_nulls(t.%1$I) WHEN 0 THEN concat(t.%1$I) END', c), '') FROM unnest(columns) c),
               part, pages)) answer
$$;
COMMENT ON FUNCTION risk_alert_internal._source_rows(oid, text, int[], name[]) IS
    'internal: the rows of some pages at the source, and the end of its WAL';

CREATE FUNCTION risk_alert_internal._await_feed(subid oid, lsn pg_lsn, patience interval) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    until CONSTANT timestamptz := clock_timestamp() + patience;
    applied pg_lsn;
BEGIN
    LOOP
        SELECT GREATEST(w.latest_end_lsn, o.remote_lsn) INTO applied
          FROM pg_stat_get_subscription($1) w LEFT JOIN pg_replication_origin_status o ON o.external_id = 'pg_' || w.subid
         WHERE w.relid IS NULL ORDER BY 1 DESC NULLS LAST LIMIT 1;
        EXIT WHEN NOT FOUND OR applied >= lsn OR clock_timestamp() > until;
        PERFORM pg_sleep(0.05);
    END LOOP;
    RETURN applied >= lsn IS TRUE;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._await_feed(oid, pg_lsn, interval) IS 'internal: waits until a feed has got this far; false if it stops or is slow';

-- Returns those of the source's rows that are missing here, or differ in a compared column.  Each is an object with the
-- row as "r", and its local xmin as "version".
--
-- Old events may have been deleted here on purpose.  So a missing one counts only if it is from the last day, or not
-- older than "oldest".  If that is NULL, the oldest of the rows that are here takes its place.
CREATE FUNCTION risk_alert_internal._unequal_rows(subid oid, of_table regclass, rows jsonb, compared name[], oldest timestamptz)
    RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
AS $$
DECLARE
    is_draft CONSTANT text := (SELECT (risk_alert_internal._state_conditions(s.stream_id)).is_draft FROM risk_alert.stream s
                                WHERE s.relation = of_table);
    unequal jsonb;
BEGIN
    SELECT risk_alert_internal._query_as_owner(of_table, format($query$
               SELECT COALESCE(jsonb_agg(jsonb_build_object('r', r, 'version', version)), '[]')
                 FROM (SELECT s.r, t.xmin::text AS version, (false %1$s %2$s) %8$s AS differs, %3$s::timestamptz AS at,
                              min(%3$s::timestamptz) FILTER (WHERE t.xmin IS NOT NULL) OVER () AS oldest
                         FROM jsonb_array_elements(%4$L) s (r) LEFT JOIN %5$s t ON %6$s) c
                WHERE CASE WHEN version IS NOT NULL THEN differs
                           ELSE at >= LEAST(COALESCE(%7$L, oldest), now() - interval '1 day') IS NOT FALSE END$query$,
               string_agg(format(CASE WHEN c.is_number THEN ' OR %s IS DISTINCT FROM t.%I'
                                      ELSE ' OR %s::text COLLATE "C" IS DISTINCT FROM t.%I::text COLLATE "C"' END, c.value, c.name)
                          || CASE WHEN reserved IS NOT NULL THEN format(' AND s.r ->> %L IS NOT NULL', c.name) ELSE '' END, '')
                   FILTER (WHERE c.name = ANY (compared) AND NOT c.is_key AND NOT (c.is_time AND reserved IS NOT NULL)),
               ' OR t.' || quote_ident(min(reserved[1])) || ' IS NOT NULL', COALESCE(min(c.value) FILTER (WHERE c.is_time), 'NULL'),
               rows, risk_alert_internal._qualified(of_table),
               string_agg(format('t.%I %s', c.name, c.equals), ' AND ') FILTER (WHERE c.is_key), oldest,
               -- ignore a row that is a draft on both sides, since a reservation may have given it other values
               -- here
               CASE WHEN is_draft IS NOT NULL AND min(reserved[1]) IS NOT NULL THEN format(
                   'AND NOT (SELECT bool_and(%s) FROM (SELECT * FROM jsonb_populate_record(t.*, %2$L) UNION ALL '
                   'SELECT * FROM jsonb_populate_record(t.*, s.r || %2$L)) versions)',
                   is_draft, jsonb_build_object(min(reserved[1]), NULL)) END))::jsonb INTO unequal
      FROM risk_alert_internal._fed_columns(subid, of_table) c, risk_alert_internal._reservation_columns(of_table) reserved;

    -- Roll back to release the lock on the table.  The caller may wait for the feed next, which could be blocked on
    -- that lock by a TRUNCATE.
    RAISE SQLSTATE 'RA000';
EXCEPTION WHEN SQLSTATE 'RA000' THEN
    RETURN unequal;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._unequal_rows(oid, regclass, jsonb, name[], timestamptz) IS
    'internal: compares rows of the source with those here';

-- Returns the rows of some pages that really differ, by the three steps at the top of this file.  If all rows are
-- equal at once, as is usual, it does not wait for the feed.
CREATE FUNCTION risk_alert_internal._differences(subid oid, of_table regclass, part text, pages int[], fetched name[],
                                                 compared name[], oldest timestamptz) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    there CONSTANT record := risk_alert_internal._source_rows(subid, part, pages, fetched);
    unequal jsonb := risk_alert_internal._unequal_rows(subid, of_table, there.rows, compared, oldest);
    again jsonb;
BEGIN
    IF unequal <> '[]' THEN
        IF NOT risk_alert_internal._await_feed(subid, there.lsn, '20 seconds') THEN
            RAISE object_not_in_prerequisite_state USING MESSAGE = 'the feed has stopped or is far behind, so rows cannot be compared',
                HINT = 'Try again when it has caught up.';
        END IF;
        unequal := risk_alert_internal._unequal_rows(subid, of_table, there.rows, compared, oldest);
    END IF;
    IF unequal = '[]' THEN
        RETURN unequal;
    END IF;
    again := (risk_alert_internal._source_rows(subid, part, pages, '{}')).rows;
    RETURN (SELECT COALESCE(jsonb_agg(u), '[]') FROM jsonb_array_elements(unequal) u
             WHERE u -> 'r' ->> '' IN (SELECT a ->> '' FROM jsonb_array_elements(again) a));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._differences(oid, regclass, text, int[], name[], name[], timestamptz) IS
    'internal: the rows of some pages at the source that are missing here or differ';

-- Compares a sample of a followed table with its source.  For new rows it reads the last pages of the newest
-- partition, and for older ones random pages of a random partition.
CREATE FUNCTION risk_alert_internal._compare_sample(subid oid, of_table regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = '1s'
AS $$
DECLARE
    columns CONSTANT name[] := ARRAY(SELECT c.name FROM risk_alert_internal._fed_columns(subid, of_table) c
                                      WHERE c.is_key OR c.is_time OR c.is_used);
    parts CONSTANT jsonb[] := ARRAY(SELECT * FROM risk_alert_internal._source_parts(subid, of_table));
    chosen CONSTANT int := 1 + floor(random() * cardinality(parts));
    sample record;
BEGIN
    FOR sample IN
        SELECT s.part ->> 'name' AS part, array_agg(DISTINCT s.page) AS pages
          FROM (SELECT parts[1], (parts[1] -> 'pages')::int - n FROM generate_series(1, 32) n
                 UNION ALL
                SELECT parts[chosen], floor(random() * (parts[chosen] -> 'pages')::int)::int FROM generate_series(1, 16)) s (part, page)
         WHERE s.page >= 0 GROUP BY 1
    LOOP
        IF risk_alert_internal._differences(subid, of_table, sample.part, sample.pages, columns, columns, NULL) <> '[]' THEN
            UPDATE risk_alert.followed f SET differs_in = subid WHERE f.relation = of_table;
        END IF;
    END LOOP;
EXCEPTION WHEN data_exception THEN
    -- a source value that does not fit the column's type here counts as a difference
    UPDATE risk_alert.followed f SET differs_in = subid WHERE f.relation = of_table;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._compare_sample(oid, regclass) IS
    'internal: compares recent and older rows of a followed table with the source, and records a difference';

-- Repairs the rows of some pages that differ from the source.  Rows are written as the feed would write them: by the
-- table's owner, without a screen, and a stream's missing rows are scored.  A row that the feed has changed since the
-- comparison is left alone.
CREATE FUNCTION risk_alert_internal._repair_pages(subid oid, of_table regclass, part text, first int, count int, compared name[],
                                                  oldest timestamptz) RETURNS int
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET session_replication_role = replica
AS $$
DECLARE
    reserved CONSTANT text[] := risk_alert_internal._reservation_columns(of_table);
    unequal jsonb;
    sql record;
BEGIN
    SELECT array_agg(c.name) AS columns, concat_ws(', ', string_agg(quote_ident(c.name), ', '), quote_ident(reserved[1])) AS names,
           concat_ws(', ', string_agg(c.value, ', '), CASE WHEN reserved IS NOT NULL THEN 'NULL' END) AS values,
           string_agg(format('t.%I %s', c.name, c.equals), ' AND ') FILTER (WHERE c.is_key) AS match,
           concat_ws(', ',
               string_agg(format(CASE WHEN reserved IS NULL THEN '%I = %s' ELSE '%1$I = COALESCE(%2$s, t.%1$I)' END, c.name, c.value), ', ')
                   FILTER (WHERE NOT c.is_key AND NOT (c.is_time AND reserved IS NOT NULL)),
               quote_ident(reserved[1]) || ' = NULL') AS changes
      INTO sql FROM risk_alert_internal._fed_columns(subid, of_table) c;
    unequal := risk_alert_internal._differences(subid, of_table, part, ARRAY(SELECT generate_series(first, first + count - 1)),
                                                sql.columns, compared, oldest);
    IF unequal <> '[]' THEN
        PERFORM risk_alert_internal._query_as_owner(of_table, format($query$
            WITH s AS (SELECT * FROM jsonb_to_recordset(%1$L) s (r jsonb, version text)), %2$s
                 added AS (INSERT INTO %3$s (%4$s) OVERRIDING SYSTEM VALUE SELECT %5$s FROM s WHERE version IS NULL
                           ON CONFLICT DO NOTHING)
            SELECT 0$query$, unequal,
            CASE WHEN sql.changes <> '' THEN format('changed AS (UPDATE %s t SET %s FROM s WHERE %s AND t.xmin::text = s.version),',
                                                    risk_alert_internal._qualified(of_table), sql.changes, sql.match) END,
            risk_alert_internal._qualified(of_table), sql.names, sql.values), as_feed => true);
    END IF;
    RETURN jsonb_array_length(unequal);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._repair_pages(oid, regclass, text, int, int, name[], timestamptz) IS
    'internal: copies the rows of some pages at the source that are missing here or differ, and returns their number';

-- Returns the statements that repair a followed table.  "risk-alert-console follow" runs each in a transaction of its
-- own.  A referenced table is always compared, in all columns, so that newly added columns get filled.  A stream's
-- table is compared only if something is known to be wrong, and only in the columns that are in use.
CREATE FUNCTION risk_alert_internal._repair_statements(subscription name, of_table regclass) RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET timezone = 'UTC'
AS $$
DECLARE
    at_once CONSTANT int := 200;    -- pages
    subid CONSTANT oid := (SELECT s.oid FROM pg_subscription s JOIN pg_subscription_rel b ON b.srsubid = s.oid
                            WHERE (s.subname, b.srrelid) = (subscription, of_table));
    event_time CONSTANT name := (SELECT s.event_time FROM risk_alert.stream s WHERE s.relation = of_table);
    oldest timestamptz;
    compared name[];
BEGIN
    IF NOT risk_alert_internal._is_comparable(subid, of_table) THEN
        RETURN;
    ELSIF event_time IS NOT NULL THEN
        PERFORM risk_alert_internal._compare_sample(subid, of_table);
        IF NOT EXISTS (SELECT FROM risk_alert.followed f WHERE (f.relation, f.differs_in) = (of_table, subid))
           AND of_table NOT IN (SELECT i.relation FROM risk_alert_internal._interrupted_feeds() i) THEN
            RETURN;
        END IF;
        EXECUTE format('SELECT COALESCE(min(%I)::timestamptz, ''-infinity'') FROM %s', event_time,
                       risk_alert_internal._qualified(of_table)) INTO oldest;
    END IF;
    compared := ARRAY(SELECT c.name FROM risk_alert_internal._fed_columns(subid, of_table) c WHERE c.is_used OR event_time IS NULL);
    RETURN QUERY
        SELECT format('SELECT risk_alert_internal._repair_pages(%s, %s::oid, %L, %s, %s, %L, %L)', subid, of_table::oid, p ->> 'name',
                      page, at_once, compared, oldest)
          FROM risk_alert_internal._source_parts(subid, of_table) p, generate_series(0, (p -> 'pages')::int - 1, at_once) page;
    RETURN NEXT format('WITH done AS (UPDATE risk_alert.followed SET differs_in = NULL WHERE relation = %1$s::oid), compared AS '
                       '(UPDATE risk_alert.source_table SET replaced = false WHERE relation = %1$s::oid) SELECT 0', of_table::oid);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._repair_statements(name, regclass) IS
    'internal: the statements that make a followed table equal to its source; each returns how many rows it has copied';
