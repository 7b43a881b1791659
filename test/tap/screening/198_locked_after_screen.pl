# A row that the screen has marked as denied is stored with its alert, even if a referenced table is locked before the
# row is captured.  The worker could not raise these alerts, since the denial no longer holds when it runs.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('locked', conf => 'autovacuum = off');

sub sql { my ($sql) = @_; return $node->safe_psql('postgres', "SET client_min_messages = error; $sql"); }

# The trigger "a_pause" fires between the screen and the capture
sql(q{
CREATE TABLE shops (shop int PRIMARY KEY, rate int);
INSERT INTO shops VALUES (1, 1);
CREATE TABLE pay (id int PRIMARY KEY, card int, shop int DEFAULT 1, amount int, decision text, at timestamptz DEFAULT now());
CREATE INDEX ON pay (card, at);
CREATE INDEX ON pay (shop, at);
CREATE FUNCTION pause() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_advisory_xact_lock_shared(1); RETURN NULL; END';
CREATE TRIGGER a_pause AFTER INSERT OR UPDATE ON pay FOR EACH ROW WHEN (NEW.id > 0) EXECUTE FUNCTION pause();
SELECT risk_alert.watch('pay', 'at', amount => 'amount');
SELECT risk_alert.create_reference('pay', 'ref', 'shops', 'ref.shop = event.shop');
SELECT risk_alert.add_screen('pay', decision_column => 'decision');
SELECT risk_alert.create_limit('pay', 'daily', 'card', 'amount * ref.rate', '1 day', 1000);
SELECT risk_alert.create_feature('pay', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('pay', 'odd', 'amount = 13 AND spent > 500', decision => 'deny');
INSERT INTO pay (id, card, amount) VALUES (30, 3, 10)});

drain($node);
my ($payer, $other, $admin) = map { session($node) } 1 .. 3;

# The payer's statement is denied because of an uncommitted payment, which is then rolled back
foreach my $case ([ 'a limit', 1, 'INSERT INTO pay (id, card, amount) VALUES (10, 1, 600)' ],
	[ 'a rule', 2, 'INSERT INTO pay (id, card, amount) VALUES (20, 2, 13)' ],
	[ 'an UPDATE', 3, 'UPDATE pay SET (amount, at) = (13, now()) WHERE id = 30' ])
{
	my ($what, $card, $statement) = @$case;

	# after these payments the session has a copy of the shops, so its screen does not lock them
	foreach my $first (-1000 * $card, -1000 * $card - 100)
	{
		answer($payer, "INSERT INTO pay (id, card, amount) SELECT $first - i, $card, 1 FROM generate_series(1, 50) i");
		drain($node);
	}
	answer($other, "BEGIN; INSERT INTO pay (id, card, amount) VALUES (0, $card, 600)");
	answer($admin, 'SELECT pg_advisory_lock(1)');
	begin($payer, "$statement RETURNING decision");
	wait_until($node, q{SELECT count(*) = 1 FROM pg_stat_activity WHERE wait_event = 'advisory'});
	answer($other, 'ROLLBACK');
	answer($admin, 'BEGIN; LOCK shops; SELECT pg_advisory_unlock(1)');
	is(outcome($payer), 'deny', "$what: the row is marked");
	answer($admin, 'COMMIT');
	drain($node);
	is(sql("SELECT decision FROM risk_alert.alert_events WHERE event_key = '${card}0'"), 'deny', '  and has its alert');
}

$node->stop;
done_testing();
