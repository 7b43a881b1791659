# Many streams share a worker.  One stream's table is under VACUUM FULL, and another has a very
# large transaction; the alert latency of the others does not suffer.
#
# RISK_ALERT_STREAMS=500 and RISK_ALERT_LARGE=5000000 (rows of the transaction) run at a bank's
# scale, with 400 small transactions a second, and report the alert latency.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $streams = $ENV{RISK_ALERT_STREAMS} // 8;
my $large = $ENV{RISK_ALERT_LARGE};
my $rows = $large // 11_000;
my $node = new_node('many', conf => "track_commit_timestamp = on\nshared_buffers = 512MB\nmax_wal_size = 2GB\n" .
	($large ? '' : "risk_alert.batch_size = 1000\n"));

$node->safe_psql('postgres', qq{
CREATE TABLE ended (ended bool);
DO \$\$
BEGIN
	FOR i IN 1 .. $streams LOOP
		EXECUTE format('CREATE TABLE s%s (id bigint GENERATED ALWAYS AS IDENTITY, card int, amount int, at timestamptz DEFAULT now(), PRIMARY KEY (id))', i);
		EXECUTE format('CREATE INDEX ON s%s (card, at)', i);
		PERFORM risk_alert.watch('s' || i, event_time => 'at', suppress => '0');
		PERFORM risk_alert.create_feature('s' || i, 'n', 'card', 'count(*)', '1 hour');
		PERFORM risk_alert.create_rule('s' || i, 'large', 'amount > 1000 AND n > 0', 60);
		COMMIT;
	END LOOP;
END \$\$;

-- small transactions, until there is a row in table ended
CREATE PROCEDURE load(pause float) LANGUAGE plpgsql AS \$\$
BEGIN
	WHILE NOT EXISTS (SELECT FROM ended) LOOP
		EXECUTE format('INSERT INTO s%s (card, amount) VALUES (\$1, 2000)', 3 + floor(random() * ($streams - 2))::int)
		USING floor(random() * 1000)::int;
		COMMIT;
		PERFORM pg_sleep(pause);
	END LOOP;
END \$\$;

-- how long each alert took, in ms, from one commit to the other
CREATE TABLE took (ms float);
CREATE PROCEDURE measure() LANGUAGE plpgsql AS \$\$
BEGIN
	FOR i IN 3 .. $streams LOOP
		EXECUTE format('INSERT INTO took
			SELECT extract(epoch FROM pg_xact_commit_timestamp(e.xmin) - pg_xact_commit_timestamp(s.xmin)) * 1000
			FROM s%s s LEFT JOIN risk_alert.alert_event e ON e.event_key = s.id::text
				AND e.stream_id = (SELECT stream_id FROM risk_alert.stream WHERE name = %L)', i, 's' || i);
	END LOOP;
END \$\$;});

# Each event of the transaction takes a quarter of a millisecond, whatever else the machine does
$node->safe_psql('postgres', q{
CREATE FUNCTION slow(x int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN PERFORM pg_sleep(0.0002); RETURN x; END $$;
SELECT risk_alert.create_rule('s1', 'slow', 'slow(amount) < 0', 10)}) if !$large;

# VACUUM FULL waits for this lock while it makes the indexes anew
$node->safe_psql('postgres', q{
CREATE FUNCTION gate(x int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN x; END $$;
CREATE INDEX ON s2 (gate(card))});

# Allow ten times as long for the large transaction, and for the sessions that must outlast it
local $PostgreSQL::Test::Utils::timeout_default = 10 * $PostgreSQL::Test::Utils::timeout_default;

my ($holder, $vacuum) = (session($node), session($node));
{
	my $worker = stop_worker($node);

	$node->safe_psql('postgres', 'INSERT INTO s2 (card, amount) SELECT i, 2000 FROM generate_series(1, 100) i');
	answer($holder, 'BEGIN; SELECT pg_advisory_xact_lock(1)');
	begin($vacuum, 'VACUUM FULL s2');
	wait_until($node, q{SELECT count(*) = 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted});
	kill('CONT', $worker);
}

my @clients = map { session($node) } 1 .. ($large ? 4 : 1);
answer($clients[$_], 'SELECT setseed(1.0 / ' . (seed() + $_) . ')') foreach 0 .. $#clients;
begin($_, 'CALL load(0.009)') foreach @clients;
$node->safe_psql('postgres', "INSERT INTO s1 (card, amount) SELECT i % 5000, CASE WHEN i = $rows THEN 2000 ELSE 1 END FROM generate_series(1, $rows) i");

# Poll through an index.  Scanning the clients' alerts again and again would take the processors from the worker.
wait_until($node, qq{SELECT count(*) FROM risk_alert.alert_event
	WHERE event_key = '$rows' AND stream_id = (SELECT stream_id FROM risk_alert.stream WHERE name = 's1')}, 1);
is($node->safe_psql('postgres', q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 's1'}), 1,
	"a transaction of $rows rows is processed");
$node->safe_psql('postgres', 'INSERT INTO ended VALUES (true)');
is(outcome($_), '', 'small ones come meanwhile') foreach @clients;
is($node->safe_psql('postgres', q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 's2'}), 0, 'and events of a locked table wait');
answer($holder, 'COMMIT');
is(outcome($vacuum), '', 'VACUUM FULL ends');
$_->quit foreach $holder, $vacuum;
drain($node);
is($node->safe_psql('postgres', q{SELECT count(*) FROM risk_alert.alerts WHERE stream = 's2'}), 100, 'until it is free');

$node->safe_psql('postgres', 'CALL measure()');
is($node->safe_psql('postgres', 'SELECT count(*) - count(ms) FROM took'), 0, 'each small one has its alert');
my ($n, $half, $most) = split /\|/, $node->safe_psql('postgres', q{
SELECT count(*), round(percentile_cont(0.5) WITHIN GROUP (ORDER BY ms)), round(percentile_cont(0.99) WITHIN GROUP (ORDER BY ms)) FROM took});
my $told = "$n alerts: $half ms (median), $most ms (99 of 100)";
$large ? diag($told) : note($told);

# The worker's commits of small transactions' alerts while it worked on the large one
my $turns = $node->safe_psql('postgres', q{
WITH e AS (
	SELECT s.name, pg_xact_commit_timestamp(e.xmin) AS committed
	FROM risk_alert.alert_event e JOIN risk_alert.stream s USING (stream_id))
SELECT count(DISTINCT committed) FROM e
WHERE name <> 's1' AND committed BETWEEN (SELECT pg_xact_commit_timestamp(xmin) FROM s1 LIMIT 1)
	AND (SELECT committed FROM e WHERE name = 's1')});
my $batches = $rows / $node->safe_psql('postgres', 'SHOW risk_alert.batch_size');
cmp_ok($turns, '>', 2 * $batches, "small transactions do not wait for whole batches of the large one ($turns turns)");
$_->quit foreach @clients;
$node->stop;
done_testing();
