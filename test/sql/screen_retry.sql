--
-- The retry of a stored row is neither a refusal nor an attempt
--
SET timezone = 'UTC';
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE TABLE rt_pay (id serial PRIMARY KEY, request text UNIQUE, card int DEFAULT 1, amount int DEFAULT 600,
    at timestamptz DEFAULT '2026-01-10', tries int DEFAULT 1 CHECK (tries > 0), decision text, mail text, voucher text, code text,
    short_code text GENERATED ALWAYS AS (left(code, 2)) STORED UNIQUE);
CREATE UNIQUE INDEX rt_mail ON rt_pay (lower(mail));
CREATE UNIQUE INDEX rt_voucher ON rt_pay (voucher) WHERE amount > 500 AND decision <> 'deny';
CREATE INDEX ON rt_pay (card, at);
SELECT risk_alert.watch('rt_pay', event_time => 'at') \gset x_
SELECT risk_alert.create_feature('rt_pay', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day') \gset x_
SELECT risk_alert.create_rule('rt_pay', 'limit', 'spent > 1000', points => 100) \gset x_
INSERT INTO rt_pay (request, mail, voucher, code) VALUES ('r1', 'a@example.com', 'v1', 'ab1');

-- What a statement does: its SQLSTATE or its number of rows, and the table afterwards.  It is rolled back.
CREATE FUNCTION rt_try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    n int;
    result text;
    name text;
BEGIN
    EXECUTE 'INSERT INTO rt_pay ' || statement;
    GET DIAGNOSTICS n = ROW_COUNT;
    SELECT format('%s rows: %s', n, string_agg(concat_ws(' ', request, amount, tries, decision), ', ' ORDER BY id)) INTO result FROM rt_pay;
    RAISE SQLSTATE 'UNDO0';
EXCEPTION
    WHEN SQLSTATE 'UNDO0' THEN
        RETURN result;
    WHEN OTHERS THEN
        GET STACKED DIAGNOSTICS name = CONSTRAINT_NAME;
        RETURN rtrim(SQLSTATE || ' ' || name);
END $$;
UPDATE rt_pay SET decision = 'approve';
ALTER TABLE rt_pay ALTER decision SET DEFAULT 'approve';

-- The answers without a screen are the oracle
CREATE TABLE rt_retries AS SELECT statement, rt_try(statement) AS unscreened FROM (VALUES
    ($$(request) VALUES ('r1')$$),
    ($$(request) VALUES ('r1') ON CONFLICT DO NOTHING$$),
    ($$(request) VALUES ('r1') ON CONFLICT (request) DO NOTHING$$),
    ($$(request) VALUES ('r1') ON CONFLICT (id) DO NOTHING$$),
    ($$(id, at) VALUES (1, '2026-01-10 01:00') ON CONFLICT (id) DO NOTHING$$),
    ($$(mail) VALUES ('A@example.com')$$),
    ($$(mail) VALUES ('A@example.com') ON CONFLICT (lower(mail)) DO NOTHING$$),
    ($$(voucher) VALUES ('v1')$$),
    ($$(code) VALUES ('ab2')$$),
    ($$(request, card) VALUES ('r2', 2), ('r2', 2), ('r1', 1) ON CONFLICT DO NOTHING$$),
    ($$(request) VALUES ('r1') ON CONFLICT (request) DO UPDATE SET tries = rt_pay.tries + 1$$),
    ($$(request) VALUES ('r1') ON CONFLICT (request) DO UPDATE SET amount = excluded.amount, decision = excluded.decision$$),
    ($$(request, at) VALUES ('r1', '2026-01-10 01:00') ON CONFLICT (request) DO UPDATE SET at = excluded.at, decision = excluded.decision$$),
    ($$(request, amount) VALUES ('r1', 900) ON CONFLICT (request) DO UPDATE SET amount = excluded.amount$$),
    ($$(request) VALUES ('r1') ON CONFLICT (request) DO UPDATE SET amount = 5000 WHERE rt_pay.tries > 1$$),
    ($$(request, card) VALUES ('r2', 2), ('r2', 2) ON CONFLICT (request) DO UPDATE SET tries = 2$$)) v (statement);
SELECT unscreened FROM rt_retries;

-- claim: in all modes a retry ends as it does without a screen, and nothing is denied or recorded
CREATE FUNCTION rt_differences(on_deny text, concurrency text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    PERFORM risk_alert.add_screen('rt_pay', NULL, 'decision', on_deny, concurrency);
    SELECT string_agg(statement, E'\n') INTO result FROM rt_retries WHERE rt_try(statement) <> unscreened;
    PERFORM risk_alert.drop_screen('rt_pay');
    RETURN result;
END $$;
SELECT d, c, rt_differences(d, c) FROM unnest('{mark,skip,error}'::text[]) d, unnest('{committed,pending,serial}'::text[]) c;
SELECT risk_alert.add_screen('rt_pay', NULL, 'decision', 'error', 'serial') \gset x_
SELECT risk_alert.drain();
SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'rt_pay';
SELECT skipped, refused FROM risk_alert.stat_screen WHERE stream = 'rt_pay';

-- claim: a duplicate that DO NOTHING leaves out must still meet the table's constraints
SELECT rt_try($$(request, tries) VALUES ('r1', 0) ON CONFLICT DO NOTHING$$);

-- claim: the error of a duplicate names the key, for COPY too
\set VERBOSITY default
INSERT INTO rt_pay (mail) VALUES ('A@example.com');
\set VERBOSITY terse
COPY rt_pay (request) FROM stdin;
r1
\.

-- claim: what adds money is still refused: new keys, NULLs, rows outside a partial index, upserts
SELECT rt_try(statement), statement FROM (VALUES
    ($$(request) VALUES ('r2') ON CONFLICT DO NOTHING$$),
    ($$(request) VALUES (NULL) ON CONFLICT DO NOTHING$$),
    ($$(voucher, amount) VALUES ('v1', 450) ON CONFLICT DO NOTHING$$),
    ($$(request) VALUES ('r2') ON CONFLICT (request) DO UPDATE SET tries = 2$$),
    ($$(request, amount) VALUES ('r1', 5000) ON CONFLICT (request) DO UPDATE SET amount = excluded.amount$$),
    ($$(request) VALUES ('r1') ON CONFLICT (request) DO UPDATE SET amount = rt_pay.amount + excluded.amount$$),
    ($$(request) VALUES ('r1') ON CONFLICT (request) DO UPDATE SET amount = 5000 + random()$$)) v (statement);

-- claim: a trigger for UPDATE screens the update of an upsert, also if the proposed row is approved
CREATE TRIGGER screen_update BEFORE UPDATE ON rt_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_deny=error');
SELECT amount, rt_try($$(request, amount) VALUES ('r1', 1) ON CONFLICT (request) DO UPDATE SET amount = $$ || amount)
FROM (VALUES (900), (5000)) v (amount);
DROP TRIGGER screen_update ON rt_pay;

-- claim: a later trigger does not disturb retries
CREATE FUNCTION rt_later() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.request := NEW.request || TG_ARGV[0];
    RETURN NEW;
END $$;
CREATE TRIGGER z_later BEFORE INSERT ON rt_pay FOR EACH ROW EXECUTE FUNCTION rt_later('');
SELECT statement FROM rt_retries WHERE rt_try(statement) <> unscreened;
SELECT rt_try($$(request, card) VALUES ('r2', 2), ('r1', 1), ('r3', 3) ON CONFLICT (request) DO UPDATE SET tries = 2$$);

-- claim: nor can it make a new payment of a denied duplicate
CREATE OR REPLACE TRIGGER z_later BEFORE INSERT ON rt_pay FOR EACH ROW EXECUTE FUNCTION rt_later('-2');
SELECT rt_try($$(request) VALUES ('r1') $$ || clause), clause
FROM (VALUES (''), ('ON CONFLICT DO NOTHING'), ('ON CONFLICT (request) DO UPDATE SET tries = 2')) v (clause);
DROP TRIGGER z_later ON rt_pay;

-- claim: a role that a policy forbids to insert the row does not learn that its key exists
CREATE ROLE regress_rt_shop;
GRANT INSERT, SELECT ON rt_pay TO regress_rt_shop;
GRANT USAGE ON SEQUENCE rt_pay_id_seq TO regress_rt_shop;
ALTER TABLE rt_pay ENABLE ROW LEVEL SECURITY;
CREATE POLICY own ON rt_pay USING (card = 2);
SET ROLE regress_rt_shop;
INSERT INTO rt_pay (request) VALUES ('r1');
INSERT INTO rt_pay (request) VALUES ('r2');
\set VERBOSITY default
INSERT INTO rt_pay (request, card, amount) VALUES ('r1', 2, 5000);
\set VERBOSITY terse
RESET ROLE;

-- claim: nor does its DO UPDATE get to see the stored row
GRANT UPDATE ON rt_pay TO regress_rt_shop;
SET ROLE regress_rt_shop;
INSERT INTO rt_pay (request) VALUES ('r1') ON CONFLICT (request) DO UPDATE SET amount = 1 WHERE rt_pay.mail::int = 0;
RESET ROLE;

-- claim: in a partitioned table the partition's indexes decide, whatever the order of its columns
CREATE TABLE rt_part (id serial, shop int, request text, amount int, at timestamptz DEFAULT now(), tries int DEFAULT 1,
    PRIMARY KEY (id, shop), UNIQUE NULLS NOT DISTINCT (shop, request)) PARTITION BY LIST (shop);
CREATE TABLE rt_part_1 (tries int, at timestamptz, amount int, request text, shop int NOT NULL, id int NOT NULL);
ALTER TABLE rt_part ATTACH PARTITION rt_part_1 FOR VALUES IN (1);
CREATE TABLE rt_part_2 PARTITION OF rt_part DEFAULT;
INSERT INTO rt_part (shop, request, amount) VALUES (1, 'r1', 600), (1, NULL, 600);
SELECT risk_alert.watch('rt_part', event_time => 'at') \gset x_
SELECT risk_alert.create_rule('rt_part', 'large', 'amount > 100', points => 100) \gset x_
SELECT risk_alert.add_screen('rt_part', on_deny => 'error') \gset x_
INSERT INTO rt_part (shop, request, amount) VALUES (1, 'r1', 600);
INSERT INTO rt_part (shop, request, amount) VALUES (1, 'r1', 600), (1, NULL, 600) ON CONFLICT (shop, request) DO NOTHING;
INSERT INTO rt_part (shop, request, amount) VALUES (1, 'r1', 600)
ON CONFLICT (shop, request) DO UPDATE SET tries = rt_part.tries + 1, amount = excluded.amount RETURNING id, tries;
INSERT INTO rt_part (shop, request, amount) VALUES (1, 'r1', 700) ON CONFLICT (shop, request) DO UPDATE SET amount = excluded.amount;
INSERT INTO rt_part (shop, request, amount) VALUES (2, 'r1', 600) ON CONFLICT (shop, request) DO NOTHING;

SELECT risk_alert.drain();
SELECT risk_alert.unwatch('rt_pay'), risk_alert.unwatch('rt_part') \gset x_
DROP TABLE rt_pay, rt_part, rt_retries;
DROP FUNCTION rt_try, rt_differences, rt_later;
DROP ROLE regress_rt_shop;
DELETE FROM risk_alert.refused_event WHERE stream IN ('rt_pay', 'rt_part');
DELETE FROM risk_alert.alert WHERE stream IN ('rt_pay', 'rt_part');
