# A long transaction inserts payments in savepoints at the end of a backlog.  The worker takes it first, by its own ID.
# Later payments count its rows, although the worker has not yet reached their xmin.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

# With this batch size, a tick has 200 events, and a transaction of more than 20 is large
my $node = new_node('savepoints', conf => "risk_alert.batch_size = 2\nautovacuum = off");

sub sql { return $node->safe_psql('postgres', $_[0]); }

sql(q{
CREATE TABLE logins (id serial PRIMARY KEY, at timestamptz DEFAULT '2026-01-01Z');
CREATE TABLE payments (id serial PRIMARY KEY, card int, at timestamptz);
CREATE INDEX ON payments (card, at);
SELECT risk_alert.watch(t, event_time => 'at', suppress => '0', review_at => 1)
FROM unnest('{logins,payments}'::regclass[]) t;
SELECT risk_alert.create_rule('logins', 'never', 'id < 0', points => 1);
SELECT risk_alert.create_feature('payments', 'n', 'card', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('payments', 'always', 'n > 0', points => 1)});

my $records = 'SELECT count(*) FROM risk_alert.queue_savepoint';
my $session = $node->background_psql('postgres');

sub logins { return 'INSERT INTO logins DEFAULT VALUES;' x $_[0]; }
sub payment { my ($card, $at) = @_; return "INSERT INTO payments (card, at) VALUES ($card, '$at') RETURNING id;"; }

my $card = 0;
foreach my $case (
	[ 'one savepoint', 1, 400 ],
	[ 'a nested savepoint', 1, 400, 1 ],
	[ 'a large transaction', 30, 400 ],
	[ 'a large transaction of the same tick', 30, 180 ])
{
	my ($name, $savepoints, $distance, $nested) = @$case;

	drain($node);
	my $pid = stop_worker($node);

	$card++;
	$session->query_safe('BEGIN; SELECT pg_current_xact_id()');

	# This payment needs older rows than the card's window has, so the worker reads the window again
	sql(logins($distance) . payment($card, '2025-12-31 23:20Z') . logins(4));
	my $id = sql(payment($card, '2026-01-01 00:30Z'));

	sql(logins(400) . payment($card, '2026-01-01 00:20Z'));

	# While this transaction is open, pg_subtrans leads from the inner savepoints only to the outer one
	$session->query_safe('SAVEPOINT outer_one; CREATE TEMP TABLE t () ON COMMIT DROP') if $nested;
	sql(q{BEGIN; PREPARE TRANSACTION 'open'}) if $nested;
	$session->query_safe(('SAVEPOINT s;' . payment($card, '2026-01-01 00:10Z') . 'RELEASE s;') x $savepoints . 'COMMIT');
	kill('CONT', $pid);
	drain($node);
	is(sql("SELECT features ->> 'n' FROM risk_alert.alerts WHERE event_key = '$id'"), $savepoints + 1,
		"a payment counts itself and the rows of $name, but not a row that is yet to come");
	sql(q{ROLLBACK PREPARED 'open'}) if $nested;
}

$session->quit;
$node->restart;
ok(wait_until($node, $records, 0), 'the records are deleted after the backlog');
sql('BEGIN; SAVEPOINT s;' . payment(2, '2026-01-01Z') . 'COMMIT');
drain($node);
is(sql($records), 0, 'without a backlog, a savepoint leaves no record');

$node->stop;
done_testing();
