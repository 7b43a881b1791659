# Every rule of the pack merchant_disputes fires where it should, and not just beside: at each count and
# ratio, at the edge of each window, and at the start of a month.
#
# Most rows are in the table before it is watched.  The worker scores only those that are judged, one after the other.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

# Months and days are those of UTC, whatever the server's time zone.
my $node = new_node('ratios', conf => "timezone = 'America/New_York'");
my $now = '2026-05-20 12:00Z';

# Each is [ merchant, number of rows, kind, time ].  A merchant's name says whether it is in CEMEA, and
# has its acquirer before the slash.
my @history = (
	[ 'large/limit', 10_000, 'sale', '2026-05-01' ], [ 'large/limit', 148, 'dispute', '2026-05-01' ],
	[ 'large/limit', 100, 'sale', '2026-04-30 23:59:59.999999' ], [ 'large/other', 20_000, 'sale', '2026-05-02' ],
	[ 'small/count', 1498, 'fraud_report', '2026-05-01' ], [ 'small/count', 9, 'dispute', '2026-04-30 23:59:59.999999' ],
	[ 'tiny/count', 1498, 'dispute', '2026-05-02' ], [ 'early/early', 1600, 'dispute', '2026-05-02' ],
	[ 'cemea_count', 148, 'dispute', '2026-05-02' ], [ 'cemea_amount', 149, 'dispute', '2026-05-02' ],
	[ 'cemea_ratio', 218, 'dispute', '2026-05-02' ], [ 'cemea_ratio', 10_000, 'sale', '2026-05-02' ],
	[ 'cemea_large', 1600, 'dispute', '2026-05-02' ],
	[ 'near_count', 998, 'dispute', '2026-04-20 12:00:00.000001' ], [ 'near_count', 9, 'dispute', '2026-04-20 12:00' ],
	[ 'near_ratio', 100, 'dispute', '2026-04-25' ], [ 'near_ratio', 8500, 'sale', '2026-04-25' ],
	[ 'high_count', 48, 'dispute', '2026-04-25' ],
	[ 'high_ratio', 68, 'dispute', '2026-04-25' ], [ 'high_ratio', 10_000, 'sale', '2026-04-20 12:00:00.000001' ],
	[ 'high_ratio', 200, 'sale', '2026-04-20 12:00' ],
	[ 'far_count', 8, 'dispute', '2026-04-25' ], [ 'far_ratio', 16, 'dispute', '2026-04-25' ], [ 'far_ratio', 600, 'sale', '2026-04-25' ],
	[ 'surge_count', 18, 'dispute', '2026-05-13 12:00:00.000001' ], [ 'surge_count', 9, 'dispute', '2026-05-13 12:00' ],
	[ 'surge_ratio', 28, 'dispute', '2026-05-15' ], [ 'surge_ratio', 2000, 'sale', '2026-05-13 12:00:00.000001' ],
	[ 'surge_ratio', 200, 'sale', '2026-05-13 12:00' ],
	[ 'surge_steady', 29, 'dispute', '2026-05-15' ], [ 'surge_steady', 30, 'dispute', '2026-05-01' ]);

$node->safe_psql('postgres', q{
	SET client_min_messages = error;
	SET timezone = 'UTC';
	CREATE TABLE records (id serial, at timestamptz, merchant text, acquirer text, cemea bool, kind text, amount numeric);
	CREATE FUNCTION add(merchant text, n int, kind text, at timestamptz, amount numeric DEFAULT 510) RETURNS int
	LANGUAGE sql AS $$
		WITH added AS (
			INSERT INTO records (at, merchant, acquirer, cemea, kind, amount)
			SELECT at, merchant, a, c, kind, amount
			  FROM substring(merchant, '(.*)/') a, NULLIF(merchant ~ '^cemea', false) c, generate_series(1, n)
			RETURNING id)
		SELECT max(id) FROM added $$;}
	  . join('', map { "SELECT add('$_->[0]', $_->[1], '$_->[2]', '$_->[3]');" } @history) . q{
	UPDATE records SET amount = 500 WHERE merchant = 'cemea_amount';
	ALTER TABLE records ADD PRIMARY KEY (id);
	CREATE INDEX ON records (merchant, at);
	CREATE INDEX ON records (acquirer, at);
	SELECT risk_alert.watch('records', 'at');});
my @installed = map { [ split /\|/ ] } split /\n/, $node->safe_psql('postgres', q{
	SET client_min_messages = error;
	SELECT substr(rule, 6), description, source FROM risk_alert.install_pack('records', 'merchant_disputes',
		$${"sale": "kind = 'sale'", "fraud_report": "kind = 'fraud_report'", "dispute": "kind = 'dispute'"}$$, '0')});
$node->safe_psql('postgres', q{SELECT risk_alert.alter_rule(stream, rule, status => 'active') FROM risk_alert.rules});

my %tested;

foreach my $case ([ 'excessive', 'small/count' ], [ 'acquirer_excessive', 'tiny/count' ],
	[ 'excessive_cemea', 'cemea_count' ], [ 'excessive_cemea', 'cemea_ratio' ],
	[ 'near_excessive', 'near_count' ],
	[ 'high_ratio', 'high_count' ], [ 'high_ratio', 'high_ratio' ],
	[ 'far_over_ratio', 'far_count' ], [ 'far_over_ratio', 'far_ratio' ],
	[ 'surge', 'surge_count' ], [ 'surge', 'surge_ratio' ], [ 'surge', 'surge_steady' ])
{
	my ($rule, $merchant) = @$case;

	judge($merchant, 'dispute', 'a report below the threshold', { $rule => 0 });
	judge($merchant, 'fraud_report', 'the report that reaches it', { $rule => 1 });
	judge($merchant, 'refund', 'a row that is no report', { $rule => 0 });
}

judge('cemea_amount', 'dispute', '74,999.99 dollars', { excessive_cemea => 0 }, amount => 499.99);
judge('cemea_amount', 'dispute', '75,000 dollars', { excessive_cemea => 1 }, amount => -0.01);
judge('cemea_large', 'dispute', 'the 7th', { excessive_cemea => 0 }, at => '2026-05-07 23:59:59Z');
judge('cemea_large', 'dispute', 'a merchant in CEMEA', { excessive => 0, excessive_cemea => 1 });
judge('early/early', 'dispute', 'the 7th', { excessive => 0, acquirer_excessive => 0, near_excessive => 1 },
	at => '2026-05-07 23:59:59Z');
judge('early/early', 'dispute', 'the 8th', { excessive => 1, acquirer_excessive => 1, excessive_cemea => 0 },
	at => '2026-05-08 00:00Z');
judge('early/early', 'dispute', 'the next month', { excessive => 0, acquirer_excessive => 0 }, at => '2026-06-08Z');

# The other ratios would take up to 300,000 sales, so they are tested with a tenth of the minimum counts.
$node->safe_psql('postgres', q{
	SELECT risk_alert.alter_rule(stream, rule, regexp_replace(condition, '>= (150|100)0\M', '>= \1'))
	  FROM risk_alert.rules WHERE condition ~ '>= (150|100)0\M'});
judge('near_ratio', 'dispute', '101 of 8,500', { near_excessive => 0 });
judge('near_ratio', 'dispute', 'exactly 1.2 %', { near_excessive => 1 });
judge('large/limit', 'dispute', '149 reports', { excessive => 0, acquirer_above_standard => 0 });
judge('large/limit', 'dispute', 'exactly 1.5 % and 0.5 %', { excessive => 1, acquirer_above_standard => 1 });
judge('large/limit', 'sale', '67 more sales', { excessive => 0, acquirer_above_standard => 0 }, rows => 67);
judge('large/limit', 'dispute', '151 of 10,067', { excessive => 0, acquirer_above_standard => 1 });
judge('large/other', 'sale', '933 more sales', { acquirer_above_standard => 0 }, rows => 933);
judge('large/other', 'dispute', '154 of 31,000', { acquirer_above_standard => 0 }, rows => 3);
judge('large/other', 'dispute', '216 of 31,000', { acquirer_above_standard => 1, acquirer_excessive => 0 }, rows => 62);
judge('large/other', 'dispute', 'exactly 0.7 %', { acquirer_above_standard => 0, acquirer_excessive => 1 });

my $manual = slurp_file('doc/pack-rules.md');
is_deeply([ sort keys %tested ], [ sort map { $_->[0] } @installed ], 'each rule has fired');
is_deeply([ grep { index($manual, $_) < 0 } map { sprintf('| `%s` | %s | %s |', @$_) } @installed ],
	[], 'the manual has each rule with its source');
is($node->safe_psql('postgres', 'SELECT sum(errors) FROM risk_alert.stat_rules'), 0, 'no rule fails');

$node->stop;
done_testing();

# Inserts rows, and checks which of the rules in %$expected fire for the last one.
sub judge
{
	my ($merchant, $kind, $what, $expected, %option) = @_;
	my %row = (rows => 1, at => $now, amount => 510, %option);
	my %fired = map { ($_ => 1) } split /\n/, $node->safe_psql('postgres', qq{
		SELECT add('$merchant', $row{rows}, '$kind', '$row{at}', $row{amount}) AS id \\gset
		SELECT 1 / risk_alert.drain('$PostgreSQL::Test::Utils::timeout_default seconds')::int AS drained \\gset
		SELECT substr(unnest(rules), 6) FROM risk_alert.alert_events WHERE event_key = :'id'});

	foreach my $rule (sort keys %$expected)
	{
		is($fired{$rule} // 0, $expected->{$rule},
			"$merchant: $rule " . ($expected->{$rule} ? 'fires' : 'is silent') . " for $what");
		$tested{$rule} = 1 if $fired{$rule};
	}
	return;
}
