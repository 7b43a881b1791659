# Applications and monitoring can use a cluster with minimal privileges: global transactions, and
# the view that shows all nodes.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Session;
use Test::More;

my @nodes = new_cluster([ 'node_a', 'node_b', 'node_c' ]);
my ($node_a, $node_b, $node_c) = @nodes;

# A payment application: a transactor here, and there nothing but a role with rights on its table
{
	foreach my $node ($node_b, $node_c)
	{
		$node->safe_psql('postgres', q{REVOKE risk_alert_admin FROM remote;
CREATE TABLE account (id int PRIMARY KEY, balance int NOT NULL);
INSERT INTO account VALUES (1, 1000);
GRANT SELECT, UPDATE ON account TO remote});
	}
	$node_a->safe_psql('postgres', q{CREATE ROLE shop LOGIN IN ROLE risk_alert_transactor;
GRANT USAGE ON FOREIGN SERVER node_b, node_c TO shop;
CREATE USER MAPPING FOR shop SERVER node_b OPTIONS ("user" 'remote', password 't0p-secret');
CREATE USER MAPPING FOR shop SERVER node_c OPTIONS ("user" 'remote', password 't0p-secret')});

	my $session = session($node_a, 'shop');
	my $pay = q{UPDATE account SET balance = balance + $1::int WHERE id = 1};
	is(answer($session, "BEGIN; SELECT risk_alert.global_execute('node_b', '$pay', '{-10}'); SELECT risk_alert.global_execute('node_c', '$pay', '{10}'); COMMIT"),
		"1\n1", 'an application moves money as a member of risk_alert_transactor');
	is(answer($session, "SELECT risk_alert.global_execute_all('{node_b,node_c}', '{$pay}', '{{-10},{10}}')"), '{1,1}', '  at the same time, too');
	is(join(' ', map { $_->safe_psql('postgres', 'SELECT balance FROM account') } $node_b, $node_c), '980 1020', '  and it is there');
	like(answer($session, q{SELECT risk_alert.drop_rule('payments', 'large')}), qr/permission denied for function drop_rule/, '  but it retires no rules');
	$session->quit;
	$_->safe_psql('postgres', 'GRANT risk_alert_admin TO remote') foreach $node_b, $node_c;
}


my $health = q{SELECT string_agg(concat_ws(':', node, name, level, object), ' ' ORDER BY node, name, object) FROM risk_alert.cluster_health};

# findings(session, condition): what the view shows under that condition
sub findings
{
	my ($session, $condition) = @_;
	return answer($session, "$health WHERE $condition");
}

# A monitor sees all nodes with the rights of a monitor there
{
	create_payments($_) foreach @nodes;
	$_->safe_psql('postgres', 'GRANT risk_alert_analyst TO operator') foreach @nodes;
	$_->safe_psql('postgres', 'REVOKE risk_alert_admin FROM remote; GRANT risk_alert_monitor TO remote') foreach @nodes;
	$node_a->safe_psql('postgres', q{CREATE ROLE watcher LOGIN IN ROLE pg_monitor;
GRANT USAGE ON FOREIGN SERVER node_b, node_c TO watcher;
CREATE USER MAPPING FOR watcher SERVER node_b OPTIONS ("user" 'remote', password 't0p-secret');
CREATE USER MAPPING FOR watcher SERVER node_c OPTIONS ("user" 'remote', password 't0p-secret')});
}
my $watcher = session($node_a, 'watcher');
{
	is(findings($watcher, q{level IN ('error', 'warning')}), '', 'nothing is wrong');
	is(findings($watcher, q{name IN ('connection', 'clock', 'extension', 'postgres', 'in_doubt', 'queue') AND level = 'ok'}),
		join(' ', map { my $node = $_; map { "$node:$_:ok:$node" } qw(clock connection extension in_doubt postgres queue) } qw(node_a node_b node_c)),
		'  the facts of each node');
	is(answer($watcher, q{SELECT count(*) FROM risk_alert.check_setup() s
		WHERE name <> 'other_node' AND NOT EXISTS (SELECT FROM risk_alert.cluster_health h
			WHERE h.node = 'node_a' AND (h.name, h.level, h.object, h.description) = (s.name, s.level, s.object, s.description))}),
		0, '  and all findings of check_setup()');

	# what a node finds about itself
	$node_b->safe_psql('postgres', 'ALTER TABLE payments DISABLE TRIGGER USER');
	is(findings($watcher, q{level = 'error'}), 'node_b:activity:error:payments node_b:trigger:error:payments', 'errors of another node');
	is(answer($watcher, q{SELECT level, object, description, detail FROM risk_alert.check_setup() WHERE name = 'other_node'}),
		"warning|node_b|another node has errors|trigger: a trigger that captures rows is disabled; activity: nothing happens with new rows; "
		  . "truncate_trigger: TRUNCATE goes unnoticed.\nok|node_c|another node finds nothing wrong|", '  check_setup() tells them, too');
	$node_b->safe_psql('postgres', 'ALTER TABLE payments ENABLE TRIGGER USER');

	# what only comparing shows
	$node_b->append_conf('postgresql.conf', "risk_alert.decision_retention = '3h'\n");
	$node_b->reload;
	ok(wait_until($node_b, 'SHOW risk_alert.decision_retention', '3h'), 'node_b has another setting');
	is(answer($watcher, q{SELECT node, name, object, detail FROM risk_alert.cluster_health WHERE level = 'warning'}),
		'node_b|setting|risk_alert.decision_retention|It is "10800" there, and "3600" here.', '  which is told');
	$node_b->append_conf('postgresql.conf', "risk_alert.decision_retention = '1h'\n");
	$node_b->reload;
	ok(wait_until($node_b, 'SHOW risk_alert.decision_retention', '1h'), '  it is put right');

	$_->safe_psql('postgres', q{UPDATE risk_alert.stream SET epoch = 7, epoch_version = version}) foreach $node_a, $node_c;
	is(answer($watcher, q{SELECT node, object, detail, remediation FROM risk_alert.cluster_health WHERE name = 'rule_set' AND level = 'warning'}),
		q{node_b|payments|It has publication 0, and node node_a has 7.|SELECT risk_alert.pull_cluster('payments', 'node_a') -- on that server},
		'a node that lacks a publication');
	$_->safe_psql('postgres', q{UPDATE risk_alert.stream SET epoch = NULL, epoch_version = NULL}) foreach $node_a, $node_c;

	$node_c->safe_psql('postgres', q{BEGIN; SELECT pg_advisory_xact_lock(1); PREPARE TRANSACTION 'ra:risk_alert:node_z:l:5:1:1:1:1'});
	like(answer($watcher, q{SELECT node, level, detail FROM risk_alert.cluster_health WHERE name = 'in_doubt' AND level <> 'ok'}),
		qr/^node_c\|info\|1, the oldest for 00:00:\d\d: ra:risk_alert:node_z:l:5:1:1:1\.$/, 'a branch in doubt, and its age');
	$node_c->safe_psql('postgres', q{ROLLBACK PREPARED 'ra:risk_alert:node_z:l:5:1:1:1:1'});

	$node_a->safe_psql('postgres', q{ALTER SERVER node_c OPTIONS (SET host '} . $node_b->host . q{', SET port '} . $node_b->port . q{')});
	like(answer($watcher, q{SELECT node, name, detail FROM risk_alert.cluster_health WHERE level = 'error'}),
		qr/^node_c\|connection\|the address of node "node_c" leads to another server: That is node "node_b"\.$/, 'a server that leads to another node than it says');
	$node_a->safe_psql('postgres', q{ALTER SERVER node_c OPTIONS (SET host '} . $node_c->host . q{', SET port '} . $node_c->port . q{')});
}

# Acceptors, which matter where a node decides by Paxos
{
	my $acceptors = q{SELECT node, level, detail FROM risk_alert.cluster_health WHERE name = 'acceptors' ORDER BY node};

	$node_b->safe_psql('postgres', q{ALTER SYSTEM SET risk_alert.paxos_acceptors = 'node_b'});
	$_->safe_psql('postgres', 'ALTER SYSTEM SET risk_alert.commit_register = paxos; SELECT pg_reload_conf()') foreach @nodes;
	ok(wait_until($node_a, $acceptors, "node_a|ok|node_a, node_b, node_c.\n"
		  . "node_b|error|node_b there, and node_a, node_b, node_c here.\nnode_c|ok|node_a, node_b, node_c."),
		'a node that knows other acceptors');
	$_->safe_psql('postgres', 'ALTER SYSTEM RESET ALL; SELECT pg_reload_conf()') foreach @nodes;
	wait_until($node_a, $acceptors, '');
}

# A queue that lags, as the worker can't write its alert
{
	my $blocker = session($node_b);

	answer($blocker, 'BEGIN; LOCK risk_alert.alert IN SHARE MODE');
	$node_b->safe_psql('postgres', q{INSERT INTO payments VALUES (1, 1, 2000, now()), (2, 2, 2000, now())});
	ok(wait_until($node_a, q{SELECT description, substring(detail, '"payments" is the last, (.*) behind')::interval > '0'
		FROM risk_alert.cluster_health WHERE node = 'node_b' AND name = 'queue'}, '2 events wait|t'), 'events that wait, and for how long');
	$blocker->quit;
	drain($node_b);
}

# Rights
{
	$node_c->safe_psql('postgres', 'REVOKE risk_alert_monitor FROM remote');
	is(answer($watcher, q{SELECT name, level, description, detail, remediation FROM risk_alert.cluster_health WHERE node = 'node_c'}),
		'connection|warning|the node answers, but does not tell you how it is|The user mapping names role remote: permission denied for view global_transactions.|GRANT risk_alert_monitor TO remote -- on that server',
		'who may see nothing there is told so');
	$node_c->safe_psql('postgres', 'GRANT risk_alert_monitor TO remote');
	$node_a->safe_psql('postgres', 'DROP USER MAPPING FOR watcher SERVER node_c');
	is(answer($watcher, q{SELECT name, level, detail FROM risk_alert.cluster_health WHERE node = 'node_c'}),
		'connection|error|role watcher has no user mapping for node "node_c"', '  who has no mapping, too');
	$node_a->safe_psql('postgres', q{CREATE USER MAPPING FOR watcher SERVER node_c OPTIONS ("user" 'remote', password 't0p-secret')});
}

# An owner of the extension who has no mapping, and a name that must be quoted
{
	$node_a->safe_psql('postgres', 'CREATE ROLE "the owner" SUPERUSER; CREATE DATABASE owned');
	$node_a->safe_psql('owned', 'SET ROLE "the owner"; CREATE EXTENSION risk_alert; CREATE SERVER node_b FOREIGN DATA WRAPPER risk_alert_node');
	is($node_a->safe_psql('owned', q{SELECT level, object, detail FROM risk_alert.check_setup() WHERE name = 'other_node'}),
		'info|node_b|The owner of the extension, "the owner", has no user mapping for it.', 'check_setup() does not ask without a user mapping');
}

# Nodes that hang, and one that is down.  They ask each other, and nobody waits for long.
{
	my $why = q{SELECT detail FROM risk_alert.cluster_health WHERE level = 'error' AND node = '%s'};

	$node_c->stop;
	is(answer($watcher, q{SELECT node, name FROM risk_alert.cluster_health WHERE level = 'error'}), 'node_c|connection', 'a node that is down');
	like(answer($watcher, sprintf($why, 'node_c')), qr/refused|No such file/, '  is missing for that reason, not for a time-out');
	is(answer($watcher, q{SELECT level, object, description FROM risk_alert.check_setup() WHERE name = 'other_node' AND level <> 'ok'}),
		"warning|node_c|another node cannot be asked", '  check_setup() tells it, too');
	my ($postmaster) = split(/\n/, slurp_file($node_b->data_dir . '/postmaster.pid'));
	my @there = ($postmaster, split(/\n/, $node_b->safe_psql('postgres', q{SELECT pid FROM pg_stat_activity WHERE application_name = 'risk_alert node_a'})));
	kill('STOP', @there) == @there or die 'could not stop the node';
	is(answer($watcher, q{SELECT node, name FROM risk_alert.cluster_health WHERE level = 'error'}), "node_b|connection\nnode_c|connection", 'a node that hangs');
	like(answer($watcher, sprintf($why, 'node_b')), qr/no answer in time/, '  is given up before its connect_timeout');
	is(answer($watcher, q{SELECT count(*) FROM risk_alert.check_setup() WHERE description = 'another node cannot be asked'}), 2, '  check_setup() tells it, too');
	ok(wait_for_fast_answer($node_a, '3s', q{SELECT count(*) FROM risk_alert.check_setup() WHERE description = 'another node cannot be asked'}, 2),
		'  and gives it less time than the three seconds of cluster_health');
	kill('CONT', @there);
	$node_c->start;
	settle($node_c);
	is(findings($watcher, q{level = 'error'}), '', 'when they are back, nothing is wrong');
}
$watcher->quit;

# The previous release tells what it knows, and an older one is refused
foreach my $version ((released_versions())[ -1, -2 ])
{
	$node_b->safe_psql('postgres', 'DROP EXTENSION risk_alert CASCADE');
	create_released($node_b, $version);
	$node_b->safe_psql('postgres', 'GRANT risk_alert_monitor TO remote');
	my $session = session($node_a, 'operator');
	if ($version eq (released_versions())[-1])
	{
		is(answer($session, q{SELECT one FROM risk_alert.on_node('node_b', 'SELECT 1') t (one int)}), 1,
			'a node of the previous release is greeted');
	}
	else
	{
		like(answer($session, q{SELECT detail, remediation FROM risk_alert.cluster_health WHERE (node, name) = ('node_b', 'connection')}),
			qr/too old a version.*ALTER EXTENSION risk_alert UPDATE/s, 'an older node is refused');
	}
	$session->quit;
}

$_->stop foreach @nodes;
done_testing();
