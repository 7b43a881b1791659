# Shards move, split and reach a new node while clients pay.  Each payment is screened, and scored once.

use strict;
use warnings FATAL => 'all';

use Citus;
use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Spread;
use Test::More;

my ($coordinator, $one, $two) = my @nodes = citus_cluster(qw(one two));

# Ten payments in a row have the same card, which may pay three times
run($coordinator, q{
CREATE TABLE payments (id bigserial, card_id int, shop int, created_at timestamptz, decision text,
	PRIMARY KEY (card_id, id));
CREATE INDEX ON payments (card_id, created_at);
CREATE INDEX ON payments (shop, created_at);
CREATE SEQUENCE attempts;
SELECT create_distributed_table('payments', 'card_id');
SELECT risk_alert.watch('payments', 'created_at');
SELECT risk_alert.create_feature('payments', 'card_n', 'card_id', 'count(*)', '1 hour');
SELECT risk_alert.create_feature('payments', 'shop_n', 'shop', 'count(*)', '1 hour');
SELECT risk_alert.create_list('blocked');
SELECT risk_alert.create_rule('payments', 'limit', 'card_n > 3', points => 100);
SELECT risk_alert.create_rule('payments', 'blocked', 'in_list(''blocked'', shop)', points => 100);
SELECT risk_alert.add_screen('payments', decision_column => 'decision', concurrency => 'serial',
	entities => '{card_id}');
SELECT risk_alert.publish_cluster('payments');
SELECT risk_alert.list_add('blocked', '0', cluster => true);
SET citus.enable_unsafe_triggers = on;
ALTER TABLE payments ENABLE ALWAYS TRIGGER risk_alert_capture;
ALTER TABLE payments ENABLE ALWAYS TRIGGER risk_alert_screen});

# A payment waits for its card, while another shard of its node moves away and is dropped
my $card = run($coordinator, 'SELECT min(c) FROM generate_series(-100, -1) c, pg_dist_shard_placement
	WHERE shardid = get_shard_id_for_distribution_column(\'payments\', c) AND c % 5 <> 0 AND nodeport = ' . $one->port
	  . ' AND shardid > (SELECT min(shardid) FROM pg_dist_shard_placement WHERE nodeport = ' . $one->port . ')');
my $pay = "INSERT INTO payments (card_id, shop, created_at) VALUES ($card, %s, clock_timestamp()) RETURNING decision";
my ($holder, $waiter) = map { session($coordinator) } 1 .. 2;
answer($holder, 'BEGIN; ' . sprintf $pay, 'NULL');
begin($waiter, sprintf $pay, 2);
wait_until($one, q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND NOT granted}, 1);
move_shard($coordinator, $one, $two, 'block_writes');
run($coordinator, 'CALL citus_cleanup_orphaned_resources()');
answer($holder, 'COMMIT');
is(outcome($waiter), 'approve', 'a payment is screened although its shards changed while it waited');
move_shard($coordinator, $two, $one, 'block_writes');

my $script = write_file(PostgreSQL::Test::Utils::tempdir() . '/pay.sql', q{
SELECT nextval('attempts') / 10 AS card \gset
INSERT INTO payments (card_id, shop, created_at) VALUES (:card, :card % 5, clock_timestamp());
});
my $log = '';
my $clients = IPC::Run::start(
	[ 'pgbench', '-n', '-c', 4, '-R', 150, '-T', 3600, '--max-tries=9', '-f', $script, $coordinator->connstr('postgres') ],
	'>&', \$log);

# Waits for 150 further payments
sub more_payments
{
	my $until = 150 + run($coordinator, 'SELECT count(*) FROM payments');

	return wait_until($coordinator, "SELECT count(*) > $until FROM payments");
}

more_payments();
foreach my $mode (qw(force_logical block_writes))
{
	move_shard($coordinator, $one, $two, $mode);
	more_payments();
	run($coordinator, qq{
		SELECT citus_split_shard_by_split_points(shardid, ARRAY[(shardminvalue::int / 2 + shardmaxvalue::int / 2)::text],
				(SELECT array_agg(nodeid) FROM pg_dist_node WHERE groupid > 0), '$mode')
		  FROM (SELECT * FROM pg_dist_shard ORDER BY shardid LIMIT 1) s});
	more_payments();
}

# The new node has no name of its own, and another node's worker is stopped
my $worker = stop_worker($two);
push @nodes, citus_add($coordinator, citus_node('three', ''));
run($coordinator, q{SELECT rebalance_table_shards('payments', rebalance_strategy => 'by_shard_count',
	shard_transfer_mode => 'block_writes')});
kill 'CONT', $worker;
more_payments();
$clients->kill_kill;
wait_until($coordinator, q{SELECT count(*) FROM pg_stat_activity WHERE application_name = 'pgbench'}, 0);
drain($_) foreach @nodes;

unlike($log, qr/ERROR/, 'no payment has failed');
cmp_ok(run($nodes[-1], 'SELECT scored FROM risk_alert.stat_streams'), '>', 0, 'the new node scores');
is(total(\@nodes, 'SELECT scored FROM risk_alert.stat_streams'), run($coordinator, 'SELECT count(*) FROM payments'),
	'each payment was scored once');
is( run($coordinator, q{
	SELECT card_id, array_agg(decision) FROM payments GROUP BY card_id
	HAVING count(decision) < count(*)
		OR count(*) FILTER (WHERE decision = 'approve') <> CASE WHEN card_id % 5 = 0 THEN 0 ELSE least(count(*), 3) END}),
	'', 'every card had exactly the payments approved that the rules allow');
is( run($coordinator, q{SELECT features -> 'shop_n' FROM risk_alert.risk_assess('payments',
	jsonb_build_object('card_id', 1, 'shop', 1, 'created_at', now()))}),
	run($coordinator, 'SELECT count(*) + 1 FROM payments WHERE shop = 1'), 'no payment counts twice for a shop');

my $id = run($nodes[-1], 'SELECT min(alert_id) FROM risk_alert.alerts');
is(run($coordinator, 'SELECT count(DISTINCT alert_id) FROM risk_alert.cluster_alerts'),
	total(\@nodes, 'SELECT count(*) FROM risk_alert.open_alerts'), 'alert ids are unique');
run($coordinator, 'SELECT citus_drain_node(' . address($nodes[-1]) . q{, 'block_writes')});
run($coordinator, "SELECT risk_alert.resolve($id, 'true_positive')");
is(run($nodes[-1], "SELECT outcome FROM risk_alert.alerts WHERE alert_id = $id"), 'true_positive',
	'the alerts of a drained node are resolved from the coordinator');
is(run($coordinator, q{SELECT * FROM risk_alert.cluster_health WHERE level = 'error'}), '', 'the cluster is healthy');

run($coordinator, q{
CREATE TABLE grown (card int PRIMARY KEY, amount int, at timestamptz DEFAULT now(), decision text);
SELECT risk_alert.watch('grown', 'at');
SELECT risk_alert.create_list('stolen');
SELECT risk_alert.list_add('stolen', '7');
SELECT risk_alert.create_rule('grown', 'large', 'amount > 100 OR in_list(''stolen'', card)', points => 100);
SELECT risk_alert.add_screen('grown', decision_column => 'decision');
SET citus.enable_unsafe_triggers = on;
SELECT create_distributed_table_concurrently('grown', 'card', colocate_with => 'none')});
run($coordinator, "INSERT INTO grown VALUES ($_, $_ % 2 * ($_ - 7)^2 * 500)") foreach 1 .. 12;
is(run($coordinator, q{SELECT array_agg(card ORDER BY card) FROM grown WHERE decision = 'deny'}), '{1,3,5,7,9,11}',
	'a table that is distributed under writes keeps its rules on all nodes');
is(run($coordinator, q{SELECT risk_alert.publish_cluster('grown')}), 1, 'and can be published');

done_testing();
