# A copy of a node's data directory has the node's name.  Started as a separate server, it stays out
# of the cluster and takes nothing from the node until it is renamed.  A node that has moved is not
# mistaken for a copy.

use strict;
use warnings FATAL => 'all';

use LockCluster;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Redis;
use RiskAlert;
use Session;
use Test::More;
use ZooKeeper;

my %missing = (redis => scalar(Redis::missing()), zookeeper => scalar(ZooKeeper::missing()));
my $member = q{SELECT string_agg(concat_ws(' ', name, live, leader, self), ', ' ORDER BY name) FROM risk_alert.nodes};
my $finding = q{SELECT level, description FROM risk_alert.check_setup() WHERE name = 'coordination'};

# A server from all files of the node's directory, as a snapshot of its disk has them
sub copy
{
	my ($node, $name) = @_;
	my $copy = PostgreSQL::Test::Cluster->new($name);
	my $to = $node->backup_dir . "/$name";
	my $session = session($node);

	mkdir $node->backup_dir;
	answer($session, q{SELECT pg_backup_start('copy', true)});
	system_or_bail('cp', '-a', $node->data_dir, $to);
	write_file("$to/backup_label", answer($session, 'SELECT labelfile FROM pg_backup_stop(false)') . "\n");
	$session->quit;
	system_or_bail('cp', '-a', $node->data_dir . '/pg_wal/.', "$to/pg_wal");
	unlink "$to/postmaster.pid", "$to/postmaster.opts";
	$copy->init_from_backup($node, $name);
	return $copy;
}

my $refused = qr/ERROR:  55000: the server that answers as node "node_0" is passive/;
my $read = q{SELECT * FROM risk_alert.on_node('node_0', 'SELECT 1') AS t (x int)};
my $write = q{SELECT risk_alert.global_execute('node_0', 'CREATE TABLE misplaced ()')};

# The session's server for node_0 leads there
sub lead
{
	my ($session, $to) = @_;
	my ($host, $port) = ($to->host, $to->port);

	answer($session, qq{DROP SERVER IF EXISTS node_0 CASCADE;
CREATE SERVER node_0 FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '$host', port '$port');
CREATE USER MAPPING FOR CURRENT_USER SERVER node_0});
	return;
}

# A standby is promoted while its primary lives on.  In the end it is the node, and both are stopped.
sub promote_beside
{
	my ($node) = @_;
	my $rival = PostgreSQL::Test::Cluster->new('rival');
	my $session = session($node);
	my $passive = q{SELECT current_setting('risk_alert.passive', true)};

	$node->backup('base');
	$rival->init_from_backup($node, 'base', has_streaming => 1);
	$rival->start;
	wait_until($rival, $member, 'node_0 t t f');
	lead($session, $rival);
	is(answer($session, "BEGIN READ ONLY; $read; SELECT risk_alert.global_execute('node_0', 'SELECT'); COMMIT"),
		"1\n1", "a standby can be read, time $_") foreach 1, 2;
	$rival->promote;
	like(answer($session, $write), $refused, '  promoted beside its primary, it gets no branch by that connection');
	like(answer($session, $read), $refused, '  and no statement');
	$session->quit;

	$rival->restart;
	ok(wait_for_logged($rival, 'was promoted, but another one is still node "node_0"', 1), '  it warns');
	is($rival->safe_psql('postgres', $passive), 'on', '  and is passive, although it was restarted');
	$node->stop;
	ok(wait_until($rival, 'SELECT count(*) FROM risk_alert.nodes WHERE live', 0), '  it sees the primary go');
	$node->start;
	ok(wait_until($node, $member, 'node_0 t t t'), '  which is the node again after its restart');
	$node->stop;
	ok(wait_until($rival, $member, 'node_0 t t t'), '  a primary that stays away is replaced');
	is($rival->safe_psql('postgres', $passive), 'off', '  by a server that is not passive any more');

	$node->start;
	ok(wait_for_logged($node, 'another server has become node "node_0"', 1), '  the former primary comes back, and warns');
	is($node->safe_psql('postgres', $passive), 'on', '  it is passive');
	$session = session($rival);
	lead($session, $node);
	like(answer($session, $write), $refused, '  and gets no branch');
	$session->quit;
	ok(wait_until($node, $member, 'node_0 t t f'), '  it sees who is the node');
	like(slurp_file($node->data_dir . '/risk_alert.place'), qr/^node_0 copy$/m, '  and never takes its place');
	$_->stop foreach $node, $rival;
	return;
}

foreach my $provider ('redis', 'zookeeper')
{
SKIP:
	{
		skip $missing{$provider}, 1 if $missing{$provider};
		my $cluster = LockCluster->new($provider, timeout => 2000, conf => "wal_level = replica\nmax_wal_senders = 4\n");
		my $node = $cluster->node(0);
		my $session = session($node);
		my ($copy, $moved, $out, $err);

		wait_until($node, $member, 'node_0 t t t');
		wait_until($node, 'SELECT count(*) > 0 FROM risk_alert.global_epoch');
		answer($session, q{BEGIN; SELECT risk_alert.advisory_xact_lock('a')});
		$copy = copy($node, "${provider}_copy");
		$copy->start;
		ok(wait_until($copy, $member, 'node_0 t t f'), "$provider: a copy sees that another server is the node");
		is(answer($session, 'COMMIT'), '', '  which keeps its session and its locks');
		is($copy->safe_psql('postgres', $finding), 'error|another server is this node', '  check_setup() says so');
		$out = $node->safe_psql('postgres', q{
			SELECT format('ra:%s:node_0:l:%s:%s:7fffffff:%s', current_setting('risk_alert.cluster_name'), to_hex(d.oid::bigint),
			       to_hex(e.epoch), to_hex((pg_current_wal_flush_lsn() - '0/0')::bigint))
			  FROM pg_database d, risk_alert.global_epoch e WHERE d.datname = 'postgres' ORDER BY e.began_at DESC LIMIT 1});
		is($copy->safe_psql('postgres', "SELECT outcome FROM risk_alert_internal._local_outcome('$out')"), 'unknown',
			'  it does not say that a transaction of the node has aborted');
		foreach my $call (q{risk_alert.advisory_lock('a')}, q{risk_alert.global_execute('node_1', 'SELECT')})
		{
			(undef, $out, $err) = $copy->psql('postgres', "\\set VERBOSITY verbose\nSELECT $call");
			like($err, qr/ERROR:  55000: this server takes no part in the cluster\nDETAIL:.*HINT:  Give it a risk_alert\.node_name of its own/s, "  and so does $call");
		}

		lead($session, $copy);
		like(answer($session, $write), $refused, '  an address that leads to it gets no branch');
		like(answer($session, $read), $refused, '  and no statement');
		is(answer($session, q{SELECT name FROM risk_alert.check_node('node_0') WHERE level = 'error'}),
			'passive', '  check_node() says why');
		answer($session, 'DROP SERVER node_0 CASCADE');
		(undef, $out, $err) = $copy->psql('postgres', q{BEGIN; PREPARE TRANSACTION 'ra:risk_alert:node_z:l:5:1:1:1:1'});
		like($err, qr/takes no part in the cluster/, '  nor does it prepare for who has not asked');

		ok(wait_for_logged($copy, 'another server is node "node_0", and this one a copy of it', 1), '  the log, too');
		$node->stop;
		$copy->restart;
		ok(wait_until($copy, q{SELECT state FROM risk_alert.stat_coordination}, 'connected'), '  the node is down, and the copy connects:');
		$node->start;
		ok(wait_until($node, $member, 'node_0 t t t'), '  it has not taken its place');

		$copy->append_conf('postgresql.conf', "risk_alert.node_name = 'node_1'\n");
		$copy->restart;
		ok(wait_until($node, $member, 'node_0 t t t, node_1 t f f'), '  with a name of its own it is a member');

		# a server that was made anew, with the settings of the node
		if ($provider eq 'redis')
		{
			my $other = new_node('other', conf => "risk_alert.node_name = 'node_0'\n");
			my ($host, $port) = ($other->host, $other->port);
			my ($there, $member_has) = map { $_->safe_psql('postgres', 'SELECT system_identifier FROM pg_control_system()') } $other, $node;

			wait_until($copy, $member, 'node_0 t t f, node_1 t f t');
			$copy->safe_psql('postgres', qq{CREATE SERVER node_0 FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '$host', port '$port');
CREATE USER MAPPING FOR CURRENT_USER SERVER node_0});
			(undef, $out, $err) = $copy->psql('postgres', q{SELECT FROM risk_alert.on_node('node_0', 'SELECT') AS t (x int)});
			like($err, qr/the server that answers as node "node_0" is not the one that is known by this name\nDETAIL:  Its system identifier is $there, and that of the live member of the cluster is $member_has\./,
				'a server that only has the name of a live member is not taken for it');
			$other->stop;
		}
		$copy->stop;

		$moved = copy($node, "${provider}_moved");
		eval { $session->quit };
		$node->stop;
		$moved->start;
		ok(wait_until($moved, $member, 'node_0 t t t'), "$provider: a node that has moved is the node again");
		promote_beside($moved) if $provider eq 'redis';
		$moved->stop;
		$cluster->stop;
	}
}
done_testing();
