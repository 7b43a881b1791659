# A published feature over another stream counts the rows of all nodes, or the publication fails.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;

my @nodes = new_cluster([qw(node_a node_b)], conf => "risk_alert.node_timeout = '100s'");
my $publish = q{SELECT risk_alert.publish_cluster('pay')};

run($_, q{CREATE TABLE pay (id serial PRIMARY KEY, card int, at timestamptz DEFAULT now());
	CREATE TABLE logins (LIKE pay INCLUDING ALL);
	CREATE INDEX ON logins (card, at);
	SELECT risk_alert.watch('logins', 'at');
	INSERT INTO logins (card) VALUES (1)}) foreach @nodes;
run($nodes[0], q{SELECT risk_alert.watch('pay', 'at');
	SELECT risk_alert.create_feature('pay', 'logins_1h', 'card', 'count(*)', '1 hour', source => 'logins')});

my $error = errors($nodes[0], $publish);
like($error, qr/55000: feature "logins_1h" would count only one node's rows of stream "logins"/, 'a source needs a scope');

run($nodes[0], $error =~ /HINT:  (.*)/);
run($nodes[0], qq{SELECT risk_alert.publish_cluster('logins'); $publish});
settle($_) foreach @nodes;
is(run($_, q{SELECT features -> 'logins_1h' FROM risk_alert.risk_assess('pay', '{"card": 1}'::jsonb)}),
	2, 'after the hint, ' . $_->name . ' counts both nodes') foreach @nodes;

done_testing();
