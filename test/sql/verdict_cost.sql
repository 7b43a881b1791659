--
-- A payment, a verdict and a deadline read no more rows with 20,000 reviews and refusals than with 2,000
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
-- In a database of its own, the tables have no statistics from other tests
SELECT current_database() AS home \gset
CREATE DATABASE verdict_cost;
\c verdict_cost
SET client_min_messages = error;
CREATE EXTENSION risk_alert;
SET search_path = public, risk_alert;

-- A payment waits in its row in "pay".  In "book" it is paid at once, so it is held by an error.
CREATE TABLE pay (id int PRIMARY KEY, card int, amount numeric, status text NOT NULL DEFAULT 'new', decision text,
                  at timestamptz NOT NULL DEFAULT now());
CREATE TABLE book (id int PRIMARY KEY, card int, amount numeric, at timestamptz NOT NULL DEFAULT now());
SELECT FROM unnest('{pay,book}'::text[]) name, watch(name::regclass, 'at', entity => 'card', amount => 'amount') s,
       create_rule(s, 'large', 'amount > 500', decision => 'review') r, create_rule(s, 'huge', 'amount > 5000', decision => 'deny') h;
SELECT FROM add_screen('pay', decision_column => 'decision', timeout => '1 min') a, add_screen('book', timeout => '1 min') b;
SELECT FROM set_lifecycle('pay', paid => $$status = 'paid'$$) a, set_lifecycle('book', paid => 'true') b;
SELECT FROM alter_stream('pay', on_review_timeout => 'approve');

-- Card 0 has an alert that grows, as in a storm.  It gets a quarter of the reviews, and the measured payments of "pay".
INSERT INTO pay (id, card, amount) VALUES (0, 0, 600);
SELECT drain();
SELECT alert_id AS storm FROM alerts \gset

-- Adds reviews in all states, with their alerts and verdicts, and refusals
CREATE PROCEDURE fill(first int, last int, storm bigint) LANGUAGE sql AS $$
    WITH f AS MATERIALIZED (
        SELECT n, s.stream_id, s.name, (-n)::text AS key, now() - n * interval '1 s' AS at, -(n % 2) AS wait,
               ('{waiting,approved,denied}'::text[])[1 + n % 3] AS state, CASE n % 4 WHEN 0 THEN storm ELSE 1000000 + n END AS alert_id
          FROM generate_series(first, last) n JOIN stream s ON s.name = CASE n % 2 WHEN 0 THEN 'pay' ELSE 'book' END
    ), alerts AS (
        INSERT INTO alert (alert_id, stream_id, stream, event_key, entity, lead_rule, event_time, last_event_time, score, decision,
                           severity, rules, reasons, features, rule_set_version)
            SELECT alert_id, stream_id, name, key, 'card=' || key, 'large', at, at, 0, 'review', 'low', '{large}', '[]', '{}', 1
              FROM f WHERE alert_id <> storm
    ), events AS (
        INSERT INTO alert_event (stream_id, event_key, alert_id, event_time, score, rules, wait, decision)
            SELECT stream_id, key, alert_id, at, 0, '{large}', wait, 'review' FROM f
    ), changes AS (
        INSERT INTO alert_change (alert_id, changed_at, changed_by, action, event_key)
            SELECT alert_id, at - interval '1 hour', 'ann', state, key FROM f WHERE state <> 'waiting'
    ), frauds AS (
        INSERT INTO confirmed_event SELECT stream_id, at, sha256(key::bytea), at FROM f WHERE state = 'denied'
    ), refusals AS (
        INSERT INTO refused_event (stream_id, stream, event_key, entity, event_time, refused_at, score, rules, event)
            SELECT s.stream_id, s.name, f.key, 'card=' || f.key, at, at, 0, '{huge}',
                   jsonb_build_object('id', -n, 'card', -n, 'amount', 6000)
              FROM f, stream s WHERE s.name = 'book'
    )
    INSERT INTO review (stream_id, event_id, event_key, event_time, state, waiting_since, deadline, on_timeout, due_at, wait, terms,
                        in_force_until)
        SELECT stream_id, key, key, at, state, at, at + interval '9 days', 'deny', CASE state WHEN 'waiting' THEN at + interval '9 days' END,
               wait, sha256(key::bytea), CASE WHEN wait < 0 THEN at + interval '9 days' END FROM f
$$;

CREATE FUNCTION rows_read() RETURNS numeric LANGUAGE sql
    RETURN (SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relnamespace = 'risk_alert'::regnamespace);
CREATE TABLE cost (reviews int, analyzed bool, plans text, step int, call text, rows numeric, result text);

-- %1$s to %4$s are the keys of a round.  A step without a name is not measured.  Each step is a transaction.
CREATE TABLE step (step serial, call text, statement text);
INSERT INTO step (call, statement) VALUES
    ('payment', $$INSERT INTO pay (id, card, amount) VALUES (%5$s, 0, 5) RETURNING decision$$),
    ('waiting payment', $$INSERT INTO pay (id, card, amount) SELECT unnest('{%s,%s,%s,%s}'::int[]), 0, 600 RETURNING decision$$),
    ('held payment', $$INSERT INTO book VALUES (%1$s, %1$s, 600) RETURNING 'stored'$$),
    ('refused payment', $$INSERT INTO book VALUES (%2$s, %2$s, 6000) RETURNING 'stored'$$),
    (NULL, $$SELECT drain()$$),
    ('event_status', $$SELECT event_status('pay', '%1$s') #>> '{review,state}'$$),
    ('event_status, held', $$SELECT event_status('book', '%1$s') #>> '{review,state}'$$),
    ('payment_fates', $$SELECT fate FROM payment_fates('pay', (SELECT at FROM pay WHERE id = %1$s), event_keys => '{%1$s}')$$),
    ('next_review', $$SELECT state FROM next_review()$$),
    ('claim_review', $$SELECT claim_review('pay', '%3$s') = current_user$$),
    ('release_review', $$SELECT count(*) FROM release_review('pay', '%3$s')$$),
    ('skip_review', $$SELECT count(*) FROM skip_review('pay', '%3$s')$$),
    ('approve_event', $$SELECT approve_event('pay', '%1$s')$$),
    ('deny_event', $$SELECT deny_event('pay', '%2$s')$$),
    ('settle_review', $$SELECT settle_review('pay', '%3$s', 'deny')$$),
    ('settle_review, held', $$SELECT settle_review('book', '%1$s', 'approve')$$),
    ('retry', $$INSERT INTO book VALUES (%1$s, %1$s, 600) RETURNING 'stored'$$),
    ('pass_once', $$SELECT pass_once('book', '%2$s', note => 'known')$$),
    ('payment with a pass', $$INSERT INTO book VALUES (%2$s, %2$s, 6000) RETURNING 'stored'$$),
    ('payout', $$UPDATE pay SET status = 'paid' WHERE id = %1$s RETURNING status$$),
    ('deadline', $$SELECT expire('%4$s')$$),
    (NULL, $$SELECT release_review()$$);

-- Does what the process for deadlines does.  That process cannot see that the review is due.
CREATE FUNCTION expire(key text) RETURNS text LANGUAGE sql AS $$
    UPDATE review SET due_at = now() WHERE (stream_id, event_id) = ((SELECT stream_id FROM stream WHERE name = 'pay'), key);
    SELECT risk_alert_internal._expire_review(of_stream, id) FROM risk_alert_internal._claim_review(false);
    SELECT decision FROM pay WHERE id = key::int
$$;

-- Runs all steps with custom plans, and with the generic ones that a session comes to use
CREATE SEQUENCE keys INCREMENT 10;
CREATE PROCEDURE measure(reviews int, analyzed bool) LANGUAGE plpgsql AS $$
DECLARE
    plans text;
    key int;
    s step;
    before numeric;
    result text;
BEGIN
    FOREACH plans IN ARRAY '{force_custom_plan,force_generic_plan}'::text[] LOOP
        key := nextval('keys');
        DISCARD PLANS;
        FOR s IN SELECT * FROM step ORDER BY step LOOP
            PERFORM set_config('plan_cache_mode', plans, true);
            before := rows_read();
            BEGIN
                EXECUTE format(s.statement, key, key + 1, key + 2, key + 3, key + 4) INTO result;
            EXCEPTION WHEN SQLSTATE 'RA001' OR SQLSTATE 'RA003' THEN
                result := SQLSTATE;
            END;
            INSERT INTO cost SELECT reviews, analyzed, plans, s.step, s.call, rows_read() - before, result WHERE s.call IS NOT NULL;
            COMMIT;
        END LOOP;
    END LOOP;
END
$$;

CALL fill(1, 2000, :storm);
CALL measure(2000, false);
CALL fill(2001, 20000, :storm);
CALL measure(20000, false);
ANALYZE;
CALL measure(20000, true);
DELETE FROM review WHERE event_key::int < -2000;
DELETE FROM refused_event WHERE event_key::int < -2000;
DELETE FROM alert_event WHERE event_key::int < -2000;
DELETE FROM alert_change WHERE event_key::int < -2000;
DELETE FROM alert WHERE event_key::int < -2000;
VACUUM ANALYZE;
CALL measure(2000, true);

-- claim: each call has its usual result, and reads less than 100 rows more than with 2,000 reviews and the same plans
SELECT call, string_agg(DISTINCT result, ' '), count(*),
       CASE WHEN bool_and(rows < fewer + 100) THEN 'steady'
            ELSE string_agg(format('%s %s %s: %s', reviews, analyzed, plans, rows), ', ' ORDER BY analyzed, plans, reviews) END
  FROM (SELECT *, first_value(rows) OVER (PARTITION BY step, analyzed, plans ORDER BY reviews) AS fewer FROM cost) c
 GROUP BY step, call ORDER BY step;

-- claim: the work of figures() does not grow with the square of the attempts that have one key
INSERT INTO refused_event (stream_id, stream, event_key, event_time, refused_at, rules, event)
    SELECT stream_id, name, '7', now() - n * interval '1 s', now(), '{huge}', '{}' FROM stream, generate_series(1, 300) n WHERE name = 'pay';
INSERT INTO alert_event (stream_id, event_key, alert_id, event_time, score, rules, wait)
    SELECT stream_id, event_key, :storm, event_time, 0, rules, -1 FROM refused_event WHERE stream = 'pay';
BEGIN;
SET LOCAL enable_hashjoin = off;        -- so that each pair of rows is a row that is read
SET LOCAL enable_mergejoin = off;
SET LOCAL enable_memoize = off;
SET LOCAL enable_material = off;
SELECT rows_read() AS before \gset
SELECT refused FROM figures('pay');
SELECT rows_read() - :before < 20000;
COMMIT;

-- claim: if event times are dates, a reported fraud still counts for its own payment only
CREATE TABLE daily (id int PRIMARY KEY, amount numeric, day date);
INSERT INTO daily SELECT n, n, '2020-03-01' FROM generate_series(1, 9) n;
SELECT watch('daily', 'day', amount => 'amount');
SELECT report_fraud('daily', '4', 'a chargeback');
SELECT payments, frauds, money_lost FROM figures('daily');

-- claim: no further function can miss an index because of its collation.  An argument of type name gives all text
-- arguments and variables the collation "C", and the indexes of these tables have the default one.  Use text, or
-- compare with COLLATE "default".  The functions below look up none of their texts in these tables, or are called from C.
SELECT p.proname FROM pg_proc p
 WHERE p.pronamespace IN ('risk_alert'::regnamespace, 'risk_alert_internal'::regnamespace)
   AND p.proargtypes::oid[] && '{name,name[]}'::regtype[]::oid[] AND p.prosrc !~ 'COLLATE "default"'
   AND (p.proargtypes::oid[] && '{text,text[]}'::regtype[]::oid[] OR p.prosrc ~ '\n +\w+ (CONSTANT )?text\M')
   AND p.prosrc ~ '\.(_own_)?(_judgements|review|alert|alert_event|refused_event|list_entry|failed_evaluation|timer|case_file)s?\M(?!\()'
 ORDER BY 1;

\c :home
DROP DATABASE verdict_cost WITH (FORCE);
