# By default, the server updates the extension itself, and no payment is refused meanwhile.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $released = (released_versions())[-1];
my $node = released_node($released);
my $version = q{SELECT extversion FROM pg_extension WHERE extname = 'risk_alert'};
my $payment = 'INSERT INTO tolls VALUES (10, 10, 10)';

# Good payments, each from a client of its own.  The screens of spendings and remittances do not fire for UPDATE.
my %traffic = (
	screen => 'INSERT INTO taps (id, tag, amount) VALUES (:n, :n, 10)',
	limit => 'INSERT INTO spendings (id, card, amount, at) VALUES (:n, :n, 10, now())',
	life_cycle => q{INSERT INTO wages VALUES (:n, :n, 'XX', 100, 'queued', NULL, now());
		UPDATE wages SET status = 'sent' WHERE id = :n},
	review => 'INSERT INTO payouts (id, account, payee, amount, at) VALUES (:n, :n, :n, 10, now())',
	update => 'UPDATE spendings SET amount = amount - 1 WHERE id = 1',
	update_beside_review => q{UPDATE remittances SET customer = customer WHERE id = 1});
my $rounds = 10;

# Start the clients, and return a function that waits for them and tests that nothing has failed
sub start_traffic
{
	my ($db) = @_;
	my (%client, %output);

	foreach my $kind (keys %traffic)
	{
		my $sql = join('', map { "BEGIN; $traffic{$kind}; COMMIT;" =~ s/:n\b/$_/gr } 1001 .. 1000 + $rounds);

		$client{$kind} = IPC::Run::start([ 'psql', '-Xq', '-c', $sql, $node->connstr($db) ], '>&', \$output{$kind});
	}
	return sub {
		my ($name) = @_;

		$_->finish foreach values %client;
		is(join('', map { $output{$_} =~ s/^/$_: /mgr } grep { $output{$_} } sort keys %output), '', $name);
		is( $node->safe_psql($db, q{SELECT decision, count(*) FROM (SELECT id, decision FROM taps
			UNION ALL SELECT id, decision FROM wages WHERE status = 'sent'
			UNION ALL SELECT id, decision FROM payouts) p WHERE id > 1000 GROUP BY 1}),
			'approve|' . 3 * $rounds, '  and each payment is approved');
	};
}

$node->safe_psql('postgres', "CREATE DATABASE $_ TEMPLATE bank") foreach qw(blocked prepared);
like(($node->psql('bank', $payment))[2], qr/ERROR: .* is refused\n(?:.*\n)+HINT:  ALTER EXTENSION risk_alert UPDATE .*update_at_start/,
	'with update_at_start off, the refusal says what to do');

# the update cannot create this table
$node->safe_psql('blocked', 'CREATE TABLE risk_alert.refusal_progress ()');
$node->safe_psql('prepared', q{BEGIN; LOCK risk_alert.alert IN ROW EXCLUSIVE MODE; PREPARE TRANSACTION 'pay'});
$node->adjust_conf('postgresql.conf', 'risk_alert.update_at_start', undef);
$node->restart;

start_traffic('bank')->('clients that connect right after the restart get no error');
is($node->safe_psql('bank', $version), $node->safe_psql('bank', 'SELECT risk_alert_internal._library_version()'),
	'  since the extension is updated');
like(($node->psql('bank', 'INSERT INTO tolls VALUES (11, 11, 2000)'))[2], qr/is refused\nDETAIL:  Score .*\ntoo_much/,
	'  and the rules decide');

# ---- a prepared transaction holds up the update, so that the clients are let in before it ----

my $finish = start_traffic('prepared');
wait_until($node, q{SELECT count(*) FROM pg_stat_activity WHERE datname = 'prepared' AND query ~ '^BEGIN' AND wait_event = 'Extension'},
	scalar keys %traffic);
like(slurp_file($node->logfile), qr/may wait for prepared transactions: 'pay'/, 'the log names a prepared transaction');
$node->safe_psql('prepared', q{COMMIT PREPARED 'pay'});
$finish->('payments wait while it is finished, and get no error');

# ---- the update fails ----

is($node->safe_psql('blocked', $version), $released, 'if the update fails, connections are let in');
like(slurp_file($node->logfile), qr/"refusal_progress" already exists/, '  and the log shows why');
$node->safe_psql('blocked', "DROP TABLE risk_alert.refusal_progress; ALTER EXTENSION risk_alert UPDATE; $payment");
drain($node, 'blocked');
is($node->safe_psql('blocked', 'SELECT count(*) FROM tolls WHERE id = 10'), 1, '  and it can be done by hand');

$node->stop;
done_testing();
