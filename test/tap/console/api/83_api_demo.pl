# The API's demo prints a curl command that works, and removes everything when it is stopped.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $home = PostgreSQL::Test::Utils::tempdir;
my $output = '';
my $demo = do {
	local %ENV = (%ENV, PG_CONFIG => own_pg_config($home), TMPDIR => $home);
	IPC::Run::start(['demo/api'], '<', \undef, '>', \$output, '2>&1');
};
END { local $?; $demo->kill_kill if $demo; }

wait_for { $demo->pump_nb; $output =~ /Ctrl-C/ || !$demo->pumpable } sub { "the demo: $output" };
unlike($output, qr/error|warning/i, 'it starts without a complaint');

my ($pay) = $output =~ /^ +(curl .*?)\n\n/ms or die $output;
local $ENV{no_proxy} = '*';
command_like([ 'sh', '-c', "$pay -sS" ], qr/"decision":"review".*is over 500.*"duplicate":$_/,
	"its payment: duplicate is $_")
  foreach qw(false true);

is(join(' ', map { (run_command([ 'sh', '-c', $_ ]))[0] =~ /"(?:decision|changed)" ?: ?"?(\w+)/ } $output =~ /^ +(curl \S+checkout.*?)\n\n/msg),
	'review true approve deny', 'its gate holds a payment, spends it after the verdict, and denies the next');

$demo->signal('TERM');
ok($demo->finish, 'it stops') or diag($output);
is(join(' ', glob("$home/risk_alert.*")), '', '  and leaves nothing');
undef $demo;

done_testing();
