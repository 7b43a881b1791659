# The sender's file as people save it, its mistakes, and test messages over TLS.  None of this needs a database.

use strict;
use warnings FATAL => 'all';

use Encode qw(encode);
use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Sender;
use Test::More;
use Tls;

my $missing = Sender::missing() || Tls::missing();
plan skip_all => $missing if $missing;

my $ca = Tls->new(PostgreSQL::Test::Utils::tempdir('tls'));
my $receiver = Receiver->start(pem => $ca->certificate('server', 'subjectAltName=IP:127.0.0.1')->{pem});
my $secret = $Receiver::secrets[0];
my $database = "[database]\nconnection = dbname=app\n";
my $file = $database . webhook_section($receiver, 'cases', 'authorization = Bearer x', 'timeout = 2 min');

my %variants = (
	'as it is' => $file,
	'Windows line ends and a byte order mark' => "\xEF\xBB\xBF" . $file =~ s/\n/\r\n/gr,
	'Mac line ends' => $file =~ s/\n/\r/gr,
	'no final line end' => $file =~ s/\n$//r,
	'indentation, blank lines and trailing blanks' => $file =~ s/^(.*)$/\t $1 \t\n/mgr,
	'no-break spaces' => $file =~ s/ = (.*)/\xC2\xA0=\xC2\xA0$1\xC2\xA0/gr,
	'no blanks' => $file =~ s/ = /=/gr,
	'colons' => $file =~ s/ = /: /gr,
	'double quotes' => $file =~ s/ = (.*)/ = "$1"/gr =~ s/cases]/"cases"]/r,
	'single quotes' => $file =~ s/ = (.*)/ = '$1'/gr,
	'capitals' => $file =~ s/^(\[?\w+)/\U$1/mgr =~ s/min/MIN/r,
	'comments, also in Latin-1' => "; f\xFCr alle\n# [x]\n" . $file =~ s/^(?!auth)(.+)$/$1  # it's "so"/mgr,
	'a secret without its prefix' => $file =~ s/whsec_//r);
foreach my $name (sort keys %variants)
{
	my $before = $receiver->count('cases');
	my @result = run_deliver($variants{$name}, '--test', 'cases');
	my $got = ($receiver->messages('cases'))[$before];

	is_deeply([ @result, $got->{verified}, $got->{json}{type}, $got->{headers}{authorization} ],
		[ 0, "webhook cases: the receiver accepted the test message\n", '10', 'test', 'Bearer x' ], $name);
}

# All mistakes are reported at once.  The name after --test is in no file, so that nothing is ever sent.
my @mistakes = (
	[ 'timeout = 5 s', 'a setting must follow a header' ],
	['[database]'],
	[ 'connection = host=a password=t0p secret', 'connection must be a connection string' ],
	[ 'console_url = risk.example.com', 'console_url must be the console\'s address' ],
	[ '[teams x]', 'a section must be' ],
	['url = not reported again'],
	[ '[webhook a]', '[webhook a] lacks the setting secret' ],
	[ 'url = http://cases.invalid/t0p', 'url is not encrypted' ],
	[ $secret, 'unknown setting; a section [webhook] can have allow_unencrypted, ' ],
	[ 'https://cases.invalid/t0p', 'expected "setting = value"' ],
	[ 'old_secret = whsec_t0p0', 'old_secret must be "whsec_" and 24 to 64 bytes' ],
	[ 'severity = high', 'unknown setting severity; ' ],
	[ 'severities = high, urgent', 'severities must be a list of low, ' ],
	[ 'timeout = 15', 'timeout must be a whole number and a unit' ],
	[ 'timeout = 15 s', 'timeout is already set in line 14' ],
	[ 'retry_wait = 0', 'retry_wait must be at least 1 second' ],
	[ 'retry_for = 99999999999999999999 days', 'retry_for must be at most 30 days' ],
	[ 'concurrency = 65', 'concurrency must be a number from 1 to 64' ],
	[ 'group_wait = 1 s', 'group_wait does not belong in a section [webhook]' ],
	[ 'streams =', 'streams has no value' ],
	[ "rules = gro\xDF", 'rules is not in UTF-8' ],
	[ 'customer_values = maybe', 'customer_values must be yes or no' ],
	[ "authorization = \xE2\x80\x9Ct0p\xE2\x80\x9D", 'authorization has typographic quotes' ],
	[ '[email a]', 'the name "a" is already used in line 7' ],
	[ 'url = https://mail.invalid', 'url must be an address such as smtp://' ],
	[ 'from = Risk <t0p@example.com>', 'from must be an address without a name' ],
	[ 'to = a@example.com, t0p', 'to must be a list of addresses' ],
	[ 'user = "t0p', 'user has a quote that is not closed' ],
	[ 'password = t0p #secret', 'password is followed by "#"' ],
	[ '[slack b]', 'item 1 of databases in [slack b] names no section' ],
	['url = https://chat.invalid/t0p'],
	['databases = other'],
	[ 'ca_file = no/such/file', 'ca_file names a file that cannot be read' ],
	[ '[slack fraud team]', 'NAME in [slack NAME] must consist of' ],
	[ 'url = file:///t0p', 'url must be an address that begins with https://' ]);
my ($status, $output) = run_deliver(join('', map { "$_->[0]\r\n" } @mistakes), '--test', 'none');
is($status, 2, 'a file with mistakes is refused');
foreach my $line (grep { $mistakes[ $_ - 1 ][1] } 1 .. @mistakes)
{
	my $message = $mistakes[ $line - 1 ][1];
	like($output, qr/^FILE:$line: \Q$message\E/m, "line $line: $message");
}
is($output =~ tr/\n//, scalar(grep { $_->[1] } @mistakes), 'nothing else is reported');
unlike($output, qr/t0p|\Q@{[ substr($secret, 6, 12) ]}\E/i, 'no message quotes a value');

like(join(' ', run_deliver(encode('UTF-16', $file), '--test', 'none')), qr/^2 .*UTF-16.*save it as UTF-8/, 'UTF-16');
like(join(' ', run_deliver('', '--test', 'none')), qr/^2 FILE: there is no section \[database\]/, 'an empty file');

# The example is right once it has a secret, also with all its optional settings.
my $example = slurp_file('console/deliver/deliver.conf.example') =~ s/whsec_(change-me|\.\.\.)/$secret/gr;
is_deeply([ run_deliver($_, '--test', 'none') ], [ 2, "the file has no destination \"none\"\n" ],
	'the example has no mistake')
  foreach $example, $example =~ s/^#(?=\w)//mgr =~ s/^ca_file = \S+/ca_file = $ca->{ca}/mr;

# TLS
my $https = $database . "[slack chat]\nurl = " . $receiver->url('chat', 'https') . "\n";
like(join(' ', run_deliver($https, '--test', 'chat')), qr/^1 slack chat: could not deliver: the certificate .*ca_file/,
	'a certificate from an unknown authority is refused');
is((run_deliver($https . "ca_file = $ca->{ca}\n", '--test', 'chat'))[0], 0, 'ca_file makes it known');
is(join('|', map { $_->{json}{text} } $receiver->messages('chat')), 'Test message', 'only that message has arrived');

my $mail = $database . email_section($receiver, 'duty', "ca_file = $ca->{ca}", 'user = me', 'password = "a #b"');
like(join(' ', run_deliver($mail, '--test', 'duty')), qr/^1 .*does not offer STARTTLS/, 'no e-mail without STARTTLS');
run_deliver($mail =~ s/smtp:\S+/$receiver->smtp_url('starttls')/er, '--test', 'duty');
is(join('|', map { "$_->{encrypted} $_->{login} $_->{headers}{subject}" } $receiver->messages('duty')),
	'1 me:a #b [risk_alert] Test message', 'with it, the sender logs in and sends');

done_testing();
