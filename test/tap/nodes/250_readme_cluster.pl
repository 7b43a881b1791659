# The manual's examples for several nodes do what it says.  (readme.pl runs the others.)
#
# Three nodes are set up by the first steps of doc/cluster.md: its lines for postgresql.conf and
# pg_hba.conf and its statements, with other addresses.  Each page then gets a fresh database on
# every node, so that its examples depend only on those first steps and the tutorial's table.  The
# comment in front of an example, "not run here: it needs a cluster, on ...", says where it runs.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Session;
use Test::More;
use ZooKeeper;

plan skip_all => ZooKeeper::missing() if ZooKeeper::missing();

# The examples by page; a page's database has the same name
my %examples;
foreach my $block (grep { ($_->{not_run} // '') =~ /it needs a cluster/ } readme_blocks())
{
	push @{ $examples{ $block->{file} =~ s/^doc\/|\.md$//gr } }, $block;
}
is(join(', ', map { "$_: " . scalar @{ $examples{$_} } } sort keys %examples),
	'cluster: 9, scale: 4, transactions: 3', 'there are examples for several nodes');

# ---- the first steps ----

my @steps = grep { $_->{section} eq 'First steps' } readme_blocks('doc/cluster.md');
my ($settings) = map { $_->{kind} eq 'conf' ? $_->{text} : () } @steps;
my ($access) = map { $_->{text} =~ /^hostssl +app +\S+ +[\d.\/]+( .*)/ ? "hostssl all all 127.0.0.1/32 $1\n" : () } @steps;
my ($certificate) = map { $_->{text} =~ /^(openssl .*\\\n.*)/m ? $1 =~ s/10\.0\.0\.1\b/127.0.0.1/r : () } @steps;
my ($extension) = grep { $_->{text} =~ /^CREATE EXTENSION/m } @steps;
my $servers = shift @{ $examples{cluster} };

my $zookeeper = ZooKeeper->new(PostgreSQL::Test::Utils::tempdir('zookeeper') . '/zk');
$zookeeper->start;
my $password = PostgreSQL::Test::Utils::tempdir('password') . '/zk.pass';
append_to_file($password, "bank:secret\n");
chmod 0600, $password;
$settings =~ s/^risk_alert\.node_name = .*\n//m or die 'doc/cluster.md sets no risk_alert.node_name';
$settings =~ s/'zk1:\d+.*?'/"'" . $zookeeper->hosts . "'"/e or die 'doc/cluster.md names no ZooKeeper servers';
$settings =~ s/'zk\.pass'/'$password'/ or die 'doc/cluster.md names no password file';

my ($node_a, $node_b, $node_c) = my @nodes =
  map { new_node($_, conf => "$settings\nlisten_addresses = '127.0.0.1'\nrisk_alert.node_name = '$_'\n", extension => 0, start => 0) }
  qw(node_a node_b node_c);
system_or_bail('sh', '-c', 'cd ' . $node_a->basedir . " && $certificate");
foreach my $node (@nodes)
{
	my ($name, $host, $port) = ($node->name, '127.0.0.1', $node->port);
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, $access . slurp_file($hba));
	system_or_bail('install', '-m', '600', (map { $node_a->basedir . "/node.$_" } qw(crt key)), $node->data_dir);
	$node->start;
	$servers->{text} =~ s/('$name', ')host=\S+/$1host=$host port=$port/
	  or die "doc/cluster.md has no server $name";
}

my %runs_on = ('every node' => \@nodes, 'node_a' => [$node_a], 'the new node' => [$node_b]);

# Runs a block in a session of its own, waits for its events, and returns its output
sub run_block
{
	my ($node, $database, $block) = @_;
	my $session = session($node, undef, $database);

	$session->{stderr} = '';
	my $out = $session->query($block->{text});
	is(join("\n", grep { /(?:ERROR|FATAL|WARNING):|^psql/ && !/: NOTICE:  / } split /\n/, $session->{stderr}),
		'', "$block->{where}: runs without errors on " . $node->name);
	$session->quit;
	drain($node, $database);
	return $out;
}

# Creates the page's database on all nodes, and runs steps 4 and 5 there
sub create_databases
{
	my ($page) = @_;
	my %step = (%$servers, text => $servers->{text} =~ s/dbname=app/dbname=$page/gr);

	foreach my $node (@nodes)
	{
		$node->safe_psql('postgres', "CREATE DATABASE $page");
		run_block($node, $page, $extension);
	}
	run_block($node_a, $page, \%step);
	$extension->{text} =~ s/^CREATE ROLE .*\n//m;    # roles belong to the whole server
	wait_until($_, q{SELECT string_agg(name, ' ' ORDER BY name) FROM risk_alert.nodes WHERE live},
		'node_a node_b node_c', $page)
	  foreach @nodes;
	return;
}

# Runs the page's next example where its comment says, and returns the output of the first node
sub run_next
{
	my ($page) = @_;
	my $block = shift @{ $examples{$page} };
	my ($where) = $block->{not_run} =~ /, on (.*)/;
	my $nodes = $runs_on{$where} or die "$block->{where}: no such node";

	return (map { run_block($_, $page, $block) } @$nodes)[0];
}

# Creates the tutorial's table on all nodes
sub create_example_table
{
	my ($page) = @_;

	foreach my $node (@nodes)
	{
		run_block($node, $page, $_) foreach example_blocks("doc/$page.md");
	}
	return;
}

# ---- doc/cluster.md ----

create_databases('cluster');
is(run_next('cluster'), '', 'cluster_health: nothing is wrong with the cluster');

create_example_table('cluster');
like(run_next('cluster'), qr/^1\nt\z/m, 'publish_cluster: the first epoch; list_add: a new value');
is(run_next('cluster'), "node_a|1|f\nnode_b|1|f\nnode_c|1|f", 'all nodes have that epoch');
run_next('cluster');
is( $node_b->safe_psql(
		'cluster', q{SELECT a.epoch, r->>'rule' FROM risk_alert.alerts a, jsonb_array_elements(reasons) r}),
	'1|blocked',
	'another node uses the rule and the list, and its alert names the epoch');
is( run_next('cluster'),
	"node_a|1000000000001|100|{}\nnode_b|2000000000001|100|{}\nnode_c|3000000000001|100|{}",
	'cluster_alerts: the alert of each node');
run_next('cluster');
is(run_next('cluster'), 100, 'on_node: the score of a payment with the blocked card');

# node_b becomes a new node by watching its table again
my $rule_set = q{
SELECT epoch, (SELECT string_agg(rule, ' ') FROM risk_alert.rules) FROM risk_alert.streams WHERE stream = 'payments'};
$node_b->safe_psql('cluster',
	q{SELECT risk_alert.unwatch('payments'); SELECT risk_alert.watch('payments', event_time => 'created_at')});
is($node_b->safe_psql('cluster', $rule_set), '|', 'a new node has no epoch and no rules');
is(run_next('cluster'), 1, 'pull_cluster: it fetches what was published');
is($node_b->safe_psql('cluster', $rule_set), '1|blocked', 'and has the epoch and its rules');

# ---- doc/transactions.md ----

create_databases('transactions');
run_next('transactions');
is(run_next('transactions'), "1\n1", 'global_execute: a row on each node');
is(run_next('transactions'), "{1,1}\n{1,1}", 'global_execute_all: a row on each node');
my $changed = q{
SELECT string_agg(id || '=' || balance || CASE WHEN frozen THEN ' frozen' ELSE '' END, ',' ORDER BY id)
  FROM accounts WHERE frozen OR balance <> 1000};
is(join(' ', map { $_->safe_psql('transactions', $changed) } $node_a, $node_b),
	'42=800,43=1000 frozen 7=1200,43=1000 frozen', 'the rows are changed, each with its own parameters');

# ---- doc/scale.md ----

create_databases('scale');
create_example_table('scale');
run_next('scale') foreach 1, 2;
is(run_next('scale'), 'node_c|card_id=7|3 payments in an hour', 'a feature counts the rows of all nodes');
is(join(' ', sort split /\n/, run_next('scale')), 'node_a|t node_b|t node_c|t', 'on_node: drain() on every node');

is(scalar(map { @$_ } values %examples), 0, 'all examples have run');

# ---- what cluster_health knows from the coordination service ----

my $members = q{SELECT node, level, description FROM risk_alert.cluster_health WHERE name = 'member'};
ok( wait_until(
		$node_a, "SELECT level, description, count(*) FROM ($members) m GROUP BY 1, 2 ORDER BY 1, 2",
		"ok|the node is a live member of the cluster|2\nok|the node leads the cluster|1", 'cluster'),
	'cluster_health: all nodes are live, and one leads');
$node_c->stop;
ok( wait_until(
		$node_a, "$members AND level = 'warning'",
		'node_c|warning|the node is no live member of the cluster', 'cluster'),
	'and it names a node that has stopped');

$_->stop foreach $node_a, $node_b;
$zookeeper->stop;
done_testing();
