# Spread.pm
#	A stream over several nodes with every aggregate, and the comparison of its alerts with plain SQL
#	over the union of all rows.  Each event raises an alert of its own, which records its features.

package Spread;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

our @EXPORT = qw(run errors total payments_table define_features payments_query insert_payments differences
  features_match await_nodes);

sub run { my ($node, $sql) = @_; return $node->safe_psql('postgres', "SET client_min_messages = warning; $sql"); }
sub errors { my ($node, $sql) = @_; return ($node->psql('postgres', "\\set VERBOSITY verbose\n$sql"))[2]; }

# The sum of a query's results on several nodes
sub total
{
	my ($nodes, $sql) = @_;
	my $sum = 0;

	$sum += run($_, $sql) || 0 foreach @$nodes;
	return $sum;
}

# Waits until each of these nodes sees the named nodes as down, and no others
sub await_nodes
{
	my ($nodes, @down) = @_;

	wait_until($_, q{SELECT string_agg(DISTINCT t.node, ' ' ORDER BY t.node)
		FROM risk_alert.stream s, risk_alert_internal._node_troubles(s.stream_id) t WHERE t.kind = 'down'}, "@down")
	  foreach @$nodes;
	return;
}

my $columns = 'n, card_id, merchant, payee, amount, country, created_at';

# "id" may repeat between plain nodes; "n" numbers the payments of all nodes
sub payments_table
{
	my ($key, $more) = @_;

	return qq{
CREATE TABLE payments (id bigserial, n int, card_id int, merchant text, payee int, amount numeric, country text,
	created_at timestamptz NOT NULL, PRIMARY KEY ($key)) @{[ $more // '' ]};
CREATE INDEX ON payments (card_id, created_at);
CREATE INDEX ON payments (merchant, created_at);};
}

# Each aggregate, and its SQL over the rows "o" of the window of event "e" if that differs
my %aggregates = (
	count => ['count(*)'],
	sum => ['sum(amount)'],
	avg => ['avg(amount)'],
	min => ['min(amount)'],
	max => ['max(amount)'],
	stddev => ['stddev(amount)'],
	variance => ['variance(amount)'],
	distinct => ['count(DISTINCT country)'],
	any => ['bool_or(amount > 90)'],
	all => ['bool_and(amount > 0)'],
	median => ['percentile_disc(0.5) WITHIN GROUP (ORDER BY amount)'],
	p90 => ['percentile_cont(0.9) WITHIN GROUP (ORDER BY amount)'],
	mode => ['mode() WITHIN GROUP (ORDER BY country)'],
	same => [ 'count_same(country)', 'count(*) FILTER (WHERE o.country = e.country)' ],
	new => [ 'is_new(country)', 'count(*) FILTER (WHERE o.country = e.country) = 1' ],
	lag => [ 'lag(country)', '(array_agg(country ORDER BY created_at DESC))[2]' ],
	first => [ 'first(country)', '(array_agg(country ORDER BY created_at))[1]' ]);

my $window = q{o.created_at > e.created_at - interval '200 s' AND o.created_at <= e.created_at};
my $within = q{within => '200 s'};

# name => [ arguments of create_feature(), query ]
my %features = (
	number => [ "'card_id', 'max(n)', $within, last => 1", 'e.n' ],
	received => [
		"'card_id', 'sum(amount)', $within, lookup => 'payee'",
		"sum(amount) FROM every_row o WHERE o.card_id = e.payee AND $window"
	],
	initial => [
		"'left(country, 1)', 'count(*)', $within",
		"count(*) FROM every_row o WHERE left(o.country, 1) = left(e.country, 1) AND $window"
	],
	last_3 => [
		"'merchant', 'sum(amount)', $within, last => 3",
		"sum(amount) FROM (SELECT amount FROM every_row o WHERE o.merchant = e.merchant AND $window
			ORDER BY created_at DESC LIMIT 3) l"
	],
	known_since => [
		q{'merchant', 'first_seen()'},
		'min(created_at) FROM every_row o WHERE o.merchant = e.merchant AND o.created_at <= e.created_at'
	]);
foreach my $entity (qw(card_id merchant))
{
	$features{"${entity}_$_"} = [
		"'$entity', '$aggregates{$_}[0]', $within",
		"$aggregates{$_}[-1] FROM every_row o WHERE o.$entity = e.$entity AND $window"
	] foreach keys %aggregates;
}

sub define_features
{
	my ($node) = @_;

	run($node, join "\n", 'SET client_min_messages = error; BEGIN;',
		(map { "SELECT risk_alert.create_feature('payments', '$_', $features{$_}[0]);" } sort keys %features),
		q{SELECT risk_alert.create_rule('payments', 'each', 'n > 0', points => 60, reason => '{n}'); COMMIT;},
		q{SELECT risk_alert.publish_cluster('payments');});
	return;
}

# A query of the payments with these numbers.  Payment n has the time n seconds.
sub payments_query
{
	my ($first, $last, $step) = @_;

	return qq{
SELECT n, abs(hashint4(n)) % 23, (ARRAY['a "b"', 'NULL', 'c\\d', '{,}', '', 'ü'])[1 + abs(hashint4(-n)) % 6], n % 23,
	(abs(hashint4(7 * n)) % 10000 - 300) * 0.01, (ARRAY['DE', 'DK', 'FR', 'FI', 'US'])[1 + abs(hashint4(3 * n)) % 5],
	timestamptz '2026-01-01' + n * interval '1 s'
  FROM generate_series($first, $last, @{[ $step // 1 ]}) n};
}

sub insert_payments { my @range = @_; return "INSERT INTO payments ($columns) " . payments_query(@range) . ';'; }

my $alerts = q{SELECT reasons -> 0 ->> 'text', features FROM risk_alert.alerts WHERE stream = 'payments'};

# differences(nodes with rows, nodes with results, condition on e, query of n and features): what is wrong with the
# features of these payments.  Results that are marked as incomplete are listed as such.
sub differences
{
	my ($with_rows, $with_results, $which, $results) = @_;
	my $copy = sub {
		my ($nodes, $query) = @_;
		return join '', map { "$_\n" } grep { $_ ne '' } (map { run($_, "COPY ($query) TO STDOUT") } @$nodes), '\\.';
	};
	my $expected = join ",\n", map { "('$_', to_jsonb((SELECT $features{$_}[1])))" } sort keys %features;

	drain($_) foreach @$with_results;
	return run($with_rows->[0], qq{
SET jit = off;
CREATE TEMP TABLE every_row (n int, card_id int, merchant text, payee int, amount numeric, country text,
	created_at timestamptz);
CREATE TEMP TABLE scored (n int, features jsonb);
COPY every_row FROM STDIN;\n@{[ $copy->($with_rows, "SELECT $columns FROM payments") ]}
COPY scored FROM STDIN;\n@{[ $copy->($with_results, $results // $alerts) ]}
CREATE INDEX ON every_row (created_at);
ANALYZE every_row;
SELECT 'no such payment' FROM every_row e WHERE $which HAVING count(*) = 0;
SELECT format('%s was scored %s times', n, count(s.n)) FROM every_row e LEFT JOIN scored s USING (n) WHERE $which
 GROUP BY n HAVING count(s.n) <> 1 LIMIT 5;
SELECT DISTINCT 'without ' || (features ->> '_missing_nodes') FROM every_row e JOIN scored USING (n)
 WHERE $which AND features ? '_missing_nodes' ORDER BY 1;
SELECT format('%s of %s is %s, not %s', x.name, n, s.features -> x.name, x.value)
  FROM every_row e JOIN scored s USING (n), LATERAL (VALUES $expected) x (name, value)
 WHERE $which AND NOT s.features ? '_missing_nodes'
   AND CASE WHEN jsonb_typeof(x.value) = 'number' AND jsonb_typeof(s.features -> x.name) = 'number'
			THEN abs(x.value::numeric - (s.features -> x.name)::numeric) > 1e-8
			ELSE COALESCE(x.value, 'null') IS DISTINCT FROM s.features -> x.name END
 LIMIT 5;});
}

# A test that differences() finds none; its name comes first
sub features_match
{
	my ($name, @arguments) = @_;

	local $Test::Builder::Level = $Test::Builder::Level + 1;
	return is(differences(@arguments), '', $name);
}

1;
