# What a client is told of a global transaction is so: an error means that it has not committed,
# and where that is not known, it is said.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my @nodes = accounts_cluster();
my ($node_a, $node_b, $node_c) = @nodes;
my $id = 0;

$_->safe_psql('postgres', 'SELECT risk_alert.paxos_admit(force => true)') foreach @nodes;

# A session of node_a with that register, and its process id
sub deciding
{
	my ($register) = @_;
	my $session = session($node_a);
	answer($session, "SET risk_alert.commit_register = '$register'");
	return ($session, $session->query_safe('SELECT pg_backend_pid()'));
}

# Where it has come so far as to be committed, a request to cancel or to end the session is no error
foreach my $register ('paxos', 'local')
{
	foreach my $request ('cancel', 'terminate')
	{
		foreach my $step ($register eq 'paxos' ? ('decided', 'commit 1', 'commit 2') : ('commit 1', 'commit 2'))
		{
			my ($session, $pid) = deciding($register);

			$id++;
			commit_until($session, $step, on('node_b', take($id)), on('node_c', give($id)));
			$node_a->safe_psql('postgres', "SELECT pg_${request}_backend($pid)");
			go();
			unlike(eval { outcome($session) } // $session->{stderr}, qr/ERROR/, "$register: $request at \"$step\": it has committed, and that is no error");
			ok(settled(), "$register: $request at \"$step\": nothing stays prepared");
			is(balances($id), '1000 990 1010', "$register: $request at \"$step\": all nodes agree");
			is(answer($session, 'SELECT 1'), 1, "$register: $request at \"$step\": nor is it one later") if $request eq 'cancel';
			eval { $session->quit };
		}
	}
}

# A branch that is alone decides, too
foreach my $request ('cancel', 'terminate')
{
	my ($session, $pid) = deciding('paxos');

	$id++;
	commit_until($session, 'decided', on('node_b', take($id)));
	$node_a->safe_psql('postgres', "SELECT pg_${request}_backend($pid)");
	go();
	unlike(eval { outcome($session) } // $session->{stderr}, qr/ERROR/, "one branch: $request after it has committed is no error");
	is(balances($id), '1000 990 1000', "one branch: $request after it has committed: it has");
	eval { $session->quit };
}

# The register can't be asked: whoever stops the wait hears that the outcome is not known.  (No
# statement_timeout is in force in a COMMIT, but for that of a procedure.)
foreach my $request ('cancel', 'terminate', 'statement_timeout')
{
	my ($session, $pid) = deciding('paxos');
	my ($message, $gid, $outcome);

	$id++;
	if ($request eq 'statement_timeout')
	{
		my $both = join(' ', map { "PERFORM risk_alert.global_execute($_);" }
			"'node_a', '" . take($id) . q{'}, "'node_c', '" . give($id) . q{'});
		run_until($session, 'decide', "DO \$do\$ BEGIN $both COMMIT; END \$do\$",
			q{SET statement_timeout = '4s'});
	}
	else
	{
		commit_until($session, 'decide', on('node_a', take($id)), on('node_c', give($id)));
	}
	$_->safe_psql('postgres', 'ALTER TABLE risk_alert.paxos_admission RENAME TO hidden') foreach $node_b, $node_c;
	go();
	if ($request eq 'statement_timeout')
	{
		$message = outcome($session);
	}
	else
	{
		wait_until($node_a, q{SELECT count(*) > 0 FROM risk_alert.paxos_acceptor WHERE gid = (SELECT g.transaction FROM pg_prepared_xacts x, risk_alert_internal._gid(x.gid) g)});
		$node_a->safe_psql('postgres', "SELECT pg_${request}_backend($pid)");
		eval { outcome($session) };
		$message = $session->{stderr};
	}
	like($message, qr/NOTICE:  00000: the outcome of global transaction "(\S+)" is not known yet.*ERROR:  08007: it is not known whether the transaction has committed.*asked to stop waiting/s,
		"paxos: $request while it waits for the register");
	($gid) = $message =~ /global transaction "(\S+)"/;
	$_->safe_psql('postgres', 'ALTER TABLE risk_alert.hidden RENAME TO paxos_admission') foreach $node_b, $node_c;
	ok(settled(), "paxos: $request: nothing stays prepared");
	$outcome = $node_a->safe_psql('postgres', "SELECT risk_alert.global_outcome('$gid')");
	is(balances($id), $outcome eq 'committed' ? '990 1000 1010' : '1000 1000 1000', "paxos: $request: all nodes agree ($outcome)");
	eval { $session->quit };
}

# Two of three acceptors have no vote: that is known before anything is prepared.  In the good case
# few transactions ask.
{
	my ($session) = deciding('paxos');
	my $transfer = join(';', 'BEGIN', on('node_b', take(++$id)), on('node_c', give($id)), 'COMMIT');
	my $asked = q{SELECT sum(calls) FROM pg_stat_user_functions WHERE funcname = '_paxos_learn'};
	my $before;

	$_->append_conf('postgresql.conf', "track_functions = all\n"), $_->reload foreach @nodes;
	wait_until($_, 'SHOW track_functions', 'all') foreach @nodes;
	$session->quit;
	($session) = deciding('paxos');
	answer($session, $transfer) foreach 1 .. 50;
	is(balances($id), '1000 500 1500', 'paxos: 50 transactions');
	$session->quit;
	my $calls = 0;
	$calls += $_->safe_psql('postgres', "SELECT COALESCE(($asked), 0)") foreach @nodes;
	ok($calls < 50, "paxos: which have asked the acceptors $calls times whether they are there");

	# who comes after a pause has asked before COMMIT, while its statements ran
	($session) = deciding('paxos');
	answer($session, $transfer);
	my $question = q{EXISTS (SELECT FROM pg_stat_activity
		WHERE application_name = 'risk_alert node_a' AND query LIKE '%_paxos_learn%')};
	my $seen;

	# No question is needed if recovery has just heard from the acceptors, so try again then
	foreach my $attempt (1 .. 20)
	{
		answer($session, 'ROLLBACK') if $attempt > 1;
		$before = $node_a->safe_psql('postgres', 'SELECT clock_timestamp()');
		wait_until($node_a, "SELECT clock_timestamp() > '$before'::timestamptz + interval '1 s'");
		answer($session, join(';', 'BEGIN', on('node_b', take($id)), on('node_c', give($id))));
		wait_until($node_a, "SELECT $question OR clock_timestamp() > '$before'::timestamptz + interval '3 s'");
		last if $seen = $node_a->safe_psql('postgres', "SELECT $question") eq 't';
	}
	ok($seen, 'paxos: the question travels beside the statements');
	is(answer($session, 'COMMIT'), '', 'paxos: and COMMIT finds the answer');
	$before = $node_a->safe_psql('postgres', 'SELECT clock_timestamp()');
	$session->quit;

	$_->safe_psql('postgres', 'ALTER TABLE risk_alert.paxos_admission RENAME TO hidden')
	  foreach $node_b, $node_c;
	wait_until($node_a, "SELECT clock_timestamp() > '$before'::timestamptz + interval '1 s'");
	refused_before_prepare('paxos', $id,
		'no majority of the 3 acceptors has answered in time; node "node_b": ');
	$_->safe_psql('postgres', 'ALTER TABLE risk_alert.hidden RENAME TO paxos_admission')
	  foreach $node_b, $node_c;
	($session) = deciding('paxos');
	is(answer($session, $transfer), "1\n1", 'paxos: when they have it again, it commits');
	$session->quit;
}

# What could fail after the decision is refused, unless the caller's own commit is the decision
{
	my ($session) = deciding('paxos');

	answer($session, 'CREATE TEMP TABLE t (id int) ON COMMIT DELETE ROWS');
	foreach my $case (
		[ 'NOTIFY x', qr/ERROR:  0A000: the transaction has used NOTIFY, LISTEN or UNLISTEN/ ],
		[ 'LISTEN x', qr/ERROR:  0A000: the transaction has used NOTIFY, LISTEN or UNLISTEN/ ],
		[ 'SELECT FROM t', qr/ERROR:  0A000: the transaction has used temporary objects/ ])
	{
		my ($statement, $error) = @$case;

		$id++;
		like(answer($session, "BEGIN;$statement;" . on('node_b', take($id)) . ';' . on('node_c', give($id)) . ';COMMIT'), $error, "paxos: $statement is refused");
		like(answer($session, "BEGIN;$statement;" . on('node_b', take($id)) . ';COMMIT'), $error, "paxos: $statement is refused with one branch");
		is(balances($id), '1000 1000 1000', "paxos: $statement: nothing is done");
		answer($session, q{SET risk_alert.commit_register = local});
		answer($session, "BEGIN;$statement;" . on('node_b', take($id)) . ';' . on('node_c', give($id)) . ';COMMIT');
		is(balances($id), '1000 990 1010', "local: $statement is not");
		answer($session, q{SET risk_alert.commit_register = paxos});
	}
	$session->quit;
}

# Another library's callback that fails does so before the decision
{
	my ($session) = deciding('paxos');
	my ($host, $port) = ($node_b->host, $node_b->port);

	$node_b->safe_psql('postgres', q{CREATE TABLE child (id int REFERENCES account DEFERRABLE INITIALLY DEFERRED)});
	$node_a->safe_psql('postgres', qq{CREATE EXTENSION postgres_fdw;
CREATE SERVER remote FOREIGN DATA WRAPPER postgres_fdw OPTIONS (host '$host', port '$port', dbname 'postgres');
CREATE USER MAPPING FOR CURRENT_USER SERVER remote;
CREATE FOREIGN TABLE child (id int) SERVER remote;});
	$id++;
	foreach my $register ('paxos', 'local')
	{
		answer($session, "SET risk_alert.commit_register = $register");
		like(answer($session, 'BEGIN; INSERT INTO child VALUES (-1);' . on('node_b', take($id)) . ';' . on('node_c', give($id)) . ';COMMIT'),
			qr/ERROR:  23503/, "$register: the commit of a foreign table fails");
		ok(settled(), "$register: the commit of a foreign table fails: nothing stays prepared");
		is(balances($id), '1000 1000 1000', "$register: the commit of a foreign table fails: so does the rest");
	}
	$session->quit;
}

# So does one of a library that is preloaded before ours, as Citus must be.  What such a callback
# writes to this node is the caller's own.
SKIP:
{
	my $library = neighbour($node_a);
	skip 'no C compiler', 1 unless $library;
	my ($session, $transfer);

	$node_a->append_conf('postgresql.conf', "shared_preload_libraries = '$library, risk_alert'");
	$node_a->restart;
	$id++;
	$transfer = sub {
		my ($at_commit) = @_;
		return join(';', "BEGIN; SET LOCAL neighbour.at_commit = $at_commit",
			on('node_b', take($id)), on('node_c', give($id)), 'COMMIT');
	};
	($session) = deciding('paxos');
	foreach my $register ('paxos', 'local')
	{
		answer($session, "SET risk_alert.commit_register = $register");
		my $claim = "$register: another library fails at commit";
		my $error = qr/ERROR:  XX000: the neighbour fails/;
		my $one = on('node_b', take($id));

		like(answer($session, $transfer->('fail')), $error, $claim);
		like(answer($session, "BEGIN; SET LOCAL neighbour.at_commit = fail; $one; COMMIT"),
			$error, "$claim, with one branch");
		ok(settled(), "$claim: nothing stays prepared");
		is(balances($id), '1000 1000 1000', "$claim: so does the rest");
	}
	is(answer($session, $transfer->('write')), "1\n1", 'local: another library writes at commit');
	is(balances($id), '1000 990 1010', 'local: which commits with the rest');
	answer($session, 'SET risk_alert.commit_register = paxos');
	like(answer($session, $transfer->('write')),
		qr/ERROR:  0A000: the transaction has written to this node outside of its branches/,
		'paxos: another library writes at commit, which is refused');
	is(balances($id), '1000 990 1010', 'paxos: nothing is done');
	$session->quit;
}

$_->stop foreach @nodes;
done_testing();
