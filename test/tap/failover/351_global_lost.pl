# A lagging standby is promoted, and so loses its parts of transactions that other nodes have
# committed.  It finds exactly these transactions, and reports where their other parts are.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;
use ZooKeeper;

my @nodes = accounts_cluster(init => { allows_streaming => 1 },
	conf => "risk_alert.paxos_acceptors = 'node_a, node_b, node_c'\n");
my ($node_a, $node_b, $node_c) = @nodes;
my $standby = PostgreSQL::Test::Cluster->new('node_b_standby');

$node_a->append_conf('postgresql.conf', "risk_alert.commit_timeout = 10min\n");
$node_a->reload;

# node_a can decide in all three registers
my $zookeeper;
if (!ZooKeeper::missing())
{
	$zookeeper = ZooKeeper->new(PostgreSQL::Test::Utils::tempdir('zookeeper') . '/zk')->start;
	$node_a->append_conf('postgresql.conf',
		"risk_alert.commit_register = zookeeper\nrisk_alert.zookeeper_hosts = '" . $zookeeper->hosts . "'\n");
	$node_a->restart;
}
my $service = $zookeeper ? 'zookeeper' : 'paxos';
my $session = session($node_a);
answer($session, 'SET risk_alert.commit_register = local');
my $finding = q{SELECT level, name FROM risk_alert.check_setup()
	WHERE name IN ('lost_parts', 'lost_parts_incomplete', 'promotion', 'asynchronous_standbys')};

# Statements for a server that leads to that node
sub server
{
	my ($name, $to, $options) = @_;
	my ($host, $port) = ($to->host, $to->port);

	return "CREATE SERVER $name FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '$host', port '$port', $options);
CREATE USER MAPPING FOR CURRENT_USER SERVER $name;";
}

# Servers that are not named like their nodes, and a second database
$node_b->safe_psql('postgres', 'CREATE DATABASE ledger;'
	  . server('also_c', $node_c, "node_name 'node_c'") . server('plain', $node_c, "dbname 'template1'"));
$node_b->safe_psql('ledger', 'CREATE EXTENSION risk_alert; CREATE TABLE entry (id int);'
	  . server('office', $node_a, "node_name 'node_a', dbname 'postgres'"));
$node_a->safe_psql('postgres',
	server('also_b', $node_b, "node_name 'node_b'") . server('ledger', $node_b, "dbname 'ledger'"));
wait_until($node_b, 'SELECT count(timeline) FROM risk_alert.global_epoch', 1, 'ledger');

$_->safe_psql('postgres', 'SELECT risk_alert.paxos_admit(force => true)') foreach @nodes;
$node_b->backup('base');
$standby->init_from_backup($node_b, 'base', has_streaming => 1);
$node_b->safe_psql('postgres', q{SELECT pg_create_physical_replication_slot('away')});
is($node_b->safe_psql('postgres', $finding), 'warning|asynchronous_standbys', 'a standby that is not connected is known by its slot');
$node_b->safe_psql('postgres', q{SELECT pg_drop_replication_slot('away')});
$standby->append_conf('postgresql.conf', "risk_alert.commit_timeout = 5s\n");
$standby->start;
ok(wait_until($node_b, $finding, 'warning|asynchronous_standbys'), 'a node warns before its first global transaction');

# of each kind one that the standby gets
sub transfers
{
	my ($id) = @_;
	my $of_b = session($node_b);
	answer($session, 'BEGIN;' . take($id) . ';' . on('node_b', give($id)) . ';COMMIT');
	$id++;
	answer($session, 'BEGIN;' . on('node_b', take($id)) . ';' . on('node_c', give($id)) . ';COMMIT');
	$id++;
	answer($session, 'BEGIN;SET LOCAL risk_alert.commit_register = paxos;' . on('node_b', take($id)) . ';' . on('node_c', give($id)) . ';COMMIT');
	$id++;
	answer($of_b, 'BEGIN;' . take($id) . ';' . on('node_c', give($id)) . ';COMMIT');
	$id++;
	answer($of_b, 'BEGIN;' . on('node_a', take($id)) . ';' . on('node_c', give($id)) . ';COMMIT');	# b only decides
	$id++;
	answer($session, 'BEGIN;' . take($id) . ';' . on('node_c', give($id)) . ';COMMIT');	# without b
	$id++;
	answer($session, on('node_b', take($id)));	# b alone
	$id++;
	answer($session, 'BEGIN;' . take($id) . ';' . on('also_b', give($id)) . ';COMMIT');
	$id++;
	answer($session, 'BEGIN;' . on('node_c', take($id)) . ';' . on('ledger', "INSERT INTO entry VALUES ($id)") . ';COMMIT');
	$id++;
	answer($session, "BEGIN;SET LOCAL risk_alert.commit_register = $service;" . on('node_b', take($id)) . ';' . on('node_c', give($id)) . ';COMMIT');
	$of_b->quit;
	return;
}

transfers(1);
is(balances($_), { 1 => '990 1010 1000', 4 => '1000 990 1010' }->{$_} // '1000 990 1010', "transfer $_ has committed") foreach 1 .. 4;

# which such a server warns of
is($node_a->safe_psql('postgres', $finding), '', 'a node without a standby can lose nothing by a failover');
is($node_b->safe_psql('postgres', $finding), 'warning|asynchronous_standbys', 'one whose standby is asynchronous can');
$node_b->safe_psql('postgres', q{ALTER SYSTEM SET synchronous_standby_names = '*'});
$node_b->reload;
ok(wait_until($node_b, $finding, ''), 'with a synchronous one it can not');
$node_b->safe_psql('postgres', 'ALTER SYSTEM RESET synchronous_standby_names');
$node_b->reload;
ok(wait_until($node_b, $finding, 'warning|asynchronous_standbys'), 'the standby is asynchronous again');

# the standby falls behind, and takes over
$node_b->wait_for_catchup($standby);
$standby->append_conf('postgresql.conf', "primary_conninfo = ''\n");
$standby->reload;
ok(wait_until($standby, 'SELECT count(*) FROM pg_stat_wal_receiver', 0), 'the standby gets nothing any more');
transfers(11);

# Savepoints that are released, rolled back and left open, in a branch and on the coordinator
sub both { return take($_[0]), on('node_c', give($_[0])); }
$node_a->safe_psql('postgres', join(';', 'SET risk_alert.commit_register = local',
	'BEGIN', on('node_b', take(40)), both(40), 'SAVEPOINT s', both(41), 'RELEASE s',
	'SAVEPOINT s', both(42), 'ROLLBACK TO s', both(43), 'SAVEPOINT t', both(44), 'COMMIT'));
my $nested = $node_c->safe_psql('postgres',
	'SELECT gid FROM risk_alert.global_part ORDER BY prepared_at DESC LIMIT 1');

# One is still under way when node_b asks: its branch there is prepared, and will be lost
write_file($node_a->data_dir . '/risk_alert.stop', '');
begin($session, join(';', q{SET risk_alert.debug_stop_at = 'decide'},
	'BEGIN', on('node_b', take(31)), on('node_a', give(31)), 'COMMIT'));
wait_for_logged($node_a, 'stopped at "decide"', 1);

# node_b has decided one more, and told only node_a
my $deciding = session($node_b);
write_file($node_b->data_dir . '/risk_alert.stop', '');
begin($deciding, join(';', q{SET risk_alert.debug_stop_at = 'commit 2'},
	'BEGIN', on('node_a', take(30)), on('node_c', give(30)), 'COMMIT'));
wait_for_logged($node_b, 'stopped at "commit 2"', 1);
$node_b->stop('immediate');
$standby->promote;
is(prepared($node_c), 1, 'a branch waits for a decision that is lost');
eval { $deciding->quit };
my $gid = $node_c->safe_psql('postgres', 'SELECT gid FROM risk_alert.global_transactions');
$node_c->safe_psql('postgres', "ALTER SERVER node_b OPTIONS (SET port '" . $standby->port . "')");
ok(settled($node_c), 'it is finished');
is($standby->safe_psql('postgres', "SELECT risk_alert.global_outcome('$gid')"), 'unknown', 'although its coordinator can not tell how');
is(join(' ', map { $_->safe_psql('postgres', 'SELECT balance FROM account WHERE id = 30') } $node_a, $node_c),
	'990 1010', 'as the other branch was');

ok(wait_until($standby, 'SELECT (SELECT count(*) FROM risk_alert.lost_parts), array_agg(node) FROM risk_alert.global_comparison WHERE node > $$$$', '7|{node_a}'),
	'it is promoted, and finds the transactions that have lost their parts here');
my $branch = $node_a->safe_psql('postgres', 'SELECT gid FROM pg_prepared_xacts');
my $remedy = $standby->safe_psql('postgres',
	q{SELECT remediation FROM risk_alert.check_setup() WHERE name = 'promotion'});
like($standby->safe_psql('postgres', $remedy), qr/^node_a\|\Q$branch\E\|[^\n]+$/,
	'the remedy of finding promotion shows the branch that it waits for');
unlink $node_a->data_dir . '/risk_alert.stop';
outcome($session);
ok(wait_until($standby, 'SELECT (SELECT count(*) FROM risk_alert.lost_parts), count(*) FROM risk_alert.global_comparison', '8|0'),
	'also the one that commits later');
my %node = map { $_->name => $_ } @nodes;
my @found;
foreach my $row (split(/\n/, $standby->safe_psql('postgres',
	"SELECT nodes[1], xids[1], cardinality(nodes) FROM risk_alert.lost_parts WHERE gid <> '$nested'")))
{
	my ($name, $xid, $n) = split(/\|/, $row);
	push @found, "$name $n: " . $node{$name}->safe_psql('postgres', "SELECT id FROM account WHERE xmin = '$xid'");
}
is(join(', ', sort @found), 'node_a 1: 11, node_a 1: 18, node_a 1: 31, node_c 1: 12, node_c 1: 13, node_c 1: 14, node_c 1: 20', 'and where the other parts are');
foreach my $name ('node_a', 'node_c')
{
	my $xids = $standby->safe_psql('postgres', "SELECT array_agg(xid) FROM risk_alert.lost_parts,
		unnest(nodes, xids) p (node, xid) WHERE gid = '$nested' AND node = '$name'");

	is($node{$name}->safe_psql('postgres',
		"SELECT array_agg(id ORDER BY id) FROM account WHERE xmin = ANY ('$xids')"),
		'{40,41,43,44}', "xids finds the rows that $name wrote in savepoints");
}
ok(wait_until($standby, 'SELECT (SELECT count(*) FROM risk_alert.lost_parts), count(*) FROM risk_alert.global_comparison', '1|0', 'ledger'),
	'its other database finds its own loss, and no other');
is($standby->safe_psql('postgres', $finding), 'error|lost_parts', 'check_setup() says so');
is($standby->safe_psql('postgres', q{SELECT bool_and(risk_alert.settle_lost_part(gid, 'paid by hand')) FROM risk_alert.lost_parts}), 't', 'people make up for them');
is($standby->safe_psql('postgres', $finding), '', 'then all is well');
is($standby->safe_psql('postgres', q{SELECT count(*) FROM risk_alert.lost_parts WHERE settled_at IS NOT NULL AND note = 'paid by hand'}), 8, 'and it is known who did what');

$node_c->append_conf('postgresql.conf', "risk_alert.decision_retention = 1s\n");
$node_c->reload;
ok(wait_until($node_c, 'SELECT count(*) FROM risk_alert.global_part_subxids', 0),
	'the IDs of subtransactions expire with their parts');

$session->quit;
$_->stop foreach $standby, $node_a, $node_c;
$zookeeper->stop if $zookeeper;
done_testing();
