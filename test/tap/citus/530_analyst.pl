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
my ($hint) = errors($coordinator, q{SELECT risk_alert.forget('p', 'card', '1')}) =~ /^HINT:  (.*)/m;
like(run($coordinator, "\n\\set value 1\n$hint"),
	qr/alerts made anonymous\|1/, 'the hint of forget() erases on the other nodes');

done_testing();
