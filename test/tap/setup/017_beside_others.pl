# The extension works with other libraries preloaded before and after it, which leave few
# invalidation callback slots and use the same hooks.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('beside', start => 0, extension => 0);
my $library = neighbour($node);

plan skip_all => 'no C compiler' unless $library;

# A process has 10 callbacks for relations.  The server's caches of plans and of types take two, so 7 is
# the most that leaves one for us.  Of 64 for other catalogs the server takes some 30, and we take 8.
$node->append_conf('postgresql.conf', "neighbour.relcache = 7\nneighbour.syscache = 20\nrisk_alert.node_name = 'beside'");

foreach my $libraries ("$library, risk_alert", "risk_alert, $library")
{
	my $order = $libraries =~ /^risk_alert/ ? 'ours is first' : 'ours is last';

	$node->append_conf('postgresql.conf', "shared_preload_libraries = '$libraries'");
	$node->start;
	$node->safe_psql('postgres', 'CREATE DATABASE app');
	$node->safe_psql('app', 'CREATE EXTENSION risk_alert');
	create_payments($node, 'app');
	$node->safe_psql('app', q{
SELECT risk_alert.create_list('blocked');
SELECT risk_alert.list_add('blocked', '9');
SELECT risk_alert.create_rule('payments', 'blocked', 'in_list(''blocked'', card_id)', points => 90);
INSERT INTO payments VALUES (1, 9, 5000, '2026-01-01Z'), (2, 1, 1, '2026-01-01Z');});
	drain($node, 'app');
	is($node->safe_psql('app', 'SELECT event_key, score FROM risk_alert.alerts'), '1|100', "$order: the worker raises an alert");

	# One session needs all callbacks that we have, and those of the server's own
	my ($host, $port) = ($node->host, $node->port);
	my $session = $node->background_psql('app');
	is($session->query_safe(qq{
CREATE TABLE logins (id int PRIMARY KEY, ip inet, at timestamptz, payment_id bigint REFERENCES payments);
SELECT risk_alert.watch('logins', 'at');
CREATE SERVER beside FOREIGN DATA WRAPPER risk_alert_node OPTIONS (host '$host', port '$port', dbname 'app');
CREATE USER MAPPING FOR CURRENT_USER SERVER beside;
INSERT INTO logins VALUES (1, '::1', now(), 1);
SELECT to_tsvector('english', 'words') \@\@ to_tsquery('english', 'word'), (ROW(1, 2) = ROW(1, 2)), has_table_privilege('logins', 'SELECT');
SELECT score FROM risk_alert.on_node('beside', 'SELECT 7') AS t (score int);
SELECT risk_alert.risk_score(p) FROM payments p ORDER BY 1;}), "logins\nt|t|t\n7\n0\n100", "$order: watch(), on_node() and risk_score() work in one session");
	is($session->query_safe('SHOW neighbour.unheard'), '', "$order: the other's hooks are called");
	$session->quit;
	drain($node, 'app');
	is($node->safe_psql('app', q{SELECT name, description FROM risk_alert.check_setup() WHERE level = 'error'}), '', "$order: check_setup() finds no error");

	$node->safe_psql('postgres', 'DROP DATABASE app');
	$node->stop;
	unlike(slurp_file($node->logfile), qr/callback_list/, "$order: callbacks suffice");
}

done_testing();
