# A backtest that waits for a change of the table: it sees the columns that the table has by then.

setup
{
	CREATE TABLE pay (id int PRIMARY KEY, amount int, at timestamptz);
	INSERT INTO pay SELECT n, n, '2026-01-01' FROM generate_series(1, 9) n;
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_rule('iso', 'large', 'amount > 4', points => 60);
}
teardown
{
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DELETE FROM risk_alert.rule_set WHERE stream = 'iso';
}

session analyst
step before	{ SELECT rule, events, fired FROM risk_alert.backtest('iso'); }
step label	{ SELECT rule, fired, true_positives FROM risk_alert.backtest('iso', label => 'c20 AND amount > 7'); }
step impact	{ SELECT events, fired FROM risk_alert.rule_variants('iso', ARRAY['c20 AND amount < 3']); }

session dba
setup		{ BEGIN; }
step add	{ DO $$ BEGIN FOR n IN 1 .. 20 LOOP EXECUTE format('ALTER TABLE pay ADD COLUMN c%s bool DEFAULT true', n); END LOOP; END $$; }
step commit	{ COMMIT; }

permutation before add label commit
permutation before add impact commit
