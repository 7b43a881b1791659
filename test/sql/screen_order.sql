--
-- With concurrency pending and serial, limits hold in whatever order rows arrive
--
\set SHOW_CONTEXT never
CREATE SCHEMA arrival;
SET search_path = arrival;
SET client_min_messages = warning;

-- A table with one feature "f" and one rule, screened on INSERT and UPDATE
CREATE PROCEDURE make(name text, concurrency text, aggregate text, condition text,
                      within interval = NULL, since text = NULL, include_current bool = true)
LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE %I (id serial PRIMARY KEY, card int, shop int, amount numeric,
                                     at timestamptz DEFAULT now())', name);
    EXECUTE format('CREATE INDEX ON %I (card, at)', name);
    PERFORM risk_alert.watch(name, 'at');
    PERFORM risk_alert.create_feature(name, 'f', 'card', aggregate, within, since => since,
                                      include_current => include_current);
    PERFORM risk_alert.create_rule(name, 'limit', condition, 100);
    EXECUTE format($f$CREATE TRIGGER screen BEFORE INSERT OR UPDATE ON %I FOR EACH ROW
                      EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', %L)$f$,
                   name, 'concurrency=' || concurrency);
END $$;

-- Inserts and raises rows in random order, and does the same with plain SQL in an unscreened copy.
-- There, a change is undone if any row's window breaks the limit.  Returns whether both tables end
-- up the same, and whether the limit has mattered.
CREATE PROCEDURE compare(name text, amount text, in_window text, breaks text,
                         OUT same bool, OUT some_refused bool) LANGUAGE plpgsql AS $$
DECLARE
    change text;
    value numeric;
    broken bool;
BEGIN
    PERFORM setseed(0.25);
    CREATE TABLE plain (id int PRIMARY KEY, card int, shop int, amount numeric, at timestamptz);
    some_refused := false;
    FOR i IN 1 .. 90 LOOP
        EXECUTE 'SELECT ' || amount INTO value;
        change := CASE WHEN i % 5 = 0
            THEN format('UPDATE %%I SET amount = amount + %s WHERE id = %s', value, (random() * i)::int)
            ELSE format('INSERT INTO %%I VALUES (%s, %s, %s, %s, %L)', i, (random() * 2)::int,
                        (random() * 6)::int, value,
                        timestamptz '2026-03-01Z' + (random() * 40)::int * interval '3 hours') END;
        EXECUTE format(change, name);
        BEGIN
            EXECUTE format(change, 'plain');
            EXECUTE format('SELECT EXISTS (SELECT FROM plain e JOIN plain w ON w.card = e.card
                                AND w.at <= e.at AND %s GROUP BY e.id HAVING %s)', in_window, breaks)
               INTO broken;
            IF broken THEN
                RAISE check_violation;
            END IF;
        EXCEPTION WHEN check_violation THEN
            some_refused := true;
        END;

        -- windows come from the table, from memory, and from the transaction's own copy
        IF i < 40 THEN
            COMMIT;
        END IF;
        IF i IN (15, 20, 25) THEN
            PERFORM risk_alert.drain();
        END IF;
    END LOOP;
    EXECUTE format('SELECT NOT EXISTS ((TABLE plain EXCEPT TABLE %1$I) UNION (TABLE %1$I EXCEPT TABLE plain))',
                   name) INTO same;
    DROP TABLE plain;
END $$;

\set day 'w.at > e.at - interval ''1 day'''
\set whole '(random() * 400)::int'

-- claim: exactly those rows are stored that keep all windows within an upper limit
CALL make('o_serial', 'serial', 'sum(amount)', 'f > 1000', '1 day');
CALL compare('o_serial', :'whole', :'day', 'sum(w.amount) > 1000', NULL, NULL);
CALL make('o_pending', 'pending', 'sum(amount)', 'f > 1000', '1 day');
CALL compare('o_pending', :'whole', :'day', 'sum(w.amount) > 1000', NULL, NULL);

-- claim: or within a lower one
CALL make('o_lower', 'serial', 'sum(amount)', 'f < -1000', '1 day');
CALL compare('o_lower', '-(random() * 400)::int', :'day', 'sum(w.amount) < -1000', NULL, NULL);

-- claim: also if the amounts have too many digits for a window
CALL make('o_digits', 'pending', 'sum(amount)', 'f > 1000', '1 day');
CALL compare('o_digits', '(random() * 400)::int / 1.08 / 1.0825', :'day', 'sum(w.amount) > 1000', NULL, NULL);

-- claim: if the rule adds the row's amount itself
CALL make('o_before', 'serial', 'sum(amount)', 'coalesce(f, 0) + amount > 1000', '1 day', include_current => false);
CALL compare('o_before', :'whole', :'day', 'sum(w.amount) > 1000', NULL, NULL);

-- claim: in calendar windows
CALL make('o_day', 'serial', 'sum(amount)', 'f > 1000', since => 'day in Asia/Tokyo');
CALL compare('o_day', :'whole', $$w.at >= date_trunc('day', e.at, 'Asia/Tokyo')$$, 'sum(w.amount) > 1000', NULL, NULL);

-- claim: in windows of months, whose start moves back at the end of a long month
CALL make('o_month', 'serial', 'sum(amount)', 'f > 1000', '1 month');
INSERT INTO o_month (card, amount, at) VALUES (1, 600, '2026-02-28 12:00Z'), (1, 300, '2026-03-29 09:00Z'),
    (2, 1, '2026-03-28 16:00Z'), (2, 300, '2026-03-29 09:00Z');
INSERT INTO o_month (card, amount, at) VALUES (1, 101, '2026-03-28 16:00Z') RETURNING amount;
INSERT INTO o_month (card, amount, at) VALUES (2, 700, '2026-02-28 12:00Z') RETURNING amount;
INSERT INTO o_month (card, amount, at) VALUES (1, 100, '2026-03-28 16:00Z'), (2, 699, '2026-02-28 12:00Z') RETURNING amount;

-- claim: in windows that a condition restarts, here a visit to shop 0
CALL make('o_since', 'pending', 'sum(amount)', 'f > 1000', '1 day', since => 'shop = 0');
INSERT INTO o_since (card, shop, amount, at) VALUES (1, 0, 0, '2026-03-01 10:02Z'), (1, 1, 600, '2026-03-01 10:04Z');
INSERT INTO o_since (card, shop, amount, at) VALUES (1, 1, 601, '2026-03-01 10:01Z'), (1, 1, 602, '2026-03-01 10:03Z')
RETURNING amount;

-- claim: a late restart that cuts off a refund is noticed by a rule that adds the amount itself
CALL make('o_spent', 'serial', 'sum(amount)', 'COALESCE(f, 0) + amount > 1000', '1 day',
          since => 'shop = 0', include_current => false);
INSERT INTO o_spent (card, shop, amount, at)
SELECT card, 1, r.amount, r.at::timestamptz
  FROM (VALUES (1, 1001), (2, 1000)) c (card, later),
       LATERAL (VALUES (-500, '2026-03-01 10:01Z'), (later, '2026-03-01 10:03Z')) r (amount, at);
INSERT INTO o_spent (card, shop, amount, at)
VALUES (1, 0, -50, '2026-03-01 10:02Z'), (2, 0, 50, '2026-03-01 10:02Z') RETURNING card;

-- claim: check_setup() names the features whose later windows a backdated row is not checked against
CREATE INDEX ON o_spent (shop, at);
SELECT risk_alert.create_feature('o_spent', 'received', 'shop', 'sum(amount)', '1 day', lookup => 'card');
-- no denying rule reads it yet
SELECT count(*) FROM risk_alert.check_setup() WHERE description ~ 'backdated';
SELECT risk_alert.create_rule('o_spent', 'receives_much', 'received > 1e9', decision => 'deny');
SELECT object, detail FROM risk_alert.check_setup() WHERE description ~ 'backdated';

-- claim: limits also hold for counts
CALL make('o_count', 'serial', 'count(*)', 'f > 4', '1 day');
CALL compare('o_count', :'whole', :'day', 'count(*) > 4', NULL, NULL);
CALL make('o_shops', 'pending', 'count(DISTINCT shop)', 'f > 3', '1 day');
CALL compare('o_shops', :'whole', :'day', 'count(DISTINCT w.shop) > 3', NULL, NULL);

-- claim: two rules deny together only if they fire at the same time
CALL make('o_points', 'serial', 'sum(amount)', 'f > 700', '1 day');
SELECT risk_alert.alter_rule('o_points', 'limit', points => 40);
SELECT risk_alert.create_feature('o_points', 'n', 'card', 'count(*)', '9 hours');
SELECT risk_alert.create_rule('o_points', 'many', 'n > 2', 40);
CALL compare('o_points', :'whole', :'day',
             $$sum(w.amount) > 700 AND count(*) FILTER (WHERE w.at > e.at - interval '9 hours') > 2$$, NULL, NULL);

-- claim: also if they read different entities: the card's sum is too high at 12:00, the shop's count a day later
SELECT risk_alert.drop_rule('o_points', 'many');
CREATE INDEX ON o_points (shop, at);
SELECT risk_alert.create_feature('o_points', 'visits', 'shop', 'count(*)', '1 day');
SELECT risk_alert.create_rule('o_points', 'busy', 'visits > 2', 40);
INSERT INTO o_points VALUES (101, 9, 8, 690, '2026-04-01 01:00Z'), (102, 9, 9, 1, '2026-04-02 02:00Z'),
    (103, 9, 9, 1, '2026-04-02 03:00Z');
INSERT INTO o_points VALUES (104, 9, 9, 20, '2026-04-01 12:00Z') RETURNING id;

-- claim: a rule that compares two sums holds at every row, and refuses nothing that fits
CREATE PROCEDURE make_two(name text, concurrency text, within interval) LANGUAGE plpgsql AS $$
BEGIN
    CALL make(name, concurrency, 'count(*)', 'false', '1 hour');
    PERFORM risk_alert.create_feature(name, 'paid_out', 'card', 'sum(amount)', '1 day', filter => 'shop > 2');
    PERFORM risk_alert.create_feature(name, 'paid_in', 'card', 'sum(amount)', within, filter => 'shop <= 2');
    PERFORM risk_alert.alter_rule(name, 'limit', condition => 'paid_out > coalesce(paid_in, 0) + 200');
END $$;
\set paid_in 'coalesce(sum(w.amount) FILTER (WHERE w.shop <= 2), 0) + 200'
CALL make_two('o_two', 'serial', '1 day');
CALL compare('o_two', :'whole', :'day', 'sum(w.amount) FILTER (WHERE w.shop > 2) > ' || :'paid_in', NULL, NULL);

-- claim: also if their windows differ in length, and with reversals and many digits
CALL make_two('o_lengths', 'pending', '2 days');
CALL compare('o_lengths', '(random() * 500 - 150)::int', $$w.at > e.at - interval '2 days'$$,
             'sum(w.amount) FILTER (WHERE w.shop > 2 AND ' || :'day' || ') > ' || :'paid_in', NULL, NULL);
CALL make_two('o_wide', 'serial', '2 days');
CALL compare('o_wide', '(random() * 500 - 150)::int / 1.08 / 1.0825', $$w.at > e.at - interval '2 days'$$,
             'sum(w.amount) FILTER (WHERE w.shop > 2 AND ' || :'day' || ') > ' || :'paid_in', NULL, NULL);

-- claim: or if they are windows of months
CALL make_two('o_months', 'serial', '1 month');
SELECT risk_alert.alter_feature('o_months', 'paid_out', within => '1 month');
INSERT INTO o_months (card, shop, amount, at) VALUES (1, 3, 1, '2026-03-28 16:00Z'), (1, 3, 100, '2026-03-29 09:00Z');
INSERT INTO o_months (card, shop, amount, at) VALUES (1, 3, 100, '2026-02-28 12:00Z'), (1, 3, 99, '2026-02-28 12:00Z')
RETURNING amount;

-- claim: and if one of the sums belongs to the entity in another role, here what a card received as a shop
CALL make('o_roles', 'serial', 'sum(amount)', 'false', '1 day');
CREATE INDEX ON o_roles (shop, at);
SELECT risk_alert.create_feature('o_roles', 'received', 'shop', 'sum(amount)', '1 hour', lookup => 'card');
SELECT risk_alert.alter_rule('o_roles', 'limit', condition => 'card > 0 AND f > coalesce(received, 0)');
INSERT INTO o_roles (card, shop, amount, at) VALUES (0, 7, 100, '2026-03-01 10:00Z'), (0, 7, 900, '2026-03-01 14:00Z'),
    (7, 1, 850, '2026-03-01 14:30Z');
INSERT INTO o_roles (card, shop, amount, at) VALUES (7, 1, 60, '2026-03-01 10:30Z'), (7, 1, 50, '2026-03-01 10:30Z')
RETURNING amount;

-- claim: with concurrency committed, a row dated back is scored as of its own time
CALL make('o_committed', 'committed', 'sum(amount)', 'f > 1000', '1 day');
INSERT INTO o_committed (card, amount, at) VALUES (1, 600, '2026-03-01 12:00Z'), (1, 600, '2026-03-01 11:00Z');
SELECT sum(amount) FROM o_committed;

-- claim: rows with the transaction's time share a window, however long the transaction takes
CALL make('o_slow', 'serial', 'sum(amount)', 'f > 1000', '1 second');
BEGIN;
INSERT INTO o_slow (card, amount) VALUES (1, 600);
SELECT pg_sleep(1.1);
INSERT INTO o_slow (card, amount) VALUES (1, 600);
COMMIT;
SELECT sum(amount) FROM o_slow;

-- claim: an UPDATE that leaves the amount alone is not judged by later windows
ALTER TABLE o_serial DISABLE TRIGGER screen;
INSERT INTO o_serial VALUES (1001, 9, 0, 600, '2026-03-01 11:00Z'), (1002, 9, 0, 600, '2026-03-01 12:00Z');
ALTER TABLE o_serial ENABLE TRIGGER screen;
UPDATE o_serial SET shop = 1 WHERE id = 1001 RETURNING shop;

-- claim: a trigger's payment counts the rows that a cascade of the same statement has moved
CREATE TABLE card (id int PRIMARY KEY);
INSERT INTO card VALUES (1), (2);
CALL make('o_cascade', 'serial', 'sum(amount)', 'f > 1000', '1 day');
ALTER TABLE o_cascade ALTER card SET DEFAULT 1, ADD FOREIGN KEY (card) REFERENCES card ON DELETE SET DEFAULT;
CREATE FUNCTION charge_fee() RETURNS trigger LANGUAGE plpgsql AS
    'BEGIN INSERT INTO o_cascade (card, amount) VALUES (1, 500); RETURN NULL; END';
CREATE TRIGGER fee AFTER DELETE ON card FOR EACH ROW EXECUTE FUNCTION charge_fee();
INSERT INTO o_cascade (card, amount) VALUES (1, 1), (2, 600);
SELECT risk_alert.drain();
INSERT INTO o_cascade (card, amount) VALUES (1, 1);
SELECT risk_alert.drain();
DELETE FROM card WHERE id = 2;
SELECT card, sum(amount) FROM o_cascade GROUP BY card;

-- claim: a cascade over the limit fails, since skipping it would break the foreign key
INSERT INTO card VALUES (3);
INSERT INTO o_cascade (card, amount) VALUES (3, 600);
DELETE FROM card WHERE id = 3;

-- claim: a denied row stays denied when it is saved again, though denied rows do not count
CREATE TABLE o_marked (id int PRIMARY KEY, card int, amount int, decision text, at timestamptz DEFAULT now());
CREATE INDEX ON o_marked (card, at);
SELECT risk_alert.watch('o_marked', 'at');
SELECT risk_alert.create_feature('o_marked', 'f', 'card', 'sum(amount)', '1 day',
                                 filter => $$decision IS DISTINCT FROM 'deny'$$);
SELECT risk_alert.create_rule('o_marked', 'limit', 'f > 1000', 100);
CREATE TRIGGER screen BEFORE INSERT OR UPDATE ON o_marked FOR EACH ROW
    EXECUTE FUNCTION risk_alert.screen('', 'decision');
INSERT INTO o_marked VALUES (1, 1, 5000, NULL), (2, 2, 5000, 'deny'), (3, 3, 50, 'deny') RETURNING id, decision;
UPDATE o_marked SET amount = amount RETURNING id, decision;

-- claim: a deleted row does not come back over the limit, also with concurrency committed
INSERT INTO o_committed VALUES (1001, 9, 0, 600, '2026-03-01 11:00Z');
BEGIN;
DELETE FROM o_committed WHERE id = 1001;
INSERT INTO o_committed VALUES (1002, 9, 0, 900, '2026-03-01 12:00Z');
INSERT INTO o_committed VALUES (1001, 9, 0, 600, '2026-03-01 11:00Z');
ROLLBACK;

-- claim: nor does it come back twice when its key is free again
BEGIN;
DELETE FROM o_committed WHERE id = 1001;
INSERT INTO o_committed VALUES (1001, 9, 0, 600, '2026-03-01 11:00Z');
UPDATE o_committed SET id = 1002 WHERE id = 1001;
INSERT INTO o_committed VALUES (1001, 9, 0, 600, '2026-03-01 11:00Z');
ROLLBACK;

-- claim: a copy with a new key and time is not skipped if it only spells its amount differently
ALTER TABLE o_committed DISABLE TRIGGER screen;
INSERT INTO o_committed VALUES (1003, 8, 0, 2000, '2026-03-01 11:00Z');
ALTER TABLE o_committed ENABLE TRIGGER screen;
BEGIN;
DELETE FROM o_committed WHERE id = 1003;
INSERT INTO o_committed VALUES (1004, 8, 0, 2000.00, '2026-03-02 11:00Z');
ROLLBACK;

-- claim: COPY with a later trigger does not read the card's rows again for each row
CALL make('o_copy', 'serial', 'sum(amount)', 'f > 1000', '1 day');
CREATE FUNCTION keep() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END';
CREATE TRIGGER updated_at BEFORE INSERT ON o_copy FOR EACH ROW EXECUTE FUNCTION keep();
BEGIN;
COPY o_copy (card, amount) FROM PROGRAM 'yes 1,1 | head -n 1100' (FORMAT csv);
SELECT pg_stat_get_xact_tuples_returned('o_copy_card_at_idx'::regclass) < 11000 AS linear;
COMMIT;
SELECT sum(amount) FROM o_copy;

-- claim: nor does a file that is sent again, with or without that trigger
CALL make('o_again', 'committed', 'sum(amount)', 'f > 1000', '1 day');
INSERT INTO o_again (card, amount, at) SELECT 1, 1, timestamptz '2026-03-01Z' + n * interval '1 s' FROM generate_series(1, 900) n;
SELECT risk_alert.drain();
-- Screens use the cache only after the first of them has asked, and the worker has caught up; see ra_recent_suffices()
INSERT INTO o_again (card, amount) VALUES (2, 1);
SELECT risk_alert.drain();
BEGIN;
SELECT pg_stat_get_xact_tuples_returned('o_again_card_at_idx'::regclass) AS before \gset
INSERT INTO o_again SELECT * FROM o_again ON CONFLICT DO NOTHING;
CREATE TRIGGER updated_at BEFORE INSERT ON o_again FOR EACH ROW EXECUTE FUNCTION keep();
INSERT INTO o_again SELECT * FROM o_again ON CONFLICT DO NOTHING;
SELECT pg_stat_get_xact_tuples_returned('o_again_card_at_idx'::regclass) - :before < 9000 AS linear;
COMMIT;

SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream LIKE 'o\_%';
DROP SCHEMA arrival CASCADE;
