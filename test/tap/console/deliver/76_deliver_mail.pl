# Mail servers that are strict or slow, refused recipients, errors of Slack and proxies, and failures in view protection.

use strict;
use warnings FATAL => 'all';

use Ports;
use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Sender;
use Test::More;

plan skip_all => Sender::missing() if Sender::missing();

delete @ENV{ grep { /_proxy$/i } keys %ENV };
local $ENV{KRB5_CONFIG} = write_file(PostgreSQL::Test::Utils::tempdir() . '/krb5.conf',
	"[libdefaults]\ndns_lookup_kdc = false\ndns_lookup_realm = false\ndns_canonicalize_hostname = false\n");

my $node = new_node('main');
my $receiver = Receiver->start;

sub sql { my ($query) = @_; return $node->safe_psql('postgres', $query); }

# try_section(section): the exit status of --test, and its message without the destination
sub try_section
{
	my ($section) = @_;
	my ($status, $output) = run_deliver(database_section($node) . $section, '--test', $section =~ /^\[\w+ (\w+)/);
	return "$status " . $output =~ s/^.*?: (could not deliver: )?|\n//gr;
}

# mail_to(recipient ...): a destination that is named after the first one
sub mail_to
{
	my @names = @_;
	return email_section($receiver, $names[0]) =~ s/^to = .*/'to = ' . join(', ', map { "$_\@example.com" } @names)/mer;
}

# The recipients of each message whose first recipient is this one
sub envelopes
{
	my ($name) = @_;
	return join(' | ', map { "@{ $_->{to} }" =~ s/\@example\.com//gr } $receiver->messages($name));
}

sub stat_of
{
	my ($destination, $columns) = @_;
	return "SELECT $columns FROM risk_alert.stat_deliveries WHERE destination = '$destination'";
}

my $accepted = '0 the receiver accepted the test message';
my $left = 'recipient left@example.com: SMTP 550 5.1.1 (permanent)';
$receiver->behave('to-left', ['550 5.1.1']);

# Greeting and login
my $login = mail_to('ann') . "user = risk\@example.com\npassword = pw\n";
is(try_section($login), $accepted, 'a server that also offers GSSAPI gets the password');
like(($receiver->messages('ann'))[0]{greeting}, qr/^[\w-]+(\.[\w-]+)+$/, 'the name in EHLO is a full one');
try_section(mail_to('ann') =~ s/^(url = .*)/$1\/sender.example.org/mr);
is(($receiver->messages('ann'))[1]{greeting}, 'sender.example.org', 'the path of the url replaces it');
try_section(mail_to('ann') =~ s/^from = .*/from = root\@localhost/mr);
like(($receiver->messages('ann'))[2]{greeting}, qr/\./, 'also if the sender\'s address has no full domain');

$receiver->behave('login', ['454 4.7.0']);
is(try_section($login), '1 login: SMTP 454 4.7.0 (temporary)', 'a temporary failure does not blame the password');
$receiver->behave('login', [535]);
is(try_section($login), '1 login: SMTP 535 (permanent); user or password is wrong', 'a wrong password is named');
$receiver->behave('methods', ['GSSAPI']);
is(try_section($login), '1 the mail server offers no login with a password', 'and so is a server that takes none');
$receiver->behave('spam', ['554 5.7.1']);
is(try_section(mail_to('spam', 'left')), '1 message: SMTP 554 5.7.1 (permanent)', 'a refused message');
is(try_section(mail_to('left', 'bob')), "1 $left; the others have the message", '--test names a refused recipient');
is(envelopes('bob'), 'bob', 'the other one gets the mail');
is(try_section(mail_to('left')), "1 $left", 'the only recipient');

# Slack and proxies.  Only the proxy is contacted, and it opens no tunnel.
my @answers = (
	[ '404 no_service', 'HTTP 404 no_service (permanent)' ],
	[ '500 rollup_error', 'HTTP 500 rollup_error (temporary)' ],
	[ '403 see t0ken', 'HTTP 403 (permanent)' ]);
foreach my $answer (@answers)
{
	$receiver->behave('chat', [ $answer->[0] ]);
	is(try_section(slack_section($receiver, 'chat')), "1 $answer->[1]", "Slack answers $answer->[0]");
}
{
	my $remote = "[slack chat]\nurl = https://chat.invalid/t0ken\n";
	local $ENV{https_proxy} = $receiver->url('') =~ s{//t0ken.*}{}r;

	$receiver->behave('proxy', [407]);
	is(try_section($remote), '1 proxy: HTTP 407 (permanent); user or password is missing or wrong', 'a proxy\'s login');
	$receiver->behave('proxy', [503]);
	is(try_section($remote), '1 proxy: HTTP 503 (temporary)', 'a proxy that fails');
	local $ENV{https_proxy} = 'http://127.0.0.1:' . (free_ports(1))[0];
	is(try_section($remote), '1 proxy: could not connect', 'a proxy that is down');
}

# One mailbox is gone, and two are full.
prepare_database($node);
sql(q{CREATE TABLE logins (id int PRIMARY KEY, at timestamptz); SELECT risk_alert.watch('logins', event_time => 'at')});
$receiver->behave("to-$_", ['452 4.2.2']) foreach qw(full moved);
$receiver->behave('down', [503]);
my $causes = q{SELECT string_agg(stream || ' ' || object, ', ' ORDER BY object) FROM risk_alert.protection_causes
				WHERE name = 'delivery'};
my $route = "streams = payments\nretry_wait = 1 h\n";
my $file = database_section($node) . join($route, mail_to(qw(cay left)), mail_to(qw(dan full)), mail_to(qw(eve moved)),
	webhook_section($receiver, 'down'), '');
my $sender = Sender->start($file);
foreach my $count (1, 2)
{
	pay($node, 1, 'critical');
	wait_until_delivered($node, 'cay', $count);
	wait_until($node, q{SELECT count(last_error) FROM risk_alert.deliveries WHERE status = 'pending'}, 3 * $count);
}
is(envelopes('cay') . ', ' . envelopes('dan'), 'cay | cay, dan | dan', 'the other recipients get each alert');
is(sql(stat_of('cay', 'state, last_error')), "failing|$left; the others have the message", 'the view names the one');
like($sender->output, qr/^email cay, .*\Q$left\E/m, 'and so does the log');
is(sql(stat_of('dan', 'state, pending')), 'failing|2', 'mail to a full mailbox stays pending');
is(sql($causes), 'payments cay', 'view protection shows a mailbox that is gone, but no failure that has just begun');

sql(q{UPDATE risk_alert.delivery SET first_failed_at = first_failed_at - interval '5 minutes'});
is(sql($causes), 'payments cay, payments dan, payments down, payments eve',
	'it shows those that last, for their streams');
is(sql(q{SET ROLE risk_alert_monitor; SELECT state, cause FROM risk_alert.protection WHERE stream = 'payments'}),
	"degraded|deliveries to a destination keep failing (cay): "
	  . "Last error: $left; the others have the message. (and 3 more)",
	'with the error');
is(sql(q{SELECT string_agg(object, ' ') FROM risk_alert.check_setup() WHERE name = 'delivery'}), 'cay dan down eve',
	'check_setup() has each once');

$sender->stop;
$receiver->behave('to-full', [250]);
$receiver->behave('down', [200]);
$sender = Sender->start($file =~ s/, (left|moved)\@example\.com//gr);
sql("SET ROLE risk_alert_admin;\n" . sql(q{SELECT replace(remedy, ' --', '; --') FROM risk_alert.protection_causes}));
wait_until_delivered($node, $_, 2) foreach qw(dan eve down);
is(envelopes('full') . ', ' . envelopes('dan'), 'full, dan | dan', 'the retry goes only to the mailbox that was full');
like(($receiver->messages('full'))[0]{headers}{subject}, qr/ 2 alerts /, 'with all that it has missed');
is(envelopes('eve'), 'eve | eve', 'nothing is repeated if that recipient was removed');
is(sql($causes), '', 'the remedies end the causes');
$sender->stop;

# The mailbox stays full until its mail is given up.
$receiver->behave('to-stuffed', [452]);
$sender = Sender->start(database_section($node) . mail_to(qw(gus stuffed)) . "retry_for = 3 days\n$route");
pay($node, 1, 'critical');
wait_until($node, q{SELECT count(last_error) FROM risk_alert.deliveries WHERE destination = 'gus'}, 1);
sql(q{UPDATE risk_alert.delivery SET first_failed_at = now() - interval '1 year', next_attempt_at = now() WHERE reached IS NOT NULL});
wait_until($node, stat_of('gus', 'failed'), 1);
is(sql($causes), 'payments gus', 'mail that one recipient never got stays a cause');
$sender->stop;

# A late confirmation, while a second sender looks for expired leases.
$receiver->behave('late', ['hang']);
$receiver->behave('lost', ['drop']);
$file = database_section($node) . mail_to('late') . "timeout = 5 s\nretry_wait = 1 s\ngroup_interval = 0\n"
  . mail_to('lost') . "retry_wait = 1 s\n";
my @senders = map { Sender->start($file) } 1, 2;
pay($node, 1, 'critical');
$receiver->wait_for_messages('late', 1);
my $lease = q{FROM risk_alert.delivery JOIN risk_alert.destination USING (destination_id) WHERE name = 'late'};
my $first_end = sql("SELECT leased_until $lease");
wait_until($node, "SELECT now() > '$first_end'::timestamptz + '1 s' AND leased_until > now() $lease");
$receiver->behave('late', [250]);
wait_until_delivered($node, 'late', 1);
is($receiver->count('late'), 1, 'a message that is confirmed long after the timeout is sent once');
my @lost = $receiver->wait_for_messages('lost', 2);
is($lost[1]{headers}{'message-id'}, $lost[0]{headers}{'message-id'},
	'one that is never confirmed keeps its Message-ID');
isnt($lost[0]{headers}{'message-id'}, ($receiver->messages('late'))[0]{headers}{'message-id'}, 'which is its own');
$_->stop foreach @senders;

# WIN1252 has no character 0x81.
sql(q{CREATE DATABASE shop TEMPLATE template0 ENCODING 'WIN1252'});
prepare_database($node, 'shop');
$sender = Sender->start(database_section($node, 'shop') . mail_to('shop') . "customer_values = yes\n"
	  . webhook_section($receiver, 'hook', 'customer_values = yes'));
pay($node, 1, 'critical', db => 'shop', payee => q{E'\\xc3\\x81lvarez \\x80'});
my $reason = "paid to \x{c3}?lvarez \x{20ac}";
like(($receiver->wait_for_messages('shop', 1))[0]{text}, qr/\Q$reason/,
	'a byte that is no character holds up no e-mail');
is(($receiver->wait_for_messages('hook', 1))[0]{json}{data}{reason}, $reason, 'and no webhook');
$sender->stop;

done_testing();
