-- Reads OFAC's CSV files.
--
-- They have no header, so each is recognised by its number of columns.  All begin with the number of an entry, are sorted
-- by it, write a missing value as "-0-", and end with the character SUB unless a tool has removed it.  Dates of birth,
-- nationalities, documents and weak aliases are in an entry's remarks, which go on in SDN_COMMENTS after 1,000 characters.

CREATE FUNCTION risk_alert_internal._ofac_date(written text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(CASE WHEN m IS NULL THEN p.part ELSE concat(m[1], m[4], '-' || to_char(month, 'FM00'), '-' || m[2]) END,
                      ' to ' ORDER BY p.n)
      FROM regexp_split_to_table(written, ' to |(?<=[0-9]{4})-(?=[0-9]{4})') WITH ORDINALITY p (part, n),
           regexp_match(p.part, '^(circa )?(?:(?:([0-9]{2}) )?(Jan|Feb|Mar|Apr|May|Jun|Jul|Aug|Sep|Oct|Nov|Dec) )?([0-9]{4})$') m,
           array_position('{Jan,Feb,Mar,Apr,May,Jun,Jul,Aug,Sep,Oct,Nov,Dec}', m[3]) month
$$;
COMMENT ON FUNCTION risk_alert_internal._ofac_date(text) IS 'internal: a date such as "circa 14 Jun 1975" with its year first';

CREATE FUNCTION risk_alert_internal._ofac_identifier(remark text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    known text[] := regexp_match(remark, '^(Digital Currency Address - [^ ]+|SWIFT/BIC|[A-Za-z ]*Aircraft Tail Number) ([^ ]+)');
    number text;
    label text;
BEGIN
    IF known IS NOT NULL THEN
        RETURN known[1] || ': ' || known[2];
    ELSIF remark !~ '[0-9]' OR remark ~* ('^([afn][.]k[.]a|DOB|POB|Linked|Website|Email|Tel|Phone|Fax|Aircraft|CAATSA|'
                                          'Secondary|Transactions|Executive|Additional|For more)') THEN
        RETURN NULL;
    END IF;
    number := (risk_alert_internal._numbers_in(substring(remark FROM ' .*')))[1];
    label := btrim(replace(split_part(remark, ' ' || number, 1), ':', ''));
    RETURN CASE WHEN label !~ '[0-9]' AND label ~ ('No[.]?$|Number|#|ID|[A-Z][.][A-Z]|^[A-Z]{3}|[Pp]assport|Code|Licen[sc]e|'
                                                   'Card|Document|Registr|Identi|Cedula|Credencial|Cartilla|Certificate|FEIN')
                THEN label || ': ' || number END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._ofac_identifier(text) IS 'internal: the identifier in one of OFAC''s remarks, or NULL';

-- Returns a document's whole number, for numbers with words or parentheses in them, such as "7/ABC(N)001234", which
-- _numbers_in() cuts short.
CREATE FUNCTION risk_alert_internal._ofac_whole_number(remark text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT m[1] || ': ' || m[2]
      FROM regexp_replace(remark, ' (issued|expires) .*', '') undated,
           regexp_match(regexp_replace(undated, ' [(][^()0-9]{4,}[)]$', ''), '^([A-Za-z ]*(?:ID No[.]|Passport)) #?(.*[0-9].*)$') m
     WHERE risk_alert.identifier_key(m[2])
           IS DISTINCT FROM risk_alert.identifier_key(split_part(risk_alert_internal._ofac_identifier(remark), ': ', 2))
$$;
COMMENT ON FUNCTION risk_alert_internal._ofac_whole_number(text) IS
    'internal: a document''s number as it is published, if _ofac_identifier() returns something else';

-- Removes odd records, and checks that OFAC's files are complete and of one edition.  They state neither edition nor
-- length, so they are compared with each other, and with the loaded list.
CREATE FUNCTION risk_alert_internal._check_ofac_files(force bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_nestloop = off
AS $$
DECLARE
    files record;
    bad record;
BEGIN
    SELECT r.file, (array_agg(array_to_string(r.f, ',', '-0-') ORDER BY r.number))[1] AS row INTO bad
      FROM pg_temp.ofac_record r GROUP BY r.file, r.columns
    HAVING r.columns NOT IN (2, 5, 6, 12) OR (r.columns <> 2 AND count(r.entry) = 0) ORDER BY 1 LIMIT 1;
    IF FOUND AND bad.row <> chr(26) THEN
        PERFORM risk_alert_internal._bad_file(bad.file, 'is not one of OFAC''s CSV files',
            format('It does not have the columns of SDN, ALT, ADD or SDN_COMMENTS: %s.', left(bad.row, 100)));
    END IF;
    FOR bad IN
        DELETE FROM pg_temp.ofac_record r
         WHERE r.f <> ARRAY[chr(26)]
           AND (r.entry IS NULL OR cardinality(r.f) <> r.columns
                OR CASE r.columns WHEN 12 THEN r.f[2] IS NULL WHEN 5 THEN r.f[4] IS NULL
                    WHEN 6 THEN r.f[2] !~ '^[0-9]+$' END)
        RETURNING r.*
    LOOP
        PERFORM risk_alert_internal._note_oddity('skipped',
            format('Row %s of "%s" is: %s.', bad.number, bad.file, left(array_to_string(bad.f, ',', '-0-'), 100)),
                bad.entry::text);
    END LOOP;
    PERFORM risk_alert_internal._note_oddity('unknown', format('"%s" is a type of alias.', r.f[3]))
       FROM pg_temp.ofac_record r WHERE r.columns = 5 AND lower(r.f[3]) !~ '^[afn]ka$';

    SELECT count(DISTINCT r.file) FILTER (WHERE r.columns = 12) AS sdn, count(DISTINCT r.file) FILTER (WHERE r.columns = 5) AS alt,
           count(r.entry) FILTER (WHERE r.columns = 12) AS records, count(DISTINCT r.entry) FILTER (WHERE r.columns = 12) AS entries,
           max(r.entry) FILTER (WHERE r.columns = 12) AS last,
           COALESCE(array_agg(r.file) FILTER (WHERE r.entry IS NULL AND r.columns <> 2), '{}') AS ended
      INTO files FROM pg_temp.ofac_record r;
    IF files.sdn = 0 OR files.sdn <> files.alt THEN
        RAISE data_exception USING
            MESSAGE = format('OFAC''s file %s is missing', CASE WHEN files.sdn > files.alt THEN 'ALT.CSV' ELSE 'SDN.CSV' END),
            DETAIL = concat_ws(' ', 'SDN.CSV has the entries, and ALT.CSV their other names.',
                               (SELECT 'Rows were skipped. ' || min(o.detail) FROM pg_temp.sanctions_oddity o
                                   WHERE o.effect = 'skipped'),
                               'Nothing was loaded.'),
            HINT = 'Give one of each, from the same edition.';
    ELSIF files.records > files.entries * 1.1 THEN
        RAISE data_exception USING MESSAGE = 'OFAC''s files have the same entries twice', HINT = 'Give the files of one edition.';
    END IF;

    -- One entry that only the other files have is an odd record, unless it lies beyond the end of SDN.CSV
    SELECT (array_agg(r.file ORDER BY r.entry))[1] AS file, min(r.entry) AS entry, max(r.entry) AS last
      INTO bad FROM pg_temp.ofac_record r
     WHERE r.columns IN (5, 6) AND r.entry IS NOT NULL
       AND NOT EXISTS (SELECT FROM pg_temp.ofac_record s WHERE s.columns = 12 AND s.entry = r.entry)
       AND NOT EXISTS (SELECT FROM pg_temp.sanctions_oddity o WHERE o.entry = r.entry::text);
    IF bad.entry < bad.last OR bad.last > files.last THEN
        PERFORM risk_alert_internal._bad_file(bad.file, format('has entry %s, which SDN.CSV lacks', bad.entry),
                                              'SDN.CSV is cut short, or the files are from two editions.');
    ELSIF bad.entry IS NOT NULL THEN
        PERFORM risk_alert_internal._note_oddity('skipped',
            format('SDN.CSV lacks entry %s of "%s".', bad.entry, bad.file),
                                                 bad.entry::text);
    END IF;

    -- Detect truncated files by their last entry.  Every entry has an address, if only an empty one, but some
    -- hundred ships in a row may have no alias.
    FOR bad IN
        SELECT r.file, r.columns, max(r.entry) AS last FROM pg_temp.ofac_record r
         WHERE r.columns <> 2 AND NOT force GROUP BY 1, 2 ORDER BY 1
    LOOP
        IF cardinality(files.ended) > 0 AND bad.file <> ALL (files.ended) THEN
            PERFORM risk_alert_internal._suspect_load(format('file "%s" is cut short', bad.file),
                                                      'It lacks the final character that the other files have.');
        ELSIF files.sdn = 1 AND bad.columns <> 12
              AND (SELECT count(*) FROM pg_temp.ofac_record s WHERE s.columns = 12 AND s.entry > bad.last
                      AND s.entry::text NOT IN (SELECT o.entry FROM pg_temp.sanctions_oddity o
                          WHERE o.entry IS NOT NULL))
                  > (CASE WHEN bad.columns = 6 THEN 0 WHEN bad.file = ANY (files.ended) THEN 500 ELSE 50 END) THEN
            PERFORM risk_alert_internal._suspect_load(format('file "%s" is cut short, or is from an earlier edition', bad.file),
                                                      format('It ends at entry %s, and SDN.CSV goes on.', bad.last));
        ELSIF files.sdn = 1 AND bad.columns = 5 AND bad.file <> ALL (files.ended) AND EXISTS (
                  SELECT FROM pg_temp.ofac_record s JOIN risk_alert.sanctioned_names n ON n.entry = s.entry::text
                   WHERE s.columns = 12 AND s.entry > bad.last
                     AND n.list = 'ofac' AND n.delisted_at IS NULL AND NOT n.weak AND n.name <> n.main_name) THEN
            PERFORM risk_alert_internal._suspect_load(format('file "%s" is cut short', bad.file),
                                                      format('It ends at entry %s, and later ones had aliases.', bad.last));
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_ofac_files(bool) IS
    'internal: refuses OFAC''s files if one is wrong, missing, cut or from another edition';

CREATE FUNCTION risk_alert_internal._read_ofac(files text[], force bool) RETURNS SETOF risk_alert_internal._listed_entry
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    cut bigint;
BEGIN
    -- a file has the columns that most of its records have
    CREATE TEMP TABLE ofac_record AS
        WITH r AS (
            SELECT file, c.number,      -- without the empty field after a delimiter that ends the row
                   CASE WHEN c.f[n] = '' AND (n IN (3, 7, 13) OR n = 6 AND c.f[3] ~* '^[afn]ka$') THEN c.f[:n - 1]
                       ELSE c.f END AS f
              FROM unnest(files) file, risk_alert_internal._csv_records(file) c (f, number), cardinality(c.f) n)
        SELECT file, r.number, CASE WHEN btrim(r.f[1]) ~ '^[0-9]{1,9}$' THEN r.f[1]::int END AS entry, m.columns,
               ARRAY(SELECT CASE WHEN btrim(v) IN ('', '-0-') THEN NULL WHEN r.f[12] = v OR cardinality(r.f) = 2 THEN v
                                 ELSE btrim(v) END FROM unnest(r.f) v) AS f
          FROM r JOIN (SELECT r.file, mode() WITHIN GROUP (ORDER BY cardinality(r.f) DESC) AS columns
                         FROM r GROUP BY 1) m USING (file);
    CREATE INDEX ON pg_temp.ofac_record (entry, columns);
    ANALYZE pg_temp.ofac_record;
    PERFORM risk_alert_internal._check_ofac_files(force);

    SELECT count(*) INTO cut FROM pg_temp.ofac_record s
     WHERE length(s.f[12]) = 1000 AND s.f[12] NOT LIKE '%.'
       AND NOT EXISTS (SELECT FROM pg_temp.ofac_record c WHERE (c.entry, c.columns) = (s.entry, 2));
    IF cut > 0 THEN
        RAISE WARNING 'the remarks of % entries are incomplete, and may lack identifiers', cut
            USING HINT = 'Load SDN_COMMENTS.CSV with the other files.';
    END IF;
    IF NOT EXISTS (SELECT FROM pg_temp.ofac_record r WHERE r.columns = 6) THEN
        RAISE WARNING 'the countries of addresses are not loaded' USING HINT = 'Load ADD.CSV with the other files.';
    END IF;

    RETURN QUERY
        SELECT s.entry::text,
               CASE lower(COALESCE(s.f[3], 'entity')) WHEN 'individual' THEN 'person' WHEN 'entity' THEN 'organisation'
                    ELSE lower(s.f[3]) END,
               s.f[2] || o.aliases, m.weak_names, m.birth_dates, o.countries || m.countries || m.issuers || s.f[10],
               string_to_array(s.f[4], '] ['), m.identifiers || ('Call Sign: ' || s.f[6]), m.birthplaces
          FROM pg_temp.ofac_record s,
               LATERAL (SELECT array_agg(r.f[4]) FILTER (WHERE r.columns = 5), array_agg(r.f[5]) FILTER (WHERE r.columns = 6),
                               min(r.f[2]) FILTER (WHERE r.columns = 2)
                          FROM pg_temp.ofac_record r WHERE r.entry = s.entry) o (aliases, countries, continued),
               LATERAL (SELECT CASE WHEN length(s.f[12]) < 1000 OR (o.continued IS NULL AND s.f[12] LIKE '%.') THEN s.f[12]
                                    ELSE COALESCE(s.f[12] || o.continued, substring(s.f[12] FROM '.*(?=; )')) END) w (remarks),
               LATERAL (SELECT array_agg(substring(remark FROM '^[afn][.]k[.]a[.] ''(.*)''$')),
                               array_agg(risk_alert_internal._ofac_date(substring(remark FROM '^DOB (.*)'))),
                               array_agg(substring(remark FROM '^(?:nationality|citizen|Nationality of Registration) (.*)')),
                               array_agg(risk_alert.country_code(substring(remark FROM '^POB (?:.*, )?([^,]*)$'))),
                               array_agg(risk_alert.country_code(substring(remark FROM '[0-9][^ ]* [(]([^)]*)[)]'))),
                               array_agg(risk_alert_internal._ofac_identifier(remark))
                               || array_agg(risk_alert_internal._ofac_whole_number(remark)) FILTER (WHERE remark ~ 'ID No|Passport')
                          FROM string_to_table(rtrim(w.remarks, '. '), '; ') i, regexp_replace(btrim(i), '^alt[.] ', '') remark
                       ) m (weak_names, birth_dates, countries, birthplaces, issuers, identifiers)
         WHERE s.columns = 12 AND s.entry IS NOT NULL
         ORDER BY s.entry, s.file;
    DROP TABLE pg_temp.ofac_record;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_ofac(text[], bool) IS 'internal: the entries of OFAC''s files';
