--
-- A backtest says what was said live.  Each event raises an alert, which is the oracle.
--
SET timezone = 'UTC';
\set VERBOSITY terse
CREATE FUNCTION lv_watch(stream text, event_time text DEFAULT 'at') RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    PERFORM risk_alert.watch(stream::regclass, event_time, review_at => 1, suppress => '0');
    PERFORM risk_alert.create_rule(stream, 'always', 'true', 1, alert_on_refusal => false);
END $$;
-- Runs each statement in a transaction of its own, and lets the worker see it by itself
CREATE PROCEDURE lv_steps(VARIADIC statements text[]) LANGUAGE plpgsql AS $$
DECLARE
    statement text;
BEGIN
    FOREACH statement IN ARRAY statements LOOP
        EXECUTE statement;
        COMMIT;
        PERFORM risk_alert.drain('5 min');
    END LOOP;
END $$;
CREATE FUNCTION lv_compare(of_stream text)
    RETURNS TABLE (event_key text, rules text[], features jsonb, as_live bool) LANGUAGE sql AS $$
    SELECT event_key, b.rules, b.features, (a.score, a.rules, a.features) = (b.score, b.rules, b.features)
      FROM (SELECT * FROM risk_alert.alerts WHERE stream = of_stream) a
      FULL JOIN risk_alert.backtest_events(of_stream) b USING (event_key)
     ORDER BY event_key COLLATE "C"
$$;

-- claim: an event sees a list as it was when the row arrived, whatever its event time
CREATE TABLE lv_listed (id int PRIMARY KEY, shop int, at date);
SELECT lv_watch('lv_listed'), risk_alert.create_list('lv_shops') \gset
SELECT risk_alert.create_rule('lv_listed', 'listed', $$in_list('lv_shops', shop)$$, 10) \gset
CALL lv_steps($$INSERT INTO lv_listed VALUES (1, 5, '2001-01-01'), (2, 5, '2999-01-01')$$,
              $$SELECT risk_alert.list_add('lv_shops', '5')$$,
              $$INSERT INTO lv_listed VALUES (3, 5, '2001-01-01'), (4, 5, '2999-01-01')$$,
              $$SELECT risk_alert.list_remove('lv_shops', '5')$$,
              $$INSERT INTO lv_listed VALUES (5, 5, '2001-01-01'), (6, 5, '2999-01-01')$$,
              $$SELECT risk_alert.list_add('lv_shops', '5')$$);
SELECT * FROM lv_compare('lv_listed');

-- claim: each way to read the clock gives the time of arrival, and not that of the backtest
CREATE TABLE lv_clock (id int PRIMARY KEY, due timestamptz, at timestamptz);
SELECT lv_watch('lv_clock') \gset
SELECT count(risk_alert.create_rule('lv_clock', name, condition, 1))
  FROM (VALUES ('now', 'due > now()'), ('statement', 'due > statement_timestamp()'),
               ('current', 'due > CURRENT_TIMESTAMP(6)'), ('local', 'due > LOCALTIMESTAMP'),
               ('backdated', $$age(at) > '1 year' AND at < CURRENT_DATE$$)) r (name, condition);
SELECT clock_timestamp() AS before \gset
CALL lv_steps($$INSERT INTO lv_clock VALUES (1, 'infinity', now()), (2, '-infinity', '2001-01-01')$$);
SELECT clock_timestamp() AS after \gset
SELECT * FROM lv_compare('lv_clock');
SET client_min_messages = error;
SELECT clock, fired
  FROM unnest('{now(),transaction_timestamp(),statement_timestamp(),CURRENT_TIMESTAMP,LOCALTIMESTAMP}'::text[]) clock,
       risk_alert.rule_variants('lv_clock', ARRAY[format('%s BETWEEN %L AND %L', clock, :'before', :'after')], :'before');
RESET client_min_messages;

-- claim: for history, it is the event time
CREATE TABLE lv_old (id int PRIMARY KEY, opened date, at timestamptz);
INSERT INTO lv_old VALUES (1, '2001-01-01', '2001-01-03'), (2, '2001-01-01', '2001-03-01');
SELECT lv_watch('lv_old') \gset
SET risk_alert.backtest_by_time = on;
SELECT fired FROM risk_alert.rule_variants('lv_old', ARRAY['opened > CURRENT_DATE - 7']);
RESET risk_alert.backtest_by_time;

-- claim: an event sees the attempts that were refused before it arrived, and no others
CREATE TABLE lv_tried (id int PRIMARY KEY, card int, amount int, at date);
CREATE INDEX ON lv_tried (card, at);
SELECT lv_watch('lv_tried') \gset
SELECT risk_alert.create_feature('lv_tried', 'refused', 'card', 'count(*)', '9 days', counts => 'refused'),
       risk_alert.create_feature('lv_tried', 'asked', 'card', 'sum(amount)', '9 days', counts => 'all'),
       risk_alert.create_rule('lv_tried', 'too_much', 'amount > 50', 100, alert_on_refusal => false) \gset
SELECT risk_alert.add_screen('lv_tried', on_deny => 'skip') \gset
CREATE PROCEDURE lv_refuse(day date) LANGUAGE plpgsql AS $$
DECLARE
    before bigint := (SELECT count(*) FROM risk_alert.refused_events);
BEGIN
    INSERT INTO lv_tried VALUES (0, 1, 100, day);
    COMMIT;
    WHILE (SELECT count(*) FROM risk_alert.refused_events) = before LOOP
        PERFORM pg_sleep(0.01);
    END LOOP;
END $$;
CALL lv_steps($$INSERT INTO lv_tried VALUES (1, 1, 1, '2026-01-02')$$);
CALL lv_refuse('2026-01-02');
CALL lv_steps($$INSERT INTO lv_tried VALUES (2, 1, 2, '2026-01-02')$$);
CALL lv_refuse('2026-01-01');
CALL lv_steps($$INSERT INTO lv_tried VALUES (3, 1, 4, '2026-01-03')$$);
SELECT * FROM lv_compare('lv_tried');

-- claim: a screened row is scored without its own decision, and counts for others with it
CREATE TABLE lv_marked (id int PRIMARY KEY, card int, amount int, at timestamptz, verdict text DEFAULT 'new');
CREATE INDEX ON lv_marked (card, at);
SELECT lv_watch('lv_marked') \gset
SELECT risk_alert.create_feature('lv_marked', 'paid', 'card', 'sum(amount)', '1 day', filter => $$verdict <> 'deny'$$),
       risk_alert.create_rule('lv_marked', 'limit', 'paid > 10', 100) \gset
SELECT risk_alert.add_screen('lv_marked', decision_column => 'verdict') \gset
CALL lv_steps($$INSERT INTO lv_marked VALUES (1, 1, 7, '2026-01-01 10:00')$$,
              $$INSERT INTO lv_marked VALUES (2, 1, 7, '2026-01-01 11:00')$$,
              $$INSERT INTO lv_marked VALUES (3, 1, 2, '2026-01-01 12:00')$$);
SELECT * FROM lv_compare('lv_marked');
SELECT bool_and((risk_alert_internal._score_again(a.stream, a.event_key, a.rule_set_version, a.raised_at, 0)).score = a.score)
  FROM risk_alert.alerts a WHERE a.stream = 'lv_marked';

-- claim: amounts too long for a window count in the order of arrival, too; and their labels come late
CREATE TABLE lv_long (id int PRIMARY KEY, card int, amount numeric, at date, fraud bool NOT NULL);
CREATE INDEX ON lv_long (card, at);
SELECT lv_watch('lv_long') \gset
SELECT risk_alert.create_feature('lv_long', 'total', 'card', 'sum(amount)', '9 days'),
       risk_alert.create_feature('lv_long', 'lost', 'card', 'sum(amount)', '9 days', filter => 'fraud') \gset
CALL lv_steps($$INSERT INTO lv_long VALUES (2, 1, 1.000000000000000000000001, '2026-01-05', true)$$,
              $$INSERT INTO lv_long VALUES (1, 1, 20.000000000000000000000002, '2026-01-05', false)$$,
              $$INSERT INTO lv_long VALUES (3, 1, 300.000000000000000000000004, '2026-01-04', false)$$,
              $$INSERT INTO lv_long VALUES (4, 1, 4000, '2026-01-08', false)$$);
SELECT * FROM lv_compare('lv_long');
SELECT delay, fired FROM unnest('{3 days,4 days}'::interval[]) delay,
       risk_alert.rule_variants('lv_long', ARRAY['lost > 0'], label => 'fraud', label_delay => delay);

-- claim: the order survives updates, moves, maintenance and switching the trigger off and on
CREATE TABLE lv_moved (id int, state text DEFAULT 'new', card int DEFAULT 1, note text, at date, PRIMARY KEY (id, state))
    PARTITION BY LIST (state);
CREATE TABLE lv_moved_new PARTITION OF lv_moved FOR VALUES IN ('new');
CREATE TABLE lv_moved_rest (at date, note text, card int, state text NOT NULL, id int NOT NULL);
ALTER TABLE lv_moved ATTACH PARTITION lv_moved_rest DEFAULT;
CREATE INDEX ON lv_moved (card, at);
SELECT lv_watch('lv_moved') \gset
SELECT risk_alert.create_feature('lv_moved', 'n', 'card', 'count(*)', '9 days') \gset
CALL lv_steps($$INSERT INTO lv_moved (id, at) VALUES (1, '2026-01-02')$$,
              $$INSERT INTO lv_moved (id, at) VALUES (2, '2026-01-02')$$,
              $$INSERT INTO lv_moved (id, at) VALUES (3, '2026-01-02')$$,
              $$INSERT INTO lv_moved (id, at) VALUES (4, '2026-01-03')$$,
              $$INSERT INTO lv_moved (id, card, at) VALUES (5, 2, '2026-01-03')$$,
              $$INSERT INTO lv_moved (id, card, at) VALUES (6, 2, '2026-01-01')$$);
CREATE VIEW lv_counts AS
    SELECT array_agg(features ->> 'n' ORDER BY event_key COLLATE "C") FROM risk_alert.backtest_events('lv_moved');
SELECT array_agg(features ->> 'n' ORDER BY event_key COLLATE "C") AS live FROM risk_alert.alerts WHERE stream = 'lv_moved';
UPDATE lv_moved SET note = 'seen' WHERE id = 2;
BEGIN;
UPDATE lv_moved SET state = 'done' WHERE id = 1;
TABLE lv_counts;
COMMIT;
DO $$
DECLARE
    saved lv_moved;
BEGIN
    DELETE FROM lv_moved WHERE id = 3 RETURNING * INTO saved;
    BEGIN
        INSERT INTO lv_moved SELECT saved.*;
    EXCEPTION WHEN unique_violation THEN
        RAISE;
    END;
END $$;
ALTER TABLE lv_moved DISABLE TRIGGER ALL;
ALTER TABLE lv_moved ENABLE TRIGGER ALL;
TABLE lv_counts;
DROP TRIGGER risk_alert_capture ON lv_moved;
SELECT risk_alert.alter_stream('lv_moved') \gset
TABLE lv_counts;

-- claim: the order among equal times holds across the portions in which rows are read
CREATE TABLE lv_many (id int PRIMARY KEY, card int DEFAULT 1, at date);
CREATE INDEX ON lv_many (card, at);
SELECT risk_alert.watch('lv_many', 'at'), risk_alert.create_feature('lv_many', 'n', 'card', 'count(*)', '9 days') \gset
INSERT INTO lv_many (id, at) SELECT g, '2026-01-01' FROM generate_series(2001, 2500) g;
INSERT INTO lv_many (id, at) SELECT g, '2026-01-01' FROM generate_series(1, 2000) g;
INSERT INTO lv_many (id, at) SELECT g, '2026-01-02' FROM generate_series(2501, 3000) g;
SELECT count(*), bool_and((features ->> 'n')::int = CASE WHEN id <= 2000 THEN id + 500 WHEN id <= 2500 THEN id - 2000 ELSE id END)
  FROM risk_alert.backtest_events('lv_many'), CAST(event_key AS int) id;

SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream LIKE 'lv\_%';
SELECT risk_alert.drop_list('lv_shops') \gset
DELETE FROM risk_alert.alert WHERE stream LIKE 'lv\_%';
DELETE FROM risk_alert.refused_event WHERE stream LIKE 'lv\_%';
DELETE FROM risk_alert.list_past WHERE list = 'lv_shops';
DROP VIEW lv_counts;
DROP TABLE lv_listed, lv_clock, lv_old, lv_tried, lv_marked, lv_long, lv_moved, lv_many;
DROP ROUTINE lv_watch, lv_steps, lv_compare, lv_refuse;
