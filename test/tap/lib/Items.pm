# Items.pm
#	The tests of items, which plain nodes and Citus share: a burst at a shop raises an alert on each of three nodes.
#
# The caller has created table "pay", which is distributed by card, and the analysts ann and bob.

package Items;

use strict;
use warnings FATAL => 'all';

use Exporter 'import';
use IPC::Run;
use RiskAlert;
use Spread;
use Test::More;

our @EXPORT = qw($pay_table test_items);

our $pay_table = q{CREATE TABLE pay (id bigserial, card int, shop numeric, amount int,
	at timestamptz DEFAULT clock_timestamp(), PRIMARY KEY (card, id));};

my (@nodes, @cards);

# The output and the messages of an analyst on the first node
sub as
{
	my ($role, $sql) = @_;
	my (undef, $out, $err) = $nodes[0]->psql('postgres', "SET ROLE $role; SET search_path = risk_alert; $sql");
	return $out . $err;
}

# Pays once on each of these nodes, by number
sub pay
{
	my ($shop, $where, $amount, $time) = @_;

	foreach my $n (@$where)
	{
		run($nodes[$n], sprintf('INSERT INTO pay (card, shop, amount, at) VALUES (%d, %s, %d, %s)',
			$cards[$n], $shop, $amount // 10, $time // 'DEFAULT'));
		drain($nodes[$n]);
	}
	return;
}

sub on_each { my ($sql, @on) = @_; return join ' ', map { run($_, "SET search_path = risk_alert; $sql") } @on ? @on : @nodes; }
sub of_shop { my ($shop, $what) = @_; return on_each("SELECT $what FROM alerts WHERE entity = 'shop=$shop'"); }
sub id { my ($shop, $n) = @_; return (split ' ', of_shop($shop, 'COALESCE(max(alert_id), 0)'))[$n]; }
sub queue { my ($name, $role) = @_; return as($role // 'ann', "SELECT entity, events FROM alert_queue('$name')"); }
sub publish { my ($sql) = @_; return run($nodes[0], "SELECT risk_alert.$sql; SELECT risk_alert.publish_cluster('pay')"); }
sub resolve_all { return as('ann', q{SELECT resolve_alerts(array_agg(alert_id), 'inconclusive', take_over => true) FROM alert_queue()}); }

sub counts
{
	return as('ann', q{SELECT string_agg(value || '=' || alerts, ' ' ORDER BY value) FROM alert_counts()
		WHERE facet IN ('queue', 'severity')});
}

# test_items(nodes, for each node a card whose rows it stores)
sub test_items
{
	my ($nodes, $cards) = @_;

	@nodes = @$nodes;
	@cards = @$cards;
	run($nodes[0], q{SELECT risk_alert.alter_stream('pay', amount => 'amount');
SELECT risk_alert.create_rule('pay', 'shop_rule', 'shop > 0', points => 60, entity => 'shop', severity => 'medium');
SELECT risk_alert.create_rule('pay', 'large', 'amount = 500', points => 10, severity => 'critical');
SELECT risk_alert.create_rule('pay', 'card_rule', 'amount = 1', points => 60, entity => 'card')});
	publish(q{create_rule('pay', 'no_entity', 'amount = 2', points => 60)});
	test_queue();
	test_actions();
	test_next_alert();
	test_separate();
	test_deliveries();
	test_outage();
	return;
}

sub test_queue
{
	pay(1, [ 0, 1, 2, 1 ]);
	is(of_shop(1, 'events'), '1 2 1', 'each node stores its own alert');
	is(as('ann', 'SELECT entity, events, amount FROM alert_queue()'), 'shop=1|4|40', 'the queue has one item');
	is(on_each('SELECT alert_id FROM alert_queue()'), join(' ', (id(1, 1)) x 3), 'the same on all nodes');
	is(as('ann', 'SELECT events FROM alert_queue(cluster => false)'), 1, 'unless it is limited to one node');
	is(as('ann', "SELECT count(*) FROM alert_item(@{[ id(1, 2) ]})"), 2, 'alert_item() names the others');
	is(as('ann', "SELECT alert_id, events FROM alert_queue(search => '@{[ id(1, 2) ]}')"), id(1, 2) . '|4',
		'the id of any alert finds the item');
	as('ann', "SELECT add_note(@{[ id(1, 2) ]}, 'called')");
	is(as('ann', q{SELECT alert_id, events, unchanged_alerts(jsonb_build_array(q)) = ARRAY[alert_id],
			unchanged_alerts(jsonb_build_array(to_jsonb(q) || '{"events": 3}'))
			FROM alert_queue(containing => 'called', max_scan => 100) q}),
		id(1, 2) . '|4|t|{}', 'so does a note, and the item is compared as a whole');
	is(as('ann', q{SELECT unchanged_alerts(jsonb_agg(q), '-infinity') FROM alert_queue() q}), '{}',
		'a note on any of its alerts is a change');

	pay($_, [ 0, 1, 2 ]) foreach 2, 3;
	pay(3, [2], 500);
	is(as('ann', 'SELECT entity, severity FROM alert_queue()'), "shop=3|critical\nshop=1|medium\nshop=2|medium",
		'an item has the place of its worst alert');
	is(counts(), 'critical=1 medium=2 mine=0 open=3 overdue=0 unassigned=3', 'items are counted once');
	is( as('ann', q{WITH RECURSIVE p AS (SELECT * FROM alert_queue(max_rows => 1)
			UNION ALL SELECT n.* FROM p, alert_queue(after => p.cursor, max_rows => 1) n) SELECT entity FROM p}),
		"shop=3\nshop=1\nshop=2", 'pages neither repeat nor skip an item');
	on_each(q{SELECT set_deadline('critical', '1 hour'); UPDATE alert SET raised_at = raised_at - interval '1 day',
		severity = 'critical' WHERE entity = 'shop=3'});
	is(queue('overdue'), 'shop=3|4', 'an overdue item is listed once');
	is(resolve_all(), 9, 'resolve_alerts() closes all alerts of the items');
	is(as('ann', q{SELECT count(*) FROM alert_queue('resolved')}), 3, 'which stay items');
	return;
}

sub test_actions
{
	pay(4, [ 1, 2 ]);
	my $id = id(4, 1);
	is(as('ann', "SELECT acknowledge($id)") . of_shop(4, 'status'), ' acknowledged acknowledged', 'acknowledge');
	is(as('ann', "SELECT assign($id, 'bob')") . of_shop(4, 'assignee'), ' bob bob', 'assign');
	pay(4, [0], 500);
	my $late = id(4, 0);
	is(as('ann', 'SELECT alert_id, assignee FROM alert_queue()') . queue('unassigned'), "$late|bob",
		'an alert that joins an assigned item is not unassigned');
	is(queue('mine', 'bob'), 'shop=4|3', 'but with its analyst');
	is(counts(), 'critical=1 mine=0 open=1 overdue=0 unassigned=0', 'also in the counts');
	like(as('ann', "SELECT $_"), qr/ERROR.*is assigned to "bob"/, 'and is not taken over by mistake')
	  foreach "resolve($late, 'inconclusive', take_over => false)",
	  "resolve_alerts('{$late}', 'inconclusive', take_over => false)";
	like(as('ann', "SELECT $_"), qr/ERROR.*has grown.*It has 3 events now, not 2/s, 'nor resolved unseen')
	  foreach "resolve($id, 'inconclusive', if_events => 2)",
	  "resolve_alerts('{$late}', 'inconclusive', if_events => '{2}')";
	is(as('ann', "SELECT unassign($late)") . of_shop(4, 'status'), 'open open open', 'unassign');
	like(as('ann', "SELECT resolve($id, 'true_positive', snooze => '1 day')") . of_shop(4, 'status'),
		qr/ERROR.*not snoozed.*open open open$/s, 'a refused call changes no node');

	is(as('ann', "SELECT resolve($id, 'false_positive', 'sale', '1 day')") . of_shop(4, 'resolved_by, outcome'),
		join(' ', ('ann|false_positive') x 3), 'resolve');
	pay(4, [ 0, 1, 2 ]);
	is(queue('open') . on_each('SELECT snoozed_by, reason FROM snoozes'), 'ann|sale ann|sale ann|sale',
		'the snooze holds on all nodes');
	as('ann', "SELECT snooze($late, now() + '2 days', 'second')");
	is( as('ann', "SELECT unsnooze((z ->> 'snooze_id')::bigint)
			FROM jsonb_array_elements(alert_details($id) -> 'snoozes') z WHERE z ->> 'reason' = 'sale'")
		  . on_each('SELECT reason FROM snoozes'),
		'second second second', 'unsnooze ends the copies of one snooze, by the id from alert_details()');
	as('ann', 'SELECT unsnooze(snooze_id) FROM snoozes');

	pay(4, [ 0, 2 ]);
	is(queue('open'), 'shop=4|2', 'alerts after the resolution are a new item');
	as('ann', "SELECT resolve(@{[ id(4, 0) ]}, 'false_positive')");
	is(as('ann', "SELECT reopen($id)") . of_shop(4, q{string_agg(status, ',' ORDER BY alert_id)}),
		'open,resolved open open,resolved', 'reopen undoes the resolution of one item');

	foreach my $fraud ("resolve($id, 'true_positive')", "resolve_alerts('{$id}', 'true_positive')",
		"close_case(open_case('{$id}'), 'true_positive')")
	{
		as('ann', "SELECT reopen($id)");
		as('ann', "SELECT snooze($_, now() + '1 day', 'wrong')") foreach $id, $late;
		like(as('ann', "SELECT $fraud") . on_each('SELECT count(*) FROM snoozes'),
			qr/(NOTICE: +the snooze of alert.*){2}0 0 0$/s, "$fraud ends the item's snoozes on all nodes");
	}
	resolve_all();
	return;
}

sub test_next_alert
{
	pay(5, [ 1, 2 ]);
	is(as('ann', 'SELECT entity FROM next_alert()') . of_shop(5, 'assignee'), 'shop=5 ann ann', 'next_alert() takes an item');
	pay(5, [0], 500);
	pay(6, [ 0, 1, 2 ]);
	is(as('bob', 'SELECT entity FROM next_alert()'), 'shop=6', 'and passes over an alert that has joined one');
	is(of_shop(5, 'assignee'), 'ann ann ann', 'which goes to the analyst of the item');

	pay($_, [ 0, 1, 2 ]) foreach 11 .. 18;
	my @taken = ('') x 3;
	$_->finish foreach map {
		IPC::Run::start([ 'psql', '-XAtq', '-d', $nodes[$_]->connstr('postgres'), '-c', 'SET ROLE ' . qw(ann bob ann)[$_],
			('-c', 'SELECT entity FROM risk_alert.next_alert()') x 8 ], '>&', \$taken[$_])
	} 0 .. 2;
	is(join(' ', sort map { split ' ' } @taken), join(' ', map { "shop=$_" } 11 .. 18),
		'analysts on three nodes at once get each item once');
	resolve_all();
	return;
}

sub test_separate
{
	pay(0, [ 0, 1, 2 ], $_) foreach 1, 2;
	is(as('ann', 'SELECT lead_rule, count(*) FROM alert_queue() GROUP BY 1 ORDER BY 1'), "card_rule|3\nno_entity|3",
		'alerts of local entities and without an entity stay apart');
	resolve_all();
	pay(20, [$_], 10, "now() - interval '@{[ 100 - 40 * $_ ]} minutes'") foreach 0 .. 2;
	is(queue('open'), "shop=20|2\nshop=20|1", 'an item ends "suppress" after its first event');
	resolve_all();
	pay('21.0', [0]);
	pay('21.00', [1]);
	is(queue('open'), 'shop=21.0|2', 'equal values are one entity');
	resolve_all();
	publish(q{alter_stream('pay', suppress => '0')});
	pay(22, [ 0, 1, 2 ], 10, q{'2027-01-01'});
	is(as('ann', "SELECT resolve(@{[ id(22, 0) ]}, 'inconclusive')") . queue('open'), "shop=22|1\nshop=22|1",
		'with suppress 0, each alert is an item');
	resolve_all();
	publish(q{alter_stream('pay', suppress => '1 hour')});
	return;
}

# Does the work of a sender on these nodes until nothing is pending there, and returns what it has sent
sub deliver
{
	my @on = @_;
	my @sent;

	wait_for
	{
		on_each(q{SELECT queue_deliveries('hook')}, @on);
		push @sent, split ' ', on_each(q{SELECT concat(content::jsonb ->> 'type', ':', alert_id,
			finish_deliveries('hook', jsonb_build_array(jsonb_build_object('lease', lease, 'outcome', 'delivered'))))
			FROM lease_deliveries('hook', 100, '1 minute')}, @on);
		on_each('SELECT pending FROM stat_deliveries', @on) !~ /[1-9]/;
	}
	'the outboxes to be empty';
	return "@sent";
}

sub test_deliveries
{
	my $declare = q{SELECT declare_destinations('[{"name": "hook", "kind": "webhook"}]')};
	my $unserved = q{SELECT string_agg(node, ' ' ORDER BY node) FROM risk_alert.cluster_health
		WHERE name = 'unserved' AND level = 'warning' AND object = 'hook'};

	on_each($declare, @nodes[ 0, 1 ]);
	is(run($nodes[0], $unserved), $nodes[2]->name, 'cluster_health names a node that no sender serves');
	on_each($declare);
	is(run($nodes[0], $unserved), '', 'until one does');
	is(run($nodes[0], q{SELECT node, port FROM risk_alert.delivery_nodes('hook')}),
		join("\n", sort map { $_->name . '|' . $_->port } @nodes[ 1, 2 ]), 'a sender learns where the other nodes are');

	pay(30, [ 0, 1, 2 ]);
	is(deliver(@nodes), 'alert.raised:' . id(30, 0), 'a burst is delivered once');
	pay(30, [1], 500);
	is(deliver(@nodes), 'alert.escalated:' . id(30, 1), 'and again when it gets worse');
	pay(30, [2], 500);
	is(deliver(@nodes), '', 'but not when another node catches up');
	resolve_all();
	is(deliver(@nodes), join(' ', map { 'alert.resolved:' . id(30, $_) } 0, 1),
		'the resolution is sent for the alerts that the receiver knows');
	as('ann', "SELECT reopen(@{[ id(30, 2) ]})");
	is(deliver(@nodes), join(' ', map { 'alert.reopened:' . id(30, $_) } 0, 1), 'and so is a reopening');
	resolve_all();
	is(deliver(@nodes), join(' ', map { 'alert.resolved:' . id(30, $_) } 0, 1), 'and the next resolution');

	pay(31, [ 0, 1, 2 ]);
	resolve_all();
	is(deliver(@nodes), join(' ', map { "alert.$_:" . id(31, 0) } qw(raised resolved)),
		'also if the item was resolved before the sender came');

	pay(32, [ 0, 1 ]);
	on_each(q{SELECT queue_deliveries('hook'); UPDATE destination SET sender_seen_at = now() - interval '1 hour'}, $nodes[0]);
	is(deliver($nodes[1]), 'alert.raised:' . id(32, 1), 'no node waits for one whose sender has stopped');
	is(deliver($nodes[0]), '', 'and that one does not repeat it later');
	resolve_all();
	deliver(@nodes);
	return;
}

sub test_outage
{
	my $name = $nodes[2]->name;

	pay(40, [ 2, 1, 0 ]);
	my ($own, $id, $first) = map { id(40, $_) } 0 .. 2;
	on_each(q{SELECT queue_deliveries('hook')}, $nodes[2]);
	$nodes[2]->stop;
	like(queue('open'), qr/^shop=40\|2[^\n]*WARNING:  alerts of node "$name" are missing/,
		'an item stays in the queue when the node of its first alert is down');
	is(deliver(@nodes[ 0, 1 ]), "alert.raised:$own", 'and is delivered');
	my $messages = as('ann', "SELECT resolve($id, 'false_positive', snooze => '1 day')");
	like($messages, qr/WARNING:  alerts that node "$name" has.*WARNING:  the snooze does not hold on node "$name"/s,
		'resolve() says what it has not reached');
	$nodes[2]->start;
	is(as('ann', 'SELECT alert_id FROM alert_queue()'), $first, 'that alert is in the queue when its node is back');
	as('ann', $messages =~ /^HINT:  (SELECT risk_alert.snooze.*)/m);
	is(on_each('SELECT count(*) > 0 FROM snoozes'), 't t t', 'and the hint completes the snooze');
	resolve_all();
	return;
}

1;
