# Runs doc/models.md as printed, and the recipe of doc/exact/models.md that exports history, trains in
# Python, loads the model and gets an alert.  Then compares our probabilities and AUC with those of
# XGBoost and scikit-learn.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use ModelPackage;
use PostgreSQL::Test::Utils;
use Readme;
use RiskAlert;
use Test::More;

my $python = debian_python();
my $node = new_node('training');
my @blocks = readme_blocks('doc/models.md');
my ($train, $load, $suggest) = grep { $_->{kind} eq 'sh' } @blocks;
my ($sales) = grep { $_->{kind} eq 'sql' } @blocks;    # the table, its history and its features
my @steps = grep { $_->{section} eq 'Training by hand' } readme_blocks('doc/exact/models.md');
is(join(' ', map { $_->{kind} } @steps), 'sql python sql', 'the recipe has three steps');

local %ENV = (%ENV, package_environment($node));
my %programs = (python => [$python], sql => [qw(psql -XAtq -v ON_ERROR_STOP=1)], sh => ['sh']);

sub run_text
{
	my ($kind, $text) = @_;
	my ($out, $err) = ('', '');

	$text =~ s/^risk-alert-model/$python -m risk_alert_model/ if $kind eq 'sh';
	IPC::Run::run($programs{$kind}, '<', \$text, '>', \$out, '2>', \$err,
		init => sub { chdir $node->basedir });
	is("$?$err", 0, "$kind runs without a complaint");
	return $out;
}

$node->safe_psql('postgres', $sales->{text});

like(run_text('sh', $suggest->{text}), qr/^suggested_1: amount \/ .*^suggested_2: terminal = '13'.*^Filed as/ms,
	'the suggested rules are about both kinds of fraud');

# The reader stays in one psql session, which keeps its variables
$steps[2]{text} = ($steps[0]{text} =~ /^(\\set .*\n)/)[0] . $steps[2]{text};
my @out = map { run_text($_->{kind}, $_->{text}) } @steps;
like($out[-1], qr/^\d+\|fraud_xgb: .*amount \/ NULLIF\(usual.* \+\d+/m, 'a large sale raises an alert that says why');

my $rows = slurp_file($node->basedir . '/training.csv') =~ tr/\n//;
my $until = "(SELECT at FROM sales WHERE id = $rows + 1)";
my @ours = split /\|/, run_text('sql', qq{
COPY (SELECT probability FROM risk_alert.backtest_models('sales', NULL, $until)) TO STDOUT \\g ours.csv
SELECT auc, "precision" FROM risk_alert.compare_models('sales', NULL, $until, 'is_fraud', '7 days')});
my ($apart, @theirs) = split ' ', run_text('python', q{
import numpy, xgboost, sklearn.metrics
table = numpy.genfromtxt("training.csv", delimiter=",")
p = xgboost.Booster(model_file="model.json").predict(xgboost.DMatrix(table[:, 1:]))
print(abs(p - numpy.loadtxt("ours.csv")).max(), sklearn.metrics.roc_auc_score(table[:, 0], p),
      table[p > 0.495, 0].mean())});
cmp_ok($apart, '<', 1e-7, "the probabilities of all $rows events are those that XGBoost gives the training data");
cmp_ok(abs($ours[0] - $theirs[0]), '<', 1e-5, 'AUC is that of scikit-learn');
cmp_ok(abs($ours[1] - $theirs[1]), '<', 1e-9, 'precision is that of the events with 50 points and more');

my $report = run_text('sh', $train->{text});
like($report, qr/^Loaded fraud\@1 as shadow/m, 'the first command of the page loads a shadow model');
like($report, qr/fraud\@1 \(new\) +fraud_xgb\@1 \(active\)\nAUC +0\.[89]\d+ +0\.[89]\d+$/m,
	'and prints its quality beside that of the active model');

run_text('python', q{
import joblib, numpy, sklearn.ensemble, sklearn.impute, sklearn.pipeline
table = numpy.loadtxt("training.csv", delimiter=",")
forest = sklearn.pipeline.make_pipeline(sklearn.impute.SimpleImputer(strategy="constant"),
                                        sklearn.ensemble.RandomForestClassifier(5, random_state=0))
joblib.dump(forest.fit(table[:, [1, 3]], table[:, 0]), "forest.joblib")});
like(run_text('sh', $load->{text}), qr/^Loaded forest\@1 as active/, 'the second command loads a forest');

$node->stop;
done_testing();
