-- Tables of the sanctions lists that load_sanctions() has loaded.  See doc/sanctions.md.

CREATE TABLE risk_alert.sanctioned_names (
    list        text,
    entry       text,
    name        text,
    listed_at   timestamptz DEFAULT now(),
    delisted_at timestamptz,
    weak        bool NOT NULL DEFAULT false,
    main_name   text,
    kind        text,
    birth_dates text[] NOT NULL DEFAULT '{}',
    countries   text[] NOT NULL DEFAULT '{}',
    programmes  text[] NOT NULL DEFAULT '{}',
    identifiers text[] NOT NULL DEFAULT '{}',
    identifier_keys text[] NOT NULL DEFAULT '{}',
    edition     bigint NOT NULL DEFAULT 0,
    relisted    int,
    rare_words  text[],
    PRIMARY KEY (list, entry, name, listed_at)
);
COMMENT ON TABLE risk_alert.sanctioned_names IS
    'the loaded sanctions lists, with a row for each name of an entry; see load_sanctions()';
COMMENT ON COLUMN risk_alert.sanctioned_names.list IS 'ofac, un, eu, uk, us_csl, opensanctions or opensanctions_<dataset>';
COMMENT ON COLUMN risk_alert.sanctioned_names.entry IS 'the publisher''s number for the listed party; without one, a digest of its name';
COMMENT ON COLUMN risk_alert.sanctioned_names.name IS 'one of its names';
COMMENT ON COLUMN risk_alert.sanctioned_names.listed_at IS 'time of the load that brought the name';
COMMENT ON COLUMN risk_alert.sanctioned_names.delisted_at IS 'time of the first load without it; NULL while it is listed';
COMMENT ON COLUMN risk_alert.sanctioned_names.weak IS 'true if the publisher calls it a weak or low-quality alias';
COMMENT ON COLUMN risk_alert.sanctioned_names.main_name IS 'the name under which the party is listed';
COMMENT ON COLUMN risk_alert.sanctioned_names.kind IS 'person, organisation, vessel or aircraft; NULL for anything else';
COMMENT ON COLUMN risk_alert.sanctioned_names.birth_dates IS 'such as 1975-06-14, 1975-06, 1975, circa 1975 or 1973 to 1975';
COMMENT ON COLUMN risk_alert.sanctioned_names.countries IS
    'two-letter codes of its nationalities, addresses and flag, and then of its places of birth; names where there is no code';
COMMENT ON COLUMN risk_alert.sanctioned_names.programmes IS 'sanctions programmes under which it is listed';
COMMENT ON COLUMN risk_alert.sanctioned_names.identifiers IS
    'passports, IMO numbers, BICs, crypto addresses and others, as "type: value"';
COMMENT ON COLUMN risk_alert.sanctioned_names.identifier_keys IS 'their values as identifier_key() returns them';
COMMENT ON COLUMN risk_alert.sanctioned_names.edition IS 'number of the load that last changed the row';
COMMENT ON COLUMN risk_alert.sanctioned_names.relisted IS 'how often the name was delisted before; NULL if never';
COMMENT ON COLUMN risk_alert.sanctioned_names.rare_words IS
    'the one or two words that identify a company by themselves, as rare_words() returns them; otherwise NULL';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.sanctioned_names', '');

-- This trigger is permanent, unlike those on other referenced tables, because pg_dump would leave out a trigger
-- that was added to an extension's table later.
CREATE TRIGGER risk_alert_reference AFTER INSERT OR UPDATE OR DELETE ON risk_alert.sanctioned_names
    FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference();
COMMENT ON TRIGGER risk_alert_reference ON risk_alert.sanctioned_names IS 'reports changes to the references that read the table';
DO $$
BEGIN
    ALTER TABLE risk_alert.sanctioned_names ENABLE ALWAYS TRIGGER risk_alert_reference;
END
$$;

CREATE INDEX sanctioned_names_identifiers ON risk_alert.sanctioned_names USING gin (identifier_keys) WITH (fastupdate = off);
COMMENT ON INDEX risk_alert.sanctioned_names_identifiers IS 'finds the entries that have an identifier';
CREATE INDEX sanctioned_names_words ON risk_alert.sanctioned_names USING gin (rare_words) WITH (fastupdate = off);
COMMENT ON INDEX risk_alert.sanctioned_names_words IS 'finds the companies that have a rare word';

-- Rules that compare no names refer to a row of this table.  That gives them hits, so an alert, a snooze or a clearance covers
-- only one name or account.  A clearance ends if its row changes, so these texts must stay as they are.
CREATE TABLE risk_alert.sanctions_cause (
    entry       text PRIMARY KEY,
    name        text NOT NULL
);
COMMENT ON TABLE risk_alert.sanctions_cause IS 'stands for the listed side in the hits of embargoes and of names that cannot be compared';
COMMENT ON COLUMN risk_alert.sanctions_cause.entry IS 'country, embargo or script';
COMMENT ON COLUMN risk_alert.sanctions_cause.name IS 'what such a hit shows as the listed name';
CREATE TRIGGER risk_alert_reference AFTER INSERT OR UPDATE OR DELETE ON risk_alert.sanctions_cause
    FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference();
COMMENT ON TRIGGER risk_alert_reference ON risk_alert.sanctions_cause IS 'reports changes to the references that read the table';
DO $$
BEGIN
    ALTER TABLE risk_alert.sanctions_cause DISABLE TRIGGER risk_alert_reference;
    INSERT INTO risk_alert.sanctions_cause VALUES ('country', 'an unknown country'), ('embargo', 'the embargoed countries'),
                                                  ('script', 'any listed name')
        ON CONFLICT DO NOTHING;
    ALTER TABLE risk_alert.sanctions_cause ENABLE ALWAYS TRIGGER risk_alert_reference;
END
$$;

CREATE FUNCTION risk_alert_internal._is_sanctions_table(relation regclass) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT relation IN ('risk_alert.sanctioned_names'::regclass, 'risk_alert.sanctions_cause'::regclass)
$$;
COMMENT ON FUNCTION risk_alert_internal._is_sanctions_table(regclass) IS 'internal: is it one of our tables that references may read?';

CREATE TABLE risk_alert.sanctions_list (
    list        text PRIMARY KEY,
    entries     bigint NOT NULL,
    names       bigint NOT NULL,
    edition     bigint NOT NULL,
    published_at timestamptz,
    changed_at  timestamptz NOT NULL,
    loaded_at   timestamptz NOT NULL,
    loaded_by   name NOT NULL,
    last_entries text[] NOT NULL,
    stale_after interval NOT NULL DEFAULT '4 days',
    unchanged_after interval NOT NULL DEFAULT '90 days',
    words_found bool            -- true if the list's rare_words are set; otherwise _migrate() sets them
);
COMMENT ON TABLE risk_alert.sanctions_list IS 'the latest load of each list, see view sanctions_lists; loads lock it';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.sanctions_list', '');

CREATE VIEW risk_alert.sanctions_lists AS
    SELECT l.list, l.entries, l.names, l.published_at, l.changed_at, l.loaded_at, l.loaded_by, l.stale_after, l.unchanged_after
      FROM risk_alert.sanctions_list l WHERE l.entries > 0;
COMMENT ON VIEW risk_alert.sanctions_lists IS 'the sanctions lists that are loaded into table sanctioned_names';
COMMENT ON COLUMN risk_alert.sanctions_lists.list IS 'ofac, un, eu, uk, us_csl, opensanctions or opensanctions_<dataset>';
COMMENT ON COLUMN risk_alert.sanctions_lists.entries IS 'number of listed parties';
COMMENT ON COLUMN risk_alert.sanctions_lists.names IS 'number of their names, including weak aliases';
COMMENT ON COLUMN risk_alert.sanctions_lists.published_at IS 'when the publisher generated the file; NULL if the file does not say';
COMMENT ON COLUMN risk_alert.sanctions_lists.changed_at IS 'time of the latest load that changed something';
COMMENT ON COLUMN risk_alert.sanctions_lists.loaded_at IS 'time of the latest load';
COMMENT ON COLUMN risk_alert.sanctions_lists.loaded_by IS 'role that made it';
COMMENT ON COLUMN risk_alert.sanctions_lists.stale_after IS 'the list is stale if it was not loaded for this long; 0: never';
COMMENT ON COLUMN risk_alert.sanctions_lists.unchanged_after IS
    'the list is also stale if changed_at or published_at is this long ago; 0: never';

-- See customers.sql.  The table is left out of dumps on purpose: a dump lacks the queued events, so all customers must
-- be compared after a restore.
CREATE TABLE risk_alert.sanctions_comparison (
    stream_id   int,
    reference   name,
    definition  text,
    edition     bigint,
    failure     text,
    tried_at    timestamptz NOT NULL,
    triggers    text[],
    PRIMARY KEY (stream_id, reference)
);
COMMENT ON TABLE risk_alert.sanctions_comparison IS 'how far stored customers have been compared with the sanctions lists';
COMMENT ON COLUMN risk_alert.sanctions_comparison.stream_id IS 'stream of the customers';
COMMENT ON COLUMN risk_alert.sanctions_comparison.reference IS 'its reference to sanctioned_names';
COMMENT ON COLUMN risk_alert.sanctions_comparison.definition IS 'digest of the reference and its rules at the latest comparison';
COMMENT ON COLUMN risk_alert.sanctions_comparison.edition IS 'the latest edition that it covered';
COMMENT ON COLUMN risk_alert.sanctions_comparison.failure IS 'SQLSTATE if the latest attempt failed or left out a row';
COMMENT ON COLUMN risk_alert.sanctions_comparison.tried_at IS 'when that attempt ended';
COMMENT ON COLUMN risk_alert.sanctions_comparison.triggers IS
    'OID and xmin of the capture triggers that the table and its partitions had then';

CREATE TYPE risk_alert_internal._listed_entry AS (
    entry       text,
    kind        text,
    names       text[],     -- the main name first
    weak_names  text[],
    birth_dates text[],
    countries   text[],     -- codes or names
    programmes  text[],
    identifiers text[],     -- "type: value"
    birthplaces text[]      -- like countries
);
COMMENT ON TYPE risk_alert_internal._listed_entry IS
    'internal: an entry as it is read from a file; the arrays may have NULLs, empty texts and duplicates';
