# Features of a distributed table equal plain SQL, for each way in which Citus writes and moves rows.

use strict;
use warnings FATAL => 'all';

use Citus;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator, $one, $two) = my @nodes = citus_cluster(qw(one two));
my @all = ([$coordinator], \@nodes);
my $columns = '(n, card_id, merchant, payee, amount, country, created_at)';
my $next = 1;

# Runs the statements that a function makes for the next 40 payments, and compares their features
sub write_and_compare
{
	my ($name, $statements, $node) = @_;
	my $first = $next;

	$next += 40;
	run($node // $coordinator, ($statements // \&insert_payments)->($first, $next - 1));
	return features_match($name, @all, "n >= $first");
}

# INSERT ... SELECT from a table that is distributed by this column
sub staged_by
{
	my ($column) = @_;

	return sub {
		return "CREATE TABLE staged $columns AS @{[ payments_query(@_) ]}; SELECT create_distributed_table('staged', '$column');
			INSERT INTO payments SELECT -n, * FROM staged; DROP TABLE staged";
	};
}

run($coordinator, payments_table('card_id, id') . q{SELECT create_distributed_table('payments', 'card_id');
	SELECT risk_alert.watch('payments', 'created_at', suppress => '0')});
define_features($coordinator);
is(run($two, 'SELECT scope, distributed_by, epoch FROM risk_alert.streams'), 'cluster|card_id|1', 'all nodes have the stream');

write_and_compare('INSERT ... SELECT through the coordinator');
write_and_compare('single INSERTs', sub {
	return "SELECT format('INSERT INTO payments $columns VALUES (%L, %L, %L, %L, %L, %L, %L)', @{[ $columns =~ tr/()//dr ]})
		FROM (@{[ payments_query(@_) ]}) p $columns \\gexec";
});
write_and_compare('COPY', sub {
	return "COPY payments $columns FROM STDIN;\n" . run($one, 'COPY (' . payments_query(@_) . ') TO STDOUT') . "\n\\.\n";
});
write_and_compare('colocated INSERT ... SELECT', staged_by('card_id'));
write_and_compare('repartitioned INSERT ... SELECT', staged_by('payee'));
write_and_compare('through a worker node', undef, $one);
write_and_compare('savepoints',
	sub { return 'BEGIN; SAVEPOINT s;' . insert_payments(@_) . 'ROLLBACK TO s;' . insert_payments(@_) . 'COMMIT'; });
run($coordinator, q{UPDATE payments SET amount = -amount, merchant = 'NULL' WHERE n % 7 = 0;
	DELETE FROM payments WHERE n % 5 = 0});
write_and_compare('UPDATE and DELETE');
$next += 20;
write_and_compare('a gap');
run($coordinator, insert_payments($next - 60, $next - 41));
features_match('late rows', @all, "n BETWEEN $next - 60 AND $next - 41");
is(total(\@nodes, q{SELECT sum(entities) FROM risk_alert.stat_features WHERE entity = 'merchant (owned)'}), 6,
	'each merchant has one owner');

features_match('risk_assess on the coordinator', [$coordinator], [$coordinator], 'n % 9 = 0',
	q{WITH p AS MATERIALIZED (SELECT * FROM payments WHERE n % 9 = 0)
	  SELECT n, (risk_alert.risk_assess('payments', to_jsonb(p))).features FROM p});
features_match('risk_assess on the shards', [$coordinator], [$coordinator], 'n % 9 = 0',
	'SELECT n, (risk_alert.risk_assess(p)).features FROM payments p WHERE n % 9 = 0');
features_match('a backtest on ' . $_->name, [$coordinator], [$_], 'true',
	q{SELECT features -> 'number', features FROM risk_alert.backtest_events('payments')}) foreach $coordinator, $one;

run($coordinator, 'TRUNCATE payments');
write_and_compare('TRUNCATE');

# Events are still queued when their shard leaves
my $worker = stop_worker($one);
run($coordinator, insert_payments($next, $next + 39));
move_shard($coordinator, $one, $two, 'block_writes');
run($coordinator, 'CALL citus_cleanup_orphaned_resources()');
kill 'CONT', $worker;
features_match('events whose shard has left', @all, "n >= $next");
$next += 40;
write_and_compare('after the move');
move_shard($coordinator, $two, $one, 'block_writes');
write_and_compare('after moving back');

run($coordinator, q{SET citus.enable_unsafe_triggers = on; SELECT alter_distributed_table('payments', shard_count => 4)});
write_and_compare('alter_distributed_table');
run($coordinator, q{SET citus.enable_unsafe_triggers = on; SELECT undistribute_table('payments')});
write_and_compare('undistribute_table');
ok(wait_until($one, 'SELECT count(*) FROM risk_alert.streams', 0), 'other nodes drop the stream then');

# The manual's way from one server to Citus
run($coordinator, q{BEGIN; DROP TRIGGER risk_alert_capture ON payments; DROP TRIGGER risk_alert_truncate ON payments;
	SELECT create_distributed_table('payments', 'card_id'); SELECT risk_alert.alter_stream('payments'); COMMIT;
	SELECT risk_alert.publish_cluster('payments')});
write_and_compare('a watched table is distributed');

run($coordinator, q{SELECT risk_alert.unwatch('payments'); DROP TABLE payments;}
	  . payments_table('card_id, id, created_at', 'PARTITION BY RANGE (created_at)')
	  . qq{CREATE TABLE early PARTITION OF payments
			FOR VALUES FROM (MINVALUE) TO (timestamptz '2026-01-01' + ($next + 20) * interval '1 s');
		CREATE TABLE late PARTITION OF payments DEFAULT;
		SELECT create_distributed_table('payments', 'card_id');
		SELECT risk_alert.watch('payments', 'created_at', suppress => '0')});
define_features($coordinator);
write_and_compare('a partitioned table in place of the earlier one');
run($coordinator, 'DROP TABLE early');
write_and_compare('a partition is dropped');

done_testing();
