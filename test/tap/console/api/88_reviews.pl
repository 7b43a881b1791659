# 2,000 payments wait for a verdict while two analysts contradict each other, deadlines pass, and the server and the API
# are killed.  Each payment must end with one verdict, the application must learn it in every way, and the limit must hold.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use IPC::Run;
use Receiver;
use RiskAlert;
use Sender qw(database_section webhook_section);
use Test::More;

plan skip_all => Sender::missing() if Sender::missing();

my ($rounds, $per_round) = (4, 500);
my $node = api_node('reviews');
my $receiver = Receiver->start;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

sql(q{
SELECT risk_alert.drop_rule('payments', 'limit'), risk_alert.alter_screen('payments', concurrency => 'pending');
SELECT risk_alert.create_limit('payments', 'daily', 'card', 'amount', '1 day', 2000);
SELECT risk_alert.alter_stream('payments', suppress => '1 hour', reads_decision => true, review_within => '2 seconds');
CREATE ROLE sender LOGIN IN ROLE risk_alert_delivery;
CREATE ROLE ann IN ROLE risk_alert_analyst;
CREATE ROLE bob IN ROLE risk_alert_analyst;
CREATE TABLE written (id text, decision text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
AS $$ BEGIN INSERT INTO written VALUES (NEW.id, NEW.risk ->> 'decision'); RETURN NULL; END $$;
CREATE TRIGGER note AFTER UPDATE ON payments FOR EACH ROW EXECUTE FUNCTION note();

-- Both analysts take the same payments, and leave a third to the deadline
CREATE PROCEDURE work(approves bool) LANGUAGE plpgsql AS $$
DECLARE
    key text;
BEGIN
    FOREACH key IN ARRAY ARRAY(SELECT event_key FROM risk_alert.reviews WHERE state = 'waiting' AND hashtext(event_key) % 3 <> 0
                                ORDER BY 1) LOOP
        BEGIN
            PERFORM CASE WHEN approves THEN risk_alert.approve_event('payments', key) ELSE risk_alert.deny_event('payments', key) END;
        EXCEPTION WHEN object_not_in_prerequisite_state THEN
            NULL;
        END;
        COMMIT;
    END LOOP;
END $$});
my %key = map { $_ => new_key($node, $_) } qw(shop desk);
my $sender = Sender->start(database_section($node) . webhook_section($receiver, 'shop', 'retry_wait = 1 s', 'timeout = 2 s'));
my $api = start_api($node);

is(pay(with_key($api, $key{shop}), id => 'first', card => 0, amount => 600)->{decision}, 'review', 'a payment is held');
like(with_key($api, $key{shop})->get('/v1/streams/payments/events/first')->{content}, qr/"review": \{"state": "(waiting|denied)"/,
	'  and the application can ask for it');
is(with_key($api, $key{shop})->get('/v1/streams/payments/events/none')->{status}, 404, '  but not for an unknown one');

# The application's view of the feed: verdicts by key, as often as they have come
my ($cursor, %heard) = ('');

sub read_feed
{
	while (1)
	{
		my $page = with_key($api, $key{desk})->get("/v1/alerts?changes=true&limit=1000&cursor=$cursor");

		last if $page->{status} != 200 || !@{ $page->{alerts} };
		$heard{ $_->{event_key} } .= $_->{event} for grep { $_->{event} =~ /^(approved|denied)$/ } @{ $page->{alerts} };
		$cursor = $page->{next_cursor};
	}
	return;
}

for my $round (1 .. $rounds)
{
	# the cards of earlier rounds come again, and fit only where payments were denied
	sql(qq{INSERT INTO payments (id, card, amount) SELECT 'p$round-' || i, i / 3 + 1000 * $round, 600 FROM generate_series(1, $per_round) i;
INSERT INTO payments (id, card, amount) SELECT 'q$round-' || i, i + 1000 * ($round - 1), 450 FROM generate_series(1, 150) i});
	my @analysts = map {
		IPC::Run::start([ 'psql', '-Xq', '-d', $node->connstr('postgres'), '-c', "SET ROLE $_->[0]", '-c', "CALL work($_->[1])" ],
			'<', \undef, '>&', \my $output)
	} [ 'ann', 'true' ], [ 'bob', 'false' ];

	wait_until($node, "SELECT count(*) >= 100 FROM written WHERE id LIKE 'p$round-%'");
	read_feed();
	if ($round % 2)
	{
		$node->stop('immediate');
		start_again($node);
	}
	else
	{
		$api->crash;
		$api = start_api($node);
	}
	$_->finish for @analysts;
}
wait_until($node, q{SELECT count(*) FROM risk_alert.reviews WHERE state = 'waiting'}, 0);

my $total = $rounds * $per_round + 1;
is(sql(q{SELECT count(*), count(DISTINCT COALESCE(decided_by, 'deadline')) FROM risk_alert.reviews}), "$total|3",
	'both analysts and the deadline have given verdicts');
is(sql(q{SELECT count(*), count(DISTINCT w.id) FROM written w JOIN payments p USING (id) JOIN risk_alert.reviews r ON r.event_key = w.id
          WHERE w.decision = p.risk ->> 'decision' AND (w.decision, r.state) IN (('approve', 'approved'), ('deny', 'denied'))})
	  . '|' . sql('SELECT count(*) FROM written'), "$total|$total|$total", 'each payment was written once, with its verdict');
is(sql(q{SELECT max(spent) BETWEEN 1500 AND 2000 FROM (SELECT sum(amount) AS spent FROM payments
          WHERE risk ->> 'decision' <> 'deny' GROUP BY card) c}), 't', 'no card has passed its limit');

my %verdicts = split /[|\n]/, sql('SELECT event_key, state FROM risk_alert.reviews');
wait_for { read_feed(); keys %heard >= $total } 'all verdicts in the feed';
is_deeply(\%heard, \%verdicts, 'the feed has each verdict once');

my %delivered;
wait_for {
	%delivered = map { $_->{json}{type} =~ /^review\.(.*)/ ? ($_->{json}{data}{event_key} => $1) : () } $receiver->messages('shop');
	keys %delivered >= $total;
} 'all verdicts at the webhook';
is_deeply(\%delivered, \%verdicts, 'the webhook has got each');

my $shop = with_key($api, $key{shop});
my @sample = (sort keys %verdicts)[ map { $_ * 20 } 0 .. 99 ];
is_deeply([ map { $shop->get("/v1/streams/payments/events/$_")->{review}{state} } @sample ], [ @verdicts{@sample} ],
	'asking for an event gives its verdict');
is(pay($shop, id => 'first', card => 0, amount => 600)->{decision}, $verdicts{first} eq 'denied' ? 'deny' : 'approve',
	'  and so does a retry');
my $alert = $shop->get('/v1/streams/payments/events/first')->{alert_id};
is(with_key($api, $key{desk})->get("/v1/alerts/$alert")->{reviews}[0]{state}, $verdicts{first}, '  and its alert');

# In a stream with a life cycle, a payment that is paid at once is answered, although it is not stored
sql(q{SELECT risk_alert.set_lifecycle('payments', paid => 'true'), risk_alert.alter_stream('payments', review_within => '1 hour')});
my %transfer = (id => 'held', card => -1, amount => 600);
is(pay($shop, %transfer)->{decision} . sql(q{SELECT count(*) FROM payments WHERE id = 'held'}), 'review0',
	'a payment that cannot wait in its row is held');
drain($node);
is($shop->get('/v1/streams/payments/events/held')->{review}{state}, 'waiting', '  and has a review');
sql(q{SELECT risk_alert.approve_event('payments', 'held')});
is(pay($shop, %transfer)->{decision} . sql(q{SELECT count(*) FROM payments WHERE id = 'held'}), 'approve1',
	'  and is stored after the approval');
is(pay($shop, id => 'over', card => -1, amount => 1401)->{limit_name}, 'daily', 'a refusal names its limit');

sql(q{ALTER TABLE payments ADD status text DEFAULT 'open'; SELECT risk_alert.set_lifecycle('payments', paid => $$status = 'paid'$$)});
my %payout = (id => 'payout', card => -2, amount => 5);
is(pay($shop, %payout)->{decision}, 'approve', 'an open payment is approved');
sql(q{SELECT risk_alert.list_add('blocked', '-2')});
is(sql(q{SET ROLE shop; SELECT payable, decision FROM risk_alert.payable('payments', '{payout}')}), 'f|deny',
	'  and is not payable once its card is blocked');
is(pay($shop, %payout, status => 'paid')->{status}, 409, '  nor does a second decision pay it');
sql('GRANT UPDATE (status) ON payments TO shop');
my $paid = $shop->request('PATCH', '/v1/streams/payments/events/payout', { status => 'paid' });
is($paid->{sqlstate} . sql(q{SELECT status FROM payments WHERE id = 'payout'}), 'RA001open', '  nor an update');

$sender->stop;
$api->stop;
done_testing();
