-- Generates the references and rules of sanctions checks again, as create_sanctions_rules() would now.  They are altered in place,
-- so they keep their clearances, their statistics and what users have changed.

-- Returns the alterations of the rules of check "new", which replaces "old".  A new rule follows the main rule of its field.  If
-- users have restricted that to some rows, the new rule begins in shadow, since it would otherwise hold the other rows too.
CREATE FUNCTION risk_alert_internal._inherited_changes(file jsonb, old jsonb, new jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    altered CONSTANT jsonb := jsonb_path_query_array(file, '$.sanctions[*].altered_rules[*]');
    changes jsonb := '[]';
    change jsonb;
    main jsonb;
    o record;
BEGIN
    FOR o IN SELECT n.*, b.object AS before FROM risk_alert_internal._sanctions_objects(file, new) n
               LEFT JOIN risk_alert_internal._sanctions_objects(file, old) b USING (member, name) WHERE member = 'rules'
    LOOP
        change := COALESCE(risk_alert_internal._named(altered, o.name), jsonb_build_object('name', o.name));
        main := risk_alert_internal._named(altered, o.main);
        -- the rule for uncertain hits always follows the main rule, since these would pass without it
        IF o.name = o.main || '_possible' AND (o.before IS NULL OR change ? 'dropped') THEN
            change := (change - 'dropped') || jsonb_strip_nulls(jsonb_build_object(
                'dropped', main -> 'dropped', 'and', main -> 'and', 'entity', main -> 'entity', 'status', main -> 'status'));
        ELSIF o.name = o.main || '_possible' THEN
            change := (change - '{status,decision}'::text[]) || jsonb_strip_nulls(jsonb_build_object('status', main -> 'status'));
        ELSIF o.before IS NULL AND main ?| '{and,condition,dropped}' AND o.object ->> 'status' = 'active' THEN
            RAISE WARNING 'rule "%" is created in shadow, since rule "%" applies only to some rows', o.name, o.main
                USING HINT = 'Add the same restriction with risk_alert.alter_rule(), and make it active.';
            change := change || jsonb_strip_nulls(jsonb_build_object('status', 'shadow', 'entity', main -> 'entity'));
        ELSIF o.before IS NULL THEN
            change := change || jsonb_strip_nulls(jsonb_build_object('entity', main -> 'entity', 'status',
                                                  CASE WHEN o.object ->> 'status' = COALESCE(new ->> 'status', 'active') THEN main -> 'status' END));
        END IF;
        IF change ? 'condition' AND o.object -> 'condition' <> o.before -> 'condition' THEN
            RAISE WARNING 'rule "%" keeps its condition, since that is not as create_sanctions_rules() makes it', o.name
                USING HINT = format('SELECT risk_alert.alter_rule(%L, %L, condition => %L)', file ->> 'stream', o.name, o.object ->> 'condition');
        END IF;
        changes := changes || CASE WHEN change - 'name' = '{}' THEN '[]' ELSE change END;
    END LOOP;
    RETURN changes;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._inherited_changes(jsonb, jsonb, jsonb) IS 'internal: see upgrade_sanctions_rules()';

CREATE FUNCTION risk_alert_internal._upgrade_sanctions_rules(stream text, lists text, id text, ticket bigint) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    here jsonb;
    file jsonb;
    chosen int[];       -- positions in member "sanctions"
    n int;
    c jsonb;
    x jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream', stream);
    s := risk_alert_internal._lock_stream(stream);
    here := risk_alert_internal._with_old_sanctions(s);
    file := risk_alert_internal._without_sanctions(here);
    SELECT array_agg(e.place - 1), count(DISTINCT COALESCE(e.o ->> 'lists', '')) FILTER (WHERE e.o ?| '{party,identifier,free_text,address}')
      INTO chosen, n FROM jsonb_array_elements(here -> 'sanctions') WITH ORDINALITY e (o, place)
     WHERE id IS NULL OR id = COALESCE(e.o ->> 'adds_to', e.o ->> 'name');
    IF chosen IS NULL THEN
        RAISE undefined_object USING MESSAGE = format('stream "%s" has no such sanctions check', stream),
            HINT = format('SELECT risk_alert.export_rules(%L)', stream);
    ELSIF lists IS NOT NULL AND id IS NULL AND n > 1 THEN
        RAISE invalid_parameter_value USING MESSAGE = format('the checks of stream "%s" use different lists', stream),
            HINT = 'Pass the "name" of the check whose lists are to change.';
    END IF;
    PERFORM risk_alert_internal._check_sanctions_lists(s, risk_alert_internal._checked_sanctions(s, jsonb_build_object('lists', lists, 'party', '')), NULL, true);

    FOREACH n IN ARRAY chosen LOOP
        c := (file -> 'sanctions' -> n) - 'version';
        c := c || risk_alert_internal._uncertain_hits(c, risk_alert_internal._holds_payments(stream), risk_alert_internal._has_screen(stream));
        IF c ->> 'uncertain_hits' = 'as_certain' AND here -> 'sanctions' -> n ->> 'uncertain_hits' <> 'as_certain' THEN
            c['uncertain_hits'] := '"deny"';
        END IF;
        IF lists IS NOT NULL AND c ?| '{party,identifier,free_text,address}' THEN
            c['lists'] := to_jsonb(lists);
        END IF;
        FOR x IN SELECT jsonb_array_elements(c -> 'altered_references') LOOP
            -- a restriction of another form would go on excluding lists that the caller asks for
            IF lists IS NOT NULL AND (x ? 'match' OR EXISTS (
                SELECT FROM risk_alert_internal._expression_tokens(x ->> 'and') t, generate_subscripts(t, 1) i
                 WHERE t[i] = format('%I.list', x ->> 'name') AND '=' IN (t[i - 1], t[i + 1]))) THEN
                RAISE feature_not_supported USING MESSAGE = format('cannot change the lists of reference "%s"', x ->> 'name'),
                    DETAIL = 'Its match is not as create_sanctions_rules() makes it.', HINT = 'Change the match with risk_alert.alter_reference().';
            ELSIF x ?| '{match,order_by}' AND here -> 'sanctions' -> n ? 'version' THEN
                RAISE WARNING 'reference "%" is left as it is, since it is not as create_sanctions_rules() makes it', x ->> 'name'
                    USING HINT = 'Change it with risk_alert.alter_reference() if it should use version 4 of name_score().';
            END IF;
        END LOOP;
        file['sanctions'][n] := c || jsonb_build_object('altered_rules', risk_alert_internal._inherited_changes(file, here -> 'sanctions' -> n, c));
    END LOOP;
    PERFORM risk_alert_internal._notice_unless_held(stream);
    RETURN risk_alert_internal._put_sanctions(s, file, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._upgrade_sanctions_rules(text, text, text, bigint) IS 'internal: see upgrade_sanctions_rules()';

CREATE FUNCTION risk_alert.upgrade_sanctions_rules(stream text, lists text DEFAULT NULL, name text DEFAULT NULL) RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._upgrade_sanctions_rules(stream, lists, name, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.upgrade_sanctions_rules(text, text, text) IS
    'moves a stream''s sanctions checks, or only the one called `name`, to what create_sanctions_rules() makes today. '
    'Uncertain hits then wait for an analyst if the stream can hold a payment, and are otherwise denied. `lists` sets '
    'which lists the checks use. Returns the names of the new rules. See doc/sanctions.md';
REVOKE ALL ON FUNCTION risk_alert.upgrade_sanctions_rules(text, text, text) FROM PUBLIC;
