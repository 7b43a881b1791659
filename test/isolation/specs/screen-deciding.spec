# Under "serial", a rule that decides "deny" makes payments of its entity wait, although it has no
# points.  Payments do not wait for writers of a source.

setup
{
	CREATE TABLE sd_pay (id serial PRIMARY KEY, card int, amount int, decision text, at timestamptz DEFAULT '2026-01-01');
	CREATE TABLE sd_login (id serial PRIMARY KEY, card int, at timestamptz DEFAULT '2026-01-01');
	CREATE INDEX ON sd_pay (card, at);
	CREATE INDEX ON sd_login (card, at);
	SELECT risk_alert.watch('sd_pay', 'at'), risk_alert.watch('sd_login', 'at');
	SELECT risk_alert.create_feature('sd_pay', 'spent', 'card', 'sum(amount)', '1 day');
	SELECT risk_alert.create_feature('sd_pay', 'logins', 'card', 'count(*)', '1 day', source => 'sd_login');
	SELECT risk_alert.create_rule('sd_pay', 'limit', 'spent > 1000 OR logins > 1', decision => 'deny');
	SELECT risk_alert.create_rule('sd_pay', 'login', 'logins = 1', decision => 'challenge');
	DO $$ BEGIN PERFORM risk_alert.add_screen('sd_pay', decision_column => 'decision', concurrency => 'serial'); END $$;
}

teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(), risk_alert.unwatch('sd_pay'), risk_alert.unwatch('sd_login'); END $$;
	DELETE FROM risk_alert.alert WHERE stream = 'sd_pay';
	DROP TABLE sd_pay, sd_login;
}

session other
step open_payment	{ BEGIN; INSERT INTO sd_pay (card, amount) VALUES (1, 600); }
step open_login		{ BEGIN; INSERT INTO sd_login (card) VALUES (1); }
step commit			{ COMMIT; }

session payer
step pay			{ INSERT INTO sd_pay (card, amount) VALUES (1, 450) RETURNING decision; }
step counted		{ SELECT screened, approved, challenged, denied FROM risk_alert.stat_screen WHERE stream = 'sd_pay'; }

permutation open_payment pay commit
permutation open_login pay commit pay counted
