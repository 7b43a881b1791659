# A clone of a node doubles nothing.  A node that is removed hands over its waits, and names its open alerts.

use strict;
use warnings FATAL => 'all';

use Citus;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator, $one, $two) = my @nodes = citus_cluster(qw(one two));

run($coordinator, q{
CREATE TABLE p (id int, card int, amount int, at timestamptz DEFAULT clock_timestamp(), PRIMARY KEY (card, id));
CREATE INDEX ON p (card, at);
SELECT create_distributed_table('p', 'card');
SELECT risk_alert.watch('p', 'at', suppress => '0');
SELECT risk_alert.create_feature('p', 'of_card', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_rule('p', 'large', 'amount > 100', 60);
SELECT risk_alert.create_rule('p', 'alone', 'amount = 1 AND of_card = 1', 60, wait => '1 day');
SELECT risk_alert.publish_cluster('p');
INSERT INTO p SELECT n, n, CASE WHEN n <= 20 THEN 500 ELSE 1 END FROM generate_series(1, 60) n});
drain($_) foreach @nodes;

my $queue = 'SELECT count(*), count(DISTINCT alert_id), count(DISTINCT event_key) FROM risk_alert.cluster_alerts';
my $waits = 'SELECT count(*) FROM risk_alert.timer WHERE waited >= 0';
my $findings = q{SELECT node, name FROM risk_alert.cluster_health WHERE name ~ '^citus'};

SKIP:
{
	skip 'this version of Citus has no clones', 5
	  if run($coordinator, q{SELECT to_regproc('citus_add_clone_node') IS NULL}) eq 't';

	$one->append_conf('pg_hba.conf', 'host replication all 127.0.0.1/32 trust');
	$one->reload;
	$one->backup('base');
	my $clone = PostgreSQL::Test::Cluster->new('clone');
	$clone->init_from_backup($one, 'base');
	$clone->append_conf('postgresql.conf', "risk_alert.node_name = 'clone'\nlisten_addresses = '127.0.0.1'\n"
		  . "primary_conninfo = 'host=127.0.0.1 port=@{[ $one->port ]}'");
	$clone->set_standby_mode;
	$clone->start;
	push @nodes, $clone;

	# The clone inherits queued events, and the comparison has to wait for its original
	my $worker = stop_worker($one);
	run($coordinator, 'INSERT INTO p SELECT n, n, 500 FROM generate_series(61, 70) n');
	wait_until($one, 'SELECT replay_lsn = pg_current_wal_lsn() FROM pg_stat_replication');
	my $id = run($coordinator, sprintf 'SELECT citus_add_clone_node(%s, %s)', address($clone), address($one));
	run($coordinator, "SELECT citus_promote_clone_and_rebalance($id)");
	my $pending = q{SELECT object FROM risk_alert.check_setup() WHERE name = 'citus_new_node'};
	ok(wait_until($coordinator, $pending, 'clone'), 'a clone is reported until it has been compared');
	run($coordinator, 'INSERT INTO p SELECT n, n, 500 FROM generate_series(71, 90) n');
	kill 'CONT', $worker;
	wait_until($coordinator, $pending, '');
	drain($_) foreach @nodes;

	is(run($coordinator, $queue), '50|50|50', 'each payment has one alert, with an id of its own');
	is(run($clone, 'SELECT min(event_time) > (SELECT at FROM p WHERE id = 70) FROM risk_alert.alerts'), 't',
		'the clone keeps the alerts of new payments');
	is(total(\@nodes, $waits), 90, 'each payment waits once');
	run($coordinator, q{SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.cluster_alerts
		WHERE node <> 'two'});
	is(run($coordinator, 'SELECT DISTINCT node FROM risk_alert.cluster_alerts'), 'two', 'its alerts can be resolved');
}

my $all_waits = total(\@nodes, $waits);
my ($open, $first) = split /\|/, run($two, 'SELECT count(*), min(alert_id) FROM risk_alert.open_alerts');
is(run($coordinator, $findings), '', 'nothing is reported before a node is drained');
run($coordinator, 'SELECT citus_drain_node(' . address($two) . q{, 'block_writes')});
is(run($coordinator, $findings), 'two|citus_drained', 'a drained node reports its open alerts');

my $remove = 'SELECT citus_remove_node(' . address($two) . ')';
is(errors($coordinator, "BEGIN; $remove; ROLLBACK"), '', 'a removal that is rolled back says nothing');
cmp_ok(run($two, $waits), '>', 0, '  and moves nothing');
like(errors($coordinator, $remove),
	qr/WARNING.*loses the alerts of node "two".*stay there: $open\. Running waits: 0\..* are $first,/s,
	'citus_remove_node() names the open alerts');
$two->stop;
@nodes = grep { $_ != $two } @nodes;
is(total(\@nodes, $waits), $all_waits, '  and the other nodes have all waits');

wait_until($_, q{SELECT count(*) FROM risk_alert.nodes WHERE name = 'two'}, 0) foreach @nodes;
run($coordinator, q{SELECT risk_alert.alter_rule('p', 'alone', wait => '1 second');
	SELECT risk_alert.publish_cluster('p')});
wait_until($_, $waits, 0) foreach @nodes;
is(run($coordinator, "$queue WHERE lead_rule = 'alone'"), '40|40|40', 'each wait ends with its alert');

my $three = citus_add($coordinator, citus_node('three'));
wait_until($coordinator, q{SELECT count(*) FROM pg_foreign_server WHERE srvname = 'three' AND srvversion IS NULL}, 1);
$three->stop;
like(errors($coordinator, 'SELECT citus_remove_node(' . address($three) . ')'),
	qr/\A[^\n]*WARNING.*node "three" leaves the cluster with any open alerts/, 'a node that is down is removed with a warning');

done_testing();
