# Citus.pm
#	Clusters of Citus for the suite "citus".  Loading this module skips the test if Citus is not installed.

package Citus;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

our @EXPORT = qw(citus_node citus_cluster citus_add address move_shard);

my ($sharedir) = run_command([ 'pg_config', '--sharedir' ]);
plan skip_all => 'Citus is not installed' if !-e "$sharedir/extension/citus.control";

# A server with Citus alone; it gets risk_alert from the coordinator
sub citus_node
{
	my ($name, $conf) = @_;
	my $node = new_node($name, extension => 0, conf => q{
shared_preload_libraries = 'citus, risk_alert'
listen_addresses = '127.0.0.1'
wal_level = logical
max_wal_senders = 10
max_replication_slots = 10
max_connections = 100
max_prepared_transactions = 100
max_worker_processes = 20
citus.node_conninfo = 'sslmode=disable tcp_user_timeout=60000'
citus.local_hostname = '127.0.0.1'
citus.shard_count = 6
risk_alert.node_timeout = '60s'
} . ($conf // "risk_alert.node_name = '$name'"));

	run($node, 'CREATE EXTENSION citus');

	# splitting a shard needs Citus' output plugin, which newer servers must allow
	run($node, q{SELECT 'ALTER SYSTEM SET output_plugin_libraries = pgoutput, citus', 'SELECT pg_reload_conf()'
		FROM pg_settings WHERE name = 'output_plugin_libraries' \gexec});
	return $node;
}

# Host and port of a node, as arguments of Citus' functions
sub address { my ($node) = @_; return "'127.0.0.1', " . $node->port; }

sub citus_add
{
	my ($coordinator, $node) = @_;

	run($coordinator, 'SELECT citus_add_node(' . address($node) . ')');
	return $node;
}

# A coordinator, followed by worker nodes with these names
sub citus_cluster
{
	my @names = @_;
	my $coordinator = citus_node('coordinator');

	run($coordinator, 'SELECT citus_set_coordinator_host(' . address($coordinator) . ')');
	my @workers = map { citus_add($coordinator, citus_node($_)) } @names;
	run($coordinator, 'CREATE EXTENSION risk_alert');
	return ($coordinator, @workers);
}

# Moves one shard of table payments
sub move_shard
{
	my ($coordinator, $from, $to, $mode) = @_;

	return run($coordinator, sprintf q{SELECT citus_move_shard_placement(min(shardid), %s, %s, '%s')
		FROM pg_dist_shard JOIN pg_dist_shard_placement USING (shardid)
		WHERE logicalrelid = 'payments'::regclass AND nodeport = %d}, address($from), address($to), $mode, $from->port);
}

1;
