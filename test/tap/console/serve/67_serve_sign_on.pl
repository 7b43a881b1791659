# Single sign-on: whom the console believes, which roles it reaches, and as whom a session acts.
# The clients here send what the proxy would.

use strict;
use warnings FATAL => 'all';

use Console;
use File::Copy qw(copy);
use MIME::Base64 qw(encode_base64);
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;
use Tls;

my $dir = PostgreSQL::Test::Utils::tempdir;
my $node = console_node('main');
my ($ann, $bob, $eve) = map { "$_\@example.com" } qw(ann bob eve);
my $longest = 'n' x 63;

copy($_, $dir) or die "could not copy $_: $!" foreach glob('console/routes/*.sql');
write_file("$dir/test.sql", <<'END');
-- route: write who(setting, value)
SELECT current_user AS acting, session_user AS login FROM (SELECT set_config($1, $2, false) OFFSET 0) s;
END

create_payments($node);
create_login($node, $_, 'risk_alert_analyst', 'risk_alert_admin') foreach $ann, $bob;
create_login($node, $eve, 'risk_alert_reader');
create_login($node, $_, 'risk_alert_analyst') foreach qw(boss deputy gone unlisted), $longest;
create_login($node, 'outsider');
create_login($node, 'api_server', 'risk_alert_api');
$node->safe_psql('postgres', q{
ALTER ROLE boss SUPERUSER;
GRANT boss TO deputy;
ALTER ROLE gone NOLOGIN;
GRANT SELECT ON payments TO PUBLIC;
INSERT INTO payments VALUES (1, 1, 5000, now())});
drain($node);

my @sign_on = ('--routes', $dir,
	sign_on_options($node, $ann, $bob, $eve, $longest, qw(boss deputy gone outsider api_server)));
my $console = start_console($node, @sign_on, '--trusted-proxy', '127.0.0.1');

sub basic
{
	my ($credentials) = @_;
	return 'Basic ' . encode_base64($credentials, '');
}

# A client whose requests the proxy passes on in this user's name
sub proxied
{
	my ($user, %header) = @_;
	return $console->client(Authorization => basic('x:' . proxy_secret()), 'X-Forwarded-Email' => $user, %header);
}

# The status and the error of a reply, as one string
sub verdict
{
	my ($reply) = @_;
	return join(' | ', $reply->{status}, grep { defined } @{ $reply->{error} // {} }{qw(message detail)});
}

# The roles of a session after it has tried to change a setting
sub roles
{
	my ($client, $setting, $value) = @_;

	$client->call('who', { setting => $setting, value => $value }) if $setting;
	my $reply = $client->call('who', { setting => 'application_name', value => 'test' });
	return $reply->{rows} ? "$reply->{rows}[0]{acting} $reply->{rows}[0]{login}" : $reply->{status};
}

note('whom the console believes');
{
	is(proxied($ann)->call('login')->{user}, $ann, 'the user whom the proxy names needs no password');
	is(proxied($eve)->try_login($ann)->{user}, $eve, '  and cannot log in as another with one');
	is(proxied($ann, Authorization => basic('urn:x:' . proxy_secret()))->call('login')->{status}, 200,
		'the name before the secret may contain colons');
	like(verdict($console->try_login($ann)), qr/^403 .*trusted proxy/, 'a password does not replace the proxy');

	my $session = proxied($ann)->login($ann, '');
	foreach my $case (
		[ 'no secret', Authorization => undef ],
		[ 'an empty secret', Authorization => basic('x:') ],
		[ 'a wrong secret', Authorization => basic('x:' . '0' x 64) ],
		[ 'a part of the secret', Authorization => basic('x:' . substr(proxy_secret(), 1)) ],
		[ 'a malformed secret', Authorization => 'Basic !' ],
		[ 'no name', 'X-Forwarded-Email' => undef ],
		[ 'an empty name', 'X-Forwarded-Email' => '' ],
		[ 'two names', 'x-forwarded-email' => $bob ],
		[ 'a name that PostgreSQL would truncate', 'X-Forwarded-Email' => "${longest}x" ],
		[ 'a control character', 'X-Forwarded-Email' => "a\tb" ],
		[ 'a name that is not UTF-8', 'X-Forwarded-Email' => "\xff" ])
	{
		my ($what, %header) = @$case;
		my $client = $session->client(%header);
		is(join(' ', $client->call('login')->{status}, roles($client), $client->get('/api/session')->{status}),
			'403 403 403', "with $what, there is no login, and the cookie is of no use");
	}
	is(roles($session), "$ann $ann", 'these have not ended the session');
	is(proxied($longest)->call('login')->{user}, $longest, 'the longest name works');

	is(proxied($ann, Origin => $_)->call('login')->{status}, 403, 'another site cannot sign a browser on')
	  foreach 'http://evil.example', undef;
	is(roles($session->client(Origin => 'http://evil.example')), 403, '  nor run a statement');
	is(roles($session->client('X-CSRF-Token' => undef)), 403, 'a statement needs the token');
	is(roles($session->client(Cookie => undef)), 401, '  and the cookie');
	is($console->get('/healthz')->{status}, 200, 'the health check needs no proxy');
	unlike($console->logged, qr/@{[ proxy_secret() ]}/, 'the log does not have the secret');
}

note('which roles it reaches');
{
	like(verdict(proxied($_)->call('login')), qr/^403 \| superusers/, "not $_, although the map has it")
	  foreach qw(boss deputy);
	like(verdict(proxied($_)->call('login')), qr/^403 .*no access/, "nor $_") foreach qw(outsider api_server);
	like(verdict(proxied(scalar getpwuid($>))->call('login')), qr/^403 .*own account/, 'nor its own account');
	like(verdict(proxied($_)->call('login')), qr/^403 \| could not sign on \| The database said/, "nor $_")
	  foreach qw(unlisted gone nemo risk_alert_admin), uc $ann, "$ann user=boss";

	my $usual = $console;
	local $ENV{PGPASSWORD} = password_of('unlisted');
	$console = start_console($node, @sign_on, '--trusted-proxy', '127.0.0.1', '--database', console_conninfo($node));
	like(verdict(proxied($_)->call('login')), qr/^403 .*asks for a password/, "nor $_ by the console's own password")
	  foreach 'unlisted', $ann;
	$console->stop;
	$console = $usual;
}

note('as whom a session acts');
{
	my ($as_ann, $as_bob, $as_eve) = map { proxied($_)->login($_, '') } $ann, $bob, $eve;
	my $alert = $node->safe_psql('postgres', 'SELECT alert_id FROM risk_alert.alerts');

	is(roles($as_eve, @$_), "$eve $eve", "setting $_->[0] to " . ($_->[1] // 'its default') . ' changes no role')
	  foreach [ role => 'none' ], [ role => $bob ], [ role => 'risk_alert_admin' ], [ role => undef ],
	  [ session_authorization => $bob ], [ session_authorization => 'boss' ], [ session_authorization => undef ];

	is($as_eve->call('add_note', { alert_id => $alert, note => 'no' })->{error}{sqlstate}, '42501',
		'a reader cannot write');
	$as_ann->call('add_note', { alert_id => $alert, note => 'yes' });
	is($node->safe_psql('postgres', 'SELECT changed_by, note FROM risk_alert.alert_history WHERE note IS NOT NULL'),
		"$ann|yes", 'the history names the user');

	my $proposed = $as_ann->call('propose_rule',
		{ stream => 'payments', rule => 'large', is_new => 'false', fields => { points => 65 }, note => 'more' });
	is(verdict($proposed), 200, 'one user proposes a change');
	my %proposal = (proposal_id => $node->safe_psql('postgres', 'SELECT max(proposal_id) FROM risk_alert.proposals'));
	like(verdict($as_ann->call('approve', \%proposal)), qr/approved by somebody else/, '  and cannot approve it');
	is(verdict($as_bob->call('approve', \%proposal)), 200, 'another can');
	is($node->safe_psql('postgres', "SELECT proposed_by, decided_by FROM risk_alert.proposals WHERE note = 'more'"),
		"$ann|$bob", '  and both are recorded');

	my $events = $as_ann->start_request('GET', '/api/events');
	$events->next_event;
	is(roles($as_ann->client('X-Forwarded-Email' => $bob)), 401, 'a session ends when the proxy names another user');
	is(roles($as_ann), 401, '  for good');
	1 while $events->next_event;
	pass('  and so does its event stream');
	$as_bob->client('X-Forwarded-Email' => 'nemo')->call('login');
	is(roles($as_bob), 401, '  also if that user cannot sign on');
	$console->stop;
}

note('the address of the proxy');
foreach my $case ([ 403, '127.0.0.2', '127.0.0.2/31', '::1', '192.0.2.0/24' ], [ 200, '192.0.2.1', '127.0.0.0/31' ])
{
	my ($status, @networks) = @$case;

	$console = start_console($node, @sign_on, '--behind-proxy', '--url', 'https://fraud.example',
		map { ('--trusted-proxy', $_) } @networks);
	my $client = proxied($ann, Host => 'fraud.example', Origin => 'https://fraud.example',
		'X-Forwarded-For' => '127.0.0.2');
	is($client->call('login')->{status}, $status, "$status from 127.0.0.1 with --trusted-proxy @networks");
	$console->stop;
}

note('a database on another host');
{
	my $ca = Tls->new("$dir/tls");
	my $server = $ca->certificate('server', 'subjectAltName=DNS:db.example');
	my $own = $ca->certificate('console');

	$node->append_conf('postgresql.conf',
		"ssl = on\nssl_cert_file = '$server->{cert}'\nssl_key_file = '$server->{key}'\nssl_ca_file = '$ca->{ca}'");
	write_file($node->data_dir . '/pg_hba.conf', "hostssl all +console_users 127.0.0.1/32 cert map=console\n");
	write_file($node->data_dir . '/pg_ident.conf', qq{console console "$ann"\n});
	$node->restart;

	# The name makes the database a remote one; hostaddr keeps the connection on this machine
	$console = start_console($node, @sign_on, '--trusted-proxy', '127.0.0.1', '--database',
		'host=db.example hostaddr=127.0.0.1 port=' . $node->port
		  . " dbname=postgres sslrootcert=$ca->{ca} sslcert=$own->{cert} sslkey=$own->{key}");
	is(roles(proxied($ann)->login($ann, '')), "$ann $ann", "the console's certificate admits a role of the map");
	is(proxied($bob)->call('login')->{status}, 403, '  and no other');
	$console->stop;
}

$node->stop;
done_testing();
