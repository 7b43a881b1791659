# On plain nodes, a burst at a shared entity is one item of the queue and one delivery.

use strict;
use warnings FATAL => 'all';

use Items;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)]);

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann,bob scram-sha-256\n" . slurp_file($hba));
	$node->reload;
	run($node, "$pay_table CREATE TABLE own (LIKE pay INCLUDING ALL);");
	run($node, "CREATE ROLE $_ LOGIN PASSWORD 'secret' IN ROLE risk_alert_analyst") foreach qw(ann bob);
}
run($node_a, sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port) foreach @nodes;
run($node_a, "SELECT risk_alert.add_node_user('$_', 'secret')") foreach qw(ann bob);
run($node_a, q{SELECT risk_alert.watch('pay', 'at', scope => 'cluster', distributed_by => 'card')});

test_items(\@nodes, [ 1, 2, 3 ]);

sub pay_on_all
{
	my ($table, $shop) = @_;

	run($_, "INSERT INTO $table (card, shop, amount) VALUES (1, $shop, 10); SELECT risk_alert.drain()") foreach @nodes;
	return;
}

my $events = 'SELECT array_agg(events ORDER BY events) FROM risk_alert.alert_queue()';
my $resolve = q{SELECT risk_alert.resolve(alert_id, 'inconclusive', snooze => '1 day') FROM risk_alert.open_alerts};

run($node_a, q{SELECT risk_alert.watch('own', 'at', scope => 'node');
SELECT risk_alert.create_rule('own', 'shop_rule', 'shop > 0', points => 60, entity => 'shop');
SELECT risk_alert.publish_cluster('own')});
pay_on_all('own', 1);
is(run($node_a, $events), '{1,1,1}', 'the alerts of a stream with the scope node stay apart');
run($node_a, $resolve);
is(run($node_a, $events) . total(\@nodes, q{SELECT count(*) FROM risk_alert.snoozes WHERE stream = 'own'}),
	'{1,1}1', 'and so do their resolutions and snoozes');
run($_, $resolve) foreach @nodes;

my $firings = q{SELECT count(*), sum((result -> 'r')::int) FROM risk_alert.on_all_nodes(
	'SELECT alerts AS r FROM risk_alert.rule_quality(''pay'') WHERE rule = ''no_entity''')};
is(run($node_a, $firings) . errors($node_a, $firings), '3|3', 'on_all_nodes() has the rows of all nodes');

$node_c->stop;
like(errors($node_a, $firings), qr/WARNING.*node "node_c" is left out/, 'and names one that is down');
$node_c->start;

# A node answers for pages and counts, but fails when it is asked for its items
run($node_c, 'ALTER FUNCTION risk_alert_internal._shared_alerts RENAME TO missing');
pay_on_all('pay', 50);
is(run($node_a, $events) . errors($node_a, $events), '{1,2}', 'the alert of a node that cannot tell its items is listed alone');
like(errors($node_a, $resolve), qr/WARNING.*node "node_c" has for this entity are left out/, 'resolve() names that node');
is(run($node_a, $events), '{1}', 'whose alert stays in the queue');

done_testing();
