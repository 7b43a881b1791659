# Only certain hits are denied, and the others wait for an analyst.  One act clears all hits of a name, embargoes stop
# countries, and one call moves a set-up of version 0.4.

use strict;
use warnings FATAL => 'all';

use RiskAlert;
use Test::More;

my $node = new_node('holds', conf => "search_path = 'public, risk_alert'");

sub query { return $node->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }

# The messages of statements that the administrator ann runs
sub messages { return ($node->psql('postgres', $_[0], extra_params => [ '-U', 'ann' ]))[2]; }

# Inserts a payment of customer 7 for each value of a column, and returns the decisions
sub pay
{
	my ($table, $column, @values) = @_;
	return join ' ', split /\n/,
	  query(join '', map { "INSERT INTO $table ($column) VALUES (\$\$$_\$\$) RETURNING decision;" } @values);
}

sub new_stream
{
	my ($table) = @_;
	return query(qq{
CREATE TABLE $table (id serial PRIMARY KEY, customer int DEFAULT 7, payee varchar, born date, iban text, bic text, country text,
                     decision text, at timestamptz NOT NULL DEFAULT now());
GRANT SELECT, TRIGGER ON $table TO risk_alert_admin;
SELECT watch('$table', event_time => 'at', entity => 'customer');
SELECT add_screen('$table', decision_column => 'decision', on_failure => 'closed')});
}

sub load
{
	my ($namesakes) = @_;
	return query(qq{
BEGIN;
SELECT add_sanctions_file('list.csv', convert_to('id,schema,name,aliases,birth_date,countries,identifiers
1,Person,"VELDANOV, Timur Olegovich",,1961,ru,
2,Company,NORTHWIND SHIPPING CO.,,,pa,
3,Vessel,EMILY S,,,,
4,Vessel,ZULMIRA B,,,,
5,Company,JOINT STOCK COMPANY STAR,,,,
6,Person,"GARCIA, Jose",,,,
7,Company,PAO LAZURFLOT,,,,ABCDAQ2L
8,Person,"NOVAK, Aleksandr Ilyich",,,,
9,Person,"SATTAR, Abdul",,,,
10,Company,ZUMAK PJSC,,,,
11,Vessel,KORVIN,,,,
12,Company,TELVANA EXPRESO CARGA,,,,
13,Organization,ZRGC,,,,
14,Company,BREVKO GROUP,,,,
' || (SELECT string_agg(format('n%s,Person,Iván Petrov,,%s,ru,', n, 1700 + n), E'\\n') FROM generate_series(1, $namesakes) n), 'UTF8'));
SELECT load_sanctions('opensanctions');
COMMIT});
}

sub causes { return query(qq{SELECT object FROM protection_causes WHERE (stream, name) = ('$_[0]', 'partial_sanctions') ORDER BY object COLLATE "C"}); }

sub follow_remedy
{
	return query(query(qq{SELECT remedy || E'\\n;' FROM protection_causes WHERE (stream, name) = ('$_[0]', 'partial_sanctions')}));
}

query('CREATE ROLE ann LOGIN IN ROLE risk_alert_admin, risk_alert_analyst');
load(130);
new_stream('pay');
like(
	messages(q{SELECT create_sanctions_rules('pay', 'payee', birth_date => 'born')}),
	qr/cannot hold a payment for an analyst/,
	'a stream that cannot hold a payment is told so');
is(pay('pay', 'payee', 'Timur Olegovich Veldanov', 'Timur Veldanow', 'Jose Garcia'), 'deny deny deny', '... and denies every hit');
is( pay('pay', 'payee', 'Emily Smith', 'Zulmira Barbosa', 'Starbucks', 'Star Alliance', 'Josefa Garcia'),
	'approve approve approve approve approve',
	'no initial, legal form or common word carries a match');

my ($hint) = messages(q{SELECT upgrade_sanctions_rules('pay')}) =~ /and then: (SELECT .*)/;
query(q{SELECT alter_stream('pay', reads_decision => true)});
unlike(messages($hint), qr/ERROR|cannot hold/, 'the hint works');
is( pay('pay', 'payee', 'Timur Olegovich Veldanov', 'Northwind Shipping Ltd', 'Timur Veldanov', 'Northwind Shiping', 'Jose Garcia',
		'MV Emily S'),
	'deny deny review review review review',
	'only a full and distinctive name is then denied');
is(query(q{SELECT count(*) FROM reviews WHERE state = 'waiting'}), 4, '... and the others wait');
is(pay('pay', 'payee', 'Lazurflot Tankers', 'Alexander Novak', 'Abdul Sattar'), 'review review review', '... also these');
is(query(q{SELECT upgrade_sanctions_rules('pay')}), '{}', 'a second call changes nothing');
is( pay('pay', 'payee', 'تيمور فيلدانوف', '김민수', 'Mr ????? ???', '蒂穆尔·维尔达诺夫', 'T i m u r V e l d a n o v', 'Тимур Олегович Велданов', '金民秀', 'Zoë Müller'),
	'review review review review review deny review approve',
	'a name that cannot be compared waits too');
is(query(q{INSERT INTO pay (payee) VALUES (NULL), (' '), ('N/A'), ('NOTPROVIDED'), ('123456') RETURNING decision}),
	join("\n", ('review') x 5), '... and so does a missing one');
is( pay('pay', 'payee', 'Zumak Trucks', 'Payment to Zumak', 'Friends of ZRGC', 'Brevko', 'MV Korvin', 'Zumek Trucks', 'Korvin Energy',
		'Telvana', 'Anna Zumak'),
	'review review review review review approve approve approve approve',
	'a short listed name is found among other words if it is that of an organisation, and has no typo');
query('SELECT drain()');
like(($node->psql('postgres', q{UPDATE pay SET decision = 'approve' WHERE payee = 'Zumak Trucks'}))[2],
	qr/waits for a verdict/, 'an UPDATE does not release such a payment');
is(query(q{SELECT approve_event('pay', id::text) FROM pay WHERE payee = 'Zumak Trucks'}), 't', '... but an analyst does');
query(q{SELECT drain(); SELECT clear_hits(alert_id, 'checked by hand') FROM hits WHERE name = '김민수'});
is(pay('pay', 'payee', '김민수', '김정은'), 'approve review', '... until that name is cleared');
query(q{SELECT alter_stream('pay', on_review_timeout => 'approve')});
pay('pay', 'payee', 'بشار', 'unknown');
query(q{SELECT drain(); UPDATE review SET deadline = now(), due_at = now() WHERE on_timeout = 'approve'});
wait_until($node, q{SELECT bool_and(decision <> 'review') FROM pay WHERE payee IN ('بشار', 'unknown')});
is(query(q{SELECT DISTINCT decision FROM pay WHERE payee IN ('بشار', 'unknown')}), 'deny', 'the deadline does not approve it');

query(q{
SELECT create_rule('pay', 'trusted', 'customer = 8', decision => 'approve', priority => 10);
SELECT create_rule('pay', 'blocked', 'customer = 9', decision => 'deny')});
is( query(q{INSERT INTO pay (customer, payee) VALUES (8, 'Jose Garcia'), (9, 'Jose Garcia'), (8, 'Anna Berg') RETURNING decision}),
	"review\ndeny\napprove",
	'an allow rule does not lift an uncertain hit, and such a hit lifts no denial');
is(query(q{SELECT name FROM protection_causes WHERE name ~ 'sanctions'}), '', 'protection has nothing to report');

query(q{SELECT drop_rule('pay', 'sanctions_possible')});
is(causes('pay'), 'sanctions, uncertain hits', 'it reports uncertain hits that pass');
follow_remedy('pay');
query(q{SELECT alter_stream('pay', review_within => '0')});
is(causes('pay'), 'sanctions, uncertain hits', '... or that no longer wait');
follow_remedy('pay');
is(pay('pay', 'payee', 'Jose Garcia') . causes('pay'), 'deny', '... and its remedies work');

# 130 entries have this name, and an alert shows 50
my $clear = q{SELECT drain(); SELECT count(*) FROM clear_hits((SELECT max(alert_id) FROM hits WHERE name ~* 'petrov'), 'born in 2001'};
is(pay('pay', 'payee', 'Ivan Petrov'), 'deny', 'a common name is stopped');
query("$clear, hit => 51)");
is(pay('pay', 'payee', 'Ivan Petrov'), 'deny', 'clearing the entries past the limit clears no others');
query("$clear)");
is( pay('pay', 'payee', 'Ivan Petrov', 'IVAN  PETROV', 'Iván-Petrov ', 'Ivan Petroff'),
	'approve approve approve deny',
	'one act clears them all, also in other capitals, spacing and accents, but not in another spelling');
is(query(q{INSERT INTO pay (customer, payee) VALUES (6, 'Ivan Petrov') RETURNING decision}), 'deny', '... or for another customer');
load(131);
is(pay('pay', 'payee', 'Ivan Petrov'), 'deny', 'a new entry is not cleared');
query("$clear)");
is(pay('pay', 'payee', 'Ivan Petrov'), 'approve', '... until the next act');
query(q{SELECT withdraw_clearance(min(clearance_id), 'a mistake') FROM clearances WHERE entry LIKE 'n%'});
is(pay('pay', 'payee', 'ivan petrov'), 'deny', 'a withdrawn entry matches again');

new_stream('abroad');
my $embargo = q{SELECT create_sanctions_rules('abroad', embargo => 'closed', iban => 'iban', bic => 'bic', country => 'country')};
like(messages($embargo), qr/list "closed" is empty or does not exist/, 'an embargo needs a list');
query(q{SELECT create_list('closed'); SELECT list_add('closed', c) FROM unnest('{AQ,"Bouvet Island"}'::text[]) c});
query(messages($embargo) =~ /HINT: +(.*)/);
is(messages($embargo), '', '... of codes, and the hint corrects it');
is( pay('abroad', 'iban', 'AQ12 3456 7890', ' iban: bv12-3456', 'DE89 3704 0044 0532 0130 00', '12345678', 'Acct AQ123456'),
	'deny deny approve approve review',
	'the country of an IBAN is checked');
is(pay('abroad', 'bic', 'ABCDAQ2L', 'abcd bv 2l xxx', 'BIC ABCDAQ2L', 'AQBVDEFF500', '12-34-56', 'AQ?'),
	'deny deny deny approve approve review', '... that of a BIC');
is( pay('abroad', 'country', 'aq', 'BVT', 'Antarctica', 'France', '', 'Atlantis'),
	'deny deny deny approve approve review',
	'... and a column, in which an unknown country does not pass');
is( query(q{UPDATE abroad SET iban = 'AQ99 1' WHERE iban = '12345678'; SELECT drain();
            SELECT count(*) FROM alert_events WHERE (stream, event_key) = ('abroad', '4')}),
	"t\n1",
	'an UPDATE to such a country raises an alert');
is(query(q{SELECT count(DISTINCT alert_id) FROM hits WHERE name IN ('AQ12 3456 7890', ' iban: bv12-3456')}),
	2, 'each account has its own alert');
my $alert = query(q{SELECT alert_id FROM hits WHERE name = 'AQ12 3456 7890'});
like(messages("SELECT clear_hits($alert, 'a namesake')"), qr/is an embargo, and is not cleared/, 'clearing all hits lifts no embargo');
query("SELECT clear_hits($alert, 'a licence', hit => 1)");
is(pay('abroad', 'iban', 'AQ12 3456 7890', 'AQ12 3456 7891'), 'approve deny', '... but one account can be cleared by itself');
like(messages(q{SELECT clear_hits(alert_id, 'a licence', hit => 1) FROM hits WHERE name LIKE '% / BVT'}), qr/is not cleared/,
	'a country is not cleared without a payee');
query(q{SELECT list_add('closed', 'hm')});
is(causes('abroad'), 'sanctions_embargo, list', 'protection reports an entry that would match nothing');
follow_remedy('abroad');
query(q{SELECT create_rule('abroad', 'vip', 'customer = 1', decision => 'approve', priority => 2000)});
is(causes('abroad'), "sanctions_embargo, vip\nsanctions_embargo_unknown, vip", '... a rule that overrides the embargo');
follow_remedy('abroad');
query(q{SELECT alter_rule('abroad', 'sanctions_embargo', status => 'shadow')});
is(causes('abroad'), 'sanctions_embargo', '... and an embargo that is not active');

# what create_sanctions_rules() of version 0.4 made
new_stream('old');
query(q{
SELECT create_reference('old', 'sanctions', 'sanctioned_names',
    'name_score(event.payee::text, sanctions.name, 2) >= 0.7 AND sanctions.delisted_at IS NULL AND (NOT sanctions.weak)',
    'name_score(event.payee::text, sanctions.name, 2) DESC');
SELECT create_rule('old', 'sanctions', 'sanctions.entry IS NOT NULL', 100, decision => 'deny', priority => 1000);
SELECT create_reference('old', 'sanctions_text', 'sanctioned_names',
    $$name_score_in_text(event.iban::text, sanctions_text.name) >= 0.7 AND sanctions_text.delisted_at IS NULL AND NOT sanctions_text.weak
      AND (sanctions_text.kind IS DISTINCT FROM 'vessel' OR sanctions_text.name LIKE '% %' OR name_score_in_text(event.iban::text, sanctions_text.name) = 1)$$,
    'name_score_in_text(event.iban::text, sanctions_text.name) DESC');
SELECT create_rule('old', 'sanctions_text', 'sanctions_text.entry IS NOT NULL', 0, decision => 'review');
SELECT alter_stream('old', reads_decision => true, review_within => '1 day')});
is(pay('old', 'payee', 'Emily Smith', 'Timur Veldanov', 'Jose Garcia'), 'deny deny deny', 'an earlier set-up behaves as before');
query(q{SELECT drain(); SELECT clear_hits(alert_id, 'a namesake') FROM hits WHERE (stream, name) = ('old', 'Jose Garcia')});
like(messages(q{BEGIN; SELECT alter_rule('old', 'sanctions', condition => 'sanctions.entry IS NOT NULL AND customer > 0');
SELECT upgrade_sanctions_rules('old'); ROLLBACK}), qr/"sanctions_script" is created in shadow/,
	'a check of only some rows does not begin to hold the others');
is(messages(q{SELECT upgrade_sanctions_rules('old')}), '', 'one call moves it');
is( pay('old', 'payee', 'Emily Smith', 'Timur Veldanov', 'Jose Garcia', 'Timur Olegovich Veldanov', 'محمد علي'),
	'approve review approve deny review',
	'... with its clearances');
is(query(q{INSERT INTO old (payee, iban) VALUES (NULL, NULL), ('Anna Berg', 'for بشار') RETURNING decision}),
	"review\nreview", '... and the rules for what cannot be compared');

new_stream('texts');
query(q{ALTER TABLE texts ADD purpose text; SELECT create_sanctions_rules('texts', free_text => 'purpose')});
is(pay('texts', 'purpose', 'Rent for بشار', '送给金民秀', 'Thanks ツ 😀 ???', 'Miete März', 'rent ' x 400), 'review review approve approve approve',
	'free text with a word in another script waits');

new_stream('few');
like(messages(q{SELECT create_sanctions_rules('few', 'payee', lists => 'ofac')}), qr/"ofac" is not loaded/, 'a list must be loaded');
query(q{
BEGIN;
SELECT add_sanctions_file('list.csv', E'id,schema,name,aliases,birth_date,countries,identifiers\n1,Person,Ottokar Wendelgast,,,,');
SELECT load_sanctions('opensanctions_peps');
COMMIT;
SELECT create_sanctions_rules('few', 'payee', lists => 'opensanctions');
SELECT create_sanctions_rules('few', 'payee', lists => 'opensanctions_peps', name => 'pep', decision => 'review')});
is(pay('few', 'payee', 'Ottokar Wendelgast', 'Northwind Shipping'), 'review deny', 'each list can have rules of its own');
is(messages(q{SELECT upgrade_sanctions_rules('old', lists => 'opensanctions')}), '', 'an earlier set-up can be restricted');
is(pay('old', 'payee', 'Ottokar Wendelgast', 'Northwind Shipping'), 'approve deny', '... to some lists');
query(q{SELECT upgrade_sanctions_rules('old', lists => 'opensanctions, opensanctions_peps')});
is(pay('old', 'payee', 'Ottokar Wendelgast'), 'deny', '... and be given a further one');
like(messages(qq{BEGIN;
SELECT alter_reference(stream, reference, match => format(\$\$%s AND $_\$\$, match, reference))
FROM stream_references WHERE stream = 'old' AND table_name = 'risk_alert.sanctioned_names';
SELECT upgrade_sanctions_rules('old', lists => 'opensanctions_peps')}),
	qr/cannot change the lists/, "a restriction such as $_ is not silently kept")
  foreach (q{'opensanctions' = %I.list}, q{%I.list = 'OFAC'});
like(messages(q{SELECT upgrade_sanctions_rules('few', lists => 'opensanctions')}), qr/use different lists/, 'lists are not mixed up');

query(q{SELECT create_rule('old', 'large', 'customer = 5', decision => 'review')});
my $key = query(q{INSERT INTO old (customer, payee, iban) VALUES (5, 'Quentin Zollhaus', '房租') RETURNING id});
query(q{
SELECT drain();
BEGIN;
SELECT add_sanctions_file('list.csv', E'id,schema,name,aliases,birth_date,countries,identifiers\n1,Person,Ottokar Wendelgast,,,,\n'
                                      '2,Person,Quentin Amadeus Zollhaus,,,,');
SELECT load_sanctions('opensanctions_peps');
COMMIT});
like(messages("SELECT approve_event('old', '$key')"), qr/has a sanctions hit for it by now/,
	'a payee who is listed meanwhile is not approved, although the payment has another hit');
query("SELECT rescan('old', 'id = $key')");
is(query("SELECT approve_event('old', '$key')"), 't', '... until an alert has shown the hit');

is(query(q{SELECT identifier_forms('SWIFT: ABCDAQ2LAXXX') @> '{ABCDAQ2L}'}), 't', 'a BIC is found in a SWIFT address');

query(q{CREATE TABLE people (id int PRIMARY KEY, name text, at timestamptz DEFAULT now());
INSERT INTO people VALUES (1, 'Anna Berg'), (2, 'بشار'), (3, NULL), (4, 'Jose Garcia');
SELECT watch('people', event_time => 'at');
SELECT create_sanctions_rules('people', 'name', customers => true);
SELECT compare_customers()});
is(query(q{SELECT entity, decision FROM open_alerts WHERE stream = 'people' ORDER BY 1}), "id=2|review\nid=3|review\nid=4|review",
	'stored customers go to review if they cannot be compared, have no name, or are an uncertain hit');
query(q{ALTER TABLE people ADD country text DEFAULT 'TF';
SELECT create_list('polar'); SELECT list_add('polar', 'AQ');
SELECT create_sanctions_rules('people', embargo => 'polar', country => 'country', customers => true);
SELECT compare_customers(); SELECT list_add('polar', 'TF'); SELECT compare_customers()});
is(query(q{SELECT count(*) FROM hits WHERE (stream, entry) = ('people', 'embargo')}), 4, 'customers are compared when an embargo grows');
query(q{SELECT list_remove('polar', 'AQ'), list_remove('polar', 'TF')});
is(causes('people'), 'sanctions_embargo, list', 'an empty embargo is reported');

$node->stop;
done_testing();
