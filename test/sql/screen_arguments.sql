-- SQL reads a screen's arguments with the parser that the trigger uses.
\pset format unaligned
\pset null -

\echo Options have their defaults, on_deny depends on the columns, and the last value counts
SELECT o.* FROM unnest(ARRAY[
        '{}', '{"",""}', '{score,decision}', '{"","",result_column=risk}',
        '{"",decision,on_deny=skip,concurrency=serial,concurrency=committed,timeout=1s,on_failure=open,updates=false}',
        '{"","",skipped_column=a=b,entity=card,"entity=shop, till"}']) a,
       risk_alert_internal._parse_screen(a::text[]) o;

\echo The first two arguments are never options, and wrong arguments raise no error here
SELECT o.* FROM unnest(ARRAY[
        '{concurrency=committed,on_deny=skip}',
        '{"","",on_deny=never,on_den=skip,on_deny_x=skip,on_deny,=,"",score_column=x,timeout=-1}']) a,
       risk_alert_internal._parse_screen(a::text[]) o;
SELECT risk_alert_internal._parse_screen('{"",NULL}');

\echo A trigger without columns refuses by default, and check_setup() knows that
CREATE TABLE arguments (id int PRIMARY KEY, at timestamptz NOT NULL, card int, "it's" text);
CREATE INDEX ON arguments (card, at);
SELECT FROM risk_alert.watch('arguments', event_time => 'at');
SELECT FROM risk_alert.create_feature('arguments', 'refused_1h', 'card', 'count(*)', '1 hour', counts => 'refused');
CREATE TRIGGER by_hand BEFORE INSERT ON arguments FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '');
SELECT count(*) FROM risk_alert.check_setup() c WHERE c::text ~ 'nothing refuses any';
SELECT string_agg(field, ', ' ORDER BY field) FROM risk_alert.stream_fields WHERE stream = 'arguments';

\echo With a decision column it only marks, and that column is no field of an event
CREATE OR REPLACE TRIGGER by_hand BEFORE INSERT ON arguments FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'it''s');
SELECT count(*) FROM risk_alert.check_setup() c WHERE c::text ~ 'nothing refuses any';
SELECT string_agg(field, ', ' ORDER BY field) FROM risk_alert.stream_fields WHERE stream = 'arguments';

DROP TRIGGER by_hand ON arguments;
SELECT FROM risk_alert.unwatch('arguments');
DROP TABLE arguments;

\echo _is_refused() is inlined, so it can use a partial index
CREATE TEMP TABLE waits (id int, wait bigint);
CREATE INDEX waits_refused ON waits (id) WHERE wait < 0;
CREATE INDEX waits_stored ON waits (id) WHERE wait >= 0;
SET enable_seqscan = off;
SET enable_bitmapscan = off;
EXPLAIN (COSTS OFF) SELECT * FROM waits WHERE id = 1 AND risk_alert_internal._is_refused(wait);
EXPLAIN (COSTS OFF) SELECT * FROM waits WHERE id = 1 AND NOT risk_alert_internal._is_refused(wait);
