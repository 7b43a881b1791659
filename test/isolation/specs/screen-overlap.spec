# Payments that overlap in time.  With concurrency pending, an uncommitted row makes no room in a rule
# that compares two sums.  With concurrency committed, the worker raises the alert that the screen missed.

setup
{
	CREATE TABLE book (id serial PRIMARY KEY, account int DEFAULT 1, kind text, amount int,
		at timestamptz DEFAULT '2026-01-10 10:00Z');
	CREATE INDEX ON book (account, at);
	SELECT risk_alert.watch('book', event_time => 'at', name => 'overlap');
	SELECT risk_alert.create_feature('overlap', 'paid_out', 'account', 'sum(amount)', '1 day', filter => $$kind = 'out'$$);
	SELECT risk_alert.create_feature('overlap', 'paid_in', 'account',
		$$sum(CASE kind WHEN 'in' THEN amount ELSE 0 END)$$, '1 day');
	SELECT risk_alert.create_feature('overlap', 'tries', 'account', 'count(*)', '1 day', filter => $$kind = 'try'$$);
	SELECT risk_alert.create_feature('overlap', 'permits', 'account', 'count(*)', '1 day', filter => $$kind = 'permit'$$);
	SELECT risk_alert.create_rule('overlap', 'overdraft', 'paid_out > paid_in OR tries > permits', points => 100,
								  alert_on_refusal => false);
	INSERT INTO book (kind, amount) VALUES ('in', 600);
}
setup { SELECT risk_alert.drain(); }
teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(); END $$;
	SELECT risk_alert.unwatch('overlap');
	DROP TABLE book;
	DELETE FROM risk_alert.refused_event WHERE stream = 'overlap';
	DELETE FROM risk_alert.alert WHERE stream = 'overlap';
}

session a
setup			{ BEGIN; }
step adeposit	{ INSERT INTO book (kind, amount) VALUES ('in', 600), ('permit', 0); }
step apay		{ INSERT INTO book (kind, amount) VALUES ('out', 400) RETURNING amount; }
step abig		{ INSERT INTO book (kind, amount) VALUES ('in', 5000), ('out', 900); }
step acommit	{ COMMIT; }
step aabort		{ ROLLBACK; }

session b
step bbegin		{ BEGIN; }
step bpay		{ INSERT INTO book (kind, amount) VALUES ('out', 400) RETURNING amount; }
step brefund	{ INSERT INTO book (kind, amount) VALUES ('out', -10) RETURNING amount; }
step bcommit	{ COMMIT; }

session c
step cpay		{ INSERT INTO book (kind, amount) VALUES ('out', 400), ('try', 0), ('out', 200) RETURNING amount; }

# Payouts and deposits in turn, so that the transaction keeps several windows of the account
step cmany
{
	BEGIN;
	SELECT pg_stat_get_xact_tuples_returned('book_account_at_idx'::regclass) AS read INTO TEMP start;
	INSERT INTO book (kind, amount) SELECT (ARRAY['in', 'out'])[i % 2 + 1], 1 + i % 2 * 3 FROM generate_series(1, 1000) i;
	SELECT sum(amount) FILTER (WHERE kind = 'out') - sum(amount) FILTER (WHERE kind = 'in') BETWEEN -4 AND 0 AS used_up,
		   pg_stat_get_xact_tuples_returned('book_account_at_idx'::regclass) - (TABLE start) < 10000 AS linear
	  FROM book;
	ROLLBACK;
}

session owner
step committed	{ DO $$ BEGIN PERFORM risk_alert.add_screen('overlap', on_deny => 'skip', concurrency => 'committed'); END $$; }
step pending	{ DO $$ BEGIN PERFORM risk_alert.add_screen('overlap', on_deny => 'skip', concurrency => 'pending'); END $$; }
step share
{
	DO $$ BEGIN
		PERFORM risk_alert.create_feature('overlap', 'total', 'account', 'sum(amount)', '1 day');
		PERFORM risk_alert.alter_rule('overlap', 'overdraft', 'paid_out > 0.3 * total');
	END $$;
}
step count
{
	DO $$ BEGIN
		PERFORM risk_alert.create_feature('overlap', 'n', 'account', 'count(*)', '1 day');
		PERFORM risk_alert.alter_rule('overlap', 'overdraft', 'amount = 400 AND n < 3 OR paid_out > 800 AND n > 3');
	END $$;
}
step show
{
	DO $$ BEGIN PERFORM risk_alert.drain(); END $$;
	SELECT string_agg(concat_ws(' ', kind, amount), ', ' ORDER BY id) AS stored,
		   (SELECT sum(events) FROM risk_alert.alerts WHERE stream = 'overlap') AS alerted FROM book;
}

# The open payout counts, and the open deposit and permit do not
permutation pending adeposit bbegin bpay cpay aabort bcommit show

# Once they are committed, they do
permutation pending adeposit bbegin bpay acommit cpay bcommit show

permutation pending adeposit cmany aabort

# Nor does a deposit count if the row changes both sums of a rule
permutation share pending adeposit bpay aabort show

# Open rows do not make an account look older than it is, and a refund counts open payouts
permutation count pending abig bpay brefund aabort show

permutation committed apay bpay acommit show
