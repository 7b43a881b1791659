# After a crash, a large window is read from the table.  Its features equal what SQL computes, however old rows
# were changed before or meanwhile.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $rows = 40_000;
my $node = new_node('large_restart', init => { allows_streaming => 1 },
	conf => "risk_alert.debug_fold_events = 1024\nrisk_alert.window_check_interval = 0");
my $id = 1_000_000;
my $stopped;    # the worker's process id, while it is stopped

$node->safe_psql('postgres', qq{
CREATE TABLE pay (id int PRIMARY KEY, ts timestamptz NOT NULL, shop text, card int, amount numeric(12,2), fee float8);
INSERT INTO pay SELECT g, to_timestamp(g), 'large shop', g * 7 % 300 + (g % 97 = 0)::int * g, g * 7919 % 10000 / 100.0, g % 64 / 8.0
	FROM generate_series(1, $rows) g;
CREATE INDEX pay_shop ON pay (shop, ts);
SELECT risk_alert.watch('pay', event_time => 'ts', suppress => '0');
SELECT risk_alert.create_feature('pay', name, 'shop', aggregate, '30000 s') FROM (VALUES ('n', 'count(*)'),
	('total', 'sum(amount)'), ('most', 'max(amount)'), ('fees', 'sum(fee)'), ('cards', 'count(DISTINCT card)')) f (name, aggregate);
SELECT risk_alert.create_rule('pay', 'all', 'id > 1000000', 100)});

sub add_payment
{
	$id++;
	$node->safe_psql('postgres', "INSERT INTO pay VALUES ($id, to_timestamp($rows + $id - 1000000), 'large shop', 1, 1, 1)");
	return;
}

sub compare_last
{
	my ($name) = @_;

	drain($node);
	is_same_data( $node->safe_psql('postgres', "SELECT features FROM risk_alert.alert WHERE event_key = '$id'"),
		$node->safe_psql('postgres', qq{
SET enable_indexscan = off; SET enable_bitmapscan = off; SET enable_indexonlyscan = off;
SELECT to_jsonb(f) FROM (SELECT count(*) AS n, sum(o.amount) AS total, max(o.amount) AS most, sum(o.fee) AS fees,
		count(DISTINCT o.card) AS cards
	FROM pay p JOIN pay o USING (shop) WHERE p.id = $id AND o.ts <= p.ts AND o.ts > p.ts - interval '30000 s') f}),
		$name);
	return;
}

sub pay_and_compare
{
	my ($name) = @_;

	add_payment();
	compare_last($name);
	return;
}

sub crash
{
	my $pid = $stopped // wait_for_worker($node);

	undef $stopped;
	kill('KILL', $pid);
	wait_for_restart($node);
	wait_for_worker($node, 'postgres', $pid);
	return;
}

pay_and_compare('the window is read from the table');

crash();
pay_and_compare('and again after a crash');

$stopped = stop_worker($node);
add_payment();
crash();
compare_last('an event that waited during the crash');

$node->safe_psql('postgres', q{
UPDATE pay SET amount = amount + 500, card = -id, fee = 3 WHERE id IN (15000, 25000);
UPDATE pay SET ts = ts + interval '9000 s' WHERE id = 9000;
UPDATE pay SET shop = 'another one' WHERE id = 20000;
DELETE FROM pay WHERE id BETWEEN 30000 AND 30100;
INSERT INTO pay VALUES (0, to_timestamp(12345.5), 'large shop', -1, 777, 1)});
drain($node);
$node->safe_psql('postgres', "SELECT risk_alert.alter_rule('pay', 'all', points => 99)");
pay_and_compare('old rows change, and a rule does');
crash();
pay_and_compare('it has what had changed before the crash');

$stopped = stop_worker($node);
$node->safe_psql('postgres', q{
UPDATE pay SET amount = amount - 500, card = 5 WHERE id % 1000 = 0 AND id < 1000000;
DELETE FROM pay WHERE id % 1777 = 0 AND id < 1000000});
add_payment();
crash();
compare_last('and what was still in the queue');

$node->safe_psql('postgres', join '',
	map { "INSERT INTO pay VALUES (-$_, to_timestamp(16000 + $_ * 97 % 9000), 'large shop', 1, 50, 1);" } 10 .. 15);
drain($node);
crash();
pay_and_compare('late rows right before a crash');

# The server crashes in the middle of a backlog of changes, while an alert waits.  Batches without
# alerts need not write the worker's position.  Those of single events can't: it takes them one by
# one after some failures.
$node->safe_psql('postgres', q{
SELECT risk_alert.create_rule('pay', 'odd', 'card < -1000000', 100);
CREATE SEQUENCE failures MINVALUE -1000000 MAXVALUE 10 INCREMENT -1;
CREATE FUNCTION trouble() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	IF NEW.event_key LIKE '-%298' AND nextval('public.failures') >= 0 THEN
		RAISE 'not now';
	ELSIF NEW.event_key LIKE '-%299' AND NOT pg_try_advisory_xact_lock_shared(1) THEN
		PERFORM pg_sleep(3600);
	END IF;
	RETURN NEW;
END $$;
CREATE TRIGGER trouble BEFORE INSERT ON risk_alert.alert FOR EACH ROW EXECUTE FUNCTION trouble()});
foreach my $failures (0, 5)
{
	my $holder = session($node);

	$node->safe_psql('postgres', 'ALTER SYSTEM SET risk_alert.batch_size = ' . ($failures ? 'DEFAULT' : 20));
	$node->reload;
	pay_and_compare('the window is in memory');
	answer($holder, "SELECT pg_advisory_lock(1), setval('failures', $failures - 1, false)");
	$stopped = stop_worker($node);
	$node->safe_psql('postgres', join '', map { qq{BEGIN;
UPDATE pay SET amount = amount + 0.01 WHERE id = 12000 + $_ * 7919 % 25000;
INSERT INTO pay VALUES (-9000000 - 1000 * $failures - $_, to_timestamp($rows + $id - 1000000), 'large shop',
	CASE WHEN $_ >= 298 THEN -2000000 ELSE 1 END, 1, 1);
COMMIT;} } 1 .. 299);
	kill('CONT', $stopped);
	ok(wait_until($node, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'PgSleep'}, 1),
		"after $failures failures, the worker has come to the last change");
	$node->safe_psql('postgres', 'ALTER SYSTEM SET risk_alert.batch_size = 1');    # so the window is back before most
	$node->reload;
	crash();
	drain($node);
	pay_and_compare('each change counts once');
}
$node->safe_psql('postgres', q{DROP TRIGGER trouble ON risk_alert.alert; SELECT risk_alert.drop_rule('pay', 'odd')});
$node->safe_psql('postgres', 'ALTER SYSTEM RESET risk_alert.batch_size');
$node->reload;

# Neither a trigger nor the check of missed rows sees this
$node->safe_psql('postgres',
	'SET session_replication_role = replica; SET track_counts = off; UPDATE pay SET amount = 9999 WHERE id = 22222');
crash();
pay_and_compare('a change that no trigger has seen counts after a restart');

# The worker does not see the definition in between, under which this UPDATE is no event
$stopped = stop_worker($node);
$node->safe_psql('postgres', q{
SELECT risk_alert.alter_feature('pay', 'fees', aggregate => 'sum(amount)');
UPDATE pay SET fee = fee + 1 WHERE id = 23456;
SELECT risk_alert.alter_feature('pay', 'fees', aggregate => 'sum(fee)')});
add_payment();
crash();
compare_last('the window is right after changes of definitions that no worker has seen');

# Likewise if the worker goes on meanwhile
$node->safe_psql('postgres', q{
SELECT risk_alert.alter_feature('pay', 'fees', aggregate => 'sum(amount)');
UPDATE pay SET fee = fee + 1 WHERE id = 23457;
SELECT risk_alert.alter_feature('pay', 'fees', aggregate => 'sum(fee)')});
pay_and_compare('and so is the window in memory');

$node->backup('copy');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'copy', has_streaming => 1);
$standby->start;
$node->wait_for_catchup($standby);
$node->stop;
$standby->promote;
$node = $standby;
pay_and_compare('a promoted standby has the right values');

$node->stop;
done_testing();
