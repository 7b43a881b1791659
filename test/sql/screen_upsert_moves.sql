--
-- An upsert that gives a row another time or key is a retry only if it adds to no window
--
SET timezone = 'UTC';
SET client_min_messages = warning;
CREATE TABLE um_pay (id int PRIMARY KEY, request text UNIQUE, card int, amount numeric, at timestamptz);
CREATE INDEX ON um_pay (card, at);
INSERT INTO um_pay VALUES
    (1, 'a', 1, 700, '2026-03-10 10:00'), (2, 'b', 1, 700, '2026-03-10 11:00'), (3, 'c', 1, 700, '2026-03-10 12:00'),
    (4, 'd', 1, 400, '2026-03-20 12:00'), (5, 'e', 2, 1500, '2026-03-10 12:00'), (6, 'f', 2, 1, '2026-03-11 13:00');
SELECT risk_alert.watch('um_pay', event_time => 'at') \gset x_
SELECT risk_alert.create_feature('um_pay', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day') \gset x_
SELECT risk_alert.create_rule('um_pay', 'limit', 'spent > 1000', points => 100) \gset x_

-- Whether the screen lets the update pass.  It is rolled back.
CREATE FUNCTION um_passes(request text, assignments text) RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('INSERT INTO um_pay VALUES (99, %L, 9, 1, now()) ON CONFLICT (request) DO UPDATE SET %s',
                   request, assignments);
    RAISE SQLSTATE 'UNDO0';
EXCEPTION
    WHEN SQLSTATE 'UNDO0' THEN RETURN true;
    WHEN SQLSTATE 'RA001' THEN RETURN false;
END $$;
CREATE VIEW um_wrong AS SELECT what FROM (VALUES
    ('a new key', 'c', $$id = excluded.id$$, true),
    ('a new key and time', 'c', $$id = excluded.id, at = '2026-03-10 12:01'$$, true),
    ('past rows that it was counted with', 'a', $$at = '2026-03-10 13:00'$$, true),
    ('to a day of its own', 'e', $$at = '2026-03-15'$$, true),
    ('after a row that was within the limit', 'c', $$at = '2026-03-20 13:00'$$, false),
    ('to the time of that row', 'c', $$at = '2026-03-20 12:00'$$, false),
    ('before that row', 'c', $$at = '2026-03-19 13:00'$$, false),
    ('into an earlier window that was within the limit', 'c', $$at = '2026-03-10 09:00'$$, false),
    ('exactly a day before the next row', 'e', $$at = '2026-03-10 13:00'$$, true),
    ('a second more', 'e', $$at = '2026-03-10 13:00:01'$$, false),
    ('to another card', 'c', $$id = excluded.id, card = 2$$, false),
    ('with a higher amount', 'c', $$id = excluded.id, amount = 701$$, false)) v (what, request, assignments, passes)
WHERE um_passes(request, assignments) <> passes;

-- claim: a row that is over the limit may move, but not to rows that it was not counted with
SELECT risk_alert.add_screen('um_pay', on_deny => 'error', concurrency => 'serial') \gset x_
TABLE um_wrong;
SELECT risk_alert.drop_screen('um_pay') \gset x_
SELECT risk_alert.add_screen('um_pay', on_deny => 'error', concurrency => 'pending') \gset x_
TABLE um_wrong;

-- claim: what only shadow rules, waiting rules, reasons and unused features read does not end a retry
ALTER TABLE um_pay ADD COLUMN tries int DEFAULT 1, ADD COLUMN status text DEFAULT 'ok', ADD COLUMN note text;
SELECT risk_alert.create_feature('um_pay', 'monthly', 'card', 'sum(amount)', '30 days', $$status = 'ok'$$) \gset x_
SELECT risk_alert.create_rule('um_pay', 'tries', 'tries > 1', points => 100, status => 'shadow') \gset x_
SELECT risk_alert.create_rule('um_pay', 'stuck', $$status = 'sent'$$, points => 60, wait => '1 day') \gset x_
SELECT risk_alert.alter_rule('um_pay', 'limit', reason => '{note}') \gset x_
SELECT um_passes('c', 'tries = 2') AS shadow, um_passes('c', $$status = 'sent'$$) AS unused,
       um_passes('c', $$note = 'again'$$) AS reason,
       um_passes('c', $$tries = 2, status = 'sent', at = '2026-03-10 12:01'$$) AS with_time,
       um_passes('e', $$at = '2026-03-15'$$) AS into_unused_window;

-- claim: it does once an active rule reads it, unless it only takes the row out of a sum
SELECT risk_alert.alter_rule('um_pay', 'tries', status => 'active') \gset x_
SELECT risk_alert.create_rule('um_pay', 'month', 'monthly > 9000', points => 100) \gset x_
SELECT um_passes('c', 'tries = 2') AS rule, um_passes('c', $$status = 'sent'$$) AS feature;
SELECT risk_alert.drop_rule('um_pay', 'month'), risk_alert.drop_rule('um_pay', 'stuck') \gset x_

-- claim: nor may a new time make it count for more
SELECT risk_alert.create_feature('um_pay', 'late', entity => 'card', aggregate => 'sum(amount)', within => '1 day',
    filter => $$at > '2026-03-10 12:30Z'$$) \gset x_
SELECT risk_alert.alter_rule('um_pay', 'limit', condition => 'spent > 1000 OR late > 500') \gset x_
SELECT um_passes('c', $$at = '2026-03-10 12:15'$$) AS before, um_passes('c', $$at = '2026-03-10 12:45'$$) AS after;

-- claim: a rule over refused attempts refuses no retry, but does refuse a change
SELECT risk_alert.create_feature('um_pay', 'refused', 'card', 'count(*)', '10 minutes', counts => 'refused') \gset x_
INSERT INTO um_pay VALUES (7, 'g', 7, 400, '2026-03-10 10:00');
SELECT risk_alert.create_rule('um_pay', 'insists', 'refused >= 1', points => 100) \gset x_
INSERT INTO um_pay VALUES (8, 'h', 7, 900, '2026-03-10 10:01');
SELECT risk_alert.drain();
SELECT um_passes('g', $$at = '2026-03-10 10:02'$$) AS retry,
       um_passes('g', $$at = '2026-03-10 10:02', amount = 401$$) AS change;

SELECT risk_alert.drain();
SELECT risk_alert.unwatch('um_pay') \gset x_
DROP TABLE um_pay;
DROP FUNCTION um_passes CASCADE;
DELETE FROM risk_alert.refused_event WHERE stream = 'um_pay';
