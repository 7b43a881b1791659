-- Checks of view protection: do the rows of a stream's table reach the queue and the screen?

CREATE VIEW risk_alert_internal._taken_names AS
    SELECT k.stream_id, k.relation, n.name, c.oid::regclass AS successor
      FROM risk_alert.known_table k
     CROSS JOIN LATERAL pg_catalog.unnest(k.names) n (name)
     CROSS JOIN LATERAL (SELECT x.oid, x.relkind FROM pg_catalog.pg_class x
                          WHERE x.oid = pg_catalog.to_regclass(n.name) OFFSET 0) c
     WHERE c.oid <> k.relation AND c.relkind IN ('r', 'p')
       AND risk_alert_internal._table_exists(k.relation);
COMMENT ON VIEW risk_alert_internal._taken_names IS
    'internal: former names of watched and referenced tables that other tables have now';

-- Our row triggers that do not fire in ordinary sessions, leaving out a partition's copy of a disabled trigger.  The
-- trigger of a referenced table is also listed if it does not fire for replicated rows.
CREATE VIEW risk_alert_internal._disabled_triggers AS
    SELECT COALESCE(pg_catalog.pg_partition_root(g.tgrelid), g.tgrelid::regclass) AS relation,
           g.tgrelid::regclass AS on_table, g.tgname, g.tgfoid, g.tgenabled
      FROM pg_catalog.pg_trigger g
     WHERE (g.tgenabled IN ('D', 'R') OR g.tgenabled = 'O' AND g.tgfoid = 'risk_alert.follow_reference()'::regprocedure)
       AND g.tgtype & 1 = 1
       AND g.tgfoid IN ('risk_alert.capture()'::regprocedure, 'risk_alert.screen()'::regprocedure,
                        'risk_alert.follow_reference()'::regprocedure)
       AND NOT EXISTS (SELECT FROM pg_catalog.pg_trigger p
                        WHERE p.oid = g.tgparentid AND p.tgenabled IN ('D', 'R', g.tgenabled));
COMMENT ON VIEW risk_alert_internal._disabled_triggers IS 'internal: our triggers that are disabled, by root table';

-- "restored" says that an unwatched table has the dropped one's name, as after pg_restore --table, which omits the
-- triggers.
CREATE VIEW risk_alert_internal._lost_tables AS
    SELECT s.stream_id, former.name,
           EXISTS (SELECT FROM pg_catalog.pg_class c
                    WHERE c.oid = pg_catalog.to_regclass(former.name) AND c.relkind IN ('r', 'p')
                      AND c.oid NOT IN (SELECT o.relation FROM risk_alert.stream o) OFFSET 0) AS restored
      FROM risk_alert.stream s
      LEFT JOIN LATERAL (SELECT v.definition ->> 'table' FROM risk_alert.rule_set v
                          WHERE v.stream_id = s.stream_id AND v.definition ->> 'table' LIKE '%.%'
                          ORDER BY v.version DESC LIMIT 1) former (name) ON true
     WHERE NOT risk_alert_internal._table_exists(s.relation);
COMMENT ON VIEW risk_alert_internal._lost_tables IS 'internal: streams whose table was dropped, with its last name';

-- Finds our triggers on tables that have no stream, as after restoring only the schema, since streams are data.  This
-- reads all of pg_trigger, and so is not among the periodic checks.
CREATE FUNCTION risk_alert_internal._triggers_without_stream()
    RETURNS TABLE (table_name text, trigger_name text, screens bool, description text, detail text, remedy text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH unwatched AS MATERIALIZED (
            SELECT g.tgrelid, g.tgname, g.tgfoid, g.tgfoid = 'risk_alert.screen()'::regprocedure AS screens
              FROM pg_trigger g
             WHERE g.tgfoid IN ('risk_alert.capture()'::regprocedure, 'risk_alert.screen()'::regprocedure)
               AND g.tgparentid = 0 AND g.tgrelid NOT IN (SELECT s.relation FROM risk_alert.stream s)
        )
        SELECT fullname, u.tgname::text, u.screens,
               CASE WHEN u.screens THEN 'a screen has no rules to apply' ELSE 'a trigger captures nothing' END,
               format('Trigger "%s" calls %s, but the table is not watched.', u.tgname, u.tgfoid::regprocedure),
               format('DROP TRIGGER %I ON %s -- or watch the table', u.tgname, fullname)
          FROM unwatched u JOIN pg_class c ON c.oid = u.tgrelid, risk_alert_internal._qualified(u.tgrelid) fullname
         WHERE fullname IS NOT NULL AND fullname NOT IN (SELECT l.name FROM risk_alert_internal._lost_tables l WHERE l.restored)
           AND NOT EXISTS (SELECT FROM risk_alert.stream s WHERE s.relation = pg_partition_root(u.tgrelid))
           -- skip a Citus worker's table whose stream is not fetched yet, since _check_citus() reports that
           AND NOT risk_alert_internal._is_citus_copy(u.tgrelid)
           -- Skip a shard that a split has left behind.  Citus no longer knows it, but its name and those of its
           -- triggers end in the shard's id.
           AND (to_regclass('pg_catalog.pg_dist_shard') IS NOT NULL
                AND substring(u.tgname, '_[0-9]+$') = substring(c.relname, '_[0-9]+$')) IS NOT TRUE
         ORDER BY u.tgrelid, u.screens DESC, u.tgname;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._triggers_without_stream() IS
    'internal: capture triggers and screens on tables that are not watched';

-- Returns the step that must precede a remedy with unwatch(), or NULL.  unwatch() refuses a stream that features of
-- other streams read, so these must be dropped first.
CREATE FUNCTION risk_alert_internal._release_source(s risk_alert.stream) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format('SELECT risk_alert.export_rules(stream) FROM risk_alert.features WHERE source = %L GROUP BY stream '
                  '-- keep this script, drop the features with this source and their rules, apply the remedy that is shown '
                  'then, and run the script with overwrite => true', s.name)
     WHERE EXISTS (SELECT FROM risk_alert.feature f WHERE f.source_id = s.stream_id)
$$;
COMMENT ON FUNCTION risk_alert_internal._release_source(risk_alert.stream) IS
    'internal: what to do before a stream can be unwatched; NULL unless it is a source';

CREATE FUNCTION risk_alert_internal._watch_again(s risk_alert.stream, successor text) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    screens CONSTANT text := risk_alert_internal._recreate_screens(
        to_regclass(successor),
        COALESCE(risk_alert_internal._screen_templates(s.relation),
                 (SELECT min(k.screen) FROM risk_alert.known_table k WHERE k.stream_id = s.stream_id)));

    -- look for a unique index that contains the old key, since a table that has become partitioned adds the
    -- partitioning columns
    key CONSTANT name[] := (SELECT risk_alert_internal._index_columns(i.indexrelid) FROM pg_index i
                             WHERE i.indrelid = to_regclass(successor) AND i.indisunique AND i.indpred IS NULL
                               AND risk_alert_internal._index_columns(i.indexrelid) @> s.key
                             ORDER BY i.indnkeyatts, i.indexrelid LIMIT 1);
BEGIN
    RETURN format(
        'DO %L -- this discards the stream''s reviews, snoozes, alarms, running waits, cluster scope and history of versions',
        format('DECLARE rules jsonb := risk_alert.stream_rules(%1$L) - ''{key,scope,distributed_by}''::text[]; BEGIN PERFORM risk_alert.unwatch(%1$L); '
               'PERFORM risk_alert.watch(%2$L, event_time => %3$L, key => %4$L, name => %1$L); '
               -- the import must leave the screens as they have just been created
               '%5$sPERFORM risk_alert.import_rules(%1$L, rules || jsonb_build_object(''screen'', '
               'risk_alert.stream_rules(%1$L) -> ''screen''), true); END', s.name, successor, quote_ident(s.event_time),
               risk_alert_internal._column_list(CASE WHEN s.key @> key IS FALSE THEN key ELSE s.key END), screens || '; '));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._watch_again(risk_alert.stream, text) IS
    'internal: a statement that watches another table with the rules and screens of a stream';

CREATE FUNCTION risk_alert_internal._table_problems(thorough bool) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'table', NULL, 'off', 'error', 'the table no longer exists',
               'It was ' || l.name || CASE WHEN l.restored THEN ', which has been recreated.' ELSE '.' END,
               COALESCE(risk_alert_internal._release_source(s),
                        CASE WHEN l.restored THEN risk_alert_internal._watch_again(s, l.name) END,
                        format('SELECT risk_alert.unwatch(%L) -- this discards its rules, snoozes and history of versions',
                               s.name))
          FROM risk_alert.stream s JOIN risk_alert_internal._lost_tables l USING (stream_id);

    RETURN QUERY
        SELECT s.stream_id, 'table_name', NULL, 'off', 'error', 'another table has taken the name of the watched table',
               format('Rows of %s are not scored. The watched table is now %s.', t.name,
                      risk_alert_internal._qualified(s.relation)),
               COALESCE(risk_alert_internal._release_source(s), risk_alert_internal._watch_again(s, t.name))
               || '; or, if the tables are unrelated: ' || risk_alert_internal._accept_call(s.name, 'table_name', NULL)
          FROM risk_alert.stream s JOIN risk_alert_internal._taken_names t USING (stream_id, relation)
         WHERE NOT EXISTS (SELECT FROM risk_alert.stream o WHERE o.relation = t.successor);

    -- Report a lost unique index.  A restore with --clean drops it, and if it then cannot drop the table, loads all
    -- rows a second time.  For a table that is watched but not referenced, only the stream's key matters.  A key is
    -- not lost if a stricter one replaces it, if it gains the column valid_from, or if its column is renamed.
    RETURN QUERY
        SELECT s.stream_id, 'lost_key', fullname, 'degraded', 'warning', 'a table has lost its unique index',
               format('It was on %s. With duplicate rows, features and references can give wrong values.', lost.keys),
               'Delete any duplicates and create the index again. If this is intended: '
               || risk_alert_internal._accept_call(s.name, 'lost_key', fullname)
          FROM (SELECT * FROM risk_alert.known_table x
                 WHERE NOT x.keys <@ risk_alert_internal._unique_keys(x.relation) OFFSET 0) k
          JOIN risk_alert.stream s USING (stream_id), risk_alert_internal._qualified(k.relation) fullname,
               risk_alert_internal._unique_keys(k.relation) present,
               LATERAL (SELECT array_agg(r.valid_from::name) FROM risk_alert.reference r
                         WHERE (r.stream_id, r.relation) = (k.stream_id, k.relation)) referenced (valid_from),
               LATERAL (SELECT string_agg('(' || array_to_string(columns, ', ', 'an expression') || ')', ' and ' ORDER BY columns)
                          FROM unnest(k.keys) former, CAST(former AS name[]) columns
                         WHERE NOT EXISTS (SELECT FROM unnest(present) other
                                            WHERE other = former OR other::name[] <@ (columns || referenced.valid_from))
                           AND (present = '{}' OR array_remove(columns, NULL)
                                    <@ ARRAY(SELECT a.attname FROM pg_attribute a WHERE a.attrelid = k.relation))
                           AND (columns @> s.key AND columns <@ s.key OR referenced.valid_from IS NOT NULL)) lost (keys)
         WHERE lost.keys IS NOT NULL AND fullname IS NOT NULL
           -- in check_setup(), a stream without a unique key is the error "key", whether it ever had one or not
           AND NOT (thorough AND k.relation = s.relation AND risk_alert_internal._key_index(s.relation, s.key) IS NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._table_problems(bool) IS 'internal: tables that are gone, or have lost their name or key';

CREATE FUNCTION risk_alert_internal._capture_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    t record;
    problem text;
    remedy text;
BEGIN
    -- Read pg_trigger directly, since view _captures would read the triggers of all partitions.  In tgtype, 28
    -- means INSERT, UPDATE and DELETE.
    RETURN QUERY
        SELECT s.stream_id, 'trigger', NULL, 'off', 'error',
               CASE WHEN c.events IS NULL THEN 'no trigger captures the rows of the table'
                    ELSE 'the triggers capture only some of INSERT, UPDATE and DELETE' END,
               format('Table %s.', risk_alert_internal._qualified(s.relation)),
               format('SELECT risk_alert.alter_stream(%L)', s.name)
          FROM risk_alert.stream s,
               LATERAL (SELECT bit_or(g.tgtype::int) & 28 FROM pg_trigger g
                         WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure
                           AND g.tgtype & 67 = 1 AND g.tgqual IS NULL AND cardinality(g.tgattr::int2[]) = 0) c (events)
         WHERE c.events IS DISTINCT FROM 28 AND risk_alert_internal._table_exists(s.relation);

    FOR t IN
        SELECT s.stream_id, d.*, risk_alert_internal._qualified(d.on_table) AS fullname
          FROM risk_alert.stream s JOIN risk_alert_internal._disabled_triggers d USING (relation)
         WHERE d.tgfoid = 'risk_alert.capture()'::regprocedure
         ORDER BY d.on_table, d.tgname
    LOOP
        problem := (SELECT c.problem FROM risk_alert_internal._captures c WHERE c.relation = t.on_table);
        CONTINUE WHEN problem IS NULL;      -- another trigger captures the rows
        remedy := format('ALTER TABLE %s %s TRIGGER %I', t.fullname,
                         CASE WHEN t.tgenabled = 'R' OR EXISTS (SELECT FROM risk_alert_internal._subscribed b
                                                                 WHERE b.relation = t.relation AND NOT b.copying)
                              THEN 'ENABLE ALWAYS' ELSE 'ENABLE' END, t.tgname);
        IF t.on_table = t.relation THEN
            RETURN QUERY
                SELECT t.stream_id, 'trigger', NULL, 'off', 'error',
                       CASE t.tgenabled WHEN 'D' THEN 'a trigger that captures rows is disabled'
                                        ELSE 'a trigger that captures rows fires for replicated rows only' END,
                       format('Trigger "%s" on table %s.', t.tgname, t.fullname), remedy;
        ELSE
            RETURN QUERY
                SELECT t.stream_id, 'partition', NULL, 'degraded', 'error', 'rows of a partition are not captured',
                       format('Partition %s: %s.', t.fullname, problem), remedy;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._capture_problems() IS 'internal: capture triggers that are disabled or gone';

CREATE FUNCTION risk_alert_internal._screen_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'screen', NULL, CASE WHEN d.on_table = s.relation THEN 'off' ELSE 'degraded' END, 'error',
               'a trigger that screens rows is disabled',
               format('Trigger "%s" on table %s.', d.tgname, risk_alert_internal._qualified(d.on_table)),
               format('ALTER TABLE %s ENABLE TRIGGER %I', risk_alert_internal._qualified(d.on_table), d.tgname)
          FROM risk_alert.stream s JOIN risk_alert_internal._disabled_triggers d USING (relation)
         WHERE d.tgfoid = 'risk_alert.screen()'::regprocedure;

    RETURN QUERY
        SELECT s.stream_id, 'screen', NULL, 'off', 'error', 'the trigger that screened rows was dropped',
               format('Table %s.', risk_alert_internal._qualified(s.relation)),
               format('%s -- or, to do without any screen: SELECT risk_alert.drop_screen(%L)',
                      risk_alert_internal._recreate_screens(s.relation, k.screen), s.name)
          FROM risk_alert.stream s JOIN risk_alert.known_table k USING (stream_id, relation)
         WHERE risk_alert_internal._screens_lost(k.relation, k.screen);

    RETURN QUERY
        SELECT s.stream_id, 'screen', NULL, 'degraded', 'error', 'the stream has not been converted to this version',
               'Its screen may be missing, or may not check updates. The worker tries again every minute.',
               'SELECT risk_alert_internal._migrate() -- as a superuser; its warning says what is in the way'
          FROM risk_alert.stream s
         WHERE NOT EXISTS (SELECT FROM risk_alert.migrated_stream m
                            WHERE m.stream_id = s.stream_id AND m.format IS NOT NULL)
           AND risk_alert_internal._table_exists(s.relation);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_problems() IS
    'internal: screens that are disabled, were dropped without drop_screen(), or are not converted';

CREATE FUNCTION risk_alert_internal._inheritance_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'inheritance', child, 'degraded', 'warning', 'another table inherits from the table',
               format('Rows of table %s are not scored, and count for no feature.', child),
               format('ALTER TABLE %s NO INHERIT %2$s -- and insert new rows into %2$s; or watch that table too; or, if this '
                      'is intended: %3$s', child, risk_alert_internal._qualified(s.relation),
                      risk_alert_internal._accept_call(s.name, 'inheritance', child))
          FROM risk_alert.stream s
         CROSS JOIN LATERAL (SELECT i.inhrelid FROM pg_inherits i
                              WHERE i.inhparent = s.relation
                                AND (SELECT c.relkind FROM pg_class c WHERE c.oid = s.relation) = 'r' OFFSET 0) i
         CROSS JOIN risk_alert_internal._qualified(i.inhrelid) child
         WHERE NOT EXISTS (SELECT FROM risk_alert.stream o WHERE o.relation = i.inhrelid)
           AND NOT risk_alert_internal._is_hypertable(s.relation)
         ORDER BY child;
    RETURN QUERY
        SELECT s.stream_id, 'inheritance', risk_alert_internal._qualified(s.relation), 'off', 'error',
               'the table has become a hypertable of TimescaleDB', 'Its rows are in other tables, which cannot be watched.',
               'Copy its rows into a table with declarative partitioning, and give that table its name.'
          FROM risk_alert.stream s
         WHERE EXISTS (SELECT FROM pg_extension e WHERE e.extname = 'timescaledb') AND risk_alert_internal._is_hypertable(s.relation);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._inheritance_problems() IS 'internal: inheritance children, whose rows fire no trigger';

-- Restores the firing modes of our triggers.  src/rules/ddl/enabled.c calls this after ENABLE TRIGGER ALL, which
-- resets them.
CREATE FUNCTION risk_alert_internal._repair_triggers(relation regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    root CONSTANT regclass := COALESCE(pg_partition_root(relation), relation);
    is_fed CONSTANT bool := EXISTS (
        SELECT FROM risk_alert.stream s JOIN risk_alert_internal._subscribed b USING (relation)
         WHERE s.relation = root AND NOT b.copying
           AND NOT EXISTS (SELECT FROM risk_alert.accepted_cause a WHERE (a.stream_id, a.name) = (s.stream_id, 'subscription')));
    repair text;
BEGIN
    FOR repair IN
        SELECT format('ALTER TABLE %s ENABLE %s TRIGGER %I', risk_alert_internal._qualified(g.tgrelid),
                      CASE g.tgfoid WHEN 'risk_alert.confirm()'::regprocedure THEN 'REPLICA' ELSE 'ALWAYS' END, g.tgname)
          FROM pg_trigger g
         WHERE g.tgrelid = _repair_triggers.relation AND g.tgenabled = 'O'
           AND (g.tgfoid IN ('risk_alert.follow_reference()'::regprocedure, 'risk_alert.confirm()'::regprocedure)
                OR is_fed AND g.tgname = 'risk_alert_capture')
    LOOP
        EXECUTE repair;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._repair_triggers(regclass) IS
    'internal: enables our triggers for replicated rows again, where they need that';
