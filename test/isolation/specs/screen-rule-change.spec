# A transaction that has changed a rule is screened like any other.  Its late row raises an alert,
# which the worker would not, and other sessions count its uncommitted row.

setup
{
	CREATE TABLE rc_pay (id serial PRIMARY KEY, card int DEFAULT 1, amount int DEFAULT 600, decision text, at timestamptz);
	CREATE INDEX ON rc_pay (card, at);
	SELECT risk_alert.watch('rc_pay', 'at');
	SELECT risk_alert.create_feature('rc_pay', 'spent', 'card', 'sum(amount)', '1 day');
	SELECT risk_alert.create_rule('rc_pay', 'limit', 'spent > 1000', 100);
	DO $$ BEGIN PERFORM risk_alert.add_screen('rc_pay', decision_column => 'decision', concurrency => 'pending', on_failure => 'closed'); END $$;
}

teardown
{
	DO $$ BEGIN PERFORM risk_alert.drain(), risk_alert.unwatch('rc_pay'); END $$;
	DELETE FROM risk_alert.alert WHERE stream = 'rc_pay';
	DROP TABLE rc_pay;
}

session migration
step begin		{ BEGIN; }
step rule		{ BEGIN; DO $$ BEGIN PERFORM risk_alert.alter_rule('rc_pay', 'limit', points => 90); END $$; }
step feature	{ BEGIN; DO $$ BEGIN PERFORM risk_alert.create_feature('rc_pay', 'ids', 'card', 'max(id)', '1 day'), risk_alert.create_rule('rc_pay', 'ids', 'ids < 0', 1); END $$; }
step shadow		{ BEGIN; DO $$ BEGIN PERFORM risk_alert.create_feature('rc_pay', 'ids', 'card', 'max(id)', '1 day'), risk_alert.create_rule('rc_pay', 'ids', 'ids < 0', 1, status => 'shadow'); END $$; }
step early		{ INSERT INTO rc_pay (at) VALUES ('2026-01-01 10:00') RETURNING decision; }
step commit		{ COMMIT; }
step rollback	{ ROLLBACK; }

session payer
step later		{ INSERT INTO rc_pay (at) VALUES ('2026-01-01 10:01') RETURNING decision; }
step other		{ INSERT INTO rc_pay (card, at) VALUES (2, '2026-01-01 10:01') RETURNING decision; }
step alter		{ DO $$ BEGIN PERFORM risk_alert.alter_feature('rc_pay', 'spent', aggregate => 'sum(abs(amount))'); END $$; }
step unused		{ DO $$ BEGIN PERFORM risk_alert.create_feature('rc_pay', 'unused', 'amount', 'max(id)', '1 day'); END $$; }
step alter_unused { DO $$ BEGIN PERFORM risk_alert.alter_feature('rc_pay', 'unused', aggregate => 'sum(card)'); END $$; }
step longer		{ DO $$ BEGIN PERFORM risk_alert.create_feature('rc_pay', 'month', 'card', 'max(id)', '30 days'), risk_alert.create_rule('rc_pay', 'month', 'month < 0', -1); END $$; }
step counting	{ DO $$ BEGIN PERFORM risk_alert.alter_feature('rc_pay', 'spent', aggregate => 'count(*)', within => '30 days'); END $$; }
step daily		{ DO $$ BEGIN PERFORM risk_alert.create_feature('rc_pay', 'daily', 'card', 'sum(amount)', '1 day'), risk_alert.alter_rule('rc_pay', 'limit', condition => 'daily > 1000 AND spent > 0'); END $$; }
step committed	{ DO $$ BEGIN PERFORM risk_alert.drop_screen('rc_pay'), risk_alert.add_screen('rc_pay', decision_column => 'decision', concurrency => 'committed'); END $$; }
step small		{ BEGIN; INSERT INTO rc_pay (amount, at) SELECT 1, '2026-01-01 10:01' FROM generate_series(1, 12); }
step end		{ COMMIT; }
step drain		{ DO $$ BEGIN PERFORM risk_alert.drain(); END $$; }
step alerts		{ SELECT event_key, score, events FROM risk_alert.alerts WHERE stream = 'rc_pay'; }

permutation later drain rule early commit drain alerts
permutation later drain feature early commit drain alerts
permutation rule early later commit

# A row that was recorded for other features cannot be counted, so payments of its card wait for it.
permutation feature early other later commit
permutation begin early alter other later commit
permutation begin early alter later rollback

# That holds if the limit's feature has moved to a short window.  Rows that begin afterwards count.
permutation begin early longer other later commit
permutation longer begin early other later commit

# It also holds for a new short window beside a long one that stays as it is.
permutation counting begin early daily other later commit

# The feature of a shadow rule makes no difference.
permutation shadow early other later commit

# That does not matter for an entity that no rule reads.
permutation unused begin early alter_unused other commit

# Once it has committed, it counts also in a transaction that keeps its own copy of the window.
permutation committed begin early alter small commit later end
