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
    PRIMARY KEY (list, entry, name, listed_at)
);
COMMENT ON TABLE risk_alert.sanctioned_names IS
    'the loaded sanctions lists, with a row for each name of an entry; see load_sanctions()';
COMMENT ON COLUMN risk_alert.sanctioned_names.list IS 'ofac, un, eu or opensanctions';
COMMENT ON COLUMN risk_alert.sanctioned_names.entry IS 'the publisher''s number for the listed party';
COMMENT ON COLUMN risk_alert.sanctioned_names.name IS 'one of its names';
COMMENT ON COLUMN risk_alert.sanctioned_names.listed_at IS 'time of the load that brought the name';
COMMENT ON COLUMN risk_alert.sanctioned_names.delisted_at IS 'time of the first load without it; NULL while it is listed';
COMMENT ON COLUMN risk_alert.sanctioned_names.weak IS 'true if the publisher calls it a weak or low-quality alias';
COMMENT ON COLUMN risk_alert.sanctioned_names.main_name IS 'the name under which the party is listed';
COMMENT ON COLUMN risk_alert.sanctioned_names.kind IS 'person, organisation, vessel or aircraft; NULL for anything else';
COMMENT ON COLUMN risk_alert.sanctioned_names.birth_dates IS 'such as 1975-06-14, 1975-06, 1975, circa 1975 or 1973 to 1975';
COMMENT ON COLUMN risk_alert.sanctioned_names.countries IS
    'two-letter codes of its nationalities, addresses, places of birth and flag; the name of a country that has none';
COMMENT ON COLUMN risk_alert.sanctioned_names.programmes IS 'sanctions programmes under which it is listed';
COMMENT ON COLUMN risk_alert.sanctioned_names.identifiers IS 'passports, IMO numbers, BICs, crypto addresses and others, as "type: value"';
COMMENT ON COLUMN risk_alert.sanctioned_names.identifier_keys IS 'their values as identifier_key() returns them';
COMMENT ON COLUMN risk_alert.sanctioned_names.edition IS 'number of the load that last changed the row';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.sanctioned_names', '');

-- pg_dump leaves out the triggers of an extension's table, so this one does not come and go with the references
CREATE TRIGGER risk_alert_reference AFTER INSERT OR UPDATE OR DELETE ON risk_alert.sanctioned_names
    FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference();
COMMENT ON TRIGGER risk_alert_reference ON risk_alert.sanctioned_names IS 'reports changes to the references that read the table';
DO $$
BEGIN
    ALTER TABLE risk_alert.sanctioned_names ENABLE ALWAYS TRIGGER risk_alert_reference;
END
$$;
