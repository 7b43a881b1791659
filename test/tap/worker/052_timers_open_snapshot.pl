# While an old snapshot is open, as during pg_dump, the worker does not read the index entries of
# the timers that it has deleted again and again.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $timers = 20_000;
my $node = new_node('timers', conf => 'autovacuum = off');
my $dump = $node->background_psql('postgres');

$node->safe_psql('postgres', q{
CREATE TABLE orders (id int PRIMARY KEY, at timestamptz);
SELECT risk_alert.watch('orders', 'at', suppress => '0');
SELECT risk_alert.create_rule('orders', 'soon', 'id % 1000 = 0', wait => '1 minute');
SELECT risk_alert.create_rule('orders', 'later', 'id % 1000 = 1', wait => '1 hour')});
drain($node);
$dump->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');

# Half of the events have equal times.  The last one is older than all that were evaluated.
$node->safe_psql('postgres', qq{
INSERT INTO orders SELECT n, now() - interval '1 day' + least(n, $timers / 2) * interval '1 ms'
	FROM generate_series(1, $timers) n});
drain($node);
$node->safe_psql('postgres', q{INSERT INTO orders VALUES (-1000, now() - interval '2 days')});
drain($node);
is($node->safe_psql('postgres', 'SELECT count(*), (SELECT count(*) FROM risk_alert.timer) FROM risk_alert.alerts'),
	'41|0', 'every timer of both waits is evaluated');
$dump->quit;

# A clean shutdown makes the worker report its counters
$node->restart;
my $read = $node->safe_psql('postgres', q{SELECT pg_stat_get_tuples_returned('risk_alert.timer_pkey'::regclass)});
cmp_ok($read, '>=', 2 * $timers, 'each timer is read for each wait');
cmp_ok($read, '<', 20 * $timers, '  but only a few times');

$node->stop;
done_testing();
