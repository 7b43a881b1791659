-- Sets up the references and rules that screen a stream against sanctioned_names.  They are ordinary definitions, made
-- with the caller's privileges, so approval, versions and exports apply to them.

CREATE FUNCTION risk_alert.rescan_on_load() RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN true;
COMMENT ON FUNCTION risk_alert.rescan_on_load() IS
    'returns true. In the match of a reference to sanctioned_names, it has the stream''s stored rows compared with each '
    'change of the lists';
REVOKE ALL ON FUNCTION risk_alert.rescan_on_load() FROM PUBLIC;

-- In a match, a bare column could also be one of sanctioned_names
CREATE FUNCTION risk_alert_internal._event_operand(argument text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(CASE WHEN btrim(argument) ~ '^(("[^"]*")+|[^]["''().,:|+*/[:space:]-]+)$' THEN 'event.%s' ELSE '(%s)' END,
                  btrim(argument))
$$;
COMMENT ON FUNCTION risk_alert_internal._event_operand(text) IS 'internal: a column or expression of the event, as a match has it';

CREATE FUNCTION risk_alert_internal._event_columns(relation regclass, match text, order_by text) RETURNS name[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT ARRAY(SELECT a.attname FROM pg_attribute a, risk_alert_internal._expression_tokens(concat(match, ' ', order_by)) tokens
                  WHERE a.attrelid = relation AND 'event.' || quote_ident(a.attname) = ANY (tokens) ORDER BY a.attnum)
$$;
COMMENT ON FUNCTION risk_alert_internal._event_columns(regclass, text, text) IS 'internal: the event''s columns that a reference reads';

-- Only a bare column's type is known here; the match refuses a wrong expression by itself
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
    ELSIF strpos(argument, '||') > 0 AND argument !~* 'coalesce' THEN
        RAISE WARNING '% is not checked if one of its parts is NULL', parameter
            USING HINT = 'Join the parts with the function concat_ws instead of ||.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_operand(regclass, text, text) IS
    'internal: refuses an argument of create_sanctions_rules() that would match nothing';

-- A rule that denies outranks rules that approve.  One that asks for a review must not outrank a score that denies.
CREATE FUNCTION risk_alert_internal._add_sanctions_rule(stream text, name text, reference text, condition text, decision text,
                                                        severity text, reason text, status text, entity text, path text)
    RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._create_rule(
               stream, name, format('%s.entry IS NOT NULL%s', reference, ' AND ' || condition),
               CASE decision WHEN 'deny' THEN 100 ELSE 0 END, severity,
               format(reason, format('{%1$s.name}, entry {%1$s.entry} of list {%1$s.list}', reference)), status, 100, decision,
               CASE decision WHEN 'deny' THEN 1000 ELSE 0 END, NULL, entity, NULL, path, risk_alert_internal._ticket());
    SELECT name
$$;
COMMENT ON FUNCTION risk_alert_internal._add_sanctions_rule(text, text, text, text, text, text, text, text, text, text) IS
    'internal: creates a rule that fires if a reference finds an entry, and returns its name';

CREATE FUNCTION risk_alert_internal._create_sanctions_rules(stream text, party text, birth_date text, country text, identifier text,
                                                            free_text text, customers bool, id text, threshold float8,
                                                            decision text, status text, path text)
    RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    names CONSTANT regclass := 'risk_alert.sanctioned_names';
    -- @ stands for the reference
    listed text := '@.delisted_at IS NULL' || CASE WHEN customers THEN ' AND risk_alert.rescan_on_load()' ELSE '' END;
    same_birth text := 'risk_alert.birth_date_agrees(' || risk_alert_internal._event_operand(birth_date)
                       || format(', %I.birth_dates)', id);
    same_country text := 'risk_alert.country_agrees(' || risk_alert_internal._event_operand(country)
                         || format('::text, %I.countries)', id);
    -- people move, so an agreeing date of birth outweighs the country
    doubt text := NULLIF(concat_ws(' OR ', same_birth || ' IS FALSE',
                                   same_country || concat(' IS FALSE', ' AND ' || same_birth || ' IS NOT TRUE')), '');
    -- a hit is cleared only for the name, the date of birth and the country that were checked
    detail CONSTANT text := ' AND risk_alert.part_of_hit(concat_ws('', ''%s))';
    details text := concat(', NULLIF(to_jsonb(' || risk_alert_internal._event_operand(birth_date) || ') #>> ''{}'', '''')',
                           ', NULLIF(' || risk_alert_internal._event_operand(country) || '::text, '''')');
    score text;
    ref text;
    entity text;
    screen text;        -- its arguments
    s record;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,customers,name,threshold,decision,status', stream, customers::text, id,
                                          threshold::text, decision, status);
    IF num_nonnulls(party, identifier, free_text) = 0 OR (party IS NULL AND doubt IS NOT NULL) THEN
        RAISE invalid_parameter_value USING MESSAGE = 'no column with a name was given', HINT = 'Pass it as the argument party.';
    ELSIF threshold NOT BETWEEN 0.5 AND 1 THEN
        RAISE invalid_parameter_value USING MESSAGE = 'threshold must be between 0.5 and 1';
    ELSIF decision NOT IN ('deny', 'review') THEN
        RAISE invalid_parameter_value USING MESSAGE = 'decision must be deny or review', DETAIL = 'Other decisions raise no alert.';
    END IF;
    SELECT * INTO s FROM risk_alert.streams t WHERE t.stream = _create_sanctions_rules.stream;
    entity := (SELECT string_agg(quote_ident(k), ', ') FROM unnest(COALESCE(s.entity, s.key)) k WHERE customers);
    PERFORM risk_alert_internal._check_operand(s.table_name::regclass, a.parameter, a.argument)
       FROM unnest('{party,birth_date,country,identifier,free_text}'::text[],
                   ARRAY[party, birth_date, country, identifier, free_text]) a (parameter, argument);

    IF party IS NOT NULL THEN
        ref := quote_ident(id);
        score := format('risk_alert.name_score(%s::text, %s.name, 2)', risk_alert_internal._event_operand(party), ref);
        PERFORM risk_alert_internal._create_reference(stream, ref, names,
            format('%s >= %s AND %s AND (NOT %s.weak%s)%s', score, threshold, replace(listed, '@', ref), ref, ' OR ' || same_birth,
                   CASE WHEN details <> '' THEN format(detail, details) END),
            concat('(' || doubt || '), ', score, ' DESC'), NULL, path, risk_alert_internal._ticket());
        RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id, ref, 'NOT (' || doubt || ')', decision, 'critical',
                                                            'name like %s', status, entity, path);
        IF doubt IS NOT NULL THEN
            RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id || '_doubtful', ref, '(' || doubt || ')', 'review', 'medium',
                'name like %s, but the date of birth or the country differs', status, entity, path);
        END IF;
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
    IF free_text IS NOT NULL THEN
        ref := quote_ident(id || '_text');
        score := format('risk_alert.name_score_in_text(%s::text, %s.name)', risk_alert_internal._event_operand(free_text), ref);

        -- many ships are called by a first name, which resembles a word of many texts
        PERFORM risk_alert_internal._create_reference(stream, ref, names,
            format('%s >= %s AND %s AND NOT %4$s.weak '
                   'AND (%4$s.kind IS DISTINCT FROM ''vessel'' OR %4$s.name LIKE ''%% %%'' OR %1$s = 1)',
                   score, threshold, replace(listed, '@', ref), ref),
            score || ' DESC', NULL, path, risk_alert_internal._ticket());
        RETURN NEXT risk_alert_internal._add_sanctions_rule(stream, id || '_text', ref, NULL, 'review', 'high', 'text mentions %s',
                                                            status, entity, path);
    END IF;

    SELECT encode(g.tgargs, 'escape') INTO screen FROM pg_trigger g
     WHERE g.tgrelid = s.table_name::regclass AND g.tgfoid = 'risk_alert.screen()'::regprocedure;
    -- an UPDATE can put a listed name into a row that has passed, or give a cleared name to another entity
    PERFORM risk_alert.alter_stream(s.stream, rescore => string_agg(DISTINCT quote_ident(c), ', '))
       FROM risk_alert.stream_references r,
            unnest(s.rescore::name[] || risk_alert_internal._event_columns(s.table_name::regclass, r.match, r.order_by)
                   || ARRAY(SELECT a.attname FROM pg_attribute a
                             WHERE a.attrelid = s.table_name::regclass AND a.attname = ANY (s.entity::name[]))) c
      WHERE r.stream = s.stream AND r.table_name::regclass = names;
    IF NOT customers AND screen IS NULL THEN
        RAISE NOTICE 'stream "%" has no screen, so a hit raises an alert but stops nothing', stream
            USING HINT = format('SELECT risk_alert.add_screen(%L, on_deny => ''error'', on_failure => ''closed'')', stream);
    END IF;
    IF screen !~ 'on_failure *= *(closed|review)' THEN
        RAISE WARNING 'the screen of stream "%" lets a row pass if its name cannot be compared', stream
            USING HINT = 'Drop the screen, and add it again with "on_failure => ''closed''".';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_sanctions_rules(text, text, text, text, text, text, bool, text, float8, text, text, text) IS
    'internal: see create_sanctions_rules()';

CREATE FUNCTION risk_alert.create_sanctions_rules(stream text, party text DEFAULT NULL, birth_date text DEFAULT NULL,
                                                  country text DEFAULT NULL, identifier text DEFAULT NULL, free_text text DEFAULT NULL,
                                                  customers bool DEFAULT false, name text DEFAULT 'sanctions',
                                                  threshold double precision DEFAULT 0.7, decision text DEFAULT 'deny',
                                                  status text DEFAULT 'active')
    RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN ARRAY(SELECT * FROM risk_alert_internal._create_sanctions_rules(stream, party, birth_date, country, identifier, free_text,
                     customers, name, threshold, decision, status, pg_catalog.current_setting('search_path')));
COMMENT ON FUNCTION risk_alert.create_sanctions_rules(text, text, text, text, text, text, bool, text, double precision, text, text) IS
    'creates the references and rules that check a stream against the loaded sanctions lists, and returns the names of the '
    'rules, which begin with `name`. `party` is the column or expression with the name to check. A `birth_date` or `country` '
    'that contradicts the entry lowers a hit from `decision` (deny or review) to review. `identifier` must match exactly, and '
    '`free_text` is searched for names. With `customers`, stored rows are compared too, now and after each load. See doc/sanctions.md';
REVOKE ALL ON FUNCTION risk_alert.create_sanctions_rules(text, text, text, text, text, text, bool, text, double precision, text, text)
    FROM PUBLIC;
