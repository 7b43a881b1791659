# A stream that is not protected raises one alert, whichever process notices it.  The alert is
# escalated by further causes, delivered, and resolved when they are over.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('protection', init => { allows_streaming => 1 },
	conf => "risk_alert.protection_delay = 1h\nautovacuum = off");

sub ask { my ($query) = @_; return $node->safe_psql('postgres', $query); }

# Change the delay without a restart
sub set_delay
{
	my ($value) = @_;

	ask("ALTER SYSTEM SET risk_alert.protection_delay = '$value'; SELECT pg_reload_conf()");
	wait_until($node, 'SHOW risk_alert.protection_delay', $value);
	return;
}

# Give the worker time for several rounds of checks: it wakes up five times per delay
sub wait_for_rounds
{
	my $wakeups = 'SELECT wakeups FROM risk_alert.stat_workers WHERE database = current_database()';
	my $target = ask($wakeups) + 20;

	wait_until($node, "SELECT ($wakeups) >= $target");
	return;
}

# The alerts about protection since the last call of forget_alerts(), with their histories
my $histories = q{
SELECT string_agg(h.actions, '; ' ORDER BY a.alert_id)
  FROM risk_alert.alerts a,
       LATERAL (SELECT string_agg(concat_ws(' ', action, new_severity), ', ' ORDER BY changed_at)
                  FROM risk_alert.alert_history WHERE alert_id = a.alert_id) h (actions)
 WHERE a.lead_rule = 'protection'};
my $reason = q{SELECT reason FROM risk_alert.open_alerts WHERE lead_rule = 'protection'};
my $deliveries = q{
SELECT risk_alert.queue_deliveries('hook') IS NULL
    OR (SELECT string_agg(event, ' ' ORDER BY delivery_id) FROM risk_alert.deliveries) = '%s'};

sub forget_alerts { return ask('DELETE FROM risk_alert.alert; DELETE FROM risk_alert.delivery'); }

create_payments($node);
ask(q{
CREATE TABLE cards (card_id int PRIMARY KEY, stolen bool);
INSERT INTO cards VALUES (1, false);
SELECT risk_alert.create_reference('payments', 'card', 'cards', 'card.card_id = event.card_id');
SELECT risk_alert.create_rule('payments', 'stolen', 'card.stolen');
SELECT risk_alert.declare_destinations('[{"name": "hook", "kind": "webhook"}]');
INSERT INTO payments VALUES (1, 1, 10, now())});
drain($node);

# ---- what raises nothing ----

ask('DELETE FROM cards');
wait_until($node, 'SELECT count(*) FROM risk_alert.lapse', 1);
is(ask('SELECT state, since = (SELECT since FROM risk_alert.lapse) FROM risk_alert.protection'), 'degraded|t',
	'the view says since when a problem has been seen');
is(ask($histories), '', '  it raises no alert before the delay has passed');
ask('INSERT INTO cards VALUES (1, false)');
set_delay('250ms');
wait_until($node, 'SELECT count(*) FROM risk_alert.lapse', 0);

my $next_xid = 'SELECT pg_snapshot_xmax(pg_current_snapshot())';
wait_for { my $before = ask($next_xid); wait_for_rounds(); $before eq ask($next_xid) } 'rounds that take no transaction ID';
pass('rounds on a quiet stream write nothing');

my $migration = $node->background_psql('postgres');
$migration->query_safe('BEGIN; ALTER TABLE payments ADD note text; TRUNCATE cards');
wait_for_rounds();
is(ask('SELECT state FROM risk_alert.protection'), 'protecting', 'neither the view nor the worker waits for locked tables');
$migration->query_safe('INSERT INTO cards VALUES (1, false); COMMIT');
wait_for_rounds();
is(ask($histories), '', '  and a migration raises nothing');

# ---- one alert, from the beginning to the end ----

ask('DELETE FROM cards');
wait_until($node, $histories, 'raised high');
is(ask($reason), 'protection is degraded: a referenced table has become empty (card): Table public.cards.',
	'a problem that lasts raises an alert');
wait_for { my $before = ask($next_xid); wait_for_rounds(); $before eq ask($next_xid) } 'rounds that take no transaction ID';
pass('  further rounds write nothing');

$migration->query_safe('BEGIN; LOCK TABLE cards');
wait_for_rounds();
is(ask('SELECT state FROM risk_alert.protection'), 'degraded', '  a lock that prevents the check does not end it');
$migration->quit;
$node->restart;
wait_for_worker($node);
wait_for_rounds();
is(ask($histories), 'raised high', '  a restart does not repeat it');

ask('ALTER TABLE payments DISABLE TRIGGER risk_alert_capture');
wait_until($node, $histories, 'raised high, escalated critical');
like(ask($reason), qr/^protection is off: a trigger that captures rows is disabled.*; protection is degraded: /,
	'a further cause escalates it');

ask('ALTER TABLE payments ENABLE TRIGGER risk_alert_capture; INSERT INTO cards VALUES (1, false)');
wait_until($node, $histories, 'raised high, escalated critical, resolved');
is(ask(q{SELECT note, changed_by FROM risk_alert.alert_history WHERE action = 'resolved'}), 'it is over|',
	'it is resolved when all causes are over');
ok(wait_until($node, sprintf($deliveries, 'raised escalated resolved')), 'each step is delivered');
is(ask(q{SELECT (SELECT sum(alerts) FROM risk_alert.rule_quality('payments')),
                (SELECT count(*) FROM risk_alert.analyst_activity('payments', '-infinity', 'infinity')),
                (SELECT COALESCE(sum(alerts), 0) FROM risk_alert.daily_alerts('payments', now() - interval '1 day', now()))}),
	'0|0|0', 'figures of rules and analysts do not count it');
forget_alerts();

# ---- an analyst resolves it too early ----

ask('DELETE FROM cards');
wait_until($node, $histories, 'raised high');
ask(q{SELECT risk_alert.resolve(alert_id, 'true_positive') FROM risk_alert.open_alerts});
wait_for_rounds();
is(ask($histories), 'raised high, resolved', 'an alert that an analyst has resolved is not repeated');
ask('ALTER TABLE payments DISABLE TRIGGER risk_alert_capture');
ok(wait_until($node, $histories, 'raised high, resolved; raised critical'), '  but a further cause raises a new one');
ask('ALTER TABLE payments ENABLE TRIGGER risk_alert_capture; INSERT INTO cards VALUES (1, false)');
wait_until($node, 'SELECT count(*) FROM risk_alert.open_alerts', 0);
forget_alerts();

# ---- a setting of the server, which the worker overrides for itself ----

ask('ALTER SYSTEM SET session_replication_role = replica; SELECT pg_reload_conf()');
wait_until($node, 'SHOW session_replication_role', 'replica');
ask('INSERT INTO payments SELECT max(payment_id) + 1, 1, 1, now() FROM payments');
wait_until($node, 'SELECT count(*) FROM risk_alert.open_alerts', 1);
like(ask($reason), qr/without being scored/, 'a payment on a server whose triggers do not fire raises an alert');
ask('ALTER SYSTEM RESET session_replication_role; SELECT pg_reload_conf()');
wait_until($node, 'SHOW session_replication_role', 'origin');
ask(ask('SELECT remedy FROM risk_alert.protection'));
ok(wait_until($node, 'SELECT count(*) FROM risk_alert.open_alerts', 0), '  and the remedy ends it');
forget_alerts();

# ---- a bulk load of old events ----

ask(q{
SELECT risk_alert.create_rule('payments', 'unconfirmed', 'amount < 0', wait => '1 minute');
ALTER SYSTEM SET risk_alert.batch_size = 10});
$node->restart;

my $load = q{INSERT INTO payments SELECT g, 1, 1, now() - g * interval '2 hours' FROM generate_series(%d, %d) g};
my $waits = q{SELECT count(*) FROM risk_alert.protection_causes WHERE name = 'wait'};

ask(sprintf($load, 101, 300));
drain($node);
is(ask($waits), 0, 'a transaction of more than ten batches may bring events whose wait has ended');
ask(sprintf($load, 301, 330));
drain($node);
is(ask($waits), 1, '  but a smaller one may not');
ask(q{SELECT risk_alert.drop_rule('payments', 'unconfirmed')});
wait_until($node, 'SELECT (SELECT count(*) FROM risk_alert.lapse) + (SELECT count(*) FROM risk_alert.open_alerts)', 0);
forget_alerts();

# ---- slow rounds, as with thousands of partitions ----

# While the table is empty a round takes a second, which is followed by a pause of ten
my $check = ask(q{SELECT pg_get_functiondef('risk_alert_internal._row_problems'::regproc)});

set_delay('3s');
ask($check =~ s/^BEGIN$/BEGIN PERFORM pg_sleep(1) WHERE NOT EXISTS (TABLE public.cards);/mr);
ask('DELETE FROM cards');
wait_until($node, $histories, 'raised high');
is(ask(q{SELECT a.event_time < l.since + interval '9 seconds' FROM risk_alert.alert a, risk_alert.lapse l}), 't',
	'an alert that is due does not wait for the pause between slow rounds');
ask("$check; INSERT INTO cards VALUES (1, false)");
set_delay('250ms');
$node->restart;
wait_until($node, 'SELECT count(*) FROM risk_alert.open_alerts', 0);
forget_alerts();

# ---- a worker that is stuck, as the primary and a standby see it ----

$node->backup('base');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
$standby->start;
is($standby->safe_psql('postgres', 'SELECT state FROM risk_alert.protection'), 'protecting', 'a standby needs no worker');

my $worker = stop_worker($node);
wait_until($node, $histories, 'raised critical');
is(ask($reason), "protection is off: the worker does not respond: Its process is $worker.",
	'an inspector raises the alert about a worker that is stuck');
$node->wait_for_catchup($standby);
like($standby->safe_psql('postgres', 'SELECT state, cause FROM risk_alert.protection'), qr/^off\|the worker does not respond/,
	'  the standby shows it');
$standby->stop;
kill('CONT', $worker);
ok(wait_until($node, $histories, 'raised critical, resolved'), '  and the worker resolves it');
forget_alerts();

# ---- a locked queue ----

my ($locker, $payer) = map { $node->background_psql('postgres') } 1 .. 2;
$locker->query_safe('BEGIN; LOCK risk_alert.queue_0, risk_alert.queue_1, risk_alert.queue_2');
$payer->query_until(qr/paying/, "\\echo paying\nINSERT INTO payments VALUES (900, 1, 10, now());\n");
ok(wait_until($node, "SELECT ($reason) ~ 'rows wait behind a lock'"), 'a payment that waits for the queue raises an alert');
$locker->query_safe('COMMIT');
ok(wait_until($node, "SELECT NOT EXISTS ($reason)"), '  until the lock is released');
foreach my $lock ('LOCK payments IN SHARE MODE', 'INSERT INTO payments VALUES (901, 1, 10, now())')
{
	$locker->query_safe("BEGIN; $lock");
	$payer->query_until(qr/paying/, "\\echo paying\nBEGIN; INSERT INTO payments VALUES (901, 1, 10, now()); ROLLBACK;\n");
	ok(wait_until($node, q{SELECT count(*) = 1 FROM risk_alert.protection_causes WHERE (name, object) = ('stall', 'lock')}),
		"a payment that waits behind \"$lock\" is reported too");
	$locker->query_safe('ROLLBACK');
	$payer->query_safe('SELECT 1');
}
ask('CREATE TABLE accounts AS SELECT 1 AS id; ALTER TABLE accounts ADD PRIMARY KEY (id); ALTER TABLE payments ADD account int REFERENCES accounts');
$locker->query_safe('BEGIN; SELECT FROM accounts FOR UPDATE');
$payer->query_until(qr/sent/, "\\echo sent\nSELECT FROM accounts FOR UPDATE;\n");
ok(wait_until($node, q{SELECT count(*) = 1 FROM risk_alert.protection_causes WHERE (name, object) = ('stall', 'lock')}),
	'and so is one that waits for its account before it inserts');
$locker->query_safe('ROLLBACK');
ask('DROP TABLE accounts CASCADE; ALTER TABLE payments DROP account');
$locker->quit;
$payer->quit;
wait_until($node, "SELECT NOT EXISTS ($reason)");
forget_alerts();

# ---- no room for any process ----

ask('ALTER SYSTEM SET max_worker_processes = 1');
$node->restart;
like(ask('SELECT state, cause FROM risk_alert.protection'), qr/^off\|no worker scores the events/,
	'the view is right without a worker');
ok(wait_until($node, sprintf($deliveries, 'raised')), '  and a sender raises the alert');

done_testing();
