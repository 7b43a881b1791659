-- Sets up the references and rules that screen a stream against sanctioned_names.  They are ordinary definitions, made
-- with the caller's privileges, so approval, versions and exports apply to them.

CREATE FUNCTION risk_alert.rescan_on_load() RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN true;
COMMENT ON FUNCTION risk_alert.rescan_on_load() IS
    'returns true. In the match of a reference to sanctioned_names, it has the stream''s stored rows compared with each '
    'change of the lists';
REVOKE ALL ON FUNCTION risk_alert.rescan_on_load() FROM PUBLIC;

-- This is only a marker: src/rules/load/ruleset.c looks for a call of it in a rule's condition.
CREATE FUNCTION risk_alert.at_least() RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN true;
COMMENT ON FUNCTION risk_alert.at_least() IS
    'returns true. In the condition of a rule with a decision, it keeps the rule from overriding a stricter decision, whatever '
    'its priority';
REVOKE ALL ON FUNCTION risk_alert.at_least() FROM PUBLIC;

-- Prepares an argument for use in a match.  A bare column is qualified with "event", since it could otherwise mean
-- a column of sanctioned_names.
CREATE FUNCTION risk_alert_internal._event_operand(argument text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(CASE WHEN count(*) = 1 AND bool_and(t.kind IN ('column', 'other') AND t.qualifier IS NULL)
                       THEN 'event.%s' ELSE '(%s)' END, btrim(argument))
      FROM risk_alert_internal._expression_terms(argument) t
$$;
COMMENT ON FUNCTION risk_alert_internal._event_operand(text) IS 'internal: a column or expression of the event, as a match has it';

CREATE FUNCTION risk_alert_internal._event_columns(relation regclass, match text, order_by text) RETURNS name[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT a.attname
                   FROM pg_attribute a, risk_alert_internal._expression_names(match, order_by) names
                  WHERE a.attrelid = relation AND 'event.' || quote_ident(a.attname) = ANY (names)
                  ORDER BY a.attnum)
$$;
COMMENT ON FUNCTION risk_alert_internal._event_columns(regclass, text, text) IS 'internal: the event''s columns that a reference reads';

-- Checks the type of an argument that is a bare column.  Other expressions are checked later, when the match is
-- created.
CREATE FUNCTION risk_alert_internal._check_operand(relation regclass, parameter text, argument text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    found_type pg_type := (SELECT t FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid
                            WHERE a.attrelid = relation AND quote_ident(a.attname) = btrim(argument));
BEGIN
    IF found_type.typcategory = 'A' OR found_type.typname IN ('json', 'jsonb') THEN
        RAISE datatype_mismatch USING MESSAGE = format('%s must be a single value, not of type %s', parameter, found_type.oid::regtype),
            HINT = 'Pass an expression for one of the values, and call the function again with another "name" for the next.';
    ELSIF parameter = 'birth_date' AND (found_type.typname = 'timestamptz' OR found_type.typcategory = 'N') THEN
        RAISE datatype_mismatch USING MESSAGE = format('birth_date cannot be of type %s', found_type.oid::regtype),
            HINT = format('Pass an expression such as %s.', CASE found_type.typcategory WHEN 'N' THEN 'event.' || btrim(argument) || '::text'
                          ELSE format('event.%s AT TIME ZONE ''UTC''', btrim(argument)) END);
    ELSIF (SELECT bool_or(t.written = '||') AND NOT bool_or(t.name = 'coalesce')
             FROM risk_alert_internal._expression_terms(argument) t) THEN
        RAISE WARNING '% is not checked if one of its parts is NULL', parameter
            USING HINT = 'Join the parts with the function concat_ws instead of ||.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_operand(regclass, text, text) IS
    'internal: refuses an argument of create_sanctions_rules() that would match nothing';

-- Creates a sanctions rule, with a priority above rules that approve.  A rule that asks for a review gets
-- at_least(), so that it does not override a denial.
CREATE FUNCTION risk_alert_internal._add_sanctions_rule(stream text, name text, reference text, condition text, decision text,
                                                        severity text, reason text, status text, entity text, path text)
    RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._create_rule(
               stream, name, concat_ws(' AND ', reference || '.entry IS NOT NULL', condition,
                                       CASE decision WHEN 'review' THEN 'risk_alert.at_least()' END),
               CASE decision WHEN 'deny' THEN 100 ELSE 0 END, severity,
               format(reason, format('{%1$s.name}, entry {%1$s.entry} of list {%1$s.list}', reference)), status, 100, decision,
               1000, NULL, entity, CASE WHEN reference IS NULL THEN true END, 1, path, risk_alert_internal._ticket());
    SELECT name
$$;
COMMENT ON FUNCTION risk_alert_internal._add_sanctions_rule(text, text, text, text, text, text, text, text, text, text) IS
    'internal: creates a rule that fires if a reference finds an entry and a condition holds, and returns its name';

CREATE FUNCTION risk_alert_internal._grade_call(party text, reference text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.format('risk_alert.name_grade(%s, %2$I.name, %2$I.kind)', party, reference);
COMMENT ON FUNCTION risk_alert_internal._grade_call(text, text) IS 'internal: the call that grades a hit of a reference';

CREATE FUNCTION risk_alert_internal._is_hit(operand text, reference text, field text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.format('risk_alert.name_grade(%s, %2$I.name, %2$I.kind, %3$L) <> ''none''', operand, reference, field);
COMMENT ON FUNCTION risk_alert_internal._is_hit(text, text, text) IS 'internal: the condition that a match in a name or a text is not dismissed';

-- Returns the condition that a listed name is enough for a hit.  Weak aliases are not, except a company's short
-- name of several words, such as "NPP Klass", which OFAC calls weak.  An acronym alone is too common.
CREATE FUNCTION risk_alert_internal._strong_alias(party text, reference text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.format('NOT %2$I.weak OR %2$I.kind = ''organisation'' AND %2$I.name LIKE ''%% %%'' '
                             'AND risk_alert.name_score(%1$s, %2$I.name, 4) >= 0.8', party, reference);
COMMENT ON FUNCTION risk_alert_internal._strong_alias(text, text) IS 'internal: the condition that a listed name counts by itself';

CREATE FUNCTION risk_alert_internal._certain_hit(party text, reference text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    RETURN pg_catalog.format('(NOT %I.weak AND %s = ''certain'')', reference, risk_alert_internal._grade_call(party, reference));
COMMENT ON FUNCTION risk_alert_internal._certain_hit(text, text) IS 'internal: the condition that a hit of a reference is certain';

-- "function" is name_score, name_score_in_text, identifier_forms or rare_words, and "operand" is what it gets of the event.
-- "field" is name, address or text.  "part" is set if _add_part_rule() has made the reference.  A check "is_split" if its
-- main rule leaves the uncertain hits to another one.  See ../rules/kinds.sql.
CREATE VIEW risk_alert_internal._sanctions_parts AS
    SELECT s.name AS stream, r.name AS reference, c.*, u.kind IS NOT DISTINCT FROM 'certain hit' AS is_split
      FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id)
      LEFT JOIN risk_alert.rule u ON (u.stream_id, u.name) = (r.stream_id, r.name::text),
           pg_catalog.jsonb_to_record(r.comparison) c (function text, operand text, version text, threshold text, field text, part text);
COMMENT ON VIEW risk_alert_internal._sanctions_parts IS 'internal: what each reference compares with the sanctions lists, if anything';

-- Returns a text such as " AND sanctions.list IN ('ofac', 'uk')", or NULL if "lists" is NULL
CREATE FUNCTION risk_alert_internal._only_lists(reference text, lists text) RETURNS text
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    names CONSTANT text[] := regexp_split_to_array(btrim(lists), ' *, *');
    missing CONSTANT text := (SELECT min(n) FROM unnest(names) n WHERE n NOT IN (SELECT l.list FROM risk_alert.sanctions_lists l));
BEGIN
    IF missing IS NOT NULL THEN
        RAISE undefined_object USING MESSAGE = format('sanctions list "%s" is not loaded', missing),
            HINT = 'SELECT list FROM risk_alert.sanctions_lists';
    END IF;
    RETURN format(' AND %s.list IN (%s)', reference, (SELECT string_agg(quote_literal(n), ', ') FROM unnest(names) n));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._only_lists(text, text) IS 'internal: the part of a match that restricts it to some lists';

CREATE FUNCTION risk_alert_internal._holds_payments(stream text) RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.stream s JOIN risk_alert.stream_option o USING (stream_id)
                    WHERE s.name = stream AND o.review_within IS NOT NULL
                      AND ((risk_alert_internal._denial_marks(s)).decision IS NOT NULL
                           OR (risk_alert_internal._has_lifecycle(s.stream_id) AND (risk_alert_internal._denial_marks(s)).columns IS NOT NULL)))
$$;
COMMENT ON FUNCTION risk_alert_internal._holds_payments(text) IS 'internal: do a stream''s payments wait for a verdict?';

CREATE FUNCTION risk_alert_internal._has_screen(stream text) RETURNS bool
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.streams s JOIN pg_trigger g ON g.tgrelid = s.table_name::regclass JOIN pg_proc p ON p.oid = g.tgfoid
                    WHERE s.stream = $1 AND (p.pronamespace, p.proname) = ('risk_alert'::regnamespace, 'screen'))
$$;
COMMENT ON FUNCTION risk_alert_internal._has_screen(text) IS 'internal: does the table of a stream have a screen?';

-- Sends uncertain hits to an analyst if the stream can hold a payment, or only has customers, and otherwise has them denied.
-- "id" is the name of both the reference and its main rule, and "party" the expression with the name.  Returns the name of a
-- rule that it creates.
CREATE FUNCTION risk_alert_internal._route_uncertain_hits(stream text, id text, party text, customers bool, path text)
    RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    certain CONSTANT text := risk_alert_internal._certain_hit(party, id);
    holds CONSTANT bool := risk_alert_internal._holds_payments(stream) OR (customers AND NOT risk_alert_internal._has_screen(stream));
    decision CONSTANT text := CASE WHEN holds THEN 'review' ELSE 'deny' END;
    main risk_alert.rules := (SELECT r FROM risk_alert.rules r WHERE (r.stream, r.rule) = ($1, id));
    other risk_alert.rules := (SELECT r FROM risk_alert.rules r WHERE (r.stream, r.rule) = ($1, id || '_possible'));
    is_split CONSTANT bool := (SELECT p.is_split FROM risk_alert_internal._sanctions_parts p WHERE (p.stream, p.reference) = ($1, id));
BEGIN
    IF main.decision IS DISTINCT FROM 'deny' OR NOT (holds OR is_split) THEN
        RETURN;
    ELSIF other.rule IS NULL THEN
        RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id || '_possible', NULL,
            CASE WHEN is_split THEN format('%I.entry IS NOT NULL AND NOT (%s)', id, main.condition)
                 ELSE format('(%s) AND NOT %s', main.condition, certain) END,
            decision, 'high', replace(main.reason, '%', '%%'), main.status,
            (SELECT string_agg(quote_ident(k), ', ') FROM unnest(main.entity) k), path);
    ELSIF (other.decision, other.status) IS DISTINCT FROM (decision, main.status) THEN
        PERFORM risk_alert.alter_rule(stream, other.rule, decision => decision, status => main.status);
    END IF;
    IF NOT is_split THEN
        PERFORM risk_alert.alter_rule(stream, id, condition => format('(%s) AND %s IS NOT FALSE', main.condition, certain));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._route_uncertain_hits(text, text, text, bool, text) IS
    'internal: creates or adjusts the rule for the hits that are not certain';

CREATE FUNCTION risk_alert_internal._notice_unless_held(stream text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT risk_alert_internal._holds_payments(stream) AND risk_alert_internal._has_screen(stream) THEN
        RAISE NOTICE 'stream "%" cannot hold a payment for an analyst', stream
            USING DETAIL = 'So rules that deny also deny namesakes, and rules that ask for a review raise an alert but stop nothing.',
                  HINT = format('Say which rows are paid with risk_alert.set_lifecycle(), and then: '
                                'SELECT risk_alert.alter_stream(%1$L, review_within => ''1 day''); SELECT risk_alert.upgrade_sanctions_rules(%1$L)', stream);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._notice_unless_held(text) IS 'internal: says so if a screened stream cannot hold a payment';

-- Creates a reference to sanctions_cause, which always finds its row, so that a rule which compares no names still
-- has hits.  "operands" are the expressions whose values make up the name of a hit.
CREATE FUNCTION risk_alert_internal._add_cause_reference(stream text, id text, cause text, operands text[], customers bool, path text)
    RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._create_reference(stream, quote_ident(id), 'risk_alert.sanctions_cause',
               format('%I.entry = %L%s%s', id, cause,
                      (SELECT string_agg(format(' AND risk_alert.part_of_hit(%s, %I.name)', o, id), '') FROM unnest(operands) o
                        WHERE o IS NOT NULL),
                      CASE WHEN customers THEN ' AND risk_alert.rescan_on_load()' END),
               NULL, NULL, path, risk_alert_internal._ticket())
$$;
COMMENT ON FUNCTION risk_alert_internal._add_cause_reference(text, text, text, text[], bool, text) IS
    'internal: creates a reference that gives hits to a rule which compares no names';

CREATE FUNCTION risk_alert_internal._add_script_rule(stream text, id text, operand text, free_text bool, customers bool, status text,
                                                     entity text, path text) RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._add_cause_reference(stream, id || '_script', 'script', ARRAY[operand], customers, path)
     WHERE NOT EXISTS (SELECT FROM risk_alert.stream_references r WHERE (r.stream, r.reference) = ($1, id || '_script'));
    SELECT risk_alert_internal._add_sanctions_rule(stream, id || '_script', NULL,
               format(CASE WHEN free_text THEN 'NOT risk_alert.name_is_comparable(%s, true)'
                           ELSE 'risk_alert.name_is_comparable(%s) IS NOT TRUE' END || ' AND %I.entry IS NOT NULL', operand, id || '_script'),
               'review', 'medium',
               CASE WHEN free_text THEN 'the text' ELSE 'the name is missing, or' END || ' cannot be compared with the sanctions lists',
               status, entity, path)
$$;
COMMENT ON FUNCTION risk_alert_internal._add_script_rule(text, text, text, bool, bool, text, text, text) IS
    'internal: creates the rule for names or texts that cannot be compared, and returns its name';

-- Creates the rules for free text or an address
CREATE FUNCTION risk_alert_internal._add_text_rules(f risk_alert_internal._checked_field) RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    ref CONSTANT text := quote_ident(f.id);
    score CONSTANT text := format('risk_alert.name_score_in_text(%s, %s.name)', f.operand, ref);
BEGIN
    -- a ship's name of one word must match exactly, since many are first names that resemble a word of many texts
    PERFORM risk_alert_internal._create_reference(f.stream, ref, 'risk_alert.sanctioned_names',
        format('%s >= %s AND %s AND NOT %4$s.weak '
               'AND (%4$s.kind IS DISTINCT FROM ''vessel'' OR %4$s.name LIKE ''%% %%'' OR %1$s = 1) AND %5$s',
               score, f.threshold, replace(f.listed, '@', ref), ref, risk_alert_internal._is_hit(f.operand, f.id, f.kind)),
        score || ' DESC', NULL, f.path, risk_alert_internal._ticket());
    RETURN NEXT risk_alert_internal._add_sanctions_rule(f.stream, f.id, ref, NULL, 'review', 'high', f.kind || ' mentions %s', f.status,
                                                        f.entity, f.path);
    RETURN NEXT risk_alert_internal._add_script_rule(f.stream, f.id, f.operand, true, f.customers, f.status, f.entity, f.path);
    RETURN QUERY SELECT * FROM risk_alert_internal._add_part_rules(f);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_text_rules(risk_alert_internal._checked_field) IS
    'internal: creates the rules that search free text or an address, and returns their names';

-- Adds the columns that sanctions checks read to the option "rescore", if it is set.  Otherwise an UPDATE could put a listed
-- name into a row that has passed, or give a cleared name to another entity.
CREATE FUNCTION risk_alert_internal._rescore_checked_columns(stream text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert.alter_stream($1, rescore => string_agg(DISTINCT quote_ident(c), ', '))
      FROM risk_alert.streams s JOIN risk_alert.stream_references r USING (stream),
           unnest(s.rescore::name[] || risk_alert_internal._event_columns(s.table_name::regclass, r.match, r.order_by)
                  || ARRAY(SELECT a.attname FROM pg_attribute a
                            WHERE a.attrelid = s.table_name::regclass AND a.attname = ANY (s.entity::name[]))) c
     WHERE s.stream = $1 AND s.rescore IS NOT NULL AND r.table_name IN ('risk_alert.sanctioned_names', 'risk_alert.sanctions_cause')
    HAVING count(*) > 0
$$;
COMMENT ON FUNCTION risk_alert_internal._rescore_checked_columns(text) IS
    'internal: has a stream''s rows scored again when a column changes that its sanctions checks read';

CREATE FUNCTION risk_alert_internal._warn_of_screen(stream text, relation regclass, customers bool) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT customers AND NOT EXISTS (SELECT FROM pg_trigger g
                                      WHERE g.tgrelid = relation AND g.tgfoid = 'risk_alert.screen()'::regprocedure) THEN
        RAISE NOTICE 'stream "%" has no screen, so a hit raises an alert but stops nothing', stream
            USING HINT = format('SELECT risk_alert.add_screen(%L)', stream);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_screen(text, regclass, bool) IS
    'internal: says so if a stream has no screen that could stop a sanctions hit';

CREATE FUNCTION risk_alert_internal._create_sanctions_rules(stream text, party text, birth_date text, country text, identifier text,
                                                            free_text text, customers bool, id text, threshold float8,
                                                            decision text, status text, lists text, embargo text,
                                                            iban text, bic text, address text, path text)
    RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    names CONSTANT regclass := 'risk_alert.sanctioned_names';
    -- the condition on list entries, in which @ will be replaced by the reference's name
    listed text := concat('@.delisted_at IS NULL', CASE WHEN customers THEN ' AND risk_alert.rescan_on_load()' END,
                          risk_alert_internal._only_lists('@', lists));
    who CONSTANT text := risk_alert_internal._event_operand(party) || '::text';
    same_birth text := 'risk_alert.birth_date_agrees(' || risk_alert_internal._event_operand(birth_date)
                       || format(', %I.birth_dates)', id);
    same_country text := 'risk_alert.country_agrees(' || risk_alert_internal._event_operand(country)
                         || format('::text, %I.countries)', id);
    -- a hit is doubtful if the date of birth differs, or if the country does and no date of birth agrees, since
    -- people move
    doubt text := NULLIF(concat_ws(' OR ', same_birth || ' IS FALSE',
                                   same_country || concat(' IS FALSE', ' AND ' || same_birth || ' IS NOT TRUE')), '');
    -- make the date of birth and the country part of the hit, so that a clearance covers only the values that were
    -- checked
    detail CONSTANT text := ' AND risk_alert.part_of_hit(concat_ws('', ''%s))';
    details text := concat(', NULLIF(to_jsonb(' || risk_alert_internal._event_operand(birth_date) || ') #>> ''{}'', '''')',
                           ', NULLIF(' || risk_alert_internal._event_operand(country) || '::text, '''')');
    score text;
    ref text;
    entity text;
    s record;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,customers,name,threshold,decision,status', stream, customers::text, id,
                                          threshold::text, decision, status);
    IF embargo IS NULL AND num_nonnulls(iban, bic) > 0 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'iban and bic are checked against a list of countries, but none was given',
            HINT = 'Pass its name as the argument embargo. To look for a BIC on the sanctions lists, pass it as identifier.';
    ELSIF num_nonnulls(party, identifier, free_text, embargo, address) = 0
          OR (party IS NULL AND (birth_date IS NOT NULL OR (country IS NOT NULL AND embargo IS NULL))) THEN
        RAISE invalid_parameter_value USING MESSAGE = 'no column with a name was given', HINT = 'Pass it as the argument party.';
    ELSIF threshold NOT BETWEEN 0.5 AND 1 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'threshold must be between 0.5 and 1';
    ELSIF decision NOT IN ('deny', 'review') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'decision must be deny or review', DETAIL = 'Other decisions raise no alert.';
    END IF;
    SELECT * INTO s FROM risk_alert.streams t WHERE t.stream = _create_sanctions_rules.stream;
    entity := (SELECT string_agg(quote_ident(k), ', ') FROM unnest(COALESCE(s.entity, s.key)) k WHERE customers);
    PERFORM risk_alert_internal._check_operand(s.table_name::regclass, a.parameter, a.argument)
       FROM unnest('{party,birth_date,country,identifier,free_text,iban,bic,address}'::text[],
                   ARRAY[party, birth_date, country, identifier, free_text, iban, bic, address]) a (parameter, argument);

    IF party IS NOT NULL THEN
        ref := quote_ident(id);
        score := format('risk_alert.name_score(%s, %s.name, 4)', who, ref);
        PERFORM risk_alert_internal._create_reference(stream, ref, names,
            format('%s >= %s AND %s AND (%s%s)%s AND %s', score, threshold, replace(listed, '@', ref),
                   risk_alert_internal._strong_alias(who, id), ' OR ' || same_birth, CASE WHEN details <> '' THEN format(detail, details) END,
                   risk_alert_internal._is_hit(who, id, 'name')),
            concat('(' || doubt || '), ', risk_alert_internal._certain_hit(who, id), ' DESC, ', score, ' DESC'), NULL, path,
            risk_alert_internal._ticket());
        RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id, ref, 'NOT (' || doubt || ')', decision, 'critical',
                                                            'name like %s', status, entity, path);
        IF doubt IS NOT NULL THEN
            RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id || '_doubtful', ref, '(' || doubt || ')', 'review', 'medium',
                'name like %s, but the date of birth or the country differs', status, entity, path);
        END IF;
        RETURN QUERY SELECT * FROM risk_alert_internal._route_uncertain_hits(stream, id, who, customers, path);
        RETURN NEXT risk_alert_internal._add_script_rule(stream, id, who, false, customers, status, entity, path);
        RETURN QUERY SELECT * FROM risk_alert_internal._add_part_rules(
            ROW(stream, id, 'name', who, threshold::text, listed, customers, status, entity, path));
    END IF;
    IF identifier IS NOT NULL THEN
        ref := quote_ident(id || '_identifier');
        PERFORM risk_alert_internal._create_reference(stream, ref, names,
            format('%1$s.identifier_keys && risk_alert.identifier_forms(%2$s::text) AND %3$s '
                   'AND risk_alert.part_of_hit(%2$s::text, %1$s.main_name)%4$s', ref,
                   risk_alert_internal._event_operand(identifier), replace(listed, '@', ref),
                   CASE WHEN party IS NOT NULL
                        THEN format(detail, format(', %s::text%s', risk_alert_internal._event_operand(party), details)) END),
            format('%1$s.name <> %1$s.main_name', ref), NULL, path, risk_alert_internal._ticket());
        RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id || '_identifier', ref, NULL, decision, 'critical',
                                                            'identifier of %s', status, entity, path);
    END IF;
    RETURN QUERY
        SELECT t.* FROM (VALUES ('text', free_text), ('address', address)) f (kind, argument),
                        risk_alert_internal._add_text_rules(ROW(stream, id || '_' || f.kind, f.kind, risk_alert_internal._event_operand(f.argument) || '::text',
                                                                threshold::text, listed, customers, status, entity, path)) t
         WHERE f.argument IS NOT NULL;
    IF embargo IS NOT NULL THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._add_embargo_rules(stream, id, embargo, who, iban, bic, country, customers,
                                                                          decision, status, entity, path);
    END IF;
    RETURN QUERY SELECT * FROM risk_alert_internal._add_country_rules(stream, id, embargo, status);
    PERFORM risk_alert_internal._rescore_checked_columns(stream);
    PERFORM risk_alert_internal._notice_unless_held(stream) WHERE NOT customers AND num_nonnulls(party, identifier, free_text, address) > 0;
    PERFORM risk_alert_internal._warn_of_screen(stream, s.table_name::regclass, customers);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_sanctions_rules(text, text, text, text, text, text, bool, text, float8, text, text, text, text, text, text, text, text) IS
    'internal: see create_sanctions_rules()';

CREATE FUNCTION risk_alert.create_sanctions_rules(stream text, party text DEFAULT NULL, birth_date text DEFAULT NULL,
                                                  country text DEFAULT NULL, identifier text DEFAULT NULL, free_text text DEFAULT NULL,
                                                  customers bool DEFAULT false, name text DEFAULT 'sanctions',
                                                  threshold double precision DEFAULT 0.7, decision text DEFAULT 'deny',
                                                  status text DEFAULT 'active', lists text DEFAULT NULL,
                                                  embargo text DEFAULT NULL, iban text DEFAULT NULL, bic text DEFAULT NULL,
                                                  address text DEFAULT NULL)
    RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN ARRAY(SELECT * FROM risk_alert_internal._create_sanctions_rules(stream, party, birth_date, country, identifier, free_text,
                     customers, name, threshold, decision, status, lists, embargo, iban, bic, address, pg_catalog.current_setting('search_path')));
COMMENT ON FUNCTION risk_alert.create_sanctions_rules(text, text, text, text, text, text, bool, text, double precision, text, text, text, text, text, text, text) IS
    'creates the references and rules that check a stream against the loaded sanctions lists, and returns the names of the '
    'rules, which begin with `name`. `party` is the column or expression with the name to check. A certain hit gets `decision` '
    '(deny or review), and other hits wait for an analyst if the stream can hold a payment. A `birth_date` or `country` that '
    'contradicts the entry lowers a hit to review. `identifier` must match exactly, and `free_text` and `address` are '
    'searched for names, identifiers and embargoed countries. '
    '`lists` restricts the check to some lists, separated by commas. `embargo` names your list of country codes, against which '
    '`iban`, `bic` and `country` are checked. With `customers`, stored rows are compared too, now and after each load. See '
    'doc/sanctions.md';
REVOKE ALL ON FUNCTION risk_alert.create_sanctions_rules(text, text, text, text, text, text, bool, text, double precision, text, text, text, text, text, text, text)
    FROM PUBLIC;
