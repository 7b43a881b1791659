# Limits, life cycles, reviews and the actions about parties work from any plain node.  A removed node refuses.

use strict;
use warnings FATAL => 'all';

use Everywhere;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes =
  map { new_node($_, conf => "risk_alert.node_name = '$_'\nmax_worker_processes = 16\nrisk_alert.node_timeout = '60s'\n", start => 0) }
  qw(node_a node_b node_c);

sub add { return sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d');}, $_[0]->name, $_[0]->host, $_[0]->port; }

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann scram-sha-256\n" . slurp_file($hba));
	$node->start;
	run($node, q{CREATE EXTENSION risk_alert; CREATE ROLE ann LOGIN PASSWORD 'hers' IN ROLE risk_alert_analyst;
		CREATE ROLE app IN ROLE risk_alert_scorer;} . everywhere_table());
}
run($node_a, join('', map { add($_) } @nodes) . q{SELECT risk_alert.add_node_user('ann', 'hers')});
my ($pay, $ann) = works_everywhere(\@nodes, sub { $nodes[ $_[0] % 3 ] }, q{, scope => 'cluster', distributed_by => 'card'});

like($ann->(q{BEGIN READ ONLY; SELECT * FROM risk_alert.check_limits('pay')}),
	qr/WARNING: +check_limits\(\) covers only node "node_a".*could not be copied/s, 'check_limits() warns if it cannot copy the rows');

like($ann->(q{CREATE TEMP TABLE pay (n int); SELECT * FROM risk_alert.check_limits('pay')}), qr/WARNING: +check_limits\(\) covers only/,
	'  or if the name of its copy is taken');
is(run($node_a, q{CREATE ROLE bi; GRANT SELECT ON risk_alert.reviews TO bi; SET ROLE bi; SELECT count(*) FROM risk_alert.reviews}), 0,
	'a role that was granted only the view reviews can read it');
is(run($node_a, q{CREATE ROLE blind IN ROLE risk_alert_reader; SET ROLE blind;
	SELECT risk_alert_internal._status_on_nodes('pay', '(2,3)', NULL, risk_alert_internal._ticket()) IS NULL}), 't',
	'rows of other nodes need the privilege to read the table');

# ---- a held UPDATE, and forced rows ----

sub revive { return errors($node_b, "SET ROLE app; UPDATE pay SET status = 'paid', amount = $_[1] WHERE (card, id) = (40, $_[0])"); }

run($node_a, q{SET client_min_messages = error;
SELECT risk_alert.set_lifecycle('pay', paid => $$status IN ('paid', 'done')$$, void => $$status = 'void'$$, forced => $$status = 'done'$$);
SELECT risk_alert.publish_cluster('pay')});
$pay->($_, 40, 40, 1, 'void') foreach 1, 2;
like(revive(1, 600), qr/RA003/, 'an UPDATE that pays a void row is held');
drain($node_b);
like(revive(1, 400), qr/RA003/, '  also with a lower amount');
is($ann->(q{SELECT risk_alert.approve_event('pay', '(40,1)')}), 't', '  and is approved on another node');
like(revive(2, 600), qr/RA003/, 'no other row can use the approval');
is(revive(1, 600), '', '  but the row itself can');

$pay->(1, $_, 50, 400, 'paid') foreach 50 .. 53;
foreach my $amount (200, 1)
{
	run($node_a, "INSERT INTO pay VALUES ($amount, 54, 50, $amount, 'done', NULL, now() - interval '50 seconds')");
	drain($node_a);
}
is(run($node_a, q{SELECT event_key, reason FROM risk_alert.open_alerts WHERE event_key LIKE '(54,%'}),
	'(54,1)|a payment that could not be stopped exceeds limit "by_shop"',
	'a late forced row raises an alert if it exceeds a shared limit together with the payments of other nodes');

# ---- a removed node ----

my $removed = q{SELECT count(*) FROM risk_alert.protection_causes WHERE name = 'removed_node'};
my $id = 100;

# How many of twelve shops accept a payment on a card's node
sub accepted { my ($card) = @_; return scalar grep { $pay->($id++, $card, $_, 1) !~ /ERROR/ } 101 .. 112; }

is(accepted(32), 12, 'node_c accepts good payments');
like(errors($node_a, q{SELECT risk_alert.remove_node('node_c')}),
	qr/WARNING.*limits of stream "pay" lose the rows of node "node_c": "by_card", "by_shop"/, 'remove_node() names the limits that lose rows');
is(accepted(32), 0, 'the removed node refuses under the shared limit');
is(run($node_c, $removed) . run($node_a, $removed), '10', '  and says why');
ok((wait_for { accepted(30) == 12 } 'the others to accept payments'), 'the others own its entities');
$node_c->restart;
is(accepted(32), 0, 'it still refuses after a restart');
run($node_a, add($node_c) . q{SELECT risk_alert.publish_cluster('pay')});
ok((wait_for { accepted(32) == 12 } 'node_c to accept payments'), 'until it is added again');
run($node_a, q{SET client_min_messages = error; SELECT risk_alert.remove_node('node_c')});
run($node_c, q{SELECT risk_alert.alter_stream('pay', scope => 'node')});
is(accepted(32) . run($node_c, $removed), '120', 'or is told to work by itself');

done_testing();
