# A stream whose table is locked catches up later and delays no other stream.  A transaction with
# very many events is processed in portions while others proceed.  Even then, only a row's final
# state in a transaction counts.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('lanes', conf => "risk_alert.batch_size = 50\nrisk_alert.queue_rotate_size = 64kB");
create_payments($node);
$node->safe_psql('postgres', q{
CREATE TABLE logins (id int PRIMARY KEY, at timestamptz DEFAULT '2026-01-01Z');
SELECT risk_alert.watch('logins', 'at', suppress => '0');
SELECT risk_alert.create_rule('logins', 'each', 'true', 60);});

my $lane = q{SELECT string_agg(coalesce(s.name, 'transaction'), ' ' ORDER BY s.name) FROM risk_alert.queue_lane
LEFT JOIN risk_alert.stream s USING (stream_id)};

my $streams = q{SELECT stream, queued, lag > '0', state FROM risk_alert.stat_streams ORDER BY stream};
my $finding = q{SELECT level, object, description, remediation FROM risk_alert.check_setup() WHERE name = 'table_lock'};

# alerts(stream): how many events have one
sub alerts
{
	my ($stream) = @_;
	return $node->safe_psql('postgres', "SELECT count(*) FROM risk_alert.alert_event e JOIN risk_alert.stream s USING (stream_id) WHERE s.name = '$stream'");
}

# A table is locked before the worker has come to its events
{
	my $worker = stop_worker($node);
	my $holder = session($node);

	$node->safe_psql('postgres', q{
INSERT INTO payments SELECT i, 1, 2000, '2026-01-01Z' FROM generate_series(1, 120) i;
INSERT INTO logins VALUES (1);});
	is(answer($holder, 'BEGIN; LOCK TABLE payments'), '', 'a migration locks a watched table');
	kill('CONT', $worker);
	ok(wait_until($node, $lane, 'payments'), 'its stream is set aside');
	$node->safe_psql('postgres', 'INSERT INTO logins SELECT generate_series(2, 300)');
	ok(wait_until($node, q{SELECT count(*) FROM risk_alert.alert_event}, 300), 'and the events of others are processed');
	is(alerts('payments'), 0, 'but none of its own');
	is($node->safe_psql('postgres', q{SELECT risk_alert.drain('10 ms')}), 'f', 'drain() waits for all');

	# and so it is told
	my $pid = answer($holder, 'SELECT pg_backend_pid()');
	ok(wait_until($node, $streams, "logins|0|f|running\npayments|120|t|table locked"), 'stat_streams: what waits for the lock, and that it does');
	is($node->safe_psql('postgres', $finding), "warning|payments|events wait for a lock on the table|SELECT pg_terminate_backend($pid) -- or end its transaction",
		'check_setup() does not wait for it, and tells who is in the way');

	# what it has to do later outlives a crash, and the turns of the queue
	$node->stop('immediate');
	$node->start;
	drain($node);
	is(alerts('payments'), 120, 'after a crash, which ended the lock, each event has its alert');
	is($node->safe_psql('postgres', q{SELECT max((features->>'card_n')::int) FROM risk_alert.alerts}), 120, 'and its features');
	is($node->safe_psql('postgres', $lane), '', 'and nothing is set aside any more');
	eval { $holder->quit };
}

# A command that needs the table for itself waits for one who reads: nobody else gets a lock meanwhile
{
	my $worker = stop_worker($node);
	my ($reader, $altering) = (session($node), session($node));

	$node->safe_psql('postgres', 'INSERT INTO logins VALUES (301)');
	my $pid = answer($reader, 'BEGIN; SELECT pg_backend_pid() FROM logins LIMIT 1');
	begin($altering, 'ALTER TABLE logins ADD COLUMN ip inet');
	ok(wait_until($node, q{SELECT count(*) FROM pg_locks WHERE NOT granted AND mode = 'AccessExclusiveLock'}, 1), 'ALTER TABLE waits');
	kill('CONT', $worker);
	ok(wait_until($node, $streams, "logins|1|t|table locked\npayments|0|f|running"), 'and so do events');
	my ($remediation) = (split /\|/, $node->safe_psql('postgres', $finding))[3];
	is($remediation, "SELECT pg_terminate_backend($pid) -- or end its transaction", 'for the reader, as check_setup() tells');
	$node->safe_psql('postgres', $remediation);
	is(outcome($altering), '', 'without him ALTER TABLE is done');
	drain($node);
	is($node->safe_psql('postgres', $streams), "logins|0|f|running\npayments|0|f|running", 'and so are the events');
	is($node->safe_psql('postgres', $finding), '', 'and check_setup() has no finding');
	$altering->quit;
	eval { $reader->quit };
}

# The timers of a stream with a lane of its own are left alone, but drain() waits for them
{
	$node->safe_psql('postgres', q{
CREATE TABLE orders (id int PRIMARY KEY, at timestamptz);
SELECT risk_alert.watch('orders', 'at');
SELECT risk_alert.create_rule('orders', 'last', 'id = 3000', wait => '1 minute');});
	drain($node);
	my $worker = stop_worker($node);
	my ($holder, $draining) = (session($node), session($node));

	$node->safe_psql('postgres', q{
INSERT INTO orders SELECT i, timestamptz '2026-01-01Z' + i * interval '1 s' FROM generate_series(1, 3000) i});
	answer($holder, 'BEGIN; LOCK TABLE orders');
	my $pid = answer($draining, 'SELECT pg_backend_pid()');
	begin($draining, q{SELECT risk_alert.drain('1 hour'); SELECT count(*) FROM risk_alert.alerts WHERE stream = 'orders'});
	wait_until($node, "SELECT wait_event_type FROM pg_stat_activity WHERE pid = $pid", 'Extension');
	kill('CONT', $worker);
	wait_until($node, 'SELECT EXISTS (SELECT FROM risk_alert.queue_lane)');
	answer($holder, 'COMMIT');
	is(outcome($draining), "t\n1", 'drain() returns after the waits of a stream that was set aside');
	$_->quit foreach $holder, $draining;
	$node->safe_psql('postgres', q{SELECT risk_alert.unwatch('orders'); DROP TABLE orders});
}

# Who locks two tables is never the victim of a deadlock with the worker
{
	my $holder = session($node);
	my $lost = 0;

	$node->safe_psql('postgres', q{ALTER SYSTEM SET deadlock_timeout = '50 ms'; SELECT pg_reload_conf()});
	foreach my $i (1 .. 20)
	{
		$node->safe_psql('postgres', qq{
INSERT INTO payments SELECT 1000 * $i + g, g, 1, '2026-01-01Z' FROM generate_series(1, 60) g;
INSERT INTO logins SELECT 1000 * $i + g FROM generate_series(1, 60) g;});
		my ($first, $second) = $i % 2 ? ('payments', 'logins') : ('logins', 'payments');
		$lost++ if answer($holder, "BEGIN; LOCK TABLE $first; LOCK TABLE $second; COMMIT") =~ /ERROR/;
	}
	is($lost, 0, 'nobody loses a deadlock against the worker');
	drain($node);
	is(alerts('logins'), 301 + 20 * 60, 'and no event is lost');
	$holder->quit;
}

# A window is read from all partitions, one of which is locked
{
	$node->safe_psql('postgres', q{
CREATE TABLE parts (id int, card int, at timestamptz, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE parts_old PARTITION OF parts FOR VALUES FROM ('2026-01-01') TO ('2026-02-01');
CREATE TABLE parts_new PARTITION OF parts FOR VALUES FROM ('2026-02-01') TO ('2026-03-01');
CREATE INDEX ON parts (card, at);
SELECT risk_alert.watch('parts', 'at');
SELECT risk_alert.create_feature('parts', 'n', 'card', 'count(*)', '30 days');
SELECT risk_alert.create_rule('parts', 'second', 'n = 2', 60);
INSERT INTO parts VALUES (1, 1, '2026-01-31 12:00Z');});
	drain($node);
	$node->restart;
	my $holder = session($node);
	my $pid = answer($holder, 'BEGIN; LOCK TABLE parts_old; SELECT pg_backend_pid()');
	$node->safe_psql('postgres', q{INSERT INTO parts VALUES (2, 1, '2026-02-01 12:00Z')});
	ok(wait_until($node, "SELECT queued, state FROM risk_alert.stat_streams WHERE stream = 'parts'", '1|table locked'), 'an event waits for a partition');
	is($node->safe_psql('postgres', $finding), "warning|parts|events wait for a lock on the table|SELECT pg_terminate_backend($pid) -- or end its transaction", 'as check_setup() tells');
	answer($holder, 'COMMIT');
	drain($node);
	is(alerts('parts'), 1, 'and is scored after that');

	# The worker locks parts_old before parts_new, and a session does so in the opposite order
	my $worker = stop_worker($node);
	$node->safe_psql('postgres', q{INSERT INTO parts VALUES (3, 2, '2026-02-01 12:00Z')});
	answer($holder, q{BEGIN; SET LOCAL deadlock_timeout = '1 ms'; LOCK TABLE parts_new});
	kill('CONT', $worker);
	ok(wait_until($node, "SELECT state FROM risk_alert.stat_streams WHERE stream = 'parts'", 'table locked'),
		'the worker has tried to read the partitions');
	unlike(answer($holder, 'LOCK TABLE parts_old; COMMIT'), qr/ERROR/, 'even the shortest deadlock_timeout finds no deadlock with it');
	drain($node);
	$holder->quit;
	$node->safe_psql('postgres', q{SELECT risk_alert.unwatch('parts'); DROP TABLE parts});
}

# More transactions wait than the worker takes from the queue at a time (100 batches)
{
	my $worker = stop_worker($node);

	$node->safe_psql('postgres', q{
DO $$ BEGIN
	FOR i IN 1 .. 375 LOOP
		INSERT INTO logins SELECT 200000 + 20 * i + g FROM generate_series(1, 20) g;
		COMMIT;
	END LOOP;
END $$});
	kill('CONT', $worker);
	drain($node);
	is($node->safe_psql('postgres', q{SELECT count(*) FROM risk_alert.alerts
		WHERE stream = 'logins' AND event_key::int > 200000}), 7500, 'a backlog is worked off to the last event');
}

# A rule that needs a locked table has not failed: its stream follows later
{
	my $holder = session($node);

	$node->safe_psql('postgres', q{
CREATE TABLE known (id int);
INSERT INTO known VALUES (50001);
CREATE FUNCTION is_known(int) RETURNS bool STABLE LANGUAGE plpgsql
	AS 'BEGIN RETURN EXISTS (SELECT FROM public.known WHERE id = $1); END';
SELECT risk_alert.create_rule('logins', 'known', 'is_known(id)', 10);});
	answer($holder, 'BEGIN; LOCK TABLE known');
	$node->safe_psql('postgres', q{INSERT INTO logins VALUES (50001), (50002)});
	$node->safe_psql('postgres', q{INSERT INTO payments VALUES (50001, 1, 2000, '2026-01-01Z')});
	ok(wait_until($node, q{SELECT count(*) FROM risk_alert.alerts
		WHERE stream = 'payments' AND event_key = '50001'}, 1), 'events of other streams are processed');
	is($node->safe_psql('postgres', $lane), 'logins', 'the stream is set aside');
	is(answer($holder, 'LOCK TABLE logins; COMMIT'), '', 'and the stream has no lock itself');
	drain($node);
	is($node->safe_psql('postgres', q{SELECT event_key, score FROM risk_alert.alerts
		WHERE stream = 'logins' AND event_key IN ('50001', '50002') ORDER BY event_key}),
		"50001|70\n50002|60", 'then the rule has its say');
	$holder->quit;
}

# More events than a batch has, in one transaction that changes its mind about its rows
{
	$node->safe_psql('postgres', q{
INSERT INTO payments SELECT 100000 + i, 7, 2000, '2026-02-01Z' FROM generate_series(1, 100) i;});
	drain($node);
	$node->safe_psql('postgres', q{
BEGIN;
INSERT INTO payments SELECT 210000 + i, i % 50, 1, '2026-03-01Z' FROM generate_series(1, 3000) i;
UPDATE payments SET amount = 2000 WHERE payment_id > 210000 AND payment_id % 2 = 0;
DELETE FROM payments WHERE payment_id > 210000 AND payment_id % 3 = 0;
UPDATE payments SET payment_id = payment_id + 100000 WHERE payment_id > 210000 AND payment_id % 5 = 0;
UPDATE payments SET amount = 1 WHERE payment_id > 310000 AND payment_id % 4 = 0;
DELETE FROM payments WHERE payment_id > 310000 AND payment_id % 7 = 0;
INSERT INTO payments SELECT 210000 + i, i % 50, 2000, '2026-03-01Z' FROM generate_series(3, 3000, 6) i;
DELETE FROM payments WHERE payment_id BETWEEN 100001 AND 100100;
INSERT INTO payments SELECT 100000 + i, 7, 3000, '2026-02-01Z' FROM generate_series(1, 100) i;
COMMIT;});
	drain($node);
	is_same_data($node->safe_psql('postgres', q{
SELECT count(*), count(*) FILTER (WHERE due = raised) FROM
	(SELECT payment_id, amount > 1000 AS due, 'large' = ANY (a.rules) IS TRUE AS raised
	   FROM payments p LEFT JOIN risk_alert.alerts a ON a.stream = 'payments' AND a.event_key = p.payment_id::text
	  WHERE payment_id > 210000) x}),
		$node->safe_psql('postgres', 'SELECT count(*), count(*) FROM payments WHERE payment_id > 210000'),
		'the rule "large" fires for the rows that are large in the end, and for no other');
	is($node->safe_psql('postgres', q{
SELECT count(*) FROM risk_alert.alerts a WHERE stream = 'payments' AND event_key::bigint > 100000
	AND NOT EXISTS (SELECT FROM payments WHERE payment_id = a.event_key::bigint)}), 0, 'none is raised for a row that never was');
	is($node->safe_psql('postgres', q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 'payments' AND event_key::bigint BETWEEN 100001 AND 100100}),
		100, 'a row that is deleted and inserted again is no new event');
}

# Meanwhile others go on
{
	my $worker = stop_worker($node);

	$node->safe_psql('postgres', q{INSERT INTO payments SELECT 1000000 + i, i % 1000, 2000, '2026-04-01Z' FROM generate_series(1, 20000) i});
	$node->safe_psql('postgres', q{INSERT INTO logins VALUES (100000)});
	kill('CONT', $worker);
	ok(wait_until($node, q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 'logins' AND event_key = '100000'}, 1), 'an event that comes after 20,000 of one transaction has its alert');
	$node->stop('immediate');
	$node->start;
	drain($node);
	is($node->safe_psql('postgres', q{
SELECT alert_id < (SELECT max(alert_id) FROM risk_alert.alerts WHERE stream = 'payments' AND event_key::bigint > 1000000)
FROM risk_alert.alerts WHERE stream = 'logins' AND event_key = '100000'}), 't', 'before all of these');
	is($node->safe_psql('postgres', q{SELECT count(*), count(DISTINCT event_key) FROM risk_alert.alerts WHERE stream = 'payments' AND event_key::bigint > 1000000}),
		'20000|20000', 'which have theirs, once each, though a crash came between');
}

# Many tables are locked, and the events of their streams come by turns
{
	$node->safe_psql('postgres', q{
DO $$
BEGIN
	FOR i IN 1 .. 200 LOOP
		EXECUTE format('CREATE TABLE many_%s (id int PRIMARY KEY, at timestamptz DEFAULT now())', i);
		PERFORM risk_alert.watch(format('many_%s', i), 'at');
	END LOOP;
END $$});
	drain($node);
	my $worker = stop_worker($node);
	my $holder = session($node);

	$node->safe_psql('postgres', q{
DO $$
BEGIN
	FOR n IN 1 .. 20 LOOP
		FOR i IN 1 .. 200 LOOP
			EXECUTE format('INSERT INTO many_%s VALUES (%s)', i, n);
		END LOOP;
		COMMIT;
	END LOOP;
END $$});
	is(answer($holder, q{BEGIN; DO $$ BEGIN EXECUTE (SELECT 'LOCK TABLE ' || string_agg('many_' || i, ', ') FROM generate_series(1, 200) i); END $$}), '', '200 tables are locked');
	kill('CONT', $worker);
	ok(wait_until($node, q{SELECT count(*), sum(queued) FROM risk_alert.stat_streams WHERE state = 'table locked'}, '200|4000'), 'stat_streams counts what waits of each');
	my (undef, $passes) = split /\n/, $node->safe_psql('postgres', q{BEGIN;
SELECT count(state) FROM risk_alert.stat_streams;
SELECT sum(pg_stat_get_xact_blocks_fetched(c)) / sum(pg_relation_size(c) / current_setting('block_size')::int)
FROM unnest('{risk_alert.queue_0,risk_alert.queue_1,risk_alert.queue_2}'::regclass[]) c});
	ok($passes > 0 && $passes < 5, "  and reads the queue a few times at most, not once per stream ($passes)");
	is(answer($holder, 'ROLLBACK'), '', 'the lock ends');
	drain($node);
	is($node->safe_psql('postgres', q{SELECT sum(scored), sum(queued) FROM risk_alert.stat_streams WHERE stream LIKE 'many%'}), '4000|0', 'and all events are scored');
	$holder->quit;
}

$node->stop;
done_testing();
