# A table that a rule's function reads must not look empty because it was reloaded after the snapshot.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('function_reload', conf => "risk_alert.rule_timeout = '60s'");
my $reload = 'TRUNCATE blocked; INSERT INTO blocked VALUES (7)';

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', $sql); }

sql(q{
CREATE TABLE pay (id serial PRIMARY KEY, card int, at timestamptz DEFAULT now(), decision text);
CREATE TABLE blocked AS SELECT 7 AS card;
CREATE FUNCTION is_blocked(int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
	WHILE NOT pg_try_advisory_xact_lock_shared(1) LOOP PERFORM pg_sleep(0.01); END LOOP;
	RETURN EXISTS (SELECT FROM public.blocked WHERE card = $1);
END $$;
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_rule('pay', 'blocked', 'is_blocked(card)', decision => 'deny');
SELECT risk_alert.add_screen('pay', decision_column => 'decision', on_failure => 'review')});

my $session = $node->background_psql('postgres');
$session->query_safe('SET client_min_messages = error');

foreach my $case (
	[ $reload, 'review' ],
	[ 'ALTER TABLE blocked ALTER card TYPE bigint', 'review' ],
	[ 'DROP TABLE blocked; CREATE TABLE blocked AS SELECT 7 AS card', 'review' ],
	[ 'UPDATE blocked SET card = 7; VACUUM FULL blocked', 'deny' ],
	[ 'CREATE TABLE more () INHERITS (blocked); INSERT INTO more VALUES (9)', 'deny' ],
	[ 'GRANT SELECT ON blocked TO PUBLIC; DELETE FROM blocked; INSERT INTO blocked VALUES (7)', 'deny' ])
{
	my ($change, $decision) = @$case;

	$session->query_safe('BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT 1');
	sql($change);
	is($session->query_safe('INSERT INTO pay (card) VALUES (7) RETURNING decision; ROLLBACK'), $decision, "$change: $decision");
}
is(sql('INSERT INTO pay (card) VALUES (8) RETURNING decision'), 'approve', 'a later payment is scored as usual');

# The worker takes its snapshot, and waits in the function while the table is reloaded
sql(q{SELECT risk_alert.drop_screen('pay')});
drain($node);
$session->query_safe("BEGIN; SELECT pg_advisory_xact_lock(1); $reload");
sql('INSERT INTO pay VALUES (100, 7)');
wait_until($node, q{SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'});
$session->query_safe('COMMIT');
drain($node);
is(sql(q{SELECT count(*) FROM risk_alert.alert_event WHERE event_key = '100'}), 1, 'the worker tries again, and raises the alert');

$session->quit;
$node->stop;
done_testing();
