# Other people's work is left alone: an audit log, parallel queries, and copies of the schema.  Approval survives a failover.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('main', init => { allows_streaming => 1 }, conf => "risk_alert.workers = 2\nmax_worker_processes = 16");

sub sql { my ($sql, $db) = @_; return $node->safe_psql($db // 'postgres', $sql); }

create_payments($node);
sql(q{SELECT risk_alert.add_screen('payments', on_deny => 'error', on_failure => 'closed');
CREATE TABLE logins (id int PRIMARY KEY, at timestamptz); SELECT risk_alert.watch('logins', 'at');
CREATE ROLE bob LOGIN IN ROLE risk_alert_admin; GRANT SELECT ON payments TO bob});

# ---- a copy of the schema ----

my $dump = $node->basedir . '/schema.sql';
my $payment = 'INSERT INTO payments VALUES (1, 1, 10, now())';
run_log([ 'pg_dump', '--schema-only', '-f', $dump, $node->connstr('postgres') ]);
sql('CREATE DATABASE copy');
sql(slurp_file($dump), 'copy');
my ($hint) = ($node->psql('copy', $payment))[2] =~ /ERROR: .*\nHINT:  (.*copy of the schema.*)/s;
is(($node->psql('copy', "$hint\n; $payment"))[0], 0, 'in a copy of the schema, the hint of the refusal works');
sql('DROP DATABASE copy');

# ---- parallel queries ----

my $workers = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ '^risk_alert worker'};
wait_until($node, $workers, 2);

# two launchers, the first worker, and two for queries
$node->append_conf('postgresql.conf', 'max_worker_processes = 5');
$node->restart;
wait_until($node, q{SELECT count(*) FROM risk_alert.check_setup() WHERE name = 'workers'}, 1);
is(sql($workers), 1, 'the second worker leaves the last slots alone');
wait_for {
	sql(q{SET parallel_setup_cost = 0; SET parallel_tuple_cost = 0; SET min_parallel_table_scan_size = 0;
		EXPLAIN ANALYZE SELECT count(*) FROM pg_attribute WHERE attlen > 0}) =~ /Workers Launched: 2/
} 'a query to get two workers';

# ---- approval ----

my $change = q{SELECT risk_alert.alter_rule('payments', 'large', points => 1)};
my $findings = q{SELECT name, level FROM risk_alert.check_setup() WHERE name IN ('approval', 'standby_settings') ORDER BY 1};
$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->start;
sql('ALTER SYSTEM SET risk_alert.require_approval = on; ALTER SYSTEM SET risk_alert.rule_timeout = 999; SELECT pg_reload_conf()');
ok(wait_until($node, $findings, "approval|warning\nstandby_settings|info"), 'settings that a standby may lack are reported');
my $remedy = sql(q{SELECT remediation FROM risk_alert.check_setup() WHERE name = 'approval'});
sql('ALTER SYSTEM RESET ALL; SELECT pg_reload_conf()');
wait_until($node, 'SHOW risk_alert.require_approval', 'off');

my $bob = session($node);
answer($bob, 'SET SESSION AUTHORIZATION bob');
sql($remedy);
like(answer($bob, $change), qr/need another role.s approval/, 'approval that is stored in the database binds an open session');
$bob->quit;
is(sql($findings), '', '  and is not reported');
$node->wait_for_catchup($standby);
$standby->promote;
like(($standby->psql('postgres', $change, extra_params => [ '-U', 'bob' ]))[2], qr/need another role.s approval/, '  and holds after a failover');
$standby->stop;

# ---- pgaudit ----

SKIP:
{
	skip 'pgaudit is not installed', 2 if sql(q{SELECT count(*) FROM pg_available_extensions WHERE name = 'pgaudit'}) == 0;
	$node->append_conf('postgresql.conf', "shared_preload_libraries = 'pgaudit, risk_alert'\npgaudit.log = 'all'\nlog_line_prefix = '%b '");
	$node->restart;
	sql($payment);
	drain($node);
	settle($node);
	like(slurp_file($node->logfile), qr/^client backend LOG: +AUDIT: .*INSERT INTO payments/m, 'pgaudit logs what clients do');
	unlike(slurp_file($node->logfile), qr/^risk_alert .* AUDIT:/m, '  but not the routine of the worker');
}

$node->stop;
done_testing();
