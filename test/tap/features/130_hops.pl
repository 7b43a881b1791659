# hops() equals the recursive query that defines it, on random graphs: in the worker, in a screen,
# by risk_assess(), in a backtest and by feature_sql().  A second query tells which searches exceed
# a budget.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('hops', conf => "jit = off\nrisk_alert.node_name = 'one'\nrisk_alert.batch_size = 50");
my $budget = 20;

sub query { return $node->safe_psql('postgres', $_[0]); }

# The length of the shortest chain for the row "event", among the rows r for which $seen is true.
# With a budget it is -1 if more rows than that follow the chains that are shorter and pass the
# filter.  sql/hops_limits.sql tests the limit on all rows that are read.
sub oracle
{
	my ($seen, $filter, $most) = @_;
	my $follows = "r.payer = node AND r.at > t AND r.at < event.at AND $seen";

	return qq{(
WITH RECURSIVE p (node, t, n) AS (
  SELECT event.payee, event.at - interval '8 days', 0
  UNION SELECT r.payee, r.at + interval '0', n + 1 FROM p JOIN transfers r ON $follows AND $filter WHERE n < 4)
SELECT CASE WHEN event.payer IS NOT NULL
             AND (SELECT count(DISTINCT r.id) FROM p JOIN transfers r ON $follows AND $filter
                   WHERE n < COALESCE(shortest, 4)) > $most THEN -1 ELSE shortest END
  FROM (SELECT min(n) FROM p WHERE node = event.payer AND n > 0) s (shortest))};
}

my $filter = 'amount >= event.amount - 5 AND event.amount > 1 AND open.id IS NOT NULL';
my $filter_sql = 'r.amount >= event.amount - 5 AND event.amount > 1 AND r.bank IN (SELECT id FROM banks)';

# One line for each row of the table, with the three features
sub expected
{
	my ($seen) = @_;
	my $columns = join(', ', oracle($seen, 'true', 1e6), oracle($seen, $filter_sql, 1e6),
		oracle($seen, 'r.amount > 1', $budget));

	return query("SELECT id, $columns FROM transfers event ORDER BY id");
}

my $shown = q{features ->> 'plain', features ->> 'filtered', features ->> 'limited'};

query(q{CREATE EXTENSION citext; CREATE TABLE banks (id int PRIMARY KEY); INSERT INTO banks VALUES (0), (1), (2)});
seed();

# the type of accounts, an account from its number n, the type of times, and how the table is stored
foreach my $case (
	[ 'int', 'n', 'date', 'indexed' ],
	[ 'bigint', 'n * 4294967297', 'timestamptz', 'partitioned' ],
	[ 'text', q{'account ' || n}, 'timestamp', 'without an index' ],
	[ 'uuid', 'md5(n::text)::uuid', 'timestamptz', 'indexed' ],
	[ 'citext', q{CASE WHEN random() < 0.5 THEN 'a' ELSE 'A' END || n}, 'date', 'indexed' ])
{
	my ($type, $account, $time, $stored) = @$case;
	my $name = "$type, $time, $stored";
	my $partitioned = $stored eq 'partitioned';

	query(qq{
CREATE TABLE transfers (id int, payer $type, payee $type, amount int, bank int, at $time, score int,
                        decision text, PRIMARY KEY (id, at)) @{[ $partitioned ? 'PARTITION BY RANGE (at)' : '' ]};
CREATE FUNCTION account(n bigint) RETURNS $type STRICT RETURN $account;});
	query(q{
CREATE TABLE early PARTITION OF transfers FOR VALUES FROM (MINVALUE) TO ('2026-01-10');
CREATE TABLE late PARTITION OF transfers DEFAULT}) if $partitioned;
	query('CREATE INDEX ON transfers (payer, at)') if $stored ne 'without an index';

	# The score is ten times the length of the chain, and every row raises an alert
	query(qq{
SELECT risk_alert.watch('transfers', 'at', suppress => '0', review_at => 1, entity => 'id');
SELECT risk_alert.create_reference('transfers', 'open', 'banks', 'open.id = event.bank');
SELECT risk_alert.create_feature('transfers', name, 'payer', 'hops(payee, event.payer, ' || limits || ')',
                                 '8 days', filter, lookup => 'payee')
  FROM (VALUES ('plain', '4', NULL), ('filtered', '4', '$filter'), ('limited', '4, $budget', 'amount > 1'))
       f (name, limits, filter);
SELECT risk_alert.create_rule('transfers', 'r' || n, 'plain = ' || n, 10 * n, entity => 'id')
  FROM generate_series(1, 4) n;
SELECT risk_alert.create_rule('transfers', 'every', 'id > 0', 1);
SELECT risk_alert.add_screen('transfers', 'score', 'decision');});

	# 6 statements of 50 rows, in no order of time.  Account 1 is a hub, and 0 stands for NULL.
	my $pick = sub { rand() < 0.15 ? 1 : int(rand(20)) || 'NULL' };

	foreach my $part (0 .. 5)
	{
		my @rows = map {
			sprintf("(%d, account(%s), account(%s), %d, %d, date '2026-01-01' + %d + interval '%d hours')",
				50 * $part + $_, $pick->(), $pick->(), rand(10), rand(4), 2 * $part + rand(8), rand(2))
		} 1 .. 50;

		# Chance does not always produce the longest chain, so the first rows form a ring of five accounts
		splice(@rows, 0, 5, map { "($_, account(20 + $_), account(21 + $_ % 5), 5, 0, date '2026-01-01' + $_)" } 1 .. 5)
		  if $part == 0;
		query('INSERT INTO transfers VALUES ' . join(', ', @rows));
		drain($node);
	}

	my $by_statement = expected('(r.id - 1) / 50 <= (event.id - 1) / 50');
	my $at_the_end = expected('true');
	my $id = q{substring(event_key, '\d+')::int};

	like($by_statement, qr/^\d+\|$_\|/m, "$name: some chain has length $_") foreach 1 .. 4;
	like($by_statement, qr/\|-1$/m, '  some search exceeds the budget');
	isnt($by_statement, $at_the_end, '  late rows matter');
	is_same_data(query('SELECT id, nullif(score / 10, 0) FROM transfers ORDER BY id'),
		query('SELECT id, ' . oracle('r.id < event.id', 'true', 1e6) . ' FROM transfers event ORDER BY id'),
		'  the screen sees the rows that were inserted before');
	is_same_data(query("SELECT $id, $shown FROM risk_alert.backtest_events('transfers') ORDER BY 1"),
		$by_statement, '  a backtest sees those that had been committed');
	is_same_data(query("SELECT id, $shown FROM transfers t, risk_alert.risk_assess(t) ORDER BY 1"),
		$at_the_end, '  risk_assess() sees all');
	is_same_data(
		query(q{SELECT id, plain, filtered FROM (}
			  . query(q{SELECT risk_alert.feature_sql('transfers', 'plain')}) . ') a JOIN ('
			  . query(q{SELECT risk_alert.feature_sql('transfers', 'filtered')}) . ') b USING (id) ORDER BY 1'),
		$at_the_end =~ s/\|[^|\n]*$//mgr, '  and so does feature_sql()');

	# The worker alone, after corrections
	query(q{
SELECT format('DROP TRIGGER %I ON transfers', tgname) FROM pg_trigger
 WHERE tgrelid = 'transfers'::regclass AND tgfoid = 'risk_alert.screen'::regproc \gexec
DELETE FROM transfers WHERE id % 7 = 0;
UPDATE transfers SET payee = payer, payer = payee WHERE id % 5 = 0;
INSERT INTO transfers SELECT id + 1000, payee, payer, amount, bank, at + interval '1 day' FROM transfers WHERE id % 2 = 0;});
	drain($node);
	is_same_data(
		query("SELECT $id, $shown FROM risk_alert.alerts WHERE stream = 'transfers' AND $id > 1000 ORDER BY 1"),
		join("\n", grep { /^\d{4}\|/ } split(/\n/, expected('true'))), '  the worker sees updates and deletes');

	last if $type eq 'citext';
	query(q{SELECT risk_alert.unwatch('transfers'); DELETE FROM risk_alert.alert;
			DROP TABLE transfers; DROP FUNCTION account});
}

my $assess = "SELECT id, $shown FROM transfers t, risk_alert.risk_assess(t) ORDER BY 1";
my $dump = $node->basedir . '/dump.sql';

query('CREATE DATABASE restored');
command_ok([ 'pg_dump', '-f', $dump, $node->connstr('postgres') ], 'pg_dump');
$node->safe_psql('restored', slurp_file($dump));
is_same_data($node->safe_psql('restored', $assess), expected('true'), 'a restored database has the same values');

is_same_data(
	query(qq{SET max_parallel_workers_per_gather = 2; SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0;
			 SET min_parallel_table_scan_size = 0; $assess}),
	expected('true'), 'so has a query that may run in parallel');

my (undef, undef, $error) = $node->psql('postgres', q{SELECT risk_alert.alter_stream('transfers', scope => 'cluster')});
like($error, qr/cannot follow chains through the rows of several nodes/, 'a stream with hops() cannot be cluster-wide');

$node->stop;
done_testing();
