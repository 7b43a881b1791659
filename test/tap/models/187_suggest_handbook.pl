# On the payments of the Fraud Detection Handbook, with the features of the card pack, the rules of
# "risk-alert-model suggest" have the figures in doc/exact/models.md, and an F1 of at least 0.65.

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
my $node = new_node('suggest', conf => "shared_buffers = 256MB\nwork_mem = 128MB\njit = off\n");

# June fills the windows.  The pack's rules stay shadow rules, so every fraud is missed.
load_file($node, 'payments.csv.gz', q{tx_id bigint, ts timestamptz, card_id int, terminal_id int,
	amount numeric(10,2), is_fraud int, fraud_scenario int}, undef, q{ts >= '2018-06-01 00:00Z'});
$node->safe_psql('postgres', q{
CREATE INDEX ON file (card_id, ts);
CREATE INDEX ON file (terminal_id, ts);
SELECT risk_alert.watch('file', 'ts', amount => 'amount', label => 'is_fraud = 1', label_delay => '7 days');
SELECT risk_alert.install_pack('file', 'card_payments',
	'{"card": "card_id", "merchant": "terminal_id", "fraud": "is_fraud = 1"}', backtest => '1 day');});

local %ENV = (%ENV, package_environment($node));
my $report;
ok( IPC::Run::run(
		[
			$python, qw(-m risk_alert_model suggest file --exclude fraud_scenario),
			qw(--from 2018-07-01 --test-from 2018-09-01 --until 2018-10-01)
		],
		'>&', \$report),
	'the command succeeds');
note $report;

my ($precision, $recall) = $report =~ /^any of them +\d+ +\d+ +(\S+) +(\S+)/m;
my $f1 = sprintf('%.2f', 2 * $precision * $recall / ($precision + $recall));
cmp_ok($f1, '>=', 0.65, 'F1 in September');
is((slurp_file('doc/exact/models.md') =~ /^\| `suggest` \| (.*) \|$/m)[0],
	"$precision | $recall | $f1", 'the manual has these figures');

$node->stop;
done_testing();
