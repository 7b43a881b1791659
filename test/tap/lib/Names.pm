# Names.pm
#	A name server of the test's own, for servers that are started with it.
#
#	my $names = Names->new;							# undef: there is no C compiler
#	$names->set('db.test' => '127.0.0.1,127.0.0.2');	# or 'silent', 'unknown'
#	$names->with(sub { $node->start });
#	my $dns = $names->serve('real.test');			# by dnsmasq; undef: there is none

package Names;

use strict;
use warnings FATAL => 'all';

use IO::Socket::INET;
use IPC::Run;
use Ports;
use PostgreSQL::Test::Utils;
use Time::HiRes qw(sleep time);

my @servers;

END
{
	my $status = $?;
	foreach my $server (@servers)
	{
		$server->signal('KILL');
		$server->finish;
	}
	$? = $status;
}

sub new
{
	my ($class) = @_;
	my $dir = PostgreSQL::Test::Utils::tempdir('names');
	my $library = "$dir/names_shim.so";
	return if system('cc', '-shared', '-fPIC', '-O', '-Wall', '-o', $library, 'test/tap/fixtures/names_shim.c', '-ldl') != 0;
	my $self = bless { library => $library, file => "$dir/names", known => {} }, $class;
	$self->set;
	return $self;
}

# Programs that run already are answered accordingly, too
sub set
{
	my ($self, %answers) = @_;
	my $known = $self->{known};
	@$known{ keys %answers } = values %answers;
	open(my $file, '>', "$self->{file}.new") or die "could not write \"$self->{file}.new\": $!";
	print $file "$_ $known->{$_}\n" foreach sort keys %$known;
	close($file) or die "could not write \"$self->{file}.new\": $!";
	rename("$self->{file}.new", $self->{file}) or die "could not rename \"$self->{file}.new\": $!";
	return;
}

# A real name server on the loopback address says that these names are 127.0.0.1.  It asks nobody
# else.  Returns its harness, for signals.
sub serve
{
	my ($self, @names) = @_;
	my ($program) = grep { -x } map { "$_/dnsmasq" } split(/:/, $ENV{PATH}), '/usr/sbin';
	return if !$program;
	my ($port) = free_ports(1);
	my $deadline = time + $PostgreSQL::Test::Utils::timeout_default;

	push @servers, IPC::Run::start(
		[ $program, qw(--no-daemon --conf-file=/dev/null --no-resolv --no-hosts --local=/test/),
			qw(--bind-interfaces --listen-address=127.0.0.1 --log-facility=-), "--port=$port",
			map { "--host-record=$_,127.0.0.1" } @names ],
		'<', '/dev/null', '&>', "$self->{file}.log");
	until (IO::Socket::INET->new("127.0.0.1:$port"))
	{
		die 'dnsmasq does not start: ' . slurp_file("$self->{file}.log") if time > $deadline;
		sleep(0.02);
	}
	$self->set(map { $_ => "port=$port" } @names);
	return $servers[-1];
}

sub with
{
	my ($self, $start) = @_;
	local %ENV = (%ENV, LD_PRELOAD => join(' ', $self->{library}, $ENV{LD_PRELOAD} // ()), NAMES_FILE => $self->{file});
	return $start->();
}

1;
