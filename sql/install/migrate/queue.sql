-- Version 0.1 could stop in the middle of a batch, and then stored in columns high and done_through which of its events
-- were processed.  An update deletes these events, so that column low alone says what is left.  Dumps have no queue.
DO $batch$
DECLARE
    queue regclass;
BEGIN
    IF EXISTS (SELECT FROM risk_alert.queue_position p WHERE p.high IS NOT NULL) THEN
        FOREACH queue IN ARRAY '{risk_alert.queue_0, risk_alert.queue_1, risk_alert.queue_2}'::regclass[] LOOP
            EXECUTE pg_catalog.format(
                'DELETE FROM %s q USING risk_alert.queue_position p'
                ' WHERE pg_catalog.pg_visible_in_snapshot(q.xid, p.high) AND q.arrived <= p.done_through'
                '   AND NOT pg_catalog.pg_visible_in_snapshot(q.xid, p.low)', queue);
        END LOOP;
        UPDATE risk_alert.queue_position SET high = NULL, done_through = NULL;
    END IF;
END
$batch$;
