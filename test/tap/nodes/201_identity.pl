# Connections verify the node's identity.  An address that leads to another server causes an error,
# whatever it is used for, and nothing is read or written there.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my @nodes = accounts_cluster(conf => "risk_alert.paxos_acceptors = 'node_a, node_b, node_c'\n");
my ($node_a, $node_b, $node_c) = @nodes;
my $elsewhere = qr/ERROR:  55000: the address of node "node_b" leads to another server\nDETAIL:  That is node "node_c"\.\nHINT:  ALTER SERVER node_b OPTIONS \(ADD node_name 'node_c'\) -- if it is meant/;

sub ask { my ($node, $sql) = @_; return "SELECT * FROM risk_alert.on_node('$node', \$on\$$sql\$on\$) AS t (x text)"; }

# On a node, the server of that name leads to the address of another node
sub lead
{
	my ($on, $name, $to) = @_;
	$on->safe_psql('postgres', "ALTER SERVER $name OPTIONS (SET host '" . $to->host . "', SET port '" . $to->port . "')");
	return;
}

# Statements
create_payments($_) foreach @nodes;
lead($node_a, 'node_b', $node_c);
{
	my $session = session($node_a);

	like(answer($session, ask('node_b', take(1))), $elsewhere, 'on_node() does not write on another node');
	like(answer($session, ask('node_b', 'VACUUM account')), $elsewhere, 'nor with a statement that has to be alone in its transaction');
	like(answer($session, "SELECT FROM risk_alert.on_node('node_a', 'SELECT', array_fill('x'::text, ARRAY[100000])) AS t (x int)"),
		qr/ERROR:  08006: could not send a statement to node "node_a"/, 'a first statement that can not be sent at all');
	like(answer($session, 'BEGIN;' . on('node_b', take(1)) . ';' . on('node_a', give(1))), $elsewhere, 'nor does global_execute()');
	answer($session, 'ROLLBACK');
	like(answer($session, 'SELECT node FROM risk_alert.cluster_alerts'),
		qr/WARNING:  01000: alerts of node "node_b" are missing: the address of node "node_b" leads to another server: That is node "node_c"\./,
		'cluster_alerts does not count its alerts twice');
	is($node_a->safe_psql('postgres', q{SELECT error FROM risk_alert.cluster_rule_sets WHERE node = 'node_b'}),
		'the address of node "node_b" leads to another server: That is node "node_c".', 'nor does cluster_rule_sets count its rules');
	is(balances(1), '1000 1000 1000', 'nothing was written');

	lead($node_a, 'node_b', $node_b);
	is(answer($session, ask('node_b', take(1))), 'UPDATE 1', 'the address put right, the same session writes');
	is(balances(1), '1000 990 1000', 'on the right node');
	$session->quit;
}

# Questions of the server itself
{
	my $session = session($node_a);

	lead($node_b, 'node_a', $node_c);
	commit_until($session, 'commit 1', on('node_b', take(2)), on('node_c', give(2)));
	$node_a->stop('immediate');
	eval { $session->quit };
	go();
	$node_a->start;
	ok(settled($node_c), 'a coordinator crashes: one node can ask it');
	ok(wait_until($node_b, q{SELECT waiting, last_error LIKE '%the address of node "node_a" leads to another server: That is node "node_c".%' FROM risk_alert.stat_recovery}, '1|t'),
		'one whose address leads elsewhere does not take the answer from there');
	lead($node_b, 'node_a', $node_a);
	ok(settled(), 'the address put right, it finishes, too');
	is(balances(2), '1000 990 1010', 'as the others have');

	# a branch whose register has to be asked
	$_->safe_psql('postgres', 'SELECT risk_alert.paxos_admit(force => true)') foreach @nodes;
	lead($node_b, 'node_a', $node_c);
	lead($node_b, 'node_c', $node_a);
	$node_b->safe_psql('postgres', "BEGIN; SELECT pg_advisory_xact_lock(7); PREPARE TRANSACTION 'ra:risk_alert:node_a:p:5:1:1:1:1'");
	ok(wait_until($node_b, q{SELECT last_error LIKE '%no majority%the address of node "node_a" leads to another server: That is node "node_c".%' FROM risk_alert.stat_recovery}),
		'votes of the Paxos register are not taken from elsewhere');
	lead($node_b, $_->name, $_) foreach $node_a, $node_c;
	ok(settled(), 'the addresses put right, the register decides');
}

# Another database of a node needs a server of another name
{
	my ($host, $port) = ($node_c->host, $node_c->port);
	my $session = session($node_a);

	$node_c->safe_psql('postgres', 'CREATE DATABASE ledger');
	$node_a->safe_psql('postgres', qq{CREATE SERVER ledger FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '$host', port '$port', dbname 'ledger');
CREATE USER MAPPING FOR CURRENT_USER SERVER ledger});
	is(answer($session, ask('ledger', 'SELECT current_database()')), 'ledger', 'another database of a node may have a server of any name');
	answer($session, q{ALTER SERVER ledger OPTIONS (SET dbname 'postgres')});
	my ($hint) = answer($session, ask('ledger', 'SELECT 1')) =~ /leads to another server\nDETAIL:.*\nHINT:  (.*)/;
	answer($session, $hint);
	is(answer($session, ask('ledger', 'SELECT 1')), 1, "another server for the same one has to say so: $hint");
	answer($session, 'DROP SERVER ledger CASCADE');
	$session->quit;
}

# A server that only has the same name
{
	my $identifier = 'SELECT system_identifier FROM pg_control_system()';
	my $session = session($node_a);
	my ($b, $c) = map { $_->safe_psql('postgres', $identifier) } $node_b, $node_c;

	my $unchecked = q{SELECT level, remediation FROM risk_alert.check_node('node_b') WHERE name = 'system_identifier'};
	is(answer($session, $unchecked), "info|ALTER SERVER node_b OPTIONS (ADD system_identifier '$b')",
		'check_node() says that nothing checks the system identifier');
	answer($session, "ALTER SERVER node_b OPTIONS (ADD system_identifier '$b')");
	is(answer($session, $unchecked), '', 'until the server names it');
	is(answer($session, ask('node_b', 'SELECT 1')), 1, 'a node has the system identifier that its server names');
	$node_c->append_conf('postgresql.conf', "risk_alert.node_name = 'node_b'\n");
	$node_c->restart;
	lead($node_a, 'node_b', $node_c);
	my $error = answer($session, ask('node_b', take(3)));
	like($error, qr/ERROR:  55000: the server that answers as node "node_b" is not the one that is known by this name\nDETAIL:  Its system identifier is $c, and option "system_identifier" has $b\./,
		'another server that has taken its name has not');
	is($node_a->safe_psql('postgres', q{SELECT level, detail FROM risk_alert.check_node('node_b') WHERE name = 'system_identifier'}),
		qq{error|Its system identifier is $c, and option "system_identifier" has $b.}, 'check_node() says the same');
	my ($hint) = $error =~ /^HINT:  (.*)/m;
	answer($session, $hint);
	is(answer($session, ask('node_b', take(3))), 'UPDATE 1', "unless the node has moved there: $hint");

	$node_c->append_conf('postgresql.conf', "risk_alert.cluster_name = 'other'\n");
	$node_c->restart;
	like(answer($session, ask('node_b', take(3))), qr/ERROR:  55000: node "node_b" is of another cluster\nDETAIL:  risk_alert\.cluster_name is "other" there, and "risk_alert" here\./,
		'nor is a node of another cluster taken for it');
	is($node_c->safe_psql('postgres', 'SELECT balance FROM account WHERE id = 3'), 990, 'nothing is written there');
	$session->quit;
}

$_->stop foreach @nodes;
done_testing();
