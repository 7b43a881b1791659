# The view protection reports what an incomplete restore leaves unprotected.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('restores', conf => 'max_worker_processes = 16');
my $states = q{SELECT string_agg(stream || ' ' || state, ', ' ORDER BY stream) FROM risk_alert.protection};
my $remedy = q{SELECT remedy FROM risk_alert.protection WHERE stream = 'pay'};
my $pay = 'INSERT INTO pay VALUES (2, 7, 600), (3, 8, 600) RETURNING id';

sub dump_with
{
	my @options = @_;
	my ($dump, $errors) = run_command([ 'pg_dump', @options, $node->connstr('postgres') ]);

	die $errors if $errors;
	return $dump;
}

$node->safe_psql('postgres', q{
CREATE TABLE pay (id int PRIMARY KEY, card int, amount int, at timestamptz DEFAULT now());
CREATE INDEX ON pay (card, at);
CREATE TABLE cards (card int PRIMARY KEY, most int);
INSERT INTO cards VALUES (7, 1000), (8, 1000);
SELECT risk_alert.watch('pay', 'at');
SELECT risk_alert.create_reference('pay', 'c', 'cards', 'c.card = event.card');
SELECT risk_alert.create_feature('pay', 'spent', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('pay', 'limit', 'spent > c.most', decision => 'deny');
SELECT risk_alert.add_screen('pay', on_deny => 'skip');
INSERT INTO pay VALUES (1, 7, 600);
CREATE DATABASE whole;
CREATE DATABASE schema_only;
CREATE DATABASE not_preloaded});
drain($node);
my $whole = dump_with();

like(($node->psql('whole', $whole))[2], qr/WARNING:  stream "pay" is restored without its event queue/,
	'a restore warns of events that were queued');

$node->safe_psql('schema_only', dump_with('--schema-only'));
is($node->safe_psql('schema_only', $states), 'public.pay off', 'a copy of the schema is not protected');
is($node->safe_psql('schema_only', q{SELECT description FROM risk_alert.check_setup() WHERE name = 'trigger' AND level = 'error'}),
	'a screen has no rules to apply', '  check_setup() reports its screen');
$node->safe_psql('schema_only', q{SELECT risk_alert.watch('pay', 'at')});
ok(wait_until($node, $states, 'pay protecting', 'schema_only'), '  watching the table ends that');

$node->safe_psql('postgres', dump_with('--clean', '--table=pay'));
is($node->safe_psql('postgres', $states), 'pay off', 'a table that is restored alone is not protected');
is($node->safe_psql('postgres', q{SELECT risk_alert.stream_rules('pay') -> 'screen'}), '{"on_deny": "skip"}',
	'  its export still has the screen');
$node->safe_psql('postgres', $node->safe_psql('postgres', $remedy));
like($node->safe_psql('postgres', $remedy), qr/rescan/, '  after the remedy, its rows are still to be scored');
$node->safe_psql('postgres', $node->safe_psql('postgres', $remedy));
ok(wait_until($node, $states, 'pay protecting'), '  a rescan ends that');
is($node->safe_psql('postgres', $pay), 3, '  and keeps the limit');

my $definitions = q{SELECT pg_get_triggerdef(oid) FROM pg_trigger WHERE tgfoid = 'risk_alert.screen'::regproc ORDER BY 1};
my $note = 'SELECT risk_alert_internal._note_tables(array_agg(stream_id)) FROM risk_alert.stream';

$node->safe_psql('postgres', q{
CREATE TRIGGER "a %s ON x FOR ""it"" BEFORE INSERT" BEFORE UPDATE OF amount, card ON pay FOR EACH ROW
	WHEN (NEW.amount % 1000 > OLD.amount OR NEW.card::text <> ' ON y FOR "') EXECUTE FUNCTION risk_alert.screen()});
my $screens = $node->safe_psql('postgres', $definitions);

$node->safe_psql('postgres', $note);
$node->safe_psql('postgres', "DROP TRIGGER risk_alert_screen ON pay; $note");
is($node->safe_psql('postgres', $states), 'pay off', 'a screen for UPDATE does not replace the one for INSERT');
$node->safe_psql('postgres', $node->safe_psql('postgres', $remedy));
is($node->safe_psql('postgres', $definitions), $screens, '  the remedy brings that back');

my $locker = $node->background_psql('postgres');
$locker->query_safe('BEGIN; LOCK pay');
is(($node->psql('postgres', "SET lock_timeout = '10s'; $note; $states"))[2], '', '  the checks do not wait for the table');
$locker->quit;

# pg_restore --table omits triggers and indexes
my $archive = $node->basedir . '/archive';
$node->safe_psql('postgres', 'DELETE FROM pay WHERE id = 3');
dump_with('--format=custom', "--file=$archive");
$node->safe_psql('postgres', 'DROP TABLE pay');
$node->safe_psql('postgres', $note) foreach 1 .. 2;
system_or_bail('pg_restore', '--table=pay', '--dbname=' . $node->connstr('postgres'), $archive);
$node->safe_psql('postgres', 'ALTER TABLE pay ADD PRIMARY KEY (id); CREATE INDEX ON pay (card, at)');
$node->safe_psql('postgres', $node->safe_psql('postgres', $remedy));
is($node->safe_psql('postgres', $pay), 3, '  also for a table that is restored without its screen');
is($node->safe_psql('postgres', $definitions), $screens, '  which gets all its screens, with their events and conditions');

$node->psql('postgres', dump_with('--clean', '--table=cards'), on_error_stop => 0);
is($node->safe_psql('postgres', q{SELECT object, (SELECT count(*) FROM cards) FROM risk_alert.protection_causes WHERE name = 'lost_key'}),
	'public.cards|4', 'a restore that doubles the rows of a referenced table is reported');

# Returns the lost keys after a change of tables with several unique indexes, and their findings
sub lost_after
{
	my ($change) = @_;

	return $node->safe_psql('whole', qq{BEGIN; $change;
		SELECT object, substring(cause, 'It was on ([^.]*)') FROM risk_alert.protection_causes
		 WHERE name = 'lost_key' AND accepted_by IS NULL;
		SELECT name FROM risk_alert.check_setup() WHERE name IN ('key', 'lost_key') AND level <> 'ok'; ROLLBACK});
}

$node->safe_psql('whole', 'ALTER TABLE pay ADD token text UNIQUE; ALTER TABLE cards ADD token text UNIQUE');
wait_until($node, q{SELECT risk_alert_internal._note_tables(array_agg(stream_id)), min(cardinality(keys))
	FROM risk_alert.known_table}, '|2', 'whole');
my $drop = 'ALTER TABLE cards DROP CONSTRAINT cards_pkey';
is(lost_after($drop), "public.cards|(card)\nlost_key", 'a lost key is reported although another one remains');
is(lost_after("$drop; CREATE UNIQUE INDEX ON cards (card) WHERE most > 0"), "public.cards|(card)\nlost_key",
	'  a partial index does not replace it');
is(lost_after("$drop; CREATE UNIQUE INDEX ON cards (card) INCLUDE (most)"), '', '  an equivalent one does');
is(lost_after('ALTER TABLE cards RENAME token TO code'), '', 'a renamed column loses no key');
like(lost_after("$drop; ALTER TABLE cards DROP token; ALTER TABLE cards RENAME card TO pan"), qr/lost_key/,
	'  but does not hide the loss of the last one');
is(lost_after(qq{ALTER TABLE cards ADD since timestamptz NOT NULL DEFAULT '-infinity'; $drop, ADD PRIMARY KEY (card, since);
	DO \$\$BEGIN PERFORM risk_alert.create_reference('pay', 'past', 'cards', 'past.card = event.card', valid_from => 'since');
	END\$\$}), '', 'a key may gain the column valid_from');
is(lost_after('ALTER TABLE pay DROP CONSTRAINT pay_pkey'), "public.pay|(id)\nkey", "a stream's lost key is one finding");
is(lost_after('ALTER TABLE pay DROP CONSTRAINT pay_token_key'), '', '  and its other indexes do not matter');

$node->append_conf('postgresql.conf', "shared_preload_libraries = ''");
$node->restart;
like(($node->psql('not_preloaded', $whole, on_error_stop => 0))[2], qr/ERROR: .* via shared_preload_libraries/,
	'a restore without the preloaded library is refused');

$node->stop;
done_testing();
