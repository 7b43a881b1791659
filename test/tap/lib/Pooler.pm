# Pooler.pm
#	PgBouncer in front of a node, on a port of the loopback address.

package Pooler;

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Utils;
use RiskAlert;

my ($pgbouncer) = grep { -x } map { "$_/pgbouncer" } split(/:/, $ENV{PATH}), '/usr/sbin';

sub missing { return $pgbouncer ? '' : 'pgbouncer is not installed'; }

# It ends when the object does
sub start
{
	my ($class, $node, $port, $mode) = @_;
	my $dir = PostgreSQL::Test::Utils::tempdir('pgbouncer');

	write_file("$dir/users", qq{"postgres" ""\n"remote" "t0p-secret"\n});
	write_file("$dir/hba", "host all remote 127.0.0.1/32 scram-sha-256\nhost all all 127.0.0.1/32 trust\n");
	write_file("$dir/ini", qq{[databases]
postgres = host=@{[ $node->host ]} port=@{[ $node->port ]}
[pgbouncer]
listen_addr = 127.0.0.1
listen_port = $port
unix_socket_dir =
auth_type = hba
auth_hba_file = $dir/hba
auth_file = $dir/users
pool_mode = $mode
logfile = $dir/log
});
	my $run = IPC::Run::start([ $pgbouncer, "$dir/ini" ], '<', \undef, '>', "$dir/out", '2>&1');
	return bless { run => $run, parent => $$ }, $class;
}

sub DESTROY
{
	my ($self) = @_;
	local $? = 0;

	return if $$ != $self->{parent} || !$self->{run};
	$self->{run}->signal('KILL');
	$self->{run}->finish;
	return;
}

1;
