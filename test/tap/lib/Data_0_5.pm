# Data_0_5.pm
#	Tests that today's version can work with the data of test/released/0.5.make.sql.
#
#	data_of_0_5_is_guarded($node, $db);	# between the restart and the update
#	data_of_0_5_works($node, $db);		# after an update or a restore
#
# The latter changes the data, so each database can be tested once.

package Data_0_5;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use RiskAlert;
use Test::More;

our @EXPORT = qw(data_of_0_5_is_guarded data_of_0_5_works);

my ($node, $db);
my $refused = qr/ERROR: .* is refused\n.*\nEvent: .*\nHINT:  ALTER EXTENSION risk_alert UPDATE/;

sub data_of_0_5_is_guarded
{
	($node, $db) = @_;

	my $outdated = qr/ERROR: .*\nHINT:  ALTER EXTENSION risk_alert UPDATE/;

	like(_error('INSERT INTO spendings (id, card, amount) VALUES (10, 1, 401)'), $refused,
		'before the update, no row passes a limit, and none is skipped');
	like(_error('INSERT INTO payouts (id, account, amount) VALUES (10, 1, 201)'), $outdated, '  no review begins');
	like(_error('UPDATE spendings SET amount = 1001 WHERE id = 1'), $refused, '  an UPDATE is refused too');
	like(_error("UPDATE $_->[0] SET decision = 'approve' WHERE id = $_->[1]"), $outdated, "  the application cannot approve $_->[2]")
	  foreach [ 'payouts', 3, 'a waiting payment' ], [ 'payouts', 6, 'a denied one' ],
	  [ 'remittances', 1, 'one whose screen does not fire for UPDATE' ];
	like(_error(q{SELECT risk_alert.approve_event('payouts', '3')}), $outdated, '  a verdict asks for the update');
	return;
}

sub data_of_0_5_works
{
	($node, $db) = @_;

	_check_limits();
	_check_confirmations();
	_check_reviews();
	_check_others();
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

sub _check_limits
{
	my $spend = 'INSERT INTO spendings (id, card, amount) VALUES %s RETURNING id';

	is(_bank(q{SELECT risk_alert.limit_left('spendings', 'daily', '{"card": 2, "at": "2026-01-01 13:00Z"}')}),
		'500.00', 'a limit of 0.5 counts the stored rows, and reads its maximum from a reference');
	is(_bank(sprintf($spend, '(11, 1, 401), (12, 1, 400), (13, 2, 501), (14, 3, 1)')), 12, '  it holds for sums and counts');
	is(_bank('UPDATE spendings SET amount = 601 WHERE id = 1; SELECT amount FROM spendings WHERE id = 1'), '600.00',
		'  and for an UPDATE, which the screen skips');
	is(_bank(q{SELECT count(*) FROM risk_alert.check_limits('spendings')}), 0, '  as check_limits() confirms');
	is(one_line(_bank(q{SELECT FROM risk_alert.alter_limit('spendings', 'daily', maximum => 3000);
		SELECT FROM risk_alert.drop_limit('spendings', 'two_a_day');} . sprintf($spend, '(15, 2, 1001), (16, 2, 1000), (17, 3, 1)'))),
		'16 17', '  it can be altered or dropped');

	_bank(q{INSERT INTO spendings (id, card, amount, shop) VALUES (18, 4, 20, 'casino')});
	drain($node, $db);
	is(_bank(q{SELECT a.event_key FROM risk_alert.alert_events e JOIN risk_alert.alerts a USING (alert_id)
		WHERE a.stream = 'spendings' AND e.event_key = '18'}), 6, 'a refusal joins the alert of one in 0.5');
	return;
}

sub _check_confirmations
{
	my $frauds = q{SELECT string_agg(a.features ->> 'payee_frauds', ' ' ORDER BY n) FROM generate_series(5, 8) n,
		risk_alert.risk_assess('payouts', jsonb_build_object('id', 0, 'account', 0, 'amount', 1, 'payee', n, 'at', '2026-01-02Z')) a};

	is(_bank($frauds), '0 1 1 0', 'frauds that were confirmed in 0.5 count, unless that was withdrawn');
	_bank(q{SELECT risk_alert.reopen(alert_id) FROM risk_alert.reviews WHERE stream = 'payouts' AND event_key = '7'});
	drain($node, $db);
	is(_bank($frauds), '0 1 0 0', '  which is still possible');
	return;
}

sub _check_reviews
{
	my $decisions = q{SELECT string_agg(decision, ' ' ORDER BY id) FROM payouts WHERE id <= 4};

	is(_bank("SELECT FROM risk_alert.approve_event('payouts', '3'), risk_alert.deny_event('payouts', '4'); $decisions"),
		'review review approve deny', 'payments that have waited since 0.5 get verdicts');
	like(_error(q{SELECT risk_alert.approve_event('payouts', '6')}), qr/ERROR: .*denied/s, '  and a verdict of 0.5 stands');
	is(one_line(_bank('INSERT INTO payouts (id, account, payee, amount) VALUES (11, 2, 0, 201), (12, 6, 0, 201) RETURNING decision')),
		'deny approve', '  a waiting payment counts towards a limit, and a denied one does not');

	# The frozen deadlines are in the year 2100
	$node->safe_psql($db, q{UPDATE risk_alert.review SET deadline = now(), due_at = now() WHERE state = 'waiting'});
	wait_until($node, q{SELECT count(*) FROM risk_alert.reviews WHERE state = 'waiting'}, 0, $db);
	is(_bank($decisions), 'approve deny approve deny', '  each deadline decides as 0.5 has recorded');
	return;
}

sub _check_others
{
	is(one_line(_bank(q{INSERT INTO remittances (id, customer, payee, country)
		VALUES (3, 3, 'Fendrel Yarrowick', 'FR'), (4, 4, 'Ice Tours', 'AQ'), (5, 5, 'Ice Tours', 'FR') RETURNING decision})),
		'deny deny approve', 'a sanctions check of 0.5 stops listed names and embargoed countries');
	is(_bank(q{SELECT decision, duplicate FROM risk_alert.decide('charges', '{"id": "e1", "data": {"amount": 1200}}')}),
		'review|t', 'a repeated payload gets the decision of 0.5');
	is(_bank(q{SELECT name, object FROM risk_alert.protection_causes WHERE stream = 'bookings' ORDER BY 1}),
		"feed|public.bookings\nfeed_label|phone", 'protection knows what 0.5 has learned about the source of a followed table');
	like(one_line(_bank(q{SELECT FROM risk_alert.alter_screen('spendings', on_deny => 'error');
		SELECT action FROM risk_alert.audit_log(of_kind => 'screen') WHERE object = 'spendings' ORDER BY 1})),
		qr/^added( changed){2,3}$/, 'the audit log of screens continues that of 0.5');	# the conversion may be in it
	return;
}

1;
