# Windows that are read by index-only scans, or after prefetching, give the values that SQL computes.
# check_setup() suggests a covering index and enough feature_memory when most events miss the cache.
# A full cache evicts the windows that are cheapest to lose, and only as many as it must.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('cold', conf => "risk_alert.batch_size = 10\nrisk_alert.window_check_interval = 0\nfsync = off\n");
my @tables = qw(plain unlogged by_time by_hash);
my $columns = 'id int, dropped int, card int, at timestamptz, amount numeric, shop text, memo text, note int';

sub sql
{
	my ($sql) = @_;
	return $node->safe_psql('postgres', $sql);
}

# Runs the statements for each table, whose name replaces TAB
sub for_tables
{
	my ($sql) = @_;
	return sql(join(";\n", map { $sql =~ s/TAB(?!LE)/$_/gr } @tables));
}

# Adds two events for each of 50 cards, one transaction each.  The second event has the earlier time,
# so it would count for the first if a window were read with it.
sub add_events
{
	my ($first) = @_;
	return for_tables(qq{DO \$\$ BEGIN FOR i IN 0 .. 99 LOOP
	INSERT INTO TAB (id, card, at, amount, shop, memo)
	VALUES (100000 + 2 * $first + i, $first + i % 50, timestamptz '2026-02-01' - i * interval '1 s', i, 's' || i % 7, 'x');
	COMMIT;
END LOOP; END \$\$});
}

# The same as a backlog.  The statements run before the worker goes on.
sub add_backlog
{
	my ($first, @statements) = @_;
	my $pid = stop_worker($node);

	add_events($first);
	for_tables($_) foreach @statements;
	kill('CONT', $pid);
	return;
}

# The features of a row p of table TAB, by SQL; rows arrive in the order of their ids
my $expected = q{(SELECT jsonb_build_object('n', count(*), 'total', sum(amount), 'shops', count(DISTINCT shop))
	FROM TAB WHERE card = p.card AND id <= p.id AND at <= p.at AND at > p.at - interval '20 days')};

sub values_are_right
{
	my ($first, $claim) = @_;
	local $Test::Builder::Level = $Test::Builder::Level + 1;

	drain($node);
	return is(one_line(for_tables(qq{SELECT 'TAB', count(*) FILTER (WHERE a.features = $expected)
FROM risk_alert.alerts a JOIN TAB p ON a.stream = 'TAB' AND substring(a.event_key, '[0-9]+')::int = p.id
WHERE p.card BETWEEN $first AND $first + 49})), join(' ', map { "$_|100" } @tables), $claim);
}

# The partitions have other column numbers than their parents.  Some shops are compressed in the
# index and stored out of line in the table.  Only a rule reads "memo", so the index can lack it.
sql(qq{CREATE TABLE plain ($columns) WITH (fillfactor = 70);
CREATE UNLOGGED TABLE unlogged ($columns) WITH (fillfactor = 70);
CREATE TABLE by_time ($columns) PARTITION BY RANGE (at);
CREATE TABLE by_hash ($columns) PARTITION BY HASH (id)});
for_tables('ALTER TABLE TAB DROP dropped');
sql(q{CREATE TABLE by_time_0 PARTITION OF by_time FOR VALUES FROM (MINVALUE) TO ('2026-01-25');
CREATE TABLE by_time_1 PARTITION OF by_time FOR VALUES FROM ('2026-01-25') TO (MAXVALUE);
CREATE TABLE by_hash_0 PARTITION OF by_hash FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE by_hash_1 PARTITION OF by_hash FOR VALUES WITH (MODULUS 2, REMAINDER 1);
ALTER TABLE plain ADD PRIMARY KEY (id), ALTER shop SET STORAGE EXTENDED, SET (toast_tuple_target = 128);
ALTER TABLE unlogged ADD PRIMARY KEY (id);
ALTER TABLE by_time ADD PRIMARY KEY (id, at);
ALTER TABLE by_hash ADD PRIMARY KEY (id)});
for_tables(q{INSERT INTO TAB (id, card, at, amount, shop)
SELECT i, i % 400, timestamptz '2026-01-10' + i * interval '3 min', i % 997 * 0.01,
	CASE WHEN i % 37 = 0 THEN repeat(md5((i % 3)::text), 1000) WHEN i % 11 > 0 THEN 's' || i % 9 END
FROM generate_series(1, 10000) i;
CREATE INDEX TAB_narrow ON TAB (card, at);
CREATE INDEX TAB_covering ON TAB (card, at) INCLUDE (id, amount, shop);
CREATE INDEX TAB_partial ON TAB (card, at) INCLUDE (id, amount, shop) WHERE amount > 5;
UPDATE TAB SET note = 1 WHERE id % 5 = 0;
SELECT risk_alert.watch('TAB', 'at', suppress => '0');
SELECT risk_alert.create_feature('TAB', 'n', 'card', 'count(*)', '20 days');
SELECT risk_alert.create_feature('TAB', 'total', 'card', 'sum(amount)', '20 days');
SELECT risk_alert.create_feature('TAB', 'shops', 'card', 'count(DISTINCT shop)', '20 days');
SELECT risk_alert.create_rule('TAB', 'all', $$memo = 'x' AND n + total + shops > 0$$, points => 50);
VACUUM ANALYZE TAB});

add_events(0);
values_are_right(0, 'all pages of the history are all-visible');

# Statistics are complete after a restart
$node->restart;
is(sql(q{SELECT string_agg(DISTINCT relname, ' ' ORDER BY relname) FROM pg_stat_user_indexes
WHERE schemaname = 'public' AND idx_tup_read > 200 AND idx_tup_fetch < idx_tup_read / 2
	AND pg_get_indexdef(indexrelid) LIKE '%INCLUDE%'}),
	'by_hash_0 by_hash_1 by_time_0 by_time_1 plain unlogged', '  and were read by index-only scans');

add_events(50);
drain($node);
add_backlog(100);
values_are_right(100, 'a backlog: rows of later batches do not count');

add_backlog(150, 'UPDATE TAB SET note = 2 WHERE id > 100000 AND id % 3 = 0', 'VACUUM (DISABLE_PAGE_SKIPPING) TAB');
values_are_right(150, '  not even if VACUUM has made their pages all-visible');

for_tables(q{UPDATE TAB SET amount = amount + 1 WHERE card >= 200 AND id % 7 = 0;
UPDATE TAB SET note = 3 WHERE card >= 200 AND id % 7 = 1;
UPDATE TAB SET card = card + 1, at = at - interval '3 days' WHERE card >= 200 AND id % 7 = 2;
DELETE FROM TAB WHERE card >= 200 AND id % 7 = 3;
BEGIN; DELETE FROM TAB WHERE id % 7 = 4; UPDATE TAB SET amount = 0 WHERE id % 7 = 5; ROLLBACK});
drain($node);
add_events(200);
values_are_right(200, 'updated and deleted rows, and changes that were rolled back');
add_backlog(250);
values_are_right(250, '  also in a backlog');

foreach my $level ('READ COMMITTED', 'SERIALIZABLE')
{
	is(one_line(for_tables(qq{BEGIN ISOLATION LEVEL $level;
SELECT bool_and((risk_alert.risk_assess(p)).features = $expected)
FROM TAB p WHERE id > 9600 AND card >= 390 AND id % 7 <> 2; COMMIT})),
		't t t t', "risk_assess() under $level");
}

# Now one table's rows have to be sorted, and two others have no covering index
sql('DROP INDEX plain_covering, by_hash_covering, unlogged_covering, unlogged_narrow;
CREATE INDEX ON unlogged (card, at NULLS FIRST) INCLUDE (id, amount, shop)');

# An entity of two columns, which the index has in another order, and by which the table is partitioned
sql(q{CREATE TABLE pairs (id serial, shop varchar(9), card int, at timestamptz DEFAULT now(), PRIMARY KEY (id, card))
	PARTITION BY HASH (card);
CREATE TABLE pairs_0 PARTITION OF pairs FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE pairs_1 PARTITION OF pairs FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO pairs (shop, card) SELECT 's' || i % 5, i % 50 FROM generate_series(1, 10000) i;
CREATE INDEX ON pairs (card, shop, at);
VACUUM ANALYZE pairs;
SELECT risk_alert.watch('pairs', 'at');
SELECT risk_alert.create_feature('pairs', 'n', 'shop, card', 'count(*)', '1 day')});

# Pages are prefetched if they come from storage.  Where the kernel cannot drop them, as on tmpfs,
# this tests the ordinary reads once more.
my @files = split(/\n/, sql(q{SELECT pg_relation_filepath(oid) FROM pg_class
WHERE relnamespace = 'public'::regnamespace AND relkind = 'r'}));
$node->stop;
foreach my $file (map { $node->data_dir . "/$_" } @files)
{
	system_or_bail('sync', $file);
	system_or_bail('dd', "if=$file", 'iflag=nocache', 'count=0', 'status=none');
}
$node->append_conf('postgresql.conf', "risk_alert.batch_size = 2\n");
$node->start;
add_backlog(300);
values_are_right(300, 'other plans, and pages that are not in memory');
sql(q{INSERT INTO pairs (shop, card) SELECT 's' || i % 5, i FROM generate_series(0, 49) i});
drain($node);

# 12,000 cards that do not fit into the cache
$node->append_conf('postgresql.conf', "risk_alert.batch_size = 1000\nrisk_alert.feature_memory = 1MB\n");
$node->restart;
if ((run_command([ 'stat', '-f', '-c', '%T', $node->data_dir ]))[0] ne 'tmpfs')    # where nothing is prefetched
{
	cmp_ok(sql(q{SELECT sum(idx_tup_read - idx_tup_fetch) FROM pg_stat_user_indexes WHERE indexrelname ~ 'card_shop'}),
		'>=', 400, 'prefetching finds the index entries of an entity of two columns');
}
sql(q{SELECT risk_alert.unwatch('pairs')});
for_tables(q{SELECT risk_alert.unwatch('TAB')});
sql(q{CREATE TABLE "Pay" (id serial PRIMARY KEY, "Card" int, at timestamptz DEFAULT now(), amount int, shop text, memo text);
CREATE INDEX ON "Pay" ("Card", at);
SELECT risk_alert.watch('"Pay"', 'at', name => 'pay');
SELECT risk_alert.create_feature('pay', 'total', '"Card"', 'sum(amount)', '1 day', filter => $$shop <> ''$$);
SELECT risk_alert.create_rule('pay', 'r', $$total > 100 AND memo = 'x'$$, points => 50)});

sub pay
{
	my ($cards) = @_;
	sql(qq{INSERT INTO "Pay" ("Card", amount, shop) SELECT i, 1, 's' FROM generate_series(1, $cards) i});
	return drain($node);
}

sub finding
{
	my ($name, $column) = @_;
	return sql(qq{SELECT $column FROM risk_alert.check_setup() WHERE name = '$name' AND level <> 'ok'});
}

pay(100);
is(finding('index', 'description'), '', 'a few reads are no reason for a covering index');
pay(12000);
is(finding('feature_memory', 'description'), '', 'nor are first reads a reason for more memory');
is(finding('index', 'remediation'), 'CREATE INDEX CONCURRENTLY ON public."Pay" ("Card", at) INCLUDE (id, amount, shop)',
	'after many reads, check_setup() suggests an index with the columns of the windows');
like(finding('index', 'detail'), qr/2,700 bytes in shop could/, '  and names the column that could be too long for it');
sql(q{INSERT INTO "Pay" ("Card", shop) SELECT 1, string_agg(md5(i::text), '') FROM generate_series(1, 150) i});
is(finding('index', 'description'), '', '  but none while a value is too long for it');
sql(q{DELETE FROM "Pay" WHERE length(shop) > 1; VACUUM FULL "Pay"});
pay(12000);
sql(finding('index', 'remediation'));
is(finding('index', 'description'), '', '  until that index exists');

pay(12000);
my ($megabytes) = finding('feature_memory', 'remediation') =~ /feature_memory = '(\d+)MB'/;
sql(finding('feature_memory', 'remediation'));
$node->restart;
pay(12000) foreach 1 .. 2;
is(sql('SELECT entities, rebuilds, evictions FROM risk_alert.stat_features'), '12000|12000|0',
	'the suggested feature_memory holds all cards');
cmp_ok($megabytes * 2**20, '<', 2.5 * sql('SELECT memory FROM risk_alert.stat_features'), '  and not many more');
is(finding('feature_memory', 'description'), '', '  and the finding is gone');

# Three streams take turns, and each evicts all windows of the others
$node->safe_psql('postgres', "ALTER SYSTEM SET risk_alert.feature_memory = '1MB'");
$node->restart;
foreach my $table ('second', 'third')
{
	sql(qq{CREATE TABLE $table (id serial PRIMARY KEY, card int, at timestamptz DEFAULT now(), amount int);
CREATE INDEX ON $table (card, at);
SELECT risk_alert.watch('$table', 'at');
SELECT risk_alert.create_feature('$table', 'total', 'card', 'sum(amount)', '1 day')});
}

sub take_turns
{
	foreach (1 .. 2)
	{
		pay(12000);
		sql("INSERT INTO $_ (card, amount) SELECT i, 1 FROM generate_series(1, 12000) i; SELECT risk_alert.drain()")
		  foreach ('second', 'third');
	}
	return;
}

take_turns();
sql(finding('feature_memory', 'DISTINCT remediation'));
$node->restart;
take_turns();
is(sql('SELECT sum(entities), sum(evictions) FROM risk_alert.stat_features'),
	'36000|0', 'the suggested size also holds the cards of streams that had none in memory');

# Eviction.  A shop with 6,000 payments takes a tenth of the cache.
sql("SELECT risk_alert.unwatch('$_')") foreach qw(pay second third);
$node->safe_psql('postgres', "ALTER SYSTEM SET risk_alert.feature_memory = '1MB'");
$node->restart;
sql(q{CREATE TABLE sales (id serial PRIMARY KEY, shop int, ip int, card int, at timestamptz);
CREATE INDEX ON sales (shop, at); CREATE INDEX ON sales (ip, at); CREATE INDEX ON sales (card, at);
INSERT INTO sales (shop, at) SELECT i % 3, timestamptz '2026-01-01' + i * interval '1 s' FROM generate_series(1, 18000) i;
SELECT risk_alert.watch('sales', 'at');
SELECT risk_alert.create_feature('sales', 'of_shop', 'shop', 'count(*)', '30 days');
SELECT risk_alert.create_feature('sales', 'of_card', 'card', 'count(*)', '30 days');
SELECT risk_alert.create_feature('sales', 'of_ip', 'ip', 'count(*)', '1 min');
SELECT risk_alert.create_rule('sales', 'r', 'of_shop + of_card + of_ip < 0', points => 1)});

# Inserts one sale for each value of a column, a minute apart
sub sell
{
	my ($column, $from, $to) = @_;
	sql(qq{INSERT INTO sales ($column, at)
SELECT i, timestamptz '2026-01-02' + i * interval '1 min' FROM generate_series($from, $to) i});
	return drain($node);
}

# Returns an expression over the row of stat_features for an entity, or over all rows
sub cached
{
	my ($what, $entity) = @_;
	return sql("SELECT $what FROM risk_alert.stat_features" . ($entity ? " WHERE entity = '$entity'" : ''));
}

sell('shop', 0, 0);
sell('card', 1, 2000);
sell('ip', 1, 15000);
cmp_ok(cached('evictions', 'ip'), '>', 5000, 'addresses that are seen once fill the cache');
cmp_ok(cached('entities', 'card'), '>', 1500, '  and expired windows go before older ones that have current events');
sell('card', 2001, 22000);
is(cached('entities, evictions', 'shop'), '1|0', 'small windows do not evict a large one, even if it is not used');
cmp_ok(cached('sum(memory)'), '>', 0.9 * 2**20, 'the cache stays full');

my $before = cached('sum(memory)');
sell('shop', 1, 2);
is(cached('entities', 'shop'), 3, 'large windows find room among small ones');
cmp_ok(cached('sum(memory)'), '>', $before - 0.05 * 2**20, '  and evict no more than they need');

$node->stop;
done_testing();
