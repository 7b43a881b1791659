# risk-alert-console serve refuses options that would expose passwords, and says what to do instead.
# With --check it neither listens nor connects.

use strict;
use warnings FATAL => 'all';

use Console;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $dir = PostgreSQL::Test::Utils::tempdir;
my $pem = write_file("$dir/any.pem", "read, but not parsed by --check\n");

delete @ENV{qw(PGHOST PGPORT PGDATABASE)};

sub check
{
	my (@options) = @_;
	my $said = '';

	IPC::Run::run([ console_program(), 'serve', '--check', '--database', 'payments', @options ], '>', \$said, '2>&1');
	return ($? >> 8, $said);
}

sub refused
{
	my ($options, $pattern) = @_;
	my ($status, $said) = check(@$options);
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return like("$status $said", qr/^2 .*$pattern.*\n.*hint: /, "refused: @$options");
}

sub accepted
{
	my (@options) = @_;
	my ($status, $said) = check(@options);
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	return is($status, 0, "accepted: @options") || diag($said);
}

my @tls = ('--tls-cert', $pem, '--tls-key', $pem);
my @url = ('--url', 'https://fraud.example');

accepted('--listen', $_) foreach '127.0.0.1:8720', '[::1]:8720', 'localhost:8720';
refused([ '--listen', $_ ], 'needs TLS') foreach '0.0.0.0:8720', '[::]:8720', '128.0.0.1:8720';
refused([ '--listen', '0.0.0.0:8720', @tls ], '--url is needed');
refused(['--behind-proxy'], '--url is needed');
refused([@url], 'needs TLS');
accepted('--listen', '0.0.0.0:8720', @url, @tls);
accepted('--listen', '0.0.0.0:8720', @url, '--behind-proxy');
refused([ '--tls-cert', $pem ], 'belong together');
refused([ @tls, '--tls-key', "$dir/missing" ], 'could not read');
refused([ '--behind-proxy', '--url', $_ ], 'invalid value') foreach 'http://fraud.example', 'https://fraud.example/a';
refused([ '--listen', $_ ], 'invalid value') foreach '8720', '127.0.0.1:65536';
refused([ '--listen', 'fraud.example:8720', @url, @tls ], 'not an IP address');
refused([ '--idle-timeout', $_ ], 'must be a number') foreach '0', '30min', '99999999999999999999';
refused(['--nonsense'], 'unknown option "--nonsense"');
refused(['--listen'], 'needs a value');
refused([ '--pages', $dir ], 'could not read');

my @header = ('--user-header', 'X-Forwarded-Email');
my @proxy = ('--trusted-proxy', '127.0.0.1');
my @secret = ('--proxy-secret-file', write_file("$dir/secret", proxy_secret()));

accepted(@header, @secret, '--trusted-proxy', $_) foreach '10.1.2.0/24', '::1', 'fd00::/8';
refused($_, 'belong together') foreach \@header, \@proxy, \@secret, [ @header, @proxy ], [ @header, @secret ];
refused([ @header, @secret, '--trusted-proxy', $_ ], 'invalid value')
  foreach '', 'proxy.example', '0.0.0.0/0', '10.0.0.0/', '10.0.0.0/33', '10.0.0.0/8x', '::/129';
refused([ @proxy, @secret, '--user-header', $_ ], 'invalid value') foreach '', 'X-User:';
refused([ @header, @proxy, '--proxy-secret-file', "$dir/missing" ], 'could not read');
refused([ @header, @proxy, '--proxy-secret-file', write_file("$dir/weak", $_) ], '64 hexadecimal digits')
  foreach '', "secret\n", proxy_secret() . '0';

refused([ '--database', '' ], 'no database');
refused([ '--database', "dbname=d $_" ], 'must not name a user or a password') foreach 'user=ann', 'password=x';
refused([ '--database', 'dbname=d service=s' ], 'services are not supported');
refused([ '--database', 'dbnam=d' ], 'invalid value');
refused([ '--database', "dbname=d sslmode=require $_" ], 'not safe')
  foreach 'host=db.example', 'host=localhost,db.example', 'host=localhost hostaddr=192.0.2.1';
refused([ '--database', 'postgresql://db.example/d?sslmode=verify-ca' ], 'not safe');
accepted('--database', $_) foreach 'dbname=d host=db.example', 'dbname=d host=/run/postgresql sslmode=disable';
{
	local @ENV{qw(PGHOST PGSSLMODE)} = ('db.example', 'prefer');
	refused([ '--database', 'from_the_environment' ], 'not safe');
}

# A mistake in a route file is reported with its line
foreach my $case (
	[ "SELECT 1;", ':1: statement has no header' ],
	[ "\n-- route: fast a()\nSELECT 1;", ':2: unknown kind' ],
	[ "-- route: read a(x\nSELECT \$1;", ':1: malformed header' ],
	[ "-- route: read login()\nSELECT 1;", 'reserved' ],
	[ "-- route: read a()\nSELECT 1;\n-- route: read a()\nSELECT 2;", ':3: another route' ],
	[ "-- route: read a()\nSELECT ';'\n-- route: read b()\nSELECT 2;", 'does not end with a semicolon' ],
	[ "-- route: read a()\nSELECT 1; SELECT 2;", ':2: statement has no header' ],
	[ "-- route: read a(x)\nSELECT \$1, \$2;", 'does not name' ],
	[ "-- route: read a(x, y)\nSELECT \$2, '\$1';", 'does not use all' ])
{
	write_file("$dir/routes.sql", $case->[0]);
	refused([ '--routes', $dir ], $case->[1]);
}

done_testing();
