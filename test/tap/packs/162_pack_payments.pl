# The precision and recall of the card pack on the public payments are those in doc/pack-rules.md.

use strict;
use warnings FATAL => 'all';

use Oracle;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)' unless data_path('payments.csv.gz');

my $node = new_node('pack', conf => "shared_buffers = 256MB\nwork_mem = 128MB\njit = off\n");

# September is measured, and August fills the windows
load_file($node, 'payments.csv.gz', q{tx_id bigint, ts timestamptz, card_id int, terminal_id int,
	amount numeric(10,2), is_fraud int, fraud_scenario int}, undef, q{ts >= '2018-08-01 00:00Z'});
$node->safe_psql('postgres', q{
CREATE INDEX ON file (card_id, ts);
CREATE INDEX ON file (terminal_id, ts);
SELECT risk_alert.watch('file', 'ts');
CREATE TABLE installed AS SELECT * FROM risk_alert.install_pack('file', 'card_payments',
	'{"card": "card_id", "merchant": "terminal_id", "fraud": "is_fraud = 1"}', backtest => '30 days');
SELECT risk_alert.alter_rule('file', rule, status => 'active') FROM installed WHERE added;
CREATE TABLE found AS SELECT * FROM risk_alert.backtest('file', '2018-09-01 00:00Z',
	label => 'is_fraud = 1', label_delay => '7 days');});

my $table = $node->safe_psql('postgres', q{
SELECT format('| %s | %s | %s | %s | %s | %s |',
	COALESCE('`' || substr(rule, length('cards_') + 1) || '`', 'any of them'),
	COALESCE(round(alerts_per_day, 1)::text, '-'), to_char(fired, 'FM999,990'), to_char(true_positives, 'FM999,990'),
	COALESCE(round("precision"::numeric, 3)::text, '-'), round(recall::numeric, 3))
FROM found LEFT JOIN installed USING (rule) ORDER BY rule IS NULL, true_positives DESC, rule COLLATE "C"});
note $table;
is(join("\n", slurp_file('doc/pack-rules.md') =~ /^(\| (?:`\w+`|any of them)(?: \| [\d.,-]+){5} \|)$/mg),
	$table, 'the manual has these figures');

is($node->safe_psql('postgres', 'SELECT events FROM found WHERE rule IS NULL'),
	$node->safe_psql('postgres', q{SELECT count(*) FROM file WHERE ts >= '2018-09-01 00:00Z'}),
	'all payments of September are scored');
is_same_data(
	$node->safe_psql('postgres', q{SELECT fired, true_positives FROM found WHERE rule = 'cards_above_average'}),
	$node->safe_psql('postgres', q{
SELECT count(*), sum(is_fraud) FROM file e
WHERE ts >= '2018-09-01 00:00Z' AND amount > 0 AND (
	SELECT count(*) >= 5 AND e.amount > 5 * avg(amount) FROM file
	WHERE card_id = e.card_id AND amount > 0 AND ts > e.ts - interval '720 hours' AND ts <= e.ts
	  AND (ts, tx_id) < (e.ts, e.tx_id))}),
	'plain SQL finds the same for above_average');

$node->stop;
done_testing();
