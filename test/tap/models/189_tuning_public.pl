# On public data, tuned packs keep their budget on the later period, and have the figures in doc/tuning.md.
# RISK_ALERT_SPARKOV may name a folder with the output of Sparkov's "datagen.py -n 400 01-01-2019 12-31-2019".
# That differs from run to run, so its figures are only printed.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use ModelPackage;
use Oracle;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)' unless data_path('payments.csv.gz');
my $python = debian_python();
my $node = new_node('tuning', conf => "shared_buffers = 256MB\nwork_mem = 128MB\njit = off\n");
my $manual = slurp_file('doc/tuning.md');

local %ENV = (%ENV, package_environment($node));

# Tunes the pack on table "file", and trains a model on the same features and periods
sub measure
{
	my ($title, $pack, $columns, $delay, @indexes) = @_;
	my ($row, $notices, $report);

	$node->safe_psql('postgres', "CREATE INDEX ON file ($_, ts)") foreach @indexes;
	$node->safe_psql('postgres', qq{
SELECT risk_alert.watch('file', 'ts', amount => 'amount', label => 'is_fraud = 1', label_delay => '$delay');
SELECT risk_alert.install_pack('file', '$pack', '$columns', backtest => '0');});
	$node->psql('postgres', q{
SELECT round(old_per_thousand, 1), round(old_recall, 2), round(new_per_thousand, 1), round(new_recall, 2), round(amount_recall, 2)
FROM risk_alert.tune_rules('file') WHERE rule IS NULL}, stdout => \$row, stderr => \$notices, on_error_die => 1);
	note $notices;

	my @figures = split /\|/, $row;
	my ($from, $later) = $notices =~ /fitting on the events from (.*) to (.*), and testing/;

	ok($figures[2] >= 5 && $figures[2] <= 15, "$title: $figures[2] of 1,000 is within a half of the budget");
	# PaySim has too few frauds for the usual validation period
	IPC::Run::run(
		[
			$python, qw(-m risk_alert_model train file peer --library xgboost), "--from=$from", "--test-from=$later",
			$title eq 'PaySim' ? '--validate-from=2017-01-01 08:00Z' : ()
		],
		'>&', \$report);
	note $report;
	push @figures, sprintf('%.2f', $report =~ /^recall in the top 1% +(\S+)/m);
	note "| $title | " . join(' | ', @figures) . ' |';
	is(($manual =~ /^\| \Q$title\E \| (.*) \|$/m)[0], join(' | ', @figures), "$title: the manual has these figures")
	  unless $title eq 'Sparkov';
	$node->safe_psql('postgres', q{
SELECT risk_alert.drop_model(stream, model) FROM risk_alert.models;
SELECT risk_alert.unwatch('file');
DROP TABLE file});
	return;
}

load_file($node, 'payments.csv.gz', q{tx_id bigint, ts timestamptz, card int, merchant int, amount numeric(10,2),
	is_fraud int, fraud_scenario int});
measure('Handbook', 'card_payments', '{"fraud": "is_fraud = 1"}', '7 days', qw(card merchant));

load_file($node, 'transfers.csv.gz', q{tx_id int, ts timestamptz, step int, type text, amount numeric, payer text,
	payer_before numeric, payer_after numeric, payee text, payee_before numeric, payee_after numeric, is_fraud int,
	is_flagged int});
measure('PaySim', 'transfers', '{}', '0', qw(payer payee));

# Sparkov's output differs from run to run, so it is only measured, and its absence is not reported as a skip
note('Sparkov is not measured, since RISK_ALERT_SPARKOV is not set') unless $ENV{RISK_ALERT_SPARKOV};
if ($ENV{RISK_ALERT_SPARKOV})
{
	$node->safe_psql('postgres', qq{
CREATE TEMP TABLE raw (line text);
COPY raw FROM PROGRAM 'cat "$ENV{RISK_ALERT_SPARKOV}"/*adults*.csv' (DELIMITER E'\\x01');
CREATE UNLOGGED TABLE file AS
SELECT row_number() OVER () AS tx_id, (f[18] || ' ' || f[19] || 'Z')::timestamptz AS ts, f[2] AS card, f[24] AS merchant,
       f[22]::numeric AS amount, f[23]::int AS is_fraud
  FROM raw, string_to_array(line, '|') f WHERE f[23] IN ('0', '1') ORDER BY 2;
ALTER TABLE file ADD PRIMARY KEY (tx_id);
ANALYZE file});
	measure('Sparkov', 'card_payments', '{"fraud": "is_fraud = 1"}', '7 days', qw(card merchant));
}

$node->stop;
done_testing();
