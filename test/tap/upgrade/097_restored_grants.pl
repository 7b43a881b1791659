# A restore grants privileges after it has created the triggers.  What a rule uses must be protected
# afterwards, also if its author needs those privileges.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('restored_grants');
$node->safe_psql('postgres', q{
CREATE ROLE author IN ROLE risk_alert_admin;
CREATE TABLE by_table (id int PRIMARY KEY, amount int, at timestamptz DEFAULT now());
CREATE TABLE by_column (LIKE by_table INCLUDING ALL);
CREATE TABLE by_schema (LIKE by_table INCLUDING ALL);
CREATE SCHEMA util;
CREATE FUNCTION util.is_late(timestamptz) RETURNS bool IMMUTABLE LANGUAGE plpgsql
	AS 'BEGIN RETURN false; END';
SELECT risk_alert.watch(t, 'at') FROM unnest('{by_table,by_column,by_schema}'::regclass[]) t;
GRANT SELECT ON by_table TO author;
GRANT SELECT (amount) ON by_column TO author;
GRANT USAGE ON SCHEMA util TO author;
ALTER TABLE by_schema OWNER TO author;
SET ROLE author;
SELECT risk_alert.create_rule('by_table', 'large', 'amount > 1000');
SELECT risk_alert.create_rule('by_column', 'large', 'amount > 1000');
SELECT risk_alert.create_rule('by_schema', 'late', 'util.is_late(at)')});

my $dump = $node->basedir . '/dump';
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, $node->connstr('postgres') ], 'pg_dump');
$node->safe_psql('postgres', 'CREATE DATABASE restored');
$node->command_ok([ 'pg_restore', '-j2', '-d', $node->connstr('restored'), $dump ], 'pg_restore');

for my $drop ('ALTER TABLE by_table DROP amount', 'ALTER TABLE by_column DROP amount',
	'DROP FUNCTION util.is_late')
{
	my (undef, undef, $error) = $node->psql('restored', $drop);
	like($error, qr/trigger risk_alert_capture on table \w+ depends on/, "$drop is refused");
}

$node->stop;
done_testing();
