--
-- A forced row raises an alert if it exceeds a limit, also together with payments that have later event times
--
\pset tuples_only on
\pset format unaligned
SET client_min_messages = error;
CREATE TABLE debits (id int PRIMARY KEY, card int, amount int, status text, at timestamptz DEFAULT now(), decision text);
CREATE INDEX ON debits (card, at);
SELECT FROM risk_alert.watch('debits', 'at', entity => 'card', amount => 'amount', suppress => '0');
SELECT FROM risk_alert.add_screen('debits', decision_column => 'decision');
SELECT FROM risk_alert.create_limit('debits', 'daily', 'card', 'amount', '1 day', 1000);
SELECT FROM risk_alert.set_lifecycle('debits', paid => $$status IN ('sent', 'done')$$, void => $$status = 'failed'$$,
                                     forced => $$status = 'done'$$);
CREATE SEQUENCE debit_ids;
CREATE PROCEDURE debit(card int, amount int, status text, ago interval DEFAULT '0') LANGUAGE sql
    AS $$ INSERT INTO debits VALUES (nextval('debit_ids'), card, amount, status, now() - ago) $$;
CREATE FUNCTION alerts_of(card int) RETURNS text LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT COALESCE(string_agg(format('%s (%s, %s)', reason, lead_rule, decision), '; '), 'none')
      FROM risk_alert.open_alerts WHERE stream = 'debits' AND entity = 'card=' || card $$;

-- Reported seconds, hours or more than a window late
CALL debit(1, 900, 'sent');
CALL debit(1, 100, 'done', '20 seconds');
SELECT alerts_of(1);
CALL debit(1, 1, 'done', '30 seconds');
SELECT alerts_of(1);
CALL debit(2, 600, 'sent', '2 hours');
CALL debit(2, 600, 'done', '27 hours');
SELECT alerts_of(2);
CALL debit(3, 600, 'sent', '2 hours');
CALL debit(3, 600, 'done', '25 hours');
SELECT alerts_of(3);

-- A failed payment succeeds after all
CALL debit(4, 450, 'failed', '30 hours');
CALL debit(4, 900, 'sent', '28 hours');
SELECT alerts_of(4);
UPDATE debits SET status = 'done' WHERE card = 4 AND status = 'failed';
SELECT alerts_of(4);

-- An old payment is settled with a new time, by an UPDATE (card 5) or by a DELETE and an INSERT (card 6)
CALL debit(5, 600, 'sent', '40 hours');
CALL debit(6, 601, 'sent', '10 days');
CALL debit(5, 600, 'sent', '1 hour');
CALL debit(6, 600, 'sent', '1 hour');
SELECT alerts_of(5), alerts_of(6);
UPDATE debits SET status = 'done', at = now() WHERE card = 5 AND at < now() - interval '1 day';
WITH old AS (DELETE FROM debits WHERE amount = 601 RETURNING *) INSERT INTO debits SELECT id, card, amount, 'done' FROM old;
SELECT alerts_of(5), alerts_of(6);

-- Only the committed state counts: a settlement replaces its authorization
CALL debit(7, 600, 'sent', '5 hours');
BEGIN;
CALL debit(7, 600, 'done', '6 hours');
UPDATE debits SET status = 'failed' WHERE card = 7 AND status = 'sent';
COMMIT;
SELECT alerts_of(7);

-- Other rows of the same transaction do not hide it (card 8), and only the row that passes the maximum alerts (card 9)
CALL debit(8, 900, 'sent', '10 seconds');
BEGIN;
CALL debit(8, 5, 'failed');
CALL debit(8, 450, 'done', '20 seconds');
CALL debit(9, 300, 'done', '1 hour');
CALL debit(9, 300, 'done', '3 hours');
CALL debit(9, 300, 'done', '2 hours');
CALL debit(9, 300, 'done', '4 hours');
COMMIT;
SELECT alerts_of(8), alerts_of(9);

-- The total is over the maximum only at the 100th of 200 later payments, after which an earlier one leaves the window
CALL debit(10, 700, 'sent', '36 hours');
INSERT INTO debits SELECT nextval('debit_ids'), 10, 1, 'sent', now() - interval '12 hours' + (n - 100.5) * interval '1 minute'
  FROM generate_series(1, 200) n;
CALL debit(10, 201, 'done', '20 hours');
SELECT alerts_of(10);

-- Plain SQL finds the same cards
SELECT string_agg(DISTINCT lpad(card::text, 2), ',') FROM debits d
 WHERE (SELECT sum(amount) FROM debits WHERE card = d.card AND status <> 'failed' AND at <= d.at AND at > d.at - interval '1 day') > 1000;

-- The library reads the rule's kind, and does not take a rule for a limit because of its text
BEGIN;
UPDATE risk_alert.rule SET kind = NULL WHERE (name, kind) = ('daily', 'limit');
SELECT FROM risk_alert.create_rule('debits', 'odd', 'amount = 451', points => 1);
\set VERBOSITY terse
SELECT risk_alert.limit_left('debits', 'daily', '{"card": 1}');
ROLLBACK;

SELECT FROM risk_alert.unwatch('debits');
DELETE FROM risk_alert.alert WHERE stream = 'debits';
DROP ROUTINE debit, alerts_of;
DROP SEQUENCE debit_ids;
DROP TABLE debits;
