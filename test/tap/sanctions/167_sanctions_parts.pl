# A sanctions check splits a payment into name, address and identifiers, finds a company by its rare word, and takes no street
# or phrase for a company.  One call moves a set-up of version 0.5.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('parts', conf => "search_path = 'public, risk_alert'");

sub query { return $node->safe_psql('postgres', "SET client_min_messages = error; $_[0]"); }

sub new_stream
{
	my ($table) = @_;
	return query(qq{
CREATE TABLE $table (id serial PRIMARY KEY, payee text DEFAULT 'Zollhaus Carpets', address text, purpose text, iban text,
                     decision text, at timestamptz NOT NULL DEFAULT now());
GRANT SELECT, TRIGGER ON $table TO risk_alert_admin;
SELECT watch('$table', event_time => 'at');
SELECT add_screen('$table', decision_column => 'decision', on_failure => 'closed', timeout => '30 s');
SELECT alter_stream('$table', reads_decision => true, review_within => '1 day')});
}

sub load
{
	my ($more) = @_;
	return query(qq{
BEGIN;
SELECT add_sanctions_file('list.csv', 'id,schema,name,aliases,birth_date,countries,identifiers
1,Company,STATE CORPORATION VELTOC,,,,VELTRUMM
2,Company,OAO AVIAKOMPANIYA BOREVIA,BOREVIA NORTHERN AIRLINES,,,
3,Company,JSC CONCERN VKO ZORMAZ-KENTEY,,,,
4,Company,QUORANTEX EUROPE OU,,,,1BoatSLRHtKNngkdXEeobR76b53LETtpyT
5,Company,MAIN STREET 4417 PROPRIETARY LIMITED,,,,
6,Company,ASTRA-DIRECT,,,,
7,Company,ARGUS CURRENCY EXCHANGE,,,,
8,Person,"VELDANOV, Timur Olegovich",,,,751234567
9,Vessel,ZULMIRA STAR,,,,IMO9123456
11,Person,"CALLE SERNA, Manuel",,,,
12,Company,SHINING PATH,,,,
15,Vessel,NORTHERN MEADOW,,,,
16,Vessel,HARVEST,,,,
17,Company,Copper Summit Ltd,,,,
13,Company,LAZURBANK,,,,
14,Company,NATIONAL NORTHERN TANKER COMPANY,,,,$more');
SELECT load_sanctions('opensanctions');
COMMIT});
}

# Each case is a column, its value and the decision
my @cases = map { [ split / +\| / ] } split /\n/, <<'END';
payee   | State Corporation Veltoc                                  | stop
payee   | Veltoc                                                    | review
payee   | Veltoc Holding, 12 Mill Road, Leeds                       | review
payee   | Borevia                                                   | review
payee   | Zormaz Kentey Telecom                                     | review
payee   | Quorantex Exchange                                        | review
payee   | Main Street 4417 Proprietary Limited                      | stop
payee   | Timur Olegovich Veldanov, Hauptstraße 5, 10115 Berlin     | stop
payee   | Manuel Calle Serna, 12 Main Street, Leeds                 | stop
payee   | Zollhaus Carpets, 12 Mill Road, Lazurbank                 | review
payee   | Zollhaus Carpets, 12 Lazurbank Road                       | approve
payee   | Shining Path Africa                                       | review
payee   | Zollhaus Carpets, 12 Mill Road, Timur Veldanov            | review
payee   | Zollhaus Carpets, 12 Mill Road c/o Timur Veldanov         | review
payee   | Zollhaus Carpets, 12 Mill Road, Tehran, Iran              | review
payee   | ZOLLHAUS FURNITURE 829 MAIN STREET MANCHESTER CT 06040    | approve
payee   | Zollhaus Aviakompaniya                                    | approve
payee   | Veltoc Zollhaus                                           | approve
payee   | Kestrel Dawn (ex-Northern Meadow)                         | review
payee   | Harvest (ex-Kestrel Dawn)                                 | review
payee   | MV Kestrel Dawn ex Silver Heron ex Harvest ex Blue Lark   | review
payee   | Kestrel Dawn ex Harvest, 12 Mill Road, Leeds              | review
payee   | Kestrel Dawn Ltd (formerly known as Copper Summit Ltd) UK | review
payee   | Kestrel Dawn Ltd t/a Copper Summit                        | review
payee   | Kestrel Dawn (ex-Silver Heron)                            | approve
payee   | Kestrel Dawn dba Golden Harvest Bakery                    | approve
payee   | Essex Harvest                                             | approve
purpose | shipment to Iran                                          | review
purpose | shipment to South Sudan                                   | approve
purpose | shipment to Sudan                                         | review
purpose | spare parts for Veltoc                                    | review
purpose | via VELTRUMMXXX                                           | review
purpose | bunkers, IMO no. 9123456                                  | review
purpose | to 1BoatSLRHtKNngkdXEeobR76b53LETtpyT                     | review
purpose | inv 12 via Lazurbank                                      | review
purpose | inv 12 per Timur Veldanov                                 | review
purpose | donation to Shining Path                                  | review
purpose | for National Northern Tanker inv 123                      | review
purpose | /IMO/9123456                                              | review
purpose | invoice 751234567                                         | approve
purpose | refund of a direct debit                                  | approve
purpose | fee for a currency exchange                               | approve
purpose | fee for Argus Currency Exchange                           | review
address | 829 Main Street, Manchester CT 06040                      | approve
address | c/o Timur Veldanov, 829 Main Street                       | review
address | c/o Lazurbank, 12 Mill Road                               | review
address | Sinuiju, Democratic People's Republic of Korea            | review
address | Korea, North                                              | review
address | Seoul, Republic of Korea                                  | approve
address | تهران                                                     | review
address | 3/IR                                                      | review
address | 12 Mill Road, bank VELTRUMM                               | review
END

sub check_cases
{
	my ($table) = @_;

	foreach my $case (@cases)
	{
		my ($column, $value, $expected) = @$case;

		like(query("INSERT INTO $table ($column) VALUES (\$\$$value\$\$) RETURNING decision"),
			$expected eq 'stop' ? qr/^(deny|review)$/ : qr/^$expected$/, "$table: $column \"$value\" gets $expected");
	}
	return;
}

load('');
query(q{CREATE ROLE ann LOGIN IN ROLE risk_alert_admin; SELECT create_list('embargoed'); SELECT list_add('embargoed', c) FROM unnest('{IR,KP,SD}'::text[]) c});
new_stream('fresh');
query(q{SET ROLE ann; SELECT create_sanctions_rules('fresh', 'payee', free_text => 'purpose', address => 'address',
                                                    embargo => 'embargoed', iban => 'iban')});
check_cases('fresh');
query('SELECT drain()');
is(query(q{SELECT count(*) FROM fresh f WHERE decision <> 'approve' AND NOT EXISTS (
               SELECT FROM alerts a JOIN hits USING (alert_id) WHERE (a.stream, a.event_key) = ('fresh', f.id::text))}),
	0, 'each payment that is stopped has an alert with a hit');
is(query(q{SELECT fired FROM stat_rules WHERE (stream, rule) = ('fresh', 'sanctions_text_dismissed')}), 2, 'dismissed hits are counted');
is( query(q{SELECT string_agg(purpose, '; ' ORDER BY id) FROM rules r, training_data(r.stream, ARRAY[r.condition], 'false') t, fresh
            WHERE (r.stream, r.rule) = ('fresh', 'sanctions_text_dismissed') AND t.inputs[1] = 1 AND t.event_key = id::text}),
	'refund of a direct debit; fee for a currency exchange', 'a shadow rule has what was dismissed');
is(query(q{SELECT string_agg(name, ',') FROM protection_causes WHERE name ~ 'sanctions|override'}), '', '... and protection does not mind it');
is( query(q{
SELECT FROM clear_hits((SELECT alert_id FROM hits WHERE name = 'Borevia'), 'a bakery', any_entity => true);
INSERT INTO fresh (payee) VALUES ('Borevia'), ('Borevia Cargo') RETURNING decision}) =~ s/^\n//r,
	"approve\nreview", 'a hit of a rare word can be cleared');
query(q{INSERT INTO fresh (purpose) VALUES ('rent'); SELECT drain(); UPDATE fresh SET address = 'Damascus, then Tehran' WHERE purpose = 'rent'});
is(query(q{SELECT FROM drain(); SELECT a.lead_rule FROM alerts a JOIN fresh f ON a.event_key = f.id::text WHERE purpose = 'rent'}) =~ s/^\n//r,
	'sanctions_address_country', 'an UPDATE of the address is checked');

like(($node->psql('postgres', q{SELECT create_sanctions_rules('fresh', address => 'iban')}))[2], qr/already/,
	'a second address does not replace the first');
new_stream('payers');
query(q{SELECT create_sanctions_rules('payers', address => 'address', embargo => 'embargoed')});
is(query(q{INSERT INTO payers (address) VALUES ('Shiraz, Iran') RETURNING decision}), 'review', 'an address alone can have an embargo');

# What create_sanctions_rules() of version 0.5 made
new_stream('moved');
query(q{
SELECT create_reference('moved', 'sanctions', 'sanctioned_names',
    $$name_score(event.payee::text, sanctions.name, 3) >= 0.7 AND sanctions.delisted_at IS NULL AND (NOT sanctions.weak)
      AND name_grade(event.payee::text, sanctions.name, sanctions.kind) <> 'none'$$,
    $$(NOT sanctions.weak AND name_grade(event.payee::text, sanctions.name, sanctions.kind) = 'certain') DESC,
      name_score(event.payee::text, sanctions.name, 3) DESC$$);
SELECT create_rule('moved', 'sanctions', $$sanctions.entry IS NOT NULL
    AND (NOT sanctions.weak AND name_grade(event.payee::text, sanctions.name, sanctions.kind) = 'certain') IS NOT FALSE$$, 100, decision => 'deny', priority => 1000);
SELECT create_rule('moved', 'sanctions_possible', $$sanctions.entry IS NOT NULL AND at_least()
    AND NOT (NOT sanctions.weak AND name_grade(event.payee::text, sanctions.name, sanctions.kind) = 'certain')$$, 0, decision => 'review', priority => 1000);
SELECT create_reference('moved', 'sanctions_text', 'sanctioned_names',
    $$name_score_in_text(event.purpose::text, sanctions_text.name) >= 0.7 AND sanctions_text.delisted_at IS NULL AND NOT sanctions_text.weak
      AND (sanctions_text.kind IS DISTINCT FROM 'vessel' OR sanctions_text.name LIKE '% %' OR name_score_in_text(event.purpose::text, sanctions_text.name) = 1)$$,
    'name_score_in_text(event.purpose::text, sanctions_text.name) DESC');
SELECT create_rule('moved', 'sanctions_text', 'sanctions_text.entry IS NOT NULL AND at_least()', 0, decision => 'review', priority => 1000);
SELECT create_reference('moved', 'sanctions_embargo', 'sanctions_cause', $$sanctions_embargo.entry = 'embargo'
    AND part_of_hit(concat_ws(', ', NULLIF(event.payee, ''), NULLIF(event.iban, '')), sanctions_embargo.name)$$);
SELECT create_rule('moved', 'sanctions_embargo', $$in_list('embargoed', iban_country(iban)) AND sanctions_embargo.entry IS NOT NULL$$, 100, decision => 'deny', priority => 1000);
UPDATE sanctioned_names SET rare_words = NULL;
UPDATE sanctions_list SET words_found = NULL;
SELECT risk_alert_internal._migrate('1min')});
is(query(q{INSERT INTO moved (payee, purpose) VALUES ('Veltoc', NULL), ('Anna Berg', 'a direct debit') RETURNING decision}),
	"approve\nreview", 'a set-up of 0.5 behaves as before');
query(q{SET ROLE ann; SELECT upgrade_sanctions_rules('moved'); SELECT create_sanctions_rules('moved', address => 'address')});
check_cases('moved');
my $rules = query(q{SELECT export_rules('moved')});
is(query(q{SELECT upgrade_sanctions_rules('moved')}), '{}', 'a second call adds nothing');
is(query(q{SELECT export_rules('moved')}), $rules, '... and changes nothing');

query(q{
CREATE TABLE customers (id int PRIMARY KEY, name text, since timestamptz DEFAULT now());
INSERT INTO customers VALUES (1, 'Veltoc'), (2, 'Anna Berg'), (3, 'Tarnavex Holding'), (4, 'Kestrel Dawn (ex-Silver Otter)');
SELECT watch('customers', event_time => 'since');
SELECT create_sanctions_rules('customers', 'name', customers => true)});
my $found = q{SELECT FROM compare_customers(); SELECT string_agg(entity, ' ' ORDER BY entity) FROM alerts WHERE stream = 'customers'};
like(query($found), qr/^id=1$/m, 'a stored customer is found by a rare word');
load("\n10,Company,SCIENTIFIC PRODUCTION ASSOCIATION TARNAVEX NORTH,,,,\n18,Vessel,SILVER OTTER,,,,");
like(query($found), qr/^id=1 id=3 id=4$/m, '... also after a load, and by a former name');

my ($search) = slurp_file('console/routes/sanctions.sql') =~ /^-- route: slow search_sanctions.*?\n(.*?;)$/ms;
like(query("PREPARE search AS $search EXECUTE search('Kestrel Dawn (ex-Harvest)', 1)"), qr/\|HARVEST\|.*\|possible\|/,
	'the console\'s search grades a former name as a hit');

$node->stop;
done_testing();
