-- Brings the definitions that create_sanctions_rules() has made earlier up to what it would make now.
--
-- The references and rules are altered in place, so they keep their clearances, their statistics and what users have changed.

-- Returns the status for a new rule that complements the reference's rule "u".  If users have restricted u to some
-- rows, the new rule begins in shadow, since it would otherwise hold the other rows too.
CREATE FUNCTION risk_alert_internal._status_beside(r risk_alert.stream_references, u risk_alert.rules, new_rule text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    relation CONSTANT regclass := (SELECT s.table_name FROM risk_alert.streams s WHERE s.stream = r.stream);
BEGIN
    IF NOT EXISTS (SELECT FROM pg_attribute a
                    WHERE a.attrelid = relation AND a.attname <> ALL (risk_alert_internal._event_columns(relation, r.match, r.order_by))
                      AND ARRAY[quote_ident(a.attname), 'event.' || quote_ident(a.attname)]
                          && risk_alert_internal._expression_names(u.condition)) THEN
        RETURN u.status;
    ELSIF NOT EXISTS (SELECT FROM risk_alert.rules t WHERE (t.stream, t.rule) = (r.stream, new_rule)) THEN
        RAISE WARNING 'rule "%" is created in shadow, since rule "%" applies only to some rows', new_rule, u.rule
            USING DETAIL = 'So are the other new rules of this check.',
                  HINT = 'Add the same restriction with risk_alert.alter_rule(), and make them active.';
    END IF;
    RETURN 'shadow';
END
$$;
COMMENT ON FUNCTION risk_alert_internal._status_beside(risk_alert.stream_references, risk_alert.rules, text) IS
    'internal: see upgrade_sanctions_rules()';

-- Removes what _only_lists() has added to a match.  A restriction of another form is refused, since it would go on excluding
-- lists that the caller asks for.
CREATE FUNCTION risk_alert_internal._without_lists(reference name, match text) RETURNS text
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    named CONSTANT text[] := risk_alert_internal._named_lists(match);
    literals CONSTANT text := (SELECT string_agg(format('%L::text', n), ', ') FROM unnest(named) n);
    compared text;
BEGIN
    FOREACH compared IN ARRAY ARRAY[literals, format('ANY (ARRAY[%s])', literals), format('ANY (%L::text[])', named)] LOOP
        match := replace(match, format(' AND (%I.list = %s)', reference, compared), '');
    END LOOP;
    IF EXISTS (SELECT FROM risk_alert_internal._expression_tokens(match) t, generate_subscripts(t, 1) i
                WHERE t[i] = format('%I.list', reference) AND '=' IN (t[i - 1], t[i + 1])) THEN
        RAISE feature_not_supported USING MESSAGE = format('cannot change the lists of reference "%s"', reference),
            DETAIL = 'Its match names them in another way than create_sanctions_rules() does.',
            HINT = 'Change the match with risk_alert.alter_reference().';
    END IF;
    RETURN match;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._without_lists(name, text) IS 'internal: see upgrade_sanctions_rules()';

-- Upgrades one reference and its rules, and returns the names of the rules that it creates
CREATE FUNCTION risk_alert_internal._upgrade_reference(r risk_alert.stream_references, lists text) RETURNS SETOF text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    call CONSTANT text := 'risk_alert.name_score(';
    end_of_old_call CONSTANT text := format(', %I.name, 2)', r.reference);
    end_of_call CONSTANT text := format(', %I.name, 4)', r.reference);
    end_of_call_3 CONSTANT text := format(', %I.name, 3)', r.reference);
    match text := replace(replace(r.match, end_of_old_call, end_of_call), end_of_call_3, end_of_call);
    order_by text := replace(replace(r.order_by, end_of_old_call, end_of_call), end_of_call_3, end_of_call);
    comparison CONSTANT risk_alert_internal._sanctions_parts :=
        (SELECT p FROM risk_alert_internal._sanctions_parts p WHERE (p.stream, p.reference) = (r.stream, r.reference));
    party CONSTANT text := comparison.operand;
    customers CONSTANT bool := risk_alert_internal._calls(match, 'rescan_on_load');
    kind CONSTANT text := comparison.field;
    by_name CONSTANT bool := kind IS NOT DISTINCT FROM 'name';
    u risk_alert.rules := (SELECT t FROM risk_alert.rules t WHERE (t.stream, t.rule) = (r.stream, r.reference));
    entity CONSTANT text := (SELECT string_agg(quote_ident(k), ', ') FROM unnest(u.entity) k);
BEGIN
    IF comparison.part IS NOT NULL THEN
        IF lists IS NOT NULL THEN
            match := risk_alert_internal._without_lists(r.reference, match)
                     || risk_alert_internal._only_lists(quote_ident(r.reference), lists);
        END IF;
        PERFORM risk_alert.alter_reference(r.stream, quote_ident(r.reference), match => match) WHERE match <> r.match;
        RETURN;
    ELSIF u.rule IS NULL OR (NOT by_name AND risk_alert_internal._calls(match, 'name_score')) THEN
        RAISE WARNING 'reference "%" is left as it is, since it is not as create_sanctions_rules() makes it', r.reference
            USING HINT = 'Change it with risk_alert.alter_reference() if it should use version 4 of name_score(), '
                         'or other lists.';
        RETURN;
    ELSIF strpos(r.match, end_of_old_call) > 0 THEN
        order_by := replace(order_by, call || party || end_of_call || ' DESC',
                            risk_alert_internal._certain_hit(party, r.reference) || ' DESC, ' || call || party || end_of_call || ' DESC');
    END IF;
    IF kind IS NOT NULL AND NOT EXISTS (SELECT FROM risk_alert_internal._expression_terms(match) t
                                         WHERE t.name = 'name_grade' AND cardinality(t.arguments) = 4) THEN
        IF by_name THEN
            match := replace(replace(match, format(' AND (%s <> ''none''::text)', risk_alert_internal._grade_call(party, r.reference)), ''),
                             format('(NOT %I.weak)', r.reference), format('(%s)', risk_alert_internal._strong_alias(party, r.reference)));
        END IF;
        match := match || ' AND ' || risk_alert_internal._is_hit(party, r.reference, kind);
    END IF;
    IF lists IS NOT NULL THEN
        match := risk_alert_internal._without_lists(r.reference, match) || risk_alert_internal._only_lists(quote_ident(r.reference), lists);
    END IF;
    IF match <> r.match THEN
        PERFORM risk_alert.alter_reference(r.stream, quote_ident(r.reference), match => match, order_by => order_by);
    END IF;
    IF by_name THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._route_uncertain_hits(r.stream, r.reference, party, customers, 'pg_catalog');
    END IF;
    IF kind IS NOT NULL AND NOT EXISTS (SELECT FROM risk_alert.rules t WHERE (t.stream, t.rule) = (r.stream, r.reference || '_script')) THEN
        RETURN NEXT risk_alert_internal._add_script_rule(r.stream, r.reference, party, NOT by_name, customers,
                        risk_alert_internal._status_beside(r, u, r.reference || '_script'), entity, 'pg_catalog');
    END IF;
    IF kind IS NOT NULL AND comparison.threshold IS NOT NULL THEN
        RETURN QUERY SELECT * FROM risk_alert_internal._add_part_rules(ROW(
            r.stream, r.reference, kind, party, comparison.threshold,
            concat('@.delisted_at IS NULL', CASE WHEN customers THEN ' AND risk_alert.rescan_on_load()' END,
                   risk_alert_internal._only_lists('@', COALESCE(lists, NULLIF(array_to_string(risk_alert_internal._named_lists(r.match), ','), '')))),
            customers, risk_alert_internal._status_beside(r, u, r.reference || '_dismissed'), entity, 'pg_catalog'));
    END IF;
    FOR u IN SELECT * FROM risk_alert.rules t
              WHERE t.stream = r.stream AND t.rule IN (r.reference, r.reference || '_doubtful') AND (t.decision, t.priority) = ('review', 0)
    LOOP
        PERFORM risk_alert.alter_rule(r.stream, u.rule, condition => format('(%s) AND risk_alert.at_least()', u.condition),
                                      priority => 1000);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._upgrade_reference(risk_alert.stream_references, text) IS
    'internal: see upgrade_sanctions_rules()';

CREATE FUNCTION risk_alert.upgrade_sanctions_rules(stream text, lists text DEFAULT NULL, name text DEFAULT NULL) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    chosen CONSTANT risk_alert.stream_references[] := ARRAY(
        SELECT t FROM risk_alert.stream_references t
         WHERE t.stream = $1 AND t.table_name = 'risk_alert.sanctioned_names'
           AND ($3 IS NULL OR (t.reference ^@ $3 AND substr(t.reference, length($3) + 1)
                                                     ~ '^(_identifier|(_text|_address)?(_part|_word|_mention|_dismissed)?)$'))
         ORDER BY t.reference);
    created text[] := '{}';
    r risk_alert.stream_references;
BEGIN
    PERFORM risk_alert_internal._not_null('stream', stream);
    IF cardinality(chosen) = 0 THEN
        RAISE undefined_object USING MESSAGE = format('stream "%s" has no such sanctions check, or does not exist', stream),
            HINT = 'SELECT stream, reference FROM risk_alert.stream_references WHERE table_name = ''risk_alert.sanctioned_names''';
    ELSIF lists IS NOT NULL AND name IS NULL
          AND (SELECT count(DISTINCT risk_alert_internal._named_lists(t.match)) FROM unnest(chosen) t) > 1 THEN
        RAISE invalid_parameter_value USING MESSAGE = format('the checks of stream "%s" use different lists', stream),
            HINT = 'Pass the "name" of the check whose lists are to change.';
    END IF;
    FOREACH r IN ARRAY chosen LOOP
        created := created || ARRAY(SELECT * FROM risk_alert_internal._upgrade_reference(r, lists));
    END LOOP;
    created := created || ARRAY(SELECT c.* FROM unnest(chosen) t,
                                              risk_alert_internal._add_country_rules($1, regexp_replace(t.reference, '_text$', ''), NULL, NULL) c);
    PERFORM risk_alert_internal._notice_unless_held(stream);
    RETURN created;
END
$$;
COMMENT ON FUNCTION risk_alert.upgrade_sanctions_rules(text, text, text) IS
    'moves a stream''s sanctions checks, or only the one called `name`, to what create_sanctions_rules() makes today. Uncertain hits then wait '
    'for an analyst if the stream can hold a payment, and are otherwise denied. `lists` sets which lists the checks use. '
    'Clearances stay. Returns the names of the new rules. See doc/sanctions.md';
REVOKE ALL ON FUNCTION risk_alert.upgrade_sanctions_rules(text, text, text) FROM PUBLIC;
