# A case has alerts of all nodes, is worked on from any node, and holds its alerts where they are.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($east, $north, $west) = my @nodes =
  map { new_node($_, conf => "risk_alert.node_name = '$_'\nsearch_path = 'public, risk_alert'") } qw(east north west);
my $payment = 0;

sub run { return $_[0]->safe_psql('postgres', $_[1]); }
sub on_all { my ($sql) = @_; return join ' ', map { run($_, $sql) } @nodes; }

# The output and messages of a role's query on a node
sub as
{
	my ($role, $node, $query) = @_;
	my (undef, $out, $err) = $node->psql('postgres', "SET ROLE $role; SELECT $query");
	return ($out . $err) =~ tr/\n/ /r;
}

# Returns the id of the payment's alert
sub pay
{
	my ($node, $card) = @_;
	$payment++;
	run($node, "INSERT INTO payments VALUES ($payment, $card, 2000, now())");
	drain($node);
	return run($node, 'SELECT max(alert_id) FROM alerts');
}

sub members { return as('ann', $_[0], "jsonb_path_query(case_details($_[1]), '\$.alerts.alert_id') #>> '{}'"); }

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann,ada scram-sha-256\n" . slurp_file($hba));
	$node->reload;
	create_payments($node);
	run($node, q{CREATE ROLE ann LOGIN PASSWORD 'hers' IN ROLE risk_alert_analyst;
		CREATE ROLE ada LOGIN PASSWORD 'hers' IN ROLE risk_alert_admin; CREATE ROLE bob LOGIN IN ROLE risk_alert_analyst;
		GRANT SELECT ON payments TO ann, ada; SELECT alter_stream('payments', entity => 'card_id')});
	pay($node, 1);
}
as('ann', $east, q{open_case('{1}')});
run($east, sprintf(q{SELECT add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port)) foreach @nodes;
run($east, "SELECT add_node_user('$_', 'hers')") foreach qw(ann ada);

my @alerts = pay($west, 7);
my $case = as('ann', $east, "open_case('{@alerts}')");
is(on_all("SELECT count(*) FROM cases WHERE case_id = $case"), '0 0 1', 'a case is stored with its first alert');
my $shown = as('ann', $east, "case_details($case) ->> 'fingerprint'");
push @alerts, pay($north, 7), pay($east, 8);
is(as('ann', $north, "add_to_case($case, '{$alerts[2]}'), add_case_note($case, 'from north')"), '|', 'a third node adds to it');
is(members($_, $case), "@alerts", 'its alerts on all nodes are seen from ' . $_->name) foreach @nodes;
is(as('ann', $east, "case_id FROM alert_cases($alerts[1])"), $case, 'an alert leads to its case');
is(as('ann', $north, q{case_id FROM case_list('mine')}), $case, 'it is listed, but not a case from before the cluster');
is(members($east, 1), 1, 'that one has only the alerts of its node');
like(as('ann', $east, $_), qr/older than the cluster/, 'ambiguous ids are refused')
  foreach "add_to_case($case, '{1}')", "add_to_case(1, '{$alerts[0]}')";

as('ann', $east, "alter_case($case, assignee => 'bob')");
like(as('ann', $east, "resolve($alerts[1], 'inconclusive', take_over => false)"), qr/ERROR.*is in case $case/,
	"a colleague's case protects its alerts on other nodes");
as('ann', $east, "alter_case($case, assignee => 'ann')");

my $close = "close_case($case, 'reported'";
like(as('ann', $east, "$close, if_fingerprint => '$shown')"), qr/has changed/, 'growth on another node refuses closing');
as('ann', $west, "assign($alerts[0], 'bob')");
like(as('ann', $east, "$close)"), qr/assigned to "bob"/, "so does a colleague's alert on the last node");
$north->stop;
like(members($east, $case), qr/^$alerts[0] $alerts[2]\D.*alerts of node "north" are missing/, 'reading warns of a node that is down');
like(as('ann', $east, $_), qr/ERROR: +cannot read the alerts of node "north"/, 'closing and exporting need all nodes')
  foreach "$close, take_over => true)", "case_evidence($case)";
$north->start;
is(on_all('SELECT count(outcome) FROM alerts'), '0 0 0', 'none of these has resolved anything');

is(as('ann', $east, "$close, take_over => true)"), '', 'it is closed');
is(on_all('SELECT held_by, resolved_by FROM legal_holds JOIN alerts USING (alert_id)'), 'ann|ann ann|ann ann|ann',
	"each node resolves and holds its alert in the analyst's name");
like(as('ada', $north, "case_evidence($case)"), qr/from north(.*?<h2>Alert.*?payment_id){3}/, 'the evidence has all rows');
is(as('ada', $east, q{node FROM audit_log('alert', 'ann') WHERE action = 'resolved'}), 'west north east',
	'the audit log covers all nodes');

$west->stop;
like(as('ada', $north, q{forget('payments', 'card_id', '7')}), qr/kept: case $case /, 'the hold works without the home');
like(as('ada', $east, "lift_hold($case, 'over')"), qr/cannot read the legal holds/, 'lifting needs all nodes');
$west->backup_fs_cold('copy');
$west->start;
my $purge = q{DELETE FROM alert WHERE status = 'resolved'; SELECT count(entity) FROM alerts WHERE status = 'resolved'};
is(on_all($purge), '1 1 1', 'purges keep the alerts');

my $south = PostgreSQL::Test::Cluster->new('south');
$south->init_from_backup($west, 'copy');
$south->append_conf('postgresql.conf', "risk_alert.node_name = 'south'");
$south->start;
run($south, 'TRUNCATE payments');
run($east, sprintf(q{SELECT add_node('south', 'host=%s port=%d')}, $south->host, $south->port));
is(run($south, 'SELECT case_id FROM cases UNION ALL SELECT alert_id FROM alerts'), '', 'a copy of a node drops held copies too');

is(as('ada', $east, "lift_hold($case, 'over')"), '', 'an administrator lifts the hold');
is(on_all($purge), '0 0 0', '  on all nodes');

done_testing();
