# While a referenced table is locked, the rules that do not read it still decide, and nothing waits
# beyond the screen's timeout.  The lock is never released before the payment has ended.

setup
{
	CREATE TABLE lr_pay (id serial PRIMARY KEY, cur text DEFAULT 'EUR', amount int, at timestamptz DEFAULT now(), decision text, skipped text);
	CREATE TABLE lr_fx (cur text PRIMARY KEY, usd numeric);
	INSERT INTO lr_fx VALUES ('EUR', 2);
	DO $$ BEGIN
		PERFORM risk_alert.watch('lr_pay', 'at');
		PERFORM risk_alert.create_reference('lr_pay', 'fx', 'lr_fx', 'fx.cur = event.cur');
		PERFORM risk_alert.create_rule('lr_pay', 'large', 'amount > 1000', 100);
		PERFORM risk_alert.create_rule('lr_pay', 'rate', 'fx.usd > 5', 5, status => 'shadow');
		PERFORM risk_alert.add_screen('lr_pay', decision_column => 'decision', skipped_column => 'skipped', timeout => '1s');
	END $$;
}

teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(), risk_alert.unwatch('lr_pay'); END $$;
	DELETE FROM risk_alert.alert WHERE stream = 'lr_pay';
	DROP TABLE lr_pay, lr_fx;
}

session reload
step activate	{ DO $$ BEGIN PERFORM risk_alert.alter_rule('lr_pay', 'rate', status => 'active'); END $$; }
step reason		{ DO $$ BEGIN PERFORM risk_alert.alter_rule('lr_pay', 'large', reason => E'\173amount * fx.usd\175', entity => 'fx.cur'); END $$; }
step lock		{ BEGIN; LOCK lr_fx; }
step unlock		{ COMMIT; }

session payer
setup			{ SET client_min_messages = error; }
step small		{ INSERT INTO lr_pay (amount) VALUES (1) RETURNING decision, skipped; }
step large		{ INSERT INTO lr_pay (amount) VALUES (5000) RETURNING decision, skipped; }
step score		{ SELECT risk_alert.risk_score('lr_pay', jsonb_build_object('amount', 5000, 'cur', 'EUR')); }
step next		{ }

# The session has not loaded the rules yet.  Afterwards it loads all of them.
permutation activate lock large(*) next unlock large

# Only a shadow rule reads the table.
permutation lock large score unlock

# Only the reason and the entity read it.  A step cannot contain braces, so these are escaped.
permutation reason small lock large(*) next unlock
