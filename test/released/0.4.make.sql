-- The database that make.sh builds with version 0.4: all that 0.3.make.sql has, and what 0.4 has added.
-- test/tap/lib/Data_0_4.pm works with it.  All names are invented.

-- Otherwise the alerts would depend on how long this script takes
ALTER SYSTEM SET risk_alert.protection_delay = 0;
SELECT pg_reload_conf();

\ir 0.3.make.sql

SET SESSION AUTHORIZATION bank;

-- ---- decisions ----

CREATE TYPE channel AS ENUM ('web', 'phone');
CREATE TABLE orders (id text PRIMARY KEY, card bigint, email text, channel channel, amount numeric(10,2),
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z', declined bool, risk jsonb);
CREATE INDEX ON orders (card, at);
SELECT risk_alert.watch('orders', event_time => 'at', entity => 'card', amount => 'amount');
SELECT risk_alert.add_screen('orders', result_column => 'risk', concurrency => 'serial', on_failure => 'closed');
SELECT risk_alert.create_feature('orders', 'spent_1d', entity => 'card', aggregate => 'sum(amount)', within => '1 day',
	filter => $$risk ->> 'decision' IS DISTINCT FROM 'deny' AND declined IS NOT TRUE$$);
SELECT risk_alert.create_rule('orders', 'daily_limit', 'spent_1d > 1000', decision => 'deny', reason => '{spent_1d} in a day');
SELECT risk_alert.create_rule('orders', 'large', 'amount > 800', points => 60);
SELECT risk_alert.create_rule('orders', 'by_phone', $$channel = 'phone'$$, points => 60, entity => 'lower(email)',
	reason => 'ordered by {lower(email)}');
SELECT risk_alert.decide('orders', '{"id": "o1", "card": 7, "amount": 600}');
SELECT risk_alert.decide('orders', '{"id": "o2", "card": 7, "amount": 500}');
SELECT risk_alert.decide('orders', '{"id": "o3", "card": 8, "amount": 10, "channel": "phone", "email": "Tovi@shop.example"}');
SELECT risk_alert.ingest('orders', '[{"id": "o4", "card": 7, "amount": 300}]');
SELECT risk_alert.update_event('orders', 'o4', '{"declined": true}');
SELECT risk_alert.drain();

-- A label that an alert's rule has by its former name, and a proposal with a period
ALTER TYPE channel RENAME VALUE 'phone' TO 'call';
SELECT risk_alert.propose_changes('orders', $$SELECT risk_alert.alter_rule('orders', 'large', points => 70)$$, 'too lenient',
	from_time => '2026-01-01Z', to_time => '2026-01-02Z');

-- ---- API keys ----

-- The name of a revoked key is used again
CREATE TABLE issued_keys (label text PRIMARY KEY, key text);
INSERT INTO issued_keys VALUES ('revoked', risk_alert.create_api_key('shop', 'bank'));
SELECT risk_alert.revoke_api_key('shop');
INSERT INTO issued_keys VALUES ('valid', risk_alert.create_api_key('shop', 'bank', expires => '2100-01-01Z')),
	('expired', risk_alert.create_api_key('trial', 'bank'));

RESET SESSION AUTHORIZATION;
UPDATE risk_alert.api_key SET expires = '2026-01-01Z' WHERE name = 'trial';	-- instead of waiting
CREATE ROLE former_partner;
INSERT INTO issued_keys VALUES ('unusable', risk_alert.create_api_key('partner', 'former_partner'));
DROP ROLE former_partner;
SET SESSION AUTHORIZATION bank;

-- ---- cases and legal holds ----

INSERT INTO orders (id, card, amount) SELECT 'c' || card, card, 900 FROM generate_series(21, 26) card;
SELECT risk_alert.drain();
CREATE TEMPORARY VIEW of_card AS SELECT substr(event_key, 2)::int AS card, alert_id FROM risk_alert.alerts WHERE event_key ~ '^c';

-- Case 1 is open.  It has card 21, and card 22 was taken out again.
SELECT risk_alert.open_case(ARRAY[alert_id], 'Large orders') FROM of_card WHERE card = 21;
SELECT risk_alert.add_to_case(1, ARRAY[alert_id]), risk_alert.remove_from_case(1, alert_id) FROM of_card WHERE card = 22;
SELECT risk_alert.add_case_note(1, E'Asked the shop.\nNo answer yet.');

-- Case 2 is under a legal hold, and that of case 3 was lifted
SELECT risk_alert.open_case(ARRAY[alert_id], 'Reported orders') FROM of_card WHERE card = 23;
SELECT risk_alert.close_case(2, 'reported', 'Filed today.');
SELECT risk_alert.alter_case(2, external_id => 'REPORT-0042');
SELECT risk_alert.open_case(ARRAY[alert_id], 'Reported long ago') FROM of_card WHERE card = 24;
SELECT risk_alert.close_case(3, 'reported');
SELECT risk_alert.lift_hold(3, 'The retention period is over.');

-- Case 4 is closed, and its card is erased
SELECT risk_alert.open_case(ARRAY[alert_id], 'A mistake') FROM of_card WHERE card = 25;
SELECT risk_alert.close_case(4, 'false_positive', 'The customer has confirmed it.');
SELECT FROM risk_alert.forget('orders', 'card', '25');

-- ---- a sanctions list, hits and clearances ----

-- The second edition changes entry 3, delists entry 4, and adds entry 5
CREATE TABLE editions (edition int PRIMARY KEY, file text);
INSERT INTO editions
SELECT n, 'id,schema,name,aliases,birth_date,countries,identifiers
1,Person,"QUILLEBRAND, Zorváth",,1961-05-17,pa,751234567
2,Company,ODDVARSK LINE,MARNOQUE SHIPPING CO.,,pa,ODVAPAPA
' || rest
  FROM (VALUES (1, E'3,Person,"TRESSOMIR, Ilvane",,1970-01-02,,\n4,Person,"WEXMOOR, Brunhart",,,,\n'),
			   (2, E'3,Person,"TRESSOMIR, Ilvane",,1971-02-03,,\n5,Person,"YARROWICK, Fendrel",,,,\n')) e (n, rest);
BEGIN;
SELECT risk_alert.add_sanctions_file('targets.simple.csv', convert_to(file, 'UTF8')) FROM editions WHERE edition = 1;
SELECT risk_alert.load_sanctions('opensanctions');
COMMIT;
SELECT risk_alert.alter_sanctions('opensanctions', stale_after => '90 years', unchanged_after => '0');

CREATE TABLE wires (id int PRIMARY KEY, customer int, payee text, born date, bic text,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
SELECT risk_alert.watch('wires', event_time => 'at', entity => 'customer');
SELECT risk_alert.add_screen('wires', on_deny => 'skip', on_failure => 'closed');
SELECT risk_alert.create_sanctions_rules('wires', 'payee', birth_date => 'born', identifier => 'bic');

-- These are refused.  Customers 7 and 8 get a review, since the date of birth contradicts the entry.
INSERT INTO wires (id, customer, payee) SELECT n, n, 'Zorvath Quillebrand' FROM generate_series(1, 4) n;
INSERT INTO wires (id, customer, payee) VALUES (5, 5, 'Marnoque Shipping'), (6, 6, 'Ilvane Tressomir');
INSERT INTO wires (id, customer, payee, born) VALUES (7, 7, 'Zorvath Quillebrand', '1999-11-30'), (8, 8, 'Zorvath Quillebrand', '1999-11-30');
SELECT risk_alert.drain();
SELECT risk_alert.snooze(alert_id, '2100-01-01Z', 'waiting for the passport') FROM risk_alert.hits WHERE entity = 'customer=8';

-- The clearance of customer 2 is withdrawn, that of 5 is for all customers, and that of 6 ends with the second edition
SELECT risk_alert.clear_hits(refused_id => refused_id, reason => 'a namesake', any_entity => entity = 'customer=5')
  FROM risk_alert.hits WHERE refused_id IS NOT NULL AND entity IN ('customer=1', 'customer=2', 'customer=5', 'customer=6');
SELECT risk_alert.withdraw_clearance(clearance_id, 'the passport was forged') FROM risk_alert.clearances WHERE entity = 'customer=2';

-- That of customer 3 is pending, and that of 4 is approved
RESET SESSION AUTHORIZATION;
SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION bank;
SELECT risk_alert.clear_hits(refused_id => refused_id, reason => 'probably a namesake')
  FROM risk_alert.hits WHERE refused_id IS NOT NULL AND entity IN ('customer=3', 'customer=4');
RESET SESSION AUTHORIZATION;
SELECT risk_alert.clear_hits(refused_id => refused_id, reason => 'agreed') FROM risk_alert.hits WHERE refused_id IS NOT NULL AND entity = 'customer=4';
RESET risk_alert.require_approval;
SET SESSION AUTHORIZATION bank;

-- Stored customers: one is listed, one is listed and cleared, and the third is in no edition yet
CREATE TABLE clients (id int PRIMARY KEY, name text, since timestamptz NOT NULL DEFAULT '2026-01-01Z');
INSERT INTO clients VALUES (1, 'Oddvarsk Line'), (2, 'Zorvath Quillebrand'), (3, 'Halvix Dunmarrow');
SELECT risk_alert.watch('clients', event_time => 'since');
SELECT risk_alert.create_sanctions_rules('clients', 'name', customers => true);
SELECT risk_alert.compare_customers();
SELECT risk_alert.clear_hits(alert_id, 'another person') FROM risk_alert.alerts WHERE stream = 'clients' AND entity = 'id=2';
SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.alerts WHERE stream = 'clients' AND entity = 'id=2';

BEGIN;
SELECT risk_alert.add_sanctions_file('targets.simple.csv', convert_to(file, 'UTF8')) FROM editions WHERE edition = 2;
SELECT risk_alert.load_sanctions('opensanctions', force => true);
COMMIT;
SELECT risk_alert.compare_customers();

-- ---- protection ----

-- Two lists have become empty.  That is accepted for one, and the other raises an alert without an event.
CREATE TABLE refunds (id int PRIMARY KEY, shop text, at timestamptz NOT NULL);
SELECT risk_alert.watch('refunds', event_time => 'at');
SELECT risk_alert.create_list(name), risk_alert.list_add(name, 'kiosk'),
	   risk_alert.create_rule('refunds', name, format('in_list(%L, shop)', name))
  FROM unnest('{closed_shops, risky_shops}'::text[]) name;
DELETE FROM risk_alert.list_entries WHERE list IN ('closed_shops', 'risky_shops');
SELECT risk_alert.accept_cause('refunds', 'empty_list', 'closed_shops');

RESET SESSION AUTHORIZATION;
ALTER SYSTEM SET risk_alert.protection_delay = 1;
SELECT pg_reload_conf();
DO $$
BEGIN
	WHILE NOT EXISTS (SELECT FROM risk_alert.alerts WHERE stream = 'refunds') LOOP
		ASSERT clock_timestamp() < now() + interval '5 minutes', 'no alert was raised for stream refunds';
		PERFORM pg_sleep(0.1);
	END LOOP;
END
$$;
ALTER SYSTEM SET risk_alert.protection_delay = 0;
SELECT pg_reload_conf();

-- A table as "risk-alert-console follow" records it.  Its subscription is gone.
SET SESSION AUTHORIZATION bank;
CREATE TABLE copies (id int PRIMARY KEY, at timestamptz NOT NULL);
SELECT risk_alert.watch('copies', event_time => 'at');
RESET SESSION AUTHORIZATION;
INSERT INTO risk_alert.followed VALUES ('copies', '2026-01-01Z');

-- ---- deliveries ----

-- One e-mail is delivered but for a recipient, and the next has reached only one so far
SELECT risk_alert.declare_destinations('[{"name": "desk", "kind": "email", "streams": ["orders"], "events": ["raised"]}]');
INSERT INTO orders (id, card, amount) VALUES ('m1', 31, 900);
SELECT risk_alert.drain(), risk_alert.queue_deliveries('desk');
SELECT risk_alert.finish_deliveries('desk', jsonb_build_array(jsonb_build_object(
		   'lease', lease, 'outcome', 'delivered', 'error', 'left@bank.example is refused')))
  FROM risk_alert.lease_deliveries('desk', 1, '1 minute') WHERE part = 'title';
INSERT INTO orders (id, card, amount) VALUES ('m2', 32, 900);
SELECT risk_alert.drain(), risk_alert.queue_deliveries('desk');
SELECT risk_alert.finish_deliveries('desk', jsonb_build_array(jsonb_build_object(
		   'lease', lease, 'outcome', 'refused', 'error', 'a mailbox is full', 'reached', 'first@bank.example')))
  FROM risk_alert.lease_deliveries('desk', 1, '1 minute') WHERE part = 'title';

-- ---- kept features ----

SELECT risk_alert.keep_features('orders', 'tuning', from_time => '2026-01-01Z', to_time => '2026-01-02Z');
UPDATE risk_alert.kept_set SET expires_at = '2100-01-01Z';	-- keep_features() allows 30 days at most
