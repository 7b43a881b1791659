-- The rules of a sanctions check that look at parts of a field: the name before an address, rare words, and the identifiers and
-- countries that it mentions.  The field's own reference still compares all of it, so a wrong split loses no hit.

-- Stores the rare words of each company's name.  A word is rare if few entries of its list have it, and no listed
-- person's name has it.  That leaves out "zavod" or "comercializadora" without a list of such words.  The threshold
-- grows with the list, since a long list has many companies of one group.  "edition" is NULL outside a load.
CREATE FUNCTION risk_alert_internal._find_rare_words(of_list text, edition bigint) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
    SET enable_nestloop = off
AS $$
    WITH listed AS MATERIALIZED (
        SELECT n.ctid AS row, n.entry, n.kind, n.rare_words, risk_alert.rare_words(n.name, true) AS words,
               -- a name of unknown kind is taken for a company's if it is long
               NOT n.weak AND COALESCE(n.kind = 'organisation', n.name LIKE '% % % %') AS is_company
          FROM risk_alert.sanctioned_names n WHERE n.list = of_list AND n.delisted_at IS NULL
    ), rare AS (
        SELECT w.word COLLATE "C" FROM listed l, unnest(l.words) w (word) GROUP BY 1
        HAVING count(DISTINCT l.entry COLLATE "C") <= GREATEST(5, (SELECT count(*) / 8000 FROM listed))
           AND bool_or(l.kind = 'person') IS NOT TRUE
    ), found AS (
        SELECT l.row, array_agg(DISTINCT r.word) AS words FROM listed l, unnest(l.words) w (word), rare r
         WHERE l.is_company AND r.word = w.word COLLATE "C" GROUP BY 1
        HAVING count(DISTINCT r.word) <= 2 AND length(string_agg(DISTINCT r.word, '')) >= 3 + 3 * count(DISTINCT r.word))
    UPDATE risk_alert.sanctioned_names n SET (rare_words, edition) = (f.words, COALESCE($2, n.edition))
      FROM listed l LEFT JOIN found f USING (row) WHERE n.ctid = l.row AND l.rare_words IS DISTINCT FROM f.words COLLATE "default"
$$;
COMMENT ON FUNCTION risk_alert_internal._find_rare_words(text, bigint) IS 'internal: sets sanctioned_names.rare_words for a list';

-- A field that a check compares.  "id" names its reference and rule, and "kind" is name, address or text.  "listed" is the
-- condition on the entries, in which @ stands for the reference.  "path" is the search_path for "operand".
CREATE TYPE risk_alert_internal._checked_field AS (
    stream text, id text, kind text, operand text, threshold text, listed text, customers bool, status text, entity text, path text);
COMMENT ON TYPE risk_alert_internal._checked_field IS 'internal: a field of a sanctions check';

-- Creates a reference to the lists, and a rule that asks for a review.  In "match", @ stands for the reference, and #1 for
-- "operand".  If the reference exists, nothing changes, so a rule that users have altered or dropped stays so.
CREATE FUNCTION risk_alert_internal._add_part_rule(f risk_alert_internal._checked_field, suffix text, match text, operand text,
                                                   condition text, reason text) RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    ref CONSTANT text := quote_ident(f.id || suffix);
BEGIN
    IF NOT EXISTS (SELECT FROM risk_alert.stream_references r WHERE (r.stream, r.reference) = (f.stream, f.id || suffix)) THEN
        PERFORM risk_alert_internal._create_reference(f.stream, ref, 'risk_alert.sanctioned_names',
            (SELECT string_agg(replace(p.piece, '@.', ref || '.'), operand ORDER BY p.n)
               FROM string_to_table(match, '#1') WITH ORDINALITY p (piece, n)),
            ref || '.name <> ' || ref || '.main_name', NULL, f.path, risk_alert_internal._ticket());
        RETURN NEXT risk_alert_internal._add_sanctions_rule(f.stream, f.id || suffix, ref, condition, 'review', 'high', reason,
                                                            CASE suffix WHEN '_dismissed' THEN 'shadow' ELSE f.status END, f.entity, f.path);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_part_rule(risk_alert_internal._checked_field, text, text, text, text, text) IS
    'internal: see _add_part_rules()';

-- Adds the rules that a field lacks, and returns their names.  Each fires only if those before it have found nothing.
CREATE FUNCTION risk_alert_internal._add_part_rules(f risk_alert_internal._checked_field) RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    splits CONSTANT bool := f.kind = 'name' AND NOT f.customers;
    score CONSTANT text := CASE f.kind WHEN 'name' THEN 'risk_alert.name_score(#1, @.name, 4)'
        ELSE 'risk_alert.name_score_in_text(#1, @.name)' END;
    is_hit CONSTANT text := format('risk_alert.name_grade(#1, @.name, @.kind, %L) <> ''none''', f.kind);
    words CONSTANT text := CASE f.kind WHEN 'name' THEN 'risk_alert.rare_words(#1)' ELSE 'risk_alert.rare_words(#1, true)' END;
    nothing_yet text := format('%I.entry IS NULL', f.id);
BEGIN
    IF splits THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._add_part_rule(f, '_part',
            format('%s >= %s AND %s AND (%s) AND %s', score, f.threshold, f.listed,
                   replace(risk_alert_internal._strong_alias('#1', 'entry'), 'entry.', '@.'), is_hit),
            format('NULLIF(risk_alert.name_part(%1$s), %1$s)', f.operand), nothing_yet, 'name like %s');
        nothing_yet := nothing_yet || format(' AND %I.entry IS NULL', f.id || '_part');
    END IF;

    -- Add the rule for rare words, except for an address, where a rare word would be the town.  A name with further
    -- rare words is probably another company, and matches only if the entry has a long rare word or several.
    IF f.kind <> 'address' THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._add_part_rule(f, '_word',
            concat(format('@.rare_words && %1$s AND %2$s AND @.rare_words <@ %1$s AND (%3$s < %4$s OR NOT %5$s)', words, f.listed, score, f.threshold, is_hit),
                   CASE f.kind WHEN 'name' THEN format(' AND (length(@.rare_words[1]) >= 10 OR cardinality(@.rare_words) > 1 '
                                                       'OR %s <@ risk_alert.rare_words(@.name, true))', words) END),
            CASE WHEN splits THEN format('risk_alert.name_part(%s)', f.operand) ELSE f.operand END, NULL, 'has the rare word of %s');
        nothing_yet := nothing_yet || format(' AND %I.entry IS NULL', f.id || '_word');
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._add_part_rule(f, '_dismissed',
        format('%s >= %s AND %s AND NOT @.weak', score, f.threshold, replace(f.listed, ' AND risk_alert.rescan_on_load()', '')),
        f.operand, nothing_yet, 'resembles %s, but is no hit');
    IF splits OR f.kind <> 'name' THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._add_part_rule(f, '_mention',
            format('@.identifier_keys && risk_alert.identifiers_in(#1) AND %s AND risk_alert.part_of_hit(#1, @.main_name)', f.listed),
            f.operand, NULL, 'mentions an identifier of %s');
    END IF;

    -- give the rules for parts and rare words the decision that the field's own rules give to an uncertain hit
    PERFORM risk_alert.alter_rule(t.stream, t.rule, decision => d.decision)
       FROM risk_alert.rules t,
            LATERAL (SELECT p.decision FROM risk_alert.rules p WHERE p.stream = f.stream AND p.rule IN (f.id, f.id || '_possible')
                      ORDER BY p.rule DESC LIMIT 1) d
      WHERE t.stream = f.stream AND t.rule IN (f.id || '_part', f.id || '_word') AND f.kind = 'name' AND t.decision <> d.decision;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_part_rules(risk_alert_internal._checked_field) IS
    'internal: creates the rules on the name before an address, rare words, dismissed hits and mentioned identifiers';

-- Gives each field of the check "id" a rule for embargoed countries.  The fields and the embargo can come from different calls.
-- Only three countries are looked up; a field with more is reviewed.
CREATE FUNCTION risk_alert_internal._add_country_rules(stream text, id text, embargo text, status text) RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
#variable_conflict use_variable
DECLARE
    f record;
BEGIN
    IF embargo IS NULL THEN
        SELECT l, r.status INTO embargo, status FROM risk_alert.rules r, risk_alert_internal._lists_used(r.condition) l
         WHERE r.stream = $1 AND r.rule IN (id || '_embargo', id || '_country', id || '_text_country', id || '_address_country') ORDER BY r.rule, l;
    END IF;
    FOR f IN
        SELECT r.reference || '_country' AS id, c.operand, format('risk_alert.countries_in(%s)', c.operand) AS found, u.entity,
               risk_alert_internal._calls(r.match, 'rescan_on_load') AS customers,
               CASE status WHEN 'active' THEN risk_alert_internal._status_beside(r, u, r.reference || '_country') ELSE status END AS status
          FROM risk_alert.stream_references r JOIN risk_alert.rules u ON (u.stream, u.rule) = (r.stream, r.reference)
          JOIN risk_alert_internal._sanctions_parts c ON (c.stream, c.reference) = (r.stream, r.reference)
         WHERE r.stream = $1 AND r.reference IN (id, id || '_text', id || '_address') AND c.threshold IS NOT NULL AND embargo IS NOT NULL
           AND NOT (r.reference = id AND risk_alert_internal._calls(r.match, 'rescan_on_load'))
           AND NOT EXISTS (SELECT FROM risk_alert.stream_references e WHERE (e.stream, e.reference) = ($1, r.reference || '_country'))
         ORDER BY 1
    LOOP
        PERFORM risk_alert_internal._add_cause_reference(stream, f.id, 'embargo', ARRAY[f.operand], f.customers, 'pg_catalog');
        RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, f.id, NULL,
            format('%1$s <> ''{}'' AND (%2$s OR cardinality(%1$s) > 3) AND %3$I.entry IS NOT NULL', f.found,
                   (SELECT string_agg(format('risk_alert.in_list(%L, (%s)[%s])', embargo, f.found, n), ' OR ') FROM generate_series(1, 3) n), f.id),
            'review', 'high', 'a country under an embargo is mentioned', f.status,
            (SELECT string_agg(quote_ident(k), ', ') FROM unnest(f.entity) k), 'pg_catalog');
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_country_rules(text, text, text, text) IS
    'internal: creates the rules for an embargoed country in a name, an address or a text';
