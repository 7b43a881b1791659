# An amount with too many digits for a window changes no other feature of its entity.  Rows of equal
# time are in key order, also uncommitted ones, and doubles are summed exactly: 0.1 + 0.2 + 0.3 is 0.6.

setup
{
	CREATE TABLE la (id serial PRIMARY KEY, card int DEFAULT 1, fee float8, eur numeric, at date DEFAULT '2026-01-01');
	CREATE INDEX ON la (card, at);
	SELECT risk_alert.watch('la', 'at');
	SELECT risk_alert.create_feature('la', name, 'card', aggregate, '5 days', last => last)
	  FROM (VALUES ('spent', 'sum(eur)', NULL), ('previous', 'lag(id)', NULL), ('earliest', 'first(id)', NULL),
	               ('fees', 'sum(fee)', NULL), ('last_fees', 'sum(fee)', 5)) v (name, aggregate, last);
	SELECT risk_alert.create_rule('la', 'shows', 'spent > 250 AND earliest + previous + fees + last_fees > 0');
	DO $$ BEGIN PERFORM risk_alert.add_screen('la', concurrency => 'pending'); END $$;
}

teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(), risk_alert.unwatch('la'); END $$;
	DELETE FROM risk_alert.alert WHERE stream = 'la';
	DROP TABLE la;
}

session other
step open		{ BEGIN; INSERT INTO la (fee, eur) VALUES (0.1, 100); }
teardown		{ ROLLBACK; }

session payer
step short		{ INSERT INTO la (fee, eur) VALUES (0.2, 100); }
step long		{ INSERT INTO la (fee, eur) VALUES (0.2, 100.12345678901234567891); }
step third		{ INSERT INTO la (fee, eur) VALUES (0.3, 100); SELECT features - 'spent' AS features FROM risk_alert.alerts WHERE stream = 'la'; }

permutation open short third
permutation open long third
