# "risk-alert-console follow" leads from a source without the extension to a watched table, as a role
# that is no superuser there, and the replicated rows replace those that decide() has stored.

use strict;
use warnings FATAL => 'all';

use Feed;
use IPC::Run;
use Readme;
use RiskAlert;
use Session;
use Test::More;

my ($source, $risk) = feed_nodes();
my @tables = ('--table' => 'payments', '--event-time' => 'at', '--key' => 'id', '--reserve' => '1 hour',
	'--table' => '"The shop"."it\'s"');
my $alerted = q{SELECT string_agg(event_key, ' ' ORDER BY event_key) FROM risk_alert.alert_events};
my $made = 'SELECT (SELECT count(*) FROM pg_publication) + (SELECT count(*) FROM pg_replication_slots)';

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', "SET ROLE app; $sql"); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }
sub run_follow { my (@options) = @_; return join ' ', follow($source, $risk, @options); }

sub decide
{
	my ($id, $card, $amount) = @_;
	return sql(qq{SELECT decision, duplicate FROM risk_alert.decide('payments', '{"id": "$id", "card": $card, "amount": $amount}')});
}

sub pay
{
	my ($id, $card, $amount) = @_;
	at_source("INSERT INTO payments (id, card, amount) VALUES ('$id', $card, $amount)");
	return;
}

at_source(q{
CREATE EXTENSION citext;
CREATE TYPE state AS ENUM ('new', 'paid');
CREATE DOMAIN euros AS numeric(10, 2);
CREATE TABLE payments (id citext, at timestamptz DEFAULT now(), card int NOT NULL, amount euros, shop int DEFAULT 1,
	states state[] DEFAULT '{new}', cents int GENERATED ALWAYS AS (amount * 100) STORED, PRIMARY KEY (id, at))
	PARTITION BY RANGE (at);
CREATE TABLE payments_now PARTITION OF payments FOR VALUES FROM (MINVALUE) TO ('2100-01-01');
INSERT INTO payments (id, at, card, amount) SELECT 'old' || n, now() - n * interval '1 s', 1000 + n, 600 FROM generate_series(1, 3000) n;
CREATE SCHEMA "The shop";
CREATE TABLE "The shop"."it's" (shop int PRIMARY KEY, "a ""name""" varchar(5));
ALTER TABLE "The shop"."it's" REPLICA IDENTITY FULL;
INSERT INTO "The shop"."it's" VALUES (1, 'one');
CREATE TABLE keyless (n int);
CREATE TABLE deferred (n int PRIMARY KEY DEFERRABLE);
CREATE TABLE nameless (n int PRIMARY KEY) PARTITION BY LIST (n);
CREATE TABLE nameless_1 PARTITION OF nameless DEFAULT;
ALTER TABLE nameless_1 REPLICA IDENTITY NOTHING;
CREATE TABLE hidden (n int PRIMARY KEY);
ALTER TABLE hidden ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
RESET ROLE;
CREATE TABLE others (n int PRIMARY KEY)});

# ---- obstacles ----

like(run_follow('--event-time' => 'at', '--table' => 'payments'), qr/^2 .*Usage/s, 'an option of a table must follow it');
like(run_follow(@tables, '--name' => 'a"b'), qr/^2 /, 'a name must be fit for a slot');
my $refusal = run_follow(map { ('--table' => $_) } qw(keyless deferred nameless hidden others payments_now));
like($refusal, qr/^1 .*$_/s, "refused: $_") foreach 'keyless has no primary key', 'deferred has no primary key',
  'ALTER TABLE nameless_1 REPLICA IDENTITY DEFAULT', 'hide rows of public.hidden', 'only the owner of public.others',
  'payments_now cannot be followed';
$source->safe_psql('postgres', 'ALTER ROLE app NOREPLICATION; CREATE ROLE rds_replication');
like(run_follow(@tables), qr/^1 .*hint: GRANT rds_replication TO "app"/s, 'a missing right is named');
$source->safe_psql('postgres', 'ALTER ROLE app REPLICATION');

my $script = run_follow(@tables, '--dry-run');
like($script, qr/^0 .*CREATE TABLE .*CREATE PUBLICATION .*CREATE SUBSCRIPTION/s, 'a dry run prints the statements');
unlike($script, qr/secret/, '  without the password');
is(at_source($made) . sql(q{SELECT to_regclass('payments')}), '0', 'nothing has been changed so far');

# ---- the copy ----

like(run_follow(@tables, '--prepare'), qr/^0 .*prepared payments/s, 'tables and streams can be prepared');
sql(q{
CREATE INDEX ON payments (card, at);
SELECT risk_alert.create_reference('payments', 's', '"The shop"."it''s"', 's.shop = event.shop');
SELECT risk_alert.create_feature('payments', 'spent', 'card', 'sum(amount)', '1 day',
	filter => $$risk_decision IS DISTINCT FROM 'deny'$$);
SELECT risk_alert.create_rule('payments', 'large', 'amount > 500 AND (shop IS NULL OR s.shop = 1)', 60);
SELECT risk_alert.create_rule('payments', 'daily_limit', 'spent > 1000', 100)});

# A lock in a trigger holds the copy of each table, so that payments fall before and after the snapshot
sql(q{
CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN PERFORM pg_advisory_xact_lock(TG_ARGV[0]::int); RETURN NULL; END$$;
CREATE TRIGGER hold BEFORE INSERT ON "The shop"."it's" EXECUTE FUNCTION hold(1);
CREATE TRIGGER hold BEFORE INSERT ON payments EXECUTE FUNCTION hold(2);
ALTER TABLE "The shop"."it's" ENABLE REPLICA TRIGGER hold;
ALTER TABLE payments ENABLE REPLICA TRIGGER hold});
my $holder = session($risk);
answer($holder, 'SELECT pg_advisory_lock(1), pg_advisory_lock(2)');
my $output = '';
my $running = do { local $ENV{PGPASSWORD} = $Feed::PASSWORD; IPC::Run::start(follow_command($source, $risk, @tables), '>&', \$output) };
foreach my $n (1, 2)
{
	wait_until($risk, "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = $n AND NOT granted", 1);
	pay("during$n", $n, 600);
	like(sql('SELECT cause FROM risk_alert.protection'), qr/not finished copying/, 'protection shows the copy') if $n == 2;
	answer($holder, "SELECT pg_advisory_unlock($n)");
}
$holder->quit;
ok($running->finish, 'the command succeeds') or diag($output);
like($output, qr/copying payments.*following payments/s, '  and has shown the copy');
caught_up($source, $risk);
is(sql($alerted), 'during1 during2', 'history raises no alert, and payments during the copy do');
is(sql('SELECT count(*), count(risk_reserved_until) FROM payments'), '3002|0', 'all rows are here, and none is a reservation');
is(sql('SELECT state, cause FROM risk_alert.protection'), 'protecting|', 'the stream is protecting');
pay('more', 1001, 401);
caught_up($source, $risk);
is(sql($alerted), 'during1 during2 more', 'history counts for features');

# ---- changes at the source ----

at_source(q{
ALTER TABLE payments ADD channel text DEFAULT 'web';
ALTER TYPE state ADD VALUE 'void';
CREATE TABLE payments_later PARTITION OF payments DEFAULT;
INSERT INTO payments (id, at, card, amount, states) VALUES ('later', '2101-01-01', 3, 1, '{void}');
UPDATE payments SET amount = 2 WHERE id = 'later';
DELETE FROM payments WHERE id = 'old2';
UPDATE "The shop"."it's" SET "a ""name""" = 'uno'});
caught_up($source, $risk);
is(sql(q{SELECT id, amount, states, "a ""name""" FROM payments JOIN "The shop"."it's" USING (shop) WHERE id IN ('later', 'old2')}),
	'later|2.00|{void}|uno', 'a new column, label and partition stop nothing, and writes at the source work');
like(run_follow(@tables), qr/^0 .*new column "channel"/s, 'running it again adds the column');
pay('web', 3, 1);
caught_up($source, $risk);
is(sql(q{SELECT channel FROM payments WHERE id = 'web'}), 'web', '  which is replicated from then on');

at_source('ALTER TABLE payments RENAME amount TO total');
like(run_follow(@tables), qr/^1 .*RENAME "amount" TO "total"/s, 'a renamed column that rules use is not taken for a new one');
at_source('ALTER TABLE payments RENAME total TO amount');

# ---- decision first ----

sql(q{SELECT risk_alert.alter_rule('payments', 'large', condition => 'amount > 500'); SELECT risk_alert.drop_reference('payments', 's')});
my $new_alerts = q{SELECT string_agg(event_key, ' ' ORDER BY event_key) FROM risk_alert.alert_events WHERE event_key ~ '^p'};
is(join(' ', decide('p1', 7, 600), decide('p2', 7, 401), decide('p3', 8, 10)), 'review|f deny|f approve|f',
	'a reservation counts before it is paid');
drain($risk);
my $scored = sql('SELECT scored FROM risk_alert.stat_streams');
pay('p1', 7, 600);
caught_up($source, $risk);
is(sql(q{SELECT amount, channel, risk_decision, risk_score, risk_reserved_until FROM payments WHERE id = 'p1'}), '600.00|web|review|60|',
	'the payment replaces the reservation, and keeps its decision');
is(sql($new_alerts) . ' ' . sql('SELECT scored FROM risk_alert.stat_streams'), "p1 p2 $scored", '  is not scored again');
is(decide('p1', 7, 600) . ' ' . decide('p4', 7, 400), 'review|t approve|f', '  answers a retry, and counts once');
pay('p3', 8, 900);
caught_up($source, $risk);
is(sql($new_alerts), 'p1 p2 p3', 'a payment that differs from what was decided is scored');

# p4 is not paid; p5 is, while the feed is down
decide('p5', 9, 10);
sql('ALTER SUBSCRIPTION risk_alert DISABLE');
wait_until($risk, 'SELECT count(pid) FROM pg_stat_subscription', 0);
pay('p5', 9, 10);
sql(q{UPDATE payments SET risk_reserved_until = now() WHERE risk_reserved_until IS NOT NULL});
is(sql(q{SELECT format('WITH d AS (%s RETURNING 1) SELECT count(*) FROM d', statement) FROM risk_alert_internal._voidings() \gexec}),
	0, 'nothing is voided while the feed is down');
sql('ALTER SUBSCRIPTION risk_alert ENABLE');
ok(wait_until($risk, q{SELECT string_agg(id || ' ' || risk_decision, ', ' ORDER BY id) FROM payments WHERE id IN ('p2', 'p4', 'p5')},
		'p2 deny, p5 approve'), 'afterwards only the reservation that was not paid is; a denied row stays');
is(decide('p6', 7, 400), 'approve|f', '  which frees its part of the limit');

# ---- the guide's trigger for an application that cannot change ----

my ($guide) = grep { $_->{text} =~ /CREATE FOREIGN TABLE/ } readme_blocks('doc/managed.md');
sql('CREATE ROLE checkout LOGIN IN ROLE risk_alert_scorer; GRANT SELECT, INSERT ON payments TO checkout');
$source->safe_psql('postgres', $guide->{text} =~ s/host '.*?'/host '@{[ $risk->host ]}', port '@{[ $risk->port ]}'/r
	  =~ s/dbname 'risk'/dbname 'postgres'/r =~ s/sslmode 'require'/sslmode 'disable'/r
	  =~ s/password '.*?'/password_required 'false'/r);
pay('f1', 20, 400);
like(eval { pay('f2', 20, 601) } // $@, qr/payment denied/, 'through postgres_fdw, the source refuses a payment');
pay('f3', 20, 600);
caught_up($source, $risk);
is(sql(q{SELECT string_agg(concat_ws(' ', id, risk_decision, risk_reserved_until), ', ' ORDER BY id) FROM payments WHERE card = 20}),
	'f1 approve, f3 review', '  and the others count once');

# ---- the end ----

at_source('ALTER TABLE payments_now REPLICA IDENTITY FULL');
ok(wait_until($risk, q{SELECT state, cause ~ 'UPDATE and DELETE fail at the source' FROM risk_alert.protection}, 'degraded|t'),
	'a replica identity that does not go with the column list is a cause');
run_follow(@tables);
is(at_source(q{UPDATE payments SET shop = 1 WHERE id = 'old1' RETURNING id}), 'old1',
	'  and running it again lets the source write');
at_source('ALTER TABLE payments_now REPLICA IDENTITY DEFAULT');
run_follow(@tables);

at_source('ALTER TABLE payments DROP channel CASCADE');
ok(wait_until($risk, q{SELECT state, cause ~ 'no longer publishes' FROM risk_alert.protection}, 'off|t'),
	'a table that a migration has removed from the publication is a cause');
like(run_follow(@tables), qr/^0 .*changes since then are missing/s, '  and running it again says what was lost');
ok(wait_until($risk, 'SELECT state FROM risk_alert.protection', 'protecting'), '  and mends the rest');

sql('CREATE DATABASE second');
like(run_follow(@tables, '--database' => $risk->connstr('second')), qr/^1 .*another --name/s, 'a second risk server needs another name');
sql('DROP SUBSCRIPTION risk_alert');
like(sql('SELECT state, cause FROM risk_alert.protection'), qr/^off\|no subscription feeds/, 'a dropped subscription is a cause');
like(run_follow(@tables), qr/^1 .*TRUNCATE/s, 'a table that has rows is not copied into');
like(run_follow('--drop'), qr/^0 $/, 'following can be ended');
is(at_source($made) . sql('SELECT state FROM risk_alert.protection'), '0protecting', '  and leaves nothing at the source');

at_source('ALTER TABLE nameless_1 REPLICA IDENTITY DEFAULT');
is(join(' ', map { (follow($source, $risk, '--table' => 'nameless', @$_))[0], at_source($made) } [], ['--drop']), '0 2 0 0',
	'--drop removes the slot of a running subscription');

$_->stop foreach $risk, $source;
done_testing();
