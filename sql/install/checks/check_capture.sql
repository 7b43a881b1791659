-- check_setup(): does each change of a stream's table reach the queue, and is its key unique?

CREATE FUNCTION risk_alert_internal._key_is_indexed(relation regclass, key name[]) RETURNS bool
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_entity_index';
COMMENT ON FUNCTION risk_alert_internal._key_is_indexed(regclass, name[]) IS
    'internal: can the planner use an index to find a row by these columns?';

-- Triggers that fail, capture nothing, or capture only some rows.  The arguments are those of
-- _check_capture().
CREATE FUNCTION risk_alert_internal._check_row_triggers(s risk_alert.stream, problem text, copying bool, enable text,
                                                        repair text)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
    r record;
    idle name[] := '{}';    -- triggers on the table itself that capture nothing
BEGIN
    FOR r IN SELECT w.* FROM risk_alert_internal._wrong_triggers(s.relation) w LOOP
        RETURN NEXT ROW('trigger', 'error', s.name, 'a trigger makes statements on the table fail',
            pg_catalog.format('Trigger "%s" on table %s. %s', r.trigger, risk_alert_internal._qualified(r.on_table), r.reason),
            pg_catalog.format('DROP TRIGGER %I ON %s; %s', r.trigger, risk_alert_internal._qualified(r.on_table), repair))::risk_alert_internal._finding;
    END LOOP;
    FOR r IN SELECT i.* FROM risk_alert_internal._idle_triggers(s.relation) i LOOP
        IF r.on_table = s.relation THEN
            idle := idle || r.trigger;
        END IF;
        RETURN NEXT ROW('trigger', 'info', s.name, 'a trigger captures nothing: others capture all that it fires for',
            pg_catalog.format('Trigger "%s" on table %s.', r.trigger, risk_alert_internal._qualified(r.on_table)),
            pg_catalog.format('DROP TRIGGER %I ON %s', r.trigger, risk_alert_internal._qualified(r.on_table)))::risk_alert_internal._finding;
    END LOOP;
    FOR r IN
        SELECT g.tgname, g.tgenabled, g.tgqual IS NOT NULL AS conditional,
               pg_catalog.cardinality(g.tgattr::int2[]) > 0 AS by_column
          FROM pg_catalog.pg_trigger g
         WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure
           AND g.tgtype & 1 = 1 AND g.tgtype & 66 = 0
           AND g.tgname <> ALL (idle)
         ORDER BY g.tgname
    LOOP
        IF r.tgenabled IN ('D', 'R') THEN
            CONTINUE WHEN problem IS NOT NULL;
            RETURN NEXT ROW('trigger',
                CASE WHEN r.tgenabled = 'R' AND copying IS NOT NULL THEN 'warning' ELSE 'error' END,
                s.name,
                CASE r.tgenabled WHEN 'D' THEN 'a trigger that captures rows is disabled'
                                 ELSE 'a trigger that captures rows fires for replicated rows only' END,
                pg_catalog.format('Trigger "%s" on table %s.', r.tgname, fullname),
                pg_catalog.format('ALTER TABLE %s %s TRIGGER %I', fullname,
                                  CASE r.tgenabled WHEN 'R' THEN 'ENABLE ALWAYS' ELSE enable END,
                                  r.tgname))::risk_alert_internal._finding;
        ELSIF r.conditional OR r.by_column THEN
            RETURN NEXT ROW('trigger', 'warning', s.name, 'a trigger captures only some of the changes',
                pg_catalog.format('Trigger "%s" on table %s has a %s. What it leaves out is missing from features.',
                                  r.tgname, fullname, CASE WHEN r.conditional THEN 'condition' ELSE 'list of columns' END),
                pg_catalog.format('DROP TRIGGER %I ON %s; %s', r.tgname, fullname, repair))::risk_alert_internal._finding;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_row_triggers(risk_alert.stream, text, bool, text, text) IS
    'internal: findings about the triggers that capture rows';

-- Does the table have a unique index on the key?
CREATE FUNCTION risk_alert_internal._check_key_columns(s risk_alert.stream)
    RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._missing_columns(s) IS NOT NULL THEN
        RETURN;     -- see _unusable_problems()
    ELSIF risk_alert_internal._key_index(s.relation, s.key) IS NULL THEN
        RETURN NEXT ROW('key', 'error', s.name, 'nothing keeps the key of the table unique',
            'Events are told apart by it: of two with the same key one counts.',
            risk_alert_internal._create_index(s.relation, s.key, true))::risk_alert_internal._finding;
    ELSIF NOT risk_alert_internal._key_is_indexed(s.relation, s.key) THEN
        RETURN NEXT ROW('key', 'warning', s.name, 'no index finds a row by its key',
            'The unique index has another collation or operator class than the columns, or is '
            'invalid on a partition. Rows that are read again are found by a sequential scan.',
            risk_alert_internal._create_index(s.relation, s.key, true)
            )::risk_alert_internal._finding;
    ELSE
        RETURN NEXT ROW('key', 'ok', s.name, 'the key of the table has a unique index',
            risk_alert_internal._column_list(s.key), NULL)::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_key_columns(risk_alert.stream) IS
    'internal: findings about a stream''s key';

-- A stream's table: does each change of it reach the queue?  _capture_problems() reports rows that are not captured.
CREATE FUNCTION risk_alert_internal._check_capture(s risk_alert.stream) RETURNS SETOF risk_alert_internal._finding
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
    problem text := (SELECT c.problem FROM risk_alert_internal._captures c WHERE c.relation = s.relation);
    repair text := pg_catalog.format('SELECT risk_alert.alter_stream(%L)', s.name);
    r record;
    -- NULL: no subscription writes to the table
    copying bool := (SELECT b.copying FROM risk_alert_internal._subscribed b
                      WHERE b.relation = s.relation);
    enable text := CASE WHEN NOT copying THEN 'ENABLE ALWAYS' ELSE 'ENABLE' END;
    elsewhere record := risk_alert_internal._held_elsewhere(s.relation);
BEGIN
    IF elsewhere.reason IS NOT NULL THEN
        RETURN NEXT ROW('trigger', 'error', s.name, 'the rows of the table cannot be captured', elsewhere.reason, elsewhere.hint)::risk_alert_internal._finding;
        RETURN;
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._check_row_triggers(s, problem, copying, enable, repair);
    IF problem IS NULL THEN
        RETURN NEXT ROW('trigger', 'ok', s.name, 'changes of the table are captured',
                        pg_catalog.format('Table %s.', fullname), NULL)::risk_alert_internal._finding;
    END IF;

    RETURN QUERY
        SELECT 'partition', 'warning', s.name, 'a partition is a foreign table',
               pg_catalog.format('Changes of %s on its own server are not captured.', risk_alert_internal._qualified(c.oid)),
               risk_alert_internal._detach_foreign(s.relation)
          FROM risk_alert_internal._partitions(s.relation) t JOIN pg_catalog.pg_class c ON c.oid = t.relid
         WHERE c.relkind = 'f' ORDER BY c.oid;

    SELECT pg_catalog.min(g.tgname) FILTER (WHERE g.tgenabled IN ('D', 'R')) AS disabled,
           pg_catalog.bool_or(g.tgenabled IN ('O', 'A')
                              OR g.tgenabled = 'R' AND copying IS NOT NULL) AS fires INTO r
      FROM pg_catalog.pg_trigger g
     WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure AND g.tgtype & 32 <> 0;
    IF r.fires IS NOT TRUE THEN
        RETURN NEXT ROW('truncate_trigger', 'warning', s.name, 'TRUNCATE goes unnoticed',
            pg_catalog.format('Features would still count the rows that it removes from table %s.', fullname),
            CASE WHEN r.disabled IS NULL THEN repair
                 ELSE pg_catalog.format('ALTER TABLE %s %s TRIGGER %I', fullname, enable,
                                        r.disabled) END)::risk_alert_internal._finding;
    END IF;

    IF problem IS NULL AND NOT EXISTS (
            SELECT FROM pg_catalog.pg_trigger g JOIN pg_catalog.pg_depend d ON d.objid = g.oid
             WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure
               AND d.classid = 'pg_catalog.pg_trigger'::regclass
               AND d.refclassid = 'pg_catalog.pg_class'::regclass
               AND d.refobjid = s.relation AND d.refobjsubid > 0) THEN
        RETURN NEXT ROW('dependencies', 'warning', s.name, 'nothing keeps columns and functions that rules use from being dropped',
            'The triggers come from a dump, or were made by hand after watch().', repair)::risk_alert_internal._finding;
    END IF;

    -- Check whether the trigger would capture the rows of a subscription's initial copy of the table
    SELECT pg_catalog.string_agg(pg_catalog.format('ALTER TABLE %s ENABLE TRIGGER %I', fullname, g.tgname), '; ' ORDER BY g.tgname)
               FILTER (WHERE g.tgenabled IN ('A', 'R')) AS not_always
      INTO r
      FROM pg_catalog.pg_trigger g
     WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure AND g.tgtype & 1 = 1;
    copying := copying AND s.relation NOT IN (SELECT f.relation FROM risk_alert.followed f);
    IF copying AND r.not_always IS NOT NULL THEN
        RETURN NEXT ROW('subscription', 'warning', s.name, 'rows that a subscription copies are scored as new events',
            'The trigger is enabled ALWAYS or REPLICA, and the initial copy is not finished.', r.not_always)::risk_alert_internal._finding;
    ELSIF copying THEN
        RETURN NEXT ROW('subscription', 'info', s.name, 'a subscription has yet to copy the table',
            'The copied rows will be history, and not scored. With a trigger that is enabled ALWAYS they would be new events.',
            'Call check_setup() again when the table is copied.')::risk_alert_internal._finding;
    END IF;

    IF NOT EXISTS (SELECT FROM risk_alert.capture_layout l
                    WHERE l.layout_id = s.layout_id
                      AND NOT EXISTS (SELECT FROM pg_catalog.generate_subscripts(l.attnums, 1) n
                                       WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_attribute a
                                                          WHERE a.attrelid = s.relation AND a.attnum = l.attnums[n]
                                                            AND a.atttypid = l.types[n]))) THEN
        RETURN NEXT ROW('layout', 'warning', s.name, 'it is not noted which columns events must carry',
            'The configuration comes from a dump, or the table has changed since. Events are scored, but take more room and time.',
            repair)::risk_alert_internal._finding;
    END IF;

    RETURN QUERY SELECT * FROM risk_alert_internal._check_key_columns(s);

    IF EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.oid = s.relation AND c.relpersistence = 'u') THEN
        RETURN NEXT ROW('unlogged', 'info', s.name, 'the table is unlogged',
            'After a crash it is empty, and so are all features; alerts stay.', NULL)::risk_alert_internal._finding;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_capture(risk_alert.stream) IS 'internal: findings about a stream''s table';
