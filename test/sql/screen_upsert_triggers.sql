--
-- The update of an upsert is screened once, whichever further screens the table has
--
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE TABLE ut_pay (id int PRIMARY KEY, card int, amount int, booked bool, decision text,
    at timestamptz DEFAULT '2026-01-10Z') PARTITION BY RANGE (id);
CREATE TABLE ut_pay_rest PARTITION OF ut_pay DEFAULT;
CREATE INDEX ON ut_pay (card, at);
SELECT risk_alert.watch('ut_pay', 'at') \gset x_
SELECT risk_alert.create_feature('ut_pay', 'spent', 'card', 'sum(amount)', '1 day', filter => 'booked') \gset x_
SELECT risk_alert.create_rule('ut_pay', 'limit', 'spent > 1000', 100) \gset x_
SELECT risk_alert.add_screen('ut_pay', NULL, 'decision', 'error', 'serial', entities => '{card}') \gset x_
INSERT INTO ut_pay VALUES (1, 1, 700, true), (2, 1, 400, false), (3, 2, 10, true), (4, 3, 10, true);

-- Runs an upsert of two rows that fit, and one that does not, and rolls both back
CREATE FUNCTION ut_try(OUT screened bigint, OUT refused bool) LANGUAGE plpgsql AS $$
DECLARE
    before bigint := s.screened FROM risk_alert.stat_screen s WHERE stream = 'ut_pay';
BEGIN
    INSERT INTO ut_pay VALUES (3), (4) ON CONFLICT (id) DO UPDATE SET amount = ut_pay.amount + 1;
    screened := s.screened - before FROM risk_alert.stat_screen s WHERE stream = 'ut_pay';
    INSERT INTO ut_pay VALUES (2) ON CONFLICT (id) DO UPDATE SET booked = true;
    RAISE check_violation;
EXCEPTION WHEN SQLSTATE 'RA001' OR check_violation THEN
    refused := SQLSTATE = 'RA001';
END $$;
\set screen 'EXECUTE FUNCTION risk_alert.screen('''', ''decision'', ''on_deny=error'', ''concurrency=serial'', ''entity=card'')'

-- claim: beside a trigger with a condition, which fires before or after that of add_screen()
CREATE TRIGGER a BEFORE UPDATE ON ut_pay FOR EACH ROW WHEN (NEW.amount > OLD.amount) :screen;
SELECT * FROM ut_try();
ALTER TRIGGER a ON ut_pay RENAME TO z;
SELECT * FROM ut_try();

-- claim: with a column list, or with neither
CREATE OR REPLACE TRIGGER z BEFORE UPDATE OF amount ON ut_pay FOR EACH ROW :screen;
SELECT * FROM ut_try();
CREATE OR REPLACE TRIGGER z BEFORE UPDATE ON ut_pay FOR EACH ROW :screen;
SELECT * FROM ut_try();

-- claim: beside one that fires only on replicas
ALTER TABLE ut_pay_rest ENABLE REPLICA TRIGGER z;
SELECT * FROM ut_try();
DROP TRIGGER z ON ut_pay;

-- claim: one that only marks rows does not lift the limit; if it fires first, both score the row
CREATE TRIGGER z BEFORE UPDATE ON ut_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'concurrency=committed');
SELECT * FROM ut_try();
ALTER TRIGGER z ON ut_pay RENAME TO a;
SELECT * FROM ut_try();
DROP TRIGGER a ON ut_pay;

-- claim: a row that changes between two screens is scored again; the error names the table, not the partition
CREATE FUNCTION ut_fee() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.amount := NEW.amount + 500; RETURN NEW; END';
CREATE TRIGGER y BEFORE UPDATE ON ut_pay FOR EACH ROW EXECUTE FUNCTION ut_fee();
CREATE TRIGGER z BEFORE UPDATE ON ut_pay FOR EACH ROW :screen;
INSERT INTO ut_pay VALUES (3) ON CONFLICT (id) DO UPDATE SET amount = 501;

SELECT risk_alert.drain() \gset x_
SELECT risk_alert.unwatch('ut_pay') \gset x_
DELETE FROM risk_alert.refused_event WHERE stream = 'ut_pay';
DROP TABLE ut_pay;
DROP FUNCTION ut_try, ut_fee;
