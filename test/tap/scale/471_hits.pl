# On several nodes, alerts with hits are no items, and every node gets a copy of a clearance.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b) = my @nodes = new_cluster([qw(node_a node_b)]);

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann,bob scram-sha-256\n" . slurp_file($hba));
	$node->reload;
	run($node, q{CREATE TABLE wires (id bigserial PRIMARY KEY, card int, shop int, payee text, at timestamptz NOT NULL DEFAULT now());
CREATE TABLE listed (entry int, name text, listed_at timestamptz DEFAULT now());
INSERT INTO listed VALUES (1, 'Ivan Petrov'), (2, 'Northwind Shipping')});
	run($node, "CREATE ROLE $_ LOGIN PASSWORD 'secret' IN ROLE risk_alert_analyst") foreach qw(ann bob);
}
run($node_a, sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port) foreach @nodes;
run($node_a, "SELECT risk_alert.add_node_user('$_', 'secret')") foreach qw(ann bob);
run($node_a, q{SELECT risk_alert.watch('wires', 'at', scope => 'cluster', distributed_by => 'card', entity => 'shop')});
run($node_a, q{SELECT risk_alert.create_reference('wires', 'hit', table_name => 'listed', match => 'name_score(event.payee, hit.name) >= 0.7')});
run($node_a, q{SELECT risk_alert.create_rule('wires', 'sanctioned', 'hit.name IS NOT NULL', decision => 'review')});
run($node_a, q{SELECT risk_alert.publish_cluster('wires')});

sub pay { return run($_[0], "INSERT INTO wires (card, shop, payee) VALUES (1, 5, '$_[1]'); SELECT risk_alert.drain()"); }

sub as { return $node_a->safe_psql('postgres', $_[1], connstr => $node_a->connstr('postgres') . " user=$_[0] password=secret"); }

sub decisions
{
	return join ' ', map { run($_, q{SELECT decision FROM risk_alert.risk_assess('wires', '{"shop": 5, "payee": "Ivan Petrov"}')}) } @nodes;
}

pay($node_a, 'Northwind Shipping');
pay($node_b, 'Ivan Petrov');
is(run($node_a, 'SELECT count(*) FROM risk_alert.alert_queue()'), 2, 'the hits of two nodes are two items');

my $alert = run($node_b, 'SELECT alert_id FROM risk_alert.alerts');
is(as('ann', "SELECT risk_alert.alert_details($alert) #>> '{hits,0,entry}'"), 1, 'any node shows the hits of an alert');
as('ann', "SELECT risk_alert.snooze($alert, now() + '1 day', 'x')");
pay($node_a, $_) foreach 'Ivan Petrov', 'Ivan Petrof';
is(run($node_a, 'SELECT name FROM risk_alert.hits ORDER BY alert_id'), "Northwind Shipping\nIvan Petrof", 'the copy of a snooze has its pairs');

run($node_a, 'ALTER SYSTEM SET risk_alert.require_approval = on; SELECT pg_reload_conf()');
wait_until($node_a, 'SHOW risk_alert.require_approval', 'on');
my $clear = "SELECT state FROM risk_alert.clear_hits($alert, 'a namesake')";
is(as('ann', $clear) . ' ' . decisions(), 'pending review review', 'the caller\'s node can require approval');
is(as('bob', $clear) . ' ' . decisions(), 'active approve approve', 'a clearance applies on all nodes');

my $withdraw = q{SELECT risk_alert.withdraw_clearance(1, 'mistaken')};
$node_b->stop;
like(errors($node_a, $withdraw), qr/WARNING.*remains on node "node_b"/, 'a withdrawal names a node that is down');
$node_b->start;
as('ann', $withdraw);
is(decisions(), 'review review', '... and can be repeated');

done_testing();
