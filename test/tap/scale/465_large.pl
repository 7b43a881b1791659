# Large windows of shared entities: their owners keep buckets, and read them in portions.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Spread;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)],
	conf => "risk_alert.node_timeout = '100s'\nrisk_alert.debug_fold_events = 8");
my @all = (\@nodes, \@nodes);

# The first order skips the screen, so node_c has read from node_b only over the bulk channel
run($_, 'CREATE TABLE orders (id serial PRIMARY KEY, shop int, at timestamptz DEFAULT now())') foreach @nodes;
run($node_a, q{SET client_min_messages = error;
	SELECT risk_alert.watch('orders', 'at', scope => 'cluster');
	SELECT risk_alert.create_feature('orders', 'n', 'shop', 'count(*)', '1 day');
	SELECT risk_alert.create_rule('orders', 'many', 'n > 5', decision => 'deny');
	CREATE TRIGGER screen BEFORE INSERT ON orders FOR EACH ROW WHEN (NEW.shop > 1)
		EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'on_failure=closed');
	SELECT risk_alert.publish_cluster('orders');
	SELECT risk_alert.set_owners('orders', '{node_c}');
	INSERT INTO orders (shop) VALUES (1)});
drain($node_a);
my @frozen = split /\n/, run($node_b, q{SELECT pid FROM pg_stat_activity
	WHERE application_name = 'risk_alert node_c' AND state = 'idle' AND query ~ '_read_rows'});
END { kill 'CONT', @frozen; }
is(kill('STOP', @frozen), 1, 'the connection that loads windows for the worker hangs');
is(errors($node_a, 'INSERT INTO orders (shop) VALUES (2)'), '', "  and a payment's window is loaded all the same");
kill 'CONT', splice @frozen;

# Every aggregate, in windows that are folded after 8 events
run($_, payments_table('id')) foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('payments', 'created_at', suppress => '0', scope => 'cluster')});
define_features($node_a);
foreach my $turn (0 .. 29)
{
	run($nodes[ $turn % 3 ], insert_payments(30 * $turn + 1, 30 * $turn + 30));
	drain($nodes[ $turn % 3 ]);
}
features_match('windows with buckets', @all, 'true');
run($node_b, 'UPDATE payments SET amount = amount + 1 WHERE n > 700 AND n % 3 = 0');
run($node_c, 'DELETE FROM payments WHERE n > 700 AND n % 5 = 0');
run($node_a, insert_payments(901, 930));
features_match('after changes of rows in buckets', @all, 'n > 900');

# More rows than a portion on each node, many of them with the same time
run($_, q{CREATE TABLE sales (id serial PRIMARY KEY, shop int, amount int, at timestamptz);
	CREATE INDEX ON sales (shop, at); ALTER SYSTEM SET risk_alert.debug_fold_events = 0; SELECT pg_reload_conf();
	INSERT INTO sales (shop, amount, at)
	SELECT 1, i % 100, timestamptz '2026-01-01' + CASE WHEN i < 9000 THEN 0 ELSE i END * interval '1 s'
	  FROM generate_series(1, 30000) i}) foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('sales', 'at', scope => 'cluster', suppress => '0');
	SELECT risk_alert.create_feature('sales', 'total', 'shop', 'sum(amount)', '1 day');
	SELECT risk_alert.create_feature('sales', 'by_expression', 'shop + 1', 'count(*)', '1 day');
	SELECT risk_alert.create_rule('sales', 'each', 'total > 0 AND by_expression > 0', points => 60);
	SELECT risk_alert.add_screen('sales', concurrency => 'pending', on_failure => 'closed');
	SELECT risk_alert.publish_cluster('sales')});

my $turn = 0;
foreach my $time ('2026-01-01 12:00', '2026-01-02 03:00', '2026-01-02 04:30', '2026-01-02 07:00')
{
	my $node = $nodes[ $turn++ % 3 ];
	my $id = run($node, "INSERT INTO sales (shop, amount, at) VALUES (1, 5, '$time') RETURNING id");
	my $window = "FROM sales WHERE at > timestamptz '$time' - interval '1 day' AND at <= '$time'";

	is( run($node, qq{SELECT features ->> 'total', features ->> 'by_expression', features ? '_missing_nodes'
			FROM risk_alert.alerts WHERE stream = 'sales' AND event_key = '$id'}),
		total(\@nodes, "SELECT sum(amount) $window") . '|' . total(\@nodes, "SELECT count(*) $window") . '|f',
		"a large window at $time");
}
is(total(\@nodes, q{SELECT sum(entities) FROM risk_alert.stat_features WHERE stream = 'sales' AND entity ~ 'owned'}),
	2, 'the owners keep both windows');

# An owner that has restarted gets its large window back before a payment needs it
run($_, 'ANALYZE sales') foreach @nodes;
$_->restart foreach @nodes;
my $owned = q{SELECT sum(entities) FROM risk_alert.stat_features WHERE stream = 'sales' AND entity = 'shop (owned)'};
wait_for { total(\@nodes, $owned) > 0 } 'an owner has a window';
is(total(\@nodes, $owned), 1, 'a large window is loaded ahead');
await_nodes(\@nodes);

# A payment stays open while so many follow that it belongs into a bucket
my $payer = session($node_b);
my $sale = sub { return "INSERT INTO sales (shop, amount, at) VALUES (2, $_[0], '2026-03-01 $_[1]') RETURNING id" };
run($_, 'ALTER SYSTEM SET risk_alert.debug_fold_events = 8; SELECT pg_reload_conf()') foreach @nodes;
answer($payer, 'BEGIN; ' . $sale->(1000, '00:00'));
run($node_c, join ';', map { $sale->(1, "01:$_") } 10 .. 59);
drain($node_c);
my $id = run($node_a, $sale->(1, '02:00'));
is(run($node_a, qq{SELECT features ->> 'total' FROM risk_alert.alerts WHERE stream = 'sales' AND event_key = '$id'}),
	1051, 'an open payment counts in its bucket');
$payer->quit;

drain($_) foreach @nodes;
run($_, q{SELECT risk_alert.set_audit_sample('sales', 0.01), risk_alert.set_breaker('sales', 'each', 5)}) foreach @nodes;
is(total(\@nodes, $owned), 2, 'owners keep the windows of both shops when options of rules change');

done_testing();
