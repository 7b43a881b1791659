-- References: at most one row of another table for each event.  See doc/other-tables.md.

CREATE FUNCTION risk_alert.follow_reference() RETURNS trigger
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_follow_reference';
COMMENT ON FUNCTION risk_alert.follow_reference() IS
    'trigger function that reports changes of a referenced table; create_reference() attaches it';
REVOKE ALL ON FUNCTION risk_alert.follow_reference() FROM PUBLIC;

CREATE FUNCTION risk_alert.reference_span(low "any", high "any") RETURNS int8range
    LANGUAGE c IMMUTABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_reference_span';
COMMENT ON FUNCTION risk_alert.reference_span("any", "any") IS
    'maps two bounds to a range of integers. A GiST index on it serves a reference that is matched by BETWEEN';
REVOKE ALL ON FUNCTION risk_alert.reference_span("any", "any") FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._reference_indexes(stream_id int, build bool, OUT reference text, OUT state text,
                                                       OUT definition text, OUT lacks_time_index bool)
    RETURNS SETOF record
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_reference_indexes';
COMMENT ON FUNCTION risk_alert_internal._reference_indexes(int, bool) IS
    'internal: how each reference finds its row, and the index that would serve it';

-- Returns the references that lack an index.  With "build", it also requests the in-memory indexes, to find out
-- whether they can be built.
CREATE FUNCTION risk_alert_internal._missing_reference_indexes(s risk_alert.stream, build bool)
    RETURNS TABLE (reference name, state text, message text, detail text, remedy text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT r.name, m.*
      FROM risk_alert.reference r
      JOIN risk_alert_internal._reference_indexes(s.stream_id, build) i ON i.reference = r.name,
           LATERAL (SELECT i.state, 'a reference has no index',
                           CASE i.state WHEN 'small' THEN 'That matters once its table is larger than 512 kB.'
                                WHEN 'large' THEN 'Events may have to scan its table, or wait until it has been read.'
                                ELSE 'Each event scans its table, because no index could be built in memory.' END,
                           COALESCE(replace(risk_alert_internal._create_index(r.relation, '{-}', false), '("-")', i.definition),
                                    CASE i.state WHEN 'failed' THEN 'See the server log, and check '
                                         'risk_alert.reference_memory, max_worker_processes and the size of /dev/shm.'
                                    ELSE 'Create an index that the match can use.' ||
                                         CASE WHEN risk_alert_internal._expression_tokens(r.match)
                                                   && '{<,<=,>,>=}'
                                              THEN ' Compare text bounds with COLLATE "C".' ELSE '' END END)
                     WHERE i.state IN ('large', 'failed') OR (i.state = 'small' AND i.definition IS NOT NULL)
                    UNION ALL
                    SELECT 'time', 'the stream has no index on the event time',
                           'Features use a reference with valid_from, so each new row of it makes the worker scan the stream.',
                           risk_alert_internal._create_index(s.relation, ARRAY[s.event_time], false)
                     WHERE i.lacks_time_index) m
     WHERE r.stream_id = s.stream_id
     ORDER BY r.name
$$;
COMMENT ON FUNCTION risk_alert_internal._missing_reference_indexes(risk_alert.stream, bool) IS
    'internal: the indexes that a stream''s references lack';

-- Warns if a reference lacks an index.  With for_feature, only an index on the event time is considered, since a
-- new feature cannot make any other necessary.
CREATE FUNCTION risk_alert_internal._warn_of_reference(s risk_alert.stream, id name, for_feature bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    m record;
BEGIN
    FOR m IN SELECT * FROM risk_alert_internal._missing_reference_indexes(s, false) i
              WHERE i.reference = id AND (i.state = 'time' OR NOT for_feature) LOOP
        IF m.state = 'small' THEN
            RAISE NOTICE 'reference "%" lacks an index', id USING DETAIL = m.detail, HINT = m.remedy;
        ELSE
            RAISE WARNING 'reference "%" lacks an index', id USING DETAIL = m.detail, HINT = m.remedy;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._warn_of_reference(risk_alert.stream, name, bool) IS
    'internal: names the indexes that a reference lacks';

CREATE FUNCTION risk_alert_internal._check_reference(
        stream_id int, name name, relation oid, match text, order_by text, valid_from text,
        search_path text, owner oid, OUT match_text text, OUT order_text text, OUT time_column name)
    LANGUAGE c VOLATILE CALLED ON NULL INPUT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_check_reference';
COMMENT ON FUNCTION risk_alert_internal._check_reference(int, name, oid, text, text, text, text, oid) IS
    'internal: checks a reference''s definition, and returns the form in which it is stored';

-- If the feature reads another stream, its lookup uses the references of its own stream, and the rest those of the
-- source.
CREATE FUNCTION risk_alert_internal._feature_uses_reference(f risk_alert.feature, r risk_alert.reference)
    RETURNS bool
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (r.stream_id = f.stream_id AND risk_alert_internal._mentions_reference(r.name, f.lookup_sql))
        OR (r.stream_id = COALESCE(f.source_id, f.stream_id)
            AND risk_alert_internal._mentions_reference(r.name, f.entity_sql, f.value, f.filter, f.since))
$$;
COMMENT ON FUNCTION risk_alert_internal._feature_uses_reference(risk_alert.feature, risk_alert.reference) IS
    'internal: does the feature use the reference?';

-- Raises an error if anything uses the reference.  With "elsewhere", only features of other streams count.
CREATE FUNCTION risk_alert_internal._check_reference_unused(s risk_alert.stream, r risk_alert.reference,
                                                            elsewhere bool) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    users text;
BEGIN
    SELECT string_agg(DISTINCT u.what COLLATE "C", ', ' ORDER BY u.what COLLATE "C") INTO users
      FROM (SELECT format('feature "%s"', f.name) || COALESCE(' of stream "' || NULLIF(t.name, s.name) || '"', ''),
                   f.stream_id
              FROM risk_alert.feature f JOIN risk_alert.stream t USING (stream_id)
             WHERE risk_alert_internal._feature_uses_reference(f, r)
            UNION ALL
            SELECT format('rule "%s"', t.name), t.stream_id FROM risk_alert.rule t
             WHERE t.stream_id = s.stream_id
               AND (risk_alert_internal._mentions_reference(r.name, t.condition, t.former_condition, t.entity_sql)
                    OR EXISTS (SELECT FROM risk_alert_internal._scan_reason(t.reason)
                                WHERE risk_alert_internal._mentions_reference(r.name, placeholder)))
            UNION ALL
            SELECT 'the stream''s label', o.stream_id FROM risk_alert.stream_option o
             WHERE o.stream_id = s.stream_id AND risk_alert_internal._mentions_reference(r.name, o.label)
            UNION ALL
            SELECT 'the stream''s amount or parties', o.stream_id FROM risk_alert.stream_option o
             WHERE o.stream_id = s.stream_id AND risk_alert_internal._mentions_reference(r.name, o.amount_sql, o.parties)
            UNION ALL
            SELECT format('model "%s"', m.name), m.stream_id FROM risk_alert.model m
             WHERE m.stream_id = s.stream_id AND m.status <> 'retired'
               AND risk_alert_internal._mentions_reference(r.name, VARIADIC m.inputs)
            UNION ALL
            SELECT format('reference "%s"', t.name), t.stream_id FROM risk_alert.reference t
             WHERE t.stream_id = s.stream_id AND t.reference_id > r.reference_id
               AND risk_alert_internal._mentions_reference(r.name, t.match, t.order_by)) u (what, stream_id)
     WHERE u.stream_id <> s.stream_id OR NOT elsewhere;
    IF users IS NOT NULL THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('cannot drop reference "%s" of stream "%s" because it is in use', r.name, s.name),
            DETAIL = format('It is used by: %s.', users),
            HINT = 'Alter or drop these first.';
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_reference_unused(risk_alert.stream, risk_alert.reference, bool) IS
    'internal: refuses to drop a reference that is in use';

-- Creates or drops the trigger that reports changes of a referenced table.  It also fires for logical replication,
-- which is how such tables often reach a node.
CREATE FUNCTION risk_alert_internal._follow(relation regclass) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET citus.enable_unsafe_triggers = on
AS $$
DECLARE
    fullname text := risk_alert_internal._qualified(relation);
    wanted bool := EXISTS (SELECT FROM risk_alert.reference r WHERE r.relation = _follow.relation);
    t pg_trigger;
BEGIN
    IF fullname IS NULL OR risk_alert_internal._is_sanctions_table(relation) OR risk_alert_internal._is_citus_copy(relation) THEN
        RETURN;
    END IF;
    SELECT * INTO t FROM pg_trigger g
     WHERE g.tgrelid = relation AND g.tgname = 'risk_alert_reference'
       AND g.tgfoid = 'risk_alert.follow_reference()'::regprocedure;
    IF wanted AND t.oid IS NULL THEN
        EXECUTE format('CREATE TRIGGER risk_alert_reference AFTER INSERT OR UPDATE OR DELETE ON %s '
                       'FOR EACH ROW EXECUTE FUNCTION risk_alert.follow_reference()', fullname);
        EXECUTE format('COMMENT ON TRIGGER risk_alert_reference ON %s IS %L', fullname,
                       'made by risk_alert: reports changes of a referenced table');
    END IF;
    IF wanted AND t.tgenabled IS DISTINCT FROM 'A' THEN
        EXECUTE format('ALTER TABLE %s ENABLE ALWAYS TRIGGER risk_alert_reference', fullname);
    ELSIF NOT wanted AND t.tgparentid = 0 THEN
        EXECUTE format('DROP TRIGGER risk_alert_reference ON %s', fullname);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._follow(regclass) IS
    'internal: attaches the trigger to a referenced table, or drops it from one that no reference reads';

CREATE FUNCTION risk_alert_internal._check_referable(s risk_alert.stream, table_name regclass) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT EXISTS (SELECT FROM pg_class c
                    WHERE c.oid = table_name AND c.relkind IN ('r', 'p') AND c.relpersistence <> 't'
                      AND NOT c.relispartition
                      AND (c.relnamespace NOT IN ('pg_catalog'::regnamespace, 'risk_alert'::regnamespace)
                           OR risk_alert_internal._is_sanctions_table(c.oid))) THEN
        RAISE wrong_object_type USING
            MESSAGE = format('%s cannot be referenced', table_name),
            DETAIL = 'It is a view, a partition, or a foreign, temporary or system table.',
            HINT = 'Refer to an ordinary or partitioned table that has its rows.';
    ELSIF 'distributed' IN (risk_alert_internal._citus_kind(s.relation), risk_alert_internal._citus_kind(table_name))
          AND risk_alert_internal._citus_kind(table_name) IS DISTINCT FROM 'reference' THEN
        RAISE wrong_object_type USING
            MESSAGE = format('%s cannot be referenced', table_name),
            DETAIL = 'Each node that scores events must have all of its rows.',
            HINT = CASE risk_alert_internal._citus_kind(table_name)
                   WHEN 'distributed' THEN 'Watch it and use it as the source of a feature, or use a reference table.'
                   ELSE format('SELECT pg_catalog.create_reference_table(%L)', table_name) END;
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_referable(risk_alert.stream, regclass) IS
    'internal: refuses a table that the stream cannot have a reference to';

-- Adds a reference, as a step in changing the stream.
CREATE FUNCTION risk_alert_internal._add_reference(s risk_alert.stream, id name, table_name regclass, match text,
                                                   order_by text, valid_from text, search_path text,
                                                   caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    needs_trigger bool := NOT risk_alert_internal._is_sanctions_table(table_name);
    checked record;
BEGIN
    PERFORM risk_alert_internal._check_access(s.relation, caller, false);
    PERFORM risk_alert_internal._check_length('condition', match);
    PERFORM risk_alert_internal._check_length('order_by', order_by);
    PERFORM risk_alert_internal._check_length('valid_from', valid_from);
    IF EXISTS (SELECT FROM risk_alert.reference r WHERE r.stream_id = s.stream_id AND r.name = id) THEN
        RAISE duplicate_object USING
            MESSAGE = format('reference "%s" of stream "%s" exists already', id, s.name),
            HINT = 'Choose another name.';
    ELSIF id IN ('event', (SELECT c.relname FROM pg_class c WHERE c.oid = s.relation)) THEN
        RAISE reserved_name USING
            MESSAGE = format('"%s" cannot be the name of a reference', id),
            DETAIL = 'In expressions, it stands for the event.',
            HINT = 'Choose another name.';
    ELSIF EXISTS (SELECT FROM risk_alert.reference r WHERE r.stream_id = s.stream_id AND r.name <> '' OFFSET 31) THEN
        PERFORM risk_alert_internal._too_many('references of stream "' || s.name || '"', 32);
    END IF;
    PERFORM risk_alert_internal._check_referable(s, table_name);
    checked := risk_alert_internal._check_reference(s.stream_id, id, table_name, match, order_by, valid_from,
                                                    search_path, caller);
    IF checked.time_column IS NULL
       AND NOT risk_alert_internal._mentions_reference(id, checked.match_text, checked.order_text) THEN
        RAISE invalid_object_definition USING
            MESSAGE = format('reference "%s" does not use a column of its table', id),
            HINT = format('Write a match such as %1$I.id = event.id, or for a table with one row %1$I.id IS NOT NULL.', id);
    END IF;
    PERFORM risk_alert_internal._check_access(table_name, caller, needs_trigger);

    -- take the lock of CREATE TRIGGER even if the trigger exists, so that another stream cannot drop it meanwhile
    IF needs_trigger AND NOT risk_alert_internal._is_citus_copy(table_name) THEN
        EXECUTE format('LOCK TABLE %s IN SHARE ROW EXCLUSIVE MODE', risk_alert_internal._qualified(table_name));
    END IF;
    INSERT INTO risk_alert.reference (stream_id, name, relation, match, order_by, valid_from, owner)
        VALUES (s.stream_id, id, table_name, checked.match_text, checked.order_text, checked.time_column, caller);
    PERFORM risk_alert_internal._follow(table_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._add_reference(risk_alert.stream, name, regclass, text, text, text, text,
                                                       regrole) IS 'internal: creates a reference';

CREATE FUNCTION risk_alert_internal._reference_definition(r risk_alert.reference) RETURNS jsonb
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT jsonb_strip_nulls(jsonb_build_object(
        'name', r.name, 'table', COALESCE(risk_alert_internal._qualified(r.relation), '-'), 'match', r.match,
        'order_by', r.order_by, 'valid_from', r.valid_from, 'owner', pg_get_userbyid(r.owner)))
$$;
COMMENT ON FUNCTION risk_alert_internal._reference_definition(risk_alert.reference) IS
    'internal: a reference as definitions have it';

-- Applies the references of a definition, for _apply_definition(), and returns whether anything has changed.  A
-- reference is kept if it is unchanged, uses none that has changed, and keeps its position; new ones can only be
-- appended.  One that keeps only its name and position is replaced there, and other streams' features go on using
-- it.  The stream's own features that use a replaced or dropped reference are dropped, for the caller to create
-- again.
CREATE FUNCTION risk_alert_internal._apply_references(s risk_alert.stream, wanted jsonb, path text, caller regrole)
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.reference;
    kept int := 0;
    dropped risk_alert.reference[] := '{}';     -- also the replaced ones
    replaced int[] := '{}';                     -- positions in wanted
    known text[];                               -- what is already broken in streams that have this one as a source
    w record;
    message text;
    detail text;
    hint text;
BEGIN
    FOR r IN SELECT * FROM risk_alert.reference t WHERE t.stream_id = s.stream_id ORDER BY t.reference_id LOOP
        IF risk_alert_internal._reference_definition(r) - 'owner' = (wanted -> kept) - 'owner'
           AND NOT EXISTS (SELECT FROM unnest(dropped) d
                            WHERE risk_alert_internal._mentions_reference(d.name, r.match, r.order_by)) THEN
            kept := kept + 1;
            CONTINUE;
        END IF;
        IF known IS NULL THEN
            known := ARRAY(SELECT concat_ws(' ', t.stream_id, p.kind, p.name)
                             FROM (SELECT DISTINCT f.stream_id FROM risk_alert.feature f WHERE f.source_id = s.stream_id) t,
                                  risk_alert_internal._load_problems(t.stream_id) p);
        END IF;
        IF wanted -> kept ->> 'name' = r.name THEN
            kept := kept + 1;
            replaced := replaced || kept;
        ELSE
            PERFORM risk_alert_internal._check_reference_unused(s, r, true);
            DELETE FROM risk_alert.reference t WHERE t.reference_id = r.reference_id;
        END IF;
        DELETE FROM risk_alert.feature f
         WHERE f.stream_id = s.stream_id AND risk_alert_internal._feature_uses_reference(f, r);
        dropped := dropped || r;
    END LOOP;

    FOR w IN
        SELECT * FROM ROWS FROM (jsonb_to_recordset(wanted)
                                 AS (name name, "table" text, match text, order_by text, valid_from name))
                      WITH ORDINALITY x
         WHERE x.ordinality > kept OR x.ordinality = ANY (replaced) ORDER BY x.ordinality
    LOOP
        -- Only administrators may change a reference, since its column types decide which casts run in the rules of
        -- other authors
        IF NOT has_function_privilege(caller, 'risk_alert.create_reference'::regproc, 'EXECUTE') THEN
            RAISE insufficient_privilege USING MESSAGE = format('only administrators can create or change reference "%s"', w.name),
                HINT = 'Leave the references as they are, or let a member of risk_alert_admin propose the change.';
        END IF;
        BEGIN
            UPDATE risk_alert.reference t SET name = '' WHERE t.stream_id = s.stream_id AND t.name = w.name AND w.ordinality <= kept;
            PERFORM risk_alert_internal._add_reference(s, w.name, w."table"::regclass, w.match, w.order_by,
                                                       quote_ident(w.valid_from), path, caller);
            PERFORM risk_alert_internal._replace_reference(s, w.name);
        EXCEPTION WHEN OTHERS THEN
            IF NOT risk_alert_internal._blames_definition(SQLSTATE) THEN
                RAISE;
            END IF;
            GET STACKED DIAGNOSTICS message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
            PERFORM risk_alert_internal._refuse(s.name, format('reference "%s"', w.name), SQLSTATE, message, detail,
                                                hint);
        END;
    END LOOP;
    PERFORM risk_alert_internal._follow(d.relation) FROM unnest(dropped) d;
    PERFORM risk_alert_internal._retype_reader(t.stream_id, caller, known)
       FROM (SELECT DISTINCT f.stream_id FROM risk_alert.feature f, unnest(dropped) d
              WHERE f.stream_id <> s.stream_id AND risk_alert_internal._feature_uses_reference(f, d) ORDER BY 1) t;
    RETURN cardinality(dropped) > 0 OR kept < COALESCE(jsonb_array_length(wanted), 0);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._apply_references(risk_alert.stream, jsonb, text, regrole) IS
    'internal: makes a stream''s references those of a definition';

CREATE FUNCTION risk_alert_internal._create_reference(stream_name text, reference_name text, table_name regclass,
                                                      match text, order_by text, valid_from text, search_path text,
                                                      ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    id name;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name,table_name,match', stream_name, reference_name,
                                          table_name::oid::text, match);
    PERFORM risk_alert_internal._check_new_name('reference', reference_name);
    id := risk_alert_internal._identifier('reference', reference_name);
    s := risk_alert_internal._begin_change(stream_name, caller);
    PERFORM risk_alert_internal._check_table_exists(s);

    -- a reference whose owner or table is gone can be replaced while it is in use
    UPDATE risk_alert.reference r SET name = ''
     WHERE r.stream_id = s.stream_id AND r.name = id
       AND (NOT risk_alert_internal._role_exists(r.owner) OR risk_alert_internal._qualified(r.relation) IS NULL);
    PERFORM risk_alert_internal._add_reference(s, id, table_name, match, order_by, valid_from, search_path, caller);
    PERFORM risk_alert_internal._replace_reference(s, id);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'references', id, jsonb_build_object('match', match, 'order_by', order_by));
    IF table_name = s.relation AND num_nonnulls(order_by, valid_from) > 0
       AND NOT risk_alert_internal._expression_tokens(match) && '{<,<=,>,>=,<>,!=}' THEN
        RAISE WARNING 'reference "%" may match the event''s own row', id USING
            DETAIL = 'The worker and backtests see that row, but a screen does not.',
            HINT = format('To leave it out, add %1$I.%2$I < event.%2$I to the match.', id, s.event_time);
    END IF;
    PERFORM risk_alert_internal._end_change(s.stream_id);
    PERFORM risk_alert_internal._warn_of_reference(s, id, false);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._create_reference(text, text, regclass, text, text, text, text, bigint) IS
    'internal: see create_reference()';

-- Replaces the reference that the caller has renamed to the empty string by the new one called "id".  The new one
-- takes over its reference_id, so that later references can still use it.
CREATE FUNCTION risk_alert_internal._replace_reference(s risk_alert.stream, id name) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    broken risk_alert.reference;
BEGIN
    DELETE FROM risk_alert.reference r WHERE r.stream_id = s.stream_id AND r.name = '' RETURNING * INTO broken;
    IF FOUND THEN
        UPDATE risk_alert.reference r SET reference_id = broken.reference_id
         WHERE r.stream_id = s.stream_id AND r.name = id;
        PERFORM risk_alert_internal._follow(broken.relation);
        PERFORM risk_alert_internal._forget_windows(s.relation);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._replace_reference(risk_alert.stream, name) IS
    'internal: puts a new reference in the place of the one that had its name';

CREATE FUNCTION risk_alert.create_reference(stream text, name text, table_name regclass, match text,
                                            order_by text DEFAULT NULL, valid_from text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._create_reference(stream, name, table_name, match, order_by, valid_from,
                                                 pg_catalog.current_setting('search_path'),
                                                 risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.create_reference(text, text, regclass, text, text, text) IS
    'creates a reference: at most one row of another table for each event, whose columns rules, features and models '
    'can use as name.column. `match` is the condition that the row must meet, and `order_by` chooses among several. '
    '`valid_from` names a column with the time from which a row applies. See doc/other-tables.md';
REVOKE ALL ON FUNCTION risk_alert.create_reference(text, text, regclass, text, text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._find_reference(s risk_alert.stream, reference_name text) RETURNS risk_alert.reference
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    id name := risk_alert_internal._identifier('reference', reference_name);
    r risk_alert.reference;
BEGIN
    SELECT * INTO r FROM risk_alert.reference t WHERE t.stream_id = s.stream_id AND t.name = id;
    IF NOT FOUND THEN
        RAISE undefined_object USING
            MESSAGE = format('reference "%s" of stream "%s" does not exist', id, s.name),
            HINT = format('SELECT reference FROM risk_alert.stream_references WHERE stream = %L', s.name);
    END IF;
    RETURN r;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._find_reference(risk_alert.stream, text) IS
    'internal: the stream''s reference of that name, or an error';

CREATE FUNCTION risk_alert_internal._drop_reference(stream_name text, reference_name text, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    r risk_alert.reference;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, reference_name);
    s := risk_alert_internal._begin_change(stream_name, caller);
    r := risk_alert_internal._find_reference(s, reference_name);
    DELETE FROM risk_alert.reference t WHERE t.reference_id = r.reference_id;
    PERFORM risk_alert_internal._check_reference_unused(s, r, false);
    PERFORM risk_alert_internal._prune_sanctions(s.stream_id);
    PERFORM risk_alert_internal._end_change(s.stream_id);
    PERFORM risk_alert_internal._follow(r.relation);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_reference(text, text, bigint) IS 'internal: see drop_reference()';

CREATE FUNCTION risk_alert.drop_reference(stream text, name text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._drop_reference(stream, name, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.drop_reference(text, text) IS
    'drops a reference, unless a rule, feature, model or other reference uses it';
REVOKE ALL ON FUNCTION risk_alert.drop_reference(text, text) FROM PUBLIC;

-- The view is not called "references", which is a reserved word.
CREATE VIEW risk_alert.stream_references AS
    SELECT s.name AS stream,
           r.name AS reference,
           risk_alert_internal._qualified(r.relation) AS table_name,
           r.match,
           r.order_by,
           r.valid_from,
           pg_catalog.pg_get_userbyid(r.owner) AS owner,
           r.created_at
      FROM risk_alert.reference r JOIN risk_alert.stream s USING (stream_id);
COMMENT ON VIEW risk_alert.stream_references IS 'rows of other tables that are looked up for each event';
COMMENT ON COLUMN risk_alert.stream_references.stream IS 'name of the stream';
COMMENT ON COLUMN risk_alert.stream_references.reference IS 'name of the reference';
COMMENT ON COLUMN risk_alert.stream_references.table_name IS 'table that it reads; NULL if that was dropped';
COMMENT ON COLUMN risk_alert.stream_references.match IS 'condition that the row must meet';
COMMENT ON COLUMN risk_alert.stream_references.order_by IS 'sort order that chooses among matching rows';
COMMENT ON COLUMN risk_alert.stream_references.valid_from IS 'column with the time from which a row applies';
COMMENT ON COLUMN risk_alert.stream_references.owner IS 'role whose privileges the table is read with';
COMMENT ON COLUMN risk_alert.stream_references.created_at IS 'when it was created';
