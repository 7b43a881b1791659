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

done_testing();
