# An analyst on the coordinator works with the alerts of all nodes.

use strict;
use warnings FATAL => 'all';

use Citus;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($coordinator) = my @nodes = citus_cluster(qw(one two));

run($coordinator, q{
CREATE TABLE p (id int, card int, shop int, at timestamptz DEFAULT now(), PRIMARY KEY (card, id));
CREATE INDEX ON p (card, at);
SELECT create_distributed_table('p', 'card');
CREATE ROLE ann LOGIN IN ROLE risk_alert_analyst; GRANT SELECT ON p TO ann;
SELECT risk_alert.watch('p', 'at');
SELECT risk_alert.create_feature('p', 'of_card', 'card', 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('p', 'some', 'of_card > 0 AND card <= 6', points => 60);
SELECT risk_alert.publish_cluster('p');
INSERT INTO p SELECT n, n, 1 FROM generate_series(1, 8) n});
drain($_) foreach @nodes;

sub as_analyst { my ($sql) = @_; return run($coordinator, "SET ROLE ann; $sql"); }

is(as_analyst(q{SELECT assignee FROM risk_alert.next_alert('p')}),
	'ann', 'next_alert() asks the nodes of Citus by default');
is(as_analyst(q{SELECT count(*) FROM risk_alert.next_alert('p', false)}), 0, 'unless told not to');
is(as_analyst(q{SELECT count(*), count(alert_id) FROM risk_alert.entity_events('p', 'shop', '1')}),
	'8|6', 'entity_events() has each event once, with its alert');
is(as_analyst(q{SELECT count(*) FROM risk_alert.entity_alerts('p', 'shop', '1')}),
	6, 'entity_alerts() covers all nodes');
like(errors($coordinator, q{SELECT risk_alert.check_feature('p', 'of_card')}),
	qr/WARNING.*0 entities compared on this node/, 'check_feature() warns on a node without rows');
like(errors($nodes[1], q{SELECT risk_alert.check_feature('p', 'of_card')}),
	qr/NOTICE.*compared on this node, 0 differing/, 'and compares on a node with rows');

as_analyst(q{SELECT risk_alert.resolve(alert_id, 'false_positive')
	FROM risk_alert.entity_alerts('p', 'card', '1')});
like(run($coordinator, q{SELECT * FROM risk_alert.forget('p', 'card', '1')}),
	qr/alerts made anonymous\|1/, 'forget() erases on the other nodes');
is(total(\@nodes, q{SELECT count(*) FROM risk_alert.alerts WHERE entity = 'card=1' OR event_key = '(1,1)'}), 0,
	'  so no alert names the card');

run($coordinator, q{
SELECT risk_alert.create_feature('p', 'of_shop', 'shop', 'count(*)', within => '1 hour');
SELECT risk_alert.create_feature('p', 'latest', 'card', 'sum(id)', within => '1 hour', last => 2)});
like(as_analyst(q{SELECT risk_alert.feature_sql('p', 'of_card') \gexec}),
	qr/^8\|8\|1$/m, 'the query of feature_sql() runs for a local entity');
like(errors($coordinator, "SELECT risk_alert.feature_sql('p', '$_')"),
	qr/0A000: Citus cannot run the query/, "and is refused for $_") foreach qw(of_shop latest);

my $events = q{SELECT count(*), count(alert_id) FROM risk_alert.entity_events('p', 'shop', '1')};
run($coordinator, 'ALTER TABLE p ENABLE ROW LEVEL SECURITY; CREATE POLICY few ON p USING (card < 8)');
is(as_analyst("SET client_min_messages = error; $events"), '7|0', 'row-level security leaves out the remote alerts');
like(errors($coordinator, "SET ROLE ann; $events"), qr/WARNING.*alerts of node "coordinator" only/, 'with a warning');

$nodes[2]->stop;
like(errors($coordinator, "SELECT * FROM risk_alert.$_('p', 'shop', '1')"),
	qr/ERROR.*(while a node does not answer|connect to node "two")/, "$_() fails while a node is down")
  foreach qw(entity_events entity_alerts);
ok(run($coordinator, 'SET client_min_messages = error; SELECT count(*) FROM risk_alert.cluster_alerts'),
	'cluster_alerts does not');

done_testing();
