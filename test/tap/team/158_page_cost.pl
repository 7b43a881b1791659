# The queries of the queue, alert, entity, events, list and overview pages read no more buffers when all tables are
# four times as large.
#
# RISK_ALERT_ALERTS is the final number of open alerts, and of resolved ones.  There are ten times as many payments.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $alerts = $ENV{RISK_ALERT_ALERTS} // 12000;
my $scan = 'max_scan => ' . int($alerts / 150);

# By default ANALYZE reads all rows, so the plans do not depend on a sample
my $node = new_node('cost', conf => "shared_buffers = 128MB\nmax_wal_size = 4GB\ndefault_statistics_target = 400\n");

sub run { my ($sql) = @_; return $node->safe_psql('postgres', "SET search_path = public, risk_alert; $sql"); }

run(q{
CREATE ROLE ann IN ROLE risk_alert_analyst;
CREATE TABLE pay (id bigint PRIMARY KEY, card int, shop int, amount numeric, at timestamptz, score int, decision text);
CREATE INDEX ON pay (card, at);
CREATE INDEX ON pay (shop, at);
CREATE INDEX ON pay (at);
GRANT SELECT ON pay TO ann;
SELECT watch('pay', 'at', entity => 'card', amount => 'amount'), set_deadline('high', '1 day');
SELECT create_rule('pay', 'r' || n, 'amount > 5', 20) FROM generate_series(0, 2) n;
SELECT create_list('large'), create_list('small'), list_add('small', 'one');
SELECT add_screen('pay', 'score', 'decision')});

# Adds older payments, past the triggers.  Cards have 30 each, and shop 1 has a seventh.  Every fifth has an alert.
sub generate
{
	my ($first, $last) = @_;

	return run(qq{BEGIN; ALTER TABLE pay DISABLE TRIGGER USER;
INSERT INTO pay SELECT n, n / 30, n % 7, 10, timestamptz '2020-06-01Z' - n * interval '1 second', 0, 'approve'
  FROM generate_series($last, $first, -1) n;
ALTER TABLE pay ENABLE TRIGGER USER;
INSERT INTO alert (alert_id, stream_id, stream, event_key, entity, lead_rule, event_time, last_event_time, raised_at, score,
		decision, severity, rules, reasons, features, rule_set_version, status, outcome, assignee)
	SELECT id, stream_id, name, id, CASE shop WHEN 1 THEN 'shop=1' ELSE 'card=' || card END, 'r' || id % 3, at, at, at, 60,
		'review', ('{low,medium,high,critical}'::text[])[1 + id / 10 % 4], ARRAY['r' || id % 3],
		'[{"rule": "r0", "points": 60, "text": "more than five"}]', '{}', version,
		CASE id % 2 WHEN 0 THEN 'open' ELSE 'resolved' END, CASE id % 2 WHEN 1 THEN 'true_positive' END,
		CASE id % 11 WHEN 0 THEN 'ann'::regrole END
	  FROM pay, stream WHERE id >= $first AND id % 5 = 0 ORDER BY at;
INSERT INTO alert_event (stream_id, event_key, alert_id, event_time, score, rules, decision)
	SELECT stream_id, event_key, alert_id, event_time, score, rules, decision FROM alert WHERE alert_id >= $first AND event_key > '';
INSERT INTO alert_change (alert_id, changed_at, changed_by, action)
	SELECT alert_id, raised_at, 'ann', 'resolved' FROM alert WHERE alert_id >= $first AND outcome IS NOT NULL AND event_key > '';
INSERT INTO refused_event (stream_id, stream, event_key, entity, event_time, refused_at, rules, event)
	SELECT stream_id, name, -id, 'card=' || card, at, now(), '{r0}', jsonb_build_object('card', card, 'shop', shop)
	  FROM pay, stream WHERE id >= $first AND id % 20 = 0;
INSERT INTO list_entries (list, value) SELECT 'large', id FROM pay WHERE id >= $first AND id % 2 = 0;
DELETE FROM list_entries WHERE value LIKE '%0';
COMMIT; VACUUM ANALYZE});
}

my @filters = ('NULL', q{rule => 'none'}, q{search => '700'}, q{search => 'shop=1'}, q{assignee => 'ann'},
	q{containing => 'nowhere'}, q{from_time => '2020-01-01'});
my @calls = (
	(map { my $queue = $_; map { "alert_queue('$queue', $_, $scan)" } @filters } qw(open mine unassigned overdue resolved)),
	(map { "alert_counts('open', $_, $scan)" } @filters),
	(map { "find_events('pay', $_, $scan)" } 'NULL', q{'card', '70'}, q{'shop', '1'}, q{'shop', '1', rule => 'none'},
		q{event_key => '-2000'}, q{rule => 'r1'}, q{rule => 'none'}, q{decision => 'challenge'}, q{decision => 'refused'},
		q{to_time => '2020-05-31 20:00Z'}),
	(map { "$_(2000)" } qw(alert_details alert_row explain_alert)),
	(map { "entity_events('pay', $_, max_rows => $alerts / 600)" } q{'card', '70'}, q{'shop', '1'}),
	(map { "$_('pay', '2020-05-31 23:40Z', '2020-06-01Z')" }
		qw(daily_alerts analyst_activity missed_estimate rule_quality rule_overlap)),
	(map { "latest_list_changes('$_')" } qw(large small)),
	q{list_page('large', '5')},
	q{alert_queue(alert_ids => '{2000,2010}')}, 'hits WHERE refused_id = 5');

# The buffers of each call's second run, when the catalog is cached
sub measure
{
	my $plans = run('SET ROLE ann; SET client_min_messages = error;'
		  . join '', map { "SELECT count(*) FROM $_; EXPLAIN (ANALYZE, BUFFERS, FORMAT YAML) SELECT * FROM $_;" } @calls);
	my (undef, @plans) = split /^- Plan:/m, $plans;

	note "$calls[$_]: ", $plans[$_] =~ /Execution Time: (\d+)/, ' ms' foreach 0 .. $#calls;
	return map { /Shared Hit Blocks: (\d+)\s+Shared Read Blocks: (\d+)/ ? $1 + $2 : die "no buffers in $_" } @plans;
}

generate(1000, 2.5 * $alerts);
my @small = measure();
generate(2.5 * $alerts + 1, 10 * $alerts);
my @large = measure();

# An index may gain a level
cmp_ok($large[$_], '<=', 1.6 * $small[$_] + 100, "$calls[$_]: $small[$_] and $large[$_] buffers") foreach 0 .. $#calls;

run(join '', map { "SELECT list_add('small', 'a$_'); SELECT list_add('small', 'b$_'); SELECT list_remove('small', 'a$_');" } 1 .. 50);
is_same_data(run(q{SELECT * FROM latest_list_changes('small')}),
	run(q{SELECT * FROM list_history WHERE list = 'small' ORDER BY changed_at DESC LIMIT 100}),
	'the latest changes of a list are those of its history');
is_same_data(run(q{SELECT * FROM list_page('large', '5002', 7)}),
	run(q{SELECT * FROM list_entries WHERE list = 'large' AND value >= '5002' ORDER BY value LIMIT 7}),
	'a page of a list is that of its entries');

done_testing();
