# A stream's entity, amount and label, and a rule's former condition, reach all nodes of a cluster.
# A shadow rule makes a screen ask no other node.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Spread;
use Test::More;

my ($node_a, $node_b) = my @nodes = new_cluster([qw(node_a node_b)], conf => "risk_alert.node_timeout = '60s'");

run($_, q{CREATE TABLE p (id int PRIMARY KEY, card int, shop int, amount numeric, fraud bool, at timestamptz)})
  foreach @nodes;
run($node_a, q{
SELECT risk_alert.watch('p', 'at', scope => 'cluster', distributed_by => 'card', entity => 'card', amount => 'amount',
	label => 'fraud', label_delay => '2 days');
SELECT risk_alert.create_rule('p', 'large', 'amount > 100', points => 60);
SELECT risk_alert.create_rule('p', 'bad_shop', 'shop = 666', points => 70, entity => 'shop');
SELECT risk_alert.alter_rule('p', 'large', condition => 'amount > 500', points => 65, rollout => 25);
SELECT risk_alert.publish_cluster('p')});

my $export = q{SELECT risk_alert.export_rules('p')};
like(run($node_b, $export), qr/"label_delay": "2 days"/, 'the other node has the options');
is(run($node_b, $export), run($node_a, $export), '  and the same rule set');

# Card 13 is inside a rollout of 25 %, and cards 7 and 1 are outside
run($node_a, q{INSERT INTO p (id, card, shop, amount, at) VALUES
	(1, 1, 1, 200, '2026-01-01 10:01Z'), (2, 1, 1, 1, '2026-01-01 10:06Z')});
run($node_b, q{INSERT INTO p (id, card, shop, amount, at) VALUES
	(3, 7, 1, 200, '2026-01-01 10:02Z'), (4, 7, 1, 900, '2026-01-01 10:03Z'), (5, 13, 1, 200, '2026-01-01 10:04Z'),
	(6, 13, 1, 900, '2026-01-01 10:05Z'), (7, 13, 666, 5, '2026-01-01 10:07Z')});
drain($_) foreach @nodes;
is( run($node_a, 'SELECT node, entity, score, alert_amount FROM risk_alert.cluster_alerts ORDER BY node, entity COLLATE "C"'),
	"node_a|card=1|60|200\nnode_b|card=13|65|900\nnode_b|card=7|60|1100\nnode_b|shop=666|70|5",
	'cluster_alerts has the entities and amounts, and each card has had its condition');
is( run($node_a, q{SELECT event_key, score FROM risk_alert.entity_events('p', 'shop', '1', max_rows => 3)}),
	"5|\n6|65\n2|",
	'max_rows of entity_events() counts the events of all nodes');

run($node_a, q{SELECT risk_alert.alter_rule('p', 'large', rollout => 100);
SELECT risk_alert.alter_stream('p', entity => '', amount => '', label => '');
SELECT risk_alert.publish_cluster('p')});
is( run($node_b, q{SELECT num_nonnulls(s.entity, s.amount, s.label, s.label_delay, r.former_condition)
		FROM risk_alert.streams s JOIN risk_alert.rules r USING (stream) WHERE r.rule = 'large'}),
	0, 'a publication also removes options, and ends a rollout');

# The payer's transaction stays open, so the worker has nothing to ask
run($node_b, q{ALTER SYSTEM SET log_statement = 'all'; SELECT pg_reload_conf()});
wait_until($node_b, 'SHOW log_statement', 'all');
run($node_a, q{CREATE INDEX ON p (shop, at);
SELECT risk_alert.create_feature('p', 'shop_count', 'shop', 'count(*)', '1 day');
SELECT risk_alert.create_rule('p', 'busy', 'shop_count > 6', points => 100, status => 'shadow');
SELECT risk_alert.add_screen('p', on_deny => 'skip', timeout => '1min');
SELECT risk_alert.publish_cluster('p')});
foreach my $case ([ 'shadow', '8', 'f', 'asks no other node' ], [ 'active', '', 't', 'asks the other node' ])
{
	my ($status, $stored, $asked, $name) = @$case;
	my $payer = session($node_a);

	run($node_a, qq{SELECT risk_alert.alter_rule('p', 'busy', status => '$status'), risk_alert.publish_cluster('p')});
	drain($node_a);
	my $offset = -s $node_b->logfile;
	answer($payer, 'BEGIN');
	is(answer($payer, q{INSERT INTO p (id, card, shop, amount, at) VALUES (8, 2, 1, 1, '2026-01-01 10:08Z') RETURNING id}),
		$stored, "the shop's seventh payment, if the rule is $status");
	is(slurp_file($node_b->logfile, $offset) =~ /'\{"[bq]","p"/ ? 't' : 'f', $asked, "  the screen $name");
	$payer->quit;
}

done_testing();
