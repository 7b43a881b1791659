--
-- Rules that wait: follow-ups with the event's own time, and events that were stored before the rule
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE SCHEMA waits_open;
SET search_path = waits_open, risk_alert;
SET timezone = 'UTC';
SET intervalstyle = postgres;

-- claim: a window as long as the wait has the other rows of the event's time, but not the event
CREATE TABLE wo_pay (id int PRIMARY KEY, card int, shop int, at timestamptz);
CREATE TABLE wo_capture (id serial PRIMARY KEY, pay_id int, at timestamptz);
SELECT watch('wo_pay', 'at', suppress => '0'), watch('wo_capture', 'at');
SELECT create_feature('wo_pay', 'later', 'card', 'count(*)', '1 minute'),
       create_feature('wo_pay', 'shops', 'card', 'count(DISTINCT shop)', '1 minute'),
       create_feature('wo_pay', 'others', 'card', 'sum(id)', '1 minute', include_current => false),
       create_feature('wo_pay', 'delayed', 'card', 'count(*)', '40 seconds', delay => '20 seconds'),
       create_feature('wo_pay', 'by_shop', 'shop', 'count(*)', '1 minute', lookup => 'card'),
       create_feature('wo_pay', 'longer', 'card', 'count(*)', '2 minutes'),
       create_feature('wo_pay', 'captures', 'pay_id', 'count(*)', '1 minute', lookup => 'id', source => 'wo_capture');
SELECT create_rule('wo_pay', 'every', 'later + captures >= 0', wait => '1 minute');
BEGIN;
INSERT INTO wo_pay SELECT i, i % 3, i % 4, '2025-01-01'::timestamptz + i * i % 23 * interval '20 seconds'
  FROM generate_series(1, 60) i;
INSERT INTO wo_capture (pay_id, at) SELECT id, at + (id % 4 - 1) * interval '1 minute' FROM wo_pay;
COMMIT;
SELECT drain();
CREATE VIEW wo_expected AS
SELECT e.id::text AS event_key, jsonb_build_object(
           'later', count(*) FILTER (WHERE follows), 'shops', count(DISTINCT x.shop) FILTER (WHERE follows),
           'others', sum(x.id) FILTER (WHERE follows),
           'delayed', count(*) FILTER (WHERE follows AND x.at <= e.at + '40 seconds'),
           'by_shop', count(*) FILTER (WHERE x.shop = e.card AND x.id <> e.id AND x.at >= e.at),
           'longer', count(*) FILTER (WHERE x.card = e.card AND x.at > e.at - interval '1 minute'),
           'captures', (e.id % 4 IN (1, 2))::int) AS features
  FROM wo_pay e JOIN wo_pay x ON x.at <= e.at + '1 minute',
       LATERAL (SELECT x.card = e.card AND x.id <> e.id AND x.at >= e.at) f (follows)
 GROUP BY e.id;
SELECT count(*), count(*) FILTER (WHERE a.features = e.features)
  FROM alerts a JOIN wo_expected e USING (event_key) WHERE a.stream = 'wo_pay';

-- claim: backtests, explanations and rechecks agree
SELECT count(*), count(*) FILTER (WHERE b.features = e.features)
  FROM backtest_events('wo_pay') b JOIN wo_expected e USING (event_key) WHERE 'every' = ANY (b.rules);
SELECT count(*) FROM wo_expected e
 WHERE EXISTS (SELECT FROM explain_event('wo_pay', e.event_key) x
                WHERE x.values @> jsonb_build_object('later', e.features -> 'later', 'captures', e.features -> 'captures'));

-- claim: a new rule waits for the stored events whose wait is still running, also if they are many
CREATE TABLE wo_order (id int PRIMARY KEY, at timestamptz);
CREATE INDEX ON wo_order (at);
INSERT INTO wo_order SELECT i, now() - interval '10 minutes' - i / 3 * interval '1 ms' FROM generate_series(1, 10500) i;
INSERT INTO wo_order VALUES (-1, now() - interval '2 hours'), (-2, now() - interval '2 days'), (-3, NULL), (-4, 'infinity');
SELECT watch('wo_order', 'at', suppress => '0');
CREATE VIEW wo_timers AS
SELECT t.waited * interval '1 us' AS waited, count(*), min(t.key[1]::int) AS first
  FROM timer t JOIN stream s USING (stream_id) WHERE s.name = 'wo_order' GROUP BY 1 ORDER BY 1;
SELECT create_rule('wo_order', 'hour', 'id < 2', wait => '1 hour');
SELECT drain();
TABLE wo_timers;

-- claim: a longer wait adds the older events, which do not wait for the shorter one any more
SELECT create_rule('wo_order', 'day', 'id < 2', wait => '1 day');
SELECT drain();
TABLE wo_timers;

-- claim: a rule that was retired, or gets another wait, covers them too
SELECT alter_rule('wo_order', 'hour', status => 'retired'), alter_rule('wo_order', 'day', status => 'retired');
SELECT drain();
DELETE FROM wo_order WHERE id > 1;
TABLE wo_timers;
SELECT alter_rule('wo_order', 'day', status => 'active');
SELECT drain();
TABLE wo_timers;
SELECT alter_rule('wo_order', 'day', wait => '3 days');
SELECT drain();
TABLE wo_timers;

-- claim: an event whose wait ends before the rule is committed is evaluated, once
BEGIN;
SELECT create_rule('wo_order', 'soon', 'id = 1', wait => (SELECT justify_hours(clock_timestamp() - at) + '1 second'
                                                            FROM wo_order WHERE id = 1));
SELECT pg_sleep_until(o.at + r.wait) FROM wo_order o, rules r WHERE o.id = 1 AND (r.stream, r.rule) = ('wo_order', 'soon');
COMMIT;
SELECT drain();
SELECT event_key, rules, events FROM alerts WHERE stream = 'wo_order';

SELECT unwatch('wo_pay'), unwatch('wo_capture'), unwatch('wo_order');
DELETE FROM alert WHERE stream LIKE 'wo\_%';
DROP SCHEMA waits_open CASCADE;
