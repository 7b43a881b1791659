-- Limits whose entity is behind references, what limit_status() promises, and the trial of a new limit
\set SHOW_CONTEXT never
\pset tuples_only on
\pset format unaligned
CREATE SCHEMA joins;
SET search_path = joins, risk_alert;
CREATE TABLE customers (id int PRIMARY KEY, email text, deleted bool NOT NULL DEFAULT false);
CREATE TABLE accounts (id int PRIMARY KEY, customer bigint, currency text);
CREATE TABLE lj (id serial PRIMARY KEY, account int, amount int, status text DEFAULT 'paid', at timestamptz NOT NULL DEFAULT now());
INSERT INTO customers SELECT n, 'User' || n || '@example.com' FROM generate_series(1, 2000) n;
INSERT INTO accounts SELECT n, (n + 3) / 4, CASE n % 2 WHEN 0 THEN 'EUR' ELSE 'USD' END FROM generate_series(1, 8000) n;
INSERT INTO lj (account, amount, at) SELECT 100 + n % 7900, 1, now() - n * interval '1 s' FROM generate_series(1, 10000) n;
SELECT FROM watch('lj', 'at');
SELECT FROM create_reference('lj', 'a', 'accounts', 'a.id = event.account');
SELECT FROM create_reference('lj', 'c', 'customers', 'c.id = a.customer');
CREATE FUNCTION pay(account int, amount int, at timestamptz DEFAULT now()) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    name text;
BEGIN
    INSERT INTO lj (account, amount, at) VALUES (account, amount, at);
    RETURN 'paid';
EXCEPTION WHEN SQLSTATE 'RA001' THEN
    GET STACKED DIAGNOSTICS name = CONSTRAINT_NAME;
    RETURN 'refused by ' || name;
END $$;

-- claim: each missing index is named, and an entity that no index could find is refused
SET client_min_messages = warning;
SELECT FROM create_limit('lj', 'daily', 'lower(c.email), a.currency', 'amount', '1 day', 1000);
SELECT remediation FROM check_setup() WHERE object LIKE 'lj.%' AND name = 'index' ORDER BY 1 \gexec
SELECT count(*) FROM check_setup() WHERE object LIKE 'lj%' AND level = 'warning';
SELECT FROM create_limit('lj', 'mixed', 'c.email || a.currency', 'amount', '1 day', 1000);
ANALYZE lj, accounts, customers;

-- claim: with these indexes, a payment reads only its customer's rows
SELECT pay(99, 1);
BEGIN;
SELECT sum(seq_tup_read + idx_tup_fetch) AS before FROM pg_stat_xact_user_tables WHERE schemaname = 'joins' \gset
SELECT pay(1, 600), pay(3, 401), pay(3, 400), pay(2, 1000), pay(5, 1000);
SELECT sum(seq_tup_read + idx_tup_fetch) - :before < 500 FROM pg_stat_xact_user_tables WHERE schemaname = 'joins';
COMMIT;

-- claim: the rows of all accounts count, once each, however many they are, and while indexes come and go
CREATE TABLE owned (id int, since timestamptz, owner varchar(9), PRIMARY KEY (id, since));
CREATE INDEX owned_owner ON owned (owner);
INSERT INTO owned SELECT n, s, 'o' || n / 2 FROM generate_series(0, 11) n, unnest('{2001-01-01,2002-01-01}'::timestamptz[]) s;
CREATE TABLE lo (id serial PRIMARY KEY, account bigint, amount int, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX lo_account ON lo (account, at);
INSERT INTO lo (account, amount, at) SELECT a, 1, now() - n * interval '2 min' - interval '1 min'
  FROM generate_series(0, 11) a, generate_series(0, CASE WHEN a < 2 THEN 799 ELSE a END) n;
SELECT FROM watch('lo', 'at'), create_reference('lo', 'o', 'owned', 'o.id = event.account', valid_from => 'since') r,
            create_limit('lo', 'daily', 'o.owner', 'amount', '1 day', 2000) l;
CREATE FUNCTION used(account int) RETURNS numeric LANGUAGE sql
    RETURN (limit_status('lo', 'daily', jsonb_build_object('account', account))).used;
SELECT used(0), used(2);
DROP INDEX owned_owner;
SELECT used(4);
CREATE INDEX ON owned (owner);
DROP INDEX lo_account;
SELECT used(6);
CREATE INDEX ON lo (account, at DESC);
SELECT used(8);
SELECT FROM unwatch('lo');

-- claim: the entity can be given by a row's columns, or by its parts
SELECT pay(9, 250), limit_left('lj', 'daily', '{"account": 11}'),
       limit_left('lj', 'daily', '{"lower(c.email)": "user3@example.com", "a.currency": "USD"}'),
       limit_left('lj', 'daily', '{"lower(c.email)": "nobody", "a.currency": "USD"}');

-- claim: what is left can be paid and no more, also with rows that are dated ahead; room returns when a row leaves
SELECT pay(13, 300, now() - interval '20 hours'), pay(13, 200, now() - interval '1 hour'), pay(13, 700, now() + interval '10 hours');
SELECT maximum, used, "left", round(extract(epoch FROM frees_at - now()) / 3600) FROM limit_status('lj', 'daily', '{"account": 13}');
SELECT pay(13, 101), pay(13, 100);
SELECT * FROM limit_status('lj', 'daily', '{"account": 17}');

-- claim: a link that arrives after its payment is alerted if it exceeds the limit, and counts from then on
SELECT FROM alter_limit('lj', 'daily', filter => 'c.id IS NOT NULL');
SELECT pay(21, 800), pay(9001, 700), pay(9002, 100), drain();
INSERT INTO accounts VALUES (9002, 7, 'USD');
SELECT drain();
SELECT count(*) FROM alerts WHERE stream = 'lj';
INSERT INTO accounts VALUES (9001, 6, 'USD');
SELECT drain();
SELECT lj.account, e.rules FROM alert_events e JOIN lj ON lj.id::text = e.event_key WHERE e.stream = 'lj';
SELECT pay(21, 1), pay(25, 901), pay(25, 900);

-- claim: that is also so without an index on the link, and along keys that mix text and varchar
CREATE TABLE orders (id text PRIMARY KEY, customer text);
CREATE TABLE links (order_id varchar(20), basket varchar(20) PRIMARY KEY);
CREATE TABLE lm (id serial PRIMARY KEY, basket text, amount int, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON orders (customer);
CREATE INDEX ON links (order_id);
INSERT INTO orders VALUES ('o1', 'ann'), ('o2', 'ann');
INSERT INTO links VALUES ('o1', 'b1');
SELECT FROM watch('lm', 'at');
SELECT FROM create_reference('lm', 'l', 'links', 'l.basket = event.basket');
SELECT FROM create_reference('lm', 'o', 'orders', 'o.id = l.order_id');
SELECT FROM create_limit('lm', 'daily', 'o.customer', 'amount', '1 day', 1000, filter => 'o.customer IS NOT NULL');
INSERT INTO lm (basket, amount) VALUES ('b1', 600), ('b2', 600);
SELECT drain();
INSERT INTO links VALUES ('o2', 'b2');
SELECT drain();
SELECT event_key, rules FROM alert_events WHERE stream = 'lm';
SELECT used FROM limit_status('lm', 'daily', '{"o.customer": "ann"}');

-- claim: a reissued card is no new payment
WITH gone AS (DELETE FROM lj WHERE account = 5 RETURNING *)
INSERT INTO lj (account, amount, at) SELECT account, amount, now() - interval '3 days' FROM gone;
INSERT INTO lj (account, amount, at) VALUES (29, 1000, now() - interval '3 days');
UPDATE lj SET account = 29 WHERE account = 5;

-- claim: looking for an index does not run the function in a feature's entity as another role
CREATE ROLE lj_admin IN ROLE risk_alert_admin;
GRANT ALL ON SCHEMA joins TO lj_admin;
GRANT SELECT ON ALL TABLES IN SCHEMA joins TO lj_admin;
ALTER TABLE lj OWNER TO lj_admin;
SET ROLE lj_admin;
CREATE FUNCTION who(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS
    $$BEGIN IF current_user <> 'lj_admin' THEN RAISE WARNING 'called as %', current_user; END IF; RETURN n; END$$;
SELECT FROM create_feature('lj', 'odd', 'a.customer + who(1)', 'count(*)', '1 minute');
RESET ROLE;
SELECT risk_assess.features ->> 'odd' FROM risk_assess('lj', '{"account": 41, "amount": 1}');

-- claim: a new limit says what it counts, is refused for several currencies, and warns of a filter that matches nothing
RESET client_min_messages;
CREATE TABLE lt (id int PRIMARY KEY, card int, amount int, currency text, status text, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON lt (card, at);
INSERT INTO lt SELECT n, n % 2, 300, (ARRAY['EUR', 'JPY'])[1 + n / 6], CASE WHEN n <= 8 THEN 'paid' ELSE 'failed' END,
                      now() - n * interval '1 minute' FROM generate_series(1, 10) n;
SELECT FROM watch('lt', 'at');
SELECT FROM create_limit('lt', 'daily', 'card', 'amount', '1 day', 1000, filter => $$status = 'paid'$$, status => 'shadow');
SELECT FROM create_limit('lt', 'daily', 'card', 'amount', '1 day', 1000, filter => $$status = 'paid' AND currency <> ''$$, status => 'shadow');
SELECT FROM create_limit('lt', 'typo', 'card', within => '1 day', maximum => 1000, filter => $$status = 'PAID'$$);
SELECT FROM create_limit('lt', 'net', 'card', 'amount', '1 day', 100000, filter => $$amount <> 0 AND currency = 'EUR'$$);

SET client_min_messages = error;

-- claim: each owner whom one payment takes over the limit gets an alert, whether the earlier alert is open or resolved
CREATE TABLE lw_accounts (id int PRIMARY KEY, owner int, name text);
CREATE TABLE lw (id int PRIMARY KEY, account int, amount numeric, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON lw_accounts (owner);
CREATE INDEX ON lw (account, at);
INSERT INTO lw_accounts SELECT n, n FROM generate_series(1, 4) n;
SELECT FROM watch('lw', 'at', amount => 'amount') s, create_reference(s, 'payer', 'lw_accounts', 'payer.id = event.account') r;
SELECT FROM create_limit('lw', 'daily', 'payer.owner', 'amount', '1 day', 1000);
SELECT FROM alter_screen('lw', timeout => '1 minute');
INSERT INTO lw VALUES (1, 1, 400), (2, 2, 900), (3, 3, 950), (4, 4, 980);
SELECT drain();
UPDATE lw_accounts SET owner = 2 WHERE id = 1;
SELECT drain();
UPDATE lw_accounts SET owner = 3 WHERE id = 1;
SELECT drain();
SELECT FROM resolve_alerts(ARRAY(SELECT alert_id FROM alerts WHERE stream = 'lw'), 'false_positive');
UPDATE lw_accounts SET owner = 4 WHERE id = 1;
SELECT drain();
UPDATE lw_accounts SET owner = 4, name = 'the same owner' WHERE id = 1;
SELECT drain();
SELECT entity, status, reason FROM alerts WHERE stream = 'lw' ORDER BY alert_id;

SELECT drain();
SELECT unwatch('lj'), unwatch('lt'), unwatch('lm'), unwatch('lw');
DELETE FROM risk_alert.alert WHERE stream IN ('lj', 'lm', 'lw');
DELETE FROM risk_alert.refused_event WHERE stream = 'lj';
DROP SCHEMA joins CASCADE;
DROP ROLE lj_admin;
