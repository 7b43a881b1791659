# A node that does not answer its own relay reads the tables, and does not name itself as missing.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b) = my @nodes = new_cluster([qw(node_a node_b)], conf => "risk_alert.node_timeout = '300s'");

run($_, 'CREATE TABLE p (id int PRIMARY KEY, shop int, at timestamptz DEFAULT now()); CREATE INDEX ON p (shop, at)')
  foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('p', 'at', scope => 'cluster');
SELECT risk_alert.create_feature('p', 'of_shop', 'shop', 'count(*)', within => '1 day');
SELECT risk_alert.create_rule('p', 'busy', 'of_shop > 9', points => 60);
SELECT risk_alert.publish_cluster('p')});
run($node_b, 'INSERT INTO p VALUES (1, 1)');
run($node_a, 'INSERT INTO p VALUES (2, 1), (3, 1)');
drain($_) foreach @nodes;

my $features = q{SELECT features ->> 'of_shop', features ->> '_missing_nodes'
	FROM risk_alert.risk_assess(ROW(4, 1, now())::p)};
my $session = $node_a->background_psql('postgres');
is($session->query_safe($features), '4|', 'the rows of both nodes count');

my $offset = -s $node_a->logfile;
$node_a->safe_psql('template1', 'ALTER DATABASE postgres ALLOW_CONNECTIONS false');
wait_for {
	$session->query(q{SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE application_name = 'risk_alert node_a'});
	$session->query($features);
	$node_a->log_contains(qr/node "node_a" is down/, $offset);
} 'node_a is down for its own relay';
is($session->query($features), '4|', '  also while the node cannot reach itself');

$session->quit;
done_testing();
