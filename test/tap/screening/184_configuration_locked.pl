# Maintenance gives up waiting for our tables, so that payments do not queue up behind it.  Other locks are logged.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('configuration_locked', conf => "deadlock_timeout = '10ms'\nrisk_alert.protection_delay = '1s'");
my @limit = (timeout => $PostgreSQL::Test::Utils::timeout_default);

$node->safe_psql('postgres', q{
CREATE TABLE pay (id int PRIMARY KEY, amount int, at timestamptz DEFAULT now(), decision text);
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 100', decision => 'deny');
SELECT risk_alert.add_screen('pay', decision_column => 'decision');
CREATE TABLE other AS SELECT 1 AS id;
CREATE INDEX other_index ON other (id)});
drain($node);

my $reader = $node->background_psql('postgres');
$reader->query_safe('BEGIN; LOCK risk_alert.stream, risk_alert.rule IN ACCESS SHARE MODE');

foreach my $command ('VACUUM FULL', 'VACUUM FULL other, risk_alert.stream', 'CLUSTER risk_alert.rule USING rule_pkey')
{
	my (undef, $timeout, $error) = $node->psql('postgres', "$command; SHOW lock_timeout", on_error_stop => 0, @limit);

	like($error, qr/lock timeout\nHINT:  risk_alert limits the wait/, "$command gives up behind a reader");
	is($timeout, 0, '  and leaves the setting as it was');
}
is($node->safe_psql('postgres', 'INSERT INTO pay VALUES (1, 500) RETURNING decision', @limit), 'deny',
	'a new session decides a payment while the reader remains');
like(($node->psql('postgres', "SET lock_timeout = '1ms'; VACUUM FULL risk_alert.stream"))[2], qr/lock timeout(?!\nHINT)/,
	"the session's own limit is kept");
$reader->query_safe('SELECT FROM risk_alert.stream WHERE stream_id = 1');
foreach my $what ('INDEX risk_alert.stream_pkey', 'TABLE risk_alert.stream', 'SCHEMA risk_alert', 'DATABASE postgres')
{
	like(($node->psql('postgres', "REINDEX $what", @limit))[2], qr/HINT:  risk_alert limits the wait/, "REINDEX $what gives up");
}
$reader->query_safe('COMMIT; BEGIN; INSERT INTO other VALUES (2)');
my $patient = $node->background_psql('postgres');
$patient->query_until(qr/begun/, "SET deadlock_timeout = '1ms';\n\\echo begun\nREINDEX DATABASE postgres;\n");
ok(wait_until($node, q{SELECT count(*) FROM pg_locks WHERE relation = 'other'::regclass AND waitstart < now() - interval '2 s'}, 1),
	"  but it waits for users' tables beyond that limit");
$reader->query_safe('COMMIT');
is($patient->query_safe('SELECT 1'), 1, '  and then finishes');
$patient->quit;

like(($node->psql('postgres', 'BEGIN; LOCK risk_alert.stream'))[2], qr/WARNING: .* can hold up payments/, 'LOCK warns');
is(($node->psql('postgres', 'BEGIN; LOCK risk_alert.stream IN SHARE MODE'))[2], '', '  unless readers can go on');

my $payer = $node->background_psql('postgres');
my $offset = -s $node->logfile;
$reader->query_safe('SET client_min_messages = error; BEGIN; LOCK risk_alert.stream');
$payer->query_until(qr/paying/, "\\echo paying\nINSERT INTO pay VALUES (2, 500);\n");
ok($node->wait_for_log(qr/a lock keeps risk_alert from checking protection\n.*risk_alert\.stream/, $offset),
	'a lock that is held is logged');
$reader->quit;
$payer->quit;
is($node->safe_psql('postgres', 'SELECT decision FROM pay WHERE id = 2'), 'deny', '  and the payment is decided afterwards');

$node->stop;
done_testing();
