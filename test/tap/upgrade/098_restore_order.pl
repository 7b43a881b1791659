# A restore gives the same database in each order that pg_restore can choose.  With --jobs, the
# triggers of a partitioned table can come before its rows, and before the rows of our tables.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('restore_order');
$node->safe_psql('postgres', q{
CREATE TABLE pay (id int, card int, amount int, at timestamptz DEFAULT now(), PRIMARY KEY (id))
	PARTITION BY HASH (id);
CREATE TABLE pay0 PARTITION OF pay FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE pay1 PARTITION OF pay FOR VALUES WITH (MODULUS 2, REMAINDER 1);
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', 'at'), risk_alert.create_list('blocked');
INSERT INTO pay SELECT g, 7, 500, now() - interval '1 hour' FROM generate_series(1, 20) g;
SELECT risk_alert.drain();
SELECT risk_alert.list_add('blocked', '7');
SELECT risk_alert.create_feature('pay', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('pay', 'limit', 'spent > 1000', points => 100, alert_on_refusal => false);
SELECT risk_alert.create_rule('pay', 'blocked', $$in_list('blocked', card)$$, points => 1, alert_on_refusal => false);
SELECT risk_alert.create_rule('pay', 'named', $$name_score(card::text, 'x') > 0.9$$, points => 1);
SELECT risk_alert.add_screen('pay', on_deny => 'skip')});

my $dump = $node->basedir . '/dump';
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, $node->connstr('postgres') ], 'pg_dump');

sub check_restored
{
	my ($db, $is_old) = @_;

	is($node->safe_psql($db, q{SELECT condition LIKE '%, 1)%' FROM risk_alert.rules WHERE rule = 'named'}),
		$is_old ? 't' : 'f', "$db: the stream is converted only if an earlier version has stored it");
	is($node->safe_psql($db, q{
		SELECT FROM risk_alert.drain();
		SELECT count(*), (SELECT count(*) FROM risk_alert.alerts) FROM pay}),
		'20|0', "$db: all rows are there, without an alert");
	is($node->safe_psql($db, q{
		SELECT string_agg(name, ',') FROM risk_alert.check_setup()
		 WHERE name IN ('layout', 'dependencies') AND level <> 'ok'}),
		'', "$db: the stream is ready");
	is($node->safe_psql($db, q{
		SET client_min_messages = error;
		SELECT fired FROM risk_alert.backtest('pay') WHERE rule = 'blocked'}),
		'0', "$db: a backtest knows that the rows came before the list entry");
	is($node->safe_psql($db, 'INSERT INTO pay VALUES (21, 7, 1) RETURNING id'),
		'', "$db: the limit counts the restored rows");
	return;
}

for my $option ('--jobs=4', '--single-transaction')
{
	my ($db) = $option =~ /(\w+)/;

	$node->safe_psql('postgres', "CREATE DATABASE $db");
	$node->command_ok([ 'pg_restore', $option, '-d', $node->connstr($db), $dump ], $option);
	check_restored($db);
}

# The dump of an earlier version lacks one table
my ($contents) = run_command([ 'pg_restore', '--list', $dump ]);
write_file("$dump.list", $contents =~ s/^.* TABLE DATA risk_alert migrated_stream .*$//mr);
$node->safe_psql('postgres', 'CREATE DATABASE old');
$node->command_ok([ 'pg_restore', '--jobs=4', '-L', "$dump.list", '-d', $node->connstr('old'), $dump ], 'an old dump');
check_restored('old', 1);
$node->safe_psql('postgres', 'DROP DATABASE old');

# With the schema first, the rows come before their stream
$node->safe_psql('postgres', 'CREATE DATABASE apart');
$node->command_ok([ 'pg_restore', $_, '-d', $node->connstr('apart'), $dump ], $_)
  for '--schema-only', '--data-only';
check_restored('apart');

# Create the triggers first, as a parallel restore may.  Its sessions stay connected until all of them have finished.
my $section = sub {
	my ($script) = run_command([ 'pg_restore', "--section=$_[0]", '-f', '-', $dump ]);
	return $script;
};
my $data = $section->('data');
my @ours = $data =~ /^(COPY risk_alert\..*?^\\\.\n)/msg;
my @rows = $data =~ /^(COPY public\..*?^\\\.\n)/msg;
my $settings = "SET check_function_bodies = off; SELECT FROM set_config('search_path', '', false);\n";
my ($stream) = grep { /^COPY risk_alert\.stream / } @ours;

$node->safe_psql('postgres', 'CREATE DATABASE late');
$node->safe_psql('late', $section->('pre-data'));
my $first = $node->background_psql('late');
$first->query_safe("$settings SET row_security = off");
$node->safe_psql('late', $settings . $stream);
$node->safe_psql('late', $section->('post-data'));
$node->safe_psql('late', join '', $settings, @rows, grep { $_ ne $stream } @ours);
$first->quit;
check_restored('late');

# The same in one session, with the stream first, as for a table whose schema sorts after ours
$node->safe_psql('postgres', 'CREATE DATABASE behind');
$node->safe_psql('behind', join '', $section->('pre-data'), $section->('post-data'), @ours, @rows,
	"COPY public.pay0 (id, card, amount) FROM stdin;\n28\t7\t1\n\\.\n",
	'INSERT INTO public.pay VALUES (22, 7, 1)');
check_restored('behind');

# The rows of a data-only restore are new to a stream that is in use, even if its table is empty
$node->safe_psql('behind', q{
INSERT INTO pay VALUES (23, 8, 1); SELECT risk_alert.drain(); TRUNCATE pay});
for my $db ('behind', 'postgres')
{
	$node->safe_psql($db, join '', "TRUNCATE pay;\n", $settings, @rows);
	is($node->safe_psql($db, 'SELECT count(*) FROM pay'), 2, "$db: they are screened");
}

# In a dump, the stream of a dropped table has no OID that a table of the new server can get
$node->safe_psql('postgres', 'BEGIN ISOLATION LEVEL REPEATABLE READ; DROP TABLE pay; COMMIT');
my ($orphan) = run_command([ 'pg_dump', $node->connstr('postgres') ]);
like($orphan, qr/^1\tpay\t4294967294\t/m, 'the dump names no real OID');
$node->safe_psql('postgres', 'CREATE DATABASE orphan');
$node->safe_psql('orphan', $orphan);
is($node->safe_psql('orphan', 'SELECT count(*) FROM risk_alert.rules'), 3, '  and has its rules');

$node->stop;
done_testing();
