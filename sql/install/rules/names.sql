-- Comparing the names of people and organisations.  See doc/sanctions.md.

CREATE FUNCTION risk_alert.name_score(a text, b text) RETURNS double precision
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 100 AS 'MODULE_PATHNAME', 'ra_name_score_latest';
COMMENT ON FUNCTION risk_alert.name_score(text, text) IS
    'returns how alike two names of people or organisations are, from 0 to 1; from 0.7 on, they may be the same. It uses '
    'version 3 of the score';
REVOKE ALL ON FUNCTION risk_alert.name_score(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.name_score(a text, b text, version integer) RETURNS double precision
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 100 AS 'MODULE_PATHNAME', 'ra_name_score_text';
COMMENT ON FUNCTION risk_alert.name_score(text, text, integer) IS
    'returns the score of a given `version`. Version 4 also compares each former or trading name in `a` on its own. '
    'Version 2 does not weigh how rare the words are, and version 1 also misses a '
    'name that is damaged, cut short or beside other words';
REVOKE ALL ON FUNCTION risk_alert.name_score(text, text, integer) FROM PUBLIC;

CREATE FUNCTION risk_alert.name_grade(name text, listed_name text, kind text DEFAULT NULL) RETURNS text
    LANGUAGE c IMMUTABLE PARALLEL SAFE COST 200 AS 'MODULE_PATHNAME', 'ra_name_grade_text';
COMMENT ON FUNCTION risk_alert.name_grade(text, text, text) IS
    'grades a hit: `certain` if the name is the whole listed name and that is distinctive, `none` if it cannot be a party of '
    'that `kind` (person, organisation, vessel or aircraft) or shares no word, and otherwise `possible`';
REVOKE ALL ON FUNCTION risk_alert.name_grade(text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.name_grade(name text, listed_name text, kind text, field text) RETURNS text
    LANGUAGE c IMMUTABLE PARALLEL SAFE COST 200 AS 'MODULE_PATHNAME', 'ra_name_grade_text';
COMMENT ON FUNCTION risk_alert.name_grade(text, text, text, text) IS
    'grades a hit in a `field` that is a name, an address or a text. It is also `none` if only a street or a few ordinary '
    'words agree with a listed company or ship';
REVOKE ALL ON FUNCTION risk_alert.name_grade(text, text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.name_part(field text) RETURNS text
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 20 AS 'MODULE_PATHNAME', 'ra_name_part';
COMMENT ON FUNCTION risk_alert.name_part(text) IS 'returns a name without the street address that follows it';
REVOKE ALL ON FUNCTION risk_alert.name_part(text) FROM PUBLIC;

CREATE FUNCTION risk_alert.address_part(field text) RETURNS text
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 20 AS 'MODULE_PATHNAME', 'ra_address_part';
COMMENT ON FUNCTION risk_alert.address_part(text) IS 'returns what name_part() leaves out, or NULL';
REVOKE ALL ON FUNCTION risk_alert.address_part(text) FROM PUBLIC;

CREATE FUNCTION risk_alert.rare_words(name text, free_text bool DEFAULT false) RETURNS text[]
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 100 AS 'MODULE_PATHNAME', 'ra_rare_words_text';
COMMENT ON FUNCTION risk_alert.rare_words(text, bool) IS
    'returns the words of a company''s name, or of `free_text`, that are neither English nor common names, with variant '
    'spellings unified';
REVOKE ALL ON FUNCTION risk_alert.rare_words(text, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert.name_is_comparable(name text, free_text bool DEFAULT false) RETURNS bool
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_name_is_comparable_text';
COMMENT ON FUNCTION risk_alert.name_is_comparable(text, bool) IS
    'returns false if name_score() could miss a name in a list of Latin names: it has letters that are not Latin, Cyrillic or '
    'Greek, has lost its letters, is spelled out letter by letter, is blank or a placeholder, or is too long. For `free_text`, '
    'only the script counts';
REVOKE ALL ON FUNCTION risk_alert.name_is_comparable(text, bool) FROM PUBLIC;

CREATE FUNCTION risk_alert.name_score_in_text(free_text text, name text) RETURNS double precision
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 500 AS 'MODULE_PATHNAME', 'ra_name_score_in_text';
COMMENT ON FUNCTION risk_alert.name_score_in_text(text, text) IS
    'returns how well a passage of free text matches a name, from 0 to 1; from 0.7 on, the text may mention the name';
REVOKE ALL ON FUNCTION risk_alert.name_score_in_text(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.explain_name_score(a text, b text) RETURNS text
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 100 AS 'MODULE_PATHNAME', 'ra_explain_name_score_latest';
COMMENT ON FUNCTION risk_alert.explain_name_score(text, text) IS
    'returns which words of two names name_score() has paired, and which are left';
REVOKE ALL ON FUNCTION risk_alert.explain_name_score(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.explain_name_score(a text, b text, version integer) RETURNS text
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE COST 100 AS 'MODULE_PATHNAME', 'ra_explain_name_score';
COMMENT ON FUNCTION risk_alert.explain_name_score(text, text, integer) IS
    'the same for a given version of the score';
REVOKE ALL ON FUNCTION risk_alert.explain_name_score(text, text, integer) FROM PUBLIC;

CREATE FUNCTION risk_alert.name_score_version(version integer DEFAULT 3) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_name_score_version';
COMMENT ON FUNCTION risk_alert.name_score_version(integer) IS
    'returns a version of name_score() with those of its transliteration and of the ICU library';
REVOKE ALL ON FUNCTION risk_alert.name_score_version(integer) FROM PUBLIC;

CREATE FUNCTION risk_alert.match_names(names text[], listed text[], threshold double precision DEFAULT 0.7,
                                       version integer DEFAULT 3)
    RETURNS TABLE (name text, listed_name text, score double precision)
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_match_names';
COMMENT ON FUNCTION risk_alert.match_names(text[], text[], double precision, integer) IS
    'returns all pairs of a name and a listed name whose name_score() is at least the threshold, through an index';
REVOKE ALL ON FUNCTION risk_alert.match_names(text[], text[], double precision, integer) FROM PUBLIC;
