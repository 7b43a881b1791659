# Stripe and Adyen call the API directly, with the tables of doc/payloads.md.  Their own SDKs sign the messages.

use strict;
use warnings FATAL => 'all';

use Api;
use Console;
use IPC::Open2;
use JSON::PP;
use MIME::Base64;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Session;
use Test::More;

my $json = JSON::PP->new->utf8->canonical;
my $signer = open2(my $signatures, my $to_sign, 'node', 'test/providers/sign.cjs');
my $node = console_node('webhooks');
my $file = PostgreSQL::Test::Utils::tempdir() . '/webhooks.conf';
my ($HMAC, $NEW_HMAC, $LOGIN) = ('00Ab' x 16, '17' x 32, 'adyen:pass:word');
my $events = 0;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

create_login($node, 'api_server', 'risk_alert_api');
sql(join("\n", map { $_->{text} } grep { $_->{kind} eq 'sql' } readme_blocks('doc/payloads.md')));
sql(q{SELECT risk_alert.alter_screen('authorizations', timeout => '10min')});
my $key = new_key($node, 'provider');

sub write_webhooks
{
	my ($text) = @_;

	unlink($file);
	append_to_file($file, $text);
	return chmod(0600, $file);
}

my $webhooks = <<"END";
[stripe charges]
stream = charges
api_key = $key
secret = whsec_charges
[stripe issuing]
stream = authorizations
api_key = $key
secret = whsec_issuing
[adyen payments]
stream = notifications
api_key = $key
secret = $HMAC
login = $LOGIN
END
write_webhooks($webhooks);
my $api = start_api($node, '--webhooks', $file, '--statement-timeout', 3600);

sub sign
{
	my @arguments = @_;

	print $to_sign $json->encode(\@arguments), "\n";
	return readline($signatures) =~ s/\n//r;
}

# start_stripe(webhook, event [, secret, time, header => function that changes it, body => function that changes it])
sub start_stripe
{
	my ($name, $event, %option) = @_;
	my $body = JSON::PP->new->pretty->encode($event);
	my $header = sign('stripe', $option{secret} // "whsec_$name", $body, $option{time} // time);

	utf8::encode($body);
	return $api->client('Stripe-Signature' => $option{header} ? $option{header}->($header) : $header,
		'Content-Type' => 'application/json; charset=utf-8')
	  ->start_request('POST', "/v1/webhooks/$name", $option{body} ? $option{body}->($body) : $body);
}

sub stripe { my @arguments = @_; return start_stripe(@arguments)->reply; }

sub event
{
	my ($type, %object) = @_;
	return { id => 'evt_' . ++$events, type => $type, api_version => '2025-03-31.basil', data => { object => \%object } };
}

sub charge
{
	my ($id, $amount, $currency, %more) = @_;
	return event('charge.succeeded', id => $id, amount => $amount, currency => $currency, created => time,
		description => "caf\x{e9} \x{20ac}", %more);
}

# The references, in a stream's first key column, of the events that have an alert
sub alerted
{
	my ($stream, $like) = @_;

	sql('SELECT risk_alert.drain()');
	return sql(qq{SELECT string_agg(k, ' ' ORDER BY k COLLATE "C")
		FROM risk_alert.alert_events e, substring(e.event_key FROM '\\w+') k WHERE e.stream = '$stream' AND k LIKE '$like'});
}

sub reload
{
	my ($text, $message) = @_;
	my $offset = length $api->logged;

	write_webhooks($text);
	kill('HUP', $api->{pid});
	return wait_for { substr($api->logged, $offset) =~ $message } 'the file to be read';
}

# ---- Stripe's signature ----

my %forged = (
	'another secret' => { secret => 'whsec_issuing' },
	'a changed body' => { body => sub { $_[0] =~ s/100/101/r } },
	'an empty body' => { body => sub { '' } },
	'an old time' => { time => time - 400 },
	'a future time' => { time => time + 900 },
	'a changed time' => { header => sub { $_[0] =~ s/t=(\d+)/'t=' . ($1 + 1)/er } },
	'the scheme v0' => { header => sub { $_[0] =~ s/v1=/v0=/r } },
	'a shortened signature' => { header => sub { $_[0] =~ s/.$//r } },
	'an empty signature' => { header => sub { 't=,v1=' } },
	'no signature' => { header => sub { undef } });
is(stripe('charges', charge('forged', 100, 'usd'), %{ $forged{$_} })->{status}, 401, "a message with $_ is refused")
  foreach sort keys %forged;
is(sql(q{SELECT count(*) FROM charges WHERE id = 'forged'}), 0, '  and none is stored');
is(stripe('nobody', charge('forged', 100, 'usd'))->{status}, 404, 'a webhook must be defined');
is(stripe('charges', [])->{status}, 400, 'a signed body must be an object');
is(stripe('charges', charge('two', 100, 'usd'), header => sub { $_[0] =~ s/,/,v1=@{[ 0 x 64 ]},/r . ',v0=1' })->{status},
	200, 'one right signature of several is enough');

# ---- charges ----

my $first = charge('dup', 60000, 'usd', customer => 'cus_dup');
is(join(' ', map { stripe('charges', $_)->{status} } $first, $first, { %$first, id => 'evt_again' }),
	'200 200 200', 'a duplicate is acknowledged, also with another event id');
is(alerted('charges', 'dup'), '', '  and counts once');

stripe('charges', charge("late$_", 60000, 'usd', customer => 'cus_late', created => time - 60 * $_)) foreach 1, 2;
is(alerted('charges', 'late%'), 'late2', 'a charge counts a later one that has overtaken it');

stripe('charges', charge(@$_))
  foreach [ 'c_usd', 100000, 'usd' ], [ 'c_usd_over', 100001, 'usd' ], [ 'c_jpy', 150000, 'jpy' ],
  [ 'c_jpy_over', 150001, 'jpy' ], [ 'c_kwd', 300000, 'kwd' ], [ 'c_kwd_over', 300010, 'kwd' ],
  [ 'c_unknown', 100, 'sek' ], [ 'c_no_amount', undef, 'usd' ];
is(alerted('charges', 'c\_%'), 'c_jpy_over c_kwd_over c_no_amount c_unknown c_usd_over',
	'amounts have the decimals and the threshold of their currency');

stripe('charges', charge("m_$_", 900000, 'eur', payment_method_details => { type => $_, $_ => {} })) foreach qw(card klarna link);
stripe('charges', { %{ charge('m_pending', 900000, 'eur') }, type => 'charge.pending' });
stripe('charges', charge("m_sepa$_", 60000, 'eur', payment_method_details => { type => 'sepa_debit', sepa_debit => { fingerprint => 'f' } }))
  foreach 1, 2;
is(alerted('charges', 'm\_%'), 'm_card m_klarna m_link m_pending m_sepa2', 'every payment method is scored, and a bank account has a sum');

stripe('charges', charge("w_$_->[0]$_->[2]", 90000, 'usd', payment_method => "pm_$_->[0]$_->[2]",
		payment_method_details => { type => $_->[0], $_->[0] => { $_->[1] => $_->[0], fingerprint => undef } }))
  foreach map { ([ 'paypal', 'payer_id', $_ ], [ 'cashapp', 'buyer_id', $_ ]) } 1, 2;
is(alerted('charges', 'w\_%'), 'w_cashapp2 w_paypal2', "a wallet's buyer has a sum too");

# ---- Stripe Issuing ----

# request(authorization, card, cents, outcomes of its earlier requests)
sub request
{
	my ($id, $card, $cents, @history) = @_;
	return event('issuing_authorization.request', id => $id, card => { id => $card }, amount => 0, currency => 'usd',
		status => 'pending', pending_request => { amount => $cents, currency => 'usd' },
		request_history => [ map { { approved => \$_ } } @history ]);
}

sub report
{
	my ($id, $card, $status, @history) = @_;
	my $event = request($id, $card, 0, @history);

	@{ $event->{data}{object} }{qw(status pending_request)} = ($status, undef);
	return stripe('issuing', { %$event, type => 'issuing_authorization.updated' })->{status};
}

sub outcome_of
{
	my ($reply) = @_;
	return "$reply->{status} " . $json->encode([ $reply->{approved} ]) =~ tr/[]//dr . " $reply->{metadata}{risk_alert}";
}

# The reply with a decision.  The deadline is compiled in and a busy machine may miss it, so the request is repeated.
sub decided
{
	my ($event) = @_;
	return wait_for { my $reply = stripe('issuing', $event); outcome_of($reply) !~ /error/ && $reply } 'a decision';
}

sub authorize { my ($event) = @_; return outcome_of(decided($event)); }
sub authorize_once { my ($event) = @_; return outcome_of(stripe('issuing', $event)); }

my $request = request('a1', 'ic_1', 60000);
my $reply = decided($request);
is(outcome_of($reply) . " @{ $reply->{headers} }{qw(stripe-version content-type)}",
	'200 true approve 2025-03-31.basil application/json', "an authorization is answered in Stripe's format");
is(authorize($request), '200 true approve', 'a repeated request gets the first answer');
is(authorize(request('a1', 'ic_1', 40001, 1)), '200 false deny', 'an increment counts in addition');
is(authorize(request('a1', 'ic_1', 40000, 1, 0)), '200 true approve', '  but neither a repeated nor a denied request does');
is(report('a1', 'ic_1', 'pending', 1, 0, 0) . report('a1', 'ic_1', 'pending', 1), '200200', 'later events are taken in any order');
is(authorize(request('a2', 'ic_1', 40001)) . ', ' . authorize(request('a3', 'ic_1', 40000)),
	'200 false deny, 200 true approve', '  and free the room of the one request that Stripe has declined');
report('a1', 'ic_1', 'reversed', 1, 0, 0);
is(authorize(request('a4', 'ic_1', 60000)), '200 true approve', 'a reversal frees its room');
is(authorize(request('a5', undef, 1)) . ', ' . authorize(request('a6', 'ic_2', undef)),
	'200 false deny, 200 false deny', 'a request without a card or an amount is declined');
is(alerted('authorizations', '%') =~ tr/ //, sql(q{SELECT count(*) - 1 FROM authorizations WHERE risk ->> 'decision' = 'deny'
	AND type = 'issuing_authorization.request'}), 'only the denied requests have alerts');
like(stripe('issuing', { %{ request('a7', 'ic_2', 1) }, api_version => "x\r\ny: z" })->{headers}{'stripe-version'},
	qr/^\d{4}-\d\d-\d\d$/, 'an unusable version is not echoed');

authorize(request($_, $_, 100)) foreach qw(as_asked raised);
stripe('issuing', event('issuing_authorization.created', id => $_->[0], card => { id => $_->[0] }, amount => $_->[1], currency => 'usd',
		approved => \1, status => 'pending'))
  foreach [ 'as_asked', 100 ], [ 'raised', 500000 ], [ 'fallback', 500000 ];
is(sql(q{SELECT FROM risk_alert.drain(); SELECT entity FROM risk_alert.alerts WHERE 'not_asked' = ANY (rules) ORDER BY 1}) =~ s/^\n//r,
	"card=fallback\ncard=raised", 'what was approved without asking raises an alert');
is(authorize(request('after', 'fallback', 1)), '200 false deny', '  and takes room');

# transaction(id, authorization, card, cents).  Unlike an authorization, it has only the card's id, and money out is negative.
sub transaction
{
	my ($id, $authorization, $card, $cents) = @_;
	return event('issuing_transaction.created', object => 'issuing.transaction', id => $id, authorization => $authorization,
		card => $card, amount => -$cents, currency => 'usd', type => $cents > 0 ? 'capture' : 'refund');
}

sub capture { my @arguments = @_; return stripe('issuing', transaction(@arguments))->{status}; }

# The dollars that a card has used of its limit, and the transactions for which it has an alert
sub used
{
	my ($card) = @_;
	my $body = $json->encode(request('none', $card, 1));

	return join(' ', sql("SELECT used::int FROM risk_alert.limit_status('authorizations', 'daily', '$body')"),
		alerted('authorizations', "ipi\\_$card%") || ());
}

authorize(request($_, $_, 60000)) foreach qw(exact over parts late kept together);
is(capture('ipi_exact', 'exact', 'exact', 60000) . ' ' . used('exact'), '200 600', 'a capture of what was authorized counts once');
capture('ipi_over', 'over', 'over', 90000) foreach 1, 2;
is(used('over'), '900 ipi_over', 'one above its authorization takes room and raises an alert, once under any event id');
is(authorize(request('o1', 'over', 10001)) . ', ' . authorize(request('o2', 'over', 10000)),
	'200 false deny, 200 true approve', '  and later requests must fit beside it');
capture("ipi_parts$_", 'parts', 'parts', 40000) foreach 1, 2;
is(used('parts'), '800 ipi_parts2', 'the captures of an authorization add up');
$_->reply foreach map { start_stripe('issuing', transaction("ipi_together$_", 'together', 'together', 20000)) } 1 .. 4;
like(used('together'), qr/^800 ipi_together\d$/, '  also concurrent ones');
is(capture('ipi_forced', undef, 'forced', 500000) . ' ' . used('forced'), '200 5000 ipi_forced',
	'a capture without an authorization counts, even above the limit');
capture('ipi_forced_back', undef, 'forced', -500000);
is(used('forced'), '5000 ipi_forced', 'a refund makes no room, and raises no alert');
report('late', 'late', 'reversed', 1);
capture('ipi_late', 'late', 'late', 50000);
is(used('late'), '500 ipi_late', 'a capture after a reversal counts');
capture('ipi_kept', 'kept', 'kept', 50000);
report('kept', 'kept', 'reversed', 1);
is(used('kept'), '600', '  also if the reversal is reported later');
sql(q{SELECT risk_alert.create_rule('authorizations', 'stolen', $$card = 'stolen'$$, decision => 'deny')});
authorize(request('stolen', 'stolen', 30000));
capture('ipi_stolen', 'stolen', 'stolen', 30000);
is(used('stolen'), '300 ipi_stolen', 'a capture counts although its request was declined, and a rule denies it');
is(sql(q{SELECT count(*) FROM risk_alert.check_limits('authorizations')}) . sql(q{SELECT name FROM risk_alert.protection_causes
	WHERE stream = 'authorizations'}), 0, 'none of this is taken for a broken limit');

foreach my $type ('v1.issuing_authorization.request', 'v1.issuing_transaction.created')
{
	$reply = stripe('issuing', { id => 'evt_thin', object => 'v2.core.event', type => $type, related_object => { id => 'x' } });
	like("@$reply{qw(status detail hint)}", qr/^422 .*thin events.*"snapshot"/, "the thin event $type is refused");
}
is(sql(q{SELECT count(*) FROM authorizations WHERE body ->> 'id' = 'evt_thin'}), 0, '  and not stored');
like($api->logged, qr/webhook "issuing" has refused a thin event/, '  but logged');

my @together = map { start_stripe('issuing', request("t$_", 'ic_busy', 30000)) } 1 .. 12;
cmp_ok(scalar(grep { $_->reply->{approved} } @together), '<=', 3, 'concurrent requests stay within the limit');

foreach my $decision ('review', 'challenge')
{
	sql(qq{SELECT risk_alert.create_rule('authorizations', 'to_$decision', \$\$card = '$decision'\$\$, decision => '$decision')});
	is(authorize(request("a_$decision", $decision, 1)), "200 false $decision", "the decision $decision declines");
}
is(authorize_once(request('a8', 'ic_2', 'many')), '200 false error', 'an error declines');
like($api->logged, qr/webhook "issuing" has declined a payment without a decision: SQLSTATE \w{5}/, '  and is logged');

# --statement-timeout is an hour, so only the webhook's deadlines end these waits
my $blocker = session($node);
answer($blocker, 'BEGIN; LOCK authorizations');
is(authorize_once(request('locked', 'ic_3', 1)), '200 false error', 'a request is declined while its table is locked');
wait_for { sql(q{SELECT count(*) FROM pg_locks WHERE NOT granted AND relation = 'authorizations'::regclass}) == 0 }
'the statement to be cancelled';
answer($blocker, 'COMMIT');
$blocker->quit;
is(sql(q{SELECT count(*) FROM authorizations WHERE auth_id = 'locked'}), 0, '  and is not stored later');

my @frozen = (split(/\n/, sql(q{SELECT pid FROM pg_stat_activity WHERE usename = 'api_server'})),
	slurp_file($node->data_dir . '/postmaster.pid') =~ /^(\d+)/);
kill('STOP', @frozen);
my @answers = map { outcome_of($_->reply) } map { start_stripe('issuing', request("frozen$_", 'ic_3', 1)) } 1 .. 10;
kill('CONT', @frozen);
is("@answers", join(' ', ('200 false error') x 10), 'more requests than connections are declined while the database is frozen');
is(authorize(request('thawed', 'ic_3', 1)), '200 true approve', '  and pass again afterwards');

# ---- Adyen ----

sub item
{
	my ($reference, $value, $currency, %more) = @_;
	return { pspReference => $reference, amount => { value => $value, currency => $currency }, eventCode => 'AUTHORISATION',
		success => 'true', eventDate => '2026-03-01T12:00:00+01:00', merchantAccountCode => 'Shop',
		merchantReference => "a:b\\c/\"\x{e9}", %more };
}

# adyen(item [, secret, login, after => fields that change after signing, items => how often it is in the message])
sub adyen
{
	my ($item, %option) = @_;
	my $login = exists $option{login} ? $option{login} : $LOGIN;
	my %signed = (%$item, additionalData => { hmacSignature => sign('adyen', $option{secret} // $HMAC, $item) },
		%{ $option{after} // {} });

	return $api->client(Authorization => $login && 'Basic ' . encode_base64($login, ''))->request('POST', '/v1/webhooks/payments',
		{ live => 'false', notificationItems => [ ({ NotificationRequestItem => \%signed }) x ($option{items} // 1) ] });
}

is("@{ adyen(item('P1', 100, 'EUR')) }{qw(status content)}", '200 [accepted]', "Adyen's message is acknowledged");
is(adyen(item('P2', 100, 'EUR', eventCode => 'REFUND', originalReference => 'P1'))->{status}, 200, '  also one about another');
%forged = (
	'no login' => { login => undef },
	'a wrong password' => { login => "${LOGIN}x" },
	'another key' => { secret => $NEW_HMAC },
	'no signature' => { after => { additionalData => {} } },
	'a changed amount' => { after => { amount => { value => 1, currency => 'EUR' } } },
	'a changed outcome' => { after => { success => 'false' } });
is(adyen(item('forged', 100, 'EUR'), %{ $forged{$_} })->{status}, 401, "a message with $_ is refused") foreach sort keys %forged;
is(join(' ', map { adyen(item('forged', 100, 'EUR'), items => $_)->{status} } 0, 2), '422 422', 'a message must have one item');
is(sql(q{SELECT count(*) FROM notifications WHERE reference = 'forged'}), 0, '  and none of these is stored');

adyen(item(@$_)) foreach [ 'c_jpy', 150000, 'JPY' ], [ 'c_jpy_over', 150001, 'JPY' ], [ 'c_kwd', 300000, 'KWD' ],
  [ 'c_kwd_over', 300001, 'KWD' ], [ 'c_ideal', 900000, 'EUR', paymentMethod => 'ideal' ], [ 'c_unknown', 1, 'SEK' ];
is(alerted('notifications', 'c\_%'), 'c_ideal c_jpy_over c_kwd_over c_unknown', "Adyen's amounts have their currency's threshold");

adyen(item('adjusted', 900000, 'EUR', eventCode => 'AUTHORISATION_ADJUSTMENT', originalReference => 'P1'));
is(alerted('notifications', 'adjusted'), 'adjusted', 'an adjusted amount is scored');

adyen(item('dup', 900000, 'EUR', success => 'false'));
is(alerted('notifications', 'dup'), '', 'a failed payment raises no alert');
is(join(' ', map { adyen(item('dup', 900000, 'EUR', @$_))->{status} } [ eventDate => '2026-03-01T11:05:00Z' ], [ success => 'false' ]),
	'200 200', 'duplicates are acknowledged');
is(sql(q{SELECT success FROM notifications WHERE reference = 'dup'}) . ' ' . alerted('notifications', 'dup'),
	't dup', '  and the one with the latest date holds, and is scored');

# ---- secrets and roles ----

reload($webhooks =~ s/(secret = whsec_charges)/$1\nsecret = whsec_new/r . "secret = $NEW_HMAC\nlogin = new:login\n", qr/are reloaded/);
is(join(' ', map { $_->{status} } (map { stripe('charges', charge('new', 1, 'usd'), secret => $_) } qw(whsec_charges whsec_new)),
		adyen(item('new', 1, 'EUR')), adyen(item('new', 1, 'EUR'), secret => $NEW_HMAC, login => 'new:login')),
	'200 200 200 200', 'after SIGHUP, the old and the new secrets work');
reload($webhooks =~ s/whsec_charges/whsec_new/r, qr/are reloaded/);
is(stripe('charges', charge('new', 1, 'usd'))->{status}, 401, '  until the old one is removed');
reload($webhooks =~ s/login = //r =~ s/secret = whsec_issuing/secret = sk_issuing/r, qr/stay as they were/);
is(stripe('charges', charge('new', 1, 'usd'), secret => 'whsec_new')->{status}, 200, 'a file with mistakes changes nothing');
command_checks_all([ console_program(), 'api', '--database', 'dbname=none', '--check', '--webhooks', $file ], 2, [],
	[ qr/:8: the secret must be/, qr/:13: the setting is unknown/, qr/"payments" needs .* login/ ], '--check reports them');

sql('REVOKE INSERT (body) ON notifications FROM provider');
is(adyen(item('P3', 1, 'EUR'))->{status}, 403, "a webhook has the privileges of its key's role");
sql(q{SELECT risk_alert.revoke_api_key('provider')});
is(authorize_once(request('a9', 'ic_4', 1)), '200 false error', 'a revoked key declines');
$node->stop;
is(stripe('charges', charge('away', 1, 'usd'), secret => 'whsec_new')->{status}, 503, 'an event that is not stored is not acknowledged');
unlike($api->logged . slurp_file($node->logfile), qr/whsec_\w|sk_issuing|$HMAC|pass:word|$key/, 'no log has a secret');

close($to_sign);
waitpid($signer, 0);
$api->stop;
done_testing();
