# With far more windows than fit in memory, a restart with a backlog stays within the budget and
# reports its progress.  Windows that are too large for the cache are not rebuilt for each event.
#
# RISK_ALERT_ENTITIES=1000000 runs at a bank's scale with the default budget, and reports the
# worker's resource use.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $large = $ENV{RISK_ALERT_ENTITIES};
my $cards = $large // 30_000;
my $budget = $large ? 128 : 4;    # MB
my $base = 24;                    # MB that a worker has, however small that is
my $node = new_node('budget', conf => "risk_alert.feature_memory = ${budget}MB\n" . ($large ? "shared_buffers = 1GB\nmax_wal_size = 4GB\n" : ''));

# Memory of the process's own, in MB
sub own_memory
{
	my ($pid) = @_;

	return slurp_file("/proc/$pid/status") =~ /^RssAnon:\s*(\d+)/m ? $1 / 1024 : 0;
}

$node->safe_psql('postgres', qq{
CREATE TABLE pay (id int PRIMARY KEY, ts timestamptz NOT NULL, card int, amount int);
INSERT INTO pay SELECT g, to_timestamp(g / 100.0), g % $cards, 1 FROM generate_series(1, 3 * $cards) g;
CREATE INDEX ON pay (card, ts);
SELECT risk_alert.watch('pay', event_time => 'ts');
SELECT risk_alert.create_feature('pay', 'total', 'card', 'sum(amount)', '30 days');
SELECT risk_alert.create_rule('pay', 'wrong', 'total <> 4', 100)});
my $pid = stop_worker($node);
$node->safe_psql('postgres', qq{
DO \$\$ BEGIN
	FOR i IN 0 .. $cards / 500 - 1 LOOP
		INSERT INTO pay SELECT g, to_timestamp(g / 100.0), g % $cards, 1
		FROM generate_series(3 * $cards + 500 * i + 1, 3 * $cards + 500 * i + 500) g;
		COMMIT;
	END LOOP;
END \$\$});
kill('KILL', $pid);
wait_for_restart($node);
$pid = wait_for_worker($node, 'postgres', $pid);

my ($most_own, $most_shared, %seen) = (0, 0);
my $began = time;
while (!$seen{$cards} && time < $began + $PostgreSQL::Test::Utils::timeout_default)
{
	my ($processed, $shared) = split /\|/, $node->safe_psql('postgres',
		'SELECT processed, (SELECT coalesce(sum(memory), 0) / 1048576.0 FROM risk_alert.stat_features) FROM risk_alert.stat_streams');
	my $own = own_memory($pid);

	$seen{$processed} = 1;
	$most_own = $own if $own > $most_own;
	$most_shared = $shared if $shared > $most_shared;
}
is($node->safe_psql('postgres', 'SELECT scored, queued, alerts FROM risk_alert.stat_streams'), "$cards|0|0",
	'each card is read, and has the right sum');
cmp_ok($node->safe_psql('postgres', 'SELECT evictions FROM risk_alert.stat_features'), '>', 0, 'though they do not all fit');
cmp_ok($most_shared, '<=', $budget, 'windows stay within the budget');
cmp_ok($most_own, '<', $base + $budget, 'and so does the worker');
if ($large)
{
	cmp_ok(scalar(keys %seen), '>', 10, 'stat_streams shows how far it is');
	diag(sprintf '%d s; %d MB of windows, %d MB of its own', time - $began, $most_shared, $most_own);
}

# The most memory of its own that the worker has until so many events of a stream are processed
sub own_until
{
	my ($stream, $events) = @_;
	my $most = 0;

	$began = time;
	while ($node->safe_psql('postgres', "SELECT processed FROM risk_alert.stat_streams WHERE stream = '$stream'") < $events)
	{
		my $own = own_memory($pid);

		die "waited in vain for $events events of stream $stream" if time > $began + $PostgreSQL::Test::Utils::timeout_default;
		$most = $own if $own > $most;
	}
	diag(sprintf '%s: %d s; %d MB of its own', $stream, time - $began, $most) if $large;
	return $most;
}

# Each of these windows has more than an eighth of the budget
my $shops = 10;
my $each = 8000 * $budget;
$node->safe_psql('postgres', qq{
CREATE TABLE sale (id int PRIMARY KEY, ts timestamptz NOT NULL, shop int, amount int);
INSERT INTO sale SELECT g, to_timestamp(g / 100.0), g % $shops, g % 1009 FROM generate_series(1, $shops * $each) g;
CREATE INDEX sale_shop ON sale (shop, ts);
SELECT risk_alert.watch('sale', event_time => 'ts', suppress => '0');
SELECT risk_alert.create_feature('sale', 'middle', 'shop', 'median(amount)', '30 days');
SELECT risk_alert.create_feature('sale', 'n', 'shop', 'count(*)', '30 days');
SELECT risk_alert.create_rule('sale', 'right', 'n = (id - 1) / $shops + 1 AND middle BETWEEN 490 AND 520', 100);
INSERT INTO sale SELECT g, to_timestamp(g / 100.0), g % $shops, g % 1009
FROM generate_series($shops * $each + 1, $shops * $each + 200) g});
$most_own = own_until('sale', 200);
is($node->safe_psql('postgres', "SELECT count(*) FROM risk_alert.alerts WHERE stream = 'sale'"), 200,
	'windows that fit neither the cache nor the batch have the right values');
cmp_ok($most_own, '<', $base + $budget, 'the worker does not keep them all');

# One transaction.  Each account's window is read when its first row comes, while the table has all.
my $rows = $large ? 3_900_000 : 900_000;
$node->safe_psql('postgres', qq{
CREATE TABLE load (id int PRIMARY KEY, ts timestamptz NOT NULL, account int);
CREATE INDEX ON load (account, ts);
SELECT risk_alert.watch('load', event_time => 'ts');
SELECT risk_alert.create_feature('load', 'n', 'account', 'count(*)', '1 day');
SELECT risk_alert.create_rule('load', 'wrong', 'n <> id % 3000 + 1', 100)});
$node->safe_psql('postgres', "INSERT INTO load SELECT g, '2026-01-01', g / 3000 FROM generate_series(0, $rows - 1) g");
cmp_ok(own_until('load', $rows), '<', $base + $budget, 'a very large transaction stays within the budget');
is($node->safe_psql('postgres', q{SELECT scored, alerts FROM risk_alert.stat_streams WHERE stream = 'load'}), "$rows|0",
	'and each of its rows counts those before it');

# If there may be no temporary file for that, the transaction alone waits
$node->safe_psql('postgres', 'ALTER SYSTEM SET temp_file_limit = 1024');
$node->reload;
my $refused = $large ? 2_100_000 : 300_000;
$node->safe_psql('postgres', qq{SET temp_file_limit = -1;
INSERT INTO load SELECT g, '2026-01-01', g / 3000 FROM generate_series($rows, $rows + $refused - 1) g});
ok(wait_for_logged($node, 'WARNING: +events of stream \d+ wait: temporary file size exceeds', 1), 'temp_file_limit is told of');
$node->safe_psql('postgres', "INSERT INTO load VALUES (-1, '2026-01-01', -1)");
ok(wait_until($node, q{SELECT scored, alerts FROM risk_alert.stat_streams WHERE stream = 'load'}, ($rows + 1) . '|1'),
	'a later event of the stream is scored meanwhile');
unlike(slurp_file($node->logfile), qr/ERROR: +temporary file/, 'the worker has not failed');
$node->safe_psql('postgres', 'ALTER SYSTEM RESET temp_file_limit');
$node->reload;
ok(wait_until($node, q{SELECT scored, alerts FROM risk_alert.stat_streams WHERE stream = 'load'}, ($rows + $refused + 1) . '|1'),
	'without the limit it goes on, with the right values');

# Four merchants, each with more events than the budget has room for
my $sales = $large ? 3_000_000 : 150_000;
$node->safe_psql('postgres', qq{
CREATE TABLE big (id int PRIMARY KEY, ts timestamptz NOT NULL, shop int, amount int);
INSERT INTO big SELECT g, to_timestamp(g / 100.0), g % 4, g % 1009 FROM generate_series(1, 4 * $sales) g;
CREATE INDEX ON big (shop, ts);
SELECT risk_alert.watch('big', event_time => 'ts', suppress => '0');
SELECT risk_alert.create_feature('big', 'middle', 'shop', 'median(amount)', '30 days');
SELECT risk_alert.create_feature('big', 'spread', 'shop', 'stddev(amount)', '30 days');
SELECT risk_alert.create_rule('big', 'right', 'middle BETWEEN 500 AND 508 AND spread BETWEEN 290 AND 293', 100)});
$node->safe_psql('postgres', "INSERT INTO big SELECT g, to_timestamp(g / 100.0), g % 4, 1 FROM generate_series(4 * $sales + 1, 4 * $sales + 4) g");
cmp_ok(own_until('big', 4), '<', $base + $budget, 'so do four large merchants that are read');
is($node->safe_psql('postgres', "SELECT count(*) FROM risk_alert.alerts WHERE stream = 'big'"), 4, 'with the right values');

# Numbers that no window can hold are added up from the table
$node->safe_psql('postgres', qq{
SELECT risk_alert.drop_rule('big', 'right'), risk_alert.drop_feature('big', 'middle');
SELECT risk_alert.create_feature('big', 'wide', 'shop', 'stddev(amount + 1e30)', '30 days');
SELECT risk_alert.create_rule('big', 'wide', 'wide BETWEEN 290 AND 293', 100);
INSERT INTO big VALUES (0, to_timestamp(4 * $sales / 100.0 + 1), 1, 1)});
cmp_ok(own_until('big', 5), '<', $base + $budget, 'and one whose numbers are too long for a window');
is($node->safe_psql('postgres', "SELECT count(*) FROM risk_alert.alerts WHERE stream = 'big'"), 5, 'with the right value');

# A process tells what it has read when it ends
$node->restart;
cmp_ok($node->safe_psql('postgres', "SELECT idx_tup_read FROM pg_stat_user_indexes WHERE indexrelname = 'sale_shop'") / ($shops * $each),
	'<', 3, 'each is read twice at most');

$node->stop;
done_testing();
