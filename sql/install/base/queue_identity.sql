-- Replica identities for the queue's tables.
--
-- A table without a primary key needs a replica identity.  Otherwise UPDATE and DELETE on it fail
-- as soon as the database has a publication FOR ALL TABLES.
--
-- A lock on the queue blocks all writers to watched tables.  So this comes last, and skips the tables that have an
-- identity.  While an update waits for an open transaction, it gives up after each second, so that others can write.
DO $identity$
DECLARE
    before CONSTANT text := pg_catalog.current_setting('lock_timeout');
    queue regclass;
BEGIN
    PERFORM pg_catalog.set_config('lock_timeout', '1s', true);
    LOOP
        BEGIN
            FOR queue IN SELECT c.oid FROM pg_catalog.pg_class c
                          WHERE c.relnamespace = 'risk_alert'::regnamespace AND c.relreplident <> 'f'
                            AND c.relname IN ('queue_0', 'queue_1', 'queue_2')
            LOOP
                EXECUTE pg_catalog.format('ALTER TABLE %s REPLICA IDENTITY FULL', queue);
            END LOOP;
            EXIT;
        EXCEPTION WHEN lock_not_available THEN
            PERFORM pg_catalog.pg_sleep(0.5);
        END;
    END LOOP;
    PERFORM pg_catalog.set_config('lock_timeout', before, true);
END
$identity$;
