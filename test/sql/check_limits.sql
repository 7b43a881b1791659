--
-- check_limits() agrees with a subquery for each row, and reads each row once
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA check_limits;
SET search_path = check_limits, risk_alert;
SET client_min_messages = error;
SET TimeZone = 'UTC';
SELECT FROM setseed(0.25);

CREATE TABLE ck_cards (id int PRIMARY KEY, owner text, tz text, joined timestamptz, cap numeric);
CREATE INDEX ON ck_cards (owner);
INSERT INTO ck_cards
SELECT i, NULLIF('o' || i % 3, 'o0'), (ARRAY['UTC', 'America/Havana', 'Asia/Kolkata', 'Europe/Berlin', 'Nowhere'])[i],
       timestamptz '2023-01-31 09:00' + i * interval '13 hours', NULLIF(i, 2) * 40 FROM generate_series(1, 5) i;

CREATE TABLE ck_pay (id int PRIMARY KEY, at timestamptz NOT NULL, card int, shop text, amount numeric, tz text, status text, reset bool);
CREATE INDEX ON ck_pay (card, at);
CREATE TABLE ck_days AS SELECT id, at::date, card, shop, amount, tz, status, reset FROM ck_pay;
CREATE TABLE ck_life AS TABLE ck_pay;
ALTER TABLE ck_days ADD PRIMARY KEY (id);
ALTER TABLE ck_life ADD PRIMARY KEY (id);
CREATE INDEX ON ck_days (card, at);
CREATE INDEX ON ck_life (card, at);
CREATE TABLE ck_streams AS SELECT unnest('{ck_pay,ck_days,ck_life}'::text[]) AS s;
SELECT FROM ck_streams, watch(s::regclass, 'at', name => s), create_reference(s, 'holder', 'ck_cards', 'holder.id = event.card');
SELECT FROM set_lifecycle('ck_life', paid => $$status = 'paid'$$, void => $$status = 'void'$$, draft => $$status = 'draft'$$);

CREATE TABLE ck_limits (name text, entity text, amount text, within interval, since text, zone text, anchor text, filter text, refunds bool);
INSERT INTO ck_limits VALUES
    ('rolling', 'card', 'amount', '2 days', NULL, NULL, NULL, NULL, false),
    ('counted', 'card, shop', NULL, '3 days', NULL, NULL, NULL, 'NOT reset', false),
    ('months', 'card', 'amount', '1 month', NULL, NULL, NULL, NULL, true),
    ('everybody', '', 'amount', '1 day', NULL, NULL, NULL, NULL, true),
    ('havana', 'card', 'amount', NULL, 'day', 'America/Havana', NULL, NULL, false),
    ('own_zone', 'card', 'amount', NULL, 'day', 'tz', NULL, NULL, true),
    ('billed', 'card', 'amount', NULL, 'month', 'holder.tz', 'holder.joined', NULL, false),
    ('lifetime', 'card, upper(shop)', 'amount', NULL, 'ever', NULL, NULL, NULL, true),
    ('restarted', 'card', 'amount', '4 days', 'reset', NULL, NULL, NULL, true),
    ('owners', 'holder.owner', 'amount * holder.cap / 100', '2 days', NULL, NULL, NULL, NULL, false),
    ('owners_restarted', 'holder.owner', NULL, '2 days', 'reset AND holder.cap > 50', NULL, NULL, NULL, false);
SELECT FROM ck_streams, ck_limits, create_limit(s, name, entity, amount, within, 0, since, filter, zone => zone, anchor => anchor, refunds => refunds);

-- Ties, ends of months, changes of the clocks, refunds, NULLs, and amounts that are not finite
SET session_replication_role = replica;
INSERT INTO ck_pay
SELECT i, timestamptz '2024-02-27' + floor(random() * 140) * interval '6 hours' + (random() < 0.3)::int * interval '25 minutes',
       NULLIF(floor(random() * 7), 0), NULLIF(chr(97 + (random() * 2)::int), 'c'),
       CASE WHEN i <= 3 THEN (ARRAY['NaN', 'Infinity', '-Infinity'])[i]::numeric WHEN random() < 0.97 THEN round((random() * 60 - 10)::numeric, i % 3) END,
       CASE WHEN random() < 0.5 THEN 'Asia/Tokyo' ELSE 'America/Havana' END,
       (ARRAY['paid', 'paid', 'open', 'void', 'draft'])[1 + floor(random() * 5)], NULLIF(random() < 0.2, i % 9 = 0 OR NULL)
  FROM generate_series(1, 300) i;
UPDATE ck_pay SET card = 1, status = 'paid', at = timestamptz '2024-03-28' - id * interval '20 hours' WHERE id <= 3;
INSERT INTO ck_days TABLE ck_pay;
INSERT INTO ck_life TABLE ck_pay;
RESET session_replication_role;
ANALYZE ck_cards, ck_pay, ck_days, ck_life;

-- With a maximum of 0, check_limits() shows nearly all sums.  Returns how many it shows, and how many of these differ.
CREATE FUNCTION compare(s text, of_limit text, OUT shown bigint, OUT wrong bigint) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('SELECT count(*), count(*) FILTER (WHERE c.used IS DISTINCT FROM COALESCE(f.used, 0))
                      FROM ck_found c JOIN (%s) f (id, used) ON f.id::text = c.event_key WHERE (c.s, c.name) = ($1, $2)',
                   feature_sql(s, of_limit)) INTO shown, wrong USING s, of_limit;
END $$;
CREATE TABLE ck_found AS SELECT * FROM ck_streams, check_limits(s);

-- claim: each sum is that of feature_sql()
SELECT name, sum(shown), sum(wrong) FROM ck_streams, ck_limits, compare(s, name) GROUP BY 1 ORDER BY 1;
SELECT DISTINCT used FROM ck_found WHERE abs(used) > 1e9 ORDER BY 1;

-- claim: a range of times returns its part of the rows
WITH part AS (SELECT * FROM ck_streams, check_limits(s, '2024-03-10 06:00', '2024-03-12')),
     whole AS (SELECT * FROM ck_found WHERE event_time >= '2024-03-10 06:00' AND event_time < '2024-03-12')
SELECT (SELECT count(*) FROM part), count(*) FROM ((TABLE part EXCEPT ALL TABLE whole) UNION ALL (TABLE whole EXCEPT ALL TABLE part)) d;

-- claim: a busy entity's rows are read once
CREATE TABLE ck_busy (id int PRIMARY KEY, at timestamptz NOT NULL, shop int, amount numeric);
INSERT INTO ck_busy SELECT i, timestamptz '2024-01-01' + i * interval '1 second', (i > 1990)::int, 10 FROM generate_series(1, 2000) i;
CREATE INDEX ON ck_busy (shop, at);
ANALYZE ck_busy;
SELECT FROM watch('ck_busy', 'at', name => 'ck_busy'), create_limit('ck_busy', 'daily', 'shop', 'amount', '1 day', 19000);
CREATE VIEW rows_read AS SELECT sum(pg_stat_get_xact_tuples_returned(oid)) AS n FROM pg_class WHERE relname ~ '^ck_busy';
BEGIN;
SELECT n AS before FROM rows_read \gset
SELECT count(*) FROM check_limits('ck_busy');
SELECT n - :before < 2100 FROM rows_read;
COMMIT;

-- claim: entities are compared by their type's equality, also if the type has no order
CREATE EXTENSION citext;
CREATE TABLE ck_types (id int PRIMARY KEY, at timestamptz NOT NULL, mail citext, x xid);
INSERT INTO ck_types VALUES (1, '2024-01-01 10:00', 'Ann', '5'), (2, '2024-01-01 11:00', 'ann', '5');
SELECT FROM watch('ck_types', 'at', name => 'ck_types'), unnest('{mail,x}'::text[]) e, create_limit('ck_types', 'by_' || e, e, NULL, '1 day', 1);
SELECT name, event_key, used FROM check_limits('ck_types', '2024-01-01 10:30');

-- claim: an amount is not computed for a row that the filter leaves out, nor a maximum for one before the range
CREATE TABLE ck_fails (id int PRIMARY KEY, at timestamptz NOT NULL, card int, amount numeric, n int);
INSERT INTO ck_fails VALUES (1, '2024-01-01 10:00', 1, 10, 0), (2, '2024-01-01 11:00', 1, 10, 1);
SELECT FROM watch('ck_fails', 'at', name => 'ck_fails');
SELECT FROM create_limit('ck_fails', 'shares', 'card', 'amount / n', '1 day', 5, filter => 'n <> 0');
SELECT name, event_key, round(used) FROM check_limits('ck_fails');
SELECT FROM create_limit('ck_fails', 'parts', 'card', 'amount', '1 day', '5 / n');
SELECT name, event_key, round(used) FROM check_limits('ck_fails', '2024-01-01 10:30') ORDER BY 1;

SELECT FROM unnest('{ck_pay,ck_days,ck_life,ck_busy,ck_types,ck_fails}'::text[]) s, unwatch(s);
DELETE FROM risk_alert.alert WHERE stream LIKE 'ck\_%';
DROP SCHEMA check_limits CASCADE;
