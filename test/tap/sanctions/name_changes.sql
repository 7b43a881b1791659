-- Changes OFAC's names as payments do, for 138_names_recall.pl.  It reads the tables sdn_names,
-- unlisted_names and addresses, and uses the entries whose number modulo 2 is :half.  Version 2 of
-- name_score() was tuned on half 0.  Each choice is a hash of the name, so the result is repeatable.

CREATE FUNCTION dice(seed text, sides int) RETURNS int IMMUTABLE
    RETURN ('x' || left(md5(seed), 7))::bit(28)::int % sides;
CREATE FUNCTION one_of(seed text, choices text[]) RETURNS text IMMUTABLE
    RETURN choices[1 + dice(seed, cardinality(choices))];

-- Replaces one match of a pattern
CREATE FUNCTION change(name text, seed text, pattern text, replacement text) RETURNS text IMMUTABLE
    RETURN regexp_replace(name, pattern, replacement, 1,
                          1 + dice(seed || name, nullif(regexp_count(name, pattern), 0)));

CREATE FUNCTION typo(name text, seed text) RETURNS text IMMUTABLE
    RETURN CASE dice(seed || name, 4)
           WHEN 0 THEN change(name, seed || 1, '[A-Za-z]', '')
           WHEN 1 THEN change(name, seed || 1, '[A-Za-z]', chr(97 + dice(name || seed, 26)))
           WHEN 2 THEN change(name, seed || 1, '[A-Za-z]', '\&' || chr(97 + dice(name || seed, 26)))
           ELSE change(name, seed || 1, '([A-Za-z])([A-Za-z])', '\2\1') END;

-- Half of the persons are written with their given names first
CREATE TABLE originals AS
SELECT DISTINCT name AS listed, kind, family, given,
       CASE WHEN given <> '' AND dice(name, 2) = 0 THEN given || ' ' || family ELSE name END AS name
  FROM sdn_names, split_part(name, ', ', 1) family,
       LATERAL (SELECT CASE kind WHEN 'individual' THEN split_part(name, ', ', 2) ELSE '' END) g (given)
 WHERE entry % 2 = :half;

CREATE TABLE stock AS
SELECT ARRAY(SELECT split_part(town, ',', 1) FROM addresses WHERE entry % 2 = :half AND town ~ '^[^0-9]+$'
              ORDER BY number) AS towns,
       ARRAY(SELECT concat_ws(', ', street, town, country) FROM addresses
              WHERE entry % 2 = :half AND street ~ '[0-9]' AND length(street) < 60 ORDER BY number) AS streets,
       ARRAY(SELECT name FROM unlisted_names WHERE name ~ '^[ -~]+$' ORDER BY name COLLATE "C") AS others;

CREATE VIEW changes AS
SELECT c.number, c.change, listed, c.changed
  FROM originals,
       LATERAL (SELECT one_of(name, (SELECT towns || '{}' FROM stock)), one_of(name, (SELECT streets || '{}' FROM stock)),
                       one_of(name, (SELECT others || '{}' FROM stock)) OFFSET 0) s (town, street, other),
       LATERAL (VALUES
    (1, 'a typo', typo(name, 'a')),
    (2, 'two typos', typo(typo(name, 'b'), 'c')),
    (3, 'another romanization',
     regexp_replace(replace(replace(replace(replace(lower(name), 'kh', 'h'), 'u', 'ou'), 'q', 'k'), 'ks', 'x'),
                    'i\M', 'y', 'g')),
    (4, 'no middle name', CASE WHEN given ~ ' ' THEN split_part(given, ' ', 1) || ' ' || family END),
    (5, 'an initial for the first name', CASE WHEN given <> '' THEN regexp_replace(given, '(?<=^.)\w*', '.') || ' ' || family END),
    (6, 'a space missing', change(name, 'd', ' ', '')),
    (7, 'a space added', change(name, 'e', '[A-Za-z](?=[A-Za-z])', '\& ')),
    (8, 'a title', CASE WHEN given <> '' THEN
     one_of(name, '{Mr,Dr.,General,Col.,Sheikh,Prof. Dr.,Haji,Eng.,Senator,H.E.,Don,Pastor,Prince,Maitre}') || ' ' || name END),
    (9, 'a town', name || one_of(name || 1, '{" ",", "}') || town),
    (10, 'a town, and no middle name',
     CASE WHEN given ~ ' ' THEN split_part(given, ' ', 1) || ' ' || family || ' ' || town END),
    (11, 'an address', name || one_of(name || 1, '{" ",", "}') || street),
    (12, 'a joint holder, or c/o',
     format(one_of(name || 1, '{"%s and %s","%2$s & %1$s","%s / %s","%2$s und %1$s","%s c/o %s","%2$s or %1$s"}'), name, other)),
    (13, 'another legal form', CASE WHEN kind = 'organisation' THEN
     format(one_of(name, '{"%s DMCC","UAB %s","%s S.A.R.L.","%s Sp. z o.o.","%s GmbH & Co. KG","TOO %s","%s FZ-LLC",
                           "%s A/S","%s d.o.o.","%s Sdn. Bhd.","%s S. de R.L.","%s Kft.","%s O.U.","%s Pty Ltd","%s SCSp"}'),
            regexp_replace(name, ',? (LLC|LTD|LIMITED|INC|CO|COMPANY|S\.A|LTDA|GMBH|JSC|OOO)\.?$', '')) END),
    (14, 'MV or MT before a ship', CASE WHEN kind = 'vessel' THEN one_of(name, '{MV,M/V,MT,M.T.,M/T,Vessel}') || ' ' || name END),
    (15, 'a symbol for a letter', change(name, 'f', '[A-Za-z]', one_of(name || 1, '{?,@,.,*,#,$,!,_,-}'))),
    (16, 'a digit for a letter', CASE WHEN name ~ '[Oo]' THEN change(name, 'g', '[Oo]', '0') ELSE change(name, 'g', '[Ee]', '3') END),
    (17, 'two accents lost as `?`', change(change(name, 'h', '[AEOUaeou]', '?'), 'i', '[ACEOSUaceosu]', '?')),
    (18, 'UTF-8 read as Latin-1', convert_from(convert_to(translate(name, 'eoUC', 'éöÜÇ'), 'UTF8'), 'LATIN1')),
    (19, 'Cyrillic or Greek look-alikes',
     translate(name, 'AaCcOoPpHN', one_of(name || 1, '{АаСсОоРрНN,ΑaCcΟοΡpΗΝ,AаCсOoРpHN}'))),
    (20, 'cut to 18 characters', rtrim(left(name, 18))),
    (21, 'cut to 22 characters', rtrim(left(name, 22))),
    (22, 'cut to 35 characters', rtrim(left(name, 35))),
    (23, 'in free text',
     format(one_of(name || 1, '{"Invoice 2026-0417 of 3 March, goods delivered by %s under contract 88/12, contact %s, thank you",
                                "/RFB/7731 payment on behalf of %s for services in May as agreed with %s",
                                "%2$s rent and deposit second instalment %1$s"}'), name, other)),
    (24, 'in free text, after a number without a space', 'INV22' || name || ' thanks'),
    (25, 'in free text, a name of one word', CASE WHEN name ~ '^[A-Za-z]{4,}$' THEN 'donation to ' || name || ' in May' END),
    (26, 'cut to 20 characters', rtrim(left(name, 20))),
    (27, 'cut to 25 characters', rtrim(left(name, 25))),
    (28, 'two initials, of which the list has one', CASE WHEN given ~ '^\w+$' THEN
     family || ' ' || left(given, 1) || '.' || chr(65 + dice(name, 26)) || '.' END),
    (29, 'first name and surnames without spaces', replace(split_part(nullif(given, ''), ' ', 1) || family, ' ', '')),
    (30, 'a tax number or a department', CASE WHEN kind = 'organisation' THEN
     name || one_of(name, '{" INN 7718852163"," Accounts Receivable"," Export Department"}') END),
    (31, 'two lines of SWIFT field 50F', CASE WHEN length(name) > 33 THEN
     format(E'1/%s\n1/%s\n2/MAIN ST 5\n3/AE/DUBAI', left(name, 33), substr(name, 34)) END)
       ) c (number, change, changed)
 WHERE lower(c.changed) <> lower(name);
