# Reviews cause no serialization failure in transactions that only insert.

setup
{
	CREATE TABLE rs_pay (id serial PRIMARY KEY, decision text, at timestamptz DEFAULT now());
	DO $$ BEGIN
		PERFORM risk_alert.watch('rs_pay', 'at'), risk_alert.create_rule('rs_pay', 'each', 'id > 0', decision => 'review'),
			risk_alert.add_screen('rs_pay', decision_column => 'decision'),
			risk_alert.alter_stream('rs_pay', reads_decision => true, review_within => '4 hours');
	END $$;
}

teardown
{
	SET client_min_messages = error;
	DO $$ BEGIN PERFORM risk_alert.unwatch('rs_pay', force => true); END $$;
	DELETE FROM risk_alert.alert WHERE stream = 'rs_pay';
	DROP TABLE rs_pay;
}

session a
setup			{ BEGIN ISOLATION LEVEL SERIALIZABLE; }
step a_pay		{ INSERT INTO rs_pay DEFAULT VALUES; }
step a_commit	{ COMMIT; }
step count		{ SELECT count(*) FROM risk_alert.reviews WHERE stream = 'rs_pay'; }

session b
setup			{ BEGIN ISOLATION LEVEL SERIALIZABLE; }
step b_pay		{ INSERT INTO rs_pay DEFAULT VALUES; }
step b_commit	{ COMMIT; }

permutation a_pay b_pay a_pay b_pay a_commit b_commit count
