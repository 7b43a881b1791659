-- Queued events are counted in one scan of the queue, regardless of the number of streams.
SET client_min_messages = warning;
CREATE TABLE qc_a (id int PRIMARY KEY, at timestamptz);
CREATE TABLE qc_b (id int PRIMARY KEY, at timestamptz);
CREATE TABLE qc_c (id int PRIMARY KEY, at timestamptz);
SELECT risk_alert.watch(t, event_time => 'at') FROM unnest('{qc_a,qc_b,qc_c}'::regclass[]) t;
SELECT risk_alert.drain();

\echo '-- check_setup() reads it once'
BEGIN;
SET LOCAL track_functions = 'all';
SELECT count(*) > 0 AS findings FROM risk_alert.check_setup();
SELECT calls FROM pg_stat_xact_user_functions WHERE funcname = '_queued';
COMMIT;

-- The same in SQL: committed rows (and this transaction's) that the position does not cover
CREATE VIEW qc_wrong AS
    SELECT count(*) AS wrong
      FROM (SELECT stream_id, events, oldest FROM risk_alert_internal._queued()) f
      FULL JOIN (SELECT q.stream_id, count(*) AS events, min(q.arrived) AS oldest
                   FROM (SELECT * FROM risk_alert.queue_0 UNION ALL SELECT * FROM risk_alert.queue_1
                         UNION ALL SELECT * FROM risk_alert.queue_2) q, risk_alert.queue_position p
                  WHERE NOT pg_visible_in_snapshot(q.xid, p.low)
                  GROUP BY q.stream_id) s ON f = s
     WHERE f.stream_id IS NULL OR s.stream_id IS NULL;
CREATE VIEW qc_queued AS
    SELECT stream, queued FROM risk_alert.stat_streams WHERE stream LIKE 'qc\_%' ORDER BY stream;

\echo '-- whatever is processed; the worker waits meanwhile, as the position is locked'
BEGIN;
SELECT FROM risk_alert.queue_position FOR UPDATE;
DELETE FROM risk_alert.queue_share;		-- all streams are the first one's
INSERT INTO qc_a SELECT i, now() FROM generate_series(1, 500) i;
INSERT INTO qc_b SELECT i, now() FROM generate_series(1, 30) i;
SAVEPOINT s;
INSERT INTO qc_b SELECT i, now() FROM generate_series(31, 90) i;
ROLLBACK TO s;
DELETE FROM qc_a WHERE id <= 7;
SELECT * FROM qc_queued;
SELECT * FROM qc_wrong;
\echo '-- a large transaction is processed in portions'
INSERT INTO risk_alert.queue_lane (stream_id, xid, done_through)
    SELECT 0, pg_current_xact_id(), max(arrived) - interval '1 microsecond'
      FROM (SELECT * FROM risk_alert.queue_0 UNION ALL SELECT * FROM risk_alert.queue_1
            UNION ALL SELECT * FROM risk_alert.queue_2) q WHERE xid = pg_current_xact_id();
SELECT sum(queued) BETWEEN 1 AND 100 AS few FROM qc_queued;
DELETE FROM risk_alert.queue_lane;
\echo '-- all is processed'
UPDATE risk_alert.queue_position
   SET low = (pg_current_xact_id()::text::bigint + 1 || ':' || pg_current_xact_id()::text::bigint + 1 || ':')::pg_snapshot;
SELECT * FROM qc_queued;
\echo '-- but of the stream that was held up'
INSERT INTO risk_alert.queue_lane (stream_id, low)
    SELECT stream_id, '3:3:' FROM risk_alert.stream WHERE name = 'qc_b';
SELECT * FROM qc_queued;
DELETE FROM risk_alert.queue_lane;
\echo '-- or of one that another worker has, which has its own position'
INSERT INTO risk_alert.queue_share (share, streams, low)
    SELECT 1, 1::bigint << stream_id % 64, '3:3:' FROM risk_alert.stream WHERE name = 'qc_b';
SELECT * FROM qc_queued;
ROLLBACK;

DROP VIEW qc_queued, qc_wrong;
SELECT risk_alert.unwatch(name) FROM unnest('{qc_a,qc_b,qc_c}'::text[]) name;
DROP TABLE qc_a, qc_b, qc_c;
