# New rates, purges and screened updates make no payment read its merchant's history.
#
# Each payment carries the sum that SQL computes just before, and a rule refuses it if the feature
# differs.  pay() returns the number of rows that the screen has read.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('outdated', conf => "risk_alert.debug_fold_events = 512\nrisk_alert.feature_memory = 8MB\nmax_prepared_transactions = 1");
my $other = session($node);
my $payer = session($node);

# One merchant with a payment every 5 minutes; a window has 2,880 of them
$node->safe_psql('postgres', q{
CREATE FUNCTION at(id numeric) RETURNS timestamptz LANGUAGE sql IMMUTABLE RETURN timestamptz '2020-01-01Z' + id * interval '5 minutes';
CREATE TABLE pay (id int PRIMARY KEY, merchant int, card int, amount int, at timestamptz, expected bigint);
CREATE TABLE fx (since timestamptz PRIMARY KEY, rate int);
CREATE TABLE card (id int PRIMARY KEY, gold bool);
INSERT INTO pay SELECT i, 1, i % 900, i % 50, at(i) FROM generate_series(-12000, 3000) i;
INSERT INTO fx VALUES (at(-20000), 2);
CREATE SEQUENCE ids START 3001;
CREATE INDEX ON pay (merchant, at);
CREATE INDEX ON pay (card, at);
CREATE INDEX ON pay (at);
ANALYZE pay;
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_reference('pay', 'fx', 'fx', 'true', valid_from => 'since');
SELECT risk_alert.create_reference('pay', 'holder', 'card', 'holder.id = event.card');
SELECT risk_alert.create_feature('pay', 'total', 'merchant', 'sum(amount * fx.rate)', '10 days');
SELECT risk_alert.create_feature('pay', 'gold', 'card', 'count(*)', '1 hour', filter => 'holder.gold');
SELECT risk_alert.create_rule('pay', 'wrong', 'total <> expected OR gold < 0', 100, reason => '{total}, not {expected}');
SELECT risk_alert.add_screen('pay', updates => false);
CREATE TRIGGER screen_update BEFORE UPDATE ON pay FOR EACH ROW WHEN (NEW.amount > OLD.amount AND NEW.expected IS NOT NULL)
	EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');

CREATE FUNCTION rows_read() RETURNS bigint LANGUAGE sql AS $$
	SELECT idx_tup_fetch + seq_tup_read FROM pg_stat_xact_user_tables WHERE relname = 'pay' $$;

-- The feature of the row with this id, if it had this amount and time
CREATE FUNCTION total(own int, amount int, moment timestamptz) RETURNS bigint LANGUAGE sql AS $$
	SELECT sum(p.amount * (SELECT rate FROM fx WHERE since <= p.at ORDER BY since DESC LIMIT 1))
	  FROM (SELECT amount, at FROM pay WHERE merchant = 1 AND id <> own AND at > moment - interval '10 days' AND at <= moment
			UNION ALL SELECT amount, moment) p $$;

CREATE FUNCTION store(statement text, id int, amount int, moment timestamptz) RETURNS bigint
	LANGUAGE plpgsql SET enable_seqscan = off AS $$
DECLARE
	expected bigint := total(id, amount, moment);
	before bigint := rows_read();
BEGIN
	EXECUTE statement USING id, amount, moment, expected;
	RETURN rows_read() - before;
END $$;
CREATE FUNCTION pay() RETURNS bigint LANGUAGE sql AS $$
	SELECT store('INSERT INTO pay VALUES ($1, 1, $1, $2, $3, $4)', id::int, 10, at(id)) FROM nextval('ids') id $$});

# A payment may have to read the buckets at the ends of its window
my $few = 60;

# Is the row scored correctly, and with at most so many rows from the table?
sub reads
{
	my ($most, $claim, $call) = @_;
	my $answer = answer($payer, 'SELECT ' . ($call // 'pay()'));

	ok($answer =~ /^\d+$/ && $answer <= $most, $claim) or diag($answer);
	return;
}

# Lets the worker cache the windows, and then runs a test while it is stopped
sub while_stopped
{
	my ($test) = @_;

	$payer->query_safe('SELECT pay()'), drain($node) for 1 .. 3;
	my $worker = stop_worker($node);
	$test->();
	kill('CONT', $worker);
	drain($node);
	reads($few, 'and after the worker has caught up');
	return;
}

my $latest = '(SELECT max(id) FROM pay)';

while_stopped(sub {
	$other->query_safe("BEGIN; INSERT INTO fx VALUES (at(2000), 9); INSERT INTO card VALUES (1, true)");
	reads($few, 'uncommitted changes of references cost nothing');
	$other->query_safe('ROLLBACK; INSERT INTO card VALUES (1, true)');
	reads($few, 'nor does a change of a reference that only another entity uses');
	$other->query_safe('INSERT INTO fx VALUES (at(9000), 7)');
	reads($few, 'nor a rate of tomorrow');
	$other->query_safe("INSERT INTO fx VALUES (at($latest - 4), 3)");
	reads($few, 'a new rate costs the rows since it came into force');
});

while_stopped(sub {
	$other->query_safe("BEGIN; INSERT INTO fx VALUES (at(2000), 4); PREPARE TRANSACTION 'rate'");
	reads(1100, 'a prepared rate does not count');
	$other->query_safe("COMMIT PREPARED 'rate'");
	reads(1100, 'until it is committed, also for rows in buckets');
});

while_stopped(sub {
	$payer->query_safe('BEGIN');
	reads($few, 'a transaction pays');
	$payer->query_safe("SAVEPOINT s; INSERT INTO fx VALUES (at($latest - 1), 5)");
	reads($few, 'and sees its own rate');
	$payer->query_safe('ROLLBACK TO s');
	reads($few, 'unless that is rolled back');
	$payer->query_safe('COMMIT');
});

while_stopped(sub {
	$payer->query_safe('BEGIN; SELECT pay() FROM generate_series(1, 2)');
	$payer->query_safe('INSERT INTO pay VALUES (-20000, 1, 1, 1, at(-50))');
	$other->query_safe("INSERT INTO fx VALUES (at($latest - 20), 6)");
	reads($few, 'a window that a transaction has kept for a late row follows a new rate');
	$payer->query_safe('ROLLBACK');
});

$payer->query_safe('BEGIN; SELECT pay()');
$other->query_safe("INSERT INTO fx VALUES (at($latest - 0.5), 8)");
drain($node);
reads($few, 'an open transaction counts its own rows with a rate that the worker has applied since');
$payer->query_safe('COMMIT');

while_stopped(sub {
	$other->query_safe("INSERT INTO fx VALUES (at($latest - 30 + $_ + 0.1), $_)") for 1 .. 20;
	$other->query_safe('UPDATE card SET gold = NOT gold') for 1 .. 300;
	reads($few, 'the ranges of many transactions are merged');
});

while_stopped(sub {
	$other->query_safe('BEGIN; DELETE FROM pay WHERE id < -100');
	reads($few, 'an open purge costs nothing');
	$payer->query_safe("UPDATE pay SET amount = 1 WHERE id = $latest");
	reads($few, 'and leaves room to record the updates of others');
	$other->query_safe('COMMIT');
	reads($few, 'nor does a committed purge of rows that are older than the window');
});

while_stopped(sub {
	$other->query_safe("UPDATE pay SET amount = amount - 1 WHERE id > 2900") for 1 .. 60;
	reads(200, 'changes that find no room cost the rows from their time on');
});

while_stopped(sub {
	my $update = q{'UPDATE pay SET amount = $2, at = $3, expected = $4 WHERE id = $1'};
	my $upsert = q{'INSERT INTO pay VALUES ($1, 1, $1, $2, $3, $4) ON CONFLICT (id)
		DO UPDATE SET amount = $2, at = $3, expected = $4'};
	my $amount = 100;

	foreach my $statement ($update, $upsert)
	{
		my $kind = $statement eq $update ? 'an UPDATE' : 'an upsert';

		reads($few, 'a payment is stored');
		reads($few, "$kind of it is screened from the cache", "store($statement, $latest, ${\ $amount++}, at($latest))");
		reads($few, 'also once more', "store($statement, $latest, ${\ $amount++}, at($latest))");
		reads($few, 'and if it moves an earlier row', "store($statement, $latest - 9, ${\ $amount++}, at($latest + 0.5))");
		$payer->query_safe('BEGIN');
		reads($few, 'and twice in a transaction', "store($statement, $latest, ${\ $amount++}, at($latest + 0.6))") for 1 .. 2;
		$payer->query_safe('COMMIT');
		reads(100, 'or one from a bucket', "store($statement, 900 + $amount, ${\ $amount++}, at($latest + 0.7))");
	}
});

$node->safe_psql('postgres', "SELECT risk_alert.drop_screen('pay')");
$other->query_safe("BEGIN; INSERT INTO fx VALUES (at($latest - 3.3), 11)");
$node->safe_psql('postgres', "SELECT risk_alert.add_screen('pay', updates => false)");
while_stopped(sub {
	$other->query_safe('COMMIT');
	reads($few, 'a screen follows a rate that was inserted before the screen was added');
});

$other->query_safe("BEGIN; INSERT INTO fx VALUES (at($latest - 0.3), 12); PREPARE TRANSACTION 'rate'");
$_->quit for $other, $payer;
$node->restart;
$payer = session($node);
$payer->query_safe('SELECT pay()');
drain($node);
$payer->query_safe('BEGIN; SELECT pay()');
$node->safe_psql('postgres', "COMMIT PREPARED 'rate'");

# Payments at another merchant let screens trust the cache again
$node->safe_psql('postgres', "INSERT INTO pay VALUES (-30000 - $_, 2, 0, 1, at(0))"), drain($node) for 1 .. 3;
reads($few, 'an open transaction follows a rate that was prepared before a restart');

$payer->quit;
$node->stop;
done_testing();
