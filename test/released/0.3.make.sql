-- The database that make.sh builds with version 0.3: all that 0.2.make.sql has, and what 0.3 has added.

\ir 0.2.make.sql

-- A reference, a feature over another stream, a rule with its own decision, and one that waits
SET ROLE bank;
CREATE TABLE rates (currency text, since timestamptz, usd numeric, PRIMARY KEY (currency, since));
INSERT INTO rates VALUES ('EUR', '2026-01-01Z', 2);
CREATE TABLE transfers (id int PRIMARY KEY, account int, sum numeric(10,2), currency text, at timestamptz NOT NULL);
CREATE INDEX ON transfers (account, at);
SELECT risk_alert.watch('transfers', event_time => 'at', suppress => '0', entity => 'account', amount => 'sum');
SELECT risk_alert.create_reference('transfers', 'fx', 'rates', 'fx.currency = event.currency', valid_from => 'since');
SELECT risk_alert.create_feature('transfers', 'usd_1d', entity => 'account', aggregate => 'sum(sum * fx.usd)', within => '1 day');
SELECT risk_alert.create_feature('transfers', 'withdrawn', source => 'withdrawals', entity => 'account', aggregate => 'sum(amount)', within => '1 day');
SELECT risk_alert.create_rule('transfers', 'much', 'usd_1d + withdrawn > 1000', decision => 'deny', entity => 'account, currency',
	reason => '{usd_1d} at {fx.usd}');
SELECT risk_alert.create_rule('transfers', 'late', 'sum > 150', points => 60, wait => '1 hour');
INSERT INTO transfers VALUES (1, 1, 300, 'EUR', '2026-01-01 11:00Z');
SELECT risk_alert.drain();

-- An event whose wait has not ended, and a renamed column
INSERT INTO transfers VALUES (2, 2, 200, 'EUR', '2100-01-01Z');
SELECT risk_alert.drain();
ALTER TABLE transfers RENAME sum TO amount;
RESET ROLE;

CREATE VIEW assessed AS SELECT t.id, a.* FROM transfers t, risk_alert.risk_assess(t) a;
