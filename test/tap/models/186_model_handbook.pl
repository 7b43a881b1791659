# On the payments of the Fraud Detection Handbook, with the book's features and split, the defaults
# of "risk-alert-model train" beat the book's best baselines.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use ModelPackage;
use Oracle;
use RiskAlert;
use Test::More;

plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)' unless data_path('payments.csv.gz');
my $python = $ENV{RISK_ALERT_PYTHON} // debian_python();
my @libraries = ('xgboost', $ENV{RISK_ALERT_PYTHON} ? 'lightgbm' : ());

my $node = new_node('handbook', conf => "shared_buffers = 256MB\nmaintenance_work_mem = 256MB\njit = off\n");

# The longest window, 30 days with a delay of 7, reaches back to June 18
load_file($node, 'payments.csv.gz', q{tx_id bigint, ts timestamptz, card_id int, terminal_id int,
	amount numeric(10,2), is_fraud int, fraud_scenario int},
	undef, q{ts >= '2018-06-18 00:00Z' AND ts < '2018-08-15 00:00Z'});

# The book leaves a card out of a test day if it had a fraud between the start of training and the
# eighth day before
$node->safe_psql('postgres', q{
SET TimeZone = UTC;
ALTER TABLE file ADD known_card bool DEFAULT false;
UPDATE file f SET known_card = true
  FROM (SELECT card_id, min(ts)::date FROM file WHERE is_fraud = 1 AND ts >= '2018-07-25' GROUP BY 1) c (id, day)
 WHERE f.card_id = c.id AND f.ts::date >= c.day + 8;
CREATE INDEX ON file (card_id, ts);
CREATE INDEX ON file (terminal_id, ts);
SELECT risk_alert.watch('file', 'ts', amount => 'amount', label => 'is_fraud = 1', label_delay => '7 days');
SELECT risk_alert.create_feature('file', 'card_count_' || w, 'card_id', 'count(*)', w::interval),
	risk_alert.create_feature('file', 'card_avg_' || w, 'card_id', 'avg(amount)', w::interval),
	risk_alert.create_feature('file', 'terminal_count_' || w, 'terminal_id', 'count(*)', w::interval, delay => '7 days'),
	risk_alert.create_feature('file', 'terminal_risk_' || w, 'terminal_id', 'avg(is_fraud)', w::interval, delay => '7 days')
FROM unnest('{1d,7d,30d}'::text[]) w;});

local %ENV = (%ENV, package_environment($node));
foreach my $library (@libraries)
{
	my $report;
	ok( IPC::Run::run(
			[
				$python, qw(-m risk_alert_model train file fraud --library), $library,
				qw(--from 2018-07-25 --train-until 2018-08-01 --test-from 2018-08-08 --until 2018-08-15),
				'--test-where', 'NOT known_card',
				'--input', 'extract(isodow FROM ts) >= 6',
				'--input', 'extract(hour FROM ts) <= 6'
			],
			'>&', \$report),
		"$library: the command succeeds");
	note $report;
	like($report, qr/^test .* 58,264 events +385 frauds$/m, "$library: the test events are the book's");
	cmp_ok(($report =~ /^AUC +(\S+)/m)[0], '>', 0.871, "$library: AUC");
	cmp_ok(($report =~ /^average precision +(\S+)/m)[0], '>', 0.658, "$library: average precision");
}

$node->stop;
done_testing();
