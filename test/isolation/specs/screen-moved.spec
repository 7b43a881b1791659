# With concurrency=pending, an upsert that changes only the event time cannot exceed a limit,
# whatever other transactions have not committed yet.

setup
{
	CREATE TABLE pay (id int PRIMARY KEY, card int DEFAULT 1, amount int, at timestamptz);
	CREATE INDEX ON pay (card, at);
	INSERT INTO pay (id, amount, at) VALUES (1, 700, '2026-03-10Z'), (2, 200, '2026-03-10Z'),
		(3, 500, '2026-03-20Z');
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_feature('iso', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
	SELECT risk_alert.create_rule('iso', 'limit', 'spent > 1000', points => 100);
	SELECT risk_alert.add_screen('iso', on_deny => 'skip', concurrency => 'pending');
	SELECT risk_alert.drain();
}
teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(); END $$;
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DELETE FROM risk_alert.refused_event WHERE stream = 'iso';
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
step abegin		{ BEGIN; }
step areplace	{ DELETE FROM pay WHERE id = 2; INSERT INTO pay VALUES (4, 1, 200, '2026-03-10Z'); }
step apay		{ INSERT INTO pay VALUES (5, 1, 400, '2026-03-15Z'); }
step acommit	{ COMMIT; }

session b
step braise		{ UPDATE pay SET amount = 1001 WHERE id = 1; }
step bto15		{ INSERT INTO pay (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET at = '2026-03-15Z' RETURNING id; }
step bto20		{ INSERT INTO pay (id) VALUES (1) ON CONFLICT (id) DO UPDATE SET at = '2026-03-20Z' RETURNING id; }
step bdrain		{ SELECT risk_alert.drain(); }

# the old window only seems to be over the limit
permutation abegin areplace bto20 acommit bdrain

# a row that is over the limit may move to an empty day, but not to one with an uncommitted row
permutation braise bto15 bdrain
permutation braise abegin apay bto15 acommit bdrain
