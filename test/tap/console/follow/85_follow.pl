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
my $names = q{SELECT string_agg(name, ' ' ORDER BY name) FROM risk_alert.protection_causes};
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
ALTER TABLE public.nameless_1 REPLICA IDENTITY NOTHING;
CREATE TABLE hidden (n int PRIMARY KEY);
ALTER TABLE hidden ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY;
RESET ROLE;
CREATE TABLE others (n int PRIMARY KEY)});

# ---- obstacles ----

like(run_follow('--event-time' => 'at', '--table' => 'payments'), qr/^2 .*Usage/s, 'an option of a table must follow it');
like(run_follow(@tables, '--name' => 'a"b'), qr/^2 /, 'a name must be fit for a slot');
my $refusal = run_follow(map { ('--table' => $_) } qw(keyless deferred nameless hidden others payments_now));
like($refusal, qr/^1 .*$_/s, "refused: $_") foreach 'keyless has no primary key', 'deferred has no primary key',
  'ALTER TABLE public.nameless_1 REPLICA IDENTITY DEFAULT', 'hide rows of public.hidden', 'only the owner of public.others',
  'payments_now cannot be followed';
$source->safe_psql('postgres', 'ALTER ROLE app NOREPLICATION; CREATE ROLE rds_replication');
like(run_follow(@tables), qr/^1 .*hint: GRANT rds_replication TO "app"/s, 'a missing right is named');
$source->safe_psql('postgres', 'ALTER ROLE app REPLICATION');

# From PostgreSQL 19 on, the rest of this file runs with wal_level = replica
$source->safe_psql('postgres', 'ALTER SYSTEM SET wal_level = replica');
$source->restart;
if ($source->pg_version < 19)
{
	like(run_follow(@tables), qr/^1 .*wal_level is not logical/s, 'before PostgreSQL 19, wal_level must be logical');
	$source->safe_psql('postgres', 'ALTER SYSTEM RESET wal_level');
	$source->restart;
}

my $script = run_follow(@tables, '--dry-run');
like($script, qr/^0 .*CREATE TABLE .*CREATE PUBLICATION .*CREATE SUBSCRIPTION/s, 'a dry run prints the statements');
unlike($script, qr/secret/, '  without the password');
is(at_source($made) . sql(q{SELECT to_regclass('payments')}), '0', 'nothing has been changed so far');

like(run_follow('--table' => 'payments', '--event-time' => 'at', '--reserve' => '10'), qr/^1 .*no unit/s, 'a time needs a unit');
at_source('CREATE PUBLICATION theirs');
like(run_follow(@$_, '--name' => 'theirs'), qr/^1 .*has not made/s, "another's publication is left alone") foreach \@tables, ['--drop'];
at_source('DROP PUBLICATION theirs');

# ---- the copy ----

sql(q{CREATE FUNCTION public.format(text, interval) RETURNS text LANGUAGE plpgsql AS $$BEGIN RAISE 'called'; END$$});
like(run_follow(@tables, '--prepare'), qr/^0 .*prepared payments/s, 'tables and streams can be prepared, whatever is in the search path');
like(sql('SELECT state, cause FROM risk_alert.protection'), qr/^off\|no subscription feeds/, '  and are not protected yet');
like(sql(q{SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgname = 'risk_alert_screen'}), qr/timeout=1000ms.*on_failure=closed/,
	'  and the screen fails closed');
extend_screen_timeout($risk, 'payments');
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
my $open = session($source);
answer($open, q{SET ROLE app; BEGIN; INSERT INTO payments (id, card, amount) VALUES ('before', 4, 600)});
$source->safe_psql('postgres', 'GRANT pg_read_all_stats TO app');
my $output = '';
my $running = do { local $ENV{PGPASSWORD} = $Feed::PASSWORD; IPC::Run::start(follow_command($source, $risk, @tables), '>&', \$output) };
wait_until($source, 'SELECT count(*) FROM pg_replication_slots', 1);
answer($open, 'COMMIT');
foreach my $n (1, 2)
{
	wait_until($risk, "SELECT count(*) FROM pg_locks WHERE locktype = 'advisory' AND objid = $n AND NOT granted", 1);
	pay("during$n", $n, 600);
	like(sql('SELECT cause FROM risk_alert.protection'), qr/not finished copying/, 'protection shows the copy') if $n == 2;
	wait_for { $running->pump_nb; $output =~ /copying public.payments/ } 'the command to see the copy' if $n == 2;
	answer($holder, "SELECT pg_advisory_unlock($n)");
}
$holder->quit;
ok($running->finish, 'the command succeeds') or diag($output);
like($output, qr/copying public.payments.*following payments/s, '  and has shown the copy');
caught_up($source, $risk);
is(sql($alerted), 'before during1 during2', 'history raises no alert; an open transaction and payments during the copy do');
is(sql('SELECT count(*), count(risk_reserved_until) FROM payments'), '3003|0', 'all rows are here, and none is a reservation');
is(sql('SELECT state, cause FROM risk_alert.protection'), 'protecting|', 'the stream is protecting');
pay('more', 1001, 401);
caught_up($source, $risk);
is(sql($alerted), 'before during1 during2 more', 'history counts for features');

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

at_source(q{ALTER TABLE "The shop"."it's" RENAME "a ""name""" TO label});
sql(q{ALTER TABLE "The shop"."it's" ADD note text; COMMENT ON COLUMN "The shop"."it's".note IS 'local'});
at_source(q{ALTER TABLE "The shop"."it's" ADD frozen bool DEFAULT true; INSERT INTO "The shop"."it's" VALUES (2, 'two', false)});
is((follow($source, $risk, @tables))[0] . sql(q{SELECT string_agg(label || frozen, ' ' ORDER BY shop) FROM "The shop"."it's"}),
	'0unotrue twofalse', 'a renamed column of a referenced table keeps its values, and a new one is filled');

at_source(q{ALTER PUBLICATION risk_alert SET TABLE payments, "The shop"."it's"; ALTER TABLE payments ALTER card TYPE bigint;
	ALTER TABLE "The shop"."it's" ALTER shop TYPE bigint});
like(run_follow(@tables), qr/^0 /, 'wider columns are followed');
is(sql(q{SELECT pg_typeof(card), pg_typeof(s.shop) FROM payments, "The shop"."it's" s LIMIT 1}), 'bigint|bigint', '  in both kinds of table');

# ---- triggers that were turned off and on ----

my $toggle = 'ALTER TABLE %1$s DISABLE TRIGGER ALL; ALTER TABLE %1$s ENABLE TRIGGER ALL;';
sql('DROP TRIGGER hold ON payments; DROP TRIGGER hold ON "The shop"."it\'s";' . join '', map { sprintf $toggle, $_ } 'payments', '"The shop"."it\'s"');
ok(wait_until($risk, $names, ''), 'ENABLE TRIGGER ALL needs no repair');
sql(q{ALTER TABLE payments ENABLE TRIGGER risk_alert_capture, ENABLE TRIGGER risk_alert_confirm;
	ALTER TABLE "The shop"."it's" ENABLE TRIGGER risk_alert_reference});
ok(wait_until($risk, $names, 'feed_trigger reference subscription'), 'triggers that have become ordinary are causes');
is(sql(q{SELECT remedy FROM risk_alert.protection_causes WHERE name = 'feed_trigger'}),
	'ALTER TABLE public.payments ENABLE REPLICA TRIGGER risk_alert_confirm', '  whose remedy keeps the screen');
run_follow(@tables);
ok(wait_until($risk, $names, ''), '  and running it again mends them');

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

sql(q{ALTER TABLE payments ADD device text; COMMENT ON COLUMN payments.device IS 'local';
	SELECT risk_alert.decide('payments', '{"id": "q1", "card": 30, "amount": 1001, "device": "d"}')});
pay('q1', 30, 1001);
caught_up($source, $risk);
is(sql(q{SELECT device FROM payments WHERE id = 'q1'}), 'd', 'a payment leaves a column alone that the source lacks');
is(decide('q1', 30, 1001) . ' ' . decide('q2', 30, 1), 'deny|t deny|f', 'a denied payment that is made anyway counts');
is(sql(q{SELECT raised, added, known FROM risk_alert.rescan('payments', filter => $$id = 'p1'$$)}), '0|0|1',
	'a rescan knows a payment by the alert of its reservation');

decide('filtered', 60, 1);
at_source(q{ALTER PUBLICATION risk_alert SET TABLE payments WHERE (at IS NULL), "The shop"."it's"});
like(eval { decide('unknown', 61, 1) } // $@, qr/does not publish all its changes/, 'decide() fails behind a row filter');
pay('filtered', 60, 1);
sql(q{UPDATE payments SET risk_reserved_until = now() WHERE id = 'filtered'});
wait_until($risk, $names, 'feed_filter');
like(sql('SELECT statement FROM risk_alert_internal._voidings()') . sql(q{SELECT id FROM payments WHERE card = 60}), qr/-infinity.*filtered$/,
	'a reservation is not voided behind a row filter');
like(run_follow(@tables) . at_source('SELECT count(rowfilter) FROM pg_publication_tables'), qr/^0 .*keeps its row filter.*1$/s,
	'  which the command keeps, with a warning');
at_source(q{ALTER PUBLICATION risk_alert SET TABLE payments, "The shop"."it's"});
wait_until($risk, $names, 'feed_gap');
is(sql('SELECT count(*) FROM risk_alert_internal._voidings()'), 0, '  nor after the filter is gone');
sql(sql('SELECT remedy FROM risk_alert.protection'));
run_follow(@tables);

sql(q{SELECT risk_alert.decide('payments', '{"id": "k1", "card": 40, "amount": 600, "channel": "app", "shop": 2}')});
my $kept = q{SELECT channel, shop, amount, risk_result -> 'kept' FROM payments WHERE id = 'k1'};
at_source(q{INSERT INTO payments (id, at, card, amount, channel) VALUES ('k1', now() - interval '2 days', 40, 600, NULL)});
caught_up($source, $risk);
is(decide('k2', 40, 401), 'deny|f', "a payment's earlier time does not lift a limit");
at_source(q{UPDATE payments SET shop = NULL WHERE id = 'k1'});
caught_up($source, $risk);
is(decide('k3', 40, 401), 'deny|f', '  nor does an UPDATE bring that time');
is(sql($kept), 'app||600.00|["channel"]', '  which keeps a value that only the reservation had, and erases one of the source');
is(sql(q{SELECT duplicate FROM risk_alert.decide('payments', '{"id": "k1", "card": 40, "amount": 600, "channel": "app"}')}), 't',
	'  so a retry is recognized');
at_source(q{UPDATE payments SET at = now() + interval '2 days', channel = 'shop' WHERE id = 'k1'});
caught_up($source, $risk);
is(decide('k4', 40, 401) . ' ' . sql($kept), 'deny|f shop||600.00|["channel"]', 'a time in the future lifts no limit; other values arrive');
sql(q{INSERT INTO payments (id, at, card, amount) VALUES ('k5', now() - interval '2 days', 41, 1001)});
pay('k5', 41, 1001);
caught_up($source, $risk);
is(decide('k6', 41, 1), 'deny|f', 'a payment long after its denial counts from when it is made');

# ---- the guide's screen that locks only cards ----

my ($narrow) = grep { $_->{text} =~ /entities =>/ } readme_blocks('doc/exact/feeds.md');
sql(q{CREATE INDEX ON payments (shop, at);
	SELECT risk_alert.create_feature('payments', 'sold', 'shop', 'count(*)', '1 day');
	SELECT risk_alert.create_rule('payments', 'shop_limit', 'sold > 1000000', 100)});
sql($narrow->{text});
like(run_follow(@tables), qr/^0 /, "the command accepts the guide's screen");
my $slow = session($risk);
answer($slow, q{BEGIN; SELECT risk_alert.decide('payments', '{"id": "s1", "card": 50, "amount": 1, "shop": 3}')});
is(sql(q{SELECT decision FROM risk_alert.decide('payments', '{"id": "s2", "card": 51, "amount": 1, "shop": 3}')}), 'approve',
	'  and keeps it, so an open transaction gets no other card of its shop denied');
$slow->quit;
sql(q{SELECT risk_alert.drop_rule('payments', 'shop_limit'); SELECT risk_alert.drop_feature('payments', 'sold')});

# ---- a trigger at the source that asks through postgres_fdw, as the manual of 0.6 showed ----

sql('CREATE ROLE checkout LOGIN IN ROLE risk_alert_scorer; GRANT SELECT, INSERT ON payments TO checkout');
$source->safe_psql('postgres', <<'SQL', extra_params => [ '-v', 'host=' . $risk->host, '-v', 'port=' . $risk->port ]);
CREATE EXTENSION postgres_fdw;
CREATE SERVER risk FOREIGN DATA WRAPPER postgres_fdw
    OPTIONS (host :'host', port :'port', dbname 'postgres', sslmode 'disable');
CREATE USER MAPPING FOR app SERVER risk OPTIONS (user 'checkout', password_required 'false');
CREATE FOREIGN TABLE public.risk_payments (id text, card int, amount numeric, risk_decision text)
    SERVER risk OPTIONS (table_name 'payments');
GRANT SELECT, INSERT ON public.risk_payments TO app;

CREATE FUNCTION ask_risk() RETURNS trigger LANGUAGE plpgsql AS $$
DECLARE
    decision text;
BEGIN
    -- a retry after a failed COMMIT finds its first reservation
    SELECT risk_decision INTO decision FROM public.risk_payments
     WHERE id = NEW.id AND (card, amount) IS NOT DISTINCT FROM (NEW.card, NEW.amount);
    IF decision IS NULL THEN
        INSERT INTO public.risk_payments (id, card, amount) VALUES (NEW.id, NEW.card, NEW.amount)
            RETURNING risk_decision INTO decision;
    END IF;
    IF decision = 'deny' THEN
        RAISE 'payment denied' USING ERRCODE = 'RA001';
    END IF;
    RETURN NULL;
END $$;
CREATE TRIGGER ask_risk AFTER INSERT ON payments FOR EACH ROW EXECUTE FUNCTION ask_risk();
SQL
pay('f1', 20, 400);
like(eval { pay('f2', 20, 601) } // $@, qr/payment denied/, 'through postgres_fdw, the source refuses a payment');
sql(q{INSERT INTO payments (id, card, amount) VALUES ('f3', 20, 600)});    # as a failed COMMIT leaves it
like(eval { pay('f3', 20, 700) } // $@, qr/duplicate key/, '  and one that differs from its reservation');
at_source(q{SET search_path = ''; INSERT INTO public.payments (id, card, amount) VALUES ('f3', 20, 600)});
caught_up($source, $risk);
is(sql(q{SELECT string_agg(concat_ws(' ', id, risk_decision, risk_reserved_until), ', ' ORDER BY id) FROM payments WHERE card = 20}),
	'f1 approve, f3 review', '  and the others count once, also a retry');

# ---- the end ----

run_follow(@tables[ 0 .. 7 ], '--without' => 'states', @tables[ 8, 9 ]);
at_source('ALTER TABLE payments_now REPLICA IDENTITY FULL');
ok(wait_until($risk, q{SELECT state, cause ~ 'UPDATE and DELETE fail at the source' FROM risk_alert.protection}, 'degraded|t'),
	'a replica identity that does not go with the column list is a cause');
like(run_follow(@tables), qr/^1 .*cannot be left out/s, '  which the command does not give up unasked');
run_follow(@tables[ 0 .. 7 ], '--without' => '', @tables[ 8, 9 ]);
is(at_source(q{UPDATE payments SET shop = 1 WHERE id = 'old1' RETURNING id}), 'old1',
	'  and running it again lets the source write');
at_source('ALTER TABLE payments_now REPLICA IDENTITY DEFAULT');
run_follow(@tables[ 0 .. 7 ], '--without' => 'states', @tables[ 8, 9 ]);

at_source('ALTER TABLE payments DROP channel CASCADE');
ok(wait_until($risk, q{SELECT state, cause ~ 'no longer publishes' FROM risk_alert.protection}, 'off|t'),
	'a table that a migration has removed from the publication is a cause');
like(run_follow(@tables), qr/^0 .*changes since then are missing/s, '  and running it again says what was lost');
ok(wait_until($risk, $names, 'feed_gap'), '  and only that remains a cause');

sql('CREATE DATABASE second');
like(run_follow(@tables, '--database' => $risk->connstr('second')), qr/^1 .*another --name/s, 'a second risk server needs another name');
like(run_follow('--drop', '--database' => $risk->connstr('second')), qr/^1 .*leave out --database/s, '  and cannot drop the slot');
like(run_follow('--drop', '--source' => $source->connstr('template1')), qr/^1 .*Correct --source/s, 'a wrong source drops nothing');
is(at_source($made) . sql('SELECT count(*) FROM pg_subscription'), '21', '  so all is still there');
sql('DROP SUBSCRIPTION risk_alert');
like(sql('SELECT state, cause FROM risk_alert.protection'), qr/^off\|no subscription feeds/, 'a dropped subscription is a cause');
like(run_follow(@tables), qr/^1 .*TRUNCATE/s, 'a table that has rows is not copied into');
like(run_follow('--drop'), qr/^0 $/, 'following can be ended');
is(at_source($made) . sql('SELECT state FROM risk_alert.protection'), '0off', '  which leaves nothing at the source, and is a cause');

sql(q{TRUNCATE payments, "The shop"."it's"});
at_source(q{DROP TRIGGER ask_risk ON payments; DELETE FROM payments WHERE id ~ '^old' OR id IN ('later', 'k1')});
my $all_scored = sql('SELECT count(*) FROM risk_alert.alert_events');
sql(q{INSERT INTO payments (id, card, amount) VALUES ('again', 30, 1)});
pay('again', 30, 1);
like(run_follow(@tables), qr/^0 /, 'beginning again keeps a reservation');
caught_up($source, $risk);
is(sql(q{SELECT risk_decision, risk_reserved_until, (SELECT count(*) FROM risk_alert.alert_events) FROM payments WHERE id = 'again'}),
	"approve||$all_scored", '  and scores no earlier payment again');
ok(wait_until($risk, $names, ''), '  and closes the gap');
is(run_follow('--drop') . at_source($made), '0 0', '--drop removes the slot of a running subscription');

# ---- times without a zone, and an interrupted start ----

my @local = ('--table' => 'orders', '--event-time' => 'madeAt');
at_source(q{
RESET ROLE;
REVOKE pg_read_all_stats FROM app;
ALTER ROLE app SET TimeZone = 'America/New_York';
SET TimeZone = 'America/New_York';
SET ROLE app;
CREATE TABLE orders (id int PRIMARY KEY, "madeAt" timestamp DEFAULT now(), card int, note text);
INSERT INTO orders VALUES (1, now() - interval '5 hours'), (2, now() - interval '2 hours')});
like(run_follow(@local, '--reserve' => '1 hour'), qr/^1 .*seems to hold local time/s, 'reservations are refused beside local times');
run_follow(@local, '--prepare');
sql(q{SELECT risk_alert.create_rule('orders', 'any', 'id <> 2', 60); SELECT risk_alert.add_screen('orders')});

answer($open, q{SET TimeZone = 'America/New_York'; BEGIN; INSERT INTO orders VALUES (3)});
$running = do { local $ENV{PGPASSWORD} = $Feed::PASSWORD; IPC::Run::start(follow_command($source, $risk, @local), '>&', \$output) };
wait_until($source, 'SELECT count(pg_cancel_backend(active_pid)) FROM pg_replication_slots', 1);
$running->finish;
wait_until($source, 'SELECT count(*) FROM pg_replication_slots', 0);
like($output, qr/age of an open transaction is hidden/, "another role's transaction gets a margin");
answer($open, 'COMMIT');
$open->quit;
like(run_follow(@local), qr/^0 .*creating the slot/s, 'a run that ended without a slot is continued');
caught_up($source, $risk);
is(sql(q{SELECT string_agg(event_key, ' ') FROM risk_alert.alert_events WHERE event_key ~ '^\d'}), 3,
	'  and scores a payment whose local time is behind UTC');

at_source(q{ALTER TABLE orders ALTER "madeAt" SET DEFAULT now() AT TIME ZONE 'UTC'});
push @local, '--reserve' => '1 hour';
like(run_follow(@local), qr/^1 .*does not fill risk_decision/s, 'reservations are refused beside another screen');
sql(q{SELECT risk_alert.drop_screen('orders')});
run_follow(@local);
extend_screen_timeout($risk, 'orders');
is(sql(q{SET TimeZone = 'Asia/Tokyo'; INSERT INTO orders (id) VALUES (4) RETURNING "madeAt" = now() AT TIME ZONE 'UTC'}), 't',
	'the time of a reservation is UTC');
at_source(q{INSERT INTO orders VALUES (4, '2001-01-01')});
caught_up($source, $risk);
is(sql(q{SELECT "madeAt" > '2002-01-01', risk_reserved_until FROM orders WHERE id = 4}), 't|', '  and the payment keeps it');

sql(q{
CREATE INDEX ON orders (card, "madeAt");
SELECT risk_alert.create_feature('orders', 'recent', 'card', 'count(*)', '1 hour');
SELECT risk_alert.create_rule('orders', 'one_an_hour', 'recent > 1', 100);
SELECT risk_alert.decide('orders', '{"id": -1, "card": 1}')});
at_source(q{INSERT INTO orders VALUES (-1, now() AT TIME ZONE 'America/New_York', 1);
	UPDATE orders SET note = 'shipped' WHERE id = -1; UPDATE orders SET "madeAt" = '2001-01-01' WHERE id = 1});
caught_up($source, $risk);
is(sql(q{SELECT decision, note FROM risk_alert.decide('orders', '{"id": -2, "card": 1}'), orders WHERE id = -1}), 'deny|shipped',
	'  also through an UPDATE, so a local time lifts no limit');
is(sql(q{SELECT "madeAt" = '2001-01-01' FROM orders WHERE id = 1}), 't', '  whereas a row without a reservation takes any time');

my $local_time = q{SELECT count(*) FROM risk_alert.protection_causes WHERE name = 'local_time'};
my $id = 100;
my $order = sub {
	my ($time) = @_;
	at_source('INSERT INTO orders VALUES (' . $id++ . ", $time)");
	return;
};
at_source(q{INSERT INTO orders SELECT n, now() AT TIME ZONE 'UTC' - interval '2 hours' FROM generate_series(50, 99) n});
$order->("now() AT TIME ZONE 'UTC' - interval '$_ hours'") foreach 3 .. 6;
caught_up($source, $risk);
is(sql($local_time), 0, 'history at whole hours is not taken for local times');
$order->(q{now() AT TIME ZONE 'Asia/Kathmandu'}) foreach 1 .. 3;
ok(wait_until($risk, $local_time, 1), 'local times east of UTC without a reservation are a cause');
at_source(q{INSERT INTO orders SELECT 1000 + n, now() AT TIME ZONE 'UTC' - n * interval '10 s' FROM generate_series(1, 1000) n});
ok(wait_until($risk, $local_time, 0), '  whereas history refutes them');

# A new worker has forgotten that load, as the old one would after some minutes
$risk->restart;
wait_for { $order->("now() AT TIME ZONE '$_'") foreach 'UTC', 'America/Los_Angeles'; sql($local_time) } 'the cause local_time';
like(sql(q{SELECT remedy FROM risk_alert.protection_causes WHERE name = 'local_time'}), qr/accept_cause/,
	'so are those west of UTC among correct ones');
sql(q{SELECT risk_alert.accept_cause('orders', 'local_time')});

my $trigger = q{SELECT pg_get_triggerdef(oid), tgenabled FROM pg_trigger WHERE tgname = 'risk_alert_confirm' AND tgrelid = 'orders'::regclass};
my $keeping = sql($trigger);
foreach my $part (' OR UPDATE', ", 'madeAt'")
{
	sql($keeping =~ s/CREATE/CREATE OR REPLACE/r =~ s/$part//r =~ s/\|R$/; ALTER TABLE orders ENABLE REPLICA TRIGGER risk_alert_confirm/r);
	sql(sql(q{SELECT remedy FROM risk_alert.protection_causes WHERE name = 'feed_time'}));
	is(sql($trigger), $keeping, "a trigger without \"$part\" is a cause, whose remedy works");
}

# ---- a rebuilt table, and another key ----

at_source(q{
ALTER PUBLICATION risk_alert SET (publish = 'update');
ALTER TABLE orders RENAME TO orders_old;
CREATE TABLE orders (LIKE orders_old INCLUDING ALL)});
ok(wait_until($risk, q{SELECT state FROM risk_alert.protection WHERE stream = 'orders'}, 'off'), 'a table that the source has rebuilt is a cause');
like(run_follow(@local), qr/^0 .*orders_old leaves the publication.*left out some kinds/s, 'a rebuilt table replaces the old one');
at_source('INSERT INTO orders VALUES (5)');
ok(wait_until($risk, 'SELECT count(*) FROM orders WHERE id = 5', 1), '  and its inserts are published again');

at_source('ALTER TABLE orders ADD id2 bigserial, DROP CONSTRAINT orders_pkey1, ADD PRIMARY KEY (id2)');
my ($rekey) = run_follow(@local) =~ /^1 .*another key.*(TRUNCATE [^\n]*)/s;
is(at_source('UPDATE orders SET id = 6 RETURNING id'), 6, 'another key is refused, but the source can write');
run_follow('--drop');
sql($rekey);
like(run_follow(@local), qr/^0 /, '  and the remedy works');
at_source('UPDATE orders SET id = 7; INSERT INTO orders VALUES (8)');
caught_up($source, $risk);
is(sql(q{SELECT string_agg(id::text, ' ' ORDER BY id) FROM orders}), '7 8', '  so that changes arrive');
ok(wait_until($risk, q{SELECT state FROM risk_alert.protection WHERE stream = 'orders'}, 'protecting'), '  and the gap is closed');
is(sql(q{SELECT duplicate FROM risk_alert.decide('orders', '{"id": 0, "id2": 0}')}), 'f', '  and decide() goes on');

sql('ALTER TABLE orders ADD CHECK (id < 9)');
at_source('INSERT INTO orders VALUES (9)');
like(run_follow(@local), qr/^1 .*the feed fails/s, 'the command does not succeed while the feed fails');

# ---- a trigger made by hand, which names times that the payment lacks ----

$source->safe_psql('postgres', 'CREATE TABLE bare (id int PRIMARY KEY, at timestamptz); CREATE PUBLICATION bare FOR TABLE bare');
sql(qq{CREATE TABLE bare (id int PRIMARY KEY, at timestamptz, reviewed timestamptz, until timestamptz, outcome text);
	CREATE TRIGGER confirm BEFORE INSERT ON bare FOR EACH ROW EXECUTE FUNCTION risk_alert.confirm('until', 'outcome', 'at', 'reviewed');
	ALTER TABLE bare ENABLE REPLICA TRIGGER confirm;
	INSERT INTO bare VALUES (1, '2020-01-01Z', NULL, 'infinity', 'approve');
	CREATE SUBSCRIPTION bare CONNECTION \$\$@{[ $source->connstr('postgres') ]}\$\$ PUBLICATION bare WITH (copy_data = false)});
$source->safe_psql('postgres', 'INSERT INTO bare VALUES (1, NULL)');
wait_until($risk, 'SELECT until IS NULL FROM bare');
is(sql(q{SELECT at = '2020-01-01Z', reviewed FROM bare}), 't|', 'NULL in a named time leaves that time as it is');

$_->stop foreach $risk, $source;
done_testing();
