# tune_rules() finds planted patterns within its budget, reports what plain SQL finds, and changes rules only when it may.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('tune', conf => "search_path = 'public, risk_alert'");

sub query { return $node->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }
sub messages { return ($node->psql('postgres', $_[0], extra_params => [ '-U', $_[1] // 'ann' ]))[2]; }

# 20,000 events, one a minute, with independent values from 0 to 999.  Frauds have a >= 995, or b < 3; c says nothing.
query(q{
CREATE ROLE ann LOGIN IN ROLE risk_alert_admin;
CREATE ROLE bob LOGIN IN ROLE risk_alert_analyst;
CREATE FUNCTION dice(n int, seed text) RETURNS int IMMUTABLE RETURN ('x' || left(md5(seed || n), 7))::bit(28)::int % 1000;
CREATE TABLE t AS
SELECT n AS id, timestamptz '2026-01-01Z' + n * interval '1 minute' AS at, n % 50 AS card, a, b AS "B %s", dice(n, 'c') AS c,
       dice(n, 'd')::numeric AS amount, a >= 995 OR b < 3 AS fraud
  FROM generate_series(1, 20000) n, dice(n, 'a') a, dice(n, 'b') b;
ALTER TABLE t ADD PRIMARY KEY (id);
CREATE INDEX ON t (card, at);
GRANT SELECT ON t TO ann, bob;
SELECT watch('t', 'at');
SELECT create_list('banned');
SELECT create_rule('t', rule, condition, 0, decision => decision, status => status)
  FROM (VALUES ('high', 'a >= 500', 'review', 'shadow'), ('twin', 'a > 700 AND c >= 0', 'review', 'shadow'),
               ('low', '"B %s" < 400', 'review', 'active'), ('noise', 'c > 800', 'review', 'active'),
               ('never', $$card::text = 'a > 5 AND'$$, 'review', 'active'), ('law', 'amount > 100 AND fixed_thresholds()', 'review', 'active'),
               ('refusal', 'amount > 990', 'deny', 'active'), ('listed', $$in_list('banned', card::text)$$, 'review', 'active'),
               ('idea', 'a > 1', 'review', 'draft')) r (rule, condition, decision, status);
SELECT create_limit('t', 'daily', entity => 'card', amount => 'amount', within => '1 day', maximum => 1e6)});

my $before = query(q{SELECT export_rules('t')});
my $later = 'FROM t WHERE id >= 14000';

query(q{CREATE TABLE fitted AS SELECT * FROM tune_rules('t', label => 'fraud')});
is(query(q{SELECT export_rules('t')}), $before, 'nothing changes without "apply"');
is( query(q{SELECT rule, new_condition, new_status, note FROM fitted WHERE rule IN ('high', 'twin', 'low', 'noise', 'never', 'idea')}),
	join("\n",
		'high|(a >= 995)|active|', 'low|("B %s" < 3)|active|',
		q{never|(card)::text = 'a > 5 AND'::text|active|it fires too rarely to be judged},
		'noise|c > 800|shadow|within the budget, it adds too few frauds to those of the other rules',
		'twin|(a > 700) AND (c >= 0)|shadow|within the budget, it adds too few frauds to those of the other rules'),
	'both patterns are found, each by one rule');
is(query(q{SELECT string_agg(rule, ' ') FROM fitted WHERE note ^@ 'left alone' AND (old_condition, old_status) = (new_condition, new_status)}),
	'daily law listed refusal', 'limits, lists, refusals and fixed thresholds are left alone');

my $fires = query(q{SELECT string_agg(new_condition, ' OR ') FROM fitted WHERE new_status = 'active' AND note IS NULL});
my ($amount) = query('SELECT note FROM fitted WHERE rule IS NULL') =~ /; (.*) fires for/;

is( query('SELECT new_per_thousand, new_recall, new_precision, amount_recall, old_per_thousand FROM fitted WHERE rule IS NULL'),
	query(qq{SELECT round(1000 * avg(($fires)::int), 2), round(avg(($fires)::int) FILTER (WHERE fraud), 3),
	                round(avg(fraud::int) FILTER (WHERE $fires), 3), round(avg(($amount)::int) FILTER (WHERE fraud), 3),
	                round(1000 * avg(("B %s" < 400 OR c > 800)::int), 2) $later}),
	'the figures are those of plain SQL on the later period');
is( query(q{SELECT new_condition FROM tune_rules('t', label => 'CASE WHEN id < 14000 THEN fraud ELSE c > 990 END') WHERE rule IS NOT NULL}),
	query('SELECT new_condition FROM fitted WHERE rule IS NOT NULL'), 'later labels play no part in the fit');

foreach my $budget (5, 20, 100)
{
	my $found = query("SELECT new_per_thousand FROM tune_rules('t', $budget) WHERE rule IS NULL");

	ok($found > 0.5 * $budget && $found <= $budget, "without a label, a budget of $budget gives $found");
}
is(query(q{SELECT new_condition FROM tune_rules('t', per_day => 28.8)}), query(q{SELECT new_condition FROM tune_rules('t', 20)}),
	'28.8 a day are 20 in 1,000 here');

like(messages(qq{SELECT tune_rules('t', $_->[0])}), $_->[1], "a message for $_->[0]") foreach (
	[ q{label => 'fraud'}, qr/WARNING:  the tuned rules let \d+ events .* pass/ ],
	[ q{label => 'dice(id, ''a'') >= 995'}, qr/\A(?!.*ERROR)/s ], [ '10', qr/set by percentile/ ],
	[ q{label => 'amount >= 992'}, qr/WARNING:  a plain threshold on the amount catches more/ ],
	[ q{label => 'CASE WHEN id < 14000 THEN fraud ELSE c > 990 END'}, qr/WARNING:  the tuned rules do much worse/ ],
	[ q{label => 'fraud AND id % 9 = 0'}, qr/WARNING:  there are too few frauds/ ],
	[ '0', qr/ERROR:  the budget must be above 0/ ], [ q{'NaN'}, qr/ERROR:  the budget must be above 0/ ],
	[ q{from_time => '2026-01-14 12:00Z'}, qr/ERROR:  stream "t" has too little history/ ]);

like(messages(q{SELECT tune_rules('t', label => 'fraud', apply => true)}, 'bob'), qr/approves proposal 1/, 'an analyst files a proposal');
query('ALTER ROLE ann SET risk_alert.require_approval = on');
like(messages(q{SELECT tune_rules('t', label => 'fraud', apply => true)}), qr/approves proposal 2/, '... and so does an administrator under approval');
is(query(q{SELECT export_rules('t')}), $before, '... which changes nothing yet');
query('ALTER ROLE ann RESET risk_alert.require_approval');

my $version = query('SELECT version FROM streams');

messages(q{SELECT tune_rules('t', label => 'fraud', apply => true)});
is(query(q{SELECT rule, btrim(condition, '()'), status FROM rules WHERE status <> 'draft' ORDER BY 1}),
	query(q{SELECT rule, btrim(new_condition, '()'), new_status FROM fitted WHERE rule IS NOT NULL ORDER BY 1}), '"apply" makes these rules');
is(query('SELECT version FROM streams'), $version + 1, '... in one version');
query(q{SELECT tune_rules('t', label => 'fraud', apply => true)});
is(query('SELECT version FROM streams'), $version + 1, 'tuning again changes nothing');

# Later frauds alone say that the present rules are good
like(messages(q{SELECT tune_rules('t', label => 'fraud AND id >= 14000', apply => true)}), qr/the active rules stay as they are/,
	'rules that do better on the later period are kept');
is(query('SELECT version FROM streams'), $version + 1, '... also with "apply"');

query(q{
CREATE TABLE odd AS SELECT id, at, a, c, amount, at AS began, interval '1 hour' AS usual, NULL::text AS decision FROM t;
ALTER TABLE odd ADD PRIMARY KEY (id);
GRANT SELECT ON odd TO ann;
SELECT watch('odd', 'at');
SELECT create_rule('odd', 'adds_up', 'a > 500'), create_rule('odd', 'adds_up_too', 'c > 500'), create_rule('odd', 'refuses', 'amount > 990', 0, decision => 'deny'),
       create_rule('odd', 'outranks', 'amount > 5000', 0, decision => 'review', priority => 1);
SELECT create_rule('odd', rule, condition, 0, decision => 'review')
  FROM (VALUES ('guarded', 'c > 1 AND amount / (c - 1) > 2'), ('late', 'at > began + 2 * usual'), ('refund', 'amount < -100'),
               ('either', 'a = 7 OR c = 7')) r (rule, condition)});
like(messages(q{SELECT tune_rules('odd')}), qr/also changes which events get the decision deny/, 'a change of denials is warned of');
query(q{SELECT add_screen('odd', decision_column => 'decision', timeout => '1 min')});
my $denied = q{SELECT count(*) FROM backtest_events('odd') WHERE decision = 'deny'};
my $denials = query($denied);
unlike(messages(q{SELECT tune_rules('odd', apply => true)}), qr/ERROR|failed|left out/, 'a guarded division and an interval do no harm');
is(query($denied), $denials, 'with a screen, the same events are refused as before');
like(query(q{SELECT condition, status FROM rules WHERE stream = 'odd' AND rule IN ('either', 'guarded', 'refund') ORDER BY rule}),
	qr/^\(a = 7\) OR \(c = 7\)\|active\n\(c > 1\) AND .* > \D*\d{2,}.*\|active\namount < \D*-100.*\|active$/,
	'a guard, a sign and a rare rule without a threshold stay');

query(q{CREATE TABLE yen AS SELECT id, at, dice(id, 'e') AS card, amount * 100 AS amount FROM t; ALTER TABLE yen ADD PRIMARY KEY (id);
        CREATE INDEX ON yen (card, at); GRANT SELECT ON yen TO ann; SELECT watch('yen', 'at')});
like(messages(q{SELECT install_pack('yen', 'card_payments')}), qr/HINT:  SELECT \* FROM risk_alert.tune_rules\('yen'/,
	'a pack that fires on too much points to tune_rules');
my $found = query(q{SELECT new_per_thousand FROM tune_rules('yen') WHERE rule IS NULL});
ok($found > 5 && $found <= 10, "... which brings it to $found in 1,000");

is( query(q{SELECT new_per_day FROM tune_rules('yen') WHERE rule IS NULL}), query("SELECT round($found * 1.44, 1)"),
	'... of 1,440 events a day');

# The count of 30 days grows throughout the 14 days
query(q{CREATE TABLE growing AS SELECT id, at, card, fraud FROM t; ALTER TABLE growing ADD PRIMARY KEY (id);
        CREATE INDEX ON growing (card, at); SELECT watch('growing', 'at');
        SELECT create_feature('growing', 'n', 'card', 'count(*)', '30 days'); SELECT create_rule('growing', 'many', 'n > 5', 0, decision => 'review')});
my $many = query(q{SELECT new_condition FROM tune_rules('growing', 50) WHERE rule = 'many'});
$found = query(qq{SELECT 1000 * avg(($many)::int) FROM (SELECT id, count(*) OVER (PARTITION BY card ORDER BY at) AS n FROM t) c WHERE id >= 14000});
ok($found > 25 && $found <= 50, "with counts that keep growing, a budget of 50 gives $found on the later period");

# Frauds begin on the wrong side of each rule's meaning, and the budget would allow to follow them there
query(q{CREATE TABLE sides AS SELECT id, at, (a + 1) / 2500.0 + CASE WHEN a > 990 THEN 2 ELSE 0 END AS above, 1.0 AS usual,
                                     CASE WHEN c > 990 THEN 0.1 ELSE 3 - c / 1000.0 END AS below,
                                     CASE WHEN amount > 990 THEN 4 WHEN amount > 950 THEN 1 ELSE 0 END AS n,
                                     a > 950 OR c > 950 OR amount > 950 AS fraud FROM t;
        ALTER TABLE sides ADD PRIMARY KEY (id); SELECT watch('sides', 'at');
        SELECT create_rule('sides', rule, condition, 0, decision => 'review', status => 'shadow')
          FROM (VALUES ('above', 'above > 5 * usual'), ('below', 'below < 0.05 * usual'), ('several', 'n >= 5')) r (rule, condition)});
foreach my $label (q{'fraud'}, 'NULL')
{
	my $any = query(qq{SELECT string_agg(new_condition, ' OR ') FROM tune_rules('sides', 200, label => $label) WHERE new_status = 'active'});

	is(query(qq{SELECT bool_and(($any) = (above > usual OR below < usual OR n > 1)) FROM sides}), 't', "thresholds keep their meaning: $any");
}

$node->stop;
done_testing();
