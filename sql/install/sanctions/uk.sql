-- Reads the UK Sanctions List, as the XML that the FCDO publishes.
--
-- Much of it is typed by hand: keywords vary in their capitals, and the fields for numbers have labels and remarks too.

-- Unknown parts are written as "dd/mm/1975" or "00/00/1975".  Other forms, such as "15/08/19yy", are returned as they
-- are, and birth_date_agrees() takes them for unknown.
CREATE FUNCTION risk_alert_internal._uk_date(written text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(m[3] || COALESCE('-' || lpad(m[2], 2, '0') || COALESCE('-' || lpad(m[1], 2, '0'), ''), ''), written)
      FROM regexp_match(written, '^''?(?:(?:(0?[1-9]|[12][0-9]|3[01])|dd|00)/)?(?:(0?[1-9]|1[0-2])|mm|00)/([0-9]{4})$', 'i') m
$$;
COMMENT ON FUNCTION risk_alert_internal._uk_date(text) IS 'internal: a date such as "dd/06/1975" with its year first';

CREATE FUNCTION risk_alert_internal._uk_countries(written text[]) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.array_replace(pg_catalog.array_replace(written, 'Congo (Democratic Republic)', 'CD'),
                                    'Occupied Palestinian Territories', 'PS');
COMMENT ON FUNCTION risk_alert_internal._uk_countries(text[]) IS 'internal: countries, with codes for the names that only the UK uses';

-- Returns the names of _with_inner_names(), and each name without the parentheses at its end.  What these hold is
-- a name only in forms such as 'IMO 9123456 ("SEA STAR")' and "NTW (Northern Tractor Works)".
CREATE FUNCTION risk_alert_internal._uk_names(written text[]) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._with_inner_names(written) || ARRAY(
        SELECT outside FROM unnest(written) w, substring(w FROM '^(.{6,}) [(][^()]*[)]$') outside
         WHERE outside !~ '^IMO ?[0-9]+$| / '
         UNION ALL
        SELECT COALESCE(m[1], m[2])
          FROM unnest(written) w, regexp_matches(w, '^IMO ?[0-9]{7} ?[(]"?(.*[^"])"?[)]$|^[A-Z0-9]+ [(]([^ ]+ [^ ]+ .*)[)]$') m)
$$;
COMMENT ON FUNCTION risk_alert_internal._uk_names(text[]) IS 'internal: the UK''s names, followed by the names within them';

-- A field may list several numbers without a separator, as in "OGRN: 1020000000001INN - 7700000001".  So each label
-- becomes a separator.  Russia's codes for a tax office, a region or a trade are left out: many companies share them.
-- An apostrophe before a number has kept its leading zeros in a spreadsheet.
CREATE FUNCTION risk_alert_internal._uk_numbers(label text, fields text[]) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT label || ': ' || n
          FROM unnest(fields) f,
               regexp_replace(translate(f, '''', '') COLLATE "C", E' [-/\\u2013]+ ?|[-\\u2013] ', ': ', 'g') punctuated,
               regexp_replace(punctuated, '(KPP|PPC|Checkpoint|OKATO|OKTMO|OKOGU|OKOPF|OKFS|OKVED)[^0-9]{0,12}[0-9.]+|'
                                          '(?<=(?:^|[^0-9])[0-9]{9,10})(/|: )[0-9]{9}(?![0-9])|dated [0-9/.]+', ';', 'g') specific,
               regexp_replace(specific, '(INN|OGRN|OKPO|TIN|BIN|BIC|BIK|USCC|SWIFT)(?![A-Z0-9])[-.]?|[A-Z][a-z]{2,}[-.]?|No[.]|'
                                        '((?<![^ ])([A-Z]{2,} )*|(?<=[0-9]{5}))[A-Z]{2,}(?=:| [A-Z]?[a-z]| ID)', ';', 'g') numbers,
               unnest(risk_alert_internal._numbers_in(numbers)) n)
$$;
COMMENT ON FUNCTION risk_alert_internal._uk_numbers(text, text[]) IS 'internal: the numbers in some of the UK''s fields, as "label: value"';

CREATE FUNCTION risk_alert_internal._read_uk(document xml) RETURNS SETOF risk_alert_internal._listed_entry
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- matches an address of Ethereum, Bitcoin or Tron
    crypto_address CONSTANT text := E'\\m(0x[0-9a-fA-F]{40}|bc1[a-z0-9]{39,59}|[13T][1-9A-HJ-NP-Za-km-z]{26,34})\\M';
BEGIN
    RETURN QUERY
        SELECT e.entry, CASE lower(e.kind COLLATE "C") WHEN 'individual' THEN 'person' WHEN 'entity' THEN 'organisation'
                                                       WHEN 'ship' THEN 'vessel' ELSE NULLIF(e.kind, '') END,
               risk_alert_internal._uk_names(n.good || v.non_latin), risk_alert_internal._uk_names(n.low), v.birth_dates,
               risk_alert_internal._uk_countries(v.countries), ARRAY[e.regime],
               risk_alert_internal._uk_numbers('Passport', v.passports) || risk_alert_internal._uk_numbers('National ID', v.national)
               || risk_alert_internal._uk_numbers('Registration', v.registrations)
               || ARRAY(SELECT 'IMO: ' || m[1] FROM regexp_matches(v.imo_numbers, '[0-9]{7,}', 'g') m)
               || ARRAY(SELECT 'SWIFT/BIC: ' || m[1]
                          FROM regexp_matches(array_to_string(v.registrations, '; '),
                                              '(?:SWIFT|BIC)(?: [Cc]ode)?[^A-Za-z0-9]{1,3}([A-Z]{6}[A-Z0-9]{2}(?:[A-Z0-9]{3})?)', 'g') m)
               || ARRAY(SELECT 'crypto address: ' || m[1] FROM regexp_matches(e.remarks, crypto_address, 'g') m),
               risk_alert_internal._uk_countries(v.birthplaces)
          FROM XMLTABLE('/Designations/Designation' PASSING document
                        COLUMNS node xml PATH '.', entry text PATH 'normalize-space(UniqueID)',
                                kind text PATH 'normalize-space(IndividualEntityShip)', regime text PATH 'normalize-space(RegimeName)',
                                remarks text PATH 'normalize-space(OtherInformation)') e,
               -- sort the primary name first, since the file does not always do so
               LATERAL (SELECT array_agg(x.name ORDER BY x.type !~* '^primary name$', x.number) FILTER (WHERE NOT is_weak),
                               array_agg(x.name ORDER BY x.number) FILTER (WHERE is_weak)
                          FROM XMLTABLE('/*/Names/Name' PASSING e.node
                                        COLUMNS number FOR ORDINALITY, type text PATH 'normalize-space(NameType)',
                                                strength text PATH 'normalize-space(AliasStrength)',
                                                name text PATH 'normalize-space(concat(Name1, " ", Name2, " ", Name3, " ", Name4, " ", '
                                                               'Name5, " ", Name6))') x,
                               LATERAL (SELECT x.strength ~* '^low' AND x.type !~* '^primary name$') w (is_weak)) n (good, low),
               LATERAL (SELECT array_agg(x.value) FILTER (WHERE x.tag = 'NameNonLatinScript') AS non_latin,
                               array_agg(risk_alert_internal._uk_date(x.value)) FILTER (WHERE x.tag = 'DOB') AS birth_dates,
                               array_agg(x.value) FILTER (WHERE x.tag IN ('Nationality', 'AddressCountry', 'CurrentBelievedFlagOfShip'))
                                   AS countries,
                               array_agg(x.value) FILTER (WHERE x.tag = 'CountryOfBirth') AS birthplaces,
                               array_agg(x.value) FILTER (WHERE x.tag = 'PassportNumber') AS passports,
                               array_agg(x.value) FILTER (WHERE x.tag = 'NationalIdentifierNumber') AS national,
                               array_agg(x.value) FILTER (WHERE x.tag = 'BusinessRegistrationNumber') AS registrations,
                               string_agg(x.value, ' ') FILTER (WHERE x.tag = 'IMONumber') AS imo_numbers
                          FROM XMLTABLE('/*/*[not(self::SanctionsImposedIndicators)]//*[not(*)]' PASSING e.node
                                        COLUMNS tag text PATH 'name()', value text PATH 'normalize-space()') x) v;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_uk(xml) IS 'internal: the entries of the UK Sanctions List';

-- Returns the file's date of generation.  It is parsed with to_date(), since a cast would depend on the session's
-- DateStyle.
CREATE FUNCTION risk_alert_internal._uk_generated_at(file text, document xml) RETURNS timestamptz
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    written text := COALESCE((risk_alert_internal._xml_values(document, '/*/DateGenerated'))[1], '');
BEGIN
    IF written !~ '^[0-9]{2}/[0-9]{2}/[0-9]{4}$' THEN
        RAISE invalid_datetime_format;
    END IF;
    RETURN to_date(written, 'DD/MM/YYYY')::timestamp AT TIME ZONE 'UTC';
EXCEPTION WHEN invalid_datetime_format OR datetime_field_overflow THEN
    PERFORM risk_alert_internal._bad_file(file, 'has no proper date of generation',
                                          format('DateGenerated is "%s", and not a date such as 31/01/2026.', written));
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._uk_generated_at(text, xml) IS 'internal: the start of the day on which the UK''s file was generated';
