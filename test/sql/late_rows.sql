--
-- A forced row raises an alert if it exceeds a limit, also together with payments that have later event times
--
\pset tuples_only on
\pset format unaligned
SET client_min_messages = error;
CREATE TABLE debits (id int PRIMARY KEY, card int, amount numeric, status text, at timestamptz DEFAULT now(), decision text);
CREATE INDEX ON debits (card, at);
SELECT FROM risk_alert.watch('debits', 'at', entity => 'card', amount => 'amount', suppress => '0');
SELECT FROM risk_alert.add_screen('debits', decision_column => 'decision');
SELECT FROM risk_alert.create_limit('debits', 'daily', 'card', 'amount', '1 day', 1000);
SELECT FROM risk_alert.set_lifecycle('debits', paid => $$status IN ('sent', 'done')$$, void => $$status = 'failed'$$,
                                     forced => $$status = 'done'$$);
CREATE SEQUENCE debit_ids;
CREATE PROCEDURE debit(card int, amount numeric, status text, ago interval DEFAULT '0') LANGUAGE sql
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

-- Nor does a row hide it that has the later payment's time: a forced one before it, or a void, empty or negative one
BEGIN;
CALL debit(11, 1, 'done');
INSERT INTO debits SELECT nextval('debit_ids'), card, 900, 'sent' FROM generate_series(11, 14) card;
CALL debit(12, 5, 'failed');
CALL debit(13, 0, 'done');
CALL debit(14, -5, 'done');
INSERT INTO debits SELECT nextval('debit_ids'), card, 450, 'done', now() - interval '20 s' FROM generate_series(11, 14) card;
COMMIT;
SELECT alerts_of(card) FROM generate_series(11, 14) card;

-- Numbers with more digits than a window holds, in the later payment and in the late row
CALL debit(15, 2700.01 / 3.0, 'sent');
CALL debit(15, 450, 'done', '20 seconds');
CALL debit(16, 900, 'sent');
CALL debit(16, 450.1234567890123456789012345, 'done', '20 seconds');
SELECT alerts_of(15), alerts_of(16);

-- A DELETE and an INSERT keep the time, but raise the amount (card 17) or reopen the row (card 18)
CALL debit(17, 50, 'done', '1 hour');
CALL debit(18, 450, 'failed', '1 hour');
INSERT INTO debits SELECT nextval('debit_ids'), card, 900, 'sent' FROM generate_series(17, 18) card;
SELECT alerts_of(17), alerts_of(18);
WITH old AS (DELETE FROM debits WHERE card IN (17, 18) AND amount < 900 RETURNING *)
    INSERT INTO debits SELECT id, card, 450, 'done', at FROM old;
SELECT alerts_of(17), alerts_of(18);

-- Plain SQL finds the same cards
SELECT string_agg(DISTINCT lpad(card::text, 2), ',') FROM debits d
 WHERE (SELECT sum(amount) FROM debits WHERE card = d.card AND status <> 'failed' AND at <= d.at AND at > d.at - interval '1 day') > 1000;

-- A calendar day of 25 hours (card 21), and one whose last payment is among many of the next day (card 22)
SELECT FROM risk_alert.create_limit('debits', 'calendar', 'card', 'amount', since => 'day in Europe/Berlin', maximum => 500);
INSERT INTO debits VALUES (-1, 21, 400, 'done', '2025-10-26 23:50 Europe/Berlin'), (-2, 22, 400, 'done', '2025-11-05 23:50 Europe/Berlin');
INSERT INTO debits SELECT -10 - n, 22, 0.01, 'done', timestamptz '2025-11-06 00:00 Europe/Berlin' + n * interval '1 minute'
  FROM generate_series(1, 1200) n;
SELECT alerts_of(21), alerts_of(22);
INSERT INTO debits VALUES (-3, 21, 101, 'done', '2025-10-26 00:10 Europe/Berlin'), (-4, 22, 101, 'done', '2025-11-05 23:00 Europe/Berlin');
SELECT alerts_of(21), alerts_of(22);
SELECT FROM risk_alert.drop_limit('debits', 'calendar');

-- A late row names every limit that it exceeds, so that a snooze of one cannot hide another
SELECT FROM risk_alert.create_limit('debits', 'weekly', 'card', 'amount', '7 days', 1500);
CALL debit(25, 600, 'sent', '60 hours');
CALL debit(25, 900, 'sent', '1 hour');
CALL debit(25, 200, 'done', '3 hours');
SELECT FROM risk_alert.drain();
SELECT rules FROM risk_alert.alerts WHERE (stream, entity) = ('debits', 'card=25');
SELECT FROM risk_alert.drop_limit('debits', 'weekly');

-- Once its alert is resolved, a forced row raises another if its amount rises, but not if it falls
CALL debit(26, 1100, 'done');
SELECT alerts_of(26);
SELECT count(risk_alert.resolve(alert_id, 'false_positive')) FROM risk_alert.alerts WHERE (stream, entity) = ('debits', 'card=26');
UPDATE debits SET amount = 1050 WHERE card = 26;
SELECT alerts_of(26);
BEGIN;
UPDATE debits SET amount = 9901 WHERE card = 26;
UPDATE debits SET amount = 9900 WHERE card = 26;
COMMIT;
SELECT alerts_of(26);

-- A limit of an earlier version is a limit too: it follows a customer's own maximum
SELECT FROM risk_alert.override_limit('debits', 'daily', '{"card": 23}', 5000, note => 'a kitchen');
SELECT version FROM risk_alert.streams WHERE stream = 'debits' \gset
CALL debit(23, 2000, 'sent');
SELECT FROM risk_alert.create_rule('debits', 'large', 'card = 24 AND amount > 500', decision => 'review');
SELECT b.decision FROM debits d, risk_alert.backtest_events('debits', d.at, version => :version) b
 WHERE d.card = 23 AND b.event_key = d.id::text;

-- A verdict does not resolve an alert that a forced row has joined
SELECT FROM risk_alert.alter_stream('debits', review_within => '4 hours', suppress => '1 hour');
INSERT INTO debits VALUES (-5, 24, 501, 'new');
SELECT FROM risk_alert.drain();
UPDATE debits SET amount = 0 WHERE id = -5;
INSERT INTO debits VALUES (-6, 24, 501, 'done');
SELECT FROM risk_alert.drain();
SELECT risk_alert.settle_review('debits', '-5', 'deny');
SELECT status, events FROM risk_alert.alerts WHERE (stream, entity) = ('debits', 'card=24');

-- Nor one that has a row which was stored as denied
SELECT FROM risk_alert.create_rule('debits', 'main', 'card = 27', 60);
SELECT FROM risk_alert.create_rule('debits', 'more', 'amount = 66', 45);
INSERT INTO debits VALUES (-7, 27, 66, 'new'), (-8, 27, 60, 'new') RETURNING decision;
SELECT FROM risk_alert.drain();
SELECT risk_alert.settle_review('debits', '-8', 'approve');
SELECT status, events FROM risk_alert.alerts WHERE (stream, entity) = ('debits', 'card=27');

-- The library reads the rule's kind, and does not take a rule for a limit because of its text
BEGIN;
UPDATE risk_alert.rule SET kind = NULL WHERE (name, kind) = ('daily', 'limit');
SELECT FROM risk_alert.create_rule('debits', 'odd', 'amount = 451', points => 1);
\set VERBOSITY terse
SELECT risk_alert.limit_left('debits', 'daily', '{"card": 1}');
ROLLBACK;

SELECT FROM risk_alert.unwatch('debits', force => true);
DELETE FROM risk_alert.alert WHERE stream = 'debits';
DROP ROUTINE debit, alerts_of;
DROP SEQUENCE debit_ids;
DROP TABLE debits;
