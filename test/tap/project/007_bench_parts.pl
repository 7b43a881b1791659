# Each part of bench/run still runs to its end.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $home = PostgreSQL::Test::Utils::tempdir;
chmod 0755, $home;

local %ENV = (%ENV, PG_CONFIG => own_pg_config($home), TMPDIR => $home);
delete @ENV{qw(MAKEFLAGS MAKELEVEL MFLAGS PGPORT PGHOST BANK KEEP)};

# 005_bench.pl, 006_bench_peers.pl and 012_bench_bank.pl run these
my %tested_elsewhere = map { $_ => 1 } qw(bank cold consume global latency peers scale windows);

my ($parts) = slurp_file('bench/run') =~ /^all_parts=\(([^)]+)\)/m or die 'bench/run has no list of parts';
foreach my $part (grep { !$tested_elsewhere{$_} } split(' ', $parts))
{
	my $output = '';
	my $succeeded = IPC::Run::run([ qw(bench/run --short --no-build), $part ], '<', \undef, '>&', \$output);

	ok($succeeded, "bench/run --short $part") or diag($output);
  SKIP:
	{
		skip 'the public data sets are not there (RISK_ALERT_DATA)', 2 if $output =~ /^Names: left out/m;
		like($output, qr/^  \S.*(?:  |measured )\d/m, '  it prints figures');
		unlike($output, qr/\b(?:nan|inf)\b/i, '  which are all numbers');
	}
}

done_testing();
