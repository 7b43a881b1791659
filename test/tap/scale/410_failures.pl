# Nodes of a cluster-wide stream crash, hang and lose their processes.  Each row is scored once, and its features
# are either exact or marked.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Spread;
use StopPoint;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes =
  new_cluster([qw(node_a node_b node_c)], conf => "risk_alert.node_timeout = '100s'");
my @all = (\@nodes, \@nodes);
my $next = 1;

# Inserts 12 payments on each of these nodes, and returns the condition that selects them
sub pay
{
	my @where = @_;
	my $first = $next;

	foreach my $node (@where)
	{
		run($node, insert_payments($next, $next + 11));
		$next += 12;
	}
	return "n >= $first AND n < $next";
}

sub set_timeout
{
	my ($node, $timeout) = @_;

	run($node, "ALTER SYSTEM SET risk_alert.node_timeout = '$timeout'; SELECT pg_reload_conf()");
	wait_until($node, 'SHOW risk_alert.node_timeout', $timeout);
	return;
}

# Waits until a process that meets the condition exists, and returns its pid
sub process
{
	my ($node, $condition) = @_;

	return wait_for { run($node, "SELECT min(pid) FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND $condition") }
	$condition;
}
my $exchange = q{backend_type = 'risk_alert exchange'};
my $serving = q{state = 'active' AND query ~ '_serve'};

# Kills a process, which makes its server go through crash recovery
sub crash
{
	my ($node, $pid) = @_;
	my $offset = -s $node->logfile;

	kill 'KILL', $pid;
	$node->wait_for_log(qr/all server processes terminated/, $offset);
	wait_for_restart($node);
	await_nodes(\@nodes);
	return;
}

run($_, payments_table('id')) foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('payments', 'created_at', suppress => '0', scope => 'cluster')});
define_features($node_a);
run($node_a, q{SELECT risk_alert.set_owners('payments', '{node_b}');
	CREATE TABLE logins (id int PRIMARY KEY, at timestamptz DEFAULT now()); SELECT risk_alert.watch('logins', 'at');
	SELECT risk_alert.create_rule('logins', 'each', 'true', points => 60)});
features_match('before any failure', @all, pay(@nodes, @nodes));

# A message that adds rows arrives late, after the one that removes them.  It is taken from the owner's log.
run($node_b, q{ALTER SYSTEM SET log_statement = 'all'; SELECT pg_reload_conf()});
wait_until($node_b, 'SHOW log_statement', 'all');
my $log_offset = -s $node_b->logfile;
my $deleted = pay($node_a);
drain($node_a);
my ($message) = slurp_file($node_b->logfile, $log_offset) =~ /parameters: \$1 = ('\{"c",.*"\+\.0".*?\}')(?:, \$2|$)/mi
  or die 'the owner has logged no changes';
run($node_b, 'ALTER SYSTEM RESET log_statement; SELECT pg_reload_conf()');
run($node_a, "DELETE FROM payments WHERE $deleted");
features_match('deleted rows leave the windows', @all, pay($node_a));
cmp_ok(run($node_b, q{SELECT sum(entities) FROM risk_alert.stat_features WHERE entity = 'merchant (owned)'}),
	'>', 0, '  which the owner keeps');
run($node_a, "SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE $exchange");
features_match('the exchange process is ended', @all, pay($node_a));
like(run($node_b, "SELECT risk_alert_internal._serve($message)"), qr/^\{"t",/,
	'the owner rejects a message with an outdated ticket');
features_match('  and its rows do not return', @all, pay($node_a));

# node_a is the origin, and node_b the owner.  A stopped process holds the exchange at a step; then a node crashes.
my %steps = (
	'before sending' => [ $node_a, $exchange, $node_a, q{backend_type = 'risk_alert worker' AND state = 'active'} ],
	'while sending' =>
	  [ $node_b, q{application_name = 'risk_alert node_a'}, $node_a, "$exchange AND xact_start IS NOT NULL" ],
	'at the barrier' => [ $node_b, $exchange, $node_b, $serving ],
	'while the owner loads' => [ $node_c, q{query ~ '_read_rows'}, $node_b, $serving ]);
foreach my $step (sort keys %steps)
{
	foreach my $victim ($node_a, $node_b)
	{
		my ($held_node, $held, $waiting_node, $waiting) = @{ $steps{$step} };
		my $first = $next;

		# after a crash, it takes a round to get the nodes in sync
		foreach (1 .. 2) { pay($node_a); drain($node_a); }
		run($node_a, q{SELECT risk_alert.alter_stream('payments')}) if $step =~ /loads/;
		drain($node_a);
		process($held_node, $held);
		my @stopped = split /\n/,
		  run($held_node, "SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid() AND $held");
		my $killed = process($victim, $exchange);

		kill 'STOP', @stopped;
		pay($node_a);
		process($waiting_node, $waiting);
		kill 'KILL', @stopped if $held_node == $victim && $held ne $exchange && ($killed = pop @stopped);
		crash($victim, $killed);
		kill 'CONT', @stopped if $held_node != $victim;
		pay($node_c, $node_b);
		features_match(($victim == $node_a ? 'the origin' : 'the owner') . " crashes $step", @all, "n >= $first");
	}
}

my $worker = stop_worker($node_c);
my $waiting = pay($node_c);
features_match('rows count although their own worker is stopped', \@nodes, [$node_a], pay($node_a));
kill 'CONT', $worker;
features_match('and are scored later', @all, $waiting);

run($node_c, q{SELECT pg_terminate_backend(pid, 60000) FROM pg_stat_activity WHERE backend_type = 'risk_alert relay'});
features_match('the relay is ended', @all, pay($node_c, $node_a));

foreach my $point (qw(relay_sending relay_answered))
{
	my $stop = StopPoint->new($node_c, $point);
	my $paid = pay($node_c);

	run($node_c, 'SELECT pg_terminate_backend(' . $stop->await . ', 60000)');
	$stop->release;
	features_match("the relay is ended with a call under way: $point", @all, $paid);
}

my $locker = session($node_c);
answer($locker, 'BEGIN; LOCK payments');
$waiting = pay($node_a);
run($node_a, 'INSERT INTO logins VALUES (1)');
ok(wait_until($node_a, q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 'logins'}, 1),
	'a table that is locked on another node delays no other stream');
answer($locker, 'COMMIT');
$locker->quit;
features_match('and its own stream waits for it', @all, $waiting);

# A node stays away for longer than the timeout.  The others count as missing too if they pause for a fifth of it.
run($node_a, q{ALTER TABLE payments ADD skipped text});
run($_, 'CREATE TABLE visits (id int PRIMARY KEY, shop int, at timestamptz DEFAULT now()); CREATE INDEX ON visits (shop, at)')
  foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('visits', 'at', scope => 'cluster');
	SELECT risk_alert.create_feature('visits', 'n', 'shop', 'count(*)', '1 day'); SELECT risk_alert.create_rule('visits', 'again', 'n > 1');
	SELECT risk_alert.publish_cluster('visits'); SELECT risk_alert.set_owners('visits', '{node_b}')});
run($node_b, 'INSERT INTO visits VALUES (1, 1); SELECT risk_alert.drain()');
set_timeout($node_a, '10s');
$node_b->stop('immediate');
run($node_a, 'INSERT INTO visits VALUES (2, 1)');
my $marked = pay($node_a);
drain($node_a);
like(run($node_a, q{SELECT (risk_alert.risk_assess(p)).features ->> '_missing_nodes' FROM payments p LIMIT 1}),
	qr/node_b/, 'risk_assess marks its features');
like(errors($node_a, q{SELECT risk_alert.backtest('payments')}), qr/08001.*node_b/, 'a backtest fails');
my $busy = q{SELECT FROM risk_alert.create_rule('payments', 'busy', 'merchant_count > 100000', points => 70);};
my $screened = sub {
	my ($on_failure) = @_;
	return qq{BEGIN; $busy SELECT FROM risk_alert.add_screen('payments', on_deny => 'error', on_failure => '$on_failure',
		skipped_column => 'skipped'); } . insert_payments($next, $next) =~ s/;$/ RETURNING skipped;/r;
};
is(run($node_a, $screened->('open')), '(nodes)', 'on_failure open stores the row, and marks it');
like(errors($node_a, $screened->('closed')), qr/is refused.*No answer came from node_b/s, 'closed refuses it');
like(run($node_a, qq{BEGIN; SELECT FROM risk_alert.create_rule('payments', 'busy', 'merchant_count > 0', points => 70);
	SELECT (risk_alert.risk_assess(p)).reasons -> 0 ->> 'text' FROM payments p LIMIT 1}),
	qr/\(without the rows of node_b/, 'reasons say what is missing');
like(run($node_a, q{SELECT cause FROM risk_alert.protection WHERE stream = 'payments'}),
	qr/a node does not answer \(node_b\): These features may lack its rows: .*merchant_sum/, 'protection says so');
$node_b->start;
await_nodes(\@nodes);
like(differences(@all, $marked), qr/\A(without node_b.*\n?)+\z/, 'the alerts of that time name the missing node');

ok(wait_until($node_a, q{SELECT count(*) FROM risk_alert.alert_events WHERE stream = 'visits'}, 1),
	'a rule that has lacked its rows fires once the node is back');

# The owner hangs, keeps its windows, and misses changes
drain($_) foreach @nodes;
pay(@nodes);
drain($_) foreach @nodes;
my $payer = session($node_a);
answer($payer, q{SELECT risk_alert.risk_score(p) FROM payments p LIMIT 1});
my @frozen = ($node_b->{_pid}, split /\n/, run($node_b, 'SELECT pid FROM pg_stat_activity WHERE pid <> pg_backend_pid()'));
kill 'STOP', @frozen;
$marked = pay($node_a);
run($node_a, 'INSERT INTO logins VALUES (2)');
drain($node_a);
is(run($node_a, q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 'logins'}), 2, 'other streams go on');
run($node_a, "DELETE FROM payments WHERE $marked AND n % 2 = 0");
drain($node_a);
await_nodes([$node_a], 'node_b');
set_timeout($node_a, '100s');
my $payment = insert_payments($next, $next) =~ s/;$/ RETURNING skipped;/r;
like(answer($payer, qq{BEGIN; SET LOCAL client_min_messages = error; $busy
	SELECT FROM risk_alert.add_screen('payments', on_deny => 'error', on_failure => 'open', skipped_column => 'skipped', timeout => '2s');
	SAVEPOINT s; } . "$payment ROLLBACK TO s;" x 3 . 'ROLLBACK'), qr/^\(nodes\)\n\(nodes\)\n\(nodes\)/m,
	'screens skip the node');
$payer->quit;
kill 'CONT', @frozen;
await_nodes(\@nodes);
like(differences(@all, $marked), qr/\A(without node_b.*\n?)+\z/, 'alerts name a node that hangs');
features_match('features are exact when it is back', @all, pay(reverse @nodes));
is(total(\@nodes, q{SELECT sum(errors) FROM risk_alert.stat_rules}), 0, 'no rule has failed');

done_testing();
