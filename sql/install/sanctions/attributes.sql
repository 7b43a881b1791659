-- Comparing a party's date of birth, country and identifier with those of a listed entry.  A comparison is false only
-- if both sides are known and cannot be the same.

-- Dates are compared leniently.  The first of January often stands for an unknown day, and 1900, 9999 or 1970-01-01
-- for an unknown date.  A listed year may be off by one, since many were converted from another calendar.  A time
-- after midnight may have been converted from another time zone, so only its year counts.
CREATE FUNCTION risk_alert.birth_date_agrees(birth_date text, listed text[]) RETURNS bool
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT true = ANY (array_agg(
               CASE WHEN b[2] || b[3] <> '0101' AND '00' NOT IN (b[2], b[3]) AND (b[4] !~ '^.00') IS NOT TRUE
                         AND l[3] || l[4] <> '0101' AND num_nonnulls(l[1], l[5]) = 0
                    THEN b[1] = l[2] AND (b[2], b[3]) IN ((l[3], l[4]), (l[4], l[3]))
                    ELSE b[1]::int BETWEEN l[2]::int - slack AND COALESCE(l[5], l[2])::int + slack END))
      FROM regexp_match(birth_date, '^(19(?!00|70-01-01)[0-9]{2}|20[0-9]{2})(?:-([0-9]{2})-([0-9]{2})([ T].*)?)?$') b,
           unnest(listed) one,
           regexp_match(one, '^(circa )?((?:18|19|20)[0-9]{2})(?:-([0-9]{2}))?(?:-([0-9]{2}))?(?: to ([0-9]{4})[-0-9]*)?$') l,
           LATERAL (SELECT CASE WHEN l[1] IS NULL THEN 1 ELSE 3 END) s (slack)
$$;
COMMENT ON FUNCTION risk_alert.birth_date_agrees(text, text[]) IS
    'returns true if a date of birth, written as YYYY-MM-DD or YYYY, may be one of an entry''s `birth_dates`; false if it '
    'contradicts all; NULL if either side is unknown';
REVOKE ALL ON FUNCTION risk_alert.birth_date_agrees(text, text[]) FROM PUBLIC;

-- This can be IMMUTABLE, since the result of to_char() with this format depends on no setting.
CREATE FUNCTION risk_alert.birth_date_agrees(birth_date timestamp, listed text[]) RETURNS bool
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN risk_alert.birth_date_agrees(pg_catalog.to_char(birth_date, 'YYYY-MM-DD'), listed);
COMMENT ON FUNCTION risk_alert.birth_date_agrees(timestamp, text[]) IS 'the same for a date or a timestamp';
REVOKE ALL ON FUNCTION risk_alert.birth_date_agrees(timestamp, text[]) FROM PUBLIC;

CREATE FUNCTION risk_alert.country_agrees(country text, listed text[]) RETURNS bool
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert.country_code(country) = ANY (array_agg(risk_alert.country_code(one))) FROM unnest(listed) one
$$;
COMMENT ON FUNCTION risk_alert.country_agrees(text, text[]) IS
    'returns true if a country is one of an entry''s `countries`; false if it is none of them; NULL if either side is unknown';
REVOKE ALL ON FUNCTION risk_alert.country_agrees(text, text[]) FROM PUBLIC;

-- The text is normalized first, since pasted text can have invisible characters, other dashes and full-width
-- digits.
CREATE FUNCTION risk_alert.identifier_key(identifier text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    key text COLLATE "C" := identifier;
BEGIN
    IF octet_length(key) > length(key) AND getdatabaseencoding() = 'UTF8' THEN
        key := regexp_replace(normalize(key, NFKC), E'[\\u00AD\\u200B-\\u2015\\u202A-\\u202E\\u2060-\\u2069\\u2212\\uFEFF]', '', 'g');
    END IF;
    RETURN regexp_replace(upper(translate(key, E' \t\r\n-./:#()', '')), '^IMO(?=[0-9]{7}$)|(?<=^[A-Z]{6}[A-Z0-9]{2})XXX$', '');
END
$$;
COMMENT ON FUNCTION risk_alert.identifier_key(text) IS
    'returns an identifier as `sanctioned_names.identifier_keys` has it: in upper case, and without spaces, separators, '
    'the IMO before a ship''s number and the XXX after a BIC';
REVOKE ALL ON FUNCTION risk_alert.identifier_key(text) FROM PUBLIC;

-- Returns the bank's part of a BIC.  Twelve characters are accepted too, since SWIFT terminal addresses have an
-- extra one before the branch code.
CREATE FUNCTION risk_alert_internal._bic_key(identifier text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.substring(
        risk_alert.identifier_key(pg_catalog.regexp_replace(identifier COLLATE "C", '^ *((SWIFT|BIC|CODE)[ :/-]+)+', '', 'i')),
        '^([A-Z0-9]{4}[A-Z]{2}[A-Z0-9]{2})(?:[A-Z0-9]{3,4})?$') COLLATE "default";
COMMENT ON FUNCTION risk_alert_internal._bic_key(text) IS 'internal: the first eight characters of a BIC, or NULL if it is none';

-- A scheme may be followed by a network, as in "eip155:1:0x12" or "payto://iban/DE12".  In the URI of a token's
-- transfer, the payee is the parameter "address".
CREATE FUNCTION risk_alert.identifier_forms(identifier text) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.array_remove(ARRAY[risk_alert.identifier_key(identifier), NULLIF(pg_catalog.substring(
        risk_alert_internal._bic_key(identifier) COLLATE "C", '^[A-Z]{6}..') COLLATE "default",
        risk_alert.identifier_key(identifier)),
        risk_alert.identifier_key(pg_catalog.substring(identifier COLLATE "C",
            '(?i)^ *[a-z][-+.a-z0-9]*:(?:[^?@]*:|//[a-z]+/)?(?:pay-)?([^?@]+)') COLLATE "default"),
        risk_alert.identifier_key(pg_catalog.substring(identifier COLLATE "C",
            '[?&]address=([^&]+)') COLLATE "default")],
        NULL);
COMMENT ON FUNCTION risk_alert.identifier_forms(text) IS
    'returns the keys under which an identifier may be listed: its `identifier_key`, for a branch''s BIC that of '
    'the bank, and for a URI such as bitcoin:1Ab?amount=2 that of the address in it';
REVOKE ALL ON FUNCTION risk_alert.identifier_forms(text) FROM PUBLIC;

-- Finds words of 15 characters or more, numbers after "IMO", and words shaped like a BIC.  Shorter numbers are left out, since
-- those of invoices would equal some listed passport's.
CREATE FUNCTION risk_alert.identifiers_in(field text) RETURNS text[]
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    keys text[];
    word text COLLATE "C";
BEGIN
    FOREACH word IN ARRAY regexp_split_to_array(
        regexp_replace(upper(field COLLATE "C"), E'\\mIMO[ .:#/-]*(?:NO|NR|NUMBER)?[ .:#/-]*', 'IMO', 'g'), '[^A-Z0-9]+')
    LOOP
        IF length(word) >= 15 THEN
            keys := keys || word;
        ELSIF length(word) = 10 AND starts_with(word, 'IMO') THEN
            keys := keys || substr(word, 4);
        ELSIF length(word) IN (8, 11) AND word ~ '^[A-Z]{6}' THEN
            keys := keys || left(word, 8) || word;
        END IF;
    END LOOP;
    RETURN keys;
END
$$;
COMMENT ON FUNCTION risk_alert.identifiers_in(text) IS
    'returns the keys of the words of an address or a text that could be a BIC, an IMO number, an account or a crypto address; NULL if none';
REVOKE ALL ON FUNCTION risk_alert.identifiers_in(text) FROM PUBLIC;
