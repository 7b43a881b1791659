# A backtest by column gives every digit that the live window code gives row by row, and skipping
# rules changes no result.  It runs no query for each event, and computes only what is asked for.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('columns', init => { allows_streaming => 1 }, conf => "timezone = 'UTC'\nmax_worker_processes = 16");

sub ask
{
	my ($sql) = @_;
	return $node->safe_psql('postgres', "SET client_min_messages = error; $sql");
}

# Times repeat and leave gaps, any column can be NULL, and amounts have several scales
ask(q{
CREATE TABLE shops (id int PRIMARY KEY, fee numeric);
INSERT INTO shops SELECT n, round(n / 8.0, 3) FROM generate_series(0, 5) n;
CREATE TABLE logins (id serial PRIMARY KEY, at timestamptz, card int, ok bool, tries int);
CREATE TABLE pay (id serial PRIMARY KEY, at timestamptz, card int, payee int, shop int, amount numeric, items int2,
	big int8, rate float8, city text, declined bool, day date);
CREATE FUNCTION maybe(x anyelement) RETURNS anyelement LANGUAGE sql AS 'SELECT CASE WHEN random() > 0.07 THEN x END';
CREATE FUNCTION below(n int) RETURNS int LANGUAGE sql RETURN floor(n * random());
CREATE PROCEDURE add(first int, n int) LANGUAGE sql AS $$
	INSERT INTO pay (at, card, payee, shop, amount, items, big, rate, city, declined, day)
	SELECT '2026-01-01'::timestamptz + (i - i % (1 + below(2)) + 900 * (i / 1500)) * interval '1 minute',
		maybe(below(1 + below(40))), maybe(below(40)), maybe(below(7)),
		maybe(round((300 * random() - 20)::numeric, below(4))), maybe(below(9) - 1),
		maybe(below(1000) * 9000000000000000), maybe(below(50) / 7::float8), maybe(repeat('x', below(3)) || below(4)),
		maybe(random() < 0.3), maybe('2026-01-01'::date + below(9))
	FROM generate_series(first, first + n - 1) i$$;
SELECT setseed(0.7);
INSERT INTO logins (at, card, ok, tries)
SELECT '2026-01-01'::timestamptz + n * interval '3 minutes', maybe(below(40)), maybe(random() < 0.5), below(5)
FROM generate_series(0, 1500) n;
CALL add(0, 2500);
CREATE INDEX ON pay (card, at);
ANALYZE;
SELECT risk_alert.watch('pay', 'at'), risk_alert.watch('logins', 'at');
SELECT risk_alert.create_reference('pay', 'store', 'shops', 'store.id = event.shop');
SELECT risk_alert.create_feature('pay', a.name || v.name, v.entity, a.aggregate, v.within::interval, filter => v.filter,
	include_current => a.aggregate ~ '^(lag|is_new)' OR v.current, delay => v.delay::interval,
	since => v.since, lookup => v.lookup)
FROM (VALUES ('n', 'count(*)'), ('known', 'count(amount)'), ('total', 'sum(amount)'), ('pieces', 'sum(items)'),
		('huge', 'sum(big)'), ('fees', 'sum(amount * store.fee)'), ('mean', 'avg(amount)'), ('usual', 'avg(items)'),
		('spread', 'stddev(amount)'), ('var', 'variance(items)'), ('least', 'min(amount)'), ('most', 'max(items)'),
		('latest', 'max(day)'), ('cities', 'count(DISTINCT city)'), ('novel', 'is_new(city)'), ('before', 'lag(amount)'),
		('place', 'lag(city)'), ('third', 'lag(rate, 3)'), ('rates', 'sum(rate)'),
		('alike', 'count_same(city)'), ('ever', 'bool_or(declined)'), ('always', 'bool_and(items > 0)')) a (name, aggregate),
	(VALUES ('_a', 'card', '3 hours', NULL, true, NULL, NULL, NULL),
		('_b', 'card', '1 day', 'amount > 0 AND NOT declined', false, NULL, NULL, NULL),
		('_c', 'shop', '2 hours', 'items <> 3 OR city = ''x1''', false, '45 minutes', NULL, NULL),
		('_d', 'card', '9 hours', 'declined', true, NULL, 'NOT declined', NULL),
		('_e', 'card', '5 hours', NULL, false, NULL, NULL, 'payee')
	) v (name, entity, within, filter, current, delay, since, lookup);
SELECT risk_alert.create_feature('pay', 'guesses', 'card', 'count(*)', '4 hours', filter => 'NOT ok', source => 'logins');
SELECT risk_alert.create_feature('pay', 'tried', 'card', 'avg(tries)', '1 day', source => 'logins');
SELECT risk_alert.create_rule('pay', 'r' || n, condition, points => n::int)
FROM unnest(ARRAY['n_a >= 5 AND total_a > 700.5', 'amount > mean_b + 1.5 * spread_b', 'NOT (least_c < 0 OR most_c = 7)',
	'total_a = amount', 'mean_a <> amount', '(n_d > 1) IS NOT TRUE AND declined', 'before_b IS NULL AND novel_a',
	'100 / (items - 2) > 30 AND n_a > 3', 'n_a > 3 AND 100 / (items - 2) > 30', 'items * big * 2 > 0 AND n_e > 9',
	'amount * 3 >= total_c / 3', 'guesses >= 2 AND tried < 2.0', 'rate * 7 = 3 OR third_a > rate + 6',
	'usual_a * n_a = pieces_a', 'abs(amount - before_a) BETWEEN 1 AND 9', 'latest_a > day AND cities_a IN (2, 3)',
	'store.fee * amount > fees_b', 'alike_a = 0 AND ever_a',
	repeat('abs(', 40) || 'amount' || repeat(')', 40) || ' > 270']) WITH ORDINALITY c (condition, n);});

my @questions = (
	q{SELECT * FROM risk_alert.backtest_events('pay')},
	q{SELECT * FROM risk_alert.backtest('pay', label => 'declined', amount => 'amount')},
	q{SELECT * FROM risk_alert.backtest('pay', '2026-01-03', '2026-01-04', 'declined', '100 minutes')},
	q{SELECT * FROM risk_alert.rule_variants('pay', (SELECT array_agg(condition ORDER BY rule)
		FROM (SELECT * FROM risk_alert.rules ORDER BY rule LIMIT 12) r))});

# Returns the results, warnings and errors
sub with_messages
{
	my ($settings, $sql) = @_;
	my ($status, $out, $err) = $node->psql('postgres', "$settings; $sql");
	die $err if $status;
	return "$out\n$err";
}

sub same_both_ways
{
	my ($caption) = @_;
	for my $n (0 .. $#questions)
	{
		my $by_row = with_messages('SET risk_alert.debug_backtest_by_row = on', $questions[$n]);

		is_same_data(with_messages('SET risk_alert.debug_backtest_by_row = off', $questions[$n]), $by_row, "$caption, question $n");
		next if $n > 0;
		is_same_data(with_messages(q{SET risk_alert.backtest_memory = '8MB'}, $questions[$n]),
			$by_row, '  and in little memory');
	}
	return;
}

same_both_ways('rows in order');
is(ask(q{SELECT count(*) FROM risk_alert.backtest('pay') WHERE fired = 0}), 0, 'every rule fires');

ask(q{CALL add(2500, 100); CALL add(2400, 20); CALL add(2600, 100); CALL add(2690, 30); CALL add(2800, 100);
	INSERT INTO pay (at, card, amount) SELECT max(at), 35, x FROM pay, unnest('{NaN, 1e40, 1e-30}'::numeric[]) x GROUP BY x;
	CALL add(2900, 500)});
drain($node);
same_both_ways('late rows and extreme amounts');

ask(q{SELECT risk_alert.keep_features('pay', 'all')});
my $variants = q{SELECT * FROM risk_alert.rule_variants('pay', '{mean_b > amount, n_a > 4 AND novel_a}'};
is(ask("$variants, kept => 'all')"), ask("SET risk_alert.debug_backtest_by_row = on; $variants)"), 'kept features');
is(ask(q{SELECT fired, new_alerts IS NULL FROM risk_alert.rule_variants('pay', ARRAY['n_a > 4'], new_columns => false)}),
	ask(q{SELECT fired, true FROM risk_alert.rule_variants('pay', ARRAY['n_a > 4'])}), 'the new_ columns can be left out');

# Returns how often a statement scans the reference and the source
sub scans
{
	my ($sql) = @_;
	return ask(qq{BEGIN; SELECT FROM $sql LIMIT 0 \\g /dev/null
		CREATE TEMP TABLE earlier AS SELECT relid, seq_scan + idx_scan AS n FROM pg_stat_xact_user_tables;
		SELECT count(*) FROM $sql \\g /dev/null
		SELECT string_agg((seq_scan + idx_scan - n)::text, ' ' ORDER BY relname DESC)
		FROM pg_stat_xact_user_tables JOIN earlier USING (relid) WHERE relname IN ('shops', 'logins')});
}

like(scans(q{risk_alert.backtest('pay')}), qr/^\d\d? 1$/, 'references and sources are not queried for each event');
like(scans(q{risk_alert.rule_variants('pay', ARRAY['n_a > 4'], new_columns => false)}), qr/^\d 0$/, 'an unread source is not scanned');

# ---- columns that are set later ----

ask(q{
CREATE TABLE cards (id int PRIMARY KEY, at timestamptz DEFAULT clock_timestamp(), card int, amount int,
	declined bool DEFAULT false);
SELECT risk_alert.watch('cards', 'at');
SELECT risk_alert.alter_stream('cards', rescore => 'id');
SELECT risk_alert.create_feature('cards', 'declines', 'card', 'count(*)', '1 hour', filter => 'declined');
SELECT risk_alert.create_rule('cards', 'again', 'declines >= 1', points => 60)});
for my $id (1, 2)
{
	ask("INSERT INTO cards (id, card, amount) VALUES ($id, 1, 5); SELECT risk_alert.drain();
		UPDATE cards SET declined = true WHERE id = $id; SELECT risk_alert.drain()");
}
my $alerting = q{SELECT string_agg(event_key, ' ') FROM risk_alert.backtest_events('cards') WHERE score > 0};
is(ask(q{SELECT event_key FROM risk_alert.alerts WHERE stream = 'cards'}), 2, 'live, a payment that is not scored again does not see its own outcome');
like(with_messages('', $alerting), qr/^1 2\n.*differs from the live alerts in at least 1 event/s, 'a backtest does, and says so');
ask(q{SELECT risk_alert.alter_stream('cards', set_later => 'declined'); ALTER TABLE cards RENAME declined TO refused});
is(ask($alerting), 2, '  unless the stream names the column, which may then be renamed');
ask(q{SELECT risk_alert.alter_stream('cards', rescore => '')});
is(ask($alerting), '1 2', 'by default, a backtest scores the row again with that column');
ask(q{SELECT risk_alert.alter_stream('cards', set_later => '', rescore => 'id')});
is(ask($alerting), '1 2', 'an empty list hides nothing');
ask(q{SELECT risk_alert.install_pack('cards', 'card_payments', '{"declined": "refused AND amount > 0 AND id > 0"}')});
is(ask(q{SELECT late_in_packs FROM risk_alert.streams WHERE stream = 'cards'}), '{refused}', 'only an outcome is late');
like(with_messages('', $alerting), qr/^2\n.*"refused" was updated.*A pack expects that/s,
	'a pack names its late columns by itself, and the backtest says so');

ask(q{
CREATE TABLE wires (id int PRIMARY KEY, at timestamptz DEFAULT now(), card int, amount numeric, declined bool DEFAULT false,
	status text NOT NULL);
SELECT risk_alert.watch('wires', 'at');
SELECT risk_alert.install_pack('wires', 'card_payments');
INSERT INTO wires VALUES (1, DEFAULT, 1, 5, true, 'new');
UPDATE wires SET status = 'failed'});
is(ask(q{SELECT fired FROM risk_alert.rule_variants('wires', ARRAY['declined'])}), 1, '  but not one that is inserted with the row');
ask(q{SELECT risk_alert.alter_stream('wires', set_later => 'status')});
like(with_messages('', q{SELECT fired, recall FROM risk_alert.rule_variants('wires', ARRAY[$$status = 'failed'$$], label => $$status > ''$$)}),
	qr/^0\|0\n.*not known which value column "status" has until it is set/s,
	'a column that only a new condition reads is hidden too, but not from the label');
like(($node->psql('postgres', q{SELECT risk_alert.backtest_changes('wires',
	$$SELECT risk_alert.alter_stream('wires', set_later => '')$$)}))[2], qr/also change the columns that are set later/,
	'a change of the option cannot be tried');

ask(q{
CREATE TABLE screened (id int PRIMARY KEY, at timestamptz DEFAULT now(), amount int, score int, decision text);
SELECT risk_alert.watch('screened', 'at'), risk_alert.add_screen('screened', 'score', 'decision');
SELECT risk_alert.create_rule('screened', 'large', 'amount > 100', points => 60);
INSERT INTO screened (id, amount) SELECT n, 200 FROM generate_series(1, 5) n;
SELECT risk_alert.drain();
UPDATE screened SET amount = 1 WHERE id < 3});
like(with_messages('', q{SELECT FROM risk_alert.backtest('screened')}), qr/differs from the live alerts in at least 2 events/,
	'screened rows that were updated are compared with their alerts too');

# ---- locks ----

ask(q{CREATE FUNCTION held(x int) RETURNS int IMMUTABLE LANGUAGE plpgsql
	AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN x; END'});
my $holder = session($node);
$holder->query_safe('SELECT pg_advisory_lock(1)');
my $installer = session($node);
$installer->query_until(qr/started/, q{SET client_min_messages = error; \echo started
	SELECT count(*) FROM risk_alert.install_pack('cards', 'card_payments', '{"amount": "held(amount)"}', prefix => 'b_');
});
$node->poll_query_until('postgres', q{SELECT count(*) > 0 FROM risk_alert.stat_progress JOIN pg_locks USING (pid)
	WHERE NOT granted}) or die 'the backtest does not begin';
is(ask(q{SELECT risk_alert.alter_rule('cards', 'again', status => 'shadow');
	SELECT status FROM risk_alert.rules WHERE rule = 'again'}) =~ s/\s//gr, 'shadow', 'rules can change while a pack is tested');
$holder->quit;
$installer->query_safe('SELECT 1');
$installer->quit;
isnt(ask(q{SELECT count(*) FROM risk_alert.rules WHERE rule ~ '^b_'}), 0, '  and the pack is installed afterwards');

# ---- a standby ----

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->start;
is_same_data($standby->safe_psql('postgres', "SET client_min_messages = error; $questions[1]"), ask($questions[1]),
	'a standby gives the same results');
like(($standby->psql('postgres', "SELECT risk_alert.$_"))[2], qr/ERROR: .* on a standby\n.*HINT/s, "  and refuses $_")
  foreach q{keep_features('pay', 'x')}, q{backtest_changes('pay', 'SELECT')}, q{install_pack('pay', 'logins')};

done_testing();
