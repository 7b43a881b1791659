-- Before version 0.7, name_score(a, b) meant version 1 of the score.  Stored expressions get that version as an
-- argument, since their thresholds were chosen for it.

-- Adds the version to each call with two arguments.  The text is a canonical expression, or JSON or an array of them.
CREATE FUNCTION risk_alert_internal._with_name_version(source text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    pieces CONSTANT text[] := regexp_split_to_array(source, '(?<=risk_alert\.name_score\()');
    rest text := '';        -- the text after the call's opening parenthesis
    token text;
    passed int;
    depth int;
    outermost text;         -- the commas and arrows of the call itself
BEGIN
    FOR n IN REVERSE cardinality(pieces) .. 2 LOOP
        SELECT pieces[n] || rest, 0, 0, '' INTO rest, passed, depth, outermost;
        FOR token IN SELECT m[1] FROM regexp_matches(rest, '''[^'']*''|"[^"]*"|=>|\w+|.', 'g') m LOOP
            depth := depth + CASE WHEN token IN ('(', '[') THEN 1 WHEN token IN (')', ']') THEN -1 ELSE 0 END;
            EXIT WHEN depth < 0;
            outermost := outermost || CASE WHEN depth = 0 AND token IN (',', '=>') THEN token ELSE '' END;
            passed := passed + length(token);
        END LOOP;
        IF depth < 0 AND replace(outermost, '=>', '') = ',' THEN
            rest := overlay(rest PLACING CASE outermost WHEN ',' THEN ', 1' ELSE ', version => 1' END
                            FROM passed + 1 FOR 0);
        END IF;
    END LOOP;
    RETURN pieces[1] || rest;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_name_version(text) IS
    'internal: makes calls of name_score() without a version name version 1';

-- Rewrites former versions and proposals too, which can still be restored or approved.  No meaning changes, so the
-- stream gets no new version.
CREATE FUNCTION risk_alert_internal._migrate_names(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    place record;
    changed bigint;
    in_use bool := false;
BEGIN
    FOR place IN
        SELECT t.name, a.attname, a.atttypid::regtype AS type
          FROM (VALUES ('rule', '{condition, former_condition, reason, entity_sql}'::name[]),
                       ('feature', '{value, filter, since, entity_sql, lookup_sql}'),
                       ('reference', '{match, order_by}'), ('model', '{inputs}'),
                       ('stream_option', '{label, amount_sql, draft, paid, void, forced}'),
                       ('rule_set', '{definition}'), ('proposal', '{base, definition}')) t (name, columns)
          JOIN pg_attribute a ON a.attrelid = ('risk_alert.' || t.name)::regclass AND a.attname = ANY (t.columns)
    LOOP
        EXECUTE format('UPDATE risk_alert.%1$I SET %2$I = risk_alert_internal._with_name_version(%2$I::text)::%3$s'
                       ' WHERE stream_id = $1 AND CASE WHEN strpos(%2$I::text, ''name_score('') > 0'
                       ' THEN risk_alert_internal._with_name_version(%2$I::text) <> %2$I::text END',
                       place.name, place.attname, place.type) USING s.stream_id;
        GET DIAGNOSTICS changed = ROW_COUNT;
        in_use := in_use OR changed > 0 AND place.name NOT IN ('rule_set', 'proposal');
    END LOOP;
    IF in_use THEN
        PERFORM risk_alert_internal._refresh_stream(s.stream_id);
        RAISE WARNING 'stream "%" keeps version 1 of name_score()', s.name USING
            DETAIL = 'Its calls without a version now name version 1, which misses a name beside other words.',
            HINT = 'Try version 3 in a backtest, and change the calls with alter_reference() or alter_rule().';
    END IF;
    IF EXISTS (SELECT FROM risk_alert.stream_references r
                WHERE (r.stream, r.table_name::text) = (s.name, 'risk_alert.sanctioned_names')
                  AND r.match ~ '\.name, [23]\) >=') THEN
        RAISE WARNING 'the sanctions check of stream "%" keeps its version of name_score()', s.name USING
            DETAIL = 'It can miss a former or trading name, as in "A (ex-B)".',
            HINT = format('SELECT risk_alert.upgrade_sanctions_rules(%L)', s.name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._migrate_names(risk_alert.stream) IS
    'internal: keeps the version of name_score() that a stream has used';
