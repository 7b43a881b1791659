# Given a standby and its primary, the console uses the primary.

use strict;
use warnings FATAL => 'all';

use Console;
use PostgreSQL::Test::Cluster;
use RiskAlert;
use Test::More;

my $node = console_node('primary', init => { allows_streaming => 1 });

create_login($node, 'ann', 'risk_alert_analyst');
$node->stop;
$node->backup_fs_cold('base');
$node->start;
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base');
$standby->append_conf('postgresql.conf', "listen_addresses = '127.0.0.1'");
$standby->set_standby_mode;
$standby->start;
my $console = start_console($node, '--database', sprintf('host=127.0.0.1,127.0.0.1 port=%d,%d dbname=postgres', $standby->port, $node->port));
is($console->try_login('ann')->{status}, 200, 'the console finds the primary');
$node->stop;
is($console->try_login('ann')->{status}, 503, '  and without one does not blame the password');

$console->stop;
$standby->stop;
done_testing();
