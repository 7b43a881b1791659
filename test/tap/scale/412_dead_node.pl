# What a dead node costs a fail-closed limit, as doc/scale.md says, and that nothing makes it worse.  A frozen node's
# standby takes over without a stall.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)], init => { allows_streaming => 1 });

run($_, q{CREATE TABLE pay (id serial PRIMARY KEY, shop int, amount int, at timestamptz DEFAULT clock_timestamp());
	CREATE INDEX ON pay (shop, at)}) foreach @nodes;
run($node_a, q{
SELECT risk_alert.watch('pay', 'at', scope => 'cluster');
SELECT risk_alert.create_feature('pay', 'sold', 'shop', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('pay', 'limit', 'sold > 1000', decision => 'deny');
SELECT risk_alert.add_screen('pay', on_deny => 'skip', concurrency => 'pending', on_failure => 'closed');
SELECT risk_alert.publish_cluster('pay')});

# Makes a good payment for each of 300 shops, and returns how many are refused
sub refused
{
	my ($first) = @_;

	return 300 - run($node_a, "SET client_min_messages = error;
		WITH paid AS (INSERT INTO pay (shop, amount) SELECT n, 0 FROM generate_series($first, $first + 299) n RETURNING 1)
		SELECT count(*) FROM paid");
}

wait_for { refused(1) == 0 } 'all shops to be paid';

# ---- a frozen primary ----

$node_b->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node_b, 'base', has_streaming => 1);
$standby->start;
run($_, sprintf(q{ALTER SERVER node_b OPTIONS (SET host '%s,%s', SET port '%d,%d', ADD target_session_attrs 'read-write')},
		$standby->host, $node_b->host, $standby->port, $node_b->port)) foreach @nodes;
wait_for { refused(1001) == 0 } 'the nodes to connect again';
$node_b->wait_for_catchup($standby);
my @hung = freeze($node_b);
await_nodes([ $node_a, $node_c ], 'node_b');
$standby->promote;
await_nodes([ $node_a, $node_c ]);
my $since = -s $node_a->logfile;

wait_for { refused(1) == 0 } 'all shops to be paid again';
unlike(slurp_file($node_a->logfile, $since), qr/node "node_b" is down|did not answer in time/, 'no call waits for the frozen primary then');
kill 'KILL', @hung;
$node_b->{_pid} = undef;

# ---- a dead node ----

drain($node_a);
$node_c->stop;
await_nodes([ $node_a, $standby ], 'node_c');
my $known = refused(1);
note "refused: $known of 300";
ok($known > 70 && $known < 130, 'a dead node has about a third of the recently active shops refused') or diag($known);

like(errors($node_a, q{SELECT risk_alert.set_owners('pay', '{node_a,node_b}')}), qr/node_c/, 'set_owners needs all nodes');
like(errors($node_a, q{SELECT risk_alert.set_owners('pay', '{node_x}')}), qr/"node_x" does not exist/, '  and known ones');
is(refused(1), $known, '  and changes nothing if it fails');

$_->stop foreach $node_a, $standby;
done_testing();
