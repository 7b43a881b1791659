# RiskAlert.pm
#	What the TAP tests share: a server with the library preloaded, waiting for
#	states (never for a time), the random seed, and the public data sets.
#
# Every function that waits dies on a time-out, so a caller need not check its result.
#
# A test reads
#	use RiskAlert;
#	my $node = new_node('main');			# started, extension created
#	drain($node);							# all that was committed is scored

package RiskAlert;

use strict;
use warnings FATAL => 'all';

use Carp ();
use Exporter 'import';
use File::Spec;
use InitdbCache ();
use IO::Uncompress::Gunzip qw($GunzipError);
use IPC::Run;
use Poller;
use POSIX ();
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Test::More;
use Time::HiRes;

our @EXPORT = qw(new_node new_cluster create_payments drain settle wait_until worker_pid wait_for_worker stop_worker
  wait_for_restart start_again wait_for_logged wait_for wait_for_fast_answer count_sleeps stop_cleanly seed one_line
  is_same_data data_file write_file own_pg_config neighbour read_all_features freeze);

# Every node's superuser is "postgres", whoever runs the tests.  The released dumps name that role,
# and the caller's own name might be one that a test gives to another role.
$ENV{PGUSER} = 'postgres';

# so long a server may take to start or stop, on a busy machine, too
$ENV{PGCTLTIMEOUT} //= $PostgreSQL::Test::Utils::timeout_default;

# With RISK_ALERT_FILE_LIMIT, a test file dies after that many seconds and says where it was waiting
if (my $limit = $ENV{RISK_ALERT_FILE_LIMIT})
{
	$SIG{ALRM} = sub { Carp::confess("waited in vain for $0 to end within $limit s") };
	alarm $limit;
}

# new_node(name, conf => 'lines of postgresql.conf', start => 0, extension => 0):
# a server of its own with settings that make tests quick.  Crashes restart it.  By default, database
# postgres has the extension if the server is started.  "server" names the
# folder of another PostgreSQL's bin/.  A database has one worker, which tests can stop, unless the
# settings or RISK_ALERT_WORKERS say otherwise.  Alerts about protection are off, so that a test can
# count alerts however long it keeps something broken.
sub new_node
{
	my ($name, %option) = @_;
	my $node = PostgreSQL::Test::Cluster->new($name, $option{server} ? (install_path => $option{server}) : ());
	my %init = %{ $option{init} // {} };
	my $start = $option{start} // 1;

	$init{extra} = [ '--username=postgres', '--encoding=UTF8', '--locale=C', @{ $init{extra} // [] } ];
	InitdbCache::init($node, $option{extension} // $start, %init);
	$node->append_conf('postgresql.conf', qq{
shared_preload_libraries = 'risk_alert'
max_prepared_transactions = 10
max_connections = 40
restart_after_crash = on
log_statement = none
autovacuum_naptime = 1d
timezone = 'UTC'
datestyle = 'ISO, YMD'
risk_alert.debug_stop_points = on
risk_alert.preload_transliteration = off
risk_alert.protection_delay = 0
risk_alert.update_at_start = off
risk_alert.workers = @{[ $ENV{RISK_ALERT_WORKERS} // 1 ]}
});
	$node->append_conf('postgresql.conf', $option{conf}) if defined $option{conf};
	# RISK_ALERT_CONF: settings to try with any test
	$node->append_conf('postgresql.conf', $ENV{RISK_ALERT_CONF}) if defined $ENV{RISK_ALERT_CONF};
	$node->start if $start;
	return $node;
}

# new_cluster(names, option => ...): one node for each name, and on each of them a
# server for every node.  Options are as for new_node.  Two roles ask other nodes: postgres,
# who is a superuser there, too; and operator, a member of
# risk_alert_admin who is role remote on other nodes and needs its password there
# ("t0p-secret").
sub new_cluster
{
	my ($names, %option) = @_;
	my @nodes;

	foreach my $name (@$names)
	{
		my $node = new_node($name, %option,
			conf => ($option{conf} // '') . "\nrisk_alert.node_name = '$name'\n", start => 0, extension => 1);
		my $hba = slurp_file($node->data_dir . '/pg_hba.conf');
		open(my $file, '>', $node->data_dir . '/pg_hba.conf') or die "could not write pg_hba.conf: $!";
		print $file "local all remote scram-sha-256\n$hba";
		close $file;
		$node->start;
		$node->safe_psql('postgres', q{
CREATE ROLE operator LOGIN;
CREATE ROLE remote LOGIN PASSWORD 't0p-secret';
GRANT risk_alert_admin TO operator, remote;});
		push @nodes, $node;
	}
	foreach my $node (@nodes)
	{
		foreach my $other (@nodes)
		{
			my ($name, $host, $port) = ($other->name, $other->host, $other->port);
			$node->safe_psql('postgres', qq{
CREATE SERVER $name FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '$host', port '$port', dbname 'postgres');
GRANT USAGE ON FOREIGN SERVER $name TO operator;
CREATE USER MAPPING FOR CURRENT_USER SERVER $name;
CREATE USER MAPPING FOR operator SERVER $name OPTIONS ("user" 'remote', password 't0p-secret');});
		}
	}
	return @nodes;
}

# create_payments(node, db, scope): a small stream that most tests can use.  Rule
# "large" alerts on every payment above 1000, "velocity" on a card's fourth
# payment within an hour; a card's alerts fold only when they are of one instant.
sub create_payments
{
	my ($node, $db, $scope) = @_;
	$node->safe_psql($db // 'postgres', q{
CREATE TABLE payments (payment_id bigint PRIMARY KEY, card_id int,
	amount numeric(12,2), created_at timestamptz);
CREATE INDEX ON payments (card_id, created_at);
SELECT risk_alert.watch('payments', event_time => 'created_at', suppress => '0'} . ($scope ? ", scope => '$scope'" : '') . q{);
SELECT risk_alert.create_feature('payments', 'card_n', entity => 'card_id',
	aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_feature('payments', 'card_sum', entity => 'card_id',
	aggregate => 'sum(amount)', within => '1 hour');
SELECT risk_alert.create_rule('payments', 'large', 'amount > 1000', points => 60);
SELECT risk_alert.create_rule('payments', 'velocity', 'card_n > 3', points => 50,
	reason => 'card {card_id}: {card_n} payments, {card_sum} in all');
});
}

# A test that dies must still be able to stop its servers
my @frozen;
END { kill 'CONT', @frozen; }

# freeze(node): stops all its processes, as a hung machine would.  Returns them for kill('CONT', ...).
sub freeze
{
	my ($node) = @_;
	my ($postmaster) = slurp_file($node->data_dir . '/postmaster.pid') =~ /^(\d+)/;

	kill 'STOP', $postmaster;
	my @children = split ' ', slurp_file("/proc/$postmaster/task/$postmaster/children");
	kill 'STOP', @children;
	push @frozen, $postmaster, @children;
	return ($postmaster, @children);
}

# drain(node, db): all events committed before are processed; dies if not
sub drain
{
	my ($node, $db) = @_;
	my $done = $node->safe_psql($db // 'postgres',
		"SELECT risk_alert.drain('$PostgreSQL::Test::Utils::timeout_default seconds')");
	Carp::croak('waited in vain for the queue of ' . $node->name . ' to drain') if $done ne 't';
	return 1;
}

# settle(node, db): wait until the background processes have done all that is due.  The tables of
# subscriptions are copied, the broker is connected, recovery has finished all global transactions,
# the relay and the exchange process have reached all owners, the worker runs and has processed all
# events, indexes in memory are built, customers are compared with the sanctions lists, and no
# short-lived process is left.  The other nodes of a cluster must be running.
sub settle
{
	my ($node, $db) = @_;

	wait_until($node, q{SELECT count(*) FROM pg_subscription_rel JOIN pg_subscription s ON s.oid = srsubid
		WHERE subenabled AND srsubstate <> 'r'}, 0, $db);
	wait_until($node, q{SELECT state IN ('none', 'connected') FROM risk_alert.stat_coordination}, 't', $db);
	wait_until($node, q{SELECT count(*) FROM risk_alert.global_transactions WHERE state <> 'in progress'}, 0, $db);
	wait_until($node, q{SELECT count(*) FROM (SELECT stream_id FROM risk_alert.stream s WHERE risk_alert_internal._is_spread(s) OFFSET 0) s,
		risk_alert_internal._node_troubles(s.stream_id)}, 0, $db);
	wait_until($node, q{SELECT state FROM risk_alert.stat_workers WHERE database = current_database()}, 'running', $db);
	wait_until($node, 'SELECT risk_alert_internal._next_comparison(false)', 'f', $db);
	drain($node, $db);

	# The worker may take a second to request the indexes.  It runs its periodic jobs after it has
	# answered drain(), so they are done when it answers again.
	$node->safe_psql($db // 'postgres',
		'SELECT FROM risk_alert.stream s, risk_alert_internal._reference_indexes(s.stream_id, true)');
	drain($node, $db);

	# pg_stat_activity lacks a process that has not connected yet; its title is first the postmaster's
	wait_for {
		my ($titles) = run_command([ 'ps', '-o', 'args=', '--ppid', $node->{_pid} ]);
		return $titles !~ /risk_alert (?:index builder|customer check|publication check|inspector)|^\S*postgres -D/m;
	}
	'the short-lived processes of ' . $node->name . ' to end';
	return;
}

# wait_for { condition } description: poll until the condition is true, and return its value.
# The description is a string, or a function that returns one.
sub wait_for(&$)	## no critic (ProhibitSubroutinePrototypes)
{
	my ($condition, $what) = @_;
	my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;
	my $pause = 0.01;

	while (1)
	{
		my $value = $condition->();
		return $value if $value;
		last if time > $deadline;

		# a long wait must not take the processor from other tests
		Time::HiRes::sleep($pause);
		$pause *= 1.2 if $pause < 0.15;
	}
	Carp::croak('waited in vain for ' . (ref $what ? $what->() : $what));
}

# wait_until(node, query, expected (default t), db): poll until the query's output
# is as expected; also while the server restarts.  Dies on a time-out.  One session serves all
# attempts, unless the query fails.
sub wait_until
{
	my ($node, $query, $expected, $db) = @_;
	my $poller = Poller->new($node, $db);

	return _wait_for_answer(sub { $poller->ask($query) }, $query, $expected);
}

sub _wait_for_answer
{
	my ($ask, $query, $expected) = @_;
	my ($out, $err);

	$expected //= 't';
	return wait_for {
		($out, $err) = $ask->();
		return $out eq $expected && $err eq '';
	}
	sub { return "\"$expected\", the last answer was \"$out\" ($err): $query" };
}

# wait_for_fast_answer(node, limit, query, expected): repeat the query, each time in a new session,
# until it gives the expected output within a statement_timeout of that limit.
#
# This proves that a fixed pause, longer than the limit, is not taken: such a pause would cancel
# every attempt, whereas a busy machine only costs more attempts.  Use it only if the pause can
# be neither configured nor observed.
sub wait_for_fast_answer
{
	my ($node, $limit, $query, $expected) = @_;

	local $ENV{PGOPTIONS} = "-c statement_timeout=$limit -c client_min_messages=error";
	return _wait_for_answer(sub { Poller->new($node)->ask($query) }, $query, $expected);
}

# The process id of the database's worker; '' when none runs
sub worker_pid
{
	my ($node, $db) = @_;
	$db //= 'postgres';
	return $node->safe_psql('postgres', qq{
SELECT pid FROM pg_stat_activity WHERE backend_type = 'risk_alert worker' AND datname = '$db'});
}

# wait_for_worker(node, db, old pid): a worker other than the old one runs; its pid
sub wait_for_worker
{
	my ($node, $db, $old) = @_;
	$db //= 'postgres';
	my $but = $old ? "AND pid <> $old" : '';
	wait_until($node, qq{
SELECT count(*) = 1 FROM pg_stat_activity
WHERE backend_type = 'risk_alert worker' AND datname = '$db' $but});
	return worker_pid($node, $db);
}

# stop_worker(node, db): SIGSTOP, while it sleeps and so holds nothing that others may
# wait for; its pid, for SIGCONT.  Further workers stop, too, until it goes on.
sub stop_worker
{
	my ($node, $db) = @_;
	my $pid = wait_for_worker($node, $db);

	_stop_asleep($node, $pid);
	my @others = split(/\n/, $node->safe_psql('postgres', sprintf(q{
SELECT pid FROM pg_stat_activity WHERE backend_type LIKE 'risk_alert worker _%%' AND datname = '%s'}, $db // 'postgres')));
	return $pid if !@others;
	_stop_asleep($node, $_) foreach @others;

	my $watcher = fork() // die "could not fork: $!";
	return $pid if $watcher;
	while (open(my $file, '<', "/proc/$pid/stat"))
	{
		last if <$file> !~ /\) [Tt] /;
		Time::HiRes::usleep(2000);
	}
	kill('CONT', @others);
	POSIX::_exit(0);
}

sub _stop_asleep
{
	my ($node, $pid) = @_;
	my $idle = "SELECT count(*) = 1 FROM pg_stat_activity WHERE pid = $pid AND wait_event_type = 'Extension'";
	my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;

	while (1)
	{
		wait_until($node, $idle);
		kill('STOP', $pid) or die "could not stop the worker: $!";
		# it may have woken up in between
		last if $node->safe_psql('postgres', $idle) eq 't';
		kill('CONT', $pid);
		die 'the worker never sleeps' if time > $deadline;
	}
	return;
}

# After a crash that the postmaster mends by itself: until sessions work again.  The postmaster
# gives up if the process that recovers the data is killed, too; then it is started again.
sub wait_for_restart
{
	my ($node, $db) = @_;

	return wait_for {
		my ($out) = Poller->new($node, $db)->ask('SELECT pg_is_in_recovery()');
		return 1 if $out eq 'f';
		start_again($node) if defined $node->{_pid} && !kill(0, $node->{_pid});
		return 0;
	}
	$node->name . ' to restart';
}

# A server whose postmaster has been killed, or has given up.  It can't start before the last of
# its processes is gone.
sub start_again
{
	my ($node) = @_;
	my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;

	$node->{_pid} = undef;
	until ($node->start(fail_ok => 1))
	{
		die $node->name . ' does not start again' if time > $deadline;
		Time::HiRes::sleep(0.1);
		$node->{_pid} = undef;
	}
	return;
}

# wait_for_logged(node, pattern, count, db): the server log has that many matches
sub wait_for_logged
{
	my ($node, $pattern, $count, $db) = @_;
	my $log = $node->logfile;
	return wait_until($node,
		"SELECT count(*) >= $count FROM regexp_matches(pg_read_file('$log'), \$re\$$pattern\$re\$, 'g')", 't', $db);
}

# count_sleeps(pid): how often the process has gone to sleep so far.  The difference of two counts
# shows whether it has run a wait loop in between, whatever the load of the machine.
sub count_sleeps
{
	my ($pid) = @_;
	my ($count) = slurp_file("/proc/$pid/status") =~ /^voluntary_ctxt_switches:\s*(\d+)/m;
	return $count // die "could not count the context switches of process $pid";
}

# stop_cleanly(node, claim): test that a fast shutdown ends with a shutdown checkpoint
sub stop_cleanly
{
	my ($node, $claim) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	$node->stop('fast');
	my ($control) = run_command([ 'pg_controldata', $node->data_dir ]);
	return like($control, qr/^Database cluster state: +shut down$/m, $claim);
}

# seed(): the seed of all random choices: RISK_ALERT_SEED, or 1.  The first call prints it and
# seeds rand().  Loading this module does not: PostgreSQL's modules choose ports with rand(), and
# tests that run at the same time must not choose the same ones.
my $seed;

sub seed
{
	return $seed if defined $seed;
	$seed = $ENV{RISK_ALERT_SEED} || 1;
	die "RISK_ALERT_SEED must be a number from 1 to 2000000000\n" if $seed !~ /^[1-9]\d*$/ || $seed > 2e9;
	note("RISK_ALERT_SEED=$seed");
	srand($seed);
	return $seed;
}

# is_same_data(got, expected, claim): is(), for an expected value that is computed.  It also fails
# if that value is empty or all zeros: two queries that find nothing agree, and prove nothing.
sub is_same_data
{
	my ($got, $expected, $claim) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return is($got, $expected, $claim) if $expected =~ /[^0|\s]/;
	fail($claim);
	diag("there is no data to compare with: \"$expected\"");
	return 0;
}

# read_all_features(stream): SQL for a rule that never fires, but makes a screen compute all features
sub read_all_features
{
	my ($stream) = @_;
	return qq{SELECT risk_alert.create_rule(stream, 'reads_all',
	format('num_nulls(%s) < 0', string_agg(quote_ident(feature), ', ')), points => 100)
FROM risk_alert.features WHERE stream = '$stream' GROUP BY stream;};
}

# one_line(text): lines joined by blanks, for short comparisons
sub one_line
{
	my ($text) = @_;
	$text =~ s/\n/ /g;
	return $text;
}

# own_pg_config(directory [, bindir]): a pg_config, made in that directory, for programs that build with
# what the system has and run the servers of the tests, or those of that bindir
sub own_pg_config
{
	my ($dir, $bindir) = @_;
	my $system = $ENV{PG_CONFIG} // 'pg_config';
	$bindir //= `pg_config --bindir` =~ s/\n//r;
	return write_file("$dir/pg_config", qq{#!/bin/sh
case \$1 in
	--bindir | --sharedir | --pkglibdir) exec '$bindir/pg_config' "\$1" ;;
	*) exec '$system' "\$@" ;;
esac
}, 0755);
}

# neighbour(node): neighbour.c as a library for that server's shared_preload_libraries; undef: there
# is no C compiler
sub neighbour
{
	my ($node) = @_;
	my $pg_config = $ENV{PG_CONFIG} // 'pg_config';
	my $include = `$pg_config --includedir-server` =~ s/\n//r;
	my $library = $node->basedir . '/neighbour.so';
	return system('cc', '-shared', '-fPIC', '-O', '-Wall', "-I$include", '-o', $library,
		'test/tap/fixtures/neighbour.c') == 0 ? $library : undef;
}

# write_file(path, text [, mode]): a file, whose path it returns
sub write_file
{
	my ($path, $text, $mode) = @_;
	open(my $file, '>', $path) or die "could not write \"$path\": $!";
	print $file $text;
	close $file or die "could not write \"$path\": $!";
	chmod $mode, $path if defined $mode;
	return $path;
}

# data_file(name): the text of a public data set, ".gz" files unpacked; undef when the folder is
# not there, so that the test can skip
sub data_file
{
	my ($name) = @_;
	my $folder = $ENV{RISK_ALERT_DATA} // '../shared/data';
	my $path = File::Spec->catfile($folder, $name);
	return undef unless -r $path;
	return slurp_file($path) unless $path =~ /\.gz$/;

	my $text = '';
	my $in = IO::Uncompress::Gunzip->new($path, MultiStream => 1)
	  or die "could not read \"$path\": $GunzipError";
	my $buffer;
	$text .= $buffer while $in->read($buffer, 1 << 20) > 0;
	return $text;
}

1;
