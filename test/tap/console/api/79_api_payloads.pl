# The API takes a provider's payload as it is, refuses a wrong key before the body, and reports protection.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use RiskAlert;
use Test::More;

my $node = api_node('payloads');
my $api = start_api($node);
my $shop = with_key($api, new_key($node, 'shop'));

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

sub charge
{
	my ($id, $cents, %more) = @_;

	return { id => $id, type => 'charge.succeeded', created => 1798761601, %more,
		data => { object => { amount => $cents, payment_method_details => { card => { fingerprint => 'other' } } } } };
}

sub post { my ($path, $body) = @_; return $shop->request('POST', "/v1/streams/charges/$path", $body); }

# ---- a table for Stripe's events ----

sql(<<'END');
CREATE TABLE charges (
    body   jsonb NOT NULL,
    id     text GENERATED ALWAYS AS (body ->> 'id') STORED PRIMARY KEY,
    type   text GENERATED ALWAYS AS (body ->> 'type') STORED,
    at     timestamptz GENERATED ALWAYS AS (to_timestamp((body ->> 'created')::bigint)) STORED,
    cents  bigint GENERATED ALWAYS AS ((body #>> '{data,object,amount}')::bigint) STORED,
    card   text GENERATED ALWAYS AS (body #>> '{data,object,payment_method_details,card,fingerprint}') STORED,
    risk   jsonb
);
CREATE INDEX ON charges (card, at);

SELECT risk_alert.watch('charges', event_time => 'at');
SELECT risk_alert.alter_stream('charges', payload => 'body');
SELECT risk_alert.add_screen('charges', result_column => 'risk', concurrency => 'serial');
SELECT risk_alert.create_feature('charges', 'spent_1d', 'card', 'sum(cents)', '1 day',
         filter => $$type = 'charge.succeeded'$$);
SELECT risk_alert.create_rule('charges', 'big_day', 'spent_1d > 100000', points => 60);

SELECT event_key, decision FROM risk_alert.decide('charges', '{
  "id": "evt_1", "type": "charge.succeeded", "created": 1798761600, "pending_webhooks": 1,
  "data": {"object": {"id": "ch_1", "amount": 120000, "payment_method_details": {"card": {"fingerprint": "Xq7"}}}}}');
GRANT SELECT, INSERT (body) ON charges TO shop;
END
is("@{ post('decisions', charge('e2', 60000)) }{qw(event_key decision)}", 'e2 approve', 'a payload is decided');
ok(post('decisions', charge('e2', 60000, pending_webhooks => 2))->{duplicate}, '  and recognized when it is sent again');
is(post('decisions', charge('e2', 1))->{sqlstate}, '23505', '  unless a generated column differs');
is("@{ post('assessments', charge('e3', 50000)) }{qw(decision)}" . (post('assessments', charge('e3', 1))->{warnings} // ''), 'review',
	'it counts once, and can be assessed');
is($node->safe_psql('postgres', q{SELECT a.features = b.features FROM charges c, risk_alert.risk_assess(c) a,
	risk_alert.risk_assess('charges', to_jsonb(c)) b WHERE c.id = 'e2'}), 't', 'a row can be assessed by its columns');
like(($node->psql('postgres', q{SELECT risk_alert.risk_score('charges', '{"cents": 5}')}))[2],
	qr/WARNING: .*taken as a payload\nHINT: .*"body": null/, '  which must include that of the payload');
is(post('events', [ charge('e2', 60000), charge('e3', 1) ])->{stored}, 1, 'a batch leaves out known payloads');
is(join(' ', map { post('decisions', $_)->{field} } charge(undef, 1), charge('e4', 1, created => undef)), 'id at',
	'a payload needs its key and its time');
sql('ALTER TABLE charges RENAME body TO message');
is(post('decisions', charge('e4', 50000))->{decision}, 'review', 'its column can be renamed');
like(($node->psql('postgres', q{SELECT risk_alert.alter_stream('charges', payload => 'card')}))[2], qr/of type jsonb/, '  and must be jsonb');

my $schemas = $shop->get('/v1/openapi.json')->{components}{schemas};
ok($schemas->{charges_event}{additionalProperties} && $schemas->{payments_event}{properties}{extra}{additionalProperties}
	  && !$schemas->{payments_event}{additionalProperties},
	'the OpenAPI description lets a payload and a jsonb column have any keys');

# ---- a wrong key ----

is( $api->client(Authorization => 'Bearer wrong', Expect => '100-continue', 'Content-Type' => 'application/json', 'Content-Length' => 900_000)
	  ->start_request('POST', $DECISIONS)->reply->{status},
	401, 'a wrong key is refused although the body has not been sent');

# ---- protection ----

sql('CREATE ROLE probe IN ROLE risk_alert_monitor');
my $probe = with_key($api, new_key($node, 'probe'));
my $health = '/healthz?protection=true';
wait_for { $probe->get($health)->{content} =~ /^\{"status": "ok"/ } 'the streams to be protected';
is($probe->get($health)->{streams}{payments}, 'protecting', 'the health check can report protection');
is(join(' ', map { $_->get($health)->{headers}{'content-type'} } $api, $shop), 'application/problem+json application/problem+json',
	'  but not to anybody');
sql('ALTER TABLE payments DISABLE TRIGGER risk_alert_screen');
like($probe->get($health)->{content}, qr/^\{"status": "off"/, '  and tells when it is off');
is($probe->get($health)->{headers}{'retry-after'}, 1, '  as a failure');
like($api->get('/healthz')->{content}, qr/"ok"/, '  which the plain check ignores');

$api->stop;
$node->stop;
done_testing();
