# Entities, amounts, the rollout of a change and max_rows of entity_events() on a distributed table.

use strict;
use warnings FATAL => 'all';

use Citus;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator) = my @nodes = citus_cluster(qw(one two));

# Card 13 is inside a rollout of 25 %, and cards 1 and 7 are outside
run($coordinator, q{
CREATE TABLE p (id int, card int, shop int, amount int, fraud bool, at timestamptz, PRIMARY KEY (card, id));
SELECT create_distributed_table('p', 'card');
SELECT risk_alert.watch('p', 'at', entity => 'card', amount => 'amount', label => 'fraud');
SELECT risk_alert.create_rule('p', 'large', 'amount > 100', points => 60);
SELECT risk_alert.alter_rule('p', 'large', condition => 'amount > 500', rollout => 25);
SELECT risk_alert.publish_cluster('p');
INSERT INTO p SELECT n, (ARRAY[1, 7, 13])[1 + n % 3], 1, 100 * n, false, timestamptz '2026-01-01Z' + n * interval '1 min'
  FROM generate_series(1, 9) n});
drain($_) foreach @nodes;

is(run($coordinator, 'SELECT entity, alert_amount FROM risk_alert.cluster_alerts ORDER BY 2'),
	"card=13|800\ncard=7|1100\ncard=1|1800", 'each card has had its condition, and its alert has the sum');
is(run($coordinator, q{SELECT event_key, score FROM risk_alert.entity_events('p', 'shop', '1', max_rows => 2)}),
	"(13,8)|60\n(1,9)|60", 'max_rows returns the latest events of all shards');
is(run($coordinator, q{SELECT event_key, score FROM risk_alert.entity_events('p', 'card', '13', max_rows => 2)}),
	"(13,5)|\n(13,8)|60", '  and those of one shard');

done_testing();
