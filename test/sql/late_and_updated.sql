--
-- Alerts that need no option: for updated rows, late rows, late links and refusals
--
\set VERBOSITY terse
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA lu;
SET search_path = lu, risk_alert;
SET client_min_messages = warning;
CREATE TABLE lu_pay (id int PRIMARY KEY, card int, amount numeric, declined bool, fraud int, memo text,
                     at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON lu_pay (card, at);
INSERT INTO lu_pay (id, card, amount, at) SELECT n, 100, 2000, now() - n * interval '1 hour' FROM generate_series(101, 120) n;
SELECT FROM watch('lu_pay', 'at', name => 'lu_pay', suppress => '0', label => 'fraud = 1', label_delay => '7 days');
SELECT FROM create_feature('lu_pay', 'spent', 'card', 'sum(amount)', '1 day');
SELECT FROM create_feature('lu_pay', 'declines', 'card', 'count(*)', '1 day', 'declined');
SELECT FROM create_rule('lu_pay', 'big_day', 'spent > 1000', 60, reason => '{spent} in a day');
SELECT FROM create_rule('lu_pay', 'testing', 'declines >= 2', 60);
SELECT FROM create_rule('lu_pay', 'known', 'fraud = 1', 60);
CREATE FUNCTION raised(first int, last int) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT drain();
    SELECT event_key || ': ' || reason FROM alerts WHERE stream LIKE 'lu\_%' AND event_key::int BETWEEN first AND last ORDER BY alert_id
$$;

-- claim: an UPDATE that raises the amount, gives the row another entity, or records a bad outcome raises an alert
INSERT INTO lu_pay (id, card, amount) VALUES (1, 1, 1), (2, 2, 600), (3, 3, 600), (4, 4, 1), (5, 4, 1);
SELECT raised(1, 9);
UPDATE lu_pay SET amount = 9000 WHERE id = 1;
UPDATE lu_pay SET card = 2 WHERE id = 3;
UPDATE lu_pay SET declined = true WHERE id = 4;
SELECT drain();
UPDATE lu_pay SET declined = true WHERE id = 5;
SELECT raised(1, 9);

-- claim: a good outcome or a memo has no row scored, and neither has any outcome or label of an old row
SELECT scored FROM stat_streams WHERE stream = 'lu_pay' \gset
UPDATE lu_pay SET declined = false, memo = 'seen' WHERE id <= 3;
UPDATE lu_pay SET declined = true, fraud = 1 WHERE card = 100;
SELECT raised(101, 120);
SELECT scored - :scored FROM stat_streams WHERE stream = 'lu_pay';

-- claim: the amount of an old row counts, also if the row is deleted and inserted again
UPDATE lu_pay SET amount = 3000 WHERE id = 120;
BEGIN;
CREATE TEMP TABLE lu_moved ON COMMIT DROP AS SELECT * FROM lu_pay WHERE id IN (118, 119);
DELETE FROM lu_pay WHERE id IN (118, 119);
INSERT INTO lu_pay SELECT id, card, amount + 119 - id, declined, fraud, memo, at FROM lu_moved;
COMMIT;
SELECT split_part(r, ':', 1) FROM raised(101, 120) r;

-- claim: a rule that the UPDATE does not affect raises no alert by itself
INSERT INTO lu_pay (id, card, amount, memo) VALUES (10, 10, 1, 'odd');
SELECT drain();
SELECT FROM create_rule('lu_pay', 'odd', $$memo = 'odd'$$, 60);
UPDATE lu_pay SET amount = 2 WHERE id = 10;
SELECT raised(10, 10);
SELECT FROM drop_rule('lu_pay', 'odd');

-- claim: the option rescore replaces the default, and an empty one restores it
SELECT FROM alter_stream('lu_pay', rescore => 'declined');
UPDATE lu_pay SET amount = 5000 WHERE id = 10;
SELECT raised(10, 10);
SELECT FROM alter_stream('lu_pay', rescore => '');
UPDATE lu_pay SET amount = 6000 WHERE id = 10;
SELECT raised(10, 10);

-- claim: of two payments that exceed a sum together, the one that commits last raises the alert, even if it is older
BEGIN;
INSERT INTO lu_pay (id, card, amount) VALUES (20, 20, 600);
PREPARE TRANSACTION 'lu older';
INSERT INTO lu_pay (id, card, amount) VALUES (21, 20, 600);
SELECT raised(20, 29);
COMMIT PREPARED 'lu older';
SELECT raised(20, 29);

-- claim: so does an UPDATE of the older payment, but no row that the later payment's window does not contain
INSERT INTO lu_pay (id, card, amount, at) VALUES (30, 30, 1, now() - interval '1 hour'), (31, 30, 600, now()),
                                                 (32, 32, 600, now() + interval '12 hours');
SELECT drain();
UPDATE lu_pay SET amount = 600 WHERE id = 30;
INSERT INTO lu_pay (id, card, amount, at) VALUES (33, 32, 600, now() - interval '13 hours');
SELECT raised(30, 39);

-- claim: rows of one transaction raise one alert, in whatever order they are inserted
INSERT INTO lu_pay (id, card, amount, at) VALUES (41, 40, 600, now() - interval '1 hour'), (40, 40, 600, now() - interval '2 hours');
SELECT raised(40, 49);

-- claim: a refusal raises the alert that its rules would raise without the screen, and a limit raises none
CREATE TABLE lu_cards (id int PRIMARY KEY, card int, amount numeric, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON lu_cards (card, at);
SELECT FROM watch('lu_cards', 'at', name => 'lu_cards', entity => 'card');
SELECT FROM create_rule('lu_cards', 'stolen', 'card = 13', 100);
SELECT FROM create_rule('lu_cards', 'quiet', 'card = 14', 100, alert_on_refusal => false);
SELECT FROM create_rule('lu_cards', 'round', 'amount % 100 = 0', 10);
SELECT FROM create_limit('lu_cards', 'daily', 'card', 'amount', '1 day', 1000);
INSERT INTO lu_cards VALUES (50, 13, 5);
INSERT INTO lu_cards VALUES (51, 14, 5);
INSERT INTO lu_cards VALUES (52, 15, 2000);
SELECT raised(50, 59);
SELECT rule, alert_on_refusal FROM rules WHERE stream = 'lu_cards' ORDER BY 1;

-- claim: a payment that is linked to its customer after it was screened is compared with that customer's later payments
CREATE TABLE lu_orders (id int PRIMARY KEY, customer int);
CREATE TABLE lu_charges (id int PRIMARY KEY, order_id int, amount numeric, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON lu_orders (customer);
CREATE INDEX ON lu_charges (order_id, at);
INSERT INTO lu_orders VALUES (1, NULL), (2, 7), (3, NULL), (4, 8);
SELECT FROM watch('lu_charges', 'at', name => 'lu_charges', amount => 'amount');
SELECT FROM create_reference('lu_charges', 'o', 'lu_orders', 'o.id = event.order_id');
SELECT FROM create_limit('lu_charges', 'daily', 'o.customer', 'amount', '1 day', 1000, filter => 'o.customer IS NOT NULL');
INSERT INTO lu_charges VALUES (62, 2, 600), (64, 4, 600);
SELECT drain();
BEGIN;
INSERT INTO lu_charges VALUES (61, 1, 600, now() - interval '10 seconds');
UPDATE lu_orders SET customer = 7 WHERE id = 1;
COMMIT;
SELECT raised(61, 62);

-- claim: also if another transaction makes the link while the payment is not committed
BEGIN;
INSERT INTO lu_charges VALUES (63, 3, 600, now() - interval '10 seconds');
PREPARE TRANSACTION 'lu unlinked';
UPDATE lu_orders SET customer = 8 WHERE id = 3;
SELECT drain();
COMMIT PREPARED 'lu unlinked';
SELECT raised(63, 64);

SELECT count(unwatch(stream)) FROM streams WHERE stream LIKE 'lu\_%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'lu\_%';
DELETE FROM risk_alert.refused_event WHERE stream LIKE 'lu\_%';
DROP SCHEMA lu CASCADE;
