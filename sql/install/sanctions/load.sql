-- Loads a sanctions list: reads its files, checks the result, and writes what differs into sanctioned_names.
--
-- The writes are ordinary ones, so payments neither wait for them nor see them before the commit.  Nothing is written
-- until all checks have passed.  Loads wait for each other on table sanctions_list, so editions commit in their order.

CREATE FUNCTION risk_alert_internal._suspect_load(message text, detail text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RAISE object_not_in_prerequisite_state USING MESSAGE = message, DETAIL = detail || ' Nothing was loaded.',
        HINT = 'Download the list again. If it is right, load it with --force, or in SQL with "force => true".';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._suspect_load(text, text) IS 'internal: refuses a load that can be forced';

CREATE FUNCTION risk_alert_internal._sanctions_format(list text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN list IN ('ofac', 'un', 'eu', 'uk', 'us_csl') THEN list
                WHEN list ~ '^opensanctions(_[a-z0-9_]{1,50})?$' THEN 'opensanctions' END
$$;
COMMENT ON FUNCTION risk_alert_internal._sanctions_format(text) IS 'internal: the format of a list''s files; NULL if no list can have that name';

-- Returns the sanctions lists that a match restricts itself to.  PostgreSQL stores "list IN (...)" as "list = ANY
-- (...)", so that is what it looks for.
CREATE FUNCTION risk_alert_internal._named_lists(match text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(
        SELECT word
          FROM risk_alert_internal._expression_tokens(match) t, generate_subscripts(t, 1) i,
               unnest(CASE WHEN t[i + 1:i + 3] = '{=,ANY,ARRAY}' THEN t[i:array_position(t, ']', i)]
                           WHEN t[i + 1:i + 2] = '{=,ANY}' THEN ARRAY[t[i + 3]]
                           WHEN t[i + 1] = '=' THEN ARRAY[t[i + 2]]
                           WHEN t[i - 1] = '=' THEN ARRAY[t[i - 2]] END) literal,
               string_to_table(btrim(literal, '''{}'), ',') word
         WHERE t[i] LIKE '%.list' AND risk_alert_internal._sanctions_format(word) IS NOT NULL)
$$;
COMMENT ON FUNCTION risk_alert_internal._named_lists(text) IS 'internal: the sanctions lists that a reference''s match asks for by name';

CREATE FUNCTION risk_alert_internal._check_sanctions_call(list text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF list IS NOT NULL AND risk_alert_internal._sanctions_format(list) IS NULL THEN
        RAISE invalid_parameter_value USING MESSAGE = format('sanctions list "%s" is not known', list),
            DETAIL = 'The name of a dataset has up to 50 lower-case letters, digits and underscores.',
            HINT = 'The lists are ofac, un, eu, uk, us_csl, opensanctions and opensanctions_<dataset>, such as opensanctions_peps.';
    ELSIF current_setting('transaction_isolation') NOT LIKE 'read %' THEN
        RAISE invalid_transaction_state USING MESSAGE = 'this call needs the isolation level READ COMMITTED',
            DETAIL = 'It must see what other transactions commit while it waits for them.',
            HINT = 'Start the transaction with BEGIN ISOLATION LEVEL READ COMMITTED.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_sanctions_call(text) IS
    'internal: refuses an unknown list, and a transaction that keeps its snapshot';

CREATE FUNCTION risk_alert_internal._check_delisting(caller regrole) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF risk_alert_internal._approval_required() AND NOT (SELECT r.rolsuper FROM pg_roles r WHERE r.oid = caller) THEN
        RAISE insufficient_privilege USING MESSAGE = 'only a superuser may force a load or drop a sanctions list',
            DETAIL = 'That can delist any number of parties, and risk_alert.require_approval is on.', HINT = 'Ask a superuser.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_delisting(regrole) IS 'internal: refuses to let one person empty a list under approval';

-- Shortens a name until name_score() accepts it.  Short names are not tried, since each try takes a subtransaction.
-- The bound is lower outside ASCII, where one character can become several words.
CREATE FUNCTION risk_alert_internal._scorable_name(name text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    WHILE octet_length(name) > CASE WHEN octet_length(name) = length(name) THEN 64 ELSE 30 END LOOP
        BEGIN
            PERFORM risk_alert.name_score(name, 'x', v) FROM generate_series(1, 2) v;
            EXIT;
        EXCEPTION WHEN program_limit_exceeded THEN
            name := rtrim(left(name, LEAST(length(name) * 3 / 4, 500)));
        END;
    END LOOP;
    RETURN name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._scorable_name(text) IS 'internal: a name, cut short if it is too long for name_score()';

CREATE FUNCTION risk_alert_internal._tidy_values(written text[]) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF cardinality(written) = 1 AND btrim(written[1]) <> '' THEN
        RETURN ARRAY[btrim(written[1])];
    ELSIF cardinality(written) > 1 THEN
        RETURN ARRAY(SELECT DISTINCT btrim(w) COLLATE "C" FROM unnest(written) w WHERE btrim(w) <> '' ORDER BY 1);
    END IF;
    RETURN '{}';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._tidy_values(text[]) IS 'internal: the values that are not empty, sorted, each once';

-- Warns of what _note_oddity() has noted.  Refuses the load if more than one record, and more than a hundredth of
-- them, is skipped or damaged.
CREATE FUNCTION risk_alert_internal._report_oddities(list text, force bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    odd CONSTANT bigint := (SELECT count(*) FROM pg_temp.sanctions_oddity o WHERE o.effect <> 'unknown');
    entries CONSTANT bigint := (SELECT count(*) FROM pg_temp.sanctions_entry);
    noted record;
BEGIN
    FOR noted IN
        SELECT o.effect, count(*) AS count,
               array_to_string((array_agg(o.detail ORDER BY o.number))[:5], ' ') AS examples
          FROM (SELECT n.effect, n.detail, min(n.number) AS number FROM pg_temp.sanctions_oddity n
                 GROUP BY 1, 2, CASE WHEN n.effect <> 'unknown' THEN n.number END) o GROUP BY 1 ORDER BY 1
    LOOP
        IF noted.effect <> 'unknown' AND odd > GREATEST(1, entries / 100) AND NOT force THEN
            PERFORM risk_alert_internal._suspect_load(
                format('list "%s" has too many records that cannot be read', list),
                format('There are %s beside %s entries. %s', odd, entries, noted.examples));
        END IF;
        RAISE WARNING USING DETAIL = noted.examples, MESSAGE = format(
            CASE noted.effect WHEN 'skipped' THEN 'records of list "%s" that were skipped: %s'
                              WHEN 'damaged' THEN 'values in list "%s" that were ignored: %s'
                              ELSE 'labels in list "%s" that are not known, and whose parties were loaded: %s' END,
            list, noted.count);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._report_oddities(text, bool) IS 'internal: reports the odd records of a load';

-- Reads the files into the temporary table sanctions_entry, and returns the publisher's time if the file has one.  The
-- country of birth is added only to an entry that has other countries, since alone it does not say where somebody
-- lives.
CREATE FUNCTION risk_alert_internal._read_sanctions(list text, force bool) RETURNS timestamptz
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    files text[] := ARRAY(SELECT p.file FROM pg_temp.sanctions_part p GROUP BY 1 ORDER BY min(p.number));
    unknown CONSTANT text[] := '{"",undetermined,None Identified}';
    is_xml CONSTANT bool := list IN ('un', 'eu', 'uk');
    document xml;
    kinds CONSTANT text[] := '{person,organisation,vessel,aircraft}';
    placeholder CONSTANT text := '^ *([Nn]/[Aa]|na|and|[Nn]one|[Uu]nknown|UNKNOWN|-0-|[[:punct:] ]*) *$';
    bad record;
BEGIN
    IF list <> 'ofac' AND cardinality(files) > 1 THEN
        RAISE invalid_parameter_value USING MESSAGE = format('list "%s" is loaded from one file, not %s', list, cardinality(files)),
            HINT = 'Give only the latest edition.';
    ELSIF is_xml AND getdatabaseencoding() NOT IN ('UTF8', 'SQL_ASCII') THEN
        RAISE feature_not_supported USING MESSAGE = format('list "%s" needs a database with the encoding UTF8', list),
            DETAIL = 'It has names in many scripts.';
    END IF;
    PERFORM risk_alert_internal._check_file_start(p.file, substr(p.bytes, 1, 1000), is_xml)
       FROM pg_temp.sanctions_part p WHERE p.number IN (SELECT min(q.number) FROM pg_temp.sanctions_part q GROUP BY q.file);
    document := CASE WHEN is_xml THEN risk_alert_internal._xml_document(files[1]) END;

    CREATE TEMP TABLE sanctions_oddity (number int GENERATED ALWAYS AS IDENTITY, effect text, detail text, entry text);
    CREATE TEMP TABLE sanctions_entry AS
        SELECT row_number() OVER () AS number, e.entry COLLATE "C", e.kind,
               btrim((m.names || m.weak_names)[1]) AS main_name, m.names, m.weak_names,
               risk_alert_internal._tidy_values(e.birth_dates) AS birth_dates,
               risk_alert_internal._tidy_values(ARRAY(
                   SELECT CASE WHEN length(btrim(c)) = 2 THEN upper(c COLLATE "C") ELSE COALESCE(risk_alert.country_code(c), c) END
                     FROM unnest(e.countries || e.birthplaces) c
                    WHERE c <> ALL (unknown) AND EXISTS (SELECT FROM unnest(e.countries) k WHERE k <> ALL (unknown)))) AS countries,
               risk_alert_internal._tidy_values(e.programmes) AS programmes,
               risk_alert_internal._tidy_values(i.identifiers) AS identifiers,
               risk_alert_internal._tidy_values(i.keys) AS identifier_keys
          FROM (SELECT * FROM risk_alert_internal._read_ofac(files, force) WHERE list = 'ofac'
                UNION ALL SELECT * FROM risk_alert_internal._read_un(document) WHERE list = 'un'
                UNION ALL SELECT * FROM risk_alert_internal._read_eu(document) WHERE list = 'eu'
                UNION ALL SELECT * FROM risk_alert_internal._read_uk(document) WHERE list = 'uk'
                UNION ALL SELECT * FROM risk_alert_internal._read_us_csl(files[1]) WHERE list = 'us_csl'
                UNION ALL SELECT * FROM risk_alert_internal._read_opensanctions(files[1])
                           WHERE risk_alert_internal._sanctions_format(list) = 'opensanctions') e,
               LATERAL (SELECT ARRAY(SELECT n FROM unnest(e.names) n WHERE n COLLATE "C" !~ placeholder),
                               ARRAY(SELECT n FROM unnest(e.weak_names) n WHERE n COLLATE "C" !~ placeholder)
                        OFFSET 0) m (names, weak_names),
               -- leave out identifiers of a few characters, such as a house number, which would match by chance
               LATERAL (SELECT array_agg(w), array_agg(k) FILTER (WHERE length(k) BETWEEN 5 AND 200)
                          FROM unnest(e.identifiers) w, risk_alert.identifier_key(substr(w, strpos(w, ': ') + 2)) k
                         WHERE k <> '') i (identifiers, keys);

    FOR bad IN
        DELETE FROM pg_temp.sanctions_entry e
         WHERE (length(e.entry) BETWEEN 1 AND 150 AND e.main_name <> '') IS NOT TRUE RETURNING e.*
    LOOP
        PERFORM risk_alert_internal._note_oddity('skipped',
            format('Entry %s of the file, "%s", lacks a name or a proper number.',
                   bad.number, COALESCE(bad.main_name, bad.entry)), bad.entry);
    END LOOP;
    PERFORM risk_alert_internal._note_oddity('unknown', format('"%s" is a kind of party.', e.kind))
       FROM pg_temp.sanctions_entry e WHERE e.kind <> ALL (kinds);
    UPDATE pg_temp.sanctions_entry e SET kind = NULL WHERE e.kind <> ALL (kinds);
    IF NOT EXISTS (SELECT FROM pg_temp.sanctions_entry) THEN
        PERFORM risk_alert_internal._bad_file(files[1], format('has no entries of list "%s"', list),
                                              format('Its root element is <%s>.', (xpath('name(/*)', document))[1]))
          WHERE document IS NOT NULL;
        PERFORM risk_alert_internal._bad_file(files[1], 'has no entries',
            (SELECT min(o.detail) FROM pg_temp.sanctions_oddity o));
    ELSIF is_xml THEN
        PERFORM risk_alert_internal._note_oddity('skipped', format('The element <%s> is not known.', element))
           FROM unnest(risk_alert_internal._xml_values(document,
                    CASE list WHEN 'un' THEN '/*/*/*[not(self::INDIVIDUAL[parent::INDIVIDUALS] | '
                                             'self::ENTITY[parent::ENTITIES])]'
                              WHEN 'eu' THEN '/*/*[not(self::eu:sanctionEntity)]'
                              ELSE '/*/*[not(self::Designation | self::DateGenerated)]' END, 'name()')) element;
        PERFORM risk_alert_internal._note_oddity('unknown', format('%s is a part of a name.', part))
           FROM risk_alert_internal._unknown_name_parts(document) part;
    END IF;
    PERFORM risk_alert_internal._report_oddities(list, force);
    -- return before any XML function is called, so that CSV lists load on a server that was built without XML
    IF document IS NULL THEN
        RETURN NULL;
    ELSIF list = 'uk' THEN
        RETURN risk_alert_internal._uk_generated_at(files[1], document);
    END IF;
    RETURN (risk_alert_internal._xml_values(document, '/*/@dateGenerated | /*/@generationDate'))[1]::timestamptz;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._read_sanctions(text, bool) IS 'internal: reads the received files of a list';

-- Compares the new edition with the loaded one, into the temporary table sanctions_change.  There, listed_at is
-- NULL for a new name, and main_name is NULL for a removed one.  A name that becomes weak, or stops being so, is
-- delisted and added again.  An entry with a skipped record loses no name.
CREATE FUNCTION risk_alert_internal._find_sanctions_changes(of_list text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    shortened text;
BEGIN
    CREATE TEMP TABLE sanctions_change AS
        SELECT n.*, entry AS of_entry, name AS of_name, o.listed_at,
               NOT (o.countries <@ n.countries AND o.identifier_keys <@ n.identifier_keys) AS loses
          FROM (SELECT DISTINCT ON (2, 3) s.name <> w.name AS is_shortened, e.entry, s.name COLLATE "C", w.weak, e.main_name, e.kind,
                       e.birth_dates, e.countries, e.programmes, e.identifiers, e.identifier_keys
                  FROM pg_temp.sanctions_entry e,
                       LATERAL (SELECT btrim(u.name), u.n > cardinality(e.names) AND btrim(u.name) <> e.main_name
                                  FROM unnest(e.names || e.weak_names) WITH ORDINALITY u (name, n)) w (name, weak),
                       LATERAL (SELECT CASE WHEN octet_length(w.name) > 30 THEN risk_alert_internal._scorable_name(w.name)
                                            ELSE w.name END OFFSET 0) s (name)
                 WHERE w.name <> '' ORDER BY 2, 3, w.weak, e.number) n
          FULL JOIN (SELECT * FROM risk_alert.sanctioned_names t WHERE t.list = of_list AND t.delisted_at IS NULL) o
               USING (entry, name, weak)
         WHERE (n.main_name, n.kind, n.birth_dates, n.countries, n.programmes, n.identifiers, n.identifier_keys) IS DISTINCT FROM
               (o.main_name, o.kind, o.birth_dates, o.countries, o.programmes, o.identifiers, o.identifier_keys);
    DELETE FROM pg_temp.sanctions_change c USING pg_temp.sanctions_oddity o
     WHERE c.main_name IS NULL AND c.of_entry = o.entry COLLATE "C";
    SELECT string_agg(DISTINCT c.entry, ', ') INTO shortened FROM pg_temp.sanctions_change c WHERE c.is_shortened;
    IF shortened IS NOT NULL THEN
        RAISE WARNING 'names that are too long to be compared were cut short'
            USING DETAIL = format('Entries: %s.', left(shortened, 300));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_sanctions_changes(text) IS
    'internal: compares the entries that were read with the list';

CREATE FUNCTION risk_alert_internal._check_sanctions_changes(before risk_alert.sanctions_list, published_at timestamptz) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    names bigint := (SELECT count(*) FROM pg_temp.sanctions_change c WHERE c.main_name IS NULL);
    entries text[] := ARRAY(SELECT c.of_entry COLLATE "C" FROM pg_temp.sanctions_change c WHERE c.main_name IS NULL
                            EXCEPT SELECT e.entry FROM pg_temp.sanctions_entry e);
BEGIN
    IF names * 10 > before.names OR cardinality(entries) * 10 > before.entries THEN
        PERFORM risk_alert_internal._suspect_load(format('the load would delist more than a tenth of list "%s"', before.list),
            format('%s of %s names and %s of %s entries would go.', names, before.names, cardinality(entries), before.entries));
    ELSIF (SELECT count(*) FROM pg_temp.sanctions_change c WHERE c.loses) * 10 > before.names THEN
        PERFORM risk_alert_internal._suspect_load(format('more than a tenth of list "%s" would lose details', before.list),
            'They would lose countries or identifiers, as when a file is left out that the last load had.');
    ELSIF published_at < before.published_at THEN
        PERFORM risk_alert_internal._suspect_load(format('the file is older than the loaded edition of list "%s"', before.list),
            format('It was generated at %s, and that edition at %s.', published_at, before.published_at));
    ELSIF risk_alert_internal._sanctions_format(before.list) IN ('ofac', 'us_csl', 'opensanctions')
          AND before.last_entries <@ entries THEN
        PERFORM risk_alert_internal._suspect_load(format('list "%s" is cut short, or is an earlier edition', before.list),
            format('It lacks the entries with which the loaded edition ends: %s.', array_to_string(before.last_entries, ', ')));
    ELSIF before.list = 'us_csl' THEN
        PERFORM risk_alert_internal._check_us_csl_sources();
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_sanctions_changes(risk_alert.sanctions_list, timestamptz) IS
    'internal: refuses changes that suggest a wrong file';

-- Warns of the streams that will screen against a new dataset automatically.  It may list parties that must not be
-- stopped, such as politically exposed persons or the targets of export controls.
CREATE FUNCTION risk_alert_internal._warn_of_new_dataset(list text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    streams text;
BEGIN
    SELECT string_agg(format('"%s" (%s)', t.stream, t.names), ', ' ORDER BY t.stream) INTO streams
      FROM (SELECT s.name, string_agg(r.name, ', ' ORDER BY r.name) FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id)
             WHERE CASE WHEN r.relation = 'risk_alert.sanctioned_names'::regclass AND risk_alert_internal._named_lists(r.match) = '{}'
                             AND NOT EXISTS (SELECT FROM risk_alert_internal._expression_terms(r.match) e
                                              WHERE e.kind = 'string' AND e.name ~ (E'\\m' || list || E'\\M'))
                        THEN risk_alert_internal._reference_matters(r) END
             GROUP BY 1) t (stream, names);
    IF streams IS NOT NULL THEN
        RAISE WARNING 'rules that match every list will now stop the parties of list "%" too', list
            USING DETAIL = format('These streams have references that name no lists: %s.', streams),
                  HINT = format('If that is not intended, call risk_alert.upgrade_sanctions_rules() for each stream, with lists => %L.',
                                (SELECT string_agg(l.list, ', ' ORDER BY l.list) FROM risk_alert.sanctions_lists l WHERE l.list <> $1));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_new_dataset(text) IS
    'internal: warns of the streams whose active rules will match a further list without naming it';

CREATE FUNCTION risk_alert_internal._load_sanctions(of_list text, force bool, ticket bigint, OUT entries bigint, OUT names bigint,
                                                    OUT added bigint, OUT changed bigint, OUT delisted bigint)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    published timestamptz;
    before risk_alert.sanctions_list;
    this_edition bigint;
    moment timestamptz;
BEGIN
    PERFORM risk_alert_internal._not_null('list,force', of_list, force::text);
    PERFORM risk_alert_internal._check_sanctions_call(of_list);
    PERFORM risk_alert_internal._check_delisting(caller) WHERE force;
    IF NOT risk_alert_internal._has_sanctions_files() THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = 'no file was given',
            HINT = 'Call risk_alert.add_sanctions_file() first, in the same transaction.';
    END IF;
    published := risk_alert_internal._read_sanctions(of_list, force);

    LOCK TABLE risk_alert.sanctions_list IN SHARE ROW EXCLUSIVE MODE;
    moment := clock_timestamp();
    this_edition := (SELECT COALESCE(max(l.edition), 0) + 1 FROM risk_alert.sanctions_list l);
    SELECT * INTO before FROM risk_alert.sanctions_list l WHERE l.list = of_list;
    PERFORM risk_alert_internal._find_sanctions_changes(of_list);
    IF before.entries > 0 AND NOT force THEN
        PERFORM risk_alert_internal._check_sanctions_changes(before, published);
    ELSIF risk_alert_internal._sanctions_format(of_list) IN ('us_csl', 'opensanctions') AND NOT force THEN
        RAISE NOTICE 'the first load of list "%" cannot tell whether its file is complete', of_list
            USING DETAIL = format('The format has no end mark. The file has %s entries.',
                                  (SELECT count(*) FROM pg_temp.sanctions_entry)),
                  HINT = CASE of_list WHEN 'us_csl' THEN 'Load it from its URL, so that a download that ends early is refused.'
                                      ELSE 'Compare that with the number of targets that the publisher states.' END;
    END IF;
    IF (of_list = 'us_csl' OR starts_with(of_list, 'opensanctions_')) AND COALESCE(before.entries, 0) = 0 THEN
        PERFORM risk_alert_internal._warn_of_new_dataset(of_list);
    END IF;
    SELECT count(*) FILTER (WHERE c.listed_at IS NULL), count(*) FILTER (WHERE num_nulls(c.listed_at, c.main_name) = 0),
           count(*) FILTER (WHERE c.main_name IS NULL)
      INTO added, changed, delisted FROM pg_temp.sanctions_change c;

    ANALYZE pg_temp.sanctions_change (of_entry, of_name, listed_at, main_name);
    UPDATE risk_alert.sanctioned_names t SET delisted_at = moment, edition = this_edition FROM pg_temp.sanctions_change c
     WHERE (t.list, t.entry, t.name, t.listed_at) = (of_list, c.of_entry, c.of_name, c.listed_at) AND c.main_name IS NULL;
    UPDATE risk_alert.sanctioned_names t
       SET (main_name, kind, birth_dates, countries, programmes, identifiers, identifier_keys, edition) =
           (c.main_name, c.kind, c.birth_dates, c.countries, c.programmes, c.identifiers, c.identifier_keys, this_edition)
      FROM pg_temp.sanctions_change c
     WHERE (t.list, t.entry, t.name, t.listed_at) = (of_list, c.of_entry, c.of_name, c.listed_at) AND c.main_name IS NOT NULL;
    INSERT INTO risk_alert.sanctioned_names
        SELECT of_list, c.of_entry, c.of_name, moment, NULL, c.weak, c.main_name, c.kind, c.birth_dates, c.countries, c.programmes,
               c.identifiers, c.identifier_keys, this_edition, o.times
          FROM pg_temp.sanctions_change c
          LEFT JOIN (SELECT t.entry, t.name, count(*) FROM risk_alert.sanctioned_names t
                      WHERE t.list = of_list AND t.delisted_at IS NOT NULL GROUP BY 1, 2) o (of_entry, of_name, times)
               ON (o.of_entry, o.of_name) = (c.of_entry COLLATE "default", c.of_name COLLATE "default")
         WHERE c.listed_at IS NULL;
    PERFORM risk_alert_internal._find_rare_words(of_list, this_edition) WHERE added + changed + delisted > 0;

    SELECT count(DISTINCT t.entry COLLATE "C"), count(*) INTO entries, names
      FROM risk_alert.sanctioned_names t WHERE t.list = of_list AND t.delisted_at IS NULL;
    INSERT INTO risk_alert.sanctions_list AS l
        VALUES (of_list, entries, names, CASE WHEN added + changed + delisted > 0 THEN this_edition ELSE before.edition END,
                published, CASE WHEN added + changed + delisted > 0 THEN moment ELSE COALESCE(before.changed_at, moment) END,
                moment, pg_get_userbyid(caller),
                ARRAY(SELECT e.entry FROM pg_temp.sanctions_entry e ORDER BY e.number DESC LIMIT 3), DEFAULT, DEFAULT, true)
        ON CONFLICT (list) DO UPDATE
           SET (entries, names, edition, published_at, changed_at, loaded_at, loaded_by, last_entries) =
               (excluded.entries, excluded.names, excluded.edition, excluded.published_at, excluded.changed_at, excluded.loaded_at,
                excluded.loaded_by, excluded.last_entries);
    INSERT INTO risk_alert.audit_entry (changed_by, kind, object, action, detail)
        VALUES (pg_get_userbyid(caller), 'sanctions', of_list, CASE WHEN force THEN 'loaded by force' ELSE 'loaded' END,
                format('%s names: %s added, %s changed, %s delisted%s', names, added, changed, delisted,
                       (SELECT '; records skipped: ' || NULLIF(count(*), 0) FROM pg_temp.sanctions_oddity o
                           WHERE o.effect = 'skipped')));
    DROP TABLE pg_temp.sanctions_part, pg_temp.sanctions_entry, pg_temp.sanctions_change, pg_temp.sanctions_oddity;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._load_sanctions(text, bool, bigint) IS 'internal: see load_sanctions()';

CREATE FUNCTION risk_alert.load_sanctions(list text, force bool DEFAULT false, OUT entries bigint, OUT names bigint,
                                          OUT added bigint, OUT changed bigint, OUT delisted bigint)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._load_sanctions(list, force, risk_alert_internal._ticket());
END;
COMMENT ON FUNCTION risk_alert.load_sanctions(text, bool) IS
    'loads a sanctions list from the files that add_sanctions_file() has passed. Returns how many entries and names '
    'it has, and how many names were added, changed and delisted. `force` accepts files that seem incomplete or '
    'outdated. See doc/sanctions.md';
REVOKE ALL ON FUNCTION risk_alert.load_sanctions(text, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._lock_sanctions_list(of_list text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._not_null('list', of_list);
    PERFORM risk_alert_internal._check_sanctions_call(of_list);
    LOCK TABLE risk_alert.sanctions_list IN SHARE ROW EXCLUSIVE MODE;
    IF NOT EXISTS (SELECT FROM risk_alert.sanctions_lists l WHERE l.list = of_list) THEN
        RAISE undefined_object USING MESSAGE = format('sanctions list "%s" is not loaded', of_list),
            HINT = 'SELECT list FROM risk_alert.sanctions_lists';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_sanctions_list(text) IS
    'internal: waits for loads, and refuses a list that is not loaded';

CREATE FUNCTION risk_alert.alter_sanctions(list text, stale_after interval DEFAULT NULL, unchanged_after interval DEFAULT NULL)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF LEAST(stale_after, unchanged_after) < '0' OR GREATEST(stale_after, unchanged_after) > '100 years' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'a limit must be between 0 and 100 years', HINT = 'Use 0 to switch it off.';
    END IF;
    PERFORM risk_alert_internal._lock_sanctions_list(list);
    UPDATE risk_alert.sanctions_list l
       SET stale_after = COALESCE(alter_sanctions.stale_after, l.stale_after),
           unchanged_after = COALESCE(alter_sanctions.unchanged_after, l.unchanged_after)
     WHERE l.list = alter_sanctions.list;
END
$$;
COMMENT ON FUNCTION risk_alert.alter_sanctions(text, interval, interval) IS
    'sets when the view protection calls a sanctions list stale: if it was not loaded for `stale_after` (at first 4 days), '
    'or has not changed for `unchanged_after` (at first 90 days). 0 switches a limit off';
REVOKE ALL ON FUNCTION risk_alert.alter_sanctions(text, interval, interval) FROM PUBLIC;

-- Delists all names of a list.  Its row in sanctions_list stays, so that edition numbers are not reused.
CREATE FUNCTION risk_alert_internal._drop_sanctions(of_list text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
BEGIN
    PERFORM risk_alert_internal._check_delisting(caller);
    PERFORM risk_alert_internal._lock_sanctions_list(of_list);
    UPDATE risk_alert.sanctioned_names t SET delisted_at = (SELECT clock_timestamp()) WHERE t.list = of_list AND t.delisted_at IS NULL;
    UPDATE risk_alert.sanctions_list l SET entries = 0, names = 0 WHERE l.list = of_list;
    INSERT INTO risk_alert.audit_entry (changed_by, kind, object, action)
        VALUES (pg_get_userbyid(caller), 'sanctions', of_list, 'dropped');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_sanctions(text, bigint) IS 'internal: see drop_sanctions()';

CREATE FUNCTION risk_alert.drop_sanctions(list text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._drop_sanctions(list, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.drop_sanctions(text) IS 'delists all names of a sanctions list that you no longer load';
REVOKE ALL ON FUNCTION risk_alert.drop_sanctions(text) FROM PUBLIC;
