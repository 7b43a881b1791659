# Rows that risk_alert.screen() refuses are recorded whatever happens to the session, within the
# memory reserved for them, and separately for each database.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('refused');
my @databases = ('postgres', 'other', 'third');

$node->safe_psql('postgres', "CREATE DATABASE $_") foreach @databases[ 1, 2 ];
foreach my $db (@databases)
{
	$node->safe_psql($db, 'CREATE EXTENSION risk_alert') if $db ne 'postgres';
	$node->safe_psql($db, q{
CREATE TABLE payments (id int PRIMARY KEY, amount int, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('payments', event_time => 'at');
SELECT risk_alert.create_rule('payments', 'large', 'amount > 100', points => 100, alert_on_refusal => false);
SELECT risk_alert.add_screen('payments', on_deny => 'skip');
});
}

sub refuse
{
	my ($db, $from, $to) = @_;
	$node->safe_psql($db, "INSERT INTO payments SELECT g, 1000 FROM generate_series($from, $to) g");
	return;
}

# How many rows there are, and how many different ones
sub recorded
{
	my ($db) = @_;
	return split(/\|/, $node->safe_psql($db,
		'SELECT count(*), count(DISTINCT event_key) FROM risk_alert.refused_events'));
}

sub counted
{
	my ($db) = @_;
	return split(/\|/, $node->safe_psql($db,
		'SELECT skipped, unrecorded FROM risk_alert.stat_screen'));
}

# Each database has its own
refuse('postgres', 1, 3);
refuse('other', 1, 5);
drain($node, $_) foreach @databases;
is(join(' ', recorded('postgres')), '3 3', 'the rows of one database');
is(join(' ', recorded('other')), '5 5', 'the rows of another one');

# As long as their workers can't write, two databases fill the memory
{
	my @locks = map { $node->background_psql($_) } @databases[ 0, 1 ];
	$_->query_safe('BEGIN; LOCK TABLE risk_alert.refused_event') foreach @locks;
	refuse('postgres', 1001, 21000);
	refuse('other', 1001, 21000);

	refuse('third', 1, 1000);
	drain($node, 'third');
	is(join(' ', recorded('third')), '1000 1000', 'a third database has room nevertheless');

	my $drained = $node->safe_psql('postgres', q{
INSERT INTO payments VALUES (4, 1);
SELECT risk_alert.drain('0.1 s')});
	is($drained, 'f', 'drain() waits for refused rows');
	ok(wait_until($node, 'SELECT processed >= 1 FROM risk_alert.stat_streams'),
		'  and events are processed meanwhile');
	$_->query_safe('COMMIT') foreach @locks;
	$_->quit foreach @locks;
}
foreach my $db (@databases[ 0, 1 ])
{
	drain($node, $db);
	my ($refused, $unrecorded) = counted($db);
	my ($rows) = recorded($db);
	cmp_ok($unrecorded, '>', 0, "$db: not all of them fit");
	is($rows + $unrecorded, $refused, '  and the others are counted');
	cmp_ok($rows, '>', 1000, '  a thousand do');
	refuse($db, 30001, 30002);
	drain($node, $db);
	is((recorded($db))[0], $rows + 2, '  now there is room again');
}

# What can't be written is given up after some tries, and counted
{
	my ($before) = recorded('other');
	my (undef, $unrecorded) = counted('other');
	$node->safe_psql('other',
		'ALTER TABLE risk_alert.refused_event ADD CONSTRAINT few CHECK (score < 100) NOT VALID');
	refuse('other', 35001, 35001);
	ok(wait_until($node, "SELECT unrecorded = $unrecorded + 1 FROM risk_alert.stat_screen", 't', 'other'),
		'a row that the table does not take');
	$node->safe_psql('other', 'ALTER TABLE risk_alert.refused_event DROP CONSTRAINT few');
	refuse('other', 35002, 35002);
	drain($node, 'other');
	is((recorded('other'))[0], $before + 1, '  is in nobody\'s way');
}

# A database that is dropped leaves its memory to others
{
	my $lock = $node->background_psql('third');
	$lock->query_safe('BEGIN; LOCK TABLE risk_alert.refused_event');
	refuse('third', 1001, 21000);
	$node->safe_psql('postgres', 'DROP DATABASE third WITH (FORCE)');
	$lock->{run}->kill_kill;
	my ($before) = recorded('postgres');
	refuse('postgres', 40001, 40002);
	drain($node);
	is((recorded('postgres'))[0], $before + 2, 'after DROP DATABASE others go on');
}

# SIGKILL of the session right after the refusal: the server restarts, and what the worker had not
# written yet is gone.  Nothing is there twice, and it goes on.
{
	# the worker doesn't wait for the disk, so the latest rows could be gone, too
	$node->safe_psql('postgres', 'CHECKPOINT');
	my ($before) = recorded('postgres');
	my $session = $node->background_psql('postgres', on_error_stop => 0);
	my $pid = $session->query_safe('SELECT pg_backend_pid()');
	$session->query_safe('BEGIN; INSERT INTO payments VALUES (50001, 1000)');
	kill('KILL', $pid);
	$session->{run}->kill_kill;
	wait_for_restart($node);
	my ($after, $different) = recorded('postgres');
	ok($after == $before || $after == $before + 1, 'after a crash the row is there once, or not');
	is($after, $different, '  and no other one twice');
	refuse('postgres', 50002, 50002);
	drain($node);
	is((recorded('postgres'))[0], $after + 1, '  and further ones are recorded');
}

# A new worker counts shadow rules for the refusals that it finds waiting
{
	$node->safe_psql('postgres', q{
CREATE TABLE tried (LIKE payments INCLUDING ALL);
SELECT risk_alert.watch('tried', event_time => 'at');
SELECT risk_alert.create_rule('tried', 'large', 'amount > 100', points => 100, alert_on_refusal => false);
SELECT risk_alert.create_rule('tried', 'trial', 'amount > 500', status => 'shadow');
SELECT risk_alert.add_screen('tried', on_deny => 'skip');});
	my $worker = stop_worker($node);

	$node->safe_psql('postgres', 'INSERT INTO tried VALUES (1, 200), (2, 1000)');
	kill('TERM', $worker);
	kill('CONT', $worker);
	drain($node);
	is($node->safe_psql('postgres', q{SELECT evaluated, fired FROM risk_alert.stat_rules WHERE rule = 'trial'}),
		'2|1', 'shadow rules count the rows that were refused before the worker started');

	$node->safe_psql('postgres', q{
CREATE TABLE notes AS SELECT 1000 AS amount;
SELECT risk_alert.create_reference('tried', 'note', 'notes', 'note.amount = event.amount');
SELECT risk_alert.create_rule('tried', 'noted', 'note.amount IS NOT NULL', status => 'shadow')});
	my $migration = $node->background_psql('postgres');
	$migration->query_safe('BEGIN; LOCK TABLE notes');
	$node->safe_psql('postgres', 'INSERT INTO tried VALUES (3, 200), (4, 1000)');
	wait_until($node, q{SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'tried'}, 4);
	$migration->quit;
	ok(wait_until($node, q{SELECT evaluated, fired FROM risk_alert.stat_rules WHERE rule = 'noted'}, '2|1'),
		'  and those that were refused while a referenced table was locked');
}

$node->stop;
done_testing();
