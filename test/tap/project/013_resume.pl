# A run with a record repeats only what has not passed: steps of test/steps.sh, and jobs of test/jobs.sh.

use strict;
use warnings FATAL => 'all';

use Cwd;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $tests = getcwd() . '/test';
my $dir = PostgreSQL::Test::Utils::tempdir;

# A job notes that it has run, and prints the file of its name as its result
write_file("$dir/jobs", qq{#!/usr/bin/env bash
work=\$PWD become=() JOBS=1 data_expected=1
. '$tests/jobs.sh'
for name; do
	add_job sample "\$name" 300 sh -c 'echo "\$0" >>ran; cat "\$0"' "\$name"
done
run_jobs
mkdir -p "\$LOGS"
echo "\$total_passed passed, \$total_failed failed, \$total_skipped skipped" >"\$LOGS/result"
[ \$((total_failed + total_skipped)) -eq 0 ]
}, oct 755);

# Runs two steps.  Returns the exit code, the last line, and the jobs that have run.
sub run_steps
{
	my ($record, %result) = @_;

	write_file("$dir/$_", $result{$_} // "ok 1\nok 2\n") foreach qw(a b c d);
	write_file("$dir/ran", '');
	my $output = `cd '$dir' && bash -c 'record=$record; . "$tests/steps.sh"; step one ./jobs a b; step two ./jobs c d; report_steps'`;
	return join('; ', $? >> 8, $output =~ /(.*)\n\z/, join(' ', sort split /\n/, slurp_file("$dir/ran")));
}

mkdir "$dir/record" or die "could not create the record: $!";
is(run_steps('record', d => "ok 1\nnot ok 2\n"), '1; 7 passed, 1 failed; a b c d', 'a job fails, and so does the run');
is(run_steps('record', d => ''), '1; 6 passed, 1 failed; d', 'only that job runs again, and fails if it tests nothing');
is(run_steps('record', d => "ok 1 # SKIP\n"), '1; 6 passed, 1 failed, 1 skipped; d', 'a skipped test is not recorded');
is(run_steps('record'), '0; 8 passed, 0 failed; d', 'once it passes, the run passes with the tests of all runs');
is(run_steps('record'), '0; 8 passed, 0 failed; ', '  and nothing is left to run');
is(run_steps(''), '0; 8 passed, 0 failed; a b c d', 'without a record, everything runs');

done_testing();
