--
-- A screen does not refuse or lose stored rows that move
--
SET timezone = 'UTC';
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE TABLE sm_region (region text PRIMARY KEY);
INSERT INTO sm_region VALUES ('north'), ('south'), ('east');
CREATE TABLE sm_pay (id int, region text DEFAULT 'north' REFERENCES sm_region ON UPDATE CASCADE, card int, amount int,
    at timestamptz DEFAULT '2026-01-10', note text, decision text, PRIMARY KEY (id, region, at)) PARTITION BY RANGE (at);
CREATE TABLE sm_jan PARTITION OF sm_pay FOR VALUES FROM ('2026-01-01') TO ('2026-02-01') PARTITION BY LIST (region);
CREATE TABLE sm_jan_north PARTITION OF sm_jan FOR VALUES IN ('north');
CREATE TABLE sm_jan_other PARTITION OF sm_jan DEFAULT;
CREATE TABLE sm_rest (decision text, gone int, note text, at timestamptz NOT NULL, amount int, card int, region text NOT NULL, id int NOT NULL);
ALTER TABLE sm_rest DROP COLUMN gone;
ALTER TABLE sm_pay ATTACH PARTITION sm_rest DEFAULT;
CREATE INDEX ON sm_pay (card, at);
SELECT risk_alert.watch('sm_pay', event_time => 'at') \gset x_
SELECT risk_alert.create_list('sm_blocked') \gset x_
SELECT risk_alert.create_feature('sm_pay', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day') \gset x_
SELECT risk_alert.create_rule('sm_pay', 'blocked', $$in_list('sm_blocked', card)$$, points => 100) \gset x_
SELECT risk_alert.create_rule('sm_pay', 'limit', 'spent > 1000', points => 100) \gset x_
SELECT risk_alert.add_screen('sm_pay', decision_column => 'decision', on_deny => 'skip', concurrency => 'serial', updates => false) \gset x_
CREATE VIEW sm_rows AS SELECT id, tableoid::regclass AS stored_in, card, amount, decision FROM sm_pay ORDER BY id;
INSERT INTO sm_pay (id, card, amount) VALUES (1, 7, 10), (2, 7, 20), (3, 8, 600);
SELECT risk_alert.list_add('sm_blocked', '7') \gset x_

-- claim: UPDATE moves the rows of a blocked card, to a sub-partition and to the default partition
BEGIN;
UPDATE sm_pay SET region = 'south' WHERE id = 1;
WITH moved AS (UPDATE sm_pay SET at = '2026-03-01' WHERE id = 2 RETURNING id) SELECT * FROM moved;
TABLE sm_rows;
ROLLBACK;

-- claim: so does a cascade
BEGIN;
UPDATE sm_region SET region = 'west' WHERE region = 'north';
TABLE sm_rows;
ROLLBACK;

-- claim: MERGE moves them too, and screens the rows that it inserts in between
BEGIN;
MERGE INTO sm_pay p USING (VALUES (0, 7), (1, 7), (4, 7), (2, 7), (5, 7), (6, 9)) s (id, card) ON p.id = s.id
WHEN MATCHED THEN UPDATE SET region = 'south'
WHEN NOT MATCHED THEN INSERT (id, region, card, amount) VALUES (s.id, 'south', s.card, 1);
TABLE sm_rows;
ROLLBACK;

-- claim: an INSERT in the statement that moves rows is screened
BEGIN;
WITH moved AS (UPDATE sm_pay SET region = 'south' WHERE card = 7 RETURNING *)
INSERT INTO sm_pay (id, region, card, amount) SELECT id + 10, region, card, amount FROM moved;
TABLE sm_rows;
ROLLBACK;

-- claim: rows taken out of the default partition come back with their decisions, and nothing else does
UPDATE sm_pay SET at = '2026-02-10', decision = 'review';
BEGIN;
CREATE TEMP TABLE sm_held (LIKE sm_pay) ON COMMIT DROP;
WITH gone AS (DELETE FROM sm_rest RETURNING id, region, card, amount, at, note, decision) INSERT INTO sm_held TABLE gone;
CREATE TABLE sm_feb PARTITION OF sm_pay FOR VALUES FROM ('2026-02-01') TO ('2026-03-01');
INSERT INTO sm_pay (id, card, amount, at) VALUES (4, 7, 11, '2026-02-10 01:00'), (5, 9, 10, '2026-02-10');
WITH held AS (DELETE FROM sm_held RETURNING *) INSERT INTO sm_feb TABLE held;
INSERT INTO sm_pay (id, card, amount, at) VALUES (6, 8, 601, '2026-02-10 01:00');
COMMIT;
TABLE sm_rows;

-- claim: DELETE and INSERT may be one statement; a row that comes back counts for the next one
WITH gone AS (DELETE FROM sm_pay RETURNING *)
INSERT INTO sm_pay SELECT id, region, card, amount, at, 'again', decision FROM gone
UNION ALL SELECT 6, 'north', 8, 600, '2026-02-10', NULL, NULL;
WITH gone AS (DELETE FROM sm_pay RETURNING *)
INSERT INTO sm_pay SELECT id, region, card, amount, at, 'again', decision FROM gone;
SELECT id, note FROM sm_pay ORDER BY id;

-- claim: COPY puts rows back, also after a savepoint was released
BEGIN;
SAVEPOINT s;
DELETE FROM sm_pay WHERE id = 1;
RELEASE s;
COPY sm_pay (id, card, amount, at) FROM stdin WITH (FORMAT csv);
1,7,10,2026-02-10
7,7,11,2026-02-10 01:00
\.
SELECT id FROM sm_pay ORDER BY id;
ROLLBACK;

-- claim: a row that comes back changed is screened, and the statement fails instead of losing it
BEGIN;
DELETE FROM sm_pay WHERE id = 3;
INSERT INTO sm_pay (id, card, amount, at) VALUES (3, 8, 5000, '2026-02-10');
ROLLBACK;

-- claim: so is a row whose room under the limit was given to another one
BEGIN;
DELETE FROM sm_pay WHERE id = 3;
INSERT INTO sm_pay (id, card, amount, at) VALUES (8, 8, 600, '2026-02-10') RETURNING decision;
INSERT INTO sm_pay (id, card, amount, at) VALUES (3, 8, 600, '2026-02-10');
ROLLBACK;

-- claim: a version that was updated, or deleted by an earlier transaction, does not come back unscreened
DELETE FROM sm_pay WHERE id = 1;
BEGIN;
UPDATE sm_pay SET at = '2026-02-01' WHERE id = 5;
DELETE FROM sm_pay WHERE id = 5;
UPDATE sm_pay SET id = 20 WHERE id = 2;
INSERT INTO sm_pay (id, card, amount, at) VALUES (1, 7, 10, '2026-02-10'), (2, 7, 20, '2026-02-10');
SELECT id FROM sm_pay ORDER BY id;
ROLLBACK;

-- claim: only new rows are recorded as refused
SELECT risk_alert.drain();
SELECT event->>'id' AS id, count(*) FROM risk_alert.refused_events WHERE stream = 'sm_pay' GROUP BY 1 ORDER BY 1;

-- What becomes of a denied row that is inserted after a deletion.  Both are rolled back.
CREATE FUNCTION sm_try(deletion text, insertion text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    n int;
BEGIN
    EXECUTE deletion;
    EXECUTE insertion;
    GET DIAGNOSTICS n = ROW_COUNT;
    RAISE SQLSTATE 'UNDO0';
EXCEPTION
    WHEN SQLSTATE 'UNDO0' THEN
        RETURN CASE n WHEN 0 THEN 'skipped' ELSE 'stored' END;
    WHEN SQLSTATE 'RA001' THEN
        RETURN SQLSTATE;
END $$;

-- claim: a row that comes back with another key is not lost, in one statement or in two
SELECT change, sm_try('DELETE FROM sm_pay WHERE id = 2', format('INSERT INTO sm_pay VALUES (%s)', copy)) AS two,
    sm_try('SELECT', format('WITH gone AS (DELETE FROM sm_pay WHERE id = 2 RETURNING *) INSERT INTO sm_pay SELECT %s FROM gone', copy)) AS one
FROM (VALUES
    ('earlier time', $$2, 'north', 7, 20, '2026-02-09'$$),
    ('later time', $$2, 'north', 7, 20, '2026-03-09'$$),
    ('id', $$40, 'north', 7, 20, '2026-02-10'$$),
    ('partition key', $$2, 'south', 7, 20, '2026-02-10'$$),
    ('id and amount', $$40, 'north', 7, 21, '2026-02-10'$$),
    ('id and later time', $$40, 'north', 7, 20, '2026-02-11'$$),
    ('later time and amount', $$2, 'north', 7, 21, '2026-02-11'$$)) v (change, copy);

-- claim: a new payment after a purge is skipped, even one of the same card, unless there are too many rows to compare
\set payment 'INSERT INTO sm_pay VALUES (40, ''north'', 7, 21, ''2026-02-11'')'
SELECT sm_try('DELETE FROM sm_pay', :'payment');
BEGIN;
ALTER TABLE sm_pay DISABLE TRIGGER risk_alert_screen;
INSERT INTO sm_pay (id, card, amount) SELECT i, i, 1 FROM generate_series(101, 10100) i;
ALTER TABLE sm_pay ENABLE TRIGGER risk_alert_screen;
SELECT sm_try('DELETE FROM sm_pay WHERE id < 200', :'payment');
SELECT sm_try('DELETE FROM sm_pay', :'payment');
ROLLBACK;

-- claim: a deletion that was rolled back neither prevents skipping nor hides another deletion
BEGIN;
SAVEPOINT s;
DELETE FROM sm_pay WHERE id = 2;
ROLLBACK TO s;
SELECT sm_try('DELETE FROM sm_pay WHERE id = 3', $$INSERT INTO sm_pay VALUES (40, 'north', 7, 20, '2026-02-11')$$);
SELECT sm_try('SELECT', $$WITH gone AS (DELETE FROM sm_pay WHERE id = 5 RETURNING *)
    INSERT INTO sm_pay SELECT 40, region, 7, amount, '2026-02-11' FROM gone$$);
ROLLBACK;
DROP FUNCTION sm_try;

-- claim: an emptied partition can be detached once its rows are back
BEGIN;
UPDATE sm_pay SET at = '2026-04-10';
CREATE TEMP TABLE sm_held AS TABLE sm_pay;
DELETE FROM sm_rest;
CREATE TABLE sm_apr PARTITION OF sm_pay FOR VALUES FROM ('2026-04-01') TO ('2026-05-01');
INSERT INTO sm_pay TABLE sm_held;
ALTER TABLE sm_pay DETACH PARTITION sm_rest;
TABLE sm_rows;
ROLLBACK;

-- claim: the rows of a truncated, dropped or detached partition are not silently lost either
BEGIN;
CREATE TEMP TABLE sm_held AS TABLE sm_pay;
TRUNCATE sm_feb;
INSERT INTO sm_pay TABLE sm_held;
ROLLBACK;
BEGIN;
CREATE TEMP TABLE sm_held AS TABLE sm_pay;
DELETE FROM sm_feb;
DROP TABLE sm_feb;
INSERT INTO sm_pay TABLE sm_held;
ROLLBACK;
BEGIN;
ALTER TABLE sm_pay DETACH PARTITION sm_feb;
INSERT INTO sm_pay TABLE sm_feb;
ROLLBACK;

-- claim: the next transaction skips denied rows as usual
INSERT INTO sm_pay (id, card, amount) VALUES (4, 7, 10) RETURNING id;

-- claim: with on_deny 'error' and 'mark', too, moved rows stay as they are
SELECT risk_alert.drop_screen('sm_pay') \gset x_
SELECT risk_alert.add_screen('sm_pay', decision_column => 'decision', on_deny => 'error', concurrency => 'pending') \gset x_
UPDATE sm_pay SET at = '2026-01-10' WHERE id = 2 RETURNING decision;
WITH gone AS (DELETE FROM sm_pay WHERE id = 2 RETURNING *) INSERT INTO sm_pay TABLE gone RETURNING decision;
SELECT risk_alert.drop_screen('sm_pay') \gset x_
SELECT risk_alert.add_screen('sm_pay', decision_column => 'decision') \gset x_
UPDATE sm_pay SET at = '2026-02-10' WHERE id = 2 RETURNING decision;
WITH gone AS (DELETE FROM sm_pay WHERE id = 2 RETURNING *) INSERT INTO sm_pay TABLE gone RETURNING decision;

-- claim: a denied row does not lose its decision by being deleted and inserted again
BEGIN;
INSERT INTO sm_pay (id, card, amount, at) VALUES (30, 7, 10, '2026-03-10') RETURNING decision;
DELETE FROM sm_pay WHERE id = 30;
CREATE TABLE sm_mar PARTITION OF sm_pay FOR VALUES FROM ('2026-03-01') TO ('2026-04-01');
INSERT INTO sm_pay (id, card, amount, at, decision) VALUES (30, 7, 10, '2026-03-10', 'approve') RETURNING decision;
UPDATE sm_pay SET decision = 'review' WHERE id = 30;
WITH gone AS (DELETE FROM sm_pay WHERE id = 30 RETURNING *) INSERT INTO sm_pay TABLE gone RETURNING decision;
ROLLBACK;
SELECT risk_alert.drop_screen('sm_pay') \gset x_

-- claim: a trigger for updates screens a move once, as an UPDATE, and a denied row stays where it is
CREATE TRIGGER screen BEFORE INSERT OR UPDATE ON sm_pay FOR EACH ROW WHEN (NEW.note <> 'draft')
    EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_deny=skip');
SELECT screened FROM risk_alert.stat_screen WHERE stream = 'sm_pay' \gset
UPDATE sm_pay SET at = '2026-01-10' WHERE id IN (2, 3);
TABLE sm_rows;
SELECT screened - :screened AS screened FROM risk_alert.stat_screen WHERE stream = 'sm_pay';

-- claim: a row that the trigger's condition had left out is screened when it comes back without that excuse
INSERT INTO sm_pay (id, card, amount, note) VALUES (9, 7, 10, 'draft');
WITH gone AS (DELETE FROM sm_pay WHERE id = 9 RETURNING *)
INSERT INTO sm_pay SELECT id, region, card, amount, at, 'final' FROM gone;

SELECT risk_alert.drain() \gset x_
SELECT risk_alert.unwatch('sm_pay') \gset x_
SELECT risk_alert.drop_list('sm_blocked') \gset x_
DROP VIEW sm_rows;
DROP TABLE sm_pay, sm_region;
DELETE FROM risk_alert.refused_event WHERE stream = 'sm_pay';
DELETE FROM risk_alert.alert WHERE stream = 'sm_pay';
