# Features count refused rows as SQL does, in row order, in every kind of process, and after workers
# and servers restart.  However many rows of a card were refused, its next payment reads none of
# them.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = new_node('counted');

$node->safe_psql('postgres', q{
CREATE COLLATION nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE DOMAIN price AS numeric(10,2) CHECK (VALUE > 0);
CREATE TABLE payments (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, device text, country text,
	payee int, email text COLLATE nocase, limit_of numeric, balance numeric,
	amount price, at timestamptz NOT NULL);
CREATE INDEX ON payments (card, at);
CREATE INDEX ON payments (device, at);
SELECT risk_alert.watch('payments', event_time => 'at', review_at => 1, suppress => '0 seconds');

SELECT risk_alert.create_feature('payments', name, entity, aggregate, within::interval, counts => counts)
FROM (VALUES
	('r_n', 'card', 'count(*)', '10 minutes', 'refused'),
	('r_sum', 'card', 'sum(amount)', '1 day', 'refused'),
	('r_last', 'card', 'lag(amount)', '1 day', 'refused'),
	('r_cards', 'device, country', 'count(DISTINCT card)', '1 hour', 'refused'),
	('r_email', 'email', 'count(*)', '1 hour', 'refused'),
	('r_limit', 'limit_of', 'count(*)', '1 hour', 'refused'),
	('r_balance', 'card', 'sum(balance)', '1 day', 'refused'),
	('a_balance', 'card', 'sum(balance)', '1 day', 'all'),
	('a_n', 'card', 'count(*)', '10 minutes', 'all'),
	('a_cards', 'device', 'count(DISTINCT card)', '1 hour', 'all'),
	('s_n', 'card', 'count(*)', '10 minutes', 'stored')) f (name, entity, aggregate, within, counts);
SELECT risk_alert.create_feature('payments', 'a_small', entity => 'card', aggregate => 'max(amount)',
	within => '1 day', filter => 'amount < 500', include_current => false, counts => 'all');
SELECT risk_alert.create_feature('payments', 'r_payee', entity => 'card', lookup => 'payee',
	aggregate => 'count(*)', within => '1 day', counts => 'refused');
SELECT risk_alert.create_rule('payments', 'each', 'true', points => 1);
SELECT risk_alert.create_rule('payments', 'large', 'amount > 600', points => 100);
SELECT risk_alert.create_rule('payments', 'tries', 'r_n > 4', points => 100);
SELECT risk_alert.add_screen('payments', on_deny => 'skip');

-- what has happened, in the order of id
CREATE VIEW happened AS
	SELECT *, false AS refused FROM payments
	UNION ALL
	SELECT p.*, true FROM risk_alert.refused_events r, jsonb_populate_record(NULL::payments, r.event) p
	WHERE r.stream = 'payments';

-- by what had happened before e, or (later) by all that is of an earlier time by now
CREATE FUNCTION expected(e payments, later bool DEFAULT false) RETURNS jsonb LANGUAGE sql AS $$
	SELECT jsonb_build_object(
		'r_n', count(*) FILTER (WHERE refused AND card = e.card AND at > e.at - interval '10 minutes'),
		'r_sum', sum(amount) FILTER (WHERE refused AND card = e.card AND at > e.at - interval '1 day'),
		'r_last', (array_agg(amount ORDER BY at DESC)
			FILTER (WHERE refused AND card = e.card AND at > e.at - interval '1 day'))[1],
		'r_cards', count(DISTINCT card) FILTER (WHERE refused AND device = e.device AND country = e.country
			AND at > e.at - interval '1 hour'),
		'r_email', count(*) FILTER (WHERE refused AND lower(email) = lower(e.email) AND at > e.at - interval '1 hour'),
		'r_limit', count(*) FILTER (WHERE refused AND limit_of = e.limit_of AND at > e.at - interval '1 hour'),
		'r_balance', sum(balance) FILTER (WHERE refused AND card = e.card AND at > e.at - interval '1 day'),
		'a_balance', sum(balance) FILTER (WHERE card = e.card AND at > e.at - interval '1 day'),
		'a_n', count(*) FILTER (WHERE card = e.card AND at > e.at - interval '10 minutes'),
		'a_cards', count(DISTINCT card) FILTER (WHERE device = e.device AND at > e.at - interval '1 hour'),
		's_n', count(*) FILTER (WHERE NOT refused AND card = e.card AND at > e.at - interval '10 minutes'),
		'a_small', max(amount) FILTER (WHERE amount < 500 AND card = e.card AND at > e.at - interval '1 day'
			AND id IS DISTINCT FROM e.id),
		'r_payee', count(*) FILTER (WHERE refused AND card = e.payee AND at > e.at - interval '1 day'))
	FROM (SELECT * FROM happened WHERE (id < e.id OR e.id IS NULL OR later AND id <> e.id) AND at <= e.at UNION ALL SELECT e.*, false) h $$;

-- payments some seconds apart, each as if now; one in ten comes up to an hour late.  Balances of two cards
-- don't fit into windows.
CREATE FUNCTION some_payment(at timestamptz) RETURNS payments LANGUAGE sql AS $$
	SELECT NULL::bigint, card, 'd' || (random() * 3)::int, (ARRAY['DE', 'FR'])[1 + random()::int],
		(random() * 6)::int, (ARRAY['Ann', 'ann', 'ANN', 'bob'])[1 + (random() * 3)::int],
		(ARRAY[1.0, 1.00, 2])[1 + (random() * 2)::int], CASE WHEN card > 4 THEN 1e25 ELSE 0 END + random()::numeric, 1 + (random() * 900)::numeric(10,2),
		at - CASE WHEN random() < 0.1 THEN random() * interval '1 hour' ELSE '0' END
	FROM (SELECT nullif((random() * 6)::int, 0) AS card OFFSET 0) c $$;
CREATE PROCEDURE play(n int) LANGUAGE plpgsql AS $$
DECLARE
	begun timestamptz := (SELECT coalesce(max(at), now() - interval '12 hours') FROM happened);
BEGIN
	FOR i IN 1..n LOOP
		INSERT INTO payments (card, device, country, payee, email, limit_of, balance, amount, at)
		SELECT card, device, country, payee, email, limit_of, balance, amount, at
		FROM some_payment(begun + i * interval '17.000123 s');
		COMMIT;
		IF NOT risk_alert.drain('60 s') THEN
			RAISE 'drain() has timed out';
		END IF;
	END LOOP;
END $$;
});

my $seed = seed();

# The statements, with random numbers that differ from call to call but not from run to run
sub seeded
{
	my ($sql) = @_;
	return "DO 'BEGIN PERFORM setseed(1.0 / " . $seed++ . "); END';\n$sql";
}

# Payments whose features were others than SQL's, when they were screened
my $wrong = q{
SELECT h.id, h.refused, d.key, d.value AS was, e.value AS expected
FROM (SELECT event_key, features FROM risk_alert.alerts UNION ALL SELECT event_key, features FROM risk_alert.refused_events) s
JOIN happened h ON h.id = s.event_key::bigint
CROSS JOIN LATERAL jsonb_each(expected((SELECT p FROM (SELECT h.id, h.card, h.device, h.country, h.payee, h.email, h.limit_of, h.balance, h.amount, h.at) p)::text::payments)) e
JOIN LATERAL jsonb_each(s.features) d USING (key)
WHERE d.value IS DISTINCT FROM e.value ORDER BY h.id LIMIT 10};

# The same for payments that could come next, as risk_assess() sees them
my $wrong_now = q{
WITH p AS MATERIALIZED (
	SELECT some_payment((SELECT max(at) FROM happened) + interval '1 s') AS p FROM generate_series(1, 50))
SELECT p, d.key, d.value AS was, e.value AS expected
FROM p CROSS JOIN LATERAL risk_alert.risk_assess('payments', to_jsonb(p)) a
CROSS JOIN LATERAL jsonb_each(expected(p)) e JOIN LATERAL jsonb_each(a.features) d USING (key)
WHERE d.value IS DISTINCT FROM e.value LIMIT 10};

sub is_right
{
	my ($when, $db) = @_;
	$db //= 'postgres';
	is($node->safe_psql($db, $wrong), '', "$when: each payment had SQL's features");
	is($node->safe_psql($db, seeded($wrong_now)), '', '  and the next ones have them');
	return;
}

$node->safe_psql('postgres', read_all_features('payments'));

# Reading refused rows has a high estimated cost, and compiling that query would stall each payment
is($node->safe_psql('postgres', seeded(q{CALL play(200); SELECT pg_read_file('/proc/self/maps') ~ 'llvmjit'})),
	'f', 'screening does not start the JIT compiler');
my ($stored, $refused) = split(/\|/, $node->safe_psql('postgres',
	'SELECT count(*) FILTER (WHERE NOT refused), count(*) FILTER (WHERE refused) FROM happened'));
is($stored + $refused, 200, 'all payments are there');
cmp_ok($stored, '>', 20, '  some are stored');
cmp_ok($refused, '>', 20, '  and some refused');
is_right('one after the other');

$node->restart;
is_right('after a restart');
$node->safe_psql('postgres', seeded('CALL play(50)'));
is_right('further ones');

$node->stop('immediate');
$node->start;
$node->safe_psql('postgres', seeded('CALL play(50)'));
is_right('after a crash');

# (SQL knows rows that came late from their event time on)
is($node->safe_psql('postgres', q{
SET risk_alert.backtest_by_time = on;
SELECT b.event_key, d.key, d.value AS was, e.value AS expected
FROM risk_alert.backtest_events('payments') b JOIN payments p ON p.id = b.event_key::bigint
CROSS JOIN LATERAL jsonb_each(expected(p, true)) e JOIN LATERAL jsonb_each(b.features) d USING (key)
WHERE d.value IS DISTINCT FROM e.value ORDER BY p.at LIMIT 10}), '', 'a backtest counts refused rows, too');

my $dump = $node->basedir . '/payments.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('postgres') ], 'pg_dump');
$node->safe_psql('postgres', 'CREATE DATABASE copy');
restore($node, 'copy', $dump);
is_right('in a restored database', 'copy');
$node->safe_psql('copy', seeded('CALL play(20)'));
is_right('  and further ones', 'copy');

# Rows that no screen() sees are scored by the worker, which counts the same
$node->safe_psql('postgres', seeded(q{
SELECT risk_alert.drop_screen('payments');
CREATE TRIGGER screen BEFORE INSERT ON payments FOR EACH ROW WHEN (NEW.amount > 600)
	EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip');
CALL play(100)}));
is_right('scored by the worker');
$node->safe_psql('postgres', q{
DROP TRIGGER screen ON payments;
SELECT risk_alert.add_screen('payments', on_deny => 'skip')});

# Thousands of attempts with one card; a payment is one more
my $read = q{
BEGIN;
INSERT INTO payments (card, device, amount, at) VALUES (500, 'x', 1, now());
SELECT seq_tup_read + idx_tup_fetch FROM pg_stat_xact_all_tables WHERE relid = 'risk_alert.refused_event'::regclass;
COMMIT;
SELECT risk_alert.drain('60 s')};
$node->safe_psql('postgres', "INSERT INTO payments (card, device, amount, at) SELECT 500, 'x', 1000, now() FROM generate_series(1, 100)")
  foreach 1 .. 30;
drain($node);
$node->restart;
wait_for_worker($node);
is($node->safe_psql('postgres', $read), "9000\nt", 'the first one after a restart reads them, for three windows');
$node->safe_psql('postgres', $read);	# by now the windows follow the table
is($node->safe_psql('postgres', $read), "0\nt", '  and later ones read none') for 1 .. 2;
is($node->safe_psql('postgres', q{
SELECT features->>'r_n' FROM risk_alert.refused_events ORDER BY refused_id DESC LIMIT 1}), 3003, '  but know all');

# Nor does it read the stored ones again and again, whatever features there are
$node->safe_psql('postgres', q{
CREATE TABLE transfers (id int PRIMARY KEY, payer int, amount int, at timestamptz DEFAULT now());
CREATE INDEX ON transfers (payer, at);
INSERT INTO transfers SELECT g, 1, 1 FROM generate_series(1, 1000) g;
SELECT risk_alert.watch('transfers', event_time => 'at');
SELECT risk_alert.create_feature('transfers', 'total', entity => 'payer', aggregate => 'sum(amount)', within => '1 day');
SELECT risk_alert.create_rule('transfers', 'much', 'total > 1000', points => 100);
SELECT risk_alert.add_screen('transfers', on_deny => 'skip')});
my @reads = map { $node->safe_psql('postgres', qq{
BEGIN;
INSERT INTO transfers VALUES (1000 + $_, 1, 1);
SELECT idx_tup_fetch FROM pg_stat_xact_all_tables WHERE relid = 'transfers'::regclass;
COMMIT;
SELECT risk_alert.drain('60 s')}) } 1 .. 4;
like(one_line(join(' ', @reads)), qr/^1000 t (1000|0) t 0 t 0 t$/, 'a payer who is refused each time has his history in memory');

# Sessions at the same time, while workers are ended: what was refused in the end is what counts
{
	my $before = $node->safe_psql('postgres', 'SELECT count(*) FROM happened');
	my @sessions = map { $node->background_psql('postgres') } 1 .. 4;
	$_->query_safe(seeded(q{
CREATE PROCEDURE pg_temp.pay() LANGUAGE plpgsql AS $$ BEGIN
	FOR i IN 1..150 LOOP
		INSERT INTO payments (card, device, country, payee, email, limit_of, balance, amount, at)
		SELECT card, device, country, payee, email, limit_of, balance, amount, clock_timestamp()
		FROM some_payment(now());
		COMMIT;
	END LOOP;
END $$})) foreach @sessions;
	$_->{stdin} .= "CALL pg_temp.pay();\n" foreach @sessions;
	$_->{run}->pump_nb foreach @sessions;
	for (1 .. 5)
	{
		my $pid = worker_pid($node);
		$node->safe_psql('postgres', "SELECT pg_terminate_backend($pid)");
		wait_for_worker($node, 'postgres', $pid);
	}
	$_->query_safe('SELECT 1') foreach @sessions;
	$_->quit foreach @sessions;
	drain($node);
	is($node->safe_psql('postgres', 'SELECT count(*) FROM happened') - $before, 600, 'while workers are ended nothing is lost');
	is($node->safe_psql('postgres', $wrong_now), '', '  and all of it counts');
}

# Where the stored rows may not be read, no window can have both kinds.  It has when they may be again.
$node->safe_psql('postgres', q{
CREATE ROLE clerk;
ALTER TABLE payments OWNER TO clerk;
REVOKE ALL ON payments FROM clerk;
SELECT risk_alert.drop_screen('payments');
SELECT risk_alert.add_screen('payments', on_deny => 'skip', on_failure => 'closed');
INSERT INTO payments (card, device, amount, at) SELECT g, 'new', 1, now() FROM generate_series(601, 606) g});
drain($node);
$node->safe_psql('postgres', 'GRANT SELECT ON payments TO clerk');
is($node->safe_psql('postgres', 'SELECT count(*) FROM happened WHERE refused AND card > 600'), 6,
	'what cannot be scored is refused');
my $assess = q{SELECT features->'r_n', features->'a_n', features->'a_cards' FROM risk_alert.risk_assess('payments',
	jsonb_build_object('card', 601, 'device', 'new', 'amount', 1, 'at', clock_timestamp()))};
is($node->safe_psql('postgres', $assess), '1|2|6', '  and counts');
$node->safe_psql('postgres', q{INSERT INTO payments (card, device, amount, at) VALUES (601, 'new', 1000, now())});
drain($node);
is($node->safe_psql('postgres', $assess), '2|3|6', '  as does what is refused after it');
is(join("\n", grep { /\] ERROR/ } split(/\n/, slurp_file($node->logfile))), '', 'the worker logs no errors');

# Rows that came without a trigger, as from a dump, while the worker had no time to look
my $worker = stop_worker($node);
$node->safe_psql('postgres', q{
SET session_replication_role = replica;
INSERT INTO payments (card, device, amount, at) SELECT 700, 'y', 1, now() - interval '1 minute' FROM generate_series(1, 5);
RESET session_replication_role;
INSERT INTO payments (card, device, amount, at) VALUES (700, 'y', 1000, now())});
kill 'CONT', $worker;
drain($node);
is($node->safe_psql('postgres', q{
SELECT features->>'a_n' FROM risk_alert.risk_assess('payments', '{"card": 700, "device": "y", "amount": 1}')}), 7,
	'windows that a refused row makes have them');

$node->stop;
done_testing();
