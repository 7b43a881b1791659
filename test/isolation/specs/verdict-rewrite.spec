# A table that ALTER TABLE has rewritten looks empty to an older snapshot.  A verdict must not take its row for gone.

setup
{
	CREATE TABLE vr_pay (id int PRIMARY KEY, amount int, spare int, decision text, at timestamptz DEFAULT now());
	DO $$ BEGIN
		PERFORM risk_alert.watch('vr_pay', 'at'),
			risk_alert.create_rule('vr_pay', 'large', 'amount > 500', decision => 'review'),
			risk_alert.add_screen('vr_pay', decision_column => 'decision'),
			risk_alert.alter_stream('vr_pay', reads_decision => true, review_within => '1 hour');
	END $$;
}

teardown
{
	SET client_min_messages = error;
	DO $$ BEGIN PERFORM risk_alert.unwatch('vr_pay', force => true); END $$;
	DELETE FROM risk_alert.alert WHERE stream = 'vr_pay';
	DROP TABLE vr_pay;
}

session app
step pay		{ INSERT INTO vr_pay (id, amount) VALUES (1, 900); }
step drain		{ SELECT risk_alert.drain(); }
step rewrite	{ ALTER TABLE vr_pay ALTER spare TYPE bigint; }
step result		{ SELECT p.decision, r.state FROM vr_pay p, risk_alert.reviews r WHERE r.stream = 'vr_pay'; }

session ann
step snapshot	{ BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 AS begun; }
step approve	{ SELECT risk_alert.approve_event('vr_pay', '1'); }
step commit		{ COMMIT; }

permutation pay drain snapshot rewrite approve commit result approve result
