-- Loading lists from files: the text form of values, and replacing a whole list at once.

-- Analyzes the looked-up argument of an in_list() call.  column_name is set, as in _expression_names(), if the
-- argument is only a column with casts and COLLATE.  "casts" has the types of all casts.  type_name and
-- collation_name are those of the cast or COLLATE clause that applies to the whole argument.
CREATE FUNCTION risk_alert_internal._list_operand(
        argument text, OUT column_name text, OUT casts text[], OUT type_name text,
        OUT collation_name text)
    LANGUAGE sql IMMUTABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE count(*) FILTER (WHERE kind <> 'cast' AND written NOT IN ('(', ')')
                                   AND (kind, following) <> ('collation', 1))
                WHEN 1 THEN min(written) FILTER (WHERE kind = 'column') END,
           COALESCE(array_agg(written) FILTER (WHERE kind = 'cast'), '{}'),
           min(written) FILTER (WHERE (kind, following) = ('cast', 0) AND place > 2),
           min(written) FILTER (WHERE (kind, following) = ('collation', 1))
      FROM (SELECT *, count(*) OVER () - place AS following
              FROM risk_alert_internal._expression_terms(argument)) t
$$;
COMMENT ON FUNCTION risk_alert_internal._list_operand(text) IS
    'internal: the column, casts and collation of what in_list() looks up';

-- The calls of in_list() in rules, with the name and type of what each one looks up: a column of the
-- stream or of a reference, perhaps with COLLATE, or a cast.  These are NULL for other expressions.
CREATE FUNCTION risk_alert_internal._list_calls(
        only_list text DEFAULT NULL,
        OUT list text, OUT relation oid, OUT column_name name, OUT type oid, OUT typmod int,
        OUT collation_id oid)
    RETURNS SETOF record
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
    SET jit = off
AS $$
BEGIN
    RETURN QUERY
        SELECT l.list, s.relation::oid,
               COALESCE(a.attname, CASE WHEN t.oid IS NOT NULL THEN l.argument::name END),
               COALESCE(a.atttypid, t.oid), COALESCE(a.atttypmod, -1),
               COALESCE(to_regcollation(e.collation_name)::oid, a.attcollation, t.typcollation)
          FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id)
         CROSS JOIN risk_alert_internal._list_arguments(concat_ws(' ', r.condition, r.former_condition)) l
         CROSS JOIN risk_alert_internal._list_operand(l.argument) e
          LEFT JOIN LATERAL (
                SELECT c.*
                  FROM (VALUES (s.relation, ''), (s.relation, 'event.')
                        UNION ALL
                        SELECT f.relation, quote_ident(f.name) || '.' FROM risk_alert.reference f
                         WHERE f.stream_id = s.stream_id) o (relation, prefix)
                  JOIN pg_attribute c ON c.attrelid = o.relation
                 WHERE e.column_name = o.prefix || quote_ident(c.attname)
                   AND e.casts IN ('{}', '{text}')
                 LIMIT 1) a ON true
          -- a cast to text or varchar keeps the collation of its operand, which is not known here
          LEFT JOIN pg_type t
                 ON t.oid = to_regtype(e.type_name) AND t.oid <> ALL ('{text,varchar}'::regtype[])
         WHERE strpos(concat(r.condition, r.former_condition), 'in_list(') > 0
           AND strpos(concat(r.condition, r.former_condition),
                      concat('''', replace(only_list, '''', ''''''))) > 0
           AND (only_list IS NULL OR l.list = only_list);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_calls(text) IS
    'internal: the columns that rules look up in lists';

-- Returns the type, type modifier, name and collation of the column that rules look up in a list.  Returns no
-- column unless all lookups are columns of one type.  The collation is 0 if the columns' collations differ.
CREATE FUNCTION risk_alert_internal._list_compared(list_name text) RETURNS text[]
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c record;
BEGIN
    SELECT count(*) AS calls, count(u.column_name) AS columns, count(DISTINCT u.type) AS types,
           min(u.type) AS type, min(u.typmod) AS typmod, min(u.column_name) AS name,
           CASE count(DISTINCT u.collation_id) WHEN 1 THEN min(u.collation_id) END AS collation_id
      INTO c
      FROM risk_alert_internal._list_calls(list_name) u;
    RETURN CASE WHEN c.calls = c.columns AND c.types = 1
                THEN ARRAY[c.type::text, c.typmod::text, c.name, COALESCE(c.collation_id, 0)::text]
                ELSE '{}' END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_compared(text) IS 'internal: the type of the columns that rules look up in a list, and one of them';

CREATE FUNCTION risk_alert.list_lookups() RETURNS TABLE (list text, stream text, expression text, column_name name)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER ROWS 10
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT l.list, s.name, l.argument, a.attname
      FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id)
     CROSS JOIN risk_alert_internal._list_arguments(concat_ws(' ', r.condition, r.former_condition)) l
     CROSS JOIN risk_alert_internal._list_operand(l.argument) e
      LEFT JOIN pg_attribute a
             ON a.attrelid = s.relation
            AND e.column_name IN (quote_ident(a.attname), 'event.' || quote_ident(a.attname))
            -- name the column only if it has at most one cast and no type modifier, since either could change the
            -- value
            AND cardinality(e.casts) <= 1 AND strpos(e.casts::text, '(') = 0
     WHERE r.status <> 'retired' AND strpos(concat_ws(' ', r.condition, r.former_condition), 'in_list(') > 0
$$;
COMMENT ON FUNCTION risk_alert.list_lookups() IS
    'returns the expressions that rules look up in each list; column_name is NULL unless the expression is a column of '
    'the stream, or a cast of one';
REVOKE ALL ON FUNCTION risk_alert.list_lookups() FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._invalid_texts(texts text[], type oid) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_invalid_texts';
COMMENT ON FUNCTION risk_alert_internal._invalid_texts(text[], oid) IS
    'internal: the texts that are not values of a type';

CREATE FUNCTION risk_alert_internal._ambiguous_dates(texts text[], type oid) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_ambiguous_dates';
COMMENT ON FUNCTION risk_alert_internal._ambiguous_dates(text[], oid) IS
    'internal: the texts whose meaning as values of a type depends on DateStyle';

CREATE FUNCTION risk_alert_internal._clean_values(list text, entries text[]) RETURNS text[]
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_clean_values';
COMMENT ON FUNCTION risk_alert_internal._clean_values(text, text[]) IS 'internal: values for a list, from a file, as in_list() will look for them';

CREATE FUNCTION risk_alert.list_value(list text, value text) RETURNS text
    LANGUAGE c STABLE STRICT PARALLEL SAFE AS 'MODULE_PATHNAME', 'ra_clean_value';
COMMENT ON FUNCTION risk_alert.list_value(text, text) IS
    'trims a typed or pasted value for list_add(), and checks it against the type that rules look up in the list, as '
    'COPY does; returns NULL for a blank value';
REVOKE ALL ON FUNCTION risk_alert.list_value(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._count_changes(list_name text, entries text[], OUT added bigint, OUT removed bigint)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT count(*) FILTER (WHERE old.value IS NULL), count(*) FILTER (WHERE new.value IS NULL)
      FROM (SELECT DISTINCT u.value FROM unnest(entries) u (value)) new
      FULL JOIN (SELECT e.value FROM risk_alert.list_entries e WHERE e.list = list_name) old ON old.value = new.value
$$;
COMMENT ON FUNCTION risk_alert_internal._count_changes(text, text[]) IS 'internal: list_diff() for clean values';

CREATE FUNCTION risk_alert.list_diff(list text, entries text[], OUT added bigint, OUT removed bigint)
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    RETURN risk_alert_internal._count_changes(list, risk_alert_internal._clean_values(list, entries));
COMMENT ON FUNCTION risk_alert.list_diff(text, text[]) IS
    'returns how many values replace_list() would add and remove, without changing the list';
REVOKE ALL ON FUNCTION risk_alert.list_diff(text, text[]) FROM PUBLIC;

-- Refuses to replace a list's values by none, since a failed export typically leaves an empty file.
CREATE FUNCTION risk_alert_internal._not_emptied(list_name text, entries text[]) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF cardinality(entries) = 0 AND EXISTS (SELECT FROM risk_alert.list_entries e WHERE e.list = list_name) THEN
        RAISE invalid_parameter_value USING
            MESSAGE = format('there are no values to replace those of list "%s"', list_name),
            HINT = format('If it shall be empty: SELECT risk_alert.list_remove(list, value) '
                          'FROM risk_alert.list_entries WHERE list = %L', list_name);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._not_emptied(text, text[]) IS 'internal: refuses to replace the values of a list by none';

-- Refuses a replacement that removes more than max_removed values.  Without that argument, it refuses one that makes a
-- list shrink by more than ten values and more than a tenth, as a file does that was cut short.
CREATE FUNCTION risk_alert_internal._limit_removals(list_name text, entries text[], max_removed bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    c CONSTANT record := risk_alert_internal._count_changes(list_name, entries);
BEGIN
    IF c.removed > max_removed THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('list "%s" would lose more values than expected', list_name),
            DETAIL = format('It would lose %s, not %s. Nothing was changed.', c.removed, max_removed),
            HINT = 'Check whether the file is complete, and whether values were added to the list since it was made.';
    ELSIF max_removed IS NULL AND c.removed - c.added > GREATEST(10, cardinality(entries) / 9) THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('list "%s" would shrink by more than a tenth', list_name),
            DETAIL = format('It would lose %s values and gain %s, so the file may have been cut short. Nothing was changed.',
                            c.removed, c.added),
            HINT = format('If the file is complete, pass max_removed => %s.', c.removed);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._limit_removals(text, text[], bigint) IS
    'internal: enforces max_removed of replace_list()';

-- Replaces the values of a list on this node, or with only_add extends it.  "clean" says that the values come from
-- a file and must be cleaned; it is false if the publishing node has cleaned and checked them.
CREATE FUNCTION risk_alert_internal._replace_list(list_name text, entries text[], expiry timestamptz, remark text, clean bool,
                                                  only_add bool, max_removed bigint, ticket bigint,
                                                  OUT added bigint, OUT removed bigint)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET work_mem = '64MB'
    SET plan_cache_mode = force_custom_plan     -- the others count on short arrays
AS $$
DECLARE
    role regrole := risk_alert_internal._caller(ticket);
    caller name := risk_alert_internal._list_author(role);
    changed_at timestamptz := risk_alert_internal._list_time();
    target int;
BEGIN
    PERFORM risk_alert_internal._not_null('list,entries', list_name, entries::text);
    PERFORM risk_alert_internal._check_length('note', remark);
    PERFORM risk_alert_internal._check_list_grant(list_name, role, 'risk_alert.replace_list');
    PERFORM risk_alert_internal._find_list(list_name);
    IF clean THEN
        entries := risk_alert_internal._clean_values(list_name, entries);
    END IF;

    -- Lock the list, so that of two concurrent replacements the second sees the result of the first
    SELECT l.list_id INTO target FROM risk_alert.list l WHERE l.name = list_name FOR NO KEY UPDATE;
    PERFORM risk_alert_internal._check_entries(target, NULL);
    IF only_add THEN
        removed := 0;
        UPDATE risk_alert.list_entry e
           SET expires = expiry, note = COALESCE(remark, e.note), added_by = caller, added_at = changed_at
         WHERE e.list_id = target AND e.expires < COALESCE(expiry, 'infinity') AND e.value IN (SELECT unnest(entries));
    ELSE
        PERFORM risk_alert_internal._not_emptied(list_name, entries);
        PERFORM risk_alert_internal._limit_removals(list_name, entries, max_removed) WHERE clean;
        removed := risk_alert_internal._take_off(target, ARRAY(
            SELECT e.value FROM risk_alert.list_entry e
             WHERE e.list_id = target AND NOT EXISTS (SELECT FROM unnest(entries) u (value) WHERE u.value = e.value)), caller);
        UPDATE risk_alert.list_entry e
           SET expires = expiry, note = remark, added_by = caller, added_at = changed_at
         WHERE e.list_id = target AND (e.expires, e.note) IS DISTINCT FROM (expiry, remark);
    END IF;

    -- Try a plain INSERT first, as in _put_entries(), since a concurrent insert of the same value is unlikely
    BEGIN
        INSERT INTO risk_alert.list_entry (list_id, value, expires, note, added_by, added_at)
            SELECT DISTINCT target, u.value, expiry, remark, caller, changed_at
              FROM unnest(entries) u (value)
             WHERE NOT EXISTS (SELECT FROM risk_alert.list_entry e WHERE e.list_id = target AND e.value = u.value);
        GET DIAGNOSTICS added = ROW_COUNT;
    EXCEPTION WHEN unique_violation THEN
        INSERT INTO risk_alert.list_entry AS e (list_id, value, expires, note, added_by, added_at)
            SELECT DISTINCT target, u.value, expiry, remark, caller, changed_at
              FROM unnest(entries) u (value)
             WHERE NOT EXISTS (SELECT FROM risk_alert.list_entry e WHERE e.list_id = target AND e.value = u.value)
            ON CONFLICT (list_id, value) DO UPDATE
                SET expires = EXCLUDED.expires, note = EXCLUDED.note,
                    added_by = EXCLUDED.added_by, added_at = EXCLUDED.added_at;
        GET DIAGNOSTICS added = ROW_COUNT;
    END;
    PERFORM risk_alert_internal._list_changed(list_name);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._replace_list(text, text[], timestamptz, text, bool, bool, bigint, bigint) IS
    'internal: see replace_list()';

-- Replaces or extends a list on all nodes.  "added" and "removed" count the changes on this node only.
CREATE FUNCTION risk_alert_internal._publish_replacement(list text, entries text[], expires timestamptz, note text,
                                                         only_add bool, max_removed bigint,
                                                         OUT added bigint, OUT removed bigint)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._not_null('list,entries', list, entries::text);
    entries := risk_alert_internal._clean_values(list, entries);
    PERFORM risk_alert_internal._not_emptied(list, entries) WHERE only_add IS NOT TRUE;
    SELECT c.added, CASE WHEN only_add THEN 0 ELSE c.removed END INTO added, removed
      FROM risk_alert_internal._count_changes(list, entries) c;
    PERFORM risk_alert_internal._limit_removals(list, entries, max_removed) WHERE only_add IS NOT TRUE;
    PERFORM risk_alert_internal._publish_entries(CASE WHEN only_add THEN 'extend' ELSE 'replace' END, list, entries::text,
                                                 expires, note);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_replacement(text, text[], timestamptz, text, bool, bigint) IS
    'internal: replaces a list on all live nodes, or on none';

CREATE FUNCTION risk_alert.replace_list(list text, entries text[], expires timestamptz DEFAULT NULL, note text DEFAULT NULL,
                                        cluster bool DEFAULT NULL, only_add bool DEFAULT false,
                                        max_removed bigint DEFAULT NULL, OUT added bigint, OUT removed bigint)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN CASE WHEN COALESCE(cluster, risk_alert_internal._is_published_list(list))
                THEN risk_alert_internal._publish_replacement(list, entries, expires, note, only_add, max_removed)
                ELSE risk_alert_internal._replace_list(list, entries, expires, note, true, only_add, max_removed,
                                                       risk_alert_internal._ticket()) END;
COMMENT ON FUNCTION risk_alert.replace_list(text, text[], timestamptz, text, bool, bool, bigint) IS
    'replaces the contents of a list with the given values in one step, and returns how many were added and removed. '
    '`cluster` is as in list_add(). With `only_add => true`, no value is removed, and one that is there already '
    'changes only if it would expire sooner than `expires`. If more than `max_removed` values would be removed, '
    'nothing is changed. Without that argument, the list may shrink by a tenth or by ten values at most';
REVOKE ALL ON FUNCTION risk_alert.replace_list(text, text[], timestamptz, text, bool, bool, bigint) FROM PUBLIC;
