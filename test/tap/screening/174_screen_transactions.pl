# Limits hold whatever kind of transaction pays, and whatever else it does.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('limits');

# A table with a limit of 1,000 a day and card; "at" is the definition of its event time
sub payments
{
	my ($table, $options, %option) = @_;
	my $at = $option{at} // 'timestamptz NOT NULL DEFAULT now()';
	my $events = $option{events} // 'INSERT';
	my $filter = $option{filter} // 'NULL';
	my $within = $option{within} // '1 day';

	$node->safe_psql('postgres', qq{
CREATE TABLE $table (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, amount numeric, at $at, decision text);
CREATE INDEX ON $table (card, at);
SELECT risk_alert.watch('$table', event_time => 'at');
SELECT risk_alert.create_feature('$table', 'total', entity => 'card', aggregate => 'sum(amount)', filter => $filter, within => '$within');
SELECT risk_alert.create_rule('$table', 'limit', 'total > 1000', points => 100, reason => '{total}');
CREATE TRIGGER screen BEFORE $events ON $table FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', $options)});
	return;
}

sub pay { my ($table, $card, $amount) = @_; return "INSERT INTO $table (card, amount) VALUES ($card, $amount) RETURNING decision" }

my $one = session($node);
my $two = session($node);

# Who began earlier, and pays later, counts what was paid since, though its event time is older
{
	my %at = (
		seconds => 'timestamptz(0) NOT NULL DEFAULT now()',
		local_time => 'timestamp NOT NULL DEFAULT now()',
		utc => q{timestamp(3) NOT NULL DEFAULT (now() AT TIME ZONE 'UTC')},
		days => 'date NOT NULL DEFAULT current_date');

	foreach my $table (sort keys %at)
	{
		# if midnight passes between the two payments, their dates are a whole day apart
		payments($table, q{'on_deny=mark'}, at => $at{$table}, within => $table eq 'days' ? '2 days' : '1 day');
		foreach my $zone ('UTC', 'America/New_York', 'Asia/Tokyo')
		{
			my $card = length $zone;

			$_->query_safe("SET timezone = '$zone'") foreach $one, $two;

			# begin in the first half of a second: then its time is rounded down
			$one->query_safe(q{DO $$ BEGIN WHILE extract(microseconds FROM clock_timestamp())::int % 1000000 > 300000 LOOP END LOOP; END $$}) if $table eq 'seconds';
			$one->query_safe('BEGIN');
			$two->query_safe(q{DO $$ BEGIN WHILE extract(microseconds FROM clock_timestamp())::int % 1000000 < 600000 LOOP END LOOP; END $$}) if $table eq 'seconds';
			is(answer($two, pay($table, $card, 600)), 'approve', "$table, $zone: one payment fits");
			is(answer($one, pay($table, $card, 600)), 'deny', "$table, $zone: and no second one, by a transaction that began before");
			$one->query_safe('COMMIT');
		}
	}
	$_->query_safe('RESET timezone') foreach $one, $two;
}

# Alerts of a transaction with a snapshot of its own go into one that others have changed since
payments('alerting', q{'on_deny=mark'});
$node->safe_psql('postgres', pay('alerting', 1, 2000));
foreach my $level ('REPEATABLE READ', 'SERIALIZABLE')
{
	$one->query_safe("BEGIN ISOLATION LEVEL $level; SELECT 1");
	$two->query_safe(pay('alerting', 1, 1));
	is(answer($one, pay('alerting', 1, 1)), 'deny', "$level: a payment is stored, though another one has changed their alert");
	is(answer($one, 'COMMIT'), '', "$level: and committed");

	# the worker adds it to the alert; a payment that found the alert locked would raise another
	drain($node);
}
is($node->safe_psql('postgres', q{SELECT count(*), sum(events) FROM risk_alert.alerts WHERE stream = 'alerting'}), '1|5', 'all in one alert');

# A trigger of our table of alerts that pays
payments('first', q{'on_deny=mark'});
payments('second', q{'on_deny=mark'});
my $first = $node->safe_psql('postgres', q{SELECT stream_id FROM risk_alert.stream WHERE name = 'first'});
$node->safe_psql('postgres', qq{
CREATE FUNCTION pay_again() RETURNS trigger LANGUAGE plpgsql AS \$\$
BEGIN
	INSERT INTO public.second (card, amount) SELECT n, 2000 FROM generate_series(1, 3) n;
	RETURN NULL;
END \$\$;
CREATE TRIGGER pay_again AFTER INSERT ON risk_alert.alert FOR EACH ROW WHEN (NEW.stream_id = $first)
	EXECUTE FUNCTION pay_again()});
is(answer($one, pay('first', 1, 2000)), 'deny', 'an alert by whose trigger other payments are made, with alerts of their own');
$node->safe_psql('postgres', 'DROP TRIGGER pay_again ON risk_alert.alert');
drain($node);
is($node->safe_psql('postgres', q{SELECT stream, count(*) FROM risk_alert.alert_events WHERE stream IN ('first', 'second') GROUP BY 1 ORDER BY 1}),
	"first|1\nsecond|3", 'each has its alert');

# What counts is the row as it was stored: with the decision that screen() has written, and with what
# later triggers have made of it
payments('approved', q{'on_deny=mark'}, filter => q{'decision IS DISTINCT FROM ''deny'''});
payments('doubled', q{'on_deny=mark'});
$node->safe_psql('postgres', q{
CREATE FUNCTION double_amount() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.amount := 2 * NEW.amount; RETURN NEW; END';
CREATE TRIGGER then_double BEFORE INSERT ON doubled FOR EACH ROW EXECUTE FUNCTION double_amount()});
foreach my $table ('approved', 'doubled')
{
	# with a window in memory, and twice, since only the second time it is known to be complete
	foreach (1 .. 2)
	{
		$node->safe_psql('postgres', pay($table, 1, 1));
		drain($node);
	}
}
is(answer($one, 'BEGIN; ' . pay('approved', 1, 1600)), 'deny', 'a payment that is denied');
is(answer($one, pay('approved', 1, 600)), 'approve', 'does not count, as the feature has it');
is(answer($one, pay('doubled', 1, 450)), 'approve', 'a payment of 450, which a later trigger makes 900');
is(answer($one, pay('doubled', 1, 150)), 'deny', 'counts as 900');
$one->query_safe('ROLLBACK');

# Payments that are not committed count, however they came about
payments('pending', q{'on_deny=mark', 'concurrency=pending'}, events => 'INSERT OR UPDATE');
$node->safe_psql('postgres', pay('pending', 1, 1));
my %open = (
	'an UPDATE' => 'UPDATE pending SET amount = 600 WHERE card = 1',
	'two UPDATEs' => 'UPDATE pending SET amount = 50 WHERE card = 1; UPDATE pending SET amount = 600 WHERE card = 1',
	'a statement with many rows' => 'INSERT INTO pending (card, amount) SELECT 1 + n % 100, CASE n WHEN 0 THEN 600 ELSE 0 END FROM generate_series(0, 10000) n');
foreach my $what (sort keys %open)
{
	$one->query_safe("BEGIN; $open{$what}");
	is(answer($two, 'BEGIN; ' . pay('pending', 1, 600)), 'deny', "pending: $what counts");
	$_->query_safe('ROLLBACK') foreach $one, $two;
	is(answer($two, 'BEGIN; ' . pay('pending', 1, 600)), 'approve', "pending: $what no longer, when it is rolled back");
	$two->query_safe('ROLLBACK');
}

# TRUNCATE leaves nothing to count, and nobody has to wait for old transactions then
$two->query_safe('BEGIN; CREATE TABLE whatever ()');
is(answer($one, 'BEGIN; TRUNCATE pending; ' . pay('pending', 1, 600)), 'approve', 'pending: a payment after TRUNCATE');
$one->query_safe('COMMIT');
is(answer($one, pay('pending', 1, 600)), 'deny', 'pending: and another one');
$two->query_safe('ROLLBACK');

$_->quit foreach $one, $two;
$node->stop;
done_testing();
