# Findings and hints on Citus, while a node is down and when tables are converted.

use strict;
use warnings FATAL => 'all';

use Citus;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator, $one) = my @nodes = citus_cluster('one');
my $unsafe = 'SET citus.enable_unsafe_triggers = on;';

sub finding
{
	my ($column, $name) = @_;

	return run($coordinator, "SELECT $column FROM risk_alert.check_setup() WHERE name = '$name'");
}

run($coordinator, payments_table('card_id, id') . q{
SELECT create_distributed_table('payments', 'card_id', shard_count => 2);
SELECT risk_alert.watch('payments', 'created_at');
SELECT risk_alert.create_feature('payments', 'by_card', 'card_id', 'count(*)', '1 hour');
SELECT risk_alert.create_feature('payments', 'by_merchant', 'merchant', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('payments', 'limit', 'by_card > 3', points => 100);
SELECT risk_alert.publish_cluster('payments');
INSERT INTO payments (card_id, merchant, created_at) VALUES (1, 'a', now());
INSERT INTO payments (card_id, merchant, created_at) VALUES (1, 'a', now() - interval '1 min')});
drain($_) foreach @nodes;
is(finding('description', 'activity'), 'this node has scored no row', 'the coordinator speaks of itself only');
is(run($one, q{SELECT substring(detail, 'same (\w+)') FROM risk_alert.check_setup() WHERE name = 'event_order'}),
	'card_id', 'late events are reported for local entities only');

# The coordinator has no shards, so it sends the owners nothing, and must not report them
run($coordinator, q{SELECT risk_alert.create_rule('payments', 'busy', 'by_merchant > 3', decision => 'deny');
SELECT risk_alert.add_screen('payments', on_deny => 'skip', concurrency => 'pending', on_failure => 'closed');
SELECT risk_alert.publish_cluster('payments')});
run($coordinator, q{INSERT INTO payments (card_id, merchant, created_at) SELECT i, 'b', now() FROM generate_series(11, 20) i});
is(run($coordinator, q{SELECT count(*) FROM payments WHERE merchant = 'b'}), 3, 'a limit holds across shards');

my $problems = q{SELECT string_agg(DISTINCT description, ', ') FROM risk_alert.check_setup() WHERE name = 'node'};
$one->stop;
ok(wait_until($coordinator, $problems, 'a node does not answer'), 'a node that is down is reported');
is(finding('description', 'other_node'), 'another node cannot be asked', 'check_setup works while a node is down');
is(run($coordinator, q{SELECT node, level FROM risk_alert.cluster_health WHERE name = 'connection'}),
	"one|error\ncoordinator|ok", 'and so does cluster_health');
$one->start;
ok(wait_until($coordinator, $problems, ''), 'and is no longer reported when it is back');
run($coordinator, q{SELECT risk_alert.drop_screen('payments'); SELECT risk_alert.drop_rule('payments', 'busy');
SELECT risk_alert.publish_cluster('payments')});

run($coordinator, q{SELECT risk_alert.create_list('b')});
my $add = q{SELECT risk_alert.list_add('b', '1', cluster => true)};
like(errors($coordinator, $add), qr/HINT: .*publish_list/, 'a local list has to be published');
like(run($coordinator, "SELECT risk_alert.publish_list('b'); $add"), qr/t$/, 'and can then be changed on all nodes');

my $alter = 'ALTER TABLE payments ALTER merchant TYPE varchar(20)';
my ($setting) = errors($coordinator, $alter) =~ /HINT: .*(SET LOCAL [^,]*)/;
unlike(errors($coordinator, "BEGIN; $setting; DROP TRIGGER risk_alert_capture ON payments; $alter;
	SELECT risk_alert.alter_stream('payments'); COMMIT"), qr/ERROR/, 'the hint for a change of type works');

run($coordinator, q{SELECT risk_alert.add_screen('payments', on_deny => 'error', concurrency => 'serial',
	entities => '{card_id}')});
like(errors($coordinator, "$unsafe SELECT alter_distributed_table('payments', distribution_column => 'id')"),
	qr/0A000: .*strict limit on feature "by_card".*drop_screen/s, 'a strict limit keeps the distribution column');
unlike(errors($coordinator, "$unsafe SELECT alter_distributed_table('payments', shard_count => 3)"), qr/ERROR/,
	'but not the number of shards');

my $drops = q{SELECT c FROM risk_alert.check_setup() c WHERE c::text ~ 'DROP TRIGGER'};
is(run($one, "BEGIN; SET LOCAL session_replication_role = replica; DELETE FROM risk_alert.stream; $drops; ROLLBACK"),
	'', 'a node that lacks the stream is not told to drop its triggers');
run($coordinator, 'ALTER SYSTEM SET citus.defer_shard_delete_interval = -1; SELECT pg_reload_conf()');
run($coordinator, q{SELECT isolate_tenant_to_new_shard('payments', 1, shard_transfer_mode => 'block_writes')});
is(run($one, q{SELECT count(*) FROM pg_class WHERE relname ~ '^payments_\d+$'}), 1, 'a split leaves a shard behind');
is(run($one, $drops), '', 'whose triggers are not reported');

run($coordinator, "$unsafe SELECT undistribute_table('payments')");
ok(wait_until($one, 'SELECT count(*) FROM risk_alert.streams', 0), 'an undistributed stream leaves the other nodes');
is(run($coordinator, q{SELECT * FROM risk_alert.cluster_health WHERE name IN ('stream', 'screen')}), '',
	'and is not missed there');
run($coordinator, 'DROP TABLE payments');
is(finding('detail', 'table'), 'It was public.payments.', 'a dropped table is named');

done_testing();
