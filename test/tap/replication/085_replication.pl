# CREATE PUBLICATION ... FOR ALL TABLES contains the tables of every extension.  User tables must
# replicate, whichever side has this one, and each side's queue, alerts and rules remain its own.

use strict;
use warnings FATAL => 'all';

use File::Copy;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $errors = q{SELECT sum(value::int) FROM pg_stat_subscription_stats s, jsonb_each_text(to_jsonb(s)) WHERE key ~ 'error_count'};
my $memory = "shared_buffers = 16MB\nmax_connections = 30\n";
my %publisher = (init => { allows_streaming => 'logical' }, conf => "$memory\nlogical_decoding_work_mem = 64kB\n");

# replicate(publisher, subscriber, name, publications => ..., with => ..., db => ...): subscribe to the
# publication of that name, or those given, and wait until the tables are copied
sub replicate
{
	my ($from, $to, $name, %option) = @_;
	my $db = $option{db} // 'postgres';
	my $connstr = $from->connstr . " dbname=$db";
	my $publications = $option{publications} // $name;
	my $with = $option{with} ? "WITH ($option{with})" : '';

	$to->safe_psql($db, "CREATE SUBSCRIPTION $name CONNECTION '$connstr' PUBLICATION $publications $with");
	return copied($to, $db);
}

sub copied
{
	my ($to, $db) = @_;
	return wait_until($to, q{SELECT count(*) > 0 AND bool_and(srsubstate = 'r') FROM pg_subscription_rel}, 't', $db);
}

# caught_up(publisher, subscriber, publication): all that was committed is applied
sub caught_up
{
	my ($from, $to, $publication) = @_;
	my $lsn = $from->safe_psql('postgres', 'SELECT pg_current_wal_lsn()');
	return wait_until($from, "SELECT coalesce(bool_and(replay_lsn >= '$lsn'), false) FROM pg_stat_replication WHERE application_name = '$publication'");
}

# no_errors(node, name): no replication worker has stopped
sub no_errors
{
	my ($node, $name) = @_;
	is($node->safe_psql('postgres', $errors), 0,
		"$name: no replication worker has stopped");
}

my $ours = q{relnamespace IN ('risk_alert'::regnamespace, 'risk_alert_internal'::regnamespace) AND relkind = 'r'};
my $alerted = q{SELECT string_agg(event_key, ' ' ORDER BY event_key::int) FROM risk_alert.alert_event};
my $payments = q{CREATE TABLE payments (payment_id bigint PRIMARY KEY, card_id int, amount numeric(12,2), created_at timestamptz)};

# what else there is of ours on a node, apart from statistics, which go on by themselves
my $state = q{SELECT (SELECT jsonb_agg(s ORDER BY s) FROM risk_alert.stream s), (SELECT jsonb_agg(r ORDER BY r) FROM risk_alert.rule r),
	(SELECT jsonb_agg(l ORDER BY l) FROM risk_alert.list_entry l), (SELECT jsonb_agg(a ORDER BY a) FROM risk_alert.alert a)};

my $origin = new_node('origin', %publisher);
create_payments($origin);
$origin->safe_psql('postgres', q{
CREATE PUBLICATION everything FOR ALL TABLES;
SELECT risk_alert.create_list('shops');
SELECT risk_alert.list_add('shops', 'a');
INSERT INTO payments VALUES (1, 1, 5000, '2026-01-01Z');
});
drain($origin);

# All our tables can be written: the server refuses an UPDATE or DELETE without replica identity before
# it looks for rows
{
	my @failed;
	foreach my $table (split /\n/, $origin->safe_psql('postgres', "SELECT oid::regclass FROM pg_class WHERE $ours"))
	{
		my $column = $origin->safe_psql('postgres', "SELECT quote_ident(attname) FROM pg_attribute WHERE attrelid = '$table'::regclass AND attnum > 0 AND attgenerated = '' ORDER BY attnum LIMIT 1");
		my ($rc) = $origin->psql('postgres', "UPDATE $table SET $column = $column WHERE false; DELETE FROM $table WHERE false", on_error_stop => 1);
		push @failed, $table if $rc != 0;
	}
	is("@failed", '', 'publisher: UPDATE and DELETE work in all our tables');
}

# Decisions of global transactions are removed after their time
$origin->append_conf('postgresql.conf', "risk_alert.node_name = 'origin'\nrisk_alert.recovery_interval = 100\nrisk_alert.decision_retention = 0\n");
$origin->restart;
{
	my ($host, $port) = ($origin->host, $origin->port);
	$origin->safe_psql('postgres', qq{
CREATE TABLE moved (id int PRIMARY KEY);
CREATE SERVER origin FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '$host', port '$port', dbname 'postgres');
CREATE USER MAPPING FOR CURRENT_USER SERVER origin});
	$origin->safe_psql('postgres', q{BEGIN; SELECT risk_alert.global_execute('origin', 'INSERT INTO moved VALUES (1)'); COMMIT});
	ok(wait_until($origin, q{SELECT count(*) = 1 FROM moved}), 'publisher: a global transaction commits');
	ok(wait_until($origin, q{SELECT (SELECT count(*) FROM risk_alert.global_commit) + (SELECT count(*) FROM risk_alert.global_finished)}, 0),
		'  and its decision is removed after its time');
}

# The extension on the publisher only
{
	my $plain = new_node('plain', conf => $memory, extension => 0);
	$plain->safe_psql('postgres', "$payments; CREATE TABLE moved (id int PRIMARY KEY)");
	# a setting of the user's that the path to our output plugin has to go along with
	$origin->safe_psql('postgres', q{ALTER DATABASE postgres SET dynamic_library_path = '/nowhere:$libdir'});
	ok(replicate($origin, $plain, 'everything', with => 'binary, streaming, two_phase'), 'publisher only: the subscriber needs none of our tables');
	ok(wait_until($plain, q{SELECT subtwophasestate = 'e' FROM pg_subscription}), '  two-phase commit is on');
	$origin->safe_psql('postgres', q{
INSERT INTO payments VALUES (2, 1, 6000, '2026-01-02Z');
SELECT risk_alert.list_add('shops', 'b');
SELECT risk_alert.create_rule('payments', 'small', 'amount < 1', points => 1);
TRUNCATE risk_alert.rule_hour;
BEGIN; TRUNCATE moved, risk_alert.rule_hour; INSERT INTO moved VALUES (7); COMMIT;
});
	drain($origin);
	$origin->safe_psql('postgres', q{UPDATE payments SET amount = 7000 WHERE payment_id = 2});
	drain($origin);
	ok(caught_up($origin, $plain, 'everything'), '  nor for changes of them');
	is($plain->safe_psql('postgres', q{SELECT payment_id, amount FROM payments ORDER BY 1}), "1|5000.00\n2|7000.00", '  user tables replicate');
	is($plain->safe_psql('postgres', q{SELECT * FROM moved}), '7', '  and are truncated, with one of ours in the same statement, too');
	$origin->safe_psql('postgres', q{
BEGIN;
INSERT INTO moved SELECT generate_series(1001, 3000);
SELECT count(risk_alert.list_add('shops', g::text)) FROM generate_series(1001, 3000) g;
COMMIT;
BEGIN;
INSERT INTO moved VALUES (8);
SELECT risk_alert.list_add('shops', 'prepared');
PREPARE TRANSACTION 'both';
COMMIT PREPARED 'both'});
	ok(caught_up($origin, $plain, 'everything'), '  also for changes in large and prepared transactions');
	is($plain->safe_psql('postgres', q{SELECT count(*), min(id) FROM moved}), '2002|7', '  whose user rows arrive');
	ok(wait_until($origin, q{SELECT stream_txns > 0 FROM pg_stat_replication_slots WHERE slot_name = 'everything'}), '  one was sent before it had committed');
	no_errors($plain, 'publisher only');

	# whoever names a table of ours gets it
	$plain->safe_psql('postgres', q{DROP SUBSCRIPTION everything; TRUNCATE payments, moved; CREATE SCHEMA risk_alert;
CREATE TABLE risk_alert.list_entry (list_id int, value text, expires timestamptz, note text, added_by name, added_at timestamptz, PRIMARY KEY (list_id, value))});
	$origin->safe_psql('postgres', 'CREATE PUBLICATION entries FOR TABLE risk_alert.list_entry');
	ok(replicate($origin, $plain, 'entries', publications => 'everything, entries'), 'a publication that names a table of ours has it');
	$origin->safe_psql('postgres', q{SELECT risk_alert.list_add('shops', 'c')});
	ok(caught_up($origin, $plain, 'entries'), '  and its changes');
	is($plain->safe_psql('postgres', q{SELECT string_agg(value, ' ' ORDER BY value) FROM risk_alert.list_entry WHERE length(value) = 1}), 'a b c', '  which arrive');
	no_errors($plain, 'named table');
	$origin->safe_psql('postgres', 'CREATE PUBLICATION whole FOR TABLES IN SCHEMA risk_alert');
	is($origin->safe_psql('replication', q{SELECT count(*) FROM pg_publication_tables WHERE pubname = 'whole'}, connstr => $origin->connstr('postgres') . ' replication=database'),
		$origin->safe_psql('postgres', "SELECT count(*) FROM pg_class WHERE $ours AND relpersistence = 'p'"), 'one that names our schema has all of it');
	$plain->safe_psql('postgres', 'DROP SUBSCRIPTION entries');

	# a plugin that knows nothing of our tables sends their changes, so the subscriber must know them
	my $libdir = $origin->safe_psql('postgres', q{SELECT setting FROM pg_config WHERE name = 'PKGLIBDIR'});
	my $own = $origin->basedir . '/own';
	my $listed = q{SELECT count(*) > 0 FROM pg_publication_tables WHERE pubname = 'everything' AND schemaname = 'risk_alert'};
	my $replication = $origin->connstr('postgres') . ' replication=database';
	mkdir $own;
	copy($_, $own) foreach glob("$libdir/pgoutput.*");
	is($origin->safe_psql('replication', $listed, connstr => $replication), 'f', 'our tables are left out');
	is($origin->safe_psql('replication', $listed, connstr => "$replication options='-c dynamic_library_path=$own:$libdir'"), 't',
		'  but not if another output plugin is found first');

	# the extension comes and goes while there is a subscriber
	$_->safe_psql('postgres', 'CREATE DATABASE later') foreach $origin, $plain;
	$_->safe_psql('later', $payments) foreach $origin, $plain;
	$origin->safe_psql('later', 'CREATE PUBLICATION later FOR ALL TABLES');
	# the server's own directory, without $libdir
	$origin->safe_psql('postgres', "ALTER DATABASE later SET dynamic_library_path = '$libdir'");
	ok(replicate($origin, $plain, 'later', db => 'later'), 'a publication that is there before the extension');
	$origin->safe_psql('later', q{
CREATE EXTENSION risk_alert;
SELECT risk_alert.watch('payments', event_time => 'created_at');
SELECT risk_alert.create_rule('payments', 'large', 'amount > 1000', points => 60);
INSERT INTO payments VALUES (1, 1, 5000, '2026-01-01Z')});
	drain($origin, 'later');
	is($origin->safe_psql('later', 'SELECT count(*) FROM risk_alert.alert'), 1, '  an alert is raised');
	ok(wait_until($plain, 'SELECT count(*) FROM payments', 1, 'later'), '  the subscriber reconnects');
	$plain->safe_psql('later', 'ALTER SUBSCRIPTION later REFRESH PUBLICATION');
	$origin->safe_psql('later', q{INSERT INTO payments VALUES (2, 1, 5000, '2026-01-01Z')});
	drain($origin, 'later');
	ok(caught_up($origin, $plain, 'later'), '  replication goes on, and REFRESH PUBLICATION finds none of our tables');
	$origin->safe_psql('later', q{
BEGIN;
SELECT risk_alert.create_list('last');
INSERT INTO payments VALUES (3, 1, 5000, '2026-01-01Z');
DROP EXTENSION risk_alert CASCADE;
COMMIT});
	$_->safe_psql('later', 'CREATE SCHEMA IF NOT EXISTS risk_alert; CREATE TABLE risk_alert.own (id int PRIMARY KEY)') foreach $origin, $plain;
	$plain->safe_psql('later', 'ALTER SUBSCRIPTION later REFRESH PUBLICATION');
	$origin->safe_psql('later', 'INSERT INTO risk_alert.own VALUES (1); INSERT INTO payments VALUES (4)');
	ok(wait_until($plain, 'SELECT count(*) FROM risk_alert.own', 1, 'later'), '  when the extension is gone, nothing is left out any more');
	ok(wait_until($plain, 'SELECT count(*) FROM payments', 4, 'later'), '  all user rows have arrived');
	is($plain->safe_psql('later', $errors), 1, '  and it has had no other error');
	$plain->safe_psql('later', 'DROP SUBSCRIPTION later');
	$plain->stop;

	# another output plugin is found as ever
	my @recvlogical = ('pg_recvlogical', '-d', $origin->connstr('postgres'), '-S', 'other');
	$origin->command_ok([ @recvlogical, '--create-slot', '-P', 'test_decoding' ], 'another output plugin: is found');
	$origin->safe_psql('postgres', 'INSERT INTO moved VALUES (9)');
	my $end = $origin->safe_psql('postgres', 'SELECT pg_current_wal_lsn()');
	$origin->command_like([ @recvlogical, '--start', '--no-loop', '-E', $end, '-f', '-' ], qr/table public\.moved: INSERT: id\[integer\]:9/, '  and works');
	$origin->command_ok([ @recvlogical, '--drop-slot' ], '  and leaves');
}

# The extension on both
{
	my $both = new_node('both', conf => $memory);
	create_payments($both);
	$both->safe_psql('postgres', q{
CREATE TABLE moved (id int PRIMARY KEY);
SELECT risk_alert.create_list('own'); SELECT risk_alert.list_add('own', 'x');
INSERT INTO payments VALUES (1001, 9, 5000, '2026-01-01Z')});
	drain($both);
	my $before = $both->safe_psql('postgres', $state);

	# check_setup() says what is next
	my $finding = q{SELECT level, description FROM risk_alert.check_setup() WHERE name = 'subscription'};
	my $remedy = q{SELECT remediation FROM risk_alert.check_setup() WHERE name = 'subscription'};
	my $connstr = $origin->connstr . ' dbname=postgres';
	$both->safe_psql('postgres', "CREATE SUBSCRIPTION everything CONNECTION '$connstr' PUBLICATION everything WITH (enabled = false, create_slot = false)");
	is($both->safe_psql('postgres', $finding), 'info|a subscription has yet to copy the table', 'both: check_setup() tells what will happen to copied rows');
	$both->safe_psql('postgres', 'ALTER TABLE payments ENABLE ALWAYS TRIGGER risk_alert_capture');
	is($both->safe_psql('postgres', $finding), 'warning|rows that a subscription copies are scored as new events', '  warns of ENABLE ALWAYS meanwhile');
	$both->safe_psql('postgres', $both->safe_psql('postgres', $remedy));
	is($both->safe_psql('postgres', $finding), 'info|a subscription has yet to copy the table', '  with a remedy that works');
	$origin->safe_psql('postgres', q{SELECT pg_create_logical_replication_slot('everything', 'pgoutput')});
	$both->safe_psql('postgres', 'ALTER SUBSCRIPTION everything ENABLE');
	ok(copied($both), 'both: the subscriber copies');
	$origin->safe_psql('postgres', q{
INSERT INTO payments VALUES (3, 1, 5000, '2026-01-03Z');
SELECT risk_alert.list_add('shops', 'd');
SELECT risk_alert.list_remove('shops', 'a');
SELECT risk_alert.alter_rule('payments', 'small', points => 2);
});
	drain($origin);
	ok(caught_up($origin, $both, 'everything'), '  and applies');
	drain($both);
	is($both->safe_psql('postgres', 'SELECT count(*) FROM payments'), 4, '  user rows arrive');
	is($both->safe_psql('postgres', $alerted), '1001', '  no event is scored on both sides');
	is($both->safe_psql('postgres', $state), $before, '  configuration and alerts of the subscriber are its own');
	is($origin->safe_psql('postgres', $alerted), '1 2 3', '  and those of the publisher are there once');
	no_errors($both, 'both');

	# asked for, after the copy
	is($both->safe_psql('postgres', $finding), 'warning|rows that arrive by logical replication are not captured', 'both: after the copy check_setup() tells how to have new rows scored on the subscriber, too');
	$both->safe_psql('postgres', $both->safe_psql('postgres', $remedy));
	is($both->safe_psql('postgres', $finding), '', '  and is content then');
	$origin->safe_psql('postgres', q{INSERT INTO payments VALUES (4, 1, 5000, '2026-01-04Z')});
	ok(wait_until($both, $alerted, '4 1001'), '  they are, and copied ones are not');

	# and before it
	$both->safe_psql('postgres', 'DROP SUBSCRIPTION everything');
	$both->safe_psql('postgres', 'TRUNCATE payments, moved');
	ok(replicate($origin, $both, 'everything'), 'both: with ENABLE ALWAYS before the copy');
	ok(wait_until($both, $alerted, '1 2 3 4 1001'), '  copied rows are scored as new ones');
	$both->safe_psql('postgres', 'DROP SUBSCRIPTION everything');
	$both->stop;
}
$origin->stop;

# The extension on the subscriber only, and a partitioned stream
{
	my $source = PostgreSQL::Test::Cluster->new('source');
	$source->init(allows_streaming => 'logical', extra => [ '--username=postgres', '--encoding=UTF8', '--locale=C' ]);
	$source->append_conf('postgresql.conf', $memory);
	$source->start;
	my $sink = new_node('sink', conf => $memory);
	my $table = q{
CREATE TABLE pay (id int, card int, at timestamptz, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE pay_1 PARTITION OF pay FOR VALUES FROM ('2026-01-01Z') TO ('2026-02-01Z');
CREATE TABLE pay_2 PARTITION OF pay FOR VALUES FROM ('2026-02-01Z') TO ('2026-03-01Z');
CREATE INDEX ON pay (card, at);};
	$source->safe_psql('postgres', "$table CREATE PUBLICATION everything FOR ALL TABLES;
INSERT INTO pay VALUES (1, 1, '2026-01-31 23:00Z'), (2, 1, '2026-01-31 23:10Z'), (3, 1, '2026-02-01 00:10Z')");
	$sink->safe_psql('postgres', "$table
SELECT risk_alert.watch('pay', event_time => 'at');
SELECT risk_alert.create_feature('pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('pay', 'any', 'n > 0', points => 60);");
	ok(replicate($source, $sink, 'everything'), 'subscriber only: it copies');

	my $n = q{SELECT features->>'n' FROM risk_alert.risk_assess('pay', '{"id": 0, "card": 1, "at": "2026-02-01 01:00Z"}')};
	$sink->safe_psql('postgres', q{INSERT INTO pay VALUES (100, 1, '2026-02-01 00:20Z')});
	drain($sink);
	is($sink->safe_psql('postgres', $n), 5, '  copied rows are history');
	is($sink->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.alert_event'), 1, '  and are not scored');
	my $backtest = q{SELECT count(*) FROM risk_alert.backtest('pay')};
	like(($sink->psql('postgres', $backtest))[2], qr/by logical replication that are not captured/, '  of which a backtest warns');
	$source->safe_psql('postgres', 'TRUNCATE pay_1');
	ok(caught_up($source, $sink, 'everything'), 'TRUNCATE of a partition is applied');
	drain($sink);
	is($sink->safe_psql('postgres', $n), 3, '  and voids the windows');
	$source->safe_psql('postgres', 'TRUNCATE pay');
	ok(caught_up($source, $sink, 'everything'), 'TRUNCATE of the partitioned table is applied');
	drain($sink);
	is($sink->safe_psql('postgres', $n), 1, '  and voids them, too');

	$sink->safe_psql('postgres', 'ALTER TABLE pay ENABLE ALWAYS TRIGGER risk_alert_capture');
	$source->safe_psql('postgres', q{INSERT INTO pay VALUES (4, 2, '2026-02-02Z')});
	ok(wait_until($sink, 'SELECT count(*) FROM risk_alert.alert_event', 2), 'ENABLE ALWAYS on the partitioned table holds for its partitions');
	unlike(($sink->psql('postgres', $backtest))[2], qr/not captured|ERROR/, '  and ends the warning of backtests');
	no_errors($sink, 'subscriber only');
	$sink->safe_psql('postgres', 'DROP SUBSCRIPTION everything');
}

done_testing();
