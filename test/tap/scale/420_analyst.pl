# The analyst's functions cover all nodes of a cluster-wide stream, or say that they do not.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b) = my @nodes =
  new_cluster([qw(node_a node_b)], conf => "risk_alert.node_timeout = '60s'");

run($_, q{CREATE TABLE p (id int PRIMARY KEY, card int, shop int, at timestamptz DEFAULT now());
CREATE INDEX ON p (card, at); CREATE INDEX ON p (shop, at);
CREATE ROLE ann IN ROLE risk_alert_analyst; GRANT SELECT ON p TO ann}) foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('p', 'at', scope => 'cluster', distributed_by => 'card');
SELECT risk_alert.create_feature('p', 'of_card', 'card', 'count(*)', within => '1 hour');
SELECT risk_alert.create_feature('p', 'of_shop', 'shop', 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('p', 'each', 'card < 9', points => 60);
SELECT risk_alert.publish_cluster('p');
INSERT INTO p VALUES (1, 1, 1)});
run($node_b, 'INSERT INTO p VALUES (1, 2, 1), (2, 9, 1)');
drain($_) foreach @nodes;

like(errors($node_a, q{SELECT risk_alert.check_feature('p', 'of_card')}),
	qr/1 entity compared on this node/, 'check_feature() compares the local entities of this node');

my $events = q{SELECT count(*), count(alert_id) FROM risk_alert.entity_events('p', 'shop', '1')};
is(run($node_a, "BEGIN READ ONLY; $events"), '3|2', 'entity_events() covers all nodes');
is(run($node_a, q{SELECT count(DISTINCT alert_id) FROM risk_alert.entity_alerts('p', 'shop', '1')}),
	2, 'entity_alerts() covers all nodes');
like(errors($node_a, "SET ROLE ann; $events"), qr/WARNING.*lacks the rows of node "node_b"/,
	'a role without access to a node is warned');
like(errors($node_a, "BEGIN; ALTER TABLE p ENABLE ROW LEVEL SECURITY; SET ROLE ann; $events"),
	qr/covers only node "node_a"/, 'no node is asked under row-level security');

foreach my $call (q{rule_quality('p', '2020-01-13')},
	map { "$_('p')" } qw(rule_overlap missed_estimate report))
{
	my @hints = errors($node_a, "SELECT risk_alert.$call") =~ /^HINT:  (.*)/mg;

	is(scalar @hints, 1, "$call warns once");
	my (undef, $rows, $messages) = $node_a->psql('postgres', $hints[0]);
	like($rows, qr/^node_b\|/m, 'its hint reaches the other node');
	is($messages, '', 'and does not warn again');
}
foreach my $case (
	[ q{feature_sql('p', 'of_shop')}, qr/WARNING.*covers only node "node_a"/ ],
	[ q{compare_models('p')}, qr/Pass a label/ ],
	[ q{check_feature('p', 'of_shop')}, qr/ERROR.*entity is shared/s ],
	[ q{explain_event('p', '2')}, qr/Only this node was searched/ ])
{
	like(errors($node_a, "SET ROLE ann; SELECT risk_alert.$case->[0]"), $case->[1],
		"$case->[0] names its limit");
}

$node_b->stop;
like(errors($node_a, $events), qr/WARNING.*lacks the rows of node "node_b"/, 'an outage is named');

# node_a counts as missing too if it takes a fifth of this time to answer its own relay
run($node_a, q{ALTER SYSTEM SET risk_alert.node_timeout = '15s'; SELECT pg_reload_conf();
INSERT INTO p VALUES (3, 3, 1)});
drain($node_a);
run($node_a, 'ALTER SYSTEM RESET risk_alert.node_timeout; SELECT pg_reload_conf()');
$node_b->start;
await_nodes([$node_a]);

run($node_a, q{SELECT risk_alert.create_rule('p', 'later', 'of_card > 9', wait => '1 day');
SELECT risk_alert.publish_cluster('p')});
run($node_b, 'INSERT INTO p VALUES (4, 4, 1)');
drain($node_b);
my ($open, $waits) = split /\|/, run($node_b, 'SELECT count(*), (SELECT count(*) FROM risk_alert.timer) FROM risk_alert.open_alerts');
run($node_a, sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port) foreach @nodes;
like(errors($node_a, q{SELECT risk_alert.remove_node('node_b')}),
	qr/WARNING.*stream "p" loses .* node "node_b".*stay there: (?=[1-9])$open\. Running waits: (?=[1-9])$waits\./s,
	'remove_node() names what stays on the node');

done_testing();
