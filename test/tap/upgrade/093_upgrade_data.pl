# The upgrade from 0.2 and later with what the real library has stored: waiting events, a large
# window, models, refused rows and timers, files of refusals, and what Data_0_*.pm test.  And what the gate does
# between the restart and ALTER EXTENSION UPDATE.

use strict;
use warnings FATAL => 'all';

use Data_0_4;
use Data_0_5;
use Data_0_6;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node;
my $queued = q{SELECT stream, queued FROM queue WHERE queued > 0 ORDER BY 1};

sub bank
{
	my ($sql) = @_;
	return $node->safe_psql('bank', $sql);
}

upgrade_from($_) foreach grep { $_ ne '0.1' } sampled_versions('0.2', '0.5');
done_testing();

sub upgrade_from
{
	my ($version) = @_;

	$node = released_node($version, refusals => 1);

	# ---- between the restart and the update ----

	my $outdated = qr/ERROR: .* has version \Q$version\E here.*HINT: .*ALTER EXTENSION risk_alert UPDATE/s;

	like(($node->psql('bank', $_))[2], $outdated, "asks for the update: $_")
	  foreach $queued, 'TABLE risk_alert.stat_screen', 'ALTER TABLE withdrawals RENAME amount TO sum',
	  'ALTER TABLE withdrawals ALTER account TYPE bigint', 'REASSIGN OWNED BY auditor TO bank';
	is(($node->psql('bank', 'CREATE TABLE other (a int); ALTER TABLE other ALTER a TYPE bigint; DROP TABLE other'))[2], '',
		'other tables can be changed');
	$node->command_ok([ 'pg_dump', '-f', $node->basedir . '/between.sql', $node->connstr('bank') ], 'pg_dump works');

	# No row can be scored, so on_failure decides
	bank(q{CREATE OR REPLACE TRIGGER risk_alert_screen BEFORE INSERT ON withdrawals FOR EACH ROW
		EXECUTE FUNCTION risk_alert.screen('score', 'decision', 'on_deny=skip', 'concurrency=serial', 'on_failure=open')});
	my ($rc, $out, $err) = $node->psql('bank',
		q{INSERT INTO withdrawals VALUES (4, 4, 2000, '2026-01-01 12:00Z') RETURNING id, score, decision});
	is($out, '4||', 'on_failure open: a row over the limit is stored without a score');
	like($err, qr/WARNING: .* could not be scored\nDETAIL: .* has version \Q$version\E here/, '  with a warning that says why');

	my $set = sub { return map { "UPDATE withdrawals SET $_ WHERE id = 4;" } @_ };
	is(($node->psql('bank', join ' ', 'BEGIN;', $set->('amount = 1999'), 'ROLLBACK'))[2], '', '  and can be updated');
	like(($node->psql('bank', join ' ', 'BEGIN;', $set->(q{decision = 'deny'}, 'amount = 1')))[2], $outdated,
		'  unlike a denied row');
	like(($node->psql('bank', join ' ', q{BEGIN; ALTER TABLE withdrawals ADD result jsonb;
		CREATE OR REPLACE TRIGGER risk_alert_screen BEFORE INSERT ON withdrawals FOR EACH ROW
		EXECUTE FUNCTION risk_alert.screen('', '', 'result_column=result', 'on_failure=open');},
		$set->(q{result = '{"decision": "deny"}'}, 'amount = 1')))[2], $outdated, '  also if only its result says so');

	my $upsert = 'INSERT INTO withdrawals SELECT * FROM withdrawals WHERE id = 1 ON CONFLICT (id) DO UPDATE SET id = 1';
	is(bank("$upsert RETURNING score, decision"), '0|approve', '  a retry keeps its score and decision');

	bank(q{CREATE TRIGGER closed BEFORE INSERT ON withdrawals FOR EACH ROW WHEN (NEW.id = 5)
		EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'on_failure=closed')});
	($rc, $out, $err) = $node->psql('bank', q{INSERT INTO withdrawals VALUES (5, 5, 1, '2026-01-01 12:00Z')});
	like($err, qr/ERROR: .* is refused\nDETAIL:  It could not be scored/, 'on_failure closed: every row is refused');
	bank('DROP TRIGGER closed ON withdrawals');

	if (is_since($version, '0.4'))
	{
		like(($node->psql('bank', q{SELECT risk_alert.decide('orders', '{"id": "early", "card": 1, "amount": 1}')}))[2],
			$outdated, 'decide() asks for the update');
		like(($node->psql('bank', q{CREATE ROLE early IN ROLE risk_alert_api; SET SESSION AUTHORIZATION early;
			SELECT risk_alert.begin_api_request('')}))[2], $outdated, '  and so does a request of the API');
	}
	data_of_0_5_is_guarded($node, 'bank') if is_since($version, '0.5');
	data_of_0_6_is_guarded($node, 'bank') if is_since($version, '0.6');

	# ---- after the update ----

	# in one transaction, so that the worker adds nothing before we have looked
	same_rows(bank('BEGIN; ALTER EXTENSION risk_alert UPDATE;' . slurp_file('test/tap/fixtures/shown.sql') . 'COMMIT'),
		$version, "the update keeps all rows that $version has shown");
	has_derived_data($node, 'bank', $version);
	drain($node, 'bank');
	is(bank($queued), '', 'updated: the queue is processed');
	is(bank(q{SELECT failed FROM risk_alert.stat_screen WHERE stream = 'withdrawals'}), 2, '  stat_screen has the unscored rows');
	is(bank(q{SELECT stream, processed, scored, skipped FROM queue WHERE stream IN ('sales', 'withdrawals') ORDER BY 1}),
		"sales|7|5|0\nwithdrawals|3|3|0", '  each event once');
	is(bank(q{SELECT event_key, rules FROM risk_alert.alerts WHERE stream = 'withdrawals' AND event_key <> '2'}),
		'4|{daily_limit,by_amount}', '  the row that passed without a score has its alert');
	is(bank(q{SELECT features FROM risk_alert.alerts WHERE stream = 'sales' AND event_key = '1002'}),
		bank(q{SELECT to_jsonb(f) FROM (SELECT count(*) AS n, sum(amount) AS total FROM sales) f}),
		'  the large window is what SQL finds in the table');

	is(bank(qq{SELECT event_key, score, error LIKE '%has version $version here%' FROM refusals WHERE stream = 'withdrawals' ORDER BY refused_id}),
		"2|100|\n||t",
		'rows that were refused before the restart and before the update are recorded');
	is(bank(q{SELECT features FROM risk_alert.risk_assess('withdrawals', '{"id": 0, "account": 1, "amount": 1, "at": "2026-01-01 12:00Z"}')})
		  =~ /"refused_1d": (\d+)/ ? $1 : undef, 1, "  and features count those of $version");
	is(bank(q{SELECT model, version, margin FROM models_in_use, risk_alert.predict('withdrawals', model, '{800}')}),
		'by_amount|1|10', "the model of $version predicts");
	is(bank(q{INSERT INTO withdrawals VALUES (6, 1, 401, '2026-01-01 12:00Z'), (7, 7, 900, '2026-01-01 12:00Z') RETURNING id, score, decision}),
		'7|60|review', 'the screen keeps its limit again, and uses the model');
	is(bank('SELECT score FROM sale_scores WHERE id = 1002'), 60, 'a user\'s view that calls our function works');

	if (is_since($version, '0.3'))
	{
		is(bank(q{SELECT decision, features ->> 'usd_1d' FROM assessed WHERE id = 1}), 'deny|600.00', 'references and sources are read');
		is(bank('SELECT key[1] FROM risk_alert.timer'), 2, 'a wait that has not ended goes on');
		bank(q{UPDATE rates SET usd = 3; INSERT INTO transfers VALUES (3, 1, 1, 'EUR', '2026-01-01 11:30Z')});
		drain($node, 'bank');
		is(bank(q{SELECT features ->> 'usd_1d' FROM risk_alert.alerts WHERE stream = 'transfers' AND event_key = '3'}),
			'903.00', 'windows follow a change of the referenced table');
	}

	if (is_since($version, '0.4'))
	{
		my $impact = q{SET client_min_messages = error; SELECT fired FROM risk_alert.rule_variants('orders', ARRAY['spent_1d > 800']};

		# The set is stale, since its rows were restored.  So the features are computed again.
		is_same_data(bank("$impact, kept => 'tuning')"), bank("$impact)"), "a backtest can name the features that $version has kept");
		data_of_0_4_works($node, 'bank');
	}

	if (is_since($version, '0.5'))
	{
		is(bank(q{SELECT a.entity, a.reason, r.event ->> 'shop' FROM risk_alert.alerts a JOIN refusals r USING (stream, event_key)
			WHERE stream = 'spendings' AND event_key = '7'}),
			'card=5|30.00 at a casino|casino', "a refusal that $version has left in a file is recorded once, with its alert");
		is(bank(q{SELECT count(alert_id), count(refused_id) FROM risk_alert.hits WHERE entity = 'customer=50'}), '1|1', '  and its hits');
		is_deeply([ glob($node->data_dir . '/risk_alert_refusals/*') ], [], '  and the files are removed');
		data_of_0_6_works($node, 'bank') if is_since($version, '0.6');
		data_of_0_5_works($node, 'bank');
	}

	$node->stop;
	return;
}
