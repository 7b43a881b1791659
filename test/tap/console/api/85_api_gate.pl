# The whole job of a gate works over HTTP, with the set-up and the Node.js example of doc/gate.md.  A key can do only what
# its role may do, and a webhook hears of each verdict and each withdrawn approval.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use JSON::PP;
use PostgreSQL::Test::Utils;
use Readme;
use Receiver;
use RiskAlert;
use Sender qw(database_section webhook_section);
use Test::More;

plan skip_all => Sender::missing() if Sender::missing();

my %blocks;
push @{ $blocks{ $_->{kind} } }, $_->{text} foreach readme_blocks('doc/gate.md');

my $node = console_node('gate');
sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

create_login($node, 'api_server', 'risk_alert_api');
sql($blocks{sql}[0] . q{
CREATE ROLE desk IN ROLE risk_alert_analyst;
CREATE ROLE sender LOGIN IN ROLE risk_alert_delivery;
CREATE TABLE plain (id int PRIMARY KEY, at timestamptz);
SELECT risk_alert.watch('plain', 'at'), risk_alert.create_list('watched');
SELECT risk_alert.create_rule('checkout', 'watched', $$risk_alert.in_list('watched', card)$$, decision => 'review');
SELECT risk_alert.create_rule('checkout', 'stolen', $$card = 'stolen'$$, decision => 'deny');
SELECT risk_alert.alter_screen('checkout', timeout => '60s')});
my $key = sql((grep { /create_api_key/ } @{ $blocks{sql} })[0]);
my $receiver = Receiver->start;
my $sender = Sender->start(database_section($node) . webhook_section($receiver, 'shop', $blocks{ini}[0] =~ /^(events.*)/m));
my $api = start_api($node);
my ($shop, $desk) = map { with_key($api, $_) } $key, new_key($node, 'desk');
wait_until($node, 'SELECT count(*) = 1 FROM risk_alert.stat_deliveries');

sub payment { my ($name, $amount, $card) = @_; return { amount => $amount, currency => 'EUR', email => "$name\@example.org", card => $card // $name }; }
sub gate { my ($call, $id, %body) = @_; return $shop->request('POST', "/v1/gates/checkout/$call", { key => $id, %body }); }
sub verdict { my ($id, $decision, %body) = @_; return $desk->request('POST', "/v1/streams/checkout/events/$id/verdict", { decision => $decision, %body }); }
sub fields { my ($reply, @names) = @_; return join('|', map { $_ // '' } @$reply{ 'status', @names }); }

# ---- the page's example ----

# Its timeout is too short for a busy machine
my $program = ($blocks{js}[0] =~ s{http://127.0.0.1:8721}{$api->url}er =~ s/timeout\(\d+\)/timeout(60000)/r) . <<'END';

const charges = {}, said = [];
const provider = (payment, { idempotencyKey }) => { charges[idempotencyKey] = payment.amount; };
const declining = () => { throw new Declined(); };
const crashing = (...charge) => { provider(...charge); throw new Error("unknown"); };

for (const [key, amount, charge] of [["a", "500", declining], ["a", "500", provider], ["b", "400", crashing], ["b", "400", provider],
                                     ["c", "600", provider], ["d", "1", provider]])
  said.push(await pay(key, { amount, currency: "EUR", email: "ann@example.org", card: "fp" }, charge).catch((error) => error.message));
console.log(...said, JSON.stringify(charges));
END
{
	local @ENV{qw(RISK_KEY no_proxy)} = ($key, '*');
	is(join('', run_command([ 'node', '--input-type=module', '-e', $program ])),
		'declined cancelled unknown paid pending limit {"b":"400"}', 'Node.js: a decline frees room, a retry charges once, and the rules hold');
}
is(sql(q{SELECT key, amount FROM checkout WHERE state = 'spent'}), 'b|400', '  and the charge has its row');

# ---- the three calls ----

my $exact = '{"key": "x/1", "payment": {"amount": 100.000000000000000001, "currency": "EUR", "email": "bob@example.org", "card": "bob"}}';
is(fields($shop->request('POST', '/v1/gates/checkout/reserve', $exact), qw(decision state duplicate)), "200|approve|reserved|$_", "reserve: duplicate is $_")
  foreach 0, 1;
is(sql(q{SELECT amount FROM checkout WHERE key = 'x/1'}), '100.000000000000000001', '  and a number keeps its digits');
is(fields(gate('spend', 'x/1', payment => { amount => 90 }), qw(decision state)), '200|approve|spent', 'spend takes a smaller amount');
is(fields(gate('cancel', 'x/1'), 'state'), '200|cancelled', 'cancel');
is(fields(gate('spend', 'none'), qw(decision code)), '200|deny|unknown', 'a denial has status 200');
is(fields(gate('spend', 'forced', payment => payment('cat', 2000), forced => JSON::PP::true), 'state'), '200|spent', 'a forced payment is recorded');

is(gate(@$_[ 1 .. $#$_ ])->{status}, 422, "$_->[0] is refused") foreach (
	[ 'no key', 'spend', undef ], [ 'no payment', 'reserve', 'k' ], [ 'a payment that is no object', 'reserve', 'k', payment => [1] ],
	[ 'an unknown field', 'spend', 'k', amount => 5 ], [ 'an unknown column', 'spend', 'k', payment => { colour => 'red' } ],
	[ 'a negative amount', 'spend', 'k', payment => payment('neg', -5) ],
	[ 'a decision of the caller', 'spend', 'k', payment => { decision => 'approve' } ], [ 'a string as flag', 'spend', 'k', forced => 'no' ]);
is($shop->request('POST', "/v1/gates/$_/cancel", { key => 'k' })->{status}, 404, "there is no gate $_") foreach qw(none plain);

# ---- limits, blocks and payable ----

my $daily = '/v1/streams/checkout/limits/daily';
my %ann = (entity => { email => 'ann@example.org', currency => 'EUR' });
is(fields($shop->request('POST', "$daily/status", \%ann), qw(maximum used left)), '200|1000|1000|0', 'what is left of a limit');
is(fields($desk->request('POST', "$daily/overrides", { %ann, maximum => 1200, until => '2100-01-01T00:00:00Z', note => 'kitchen' }), 'state'),
	'200|active', 'it is raised');
is(gate('spend', "e$_->[0]", payment => payment('ann', $_->[0]))->{decision}, $_->[1], "  so $_->[0] gets $_->[1]") foreach [ 201, 'deny' ], [ 200, 'approve' ];
$desk->request('POST', "$daily/overrides", { %ann, maximum => undef, note => 'done' });
is($shop->request('POST', "$daily/status", \%ann)->{maximum}, 1000, '  and restored');
is($shop->request('POST', '/v1/streams/checkout/limits/none/status', \%ann)->{status}, 404, 'there is no such limit');
is($desk->request('POST', "$daily/overrides", { %ann, note => 'n', @$_ })->{status}, 422, "@$_ is refused")
  foreach [ maximum => 'much' ], [ maximum => -1 ], [ maximum => 5, until => '01/02/2100' ], [ until => '2100-01-01T00:00:00Z' ];

sub payable { return $shop->request('POST', '/v1/streams/checkout/payable', { event_keys => [@_] }); }
gate('reserve', 'f', payment => payment('fay', 10));
is(payable('f')->{status}, 403, 'payable needs SELECT');
sql('GRANT SELECT ON checkout TO shop');
is(fields($desk->request('POST', '/v1/parties/card/blocks', { value => 'fay', note => 'stolen' }), 'state'), '200|active', 'a card is blocked');
is(join(' ', map { "$_->{event_key}:$_->{decision}" } @{ payable('f', 'c')->{payments} }), 'f:deny c:review', '  so its payment is not payable');
is(gate('spend', 'f')->{code}, 'declined', '  and cannot be spent');
is(fields($desk->request('DELETE', '/v1/parties/card/blocks/fay?note=found'), 'state'), '200|active', 'it is unblocked');
ok(payable('f')->{payments}[0]{payable}, '  and the payment is payable');
is($shop->request('POST', '/v1/streams/checkout/payable', $_)->{status}, 422, 'payable needs an array') foreach {}, { event_keys => 'f' };

# ---- roles, and the description ----

my %of_desk = ("$daily/overrides" => { %ann, maximum => 9999, note => 'n' }, '/v1/parties/card/blocks' => { value => 'fp', note => 'n' },
	'/v1/streams/checkout/events/c/verdict' => { decision => 'approve' });
is($shop->request('POST', $_, $of_desk{$_})->{status}, 403, "the shop cannot use $_") foreach sort keys %of_desk;
is($shop->request('DELETE', '/v1/parties/card/blocks/fay?note=n')->{status}, 403, '  nor unblock');
is($desk->request('POST', "/v1/gates/checkout/$_", { key => 'f' })->{status}, 403, "an analyst cannot $_") foreach qw(reserve spend cancel);

my @described = map { $_->get('/v1/openapi.json') } $shop, $desk;
is_deeply([ map { join(' ', sort map { $_->{operationId} =~ /^(reserve|spend|cancel|settle|override|\w*block)/ } map { values %$_ } values %{ $_->{paths} }) } @described ],
	[ 'cancel reserve spend', 'block override override settle settle unblock' ], 'each key is shown what it may do');
is(join(' ', sort keys %{ $described[0]{components}{schemas}{checkout_payment}{properties} }), 'amount card created_at currency email',
	'  and the fields of a payment');

# ---- verdicts, and the webhook ----

is(fields(verdict('c', 'approve', note => 'called'), 'changed'), "200|$_", "a verdict: changed is $_") foreach 1, 0;
is(verdict(@$_[ 1 .. 2 ])->{status}, $_->[0], "$_->[2] for $_->[1] gets $_->[0]") foreach [ 409, 'c', 'deny' ], [ 404, 'b', 'deny' ], [ 422, 'c', 'maybe' ];

# The rules approve g and h, which are then changed.  An analyst approves i, which is then raised.
gate('reserve', $_, payment => payment($_, $_ eq 'i' ? 600 : 100)) foreach qw(g h i j);
is(gate('reserve', 'g', payment => { amount => 700 })->{decision}, 'review', 'an approved payment is raised, and waits');
is(verdict('g', 'approve', if_revision => 7)->{status}, 409, '  not for a verdict on another revision');
verdict('g', 'deny', if_revision => 0);
is(gate('reserve', 'h', payment => { card => 'stolen' })->{decision}, 'deny', 'another gets a card that is denied');
verdict('i', 'approve');
wait_until($node, q{SELECT count(*) = 0 FROM risk_alert.unfiled_verdict});
gate('reserve', 'i', payment => { amount => 601 });
sql(q{SELECT risk_alert.list_add('watched', 'j')});
is(gate('spend', 'j')->{decision}, 'review', "a payout is held, attempt $_") foreach 1, 2;

# Two payments share an alert, and their verdicts come in the same microsecond
sql(q{SELECT risk_alert.override_limit('checkout', 'daily', '{"email": "kim@example.org", "currency": "EUR"}', 5000, note => 'n')});
gate('reserve', $_, payment => payment('kim', 600)) foreach qw(k l);
drain($node);
is(sql(q{SELECT count(DISTINCT alert_id) FROM risk_alert.reviews WHERE event_key IN ('k', 'l')}), 1, 'two payments share an alert');
sql(q{BEGIN; SELECT risk_alert.approve_event('checkout', k) FROM unnest('{k,l}'::text[]) k;
UPDATE risk_alert.alert_change SET changed_at = now() WHERE action = 'approved' AND event_key IN ('k', 'l'); COMMIT});

my @expected = ('c approved approve', 'g denied deny', 'g withdrawn review', 'h withdrawn deny', 'i approved approve', 'i withdrawn review',
	'j withdrawn review', 'k approved approve', 'l approved approve');
wait_until($node, q{SELECT count(*) = 0 FROM risk_alert.unfiled_verdict});
my $changes = sql(q{SELECT count(*) FROM risk_alert.alert_history WHERE action IN ('approved', 'denied', 'withdrawn')});
my @messages = map { $_->{json} } $receiver->wait_for_messages('shop', $changes);
is_deeply([ sort map { "$_->{data}{stream} $_->{data}{event_key} " . ($_->{type} =~ s/^review\.//r) . " $_->{data}{decision}" } @messages ],
	[ map { "checkout $_" } @expected ], 'the webhook hears of each verdict and each withdrawn approval');
is(join(' ', map { $_->{type} } sort { $a->{timestamp} cmp $b->{timestamp} } grep { $_->{data}{event_key} =~ /[gi]/ } @messages),
	'review.withdrawn review.denied review.approved review.withdrawn', '  and their timestamps are in order');

$sender->stop;
$api->stop;
$node->stop;
done_testing();
