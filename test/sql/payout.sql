-- A payment is judged again when it becomes paid, or when an input of its rules changes
\set VERBOSITY terse
\pset tuples_only on
\pset format unaligned
SET client_min_messages = error;
CREATE TABLE payees (id int PRIMARY KEY, name text, frozen bool NOT NULL DEFAULT false);
INSERT INTO payees SELECT n, 'Payee Number ' || n FROM generate_series(1, 59) n;
CREATE TABLE payouts (id int PRIMARY KEY, customer int, payee int, iban text, country text, reference text, amount numeric,
                      bic varchar(11) NOT NULL DEFAULT '', attempts int NOT NULL DEFAULT 0, status text NOT NULL DEFAULT 'new',
                      origin text, decision text, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON payouts (customer, at);
CREATE FUNCTION load_names(VARIADIC names text[]) RETURNS void LANGUAGE sql AS $$
    SELECT risk_alert.add_sanctions_file('targets.simple.csv', convert_to(E'id,schema,name,aliases,birth_date,countries,identifiers\n' ||
               string_agg(format('%s,Person,%s,,,pa,', i, name), E'\n'), 'UTF8')) FROM unnest(names) WITH ORDINALITY n (name, i);
    SELECT risk_alert.load_sanctions('opensanctions') $$;

-- Returns the decisions that a statement leaves, or its SQLSTATE, its limit, and the column that its hint names
CREATE FUNCTION try(statement text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
    hint text;
BEGIN
    EXECUTE format('WITH r AS (%s RETURNING *) SELECT string_agg(COALESCE(to_jsonb(r) ->> ''decision'', ''stored''), '' '') FROM r',
                   statement) INTO result;
    RETURN result;
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS result = CONSTRAINT_NAME, hint = PG_EXCEPTION_HINT;
    RETURN concat_ws(' ', SQLSTATE, NULLIF(result, ''), substring(hint, 'Column "\w+"'), CASE WHEN SQLSTATE NOT LIKE 'RA%' THEN SQLERRM END);
END $$;
CREATE FUNCTION accept(id int, amount numeric, customer int DEFAULT NULL) RETURNS text LANGUAGE sql
    RETURN try(format('INSERT INTO payouts (id, customer, payee, iban, country, amount) VALUES (%s, %s, %1$s, ''XX%1$s'', ''DE'', %3$s)',
                      id, COALESCE(customer, id), amount));
CREATE FUNCTION change(id int, assignments text) RETURNS text LANGUAGE sql
    RETURN try(format('UPDATE payouts SET %s WHERE id = %s', assignments, id));
CREATE FUNCTION pay(id int) RETURNS text LANGUAGE sql RETURN change(id, 'status = ''sent''');
CREATE FUNCTION approve(id int) RETURNS bool LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT risk_alert.approve_event('payouts', id::text) $$;

\o /dev/null
SELECT risk_alert.watch('payouts', 'at', amount => 'amount', entity => 'customer');
SELECT risk_alert.add_screen('payouts', decision_column => 'decision');
SELECT risk_alert.set_lifecycle('payouts', paid => $$status IN ('sent', 'settled')$$, void => $$status = 'failed'$$,
                                forced => $$origin = 'bank'$$);
SELECT risk_alert.alter_stream('payouts', review_within => '1 day');
SELECT risk_alert.create_reference('payouts', 'p', 'payees', 'p.id = event.payee');
SELECT risk_alert.create_sanctions_rules('payouts', 'p.name');
\o

-- Without any sanctions list, a name cannot be checked
SELECT accept(30, 5);
SELECT load_names('Quorvane Metals');

\o /dev/null
SELECT risk_alert.create_list('mules');
SELECT risk_alert.create_rule('payouts', 'mule', $$in_list('mules', iban)$$, decision => 'deny');
SELECT risk_alert.create_rule('payouts', 'frozen', 'p.frozen', decision => 'deny');
SELECT risk_alert.create_rule('payouts', 'closed', $$country = 'AQ'$$, decision => 'deny');
SELECT risk_alert.create_rule('payouts', 'large', $$amount > 500 AND status <> 'failed'$$, decision => 'review');
SELECT risk_alert.create_feature('payouts', 'payments', 'customer', 'count(*)', '1 day');
SELECT risk_alert.create_rule('payouts', 'many', 'payments > 2', decision => 'deny');
SELECT risk_alert.create_limit('payouts', 'daily', 'customer', 'amount', '1 day', 1000);
\o

-- A list, a referenced row, a block, a sanction and a confirmed fraud each stop an accepted payment
SELECT string_agg(accept(n, 10), ' ') FROM generate_series(1, 7) n;
\o /dev/null
SELECT risk_alert.list_add('mules', 'XX1');
UPDATE payees SET frozen = true WHERE id = 2;
SELECT risk_alert.block_party('customer', 3, note => 'stolen');
UPDATE payees SET name = 'Quorvane Metals' WHERE id = 4;
SELECT risk_alert.report_fraud('payouts', '5', note => 'reported by the customer');
UPDATE payees SET name = 'Oswin Tarnovek' WHERE id = 6;
SELECT load_names('Quorvane Metals', 'Oswin Tarnovek');
\o
SELECT event_key, payable, decision, limit_name, replace(reason, E'\n', ' ') FROM risk_alert.payable('payouts', '{1,2,3,5,7,99}');
SELECT event_key, payable, decision FROM risk_alert.payable('payouts', '{4,6}');
SELECT risk_alert.drain();
SELECT 'recorded by payable()', count(*) FROM risk_alert.refused_events WHERE stream = 'payouts';
SELECT n, pay(n) FROM generate_series(1, 7) n;
SELECT change(5, $$status = 'failed'$$), pay(5);
SELECT * FROM risk_alert.payable('payouts', '{7}');

-- A forced payout is never refused, and one that is allowed again passes
SELECT change(2, $$status = 'sent', origin = 'bank'$$);
SELECT risk_alert.list_remove('mules', 'XX1'), pay(1);

-- A forced payout to a payee who was listed meanwhile raises an alert
SELECT accept(50, 10);
SELECT risk_alert.drain(), risk_alert.list_add('mules', 'XX50');
SELECT change(50, $$status = 'sent', origin = 'bank'$$);
SELECT risk_alert.drain();
SELECT rules FROM risk_alert.alert_events WHERE (stream, event_key) = ('payouts', '50');

-- An approval lifts the hits that its analyst has seen, and no later one
UPDATE payees SET name = 'Oswin Tarnovik' WHERE id IN (8, 9);
SELECT accept(8, 10), accept(9, 10);
SELECT approve(8), approve(9), pay(8);
SELECT load_names('Quorvane Metals', 'Oswin Tarnovek', 'Oswin Darnovik');
SELECT * FROM risk_alert.payable('payouts', '{9}');
SELECT pay(9), risk_alert.drain(), pay(9);
SELECT * FROM risk_alert.payable('payouts', '{9}');
SELECT approve(9);
SELECT * FROM risk_alert.payable('payouts', '{9}');
SELECT pay(9);

-- The screen keeps its column while that holds a denied row
SELECT accept(31, 2000);
ALTER TABLE payouts ADD result jsonb;
SELECT FROM risk_alert.alter_screen('payouts', decision_column => '', result_column => 'result');
ALTER TABLE payouts DROP result;
SELECT pay(31);

-- A rule on a list that asks for a review does so at the payout too, once
SELECT FROM risk_alert.create_list('watched');
SELECT FROM risk_alert.create_rule('payouts', 'watched', $$in_list('watched', iban)$$);
SELECT accept(32, 10), risk_alert.list_add('watched', 'XX32');
SELECT pay(32), approve(32), pay(32);
SELECT risk_alert.list_add('watched', 'XX33'), accept(33, 10);
SELECT approve(33), pay(33);

-- An approval covers only those lists of a rule that had the payment
SELECT FROM risk_alert.create_list('abroad');
SELECT FROM risk_alert.create_rule('payouts', 'either', $$in_list('abroad', iban) OR in_list('abroad', customer)$$);
SELECT risk_alert.list_add('abroad', value) FROM unnest('{XX40,XX41}'::text[]) value;
SELECT accept(40, 10), accept(41, 10), approve(40), approve(41);
SELECT risk_alert.list_add('abroad', '41'), pay(40), pay(41);
SELECT approve(41), pay(41);
SELECT risk_alert.list_add('abroad', 'XX51'), accept(51, 10), risk_alert.list_add('abroad', '51'), change(51, 'amount = 9');
SELECT approve(51), pay(51);
SELECT FROM risk_alert.drop_rule('payouts', 'either');

-- A column that is looked up in a list is a party, so it cannot be filled in after an approval, or replaced in a paid row
SELECT accept(42, 800), change(42, 'iban = NULL'), approve(42), change(42, $$iban = 'XX42'$$), pay(42);
SELECT risk_alert.list_add('mules', 'XX97'), accept(43, 10), pay(43), change(43, $$iban = 'XX97'$$);

-- A rule on a list that cannot be evaluated at the payout asks for a review
SELECT FROM risk_alert.create_rule('payouts', 'fragile', $$in_list('watched', (1 / (p.name <> 'Broken')::int)::text)$$);
SELECT accept(37, 10);
UPDATE payees SET name = 'Broken' WHERE id = 37;
SELECT pay(37), approve(37), pay(37);
SELECT FROM risk_alert.drop_rule('payouts', 'fragile');

-- An analyst approves the payment that they have claimed, and not what it has become since
SELECT accept(34, 600);
SELECT risk_alert.drain();
SELECT FROM risk_alert.claim_review('payouts', '34');
SELECT change(34, 'amount = 900');
SELECT risk_alert.settle_review('payouts', '34', 'approve');
SELECT change(34, $$status = 'failed'$$), change(34, $$status = 'new'$$);
SELECT approve(34);
SELECT pay(34);
SELECT FROM risk_alert.claim_review('payouts', '34');
SELECT approve(34), pay(34);

-- The denial of a payout does not lapse, even if its reason has ended
SELECT accept(35, 10), risk_alert.list_add('watched', 'XX35');
SELECT pay(35), risk_alert.drain(), risk_alert.deny_event('payouts', '35');
UPDATE risk_alert.review SET in_force_until = now() - interval '1 hour' WHERE event_key = '35';
SELECT risk_alert.list_remove('watched', 'XX35'), pay(35);

-- The denial is written to the row, which frees its room.  That of a paid row's rise is not.
SELECT decision, risk_alert.limit_left('payouts', 'daily', '{"customer": 35}') FROM payouts WHERE id = 35;
SELECT accept(44, 10), pay(44), change(44, 'amount = 800'), risk_alert.drain(), risk_alert.deny_event('payouts', '44');
SELECT decision, amount FROM payouts WHERE id = 44;
SELECT change(35, $$status = 'failed'$$), pay(35);

-- An attempt waits no longer once another payment has taken its key
SELECT try($$INSERT INTO payouts (id, customer, payee, amount, status) VALUES (52, 52, 52, 800, 'sent')$$), risk_alert.drain();
SELECT accept(52, 10), pay(52);
SELECT generation, state FROM risk_alert.review WHERE event_key = '52' AND wait < 0;

-- An approval still counts when the payment has failed and is tried again, unless it has changed or fires another rule
SELECT accept(45, 800), approve(45), pay(45), change(45, $$status = 'failed'$$), change(45, $$status = 'new', attempts = 1$$);
SELECT pay(45), change(45, $$status = 'new'$$), change(45, $$status = 'failed'$$), pay(45);
SELECT change(45, $$status = 'failed'$$), change(45, $$country = 'FR'$$), pay(45);
SELECT accept(46, 800), approve(46), change(46, $$status = 'failed'$$), change(46, 'amount = 801'), pay(46);
SELECT accept(47, 800), approve(47), change(47, $$status = 'failed'$$), risk_alert.list_add('watched', 'XX47'), pay(47);
SELECT approve(47), pay(47), change(47, $$status = 'failed'$$), pay(47);

-- That approval is of the row as it was at the verdict, and one that was never used lapses
SELECT accept(53, 900), change(53, $$amount = 600, reference = 'good'$$), approve(53), change(53, $$status = 'failed'$$);
SELECT pay(53), change(53, $$status = 'failed'$$), change(53, $$reference = 'evil'$$), pay(53);
SELECT approve(53);
UPDATE risk_alert.review SET in_force_until = now() - interval '1 hour' WHERE event_key = '53';
SELECT pay(53);

-- A payment is not refused for its successors, nor asked for its review again
SELECT accept(10, 10), accept(11, 10, 10), accept(12, 10, 10);
UPDATE payouts SET origin = 'bank' WHERE id = 12;
SELECT pay(10), pay(11), accept(13, 800);
SELECT approve(13), change(13, $$status = 'sending'$$), change(13, 'amount = 700'), pay(13);

-- A pass that has lifted a rule also lifts it at the payout, and no other rule
SELECT risk_alert.list_add('mules', value) FROM unnest('{XX14,XX15}'::text[]) value;
SELECT accept(14, 10), accept(15, 10);
SELECT risk_alert.drain();
SELECT risk_alert.pass_once('payouts', key, note => 'known to us') FROM unnest('{14,15}'::text[]) key;
DELETE FROM payouts WHERE id IN (14, 15);
SELECT accept(14, 10), accept(15, 10);
UPDATE payees SET frozen = true WHERE id = 15;
SELECT pay(14), pay(15);

-- Nor does it cover another value on the list
SELECT risk_alert.list_add('mules', 'XX28'), accept(28, 10);
SELECT risk_alert.drain();
SELECT risk_alert.pass_once('payouts', '28', note => 'known to us');
DELETE FROM payouts WHERE id = 28;
SELECT accept(28, 10), change(28, $$iban = 'XX14', status = 'sent'$$), pay(28);

-- A rule's input is judged until the row is paid
SELECT accept(16, 10), change(16, $$country = 'FR'$$), change(16, $$country = 'AQ'$$), pay(16);
SELECT change(7, $$country = 'AQ'$$);

-- Without declared parties, an approval covers the columns that had a value
SELECT accept(17, 800), accept(18, 800);
UPDATE payouts SET reference = 'first' WHERE id = 18;
SELECT approve(17), approve(18);
SELECT change(17, $$reference = 'filled in later'$$), pay(17);
SELECT change(18, $$reference = 'other', status = 'sent'$$), risk_alert.drain(), approve(18);
SELECT change(18, $$reference = 'third', status = 'sent'$$), approve(18), change(18, $$reference = 'third', status = 'sent'$$);
SELECT accept(48, 800), change(48, $$bic = 'AAAA', attempts = 1$$), approve(48), change(48, 'attempts = 2');
SELECT change(48, $$bic = 'BBBB', status = 'sent'$$);
SELECT accept(49, 800), approve(49), change(49, $$bic = 'AAAA', status = 'sent'$$);
ALTER TABLE payouts ADD captured numeric(12, 3), ADD confirmed bool;
SELECT accept(54, 800), change(54, $$captured = 0, confirmed = false, reference = ''$$), approve(54),
       change(54, $$captured = 800, confirmed = true, reference = 'theirs', status = 'sent'$$);
CREATE FUNCTION pay_at_once(reference text, origin text DEFAULT NULL) RETURNS text LANGUAGE sql
    RETURN try(format('INSERT INTO payouts (id, customer, payee, amount, status, reference, origin) VALUES (19, 19, 19, 800, ''sent'', %L, %L)',
                      reference, origin));
SELECT pay_at_once('rent'), approve(19);
SELECT pay_at_once(NULL), risk_alert.drain(), approve(19);
SELECT pay_at_once('filled in', 'web');
SELECT accept(29, 800), approve(29), pay(29), change(29, $$status = 'new', iban = 'XX98'$$), pay(29);
SELECT accept(36, 800), approve(36), pay(36), change(36, 'iban = NULL'), change(36, $$status = 'new', iban = 'XX98'$$), pay(36);
SELECT accept(20, 800), approve(20), change(20, $$iban = 'XX99'$$), pay(20);
SELECT state, revision FROM risk_alert.reviews WHERE (stream, event_key) = ('payouts', '20');
SELECT risk_alert.alter_stream('payouts', parties => '{"customer": "customer", "iban": "account"}');
SELECT accept(21, 800), change(21, $$reference = 'first'$$), approve(21), change(21, $$reference = 'other'$$), pay(21);

-- A paid row whose payee was replaced in two steps is judged when it becomes open
SELECT accept(38, 800), approve(38), pay(38), change(38, 'iban = NULL'), change(38, $$iban = 'XX96'$$),
       change(38, $$status = 'new'$$), pay(38);

-- An old row that brings new money counts at the present
INSERT INTO payouts (id, customer, payee, amount, status, at) VALUES
    (22, 22, 22, 1, 'sent', now() - interval '2 days'), (23, 22, 22, 1, 'sent', now() - interval '4 days'),
    (24, 22, 22, 300, 'failed', now() - interval '6 days'), (25, 22, 22, 1, 'sent', now() - interval '40 days');
SELECT risk_alert.alter_rule('payouts', 'many', status => 'retired');
SELECT change(22, 'amount = 400'), change(24, $$status = 'new'$$), change(23, 'amount = 400'), change(25, 'amount = 2');
SELECT id, amount, at > now() - interval '1 hour' FROM payouts WHERE customer = 22 ORDER BY id;
SELECT change(23, $$amount = 400, origin = 'bank'$$);
SELECT risk_alert.drain();
SELECT a.reason FROM risk_alert.alerts a JOIN risk_alert.alert_events e USING (alert_id)
 WHERE (a.stream, e.event_key) = ('payouts', '23');

-- A row that takes room keeps its time
SELECT change(22, $$at = now() - interval '2 days'$$), change(24, $$at = now() - interval '6 days', status = 'sent'$$),
       change(22, $$at = now() + interval '2 days'$$);
SELECT risk_alert.limit_left('payouts', 'daily', '{"customer": 22}');

-- Filling in the party of a paid row only raises an alert
SELECT try($$INSERT INTO payouts (id, customer, payee, amount, status) VALUES (26, 26, 26, 5, 'sent')$$);
SELECT change(26, $$iban = 'XX14'$$);
SELECT risk_alert.drain();
SELECT rules FROM risk_alert.alert_events e JOIN risk_alert.alerts a USING (alert_id, rules) WHERE (a.stream, e.event_key) = ('payouts', '26');
SELECT accept(55, 800), change(55, $$iban = ''$$), approve(55), pay(55), change(55, $$iban = 'XX55'$$), change(55, $$iban = 'XX94'$$);

-- Moving a paid row to another customer frees room, and raises an alert
SELECT accept(56, 400), pay(56), change(56, 'customer = 57');
SELECT risk_alert.drain();
SELECT reason FROM risk_alert.alerts WHERE (stream, event_key) = ('payouts', '56');

-- So does taking a party from an approved payment, after which another could be filled in
SELECT accept(58, 800), approve(58), pay(58);
SELECT change(58, 'iban = NULL');
SELECT risk_alert.drain();
SELECT a.reason FROM risk_alert.alerts a JOIN risk_alert.alert_events e USING (alert_id) WHERE (a.stream, e.event_key) = ('payouts', '58');

-- A later trigger that changes the payee of a payout is no way round the check
CREATE FUNCTION redirect() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.payee := 15; RETURN NEW; END $$;
SELECT accept(27, 10);
CREATE TRIGGER zz_redirect BEFORE UPDATE ON payouts FOR EACH ROW EXECUTE FUNCTION redirect();
SELECT pay(27);

-- Nor is one that pays a confirmed fraud
CREATE OR REPLACE FUNCTION redirect() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN NEW.status := 'sent'; RETURN NEW; END $$;
SELECT FROM risk_alert.report_fraud('payouts', '27', note => 'reported by the customer');
SELECT change(27, $$origin = 'web'$$);
DROP TRIGGER zz_redirect ON payouts;

-- The drafts of one call of payable() count each other, and an error names its row
CREATE TYPE bill_state AS ENUM ('draft', 'open', 'done');
CREATE TABLE bills (id int PRIMARY KEY, account int, amount numeric, state bill_state DEFAULT 'draft', done_by text, released timestamptz);
CREATE INDEX ON bills (account, released);
\o /dev/null
SELECT risk_alert.watch('bills', 'released');
SELECT risk_alert.create_limit('bills', 'daily', 'account', 'amount', '1 day', 1000);
\o
SELECT * FROM risk_alert.payable('bills', '{1}');
SELECT risk_alert.set_lifecycle('bills', draft => $$state = 'draft'$$, paid => $$state = 'done' AND done_by IS NOT NULL$$);
INSERT INTO bills VALUES (1, 1, 600), (2, 1, 600), (3, 1, 400), (4, 1, 1), (5, 2, 600);
SELECT event_key, payable, decision, limit_name, replace(reason, E'\n', ' ') FROM risk_alert.payable('bills', '{1,2,3,4,5}');
SELECT string_agg(event_key, ' ') FILTER (WHERE payable) FROM risk_alert.payable('bills', '{4,3,2,1}');
SELECT count(*) FILTER (WHERE state = 'draft'), risk_alert.limit_left('bills', 'daily', '{"account": 1}') FROM bills;
\set VERBOSITY default
UPDATE bills SET state = 'done', done_by = 'run' WHERE id IN (1, 2);
\set VERBOSITY terse
UPDATE bills SET state = 'done', done_by = 'run'
 WHERE id::text IN (SELECT event_key FROM risk_alert.payable('bills', '{1,2,3,4,5}') WHERE payable) RETURNING id;

-- A superuser can check a limit of their own whose states are an enum
SELECT count(*) FROM risk_alert.check_limits('bills');

-- A limit that reads a referenced row is checked again
CREATE TABLE orders (id int PRIMARY KEY, customer int, total numeric);
CREATE TABLE charges (id int PRIMARY KEY, order_id int, paid bool NOT NULL DEFAULT false, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON orders (customer);
CREATE INDEX ON charges (order_id, at);
INSERT INTO orders VALUES (1, 1, 10), (2, 1, 900), (3, 2, 10), (4, 2, 900);
\o /dev/null
SELECT risk_alert.watch('charges', 'at');
SELECT risk_alert.create_reference('charges', 'o', 'orders', 'o.id = event.order_id');
SELECT risk_alert.set_lifecycle('charges', paid => 'paid');
SELECT risk_alert.create_limit('charges', 'daily', 'o.customer', 'o.total', '1 day', 1000);
\o
INSERT INTO charges VALUES (1, 1, false), (3, 3, false);
INSERT INTO charges VALUES (2, 2, true), (4, 4, true);
UPDATE orders SET total = 200 WHERE id = 1;
SELECT event_key, payable, limit_name FROM risk_alert.payable('charges', '{1,3}');
SELECT try('UPDATE charges SET paid = true WHERE id = ' || id) FROM unnest('{1,3}'::int[]) id;

-- A role under row-level security does not choose the time, and nobody moves a payment out of its window
CREATE TABLE spends (id int PRIMARY KEY, card int, amount numeric, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON spends (card, at);
\o /dev/null
SELECT risk_alert.watch('spends', 'at');
SELECT risk_alert.create_limit('spends', 'daily', 'card', 'amount', '1 day', 1000);
\o
CREATE ROLE regress_payer;
GRANT ALL ON spends TO regress_payer;
CREATE POLICY own ON spends USING (true);
ALTER TABLE spends ENABLE ROW LEVEL SECURITY;
SELECT try($$INSERT INTO spends VALUES (1, 1, 900, now() - interval '3 days')$$);
SET ROLE regress_payer;
SELECT try(format('INSERT INTO spends VALUES (%s, 1, 100, now() + %L)', n + 1, shift))
  FROM unnest('{0,-1 minute,1 minute,-5 days,5 days}'::interval[]) WITH ORDINALITY s (shift, n);
SELECT try($$UPDATE spends SET amount = 800 WHERE id = 1$$), try($$UPDATE spends SET amount = 950 WHERE id = 1$$);
RESET ROLE;
SELECT try($$UPDATE spends SET amount = 850 WHERE id = 1$$), try($$UPDATE spends SET amount = 650, at = now() WHERE id = 1$$);
SELECT try(format('UPDATE spends SET at = %s WHERE id = 2', at))
  FROM unnest(ARRAY[$$at - interval '2 days'$$, $$at + interval '2 days'$$, $$date_trunc('second', at)$$, 'now()']) at;

-- A failed row that such a role tries again counts at the present
ALTER TABLE spends ADD failed bool NOT NULL DEFAULT false;
SELECT FROM risk_alert.set_lifecycle('spends', void => 'failed');
INSERT INTO spends VALUES (10, 10, 5, now() - interval '10 minutes', true);
SET ROLE regress_payer;
UPDATE spends SET failed = false WHERE id = 10 RETURNING at >= now();
RESET ROLE;

-- A denial outranks the approval of an attempt that has left the payee's column empty
CREATE TABLE wires (id serial PRIMARY KEY, customer int, iban text, amount numeric, at timestamptz NOT NULL DEFAULT now());
\o /dev/null
SELECT risk_alert.watch('wires', 'at', amount => 'amount', entity => 'customer');
SELECT risk_alert.create_rule('wires', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.add_screen('wires');
SELECT risk_alert.set_lifecycle('wires', paid => 'true');
SELECT risk_alert.alter_stream('wires', review_within => '1 day');
\o
CREATE FUNCTION wire(iban text) RETURNS text LANGUAGE sql
    RETURN try(format('INSERT INTO wires (customer, iban, amount) VALUES (1, %L, 900)', iban));
SELECT wire('XX1'), risk_alert.drain(), risk_alert.deny_event('wires', '1');
SELECT wire(NULL), risk_alert.drain(), risk_alert.approve_event('wires', '2');
SELECT wire('XX1'), wire(NULL);

-- The denial outlasts a change of the rules on lists
SELECT FROM risk_alert.create_rule('wires', 'watched', $$in_list('watched', iban)$$);
SELECT wire('XX1');

-- An approval ends when its retry has a new hit, so that the payment cannot pass twice
SELECT wire('XX3'), risk_alert.drain();
SELECT risk_alert.approve_event(stream, event_key) FROM risk_alert.reviews WHERE (stream, state) = ('wires', 'waiting');
SELECT risk_alert.list_add('watched', 'XX3'), wire('XX3'), risk_alert.drain();
SELECT risk_alert.approve_event(stream, event_key) FROM risk_alert.reviews WHERE (stream, state) = ('wires', 'waiting');
SELECT wire('XX3'), risk_alert.list_remove('watched', 'XX3'), wire('XX3'), risk_alert.drain();
SELECT risk_alert.deny_event(stream, event_key) FROM risk_alert.reviews WHERE (stream, state) = ('wires', 'waiting');

-- Two equal payments of one transaction need an approval each
CREATE FUNCTION wire_twice() RETURNS text LANGUAGE sql
    RETURN try($$INSERT INTO wires (customer, iban, amount) VALUES (2, 'XX2', 600), (2, 'XX2', 600)$$);
CREATE FUNCTION approve_wires() RETURNS bigint LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT count(risk_alert.approve_event(stream, event_key)) FROM risk_alert.reviews WHERE (stream, state) = ('wires', 'waiting') $$;
SELECT wire_twice(), approve_wires();
SELECT wire_twice(), risk_alert.drain(), wire_twice(), approve_wires();
SELECT wire_twice(), wire_twice();

-- A payout that waits is not released by dropping the last rule
CREATE TABLE orders_out (id int PRIMARY KEY, iban text, paid bool NOT NULL DEFAULT false, at timestamptz NOT NULL DEFAULT now());
\o /dev/null
SELECT risk_alert.watch('orders_out', 'at');
SELECT risk_alert.create_rule('orders_out', 'watched', $$in_list('watched', iban)$$);
SELECT risk_alert.add_screen('orders_out');
SELECT risk_alert.set_lifecycle('orders_out', paid => 'paid');
\o
INSERT INTO orders_out VALUES (1, 'XX95');
SELECT risk_alert.list_add('watched', 'XX95'), try('UPDATE orders_out SET paid = true'), risk_alert.drain();
SELECT FROM risk_alert.drop_rule('orders_out', 'watched');
SELECT try('UPDATE orders_out SET paid = true'), risk_alert.deny_event('orders_out', '1'), try('UPDATE orders_out SET paid = true');

-- A payout that is taken back into draft and cancelled within one batch is no event, rather than a skipped one
CREATE TABLE withdrawn (id int PRIMARY KEY, amount numeric, status text NOT NULL, at timestamptz, decision text);
\o /dev/null
SELECT risk_alert.watch('withdrawn', 'at');
SELECT risk_alert.create_rule('withdrawn', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.add_screen('withdrawn', decision_column => 'decision');
SELECT risk_alert.set_lifecycle('withdrawn', draft => $$status = 'draft'$$, paid => $$status = 'sent'$$,
                                void => $$status = 'cancelled'$$);
\o
BEGIN;
INSERT INTO withdrawn VALUES (1, 100, 'queued');
UPDATE withdrawn SET status = 'draft';
UPDATE withdrawn SET status = 'cancelled' RETURNING at IS NULL;
COMMIT;
SELECT risk_alert.drain();
SELECT processed, skipped FROM risk_alert.stat_streams WHERE stream = 'withdrawn';
SELECT risk_alert.unwatch('withdrawn');
DROP TABLE withdrawn;

SELECT risk_alert.drain();
SELECT count(risk_alert.settle_review(stream, event_key, 'deny')) > 0 FROM risk_alert.reviews WHERE stream IN ('payouts', 'wires') AND state = 'waiting';
DROP TABLE payouts, bills, charges, spends, wires, orders, orders_out, payees CASCADE;
SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream IN ('payouts', 'bills', 'charges', 'spends', 'wires', 'orders_out');
DELETE FROM risk_alert.alert WHERE stream IN ('payouts', 'bills', 'charges', 'spends', 'wires', 'orders_out');
DELETE FROM risk_alert.refused_event WHERE stream IN ('payouts', 'bills', 'charges', 'spends', 'wires', 'orders_out');
DELETE FROM risk_alert.party_action WHERE stream = 'payouts' OR note = 'stolen';
SELECT risk_alert.drop_sanctions('opensanctions'), risk_alert.drop_list('mules'), risk_alert.drop_list('watched'),
       risk_alert.drop_list('abroad');
DROP FUNCTION wire, wire_twice, approve_wires, pay, pay_at_once, accept, change, approve, try, load_names, redirect;
DROP TYPE bill_state;
DROP ROLE regress_payer;
RESET client_min_messages;
