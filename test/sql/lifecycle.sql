-- Life cycles: the table of transitions, holds, and payments that cannot wait in their rows
\set VERBOSITY terse
\pset tuples_only on
\pset format unaligned
CREATE TABLE pay (id int PRIMARY KEY, card int, payee text, amount numeric, status text, origin text, note text,
                  decision text, created_at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON pay (card, created_at);
SELECT risk_alert.watch('pay', 'created_at', amount => 'amount', suppress => '0');
SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.create_rule('pay', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.create_rule('pay', 'blocked', $$payee = 'thief'$$, 100, alert_on_refusal => false);
SELECT risk_alert.create_feature('pay', 'tries', 'card', 'count(*)', '1 day');
SELECT risk_alert.alter_screen('pay', decision_column => 'decision', on_deny => 'mark');

-- Returns the decisions that a statement leaves, or its SQLSTATE and limit
CREATE FUNCTION try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    EXECUTE format('WITH r AS (%s RETURNING *) SELECT string_agg(COALESCE(to_jsonb(r) ->> ''decision'', ''-''), '' '') FROM r', statement)
       INTO result;
    RETURN result;
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS result = CONSTRAINT_NAME;
    RETURN concat_ws(' ', SQLSTATE, NULLIF(result, ''), CASE WHEN SQLSTATE NOT LIKE 'RA%' THEN SQLERRM END);
END $$;
CREATE FUNCTION put(id int, card int, amount numeric, status text) RETURNS text LANGUAGE sql
    RETURN try(format('INSERT INTO pay (id, card, payee, amount, status) VALUES (%s, %s, ''shop'', %s, %L)', id, card, amount, status));
CREATE FUNCTION change(id int, assignments text) RETURNS text LANGUAGE sql
    RETURN try(format('UPDATE pay SET %s WHERE id = %s', assignments, id));
CREATE FUNCTION room(card int) RETURNS numeric LANGUAGE sql
    RETURN risk_alert.limit_left('pay', 'daily', jsonb_build_object('card', card));

SELECT risk_alert.alter_stream('pay', parties => '{"card": "card", "payee": "shop"}');

-- A state depends only on the row, and drafts need a time of release.  The hint of that error works.
SELECT risk_alert.set_lifecycle('pay', paid => $$created_at < now()$$);
SELECT risk_alert.alter_stream('pay', parties => '{"lower(payee)": "shop"}');
SELECT risk_alert.alter_stream('pay', parties => '["card"]');
SELECT put(100, 100, 900, 'draft'), put(101, 100, 50, 'paid');
DO $$
DECLARE
    hint text;
BEGIN
    PERFORM risk_alert.set_lifecycle('pay', draft => 'status = ''draft''', paid => 'status IN (''sending'', ''paid'')',
                                     void => 'status = ''failed''', forced => 'origin = ''network''');
EXCEPTION WHEN object_not_in_prerequisite_state THEN
    GET STACKED DIAGNOSTICS hint = PG_EXCEPTION_HINT;
    RAISE NOTICE '%', SQLERRM;
    EXECUTE hint;
END $$;
SELECT event_time, parties, draft, paid, void, forced FROM risk_alert.streams WHERE stream = 'pay';
SELECT filter IS NULL, room(100) FROM risk_alert.limits WHERE stream = 'pay';
SELECT count(*) FROM risk_alert.check_setup() WHERE object = 'pay' AND name = 'reviews';

-- A draft is no event, even if it has a time.  It is judged when it is released, and gets that time.
INSERT INTO pay (id, card, payee, amount, status, released_at)
    SELECT n, 1, 'shop', 400, 'draft', CASE WHEN n > 1 THEN now() - n * interval '11 hours' END FROM generate_series(1, 4) n;
SELECT put(5, 1, 5000, 'draft'), change(5, $$payee = 'thief'$$), change(5, $$status = 'failed'$$), room(1);
SELECT features ->> 'tries' FROM risk_alert.risk_assess('pay', '{"card": 1, "amount": 1, "status": "new"}');
SELECT change(n, $$status = 'paid'$$) FROM generate_series(1, 3) n;
SELECT change(4, $$status = 'new'$$), room(1);
SELECT id, released_at > now() - interval '1 hour' FROM pay WHERE card = 1 ORDER BY id;

-- A stale copy changes neither the time nor the decision
SELECT change(1, $$released_at = NULL, decision = NULL$$), change(2, $$released_at = now() - interval '2 days'$$), room(1);

-- Neither does an upsert that copies the time of the proposed row.  An old unpaid row with new terms counts today.
INSERT INTO pay (id, card, payee, amount, status, released_at)
    SELECT 50 + n, 50, 'shop', 100, 'new', now() - n * interval '2 days' FROM generate_series(1, 4) n;
INSERT INTO pay (id, card, payee, amount, status) VALUES (54, 50, 'shop', 100, 'paid')
    ON CONFLICT (id) DO UPDATE SET (status, released_at) = (excluded.status, excluded.released_at);
SELECT room(50);
SELECT change(n, $$amount = 400, status = 'paid'$$) FROM generate_series(51, 53) n;

-- A row that waits or is denied cannot become paid, by any statement
SELECT put(10, 2, 900, 'new'), change(10, $$status = 'paid'$$), change(10, $$decision = 'approve'$$),
       change(10, $$status = 'paid', decision = 'approve', amount = 1$$), change(10, $$status = NULL$$);
SELECT try($$INSERT INTO pay (id, card, amount, status) VALUES (10, 2, 1, 'paid')
             ON CONFLICT (id) DO UPDATE SET status = excluded.status, decision = 'approve'$$);
MERGE INTO pay USING (VALUES (10)) v (id) ON pay.id = v.id WHEN MATCHED THEN UPDATE SET status = 'paid';
SELECT change(4, $$status = 'paid'$$), change(4, $$status = 'paid', amount = 1$$), change(4, $$decision = 'approve'$$);
CREATE FUNCTION pay_noted() RETURNS trigger LANGUAGE plpgsql AS
    $$BEGIN IF NEW.note = 'pay' THEN NEW.status := 'paid'; END IF; RETURN NEW; END$$;
CREATE TRIGGER zz_later BEFORE INSERT OR UPDATE ON pay FOR EACH ROW EXECUTE FUNCTION pay_noted();
SELECT change(10, $$note = 'pay'$$), put(11, 3, 10, 'draft'), change(11, $$note = 'pay', payee = 'thief', released_at = now()$$),
       change(11, $$note = 'pay', released_at = now()$$);
DROP TRIGGER zz_later ON pay;

-- Only a verdict changes a waiting row's decision
SELECT change(10, 'amount = 100'), change(10, $$payee = 'other'$$), change(10, $$payee = 'thief'$$), change(10, 'amount = 900');

-- An approval covers the amount and the parties, and survives everything else
SELECT risk_alert.approve_event('pay', '10');
SELECT change(10, $$note = 'x', decision = 'review'$$), change(10, 'amount = 800'), change(10, $$status = 'sending'$$),
       change(10, $$status = 'paid'$$);
SELECT put(12, 4, 700, 'new'), risk_alert.approve_event('pay', '12'), change(12, 'amount = 701'), change(12, $$status = 'paid'$$);
SELECT risk_alert.approve_event('pay', '12'), change(12, $$payee = 'other'$$);

-- Voiding ends a review and frees room.  A void row that comes back is judged again, but a verdict of denial stays.
SELECT room(4), change(12, $$status = 'failed'$$), room(4);
SELECT state FROM risk_alert.reviews WHERE event_key = '12';
SELECT risk_alert.approve_event('pay', '12');
SELECT change(12, $$status = 'new'$$), risk_alert.deny_event('pay', '12'), room(4);
SELECT change(12, $$status = 'failed'$$), change(12, $$status = 'paid', amount = 1$$), change(12, $$status = 'new', amount = 1$$);

-- A paid row that becomes a draft again raises an alert
SELECT put(16, 16, 100, 'paid'), change(16, $$status = 'draft'$$);

-- A row that is inserted void takes no room, but features count it
SELECT put(13, 5, 5000, 'failed'), room(5);
SELECT risk_alert.drain();
SELECT features ->> 'tries' FROM risk_alert.risk_assess('pay', '{"card": 5, "amount": 1, "status": "new"}');

-- A forced row is counted and alerted, but never stopped.  A paid row keeps its room, whatever its verdict.
SELECT try($$INSERT INTO pay (id, card, payee, amount, status, origin) VALUES (14, 6, 'thief', 1200, 'paid', 'network')$$), room(6);
SELECT put(15, 7, 900, 'new'), change(15, $$status = 'paid', origin = 'network'$$), risk_alert.deny_event('pay', '15'), room(7);

-- A payment that is paid at once fails, and opens a review.  After the approval, the same terms pass once.
SELECT put(20, 8, 600, 'paid');
SELECT risk_alert.drain();
SELECT put(20, 8, 600, 'paid'), risk_alert.drain();
SELECT event_key, state, refused, rules, event_amount, (SELECT value FROM risk_alert.alert_row(alert_id) WHERE column_name = 'payee')
  FROM risk_alert.reviews WHERE event_key = '20';
SELECT risk_alert.event_status('pay', '20') ->> 'decision', risk_alert.approve_event('pay', '20');
SELECT put(21, 8, 600, 'paid'), put(22, 8, 500, 'paid'), put(20, 8, 600, 'paid'), change(22, $$status = 'failed'$$), put(20, 8, 600.00, 'paid');
DELETE FROM pay WHERE id = 20;
SELECT put(20, 8, 600, 'paid'), risk_alert.drain();
SELECT risk_alert.deny_event('pay', '21'), put(21, 8, 600, 'paid');

-- decide() answers for rows that are not stored
SELECT event_key, decision, duplicate, limit_name, risk_alert.drain()
  FROM unnest('{600,600,1001}'::int[]) a,
       risk_alert.decide('pay', jsonb_build_object('id', 30, 'card', 9, 'payee', 'shop', 'amount', a, 'status', 'paid'));
SELECT risk_alert.approve_event('pay', '30');
SELECT decision, duplicate FROM generate_series(1, 2) n,
       risk_alert.decide('pay', '{"id": 30, "card": 9, "payee": "shop", "amount": 600, "status": "paid"}'::jsonb || jsonb_build_object('card', 9 + 0 * n));

-- Drafts and void rows raise no alert, and neither does the retry of an approved payment
SELECT risk_alert.drain();
SELECT event_key, count(*) FROM risk_alert.alert_events WHERE stream = 'pay' GROUP BY 1 ORDER BY event_key::int;
SELECT name, event_key FROM risk_alert.check_limits('pay');
-- Its notice counts the windows in memory, which depends on how the worker's batches fall
SET client_min_messages = warning;
SELECT count(*) FROM risk_alert.check_feature('pay', 'tries');
RESET client_min_messages;
INSERT INTO pay (id, card, payee, amount, status, released_at) VALUES (40, 40, 'thief', 5000, 'draft', now());
SET client_min_messages = error;
SELECT count(*) FROM risk_alert.backtest_events('pay') WHERE event_key = '40' AND decision <> 'approve';
RESET client_min_messages;

-- The life cycle follows renamed columns, and is part of the exported rules
ALTER TABLE pay RENAME status TO state;
ALTER TABLE pay RENAME payee TO shop;
SELECT risk_alert.export_rules('pay') AS rules \gset
SELECT count(risk_alert.deny_event('pay', event_key)) > 0 FROM risk_alert.reviews WHERE (stream, state) = ('pay', 'waiting');
SELECT risk_alert.alter_stream('pay', parties => '{}', reads_decision => true), risk_alert.set_lifecycle('pay');
SELECT num_nonnulls(parties, draft, paid, void, forced) FROM risk_alert.streams WHERE stream = 'pay';
\o /dev/null
SELECT risk_alert.import_rules('pay', :'rules', overwrite => true);
\o
SELECT parties, paid, change(4, $$state = 'paid'$$) FROM risk_alert.streams WHERE stream = 'pay';
ALTER TABLE pay DROP origin;

-- Where approval is required, an administrator cannot lift a hold by changing the life cycle or the parties
CREATE ROLE regress_life_admin IN ROLE risk_alert_admin;
GRANT ALL ON pay TO regress_life_admin;
SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION regress_life_admin;
SELECT risk_alert.set_lifecycle('pay', paid => 'false');
SELECT risk_alert.alter_stream('pay', parties => '{}');
RESET SESSION AUTHORIZATION;
RESET risk_alert.require_approval;
DROP OWNED BY regress_life_admin;
DROP ROLE regress_life_admin;

-- The features of a pack leave out drafts, like any other
CREATE TABLE packed (id int PRIMARY KEY, card int, amount int, status text, at timestamptz);
CREATE INDEX ON packed (card, at);
SET client_min_messages = error;
SELECT risk_alert.watch('packed', 'at'), risk_alert.set_lifecycle('packed', draft => $$status = 'draft'$$);
SELECT count(*) > 0 FROM risk_alert.install_pack('packed', 'card_payments', '{"card": "card", "amount": "amount"}');
INSERT INTO packed SELECT n, 1, 20, CASE WHEN n > 2 THEN 'draft' END, now() FROM generate_series(1, 50) n;
SELECT risk_alert.drain();
SELECT max(f.value::numeric) FROM risk_alert.risk_assess('packed', '{"card": 1, "amount": 20}') a, jsonb_each_text(a.features) f
  JOIN risk_alert.features d ON (d.stream, d.feature, d.aggregate) = ('packed', f.key, 'sum(1)');
SELECT risk_alert.unwatch('packed');
DROP TABLE packed;
RESET client_min_messages;

-- A column of the application's own words is no decision column
SELECT risk_alert.alter_screen('pay', decision_column => 'state');

-- A ledger has no column for a decision, generates its keys, and has the amount in JSON
CREATE TABLE accounts (id int PRIMARY KEY, owner int, iban text);
INSERT INTO accounts SELECT n, n, 'DE' || n FROM generate_series(1, 3) n;
CREATE TABLE transfers (id serial PRIMARY KEY, payer int, payee int, body jsonb, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('transfers', 'at', amount => $$(body ->> 'units')::numeric$$);
SELECT risk_alert.add_screen('transfers', on_deny => 'error') IS NOT NULL;
SELECT risk_alert.create_rule('transfers', 'large', $$(body ->> 'units')::numeric > 500$$, decision => 'review');
SELECT risk_alert.set_lifecycle('transfers', paid => 'true');
SELECT risk_alert.alter_stream('transfers', review_within => '1 hour', parties => '{"payer": "account", "payee": "account"}');
CREATE FUNCTION transfer(payer int, payee int, units int) RETURNS text LANGUAGE sql
    RETURN try(format('INSERT INTO transfers (payer, payee, body) VALUES (%s, %s, %L)', payer, payee, jsonb_build_object('units', units)));
SELECT transfer(1, 2, 100), transfer(1, 2, 900), transfer(1, 2, 900), risk_alert.drain();
SELECT event_key, event_amount, risk_alert.approve_event(stream, event_key) FROM risk_alert.reviews WHERE stream = 'transfers';
SELECT transfer(1, 3, 900), transfer(1, 2, 901), transfer(1, 2, 900), transfer(1, 2, 900);

-- An application that makes a new key for each attempt can never use an approval.  That is reported, and the remedy works.
CREATE TABLE captures (id text PRIMARY KEY, card int, amount int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('captures', 'at', entity => 'card', amount => 'amount'), risk_alert.set_lifecycle('captures', paid => 'true'),
       risk_alert.create_rule('captures', 'large', 'amount > 500', decision => 'review'),
       risk_alert.add_screen('captures', on_deny => 'error') IS NOT NULL, risk_alert.alter_stream('captures', review_within => '1 hour');
CREATE FUNCTION capture(n int) RETURNS text LANGUAGE sql RETURN try(format('INSERT INTO captures VALUES (%s, 1, 900)', n));
CREATE VIEW unused AS SELECT description FROM risk_alert.check_setup() WHERE (name, object) = ('reviews', 'captures');
SELECT capture(1), capture(2), capture(3), risk_alert.drain();
SELECT risk_alert.approve_event('captures', n::text) FROM generate_series(1, 3) n;
TABLE unused;
ALTER TABLE captures ALTER id SET DEFAULT gen_random_uuid();
SELECT risk_alert.set_lifecycle('captures', paid => 'true');
SELECT capture(4), risk_alert.drain();
SELECT risk_alert.approve_event('captures', '4');
SELECT capture(5);
SELECT count(*) FROM unused;
DROP VIEW unused;

-- An approval does not cover another party that a referenced row gives the payment
CREATE TABLE payouts (id int PRIMARY KEY, account int, amount int, sent bool, decision text, at timestamptz DEFAULT now());
SELECT risk_alert.watch('payouts', 'at', amount => 'amount');
SELECT risk_alert.create_reference('payouts', 'a', 'accounts', 'a.id = event.account');
SELECT risk_alert.create_rule('payouts', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.set_lifecycle('payouts', paid => 'sent');
SELECT risk_alert.add_screen('payouts', decision_column => 'decision') IS NOT NULL;
SELECT risk_alert.alter_stream('payouts', review_within => '1 hour', parties => '{"a.iban": "iban"}');
SELECT try('INSERT INTO payouts VALUES (1, 1, 900, false), (2, 2, 900, false)');
SELECT risk_alert.approve_event('payouts', '1'), risk_alert.approve_event('payouts', '2');
UPDATE accounts SET iban = 'XX' WHERE id = 2;
SELECT try('UPDATE payouts SET sent = true WHERE id = 1'), try('UPDATE payouts SET sent = true WHERE id = 2'), risk_alert.drain();
SELECT try('UPDATE payouts SET sent = true WHERE id = 2');
SELECT risk_alert.approve_event('payouts', '2'), try('UPDATE payouts SET sent = true WHERE id = 2');
SELECT risk_alert.drop_reference('payouts', 'a');

-- An amount that a referenced row raises is judged when the payment becomes paid, and alerted if it exceeds a limit
CREATE TABLE quotes (id int PRIMARY KEY, total int);
INSERT INTO quotes VALUES (11, 100), (12, 600), (13, 100), (14, 600);
SELECT risk_alert.create_reference('payouts', 'q', 'quotes', 'q.id = event.id'), risk_alert.alter_rule('payouts', 'large', 'q.total > 500');
CREATE INDEX ON payouts (account, at);
SET client_min_messages = warning;
SELECT risk_alert.alter_stream('payouts', amount => 'q.total'),
       risk_alert.create_limit('payouts', 'daily', 'account', 'q.total', '1 day', 1500, filter => 'id > 10');
RESET client_min_messages;
SELECT try('INSERT INTO payouts (id, account, sent) SELECT id, 3 + id / 13, false FROM quotes ORDER BY id'), risk_alert.drain();
SELECT risk_alert.approve_event('payouts', '12'), risk_alert.approve_event('payouts', '14');
UPDATE quotes SET total = total + 450 WHERE id <= 12;
SELECT try(format('UPDATE payouts SET sent = true WHERE id = %s', id)) FROM generate_series(11, 14) id;
SELECT risk_alert.drain();
SELECT count(*) > 0 FROM risk_alert.alert_events WHERE stream = 'payouts' AND 'daily' = ANY (rules);

-- The review of a draft that is paid at once is tied to its row.  A lower amount does not get past it, and another row with
-- the same terms cannot use its approval.
CREATE TABLE bills (id serial PRIMARY KEY, customer int, amount int, status text, at timestamptz);
INSERT INTO bills (customer, amount, status) SELECT 1, 900, 'draft' FROM generate_series(1, 3);
SELECT risk_alert.watch('bills', 'at', entity => 'customer', amount => 'amount'),
       risk_alert.set_lifecycle('bills', draft => $$status = 'draft'$$, paid => $$status = 'paid'$$, void => $$status = 'failed'$$),
       risk_alert.create_rule('bills', 'large', 'amount > 500', decision => 'review'),
       risk_alert.add_screen('bills', on_deny => 'error') IS NOT NULL, risk_alert.alter_stream('bills', review_within => '1 hour');
CREATE FUNCTION settle(id int, amount int) RETURNS text LANGUAGE sql
    RETURN try(format('UPDATE bills SET status = ''paid'', amount = %s WHERE id = %s', amount, id));
SELECT settle(1, 900), settle(2, 900), risk_alert.drain();
SELECT settle(1, 499), risk_alert.drain();
SELECT event_key, fate FROM risk_alert.payment_fates('bills') ORDER BY 1;
SELECT risk_alert.approve_event('bills', '1'), risk_alert.deny_event('bills', '2');
SELECT settle(3, 900), settle(2, 499), settle(1, 900), risk_alert.drain();
UPDATE bills SET status = 'failed' WHERE id = 2;
SELECT event_key, fate FROM risk_alert.payment_fates('bills') ORDER BY 1;

-- A draft that is inserted by the same transaction has another key in the retry
CREATE FUNCTION bill_and_settle() RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO bills (customer, amount, status) VALUES (2, 900, 'draft');
    UPDATE bills SET status = 'paid' WHERE customer = 2;
    RETURN 'paid';
EXCEPTION WHEN SQLSTATE 'RA003' THEN
    RETURN SQLSTATE;
END $$;
SELECT bill_and_settle(), risk_alert.drain();
SELECT risk_alert.approve_event('bills', '4');
SELECT bill_and_settle();

-- An earlier UPDATE in the transaction, as by an ORM, changes none of that
INSERT INTO bills (id, customer, amount, status) SELECT n, 3, 900, 'draft' FROM generate_series(1001, 1003) n;
CREATE FUNCTION save_and_settle(id int) RETURNS text LANGUAGE sql
BEGIN ATOMIC
    UPDATE bills b SET customer = 3 WHERE b.id = $1;
    SELECT settle($1, 900);
END;
SELECT save_and_settle(1001), save_and_settle(1002), settle(1003, 900), risk_alert.drain();
SELECT risk_alert.approve_event('bills', '1001'), risk_alert.deny_event('bills', '1002'), risk_alert.approve_event('bills', '1003');
SELECT save_and_settle(1002), try($$UPDATE bills SET id = 1004, amount = 1, status = 'paid' WHERE id = 1002$$), settle(1001, 900);
SELECT try($$INSERT INTO bills (id, status) VALUES (1005, 'draft')$$), save_and_settle(1003);

-- A condition "paid" that matches no row is warned of
INSERT INTO bills (customer, amount, status) SELECT n, 1, 'paid' FROM generate_series(100, 200) n;
SELECT risk_alert.set_lifecycle('bills', draft => $$status = 'draft'$$, paid => $$status = 'PAID'$$);

-- A paid row may lose its customer, but that frees room under a limit, and raises an alert
SET client_min_messages = error;
CREATE INDEX ON bills (customer, at);
SELECT risk_alert.set_lifecycle('bills', draft => $$status = 'draft'$$, paid => $$status = 'paid'$$),
       risk_alert.create_limit('bills', 'daily', 'customer', 'amount', '1 day', 2000, filter => 'customer IS NOT NULL');
SELECT try('UPDATE bills SET customer = NULL WHERE customer = 100');
SELECT risk_alert.drain();
SELECT reason FROM risk_alert.open_alerts WHERE stream = 'bills' AND reason ~ 'frees';

-- A draft whose denial has lapsed gets a review of its own when it is released
ALTER TABLE bills ADD decision text;
SELECT risk_alert.alter_screen('bills', decision_column => 'decision') IS NOT NULL;
UPDATE risk_alert.review SET in_force_until = now() - interval '1 second' WHERE event_key = '1002';
SELECT try($$UPDATE bills SET status = 'new', customer = 4 WHERE id = 1002$$);
SELECT state, refused FROM risk_alert.reviews WHERE (stream, event_key) = ('bills', '1002');

SELECT risk_alert.drain();
SELECT risk_alert.unwatch(s, force => true) FROM unnest('{pay,transfers,payouts,captures,bills}'::text[]) s;
DELETE FROM risk_alert.alert WHERE stream IN ('pay', 'transfers', 'payouts', 'captures', 'bills');
DELETE FROM risk_alert.refused_event WHERE stream IN ('pay', 'transfers', 'payouts', 'captures', 'bills');
DROP FUNCTION save_and_settle, settle, bill_and_settle, capture, put, change, room, transfer, try, pay_noted;
DROP TABLE pay, transfers, payouts, accounts, quotes, captures, bills;
