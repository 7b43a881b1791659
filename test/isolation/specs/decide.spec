# Concurrent calls of decide() and ingest()

setup
{
	CREATE TABLE pay (id text PRIMARY KEY, card int DEFAULT 1, amount int DEFAULT 600,
		at timestamptz DEFAULT '2026-01-10 10:00Z', risk jsonb);
	CREATE INDEX ON pay (card, at);
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_feature('iso', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
	SELECT risk_alert.create_rule('iso', 'limit', 'spent > 1000', points => 100);
	SELECT risk_alert.add_screen('iso', result_column => 'risk', concurrency => 'serial');
	CREATE FUNCTION events(prefix text, VARIADIC cards int[]) RETURNS jsonb
		RETURN (SELECT jsonb_agg(jsonb_build_object('id', prefix || c, 'card', c)) FROM unnest(cards) c);
	SELECT risk_alert.drain();
}
teardown
{
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DROP FUNCTION events;
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
setup			{ BEGIN; }
step apay		{ SELECT decision, duplicate FROM risk_alert.decide('iso', jsonb_build_object('id', 'p1')); }
step abatch		{ SELECT risk_alert.ingest('iso', events('a', 1, 3)); }
step amore		{ SELECT risk_alert.ingest('iso', events('a', 2)); }
step acommit	{ COMMIT; }
step aabort		{ ROLLBACK; }

session b
step bretry		{ SELECT decision, duplicate FROM risk_alert.decide('iso', jsonb_build_object('id', 'p1')); }
step bother		{ SELECT decision, duplicate FROM risk_alert.decide('iso', jsonb_build_object('id', 'p2')); }
step bbatch		{ SELECT risk_alert.ingest('iso', events('b', 2, 1)); }

# A retry waits for the first request, and is a duplicate only if that commits
permutation apay bretry acommit
permutation apay bretry aabort

# The limit holds
permutation apay bother acommit

# Batches with cards in opposite orders do not deadlock
permutation abatch bbatch amore acommit
