# Global transactions whose outcome is decided by ZooKeeper.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;
use ZooKeeper;

plan skip_all => ZooKeeper::missing() if ZooKeeper::missing();

my $zookeeper = ZooKeeper->new(PostgreSQL::Test::Utils::tempdir('zookeeper') . '/zk', servers => 3);
$zookeeper->start;
my $hosts = $zookeeper->hosts;
my @nodes = accounts_cluster(conf => "risk_alert.commit_register = zookeeper
risk_alert.lock_provider = zookeeper
risk_alert.zookeeper_hosts = '$hosts'
risk_alert.session_timeout = 4s
");

wait_until($_, 'SELECT state FROM risk_alert.stat_coordination', 'connected') foreach @nodes;
register_scenario('zookeeper', sub { $zookeeper->stop }, sub { $zookeeper->start });

# Without a majority of its servers, and while these hang and nobody knows it yet
{
	my ($node_a, $node_b) = @nodes;
	my $state = 'SELECT state FROM risk_alert.stat_coordination';
	my $session = session($node_a);

	wait_until($node_a, $state, 'connected');
	$zookeeper->kill9(1, 2);
	$zookeeper->wait_until_idle(3);		# until then, it takes clients of the others
	ok(wait_until($node_a, "SELECT ($state) <> 'connected'"), 'two of three servers are gone');
	refused_before_prepare('zookeeper', 50, 'this server has no connection to ZooKeeper: ');
	$zookeeper->start(1, 2);

	# COMMIT waits for the connection only in the first seconds of an outage, and the restart can take longer
	wait_until($_, $state, 'connected') foreach @nodes;
	answer($session, join(';', 'BEGIN', on('node_b', take(50)), on('node_c', give(50))));
	is(answer($session, 'COMMIT'), '', 'they are back: it commits again');

	$zookeeper->pause;
	answer($session, join(';', 'BEGIN', on('node_b', take(51)), on('node_c', give(51))));
	begin($session, 'COMMIT');
	wait_until($node_b, q{SELECT count(*) FROM pg_prepared_xacts
		WHERE prepared < clock_timestamp() - interval '1.2 s'}, 1);
	refused_before_prepare('zookeeper', 52,
		'(ZooKeeper does not answer|this server has no connection)');
	$zookeeper->resume;
	is(outcome($session), '', 'the first one commits when they go on');
	is(balances(51), '1000 990 1010', 'on both nodes');
	$session->quit;
}

# Recovery reads the register before the decision, and hears that the coordinator is gone after
# that has committed, and made the register forget it: it must not put an abort there
{
	my ($node_a, undef, $node_c) = @nodes;
	my $session = session($node_a);
	my $asked = q{SELECT pid FROM pg_stat_activity WHERE application_name = 'risk_alert node_c' AND query LIKE '%_coordinator_alive%'};
	my ($gid, $pid, $rounds);

	commit_until($session, 'decide', on('node_b', take(100)), on('node_c', give(100)));
	($gid) = $node_c->safe_psql('postgres', 'SELECT gid FROM pg_prepared_xacts') =~ /^(.*):\d+$/;
	wait_until($node_a, "SELECT count(*) FROM ($asked) a", 1);
	$pid = $node_a->safe_psql('postgres', $asked);
	$rounds = $node_c->safe_psql('postgres', 'SELECT rounds FROM risk_alert.stat_recovery');
	kill('STOP', $pid);
	ok(wait_until($node_c, q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'risk_alert recovery' AND state = 'active'
			AND state_change < clock_timestamp() - interval '1 second'}, 1), 'recovery has read the register, and asks the coordinator');
	go();
	is(outcome($session), '', 'which commits meanwhile');
	kill('CONT', $pid);
	ok(wait_until($node_c, "SELECT rounds > $rounds + 2 FROM risk_alert.stat_recovery"), 'recovery goes on');
	is($node_c->safe_psql('postgres', "SELECT risk_alert.global_outcome('$gid')"), 'committed', 'nobody says that it was aborted');
	is(balances(100), '1000 990 1010', 'as it was not');
	$session->quit;
}

# A frozen coordinator is given up as soon as its session has expired.  With these settings a branch
# is not aborted for its age, and recovery makes a round only when a reload wakes it.
{
	my ($node_a, $node_b, $node_c) = @nodes;
	my $session = session($node_a);
	my $recovery = 'SELECT waiting FROM risk_alert.stat_recovery';

	foreach my $node ($node_b, $node_c)
	{
		$node->safe_psql('postgres', q{ALTER SYSTEM SET risk_alert.commit_timeout = '1h'});
		$node->reload;
	}
	commit_until($session, 'decide', on('node_b', take(102)), on('node_c', give(102)));
	foreach my $node ($node_b, $node_c)
	{
		wait_until($node, $recovery, 1);
		$node->safe_psql('postgres', q{ALTER SYSTEM SET risk_alert.recovery_interval = '1h'});
		$node->reload;
	}
	my @pids = ($node_a->{_pid}, split(/\n/, $node_a->safe_psql('postgres',
		'SELECT pid FROM pg_stat_activity UNION SELECT pid FROM risk_alert.stat_coordination')));

	kill('STOP', @pids);
	ok(eval { wait_until($_, 'SELECT pg_reload_conf(), count(*) FROM pg_prepared_xacts', 't|0') },
		'the coordinator is frozen: ' . $_->name . ' rolls back') foreach $node_b, $node_c;
	kill('CONT', @pids);
	wait_until($node_a,
		q{SELECT state = 'connected' AND lease_ms > 0 FROM risk_alert.stat_coordination});
	go();
	like(outcome($session), qr/ERROR:  /, 'it wakes up, and cannot commit');
	is(balances(102), '1000 1000 1000', 'all nodes agree');
	$session->quit;
	$_->safe_psql('postgres', 'ALTER SYSTEM RESET ALL; SELECT pg_reload_conf()') foreach @nodes;
}

# Recovery finishes a branch: the entry goes when no node has one any more, after its time.  A participant
# that is restored to an earlier moment then does not guess.
{
	my ($node_a, $node_b, $node_c) = @nodes;
	my $data = $node_b->data_dir;
	my $session = session($node_a);
	my $gid;

	commit_until($session, 'decide', on('node_b', take(101)), on('node_c', give(101)));
	$gid = $node_b->safe_psql('postgres', 'SELECT gid FROM risk_alert.global_transactions');
	$node_b->stop('immediate');
	system_or_bail('cp', '-a', $data, "$data.backup");
	$node_b->start;
	go();
	like(outcome($session), qr/WARNING.*is committed, but its branch on node "node_b" is not finished yet/, 'zookeeper: a branch is left to recovery');
	$session->quit;
	ok(settled(), 'zookeeper: which finishes it');
	ok(wait_until($_, 'SELECT count(*) FROM risk_alert.global_recovered', 0), 'zookeeper: the register is told') foreach @nodes;
	is($node_c->safe_psql('postgres', "SELECT risk_alert_internal._register_read('zookeeper', '$gid')"), 'commit', 'zookeeper: and keeps it for a time');
	$_->append_conf('postgresql.conf', "risk_alert.decision_retention = '1s'\n"), $_->reload foreach @nodes;
	ok(wait_until($node_c, "SELECT risk_alert_internal._register_read('zookeeper', '$gid')", 'none'), 'zookeeper: then it is removed');
	$node_b->stop('immediate');
	system_or_bail('rm', '-rf', $data);
	system_or_bail('mv', "$data.backup", $data);
	$node_b->append_conf('postgresql.conf', "risk_alert.decision_retention = '1s'\n");
	$node_b->start;
	ok(wait_until($node_b, q{SELECT waiting, last_error LIKE '%older than decisions are kept%' FROM risk_alert.stat_recovery}, '1|t'), 'zookeeper: a participant is restored then: it does not guess');
	is($node_b->safe_psql('postgres', "SELECT risk_alert.resolve_global('$gid', 'commit')"), 1, 'zookeeper: an operator decides');
	is(balances(101), '1000 990 1010', 'zookeeper: as the others have');
}

$_->stop foreach @nodes;
$zookeeper->stop;
done_testing();
