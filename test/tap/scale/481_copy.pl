# A node that is made from a base backup of another doubles nothing, and a node that leaves names what it takes along.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b) =
  map { new_node($_, init => { allows_streaming => 1 }, conf => "risk_alert.node_name = '$_'") } qw(node_a node_b);

sub add
{
	my ($node) = @_;

	return sprintf q{SELECT risk_alert.add_node('%s', 'host=%s port=%d')}, $node->name, $node->host, $node->port;
}

run($_, q{CREATE TABLE p (id int PRIMARY KEY, card int, amount int, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON p (card, at)}) foreach $node_a, $node_b;
run($node_a, add($_)) foreach $node_a, $node_b;
run($node_a, q{SELECT risk_alert.watch('p', 'at', scope => 'cluster', entity => 'card');
SELECT risk_alert.create_feature('p', 'of_card', 'card', 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('p', 'large', 'amount > 100 AND of_card > 0', points => 60);
SELECT risk_alert.publish_cluster('p')});
run($node_b, q{INSERT INTO p SELECT n, n, 500 FROM generate_series(1, 4) n;
CREATE TABLE own (LIKE p INCLUDING ALL);
SELECT risk_alert.watch('own', 'at');
SELECT risk_alert.create_rule('own', 'huge', 'amount > 100', points => 100);
SELECT risk_alert.add_screen('own', on_deny => 'error');
INSERT INTO own VALUES (1, 1, 1)});
errors($node_b, 'INSERT INTO own VALUES (2, 2, 500)');
drain($node_b);

# The backup has two queued events, which both servers will score
my $worker = stop_worker($node_b);
run($node_b, 'INSERT INTO p SELECT n, n, 500 FROM generate_series(5, 6) n');
$node_b->backup('base');
kill 'CONT', $worker;
my $node_c = PostgreSQL::Test::Cluster->new('node_c');
$node_c->init_from_backup($node_b, 'base');
$node_c->append_conf('postgresql.conf', "risk_alert.node_name = 'node_c'");
$node_c->start;
my @nodes = ($node_a, $node_b, $node_c);

my $error = errors($node_a, add($node_c));
like($error, qr/55000: node "node_c" has copies of rows that node "node_b" has in table public.p/,
	'a copy is refused while it has the rows of its original');
drain($_) foreach $node_b, $node_c;
run($node_c, $error =~ /.*^HINT:  (\N*)/ms);

# Before it joins, the copy gets payments of its own: for a card with a copied alert, and for one without
run($node_c, 'INSERT INTO p VALUES (11, 1, 500), (12, 12, 500)');
run($node_b, 'INSERT INTO p VALUES (13, 13, 500)');
drain($_) foreach $node_b, $node_c;
run($node_c, q{SELECT risk_alert.add_note(alert_id, 'mine') FROM risk_alert.alerts WHERE entity = 'card=12'});
like(errors($node_a, add($node_c)), qr/\A[^\n]*WARNING.*copies of rows .* table public.own/,
	'after the hint it is added, with a warning for a stream with the scope node');

my $alerts = q{SELECT string_agg(entity || ':' || events, ' ' ORDER BY entity) FROM risk_alert.alerts WHERE stream = 'p'};
is(run($node_c, $alerts), 'card=1:1 card=12:1', 'the copy keeps only the alerts of its own payments');
is(run($node_c, q{SELECT a.entity FROM risk_alert.alert_history h JOIN risk_alert.alerts a USING (alert_id)
	WHERE h.note = 'mine'}), 'card=12', '  with their notes');
is(run($node_b, $alerts), 'card=1:1 card=13:1 card=2:1 card=3:1 card=4:1 card=5:1 card=6:1', 'the original keeps all');
is(total(\@nodes, 'SELECT count(*) FROM risk_alert.refused_events'), 1, 'the refused row is there once');
is(run($node_a, q{SELECT count(*), count(DISTINCT alert_id) FROM risk_alert.cluster_alerts WHERE stream = 'p'}), '9|9',
	'each alert has an id of its own');
is(run($node_a, q{SELECT features -> 'of_card' FROM risk_alert.risk_assess('p',
	jsonb_build_object('card', 2, 'amount', 1, 'at', now()))}), 2, 'features count each row once');
run($node_a, q{SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.cluster_alerts});
is(total(\@nodes, 'SELECT count(*) FROM risk_alert.open_alerts'), 0, 'all alerts can be resolved from one node');

run($node_c, q{SELECT risk_alert.drop_screen('own'); INSERT INTO own VALUES (3, 3, 500)});
drain($node_c);
my $id = run($node_c, 'SELECT alert_id FROM risk_alert.open_alerts');
like(errors($node_a, q{SELECT risk_alert.remove_node('node_c')}),
	qr/stream "own" loses the alerts of node "node_c"\nDETAIL:  Open alerts that stay there: 1\..* are $id\./,
	'remove_node() names open alerts, also of a stream with the scope node');
$node_b->stop;
like(errors($node_a, q{SELECT risk_alert.remove_node('node_b')}),
	qr/node "node_b" leaves the cluster with any open alerts and running waits/, '  or says that it cannot');

done_testing();
