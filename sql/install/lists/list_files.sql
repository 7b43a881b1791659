-- Reading the values of a list from a text file or a spreadsheet's CSV file.

CREATE FUNCTION risk_alert.file_lines(file bytea, encoding text DEFAULT 'UTF-8') RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_file_lines';
COMMENT ON FUNCTION risk_alert.file_lines(bytea, text) IS
    'returns the lines of a text file without a header, for use with replace_list(). `encoding` is a name that iconv '
    'knows, such as `WINDOWS-1252` or `UTF-16`';
REVOKE ALL ON FUNCTION risk_alert.file_lines(bytea, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.file_rows(file bytea, delimiter text DEFAULT ',', encoding text DEFAULT 'UTF-8')
    RETURNS TABLE (row_number bigint, cells text[])
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT n, ARRAY[line] FROM unnest(risk_alert.file_lines(file, encoding)) WITH ORDINALITY l (line, n)
     WHERE delimiter = ''
    UNION ALL
    SELECT n, cells
      FROM risk_alert_internal._read_csv(
               convert_to(array_to_string(risk_alert.file_lines(file, encoding), E'\n'), 'UTF8'), 'UTF8', delimiter)
           WITH ORDINALITY r (cells, n)
     WHERE delimiter <> ''
$$;
COMMENT ON FUNCTION risk_alert.file_rows(bytea, text, text) IS
    'returns the cells of each row of a CSV file, so that you can choose a column for file_column(). With an empty '
    '`delimiter`, each line is one cell';
REVOKE ALL ON FUNCTION risk_alert.file_rows(bytea, text, text) FROM PUBLIC;

-- No argument says by default where the values begin, since a header would then be taken for a value.
CREATE FUNCTION risk_alert.file_column(file bytea, header text DEFAULT NULL, delimiter text DEFAULT NULL,
                                       encoding text DEFAULT 'UTF-8', column_number int DEFAULT NULL,
                                       first_row int DEFAULT NULL) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    -- files that were joined have a byte-order mark before each header
    blanks CONSTANT text := E' \t' || CASE getdatabaseencoding()
                                      WHEN 'UTF8' THEN convert_from(decode('efbbbfc2a0', 'hex'), 'UTF8') ELSE '' END;
    delimiters text[];      -- those that stand beside the header
    columns int[];          -- the columns that have the header
    top text;               -- the first rows, for messages
    headings text[];        -- the rows above the values
    width int;
    too_wide bigint;
    last_row bigint;
    is_misread bool;
    total_row bigint;
    result text[];
BEGIN
    PERFORM risk_alert_internal._not_null('file,encoding', length(file)::text, encoding);
    IF header IS NOT NULL AND num_nonnulls(column_number, first_row) = 0 THEN
        SELECT array_agg(DISTINCT beside) INTO delimiters
          FROM regexp_matches(array_to_string(risk_alert.file_lines(file, encoding), E'\n'),
                              format(E'(?:^|([,;\t]))[ "]*%s[ "]*(?:$|([,;\t]))',
                                     regexp_replace(header, '[!-/:-@[-^{-~]', '.', 'g')), 'gin') m,
               COALESCE(m[1], m[2]) beside
         WHERE delimiter IS NULL AND beside IS NOT NULL;
        IF cardinality(delimiters) > 1 THEN
            RAISE invalid_parameter_value USING MESSAGE = 'the delimiter of the file is not clear',
                DETAIL = format('"%s" stands beside each of %s.', header, to_json(delimiters)),
                HINT = 'Pass the file''s delimiter, such as delimiter => '';''.';
        END IF;
        delimiter := COALESCE(delimiter, delimiters[1], ',');
        SELECT array_agg(DISTINCT m.n), min(m.row_number) + 1 INTO columns, first_row
          FROM (SELECT r.row_number, c.n, rank() OVER (ORDER BY r.row_number) AS place,
                       c.cell = first_value(c.cell) OVER (ORDER BY r.row_number, c.n) AS same_spelling
                  FROM risk_alert.file_rows(file, delimiter, encoding) r, unnest(r.cells) WITH ORDINALITY c (cell, n)
                 WHERE lower(btrim(c.cell, blanks)) = lower(btrim(header, blanks))) m
         WHERE m.place = 1 OR m.same_spelling;
        column_number := CASE cardinality(columns) WHEN 1 THEN columns[1] END;
    ELSIF header IS NOT NULL THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'header cannot be combined with column_number or first_row',
            HINT = 'Pass either header, or column_number and first_row.';
    END IF;
    delimiter := COALESCE(delimiter, ',');

    SELECT left(string_agg(format('Row %s: %s', r.row_number, to_json(r.cells)), E'\n')
                FILTER (WHERE r.row_number <= 5), 1000),
           array_agg(btrim(array_to_string(r.cells, E'\t'), blanks)) FILTER (WHERE r.row_number < first_row),
           max(cardinality(r.cells)) FILTER (WHERE r.row_number <= first_row - (header IS NOT NULL)::int)
      INTO top, headings, width
      FROM risk_alert.file_rows(file, delimiter, encoding) r WHERE r.row_number <= GREATEST(first_row, 5);
    IF (column_number BETWEEN 1 AND width) IS NOT TRUE THEN
        RAISE invalid_parameter_value USING
            MESSAGE = CASE WHEN columns IS NOT NULL THEN format('several columns of the file have "%s"', header)
                           WHEN header IS NOT NULL THEN format('the file has no header "%s"', header)
                           WHEN column_number IS NULL OR first_row IS NULL THEN 'no column of the file is chosen'
                           ELSE format('row %s of the file has no column %s', first_row, column_number) END,
            DETAIL = COALESCE(top, 'The file is empty.'),
            HINT = 'Pass the column''s header, or else column_number and first_row. If the cells are not '
                   'separated, pass the file''s delimiter, such as delimiter => '';''.';
    END IF;

    -- Rows without a value stay as empty strings, so that replace_list() names rows as the spreadsheet does.
    -- It reads its values as lines, so a cell gets back the quotes that it needs for that.
    SELECT array_agg(CASE WHEN r.row_number < first_row OR lower(cell) = lower(btrim(header, blanks))
                               OR btrim(array_to_string(r.cells, E'\t'), blanks) = ANY (headings) THEN ''
                          WHEN delimiter = '' THEN cell
                          WHEN cell ~ '^("|# )' OR cell ~ E'^[^[{].*[,;\t]' AND
                               (header IS NOT NULL OR cardinality(r.cells) > 1 OR strpos(cell, delimiter) > 0)
                          THEN '"' || replace(cell, '"', '""') || '"'
                          ELSE cell END ORDER BY r.row_number),
           min(r.row_number) FILTER (WHERE array_to_string(r.cells[width + 1:], '') <> ''),
           max(r.row_number) FILTER (WHERE cell <> ''),
           max(r.row_number) FILTER (WHERE cardinality(r.cells) > 1 AND r.row_number > first_row
                                       AND lower(r.cells[1]) ~ '^((grand )?total|sum|summe|gesamt):?$'),
           header IS NULL AND delimiter = ','
           AND (bool_and(cardinality(r.cells) > 1 AND cell ~ E'[;\t]') FILTER (WHERE r.row_number >= first_row AND cell <> '')
                OR width > 1 AND bool_or(r.row_number = first_row - 1 AND cardinality(r.cells) = 1 AND r.cells[1] ~ E'[;\t]'))
      INTO result, too_wide, last_row, total_row, is_misread
      FROM risk_alert.file_rows(file, delimiter, encoding) r, btrim(COALESCE(r.cells[column_number], ''), blanks) cell;
    IF is_misread THEN
        RAISE bad_copy_file_format USING MESSAGE = 'the comma does not seem to be the delimiter of the file',
            DETAIL = 'Its header, or each of its values, contains a semicolon or a tab.',
            HINT = 'Pass the file''s delimiter, such as delimiter => '';'', or the column''s header.';
    ELSIF too_wide IS NOT NULL THEN
        RAISE bad_copy_file_format USING
            MESSAGE = format('row %s of the file has more cells than the rows at its top', too_wide),
            DETAIL = format('Either "%s" is not the delimiter, or a cell that contains it lacks quotes.', delimiter),
            HINT = 'Pass the file''s delimiter, such as delimiter => '';'', or put the cell in double quotes.';
    ELSIF total_row = last_row THEN
        RAISE bad_copy_file_format USING
            MESSAGE = format('row %s of the file seems to be a total', total_row),
            DETAIL = format('It is the last row, and would put "%s" on the list.', result[total_row]),
            HINT = 'Remove the row. If it has a value, move it up.';
    END IF;
    RETURN result;
END
$$;
COMMENT ON FUNCTION risk_alert.file_column(bytea, text, text, text, int, int) IS
    'returns one column of a CSV file, for use with replace_list(). The values are those below the cell `header`, or '
    'else those of `column_number` from `first_row` on. Titles and headers become empty strings, which are not loaded. '
    'By default, `delimiter` is the comma, semicolon or tab beside the header, or else a comma';
REVOKE ALL ON FUNCTION risk_alert.file_column(bytea, text, text, text, int, int) FROM PUBLIC;
