# Changes of the configuration lock the stream, then its table, then referenced tables, and so do not deadlock.

setup
{
	CREATE TABLE cl_pay (id int PRIMARY KEY, card int, amount int, decision text, at timestamptz DEFAULT now());
	CREATE INDEX ON cl_pay (card, at);
	CREATE TABLE cl_cards (card int PRIMARY KEY);
	DO $$ BEGIN
		PERFORM risk_alert.watch('cl_pay', 'at'), risk_alert.create_reference('cl_pay', 'c', 'cl_cards', 'c.card = event.card'),
			risk_alert.create_limit('cl_pay', 'daily', 'card', 'amount', '1 day', 1000);
	END $$;
}

teardown
{
	DO $$ BEGIN PERFORM risk_alert.unwatch(stream) FROM risk_alert.streams WHERE stream = 'cl_pay'; END $$;
	DROP TABLE cl_pay, cl_cards;
}

# locks as the worker and payments do
session reader
step read_table		{ BEGIN; LOCK cl_pay IN ACCESS SHARE MODE; }
step read_reference	{ LOCK cl_cards IN ACCESS SHARE MODE; }
step commit			{ COMMIT; }

session ann
step alter_screen	{ DO $$ BEGIN PERFORM risk_alert.alter_screen('cl_pay', on_deny => 'mark', decision_column => 'decision'); END $$; }
step unwatch		{ DO $$ BEGIN PERFORM risk_alert.unwatch('cl_pay'); END $$; }

session bob
step alter_limit	{ DO $$ BEGIN PERFORM risk_alert.alter_limit('cl_pay', 'daily', maximum => 500); END $$; }
step create_feature	{ DO $$ BEGIN PERFORM risk_alert.create_feature('cl_pay', 'n', 'card', 'count(*)', '1 day'); END $$; }

permutation read_table alter_screen alter_limit(alter_screen) commit
permutation read_table alter_screen create_feature(alter_screen) commit
permutation read_table unwatch read_reference commit
