# A backtest warns if it uses a row with valid_from that was stored after the event, and only then.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('rates', conf => "risk_alert.node_name = 'node_a'");
my $late = 'rows of reference "fx" may have been stored after the events that use them';

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

# Return how many payments of a day the condition holds for, and the warnings.  Days count from today.
sub outcome
{
	my ($day, $condition, $settings) = @_;
	my (undef, $stdout, $stderr) = $node->psql('postgres', ($settings // '') . sprintf
		q{SELECT fired FROM risk_alert.rule_variants('pay', ARRAY['%s'], day(%d), day(%d))},
		$condition // 'amount * fx.usd > 100', $day, $day + 1);

	return join '|', $stdout, $stderr =~ /(?:WARNING|ERROR):  (.*)/g;
}

sub rate { my ($day, $usd, $currency) = @_; return sprintf q{INSERT INTO rate VALUES ('%s', day(%d), %s);}, $currency // 'EUR', $day, $usd; }

sub pay
{
	my ($day, $rows, $currency) = @_;

	sql(sprintf q{INSERT INTO pay (currency, at) SELECT '%s', day(%d) + g * interval '1 s' FROM generate_series(1, %d) g},
		$currency // 'EUR', $day, $rows // 1);
	drain($node);
	return;
}

my $today = sql('SELECT current_date');
sql(qq{
CREATE FUNCTION day(int) RETURNS timestamptz RETURN date '$today' + \$1;
CREATE TABLE rate (currency text, since timestamptz, usd numeric, PRIMARY KEY (currency, since));
CREATE TABLE pay (id serial PRIMARY KEY, card int DEFAULT 1, currency text, amount numeric DEFAULT 95, at timestamptz, memo text);
CREATE INDEX ON pay (card, at);
CREATE INDEX ON pay (at);
INSERT INTO pay (currency, at) VALUES ('EUR', day(-20)), ('EUR', day(-10));
} . rate(-20, 1.1) . q{
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_reference('pay', 'fx', 'rate', 'fx.currency = event.currency', valid_from => 'since');
SELECT risk_alert.create_rule('pay', 'large', 'amount * fx.usd > 100', status => 'shadow');
} . rate(-10, 1.2));
is(outcome(-20), 1, 'history gives no warning if its rates were loaded after it');
is(outcome(-10), 1, '  not even if that was after watch');

sql(rate(10, 1));
pay(10);
sql(rate(11, 1) . rate(10, 2, 'GBP'));
is(outcome(10), 0, 'nor do rates that were stored in time, or that are for other days or currencies');
sql(q{UPDATE pay SET memo = 'settled' WHERE at > day(10)});
pay(11, 2);
sql(q{UPDATE pay SET memo = 'settled' WHERE at > day(11) + '1 s'});
is(outcome(11), 0, '  also for an updated payment, if the payment before it shows that');

my $fired = q{SELECT fired FROM risk_alert.stat_rules};
pay(12);
sql(rate(12, 1.1));
is(sql($fired), 0, 'live, a payment has not seen the rate that was stored after it');
is(outcome(12), "1|$late", '  so the backtest warns');
is(outcome(12, undef, 'SET risk_alert.backtest_by_time = on;'), 1, '  unless it goes by time, as the hint says');
sql(q{UPDATE pay SET memo = 'settled' WHERE at > day(12)});
is(outcome(12), "1|$late", '  an update of the payment does not hide that');

sql(rate(13, 1));
pay(13, 100);
is(outcome(13), 0, 'many payments are looked up in a copy of the table');
sql(q{UPDATE rate SET usd = 1.1 WHERE since = day(13)});
is(outcome(13), "100|$late", '  and a corrected rate is noticed');

my $open = $node->background_psql('postgres');
$open->query_safe('BEGIN;' . rate(14, 1.2));
pay(14);
$open->query_safe('COMMIT');
is(outcome(14), "1|$late", 'a rate is late if it was inserted before the payment, but committed after it');
$open->query_safe('BEGIN; SELECT pg_current_xact_id()');
sql(rate(15, 1));
$open->query_safe(q{INSERT INTO pay (currency, at) VALUES ('EUR', day(15)); COMMIT});
$open->quit;
is(outcome(15), 0, '  and in time if only the transaction of the payment began before it');
sql(q{BEGIN; INSERT INTO pay (currency, at) VALUES ('EUR', day(16)); SAVEPOINT s;} . rate(16, 1) . 'COMMIT');
is(outcome(16), 0, '  or if both were committed together');

sql(q{SELECT risk_alert.create_feature('pay', 'spent', 'card', 'sum(amount * fx.usd)', '2 days')});
pay(20, 1, 'GBP');
pay(21);
sql(rate(20, 3, 'GBP'));
pay(22);
is(outcome(21, 'spent > 300'), "1|$late", 'a late rate is noticed in a window, for a row from before the period');
pay(30, 1, 'GBP');
sql(rate(30, 4, 'GBP'));
pay(31);
is(outcome(31, 'spent > 400'), 1, '  unless it was there for all events of the period');

sql(q{
CREATE ROLE maker IN ROLE risk_alert_admin;
GRANT ALL ON pay, rate TO maker;
CREATE FUNCTION same(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1; END';
ALTER FUNCTION same OWNER TO maker;
SET ROLE maker;
SELECT risk_alert.create_reference('pay', 'part', 'rate', 'part.currency = same(event.currency)', valid_from => 'since');
RESET ROLE;
REVOKE SELECT ON rate FROM maker;
GRANT SELECT (currency, since, usd) ON rate TO maker});
is(outcome(31, 'part.usd = 1'), '1|' . ($late =~ s/fx/part/r), 'an owner who is left with privileges on columns cannot tell, and warns');

sql(rate(33, 1));
pay($_) foreach 33 .. 35;
sql(q{UPDATE pay SET memo = 'settled' WHERE at BETWEEN day(34) AND day(35)});
is(outcome(34, 'spent < 0'), 0, 'an updated payment at the start of the period follows the payments before it');

$node->append_conf('postgresql.conf', 'track_commit_timestamp = on');
$node->restart;
sql(rate(40, 1));
pay(40);
sql(q{UPDATE pay SET memo = 'settled' WHERE at > day(40)});
is(outcome(40), 0, 'a commit timestamp shows that the rate was stored before the time of an updated payment');
pay(50);
sql(rate(50, 1.1));
is(outcome(50), "1|$late", '  and that a rate was stored after a payment');

sql(sprintf q{SELECT risk_alert.add_node('node_a', 'host=%s port=%d');
	SELECT risk_alert.alter_stream('pay', scope => 'cluster'); SELECT risk_alert.publish_cluster('pay')},
	$node->host, $node->port);
sql(q{INSERT INTO rate VALUES ('CHF', now(), 1)});
sql(q{INSERT INTO pay (currency, at) VALUES ('CHF', now())});
my $swiss = q{SELECT fired FROM risk_alert.rule_variants('pay', ARRAY['fx.usd > 1'], (SELECT at FROM pay WHERE currency = 'CHF'), day(2))};
is(join('|', ($node->psql('postgres', $swiss))[ 1, 2 ]), '0|', 'in a cluster, commit timestamps are compared with event times');
sql(q{INSERT INTO rate SELECT 'CHF', at, 2 FROM pay WHERE currency = 'CHF'});
like(join('|', ($node->psql('postgres', $swiss))[ 1, 2 ]), qr/^1\|.*$late/, '  and show a late rate');

$node->stop;
done_testing();
