# The small bank of bench/bank on three nodes.  No payment may be unscored.
#
# A card's payments and logins are on one node.  Merchants, addresses, devices and customers are shared entities.  The
# disturbances are those of bench/bank except the restart, since on_failure => 'closed' refuses payments that need a
# missing node.  The screen has a timeout, so this file needs the machine for itself.
#
# BANK_RATE (20) is the number of payments a second.  It is a tenth of bench/bank's, since one machine runs all nodes.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use List::Util 'sum';
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Spread qw(run);
use Test::More;

my ($cards, $rate) = (20_000, $ENV{BANK_RATE} // 20);
my $per_phase = 10 * $rate;
my $dir = PostgreSQL::Test::Utils::tempdir;
my $pg_config = $ENV{PG_CONFIG} // 'pg_config';
my ($include, $lib) = split /\n/, (run_command([ $pg_config, '--includedir', '--libdir' ]))[0];

system_or_bail('cc', '-std=gnu2x', '-O2', "-I$include", '-o', "$dir/bank_client", 'bench/bank_client.c', "-L$lib",
	qw(-lpq -lpthread -lm));

sub run_quietly { my ($node, $sql) = @_; return run($node, "SET client_min_messages = error; $sql"); }

# Every node has the same referenced tables, and the history of its own clients
my ($first) = my @nodes = map {
	new_node($_, extension => 0, conf => "risk_alert.node_name = '$_'\nshared_buffers = '128MB'\nmax_connections = 100")
} qw(node_a node_b node_c);
foreach my $i (0 .. $#nodes)
{
	run($nodes[$i], "\\set cards $cards\nBEGIN;\n" . slurp_file('bench/bank_tables.sql') . qq{
DELETE FROM payments WHERE card % 8 % 3 <> $i;
DELETE FROM logins WHERE customer / 5 % 8 % 3 <> $i;
DELETE FROM refunds WHERE id % 3 <> $i;
COMMIT;
VACUUM FULL payments, logins;
VACUUM (FREEZE, ANALYZE);});
}
run($first, slurp_file('bench/bank_rules.sql'));
run($_, 'CREATE EXTENSION risk_alert') foreach @nodes[ 1, 2 ];
run($first, sprintf(q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port)) foreach @nodes;

my $publish = q{SELECT risk_alert.publish_cluster('payments');};
run_quietly($first, qq{
SELECT risk_alert.alter_stream('logins', scope => 'cluster', distributed_by => 'customer');
SELECT risk_alert.alter_stream('refunds', scope => 'cluster');
SELECT risk_alert.alter_stream('payments', scope => 'cluster', distributed_by => 'card');
CALL screen_payments();
SELECT risk_alert.publish_cluster('logins');
SELECT risk_alert.publish_cluster('refunds');
$publish});
foreach my $node (@nodes)
{
	my $advice = run($node, q{SELECT remediation FROM risk_alert.check_setup() WHERE name = 'tuning'});

	note($advice) if $node == $first;
	run_quietly($node, $advice);
	$node->restart;
}
drain($_) foreach @nodes;

# ---- the load

my $first_id = 30 * $cards + 1;
my $clients;

END { $clients->kill_kill if $clients; }

# Polling over new connections would take about as much CPU as the payments
my @observers = map { session($_) } @nodes;
$_->set_query_timer_restart foreach @observers;

sub paid { return sum map { answer($_, "SELECT count(*) FROM payments WHERE id >= $first_id") } @observers; }

# Runs a disturbance, and lets the clients go on for some payments
sub phase
{
	my ($name, $disturb) = @_;

	run($first, "INSERT INTO bank.phase VALUES (\$\$$name\$\$)");
	$disturb->();
	my $goal = paid() + $per_phase;
	wait_for { paid() >= $goal } "$per_phase payments after $name";
	return;
}

run($first, slurp_file('bench/bank_check.sql'));
phase('the first payments', sub {
	$clients = IPC::Run::start(
		[ "$dir/bank_client", join(';', map { $_->connstr('postgres') } @nodes), $cards, $first_id, 'load', $rate ],
		'<', \undef, '>', "$dir/log");
});
phase('steady state', sub { });
phase('ANALYZE', sub { run($_, 'ANALYZE') foreach @nodes; });
phase('a new rule', sub {
	run_quietly($first, qq{
SELECT risk_alert.create_feature('payments', 'largest_7d', 'card', 'max(amount)', '7 days');
SELECT risk_alert.create_rule('payments', 'new_high', 'amount >= largest_7d AND amount > 150', points => 5,
	decision => 'review');
$publish});
});
phase("a day's rates", sub {
	my $since = run($first, q{SELECT now() + interval '2 seconds'});

	run($_, "INSERT INTO rates SELECT n, '$since', 0.52 + 0.1 * n FROM generate_series(0, 9) n") foreach @nodes;
});
phase('a new shadow pack', sub {
	run_quietly($first,
		"SELECT risk_alert.install_pack('payments', 'card_payments', prefix => 'trial_', backtest => '0'); $publish");
});
phase('pg_dump', sub { system_or_bail('pg_dump', '-f', '/dev/null', $first->connstr('postgres')); });
$clients->signal('TERM');
ok($clients->finish, 'the clients have met no unexpected error');
undef $clients;
$_->quit foreach @observers;
drain($_) foreach @nodes;

# ---- the results

run($first, "COPY bank.log FROM STDIN;\n" . slurp_file("$dir/log") . "\\.\n");
foreach my $line (split /\n/, run($first, q{
SELECT phase, count(*), count(*) FILTER (WHERE result = 'refused'), count(*) FILTER (WHERE unscored),
	   round(percentile_disc(0.5) WITHIN GROUP (ORDER BY ms), 1), round(max(ms), 1)
  FROM bank.attempts GROUP BY phase, began ORDER BY began}))
{
	my ($phase, $payments, $refused, $unscored, $median, $most) = split /\|/, $line;

	is($unscored, 0, "$phase: none of $payments payments is unscored");
	note("$refused are refused by rules; the median is $median ms, and the maximum $most ms");
}
cmp_ok(run($first, q{SELECT count(*) FROM bank.log WHERE result = 'refused'}), '>', 0, 'rules have refused payments');
foreach my $node (@nodes)
{
	is(run($node, q{SELECT failed, last_error FROM risk_alert.stat_screen WHERE stream = 'payments'}), '0|',
		$node->name . ' has evaluated every rule for every payment');
}
cmp_ok(run($_, q{SELECT sum(entities) FROM risk_alert.stat_features WHERE entity ~ '^merchant.*owned'}) || 0, '>', 0,
	$_->name . ' owns windows of merchants') foreach @nodes;

done_testing(15);
