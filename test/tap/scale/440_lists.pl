# The nodes of one stream have the same lists with the same history, or cluster_health says that they differ.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my $publish = q{SELECT risk_alert.publish_cluster('payments')};
my $entries = q{SELECT string_agg(value, ' ' ORDER BY value) FROM risk_alert.list_entries WHERE list = 'blocked'};
my $history = q{SELECT string_agg(value || ' ' || action, ', ' ORDER BY value, changed_at, action)
	FROM risk_alert.list_history WHERE list = 'blocked'};
my $findings = q{FROM risk_alert.cluster_health WHERE name IN ('list', 'unpublished_list')};
my $backtest = q{SELECT string_agg(event_key, ' ' ORDER BY event_key)
	FROM risk_alert.backtest_events('payments', '-infinity', 'infinity') WHERE score > 0};

sub start
{
	my ($name) = @_;
	my $node = new_node($name, conf => "risk_alert.node_name = '$name'");

	run($node, payments_table('id'));
	return $node;
}

sub add_node
{
	my ($node) = @_;

	return sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d');}, $node->name, $node->host, $node->port;
}

# A payment whose id is its card followed by a digit
sub pay
{
	my ($id, $time) = @_;

	return "INSERT INTO payments (id, card_id, created_at) VALUES ($id, $id / 10, @{[ $time // 'now()' ]});
		SELECT risk_alert.drain();";
}

my $node_a = start('node_a');
run($node_a, add_node($node_a) . qq{SELECT risk_alert.watch('payments', 'created_at', scope => 'cluster');
	SELECT risk_alert.create_list('blocked'); SELECT risk_alert.list_add('blocked', '2');
	SELECT risk_alert.create_rule('payments', 'blocked', 'in_list(''blocked'', card_id)', points => 60);
	$publish; @{[ pay(10), pay(20) ]}
	SELECT risk_alert.replace_list('blocked', '{1}', cluster => true); @{[ pay(11), pay(21) ]}});

# this node's extension is younger than all entries
my $node_b = start('node_b');
run($node_a, add_node($node_b) . $publish);
is(run($node_b, $history), '1 added, 2 added, 2 removed', 'a new node gets the history of a list');
is(run($_, $backtest), '11 20', 'a backtest on ' . $_->name . ' sees the list of each event') foreach $node_a, $node_b;
is(run($node_a, "SELECT description $findings"), '', 'equal lists are not reported');

like(errors($node_b, $backtest), qr/WARNING: .*before or after a change of list "blocked"/,
	'a backtest warns that a late row may have seen another list');
unlike(errors($node_b, "SET risk_alert.backtest_by_time = on; $backtest"), qr/WARNING/, 'unless rows are on time');

like(errors($node_b, q{SELECT risk_alert.list_add('blocked', '3')}), qr/on this node only/, 'a local change warns');
is(run($node_b, 'SELECT modified FROM risk_alert.lists'), 't', 'and marks a list that a publication has copied');
is(run($node_a, "SELECT node, object $findings"), 'node_b|blocked', 'cluster_health reports it');
like(errors($node_a, $publish), qr/WARNING: .*list "blocked" differs.*only on node_b/s, 'so does a publication');
is(run($node_b, $entries), '1 3', 'which discards nothing');
run($node_b, run($node_a, "SELECT remediation $findings"));
is(run($node_a, "$entries; SELECT description $findings"), '1 3', 'the remediation publishes the change');

run($node_a, qq{SELECT risk_alert.list_remove('blocked', '3'); $publish});
is(run($node_b, "$entries; SELECT description $findings"), '1', "a publication includes the publisher's own changes");

run($node_a, q{SELECT risk_alert.remove_node('node_b'); SELECT risk_alert.list_remove('blocked', '1', cluster => true);}
	  . pay(12) . q{SELECT risk_alert.list_add('blocked', '1', cluster => true);} . pay(13)
	  . q{SELECT risk_alert.list_remove('blocked', '1', cluster => true);} . pay(14) . add_node($node_b));
like(run($node_a, "SELECT node, description $findings"), qr/^node_b\|the node lacks the latest changes/,
	'a node that has missed changes is reported');
run($node_a, $publish);
is(run($node_b, "$entries; SELECT description $findings"), '', 'and catches up, also with an empty list');
is(run($node_b, $backtest), '11 13 20', 'its backtests know when the changes were made');
is(run($node_b, $history), run($node_a, $history), 'and no change is recorded twice');

run($node_b, q{SELECT risk_alert.list_add('blocked', '9')});
run($node_a, q{SELECT risk_alert.publish_list('blocked')});
is(run($node_b, $entries), '', 'publish_list() discards the changes of other nodes');
like(run($node_b, $history), qr/9 added, 9 removed/, 'but they stay in the audit trail');

run($node_a, q{SELECT risk_alert.create_list('other', cluster => true); SELECT risk_alert.list_add('other', 'x')});
is(run($node_b, "SELECT node, object $findings"), 'node_a|other', 'lists that no shared stream uses are compared too');

run($node_a, 'DROP TABLE payments');
like(errors($node_a, $publish), qr/42P01: the table of stream "payments" no longer exists/,
	'a stream without a table cannot be published');

done_testing();
