-- The database that make.sh builds with version 0.2: all that 0.1.make.sql has, and what 0.2 has
-- added.

-- A large window, with a stored summary and a journal.  This table comes first, since the summary is
-- valid for one OID only; see Released.pm.
CREATE TABLE sales (id int PRIMARY KEY, shop text, amount int, at timestamptz NOT NULL);

\ir 0.1.make.sql

CREATE INDEX ON sales (shop, at);
INSERT INTO sales SELECT g, 'kiosk', g % 10, timestamptz '2026-01-01Z' + g * interval '1 min' FROM generate_series(1, 600) g;
SELECT risk_alert.watch('sales', event_time => 'at', suppress => '0');
SELECT risk_alert.create_feature('sales', 'n', entity => 'shop', aggregate => 'count(*)', within => '30 days');
SELECT risk_alert.create_feature('sales', 'total', entity => 'shop', aggregate => 'sum(amount)', within => '30 days');
SELECT risk_alert.create_rule('sales', 'latest', 'id > 1000', points => 60);
INSERT INTO sales VALUES (1001, 'kiosk', 1, '2026-01-02Z');
SELECT risk_alert.drain();
INSERT INTO sales VALUES (601, 'kiosk', 100, '2026-01-01 01:00:30Z');
SELECT risk_alert.drain();
INSERT INTO sales VALUES (602, 'kiosk', 200, '2026-01-01 02:00:30Z');
SELECT risk_alert.drain();

-- A screen, a refused row, and a model in two versions
SET ROLE bank;
CREATE TABLE withdrawals (id int PRIMARY KEY, account int, amount numeric(10,2), at timestamptz NOT NULL, score int, decision text);
CREATE INDEX ON withdrawals (account, at);
SELECT risk_alert.watch('withdrawals', event_time => 'at', suppress => '0');
SELECT risk_alert.create_feature('withdrawals', 'sum_1d', entity => 'account', aggregate => 'sum(amount)', within => '1 day');
SELECT risk_alert.create_feature('withdrawals', 'refused_1d', entity => 'account', aggregate => 'count(*)', within => '1 day', counts => 'refused');
SELECT risk_alert.create_rule('withdrawals', 'daily_limit', 'sum_1d > 1000', points => 100, reason => '{sum_1d} in a day');
SELECT risk_alert.load_model('withdrawals', 'by_amount', format => 'logistic', points => 60,
	definition => '{"features": ["amount"], "coef": {"amount": 0.1}, "intercept": -70}');
SELECT risk_alert.load_model('withdrawals', 'by_amount', format => 'logistic', status => 'shadow',
	definition => '{"features": ["amount", "sum_1d"], "coef": {"amount": 0.01, "sum_1d": 0.01}, "intercept": -9}');
SELECT risk_alert.add_screen('withdrawals', 'score', 'decision', on_deny => 'skip', concurrency => 'serial');
INSERT INTO withdrawals VALUES (1, 1, 600, '2026-01-01 10:00Z');
INSERT INTO withdrawals VALUES (2, 1, 500, '2026-01-01 10:01Z');
SELECT risk_alert.drain();

-- Other things that users store
SELECT risk_alert.list_add('stolen cards', '14', expires => '2100-01-01Z');
SELECT risk_alert.set_breaker('withdrawals', 'daily_limit', 50);
SELECT risk_alert.set_null_alarm('withdrawals', 'account', 0.5);
SELECT risk_alert.snooze(alert_id, '2100-01-01Z', 'a known customer') FROM risk_alert.alerts WHERE stream = 'logins';

RESET ROLE;
CREATE VIEW refusals AS SELECT * FROM risk_alert.refused_events;
CREATE VIEW models_in_use AS SELECT model, version FROM risk_alert.models WHERE status = 'active';
CREATE VIEW sale_scores AS SELECT id, risk_alert.risk_score(s) AS score FROM sales s;
