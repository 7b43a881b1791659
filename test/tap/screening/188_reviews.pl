# Deadlines of reviews apply after a restart and a failover, a refusal's alert survives a crash, and rows that a timeout
# has stopped get alerts.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Cluster;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('reviews', init => { allows_streaming => 1 });

sub ask
{
	my ($query) = @_;
	return one_line($node->safe_psql('postgres', "SET client_min_messages = error; $query"));
}

# Moves the deadlines of waiting payments to the present
sub let_expire
{
	return ask(q{UPDATE risk_alert.review SET deadline = now(), due_at = now() WHERE state = 'waiting'});
}

my $decisions = 'SELECT string_agg(decision::text, \' \' ORDER BY id) FROM pay';

ask(q{
CREATE ROLE app;
GRANT CREATE ON SCHEMA public TO app;
SET ROLE app;
CREATE TYPE verdict AS ENUM ('approve', 'review', 'deny');
CREATE TABLE pay (id int, card int, amount int, decision verdict, at timestamp DEFAULT (now() AT TIME ZONE 'UTC'),
                  PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE pay_all PARTITION OF pay DEFAULT;
CREATE TABLE pay_old PARTITION OF pay FOR VALUES FROM (MINVALUE) TO ('2020-01-01');
CREATE INDEX ON pay (card, at);
CREATE TABLE released (id int, by name);
CREATE FUNCTION release() RETURNS trigger LANGUAGE plpgsql
AS $$ BEGIN INSERT INTO released VALUES (1000 / NEW.card, current_user); RETURN NULL; END $$;
CREATE TRIGGER release AFTER UPDATE ON pay FOR EACH ROW WHEN (NEW.decision = 'approve') EXECUTE FUNCTION release();
RESET ROLE;
SELECT risk_alert.watch('pay', 'at', entity => 'card');
SELECT risk_alert.create_rule('pay', 'large', 'amount > 100', decision => 'review');
SELECT risk_alert.add_screen('pay', decision_column => 'decision');
SELECT risk_alert.alter_stream('pay', reads_decision => true, review_within => '1 second', on_review_timeout => 'approve')});

# ---- deadlines ----

my $listener = session($node);
$listener->query_safe('LISTEN risk_alert_changes');
ask('INSERT INTO pay VALUES (1, 1, 500)');
ok(wait_until($node, $decisions, 'approve'), 'at the deadline, the default is written to the row');
is(ask('SELECT by FROM released'), 'app', '  and the application\'s trigger runs as the table\'s owner');
like($listener->query_safe('SELECT 1'), qr/"event" : "approved", "by" : null\}/, '  listeners are told, without the key');
$listener->quit;
like(($node->psql('postgres', q{SELECT risk_alert.deny_event(stream, event_key) FROM risk_alert.reviews}))[2],
	qr/has been approved already.*deadline has passed/s, '  and a late verdict is refused');

ask(q{SELECT risk_alert.alter_stream('pay', review_within => '1 day'); INSERT INTO pay VALUES (2, 0, 500), (3, 1, 500), (4, 1, 500)});
my $holder = session($node);
$holder->query_safe('BEGIN; SELECT FROM pay WHERE id = 3 FOR UPDATE');
let_expire();
ok(wait_until($node, $decisions, 'approve review review approve'), 'a row that fails or is locked holds up no other');
$holder->quit;
ok(wait_until($node, $decisions, 'approve review approve approve'), '  and the locked one follows');
ask(q{UPDATE risk_alert.review SET deadline = now() - interval '1 minute' WHERE state = 'waiting'});
is(ask(q{SELECT name FROM risk_alert.protection_causes WHERE name <> 'worker'}), 'overdue_reviews', '  protection reports the other');
ask(q{SELECT risk_alert.deny_event(stream, event_key) FROM risk_alert.reviews WHERE state = 'waiting'});

ask(q{INSERT INTO pay VALUES (6, 1, 500); UPDATE pay SET at = '2019-01-01' WHERE id = 6});
let_expire();
ok(wait_until($node, 'SELECT decision FROM pay WHERE id = 6', 'approve'), 'a row that moves to another partition still gets a verdict');

# ---- alerts that a timeout must not lose ----

ask(q{
CREATE TABLE slow (id int PRIMARY KEY, card int, amount int, risk jsonb, at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON slow (card, at);
SELECT risk_alert.watch('slow', 'at', suppress => '0');
SELECT risk_alert.create_feature('slow', 'spent', 'card', 'sum(amount)', '1 day',
	filter => $$risk ->> 'decision' IS DISTINCT FROM 'deny'$$);
SELECT risk_alert.create_rule('slow', 'much', 'spent > 1000', decision => 'deny');
SELECT risk_alert.add_screen('slow', result_column => 'risk', concurrency => 'serial', timeout => '2 s', on_failure => 'review');
SELECT risk_alert.alter_stream('slow', reads_decision => true, review_within => '1 day');
INSERT INTO slow VALUES (1, 1, 900)});
$holder = session($node);
$holder->query_safe('BEGIN; INSERT INTO slow VALUES (2, 1, 1)');
ask('INSERT INTO slow VALUES (3, 1, 500); INSERT INTO slow VALUES (4, 1, 5)');
$holder->quit;
drain($node);
is(ask(q{SELECT id, risk ->> 'decision', a.decision, a.lead_rule FROM slow JOIN risk_alert.alerts a ON a.event_key = id::text
          WHERE a.stream = 'slow' ORDER BY id}), '3|deny|deny|much 4|review|review|on_failure',
	'after a timeout, a row that a rule denies and one that on_failure marks have alerts');

$holder = session($node);
$holder->query_safe('SET client_min_messages = error; BEGIN; LOCK risk_alert.feature');
ask('INSERT INTO slow VALUES (5, 2, 5)');
$holder->quit;
drain($node);
is(ask(q{SELECT r.event_key, a.lead_rule FROM risk_alert.reviews r JOIN risk_alert.alerts a USING (alert_id)
          WHERE r.stream = 'slow' ORDER BY 1}), '4|on_failure 5|on_failure', '  so has a row without any score, and both wait');

# ---- a refusal's alert ----

ask(q{
CREATE TABLE wires (id serial PRIMARY KEY, payee text, at timestamptz DEFAULT now());
BEGIN;
SELECT risk_alert.add_sanctions_file('targets.simple.csv', E'id,schema,name,aliases,birth_date,countries,identifiers\n1,Company,BOREAS LINE,,,,');
SELECT risk_alert.load_sanctions('opensanctions');
COMMIT;
SELECT risk_alert.watch('wires', 'at'), risk_alert.add_screen('wires', on_deny => 'error');
SELECT risk_alert.create_sanctions_rules('wires', 'payee')});
is(ask(q{SELECT object, action, detail FROM risk_alert.audit_log('sanctions')}),
	'opensanctions|loaded|1 names: 1 added, 0 changed, 0 delisted', 'the audit log has the load of a list');
is(ask(q{SELECT bool_and(alert_on_refusal) FROM risk_alert.rules WHERE stream = 'wires'}), 't', 'sanctions rules alert on refusal');

my $spool = $node->data_dir . '/risk_alert_refusals';
stop_worker($node);
like(($node->psql('postgres', q{INSERT INTO wires (payee) VALUES ('Boreas Line')}))[2], qr/is refused/, 'a listed payee is refused');
my ($file) = glob "$spool/*";
my $content = slurp_file($file);
$node->stop('immediate');
start_again($node);
drain($node);
my $refusals = q{SELECT count(*), count(DISTINCT alert_id), max(a.events) FROM risk_alert.refused_events r
                   JOIN risk_alert.alerts a USING (alert_id) WHERE r.stream = 'wires'};
is(ask($refusals) . join('', glob "$spool/*"), '1|1|1', '  and has its alert after a crash that came before the worker');

$node->stop;
write_file($file, $content);
my $unreadable = $file =~ s/\.\d+\.(\d+)\.\d+$/.1.$1.1000/r;
mkdir($unreadable) or die "could not create a directory: $!";
$node->start;
drain($node);
is(ask($refusals), '1|1|1', '  only once, even if the crash comes before its file is removed');
is(ask(q{SELECT name FROM risk_alert.protection_causes WHERE stream = 'wires' AND name <> 'worker'}), 'refusal_alerts',
	'  protection reports a file that cannot be read');

# A file that is finished late or has failed has a lower number than others that are processed, and an earlier time
sub restart_with
{
	my @paths = @_;

	$node->stop;
	write_file($_, $content) foreach @paths;
	$node->start;
	drain($node);
	return ask(q{WITH d AS (DELETE FROM risk_alert.refused_event WHERE stream = 'wires' RETURNING 1) SELECT count(*) FROM d});
}

my ($earlier, $later) = map { $unreadable =~ s/\d+$/$_/r } 999, 1001;
is(restart_with($later), 2, 'drain() waits for a file from before the restart, also behind one that fails');
rmdir $unreadable or die "could not remove a directory: $!";
is(restart_with($earlier, $unreadable), 2, '  files with lower numbers are processed afterwards');
is(restart_with($file, $earlier, $unreadable, $later, $file =~ s/\.\d+$//r =~ s/\d+$/4711/r) . join('', glob "$spool/*"), 0,
	'  no file is replayed when its record is gone, nor one of 0.6 that the installation has not found');
my ($series) = $file =~ /(\d+)\.\d+$/;
like(ask("SELECT done FROM risk_alert.refusal_progress WHERE series = $series"), qr/^\{\[\d+,\d+\),\[999,1002\)\}$/,
	'  and consecutive numbers are stored as one range');

my $locker = session($node);
$locker->query_safe('BEGIN; LOCK risk_alert.review IN SHARE MODE');
ask(q{
CREATE TABLE instant (id serial PRIMARY KEY, amount int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('instant', 'at'), risk_alert.create_rule('instant', 'large', 'amount > 100', decision => 'review');
SELECT risk_alert.set_lifecycle('instant', paid => 'true')});
$node->psql('postgres', 'INSERT INTO instant (amount) VALUES (500)');
wait_for_logged($node, 'could not raise the alert in file .*lock timeout', 1);
$node->psql('postgres', q{INSERT INTO wires (payee) VALUES ('Boreas Line')});
ok(wait_until($node, q{SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'wires'}, 1),
	'a file that has met a lock does not hold up later ones');
is(ask(q{SELECT risk_alert.drain('300 ms')}), 'f', '  but drain() waits for it');
$locker->quit;
drain($node);
is(ask(q{SELECT state FROM risk_alert.reviews WHERE stream = 'instant'}), 'waiting', '  until it is processed');
ask(q{SELECT risk_alert.deny_event(stream, event_key) FROM risk_alert.reviews WHERE stream = 'instant'});

# ---- failover ----

ask('INSERT INTO pay VALUES (5, 1, 500)');
my $worker = stop_worker($node);
$node->psql('postgres', q{INSERT INTO wires (payee) VALUES ('Boreas Line')});
$node->backup('base');
kill 'CONT', $worker;
drain($node);
ask('DELETE FROM risk_alert.refused_event');
my $standby = PostgreSQL::Test::Cluster->new('standby');
$standby->init_from_backup($node, 'base', has_streaming => 1);
my @copied = glob $standby->data_dir . '/risk_alert_refusals/*';
$standby->start;
stop_worker($node);
let_expire();
$node->wait_for_catchup($standby);
$node->stop('immediate');
$standby->promote;
ok(wait_until($standby, 'SELECT decision FROM pay WHERE id = 5', 'approve'), 'a deadline that passed before a failover applies after it');
drain($standby);
is(@copied . '|' . $standby->safe_psql('postgres', 'SELECT count(*) FROM risk_alert.refused_event'), '1|0',
	'the standby does not replay its copy of a file that the primary has processed');

done_testing();
