# With concurrency pending, a limit holds whatever other open transactions have done, and whether they
# commit or not.  Screening adds no deadlock, and its cost stays linear beside them.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('open', conf => 'risk_alert.feature_memory = 4MB');
my $other = session($node);
my $payer = session($node);
my $card = 0;

$node->safe_psql('postgres', q{
CREATE TABLE card (id int PRIMARY KEY);
INSERT INTO card SELECT generate_series(0, 1000)});

# A table with a limit of 1,000 a day.  "before" and "after" run before and after watch().
sub payments
{
	my ($table, %option) = @_;
	my $screened = $option{screened} // $table;

	$node->safe_psql('postgres', qq{
CREATE TABLE $table (id serial, card int REFERENCES card ON UPDATE CASCADE, amount numeric, fraud bool,
	at timestamptz DEFAULT '2026-03-01 12:00Z', PRIMARY KEY (id, at)) @{[ $option{partition} // '' ]};
CREATE INDEX ON $table (card, at);
@{[ $option{before} // '' ]};
SELECT risk_alert.watch('$table', 'at');
SELECT risk_alert.create_feature('$table', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_feature('$table', 'frauds', 'card', 'avg(fraud::int)', '1 day');
SELECT risk_alert.create_rule('$table', 'limit', 'spent > 1000', 100);
CREATE TRIGGER screen BEFORE @{[ $option{events} // 'INSERT OR UPDATE' ]} ON $screened FOR EACH ROW
	EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'concurrency=pending', 'on_failure=closed')});
	return;
}

sub pay { my ($table, $amount) = @_; return "INSERT INTO $table (card, amount) VALUES ($card, $amount)" }

# Is a payment of this amount stored?  It is rolled back.
sub passes
{
	my ($table, $amount) = @_;
	my $answer = answer($payer, 'BEGIN; ' . pay($table, $amount) . ' RETURNING true');

	answer($payer, 'ROLLBACK');
	return $answer;
}

payments('plain');
payments('deferred', before => q{CREATE CONSTRAINT TRIGGER mine AFTER INSERT OR UPDATE OR DELETE ON deferred
	INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION risk_alert.capture()});
payments('parted', partition => 'PARTITION BY RANGE (at)', screened => 'part',
	before => 'CREATE TABLE part PARTITION OF parted DEFAULT');

# What is committed, what an open transaction does, and the largest payment that is safe then
my $digits = '0.5 / 1.08 / 1.0825';
my @cases = (
	[ 'a payment', '(100)', 'INSERT INTO :t (card, amount) VALUES (:card, 600)', 300 ],
	[ 'a later payment', '(100)', q{INSERT INTO :t (card, amount, at) VALUES (:card, 600, '2026-03-02 11:00Z')}, 300 ],
	[ 'a payment of the next day', '(100)', q{INSERT INTO :t (card, amount, at) VALUES (:card, 600, '2026-03-02 12:00Z')}, 900 ],
	[ 'a payment of many digits', '(100)', "INSERT INTO :t (card, amount) VALUES (:card, 599 + $digits)", 300 ],
	[ 'a payment beside one of many digits', "(99 + $digits)", 'INSERT INTO :t (card, amount) VALUES (:card, 600)', 300 ],
	[ 'a refund', '(900)', 'INSERT INTO :t (card, amount) VALUES (:card, -900)', 100 ],
	[ 'a refund of many digits', '(900)', "INSERT INTO :t (card, amount) VALUES (:card, -900 - $digits)", 100 ],
	[ 'a lowered amount', '(900)', 'UPDATE :t SET amount = 0 WHERE card = :card', 100 ],
	[ 'a lowered amount of many digits', "(899 + $digits)", 'UPDATE :t SET amount = 0 WHERE card = :card', 100 ],
	[ 'an amount set to NULL', '(900)', 'UPDATE :t SET amount = NULL WHERE card = :card', 100 ],
	[ 'a raised amount', '(100)', 'UPDATE :t SET amount = 700 WHERE card = :card', 300 ],
	[ 'a raised amount of many digits', '(100)', "UPDATE :t SET amount = 699 + $digits WHERE card = :card", 300 ],
	[ 'an amount lowered after a savepoint', '(100)',
		'UPDATE :t SET amount = 700 WHERE card = :card; SAVEPOINT s; UPDATE :t SET amount = 1 WHERE card = :card', 300 ],
	[ 'a deleted payment', '(900)', 'DELETE FROM :t WHERE card = :card', 100 ]);
foreach my $table ('plain', 'deferred', 'parted')
{
	foreach my $case (@cases)
	{
		my ($what, $stored, $open, $room) = @$case;

		$card++;
		$payer->query_safe(pay($table, $stored) . '; SELECT risk_alert.drain()');
		$other->query_safe('BEGIN; ' . ($open =~ s/:t\b/$table/gr =~ s/:card/$card/gr));
		is(passes($table, $room) . '|' . passes($table, $room + 1), 't|', "$table: beside $what, $room fits and no more");
		$other->query_safe('ROLLBACK');
	}
}

$card++;
$payer->query_safe(pay('plain', 100));
$other->query_safe("BEGIN; INSERT INTO plain SELECT * FROM plain WHERE card = $card ON CONFLICT DO NOTHING");
is(passes('plain', 900), 't', 'a row that ON CONFLICT has left out does not count');
$other->query_safe('ROLLBACK');

payments('restarted');
$card++;
$payer->query_safe(q{
SELECT risk_alert.create_feature('restarted', 'since_fraud', 'card', 'sum(amount)', '1 day', since => 'fraud');
SELECT risk_alert.alter_rule('restarted', 'limit', 'since_fraud > 1000');} . pay('restarted', 900));
$other->query_safe("BEGIN; INSERT INTO restarted (card, amount, fraud) VALUES ($card, 0, true)");
is(passes('restarted', 900), '', 'an uncommitted row does not restart a window');
$other->query_safe('COMMIT');
is(passes('restarted', 900), 't', '  but a committed one does');

# The labels of many old rows are set, which is more than shared memory can record
payments('labelled', events => 'INSERT', before => q{
INSERT INTO labelled (card, amount, at) SELECT n % 1000, 1, '2025-01-01Z' FROM generate_series(1, 20000) n});
{
	my $backfill = session($node);

	$card++;
	$backfill->query_safe('BEGIN; UPDATE labelled SET fraud = false');
	$other->query_safe('BEGIN; ' . pay('labelled', 600));
	is(passes('labelled', 400) . '|' . passes('labelled', 401), 't|', 'beside a large UPDATE, payments see each other');
	$other->query_safe('ROLLBACK');

	$backfill->query_safe('ROLLBACK; BEGIN; ALTER TABLE labelled DISABLE TRIGGER screen; COMMIT');
	$backfill->query_safe('BEGIN; INSERT INTO labelled (card, amount) SELECT 0, 0 FROM generate_series(1, 20000)');
	is(passes('plain', 1), 't', 'more open inserts than memory holds do not concern another stream');
	$backfill->query_safe('ROLLBACK');
	$backfill->quit;
	$payer->query_safe('SELECT risk_alert.drain()');
}

# One transaction locks the card, another one's payment waits for it in the foreign key check
my $waits = q{SELECT count(*) FROM pg_locks WHERE NOT granted};
foreach my $case ([ 300, 900, 'fits' ], [ 600, 600, 'does not fit' ])
{
	my ($amount, $total, $what) = @$case;

	$card++;
	$payer->query_safe("BEGIN; SELECT FROM card WHERE id = $card FOR UPDATE");
	begin($other, pay('plain', 600));
	wait_until($node, $waits, 1);
	is(answer($payer, pay('plain', $amount) . '; COMMIT') . outcome($other), '',
		"no deadlock with a payment that waits for the card; the second one $what");
	is($node->safe_psql('postgres', "SELECT sum(amount) FROM plain WHERE card = $card"), $total, '  and the limit holds');
}

# Rows of the table that the transaction has read
my $read = q{SELECT pg_stat_get_xact_tuples_returned('plain_card_at_idx'::regclass)};
$card++;
$other->query_safe('BEGIN; ' . pay('plain', 600));
$payer->query_safe('BEGIN');
my $before = $payer->query_safe($read);
$payer->query_safe("INSERT INTO plain (card, amount) SELECT $card, 0.25 FROM generate_series(1, 1500)");
cmp_ok($payer->query_safe($read) - $before, '<', 15_000, 'many rows beside an open payment of the card read the table a few times only');
is(answer($payer, pay('plain', 26) . ' RETURNING true'), '', '  they count that payment');
$other->query_safe('ROLLBACK');
is(answer($payer, pay('plain', 26) . ' RETURNING true'), 't', '  until it is rolled back');
$payer->query_safe('ROLLBACK');

$_->quit foreach $other, $payer;
$node->stop;
done_testing();
