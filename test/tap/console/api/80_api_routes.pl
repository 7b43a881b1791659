# Each route of the HTTP API does what its SQL function does, and a bad request gets a 4xx that names the field.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use RiskAlert;
use Test::More;

my $node = api_node('routes');
my $api = start_api($node);
my ($shop, $desk) = map { with_key($api, new_key($node, $_)) } qw(shop desk);
my $events = '/v1/streams/payments/events';

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

# Tests the status and the field of an error
sub refused
{
	my ($reply, $expected, $what) = @_;

	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is(join(' ', $reply->{status}, $reply->{field} // ()), $expected, "$what: $expected") || diag($reply->{content});
}

is($api->get('/healthz')->{content}, '{"status": "ok"}', 'the health check needs no key');

# ---- decisions ----

my $first = pay($shop, id => 'p1', card => 7, amount => 600);
is_deeply([ @$first{qw(status event_key decision score)}, $first->{reasons}, !!$first->{duplicate} ],
	[ 200, 'p1', 'review', 60, [ { rule => 'large', points => 60, text => '600 at once' } ], '' ], 'a payment is decided');
is("@{ pay($shop, id => 'p2', card => 7, amount => 401) }{qw(status decision)}", '200 deny', 'a denial has status 200');
is(pay($shop, id => 'p1', card => 7, amount => 600)->{content}, $first->{content} =~ s/false/true/r,
	'a retry gets the first answer');
my $changed = pay($shop, id => 'p1', card => 7, amount => 6);
is("@$changed{qw(status title sqlstate)} $changed->{headers}{'content-type'}", '409 Conflict 23505 application/problem+json',
	'a changed retry is a conflict');

drain($node);
my $assessed = $shop->request('POST', '/v1/streams/payments/assessments', { card => 7, amount => 1 });
is("$assessed->{decision} $assessed->{features}{spent} " . sql('SELECT count(*) FROM payments'), 'approve 601 2',
	'an assessment stores nothing, and its sum leaves out the denied payment');
refused($shop->request('POST', '/v1/streams/payments/assessments', { card => 7, total => 1 }), '422 total',
	'  with an unknown field');

my $digits = '0.12345678901234567890123456789';
like($shop->request('POST', $DECISIONS, qq({"id": 123456789012345678901234567890, "card": 9007199254740993, "amount": $digits}))
	  ->{content}, qr/"event_key":"123456789012345678901234567890"/, 'a key keeps all digits');
is(sql(q{SELECT card, amount FROM payments WHERE id LIKE '123%'}), "9007199254740993|$digits", '  and so do numbers');

# ---- events ----

is($shop->request('POST', $events, [ map { { id => $_, card => 8, amount => 1 } } 'p1', "a/b +%\N{U+E9}", 'a' ])->{stored}, 2,
	'a batch is stored without its known keys');
is($shop->request('PATCH', "$events/a%2Fb%20+%25%C3%A9", { chargeback => \1 })->{status}, 200, 'an event is updated');
is(sql('SELECT length(id) FROM payments WHERE chargeback'), 7, '  by its percent-encoded key');
refused($shop->request('PATCH', "$events/none", { chargeback => \1 }), 404, 'an unknown event');
refused($shop->request('PATCH', "$events/$_", { chargeback => \1 }), '400 key', "key $_") foreach 'a%00b', 'a%', 'a%FF';

sql(q{CREATE TABLE logins (id bigserial PRIMARY KEY, at timestamptz DEFAULT now(), ok bool);
SELECT risk_alert.watch('logins', 'at', name => 'log ins/ü'); GRANT ALL ON logins, logins_id_seq TO shop});
refused($shop->request('POST', '/v1/streams/log%20ins%2F%C3%BC/events', '[{"id": 1}, {"ok": true}]'), '422 id',
	'an event whose key would be generated');

# ---- alerts and lists ----

drain($node);
my $page = $desk->get('/v1/alerts?limit=1');
my $next = $desk->get("/v1/alerts?cursor=$page->{next_cursor}");
is(join(' ', map { "$_->{alert_id}:$_->{event_key}" } map { @{ $_->{alerts} } } $page, $next),
	sql(q{SELECT string_agg(alert_id || ':' || event_key, ' ' ORDER BY alert_id) FROM risk_alert.alerts}),
	'alerts come page by page');
is_deeply([ @{ $desk->get("/v1/alerts?cursor=$next->{next_cursor}") }{qw(alerts next_cursor)} ], [ [], $next->{next_cursor} ],
	'  and the cursor stays at the end');
refused($desk->get("/v1/alerts?$_->[0]"), $_->[1], "query $_->[0]")
  foreach [ 'cursr=1', '422 cursr' ], [ 'limit=1&limit=2', '400 limit' ], [ 'limit=x', '422 limit' ], [ 'cursor=x', 422 ];

my $resolution = "/v1/alerts/$page->{alerts}[0]{alert_id}/resolution";
refused($desk->request('POST', $resolution, { outcome => 'false_positive', %{ $_->[0] } }), $_->[1], 'a bad resolution')
  foreach [ { snooze => 7 }, '422 snooze' ], [ { snooze => 'soon' }, '422 snooze' ], [ { alert_id => '2' }, '422 alert_id' ],
  [ { take_over => 'no' }, '422 take_over' ];
is($desk->request('POST', $resolution, { outcome => 'true_positive', note => "it's\n" })->{status}, 200, 'an alert is resolved');
is(sql(q{SELECT outcome, resolved_by FROM risk_alert.alerts WHERE status = 'resolved'}), 'true_positive|desk',
	'  by the role of the key');
refused($desk->request('POST', $resolution, { outcome => 'true_positive' }), 409, '  but only once');
refused($desk->request('POST', '/v1/alerts/999/resolution', { outcome => 'true_positive' }), 404, 'an unknown alert');

my $entries = '/v1/lists/blocked/entries';
ok($desk->request('POST', $entries, { value => '11', expires => '2999-01-01T00:00:00+02:00' })->{added}, 'a card is listed');
is(sql('SELECT expires FROM risk_alert.list_entries'), '2998-12-31 22:00:00+00', '  with its expiry');
is(pay($shop, id => 'p3', card => 11, amount => 1)->{decision}, 'deny', '  and blocked');
is(join(' ', map { $desk->request('DELETE', "$entries/11")->{removed} } 1, 2), '1 0', '  and removed');
refused($desk->request('POST', $entries, { value => '11', $_->[0] => $_->[1] }), "422 $_->[0]", "entry with @$_")
  foreach [ expire => '2999-01-01' ], [ expires => '01/02/29' ], [ expires => '2999-13-01' ];

# ---- bad requests ----

my $stored = sql('SELECT count(*) FROM payments');
foreach my $case (
	[ '"amount": 1, "amount": 900', '400 amount' ],
	[ '"amount": 1, "\u0061mount": 900', '400 amount' ],
	[ '"amount": 1, "extra": [{"a": 1, "a": 2}]', '400 a' ],
	[ '"amount": 1, "note": "a\u0000b"', '400 note' ],
	[ qq{"amount": 1, "note": "a\0b"}, '400 note' ],
	[ qq{"amount": 1, "note": "M\xFCller"}, '400 note' ],
	[ '"amount": 1, "note": "\ud800"', '400 note' ],
	[ '"amount": 1,50', '400 amount' ],
	[ '"amount": NaN', '400 amount' ],
	[ qq[ "amount": 1}\0{], 400 ],
	[ '"amount": 1e100000', '413 amount' ],
	[ '"amount": 1e-9999', '413 amount' ],
	[ '"amount": 1e309', '413 amount' ],
	[ qq{"amount": 1\0}, '400 amount' ],
	[ '"amount": 1, "extra": ' . '[' x 32 . ']' x 32, '413 extra' ],
	[ '"amount": "1,50"', '422 amount' ],
	[ '"amount": 1, "at": "03/04/2026"', '422 at' ],
	[ '"amount": null', '422 amount' ],
	[ '"amount": "NaN"', '422 amount' ],
	[ '"amount": 1, "at": null', '422 at' ],
	[ '"amount": 1, "risk": {}', '422 risk' ],
	[ '"amuont": 1', '422 amuont' ])
{
	refused($shop->request('POST', $DECISIONS, qq({"id": "bad", "card": 1, $case->[0]})), $case->[1], $case->[0] =~ s/[^ -~]/?/gr);
}
refused($shop->request('POST', $DECISIONS, $_->[0]), $_->[1], "body '$_->[0]'") foreach [ '', 400 ], [ '[]', 422 ];
refused($shop->request('POST', $events, [ map { { id => "b$_", card => $_, amount => 1 } } 1 .. 1001 ]), 413, '1,001 events');
is("@{ $shop->request('POST', $events, [ { id => 'c', card => 1, amount => 1 }, { id => 'd', amount => 1, %$_ } ]) }{qw(index field)}",
	'1 card', 'the error of a batch names the event') foreach {}, { card => 'x' };
refused($shop->request('POST', $DECISIONS, ' ' x (2**20 - 1) . '{}'), 413, 'a byte above 1 MB');
refused($shop->client('Content-Length' => 2**40)->request('POST', $DECISIONS, '{'), 413, 'a terabyte, before it is sent');
refused($shop->client('Content-Type' => 'text/plain')->request('POST', $DECISIONS, '{}'), 415, 'another content type');
refused($shop->request('POST', '/v1/streams/none/decisions', '{}'), 404, 'an unknown stream');
refused($shop->get($_->[0]), $_->[1], "GET $_->[0]") foreach [ $DECISIONS, 405 ], [ '/', 404 ], [ '/api/session', 404 ];
is(sql('SELECT count(*) FROM payments'), $stored, 'none of these has stored anything');

is($shop->request('POST', $events, [ map { { id => "b$_", card => $_, amount => 1, note => 'x' x 980 } } 1 .. 1000 ])->{stored},
	1000, '1,000 events of nearly 1 MB are accepted');
is($shop->request('POST', $DECISIONS, '{"id": "deep", "card": 1, "amount": 1, "extra": ' . '[' x 31 . ']' x 31 . '}')->{status},
	200, '  and so are 32 levels');

# ---- errors of users' triggers ----

sql(q{CREATE FUNCTION refuse() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	ASSERT NEW.note <> 'P0004';
	IF NEW.note = '42P01' THEN PERFORM FROM no_such_table; END IF;
	RAISE 'card is closed' USING ERRCODE = NEW.note;
END $$;
CREATE TRIGGER at_once BEFORE INSERT ON payments FOR EACH ROW WHEN (NEW.id = 'at once') EXECUTE FUNCTION refuse();
CREATE CONSTRAINT TRIGGER at_commit AFTER INSERT ON payments INITIALLY DEFERRED FOR EACH ROW WHEN (NEW.id = 'at commit')
	EXECUTE FUNCTION refuse()});
my %status = ((map { $_ => 422 } qw(P0001 P0002 P0004 U0001 45000 20001 0A000 40100 53001 57001 99999)),
	40001 => 503, '42P01' => 500, XX000 => 500);
foreach my $id ('at once', 'at commit')
{
	is_deeply({ map { @{ pay($shop, id => $id, card => 9, amount => 1, note => $_) }{qw(sqlstate status)} } keys %status },
		\%status, "a trigger's refusal $id gives 422 with its SQLSTATE, and a defect 500");
}

# ---- OpenAPI ----

my ($of_shop, $of_desk) = map { $_->get('/v1/openapi.json') } $shop, $desk;
is_deeply([ grep { /payments/ } sort keys %{ $of_shop->{paths} } ],
	[ map { "/v1/streams/payments/$_" } qw(assessments decisions events events/{key} limits/{limit}/status payable) ], 'the description has the stream');
ok($of_shop->{paths}{'/v1/streams/log%20ins%2f%c3%bc/events'}, '  and escapes names');
is_deeply([ map { [ sort keys %{ $of_shop->{components}{schemas}{"payments_$_"}{properties} } ] } qw(event changes) ],
	[ [qw(amount at card chargeback extra id note)], ['chargeback'] ], '  with the columns that the role may set');
is_deeply([ map { $_->{type} } @{ $of_shop->{components}{schemas}{payments_event}{properties} }{qw(id amount note)} ],
	[ ['string'], [qw(number string)], [qw(string null)] ], '  and their types');
ok($of_desk->{paths}{'/v1/alerts'} && !$of_desk->{paths}{$DECISIONS} && !$of_shop->{paths}{'/v1/alerts'},
	'  and only the paths that it may use');

ok($api->stop, 'the server stops cleanly');
$node->stop;
done_testing();
