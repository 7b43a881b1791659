# GRANT or ANALYZE makes a session rebuild what it has cached of a table, in the middle of a row's triggers

setup
{
	CREATE TABLE pay (id int PRIMARY KEY, amount int, note text, decision text, at timestamptz DEFAULT now());
	CREATE TABLE holders (id int PRIMARY KEY, blocked bool);
	CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN LOCK gate IN SHARE MODE; RETURN NULL; END';
	CREATE TABLE gate ();
	CREATE TRIGGER a_pause AFTER INSERT ON pay FOR EACH ROW WHEN (NEW.id = 3) EXECUTE FUNCTION pause();
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_rule('iso', 'large', 'amount > 500', decision => 'review');
	SELECT risk_alert.add_screen('iso', decision_column => 'decision');
	SELECT risk_alert.create_reference('iso', 'holder', 'holders', 'holder.id = event.id');
	SELECT risk_alert.create_rule('iso', 'blocked', 'holder.blocked', decision => 'deny');
	SELECT risk_alert.create_limit('iso', 'daily', 'id', 'amount', '1 day', 1000);
	SELECT risk_alert.alter_stream('iso', reads_decision => true, review_within => '1 hour');
}
setup
{
	INSERT INTO pay VALUES (1, 600);
}
teardown
{
	SELECT risk_alert.unwatch('iso', force => true);
	DROP TABLE pay, holders, gate;
	DROP FUNCTION pause;
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
step anote		{ UPDATE pay SET id = 2, note = 'moved' RETURNING decision; }
step acheck		{ SELECT event_key, state FROM risk_alert.reviews WHERE stream = 'iso'; }
step apay		{ BEGIN; INSERT INTO pay VALUES (3, 1); }
step aread		{ BEGIN; SELECT count(*) FROM pay; }
step anothing	{ }
step acommit	{ COMMIT; }

session b
step block		{ BEGIN; LOCK risk_alert.review; }
step bgrant		{ GRANT SELECT ON pay TO PUBLIC; COMMIT; }
step bgate		{ BEGIN; LOCK gate; }
step bholders	{ GRANT SELECT ON pay, holders TO PUBLIC; COMMIT; }
step balter		{ SELECT FROM risk_alert.alter_screen('iso', updates => true); }
step bpay		{ INSERT INTO pay VALUES (4, 1) RETURNING decision; }

# The update waits in the capture trigger, and learns of the GRANT when it gets its lock
permutation block anote bgrant acheck

# The capture trigger still records its row after a GRANT on a referenced table, so other payments can be checked
permutation bgate apay bholders anothing bpay acommit

# alter_screen() does not deadlock with a transaction that has read the table and goes on to write
permutation aread balter anote acommit
