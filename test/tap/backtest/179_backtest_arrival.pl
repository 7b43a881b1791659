# A backtest scores each event with the data that the worker had, even if events arrived late: in
# transactions that committed late, were prepared, or had savepoints.  If a dump or transaction ID
# wraparound has destroyed the arrival order, event time is used.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('arrival', conf => "track_commit_timestamp = on\n");
my $differs = q{
SELECT event_key, a.features ->> 'n', b.features ->> 'n'
FROM (SELECT * FROM risk_alert.alerts) a FULL JOIN risk_alert.backtest_events('pay') b USING (event_key)
WHERE a.features IS DISTINCT FROM b.features ORDER BY event_key};
my $counted = q{SELECT event_key, features ->> 'n' FROM risk_alert.backtest_events('pay') WHERE event_key LIKE '%s%%' ORDER BY event_key};

# Statements, and then the worker has seen what they have committed
sub step
{
	my ($sql) = @_;

	$node->safe_psql('postgres', $sql);
	drain($node, 'postgres');
	return;
}

$node->safe_psql('postgres', q{
CREATE TABLE pay (what text PRIMARY KEY, card int, at timestamptz);
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', event_time => 'at', review_at => 1, suppress => '0 seconds');
SELECT risk_alert.create_feature('pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('pay', 'everything', 'true', points => 1);});

step(q{BEGIN; INSERT INTO pay VALUES ('prepared, late', 1, '2026-01-01 10:00'); PREPARE TRANSACTION 'late'});
step(q{INSERT INTO pay VALUES ('prepared, between', 1, '2026-01-01 11:00')});
step(q{COMMIT PREPARED 'late'});
step(q{INSERT INTO pay VALUES ('prepared, next', 1, '2026-01-01 12:00')});

step(q{BEGIN; INSERT INTO pay VALUES ('savepoint, second', 2, '2026-01-01 11:00');
SAVEPOINT s; INSERT INTO pay VALUES ('savepoint, first', 2, '2026-01-01 10:00'); COMMIT});

step(q{INSERT INTO pay VALUES ('simple, second', 3, '2026-01-01 11:00')});
step(q{INSERT INTO pay VALUES ('simple, first', 3, '2026-01-01 10:00')});

is($node->safe_psql('postgres', sprintf $counted, 'prepared'), "prepared, between|1\nprepared, late|1\nprepared, next|3",
	'with commit timestamps, a prepared transaction came when it was committed');
is($node->safe_psql('postgres', sprintf $counted, 'savepoint'), "savepoint, first|1\nsavepoint, second|2",
	'  and rows behind a savepoint with the others of their transaction');
is($node->safe_psql('postgres', sprintf $counted, 'simple'), "simple, first|1\nsimple, second|1", '  and of others each one by itself');
is($node->safe_psql('postgres', $differs), '', '  as the worker has it');

my $clock = q{SELECT fired FROM risk_alert.rule_variants('pay', ARRAY[$$what = 'clock' AND now() > '%s' AND now() < '%s'$$])};
my $before = $node->safe_psql('postgres', 'SELECT clock_timestamp()');
step(q{INSERT INTO pay VALUES ('clock', 5, '2001-01-01')});
my $after = $node->safe_psql('postgres', 'SELECT clock_timestamp()');
my ($status, $fired, $warnings) = $node->psql('postgres', sprintf $clock, $before, $after);
is("$fired|$warnings", '1|', '  and now() is the time of the commit, without a warning');

# as the apply worker of a subscription does, which has the commit time of the publisher
step(q{INSERT INTO pay VALUES ('replicated, local', 6, '2026-01-01 11:00')});
step(q{SELECT pg_replication_origin_create('publisher')});
step(q{SELECT pg_replication_origin_session_setup('publisher');
BEGIN; SELECT pg_replication_origin_xact_setup('0/1', '2001-01-01');
INSERT INTO pay VALUES ('replicated, remote', 6, '2026-01-01 10:00'); COMMIT});
is($node->safe_psql('postgres', sprintf $counted, 'replicated'), "replicated, local|1\nreplicated, remote|1",
	'a replicated row came when it was applied');

# rows are inserted one by one, and the table is watched when they are there
my $dump = $node->basedir . '/inserts.sql';
$node->command_ok([ 'pg_dump', '--inserts', '-f', $dump, $node->connstr('postgres') ], 'the database is dumped');
$node->safe_psql('postgres', 'CREATE DATABASE restored');
$node->command_ok([ 'psql', '-X', '-q', '-v', 'ON_ERROR_STOP=1', '-f', $dump, $node->connstr('restored') ], '  and restored');
is($node->safe_psql('restored', sprintf $counted, 'simple'), "simple, first|1\nsimple, second|2", '  then nobody knows what came late');

my $activity = q{SELECT description FROM risk_alert.check_setup() WHERE name = 'activity'};
wait_for_worker($node, 'restored');
drain($node, 'restored');
is($node->safe_psql('restored', $activity), 'no row has been inserted since the restore', '  and check_setup() knows of the dump');

$node->append_conf('postgresql.conf', 'track_commit_timestamp = off');
$node->restart;
(undef, my $different, $warnings) = $node->psql('postgres', $differs);
is($different, 'prepared, between|1|2', 'without commit timestamps, only COMMIT PREPARED is not known');
like($warnings, qr/not known for rows of prepared transactions.*"prepared, between"/s, '  which a warning says');

$node->safe_psql('postgres', 'VACUUM FREEZE pay');
is($node->safe_psql('postgres', sprintf $counted, 'simple'), "simple, first|1\nsimple, second|1", 'frozen rows have come when they came');
$node->stop;
$node->command_ok([ 'pg_resetwal', '--epoch=1', $node->data_dir ], 'four billion transactions later');
$node->start;
is($node->safe_psql('postgres', sprintf $counted, 'simple'), "simple, first|1\nsimple, second|2", '  they may be older than they seem');
$node->safe_psql('postgres', q{INSERT INTO pay VALUES ('new, second', 4, '2026-01-01 11:00')});
$node->safe_psql('postgres', q{INSERT INTO pay VALUES ('new, first', 4, '2026-01-01 10:00')});
is($node->safe_psql('postgres', sprintf $counted, 'new'), "new, first|1\nnew, second|1", '  and others are not');

$node->stop;
done_testing();
