# Receivers that fail: retries, check_setup() and its remedies.  Changes of destinations and alerts.

use strict;
use warnings FATAL => 'all';

use Ports;
use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Sender;
use Test::More;

plan skip_all => Sender::missing() if Sender::missing();

my $node = new_node('main');
my $receiver = Receiver->start;

sub sql { my ($query) = @_; return $node->safe_psql('postgres', $query); }
sub as_admin { my ($query) = @_; return sql("SET ROLE risk_alert_admin; $query"); }

sub finding
{
	my ($destination, $columns) = @_;
	return sql("SET ROLE risk_alert_monitor;
		SELECT $columns FROM risk_alert.check_setup() WHERE name = 'delivery' AND object = '$destination'");
}

sub wait_for_stat
{
	my ($destination, $columns, $expected) = @_;
	wait_until($node, "SELECT $columns FROM risk_alert.stat_deliveries WHERE destination = '$destination'", $expected);
	return pass("$destination: $columns are $expected");
}

prepare_database($node);
$receiver->behave('broken', [500]);
$receiver->behave('hopeless', [400]);
$receiver->behave('busy', [429], 'Retry-After' => '7200');
$receiver->behave('moved', [307], Location => $receiver->url('elsewhere'));
$receiver->behave('gone', [410]);
$receiver->behave('slow', ['hang']);
$receiver->behave('full', [452]);
$receiver->behave('chat', [503]);

# A closed port of the test's own
my ($port) = free_ports(1);
my $sender = Sender->start(database_section($node)
	  . join('', map { webhook_section($receiver, $_, 'retry_wait = 1 h') } qw(broken moved))
	  . join('', map { webhook_section($receiver, $_, 'retry_wait = 1 s', 'concurrency = 1') } qw(busy gone))
	  . webhook_section($receiver, 'hopeless', 'retry_wait = 1 s', 'retry_for = 1 s')
	  . webhook_section($receiver, 'slow', 'retry_wait = 1 h', 'timeout = 1 s')
	  . email_section($receiver, 'full', 'retry_wait = 1 h')
	  . slack_section($receiver, 'chat', 'retry_wait = 1 s', 'group_interval = 1 day', 'group_wait = 0')
	  . "[webhook dead]\nurl = http://127.0.0.1:$port/t0ken\nsecret = $Receiver::secrets[0]\nretry_wait = 1 h\n");
sql(q{INSERT INTO payments (kind) SELECT CASE n WHEN 1 THEN 'critical' ELSE 'low' END FROM generate_series(1, 20) n});

wait_for_stat('broken', 'state, pending, last_error', 'failing|20|HTTP 500 (temporary)');
wait_for_stat('moved', 'state, last_error', 'failing|HTTP 307 (permanent); redirects are not followed');
wait_for_stat('slow', 'state, last_error', 'failing|no answer within the timeout');
wait_for_stat('dead', 'state, last_error', 'failing|connection refused');
wait_for_stat('full', 'state, last_error', 'failing|message: SMTP 452 (temporary)');
wait_for_stat('busy', 'state, last_error', 'failing|HTTP 429 (temporary)');
wait_for_stat('gone', 'state, pending, last_error', 'disabled|20|HTTP 410 (permanent)');
wait_for_stat('hopeless', 'state, pending, failed', 'failing|0|20');

# By now the retries of "hopeless" have taken longer than those of "busy" and "gone" would.
is(join(' ', map { $receiver->count($_) } qw(busy gone elsewhere)), '1 1 0',
	'nothing is sent after Retry-After, after 410, or to where a redirect points');
is(($receiver->messages('gone'))[0]{json}{data}{severity}, 'critical', 'the critical alert went first');
is(sql(q{SELECT bool_and(d.next_attempt_at = s.last_error_at + '2 hours')
		   FROM risk_alert.deliveries d JOIN risk_alert.stat_deliveries s USING (destination)
		  WHERE destination = 'busy'}),
	't', 'Retry-After holds back the whole destination');
wait_until($node, q{SELECT count(last_error) FROM risk_alert.deliveries WHERE destination = 'broken'}, '20');
is(sql(q{SELECT bool_and(next_attempt_at - created_at BETWEEN '30 min' AND '70 min'),
				max(next_attempt_at) - min(next_attempt_at) > '5 min'
		   FROM risk_alert.deliveries WHERE destination = 'broken'}),
	't|t', 'retries are spread over the second half of retry_wait');
is(sql(q{SELECT sum(attempts) < 20 FROM risk_alert.deliveries WHERE destination = 'dead'}),
	't', 'the backlog of a dead receiver is not tried row by row');
unlike($sender->output
	  . sql('TABLE risk_alert.stat_deliveries; TABLE risk_alert.deliveries; TABLE risk_alert.destination'),
	qr/127\.0|t0ken|whsec|example\.com/, 'neither the log nor an error has an address or a secret');
like($sender->output, qr/^webhook broken, database postgres: could not deliver: HTTP 500 \(temporary\)$/m,
	'the log has the failure');

sql(q{UPDATE risk_alert.delivery o SET first_failed_at = now() - interval '1 year', next_attempt_at = now(), last_error = NULL
		FROM risk_alert.destination d WHERE d.destination_id = o.destination_id AND d.name = 'broken'});
wait_until($node, q{SELECT count(last_error) FROM risk_alert.deliveries WHERE destination = 'broken'}, '20');
is(sql(q{SELECT pending, failed FROM risk_alert.stat_deliveries WHERE destination = 'broken'}), '20|0',
	'by default, a delivery is not given up, even after a year');

$receiver->behave('chat', [200]);
wait_until_delivered($node, 'chat', 20);
is(finding('chat', 'level'), '', 'a group is retried by itself, without waiting for the interval');

is(finding('broken', 'level, description'), 'warning|deliveries to a destination fail', 'check_setup() finds failures');
is(finding('gone', 'level, description'), 'error|a destination is disabled', 'and a disabled destination');
is(sql(q{SELECT name, state FROM risk_alert.protection_causes WHERE object = 'hopeless'}), 'delivery|degraded',
	'view protection shows a destination whose deliveries were given up');
sql('DELETE FROM risk_alert.alert WHERE alert_id BETWEEN 2 AND 11');
foreach my $name (qw(broken hopeless busy gone full))
{
	$receiver->behave($name, [ $name eq 'full' ? 250 : 200 ]);
	as_admin(finding($name, 'remediation'));
}
foreach my $name (qw(broken hopeless busy gone full))
{
	wait_until_delivered($node, $name, 10);
	is(finding($name, 'level'), '', "$name: the remedy delivers the alerts that have not been deleted");
}
$sender->stop;

# A sender that is stopped returns its leases, which would last two hours.
my $slow = database_section($node) . webhook_section($receiver, 'old', 'timeout = 1 h', 'severities = high');
$receiver->behave('old', ['hang']);
$sender = Sender->start($slow);
pay($node, 1, 'high');
$receiver->wait_for_messages('old', 1);
$sender->stop;

my $age = q{UPDATE risk_alert.destination SET sender_seen_at = now() - interval '3 minutes'};
is(finding('old', 'level'), '', 'a sender that was seen just now is no finding');
sql($age);
is(finding('old', 'level, description'), 'error|alerts wait, but no sender serves their destination',
	'one that has stopped is, if the outbox has alerts');

pay($node, 1, 'high');
$sender = Sender->start(database_section($node)
	  . webhook_section($receiver, 'new', 'former_name = old', 'severities = high'));
wait_until_delivered($node, 'new', 2);
is(finding('old', 'level') . finding('new', 'level'), '',
	'a renamed destination gets what was in flight and what came since');
is(scalar(grep { $_->{headers}{'webhook-id'} eq ($receiver->messages('old'))[0]{headers}{'webhook-id'} }
		  $receiver->messages('new')), 1, 'with the same webhook-id');

# Pruning
sql(q{UPDATE risk_alert.delivery SET finished_at = now() - interval '8 days'
	   WHERE status = 'delivered' AND alert_id = 21});
pay($node, 1, 'high');
wait_until_delivered($node, 'new', 3);
is(one_line(sql(q{SELECT alert_id FROM risk_alert.deliveries WHERE destination = 'new' ORDER BY 1})), '22 23',
	'deliveries are pruned after a week, and still count');
$sender->stop;

sql($age);
pay($node, 1, 'low');
is(finding('new', 'level'), '', 'a stopped sender is no finding while no alert is for its destination');
pay($node, 1, 'high');
is(finding('new', 'level'), 'error', 'but it is as soon as one is, although the outbox does not have it');
as_admin(finding('new', 'remediation') =~ s/.*run: //r);
is(sql(q{SELECT count(*) FROM risk_alert.delivery o
		  WHERE NOT EXISTS (SELECT FROM risk_alert.destination d WHERE d.destination_id = o.destination_id)})
	  . finding('new', 'level'), '0', 'the remedy for a removed destination drops it with its deliveries');

# The calls of two senders, of which the first is too slow
sql(q{SET ROLE sender; SELECT risk_alert.declare_destinations('[{"name": "race", "kind": "webhook"}]')});
pay($node, 1, 'high');
sql(q{SET ROLE sender; SELECT risk_alert.queue_deliveries('race')});
my $lease = q{SET ROLE sender; SELECT lease FROM risk_alert.lease_deliveries('race', 5, '%s')};
my $finish = q{SET ROLE sender; SELECT risk_alert.finish_deliveries('race', '[{"lease": "%s", "outcome": "%s"}]')};
my $expired = sql(sprintf($lease, '1 microsecond'));
my $current = sql(sprintf($lease, '1 hour'));
is(sql(sprintf($lease, '1 hour')), '', 'a leased delivery is not leased again');
sql(sprintf($finish, $expired, 'gone'));
sql(sprintf($finish, $current, 'delivered')) foreach 1 .. 2;
is(sql(q{SELECT state, pending, delivered FROM risk_alert.stat_deliveries WHERE destination = 'race'}), 'ok|0|1',
	'the result of an expired lease is ignored, and a repeated result counts once');

# A channel that refuses each message, while alerts keep coming
sql(q{SET ROLE sender;
	  SELECT risk_alert.declare_destinations('[{"name": "deaf", "kind": "slack", "retry_wait": "1 min"}]')});

sub refuse_next_alert
{
	my ($severity) = @_;

	pay($node, 1, $severity);
	return sql(q{SET ROLE sender; SELECT FROM risk_alert.queue_deliveries('deaf');
		SELECT FROM risk_alert.finish_deliveries('deaf', (
			SELECT jsonb_agg(jsonb_build_object('lease', lease, 'outcome', 'refused'))
			  FROM risk_alert.lease_deliveries('deaf', 1, '1 hour') WHERE part = 'title'))});
}

my $deaf = q{FROM risk_alert.deliveries d JOIN risk_alert.stat_deliveries s USING (destination)
			 WHERE destination = 'deaf'};
refuse_next_alert('high') foreach 1 .. 5;
is(sql("SELECT min(d.next_attempt_at - s.last_error_at) >= '8 min' $deaf"), 't',
	'the wait of a group doubles, although it has a new alert in each attempt');
refuse_next_alert('critical');
is(sql("SELECT count(*) $deaf AND d.next_attempt_at <= s.last_error_at + '1 min'"), 1,
	'only an urgent alert is retried sooner');
refuse_next_alert('critical') foreach 7 .. 8;
is(sql(q{SELECT paused_until >= last_error_at + '30 s' FROM risk_alert.destination WHERE name = 'deaf'}), 't',
	'after eight refusals, urgent alerts wait too');

done_testing();
