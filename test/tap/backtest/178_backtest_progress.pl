# View stat_progress shows running backtests.  A cancelled or terminated backtest stops at once and
# leaves the view and no temporary files.  Large files are emptied before they are deleted.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('progress');

$node->safe_psql('postgres', q{
CREATE TABLE payments (id int PRIMARY KEY, at timestamptz);
INSERT INTO payments SELECT n, '2026-01-01'::timestamptz + n * interval '1 minute' FROM generate_series(1, 20000) n;
ANALYZE payments;
SELECT risk_alert.watch('payments', event_time => 'at');
CREATE FUNCTION slow(id int) RETURNS bool LANGUAGE plpgsql STABLE AS $$ BEGIN PERFORM pg_sleep(0.01); RETURN false; END $$;
CREATE ROLE monitor IN ROLE risk_alert_monitor;});

sub temporary_files
{
	my @files = glob($node->data_dir . '/base/pgsql_tmp/*');

	return scalar @files;
}

is($node->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.stat_progress'), 0, 'nothing runs');

foreach my $end ('pg_cancel_backend', 'pg_terminate_backend')
{
	my $session = $node->background_psql('postgres', on_error_stop => 0);
	my $pid = $session->query_safe('SELECT pg_backend_pid()');

	$session->query_until(qr/started/, qq{\\echo started\nSELECT * FROM risk_alert.rule_variants('payments', ARRAY['slow(id)']);\n});
	ok(wait_until($node, qq{
SELECT pid = $pid AND stream = 'payments' AND phase = 'evaluating rules'
	AND events_read BETWEEN 13340 AND 19999 AND events = 20000
	AND ends_at BETWEEN now() + interval '1 minute' AND now() + interval '1 day'
FROM risk_alert.stat_progress}), 'a running backtest says how far it is');
	is($node->safe_psql('postgres', 'SET ROLE monitor; SELECT stream FROM risk_alert.stat_progress'), 'payments', 'monitors see it');
	ok(temporary_files() > 0, 'it has temporary files');
	$node->safe_psql('postgres', "SELECT $end($pid)");
	ok(wait_until($node, 'SELECT count(*) = 0 FROM risk_alert.stat_progress'), "$end() ends it");
	ok(wait_until($node, "SELECT count(*) = 0 FROM pg_stat_activity WHERE pid = $pid AND state = 'active'"), 'and its query');
	is(temporary_files(), 0, 'its files are gone');
	eval { $session->quit };
}

like(($node->psql('postgres', q{SET temp_file_limit = '1MB'; SELECT FROM risk_alert.backtest('payments')}))[2],
	qr/exceeds "?temp_file_limit/, 'temp_file_limit applies');
$node->safe_psql('postgres', q{SELECT FROM risk_alert.backtest('payments')});
is(temporary_files(), 0, 'neither that backtest nor a complete one leaves files');

# Deleting a large file at once can block the disk.  An open handle shows what was left to the deletion.
$node->safe_psql('postgres', q{
CREATE TABLE wide (id int PRIMARY KEY, at timestamptz, note text);
INSERT INTO wide SELECT id, at, repeat('x', 1000) FROM payments;
SELECT risk_alert.watch('wide', event_time => 'at');
CREATE FUNCTION held(note text) RETURNS bool LANGUAGE plpgsql STABLE
	AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN false; END $$;
ALTER SYSTEM SET fsync = on;});
$node->restart;

my $waiter = q{FROM pg_locks WHERE locktype = 'advisory' AND objid = 1 AND NOT granted};

foreach my $end ('pg_advisory_unlock(1)', 'pg_cancel_backend(pid)', 'pg_terminate_backend(pid)')
{
	my $holder = $node->background_psql('postgres');
	my $session = $node->background_psql('postgres', on_error_stop => 0);

	$holder->query_safe('SELECT pg_advisory_lock(1)');
	$session->query_until(qr/started/, qq{\\echo started\nSELECT FROM risk_alert.rule_variants('wide', ARRAY['held(note)']);\n});
	wait_until($node, "SELECT count(*) = 1 $waiter") or die 'the backtest does not wait';
	open(my $rows, '<', (glob($node->data_dir . '/base/pgsql_tmp/*/rows0'))[0]) or die "no file of rows: $!";
	$holder->query_safe("SELECT $end $waiter");
	wait_until($node, q{SELECT count(*) = 0 FROM pg_ls_dir('base/pgsql_tmp')}) or die 'files are left';
	cmp_ok(-s $rows, '>', 20e6, "after $end, a large file keeps its length for the statistics");
	cmp_ok((stat $rows)[12] * 512, '<', 3e6, 'but little of its disk space');
	close $rows;
	$holder->quit;
	eval { $session->quit };
}

$node->stop;
done_testing();
