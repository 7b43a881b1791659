# The nodes of one stream have the same lists with the same history, or cluster_health says that they differ.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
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

run($node_a, q{SELECT risk_alert.create_list('more', cluster => true);
	SELECT risk_alert.list_add('more', '1', cluster => true)});
is(run($node_a, q{SELECT * FROM risk_alert.replace_list('more', '{2,3}', cluster => true, only_add => true)}), '2|0',
	'values are added in one step');
like(errors($node_a, q{SELECT risk_alert.replace_list('more', '{1}', cluster => true, max_removed => 1)}),
	qr/It would lose 2, not 1/, '  and are kept by max_removed');
is(run($node_b, q{SELECT entries FROM risk_alert.lists WHERE list = 'more'}), 3, '  on all nodes');
run($node_a, q{SELECT risk_alert.drop_list('more', cluster => true)});

like(errors($node_b, $backtest), qr/WARNING: .*before or after a change of list "blocked"/,
	'a backtest warns that a late row may have seen another list');
unlike(errors($node_b, "SET risk_alert.backtest_by_time = on; $backtest"), qr/WARNING/, 'unless rows are on time');
like(errors($node_b, q{SELECT risk_alert.keep_features('payments', 'all')}), qr/0A000.*cannot be kept/,
	'its features cannot be kept');

run($node_b, q{SELECT risk_alert.list_add('blocked', '3', cluster => false)});
is(run($node_b, 'SELECT modified FROM risk_alert.lists'), 't', 'a local change marks a list that a publication has copied');
is(run($node_a, "SELECT node, object $findings"), 'node_b|blocked', 'cluster_health reports it');
like(errors($node_a, $publish), qr/WARNING: .*list "blocked" differs.*changes on node_b/s, 'so does a publication');
is(run($node_b, $entries), '1 3', 'which discards nothing');
run($node_b, run($node_a, "SELECT remediation $findings"));
is(run($node_a, "$entries; SELECT description $findings"), '1 3', 'the remediation publishes the change');

run($node_a, qq{SELECT risk_alert.list_remove('blocked', '3', cluster => false); $publish});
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

run($node_b, q{SELECT risk_alert.list_add('blocked', '9', cluster => false)});
run($node_a, q{SELECT risk_alert.publish_list('blocked')});
is(run($node_b, $entries), '', 'publish_list() discards the changes of other nodes');
like(run($node_b, $history), qr/9 added, 9 removed/, 'but they stay in the audit trail');

my $changes = 'SELECT md5(array_agg(h ORDER BY h)::text) FROM risk_alert.list_history h';
my $publish_list = q{SELECT risk_alert.publish_list('blocked')};
run($node_a, q{SELECT risk_alert.list_add('blocked', '5', cluster => true)});
run($node_b, q{SELECT risk_alert.list_remove('blocked', '5', cluster => false)});
like(errors($node_a, $publish_list), qr/WARNING: .*on node_b are discarded/, 'a discarded change is told');
run($node_b, $publish_list);
my $merged = run($node_a, $changes);
run($_, $publish_list) foreach $node_a, $node_b;
is(run($node_b, $changes), $merged, 'repeated copies leave all nodes with the same history, which does not grow');

run($node_a, q{SELECT risk_alert.remove_node('node_b'); SELECT risk_alert.list_add('blocked', '6', cluster => true);
	SELECT risk_alert.create_list('later', cluster => true);} . add_node($node_b));
like(run($node_a, "SELECT object, description $findings"), qr/later\|the node lacks a published list/,
	'a list that a node lacks is reported');
run($node_a, q{SELECT risk_alert.publish_list('later')});
run($node_b, q{SELECT risk_alert.list_add('blocked', '7', cluster => false)});
like(errors($_, $publish), qr/WARNING: .*differs.*changes on node_b/s, 'changes of a node that is behind stop a copy from '
	  . $_->name) foreach $node_a, $node_b;
is(run($node_b, $entries), '5 7', 'and are kept');

my $session = session($node_a);
run($node_a, q{SELECT risk_alert.list_add('blocked', '7', cluster => false)});
answer($session, 'BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
run($node_a, q{SELECT risk_alert.list_add('blocked', '8', cluster => false)});
like(answer($session, $publish_list), qr/could not serialize/, 'an outdated snapshot of a list is not published');
answer($session, q{ROLLBACK; BEGIN; SELECT risk_alert.list_add('blocked', '9', cluster => false)});
like(errors($node_b, $publish_list), qr/55P03: cannot publish list/, 'an open change cannot cause a deadlock');
answer($session, 'ROLLBACK');
run($node_a, $publish_list);

my $other = session($node_b);
answer($other, q{SET lock_timeout = '1s'; BEGIN; INSERT INTO payments VALUES (DEFAULT, 1, 1, 'a', 1, 1, 'a', now())});
answer($session, q{BEGIN; SELECT risk_alert.list_add('blocked', '8', cluster => true)});
like(answer($other, q{SELECT risk_alert.list_add('blocked', '8', cluster => true)}), qr/55P03/,
	'a transaction that holds locks does not wait on another node without limit');
answer($_, 'ROLLBACK') foreach $other, $session;

run($node_b, q{SELECT risk_alert.forget('payments', 'card_id', '8', '{blocked}')});
is(run($node_a, "SELECT node, object $findings"), "node_a|blocked\nnode_b|blocked",
	'forget() counts as a change on each node');
is(errors($node_b, $publish_list), '', '  which can be published without a loss');

run($node_a, q{SELECT risk_alert.create_list('other', cluster => true); SELECT risk_alert.list_add('other', 'x', cluster => false)});
is(run($node_b, "SELECT node, object $findings"), 'node_a|other', 'lists that no shared stream uses are compared too');

run($node_a, q{SELECT risk_alert.publish_list('other'); SET datestyle = German; SET timezone = 'Asia/Kolkata';
	SELECT risk_alert.list_remove('other', 'x'); SELECT risk_alert.list_add('other', 'x', '2100-02-01 10:00Z', cluster => true)});
is(run($_, q{SELECT expires = '2100-02-01 10:00Z' FROM risk_alert.list_entries WHERE value = 'x'}), 't',
	'the expiry on ' . $_->name . ' does not depend on DateStyle') foreach $node_a, $node_b;

run($node_a, q{SELECT risk_alert.list_add('later', '0047', cluster => true);
	SELECT risk_alert.create_rule('payments', 'later', 'in_list(''later'', card_id)');
	SELECT risk_alert.list_remove('later', '47', cluster => true)});
is(run($node_b, q{SELECT count(*) FROM risk_alert.list_entries WHERE list = 'later'}), 0,
	'a value is removed in the same spellings on a node that lacks the rule');

run($_, q{SELECT risk_alert.create_list('twice')}) foreach $node_a, $node_b;
run($node_a, q{SELECT risk_alert.list_add('twice', '13'); SELECT risk_alert.list_add('twice', '14', cluster => true)});
is(run($node_a, "SELECT node, object $findings"), 'node_b|twice', 'a first change on all nodes hides no difference');
run($node_a, q{SELECT risk_alert.publish_list('twice')});

foreach my $changes_there (1, 2)
{
	run($node_a, q{SELECT risk_alert.remove_node('node_b'); SELECT risk_alert.list_add('blocked', '60', cluster => true)});
	run($node_b, q{SELECT risk_alert.list_add('blocked', '61', cluster => true)}) foreach 1 .. $changes_there;
	run($node_a, add_node($node_b));
	like(run($node_a, "SELECT object $findings"), qr/^blocked$/, "$changes_there changes outside the cluster are reported");
	like(errors($node_a, $publish), qr/WARNING: .*list "blocked" differs/, 'and a publication chooses neither copy');
	run($node_a, qq{$publish_list; SELECT risk_alert.list_remove('blocked', '60', cluster => true)});
}

answer($session, 'BEGIN; SELECT 1');
run($node_a, q{SELECT risk_alert.list_add('blocked', '3', cluster => true);} . pay(30));
answer($session, q{SELECT risk_alert.list_remove('blocked', '3', cluster => true); COMMIT});
like(run($_, $backtest), qr/ 30$/, 'a removal by an older transaction counts from its own time on ' . $_->name)
  foreach $node_a, $node_b;

run($node_a, 'DROP TABLE payments');
like(errors($node_a, $publish), qr/42P01: the table of stream "payments" no longer exists/,
	'a stream without a table cannot be published');

done_testing();
