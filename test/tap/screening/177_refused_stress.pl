# Sessions refuse rows while the worker takes their notes out of shared memory.  A long reason makes
# each note span several blocks, so a worker that saw half a note would crash or write garbage.
# An attempt of a storm does not read the earlier ones.
#
# RISK_ALERT_REFUSALS: statements per session (default 150, some seconds; 5000 for a long run).

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $sessions = 2;
my $statements = $ENV{RISK_ALERT_REFUSALS} // 150;
my $rows = 30;

my $node = new_node('refused_stress');
$node->safe_psql('postgres', q{
CREATE TABLE payments (id bigserial PRIMARY KEY, card int, amount int, at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON payments (card, at);
SELECT risk_alert.watch('payments', event_time => 'at');
SELECT risk_alert.create_feature('payments', 'spent', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
SELECT risk_alert.create_rule('payments', 'large', 'spent > 100000', points => 100, reason => repeat('x', 4000));
SELECT risk_alert.add_screen('payments', on_deny => 'skip', concurrency => 'pending');
});
my $worker = wait_for_worker($node);

# The stored row and the view exercise the other shared structures: unapplied changes and counters.
# drain() keeps the list short, so the worker comes back to it often, and while a session adds notes.
my $script = $node->basedir . '/refuse.sql';
write_file($script, qq{
INSERT INTO payments (card, amount) SELECT :client_id, 1000000 FROM generate_series(1, $rows);
INSERT INTO payments (card, amount) VALUES (:client_id, 1);
SELECT skipped FROM risk_alert.stat_screen;
SELECT risk_alert.drain();
});
$node->command_ok(
	[ 'pgbench', '-n', '-c', $sessions, '-t', $statements, '-f', $script, $node->connstr('postgres') ],
	'no session loses its connection');
unlike(slurp_file($node->logfile), qr/terminated by signal|ERROR/, 'no process crashes or fails')
  or die 'the server has restarted';

drain($node);
is(worker_pid($node), $worker, 'the worker is still the same');
is( $node->safe_psql('postgres', q{
SELECT (SELECT count(DISTINCT event_key) FROM risk_alert.refused_events) + unrecorded FROM risk_alert.stat_screen}),
	$sessions * $statements * $rows,
	'each refused row is either recorded or counted');
is( $node->safe_psql('postgres', q{
SELECT count(*) = count(DISTINCT event_key), bool_and(reasons->0->>'text' = repeat('x', 4000))
  FROM risk_alert.refused_events}),
	't|t', 'each is recorded once, with its whole reason');
is($node->safe_psql('postgres', 'SELECT count(*) FROM payments'),
	$sessions * $statements, 'the other rows are stored');

# ---- a storm on one address, whose window keeps older attempts in buckets ----

$node->append_conf('postgresql.conf', 'risk_alert.debug_fold_events = 512');
$node->restart;
$node->safe_psql('postgres', q{
CREATE TABLE probes (id bigserial PRIMARY KEY, address int, at timestamptz NOT NULL);
SELECT risk_alert.watch('probes', event_time => 'at');
SELECT risk_alert.create_feature('probes', 'tries', 'address', 'count(*)', '1500 seconds', counts => 'refused');
SELECT risk_alert.create_rule('probes', 'all', 'tries >= 0', decision => 'deny');
SELECT risk_alert.add_screen('probes', on_deny => 'skip');
CREATE TABLE began AS SELECT now() - interval '1 hour' AS at;
CREATE VIEW refusals_read AS
    SELECT sum(pg_stat_get_xact_tuples_returned(oid)) AS n FROM pg_class WHERE relname LIKE 'refused\_event%';
CREATE FUNCTION probe(first int, last int) RETURNS numeric LANGUAGE plpgsql AS $$
DECLARE
    before numeric := n FROM refusals_read;
BEGIN
    INSERT INTO probes (address, at) SELECT 1, at + s * interval '1 second' FROM began, generate_series(first, last) s;
    RETURN n - before FROM refusals_read;
END $$});

# Make an attempt at each of these seconds, and return how many refusals the screen has read
sub probe
{
	my ($first, $last) = @_;
	my $read = $node->safe_psql('postgres', "SELECT probe($first, $last)");

	drain($node);
	return $read;
}

probe(250 * $_ + 1, 250 * $_ + 250) foreach 0 .. 7;
my $read = probe(2100, 2100);
ok($read > 0 && $read < 50, "an attempt whose range begins in another bucket reads only that bucket: $read rows");
is(probe(2100, 2100), 0, '  and the next attempt reads nothing');
is( $node->safe_psql('postgres', q{
SELECT string_agg(features ->> 'tries', ' ' ORDER BY refused_at) FROM risk_alert.refused_events
 WHERE stream = 'probes' AND event_time = (SELECT at + interval '2100 seconds' FROM began)}),
	'1400 1401', '  and both have the exact count');
is($node->safe_psql('postgres', q{SELECT count(*), sum(events) FROM risk_alert.alerts WHERE stream = 'probes'}),
	'1|2002', 'all attempts are in one alert');

my $stopped = stop_worker($node);
$node->safe_psql('postgres', 'SELECT probe(2101, 2900); INSERT INTO probes (address, at) VALUES (2, now())');
kill 'CONT', $stopped;
drain($node);
cmp_ok($node->safe_psql('postgres', q{
SELECT count(*) FROM risk_alert.refused_events
 WHERE refused_id > (SELECT refused_id FROM risk_alert.refused_events WHERE entity = 'address=2')}),
	'>', 500, 'the refusal of another address overtakes the backlog of a storm');

done_testing();
