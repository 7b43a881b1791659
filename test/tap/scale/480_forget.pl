# forget() erases a value on all nodes of a stream, and names those that it does not reach.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my ($node_a, $node_b, $node_c) = my @nodes = new_cluster([qw(node_a node_b node_c)]);

run($_, q{CREATE TABLE p (id int PRIMARY KEY, card bigint, born date, at timestamptz DEFAULT now());
CREATE TABLE own (LIKE p INCLUDING ALL);
SELECT risk_alert.watch('own', 'at', entity => 'card');
SELECT risk_alert.create_rule('own', 'each', 'id > 0', points => 60);
CREATE ROLE lone IN ROLE risk_alert_admin; GRANT SELECT ON p TO operator, remote, lone}) foreach @nodes;
run($node_a, q{SELECT risk_alert.watch('p', 'at', scope => 'cluster', entity => 'card', suppress => '0');
SELECT risk_alert.create_rule('p', 'each', 'id > 0', points => 60, reason => 'born {born}');
SELECT risk_alert.publish_cluster('p')});
run($_, q{INSERT INTO p SELECT n, 987654320 + n, date '1990-03-01' + n FROM generate_series(1, 5) n;
INSERT INTO own TABLE p}) foreach @nodes;
drain($_) foreach @nodes;

my $resolve = q{SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.open_alerts};

sub forget { my ($card) = @_; return "SELECT * FROM risk_alert.forget('p', 'card', '$card')"; }

# The number of a stream's alerts that name a card, for each node
sub naming
{
	my ($card, $stream) = @_;

	return join ' ', map { run($_, "SELECT count(*) FROM risk_alert.alerts
		WHERE entity = 'card=$card' AND stream = '@{[ $stream // 'p' ]}'") } @nodes;
}

run($_, $resolve) foreach $node_a, $node_c;
my $error = errors($node_a, forget(987654321));
like($error, qr/55000: 1 alerts about it are not resolved.*node_b/s, 'an open alert on another node is an error');
is(naming(987654321), '1 1 1', '  which undoes the local part');
run($node_a, $error =~ /^HINT:  (.*)/m);
my (undef, $rows, $messages) = $node_a->psql('postgres', 'SET ROLE operator; ' . forget(987654321));
like($rows, qr/\Aalerts made anonymous\|3\nnotes on them\|0\n/, 'after its hint, the result adds up all nodes');
is($messages, '', '  without a warning');
is(naming(987654321), '0 0 0', '  and no node names the card');
is(total(\@nodes, 'SELECT count(*) FROM risk_alert.erasures'), 3, '  each has logged one erasure');
run($node_b, $resolve);

run($node_a, q{SELECT risk_alert.forget('own', 'card', '987654321')});
is(naming(987654321, 'own'), '0 1 1', 'a stream with the scope node is erased on its node only');

run($node_b, q{SET datestyle = 'SQL, DMY'; SELECT risk_alert.forget('p', 'born', '03/03/1990')});
is(total(\@nodes, q{SELECT count(*) FROM risk_alert.alerts WHERE reasons::text ~ '1990-03-03'}), 0,
	"all nodes read the value with the caller's DateStyle");

run($node_c, q{SELECT risk_alert.create_list('other'); SELECT risk_alert.list_add('other', '987654323')});
like(run($node_a, forget(987654323)), qr/^kept: the same value in list other, on node "node_c"\|0$/m,
	'what another node keeps is reported with its name');

(undef, $rows, $messages) = $node_a->psql('postgres', 'SET ROLE lone; ' . forget(987654324));
is(scalar(() = $rows =~ /^kept: everything on node "node_[bc]"/mg), 2, 'a role without access to nodes is told so');
is(naming(987654324), '0 1 1', '  and erases on its own');

$node_b->stop;
(undef, $rows, $messages) = $node_a->psql('postgres', forget(987654325));
like($messages, qr/WARNING:  forget\(\) did not reach node "node_b".*may still be stored/s, 'a node that is down warns');
like($rows, qr/^kept: everything on node "node_b"/m, '  and is in the result');
$node_b->start;
is(naming(987654325), '0 1 0', '  while the nodes after it are erased');
run($node_a, forget(987654325));
is(naming(987654325), '0 0 0', 'the repeated call reaches it');
unlike(slurp_file($_->logfile), qr/987654325/, 'the value is not in the log of ' . $_->name) foreach @nodes;

done_testing();
