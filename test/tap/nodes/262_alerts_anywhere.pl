# Alert ids are unique in a cluster, and analysts work on any alert from any node.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)]);
my ($id_a, $id_b, $id_c) = map { "${_}000000000001" } 1 .. 3;
my $number = 'SET ROLE operator; SELECT risk_alert_internal._number_nodes()';
my $range = q{SELECT risk_alert_internal._alert_ranges() -> 'uses'};
my $payment = 0;

sub run { return $_[0]->safe_psql('postgres', "SET search_path = public, risk_alert; $_[1]"); }
sub on_all { my ($sql) = @_; return join ' ', map { run($_, $sql) } @nodes; }

# The output and errors of an analyst on node_a
sub anna
{
	my (undef, $out, $err) = $node_a->psql('postgres', "SET ROLE anna; SET search_path = risk_alert; $_[0]");
	return $out . $err;
}

# Raises an alert with a score of 60, or of 90 for an amount above 3000
sub pay
{
	my ($node, $amount) = @_;
	$payment++;
	run($node, "INSERT INTO payments VALUES ($payment, $payment, $amount, now())");
	drain($node);
	return;
}

foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';
	write_file($hba, "local all anna scram-sha-256\n" . slurp_file($hba));
	$node->reload;
	create_payments($node);
	run($node, q{CREATE ROLE anna LOGIN PASSWORD 'hers' IN ROLE risk_alert_analyst; GRANT SELECT ON payments TO anna;
		SELECT alter_rule('payments', 'large', condition => 'amount > 1000 AND card_n > 0');
		SELECT create_rule('payments', 'huge', 'amount > 3000', points => 30, severity => 'critical')});
	pay($node, 5000);
}

# Ranges in a cluster that was defined by hand
$node_b->stop;
run($node_a, $number);
$node_b->start;
is(on_all($range), '0 -1 2', 'an administrator numbers the nodes that are up');
run($node_c, $number);
pay($node_b, 2000);
pay($node_a, 2000);
run($_, $number) foreach @nodes;
pay($node_c, 5000);
is(run($node_a, 'SELECT array_agg(alert_id ORDER BY alert_id) FROM cluster_alerts'),
	"{1,1,1,$id_a,$id_b,$id_c}", 'old ids stay, and new ones are unique');
ok(wait_until($node_b, 'SELECT array_agg(alert_id) FROM risk_alert.alerts_since(NULL)', "{1,$id_b}"),
	'alerts_since follows the jump');
anna(q{SELECT resolve(1, 'inconclusive')});
is(on_all('SELECT status FROM alerts WHERE alert_id = 1'), 'resolved open open', 'an old id means the local alert');
is(run($node_a, "SELECT alert_id FROM next_alert(); SELECT unassign($id_a)"), "$id_a\n", 'next_alert stays local');
is(run($node_a, "SELECT alert_id FROM next_alert(cluster => true); SELECT unassign($id_c)"), "$id_c\n", '  by default');

# Privileges
like(anna("SELECT acknowledge($id_b)"), qr/permission denied for node/, 'an analyst needs access to the node');
run($node_a, q{GRANT USAGE ON FOREIGN SERVER node_b TO anna;
	CREATE USER MAPPING FOR anna SERVER node_b OPTIONS (user 'remote', password 't0p-secret')});
like(anna("SELECT acknowledge($id_b)"), qr/cannot work on .* as role "anna"/, 'no other role is recorded in her place');
run($node_a, sprintf q{SELECT add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port) foreach @nodes;
run($node_a, q{SELECT add_node_user('anna', 'hers')});
run($node_b, 'REVOKE risk_alert_analyst FROM anna; GRANT risk_alert_admin TO anna');
like(anna("SELECT acknowledge($id_b)"), qr/permission denied for function ack/, 'she must be an analyst there');
run($node_b, 'GRANT risk_alert_analyst TO anna; REVOKE risk_alert_admin FROM anna');
like(anna("BEGIN READ ONLY; SELECT acknowledge($id_b)"), qr/read-only transaction/, 'READ ONLY is respected');

# Every function
unlike(anna(qq{SET datestyle = 'SQL, DMY'; SET intervalstyle = sql_standard;
	SELECT acknowledge($id_b), assign($id_b, 'anna'), unassign($id_b), add_note($id_b, 'it''s "odd" \\'),
		snooze($id_b, '2099-02-01Z', 'travel'), resolve($id_b, 'false_positive', snooze => '2 days'), reopen($id_b)}),
	qr/ERROR/, 'the functions take the id of another node');
is( run($node_b, "SELECT changed_by, string_agg(action, ' ' ORDER BY change_id), min(note) FILTER (WHERE action = 'noted')
		FROM alert_change WHERE alert_id = $id_b GROUP BY 1"),
	q{anna|acknowledged assigned unassigned noted snoozed resolved snoozed reopened|it's "odd" \\}, 'she is recorded');
is(run($node_b, 'SELECT max(until)::date FROM snoozes'), '2099-02-01', 'her date style does not matter');
like(anna("SELECT acknowledge($_)"), qr/alert $_ does not exist/, "an unknown id: $_")
  foreach $id_a + 9, $id_b + 9, "9$id_a";

# One queue
is(anna('SELECT alert_id, assignee FROM next_alert();' x 4), "$id_c|anna\n$id_b|anna\n$id_a|anna",
	'next_alert: the worst, then the oldest, and no old id of another node');
like(anna("SELECT resolve_alerts('{1,$id_a,$id_b,$id_c}', 'true_positive')"),
	qr/\A3(\D.*NOTICE: +the snooze of alert $id_b has ended){2}\z/, 'resolve_alerts on three nodes');
anna("SELECT reopen($_)") foreach $id_a, $id_b, $id_c;
run($node_b, "SELECT set_deadline(severity, '1 hour') FROM alerts WHERE alert_id = $id_b;
	UPDATE alert SET raised_at = raised_at - interval '1 day'");
is(anna(q{SELECT alert_id FROM next_alert('payments')}), $id_b, 'an overdue alert comes first');

# A range that only its node knows, and one that two nodes use
run($node_b, 'SELECT risk_alert_internal._use_alert_range(n) FROM unnest(ARRAY[7, 3]) n');
pay($node_b, 2000);
is(anna(q{SELECT resolve(8000000000001, 'inconclusive')}), '', 'the owner of an unknown range is found');
run($node_c, "SELECT risk_alert_internal._use_alert_range(7); $number");
is(on_all($range), '0 8 9', 'nodes that share a range get new ones');

$node_c->stop;
like(anna('SELECT alert_id FROM next_alert()'), qr/^$id_a.*WARNING.*"node_c" are missing/s, 'a node is down');
like(anna("SELECT acknowledge($id_c)"), qr/could not connect to node "node_c"/, '  and its alerts must wait');

# Dump and restore
run($node_a, q{SELECT remove_node('node_c'); CREATE DATABASE restored});
my $dump = $node_b->basedir . '/dump';
my $state = "$range; SELECT * FROM risk_alert.alert_range ORDER BY 1, 2; SELECT risk_alert_internal._added_nodes()";
command_ok([ 'pg_dump', '-Fc', '-f', $dump, $node_a->connstr('postgres') ], 'dump');
command_ok([ 'pg_restore', '-d', $node_a->connstr('restored'), $dump ], 'restore');
is($node_a->safe_psql('restored', $state), run($node_a, $state), 'ranges and nodes are restored');

$_->stop foreach $node_a, $node_b;
done_testing();
