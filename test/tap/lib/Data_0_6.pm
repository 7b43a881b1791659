# Data_0_6.pm
#	Tests that today's version can work with the data of test/released/0.6.make.sql.
#
#	data_of_0_6_is_guarded($node, $db);	# between the restart and the update
#	data_of_0_6_works($node, $db);		# after an update or a restore
#
# The latter changes the data, so each database can be tested once.  It must come before data_of_0_5_works(), which
# ends all reviews.

package Data_0_6;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use RiskAlert;
use Test::More;

our @EXPORT = qw(data_of_0_6_is_guarded data_of_0_6_works);

my ($node, $db);

sub data_of_0_6_is_guarded
{
	($node, $db) = @_;

	my $outdated = qr/ERROR: .*\nHINT:  ALTER EXTENSION risk_alert UPDATE/;

	like(_error(q{UPDATE wages SET status = 'sent' WHERE id = 1}), $outdated, 'before the update, a waiting payment cannot be paid');
	like(_error(q{UPDATE taps SET decision = 'approve' WHERE id = 2}), $outdated, '  nor a denied one approved');
	is(_bank('BEGIN; INSERT INTO taps VALUES (10, 10, 5000) RETURNING decision; ROLLBACK'), 'deny',
		'  a screen with the defaults lets no unscored row pass');
	is(_bank(q{BEGIN; UPDATE guests SET name = name RETURNING likeness >= 0.7; ROLLBACK}), "t\nf",
		'  and name_score() keeps version 1');
	return;
}

sub data_of_0_6_works
{
	($node, $db) = @_;

	is($node->safe_psql($db, 'SELECT count(*) FROM risk_alert.stream NATURAL LEFT JOIN risk_alert.migrated_stream WHERE format IS NULL'),
		0, 'all streams of 0.6 are converted');
	_check_screens();
	_check_life_cycles();
	_check_parties();
	_check_files();
	_check_names();
	return;
}

# The output of statements that role bank runs, without that of functions that return nothing
sub _bank
{
	my ($sql) = @_;
	return $node->safe_psql($db, "SET client_min_messages = error; SET ROLE bank; $sql") =~ s/^\n+|\n+$//gr;
}

sub _error
{
	my ($sql) = @_;
	return ($node->psql($db, "SET ROLE bank; $sql"))[2];
}

sub _check_screens
{
	is(_bank('UPDATE taps SET amount = 9000 WHERE id = 1 RETURNING decision'), 'deny',
		'a screen with the defaults of 0.6 now judges an UPDATE');
	like(_error('INSERT INTO tolls VALUES (2, 1, 401)'), qr/ERROR: .* is refused/, '  and refuses a row that it cannot mark');
	return;
}

sub _check_life_cycles
{
	my $pay = q{UPDATE wages SET status = 'sent' WHERE id = %d RETURNING decision};

	like(_error(sprintf($pay, 1)), qr/ERROR: .* waits for a verdict/, 'a payment that has waited since 0.6 cannot be paid');
	is(_bank(q{SELECT FROM risk_alert.approve_event('wages', '1');} . sprintf($pay, 1)), 'approve', '  until it is approved');
	is(_bank(sprintf($pay, 3)), 'approve', '  an approval of 0.6 holds');
	is(_bank(q{UPDATE wages SET iban = 'XX0', at = now() WHERE id = 4 RETURNING decision}), 'review', '  but not for another party');
	like(_error(sprintf($pay, 5)), qr/ERROR: .* is refused/, '  and a denial holds');
	is(one_line(_bank(q{SELECT risk_alert.limit_left('wages', 'daily', jsonb_build_object('employer', n, 'at', '2026-01-01 13:00Z'))
		FROM unnest('{2, 5, 6}'::int[]) n})), '20000 100000 100000', '  a waiting payment takes room, unlike a denied or a void one');

	is(_bank('INSERT INTO moves VALUES (2, 2, 3, 800) RETURNING id'), 2, 'a payment that 0.6 has refused and approved passes');
	like(_error('INSERT INTO moves VALUES (3, 1, 3, 101)'), qr/ERROR: .*1001\.00 is over the limit/s, '  and counts for its owner');
	is(_bank(q{UPDATE bills SET status = 'paid' WHERE id = 1 RETURNING status}), 'paid',
		'a life cycle without review_within still holds no payment');
	return;
}

sub _check_parties
{
	my $swipe = sub {
		my ($id, @rows) = @_;
		return one_line(_bank(join('', map { 'INSERT INTO swipes VALUES (' . $id++ . ", $_) RETURNING decision;" } @rows)));
	};

	is($swipe->(10, q{1, 'kiosk', 2400}, q{1, 'kiosk', 1}), 'approve deny', 'the override of a limit from 0.6 applies');
	is($swipe->(20, map { "$_, 'kiosk', 1" } 2, 3, 8), 'deny approve approve', '  so does a block, unless it is lifted or pending');
	is($swipe->(30, map { "$_, 'jeweller', 1" } 4, 9), 'approve review', '  and trust');
	is($swipe->(40, map { "$_, 'casino', 50" } 5, 5, 6), 'approve deny deny', '  and a pass, once');
	is(_bank(q{SELECT jsonb_array_length(risk_alert.case_details(case_id) -> 'subjects') FROM risk_alert.cases WHERE title = 'A copied card'}),
		2, '  a case has its party and its payment');
	return;
}

sub _check_files
{
	is(_bank(q{SELECT FROM risk_alert.drop_rule('swipes', 'casino'), risk_alert.alter_limit('wages', 'daily', maximum => 1);
		SELECT file FROM exported_rules \gexec
		INSERT INTO swipes VALUES (50, 50, 'casino', 1) RETURNING decision}) =~ s/.*\n//sr, 'deny', 'files of rules from 0.6 import');
	is(_bank(q{SELECT risk_alert.limit_left('wages', 'daily', '{"employer": 6, "at": "2026-01-01 13:00Z"}')}), 100000,
		'  with their limits and life cycles');
	return;
}

sub _check_names
{
	my $with_address = 'Oswin Tarnovek, Hauptstrasse 12, 10115 Berlin, Germany';

	is(one_line(_bank(q{SELECT risk_alert.risk_score(g) FROM guests g ORDER BY id})), '70 0',
		'rules of 0.6 keep version 1 of name_score()');
	_bank("INSERT INTO guests VALUES (3, '$with_address')");
	is(_bank('SELECT count(DISTINCT likeness) FROM guests WHERE id > 1'), 1, '  a generated column has one version in all rows');
	is(_bank(q{SET enable_seqscan = off; SELECT count(*) FROM guests WHERE risk_alert.name_score(name, 'Oswin Tarnovek') >= 0.7}),
		3, '  and no index hides what the latest version finds');
	is(one_line(_bank(q{INSERT INTO parcels VALUES (1, 1, 'Fendrel Yarrowick', 'Mill Road 1'), (2, 2, 'Ice Tours', 'Mill Road 2')
		RETURNING decision})), 'deny approve', 'a sanctions check of 0.6 stops a listed name');
	is(one_line(_bank(q{SELECT concat_ws(',', s, c ->> 'party', c ->> 'version', c ->> 'embargo', c -> 'altered_references', c -> 'altered_rules')
		  FROM unnest('{clients,parcels,remittances,wires}'::text[]) s,
		       jsonb_array_elements(substring(risk_alert.export_rules(s), '\$rules\$(.*)\$rules\$')::jsonb -> 'sanctions') c
		 ORDER BY 1})), 'clients,name,0.6 parcels,recipient,0.6 remittances,payee,0.6,embargoed wires,payee,0.6',
		'... has its arguments, which generate what it had');
	like(_bank(q{BEGIN; SET LOCAL client_min_messages = error; SELECT FROM risk_alert.upgrade_sanctions_rules('parcels');
		SELECT match FROM risk_alert.stream_references WHERE (stream, reference) = ('parcels', 'sanctions'); ROLLBACK}),
		qr/sanctions\.name, 4\)/, '... and can be moved to the score that compares former names');
	return;
}

1;
