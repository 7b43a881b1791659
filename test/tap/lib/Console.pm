# Console.pm
#	A running "risk-alert-console serve", and clients that talk to it as the pages do.
#
#	my $node = console_node('main');				# asks for passwords on TCP
#	create_login($node, 'ann', 'risk_alert_analyst');	# the password is password_of('ann')
#	my $console = start_console($node, '--idle-timeout', 5);
#	my $ann = $console->login('ann');
#	my $reply = $ann->call('queue', { queue => 'open' });
#	$reply->{status}, $reply->{rows}, $reply->{error}{sqlstate}, $reply->{headers}{'retry-after'}
#	$console->stop;									# dies unless it exits cleanly
#
# $console->call() uses the latest login.  The program is $ENV{RISK_ALERT_CONSOLE}, or else the one
# that "make console" builds.

package Console;

use strict;
use warnings FATAL => 'all';

use Carp ();
use Exporter 'import';
use IO::Select;
use IO::Socket::INET;
use JSON::PP;
use POSIX ();
use PostgreSQL::Test::Utils;
use RiskAlert;

our @EXPORT = qw(console_program console_node console_conninfo create_login password_of start_console console_at
  start_api sign_on_options proxy_secret);

my $json = JSON::PP->new->utf8->canonical;
my $consoles = 0;
my %running;    # process id => that of the test which started it

END { kill('KILL', grep { $running{$_} == $$ } keys %running); }

sub console_program
{
	return $ENV{RISK_ALERT_CONSOLE} // 'console/risk-alert-console';
}

# console_node(name, option => ...): as new_node(), but also on 127.0.0.1, where it asks for passwords.
# The test's own psql uses the Unix socket, without one.
sub console_node
{
	my ($name, %option) = @_;
	my $node = new_node($name, extension => 1, %option, start => 0,
		conf => "listen_addresses = '127.0.0.1'\n" . ($option{conf} // ''));

	write_file($node->data_dir . '/pg_hba.conf', "local all all trust\nhost all all 127.0.0.1/32 scram-sha-256\n");
	$node->start;
	return $node;
}

sub console_conninfo
{
	my ($node, $db) = @_;
	return 'host=127.0.0.1 port=' . $node->port . ' dbname=' . ($db // 'postgres');
}

sub password_of
{
	my ($user) = @_;
	return "$user-s3cret";
}

# create_login(node, user, roles...): a role that can log in, as a member of these roles
sub create_login
{
	my ($node, $user, @roles) = @_;
	my $membership = @roles ? 'IN ROLE ' . join(', ', @roles) : '';

	$node->safe_psql('postgres', qq{CREATE ROLE "$user" LOGIN PASSWORD '@{[ password_of($user) ]}' $membership});
	return;
}

# start_console(node, options...): a console on a free port.  The options can override --database.
sub start_console
{
	my ($node, @options) = @_;
	return start_server($node, 'serve', '--database', console_conninfo($node), @options);
}

sub proxy_secret
{
	return '0123456789abcdef' x 4;
}

# sign_on_options(node, users...): sets the node up as doc/console-setup.md does, so that a console can connect as these
# roles.  Returns the options for that console, except --trusted-proxy.
sub sign_on_options
{
	my ($node, @users) = @_;
	my $account = getpwuid($>);

	$node->safe_psql('postgres', 'CREATE ROLE console_users ROLE ' . join(', ', map { qq{"$_"} } @users));
	write_file($node->data_dir . '/pg_ident.conf',
		join('', map { qq{console "$account" $_\n} } $node->pg_version < 16 ? map { qq{"$_"} } @users : '+console_users'));
	write_file($node->data_dir . '/pg_hba.conf', qq{local all +console_users peer map=console
local all postgres trust
host all all 127.0.0.1/32 scram-sha-256
});
	$node->restart;
	return ('--database', $node->connstr('postgres'), '--user-header', 'X-Forwarded-Email',
		'--proxy-secret-file', write_file($node->basedir . '/proxy-secret', proxy_secret() . "\n"));
}

# start_api(node, options...): the same for "risk-alert-console api", which logs in as api_server
sub start_api
{
	my ($node, @options) = @_;

	local $ENV{PGPASSWORD} = password_of('api_server');
	local $ENV{PGCONNECT_TIMEOUT} = $PostgreSQL::Test::Utils::timeout_default;
	return start_server($node, 'api', '--database', console_conninfo($node) . ' user=api_server', @options);
}

sub start_server
{
	my ($node, $command, @options) = @_;
	my $log = $node->logfile =~ s/\.log$/_console_@{[ ++$consoles ]}.log/r;
	my $pid;

	write_file($log, '');
	$pid = fork() // die "could not fork: $!";
	if ($pid == 0)
	{
		POSIX::dup2(POSIX::open($log, POSIX::O_WRONLY | POSIX::O_APPEND), $_) foreach 1, 2;
		exec(console_program(), $command, '--listen', '127.0.0.1:0', @options) or POSIX::_exit(127);
	}
	$running{$pid} = $$;

	my $url = wait_for {
		return $1 if slurp_file($log) =~ /listening on (\S+)\n/;
		Carp::croak("the console did not start:\n" . slurp_file($log)) if waitpid($pid, POSIX::WNOHANG) > 0;
		return 0;
	}
	'the console to start';
	return console_at($url, pid => $pid, log => $log);
}

# console_at(url): a client of a console that runs already
sub console_at
{
	my ($url, %process) = @_;
	return bless { %process, url => $url, headers => { Origin => $url } }, __PACKAGE__;
}

sub url { my ($self) = @_; return $self->{url}; }
sub port { my ($self) = @_; return $self->{url} =~ s/.*://r; }
sub logged { my ($self) = @_; return slurp_file($self->{log}); }

# Stop the console.  Dies unless it exits with 0, which it does not after a sanitizer's finding.
sub stop
{
	my ($self) = @_;

	kill('TERM', $self->{pid});
	wait_for { waitpid($self->{pid}, POSIX::WNOHANG) > 0 } 'the console to stop';
	delete $running{ $self->{pid} };
	Carp::croak("the console ended with status $?:\n" . $self->logged) if $? != 0;
	return 1;
}

# End the console with SIGKILL
sub crash
{
	my ($self) = @_;

	kill('KILL', $self->{pid});
	waitpid($self->{pid}, 0);
	delete $running{ $self->{pid} };
	return;
}

# client(header => value, ...): a copy that sends these headers with each request; undef removes one
sub client
{
	my ($self, %header) = @_;
	return bless { %$self, headers => { %{ $self->{headers} }, %header } }, __PACKAGE__;
}

# try_login(user [, password]): the reply to a login from a new browser
sub try_login
{
	my ($self, $user, $password) = @_;

	$password //= password_of($user);
	return $self->client(Cookie => undef)->call('login', { user => $user, password => $password });
}

# login(user [, password]): a client with the session; dies if the login is refused
sub login
{
	my ($self, $user, $password) = @_;
	my $reply = $self->try_login($user, $password);

	Carp::croak("could not log in as $user: $reply->{content}") if $reply->{status} != 200;
	$self->{headers}{Cookie} = $reply->{headers}{'set-cookie'} =~ s/;.*//r;
	$self->{headers}{'X-CSRF-Token'} = $reply->{csrf};
	return $self->client;
}

# call(route, arguments): the reply, with the members of its JSON body and with status, headers and
# content.  The arguments are a hash, or a string that is sent as it is.
sub call
{
	my ($self, $route, $arguments) = @_;
	return $self->start_call($route, $arguments)->reply;
}

# request(method, path [, body]): the reply, as call() returns it
sub request
{
	my ($self, $method, $path, $body) = @_;
	return $self->start_request($method, $path, ref $body ? $json->encode($body) : $body)->reply;
}

sub get
{
	my ($self, $path) = @_;
	return $self->start_request('GET', $path)->reply;
}

# As call(), but returns the request while it runs
sub start_call
{
	my ($self, $route, $arguments) = @_;

	$arguments //= {};
	return $self->start_request('POST', "/api/$route", ref $arguments ? $json->encode($arguments) : $arguments);
}

# start_request(method, path [, body]): a Console::Request.  It is written by hand, because Perl's HTTP
# client can neither send another Host nor leave a request running.  With HTTP/1.0, no reply is chunked.
sub start_request
{
	my ($self, $method, $path, $body) = @_;
	my $socket = IO::Socket::INET->new('127.0.0.1:' . $self->port) or Carp::croak("could not connect: $@");
	my %header = (
		Host => '127.0.0.1:' . $self->port,
		defined $body ? ('Content-Type' => 'application/json', 'Content-Length' => length $body) : (),
		%{ $self->{headers} });

	local $SIG{PIPE} = 'IGNORE';
	print $socket "$method $path HTTP/1.0\r\n",
	  (map { "$_: $header{$_}\r\n" } grep { defined $header{$_} } sort keys %header), "\r\n", $body // '';
	return bless { socket => $socket, received => '' }, 'Console::Request';
}

package Console::Request;    ## no critic (ProhibitMultiplePackages)

# Read more of the response; false at its end
sub _receive
{
	my ($self) = @_;

	IO::Select->new($self->{socket})->can_read($PostgreSQL::Test::Utils::timeout_default)
	  or Carp::croak("waited in vain for the console, after: $self->{received}");
	return sysread($self->{socket}, $self->{received}, 1 << 20, length $self->{received});
}

# Wait for the end of the response, and return it as call() does
sub reply
{
	my ($self) = @_;

	1 while $self->_receive;
	my ($head, $content) = split(/\r\n\r\n/, $self->{received}, 2);
	my ($status) = ($head // '') =~ m{^HTTP/1\.\d (\d+)} or Carp::croak('the console closed the connection');
	my %header = map { /^([^:]+): (.*)/ ? (lc $1, $2) : () } split(/\r\n/, $head);
	my $is_json = ($header{'content-type'} // '') =~ m{^application/(problem\+)?json$};
	my $members = $is_json && $content ne '' ? $json->decode($content) : {};

	return { %$members, status => $status, headers => \%header, content => $content };
}

# The next server-sent event as "name data", or undef at the end of the stream
sub next_event
{
	my ($self) = @_;

	do
	{
		return "$1 $2" if $self->{received} =~ s/\A.*?^event: ([^\n]*)\ndata: ([^\n]*)\n\n//ms;
	} while ($self->_receive);
	return;
}

# Close the connection, as a browser does that leaves the page
sub abandon
{
	my ($self) = @_;
	return close $self->{socket};
}

1;
