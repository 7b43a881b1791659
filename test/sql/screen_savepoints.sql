--
-- A batch with a savepoint per row, many of which are rolled back
--
SET client_min_messages = warning;
CREATE TABLE sv_pay (id serial PRIMARY KEY, card int, amount int, at timestamptz, total bigint, kinds bigint, score int);
CREATE INDEX ON sv_pay (card, at);
SELECT risk_alert.watch('sv_pay', event_time => 'at') \gset x_
SELECT risk_alert.create_feature('sv_pay', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day') \gset x_
SELECT risk_alert.create_feature('sv_pay', 'amounts', entity => 'card', aggregate => 'count(DISTINCT amount)', within => '1 day') \gset x_
SELECT risk_alert.create_rule('sv_pay', 'wrong', 'spent <> total OR amounts <> kinds', points => 1) \gset x_
SELECT risk_alert.add_screen('sv_pay', 'score', on_deny => 'mark', concurrency => 'committed', updates => false) \gset x_

-- Do random things, partly in nested savepoints.  Each new row brings its features according to plain SQL.
CREATE PROCEDURE sv_work(steps int, depth int) LANGUAGE plpgsql AS $$
DECLARE
    dice float8;
    new sv_pay;
BEGIN
    FOR i IN 1 .. steps LOOP
        dice := random();
        new.card := 1 + floor(2 * random());
        new.amount := floor(300 * random());
        new.at := '2026-03-10Z'::timestamptz + floor(100 * random()) * interval '1 hour';
        IF dice < 0.01 THEN
            DELETE FROM sv_pay WHERE amount = new.amount;
        ELSIF dice < 0.02 THEN
            UPDATE sv_pay SET amount = amount + 1 WHERE at = new.at;
        ELSIF dice < 0.6 OR depth = 3 THEN
            INSERT INTO sv_pay (card, amount, at, total, kinds)
            SELECT new.card, new.amount, new.at, sum(amount), count(DISTINCT amount)
            FROM (SELECT amount FROM sv_pay WHERE card = new.card AND at <= new.at AND at > new.at - interval '24 hours'
                  UNION ALL SELECT new.amount) w
            RETURNING score INTO new.score;
            ASSERT new.score = 0;
        ELSE
            BEGIN
                CALL sv_work(3, depth + 1);
                IF dice < 0.8 THEN RAISE SQLSTATE 'UNDO0'; END IF;
            EXCEPTION WHEN SQLSTATE 'UNDO0' THEN NULL;
            END;
        END IF;
    END LOOP;
END $$;

-- claim: rows count until their savepoint is rolled back, and no longer
SELECT setseed(0.5) \gset x_
CALL sv_work(300, 0);
SELECT count(*) > 300 AS many, max(score) FROM sv_pay;

-- claim: a rollback does not make the next row read the card's window again
SELECT risk_alert.alter_rule('sv_pay', 'wrong', condition => 'spent < 0') \gset x_
SELECT risk_alert.drain();
BEGIN;
SELECT seq_tup_read + idx_tup_fetch AS before FROM pg_stat_xact_user_tables WHERE relname = 'sv_pay' \gset
DO $$
BEGIN
    FOR i IN 1 .. 1000 LOOP
        BEGIN
            INSERT INTO sv_pay (card, amount, at) VALUES (3, 1, '2026-03-10Z'::timestamptz + i * interval '1 second');
            IF i % 2 = 0 THEN RAISE SQLSTATE 'UNDO0'; END IF;
        EXCEPTION WHEN SQLSTATE 'UNDO0' THEN NULL;
        END;
    END LOOP;
END $$;
SELECT seq_tup_read + idx_tup_fetch - :before < 20000 AS few_were_read FROM pg_stat_xact_user_tables WHERE relname = 'sv_pay';
COMMIT;

SELECT risk_alert.drain();
SELECT risk_alert.unwatch('sv_pay') \gset x_
DROP PROCEDURE sv_work;
DROP TABLE sv_pay;
