# Without commit timestamps, a backtest still says what was said live after savepoints and long
# transactions.  Where that cannot be known it warns, but only if the rows share a window.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('commit_order');
my $open = $node->background_psql('postgres');
my $other = $node->background_psql('postgres');
my $day = 0;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

# Run statements in a session, and let the worker process what is committed
sub step
{
	my ($session, $sql) = @_;

	$session->query_safe($sql);
	drain($node);
	return;
}

# Each case has a day of its own
sub pay
{
	my ($id, $hour, $card) = @_;

	return sprintf q{INSERT INTO pay VALUES (%d, %d, '2026-01-%02d %02d:00');},
	  100 * $day + $id, $card // $day, $day, $hour;
}

# Return the day's live values, those of the backtest, and its warnings
sub outcome
{
	my $period = sprintf q{'2026-01-%02d', '2026-01-%02d'}, $day, $day + 1;
	my $list = q{string_agg((features ->> 'n') || CASE WHEN 'listed' = ANY (rules) THEN 'L' ELSE '' END,
		' ' ORDER BY event_key::int)};
	my $live = sql("SELECT $list FROM risk_alert.alerts WHERE event_key::int / 100 = $day");
	my (undef, $again, $stderr) =
	  $node->psql('postgres', "SELECT $list FROM risk_alert.backtest_events('pay', $period)");

	return ($live, $again, join '; ', $stderr =~ /(?:WARNING|ERROR):  (.*)/g);
}

sub reproduces
{
	my ($expected, $claim) = @_;

	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is_deeply([ outcome() ], [ $expected, $expected, '' ], $claim);
}

sql(q{
CREATE TABLE pay (id int PRIMARY KEY, card int, at timestamptz, risk int, decision text);
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', event_time => 'at', review_at => 1, suppress => '0');
SELECT risk_alert.create_list('cards');
SELECT risk_alert.create_feature('pay', 'n', 'card', 'count(*)', '6 hours');
SELECT risk_alert.create_rule('pay', 'counted', 'n > 0', 1);
SELECT risk_alert.create_rule('pay', 'listed', $$in_list('cards', card)$$, 1);});

$day++;
step($other, pay(1, 11));
step($other, 'BEGIN; SAVEPOINT s;' . pay(2, 10) . 'COMMIT');
reproduces('1 1', 'transactions that follow each other');
is(sql('SELECT count(*) FROM risk_alert.commit_order'), 0, '  leave no record');

$day++;
step($other, 'BEGIN;' . pay(1, 11) . 'SAVEPOINT s;' . pay(2, 10) . 'COMMIT');
reproduces('2 1', 'a row after a savepoint arrives with its transaction');

$day++;
step($other, 'BEGIN; SAVEPOINT s;' . pay(1, 10) . 'RELEASE s;' . pay(2, 10) . 'COMMIT');
reproduces('1 2', 'equal times before and after RELEASE');

$day++;
step($other, 'BEGIN;' . pay(3, 10) . 'SAVEPOINT s;' . pay(2, 10) . 'SAVEPOINT t;' . pay(1, 10) . 'COMMIT');
reproduces('3 2 1', 'equal times with falling keys in successive savepoints');

$day++;
step($open, 'BEGIN;' . pay(1, 10));
step($other, pay(2, 11));
step($open, 'COMMIT');
step($other, pay(3, 12));
reproduces('1 1 3', 'a long transaction arrives at its commit');

$day++;
step($open, 'BEGIN;' . pay(1, 12));
step($other, 'BEGIN;' . pay(2, 11));
sql(pay(3, 10));
drain($node);
step($other, 'COMMIT');
step($open, 'COMMIT');
reproduces('3 2 1', '  and so do two of them');

$day++;
step($open, 'BEGIN;' . pay(1, 10));
step($other, "SELECT risk_alert.list_add('cards', '$day')");
step($open, 'COMMIT');
reproduces('1L', '  which sees a list entry that was added meanwhile');

$day++;
step($open, "BEGIN; SELECT risk_alert.list_add('cards', '$day')");
step($other, pay(1, 10));
step($open, 'COMMIT');
step($other, pay(2, 11));
reproduces('1 2L', 'a list entry counts from its commit');

# The worker may take two transactions in one batch or in two
sub overlap_unseen
{
	my ($card) = @_;
	my $worker = stop_worker($node);

	$open->query_safe('BEGIN;' . pay(1, 10));
	$other->query_safe(pay(2, 11, $card));
	$open->query_safe('COMMIT');
	kill 'CONT', $worker;
	drain($node);
	return;
}
my $unknown = 'the order of arrival is not known for rows of';

$day++;
overlap_unseen($day);
is((outcome())[2], "$unknown overlapping transactions", 'an overlap that the worker has not followed');
$day++;
overlap_unseen(99);
reproduces('1 1', '  does not matter between different cards');

$day++;
step($other, pay(1, 9));
step($open, 'BEGIN;' . pay(2, 10) . q{PREPARE TRANSACTION 'p'});
step($other, pay(3, 11, 99));
step($open, q{COMMIT PREPARED 'p'});
reproduces('1 2 1', 'a prepared transaction');
step($other, pay(4, 12));
is((outcome())[2], "$unknown prepared transactions", '  is in doubt once a later row counts it');

sub add_screen
{
	my ($concurrency) = @_;

	sql(qq{CREATE OR REPLACE TRIGGER screen BEFORE INSERT ON pay FOR EACH ROW
		EXECUTE FUNCTION risk_alert.screen('risk', 'decision', 'concurrency=$concurrency')});
	return;
}

add_screen('committed');
$day++;
step($other, 'BEGIN;' . pay(1, 11) . 'SAVEPOINT s;' . pay(2, 10) . 'COMMIT');
reproduces('1 1', 'a screen does not see the later rows of its transaction');
$day++;
step($open, 'BEGIN;' . pay(1, 10));
step($other, pay(2, 11));
step($open, 'COMMIT');
is((outcome())[2], "$unknown overlapping transactions", 'screened rows that did not see each other');

add_screen('serial');
$day++;
step($open, 'BEGIN; SELECT pg_current_xact_id()');
step($other, pay(1, 10));
step($open, pay(2, 11) . 'COMMIT');
reproduces('1 2', 'a screened transaction that wrote something else first');

# A commit timestamp does not tell when a row was screened
add_screen('committed');
$day++;
$open->quit;
$other->quit;
$node->append_conf('postgresql.conf', 'track_commit_timestamp = on');
$node->restart;
$open = $node->background_psql('postgres');
step($open, 'BEGIN;' . pay(1, 10));
sql("SELECT risk_alert.list_add('cards', '$day')");
step($open, 'COMMIT');
like((outcome())[2], qr/before or after a change of list "cards"/, 'a list changed before a screened row committed');
$day++;
sql("SELECT risk_alert.list_add('cards', '$day')");
step($open, pay(1, 10));
reproduces('1L', '  and one that changed before its transaction');

$open->quit;
$node->append_conf('postgresql.conf', 'track_commit_timestamp = off');
$node->restart;

# Records are pruned by age, in portions, and can be switched off
sub retain
{
	my ($retention) = @_;

	sql("ALTER SYSTEM SET risk_alert.commit_order_retention = '$retention'");
	$node->reload;
	return wait_until($node, "SELECT current_setting('risk_alert.commit_order_retention') = '$retention'");
}

sub pay_with_savepoints
{
	$day++;
	sql('BEGIN; SAVEPOINT a;' . pay(1, 10) . 'SAVEPOINT b;' . pay(2, 11) . 'COMMIT');
	return drain($node);
}

my $records = 'SELECT count(*) FROM risk_alert.commit_order WHERE ended <> 0';
my $lost = 'the order of arrival is no longer known for rows of concurrent transactions';

pay_with_savepoints();
sql(q{UPDATE risk_alert.commit_order SET started_at = now() - interval '3 days';
	INSERT INTO risk_alert.commit_order SELECT '3', '3', 1, 1, 1, 1, true, false, '2020-01-01' FROM generate_series(1, 5000)});
pay_with_savepoints();
retain('2d');
wait_until($node, "SELECT ($records AND started_at < now() - interval '2 days') = 0");
cmp_ok(sql($records), '>', 0, 'only expired records are deleted');
reproduces('1 2', '  later rows keep their order');
$day--;
is((outcome())[2], $lost, '  and a backtest of earlier ones warns');
$day++;

# 1 MB is 8,738 records.  A new retention makes the worker look at once.
sql(q{INSERT INTO risk_alert.commit_order SELECT n::text::xid8, n::text::xid8, 1, 1, 1, 1, true, false, now()
	    FROM generate_series(1, 20000) i, LATERAL (SELECT 3 + i % 2 AS n) s;
	ANALYZE risk_alert.commit_order; ALTER SYSTEM SET risk_alert.commit_order_size = '1MB'});
retain('3d');
wait_until($node, "SELECT ($records) <= 8738");
reproduces('1 2', 'beyond their size the oldest records are deleted, and the latest keep their order');

retain('0');
wait_until($node, "SELECT ($records) = 0");
pay_with_savepoints();
is(sql($records), 0, 'with a retention of 0, nothing is recorded');
is((outcome())[2], $lost, '  and backtests warn');

retain('-1');
wait_until($node, 'SELECT max(last_xid) < pg_current_xact_id() FROM risk_alert.commit_order');
is((outcome())[2], $lost, '  also after recording has begun again');
$day += 2;
pay_with_savepoints();
reproduces('1 2', '  but not of later rows');

$node->stop;
done_testing();
