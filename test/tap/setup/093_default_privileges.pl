# The installing role's default privileges (ALTER DEFAULT PRIVILEGES) neither grant nor revoke
# anything on the extension.  If 0.1 was installed under such defaults, the upgrade corrects the
# privileges, and keeps what users granted and revoked themselves.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my %defaults = (
	given => q{
ALTER DEFAULT PRIVILEGES GRANT ALL ON TABLES TO svc WITH GRANT OPTION;
ALTER DEFAULT PRIVILEGES GRANT ALL ON SEQUENCES TO svc;
ALTER DEFAULT PRIVILEGES GRANT ALL ON FUNCTIONS TO svc WITH GRANT OPTION;
ALTER DEFAULT PRIVILEGES GRANT ALL ON TYPES TO svc;
ALTER DEFAULT PRIVILEGES GRANT ALL ON SCHEMAS TO svc;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SEQUENCES TO PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT USAGE ON SCHEMAS TO PUBLIC;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO risk_alert_monitor WITH GRANT OPTION;
ALTER DEFAULT PRIVILEGES GRANT EXECUTE ON FUNCTIONS TO risk_alert_monitor;
ALTER DEFAULT PRIVILEGES GRANT SELECT ON TABLES TO CURRENT_USER WITH GRANT OPTION},
	hardened => 'ALTER DEFAULT PRIVILEGES REVOKE EXECUTE ON FUNCTIONS FROM PUBLIC',
	taken => q{
ALTER DEFAULT PRIVILEGES REVOKE ALL ON TABLES FROM CURRENT_USER;
ALTER DEFAULT PRIVILEGES REVOKE ALL ON SEQUENCES FROM CURRENT_USER;
ALTER DEFAULT PRIVILEGES REVOKE ALL ON FUNCTIONS FROM CURRENT_USER, PUBLIC;
ALTER DEFAULT PRIVILEGES REVOKE ALL ON TYPES FROM CURRENT_USER, PUBLIC;
ALTER DEFAULT PRIVILEGES REVOKE ALL ON SCHEMAS FROM CURRENT_USER});

my $node = new_node('defaults');
my $plain = catalog($node);
$node->safe_psql('postgres', 'CREATE ROLE svc; CREATE ROLE auditor; CREATE ROLE friend');

foreach my $kind (sort keys %defaults)
{
	foreach my $db ("new_$kind", "old_$kind")
	{
		$node->safe_psql('postgres', "CREATE DATABASE $db");
		$node->safe_psql($db, $defaults{$kind});
	}
	$node->safe_psql("new_$kind", 'CREATE EXTENSION risk_alert');
	same_catalog($node, "new_$kind", $plain,
		"rights $kind by default: the catalogs say the same as without");

	create_released($node, '0.1', "old_$kind");
	$node->safe_psql("old_$kind", 'ALTER EXTENSION risk_alert UPDATE') if $kind eq 'taken';
}
same_catalog($node, 'old_taken', $plain, '  and so they do after an upgrade from 0.1');

my $may = q{
SELECT has_table_privilege('svc', 'risk_alert.alert', 'SELECT'),
	   has_table_privilege('risk_alert_monitor', 'risk_alert.alerts', 'SELECT'),
	   has_function_privilege('svc', 'risk_alert.drop_list(text, bool)', 'EXECUTE')};
is($node->safe_psql('old_given', $may), 't|t|t', '0.1 was installed with rights given by default');

# what users have done since: given, given on by somebody who had the right by default, and taken
$node->safe_psql('old_given', q{
GRANT SELECT ON risk_alert.alert_history TO auditor;
GRANT EXECUTE ON FUNCTION risk_alert.in_list(text, text) TO auditor WITH GRANT OPTION;
SET ROLE svc;
GRANT SELECT ON risk_alert.alerts TO friend;
RESET ROLE;
REVOKE SELECT ON risk_alert.rules FROM risk_alert_analyst;
REVOKE SELECT ON risk_alert.nodes FROM risk_alert_monitor;
REVOKE ALL ON risk_alert.stream FROM svc;
ALTER EXTENSION risk_alert UPDATE});
is($node->safe_psql('old_given', $may), 'f|f|f', 'the upgrade takes them back');
is($node->safe_psql('old_given', q{
SELECT has_table_privilege('auditor', 'risk_alert.alert_history', 'SELECT'),
	   has_function_privilege('auditor', 'risk_alert.in_list(text, text)',
							  'EXECUTE WITH GRANT OPTION'),
	   has_table_privilege('friend', 'risk_alert.alerts', 'SELECT'),
	   has_table_privilege('risk_alert_analyst', 'risk_alert.rules', 'SELECT'),
	   has_table_privilege('risk_alert_monitor', 'risk_alert.nodes', 'SELECT')}),
	't|t|t|f|f', '  and leaves what users have given and taken');

my $dump = $node->basedir . '/dump.sql';
$node->command_checks_all([ 'pg_dump', '--schema-only', '-f', $dump, $node->connstr('old_given') ],
	0, [qr/^$/], [qr/^$/], 'pg_dump has nothing to complain of');
my @dumped = grep { /^(GRANT|REVOKE)/ && /risk_alert/ } split(/\n/, slurp_file($dump));
is(join("\n", sort @dumped), join("\n", sort
	'GRANT SELECT ON TABLE risk_alert.alert_history TO auditor;',
	'GRANT ALL ON FUNCTION risk_alert.in_list(list text, value text) TO auditor WITH GRANT OPTION;',
	'GRANT SELECT ON TABLE risk_alert.alerts TO friend;',
	'REVOKE SELECT ON TABLE risk_alert.nodes FROM risk_alert_monitor;',
	'REVOKE SELECT ON TABLE risk_alert.rules FROM risk_alert_analyst;'), '  takes just that along');

$node->safe_psql('old_given', q{
REVOKE SELECT ON risk_alert.alert_history FROM auditor;
REVOKE EXECUTE ON FUNCTION risk_alert.in_list(text, text) FROM auditor;
REVOKE SELECT ON risk_alert.alerts FROM friend;
GRANT SELECT ON risk_alert.rules TO risk_alert_analyst;
GRANT SELECT ON risk_alert.nodes TO risk_alert_monitor});
same_catalog($node, 'old_given', $plain,
	'but for that, the catalogs say the same as without such defaults');

$node->stop;
done_testing();
