---
--- What a statement has done so far counts, whichever way it did it
---
SET client_min_messages = warning;
CREATE TABLE ss_pay (id int PRIMARY KEY, ref int UNIQUE, card int, amount int, at timestamptz DEFAULT clock_timestamp(), n int, total int, wrong int);
CREATE INDEX ON ss_pay (card, at);
SELECT risk_alert.watch('ss_pay', event_time => 'at');
SELECT risk_alert.create_feature('ss_pay', 'f_n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_feature('ss_pay', 'f_total', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
SELECT risk_alert.create_rule('ss_pay', 'wrong', 'f_n <> n OR f_total <> total', points => 1);

-- each row brings along what its features must be
CREATE FUNCTION ss_count() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    SELECT count(*) + 1, coalesce(sum(amount), 0) + NEW.amount INTO NEW.n, NEW.total FROM ss_pay WHERE card = NEW.card;
    RETURN NEW;
END
$$;
CREATE TRIGGER count BEFORE INSERT ON ss_pay FOR EACH ROW EXECUTE FUNCTION ss_count();
SELECT risk_alert.add_screen('ss_pay', 'wrong', concurrency => 'committed', updates => false);
-- so that the worker has the card's window
CREATE PROCEDURE ss_begin() LANGUAGE plpgsql AS $$
BEGIN
    TRUNCATE ss_pay;
    COMMIT;
    FOR i IN 1 .. 4 LOOP
        INSERT INTO ss_pay (id, ref, card, amount) VALUES (i, i, 1, 10 * i);
        COMMIT;
        PERFORM risk_alert.drain();
    END LOOP;
END
$$;
CREATE VIEW ss_result AS SELECT count(*) AS rows, count(*) FILTER (WHERE wrong <> 0 OR wrong IS NULL) AS wrong FROM ss_pay;

-- claim: rows that ON CONFLICT has updated
CALL ss_begin();
INSERT INTO ss_pay (id, card, amount) VALUES (1, 1, 1000), (5, 1, 1), (2, 1, 2000), (6, 1, 1)
ON CONFLICT (id) DO UPDATE SET amount = excluded.amount, at = excluded.at, n = excluded.n - 1, total = excluded.total - ss_pay.amount;
SELECT * FROM ss_result;
CALL ss_begin();
INSERT INTO ss_pay (id, ref, card, amount) VALUES (5, 1, 1, 1000), (6, 6, 1, 1)
ON CONFLICT (ref) DO UPDATE SET amount = excluded.amount, at = excluded.at, n = excluded.n - 1, total = excluded.total - ss_pay.amount;
SELECT * FROM ss_result;

-- claim: rows that WITH has deleted or updated
CALL ss_begin();
WITH old AS (DELETE FROM ss_pay WHERE id < 3 RETURNING *) INSERT INTO ss_pay (id, card, amount) SELECT id + 10, card, amount + 1 FROM old;
SELECT * FROM ss_result;
CALL ss_begin();
WITH old AS (UPDATE ss_pay SET amount = 0 WHERE id < 3 RETURNING *) INSERT INTO ss_pay (id, card, amount) SELECT id + 10, card, amount + 1 FROM old;
SELECT * FROM ss_result;

-- claim: rows that MERGE has updated or deleted
CALL ss_begin();
MERGE INTO ss_pay USING (VALUES (1, 1000), (2, NULL), (5, 50), (6, 60)) AS new (id, amount) ON ss_pay.id = new.id
WHEN MATCHED AND new.amount IS NULL THEN DELETE
WHEN MATCHED THEN UPDATE SET amount = new.amount
WHEN NOT MATCHED THEN INSERT (id, card, amount) VALUES (new.id, 1, new.amount);
SELECT * FROM ss_result;

-- claim: rows that an UPDATE has changed when its triggers insert others
CALL ss_begin();
CREATE FUNCTION ss_correct() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO ss_pay (id, card, amount) VALUES (NEW.id + 10, NEW.card, 1), (NEW.id + 20, NEW.card, 1);
    RETURN NEW;
END
$$;
CREATE TRIGGER correct BEFORE UPDATE ON ss_pay FOR EACH ROW EXECUTE FUNCTION ss_correct();
UPDATE ss_pay SET amount = amount + 100;
SELECT * FROM ss_result;
DROP TRIGGER correct ON ss_pay;
CALL ss_begin();
CREATE TRIGGER correct AFTER UPDATE ON ss_pay FOR EACH ROW EXECUTE FUNCTION ss_correct();
UPDATE ss_pay SET amount = amount + 100;
SELECT * FROM ss_result;
DROP TRIGGER correct ON ss_pay;

-- claim: rows whose own triggers insert others
CALL ss_begin();
CREATE TRIGGER split BEFORE INSERT ON ss_pay FOR EACH ROW WHEN (pg_trigger_depth() = 0) EXECUTE FUNCTION ss_correct();
INSERT INTO ss_pay (id, card, amount) VALUES (5, 1, 50), (6, 1, 60), (7, 1, 70);
SELECT * FROM ss_result;
DROP TRIGGER split ON ss_pay;

-- claim: rows that a later trigger gives to another card, or another key
CALL ss_begin();
CREATE FUNCTION ss_change() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.card := 1;
    NEW.id := NEW.id + 100;
    RETURN NEW;
END
$$;
CREATE TRIGGER then_change BEFORE INSERT ON ss_pay FOR EACH ROW WHEN (NEW.id < 8) EXECUTE FUNCTION ss_change();
INSERT INTO ss_pay (id, card, amount) VALUES (5, 2, 50), (6, 2, 60), (8, 1, 80), (9, 1, 90);
SELECT * FROM ss_result;
DROP TRIGGER then_change ON ss_pay;

-- claim: rows that the trigger's condition lets pass
CALL ss_begin();
SELECT risk_alert.drop_screen('ss_pay');
CREATE TRIGGER screen BEFORE INSERT ON ss_pay FOR EACH ROW WHEN (NEW.amount >= 10) EXECUTE FUNCTION risk_alert.screen('wrong', '', 'concurrency=committed');
INSERT INTO ss_pay (id, card, amount, wrong) VALUES (5, 1, 5, 0), (6, 1, 60, 0), (7, 1, 7, 0), (8, 1, 80, 0);
SELECT * FROM ss_result;
CALL ss_begin();
COPY ss_pay (id, card, amount, wrong) FROM stdin;
5	1	5	0
6	1	60	0
7	1	7	0
8	1	80	0
\.
SELECT * FROM ss_result;
DROP TRIGGER screen ON ss_pay;
CREATE TRIGGER screen BEFORE INSERT ON ss_pay FOR EACH ROW WHEN (NEW.amount <> 5) EXECUTE FUNCTION risk_alert.screen('wrong', '', 'concurrency=committed');
CREATE TRIGGER correct AFTER INSERT ON ss_pay FOR EACH ROW WHEN (NEW.amount = 5) EXECUTE FUNCTION ss_correct();
CALL ss_begin();
INSERT INTO ss_pay (id, card, amount, wrong) VALUES (5, 1, 5, 0), (6, 1, 5, 0);
SELECT * FROM ss_result;
SELECT risk_alert.unwatch('ss_pay');
DROP TABLE ss_pay CASCADE;
DROP PROCEDURE ss_begin;
DROP FUNCTION ss_count, ss_correct, ss_change;

-- claim: a row that is moved to another partition has left the one it was in
CREATE TABLE ss_part (id int, part int, card int, at timestamptz DEFAULT now(), n int, PRIMARY KEY (id, part)) PARTITION BY LIST (part);
CREATE TABLE ss_part_1 PARTITION OF ss_part FOR VALUES IN (1);
CREATE TABLE ss_part_2 PARTITION OF ss_part FOR VALUES IN (2);
CREATE INDEX ON ss_part (card, at);
SELECT risk_alert.watch('ss_part', event_time => 'at');
SELECT risk_alert.create_feature('ss_part', 'f_n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT count(risk_alert.create_rule('ss_part', 'from_' || i, 'f_n >= ' || i, points => 1)) FROM generate_series(1, 9) i;
SELECT risk_alert.add_screen('ss_part', 'n', concurrency => 'committed', updates => false);
INSERT INTO ss_part VALUES (1, 1, 1);
SELECT risk_alert.drain();
INSERT INTO ss_part VALUES (2, 1, 1);
SELECT risk_alert.drain();
INSERT INTO ss_part VALUES (3, 1, 1);
UPDATE ss_part SET part = 2 WHERE id = 3 RETURNING n;
SELECT risk_alert.unwatch('ss_part');
DROP TABLE ss_part;
RESET client_min_messages;
