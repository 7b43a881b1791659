# A late forced row raises its own alert, also if the worker repeats a batch or works off a backlog.
# test/sql/late_rows.sql and the isolation test forced-concurrent have the other cases.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

my $node = new_node('main', conf => "risk_alert.batch_size = 2\nmax_prepared_transactions = 2");

sub sql { return $node->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }

sub paid { return "INSERT INTO pay VALUES ($_[0], $_[1], $_[2], 'paid');"; }

sub forced { return "INSERT INTO pay VALUES ($_[0], $_[1], $_[2], 'offline', now() - interval '1 hour');"; }

sub force { return "UPDATE pay SET amount = $_[1], status = 'offline' WHERE id = $_[0];"; }

# Writes rows while the worker is stopped, waits until they are scored, and returns the keys of the card's alerts
sub alerts_after
{
	my ($card, @statements) = @_;
	my $worker = stop_worker($node);

	sql(join '', @statements);
	kill('CONT', $worker);
	drain($node);
	return one_line(sql("SELECT event_key FROM risk_alert.alerts WHERE entity = 'card=$card' ORDER BY 1"));
}

sql(q{CREATE TABLE pay (id int PRIMARY KEY, card int, amount int, status text, at timestamptz DEFAULT now(), kind text);
	CREATE INDEX ON pay (card, at);
	SELECT risk_alert.watch('pay', 'at', amount => 'amount', suppress => '0');
	SELECT risk_alert.set_lifecycle('pay', paid => $$status IN ('paid', 'offline')$$, forced => $$status = 'offline'$$);
	SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount', '1 day', 1000)});
drain($node);

# After the first batch, the worker cannot tell whether the screen of row 13 has seen the forced rows
like(alerts_after(1, forced(11, 1, 10), forced(12, 1, 10), paid(13, 1, 900), forced(14, 1, 81)),
	qr/\b14$/, 'in a backlog, the row that exceeds the limit has an alert');

# Two payments are still uncommitted when the forced row is scored
my $session = session($node);
$session->query_safe(q{BEGIN; INSERT INTO pay VALUES (31, 3, 450, 'paid', clock_timestamp()), (32, 3, 450, 'paid', clock_timestamp())});
is(alerts_after(3, forced(33, 3, 101)), '', 'a forced row raises no alert while it fits');
$session->query_safe('COMMIT');
is(alerts_after(3, 'SELECT'), '32', '  and of the payments that commit later, only the one that exceeds the limit does');

# A payment commits just after a forced row with the same time, and both are in one batch
my $time = $session->query_safe(q{BEGIN; INSERT INTO pay VALUES (41, 4, 900, 'paid') RETURNING at});
my $worker = stop_worker($node);
sql("INSERT INTO pay VALUES (42, 4, 101, 'offline', '$time')");
$session->query_safe('COMMIT');
kill('CONT', $worker);
drain($node);
is(alerts_after(4, 'SELECT'), '42', 'rows with equal times raise an alert when they exceed the limit together');
$session->quit;

# A forced UPDATE is in one batch with a screened payment that has the same time
$node->append_conf('postgresql.conf', 'risk_alert.batch_size = 100');
$node->restart;
is(alerts_after(5, q{INSERT INTO pay VALUES (51, 5, 400, 'open'), (52, 5, 500, 'open');}, force(51, 600)),
	'51', 'a forced UPDATE raises an alert together with a new payment of the same time');
alerts_after(6, q{INSERT INTO pay VALUES (61, 6, 400, 'open');});
is(alerts_after(6, q{INSERT INTO pay SELECT 62, 6, 500, 'open', at FROM pay WHERE id = 61;}, force(61, 600)),
	'61', '  also if its row is from an earlier batch');
is(alerts_after(7, q{INSERT INTO pay VALUES (71, 7, 400, 'open'), (72, 7, 500, 'open');}, force(71, 500)),
	'', '  but not if they fit');
alerts_after(11, q{INSERT INTO pay VALUES (111, 11, 400, 'open'), (112, 11, 500, 'open');});
is(alerts_after(11, force(111, 600), 'UPDATE pay SET amount = 450 WHERE id = 112;'),
	'111', '  and also if the other payment is updated after it');
is(alerts_after(12, q{INSERT INTO pay SELECT 120 + n, 12, 300, CASE n WHEN 0 THEN 'paid' ELSE 'offline' END FROM generate_series(0, 3) n;}),
	'123', 'of forced rows with equal times, those that fit raise no alert');
is(alerts_after(15, q{INSERT INTO pay VALUES (151, 15, 400, 'open'), (152, 15, 700, 'offline');},
		'UPDATE pay SET amount = 399 WHERE id = 151;'),
	'152', 'a forced INSERT counts a payment of the same time that is updated after it');
alerts_after(16, q{INSERT INTO pay VALUES (161, 16, 400, 'open');});
is(alerts_after(16, q{INSERT INTO pay SELECT 162, 16, 700, 'offline', at FROM pay WHERE id = 161;},
		'UPDATE pay SET amount = 399 WHERE id = 161;'),
	'162', '  also if that payment is from an earlier batch');

# A forced row of the same time is stored between a payment's screen and the end of its statement
sql(q{CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock(1); RETURN NULL; END';
	CREATE TRIGGER "0_pause" AFTER INSERT ON pay FOR EACH ROW WHEN (NEW.id = 211) EXECUTE FUNCTION pause()});
my $payer = session($node);
$session = session($node);
$session->query_safe('SELECT pg_advisory_lock(1)');
$worker = stop_worker($node);
$payer->query_until(qr/begun/, "\\echo begun\nINSERT INTO pay VALUES (211, 21, 900, 'paid', current_date);\n");
wait_until($node, q{SELECT count(*) = 1 FROM pg_locks WHERE locktype = 'advisory' AND NOT granted});
sql(q{INSERT INTO pay VALUES (212, 21, 101, 'offline', current_date)});
$session->quit;
$payer->query_safe('DROP TRIGGER "0_pause" ON pay');
$payer->quit;
kill('CONT', $worker);
drain($node);
is(alerts_after(21, 'SELECT'), '212', 'a forced INSERT counts a payment of the same time that arrives after it');

# An UPDATE that keeps the payment's terms is uncommitted while a forced row is scored
sub alerts_after_race
{
	my ($card, $amount, $change, $then) = @_;
	my $other = session($node);

	alerts_after($card, "INSERT INTO pay VALUES (${card}1, $card, 900, 'open', now(), 'shop');");
	$other->query_safe("BEGIN; UPDATE pay SET $change WHERE id = ${card}1");
	alerts_after($card, "INSERT INTO pay VALUES (${card}2, $card, $amount, 'offline', now() - interval '1 hour', 'cash');");
	$other->query_safe(($then // '') . 'COMMIT');
	$other->quit;
	return alerts_after($card, 'SELECT');
}
sql(q{SELECT risk_alert.alter_limit('pay', 'daily', filter => $$kind IS DISTINCT FROM 'shop'$$)});
is(alerts_after_race(8, 101, q{kind = 'cash'}), '81', 'a concurrent UPDATE that makes its row count raises the alert');
is(alerts_after_race(9, 100, q{kind = 'cash'}), '', '  but not if it fits');
is(alerts_after_race(13, 101, q{kind = 'cash'}, q{UPDATE pay SET kind = 'shop' WHERE id = 131;}), '', '  nor if it is undone');
is(alerts_after_race(14, 101, q{kind = 'cash'}, 'DELETE FROM pay WHERE id = 141;'), '', '  nor if the row is deleted');
is(alerts_after_race(22, 101, q{kind = 'cash'},
		'WITH gone AS (DELETE FROM pay WHERE id = 221 RETURNING *) INSERT INTO pay TABLE gone;'),
	'221', '  unless it is inserted again');
is(alerts_after_race(10, 1001, q{status = 'paid'}), '102', 'a concurrent UPDATE that adds nothing raises no alert');

alerts_after(23, q{INSERT INTO pay VALUES (231, 23, 100, 'open');});
$session = session($node);
$session->query_safe(q{BEGIN; DELETE FROM pay WHERE id = 231; INSERT INTO pay VALUES (231, 23, 900, 'open')});
alerts_after(23, forced(232, 23, 101));
$session->query_safe('COMMIT');
$session->quit;
is(alerts_after(23, 'SELECT'), '231', 'a concurrent DELETE and INSERT that raise an amount raise the alert');

# In a transaction of more than ten batches, the worker scores only the last version of each row
is(alerts_after(24, 'BEGIN;', q{INSERT INTO pay SELECT n, n, 1, 'open' FROM generate_series(10000, 11100) n;},
		q{INSERT INTO pay VALUES (241, 24, 100, 'open');}, force(241, 1001), 'COMMIT'),
	'241', 'a row that a large transaction inserts and then forces raises an alert');

# A new rule reads a column that the queued events lack, so the worker reads the row from the table
sql('ALTER TABLE pay ADD note text');
is(alerts_after(25, 'BEGIN;', q{INSERT INTO pay SELECT n, n, 1, 'open' FROM generate_series(12000, 13100) n;},
		q{INSERT INTO pay VALUES (251, 25, 100, 'open');}, force(251, 1001), 'COMMIT;',
		q{SELECT risk_alert.create_rule('pay', 'noted', $$note = 'fraud'$$)}),
	'251', '  also if the rules have changed since');

# The server crashes after the forced rows are scored, and before the payments that missed them commit
sql(q{INSERT INTO pay VALUES (191, 19, 900, 'open', now(), 'shop')});
sql('BEGIN;' . paid(171, 17, 900) . paid(181, 18, 900) . "PREPARE TRANSACTION 'inserts'");
sql(q{BEGIN; UPDATE pay SET kind = 'cash' WHERE id = 191; PREPARE TRANSACTION 'update'});
is(alerts_after(17, forced(172, 17, 101), forced(182, 18, 100), forced(192, 19, 101)), '', 'the forced rows fit');
sql(paid(201, 20, 1) . "UPDATE pay SET amount = 1001, status = 'offline' WHERE id = 201");
drain($node);	# an alert makes the worker's position durable, so the forced rows are not scored again
$node->stop('immediate');
$node->start;
is(alerts_after(17, q{COMMIT PREPARED 'inserts'; COMMIT PREPARED 'update'}), '171',
	'after a restart, a payment that missed a forced row raises the alert');
is(alerts_after(19, 'SELECT'), '191', '  and so does an UPDATE');
is(alerts_after(18, 'SELECT'), '', '  but not a payment that fits');

# The batch fails once, when it writes its alert
sql(q{CREATE SEQUENCE tries; GRANT ALL ON tries TO PUBLIC;
	CREATE FUNCTION fail_once() RETURNS trigger LANGUAGE plpgsql AS $$
		BEGIN IF nextval('public.tries') = 1 THEN RAISE serialization_failure; END IF; RETURN NEW; END $$;
	CREATE TRIGGER fail_once BEFORE INSERT ON risk_alert.alert FOR EACH ROW EXECUTE FUNCTION fail_once()});
is(alerts_after(2, paid(21, 2, 900), forced(22, 2, 101)), '22', 'a repeated batch blames no payment that was in order');
is(sql('SELECT last_value FROM tries'), 2, '  and the batch was repeated');

# An UPDATE that meets a locked reference is left to the worker.  The lowered maximum shows if it evaluates the limit.
sql(q{CREATE TABLE rates (currency text PRIMARY KEY, rate int);
	INSERT INTO rates VALUES ('EUR', 1);
	CREATE TABLE wires (id int PRIMARY KEY, account int, amount int, currency text, cap int, decision text,
		at timestamptz DEFAULT now());
	CREATE INDEX ON wires (account, at);
	SELECT risk_alert.watch('wires', 'at');
	SELECT risk_alert.create_reference('wires', 'fx', 'rates', 'fx.currency = event.currency');
	SELECT risk_alert.add_screen('wires', decision_column => 'decision');
	SELECT risk_alert.create_limit('wires', 'daily', 'account', 'amount * fx.rate', '1 day', 'coalesce(cap, 1000)'::text);
	SELECT risk_alert.create_rule('wires', 'large', 'amount > 800', decision => 'review');
	SELECT risk_alert.alter_stream('wires', reads_decision => true, review_within => '1 day')});
sql(q{INSERT INTO wires VALUES (1, 1, 900, 'EUR'), (2, 2, 100, 'EUR')});
drain($node);
sql(q{SELECT risk_alert.alter_limit('wires', 'daily', maximum => 'coalesce(cap, 500)'::text)});

# Runs a statement that has to wait for the referenced table, and returns the rules of a row's alert
sub rules_after_lock
{
	my ($id, $statement) = @_;
	my ($locker, $writer) = (session($node), session($node));

	$locker->query_safe('BEGIN; LOCK rates');
	$writer->query_until(qr/begun/, "\\echo begun\n$statement;\n");
	wait_until($node, q{SELECT count(*) = 1 FROM pg_stat_activity WHERE backend_type = 'client backend' AND wait_event_type = 'Lock'});
	$locker->query_safe('COMMIT');
	$writer->query_safe('SELECT');
	$_->quit for $locker, $writer;
	drain($node);
	return sql("SELECT rules FROM risk_alert.alert_events WHERE stream = 'wires' AND event_key = '$id'");
}
is(rules_after_lock(1, q{SELECT risk_alert.approve_event('wires', '1')}), '{large}',
	'a verdict during a lock is not compared with the limit again');
unlike(rules_after_lock(1, 'BEGIN; UPDATE wires SET amount = 899 WHERE id = 1; UPDATE wires SET amount = 898 WHERE id = 1; COMMIT'),
	qr/daily/, '  nor are two UPDATEs that add nothing');
is(rules_after_lock(2, 'UPDATE wires SET cap = 50 WHERE id = 2'), '{daily}', '  but an UPDATE of the maximum is');

done_testing();
