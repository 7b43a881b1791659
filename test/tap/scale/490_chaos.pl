# Limits on shared entities hold while nodes are killed, frozen, added and removed.
#
# Clients on every node try several times as many payments as the limits allow.  So most windows are full, and a
# payment that misses another one shows as a window above its limit.  Cards have a count limit and are replaced by new
# ones all the time.  Merchants have a sum limit over a few seconds.
#
# After each fault, plain SQL checks the rows of all members.  A removed node's rows no longer count, so they are
# checked for the last time just before the removal.
#
# RISK_ALERT_SEED repeats the order of the faults and the nodes that they hit, though not their timing.
# RISK_ALERT_ROUNDS (2) says how often each fault happens.

use strict;
use warnings FATAL => 'all';

use GlobalKill qw(kill_node);
use IPC::Run;
use List::Util qw(shuffle);
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread qw(run total);
use Test::More;

my $rounds = $ENV{RISK_ALERT_ROUNDS} // 2;
my ($most_payments, $most_amount, $merchant_window) = (5, 500, '5 seconds');
my $dir = PostgreSQL::Test::Utils::tempdir;
my (@members, %clients, @frozen, %filled);

my @spare = map {
	new_node("node_$_", start => 0, conf => qq{
risk_alert.node_name = 'node_$_'
risk_alert.node_timeout = '3s'
max_connections = 60
max_prepared_transactions = 30
max_worker_processes = 16})
} 1 .. 3 + $rounds;
seed();

END { kill 'CONT', @frozen; }

sub any { my @choices = @_; return $choices[ rand @choices ]; }

# ---- the clients

# Each card is in use for ten seconds.  Two thirds of the payments have only one entity, so that one limit does not hide
# a failure of the other.
my $pay = q{
\set kind random(1, 3)
\set card random(0, 39)
\set merchant random(1, 10)
\set amount random(1, 100)
\set early random(0, 1)
INSERT INTO payments (card, merchant, amount, at)
VALUES (CASE WHEN :kind <> 1 THEN 4 * extract(epoch FROM now())::bigint + :card END,
	CASE WHEN :kind <> 2 THEN :merchant END, :amount, CASE :early WHEN 1 THEN now() ELSE clock_timestamp() END);
};
my $hold = "\n\\set ms random(0, 150)\n\\sleep :ms ms\n";
my $prepare = "\\set gid random(1, 1000000000000)\nBEGIN; $pay PREPARE TRANSACTION 'pay:gid'; $hold";

# name => [ weight, script of pgbench ]
my %scripts = (
	single => [ 10, $pay ],
	held => [ 2, "BEGIN; $pay $hold COMMIT;" ],
	outlasting_faults => [ 1, "BEGIN; $pay $pay $pay \n\\sleep 1500 ms\nCOMMIT;" ],
	overtaken => [ 2, "BEGIN; $hold $pay $pay COMMIT;" ],
	rolled_back => [ 2, "BEGIN; $pay $hold ROLLBACK;" ],
	savepoints => [ 2, "BEGIN;\nSAVEPOINT a; $pay RELEASE a;\nSAVEPOINT b; $pay ROLLBACK TO b; $pay $hold COMMIT;" ],
	prepared => [ 2, "$prepare COMMIT PREPARED 'pay:gid';" ],
	prepared_in_vain => [ 1, "$prepare ROLLBACK PREPARED 'pay:gid';" ]);
my @script_options =
  map { ('-f', write_file("$dir/$_.sql", "$scripts{$_}[1]\n") . "\@$scripts{$_}[0]") } sort keys %scripts;

# Runs pgbench on a node again and again, until stop_clients() or the end of this test
sub start_clients
{
	my ($node) = @_;
	my $log = "$PostgreSQL::Test::Utils::log_path/490_chaos_clients_" . $node->name . '.log';
	my $loop = 'seed=' . int(rand(1e9)) . '; until [ -e "$0" ] || ! kill -0 "$PPID"; do
		pgbench -n --random-seed=$((seed += 1)) "$@" || sleep 0.1; done';
	local $ENV{PGOPTIONS} = '-c client_min_messages=error';

	$clients{ $node->name } = IPC::Run::start(
		[ 'sh', '-c', $loop, "$dir/stop_" . $node->name, qw(-c 6 -R 30 -T 3), @script_options, $node->connstr('postgres') ],
		'<', \undef, '>>', $log, '2>>', $log);
	return;
}

sub stop_clients
{
	my @nodes = @_;

	write_file("$dir/stop_" . $_->name, '') foreach @nodes;
	$clients{ $_->name }->finish foreach @nodes;
	return;
}

# Waits until these nodes have together tried so many more payments
sub await_attempts
{
	my ($count, @nodes) = @_;
	my $attempts = 'SELECT last_value FROM payments_id_seq';
	my $goal = total(\@nodes, $attempts) + $count;

	return wait_for { total(\@nodes, $attempts) >= $goal } "$count attempts to pay";
}

sub now { return run($members[0], 'SELECT now()'); }

# Commits the transactions that clients prepared before a time, and left behind when their node crashed
sub commit_prepared
{
	my ($before) = @_;

	$_->psql('postgres', qq{
SELECT format('COMMIT PREPARED %L', gid) FROM pg_prepared_xacts WHERE gid ~ '^pay' AND prepared < '$before' \\gexec},
		on_error_stop => 0, stderr => \my $ignored) foreach @members;
	return;
}

# ---- the oracle

# Runs a query on the rows of all members.  View "windows" has the value of each limited feature at each payment.
sub ask_all_rows
{
	my ($query) = @_;
	my $rows = join '', map { "$_\n" } grep { $_ ne '' }
	  map { run($_, "COPY (SELECT '@{[ $_->name ]}', id, card, merchant, amount, at FROM payments) TO STDOUT") } @members;

	return run($members[0], qq{
SET jit = off;
CREATE TEMP TABLE every_row (node text, id bigint, card bigint, merchant int, amount int, at timestamptz);
COPY every_row FROM STDIN;\n$rows\\.
CREATE TEMP VIEW windows (entity, value, most, node, id, at) AS
SELECT 'card ' || card, count(*) OVER (PARTITION BY card ORDER BY at), $most_payments, node, id, at
  FROM every_row WHERE card IS NOT NULL
 UNION ALL
SELECT 'merchant ' || merchant,
	   sum(amount) OVER (PARTITION BY merchant ORDER BY at RANGE interval '$merchant_window' - interval '1 us' PRECEDING),
	   $most_amount, node, id, at
  FROM every_row WHERE merchant IS NOT NULL;
$query});
}

sub limits_hold
{
	my ($claim) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return is(ask_all_rows('SELECT * FROM windows WHERE value > most ORDER BY at LIMIT 10'), '', $claim);
}

# ---- the faults

sub others { my ($node) = @_; return grep { $_ != $node } @members; }

# Starts a spare node, and has a member add it to the cluster
sub add_node
{
	my $node = shift @spare;

	$node->start;
	run($node, q{
CREATE EXTENSION risk_alert;
CREATE TABLE payments (id bigserial PRIMARY KEY, card bigint, merchant int, amount int, at timestamptz NOT NULL);
CREATE INDEX ON payments (card, at);
CREATE INDEX ON payments (merchant, at);});
	run($members[0] // $node, sprintf(q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')},
		$node->name, $node->host, $node->port));
	push @members, $node;
	return $node;
}

sub remove_node
{
	my ($node) = @_;

	@members = others($node);
	run(any(@members), "SET client_min_messages = error; SELECT risk_alert.remove_node('@{[ $node->name ]}')");
	stop_clients($node);
	return;
}

# Stops all processes of a node while the others try so many payments
sub freeze_for
{
	my ($node, $attempts) = @_;
	my @processes = freeze($node);

	await_attempts($attempts, others($node));
	kill 'CONT', @processes;
	return;
}

# Sends a signal to one of the processes that connect a node with the others
sub signal_process
{
	my ($node, $signal) = @_;
	my $type = any('risk_alert exchange', 'risk_alert relay');
	my $pid = wait_for { run($node, "SELECT pid FROM pg_stat_activity WHERE backend_type = '$type'") } $type;

	note("SIG$signal for $type");
	kill $signal, $pid;
	return $pid;
}

my %faults = (
	'is killed' => sub {
		my ($node) = @_;

		kill_node($node);
		await_attempts(any(0, 100), others($node));
		start_again($node);
	},
	'crashes' => sub {
		my ($node) = @_;
		my $offset = -s $node->logfile;

		signal_process($node, 'KILL');
		$node->wait_for_log(qr/all server processes terminated/, $offset);
		wait_for_restart($node);
	},
	'has a frozen process' => sub {
		my ($node) = @_;

		@frozen = signal_process($node, 'STOP');
		await_attempts(60, others($node));
		kill 'CONT', splice @frozen;
	},
	'is frozen briefly' => sub { my ($node) = @_; freeze_for($node, 5); },
	'is frozen' => sub { my ($node) = @_; freeze_for($node, 250); },
	'publishes the stream for a new node' => sub {
		my ($node) = @_;
		my $new = add_node();

		run($node, q{SELECT risk_alert.publish_cluster('payments')});
		start_clients($new);
	},
	'is removed' => sub {
		my ($node) = @_;

		limits_hold('the limits hold with the rows of the node that leaves');
		remove_node($node);
		$node->stop('immediate');
	},
	'is killed and removed' => sub {
		my ($node) = @_;

		limits_hold('the limits hold with the rows of the node that leaves');
		kill_node($node);
		await_attempts(50, others($node));
		remove_node($node);
	});

# Causes a fault, waits until every member stores payments again, and checks the limits
sub phase
{
	my ($fault) = @_;
	my $node = any(@members);
	my $began = now();

	note("$began: " . $node->name . " $fault");
	$faults{$fault}->($node);
	my $healed = now();
	wait_until($_, "SELECT count(*) >= 10 FROM payments WHERE at > '$healed'") foreach @members;
	commit_prepared($healed);
	limits_hold($node->name . " $fault: the limits hold");

	my ($meanwhile, $stored, $cards, $merchants) = split /\|/, ask_all_rows(qq{
SELECT count(*) FILTER (WHERE at < '$healed'), count(*),
	   (SELECT count(*) FROM windows WHERE at > '$began' AND value > 0.9 * most AND entity ~ 'card'),
	   (SELECT count(*) FROM windows WHERE at > '$began' AND value > 0.9 * most AND entity ~ 'merchant')
  FROM every_row WHERE at > '$began'});
	my $full = $cards + $merchants;

	$filled{card} += $cards;
	$filled{merchant} += $merchants;
	ok($stored >= 30 && $full > 0, "  $stored payments are stored, $meanwhile during the fault; $full fill a window");
	return;
}

# ---- the test

add_node() foreach 1 .. 3;
run($members[0], qq{
SELECT risk_alert.watch('payments', 'at', scope => 'cluster');
SELECT risk_alert.create_feature('payments', 'card_n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_feature('payments', 'merchant_sum', 'merchant', 'sum(amount)', '$merchant_window');
SELECT risk_alert.create_rule('payments', 'card_limit', 'card_n > $most_payments', points => 100);
SELECT risk_alert.create_rule('payments', 'merchant_limit', 'merchant_sum > $most_amount', points => 100);
SELECT risk_alert.add_screen('payments', on_deny => 'skip', concurrency => 'pending', timeout => '2s',
	on_failure => 'closed');
SELECT risk_alert.publish_cluster('payments');});
start_clients($_) foreach @members;
await_attempts(300, @members);
limits_hold('the limits hold before any fault');

foreach my $round (1 .. $rounds)
{
	phase($_) foreach shuffle(grep { !/removed/ } sort keys %faults);
	phase($round % 2 ? 'is removed' : 'is killed and removed');
}
stop_clients(@members);
commit_prepared('infinity');
limits_hold('the limits hold in the end');

foreach my $entity (qw(card merchant))
{
	my $refused = total(\@members,
		"SELECT count(*) FROM risk_alert.refused_events WHERE error IS NULL AND reasons::text ~ '${entity}_limit'");

	cmp_ok($filled{$entity}, '>=', 20 * $rounds, "$filled{$entity} payments have filled the window of a $entity");
	cmp_ok($refused, '>=', 50 * $rounds, "  and the limit has refused $refused");
}

# Tries a payment for each row of a query, in turn on all members and more often than the limits allow
sub fill_up
{
	my ($query) = @_;

	foreach my $turn (0 .. $most_payments)
	{
		run($members[ $turn % @members ], "SET client_min_messages = error;
			INSERT INTO payments (card, merchant, amount, at) SELECT *, '@{[ now() ]}' FROM ($query) q");
	}
	return;
}

# A reservation that was left behind would keep its card below the limit
my $unfilled = ask_all_rows(qq{
SELECT array_agg(c) FROM (SELECT min(card), max(card) FROM every_row) r, generate_series(r.min, r.max) c
 WHERE (SELECT count(*) FROM every_row WHERE card = c) < $most_payments});
fill_up("SELECT unnest('$unfilled'::bigint[]), NULL::int, 1");
is(ask_all_rows('SELECT DISTINCT count(*) FROM every_row WHERE card IS NOT NULL GROUP BY card'),
	$most_payments, 'afterwards, all cards that were in use can be filled exactly to their limit');

fill_up('SELECT -n, NULL::int, 1 FROM generate_series(1, 20) n');
is(ask_all_rows('SELECT count(*), max(n) FROM (SELECT count(*) FROM every_row WHERE card < 0 GROUP BY card
	HAVING count(*) >= ' . $most_payments . ') c (n)'), "20|$most_payments", 'so can new cards');

# The merchants' window is short, so these payments have one time
my $instant = now();
run($members[ $_ % @members ], "INSERT INTO payments (merchant, amount, at)
	SELECT -n, $most_amount / 4, '$instant' FROM generate_series(1, 20) n") foreach 0 .. 5;
is(ask_all_rows("SELECT count(*) FROM (SELECT FROM every_row WHERE merchant < 0 GROUP BY merchant
	HAVING sum(amount) = $most_amount) m"), 20, 'and new merchants');

done_testing();
