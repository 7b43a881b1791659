# bench/peers notices a peer that is absent or wrong, and bench/chart.py reads what bench/run prints.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $home = PostgreSQL::Test::Utils::tempdir;
chmod 0755, $home;

# Runs a command, and returns whether it succeeded, its output and its errors
sub run_program
{
	my ($out, $err) = ('', '');
	my $succeeded = IPC::Run::run([@_], '<', \undef, '>', \$out, '2>', \$err);
	return ($succeeded, $out, $err);
}

# Runs parts of the benchmark without Flink, and with the given program as DuckDB
sub run_bench
{
	my ($duckdb, @parts) = @_;
	local %ENV = (%ENV, PG_CONFIG => own_pg_config($home), TMPDIR => $home,
		PEERS_EVENTS => 10000, FLINK_HOME => "$home/absent", DUCKDB => $duckdb);
	delete @ENV{qw(MAKEFLAGS MAKELEVEL MFLAGS PGPORT PGHOST)};
	return run_program(qw(bench/run --short --no-build), @parts);
}

sub run_chart
{
	my ($output) = @_;
	return run_program('python3', 'bench/chart.py', write_file("$home/output", $output),
		"$home/chart.svg");
}

my $wrong = write_file("$home/duckdb", "#!/bin/sh\necho -1 > duckdb.csv\n");
chmod 0755, $wrong;
my ($succeeded, $out, $err) = run_bench($wrong, 'peers');
ok(!$succeeded, 'a peer that finds other events fails the run');
like($err, qr/^DuckDB found 1 events, and the worker [1-9].*\n[<>] -?\d+$/m, '  and the events are shown');

($succeeded, $out, $err) = run_bench("$home/absent", qw(peers cold latency));
ok($succeeded, 'absent peers do not fail the run') or diag("$out\n$err");
like($out, qr/^  All that ran found the same [1-9]\d* events\.$/m, '  worker and backtest agree');
like($out, qr/$_ IS NOT MEASURED.*\n +micromamba /, "  it says how to install $_")
  foreach qw(FLINK DUCKDB);

($succeeded, undef, $err) = run_chart($out);
ok(!$succeeded && !-e "$home/chart.svg", 'there is no chart without the peers');
like($err, qr/lacks a figure.*Flink/, '  and the message says so');

# Fill in the rows of the absent peers
$out =~ s/^  (Flink SQL|DuckDB) +-$/  $1 9.9    12345    1.00/mg;
$out =~ s/^( +floor in the same run) .*$/$1  77.7  88.8  99.9/mg;
($succeeded, undef, $err) = run_chart($out);
ok($succeeded, 'a complete output gives a chart') or diag($err);
my $chart = slurp_file("$home/chart.svg");
like($chart, qr/>\Q$_\E 9\.9\b.*\n.*\n.*>12,300</, "  with the rate of $_")
  foreach 'Flink SQL', 'DuckDB';
is(scalar(() = $chart =~ />77\.70</g), 2, '  and the median latency of a durable INSERT at both rates');

done_testing();
