# Blocks and overrides apply on all nodes of a stream, and cluster_health reports a node that differs.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b) = my @nodes = new_cluster([qw(node_a node_b)], conf => "risk_alert.node_timeout = '60s'");
my $differing = q{SELECT node FROM risk_alert.cluster_health WHERE name = 'party_actions'};

sub pay { my ($row) = @_; return run($node_b, "INSERT INTO p (card, amount) VALUES $row RETURNING decision"); }

run($_, q{CREATE TABLE p (id serial PRIMARY KEY, card int, amount int, decision text, at timestamptz DEFAULT now());
CREATE INDEX ON p (card, at)}) foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('p', 'at', scope => 'cluster', distributed_by => 'card');
SELECT risk_alert.add_screen('p', decision_column => 'decision');
SELECT risk_alert.create_limit('p', 'daily', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.publish_cluster('p')});
drain($_) foreach @nodes;

run($node_a, q{SELECT risk_alert.block_party('card', 1, note => 'stolen');
SELECT risk_alert.override_limit('p', 'daily', '2', 3000, note => 'a kitchen')});
is(join(' ', map { pay($_) } '(1, 5)', '(2, 2000)', '(3, 2000)', '(3, 5)'), 'deny approve deny approve',
	'a block and an override apply on the other node');
is(run($node_a, $differing), '', 'the nodes agree');

run($node_a, q{BEGIN; SELECT risk_alert.unblock_party('card', 1, 'a mistake'); ROLLBACK});
is(run($node_a, $differing), 'node_b', 'an action that was rolled back on one node is reported');
run($node_a, q{SELECT risk_alert.block_party('card', 1, note => 'stolen')});
is(run($node_a, $differing) . pay('(1, 5)'), 'deny', '  until the right call is repeated');

done_testing();
