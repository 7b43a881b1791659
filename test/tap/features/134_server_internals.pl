# The code that depends on PostgreSQL's internals has its effect, and risk_alert.use_server_internals turns it off.
# A new version of PostgreSQL can break that code without a compiler's warning, so this runs on each version.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('internals', conf => "risk_alert.batch_size = 10\nrisk_alert.window_check_interval = 0");
my @tables = qw(plain by_time by_hash);

sub sql
{
	my ($sql) = @_;
	return $node->safe_psql('postgres', $sql);
}

# Runs the statements for each table, whose name replaces TAB
sub for_tables
{
	my ($sql) = @_;
	return one_line(sql(join(";\n", map { $sql =~ s/TAB(?!LE)/$_/gr } @tables)));
}

# Each card has 10 rows.  The planner would choose the plain index, which is smaller and newer.
my $columns = 'id int, card int, at timestamptz, amount int, PRIMARY KEY (id, at)';
sql(qq{CREATE TABLE plain ($columns);
CREATE TABLE by_time ($columns) PARTITION BY RANGE (at);
CREATE TABLE by_time_0 PARTITION OF by_time FOR VALUES FROM (MINVALUE) TO ('2026-01-02');
CREATE TABLE by_time_1 PARTITION OF by_time FOR VALUES FROM ('2026-01-02') TO (MAXVALUE);
CREATE TABLE by_hash ($columns) PARTITION BY HASH (id);
CREATE TABLE by_hash_0 PARTITION OF by_hash FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE by_hash_1 PARTITION OF by_hash FOR VALUES WITH (MODULUS 2, REMAINDER 1)});
for_tables(q{INSERT INTO TAB SELECT i, i % 300, timestamptz '2026-01-01' + i * interval '1 min', 1
FROM generate_series(1, 3000) i;
CREATE INDEX ON TAB (card, at) INCLUDE (id, amount);
CREATE INDEX ON TAB (card, at);
ANALYZE TAB;
SELECT risk_alert.watch('TAB', 'at', suppress => '0');
SELECT risk_alert.create_feature('TAB', 'total', 'card', 'sum(amount)', '20 days');
SELECT risk_alert.create_rule('TAB', 'all', 'total > 0', points => 50)});

# For card 1 the rule receives a cancel and swallows it.  Then it waits for the screen's timeout.
sql(q{CREATE TABLE wires (id serial PRIMARY KEY, card int, shop int DEFAULT 1, at timestamptz DEFAULT now(), score int);
CREATE INDEX ON wires (card, at);
INSERT INTO wires (card) VALUES (3), (3), (3);
DELETE FROM wires WHERE id = 1;
CREATE FUNCTION hangs(card int) RETURNS bool LANGUAGE plpgsql STABLE SECURITY DEFINER AS $$
BEGIN
	IF card = 1 THEN
		BEGIN
			PERFORM pg_cancel_backend(pg_backend_pid()), pg_sleep(3600);
		EXCEPTION WHEN query_canceled THEN
		END;
	END IF;
	PERFORM pg_sleep(3600) WHERE card <= 2;
	RETURN false;
END $$;
SELECT risk_alert.watch('wires', 'at');
SELECT risk_alert.create_feature('wires', 'by_card', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_feature('wires', 'by_shop', 'shop', 'count(*)', '1 day');
SELECT risk_alert.create_rule('wires', 'third', 'by_card = 3 AND by_shop = 3', points => 7);
SELECT risk_alert.create_rule('wires', 'hangs', 'hangs(card)', points => 1)});

# Screens a wire in a transaction that is rolled back.  Returns the output, or else the error.
sub screen_wire
{
	my ($card, $timeout, $level, $then) = @_;
	my (undef, $out, $err) = $node->psql('postgres', qq{SET client_min_messages = error;
DO \$\$ BEGIN PERFORM risk_alert.add_screen('wires', 'score', timeout => '$timeout'); END \$\$;
BEGIN ISOLATION LEVEL $level; INSERT INTO wires (card) VALUES ($card) RETURNING score; $then; ROLLBACK});

	sql(q{SELECT risk_alert.drop_screen('wires')});
	return $err || one_line($out);
}

foreach my $setting ('on', 'off')
{
	my $on = $setting eq 'on';
	my $first = $on ? 0 : 100;

	sql("ALTER SYSTEM SET risk_alert.use_server_internals = $setting");
	$node->restart;
	sql('SELECT pg_stat_reset()');

	# covering.c.  In a backlog, each card's second event has the earlier time, but must not count for the first.
	# VACUUM makes the pages of these events all-visible.  The statistics leave one page out, as in a table that is in use.
	drain($node);
	my $worker = stop_worker($node);
	for_tables(qq{DO \$\$ BEGIN FOR i IN 0 .. 59 LOOP
	INSERT INTO TAB VALUES (10000 + $first + i, $first + i % 30, timestamptz '2026-01-05' - i * interval '1 s', 1);
	COMMIT;
END LOOP; END \$\$;
VACUUM TAB});
	sql(q{UPDATE pg_class SET relallvisible = relpages - 1 WHERE relname ~ '^(plain|by_\w+_\d)$'});
	kill('CONT', $worker);
	drain($node);
	$node->restart;    # completes the statistics
	is(sql(q{SELECT string_agg(DISTINCT (pg_get_indexdef(indexrelid) ~ 'INCLUDE')::text, ' '), count(*)
FROM pg_stat_user_indexes WHERE indexrelname ~ '^(plain|by_).*_card_' AND idx_scan >= 20}),
		'true|5', "$setting: a backlog's windows are read from the covering index");
	is(for_tables(qq{SELECT count(*) FROM risk_alert.alerts WHERE stream = 'TAB' AND features ->> 'total' = '11'
AND substring(event_key, '[0-9]+')::int - 10000 BETWEEN $first AND $first + 59}),
		'60 60 60', '  without the rows of later batches');

	# unlocked.c, with an index scan for the card and a sequential scan for the shop
	is(screen_wire(3, '1h', 'SERIALIZABLE',
			q{SELECT count(*) > 0 FROM pg_locks WHERE mode = 'SIReadLock' AND relation::regclass::text ~ '^wires'}),
		$on ? '7 f' : '7 t', "$setting: a screen counts the visible rows, and takes " . ($on ? 'no ' : '') . 'predicate locks');

	# deadline.c
	like(screen_wire(2, '10ms', 'READ COMMITTED', q{SELECT 'stored'}), qr/stored$/,
		"$setting: a screen's timeout does not end the statement");
	like(screen_wire(1, $on ? '2s' : '10ms', 'READ COMMITTED', q{SELECT 'stored'}),
		$on ? qr/ERROR:  canceling statement/ : qr/stored$/,
		$on ? '  unless it has met a cancel' : '  and hides a cancel');
}

$node->stop;
done_testing();
