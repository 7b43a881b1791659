# A screen adds no serialization failure to transactions that only insert, and hides none that plain
# SQL reports.

setup
{
	CREATE TABLE pay (id int PRIMARY KEY, card int DEFAULT 1, amount int DEFAULT 300,
		at timestamptz DEFAULT '2026-01-10 10:00Z', decision text);
	CREATE INDEX ON pay (card, at);
	INSERT INTO pay (id, amount) VALUES (100, 5000), (101, 5000);
	UPDATE pay SET amount = 100 WHERE id = 100;
	DELETE FROM pay WHERE id = 101;
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_feature('iso', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
	SELECT risk_alert.create_rule('iso', 'much', 'spent > 500', points => 60);
	SELECT risk_alert.create_rule('iso', 'limit', 'spent > 2000', points => 40);
	SELECT risk_alert.add_screen('iso', decision_column => 'decision', on_deny => 'skip', concurrency => 'committed');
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
step aserial	{ BEGIN ISOLATION LEVEL SERIALIZABLE; }
step arepeat	{ BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1 AS snapshot; }
step apay		{ INSERT INTO pay (id) VALUES (1), (2) RETURNING decision; }
step alocks		{ SELECT count(*) FROM pg_locks WHERE mode = 'SIReadLock' AND pid = pg_backend_pid() AND relation::regclass::text ~ '^pay|alert(_event|_fold|_pkey|_event_pkey)?$'; }
step aretry		{ INSERT INTO pay (id, amount) VALUES (3, 5000) ON CONFLICT DO NOTHING; }
step acommit	{ COMMIT; }

session b
step bserial	{ BEGIN ISOLATION LEVEL SERIALIZABLE; }
step bpay		{ INSERT INTO pay (id) VALUES (3), (4) RETURNING decision; }
step bcommit	{ COMMIT; }

session other
step noindex	{ DROP INDEX pay_card_at_idx; }
step alert		{ INSERT INTO pay (id, amount) VALUES (5, 500) RETURNING decision; }
step drain		{ DO $$ BEGIN PERFORM risk_alert.drain(); END $$; }
step show		{ SELECT count(*) AS alerts, sum(events) AS events FROM risk_alert.alerts WHERE stream = 'iso'; }

# Both read the card's window from the table, and see neither dead rows nor each other's
permutation aserial bserial apay bpay alocks acommit bcommit drain show
permutation noindex aserial bserial apay bpay alocks acommit bcommit drain show

# Both add events to an open alert
permutation alert aserial bserial apay bpay alocks acommit bcommit drain show

# DO NOTHING fails for a duplicate that the snapshot does not see, as it does without a screen
permutation arepeat bpay aretry acommit
