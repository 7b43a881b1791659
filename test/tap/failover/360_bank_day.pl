# A bank's day on three nodes.  Money moves between them, payments raise alerts, rules are
# published, and lists change.  Meanwhile everything fails whose failure the product claims to
# survive: processes, nodes, ZooKeeper servers and their quorum, the name server, an address, a
# clock, a pooler, a primary.  Servers are restarted and switched over, a copy of a node answers in
# its place, a client takes more locks than ZooKeeper can hold, ZooKeeper's counters run out,
# postgres_fdw fails at a commit, and an operator resolves a branch.  In the evening the books must
# balance.  Finally a lagging standby takes over, and the transactions that it lost are compensated.
#
# RISK_ALERT_DAY_MINUTES repeats the day for that long (empty: 30 minutes).
# RISK_ALERT_DAY_SERVICE=redis keeps the locks in Redis, which then fails instead of ZooKeeper, and
# the decisions in Paxos, where promoted servers must regain their vote.  RISK_ALERT_SEED reproduces
# the order and targets of the faults, though not their timing.
#
# RISK_ALERT_DAY_MINUTES makes one day follow the other for so long (empty: 30 minutes).
# RISK_ALERT_DAY_SERVICE=redis has the locks in Redis, which then fails in ZooKeeper's place, and the
# decisions in Paxos, where promoted servers have to get their vote back.
# RISK_ALERT_SEED repeats the order of the faults and whom they hit, though not their timing.

use strict;
use warnings FATAL => 'all';

use GlobalCluster;
use GlobalKill;
use IPC::Run;
use List::Util qw(shuffle uniq);
use Names;
use Pooler;
use Ports;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Redis;
use RiskAlert;
use Test::More;
use Time::HiRes qw(sleep time);
use ZooKeeper;

my $provider = $ENV{RISK_ALERT_DAY_SERVICE} // 'zookeeper';
my $register = $provider eq 'redis' ? 'paxos' : 'zookeeper';
my $missing = $provider eq 'redis' ? Redis::missing() : ZooKeeper::missing();
plan skip_all => $missing if $missing;
plan skip_all => Pooler::missing() if Pooler::missing();
my $names = Names->new;
plan skip_all => 'no C compiler' if !$names || !clients_program();

my $seed = seed();
my $minutes = $ENV{RISK_ALERT_DAY_MINUTES} // 0;
my $until = time + 60 * ($minutes eq '' ? 30 : $minutes);
my $dir = PostgreSQL::Test::Utils::tempdir('day');
srand($seed);

# ---- the bank

# node_c has a clock of its own: off by so many seconds
sub set_clock
{
	my ($offset) = @_;
	open(my $file, -e "$dir/clock" ? '+<' : '>', "$dir/clock")
	  or die "could not write \"$dir/clock\": $!";
	syswrite($file, pack('q', $offset)) == 8 or die "could not write \"$dir/clock\": $!";
	close $file;
	return;
}
set_clock(0);

# Everybody is known by a name
my @hosts = ('node-a.test', 'node-b.test', 'node-c.test', 'service.test');
$names->set(map { $_ => '127.0.0.1' } @hosts);

my $service = $provider eq 'redis' ? Redis->new : ZooKeeper->new("$dir/zk", servers => 3);
$service->start;
my $service_hosts = $service->hosts =~ s/127\.0\.0\.1/service.test/gr;

# Which server is which node now.  The spare one is node_b's standby, or is to become it.
my @names = ('node_a', 'node_b', 'node_c');
my %server;
my $conf = "listen_addresses = '127.0.0.1'
risk_alert.lock_provider = $provider
risk_alert.${provider}_hosts = '$service_hosts'
risk_alert.paxos_acceptors = 'node_a, node_b, node_c'
risk_alert.paxos_readmit = on
risk_alert.zookeeper_maxbuffer = 64kB
risk_alert.session_timeout = 4s
risk_alert.commit_timeout = 5s
max_worker_processes = 16
shared_buffers = 32MB
wal_keep_size = 512MB
wal_retrieve_retry_interval = 100ms
";
@server{@names} = $names->with(
	sub { kill_cluster($register, $conf, init => { allows_streaming => 1 }) });
my $spare = PostgreSQL::Test::Cluster->new('node_b_2');
my $copy = PostgreSQL::Test::Cluster->new('node_a_copy');
my %port = map { $_ => $server{$_}->port } @names;
$port{node_b} .= ',' . $spare->port;

# The node's server, which runs when this returns, whatever has happened to it
sub up
{
	my ($name) = @_;
	my $server = $server{$name};

	$names->with(sub {
		local $ENV{CLOCK_OFFSET_FILE} = $name eq 'node_c' ? "$dir/clock" : '';
		start_again($server) if !GlobalKill::runs($server);
		wait_for_restart($server);
	});
	return $server;
}

sub servers { return map { up($_) } @names; }

foreach my $name (@names)
{
	my $server = $server{$name};

	create_payments($server, 'postgres', 'node');
	$server->safe_psql('postgres', qq{
ALTER TABLE payments ADD merchant_id int;
ALTER TABLE transfer ADD at timestamptz DEFAULT now();
SELECT risk_alert.watch('transfer', event_time => 'at');
SELECT risk_alert.create_rule('transfer', 'much', 'amount > 7', points => 60);
CREATE TABLE number (n int PRIMARY KEY);
CREATE TABLE single (n int UNIQUE INITIALLY DEFERRED);
CREATE EXTENSION postgres_fdw;
CREATE SERVER other FOREIGN DATA WRAPPER postgres_fdw
	OPTIONS (host '127.0.0.1', port '$port{node_a}', dbname 'postgres');
CREATE USER MAPPING FOR CURRENT_USER SERVER other;
CREATE FOREIGN TABLE twins (n int) SERVER other OPTIONS (table_name 'single');
ALTER SERVER node_a OPTIONS (SET host 'node-a.test');
ALTER SERVER node_b OPTIONS (SET host 'node-b.test,node-b.test', SET port '$port{node_b}',
	ADD target_session_attrs 'read-write');
ALTER SERVER node_c OPTIONS (SET host 'node-c.test');});
}
$server{node_c}->stop;
my $members = q{SELECT string_agg(name, ' ' ORDER BY name) FROM risk_alert.nodes WHERE live};
wait_until($_, $members, "@names") foreach servers();
$_->safe_psql('postgres', 'SELECT risk_alert.paxos_admit(force => true)')
  foreach $register eq 'paxos' ? servers() : ();
foreach my $statement (
	q{create_list('blocked', cluster => true)},
	q{create_rule('payments', 'blocked', 'in_list(''blocked'', merchant_id)', points => 70)},
	q{alter_rule('payments', r, reason => 'set 0')
FROM unnest('{large,velocity,blocked}'::text[]) r},
	q{publish_cluster('payments')})
{
	$server{node_a}->safe_psql('postgres', "SELECT risk_alert.$statement");
}

# ---- its clients

# How to connect to the node, whichever server it is
sub where
{
	my ($name) = @_;
	my $server = $server{$name};
	my $hosts = join(',', ($server->host) x split(/,/, $port{$name}));

	return "host=$hosts port=$port{$name} dbname=postgres target_session_attrs=read-write";
}

my %script = (

	# One payment after the other.  Each card has four.  Some merchants are on the list, from which
	# those up to 999 are never taken off.
	payment => q{INSERT INTO payments (payment_id, card_id, merchant_id, amount, created_at)
SELECT n, n / 4,
	COALESCE((SELECT min(value::int) FROM risk_alert.list_entries
		WHERE list = 'blocked' AND n % 10 = 7 AND value::int BETWEEN n % 900 AND 999), 5000),
	CASE WHEN n % 10 = 0 THEN 2000 ELSE 20 END,
	timestamptz '2026-03-03 10:00Z' + n * interval '1 second'
FROM (SELECT COALESCE(max(payment_id), 0) + 1 FROM payments) m (n);
},

	# All rules of a set name it in their reasons
	publish => q{\set try random(1, 1000000000)
SELECT risk_alert.alter_rule('payments', r, reason => 'set :try')
FROM unnest('{large,velocity,blocked}'::text[]) r;
SELECT risk_alert.publish_cluster('payments');
},
	list => q{\set stays random(1, 999)
\set comes random(10001, 10020)
\set goes random(10001, 10020)
SELECT risk_alert.list_add('blocked', ':stays', cluster => true);
SELECT risk_alert.list_add('blocked', ':comes', cluster => true);
SELECT risk_alert.list_remove('blocked', ':goes', cluster => true);
},

	# Numbers without gaps, the same on two nodes: that takes a lock
	number => q{BEGIN;
SELECT risk_alert.advisory_xact_lock('number', timeout => '5s') AS token \gset
SELECT risk_alert.global_execute('node_a', 'SELECT risk_alert.check_fence(''number'', :token)');
SELECT risk_alert.global_execute('node_a', 'INSERT INTO number SELECT count(*) + 1 FROM number');
SELECT risk_alert.global_execute('node_b', 'SELECT risk_alert.check_fence(''number'', :token)');
SELECT risk_alert.global_execute('node_b', 'INSERT INTO number SELECT count(*) + 1 FROM number');
COMMIT;
});
write_file("$dir/$_.sql", $script{$_}) foreach keys %script;

# pgbench with these scripts, again and again whatever fails, until file "stop" is there or this
# test has ended
sub client
{
	my ($name, $rate, @scripts) = @_;
	my $log = "$dir/$name.$scripts[0].log";
	my $loop = 'seed=' . int(rand(1e9)) . '; until [ -e "$0" ] || ! kill -0 "$PPID"; do
		pgbench -n --random-seed=$((seed += 1)) "$@"; sleep 0.1; done';
	local $ENV{PGOPTIONS} = '-c statement_timeout=10s';

	return IPC::Run::start(
		[ 'sh', '-c', $loop, "$dir/stop", '-R', $rate, '-t', 2 * $rate,
			(map { ('-f', "$dir/$_.sql") } @scripts), where($name) ],
		'<', \undef, '>>', $log, '2>>', $log);
}

# ---- what fails

sub any { return $_[ rand @_ ]; }

# On one node, the server of another one leads there
sub lead
{
	my ($on, $name, $port) = @_;
	wait_until(up($on), "ALTER SERVER $name OPTIONS (SET port '$port')", 'ALTER SERVER')
	  or die "could not change a server on $on";
	return;
}

sub kill_one
{
	my ($pattern) = @_;
	my $name = any(@names);
	my $what = kill_process($server{$name}, $pattern);
	return ("$name: $what", sub { up($name) });
}

# On any node, whatever comes of it
sub try_once
{
	my ($sql, $seconds) = @_;
	my $name = any(@names);
	my $said = '';

	local $ENV{PGOPTIONS} = sprintf('-c statement_timeout=%ds', $seconds // 10);
	IPC::Run::run([ 'psql', '-XAt', '-d', where($name), '-c', $sql ], '<', \undef, '>&', \$said);
	return ("$name: " . ($said =~ /(error: .*)/i ? $1 : 'done'), sub { });
}

# The other server gets the data of the node
sub copy_of
{
	my ($name, $other, %option) = @_;
	my $server = up($name);
	my $backup = $server->backup_dir . '/base';
	my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;

	# it may just be crashing
	while (PostgreSQL::Test::Utils::system_log('pg_basebackup', '-D', $backup,
		'-h', $server->host, '-p', $server->port, '-c', 'fast', '--no-sync') != 0)
	{
		die 'no backup' if time > $deadline;
		system_or_bail('rm', '-rf', $backup);
		up($name);
	}
	system_or_bail('rm', '-rf', $other->data_dir);
	$other->init_from_backup($server, 'base', %option);
	system_or_bail('rm', '-rf', $backup);
	return;
}

sub attach_standby
{
	my $primary = up('node_b');

	copy_of('node_b', $spare, has_streaming => 1);
	$names->with(sub { $spare->start });
	wait_until($primary, q{ALTER SYSTEM SET synchronous_standby_names = '*'}, 'ALTER SYSTEM');
	wait_until($primary, 'SELECT pg_reload_conf()');
	return;
}

# As Patroni does it: the primary of node_b is ended in this way, and its standby is promoted
sub change_primary
{
	my ($end) = @_;
	my $primary = up('node_b');

	wait_until($primary, 'SELECT sync_state FROM pg_stat_replication', 'sync')
	  or die 'the standby is not synchronous';
	$end->($primary);
	$spare->promote;
	($server{node_b}, $spare) = ($spare, $primary);
	return;
}

# Each returns what it has done, and how to undo that
my @undo;
my %fault = (
	backend => sub { return kill_one(qr/\[local\]|127\.0\.0\.1\(/) },
	worker => sub { return kill_one(qr/risk_alert worker/) },
	process => sub { return kill_one() },
	node => sub {
		my $name = any(@names);
		kill_node($server{$name}) if GlobalKill::runs($server{$name});
		return ($name, sub { up($name) });
	},
	'Redis killed' => sub {
		$_->() foreach splice @undo;
		$service->kill9;
		return ('with all that it knew', sub { $service->start });
	},
	'Redis paused' => sub {
		$_->() foreach splice @undo;
		$service->pause;
		return ('for a while', sub { $service->resume });
	},
	'ZooKeeper killed' => sub {
		my $i = any(1 .. 3);
		$service->kill9($i);
		return ($i, sub { $service->start($i) });
	},
	'ZooKeeper paused' => sub {
		my $i = any(1 .. 3);
		$service->pause($i);
		return ($i, sub { $service->resume($i) });
	},

	# It is over when this returns: a server that was killed before could not start meanwhile
	'ZooKeeper without majority' => sub {
		my @two = (shuffle(1 .. 3))[ 0, 1 ];
		my $server = up(any(@names));
		$service->pause(@two);
		wait_until($server, 'SELECT COALESCE(lease_ms, 0) <= 0 FROM risk_alert.stat_coordination')
		  or die 'a lease lasts without a majority';
		$service->resume(@two);
		return ("@two", sub { });
	},

	'ZooKeeper worn' => sub {
		$_->() foreach splice @undo;
		wait_until(up('node_a'), q{SELECT risk_alert.advisory_xact_lock(random()::text) > 0});
		$service->wear_running('/risk_alert/locks/[0-9a-f]{3}');
		return ('all counters are at their end', sub { });
	},

	# It can't reach the service.  Else it would rightly replace a node_a that another fault ends.
	copy => sub {
		my $on = any('node_b', 'node_c');
		copy_of('node_a', $copy);
		$names->set('nowhere.test' => 'unknown');
		$copy->append_conf('postgresql.conf', "risk_alert.${provider}_hosts = 'nowhere.test:2181'");
		$names->with(sub { $copy->start });
		lead($on, 'node_a', $copy->port);
		return ("on $on, it has the address of node_a",
			sub { lead($on, 'node_a', $port{node_a}); $copy->stop('immediate') });
	},
	'name server' => sub {
		$names->set(map { $_ => 'silent' } @hosts);
		return ('silent', sub { $names->set(map { $_ => '127.0.0.1' } @hosts) });
	},
	address => sub {
		my ($on, $name, $other) = shuffle(@names);
		lead($on, $name, $server{$other}->port);
		return ("on $on, that of $name is $other\'s", sub { lead($on, $name, $port{$name}) });
	},
	pooler => sub {
		my $on = any('node_a', 'node_b');
		my ($port) = free_ports(1);
		my $pooler = Pooler->start($server{node_c}, $port, 'session');
		lead($on, 'node_c', $port);
		return ("between $on and node_c, until it is killed",
			sub { undef $pooler; lead($on, 'node_c', $port{node_c}) });
	},
	'too many locks' => sub {
		return try_once(q{SELECT count(risk_alert.advisory_xact_lock(repeat('/', 250) || i, timeout => '5s'))
FROM generate_series(1, 4000) i}, 60);
	},

	# If these branches committed, money would be made
	'another extension' => sub {
		return try_once(join(';', 'INSERT INTO twins VALUES (1), (1)',
			map { on($_, give(1)) } 'node_b', 'node_c'));
	},
	'by hand' => sub {
		return try_once(q{SELECT risk_alert.resolve_global(gid) FROM risk_alert.global_transactions LIMIT 1});
	},
	clock => sub {
		my $offset = any(-1, 1) * (5 + int(rand(15)));
		set_clock($offset);
		return ("$offset s", sub { set_clock(0) });
	},
	restart => sub {
		my $name = any(@names);
		up($name)->stop('fast');
		return ($name, sub { up($name) });
	},
	standby => sub {
		attach_standby();
		return ('beside node_b', sub { });
	},
	switchover => sub {
		change_primary(sub { $_[0]->stop('fast') });
		attach_standby();
		return ('to the standby', sub { });
	},
	promotion => sub {
		change_primary(\&kill_node);
		return ('of the standby', sub { });
	});

# In any order, but for those that take the standby
sub faults
{
	my $other = $provider eq 'redis' ? 'ZooKeeper' : 'Redis';
	my @faults = shuffle(grep { !/^$other/ } sort keys %fault);
	my @ordered = ('standby', 'switchover', 'promotion');
	my $pattern = join('|', @ordered);

	@faults[ grep { $faults[$_] =~ /$pattern/ } 0 .. $#faults ] = @ordered;
	return @faults;
}

# ---- a day

# All nodes say the same, in the end
sub agree
{
	my ($claim, $query) = @_;
	my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;
	my @said;

	while (1)
	{
		@said = map { $_->safe_psql('postgres', $query) } @server{@names};
		last if uniq(@said) == 1 || time > $deadline;
		sleep(0.1);
	}
	return is(join("\n\n", @said), join("\n\n", ($said[0]) x 3), $claim);
}

my %count = (committed => 0, failed => 0, unknown => 0, states => {}, told => 0, asked => 0);
my $day = 0;

sub play_day
{
	my $transfers = "$dir/transfers";

	$day++;
	unlink "$dir/stop";
	my $pipe = start_clients(4, $day, $transfers, 0, map { ($_, where($_)) } @names);
	my @clients = map { client($_, 30, 'payment') } @names;
	push @clients, map { client($_, 2, 'publish', 'list', 'number') } @names;

	# two at a time
	foreach my $fault (faults())
	{
		sleep(rand(2));			# a moment as good as any
		my ($what, $undo) = $fault{$fault}->();
		note(sprintf('day %d, %.1f: %s: %s', $day, time - $^T, $fault, $what));
		push @undo, $undo;
		(shift @undo)->() if @undo > 1;
	}
	$_->() foreach splice @undo;
	up($_) foreach @names;
	write_file("$dir/stop", '');
	stop_clients($pipe);
	$_->finish foreach @clients;
	note(sprintf('day %d, %.1f: evening', $day, time - $^T));

	# most branches that were seen are not of transfers
	write_file($transfers, slurp_file($transfers) =~ s/^prepared .*\n//gmr);
	return $transfers;
}

# For each payment that raises an alert, the rules that say so
my $expected = q{
SELECT payment_id::text AS event_key, array_remove(ARRAY[
	CASE WHEN merchant_id < 1000 THEN 'blocked' END,
	CASE WHEN amount > 1000 THEN 'large' END,
	CASE WHEN n > 3 THEN 'velocity' END], NULL) AS rules
FROM (SELECT *, row_number() OVER (PARTITION BY card_id ORDER BY created_at) AS n
	FROM payments) p
WHERE merchant_id < 1000 OR amount > 1000 OR n > 3};
my $found = q{
SELECT event_key, (SELECT array_agg(r::text ORDER BY r::text) FROM unnest(rules) r) AS rules
FROM risk_alert.alerts WHERE stream = 'payments'};

# What must be true of a node; said: which nodes say so of the rules of an epoch
sub check_node
{
	my ($name, $said) = @_;
	my $server = $server{$name};
	my $claim = "day $day, $name";
	my $told = 0;

	$told += $_
	  foreach slurp_file("$dir/$name.payment.log") =~ /transactions actually processed: (\d+)/g;
	cmp_ok($server->safe_psql('postgres', 'SELECT count(*) FROM payments'), '>=', $told,
		"$claim: no payment is lost that has committed");
	drain($server);
	is($server->safe_psql('postgres', "
SELECT string_agg(concat_ws(' ', event_key, e.rules, 'but', a.rules), ', ')
FROM ($expected) e FULL JOIN ($found) a USING (event_key) WHERE e.rules IS DISTINCT FROM a.rules"),
		'', "$claim: alerts of payments are those that plain SQL finds");
	is($server->safe_psql('postgres',
		"SELECT count(*) - count(DISTINCT event_key) FROM ($found) a"), 0, '  each once');
	is($server->safe_psql('postgres', q{
SELECT string_agg(concat_ws(' ', key, event_key), ', ')
FROM (SELECT ROW(round, client, number)::text AS key FROM transfer WHERE amount > 7) t
FULL JOIN (SELECT event_key FROM risk_alert.alerts WHERE stream = 'transfer') a ON event_key = key
WHERE key IS NULL OR event_key IS NULL}),
		'', '  and so are those of transfers');

	is($server->safe_psql('postgres', q{
SELECT count(*) FROM risk_alert.alerts WHERE stream = 'payments'
	AND (SELECT count(DISTINCT r->>'text') FROM jsonb_array_elements(reasons) r) > 1}),
		0, '  none is scored with a mixture of rule sets');
	foreach my $row (split(/\n/, $server->safe_psql('postgres', q{
SELECT DISTINCT epoch, reasons->0->>'text' FROM risk_alert.alerts
WHERE stream = 'payments' AND epoch IS NOT NULL})))
	{
		my ($epoch, $text) = split(/\|/, $row);
		push @{ $said->{$epoch}{$text} }, $name;
	}
	unlike(slurp_file($server->logfile), qr/PANIC|TRAP|signal (?:4|6|7|8|11)\b/,
		"$claim: nothing crashed by itself");
	unlike(slurp_file("$dir/$name.publish.log"), qr/number_pkey/,
		"$claim: who had the lock was alone");
	return;
}

sub check_day
{
	my ($transfers) = @_;
	my @servers = servers();
	my %said;

	ok(settled(@servers), "day $day: nothing stays prepared");
	check_round($register, $day, $transfers, \%count, \@servers, @names);
	ok(wait_until($server{node_b}, q{SELECT (SELECT count(*) FROM risk_alert.lost_parts), count(*)
FROM risk_alert.global_comparison}, '0|0'), "day $day: the promotion has lost nothing");
	ok(wait_until($_, $members, "@names"), "day $day: all are members") foreach @servers;

	agree("day $day: all nodes have the same lists", q{
SELECT list, entries, epoch, modified FROM risk_alert.lists ORDER BY list;
SELECT list, value, note, expires FROM risk_alert.list_entries ORDER BY list, value;});
	agree("day $day: what was published last is the same on all nodes", q{
SELECT epoch, definition FROM risk_alert.rule_set_history
WHERE stream = 'payments' AND epoch IS NOT NULL ORDER BY epoch DESC LIMIT 1});
	ok(wait_until(any(@servers), q{SELECT risk_alert.publish_cluster('payments') > 0}),
		"day $day: rules are published once more");
	agree("day $day: then all nodes have the same rules", q{
SELECT epoch, modified, review_at, deny_at, suppress FROM risk_alert.streams
WHERE stream = 'payments';
SELECT feature, entity, aggregate, within FROM risk_alert.features
WHERE stream = 'payments' ORDER BY 1;
SELECT rule, condition, points, severity, reason, status FROM risk_alert.rules
WHERE stream = 'payments' ORDER BY 1;});

	check_node($_, \%said) foreach @names;
	my @wrong;
	foreach my $epoch (sort { $a <=> $b } keys %said)
	{
		my $sets = $said{$epoch};
		push @wrong, "$epoch: " . join(', ', map { "$_ (@{ $sets->{$_} })" } sort keys %$sets)
		  if keys %$sets > 1;
	}
	is(join('; ', @wrong), '', "day $day: each epoch is one rule set on all nodes");

	my ($on_a, $on_b) =
	  map { $_->safe_psql('postgres', 'SELECT count(*), COALESCE(max(n), 0) FROM number') }
	  @servers[ 0, 1 ];
	like($on_a, qr/^(\d+)\|\1$/, "day $day: numbers have no gaps");
	is($on_b, $on_a, "day $day: and are the same on both nodes");
	ok(wait_until(any(@servers), q{
SELECT string_agg(concat_ws(' ', node, name, object, description, detail), '; ')
FROM risk_alert.cluster_health WHERE level = 'error'}, ''), "day $day: all are healthy");
	return;
}

# No day can follow: a server that has lost commits has not kept its word to clients
sub lagging_failover
{
	my $primary = up('node_b');
	my $round = $day + 1;
	my $shared = "SELECT count(*) FROM transfer WHERE round = $round AND participants LIKE '%,%'";

	copy_of('node_b', $spare, has_streaming => 1);
	$names->with(sub { $spare->start });
	my $pipe = start_clients(4, $round, "$dir/transfers", 0, map { ($_, where($_)) } @names);
	wait_until($spare, "SELECT ($shared) > 10");
	$spare->append_conf('postgresql.conf', "primary_conninfo = ''");
	$spare->reload;
	wait_until($spare, 'SELECT count(*) FROM pg_stat_wal_receiver', 0);
	my $received = $primary->safe_psql('postgres', $shared);
	wait_until($primary, "SELECT ($shared) > $received + 30");
	kill_node($primary);
	$spare->promote;
	$server{node_b} = $spare;
	stop_clients($pipe);
	ok(settled(servers()), 'a standby that lags takes over: nothing stays prepared');
	ok(wait_until($spare, q{SELECT (SELECT count(*) > 20 FROM risk_alert.lost_parts), count(*)
FROM risk_alert.global_comparison}, 't|0'), 'it finds transfers that have lost their part');

	my ($total, %parts) = (0);
	foreach my $name (@names)
	{
		my $xids = $spare->safe_psql('postgres', "SELECT ARRAY(SELECT xid
FROM risk_alert.lost_parts, unnest(nodes, xids) p (node, xid) WHERE node = '$name')");
		$total += $server{$name}->safe_psql('postgres', "
WITH back AS (DELETE FROM transfer WHERE xmin = ANY ('$xids') RETURNING amount)
SELECT sum(balance) - (SELECT COALESCE(sum(amount), 0) FROM back) FROM account");
		$parts{$_}++ foreach split /\n/, $server{$name}->safe_psql('postgres',
			"SELECT client, number, participants FROM transfer WHERE round = $round");
	}
	is(join(' ', grep { $parts{$_} != 1 + tr/,// } sort keys %parts), '', 'all others are whole');
	is($total, 3 * 200 * 1000, 'when those are booked back, no money is lost or made');
	return;
}

check_day(play_day()) while $day == 0 || time < $until;
lagging_failover();
cmp_ok($count{committed}, '>', 20, 'transfers have committed');
diag("days: $day; transfers: $count{committed} committed, $count{failed} failed, "
	  . "$count{unknown} unknown; "
	  . join(' ', map { "$_:$count{states}{$_}" } sort keys %{ $count{states} }));

$_->stop foreach values %server;
$service->stop;
done_testing();
