--
-- Reading CSV with the reader of COPY
--
-- claim: quotes, rows of any length, a byte order mark and mixed line ends are read
SELECT * FROM risk_alert_internal._read_csv('\xefbbbf'::bytea || E'title\r\na;"b;""c""";\n\n"d\r\ne";f,g\rh', 'UTF8', ';');
SELECT count(*) FROM risk_alert_internal._read_csv('', 'UTF8', ',');
SELECT count(*), max(cardinality(r)) FROM risk_alert_internal._read_csv(repeat(E'a,b,c,d,e,f\r\n', 20000)::bytea, 'UTF8', ',') r;

-- claim: a quote within a field that does not begin with one is a character, and joins no rows
SELECT * FROM risk_alert_internal._read_csv(E'1,7" tablet\n2, "a,""b"""\n3,10"'::bytea, 'UTF8', ',');
SELECT count(*), min(r), max(r) FROM risk_alert_internal._read_csv(repeat(E'7""\n', 20000)::bytea, 'UTF8', ',') r;

-- claim: the bytes are converted from the given encoding, and an error names the row
SELECT convert_to(r[1], 'UTF8') FROM risk_alert_internal._read_csv('\x80', 'Windows-1252', ',') r;
\set SHOW_CONTEXT errors
SELECT * FROM risk_alert_internal._read_csv('\x610a620aff0a', 'UTF8', ',');
SELECT * FROM risk_alert_internal._read_csv(E'a\n"b\nc', 'UTF8', ',');

-- claim: the end mark of COPY's text format drops no rows silently; version 18 reads it as a value
DO $$
BEGIN
    ASSERT (SELECT count(*) FROM risk_alert_internal._read_csv(convert_to(E'a\n\\.\nb\n', 'UTF8'), 'UTF8', ',')) = 3;
EXCEPTION WHEN bad_copy_file_format THEN
END
$$;
