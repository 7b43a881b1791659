-- A stream's life cycle and parties.  src/rules/score/lifecycle.c says what they mean, and src/screen/payment/payment.c enforces it.

-- Returns SQL conditions for the states of a stream's rows.  They must agree with ra_payment_state().  A condition
-- is NULL if no row can be in that state.
CREATE FUNCTION risk_alert_internal._state_conditions(of_stream int, OUT is_draft text, OUT takes_no_room text, OUT has_left text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT '(' || c.draft || c.unpaid || ')',
           '((' || NULLIF(concat_ws(' OR ', '(' || o.void || ') IS TRUE', c.draft), '') || ')' || c.unpaid || ')',
           '(' || NULLIF(concat_ws(' OR ', '(' || o.paid || ') IS NOT FALSE', '(' || o.forced || ') IS TRUE'), '') || ')'
      FROM (SELECT) one_row LEFT JOIN risk_alert.stream_option o ON o.stream_id = of_stream,
           LATERAL (SELECT '(' || o.draft || ') IS TRUE' || COALESCE(' AND (' || o.forced || ') IS NOT TRUE', ''),
                           COALESCE(' AND (' || o.paid || ') IS FALSE', '')) c (draft, unpaid)
$$;
COMMENT ON FUNCTION risk_alert_internal._state_conditions(int) IS
    'internal: SQL for drafts, for drafts and void rows, and for rows that keep their room although they are denied';

CREATE FUNCTION risk_alert_internal._without_drafts(f risk_alert.feature) RETURNS risk_alert.feature
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    is_event CONSTANT text := 'NOT ' || (risk_alert_internal._state_conditions(COALESCE(f.source_id, f.stream_id))).is_draft;
BEGIN
    IF is_event IS NOT NULL THEN
        f.filter := concat(is_event, ' AND (' || f.filter || ')');
        f.since := COALESCE(is_event || ' AND (' || risk_alert_internal._restart_condition(f.since) || ')', f.since);
    END IF;
    RETURN f;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._without_drafts(risk_alert.feature) IS 'internal: a feature as it is computed, without drafts';

CREATE FUNCTION risk_alert_internal._has_lifecycle(of_stream int) RETURNS bool
    LANGUAGE sql STABLE PARALLEL SAFE
    RETURN EXISTS (SELECT FROM risk_alert.stream_option o
                    WHERE o.stream_id = of_stream AND pg_catalog.num_nonnulls(o.draft, o.paid, o.void, o.forced) > 0);
COMMENT ON FUNCTION risk_alert_internal._has_lifecycle(int) IS 'internal: has set_lifecycle() given the stream a life cycle?';

-- Checks that the event time column can say when a draft is released.  A column that has a value from the start,
-- such as a creation time, cannot.
CREATE FUNCTION risk_alert_internal._check_release_time(s risk_alert.stream, o risk_alert.stream_option) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    fullname CONSTANT text := risk_alert_internal._qualified(s.relation);
    added CONSTANT name := risk_alert_internal._free_column(s.relation, 'released_at');
    a pg_attribute;
BEGIN
    SELECT * INTO a FROM pg_attribute t WHERE (t.attrelid, t.attname) = (s.relation, s.event_time);
    IF risk_alert_internal._reservation_columns(s.relation) IS NOT NULL THEN
        -- For a table with reservations, the event time must not be in the key: decide() sets it to the present
        -- time, which the source cannot move back
        IF o.draft IS NOT NULL AND s.event_time = ANY (s.key) THEN
            RAISE object_not_in_prerequisite_state USING MESSAGE = format('column "%s" cannot say when a draft is released', s.event_time),
                DETAIL = 'It belongs to the key.', HINT = 'Follow the table with --key and without that column, or leave out draft.';
        END IF;
    ELSIF o.draft IS NOT NULL AND (a.attnotnull OR a.atthasdef OR a.attname ~* 'creat|insert') THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('column "%s" cannot say when a draft is released', s.event_time),
            DETAIL = 'It has a value from the start, so old drafts would count in old windows. '
                     'Use a column that may be NULL and has no default; the screen fills it in.',
            HINT = format('DO %L -- or leave out draft, so that these rows take room from the start', concat(
                format('BEGIN ALTER TABLE %s ADD %I %s; ', fullname, added, format_type(a.atttypid, a.atttypmod)),
                (SELECT string_agg(DISTINCT format('CREATE INDEX ON %s (%s, %I); ', fullname, risk_alert_internal._column_list(f.entity), added), '')
                   FROM risk_alert.feature f
                  WHERE COALESCE(f.source_id, f.stream_id) = s.stream_id AND f.entity_sql IS NULL AND f.entity <> '{}'),
                format('UPDATE %s SET %I = %I WHERE (%s) IS NOT TRUE; ', fullname, added, s.event_time, o.draft),
                format('PERFORM risk_alert.alter_stream(%L, event_time => %L); ', s.name, quote_ident(added)),
                format('PERFORM risk_alert.set_lifecycle(%L, %L, %L, %L, %L); END', s.name, o.draft, o.paid, o.void, o.forced)));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_release_time(risk_alert.stream, risk_alert.stream_option) IS
    'internal: refuses drafts if the event time cannot be the moment of release';

-- Makes a stream's screen fire on UPDATE too, since that is how payments change state.  This needs no approval,
-- because it only makes the screen stricter.
CREATE FUNCTION risk_alert_internal._screen_updates(s risk_alert.stream, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    options CONSTANT jsonb := risk_alert_internal._screen_options(s);
    arguments CONSTANT text[] := ARRAY(SELECT jsonb_array_elements_text(risk_alert_internal._screen_list(s) -> 0 -> 'arguments'));
BEGIN
    IF options ? 'trigger' THEN
        RAISE feature_not_supported USING
            MESSAGE = format('the screen of stream "%s" was made or altered by hand', s.name),
            DETAIL = format('A life cycle needs a screen that sees every INSERT and UPDATE. It is: %s', options ->> 'trigger'),
            HINT = 'Call drop_screen() and add_screen() in one transaction.';
    ELSIF options ->> 'updates' = 'false' THEN
        PERFORM risk_alert_internal._check_access(s.relation, caller, true);
        EXECUTE format('LOCK TABLE %s IN ACCESS EXCLUSIVE MODE', risk_alert_internal._qualified(s.relation));
        PERFORM risk_alert_internal._drop_screens(s.relation);
        PERFORM risk_alert_internal._create_screen(s, array_remove(arguments, 'updates=false'));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._screen_updates(risk_alert.stream, regrole) IS
    'internal: has the screen of a stream, if it has one, fire for updates too';

-- Returns the life cycle and the review options that result if "given" is laid over the definition "here".  What it
-- does not name stays, and an empty condition is removed.  Reviews begin with the condition "paid", and end with it
-- unless the application reads the decisions.
CREATE FUNCTION risk_alert_internal._merge_lifecycle(here jsonb, given jsonb) RETURNS jsonb
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN m.options ? 'paid' AND NOT here ? 'paid' THEN '{"review_within": "1 day"}' || m.options
                WHEN here ? 'paid' AND NOT m.options ?| '{paid,reads_decision}' AND NOT given ? 'review_within'
                THEN m.options - '{review_within,on_review_timeout}'::text[]
                ELSE m.options END
      FROM (SELECT COALESCE(jsonb_object_agg(e.key, e.value), '{}') FROM jsonb_each(here || jsonb_strip_nulls(given)) e
             WHERE e.key = ANY ('{draft,paid,void,forced,review_within,on_review_timeout,reads_decision}')
               AND btrim(e.value #>> '{}') <> '' AND e.value <> 'false') m (options)
$$;
COMMENT ON FUNCTION risk_alert_internal._merge_lifecycle(jsonb, jsonb) IS
    'internal: the life cycle and reviews of a definition, with the given changes';

-- Sets the life cycle, as a step in changing the stream.  "given" has all of its conditions by name.
CREATE FUNCTION risk_alert_internal._change_lifecycle(s risk_alert.stream, given jsonb, search_path text, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o risk_alert.stream_option;
    reserved CONSTANT text := quote_ident((risk_alert_internal._reservation_columns(s.relation))[1]);
    checked jsonb;
BEGIN
    PERFORM risk_alert_internal._check_access(s.relation, caller, false);
    PERFORM risk_alert_internal._check_length(k, given ->> k) FROM unnest('{draft,paid,void,forced}'::text[]) k;

    IF given ->> 'paid' IS NULL AND risk_alert_internal._definition(s.stream_id) ? 'paid' THEN
        PERFORM risk_alert_internal._refuse_release(s, NULL);
    END IF;

    -- A row for which decide() has reserved room is no draft, even if the source still says so
    IF btrim(given ->> 'draft') <> '' AND strpos(given ->> 'draft', reserved) = 0 THEN
        given := given || jsonb_build_object('draft', format(E'(%s\n) AND %s IS NULL', given ->> 'draft', reserved));
    END IF;
    SELECT jsonb_object_agg(k, CASE WHEN btrim(given ->> k) <> ''
                                    THEN risk_alert_internal._check_option(s.stream_id, given ->> k, search_path, caller, 'state') END)
      INTO checked FROM unnest('{draft,paid,void,forced}'::text[]) k;
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    o := jsonb_populate_record(o, checked);
    PERFORM risk_alert_internal._check_release_time(s, o);
    PERFORM risk_alert_internal._store_options(o);
    IF risk_alert_internal._has_lifecycle(s.stream_id) THEN
        PERFORM risk_alert_internal._screen_updates(s, caller);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_lifecycle(risk_alert.stream, jsonb, text, regrole) IS
    'internal: replaces the conditions of a stream''s life cycle';

CREATE FUNCTION risk_alert_internal._change_parties(s risk_alert.stream, parties jsonb, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    o risk_alert.stream_option;
    before jsonb;
BEGIN
    IF (jsonb_typeof(parties) = 'object' AND NOT parties @? 'strict $.* ? (@.type() != "string" || @ == "")') IS NOT TRUE
       OR octet_length(parties::text) > 2000 THEN
        RAISE invalid_parameter_value USING
            MESSAGE = 'parties must be a JSON object of at most 2000 bytes that maps columns to kinds',
            DETAIL = format('It is %s.', left(parties::text, 100)),
            HINT = 'Write it as in {"payer": "account", "payee": "account", "device": "device"}.';
    END IF;
    PERFORM risk_alert_internal._check_access(s.relation, caller, false);
    DELETE FROM risk_alert.stream_option t WHERE t.stream_id = s.stream_id RETURNING t.* INTO o;
    o.stream_id := s.stream_id;
    before := risk_alert_internal._parties(o.parties, o.party_kinds);
    SELECT string_agg(p.name, ', ' ORDER BY p.name), array_agg(p.kind ORDER BY p.name) INTO o.parties, o.party_kinds
      FROM (SELECT risk_alert_internal._check_option(s.stream_id, e.key, 'pg_catalog', caller, 'party') COLLATE "C", min(e.value)
              FROM jsonb_each_text(parties) e GROUP BY 1) p (name, kind);
    PERFORM risk_alert_internal._store_options(o);
    PERFORM risk_alert_internal._keep_blocks(s, before);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._change_parties(risk_alert.stream, jsonb, regrole) IS
    'internal: replaces the parties of a stream, within a change of it';

CREATE FUNCTION risk_alert_internal._set_lifecycle(stream_name text, given jsonb, search_path text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
    s CONSTANT risk_alert.stream := risk_alert_internal._begin_change(stream_name, caller);
    typed jsonb;
BEGIN
    PERFORM risk_alert_internal._check_table_exists(s);
    typed := given;
    given := risk_alert_internal._merge_lifecycle(
        risk_alert_internal._definition(s.stream_id),
        COALESCE(NULLIF(jsonb_strip_nulls(given), '{}'), '{"draft": "", "paid": "", "void": "", "forced": ""}'));
    PERFORM risk_alert_internal._change_lifecycle(s, given, search_path, caller);
    PERFORM risk_alert_internal._change_reviews(s, COALESCE(given ->> 'review_within', '0')::interval, NULL, NULL);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'stream', NULL, typed);
    PERFORM risk_alert_internal._end_change(s.stream_id);
    PERFORM risk_alert_internal._complete_stream(s, caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._set_lifecycle(text, jsonb, text, bigint) IS 'internal: see set_lifecycle()';

-- Tries the condition "paid" on the latest rows, since a misspelled status in it would let held rows be paid.  The
-- query runs with the caller's privileges, and is skipped for tables of Citus.
CREATE FUNCTION risk_alert_internal._try_paid(stream_name text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.streams;
    unpaid jsonb;
BEGIN
    SELECT * INTO s FROM risk_alert.streams v WHERE v.stream = stream_name;
    IF s.paid IS NULL OR risk_alert_internal._citus_kind(risk_alert_internal._table_of(stream_name)) IS NOT NULL THEN
        RETURN;
    END IF;
    unpaid := risk_alert_internal._query_within(format(
        'SELECT to_jsonb(count(*)) FROM (SELECT * FROM %s WHERE %2$I < ''infinity'' ORDER BY %2$I DESC LIMIT 1000) event '
        'HAVING count(*) >= 100 AND bool_and((%3$s) IS FALSE)', s.table_name, s.event_time, s.paid), 800);
    IF unpaid IS NOT NULL THEN
        RAISE WARNING 'none of the latest % rows of stream "%" is paid', unpaid, stream_name
            USING DETAIL = format('The condition is %s. A held row can take any state for which that is false.', s.paid),
                  HINT = 'Compare it with the values in the table, and call risk_alert.set_lifecycle() again.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_paid(text) IS 'internal: warns if the condition "paid" matches none of the latest rows';

CREATE FUNCTION risk_alert.set_lifecycle(stream text, draft text DEFAULT NULL, paid text DEFAULT NULL, void text DEFAULT NULL,
                                         forced text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT risk_alert_internal._set_lifecycle(
        stream, pg_catalog.jsonb_build_object('draft', draft, 'paid', paid, 'void', void, 'forced', forced),
        pg_catalog.current_setting('search_path'), risk_alert_internal._ticket());
    SELECT risk_alert_internal._try_paid(stream);
END;
COMMENT ON FUNCTION risk_alert.set_lifecycle(text, text, text, text, text) IS
    'says what the states of a stream''s rows mean. Each argument is a condition on the row: `draft` is true while '
    'nothing is promised, `paid` once the money leaves, `void` if it never will, and `forced` for a row that reports '
    'what has happened already. Any other row is open. Omitted conditions stay, an empty one is removed, and a call '
    'without any removes the life cycle. The stream gets a screen if it has none, and with `paid` a `review_within` '
    'of one day by default. See doc/your-schema.md';
REVOKE ALL ON FUNCTION risk_alert.set_lifecycle(text, text, text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.payable(stream text, event_keys text[])
    RETURNS TABLE (event_key text, payable bool, decision text, limit_name text, reason text)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_payable';
COMMENT ON FUNCTION risk_alert.payable(text, text[]) IS
    'tells for each key whether its row could become paid now, and otherwise the `decision`, limit and reason that '
    'would stop it. The keys are taken in order, so that the rows count each other. Nothing is changed. It needs '
    'a role such as risk_alert_scorer, and SELECT on the table. See doc/your-schema.md';
REVOKE ALL ON FUNCTION risk_alert.payable(text, text[]) FROM PUBLIC;

CREATE FUNCTION risk_alert.column_values(table_name regclass, column_name text) RETURNS SETOF text
    LANGUAGE plpgsql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id CONSTANT name := (parse_ident(column_name))[1];
BEGIN
    RETURN QUERY EXECUTE format($query$
        SELECT v FROM (
            (SELECT %I::text COLLATE "C" FROM %s LIMIT 10000)
             UNION
            SELECT unnest(s.most_common_vals::text::text[]) FROM pg_class c
              JOIN pg_stats s ON (s.schemaname, s.tablename, s.attname) = ((SELECT n.nspname FROM pg_namespace n WHERE n.oid = c.relnamespace), c.relname, $2)
              JOIN pg_attribute a ON (a.attrelid, a.attname) = (c.oid, $2) AND a.atttypid <> 'bool'::regtype
             WHERE c.oid = $1
             UNION
            SELECT e.enumlabel::text FROM pg_attribute a JOIN pg_enum e ON e.enumtypid = a.atttypid WHERE (a.attrelid, a.attname) = ($1, $2)
             UNION
            SELECT replace(m[1], '''''', '''') FROM pg_attribute a JOIN pg_constraint k ON k.conrelid = a.attrelid AND k.conkey = ARRAY[a.attnum],
                   regexp_matches(substring(pg_get_constraintdef(k.oid), ' = ANY .*'), '''((?:[^'']|'''')*)''', 'g') m
             WHERE (a.attrelid, a.attname, k.contype) = ($1, $2, 'c')
        ) t (v) WHERE v IS NOT NULL ORDER BY v LIMIT 100$query$, id, table_name) USING table_name, id;
END
$$;
COMMENT ON FUNCTION risk_alert.column_values(regclass, text) IS
    'returns up to 100 values of a status column, from which to write the conditions of set_lifecycle(): those of '
    '10,000 rows, the most common ones, and those that an enum or a CHECK lists. It reads with the caller''s privileges';
REVOKE ALL ON FUNCTION risk_alert.column_values(regclass, text) FROM PUBLIC;
