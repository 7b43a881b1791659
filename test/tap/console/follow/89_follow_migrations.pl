# Following a table harms nothing at its source, and rows that are missing or differ are found and copied.

use strict;
use warnings FATAL => 'all';

use Feed;
use RiskAlert;
use Test::More;

my ($source, $risk) = feed_nodes();
my @tables = ('--table' => 'payments', '--event-time' => 'at', '--reserve' => '1 hour', '--table' => 'shops');
my $causes = q{SELECT string_agg(concat_ws(' ', name, object), ', ' ORDER BY name, object) FROM risk_alert.protection_causes};
my $alerted = q{SELECT string_agg(event_key, ' ' ORDER BY event_key::int) FROM risk_alert.alert_events};

sub at_source { my ($sql) = @_; return $source->safe_psql('postgres', "SET ROLE app; SET statement_timeout = 0; $sql"); }
sub sql { my ($sql) = @_; return $risk->safe_psql('postgres', $sql); }
sub run_follow { my (@options) = @_; return join ' ', follow($source, $risk, @options); }
sub refusal { my ($event) = @_; return ($risk->psql('postgres', "SELECT risk_alert.decide('payments', '$event')"))[2]; }

at_source(q{
CREATE COLLATION nocase (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE TYPE tier AS ENUM ('normal', 'risky');
CREATE DOMAIN quantity AS int CHECK (VALUE > 0);
CREATE DOMAIN grade AS text CHECK (VALUE IN ('LOW', 'HIGH VALUE'));
CREATE FUNCTION public.format(text, name, name) RETURNS text RETURN 'not the built-in function';
CREATE FUNCTION is_even(int) RETURNS bool IMMUTABLE RETURN $1 % 2 = 0;
CREATE TABLE payments (id int PRIMARY KEY, at timestamptz DEFAULT now(), amount numeric CHECK (amount > 0), items quantity,
	"g')) --" grade, status text DEFAULT 'new' CHECK (status IS NOT NULL),
	email text COLLATE nocase, shop int DEFAULT 1, memo varchar(20), meta json, legacy text, pairs int CONSTRAINT even CHECK (is_even(pairs)));
CREATE TABLE shops (id int PRIMARY KEY, tier tier, secret text);
INSERT INTO payments (id, at, amount) SELECT -n, now() - n * interval '1 hour', 10 FROM generate_series(1, 500) n;
INSERT INTO shops VALUES (1, 'normal', 'x'), (2, 'risky', 'y');
RESET ROLE;
ALTER ROLE app SET statement_timeout = '1h'});

# ---- what is kept ----

like(run_follow(@tables), qr/^1 .*constraint "even" .* cannot be applied/s, 'a constraint on a number that cannot be kept is refused');
at_source('ALTER TABLE payments DROP pairs');
like(run_follow(@tables, '--without' => 'id'), qr/^1 .*--without names the key/s, 'a key cannot be left out');
like(run_follow(@tables, '--without' => 'secret'), qr/^0 .*leaving out columns of "public"."shops" puts a column list/s,
	'another column can, and the command says what that costs');
is(sql(q{SELECT risk_alert_internal._ask_source(oid, $$SELECT to_jsonb(current_setting('statement_timeout'))$$, false) FROM pg_subscription}),
	'"0"', "the subscription's connections have no timeout");
extend_screen_timeout($risk, 'payments');
sql(q{
SELECT risk_alert.create_reference('payments', 's', 'shops', 's.id = event.shop');
SELECT risk_alert.create_rule('payments', 'large', 'amount > 1000', 60);
SELECT risk_alert.create_rule('payments', 'risky', $$s.tier = 'high'$$, 60)});
like(refusal('{"id": 1, "amount": -5}') . refusal('{"id": 1, "amount": 5, "items": 0}'), qr/(violates check constraint.*){2}/s,
	'constraints of the table and of domains guard reservations');
is(refusal(q{{"id": 7, "amount": 5, "g'')) --": "HIGH VALUE"}}), '', '  with their literals, and not for a missing default');
sql('DELETE FROM payments WHERE id = 7');
at_source(q{ALTER TABLE payments DROP CONSTRAINT payments_amount_check; INSERT INTO payments (id, amount, email) VALUES (1, -5, 'Ann')});
caught_up($source, $risk);
is(sql(q{SELECT id FROM payments WHERE email = 'ANN'}), 1, '  but not replicated rows; and a collation is kept');

# ---- migrations ----

at_source('ALTER PUBLICATION risk_alert SET TABLE payments (id, at, amount, items, "g\')) --", status, email, shop, memo, meta, legacy),
	shops (id, tier)');
run_follow(@tables);
is(at_source('SELECT string_agg(prrelid::regclass::text, chr(32)) FROM pg_publication_rel WHERE prattrs IS NOT NULL'), 'shops',
	'a run removes the column list of 0.4, and remembers what is left out');
is(refusal('{"id": 2, "amount": -5}'), '', '  and follows the constraints');
at_source(q{
ALTER TABLE payments ALTER memo TYPE varchar(200), DROP legacy CASCADE, REPLICA IDENTITY FULL;
ALTER TABLE payments ADD channel text DEFAULT 'web', ADD tags int[];
INSERT INTO payments (id, amount, tags) VALUES (3, 5000, '{1}');
BEGIN;
ALTER TABLE payments ADD "for a while" int;
INSERT INTO payments (id, amount, "for a while") VALUES (4, 5000, 1);
UPDATE payments SET memo = 'seen' WHERE id = 3;
ALTER TABLE payments DROP "for a while";
COMMIT;
INSERT INTO payments (id, amount) VALUES (5, 5000)});
ok(wait_until($risk, $alerted, '3 4 5'), 'migrations succeed, and the feed resumes by itself, also for a column that is gone again');
is(sql('SELECT pg_typeof(tags), channel, memo FROM payments WHERE id = 3'), 'integer[]|web|seen', '  with the new columns');
ok(wait_until($risk, $causes, ''), '  and without a cause');
sql('ALTER TABLE payments DROP legacy');

# ---- the comparison ----

at_source(q{ALTER TYPE tier RENAME VALUE 'risky' TO 'high'; ALTER TABLE payments ALTER amount TYPE numeric USING amount * 100});
ok(wait_until($risk, $causes, 'feed_rows public.payments, feed_rows public.shops'), 'changes that are not replicated are found');
like(run_follow(@tables), qr/^0 .*copied 504 rows of payments.*copied 1 rows of shops/s, '  and the remedy copies the rows');
is(sql('SELECT sum(amount) FROM payments WHERE id <> 2') . sql($causes), at_source('SELECT sum(amount) FROM payments'),
	'  which ends the cause');

sql('
CREATE FUNCTION lose() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN RETURN NULL; END$$;
CREATE TRIGGER lose BEFORE INSERT ON payments FOR EACH ROW EXECUTE FUNCTION lose(); ALTER TABLE payments ENABLE REPLICA TRIGGER lose;
DELETE FROM payments WHERE id < -400');
at_source('INSERT INTO payments (id, amount, shop) VALUES (6, 1, 2)');
ok(wait_until($risk, $causes, 'feed_rows public.payments'), 'a payment that was lost on the way is found');
sql('DROP TRIGGER lose ON payments');
like(run_follow(@tables), qr/^0 .*copied 1 rows of payments/s, '  and copied, but not the old rows that were deleted here');
drain($risk);
is(sql(q{SELECT count(*) FROM risk_alert.alert_events WHERE event_key = '6'}) . sql('SELECT risk_reserved_until FROM payments WHERE id = 6'),
	1, '  and gets its alert');

at_source(q{DO $$ BEGIN FOR i IN 100 .. 3000 LOOP
	INSERT INTO payments (id, amount) VALUES (i, 1); UPDATE payments SET amount = amount + 1 WHERE id = i - 3; COMMIT;
	PERFORM pg_sleep(0.002);
END LOOP; END $$});
caught_up($source, $risk);
is(sql($causes), '', 'rows that are on their way are no cause');

# ---- renames ----

at_source(q{ALTER TABLE payments RENAME memo TO note; ALTER TABLE payments ADD extra int;
	INSERT INTO payments (id, amount, note, extra) VALUES (8, 1, 'kept', 1)});
caught_up($source, $risk);
is(sql(q{SELECT string_agg(note, ' ' ORDER BY id) FROM payments}), 'seen kept', 'a renamed column keeps old and new values');

at_source(q{BEGIN; INSERT INTO payments (id, amount) VALUES (9, 7); ALTER TABLE payments RENAME amount TO total;
	INSERT INTO payments (id, total) VALUES (10, 5000); COMMIT});
ok(wait_until($risk, q{SELECT count(*) FROM risk_alert.alert_events WHERE event_key = '10'}, 1),
	'a transaction that writes under both names of a column does not stop the feed');
ok(wait_until($risk, $causes, 'feed_rows public.payments'), '  but is a cause');
like(run_follow(@tables), qr/^0 .*copied 1 rows of payments/s, '  which the command ends');
is(sql(q{SELECT total, to_jsonb(p) ? 'amount' FROM payments p WHERE id = 9}) . sql($causes), '7|f', '  with one column');

at_source(q{ALTER TABLE shops RENAME secret TO "top secret"; ALTER TABLE shops RENAME TO stores;
	INSERT INTO stores VALUES (3, 'high', 'z'); INSERT INTO payments (id, total, shop) VALUES (11, 1, 3)});
ok(wait_until($risk, q{SELECT count(*) FROM risk_alert.alert_events WHERE event_key = '11'}, 1), 'a referenced table can be renamed');
like(run_follow(@tables), qr/^1 .*shops does not exist at the source.*new name/s, '  and the command asks for its new name');
$tables[-1] = 'stores';
like(run_follow(@tables) . sql('SELECT * FROM stores WHERE id = 3'), qr/^0 .*3\|high$/s, '  and a renamed column stays left out');

sql('CREATE TABLE taken (id int)');
foreach my $names ([ 'stores RENAME TO taken', 'taken RENAME TO stores' ],
	[ 'stores SET SCHEMA risk_alert', 'risk_alert.stores SET SCHEMA public' ])
{
	at_source("CREATE SCHEMA IF NOT EXISTS risk_alert; ALTER TABLE $names->[0]");
	ok(wait_until($risk, $causes, 'feed public.stores'), "a name that the table must not get here is a cause: $names->[0]");
	at_source("ALTER TABLE $names->[1]");
	ok(wait_until($risk, $causes, 'feed_gap public.stores'), '  until the source takes it back');
	sql(q{SELECT risk_alert.accept_cause('payments', name, object) FROM risk_alert.protection_causes});
}

at_source('ALTER TABLE payments ADD cents numeric, DROP total; INSERT INTO payments (id, cents) VALUES (12, 5000)');
like(eval { sql(q{SELECT risk_alert.ingest('payments', '[{"id": 13, "cents": 5000}]')}) } // $@, qr/no column for field "cents"/,
	'a field that may replace a column in use is not ignored');
like(run_follow(@tables), qr/^1 .*no column "total" at the source, but a new column/s, '  nor does the command add it');
at_source('ALTER TABLE payments ADD total numeric');
caught_up($source, $risk);
sql(q{SELECT risk_alert.accept_cause('payments', name, object) FROM risk_alert.protection_causes WHERE name = 'feed_gap'});
wait_for { run_follow(@tables); sql($causes) eq '' } 'the columns to be equal again';

sql('CREATE ROLE keeper; ALTER TABLE payments ADD wide int; ALTER TABLE payments OWNER TO keeper');
my $offset = -s $risk->logfile;
at_source('ALTER TABLE payments ADD wide bigint');
$risk->wait_for_log(qr/could not give table .*payments the wider types/, $offset);
like(run_follow(@tables) . sql('SELECT pg_typeof(wide) FROM payments LIMIT 1'), qr/^0 .*bigint$/s,
	"another role's table is widened by the command");

at_source(q{ALTER TYPE tier ADD VALUE 'banned'});
sql(q{SELECT risk_alert.create_rule('payments', 'banned', $$s.tier = 'banned'$$, 60)});
wait_until($risk, q{SELECT bool_or('banned' = ANY (labels)) FROM risk_alert.followed});
at_source(q{ALTER TYPE tier RENAME VALUE 'banned' TO 'blocked'});
ok(wait_until($risk, $causes, 'feed_label banned'), 'a renamed label that a rule names is a cause, even if no row has it');
sql(q{SELECT risk_alert.alter_rule('payments', 'banned', condition => $$s.tier = 'blocked'$$)});
is(sql($causes), '', '  until the rule has the new one');

at_source('ALTER TABLE stores ENABLE ROW LEVEL SECURITY, FORCE ROW LEVEL SECURITY');
ok(wait_until($risk, $causes, 'feed_unchecked public.payments, feed_unchecked public.stores'), 'a policy that hides rows is a cause');
at_source('RESET ROLE; ALTER ROLE app BYPASSRLS');
ok(wait_until($risk, $causes, ''), '  which its remedy ends');

at_source('RESET ROLE; ALTER ROLE app NOLOGIN');
ok(wait_until($risk, $causes, 'feed_unchecked public.payments, feed_unchecked public.stores'), 'a source that cannot be asked is a cause');
at_source('RESET ROLE; ALTER ROLE app LOGIN');
ok(wait_until($risk, $causes, ''), '  until it answers');

$_->stop foreach $risk, $source;
done_testing();
