# Screening by name: the index of a reference.  The worker, a screen and a backtest must
# choose the row that plain SQL chooses by scoring every name.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Session;
use Test::More;

plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)' if !defined data_file('sdn_names.csv.gz');

my $node = new_node('names', conf => "jit = off\nsearch_path = 'public, risk_alert'");

sub query { return $node->safe_psql('postgres', $_[0]); }

sub load
{
	my ($table, $columns) = @_;
	return query("CREATE TABLE $table ($columns); COPY $table FROM STDIN (FORMAT csv, HEADER);\n"
		  . data_file("$table.csv.gz") =~ s/\r//gr . "\\.\n");
}

load('sdn_names', 'entry int, kind text, name_type text, name text');
load('unlisted_names', 'source text, name text');

# A tenth of the list, whose names come and go.  Payees are listed names with errors, and others.
query(q{
SELECT setseed(0.39);
CREATE TABLE sanctions (id serial PRIMARY KEY, name text, kind text, listed_at date);
INSERT INTO sanctions (name, kind, listed_at)
SELECT name, kind, date '2026-01-01' + (20 * random())::int FROM sdn_names WHERE entry % 10 = 0;
ANALYZE sanctions;
CREATE TABLE world AS
SELECT row_number() OVER () AS id, name, date '2026-01-10' + (20 * random())::int AS at, 0.4 + random() * 0.5 AS least
  FROM ((SELECT CASE id % 4 WHEN 0 THEN overlay(name PLACING 'e' FROM 1 + (8 * random())::int)
                            WHEN 1 THEN regexp_replace(name, ' \S+$', '')
                            WHEN 2 THEN regexp_replace(name, '\W+', '')
                            ELSE regexp_replace(name, '(\w)\w+$', '\1.') END
           FROM sanctions ORDER BY random() LIMIT 250)
        UNION ALL (SELECT name FROM unlisted_names ORDER BY random() LIMIT 47)
        UNION ALL VALUES (NULL), (''), ('Co.')) n (name);
CREATE TABLE scores AS
SELECT w.id AS event, w.at, w.least, s.*, name_score(w.name, s.name) AS score,
       CASE WHEN w.id % 4 = 0 THEN name_score(w.name || ' Dubai', s.name, 2) END AS two,
       CASE WHEN w.id % 4 = 1 THEN name_score_in_text('rent ' || w.name || ' May', s.name) END AS in_text
  FROM world w, sanctions s;
DELETE FROM scores WHERE greatest(score, two, in_text, 0) < 0.4});

is_same_data(
	query(q{SELECT * FROM match_names(ARRAY(SELECT name FROM world), ARRAY(SELECT name FROM sanctions), 0.66)
             ORDER BY 1, 2}),
	query(q{SELECT w.name, s.name, score FROM scores s JOIN world w ON w.id = event WHERE score >= 0.66 ORDER BY 1, 2}),
	'match_names() finds the pairs that a join finds');

# match, order_by and valid_from of the reference, and the same for the table "scores"
my $score = 'name_score(event.name, hit.name)';
foreach my $case (
	[ "$score >= 0.7", "'$score DESC'", "'listed_at'", 'score >= 0.7 AND listed_at <= at', 'score DESC, listed_at DESC' ],
	[   "hit.kind <> ''vessel'' AND event.least < $score", "'$score DESC, length(hit.name)'",
		'NULL', "kind <> 'vessel' AND score > \"least\"", 'score DESC, length(name)'
	],
	[ "$score >= 0.5", "'hit.id DESC'", 'NULL', 'score >= 0.5', 'id DESC' ],
	[   "name_score(event.name || '' Dubai'', hit.name, 2) >= 0.7 AND event.id % 4 = 0", "'hit.id DESC'",
		'NULL', 'two >= 0.7', 'id DESC'
	],
	[   "name_score_in_text(''rent '' || event.name || '' May'', hit.name) >= 0.7 AND event.id % 4 = 1",
		"'hit.id DESC'", 'NULL', 'in_text >= 0.7', 'id DESC'
	])
{
	my ($match, $order, $from, $where, $order_sql) = @$case;
	my $expected = query(
		"SELECT DISTINCT ON (event) event, id FROM scores WHERE $where ORDER BY event, $order_sql, id");

	query(qq{
CREATE TABLE transfers (LIKE world, score int, decision text, PRIMARY KEY (id));
SELECT watch('transfers', 'at', entity => 'id');
SELECT create_reference('transfers', 'hit', 'sanctions', '$match', $order, $from);
SELECT create_rule('transfers', 'listed', 'hit.id IS NOT NULL', reason => '{hit.id}');
INSERT INTO transfers SELECT * FROM world});
	drain($node, 'postgres');
	is_same_data(query(q{SELECT event_key::int, features ->> 'hit.id' FROM alerts ORDER BY 1}),
		$expected, "$match: the worker");
	is_same_data(
		query(q{SELECT event_key::int, features ->> 'hit.id' FROM backtest_events('transfers')
                 WHERE score > 0 ORDER BY 1}),
		$expected, "$match: a backtest");

	# The screen's own alerts are read before the worker can see the rows
	is_same_data(
		query(q{
DELETE FROM transfers; DELETE FROM alert; SELECT FROM add_screen('transfers', 'score', 'decision', timeout => '1 min');
BEGIN;
INSERT INTO transfers SELECT id + 1000, name, at, "least" FROM world;
SELECT event_key::int - 1000, features ->> 'hit.id' FROM alerts ORDER BY 1;
ROLLBACK}) =~ s/^\n//r,
		$expected, "$match: a screen");
	query(q{SELECT unwatch('transfers'); DROP TABLE transfers; DELETE FROM alert});
}

query(qq{
CREATE TABLE transfers (id serial PRIMARY KEY, name text, at timestamptz DEFAULT now(), score int, decision text);
SELECT watch('transfers', 'at');
SELECT create_reference('transfers', 'hit', 'sanctions', '$score >= 0.7', '$score DESC');
SELECT create_rule('transfers', 'listed', 'hit.id IS NOT NULL', decision => 'deny');
SELECT add_screen('transfers', 'score', 'decision', on_deny => 'mark', timeout => '1 min')});

my ($payer, $older, $newer, $idle) = map { session($node) } 1 .. 4;

# Screens 200 transfers to a name.  Returns their decisions, and whether most were answered by the index.
sub pay
{
	my ($name) = @_;
	my $scans = q{pg_stat_get_xact_numscans('sanctions'::regclass)};

	answer($payer, "BEGIN; SELECT $scans AS scans \\gset");
	my $decisions = answer($payer, qq{
WITH paid AS (INSERT INTO transfers (name) SELECT '$name' FROM generate_series(1, 200) RETURNING decision)
SELECT DISTINCT decision FROM paid});
	my $indexed = answer($payer, "SELECT $scans - :scans < 5; ROLLBACK");
	return "$decisions $indexed";
}

answer($idle, 'BEGIN; SELECT pg_current_xact_id()');
is(pay('Quentin Zollhaus'), 'approve t', 'the index is used while an old transaction is open');
answer($older, 'BEGIN; SELECT pg_current_xact_id()');
answer($newer, q{BEGIN; INSERT INTO sanctions (name) VALUES ('ZOLLHAUS, Quentin')});
is(pay('Quentin Zollhaus'), 'approve t', '... and while the list is being changed');
answer($newer, 'COMMIT');
is(pay('Quentin Zollhaus'), 'deny t', 'a new name counts once it is committed');
answer($older, q{DELETE FROM sanctions WHERE name = 'ZOLLHAUS, Quentin'; COMMIT});
is(pay('Quentin Zollhaus'), 'approve t', '... and so does a change by a transaction that is older than the latest');

my $insert = q{INSERT INTO transfers (name) VALUES ('Quentin Zollhaus') RETURNING decision};
is(answer($payer, "BEGIN; INSERT INTO sanctions (name) VALUES ('Quentin Zollhaus'); $insert; ROLLBACK; $insert"),
	"deny\napprove", 'a screen sees the changes of its own transaction');

# More rows than the log of changes takes from one transaction; the listed name is the last
my $builders = q{SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'risk_alert index builder'};
answer($newer, q{BEGIN; INSERT INTO sanctions (name) SELECT md5(i::text) FROM generate_series(1, 3000) i;
                 INSERT INTO sanctions (name) VALUES ('Ottokar Wendelgast')});
is(pay('Ottokar Wendelgast'), 'approve t', 'the index is used during a large load');
answer($newer, 'COMMIT');
is(pay('Ottokar Wendelgast'), 'deny t', '... and all its names count once it is committed');

# Building the index takes as long as somebody holds an advisory lock, and so would a scan
answer($older, 'SELECT pg_advisory_lock(1)');
query(qq{
CREATE FUNCTION slowly(name text) RETURNS text IMMUTABLE LANGUAGE plpgsql AS \$\$
BEGIN
    WHILE name = 'Slow Name' AND NOT pg_try_advisory_xact_lock_shared(1) LOOP PERFORM pg_sleep(0.01); END LOOP;
    RETURN name;
END\$\$;
INSERT INTO sanctions (name) VALUES ('Slow Name');
CREATE TABLE timed (LIKE transfers INCLUDING ALL);
SELECT watch('timed', 'at');
SELECT create_reference('timed', 'hit', 'sanctions', 'name_score(event.name, slowly(hit.name)) >= 0.7');
SELECT create_rule('timed', 'listed', 'hit.id IS NOT NULL', decision => 'deny');
SELECT create_rule('timed', 'unnamed', 'name IS NULL', decision => 'deny');
SELECT add_screen('timed', 'score', 'decision', timeout => '1 s', on_failure => 'closed')});
wait_until($node, "SELECT ($builders AND wait_event = 'PgSleep') = 1");
is(query(q{SELECT count(*) FROM pg_locks JOIN pg_stat_activity USING (pid)
            WHERE backend_type = 'risk_alert index builder' AND relation = 'timed'::regclass}),
	0, 'the index is begun without a payment, and the watched table is not locked meanwhile');
begin($payer, q{BEGIN; INSERT INTO timed (name) VALUES ('Anna Berg') RETURNING decision; ROLLBACK});
wait_until($node, q{SELECT count(*) > 0 FROM pg_stat_activity
                     WHERE query ~ '^INSERT INTO timed' AND state = 'active' AND query_start < now() - interval '1.2 s'});
query(q{INSERT INTO sanctions (name) VALUES ('Berta Hinterwimmer')});
answer($older, 'SELECT pg_advisory_unlock(1)');
like(outcome($payer), qr/^approve$/m, "a screen's timeout does not count the wait for the index");
settle($node);
is( answer($payer, q{BEGIN; INSERT INTO timed (name) VALUES ('Anna Berg'), ('Berta Hinterwimmer') RETURNING decision; ROLLBACK}),
	"approve\ndeny", 'the index serves once it is built, also for a name that was added meanwhile');
answer($older, 'BEGIN; LOCK sanctions');
like(answer(session($node), q{INSERT INTO timed (name) VALUES ('Anna Berg')}), qr/scored only in part.*took longer than/s,
	'the timeout ends the wait for a locked list');

$_->quit foreach $payer, $older, $newer, $idle;

query(q{ALTER SYSTEM SET risk_alert.reference_memory = '100kB'});
$node->restart;
is(query(q{INSERT INTO transfers (name) VALUES ('Ottokar Wendelgast') RETURNING decision}),
	'deny', 'a list that is too large for an index is scanned');
like(query(q{SELECT remediation FROM check_setup() WHERE object = 'transfers.hit' AND level = 'warning'}),
	qr/reference_memory/, '... and check_setup() warns of it');
$node->stop;
done_testing();
