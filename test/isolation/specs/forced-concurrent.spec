# A forced row and a payment that is still uncommitted exceed a limit together.  One of them raises an alert.

setup
{
	CREATE TABLE pay (id serial PRIMARY KEY, card int DEFAULT 1, amount int, status text, at timestamptz DEFAULT now());
	CREATE INDEX ON pay (card, at);
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso', amount => 'amount', suppress => '0');
	SELECT risk_alert.set_lifecycle('iso', paid => $$status IN ('paid', 'offline')$$, forced => $$status = 'offline'$$);
	SET client_min_messages = error;
	SELECT count(*) FROM risk_alert.create_limit('iso', 'daily', 'card', 'amount', '1 day', 1000);
}
teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(); END $$;
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
step a_pay		{ BEGIN; INSERT INTO pay (amount, status) VALUES (900, 'paid'); }
step a_backdate	{ BEGIN; INSERT INTO pay (amount, status, at) VALUES (900, 'paid', now() - interval '2 h'); }
step a_open		{ INSERT INTO pay (amount, status) VALUES (50, 'new'); }
step a_raise	{ BEGIN; UPDATE pay SET amount = 900 WHERE amount = 50; }
step a_commit	{ COMMIT; }
step a_rollback	{ ROLLBACK; }

session b
step b_late		{ INSERT INTO pay (amount, status, at) VALUES (200, 'offline', now() - interval '1 h'); }
step b_now		{ INSERT INTO pay (amount, status) VALUES (200, 'offline'); }
step b_fits		{ INSERT INTO pay (amount, status) VALUES (100, 'offline'); }
step b_alerts	{ DO $$ BEGIN PERFORM risk_alert.drain(); END $$; SELECT event_key, reason FROM risk_alert.alerts WHERE stream = 'iso'; }

permutation a_pay b_late b_alerts a_commit b_alerts
permutation a_pay b_now b_alerts a_commit b_alerts
permutation a_backdate b_late b_alerts a_commit b_alerts
permutation a_open b_alerts a_raise b_late b_alerts a_commit b_alerts
permutation a_pay b_fits b_alerts a_commit b_alerts
permutation a_pay b_late b_alerts a_rollback b_alerts
