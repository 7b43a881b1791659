# An application that reads alerts_since() sees each alert and escalation exactly once, although it
# is killed repeatedly while the worker and screened payments raise and escalate alerts in
# transactions that commit in any order.  The expected result is read from the tables at the end.

use strict;
use warnings FATAL => 'all';

use IPC::Run;
use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $seed = seed();

my $node = new_node('since', init => { allows_streaming => 1 });
$node->safe_psql('postgres', q{
CREATE TABLE payments (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, amount int, at timestamptz DEFAULT now());
CREATE INDEX ON payments (card, at);
CREATE TABLE wires (LIKE payments INCLUDING ALL);
SELECT risk_alert.watch(t, event_time => 'at') FROM unnest('{payments,wires}'::text[]) t;
SELECT risk_alert.create_feature(t, 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour') FROM unnest('{payments,wires}'::text[]) t;
SELECT risk_alert.create_rule(t, 'any', 'n > 0', points => 50, severity => 'low') FROM unnest('{payments,wires}'::text[]) t;
SELECT risk_alert.create_rule(t, 'over_' || 10 * g, format('amount > %s', 10 * g), points => 9, severity => 'medium')
  FROM unnest('{payments,wires}'::text[]) t, generate_series(1, 5) g;
SELECT risk_alert.add_screen('wires', on_deny => 'mark');
CREATE TABLE reader (cursor text);
INSERT INTO reader VALUES (NULL);
CREATE TABLE seen (alert_id bigint, event text, event_key text, score int, decision text, severity text);});

# Transactions that take different times, and some that are prepared.  Numbers of cards grow, so that
# there are always new ones.
my $payments = write_file($node->basedir . '/payments.sql', q{\set card random(1, 3000)
\set amount random(1, 70)
INSERT INTO payments (card, amount) VALUES (:card, :amount);
});
my $wires = write_file($node->basedir . '/wires.sql', q{\set card random(1, 3000)
\set amount random(1, 70)
\set pause random(0, 30000)
BEGIN;
INSERT INTO wires (card, amount) VALUES (:card, :amount);
\sleep :pause us
INSERT INTO payments (card, amount) VALUES (:card, :amount);
COMMIT;
});
my $prepared = write_file($node->basedir . '/prepared.sql', q{\set card random(1, 3000)
\set pause random(0, 50000)
BEGIN;
INSERT INTO wires (card, amount) VALUES (:card, 35);
PREPARE TRANSACTION 'client_:client_id';
\sleep :pause us
COMMIT PREPARED 'client_:client_id';
});

my $log = $node->basedir . '/pgbench.log';
sub produce
{
	return IPC::Run::start([ 'pgbench', '--no-vacuum', '--client', 8, '--transactions', 250, '--random-seed', $seed++,
			'--file', "$payments\@4", '--file', "$wires\@4", '--file', "$prepared\@1",
			$node->connstr('postgres') ],
		'<', \undef, '>', $log, '2>&1',
		IPC::Run::timeout($PostgreSQL::Test::Utils::timeout_default));
}

# As doc/applications.md shows it, over and over, some rows at a time
my $step = q{
BEGIN;
WITH news AS MATERIALIZED (
    SELECT n.* FROM (SELECT cursor FROM reader FOR UPDATE) r, risk_alert.alerts_since(r.cursor, 20) n
), noted AS (
    UPDATE reader SET cursor = (SELECT next_cursor FROM news LIMIT 1) WHERE EXISTS (SELECT FROM news))
INSERT INTO seen SELECT alert_id, event, event_key, score, decision, severity FROM news;
COMMIT;
};
my $reading = write_file($node->basedir . '/reader.sql', $step x 100_000);
sub consume
{
	return IPC::Run::start([ 'psql', '-XAtq', '-v', 'ON_ERROR_STOP=1', '-f', $reading,
			$node->connstr('postgres') . ' application_name=reader' ],
		'<', \undef, '>', \my $out, '2>', \my $err,
		IPC::Run::timeout($PostgreSQL::Test::Utils::timeout_default));
}

sub count_seen { return $node->safe_psql('postgres', 'SELECT count(*) FROM seen') }

sub is_running
{
	my ($process) = @_;
	return eval { $process->pump_nb; 1 } && $process->pumpable;
}

# SIGKILL of the client, at any moment; its session may go on until it notices
my ($kills, $rounds) = (0, 3);
foreach my $round (1 .. $rounds)
{
	my $producers = produce();
	my $rest = $round == $rounds ? 3 : -1;
	while (is_running($producers) && $rest-- != 0)
	{
		my $consumer = consume();
		my $until = count_seen() + 1 + int(rand(200));
		1 while count_seen() < $until && is_running($producers);
		$consumer->kill_kill(grace => 0);
		$kills++;
	}

	# SIGKILL of its session ends all others, too: the server starts again
	if ($round == $rounds)
	{
		my $consumer = consume();
		my $reader = q{SELECT pid FROM pg_stat_activity WHERE application_name = 'reader' ORDER BY backend_start DESC LIMIT 1};
		ok(wait_until($node, "SELECT EXISTS ($reader)"), 'there is a reader');
		my $pid = $node->safe_psql('postgres', $reader);
		kill('KILL', $pid);
		wait_for_restart($node);
		$consumer->kill_kill(grace => 0);
		$producers->kill_kill(grace => 0);
	}
	else
	{
		ok($producers->finish, "payments of round $round") or diag(slurp_file($log));
	}
}
cmp_ok($kills, '>', 5, "the reader was killed $kills times");

# What the crash has left
$node->safe_psql('postgres', "COMMIT PREPARED '$_'")
  foreach split /\n/, $node->safe_psql('postgres', 'SELECT gid FROM pg_prepared_xacts');
drain($node);
my $before = -1;
while ((my $now = count_seen()) > $before)
{
	$before = $now;
	$node->safe_psql('postgres', $step);
}

my $happened = q{SELECT alert_id, action, event_key, new_score, new_decision, new_severity
				   FROM risk_alert.alert_history WHERE action IN ('raised', 'escalated')};
my ($alerts, $escalations) = split /\|/, $node->safe_psql('postgres', qq{
SELECT count(*) FILTER (WHERE action = 'raised'), count(*) FILTER (WHERE action = 'escalated') FROM ($happened) h});
cmp_ok($alerts, '>', 1000, "there were $alerts alerts");
cmp_ok($escalations, '>', 100, "  and $escalations escalations");
is($node->safe_psql('postgres', "SELECT count(*) FROM ($happened EXCEPT ALL TABLE seen) x"), 0, 'none was missed');
is($node->safe_psql('postgres', "SELECT count(*) FROM (TABLE seen EXCEPT ALL $happened) x"), 0, 'none came twice');
is($node->safe_psql('postgres', q{
SELECT count(*) FROM risk_alert.alerts a
 WHERE score <> (SELECT max(score) FROM risk_alert.alert_events e WHERE e.alert_id = a.alert_id)
	OR score <> (SELECT sum((r->>'points')::int) FROM jsonb_array_elements(reasons) r)}),
	0, 'each alert has the highest score of its events, and the reasons for it');

# Another server counts transactions from a lower number on
{
	my $other = new_node('restored', extension => 0);
	my $dump = $node->basedir . '/dump.sql';

	$node->safe_psql('postgres', 'INSERT INTO wires (card, amount) VALUES (5001, 1), (5002, 1)');
	$node->command_ok([ 'pg_dump', '-f', $dump, $node->connstr('postgres') ], 'a dump');
	$other->command_ok([ 'psql', '-Xq', '-v', 'ON_ERROR_STOP=1', '-f', $dump, $other->connstr('postgres') ], '  is restored');
	$other->safe_psql('postgres', "TRUNCATE seen; $step $step");
	is($other->safe_psql('postgres', 'SELECT count(*) FROM seen'), 2, '  the reader goes on where it was');
	$other->safe_psql('postgres', "INSERT INTO wires (card, amount) VALUES (5003, 1); $step $step");
	is($other->safe_psql('postgres', 'SELECT count(*) FROM seen'), 3, '  and what comes then is new');
	$other->stop;
}

# A standby does not know which transactions are open
$node->backup('copy');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'copy', has_streaming => 1);
$standby->start;
my ($status, undef, $error) = $standby->psql('postgres', 'SELECT * FROM risk_alert.alerts_since()');
like($error, qr/a standby cannot tell which alerts are new/, 'a standby refuses');
$standby->stop;

$node->stop;
done_testing();
