# Sanctions lists in SQL: each format is read as its publisher means it, a bad file changes nothing, the rules weigh
# dates of birth, countries and identifiers, customers are compared after each load, and protection reports what lacks.

use strict;
use warnings FATAL => 'all';

use PostgreSQL::Test::Utils;
use RiskAlert;
use Session;
use Test::More;

my $node = new_node('sanctions', conf => 'risk_alert.preload_transliteration = on');

sub query
{
	my ($sql, $db) = @_;
	return $node->safe_psql($db // 'postgres', "SET search_path = public, risk_alert; SET client_min_messages = error; $sql");
}

# The output of statements that the administrator ann runs, or else their errors and warnings
sub as_ann
{
	my ($sql) = @_;
	my (undef, $out, $err) = $node->psql('postgres', "SET search_path = public, risk_alert; $sql", extra_params => [ '-U', 'ann' ]);
	return $err ne '' ? $err : $out;
}

# The statements that load a list from some files, which are called 1, 2 and so on
sub loading
{
	my ($list, @files) = @_;
	my $force = $list =~ s/!$// ? 'true' : 'false';

	return join('', map { "SELECT FROM add_sanctions_file('$_', '\\x" . unpack('H*', $files[ $_ - 1 ]) . "');\n" } 1 .. @files)
	  . "SELECT * FROM load_sanctions('$list', $force);\n";
}

sub load { my @arguments = @_; return as_ann('BEGIN; ' . loading(@arguments) . 'COMMIT') =~ s/^\n+//r; }

sub listed
{
	my ($list, $entries) = @_;
	return query(qq{
SELECT entry, string_agg(name || CASE WHEN weak THEN '?' ELSE '' END, '/' ORDER BY name <> main_name, name),
       kind, birth_dates, countries, programmes, identifiers
  FROM sanctioned_names WHERE list = '$list' AND delisted_at IS NULL AND entry ~ '$entries' GROUP BY 1, 3, 4, 5, 6, 7 ORDER BY 1});
}

sub causes { return query(q{SELECT stream, name, object FROM protection_causes WHERE accepted_by IS NULL ORDER BY 1, 2, 3}); }

query(q{
CREATE ROLE ann LOGIN IN ROLE risk_alert_admin;
CREATE ROLE bob LOGIN IN ROLE risk_alert_admin;
CREATE TABLE transfers (id serial PRIMARY KEY, payee varchar(900), born date, country char(3), account text, purpose text,
                        decision text, at timestamptz NOT NULL DEFAULT now());
CREATE TABLE customers (id int PRIMARY KEY, "First" text, name text, passport text, at timestamp NOT NULL DEFAULT now());
INSERT INTO customers VALUES (1, 'Ivan', 'Petrov'), (2, NULL, 'Ottokar Wendelgast'), (4, 'Maria', 'Keller');
INSERT INTO customers VALUES (3, 'Zoe', 'Quill', 'x-99887766', now() + '9 hours');
GRANT SELECT, TRIGGER ON transfers, customers TO risk_alert_admin;
SELECT watch('transfers', event_time => 'at'), watch('customers', event_time => 'at');
SELECT add_screen('transfers', decision_column => 'decision', on_failure => 'closed')});
settle($node);

# ---- the rules may come before the list ----

is(as_ann(q{SET client_min_messages = warning;
SELECT create_sanctions_rules('transfers', 'payee', 'born', 'country', 'account', 'purpose')}),
	'{sanctions,sanctions_doubtful,sanctions_script,sanctions_part,sanctions_word,sanctions_dismissed,sanctions_mention,sanctions_identifier,'
	  . 'sanctions_text,sanctions_text_script,sanctions_text_word,sanctions_text_dismissed,sanctions_text_mention}', 'an administrator sets up the rules');
my @references = ('', qw(_identifier _mention _part _text _text_mention _text_word _word));
is(causes(), join("\n", map { "transfers|empty_sanctions|sanctions$_" } @references), 'no list is loaded yet');

# ---- OFAC ----

sub lines { my @lines = @_; return join('', map { "$_\r\n" } @lines) . "\x1A"; }
sub sdn { my ($start, $remarks) = @_; return $start . ',-0- ' x 7 . ',' . ($remarks // '-0- '); }

my $remarks = 'Linked To: ' . 'X' x 950 . '; Digital Currency Address - XBT 1AbCdEf';
my $numbers = '"National ID No. 7/ABC(N)001234 (Burma) issued 2001; Passport #H0044232 (Iraq)."';
my @sdn = (
	sdn('7,"NORTHWIND CO., LTD.",-0- ,"CUBA] [IRAN"', q{"SWIFT/BIC NOWIPAPA; Phone Number 5551234567; a.k.a. 'NW'."}),
	sdn('8,"SEA STAR","vessel","IRAN"', '"Vessel Registration Identification IMO 9123456."'),
	sdn('9,"PETROV, Ivan","individual","SDGT"',
		q{"DOB 14 Jun 1975; alt. DOB circa 1960; POB Pskov, Russia; nationality Korea, North; }
		  . q{Passport RL 0123456 (Lebanon) issued 02 Mar 2001; a.k.a. 'ABU RAMI'."}),
	sdn('10,"COIN MIXER",-0- ,"CYBER2"', '"' . substr($remarks, 0, 1000) . '"'),
	map { sdn(qq{$_,"FILLER $_",-0- ,"CUBA"}, $_ == 12 ? $numbers : '"POB Balti, Moldova."') } 11 .. 90);
my @alt = ('7,12,"aka","THE ""BOREAS"" LINE",-0- ', map { qq{$_,$_,"fka","FORMER $_",-0- } } 11 .. 90);
my @add = ('7,1,"Main St","Colon","Panama",-0- ', map { "$_,$_,-0- ,-0- ,-0- ,-0- " } 8 .. 90);
my ($sdn, $alt, $add) = (lines(@sdn), lines(@alt), lines(@add));
my $comments = lines('10,"' . substr($remarks, 1000) . 'GhIjK."');

is(load('ofac', $comments, $alt, "\xEF\xBB\xBF$sdn", $add), '84|167|167|0|0', 'OFAC\'s files load in any order');
is(listed('ofac', '^(7|8|9|10)$') . "\n", <<'END', '... with all that they say of an entry');
10|COIN MIXER|organisation|{}|{}|{CYBER2}|{"Digital Currency Address - XBT: 1AbCdEfGhIjK"}
7|NORTHWIND CO., LTD./NW?/THE "BOREAS" LINE|organisation|{}|{PA}|{CUBA,IRAN}|{"SWIFT/BIC: NOWIPAPA"}
8|SEA STAR|vessel|{}|{}|{IRAN}|{"Vessel Registration Identification: IMO 9123456"}
9|PETROV, Ivan/ABU RAMI?|person|{1975-06-14,"circa 1960"}|{KP,LB,RU}|{SDGT}|{"Passport: RL 0123456"}
END
is(causes(), '', 'now the stream is protected');

my $state = q{SELECT md5(string_agg(t::text || xmin, '' ORDER BY t::text)) FROM sanctioned_names t};
my $before = query($state);
is(load('ofac', map { s/\r|\x1A//gr } $sdn, $alt, $add, $comments), '84|167|0|0|0', 'other line ends change nothing');

is(load('ofac', map { s/(?=\r)/,/gr } $sdn, $alt, $add, $comments), '84|167|0|0|0', '... nor does a comma at the end of each row');

my $header = "id,schema,name,aliases,birth_date,countries,identifiers\n";
foreach (
	[ qr/file "2" is empty/, 'ofac!', $sdn, '' ],
	[ qr/file "1" is a web page/, 'ofac!', "<!DOCTYPE html>\n<html>Try later", $alt ],
	[ qr/file "1" is not text in UTF-8/, 'ofac!', $sdn =~ s/(.)/$1\0/gsr, $alt ],
	[ qr/ALT.CSV is missing/, 'ofac!', $sdn, $add ],
	[ qr/SDN.CSV is missing/, 'ofac!', $alt ],
	[ qr/same entries twice/, 'ofac!', $sdn, $alt, $sdn, $alt ],
	[ qr/is cut short.*row 1 of the file: unterminated/s, 'ofac!', substr($sdn, 0, 12), $alt ],
	[ qr/is cut short.*last row has 2 fields/s, 'ofac!', "$sdn[0]\n8,\"SEA STAR\"", $alt ],
	[ qr/has entry 90, which SDN.CSV lacks/, 'ofac!', lines(@sdn[ 0 .. 82 ]), $alt ],
	[ qr/file "2" is cut short.*final character/s, 'ofac', $sdn, $alt =~ s/90,90.*//sr ],
	[ qr/file "2" is cut short.*later ones had aliases/s, 'ofac', $sdn =~ s/\x1A//r, $alt =~ s/90,90.*//sr ],
	[ qr/file "2" is cut short, or is from an earlier/, 'ofac', $sdn, lines(@add[ 0 .. 82 ]), $alt ],
	[ qr/lacks the entries with which the loaded edition ends/, 'ofac', lines(@sdn[ 0 .. 80 ]), lines(@alt[ 0 .. 77 ]) ],
	[ qr/more than a tenth.*17 of 167 names/s, 'ofac', $sdn, lines(@alt[ 17 .. 80 ]) ],
	[ qr/is not one of OFAC's CSV files/, 'ofac!', $header, $alt ],
	[ qr/is XML, not CSV/, 'opensanctions!', '<export/>' ],
	[ qr/has no column "id"/, 'opensanctions!', $sdn ],
	[ qr/has no entries/, 'opensanctions!', $header ],
	[ qr/is cut short.*last row has 3 fields/s, 'opensanctions!', "${header}1,Person,Ann" ],
	[ qr/too many records.*date of birth "5.4.70"/s, 'opensanctions', $header . "1,Person,Ann,,5/4/70,,\n" x 2 ],
	[ qr/is not text in UTF-8.*row 2 of the file.*--encoding/s, 'ofac!', $sdn =~ s/SEA STAR/SE\xD1A STAR/r, $alt ],
	[ qr/is not text in UTF-8.*--encoding/s, 'un!', "<a>\xD1A</a>" ],
	[ qr/has no entries.*lacks a name/s, 'opensanctions!', "${header}1,Person,,,,," ],
	[ qr/is not XML/, 'un!', $sdn ],
	[ qr/is cut short, or is not well-formed/, 'un!', '<CONSOLIDATED_LIST><INDIVIDUALS>' ],
	[ qr/has a DOCTYPE/, 'un!', '<!DOCTYPE x [<!ENTITY a "b">]><x>&a;</x>' ],
	[ qr/no entries of list "eu".*<CONSOLIDATED_LIST>/s, 'eu!', '<CONSOLIDATED_LIST/>' ],
	[ qr/from one file, not 2/, 'eu!', '<a/>', '<a/>' ],
	[ qr/"us" is not known/, 'us', $sdn ],
	[ qr/no file was given/, 'ofac' ])
{
	my ($message, @arguments) = @$_;
	like(load(@arguments), qr/ERROR: .*$message/s, "refused: $message");
}
is(query($state), $before, 'no row was written since the first load');
like(as_ann('CREATE TEMP TABLE sanctions_part (file text, bytes bytea);' . loading('ofac', $sdn, $alt)),
	qr/"sanctions_part" already exists/, 'a table of the user\'s is not written');

# Odd records: no name, too few fields, an alias of nobody, and labels that are new
my $names = q{SELECT string_agg(name, '/' ORDER BY name) FROM sanctioned_names WHERE delisted_at IS NULL};
my $all = query($names);
foreach (
	[ qr/skipped: 1\nDETAIL:  Row 1 of "1"/, $sdn =~ s/"NORTHWIND CO., LTD."/-0- /r, $alt ],
	[ qr/skipped: 1\nDETAIL:  Row 1 of "2"/, $sdn, $alt =~ s/,"THE ""BOREAS"" LINE",-0- //r ],
	[ qr/skipped: 1\nDETAIL:  SDN.CSV lacks entry 5 /, $sdn, qq{5,1,"aka","NOBODY",-0- \r\n$alt} ],
	[ qr/not known.*: 1\nDETAIL:  "dba" is a type of alias/, $sdn, $alt =~ s/"fka"/"dba"/gr ])
{
	my ($message, @files) = @$_;
	like(load('ofac', @files, $add, $comments), qr/^(?!.*ERROR).*WARNING: .*$message/s, "loaded: $message");
	is(query($names), $all, '... and no name is lost');
}

like(as_ann('BEGIN;' . loading('ofac', $sdn =~ s/SEA STAR/SE\xD1A STAR/r, $alt) =~ s/'\);/', 'WIN1252');/r . 'COMMIT'),
	qr/remarks of 1 entries.*countries of addresses/s, 'the optional files may be missing, with warnings');
is(listed('ofac', '^(8|10)$') =~ s/\|\{.*//gr, "10|COIN MIXER|organisation\n8|SEÑA STAR|vessel", '... and a named encoding is read');
like(as_ann(q{SELECT add_sanctions_file('1', 'x', 'UTF-16')}), qr/encoding "UTF-16" is not known/, '... if the server knows it');
is(load('ofac!', $sdn, lines(@alt[ 17 .. 80 ]), $add, $comments), '84|150|1|3|18', 'a load can be forced');
is(load('ofac', $sdn, $alt, $add, $comments), '84|167|17|0|0', 'names that come back get new rows');

load('ofac', $sdn, $alt, $add =~ s/-0- ,-0- \r/"Cuba",-0- \r/gr, $comments);
like(load('ofac', $sdn, $alt, $comments), qr/ERROR: .*would lose details/, 'a file of the last load is not left out by mistake');
load('ofac!', $sdn, $alt, $add, $comments);

# ---- the other formats ----

my $today = query(q{SELECT current_date});
my $un = <<"END";
<?xml version="1.0" encoding="UTF-8"?>
<CONSOLIDATED_LIST dateGenerated="${today}T00:00:09.5Z"><INDIVIDUALS><INDIVIDUAL>
 <FIRST_NAME>OMAR </FIRST_NAME><SECOND_NAME>D&apos;AL&#205;</SECOND_NAME><THIRD_NAME/><UN_LIST_TYPE>Libya</UN_LIST_TYPE>
 <REFERENCE_NUMBER>LYi.1</REFERENCE_NUMBER><NAME_ORIGINAL_SCRIPT>Омар
   Дали</NAME_ORIGINAL_SCRIPT><NATIONALITY><VALUE>Iran (Islamic Republic of)</VALUE><VALUE>na</VALUE></NATIONALITY>
 <INDIVIDUAL_ALIAS><QUALITY>Good</QUALITY><ALIAS_NAME>Umar Dali; Omer Daly (Dalo)</ALIAS_NAME></INDIVIDUAL_ALIAS>
 <INDIVIDUAL_ALIAS><QUALITY>Low</QUALITY><ALIAS_NAME>The Doctor</ALIAS_NAME></INDIVIDUAL_ALIAS>
 <INDIVIDUAL_DATE_OF_BIRTH><TYPE_OF_DATE>BETWEEN</TYPE_OF_DATE><FROM_YEAR>1960</FROM_YEAR><TO_YEAR>1962</TO_YEAR></INDIVIDUAL_DATE_OF_BIRTH>
 <INDIVIDUAL_DOCUMENT><TYPE_OF_DOCUMENT>Passport</TYPE_OF_DOCUMENT><NUMBER>Libyan passport no. D 00898</NUMBER></INDIVIDUAL_DOCUMENT>
</INDIVIDUAL></INDIVIDUALS><ENTITIES><ENTITY><FIRST_NAME><![CDATA[A&B]]> &amp; SONS</FIRST_NAME><UN_LIST_TYPE>DPRK</UN_LIST_TYPE>
 <REFERENCE_NUMBER>KPe.2</REFERENCE_NUMBER><COMMENTS1>IMO number: 5571322.</COMMENTS1></ENTITY></ENTITIES></CONSOLIDATED_LIST>
END
load('un', $un);
is(listed('un', '') . "\n", <<'END', 'the UN\'s XML');
KPe.2|A&B & SONS|organisation|{}|{}|{DPRK}|{"IMO: 5571322"}
LYi.1|OMAR D'ALÍ/Dalo?/Omer Daly/The Doctor?/Umar Dali/Umar Dali; Omer Daly (Dalo)/Омар Дали|person|{"1960 to 1962"}|{IR}|{Libya}|{"Passport: D 00898"}
END
like(load('un!', $un =~ s/>Low</>Weak</gr), qr/WARNING: .*<QUALITY>Weak is a part of a name/s, 'an unknown quality is reported');
like(load('un!', $un =~ s/ALIAS_NAME/ALIAS_FULLNAME/gr), qr/WARNING: .*<ALIAS_FULLNAME>/s, '... and so is a renamed element');
unlike(load('un!', $un), qr/WARNING/, '... unlike those that are known');
like(load('un', $un =~ s/$today/2020-01-01/r), qr/older than the loaded edition/, 'an older edition is refused');

load('eu', <<"END");
<?xml version="1.0" encoding="ISO-8859-1"?>
<export xmlns="http://eu.europa.ec/fpi/fsd/export" generationDate="2021-01-15T16:01:02.935+01:00">
<sanctionEntity euReferenceNumber="EU.1.2" logicalId="3"><regulation programme="SYR"/><subjectType code="person"/>
 <nameAlias wholeName="Nick" strong="false"/><nameAlias firstName="Ren\xE9" wholeName="Ren\xE9 Roux" strong="true"/>
 <nameAlias firstName="Renato" lastName="Rosso" wholeName=""/><citizenship countryIso2Code="SY"/>
 <birthdate circa="true" year="1965" countryIso2Code="00"/><birthdate calendarType="ISLAMIC" year="1385"/>
 <identification identificationTypeCode="passport" number="N 004321 (expired)" countryIso2Code="LB"/>
</sanctionEntity></export>
END
is(listed('eu', ''),
	'EU.1.2|René Roux/Nick?/Renato Rosso|person|{"1385 (ISLAMIC)","circa 1965"}|{LB,SY}|{SYR}|{"passport: N 004321"}', 'the EU\'s XML');

# Parts end at 1 MB, here within quotation marks and within characters
my $long = join(' ', ('ab') x 100);
my $targets = qq{"name","id","schema","notes","aliases","birth_date","countries","identifiers","program_ids"\n}
  . qq{"Acme ""Red"" Ltd","NK-1","Company","@{[ "é,\n" x 600_000 ]}","""Acme; Red"";Акме","","gb;suhh","00123456;12","GB-RUS"\n}
  . qq{"0xAbC123def","NK-2","CryptoWallet","","$long","","","",""\n};
like(load('opensanctions', $targets), qr/cut short\nDETAIL:  Entries: NK-2.*whether its file is complete/s,
	'warnings say that a name was too long, and that a first file may be incomplete');
is(listed('opensanctions', '') =~ s/(ab ?){40,64}/.../r . "\n", <<'END', 'OpenSanctions\' CSV');
NK-1|Acme "Red" Ltd/Acme; Red/Акме|organisation|{}|{GB,suhh}|{GB-RUS}|{"identifier: 00123456","identifier: 12"}
NK-2|0xAbC123def/...||{}|{}|{}|{"crypto address: 0xAbC123def"}
END

# ---- stale lists ----

is(causes(), 'transfers|stale_sanctions|eu', 'an old edition is stale');
query(q{SELECT drop_sanctions('eu'); UPDATE sanctions_list SET loaded_at = now() - interval '5 days' WHERE list = 'un'});
is(causes(), 'transfers|stale_sanctions|un', '... and so is a list that is not loaded again');
as_ann(query(q{SELECT substring(remedy FROM 'SELECT.*') FROM protection_causes}));
is(causes() . listed('eu', ''), '', 'the limit can be raised, and a list dropped');

# ---- decisions ----

foreach (
	[ 'deny', payee => 'Ivan Petrov' ],
	[ 'deny', payee => 'Ivan Petrov', born => '1975-06-14', country => 'RUS' ],
	[ 'deny', payee => 'Ivan Petrov', born => '1962-09-09', country => 'XX' ],
	[ 'deny', payee => 'Ivan Petrov', born => '1900-01-01' ],
	[ 'deny', payee => 'Sea Star', born => '1990-05-05', country => 'DE' ],
	[ 'deny', payee => 'Acme Red Ltd', country => 'DE' ],
	[ 'review', payee => 'Ivan Petrov', born => '1975-08-20' ],
	[ 'review', payee => 'Ivan Petrov', country => 'de' ],
	[ 'deny', payee => 'Ivan Petrov', born => '1975-06-14', country => 'DE' ],
	[ 'deny', payee => 'Ivan Petrov', born => '1970-01-01', country => 'N/A' ],
	[ 'deny', payee => 'Filler 11', country => 'DE' ],
	[ 'approve', payee => 'Abu Rami', country => 'LB' ],
	[ 'deny', payee => 'Abu Rami', born => '1975-06-14' ],
	[ 'approve', payee => 'René Roux' ],
	[ 'deny', payee => 'x' x 600 ],
	[ 'deny', account => 'nowipapaxxx' ],
	[ 'deny', account => 'NOWIPAPA001' ],
	[ 'deny', account => "\xE2\x80\x8BRL\xC2\xA0012\xE2\x80\x93345\xEF\xBC\x96" ],
	[ 'deny', account => '7/abc(n)001234' ],
	[ 'deny', account => 'H0044232' ],
	[ 'deny', account => 'bitcoin:1AbCdEfGhIjK' ],
	[ 'deny', account => 'BITCOIN:1AbCdEfGhIjK?amount=0.5&label=a:b' ],
	[ 'deny', account => 'ethereum:pay-0xabc123def@1' ],
	[ 'deny', account => 'eip155:1:0xabc123def' ],
	[ 'deny', account => 'ethereum:0x77@1/transfer?address=0xabc123def&uint256=5' ],
	[ 'deny', account => 'payto://bic/NOWIPAPA' ],
	[ 'approve', payee => 'Anna Berg', account => 'bitcoin:1AbCdEfGhIjL?amount=9123456' ],
	[ 'approve', payee => 'Anna Berg', account => '20:9123456' ],
	[ 'deny', account => '9123456' ],
	[ 'deny', account => 'rl-0123456', country => 'DE' ],
	[ 'approve', payee => 'Anna Berg', account => 'RL0123457' ],
	[ 'approve', payee => 'Anna Berg', account => '12' ],
	[ 'review', account => '12' ],
	[ 'review', purpose => 'for Northwind Co Ltd' ])
{
	my ($decision, %row) = @$_;
	my @columns = sort keys %row;
	my $values = join(', ', map { "'$row{$_}'" } @columns);

	is(query('INSERT INTO transfers (' . join(', ', @columns) . ") VALUES ($values) RETURNING decision"),
		$decision, "$decision: " . substr($values, 0, 60));
}
is(query(q{SELECT bool_and(birth_date_agrees(d, '{1961-05-17}')) FROM unnest('{1961-00-00,1961-05-16T23:00:00Z}'::text[]) d}), 't',
	'a date without a day, or from another time zone, contradicts nothing');
my $rule_causes = q{SELECT name, object FROM protection_causes WHERE name ~ 'sanctions|customers' ORDER BY 1, 2};
query(q{SELECT create_rule('transfers', 'small', 'id < 0', decision => 'approve', priority => 1001)});
is(query($rule_causes), join("\n", map { "hidden_sanctions|sanctions$_, small" } @references)
	  . "\npartial_sanctions|sanctions_script, small\npartial_sanctions|sanctions_text_script, small",
	'a rule that can override a hit is reported');
query(q{SELECT drop_rule('transfers', 'small');
CREATE TABLE banned (name text);
SELECT create_reference('transfers', 'ban', 'banned', 'name_score(event.payee, ban.name) >= 0.7');
SELECT create_rule('transfers', 'banned', 'ban.name IS NOT NULL')});
is(query($rule_causes), 'empty_sanctions|ban', 'so is an empty table of the user\'s');
query(q{INSERT INTO banned VALUES ('Quentin Zollhaus')});
foreach my $change ('rollout => 10', q{status => 'shadow'})
{
	query("SELECT alter_rule('transfers', 'sanctions', $change)");
	is(query($rule_causes), 'partial_sanctions|sanctions', "so is $change");
	query(query(q{SELECT remedy FROM protection_causes WHERE name = 'partial_sanctions'}));
}
query(q{ALTER TABLE banned ADD entry int; INSERT INTO banned SELECT md5(i::text), i FROM generate_series(1, 11000) i; ANALYZE banned});
is(query(q{SELECT remediation FROM check_setup() WHERE object = 'transfers.ban'}), 'CREATE INDEX ON public.banned (entry)',
	'a long list needs an index on its entries');

query(q{ALTER TABLE transfers ADD papers text[], ADD born_at timestamptz});
like(as_ann(q{SELECT create_sanctions_rules('transfers', identifier => 'papers', name => 'x')}), qr/must be a single value/,
	'an array would match no identifier');
like(as_ann(q{SELECT create_sanctions_rules('transfers', 'payee', 'born_at', name => 'x')}), qr/AT TIME ZONE/,
	'... and a day depends on the time zone');

# ---- hits of identifiers, dates of birth and updates ----

query(q{CREATE TABLE wires (id serial PRIMARY KEY, customer int, payee text, born date, bic text, at timestamptz DEFAULT now());
SELECT watch('wires', event_time => 'at', entity => 'customer');
SELECT create_sanctions_rules('wires', 'payee', 'born', identifier => 'bic')});
like(($node->psql('postgres', q{SELECT risk_alert.drop_screen('wires')}))[2], qr/because sanctions check "sanctions" needs it/,
	'a sanctions check gets a screen, and keeps it');
query(q{SELECT alter_stream('wires', reads_decision => true); SELECT drop_screen('wires')});

# Runs a statement, and returns the hits of the alerts that it raises
sub raises
{
	my ($sql) = @_;
	my $last = query('SELECT drain(); SELECT COALESCE(max(alert_id), 0) FROM alerts') =~ s/.*\n//r;

	query($sql);
	drain($node);
	return query(qq{SELECT string_agg(name || '=' || entry, ', ' ORDER BY alert_id, hit) FROM hits WHERE alert_id > $last});
}
sub wire { my ($values) = @_; return raises("INSERT INTO wires (customer, payee, born, bic) VALUES (7, $values)"); }
my $latest = q{(SELECT max(alert_id) FROM alerts WHERE stream = 'wires')};

is(wire(q{'Ivan Petrov', NULL, NULL}), 'Ivan Petrov=9', 'a name has a hit');
is(wire(q{'Ivan Petrov', NULL, 'NOWIPAPA'}), 'Ivan Petrov=9, NOWIPAPA / Ivan Petrov=7', '... whose alert hides no identifier');
query("SELECT snooze($latest, now() + '1 day', 'x')");
is(wire(q{'Ivan Petrov', NULL, 'NOWIPAPA'}) . wire(q{'Ann Berg', NULL, '9123456'}), '9123456 / Ann Berg=8', '... and nor does a snooze');
query("SELECT clear_hits($latest, 'an account number')");
is(query(q{SELECT decision FROM risk_assess('wires', '{"customer": 7, "payee": "Ann Berg", "bic": "9123456"}'::jsonb)}), 'approve',
	'an identifier can be cleared');
is(wire(q{'Bo Berg', NULL, '9123456'}), '9123456 / Bo Berg=8', '... but only beside its name');
is(wire(q{'Ivan Petrov', '1999-02-03', NULL}), 'Ivan Petrov / 1999-02-03=9', 'a hit has the date of birth');
query("SELECT clear_hits($latest, 'born in 1999'); SELECT resolve($latest, 'false_positive')");
is(wire(q{'Ivan Petrov', '1999-02-03', NULL}), '', '... for which it is cleared');
is(raises(q{UPDATE wires SET customer = 8 WHERE id = (SELECT max(id) FROM wires)}), 'Ivan Petrov / 1999-02-03=9', '... for one customer');
is(wire(q{'Ivan Petrov', '1975-06-14', NULL}), 'Ivan Petrov / 1975-06-14=9', '... and for no other');
wire(q{'Ann Berg', NULL, NULL});
is(raises(q{UPDATE wires SET payee = 'Sea Star' WHERE id = (SELECT max(id) FROM wires)}), 'Sea Star=8', 'an UPDATE is checked too');

# ---- customers, under approval ----

my $alerts = q{SELECT string_agg(entity || '*' || events, ' ' ORDER BY entity, alert_id)
                 FROM risk_alert.alerts WHERE stream = 'customers'};
my $pending = q{SELECT count(*) FROM risk_alert_internal._customer_references WHERE compared_edition < edition OR failure IS NOT NULL};
my $reported = q{SELECT count(*) FROM risk_alert.protection_causes WHERE name = 'customers'};
my $setup = q{SELECT create_sanctions_rules('customers', $$concat_ws(' ', "First", event.name)$$, identifier => 'passport',
                                            customers => true)};

query(q{ALTER SYSTEM SET risk_alert.require_approval = on; SELECT pg_reload_conf()});
wait_until($node, 'SHOW risk_alert.require_approval', 'on');
like(as_ann($setup), qr/need another role's approval/, 'the set-up needs approval');
as_ann(qq{SELECT propose_changes('customers', \$q\$$setup\$q\$)});
$node->safe_psql('postgres', 'SELECT risk_alert.approve_changes(max(proposal_id)) FROM risk_alert.proposals',
	extra_params => [ '-U', 'bob' ]);
wait_until($node, $pending, '0');
is(query($alerts), 'id=1*1', 'once approved, the stored customers are compared with the whole list');

like(load('un!', $un) . as_ann(q{SELECT drop_sanctions('un')}), qr/only a superuser.*only a superuser/s,
	'one administrator cannot empty a list');

# A writer holds up the comparison, and a second load waits for the first
my ($loader, $other, $writer) = (session($node), session($node, 'bob'), session($node));
my $edition = "${header}1,Person,Ottokar Wendelgast,,,,\n2,Person,Somebody Else,,,,X99887766\n";
answer($writer, q{BEGIN; UPDATE customers SET name = 'Wendelgast', "First" = 'Ottokar' WHERE id = 4});
answer($loader, 'SET search_path = risk_alert; BEGIN;' . loading('opensanctions!', $edition) =~ s/\n/ /gr);
is(query(q{INSERT INTO transfers (payee) VALUES ('Ottokar Wendelgast') RETURNING decision}), 'approve',
	'a payment neither waits for a load nor sees it');
like(answer($loader, 'SAVEPOINT s; SELECT compare_customers()'), qr/in the transaction of a load/, 'the comparison follows the commit');
begin($other, 'SET search_path = risk_alert; BEGIN;' . loading('opensanctions', $edition) =~ s/\n/ /gr . 'COMMIT');
wait_until($node, q{SELECT count(*) FROM pg_locks WHERE relation = 'risk_alert.sanctions_list'::regclass AND NOT granted}, '1');
answer($loader, 'ROLLBACK TO s; COMMIT');
like(outcome($other), qr/^2\|2\|0\|0\|0$/m, 'the second of two loads finds the work done');
is(query("$pending; $reported"), "4\n0", 'the comparison is due, and gets some time');
query(q{UPDATE sanctions_list SET changed_at = changed_at - interval '15 minutes'});
is(query($reported), 3, '... before protection reports it');
answer($writer, 'ROLLBACK');
wait_until($node, $pending, '0');
is(query($alerts), 'id=1*1 id=2*1 id=3*1', 'customers are compared with the new names and identifiers only');

query(q{UPDATE customers SET "First" = 'Sea', name = 'Star' WHERE id = 4});
drain($node);
is(query($alerts), 'id=1*1 id=2*1 id=3*1 id=4*1', 'a renamed customer is checked at once');

# A comparison that fails is caught up
query(q{INSERT INTO customers VALUES (5, 'Berta', 'Hinterwimmer'), (6, repeat('long ', 200), 'Name');
ALTER TABLE risk_alert.alert ADD CONSTRAINT broken CHECK (entity <> 'id=5') NOT VALID});
drain($node);
load('opensanctions', "${edition}3,Person,Berta Hinterwimmer,,,,\n");
my $cause = q{SELECT split_part(cause, ': ', 2) FROM risk_alert.protection_causes WHERE name = 'customers'};
wait_until($node, $cause, 'The comparison has failed with SQLSTATE 23514.');
query(q{ALTER TABLE risk_alert.alert DROP CONSTRAINT broken; UPDATE sanctions_comparison SET tried_at = tried_at - interval '1 min'});
wait_until($node, $cause, 'A name has more than 500 characters or 64 words, and was left out.');
like(query($alerts), qr/id=4\*1 id=5\*1 id=6\*1$/, 'a failed comparison is reported and repeated, and a long name raises an alert');
query('DELETE FROM customers WHERE id = 6; SELECT compare_customers()');
is(query($pending), 0, '... and is reported until it is gone');

# An entry changes in another name, and is delisted and listed again
sub reload { my ($rows) = @_; return raises('BEGIN;' . loading('opensanctions!', $edition . $rows) . 'COMMIT; SELECT compare_customers()'); }
query(q{SELECT resolve(alert_id, 'false_positive') FROM alerts, clear_hits(alert_id, 'x') c WHERE alerts.entity = 'id=5'});
is(reload("3,Person,Berta Hinterwimmer,Unrelated Alias,,,\n"), 'Berta Hinterwimmer=3', 'a customer whose clearance ends gets an alert');
is(reload('') . reload("3,Person,Berta Hinterwimmer,Unrelated Alias,,,\n"), 'Berta Hinterwimmer=3', '... and one who is listed again');

query(q{ALTER TABLE customers ALTER at DROP NOT NULL; SET session_replication_role = replica;
	INSERT INTO customers VALUES (8, 'Ivan', 'Petrov', NULL, NULL)});
reload('');
is(query($cause =~ s/SELECT/SELECT DISTINCT/r), 'Rows whose event time is NULL or infinite were left out.', 'so is a row without a time');
is(raises(q{SET session_replication_role = replica; UPDATE customers SET at = now() WHERE id = 8; RESET session_replication_role;
	SELECT compare_customers()}), 'Ivan Petrov=9', '... which is compared with the whole list once it has one');
is(raises(q{SET session_replication_role = replica; INSERT INTO customers VALUES (9, 'Sea', 'Star'); RESET session_replication_role;
	SELECT compare_customers(whole_lists => true)}), 'Sea Star=8', 'that can be asked for, and raises nothing twice');
is(raises(q{BEGIN; ALTER TABLE customers DISABLE TRIGGER ALL; INSERT INTO customers VALUES (90, 'Sea', 'Star');
	ALTER TABLE customers ENABLE TRIGGER ALL; COMMIT; SELECT compare_customers()}),
	'Sea Star=8', 'it is due by itself after an import with disabled triggers');
query(q{SET risk_alert.require_approval = off; SELECT alter_stream('customers', rescore => 'at')});
is(query($rule_causes), join("\n", map { "partial_sanctions|sanctions$_, rescore" } '', '_identifier', '_script', '_word'),
	'customers whose updates are no longer checked are reported');

# The owner leaves
query(q{INSERT INTO customers VALUES (7, 'Kasimir', 'Oberleitner'); SELECT drain(); REVOKE risk_alert_admin FROM ann});
query('BEGIN;' . loading('opensanctions!', "${header}4,Person,Kasimir Oberleitner,,,,\n") . 'COMMIT; SELECT compare_customers()');
like(query($alerts), qr/ id=7\*1 /, 'customers are compared after the rules\' author has left');

# Planning a query runs the functions of the table's indexes
query(q{GRANT risk_alert_admin TO ann; ALTER SYSTEM RESET risk_alert.require_approval; SELECT pg_reload_conf()});
wait_until($node, 'SHOW risk_alert.require_approval', 'off');
query(q{CREATE TABLE vendors (id int PRIMARY KEY, name text, at date DEFAULT now()); INSERT INTO vendors VALUES (1, 'Sea Star');
CREATE ROLE shop; ALTER TABLE vendors OWNER TO shop; SELECT watch('vendors', event_time => 'at');
CREATE FUNCTION tell(int) RETURNS int IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN RAISE LOG 'runs as %', current_user; RETURN 1; END $$;
CREATE INDEX ON vendors ((id + tell(1)))});
my $logged = -s $node->logfile;
query(q{SELECT create_sanctions_rules('vendors', 'upper(event.name)', customers => true);
SELECT create_sanctions_rules('vendors', 'name', name => 'plain', customers => true); SELECT compare_customers()});
is(query(q{SELECT DISTINCT entity, reference FROM hits WHERE stream = 'vendors' ORDER BY 2}), "id=1|plain\nid=1|sanctions",
	'all rows are rescanned if the changed ones cannot be found');
is_deeply({ map { $_ => 1 } slurp_file($node->logfile, $logged) =~ /LOG:  runs as (\w+)/g }, { shop => 1 }, '... and only by their owner');

query(q{CREATE TABLE clients (id int PRIMARY KEY, name text, at date DEFAULT now()) PARTITION BY LIST (id);
CREATE TABLE early PARTITION OF clients DEFAULT; CREATE TABLE late (LIKE clients INCLUDING ALL); INSERT INTO late VALUES (1, 'Sea Star');
SELECT watch('clients', event_time => 'at'); SELECT create_sanctions_rules('clients', 'name', customers => true); SELECT compare_customers()});
my $clients = q{SELECT string_agg(entity, ' ' ORDER BY entity) FROM risk_alert.hits WHERE stream = 'clients'};
query('ALTER TABLE clients ATTACH PARTITION late FOR VALUES IN (1)');
ok(wait_until($node, $clients, 'id=1'), 'the rows of an attached partition are compared');
query(q{SELECT clear_hits(alert_id, 'x', any_entity => true) FROM hits WHERE stream = 'clients'; INSERT INTO clients VALUES (2, 'Sea Star');
SELECT drain(); SELECT withdraw_clearance(clearance_id, 'x') FROM clearances WHERE stream = 'clients'});
ok(wait_until($node, $clients, 'id=1 id=2'), '... and those that a withdrawn clearance has covered');
$_->quit foreach $loader, $other, $writer;

# ---- dump and restore ----

my $dump = PostgreSQL::Test::Utils::tempdir() . '/dump';
query('CREATE DATABASE restored');
my $dumped = query('SELECT now()');
$node->command_ok([ 'pg_dump', '-Fc', '-f', $dump, 'postgres' ], 'the database is dumped');
$node->command_ok([ 'pg_restore', '--exit-on-error', '-d', 'restored', $dump ], '... and restored');
is(query(q{INSERT INTO transfers (payee) VALUES ('Ivan Petrov'), ('Late Entry') RETURNING decision}, 'restored'),
	"deny\napprove", 'the lists are restored');
query('SELECT compare_customers()', 'restored');
is(query(q{SELECT count(*) FROM sanctions_comparison WHERE tried_at > } . "'$dumped'", 'restored') . query($alerts, 'restored'),
	13 . query($alerts), '... and all customers are compared again, which raises nothing twice');
query('BEGIN;' . loading('opensanctions!', "${header}5,Person,Late Entry,,,,\n") . 'COMMIT', 'restored');
is(query(q{INSERT INTO transfers (payee) VALUES ('Late Entry') RETURNING decision}, 'restored'), 'deny', '... and a load counts');

$node->stop;
done_testing();
