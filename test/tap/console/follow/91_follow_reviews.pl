# On a followed table, reservations last as long as their reviews and follow the life cycle.  Only the risk server decides, and its
# verdicts reach the source exactly once.  decide() never answers from a stale copy.

use strict;
use warnings FATAL => 'all';

use Feed;
use RiskAlert;
use Session;
use Test::More;

my ($source, $risk) = feed_nodes('risk_alert.protection_delay = 1h');
my @table = ('--table' => 'payments', '--event-time' => 'created_at', '--reserve' => '1 second');

sub at_source { return $source->safe_psql('postgres', "SET ROLE app; $_[0]"); }
sub sql { return $risk->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }
sub run_follow { my (@options) = @_; return join ' ', follow($source, $risk, @options); }
sub change { at_source($_[0]); return caught_up($source, $risk); }
sub room { return sql(qq{SELECT risk_alert.limit_left('payments', 'daily', '{"card": $_[0]}')}); }
sub verdict { return sql("SELECT risk_alert.$_[0]_event('payments', '$_[1]')"); }
sub reaches_source { return wait_until($source, "SELECT verdict FROM payments WHERE id = '$_[0]'", $_[1]); }

sub has_failed { return wait_until($risk, "SELECT error IS NOT NULL FROM risk_alert.review WHERE event_key = '$_[0]'"); }

sub state_of
{
	return sql("SELECT state || ' ' || risk_decision FROM risk_alert.reviews JOIN payments ON id = event_key WHERE id = '$_[0]'");
}

sub decide { my (@payment) = @_; return sql(asking(@payment)); }

# The SQLSTATE and the detail with which a call fails
sub failure
{
	my $error = ($risk->psql('postgres', "\\set VERBOSITY verbose\n$_[0]"))[2];

	return $error =~ /ERROR:  (\w+): (.*)\n(?:DETAIL:  (.*))?/ ? "$1 " . ($3 // $2) : $error;
}

sub asking { return qq{SELECT decision FROM risk_alert.decide('payments', '{"id": "$_[0]", "card": $_[1], "amount": $_[2], "status": "open"}')}; }

# Asks, and stores the payment with the answer
sub submit
{
	my ($id, $card, $amount) = @_;
	my $decision = decide($id, $card, $amount);

	change("INSERT INTO payments (id, card, amount, status, verdict) VALUES ('$id', $card, $amount, 'open', '$decision')");
	return $decision;
}

# Resolves all alerts, makes a change at the source, and returns the reasons of the alerts that it raises
sub alerts_of
{
	sql(q{SELECT risk_alert.drain(); SELECT risk_alert.resolve(alert_id, 'inconclusive') FROM risk_alert.open_alerts});
	change($_[0]);
	return sql(q{SELECT reasons::text FROM risk_alert.alerts WHERE status = 'open'});
}

# Waits until a new reservation has run out, and with it all earlier ones
sub let_reservations_end
{
	decide('unpaid', 99, 1);
	return wait_until($risk, q{SELECT count(*) FROM payments WHERE id = 'unpaid'}, '0');
}

at_source(q{
CREATE TABLE payments (id text PRIMARY KEY, card int, amount numeric(10, 2), status text, verdict text, risk_decision text, n int,
                       currency text DEFAULT 'EUR', created_at timestamptz NOT NULL DEFAULT now());
CREATE TABLE written (id text, verdict text);
CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO written VALUES (NEW.id, NEW.verdict);
    RETURN NEW;
END $$;
CREATE TRIGGER note AFTER UPDATE OF verdict ON payments FOR EACH ROW WHEN (NEW.verdict <> 'review') EXECUTE FUNCTION note()});
like(run_follow(@table, '--write-back' => 'absent'), qr/^1 .*hint: ALTER TABLE .* ADD "absent" text/s, 'the column must exist');
like(run_follow(@table, '--write-back' => 'n'), qr/^1 .*cannot take verdicts/s, '... and take text');
like(run_follow(@table, '--write-back' => 'verdict'), qr/^0 .*once risk_alert.set_lifecycle/s, 'a life cycle is asked for');
sql(q{
CREATE INDEX ON payments (card, created_at);
SELECT risk_alert.alter_screen('payments', timeout => '1 min');
SELECT risk_alert.set_lifecycle('payments', draft => $$status = 'cart'$$, paid => $$status = 'paid'$$, void => $$status = 'failed'$$);
SELECT risk_alert.create_limit('payments', 'daily', entity => 'card', amount => 'amount', within => '1 day', maximum => 1000);
SELECT risk_alert.create_rule('payments', 'large', 'amount > 500', 0, decision => 'review');
SELECT risk_alert.alter_stream('payments', review_within => '4 hours')});
like(run_follow(@table), qr/^0 /, 'another run keeps the column');

# ---- reservations ----

is(decide('held', 1, 900), 'review', 'a large payment waits');
change(q{INSERT INTO payments (id, card, amount, status) VALUES ('cart', 2, 300, 'cart')});
is(decide('cart', 2, 400) . decide('ahead', 3, 400), 'approveapprove', 'a draft is decided, also before it arrives');
change(q{INSERT INTO payments (id, card, amount, status) VALUES ('ahead', 3, 400, 'cart')});
is(room(2) + room(3), 1200, '... and takes room while it is still a draft at the source');
is(decide('cart', 2, 400) . decide('ahead', 3, 400), 'approveapprove', '... where a retry gets the same answer');
let_reservations_end();
is(decide('second', 1, 450), 'deny', 'the held payment keeps its room beyond the time of a reservation');
is(room(2) + room(3), 2000, 'the drafts have given theirs back');
change(q{UPDATE payments SET status = 'paid' WHERE id IN ('cart', 'ahead')});
is(room(2) + room(3), 1300, '... and count if they are paid after all');

my $end = sql(q{SELECT risk_reserved_until FROM payments WHERE id = 'held'});
is(sql(qq{BEGIN; SELECT FROM risk_alert.approve_event('payments', 'held');
          SELECT risk_reserved_until > now() AND now() > '$end' FROM payments WHERE id = 'held'; COMMIT}) =~ s/\n//r,
	't', 'the verdict begins the reservation anew');
change(q{INSERT INTO payments (id, card, amount, status, verdict) VALUES ('held', 1, 900, 'open', 'review')});
ok(reaches_source('held', 'approve'), 'a row that arrives after its verdict gets it');
change(q{INSERT INTO payments (id, card, amount, status, verdict) VALUES ('second', 1, 450, 'open', 'deny')});
is(room(1) + 0, 100, 'a refused attempt that the application stores takes no room');

is(submit('given_up', 4, 600), 'review', 'another payment waits');
change(q{UPDATE payments SET status = 'failed' WHERE id = 'given_up'});
is(room(4) + 0 . sql(q{SELECT state FROM risk_alert.reviews WHERE event_key = 'given_up'}), '1000voided', 'voiding it ends its review');
change(q{UPDATE payments SET status = 'open' WHERE id = 'given_up'});
is(sql(q{SELECT state FROM risk_alert.reviews WHERE event_key = 'given_up'}), 'waiting', '... and it waits again if it returns');

# ---- what the source must not do ----

submit($_, $_, 600) foreach 11 .. 15;
verdict('deny', 11);
ok(reaches_source(11, 'deny'), 'a denial reaches the source');
like(alerts_of(q{UPDATE payments SET verdict = 'approve', risk_decision = 'approve' WHERE id = '11'}), qr/source has approved/, 'overruling it raises an alert');
is(sql(q{SELECT risk_decision FROM payments WHERE id = '11'}), 'deny', '... and changes no decision');
like(alerts_of(q{UPDATE payments SET status = 'paid' WHERE id = '12'}), qr/although it had been stopped/, 'so does paying a held payment');
like(alerts_of(q{UPDATE payments SET status = 'paid' WHERE id = 'second'}), qr/although it had been stopped|over the limit/, '... or a denied one');
is(room(1) + 0, 0, '... which then takes room');
like(alerts_of(q{UPDATE payments SET amount = 950 WHERE id = '13'}), qr/"large"/, '... or raising the amount of a held one');
is(alerts_of(q{UPDATE payments SET status = 'paid', n = 1 WHERE id = 'held'}), '', 'paying an approved payment raises none');
change(q{INSERT INTO payments (id, card, amount, status, risk_decision) VALUES ('forged', 20, 5, 'open', 'approve')});
is(sql(q{SELECT risk_decision FROM payments WHERE id = 'forged'}), '', 'a row without a reservation brings no decision');

change(q{INSERT INTO payments (id, card, amount, status) VALUES ('early 1', 21, 400, 'paid'), ('early 2', 21, 400, 'paid')});
my $late = q{INSERT INTO payments (id, card, amount, status, created_at) VALUES ('late %1$d', 21, %1$d, 'paid', now() - interval '1 hour')};
is(alerts_of(sprintf $late, 200), '', 'a row that is dated back raises no alert if it fits');
like(alerts_of(sprintf $late, 1), qr/1001/, '... and one if it exceeds a limit together with later payments');

# ---- the payout ----

sql(q{SELECT risk_alert.create_list('stolen');
SELECT risk_alert.create_rule('payments', 'stolen', $$risk_alert.in_list('stolen', card)$$, decision => 'deny')});
submit("payout $_", $_, 5) foreach 25, 26;
change(q{INSERT INTO payments (id, card, amount, status) SELECT 'cart ' || c, 27, 400, 'cart' FROM unnest('{a,b,c}'::text[]) c});
sql(q{SELECT risk_alert.list_add('stolen', '25')});
is(sql(q{SELECT string_agg(decision, ' ') FROM risk_alert.payable('payments', '{payout 25, payout 26, 11, 13}')}),
	'deny approve deny review', "payable() judges the source's open rows on today's lists and verdicts");
is(sql(q{SELECT string_agg(decision, ' ') FROM risk_alert.payable('payments', '{cart a, cart b, cart c}')}),
	'approve approve deny', '... and its drafts count each other');
is(alerts_of(q{UPDATE payments SET status = 'paid' WHERE id = 'payout 26'}), '', 'an honest payout at the source raises no alert');
like(alerts_of(q{UPDATE payments SET status = 'paid' WHERE id = 'payout 25'}), qr/stolen/, '... and one to a listed card does');

my $paid = q{SELECT decision FROM risk_alert.decide('payments', '{"id": "at once", "card": 40, "amount": 600, "status": "paid"}')};
is(sql($paid), 'review', 'a payment that is asked for as paid is held');
wait_until($risk, q{SELECT count(*) FROM risk_alert.reviews WHERE event_key = 'at once'}, '1');
verdict('approve', 'at once');
is(sql($paid), 'approve', '... passes once it is approved');
is(alerts_of(q{INSERT INTO payments (id, card, amount, status, verdict) VALUES ('at once', 40, 600, 'paid', 'approve')}), '',
	'... and raises no second alert when the source stores it');

# ---- a key that comes again ----

submit('again', 28, 900);
verdict('deny', 'again');
reaches_source('again', 'deny');
my $review = q{SELECT state FROM risk_alert.reviews WHERE event_key = 'again'};
change(q{WITH gone AS (DELETE FROM payments WHERE id = 'again' RETURNING *) INSERT INTO payments TABLE gone});
is(sql($review), 'denied', 'a row that the source puts back keeps its review');
change(q{DELETE FROM payments WHERE id = 'again'});
change(q{INSERT INTO payments (id, card, amount, status) VALUES ('again', 29, 5, 'paid')});
is(sql($review), '', '... and a new payment with its key has none');
like(alerts_of(q{UPDATE payments SET card = 30 WHERE id = 'again'}), qr/frees its room/, 'moving a paid row to another card raises an alert');

# ---- outages ----

$source->stop;
verdict('approve', 13);
ok(wait_until($risk, q{SELECT count(*) FROM risk_alert.protection_causes WHERE name = 'write_back'}, '1'), 'protection reports a verdict that is stuck');
$risk->restart;
$source->start;
ok(reaches_source(13, 'approve'), 'it arrives after an outage of both servers');

# The amount rises at the source while the feed is behind, so the analyst approves the earlier one
caught_up($source, $risk);
my $feed = sql('SELECT pid FROM pg_stat_subscription WHERE relid IS NULL');
kill('STOP', $feed);
at_source(q{UPDATE payments SET amount = 990 WHERE id = '14'});
verdict('approve', $_) foreach 14, 15;
reaches_source(15, 'approve');
is(at_source(q{SELECT verdict FROM payments WHERE id = '14'}), 'review', 'an approval of another amount is not written');
kill('CONT', $feed);
change(q{UPDATE payments SET verdict = 'review' WHERE id = '15'});
ok(reaches_source(15, 'approve'), 'saving a stale copy has the verdict written again');
is(state_of(14), 'waiting review', 'the changed payment waits again');
is(sql(q{SELECT count(*) FROM risk_alert.open_alerts WHERE event_key = '14'}), 1, '... and has an alert');
submit('raised', 70, 100);
change(q{UPDATE payments SET amount = 600 WHERE id = 'raised'});
ok(wait_until($risk, q{SELECT string_agg(event_key || ' ' || decision, ', ' ORDER BY event_key) FROM risk_alert.alerts_since(changes => true)
                       WHERE event = 'withdrawn'}, '14 review, raised review'),
	'... and applications hear of that, also if the rules had given the approval');
verdict('deny', 14);
ok(reaches_source(14, 'deny'), '... and gets another verdict');
is(at_source(q{SELECT string_agg(id || ' ' || verdict, ', ' ORDER BY id, verdict DESC) FROM written}),
	'11 deny, 11 deny, 11 approve, 13 approve, 14 deny, 15 approve, 15 approve, again deny, held approve',
	'the trigger of the source has seen each verdict once, and again where it was overwritten');

my %obstacles = (
	'a policy' => [ 'ALTER TABLE payments ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY', 'ALTER TABLE payments DISABLE ROW LEVEL SECURITY' ],
	'a trigger' => [ q{CREATE FUNCTION ignore() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
	                   CREATE TRIGGER ignore BEFORE UPDATE ON payments FOR EACH ROW EXECUTE FUNCTION ignore()}, 'DROP TRIGGER ignore ON payments' ]);
my $card = 30;
foreach my $name (sort keys %obstacles)
{
	submit($name, ++$card, 600);
	at_source($obstacles{$name}[0]);
	verdict('approve', $name);
	ok(has_failed($name), "a verdict that $name swallows has failed");
	at_source($obstacles{$name}[1]);
	ok(reaches_source($name, 'approve'), '... and is written afterwards');
}
submit('clone', 33, 600);
sql('ALTER SUBSCRIPTION risk_alert DISABLE');
verdict('approve', 'clone');
has_failed('clone');
is(at_source(q{SELECT verdict FROM payments WHERE id = 'clone'}), 'review', 'nothing is written while the subscription is disabled');
sql('ALTER SUBSCRIPTION risk_alert ENABLE');

# ---- an approval covers one payment ----

reaches_source('clone', 'approve');
change(q{UPDATE payments SET amount = 900 WHERE id = 'clone'});
ok(reaches_source('clone', 'review'), 'a higher amount takes the approval back');
is(decide('clone', 33, 900), 'review', '... also for an application that asks again');
verdict('approve', 'clone');
reaches_source('clone', 'approve');
change(q{UPDATE payments SET status = 'paid' WHERE id = 'clone'});
like(alerts_of(q{UPDATE payments SET status = 'open', verdict = 'review' WHERE id = 'clone'}), qr/opened the payment again/,
	'saving a copy from before the payout raises an alert');
is(state_of('clone'), 'waiting review', '... and the payment is not approved twice');

change(q{INSERT INTO payments (id, card, amount, status) VALUES ('expired', 34, 600, 'cart')});
decide('expired', 34, 600);
verdict('approve', 'expired');
ok(reaches_source('expired', 'approve'), 'a draft gets its verdict');
wait_until($risk, q{SELECT risk_reserved_until IS NULL FROM payments WHERE id = 'expired'});
change(q{UPDATE payments SET amount = 990 WHERE id = 'expired'});
ok(reaches_source('expired', 'review'), '... and loses it with a higher amount');
change(q{UPDATE payments SET status = 'open' WHERE id = 'expired'});
is(state_of('expired'), 'waiting review', '... and waits when it is released');

sql(q{SELECT risk_alert.decide('payments', '{"id": "default", "card": 35, "amount": 600, "status": "open"}')});
unlike(alerts_of(q{INSERT INTO payments (id, card, amount, status, verdict) VALUES ('default', 35, 600, 'open', 'review')}), qr/changed/,
	"the source's default for the currency is no change");

# ---- earlier payments that count anew ----

my %changes = (
	'a void payment that returns' => [ 400, q{status = 'failed'}, q{status = 'paid'} ],
	'a paid one that has been a draft' => [ 400, q{status = 'cart'}, q{status = 'paid'} ],
	'a higher amount' => [ 100, 'n = 1', 'amount = 400' ]);
$card = 40;
foreach my $name (sort keys %changes)
{
	my ($amount, $before, $after) = @{ $changes{$name} };

	submit($name, ++$card, $amount);
	change("UPDATE payments SET $before WHERE id = '$name'");
	submit("$name $_", $card, 400) foreach 1, 2;
	like(alerts_of("UPDATE payments SET $after WHERE id = '$name'"), qr/1200.* over the limit/, "$name counts the later payments");
	isnt(($risk->psql('postgres', qq{SELECT decision FROM risk_alert.decide('payments', '{"id": "$name", "card": $card, "amount": 400}')}))[1],
		'approve', '... and is no longer approved');
}
change(q{INSERT INTO payments (id, card, amount, status, created_at) SELECT 'old ' || n, 50, 400, 'cart', now() - n * interval '2 days'
           FROM generate_series(1, 3) n});
change(q{UPDATE payments SET status = 'open' WHERE id IN ('old 1', 'old 2'); UPDATE payments SET n = 1 WHERE card = 50});
like(alerts_of(q{UPDATE payments SET status = 'paid' WHERE id = 'old 3'}), qr/1200.* over the limit/,
	'old drafts that are paid without asking count from their release');

# ---- drafts at the source while they are reserved ----

sql(q{ALTER TABLE payments ALTER risk_reserved_until SET DEFAULT now() + interval '1 hour'});
change(q{INSERT INTO payments (id, card, amount, status) SELECT 'cart ' || n, 60, 10, 'cart' FROM generate_series(1, 3) n});
is(join(' ', map { decide("cart $_", 60, 450) } 1 .. 3), 'approve approve deny', 'three drafts are decided');
change(q{UPDATE payments SET n = 1 WHERE card = 60});
is(room(60) + 0, 100, "a change of the source's draft does not replace the reservation");
sql(q{SELECT risk_alert_internal._compare_sample(oid, 'payments') FROM pg_subscription});
is(sql('SELECT count(differs_in) FROM risk_alert.followed'), 0, '... and the comparison finds no difference');

# The feed misses the payout of the denied draft
sql(q{SELECT risk_alert.drain(); SELECT risk_alert.resolve(alert_id, 'inconclusive') FROM risk_alert.open_alerts});
at_source(q{ALTER PUBLICATION risk_alert SET (publish = 'insert')});
change(q{UPDATE payments SET status = 'paid', amount = 450 WHERE id = 'cart 3'});
like(run_follow(@table[ 0 .. 3 ]), qr/^0 .*copied 1 row/s, 'a repair copies only the row that differs');
is(sql(q{SELECT count(risk_reserved_until) FROM payments WHERE card = 60}), 2, '... so the reservations stay');
like(sql(q{SELECT risk_alert.drain(); SELECT reasons FROM risk_alert.alerts WHERE status = 'open'}), qr/although it had been stopped|over the limit/,
	'... and it raises the alert that the feed would have');

# ---- no answer from a stale copy ----

$feed = sql('SELECT pid FROM pg_stat_subscription WHERE relid IS NULL');
kill('STOP', $feed);
at_source(q{SET synchronous_commit = off; INSERT INTO payments (id, card, amount, status) VALUES ('unseen', 70, 900, 'paid')});
my $asker = session($risk);
$asker->query_until(qr/sent/, "\\echo sent\n" . asking('behind', 70, 450) . ";\n");
wait_until($risk, q{SELECT count(*) FROM pg_stat_activity WHERE query ~ '"behind"' AND wait_event = 'PgSleep'}, '1');
kill('CONT', $feed);
answer($asker, 'SELECT 1');
$asker->quit;
is(sql(q{SELECT risk_decision FROM payments WHERE id = 'behind'}), 'deny', 'decide() waits for what the source has committed');
sql('ALTER SUBSCRIPTION risk_alert DISABLE');
is(failure(asking('stopped', 71, 1)), '40001 No enabled subscription feeds it.', '... and fails while the feed is stopped');
like(failure(q{SELECT risk_alert.payable('payments', '{15}')}), qr/^40001/, '... as does payable()');

# Another consumer has the slot, as the original of a copied server would
wait_until($source, 'SELECT NOT active FROM pg_replication_slots');
sql(q{ALTER SUBSCRIPTION risk_alert SET (slot_name = 'taken'); ALTER SUBSCRIPTION risk_alert ENABLE});
verdict('approve', 'default');
ok(wait_until($risk, q{SELECT error ~ 'another server' FROM risk_alert.review WHERE event_key = 'default'}),
	'a server without the slot writes no verdict');
sql(q{ALTER SUBSCRIPTION risk_alert SET (slot_name = 'risk_alert')});
ok(reaches_source('default', 'approve'), '... until it has the slot');

sql(q{SELECT risk_alert.alter_screen('payments', timeout => '100 ms')});
my $holder = session($risk);
answer($holder, q{BEGIN; INSERT INTO payments (id, card, amount, status) VALUES ('holder', 72, 1, 'open')});
is(failure(asking('slow', 72, 1)), '40001 the payment could not be scored in time', 'a timeout of the screen is an error');
$holder->quit;
sql(q{SELECT risk_alert.alter_screen('payments', timeout => '1 min')});
is(decide('slow', 72, 1), 'approve', '... so a retry is judged');

# ---- decisions that come late, or change ----

change(q{INSERT INTO payments (id, card, amount, status) VALUES ('parked 1', 73, 5000, 'open'), ('parked 2', 74, 600, 'open'),
                                                                ('parked 3', 74, 400, 'open')});
is(join(' ', decide('parked 1', 73, 5000), decide('parked 2', 74, 600), decide('parked 3', 74, 400), room(73) + 0, room(74) + 0),
	'deny review approve 1000 0', 'a payment without a decision is judged when it is asked for, and counts once');
is(state_of('parked 2'), 'waiting review', '... and can wait for a verdict');
ok(reaches_source('parked 1', 'deny') && reaches_source('parked 3', 'approve'), '... and the source is told');
change(q{UPDATE payments SET status = 'paid' WHERE id = 'parked 3'});
is(decide('parked 3', 74, 400), 'approve', 'a retry gets its first answer after the source has changed the row');
like(failure(asking('parked 3', 74, 401)), qr/^23505/, '... unless it has other values');
like(failure(asking('parked 3', 74, -400)), qr/^23505/, '... such as another sign');

submit("changed $_", $_, 100) foreach 75 .. 78;
change(q{UPDATE payments SET amount = CASE card WHEN 75 THEN 5000 WHEN 76 THEN 600 ELSE 110 END WHERE card IN (75, 76, 77)});
sql(q{SELECT risk_alert.block_party('card', 78, note => 'stolen')});
ok(reaches_source('changed 75', 'deny') && reaches_source('changed 76', 'review'), "a higher amount ends the rules' approval at the source");
ok(reaches_source('changed 78', 'deny'), '... and so does the block of a party');
is(sql(q{SELECT risk_alert.drain() \gset
         SELECT count(*) FROM risk_alert.open_alerts WHERE event_key = 'changed 78'}), 1, '... which raises an alert');
ok(wait_until($risk, q{SELECT string_agg(event_key, ', ' ORDER BY event_key) FROM risk_alert.alert_change
                        WHERE action = 'withdrawn' AND event_key ~ '^changed'}, 'changed 75, changed 76, changed 78'),
	'applications hear of each withdrawal');
wait_until($risk, 'SELECT count(*) FROM risk_alert.unsent_decision', '0');
is(sql(q{SELECT verdict || ' ' || risk_decision FROM payments WHERE card = 77}), 'approve approve', 'one that the rules allow stays approved');

submit("held $_", $_, 600) foreach 86, 87;
change(q{UPDATE payments SET amount = 1900 WHERE card = 86});
sql(q{SELECT risk_alert.list_add('stolen', '87')});
like(failure(q{SELECT risk_alert.approve_event('payments', 'held 86')}), qr/^55000 The source has changed/,
	'a held payment that was raised over a limit cannot be approved');
like(failure(q{SELECT risk_alert.approve_event('payments', 'held 87')}), qr/^55000 The source has changed/, '... nor one that a rule denies by now');
verdict('deny', "held $_") foreach 86, 87;

# ---- defaults and constraints ----

at_source(q{ALTER TABLE payments ALTER currency SET DEFAULT 'USD', ADD CONSTRAINT known CHECK (currency <> 'USD') NOT VALID});
like(failure(asking('dollars', 79, 1)), qr/^23514/, 'a new default and a new constraint apply at once');
at_source(q{ALTER TABLE payments DROP CONSTRAINT known, ALTER card SET DEFAULT length(current_user)});
is(decide('dollars', 79, 1) . sql('SELECT currency FROM payments WHERE card = 79'), 'approveUSD', '... and a dropped one ends at once');
like(failure(q{SELECT risk_alert.decide('payments', '{"id": "no card", "amount": 1, "status": "open"}')}), qr/^23514/,
	'a value that rules read must be passed if its default is not constant');

# ---- beginning again ----

my $rooms = q{SELECT string_agg(trim_scale(risk_alert.limit_left('payments', 'daily', jsonb_build_object('card', c)))::text, ' ')
                FROM unnest('{1, 73, 74, 79}'::int[]) c};
is(sql($rooms), '0 1000 0 999', 'a denial that was paid, one that was not, payments and a reservation');
run_follow('--drop');
like(failure(asking('dropped', 80, 1)), qr/^40001/, 'decide() fails until the tables are copied again');
like(run_follow(@table[ 0 .. 3 ]), qr/^0 /, 'a table with reservations need not be emptied');
is(sql($rooms), '0 1000 0 999', '... so all of them count as before');
run_follow('--drop');
sql('TRUNCATE payments');
run_follow(@table[ 0 .. 3 ]);
is(sql($rooms), '0 1000 0 1000', 'if it is emptied, denials come back from the source');

$risk->stop;
$source->stop;
done_testing();
