# Each TAP file is in one group of the schedule, and each group fits its budget.

use strict;
use warnings FATAL => 'all';

use Cwd;
use File::Path 'make_path';
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $budget = getcwd() . '/test/budget';
is((run_command([$budget]))[1], '', 'the schedule is complete, and within its budgets');

# ---- mistakes are found, in a tree with two tests ----

my $tree = PostgreSQL::Test::Utils::tempdir;
make_path("$tree/test/tap/a", "$tree/logs/19");
write_file("$tree/test/tap/a/$_.pl", '') foreach qw(old new);

sub complaints
{
	my ($lines, @folders) = @_;

	write_file("$tree/test/tap/schedule", "budget ci 10\nci a/old.pl 6\n$lines\n");
	return (run_command([ 'env', '-C', $tree, $budget, @folders ]))[1];
}

is(complaints('ci a/new.pl 4'), '', 'a group may use its whole budget');
like(complaints('ci a/new.pl 5'), qr/"ci" is 1 s over its budget/, '  but no more');
like(complaints('ci a/new.pl -'), qr/new\.pl needs its seconds/, '  and has no file without a time');
like(complaints('alone a/new.pl'), qr/new\.pl is in no group/, 'a file that no suite would run is reported');
like(complaints('cj a/new.pl 1'), qr/no group "cj"/, '  and so is a misspelled group');
like(complaints('chaos a/old.pl -'), qr/old\.pl is in 2 groups/, '  a file in two groups');
like(complaints('chaos a/gone.pl -'), qr/no file a\/gone\.pl/, '  and one that is gone');

write_file("$tree/logs/times", "7 tap-chaos test/tap/a/new.pl\n8 regress shard-1\n");
write_file("$tree/logs/19/times", "9 tap-versions test/tap/a/old.pl\n99 regress shard-1\n");
complaints("chaos a/new.pl -\nbasic regress:shard-1 1\nversions a/old.pl 1", 'logs');
is(slurp_file("$tree/test/tap/schedule"), "budget ci 10\nci a/old.pl 6\nchaos a/new.pl 7\nbasic regress:shard-1 8\nversions a/old.pl 9\n",
	'the times of a run replace those of the same group and job');

done_testing();
