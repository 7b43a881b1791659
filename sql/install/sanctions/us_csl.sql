-- Reads the US Consolidated Screening List, as the consolidated.csv that trade.gov publishes.
--
-- It joins lists of the Treasury, the State Department and the Bureau of Industry and Security.  A party has a record for
-- each list and each order.  Only the Treasury's records have a number, a type, dates of birth and identifiers.  A field
-- separates its values with semicolons, and the parts of a value with commas; neither is escaped.

-- The source ISN was renamed ACN in October 2026.  It keeps its abbreviation here, so that its entries stay the same.
CREATE FUNCTION risk_alert_internal._us_csl_source(source text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.substring(pg_catalog.replace(source, '(ACN)', '(ISN)') COLLATE "C",
                                '[(]([A-Z][-A-Z]*)(?: List)?[)]') COLLATE "default";
COMMENT ON FUNCTION risk_alert_internal._us_csl_source(text) IS
    'internal: the abbreviation in a source such as "Entity List (EL) - Bureau of Industry and Security", or NULL';

-- Outside the Treasury's lists, names are copied from legal notices, as in "A (aka B) (PRC individual)", "A, and subordinate
-- entity B", "A. Affiliated Entity: B" or "A (ABC) and any successor, sub-unit, or subsidiary thereof".  An acronym at
-- the end counts as weak, but that in "reactors not under International Atomic Energy Agency (IAEA)" is not the
-- party's.
CREATE FUNCTION risk_alert_internal._us_csl_names(written text) RETURNS TABLE (name text, weak bool)
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE ROWS 2
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT n.name, n.weak
      FROM regexp_replace(written COLLATE "C",
               '^.*(, and subordinate entity| [Ee]ntity:| Subordinate Institution -| Branch:) |'
               '^(Tactical Missile Corporation|Concern Radio-Electronic Technologies), |'
               '[;,]? and (any successor|its sub-?units).*|, including .*|, a[.]k[.]a[.,]* the following .*|'
               ' [(]([^()]* (individual|entity|national)[)]|'
               '(a subsidiary|a subordinate|Parent Organization:) .*)', '', 'g') own,
           regexp_replace(own, E'\\m([af][./]?k[./]?a|d/b/a)[.]?,? ', 'aka ', 'gi') plain,
           regexp_match(plain, '^(.*) [[(]aka ((?:[^]()]|[(][^()]*[)])*)[])](.*)') bracketed,
           regexp_split_to_table(COALESCE(bracketed[1] || bracketed[3] || ' aka ' || bracketed[2], plain),
                                 ',? [(]?aka |; |(?<=(Ltd|Inc|Co|S[.]A)[.]), and |'
                                 '(?<=S[.]A[.]), (?=[^,]+, S[.]A)') part,
           regexp_match(part, '^(.{6,}) [(]([^()]*)[)][.]?$') m,
           LATERAL (VALUES (part, false), (m[1], false),
                           (CASE WHEN m[1] ~ '[a-z]' AND m[1] NOT LIKE '% not under %' AND m[2] ~ '^[A-Z]{3,}$'
                                      AND risk_alert.country_code(m[2]) IS NULL THEN m[2] END, true)) n (name, weak)
$$;
COMMENT ON FUNCTION risk_alert_internal._us_csl_names(text) IS 'internal: the names within a name of the Consolidated Screening List';

-- Parses the column "ids".  An item is "type, number, country, dates", with the unknown parts left out; in 2019 it was
-- "country, dates, number, type".  Its type and number are read like one of OFAC's remarks, which leaves out notes such
-- as "Secondary sanctions risk".
CREATE FUNCTION risk_alert_internal._us_csl_identifiers(ids text, OUT identifiers text[], OUT countries text[])
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(i.identifier)
           || array_agg(i.type || ': ' || i.number)
                  FILTER (WHERE risk_alert.identifier_key(i.number) <> risk_alert.identifier_key(split_part(i.identifier, ': ', 2))),
           array_agg(CASE WHEN p[1] LIKE 'Nationality %' THEN p[2]
                          WHEN i.identifier IS NOT NULL THEN substring(item FROM '(?:^ ?|, )([A-Z]{2})(?:,| ?$)') END)
      FROM string_to_table(ids, ';') item, string_to_array(btrim(item), ', ') p
      LEFT JOIN LATERAL (
               SELECT identifier, rtrim(v.type, ':') AS type, number
                 FROM (VALUES (p[1], p[2]), (p[cardinality(p)], p[cardinality(p) - 1])) v (type, written),
                      regexp_replace(v.written, ',| [(][^()0-9]{4,}[)]$', '', 'g') number,
                      COALESCE(risk_alert_internal._ofac_identifier(v.type || ' ' || number),
                               risk_alert_internal._ofac_whole_number(v.type || ' ' || number)) identifier
                WHERE starts_with(identifier, rtrim(v.type, ':')) LIMIT 1) i ON true
$$;
COMMENT ON FUNCTION risk_alert_internal._us_csl_identifiers(text) IS
    'internal: the identifiers in the column "ids", as "type: value", and the countries that issued them';

-- Reads the records of the file.  Column _id is not used to identify an entry, because outside the Treasury's lists it
-- is random, or changes when an order is amended.
CREATE FUNCTION risk_alert_internal._us_csl_records(file text)
    RETURNS TABLE (number bigint, entry text, source text, type text, name text, aliases text, programmes text, addresses text,
                   countries text, birth_dates text, birthplaces text, ids text, call_sign text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wanted CONSTANT text[] := '{source,entity_number,type,name,alt_names,programs,addresses,citizenships,nationalities,vessel_flag,'
                              'dates_of_birth,places_of_birth,ids,call_sign,end_date}';
    semicolon_sources CONSTANT text[] := '{CAP,CMIC,DPL,DTC,EL,FSE,MEU,NS-MBS,PLC,SDN,SSI,UVL}';
    today CONSTANT text := to_char(now() AT TIME ZONE 'America/New_York', 'YYYY-MM-DD');
    header text[];
    place int[];
    f text[];
    abbreviation text;
    end_date text;
BEGIN
    FOR f, number IN SELECT * FROM risk_alert_internal._csv_records(file) LOOP
        IF header IS NULL THEN
            header := f;
            place := ARRAY(SELECT array_position(ARRAY(SELECT lower(btrim(h) COLLATE "C") FROM unnest(f) h), w) FROM unnest(wanted) w);
            IF array_position(place, NULL) > 0 THEN
                PERFORM risk_alert_internal._bad_file(file, 'is not the Consolidated Screening List''s consolidated.csv',
                    format('Its first line has no column "%s".', wanted[array_position(place, NULL)]));
            END IF;
        END IF;
        CONTINUE WHEN f = header;

        abbreviation := risk_alert_internal._us_csl_source(f[place[1]]);
        name := btrim(regexp_replace(f[place[4]] COLLATE "C", E'[[:space:]\\u00A0]+', ' ', 'g'));
        entry := btrim(f[place[2]]);
        IF (entry ~ '^[0-9]+$' AND f[place[1]] LIKE '%Treasury%') IS NOT TRUE THEN
            entry := concat(abbreviation || '-',
                            left(encode(sha256(convert_to(upper(translate(name, ' .,', '') COLLATE "C"), 'UTF8')), 'hex'), 12));
        END IF;
        IF cardinality(f) <> cardinality(header) OR name = '' THEN
            PERFORM risk_alert_internal._note_oddity('skipped', format('Row %s has %s.', number,
                CASE WHEN cardinality(f) = cardinality(header) THEN 'no name'
                     ELSE format('%s fields instead of %s', cardinality(f), cardinality(header)) END), entry);
            CONTINUE;
        END IF;
        -- the Entity List numbers the addresses that it lists without a party
        CONTINUE WHEN name ~* '^Address [0-9]+$';

        f := ARRAY(SELECT btrim(regexp_replace(f[p] COLLATE "C", E'[[:space:]\\u00A0]+', ' ', 'g')) FROM unnest(place) p);
        SELECT f[1], lower(f[3] COLLATE "C"), f[5], f[6], f[7], array_to_string(f[8:10], ';'), f[11], f[12], f[13],
            f[14], f[15]
          INTO source, type, aliases, programmes, addresses, countries, birth_dates, birthplaces, ids, call_sign,
              end_date;
        -- A spreadsheet rewrites numbers and dates, and may swap day and month
        IF source LIKE '%Treasury%' AND f[2] !~ '^[0-9]+$' THEN
            PERFORM risk_alert_internal._note_oddity('damaged',
                format('Row %s has the entity number "%s".', number, f[2]));
        END IF;
        IF birth_dates ~ '[0-9][/.:][0-9]|[0-9]{5}|(^|; ?)[0-9]{1,2}-' THEN
            PERFORM risk_alert_internal._note_oddity('damaged',
                format('Row %s has the date of birth "%s".', number, birth_dates));
            birth_dates := NULL;
        END IF;
        IF end_date !~ '^([0-9]{4}-(0[1-9]|1[0-2])-[0-3][0-9])?$' THEN
            PERFORM risk_alert_internal._note_oddity('damaged',
                format('Row %s has the end date "%s".', number, end_date));
        ELSE
            CONTINUE WHEN end_date <> '' AND end_date < today COLLATE "C";
        END IF;

        -- The ISN list separates aliases by commas, except in "SURNAME, Given Name" and before a legal form.  A source
        -- that we do not know may do so too, so its aliases are loaded in both ways.
        IF abbreviation = 'ISN' OR (abbreviation = ANY (semicolon_sources)) IS NOT TRUE THEN
            PERFORM risk_alert_internal._note_oddity('unknown', format('"%s" is a source.', source))
              WHERE abbreviation IS DISTINCT FROM 'ISN';
            IF aliases !~ ';|^[-A-Z]+, [^ ,]+( [^ ,]+)?$' THEN
                aliases := concat(CASE WHEN abbreviation IS DISTINCT FROM 'ISN' THEN aliases || ';' END,
                    regexp_replace(aliases, ', (?!(Ltd|Limited|Inc|LLC|Co|Corp|Jr|Sr|[A-Z][.][A-Z.]*)[.]?(,|$))|'
                                            '(?<=Company) or ', ';', 'gi'));
            END IF;
        END IF;
        RETURN NEXT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._us_csl_records(text) IS 'internal: the records of consolidated.csv whose order has not ended';

CREATE FUNCTION risk_alert_internal._read_us_csl(file text) RETURNS SETOF risk_alert_internal._listed_entry
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.entry, CASE e.type WHEN 'individual' THEN 'person' WHEN 'entity' THEN 'organisation' ELSE NULLIF(e.type, '') END,
           e.names || w.aliases || n.names, w.nicknames || n.weak_names,
           ARRAY(SELECT risk_alert_internal._ofac_date(btrim(d)) FROM string_to_table(e.birth_dates, ';') d),
           -- denied persons in the US often have a state and a ZIP code, but no country
           ARRAY(SELECT CASE WHEN e.entry LIKE 'DPL-%' AND a ~ ', [A-Z]{2}, [0-9]{4,6}(-[0-9]{4})?$' THEN 'US'
                             ELSE risk_alert.country_code(substring(a FROM '[^,]*$')) END FROM string_to_table(e.addresses, ';') a)
           || array_remove(regexp_split_to_array(e.countries, ' ?; ?'), '') || array_remove(i.countries, NULL),
           string_to_array(e.programmes, ';'), i.identifiers || ('Call Sign: ' || e.call_sign),
           ARRAY(SELECT risk_alert.country_code(substring(b FROM '[^,]*$')) FROM string_to_table(e.birthplaces, ';') b)
      FROM (SELECT r.entry, min(r.number) AS number, max(r.type) AS type, max(r.call_sign) AS call_sign,
                   -- sort the names, so that the main name does not depend on the order of the records
                   array_agg(r.name ORDER BY r.source NOT LIKE '%(SDN)%', r.name COLLATE "C") AS names,
                   string_agg(r.aliases, ';') AS aliases, string_agg(r.addresses, ';') AS addresses,
                   string_agg(r.countries, ';') AS countries, string_agg(r.birth_dates, ';') AS birth_dates,
                   string_agg(r.birthplaces, ';') AS birthplaces, string_agg(r.ids, ';') AS ids,
                   string_agg(concat_ws(';', risk_alert_internal._us_csl_source(r.source), r.source, r.programmes), ';') AS programmes
              FROM risk_alert_internal._us_csl_records(file) r GROUP BY r.entry) e,
           -- Treat a person's alias of one word as weak.  The file does not mark the Treasury's weak aliases, but
           -- nearly all such aliases are weak.
           LATERAL (SELECT array_agg(alias) FILTER (WHERE NOT is_weak), array_agg(alias) FILTER (WHERE is_weak)
                      FROM string_to_table(e.aliases, ';') a,
                           regexp_replace(btrim(a), '^(and (the )?|[aAfF][.][kK][.][aA][.]?,? |DBA )', '') alias,
                           LATERAL (SELECT e.type = 'individual' AND alias ~ '^[!-~]+$') k (is_weak)
                     WHERE alias NOT LIKE 'any successor%') w (aliases, nicknames),
           LATERAL (SELECT array_agg(x.name) FILTER (WHERE NOT x.weak), array_agg(x.name) FILTER (WHERE x.weak)
                      FROM unnest(e.names || w.aliases) written, risk_alert_internal._us_csl_names(written) x
                     WHERE e.entry !~ '^[0-9]+$') n (names, weak_names),
           risk_alert_internal._us_csl_identifiers(e.ids) i
     ORDER BY e.number
$$;
COMMENT ON FUNCTION risk_alert_internal._read_us_csl(text) IS 'internal: the entries of the Consolidated Screening List';

-- Checks that no source list has lost more than half of its entries, since trade.gov has published editions that
-- lacked one.  The check of the total would miss that, because most sources are far smaller than a tenth of it.
CREATE FUNCTION risk_alert_internal._check_us_csl_sources() RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._suspect_load(format('the file lacks most of the source list %s', s.source),
                format('It has %s entries of that list, and the loaded edition has %s.', n.entries, s.entries))
      FROM (SELECT risk_alert_internal._us_csl_source(p), count(DISTINCT t.entry)
              FROM risk_alert.sanctioned_names t, unnest(t.programmes) p
             WHERE t.list = 'us_csl' AND t.delisted_at IS NULL AND t.name = t.main_name
               AND risk_alert_internal._us_csl_source(p) = ANY (t.programmes) GROUP BY 1) s (source, entries),
           LATERAL (SELECT count(*) FROM pg_temp.sanctions_entry e WHERE s.source = ANY (e.programmes)) n (entries)
     WHERE s.entries >= 10 AND n.entries * 2 < s.entries ORDER BY s.source;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_us_csl_sources() IS
    'internal: refuses an edition in which a source list has lost over half its entries';
