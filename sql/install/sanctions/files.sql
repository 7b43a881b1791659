-- The files of a load: receiving them, and reading them as CSV or XML.
--
-- A file arrives in parts, since it may have hundreds of megabytes.  They are kept in a temporary table, which belongs
-- to the extension's owner and ends with the transaction.

CREATE FUNCTION risk_alert_internal._bad_file(file text, fault text, detail text DEFAULT NULL) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE data_exception USING MESSAGE = format('file "%s" %s', file, fault),
        DETAIL = concat(left(detail, 300) || ' ', 'Nothing was loaded.'),
        HINT = 'Download the file again, and load it as its publisher has written it.';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._bad_file(text, text, text) IS 'internal: refuses a file of a sanctions list';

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

CREATE FUNCTION risk_alert.add_sanctions_file(name text, content bytea) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    part_size CONSTANT int := 1024 * 1024;
BEGIN
    PERFORM risk_alert_internal._not_null('name,content', name, length(content)::text);
    IF NOT risk_alert_internal._has_sanctions_files() THEN
        CREATE TEMP TABLE sanctions_part (file text, number int GENERATED ALWAYS AS IDENTITY, bytes bytea) ON COMMIT DROP;
        ALTER TABLE pg_temp.sanctions_part ALTER bytes SET STORAGE EXTERNAL;
    END IF;
    content := content || '';   -- decompressed once
    INSERT INTO pg_temp.sanctions_part (file, bytes)
        SELECT name, substr(content, n, part_size) FROM generate_series(1, GREATEST(length(content), 1), part_size) n;
END
$$;
COMMENT ON FUNCTION risk_alert.add_sanctions_file(text, bytea) IS
    'passes a file to load_sanctions(), which must follow in the same transaction. A further call with the same `name` '
    'appends to the file';
REVOKE ALL ON FUNCTION risk_alert.add_sanctions_file(text, bytea) FROM PUBLIC;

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

CREATE FUNCTION risk_alert_internal._decode_file(file text, bytes bytea, encoding text, fallback text DEFAULT NULL) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN convert_from(CASE WHEN substr(bytes, 1, 3) = decode('efbbbf', 'hex') THEN substr(bytes, 4) ELSE bytes END, encoding);
EXCEPTION WHEN character_not_in_repertoire OR invalid_parameter_value THEN
    IF fallback IS NOT NULL THEN
        RAISE WARNING 'file "%" is not text in %, and is read as %', file, encoding, fallback;
        RETURN risk_alert_internal._decode_file(file, bytes, fallback);
    END IF;
    PERFORM risk_alert_internal._bad_file(file, format('is not text in %s', encoding), SQLERRM || '.');
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._decode_file(text, bytea, text, text) IS 'internal: bytes as text, without a byte order mark';

-- Parses a file as CSV.  COPY would need a file on the server, and the number of columns.  So the text is split at
-- its quotes: every second piece is outside them, and there commas and line ends become control characters that
-- separate fields and records.  This is done for about one part of the file at a time, up to a line end outside
-- quotes.
CREATE FUNCTION risk_alert_internal._csv_records(of_file text, fallback_encoding text DEFAULT NULL) RETURNS SETOF text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    part bytea;
    line_end int;
    rest bytea := '';
    lines text := '';
BEGIN
    FOR part IN (SELECT p.bytes FROM pg_temp.sanctions_part p WHERE p.file = of_file ORDER BY p.number)
                UNION ALL SELECT NULL LOOP
        line_end := position(E'\n'::bytea IN part);
        IF octet_length(lines) + length(rest) > 32 * 1024 * 1024 THEN
            PERFORM risk_alert_internal._bad_file(of_file, 'has a quotation mark or a line that does not end');
        ELSIF line_end = 0 THEN
            rest := rest || part;
            CONTINUE;
        END IF;
        lines := lines || risk_alert_internal._decode_file(of_file, rest || COALESCE(substr(part, 1, line_end), ''), 'UTF-8',
                                                           fallback_encoding);
        rest := substr(part, line_end + 1);
        CONTINUE WHEN (octet_length(lines) - octet_length(replace(lines, '"', ''))) % 2 = 1;
        RETURN QUERY
            SELECT string_to_array(r, chr(31))
              FROM string_to_table((
                       SELECT string_agg(CASE WHEN q.n % 2 = 0 THEN q.piece WHEN q.piece = '' THEN '"'
                                              ELSE translate(q.piece, E',\r\n', chr(31) || chr(30) || chr(30)) END, '')
                         FROM string_to_table(E'\n' || lines || E'\n', '"') WITH ORDINALITY q (piece, n)), chr(30)) r
             WHERE ltrim(r, ' ' || chr(31)) <> '';
        lines := '';
    END LOOP;
    IF lines <> '' THEN
        PERFORM risk_alert_internal._bad_file(of_file, 'is cut short', 'It ends inside quotation marks.');
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._csv_records(text, text) IS 'internal: the records of a CSV file that are not empty';

-- Parses a file as XML.  A DOCTYPE is refused, since it can declare entities that expand without bound or read
-- other files, and no list has one.
CREATE FUNCTION risk_alert_internal._xml_document(of_file text) RETURNS xml
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    bytes bytea := (SELECT string_agg(p.bytes, '' ORDER BY p.number) FROM pg_temp.sanctions_part p WHERE p.file = of_file);
    declared text := substring(encode(substr(bytes, 1, 200), 'escape') FROM '^<[?]xml[^>]*encoding *= *["'']([^"'']+)');
    content text := ltrim(risk_alert_internal._decode_file(of_file, bytes, COALESCE(declared, 'UTF-8')), E' \t\r\n');
    detail text;
BEGIN
    IF strpos(content, '<!DOCTYPE') > 0 THEN
        PERFORM risk_alert_internal._bad_file(of_file, 'has a DOCTYPE, which no list has');
    END IF;
    RETURN XMLPARSE(DOCUMENT CASE WHEN starts_with(content, '<?xml ') THEN substr(content, strpos(content, '?>') + 2)
                                  ELSE content END);
EXCEPTION WHEN invalid_xml_document THEN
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
