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
query("\\set half 1\n" . PostgreSQL::Test::Utils::slurp_file('test/tap/sanctions/name_changes.sql') . q{
CREATE TABLE scores AS
SELECT *, name_score(changed, listed, 1) AS one,
       CASE WHEN change ~ 'free text' THEN name_score_in_text(changed, listed) ELSE name_score(changed, listed, 2) END AS two,
       CASE WHEN change ~ 'free text' THEN name_score_in_text(changed, listed) ELSE name_score(changed, listed, 3) END AS three
  FROM changes;
CREATE VIEW recall AS
SELECT number, change, count(*), avg((one >= 0.7)::int) AS one, avg((two >= 0.7)::int) AS two,
       avg((three >= 0.7)::int) AS three FROM scores GROUP BY 1, 2});

is_in_manual(q{SELECT change, to_char(count, 'FM99,999'), round(one, 2), round(two, 2), round(three, 2) FROM recall ORDER BY number});
my ($mean) = is_in_manual(q{SELECT round(avg(one), 2), round(avg(two), 2), round(avg(three), 2) FROM recall});
cmp_ok($mean->[1], '>=', 0.95, 'the mean recall of version 2 is at least 0.95');
cmp_ok($mean->[2], '>=', 0.95, '... and so is that of version 3');
is(query(q{SELECT change FROM recall WHERE two < CASE WHEN number IN (2, 25, 28, 29) THEN 0.85 ELSE 0.9 END}),
	'', 'the recall of version 2 is 0.9 for each kind, or 0.85 for the four hardest');

is( query(q{
CREATE TABLE sample AS SELECT * FROM scores WHERE three >= 0.7 AND change !~ 'free text' AND dice(changed, 40) = 0;
SELECT changed, listed FROM sample
EXCEPT SELECT name, listed_name FROM match_names(ARRAY(SELECT changed FROM sample), ARRAY(SELECT listed FROM originals), 0.7, 3)}),
	'', 'the index finds the changed names');

my ($false_hits) = is_in_manual(q{
SELECT 'as they are', count(DISTINCT name) FILTER (WHERE version = 1), count(DISTINCT name) FILTER (WHERE version = 2),
       count(DISTINCT name) FILTER (WHERE version = 3)
  FROM generate_series(1, 3) version,
       match_names(ARRAY(SELECT name FROM unlisted_names), ARRAY(SELECT name FROM sdn_names), 0.7, version)});
cmp_ok($false_hits->[2], '<=', 20, 'at most 1 % of the unlisted names are hits');
is_in_manual(q{
SELECT 'with an address', count(DISTINCT name) FILTER (WHERE version = 1), count(DISTINCT name) FILTER (WHERE version = 2),
       count(DISTINCT name) FILTER (WHERE version = 3)
  FROM generate_series(1, 3) version,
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
SELECT 'in free text', '-', count(*), '-' FROM backtest_events('payments') WHERE score > 0});

is( query(q{
TRUNCATE payments;
INSERT INTO payments SELECT 1, left(string_agg(name, ' ' ORDER BY md5(name)), 2500), '2026-01-01Z' FROM sdn_names;
SET statement_timeout = '10 s';
SELECT count(*) FROM backtest_events('payments') WHERE score > 0}),
	1, 'the longest text, all of listed names, is searched in time');

load('ordinary_names', 'kind text, name text', 'HEADER');
load('ofac', 'name text', 'HEADER', data_file('sanctions/ofac-2026-names.csv.gz'));
my %ordinary = map { $_->[0] => $_ } is_in_manual(q{
CREATE TABLE stopped AS
SELECT m.name, bool_or(version = 2) AS two,
       bool_or(version = 3 AND name_grade(m.name, m.listed_name, (SELECT min(s.kind) FROM sdn_names s WHERE s.name = m.listed_name)) <> 'none') AS three,
       bool_or(version = 3 AND name_grade(m.name, m.listed_name) = 'certain') AS certain
  FROM generate_series(2, 3) version,
       match_names(ARRAY(SELECT name FROM ordinary_names), ARRAY(SELECT name FROM ofac), 0.7, version) m GROUP BY 1;
SELECT CASE WHEN kind = 'company' THEN 'companies' WHEN grouping(kind) = 0 THEN kind
            WHEN region = 1 THEN 'these six' ELSE 'these twelve' END,
       count(*), round(100.0 * count(*) FILTER (WHERE two) / count(*), 1),
       round(100.0 * count(*) FILTER (WHERE three) / count(*), 1),
       round(100.0 * count(*) FILTER (WHERE certain) / count(*), 1)
  FROM ordinary_names LEFT JOIN stopped USING (name),
       LATERAL (SELECT CASE WHEN kind = 'company' THEN 3 WHEN kind IN ('DE', 'FR', 'GB', 'IT', 'PL', 'US') THEN 1 ELSE 2 END) r (region)
 GROUP BY region, ROLLUP (kind) HAVING region < 3 OR kind IS NOT NULL ORDER BY region, kind});
cmp_ok($ordinary{'these six'}[3], '<=', 1, 'at most 1 % of Western names are stopped');
cmp_ok($ordinary{companies}[3], '<=', 3, '... and 3 % of companies');
cmp_ok($ordinary{$_}[4], '<=', 0.2, "hardly any of $_ are denied") foreach 'these six', 'these twelve', 'companies';

my @pairs = is_in_manual(q{
SELECT scorer, round(hits / said, 2), round(hits / matches, 2), round(2 * hits / (said + matches), 2), round(held_out, 2)
  FROM (SELECT scorer, count(*) FILTER (WHERE hit AND is_match)::numeric, count(*) FILTER (WHERE hit),
               count(*) FILTER (WHERE is_match),
               2.0 * count(*) FILTER (WHERE hit AND is_match AND line % 2 = 0) / sum(hit::int + is_match::int) FILTER (WHERE line % 2 = 0)
          FROM name_pairs, LATERAL (VALUES ('version 1', name_score(a, b, 1) >= 0.7), ('version 2', name_score(a, b, 2) >= 0.7),
                                           ('version 3', name_score(a, b, 3) >= 0.7),
                                           ('OpenSanctions'' logic-v2', theirs >= 0.7)) s (scorer, hit)
         GROUP BY scorer) c (scorer, hits, said, matches, held_out)
 ORDER BY scorer COLLATE "C"});
cmp_ok($pairs[1][3], '>=', $pairs[0][3], 'the F1 of version 1 is at least that of logic-v2');
cmp_ok($pairs[2][3], '>=', $pairs[1][3], '... and that of version 2 is no lower');
cmp_ok($pairs[3][3], '>=', $pairs[2][3], '... nor that of version 3');

$node->stop;
done_testing();
