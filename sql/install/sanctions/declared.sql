-- Converts sanctions checks between the form of a file of rules and that of a definition.
--
-- A definition has the arguments of each check beside its references and rules, which users may have altered.  A file has the
-- arguments, and in "altered_references" and "altered_rules" the attributes that differ from the generated ones.  There, an empty
-- string removes an attribute, "and" is added to the match or condition, "threshold" replaces that of a match, and "dropped"
-- removes the object.

CREATE FUNCTION risk_alert_internal._altered(object jsonb, change jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_object_agg(a.key, CASE WHEN a.key NOT IN ('match', 'condition') THEN a.value ELSE to_jsonb(concat(
               CASE WHEN change ? a.key THEN CASE WHEN change ? 'and' THEN '(' || (change ->> a.key) || ')' ELSE change ->> a.key END
                    WHEN change ? 'threshold'
                    THEN regexp_replace(t[1], '[0-9.]+$', change ->> 'threshold') || substr(a.value #>> '{}', length(t[1]) + 1)
                    ELSE a.value #>> '{}' END,
               (SELECT string_agg(' AND (' || x || ')', '') FROM unnest(risk_alert_internal._conjuncts(change ->> 'and')) x))) END)
      FROM jsonb_each(object || COALESCE(change - '{and,threshold,dropped}'::text[], '{}')) a,
           risk_alert_internal._conjuncts(CASE WHEN change ? 'threshold' THEN object ->> 'match' END) t
     WHERE (a.value <> '""' OR a.key = 'reason') AND (change -> 'dropped' = 'true') IS NOT TRUE
$$;
COMMENT ON FUNCTION risk_alert_internal._altered(jsonb, jsonb) IS 'internal: a generated reference or rule with a user''s changes; NULL if dropped';

-- The inverse of _altered().  The generated texts are not canonical, so their conjuncts are compared without casts and parentheses.
CREATE FUNCTION risk_alert_internal._alteration(generated jsonb, stored jsonb) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    attribute CONSTANT text := CASE WHEN generated ? 'match' THEN 'match' ELSE 'condition' END;
    have CONSTANT text[] := risk_alert_internal._conjuncts(stored ->> attribute);
    have_keys CONSTANT text[] := ARRAY(SELECT risk_alert_internal._expression_outline(t) FROM unnest(have) t);
    keys text[] := ARRAY(SELECT risk_alert_internal._expression_outline(t) FROM unnest(risk_alert_internal._conjuncts(generated ->> attribute)) t);
    change jsonb := (SELECT COALESCE(jsonb_object_agg(key, COALESCE(s.value, CASE key WHEN 'priority' THEN '0' ELSE '""' END::jsonb)), '{}')
                       FROM jsonb_each(generated) g FULL JOIN jsonb_each(stored - '{owner,former_owner}'::text[]) s USING (key)
                      WHERE g.value IS DISTINCT FROM s.value);
    tuned jsonb := '{}';
BEGIN
    IF stored IS NULL THEN
        RETURN '{"dropped": true}';
    ELSIF keys[1] <> have_keys[1] AND rtrim(keys[1], '0123456789.') = rtrim(have_keys[1], '0123456789.') AND keys[1] ~ '>= [0-9.]+$' THEN
        tuned := jsonb_build_object('threshold', substring(have_keys[1], '[0-9.]+$')::float8);
        keys[1] := have_keys[1];
    END IF;
    IF keys <@ have_keys THEN
        change := (change - attribute) || tuned || jsonb_strip_nulls(jsonb_build_object('and', (
            SELECT string_agg(h.conjunct, ' AND ') FROM unnest(have, have_keys) h (conjunct, key) WHERE h.key <> ALL (keys))));
    END IF;
    RETURN NULLIF(change - CASE WHEN risk_alert_internal._expression_outline(generated ->> 'order_by')
                                     = risk_alert_internal._expression_outline(stored ->> 'order_by') THEN 'order_by' ELSE '' END, '{}');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alteration(jsonb, jsonb) IS 'internal: what users have changed in a generated reference or rule';

-- Uncertain hits wait for an analyst if the stream can hold a payment, or only has customers.
CREATE FUNCTION risk_alert_internal._uncertain_hits(c jsonb, holds bool, has_screen bool) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    RETURN CASE WHEN NOT c ? 'party' OR c @> '{"decision": "review"}' THEN '{}'::jsonb
                WHEN holds OR c @> '{"customers": true}' AND NOT has_screen THEN '{"uncertain_hits": "review"}'
                ELSE '{"uncertain_hits": "as_certain"}' END;
COMMENT ON FUNCTION risk_alert_internal._uncertain_hits(jsonb, bool, bool) IS 'internal: what a new check does with uncertain hits';

CREATE FUNCTION risk_alert_internal._implied_arguments(definition jsonb, c jsonb) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._uncertain_hits(
               c, (definition ->> 'review_within')::interval > '0' AND screen IS NOT NULL
                  AND (screen ?| '{decision_column,result_column}' OR definition ?| '{draft,paid,void,forced}'), screen IS NOT NULL)
      FROM (SELECT jsonb_strip_nulls(definition -> 'screen') WHERE jsonb_typeof(definition -> 'screen') = 'object') s (screen)
     RIGHT JOIN (SELECT) one ON true
$$;
COMMENT ON FUNCTION risk_alert_internal._implied_arguments(jsonb, jsonb) IS 'internal: the arguments of a check that follow from its stream';

CREATE FUNCTION risk_alert_internal._without_sanctions(definition jsonb) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    file jsonb := definition || '{"sanctions": []}';
    c jsonb;
    m record;
BEGIN
    FOR c IN SELECT jsonb_array_elements(definition -> 'sanctions') LOOP
        FOR m IN
            SELECT o.member, array_agg(o.name) AS names, jsonb_agg(jsonb_build_object('name', o.name) || a ORDER BY o.name COLLATE "C")
                       FILTER (WHERE a IS NOT NULL) AS altered
              FROM risk_alert_internal._sanctions_objects(definition, c) o,
                   risk_alert_internal._alteration(o.object, risk_alert_internal._named(definition -> o.member, o.name)) a
             GROUP BY o.member
        LOOP
            c := c || jsonb_strip_nulls(jsonb_build_object('altered_' || m.member, m.altered));
            file[m.member] := risk_alert_internal._except(file -> m.member, m.names);
        END LOOP;
        file['sanctions'] := file -> 'sanctions' || CASE WHEN c @> risk_alert_internal._implied_arguments(definition, c) THEN c - 'uncertain_hits' ELSE c END;
    END LOOP;
    RETURN file - ARRAY(SELECT k FROM unnest('{references,sanctions}'::text[]) k WHERE file -> k = '[]');
END
$$;
COMMENT ON FUNCTION risk_alert_internal._without_sanctions(jsonb) IS
    'internal: a definition whose sanctions checks are as in a file, without their references and rules';

-- Returns a check with canonical expressions, in which columns lack "event.".  Unless "strict", one that cannot be parsed
-- stays as it is, since it may use a reference that does not exist yet.
CREATE FUNCTION risk_alert_internal._canonical_check(s risk_alert.stream, c jsonb, path text, caller regrole, "strict" bool) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    a text;
BEGIN
    FOR a IN SELECT k FROM unnest(risk_alert_internal._expression_arguments('sanctions')) k WHERE c ? k LOOP
        PERFORM risk_alert_internal._check_length('condition', c ->> a);
        BEGIN
            c[a] := to_jsonb(risk_alert_internal._check_value(s.stream_id, (
                SELECT COALESCE(string_agg(CASE WHEN (t.kind, t.qualifier) = ('column', 'event') THEN substr(t.piece, strpos(t.piece, '.') + 1)
                                                ELSE t.piece END, '' ORDER BY t.place), '')
                  FROM risk_alert_internal._expression_pieces(c ->> a) t), path, caller));
        EXCEPTION WHEN OTHERS THEN
            IF "strict" OR NOT risk_alert_internal._blames_definition(SQLSTATE) THEN
                RAISE;
            END IF;
        END;
    END LOOP;
    RETURN c;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._canonical_check(risk_alert.stream, jsonb, text, regrole, bool) IS
    'internal: a sanctions check with canonical expressions';

-- Merges the generated references into a file's.  Each reference comes after those that it uses, and the file's own keep their order.
-- Otherwise the present order is kept, because _apply_references() would drop and recreate a reference that has moved.
CREATE FUNCTION risk_alert_internal._merge_references(own jsonb, generated jsonb, present jsonb) RETURNS jsonb
    LANGUAGE plpgsql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    places CONSTANT text[] := ARRAY(SELECT r ->> 'name' FROM jsonb_array_elements(present) r);
    merged jsonb := '[]';
    next record;
BEGIN
    WHILE own || generated <> '[]' LOOP
        SELECT x.r, x.n INTO next
          FROM (SELECT own -> 0, 0 WHERE own <> '[]' UNION ALL SELECT * FROM jsonb_array_elements(generated) WITH ORDINALITY) x (r, n)
         ORDER BY EXISTS (SELECT FROM jsonb_array_elements(own || generated) o
                           WHERE o <> x.r AND strpos(x.r::text, o ->> 'name') > 0
                             AND risk_alert_internal._mentions_reference(o ->> 'name', x.r ->> 'match', x.r ->> 'order_by')),
                  array_position(places, x.r ->> 'name'), x.n
         LIMIT 1;
        merged := merged || next.r;
        IF next.n = 0 THEN
            own := own - 0;
        ELSE
            generated := generated - (next.n::int - 1);
        END IF;
    END LOOP;
    RETURN merged;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._merge_references(jsonb, jsonb, jsonb) IS 'internal: a file''s references with the generated ones';

-- Adds the generated references and rules to a definition whose "sanctions" are as in a file.  "path" is NULL if their
-- expressions are canonical.
CREATE FUNCTION risk_alert_internal._with_sanctions(s risk_alert.stream, wanted jsonb, path text, caller regrole) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    here CONSTANT jsonb := risk_alert_internal._definition(s.stream_id);
    checks jsonb := '[]';
    generated jsonb := '{"references": [], "rules": []}';
    c jsonb;
    typed jsonb;
    o record;
BEGIN
    FOR c IN SELECT x FROM jsonb_array_elements(NULLIF(wanted -> 'sanctions', 'null')) x LOOP
        c := risk_alert_internal._checked_sanctions(s, c);
        IF path IS NOT NULL THEN
            typed := c;
            c := risk_alert_internal._canonical_check(s, typed, path, caller, false);
            PERFORM risk_alert_internal._note_spellings(s.stream_id, c, typed);
        END IF;
        checks := checks || (risk_alert_internal._implied_arguments(wanted, c) || c);
    END LOOP;
    IF checks = '[]' THEN
        RETURN wanted - 'sanctions';
    END IF;
    PERFORM risk_alert_internal._check_names('sanctions check', ARRAY(SELECT x ->> 'name' FROM jsonb_array_elements(checks) x), 32);
    wanted := jsonb_build_object('key', here -> 'key', 'references', '[]'::jsonb, 'rules', '[]'::jsonb) || wanted
              || jsonb_build_object('sanctions', checks);

    FOR c IN SELECT x FROM jsonb_array_elements(checks) x LOOP
        PERFORM risk_alert_internal._check_sanctions_lists(s, c, checks, false)
          WHERE c - '{altered_references,altered_rules}'::text[] IS DISTINCT FROM risk_alert_internal._named(here -> 'sanctions', c ->> 'name');
        FOR o IN
            WITH before AS MATERIALIZED (
                SELECT b.member, b.name, stored, risk_alert_internal._altered(b.object, risk_alert_internal._alteration(b.object, stored)) AS object
                  FROM risk_alert_internal._named(here -> 'sanctions', c ->> 'name') old, risk_alert_internal._sanctions_objects(here, old) b,
                       risk_alert_internal._named(here -> b.member, b.name) stored
                 WHERE old IS NOT NULL)
            SELECT member, name, g.object IS NULL AS is_unknown, risk_alert_internal._altered(g.object, a.change) AS object, b.object AS before, b.stored
              FROM risk_alert_internal._sanctions_objects(wanted, c) WITH ORDINALITY g
              FULL JOIN (SELECT m, x ->> 'name', x FROM unnest('{references,rules}'::text[]) m, jsonb_array_elements(c -> ('altered_' || m)) x)
                        a (member, name, change) USING (member, name)
              LEFT JOIN before b USING (member, name)
             ORDER BY g.ordinality
        LOOP
            IF o.is_unknown THEN
                RAISE undefined_object USING MESSAGE = format('sanctions check "%s" has no %s "%s"', c ->> 'name', rtrim(o.member, 's'), o.name),
                    HINT = format('Remove it from "altered_%s".', o.member);
            END IF;
            CONTINUE WHEN o.object IS NULL;
            IF risk_alert_internal._named(wanted -> o.member || (generated -> o.member), o.name) IS NOT NULL THEN
                RAISE duplicate_object USING MESSAGE = format('%s "%s" of stream "%s" exists already', rtrim(o.member, 's'), o.name, s.name),
                    HINT = 'Choose another name for the sanctions check.';
            END IF;
            PERFORM risk_alert_internal._check_new_name('reference', quote_ident(o.name)), risk_alert_internal._identifier('reference', quote_ident(o.name));
            generated[o.member] := generated -> o.member || (o.object || (
                -- keep the stored texts where the same is generated, so that applying them changes nothing
                SELECT COALESCE(jsonb_object_agg(a, o.stored -> a), '{}') FROM unnest('{match,order_by,condition}'::text[]) a
                 WHERE o.object -> a = o.before -> a));
        END LOOP;
    END LOOP;
    RETURN wanted || jsonb_build_object(
        'sanctions', (SELECT jsonb_agg(x - '{altered_references,altered_rules}'::text[] ORDER BY x ->> 'name' COLLATE "C") FROM jsonb_array_elements(checks) x),
        'references', risk_alert_internal._merge_references(wanted -> 'references', generated -> 'references', here -> 'references'),
        'rules', wanted -> 'rules' || (generated -> 'rules'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._with_sanctions(risk_alert.stream, jsonb, text, regrole) IS
    'internal: a definition with the references and rules of its sanctions checks';

-- Completes the declarations when a definition has been applied, in place of "before".  Only now can arguments that use new
-- references be made canonical.  A definition of an earlier version has the rules of its checks, but not their arguments.
CREATE FUNCTION risk_alert_internal._settle_sanctions(s risk_alert.stream, before jsonb, wanted jsonb, path text, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    typed jsonb;
    c jsonb;
BEGIN
    PERFORM risk_alert_internal._migrate_sanctions(s) WHERE before ? 'sanctions' AND NOT wanted ? 'sanctions';
    FOR typed IN SELECT jsonb_array_elements(wanted -> 'sanctions') EXCEPT SELECT jsonb_array_elements(before -> 'sanctions') LOOP
        c := risk_alert_internal._canonical_check(s, typed, path, caller, false);
        UPDATE risk_alert.declaration d SET arguments = c - 'name' WHERE (d.stream_id, d.member, d.name) = (s.stream_id, 'sanctions', c ->> 'name');
        PERFORM risk_alert_internal._note_spellings(s.stream_id, c, typed - ARRAY(SELECT k FROM jsonb_object_keys(c) k WHERE c -> k = typed -> k));
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._settle_sanctions(risk_alert.stream, jsonb, jsonb, text, regrole) IS
    'internal: stores the arguments of changed sanctions checks in canonical form';

-- Removes the arguments whose references have all been dropped, and the checks that have none left.
CREATE FUNCTION risk_alert_internal._prune_sanctions(of_stream int) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH used AS MATERIALIZED (
        SELECT c ->> 'name' AS name, o.main, o.name = o.main || '_country' AS is_country
          FROM risk_alert_internal._declarations(of_stream) definition, jsonb_array_elements(definition -> 'sanctions') c,
               risk_alert_internal._sanctions_objects(definition, c) o
         WHERE o.member = 'references' AND EXISTS (SELECT FROM risk_alert.reference r WHERE (r.stream_id, r.name::text) = (of_stream, o.name)))
    UPDATE risk_alert.declaration d SET arguments = d.arguments - ARRAY(
        SELECT f.argument
          FROM (VALUES ('party', ''), ('birth_date', ''), ('country', ''), ('uncertain_hits', ''), ('identifier', '_identifier'), ('free_text', '_text'),
                       ('address', '_address'), ('embargo', '_embargo'), ('iban', '_embargo'), ('bic', '_embargo'), ('country', '_embargo')) f (argument, suffix)
          LEFT JOIN used u ON u.main = COALESCE(d.arguments ->> 'adds_to', d.name) || f.suffix OR (f.argument, u.name, u.is_country) = ('embargo', d.name, true)
         GROUP BY f.argument HAVING count(u.name) = 0)
     WHERE (d.stream_id, d.member) = (of_stream, 'sanctions');
    DELETE FROM risk_alert.declaration d
     WHERE (d.stream_id, d.member) = (of_stream, 'sanctions') AND NOT d.arguments ?| '{party,identifier,free_text,address,embargo}'
$$;
COMMENT ON FUNCTION risk_alert_internal._prune_sanctions(int) IS 'internal: forgets the parts of sanctions checks that users have dropped';
