# A transaction that is processed in portions gives its rows the same feature values as a small one,
# in whatever order the rows come, and also if the worker is replaced in the middle.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

# transactions of more than 500 events are large, and windows of 64 events are bucketed
my $node = new_node('unsorted', conf => "risk_alert.batch_size = 50\nrisk_alert.debug_fold_events = 64");

sub run_sql { return $node->safe_psql('postgres', $_[0]); }

# "seq" is the order of arrival.  Rows without a card only fill the transaction.
run_sql(q{
CREATE TABLE pay (id int PRIMARY KEY, seq int GENERATED ALWAYS AS IDENTITY, load int, card int, amount int DEFAULT 1, at timestamptz);
CREATE INDEX ON pay (card, at);
SELECT risk_alert.watch('pay', 'at', suppress => '0');
SELECT risk_alert.create_feature('pay', 'total', 'card', 'sum(amount)', '1 hour');
SELECT risk_alert.create_feature('pay', 'previous', 'card', 'lag(id)', '1 hour');
SELECT risk_alert.create_rule('pay', 'each', 'total > 0 OR previous > 0', 60);
CREATE VIEW compared AS
SELECT e.load, count(*) AS events, count(*) FILTER (WHERE a.features = expected.features) AS agree
  FROM pay e JOIN risk_alert.alerts a ON a.event_key = e.id::text,
       LATERAL (SELECT jsonb_build_object('total', sum(amount),
                                          'previous', (array_agg(id ORDER BY at DESC, id DESC) FILTER (WHERE id <> e.id))[1]) AS features
                  FROM pay o
                 WHERE o.card = e.card AND o.at > e.at - interval '1 hour' AND o.at <= e.at AND o.load <= e.load
                   AND (o.at < e.at OR o.seq <= e.seq)) expected
 GROUP BY e.load;});

# Keys and times are shuffled, and each card has several rows of each time
sub rows
{
	my ($load, $n, $card) = @_;
	return qq{INSERT INTO pay (id, load, card, at)
		SELECT $load * 100000 + i * 7919 % 50021, $load, $card, timestamptz '2026-01-01Z' + i * 37 % 53 * interval '2 minutes'
		  FROM generate_series(1, $n) i;};
}

sub compared
{
	drain($node);
	return run_sql("SELECT events, agree FROM compared WHERE load = $_[0]");
}

run_sql(rows(1, 500, 'i % 3'));
is(compared(1), '500|500', 'the largest transaction that is one batch');
run_sql(rows(2, 501, 'i % 3 + 10'));
is(compared(2), '501|501', 'the smallest one that is processed in portions');
run_sql(rows(3, 400, 'i % 3'));
is(compared(3), '400|400', 'late rows with equal times, in the bucketed history');
run_sql(rows(4, 600, 'i % 3'));
is(compared(4), '600|600', '  and in portions');

run_sql('BEGIN;' . rows(5, 600, 'i % 3 + 10') . q{
UPDATE pay SET amount = 5 WHERE load = 2 AND id % 2 = 0;
DELETE FROM pay WHERE load IN (2, 5) AND id % 5 = 0;
UPDATE pay SET at = at - interval '30 minutes' WHERE load = 5 AND id % 7 = 0;
COMMIT});
my $left = run_sql('SELECT count(*) FROM pay WHERE load = 5');
is(compared(5), "$left|$left", 'rows see what their transaction changes after inserting them');

# More events than are sorted in memory.  The lock stops the worker in the middle.
{
	my $holder = session($node);
	my $worker = stop_worker($node);
	my $counted = q{SELECT scored, repeated, skipped FROM risk_alert.stat_streams};
	my ($before, $repeated) = split /\|/, run_sql($counted);

	run_sql(rows(6, 40000, 'CASE WHEN i % 40 = 0 THEN i / 40 % 5 + 20 END'));
	begin($holder, q{BEGIN;
DO $$ BEGIN
	WHILE NOT EXISTS (SELECT FROM risk_alert.queue_lane WHERE done_by_time > 0) LOOP END LOOP;
END $$;
LOCK TABLE pay});
	kill('CONT', $worker);
	is(outcome($holder), '', 'a part of a sorted transaction is done');
	is(run_sql('SELECT queued + (SELECT sum(done_by_time) FROM risk_alert.queue_lane) FROM risk_alert.stat_streams'),
		40000, '  and the rest is counted as queued');
	run_sql("SELECT pg_terminate_backend($worker, 60000)");
	answer($holder, 'COMMIT');
	$holder->quit;
	is(compared(6), '1000|1000', 'the next worker goes on in the same order');
	is(run_sql($counted), ($before + 40000) . "|$repeated|0", '  and each event is scored once');
}

$node->stop;
done_testing();
