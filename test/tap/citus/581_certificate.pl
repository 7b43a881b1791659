# With host= in citus.node_conninfo, nodes are reached by their addresses, and their certificates have that name.

use strict;
use warnings FATAL => 'all';

use Citus;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Spread;
use Test::More;
use Tls;

plan skip_all => Tls::missing() if Tls::missing();

my $ca = Tls->new(PostgreSQL::Test::Utils::tempdir('tls'));
my $certificate = $ca->certificate('server', 'subjectAltName=DNS:cluster.test');
my $conninfo = "sslmode=verify-full sslrootcert=$ca->{ca}";
my ($coordinator, $one) = map { citus_node($_, qq{
risk_alert.node_name = '$_'
ssl = on
ssl_cert_file = '$certificate->{cert}'
ssl_key_file = '$certificate->{key}'
citus.node_conninfo = 'host=cluster.test $conninfo'}) } qw(coordinator one);

run($coordinator, 'SELECT citus_set_coordinator_host(' . address($coordinator) . ')');
citus_add($coordinator, $one);
run($coordinator, q{CREATE EXTENSION risk_alert;
CREATE TABLE p (id int PRIMARY KEY, at timestamptz DEFAULT now());
SELECT create_distributed_table('p', 'id');
SELECT risk_alert.watch('p', 'at');
SELECT risk_alert.create_rule('p', 'each', 'id > 0', 60);
SELECT risk_alert.publish_cluster('p');
INSERT INTO p VALUES (1)});
drain($one);
is(run($coordinator, 'SELECT node FROM risk_alert.cluster_alerts'), 'one', 'the nodes reach each other');

$coordinator->append_conf('postgresql.conf', "citus.node_conninfo = 'host=other.test $conninfo'");
$coordinator->restart;
like(errors($coordinator, q{SELECT * FROM risk_alert.on_node('one', 'SELECT 1') t (n int)}),
	qr/does not match host name "other.test"/, 'and verify the name');

done_testing();
