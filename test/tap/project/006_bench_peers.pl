# bench/peers notices a peer that is absent or wrong.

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

my $wrong = write_file("$home/duckdb", "#!/bin/sh\necho -1 > duckdb.csv\n");
chmod 0755, $wrong;
my ($succeeded, $out, $err) = run_bench($wrong, 'peers');
ok(!$succeeded, 'a peer that finds other events fails the run');
like($err, qr/^DuckDB found 1 events, and the worker [1-9].*\n[<>] -?\d+$/m, '  and the events are shown');

($succeeded, $out, $err) = run_bench("$home/absent", 'peers');
ok($succeeded, 'absent peers do not fail the run') or diag("$out\n$err");
like($out, qr/^  All that ran found the same [1-9]\d* events\.$/m, '  worker and backtest agree');
like($out, qr/$_ IS NOT MEASURED.*\n +micromamba /, "  it says how to install $_")
  foreach qw(FLINK DUCKDB);

done_testing();
