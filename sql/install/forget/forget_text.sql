-- For forget(): regular expressions that find a value in free text.

CREATE FUNCTION risk_alert_internal._regexp_quote(string text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.regexp_replace(string, E'[][\\\\^$.|?*+(){}]', E'\\\\\\&', 'g');
COMMENT ON FUNCTION risk_alert_internal._regexp_quote(text) IS
    'internal: a regular expression that matches the string';

-- Returns a pattern that matches the string in any case.  Unlike the flag (?i), it leaves the rest of a regular
-- expression case-sensitive.
CREATE FUNCTION risk_alert_internal._regexp_any_case(string text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE(string_agg(CASE WHEN lower(c) = upper(c)
                                    THEN risk_alert_internal._regexp_quote(c)
                                    WHEN length(lower(c) || upper(c)) = 2
                                    THEN '[' || c || lower(c) || upper(c) || ']'
                                    ELSE format('(?:%s|%s|%s)', c, lower(c), upper(c)) END,
                               '' ORDER BY n), '')
      FROM string_to_table(string, NULL) WITH ORDINALITY s (c, n)
$$;
COMMENT ON FUNCTION risk_alert_internal._regexp_any_case(text) IS
    'internal: a regular expression that matches the string in upper and lower case';

CREATE FUNCTION risk_alert_internal._escaped(string text) RETURNS SETOF text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    VALUES (regexp_replace(string, E'["\\\\]', E'\\\\\\&', 'g')),      -- in an array
           (regexp_replace(string, E'["\\\\]', E'\\&\\&', 'g')),       -- in a row or range
           (regexp_replace(string, E'[''\\\\]', E'\\&\\&', 'g')),      -- in an SQL literal
           (regexp_replace(string, E'[''\\\\]', E'\\\\\\&', 'g')),     -- in an E'' literal
           (left(substr(to_json(string)::text, 2), -1))
$$;
COMMENT ON FUNCTION risk_alert_internal._escaped(text) IS
    'internal: a string as it is written inside arrays, rows, SQL literals and JSON';

-- Restricts a pattern to words of their own: ann is not found in joanna, ann_2 or ann@example.com.
-- A word may follow an escaped line break, as in the text of a JSON value.  An apostrophe joins the
-- parts of O'Brien, D'Angelo and d'arcy@example.com.  But Ann is found in Ann's, and after an elided
-- French or Italian word, as in d'Ann, and in the SQL literal E'Ann'.  Underscores around a word, as
-- in _Ann_, are not part of it.  Nor are Chinese, Japanese and Korean characters, which adjoin a
-- value without a space; [:alnum:] would include them in some locales.
--
-- A value of several words is not part of a mail address or a domain, so it is found next to . @ and +.
CREATE FUNCTION risk_alert_internal._as_word(pattern text, several_words bool) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(E'(?:(?<!%2$s_*)(?<!%2$s_*[%4$s%3$s]_*)|(?<=\\\\[nrt][%4$s]?_*)'
                  '|(?<=(?:\\m|\\\\[nrt])(?:%5$s)[%4$s])(?![[:alnum:]_.+-]*@))'
                  '%1$s(?!_*[%3$s]?_*%2$s)(?![%4$s][[:alnum:]_.+-]+@)', pattern,
                  E'[0-9A-Za-z\\u00C0-\\u1FFF\\uFF10-\\uFF19\\uFF21-\\uFF3A\\uFF41-\\uFF5A]',
                  E'\\u2010\\u2011' || CASE WHEN several_words THEN '-' ELSE '.@+-' END,
                  E'''\\u2019',
                  'd|[ELl]|[[:alpha:]]*[Qq]u|(?:[Dd][ae]|[Nn]e|[Ss]u|[Aa])ll')
$$;
COMMENT ON FUNCTION risk_alert_internal._as_word(text, bool) IS
    'internal: a regular expression that finds another one as a word of its own';

-- Restricts a pattern to a whole number, date or code.  Punctuation may join it to a word, as in card-4711, but not
-- to further digits, as in 4711-2 or 4711.5.  Thai and Lao letters may adjoin it too.
CREATE FUNCTION risk_alert_internal._as_number(pattern text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(E'(?:(?<!%2$s)|(?<=\\\\[nrt]))(?<![0-9]%3$s)%1$s(?!%2$s)(?!%3$s[0-9])', pattern,
                  E'[0-9A-Za-z\\u00C0-\\u0DFF\\u0F00-\\u1FFF]', E'[-.+_\\u2010\\u2011]')
$$;
COMMENT ON FUNCTION risk_alert_internal._as_number(text) IS
    'internal: a regular expression that finds another one as a number of its own';

-- Matches an IPv6 address, given as its 32 hexadecimal digits: with or without leading zeros, with
-- "::" for any run of zero groups, and with the pattern "dotted" in place of the last two groups.
CREATE FUNCTION risk_alert_internal._ipv6_pattern(digits text, dotted text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH hex (groups) AS (
        SELECT array_agg('0*' || risk_alert_internal._regexp_any_case(
                                     regexp_replace(substr(digits, 4 * n + 1, 4), '^0{1,3}', ''))
                         ORDER BY n)
          FROM generate_series(0, 7) n
    ), form (groups, last) AS (
        SELECT h.groups, 8 FROM hex h UNION ALL SELECT h.groups[:6] || dotted, 6 FROM hex h
    )
    SELECT string_agg(p.pattern, '|')
      FROM (SELECT array_to_string(f.groups, ':') FROM form f
            UNION ALL
            SELECT array_to_string(f.groups[:i - 1], ':') || '::'
                   || array_to_string(f.groups[j + 1:], ':')
              FROM form f, generate_series(1, f.last) i, generate_series(i, f.last) j
             WHERE substr(digits, 4 * i - 3, 4 * (j - i + 1)) ~ '^0+$') p (pattern)
$$;
COMMENT ON FUNCTION risk_alert_internal._ipv6_pattern(text, text) IS
    'internal: a regular expression that matches every notation of an IPv6 address';

-- Returns patterns for all notations of a UUID, MAC address or IP address, since people copy these into notes in
-- many forms.  "anywhere" matches any notation of the value; "word" does too, but not within a longer identifier.
-- Both are NULL for other values.  "others" is NULL or matches further spellings of a MAC address.
CREATE FUNCTION risk_alert_internal._identifier_pattern(value text, others text, OUT anywhere text,
                                                        OUT word text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    -- a word starts after a non-alphanumeric character, or after an escaped line break or tab, which ends in a
    -- letter
    word_start CONSTANT text := E'(?:(?<![0-9A-Za-z])|(?<=\\\\[nrt]))';
    in_groups CONSTANT text := word_start || E'(?<!(?:\\m[[:xdigit:]]{1,4}|:):)(?:%s)'
                               '(?![0-9A-Za-z]|:[[:xdigit:]:]|[.][0-9])';
    mapped CONSTANT text := '00000000000000000000ffff';
    hex CONSTANT text := translate(value, '{}:-', '');
    address inet;
    digits text;
    mask text := '';
    dotted text;
BEGIN
    IF value ~* '^[{]?[0-9a-f]{8}(-?[0-9a-f]{4}){4}[0-9a-f]{8}[}]?$' THEN
        SELECT string_agg(risk_alert_internal._regexp_any_case(substr(hex, n, 4)), '-?' ORDER BY n)
          INTO anywhere FROM generate_series(1, length(hex), 4) n;
        word := word_start || anywhere || '(?![0-9A-Za-z])';
        RETURN;
    ELSIF value ~* '^[0-9a-f]{2}([:-][0-9a-f]{2}){5}(([:-][0-9a-f]{2}){2})?$' THEN
        SELECT string_agg(risk_alert_internal._regexp_any_case(substr(hex, n, 2)), '[-:.]?'
                          ORDER BY n)
          INTO anywhere FROM generate_series(1, length(hex), 2) n;
        anywhere := concat_ws('|', anywhere, others);
        word := format(in_groups, anywhere);
        RETURN;
    ELSIF value !~ '^([0-9]+([.][0-9]+){3}|[[:xdigit:]]*:[[:xdigit:]:.]+)(/[0-9]+)?$'
          OR risk_alert_internal._invalid_texts(ARRAY[value], 'inet'::regtype) <> '{}' THEN
        RETURN;
    END IF;

    -- Get the address in hexadecimal, skipping the four header bytes of inet_send().  IPv4 is treated as
    -- ::ffff:a.b.c.d.
    address := value::inet;
    digits := encode(substr(inet_send(address), 5), 'hex');
    IF masklen(address) < 4 * length(digits) THEN
        mask := '/' || masklen(address);
    END IF;
    digits := lpad(digits, 32, mapped);
    SELECT string_agg('0{0,2}' || get_byte(decode(digits, 'hex'), n), '[.]' ORDER BY n)
      INTO dotted FROM generate_series(12, 15) n;
    anywhere := format('(?:%s)%s', risk_alert_internal._ipv6_pattern(digits, dotted), mask);
    word := format(in_groups, anywhere);
    IF starts_with(digits, mapped) THEN
        anywhere := anywhere || '|' || dotted;
        word := format('(?:%s|%s(?<![0-9][.])%s(?![.]?[0-9]))', word, word_start, dotted || mask);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._identifier_pattern(text, text) IS
    'internal: regular expressions that find a UUID, MAC address or IP address in any notation';

-- Matches a card, account or phone number whose digits may be written in groups.  NULL for other
-- values, and for those whose own separators may be significant.
CREATE FUNCTION risk_alert_internal._grouped_pattern(value text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT string_agg(risk_alert_internal._regexp_any_case(s.c),
                      -- Allow points and line breaks only after every fourth digit of a long number, as in a card
                      -- number, so that amounts, IP addresses and lists of numbers do not match
                      CASE WHEN s.n % 4 = 1 AND length(v.compact) > 12
                           THEN E'(?:[.]|(?:[-\\s\\u00A0\\u202F\\u2010-\\u2015]|\\\\[nr]){0,3})'
                           ELSE E'[- \\u00A0\\u202F]?' END
                      ORDER BY s.n)
      FROM translate(value, ' -', '') v (compact),
           string_to_table(v.compact, NULL) WITH ORDINALITY s (c, n)
     WHERE (v.compact ~ '^([+]|[A-Za-z]{2})?[0-9]{9,34}$'
            OR v.compact ~ '^[A-Za-z]{2}[0-9]{2}[A-Za-z0-9]{11,30}$')      -- an IBAN with letters
       AND (value = v.compact OR value ~ '^([[:alnum:]]{4}[- ]){2,}[[:alnum:]]{1,4}$')
$$;
COMMENT ON FUNCTION risk_alert_internal._grouped_pattern(text) IS
    'internal: a regular expression that matches a long number in groups of digits';

CREATE FUNCTION risk_alert_internal._equal_phrases(string text, value text, collation_id oid)
    RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_equal_phrases';
COMMENT ON FUNCTION risk_alert_internal._equal_phrases(text, text, oid) IS
    'internal: the parts of a text that equal a value under a collation';

CREATE FUNCTION risk_alert_internal._typed_phrases(string text, value text, type oid,
                                                   collation_id oid) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_typed_phrases';
COMMENT ON FUNCTION risk_alert_internal._typed_phrases(text, text, oid, oid) IS
    'internal: the parts of a text that a type reads as a value';
