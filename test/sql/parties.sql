--
-- What analysts do about one customer: search, overrides of limits, blocks, trust, passes and reports of fraud
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA pt;
SET search_path = pt, risk_alert;
CREATE TABLE pt_holders (card int PRIMARY KEY, full_name text);
INSERT INTO pt_holders VALUES (7, 'Ada Lovelace'), (8, 'Grace Hopper');
CREATE TABLE pt_cards (id serial PRIMARY KEY, card int, shop text, amount numeric, decision text,
                       at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE TABLE pt_refunds (id serial PRIMARY KEY, card bigint, amount numeric, at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE INDEX ON pt_cards (card, at);
CREATE FUNCTION pay(int, numeric, text DEFAULT 'grocer') RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    INSERT INTO pt_cards (card, amount, shop) VALUES ($1, $2, $3) RETURNING decision INTO result;
    RETURN result;
EXCEPTION WHEN SQLSTATE 'RA001' THEN
    GET STACKED DIAGNOSTICS result = PG_EXCEPTION_DETAIL;
    RETURN result;
END $$;
SET client_min_messages = error;
SELECT FROM watch('pt_cards', 'at', name => 'pt_cards', entity => 'card', amount => 'amount') s,
       add_screen(s, decision_column => 'decision', on_deny => 'error') a,
       create_limit(s, 'daily', 'card', 'amount', '1 day', 1000) l,
       create_rule(s, 'casino', 'shop = ''casino''', decision => 'deny', points => 0, alert_on_refusal => false) c,
       create_rule(s, 'jeweller', 'shop = ''jeweller''', decision => 'review', points => 0) j,
       create_reference(s, 'holder', 'pt_holders', 'holder.card = event.card') r;
SELECT FROM watch('pt_refunds', 'at', name => 'pt_refunds') s;
RESET client_min_messages;

-- claim: an override applies to its entity alone, in the screen, the reason and limit_status()
SELECT pay(7, 1200);
SELECT override_limit('pt_cards', 'daily', '{"card": "007"}', 3000, now() + '1 day', 'a new kitchen');
SELECT pay(7, 1200), pay(8, 1200), pay(7, 1900);
SELECT maximum, used, "left" FROM limit_status('pt_cards', 'daily', '{"card": 7}');
SELECT name, entity, maximum, used, overridden, until IS NOT NULL FROM party_limits('card', '7');

-- claim: once it has ended, the usual maximum applies, and checks and backtests know what held for the earlier payment
SELECT override_limit('pt_cards', 'daily', '7', NULL, note => 'paid');
SELECT pay(7, 1);
SELECT count(*) FROM check_limits('pt_cards');
SELECT fired FROM backtest('pt_cards') WHERE rule = 'daily';
SELECT action, value, maximum, state FROM party_actions WHERE stream = 'pt_cards' ORDER BY made_at;

-- claim: an override can lower a limit, and expires by itself
SELECT override_limit('pt_cards', 'daily', '9', 10, now() + '1 hour', 'at her wish');
SELECT pay(9, 11);
UPDATE party_action SET until = clock_timestamp() WHERE parts = '{9}';
SELECT pay(9, 11);

-- claim: bad input is refused
SELECT override_limit('pt_cards', 'daily', '{"shop": 7}', 1, note => 'x');
SELECT override_limit('pt_cards', 'daily', '"seven"', 1, note => 'x');
SELECT override_limit('pt_cards', 'daily', '7', -1, note => 'x');
SELECT override_limit('pt_cards', 'daily', '7', 1);
SELECT block_party('planet', 3, note => 'x');
SELECT alter_limit('pt_cards', 'daily', maximum => 'CASE WHEN in_list(''raised'', card) THEN 3000 ELSE 1000 END');

-- claim: a block applies in all streams that have the column, although no rule has read it so far
SELECT block_party('card', 10, note => 'stolen');
SELECT pay(10, 1), pay(11, 1);
INSERT INTO pt_refunds (card, amount) VALUES (10, 5), (11, 5);
SELECT drain();
SELECT rules, decision FROM alerts WHERE stream = 'pt_refunds';

-- claim: it follows a renamed column, and trust does not lift it
ALTER TABLE pt_cards RENAME card TO pan;
INSERT INTO pt_cards (pan, amount) VALUES (10, 1);
ALTER TABLE pt_cards RENAME pan TO card;
SELECT trust_party('card', 10, note => 'x');
SELECT unblock_party('card', 10, 'found again');
SELECT pay(10, 1);

-- claim: when a short block or override expires, the earlier one applies again
SELECT block_party('card', 19, note => 'for good'), block_party('card', 19, now() + '1 hour', 'short'),
       override_limit('pt_cards', 'daily', '20', 10, note => 'for good'), override_limit('pt_cards', 'daily', '20', 50, now() + '1 hour', 'short');
UPDATE party_action SET until = clock_timestamp() WHERE note = 'short';
SELECT pay(19, 1), pay(20, 11);
SELECT note, state FROM party_actions WHERE value = '19' ORDER BY made_at;

-- claim: among thousands of blocks, exactly the blocked parties are found
SET client_min_messages = error;
SELECT count(block_party('shop', 'Shop ' || n, note => 'a list of the police')) FROM generate_series(2, 1200, 2) n;
RESET client_min_messages;
SELECT count(*) FROM generate_series(1, 3000) n WHERE is_blocked('shop', 'Shop ' || n) <> (n % 2 = 0 AND n <= 1200);
SELECT is_blocked('shop', 'shop 2'::text), is_blocked('shop', 'Shop 2'::char(9)), is_blocked('card', 'Shop 2'::text);

-- claim: trust spares a review, but no denial and no limit
SELECT trust_party('card', 12, note => 'known for years');
SELECT pay(12, 1, 'jeweller'), pay(13, 1, 'jeweller'), pay(12, 1, 'casino'), pay(12, 2000, 'jeweller');
SELECT drain();
SELECT entity FROM alerts WHERE (stream, decision) = ('pt_cards', 'review');

-- claim: a pass lets the same payment through once, even if it is given twice, and a rollback does not use it up
SELECT pay(14, 50, 'casino');
SELECT drain();
SELECT event_key AS refused FROM party_payments('card', '14') \gset
SELECT pass_once('pt_cards', :'refused', note => 'she has called'), pass_once('pt_cards', :'refused', note => 'again');
SELECT pay(14, 51, 'casino'), pay(15, 50, 'casino');
BEGIN;
SELECT pay(14, 50, 'casino');
ROLLBACK;
SELECT pay(14, 50, 'casino');
SELECT pay(14, 50, 'casino');
SELECT drain();
SELECT count(*) FROM alerts WHERE (stream, entity) = ('pt_cards', 'card=14');

-- claim: no pass lifts a limit, neither the one that has refused the payment nor one that has filled up since
SELECT pass_once('pt_cards', event_key, note => 'x') FROM party_payments('card', '8');
SELECT pay(16, 600, 'casino');
SELECT drain();
SELECT pass_once('pt_cards', event_key, note => 'x') FROM party_payments('card', '16');
SELECT pay(16, 600), pay(16, 600, 'casino');
SELECT drain();

-- claim: the search finds a party by its value or name, and a refused payment by its key
SELECT found, kind, value, name FROM search('lovel');
SELECT found, stream, kind, value FROM search(' 15 ') WHERE found = 'party';
SELECT found, stream, value = :'refused' FROM search(:'refused') WHERE found = 'payment';
SELECT count(*) FROM search('%'' OR true --');
SELECT stream, amount, fate FROM party_payments('card', '10');

-- claim: a reported fraud is a confirmed one, until the report is withdrawn
SELECT id AS paid FROM pt_cards WHERE card = 7 \gset
SELECT report_fraud('pt_cards', :'paid', 'a chargeback'), report_fraud('pt_cards', :'paid', 'again');
SELECT money_lost, sum(frauds) OVER () FROM figures('pt_cards');
SELECT sum(frauds) FROM daily_frauds('pt_cards', label => 'confirmed');
SELECT report_fraud('pt_cards', :'paid', 'a mistake', withdraw => true);
SELECT money_lost FROM figures('pt_cards');
SELECT report_fraud('pt_cards', :'refused', 'x');

-- claim: a case holds parties and payments, also without an alert, and its evidence has their payments
SELECT open_case(subjects => '[{"kind": "card", "value": "14"}]') AS case_id \gset
SELECT add_to_case(:case_id, subjects => jsonb_build_object('stream', 'pt_cards', 'event_key', :'paid'));
SELECT c ->> 'title', c -> 'subjects', case_evidence(:case_id) ~ 'card 14.*1200' FROM case_details(:case_id) c;
SELECT remove_from_case(:case_id, subjects => '{"kind": "card", "value": "14"}');
SELECT jsonb_array_length(case_details(:case_id) -> 'subjects');
DELETE FROM case_file WHERE case_id = :case_id;

-- claim: each action is in the audit log
SELECT object, action, note FROM audit_log('party', max_rows => 1000) WHERE object IN ('card 10', '7 under daily of pt_cards');

-- claim: overrides end when their limit gets another entity, and survive other changes
SELECT override_limit('pt_cards', 'daily', '17', 5000, note => 'x');
SELECT alter_limit('pt_cards', 'daily', maximum => 1100, within => '2 days');
SELECT pay(17, 4000);
SET client_min_messages = error;
SELECT alter_limit('pt_cards', 'daily', entity => 'shop');
RESET client_min_messages;
SELECT pay(18, 4000, '17');

-- claim: erasure removes the actions about a party, except a block that is in force
SET client_min_messages = error;
SELECT block_party('card', 14, note => 'a mule'), add_party_note('card', 14, 'called on Monday');
SELECT * FROM forget('pt_cards', 'card', '14') WHERE kind ~ 'action|block';
SELECT action FROM party_actions WHERE value = '14' OR terms ->> 'card' = '14';

-- claim: a block stops the payout of an approved payment, through a join and in any capitals
CREATE EXTENSION IF NOT EXISTS citext SCHEMA pt;
CREATE TABLE pt_accounts (id int PRIMARY KEY, mail citext);
INSERT INTO pt_accounts VALUES (1, 'Ann@example.org'), (2, 'ann@example.org'), (3, 'bob@example.org');
CREATE TABLE pt_wires (id serial PRIMARY KEY, account int, amount numeric, status text DEFAULT 'open', decision text,
                       at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE INDEX ON pt_wires (account, at);
CREATE INDEX ON pt_accounts (mail);
SELECT FROM watch('pt_wires', 'at', name => 'pt_wires', amount => 'amount') s, create_reference(s, 'owner', 'pt_accounts', 'owner.id = event.account') r,
       add_screen(s, decision_column => 'decision') a, alter_stream(s, parties => '{"owner.mail": "customer"}') p,
       set_lifecycle(s, paid => 'status = ''paid''') l, create_limit(s, 'monthly', 'owner.mail', 'amount', '30 days', 100) m;
SELECT override_limit('pt_wires', 'monthly', '{"mail": "ANN@example.org"}', 500, note => 'x');
INSERT INTO pt_wires (account, amount) VALUES (1, 200), (2, 200), (3, 200), (3, 20) RETURNING decision;
SELECT name, entity, maximum, used, overridden FROM party_limits('customer', 'ann@example.org') LIMIT 1;
SELECT count(*) FROM check_limits('pt_wires');
SELECT block_party('customer', 'ANN@EXAMPLE.ORG', note => 'x');
UPDATE pt_wires SET status = 'paid' WHERE id = 1;
UPDATE pt_wires SET status = 'paid' WHERE id = 4;
SELECT drain();
SELECT event_key, fate FROM party_payments('customer', 'ann@example.org');
SELECT alter_stream('pt_wires', parties => '{}');

-- claim: a block through a join does not keep a report from being made
SELECT count(*) FROM daily_frauds('pt_wires', label => 'amount > 9999') WHERE frauds > 0;

-- A ledger: each transfer is paid at once, and its currency and owners are in the accounts of a tenant
CREATE TABLE pt_books (tenant int DEFAULT 1, id int, owner text, owner_name text, currency text, PRIMARY KEY (tenant, id));
INSERT INTO pt_books (id, owner, owner_name, currency)
VALUES (1, 'o1', 'Kim Park', 'EUR'), (2, 'o2', 'Lee Min', 'EUR'), (3, 'o3', 'Noa Levi', 'JPY');
CREATE TABLE pt_moves (id serial PRIMARY KEY, ref text UNIQUE, tenant int DEFAULT 1, from_book int, to_book int, amount numeric, decision text,
                       at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE INDEX ON pt_moves (from_book, at);
CREATE INDEX ON pt_books (owner);
SELECT FROM watch('pt_moves', 'at', name => 'pt_moves', amount => 'amount') s,
       create_reference(s, 'payer', 'pt_books', 'payer.tenant = event.tenant AND payer.id = event.from_book') r,
       create_reference(s, 'payee', 'pt_books', 'payee.tenant = event.tenant AND payee.id = event.to_book') q,
       add_screen(s, decision_column => 'decision') a,
       alter_stream(s, parties => '{"from_book": "book", "to_book": "book"}') p,
       set_lifecycle(s, paid => 'true') l, create_limit(s, 'weekly', 'payer.owner', 'amount', '7 days', 5000) m,
       create_rule(s, 'large', 'amount > 500', decision => 'review') u;
INSERT INTO pt_moves (ref, from_book, to_book, amount) VALUES ('tr_a', 1, 2, 150), ('tr_b', 3, 1, 400);

-- claim: trust spares the payer, and not the strangers who pay it
SELECT trust_party('book', 2, note => 'x');
INSERT INTO pt_moves (from_book, to_book, amount) VALUES (2, 1, 900) RETURNING decision;
\set VERBOSITY sqlstate
INSERT INTO pt_moves (from_book, to_book, amount) VALUES (1, 2, 900);
SELECT drain();
INSERT INTO pt_moves (from_book, to_book, amount) VALUES (1, 2, 900);
\set VERBOSITY default
SELECT drain();

-- claim: the retries of a held transfer are one payment, and currencies stay apart.  EUR 150 + 900 and JPY 400 are paid.
SELECT payments, waiting, refused, money_paid FROM figures('pt_moves');
SELECT settle_review(stream, event_key, 'approve') FROM reviews WHERE stream = 'pt_moves';
INSERT INTO pt_moves (from_book, to_book, amount) VALUES (1, 2, 900) RETURNING decision;
SELECT payments, waiting, refused, money_paid FROM figures('pt_moves');

-- claim: a party has its own limit and not that of its payers; the search follows a join on two columns, and finds a public id
SELECT entity, used FROM party_limits('book', '1');
SELECT DISTINCT kind, value FROM search('noa');
SELECT found, value FROM search('tr_b');

-- claim: an approval does not cover another currency
CREATE TABLE pt_payouts (id int PRIMARY KEY, payee text, amount numeric, currency text, status text DEFAULT 'open', decision text,
                         at timestamptz NOT NULL DEFAULT clock_timestamp());
SELECT FROM watch('pt_payouts', 'at', name => 'pt_payouts', entity => 'payee', amount => 'amount') s, add_screen(s, decision_column => 'decision') a,
       set_lifecycle(s, paid => $$status = 'paid'$$) l, alter_stream(s, review_within => '1 hour') p,
       create_rule(s, 'large', 'amount > 500', decision => 'review') u;
INSERT INTO pt_payouts VALUES (1, 'p', 90000, 'JPY');
SELECT settle_review('pt_payouts', '1', 'approve', if_revision => 0);
UPDATE pt_payouts SET currency = 'EUR' RETURNING decision;

-- claim: a verdict on what the analyst has seen is refused once the payment has changed
SELECT settle_review('pt_payouts', '1', 'approve', if_revision => 0);
SELECT state, revision FROM reviews WHERE stream = 'pt_payouts';

SELECT FROM unnest('{pt_cards,pt_refunds,pt_wires,pt_moves,pt_payouts}'::text[]) s, unwatch(s, force => true);
DELETE FROM alert WHERE stream LIKE 'pt\_%';
DELETE FROM refused_event WHERE stream LIKE 'pt\_%';
DELETE FROM party_action;
DELETE FROM erasure WHERE stream = 'pt_cards';
DROP SCHEMA pt CASCADE;
