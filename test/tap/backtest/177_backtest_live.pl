# For every event, a backtest and screen() give the same score, decision, rules and features as the
# live worker, to the last digit.  One session inserts half a year of payments in order, so that the
# longest windows fill and slide.
#
# By default the test uses one card in 50.  RISK_ALERT_BACKTEST_CARDS=1 uses every card, which makes
# 1.75 million payments and takes 10 GB of disk and half an hour.

use strict;
use warnings FATAL => 'all';

use Oracle;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)' if !defined data_path('payments.csv.gz');

my $cards = $ENV{RISK_ALERT_BACKTEST_CARDS} // 50;
my $columns = q{tx_id bigint, ts timestamptz, card_id int, terminal_id int,
	amount numeric(10,2), is_fraud int, fraud_scenario int};
my $node = new_node('backtest', conf => "shared_buffers = 256MB\nmax_wal_size = 4GB\nwork_mem = 64MB\n");

my $events = load_file($node, 'payments.csv.gz', $columns, undef, "card_id % $cards = 0");
cmp_ok($events, '>', 1_500_000 / $cards, "$events payments");

# All payments go into a new stream, after that statement
sub stream
{
	my ($prepare) = @_;

	$node->safe_psql('postgres', qq{
CREATE TABLE payments ($columns, PRIMARY KEY (tx_id));
CREATE INDEX ON payments (card_id, ts);
CREATE INDEX ON payments (terminal_id, ts);
SELECT risk_alert.watch('payments', event_time => 'ts', suppress => '0 seconds', review_at => 1);});
	create_features($node, 'payments', 'card_id', 'terminal_id',
		'10m' => '10 minutes', '1h' => '1 hour', '1d' => '1 day', '7d' => '7 days', '30d' => '30 days');
	$node->safe_psql('postgres', q{
BEGIN;
SELECT risk_alert.create_feature('payments', 'term_cnt_30d', 'terminal_id', 'count(*)', '30 days');
SELECT risk_alert.create_feature('payments', 'term_cards_7d', 'terminal_id', 'count(DISTINCT card_id)', '7 days');
SELECT risk_alert.create_rule('payments', 'everything', 'true', points => 1);
SELECT risk_alert.create_rule('payments', 'busy', 'term_cnt_30d > 1', points => 10);
SELECT risk_alert.create_rule('payments', 'large', 'amount > 2 * avg_30d', points => 35);
SELECT risk_alert.create_rule('payments', 'often', 'cnt_1d > 4', points => 30);
SELECT risk_alert.create_rule('payments', 'spread', 'distinct_7d > 8 AND sum_7d > 500', points => 25);
COMMIT;});
	$node->safe_psql('postgres', $prepare);
	play($node, 'payments', 0, $node->safe_psql('postgres', 'SELECT max(tx_id) FROM file'), 0.5);
	is($node->safe_psql('postgres', q{SELECT risk_alert.drain('1 hour')}), 't', 'the worker has seen them all');
	return;
}

stream('SELECT');
$node->safe_psql('postgres', q{
CREATE UNLOGGED TABLE live AS
SELECT event_key, event_time, score, decision, rules, features::text, reasons FROM risk_alert.alerts;
CREATE UNLOGGED TABLE past AS
SELECT event_key, event_time, score, decision, rules, features::text FROM risk_alert.backtest_events('payments');});
is($node->safe_psql('postgres', 'SELECT count(*), count(DISTINCT event_key) FROM live'), "$events|$events", 'each event has its alert');
is($node->safe_psql('postgres', 'SELECT count(*) FROM past'), $events, 'and is in the backtest');
is($node->safe_psql('postgres', q{
SELECT event_key, l.score, p.score, l.rules, p.rules, l.features, p.features
FROM live l FULL JOIN past p USING (event_key)
WHERE (l.event_time, l.score, l.decision, l.rules, l.features) IS DISTINCT FROM (p.event_time, p.score, p.decision, p.rules, p.features)
ORDER BY event_key::int LIMIT 3}), '', 'the backtest says the same of each');
is($node->safe_psql('postgres', q{
SELECT count(DISTINCT r), count(DISTINCT decision) FROM live, unnest(rules) r}), '5|2', 'all rules have fired, and for some events only');

$node->safe_psql('postgres', q{
SELECT risk_alert.unwatch('payments');
DROP TABLE payments, past;
DELETE FROM risk_alert.alert;
VACUUM risk_alert.alert;});
stream(q{SELECT risk_alert.add_screen('payments', on_deny => 'mark')});
is($node->safe_psql('postgres', 'SELECT screened, failed FROM risk_alert.stat_screen'), "$events|0",
	'each is screened');
is($node->safe_psql('postgres', q{
SELECT event_key, l.score, s.score, l.reasons, s.reasons, l.features, s.features
FROM live l FULL JOIN risk_alert.alerts s USING (event_key)
WHERE (l.event_time, l.score, l.decision, l.rules, l.features, l.reasons)
	IS DISTINCT FROM (s.event_time, s.score, s.decision, s.rules, s.features::text, s.reasons)
ORDER BY event_key::int LIMIT 3}), '', 'screen() says the same of each');

$node->stop;
done_testing();
