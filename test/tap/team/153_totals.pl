# Daily totals, the work of analysts and the report equal plain SQL, on one node and over two.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my @nodes = map { new_node($_, conf => "risk_alert.node_name = '$_'") } qw(node_a node_b);
my ($node_a, $node_b) = @nodes;
my $settings = q{SET timezone = 'Asia/Kathmandu'; SET client_min_messages = error;};

sub as { my ($node, $role, $sql) = @_; return $node->safe_psql('postgres', "$settings SET ROLE $role; $sql"); }

my $payments = q{SELECT n AS id, n AS card, n * 37 % 1000 + 0.25 AS amount, n % 5 = 0 AS fraud,
	timestamptz '2026-03-20Z' - n * interval '23 minutes' AS at FROM generate_series(1, 600) n};
foreach my $node (@nodes)
{
	my $hba = $node->data_dir . '/pg_hba.conf';

	write_file($hba, "local all ann,bob,rita scram-sha-256\n" . slurp_file($hba));
	$node->reload;
	as($node, 'postgres', q{
		CREATE ROLE ann LOGIN PASSWORD 'secret' IN ROLE risk_alert_analyst;
		CREATE ROLE bob LOGIN PASSWORD 'secret' IN ROLE risk_alert_analyst;
		CREATE ROLE rita LOGIN PASSWORD 'secret' IN ROLE risk_alert_reader;
		CREATE TABLE pay (id int PRIMARY KEY, card int, amount numeric, fraud bool, at timestamptz);
		GRANT SELECT ON pay TO ann, rita});
}
as($node_a, 'postgres', sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $_->name, $_->host, $_->port)
  foreach @nodes;
as($node_a, 'postgres', q{
SELECT risk_alert.add_node_user(r, 'secret') FROM unnest('{ann,bob,rita}'::text[]) r;
SELECT risk_alert.watch('pay', 'at', scope => 'cluster', entity => 'card', amount => 'amount', label => 'fraud');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 700', 60);
SELECT risk_alert.create_list('stolen', cluster => true);
SELECT risk_alert.grant_list('stolen', 'ann');
SELECT risk_alert.publish_cluster('pay')});
as($nodes[$_], 'postgres', qq{SELECT risk_alert.set_deadline('medium', '1 day');
	INSERT INTO pay SELECT * FROM ($payments) p WHERE id % 2 = $_; SELECT risk_alert.drain()}) foreach 0, 1;

is_same_data(
	as($node_a, 'rita', q{SELECT * FROM risk_alert.daily_frauds('pay')}),
	as($node_a, 'rita', "SELECT at::date, count(*), count(*) FILTER (WHERE fraud), count(*) FILTER (WHERE fraud AND amount > 700),
		COALESCE(sum(amount) FILTER (WHERE fraud AND amount > 700), 0), COALESCE(sum(amount) FILTER (WHERE fraud AND amount <= 700), 0)
		FROM ($payments) p GROUP BY 1 ORDER BY 1"),
	'frauds and money of all nodes, by local day');

# ---- the queue of both nodes ----

my $queue = 'risk_alert.alert_queue(max_rows => 1000)';
is( as($node_a, 'rita', "SELECT count(DISTINCT node), count(*), sum(amount) FROM $queue"),
	as($node_a, 'rita', "SELECT 2, count(*), sum(amount) FROM ($payments) p WHERE amount > 700"), 'the queue covers all nodes');
is_same_data(
	as($node_b, 'rita', "SELECT n.alert_id FROM (SELECT cursor FROM $queue OFFSET 79 LIMIT 1) c,
		risk_alert.alert_queue(after => c.cursor, max_rows => 30) n"),
	as($node_a, 'rita', 'SELECT alert_id FROM risk_alert.cluster_alerts OFFSET 80 LIMIT 30'), 'in one order on each of them');
is(as($node_a, 'rita', q{SELECT alerts FROM risk_alert.alert_counts() WHERE value = 'open'}),
	as($node_a, 'rita', "SELECT count(*) FROM $queue"), 'and so do the counts');

my $id = as($node_b, 'ann', 'SELECT min(alert_id) FROM risk_alert.alerts');
foreach my $function (qw(alert_details alert_row explain_alert))
{
	is_same_data((map { $_->safe_psql('postgres', "SET ROLE rita; SELECT * FROM risk_alert.$function($id)") } @nodes),
		"$function() works from another node");
}
as($node_a, 'bob', "SELECT risk_alert.assign($id, 'bob')");
is(as($node_a, 'bob', q{SELECT alert_id FROM risk_alert.alert_queue('mine')}), $id, "another node's alert is in its assignee's queue");
my $resolve = "SET ROLE ann; SELECT risk_alert.resolve($id, 'inconclusive'";
like(($node_a->psql('postgres', "$resolve, take_over => false)"))[2], qr/ERROR: .*assigned to "bob"/, 'and is refused to others');
like(($node_a->psql('postgres', "$resolve)"))[2], qr/ERROR: .*assigned to "bob"/, 'also by default');
$node_a->safe_psql('postgres', "$resolve, take_over => true)");
as($node_a, 'ann', "SELECT risk_alert.reopen($id)");

as($node_a, 'ann', q{SELECT risk_alert.list_add('stolen', '7', cluster => true)});
is(as($node_b, 'rita', 'SELECT value, added_by FROM risk_alert.list_entries'), '7|ann', 'an analyst changes a granted list on all nodes');

as($node_b, 'postgres', 'ALTER TABLE pay ENABLE ROW LEVEL SECURITY');
like(($node_a->psql('postgres', "SET ROLE rita; SELECT risk_alert.$_('pay', 'card', '1')"))[2],
	qr/WARNING: .*lacks the rows of node "node_b": .*row-level security/, "$_() warns of a policy on another node")
  foreach qw(entity_events entity_alerts);
as($node_b, 'postgres', 'ALTER TABLE pay DISABLE ROW LEVEL SECURITY');
like(($node_a->psql('postgres', q{SELECT risk_alert.set_deadline('low', NULL)}))[2], qr/NOTICE: .*only to the alerts of this node/,
	'a deadline is known to be local');

# ---- outcomes ----

as($node_a, 'ann', "SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'true_positive') FROM $queue WHERE amount > 900");
as($node_b, 'bob', "SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'false_positive') FROM $queue WHERE amount > 850");
is( as($node_a, 'rita', q{SELECT sum(alerts), sum(unresolved), sum(true_positives), sum(false_positives), sum(amount_confirmed),
		sum(on_time), sum(late) FROM risk_alert.daily_alerts('pay')}),
	as($node_a, 'rita', "SELECT count(*), count(*) FILTER (WHERE amount <= 850), count(*) FILTER (WHERE amount > 900),
		count(*) FILTER (WHERE amount BETWEEN 850 AND 900), sum(amount) FILTER (WHERE amount > 900),
		count(*) FILTER (WHERE amount > 850), 0 FROM ($payments) p WHERE amount > 700"), 'daily_alerts() adds up the nodes');
is_same_data(
	as($node_a, 'rita', q{SELECT analyst, resolved, true_positives FROM risk_alert.analyst_activity('pay') ORDER BY 1}),
	as($node_a, 'rita', "SELECT CASE WHEN amount > 900 THEN 'ann' ELSE 'bob' END, count(*), count(*) FILTER (WHERE amount > 900)
		FROM ($payments) p WHERE amount > 850 GROUP BY 1 ORDER BY 1"), 'and so does analyst_activity()');
is(as($node_a, 'rita', q{SELECT amount_caught FROM risk_alert.rule_quality('pay')}),
	as($node_a, 'rita', 'SELECT sum(amount) FROM pay WHERE amount > 900'), "rule_quality() has this node's confirmed amount");

my $page = as($node_a, 'rita', q{SELECT risk_alert.report('pay', '2026-03-16Z', '2026-03-20Z')});
my @missed = split /\|/, as($node_a, 'rita', "SELECT
	count(*) FILTER (WHERE at >= '2026-03-16Z'), count(*) FILTER (WHERE at < '2026-03-16Z' AND at >= '2026-03-12Z')
	FROM ($payments) p WHERE fraud AND amount <= 700");
like($page, qr{Frauds missed</td><td class="r">\Q$missed[0]\E</td><td class="r">\Q$missed[1]\E<},
	'the report has the frauds missed in the period and in the one before');

as($node_a, 'postgres', q{
CREATE TABLE odd (id int PRIMARY KEY, card int, amount numeric, fraud bool, at timestamptz DEFAULT now());
SELECT risk_alert.watch('odd', 'at', entity => 'card', amount => 'amount', label => 'fraud');
SELECT risk_alert.create_rule('odd', 'now', 'card > 0', 60), risk_alert.create_rule('odd', 'later', 'card > 0', 60, wait => '1 s');
INSERT INTO odd VALUES (1, 1, 200, true), (2, 1, 'NaN', true), (3, 1, 'Infinity', true)});
wait_until($node_a, q{SELECT sum(events) = 6 FROM risk_alert.alerts WHERE stream = 'odd'});
as($node_a, 'ann', q{SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'true_positive') FROM risk_alert.alerts WHERE stream = 'odd'});
is(as($node_a, 'postgres', q{SELECT sum(amount_caught) FROM risk_alert.daily_frauds('odd')}), 200, 'NaN and Infinity spoil no sum');
is(as($node_a, 'rita', q{SELECT sum(amount_confirmed) FROM risk_alert.daily_alerts('odd')}), 200,
	'a payment in two confirmed alerts counts once');

is( as($node_a, 'postgres', q{CREATE TABLE booked (id int PRIMARY KEY, fraud bool, on_day date);
		INSERT INTO booked VALUES (1, true, '2026-03-01'), (2, true, '2026-04-01');
		SELECT FROM risk_alert.watch('booked', 'on_day', label => 'fraud');
		SET timezone = 'America/New_York';
		SELECT day, frauds FROM risk_alert.daily_frauds('booked', '2026-03-01', '2026-04-01')}),
	'2026-03-01|1', 'a date is the same day in every time zone');

my $sampled = as($node_a, 'postgres', q{SELECT risk_alert.set_audit_sample('odd', 1);
	INSERT INTO odd VALUES (4, -5, 1), (5, -5, 1); SELECT risk_alert.drain(); SELECT risk_alert.report('odd')});
is_deeply([ $sampled =~ /<td[^>]*>(card=-?\d+)</g ], ['card=1'], "the report's entities leave out audit samples");

$node_b->stop;
like(($node_a->psql('postgres', "SET ROLE rita; SELECT count(*) FROM $queue"))[2],
	qr/^\N*WARNING: .*alerts of node "node_b" are missing/, 'a node that is down gives a warning');
is(as($node_a, 'rita', 'SELECT bool_or(exact) FROM risk_alert.alert_counts()'), 'f', '  and no count is exact');

done_testing();
