# What receivers get: signed webhooks, grouped Slack messages and e-mail, by their routes, with users' text as text.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Sender;
use Test::More;

plan skip_all => Sender::missing() if Sender::missing();

my $node = new_node('main', conf => "risk_alert.node_name = 'node_a'\n");
my $receiver = Receiver->start;

sub sql { my ($query) = @_; return $node->safe_psql('postgres', $query); }
sub last_alert { return sql('SELECT max(alert_id) FROM risk_alert.alerts'); }

# "raised:2 resolved:2" for the webhooks of a receiver, once there are that many and no more
sub events_of
{
	my ($name, $count) = @_;
	wait_until_delivered($node, $name, $count);
	return join(' ', sort map { ($_->{json}{type} =~ s/^alert\.//r) . ":$_->{json}{data}{alert_id}" }
		  $receiver->messages($name));
}

# All text objects of a Slack message that have the given type
sub slack_texts
{
	my ($message, $type) = @_;
	return map { $_->{text} } grep { $_->{type} eq $type }
	  map { ($_->{text} // (), @{ $_->{fields} // [] }, @{ $_->{elements} // [] }) } @{ $message->{json}{blocks} };
}

prepare_database($node);
sql(q{
CREATE TABLE logins (login_id serial PRIMARY KEY, account int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('logins', event_time => 'at', suppress => '1 hour');
SELECT risk_alert.create_feature('logins', 'n', entity => 'account', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('logins', 'first', 'n >= 1', points => 55, severity => 'low');
SELECT risk_alert.create_rule('logins', 'again, soon', 'n >= 2', points => 40, severity => 'critical');});

# Webhooks and routes.  Alert 1 is older than the destinations.
pay($node, 1, 'high');
my $sender = Sender->start(database_section($node)
	  . webhook_section($receiver, 'all')
	  . webhook_section($receiver, 'values', 'customer_values = yes', "old_secret = $Receiver::secrets[1]",
		'authorization = "Bearer a #1"')
	  . webhook_section($receiver, 'by_stream', 'streams = logins')
	  . webhook_section($receiver, 'by_severity', 'severities = high, critical')
	  . webhook_section($receiver, 'by_rule', 'rules = is_low, "again, soon"', 'events = raised, escalated')
	  . webhook_section($receiver, 'by_event', 'events = resolved'));
pay($node, 1, 'low');
pay($node, 1, 'high');
sql('INSERT INTO logins (account) VALUES (4711)');
events_of('all', 3);

# A route by rule sees the rules that have fired when it reads an event, so let it read "raised" before the next login
wait_until($node, 'SELECT count(*) FROM risk_alert.destination d, risk_alert.alerts_since(d.feed_cursor, 1)', '0');
sql(q{INSERT INTO logins (account) VALUES (4711); SELECT risk_alert.drain();
SELECT risk_alert.add_note(2, 'not delivered'); SELECT risk_alert.resolve(2, 'false_positive')});

is(events_of('all', 5), 'escalated:4 raised:2 raised:3 raised:4 resolved:2',
	'a destination gets each event since its first start, and no older alert');
is(events_of('by_stream', 2), 'escalated:4 raised:4', 'a route by stream');
is(events_of('by_severity', 2), 'escalated:4 raised:3',
	'a route by severity takes the severity at the time of the event');
is(events_of('by_rule', 2), 'escalated:4 raised:2', 'a route by rule');
is(events_of('by_event', 1), 'resolved:2', 'a route by event');
events_of('values', 5);

my @plain = $receiver->messages('all');
my @full = $receiver->messages('values');
my ($resolved) = $receiver->messages('by_event');
is_deeply($resolved->{json}, {
		type => 'alert.resolved',
		timestamp => sql(q{SELECT to_char(resolved_at, 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') FROM risk_alert.alerts
							WHERE alert_id = 2}),
		data => {
			alert_id => '2', database => 'postgres', node => 'node_a', stream => 'payments', severity => 'low',
			score => 60, decision => 'review', lead_rule => 'is_low', rules => ['is_low'], outcome => 'false_positive',
			url => 'https://risk.example.com/alerts/2' } },
	'the payload');
is(join(' ', map { $_->{verified} } @plain), '10 10 10 10 10',
	'standardwebhooks verifies with the secret, and only with it');
is(join(' ', map { $_->{verified} } @full), '11 11 11 11 11', 'during a rotation it verifies with both secrets');
is($full[0]{headers}{authorization}, 'Bearer a #1', 'the header Authorization');
is(scalar keys %{ { map { $_->{headers}{'webhook-id'} => 1 } @plain, @full } }, 10,
	'each message has its own webhook-id');
unlike(join('', map { $_->{body} } @plain), qr/Cu5tomer|account=/, 'payloads have no values of customers');
like(join('', map { $_->{body} } @full), qr/"reason": "paid to Cu5tomer"/,
	'unless the destination asks for the reason');
like(join('', map { $_->{body} } @full), qr/"entity": "account=4711"/, 'and the entity');
unlike(sql('TABLE risk_alert.destination; TABLE risk_alert.delivery'),
	qr/Cu5tomer|account=|127\.0|t0ken|whsec|Bearer|example/,
	'the database has no value of a customer, no address and no secret');
$sender->stop;

# What is erased before the message is sent, and audit samples
$receiver->behave('erased', [500]);
$sender = Sender->start(database_section($node)
	  . webhook_section($receiver, 'erased', 'customer_values = yes', 'retry_wait = 1 h'));
sql(q{SELECT risk_alert.set_audit_sample('payments', 1)});
pay($node, 1, 'harmless');
sql(q{SELECT risk_alert.resolve(5, 'false_positive'); SELECT risk_alert.set_audit_sample('payments', 0);
INSERT INTO logins (account) VALUES (80815); SELECT risk_alert.drain(); SELECT risk_alert.resolve(6, 'inconclusive')});
wait_until($node, q{SELECT count(last_error) FROM risk_alert.deliveries WHERE destination = 'erased'}, '2');
sql(q{DELETE FROM logins WHERE account = 80815; SELECT risk_alert.drain()});
sql(q{SELECT risk_alert.forget('logins', 'account', '80815')});
$receiver->behave('erased', [200]);
sql(q{SELECT risk_alert.retry_deliveries('erased')});
is(events_of('erased', 2), 'raised:6 raised:6 resolved:6 resolved:6',
	'an audit sample is not delivered, nor is its resolution');
is(join(' ', map { ($_->{json}{data}{entity} // '') =~ /80815/ ? 'value' : 'erased' } $receiver->messages('erased')),
	'value value erased erased', 'a retry does not have what forget() has erased');
$sender->stop;

# A storm.  The interval is longer than this test, so only the first message and critical alerts can go out.
my @grouping = ('group_wait = 1 s', 'group_interval = 1 day');
$sender = Sender->start(database_section($node)
	  . slack_section($receiver, 'chat', @grouping)
	  . email_section($receiver, 'duty', @grouping)
	  . slack_section($receiver, 'patient', 'group_wait = 1 day', 'urgent = none')
	  . slack_section($receiver, 'pager', 'group_wait = 1 day'));
pay($node, 2, 'medium');
my $id = last_alert();
my ($chat) = $receiver->wait_for_messages('chat', 1);
my ($mail) = $receiver->wait_for_messages('duty', 1);
is($chat->{json}{text}, '2 alerts in payments: 2 medium', 'alerts share a Slack message');
is((slack_texts($chat, 'mrkdwn'))[1],
	"<https://risk.example.com/alerts/$id|Alert $id> raised: medium, score 60, review",
	'which links to each');
is("$mail->{from} @{ $mail->{to} } $mail->{headers}{subject}",
	'risk@example.com duty@example.com lead@example.com [risk_alert] 2 alerts in payments: 2 medium', 'and an e-mail');
is($mail->{text} =~ s/\r\n/\n/gr, <<"END", 'whose text links to each');
2 alerts in payments: 2 medium

Alert @{[ $id - 1 ]} raised: medium, score 60, review
  payments | is_medium
  https://risk.example.com/alerts/@{[ $id - 1 ]}

Alert $id raised: medium, score 60, review
  payments | is_medium
  https://risk.example.com/alerts/$id

Database postgres on node node_a.
The queue: https://risk.example.com/
END

pay($node, 500, $_) foreach qw(low high low);
wait_until($node, q{SELECT string_agg(pending::text, ' ' ORDER BY destination) FROM risk_alert.stat_deliveries
					 WHERE kind <> 'webhook'}, '1500 1500 1502 1502');
pay($node, 1, 'critical');
$id = last_alert();
wait_until_delivered($node, $_, 1503) foreach qw(chat duty pager);
is(join(' ', map { $receiver->count($_) } qw(chat duty pager)), '2 2 1',
	'1,503 alerts make two messages; a critical one waits neither for the interval nor for its group');
$chat = ($receiver->messages('chat'))[1];
is($chat->{json}{text}, '1501 alerts in payments: 1 critical, 500 high, 1000 low',
	'its message takes along all that wait');
like((slack_texts($chat, 'mrkdwn'))[0], qr/\|Alert $id> raised: critical/, 'the worst comes first');
is((slack_texts($chat, 'plain_text'))[-1],
	'Database postgres on node node_a. 1491 more, by rule: is_low 1000, is_high 491',
	'those beyond ten are counted by rule');
wait_until($node, q{SELECT pending FROM risk_alert.stat_deliveries WHERE destination = 'patient'}, '1503');
$sender->stop;
is($receiver->count('patient'), 0, 'with "urgent = none", critical alerts wait too');

# Text that has a meaning in JSON, in Slack or in e-mail
my $hostile = "<!channel> *&* <http://x|y> \"\\\r\n.\r\nBcc: x\@example.com =?UTF-8?B?eA==?= \x{e9}\x{1F600}";
my $flat = $hostile =~ s/[\r\n]/ /gr;
my $name = "<!here> =?UTF-8?B?eA==?= " . "\x{20ac}" x 8;
my ($hostile_sql, $name_sql) = map { "U&'" . s/(.)/sprintf('\\+%06x', ord $1)/gesr . "'" } $hostile, $name;
sql(qq{
CREATE TABLE odd (id serial PRIMARY KEY, payee text, amount numeric DEFAULT 10.50, at timestamptz DEFAULT now());
SELECT risk_alert.watch('odd', event_time => 'at', name => $name_sql, amount => 'amount');
SELECT risk_alert.create_rule($name_sql, 'any', 'id > 0', points => 60, severity => 'critical', reason => '{payee}');});
$sender = Sender->start(database_section($node)
	  . webhook_section($receiver, 'odd_hook', 'customer_values = yes')
	  . slack_section($receiver, 'odd_chat', 'customer_values = yes')
	  . email_section($receiver, 'odd_mail', 'customer_values = yes'));
sql("INSERT INTO odd (payee) VALUES ($hostile_sql)");
my ($hook) = $receiver->wait_for_messages('odd_hook', 1);
($chat) = $receiver->wait_for_messages('odd_chat', 1);
($mail) = $receiver->wait_for_messages('odd_mail', 1);
my %entity = ('&' => '&amp;', '<' => '&lt;', '>' => '&gt;');

is("$hook->{verified} $hook->{json}{data}{reason}", "10 $hostile", 'a webhook has the very text, and is signed');
like($hook->{body}, qr/"amount": "10.50"/, 'its amount is a string, which loses no digit');
is((slack_texts($chat, 'plain_text'))[1], "$name | any | amount 10.50 | $flat" =~ s/([&<>])/$entity{$1}/gr,
	'Slack has it as plain text');
unlike(join('', slack_texts($chat, 'mrkdwn')) . $chat->{json}{text}, qr/<!|channel/, 'and never as markup');
is($mail->{headers}{subject}, "[risk_alert] 1 alert in $name: 1 critical", 'the subject has it encoded');
ok(!exists $mail->{headers}{bcc} && $mail->{data} =~ s/; boundary=\S+//r !~ /[^\r\n -~]|[^\r\n]{77}/,
	'the e-mail is short lines of ASCII');
like($mail->{text}, qr/^  \Q$name | any | amount 10.50 | $flat\E\r$/m, 'its text has it on one line');

sql(q{INSERT INTO odd (payee) VALUES (repeat('&', 100000))});
$chat = ($receiver->wait_for_messages('odd_chat', 2))[1];
is(scalar(grep { length > 2000 } slack_texts($chat, 'plain_text')), 0, 'a long value is cut to what Slack accepts');
$sender->stop;

# A reopened alert, and one about protection
$sender = Sender->start(database_section($node)
	  . webhook_section($receiver, 'low_hook', 'rules = is_low')
	  . slack_section($receiver, 'low_chat', 'rules = is_low', 'group_wait = 0', 'group_interval = 0'));
sql('SELECT risk_alert.reopen(2)');
is(events_of('low_hook', 1), 'reopened:2', 'by default, a webhook gets a reopened alert');
like((slack_texts(($receiver->wait_for_messages('low_chat', 1))[0], 'mrkdwn'))[0], qr/Alert 2> reopened: low/, '  and so does Slack');
sql(q{SELECT risk_alert_internal._raise_alert(s, about, '{}', 0, 'an alarm')
		FROM risk_alert.stream s, unnest('{is_high,payee}'::text[]) about WHERE s.name = 'payments';
	  ALTER SYSTEM SET risk_alert.protection_delay = '1s'; SELECT pg_reload_conf();
	  ALTER TABLE logins DISABLE TRIGGER USER});
wait_until($node, q{SELECT count(*) > 0 FROM risk_alert.deliveries d JOIN risk_alert.alerts a USING (alert_id)
	WHERE destination = 'low_hook' AND a.lead_rule = 'protection' AND d.status = 'delivered'}, 't');
is(sql(q{SELECT string_agg(DISTINCT a.lead_rule, ' ') FROM risk_alert.deliveries d JOIN risk_alert.alerts a USING (alert_id)
	WHERE destination = 'low_hook'}), 'is_low payee protection',
	'a route by rule gets the alerts about protection and about a column, but none about another rule');
$sender->stop;

done_testing();
