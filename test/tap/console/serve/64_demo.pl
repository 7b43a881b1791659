# The console's demo prints an address and log-ins that work, has payments that wait and data for each screen,
# keeps payments coming, and removes everything when it is stopped.

use strict;
use warnings FATAL => 'all';

use Console;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $home = PostgreSQL::Test::Utils::tempdir;
my $output = '';
my $demo = do {
	local %ENV = (%ENV, PG_CONFIG => own_pg_config($home), TMPDIR => $home, CUSTOMERS => 140);
	IPC::Run::start(['demo/console'], '<', \undef, '>', \$output, '2>&1');
};
END { local $?; $demo->kill_kill if $demo; }

wait_for { $demo->pump_nb; $output =~ /Ctrl-C/ || !$demo->pumpable } sub { "the demo: $output" };
my ($url) = $output =~ m{console is at (http://127\.0\.0\.1:\d+)$}m or die $output;
unlike($output, qr/error|warning/i, 'it starts without a complaint');

my ($analyst, $approver) = map { console_at($url)->login($_, $output =~ /^ +$_ +(\w+) /m) } qw(analyst approver);

sub rows
{
	my ($client, $route, %arguments) = @_;
	my $reply = $client->call($route, \%arguments);

	return @{ $reply->{rows} // die $reply->{content} };
}

cmp_ok(scalar rows($analyst, 'queue', queue => $_, max_rows => 50), '>', 0, "there are $_ alerts")
  foreach qw(open resolved);
my ($sql) = $output =~ /^ +(\S+psql '.*')$/m;
{
	local $ENV{PGPASSWORD} = ($output =~ /^ +analyst +(\w+) /m)[0];
	command_like([ 'sh', '-c', qq{$sql -XAtc "SELECT count(*) >= 10 FROM risk_alert.reviews WHERE state = 'waiting'"} ],
		qr/^t$/, 'payments wait for a verdict');
}
my %entries = map { $_->{list} => $_->{entries} } rows($analyst, 'list_sizes');
ok((grep { $_->{may_change} && $entries{ $_->{list} } > 0 } rows($analyst, 'lists')), 'the analyst may change a list');
ok((rows($approver, 'rights'))[0]{approval}, 'changes need approval');

my ($proposal) = rows($approver, 'proposals');
is($approver->call('approve', $proposal)->{status}, 200, 'a proposal waits, which the approver can approve');

sub scored
{
	return (grep { $_->{stream} eq 'payments' } rows($analyst, 'stream_status'))[0]{scored};
}

my $scored = scored();
ok((wait_for { scored() > $scored } 'a payment'), 'payments keep coming');

$demo->signal('TERM');
ok($demo->finish, 'it stops') or diag($output);
is(join(' ', glob("$home/risk_alert.*")), '', '  and leaves nothing');
undef $demo;

done_testing();
