-- The database that make.sh builds with version 0.6: all that 0.5.make.sql has, and what 0.6 has added.
-- test/tap/lib/Data_0_6.pm works with it.  All names are invented.

\ir 0.5.make.sql

SET SESSION AUTHORIZATION bank;

-- ---- a life cycle whose payments wait in their rows ----

CREATE TABLE wages (id int PRIMARY KEY, employer int, iban text, cents int, status text NOT NULL, decision text,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
CREATE INDEX ON wages (employer, at);
SELECT risk_alert.watch('wages', event_time => 'at', entity => 'employer', amount => 'cents / 100.0');
SELECT risk_alert.set_lifecycle('wages', paid => $$status IN ('sent', 'offline')$$, void => $$status = 'cancelled'$$,
	forced => $$status = 'offline'$$);
SELECT risk_alert.create_limit('wages', 'daily', 'employer', 'cents', '1 day', 100000);
SELECT risk_alert.create_rule('wages', 'large', 'cents > 50000', decision => 'review');
SELECT risk_alert.alter_screen('wages', decision_column => 'decision');
SELECT risk_alert.alter_stream('wages', review_within => '4 hours', parties => '{"employer": "employer", "iban": "iban"}');

-- 1 and 2 wait, 3 and 4 are approved, 5 is denied, 6 is void, and 7 has been forced over the limit
INSERT INTO wages (id, employer, iban, cents, status) SELECT n, n, 'XX' || n, 80000, 'queued' FROM generate_series(1, 6) n;
INSERT INTO wages (id, employer, iban, cents, status) VALUES (7, 7, 'XX7', 120000, 'offline');
SELECT risk_alert.drain();
SELECT risk_alert.claim_review('wages', '1'), risk_alert.skip_review('wages', '2');
SELECT risk_alert.approve_event('wages', '3'), risk_alert.approve_event('wages', '4');
SELECT risk_alert.settle_review('wages', '5', 'deny', 'The employer knows nothing of it.');
UPDATE wages SET status = 'cancelled' WHERE id = 6;

-- ---- a ledger, whose payments cannot wait in their rows ----

CREATE TABLE purses (id int PRIMARY KEY, owner int, currency text);
CREATE INDEX ON purses (owner);
INSERT INTO purses VALUES (1, 7, 'EUR'), (2, 7, 'EUR'), (3, 8, 'EUR');
CREATE TABLE moves (id int PRIMARY KEY, from_purse int, to_purse int, amount numeric(10,2),
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
CREATE INDEX ON moves (from_purse, at);
SELECT risk_alert.watch('moves', event_time => 'at', amount => 'amount');
SELECT risk_alert.create_reference('moves', 'payer', 'purses', 'payer.id = event.from_purse');
SELECT risk_alert.create_limit('moves', 'daily', 'payer.owner, payer.currency', 'amount', '1 day', 1000);
SELECT risk_alert.set_lifecycle('moves', paid => 'true');
SELECT risk_alert.create_rule('moves', 'large', 'amount > 500', decision => 'review');
SELECT risk_alert.alter_stream('moves', review_within => '4 hours', parties => '{"from_purse": "purse", "to_purse": "purse"}');
INSERT INTO moves VALUES (1, 1, 3, 100);

-- Move 2 is approved, and has not been repeated yet
DO $$
BEGIN
	INSERT INTO moves VALUES (2, 2, 3, 800);
	ASSERT false, 'the move is not held';
EXCEPTION WHEN SQLSTATE 'RA003' THEN
END
$$;
SELECT risk_alert.drain();
SELECT risk_alert.approve_event('moves', '2');

-- ---- a life cycle without review_within, and with drafts ----

CREATE TABLE bills (id int PRIMARY KEY, amount numeric(10,2), status text NOT NULL, decision text, at timestamptz);
SELECT risk_alert.watch('bills', event_time => 'at', amount => 'amount');
SELECT risk_alert.add_screen('bills', decision_column => 'decision');
SELECT risk_alert.set_lifecycle('bills', draft => $$status = 'draft'$$, paid => $$status = 'paid'$$);
SELECT risk_alert.create_rule('bills', 'large', 'amount > 500', decision => 'review');
INSERT INTO bills (id, amount, status, at) VALUES (1, 800, 'open', '2026-01-01 12:00Z'), (2, 800, 'draft', NULL);

-- ---- screens with the defaults of 0.6: with a column for the decision, and without any ----

CREATE TABLE taps (id int PRIMARY KEY, tag int, amount numeric(10,2), decision text,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
CREATE TABLE tolls (id int PRIMARY KEY, tag int, amount numeric(10,2), at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
CREATE INDEX ON taps (tag, at);
CREATE INDEX ON tolls (tag, at);
SELECT risk_alert.watch(name, event_time => 'at'),
	   risk_alert.create_feature(name, 'spent', 'tag', 'sum(amount)', '1 day'),
	   risk_alert.create_rule(name, 'too_much', 'spent > 1000', decision => 'deny')
  FROM unnest('{taps, tolls}'::text[]) name;
SELECT risk_alert.add_screen('taps', decision_column => 'decision'), risk_alert.add_screen('tolls');
INSERT INTO taps VALUES (1, 1, 600), (2, 2, 5000);
INSERT INTO tolls VALUES (1, 1, 600);

-- ---- parties ----

CREATE TABLE swipes (id int PRIMARY KEY, wallet int, shop text, amount numeric(10,2), decision text,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
CREATE INDEX ON swipes (wallet, at);
SELECT risk_alert.watch('swipes', event_time => 'at', entity => 'wallet', amount => 'amount');
SELECT risk_alert.add_screen('swipes', decision_column => 'decision');
SELECT risk_alert.create_limit('swipes', 'daily', 'wallet', 'amount', '1 day', 1000);
SELECT risk_alert.create_rule('swipes', 'casino', $$shop = 'casino'$$, decision => 'deny');
SELECT risk_alert.create_rule('swipes', 'jeweller', $$shop = 'jeweller'$$, decision => 'review');
INSERT INTO swipes VALUES (1, 1, 'kiosk', 600), (2, 5, 'casino', 50), (3, 6, 'casino', 50), (4, 7, 'kiosk', 70);
SELECT risk_alert.drain();

-- Wallet 1 has a higher limit, 2 is blocked, 3 is no longer, and 4 is trusted.  5 has a pass, and 6 has used one.
SELECT risk_alert.override_limit('swipes', 'daily', '{"wallet": 1}', 3000, note => 'A new kitchen.');
SELECT risk_alert.block_party('wallet', n, note => 'It was stolen.') FROM generate_series(2, 3) n;
SELECT risk_alert.unblock_party('wallet', 3, 'It was found again.');
SELECT risk_alert.trust_party('wallet', 4, note => 'A collector.');
SELECT risk_alert.pass_once('swipes', key, note => 'Confirmed by phone.') FROM unnest('{2, 3}'::text[]) key;
INSERT INTO swipes VALUES (5, 6, 'casino', 50);
SELECT risk_alert.report_fraud('swipes', '4', 'The customer did not make it.');
SELECT risk_alert.add_party_note('wallet', 7, 'Gets a new card.');
SELECT risk_alert.open_case(title => 'A copied card', subjects => '[{"kind": "wallet", "value": "7"}, {"stream": "swipes", "event_key": "4"}]');

-- The block of wallet 8 waits for approval
RESET SESSION AUTHORIZATION;
SET risk_alert.require_approval = on;
SET SESSION AUTHORIZATION bank;
SELECT risk_alert.block_party('wallet', 8, note => 'It may be stolen.');
RESET SESSION AUTHORIZATION;
RESET risk_alert.require_approval;
SET SESSION AUTHORIZATION bank;

-- ---- files of rules, and a limit that has arrived by one and so has no screen ----

CREATE TABLE exported_rules (stream text PRIMARY KEY, file text);
INSERT INTO exported_rules SELECT name, risk_alert.export_rules(name) FROM unnest('{swipes, wages}'::text[]) name;

CREATE TABLE topups (LIKE spendings INCLUDING ALL);
SELECT risk_alert.watch('topups', event_time => 'at');
BEGIN;
SELECT risk_alert.create_limit('topups', 'daily', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.export_rules('topups') AS file \gset
ROLLBACK;
SELECT :'file' \gexec
INSERT INTO topups (id, card, amount) VALUES (1, 1, 600);

-- ---- names: a sanctions check with an address, and name_score() without a version ----

CREATE TABLE parcels (id int PRIMARY KEY, sender int, recipient text, address text, decision text,
	at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z');
SELECT risk_alert.watch('parcels', event_time => 'at', entity => 'sender');
SELECT risk_alert.add_screen('parcels', decision_column => 'decision', on_failure => 'closed');
SELECT risk_alert.create_sanctions_rules('parcels', 'recipient', address => 'address');

CREATE TABLE barred (name text PRIMARY KEY);
INSERT INTO barred VALUES ('Oswin Tarnovek');
CREATE TABLE guests (id int PRIMARY KEY, name text, at timestamptz NOT NULL DEFAULT '2026-01-01 12:00Z',
	likeness float8 GENERATED ALWAYS AS (risk_alert.name_score(name, 'Oswin Tarnovek')) STORED);
CREATE INDEX guests_alike ON guests ((risk_alert.name_score(name, 'Oswin Tarnovek') >= 0.7));
SELECT risk_alert.watch('guests', event_time => 'at');
SELECT risk_alert.create_reference('guests', 'bar', 'barred', 'name_score(event.name, bar.name) >= 0.7',
	order_by => 'name_score(event.name, bar.name) DESC');
SELECT risk_alert.create_rule('guests', 'barred', 'bar.name IS NOT NULL', points => 60);
SELECT risk_alert.create_rule('guests', 'alike', $$name_score(COALESCE(name, ''), 'Tarnovek, Oswin (') >= 0.7$$, points => 10);
INSERT INTO guests VALUES (1, 'Oswin Tarnovek'), (2, 'Oswin Tarnovek, Hauptstrasse 12, 10115 Berlin, Germany');
SELECT risk_alert.drain();

-- Nothing may expire, or begin after the time that a test's clock shows
RESET SESSION AUTHORIZATION;
UPDATE risk_alert.review SET deadline = '2100-01-01Z', due_at = '2100-01-01Z' WHERE state = 'waiting';
UPDATE risk_alert.review SET in_force_until = '2100-01-01Z' WHERE in_force_until IS NOT NULL;
UPDATE risk_alert.review SET claimed_at = '2100-01-01Z' WHERE claimed_by IS NOT NULL AND state = 'waiting';
UPDATE risk_alert.party_action SET began_at = began_at - (now() - '2026-01-01Z'),
	until = CASE WHEN until IS NOT NULL THEN timestamptz '2100-01-01Z' END;

-- As "follow --write-back" records it
UPDATE risk_alert.followed SET write_back = 'verdict' WHERE relation = 'bookings'::regclass;
