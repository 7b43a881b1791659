# Numbers at the limits of a window's 64-bit values and 128-bit sums give the results of SQL in the
# worker, the screen and a backtest.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('extreme_numbers');
my $entities = 1000;
my %aggregates = (
	n => 'count(*)', total => 'sum(x)', mean => 'avg(x)', deviation => 'stddev(x)', spread => 'variance(x)',
	smallest => 'min(x)', largest => 'max(x)', middle => 'percentile_disc(0.5) WITHIN GROUP (ORDER BY x)');
my $features = join '', map {
	"SELECT risk_alert.create_feature('t', '$_', 'account', '$aggregates{$_}', '1 day');\n"
} sort keys %aggregates;
my $plain = join ', ', map { "'$_', $aggregates{$_}" } sort keys %aggregates;

# An account has numbers of two kinds, which differ in magnitude and in their digits
$node->safe_psql('postgres', qq{
SELECT setseed(1.0 / (1 + @{[ seed() ]} % 100000));
CREATE TABLE kinds AS
SELECT account, kind, (1 + floor(random() * 20))::int AS digits, (floor(random() * 24) - 4)::int AS decimals,
       (random() < 0.3)::int * 2 AS zeros
  FROM generate_series(1, $entities) account, generate_series(0, 1) kind;
CREATE TABLE numbers AS
SELECT account, step, round(trunc(random()::numeric * 10::numeric ^ digits + floor(random() * 1e5)::numeric % 10 ^ digits::numeric)
                            * ('1e' || -decimals)::numeric * CASE WHEN random() < 0.2 THEN -1 ELSE 1 END,
                            greatest(decimals + zeros, 0)) AS x
  FROM (SELECT account, step, (random() < 0.3)::int AS kind
          FROM generate_series(1, $entities) account, generate_series(1, 5) step) s
  JOIN kinds USING (account, kind);
INSERT INTO numbers SELECT -a, step, x
  FROM (VALUES (1, '{5e18,5e18,5e18}'::numeric[]), (2, '{-6028886661205129390,1,1}'),
               (3, '{50000000000000000.10,1,1}'), (4, ARRAY[1000.00, 1000.00, 50.00 / 1.0873])) v (a, xs),
       unnest(xs) WITH ORDINALITY u (x, step);
CREATE TABLE t (id serial PRIMARY KEY, account int, x numeric, at timestamptz);
CREATE INDEX ON t (account, at);
SELECT risk_alert.watch('t', 'at', suppress => '0');
$features
SELECT risk_alert.create_rule('t', 'always', 'n > 0', points => 60);
CREATE VIEW expected AS
SELECT e.id::text AS event_key,
       (SELECT jsonb_build_object($plain) FROM t WHERE account = e.account AND at <= e.at) AS features
  FROM t e});

sub differences
{
	my ($source) = @_;
	return $node->safe_psql('postgres', qq{
SET client_min_messages = error;
SELECT event_key, s.features, e.features FROM expected e LEFT JOIN $source s USING (event_key)
 WHERE s.features IS DISTINCT FROM e.features LIMIT 3});
}

$node->safe_psql('postgres', read_all_features('t'));
for my $fold (0, 2)
{
	for my $scorer ('worker', 'screen')
	{
		$node->safe_psql('postgres', "ALTER SYSTEM SET risk_alert.debug_fold_events = $fold");
		$node->restart if $scorer eq 'worker';
		$node->safe_psql('postgres', 'TRUNCATE t');
		$node->safe_psql('postgres', "SELECT risk_alert.add_screen('t')") if $scorer eq 'screen';
		for my $step (1 .. 5)
		{
			$node->safe_psql('postgres', qq{
INSERT INTO t (account, x, at)
SELECT account, x, '2026-05-01'::timestamptz + step * interval '1 hour' FROM numbers WHERE step = $step});
			drain($node);
		}
		is(differences('risk_alert.alerts'), '', "$scorer, buckets of $fold");
		$node->safe_psql('postgres', "SELECT risk_alert.drop_screen('t')") if $scorer eq 'screen';
	}
}
is(differences("risk_alert.backtest_events('t')"), '', 'backtest');
is(differences('(SELECT id::text AS event_key, (risk_alert.risk_assess(t)).features FROM t)'), '', 'risk_assess()');

$node->stop;
done_testing();
