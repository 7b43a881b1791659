# One node runs under Patroni, with the settings of doc/failover.md, and another is a plain server.
# While the first restarts, switches over and loses its primary, money moves between them and
# payments raise alerts.  In the end nothing is lost, duplicated or left over.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use Patroni;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;
use ZooKeeper;

plan skip_all => Patroni::missing() if Patroni::missing();

my $page = slurp_file('doc/failover.md');
my ($yml) = $page =~ /^```yaml\n(.*?)^```$/ms;
my ($servers) = $page =~ /^```sql\n(CREATE SERVER node_a.*?)^```$/ms;
my $zookeeper = ZooKeeper->new(PostgreSQL::Test::Utils::tempdir('zookeeper') . '/zk');
$zookeeper->start;
my $patroni = Patroni->new($zookeeper, $yml, 'pg1', 'pg2');
$patroni->start;

my $node_a = $patroni->primary;
my $node_b = new_node('node_b', conf => join("\n", $yml =~ /^ +(risk_alert\.\w+: .*)/mg) =~ s/: /=/gr =~ s/=(\w+)$/='$1'/gmr
	  =~ s/node_a/node_b/r =~ s/zookeeper_hosts=\K.*/"'" . $zookeeper->hosts . "'"/er . "\nrisk_alert.recovery_interval = '1s'\nmax_prepared_transactions = 100\n");
$patroni->wait_for_role('pg1', 'leader');

# Each knows both.  The page's server is that of the node under Patroni.
{
	my @ports = map { $patroni->node($_)->port } 'pg1', 'pg2';

	$servers =~ s/'10\.0\.0\.1,10\.0\.0\.2', port '5432', dbname 'app'/'127.0.0.1,127.0.0.1', port '$ports[0],$ports[1]', dbname 'postgres'/ or die 'doc/failover.md has another server';
	$servers =~ s/user '\w+'/user 'postgres'/ or die 'doc/failover.md has another user mapping';
	$node_a->safe_psql('postgres', 'CREATE EXTENSION risk_alert');
	create_payments($node_a);
	foreach my $node ($node_a, $node_b)
	{
		$node->safe_psql('postgres', $servers . sprintf(q{
CREATE SERVER node_b FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '%s', port '%s', dbname 'postgres');
CREATE USER MAPPING FOR CURRENT_USER SERVER node_b;
CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL);
INSERT INTO account SELECT g, 1000 FROM generate_series(1, 100) g;
CREATE TABLE transfer (id uuid PRIMARY KEY, account int, amount int);}, $node_b->host, $node_b->port));
	}
}
$patroni->wait_for_role('pg2', 'sync_standby');

# Clients that go on until the file is there or this test has ended, whatever fails.  Each run tells
# how many of its transactions have committed.
my $stop = $node_b->basedir . '/stop';
my %client;

sub client
{
	my ($name, $node, $script) = @_;
	my $file = write_file($node_b->basedir . "/$name.sql", $script);
	my $log = $node_b->basedir . "/$name.log";

	my $loop = 'seed=' . (seed() + 1e6 * keys %client) . '; until [ -e "$0" ] || ! kill -0 "$PPID"; do
		pgbench -n --random-seed=$((seed += 1)) -R 50 -t 25 -f "$1" "$2"; sleep 0.1; done';

	$client{$name} = { log => $log, run => IPC::Run::start([ 'sh', '-c', $loop, $stop, $file, $node->connstr('postgres') ], '<', \undef, '>', $log, '2>', "$log.err") };
	return;
}

sub committed
{
	my ($name) = @_;
	my $n = 0;
	$n += $_ foreach slurp_file($client{$name}{log}) =~ /transactions actually processed: (\d+)/g;
	return $n;
}

# From node_a to node_b, accounts $from to $to
sub transfer
{
	my ($from, $to) = @_;
	return qq{\\set account random($from, $to)
\\set amount random(1, 9)
BEGIN;
SELECT gen_random_uuid() AS id \\gset
SELECT risk_alert.global_execute_all('{node_a,node_b}', ARRAY['WITH t AS (INSERT INTO transfer VALUES (\$1::uuid, \$2::int, \$3::int))
	UPDATE account SET balance = balance + \$3::int WHERE id = \$2::int'], ARRAY[[':id', ':account', '-:amount'], [':id', ':account', ':amount']]);
COMMIT;
};
}

client('from_a', $node_a, transfer(1, 50));
client('from_b', $node_b, transfer(51, 100));
client('payments', $node_a, q{INSERT INTO payments SELECT n, n / 4, CASE WHEN n % 10 = 0 THEN 2000 ELSE 20 END, timestamptz '2026-03-03 10:00Z' + n * interval '1 second'
	FROM (SELECT COALESCE(max(payment_id), 0) + 1 FROM payments) m (n);});

# All of them get on
sub goes_on
{
	my ($claim) = @_;
	my $done = q{SELECT (SELECT count(*) FROM transfer WHERE account <= 50), (SELECT count(*) FROM transfer WHERE account > 50),
		(SELECT count(*) FROM payments), (SELECT count(*) FROM risk_alert.alerts)};

	# Patroni calls a member the leader before its server is promoted
	wait_until($node_a, 'SELECT true');
	my ($from_a, $from_b, $payments, $alerts) = split(/\|/, $node_a->safe_psql('postgres', $done));

	return ok(wait_until($node_a, "SELECT d.a > $from_a + 10 AND d.b > $from_b + 10 AND d.p > $payments + 10 AND d.r > $alerts FROM ($done) d (a, b, p, r)"), $claim);
}

goes_on('all goes on');
$patroni->restart('pg1');
goes_on('after a restart');
$patroni->wait_for_role('pg2', 'sync_standby');
$patroni->switchover('pg1');
$patroni->wait_for_role('pg2', 'leader');
goes_on('after a switchover');
$patroni->wait_for_role('pg1', 'sync_standby');
my ($holder, $waiter) = map { session($_) } $patroni->node('pg2'), $node_b;
my $token = answer($holder, q{SELECT risk_alert.advisory_lock('ledger')});
is(answer($waiter, q{SELECT risk_alert.try_advisory_lock('ledger')}), '', 'the primary holds a lock');
$patroni->kill9('pg2');
is(answer($waiter, "SELECT risk_alert.advisory_lock('ledger') > $token"), 't',
	'it is lost, and another node gets the lock with a higher token');
eval { $_->quit } foreach $waiter, $holder;
$patroni->wait_for_role('pg1', 'leader');
goes_on('after a failover');
is($node_a->safe_psql('postgres', 'SHOW risk_alert.paxos_readmit'), 'on', 'a vote would come back by itself');

write_file($stop, '');
$_->{run}->finish foreach values %client;

# What is left
foreach my $node ($node_a, $node_b)
{
	my $name = $node == $node_b ? 'node_b' : 'node_a';
	my $sign = $node == $node_b ? '+' : '-';

	ok(wait_until($node, 'SELECT count(*) FROM pg_prepared_xacts', 0), "$name: nothing stays prepared");
	is($node->safe_psql('postgres', qq{SELECT count(*) FROM account a WHERE balance <> 1000 + COALESCE((SELECT sum(amount) FROM transfer t WHERE t.account = a.id), 0)}),
		0, "$name: balances are those of its transfers");
}
my ($sum_a, $sum_b) = map { $_->safe_psql('postgres', 'SELECT count(*), sum(abs(amount)), md5(string_agg(id::text, NULL ORDER BY id)) FROM transfer') } $node_a, $node_b;
is($sum_a, $sum_b, 'both nodes have the same transfers');
is($node_a->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.lost_parts'), 0, 'none has lost a part');
drain($node_a);
is_same_data($node_a->safe_psql('postgres', q{SELECT count(*), count(DISTINCT event_key), md5(string_agg(event_key, ' ' ORDER BY event_key::int)) FROM risk_alert.alerts}),
	$node_a->safe_psql('postgres', q{SELECT count(*), count(*), md5(string_agg(payment_id::text, ' ' ORDER BY payment_id))
		FROM (SELECT payment_id, amount, row_number() OVER (PARTITION BY card_id ORDER BY created_at) AS n FROM payments) p WHERE amount > 1000 OR n > 3}),
	'alerts are those that plain SQL finds');

# What a client was told
my %rows = (from_a => 'transfer WHERE account <= 50', from_b => 'transfer WHERE account > 50', payments => 'payments');
foreach my $name (sort keys %rows)
{
	cmp_ok($node_a->safe_psql('postgres', "SELECT count(*) FROM $rows{$name}"), '>=', committed($name), "$name: nothing that has committed is lost");
}

$patroni->stop;
$node_b->stop;
done_testing();
