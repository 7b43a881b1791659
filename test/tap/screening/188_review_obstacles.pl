# Verdicts and deadlines use the settings of the owner's session.  A deadline waits for a rule that cannot be evaluated,
# and no trigger holds up another payment.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('obstacles');

sub ask
{
	my ($query) = @_;
	return one_line($node->safe_psql('postgres', "SET client_min_messages = error; $query"));
}

# Makes the waiting payments overdue, in the order of their keys
sub let_expire
{
	return ask(q{UPDATE risk_alert.review SET deadline = now() - interval '1 minute',
	                    due_at = now() - make_interval(secs => 100 - event_key::int) WHERE state = 'waiting'});
}

sub decisions
{
	my ($from) = @_;
	return "SELECT string_agg(decision, ' ' ORDER BY id) FROM pay WHERE id >= $from";
}

# Waits until protection names this obstacle
sub is_reported
{
	my ($pattern) = @_;
	return wait_until($node, "SELECT bool_or(cause ~ '$pattern') FROM risk_alert.protection_causes WHERE name = 'overdue_reviews'", 't');
}

$node->append_conf('postgresql.conf', "intervalstyle = 'iso_8601'");
$node->reload;
ask(q{
CREATE ROLE app LOGIN;
CREATE SCHEMA ledger AUTHORIZATION app;
GRANT CREATE ON SCHEMA public TO app;
ALTER DATABASE postgres SET search_path = public, ledger;
ALTER DATABASE postgres SET timezone = 'Pacific/Auckland';
ALTER DATABASE postgres SET app.branch = 'any';
ALTER ROLE app SET app.branch = 'north';
ALTER ROLE CURRENT_USER SET bytea_output = 'escape';
SET ROLE app;
CREATE TABLE pay (id int PRIMARY KEY, action text DEFAULT '', shop int DEFAULT 1, payee text, decision text, at timestamptz DEFAULT now());
CREATE INDEX ON pay (shop, at);
CREATE TABLE shops (shop int PRIMARY KEY, blocked bool);
INSERT INTO shops VALUES (1, false), (2, false);
CREATE TABLE ledger.seen (settings text);
CREATE TABLE ledger.entries (shop int REFERENCES shops INITIALLY DEFERRED);
CREATE VIEW ledger.present AS SELECT concat_ws(' ', current_user, current_setting('timezone'), current_setting('app.branch'),
	current_setting('intervalstyle'), current_setting('bytea_output'), current_setting('work_mem'));
CREATE FUNCTION act() RETURNS trigger LANGUAGE plpgsql AS
	$$BEGIN EXECUTE format('DO %L', 'BEGIN ' || NEW.action || ' END'); RETURN NULL; END$$;
CREATE TRIGGER act AFTER UPDATE ON pay FOR EACH ROW WHEN (NEW.decision = 'approve') EXECUTE FUNCTION act();
RESET ROLE;
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_rule('pay', 'each', 'id > 0', decision => 'review');
SELECT risk_alert.add_screen('pay', decision_column => 'decision');
SELECT risk_alert.alter_stream('pay', reads_decision => true, review_within => '1 day', on_review_timeout => 'approve')});

# ---- settings ----

ask(q{INSERT INTO pay SELECT generate_series(1, 2), 'INSERT INTO seen TABLE present;';
      SET timezone = 'Asia/Tokyo'; SET work_mem = '77MB'; SET app.branch = 'south'; SET search_path = '';
      SELECT risk_alert.approve_event('pay', '1')});
let_expire();
wait_until($node, decisions(1), 'approve approve');
{
	delete local $ENV{PGTZ};
	is(ask('SELECT DISTINCT settings FROM seen'), $node->safe_psql('postgres', 'TABLE present', extra_params => [ '-U', 'app' ]),
		'the triggers of a verdict and of a deadline have the settings of the owner\'s own session');
}

# ---- rules that cannot be evaluated ----

ask(q{SELECT risk_alert.create_reference('pay', 's', 'shops', 's.shop = event.shop');
      SELECT risk_alert.create_rule('pay', 'a_ratio', '1 / (shop - 2) > 5', points => 1);
      SELECT risk_alert.create_rule('pay', 'blocked', 's.blocked', decision => 'deny');
      INSERT INTO pay (id, shop) VALUES (3, 2), (4, 1); SELECT risk_alert.drain()});
my $holder = session($node);
$holder->query_safe('BEGIN; LOCK shops; UPDATE shops SET blocked = true WHERE shop = 1');
let_expire();
ok(is_reported('The rules cannot be evaluated .event "3": .*lock'), 'protection says that a deadline waits for a locked reference');
is(ask(decisions(3)), 'review review', '  and nothing is approved meanwhile');
$holder->query_safe('COMMIT');
let_expire();
ok(wait_until($node, decisions(3), 'approve deny'), '  then the rule counts, and an error of the data does not delay it');

# rows of one event time are scored by other code
ask(q{UPDATE shops SET blocked = false;
      CREATE TABLE outage ();
      CREATE FUNCTION lookup(n int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS
          'BEGIN IF EXISTS (TABLE public.outage) THEN RAISE lock_not_available; END IF; RETURN n; END';
      SELECT risk_alert.create_feature('pay', 'total', 'shop', 'sum(lookup(id))', '1 day');
      SELECT risk_alert.create_rule('pay', 'much', 'total > 1000', decision => 'deny');
      INSERT INTO pay VALUES (5), (6); SELECT risk_alert.drain(); INSERT INTO outage DEFAULT VALUES});
let_expire();
ok(is_reported('event "5": .*lock_not_available'), 'a deadline waits for a feature too');
ask(q{SELECT risk_alert.drop_rule('pay', 'much'), risk_alert.drop_feature('pay', 'total')});
let_expire();
wait_until($node, decisions(5), 'approve approve');

# the worker has yet to evaluate a rule whose wait has passed
ask(q{CREATE FUNCTION is_listed(n int) RETURNS bool LANGUAGE plpgsql STABLE AS 'BEGIN RETURN n IN (TABLE public.listed); END';
      SELECT risk_alert.create_rule('pay', 'late', 'id = 7 AND is_listed(id)', decision => 'deny', wait => '1 hour');
      INSERT INTO pay (id, at) VALUES (7, now() - interval '2 hours')});
let_expire();
ok(is_reported('event "7": rule "late"'), 'a deadline waits for a rule with a wait too');
ask('CREATE TABLE listed AS SELECT 7');
let_expire();
ok(wait_until($node, decisions(7), 'deny'), '  which then denies the payment');
ask(q{SELECT risk_alert.drop_rule('pay', 'late')});

ask('INSERT INTO pay VALUES (8); SELECT risk_alert.drain()');
wait_until($node, q{SELECT had_rows FROM risk_alert.known_table WHERE relation = 'shops'::regclass});
ask('DELETE FROM shops');
let_expire();
ok(is_reported('event "8": .* has become empty'), 'a deadline waits for a referenced table that is being reloaded');
ask('INSERT INTO shops VALUES (1, true), (2, false)');
let_expire();
ok(wait_until($node, decisions(8), 'deny'), '  and goes by its new rows');
ask('UPDATE shops SET blocked = false');

# ---- triggers that fail ----

$holder->query_safe('BEGIN; LOCK seen');
ask(q{INSERT INTO pay VALUES
	(10, 'ASSERT false, ''no funds'';'), (11, 'RAISE query_canceled;'), (12, 'INSERT INTO entries VALUES (99);'),
	(13, 'DELETE FROM seen;'),
	(14, 'WHILE EXISTS (TABLE outage) LOOP BEGIN PERFORM pg_sleep(0.1); EXCEPTION WHEN query_canceled THEN END; END LOOP;'),
	(15, ''); GRANT SELECT ON outage TO app});
let_expire();
ok(wait_until($node, decisions(10), 'review ' x 5 . 'approve'), 'triggers that fail, wait or hang hold up no other payment');
ok(is_reported('The verdict cannot be written .event "10": no funds'), '  protection has the oldest one\'s error');
is(ask(q{SET ROLE risk_alert_monitor; SELECT cause ~ 'no funds' FROM risk_alert.protection_causes WHERE name = 'overdue_reviews'}),
	'f', '  but not for a role that may not read the table');
ask(q{SELECT risk_alert.deny_event('pay', id::text) FROM generate_series(10, 13) id});
ok(is_reported('takes too long.*event "14"'), '  it reports the one that hangs');
$holder->query_safe('COMMIT');

# the attempt would have 64 seconds
my $slow = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type ~ 'slow review'};
wait_until($node, $slow, 0);
ask(q{UPDATE risk_alert.review SET unfinished = 3, due_at = now() WHERE event_key = '14'});
wait_until($node, "$slow AND wait_event = 'PgSleep'", 1);
is(answer($holder, q{BEGIN; SET LOCAL lock_timeout = '40 s'; LOCK outage; DELETE FROM outage; COMMIT}), '',
	'  which gives way to a session that it blocks');
let_expire();
ok(wait_until($node, decisions(14), 'approve approve'), '  and is repeated until it ends');

# ---- an approval that has to wait ----

ask(q{SELECT risk_alert.alter_stream('pay', amount => 'shop'); INSERT INTO pay VALUES (16);
      UPDATE risk_alert.review SET due_at = due_at + '1 s'});
$holder->query_safe('BEGIN; UPDATE pay SET shop = 3 WHERE id = 16');
my $analyst = session($node);
begin($analyst, q{SELECT risk_alert.approve_event('pay', '16')});
wait_until($node, q{SELECT count(*) FROM pg_stat_activity WHERE wait_event_type = 'Lock' AND query ~ 'approve_event'}, '1');
$holder->query_safe('COMMIT');
like(outcome($analyst), qr/40001/, 'an approval notices a concurrent change of the amount, also after a postponed deadline');

# ---- a sanctions check that cannot run ----

ask(q{SELECT risk_alert.deny_event('pay', '16');
BEGIN;
SELECT risk_alert.add_sanctions_file('targets.simple.csv', E'id,schema,name,aliases,birth_date,countries,identifiers\n1,Company,BOREAS LINE,,,,');
SELECT risk_alert.load_sanctions('opensanctions');
COMMIT;
SELECT risk_alert.create_sanctions_rules('pay', 'payee');
INSERT INTO pay (id, payee) VALUES (20, 'Corner Bakery'); SELECT risk_alert.drain()});
$holder->query_safe('BEGIN; LOCK risk_alert.sanctioned_names');
like(answer($analyst, q{SET lock_timeout = '100ms'; SELECT risk_alert.approve_event('pay', '20')}), qr/ERROR:  55/,
	'an analyst cannot approve while the sanctions check cannot run');
let_expire();
ok(wait_until($node, q{SELECT obstacle FROM risk_alert.review WHERE event_key = '20'}, 'The rules cannot be evaluated'), '  nor can the deadline');
$_->quit foreach $holder, $analyst;
let_expire();
ok(wait_until($node, decisions(20), 'approve'), '  until it can');

done_testing();
