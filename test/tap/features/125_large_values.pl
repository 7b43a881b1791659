# Percentiles, mode, count_same and "since" for a merchant whose events do not fit in memory.  They
# equal what SQL computes from the table, in the worker, in a session and in screen(), and the table
# is not read again for each batch.
#
# RISK_ALERT_LARGE=5000000 sets the merchant's number of events.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $events = $ENV{RISK_ALERT_LARGE} // 300_000;

# One by one they would take 100 bytes each, and a window may take 16 MB
my $node = new_node('values', conf => "autovacuum = off\nwork_mem = 256MB\nmax_wal_size = 4GB");
my $seed = seed();
my $patience = 5 * $PostgreSQL::Test::Utils::timeout_default;
my $long = int($events * 0.9) . ' seconds';
my $short = int($events * 0.3) . ' seconds';

$node->safe_psql('postgres', qq{
CREATE TABLE pay (id bigint PRIMARY KEY, ts timestamptz NOT NULL, merchant int, amount numeric(10,2), rate float8,
	town text, till int, audit bool);
CREATE FUNCTION payment(id bigint, second float8) RETURNS pay LANGUAGE sql AS \$\$
	SELECT id, '2025-01-01Z'::timestamptz + second * interval '1 s', 1, (exp(3 * random() + 3 * random()))::numeric(10,2),
		random() + second / $events / 10, nullif('town ' || floor(random() * 30), 'town 7'), floor(random() * 100)::int,
		id = $events / 2 \$\$;
CREATE PROCEDURE drain() LANGUAGE plpgsql AS \$\$ BEGIN ASSERT risk_alert.drain('$patience seconds'); END \$\$;
SELECT setseed(0.5 / $seed);
INSERT INTO pay SELECT p.* FROM generate_series(1, $events) g, payment(g, g) p;
CREATE INDEX pay_merchant ON pay (merchant, ts);
SELECT risk_alert.watch('pay', event_time => 'ts', suppress => '0');
SELECT risk_alert.create_feature('pay', name, 'merchant', aggregate, within::interval, since => since) FROM (VALUES
	('middle', 'percentile_disc(amount, 0.5)', '$long', NULL),
	('high', 'percentile_cont(rate, 0.99)', '$short', NULL),
	('usual_town', 'mode(town)', '$long', NULL),
	('usual_till', 'mode(till)', '$short', NULL),
	('same_till', 'count_same(till)', '$long', NULL),
	('audited_sum', 'sum(amount)', '$long', 'audit'),
	('audited_low', 'percentile_disc(amount, 0.1)', '$long', 'audit')) f (name, aggregate, within, since);
SELECT risk_alert.create_rule('pay', 'all', 'id % 1000 = 0', 100);
});

my $id = 10 * $events;

# So many payments, each in a transaction of its own; the last one has an alert
sub pay
{
	my ($n, $second) = @_;

	$id += 1000;
	$node->safe_psql('postgres', "SELECT setseed(1.0 / $id / $seed);"
		  . join('', map { "INSERT INTO pay SELECT * FROM payment($id - $n + $_, $second + $_); CALL drain();" } 1 .. $n));
	return;
}

sub compare
{
	my ($name) = @_;

	is( $node->safe_psql('postgres', qq{
SELECT e.features, a.features, x.features
FROM pay p CROSS JOIN LATERAL risk_alert.risk_assess(p) x LEFT JOIN risk_alert.alert a ON a.event_key = p.id::text,
	LATERAL (SELECT coalesce(max(ts), '-infinity') AS at FROM pay WHERE audit AND ts < p.ts) audit,
	LATERAL (SELECT jsonb_build_object(
		'middle', percentile_disc(0.5) WITHIN GROUP (ORDER BY o.amount),
		'high', percentile_cont(0.99) WITHIN GROUP (ORDER BY o.rate) FILTER (WHERE o.ts > p.ts - interval '$short'),
		'usual_town', mode() WITHIN GROUP (ORDER BY o.town),
		'usual_till', mode() WITHIN GROUP (ORDER BY o.till) FILTER (WHERE o.ts > p.ts - interval '$short'),
		'same_till', count(*) FILTER (WHERE o.till = p.till),
		'audited_sum', sum(o.amount) FILTER (WHERE o.ts > audit.at),
		'audited_low', percentile_disc(0.1) WITHIN GROUP (ORDER BY o.amount) FILTER (WHERE o.ts > audit.at)) AS features
		FROM pay o WHERE o.merchant + 0 = 1 AND o.ts + interval '0' <= p.ts AND o.ts + interval '0' > p.ts - interval '$long') e
WHERE p.id = $id AND (e.features = a.features AND e.features = x.features) IS NOT TRUE}),
		'', $name);
	return;
}

$node->safe_psql('postgres', "INSERT INTO pay SELECT * FROM payment(-1, $events + 0.5); CALL drain()");
pay(3, $events + 1);
compare('new payments');
cmp_ok($node->safe_psql('postgres', 'SELECT max(memory) FROM risk_alert.stat_features'), '>', 0, 'the window is in memory');

pay(3, $events * 0.99 + 0.25);
compare('late ones');
pay(3, $events * 0.92 + 0.25);
compare('some that need the values of older spans');

$node->safe_psql('postgres', qq{
UPDATE pay SET amount = amount * 3, town = 'town 3', till = 5, rate = rate / 2 WHERE id % 101 = 0 AND id < $events;
DELETE FROM pay WHERE id % 151 = 0 AND id < $events;
UPDATE pay SET audit = true WHERE id = $events * 7 / 10 + 1;
CALL drain()});
pay(3, $events + 10);
compare('after changes and deletions');

$node->safe_psql('postgres', qq{
INSERT INTO pay SELECT p.id, p.ts, 1, p.amount + 100, p.rate + 1, p.town, p.till
FROM generate_series(1, $events / 4) g, payment(-1 - 1000::bigint * g, $events + 20 + g) p;
CALL drain()});
my $now = $events * 1.25 + 100;
pay(3, $now);
compare('when the percentiles have moved far');

# A process tells what it has read when it ends
sub rows_read
{
	$node->restart;
	return $node->safe_psql('postgres', q{SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = 'pay_merchant'});
}

# (The window is read after the restart, and the audit may read it)
my $before = rows_read();
$node->safe_psql('postgres', "INSERT INTO pay SELECT * FROM payment(-2, $now + 5); CALL drain()");
pay(100, $now + 10);
compare('after a restart');
$node->safe_psql('postgres', read_all_features('pay') . q{SELECT risk_alert.add_screen('pay', on_deny => 'mark')});
pay(100, $now + 200);
compare('screened');
cmp_ok((rows_read() - $before) / $events, '<', 10, 'for 200 batches the window is read a few times at most');

# Changes all over the window, by a small transaction and by a large one
$node->safe_psql('postgres', q{SELECT risk_alert.drop_screen('pay')});
pay(1, $now + 350);
foreach my $rows (2000, 20_000)
{
	$node->safe_psql('postgres', qq{
UPDATE pay SET till = (till + 1) % 100 WHERE id % ($events / $rows) = 3 AND id BETWEEN 1 AND $events;
CALL drain()});
	pay(1, $now + 400);
	compare("after $rows UPDATEs");
	$now += 100;
}

# Spans have the values of the shorter windows from some time on only: the others are read once
my $late = $now - $events * 0.15;
my @read = map {
	my $n = $_;
	$before = rows_read();
	pay($n, $late += 100);
	compare("$n batches that are late by half of a window");
	rows_read() - $before;
} 3, 60;
cmp_ok(($read[1] - $read[0]) / $events, '<', 2, 'they do not read their range each');

$node->stop;
done_testing();
