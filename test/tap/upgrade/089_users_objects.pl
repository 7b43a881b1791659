# Users' views, materialized views and SQL functions on each public function and view survive the
# update from released versions, and a dump and restore afterwards.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use Released;
use RiskAlert;
use Test::More;

my $node = new_node('users_objects', extension => 0);
$node->safe_psql('postgres', 'CREATE ROLE clerk');

# Creates a view, a view on that, a materialized view and a function for each public function and view
my $on_each = <<'SQL';
CREATE TABLE pay (id int PRIMARY KEY, amount int, at timestamptz);
CREATE SCHEMA mine;
CREATE TEMPORARY VIEW query AS
    SELECT 'f' || p.oid AS name,
           CASE WHEN p.prorettype = 'record'::regtype AND p.proallargtypes IS NULL THEN format('* FROM %s r (a int)', call)
                WHEN p.prorettype <> 'record'::regtype AND t.typtype = 'p' THEN format('%s IS NULL AS a', call)
                ELSE '* FROM ' || call END AS query
      FROM pg_proc p JOIN pg_type t ON t.oid = p.prorettype,
           LATERAL (SELECT format('risk_alert.%I(%s)', p.proname,
                                  string_agg(CASE WHEN n = p.pronargs AND p.provariadic NOT IN (0, type) THEN 'VARIADIC ' ELSE '' END || 'NULL::' ||
                                             CASE type::regtype::text WHEN 'record' THEN 'pay' WHEN 'anyelement' THEN 'int'
                                                                      WHEN '"any"' THEN 'int'
                                                                      ELSE type::regtype::text END, ', ' ORDER BY n))
                      FROM unnest(p.proargtypes::oid[]) WITH ORDINALITY a (type, n)) c (call)
     WHERE p.pronamespace = 'risk_alert'::regnamespace AND p.proname !~ '^_' AND p.prokind = 'f'
    UNION ALL
    SELECT relname, '* FROM ' || oid::regclass FROM pg_class
     WHERE relnamespace = 'risk_alert'::regnamespace AND relkind = 'v' AND relname !~ '^_';
SELECT format('CREATE VIEW mine.%1$s WITH (security_barrier) AS SELECT %2$s;
               COMMENT ON VIEW mine.%1$s IS %1$L;
               GRANT SELECT ON mine.%1$s TO clerk;
               CREATE VIEW mine.%1$s_above AS TABLE mine.%1$s;
               CREATE MATERIALIZED VIEW mine.%1$s_stored AS SELECT %2$s WITH NO DATA;
               CREATE FUNCTION mine.%1$s() RETURNS SETOF mine.%1$s BEGIN ATOMIC SELECT %2$s; END', name, query)
  FROM query \gexec

CREATE VIEW scored AS SELECT p.id, a.* FROM pay p, risk_alert.risk_assess(p) WITH ORDINALITY a;
CREATE VIEW asked AS SELECT to_jsonb(a) - 'epoch' AS answer FROM risk_alert.risk_assess('pay', '{"amount": 11}') a;
CREATE FUNCTION add_rule() RETURNS void BEGIN ATOMIC SELECT risk_alert.create_rule('pay', 'large', 'amount > 10'); END;
GRANT EXECUTE ON FUNCTION risk_alert.create_rule TO clerk;
REVOKE EXECUTE ON FUNCTION risk_alert.alter_rule FROM risk_alert_admin;
SQL

my $since_0_2 = <<'SQL';
CREATE VIEW tested AS SELECT b.rule, b.ordinality FROM risk_alert.backtest('pay') WITH ORDINALITY b;
CREATE VIEW impact AS SELECT fired FROM risk_alert.rule_impact('pay', 'true');
CREATE MATERIALIZED VIEW quality AS SELECT * FROM risk_alert.rule_quality('pay') WITH NO DATA;
SQL

my $described = <<'SQL';
SELECT c.relname, c.relkind, c.reloptions, c.relacl, obj_description(c.oid, 'pg_class'),
       (SELECT string_agg(attname || ' ' || atttypid::regtype, ', ' ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0)
  FROM pg_class c WHERE c.relnamespace IN ('mine'::regnamespace, 'public'::regnamespace) ORDER BY 1;
SELECT proname, prorettype::regtype, proacl FROM pg_proc WHERE pronamespace = 'mine'::regnamespace ORDER BY 1;
SELECT has_function_privilege('clerk', 'risk_alert.create_rule'::regproc, 'EXECUTE'),
       has_function_privilege('risk_alert_admin', 'risk_alert.alter_rule'::regproc, 'EXECUTE');
SQL

# What has no successor, with the first release that had it
my %removed = ('configuration()' => '0.4', 'configure()' => '0.4', 'recheck()' => '0.2', 'resolve()' => '0.1',
	rule_firings => '0.3', 'rule_impact()' => '0.2', rule_performance => '0.1');

foreach my $version (sampled_versions('0.2'))
{
	my ($db, $copy) = map { $_ . $version =~ tr/./_/r } 'from_', 'copy_';

	$node->safe_psql('postgres', "CREATE DATABASE $db; CREATE DATABASE $copy");
	create_released($node, $version, $db);
	$node->safe_psql($db, $on_each . ($version eq '0.1' ? '' : $since_0_2));
	my $before = $node->safe_psql($db, $described);
	cmp_ok(scalar(split(/\n/, $before)), '>', 300, "$version: a user has objects on each function and view");

	my ($rc, $out, $err) = $node->psql($db, 'ALTER EXTENSION risk_alert UPDATE');
	is($rc, 0, '  the update succeeds') or diag($err);
	is(join(' ', sort $err =~ /WARNING:  (.*)/g) =~ s/risk_alert\.| has been removed//gr,
		join(' ', grep { is_since($version, $removed{$_}) } sort keys %removed), '  and warns only of what is removed');
	like($err, qr/DETAIL: .*view mine\.rule_performance\b/, '  naming the objects that use it');
	$node->safe_psql($db, q{INSERT INTO pay VALUES (1, 11, '2026-01-01'); SELECT risk_alert.watch('pay', 'at'); SELECT add_rule()});
	check($db, $version, $before);

	my $dump = $node->basedir . "/$db.sql";
	$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr($db) ], '  pg_dump');
	restore($node, $copy, $dump);
	check($copy, $version, $before);
}

# The old function is a wrapper of the new one, which decides who may call it
$node->safe_psql('from_0_2', 'GRANT SELECT ON tested TO clerk');
like(($node->psql('from_0_2', 'SET ROLE clerk; TABLE tested'))[2], qr/permission denied for function backtest\b/,
	'a wrapper gives nobody a privilege');
is($node->safe_psql('from_0_2', q{SET client_min_messages = warning; DROP EXTENSION risk_alert CASCADE; SELECT count(*) FROM pg_proc WHERE proname ~ '_0_2$'}),
	0, 'wrappers are dropped with the extension');

$node->stop;
done_testing();

# Tests that the user's objects in a database are as they were, and give the right answers
sub check
{
	my ($db, $version, $before) = @_;

	is($node->safe_psql($db, $described), $before, "  $db: columns, options, privileges and comments are as before");
	is(($node->psql($db, q{SELECT fmgr_sql_validator(p.oid) FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
		WHERE lanname = 'sql' AND (pronamespace = 'mine'::regnamespace OR proname ~ '_0_\d+$')}))[2],
		'', '    the query of each function and wrapper matches its result');
	is($node->safe_psql($db, q{SELECT id, score, decision, ordinality, answer ->> 'score' FROM scored, asked}),
		'1|50|review|1|50', '    views on risk_assess() score');
	like(($node->psql($db, 'TABLE mine.rule_performance_above'))[2], qr/rule_performance has been removed/,
		'    a view on a removed view says so');
	is($node->safe_psql($db, q{SELECT has_table_privilege('risk_alert_scorer', oid, 'SELECT') FROM pg_class
		WHERE relname ~ '^rule_performance_0' AND relnamespace = 'risk_alert'::regnamespace}), 't', '      to every role');
	return if $version eq '0.1';
	like(($node->psql($db, 'TABLE impact'))[2], qr/rule_impact\(\) has been removed/, '    as does one on a removed function');
	is($node->safe_psql($db, q{REFRESH MATERIALIZED VIEW quality; SELECT t.rule, t.ordinality > 0 FROM tested t JOIN quality USING (rule)}),
		'large|t', '    views on backtest() and rule_quality() have their rows');
	return;
}
