-- Adds the rules of a pack to a stream, with the references and features that they need.
--
-- Nothing that the stream has is changed.  A rule whose name is taken stays as it is.  A feature whose name is taken by
-- something else gets a number, so that a new rule always means what the pack says.

-- Returns a search_path that includes the schemas of the table's column types, which a pack cannot know.  Without
-- the schema of citext, for example, = would compare citext values as text.
CREATE FUNCTION risk_alert_internal._pack_search_path(relation regclass) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH RECURSIVE types (oid) AS (
        SELECT a.atttypid FROM pg_attribute a WHERE a.attrelid = relation
        UNION
        SELECT t.typbasetype FROM types JOIN pg_type t USING (oid))
    SELECT concat_ws(', ', 'pg_catalog', string_agg(DISTINCT t.typnamespace::regnamespace::text, ', '), 'pg_temp')
      FROM types JOIN pg_type t USING (oid)
     WHERE t.typtype = 'b' AND t.typelem = 0 AND t.typnamespace <> 'pg_catalog'::regnamespace
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_search_path(regclass) IS
    'internal: the search_path for a pack''s expressions, with the operators of the table''s types';

CREATE FUNCTION risk_alert_internal._add_pack_reference(s risk_alert.stream, given jsonb, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    there risk_alert.reference;
    wanted record;
BEGIN
    SELECT * INTO there FROM risk_alert.reference r WHERE r.stream_id = s.stream_id AND r.name = given ->> 'name';
    IF NOT FOUND THEN
        PERFORM risk_alert_internal._check_new_name('reference', quote_ident(given ->> 'name'));
        PERFORM risk_alert_internal._add_reference(
            s, (given ->> 'name')::name, (given ->> 'table')::regclass, given ->> 'match', given ->> 'order_by',
            quote_ident(given ->> 'valid_from'), risk_alert_internal._pack_search_path(s.relation), caller);
        RETURN;
    END IF;
    wanted := risk_alert_internal._check_reference(
        s.stream_id, there.name, (given ->> 'table')::regclass, given ->> 'match', given ->> 'order_by',
        quote_ident(given ->> 'valid_from'), risk_alert_internal._pack_search_path(s.relation), caller);
    IF (there.relation, there.match, there.order_by, there.valid_from) IS DISTINCT FROM
       ((given ->> 'table')::regclass, wanted.match_text, wanted.order_text, wanted.time_column) THEN
        RAISE duplicate_object USING
            MESSAGE = 'the stream has a different reference of that name',
            DETAIL = format('The stream''s is %s. The pack''s is %s.',
                            risk_alert_internal._reference_definition(there) - '{name,owner}'::text[],
                            jsonb_strip_nulls(given - 'name' || jsonb_build_object('match', wanted.match_text,
                                                                                   'order_by', wanted.order_text))),
            HINT = 'Give the reference another name in the pack.';
    END IF;
    RAISE NOTICE 'stream "%" has a reference "%" already, which the pack''s rules will use', s.name, there.name;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_pack_reference(risk_alert.stream, jsonb, regrole) IS
    'internal: creates a reference of a pack, unless the stream has it';

-- Adds a pack's feature to a stream, and returns the name that it gets.  It tries name, name_2, name_3 and so on,
-- until one is free or belongs to an equal feature.
CREATE FUNCTION risk_alert_internal._add_pack_feature(s risk_alert.stream, wanted_name text, given jsonb,
                                                      caller regrole)
    RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    path CONSTANT text := risk_alert_internal._pack_search_path(s.relation);
    candidate text := wanted_name;
    n int := 1;
    there risk_alert.feature;
BEGIN
    PERFORM risk_alert_internal._check_length(a, given ->> a) FROM unnest('{entity,lookup,aggregate,filter}'::text[]) a;
    LOOP
        given := given || jsonb_build_object('name', quote_ident(candidate));
        PERFORM risk_alert_internal._check_new_name('feature', given ->> 'name');
        SELECT * INTO there FROM risk_alert.feature f WHERE f.stream_id = s.stream_id AND f.name = candidate;
        IF FOUND THEN
            -- a sum is also equal if its filter has got the test for denied rows
            IF risk_alert_internal._feature_definition(there) - 'owner' IN (
                SELECT risk_alert_internal._feature_definition(risk_alert_internal._checked_feature(s, g, path, caller)) - 'owner'
                  FROM (SELECT given UNION ALL
                        SELECT given || jsonb_build_object('filter', concat('(' || (given ->> 'filter') || E'\n) AND ',
                                                                            '(', m.decision, ') IS DISTINCT FROM ''deny'''))
                          FROM risk_alert.stream t, risk_alert_internal._denial_marks(t) m
                         WHERE t.stream_id = COALESCE(there.source_id, s.stream_id) AND there.function = 'sum' AND m.decision IS NOT NULL) v (g)) THEN
                RETURN candidate;
            END IF;
        ELSE
            EXIT WHEN NOT EXISTS (SELECT FROM pg_attribute a WHERE a.attrelid = s.relation AND a.attname = candidate)
                  AND NOT EXISTS (SELECT FROM risk_alert.model m
                                   WHERE m.stream_id = s.stream_id AND m.name = candidate);
        END IF;
        n := n + 1;
        candidate := wanted_name || '_' || n;
    END LOOP;
    PERFORM risk_alert_internal._add_feature(s, given, path, caller);
    PERFORM risk_alert_internal._leave_out_denied(s, candidate::name, caller) WHERE NOT given @> '{"counts_denied": true}';
    IF n > 1 THEN
        RAISE NOTICE USING
            MESSAGE = format('feature "%s" of the pack is created as "%s"', wanted_name, candidate),
            DETAIL = 'A column, a model or a different feature has its name.';
    END IF;
    RETURN candidate;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_pack_feature(risk_alert.stream, text, jsonb, regrole) IS
    'internal: creates a feature of a pack, unless the stream has it, and returns its name';

CREATE FUNCTION risk_alert_internal._add_pack_rule(s risk_alert.stream, rule_name text, given jsonb, caller regrole)
    RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_new_name('rule', rule_name);
    PERFORM risk_alert_internal._check_length(a, given ->> a) FROM unnest('{condition,reason}'::text[]) a;
    PERFORM risk_alert_internal._add_rule(
        s, rule_name, given ->> 'condition',
        COALESCE((given ->> 'points')::int, CASE WHEN given ->> 'decision' <> '' THEN 0 ELSE 50 END),
        COALESCE(given ->> 'severity', 'medium'), given ->> 'reason', 'shadow', 100,
        risk_alert_internal._pack_search_path(s.relation), caller);
    PERFORM risk_alert_internal._change_effect(s, rule_name, given ->> 'decision', (given ->> 'priority')::int,
                                               (given ->> 'wait')::interval);
    PERFORM risk_alert_internal._change_refusal(s, rule_name, (given ->> 'alert_on_refusal')::bool) WHERE given ? 'alert_on_refusal';
    PERFORM risk_alert_internal._change_approvals(s, rule_name, (given ->> 'approvals')::int) WHERE given ? 'approvals';
    PERFORM risk_alert_internal._change_entity(s, rule_name, given ->> 'entity',
                                               risk_alert_internal._pack_search_path(s.relation), caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_pack_rule(risk_alert.stream, text, jsonb, regrole) IS
    'internal: creates a rule of a pack as a shadow rule';

-- Warns if the stream lacks indexes or memory for a pack's features, and shows the script that check_setup() would
-- suggest.  Only this stream is checked, so that no other is locked or can cause an error.  An index on expressions
-- cannot be recognized, so a computed entity always gets a notice.
CREATE FUNCTION risk_alert_internal._warn_of_pack_indexes(s risk_alert.stream, features text[], caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    i record;
BEGIN
    FOR i IN
        SELECT t.* FROM risk_alert_internal._check_tuning(ARRAY(
                            SELECT f FROM risk_alert_internal._check_streams(pg_get_userbyid(caller), s.stream_id) f)) t
         WHERE t.object = s.name
    LOOP
        RAISE WARNING USING
            MESSAGE = format('stream "%s" needs the indexes or the memory of the script below', s.name),
            DETAIL = i.detail, HINT = i.remediation;
    END LOOP;
    FOR i IN
        SELECT DISTINCT t.relation, t.event_time, f.entity_sql COLLATE "C"
          FROM risk_alert.feature f JOIN risk_alert.stream t ON t.stream_id = COALESCE(f.source_id, f.stream_id)
         WHERE f.stream_id = s.stream_id AND f.name = ANY (features) AND f.entity_sql IS NOT NULL
           AND (risk_alert_internal._index_to_create(f)).statement IS NULL
         ORDER BY 3
    LOOP
        RAISE NOTICE USING
            MESSAGE = format('features of the pack have the computed entity %s', i.entity_sql),
            DETAIL = format('Table %s needs an index on these expressions and %I, unless it has one.',
                            risk_alert_internal._qualified(i.relation), i.event_time);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_pack_indexes(risk_alert.stream, text[], regrole) IS
    'internal: names the indexes and the memory that the features of a pack need';

-- Returns the pack's columns that must be left out of its rules' entities and reasons.  Entities and reasons may use
-- only code that superusers own, and these columns are mapped to expressions with other code.
CREATE FUNCTION risk_alert_internal._hidden_pack_columns(s risk_alert.stream, objects jsonb, needed jsonb, mapping jsonb,
                                                         caller regrole) RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    hidden text[] := '{}';
    column_name text;
BEGIN
    FOR column_name IN
        SELECT DISTINCT p.used COLLATE "C"
          FROM jsonb_to_recordset(needed) n (kind text, name text),
               risk_alert_internal._pack_pieces(objects, 'rule', objects -> 'rule' -> n.name) p
         WHERE n.kind = 'rule' AND p.attribute <> 'condition' AND p.used_kind = 'column' ORDER BY 1
    LOOP
        BEGIN
            PERFORM risk_alert_internal._check_reason(
                s.stream_id, risk_alert_internal._mapped_column(mapping ->> column_name, 'reason', true, s.relation), caller);
        EXCEPTION WHEN insufficient_privilege THEN
            hidden := hidden || column_name;
            RAISE WARNING USING
                MESSAGE = format('alerts cannot show column "%s" of the pack, nor be about it', column_name),
                DETAIL = format('It is mapped to %s, but %s.', mapping ->> column_name, SQLERRM),
                HINT = 'Map it to a generated column, or let a superuser own the code.';
        END;
    END LOOP;
    RETURN hidden;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._hidden_pack_columns(risk_alert.stream, jsonb, jsonb, jsonb, regrole) IS
    'internal: the columns of a pack that entities and reasons cannot use';

-- Returns the expression that tells the currencies of a pack's amount apart.  That is NULL unless the amount is the
-- stream's own, and has its currency in a column of the table.  Rows with no currency form a group of their own,
-- unless the column is an enum, whose text is not immutable.
CREATE FUNCTION risk_alert_internal._pack_currency(s risk_alert.stream, amount text) RETURNS text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT format(CASE WHEN NOT a.attnotnull AND t.typcategory <> 'E' THEN 'COALESCE(upper(%I::text), '''')'
                       WHEN ARRAY[t.oid, t.typbasetype]::regtype[] && '{text,varchar,bpchar}' THEN 'upper(%I)' ELSE '%I' END, a.attname)
      FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid LEFT JOIN risk_alert.stream_option o ON o.stream_id = s.stream_id
     WHERE a.attrelid = s.relation AND quote_ident(a.attname) = risk_alert_internal._currency_sql(s, o)
       AND (a.attname = o.currency OR a.attname ~* '^(currency|ccy|asset)_?(id|code)?$')     -- not original_currency
       AND _pack_currency.amount = COALESCE(o.amount_sql, quote_ident(o.amount), 'amount')
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_currency(risk_alert.stream, text) IS
    'internal: what the entity of a pack''s feature gains if it aggregates the amount';

-- Adds to a stream the pack's objects that "needed" lists, as [{"kind": ..., "name": ...}].  The SET clauses match
-- those of export_rules(), so that the expressions are read as they were written.
CREATE FUNCTION risk_alert_internal._add_pack_objects(stream_name text, pack jsonb, needed jsonb, mapping jsonb,
                                                      prefix text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
    SET datestyle = 'ISO, MDY'
    SET intervalstyle = postgres
    SET timezone = 'UTC'
    SET transform_null_equals = off
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._begin_change(stream_name, caller);
    objects CONSTANT jsonb := risk_alert_internal._pack_objects(pack);
    hidden CONSTANT text[] := risk_alert_internal._hidden_pack_columns(s, objects, needed, mapping, caller);
    currency CONSTANT text := CASE WHEN pack -> 'columns' @> '[{"name": "amount", "type": "amount"}]'
                                   THEN risk_alert_internal._pack_currency(s, mapping ->> 'amount') END;
    features jsonb := '{}';         -- their names in the stream
    o record;
    given jsonb;
    what text;                      -- the object that an error is about
    message text;
    detail text;
    hint text;
BEGIN
    -- Add references in the pack's order, and features with "last" after the other features, since both may use
    -- earlier ones
    FOR o IN
        SELECT n.kind, n.name, objects -> n.kind -> n.name AS object
          FROM jsonb_to_recordset(needed) n (kind text, name text)
          LEFT JOIN jsonb_array_elements(pack -> 'references') WITH ORDINALITY r (reference, position)
                 ON n.kind = 'reference' AND r.reference ->> 'name' = n.name
         ORDER BY r.position, n.kind, objects -> n.kind -> n.name ? 'last', n.name COLLATE "C"
    LOOP
        what := format('%s "%s"', o.kind, o.name);
        given := risk_alert_internal._mapped_object(objects, o.kind, o.object, mapping, features, hidden, s.relation);
        CASE o.kind
        WHEN 'reference' THEN
            PERFORM risk_alert_internal._add_pack_reference(s, given, caller);
        WHEN 'feature' THEN
            -- amounts are added up and compared only within one currency, unless a reference converts them
            IF currency IS NOT NULL AND (SELECT bool_or((p.used_kind, p.used) = ('column', 'amount')) AND count(*) FILTER (WHERE p.used_kind = 'reference') = 0
                                           FROM risk_alert_internal._pack_pieces(objects, 'feature', o.object) p
                                          WHERE p.attribute = 'aggregate') THEN
                given := given || jsonb_strip_nulls(jsonb_build_object(
                    'entity', concat_ws(', ', NULLIF(given ->> 'entity', ''), currency), 'lookup', (given ->> 'lookup') || ', ' || currency));
            END IF;
            features := features || jsonb_build_object(
                o.name, risk_alert_internal._add_pack_feature(s, prefix || o.name, given, caller));
        WHEN 'rule' THEN
            PERFORM risk_alert_internal._add_pack_rule(s, prefix || o.name, given, caller);
        END CASE;
    END LOOP;
    what := NULL;
    IF EXISTS (SELECT FROM risk_alert.feature f WHERE f.stream_id = s.stream_id OFFSET 1000) THEN
        PERFORM risk_alert_internal._too_many('features of stream "' || s.name || '"', 1000);
    ELSIF EXISTS (SELECT FROM risk_alert.rule r WHERE r.stream_id = s.stream_id OFFSET 10000) THEN
        PERFORM risk_alert_internal._too_many('rules of stream "' || s.name || '"', 10000);
    END IF;
    PERFORM risk_alert_internal._end_change(s.stream_id);
    PERFORM risk_alert_internal._complete_stream(s, caller);
    PERFORM risk_alert_internal._warn_of_owner(s.stream_id);
    PERFORM risk_alert_internal._warn_of_pack_indexes(s, ARRAY(SELECT f.value FROM jsonb_each_text(features) f), caller);
EXCEPTION WHEN OTHERS THEN
    IF what IS NULL OR NOT risk_alert_internal._blames_definition(SQLSTATE) THEN
        RAISE;
    END IF;
    GET STACKED DIAGNOSTICS message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
    PERFORM risk_alert_internal._refuse(s.name, what, SQLSTATE, message, detail, hint);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_pack_objects(text, jsonb, jsonb, jsonb, text, regrole) IS
    'internal: adds references, features and rules of a pack to a stream, as one new version';

-- Returns a row for each rule of a pack, with what the stream lacks for it.  "needs" has the rows of _pack_needs().
-- "there" is the status of the stream's rule of the same name, if it has one.
CREATE FUNCTION risk_alert_internal._pack_plan(s risk_alert.stream, pack jsonb, needs jsonb, mapping jsonb, prefix text)
    RETURNS TABLE (n bigint, name text, description text, source text, there text, missing text[], is_new bool)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH columns AS (
        SELECT quote_ident(a.attname) AS name,
               a.attname = s.event_time AND 'date'::regtype IN (t.oid, t.typbasetype) AS is_event_date
          FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid WHERE a.attrelid = s.relation
    ), lacks AS MATERIALIZED (
        SELECT x.rule, CASE
               WHEN x.kind = 'column' THEN CASE
                   WHEN NOT mapping ? x.name THEN x.name
                   WHEN x.plain AND risk_alert_internal._is_spread(s) THEN 'a stream on one node'
                   WHEN x.plain AND mapping ->> x.name NOT IN (SELECT c.name FROM columns c)
                       THEN x.name || ' as a plain column'
                   WHEN x.compared AND EXISTS (SELECT FROM risk_alert_internal._split_expression(mapping ->> x.name) p
                                                WHERE p.qualifier IS NOT NULL)
                       THEN x.name || ' without a reference' END
               WHEN x.kind = 'feature' AND EXISTS (SELECT FROM columns c WHERE c.is_event_date) THEN CASE
                   WHEN (features -> x.name ->> 'within')::interval < '1 day' THEN 'a time of day' END
               WHEN x.kind = 'model'
                    OR x.kind = 'stream' AND NOT EXISTS (SELECT FROM risk_alert.stream t
                                                          WHERE t.name = x.name AND t.name <> s.name)
                    OR CASE x.kind WHEN 'table' THEN to_regclass(x.name) IS NULL END
                   THEN x.kind || ' ' || x.name END COLLATE "C" AS what
          FROM jsonb_to_recordset(needs) x (rule text, kind text, name text, plain bool, compared bool),
               (SELECT risk_alert_internal._pack_objects(pack) -> 'feature' OFFSET 0) o (features)
    ), lacking AS (
        SELECT l.rule, array_agg(DISTINCT l.what ORDER BY l.what) AS names
          FROM lacks l WHERE l.what IS NOT NULL GROUP BY l.rule
    )
    SELECT p.n, p.rule ->> 'name', p.rule ->> 'description', p.rule ->> 'source', r.status,
           COALESCE(CASE WHEN r.name IS NULL THEN l.names END, '{}'),
           r.name IS NULL AND l.rule IS NULL AND NOT p.rule @> '{"status": "retired"}'
      FROM jsonb_array_elements(pack -> 'rules') WITH ORDINALITY p (rule, n)
      LEFT JOIN lacking l ON l.rule = p.rule ->> 'name'
      LEFT JOIN risk_alert.rule r ON r.stream_id = s.stream_id AND r.name = prefix || (p.rule ->> 'name')
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_plan(risk_alert.stream, jsonb, jsonb, jsonb, text) IS
    'internal: for each rule of a pack, whether a stream has it, gets it, or lacks something for it';

-- Moves each feature's "unless" into its filter.  "unless" names an optional column; if that is mapped, the feature
-- leaves out the rows for which it is true.
CREATE FUNCTION risk_alert_internal._pack_with_exclusions(pack jsonb, mapping jsonb) RETURNS jsonb
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_set(pack, '{features}', COALESCE(jsonb_agg(
               f.feature - 'unless' || CASE WHEN mapping ? (f.feature ->> 'unless') THEN jsonb_build_object(
                   'filter', concat('(' || (f.feature ->> 'filter') || E'\n) AND ', quote_ident(f.feature ->> 'unless'),
                                    ' IS NOT TRUE')) ELSE '{}' END ORDER BY f.n), '[]'))
      FROM jsonb_array_elements(pack -> 'features') WITH ORDINALITY f (feature, n)
$$;
COMMENT ON FUNCTION risk_alert_internal._pack_with_exclusions(jsonb, jsonb) IS
    'internal: a pack whose features have their "unless" in their filters';

-- Adds a pack to a stream.  Returns a JSON object with three members: "rules" has the rows of install_pack() without
-- the backtest's figures, "definition" the stream's definition with only those rules, and "late" the columns that are
-- set after a row is scored.
CREATE FUNCTION risk_alert_internal._add_pack(stream_name text, name_or_text text, columns jsonb, prefix text,
                                              search_path text, ticket bigint) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET standard_conforming_strings = on
    SET jit = off
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    pack jsonb;
    needs jsonb;
    mapping jsonb;
    plan jsonb;
    needed jsonb;
    result jsonb;
    late name[];
    definition jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,pack,columns', stream_name, name_or_text, columns::text);
    PERFORM risk_alert_internal._check_length('name', prefix);
    pack := risk_alert_internal._find_pack(name_or_text);
    prefix := COALESCE(prefix, pack ->> 'prefix', '');
    needs := (SELECT jsonb_agg(n) FROM risk_alert_internal._pack_needs(risk_alert_internal._pack_objects(pack)) n);

    s := risk_alert_internal._lock_stream(stream_name);
    PERFORM risk_alert_internal._check_table_exists(s);
    PERFORM risk_alert_internal._check_access(s.relation, caller, false);

    -- on a gate, a column of the pack that the table lacks defaults to the only party of that kind
    SELECT COALESCE(jsonb_object_agg(p.kind, p.name) || columns, columns) INTO columns
      FROM (SELECT e.value, min(e.key) FROM risk_alert.streams t, jsonb_each_text(t.parties) e
             WHERE t.stream = s.name GROUP BY 1 HAVING count(*) = 1) p (kind, name)
     WHERE risk_alert_internal._is_gate(s.relation) AND jsonb_typeof(columns) = 'object'
       AND pack -> 'columns' @> jsonb_build_array(jsonb_build_object('name', p.kind))
       AND NOT EXISTS (SELECT FROM pg_attribute a WHERE (a.attrelid, a.attname) = (s.relation, p.kind::name));
    mapping := risk_alert_internal._pack_mapping(
        s, pack, ARRAY(SELECT DISTINCT n ->> 'name' FROM jsonb_array_elements(needs) n WHERE n ->> 'kind' = 'column'),
        columns, search_path, caller);
    pack := risk_alert_internal._pack_with_exclusions(pack, mapping);
    plan := (SELECT jsonb_agg(p) FROM risk_alert_internal._pack_plan(s, pack, needs, mapping, prefix) p);

    WITH new AS (SELECT p.name FROM jsonb_to_recordset(plan) p (name text, is_new bool) WHERE p.is_new)
    SELECT jsonb_agg(o) INTO needed
      FROM (SELECT 'rule' AS kind, new.name FROM new
            UNION
            SELECT n.kind, n.name FROM jsonb_to_recordset(needs) n (rule text, kind text, name text)
              JOIN new ON new.name = n.rule
             WHERE n.kind IN ('feature', 'reference')) o;
    IF needed IS NOT NULL THEN
        PERFORM risk_alert_internal._add_pack_objects(stream_name, pack, needed, mapping, prefix, caller);
        late := risk_alert_internal._note_late_columns(s, pack, mapping);
    END IF;

    SELECT jsonb_agg(jsonb_build_object(
               'rule', prefix || p.name, 'description', p.description, 'source', p.source, 'missing', p.missing,
               'status', COALESCE(p.there, CASE WHEN p.is_new THEN 'shadow' ELSE 'left out' END), 'added', p.is_new)
               ORDER BY p.n) INTO result
      FROM jsonb_to_recordset(plan) p (n int, name text, description text, source text, there text, missing text[],
                                       is_new bool);
    definition := risk_alert_internal._definition(s.stream_id);
    definition := jsonb_set(definition, '{rules}', (
        SELECT COALESCE(jsonb_agg(d), '[]') FROM jsonb_array_elements(definition -> 'rules') d
         WHERE d ->> 'name' IN (SELECT r ->> 'rule' FROM jsonb_array_elements(result) r)));
    RETURN jsonb_build_object('rules', COALESCE(result, '[]'), 'definition', definition, 'late', COALESCE(late, '{}'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_pack(text, text, jsonb, text, text, bigint) IS
    'internal: the part of install_pack() that changes the stream';
