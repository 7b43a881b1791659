-- For forget(): list entries.  An entry is deleted only if it stands for the value alone.  One that may
-- also be somebody else's, such as the domain of an address, stays and is reported.  So does one that blocks
-- the person, since erasing it would let the person's payments pass.

-- Current and past entries of a list
CREATE FUNCTION risk_alert_internal._all_entries(list_name text) RETURNS SETOF text
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT e.value FROM risk_alert.list_entry e JOIN risk_alert.list l USING (list_id)
     WHERE l.name = list_name
    UNION ALL
    SELECT p.value FROM risk_alert.list_past p WHERE p.list = list_name
$$;
COMMENT ON FUNCTION risk_alert_internal._all_entries(text) IS
    'internal: the values that a list has or had';

-- Returns the entries that are to be removed, and those that may be the person's.  "argument" is the
-- expression that a rule looks up.  "lists" is the argument of forget().
CREATE FUNCTION risk_alert_internal._entries_of(who risk_alert_internal._subject, lists text[])
    RETURNS TABLE (list text, argument text, value text, remove bool)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    WITH used AS (
        -- same_column is false for a version from before another column gave up this name, since it may mean that
        -- column
        SELECT e.expression, who.scopes -> v.key AS scope, bool_or(v.key = 'present') AS is_present,
               max(v.made_at) > ALL (SELECT r.renamed_at FROM risk_alert.renamed_column r
                                      WHERE r.stream = (who.stream).name AND r.former_name = who.column_name
                                        AND r.column_name <> who.column_name) AS same_column
          FROM risk_alert_internal._versions(who.ids) v,
               unnest('{$.rules[*].condition, $.rules[*].former_condition, $.models[*].inputs[*]}'::jsonpath[]) path,
               LATERAL (SELECT jsonb_path_query(v.definition, path) #>> '{}') e (expression)
         WHERE strpos(e.expression, 'in_list(') > 0 GROUP BY 1, 2
    ), lookup AS MATERIALIZED (
        -- a list that only earlier rules looked the column up in is ignored if a present rule uses it for something
        -- else
        SELECT l.list, l.argument, risk_alert_internal._form_of(l.argument, u.scope, who) AS form,
               lists IS DISTINCT FROM '{}'
               AND (bool_or(u.is_present) OR (l.list = ANY (lists)) IS TRUE
                    OR (bool_or(u.same_column)
                        AND l.list NOT IN (SELECT c.list FROM risk_alert_internal._list_calls() c))) AS counts
          FROM used u, risk_alert_internal._list_arguments(u.expression) l GROUP BY l.list, l.argument, u.scope
        UNION ALL
        SELECT unnest(lists), NULL, '{"own": true, "exact": true}', true
    ), judged AS MATERIALIZED (
        SELECT l.*, l.counts AND l.form @> '{"own": true}' AS removes,
               ARRAY(SELECT risk_alert_internal._all_entries(l.list)) AS entries
          FROM lookup l WHERE l.form IS NOT NULL
    )
    SELECT j.list, j.argument, unnest(
               CASE WHEN j.removes THEN risk_alert_internal._matching(j.entries, j.form, who)
                    WHEN j.form -> 'texts' = 'null' THEN j.entries[:1]      -- any entry may match
                    WHEN j.form @> '{"exact": false}' THEN risk_alert_internal._results_among(j.entries, j.form) END),
           j.removes
      FROM judged j
    UNION ALL
    -- For a numeric column, also remove the number written in groups of digits, like a card number: that is no
    -- valid number, so it cannot be somebody else's value.  Two groups with a point between them are a decimal, and
    -- stay.
    SELECT j.list, j.argument, e, true FROM judged j, unnest(j.entries) e
     WHERE who.category = 'N' AND j.removes AND e !~ '^[0-9]+[.][0-9]+$'
       AND e ~ (SELECT '^' || risk_alert_internal._grouped_pattern(who.value) || '$')
$$;
COMMENT ON FUNCTION risk_alert_internal._entries_of(risk_alert_internal._subject, text[]) IS
    'internal: the list entries that concern a value';

-- Returns the lists for whose entries an active rule denies or holds a payment.  A list that a rule negates allows.
CREATE FUNCTION risk_alert_internal._block_lists() RETURNS SETOF text
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT l.name
      FROM risk_alert.rule r JOIN risk_alert.stream s USING (stream_id), unnest(ARRAY[r.condition, r.former_condition]) c,
           risk_alert_internal._lists_used(c) l (name)
     WHERE r.status = 'active' AND COALESCE(r.decision IN ('deny', 'review'), GREATEST(r.points, r.former_points) >= s.deny_at)
       AND strpos(replace(c, 'NOT risk_alert.in_list(', ''), 'risk_alert.in_list(' || quote_literal(l.name)) > 0
$$;
COMMENT ON FUNCTION risk_alert_internal._block_lists() IS 'internal: the lists whose entries stop payments';

CREATE FUNCTION risk_alert_internal._forget_entries(who risk_alert_internal._subject, lists text[],
                                                    OUT current_entries bigint, OUT past_entries bigint, OUT kept text[])
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    of_lists text[];
    entries text[];
    blocking text[];        -- the lists whose entries stay
BEGIN
    WITH entry AS MATERIALIZED (SELECT * FROM risk_alert_internal._entries_of(who, lists))
    SELECT array_agg(e.list), array_agg(e.value),
           ARRAY(SELECT format('entries of list %I that may match %s', d.list,
                               btrim(regexp_replace(d.argument, '[[:space:]]+', ' ', 'g')))
                   FROM entry d WHERE (d.list, d.value) NOT IN (SELECT r.list, r.value FROM entry r WHERE r.remove))
      INTO of_lists, entries, kept FROM entry e WHERE e.remove;

    blocking := ARRAY(
        SELECT DISTINCT d.list FROM unnest(of_lists, entries) d (list, value) JOIN risk_alert.list l ON l.name = d.list
          JOIN risk_alert.list_entry e ON (e.list_id, e.value) = (l.list_id, d.value)
         WHERE (e.expires <= now()) IS NOT TRUE AND (d.list = ANY (lists)) IS NOT TRUE
           AND d.list IN (SELECT risk_alert_internal._block_lists()));

    PERFORM risk_alert_internal._list_changed(l.name) FROM risk_alert.list l JOIN risk_alert.list_epoch p USING (name)
      WHERE l.name <> ALL (blocking)
        AND EXISTS (SELECT FROM unnest(of_lists, entries) d (list, value) JOIN risk_alert.list_entry e USING (value)
                     WHERE d.list = l.name AND e.list_id = l.list_id);
    DELETE FROM risk_alert.list_entry e USING risk_alert.list l, unnest(of_lists, entries) d (list, value)
     WHERE l.name = d.list AND e.list_id = l.list_id AND e.value = d.value AND l.name <> ALL (blocking);
    GET DIAGNOSTICS current_entries = ROW_COUNT;
    DELETE FROM risk_alert.list_past p WHERE (p.list, p.value) IN (SELECT * FROM unnest(of_lists, entries));
    GET DIAGNOSTICS past_entries = ROW_COUNT;
    -- Blank the value in the log of list changes.  Processes that find such a change read the whole list again.
    UPDATE risk_alert.list_change c SET value = NULL
     WHERE c.value = ANY (who.spellings || entries) OR lower(c.value) = lower(who.value);

    kept := ARRAY(
        SELECT unnest(kept)
        UNION
        SELECT format(CASE WHEN e.list = ANY (blocking) THEN 'its block by list %I, which is in force'
                           ELSE 'the same value in list %I' END, e.list)
          FROM (SELECT l.name, n.value FROM risk_alert.list_entry n JOIN risk_alert.list l USING (list_id)
                UNION ALL
                SELECT p.list, p.value FROM risk_alert.list_past p) e (list, value)
         WHERE e.value = ANY (who.spellings || entries) OR (e.value ~ who.anywhere AND e.value ~ who.unique_word)
         ORDER BY 1);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._forget_entries(risk_alert_internal._subject, text[]) IS
    'internal: deletes the list entries of a value, and reports the doubtful ones';
