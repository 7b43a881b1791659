-- Reads the lists that are one file: the XML of the UN and of the EU, and targets.simple.csv of OpenSanctions.

-- The UN puts several names into one field: "A; B", "A (original script: B)", "A (B; C)".  One or two words in
-- parentheses after a Latin name are mostly an acronym, a place or a part of the name, so they count as weak.
CREATE FUNCTION risk_alert_internal._un_names(written text[], weak bool) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(n.name)
      FROM unnest(written) raw, regexp_replace(raw, ' ?[(]previously listed as[)]|(?<=[a-z]) [b-z][)] ', ';', 'g') w,
           regexp_replace(w, ' ?[(]([^()]|[(][^()]*[)])*[)]', '', 'g') outside,
           LATERAL (SELECT o, false FROM string_to_table(outside, ';') o
                     UNION ALL
                    SELECT i, i ~ '[A-Za-z]' AND outside ~ '[A-Za-z]' AND btrim(i) NOT LIKE '% % %'
                      FROM regexp_split_to_table(substring(w FROM '[(](.*)[)]'), '[;()]|original script:?') i) n (name, is_weak)
     WHERE n.is_weak = weak
$$;
COMMENT ON FUNCTION risk_alert_internal._un_names(text[], bool) IS 'internal: the weak or the other names within the UN''s names';

CREATE FUNCTION risk_alert_internal._read_un(document xml) RETURNS SETOF risk_alert_internal._listed_entry
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT e.entry, CASE WHEN e.is_person THEN 'person' ELSE 'organisation' END,
               good || risk_alert_internal._un_names(good, false),
               low || risk_alert_internal._un_names(low, false) || risk_alert_internal._un_names(good || low, true),
               ARRAY(SELECT COALESCE(CASE d.type WHEN 'APPROXIMATELY' THEN 'circa ' ELSE '' END
                                     || COALESCE(left(NULLIF(d.date, ''), 10), NULLIF(d.year, ''), NULLIF(d.years, ' to ')), d.note)
                       FROM XMLTABLE('/*/INDIVIDUAL_DATE_OF_BIRTH' PASSING e.node
                                     COLUMNS type text PATH 'normalize-space(TYPE_OF_DATE)', date text PATH 'normalize-space(DATE)',
                                             year text PATH 'normalize-space(YEAR)', note text PATH 'normalize-space(NOTE)',
                                             years text PATH 'concat(FROM_YEAR, " to ", TO_YEAR)') d)
               || risk_alert_internal._xml_values(e.node, '/*/INDIVIDUAL_ALIAS/DATE_OF_BIRTH'),
               array_remove(risk_alert_internal._xml_values(
                   e.node, '/*/NATIONALITY/VALUE | /*/*[name() != "INDIVIDUAL_PLACE_OF_BIRTH"]/COUNTRY | /*/*/ISSUING_COUNTRY'), 'na'),
               ARRAY[e.programme],
               ARRAY(SELECT COALESCE(NULLIF(d.type, ''), 'Document') || ': ' || n
                       FROM XMLTABLE('/*/INDIVIDUAL_DOCUMENT' PASSING e.node
                                     COLUMNS type text PATH 'normalize-space(TYPE_OF_DOCUMENT)',
                                             number text PATH 'normalize-space(NUMBER)') d,
                            unnest(risk_alert_internal._numbers_in(d.number)) n
                      UNION ALL
                     SELECT COALESCE('IMO: ' || m[1], 'SWIFT/BIC: ' || m[2])
                       FROM regexp_matches(e.comments, 'IMO[)]? ?(?:[Nn]umber)?:? ?([0-9]{7})|SWIFT(?:/BIC)?: ?([A-Z0-9]{8,11})', 'g') m),
               array_remove(risk_alert_internal._xml_values(e.node, '/*/INDIVIDUAL_PLACE_OF_BIRTH/COUNTRY | /*/*/COUNTRY_OF_BIRTH'), 'na')
          FROM XMLTABLE('/CONSOLIDATED_LIST/INDIVIDUALS/INDIVIDUAL | /CONSOLIDATED_LIST/ENTITIES/ENTITY' PASSING document
                        COLUMNS node xml PATH '.', entry text PATH 'normalize-space(REFERENCE_NUMBER)',
                                is_person bool PATH 'name() = "INDIVIDUAL"', programme text PATH 'normalize-space(UN_LIST_TYPE)',
                                name text PATH 'normalize-space(concat(FIRST_NAME, " ", SECOND_NAME, " ", THIRD_NAME, " ", FOURTH_NAME))',
                                comments text PATH 'normalize-space(COMMENTS1)') e,
               array_prepend(e.name, risk_alert_internal._xml_values(
                   e.node, '/*/NAME_ORIGINAL_SCRIPT | /*/*[not(normalize-space(QUALITY) = "Low")]/ALIAS_NAME')) good,
               risk_alert_internal._xml_values(e.node, '/*/*[normalize-space(QUALITY) = "Low"]/ALIAS_NAME') low;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_un(xml) IS 'internal: the entries of the UN''s consolidated list';

-- Returns names, followed by the names within those such as "A; B", "A / B", "A a.k.a B" or "A (formerly B)".  Other
-- parentheses at the end mostly hold an acronym, a place or a legal form, which is no name by itself, so "A (ABC)"
-- gives only A.  Parts of up to five characters are ignored, except for a former name.
CREATE FUNCTION risk_alert_internal._with_inner_names(written text[]) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT written || ARRAY(
        SELECT part FROM (VALUES ('; | / | a[.]k[.]a[.]? |(^| )Russian: ')) s (separator), unnest(written) w,
               regexp_split_to_table(regexp_replace(w, ' [(][^()]*[)]$', ''), s.separator) part
         WHERE (w ~ s.separator OR w ~ ' [(][-''" A-Z]+[)]$') AND length(part) > 5
           AND part !~ '^IMO ?[0-9]+$'
         UNION ALL
        SELECT substring(w FROM '[(]formerly (?:known as )?([^()]+)[)]') FROM unnest(written) w
         WHERE w LIKE '%(formerly %')
$$;
COMMENT ON FUNCTION risk_alert_internal._with_inner_names(text[]) IS
    'internal: names, followed by the names within them';

CREATE FUNCTION risk_alert_internal._read_eu(document xml) RETURNS SETOF risk_alert_internal._listed_entry
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- the whole name or, if that is empty, its parts
    whole_name CONSTANT text := 'concat(@wholeName, @firstName[../@wholeName = "" or not(../@wholeName)], " ", '
                                '@middleName[../@wholeName = "" or not(../@wholeName)], " ", '
                                '@lastName[../@wholeName = "" or not(../@wholeName)])';
    -- Check the remark too: the EU leaves strong="true" on aliases whose remark says "low quality" or, by a typing
    -- error, "lo quality"
    remark CONSTANT text := 'translate(normalize-space(), "LOWQUAITYGD-", "lowquaitygd ")';
    is_weak CONSTANT text := format('@strong = "false" or eu:remark[(contains(%1$s, "low quality") or contains(%1$s, "lo quality")) '
                                    'and not(contains(%1$s, "good quality"))]', remark);
BEGIN
    RETURN QUERY
        SELECT COALESCE(NULLIF(e.entry, ''), e.id),
               CASE e.kind WHEN 'person' THEN 'person' WHEN 'enterprise' THEN 'organisation'
                           ELSE NULLIF(e.kind, '') END,
               risk_alert_internal._with_inner_names(
                   risk_alert_internal._xml_values(e.node, format('/*/eu:nameAlias[not(%s)]', is_weak), whole_name)),
               risk_alert_internal._xml_values(e.node, format('/*/eu:nameAlias[%s]', is_weak), whole_name),
               ARRAY(SELECT CASE d.circa WHEN 'true' THEN 'circa ' ELSE '' END
                            || COALESCE(NULLIF(d.date, ''), NULLIF(d.year, ''), NULLIF(d.years, ' to '))
                            || COALESCE(' (' || NULLIF(NULLIF(d.calendar, ''), 'GREGORIAN') || ')', '')
                       FROM XMLTABLE('/*/*[local-name() = "birthdate"]' PASSING e.node
                                     COLUMNS circa text PATH '@circa', date text PATH '@birthdate', year text PATH '@year',
                                             years text PATH 'concat(@yearRangeFrom, " to ", @yearRangeTo)',
                                             calendar text PATH '@calendarType') d),
               risk_alert_internal._xml_values(e.node, '/*/*[local-name() != "birthdate"]/@countryIso2Code[. != "00"]'),
               risk_alert_internal._xml_values(e.node, '/*/eu:regulation/@programme'),
               ARRAY(SELECT COALESCE(NULLIF(d.type, ''), 'other') || ': ' || n
                       FROM XMLTABLE('/*/*[local-name() = "identification"]' PASSING e.node
                                     COLUMNS type text PATH '@identificationTypeCode', number text PATH 'normalize-space(@number)',
                                             latin text PATH 'normalize-space(@latinNumber)') d,
                            unnest(ARRAY[d.number, d.latin]) w,
                            unnest(CASE WHEN w ~ '^[A-Z0-9 ]+$' THEN ARRAY[w] ELSE risk_alert_internal._numbers_in(w) END) n),
               risk_alert_internal._xml_values(e.node, '/*/eu:birthdate/@countryIso2Code[. != "00"]')
          FROM XMLTABLE(XMLNAMESPACES('http://eu.europa.ec/fpi/fsd/export' AS eu), '/eu:export/eu:sanctionEntity' PASSING document
                        COLUMNS node xml PATH '.', entry text PATH '@euReferenceNumber', id text PATH '@logicalId',
                                kind text PATH 'string(eu:subjectType/@code)') e;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_eu(xml) IS 'internal: the entries of the EU''s consolidated list';

-- Returns the elements and labels concerning names that the readers of the UN, the EU and the UK do not know.  Without
-- a report, a renamed element would lose aliases unnoticed.
CREATE FUNCTION risk_alert_internal._unknown_name_parts(document xml) RETURNS SETOF text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format('<%s>%s', x.tag, CASE WHEN is_label THEN x.value END)
      FROM XMLTABLE('/descendant::*[contains(translate(name(), "NAME", "name"), "name") or '
                    'contains(translate(name(), "ALIS", "alis"), "alias") or self::QUALITY]' PASSING document
                    COLUMNS tag text PATH 'local-name()', value text PATH 'normalize-space(text())',
                            has_name bool PATH 'boolean(@wholeName | @lastName)') x,
           LATERAL (SELECT x.tag IN ('QUALITY', 'AliasStrength', 'NameType')) l (is_label)
     WHERE CASE WHEN is_label THEN x.value !~* '^((good|low)( quality.*)?|[af][.]k[.]a[.]|alias|primary name.*)?$'
                WHEN x.tag = 'nameAlias' THEN NOT x.has_name
                ELSE x.tag !~ '^((FIRST|SECOND|THIRD|FOURTH|ALIAS)_NAME|NAME_ORIGINAL_SCRIPT|(INDIVIDUAL|ENTITY)_ALIAS|'
                              'Name[1-6s]?|NonLatinNames?|NameNonLatinScript|RegimeName)$' END
$$;
COMMENT ON FUNCTION risk_alert_internal._unknown_name_parts(xml) IS
    'internal: elements and labels of names in a sanctions list that are not known';

-- Splits a field with several values, which is itself a CSV record with semicolons.  There is no SET clause, so
-- that the function can be inlined.
CREATE FUNCTION risk_alert_internal._field_values(field text) RETURNS SETOF text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE ROWS 3
BEGIN ATOMIC
    SELECT pg_catalog.string_to_table(field, ';') WHERE pg_catalog.strpos(field, '"') = 0
     UNION ALL
    SELECT COALESCE(pg_catalog.replace(m[1], '""', '"'), m[2])
      FROM pg_catalog.regexp_matches(field, '"((?:[^"]|"")*)"(?=;|$)|([^;"][^;]*)', 'g') m WHERE pg_catalog.strpos(field, '"') > 0;
END;
COMMENT ON FUNCTION risk_alert_internal._field_values(text) IS 'internal: the values in a field of targets.simple.csv';

-- Columns are found by their names, since OpenSanctions has added some over time
CREATE FUNCTION risk_alert_internal._read_opensanctions(file text) RETURNS SETOF risk_alert_internal._listed_entry
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wanted CONSTANT text[] := '{id,schema,name,aliases,birth_date,countries,identifiers,dataset,program_ids}';
    header text[];
    place int[];
    f text[];
    number bigint;
    kind text;
BEGIN
    FOR f, number IN SELECT * FROM risk_alert_internal._csv_records(file) LOOP
        kind := lower(btrim(f[place[2]]) COLLATE "C");
        IF header IS NULL THEN
            header := ARRAY(SELECT lower(btrim(h)) FROM unnest(f) h);
            place := ARRAY(SELECT array_position(header, w) FROM unnest(wanted) w);
            IF array_position(place, NULL) <= 7 THEN
                PERFORM risk_alert_internal._bad_file(file, 'is not OpenSanctions'' targets.simple.csv',
                    format('Its first line has no column "%s".', wanted[array_position(place, NULL)]));
            END IF;
        ELSIF cardinality(f) <> cardinality(header) THEN
            PERFORM risk_alert_internal._note_oddity('skipped',
                format('Row %s has %s fields instead of %s.', number, cardinality(f), cardinality(header)),
                btrim(f[place[1]]));
        ELSIF kind <> 'schema' THEN     -- unless the header is repeated
            IF f[place[5]] !~ '^ *$|^ *[0-9]{4}(-[0-9]{2}(?![0-9])|;| *$)' THEN
                PERFORM risk_alert_internal._note_oddity('damaged',
                    format('Row %s has the date of birth "%s".', number, f[place[5]]));
                f[place[5]] := NULL;
            END IF;
            RETURN QUERY SELECT btrim(f[place[1]]),
                CASE WHEN kind IN ('person', 'vessel') THEN kind WHEN kind = 'airplane' THEN 'aircraft'
                     WHEN kind IN ('company', 'organization', 'publicbody') THEN 'organisation'
                     WHEN kind NOT IN ('legalentity', 'cryptowallet', 'security', 'address')
                     THEN btrim(f[place[2]]) END,
                f[place[3]] || ARRAY(SELECT * FROM risk_alert_internal._field_values(f[place[4]])), NULL::text[],
                string_to_array(f[place[5]], ';'), string_to_array(f[place[6]], ';'),
                ARRAY(SELECT * FROM risk_alert_internal._field_values(concat_ws(';', f[place[8]], f[place[9]]))),
                ARRAY(SELECT 'identifier: ' || btrim(v) FROM risk_alert_internal._field_values(f[place[7]]) v)
                || CASE kind WHEN 'cryptowallet' THEN 'crypto address: ' || btrim(f[place[3]]) END, NULL::text[];
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_opensanctions(text) IS 'internal: the entries of targets.simple.csv';
