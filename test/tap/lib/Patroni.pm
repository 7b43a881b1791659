# Patroni.pm
#	Private Patroni clusters for tests: servers that Patroni starts, watches and
#	promotes, on the loopback address, with ZooKeeper.pm's servers as their store.
#
#	my $patroni = Patroni->new($zookeeper, $yml, 'pg1', 'pg2');	# $yml: patroni.yml of a member
#	$patroni->start;						# does not wait
#	$patroni->wait_for_role('pg1', 'leader');	# the first one is the primary at first
#	$patroni->wait_for_role('pg2', 'sync_standby');
#	$patroni->node('pg1');					# PostgreSQL::Test::Cluster, for queries
#	$patroni->primary;						# another one, which leads to whoever is the primary
#	$patroni->restart('pg1'); $patroni->switchover('pg1'); $patroni->kill9('pg1'); $patroni->stop;
#
# Patroni restarts a server that has stopped, so Patroni must be stopped before its server.  This
# module does that at the end of a test, and test/run does it after an interrupted test.

package Patroni;

use strict;
use warnings FATAL => 'all';

use HTTP::Tiny;
use JSON::PP;
use POSIX ();
use Ports;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Time::HiRes qw(sleep time);
use ZooKeeper;

my @ours;

END
{
	my $status = $?;
	$_->[0] == $$ && $_->[1]->stop('immediate') foreach @ours;
	$? = $status;
}

# Whether it can be run here; else why not
sub missing
{
	return ZooKeeper::missing() if ZooKeeper::missing();
	return 'patroni is not installed' unless grep { -x "$_/patroni" } split /:/, $ENV{PATH};
	return;
}

sub new
{
	my ($class, $zookeeper, $yml, @names) = @_;
	my $self = bless { names => \@names }, $class;

	foreach my $name (@names)
	{
		my $node = PostgreSQL::Test::Cluster->new($name);
		my ($port) = free_ports(1);

		mkdir $node->basedir;
		$self->{node}{$name} = $node;
		$self->{url}{$name} = "http://127.0.0.1:$port";
		$self->{file}{$name} = write_file($node->basedir . '/patroni.yml', _fitted($yml, $zookeeper, $node, $port));
	}
	push @ours, [ $$, $self ];
	return $self;
}

# A file of settings as users have it, with the addresses, folders and roles of a test, and quick
sub _fitted
{
	my ($yml, $zookeeper, $node, $port) = @_;
	my $bindir = `pg_config --bindir` =~ s/\n//r;
	my $hosts = $zookeeper->hosts;
	my @changes = (
		[ qr/^name: \K\w+/m, $node->name ],
		[ qr/[\d.]+:8008/, "127.0.0.1:$port" ],
		[ qr/[\d.]+:5432/, '127.0.0.1:' . $node->port ],
		[ qr/^  hosts: \K\[.*\]/m, "'$hosts'" ],
		[ qr/zookeeper_hosts: \K'.*'/, "'$hosts'" ],
		[ qr/^  data_dir: \K.*/m, $node->data_dir ],
		[ qr/^  bin_dir: \K.*/m, $bindir ],
		[ qr/local all all \Kpeer/, 'trust' ],
		[ qr/[\d.]+\/24/, '127.0.0.1/32' ],
		[ qr/^bootstrap:\n\K/m, "  initdb: [no-sync]\n" ],
		[ qr/^  dcs:.*\n\K/m, "    ttl: 20\n    loop_wait: 1\n    retry_timeout: 3\n" ],
		[ qr/^postgresql:\n\K/m, '  pgpass: ' . $node->basedir . "/pgpass\n  basebackup: [{checkpoint: fast}, no-sync]\n"
			  . "  parameters: {unix_socket_directories: '" . $node->host . "', fsync: 'off'}\n" ]);

	foreach my $change (@changes)
	{
		my ($from, $to) = @$change;
		$yml =~ s/$from/$to/g or die "the settings of Patroni have no $from";
	}
	return $yml;
}

sub node { my ($self, $name) = @_; return $self->{node}{$name}; }

sub primary
{
	my ($self) = @_;
	my @nodes = map { $self->{node}{$_} } @{ $self->{names} };
	return bless { %{ $nodes[0] }, places => "host='" . join(',', map { $_->host } @nodes) . "' port=" . join(',', map { $_->port } @nodes) }, 'Patroni::Primary';
}

# The members, or all.  Who comes first makes the cluster, the others copy it.
sub start
{
	my ($self, @names) = @_;

	foreach my $name (@names ? @names : @{ $self->{names} })
	{
		$self->_start($name);
		my $log = $self->{node}{$name}->logfile;
		_until(sub { -e $log && slurp_file($log) =~ /INFO: (trying to|waiting for leader to) bootstrap|INFO: no action/ }, "$name does not begin");
	}
	return;
}

sub _until
{
	my ($condition, $otherwise) = @_;
	my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;

	until ($condition->())
	{
		die $otherwise if time > $deadline;
		sleep 0.05;
	}
	return;
}

# As a grandchild, so that nobody has to wait for it
sub _start
{
	my ($self, $name) = @_;
	my $file = $self->{file}{$name};
	my $child = fork() // die "could not fork: $!";

	if ($child == 0)
	{
		POSIX::setsid();
		my $pid = fork;
		POSIX::_exit(1) unless defined $pid;
		if ($pid)
		{
			write_file("$file.pid", "$pid\n");
			POSIX::_exit(0);
		}
		open STDIN, '<', '/dev/null';
		open STDOUT, '>>', $self->{node}{$name}->logfile;
		open STDERR, '>&', \*STDOUT;
		POSIX::close($_) for 3 .. 255;
		exec 'patroni', $file or POSIX::_exit(1);
	}
	waitpid $child, 0;
	return;
}

# What the members say about the cluster: [ { name, role, state, ... }, ... ]
sub members
{
	my ($self) = @_;

	foreach my $name (@{ $self->{names} })
	{
		next unless $self->_pid($name);
		my $answer = HTTP::Tiny->new(no_proxy => '127.0.0.1', timeout => 5)->get("$self->{url}{$name}/cluster");
		return decode_json($answer->{content})->{members} if $answer->{success};
	}
	return [];
}

# Until a member has that role: leader, sync_standby, replica
sub wait_for_role
{
	my ($self, $name, $role) = @_;

	_until(sub { grep { $_->{name} eq $name && $_->{role} eq $role && $_->{state} =~ /^(running|streaming)$/ } @{ $self->members } },
		"$name does not become $role");
	return;
}

sub _post
{
	my ($self, $name, $what, $request) = @_;
	my $answer = HTTP::Tiny->new(no_proxy => '127.0.0.1', timeout => $PostgreSQL::Test::Utils::timeout_default)
	  ->post("$self->{url}{$name}/$what", { content => encode_json($request) });

	die "$what of $name: $answer->{content}" unless $answer->{success};
	return;
}

sub restart { my ($self, $name) = @_; $self->_post($name, 'restart', {}); return; }

# That member is the primary, and hands over to another one
sub switchover { my ($self, $name) = @_; $self->_post($name, 'switchover', { leader => $name }); return; }

# Only if that process is Patroni, and not a later one with its number
sub _pid
{
	my ($self, $name) = @_;
	my $file = $self->{file}{$name};

	return unless -s "$file.pid";
	my ($pid) = slurp_file("$file.pid") =~ /(\d+)/;
	return unless kill(0, $pid);
	my $command = eval { slurp_file("/proc/$pid/cmdline") } // '';
	# before it becomes patroni it is called otherwise
	return $command =~ /\Q$file\E|\Q$0\E/ ? $pid : undef;
}

# The machine is lost: Patroni and the server are gone at once
sub kill9
{
	my ($self, $name) = @_;
	my $pidfile = $self->{node}{$name}->data_dir . '/postmaster.pid';
	my ($postmaster) = -e $pidfile ? slurp_file($pidfile) =~ /^(\d+)/ : ();

	kill('KILL', grep { defined } $self->_pid($name), $postmaster);
	$self->_wait_until_gone($name);
	return;
}

sub _wait_until_gone
{
	my ($self, @names) = @_;
	_until(sub { !grep { $self->_pid($_) } @names }, "Patroni does not end: @names");
	return;
}

# All members, Patroni before its server; mode is pg_ctl's
sub stop
{
	my ($self, $mode) = @_;
	my @names = @{ $self->{names} };

	kill('KILL', grep { defined } map { $self->_pid($_) } @names);
	$self->_wait_until_gone(@names);
	foreach my $name (@names)
	{
		my $data = $self->{node}{$name}->data_dir;
		system_log('pg_ctl', '-D', $data, '-m', $mode // 'fast', 'stop') if -e "$data/postmaster.pid";
	}
	return;
}

# Its connections go to the member that takes writes
package Patroni::Primary;

use parent -norequire, 'PostgreSQL::Test::Cluster';

sub connstr
{
	my ($self, $db) = @_;
	return "$self->{places} dbname=" . ($db // 'postgres') . ' target_session_attrs=read-write';
}

1;
