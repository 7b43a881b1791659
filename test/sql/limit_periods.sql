--
-- Periods of limits, and warn_at, against plain SQL
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA periods;
SET search_path = periods, risk_alert;
SET timezone = 'UTC';
SET datestyle = 'ISO';
SET client_min_messages = warning;
SELECT setseed(0.109);

-- Anchors at the ends of months, and at times that the clocks skip or repeat.  Havana and Santiago change at midnight.
CREATE TABLE holders (card int PRIMARY KEY, tz text, signed_up_at timestamptz);
INSERT INTO holders VALUES (1, 'Europe/Berlin', '2023-01-31 02:30 Europe/Berlin'), (2, 'America/New_York', '2020-02-29 01:30 America/New_York'),
    (3, 'America/Havana', '2023-08-31 00:00 America/Havana'), (4, 'Asia/Kathmandu', '2030-05-30 23:59 Asia/Kathmandu'),
    (5, 'America/Santiago', '2023-12-31 23:30 America/Santiago'), (6, 'Mars/Olympus', now()), (7, NULL, now()), (8, 'UTC', NULL), (9, 'UTC+3', now());
CREATE TABLE kinds (kind text PRIMARY KEY, period text, step interval, zone text, anchor text);
INSERT INTO kinds
    SELECT concat(p, '_', v.name), p, CASE p WHEN 'quarter' THEN '3 months' ELSE '1 ' || p END::interval, v.zone, v.anchor
      FROM unnest('{hour,day,week,month,quarter,year}'::text[]) p,
           (VALUES ('utc', NULL, NULL), ('berlin', 'Europe/Berlin', NULL), ('own', 'holder.tz', NULL), ('billed', 'holder.tz', 'holder.signed_up_at'))
           v (name, zone, anchor)
     WHERE v.name = 'billed' OR (p, v.name) IN (('hour', 'own'), ('hour', 'utc'), ('day', 'own'), ('week', 'utc'), ('quarter', 'berlin'));

-- The oracle.  A period begins in the first minute in which the clocks show at least the anchor plus some steps.
CREATE TABLE bounds AS
    WITH calendars AS (
        SELECT k.*, h.card, z.tz, CASE WHEN k.anchor IS NULL THEN '2024-01-01' ELSE h.signed_up_at AT TIME ZONE z.tz END AS origin
          FROM kinds k, holders h, LATERAL (SELECT CASE k.zone WHEN 'holder.tz' THEN h.tz ELSE COALESCE(k.zone, 'UTC') END) z (tz)
         WHERE h.card <= 5),
    days (day) AS (SELECT unnest('{2024-02-29,2024-03-10,2024-03-31,2024-04-07,2024-09-08,2024-10-27,2024-11-03}'::timestamp[])),
    starts AS (
        SELECT DISTINCT c.kind, c.card, d.day,
               (SELECT min(t) FROM generate_series(l AT TIME ZONE c.tz - interval '1 hour', l AT TIME ZONE c.tz, '1 minute') t
                 WHERE t AT TIME ZONE c.tz >= l) AS at
          FROM calendars c, days d, CAST(extract(epoch FROM d.day - c.origin) / extract(epoch FROM c.step) AS int) near,
               generate_series(near - 3, near + 2) n, LATERAL (SELECT c.origin + n * c.step) s (l)
         WHERE c.period <> 'hour'
         UNION
        SELECT c.kind, c.card, d.day, t
          FROM calendars c, days d, generate_series(d.day AT TIME ZONE 'UTC', d.day AT TIME ZONE 'UTC' + interval '7 hours', '1 minute') t
         WHERE c.period = 'hour' AND extract(minute FROM t AT TIME ZONE c.tz) = extract(minute FROM c.origin))
    SELECT DISTINCT kind, card, tstzrange(at, next) AS period
      FROM (SELECT *, lead(at) OVER (PARTITION BY kind, card, day ORDER BY at) AS next FROM starts) s WHERE next IS NOT NULL;
CREATE INDEX ON bounds (kind, card);

CREATE TABLE lp_pay (id int PRIMARY KEY, kind text, card int, amount int, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON lp_pay (kind, card, at);
SELECT FROM watch('lp_pay', 'at', name => 'lp_pay'), create_reference('lp_pay', 'holder', 'holders', 'holder.card = event.card');
SELECT count(create_limit('lp_pay', kind, 'kind, card', 'amount', maximum => 100, since => period, zone => zone, anchor => anchor,
                          filter => format('kind = %L', kind), warn_at => 0.8)) FROM kinds;
SELECT name, since, zone, anchor, warn_at FROM limits WHERE stream = 'lp_pay' AND name ~ 'quarter|week' ORDER BY name;

CREATE FUNCTION passes(statement text) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE statement;
    RETURN true;
EXCEPTION WHEN SQLSTATE 'RA001' THEN
    RETURN false;
END $$;
CREATE VIEW running AS
    SELECT p.*, b.period, sum(p.amount) OVER (PARTITION BY b.kind, b.card, b.period ORDER BY p.at) AS used
      FROM bounds b JOIN lp_pay p ON (p.kind, p.card) = (b.kind, b.card) AND p.at <@ b.period;

-- claim: payments at both ends of periods, in any order, pass if and only if their period has room
CREATE TABLE tries AS
    SELECT row_number() OVER (ORDER BY random())::int AS id, *, NULL::bool AS fits, NULL::bool AS passed
      FROM (SELECT b.*, t AS at, 30 + (random() * 30)::int AS amount
              FROM (SELECT *, row_number() OVER (PARTITION BY kind, card ORDER BY upper(period) - lower(period) IN ('1 day', '7 days'), random()) AS n
                      FROM (SELECT * FROM bounds ORDER BY 1, 2, 3) b) b,
                   unnest(ARRAY[lower(period), lower(period) + (upper(period) - lower(period)) / 3, upper(period) - interval '1 microsecond']) t
             WHERE n <= 4 ORDER BY kind, card, t) x;
DO $$
DECLARE
    t tries;
BEGIN
    FOR t IN SELECT * FROM tries ORDER BY id LOOP
        t.fits := t.amount + COALESCE(sum(p.amount), 0) <= 100 FROM lp_pay p WHERE (p.kind, p.card) = (t.kind, t.card) AND p.at <@ t.period;
        t.passed := passes(format('INSERT INTO lp_pay VALUES (%s, %L, %s, %s, %L)', t.id, t.kind, t.card, t.amount, t.at));
        UPDATE tries SET fits = t.fits, passed = t.passed WHERE id = t.id;
    END LOOP;
END $$;
SELECT count(*) FILTER (WHERE passed) > 400, count(*) FILTER (WHERE NOT passed) > 100 FROM tries;
SELECT * FROM tries WHERE fits <> passed;
CREATE TABLE totals AS
    SELECT b.kind, b.card, b.period, sum(p.amount) AS total
      FROM bounds b JOIN lp_pay p ON (p.kind, p.card) = (b.kind, b.card) AND p.at <@ b.period GROUP BY 1, 2, 3;

-- claim: each period that has reached the share has one alert, which is about no payment
SELECT drain();
CREATE VIEW warnings AS SELECT * FROM alerts WHERE stream = 'lp_pay' AND lead_rule LIKE '%:warning';
SELECT count(*) > 100, count(*) = (SELECT count(*) FROM totals WHERE total >= 80), count(event_key) FROM warnings;
SELECT * FROM totals t
 WHERE (total >= 80)::int <> (SELECT count(*) FROM warnings w WHERE w.entity = format('kind=%s, card=%s', t.kind, t.card) AND w.event_time <@ t.period);
SELECT count(*) FROM alerts WHERE stream = 'lp_pay' AND lead_rule NOT LIKE '%:warning';

-- claim: limit_status() has the period's total, and frees room when a period with less begins
SELECT t.*, s.* FROM totals t, limit_status('lp_pay', kind, jsonb_build_object('kind', kind, 'card', card, 'at', upper(period) - interval '1 microsecond')) s
 WHERE (s.used, s."left", s.frees_at) IS DISTINCT FROM (total, 100 - total, (
           SELECT min(upper(u.period)) FROM totals u
            WHERE (u.kind, u.card) = (t.kind, t.card) AND u.period >= t.period AND NOT EXISTS (
                SELECT FROM totals v WHERE (v.kind, v.card, lower(v.period)) = (t.kind, t.card, upper(u.period)) AND v.total >= t.total)));

-- claim: check_limits() and backtests find the rows that exceed a lower maximum
SELECT count(*) FROM check_limits('lp_pay');
SELECT count(alter_limit('lp_pay', kind, maximum => 70)) FROM kinds;
SELECT count(*) > 100, count(*) FILTER (WHERE c.used IS DISTINCT FROM r.used)
  FROM check_limits('lp_pay') c FULL JOIN (SELECT * FROM running WHERE used > 70) r ON r.id::text = c.event_key;
SET client_min_messages = error;
SELECT count(*), count(*) FILTER (WHERE b.fired <> (SELECT count(*) FROM running r WHERE r.kind = b.rule AND r.used > 70))
  FROM backtest('lp_pay', '2015-01-01') b JOIN kinds k ON k.kind = b.rule;
SET client_min_messages = warning;

-- claim: without a zone or anchor, no money passes
INSERT INTO lp_pay VALUES (-1, 'month_billed', 6, 1);
SELECT card, passes(format('INSERT INTO lp_pay VALUES (%s, ''month_billed'', %s, 1)', -card, card)),
       limit_left('lp_pay', 'month_billed', jsonb_build_object('kind', 'month_billed', 'card', card))
  FROM generate_series(5, 10) card;

-- claim: an UPDATE is checked in the customer's own period
INSERT INTO holders VALUES (11, 'Asia/Tokyo', date_trunc('minute', now()) - interval '2 hours');
INSERT INTO lp_pay VALUES (-20, 'week_billed', 11, 70, now() - interval '3 hours'), (-21, 'week_billed', 11, 60, now() - interval '1 hour');
SELECT passes('UPDATE lp_pay SET amount = 71 WHERE id = -21'), passes('UPDATE lp_pay SET amount = 70 WHERE id = -21'),
       passes('UPDATE lp_pay SET at = now() WHERE id = -20');

-- claim: a row of any age raises the warning if it takes a later payment, which was scored without it, to the share
INSERT INTO holders VALUES (12, 'UTC', '2020-01-01 00:00');
INSERT INTO lp_pay VALUES (-30, 'month_billed', 12, 50, '2021-05-20');
SELECT drain();
INSERT INTO lp_pay VALUES (-31, 'month_billed', 12, 10, '2021-05-03');
SELECT drain();
SELECT reason FROM warnings WHERE entity = 'kind=month_billed, card=12';
SELECT unwatch('lp_pay');

-- claim: ever never frees room; payment caps each row by itself
CREATE TABLE lp_once (id int PRIMARY KEY, card int, amount int, decision text, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON lp_once (card, at);
SELECT FROM watch('lp_once', 'at', name => 'lp_once');
SELECT create_limit('lp_once', 'single', 'card', 'amount', maximum => 100, since => 'payment');
CREATE ROLE regress_periods_app;
GRANT USAGE ON SCHEMA periods TO regress_periods_app;
GRANT ALL ON lp_once TO regress_periods_app;
SET ROLE regress_periods_app;
INSERT INTO lp_once VALUES (1, 1, 100, NULL, '1970-01-01'), (2, 1, 100, NULL, '1970-01-01');
RESET ROLE;
INSERT INTO lp_once VALUES (3, 1, 101);
UPDATE lp_once SET amount = 101 WHERE id = 1;
SELECT * FROM limit_status('lp_once', 'single', '{"card": 1}');
SELECT create_limit('lp_once', 'lifetime', 'card', 'amount', maximum => 250, since => 'ever');
INSERT INTO lp_once VALUES (3, 1, 51);
INSERT INTO lp_once VALUES (3, 1, 50);
INSERT INTO lp_once VALUES (4, 1, 1, NULL, '1900-01-01');
SELECT * FROM limit_status('lp_once', 'lifetime', '{"card": 1}');
SELECT count(*) FROM check_limits('lp_once');
SELECT alter_limit('lp_once', 'single', maximum => 99), alter_limit('lp_once', 'lifetime', maximum => 249);
SELECT name, event_key, used FROM check_limits('lp_once');
SELECT rule, fired FROM backtest('lp_once', '1960-01-01') WHERE rule IN ('single', 'lifetime') ORDER BY 1;
SELECT rule, fired FROM backtest('lp_once', now() - interval '1 hour') WHERE rule = 'lifetime';

-- claim: an application may date a payment back only within the customer's own period
SELECT drop_limit('lp_once', 'lifetime'), create_reference('lp_once', 'holder', 'holders', 'holder.card = event.card');
SELECT alter_limit('lp_once', 'single', since => 'week', zone => 'holder.tz', anchor => 'holder.signed_up_at');
SET ROLE regress_periods_app;
INSERT INTO lp_once VALUES (5, 11, 1, NULL, now() - interval '1 hour');
INSERT INTO lp_once VALUES (6, 11, 1, NULL, now() - interval '3 hours');
RESET ROLE;

-- claim: zone and anchor follow a renamed column
ALTER TABLE holders RENAME tz TO time_zone;
SELECT zone, limit_left('lp_once', 'single', '{"card": 11}') FROM limits WHERE stream = 'lp_once';

-- claim: a warning changes no decision, obeys overrides, and comes once, also after a refund or when it is resolved
SELECT drop_limit('lp_once', 'single'), alter_screen('lp_once', decision_column => 'decision', on_deny => 'mark');
SELECT create_limit('lp_once', 'yearly', 'card', 'amount', maximum => 100, since => 'year', anchor => '2001-07-01', refunds => true, warn_at => 0.8);
SELECT override_limit('lp_once', 'yearly', '{"card": 21}', 200, note => 'a good customer');
CREATE VIEW near AS SELECT entity, severity, reasons -> 0 ->> 'text' FROM alerts WHERE stream = 'lp_once' AND lead_rule = 'yearly:warning' ORDER BY 1;
INSERT INTO lp_once VALUES (20, 20, 80), (21, 21, 159), (22, 22, 101), (23, 23, 10) RETURNING decision;
SELECT drain();
SELECT * FROM near;
SELECT count(resolve(alert_id, 'false_positive')) FROM alerts WHERE lead_rule = 'yearly:warning';
INSERT INTO lp_once VALUES (24, 20, -50), (25, 20, 60), (26, 21, 1) RETURNING decision;
UPDATE lp_once SET amount = 90 WHERE id = 23;
SELECT drain();
SELECT * FROM near;
SELECT drop_rule('lp_once', 'yearly');
SELECT drop_rule('lp_once', 'yearly:warning');
SELECT drop_limit('lp_once', 'yearly');
SELECT count(*) FROM rules WHERE stream = 'lp_once';

-- claim: mistakes are refused
SELECT create_limit('lp_once', 'x', 'card', 'amount', '1 day', 1, zone => 'Europe/Berlin');
SELECT create_limit('lp_once', 'x', 'card', 'amount', maximum => 1, since => 'ever', anchor => 'at');
SELECT create_limit('lp_once', 'x', 'card', 'amount', maximum => 1, since => 'day in UTC', zone => 'Europe/Berlin');
SELECT create_limit('lp_once', 'x', 'card', 'amount', maximum => 1, since => 'day', zone => 'Europe/Berlim');
SELECT create_limit('lp_once', 'x', 'card', 'amount', maximum => 1, since => 'day', zone => '''CET''');
SELECT create_limit('lp_once', 'x', 'card', 'amount', maximum => 1, since => 'day', anchor => 'card');
SELECT create_limit('lp_once', 'x', 'card', 'amount', '2 days', 1, since => 'day', zone => 'holder.time_zone');
SELECT create_limit('lp_once', 'x', 'card', maximum => 1, since => 'payment');
SELECT create_limit('lp_once', 'x', 'card', maximum => 1, since => 'day', warn_at => 80);
SELECT unwatch('lp_once');

-- claim: a date is the customer's own, so the first of a month is in that month in any zone
CREATE TABLE lp_days (id serial PRIMARY KEY, card int, amount int, day date);
CREATE INDEX ON lp_days (card, day);
SELECT FROM watch('lp_days', 'day', name => 'lp_days'), create_reference('lp_days', 'holder', 'holders', 'holder.card = event.card');
SELECT create_limit('lp_days', 'x', 'card', maximum => 1, since => 'hour');
SELECT create_limit('lp_days', 'monthly', 'card', maximum => 1, since => 'month in America/New_York', filter => 'card = 2'),
       create_limit('lp_days', 'billed', 'card', maximum => 1, since => 'month', zone => 'holder.time_zone', anchor => 'holder.signed_up_at',
                    filter => 'card = 5');
SELECT card, array_agg(day ORDER BY day) FILTER (WHERE passed)
  FROM (SELECT card, day::date, passes(format('INSERT INTO lp_days VALUES (DEFAULT, %s, 1, %L)', card, day::date)) AS passed
          FROM unnest('{2,5}'::int[]) card, generate_series(timestamp '2024-01-30', '2024-05-01', '1 day') day) t
 GROUP BY card ORDER BY card;
SELECT frees_at AT TIME ZONE 'America/New_York' FROM limit_status('lp_days', 'monthly', '{"card": 2, "day": "2024-05-01"}');
SELECT frees_at AT TIME ZONE 'America/Santiago' FROM limit_status('lp_days', 'billed', '{"card": 5, "day": "2024-04-30"}');
SELECT count(*) FROM check_limits('lp_days');
SET client_min_messages = error;
SELECT sum(fired) FROM backtest('lp_days', '2020-01-01');
SELECT unwatch('lp_days');

-- claim: with a life cycle, a draft counts and warns once it is released; a column named like a period stays a condition
CREATE TABLE lp_life (id int PRIMARY KEY, card int, amount int, status text, payment bool, at timestamptz);
CREATE INDEX ON lp_life (card, at);
SELECT FROM watch('lp_life', 'at', name => 'lp_life'), create_reference('lp_life', 'holder', 'holders', 'holder.card = event.card');
SELECT create_limit('lp_life', 'weekly', 'card', 'amount', maximum => 100, since => 'week', anchor => 'holder.signed_up_at', warn_at => 0.8),
       create_limit('lp_life', 'in_a_row', 'card', 'amount', '1 day', 1000, since => 'payment');
SELECT FROM set_lifecycle('lp_life', draft => $$status = 'draft'$$, void => $$status = 'void'$$);
INSERT INTO lp_life VALUES (1, 11, 90, 'draft'), (2, 11, 20, 'draft');
SELECT drain();
SELECT count(*) FROM alerts WHERE stream = 'lp_life';
SELECT passes('UPDATE lp_life SET status = ''open'' WHERE id = 1'), passes('UPDATE lp_life SET status = ''open'' WHERE id = 2');
SELECT drain();
SELECT lead_rule FROM alerts WHERE stream = 'lp_life';
SELECT count(*), limit_left('lp_life', 'in_a_row', '{"card": 11}') FROM check_limits('lp_life');
SELECT unwatch('lp_life');

-- claim: refunds cannot exceed their payment
CREATE TABLE lp_back (id int PRIMARY KEY, refund_of int, amount int, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON lp_back (refund_of, at);
SELECT FROM watch('lp_back', 'at', name => 'lp_back'), create_reference('lp_back', 'original', 'lp_back', 'original.id = event.refund_of');
SELECT create_limit('lp_back', 'refunded', entity => 'refund_of', amount => '-amount', since => 'ever', maximum => 'original.amount',
                    filter => 'amount < 0');
INSERT INTO lp_back VALUES (1, NULL, 100, '2001-01-01'), (2, NULL, 100, now());
SELECT r.*, passes(format('INSERT INTO lp_back VALUES (%s, %L, %s)', id, refund_of, amount))
  FROM (VALUES (3, 1, -60), (4, 1, -41), (5, 1, -40), (6, 1, -1), (7, 2, -100), (8, 99, -1), (9, NULL, -1), (10, 3, -1)) r (id, refund_of, amount);
SELECT count(*) FROM check_limits('lp_back');
SELECT unwatch('lp_back');

DROP SCHEMA periods CASCADE;
DROP ROLE regress_periods_app;
