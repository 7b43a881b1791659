# After a restart, the launcher starts only a few workers at a time.  The other databases get theirs
# as soon as these are up, and not when the launcher next looks around, which it does once a minute.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $databases = 12;
my $node = new_node('restart', extension => 0, conf => "max_worker_processes = 40\nmax_connections = 40");

$node->safe_psql('postgres', 'CREATE DATABASE d1');
$node->safe_psql('d1', 'CREATE EXTENSION risk_alert');
$node->safe_psql('postgres', join('', map { "CREATE DATABASE d$_ TEMPLATE d1 STRATEGY file_copy;\n" } 2 .. $databases));
$node->restart;

my $workers = q{FROM pg_stat_activity WHERE backend_type = 'risk_alert worker' AND datname ~ '^d\d'};

ok(wait_until($node, "SELECT count(DISTINCT datname) $workers", $databases), 'each database gets its worker');
is($node->safe_psql('postgres', "SELECT max(backend_start) - min(backend_start) < '55 seconds' $workers"),
	't', 'without waiting for the next look');

$node->stop;
done_testing();
