# A two-phase payment across two nodes, each of which screens its part.  Both servers crash after
# each step; the payment is then committed if both had prepared it, and rolled back otherwise.  On
# both nodes the numbers of stored rows, counted rows and alerts agree.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my @nodes = map { new_node($_) } ('payer', 'payee');

# n, the number of payments of an account, can be read from the score: 50 + n
foreach my $node (@nodes)
{
	$node->safe_psql('postgres', q{
CREATE TABLE parts (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, account int, at timestamptz NOT NULL DEFAULT now(), score int);
CREATE INDEX ON parts (account, at);
SELECT risk_alert.watch('parts', event_time => 'at', deny_at => 90);
SELECT risk_alert.create_feature('parts', 'n', entity => 'account', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('parts', 'any', 'true', points => 50);
SELECT risk_alert.create_rule('parts', 'n' || i, 'n >= ' || i, points => 1) FROM generate_series(1, 9) i;
CREATE TRIGGER screen BEFORE INSERT ON parts FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('score', '', 'concurrency=pending')});
}

sub prepare { my ($node, $account) = @_; return $node->safe_psql('postgres', "BEGIN; INSERT INTO parts (account) VALUES ($account); PREPARE TRANSACTION 'payment $account'"); }

sub finish { my ($node, $how, $account) = @_; return $node->safe_psql('postgres', "$how PREPARED 'payment $account'"); }

my @steps = (
	sub { prepare($nodes[0], $_[0]) },
	sub { prepare($nodes[1], $_[0]) },
	sub { finish($nodes[0], 'COMMIT', $_[0]) },
	sub { finish($nodes[1], 'COMMIT', $_[0]) });

foreach my $done (0 .. @steps)
{
	my $account = $done + 1;

	# one that was paid before, so that there is something to count
	$_->safe_psql('postgres', "INSERT INTO parts (account) VALUES ($account)") foreach @nodes;
	$_->($account) foreach @steps[ 0 .. $done - 1 ];
	$_->stop('immediate') foreach @nodes;
	$_->start foreach @nodes;

	foreach my $node (@nodes)
	{
		next if $node->safe_psql('postgres', "SELECT count(*) FROM pg_prepared_xacts WHERE gid = 'payment $account'") eq '0';
		finish($node, $done >= 2 ? 'COMMIT' : 'ROLLBACK', $account);
	}
	my $paid = $done >= 2 ? 2 : 1;
	foreach my $node (@nodes)
	{
		my $name = $node->name . ", crash after $done steps";

		is($node->safe_psql('postgres', "BEGIN; INSERT INTO parts (account) VALUES ($account) RETURNING score - 51; ROLLBACK"), $paid, "$name: payments counted");
		is($node->safe_psql('postgres', "SELECT count(*) FROM parts WHERE account = $account"), $paid, "$name: rows");
		drain($node);
		is($node->safe_psql('postgres', "SELECT count(*) FROM risk_alert.alert_events e JOIN parts p ON p.id = e.event_key::int WHERE account = $account"), $paid, "$name: with an alert");
		is($node->safe_psql('postgres', "BEGIN; INSERT INTO parts (account) VALUES ($account) RETURNING score - 51; ROLLBACK"), $paid, "$name: counted later");
	}
}
is($_->safe_psql('postgres', 'SELECT count(*) - (SELECT count(*) FROM parts) FROM risk_alert.alert_events'), 0, $_->name . ': no alert without a row') foreach @nodes;

# A prepared update has moved a payment to account 20
$nodes[0]->safe_psql('postgres', q{BEGIN; UPDATE parts SET account = 20 WHERE account = 1; PREPARE TRANSACTION 'payment 20'});
$nodes[0]->stop('immediate');
$nodes[0]->start;
my $counted = 'BEGIN; INSERT INTO parts (account) VALUES (1), (20) RETURNING score - 51; ROLLBACK';
is(one_line($nodes[0]->safe_psql('postgres', $counted)), '1 1', 'after a crash, both versions of a prepared update count');
finish($nodes[0], 'COMMIT', 20);
is(one_line($nodes[0]->safe_psql('postgres', $counted)), '0 1', '  and only the new one once it has committed');

$_->stop foreach @nodes;
done_testing();
