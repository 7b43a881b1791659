-- The database that make.sh builds with version 0.5: all that 0.4.make.sql has, and what 0.5 has added.
-- test/tap/lib/Data_0_5.pm works with it.  All names are invented.

\ir 0.4.make.sql

SET SESSION AUTHORIZATION bank;

-- ---- limits ----

CREATE TABLE holders (card int PRIMARY KEY, daily_limit numeric);
INSERT INTO holders VALUES (2, 2500);
CREATE TABLE spendings (id int PRIMARY KEY, card int, amount numeric(10,2), shop text, voided bool NOT NULL DEFAULT false,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
CREATE INDEX ON spendings (card, at);
SELECT risk_alert.watch('spendings', event_time => 'at', entity => 'card', amount => 'amount');
SELECT risk_alert.create_reference('spendings', 'holder', 'holders', 'holder.card = event.card');
SELECT risk_alert.create_limit('spendings', 'daily', entity => 'card', amount => 'amount', within => '1 day',
	maximum => 'COALESCE(holder.daily_limit, 1000)');
SELECT risk_alert.create_limit('spendings', 'two_a_day', entity => 'card', since => 'day in Europe/Berlin', maximum => 2,
	filter => 'NOT voided');
SELECT risk_alert.create_limit('spendings', 'trial', entity => 'card', amount => 'amount', within => '1 hour', maximum => 1,
	status => 'shadow');
SELECT risk_alert.create_rule('spendings', 'casino', $$shop = 'casino'$$, decision => 'deny', reason => '{amount} at a {shop}',
	alert_on_refusal => true);
SELECT risk_alert.alter_screen('spendings', on_deny => 'skip');
INSERT INTO spendings (id, card, amount) VALUES (1, 1, 600), (2, 2, 2000), (3, 3, 1), (4, 3, 1);

-- Both are refused, and the second has an alert
INSERT INTO spendings (id, card, amount, shop) VALUES (5, 1, 500, 'kiosk'), (6, 4, 20, 'casino');
SELECT risk_alert.drain();

-- ---- reviews and confirmed frauds ----

CREATE TABLE payouts (id int PRIMARY KEY, account int, payee int, amount numeric(10,2), returned bool, decision text,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
CREATE INDEX ON payouts (account, at);
CREATE INDEX ON payouts (payee, at);
SELECT risk_alert.watch('payouts', event_time => 'at', entity => 'account', amount => 'amount');
SELECT risk_alert.create_rule('payouts', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.add_screen('payouts', decision_column => 'decision', updates => true);
SELECT risk_alert.create_limit('payouts', 'daily', entity => 'account', amount => 'amount', within => '1 day', maximum => 1000);
SELECT risk_alert.create_feature('payouts', 'payee_frauds', entity => 'payee', aggregate => 'count(*)', within => '30 days',
	counts => 'confirmed');
SELECT risk_alert.create_rule('payouts', 'after_fraud', 'payee_frauds > 0', decision => 'review');
SELECT risk_alert.alter_stream('payouts', label => 'confirmed', set_later => 'returned');

-- The deadline would approve payout 1, and deny the others
SELECT risk_alert.alter_stream('payouts', review_within => '1 day', on_review_timeout => 'approve');
INSERT INTO payouts (id, account, payee, amount) VALUES (1, 1, 1, 800);
SELECT risk_alert.alter_stream('payouts', on_review_timeout => 'deny');
INSERT INTO payouts (id, account, payee, amount) SELECT n, n, n, 800 FROM generate_series(2, 8) n;
SELECT risk_alert.drain();

-- Payouts 1 to 4 keep waiting.  6 and 7 are confirmed frauds, and the confirmation of 8 is withdrawn.
SELECT risk_alert.approve_event('payouts', key, 'The customer has called.') FROM unnest('{5, 7, 8}'::text[]) key;
SELECT risk_alert.deny_event('payouts', '6');
SELECT risk_alert.resolve(alert_id, 'true_positive') FROM risk_alert.reviews WHERE event_key IN ('7', '8');
SELECT risk_alert.reopen(alert_id) FROM risk_alert.reviews WHERE event_key = '8';

-- ---- a sanctions check with an embargo ----

CREATE TABLE remittances (id int PRIMARY KEY, customer int, payee text, country text, decision text,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
SELECT risk_alert.watch('remittances', event_time => 'at', entity => 'customer');
SELECT risk_alert.add_screen('remittances', decision_column => 'decision', on_failure => 'closed');
SELECT risk_alert.alter_stream('remittances', review_within => '1 day', on_review_timeout => 'deny');
SELECT risk_alert.create_list('embargoed'), risk_alert.list_add('embargoed', 'AQ');
SELECT risk_alert.create_sanctions_rules('remittances', 'payee', country => 'country', embargo => 'embargoed');
INSERT INTO remittances (id, customer, payee, country) VALUES (1, 1, 'Fendrel Yarrowik', 'FR'), (2, 2, 'Polar Supplies', 'AQ');

-- ---- payloads ----

CREATE TABLE charges (body jsonb NOT NULL, id text GENERATED ALWAYS AS (body ->> 'id') STORED PRIMARY KEY,
	cents int GENERATED ALWAYS AS ((body #>> '{data,amount}')::int) STORED, risk jsonb,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
SELECT risk_alert.watch('charges', event_time => 'at');
SELECT risk_alert.alter_stream('charges', payload => 'body');
SELECT risk_alert.create_rule('charges', 'large', 'cents > 1000', points => 60);
SELECT risk_alert.add_screen('charges', result_column => 'risk');
SELECT risk_alert.decide('charges', '{"id": "e1", "data": {"amount": 1200}}');
SELECT risk_alert.drain();

RESET SESSION AUTHORIZATION;
UPDATE risk_alert.review SET deadline = '2100-01-01Z', due_at = '2100-01-01Z' WHERE state = 'waiting';	-- must not expire

-- ---- feeds ----

-- A table as "follow --without pan" and the checks of its source record it.  The source has renamed an enum label
-- that a rule names, and the subscription is gone.
SET SESSION AUTHORIZATION bank;
CREATE TABLE bookings (id int PRIMARY KEY, channel text, at timestamptz NOT NULL);
SELECT risk_alert.watch('bookings', event_time => 'at');
SELECT risk_alert.create_rule('bookings', 'by_phone', $$channel = 'phone'$$, points => 60);
RESET SESSION AUTHORIZATION;
INSERT INTO risk_alert.followed (relation, since, left_out, labels, gone_labels)
VALUES ('bookings', '2026-01-01Z', '{pan}', '{web, call}', '{phone}');
