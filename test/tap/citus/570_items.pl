# On Citus, a burst at a shared entity is one item of the queue and one delivery.

use strict;
use warnings FATAL => 'all';

use Citus;
use Items;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator) = my @nodes = citus_cluster(qw(one two));

run($coordinator, qq{
SELECT citus_set_node_property(@{[ address($coordinator) ]}, 'shouldhaveshards', true);
$pay_table
SELECT create_distributed_table('pay', 'card');
CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst;
CREATE ROLE bob LOGIN IN ROLE risk_alert_analyst;
SELECT risk_alert.watch('pay', 'at')});

my @cards = map {
	run($coordinator, 'SELECT min(card) FROM generate_series(1, 100) card, pg_dist_shard_placement'
		  . " WHERE shardid = get_shard_id_for_distribution_column('pay', card) AND nodeport = " . $_->port)
} @nodes;

test_items(\@nodes, \@cards);

done_testing();
