# Upgrades and restored dumps create the role that 0.1 did not have.  An existing role of that name
# is reused, and keeps what was granted to it manually.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = new_node('new_role', extension => 0);

# a database with a released version
sub bank
{
	my ($db) = @_;
	$node->safe_psql('postgres', "CREATE DATABASE $db");
	create_released($node, '0.1', $db);
	return;
}

sub score
{
	my ($db, $user) = @_;
	my ($rc, $out, $err) = $node->psql($db,
		q{SELECT risk_alert.risk_score('payments', '{"amount": 2000}')}, extra_params => [ '-U', $user ]);
	return $rc == 0 ? $out : $err =~ s/.*ERROR:\s+|\n.*//gsr;
}

bank('old');
is($node->safe_psql('postgres', q{SELECT to_regrole('risk_alert_scorer') IS NULL}), 't', '0.1 has no risk_alert_scorer');
$node->safe_psql('old', q{ALTER EXTENSION risk_alert UPDATE;
CREATE ROLE app LOGIN IN ROLE risk_alert_scorer;
CREATE ROLE other LOGIN});
create_payments($node, 'old');
is(score('old', 'app'), 60, '  the upgrade makes it, and its members score');
is(score('old', 'other'), 'permission denied for function risk_score', '  others do not');
is($node->safe_psql('old', q{SELECT has_function_privilege('risk_alert_transactor', 'risk_alert.global_execute(text, text, text[])', 'EXECUTE')}),
	't', '  and it makes risk_alert_transactor, which 0.1 did not have either');

my $dump = $node->basedir . '/old.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('old') ], 'pg_dump');
unlike(slurp_file($dump), qr/risk_alert_scorer/, '  its rights are the extension\'s own');

# on a server without it
$node->safe_psql('postgres', 'DROP DATABASE old; DROP ROLE risk_alert_scorer; CREATE DATABASE restored');
restore($node, 'restored', $dump);
$node->safe_psql('restored', 'GRANT risk_alert_scorer TO app');
is(score('restored', 'app'), 60, '  which has made the role');
my $fresh = catalog($node, 'restored');

# one that somebody has made for the same purpose
$node->safe_psql('postgres', 'DROP DATABASE restored; DROP ROLE risk_alert_scorer; CREATE ROLE risk_alert_scorer LOGIN');
bank('early');
$node->safe_psql('early', q{
GRANT EXECUTE ON FUNCTION risk_alert.risk_score(text, jsonb) TO risk_alert_scorer WITH GRANT OPTION;
GRANT SELECT ON risk_alert.alerts TO risk_alert_scorer});
$node->safe_psql('early', 'ALTER EXTENSION risk_alert UPDATE');
create_payments($node, 'early');
is(score('early', 'risk_alert_scorer'), 60, 'a role of that name that was there goes on');
is($node->safe_psql('early', q{SELECT has_table_privilege('risk_alert_scorer', 'risk_alert.alerts', 'SELECT'),
	has_function_privilege('risk_alert_scorer', 'risk_alert.risk_score(text, jsonb)', 'EXECUTE WITH GRANT OPTION'),
	has_function_privilege('risk_alert_scorer', 'risk_alert.risk_assess(text, jsonb)', 'EXECUTE'),
	(SELECT rolcanlogin FROM pg_roles WHERE rolname = 'risk_alert_scorer')}), 't|t|t|t', '  with what it was given');
$dump = $node->basedir . '/early.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('early') ], '  pg_dump');
$node->safe_psql('postgres', 'CREATE DATABASE again');
restore($node, 'again', $dump);
is(catalog($node, 'again'), catalog($node, 'early'), '  which takes that along');
$node->safe_psql('early', q{REVOKE SELECT ON risk_alert.alerts FROM risk_alert_scorer;
REVOKE GRANT OPTION FOR EXECUTE ON FUNCTION risk_alert.risk_score(text, jsonb) FROM risk_alert_scorer});
same_catalog($node, 'early', $fresh, '  but for that, the catalogs say the same as without');

# What the upgrade creates belongs to the extension's owner, not to the superuser who ran it
$node->safe_psql('postgres', 'CREATE DATABASE by_other; CREATE ROLE dba SUPERUSER LOGIN');
create_released($node, '0.2', 'by_other');
is($node->safe_psql('by_other', 'BEGIN; ALTER EXTENSION risk_alert UPDATE; SELECT current_user; COMMIT',
		extra_params => [ '-U', 'dba' ]),
	'dba', 'another superuser upgrades, and stays who they are');
is($node->psql('postgres', 'DROP ROLE dba'), 0, '  and owns nothing afterwards');

$node->stop;
done_testing();
