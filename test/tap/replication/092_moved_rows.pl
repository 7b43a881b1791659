# Windows may lack a row while a transaction deletes it and inserts it again, as when it moves to another partition.
# It must still count for late rows, and history that moves must raise no alerts by itself.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $source = new_node('source', conf => "wal_level = logical\nmax_wal_senders = 4\nmax_replication_slots = 4", extension => 0);
my $node = new_node('main', conf => 'risk_alert.batch_size = 2');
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

$source->safe_psql('postgres', "$table CREATE PUBLICATION feed FOR TABLE pay");
sql($table . sprintf q{CREATE SUBSCRIPTION feed CONNECTION '%s dbname=postgres' PUBLICATION feed}, $source->connstr);
wait_until($node, q{SELECT srsubstate FROM pg_subscription_rel}, 'r');
sql(q{SELECT risk_alert.watch('pay', 'at', amount => 'amount', suppress => '0');
	SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount', '1 day', 500);
	ALTER TABLE pay ENABLE ALWAYS TRIGGER risk_alert_capture});

my $past = q{timestamptz '2020-01-15 12:00+00'};

# A large transaction deletes an old row at its start, and inserts it again at its end.  Late rows of the same card
# are scored in between.  The transaction also raises two unrelated alerts: the worker waits at the first until the
# late rows have arrived, and may be terminated at the second.
alerts_after(14, "INSERT INTO pay SELECT 10 * n + 1, n, 400, $past FROM generate_series(14, 19) n;
	INSERT INTO pay SELECT n, n, 1 FROM generate_series(2000, 2200) n");
sql(q{SELECT risk_alert.alter_limit('pay', 'daily', maximum => 300);
	CREATE SEQUENCE tries;
	CREATE FUNCTION interrupt() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$
		BEGIN
			IF NEW.event_key = '2010' THEN
				PERFORM pg_advisory_xact_lock(1);
			ELSIF NEW.event_key = '2190' AND nextval('public.tries') = 1 THEN
				PERFORM pg_terminate_backend(pg_backend_pid());
			END IF;
			RETURN NEW;
		END $$;
	CREATE TRIGGER interrupt BEFORE INSERT ON risk_alert.alert FOR EACH ROW EXECUTE FUNCTION interrupt()});

sub alerts_after_move
{
	my ($card, $terminate, $meanwhile) = @_;
	my $session = session($node);
	my $updates = join '', map { sprintf 'UPDATE pay SET amount = amount + %d WHERE id = %d;', $_ == 2010 || $_ == 2190 ? 301 : 1, $_ } 2000 .. 2200;

	sql("SELECT setval('tries', 1, " . ($terminate ? 'false' : 'true') . ')');
	$session->query_safe('SELECT pg_advisory_lock(1)');
	$source->safe_psql('postgres', "CREATE TEMP TABLE moved AS SELECT * FROM pay WHERE id = ${card}1;
		BEGIN; DELETE FROM pay WHERE id = ${card}1; $updates INSERT INTO pay TABLE moved; COMMIT");
	wait_until($node, q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = 1 AND NOT granted}, 1);
	my $worker = worker_pid($node);
	$meanwhile->();
	$session->quit;

	my $alerts = alerts_after($card, 'SELECT');
	wait_until($node, "SELECT count(*) FROM pg_stat_activity WHERE pid = $worker", $terminate ? 0 : 1);
	return $alerts;
}

# The alert of another card makes the worker store its position, so the late rows are not scored again after a restart
sub late_rows
{
	my ($card, $time) = @_;

	return sub {
		$source->safe_psql('postgres', "BEGIN; INSERT INTO pay SELECT ${card}0 + n, $card, 1, $time FROM generate_series(2, 9) n;
			INSERT INTO pay VALUES (${card}000, ${card}000, 301); COMMIT");
		$source->wait_for_catchup('feed');
	};
}
my $same_day = "$past + interval '1 hour'";
is(alerts_after_move(14, 0, late_rows(14, 'now()')), '', 'an old row that moves is not compared because of new rows of its card');
is(alerts_after_move(15, 0, late_rows(15, $same_day)), '151: 408 is over the limit of 300', '  but it counts for those of its own day');
is(alerts_after_move(16, 1, late_rows(16, $same_day)), '161: 408 is over the limit of 300', '  even if the worker restarts during the move');

# Card 19 is never at rest: whenever one of its rows is scored, a transaction is open that overlapped the previous one
my @open = map { session($node) } 1, 2;
$open[0]->query_safe('BEGIN; SELECT pg_current_xact_id()');
alerts_after(19, "INSERT INTO pay VALUES (19001, 19, 1, $past - interval '1 year')");
$open[1]->query_safe('BEGIN; SELECT pg_current_xact_id()');
alerts_after(19, 'INSERT INTO pay VALUES (19002, 19, 1)');
$open[0]->query_safe('COMMIT');
is(alerts_after_move(19, 0, late_rows(19, 'now()')), '', 'a late row that was scored before a move does not matter, however busy its card is');
$_->quit for @open;

# A late row is scored after a move has committed, but before it is processed.  The card's window is not cached, and
# is loaded without the moved row.  The late row's transaction fills a batch, so the move is in a later one.
for my $case ([ 17, 'an ordinary', 2 ], [ 18, 'a large', 100 ])
{
	my ($card, $size, $rows) = @$case;

	$node->restart;
	my $worker = stop_worker($node);
	$source->safe_psql('postgres', "INSERT INTO pay VALUES (${card}2, $card, 1, $same_day), (${card}000, ${card}000, 1, now());
		BEGIN; DELETE FROM pay WHERE id = ${card}1; INSERT INTO pay VALUES (${card}1, $card, 400, $past);
		UPDATE pay SET amount = amount WHERE id BETWEEN 2020 AND 2020 + $rows; COMMIT");
	$source->wait_for_catchup('feed');
	kill('CONT', $worker);
	is(alerts_after($card, 'SELECT'), "${card}1: 401 is over the limit of 300", "a row that $size transaction has just moved counts for a late row");
}

# Rows that have had an alert
alerts_after(21, "INSERT INTO pay VALUES (211, 21, 301, $past), (221, 22, 301, $past)");
sql(q{SELECT risk_alert.alter_limit('pay', 'daily', maximum => 305)});
is(alerts_after_move(21, 0, late_rows(21, $same_day)), '211: 301 is over the limit of 300 211: 309 is over the limit of 305',
	'a moved row raises an alert although it has had one');
is(alerts_after(22, "BEGIN; DELETE FROM pay WHERE id = 221; INSERT INTO pay VALUES (221, 22, 900, $past); COMMIT"),
	'221: 301 is over the limit of 300 221: 900 is over the limit of 305', '  and so does one that is replaced');
sql(q{SELECT risk_alert.alter_limit('pay', 'daily', maximum => 300)});

# Three payments exceed the limit together.  The local one passes its screen before the replicated one arrives, and
# commits while the first one moves.
alerts_after(20, 'INSERT INTO pay VALUES (201, 20, 150)');
my $session = session($node);
$session->query_safe('BEGIN; INSERT INTO pay VALUES (202, 20, 100, clock_timestamp())');
is(alerts_after(20, 'INSERT INTO pay VALUES (203, 20, 100)'), '', 'a replicated row fits without an uncommitted payment');
is(alerts_after_move(20, 0, sub { $session->query_safe('COMMIT'); $session->quit; }),
	'201: 350 is over the limit of 300', '  and a row that moves counts when that payment is compared');

done_testing();
