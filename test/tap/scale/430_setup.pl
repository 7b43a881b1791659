# Mistakes in setting up a cluster-wide stream are refused or reported, and its scope can be changed with approval.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b) = map { new_node($_, conf => "risk_alert.node_name = '$_'") } qw(node_a node_b);
my $publish = q{SELECT risk_alert.publish_cluster('payments')};
my $problems = q{FROM risk_alert.check_setup() WHERE name = 'scope' AND level = 'error'};

sub add_node
{
	my ($node) = @_;

	return sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $node->name, $node->host, $node->port;
}

run($node_a, payments_table('id') . q{SELECT risk_alert.watch('payments', 'created_at', scope => 'cluster');
	SELECT risk_alert.create_rule('payments', 'large', 'amount > 10', points => 60)});
like(errors($node_a, add_node($node_b)), qr/42P01: node "node_b" does not have table public.payments/,
	'a new node needs the table');
run($node_b, payments_table('id') . 'ALTER TABLE payments ALTER amount TYPE int');
run($node_a, add_node($node_b));

like(errors($node_a, $publish), qr/55000: this node has not been added.*HINT: .*add_node\('node_a'/s,
	'a node cannot publish before it has added itself');
like(run($node_a, "SELECT description $problems"), qr/has not been added/, 'and check_setup reports that');
run($node_a, add_node($node_a));
is(run($node_a, "SELECT description $problems"), '', 'until it has');

foreach my $when ('before', 'after')
{
	my $error = errors($node_a, $publish);

	like($error, qr/42804: column "amount".*numeric on node "node_a", and integer on node "node_b"/s,
		"different types are refused $when the first publication");
	my ($hint) = $error =~ /HINT: +(.*)/;
	run($node_b, $hint);
	unlike(errors($node_a, $publish), qr/ERROR/, 'and the hint mends that');
	run($node_b, $hint =~ s/numeric/int/gr) if $when eq 'before';
}

run($_, q{CREATE TYPE kind AS ENUM ('old');
	CREATE TABLE taps (id int PRIMARY KEY, shop text, kind kind, at timestamptz DEFAULT now())}) foreach $node_a, $node_b;
run($node_a, q{ALTER TABLE taps ALTER shop TYPE text COLLATE "C";
	SELECT risk_alert.watch('taps', 'at', scope => 'cluster');
	SELECT risk_alert.create_feature('taps', 'previous', 'shop', 'lag(kind)', '1 hour');
	SELECT risk_alert.create_rule('taps', 'second', 'id = 2', points => 60)});
my $error = errors($node_a, q{SELECT risk_alert.publish_cluster('taps')});
like($error, qr/42804.*text COLLATE "C" on node "node_a"/s, 'different collations are refused');
run($node_b, $error =~ /HINT: +(.*)/);
run($node_a, q{SELECT risk_alert.publish_cluster('taps'); SELECT risk_alert.set_owners('taps', '{node_b}')});

my $migration = q{ALTER TYPE kind ADD VALUE 'new'};
run($node_b, "$migration; INSERT INTO taps VALUES (1, 'a', 'new')");
drain($node_b);
run($node_a, q{INSERT INTO taps VALUES (2, 'a', 'old')});
is(run($node_a, q{SELECT (risk_alert.risk_assess(t)).features ->> '_missing_nodes' FROM taps t}), 'node_b',
	'a node whose values are not valid here yet counts as missing');
run($node_a, $migration);
drain($node_a);
is(run($node_a, q{SELECT event_key FROM risk_alert.alerts WHERE stream = 'taps'}), 2, 'and no alert is lost');
run($_, q{SELECT risk_alert.unwatch('taps')}) foreach $node_a, $node_b;

my ($dump) = run_command([ 'pg_dump', $node_b->connstr('postgres') ]);
run($node_b, 'CREATE DATABASE restored');
$node_b->safe_psql('restored', $dump);
like($node_b->safe_psql('restored', "SELECT description $problems"), qr/names another database/,
	'a copy of a node is reported');
like(($node_b->psql('restored', $publish))[2], qr/ERROR: .*names another database/, 'and cannot publish');
$node_b->safe_psql('restored', $node_b->safe_psql('restored', "SELECT remediation $problems"));
is($node_b->safe_psql('restored', "SELECT description $problems"), '', 'the remediation detaches the copy');

foreach my $case ([ 'date', 1 ], [ 'timestamp(0)', 1 ], [ 'timestamptz', 0 ])
{
	is(run($node_a, qq{BEGIN; CREATE TABLE visits (id int PRIMARY KEY, who int, device text, at $case->[0]);
		SELECT FROM risk_alert.watch('visits', 'at', scope => 'cluster');
		SELECT FROM risk_alert.create_feature('visits', 'new_device', 'who', 'is_new(device)', '30 days');
		SELECT count(*) FROM risk_alert.check_setup() WHERE name = 'equal_times'}), $case->[1],
		"warnings about is_new with an event time of type $case->[0]");
}

run($node_a, q{CREATE ROLE anna LOGIN IN ROLE risk_alert_admin; GRANT ALL ON payments TO anna;
	ALTER SYSTEM SET risk_alert.require_approval = on; SELECT pg_reload_conf()});
wait_until($node_a, 'SHOW risk_alert.require_approval', 'on');

# Proposes a call of alter_stream(), and returns the statement that approves it
sub propose
{
	my ($argument) = @_;

	return sprintf 'SELECT risk_alert.approve_changes(%d)', run($node_a, qq{SET SESSION AUTHORIZATION anna;
		SELECT risk_alert.propose_changes('payments', \$\$SELECT risk_alert.alter_stream('payments', $argument)\$\$)});
}

my $earlier = propose('review_at => 40');
run($node_a, propose(q{distributed_by => 'card_id'}));
is(run($node_a, 'SELECT distributed_by FROM risk_alert.streams'), 'card_id', 'distributed_by can be proposed');
run($node_a, $earlier);
is(run($node_a, 'SELECT review_at, distributed_by FROM risk_alert.streams'), '40|card_id', 'an earlier proposal does not undo that');
run($node_a, propose(q{scope => 'node'}));
is(run($node_a, 'SELECT scope FROM risk_alert.streams'), 'node', 'the scope can be proposed');

done_testing();
