# Rows of one transaction with equal event times, and keys that do not grow: a backtest follows the
# order that the table shows, and warns where it shows none.  The oracle is the live worker.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('ties', conf => "autovacuum = off\n");
my $doubt = 'the order of arrival is not known for rows that were stored by one transaction with equal event times';
my $table;

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

# Begin a case with a table of its own.  Every event alerts, so its live features are kept.
sub ledger
{
	($table, my $key) = @_;
	sql(qq{
CREATE TABLE $table (id $key PRIMARY KEY, account int, payer int, day date DEFAULT '2026-01-01', memo text);
CREATE INDEX ON $table (account, day);
SELECT risk_alert.watch('$table', 'day', suppress => '0');
SELECT risk_alert.create_feature('$table', 'n', 'account', 'count(*)', '3 days');
SELECT risk_alert.create_feature('$table', 'm', 'account', 'count(*)', '3 days', lookup => 'payer');
SELECT risk_alert.create_rule('$table', 'every', 'n + coalesce(m, 0) > 0')});
	return;
}

# Load 1,000 rows with scattered keys: 250 a day, 100 a transaction, and so many a statement
sub load
{
	my ($rows, $width) = @_;

	sql(qq{DO \$\$ BEGIN FOR lo IN 0 .. 999 BY $rows LOOP
	INSERT INTO $table SELECT g * 389 % 1009, g * g % 23, g % 23, date '2026-01-01' + g / 250, repeat('x', $width)
	  FROM generate_series(lo, lo + $rows - 1) g;
	IF (lo + $rows) % 100 = 0 THEN COMMIT; END IF;
END LOOP; END \$\$});
	return;
}

# Return the number of events, how many of them differ from the live ones, and the warnings
sub outcome
{
	drain($node);
	my (undef, $stdout, $stderr) = $node->psql('postgres', qq{
SELECT count(*), count(*) FILTER (WHERE a.features IS DISTINCT FROM b.features)
  FROM risk_alert.backtest_events('$table') b
  LEFT JOIN risk_alert.alerts a ON a.stream = '$table' AND a.event_key = b.event_key});

	return join '|', $stdout, $stderr =~ /(?:WARNING|ERROR):  (.*)/g;
}

ledger('batches', 'int');
load(100, 20);
is(outcome(), "1000|0|$doubt", 'rows of one statement count in the order of their places, which is a guess across pages');
sql('VACUUM FULL batches');
is(outcome(), "1000|0|$doubt", '  also after VACUUM FULL');
sql('CLUSTER batches USING batches_pkey');
like(outcome(), qr/^1000\|[1-9]\d*\|$doubt$/, '  CLUSTER destroys that order, and the warning stays');

ledger('given', 'serial');
load(100, 20);
is(outcome(), "1000|0|$doubt", 'likewise if the key has a sequence that the load does not use');

ledger('singles', 'int');
load(1, 'g * 7919 % 600');
isnt(sql('SELECT count(*) FROM singles a JOIN singles b ON a.xmin = b.xmin AND a.cmin::text::int + 1 = b.cmin::text::int
		  WHERE b.ctid < a.ctid'), 0, 'rows of varying width fill gaps on earlier pages');
is(outcome(), '1000|0', '  but separate statements show their order, without a warning');
is( sql(q{SELECT count(*), count(*) FILTER (WHERE e.values <> a.features)
		  FROM risk_alert.alerts a, risk_alert.explain_event(a.stream, a.event_key) e
		  WHERE a.stream = 'singles' AND a.event_key::int <= 50 AND e.part = ''}) =~ s/^[1-9]\d+//r,
	'|0', '  to explain_event too');
sql('BEGIN; DELETE FROM singles WHERE id % 2 = 0; ROLLBACK');
like(outcome(), qr/\|$doubt$/, '  until a DELETE that is rolled back overwrites their numbers');

ledger('page', 'int');
sql('INSERT INTO page (id, account) VALUES (3, 1), (1, 1), (2, 1)');
is(outcome(), '3|0', 'one page shows the order without a warning');
sql('VACUUM FULL page');
is(outcome(), "3|0|$doubt", '  unless VACUUM FULL may have joined several');

ledger('frozen', 'int');
sql(join ';', 'BEGIN', (map { "INSERT INTO frozen (id, account) VALUES ($_, 1)" } 1 .. 4), 'COMMIT');
my $deleter = sql('BEGIN;' . 'UPDATE frozen SET account = 1 WHERE false;' x 6
	  . 'DELETE FROM frozen WHERE id = 2; SELECT pg_current_xact_id(); ROLLBACK');

# An older snapshot of the worker would keep VACUUM from clearing xmax
wait_until($node, "SELECT max(age(backend_xmin)) < age('$deleter'::xid) FROM pg_stat_activity");
sql('VACUUM FREEZE frozen');
is(sql('SELECT cmin, xmax FROM frozen WHERE id = 2'), '6|0', 'freezing hides that a number was overwritten');
is(outcome(), '4|0', '  but the page shows it');

ledger('reader', 'int');
sql('INSERT INTO reader (id, account, payer) SELECT 1000 - g, g, CASE g WHEN 1 THEN 500 END FROM generate_series(1, 500) g');
is(outcome(), "500|0|$doubt", 'a row on another page that only reads the window is in doubt too');

ledger('recovered', 'int');
sql(q{BEGIN; INSERT INTO recovered (id, account) VALUES (9, 1); INSERT INTO recovered (id, account) VALUES (8, 1);
	CHECKPOINT; INSERT INTO recovered (id, account) VALUES (7, 1); INSERT INTO recovered (id, account) VALUES (6, 1); COMMIT});
drain($node);
$node->stop('immediate');
$node->start;
is(sql('SELECT cmin FROM recovered WHERE id = 6'), 0, 'recovery resets the number of a statement');
is(outcome(), '4|0', '  and the page still shows the order');

$node->stop;
done_testing();
