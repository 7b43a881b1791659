# The packs and our other libraries are found beside the library, if that is outside the server's directories.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $volume = PostgreSQL::Test::Utils::tempdir();
my ($lib, $share) = map { (run_command([ 'pg_config', $_ ]))[0] } qw(--pkglibdir --sharedir);
my $node = new_node('volume', init => { allows_streaming => 'logical' }, start => 0, extension => 0);

# Before 18, the functions name the file in the server's directory.  A link makes that the library that is loaded already.
my $is_apart = $node->pg_version >= 18;
system_or_bail('mkdir', '-p', "$volume/lib", "$volume/share/extension", "$volume/share/risk_alert/packs");
system_or_bail('cp', $is_apart ? () : '-s', "$lib/risk_alert.so", "$volume/lib");
system_or_bail('cp', '-r', "$lib/risk_alert", "$volume/lib");
system_or_bail('cp', glob("$share/extension/risk_alert[.-]*"), "$volume/share/extension");
system_or_bail('cp', "$share/risk_alert/packs/logins.sql", "$volume/share/risk_alert/packs/in_volume.sql");
write_file("$volume/lib/risk_alert_redis.so", 'damaged');

$node->append_conf('postgresql.conf', "dynamic_library_path = '$volume/lib:\$libdir'");
$node->append_conf('postgresql.conf', "extension_control_path = '$volume/share:\$system'") if $is_apart;
$node->start;
$node->safe_psql('postgres', 'CREATE EXTENSION risk_alert');
is($node->safe_psql('postgres', 'SELECT pack FROM risk_alert.packs'), 'in_volume', 'the packs are those of the volume');
like($node->safe_psql('postgres', 'SHOW dynamic_library_path', replication => 'database'),
	qr{:\Q$volume\E/lib/risk_alert:\$libdir$}, 'so is the output plugin');

$node->append_conf('postgresql.conf', qq{
risk_alert.node_name = 'volume'
risk_alert.lock_provider = redis
risk_alert.redis_hosts = '127.0.0.1:@{[ PostgreSQL::Test::Cluster::get_free_port() ]}'});
$node->restart;
ok($node->wait_for_log(qr{could not load library "\Q$volume\E/lib/risk_alert_redis}), 'and the client of the coordination service');

done_testing();
