# The UK's list and the US Consolidated Screening List are read as their publishers mean them, the EU's aliases of low
# quality are weak, and several datasets of OpenSanctions are lists of their own.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Test::More;

my $node = new_node('loaders');

sub query
{
	my ($sql) = @_;
	return $node->safe_psql('postgres', "SET search_path = public, risk_alert; SET client_min_messages = error; $sql");
}

# Loads a file as an administrator, and returns the counts, after any warnings and errors
sub load
{
	my ($list, $file) = @_;
	my (undef, $out, $err) = $node->psql(
		'postgres', qq{
SET client_min_messages = warning; SET DateStyle = 'ISO, MDY'; SET TimeZone = 'Asia/Tokyo';
BEGIN;
SELECT FROM risk_alert.add_sanctions_file('list', '\\x@{[ unpack('H*', $file) ]}');
SELECT * FROM risk_alert.load_sanctions('$list');
COMMIT}, extra_params => [ '-U', 'ann', '-v', 'VERBOSITY=verbose' ]);
	return $err . $out =~ s/^\n+//r;
}

sub names
{
	my ($list) = @_;
	return query(qq{
SELECT string_agg(name || CASE WHEN weak THEN '?' ELSE '' END, '|' ORDER BY name <> main_name, name COLLATE "C")
  FROM sanctioned_names WHERE list = '$list' AND delisted_at IS NULL GROUP BY entry ORDER BY entry});
}

query('CREATE ROLE ann LOGIN IN ROLE risk_alert_admin');

# ---- the UK ----

my $uk = slurp_file('test/tap/fixtures/uk_sanctions.xml');
is(load('uk', $uk), '3|11|11|0|0', 'the UK\'s list loads');
is(names('uk') . "\n", <<'END', '... with its names, and the names within them');
Timur Olegovich VELDANOV|Arthur?|René O'Quill|Timour Weldanow|Тимур Велданов
Boreas & Notos Bank (Public Joint-Stock Company)|BNB (Boreas Notos Banking)|Boreas & Notos Bank|Boreas Notos Banking
IMO 9123456 ("ZEPHYRINE")|ZEPHYRINE
END
is( query('SELECT DISTINCT entry, kind, birth_dates, countries, programmes, identifier_keys FROM sanctioned_names ORDER BY 1') . "\n",
	<<'END', '... and attributes');
RUS9001|person|{1967-11-05,1968-09,1969}|{BY,CD,RU}|{"Russia Regulations"}|{0012345,D0001234}
RUS9002|organisation|{}|{}|{"Russia Regulations"}|{0X00112233445566778899AABBCCDDEEFF00112233,1020000000001,7700000001,BONORUMM}
RUS9003|vessel|{}|{KM}|{"Russia Regulations"}|{9123456}
END
is(query(q{SELECT published_at AT TIME ZONE 'UTC' FROM sanctions_lists}),
	'2026-03-02 00:00:00', 'its date does not depend on the session\'s settings');
is(load('uk', "\xEF\xBB\xBF" . $uk =~ s/\n/\r\n/gr), '3|11|0|0|0', 'a byte order mark and other line ends change nothing');

is( query(q{SELECT array_agg(risk_alert_internal._uk_date(d))
	          FROM unnest('{00/00/1975,DD/MM/1975,14/mm/1975,1975,4/6/1975,15/08/19yy,06/14/1975}'::text[]) d}),
	'{1975,1975,1975,1975,1975-06-04,15/08/19yy,06/14/1975}', 'a date of birth has only the parts that are known');
is( query(q{SELECT risk_alert_internal._uk_numbers('n',
	               '{"7700000002 / 770001001","CR No. 1234567 (Oman)","SIREN Number - 123 456 789Tax ID: AB-12345",Unknown,
	                 "''0012021","300000001VAT number: 312000000002 dated 27/07/1992"}')}),
	'{"n: 7700000002","n: 1234567","n: 123 456 789","n: AB-12345","n: 0012021","n: 300000001","n: 312000000002"}',
	'numbers are taken without their labels');

foreach (
	[ qr/22000: .*is cut short/, substr($uk, 0, -20) ],
	[ qr/22000: .*is not XML/, "Report Date: 02-Mar-2026\nLast Updated,Unique ID\n" ],
	[ qr/22000: .*has no entries of list "uk".*<ArrayOfFinancialSanctionsTarget>/s, '<ArrayOfFinancialSanctionsTarget/>' ],
	[ qr/55000: .*too many records.*<Vessel> is not known/s, $uk =~ s{(?=</Designations>)}{<Vessel/><Vessel/>}r ],
	[ qr/22000: .*no proper date of generation/, $uk =~ s/<DateGenerated>.*//r ],
	[ qr/22000: .*DateGenerated is "03\/14\/2026"/s, $uk =~ s{02/03/2026}{03/14/2026}r ],
	[ qr/55000: .*older than the loaded edition/, $uk =~ s{02/03/2026}{03/02/2026}r ])
{
	like(load('uk', $_->[1]), $_->[0], "refused: $_->[0]");
}

like(load('uk', $uk =~ s/<Name6>IMO.*//r), qr/WARNING: .*skipped: 1\n.*"RUS9003", lacks a name.*3\|11\|0\|0\|0$/s,
	'an entry without a name is skipped, and keeps the names that it had');
like(query('SELECT detail FROM risk_alert.audit_entry ORDER BY changed_at DESC LIMIT 1'), qr/records skipped: 1$/,
	'... and the audit trail counts it');
like(load('uk', $uk =~ s/>Ship</>Barge</r), qr/WARNING: .*"Barge" is a kind of party.*3\|11\|0\|2\|0$/s,
	'a kind that is not known is reported, and its party is loaded');

# ---- the EU ----

load('eu', <<'END');
<export xmlns="http://eu.europa.ec/fpi/fsd/export" generationDate="2026-03-02T10:00:00.000+01:00">
 <sanctionEntity euReferenceNumber="EU.1.1"><remark>has a low quality alias</remark>
  <nameAlias wholeName="Arthur" strong="true"><remark>low quality alias</remark></nameAlias>
  <nameAlias wholeName="Timur Veldanov" strong="true"/>
  <nameAlias wholeName="Bert" strong="true"><remark>(Low-Quality a.k.a.)</remark></nameAlias>
  <nameAlias wholeName="Carl" strong="true"><remark>Lo quality alias</remark></nameAlias>
  <nameAlias wholeName="Dan" strong="false"/>
  <nameAlias wholeName="N/A"/><nameAlias wholeName="Yard of Veldan (YOV)"/>
  <nameAlias wholeName="Veldan Works / Veldan Zavod; Veldmash"/>
  <nameAlias wholeName="Tim Veldan" strong="true"><remark>Good quality alias; Tim is of low quality</remark></nameAlias>
 </sanctionEntity>
</export>
END
is(names('eu'), 'Timur Veldanov|Arthur?|Bert?|Carl?|Dan?|Tim Veldan|Veldan Works|Veldan Works / Veldan Zavod; Veldmash|Veldan Zavod|Veldmash|Yard of Veldan|Yard of Veldan (YOV)',
	'the EU\'s aliases of low quality are weak, a placeholder is no name, and a field can have several');
is( query(q{SELECT array_agg(btrim(n)) FROM unnest(risk_alert_internal._un_names('{"Al Bo (previously listed as)","Cy Do b) Ed Fo"}', false)) n
	         WHERE n <> ''}),
	'{"Al Bo","Cy Do","Ed Fo"}', 'the UN\'s remarks are no names');

# ---- datasets of OpenSanctions ----

my %condition = (
	every => 'true',
	every_other => q{hit.list <> 'un'},
	excluding => q{hit.list <> 'opensanctions_peps'},
	named => q{hit.list IN ('uk', 'opensanctions_peps')},
	named_array => q{hit.list = ANY ('{eu,opensanctions_peps_2}')},
	named_one => q{'uk' = hit.list AND event.payee <> 'un'});
query(qq{
CREATE TABLE $_ (id serial PRIMARY KEY, payee text, at timestamptz NOT NULL DEFAULT now());
SELECT watch('$_', event_time => 'at');
SELECT create_reference('$_', 'hit', table_name => 'risk_alert.sanctioned_names', order_by => 'hit.name',
                        match => \$\$name_score(event.payee, hit.name, 2) >= 0.7 AND $condition{$_}\$\$);
SELECT create_rule('$_', 'listed', 'hit.entry IS NOT NULL', decision => 'deny')}) foreach sort keys %condition;

my $empty = q{SELECT stream, substring(c::text FROM 'Sanctions list .* is not loaded[.]') FROM protection_causes c
                WHERE name = 'empty_sanctions' ORDER BY 1};
is( query($empty),
	"named|Sanctions list opensanctions_peps is not loaded.\nnamed_array|Sanctions list opensanctions_peps_2 is not loaded.",
	'protection reports a list that a reference names and that is not loaded');

my $header = "id,schema,name,aliases,birth_date,countries,identifiers\n";
my $peps = $header . join('', map { "Q$_,Person,Minister $_,,,,\n" } 1 .. 40);
my $warning = qr/WARNING: .*list "opensanctions_peps" too\n.*no lists: "every" \(hit\), "every_other" \(hit\)\.\n/;
is(load('opensanctions', "${header}Q1,Person,Ottokar Wendelgast,,,,\n"), '1|1|1|0|0', 'the plain list gives no warning');
like(load('opensanctions_peps', $peps), $warning, 'a further dataset warns of the streams that match it without naming it');
is(load('opensanctions_peps', $peps), '40|40|0|0|0', '... but only at its first load');
is(load('opensanctions_peps', $peps =~ s/,/$_/gr), '40|40|0|0|0', '... also with another delimiter') foreach ';', "\t";
is(names('opensanctions'), 'Ottokar Wendelgast', '... and leaves the other alone');
is(query($empty), 'named_array|Sanctions list opensanctions_peps_2 is not loaded.', 'protection sees the load');
like(load('opensanctions_peps', $peps =~ s/^Q38.*//msr), qr/55000: .*is cut short/, 'a dataset that is cut short is refused');
query(q{SELECT drop_sanctions('opensanctions_peps')});
like(load('opensanctions_peps', $peps), $warning, 'after drop_sanctions(), a load warns again');
like(load($_, $peps), qr/22023: .*is not known/, "no list is called $_")
  foreach 'peps', 'opensanctions_', 'opensanctions_PEPs', 'opensanctions-peps', 'opensanctions_' . 'x' x 51;

# ---- the US Consolidated Screening List ----

my $csl = slurp_file('test/tap/fixtures/us_csl.csv');
my ($csl_header, @records) = split /^/, $csl;
like(load('us_csl', $csl), qr/WARNING: .*list "us_csl" too.*7\|21\|21\|0\|0$/s,
	'the US list loads, and warns of the streams that match it without naming it');
is(names('us_csl') . "\n", <<'END', '... with one entry for each party whose order has not ended, and the names within names');
VELDANOV, Timur|ARTHUR?|O'QUILL, René|Timur VELDANOV|WELDANOW, Timour
BOREAS BANK (CYPRUS)
ZEPHYRINE
OTTOKAR WENDELGAST
Notos Institute of Optics (NIOP)|Institute 99 of Notos|NIOP?|Notos Institute of Optics|Notos Optics
Euros Valve Co. Ltd.; and any successor, sub-unit, or subsidiary thereof|Euros Pumps Co., Ltd.|Euros Trading|Euros Valve Co. Ltd.
Ri Quill Nam (aka Li Quill-nam) (DPRK individual)|Li Quill-nam|QUILL, Nam|Ri Quill Nam
END
is( query(q{SELECT entry, kind, birth_dates, countries, ARRAY(SELECT p FROM unnest(programmes) p WHERE p NOT LIKE '% - %'), identifiers
	          FROM sanctioned_names WHERE list = 'us_csl' AND name = main_name ORDER BY 1}) . "\n",
	<<'END', '... and attributes');
90001|person|{1967-11-05,1968-09,"circa 1969"}|{BY,HK,KG,KZ,RU,TR}|{CYBER2,NS-PLC,PLC,SDGT,SDN}|{"Digital Currency Address - ETH: 0x00112233445566778899aabbccddeeff00112233","National ID No.: K000111","National ID No.: K000111(4)","Passport: D0001234"}
90002|organisation|{}|{RU}|{NS-MBS,RUSSIA-EO14024}|{"SWIFT/BIC: BONORUMM","Tax ID No.: 7700000001"}
90003|vessel|{}|{PA}|{IRAN,SDN}|{"Call Sign: 3EZZ9","Vessel Registration Identification: IMO 9123456"}
DPL-21cb8c885fbd||{}|{US}|{DPL}|{}
EL-ddb44bcfb34e||{}|{CN,HK}|{EL}|{}
ISN-0617a3af1318||{}|{}|{INKSNA,ISN}|{}
ISN-8980e5bf1ceb||{}|{}|{INKSNA,ISN}|{}
END
is(load('us_csl', join('', $csl_header, reverse(@records), $csl_header)), '7|21|0|0|0',
	'the order of the records and a repeated header change nothing');
is(load('us_csl', $csl =~ s/^[^,]*,//mgr =~ s/SWIFT.BIC, (\w+); Tax ID No., (\d+), RU/$1, SWIFT\/BIC; RU, $2, Tax ID No./r),
	'7|21|0|0|0', '... nor does the layout of 2019, without _id and with the type after an identifier');
is( query(q{SELECT array_agg(name) FROM risk_alert_internal._us_csl_names('Nuclear entity: Plants not under Some Agency (SAG)')
	         WHERE name IS NOT NULL}),
	'{"Plants not under Some Agency (SAG)","Plants not under Some Agency"}', 'another body\'s acronym is no alias');

foreach (
	[ qr/22000: .*is empty/, '' ],
	[ qr/22000: .*has no entries/, $csl_header ],
	[ qr/22000: .*is cut short/, substr($csl, 0, -2) ],
	[ qr/22000: .*is cut short.*28 fields instead of 29/s, substr($csl, 0, -4) ],
	[ qr/22000: .*is not the Consolidated Screening List.*no column "source"/s, $peps ],
	[ qr/22000: .*no column "alt_names"/s, $csl =~ s/alt_names/aliases/r ],
	[ qr/55000: .*too many records.*entity number "9.0E\+4"/s, $csl =~ s/"90001"/9.0E+4/gr ],
	[ qr/55000: .*too many records.*Row 2 has the date of birth "11\/5\/1967"/s, $csl =~ s{1967-11-05}{11/5/1967}gr ])
{
	like(load('us_csl', $_->[1]), $_->[0], "refused: $_->[0]");
}

my $nameless = 'a9,Entity List (EL) - BIS,,,,,,' . '; ' x 100_000 . ',' x 21 . "\n";
foreach (
	[ qr/skipped: 1\n.*Row 2 has no name/, join('', $csl_header, $nameless, @records) ],
	[ qr/skipped: 1\n.*Row 5 has no name/, $csl =~ s/ZEPHYRINE//r ],
	[ qr/skipped: 1\n.*Row 5 has 28 fields/, $csl =~ s/"3EZZ9",//r ],
	[ qr/ignored: 1\n.*end date "06\/29\/2156"/, $csl =~ s{2156-06-29}{06/29/2156}r ])
{
	like(load('us_csl', $_->[1]), qr/WARNING: .*$_->[0].*7\|21\|0\|0\|0$/s, "nothing is lost: $_->[0]");
}
is(load('us_csl', $csl . join('', map { $records[5] =~ s/Notos.*?"/Address 0$_"/r } 1 .. 3)),
	'7|21|0|0|0', 'an address without a party is no name');
is(load('us_csl', $csl =~ s/\(ISN\)/(ACN)/gr), '7|21|0|8|0', 'the renamed source keeps its entries and aliases');
like(load('us_csl', $csl . $records[6] =~ s/\(ISN\)/(NEW)/r), qr/WARNING: .*\(NEW\) - State Department" is a source.*8\|26\|5\|8\|0$/s,
	'a source that is not known is reported, and its aliases are read in both ways');
query(q{SELECT drop_sanctions('us_csl')});
load('us_csl', $csl);

foreach (
	[ 'Notos Group (NG). Affiliated Entity: Euros Cables Ltd.', 'Euros Cables Ltd.' ],
	[ 'Notos Academy. Subordinate Institution - Euros Circuits', 'Euros Circuits' ],
	[ 'Tactical Missile Corporation, Euros Plant', 'Euros Plant' ],
	[ 'Euros Ltd. (a subsidiary of Notos)', 'Euros Ltd.' ],
	[ 'Ministry of Winds, including all of its units', 'Ministry of Winds' ],
	[ 'Euros Bureau, a.k.a, the following ten aliases', 'Euros Bureau' ],
	[ 'NOTOS AIR D/B/A EUROS AIR', 'NOTOS AIR|EUROS AIR' ],
	[ 'Notos (f.k.a., Euros Oil)', 'Notos|Euros Oil' ],
	[ 'Notos [aka Euros Oil, aka Boreas Gas] (PRC entity)', 'Notos|Euros Oil|Boreas Gas' ],
	[ 'Quill, Carlos; Notos, S.A., Euros, S.A., and Boreas, S.A', 'Quill, Carlos|Notos, S.A.|Euros, S.A.|Boreas, S.A' ])
{
	is(query("SELECT string_agg(name, '|') FROM risk_alert_internal._us_csl_names('$_->[0]')"), $_->[1], "names in: $_->[0]");
}

my @entities = map { $records[5] =~ s/Notos.*?"/Works $_"/r } 1 .. 200;
my @debarred = map { $records[5] =~ s/Entity List.*?"/ITAR Debarred (DTC) - State Department"/r =~ s/Notos.*?"/Dealer $_"/r } 1 .. 10;
is(load('us_csl', join('', $csl, @debarred, @entities)), '217|231|210|0|0', 'a later edition adds entries');
like(load('us_csl', join('', $csl, @entities)), qr/55000: .*lacks most of the source list DTC/,
	'an edition without one of the sources is refused');
like(load('us_csl', join('', $csl, @debarred, @entities[ 0 .. 196 ])), qr/55000: .*is cut short/,
	'... and so is one that is cut at a line end');
is(load('us_csl', join('', $csl =~ s/2156-06-29/2021-06-29/r, @debarred, @entities)), '216|230|0|0|1',
	'a party is delisted when its order has ended');

$node->stop;
done_testing();
