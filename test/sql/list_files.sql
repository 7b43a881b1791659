--
-- Files of values as spreadsheets save them give the clean result, or an error that names the row
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE TABLE lf_pay (id int PRIMARY KEY, seller text, card bigint, born date, at timestamptz);
SELECT FROM risk_alert.watch('lf_pay', 'at');
SELECT count(risk_alert.create_list(l)) FROM unnest('{lf_sellers,lf_cards,lf_days,lf_new}'::text[]) l;
SELECT FROM risk_alert.create_rule('lf_pay', 'listed',
    $$in_list('lf_sellers', seller) OR in_list('lf_cards', card) OR in_list('lf_days', born)$$);

CREATE FUNCTION pg_temp.load(name text, file text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    detail text;
BEGIN
    PERFORM risk_alert.replace_list(name, string_to_array(file, E'\n'));
    RETURN (SELECT string_agg('<' || value || '>', ' ' ORDER BY value COLLATE "C")
              FROM risk_alert.list_entries WHERE list = name);
EXCEPTION WHEN data_exception THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RETURN substring(SQLERRM, 'row [0-9]+') || ': ' || detail;
END $$;

-- claim: quotes are removed, and empty lines skipped
SELECT pg_temp.load('lf_sellers', E'"Kiosk, North"\r\n"The ""Best"" Deli"\r\n""\r\n" a;b "\r\n\r\n');
SELECT pg_temp.load('lf_cards', E'"1,234"\n"77"\n');
-- claim: delimiters and quotes may be part of a value
SELECT pg_temp.load('lf_sellers', E'Doe, Jo\nRoe, Al\n"Al" Foods\n7" Records\nx;y\nAgent (a;b)');

-- claim: several columns are rejected
SELECT pg_temp.load('lf_sellers', file) FROM unnest(ARRAY[
    E'Kiosk;closed\nDeli;', E'Kiosk,closed\nDeli,\n', E'Kiosk\tclosed', E'Kiosk\n"Deli";"closed"',
    E'sep=;\nKiosk']) file;
-- claim: even on one line, if that has a tab or an empty last column; any other draws a warning
SELECT pg_temp.load('lf_sellers', E'Kiosk\nBakery\n' || line)
  FROM unnest(ARRAY['Deli;', 'Deli,', 'Deli;closed;', E'Deli\tclosed', 'Deli,closed', '"Deli;"']) line;
-- claim: so are a cell of two lines, a formula, a comment and colour codes
SELECT pg_temp.load('lf_sellers', file) FROM unnest(ARRAY[E'Kiosk\n"Deli\nSouth"', '="007"',
    E'# as of Monday\nKiosk', E'Kiosk\x1B[0m']) file;
-- claim: so is a header, also after an empty line and before there is a rule
SELECT pg_temp.load('lf_sellers', file) FROM unnest(ARRAY[E'Seller\nKiosk', E'\n"sellers"\nKiosk']) file;
SELECT pg_temp.load('lf_new', file) FROM unnest(ARRAY[
    E'E-mail\nmia@a.test', E'address\n192.0.2.1\n2001:db8::/32', E'admin\nuser1']) file;
-- claim: so is UTF-16 that a Latin-1 client has passed on
SELECT pg_temp.load('lf_sellers', convert_from('\xfffe4b', 'LATIN1'));
-- claim: so is a date whose meaning depends on the country
SELECT pg_temp.load('lf_days', file) FROM unnest(ARRAY[E'2001-02-03\n03.02.2001', '2001-2-3']) file;
-- claim: or whose century would be a guess
SELECT pg_temp.load('lf_days', file) FROM unnest(ARRAY[
    E'3-Feb-2001\n03-Feb-61', 'Feb 3 61 10:00:00.125 +0100', '610203', '19610203', 'Feb 3 10:00 1961']) file;

-- claim: file_lines() reads UTF-8 or the encoding that is named, with or without a byte-order mark
SELECT encoding, risk_alert.file_lines(decode(file, 'hex'), encoding) FROM (VALUES
    ('UTF-8', '3133 0a 3231'), ('UTF-8', 'efbbbf 3133 0d0a 3231 0d0a'), ('utf-8', '3133 0d 3231 0d'),
    ('UTF-16LE', '3100 3300 0d00 0a00 3200 3100'), ('UTF-16BE', '0031 0033 000a 0032 0031 000a'),
    ('UTF-16', 'fffe 3100 3300 0a00 3200 3100'), ('UTF-16', 'feff 0031 0033 000a 0032 0031'),
    ('WINDOWS-1252', '3133 0a 3231'), ('UTF-16', '')) f (encoding, file);
SELECT risk_alert.file_lines('\x004e 0a00 3dd8 00de 0a00 150a 3e0a', 'UTF-16LE') = ARRAY[U&'\4E00', U&'\+01F600', U&'\0A15\0A3E'],
       risk_alert.file_lines('\x80 0a fc', 'WINDOWS-1252') = ARRAY[U&'\20AC', U&'\00FC'];
SELECT * FROM risk_alert.replace_list('lf_cards', risk_alert.file_lines('\x3133 0a 3231 0a'));
-- claim: a wrong encoding is named, and no other is tried
CREATE FUNCTION pg_temp.decoded(file text, encoding text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    RETURN risk_alert.file_lines(decode(file, 'hex'), encoding);
EXCEPTION WHEN data_exception THEN
    RETURN SQLERRM;
END $$;
SELECT risk_alert.file_lines('\x41 0a 4dfc 0a');
SELECT kind, pg_temp.decoded(file, encoding) FROM (VALUES
    ('UTF-16', 'fffe 3100 0a00', 'UTF-8'), ('UTF-16 without a mark', '3100 0a00', 'UTF-8'),
    ('UTF-16', 'fffe 3100 0a00', 'WINDOWS-1252'), ('zero byte', '3133 0a 3231 0a 3500 0a', 'UTF-8'),
    ('half a character', '3100 0a00 32', 'UTF-16LE'), ('lone surrogate', '3100 0a00 3dd8 0a00', 'UTF-16LE'),
    ('UTF-32', '31000000 0a000000', 'UTF-16LE'), ('other byte order', '0031 000a', 'UTF-16LE'),
    ('UTF-8', '4dc3bc 0a', 'WINDOWS-1252'), ('ASCII', '3133 0a 3231 0a', 'UTF-16'), ('ASCII', '31', 'ANSI'))
    f (kind, file, encoding);

-- claim: file_rows() shows the cells of a CSV file
SELECT * FROM risk_alert.file_rows(E'Stolen;\r\nCard;Note\r\n13;"a;\nb"\r\n\r\n21\r\n'::bytea, ';');
SELECT * FROM risk_alert.file_rows(E'7" Records, Inc\n'::bytea, '');
CREATE FUNCTION pg_temp.sheet(name text, file text, header text DEFAULT NULL, delimiter text DEFAULT NULL,
                              col int DEFAULT NULL, first_row int DEFAULT NULL) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    PERFORM risk_alert.replace_list(
        name, risk_alert.file_column(convert_to(file, 'UTF8'), header, delimiter, 'UTF-8', col, first_row));
    RETURN (SELECT string_agg('<' || value || '>', ' ' ORDER BY value COLLATE "C")
              FROM risk_alert.list_entries WHERE list = name);
EXCEPTION WHEN data_exception THEN
    RETURN SQLERRM;
END $$;
-- claim: file_column() loads what is below a header, and neither that header nor a title
SELECT pg_temp.sheet('lf_sellers', file, 'trader', delimiter) FROM (VALUES
    (E'Trader\nKiosk\nDeli', ','), (E'Trader\nKiosk\nDeli', ''), (E'Loss\t Trader \n1,50\tKiosk\n2\tDeli\n', E'\t'),
    (E'Fraud in March;;\r\n;;\r\nLoss;Trader;Note\r\n1,50;Kiosk;"two\nlines"\r\n3;;none\r\n2;Deli\r\n;;\r\n', ';'),
    (E'sep=;\nTrader;Kind\nKiosk;trader\nDeli;', ';'),
    (U&'\FEFFTrader,Loss\000AKiosk,1\000A\FEFFTrader,Loss\000ADeli,2', ',')) f (file, delimiter);
-- claim: the delimiter need not be named if it stands beside the header
SELECT pg_temp.sheet('lf_sellers', replace(file, '|', delimiter), 'Trader (name)')
  FROM unnest(ARRAY[E'March, 2027|\nLoss|"Trader (name)"\n1|Kiosk', E'Trader (name)|Loss, net\nDeli|1']) file,
       unnest(ARRAY[';', E'\t']) delimiter ORDER BY file, delimiter;
-- claim: but it must be named if a title has the header beside another
SELECT pg_temp.sheet('lf_sellers', E'Traders, March;\nDay;Traders\nMonday;Kiosk', 'Traders', delimiter)
  FROM unnest(ARRAY[NULL, ';']) delimiter;
-- claim: a total below the values is not loaded
SELECT pg_temp.sheet('lf_cards', E'Trader,Number\nKiosk,1\nDeli,2\nTotal,3\n,\n', 'Number');
SELECT pg_temp.sheet('lf_sellers', E'Trader,Number\nKiosk,1\nTotal,2\nDeli,3', 'Trader');
-- claim: it takes a column by its number, from a row on; a title or header that comes again is left out too
SELECT pg_temp.sheet('lf_sellers', E'1,Kiosk\n2,Deli', col => 2, first_row => 1);
SELECT pg_temp.sheet('lf_sellers', repeat(E'March,\nTrader,Loss\nKiosk,1\nDeli,2\n', 2), col => 1, first_row => 3);
-- claim: a cell arrives as the spreadsheet shows it, and is cleaned like any value
SELECT pg_temp.sheet('lf_sellers', E'Trader,Loss\n"a,b",1\nc;d,2\n"""Al"" Foods",3\n"""Q""",4\n# 1 Cars,5', 'Trader');
SELECT pg_temp.sheet('lf_cards', E'Note,Number\nx,"4,711"\ny,77', 'Number');
-- claim: a bad value is named with its row in the spreadsheet
SELECT pg_temp.sheet('lf_cards', E'Title\n\nNumber\n13\n4.7E+15', 'Number');
SELECT pg_temp.sheet('lf_sellers', E'Trader\n="007"', 'Trader');
-- claim: nothing is loaded until a column is chosen; the error shows the first rows
SELECT risk_alert.file_column(E'Trader,Loss\nKiosk,1'::bytea);
SELECT risk_alert.file_column(E'Trader;Loss\nKiosk;1'::bytea, 'Trader', ',');
SELECT pg_temp.sheet('lf_sellers', file, header, ',', col, first_row) FROM (VALUES
    (E'Trader\nKiosk', NULL, 1, NULL), (E'Trader\nKiosk', NULL, 2, 2), (E'Trader\nKiosk', 'Trader', 1, NULL),
    (E'Trader,Trader\nKiosk,Deli', 'Trader', NULL, NULL), (E'Trader,\nLoss,Trader\n1,Deli', 'Trader', NULL, NULL),
    ('', 'Trader', NULL, NULL), (E'Trader\n', 'Trader', NULL, NULL), (NULL, 'Trader', NULL, NULL))
    f (file, header, col, first_row);
-- claim: a wrong delimiter neither cuts values nor joins them
SELECT pg_temp.sheet('lf_sellers', E'Trader\nDoe, Jo', 'Trader');
SELECT pg_temp.sheet('lf_sellers', E'Trader;Loss\nKiosk;1\nDeli;2', col => 1, first_row => 2);
SELECT pg_temp.sheet('lf_sellers', E'Kiosk;1,50\nDeli;2,00', NULL, ',', 1, 1);
SELECT pg_temp.sheet('lf_sellers', E'Trader;Loss\nDoe, Jo;1\nRoe, Al;2', NULL, ',', 1, 2);

-- claim: COPY in text format does not store the quotes of a CSV file
COPY risk_alert.list_entries (list, value) FROM STDIN (DELIMITER ';');
lf_sellers;"Kiosk, North"
\.

SELECT FROM risk_alert.unwatch('lf_pay');
DROP TABLE lf_pay;
SELECT count(risk_alert.drop_list(list)) FROM risk_alert.lists WHERE list LIKE 'lf\_%';
DELETE FROM risk_alert.list_past WHERE list LIKE 'lf\_%';
