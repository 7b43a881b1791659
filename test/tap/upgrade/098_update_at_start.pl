# By default, the server updates the extension itself, and no payment is refused meanwhile.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = new_node('update', extension => 0, conf => 'max_prepared_transactions = 5');
my $version = q{SELECT extversion FROM pg_extension WHERE extname = 'risk_alert'};
my $payment = 'INSERT INTO payments VALUES (1, 1, 10, now())';

foreach my $db (qw(good blocked prepared))
{
	$node->safe_psql('postgres', "CREATE DATABASE $db");
	create_released($node, $db eq 'blocked' ? '0.4' : (released_versions())[-1], $db);
	create_payments($node, $db);
	$node->safe_psql($db, q{CREATE TRIGGER risk_alert_screen BEFORE INSERT ON payments FOR EACH ROW
		EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'on_failure=closed')});
}
like(($node->psql('good', $payment))[2], qr/ERROR: .* is refused\n(?:.*\n)+HINT:  ALTER EXTENSION risk_alert UPDATE .*update_at_start/,
	'with update_at_start off, the refusal says what to do');

# a new table of 0.5 cannot be created here
$node->safe_psql('blocked', 'CREATE TABLE risk_alert.review ()');
$node->safe_psql('prepared', q{BEGIN; LOCK risk_alert.alert IN ROW EXCLUSIVE MODE; PREPARE TRANSACTION 'pay'});
$node->adjust_conf('postgresql.conf', 'risk_alert.update_at_start', undef);
$node->restart;

my $script = $node->basedir . '/pay.sql';
write_file($script, 'INSERT INTO payments SELECT n, n % 100000, 10, now() FROM CAST(random() * 1e15 AS bigint) n');
$node->command_checks_all([ 'pgbench', '-n', '-c', 4, '-t', 20, '-f', $script, 'good' ], 0, [qr{processed: 80/80}], [qr/^$/],
	'clients that connect right after the restart pay');
is($node->safe_psql('good', $version), $node->safe_psql('good', 'SELECT risk_alert_internal._library_version()'),
	'  since the extension is updated');
like(($node->psql('good', 'INSERT INTO payments SELECT n, 0, 2000, now() FROM generate_series(1, 4) n'))[2], qr/is refused\nDETAIL:  Score 100/,
	'  and the rules decide');

# ---- a prepared transaction holds up the update ----

my $payer = $node->background_psql('prepared', on_error_stop => 0);
$payer->query_until(qr/sent/, "\\echo sent\n$payment;\n");
wait_until($node, q{SELECT count(*) FROM pg_stat_activity WHERE datname = 'prepared' AND query ~ '^INSERT' AND wait_event = 'Extension'}, 1);
like(slurp_file($node->logfile), qr/may wait for prepared transactions: 'pay'/, 'the log names a prepared transaction');
$node->safe_psql('prepared', q{COMMIT PREPARED 'pay'});
is($payer->query('SELECT count(*) FROM payments'), 1, '  which can be finished while a payment waits');
$payer->quit;

# ---- the update fails ----

is($node->safe_psql('blocked', $version), '0.4', 'if the update fails, connections are let in');
like($node->safe_psql('blocked', q{SELECT detail FROM risk_alert.check_setup() WHERE name = 'worker'}), qr/"review" already exists/,
	'  and check_setup() shows why');
$node->safe_psql('blocked', "DROP TABLE risk_alert.review; ALTER EXTENSION risk_alert UPDATE; $payment");
drain($node, 'blocked');
is($node->safe_psql('blocked', 'SELECT scored FROM risk_alert.stat_streams'), 1, '  and it can be done by hand');

$node->stop;
done_testing();
