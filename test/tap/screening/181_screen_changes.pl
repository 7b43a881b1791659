# Updates, deletions and changes of a source make no payment read its merchant's history.
#
# Each payment carries the features that SQL computes just before, and a rule refuses it if one
# differs.  pay() returns the number of rows that the screen has read.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('changes', conf => "risk_alert.debug_fold_events = 1024\nrisk_alert.batch_size = 50\nrisk_alert.workers = 2\nrisk_alert.feature_memory = 32MB");
my $other = session($node);
my $payer = session($node);

# 10 days of one merchant, with a payment and a refund every 3 minutes
$node->safe_psql('postgres', q{
CREATE TABLE pay (id int PRIMARY KEY, merchant int, card int, amount numeric(12,2), fraud bool, at timestamptz,
	expected text, ceiling numeric);
CREATE TABLE refund (id serial, merchant int, amount numeric(12,2), at timestamptz, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE refund_all (at timestamptz NOT NULL, amount numeric(12,2), merchant int, id int NOT NULL);
ALTER TABLE refund ATTACH PARTITION refund_all DEFAULT;
CREATE FUNCTION at(id numeric) RETURNS timestamptz LANGUAGE sql IMMUTABLE RETURN timestamptz '2020-01-01Z' + id * interval '3 minutes';
INSERT INTO pay SELECT i, 1, i % 900, i % 50, false, at(i) FROM generate_series(1, 4800) i;
INSERT INTO refund (merchant, amount, at) SELECT 1, i % 7, at(i) FROM generate_series(1, 4800) i;
CREATE SEQUENCE ids START 4801;
CREATE INDEX ON pay (merchant, at);
CREATE INDEX ON refund (merchant, at);
ANALYZE pay, refund;
SELECT risk_alert.watch('pay', 'at'), risk_alert.watch('refund', 'at');
SELECT risk_alert.create_feature('pay', 'total', 'merchant', 'sum(amount)', '30 days');
SELECT risk_alert.create_feature('pay', 'cards', 'merchant', 'count(DISTINCT card)', '30 days');
SELECT risk_alert.create_feature('pay', 'frauds', 'merchant', 'count(*)', '20 days', filter => 'fraud', delay => '1 day');
SELECT risk_alert.create_feature('pay', 'refunded', 'merchant', 'sum(amount)', '30 days', source => 'refund');
SELECT risk_alert.create_rule('pay', 'wrong', $$total::text || ' ' || cards::text || ' ' || frauds::text || ' ' || coalesce(refunded, 0)::text <> expected$$,
	100, reason => '{total} {cards} {frauds} {refunded}, not {expected}');
SELECT risk_alert.create_rule('pay', 'limit', 'total > ceiling', 100);

-- not read by screens, so its windows are apart
SELECT risk_alert.create_feature('pay', 'refunds', 'merchant', 'count(*)', '30 days', source => 'refund');

CREATE FUNCTION rows_read() RETURNS bigint LANGUAGE sql AS $$
	SELECT sum(idx_tup_fetch + seq_tup_read) FROM pg_stat_xact_user_tables WHERE relname IN ('pay', 'refund_all') $$;

-- With "room", the payment is only held to a limit, which leaves so much for uncommitted rows
CREATE FUNCTION pay(room numeric DEFAULT NULL) RETURNS bigint LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
	next int := nextval('ids');
	expected text := (SELECT concat_ws(' ', sum(amount) + 10, count(DISTINCT card) FILTER (WHERE card <> 1) + 1,
		count(*) FILTER (WHERE fraud AND at <= at(next) - interval '1 day'),
		(SELECT coalesce(sum(amount), 0) FROM refund WHERE merchant = 1 AND at <= at(next))) FROM pay WHERE merchant = 1);
	before bigint := rows_read();
BEGIN
	INSERT INTO pay VALUES (next, 1, 1, 10, false, at(next), CASE WHEN room IS NULL THEN expected END,
		split_part(expected, ' ', 1)::numeric + room);
	RETURN rows_read() - before;
END $$});

# Is a payment scored correctly, and with at most so many rows from the tables?
sub reads
{
	my ($most, $claim, $room) = @_;
	my $answer = answer($payer, 'SELECT pay(' . ($room // '') . ')');

	ok($answer =~ /^\d+$/ && $answer <= $most, $claim) or diag($answer);
	return;
}

# Let the worker catch up and cache the windows
sub warm
{
	$payer->query_safe('SELECT pay()'), drain($node) for 1 .. 3;
	return;
}

sub add_screen
{
	$node->safe_psql('postgres', qq{CREATE OR REPLACE TRIGGER screen BEFORE INSERT ON pay FOR EACH ROW
		EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=$_[0]')});
	warm();
	return;
}

my $latest = '(SELECT max(id) FROM pay)';
my $old = 100;
foreach my $mode ('committed', 'serial', 'pending')
{
	add_screen($mode);
	my $worker = stop_worker($node);

	reads(0, "$mode: a payment reads nothing");
	foreach my $change (
		"UPDATE pay SET amount = amount + 1 WHERE id = $latest",
		"UPDATE pay SET card = 5000 + id WHERE id = $latest - 3",
		"UPDATE pay SET at = at - interval '10 minutes' WHERE id = $latest",
		"UPDATE pay SET merchant = 2 WHERE id = $latest - 1",
		"UPDATE pay SET merchant = 1 WHERE merchant = 2",
		"DELETE FROM pay WHERE id = $latest - 8",
		"UPDATE pay SET amount = 3 WHERE id = $latest; SAVEPOINT s; DELETE FROM pay WHERE id = $latest; ROLLBACK TO s",
		"UPDATE pay SET amount = amount + 1 WHERE id > $latest - 200",
		'UPDATE pay SET fraud = true WHERE id = ' . $old++)
	{
		$other->query_safe("BEGIN; $change; COMMIT");
		reads(0, "$mode: after $change");
	}
	$payer->query_safe('BEGIN');
	for (1 .. 12)
	{
		reads(0, "$mode: after its own transaction's updates");
		$payer->query_safe("UPDATE pay SET amount = 11 WHERE id = $latest");
	}
	$payer->query_safe("DELETE FROM pay WHERE id = $latest");
	reads(0, "$mode: and a deletion");
	$payer->query_safe("DELETE FROM pay WHERE id = $latest");
	reads(0, "$mode: also of a row that it has only inserted");
	$payer->query_safe('COMMIT');

	$other->query_safe('UPDATE pay SET amount = amount + 1, fraud = true WHERE id = 2000') for 1 .. 2;
	reads(40, "$mode: after two changes of an old row");
	$other->query_safe("BEGIN; UPDATE pay SET amount = amount + 5 WHERE id IN (3000, $latest)");
	my $open = $mode eq 'pending' ? 10 : 0;
	reads(100, "$mode: beside open updates", $open);
	like(($node->psql('postgres', "SELECT pay($open - 1)"))[2], qr/limit \(100\)/, "$mode: which count as $open");
	$other->query_safe('UPDATE pay SET amount = amount + id % 2 * 2 - 1 WHERE id BETWEEN 501 AND 1500');
	$open *= 51;
	reads(100, "$mode: beside 1,000 more", $open);
	like(($node->psql('postgres', "SELECT pay($open - 1)"))[2], qr/limit \(100\)/, "$mode: all count as $open");
	$other->query_safe('ROLLBACK');
	kill('CONT', $worker);
}

# The worker takes such a transaction in portions
add_screen('serial');
my $worker = stop_worker($node);
$other->query_safe('UPDATE pay SET fraud = NOT fraud FROM (SELECT id FROM pay WHERE id <= 4000 ORDER BY md5(id::text) LIMIT 3000) l WHERE l.id = pay.id');
reads(0, 'after 3,000 labels');
kill('CONT', $worker);
reads(50, 'while the worker applies them') for 1 .. 20;
drain($node);

# The labels make the worker merge small buckets, which unloads the one in which the window begins.
# The worker reloads that bucket with the next payment, but it may have scored all 20 before the merge.
reads(50, 'the next payment may read a bucket');
drain($node);
reads(0, 'and later ones read nothing');

$worker = stop_worker($node);
$other->query_safe(q{INSERT INTO refund (merchant, amount, at) VALUES (1, 5, at(4810)), (1, 6, at(10.5));
	UPDATE refund SET amount = 99 WHERE id = 2000; DELETE FROM refund WHERE id = 4795});
reads(50, 'after changes of the source');
$payer->query_safe('BEGIN; UPDATE refund SET merchant = 2 WHERE id = 3000');
reads(60, 'and those of its own transaction');
$payer->query_safe('COMMIT');
kill('CONT', $worker);
warm();
reads(0, 'until the worker has read them');

like(answer($payer, 'WITH u AS (UPDATE refund SET amount = 50 WHERE id = 1000 RETURNING 1) SELECT pay() FROM u'), qr/^\d+$/,
	'a change of the source by the running statement counts');

warm();
$other->query_safe(q{CREATE FUNCTION pay_too() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pay(); RETURN NULL; END';
	CREATE TRIGGER a_pay AFTER INSERT ON refund FOR EACH ROW EXECUTE FUNCTION pay_too()});
is(($node->psql('postgres', "COPY refund (merchant, amount, at) FROM STDIN CSV;\n1,7,2020-01-02Z\n\\.\n"))[2], '',
	'and so does a row of the running COPY');
$other->query_safe('DROP TRIGGER a_pay ON refund');

warm();
$other->query_safe('BEGIN; INSERT INTO refund (merchant, amount, at) SELECT 2, 1, at(i) FROM generate_series(1, 35000) i');
$payer->query_safe("UPDATE pay SET amount = 12 WHERE id = $latest");
reads(5000, 'a bulk write to the source leaves room to record an update');
$other->query_safe('ROLLBACK');

# Changes that AFTER triggers report in another order than they happened
$node->safe_psql('postgres', q{
CREATE FUNCTION meddle() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	IF TG_OP = 'DELETE' THEN
		INSERT INTO pay VALUES (OLD.id, OLD.merchant, OLD.card, OLD.amount, OLD.fraud, OLD.at);
	ELSE
		UPDATE pay SET amount = 78 WHERE id = NEW.id;
	END IF;
	RETURN NULL;
END $$;
CREATE TRIGGER a_put_back AFTER DELETE ON pay FOR EACH ROW EXECUTE FUNCTION meddle();
CREATE TRIGGER a_correct AFTER UPDATE ON pay FOR EACH ROW WHEN (NEW.amount = 77) EXECUTE FUNCTION meddle()});
foreach my $change ("UPDATE pay SET amount = 77 WHERE id = $latest", "DELETE FROM pay WHERE id = $latest",
	"UPDATE pay SET id = id WHERE id = $latest; DELETE FROM pay WHERE id = $latest")
{
	warm();
	$payer->query_safe("BEGIN; $change");
	reads(100_000, "a trigger has followed $change");
	$payer->query_safe('ROLLBACK');
}

# The worker processes a deletion before the insertion of its row, and then waits to write a timer
$node->safe_psql('postgres', q{DROP TRIGGER a_put_back ON pay;
SELECT risk_alert.create_rule('pay', 'later', 'total < 0', wait => '1 hour')});
warm();
$worker = stop_worker($node);
$other->query_safe('BEGIN; SELECT pg_current_xact_id()');
reads(10, 'a row is inserted') for 1 .. 2;
$other->query_safe("UPDATE pay SET amount = amount + 1 WHERE id BETWEEN $latest - 80 AND $latest - 2;
	DELETE FROM pay WHERE id = $latest; COMMIT; BEGIN; LOCK risk_alert.timer IN SHARE MODE");
kill('CONT', $worker);
wait_until($node, q{SELECT count(*) > 0 FROM pg_locks WHERE relation = 'risk_alert.timer'::regclass AND NOT granted});
reads(10, 'its deletion counts although it was processed first');
$other->query_safe('ROLLBACK');

# A large transaction is processed for one stream, and waits for another
$node->safe_psql('postgres', q{CREATE TABLE bulk (id int PRIMARY KEY, at timestamptz);
SELECT risk_alert.watch('bulk', 'at'); SELECT risk_alert.create_feature('bulk', 'n', 'id', 'count(*)', '1 day')});
warm();
$worker = stop_worker($node);
$other->query_safe("BEGIN; UPDATE pay SET amount = 21 WHERE id = $latest;
	INSERT INTO bulk SELECT i, at(i) FROM generate_series(1, 600) i; COMMIT; BEGIN; LOCK bulk");
kill('CONT', $worker);
my $processed = q{SELECT queued = 0 FROM risk_alert.stat_streams WHERE stream = 'pay'};
wait_until($node, $processed);
$payer->query_safe("UPDATE pay SET amount = 22 WHERE id = $latest");
wait_until($node, $processed);
reads(10, 'a later change of its row counts');
$other->query_safe('ROLLBACK');

# Changes of the source that no row trigger reports
foreach my $change (
	'ALTER TABLE refund ALTER amount TYPE numeric(12,2) USING amount * 2',
	'ALTER TABLE refund DISABLE TRIGGER USER; UPDATE refund SET amount = 1 WHERE id < 99; ALTER TABLE refund ENABLE TRIGGER USER',
	'ALTER TABLE refund DETACH PARTITION refund_all',
	'ALTER TABLE refund ATTACH PARTITION refund_all DEFAULT',
	'TRUNCATE refund_all')
{
	warm();
	reads(0, 'all windows are cached');

	# If the worker scored that payment while the trigger is disabled, it would stop caching for a second
	drain($node);
	$other->query_safe("SET client_min_messages = error; $change");
	reads(100_000, "after $change");
}

# The source is filled while it is not watched
$other->query_safe('INSERT INTO refund (merchant, amount, at) SELECT 1, 1, at(i) FROM generate_series(1, 4800) i');
warm();
reads(0, 'the source is cached again');
$node->safe_psql('postgres', q{BEGIN;
CREATE TEMP TABLE saved AS SELECT condition, reason FROM risk_alert.rule WHERE name = 'wrong';
SELECT risk_alert.alter_rule('pay', 'wrong', condition => 'false', reason => 'none');
SELECT risk_alert.drop_feature('pay', 'refunded'), risk_alert.drop_feature('pay', 'refunds'), risk_alert.unwatch('refund');
UPDATE refund SET amount = 2;
SELECT risk_alert.watch('refund', 'at');
SELECT risk_alert.create_feature('pay', 'refunded', 'merchant', 'sum(amount)', '30 days', source => 'refund');
SELECT risk_alert.alter_rule('pay', 'wrong', condition => condition, reason => reason) FROM saved;
COMMIT});
reads(100_000, 'its earlier windows are not used'), drain($node) for 1 .. 2;

$_->quit for $other, $payer;
$node->stop;
done_testing();
