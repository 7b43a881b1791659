# add_node(), add_node_user() and remove_node() set up a cluster from one node.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes =
  map { new_node($_, conf => "risk_alert.node_name = '$_'\n", extension => 0, start => 0) } qw(node_a node_b node_c);

sub run { return $_[0]->safe_psql('postgres', $_[1]); }
sub errors { return ($_[0]->psql('postgres', "\\set VERBOSITY verbose\n$_[1]"))[2]; }
sub on_all { my ($sql) = @_; return join ' ', map { run($_, $sql) } @nodes; }

# The call that adds a node; $more overrides parts of its connection string
sub add
{
	my ($node, $more) = @_;
	return sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d user=link password=hush-1 %s');},
	  $node->name, $node->host, $node->port, $more // '';
}

# Commits a transaction on two nodes by Paxos, and returns its errors
sub commit_by_paxos
{
	my ($node, $other) = @_;
	return errors($node, sprintf q{SET risk_alert.commit_register = paxos;
		SELECT risk_alert.global_execute_all('{%s,%s}', '{INSERT INTO t VALUES (1)}')}, $node->name, $other->name);
}

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';
	write_file($hba, "local all link,anna scram-sha-256\n" . slurp_file($hba));
	$node->start;
	run($node, q{CREATE ROLE link LOGIN SUPERUSER PASSWORD 'hush-1'; ALTER ROLE link SET log_statement = 'all';
		CREATE ROLE anna LOGIN PASSWORD 'hush-2'; CREATE TABLE t (i int)});
}
run($node_a, 'CREATE EXTENSION risk_alert; GRANT risk_alert_admin TO anna');
my $servers = q{SELECT COALESCE(string_agg(right(srvname, 1), '' ORDER BY srvname), '-') FROM pg_foreign_server};
my $range = q{SELECT risk_alert_internal._alert_ranges() -> 'uses'};

# Mistakes
foreach my $case (
	[ add($node_b, 'password=hush-wrong'), qr/08001: could not connect.*authentication failed/s ],
	[ add($node_b, 'hush-3'), qr/22023: invalid connection string/ ],
	[ add($node_b, 'sslmode= password=hush-3'), qr/invalid value for option "sslmode"/ ],
	[ add($node_b, 'host=db.example hostaddr=127.0.0.1 sslmode=require'), qr/22023: this sslmode is not safe/ ],
	[ add($node_b, 'replication=1'), qr/invalid option "replication"/ ],
	[ add($node_b, 'port=' . $node_c->port), qr/leads to another server.*That is node "node_c"/s ],
	[ add($node_b, 'user=anna password=hush-2'), qr/42501: role "anna" is no superuser/ ],
	[ add($node_b), qr/does not have the extension/ ],
	[ add($node_a, 'dbname=template1'), qr/leads to another database/ ],
	[ q{SELECT risk_alert.add_node('node_b', 'postgresql://link:a@hush@/x?port=x')}, qr/invalid connection string/ ],
	[ q{SELECT risk_alert.add_node('node_b', 'password=hush-1 port=x')}, qr/names no host/ ],
	[ q{SELECT risk_alert.add_node('password=hush-1', 'node_b')}, qr/invalid node name/ ],
	[ q{SELECT risk_alert.add_node_user('anna', 'hush-2')}, qr/this node has not been added/ ],
	[ q{SELECT risk_alert.remove_node('node_b')}, qr/42704: node "node_b" has not been added/ ],
	[   'BEGIN; SET allow_system_table_mods = on; CREATE TABLE pg_catalog.pg_dist_node AS SELECT 1;' . add($node_b),
		qr/managed by Citus.*citus_add_node/s ])
{
	my $error = errors($node_a, $case->[0]);
	like($error, $case->[1], "refused: $case->[1]");
	unlike($error, qr/hush/, '  without showing the password');
}
is(on_all($servers), '- - -', 'refused calls leave nothing behind');

# Adding
run($_, 'CREATE EXTENSION risk_alert') foreach $node_b, $node_c;
is(errors($node_a, 'BEGIN;' . add($node_b) . add($node_a) . 'COMMIT'), '', 'two nodes in a transaction, this one last');
is(commit_by_paxos($node_b, $node_a), '', 'they vote at once');
like(errors($node_a, q{SELECT risk_alert.add_node_user('bob', 'hush-2')}), qr/"bob" does not exist/, 'an unknown role');
run($node_a, q{SELECT risk_alert.add_node_user('anna', 'hush-2')});
like(errors($node_c, add($node_a)), qr/in a cluster already/, 'a node cannot add itself');

run($node_c, 'CREATE FOREIGN DATA WRAPPER other; CREATE SERVER node_b FOREIGN DATA WRAPPER other');
like(errors($node_a, add($node_c)), qr/"node_b" exists and is not a node/, 'a call fails on the last node');
is(on_all($servers), 'ab abc b', '  after changing another');
run($node_c, q{DROP SERVER node_b; GRANT risk_alert_admin TO anna;
	SET ROLE anna; CREATE SERVER node_c FOREIGN DATA WRAPPER risk_alert_node OPTIONS (weight '2')});
is(errors($node_a, add($node_c)), '', 'it can be repeated');
is(on_all($servers), 'abc abc abc', 'all nodes know each other');
is(run($node_c, q{SELECT srvowner <> 'anna'::regrole, 'weight=2' = ANY (srvoptions) FROM pg_foreign_server
	WHERE srvname = 'node_c'}), 't|t', 'an existing server is taken over, and keeps its weight');
is(commit_by_paxos($node_c, $node_a), '', 'the larger set votes');
is(run($_->[0], "SET ROLE anna; SELECT * FROM risk_alert.on_node('$_->[1]', 'SELECT current_user') t (u text)"),
	'anna', "a role that was added earlier reaches $_->[1]")
  foreach [ $node_a, 'node_c' ], [ $node_c, 'node_a' ];
is(errors($node_b, add($node_c, 'connect_timeout=77')), '', 'any node can change a connection string');
is(on_all(q{SELECT count(*) FROM pg_foreign_server WHERE 'connect_timeout=77' = ANY (srvoptions)}), '1 1 1', '  on all');
is(on_all($range), '0 1 2', 'each node has a range of alert ids');

# Removing
my $branch = 'ra:risk_alert:node_x:l:5:1:1:1:1';
run($node_b, "BEGIN; INSERT INTO t VALUES (2); PREPARE TRANSACTION '$branch'");
like(errors($node_a, q{SELECT risk_alert.remove_node('node_c')}), qr/55006: .* in doubt on node "node_b"/,
	'the nodes do not change while a transaction is in doubt');
is(errors($node_a, add($node_c)), '', '  but an address can');
run($node_b, "ROLLBACK PREPARED '$branch'");
is(errors($node_c, q{SELECT risk_alert.remove_node('node_c')}), '', 'a node removes itself');
is(on_all($servers), 'ab ab -', '  everywhere');
is(commit_by_paxos($node_a, $node_b), '', 'the smaller set votes');
run($node_c, 'DROP EXTENSION risk_alert CASCADE; CREATE EXTENSION risk_alert');
run($node_a, add($node_c));
is(on_all($range), '0 1 3', 'the range of a removed node is not used again');

$_->stop foreach $node_b, $node_c;
my ($hint) = errors($node_a, q{SELECT risk_alert.remove_node('node_c')}) =~ /ERROR: .*"node_b" does not.*HINT: (\N*)/s;
unlike(errors($node_a, $hint), qr/ERROR/, 'with two nodes down, the hint removes one');
like(errors($node_a, q{SELECT risk_alert.remove_node('node_c')}), qr/WARNING.*keeps its/, 'the other needs no force');
is(run($node_a, "$servers; SELECT risk_alert_internal._node_state() ->> 'vote'"), "a\nhas", 'one voting node is left');
$node_a->stop;

unlike(slurp_file($_->logfile), qr/hush/, 'no password in the log of ' . $_->name) foreach @nodes;
done_testing();
