-- Converts what an earlier version has stored, at the end of an update and after the restore of a dump.
--
-- A stream is converted once, so that later choices of its users stay as they are.  The steps are in the other files
-- of this folder.  src/runtime/migration.c says when the worker runs them.

-- This is no column of table stream, since an update cannot add one without blocking all writers to watched tables.
-- Its name sorts before "stream", so that a restore loads it first.
CREATE TABLE risk_alert.migrated_stream (
    stream_id   int PRIMARY KEY,
    format      int DEFAULT 7
);
COMMENT ON TABLE risk_alert.migrated_stream IS 'streams that version 0.7 or a later one has created or converted';
COMMENT ON COLUMN risk_alert.migrated_stream.stream_id IS 'the stream';
COMMENT ON COLUMN risk_alert.migrated_stream.format IS
    'the form in which it is stored: 7 for that of version 0.7; NULL if only _migrate_derived() has run for it';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.migrated_stream', '');

-- Runs the steps for one stream.  The stream's row is locked, and its table exists with all triggers.  A step must be
-- idempotent, and lock the user's table only if it changes a trigger.  An update shows no NOTICE, only a WARNING.
CREATE FUNCTION risk_alert_internal._migrate_stream(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._migrate_scope(s);
    PERFORM risk_alert_internal._migrate_screen(s);
    PERFORM risk_alert_internal._migrate_holds(s);
    PERFORM risk_alert_internal._migrate_names(s);
    PERFORM risk_alert_internal._migrate_sanctions(s);
    UPDATE risk_alert.rule_set v
       SET screens = risk_alert_internal._screen_list(s),
           digest = risk_alert_internal._digest_of(risk_alert_internal._document(risk_alert_internal._whole_definition(s)))
      FROM risk_alert.stream t WHERE t.stream_id = s.stream_id AND (v.stream_id, v.version) = (t.stream_id, t.version);
    PERFORM risk_alert_internal._rules_run_as_this_role(s.stream_id);
    PERFORM risk_alert_internal._note_tables(ARRAY[s.stream_id]);
    PERFORM risk_alert_internal._invalidate_rules(s.stream_id);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_stream(risk_alert.stream) IS
    'internal: converts a stream that an earlier version has stored';

-- Converts all old data, and returns true if something was left because of a lock.
--
-- 1. Complete the derived data, once for each stream and list.  This can take long, so it comes before any user's table
--    is locked, and is not repeated while a stream waits for phase 2.
-- 2. Convert the set-up of each stream, as a whole or not at all.  A stream without a capture trigger is left, since a
--    restore creates the triggers last.
--
-- "lock_wait" is short, because payments queue up behind a request for their table's lock.
CREATE FUNCTION risk_alert_internal._migrate(lock_wait text DEFAULT '200ms') RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET lock_timeout = 0
AS $$
DECLARE
    streams int[];
    old record;
    locked bool := false;
    hint text;
BEGIN
    PERFORM set_config('lock_timeout', lock_wait, true);
    BEGIN
        WITH added AS (
            INSERT INTO risk_alert.migrated_stream
                SELECT s.stream_id, NULL FROM risk_alert.stream s
                 WHERE NOT EXISTS (SELECT FROM risk_alert.migrated_stream m WHERE m.stream_id = s.stream_id)
                ON CONFLICT DO NOTHING RETURNING stream_id)
        SELECT array_agg(a.stream_id) INTO streams FROM added a;
        PERFORM risk_alert_internal._migrate_derived(streams) WHERE streams IS NOT NULL;
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        RETURN true;
    END;
    BEGIN
        PERFORM risk_alert_internal._migrate_lists();
    EXCEPTION WHEN lock_not_available OR deadlock_detected THEN
        locked := true;
    END;

    FOR old IN
        SELECT s.stream_id, s.name FROM risk_alert.stream s JOIN risk_alert.migrated_stream m USING (stream_id)
         WHERE m.format IS NULL
           AND EXISTS (SELECT FROM pg_trigger g
                        WHERE g.tgrelid = s.relation AND g.tgfoid = 'risk_alert.capture()'::regprocedure)
         ORDER BY s.stream_id
    LOOP
        BEGIN
            UPDATE risk_alert.migrated_stream m SET format = DEFAULT
             WHERE m.stream_id = old.stream_id AND m.format IS NULL;
            IF FOUND THEN
                PERFORM risk_alert_internal._migrate_stream(risk_alert_internal._lock_stream(old.name));
            END IF;
        EXCEPTION
            WHEN lock_not_available OR deadlock_detected THEN
                locked := true;
            WHEN OTHERS THEN
                GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
                RAISE WARNING 'stream "%" could not be converted to this version: %', old.name, SQLERRM USING
                    ERRCODE = SQLSTATE,
                    DETAIL = 'The worker tries again every minute.',
                    HINT = COALESCE(NULLIF(hint, ''), 'SELECT * FROM risk_alert.check_setup()');
        END;
    END LOOP;
    RETURN locked;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate(text) IS
    'internal: converts the data of earlier versions; true if a lock has kept it from finishing';
