# The owner of a rule from 0.3 that calls a user's function cannot be dropped after the update, nor
# after a dump and restore.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = released_node('0.3');

# Today's library cannot create a rule before the update, so two stored rules are changed directly
$node->safe_psql('bank', q{
CREATE ROLE author;
CREATE ROLE plain_author;
CREATE FUNCTION public.is_odd(n int) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN n % 2 = 1; END';
ALTER FUNCTION public.is_odd OWNER TO bank;
UPDATE risk_alert.rule SET owner = 'author', condition = 'public.is_odd(2)'
 WHERE rule_id = (SELECT min(rule_id) FROM risk_alert.rule WHERE status = 'active');
UPDATE risk_alert.rule SET owner = 'plain_author', condition = 'false'
 WHERE rule_id = (SELECT max(rule_id) FROM risk_alert.rule WHERE status = 'active')});
$node->safe_psql('bank', 'ALTER EXTENSION risk_alert UPDATE');
check('bank', 'after the update');

my $dump = $node->basedir . '/updated.sql';
$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('bank') ], 'pg_dump');
$node->safe_psql('postgres', 'DROP DATABASE bank WITH (FORCE); CREATE DATABASE restored');
is($node->psql('postgres', 'BEGIN; DROP ROLE author; ROLLBACK'), 0, 'without the database, nothing needs the role');
restore($node, 'restored', $dump);
check('restored', 'after a restore');

is(($node->psql('restored', 'REASSIGN OWNED BY author TO bank; DROP ROLE author'))[2], '', 'REASSIGN OWNED releases the role');

$node->stop;
done_testing();

# Tests that only the role that a rule runs as is kept
sub check
{
	my ($db, $when) = @_;

	like(($node->psql($db, 'DROP ROLE author'))[2], qr/role author cannot be dropped because rules run as it/,
		"$when, DROP ROLE is refused");
	like(($node->psql('postgres', 'DROP ROLE author'))[2], qr/cannot be dropped.*in database $db/s, '  also in another database');
	is(($node->psql($db, 'BEGIN; DROP ROLE plain_author; ROLLBACK'))[2], '', '  but not for a rule that calls no function');
	return;
}
