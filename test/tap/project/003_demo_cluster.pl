# The demo of three nodes finds frauds that span them, and loses no alert in a crash.
#
# This runs demo/cluster on the tests' installation; 003_demo.pl covers the build that precedes it.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;
use ZooKeeper;

plan skip_all => ZooKeeper::missing() if ZooKeeper::missing();

my $home = PostgreSQL::Test::Utils::tempdir_short;
local @ENV{qw(PG_CONFIG TMPDIR PGCTLTIMEOUT)} = (own_pg_config($home), $home, 600);
delete @ENV{qw(MAKEFLAGS MAKELEVEL MFLAGS KEEP)};

# Runs a shell command, and returns its status and output
sub shell
{
	my ($command, $input) = @_;
	my $output = '';

	IPC::Run::run([ 'sh', '-c', $command ], '<', \($input // ''), '>', \$output, '2>&1');
	return ($?, $output);
}

foreach my $nodes (qw(0 2 three))
{
	my ($status, $out) = shell("make demo NODES=$nodes");
	ok($status != 0 && $out =~ /NODES must be 1 or 3/, "NODES=$nodes is refused");
}

my ($status, $out) = shell('KEEP=1 demo/cluster');
my ($stop) = $out =~ /^  (for data in .*)$/m;
END { local $?; shell($stop) if $stop; }

is($status, 0, 'the demo succeeds') or die diag($out);
note($out);
like($out, qr/card 9001 paid 6 times in an hour\D+2\D+2\D+2$/m, '  an alert counts two payments from each node');
like($out, qr/killing node_c with [1-9]\d* events queued/, '  a node crashes with events in its queue');
like($out, qr/900 payments, 9 frauds by SQL, 9 alerts: 0 lost, 0 doubled/, '  the alerts are those of plain SQL');

my ($psql) = $out =~ /^  (.*psql .*?) +# node_a$/m;
$psql .= ' -XAtq -v ON_ERROR_STOP=1';
is((shell($psql, $_))[0], 0, "KEEP=1: $_") foreach $out =~ /^  (SELECT .*;)$/mg;

# If node_c was down during a round of checks, such an alert is there already
my (undef, $unaffected) = shell($psql, q{
	INSERT INTO risk_alert.alert (stream_id, stream, lead_rule, event_time, last_event_time, score, decision, severity,
	                              rules, reasons, features, rule_set_version)
	SELECT stream_id, stream, 'protection', event_time, event_time, score, decision, severity, rules, reasons, '{}', 1
	  FROM risk_alert.alert LIMIT 1;
	SELECT lost, extra FROM comparison;});
is($unaffected, "0|0\n", 'an alert about protection is not taken for a doubled one');

# One fraud disappears from the rows, and another appears that the worker has not seen
my (undef, $compared) = shell($psql, q{
	DELETE FROM payments WHERE card_id = 9001;
	BEGIN;
	ALTER TABLE payments DISABLE TRIGGER USER;
	INSERT INTO payments SELECT -i, -1, now() + i * interval '1 second' FROM generate_series(1, 6) i;
	COMMIT;
	SELECT lost, extra FROM comparison;});
like($compared, qr/^1\|1$/m, 'the comparison notices a missing alert and a wrong one');

is((shell($stop))[0], 0, 'the command to stop the nodes works');
undef $stop;
is_deeply([ glob("$home/*") ], ["$home/pg_config"], '  and leaves nothing');

done_testing();
