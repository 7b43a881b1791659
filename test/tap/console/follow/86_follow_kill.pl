# Payments are decided over HTTP and then replicated, while the API, the source and the risk server are
# killed in turn.  Each counts once, and no limit is passed.
#
# Four applications pay with the same cards at once, and repeat whatever fails.  The source's table and the
# answers that they got are the oracle.  RISK_ALERT_FOLLOWED_PAYMENTS is the number of payments.

use strict;
use warnings FATAL => 'all';

use Console;
use Feed;
use List::Util qw(sum0);
use Ports;
use POSIX ();
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $total = $ENV{RISK_ALERT_FOLLOWED_PAYMENTS} // 480;
my $kills = $total > 2000 ? 12 : 3;
my $payers = 4;
my $limit = 1000;
my $answers = PostgreSQL::Test::Utils::tempdir() . '/answers';
my ($source, $risk) = feed_nodes("listen_addresses = '127.0.0.1'");

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', $sql); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }

# A card has 16 payments in two bursts, of which about nine fit
sub card { my ($id) = @_; return int($id / 8) % int($total / 16); }
sub amount { my ($id) = @_; return 10 + $id * 37 % 200; }

at_source(q{SET ROLE app; CREATE TABLE payments (id int PRIMARY KEY, at timestamptz DEFAULT now(), card int, amount numeric(8, 2))});
my ($status, $output) = follow($source, $risk, '--table' => 'payments', '--event-time' => 'at', '--reserve' => '1 hour');
is($status, 0, 'the table is followed') or diag($output);
extend_screen_timeout($risk, 'payments');
create_login($risk, 'api_server', 'risk_alert_api');
my $key = sql(qq{
CREATE INDEX ON payments (card, at);
SELECT risk_alert.create_feature('payments', 'spent', 'card', 'sum(amount)', '1 day',
	filter => \$\$risk_decision IS DISTINCT FROM 'deny'\$\$) \\gset
SELECT risk_alert.create_rule('payments', 'daily_limit', 'spent > $limit', 100) \\gset
CREATE ROLE shop IN ROLE risk_alert_scorer;
GRANT SELECT, INSERT ON payments TO shop;
SELECT risk_alert.create_api_key('shop', 'shop')});
my $api = start_api($risk, '--listen' => '127.0.0.1:' . (free_ports(1))[0]);

# Asks for a decision until there is one
sub decide
{
	my ($id) = @_;
	my $shop = $api->client(Authorization => "Bearer $key");

	return wait_for {
		my $reply = eval { $shop->request('POST', '/v1/streams/payments/decisions', { id => $id, card => card($id), amount => amount($id) }) };
		die "payment $id: $reply->{content}" if $reply && $reply->{status} != 200 && $reply->{status} != 503;
		return $reply && $reply->{decision};
	}
	"the decision of payment $id";
}

# An application, which stores its approved payments a few at a time
sub pay
{
	my (@ids) = @_;

	while (my @some = splice(@ids, 0, 5))
	{
		my %decision = map { $_ => decide($_) } @some;
		my $rows = join ', ', map { sprintf '(%d, %d, %d)', $_, card($_), amount($_) } grep { $decision{$_} eq 'approve' } @some;

		append_to_file($answers, join '', map { "$_ $decision{$_}\n" } @some);
		next if $rows eq '';
		wait_until($source, "WITH i AS (INSERT INTO payments (id, card, amount) VALUES $rows ON CONFLICT DO NOTHING) SELECT true");
	}
	return 1;
}

sub crash
{
	my ($node) = @_;

	$node->kill9;
	start_again($node);
	return;
}

my @victims = (
	sub { kill 'KILL', $api->{pid}; waitpid($api->{pid}, 0); $api = start_api($risk, '--listen' => '127.0.0.1:' . $api->port) },
	sub { crash($source) },
	sub { crash($risk) });

write_file($answers, '');
foreach my $round (0 .. $kills - 1)
{
	my @ids = grep { int($_ * $kills / $total) == $round } 0 .. $total - 1;
	my @pids;

	foreach my $payer (0 .. $payers - 1)
	{
		push @pids, fork() // die "could not fork: $!";
		POSIX::_exit(eval { pay(grep { $_ % $payers == $payer } @ids) } ? 0 : diag($@) || 1) if $pids[-1] == 0;
	}
	wait_for { (slurp_file($answers) =~ tr/\n//) >= $ids[0] + @ids / 5 } 'the first payments';
	$victims[ $round % @victims ]->();
	is(sum0(map { waitpid($_, 0) && $? } @pids), 0, "round $round: every payment gets an answer");
}
caught_up($source, $risk);

my %decision = split ' ', slurp_file($answers);
my @denied = sort { $a <=> $b } grep { $decision{$_} eq 'deny' } keys %decision;
my %spent = split /[|\n]/, at_source('SELECT card, sum(amount) FROM payments GROUP BY card');
my $rows = q{SELECT string_agg(concat_ws(' ', id, card, amount, at AT TIME ZONE 'UTC'), ',' ORDER BY id) FROM payments};

note scalar(@denied) . " of $total payments were denied";
is(at_source('SELECT count(*) FROM payments') + @denied, $total, 'each payment was made or denied');
is(join(' ', grep { $spent{$_} > $limit } keys %spent), '', 'no card has passed its limit');
is(join(' ', grep { $spent{ card($_) } + amount($_) <= $limit } @denied), '', 'no payment that fitted was denied');
is_same_data(sql("$rows WHERE risk_decision = 'approve' AND risk_reserved_until IS NULL"), at_source($rows),
	'each payment has replaced its reservation, and kept its decision');
is(sql('SELECT count(*) FROM payments'), $total, '  and there is no other row');
is_same_data(sql(q{SELECT string_agg(event_key, ' ' ORDER BY event_key::int) FROM risk_alert.alert_events}), "@denied",
	'each denial has raised one alert, and nothing else has');
is_same_data(sql(q{SELECT card, (features ->> 'spent')::numeric(8, 2)
	FROM (SELECT DISTINCT card FROM payments) c, risk_alert.risk_assess('payments', jsonb_build_object('card', card, 'amount', 0))
	ORDER BY 1}), at_source('SELECT card, sum(amount) FROM payments GROUP BY card ORDER BY 1'), 'features count each payment once');

# A payment arrives between a restart with a new library and the extension's update
sub set_version { my ($version) = @_; return sql("UPDATE pg_extension SET extversion = '$version' WHERE extname = 'risk_alert'"); }
my $version = sql('SELECT risk_alert_internal._library_version()');
sql(q{SELECT risk_alert.decide('payments', '{"id": -1, "card": -1, "amount": 1}')});
set_version('0.0.1');
my $offset = -s $risk->logfile;
$risk->restart;
at_source('INSERT INTO payments VALUES (-1, now(), -1, 1)');
$risk->wait_for_log(qr/ERROR: .* has version 0\.0\.1 here.*\n.*HINT: .*\n.*CONTEXT: .*processing remote data/, $offset);
set_version($version);
caught_up($source, $risk);
is(sql('SELECT risk_decision, risk_reserved_until FROM payments WHERE id = -1'), 'approve|',
	'while the versions differ, a payment stays at the source, and replaces its reservation afterwards');

$api->stop;
$_->stop foreach $risk, $source;
done_testing();
