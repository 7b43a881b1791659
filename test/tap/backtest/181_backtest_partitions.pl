# A backtest gives the same results and warnings by column and by row, and in little
# memory, and they are those of window functions.  It computes only the features that the question needs.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('partitions', conf => "timezone = 'UTC'");

# Some payments have no card or no shop, and two amounts are too large for a window
$node->safe_psql('postgres', q{
CREATE TABLE payments (id int PRIMARY KEY, at timestamptz, card int, payee int, shop text, amount numeric, fraud bool);
CREATE INDEX ON payments (card, at);
CREATE INDEX ON payments (shop, at);
INSERT INTO payments
SELECT n, '2026-01-01'::timestamptz + n * interval '1 minute', NULLIF(n * n % 101, 4), n % 101,
	'shop ' || NULLIF(n * 7 % 23, 5), CASE WHEN n IN (3001, 4500) THEN 1e40 ELSE n * 37 % 1000 / 4.0 END, n % 9 = 0
FROM generate_series(1, 5000) n;
ANALYZE payments;
SELECT risk_alert.watch('payments', event_time => 'at');
SELECT risk_alert.create_feature('payments', name, entity, aggregate, within::interval)
FROM (VALUES ('n', 'card', 'count(*)', '3 hours'),
	('spent', 'card', 'sum(amount)', '1 day'),
	('mean', 'card', 'avg(amount)', '1 day'),
	('last_shop', 'card', 'lag(shop)', '1 day'),
	('largest', 'shop', 'max(amount) FILTER (WHERE amount < 200)', '2 hours'),
	('everyone', '', 'count(*)', '10 minutes')) f (name, entity, aggregate, within);
SELECT risk_alert.create_feature('payments', 'payee_paid', entity => 'card', lookup => 'payee',
	aggregate => 'count(*)', within => '5 hours');
SELECT risk_alert.create_rule('payments', 'busy', 'n > 3 AND spent > 3500', points => 60);

CREATE TABLE oracle AS
SELECT id, at, amount, fraud,
	CASE WHEN card IS NULL THEN 0 ELSE count(*) OVER (by_card RANGE '179 minutes' PRECEDING) END AS n,
	CASE WHEN card IS NOT NULL THEN sum(amount) OVER (by_card RANGE '1439 minutes' PRECEDING) END AS spent,
	CASE WHEN card IS NOT NULL THEN lag(shop) OVER by_card END AS last_shop,
	CASE WHEN shop IS NOT NULL THEN max(amount) FILTER (WHERE amount < 200)
		OVER (PARTITION BY shop ORDER BY at RANGE '119 minutes' PRECEDING) END AS largest,
	count(*) OVER (ORDER BY at RANGE '9 minutes' PRECEDING) AS everyone,
	(SELECT count(*) FROM payments o WHERE o.card = p.payee AND o.at <= p.at AND o.at > p.at - interval '5 hours')
		AS payee_paid
FROM payments p WINDOW by_card AS (PARTITION BY card ORDER BY at);
CREATE ROLE analyst IN ROLE risk_alert_analyst;});

# Run SQL, and return its output with the warnings and errors
sub run_sql
{
	my ($sql) = @_;
	my (undef, $stdout, $stderr) = $node->psql('postgres', "SET client_min_messages = notice; $sql");

	return join("\n", $stdout, split(/\n(?=psql:)/, $stderr));
}

# Check that SQL gives the same by column as by row, and return that
sub same_both_ways
{
	my ($sql, $caption) = @_;
	my $by_column = run_sql($sql);

	is_same_data($by_column, run_sql("SET risk_alert.debug_backtest_by_row = on; $sql"), "$caption: same output");
	return $by_column;
}

# Check that rule_variants() counts as a query over the oracle does
sub check_variants
{
	my ($caption, @conditions) = @_;
	my $array = join(', ', map { "\$\$$_\$\$" } @conditions);
	my $from = q{'2026-01-02'};

	is_same_data(
		same_both_ways(qq{
SELECT fired, new_alerts, true_positives, amount_caught
FROM risk_alert.rule_variants('payments', ARRAY[$array], $from, label => 'fraud', amount => 'amount')},
			$caption),
		$node->safe_psql('postgres', join(';', map { qq{
SELECT count(*), count(*) FILTER (WHERE (n > 3 AND spent > 3500) IS NOT TRUE), count(*) FILTER (WHERE fraud),
	COALESCE(sum(amount) FILTER (WHERE fraud), 0)
FROM oracle WHERE at >= $from AND ($_)} } @conditions)),
		"$caption: as window functions");
	return;
}

is_same_data(
	same_both_ways(q{
SELECT event_key, features->>'n', trim_scale((features->>'spent')::numeric), features->>'last_shop',
	trim_scale((features->>'largest')::numeric), features->>'everyone', features->>'payee_paid'
FROM risk_alert.backtest_events('payments')}, 'features'),
	$node->safe_psql('postgres', q{
SELECT id, n, trim_scale(spent), last_shop, trim_scale(largest), everyone, payee_paid FROM oracle ORDER BY at}),
	'features: as window functions');

check_variants('thresholds', (map { "spent > $_ * 40" } 1 .. 130), (map { "largest <= $_ * 10" } 10 .. 20),
	(map { "n = $_" } 0 .. 5), 'amount > 0.05 * spent', q{last_shop = 'shop 3' OR payee_paid > 5});
check_variants('a feature that no rule reads', 'largest > 190');

# Expressions that fail
is( same_both_ways(q{
SELECT events, fired, errors
FROM risk_alert.rule_variants('payments', ARRAY['n >= 0', '1 / (id % 1000 + (id < 3000)::int) >= 0', 'id > 4000'])},
		'a condition that fails'),
	"5000|5000|0\n5000|4997|3\n5000|1000|0", 'each event counts once');
same_both_ways(q{
BEGIN;
SELECT FROM risk_alert.create_rule('payments', 'fails', 'n / (id - 2500) >= 0', points => 60);
SELECT * FROM risk_alert.backtest_events('payments');
ROLLBACK}, 'an uncommitted rule that fails');
like(
	same_both_ways(q{SELECT * FROM risk_alert.backtest('payments', label => '1 / (id - 2500) > 0')},
		'a label that fails'),
	qr/ERROR:  division by zero/, 'a label that fails is an error');

same_both_ways(q{
BEGIN;
INSERT INTO payments VALUES (0, '2026-01-02 00:00:30', 1, 1, 'shop 1', 5000, true);
SELECT FROM risk_alert.create_feature('payments', 'shops', 'card', 'count(DISTINCT shop)', '1 day');
SELECT * FROM risk_alert.backtest_events('payments', '2026-01-02', '2026-01-03');
ROLLBACK}, 'uncommitted rows and features');
same_both_ways(q{SET ROLE analyst; SELECT * FROM risk_alert.backtest('payments')},
	'an analyst who may not read the table');
same_both_ways(q{
SELECT * FROM risk_alert.backtest('payments', label => 'fraud', label_delay => '1 day', amount => 'amount')},
	'a label delay');

# Functions in conditions, labels and features
$node->safe_psql('postgres', q{
CREATE FUNCTION many(n bigint) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RETURN n > 3; END $$;
CREATE FUNCTION noisy(amount numeric) RETURNS numeric LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
	RAISE NOTICE 'measured';
	RETURN amount;
END $$;});
same_both_ways(q{SELECT * FROM risk_alert.rule_variants('payments', ARRAY['many(n)'])},
	'a function in a condition');
same_both_ways(q{SELECT * FROM risk_alert.backtest('payments', label => 'many(id)')},
	'a function in the label');
same_both_ways(q{SELECT * FROM risk_alert.backtest_events('payments', to_time => '2026-01-02', version => 3)},
	'an earlier version');
same_both_ways(q{
BEGIN;
SELECT FROM risk_alert.create_feature('payments', 'frauds', 'card', 'count(*) FILTER (WHERE fraud)', '2 days');
SELECT * FROM risk_alert.rule_variants('payments', ARRAY['frauds > 1'], label => 'fraud', label_delay => '1 day');
ROLLBACK}, 'a feature over the delayed label');

foreach my $case ([ 'n > 0', 0 ], [ 'loud > 0', 9 ])
{
	my ($condition, $times) = @$case;
	my $output = same_both_ways(qq{
BEGIN;
SELECT FROM risk_alert.create_feature('payments', 'loud', 'shop', 'sum(noisy(amount))', '1 hour');
SELECT * FROM risk_alert.rule_variants('payments', ARRAY['$condition'], to_time => '2026-01-01 00:10');
ROLLBACK}, "a function in a feature, $condition");

	is(scalar(() = $output =~ /NOTICE:  measured/g), $times, "$condition computes the feature $times times");
}

# Rows that arrive late, share their event time, or are updated
$node->safe_psql('postgres', q{
DO $$ BEGIN
	FOR batch IN 1..20 LOOP
		INSERT INTO payments
		SELECT 10000 + batch * 100 + n, '2026-01-05'::timestamptz + (batch * 7 % 20 * 5 + n / 10) * interval '10 minutes',
			n % 13, n % 5, 'shop ' || n % 3, n * batch, false
		FROM generate_series(0, 99) n;
		COMMIT;
	END LOOP;
END $$;
UPDATE payments SET amount = amount + 1 WHERE id % 50 = 0 AND id > 10000;});
drain($node);
like(same_both_ways(q{SELECT * FROM risk_alert.backtest_events('payments', '2026-01-04')}, 'late rows'),
	qr/WARNING:  the order of arrival is not known for rows that were updated/, 'late rows: there are warnings');

same_both_ways(q{
BEGIN;
CREATE TEMP TABLE saved AS SELECT * FROM payments WHERE id BETWEEN 10201 AND 10220;
DELETE FROM payments WHERE id BETWEEN 10201 AND 10220;
INSERT INTO payments TABLE saved;
SELECT * FROM risk_alert.backtest_events('payments', '2026-01-04');
ROLLBACK}, 'rows that the transaction has inserted again');

# Features that the session computes from windows and rows of its own, or from the table if memory is short.  The
# oracle is plain SQL.  The note makes rows large, and the batches arrive out of order.
$node->safe_psql('postgres', q{
CREATE TABLE transfers (id int PRIMARY KEY, at timestamptz, payer int, payee int, amount int, note text, batch int);
CREATE INDEX ON transfers (payer, at);
CREATE INDEX ON transfers (payee, at);
SELECT risk_alert.watch('transfers', event_time => 'at');
SELECT risk_alert.create_feature('transfers', 'sent', 'payer', 'count(*)', '30 days');
SELECT risk_alert.create_feature('transfers', 'today', 'payer', 'sum(amount)', '1 day', since => 'day in Asia/Tokyo');
SELECT risk_alert.create_feature('transfers', 'noted', 'payer', 'lag(note)', '30 days');
SELECT risk_alert.create_feature('transfers', 'latest', 'payee', 'sum(amount)', '30 days', last => 2);
SELECT risk_alert.create_feature('transfers', 'larger', 'payee', 'count(*)', '30 days',
	filter => 'amount > event.amount', last => 3);
SELECT risk_alert.create_feature('transfers', 'busiest', 'payee', 'max(sent)', '30 days', last => 2);
SELECT risk_alert.create_feature('transfers', 'back', 'payer', 'hops(payee, event.payer, 2)', '30 days',
	lookup => 'payee');
DO $$ BEGIN
	FOR b IN 0..3 LOOP
		INSERT INTO transfers
		SELECT n, '2026-01-01'::timestamptz + n * interval '5 minutes', n * n % 97, n * 31 % 89, n * 37 % 1000,
			repeat(md5(n::text), 50), b
		FROM generate_series(1, 2000) n WHERE LEAST(n / 500 + (n % 10 = 0)::int * 2, 3) = b;
		COMMIT;
	END LOOP;
END $$;
CREATE FUNCTION seen(e transfers) RETURNS SETOF transfers LANGUAGE sql STABLE
	AS 'SELECT * FROM transfers t WHERE t.at <= e.at AND t.batch <= e.batch';});
drain($node);

my $features = q{
SELECT event_key, features->>'today', md5(features->>'noted'), features->>'latest', features->>'larger',
	features->>'busiest', features->>'back'
FROM risk_alert.backtest_events('transfers')};
my $expected = $node->safe_psql('postgres', q{
SELECT id,
	(SELECT sum(amount) FROM seen(e) WHERE payer = e.payer AND at >= date_trunc('day', e.at, 'Asia/Tokyo')),
	(SELECT md5(note) FROM seen(e) WHERE payer = e.payer AND id <> e.id ORDER BY at DESC LIMIT 1),
	(SELECT sum(amount) FROM (SELECT * FROM seen(e) WHERE payee = e.payee ORDER BY at DESC LIMIT 2) l),
	(SELECT LEAST(count(*), 3) FROM seen(e) WHERE payee = e.payee AND amount > e.amount),
	(SELECT max((SELECT count(*) FROM seen(e) WHERE payer = l.payer))
		FROM (SELECT * FROM seen(e) WHERE payee = e.payee ORDER BY at DESC LIMIT 2) l),
	(SELECT min(CASE WHEN a.payee = e.payer THEN 1 WHEN EXISTS (SELECT FROM seen(e) b
			WHERE b.payer = a.payee AND b.payee = e.payer AND b.at > a.at AND b.at < e.at) THEN 2 END)
		FROM seen(e) a WHERE a.payer = e.payee AND a.at < e.at)
FROM transfers e ORDER BY at});
is_same_data(same_both_ways($features, 'features of the session'), $expected, '  as in SQL');

my $little = run_sql("SET risk_alert.backtest_memory = '3MB'; $features");
my ($rows, @notices) = split /\n[^\n]*NOTICE: /, $little;
is_same_data($rows, $expected, 'the same in little memory');
is(scalar(grep { /goes on more slowly/ } @notices), 2, '  with a notice for the windows and one for hops()');

# Partitions that do not fit in memory are sorted on disk
$node->safe_psql('postgres', q{
CREATE TABLE visits (id int PRIMARY KEY, at timestamptz, card int, ok bool);
CREATE INDEX ON visits (card, at);
CREATE INDEX ON visits (at);
INSERT INTO visits SELECT n, '2026-01-01'::timestamptz + n * interval '1 second', n % 3, true FROM generate_series(1, 30000) n;
INSERT INTO visits SELECT -n, '2026-01-01', -n, true FROM generate_series(1, 10) n;
SELECT risk_alert.watch('visits', event_time => 'at');
SELECT risk_alert.create_feature('visits', 'n', 'card', 'count(*)', '30 seconds');});
is_same_data(
	same_both_ways(q{SET risk_alert.backtest_memory = '2MB';
SELECT fired FROM risk_alert.rule_variants('visits', ARRAY['n = LEAST((id + 2) / 3, 10)'])}, 'large partitions'),
	30000, '  give the right counts');

# Labels that are known only after their events have left the window take no memory
is(same_both_ways(q{SET risk_alert.backtest_memory = '2MB'; BEGIN;
SELECT FROM risk_alert.create_feature('visits', 'known', '', 'count(*) FILTER (WHERE ok)', '1 minute');
SELECT fired FROM risk_alert.rule_variants('visits', ARRAY['known = 0'], label => 'ok', label_delay => '30 days'); ROLLBACK},
	'a long label delay'), 30010, '  hides all labels');

# More refused rows than are read at a time
$node->safe_psql('postgres', q{
CREATE TABLE tries (id int PRIMARY KEY, at timestamptz, card int);
CREATE INDEX ON tries (card, at);
SELECT risk_alert.watch('tries', event_time => 'at');
SELECT risk_alert.create_feature('tries', 'refused', 'card', 'count(*)', '1 day', counts => 'refused');
SELECT risk_alert.create_rule('tries', 'negative', 'id < 0', decision => 'deny');
SELECT risk_alert.add_screen('tries', on_deny => 'skip');
INSERT INTO tries SELECT -n, clock_timestamp(), CASE n % 2 WHEN 1 THEN 1 ELSE n % 20 END
FROM generate_series(1, 600) n;});
wait_until($node, 'SELECT count(*) = 600 FROM risk_alert.refused_events');
$node->safe_psql('postgres', 'INSERT INTO tries VALUES (1, now(), 1)');
is(same_both_ways(q{SELECT features FROM risk_alert.backtest_events('tries')}, 'many refused rows'),
	'{"refused": 300}', '  are all counted');

$node->stop;
done_testing();
