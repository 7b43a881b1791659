-- Generates the references and rules of a sanctions check from its arguments.  Nothing here reads the database.
--
-- A check is an object with the arguments of create_sanctions_rules(), and these:
--   adds_to         the check whose name its rules bear, if it was a later call with the same name
--   uncertain_hits  review or deny, if they have a rule of their own; otherwise as_certain
--   version         0.4, 0.5 or 0.6, if it has the rules of that release, until upgrade_sanctions_rules()
--
-- Operators are spelled as in stored expressions (~~ for LIKE), since declared.sql compares the two.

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

-- Prepares an argument for use in a match.  Columns are qualified with "event", since they could otherwise mean
-- those of sanctioned_names.
CREATE FUNCTION risk_alert_internal._event_operand(argument text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT '(' || string_agg(CASE WHEN t.kind = 'column' AND t.qualifier IS NULL THEN 'event.' ELSE '' END || t.piece, '' ORDER BY t.place) || ')'
      FROM risk_alert_internal._expression_pieces(argument) t
$$;
COMMENT ON FUNCTION risk_alert_internal._event_operand(text) IS 'internal: a column or expression of the event, as a match has it';

CREATE FUNCTION risk_alert_internal._sanctions_defaults() RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN '{"customers": false, "threshold": 0.7, "decision": "deny", "status": "active"}'::jsonb;
COMMENT ON FUNCTION risk_alert_internal._sanctions_defaults() IS 'internal: the defaults of create_sanctions_rules()';

-- Returns the condition on the list entries that a check compares.
CREATE FUNCTION risk_alert_internal._listed(c jsonb, reference text) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format('%I.delisted_at IS NULL', reference) || CASE WHEN c -> 'customers' = 'true' THEN ' AND risk_alert.rescan_on_load()' ELSE '' END
           || format(CASE count(*) WHEN 0 THEN '' WHEN 1 THEN ' AND %I.list = %s' ELSE ' AND %I.list = ANY (ARRAY[%s])' END,
                     reference, string_agg(quote_literal(l), ', '))
      FROM string_to_table(c ->> 'lists', ', ') l
$$;
COMMENT ON FUNCTION risk_alert_internal._listed(jsonb, text) IS 'internal: the part of a match that selects the entries';

-- Returns the match of a reference to sanctions_cause, which always finds its row, so that a rule which compares no names
-- still has hits.  "operands" are the expressions whose values make up the name of a hit.
CREATE FUNCTION risk_alert_internal._cause_match(c jsonb, reference text, cause text, VARIADIC operands text[]) RETURNS text
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format('%I.entry = %L%s%s', reference, cause, string_agg(format(' AND risk_alert.part_of_hit(%s, %I.name)', o, reference), ''),
                  CASE WHEN c -> 'customers' = 'true' THEN ' AND risk_alert.rescan_on_load()' END)
      FROM unnest(operands) o WHERE o IS NOT NULL
$$;
COMMENT ON FUNCTION risk_alert_internal._cause_match(jsonb, text, text, text[]) IS 'internal: the match for a rule that compares no names';

-- A rule, and the reference of the same name unless "match" is NULL.  "main" is the first rule for the same field.
-- "decision" is deny, review, or uncertain: what the check does with uncertain hits.  In "reason", %s stands for the entry.
CREATE TYPE risk_alert_internal._sanctions_part AS (
    main text, name text, is_cause bool, match text, order_by text, condition text, decision text, severity text, reason text);
COMMENT ON TYPE risk_alert_internal._sanctions_part IS 'internal: a rule of a sanctions check, with its reference';

-- Returns the parts that compare one field, whose kind is name, text or address.  The field's own reference compares all of it,
-- so a wrong split loses no hit.  "birth" and "country" are operands, and "details" makes them part of a hit.
CREATE FUNCTION risk_alert_internal._field_parts(c jsonb, id text, kind text, operand text, birth text, country text, details text)
    RETURNS SETOF risk_alert_internal._sanctions_part
    LANGUAGE plpgsql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    version CONSTANT text := COALESCE(c ->> 'version', '0.7');
    splits CONSTANT bool := kind = 'name' AND c -> 'customers' = 'false';
    -- in these formats, the first argument is an operand, and the second a reference
    score CONSTANT text := CASE kind WHEN 'name' THEN format('risk_alert.name_score(%%1$s, %%2$I.name, %s)',
                                                             CASE version WHEN '0.4' THEN 2 WHEN '0.7' THEN 4 ELSE 3 END)
                                     ELSE 'risk_alert.name_score_in_text(%1$s, %2$I.name)' END;
    alike CONSTANT text := score || ' >= ' || (c ->> 'threshold') || ' AND %3$s';
    is_hit CONSTANT text := format('risk_alert.name_grade(%%1$s, %%2$I.name, %%2$I.kind%s) <> ''none''',
                                   CASE WHEN version >= '0.6' THEN ', ' || quote_literal(kind) END);
    -- Weak aliases are not enough for a hit, except a company's short name of several words, such as "NPP Klass", which OFAC
    -- calls weak.  An acronym alone is too common.
    strong CONSTANT text := concat('NOT %2$I.weak', CASE WHEN version >= '0.6' THEN
        ' OR %2$I.kind = ''organisation'' AND %2$I.name ~~ ''%% %%'' AND ' || score || ' >= 0.8' END);
    words CONSTANT text := CASE kind WHEN 'name' THEN 'risk_alert.rare_words(%1$s)' ELSE 'risk_alert.rare_words(%1$s, true)' END;

    same_birth CONSTANT text := 'risk_alert.birth_date_agrees(' || NULLIF(birth, '') || format(', %I.birth_dates)', id);
    -- a hit is doubtful if the date of birth differs, or if the country does and no date of birth agrees, since people move
    doubt CONSTANT text := '(' || NULLIF(concat_ws(' OR ', same_birth || ' IS FALSE',
        'risk_alert.country_agrees(' || NULLIF(country, '') || format(', %I.countries) IS FALSE%s', id, ' AND ' || same_birth || ' IS NOT TRUE')), '') || ')';
    certain CONSTANT text := format('(NOT %2$I.weak AND risk_alert.name_grade(%1$s, %2$I.name, %2$I.kind) = ''certain'')', operand, id);
    is_split CONSTANT bool := c ->> 'uncertain_hits' IN ('review', 'deny');
    hit CONSTANT text := format('%I.entry IS NOT NULL', id);
    listed CONSTANT text := risk_alert_internal._listed(c, id);
    nothing_yet text := format('%I.entry IS NULL', id);
    p record;
BEGIN
    IF kind = 'name' THEN
        RETURN NEXT (id, id, false,
            format(alike || ' AND (' || strong || '%4$s)%5$s' || CASE version WHEN '0.4' THEN '' ELSE ' AND ' || is_hit END,
                   operand, id, listed, ' OR ' || same_birth, details),
            concat_ws(', ', doubt, CASE WHEN version > '0.4' THEN certain || ' DESC' END, format(score || ' DESC', operand, id)),
            concat_ws(' AND ', hit, 'NOT ' || doubt, CASE WHEN is_split THEN certain || ' IS NOT FALSE' END),
            c ->> 'decision', 'critical', 'name like %s')::risk_alert_internal._sanctions_part;
        RETURN QUERY SELECT id, id || '_doubtful', false, NULL, NULL, hit || ' AND ' || doubt, 'review', 'medium',
                            'name like %s, but the date of birth or the country differs' WHERE doubt IS NOT NULL;
        RETURN QUERY SELECT id, id || '_possible', false, NULL, NULL, concat_ws(' AND ', hit, 'NOT ' || doubt, 'NOT ' || certain),
                            'uncertain', 'high', 'name like %s' WHERE is_split;
    ELSE
        -- a ship's name of one word must match exactly, since many are first names that resemble a word of many texts
        RETURN QUERY SELECT id, id, false,
            format(alike || ' AND NOT %2$I.weak AND (%2$I.kind IS DISTINCT FROM ''vessel'' OR %2$I.name ~~ ''%% %%'' OR ' || score || ' = 1)'
                   || CASE WHEN version < '0.6' THEN '' ELSE ' AND ' || is_hit END, operand, id, listed),
            format(score || ' DESC', operand, id), hit, 'review', 'high', kind || ' mentions %s';
    END IF;
    RETURN QUERY SELECT id, id || '_script', true, risk_alert_internal._cause_match(c, id || '_script', 'script', operand), NULL,
        format(CASE kind WHEN 'name' THEN 'risk_alert.name_is_comparable(%s) IS NOT TRUE' ELSE 'NOT risk_alert.name_is_comparable(%s, true)' END
               || ' AND %I.entry IS NOT NULL', operand, id || '_script'), 'review', 'medium',
        CASE kind WHEN 'name' THEN 'the name is missing, or' ELSE 'the text' END || ' cannot be compared with the sanctions lists'
     WHERE version > '0.4';

    -- An address gets no rule for rare words, since that would be the town.  A name with further rare words is probably another
    -- company, and matches only if the entry has a long rare word or several.
    FOR p IN
        SELECT id || v.suffix AS name, v.* FROM (VALUES
            ('_part', splits, alike || ' AND (' || strong || ') AND ' || is_hit,
             format('NULLIF(risk_alert.name_part(%1$s), %1$s)', operand), 'name like %s'),
            ('_word', kind <> 'address',
             concat('%2$I.rare_words && ', words, ' AND %3$s AND %2$I.rare_words <@ ', words,
                    ' AND (', score, ' < ', c ->> 'threshold', ' OR NOT ', is_hit, ')',
                    CASE kind WHEN 'name' THEN ' AND (length(%2$I.rare_words[1]) >= 10 OR cardinality(%2$I.rare_words) > 1 OR '
                                               || words || ' <@ risk_alert.rare_words(%2$I.name, true))' END),
             CASE WHEN splits THEN format('risk_alert.name_part(%s)', operand) ELSE operand END, 'has the rare word of %s'),
            ('_dismissed', true, alike || ' AND NOT %2$I.weak', operand, 'resembles %s, but is no hit'),
            ('_mention', splits OR kind <> 'name',
             '%2$I.identifier_keys && risk_alert.identifiers_in(%1$s) AND %3$s AND risk_alert.part_of_hit(%1$s, %2$I.main_name)',
             operand, 'mentions an identifier of %s')) v (suffix, applies, match, compared, reason)
         WHERE v.applies AND version >= '0.6'
    LOOP
        RETURN QUERY SELECT id, p.name, false,
            format(p.match, p.compared, p.name, risk_alert_internal._listed(CASE p.suffix WHEN '_dismissed' THEN c - 'customers' ELSE c END, p.name)),
            format('%1$I.name <> %1$I.main_name', p.name),
            format('%I.entry IS NOT NULL', p.name) || CASE WHEN p.suffix IN ('_part', '_dismissed') THEN ' AND ' || nothing_yet ELSE '' END,
            CASE WHEN kind = 'name' AND p.suffix IN ('_part', '_word') THEN 'uncertain' ELSE 'review' END, 'high', p.reason;
        nothing_yet := nothing_yet || format(' AND %I.entry IS NULL', p.name);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._field_parts(jsonb, text, text, text, text, text, text) IS
    'internal: the references and rules that compare a name, a text or an address';

-- Returns the references and rules of a check in a definition, in their order.  "member" is references or rules.
CREATE FUNCTION risk_alert_internal._sanctions_objects(definition jsonb, c jsonb)
    RETURNS TABLE (member text, name text, main text, object jsonb)
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id CONSTANT text := COALESCE(c ->> 'adds_to', c ->> 'name');
    is_old CONSTANT bool := c @> '{"version": "0.4"}';
    party CONSTANT text := risk_alert_internal._event_operand(c ->> 'party') || '::text';
    birth CONSTANT text := risk_alert_internal._event_operand(c ->> 'birth_date');
    country CONSTANT text := risk_alert_internal._event_operand(c ->> 'country') || '::text';
    -- make the date of birth and the country part of the hit, so that a clearance covers only the values that were checked
    detail CONSTANT text := ' AND risk_alert.part_of_hit(concat_ws('', ''';
    details CONSTANT text := concat(', NULLIF(to_jsonb(' || birth || ') #>> ''{}'', '''')', ', NULLIF(' || country || ', '''')');
    entity CONSTANT text := COALESCE(definition ->> 'entity',
                                     (SELECT string_agg(quote_ident(k), ', ') FROM jsonb_array_elements_text(definition -> 'key') k));
    p risk_alert_internal._sanctions_part;
BEGIN
    c := risk_alert_internal._sanctions_defaults() || c;
    FOR p IN
        SELECT * FROM risk_alert_internal._field_parts(c, id, 'name', party, COALESCE(birth, ''), COALESCE(country, ''),
                                                       COALESCE(detail || NULLIF(details, '') || '))', ''))
         UNION ALL
        SELECT r, r, false,
               format('%1$I.identifier_keys && risk_alert.identifier_forms(%2$s::text) AND %3$s AND risk_alert.part_of_hit(%2$s::text, %1$I.main_name)%4$s',
                      r, risk_alert_internal._event_operand(c ->> 'identifier'), risk_alert_internal._listed(c, r),
                      detail || ', ' || party || details || '))'),
               format('%1$I.name <> %1$I.main_name', r), format('%I.entry IS NOT NULL', r), c ->> 'decision', 'critical', 'identifier of %s'
          FROM concat(id, '_identifier') r WHERE c ? 'identifier'
         UNION ALL
        SELECT t.* FROM (VALUES ('text', 'free_text'), ('address', 'address')) f (kind, argument),
                        risk_alert_internal._field_parts(c, id || '_' || f.kind, f.kind,
                                                         risk_alert_internal._event_operand(c ->> f.argument) || '::text', '', '', '') t
         UNION ALL
        SELECT * FROM risk_alert_internal._embargo_parts(c, id, party, definition -> 'sanctions') WHERE c ? 'embargo'
    LOOP
        SELECT 'references', p.name, p.main, jsonb_strip_nulls(jsonb_build_object(
                   'name', p.name, 'table', CASE WHEN p.is_cause THEN 'risk_alert.sanctions_cause' ELSE 'risk_alert.sanctioned_names' END,
                   'match', p.match, 'order_by', p.order_by))
          INTO member, name, main, object;
        IF p.match IS NOT NULL THEN
            RETURN NEXT;
        END IF;

        -- The priority is above that of rules that approve, and at_least() keeps a review from overriding a denial.
        member := 'rules';
        object := jsonb_strip_nulls(jsonb_build_object(
            'name', p.name, 'condition', p.condition || CASE WHEN p.decision = 'deny' OR is_old THEN '' ELSE ' AND risk_alert.at_least()' END,
            'points', CASE p.decision WHEN 'deny' THEN 100 ELSE 0 END, 'severity', p.severity,
            'reason', format(p.reason, format('{%1$I.name}, entry {%1$I.entry} of list {%1$I.list}', CASE WHEN p.match IS NULL THEN p.main ELSE p.name END)),
            'status', CASE WHEN substr(p.name, length(p.main) + 1) = '_dismissed' THEN 'shadow' ELSE c ->> 'status' END,
            'decision', CASE WHEN p.decision <> 'uncertain' THEN p.decision WHEN c ->> 'uncertain_hits' = 'review' THEN 'review' ELSE c ->> 'decision' END,
            'priority', CASE WHEN p.decision = 'deny' OR NOT is_old THEN 1000 END,
            'entity', CASE WHEN c -> 'customers' = 'true' THEN entity END,
            'alert_on_refusal', CASE WHEN p.is_cause OR p.name = id || '_possible' THEN true END));
        RETURN NEXT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._sanctions_objects(jsonb, jsonb) IS 'internal: generates the references and rules of a sanctions check';
