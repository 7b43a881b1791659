# The API server answers 503 while the database is away or slow, stops cleanly, and serves TLS.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;
use Tls;

my $node = api_node('server');
my $key = new_key($node, 'shop');
my $api = start_api($node, '--pool', 2, '--statement-timeout', 600);
my $shop = with_key($api, $key);

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }
sub payment { my ($id) = @_; return qq({"id": "$id", "card": 1, "amount": 1}); }
sub status_of { my ($client, $id) = @_; return $client->request('POST', $DECISIONS, payment($id))->{status}; }

# Starts a payment, and returns it once it waits for the prepared transaction 'blocker'.  A session
# would not do: a shutdown can end it first, and the payment would succeed.
sub blocked_payment
{
	my ($id) = @_;

	sql("BEGIN; INSERT INTO payments (id, card, amount) VALUES ('$id', 2, 1); PREPARE TRANSACTION 'blocker'");
	my $request = $shop->start_request('POST', $DECISIONS, payment($id));
	wait_until($node, q{SELECT count(*) = 1 FROM pg_stat_activity WHERE usename = 'api_server' AND wait_event_type = 'Lock'});
	return $request;
}

# ---- restarts ----

is(status_of($shop, 'before'), 200, 'a payment is decided');
$node->append_conf('postgresql.conf', 'max_prepared_transactions = 1');
$node->restart;
is(status_of($shop, 'after'), 200, 'a restart between two requests goes unnoticed');

foreach my $mode (qw(fast immediate))
{
	my $request = blocked_payment($mode);

	$node->stop($mode);
	my $reply = $request->reply;
	is("$reply->{status} $reply->{headers}{'retry-after'}", '503 1', "a $mode shutdown gives a running request 503");
	is(status_of($shop, $mode) . ' ' . $api->get('/healthz')->{status}, '503 503', '  and also new ones and the health check');
	$node->start;
	sql(q{ROLLBACK PREPARED 'blocker'});
	is(join(' ', status_of($shop, $mode), status_of($shop, $mode), sql("SELECT count(*) FROM payments WHERE id = '$mode'")),
		'200 200 1', '  and retries count once');
}
is(scalar(() = $api->logged =~ /database is not available/g), 2, 'the log has one line for each outage');

# ---- locks ----

# Each case is more requests than connections, which all wait for the open transaction
my $holder = session($node);
my $events = '/v1/streams/payments/events';
answer($holder, q{BEGIN; INSERT INTO payments (id, card, amount) VALUES ('held', 2, 1000)});
my @blocked;
foreach my $case ([ 'retries of its key', $DECISIONS, '{"id": "held", "card": 3, "amount": 1}' ],
	[ 'payments of its card', $DECISIONS, '{"id": "cardNUMBER", "card": 2, "amount": 1}' ],
	[ 'batches', $events, '[{"id": "held", "card": 2, "amount": 1000}]' ])
{
	my ($what, $path, $body) = @$case;
	my $other = payment("beside $what");

	push @blocked, map { $shop->start_request('POST', $path, $body =~ s/NUMBER/$_/r) } 1 .. 20;
	wait_until($node, q{SELECT count(*) > 0 FROM pg_stat_activity WHERE usename = 'api_server' AND wait_event_type = 'Lock'});
	is($shop->request('POST', $path, $path eq $events ? "[$other]" : $other)->{status},
		200, "an open transaction and $what do not stall other cards");
}
answer($holder, 'COMMIT');
my %replies = map { join(' ', grep { defined } @$_{qw(status sqlstate decision)}, $_->{headers}{'retry-after'}) => 1 }
  map { $_->reply } @blocked;
ok(delete $replies{'503 55P03 1'}, '  since requests that wait for a lock are told to retry');
is_deeply([ grep { !/^(200|200 deny|409 23505)$/ } keys %replies ], [], '  and none passes the limit');

# ---- batches ----

answer($holder, q{BEGIN; INSERT INTO payments (id, card, amount) VALUES ('open', 5, 1)});
my $stuck = $shop->request('POST', $events, '[{"id": "first", "card": 1, "amount": 1}, {"id": "open", "card": 6, "amount": 1}]');
is("@$stuck{qw(status sqlstate)}", '503 55P03', 'a batch that waits for a key is cancelled on a quiet server too');
is($shop->request('POST', $DECISIONS, payment('first'))->{decision}, 'approve', '  which frees its other cards');
answer($holder, q{ROLLBACK; BEGIN; SELECT risk_alert.ingest('payments',
	'[{"id": "a", "card": 5, "amount": 1}, {"id": "b", "card": 5, "amount": 1}]')});
my @next = map { $shop->start_request('POST', $events, qq([{"id": "c$_", "card": 6, "amount": 1}, {"id": "d$_", "card": 6, "amount": 1}])) } 1 .. 3;
wait_until($node, q{SELECT count(*) FROM pg_locks WHERE waitstart < now() - interval '0.6 s'}, 1);
answer($holder, 'COMMIT');
is(join(' ', map { $_->reply->{stored} } @next), '2 2 2', '  but those that have locked nothing wait for their turn');

# The batches are slow without waiting for a lock
sql(q{CREATE FUNCTION linger() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	WHILE NOT pg_try_advisory_xact_lock_shared(1) LOOP PERFORM pg_sleep(0.01); END LOOP;
	RETURN NEW;
END $$;
CREATE TRIGGER linger BEFORE INSERT ON payments FOR EACH ROW WHEN (NEW.id = 'batch') EXECUTE FUNCTION linger()});
answer($holder, 'SELECT pg_advisory_lock(1)');
my @batches = map { $shop->start_request('POST', $events, '[{"id": "batch", "card": 4, "amount": 1}]') } 1 .. 3;
wait_until($node, q{SELECT count(*) > 0 FROM pg_stat_activity WHERE usename = 'api_server' AND wait_event = 'PgSleep'});
is(status_of($shop, 'beside'), 200, 'slow batches leave a connection for decisions');
$holder->quit;
is(join(' ', sort map { $_->reply->{stored} } @batches), '0 0 1', '  and are all answered');

# ---- shutdown ----

my $request = blocked_payment('last');
kill('TERM', $api->{pid});
wait_for { $api->logged =~ /shutting down/ } 'the shutdown to begin';
ok(!IO::Socket::INET->new('127.0.0.1:' . $api->port), 'after SIGTERM, connections are refused');
sql(q{ROLLBACK PREPARED 'blocker'});
is($request->reply->{status}, 200, '  but a running request is answered');
ok($api->stop, '  and the server ends cleanly');

# ---- time limits ----

# The limit also applies to the retry at the end, which is the first request of its connection
$api = start_api($node, '--pool', 1, '--statement-timeout', 5);
$shop = with_key($api, $key);
my $blocker = session($node);
answer($blocker, 'BEGIN; LOCK payments');
is("@{ $shop->request('POST', $DECISIONS, payment('slow')) }{qw(status sqlstate)}", '503 57014', 'a slow request is cancelled');
$blocker->quit;

my $backend = sql(q{SELECT pid FROM pg_stat_activity WHERE usename = 'api_server' ORDER BY backend_start DESC LIMIT 1});
kill('STOP', $backend);
my @requests = map { $shop->start_request('POST', $DECISIONS, payment('frozen')) } 1, 2;
is(join(' ', sort map { "@{ $_->reply }{qw(status sqlstate)}" } @requests), '503 08006 503 53300',
	'neither a frozen database nor a full pool keeps a request waiting');
kill('CONT', $backend);
is(status_of($shop, 'frozen'), 200, '  and the retry succeeds');
$api->stop;

# ---- TLS and options ----

my $dir = PostgreSQL::Test::Utils::tempdir;
my $certificate = Tls->new($dir)->certificate('server', 'subjectAltName=IP:127.0.0.1');
$api = start_api($node, '--tls-cert', $certificate->{cert}, '--tls-key', $certificate->{key});
command_like([ 'curl', '-sS', '--noproxy', '*', '--cacert', "$dir/ca.crt", '-H', "Authorization: Bearer $key", '-H',
		'Content-Type: application/json', '-H', 'Transfer-Encoding: chunked', '-d', payment('tls'), $api->url . $DECISIONS ],
	qr/"decision":"approve"/, 'a payment over TLS');
$api->stop;

foreach my $case ([ '--listen', '0.0.0.0:8721', 'needs TLS' ], [ '--database', 'dbname=d password=x', 'must not contain' ],
	[ '--pool', '0', 'must be a number' ], [ '--pages', $dir, 'unknown option' ])
{
	command_checks_all([ console_program(), 'api', '--check', '--database', 'd', @$case[ 0, 1 ] ], 2, [], [qr/$case->[2]/],
		"$case->[0] $case->[1]");
}

# ---- the Debian package's unit ----

# The shell splits words as systemd does, once ${NAME} is quoted
my $unit = slurp_file('debian/risk-alert-console.risk-alert-api.service');
my $settings = slurp_file('debian/api.conf');
my $start = ($unit =~ m{^ExecStart=/usr/bin/risk-alert-console (.*)}m)[0] =~ s/(\$\{\w+\})/"$1"/gr;
my ($final_status) = $unit =~ /^RestartPreventExitStatus=(\d+)/m;
command_checks_all([ 'sh', '-c', qq{unset PGDATABASE\n$settings"\$0" $start --check}, console_program() ],
	$final_status, [], [qr/no database is given/], 'without settings, the unit ends and is not restarted');
command_ok([ 'sh', '-c', ($settings =~ s/^#DATABASE/DATABASE/mr) . qq{"\$0" $start --check}, console_program() ],
	'  and its example of DATABASE is accepted');

$node->stop;
done_testing();
