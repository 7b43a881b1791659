# Limits, life cycles, reviews and the actions about parties work from the coordinator.

use strict;
use warnings FATAL => 'all';

use Citus;
use Everywhere;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator) = my @nodes = citus_cluster(qw(one two));

run($coordinator, 'CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst; CREATE ROLE app LOGIN IN ROLE risk_alert_scorer;'
	  . everywhere_table() . q{SELECT create_distributed_table('pay', 'card')});
my ($pay, $ann) = works_everywhere(\@nodes, sub { $coordinator }, '');

is($ann->('SELECT event_key, state FROM risk_alert.reviews ORDER BY 1'),
	"(4,10)|approved\n(5,11)|denied\n(7,14)|waiting", 'the view reviews has those of all nodes');
is($ann->(q{SELECT risk_alert.pass_once('pay', '(8,12)', note => 'she has called')}), 'active', 'a refused payment gets a pass');
is($pay->(15, 8, 8, 13), '', '  which reaches the node of its shard');
is($ann->(q{SELECT risk_alert.report_fraud('pay', '(2,3)', 'a chargeback'); SELECT money_lost ->> 'pay' FROM risk_alert.figures('pay')}),
	"t\n5", 'a reported fraud counts as lost');
is(run($coordinator, 'SELECT count(*) FROM risk_alert.party_actions WHERE action = $$fraud$$'), 0, '  and is recorded where its row is');
like($ann->(q{BEGIN READ ONLY; SELECT * FROM risk_alert.check_limits('pay')}),
	qr/cannot check the limits of distributed table.*temporary table/s, 'check_limits() says so if it cannot copy the rows');


# ---- a new worker, and a shard that is to move there while a payment waits ----

my $new = citus_add($coordinator, citus_node('three'));
my $move = sub {
	return errors($coordinator, sprintf q{SELECT citus_move_shard_placement(shardid, nodename, nodeport, '127.0.0.1', %d, '%s')
		FROM pg_dist_shard_placement WHERE shardid = get_shard_id_for_distribution_column('pay', 20)}, @_);
};
my $home = run($coordinator, q{SELECT nodeport FROM pg_dist_shard_placement WHERE shardid = get_shard_id_for_distribution_column('pay', 20)});
my $card = run($coordinator, q{SELECT min(c) FROM generate_series(100, 200) c
	WHERE get_shard_id_for_distribution_column('pay', c) = get_shard_id_for_distribution_column('pay', 20)});
my ($former) = grep { $_->port == $home } @nodes;

wait_until($new, q{SELECT count(*) FROM risk_alert.streams WHERE epoch IS NOT NULL}, 1);
wait_for { $pay->(30, $card, 30, 600) eq '' } 'a payment to be held';
like($pay->(32, $card, 31, 13), qr/RA001/, 'another is refused');
drain($former);
like($move->($new->port, $_), qr/cannot move a shard.*wait for a verdict.*approve_event\('pay', '\($card,30\)'\)/s,
	"the move is refused, with $_") foreach qw(block_writes force_logical);
is($ann->("SELECT risk_alert.approve_event('pay', '($card,30)')"), 't', 'the verdict is given');
is($ann->("SELECT risk_alert.pass_once('pay', '($card,32)', note => 'he has called')"), 'active', 'the refused payment gets a pass');
run($coordinator, q{SELECT risk_alert.deny_event(stream, event_key) FROM risk_alert.reviews WHERE state = 'waiting' AND NOT refused;
	SET client_min_messages = error; CALL citus_cleanup_orphaned_resources()});
unlike($move->($new->port, 'block_writes'), qr/ERROR/, 'then the shard moves');
like($pay->(31, 20, 8, 10), qr/RA001.*blocked_party/s, 'a new worker has the blocks');
is(run($coordinator, "SELECT risk_alert.event_status('pay', '($card,30)') #>> '{review,state}'"), 'approved', 'the verdict is still found');
is(errors($coordinator, "UPDATE pay SET status = 'paid' WHERE (card, id) = ($card, 30)"), '', '  and the payment can be paid out');
is($pay->(34, $card, 31, 13), '', 'the pass counts on the new node');

is(errors($coordinator, q{CREATE ROLE shop LOGIN; GRANT CREATE ON SCHEMA public TO shop; SET ROLE shop;
CREATE TABLE orders (id int PRIMARY KEY, amount int, verdict text, at timestamptz); SELECT create_distributed_table('orders', 'id'); RESET ROLE;
SET client_min_messages = error; SELECT risk_alert.watch('orders', 'at'); SELECT risk_alert.add_screen('orders', on_deny => 'error');
SELECT risk_alert.alter_screen('orders', decision_column => 'verdict')}), '', "the screen of another role's table gets a decision column");
like($ann->('SELECT FROM risk_alert.alerts_since()'), qr/covers only the coordinator/, 'alerts_since() says what it covers');

done_testing();
