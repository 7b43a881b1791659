-- Whole rule sets: their text form for storage elsewhere, comparisons, and earlier states.

-- Converts a feature of a definition to the arguments of create_feature().
CREATE FUNCTION risk_alert_internal._portable_feature(feature jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_strip_nulls((feature - '{owner,entity_sql,lookup_sql}'::text[]) || jsonb_build_object(
               'name', quote_ident(f.name),
               'entity', risk_alert_internal._entity_text(f.entity, f.entity_sql),
               'lookup', NULLIF(risk_alert_internal._entity_text(f.lookup, f.lookup_sql),
                                risk_alert_internal._entity_text(f.entity, f.entity_sql)),
               'include_current', CASE WHEN NOT f.include_current THEN false END,
               'counts', NULLIF(f.counts, 'stored')))
      FROM jsonb_to_record(feature) f (name text, entity name[], lookup name[], entity_sql text, lookup_sql text,
                                       include_current bool, counts text)
$$;
COMMENT ON FUNCTION risk_alert_internal._portable_feature(jsonb) IS
    'internal: a feature of a definition, as arguments of create_feature()';

-- Converts a definition to the form that import_rules() takes.  Attributes are named like the arguments of
-- create_feature() and create_rule(), and features omit those that have their default.  Owners are left out and the
-- order is fixed, so that two definitions can be compared in this form.
CREATE FUNCTION risk_alert_internal._portable(definition jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_build_object(
        'review_at', definition -> 'review_at',
        'deny_at', definition -> 'deny_at',
        'suppress', definition -> 'suppress',
        'audit_share', COALESCE(definition -> 'audit_share', '0'),
        'features', COALESCE((
            SELECT jsonb_agg(risk_alert_internal._portable_feature(f) ORDER BY f ->> 'name' COLLATE "C")
              FROM jsonb_array_elements(definition -> 'features') f), '[]'),
        'rules', COALESCE((
            SELECT jsonb_agg(r - '{owner,former_owner}'::text[] ORDER BY r ->> 'name' COLLATE "C")
              FROM jsonb_array_elements(definition -> 'rules') r), '[]'))
        || (SELECT jsonb_strip_nulls(jsonb_build_object('models', jsonb_agg(
                       m - 'owner' ORDER BY m ->> 'name' COLLATE "C", m ->> 'status')))
              FROM jsonb_array_elements(definition -> 'models') m)
        || (SELECT jsonb_strip_nulls(jsonb_build_object('rescore', definition -> 'rescore',
                                                        'references', jsonb_agg(r - 'owner' ORDER BY n)))
              FROM jsonb_array_elements(definition -> 'references') WITH ORDINALITY x (r, n))
        || jsonb_strip_nulls(jsonb_build_object('limits', definition -> 'limits', 'sanctions', definition -> 'sanctions',
                                                'entity', definition -> 'entity', 'amount', definition -> 'amount',
                                                'label', definition -> 'label', 'label_delay', definition -> 'label_delay',
                                                -- say that reviews are off, since they are on by default
                                                'review_within', COALESCE(definition ->> 'review_within',
                                                                          CASE WHEN definition ? 'paid' THEN '0' END),
                                                'reads_decision', definition -> 'reads_decision',
                                                'on_review_timeout', definition -> 'on_review_timeout', 'parties', definition -> 'parties',
                                                'draft', definition -> 'draft', 'paid', definition -> 'paid',
                                                'void', definition -> 'void', 'forced', definition -> 'forced'))
$$;
COMMENT ON FUNCTION risk_alert_internal._portable(jsonb) IS
    'internal: a stream''s thresholds, features and rules without owners, for other databases';

-- Would applying a definition change "base"?  The scope is compared separately, since _portable() omits it.  A
-- definition without a scope leaves it unchanged.
CREATE FUNCTION risk_alert_internal._differs_from(definition jsonb, base jsonb) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._portable(definition) <> risk_alert_internal._portable(base)
           OR (definition ->> 'scope' <> COALESCE(base ->> 'scope', 'node')
               OR definition ->> 'distributed_by' <> COALESCE(base ->> 'distributed_by', '')) IS TRUE
$$;
COMMENT ON FUNCTION risk_alert_internal._differs_from(jsonb, jsonb) IS
    'internal: would applying a definition change more of the base than its owners?';

-- Applies a definition to a stream as one new version, unless nothing would change.  Returns the resulting version.
--
-- A definition that is written differently may still mean the same.  That shows only when it has been applied, which is then
-- rolled back.
CREATE FUNCTION risk_alert_internal._put_definition(stream_name text, wanted jsonb, caller regrole,
                                                    path text DEFAULT 'pg_catalog, pg_temp')
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream_name);
    version CONSTANT bigint := s.version;
    before CONSTANT jsonb := risk_alert_internal._definition(s.stream_id);
BEGIN
    IF risk_alert_internal._differs_from(wanted, before) THEN
        s := risk_alert_internal._begin_change(stream_name, caller);
        PERFORM risk_alert_internal._check_table_exists(s);
        PERFORM risk_alert_internal._apply_definition(
            s, risk_alert_internal._without_limit_parts(risk_alert_internal._declare_limits(wanted)), caller, path);
        IF NOT risk_alert_internal._differs_from(risk_alert_internal._definition(s.stream_id), before) THEN
            RAISE EXCEPTION USING ERRCODE = 'RA002', MESSAGE = 'the definition is tried, and rolled back';
        END IF;
        PERFORM risk_alert_internal._end_change(s.stream_id);
        PERFORM risk_alert_internal._warn_of_owner(s.stream_id);
    END IF;
    RETURN s.version;
EXCEPTION WHEN SQLSTATE 'RA002' THEN
    RETURN version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_definition(text, jsonb, regrole, text) IS
    'internal: makes a stream''s configuration that of a definition, and returns its version';

CREATE FUNCTION risk_alert_internal._binding_rules(of_stream int) RETURNS text[]
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_agg(r.name) FROM risk_alert.rule r
     WHERE (r.stream_id, r.status) = (of_stream, 'active')
       AND (r.kind = 'limit' OR EXISTS (
            SELECT FROM risk_alert.reference t
             WHERE t.stream_id = of_stream AND risk_alert_internal._mentions_reference(t.name, r.condition)
               AND t.relation IN ('risk_alert.sanctioned_names'::regclass, 'risk_alert.sanctions_cause'::regclass)))
$$;
COMMENT ON FUNCTION risk_alert_internal._binding_rules(int) IS
    'internal: the names of a stream''s active limits and sanctions rules';

-- Applies a whole rule set that was written at another time or place, and completes the stream.  Without "overwrite",
-- it must keep the active limits and sanctions rules.  Its limits may have been generated for another life cycle or
-- screen, so those that are new to either are generated again.
CREATE FUNCTION risk_alert_internal._put_rule_set(s risk_alert.stream, wanted jsonb, overwrite bool, caller regrole)
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    states CONSTANT text := risk_alert_internal._state_conditions(s.stream_id);
    features CONSTANT int[] := ARRAY(SELECT f.feature_id FROM risk_alert.feature f WHERE f.stream_id = s.stream_id);
    lost text[] := risk_alert_internal._binding_rules(s.stream_id);
BEGIN
    PERFORM risk_alert_internal._put_definition(s.name, wanted, caller);
    lost := ARRAY(SELECT unnest(lost) EXCEPT SELECT unnest(risk_alert_internal._binding_rules(s.stream_id)) ORDER BY 1);
    IF lost <> '{}' AND overwrite IS NOT TRUE THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('the rule set would switch off limits or sanctions checks of stream "%s"', s.name),
            DETAIL = format('These rules are active now, but not in that rule set: %s.', array_to_string(lost, ', ')),
            HINT = format('SELECT %s -- and try again, or pass overwrite => true, if they are meant to go',
                          (SELECT string_agg(format('risk_alert.alter_rule(%L, %L, status => ''retired'')', s.name, n),
                                             ', ')
                             FROM unnest(lost) n));
    END IF;
    PERFORM risk_alert_internal._complete_stream(s, caller);
    RETURN (risk_alert_internal._find_stream(s.name)).version;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_rule_set(risk_alert.stream, jsonb, bool, regrole) IS
    'internal: applies an imported, restored or approved rule set, and returns its version';

-- Returns a file's or an earlier version's rule set, with the stream's present life cycle and review options where
-- it has none.  It may be older than these, and must not release what they hold.
CREATE FUNCTION risk_alert_internal._keep_lifecycle(s risk_alert.stream, wanted jsonb) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (wanted - '{draft,paid,void,forced,reads_decision}'::text[])
           || risk_alert_internal._merge_lifecycle(
                  -- reviews that hold no money are an ordinary option
                  CASE WHEN here ? 'paid' OR wanted ? 'paid' THEN here ELSE here - '{review_within,on_review_timeout}'::text[] END,
                  wanted)
      FROM risk_alert_internal._definition(s.stream_id) here
$$;
COMMENT ON FUNCTION risk_alert_internal._keep_lifecycle(risk_alert.stream, jsonb) IS
    'internal: a rule set with the present life cycle where it names none';

-- Locks a stream's configuration, which is to be read and then changed.
--
-- Every function that changes a stream or its screen locks in this order: the stream's row, here or in _begin_change();
-- the stream's table; the tables that it references.  Payments and the worker lock the tables in that order too.
CREATE FUNCTION risk_alert_internal._lock_stream(stream_name text) RETURNS risk_alert.stream
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM FROM risk_alert.stream t
      WHERE t.stream_id = (risk_alert_internal._find_stream(stream_name)).stream_id FOR UPDATE;
    RETURN risk_alert_internal._find_stream(stream_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_stream(text) IS
    'internal: the stream of that name, locked against changes by others';

-- Export and import as text

-- Returns a statement that re-creates the rules in any database whose table has the columns: names in it are
-- qualified, and it depends on no setting.  The rules are dollar-quoted, so that they need no escaping.
CREATE FUNCTION risk_alert.export_rules(stream text) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream);
    rules text := jsonb_pretty(risk_alert_internal._with_files(
        s.stream_id, risk_alert_internal._portable(risk_alert_internal._definition(s.stream_id))));
    tag text := '$rules$';
BEGIN
    FOR n IN 2 .. 1000000 LOOP
        EXIT WHEN strpos(rules, tag) = 0;
        tag := format('$rules%s$', n);
    END LOOP;
    RETURN format(E'SELECT risk_alert.import_rules(%L, %s\n%s\n%2$s);\n', s.name, tag, rules);
END
$$;
COMMENT ON FUNCTION risk_alert.export_rules(text) IS
    'returns an SQL statement that reproduces the stream''s thresholds, references, features, models and rules in '
    'another database';
REVOKE ALL ON FUNCTION risk_alert.export_rules(text) FROM PUBLIC;

-- Checks the attributes of a hand-written JSON object.  "attributes" maps each allowed name to its JSON type, which
-- is in capitals if the attribute is required.
CREATE FUNCTION risk_alert_internal._check_attributes(kind text, object jsonb, attributes jsonb)
    RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    what text := concat(kind, ' "' || (object ->> 'name') || '"');
    a record;
BEGIN
    IF jsonb_typeof(object) <> 'object' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('%s is no JSON object', kind),
            DETAIL = format('It is %s.', left(object::text, 100));
    END IF;
    FOR a IN
        SELECT COALESCE(x.key, o.key) AS name, lower(x.value) AS type,
               x.value <> lower(x.value) AS needed,
               o.key IS NOT NULL AND o.value <> 'null' AS given, jsonb_typeof(o.value) AS is
          FROM jsonb_each_text(attributes) x FULL JOIN jsonb_each(object) o USING (key)
         ORDER BY COALESCE(x.key, o.key) COLLATE "C"
    LOOP
        IF a.type IS NULL THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('%s has no attribute "%s"', what, a.name),
                HINT = format('There are: %s.',
                              (SELECT string_agg(k, ', ' ORDER BY k COLLATE "C")
                                 FROM jsonb_object_keys(attributes) k));
        ELSIF a.needed AND NOT a.given THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('%s needs attribute "%s"', what, a.name);
        ELSIF a.given AND a.is <> a.type THEN
            RAISE invalid_parameter_value USING
                MESSAGE = format('attribute "%s" of %s must be a JSON %s', a.name, what, a.type),
                DETAIL = format('It is %s.', left(object ->> a.name, 100));
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_attributes(text, jsonb, jsonb) IS
    'internal: checks which attributes an imported object has';

CREATE FUNCTION risk_alert_internal._check_names(kind text, names text[], most int) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    twice text := (SELECT n FROM unnest(names) n GROUP BY n HAVING count(*) > 1 ORDER BY n LIMIT 1);
BEGIN
    IF twice IS NOT NULL THEN
        RAISE duplicate_object USING MESSAGE = format('%s "%s" is there twice', kind, twice);
    ELSIF cardinality(names) > most THEN
        PERFORM risk_alert_internal._too_many(kind || 's of a stream', most);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_names(text, text[], int) IS
    'internal: refuses imported objects that have the same name, or are too many';

-- Converts an imported text to a definition.  A feature that already exists with the same text is not checked
-- again, since it may belong to a role with other privileges than the caller.
CREATE FUNCTION risk_alert_internal._imported(s risk_alert.stream, rules jsonb, caller regrole)
    RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET timezone = 'UTC'
    SET transform_null_equals = off
AS $$
DECLARE
    here jsonb := risk_alert_internal._definition(s.stream_id);
    there jsonb := risk_alert_internal._portable(here);
    features jsonb[] := '{}';
    conditions jsonb[] := '{}';
    x jsonb;
    what text;                      -- the object that is being read
    message text;
    detail text;
    hint text;
BEGIN
    PERFORM risk_alert_internal._check_attributes('rule set', rules,
        '{"review_at": "number", "deny_at": "number", "suppress": "string", "audit_share": "number",
          "features": "ARRAY", "rules": "ARRAY", "models": "array", "files": "array", "references": "array",
          "rescore": "string", "entity": "string", "amount": "string", "label": "string", "label_delay": "string",
          "review_within": "string", "on_review_timeout": "string", "parties": "object", "draft": "string", "paid": "string",
          "void": "string", "forced": "string", "reads_decision": "boolean"}');
    FOR x IN SELECT e FROM jsonb_array_elements(NULLIF(rules -> 'references', 'null')) e LOOP
        PERFORM risk_alert_internal._check_attributes('reference', x,
            '{"name": "STRING", "table": "STRING", "match": "STRING", "order_by": "string", "valid_from": "string"}');
        PERFORM risk_alert_internal._check_new_name('reference', quote_ident(x ->> 'name'));
    END LOOP;
    PERFORM risk_alert_internal._check_length('rescore', rules ->> 'rescore');
    PERFORM risk_alert_internal._check_audit_share((rules ->> 'audit_share')::float8);
    FOR x IN SELECT e FROM jsonb_array_elements(rules -> 'features') e LOOP
        PERFORM risk_alert_internal._check_attributes('feature', x,
            '{"name": "STRING", "entity": "STRING", "lookup": "string", "aggregate": "STRING",
              "within": "STRING", "filter": "string", "include_current": "boolean",
              "counts": "string", "since": "string", "delay": "string", "source": "string", "last": "number"}');
        x := jsonb_strip_nulls(x);
        IF there -> 'features' @> jsonb_build_array(x)
           AND EXISTS (SELECT FROM jsonb_array_elements(there -> 'features') e WHERE e = x) THEN
            SELECT e INTO x FROM jsonb_array_elements(here -> 'features') e
             WHERE quote_ident(e ->> 'name') = x ->> 'name';
            features := array_append(features, x);
            CONTINUE;
        END IF;
        what := format('feature "%s"', btrim(x ->> 'name', '"'));
        PERFORM risk_alert_internal._check_new_name('feature', x ->> 'name');
        PERFORM risk_alert_internal._check_length(a, x ->> a) FROM unnest('{entity,lookup,aggregate,filter}'::text[]) a;
        BEGIN
            x := risk_alert_internal._feature_definition(
                     risk_alert_internal._checked_feature(s, x, 'pg_catalog, pg_temp', caller)) - 'owner';
        EXCEPTION WHEN syntax_error_or_access_rule_violation THEN
            IF NOT (x ? 'last' OR rules ? 'references') THEN
                RAISE;
            END IF;
            -- _apply_definition() checks it, since it may use a reference or feature that is imported with it
            x := (x - '{entity,lookup}'::text[]) || jsonb_build_object(
                'name', risk_alert_internal._identifier('feature', x ->> 'name'),
                'entity_sql', x -> 'entity', 'lookup_sql', COALESCE(x -> 'lookup', x -> 'entity'));
        END;
        features := array_append(features, x);
        what := NULL;
    END LOOP;
    PERFORM risk_alert_internal._check_names('feature', ARRAY(SELECT e ->> 'name' FROM unnest(features) e), 1000);

    FOR x IN SELECT e FROM jsonb_array_elements(rules -> 'rules') e LOOP
        PERFORM risk_alert_internal._check_attributes('rule', x,
            '{"name": "STRING", "condition": "STRING", "points": "number", "severity": "string",
              "reason": "string", "status": "string", "breaker": "number", "rollout": "number",
              "decision": "string", "priority": "number", "wait": "string", "entity": "string",
              "former_condition": "string", "former_points": "number", "alert_on_refusal": "boolean",
              "approvals": "number"}');
        what := format('rule "%s"', x ->> 'name');
        PERFORM risk_alert_internal._check_new_name('rule', x ->> 'name');
        PERFORM risk_alert_internal._check_length('condition', x ->> 'condition');
        PERFORM risk_alert_internal._check_length('condition', x ->> 'former_condition');
        PERFORM risk_alert_internal._check_length('reason', x ->> 'reason');
        PERFORM risk_alert_internal._check_breaker((x ->> 'breaker')::float8);
        conditions := array_append(conditions, jsonb_build_object(
            'points', CASE WHEN x ->> 'decision' <> '' THEN 0 ELSE 50 END, 'severity', 'medium', 'status', 'active',
            'reason', risk_alert_internal._plain_reason(x ->> 'name')) || jsonb_strip_nulls(x));
        what := NULL;
    END LOOP;
    PERFORM risk_alert_internal._check_names(
        'rule', ARRAY(SELECT e ->> 'name' FROM unnest(conditions) e), 10000);

    rules := jsonb_strip_nulls(rules);
    FOR x IN SELECT e FROM jsonb_array_elements(rules -> 'models') e LOOP
        PERFORM risk_alert_internal._check_attributes('model', x,
            '{"name": "STRING", "version": "NUMBER", "status": "STRING", "inputs": "ARRAY",
              "digest": "STRING"}');
        PERFORM risk_alert_internal._check_new_name('model', x ->> 'name');
        PERFORM risk_alert_internal._identifier('model', quote_ident(x ->> 'name'));
    END LOOP;
    PERFORM risk_alert_internal._check_names(
        'model', ARRAY(SELECT format('%s@%s', e ->> 'name', e ->> attribute)
                         FROM jsonb_array_elements(rules -> 'models') e), 32)
       FROM unnest('{version,status}'::text[]) attribute;
    RETURN (here - '{models,references,rescore,entity,amount,label,label_delay,review_within,on_review_timeout}'::text[]
                 - '{parties,draft,paid,void,forced,reads_decision}'::text[]) || rules
           || jsonb_build_object('features', to_jsonb(features), 'rules', to_jsonb(conditions));
EXCEPTION WHEN OTHERS THEN
    IF what IS NULL OR NOT risk_alert_internal._blames_definition(SQLSTATE) THEN
        RAISE;
    END IF;
    GET STACKED DIAGNOSTICS
        message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
    PERFORM risk_alert_internal._refuse(s.name, what, SQLSTATE, message, detail, hint);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._imported(risk_alert.stream, jsonb, regrole) IS
    'internal: the definition that an imported text means';

CREATE FUNCTION risk_alert_internal._import_rules(stream_name text, rules jsonb, overwrite bool, ticket bigint)
    RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,rules', stream_name, rules::text);
    s := risk_alert_internal._lock_stream(stream_name);
    PERFORM risk_alert_internal._check_table_exists(s);
    RETURN risk_alert_internal._put_rule_set(
        s, risk_alert_internal._keep_lifecycle(s, risk_alert_internal._imported(s, rules, caller)), overwrite, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._import_rules(text, jsonb, bool, bigint) IS
    'internal: see import_rules()';

CREATE FUNCTION risk_alert.import_rules(stream text, rules jsonb, overwrite bool DEFAULT false) RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._import_rules(stream, rules, overwrite, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.import_rules(text, jsonb, bool) IS
    'replaces a stream''s thresholds, references, features, models and rules with the given ones, as written by '
    'export_rules(), and returns the version of the rule set; objects that do not differ are kept, and so is a life '
    'cycle that the rules do not name. '
    'Without `overwrite`, it fails if it would switch off a limit or a sanctions check';
REVOKE ALL ON FUNCTION risk_alert.import_rules(text, jsonb, bool) FROM PUBLIC;
