# A retry arrives while the first request is still open.  It waits, as it would without a screen, and
# is then a duplicate or a new payment.  It is never refused because of its own twin.

setup
{
	CREATE TABLE pay (id serial PRIMARY KEY, request text UNIQUE, card int DEFAULT 1, amount int DEFAULT 600,
		at timestamptz DEFAULT '2026-01-10 10:00Z', tries int DEFAULT 1);
	CREATE INDEX ON pay (card, at);
	SELECT risk_alert.watch('pay', event_time => 'at', name => 'iso');
	SELECT risk_alert.create_feature('iso', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
	SELECT risk_alert.create_rule('iso', 'limit', 'spent > 1000', points => 100);
	SELECT risk_alert.drain();
}
teardown
{
	SELECT risk_alert.unwatch('iso');
	DROP TABLE pay;
	DELETE FROM risk_alert.refused_event WHERE stream = 'iso';
	DELETE FROM risk_alert.alert WHERE stream = 'iso';
}

session a
step abegin		{ BEGIN; }
step apay		{ INSERT INTO pay (request) VALUES ('r1'); }
step asmall		{ INSERT INTO pay (request, amount) VALUES ('r2', 1); }
step areplace	{ DELETE FROM pay; INSERT INTO pay (request) VALUES ('r3'); }
step alock		{ SELECT request FROM pay FOR UPDATE; }
step acommit	{ COMMIT; }
step aabort		{ ROLLBACK; }

session b
step bplain		{ INSERT INTO pay (request) VALUES ('r1'); }
step bnothing	{ INSERT INTO pay (request) VALUES ('r1') ON CONFLICT DO NOTHING; }
step bupdate	{ INSERT INTO pay (request) VALUES ('r1') ON CONFLICT (request) DO UPDATE SET tries = pay.tries + 1; }

session owner
step committed	{ DO $$ BEGIN PERFORM risk_alert.add_screen('iso', on_deny => 'error'); END $$; }
step pending	{ DO $$ BEGIN PERFORM risk_alert.add_screen('iso', on_deny => 'error', concurrency => 'pending'); END $$; }
step serial		{ DO $$ BEGIN PERFORM risk_alert.add_screen('iso', on_deny => 'error', concurrency => 'serial'); END $$; }
step timed		{ DO $$ BEGIN PERFORM risk_alert.add_screen('iso', on_deny => 'error', concurrency => 'serial',
														  timeout => '1min'); END $$; }
step show
{
	DO $$ BEGIN PERFORM risk_alert.drain(); END $$;
	SELECT string_agg(concat_ws(' ', request, amount, tries), ', ' ORDER BY request) AS stored,
		   (SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'iso') AS refused FROM pay;
}

# The first request commits
permutation pending abegin apay bplain acommit show
permutation pending abegin apay bupdate acommit show
permutation serial abegin apay bnothing acommit show

# It is rolled back, so the retry is the payment
permutation pending abegin apay bnothing aabort show

# The waiting retry does not hold up further payments of the transaction that it waits for
permutation pending abegin apay bnothing asmall acommit show

# Nor does an upsert that waits for a locked row
permutation pending apay abegin alock bupdate asmall acommit show
permutation serial apay abegin alock bupdate asmall acommit show

# Also with a timeout, under which the upsert has locked the entity in a subtransaction
permutation timed apay abegin alock bupdate asmall acommit show

# The stored row goes away and another one takes its room: the retry is a new payment over the limit
permutation committed apay abegin areplace bupdate acommit show
