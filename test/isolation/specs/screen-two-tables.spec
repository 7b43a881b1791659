# Two tables whose rules add up both tables' rows keep their common maximum, with the default screen.

setup
{
	SET client_min_messages = error;
	CREATE TABLE tt_in (id int PRIMARY KEY, customer int, amount numeric, decision text, at timestamptz NOT NULL DEFAULT now());
	CREATE TABLE tt_out (id int PRIMARY KEY, client bigint, amount numeric, decision text, at timestamptz NOT NULL DEFAULT now());
	DO $$
	DECLARE
		t record;
	BEGIN
		PERFORM risk_alert.watch('tt_in', 'at', entity => 'customer'), risk_alert.watch('tt_out', 'at', entity => 'client');
		FOR t IN SELECT * FROM (VALUES ('tt_in', 'customer', 'tt_out', 'client'), ('tt_out', 'client', 'tt_in', 'customer')) v (own, ours, other, theirs)
		LOOP
			PERFORM risk_alert.create_feature(t.own, 'here', t.ours, 'sum(amount)', '1 day');
			PERFORM risk_alert.create_feature(t.own, 'there', t.theirs, 'sum(amount)', '1 day', source => t.other, lookup => t.ours);
			PERFORM risk_alert.create_rule(t.own, 'daily', 'here + COALESCE(there, 0) > 500', decision => 'deny');
			PERFORM risk_alert.add_screen(t.own, decision_column => 'decision');
		END LOOP;
	END $$;
}

teardown
{
	SET client_min_messages = error;
	DO $$ BEGIN
		PERFORM risk_alert.drain();
		PERFORM risk_alert.drop_rule(s, 'daily'), risk_alert.drop_feature(s, 'there') FROM unnest(ARRAY['tt_in', 'tt_out']) s;
		PERFORM risk_alert.unwatch('tt_in'), risk_alert.unwatch('tt_out');
	END $$;
	DELETE FROM risk_alert.alert WHERE stream IN ('tt_in', 'tt_out');
	DROP TABLE tt_in, tt_out;
}

session a
step a_begin	{ BEGIN; }
step a_pay		{ INSERT INTO tt_in VALUES (1, 7, 400) RETURNING decision; }
step a_small	{ INSERT INTO tt_out VALUES (2, 7, 100) RETURNING decision; }
step a_commit	{ COMMIT; }
step a_rollback	{ ROLLBACK; }

session b
step b_begin	{ BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1; }
step b_pay		{ INSERT INTO tt_out VALUES (1, 7, 400) RETURNING decision; }
step b_other	{ INSERT INTO tt_out VALUES (3, 8, 400) RETURNING decision; }
step b_small	{ INSERT INTO tt_in VALUES (2, 7, 100) RETURNING decision; }
step b_commit	{ COMMIT; }

# The second payment waits and is denied, and then takes no room in either table.  Other customers do not wait.
permutation a_begin a_pay b_other b_pay a_commit b_small

# A rollback frees the room
permutation a_begin a_pay b_pay a_rollback

# The second payment has the earlier time and snapshot
permutation b_begin a_begin a_pay b_pay a_commit b_commit

# A transaction writes both tables without a deadlock
permutation a_begin a_pay b_pay a_small a_commit
