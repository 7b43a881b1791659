-- configure(): applies or proposes changes of the objects that configuration() returns, unless they have changed since.
--
-- Each change becomes calls of the public functions, with literal arguments.  These run with the caller's privileges, so
-- all their checks apply, including approval.

CREATE FUNCTION risk_alert_internal._check_screen_target(of_stream text, target text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    readers text;
BEGIN
    WITH reader (kind, name, expression) AS (
        SELECT c.kind, COALESCE(NULLIF(c.name, ''), s.stream), o.value
          FROM risk_alert.streams s, risk_alert.configuration(s.stream) c, jsonb_each_text(c.options) o
         WHERE o.key = ANY ('{condition,aggregate,filter,since,entity,lookup,match,order_by,amount,label}')
           -- ignore a limit's own feature and rule, which are meant to read the screen's decision column
           AND (c.kind NOT IN ('feature', 'rule') OR (s.stream, c.name) NOT IN (SELECT l.stream, l.name FROM risk_alert.limits l))
           AND (of_stream = COALESCE(c.options ->> 'source', s.stream) OR of_stream = s.stream AND o.key IN ('entity', 'lookup'))
        UNION ALL
        SELECT 'rule', r.rule::text, r.former_condition FROM risk_alert.rules r WHERE r.stream = of_stream
        UNION ALL
        SELECT 'model', m.model, unnest(m.inputs) FROM risk_alert.models m WHERE m.stream = of_stream AND m.status <> 'retired')
    SELECT string_agg(DISTINCT format('%s "%s"', r.kind, r.name), ', ') INTO readers
      FROM reader r
     WHERE risk_alert_internal._expression_names(r.expression)
           && ARRAY[quote_ident(target), 'event.' || quote_ident(target)];
    IF readers IS NOT NULL THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('the screen would overwrite column "%s", which is in use', target),
            DETAIL = format('It is read by %s.', readers),
            HINT = 'Choose a column that was made for the result. If this one was, add the screen with add_screen().';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_screen_target(text, text) IS
    'internal: refuses a column for the result of a screen if scoring reads it';

CREATE FUNCTION risk_alert_internal._change_statement(stream text, change jsonb, present jsonb) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    kind text := change ->> 'kind';
    options jsonb := change -> 'set';
    target text := concat_ws(', ', quote_literal(stream), quote_literal(
        CASE WHEN kind IN ('rule', 'limit') THEN change ->> 'name' ELSE quote_ident(NULLIF(change ->> 'name', '')) END));
    removal text := format('SELECT risk_alert.%I(%s)', CASE kind WHEN 'stream' THEN 'unwatch' ELSE 'drop_' || kind END, target);
    arguments text;
    o record;
BEGIN
    IF kind = 'lifecycle' THEN
        -- name the present conditions too, since a call without any removes the life cycle
        options := COALESCE(present || options, options, '{}');
        RETURN format('SELECT risk_alert.%I(%s%s)', 'set_' || kind, target,
                      (SELECT string_agg(format(', %I => %L', e.key, COALESCE(e.value, '')), '') FROM jsonb_each_text(options) e));
    ELSIF options IS NULL THEN
        RETURN removal;
    ELSIF kind = 'deadlines' THEN
        RETURN (SELECT string_agg(format('SELECT risk_alert.set_deadline(%L, %L)', e.key, NULLIF(e.value, '')), E';\n')
                  FROM jsonb_each_text(options) e);
    ELSIF present ? 'trigger' THEN
        RAISE feature_not_supported USING
            MESSAGE = format('the screen of stream "%s" was made or altered by hand', stream),
            DETAIL = format('Replacing it would lose what add_screen() cannot express. It is: %s', present ->> 'trigger'),
            HINT = 'Have the owner of the table change the trigger, or drop the screen and add a new one.';
    ELSIF kind = 'screen' THEN
        PERFORM risk_alert_internal._check_screen_target(stream, (parse_ident(e.value))[1])
           FROM jsonb_each_text(options) e
          WHERE e.key ~ '_column$' AND e.value <> '' AND e.value IS DISTINCT FROM present ->> e.key;
        options := COALESCE(present, '{}') || options;
    END IF;

    FOR o IN SELECT * FROM jsonb_each_text(options) LOOP
        IF COALESCE(o.value, '') = '' THEN
            CONTINUE WHEN kind = 'screen' OR present -> o.key IS NULL;
            IF o.key = 'within' THEN
                RAISE invalid_parameter_value USING
                    MESSAGE = 'the length of a window cannot be removed', HINT = 'Give a length, or create another feature.';
            END IF;
            -- the value with which an alter function removes the option
            o.value := CASE WHEN o.key IN ('delay', 'label_delay', 'last', 'review_within', 'wait') THEN '0'
                            WHEN o.key = 'reads_decision' THEN 'false'
                            WHEN o.key = 'alert_on_refusal' THEN 'true' WHEN o.key = 'on_review_timeout' THEN 'deny'
                            WHEN o.key = 'lookup' THEN (present || options) ->> 'entity' ELSE '' END;
        END IF;
        arguments := concat(arguments, format(', %I => %L', o.key, o.value));
    END LOOP;
    RETURN concat(CASE WHEN kind = 'screen' AND present IS NOT NULL THEN removal || E';\n' END,
                  format('SELECT risk_alert.%I(%s%s)',
                         CASE WHEN kind = 'screen' THEN 'add_' WHEN present IS NULL THEN 'create_' ELSE 'alter_' END || kind,
                         target, arguments));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_statement(text, jsonb, jsonb) IS
    'internal: the calls that make one change of configure(), given the present options of its object';

CREATE FUNCTION risk_alert_internal._change_statements(stream text, changes jsonb) RETURNS text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record;
    statements text;
BEGIN
    FOR c IN
        SELECT e.change, k.kind, k.name, p.options AS present, NULLIF(e.change -> 'expect', 'null') AS expected,
               count(*) OVER (PARTITION BY k.kind, k.name) AS times
          FROM jsonb_array_elements(changes) WITH ORDINALITY e (change, n)
         CROSS JOIN LATERAL (SELECT e.change ->> 'kind', COALESCE(e.change ->> 'name', '')) k (kind, name)
          LEFT JOIN risk_alert.configuration(stream) p USING (kind, name)
         ORDER BY e.n
    LOOP
        IF (CASE c.name WHEN '' THEN c.kind IN ('stream', 'lifecycle', 'screen', 'deadlines')
                        ELSE c.kind IN ('reference', 'feature', 'limit', 'rule') END
            AND c.times = 1 AND c.change - '{kind,name,expect,set,drop}'::text[] = '{}'
            AND jsonb_typeof(COALESCE(c.expected, '{}')) = 'object'
            AND CASE WHEN c.change ? 'drop' THEN c.change -> 'drop' = 'true' AND NOT c.change ? 'set' AND c.kind <> 'deadlines'
                     ELSE jsonb_typeof(c.change -> 'set') = 'object' END) IS NOT TRUE THEN
            RAISE invalid_parameter_value USING
                MESSAGE = 'a change is not valid', DETAIL = format('It is %s.', left(c.change::text, 200)),
                HINT = 'Name each object once, by "kind" and "name" as in configuration(), with either "set" or "drop".';
        ELSIF c.change ? 'expect' AND c.expected IS DISTINCT FROM c.present THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = format(CASE WHEN c.expected IS NULL THEN '%s exists already'
                                      WHEN c.present IS NULL THEN 'somebody has dropped %s meanwhile'
                                      ELSE 'somebody has changed %s meanwhile' END,
                                 CASE c.name WHEN '' THEN 'the ' || c.kind ELSE format('%s "%s"', c.kind, c.name) END),
                DETAIL = COALESCE((SELECT 'Now ' || string_agg(format('%s is %s', k, COALESCE(c.present ->> k, 'not set')), ', ') || '.'
                                     FROM jsonb_object_keys(c.present || c.expected) k
                                    WHERE c.present -> k IS DISTINCT FROM c.expected -> k), 'Nothing was changed.'),
                HINT = 'Look at the present state, and make your change again.';
        END IF;
        statements := concat_ws(E';\n', statements, risk_alert_internal._change_statement(stream, c.change, c.present));
    END LOOP;
    RETURN statements;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_statements(text, jsonb) IS
    'internal: the statements for the changes of configure(); refuses objects that are not as expected';

-- Locks what configure() compares and changes.  Deadlines and the screen's trigger need locks of their own, since
-- the stream's lock does not keep others from changing them.
CREATE FUNCTION risk_alert_internal._lock_configuration(stream_name text, changes jsonb, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
BEGIN
    IF changes @> '[{"kind": "deadlines"}]' THEN
        LOCK TABLE risk_alert.alert_deadline IN SHARE ROW EXCLUSIVE MODE;
    END IF;
    IF changes @> '[{"kind": "screen"}]' THEN
        PERFORM risk_alert_internal._check_table_exists(s);
        PERFORM risk_alert_internal._check_access(s.relation, caller, true);
        -- the weakest lock that blocks changes of triggers; applications can still write
        EXECUTE format('LOCK TABLE %s IN ROW EXCLUSIVE MODE', risk_alert_internal._qualified(s.relation));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_configuration(text, jsonb, bigint) IS
    'internal: keeps others from changing what configure() is about to compare and change';

CREATE FUNCTION risk_alert_internal._configure(stream text, changes jsonb, propose bool, note text, path text) RETURNS bigint
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    statements text;
    proposal bigint;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,changes,propose', stream, changes::text, propose::text);
    IF (changes @@ 'strict $.size() >= 1 && $.size() <= 1000 && !($[*].type() != "object")') IS NOT TRUE THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'changes must be a JSON array of 1 to 1000 objects',
            HINT = 'Write it as in [{"kind": "stream", "set": {"review_at": 40}}].';
    END IF;
    IF propose THEN
        statements := risk_alert_internal._change_statements(stream, changes);
        proposal := risk_alert_internal._try_changes(stream, statements, note, path, NULL, NULL);
        -- Compare again after making the proposal, since analysts may not lock the stream.  A still later change
        -- shows as a conflict at the approval.
        PERFORM risk_alert_internal._change_statements(stream, changes);
        RETURN proposal;
    ELSIF NOT has_function_privilege('risk_alert.drop_rule(text, text)', 'EXECUTE') THEN
        RAISE insufficient_privilege USING
            MESSAGE = 'only administrators can apply changes', HINT = 'Pass propose => true.';
    END IF;
    PERFORM risk_alert_internal._lock_configuration(stream, changes, risk_alert_internal._ticket());
    statements := risk_alert_internal._change_statements(stream, changes);
    PERFORM set_config('search_path', path, true);
    EXECUTE statements;
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._configure(text, jsonb, bool, text, text) IS 'internal: see configure()';

CREATE FUNCTION risk_alert.configure(stream text, changes jsonb, propose bool DEFAULT false, note text DEFAULT NULL)
    RETURNS bigint
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._configure(stream, changes, propose, note, pg_catalog.current_setting('search_path'));
COMMENT ON FUNCTION risk_alert.configure(text, jsonb, bool, text) IS
    'creates, changes or drops several objects of configuration() at once. Each element of `changes` has `kind`, `name`, '
    'and either `set` with options or `drop`. With `expect`, the call is refused unless the object has just these '
    'options. With `propose`, it returns the identifier of a proposal, whose explanation is `note`. '
    'Superseded by import_rules()';
REVOKE ALL ON FUNCTION risk_alert.configure(text, jsonb, bool, text) FROM PUBLIC;
