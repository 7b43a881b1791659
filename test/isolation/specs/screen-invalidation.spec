# GRANT or ANALYZE makes a session rebuild what it has cached of a table, in the middle of a row's triggers

setup
{
	CREATE TABLE pay (id int PRIMARY KEY, amount int, note text, decision text, at timestamptz DEFAULT now());
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_rule('iso', 'large', 'amount > 500', decision => 'review');
	SELECT risk_alert.add_screen('iso', decision_column => 'decision');
	SELECT risk_alert.alter_stream('iso', review_within => '1 hour');
}
setup
{
	INSERT INTO pay VALUES (1, 600);
}
teardown
{
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
step anote		{ UPDATE pay SET id = 2, note = 'moved' RETURNING decision; }
step acheck		{ SELECT event_key, state FROM risk_alert.reviews WHERE stream = 'iso'; }

session b
step block		{ BEGIN; LOCK risk_alert.review; }
step bgrant		{ GRANT SELECT ON pay TO PUBLIC; COMMIT; }

# The update waits in the capture trigger, and learns of the GRANT when it gets its lock
permutation block anote bgrant acheck
