# While a node is down, the other owners decide their stored and new entities exactly.  A minority decides none.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use StopPoint;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)], conf => 'max_worker_processes = 16');

# Shops 1 to 300 have taken 900 on node_c.  That is several portions, of which one has a single time.
foreach my $node (@nodes)
{
	run($node, qq{CREATE TABLE $_ (id serial PRIMARY KEY, shop int, amount int, at timestamptz DEFAULT clock_timestamp());
		CREATE INDEX ON $_ (shop, at)}) foreach qw(indexed unindexed);
	run($node, 'CREATE INDEX ON indexed (at)');
}
run($node_c, qq{
INSERT INTO $_ (shop, amount, at) SELECT 1 + n % 150, 30, now() - interval '5 hours' FROM generate_series(1, 4500) n;
INSERT INTO $_ (shop, amount, at) SELECT 151 + n / 30, 30, now() - n * interval '1 s' FROM generate_series(0, 4499) n;
INSERT INTO $_ (shop, amount, at) SELECT n, 900, now() - interval '3 days' FROM generate_series(1001, 1300) n}) foreach qw(indexed unindexed);
foreach my $table (qw(indexed unindexed))
{
	run($node_a, qq{BEGIN;
SELECT risk_alert.watch('$table', 'at', scope => 'cluster');
SELECT risk_alert.add_screen('$table', on_deny => 'skip', concurrency => 'pending');
SELECT risk_alert.create_limit('$table', 'daily', 'shop', 'amount', '1 day', 1000);
SELECT risk_alert.publish_cluster('$table'); COMMIT});
}
my $owned = q{SELECT COALESCE(sum(entities), 0) FROM risk_alert.stat_features WHERE entity LIKE '%(owned)'};
wait_for { total(\@nodes, $owned) == 600 } 'the owners to load their shares';
wait_until($_, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'risk_alert owner census'}, 0) foreach @nodes;
run($node_b, 'SELECT pg_terminate_backend(' . wait_for_worker($node_b) . ', 60000)');
wait_for_worker($node_b);
drain($node_b);
ok((wait_for { total(\@nodes, $owned) == 600 } 'the shares to be loaded again'), 'an owner loads its share again after its worker has discarded it');
wait_until($_, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'risk_alert owner census'}, 0) foreach @nodes;

# Pays an amount at 300 shops, and returns how many have accepted it
sub accepted
{
	my ($table, $first, $amount) = @_;

	return run($node_a, "SET client_min_messages = error;
		WITH paid AS (INSERT INTO $table (shop, amount) SELECT n, $amount FROM generate_series($first, $first + 299) n RETURNING 1)
		SELECT count(*) FROM paid");
}

drain($_) foreach @nodes;
$node_c->stop('immediate');
await_nodes([ $node_a, $node_b ], 'node_c');
foreach my $table (qw(indexed unindexed))
{
	is(accepted($table, 1, 101), 0, "$table: the rows of the missing node count");
	foreach my $case ([ 1, 100, 'stored shops' ], [ 1001, 1000, 'shops whose rows are too old' ], [ 2001, 1000, 'new shops' ])
	{
		my ($first, $room, $name) = @$case;
		my $accepted = accepted($table, $first, $room);

		ok($accepted > 170 && $accepted < 230, "$table: about two thirds of the $name get their room") or diag($accepted);
		is(accepted($table, $first, 1), 0, '  and no more');
	}
}

like(errors($node_a, q{BEGIN; SELECT risk_alert.create_feature('indexed', 'n', 'shop', 'count(*)', '10 minutes');
	SELECT risk_alert.create_rule('indexed', 'often', 'n > 5000'); COMMIT}),
	qr/55000: cannot change the shared features .* while node "node_c" is down/, 'a change that would discard the windows is refused');
unlike(errors($node_a, q{SELECT risk_alert.create_rule('indexed', 'large', 'amount > 5000')}), qr/ERROR/, '  but not another one');
cmp_ok(accepted('indexed', 4001, 1), '>', 170, '  and the owners go on');

$node_b->stop('immediate');
await_nodes([$node_a], 'node_b', 'node_c');
is(accepted('indexed', 3001, 1), 0, 'a minority accepts nothing, since the others may have removed it');

# ---- a node joins while an owner loads its share ----

my ($node_d) = new_cluster(['node_d'], conf => 'max_worker_processes = 16');

run($node_a, q{SELECT risk_alert.unwatch('indexed'), risk_alert.unwatch('unindexed')});
$_->start foreach $node_b, $node_c;
push @nodes, $node_d;
run($_, q{CREATE TABLE late (id serial PRIMARY KEY, shop int, amount int, at timestamptz DEFAULT clock_timestamp());
	CREATE INDEX ON late (shop, at); CREATE INDEX ON late (at)}) foreach @nodes;
run($_->[0], "INSERT INTO late (shop, amount) SELECT n, $_->[1] FROM generate_series(1, 1500) n") foreach [ $node_b, 1 ], [ $node_d, 900 ];
my $stop = StopPoint->new($node_a, 'census_loaded');
run($node_a, q{BEGIN; SELECT risk_alert.watch('late', 'at', scope => 'cluster');
SELECT risk_alert.add_screen('late', on_deny => 'skip', concurrency => 'pending');
SELECT risk_alert.create_limit('late', 'daily', 'shop', 'amount', '1 day', 1000); SELECT risk_alert.publish_cluster('late'); COMMIT});
my $fresh = 10_000;
wait_for { accepted('late', $fresh += 300, 1) == 300 } 'the three owners to decide';
$stop->await;
foreach my $pair (map { ([ $_, $node_d ], [ $node_d, $_ ]) } $node_a, $node_b, $node_c)
{
	run($pair->[0], sprintf q{CREATE SERVER %1$s FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '%2$s', port '%3$d', dbname 'postgres');
		CREATE USER MAPPING FOR CURRENT_USER SERVER %1$s}, $pair->[1]->name, $pair->[1]->host, $pair->[1]->port);
}
run($node_a, q{SELECT risk_alert.publish_cluster('late')});
wait_for { accepted('late', $fresh += 300, 1) == 300 } 'all four owners to decide';
$stop->release;
wait_until($node_a, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'risk_alert owner census'}, 0);
is(accepted('late', $_, 500), 0, "the new node's rows count for the shops from $_ on") foreach 1, 601, 1201;

done_testing();
