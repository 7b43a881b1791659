--
-- name_score() and references that use it.  132_names.pl tests the index on real lists.
--
\set SHOW_CONTEXT never
SET search_path = public, risk_alert;

-- claim: a call without a version uses the latest, which finds a name beside an address
SELECT split_part(name_score_version(), ' ', 1) AS version, name_score(a, b) = name_score(a, b, 3) AS same,
       explain_name_score(a, b) = explain_name_score(a, b, 3) AS explained, name_score(a, b) >= 0.7 AS found,
       name_score(a, b, 1) >= 0.7 AS by_one, (SELECT listed_name FROM match_names(ARRAY[a], ARRAY[b]))
  FROM (VALUES ('Oswin Tarnovek, Hauptstrasse 12, 10115 Berlin, Germany', 'Oswin Tarnovek')) v (a, b);

-- claim: the conversion of stored expressions adds version 1 to exactly the calls that have no version
SELECT replace(risk_alert_internal._with_name_version(replace(e, 'f(', 'risk_alert.name_score(')), 'risk_alert.name_score(', 'f(')
       AS converted
  FROM unnest(ARRAY['f(a, b) > f(a, b, 2)', $$f(concat(a, ')', ''''), "b,)")$$, 'f((f(a, b))::text, (ARRAY[a, b])[1])',
                    'f(b => x, a => y), f(x, y, version => 2)', 'my_name_score(a, b), f(a, b']) e;

-- claim: these are the scores of version 1, which must never change
SELECT split_part(name_score_version(1), ' ', 1) AS version;
SELECT a, b, name_score(a, b, 1), explain_name_score(a, b, 1) FROM (VALUES
	('Ivan Petrov', 'PETROV, Ivan'), ('Ivan Petrov', 'Mr. Ivan Petrov'), ('Ivan Petrov', 'Ivan Ilyich Petrov'),
	('Ivan Petrov', 'Ivan Petrof'), ('Ivan Petrov', 'Ivna Petrov'), ('Ivan Petrov', 'I. Petrov'),
	('Ivan Petrov', 'Iv4n P3trov'), ('Ivan Petrov', 'IvanPetrov'), ('Alex Petrov', 'Alexander Petrov'),
	('Youssef O''Hara', 'Yusef Ohara'), ('Abd al-Aziz Noori', 'Abdulaziz Nuri'), ('Kim Yong-chol', 'Kim Yong-chun'),
	('Acme S.p.A.', 'Acme Joint Stock Company'), ('First Acme Fund II', '1st Acme Fund 2'), ('The Company', 'the company'),
	('Ivan Petrov', 'Boris Petrov'), ('Ivan Petrov', 'B. Petrov'), ('Ivan Petrov', 'Petrov'), ('Ben Petrov', 'Petrov'),
	('Ivan Ilyich Petrov', 'Ivan Pavlovich Petrov'), ('Acme Fund 2007', 'Acme Fund 2008'), ('YV1005', 'YV1006'),
	('IvanPetrov', 'PETROV, Ivan Ilyich'), ('1/Ivan Petrov2', 'PETROV, Ivan Ilyich'),
	('ANAPEREZRUIZ', 'PEREZ RUIZ, Ana'),
	('Acme Intl', 'Acme International'), ('Mohd Rashid', 'MohdRashid'), ('Mohd Rashid', 'Muhammad Rashid'),
	('Sergey Zhukov', 'Sergej Joukov'), ('Bank of China', 'Sina Bank'), ('11420 Corp.', 'Acme Corp.'), ('', ''), ('-', 'Ivan')) v (a, b);

-- claim: accents, scripts, compatibility forms and invisible characters do not hide a name
SELECT b, name_score(a, b, 1) FROM (VALUES
	(U&'Fran\00E7ois Wei\00DF', 'Francois Weiss'), (U&'Franc\0327ois \0141uk', 'Francois Luk'),
	(U&'\042E\0440\0438\0439 \0429\0443\043A\0438\043D', 'Yuriy Shchukin'), (U&'\738B\4F1F', 'Wang Wei'),
	(U&'\738B\4F1F', 'Wang Lei'), (U&'Alexandr Petrow \674E', 'Aleksandr Petrov'),
	(U&'\FF29\FF56\FF41\FF4E Pe\200Btr\00ADov', 'Ivan Petrov'), (U&'Sean O\2019Hara', 'Sean OHara')) v (a, b);

-- claim: each language reaches the spelling of its passports, and no word is cut in two
SELECT name_score_version(1) ~ '^1 \(transliteration 2, ICU ' AS one, name_score_version(2) ~ '^2 ' AS two;
SELECT b, name_score(a, b, 1) >= 0.8 AS one, name_score(a, b, 2) >= 0.8 AS two FROM (VALUES
	('Общество с ограниченной ответственностью "Лазурь"', 'Lazur LLC'), ('Иван Подъячев', 'PODACHEV, Ivan'),
	('Иван Мэйсон', 'MAYSON, Ivan'), ('Лазурэкспорт', 'LAZUREXPORTS'), ('Петър Първанов', 'Petar Parvanov'),
	('Димитър Гълъбов', 'Dimitar Galabov'), ('Βασίλης Παπαδόπουλος', 'Vasilis Papadopoulos'),
	('Δημήτρης Βλάχος', 'Dimitris Vlachos'), ('Ђорђе Живковић', 'Djordje Zivkovic'), ('Đorđe Živković', 'Dorde Zivkovic'),
	('Јован Чуча', 'Jovan Cuca'), ('Rəşad Məmmədov', 'Rashad Mammadov'), ('Xalid Qasımov', 'Khalid Gasimov')) v (a, b);

-- claim: Chinese syllables are not particles
SELECT b, name_score(a, b, 1) >= 0.7 AS one, name_score(a, b, 2) >= 0.7 AS two FROM (VALUES
	('王大明', 'Wang Da Ming'), ('王大明', 'Wang Ben Ming'), ('王德江', 'WANG, Jiang Min'), ('张彬伟', 'ZHANG, Wei Guo'),
	('Wang Da Ming', 'Wang Xiao Ming')) v (a, b);
SELECT name_score('王大明', '王本明', 1) >= 0.7 AS same;

-- claim: these are the scores of version 2, which must never change; all are at least 0.7
SELECT a, name_score(a, b, 2), explain_name_score(a, b, 2) FROM (VALUES
	('VELDANOV, Timur Olegovich', ARRAY['General Timur Veldanov', 'Timur Veldanov Dubai', 'Veldanov Timur Oberhausen',
		'Timur Veldanov and Maria Keller', 'Timur and Maria Veldanov', 'Timur Keller & Timur Veldanov', 'Veldanov T.O.',
		'Timur Veldanov, 12 Mill Road, Leeds', 'Timur Olegovich Ve', 'Timur Veld@nov', 'Timur Veld.nov']),
	('VELDANOV, Arkady', ARRAY['Велданов А.Р.', 'A.R. Veldanov', 'Велданов А.Ю.']),
	('BAGHERI, Mohammed', ARRAY['BAGHERI M.R.']),
	('VELDANOV, Oleg Vladimirovich', ARRAY['Oleg W. Veldanov']),
	('AL QA''IDA', ARRAY['Al Qaeda']),
	('PEREZ RUIZ, Ana Maria', ARRAY['ANAPEREZRUIZ']),
	('LAZURPROMEXPORT', ARRAY['LAZURPROMEXPORT INN 7700000000', 'Lazurpromexport Stromynka 27 Moscow',
		'Lazurpromexport Accounts Receivable', 'Lazurpromexport and Maria Keller']),
	('OFFICE OF NORTHERN AND EASTERN FORESTS', ARRAY[E'1/OFFICE OF NORTHERN AND EASTERN FO\n1/RESTS\n2/MAIN ST 5']),
	('SCHRÖDINGER, Anna', ARRAY['Anna Schr?dinger', 'Anna Schr??dinger', 'Änna Schr??dinger',
		'Anna SchrÃ¶dinger', 'ΑΝΝΑ SСНRОDINGЕR']),
	('NORTHWIND COMPANY', ARRAY['Northwind DMCC', 'UAB Northwind', 'Northwind Comp', 'Northwind S.C.X.',
		'Maria Keller c/o Northwind', 'Northwind Hauptstrasse 5']),
	('NORTHWIND SHIPPING CO.', ARRAY['NorthwindShipxing', 'N0rthwind Shiping']),
	('LAZURNAYA', ARRAY['MV Lazurnaya', 'M/T Lazurnaya', 'M.T. Lazurnaya']),
	('LAZURPROMTRANSEXPORTSERVICE TRADING HOUSE', ARRAY['LAZURPROMTRANSEXPO', 'LAZURPROMTRANSEXPORTSE',
		'LAZURPROMTRANSEXPORT'])) v (b, names),
	unnest(names) a;

-- claim: correct text is not taken for UTF-8 that was read as Latin-1, also beside a no-break space or a quotation mark
SELECT a, name_score(replace(a, ' ', chr(160)), a, 2) AS spaced, name_score('„' || a || '“', a, 2) AS quoted
  FROM unnest(ARRAY['Tomáš Novák', 'Novák Tomáš', 'SZABÓ LÁSZLÓ', 'NICOLÒ ROSSI', 'MÄKELÄ MATTI', 'CAFFÈ ROMA']) a;

-- claim: ... and none of these is
SELECT a, b, name_score(a, b, 2) FROM (VALUES
	('M Trading LLC', 'MARLOWE TRADING LLC'), ('S Group', 'SILVERMOOR GROUP'), ('A & B Shipping Ltd', 'AMBER BAY SHIPPING LTD'),
	('Star Trading', 'Starlight Trading'), ('Global Trading', 'Amber Global Trading'), ('Bank of Chad', 'Bank of China'),
	('Timur Ivanovich Veldanov', 'VELDANOV, Timur Olegovich'), ('Boris Veldanov Dubai', 'VELDANOV, Timur'),
	('Veldanov', 'VELDANOV, Timur'), ('Kim Jong Man', 'KIM, Jong Sik'), ('Anna and Tom Berg', 'ANNA'),
	('Tesco PLC', 'TEACO'), ('Nike Inc', 'NICO'), ('BASF SE', 'BASIJ'), ('Bayer AG', 'BADR'), ('Aldi', 'KHALDI'),
	('Christina and Peter Whitfield', 'CHRISTINA'), ('Ottilie und Thomas Meier', 'OTTILIE'), ('Tom Berg & Anna', 'ANNA'),
	('R.A. Veldanov', 'VELDANOV, Arkady'), ('Maria Garcia', 'GARCIA RUIZ, Marta'),
	('Carlos Ruiz', 'MONTOYA RUIZ, Juan Carlos'), ('C. Ruiz', 'MONTOYA RUIZ, Carlos'),
	('Acme Fund 2007', 'Acme Fund 2008'), ('???? ??????', 'Ivan Petrov'), ('', '')) v (a, b);
SELECT name_score('a', 'b', 5);

-- claim: version 4 compares each name in its first argument, and version 3 does not
SELECT a, name_score(a, 'Harvest', 3) AS three, name_score(a, 'Harvest', 4) AS four, name_grade(a, 'Harvest', 'vessel', 'name'),
       explain_name_score(a, 'Harvest', 4), (SELECT score FROM match_names(ARRAY[a], '{Harvest}', 0.7, 4)) AS matched
  FROM unnest('{Kestrel Dawn (ex-Harvest),Harvest [F.K.A. Kestrel Dawn],Kestrel Dawn d/b/a: Harvest,Kestrel Dawn (now Harvest),
                Kestrel Dawn nee Harvest,Kestrel Dawn Essex Harvest,Kestrel ex ex () ex,ex,""}'::text[]) a;
-- claim: any space, dash or bracket may stand around the words that introduce a name
SELECT n, name_score(a, 'Harvest', 4), name_grade(a, 'Harvest', 'vessel', 'name')
  FROM unnest(ARRAY[U&'Kestrel Dawn (ex\2013Harvest)', U&'Kestrel Dawn\00A0ex\00A0Harvest',
                    U&'Kestrel Dawn\FF08ex-Harvest\FF09 UK', U&'KESTREL DAWN N\00C9E HARVEST',
                    E'Kestrel Dawn trading\nas Harvest', 'Kestrel Dawn t/as Harvest',
                    'Kestrel Dawn (formerly called Harvest)']) WITH ORDINALITY v (a, n);

-- claim: commas separate the names after "ex", which is no such word at the end of a compound
SELECT a, name_score(a, 'Harvest', 4) = 1
  FROM unnest(ARRAY['Kestrel (ex-Blue Tern, Harvest)', 'Kestrel EX HARVEST; Blue Tern', 'Kestrel (ex-Tern, ex-Harvest)',
                    'Kestrel-ex-Harvest', 'Kestrel GmbH (ehem. Harvest)', 'Pest-Ex Harvest',
                    'Kestrel (ex-Tern), Harvest', 'Kestrel aka Tern, Harvest']) a;

-- claim: free text is searched for words that stand together, up to its end
SELECT right(t, 50) AS text, name_score_in_text(t, 'VELDANOV, Timur Olegovich') FROM unnest(ARRAY[
	'Invoice 17, consulting by Timur Veldanov, May', 'rent T. Veldanov', 'for Timur Berg via Timur Veldanow',
	repeat('order 4711 ', 220) || 'Timur Olegovich Veldanov', 'Timur thanks you, and so does Veldanov',
	'a gift for Veldanov', 'Timur Ivanovich Veldanov', '']) t;
SELECT name, name_score_in_text('Lazurnaya and MV Orca to Caracas, paid by Daniel by bank in May', name)
  FROM unnest('{LAZURNAYA, ORCA, CARACAS, DANIEL, BANK LLC, MAY}'::text[]) name;

-- claim: one word is found in free text if it is no everyday word, and a reference does not hide a name
SELECT t, name, name_score_in_text(t, name) FROM (VALUES
	('donation to Hamas', 'HAMAS'), ('NIOC crude lifting', 'NIOC'), ('CIMEX invoice 44', 'CIMEX, S.A.'),
	('donation hezbollah', 'HIZBALLAH'), ('INV22Timur VELDANOV', 'VELDANOV, Timur'), ('hamam and sauna', 'HAMAS'),
	('Fortune cookies order', 'FORTUNE'), ('Premier league tickets', 'TICKET PREMIER')) v (t, name);
SELECT name_score_in_text(repeat('a', 2501), 'a');

-- claim: a name past a limit is refused
SELECT name_score(repeat('a', 500), repeat('b ', 64)), name_score(NULL, 'a');
SELECT name_score(repeat('a', 501), 'a');
SELECT name_score('a', repeat('a', 10000000));
SELECT name_score('a', repeat('b ', 65));

-- claim: match_names() returns all pairs, and skips NULLs
SELECT * FROM match_names('{Ivan Petrov, NULL, Anna Berg}', '{"PETROV, Ivan", NULL, Ivan I. Petrov, Boris Petrov}')
 ORDER BY score DESC;
SELECT * FROM match_names('{ANAPEREZRUIZ}', '{"PEREZ RUIZ, Ana"}')
UNION ALL SELECT * FROM match_names('{"PEREZ RUIZ, Ana"}', '{ANAPEREZRUIZ}');
SELECT count(*) FROM match_names('{}', '{}');
SELECT v, m.* FROM generate_series(1, 2) v, match_names('{Northwind DMCC}', '{NORTHWIND LLC}', version => v) m;
SELECT * FROM match_names('{a}', '{a}', 0);
SELECT * FROM match_names(ARRAY['Anna', repeat('Ivan ', 65)], '{a}');

CREATE TABLE named_transfer (id int PRIMARY KEY, payee varchar(1000), payer text, at timestamptz DEFAULT '2026-01-01Z');
CREATE TABLE named_list (id int PRIMARY KEY, name text, since timestamptz DEFAULT '2025-01-01Z');
INSERT INTO named_list VALUES (1, 'PETROV, Ivan Ilyich'), (2, NULL), (3, 'Ivan Petrof');
SELECT watch('named_transfer', 'at', entity => 'id');

-- claim: a match that the index cannot answer gets a warning, and one that nothing can meet is refused
SELECT create_reference('named_transfer', 'r1', 'named_list',
	'name_score(event.payee, r1.name) >= 0.7 OR name_score(event.payer, r1.name) >= 0.7');
SELECT create_reference('named_transfer', 'r2', 'named_list', 'name_score(event.payee, r2.name) >= 0.7',
	'name_score(event.payer, r2.name) DESC');
SELECT create_reference('named_transfer', 'r3', 'named_list', 'r3.id = event.id AND name_score(event.payee, r3.name) < 0.7');
SELECT create_reference('named_transfer', 'r4', 'named_list', 'name_score(event.payee, r4.name) >= 70');
SELECT create_reference('named_transfer', 'r4', 'named_list', 'name_score(event.payee, r4.name, 5) >= 0.7');
SELECT create_reference('named_transfer', 'r4', 'named_list', 'name_score(event.payee, r4.name, event.id) >= 0.7');
SELECT create_reference('named_transfer', 'r5', 'named_list', 'name_score_in_text(r5.name, event.payee) >= 0.7');
SELECT drop_reference('named_transfer', 'r' || n) FROM generate_series(5, 1, -1) n;

-- claim: a reason explains the match by the algorithm that has found it
SELECT create_reference('named_transfer', 'two', 'named_list',
	'name_score(version => 2, b => event.payee, a => two.name) >= 0.7 AND two.id = 1');
SELECT create_reference('named_transfer', 'said', 'named_list', 'name_score_in_text(event.payer, said.name) >= 0.7',
	'said.id');
SELECT create_rule('named_transfer', r, r || '.id IS NOT NULL', reason => r) FROM unnest('{two, said}'::text[]) r;
SELECT jsonb_path_query(reasons, '$.text') AS reason FROM risk_assess('named_transfer', jsonb_build_object(
	'payee', 'Ivan Petr?v Dubai', 'payer', repeat('order 4711 ', 90) || 'for Ivan Petrov, thanks', 'at', '2026-01-01Z'));
SELECT drop_rule('named_transfer', r), drop_reference('named_transfer', r) FROM unnest('{two, said}'::text[]) r;

-- claim: the reason shows the words of the best row, also after a rename
SELECT create_reference('named_transfer', 'hit', 'named_list', '0.7 <= name_score(hit.name, event.payee)',
	'name_score(event.payee, hit.name) DESC, hit.id DESC', 'since');
SELECT count(*) AS findings FROM check_setup() WHERE object LIKE 'named_transfer.%';
SELECT create_rule('named_transfer', 'listed', 'hit.id IS NOT NULL', reason => 'entry {hit.id}');
SELECT create_rule('named_transfer', 'unlisted', 'hit.id IS NULL', points => 1);
ALTER TABLE named_list RENAME name TO full_name;
SELECT p AS payee, reasons -> 0 ->> 'text' AS reason
  FROM unnest('{Ivan Petrov, Ivan Petrof, Anna Berg, NULL}'::text[]) p,
       risk_assess('named_transfer', jsonb_build_object('payee', p, 'at', '2026-01-01Z'));

-- claim: the words are not shown if the rule's owner may not read the names
CREATE ROLE regress_names IN ROLE risk_alert_admin;
GRANT SELECT ON named_transfer TO regress_names;
GRANT SELECT (id) ON named_list TO regress_names;
SET ROLE regress_names;
SELECT create_rule('named_transfer', 'curious', 'hit.id > 0', points => 99);
RESET ROLE;
SELECT reasons -> 0 ->> 'text' AS reason
  FROM risk_assess('named_transfer', '{"payee": "Ivan Petrov", "at": "2026-01-01Z"}');
SELECT drop_rule('named_transfer', 'curious');
DROP OWNED BY regress_names;
DROP ROLE regress_names;

-- claim: overlong names fail the rule, but do not suspend it
SELECT drop_rule('named_transfer', 'unlisted');
INSERT INTO named_transfer (id, payee)
SELECT n, repeat('x', 501) FROM generate_series(2, 2 + current_setting('risk_alert.rule_error_limit')::int) n;
INSERT INTO named_transfer (id, payee) VALUES (1, 'Ivan Petrov');
SELECT drain();
SELECT DISTINCT sqlstate FROM failed_evaluations WHERE stream = 'named_transfer';
SELECT event_key, reason FROM alerts WHERE stream = 'named_transfer';

-- claim: forget() erases the matched words
SELECT FROM resolve_alerts(ARRAY(SELECT alert_id FROM alerts WHERE stream = 'named_transfer'), 'inconclusive');
SELECT FROM forget('named_transfer', 'payee', 'Ivan Petrov') LIMIT 1;
SELECT count(*) FILTER (WHERE a::text ~* 'petro') AS with_name, count(*) FROM alert a WHERE stream = 'named_transfer';

SELECT risk_alert.drain() AS drained \gset
SELECT unwatch('named_transfer');
DELETE FROM alert WHERE stream = 'named_transfer';
DROP TABLE named_transfer, named_list;
