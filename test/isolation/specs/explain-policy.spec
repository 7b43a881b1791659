# Rows that a policy hides never count in explain_event(), even if the worker's cached
# windows and the caller's snapshot disagree about them.

setup
{
	CREATE ROLE regress_iso_analyst IN ROLE risk_alert_analyst;
	CREATE TABLE pay (id int PRIMARY KEY, card int, amount int, shop text, at timestamptz);
	CREATE INDEX ON pay (card, at);
	GRANT SELECT ON pay TO regress_iso_analyst;
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_feature('iso', 'spent', 'card', 'sum(amount)', '1 day');
	SELECT risk_alert.create_rule('iso', 'much', 'spent > 20', points => 60);
	ALTER TABLE pay ENABLE ROW LEVEL SECURITY;
	CREATE POLICY own_shop ON pay USING (shop = 'north');
	CREATE FUNCTION wait_for_writer() RETURNS text LANGUAGE plpgsql AS
		$$ BEGIN PERFORM pg_advisory_xact_lock(1); RETURN '1'; END $$;
}
setup { INSERT INTO pay VALUES (1, 4, 30, 'north', '2026-03-01 10:00Z'); }
setup { SELECT risk_alert.drain(); }
teardown
{
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DROP FUNCTION wait_for_writer;
	DROP ROLE regress_iso_analyst;
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
	DELETE FROM risk_alert.rule_set WHERE stream = 'iso';
}

session analyst
setup			{ SET ROLE regress_iso_analyst; }
step snapshot	{ BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM pay; }
step explain	{ SELECT "values", error FROM risk_alert.explain_event('iso', '1'); }
step slow		{ SELECT "values", error FROM risk_alert.explain_event('iso', wait_for_writer()); }
step commit		{ COMMIT; }
teardown		{ RESET ROLE; }

session writer
step lock		{ SELECT pg_advisory_lock(1); }
step hidden		{ INSERT INTO pay VALUES (2, 4, 9, 'south', '2026-03-01 09:00Z'); }
step drain		{ SELECT risk_alert.drain(); }
step unlock		{ SELECT pg_advisory_unlock(1); }

permutation snapshot hidden drain explain commit explain

# under READ COMMITTED, the hidden row arrives while the statement runs
permutation lock slow hidden drain unlock explain
