# What a whole sanctions check stops of listed and ordinary payees is what doc/exact/names.md says.

use strict;
use warnings FATAL => 'all';

use Oracle;
use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

plan skip_all => 'the public data sets are not there (RISK_ALERT_DATA)' unless data_path('real_payees.csv.gz');

my $node = new_node('payees', conf => "jit = off\nsearch_path = 'public, risk_alert'");

sub query { return $node->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }

query(join '', 'BEGIN;',
	(map { "SELECT add_sanctions_file('$_.csv', '\\x" . unpack('H*', data_file("sanctions/ofac-2024/$_.csv.gz")) . "'::bytea);" } qw(sdn alt add)),
	q{SELECT load_sanctions('ofac'); COMMIT});
query(q{
CREATE TABLE payees (listed bool, kind text, form text, payee text, purpose text);
COPY payees FROM PROGRAM 'gzip -dc } . data_path('real_payees.csv.gz') . q{' (FORMAT csv, HEADER);
ALTER TABLE payees ADD id serial PRIMARY KEY, ADD at timestamptz DEFAULT '2026-01-01';
SELECT watch('payees', 'at'), alter_stream('payees', reads_decision => true);
SELECT create_sanctions_rules('payees', 'payee', free_text => 'purpose')});

my $table = query(q{
SELECT format('| %s | %s | %s | %s |', party, form, to_char(count(*), 'FM9,999'), round(100.0 * avg((decision <> 'approve')::int), 1))
  FROM backtest_events('payees') JOIN payees ON id = event_key::int,
       concat(CASE WHEN listed THEN 'listed ' ELSE 'ordinary ' END,
              CASE kind WHEN 'individual' THEN 'persons' WHEN 'ship' THEN 'ships' WHEN 'oxford' THEN 'texts' ELSE 'companies' END) party
 GROUP BY party, form ORDER BY party COLLATE "C", form COLLATE "C"});
note $table;
is(join("\n", slurp_file('doc/exact/names.md') =~ /^(\| (?:listed|ordinary) \w+ \|.*)$/mg), $table, 'the manual has these figures');

# A sample of the listed names, and all that look as if they had an address, in the places where payments have them
my $lost = query(q{
CREATE TABLE forms AS
SELECT row_number() OVER () AS id, timestamptz '2026-01-01' AS at, n.name, n.kind, f.*
  FROM sanctioned_names n,
       LATERAL (VALUES (name || ', 12 Main Street, Leeds', NULL, NULL), ('Zollhaus Carpets, 12 Mill Road, ' || name, NULL, NULL),
                       ('Zollhaus', 'inv 12 via ' || name || ' ref 7', NULL), ('Zollhaus', NULL, 'c/o ' || name || ', 12 Mill Road')) f (payee, purpose, address)
 WHERE NOT weak AND n.kind IN ('person', 'organisation') AND length(name) < 100
   AND (hashtext(name) % 40 = 0 OR name ~* '\m(calle|carrera|ul|via|plaza)\M');
ALTER TABLE forms ADD PRIMARY KEY (id);
SELECT FROM watch('forms', 'at'), alter_stream('forms', reads_decision => true), create_sanctions_rules('forms', 'payee', free_text => 'purpose', address => 'address');
SELECT concat_ws(' / ', payee, purpose, address) FROM backtest_events('forms') JOIN forms ON id = event_key::int
 WHERE decision = 'approve' AND COALESCE(name_score_in_text(COALESCE(purpose, address), name) >= 0.7,
                                         name_score(payee, name, 3) >= 0.7 AND name_grade(payee, name, kind) <> 'none')});
my @lost = grep { length } split /\n/, $lost;
note $lost;
cmp_ok(@lost / query('SELECT count(*) FROM forms'), '<', 0.005, 'the check stops nearly all exact names that the score alone finds');

$node->stop;
done_testing();
