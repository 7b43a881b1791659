# The three public data sets go through screen(), the worker and a backtest.  All give the same
# scores, decisions, reasons and features for every event, and the features match the data sets'
# reference answers.

use strict;
use warnings FATAL => 'all';

use Oracle;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my @sets = (
	{
		file => 'payments.csv.gz', answers => 'features_oracle.csv.gz', first => 0, last => 9999, values => 41,
		columns => q{tx_id bigint, ts timestamptz, card_id int, terminal_id int, amount numeric(10,2), is_fraud int, fraud_scenario int},
		entity => 'card_id', distinct => 'terminal_id', other => 'terminal_id',
		more => {
			term_cnt_1d => [ 'count(*)', '1 day' ], term_cnt_7d => [ 'count(*)', '7 days' ], term_cnt_30d => [ 'count(*)', '30 days' ],
			term_sum_1d => [ 'sum(amount)', '1 day' ], term_distinct_cards_1d => [ 'count(DISTINCT card_id)', '1 day' ] },
		windows => { '10m' => '10 minutes', '1h' => '1 hour', '1d' => '1 day', '7d' => '7 days', '30d' => '30 days' },
		rules => { large => 'amount > 150', often => 'cnt_1d > 4', spread => 'distinct_7d > 8 AND sum_7d > 500', far => 'terminal_id % 7 = 3 AND std_30d > 20' },
	},
	{
		file => 'transfers.csv.gz', answers => 'transfers_oracle.csv.gz', first => 1, last => 50000, values => 22, from => 30001,
		columns => q{tx_id int, ts timestamptz, step int, type text, amount numeric(12,2),
			orig_account text, orig_balance_before numeric, orig_balance_after numeric,
			dest_account text, dest_balance_before numeric, dest_balance_after numeric, is_fraud int, is_flagged_fraud int},
		entity => 'dest_account', distinct => 'orig_account', other => 'orig_account',
		windows => { '5m' => '5 minutes', '1h' => '1 hour', '6h' => '6 hours' },
		rules => { emptied => 'orig_balance_after = 0 AND amount > 1000', mule => 'distinct_6h > 3', sum => 'sum_1h > 500000' },
	},
	{
		file => 'minsapay.csv.gz', answers => 'minsapay_oracle.csv.gz', first => 0, last => 2899, values => 22,
		columns => q{tx_id int, ts timestamptz, user_id text, booth_id text, type text, amount bigint, balance_after bigint},
		entity => 'user_id', distinct => 'booth_id', other => 'booth_id',
		windows => { '1m' => '1 minute', '1h' => '1 hour', '1d' => '1 day' },
		rules => { quick => 'cnt_1m > 1', broke => 'balance_after < 1000', booths => 'distinct_1h > 2' },
	});

plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)'
  if grep { !defined data_path($_->{file}) || !defined data_path($_->{answers}) } @sets;

my $node = new_node('oracle', conf => "shared_buffers = 256MB\nmax_wal_size = 4GB\n");

foreach my $set (@sets)
{
	(my $name = $set->{file}) =~ s/\..*//;
	my $from = $set->{from} // $set->{first};
	my $events = $set->{last} - $from + 1;

	load_file($node, $set->{file}, $set->{columns}, $set->{last} + 1 - $set->{first});
	load_oracle($node, $set->{answers}, $events);
	foreach my $stream ('screened', 'plain')
	{
		my $trigger = $stream eq 'screened' ? q{CREATE TRIGGER screen BEFORE INSERT ON screened FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=mark')} : '';

		$node->safe_psql('postgres', qq{
CREATE TABLE $stream ($set->{columns}, PRIMARY KEY (tx_id));
CREATE INDEX ON $stream ($set->{entity}, ts);
CREATE INDEX ON $stream ($set->{other}, ts);
SELECT risk_alert.watch('$stream', event_time => 'ts', suppress => '0 seconds', review_at => 1);
SELECT risk_alert.create_rule('$stream', 'everything', 'tx_id >= $set->{first}', points => 1);});
		create_features($node, $stream, $set->{entity}, $set->{distinct}, %{ $set->{windows} });
		$node->safe_psql('postgres', qq{
SELECT risk_alert.create_feature('$stream', 'others', '$set->{other}', 'count(*)', '1 day');
SELECT risk_alert.create_rule('$stream', 'busy', 'others > 5', points => 10, reason => '{others} at {$set->{other}}');
} . join('', map { "SELECT risk_alert.create_feature('$stream', '$_', '$set->{other}', '$set->{more}{$_}[0]', '$set->{more}{$_}[1]');\n" } sort keys %{ $set->{more} // {} })
			  . join('', map { "SELECT risk_alert.create_rule('$stream', '$_', '$set->{rules}{$_}', points => 35, reason => '{amount} at {ts}');\n" } sort keys %{ $set->{rules} })
			  . read_all_features($stream) . $trigger);
		play($node, $stream, $set->{first}, $set->{last}, 0.5);
		drain($node);
	}

	is($node->safe_psql('postgres', "SELECT count(*) FROM risk_alert.alerts WHERE stream = 'screened' AND event_key::int >= $from"), $events,
		"$name: each event has its alert");
	is($node->safe_psql('postgres', q{
SELECT event_key, s.score, p.score, s.reasons, p.reasons, s.features, p.features
FROM (SELECT * FROM risk_alert.alerts WHERE stream = 'screened') s
FULL JOIN (SELECT * FROM risk_alert.alerts WHERE stream = 'plain') p USING (event_key)
WHERE (s.score, s.decision, s.severity, s.rules, s.reasons, s.features)
	IS DISTINCT FROM (p.score, p.decision, p.severity, p.rules, p.reasons, p.features)
ORDER BY event_key::int LIMIT 3}), '', "$name: screen() and the worker say the same");
	is($node->safe_psql('postgres', q{
SELECT event_key, a.score, b.score, a.rules, b.rules, a.features, b.features
FROM (SELECT * FROM risk_alert.alerts WHERE stream = 'plain') a FULL JOIN risk_alert.backtest_events('plain') b USING (event_key)
WHERE (a.score, a.decision, a.rules, a.features) IS DISTINCT FROM (b.score, b.decision, b.rules, b.features)} .
"	AND event_key::int >= $from ORDER BY event_key::int LIMIT 3"), '', "$name: backtest_events() says the same");
	cmp_ok($node->safe_psql('postgres', q{SELECT count(DISTINCT score) FROM risk_alert.alerts WHERE stream = 'screened'}), '>', 3, "$name: scores differ");
	is_same_data($node->safe_psql('postgres', q{
SELECT string_agg(format('%s %s %s', rule, evaluated, fired), ',' ORDER BY rule) FROM risk_alert.stat_rules WHERE stream = 'screened'}),
		$node->safe_psql('postgres', q{
SELECT string_agg(format('%s %s %s', rule, evaluated, fired), ',' ORDER BY rule) FROM risk_alert.stat_rules WHERE stream = 'plain'}),
		"$name: rules are counted alike");
	live_features($node, 'live', 'screened');
	is(compare($node, 'live', "o.tx_id BETWEEN $from AND $set->{last}", $set->{values}, "$name, answers"), $events, "$name: all answers compared");
	$node->safe_psql('postgres', q{
SELECT risk_alert.unwatch(s) FROM (VALUES ('screened'), ('plain')) v (s);
DROP TABLE screened, plain, file, oracle, live;
DROP FUNCTION digits12, agrees;
DELETE FROM risk_alert.alert});
}

$node->stop;
done_testing();
