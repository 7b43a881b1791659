# Concurrent payments of one card against a limit, with risk_alert.screen().  The limit is never
# exceeded, whichever transactions are rolled back, prepared or killed.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('screen', conf => "max_connections = 250\nmax_prepared_transactions = 100");
my $limit = 5;

for my $mode ('pending', 'serial')
{
	$node->safe_psql('postgres', qq{
CREATE TABLE $mode (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, device int, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON $mode (card, at);
CREATE INDEX ON $mode (device, at);
SELECT risk_alert.watch('$mode', event_time => 'at');
SELECT risk_alert.create_feature('$mode', 'card_n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_feature('$mode', 'device_n', entity => 'device', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('$mode', 'limit', 'card_n > $limit OR device_n > 1', points => 100);
CREATE TRIGGER screen BEFORE INSERT ON $mode FOR EACH ROW
	EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=$mode');
});
}

sub payments
{
	my ($mode, $card) = @_;

	return $node->safe_psql('postgres', "SELECT count(*) FROM $mode WHERE card = $card");
}

# So many sessions, which wait for a lock, and then insert at once.  Every fourth rolls back, and
# every fourth has done so to a savepoint before.  Every fourth commits in two phases.  How many
# payments are there?
my $script = $node->basedir . '/payment.sql';
append_to_file($script, q{SELECT pg_advisory_lock_shared(1), pg_advisory_unlock_shared(1);
BEGIN;
\if :client_id % 4 = 1
SAVEPOINT s;
INSERT INTO :mode (card) VALUES (:card);
ROLLBACK TO s;
\endif
INSERT INTO :mode (card) VALUES (:card);
\if :client_id % 4 = 3
ROLLBACK;
\elif :client_id % 4 = 2
PREPARE TRANSACTION 'at once :client_id';
COMMIT PREPARED 'at once :client_id';
\else
COMMIT;
\endif
});

sub at_once
{
	my ($mode, $sessions, $card) = @_;
	my $gate = $node->background_psql('postgres');
	my ($out, $err);

	$gate->query('SELECT pg_advisory_lock(1)');
	my $clients = IPC::Run::start(
		[ 'pgbench', '-n', '-c', $sessions, '-t', 1, '-D', "card=$card", '-D', "mode=$mode", '-f', $script, $node->connstr('postgres') ],
		'>', \$out, '2>', \$err);
	wait_until($node, "SELECT count(*) = $sessions FROM pg_locks WHERE locktype = 'advisory' AND NOT granted");
	$gate->query('SELECT pg_advisory_unlock(1)');
	$clients->finish;
	$gate->quit;
	return payments($mode, $card);
}

my $card = 0;
for my $mode ('pending', 'serial')
{
	is(at_once($mode, 2, ++$card), 2, "$mode: 2 payments at once, $limit fit");
	$node->safe_psql('postgres', "INSERT INTO $mode (card) SELECT @{[ ++$card ]} FROM generate_series(2, $limit)");
	cmp_ok(at_once($mode, 2, $card), $mode eq 'serial' ? '==' : '<=', $limit, "$mode: 2 payments at once, 1 fits");
	for my $sessions (8, 64, 200)
	{
		my $passed = at_once($mode, $sessions, ++$card);

		# who is refused for the sake of a payment that is then rolled back, is refused
		cmp_ok($passed, '<=', $limit, "$mode: $sessions payments at once, not more than $limit pass");
		is($passed, $limit, "$mode: and not less") if $mode eq 'serial';
		cmp_ok($passed, '>', 0, "$mode: and some do") if $mode eq 'pending';
	}
}

# A payment that is not committed counts, and does not count any more after ROLLBACK; meanwhile
# nobody waits
{
	my $open = $node->background_psql('postgres');
	my $payment = q{SET lock_timeout = '5s'; INSERT INTO pending (card) VALUES (100)};

	$open->query("BEGIN; INSERT INTO pending (card) SELECT 100 FROM generate_series(1, $limit)");
	like(($node->psql('postgres', $payment))[2], qr/is refused/, 'payments that are not committed count');
	$open->query('ROLLBACK');
	$open->quit;
	is(($node->psql('postgres', $payment))[0], 0, 'and no longer, when they are rolled back');
}

# A transaction that began before the others, and pays last
{
	my $early = $node->background_psql('postgres', on_error_stop => 0);
	$early->query('BEGIN');
	$node->safe_psql('postgres', "INSERT INTO serial (card) SELECT 101 FROM generate_series(1, $limit)");
	$early->query('INSERT INTO serial (card) VALUES (101)');
	$early->query('COMMIT');
	$early->quit;
	is(payments('serial', 101), $limit, 'who began earlier counts what was committed since');
}

# Whatever entity it is that a rule looks at
{
	my $open = $node->background_psql('postgres');
	$open->query('BEGIN; INSERT INTO serial (card, device) VALUES (102, 1)');
	like(($node->psql('postgres', q{SET lock_timeout = '100ms'; INSERT INTO serial (card, device) VALUES (103, 1)}))[2], qr/lock timeout/,
		'payments of different cards by the same device wait for each other');
	$open->query('COMMIT');
	$open->quit;
}

# By default these are the entities of rules that can make the difference between deny and not
$node->safe_psql('postgres', q{
CREATE TABLE shop (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, merchant int, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('shop', event_time => 'at', review_at => 10, deny_at => 80);
SELECT risk_alert.create_feature('shop', 'card_n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_feature('shop', 'merchant_n', entity => 'merchant', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('shop', 'merchant', 'merchant_n > 1000', points => 1);
SELECT risk_alert.create_rule('shop', 'card' || g, 'card_n > 1000', points => 1) FROM generate_series(1, 3) g;
SELECT risk_alert.add_screen('shop', concurrency => 'serial')});

sub merchant_waits
{
	my ($merchant, @card) = @_;
	my $open = $node->background_psql('postgres');

	$node->safe_psql('postgres', "SELECT risk_alert.alter_rule('shop', 'merchant', points => $merchant);"
		  . join('', map { "SELECT risk_alert.alter_rule('shop', 'card$_', points => $card[$_ - 1]);" } 1 .. 3));
	$open->query('BEGIN; INSERT INTO shop (card, merchant) VALUES (1, 1)');
	my $error = ($node->psql('postgres', q{SET lock_timeout = '10ms'; INSERT INTO shop (card, merchant) VALUES (2, 1)}))[2];
	$open->query('ROLLBACK');
	$open->quit;
	return $error =~ /lock timeout/ ? 1 : 0;
}

# The points of the merchant's rule, then those of the card's
for my $case ([ 0, 10, 100, 0, 0 ], [ 0, 10, 100, 40, 40 ], [ 1, 10, 100, 40, 35 ], [ 1, 80, 100, 0, 0 ], [ 0, 79, 100, 90, 0 ],
	[ 1, 79, 100, 1, 0 ], [ 0, -20, 100, 0, 0 ], [ 1, -21, 100, 0, 0 ], [ 0, 10, 100, -100, 0 ], [ 1, 10, 100, -30, 0 ])
{
	my ($waits, @points) = @$case;

	is(merchant_waits(@points), $waits, "points @points: payments at one merchant " . ($waits ? 'wait' : 'do not wait'));
}
is(merchant_waits(10, 20, 20, 0), 1, 'if no payment can be denied, all rules with points count');
$node->safe_psql('postgres', q{
SELECT risk_alert.drop_screen('shop');
SELECT risk_alert.add_screen('shop', concurrency => 'serial', entities => ARRAY['merchant'])});
is(merchant_waits(10, 100, 0, 0), 1, 'and so they do for an entity that is named');

# It can be said which entities count
{
	my $trigger = q{CREATE OR REPLACE TRIGGER screen BEFORE INSERT ON serial FOR EACH ROW
		EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=serial'};
	my $open = $node->background_psql('postgres');

	$node->safe_psql('postgres', "$trigger, 'entity=card')");
	$open->query('BEGIN; INSERT INTO serial (card, device) VALUES (107, 2)');
	is(($node->psql('postgres', q{SET lock_timeout = '5s'; INSERT INTO serial (card, device) VALUES (108, 2)}))[0], 0,
		'with entity=card, payments of different cards by the same device do not');
	like(($node->psql('postgres', q{SET lock_timeout = '100ms'; INSERT INTO serial (card, device) VALUES (107, 3)}))[2], qr/lock timeout/,
		'those of the same card do');
	$open->query('COMMIT');
	$open->quit;
	$node->safe_psql('postgres', "$trigger)");
}

# The limit holds for a prepared payment, also after a crash, until it is known what becomes of it
for my $mode ('pending', 'serial')
{
	$node->safe_psql('postgres', qq{
INSERT INTO $mode (card) SELECT 104 FROM generate_series(1, $limit - 1);
BEGIN; INSERT INTO $mode (card) VALUES (104); PREPARE TRANSACTION '$mode fifth';
BEGIN; INSERT INTO $mode (card) VALUES (105); PREPARE TRANSACTION '$mode first'});
}
$node->stop('immediate');
$node->start;
my %payment = map { $_ => "SET lock_timeout = '100ms'; INSERT INTO $_ (card) VALUES (104)" } ('pending', 'serial');
like(($node->psql('postgres', $payment{pending}))[2], qr/is refused/, 'pending: a prepared payment counts after a crash');
like(($node->psql('postgres', $payment{serial}))[2], qr/lock timeout/, 'serial: who pays with the same card waits for it');
is($node->safe_psql('postgres', 'INSERT INTO serial (card) VALUES (106) RETURNING card'), 106, 'others do not');
for my $mode ('pending', 'serial')
{
	$node->safe_psql('postgres', "ROLLBACK PREPARED '$mode fifth'");
	$node->safe_psql('postgres', "COMMIT PREPARED '$mode first'");
	is(($node->psql('postgres', $payment{$mode}))[0], 0, "$mode: it was rolled back, so another one fits");
	like(($node->psql('postgres', $payment{$mode}))[2], qr/is refused/, "$mode: and no more");
	$node->psql('postgres', "INSERT INTO $mode (card) VALUES (105)") for 1 .. $limit;
	is(payments($mode, 105), $limit, "$mode: one that was committed after the crash counts at once");
}

# So many sessions pay with one card at once, and one of them is killed, or the server.  Some are
# in the middle for sure: having paid, they wait for a second lock, before PREPARE or COMMIT.
my $halted = $node->basedir . '/halted.sql';
append_to_file($halted, slurp_file($script) =~
	  s/^(?=\\if :client_id % 4 = 3)/\\if :client_id % 2 = :halted\nSELECT pg_advisory_lock_shared(2), pg_advisory_unlock_shared(2);\n\\endif\n/mr);

sub killed_at_once
{
	my ($mode, $sessions, $victim, $halt) = @_;
	my $gate = $node->background_psql('postgres');
	my $waiting = q{FROM pg_locks WHERE locktype = 'advisory' AND NOT granted AND objsubid = 1 AND objid};
	my $name = "$mode, $sessions sessions, $victim killed";
	my ($out, $err);

	$card++;
	$node->safe_psql('postgres', "BEGIN; INSERT INTO $mode (card) VALUES ($card); PREPARE TRANSACTION 'before'") if $mode eq 'pending';
	$gate->query('SELECT pg_advisory_lock(1), pg_advisory_lock(2)');
	my $clients = IPC::Run::start(
		[ 'pgbench', '-n', '-c', $sessions, '-t', 1, '-D', "card=$card", '-D', "mode=$mode", '-D', "halted=$halt", '-f', $halted, $node->connstr('postgres') ],
		'>', \$out, '2>', \$err);
	wait_until($node, "SELECT count(*) = $sessions $waiting = 1");
	$gate->query('SELECT pg_advisory_unlock(1)');

	# (unless the limit was reached by others first)
	wait_until($node, "SELECT EXISTS (SELECT $waiting = 2) OR NOT EXISTS (SELECT FROM pg_stat_activity WHERE application_name = 'pgbench')");
	my $pid = $node->safe_psql('postgres', "SELECT min(pid) $waiting = 2");
	my $logged = -s $node->logfile;
	my $target = $victim eq 'server' ? $node->{_pid} : $pid || $gate->query_safe('SELECT pg_backend_pid()');
	kill('KILL', $target) or die "there is no $victim to kill";
	$clients->finish;
	$gate->{run}->kill_kill;
	start_again($node) if $victim eq 'server';
	$node->wait_for_log(qr/ready to accept connections/, $logged);

	# while those that are prepared are in doubt, and when they are committed
	$node->psql('postgres', "SET lock_timeout = '10ms'; INSERT INTO $mode (card) VALUES ($card);" x ($limit + 1), on_error_stop => 0);
	$node->safe_psql('postgres', $_)
	  for split /\n/, $node->safe_psql('postgres', q{SELECT format('COMMIT PREPARED %L', gid) FROM pg_prepared_xacts});
	cmp_ok(payments($mode, $card), '<=', $limit, "$name: not more than $limit pass");
	$node->psql('postgres', "INSERT INTO $mode (card) VALUES ($card);" x ($limit + 1), on_error_stop => 0);
	is(payments($mode, $card), $limit, "$name: those that died count no more");
	return $pid ne '';
}

my $in_the_middle = 0;
for my $mode ('pending', 'serial')
{
	for my $sessions (2, 8, 64, 200)
	{
		$in_the_middle += killed_at_once($mode, $sessions, 'session', 0) + killed_at_once($mode, $sessions, 'server', 1);
	}
}
cmp_ok($in_the_middle, '>=', 8, 'most were killed between paying and committing');

# Random transactions of 8 sessions on few cards, while the server is killed, or one of them
sub transactions
{
	my ($mode, $n) = @_;
	my $sql = '';

	for my $i (1 .. $n)
	{
		my $card = 200 + int(rand(40));
		my $pay = "INSERT INTO $mode (card) VALUES ($card);\n";
		my $gid = "$mode " . int(rand(1e9));

		$sql .= (
			$pay,
			"BEGIN;\n$pay${pay}COMMIT;\n",
			"BEGIN;\n${pay}ROLLBACK;\n",
			"BEGIN;\n${pay}SAVEPOINT s;\n${pay}ROLLBACK TO s;\nCOMMIT;\n",
			"BEGIN;\n${pay}PREPARE TRANSACTION '$gid';\nCOMMIT PREPARED '$gid';\n",
			"BEGIN;\n${pay}PREPARE TRANSACTION '$gid';\nROLLBACK PREPARED '$gid';\n",
			"DELETE FROM $mode WHERE card = $card;\n",
		)[ int(rand(7)) ];
	}
	return $sql;
}

srand(seed());
for my $round (1 .. 3)
{
	my @clients;

	for my $i (1 .. 8)
	{
		my $file = $node->basedir . "/client$i.sql";
		open(my $out, '>', $file) or die "$file: $!";
		print $out transactions($i % 2 ? 'pending' : 'serial', 2000);
		close($out);
		push @clients, IPC::Run::start([ 'psql', '-qX', '-v', 'ON_ERROR_STOP=0', '-f', $file, $node->connstr('postgres') ],
			'>', '/dev/null', '2>', '/dev/null');
	}
	my $enough = $node->safe_psql('postgres', 'SELECT nextval(pg_get_serial_sequence(\'serial\', \'id\'))') + 300;
	wait_until($node, "SELECT last_value > $enough FROM serial_id_seq");
	if ($round == 2)
	{
		kill('KILL', $node->safe_psql('postgres', q{SELECT max(pid) FROM pg_stat_activity
			WHERE backend_type = 'client backend' AND pid <> pg_backend_pid() AND query !~ 'last_value'})) or die 'there is no session to kill';
		$_->finish for @clients;
		wait_for_restart($node);
	}
	else
	{
		$node->stop('immediate');
		$_->finish for @clients;
		$node->start;
	}
	for my $mode ('pending', 'serial')
	{
		is($node->safe_psql('postgres', "SELECT count(*) FROM (SELECT FROM $mode WHERE card >= 200 GROUP BY card HAVING count(*) > $limit) c"),
			0, "$mode, killed for the $round. time: no card has more than $limit payments");
	}

	# or the next round's payments could wait for them for ever
	my $prepared = $node->safe_psql('postgres', q{SELECT string_agg(format('COMMIT PREPARED %L', gid), ';') FROM pg_prepared_xacts});
	$node->safe_psql('postgres', $_) for split /;/, $prepared;
}
for my $mode ('pending', 'serial')
{
	$node->psql('postgres', "INSERT INTO $mode (card) VALUES ($_)") for map { ($_) x ($limit + 1) } 200 .. 210;
	is($node->safe_psql('postgres', "SELECT string_agg(DISTINCT n::text, ' ') FROM (SELECT count(*) AS n FROM $mode WHERE card BETWEEN 200 AND 210 GROUP BY card) c"),
		$limit, "$mode: when all is settled, each card can have $limit");
}

# No worker runs that could tell what a prepared payment has inserted before a crash: one payment
# waits for it, the next ones do not
$node->safe_psql('postgres', q{
BEGIN; INSERT INTO pending (card) VALUES (300); PREPARE TRANSACTION 'unknown'});
$node->stop('immediate');
$node->append_conf('postgresql.conf', 'max_worker_processes = 1');	# the launcher has it
$node->start;
{
	my $session = session($node);
	my $pid = answer($session, 'SELECT pg_backend_pid()');
	my $payment = 'INSERT INTO pending (card) VALUES (301)';

	like(answer($session, $payment), qr/not known yet what prepared/, 'without a worker, prepared payments are not known');
	my $before = count_sleeps($pid);
	like(answer($session, $payment), qr/not known yet what prepared/, 'and remain so');
	# the wait for the worker sleeps up to 500 times
	cmp_ok(count_sleeps($pid) - $before, '<', 25, 'the next payment does not wait for the worker again');
	$session->quit;
}
$node->safe_psql('postgres', q{ROLLBACK PREPARED 'unknown'});
is(($node->psql('postgres', 'INSERT INTO pending (card) VALUES (301)'))[2], '', 'when there are none, all is known');

$node->stop;
done_testing();
