# Random references, sources and payments: the worker, a screen and risk_assess() compute the
# values that plain SQL joins give, also with a lagging or stopped worker and across crashes.
# A rule with a wait fires once for each event that is due, and never for a deleted row.
#
# The expected values must not depend on how the worker forms its batches.  Therefore each round
#	1. changes the referenced tables, the logins and old payments, while no payment is queued;
#	2. inserts unsorted and late payments in a single transaction;
#	3. inserts further payments in the order of time, in several transactions;
#	4. waits until they are scored, and compares before anything else changes.

use strict;
use warnings FATAL => 'all';

use List::Util qw(shuffle);
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;
use Time::HiRes ();

my $node = new_node('joined', conf => "risk_alert.workers = 2\nrisk_alert.batch_size = 20\nrisk_alert.debug_fold_events = 8\njit = off");

# Another seed makes other rows: RISK_ALERT_SEED=17
seed();

sub sql { return $node->safe_psql('postgres', $_[0]); }
sub pick { return $_[ rand @_ ]; }
sub number { return $_[0] + int rand($_[1] - $_[0] + 1); }
sub or_null { return rand() < 0.05 ? 'NULL' : $_[0]; }

# Both streams get the same rows, but "screened" has a screen
my @streams = ('payments', 'screened');

sql(q{
CREATE TABLE accounts (id int PRIMARY KEY, holder int);
CREATE TABLE bins (id int PRIMARY KEY, low int, high int, brand int);
CREATE TABLE networks (cidr cidr PRIMARY KEY, country int);
CREATE TABLE rates (currency int, since timestamptz, usd numeric(6,3), PRIMARY KEY (currency, since));
CREATE TABLE logins (id int PRIMARY KEY, user_id int, ip inet, ok bool, at timestamptz);
CREATE INDEX ON logins (user_id, at);
});
sql(qq{
CREATE TABLE $_ (id int PRIMARY KEY, card int, account int, bin_no int, ip inet, currency int,
	amount numeric(8,2), at timestamptz);
CREATE INDEX ON $_ (card, at);
CREATE INDEX ON $_ (account, at);
CREATE INDEX ON $_ (currency, at);
}) foreach @streams;

# New streams go to the two workers in turn, so the second worker gets only the logins
sql(q{
SELECT risk_alert.watch('payments', event_time => 'at', suppress => '0', review_at => 1);
SELECT risk_alert.watch('logins', event_time => 'at');
SELECT risk_alert.watch('screened', event_time => 'at', suppress => '0', review_at => 1);
SELECT risk_alert.create_reference('logins', 'origin', table_name => 'networks',
	match => 'event.ip <<= origin.cidr', order_by => 'masklen(origin.cidr) DESC');
SELECT risk_alert.create_feature('logins', 'n', 'user_id', 'count(*)', '1 hour');
});
sql(qq{
SELECT risk_alert.create_reference('$_', 'acct', table_name => 'accounts', match => 'acct.id = event.account');
SELECT risk_alert.create_reference('$_', 'bin', table_name => 'bins',
	match => 'event.bin_no BETWEEN bin.low AND bin.high', order_by => 'bin.high - bin.low');
SELECT risk_alert.create_reference('$_', 'net', table_name => 'networks',
	match => 'event.ip <<= net.cidr', order_by => 'masklen(net.cidr) DESC');
SELECT risk_alert.create_reference('$_', 'fx', table_name => 'rates',
	match => 'fx.currency = event.currency', valid_from => 'since');
SELECT risk_alert.create_feature('$_', 'usd_sum', 'card', 'sum(amount * fx.usd)', '1 hour');
SELECT risk_alert.create_feature('$_', 'abroad', 'card', 'count(*)', '1 hour', filter => 'net.country > 2');
SELECT risk_alert.create_feature('$_', 'holder_sum', 'acct.holder', 'sum(amount)', '1 hour');
SELECT risk_alert.create_feature('$_', 'failures', source => 'logins', entity => 'user_id', lookup => 'card',
	aggregate => 'count(*)', filter => 'NOT ok', within => '1 hour');
SELECT risk_alert.create_feature('$_', 'countries', source => 'logins', entity => 'user_id', lookup => 'acct.holder',
	aggregate => 'count(DISTINCT origin.country)', within => '20 minutes');
SELECT risk_alert.create_feature('$_', 'distance', entity => 'card', within => '1 hour', last => 3,
	aggregate => 'sum(abs(amount - event.amount))', include_current => false);
SELECT risk_alert.create_feature('$_', 'last_usd', entity => 'card', within => '1 hour', last => 2,
	aggregate => 'sum(amount * fx.usd)', filter => 'currency = event.currency');
SELECT risk_alert.create_rule('$_', 'always', 'num_nulls(acct.holder, bin.brand, net.country, fx.usd, usd_sum, abroad,
	holder_sum, failures, countries, distance, last_usd) >= 0', points => 1);
}) foreach @streams;
sql(q{SELECT risk_alert.add_screen('screened')});

my @values = qw(acct.holder bin.brand net.country fx.usd usd_sum abroad holder_sum failures countries distance last_usd);

# The oracle.  The three ways of scoring differ only in the payments p that count for an event e.
my %counts = (
	worker => '(p.at, p.id) <= (e.at, e.id)',
	screen => 'p.at <= e.at AND p.id <= e.id',
	assess => 'p.at <= e.at');

sql(q{
CREATE VIEW joined AS
SELECT p.*,
	(SELECT holder FROM accounts WHERE id = p.account) AS holder,
	(SELECT brand FROM bins WHERE p.bin_no BETWEEN low AND high ORDER BY high - low, id LIMIT 1) AS brand,
	(SELECT country FROM networks WHERE p.ip <<= cidr ORDER BY masklen(cidr) DESC LIMIT 1) AS country,
	(SELECT usd FROM rates WHERE currency = p.currency AND since <= p.at ORDER BY since DESC LIMIT 1) AS usd
FROM payments p;
CREATE TABLE compared (way text, name text, value jsonb)});
foreach my $way (sort keys %counts)
{
	my $window = "p.at > e.at - interval '1 hour' AND $counts{$way}";

	sql(qq{
CREATE VIEW expected_$way AS
WITH j AS MATERIALIZED (SELECT * FROM joined)
SELECT e.id, jsonb_build_object(
	'acct.holder', e.holder, 'bin.brand', e.brand, 'net.country', e.country, 'fx.usd', e.usd,
	'usd_sum', (SELECT sum(amount * usd) FROM j p WHERE p.card = e.card AND $window),
	'abroad', (SELECT count(*) FROM j p WHERE p.card = e.card AND p.country > 2 AND $window),
	'holder_sum', (SELECT sum(amount) FROM j p WHERE p.holder = e.holder AND $window),
	'failures', (SELECT count(*) FROM logins l
		WHERE l.user_id = e.card AND NOT ok AND l.at > e.at - interval '1 hour' AND l.at <= e.at),
	'countries', (SELECT count(DISTINCT (SELECT country FROM networks WHERE l.ip <<= cidr ORDER BY masklen(cidr) DESC LIMIT 1))
		FROM logins l WHERE l.user_id = e.holder AND l.at > e.at - interval '20 minutes' AND l.at <= e.at),
	'distance', (SELECT sum(abs(amount - e.amount)) FROM (SELECT amount FROM j p
		WHERE p.card = e.card AND p.id <> e.id AND $window ORDER BY p.at DESC, p.id DESC LIMIT 3) latest),
	'last_usd', (SELECT sum(amount * usd) FROM (SELECT amount, usd FROM j p
		WHERE p.card = e.card AND p.currency = e.currency AND $window
		ORDER BY p.id = e.id DESC, p.at DESC, p.id DESC LIMIT 2) latest)) AS features
FROM j e});
}

my %actual = (
	worker => q{SELECT event_key::int AS id, features FROM risk_alert.alerts WHERE stream = 'payments'},
	screen => q{SELECT event_key::int AS id, features FROM risk_alert.alerts WHERE stream = 'screened'},
	assess => q{SELECT id, (risk_alert.risk_assess(p)).features FROM payments p});

# Times are whole minutes, so that many are equal or lie on the edge of a window
my $minute = 0;
my $last_payment = 0;
my $last_login = 0;

# Compare every value of the payments from id $first on.  A missing or second alert also fails.
sub compare
{
	my ($way, $first, $claim) = @_;
	my $names = join(',', @values);

	is(sql(qq{
CREATE TEMP TABLE pairs AS
WITH e AS MATERIALIZED (SELECT * FROM expected_$way WHERE id >= $first),
	a AS MATERIALIZED (SELECT * FROM ($actual{$way}) a WHERE id >= $first)
SELECT id, name, a.features -> name AS got, e.features -> name AS expected
FROM e FULL JOIN a USING (id), unnest('{$names}'::text[]) name;
INSERT INTO compared SELECT DISTINCT '$way', name, expected FROM pairs;
SELECT count(*) FROM pairs;
SELECT * FROM pairs WHERE got IS DISTINCT FROM expected ORDER BY id, name LIMIT 10}),
		($last_payment - $first + 1) * @values, "$claim: $way");
	return;
}

sub time_at { return "timestamptz '2026-01-01Z' + interval '$_[0] minutes'"; }
sub address { return or_null(sprintf("'10.0.%d.%d'", number(0, 4), number(0, 255))); }
sub amount { return or_null(number(1, 50000) / 100); }

# For each referenced table: a random row, and random assignments that also change keys and ranges
my %row = (
	accounts => sub { return number(1, 25) . ', ' . or_null(number(1, 6)); },
	bins => sub {
		my $low = number(0, 90);
		return join(', ', number(1, 25), $low, or_null($low + pick(0, 5, 5, 20, 40)), number(1, 9));
	},
	networks => sub {
		return sprintf("network('10.0.%d.%d/%d'), %s", number(0, 3), number(0, 255), pick(23 .. 27), or_null(number(1, 5)));
	},
	rates => sub {
		return join(', ', number(1, 3), time_at($minute + number(-70, 20)), or_null(number(500, 2000) / 1000));
	});
my %columns = (accounts => 'id, holder', bins => 'id, low, high, brand', networks => 'cidr, country',
	rates => 'currency, since, usd');
my %value = (accounts => 'holder', bins => 'brand', networks => 'country', rates => 'usd');
my @tables = sort keys %row;

sub insert_rows
{
	my ($table, $n) = @_;
	return "INSERT INTO $table VALUES " . join(', ', map { '(' . $row{$table}->() . ')' } 1 .. $n) . " ON CONFLICT DO NOTHING;\n";
}

# A condition that selects one row of the table, the same for the same seed
sub random_row
{
	my ($table) = @_;
	return "ctid = (SELECT ctid FROM $table t ORDER BY md5(t::text || " . number(1, 1e6) . ') LIMIT 1)';
}

sub change_reference
{
	my ($table) = @_;
	my $where = random_row($table);

	return pick(
		insert_rows($table, 2),
		"UPDATE $table SET $value{$table} = " . number(1, 6) . " WHERE $where;\n",
		"DO \$\$ BEGIN UPDATE $table SET ($columns{$table}) = (" . $row{$table}->() . ") WHERE $where;\n"
		  . "EXCEPTION WHEN unique_violation THEN NULL; END \$\$;\n",
		"DELETE FROM $table WHERE $where;\n");
}

sub change_logins
{
	my @rows = map {
		sprintf('(%d, %s, %s, %s, %s)', ++$last_login, or_null(number(1, 8)), address(), pick('true', 'false'),
			time_at($minute + number(-30, 25)))
	} 1 .. 8;
	my $recent = sub { return 'id = ' . ($last_login - number(0, 60)); };
	my $assignment = pick('ok = NOT ok', 'user_id = ' . number(1, 8), 'ip = ' . address(),
		'at = ' . time_at($minute - number(0, 70)));

	return 'INSERT INTO logins VALUES ' . join(', ', @rows) . ";\n"
	  . "UPDATE logins SET $assignment WHERE " . $recent->() . ";\n"
	  . 'DELETE FROM logins WHERE ' . $recent->() . ";\n";
}

# Update a payment of an earlier round
sub change_payment
{
	my $id = $last_payment - number(0, 100);
	my $assignment = pick('amount = ' . amount(), 'account = ' . number(1, 25), 'currency = ' . number(1, 3),
		'ip = ' . address());

	return join('', map { "UPDATE $_ SET $assignment WHERE id = $id;\n" } @streams);
}

# Insert one payment for each of the given minutes
sub insert_payments
{
	my $rows = join(', ', map {
		'(' . join(', ', ++$last_payment, or_null(number(1, 8)), or_null(number(1, 25)), or_null(number(0, 110)),
			address(), or_null(number(1, 3)), amount(), time_at($_)) . ')'
	} @_);

	return join('', map { "INSERT INTO $_ VALUES $rows;\n" } @streams);
}

# Commit the statements, or roll them back in one of two ways
sub transaction
{
	my ($statements) = @_;
	return pick(("BEGIN; $statements COMMIT;\n") x 4, "BEGIN; $statements ROLLBACK;\n",
		"BEGIN; SAVEPOINT s; $statements ROLLBACK TO s; COMMIT;\n");
}

# The statements of steps 1 to 3.  The tables in @truncated are emptied and filled again.
sub round_script
{
	my (@truncated) = @_;
	my @changes = (
		(map { transaction(change_reference(pick(@tables))) } 1 .. 12),
		(map { transaction(change_logins()) } 1 .. 6),
		(map { transaction(change_payment()) } 1 .. 3),
		(map { "TRUNCATE $_;\n" . insert_rows($_, 25) } @truncated),
		'BEGIN; TRUNCATE ' . pick(@tables) . "; ROLLBACK;\n");

	# The screen must also see the changes of its own transaction
	my $script = join('', shuffle(@changes)) . "BEGIN;\n" . change_reference(pick(@tables)) . change_logins()
	  . insert_payments(map { $minute - pick(0, number(0, 5), number(0, 70)) } 1 .. 30) . "COMMIT;\n";

	$script .= "BEGIN;\n" . insert_payments(map { $minute += pick(0, 0, 1) } 1 .. 10) . "COMMIT;\n" foreach 1 .. 5;
	return $script;
}

sub queued
{
	return sql("SELECT queued FROM risk_alert.stat_streams WHERE stream = '$_[0]'");
}

# A query that counts the worker's alerts for the last payment
sub count_last_alerts
{
	return "SELECT count(*) FROM ($actual{worker}) a WHERE id = $last_payment";
}

sub kill_worker
{
	my ($pid) = @_;

	kill('KILL', $pid) or die "could not kill the worker: $!";
	wait_for_worker($node, 'postgres', $pid);
	wait_for_restart($node);
	return;
}

# The ways to run a round's script
my %play = (
	'undisturbed' => sub { sql($_[0]); },
	'stopped worker' => sub {
		my ($script, $claim) = @_;
		my $pid = stop_worker($node);

		sql($script);
		cmp_ok(queued('payments'), '>=', 80, "$claim: the payments are queued");
		kill('CONT', $pid);
	},
	'lagging source' => sub {
		my ($script, $claim) = @_;
		my $pid = wait_for { sql(q{SELECT pid FROM pg_stat_activity WHERE backend_type LIKE 'risk_alert worker _%'}) }
		'the second worker';

		RiskAlert::_stop_asleep($node, $pid);
		sql($script);
		wait_until($node, count_last_alerts(), 1);
		cmp_ok(queued('logins'), '>=', 8, "$claim: the payments are scored while logins are queued");
		kill('CONT', $pid);
	},
	'kill -9' => sub {
		my ($script, $claim) = @_;
		my $pid = stop_worker($node);

		sql($script);
		cmp_ok(queued('payments'), '>=', 80, "$claim: the payments are queued");
		kill_worker($pid);
	},
	'immediate stop' => sub {
		my ($script, $claim) = @_;
		my $pid = stop_worker($node);

		# The lock lets the worker apply the other changes, but not the payments
		sql("$script BEGIN; LOCK payments, screened; PREPARE TRANSACTION 'hold'");
		kill('CONT', $pid);
		$node->stop('immediate');
		$node->start;
		is(sql(count_last_alerts()), 0, "$claim: the last payment is not scored yet");
		sql(q{ROLLBACK PREPARED 'hold'});
	});

sql(join('', map { insert_rows($_, 25) } @tables));

# Each table is truncated in one of the rounds
my @rounds = ('undisturbed', shuffle((sort keys %play) x 2), 'undisturbed');
my %truncated;
@truncated{ (shuffle(1 .. $#rounds))[ 0 .. $#tables ] } = @tables;
foreach my $round (0 .. $#rounds)
{
	my $first = $last_payment + 1;
	my $claim = "round $round, $rounds[$round]";

	$play{ $rounds[$round] }->(round_script($truncated{$round} // ()), $claim);
	drain($node);
	compare('worker', $first, $claim);
	compare('screen', $first, $claim);

	# Older payments have other values by now
	compare('assess', $round ? $first - 40 : $first, $claim);
}

is(sql(q{
SELECT count(*) FROM (SELECT FROM compared WHERE value NOT IN ('null', '0')
	GROUP BY way, name HAVING count(DISTINCT value) >= 3) varied}),
	keys(%counts) * @values, 'each value took several values other than NULL and 0');
is(sql(q{SELECT count(DISTINCT name) FROM compared WHERE name LIKE '%.%' AND value = 'null'}), 4,
	'each reference was also NULL');
is(sql(qq{
SET enable_nestloop = off;
SELECT bool_or(w.features <> s.features), bool_or(w.features <> a.features)
FROM expected_worker w JOIN expected_screen s USING (id) JOIN expected_assess a USING (id)
WHERE id > $last_payment - 80}),
	't|t', 'late rows and equal times distinguish the three ways of scoring');

# So many events are answered from copies of the referenced tables
is(sql(qq{
SELECT count(risk_alert.risk_score(p)) FROM payments p WHERE id > $last_payment - 80;
SELECT count(*) >= 4 FROM pg_backend_memory_contexts WHERE name = 'risk_alert reference copy'}),
	"80\nt", 'a session has copies of the referenced tables');
sql(q{SELECT pg_log_backend_memory_contexts(pid) FROM pg_stat_activity WHERE backend_type LIKE 'risk_alert worker%'});
ok(wait_for_logged($node, 'risk_alert reference copy: \d+ total', 4), 'and so have the workers');

# A rule that waits
sql(q{
CREATE TABLE orders (id serial PRIMARY KEY, attempt int, kind text, at timestamptz);
CREATE TABLE deleted (LIKE orders);
SELECT risk_alert.watch('orders', event_time => 'at', suppress => '0', review_at => 1);
SELECT risk_alert.create_rule('orders', 'waited', 'id > 0', points => 1, wait => '2 seconds')});

my $fired = q{SELECT event_key::int AS id, wait FROM risk_alert.alert_events WHERE stream = 'orders'};
my $attempt = 0;

# Insert orders, delete some after the worker has seen them, and interrupt the server.  Some orders
# are overdue, some fall due around the interruption, and the others afterwards.  Return whether
# the machine was fast enough that these were not due yet.
sub interrupt_wait
{
	my ($interrupt) = @_;
	my $delay = $attempt++;
	my $rows = join(', ', map { ("('overdue', -60)", "('soon', " . -rand(2) . ')', "('later', $delay)") } 1 .. 20);

	sql("INSERT INTO orders (attempt, kind, at) SELECT $attempt, kind, now() + s * interval '1 s' FROM (VALUES $rows) v (kind, s)");
	drain($node);
	my $due = sql(qq{
WITH d AS (DELETE FROM orders WHERE attempt = $attempt AND kind = 'later' AND id % 4 = @{[ number(0, 3) ]} RETURNING *)
INSERT INTO deleted SELECT * FROM d;
SELECT extract(epoch FROM min(at)) + 2 FROM deleted WHERE attempt = $attempt});

	return $interrupt->() < $due;
}

# Each returns a time at which the old worker had ended
my %interrupt = (
	'kill -9' => sub {
		my $pid = wait_for_worker($node);

		kill('KILL', $pid) or die "could not kill the worker: $!";
		wait_for { !kill(0, $pid) } 'the worker to end';
		my $ended = Time::HiRes::time();
		wait_for_worker($node, 'postgres', $pid);
		return $ended;
	},
	'restart' => sub {
		$node->stop('fast');
		my $ended = Time::HiRes::time();
		$node->start;
		return $ended;
	});

foreach my $how (sort keys %interrupt)
{
	wait_for { interrupt_wait($interrupt{$how}) } 'an interruption before the orders are due';

	# Neither an event nor drain() wakes the worker here
	wait_until($node, "SELECT NOT EXISTS (SELECT id FROM orders EXCEPT SELECT id FROM ($fired) f)");
	drain($node);
	is_same_data(sql("SELECT id, wait FROM ($fired) f WHERE id NOT IN (SELECT id FROM deleted) ORDER BY id"),
		sql(q{SELECT id, interval '2 seconds' FROM orders ORDER BY id}), "$how: the rule fires once for each order");
	is(sql("SELECT count(*), count(f.id) FROM deleted LEFT JOIN ($fired) f USING (id) WHERE attempt = $attempt"),
		'5|0', "$how: and not for the deleted ones");
}
is(sql(q{
SELECT bool_and(raised_at >= event_time + interval '2 seconds') FROM risk_alert.alerts WHERE stream = 'orders'}),
	't', 'no alert is raised before its time');

# Raising an alert is idempotent, so a second evaluation would show only here
is(sql(q{SELECT repeated FROM risk_alert.stat_streams WHERE stream = 'orders'}), 0, 'no order was scored again');
unlike(slurp_file($node->logfile), qr/PANIC|TRAP|signal (6|11)/, 'nothing crashed but what was killed');

$node->stop;
done_testing();
