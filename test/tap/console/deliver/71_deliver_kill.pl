# No alert is lost while senders and the database are killed, and receivers fail and hang.
#
# Two senders serve the same destinations.  Each round raises alerts, waits until some of them are on their way, and
# kills a sender or the server.  RISK_ALERT_DELIVERY_ALERTS is the number of alerts.

use strict;
use warnings FATAL => 'all';

use List::Util qw(sum);
use PostgreSQL::Test::Utils;
use Receiver;
use RiskAlert;
use Sender;
use Test::More;

plan skip_all => Sender::missing() if Sender::missing();

my $total = $ENV{RISK_ALERT_DELIVERY_ALERTS} // 1200;
my $rounds = $total > 2000 ? 10 : 4;
my $node = new_node('main');
my $receiver = Receiver->start;

prepare_database($node);
$receiver->behave('flaky', [ (200) x 60, 500, (204) x 60, 503, (200) x 60, 'drop', (200) x 60, 'hang' ]);
$receiver->behave($_, ['hang']) foreach qw(stuck stuck_mail);

my @quick = ('timeout = 2 s', 'retry_wait = 1 s');
my $config = database_section($node)
  . webhook_section($receiver, 'flaky', @quick)
  . webhook_section($receiver, 'stuck', 'timeout = 1 h')
  . email_section($receiver, 'stuck_mail', 'timeout = 1 h', 'group_wait = 0')
  . slack_section($receiver, 'chat', @quick, 'group_wait = 0', 'group_interval = 1 day');
my @senders = map { Sender->start($config) } 1 .. 2;

foreach my $round (1 .. $rounds)
{
	my $before = $receiver->count('flaky');

	$node->safe_psql('postgres',
		"INSERT INTO payments (kind, payee) SELECT 'high', 'x' FROM generate_series(1, $total / $rounds)");

	# If its sender were killed between lease and sending, the next mail would wait for group_interval
	$receiver->wait_for_messages('stuck_mail', 1);
	wait_for { $receiver->count('flaky') > $before + $total / $rounds / 4 } 'deliveries to be under way';
	if ($round % 2)
	{
		shift(@senders)->crash;
		push @senders, Sender->start($config);
	}
	else
	{
		$node->stop('immediate');
		$node->start;
	}
}
drain($node);

# A message whose sender was killed waits for the interval.  So release it as an operator would.
my $alerts = $node->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.alerts');
wait_until_delivered($node, 'flaky', $alerts);
wait_until($node, q{SELECT delivered + pending FROM risk_alert.stat_deliveries WHERE destination = 'chat'}, $alerts);
wait_until($node, q{SELECT count(*) FROM risk_alert.delivery JOIN risk_alert.destination USING (destination_id)
					 WHERE name = 'chat' AND leased_until > now()}, '0');
$node->safe_psql('postgres', q{SELECT risk_alert.retry_deliveries('chat')});
wait_until_delivered($node, 'chat', $alerts);

my @requests = $receiver->messages('flaky');
my (%accepted, %ids, %answers);
foreach my $request (@requests)
{
	my $alert = $request->{json}{data}{alert_id};

	$accepted{$alert}++ if $request->{answer} =~ /^2/;
	$ids{$alert}{ $request->{headers}{'webhook-id'} } = 1;
	$answers{ $request->{answer} }++;
}
note(scalar(@requests) . ' requests; accepted more than once: ' . grep { $_ > 1 } values %accepted);

is($alerts, $rounds * int($total / $rounds), 'each payment has raised an alert');
is_same_data(join("\n", sort { $a <=> $b } keys %accepted),
	$node->safe_psql('postgres', 'SELECT alert_id FROM risk_alert.alerts ORDER BY 1'),
	'the receiver has accepted each alert');
is(join(' ', sort keys %answers), '200 204 500 503 drop hang', 'although it has failed in every way');
is(scalar(grep { $_->{verified} ne '10' } @requests), 0, 'standardwebhooks verifies each signature');
is(scalar(grep { keys %$_ != 1 } values %ids), 0, 'all attempts for an alert have the same webhook-id');
is(scalar keys %{ { map { %$_ } values %ids } }, $alerts, 'and no two alerts share one');

my @counts = map { $_->{json}{text} =~ /^(\d+) alert/ } $receiver->messages('chat');
note("Slack messages: @counts");
cmp_ok(sum(@counts), '>=', $alerts, 'Slack was told of all alerts');
cmp_ok(scalar @counts, '<=', 5, 'in a handful of messages');

$receiver->wait_for_messages($_, 1) foreach qw(stuck stuck_mail);
wait_until($node, q{SELECT sum(pending) FROM risk_alert.stat_deliveries WHERE destination LIKE 'stuck%'}, 2 * $alerts);
is($node->safe_psql('postgres',
		q{SELECT sum(delivered) FROM risk_alert.stat_deliveries WHERE destination LIKE 'stuck%'}),
	0, 'all that while a webhook and a mail server have been hanging, and their alerts are kept');
$_->crash foreach @senders;

done_testing();
