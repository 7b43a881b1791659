# screen() counts what SQL counts at the same moment, however far the worker lags, whatever
# transactions do, and while workers are terminated and restarted.
#
# Each payment carries its expected features, computed by SQL just before; a rule refuses the
# payment if one differs.  Sessions lock their cards, so that nothing changes in between.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('windows', conf => 'risk_alert.debug_fold_events = 32');

$node->safe_psql('postgres', q{
CREATE TABLE payments (
	id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, shop text, amount numeric(12,2),
	at timestamptz NOT NULL DEFAULT clock_timestamp(),
	n int, total numeric, largest numeric, shops int, latest numeric,
	middle float8, same int, fresh bool, known timestamptz, earlier numeric, refunded numeric, reasons int);
CREATE TABLE refunds (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, reason int, amount numeric(12,2),
	at timestamptz NOT NULL DEFAULT clock_timestamp());
CREATE INDEX ON refunds (card, at);
SELECT risk_alert.watch('refunds', event_time => 'at');
CREATE INDEX ON payments (card, at);
SELECT risk_alert.watch('payments', event_time => 'at');
SELECT risk_alert.create_feature('payments', name, entity => 'card', aggregate => aggregate, within => '1 day')
FROM (VALUES ('f_n', 'count(*)'), ('f_total', 'sum(amount)'), ('f_largest', 'max(amount)'),
	('f_shops', 'count(DISTINCT shop)'), ('f_latest', 'lag(amount)'), ('f_middle', 'median(amount)'),
	('f_same', 'count_same(shop)'), ('f_fresh', 'is_new(shop)'), ('f_known', 'first_seen()')) f (name, aggregate);
SELECT risk_alert.create_feature('payments', 'f_earlier', 'card', 'sum(amount)', '1 day', delay => '0.2 s');
SELECT risk_alert.create_feature('payments', name, 'card', aggregate, '1 day', source => 'refunds')
FROM (VALUES ('f_refunded', 'sum(amount)'), ('f_reasons', 'count(DISTINCT reason)')) f (name, aggregate);
SELECT risk_alert.create_rule('payments', 'wrong', $$f_n <> n OR f_total <> total OR f_largest <> largest
	OR f_shops <> shops OR f_latest IS DISTINCT FROM latest
	OR f_middle <> middle OR f_same <> same OR f_fresh <> fresh OR f_known <> known
	OR coalesce(f_earlier, 0) <> earlier OR coalesce(f_refunded, 0) <> refunded OR f_reasons <> reasons$$, points => 100,
	reason => 'n {f_n} and not {n}; total {f_total}, {total}; largest {f_largest}, {largest}; shops {f_shops}, {shops}; latest {f_latest}, {latest}; '
		'middle {f_middle}, {middle}; same {f_same}, {same}; fresh {f_fresh}, {fresh}; known {f_known}, {known}; '
		'earlier {f_earlier}, {earlier}; refunded {f_refunded}, {refunded}; reasons {f_reasons}, {reasons}');
CREATE TRIGGER screen BEFORE INSERT ON payments FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');

CREATE PROCEDURE pay(c int) LANGUAGE plpgsql AS $$
DECLARE
	a numeric := (random() * 1000)::numeric(12,2);
	s text := 'shop ' || (random() * 20)::int;
	t timestamptz := clock_timestamp();
BEGIN
	INSERT INTO payments (card, shop, amount, n, total, largest, shops, latest, middle, same, fresh, known,
		at, earlier, refunded, reasons)
	SELECT c, s, a, count(*) + 1, coalesce(sum(amount), 0) + a, greatest(max(amount), a),
		count(DISTINCT shop) FILTER (WHERE shop <> s) + 1,
		(SELECT amount FROM payments WHERE card = c ORDER BY at DESC, id DESC LIMIT 1),
		(SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY x)
			FROM (SELECT amount FROM payments WHERE card = c UNION ALL SELECT a) u (x)),
		count(*) FILTER (WHERE shop = s) + 1, count(*) FILTER (WHERE shop = s) = 0, min(at),
		t, coalesce(sum(amount) FILTER (WHERE at <= t - interval '0.2 s'), 0),
		(SELECT coalesce(sum(amount), 0) FROM refunds WHERE card = c),
		(SELECT count(DISTINCT reason) FROM refunds WHERE card = c)
	FROM payments WHERE card = c;
END $$;

-- so many in one statement, of two cards
CREATE PROCEDURE pay_many(c int, d int, k int) LANGUAGE plpgsql AS $$
BEGIN
	INSERT INTO payments (card, shop, amount, n, total, largest, shops, latest)
	SELECT new.card, 'many', new.amount, old.n + row_number() OVER w, old.total + sum(new.amount) OVER w,
		greatest(old.largest, max(new.amount) OVER w), old.shops + 1, coalesce(lag(new.amount) OVER w, old.latest)
	FROM (SELECT i, CASE WHEN random() < 0.7 THEN c ELSE d END AS card, (random() * 1000)::numeric(12,2) AS amount
		FROM generate_series(1, k) i OFFSET 0) new,
	LATERAL (SELECT count(*) AS n, coalesce(sum(amount), 0) AS total, max(amount) AS largest,
			count(DISTINCT shop) FILTER (WHERE shop <> 'many') AS shops,
			(SELECT amount FROM payments WHERE card = new.card ORDER BY at DESC, id DESC LIMIT 1) AS latest
		FROM payments WHERE card = new.card) old
	WINDOW w AS (PARTITION BY new.card ORDER BY i) ORDER BY i;
END $$;

-- a payment of that card, at random: often the latest, which the worker may not have seen
CREATE FUNCTION one_of(c int) RETURNS bigint LANGUAGE sql AS $$
	SELECT id FROM payments WHERE card = c ORDER BY CASE WHEN (SELECT random() < 0.5) THEN -id ELSE random() END LIMIT 1 $$;

-- one change of a payment or refund of card c, which may move it to card d
CREATE PROCEDURE change(c int, d int) LANGUAGE plpgsql AS $$
DECLARE
	payment bigint := one_of(c);
	refund bigint := (SELECT id FROM refunds WHERE card = c ORDER BY random() LIMIT 1);
BEGIN
	CASE (random() * 11)::int
	WHEN 0 THEN DELETE FROM payments WHERE id = payment;
	WHEN 1 THEN UPDATE payments SET card = d WHERE id = payment;
	WHEN 2 THEN UPDATE payments SET at = at - random() * interval '1 s' WHERE id = payment;
	WHEN 3 THEN UPDATE payments SET shop = 'shop ' || (random() * 30)::int WHERE id = payment;
	WHEN 4, 5 THEN UPDATE payments SET amount = (random() * 1100)::numeric(12,2) WHERE id = payment;
	WHEN 6 THEN DELETE FROM refunds WHERE id = refund;
	WHEN 7 THEN UPDATE refunds SET card = d, at = at - random() * interval '1 s' WHERE id = refund;
	WHEN 8 THEN UPDATE refunds SET amount = amount + 1, reason = random() * 200 WHERE id = refund;
	ELSE
		INSERT INTO refunds (card, reason, amount, at)
		SELECT c, random() * 200, random() * 100, clock_timestamp() - random() ^ 4 * interval '1 s' FROM generate_series(1, 5);
	END CASE;
END $$;

CREATE PROCEDURE anything() LANGUAGE plpgsql AS $$
DECLARE
	c int := (random() * 9)::int;
	d int := c + 1 + (random() * 3)::int;
BEGIN
	PERFORM pg_advisory_xact_lock(c), pg_advisory_xact_lock(d);
	CASE (random() * 23)::int
	WHEN 0 THEN
		CALL pay(c); CALL pay(d); CALL pay(c);
	WHEN 1, 8, 9, 10 THEN
		CALL change(c, d);
	WHEN 2, 11 THEN
		CALL change(c, d); CALL pay(c); CALL change(c, d); CALL change(c, d); CALL pay(d);
	WHEN 3 THEN
		CALL change(c, d);
		BEGIN
			CALL change(c, d); CALL pay(c); CALL change(c, d);
			RAISE division_by_zero;
		EXCEPTION WHEN division_by_zero THEN
			CALL pay(c);
		END;
	WHEN 4 THEN
		CALL pay(c);
		BEGIN
			CALL pay(c); CALL pay(d);
			RAISE division_by_zero;
		EXCEPTION WHEN division_by_zero THEN
			CALL pay(d);
		END;
	WHEN 5 THEN
		CALL pay(c); CALL change(c, d); CALL pay(d);
		ROLLBACK;
	WHEN 6 THEN
		CALL pay_many(c, d, 30);
	WHEN 7 THEN
		-- a transaction with many payments, some of them undone, changed or deleted
		FOR i IN 1 .. 12 LOOP
			CALL pay(c); CALL pay(d);
			IF random() < 0.1 THEN
				BEGIN
					CALL pay_many(c, d, 5);
					RAISE division_by_zero;
				EXCEPTION WHEN division_by_zero THEN
					NULL;
				END;
			ELSIF random() < 0.2 THEN
				CALL change(c, d);
			END IF;
		END LOOP;
	ELSE
		CALL pay(c);
	END CASE;
END $$;
});

my $seed = seed();

# Several sessions do so many things each; while they do, something happens.  What went wrong?
sub payments
{
	my ($n, $meanwhile) = @_;
	my @clients;

	for my $i (1 .. 4)
	{
		my $file = write_file($node->basedir . "/client$i.sql", 'SELECT setseed(1.0 / ' . $seed++ . ");\n" . "CALL anything();\n" x $n);
		my $err = '';
		push @clients, { run => IPC::Run::start([ 'psql', '-qXAt', '-f', $file, $node->connstr('postgres') ], '>', '/dev/null', '2>', \$err), err => \$err };
	}
	$meanwhile->() if $meanwhile;
	$_->{run}->finish for @clients;
	return join('', map { ${ $_->{err} } } @clients);
}

my $worker;
foreach my $mode ('serial', 'pending', 'committed')
{
	$node->safe_psql('postgres', qq{
TRUNCATE payments, refunds;
CREATE OR REPLACE TRIGGER screen BEFORE INSERT ON payments FOR EACH ROW
	EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=$mode')});
	is(payments(120), '', "$mode: the worker follows");
	$worker = stop_worker($node);
	is(payments(80), '', "$mode: the worker stands still");
	kill('CONT', $worker);
	is(payments(60), '', "$mode: the worker catches up");
}
is(payments(150, sub {
	for (1 .. 5)
	{
		my $pid = wait_for_worker($node);
		kill('TERM', $pid);
		wait_for_worker($node, 'postgres', $pid);
	}
}), '', 'workers end and begin');
drain($node);

# The last worker may have begun after those payments, with an empty cache
payments(10);
drain($node);
payments(10);
my $hits = $node->safe_psql('postgres', q{SELECT sum(hits) FROM risk_alert.stat_features WHERE stream = 'payments'});
cmp_ok($hits, '>', 0, 'windows were read from memory');
is($node->safe_psql('postgres', q{
INSERT INTO payments (card, amount, n, total, largest, shops) VALUES (1000, 1, 1, 1, 1, 0) RETURNING card}), 1000, 'a right number passes');
like(($node->psql('postgres', q{
INSERT INTO payments (card, amount, n, total, largest, shops) VALUES (1001, 1, 2, 1, 1, 0)}))[2], qr/n 1 and not 2/, 'and a wrong one does not');

# A table whose trigger was made while the worker was behind, or away for a while
$worker = stop_worker($node);
$node->safe_psql('postgres', q{
DROP TRIGGER screen ON payments;
CALL pay(2000);
CALL pay(2000);
CREATE TRIGGER screen BEFORE INSERT ON payments FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=committed')});
is(($node->psql('postgres', 'CALL pay(2000)'))[2], '', 'what was stored before there was a trigger counts');
$node->safe_psql('postgres', 'TRUNCATE payments');
is(($node->psql('postgres', 'CALL pay(2000)'))[2], '', 'what was truncated does not');
kill('CONT', $worker);
drain($node);
is(($node->psql('postgres', 'CALL pay(2000)'))[2], '', 'nor later');

# So many rows that they are not noted one by one
$worker = stop_worker($node);
$node->safe_psql('postgres', q{
ALTER TABLE payments DISABLE TRIGGER screen;
INSERT INTO payments (card, amount) SELECT 3000 + i % 2, 1 FROM generate_series(1, 20001) i;
ALTER TABLE payments ENABLE TRIGGER screen;
CALL pay(3000);
CALL pay(3001);
DELETE FROM payments WHERE card IN (3000, 3001) AND amount = 1});
is(($node->psql('postgres', 'CALL pay(3000); CALL pay(3001)'))[2], '', 'many rows at once');
kill('CONT', $worker);
drain($node);
is(($node->psql('postgres', 'CALL pay(3000); CALL pay(3001)'))[2], '', 'and later');

# Features come and go while a transaction is open
sub with_feature { return "SELECT risk_alert.create_feature('payments', 'of_$_[0]', entity => 'card', aggregate => 'sum($_[0])', within => '1 day')" }
$node->safe_psql('postgres', 'CALL pay(4000)');
drain($node);
my $session = $node->background_psql('postgres');
$session->query_safe('BEGIN; CALL pay(4000)');
$node->safe_psql('postgres', with_feature('id'));
for (1 .. 3)
{
	$node->safe_psql('postgres', 'CALL pay(4000)');
	drain($node);
}
$worker = stop_worker($node);
$session->query_safe('COMMIT');
is(($node->psql('postgres', 'CALL pay(4000)'))[2], '', 'what was stored before there was a feature, and committed later');
kill('CONT', $worker);
drain($node);
$session->query_safe('BEGIN; CALL pay(4000); ' . with_feature('n') . "; CALL pay_many(4000, 4001, 10); SELECT risk_alert.drop_feature('payments', 'of_n')");
is($session->query('CALL pay(4000)'), '', 'what was stored while the transaction had a feature of its own');
$worker = stop_worker($node);
$session->query_safe('COMMIT');
is(($node->psql('postgres', 'CALL pay(4000)'))[2], '', 'others count it, too');
kill('CONT', $worker);
drain($node);

# A payment that happens now counts what was committed since its transaction began, by local time, too
$node->safe_psql('postgres', q{
CREATE TABLE local (id int PRIMARY KEY, card int, at timestamp NOT NULL DEFAULT now(), score int);
CREATE INDEX ON local (card, at);
SELECT risk_alert.watch('local', event_time => 'at');
SELECT risk_alert.create_feature('local', 'f_n', entity => 'card', aggregate => 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('local', 'second', $$f_n = 2 AND at::text <> ''$$, points => 2);
SELECT risk_alert.add_screen('local', 'score')});
$session->query_safe(q{SET TimeZone = 'Asia/Tokyo'; BEGIN});
$session->query_safe('SELECT now()');
$node->safe_psql('postgres', q{SET TimeZone = 'Asia/Tokyo'; INSERT INTO local VALUES (1, 1)});
is($session->query_safe('INSERT INTO local VALUES (2, 1) RETURNING score'), 2, 'by local time');
$session->query_safe('COMMIT');
$session->quit;

$node->stop;
done_testing();
