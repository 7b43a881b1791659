# Two sessions work on the same row: events follow what the table becomes.

setup
{
	CREATE TABLE pay (id int PRIMARY KEY, card int, amount numeric(10,2), at timestamptz);
	CREATE INDEX ON pay (card, at);
	SELECT risk_alert.watch('pay', event_time => 'at', suppress => '0', name => 'iso');
	SELECT risk_alert.create_feature('iso', 'n', entity => 'card', aggregate => 'count(*)', within => '1 day');
	SELECT risk_alert.create_feature('iso', 'total', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
	SELECT risk_alert.create_rule('iso', 'each', 'n > 0', points => 50);
	INSERT INTO pay VALUES (1, 7, 10, '2026-01-01 10:00Z');
}
setup		{ SELECT risk_alert.drain(); }
teardown
{
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
setup		{ BEGIN; }
step aupdate	{ UPDATE pay SET amount = amount + 1 WHERE id = 1; }
step adelete	{ DELETE FROM pay WHERE id = 1; }
step ainsert	{ INSERT INTO pay VALUES (2, 7, 100, '2026-01-01 10:01Z') ON CONFLICT DO NOTHING; }
step acommit	{ COMMIT; }
step aabort	{ ROLLBACK; }

session b
setup		{ BEGIN; }
step bupdate	{ UPDATE pay SET amount = amount + 2 WHERE id = 1; }
step bmove	{ UPDATE pay SET card = 8 WHERE id = 1; }
step binsert	{ INSERT INTO pay VALUES (2, 7, 200, '2026-01-01 10:01Z') ON CONFLICT DO NOTHING; }
step bcommit	{ COMMIT; }

session reader
step show
{
	SELECT risk_alert.drain();
	SELECT card, features->>'n' AS n, features->>'total' AS total FROM (VALUES (7), (8)) c (card),
		risk_alert.risk_assess('iso', jsonb_build_object('id', 0, 'card', card, 'amount', 0, 'at', '2026-01-01 11:00Z'));
	SELECT card, count(*) + 1 AS n, sum(amount) AS total FROM pay GROUP BY card ORDER BY card;
	SELECT event_key, features->>'total' AS total FROM risk_alert.alerts WHERE stream = 'iso' ORDER BY event_key::int;
}

permutation aupdate bupdate acommit bcommit show
permutation aupdate bupdate aabort bcommit show
permutation aupdate bmove acommit bcommit show
permutation adelete bupdate acommit bcommit show
permutation ainsert binsert acommit bcommit show
permutation ainsert binsert aabort bcommit show
permutation aupdate show acommit bcommit show
