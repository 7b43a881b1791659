# The window of a merchant with many payments keeps most of them as bucketed history.  Its features
# equal what SQL computes from the table, also after late rows, updates and deletions, in a session,
# and after a restart.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $payments = 100_000;
my $node = new_node('large');

$node->safe_psql('postgres', qq{
CREATE TABLE pay (id bigint PRIMARY KEY, ts timestamptz NOT NULL, merchant int, card int, amount numeric(12,2), fee numeric);
INSERT INTO pay SELECT g, '2026-01-01'::timestamptz + g * (interval '29 days' / $payments), 1, g % 1000,
		(g * 7919::bigint % 100000) / 100.0 - 50, g % 77 / (CASE WHEN g % 1000 = 0 THEN 10000.0 ELSE 10 END)
	FROM generate_series(1, $payments) g;
CREATE INDEX ON pay (merchant, ts);
ANALYZE pay;
SELECT risk_alert.watch('pay', event_time => 'ts');
SELECT risk_alert.create_feature('pay', name, 'merchant', aggregate, within, filter) FROM (VALUES
	('n30', 'count(*)', interval '30 days', NULL),
	('sum30', 'sum(amount)', '30 days', NULL),
	('dev14', 'stddev(amount)', '14 days', NULL),
	('min7', 'min(amount)', '7 days', 'card % 10 = 3'),
	('max30', 'max(fee)', '30 days', NULL),
	('fee30', 'sum(fee)', '30 days', NULL),
	('card30', 'first(card)', '30 days', 'card % 500 = 3'),
	('cards', 'count(DISTINCT card)', '1 hour', NULL)) f (name, aggregate, within, filter);
SELECT risk_alert.create_rule('pay', 'all', 'id >= 1000000', 100);
});

# The same from the table, for the payments whose id is given
my $plain = q{
SELECT p.id, jsonb_build_object(
	'n30', count(*) FILTER (WHERE o.ts > p.ts - interval '30 days'),
	'sum30', sum(o.amount) FILTER (WHERE o.ts > p.ts - interval '30 days'),
	'dev14', stddev(o.amount) FILTER (WHERE o.ts > p.ts - interval '14 days'),
	'min7', min(o.amount) FILTER (WHERE o.ts > p.ts - interval '7 days' AND o.card % 10 = 3),
	'max30', max(o.fee) FILTER (WHERE o.ts > p.ts - interval '30 days'),
	'fee30', sum(o.fee) FILTER (WHERE o.ts > p.ts - interval '30 days'),
	'card30', (array_agg(o.card ORDER BY o.ts, o.id) FILTER (WHERE o.ts > p.ts - interval '30 days' AND o.card % 500 = 3))[1],
	'cards', count(DISTINCT o.card) FILTER (WHERE o.ts > p.ts - interval '1 hour')) AS features
FROM pay p JOIN pay o ON o.merchant = p.merchant AND o.ts <= p.ts AND o.ts > p.ts - interval '30 days'};

# As alerts have them, for these ids
sub compare_alerts
{
	my ($ids, $name) = @_;

	drain($node);
	is( $node->safe_psql('postgres', qq{
SELECT p.id, p.features, a.features FROM ($plain WHERE p.id $ids GROUP BY p.id) p
	LEFT JOIN risk_alert.alert a ON a.event_key = p.id::text
WHERE (p.features <@ a.features) IS NOT TRUE ORDER BY 1 LIMIT 5}),
		'', $name);
	return;
}

# As a session finds them
sub compare_session
{
	my ($ids, $name) = @_;

	is( $node->safe_psql('postgres', qq{
SELECT p.id, p.features, x.features FROM ($plain WHERE p.id $ids GROUP BY p.id) p
	JOIN pay USING (id) CROSS JOIN LATERAL risk_alert.risk_assess(pay) x
WHERE (p.features <@ x.features) IS NOT TRUE ORDER BY 1 LIMIT 5}),
		'', $name);
	return;
}

$node->safe_psql('postgres', q{
INSERT INTO pay SELECT 1000000 + g, '2026-01-30'::timestamptz + g * interval '1 min', 1, g % 1000, g, 1.5 FROM generate_series(1, 50) g});
compare_alerts('BETWEEN 1000001 AND 1000050', 'new payments');
cmp_ok($node->safe_psql('postgres', 'SELECT sum(memory) FROM risk_alert.stat_features'), '<', 4 * 1024 * 1024,
	'the long and the short window take less than 4 MB');
is($node->safe_psql('postgres', 'SELECT entities, uncached FROM risk_alert.stat_features'), "1|0\n1|0", 'and are there');

$node->safe_psql('postgres', q{
INSERT INTO pay SELECT 2000000 + g, '2026-01-03'::timestamptz + g * interval '7 hours', 1, 3, -1000 + g, 0.00001 FROM generate_series(1, 40) g});
compare_alerts('BETWEEN 2000001 AND 2000040', 'late ones');

$node->safe_psql('postgres', q{
UPDATE pay SET amount = amount * 2 WHERE id % 997 = 0;
UPDATE pay SET ts = ts + interval '3 days' WHERE id % 1999 = 0;
DELETE FROM pay WHERE id % 1511 = 0 AND id < 1000000;
BEGIN;
INSERT INTO pay VALUES (2500000, '2026-01-20', 1, 3, 10, 1), (2500001, '2026-01-21', 1, 3, 10, 1);
UPDATE pay SET ts = ts + interval '2 days' WHERE id = 2500000;
DELETE FROM pay WHERE id = 2500001;
COMMIT;
INSERT INTO pay SELECT 3000000 + g, '2026-01-30 01:00'::timestamptz + g * interval '1 min', 1, g % 1000, g, 1.5 FROM generate_series(1, 20) g});
compare_alerts('BETWEEN 3000001 AND 3000020', 'after changes of old payments');
compare_session('IN (3000020, 2000007, 60000, 99000)', 'in a session, also for old payments');

# So many late rows among the latest ones are merged with them at once, and the window is not read anew
my $rebuilds = $node->safe_psql('postgres', 'SELECT sum(rebuilds) FROM risk_alert.stat_features');
$node->safe_psql('postgres', q{
BEGIN;
INSERT INTO pay SELECT 500000 + g, '2026-01-30'::timestamptz - (g * 7919 % 5000) * interval '1 min' - interval '0.5 s', 1, g % 1000, g, 2.5
	FROM generate_series(1, 4000) g;
UPDATE pay SET amount = amount - 1 WHERE id BETWEEN 90000 AND 91000;
DELETE FROM pay WHERE id BETWEEN 95000 AND 95100 OR id BETWEEN 500100 AND 500200;
INSERT INTO pay SELECT 3500000 + g, '2026-01-30 01:30'::timestamptz - g * interval '9 h 1 s', 1, 3, g, 1.5 FROM generate_series(0, 9) g;
COMMIT});
compare_alerts('BETWEEN 3500000 AND 3500009', 'thousands of late rows at the end of a large window');
is($node->safe_psql('postgres', 'SELECT sum(rebuilds) FROM risk_alert.stat_features'), $rebuilds, 'without reading it');

$node->stop('immediate');
$node->start;
wait_for_worker($node);
$node->safe_psql('postgres', q{
INSERT INTO pay VALUES (4000000, '2026-01-30 02:00', 1, 5, 17, 3), (4000001, '2026-01-12 02:00', 1, 5, 17, 3)});
compare_alerts('BETWEEN 4000000 AND 4000001', 'after a crash');

# Without an index each look into the past would read the whole table
$node->safe_psql('postgres', q{
CREATE TABLE bare (LIKE pay);
ALTER TABLE bare ADD PRIMARY KEY (id);
INSERT INTO bare SELECT * FROM pay;
SET client_min_messages = error;
SELECT risk_alert.watch('bare', event_time => 'ts');
SELECT risk_alert.create_feature('bare', 'n30', 'merchant', 'count(*)', '30 days');
SELECT risk_alert.create_rule('bare', 'all', 'true', 100);
INSERT INTO bare VALUES (5000000, '2026-01-30 02:00', 1, 5, 17, 3)});
drain($node);
cmp_ok(
	$node->safe_psql('postgres', "SELECT memory FROM risk_alert.stat_features WHERE stream = 'bare'"),
	'>', 14 * $payments, 'without an index, the window keeps all events');

# Thousands of late rows at a time, and changes of old ones, in a window that needs each event
$node->safe_psql('postgres', q{
CREATE TABLE calls (id int PRIMARY KEY, ts timestamptz NOT NULL, line int, other int);
CREATE INDEX ON calls (line, ts);
SELECT risk_alert.watch('calls', event_time => 'ts');
SELECT risk_alert.create_feature('calls', 'others', 'line', 'count(DISTINCT other)', '20 days');
SELECT risk_alert.create_feature('calls', 'calls', 'line', 'count(*)', '20 days');
SELECT risk_alert.create_rule('calls', 'all', 'id % 100 = 0', 100)});

sub compare_calls
{
	my ($name) = @_;

	drain($node);
	is( $node->safe_psql('postgres', q{
SELECT c.id, a.features, n, others FROM risk_alert.alert a JOIN calls c ON a.event_key = c.id::text CROSS JOIN LATERAL (
	SELECT count(*) AS n, count(DISTINCT o.other) AS others FROM calls o
	WHERE o.line = c.line AND o.ts > c.ts - interval '20 days' AND (o.ts, o.id) <= (c.ts, c.id)) x
WHERE a.alert_id > (SELECT coalesce(max(last), 0) FROM seen) AND a.features <> jsonb_build_object('calls', n, 'others', others)
ORDER BY 1 LIMIT 5}), '', $name);
	cmp_ok($node->safe_psql('postgres',
			'SELECT count(*) FROM risk_alert.alert WHERE alert_id > (SELECT coalesce(max(last), 0) FROM seen)'),
		'>', 20, "$name: compared");
	$node->safe_psql('postgres', 'INSERT INTO seen SELECT max(alert_id) FROM risk_alert.alert');
	return;
}

$node->safe_psql('postgres', q{
CREATE TABLE seen AS SELECT max(alert_id) AS last FROM risk_alert.alert;
INSERT INTO calls SELECT g, '2026-02-01'::timestamptz + g * interval '5 min', 1, g % 700 FROM generate_series(1, 5000) g});
compare_calls('in the order of time');
$node->safe_psql('postgres', q{
INSERT INTO calls SELECT 10000 + g, '2026-02-01'::timestamptz + (g * 7919 % 5000) * interval '5 min' + interval '1 s', 1, g
	FROM generate_series(1, 4000) g});
compare_calls('thousands of late rows');
$node->safe_psql('postgres', q{
UPDATE calls SET ts = ts - interval '3 min', other = other % 300 WHERE id < 5000;
INSERT INTO calls SELECT 20000 + g, '2026-02-20'::timestamptz + g * interval '1 min', 1, g FROM generate_series(1, 2500) g});
compare_calls('after thousands of changes');

is( $node->safe_psql('postgres', q{
SELECT feature FROM risk_alert.features f
WHERE (SELECT count(*) FILTER (WHERE value::numeric = expected::numeric)
	FROM risk_alert.check_feature(f.stream, feature::text, all_compared => true)) <> 1}),
	'', 'check_feature() compares such a window, too');

# Screened rows are not scored by the worker, but it keeps at hand what the next one needs
$node->safe_psql('postgres', q{
CREATE TABLE shop (id int PRIMARY KEY, ts timestamptz NOT NULL, merchant int, score int);
INSERT INTO shop SELECT g, to_timestamp(g), 1 FROM generate_series(1, 60000) g;
CREATE INDEX ON shop (merchant, ts);
SELECT risk_alert.watch('shop', event_time => 'ts');
SELECT risk_alert.create_feature('shop', 'n', 'merchant', 'count(*)', '50000 s');
SELECT risk_alert.create_rule('shop', 'right', 'n = 50000', 7);
SELECT risk_alert.add_screen('shop', 'score')});
my $screened;
foreach my $id (60_001 .. 60_005)
{
	$screened = $node->safe_psql('postgres', qq{
BEGIN;
INSERT INTO shop VALUES ($id, to_timestamp($id), 1) RETURNING score;
SELECT seq_scan + idx_scan FROM pg_stat_xact_user_tables WHERE relname = 'shop';
COMMIT});
	drain($node);
}
is($screened, "7\n0", 'a row of a large merchant is screened without reading the table');

$node->stop;
done_testing();
