# Neither a backlog nor another transaction's trouble refuses a payment, and limits stay exact beside
# both.  A row that waits in a long transaction is alerted if a list changes meanwhile.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('trouble',
	conf => "max_prepared_transactions = 5\nrisk_alert.feature_memory = 2MB\nrisk_alert.batch_size = 100");
my ($payer, $other, $dba) = map { session($node) } 1 .. 3;

sub pay { my ($card, $amount) = @_; return "INSERT INTO pay (card, amount) VALUES ($card, $amount)" }
sub await_wait { my ($event) = @_; return wait_until($node, "SELECT count(*) FROM pg_stat_activity WHERE wait_event = '$event' AND query ~ '^INSERT'", 1) }

# Test that exactly this amount fits under the card's limit
sub has_room
{
	my ($card, $room, $claim) = @_;
	my $answers = join '|', map { answer($payer, 'BEGIN; ' . pay($card, $_) . ";\nROLLBACK") } $room, $room + 1;

	return like($answers, qr/^\|[^|]*RA001.*over the limit/s, $claim);
}

$node->safe_psql('postgres', q{
CREATE TABLE shops (shop int PRIMARY KEY, risky bool);
INSERT INTO shops VALUES (1, false);
CREATE TABLE terminals (LIKE shops INCLUDING ALL);
CREATE TABLE pay (id serial PRIMARY KEY, card int, shop int DEFAULT 1, amount int, memo text, at timestamptz DEFAULT now());
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', 'at', suppress => '0');
SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount', '1 day', 1000);
SELECT risk_alert.create_reference('pay', 'ref', 'shops', 'ref.shop = event.shop');
SELECT risk_alert.create_rule('pay', 'risky', 'amount > 5000 AND ref.risky', 100);
SELECT risk_alert.create_reference('pay', 'terminal', 'terminals', 'terminal.shop = event.shop');
SELECT risk_alert.create_rule('pay', 'on_trial', 'terminal.risky', status => 'shadow');
SELECT risk_alert.create_list('stolen');
SELECT risk_alert.create_rule('pay', 'stolen', $$in_list('stolen', card)$$, decision => 'deny')});

# The worker is held up by a table that only a shadow rule reads.  Cards 1 and 2 have cached windows.
$payer->query_safe(pay(1, 10) . '; ' . pay(2, 10) . '; SELECT risk_alert.drain()') foreach 1 .. 3;
$dba->query_safe('BEGIN; LOCK terminals');
my $reads_table = q{SELECT pg_stat_force_next_flush() \g /dev/null
BEGIN; %s; SELECT pg_stat_get_xact_numscans('pay_card_at_idx'::regclass) > 0; ROLLBACK};
$other->query_safe(pay(1, 70));
is($payer->query_safe(sprintf($reads_table, pay(1, 1))), 'f', 'a short backlog of a card is replayed');
$other->query_safe('DO $$ BEGIN FOR i IN 1..300 LOOP ' . pay(1, 1) . '; COMMIT; END LOOP; END $$');
is($payer->query_safe(sprintf($reads_table, pay(1, 1))), 't', 'a long one is read from the table');
has_room(1, 600, '  and counts exactly');

$other->query_safe(pay(2, 70));
$other->query_safe("INSERT INTO pay (card, amount) SELECT $_ * 1000 + g, 1 FROM generate_series(1, 500) g") foreach 1 .. 10;
$other->query_safe('BEGIN; ' . pay(2, 300));
has_room(3, 1000, 'beside a backlog that exceeds memory, an open payment does not concern another card');
has_room(2, 600, '  and its own card counts both, without waiting');
$other->query_safe('COMMIT');
$dba->query_safe('COMMIT; SELECT risk_alert.drain()');
has_room(2, 600, '  also once the worker has caught up');

# One transaction has more rows than memory holds
foreach my $end ('ROLLBACK', 'COMMIT')
{
	$other->query_safe('BEGIN; INSERT INTO pay (card, amount) SELECT g, 600 FROM generate_series(20001, 24000) g');
	has_room(3, 1000, 'a bulk load does not concern other cards');
	like(answer($payer, 'BEGIN; SET LOCAL lock_timeout = 10; ' . pay(24000, 600) . ";\nROLLBACK"),
		qr/RA001.*open transaction/s, '  one of its cards is refused if it may not wait');
	begin($payer, 'BEGIN; ' . pay(24000, 600) . ";\nROLLBACK");
	await_wait('transactionid');
	$other->query_safe($end);
	like(outcome($payer), $end eq 'COMMIT' ? qr/over the limit/ : qr/^$/, "  and otherwise waits for its $end");
}

# The rules become stale between the screen and the capture trigger, and cannot be loaded again
$dba->query_safe('SELECT risk_alert.drain(), pg_advisory_lock(1)');
$other->query_safe(pay(5, 1));
begin($other, 'BEGIN; ' . pay(4, 300) . q{ RETURNING pg_advisory_xact_lock(1), false});
await_wait('advisory');
$dba->query_safe('ANALYZE pay; BEGIN; ALTER TABLE shops ADD note text; SELECT pg_advisory_unlock(1)');
is(outcome($other), '|f', 'a running payment does not wait for the migration of a table that it has not read');
$dba->query_safe('COMMIT');
has_room(3, 1000, '  and does not concern other cards');
has_room(4, 700, '  while its own card counts it');
$other->query_safe('COMMIT');

# The worker never sees a version of the rules under which a payment was recorded
foreach my $case (
	[ 11, q{create_feature('pay', 'most', 'card', 'max(shop)', '1 day'), risk_alert.create_rule('pay', 'brief', 'most < 0')},
		q{drop_rule('pay', 'brief'), risk_alert.drop_feature('pay', 'most')} ],
	[ 12, q{alter_limit('pay', 'daily', status => 'shadow')}, q{alter_limit('pay', 'daily', status => 'active')} ])
{
	my ($card, $change, $revert) = @$case;

	answer($payer, pay($card, 10) . '; SELECT risk_alert.drain()') foreach 1 .. 3;
	my $worker = stop_worker($node);
	$node->safe_psql('postgres', "SELECT risk_alert.$change; " . pay($card, 900) . "; SELECT risk_alert.$revert");
	has_room($card, 70, "a payment counts after $revert");
	kill('CONT', $worker);
}

# A fail-open screen times out on a table that only another rule reads
$dba->query_safe(q{SELECT risk_alert.alter_screen('pay', timeout => '1 s', on_failure => 'open'),
	risk_alert.create_rule('pay', 'shop', 'ref.risky', 5); ANALYZE shops});
$dba->query_safe('BEGIN; LOCK shops');
answer($other, 'BEGIN; ' . pay(7, 300));
answer($payer, 'SET client_min_messages = error');
has_room(7, 700, 'a limit stays exact while another rule times out');
answer($other, 'ROLLBACK');
$dba->query_safe(q{COMMIT; SELECT risk_alert.alter_screen('pay', timeout => '0'), risk_alert.drop_rule('pay', 'shop')});

# The worker takes the second transaction in several batches.  The pause is what makes a transaction long.
foreach my $rows (1, 1500)
{
	my $card = 30000 + $rows;
	my $id = $other->query_safe('BEGIN; ' . pay($card, 1) . ' RETURNING id');

	$dba->query_safe("SELECT risk_alert.list_add('stolen', '$card'), pg_sleep(0.06)");
	$other->query_safe("INSERT INTO pay (card, amount) SELECT 40000 + g, 1 FROM generate_series(1, $rows) g \\; COMMIT");
	drain($node);
	is($dba->query_safe("SELECT rules FROM risk_alert.alert_events WHERE event_key = '$id'"), '{stolen}',
		"a card that is listed during a transaction with $rows more rows raises an alert");
}

# After a restart, the worker cannot read a prepared payment at once
$other->query_safe('BEGIN; ' . pay(6, 300) . q{; PREPARE TRANSACTION 'payment'});
$dba->query_safe(q{BEGIN; LOCK terminals; PREPARE TRANSACTION 'migration'});
$_->quit foreach $payer, $other, $dba;
$node->restart;
wait_for_worker($node);
$payer = session($node);
begin($payer, pay(6, 701));
await_wait('Extension');
$node->safe_psql('postgres', q{ROLLBACK PREPARED 'migration'});
like(outcome($payer), qr/over the limit/, 'payments wait until it can');
has_room(6, 700, '  and then count the prepared one');
has_room(3, 1000, '  which does not concern other cards');

# The prepared row lacks a column that the rules read by now
$node->safe_psql('postgres', q{SELECT risk_alert.create_rule('pay', 'noted', 'memo IS NOT NULL')});
$payer->quit;
$node->restart;
$payer = session($node);
has_room(3, 1000, 'a prepared row that cannot be read in full does not concern other cards either');
begin($payer, pay(6, 701));
await_wait('transactionid');
$node->safe_psql('postgres', q{COMMIT PREPARED 'payment'});
like(outcome($payer), qr/over the limit/, '  and its own card waits for it');
$payer->quit;

# A new session cannot tell in time that the row exceeds the limit, so it is refused instead of marked
$node->safe_psql('postgres', q{ALTER TABLE pay ADD decision text; SELECT risk_alert.create_rule('pay', 'shop', 'ref.risky', 5);
	SELECT risk_alert.alter_screen('pay', decision_column => 'decision', on_deny => 'mark', timeout => '1 s')});
($other, $dba) = map { session($node) } 1 .. 2;
$dba->query_safe('BEGIN; LOCK shops');
answer($other, 'BEGIN; ' . pay(8, 600));
like(($node->psql('postgres', pay(8, 600)))[2], qr/is refused/, 'a limit refuses a row that it is too late to mark');
$_->quit foreach $other, $dba;
ok(wait_until($node, 'SELECT count(alert_id) FROM risk_alert.refused_events', 1), '  and raises its alert');

$node->stop;
done_testing();
