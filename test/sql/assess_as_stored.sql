-- risk_assess() and risk_score() see an event as its stored row would be: generated columns and times.
SET client_min_messages = warning;
SET timezone = 'Asia/Tokyo';
SET datestyle = 'ISO, MDY';
CREATE DOMAIN as_moment AS timestamp;
CREATE TABLE as_events (
    id int PRIMARY KEY, payload jsonb, at timestamp NOT NULL, due date, seen as_moment, zoned timestamptz,
    card text GENERATED ALWAYS AS (payload ->> 'card') STORED,
    amount numeric(10,2) GENERATED ALWAYS AS ((payload ->> 'amount')::numeric) STORED,
    day date GENERATED ALWAYS AS (at::date) STORED,
    unused int GENERATED ALWAYS AS ((payload ->> 'unused')::int) STORED);
CREATE INDEX ON as_events (card, at);
DO $$ BEGIN
    PERFORM risk_alert.watch('as_events', 'at');
    PERFORM risk_alert.create_feature('as_events', 'spent', 'card', 'sum(amount)', '1 hour');
    PERFORM risk_alert.create_rule('as_events', 'limit', 'spent > 1000', 80);
    PERFORM risk_alert.create_rule('as_events', 'shown', 'day IS NOT NULL', 1, reason => '{at} | {day} | {due} | {seen} | {zoned}');
END $$;
INSERT INTO as_events (id, payload, at) VALUES (1, '{"card": "a", "amount": 600}', '2026-01-01 23:00');
SELECT risk_alert.drain();

SELECT what, a.score, a.features, risk_alert.risk_score('as_events', event)
  FROM (VALUES ('computed', '{"payload": {"card": "a", "amount": 500.005, "unused": "x"}}'::jsonb),
               ('a given value yields to its inputs', '{"payload": {"card": "a", "amount": 500}, "amount": 1}'),
               ('without inputs it counts', '{"card": "a", "amount": 500}'),
               ('neither', '{}')) v (what, fields),
       LATERAL (SELECT fields || '{"at": "2026-01-01 23:30"}') e (event), risk_alert.risk_assess('as_events', event) a;
SELECT risk_alert.risk_score('as_events', '{"payload": {"card": "b", "amount": 5000}}') AS without_a_time;
SELECT risk_alert.risk_score(jsonb_populate_record(NULL::as_events, '{"payload": {"card": "b", "amount": 5000}, "at": "2026-01-01"}')) AS of_a_row;
SELECT risk_alert.risk_score('as_events', '{"payload": {"amount": "much"}}');

-- a time with an offset is that instant; one without is taken as an INSERT takes it
SELECT t, a.score, a.reasons -> -1 ->> 'text' AS "at | day | due | seen | zoned"
  FROM unnest('{2026-01-02T01:30:00+02:00, 2026-01-01T23:30:00Z, 2026-01-01 18:30 America/New_York, 2026-01-01 23:30, 2026-01-02}'::text[]) t,
       risk_alert.risk_assess('as_events', jsonb_build_object('card', 'a', 'amount', 500, 'At', t, 'due', t, 'seen', t, 'zoned', t)) a;
SELECT risk_alert.risk_score('as_events', '{"at": "at noon"}');

SELECT risk_alert.unwatch('as_events');
DROP TABLE as_events;
DROP DOMAIN as_moment;
