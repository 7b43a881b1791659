# The screening timeout also ends a wait for other payments of the same card.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('screen_timeout');
$node->safe_psql('postgres', q{
CREATE TABLE payments (id int PRIMARY KEY, card int, at timestamptz NOT NULL DEFAULT now(),
	decision text);
CREATE INDEX ON payments (card, at);
SELECT risk_alert.watch('payments', event_time => 'at');
SELECT risk_alert.create_feature('payments', 'card_n', entity => 'card', aggregate => 'count(*)',
	within => '1 day');
SELECT risk_alert.create_rule('payments', 'limit', 'card_n > 5', points => 100);
CREATE FUNCTION hangs(card int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
	IF card = 99 AND current_setting('application_name') <> 'risk_alert worker' THEN
		PERFORM pg_sleep(3600);
	END IF;
	RETURN false;
END $$;
SELECT risk_alert.create_rule('payments', 'hangs', 'hangs(card)', points => 1);
});

my $locks = q{SELECT count(*) FROM pg_locks WHERE locktype = 'advisory'};

sub pay
{
	my ($session, $id, $card) = @_;
	return $session->query_safe("INSERT INTO payments VALUES ($id, $card) RETURNING decision");
}

$node->safe_psql('postgres', q{SELECT risk_alert.add_screen('payments', decision_column => 'decision',
	concurrency => 'serial', timeout => '2s', on_failure => 'review')});
my $holder = $node->background_psql('postgres');
my $payer = $node->background_psql('postgres');
$payer->query_safe('SET client_min_messages = error');
$_->query_safe('BEGIN') foreach ($holder, $payer);
pay($holder, 1, 7);
is(pay($payer, 2, 8), 'approve', 'a payment with another card');
is(pay($payer, 3, 7), 'review', 'a payment that would have to wait for too long');
is($node->safe_psql('postgres', $locks), 2, '  has no lock');
$holder->query_safe('ROLLBACK');
is(pay($payer, 4, 7), 'approve', '  now there is nobody to wait for');
$payer->query_safe('ROLLBACK');
is($node->safe_psql('postgres', $locks), 0, '  no lock is left');
$_->quit foreach ($holder, $payer);

# With pending, a row releases its locks when it is decided, also if it has taken too long
$node->safe_psql('postgres', q{
SELECT risk_alert.drop_screen('payments');
SELECT risk_alert.add_screen('payments', concurrency => 'pending', timeout => '2s', on_failure => 'open', updates => false);
CREATE FUNCTION look() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
	NEW.decision := (SELECT count(*) FROM pg_locks
		WHERE locktype = 'advisory' AND pid = pg_backend_pid());
	RETURN NEW;
END $$;
CREATE TRIGGER z_look BEFORE INSERT ON payments FOR EACH ROW EXECUTE FUNCTION look()});
is($node->safe_psql('postgres', 'INSERT INTO payments VALUES (11, 1), (12, 99) RETURNING decision'),
	"0\n0", 'pending: later triggers run without the locks');

# The worker makes up for what was left out
$node->safe_psql('postgres', q{DROP TRIGGER z_look ON payments;
UPDATE payments SET decision = NULL;
SELECT risk_alert.alter_rule('payments', 'hangs', 'hangs(card) OR card = 99', points => 100);
SELECT risk_alert.drop_screen('payments');
SELECT risk_alert.add_screen('payments', decision_column => 'decision', timeout => '1s', on_failure => 'open')});
is($node->safe_psql('postgres', 'INSERT INTO payments VALUES (13, 99) RETURNING decision'), 'approve',
	'a payment passes on the other rules');
drain($node);
is($node->safe_psql('postgres', q{SELECT decision FROM risk_alert.alerts WHERE event_key = '13'
	OR alert_id IN (SELECT alert_id FROM risk_alert.alert_event WHERE event_key = '13')}), 'deny',
	'  and has its alert later');

# More cards than the server has locks.  The last one pays too often.
my $most = $node->safe_psql('postgres', q{SELECT current_setting('max_locks_per_transaction')::int
	* (sum(setting::int) + 1) / 4 * 3 FROM pg_settings WHERE name IN ('max_connections',
	'autovacuum_max_workers', 'max_worker_processes', 'max_wal_senders', 'max_prepared_transactions')});

sub many_cards
{
	my ($mode) = @_;

	$node->safe_psql('postgres', qq{SELECT risk_alert.drop_screen('payments');
SELECT risk_alert.add_screen('payments', decision_column => 'decision', concurrency => '$mode',
	on_failure => 'review')});
	my (undef, $out, $err) = $node->psql('postgres', q{BEGIN;
INSERT INTO payments SELECT 1000 + n, 1000 + LEAST(n, 15000) FROM generate_series(1, 15005) n;
SELECT decision, count(*) FROM payments WHERE id > 1000 GROUP BY 1 ORDER BY 1;
ROLLBACK;
INSERT INTO payments VALUES (1000, 1000) RETURNING decision;
DELETE FROM payments WHERE id = 1000});
	return (join(' ', split(' ', $out)), $err);
}

is(join('', many_cards('pending')), 'approve|15004 deny|1 approve', 'pending: a statement can have very many cards');
{
	my ($decisions, $err) = many_cards('serial');
	my ($locked) = $err =~ /can lock (\d+) entities/;

	is(scalar(() = $err =~ /WARNING:  further rows .* are scored without waiting/g), 1,
		'serial: a statement with very many cards gets one warning');
	cmp_ok($locked, '>=', $most, '  after thousands of locks');
	is($decisions, "approve|$locked deny|1 review|" . (15004 - $locked) . ' approve',
		'  rules and on_failure decide the other rows; the next transaction has locks again');
}

$node->stop;
done_testing();
