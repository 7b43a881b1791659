--
-- The trigger of add_screen() screens the update of an upsert
--
SET timezone = 'UTC';
SET client_min_messages = warning;
\set VERBOSITY terse
CREATE TABLE su_pay (request text PRIMARY KEY, card int DEFAULT 1, amount numeric, at timestamptz DEFAULT '2026-01-10',
    seen timestamptz, decision text, held bool GENERATED ALWAYS AS (decision = 'deny') STORED);
CREATE INDEX ON su_pay (card, at);
INSERT INTO su_pay (request, card, amount) VALUES ('old', 9, 5000);
SELECT risk_alert.watch('su_pay', event_time => 'at') \gset x_
SELECT risk_alert.create_feature('su_pay', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day') \gset x_
SELECT risk_alert.create_rule('su_pay', 'limit', 'spent > 1000', points => 100, alert_on_refusal => false) \gset x_
SELECT risk_alert.add_screen('su_pay', NULL, 'decision', 'error', 'serial', updates => false) \gset x_
INSERT INTO su_pay (request, amount, at) VALUES ('a', 600, '2026-01-10'), ('b', 600, '2026-01-20');
\set retry 'INSERT INTO su_pay (request, amount) VALUES (''a'', 600) ON CONFLICT (request) DO UPDATE SET'

-- claim: a retry passes, whatever the expressions of DO UPDATE, and even if the stored row is over the limit
:retry amount = excluded.amount, seen = clock_timestamp() RETURNING amount, decision;
:retry (card, amount) = (SELECT excluded.card, excluded.amount) RETURNING amount, decision;
:retry at = excluded.at + interval '1 second' RETURNING amount, decision;
INSERT INTO su_pay (request, card, amount, at) VALUES ('old', 9, 5000, '2026-01-11')
ON CONFLICT (request) DO UPDATE SET amount = excluded.amount, at = excluded.at RETURNING amount, decision;
INSERT INTO su_pay (request, card, amount) VALUES ('old', 9, 5000.00)
ON CONFLICT (request) DO UPDATE SET amount = excluded.amount RETURNING amount, decision;
SELECT risk_alert.drain();
SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'su_pay';

-- claim: the limit holds for the updated row, whatever the proposed one looks like
\set harmless 'INSERT INTO su_pay (request, amount) VALUES (''a'', 1) ON CONFLICT (request) DO UPDATE SET'
:harmless amount = 1000 RETURNING amount, decision;
:harmless amount = 1001;
:harmless amount = (SELECT 1001 + 0 * random());
:harmless at = '2026-01-20 01:00';
:harmless card = 9, at = '2026-01-11 01:00';

-- claim: an upsert locks the entity of the stored row, not that of the proposed one
BEGIN;
INSERT INTO su_pay (request, card, amount) VALUES ('a', 77, 1) ON CONFLICT (request) DO UPDATE SET amount = 800;
SELECT count(*) FROM pg_locks WHERE pid = pg_backend_pid() AND objsubid = 21059;
ROLLBACK;

-- claim: a plain UPDATE is still not screened
BEGIN;
:harmless amount = 900;
UPDATE su_pay SET amount = 5000 WHERE request = 'a' RETURNING amount, decision;
ROLLBACK;

-- claim: skip leaves the stored row as it is
SELECT risk_alert.drop_screen('su_pay') \gset x_
SELECT risk_alert.add_screen('su_pay', NULL, 'decision', 'skip') \gset x_
:harmless amount = 1001 RETURNING amount;
SELECT amount FROM su_pay WHERE request = 'a';

-- claim: mark stores the new decision, with what is generated from it, and raises an alert
SELECT risk_alert.drop_screen('su_pay') \gset x_
SELECT risk_alert.add_screen('su_pay', NULL, 'decision', 'mark') \gset x_
:harmless amount = 1001 RETURNING amount, decision, held;
SELECT risk_alert.drain();
SELECT event_key, decision FROM risk_alert.alerts WHERE stream = 'su_pay';

-- claim: a retry that writes EXCLUDED back keeps the stored decision
:harmless decision = excluded.decision, seen = now() RETURNING amount, decision, held;

SELECT risk_alert.unwatch('su_pay') \gset x_
DROP TABLE su_pay;
DELETE FROM risk_alert.refused_event WHERE stream = 'su_pay';
DELETE FROM risk_alert.alert WHERE stream = 'su_pay';
