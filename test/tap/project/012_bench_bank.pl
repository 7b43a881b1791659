# A tenth of "bench/run bank": no payment is unscored or wrongly decided, in any disturbance.
# Its screen has a timeout, so this file needs the machine for itself.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $home = PostgreSQL::Test::Utils::tempdir;
chmod 0755, $home;

my ($out, $err) = ('', '');
{
	local %ENV = (%ENV, PG_CONFIG => own_pg_config($home), TMPDIR => $home, BANK => 'small');
	delete @ENV{qw(MAKEFLAGS MAKELEVEL MFLAGS PGPORT PGHOST KEEP)};
	IPC::Run::run([qw(bench/run --no-build bank)], '<', \undef, '>', \$out, '2>', \$err);
	is($?, 0, 'BANK=small bench/run bank') or diag("$out\n$err");
}
note($out);

my $phases = 0;
while ($out =~ /^  (\S.*?) +\d+(?: +\d+\.\d){5} +(\d+) +(\d+) +(\d+)$/mg)
{
	my ($phase, $unscored, $compared, $wrong) = ($1, $2, $3, $4);

	$phases++;
	cmp_ok($compared, '>', 75, "$phase: stored and refused payments are compared with SQL");
	is("$unscored $wrong", '0 0', '  none is unscored or wrong');
}
is($phases, 8, 'all phases are reported');
is(scalar(() = $out =~ /^  target: .* measured \d.*(?:reached|missed)$/mg), 6, 'and all ratios');
is(scalar(() = $out =~ /^  \S.*?(?: +[\d.]+){3} {8,}\d+\.\d\d$/mg), 5, 'and the figures beside the trigger');

done_testing();
