---
--- Many rows of a card in one statement or transaction
---
CREATE TABLE sb_pay (id int PRIMARY KEY, card int, amount int DEFAULT 1, at timestamptz DEFAULT '2026-01-01 10:00Z', score int);
CREATE INDEX ON sb_pay (card, at);
SELECT risk_alert.watch('sb_pay', event_time => 'at');
SELECT risk_alert.create_feature('sb_pay', 'total', entity => 'card', aggregate => 'sum(amount)', within => '1 hour');
SELECT count(risk_alert.create_rule('sb_pay', 'over_' || n, 'total > ' || n, points => 1)) FROM generate_series(1, 50) n;
SELECT risk_alert.add_screen('sb_pay', 'score');

-- claim: the score is the sum of what was stored before, whatever ON CONFLICT and triggers leave out or change
INSERT INTO sb_pay (id, card) SELECT 3 * n, 1 FROM generate_series(1, 4) n;
CREATE FUNCTION sb_change() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    IF NEW.id % 5 = 0 THEN RETURN NULL; END IF;
    IF NEW.id % 7 = 0 THEN NEW.amount := 3; END IF;
    RETURN NEW;
END
$$;
CREATE TRIGGER then_change BEFORE INSERT ON sb_pay FOR EACH ROW EXECUTE FUNCTION sb_change();
BEGIN;
INSERT INTO sb_pay (id, card) SELECT n, 1 FROM generate_series(1, 20) n ON CONFLICT DO NOTHING;
INSERT INTO sb_pay (id, card) VALUES (21, 1);
INSERT INTO sb_pay (id, card) VALUES (22, 1);
COMMIT;
SELECT id, amount, score, 4 + coalesce(sum(amount) FILTER (WHERE id NOT IN (3, 6, 9, 12)) OVER (ORDER BY id ROWS BETWEEN UNBOUNDED PRECEDING AND 1 PRECEDING), 0)
    AS expected FROM sb_pay WHERE id NOT IN (3, 6, 9, 12) ORDER BY id;
SELECT risk_alert.unwatch('sb_pay');
DROP TABLE sb_pay;
DROP FUNCTION sb_change;

-- claim: windows that a transaction keeps serve two features that look up the same card, whatever the event times
CREATE TABLE sb_sent (id int PRIMARY KEY, payer int, payee int, at timestamptz, n int, score int);
CREATE INDEX ON sb_sent (payer, at);
SELECT risk_alert.watch('sb_sent', event_time => 'at');
SELECT risk_alert.create_feature('sb_sent', 'sent', entity => 'payer', aggregate => 'count(*)', within => '30 days');
SELECT risk_alert.create_feature('sb_sent', 'sent_by_payee', entity => 'payer', lookup => 'payee', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('sb_sent', 'wrong', 'sent <> n', points => 1);
SELECT risk_alert.create_rule('sb_sent', 'wrong too', 'sent_by_payee > n OR sent_by_payee < 1', points => 1);
SELECT risk_alert.add_screen('sb_sent', 'score', concurrency => 'committed');
CREATE PROCEDURE sb_send(i int, new timestamptz) LANGUAGE sql AS $$
    INSERT INTO sb_sent SELECT i, 1, 1, new, 1 + (SELECT count(*) FROM sb_sent WHERE at > new - interval '720 hours' AND at <= new)
$$;
CALL sb_send(1, '2026-01-01Z');
SELECT risk_alert.drain();
CALL sb_send(2, '2026-01-01Z');
SELECT risk_alert.drain();
DO $$
BEGIN
    FOR i IN 3 .. 1000 LOOP
        CALL sb_send(i, '2026-01-01Z'::timestamptz + CASE WHEN i < 100 THEN 0 ELSE i * i * 17 % 7200 - 3600 END * interval '1 hour');
    END LOOP;
END
$$;
SELECT score, count(*) FROM sb_sent GROUP BY score;
SELECT risk_alert.unwatch('sb_sent');
DROP TABLE sb_sent;
DROP PROCEDURE sb_send;

-- claim: a table that is small when it is analyzed, and analyzed while a statement goes on, is not read again for each row;
-- nor for ON CONFLICT DO UPDATE that finds none
CREATE TABLE sb_grown (id int PRIMARY KEY, card int, at timestamptz DEFAULT '2026-01-01Z', score int);
CREATE INDEX ON sb_grown (card, at);
SELECT risk_alert.watch('sb_grown', event_time => 'at');
SELECT risk_alert.create_feature('sb_grown', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('sb_grown', 'many', 'n >= 2000', points => 1);
SELECT risk_alert.add_screen('sb_grown', 'score');
INSERT INTO sb_grown VALUES (1, 1);
SELECT risk_alert.drain();
INSERT INTO sb_grown VALUES (2, 1);
SELECT risk_alert.drain();
CREATE FUNCTION sb_analyze(i int) RETURNS int LANGUAGE plpgsql AS $$
BEGIN
    IF i IN (3, 1000) THEN
        ANALYZE sb_grown;
    END IF;
    RETURN i;
END
$$;
BEGIN;
INSERT INTO sb_grown SELECT sb_analyze(i), 1 FROM generate_series(3, 2000) i;
INSERT INTO sb_grown SELECT i, 1 FROM generate_series(2001, 2300) i ON CONFLICT (id) DO UPDATE SET at = now();
SELECT seq_tup_read + idx_tup_fetch < 20000 AS few_were_read, (SELECT sum(score) FROM sb_grown) FROM pg_stat_xact_user_tables WHERE relname = 'sb_grown';
COMMIT;

-- claim: a session that has stored many rows gives their memory back
SELECT sum(used_bytes) AS before FROM pg_backend_memory_contexts \gset
INSERT INTO sb_grown SELECT i, i FROM generate_series(10001, 30000) i;
SELECT sum(used_bytes) - :before < 1000000 AS given_back FROM pg_backend_memory_contexts;
SELECT risk_alert.unwatch('sb_grown');
DROP TABLE sb_grown;
DROP FUNCTION sb_analyze;
