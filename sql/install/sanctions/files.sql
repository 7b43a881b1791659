-- The files of a load: receiving them, and reading them as CSV or XML.
--
-- A file arrives in parts, since it may have hundreds of megabytes.  They are kept in a temporary table, which belongs
-- to the extension's owner and ends with the transaction.

CREATE FUNCTION risk_alert_internal._bad_file(file text, fault text, detail text DEFAULT NULL, hint text DEFAULT NULL)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE data_exception USING MESSAGE = format('file "%s" %s', file, fault),
        DETAIL = concat(left(detail, 300) || ' ', 'Nothing was loaded.'),
        HINT = COALESCE(hint, 'Download the file again, and load it as its publisher has written it.');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._bad_file(text, text, text, text) IS
    'internal: refuses a file of a sanctions list';

-- Does our temporary table of files exist?  Its owner is checked, since a user's table of that name could have
-- triggers, which would run as the extension's owner.
CREATE FUNCTION risk_alert_internal._has_sanctions_files() RETURNS bool
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM pg_class c
                    WHERE c.oid = to_regclass('pg_temp.sanctions_part') AND pg_get_userbyid(c.relowner) = current_user)
$$;
COMMENT ON FUNCTION risk_alert_internal._has_sanctions_files() IS 'internal: has this transaction received a file?';

CREATE FUNCTION risk_alert.add_sanctions_file(name text, content bytea, encoding text DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    part_size CONSTANT int := 1024 * 1024;
BEGIN
    PERFORM risk_alert_internal._not_null('name,content', name, length(content)::text);
    IF pg_char_to_encoding(encoding) <= 0 THEN      -- 0 is SQL_ASCII, which converts nothing
        RAISE invalid_parameter_value USING MESSAGE = format('encoding "%s" is not known', encoding),
            HINT = 'Name one of PostgreSQL''s encodings, such as UTF8, LATIN1 or WIN1252.';
    ELSIF NOT risk_alert_internal._has_sanctions_files() THEN
        CREATE TEMP TABLE sanctions_part (file text, number int GENERATED ALWAYS AS IDENTITY, bytes bytea,
            encoding text)
            ON COMMIT DROP;
        ALTER TABLE pg_temp.sanctions_part ALTER bytes SET STORAGE EXTERNAL;
    END IF;
    content := content || '';   -- decompressed once
    INSERT INTO pg_temp.sanctions_part (file, encoding, bytes)
        SELECT name, encoding, substr(content, n, part_size)
            FROM generate_series(1, GREATEST(length(content), 1), part_size) n;
END
$$;
COMMENT ON FUNCTION risk_alert.add_sanctions_file(text, bytea, text) IS
    'passes a file to load_sanctions(), which must follow in the same transaction. A further call with the same `name` '
    'appends to the file. `encoding` replaces UTF-8, or the encoding that an XML file declares';
REVOKE ALL ON FUNCTION risk_alert.add_sanctions_file(text, bytea, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._check_file_start(file text, start bytea, is_xml bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    beginning text := regexp_replace(encode(start, 'escape'), E'^(\\\\357\\\\273\\\\277)?[[:space:]]*', '');
BEGIN
    IF beginning = '' THEN
        PERFORM risk_alert_internal._bad_file(file, 'is empty');
    ELSIF position(decode('00', 'hex') IN start) > 0 THEN
        PERFORM risk_alert_internal._bad_file(file, 'is not text in UTF-8', 'It may be compressed, or in UTF-16.');
    ELSIF beginning ~* '^(<[?!][^>]*>[[:space:]]*)*<(!doctype html|html|head|body)' THEN
        PERFORM risk_alert_internal._bad_file(file, 'is a web page', 'The server may have sent an error or a login form.');
    ELSIF starts_with(beginning, '<') <> is_xml THEN
        PERFORM risk_alert_internal._bad_file(file, CASE WHEN is_xml THEN 'is not XML' ELSE 'is XML, not CSV' END);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_file_start(text, bytea, bool) IS
    'internal: refuses a file whose first bytes are not those of the expected format';

CREATE FUNCTION risk_alert_internal._bad_encoding(file text, encoding text, detail text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._bad_file(file, pg_catalog.format('is not text in %s', encoding), detail,
        'Name its encoding, such as WIN1252, with --encoding, or in SQL with "encoding => ''WIN1252''".');
COMMENT ON FUNCTION risk_alert_internal._bad_encoding(text, text, text) IS
    'internal: refuses a file in another encoding';

-- Notes something odd in a file, for _report_oddities().  "effect" says what the reader does about it:
--
--     skipped   it leaves the record out, and delists no name of "entry"
--     damaged   it loads the party without a value that cannot be read
--     unknown   it loads the party, but does not know a label
CREATE FUNCTION risk_alert_internal._note_oddity(effect text, detail text, entry text DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    INSERT INTO pg_temp.sanctions_oddity (effect, detail, entry) VALUES (effect, left(detail, 200), entry);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._note_oddity(text, text, text) IS
    'internal: notes an odd record of a sanctions list';

-- Returns the rows of a CSV file that are not empty.  The file is cut short if it ends within a row that lacks fields.
-- The delimiter is the comma, semicolon or tab after the first field, which in all formats is a number or a column's
-- name.
CREATE FUNCTION risk_alert_internal._csv_records(of_file text) RETURNS TABLE (fields text[], number bigint)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    bytes bytea;
    encoding text;
    delimiter text;
    first text[];
    last text[];
    context text;
BEGIN
    SELECT string_agg(p.bytes, '' ORDER BY p.number), COALESCE(min(p.encoding), 'UTF-8') INTO bytes, encoding
      FROM pg_temp.sanctions_part p WHERE p.file = of_file;
    delimiter := COALESCE(substring(encode(substr(bytes, 1, 200), 'escape') FROM E'[,;\t]'), ',');
    FOR fields, number IN SELECT * FROM risk_alert_internal._read_csv(bytes, encoding, delimiter) WITH ORDINALITY LOOP
        CONTINUE WHEN btrim(fields[1]) = '' AND btrim(array_to_string(fields, '')) = '';
        first := COALESCE(first, fields);
        last := fields;
        RETURN NEXT;
    END LOOP;
    IF cardinality(last) < cardinality(first) AND get_byte(bytes, length(bytes) - 1) NOT IN (10, 13, 26) THEN
        PERFORM risk_alert_internal._bad_file(of_file, 'is cut short',
            format('Its last row has %s fields instead of %s.', cardinality(last), cardinality(first)));
    END IF;
EXCEPTION WHEN character_not_in_repertoire OR untranslatable_character OR bad_copy_file_format THEN
    GET STACKED DIAGNOSTICS context = PG_EXCEPTION_CONTEXT;
    context := format('In %s: %s.', split_part(context, E'\n', 1), SQLERRM);
    PERFORM risk_alert_internal._bad_encoding(of_file, encoding, context) WHERE SQLSTATE = '22021';
    PERFORM risk_alert_internal._bad_file(of_file, CASE SQLSTATE WHEN '22P04' THEN 'is cut short, or is not valid CSV'
                                                   ELSE 'has a character that cannot be converted' END, context);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._csv_records(text) IS 'internal: the rows of a CSV file that are not empty';

-- Parses a file as XML.  A DOCTYPE is refused, since it can declare entities that expand without bound or read
-- other files, and no list has one.
CREATE FUNCTION risk_alert_internal._xml_document(of_file text) RETURNS xml
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    bytes bytea := (SELECT string_agg(p.bytes, '' ORDER BY p.number) FROM pg_temp.sanctions_part p WHERE p.file = of_file);
    encoding text := COALESCE((SELECT min(p.encoding) FROM pg_temp.sanctions_part p WHERE p.file = of_file),
                              substring(encode(substr(bytes, 1, 200), 'escape')
                                  FROM '^<[?]xml[^>]*encoding *= *["'']([^"'']+)'),
                              'UTF-8');
    content text;
    detail text;
BEGIN
    bytes := CASE WHEN substr(bytes, 1, 3) = decode('efbbbf', 'hex') THEN substr(bytes, 4) ELSE bytes END;
    content := ltrim(convert_from(bytes, encoding), E' \t\r\n');
    IF strpos(content, '<!DOCTYPE') > 0 THEN
        PERFORM risk_alert_internal._bad_file(of_file, 'has a DOCTYPE, which no list has');
    END IF;
    RETURN XMLPARSE(DOCUMENT CASE WHEN starts_with(content, '<?xml ') THEN substr(content, strpos(content, '?>') + 2)
                                  ELSE content END);
EXCEPTION WHEN character_not_in_repertoire OR invalid_parameter_value THEN
    PERFORM risk_alert_internal._bad_encoding(of_file, encoding, SQLERRM || '.');
    RETURN NULL;
WHEN invalid_xml_document THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    PERFORM risk_alert_internal._bad_file(of_file, 'is cut short, or is not well-formed XML',
                                          split_part(detail, E'\n', 1) || '.');
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._xml_document(text) IS 'internal: a file as an XML document';

CREATE FUNCTION risk_alert_internal._xml_values(node xml, path text, value text DEFAULT '.') RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN ARRAY(SELECT x.v FROM XMLTABLE(XMLNAMESPACES('http://eu.europa.ec/fpi/fsd/export' AS eu), path PASSING node
                                          COLUMNS v text PATH ('normalize-space(' || value || ')')) x
                  WHERE x.v <> '');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._xml_values(xml, text, text) IS
    'internal: an XPath expression''s value for each node at a path, unless it is empty';

-- Extracts the numbers of documents from a text.  A number may have a series of letters before it, and spaces in
-- it, as in "issued as RL 0123 456 (Lebanon)".
CREATE FUNCTION risk_alert_internal._numbers_in(words text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT rtrim(m[1], '.')
          FROM regexp_matches(regexp_replace(words, '[(][^)]*[)]', ',', 'g') COLLATE "C",
                              '((?:(?<![^ ])(?!ID |NIT |RUC |DNI |SSN |TIN |INN |VAT |RFC |RTN )[A-Z]{1,3}(?:-[A-Z])? )?'
                              '[^ ,;:#]*[0-9][^ ,;:]*(?: [-/.A-Z0-9]+(?![^ ,;:]))*)', 'g') m)
$$;
COMMENT ON FUNCTION risk_alert_internal._numbers_in(text) IS 'internal: the numbers of documents in a publisher''s text';
