# A backtest expects an alert only for events that committed after the rule did.

setup
{
	CREATE TABLE pay (id int PRIMARY KEY, amount int, at timestamptz DEFAULT now());
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_rule('iso', 'large', 'amount > 500', points => 60);
}
teardown
{
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
	DELETE FROM risk_alert.rule_set WHERE stream = 'iso';
}

session analyst
step change		{ BEGIN; DO $$ BEGIN PERFORM risk_alert.alter_rule('iso', 'large', 'amount > 50'); END $$; }
step commit		{ COMMIT; }
step alerts		{ SELECT event_key FROM risk_alert.alerts WHERE stream = 'iso'; }
step backtest	{ SELECT event_key, score FROM risk_alert.backtest_events('iso'); }

session shop
step pay		{ INSERT INTO pay VALUES (1, 80); }
step uncaptured	{ SET session_replication_role = replica; INSERT INTO pay VALUES (2, 90); RESET session_replication_role; }
step drain		{ SELECT risk_alert.drain(); }

permutation change pay drain commit alerts backtest uncaptured drain backtest
