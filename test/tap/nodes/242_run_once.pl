# run_once(): a job that all nodes start runs on one, once a period, whatever crashes.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my @nodes = accounts_cluster();
my ($node_a, $node_b, $node_c) = @nodes;

# job(key, account): pays 1 into that account of the node on which it runs
sub job
{
	my ($key, $account) = @_;
	return "SELECT risk_alert.run_once('$key', '1 day', 'UPDATE account SET balance = balance + 1 WHERE id = $account')";
}

# Periods, as calendars and clocks have them
{
	my @periods = (
		[ '1 day', '2026-12-24 00:00', '2026-12-23 23:59:30+01', 'a day begins half a minute before midnight' ],
		[ '1 day', '2026-12-23 23:59:31', '2026-12-23 23:59:30+01', '  also for a clock that is 29 seconds behind' ],
		[ '1 day', '2026-12-23 23:59', '2026-12-22 23:59:30+01', '  and not for the minute before' ],
		[ '1 day', '2026-03-29 12:00', '2026-03-28 23:59:30+01', '  when summer time begins' ],
		[ '1 hour', '2026-10-25 02:15+02', '2026-10-25 01:59:30+02', 'an hour that comes twice' ],
		[ '1 hour', '2026-10-25 02:15+01', '2026-10-25 02:59:30+02', '  is two hours' ],
		[ '6 hours', '2026-03-29 06:00', '2026-03-29 05:59:30+02', 'hours are those of the clock on the wall' ],
		[ '7 days', '2026-12-24 03:00', '2026-12-20 23:59:30+01', 'a week begins with Monday' ],
		[ '1 month', '2026-12-01 00:00', '2026-11-30 23:59:30+01', 'a month begins with its first day' ],
		[ '3 months', '2026-12-24 00:00', '2026-09-30 23:59:30+02', 'a quarter, too' ],
		[ '10 s', '2026-12-24 10:00:31', '2026-12-24 10:00:25+01', 'short periods begin in the middle' ]);
	foreach (@periods)
	{
		my ($period, $at, $start, $claim) = @$_;
		is($node_a->safe_psql('postgres', "SET timezone = 'Europe/Berlin'; SELECT risk_alert_internal._period_start('$period', '$at')"), $start, $claim);
	}
	my $session = session($node_a);
	like(answer($session, "SELECT risk_alert.run_once('k', '$_', 'SELECT 1')"), qr/ERROR:  22023: invalid period/, "no period: $_")
	  foreach '0', '-1 day', '1 month 3 days';
	like(answer($session, q{SELECT risk_alert.run_once(NULL, '1 day', 'SELECT 1')}), qr/ERROR:  22004: key must not be null/, 'nor is NULL a key');
	like(answer($session, q{SELECT risk_alert.run_once('k', '1 day', 'COMMIT')}), qr/ERROR:  0A000: run_once\(\) can't run this statement/, 'a job does not end the transaction');
	$session->quit;
}

# Somebody who may do nothing else in the cluster, and has no user mappings
{
	foreach my $node (@nodes)
	{
		$node->safe_psql('postgres', q{CREATE ROLE clerk LOGIN IN ROLE risk_alert_locker; GRANT SELECT, UPDATE ON account TO clerk; CREATE TABLE secret ()});
	}
	my @sessions = map { session($_, 'clerk') } @nodes;
	is(join(' ', map { answer($_, job('nightly', 1)) } @sessions, @sessions), 't f f f f f', 'the first node to call runs the job, and no other one');
	is(balances(1), '1001 1000 1000', '  once');
	like(answer($sessions[1], q{SELECT risk_alert.run_once('other', '1 day', 'TABLE secret')}), qr/permission denied for table secret/, 'it has the rights of the caller');
	is(answer($sessions[2], job('other', 2)), 't', 'a job that has failed may run on another node');
	is(balances(2), '1000 1000 1001', '  and does');
	is(answer($sessions[0], q{SET risk_alert.commit_register = paxos; } . job('paxos', 2)), 't', 'the register of the session does not matter');
	$_->quit foreach @sessions;
}

# At the same time
{
	my $blocker = session($node_a);
	my $first = session($node_a);
	my $second = session($node_b);
	my $waiting = q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'};

	answer($blocker, 'BEGIN; SELECT FROM account WHERE id = 3 FOR UPDATE');
	begin($first, job('race', 3));
	ok(wait_until($node_a, $waiting, 1), 'a job runs');
	begin($second, job('race', 3));
	ok(wait_until($node_a, $waiting, 2), 'another node waits to see what becomes of it');
	like(($node_a->psql('postgres', q{SET lock_timeout = '10ms';} . job('race', 3)))[2], qr/ERROR: .* lock timeout/,
		'who does not wait that long is told so');
	answer($blocker, 'COMMIT');
	is(outcome($first) . outcome($second), 'tf', '  and has nothing to do then');

	answer($blocker, 'BEGIN; SELECT FROM account WHERE id = 4 FOR UPDATE');
	begin($first, job('failing', 4));
	ok(wait_until($node_a, $waiting, 1), 'a job runs');
	begin($second, job('failing', 4));
	ok(wait_until($node_a, $waiting, 2), 'another node waits');
	$node_a->safe_psql('postgres', q{SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query LIKE '%failing%' AND pid <> pg_backend_pid()});
	like(outcome($first), qr/ERROR:  57014/, 'the job is cancelled');
	is(outcome($second), 't', '  and the other node takes over');
	is(balances(4), '1000 1001 1000', '  once');
	$_->quit foreach $blocker, $first, $second;
}

# A node that dies while it commits: before the decision it has not run the job, afterwards it has
foreach my $case ([ 'decide', 't', '1000 1001 1000' ], [ 'commit 1', 'f', '1001 1000 1000' ])
{
	my ($step, $runs, $balances) = @$case;
	my $account = $step eq 'decide' ? 5 : 6;
	my $session = session($node_a);
	my $other = session($node_b);

	commit_until($session, $step, job($step, $account));
	$node_a->stop('immediate');
	eval { $session->quit };
	go();
	begin($other, job($step, $account));
	ok(wait_until($node_b, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock'}, 1), "a node dies at \"$step\": the others wait for what it has decided");
	$node_a->start;
	is(outcome($other), $runs, '  and learn it when it is back');
	ok(settled(), '  nothing stays prepared');
	is(balances($account), $balances, '  the job has run once');
	$other->quit;
}

# Nodes that are down
{
	my $session = session($node_c);
	$node_a->stop;
	is(answer($session, job('nightly', 1)), 'f', 'a majority knows that the job has run');
	is(answer($session, job('down', 7)), 't', 'a majority runs others');
	$node_a->start;
	is($node_a->safe_psql('postgres', 'SET risk_alert.commit_register = paxos;' . job('down', 7)), 'f',
		'  which a node learns that was down, with any register');
	my $lead = q{ALTER SERVER node_a OPTIONS (SET port '%d')};
	answer($session, sprintf($lead, $node_b->port));
	is(answer($session, job('astray', 7)), 't', 'a node whose address leads to another one counts as down');
	answer($session, sprintf($lead, $node_a->port));
	$node_a->stop;
	$node_b->stop;
	like(answer($session, job('alone', 7)), qr/ERROR:  55000: too few nodes can be asked.*could not connect to node "node_a"; could not connect to node "node_b"/s, 'a minority runs none');
	$_->start foreach $node_a, $node_b;
	$session->quit;
}

# Nodes that know other nodes than others do, and a server that knows none
{
	$node_a->safe_psql('postgres', 'DROP SERVER node_c CASCADE');
	my $session = session($node_a);
	like(answer($session, job('sets', 8)), qr/ERROR:  55000: node "node_b" knows other nodes/, 'nodes must agree on who they are');
	$session->quit;
	$node_a->safe_psql('postgres', 'CREATE DATABASE alone');
	$node_a->safe_psql('alone', 'CREATE EXTENSION risk_alert; CREATE TABLE account AS SELECT 1 AS id, 0 AS balance');
	is($node_a->safe_psql('alone', job('nightly', 1) . ';' . job('nightly', 1)), "t\nf", 'a database without other nodes remembers by itself');
}

$_->stop foreach @nodes;
done_testing();
