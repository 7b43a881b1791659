-- Streams: watched tables.

CREATE FUNCTION risk_alert_internal._index_columns(index oid) RETURNS name[]
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.array_agg(a.attname ORDER BY n)
      FROM pg_catalog.pg_index i
     CROSS JOIN LATERAL pg_catalog.generate_series(0, i.indnkeyatts - 1) n
      JOIN pg_catalog.pg_attribute a ON a.attrelid = i.indrelid AND a.attnum = i.indkey[n]
     WHERE i.indexrelid = index
$$;
COMMENT ON FUNCTION risk_alert_internal._index_columns(oid) IS 'internal: the columns that an index is made of, in its order';

-- A unique index other than the one asked for, to be named in hints
CREATE FUNCTION risk_alert_internal._other_key(relation regclass) RETURNS name[]
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._index_columns(i.indexrelid)
      FROM pg_catalog.pg_index i
     WHERE i.indrelid = relation AND i.indisunique AND i.indimmediate AND i.indisvalid
       AND i.indpred IS NULL AND i.indexprs IS NULL
     ORDER BY i.indexrelid
     LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._other_key(regclass) IS 'internal: columns that a unique index makes a key of the table';

-- The call of watch() that hints name; other_arguments as in _watch()
CREATE FUNCTION risk_alert_internal._watch_call(relation regclass, event_time text, key text, other_arguments text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.concat(pg_catalog.format('SELECT risk_alert.watch(%L, event_time => %L', risk_alert_internal._qualified(relation), event_time),
                             ', key => ' || pg_catalog.quote_literal(key), other_arguments, ')')
$$;
COMMENT ON FUNCTION risk_alert_internal._watch_call(regclass, text, text, text) IS 'internal: the statement that watches a table';

CREATE FUNCTION risk_alert_internal._free_column(relation regclass, wanted text) RETURNS name
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (wanted || CASE WHEN n = 1 THEN '' ELSE '_' || n END)::name
      FROM pg_catalog.generate_series(1, 1601) n
     WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a
                        WHERE a.attrelid = relation AND a.attname = wanted || CASE WHEN n = 1 THEN '' ELSE '_' || n END)
     ORDER BY n LIMIT 1
$$;
COMMENT ON FUNCTION risk_alert_internal._free_column(regclass, text) IS 'internal: a name like the wanted one that no column of the table has';

-- Does a table belong to the extension of that name?  Without the extension, anybody may have made one of
-- the same name: a view, whose functions would run with the rights of whoever reads it.
CREATE FUNCTION risk_alert_internal._table_of_extension(relation text, extension name) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM pg_catalog.pg_depend d
                     JOIN pg_catalog.pg_extension e ON d.refclassid = 'pg_catalog.pg_extension'::regclass AND e.oid = d.refobjid
                    WHERE d.classid = 'pg_catalog.pg_class'::regclass AND d.objid = pg_catalog.to_regclass(relation)
                      AND d.deptype = 'e' AND e.extname = extension)
$$;
COMMENT ON FUNCTION risk_alert_internal._table_of_extension(text, name) IS 'internal: is there such a table, and does it belong to the extension?';

CREATE FUNCTION risk_alert_internal._is_hypertable(relation regclass) RETURNS bool
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    found_there bool := false;
BEGIN
    IF to_regnamespace('_timescaledb_catalog') IS NOT NULL
       AND risk_alert_internal._table_of_extension('_timescaledb_catalog.hypertable', 'timescaledb') THEN
        EXECUTE 'SELECT EXISTS (SELECT FROM _timescaledb_catalog.hypertable h JOIN pg_catalog.pg_class c ON c.relname = h.table_name
                                  JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace AND n.nspname = h.schema_name
                                 WHERE c.oid = $1)' INTO found_there USING relation;
    END IF;
    RETURN found_there;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._is_hypertable(regclass) IS 'internal: is the table a hypertable of TimescaleDB?';

-- Extensions that keep the rows of some tables elsewhere, so that a trigger on the table itself never
-- fires.  The catalogs are theirs, and not there without them.
CREATE FUNCTION risk_alert_internal._held_elsewhere(relation regclass, OUT reason text, OUT hint text) RETURNS record
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    SELECT * INTO reason, hint FROM risk_alert_internal._citus_problem(relation);
    IF risk_alert_internal._is_hypertable(relation) THEN
        reason := 'It is a hypertable of TimescaleDB, whose rows are in other tables.';
        hint := 'Use a table with declarative partitioning.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._held_elsewhere(regclass) IS 'internal: why triggers of a table would never fire, or NULL';

-- Partitions that live on other servers
CREATE FUNCTION risk_alert_internal._detach_foreign(relation regclass) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_catalog.string_agg(pg_catalog.format('ALTER TABLE %s DETACH PARTITION %s', risk_alert_internal._qualified(t.parentrelid),
                                                   risk_alert_internal._qualified(t.relid)), '; ' ORDER BY t.relid)
      FROM risk_alert_internal._partitions(relation) t JOIN pg_catalog.pg_class c ON c.oid = t.relid
     WHERE c.relkind = 'f'
$$;
COMMENT ON FUNCTION risk_alert_internal._detach_foreign(regclass) IS 'internal: statements that detach foreign partitions, or NULL';

-- Can the table be watched at all?
CREATE FUNCTION risk_alert_internal._check_relation(relation regclass, event_time text, key text, other_arguments text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record;
    fullname text := risk_alert_internal._qualified(relation);
    root regclass;
    elsewhere record;
    foreign_partitions text;
BEGIN
    SELECT t.relkind, t.relpersistence, t.relispartition, t.relhassubclass, n.nspname INTO c
      FROM pg_catalog.pg_class t JOIN pg_catalog.pg_namespace n ON n.oid = t.relnamespace
     WHERE t.oid = relation;
    IF NOT FOUND THEN
        RAISE undefined_table USING
            MESSAGE = pg_catalog.format('table with OID %s does not exist', relation::oid);
    END IF;

    IF c.relkind IN ('v', 'm') THEN
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch %s', fullname),
            DETAIL = pg_catalog.format('It is a %s; no rows are inserted into it.',
                                       CASE c.relkind WHEN 'v' THEN 'view' ELSE 'materialized view' END),
            HINT = 'Watch the table that it reads.';
    ELSIF c.relkind = 'f' THEN
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch %s', fullname),
            DETAIL = 'It is a foreign table; its rows may change without a notice here.',
            HINT = 'Watch the table on the server where it lives.';
    ELSIF c.relkind NOT IN ('r', 'p') THEN
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch %s', fullname),
            DETAIL = 'It is not a table.';
    ELSIF c.relpersistence = 't' THEN
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch temporary table %s', fullname),
            DETAIL = 'The worker, a process of its own, could not read it.',
            HINT = 'Use a permanent table.';
    ELSIF c.nspname IN ('pg_catalog', 'pg_toast', 'information_schema', 'risk_alert', 'risk_alert_internal') THEN
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch system table %s', fullname),
            HINT = 'Watch the table where your events arrive.';
    ELSIF c.relispartition THEN
        root := pg_catalog.pg_partition_root(relation);
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch partition %s on its own', fullname),
            DETAIL = pg_catalog.format('It is a partition of %s.', risk_alert_internal._qualified(root)),
            HINT = risk_alert_internal._watch_call(root, event_time, key, other_arguments);
    ELSIF c.relkind = 'r' AND c.relhassubclass AND NOT risk_alert_internal._is_hypertable(relation)
          AND EXISTS (SELECT FROM pg_catalog.pg_inherits h WHERE h.inhparent = relation) THEN
        RAISE feature_not_supported USING
            MESSAGE = pg_catalog.format('cannot watch %s', fullname),
            DETAIL = 'Other tables inherit from it, and triggers are not inherited.',
            HINT = 'Use declarative partitioning, or watch the inheriting tables.';
    END IF;

    elsewhere := risk_alert_internal._held_elsewhere(relation);
    IF elsewhere.reason IS NOT NULL THEN
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch %s', fullname),
            DETAIL = elsewhere.reason,
            HINT = elsewhere.hint;
    END IF;
    foreign_partitions := risk_alert_internal._detach_foreign(relation);
    IF foreign_partitions IS NOT NULL THEN
        RAISE wrong_object_type USING
            MESSAGE = pg_catalog.format('cannot watch %s', fullname),
            DETAIL = 'A partition is a foreign table: its rows may change without a notice here, and no key can include them.',
            HINT = foreign_partitions;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_relation(regclass, text, text, text) IS 'internal: refuses tables that cannot be watched';

-- How to get an event time from a column that is none: a statement, and the column that holds the time then.
-- Some rows tell in which unit numbers count, whether strings are times, and which kind of uuid it is.
-- Queries of the table run as its owner, since they may call functions of his.
CREATE FUNCTION risk_alert_internal._make_event_time(relation regclass, source name, type regtype, OUT statement text, OUT new_column name)
    RETURNS record
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO, MDY'
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(relation);
    category "char" := (SELECT y.typcategory FROM pg_catalog.pg_type y WHERE y.oid = type);
    subtype regtype := (SELECT r.rngsubtype FROM pg_catalog.pg_range r WHERE type IN (r.rngtypid, r.rngmultitypid));
    day name;
    largest float8;
    expression text;
    new_type text := 'timestamptz';
BEGIN
    new_column := risk_alert_internal._free_column(relation, 'event_time');
    IF category = 'N' AND type NOT IN ('money'::regtype, 'oid'::regtype) THEN
        largest := risk_alert_internal._sample(relation, pg_catalog.format(
            'SELECT pg_catalog.max(t.v) FROM (SELECT %I::float8 AS v FROM %s WHERE %1$I IS NOT NULL LIMIT 100) t', source, fullname));
        -- seconds until the year 5138 are fewer than milliseconds since 1973, and so on
        expression := CASE WHEN largest >= 1e17 THEN 'to_timestamp(%I / 1000000000.0)'
                           WHEN largest >= 1e14 THEN 'to_timestamp(%I / 1000000.0)'
                           WHEN largest >= 1e11 THEN 'to_timestamp(%I / 1000.0)'
                           ELSE 'to_timestamp(%I)' END;
    ELSIF subtype IN ('timestamptz'::regtype, 'timestamp'::regtype, 'date'::regtype) THEN
        expression := 'lower(%I)';
        new_type := pg_catalog.format_type(subtype, NULL);
    ELSIF type IN ('time'::regtype, 'timetz'::regtype) THEN
        SELECT pg_catalog.min(a.attname::text) INTO day FROM pg_catalog.pg_attribute a
         WHERE a.attrelid = relation AND a.atttypid = 'date'::regtype AND a.attgenerated = '' AND NOT a.attisdropped
        HAVING pg_catalog.count(*) = 1;
        IF day IS NOT NULL THEN
            expression := pg_catalog.replace(pg_catalog.quote_ident(day), '%', '%%') || ' + %I';
            new_type := CASE WHEN type = 'time'::regtype THEN 'timestamp' ELSE 'timestamptz' END;
        END IF;
    ELSIF type = 'uuid'::regtype THEN
        -- those of version 7 begin with milliseconds
        largest := risk_alert_internal._sample(relation, pg_catalog.format(
            'SELECT CASE WHEN pg_catalog.bool_and(pg_catalog.substr(t.v, 15, 1) = ''7'') THEN 1::float8 END '
            'FROM (SELECT %I::text AS v FROM %s WHERE %1$I IS NOT NULL LIMIT 100) t', source, fullname));
        IF largest IS NOT NULL THEN
            expression := 'to_timestamp((''x0000'' || substr(%1$I::text, 1, 8) || substr(%1$I::text, 10, 4))::bit(64)::bigint / 1000.0)';
        END IF;
    ELSIF category = 'S' THEN
        largest := risk_alert_internal._sample(relation, pg_catalog.format(
            'SELECT pg_catalog.count(t.v::text::timestamptz)::float8 FROM (SELECT %I AS v FROM %s WHERE %1$I IS NOT NULL LIMIT 100) t',
            source, fullname));
        IF largest IS NOT NULL THEN
            statement := pg_catalog.format('ALTER TABLE %1$s ALTER COLUMN %2$I TYPE timestamptz USING %2$I::text::timestamptz', fullname, source);
            new_column := source;
            RETURN;
        END IF;
    END IF;
    statement := pg_catalog.format('ALTER TABLE %s ADD COLUMN %I %s %s', fullname, new_column, new_type,
                                   COALESCE(pg_catalog.format('GENERATED ALWAYS AS (' || expression || ') STORED', source), 'DEFAULT now()'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._make_event_time(regclass, name, regtype) IS
    'internal: the statement that makes an event time for a table out of a column of another type';

CREATE FUNCTION risk_alert_internal._check_event_time(relation regclass, event_time text, key text, other_arguments text) RETURNS name
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    columns name[] := risk_alert_internal._columns(relation, event_time);
    type regtype;
    made record;
BEGIN
    IF pg_catalog.cardinality(columns) <> 1 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'event_time must be one column',
            DETAIL = pg_catalog.format('It is "%s".', event_time);
    END IF;
    -- of a domain, the type below it
    WITH RECURSIVE below AS (
        SELECT a.atttypid AS oid FROM pg_catalog.pg_attribute a
         WHERE a.attrelid = relation AND a.attname = columns[1] AND NOT a.attisdropped
         UNION ALL
        SELECT y.typbasetype FROM below JOIN pg_catalog.pg_type y ON y.oid = below.oid WHERE y.typtype = 'd'
    )
    SELECT b.oid INTO type FROM below b JOIN pg_catalog.pg_type y ON y.oid = b.oid AND y.typtype <> 'd';
    IF type NOT IN ('timestamptz'::regtype, 'timestamp'::regtype, 'date'::regtype) THEN
        made := risk_alert_internal._make_event_time(relation, columns[1], type);
        RAISE datatype_mismatch USING
            MESSAGE = pg_catalog.format('column "%s" of table %s cannot be the event time',
                                        columns[1], risk_alert_internal._qualified(relation)),
            DETAIL = pg_catalog.format('Its type is %s; it must be timestamp with time zone, timestamp or date.',
                                       pg_catalog.format_type(type, NULL)),
            HINT = made.statement || '; ' || risk_alert_internal._watch_call(
                relation, pg_catalog.quote_ident(made.new_column), key, other_arguments);
    END IF;
    RETURN columns[1];
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_event_time(regclass, text, text, text) IS 'internal: the column that holds the event time';

CREATE FUNCTION risk_alert_internal._check_key(relation regclass, key text, event_time text, other_arguments text) RETURNS name[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(relation);
    columns name[];
    other name[] := risk_alert_internal._other_key(relation);
    partitioning name[];
    by_expression bool;
    with_partitioning name[];
    nullable name[];
BEGIN
    SELECT pg_catalog.array_agg(a.attname ORDER BY a.attnum), pg_catalog.bool_or(0 = ANY (p.partattrs::int2[])) INTO partitioning, by_expression
      FROM pg_catalog.pg_partitioned_table p
      LEFT JOIN pg_catalog.pg_attribute a ON a.attrelid = p.partrelid AND a.attnum = ANY (p.partattrs::int2[])
     WHERE p.partrelid = relation;
    IF by_expression THEN
        RAISE invalid_table_definition USING
            MESSAGE = pg_catalog.format('table %s has no key, and can have none', fullname),
            DETAIL = 'It is partitioned by an expression, for which there are no unique indexes.',
            HINT = 'Partition it by a column.';
    END IF;

    IF key IS NULL THEN
        SELECT risk_alert_internal._index_columns(i.indexrelid) INTO columns
          FROM pg_catalog.pg_index i
         WHERE i.indrelid = relation AND i.indisprimary;
        IF columns IS NULL THEN
            RAISE invalid_table_definition USING
                MESSAGE = pg_catalog.format('table %s has no primary key', fullname),
                DETAIL = 'Events are told apart by the key of their row.',
                HINT = CASE
                    WHEN other IS NOT NULL THEN
                        risk_alert_internal._watch_call(relation, event_time, risk_alert_internal._column_list(other), other_arguments)
                    WHEN partitioning IS NOT NULL THEN
                        pg_catalog.format('ALTER TABLE %s ADD COLUMN %I bigserial, ADD PRIMARY KEY (%2$I, %s)', fullname,
                                          risk_alert_internal._free_column(relation, 'event_id'), risk_alert_internal._column_list(partitioning))
                    ELSE
                        pg_catalog.format('ALTER TABLE %s ADD COLUMN %I bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY', fullname,
                                          risk_alert_internal._free_column(relation, 'event_id'))
                    END;
        END IF;
    ELSE
        columns := risk_alert_internal._columns(relation, key);
    END IF;

    IF risk_alert_internal._key_index(relation, columns) IS NULL THEN
        with_partitioning := columns || ARRAY(SELECT p FROM pg_catalog.unnest(partitioning) p WHERE p <> ALL (columns));
        RAISE invalid_table_definition USING
            MESSAGE = pg_catalog.format('columns (%s) are not a key of table %s', risk_alert_internal._column_list(columns), fullname),
            DETAIL = 'A key needs a unique index on just these columns that is valid, without a WHERE clause, and not deferrable.',
            HINT = CASE
                WHEN partitioning IS NOT NULL AND NOT columns @> partitioning THEN
                    risk_alert_internal._create_index(relation, with_partitioning, true) || '; '
                    || risk_alert_internal._watch_call(relation, event_time, risk_alert_internal._column_list(with_partitioning), other_arguments)
                ELSE risk_alert_internal._create_index(relation, columns, true)
                END;
    END IF;

    SELECT pg_catalog.array_agg(a.attname ORDER BY a.attnum) INTO nullable
      FROM pg_catalog.pg_attribute a
     WHERE a.attrelid = relation AND a.attname = ANY (columns) AND NOT a.attnotnull;
    IF nullable IS NOT NULL THEN
        RAISE WARNING USING
            MESSAGE = pg_catalog.format('key columns of table %s may be NULL: %s', fullname, risk_alert_internal._column_list(nullable)),
            DETAIL = 'Events whose key has a NULL in it cannot be told apart.',
            HINT = pg_catalog.format('ALTER TABLE %s %s', fullname,
                (SELECT pg_catalog.string_agg(pg_catalog.format('ALTER COLUMN %I SET NOT NULL', n), ', ')
                   FROM pg_catalog.unnest(nullable) n));
    END IF;
    RETURN columns;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_key(regclass, text, text, text) IS 'internal: the columns that tell a table''s rows apart';

-- A stream that is not made by watch() comes from a dump.  The layout it had
-- there means nothing here, and could be taken for another one.
CREATE FUNCTION risk_alert_internal._restore_stream() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    -- A dump cannot tell whether there were such events, since the worker truncates the queue while pg_dump runs
    IF NEW.layout_id IS NOT NULL THEN
        RAISE WARNING USING
            MESSAGE = format('stream "%s" is restored without its event queue', NEW.name),
            DETAIL = 'Events that the worker had not yet scored when the dump began raise no alert.',
            HINT = 'Unless drain() was called before the dump, check the last events with risk_alert.backtest_events().';
    END IF;
    NEW.layout_id := NULL;
    RETURN NEW;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._restore_stream() IS 'internal: trigger function that marks a new stream as one to be refreshed';
CREATE TRIGGER restore_stream
    BEFORE INSERT ON risk_alert.stream
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._restore_stream();
COMMENT ON TRIGGER restore_stream ON risk_alert.stream IS 'marks a stream from a dump as one to be refreshed';

-- Which row events (bits of pg_trigger.tgtype: 4 INSERT, 8 DELETE, 16 UPDATE)
-- reach capture() by triggers of the user's, or by our own.  A trigger with a condition or a list
-- of columns lets events pass by.
CREATE FUNCTION risk_alert_internal._captured_events(relation regclass, by_us bool) RETURNS int
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(pg_catalog.bit_or(t.tgtype::int) & 28, 0)
      FROM pg_catalog.pg_trigger t
     WHERE t.tgrelid = relation AND t.tgfoid = 'risk_alert.capture()'::regprocedure
       AND t.tgtype & 1 = 1 AND t.tgtype & 66 = 0 AND t.tgparentid = 0
       AND CASE WHEN by_us THEN t.tgname = 'risk_alert_capture'
                ELSE t.tgname <> 'risk_alert_capture' AND t.tgenabled IN ('O', 'A')
                     AND t.tgqual IS NULL AND pg_catalog.cardinality(t.tgattr::int2[]) = 0 END
$$;
COMMENT ON FUNCTION risk_alert_internal._captured_events(regclass, bool) IS 'internal: which events of a table''s rows are captured';

-- (Both are called for each stream: PL/pgSQL keeps the plans of its queries, SQL does not.
-- OFFSET 0 makes the planner look up a table's triggers by index, not read those of all tables.)
--
-- Triggers, on a table or its partitions, from which capture() cannot capture:
-- it refuses them, so the statements that fire them fail.
CREATE FUNCTION risk_alert_internal._wrong_triggers(relation regclass, OUT on_table regclass, OUT trigger name, OUT reason text)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT g.tgrelid::regclass, g.tgname,
               CASE WHEN g.tgtype & 2 <> 0 THEN 'It fires BEFORE; risk_alert.capture() must be called AFTER.'
                    ELSE 'It fires FOR EACH STATEMENT; risk_alert.capture() must be called FOR EACH ROW.' END
          FROM risk_alert_internal._partitions(relation) tree
         CROSS JOIN LATERAL (
                SELECT * FROM pg_catalog.pg_trigger x WHERE x.tgrelid = tree.relid OFFSET 0) g
         WHERE g.tgfoid = 'risk_alert.capture()'::regprocedure AND g.tgparentid = 0 AND g.tgenabled <> 'D'
           AND (g.tgtype & 2 <> 0 OR (g.tgtype & 1 = 0 AND g.tgtype & 28 <> 0))
         ORDER BY g.tgrelid, g.tgname;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._wrong_triggers(regclass) IS 'internal: triggers that make the statements of a table fail';

-- Triggers, on a table or its partitions, that leave all they fire for to another
-- one: as is_responsible() in src/capture/capture.c has it.
CREATE FUNCTION risk_alert_internal._idle_triggers(relation regclass, OUT on_table regclass, OUT trigger name)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH t AS (
            SELECT g.tgrelid, g.tgname, g.tgtype, g.tgparentid,
                   CASE WHEN g.tgqual IS NULL AND pg_catalog.cardinality(g.tgattr::int2[]) = 0 THEN 0 ELSE 3 END
                       - pg_catalog.bit_count((g.tgtype::int & 28)::bit(5)) AS turn
              FROM risk_alert_internal._partitions(relation) tree
             CROSS JOIN LATERAL (
                    SELECT * FROM pg_catalog.pg_trigger x WHERE x.tgrelid = tree.relid OFFSET 0) g
             WHERE g.tgfoid = 'risk_alert.capture()'::regprocedure
               AND g.tgtype & 1 = 1 AND g.tgtype & 66 = 0 AND g.tgenabled IN ('O', 'A')
        )
        SELECT t.tgrelid::regclass, t.tgname
          FROM t
         WHERE t.tgparentid = 0
           AND t.tgtype & 28 & ~(SELECT COALESCE(pg_catalog.bit_or(o.tgtype::int), 0) FROM t o
                                  WHERE o.tgrelid = t.tgrelid AND o.turn < 0 AND (o.turn, o.tgname) < (t.turn, t.tgname)) = 0
         ORDER BY t.tgrelid, t.tgname;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._idle_triggers(regclass) IS 'internal: triggers that capture nothing, since others do';

-- Attach the triggers that are missing.  Row triggers of a partitioned table
-- reach its partitions, present and future; triggers on TRUNCATE do not, but
-- src/runtime/utility.c sees when a partition is emptied.
CREATE FUNCTION risk_alert_internal._attach(relation regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    needed int := 28 & ~risk_alert_internal._captured_events(relation, false);
    ours int := risk_alert_internal._captured_events(relation, true);
    t record;
BEGIN
    -- a trigger that was dropped, as for a change of a column's type, may have captured replicated rows
    SELECT n.nspname, c.relname,
           COALESCE((SELECT g.tgenabled = 'A' FROM pg_catalog.pg_trigger g
                      WHERE g.tgrelid = relation AND g.tgname = 'risk_alert_capture'),
                    EXISTS (SELECT FROM risk_alert.stream s JOIN risk_alert_internal._feeds() f USING (stream_id)
                             WHERE s.relation = c.oid AND f.relation = c.oid AND s.layout_id IS NOT NULL
                               AND (s.stream_id, 'subscription') NOT IN (SELECT a.stream_id, a.name
                                                                           FROM risk_alert.accepted_cause a))) AS always
      INTO t
      FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
     WHERE c.oid = relation;
    IF needed & ~ours <> 0 THEN
        IF ours <> 0 THEN
            EXECUTE pg_catalog.format('DROP TRIGGER risk_alert_capture ON %I.%I', t.nspname, t.relname);
        END IF;
        EXECUTE pg_catalog.format(
            'CREATE TRIGGER risk_alert_capture AFTER '
            || pg_catalog.concat_ws(' OR ', CASE WHEN needed & 4 <> 0 THEN 'INSERT' END,
                                    CASE WHEN needed & 16 <> 0 THEN 'UPDATE' END,
                                    CASE WHEN needed & 8 <> 0 THEN 'DELETE' END)
            || ' ON %I.%I FOR EACH ROW EXECUTE FUNCTION risk_alert.capture()', t.nspname, t.relname);
        EXECUTE pg_catalog.format('COMMENT ON TRIGGER risk_alert_capture ON %I.%I IS %L', t.nspname, t.relname,
                                  'made by risk_alert: captures rows as events');
        IF t.always THEN
            EXECUTE pg_catalog.format('ALTER TABLE %I.%I ENABLE ALWAYS TRIGGER risk_alert_capture', t.nspname, t.relname);
        END IF;
    END IF;

    IF NOT EXISTS (SELECT FROM pg_catalog.pg_trigger g
                    WHERE g.tgrelid = relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure
                      AND g.tgtype & 32 <> 0) THEN
        EXECUTE pg_catalog.format(
            'CREATE TRIGGER risk_alert_truncate AFTER TRUNCATE ON %I.%I '
            'FOR EACH STATEMENT EXECUTE FUNCTION risk_alert.capture()', t.nspname, t.relname);
        EXECUTE pg_catalog.format('COMMENT ON TRIGGER risk_alert_truncate ON %I.%I IS %L', t.nspname, t.relname,
                                  'made by risk_alert: forgets the windows of a table that is emptied');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._attach(regclass) IS 'internal: attaches the missing triggers to a watched table';

-- Drop the triggers that _attach() made
CREATE FUNCTION risk_alert_internal._detach(relation regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    t record;
BEGIN
    FOR t IN
        SELECT g.tgname, n.nspname, c.relname,
               g.tgname IN ('risk_alert_capture', 'risk_alert_truncate') AS ours
          FROM risk_alert_internal._partitions(relation) tree
          JOIN pg_catalog.pg_class c ON c.oid = tree.relid
          JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
          JOIN pg_catalog.pg_trigger g ON g.tgrelid = c.oid
         WHERE g.tgfoid = 'risk_alert.capture()'::regprocedure AND g.tgparentid = 0
         ORDER BY c.oid, g.tgname
    LOOP
        IF t.ours THEN
            BEGIN
                EXECUTE pg_catalog.format('DROP TRIGGER %I ON %I.%I', t.tgname, t.nspname, t.relname);
            EXCEPTION WHEN out_of_memory THEN
                RAISE WARNING USING
                    MESSAGE = pg_catalog.format('trigger "%s" on table %I.%I stays', t.tgname, t.nspname, t.relname),
                    DETAIL = 'The table has more partitions than the server can lock at a time. The trigger captures nothing any more; '
                             'it can be dropped when max_locks_per_transaction is higher.',
                    HINT = pg_catalog.format('DROP TRIGGER %I ON %I.%I', t.tgname, t.nspname, t.relname);
            END;
        ELSE
            RAISE NOTICE USING
                MESSAGE = pg_catalog.format('trigger "%s" on table %I.%I stays', t.tgname, t.nspname, t.relname),
                DETAIL = 'It was not made by risk_alert, and captures nothing any more.',
                HINT = pg_catalog.format('DROP TRIGGER %I ON %I.%I', t.tgname, t.nspname, t.relname);
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._detach(regclass) IS 'internal: drops the triggers that were attached to a watched table';

-- Analysts will see the amounts, so the caller must be allowed to read them
CREATE FUNCTION risk_alert_internal._check_amount(relation regclass, amount text, caller regrole) RETURNS name
    LANGUAGE plpgsql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    columns name[] := risk_alert_internal._columns(relation, amount);
    fullname text := risk_alert_internal._qualified(relation);
    type regtype := risk_alert_internal._column_base_type(relation, columns[1]);
BEGIN
    IF cardinality(columns) <> 1 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'amount must be one column or an expression',
            DETAIL = format('It is "%s".', amount),
            HINT = 'Name one column, or write an expression such as amount + fee.';
    ELSIF type <> ALL ('{smallint,integer,bigint,numeric,real,double precision}'::regtype[]) THEN
        RAISE datatype_mismatch USING
            MESSAGE = format('column "%s" of table %s cannot be the amount', columns[1], fullname),
            DETAIL = format('Its type is %s; it must be numeric, an integer or a floating-point number.', type),
            HINT = 'Name another column, such as a generated one of type numeric.';
    ELSIF NOT has_column_privilege(caller, relation, columns[1]::text, 'SELECT') THEN
        RAISE insufficient_privilege USING
            MESSAGE = format('permission denied for column "%s" of table %s', columns[1], fullname),
            DETAIL = 'Alerts show the amounts of their events.',
            HINT = format('GRANT SELECT (%I) ON %s TO %I', columns[1], fullname, pg_get_userbyid(caller));
    END IF;
    RETURN columns[1];
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_amount(regclass, text, regrole) IS 'internal: the column that holds the amount';

CREATE FUNCTION risk_alert_internal._store_options(o risk_alert.stream_option) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    INSERT INTO risk_alert.stream_option
    SELECT o.* WHERE num_nonnulls(o.entity, o.amount, o.label, o.review_within, o.set_later, o.late_in_packs, o.payload,
                                  o.amount_sql, o.parties, o.draft, o.paid, o.void, o.forced, o.reads_decision, o.currency,
                                  o.currency_code) > 0
$$;
COMMENT ON FUNCTION risk_alert_internal._store_options(risk_alert.stream_option) IS
    'internal: inserts the options of a stream, if it has any';

-- Within a change of a stream.  NULL keeps an option; an empty text and a delay of 0 remove it.
CREATE FUNCTION risk_alert_internal._change_options(s risk_alert.stream, entity text, amount text, label text,
                                                    label_delay interval, search_path text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o risk_alert.stream_option;
BEGIN
    IF num_nonnulls(entity, amount, label, label_delay) = 0 THEN
        RETURN;
    END IF;
    PERFORM risk_alert_internal._check_length('entity', entity);
    PERFORM risk_alert_internal._check_length('amount', amount);
    PERFORM risk_alert_internal._check_length('label', label);
    IF btrim(concat(entity, amount, label)) <> '' THEN
        PERFORM risk_alert_internal._check_access(s.relation, caller, false);
    END IF;

    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    IF entity IS NOT NULL THEN
        o.entity := risk_alert_internal._check_entity(s.stream_id, entity, caller);
    END IF;
    IF btrim(amount) = '' THEN
        o.amount := NULL;
        o.amount_sql := NULL;
    ELSIF regexp_replace(amount, '"[^"]*"', '', 'g') ~ '[-+*/(.:]|[[:<:]]CASE[[:space:]]'
          AND NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = s.relation AND a.attname = amount) THEN
        o.amount := NULL;
        o.amount_sql := risk_alert_internal._check_option(s.stream_id, amount, search_path, caller, 'amount');
    ELSIF amount IS NOT NULL THEN
        o.amount := risk_alert_internal._check_amount(s.relation, amount, caller);
        o.amount_sql := NULL;
    END IF;
    IF btrim(label) = '' THEN
        o.label := NULL;
        o.label_delay := NULL;
    ELSIF label IS NOT NULL THEN
        o.label := risk_alert_internal._check_label(s.stream_id, label, search_path, caller);
    END IF;
    o.label_delay := NULLIF(COALESCE(label_delay, o.label_delay), '0');

    IF o.label_delay NOT BETWEEN '0' AND '10 years' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'label_delay must be between 0 and 10 years',
            DETAIL = format('It is "%s".', o.label_delay),
            HINT = 'Say how long after an event its label is known, as in label_delay => ''7 days''.';
    ELSIF o.label_delay IS NOT NULL AND o.label IS NULL THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('stream "%s" would have a label_delay but no label', s.name),
            DETAIL = 'label_delay says how long after an event its label is known.',
            HINT = 'Give the condition that is true for a fraud as label, or leave out label_delay.';
    END IF;
    PERFORM risk_alert_internal._store_options(o);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_options(risk_alert.stream, text, text, text, interval, text, regrole) IS
    'internal: changes the entity, amount, label and label delay of a stream';

-- Deletes the rows that unwatch() leaves behind so that it need not wait for the worker
CREATE FUNCTION risk_alert_internal._delete_unwatched()
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    DELETE FROM risk_alert.stream_stat st
     WHERE NOT EXISTS (SELECT FROM risk_alert.stream s WHERE s.stream_id = st.stream_id);
    DELETE FROM risk_alert.input_stat st
     WHERE NOT EXISTS (SELECT FROM risk_alert.stream s WHERE s.stream_id = st.stream_id);
    DELETE FROM risk_alert.rule_stat st
     WHERE NOT EXISTS (SELECT FROM risk_alert.rule r WHERE r.rule_id = st.rule_id);
    DELETE FROM risk_alert.failed_evaluation f
     WHERE NOT EXISTS (SELECT FROM risk_alert.stream s WHERE s.stream_id = f.stream_id);
    DELETE FROM risk_alert.capture_layout l
     WHERE NOT EXISTS (SELECT FROM risk_alert.stream s WHERE s.stream_id = l.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._delete_unwatched() IS
    'internal: deletes the statistics of former streams';

-- Warns of triggers that capture nothing, and if no worker will process the events
CREATE FUNCTION risk_alert_internal._warn_of_capture(table_name regclass)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    g record;
BEGIN
    FOR g IN SELECT i.* FROM risk_alert_internal._idle_triggers(table_name) i LOOP
        RAISE WARNING USING
            MESSAGE = pg_catalog.format('trigger "%s" on table %s captures nothing', g.trigger, risk_alert_internal._qualified(g.on_table)),
            DETAIL = 'Another trigger captures all that it fires for, and no event counts twice.',
            HINT = pg_catalog.format('DROP TRIGGER %I ON %s', g.trigger, risk_alert_internal._qualified(g.on_table));
    END LOOP;

    IF NOT risk_alert_internal._preloaded() THEN
        RAISE WARNING USING
            MESSAGE = 'events are captured, but nothing processes them',
            DETAIL = 'risk_alert is not in shared_preload_libraries, so it has no worker.',
            HINT = risk_alert_internal._preload_hint();
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_capture(regclass) IS
    'internal: warnings about a newly watched table';

CREATE FUNCTION risk_alert_internal._watch(table_name regclass, time_column text, key_columns text, review int, deny int,
                                  fold_within interval, stream_name text, scope text, distributed_by text,
                                  entity text, amount text, label text, label_delay interval, search_path text,
                                  ticket bigint) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    taken risk_alert.stream;
    other_arguments text;           -- for hints: what is not the default, and the name, if given, too
    named text;
    t record;
    g record;
    new_id int;
BEGIN
    PERFORM risk_alert_internal._not_null('table_name,event_time,review_at,deny_at,suppress',
                                 table_name::oid::text, time_column, review::text, deny::text, fold_within::text);
    PERFORM risk_alert_internal._check_length('event_time', time_column);
    PERFORM risk_alert_internal._check_length('key', key_columns);
    PERFORM risk_alert_internal._check_length('name', stream_name);
    other_arguments := pg_catalog.concat(', review_at => ' || NULLIF(review, 50), ', deny_at => ' || NULLIF(deny, 80),
                                         ', suppress => ' || pg_catalog.quote_literal(NULLIF(fold_within, '1 hour')),
                                         ', scope => ' || pg_catalog.quote_literal(scope),
                                         ', distributed_by => ' || pg_catalog.quote_literal(distributed_by),
                                         ', entity => ' || pg_catalog.quote_literal(entity),
                                         ', amount => ' || pg_catalog.quote_literal(amount),
                                         ', label => ' || pg_catalog.quote_literal(label),
                                         ', label_delay => ' || pg_catalog.quote_literal(label_delay));
    named := pg_catalog.concat(other_arguments, ', name => ' || pg_catalog.quote_literal(stream_name));
    PERFORM risk_alert_internal._check_relation(table_name, time_column, key_columns, named);
    PERFORM risk_alert_internal._check_access(table_name, caller, true);
    PERFORM risk_alert_internal._check_other_databases();
    PERFORM risk_alert_internal._check_thresholds(review, deny, fold_within);

    -- as CREATE TRIGGER will: from here on the table stays as it is checked
    SELECT n.nspname, c.relname INTO t
      FROM pg_catalog.pg_class c JOIN pg_catalog.pg_namespace n ON n.oid = c.relnamespace
     WHERE c.oid = table_name;
    EXECUTE pg_catalog.format('LOCK TABLE %I.%I IN SHARE ROW EXCLUSIVE MODE', t.nspname, t.relname);
    SELECT w.* INTO g FROM risk_alert_internal._wrong_triggers(table_name) w LIMIT 1;
    IF FOUND THEN
        RAISE invalid_object_definition USING
            MESSAGE = pg_catalog.format('trigger "%s" on table %s cannot capture', g.trigger, risk_alert_internal._qualified(g.on_table)),
            DETAIL = g.reason,
            HINT = pg_catalog.format('DROP TRIGGER %I ON %s',
                                     g.trigger, risk_alert_internal._qualified(g.on_table));
    END IF;

    stream_name := risk_alert_internal._label('stream', COALESCE(stream_name, t.relname));
    PERFORM risk_alert_internal._check_new_name('stream', stream_name);
    SELECT * INTO taken FROM risk_alert.stream WHERE relation = table_name;
    IF FOUND THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('table %s is watched already', risk_alert_internal._qualified(table_name)),
            DETAIL = pg_catalog.format('Its stream is "%s".', taken.name),
            HINT = 'Change its settings with risk_alert.alter_stream(), or end it with risk_alert.unwatch().';
    END IF;
    SELECT * INTO taken FROM risk_alert.stream WHERE name = stream_name;
    IF FOUND THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('stream "%s" exists already', stream_name),
            DETAIL = COALESCE('It watches table ' || risk_alert_internal._qualified(taken.relation) || '.',
                              'Its table no longer exists.'),
            HINT = CASE WHEN risk_alert_internal._qualified(taken.relation) IS NULL
                        THEN pg_catalog.format('SELECT risk_alert.unwatch(%L)', stream_name)
                        ELSE risk_alert_internal._watch_call(table_name, time_column, key_columns, other_arguments
                                 || ', name => ' || pg_catalog.quote_literal(t.nspname || '.' || t.relname)) END;
    END IF;

    INSERT INTO risk_alert.stream (name, relation, key, event_time, review_at, deny_at, suppress, version, owner)
        VALUES (stream_name, table_name, risk_alert_internal._check_key(table_name, key_columns, time_column, named),
                risk_alert_internal._check_event_time(table_name, time_column, key_columns, named), review, deny, fold_within, 1, caller)
        RETURNING stream_id INTO new_id;
    INSERT INTO risk_alert.migrated_stream (stream_id) VALUES (new_id);
    INSERT INTO risk_alert.rule_set (stream_id, stream, version, made_by)
        VALUES (new_id, stream_name, 1, pg_catalog.pg_get_userbyid(caller));

    PERFORM risk_alert_internal._delete_unwatched();
    PERFORM risk_alert_internal._change_scope(risk_alert_internal._find_stream(stream_name), scope, distributed_by);
    PERFORM risk_alert_internal._change_options(risk_alert_internal._find_stream(stream_name), entity, amount, label,
                                                label_delay, search_path, caller);
    PERFORM risk_alert_internal._note_typed(new_id, 'stream', NULL, jsonb_build_object('entity', entity, 'amount', amount, 'label', label));
    PERFORM risk_alert_internal._attach(table_name);
    PERFORM risk_alert_internal._sync_citus_nodes(false)
      WHERE risk_alert_internal._citus_kind(table_name) = 'distributed';
    PERFORM risk_alert_internal._end_change(new_id);
    PERFORM risk_alert_internal._inherit_gap(new_id, table_name);
    PERFORM risk_alert_internal._warn_of_owner(new_id);
    PERFORM risk_alert_internal._warn_of_capture(table_name);
    RETURN stream_name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._watch(regclass, text, text, int, int, interval, text, text, text,
    text, text, text, interval, text, bigint) IS 'internal: see watch()';

CREATE FUNCTION risk_alert.watch(table_name regclass, event_time text, key text DEFAULT NULL,
                                 review_at int DEFAULT 50, deny_at int DEFAULT 80,
                                 suppress interval DEFAULT '1 hour', name text DEFAULT NULL,
                                 scope text DEFAULT NULL, distributed_by text DEFAULT NULL,
                                 entity text DEFAULT NULL, amount text DEFAULT NULL, label text DEFAULT NULL,
                                 label_delay interval DEFAULT NULL) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._watch(table_name, event_time, key, review_at, deny_at, suppress, name, scope,
                                      distributed_by, entity, amount, label, label_delay,
                                      pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.watch(regclass, text, text, int, int, interval, text, text, text, text, text, text, interval) IS
    'makes a table a stream, so that each new row is scored, and returns the stream''s name. `event_time` names the '
    'time column. `key` defaults to the primary key, and `name` to the table''s name. `review_at` and `deny_at` are '
    'the score thresholds, and `suppress` is the deduplication period of alerts. With `scope` cluster, features '
    'count the rows of all nodes; `distributed_by` then names a column by which the application chooses the node. '
    '`entity` names the columns that an alert is about if its lead rule has no entity, and `amount` the column or '
    'expression with an event''s money. `label` is a condition that is true for a fraud, and `label_delay` says how long after the '
    'event that is known; backtests and reports use them by default. See doc/features.md and doc/scale.md';
REVOKE ALL ON FUNCTION risk_alert.watch(regclass, text, text, int, int, interval, text, text, text, text, text, text, interval) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._unwatch(stream_name text, force bool, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    referenced regclass[];
    reader record;
BEGIN
    PERFORM risk_alert_internal._prepare_unwatch(s) WHERE force IS NOT TRUE;
    s := risk_alert_internal._begin_change(stream_name, caller);
    referenced := ARRAY(SELECT r.relation FROM risk_alert.reference r WHERE r.stream_id = s.stream_id);
    SELECT t.name AS stream, f.name AS feature INTO reader
      FROM risk_alert.feature f JOIN risk_alert.stream t USING (stream_id)
     WHERE f.source_id = s.stream_id ORDER BY t.name, f.name LIMIT 1;
    IF FOUND THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('cannot drop stream "%s" because it is the source of features', s.name),
            DETAIL = format('Feature "%s" of stream "%s" reads it.', reader.feature, reader.stream),
            HINT = format('SELECT risk_alert.drop_feature(%L, %L)', reader.stream, quote_ident(reader.feature));
    END IF;
    IF risk_alert_internal._is_spread(s) AND risk_alert_internal._citus_kind(s.relation) IS NULL THEN
        RAISE NOTICE 'stream "%" is dropped on this node only', s.name
            USING HINT = format('SELECT risk_alert.unwatch(%L) -- on each other node', s.name);
    END IF;

    -- DROP TRIGGER needs this lock.  Take it before any row or referenced table that its holders may go on to wait for.
    IF risk_alert_internal._qualified(s.relation) IS NOT NULL AND NOT risk_alert_internal._is_citus_copy(s.relation) THEN
        EXECUTE format('LOCK TABLE ONLY %s IN ACCESS EXCLUSIVE MODE', risk_alert_internal._qualified(s.relation));

        -- check again, for the payments that have been held meanwhile
        PERFORM risk_alert_internal._refuse_release(s, NULL, false) WHERE force IS NOT TRUE;
    END IF;
    PERFORM risk_alert_internal._note_successor(s.stream_id);
    DELETE FROM risk_alert.reference WHERE stream_id = s.stream_id;
    DELETE FROM risk_alert.rescore WHERE stream_id = s.stream_id;
    DELETE FROM risk_alert.declaration WHERE stream_id = s.stream_id;
    DELETE FROM risk_alert.spelling WHERE stream_id = s.stream_id;
    DELETE FROM risk_alert.stream_option WHERE stream_id = s.stream_id;
    DELETE FROM risk_alert.rule WHERE stream_id = s.stream_id;
    DELETE FROM risk_alert.model WHERE stream_id = s.stream_id;
    DELETE FROM risk_alert.feature WHERE stream_id = s.stream_id;
    PERFORM risk_alert_internal._refresh_stream(s.stream_id);    -- depends on nothing they used
    PERFORM risk_alert_internal._invalidate_stream(s.stream_id);
    DELETE FROM risk_alert.stream WHERE stream_id = s.stream_id;
    PERFORM risk_alert_internal._follow(r) FROM unnest(referenced) r;
    IF risk_alert_internal._is_citus_copy(s.relation) THEN
        NULL;                       -- the triggers are the coordinator's
    ELSIF risk_alert_internal._qualified(s.relation) IS NOT NULL THEN
        PERFORM risk_alert_internal._drop_screens(s.relation);
        PERFORM risk_alert_internal._detach(s.relation);
    ELSE
        PERFORM risk_alert_internal._approve_itself(s, '{"unwatched": true}', 'its table was dropped');
    END IF;

    -- as in _renew_definition(), which finds no stream any more
    UPDATE risk_alert.rule_set r SET definition = NULL
     WHERE r.stream_id = s.stream_id AND r.version = s.version AND r.definition IS NOT NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._unwatch(text, bool, bigint) IS 'internal: see unwatch()';

CREATE FUNCTION risk_alert.unwatch(stream text, force bool DEFAULT false) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._unwatch(stream, force, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.unwatch(text, bool) IS
    'drops a stream with its features, its rules and the triggers on its table, including screening triggers; its '
    'alerts are kept. It waits until the stream''s events are scored, and fails while payments are held. With `force`, '
    'it discards the events and releases the payments';
REVOKE ALL ON FUNCTION risk_alert.unwatch(text, bool) FROM PUBLIC;

-- Within a change of a stream.  An empty list restores the default; see src/worker/score/rescoring.c.
CREATE FUNCTION risk_alert_internal._change_rescore(s risk_alert.stream, list text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_length('rescore', list);
    IF btrim(list) = '' THEN
        DELETE FROM risk_alert.rescore r WHERE r.stream_id = s.stream_id;
    ELSE
        INSERT INTO risk_alert.rescore VALUES (s.stream_id, risk_alert_internal._columns(s.relation, list))
            ON CONFLICT (stream_id) DO UPDATE SET columns = excluded.columns;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_rescore(risk_alert.stream, text) IS
    'internal: sets the columns whose UPDATE has a row scored again';

-- Within a change of a stream.  Neither column is part of a definition, so the change cannot be proposed or published.
CREATE FUNCTION risk_alert_internal._change_identity(s risk_alert.stream, time_column text, key_columns text, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_length('event_time', time_column);
    PERFORM risk_alert_internal._check_length('key', key_columns);
    PERFORM risk_alert_internal._lock_for_screen(s, caller);
    IF risk_alert_internal._is_spread(s) THEN
        RAISE feature_not_supported USING
            MESSAGE = format('the key and the event time of stream "%s" cannot be changed', s.name),
            DETAIL = 'Its features count the rows of all nodes, which must agree on both.',
            HINT = 'Export its rules, unwatch it on every node, and watch it again.';
    ELSIF risk_alert_internal._approval_required() AND NOT (SELECT u.rolsuper FROM pg_roles u WHERE u.oid = caller) THEN
        RAISE insufficient_privilege USING
            MESSAGE = format('only a superuser can change the key or the event time of stream "%s"', s.name),
            DETAIL = 'The setting risk_alert.require_approval is on, and such a change cannot be proposed.';
    END IF;
    time_column := COALESCE(time_column, quote_ident(s.event_time));
    key_columns := COALESCE(key_columns, risk_alert_internal._column_list(s.key));
    UPDATE risk_alert.stream t
       SET key = risk_alert_internal._check_key(s.relation, key_columns, time_column, NULL),
           event_time = risk_alert_internal._check_event_time(s.relation, time_column, key_columns, NULL)
     WHERE t.stream_id = s.stream_id;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_identity(risk_alert.stream, text, text, regrole) IS
    'internal: gives a stream another column as its event time, or others as its key';

-- Without settings to change it makes no version, but puts right what a
-- restored dump or a new partition lacks.
CREATE FUNCTION risk_alert_internal._alter_stream(stream_name text, review int, deny int, fold_within interval,
                                                  rescored text, scope text, distributed_by text, entity text,
                                                  amount text, label text, label_delay interval, review_within interval,
                                                  on_review_timeout text, set_later text, payload text, time_column text,
                                                  key_columns text, parties jsonb, reads_decision bool, currency text,
                                                  search_path text, ticket bigint)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
BEGIN
    IF num_nonnulls(review, deny, fold_within, rescored, scope, distributed_by, entity, amount, label, label_delay,
                    review_within, on_review_timeout, set_later, payload, time_column, key_columns, parties, reads_decision,
                    currency) = 0 THEN
        s := risk_alert_internal._lock_stream(stream_name);
        PERFORM risk_alert_internal._check_table_exists(s);
        PERFORM risk_alert_internal._retype_stream(s.stream_id, caller);
        PERFORM risk_alert_internal._attach(s.relation);
        PERFORM risk_alert_internal._change_rescore(
            s, COALESCE(risk_alert_internal._definition(s.stream_id) ->> 'rescore', ''));
        PERFORM risk_alert_internal._follow(r.relation) FROM risk_alert.reference r WHERE r.stream_id = s.stream_id;
        PERFORM risk_alert_internal._refresh_stream(s.stream_id);
        -- rows may have come that no trigger saw
        PERFORM risk_alert_internal._forget_windows(s.relation);
        RETURN;
    END IF;

    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);
    PERFORM risk_alert_internal._check_thresholds(COALESCE(review, s.review_at), COALESCE(deny, s.deny_at),
                                         COALESCE(fold_within, s.suppress));
    UPDATE risk_alert.stream
       SET review_at = COALESCE(review, review_at),
           deny_at = COALESCE(deny, deny_at),
           suppress = COALESCE(fold_within, suppress)
     WHERE stream_id = s.stream_id;
    IF num_nonnulls(time_column, key_columns) > 0 THEN
        PERFORM risk_alert_internal._change_identity(s, time_column, key_columns, caller);
        s := risk_alert_internal._find_stream(s.name);
        PERFORM risk_alert_internal._check_release_time(s, o) FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id;
    END IF;
    IF rescored IS NOT NULL THEN
        PERFORM risk_alert_internal._change_rescore(s, rescored);
    END IF;
    PERFORM risk_alert_internal._change_scope(s, scope, distributed_by);
    PERFORM risk_alert_internal._change_options(s, entity, amount, label, label_delay, search_path, caller);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'stream', NULL, jsonb_build_object('entity', entity, 'amount', amount, 'label', label))
      WHERE num_nonnulls(entity, amount, label) > 0;
    IF num_nonnulls(review_within, on_review_timeout, reads_decision) > 0 THEN
        PERFORM risk_alert_internal._change_reviews(s, review_within, on_review_timeout, reads_decision);
    END IF;
    PERFORM risk_alert_internal._change_currency(s, currency, caller);
    IF parties IS NOT NULL THEN
        PERFORM risk_alert_internal._change_parties(s, parties, caller);
    END IF;
    IF set_later IS NOT NULL THEN
        PERFORM risk_alert_internal._change_set_later(s, set_later);
    END IF;
    IF payload IS NOT NULL THEN
        PERFORM risk_alert_internal._change_payload(s, payload);
    END IF;
    PERFORM risk_alert_internal._attach(s.relation);
    PERFORM risk_alert_internal._end_change(s.stream_id);
    PERFORM risk_alert_internal._complete_stream(s, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alter_stream(text, int, int, interval, text, text, text,
    text, text, text, interval, interval, text, text, text, text, text, jsonb, bool, text, text, bigint) IS 'internal: see alter_stream()';

CREATE FUNCTION risk_alert.alter_stream(stream text, review_at int DEFAULT NULL, deny_at int DEFAULT NULL,
                                        suppress interval DEFAULT NULL, rescore text DEFAULT NULL,
                                        scope text DEFAULT NULL, distributed_by text DEFAULT NULL,
                                        entity text DEFAULT NULL, amount text DEFAULT NULL, label text DEFAULT NULL,
                                        label_delay interval DEFAULT NULL, review_within interval DEFAULT NULL,
                                        on_review_timeout text DEFAULT NULL, set_later text DEFAULT NULL,
                                        payload text DEFAULT NULL, event_time text DEFAULT NULL, key text DEFAULT NULL,
                                        parties jsonb DEFAULT NULL, reads_decision bool DEFAULT NULL, currency text DEFAULT NULL)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._alter_stream(stream, review_at, deny_at, suppress, rescore, scope, distributed_by,
                                             entity, amount, label, label_delay, review_within, on_review_timeout,
                                             set_later, payload, event_time, key, parties, reads_decision, currency,
                                             pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.alter_stream(text, int, int, interval, text, text, text, text, text, text, interval, interval,
                                            text, text, text, text, text, jsonb, bool, text) IS
    'changes the given settings of a stream; it also attaches any missing triggers. `rescore` names the columns '
    'whose UPDATE has a row scored again; an empty list restores the default, those that active rules read. The other arguments are as in '
    'watch(). An empty `distributed_by`, `entity`, `amount` or `label` clears it, as does a `label_delay` of 0. '
    'With `review_within`, a row that the screen marks for review waits that long for a verdict, and then gets '
    '`on_review_timeout`: deny (the default) or approve. A length of 0 switches that off. `set_later` names the '
    'columns that get their values after a row was scored, which backtests then hide from the row itself. `payload` '
    'names a jsonb column that takes the whole of an event in JSON; an empty text switches that off. A new '
    '`event_time` or `key` must have the values of the former one in the rows so far. `parties` maps the columns that say '
    'who takes part in a payment, also those of references, to kinds, as in ''{"payer": "account", "payee": "account"}''. '
    '`reads_decision` says that the application reads the decisions and acts on them itself, so that reviews need no '
    'life cycle, challenges no decision column, and sanctions checks no screen. `currency` is the column that has the amount''s '
    'currency, or a code such as EUR for all rows; by default the column is recognized by its name';
REVOKE ALL ON FUNCTION risk_alert.alter_stream(text, int, int, interval, text, text, text, text, text, text, interval, interval,
                                               text, text, text, text, text, jsonb, bool, text) FROM PUBLIC;
