# The quality of name_score(): recall by kind of change, false hits, and labelled pairs.  The figures
# must reach the aims, and be those of the manual.  The index must find every changed name that scores.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $addresses = data_file('sanctions/ofac-later/add.csv.gz');
plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)' if !defined $addresses;

my $node = new_node('recall', conf => "jit = off\nsearch_path = 'public, risk_alert'");
my $page = PostgreSQL::Test::Utils::slurp_file('doc/exact/names.md');

sub query { return $node->safe_psql('postgres', $_[0]); }

sub load
{
	my ($table, $columns, $options, $data) = @_;
	return query("CREATE TABLE $table ($columns); COPY $table FROM STDIN (FORMAT csv, $options);\n"
		  . ($data // data_file("$table.csv.gz")) =~ s/[\r\x1a]//gr
		  . "\\.\nALTER TABLE $table ADD line serial");
}

# Tests that the manual has these rows of a table, and returns their cells
sub is_in_manual
{
	my ($sql) = @_;
	my @rows = map { [ split /\|/ ] } split /\n/, query($sql);

	ok(index($page, "| $_ |") >= 0, "the manual has | $_ |") foreach map { join ' | ', @$_ } @rows;
	return @rows;
}

load('name_pairs', 'id text, kind text, a text, b text, is_match bool, theirs float8', 'HEADER');
load('sdn_names', 'entry int, kind text, name_type text, name text', 'HEADER');
load('unlisted_names', 'source text, name text', 'HEADER');
load('addresses', 'entry int, number int, street text, town text, country text, remarks text', "NULL '-0- '", $addresses);
query("\\set half 1\n" . PostgreSQL::Test::Utils::slurp_file('test/tap/features/name_changes.sql') . q{
CREATE TABLE scores AS
SELECT *, name_score(changed, listed) AS one,
       CASE WHEN change ~ 'free text' THEN name_score_in_text(changed, listed) ELSE name_score(changed, listed, 2) END AS two
  FROM changes;
CREATE VIEW recall AS
SELECT number, change, count(*), avg((one >= 0.7)::int) AS one, avg((two >= 0.7)::int) AS two FROM scores GROUP BY 1, 2});

is_in_manual(q{SELECT change, to_char(count, 'FM99,999'), round(one, 2), round(two, 2) FROM recall ORDER BY number});
my ($mean) = is_in_manual(q{SELECT round(avg(one), 2), round(avg(two), 2) FROM recall});
cmp_ok($mean->[1], '>=', 0.95, 'the mean recall of version 2 is at least 0.95');
is(query(q{SELECT change FROM recall WHERE two < CASE WHEN number IN (2, 25, 28, 29) THEN 0.85 ELSE 0.9 END}),
	'', '... and that of each kind 0.9, or 0.85 for the four hardest');

is( query(q{
CREATE TABLE sample AS SELECT * FROM scores WHERE two >= 0.7 AND change !~ 'free text' AND dice(changed, 40) = 0;
SELECT changed, listed FROM sample
EXCEPT SELECT name, listed_name FROM match_names(ARRAY(SELECT changed FROM sample), ARRAY(SELECT listed FROM originals), 0.7, 2)}),
	'', 'the index finds the changed names');

my ($false_hits) = is_in_manual(q{
SELECT 'as they are', count(DISTINCT name) FILTER (WHERE version = 1), count(DISTINCT name) FILTER (WHERE version = 2)
  FROM generate_series(1, 2) version,
       match_names(ARRAY(SELECT name FROM unlisted_names), ARRAY(SELECT name FROM sdn_names), 0.7, version)});
cmp_ok($false_hits->[2], '<=', 20, 'at most 1 % of the unlisted names are hits');
is_in_manual(q{
SELECT 'with an address', count(DISTINCT name) FILTER (WHERE version = 1), count(DISTINCT name) FILTER (WHERE version = 2)
  FROM generate_series(1, 2) version,
       match_names(ARRAY(SELECT name || ', ' || line || ' Mill Road, Leeds' FROM unlisted_names),
                   ARRAY(SELECT name FROM sdn_names), 0.7, version)});
is_in_manual(q{
CREATE TABLE payments AS SELECT line, 'Invoice 2026-' || line || ', rent and deposit for ' || name || ', thank you' AS purpose,
       timestamptz '2026-01-01Z' AS at FROM unlisted_names;
ALTER TABLE payments ADD PRIMARY KEY (line);
DO $$ BEGIN
PERFORM watch('payments', 'at');
PERFORM create_reference('payments', 'hit', 'sdn_names', 'name_score_in_text(event.purpose, hit.name) >= 0.7');
PERFORM create_rule('payments', 'listed', 'hit.name IS NOT NULL');
END $$;
SELECT 'in free text', '-', count(*) FROM backtest_events('payments') WHERE score > 0});

is( query(q{
TRUNCATE payments;
INSERT INTO payments SELECT 1, left(string_agg(name, ' ' ORDER BY md5(name)), 2500), '2026-01-01Z' FROM sdn_names;
SET statement_timeout = '10 s';
SELECT count(*) FROM backtest_events('payments') WHERE score > 0}),
	1, 'the longest text, all of listed names, is searched in time');
is_in_manual(q{
CREATE TABLE common AS SELECT origin, given || ' ' || family AS name, left(given, 1) || '. ' || family AS short FROM (VALUES
    ('Arabic', 'Mohammed Ahmed Ali Omar Khalid Hassan Fatima Aisha Ibrahim Yusuf',
     'Khan Hussain Rahman Abdullah Saleh Mahmoud Haddad Malik Sheikh Said'),
    ('English', 'James John Robert Michael David Mary Linda Susan Sarah Emma',
     'Smith Johnson Williams Brown Jones Miller Davis Wilson Taylor Clark'),
    ('Russian', 'Aleksandr Sergey Dmitry Andrey Alexey Elena Olga Natalia Vladimir Igor',
     'Ivanov Smirnov Kuznetsov Popov Sokolov Petrov Volkov Kozlov Novikov Morozov'),
    ('Spanish', 'Jose Juan Luis Carlos Maria Ana Jorge Miguel Rosa Carmen',
     'Garcia Rodriguez Martinez Hernandez Lopez Gonzalez Perez Sanchez Ramirez Torres')) v (origin, givens, families),
    string_to_table(givens, ' ') given, string_to_table(families, ' ') family;
WITH hit AS (SELECT version, name FROM generate_series(1, 2) version,
    match_names(ARRAY(SELECT unnest(ARRAY[name, short]) FROM common), ARRAY(SELECT name FROM sdn_names), 0.7, version))
SELECT origin, count(*) FILTER (WHERE (1, name) IN (TABLE hit)), count(*) FILTER (WHERE (2, name) IN (TABLE hit)),
       count(*) FILTER (WHERE (1, short) IN (TABLE hit)), count(*) FILTER (WHERE (2, short) IN (TABLE hit))
  FROM common GROUP BY 1});

my @pairs = is_in_manual(q{
SELECT scorer, round(hits / said, 2), round(hits / matches, 2), round(2 * hits / (said + matches), 2), round(held_out, 2)
  FROM (SELECT scorer, count(*) FILTER (WHERE hit AND is_match)::numeric, count(*) FILTER (WHERE hit),
               count(*) FILTER (WHERE is_match),
               2.0 * count(*) FILTER (WHERE hit AND is_match AND line % 2 = 0) / sum(hit::int + is_match::int) FILTER (WHERE line % 2 = 0)
          FROM name_pairs, LATERAL (VALUES ('version 1', name_score(a, b) >= 0.7), ('version 2', name_score(a, b, 2) >= 0.7),
                                           ('OpenSanctions'' logic-v2', theirs >= 0.7)) s (scorer, hit)
         GROUP BY scorer) c (scorer, hits, said, matches, held_out)
 ORDER BY scorer COLLATE "C"});
cmp_ok($pairs[1][3], '>=', $pairs[0][3], 'the F1 of version 1 is at least that of logic-v2');
cmp_ok($pairs[2][3], '>=', $pairs[1][3], '... and that of version 2 is no lower');

$node->stop;
done_testing();
