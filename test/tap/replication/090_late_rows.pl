# A replicated row raises an alert if it takes later payments over a limit, whatever the worker has in memory.
# test/sql/late_rows.sql has the cases of forced rows.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $source = new_node('source', conf => "wal_level = logical\nmax_wal_senders = 4\nmax_replication_slots = 4", extension => 0);
my $node = new_node('main');
my $table = 'CREATE TABLE pay (id int PRIMARY KEY, card int, amount int, at timestamptz DEFAULT now()); CREATE INDEX ON pay (card, at);';

sub sql { return $node->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }

# Runs statements at the source, waits until they are scored, and returns the card's alerts
sub alerts_after
{
	my ($card, $statements) = @_;

	$source->safe_psql('postgres', $statements);
	$source->wait_for_catchup('feed');
	drain($node);
	return one_line(sql("SELECT event_key || ': ' || reason FROM risk_alert.alerts WHERE entity = 'card=$card' ORDER BY 1"));
}

sub late { return "INSERT INTO pay VALUES ($_[0], $_[1], $_[2], now() - interval '1 hour');"; }

$source->safe_psql('postgres', "$table CREATE PUBLICATION feed FOR TABLE pay; INSERT INTO pay SELECT n, n, 900 FROM generate_series(1, 5) n");
sql($table . sprintf q{CREATE SUBSCRIPTION feed CONNECTION '%s dbname=postgres' PUBLICATION feed}, $source->connstr);
wait_until($node, q{SELECT srsubstate FROM pg_subscription_rel}, 'r');
sql(q{SELECT risk_alert.watch('pay', 'at', amount => 'amount', suppress => '0');
	SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount', '1 day', 1000);
	ALTER TABLE pay ENABLE ALWAYS TRIGGER risk_alert_capture});

is(alerts_after(1, late(11, 1, 100)), '', 'a late row that fits raises no alert');
is(alerts_after(2, late(12, 2, 101)), '12: 1001 is over the limit of 1000', 'one that does not fit raises one, although its card is new to the worker');
$node->restart;
is(alerts_after(3, late(13, 3, 101)), '13: 1001 is over the limit of 1000', '  and also first thing after a restart');

sql(q{SELECT risk_alert.alter_stream('pay', rescore => 'amount')});
alerts_after(4, late(14, 4, 50));
is(alerts_after(4, 'UPDATE pay SET amount = 450 WHERE id = 14'), '14: 1350 is over the limit of 1000', 'so does an earlier row whose amount rises');
alerts_after(5, q{INSERT INTO pay VALUES (15, 5, 200, now() - interval '2 days')});
is(alerts_after(5, 'UPDATE pay SET at = now() WHERE id = 15'), '15: 1100 is over the limit of 1000', '  or that gets a new time');

like(alerts_after(7, 'INSERT INTO pay VALUES (71, 7, 400), (72, 7, 500); UPDATE pay SET amount = 600 WHERE id = 71'),
	qr/1100 is over the limit of 1000/, '  or one of two rows with equal times');

# A local UPDATE is still uncommitted when a replicated row with a later time is scored
for my $case ([ 8, 'amount' ], [ 9, '' ])
{
	my ($card, $rescore) = @$case;
	my $session = session($node);

	sql("SELECT risk_alert.alter_stream('pay', rescore => '$rescore')");
	alerts_after($card, "INSERT INTO pay VALUES (${card}1, $card, 50)");
	$session->query_safe("BEGIN; UPDATE pay SET amount = 900 WHERE id = ${card}1");
	alerts_after($card, "INSERT INTO pay VALUES (${card}2, $card, 200)");
	$session->query_safe('COMMIT');
	$session->quit;
	is(alerts_after($card, 'SELECT'), "${card}1: 1100 is over the limit of 1000",
		"an UPDATE that was concurrent with a replicated row raises the alert, with rescore => '$rescore'");
}

# The batch fails once, when it writes its last alert
sql(q{CREATE SEQUENCE tries; GRANT ALL ON tries TO PUBLIC;
	CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN IF nextval('public.tries') = 1 THEN RAISE serialization_failure; END IF; RETURN NEW; END $$;
	CREATE TRIGGER fail_once BEFORE INSERT ON risk_alert.alert FOR EACH ROW EXECUTE FUNCTION fail_once()});
my $worker = stop_worker($node);
$source->safe_psql('postgres', join '', map { "INSERT INTO pay VALUES ($_, 6, 300);" } 61 .. 64);
$source->wait_for_catchup('feed');
kill('CONT', $worker);
is(alerts_after(6, 'SELECT'), '64: 1200 is over the limit of 1000', 'a repeated batch blames no payment that was in order');
is(sql('SELECT last_value FROM tries'), 2, '  and the batch was repeated');

# A transaction of more than ten batches deletes a row, and inserts it with a higher amount in a later batch
$node->append_conf('postgresql.conf', 'risk_alert.batch_size = 2');
$node->restart;
alerts_after(10, 'INSERT INTO pay VALUES (101, 10, 100); INSERT INTO pay SELECT n, n, 1 FROM generate_series(1000, 1100) n');
is(alerts_after(10, 'BEGIN; DELETE FROM pay WHERE id = 101; DELETE FROM pay WHERE id >= 1000; INSERT INTO pay VALUES (101, 10, 1001); COMMIT'),
	'101: 1001 is over the limit of 1000', 'a row that a large transaction replaces raises an alert');

# Rows that are older than the limit's present window are compared if they change, but not if they only move
my $past = q{timestamptz '2020-01-15 12:00+00'};
my $others = 'INSERT INTO pay SELECT n, n, 1 FROM generate_series(1000, 1100) n;';
alerts_after(12, "INSERT INTO pay VALUES (121, 12, 100, $past), (131, 13, 900, $past); $others");
sql(q{SELECT risk_alert.alter_limit('pay', 'daily', maximum => 500)});
is(alerts_after(12, "BEGIN; DELETE FROM pay WHERE id IN (121, 131); DELETE FROM pay WHERE id >= 1000;
		INSERT INTO pay VALUES (121, 12, 501, $past), (131, 13, 900, $past); COMMIT"),
	'121: 501 is over the limit of 500', '  however old it is');
is(alerts_after(13, 'SELECT'), '', '  but not if it is inserted as it was');

done_testing();
