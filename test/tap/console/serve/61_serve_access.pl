# Who gets into the console, from where, and for how long.

use strict;
use warnings FATAL => 'all';

use Console;
use List::Util qw(max);
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;
use Time::HiRes qw(time);
use Tls;

my $dir = PostgreSQL::Test::Utils::tempdir;
my $node = console_node('main');

write_file("$dir/routes.sql", "-- route: write mark()\nINSERT INTO marks VALUES (current_user);\n");
mkdir "$dir/$_" foreach 'pages', 'pages/assets';
write_file("$dir/pages/index.html", '<meta content="__CSP_NONCE__"><style nonce="__CSP_NONCE__"></style>');
write_file("$dir/pages/assets/app.js", 'let a;');
my @files = ('--routes', $dir, '--pages', "$dir/pages");

$node->safe_psql('postgres', 'CREATE TABLE marks (who name); GRANT INSERT ON marks TO PUBLIC');
create_login($node, $_, 'risk_alert_analyst') foreach qw(ann bob cyd trusted);

# The status and the error of a reply, as one string
sub verdict
{
	my ($reply) = @_;
	return join(' | ', $reply->{status}, grep { defined } @{ $reply->{error} // {} }{qw(message detail hint)});
}

sub wait_for_connections
{
	my ($user, $count) = @_;
	return wait_until($node, "SELECT count(*) FROM pg_stat_activity WHERE usename = '$user'", $count);
}

my $console = start_console($node, @files);
my $port = $console->port;

note('pages');
{
	my ($first, $second) = map { $console->get($_) } '/', '/alerts/7';
	my $policy = $first->{headers}{'content-security-policy'};
	my ($nonce) = $policy =~ /style-src 'self' 'nonce-(\w{32,})'$/;

	is($first->{content}, qq{<meta content="$nonce"><style nonce="$nonce"></style>},
		'the page has the nonce of its policy');
	like($second->{content}, qr/^<meta content="(?!$nonce)\w+">/, 'a view gets the page too, with another nonce');
	like($policy, qr/^default-src 'none'; script-src 'self';.* frame-ancestors 'none';/,
		'the policy allows only its own scripts');
	is(join(' ', @{ $console->get('/assets/app.js')->{headers} }{qw(content-type x-content-type-options)}),
		'text/javascript; charset=utf-8 nosniff', 'a script has its type');
	is($console->get('/assets/gone.js')->{status}, 404, 'a missing asset is not answered with the page');
	unlike($console->get($_)->{content}, qr/INSERT/, "$_ does not leave the directory")
	  foreach '/../routes.sql', '/assets/%2e%2e/%2e%2e/routes.sql';
	is($console->call('nothing')->{status}, 404, 'an unknown route');
}

note('a session');
{
	my $reply = $console->try_login('ann');
	like($reply->{headers}{'set-cookie'}, qr/^\w+=[0-9a-f]{64}; Path=\/; HttpOnly; SameSite=Strict$/, 'the cookie');
	is("$reply->{user} $reply->{database}", 'ann postgres', 'a login says who and where');

	my $bob = $console->login('bob');
	is($bob->get('/api/session')->{csrf}, $bob->{headers}{'X-CSRF-Token'}, 'a reloaded page gets its token again');

	foreach my $case (
		[ 421, 'Host', "evil.example:$port" ], [ 421, 'Host', "127.0.0.1.evil.example:$port" ], [ 421, 'Host', undef ],
		[ 403, 'Origin', 'http://evil.example' ], [ 403, 'Origin', 'null' ], [ 403, 'Origin', undef ],
		[ 403, 'Origin', 'http://127.0.0.1:' . ($port + 1) ], [ 403, 'Origin', "https://127.0.0.1:$port" ],
		[ 415, 'Content-Type', 'text/plain' ], [ 415, 'Content-Type', 'application/jsonp' ],
		[ 403, 'X-CSRF-Token', undef ], [ 403, 'X-CSRF-Token', '' ], [ 403, 'X-CSRF-Token', $reply->{csrf} ],
		[ 401, 'Cookie', undef ], [ 401, 'Cookie', $bob->{headers}{Cookie} =~ s/=.*/=/r ],
		[ 401, 'Cookie', $bob->{headers}{Cookie} =~ s/.$/x/r ])
	{
		my ($status, $header, $value) = @$case;
		is($bob->client($header => $value)->call('mark')->{status}, $status,
			"$status for $header: " . ($value // 'none') =~ s/[0-9a-f]{63,}/.../r);
	}
	is($bob->get('/api/mark')->{status}, 405, 'a route cannot be called by GET');
	is($node->safe_psql('postgres', 'SELECT count(*) FROM marks'), 0, 'none of these has run the statement');
	is($bob->call('mark')->{status}, 200, 'the same request without a fault does');
	is($node->safe_psql('postgres', 'TABLE marks'), 'bob', '  as the role that has logged in');

	is($bob->client(Host => 'localhost:9', Origin => 'http://localhost:9')->call('mark')->{status}, 200,
		'a tunnel from another local port works');
	is($bob->client(Host => 'evil.example')->get('/')->{status}, 421, 'pages check Host too');
	is($bob->client(Origin => 'http://evil.example')->get('/api/session')->{status}, 403,
		'another site cannot ask for the token');
	is($console->client(Origin => 'http://evil.example')->try_login('bob')->{status}, 403, '  nor log a browser in');

	is($bob->call('login', { user => 'cyd', password => password_of('cyd') })->{user}, 'cyd',
		'logging in as another role');
	is($bob->call('mark')->{status}, 401, '  ends the former session of that browser');

	$bob = $console->login('bob');
	like($bob->call('logout')->{headers}{'set-cookie'}, qr/=; Max-Age=0/, 'logging out removes the cookie');
	is($bob->call('mark')->{status}, 401, '  makes a copy of it worthless');
	ok(wait_for_connections('bob', 0), '  and closes the connections');

	$bob = $console->login('bob');
	$node->safe_psql('postgres', "SELECT pg_terminate_backend(min(pid)) FROM pg_stat_activity WHERE usename = 'bob'");
	ok(wait_for_connections('bob', 0), 'a session that loses one connection closes the other');
	is($bob->call('mark')->{status}, 401, '  and has ended');
}

note('other cookies and large headers');
{
	my $ann = $console->login('ann');
	my $own = $ann->{headers}{Cookie};
	my ($name) = $own =~ /^(.*?)=/;

	foreach my $other ('plain=1', 'consent={"ads":false}', 'groups=a,b', 'seen=Mon Jan 04 2027', 'open="a', 'bare', '',
		"city=K\xc3\xb6ln", "x$name=1", "${name}0=1", "inner=a $name=1",
		join('; ', map { "large$_=" . 'x' x 3990 } 1 .. 16), join('; ', map { "c$_=1" } 1 .. 300))
	{
		is(join(' ', map { $ann->client(Cookie => $_)->call('mark')->{status} } "$other; $own", "$own; $other"),
			'200 200', 'beside the cookie ' . substr($other =~ s/[^ -~]/?/gr, 0, 30));
	}
	is($ann->client(Cookie => 'a=1', cookie => $own)->call('mark')->{status}, 200, 'in a second Cookie header');
	is($ann->client('X-Forwarded-Groups' => 'g' x 64000)->call('mark')->{status}, 200, 'beside a header of 64 kB');
	is($ann->client(Cookie => "${own}0")->call('mark')->{status}, 401, 'a longer value is not the cookie');
	is($ann->client('X-Forwarded-Email' => 'bob')->get('/api/session')->{user}, 'ann',
		'without single sign-on, a header names nobody');
}

note('the health check');
{
	is($console->client(Host => $_, Cookie => undef)->get('/healthz')->{content}, '{"status": "ok"}',
		'it needs no session, with Host: ' . ($_ // 'none')) foreach '192.0.2.1:8720', undef;
	is($console->request('HEAD', '/healthz')->{status}, 200, 'HEAD works too');
}

note('who may log in');
{
	create_login($node, $_, 'risk_alert_analyst') foreach qw(boss deputy);
	create_login($node, 'shell', 'risk_alert_analyst', 'pg_execute_server_program');
	create_login($node, 'No Body');
	create_login($node, $_, "risk_alert_$_") foreach qw(admin reader);
	$node->safe_psql('postgres', q{
ALTER ROLE boss SUPERUSER;
CREATE ROLE between_them NOINHERIT IN ROLE boss ROLE deputy;
CREATE DATABASE empty;
CREATE DATABASE old;});
	$node->safe_psql('old',
		"CREATE EXTENSION risk_alert; UPDATE pg_extension SET extversion = '0.2' WHERE extname = 'risk_alert'");

	is($console->try_login($_)->{status}, 200, "role risk_alert_$_ may") foreach qw(admin reader);
	like(verdict($console->try_login('ann', 'wrong')), qr/^401 .*password authentication failed/, 'a wrong password');
	is(verdict($console->try_login('nemo')), verdict($console->try_login('ann', 'wrong')) =~ s/"ann"/"nemo"/r,
		'an unknown role gets the same answer');
	like(verdict($console->try_login(@$_)), qr/^400 .*must not be empty/, 'an empty name or password')
	  foreach [ 'ann', '' ], [ '', 'x' ];
	like(verdict($console->try_login($_)), qr/^403 \| superusers .*"boss"/, "$_ is or can become a superuser")
	  foreach qw(boss deputy);
	like(verdict($console->try_login('shell')), qr/^403 \| superusers .*"pg_execute_server_program"/,
		'so can a role that runs programs on the server');

	$node->safe_psql('postgres', 'REVOKE pg_execute_server_program FROM shell; ALTER ROLE shell CREATEROLE');
	is($console->try_login('shell')->{status}, $node->pg_version < 16 ? 403 : 200,
		'and, before PostgreSQL 16, CREATEROLE');

	my ($grant) = verdict($console->try_login('No Body')) =~ /^403 .*no access.*run: (.*)/;
	$node->safe_psql('postgres', $grant);
	is($console->try_login('No Body')->{status}, 200, 'a role without access is told the statement that gives it');

	$node->safe_psql('postgres', qq{ALTER ROLE cyd PASSWORD U&'\\00e4 "\\+01f511" \\\\ host=x'});
	is($console->try_login('cyd', "\x{e4} \"\x{1f511}\" \\ host=x")->{status}, 200,
		'a password can have any characters');
	is($console->call('login', '{ "password" : "\u00e4 \"\ud83d\udd11\" \\\\ host=x", "user": "cyd" }')->{status}, 200,
		'  also as escape sequences');
	is($console->call('login', $_)->{status}, 400, 'malformed login: ' . substr(s/[^ -~]/?/gr, 0, 40))
	  foreach '', '[]', '{"user": "ann"', '{"user": 1}', '{"user": "ann\u0000", "password": "x"}',
	  '{"user": "a\nb", "password": "x"}', qq({"user": "\xff", "password": "x"}),
	  '{"user": "' . 'a' x 64 . '", "password": "x"}';
	is($console->try_login('ann', 'x' x 9000)->{status}, 413, 'an oversized login');

	foreach my $case ([ 'empty', 'CREATE EXTENSION risk_alert;' ], [ 'old', 'ALTER EXTENSION risk_alert UPDATE;' ])
	{
		my $other = start_console($node, @files, '--database', console_conninfo($node, $case->[0]));
		like(verdict($other->try_login('ann')), qr/^503 .*$case->[1]$/,
			"in database $case->[0], the hint is $case->[1]");
		$other->stop;
	}

	my $hba = $node->data_dir . '/pg_hba.conf';
	write_file($hba, "host all trusted 127.0.0.1/32 trust\n" . slurp_file($hba));
	$node->reload;
	wait_for { system('psql', '-Xwq', console_conninfo($node) . ' user=trusted', '-c', '') == 0 } 'the reload';
	like(verdict($console->try_login('trusted', $_)), qr/^403 .*did not ask for the password.*pg_hba\.conf/,
		'trust is refused, whatever the password') foreach password_of('trusted'), 'wrong';

	unlike($console->logged, qr/s3cret/, 'the log has no password');
	like($console->logged, qr/login of "ann" from 127\.0\.0\.1 failed/, '  but it has the failed logins');
	$console->stop;
}

note('throttling, behind a proxy');
{
	$console = start_console($node, @files, '--behind-proxy', '--url', 'https://fraud.example/');
	my $proxy = $console->client(Host => 'fraud.example', Origin => 'https://fraud.example');
	my ($guesser, $colleague) = map { $proxy->client('X-Forwarded-For' => $_) } '192.0.2.9, 192.0.2.1', '192.0.2.9';

	is($console->get('/')->{status}, 421, 'with --url, only that host is served');
	is($proxy->client(Origin => 'http://fraud.example')->try_login('ann')->{status}, 403, '  and only by https');

	# An attempt is earned back each minute, so a slow machine may get more
	my $began = time;
	my @requests = map { $guesser->start_call('login', { user => 'ann', password => "guess $_" }) } 1 .. 9;
	my $tried = grep { $_->reply->{status} == 401 } @requests;
	ok($tried >= 5 && $tried <= 5 + (time - $began) / 60, "of 9 guesses at once, $tried are tried");

	my $reply = wait_for { my $r = $guesser->try_login('ann', 'wrong'); $r->{status} == 429 && $r } 'throttling';
	like(verdict($reply), qr/Try again in $reply->{headers}{'retry-after'} second/,
		'further ones are told how long to wait');
	is($guesser->try_login('bob')->{status}, 200, 'another role can log in from that address');

	$reply = $colleague->try_login('ann');
	is($reply->{status}, 200, 'and that role from another address');
	like($reply->{headers}{'set-cookie'}, qr/^__Host-.*; Secure$/, 'the cookie is for https only');
	like($reply->{headers}{'strict-transport-security'}, qr/^max-age=\d+$/, 'and so is the host');

	my $names = 0;
	wait_for { grep { $guesser->try_login('name' . $names++)->{status} == 429 } 1 .. 10 } 'throttling of the address';
	cmp_ok($names, '>', 25, 'an address that tries many roles is throttled later');
	$console->stop;
}

note('the number of sessions');
{
	$console = start_console($node, @files, '--max-sessions', 6);
	my @anns = map { $console->login('ann') } 1 .. 6;
	is(join(' ', map { $_->get('/api/session')->{status} } @anns), '401 200 200 200 200 200',
		'the sixth session of a role replaces its oldest');

	my $bob = $console->login('bob');
	like(verdict($console->try_login('admin')), qr/^503 .*too many sessions.*--max-sessions/, 'the total is limited');
	$bob->call('logout');
	is($console->try_login('admin')->{status}, 200, '  until somebody logs out');
	ok(wait_for_connections('ann', 10), 'each has two connections');
	$console->stop;
}

note('expiry');
{
	$console = start_console($node, @files, '--idle-timeout', 1);
	my $polling = $console->login('ann')->client('X-Background' => 1);
	my $events = $polling->client('X-Background' => undef)->start_request('GET', '/api/events');

	ok((wait_for { $polling->call('mark')->{status} == 401 } 'the idle limit'), 'polling does not keep a session');
	ok($events->reply && wait_for_connections('ann', 0), '  nor does its event stream, which ends with it');
	$console->stop;

	# On a busy machine, a pause between two requests can be longer than the idle limit
	$console = start_console($node, @files, '--idle-timeout', 1, '--session-timeout', 3);
	my @times = (time);
	my $working = $console->login('ann');
	wait_for { push @times, time; $working->call('mark')->{status} == 401 } 'the end of the session';
	push @times, time;
	my $pause = max(map { $times[$_] - $times[ $_ - 2 ] } 2 .. $#times);
	ok($times[-1] - $times[0] > 2.9 || $pause > 0.9, 'work keeps a session beyond the idle limit, but not for ever');
	$console->stop;
}

note('TLS');
{
	my $ca = Tls->new("$dir/tls");
	my $server = $ca->certificate('server', 'subjectAltName=IP:127.0.0.1,DNS:db.example');

	$console = start_console($node, @files, '--tls-cert', $server->{cert}, '--tls-key', $server->{key});
	my $body = '{"user": "ann", "password": "' . password_of('ann') . '"}';
	my $request = join("\r\n", 'POST /api/login HTTP/1.0', 'Host: 127.0.0.1:' . $console->port,
		'Origin: ' . $console->url,
		'Content-Type: application/json', 'Content-Length: ' . length $body, '', $body);
	my ($response, $diagnostics);
	IPC::Run::run([ qw(openssl s_client -quiet -verify_return_error -CAfile), $ca->{ca}, '-connect',
		'127.0.0.1:' . $console->port ],
		'<', \$request, '>', \$response, '2>', \$diagnostics);
	like($response, qr{^HTTP/1.1 200 .*^Set-Cookie: __Host-[^\n]*; Secure}ms, 'a login over TLS') or diag($diagnostics);
	$console->stop;

	eval { start_console($node, @files, '--tls-cert', $server->{cert}, '--tls-key', "$dir/tls/ca.key") };
	like($@, qr/hint: Check that certificate and key/, 'a key of another certificate is refused');

	# The name makes the database a remote one; hostaddr keeps the connection on this machine
	my $remote = 'hostaddr=127.0.0.1 port=' . $node->port . " dbname=postgres sslrootcert=$ca->{ca}";
	$console = start_console($node, @files, '--database', "host=db.example $remote");
	like(verdict($console->try_login('ann')), qr/^503 \| could not connect/,
		'a remote database without TLS gets no password');

	$node->append_conf('postgresql.conf',
		"ssl = on\nssl_cert_file = '$server->{cert}'\nssl_key_file = '$server->{key}'");
	$node->restart;
	is($console->login('ann')->call('mark')->{status}, 200, 'one with the right certificate does');
	$console->stop;

	$console = start_console($node, @files, '--database', "host=other.example $remote");
	is($console->try_login('ann')->{status}, 503, 'one with the certificate of another host does not');
	like($console->logged, qr/does not match host name/, '  and the log says why');
	$console->stop;

	# The other commands have the same rule
	my $login = "$remote user=ann password=" . password_of('ann');
	my %commands = (
		sanctions => sub { ('sanctions', '--database', $_[0], 'ofac', "$dir/missing.xml") },
		follow => sub { ('follow', '--source', $_[0], '--drop', '--dry-run') },
		deliver => sub {
			write_file("$dir/deliver.conf", "[database]\nconnection = $_[0]\n[slack desk]\nurl = https://127.0.0.1:@{[ $node->port ]}/\n");
			chmod(0600, "$dir/deliver.conf");
			return ('deliver', '--config', "$dir/deliver.conf", '--check');
		});
	foreach my $name (sort keys %commands)
	{
		my $said = sub { join("\n", run_command([ console_program(), $commands{$name}->("$_[0] $login") ])) };

		like($said->('host=db.example sslmode=require'), qr/sslmode=verify-full/, "$name refuses a weaker sslmode for another host");
		like($said->('host=other.example'), qr/does not match host name/, '  verifies that host by default');
		unlike($said->($_), qr/certificate|could not connect|sslmode|usage/i, "  and connects with $_")
		  foreach 'host=db.example', 'host=localhost sslmode=disable';
	}
	{
		local $ENV{PGSERVICEFILE} = "$dir/services";
		write_file($ENV{PGSERVICEFILE}, "[far]\nhost=other.example\nsslmode=prefer\n");
		like((run_command([ console_program(), $commands{follow}->("service=far $login") ]))[1], qr/does not match host name/,
			'a host that a service file names is verified too');
	}

	# After a wrong password over TLS, libpq tries again without TLS.  There the server asks for no password.
	write_file($node->data_dir . '/pg_hba.conf',
		"local all all trust\nhostssl all all 127.0.0.1/32 scram-sha-256\nhostnossl all bob 127.0.0.1/32 trust\n");
	$node->restart;
	$console = start_console($node, @files, '--database', console_conninfo($node) . ' sslmode=prefer');
	foreach my $case ([ 'ann', 'refuses' ], [ 'bob', 'trusts' ])
	{
		my ($user, $what) = @$case;
		is($console->try_login($user)->{status}, 200, "$user can log in over TLS");
		ok((grep { $console->try_login($user, "guess $_")->{status} == 429 } 1 .. 10),
			"  and guesses are throttled, although the server $what the role without TLS");
	}
	$console->stop;
}

$node->stop;
$console = start_console($node, @files);
like($console->logged, qr/warning: the database server does not accept connections/,
	'it starts without the database, and warns');
is(join(' ', map { $console->try_login('ann')->{status} } 1 .. 7), join(' ', (503) x 7),
	'logins that do not reach the server are not throttled');
is($console->get('/healthz')->{status}, 503, 'the health check fails');
$node->start;
ok((wait_for { $console->get('/healthz')->{status} == 200 } 'the health check'), '  until the database is back');
$node->stop;
$console->stop;

done_testing();
