# A retry meets a verdict or a pass that is given at the same time.

setup
{
	CREATE TABLE rr_pay (id serial PRIMARY KEY, payer int, amount int, at timestamptz DEFAULT now());
	DO $$ BEGIN
		PERFORM risk_alert.watch('rr_pay', 'at', entity => 'payer', amount => 'amount'),
			risk_alert.create_rule('rr_pay', 'large', 'amount > 500', decision => 'review'),
			risk_alert.create_rule('rr_pay', 'odd', 'amount = 13', decision => 'deny'),
			risk_alert.set_lifecycle('rr_pay', paid => 'true');
	END $$;
	CREATE FUNCTION rr_try(amount int) RETURNS text LANGUAGE plpgsql AS $$
	BEGIN
		INSERT INTO rr_pay (payer, amount) VALUES (1, amount);
		RETURN 'paid';
	EXCEPTION WHEN OTHERS THEN
		RETURN SQLSTATE;
	END $$;
}

teardown
{
	SET client_min_messages = error;
	DO $$ BEGIN PERFORM risk_alert.unwatch('rr_pay', force => true); END $$;
	DELETE FROM risk_alert.alert WHERE stream = 'rr_pay';
	DELETE FROM risk_alert.refused_event WHERE stream = 'rr_pay';
	DELETE FROM risk_alert.party_action WHERE stream = 'rr_pay';
	DROP TABLE rr_pay;
	DROP FUNCTION rr_try;
}

session app
step large		{ SELECT rr_try(900); }
step odd		{ SELECT rr_try(13); }
step drain		{ SELECT risk_alert.drain(); }
step snapshot	{ BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM rr_pay; }
step rollback	{ ROLLBACK; }
step reviews	{ SELECT state FROM risk_alert.reviews WHERE stream = 'rr_pay'; }

session ann
step a_begin	{ BEGIN; }
step a_approve	{ SELECT risk_alert.approve_event('rr_pay', '1'); }
step a_pass		{ SELECT risk_alert.pass_once('rr_pay', '1', note => 'known'); }
step a_commit	{ COMMIT; }

session bob
step b_pass		{ SELECT risk_alert.pass_once('rr_pay', '1', note => 'known'); }

# An older snapshot gets 40001, and the approval stays
permutation large drain snapshot a_approve large rollback drain large reviews

# A retry does not wait for a verdict that is not committed
permutation large drain a_begin a_approve large drain a_commit large reviews

# Two passes at once let one payment through
permutation odd drain a_begin a_pass b_pass a_commit odd odd
