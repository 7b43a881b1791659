-- Screening: the trigger that scores a row before it is stored, see src/screen/screen.c.

CREATE FUNCTION risk_alert_internal._trigger_arguments(relation regclass, trigger name) RETURNS text[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    rest bytea := (SELECT g.tgargs FROM pg_trigger g WHERE g.tgrelid = relation AND g.tgname = trigger);
    arguments text[] := '{}';
    at int;
BEGIN
    WHILE rest <> '' LOOP
        at := position(decode('00', 'hex') IN rest);
        arguments := arguments || convert_from(substr(rest, 1, at - 1), getdatabaseencoding());
        rest := substr(rest, at + 1);
    END LOOP;
    RETURN arguments;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._trigger_arguments(regclass, name) IS
    'internal: the arguments of a trigger';

-- Options that are not given have their defaults.  "columns" has all columns that the screen fills in, and "given" the
-- names of the options that are among the arguments.  See src/rules/load/catalog/screen_arguments.c.
CREATE FUNCTION risk_alert_internal._parse_screen(
        arguments text[], OUT score_column text, OUT decision_column text, OUT skipped_column text,
        OUT result_column text, OUT on_deny text, OUT concurrency text, OUT on_failure text, OUT timeout text,
        OUT updates bool, OUT entities text[], OUT columns text[], OUT given text[])
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_parse_screen_fn';
COMMENT ON FUNCTION risk_alert_internal._parse_screen(text[]) IS
    'internal: the options of a screen with these arguments; updates has the default of add_screen()';

-- Returns the screen triggers on a table and its partitions, whether add_screen() or a user has created them.
CREATE FUNCTION risk_alert_internal._screens(
        relation regclass, OUT on_table regclass, OUT trigger name, OUT definition text, OUT arguments text[])
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT g.tgrelid::regclass, g.tgname, pg_catalog.pg_get_triggerdef(g.oid),
               risk_alert_internal._trigger_arguments(g.tgrelid, g.tgname)
          FROM risk_alert_internal._partitions(relation) tree
         CROSS JOIN LATERAL (
                SELECT * FROM pg_catalog.pg_trigger x WHERE x.tgrelid = tree.relid OFFSET 0) g
         WHERE g.tgfoid = 'risk_alert.screen()'::regprocedure AND g.tgparentid = 0
         ORDER BY g.tgrelid, g.tgname;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screens(regclass) IS
    'internal: the triggers of a table that screen its rows';

-- Checks that the decision column can store "challenge".  One that allows only approve, review and deny would make
-- every challenged row fail.
CREATE FUNCTION risk_alert_internal._check_challenge(s risk_alert.stream) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    narrow record;
BEGIN
    SELECT a.attname, t.oid::regtype AS type, t.typtype = 'e' AS is_enum INTO narrow
      FROM risk_alert_internal._screens(s.relation) c
      JOIN pg_attribute a ON a.attrelid = s.relation
                         AND a.attname = (risk_alert_internal._parse_screen(c.arguments)).decision_column
      JOIN pg_type t ON t.oid = a.atttypid
     WHERE CASE t.typtype
           WHEN 'e' THEN NOT EXISTS (SELECT FROM pg_enum e WHERE e.enumtypid = t.oid AND e.enumlabel = 'challenge')
           ELSE t.typcategory = 'S' AND a.atttypmod BETWEEN 0 AND 3 + length('challenge') END;
    IF FOUND THEN
        RAISE datatype_mismatch USING
            MESSAGE = format('column "%s" cannot hold the decision challenge', narrow.attname),
            DETAIL = 'The screen writes its decisions there.',
            HINT = CASE WHEN narrow.is_enum THEN format('ALTER TYPE %s ADD VALUE ''challenge''', narrow.type)
                        ELSE format('ALTER TABLE %s ALTER %I TYPE text', s.relation, narrow.attname) END;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_challenge(risk_alert.stream) IS
    'internal: refuses the decision challenge if a screen''s column cannot hold it';

-- Not dumped, since OIDs change.  src/screen/stored/detached.c relies on the order of the columns.
CREATE TABLE risk_alert.detached_partition (
    relation    oid PRIMARY KEY,
    stream_id   int NOT NULL
);
COMMENT ON TABLE risk_alert.detached_partition IS
    'former partitions of screened tables; rows that come back from them are not screened again';
COMMENT ON COLUMN risk_alert.detached_partition.relation IS 'the table, which may be gone';
COMMENT ON COLUMN risk_alert.detached_partition.stream_id IS 'the stream that it belonged to';

CREATE FUNCTION risk_alert_internal._note_detached(of_stream int, detached regclass) RETURNS void
    LANGUAGE sql VOLATILE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    DELETE FROM risk_alert.detached_partition d
     WHERE d.relation IN (
            SELECT g.relation FROM risk_alert.detached_partition g
             WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.oid = g.relation)
               FOR UPDATE SKIP LOCKED);
    INSERT INTO risk_alert.detached_partition (relation, stream_id)
        SELECT p.relid, of_stream FROM risk_alert_internal._partitions(detached) p WHERE p.isleaf
        ON CONFLICT (relation) DO UPDATE SET stream_id = of_stream;
$$;
COMMENT ON FUNCTION risk_alert_internal._note_detached(int, regclass) IS
    'internal: records a partition that was detached from a screened table';

CREATE FUNCTION risk_alert_internal._is_entity(of_stream int, columns name[]) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT EXISTS (SELECT FROM risk_alert.feature f
                    WHERE f.stream_id = of_stream AND f.source_id IS NULL AND f.entity @> columns AND f.entity <@ columns)
$$;
COMMENT ON FUNCTION risk_alert_internal._is_entity(int, name[]) IS
    'internal: has the stream a feature over these columns, in whatever order?';

-- Drops all screen triggers of a table.  That includes those made by hand, which cannot work without a stream.
CREATE FUNCTION risk_alert_internal._drop_screens(relation regclass) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    t record;
    fullname text;
    any_dropped bool := false;
BEGIN
    -- Limits may go on reading the columns that this screen has marked.  A rename leaves the old names in their context.
    UPDATE risk_alert.declaration d SET context = d.context || jsonb_build_object('decision', m.decision, 'marks', m.columns)
      FROM risk_alert.stream s, risk_alert_internal._denial_marks(s) m
     WHERE s.relation = $1 AND d.stream_id = s.stream_id AND d.context ? 'marks' AND m.decision IS NOT NULL;
    FOR t IN SELECT * FROM risk_alert_internal._screens(relation) LOOP
        fullname := risk_alert_internal._qualified(t.on_table);
        EXECUTE pg_catalog.format('DROP TRIGGER %I ON %s', t.trigger, fullname);
        any_dropped := true;
        IF t.trigger <> 'risk_alert_screen' THEN
            RAISE NOTICE USING
                MESSAGE = pg_catalog.format('trigger "%s" on table %s is dropped',
                                            t.trigger, fullname),
                DETAIL = pg_catalog.format('It was: %s', t.definition);
        END IF;
    END LOOP;

    -- Tell view "protection" not to expect a screen any more, even if the trigger had already been dropped by hand
    any_dropped := any_dropped OR EXISTS (SELECT FROM risk_alert.known_table k
                                           WHERE k.relation = _drop_screens.relation AND k.screen IS NOT NULL);
    UPDATE risk_alert.known_table k SET screen = NULL WHERE k.relation = _drop_screens.relation;
    RETURN any_dropped;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_screens(regclass) IS
    'internal: drops the triggers that screen a table; false: there is none';

CREATE FUNCTION risk_alert_internal._check_screen(relation regclass, arguments text[]) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_screen';
COMMENT ON FUNCTION risk_alert_internal._check_screen(regclass, text[]) IS
    'internal: refuses arguments with which screen() could not screen the table';

-- Converts entities to arguments of the screen() trigger.  Each must be the entity of a feature.
CREATE FUNCTION risk_alert_internal._screened_entities(s risk_alert.stream, entities text[])
    RETURNS text[]
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    options text[];
    entity text;
    columns name[];
BEGIN
    IF entities = '{}' THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'entities must name at least one entity',
            HINT = 'Without entities, payments wait for each other whatever entity they share. '
                   'With concurrency => ''committed'' they never wait.';
    END IF;
    FOREACH entity IN ARRAY COALESCE(entities, '{}') LOOP
        PERFORM risk_alert_internal._not_null('entities[]', entity);
        columns := risk_alert_internal._columns(s.relation, entity);
        IF NOT risk_alert_internal._is_entity(s.stream_id, columns) THEN
            RAISE undefined_object USING
                MESSAGE = pg_catalog.format('no feature of stream "%s" has the entity (%s)', s.name,
                                            risk_alert_internal._column_list(columns)),
                HINT = (SELECT 'Entities of features are: ' || pg_catalog.string_agg(e.columns, '; ')
                               || '.'
                          FROM (SELECT risk_alert_internal._column_list(f.entity) AS columns
                                  FROM risk_alert.feature f WHERE f.stream_id = s.stream_id
                                 GROUP BY f.entity ORDER BY pg_catalog.min(f.feature_id)) e);
        END IF;
        options := options || ('entity=' || risk_alert_internal._column_list(columns));
    END LOOP;
    RETURN options;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screened_entities(risk_alert.stream, text[]) IS
    'internal: entities whose payments wait for each other, as options of screen()';

-- Writes the trigger of add_screen().  Replacing an existing one in this way takes no exclusive lock.
CREATE FUNCTION risk_alert_internal._write_screen(s risk_alert.stream, arguments text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(s.relation);
BEGIN
    EXECUTE pg_catalog.format(
        'CREATE OR REPLACE TRIGGER risk_alert_screen BEFORE INSERT%s ON %s FOR EACH ROW EXECUTE FUNCTION risk_alert.screen(%s)',
        CASE WHEN (risk_alert_internal._parse_screen(arguments)).updates THEN ' OR UPDATE' END, fullname,
        (SELECT pg_catalog.string_agg(pg_catalog.quote_literal(a.argument), ', ' ORDER BY a.n)
           FROM pg_catalog.unnest(arguments) WITH ORDINALITY a (argument, n)));
    EXECUTE pg_catalog.format('COMMENT ON TRIGGER risk_alert_screen ON %s IS %L', fullname,
                              'made by risk_alert: scores rows before they are stored');
    PERFORM risk_alert_internal._note_tables(ARRAY[s.stream_id]);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._write_screen(risk_alert.stream, text[]) IS
    'internal: gives the screening trigger these arguments';

CREATE FUNCTION risk_alert_internal._create_screen(s risk_alert.stream, arguments text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT (risk_alert_internal._parse_screen(arguments)).updates
       AND risk_alert_internal._has_lifecycle(s.stream_id) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('the screen of stream "%s" must see updates', s.name),
            DETAIL = 'The stream has a life cycle, and payments change their state by UPDATE.',
            HINT = 'Leave out updates => false.';
    END IF;
    PERFORM risk_alert_internal._check_screen(s.relation, arguments);
    PERFORM risk_alert_internal._write_screen(s, arguments);
    PERFORM risk_alert_internal._check_spread(s.stream_id);
    PERFORM risk_alert_internal._remind_of_screens(s);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_screen(risk_alert.stream, text[]) IS
    'internal: checks these arguments, and creates the screening trigger with them';

-- Converts the arguments of add_screen(), by name and as texts, to those of the trigger.  Options that have their default
-- value are left out, but a screen that refuses always says so.
CREATE FUNCTION risk_alert_internal._screen_arguments(s risk_alert.stream, given jsonb) RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT array_remove(
        ARRAY[COALESCE((parse_ident(given ->> 'score_column'))[1], ''),
              COALESCE((parse_ident(given ->> 'decision_column'))[1], '')]
        || ('on_deny=' || CASE WHEN COALESCE(given ->> 'decision_column', given ->> 'result_column') IS NOT NULL
                               THEN NULLIF(given ->> 'on_deny', 'mark') ELSE COALESCE(given ->> 'on_deny', 'error') END)
        || ('concurrency=' || NULLIF(given ->> 'concurrency', 'pending'))
        || risk_alert_internal._screened_entities(s, (given ->> 'entities')::text[])
        || ('timeout=' || ceil(EXTRACT(epoch FROM (given ->> 'timeout')::interval) * 1000) || 'ms')
        || ('on_failure=' || NULLIF(given ->> 'on_failure', 'safe'))
        || ('skipped_column=' || (parse_ident(given ->> 'skipped_column'))[1])
        || ('result_column=' || (parse_ident(given ->> 'result_column'))[1])
        || CASE WHEN given ->> 'updates' = 'false' THEN 'updates=false' END, NULL)
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_arguments(risk_alert.stream, jsonb) IS 'internal: the arguments of a screen''s trigger';

-- Makes a change of the screen a version of the stream.  The nodes of a published stream may have different screens, so a
-- change there is recorded only with the next version.
CREATE FUNCTION risk_alert_internal._record_screen(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF (risk_alert_internal._find_stream(s.name)).epoch IS NULL AND NOT risk_alert_internal._is_spread(s) THEN
        PERFORM risk_alert_internal._begin_change(s.name, caller);
        PERFORM risk_alert_internal._end_change(s.stream_id);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._record_screen(risk_alert.stream, regrole) IS 'internal: makes a version for a change of the screen';

-- Creates a stream's screen trigger.  "given" has the arguments of add_screen() by name, as texts, and "has_marked"
-- if the stream's sums are to stay as they are, as when it replaces a screen that has marked rows in the same columns.  The
-- caller must have locked the table.
CREATE FUNCTION risk_alert_internal._put_screen(s risk_alert.stream, given jsonb, caller regrole) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._create_screen(s, risk_alert_internal._screen_arguments(s, given));
    PERFORM risk_alert_internal._record_screen(s, caller);
    PERFORM risk_alert_internal._leave_out_marked(s, caller) WHERE given ->> 'has_marked' IS NULL;
    PERFORM risk_alert_internal._complete_stream(s, caller);
    RETURN (SELECT c.definition FROM risk_alert_internal._screens(s.relation) c
             WHERE (c.on_table, c.trigger) = (s.relation, 'risk_alert_screen'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._put_screen(risk_alert.stream, jsonb, regrole) IS
    'internal: creates a screen with these options, and returns its definition';

-- Checks that the decision column, which the screen overwrites, is not the application's own status column, as it would
-- be if most values were not decisions.  The column's default, such as "pending", is ignored, since it only says that
-- no screen has seen the row.
CREATE FUNCTION risk_alert_internal._check_decision_column(s risk_alert.stream, decision_column text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record;
BEGIN
    SELECT a.attname, substring(pg_get_expr(d.adbin, d.adrelid), '^''([^'']*)''') AS by_default INTO c
      FROM pg_attribute a LEFT JOIN pg_attrdef d ON (d.adrelid, d.adnum) = (a.attrelid, a.attnum)
     WHERE a.attrelid = s.relation AND a.attnum > 0 AND a.attname = (parse_ident(NULLIF(decision_column, '')))[1];
    IF FOUND AND risk_alert_internal._query_as_owner(s.relation, format(
        'SELECT count(*) FILTER (WHERE w NOT IN (''approve'', ''challenge'', ''review'', ''deny'')) * 2 > count(*) '
        'FROM (SELECT btrim(%I::text) FROM %s LIMIT 10000) t (w) WHERE w NOT IN ('''', %L)',
        c.attname, risk_alert_internal._qualified(s.relation), COALESCE(c.by_default, '')))::bool THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('column "%s" has other values than decisions', c.attname),
            DETAIL = 'The screen would replace them with approve, review or deny.',
            HINT = format('ALTER TABLE %s ADD %I text -- and name that column. Say what the status means with risk_alert.set_lifecycle().',
                          risk_alert_internal._qualified(s.relation), risk_alert_internal._free_column(s.relation, 'risk_decision'));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_decision_column(risk_alert.stream, text) IS
    'internal: refuses a column for the decision if it is full of other words';

-- Takes the lock of CREATE TRIGGER early, so that the table cannot change after it is checked.
CREATE FUNCTION risk_alert_internal._lock_for_screen(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    PERFORM risk_alert_internal._check_access(s.relation, caller, true);
    EXECUTE format('LOCK TABLE %s IN SHARE ROW EXCLUSIVE MODE', risk_alert_internal._qualified(s.relation));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._lock_for_screen(risk_alert.stream, regrole) IS
    'internal: checks the privileges for changing a table''s screen, and locks the table';

CREATE FUNCTION risk_alert_internal._add_screen(
        stream_name text, score_column text, decision_column text, on_deny text, concurrency text,
        time_limit interval, on_failure text, entities text[], skipped_column text, result_column text,
        updates bool, ticket bigint)
    RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
    t record;
BEGIN
    PERFORM risk_alert_internal._not_null('concurrency,on_failure,updates', concurrency, on_failure, updates::text);
    PERFORM risk_alert_internal._drop_plain_screen(s, caller);
    PERFORM risk_alert_internal._lock_for_screen(s, caller);
    SELECT * INTO t FROM risk_alert_internal._screens(s.relation) LIMIT 1;
    IF FOUND THEN
        RAISE duplicate_object USING
            MESSAGE = pg_catalog.format('stream "%s" is screened already', s.name),
            DETAIL = pg_catalog.format('There is: %s', t.definition),
            -- the hint leaves out arguments with default values, which the caller may not have meant
            HINT = format('SELECT risk_alert.alter_screen(%L%s)', s.name, (
                SELECT string_agg(format(', %s => %L', a.name, a.value), '')
                  FROM (VALUES ('score_column', score_column), ('decision_column', decision_column),
                               ('on_deny', on_deny), ('concurrency', NULLIF(concurrency, 'pending')),
                               ('timeout', time_limit::text), ('on_failure', NULLIF(on_failure, 'safe')),
                               ('entities', entities::text), ('skipped_column', skipped_column),
                               ('result_column', result_column), ('updates', NULLIF(updates, true)::text)) a (name, value)
                 WHERE a.value IS NOT NULL));
    END IF;
    PERFORM risk_alert_internal._check_decision_column(s, decision_column);
    RETURN risk_alert_internal._put_screen(s, jsonb_build_object(
        'score_column', score_column, 'decision_column', decision_column, 'on_deny', on_deny, 'concurrency', concurrency,
        'timeout', time_limit, 'on_failure', on_failure, 'entities', entities::text, 'skipped_column', skipped_column,
        'result_column', result_column, 'updates', updates), caller);
END
$$;
COMMENT ON FUNCTION
    risk_alert_internal._add_screen(text, text, text, text, text, interval, text, text[], text, text, bool, bigint)
    IS 'internal: see add_screen()';

CREATE FUNCTION risk_alert.add_screen(
        stream text, score_column text DEFAULT NULL, decision_column text DEFAULT NULL,
        on_deny text DEFAULT NULL, concurrency text DEFAULT 'pending',
        timeout interval DEFAULT NULL, on_failure text DEFAULT 'safe',
        entities text[] DEFAULT NULL, skipped_column text DEFAULT NULL, result_column text DEFAULT NULL,
        updates bool DEFAULT true)
    RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._add_screen(stream, score_column, decision_column, on_deny,
                                           concurrency, timeout, on_failure, entities,
                                           skipped_column, result_column, updates, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.add_screen(text, text, text, text, text, interval, text, text[], text, text, bool) IS
    'attaches a trigger that scores a stream''s rows before they are stored, and returns its definition. '
    '`score_column` and `decision_column` receive the result, and `result_column` the decision with its reasons and the '
    'version of the rules, as jsonb. `on_deny` is mark, skip or error; the default is mark if a column receives the decision, '
    'and else error. `concurrency` is pending, serial or committed, and `entities` says whose transactions count each '
    'other. `timeout` limits the time per row. `on_failure` is safe, open, review or closed, for rows that cannot be scored, '
    'and `skipped_column` receives what was skipped. Without `updates`, only limits check an UPDATE. See doc/screening.md';
REVOKE ALL ON FUNCTION risk_alert.add_screen(text, text, text, text, text, interval, text, text[], text, text, bool)
    FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._alter_screen(
        stream_name text, score_column text, decision_column text, on_deny text, concurrency text,
        time_limit interval, on_failure text, entities text[], skipped_column text, result_column text,
        updates bool, ticket bigint)
    RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
    options jsonb;
    screens jsonb;
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    PERFORM risk_alert_internal._check_access(s.relation, caller, true);

    -- DROP TRIGGER needs this lock.  Taking a weaker one first would deadlock with transactions that read and then write.
    EXECUTE format('LOCK TABLE %s IN ACCESS EXCLUSIVE MODE', risk_alert_internal._qualified(s.relation));
    options := risk_alert_internal._screen_options(s);
    IF options IS NULL THEN
        RAISE undefined_object USING
            MESSAGE = format('stream "%s" is not screened', s.name),
            HINT = format('SELECT risk_alert.add_screen(%L)', s.name);
    ELSIF options ? 'trigger' THEN
        RAISE feature_not_supported USING
            MESSAGE = format('the screen of stream "%s" was made or altered by hand', s.name),
            DETAIL = format('Replacing it would lose what add_screen() cannot express. It is: %s', options ->> 'trigger'),
            HINT = 'Call drop_screen() and add_screen() in one transaction.';
    END IF;

    -- Skip this check on Citus, which would read the shards through separate connections, whose locks would then
    -- block DROP TRIGGER
    PERFORM risk_alert_internal._check_decision_column(s, NULLIF(decision_column, options ->> 'decision_column'))
      WHERE risk_alert_internal._citus_kind(s.relation) IS NULL;
    options := options || jsonb_strip_nulls(jsonb_build_object(
        'has_marked', NULLIF(options ->> 'on_deny' = 'mark' AND num_nonnulls(decision_column, result_column) = 0, false),
        'score_column', score_column, 'decision_column', decision_column, 'on_deny', on_deny, 'concurrency', concurrency,
        'timeout', CASE WHEN time_limit = '0' THEN '' ELSE time_limit::text END, 'on_failure', on_failure,
        'entities', CASE WHEN entities = '{}' THEN '' ELSE entities::text END, 'skipped_column', skipped_column,
        'result_column', result_column, 'updates', updates));

    screens := risk_alert_internal._screen_list(s);
    PERFORM risk_alert_internal._note_dropped_screen(s, screens, caller);
    PERFORM risk_alert_internal._drop_screens(s.relation);
    RETURN risk_alert_internal._put_screen(
        s, (SELECT jsonb_object_agg(o.key, o.value) FROM jsonb_each_text(options) o WHERE o.value <> ''), caller);
END
$$;
COMMENT ON FUNCTION
    risk_alert_internal._alter_screen(text, text, text, text, text, interval, text, text[], text, text, bool, bigint)
    IS 'internal: see alter_screen()';

CREATE FUNCTION risk_alert.alter_screen(
        stream text, score_column text DEFAULT NULL, decision_column text DEFAULT NULL,
        on_deny text DEFAULT NULL, concurrency text DEFAULT NULL, timeout interval DEFAULT NULL,
        on_failure text DEFAULT NULL, entities text[] DEFAULT NULL, skipped_column text DEFAULT NULL,
        result_column text DEFAULT NULL, updates bool DEFAULT NULL)
    RETURNS text
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._alter_screen(stream, score_column, decision_column, on_deny,
                                             concurrency, timeout, on_failure, entities,
                                             skipped_column, result_column, updates, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.alter_screen(text, text, text, text, text, interval, text, text[], text, text, bool) IS
    'changes the options of a stream''s screen, without a moment in which rows are not screened, and returns its '
    'definition. The arguments are those of add_screen(); omitted ones keep their values. An empty column name, an '
    'empty array of `entities` and `timeout => ''0''` remove these options';
REVOKE ALL ON FUNCTION risk_alert.alter_screen(text, text, text, text, text, interval, text, text[], text, text, bool)
    FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._remove_screen(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    PERFORM risk_alert_internal._check_access(s.relation, caller, true);
    PERFORM risk_alert_internal._note_dropped_screen(s, risk_alert_internal._screen_list(s), caller);
    IF NOT risk_alert_internal._drop_screens(s.relation) THEN
        RAISE undefined_object USING
            MESSAGE = pg_catalog.format('stream "%s" is not screened', s.name),
            HINT = pg_catalog.format('SELECT risk_alert.add_screen(%L)', s.name);
    END IF;
    PERFORM risk_alert_internal._record_screen(s, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._remove_screen(risk_alert.stream, regrole) IS
    'internal: drops the screen of a stream, and has the commit check that it can do without';

CREATE FUNCTION risk_alert_internal._drop_screen(stream_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream := risk_alert_internal._lock_stream(stream_name);
BEGIN
    PERFORM risk_alert_internal._remove_screen(s, caller);
    PERFORM risk_alert_internal._remind_of_screens(s);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_screen(text, bigint) IS 'internal: see drop_screen()';

CREATE FUNCTION risk_alert.drop_screen(stream text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._drop_screen(stream, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.drop_screen(text) IS
    'stops screening a stream by dropping the trigger. See doc/exact/changes.md for when that is refused';
REVOKE ALL ON FUNCTION risk_alert.drop_screen(text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._screen_options(s risk_alert.stream) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    screens jsonb := risk_alert_internal._screen_list(s);
BEGIN
    IF screens = '[]' THEN
        RETURN NULL;
    ELSIF screens @? '$[*] ? (@.other != null)'
          OR EXISTS (SELECT FROM pg_trigger g
                      WHERE g.tgrelid = s.relation AND g.tgname = 'risk_alert_screen' AND g.tgenabled <> 'O') THEN
        RETURN jsonb_build_object('trigger', risk_alert_internal._screen_text(screens));
    END IF;
    RETURN (SELECT jsonb_build_object('score_column', quote_ident(o.score_column),
                                      'decision_column', quote_ident(o.decision_column), 'on_deny', o.on_deny,
                                      'concurrency', o.concurrency, 'on_failure', o.on_failure,
                                      'updates', o.updates::text, 'entities', NULLIF(o.entities, '{}')::text)
                   || jsonb_strip_nulls(jsonb_build_object(
                          'skipped_column', quote_ident(o.skipped_column),
                          'result_column', quote_ident(o.result_column),
                          'timeout', o.timeout || CASE WHEN o.timeout ~ '[a-z] *$' THEN '' ELSE 'ms' END))
              FROM risk_alert_internal._screens(s.relation) c, risk_alert_internal._parse_screen(c.arguments) o);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_options(risk_alert.stream) IS
    'internal: a stream''s screen as arguments of add_screen(), or as "trigger" if that function would not make it';
