-- One alert in detail, on whichever node it is: its history, its row, and why it was raised.
--
-- The row and the explanation are those of the event whose rules and features the alert shows.  That is the first
-- event, or the one that escalated the alert.

CREATE FUNCTION risk_alert_internal._shown_alert(wanted bigint) RETURNS risk_alert.alerts
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    a risk_alert.alerts;
BEGIN
    PERFORM risk_alert_internal._not_null('alert_id', wanted::text);
    SELECT * INTO a FROM risk_alert.alerts v WHERE v.alert_id = wanted;
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('alert %s does not exist', wanted),
            HINT = 'SELECT * FROM risk_alert.alert_queue()';
    END IF;
    RETURN a;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._shown_alert(bigint) IS 'internal: an alert of this node';

-- Returns the rule set that raised an alert, whether its stream still exists, and the snoozes of its entity.  The
-- stream is matched by id, since a table that is watched again reuses the name and the version numbers.
CREATE FUNCTION risk_alert_internal._alert_context(wanted bigint, OUT definition jsonb, OUT is_watched bool,
                                                   OUT snoozes jsonb)
    LANGUAGE sql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (SELECT r.definition FROM risk_alert.rule_set r WHERE (r.stream_id, r.version) = (a.stream_id, a.rule_set_version)),
           EXISTS (SELECT FROM risk_alert.stream s WHERE s.stream_id = a.stream_id),
           (SELECT COALESCE(jsonb_agg(to_jsonb(v) || jsonb_build_object('snooze_id', v.snooze_id::text,
                                                                        'alert_id', v.alert_id::text)
                                      ORDER BY v.snooze_id), '[]')
              FROM risk_alert.snooze z JOIN risk_alert.snoozes v USING (snooze_id)
             WHERE z.stream_id = a.stream_id
               AND (hashtextextended(z.entity, 0) = hashtextextended(a.entity, 0) AND z.entity = a.entity
                    OR z.entity_hash = a.entity_hash))
      FROM risk_alert.alert a WHERE a.alert_id = wanted
$$;
COMMENT ON FUNCTION risk_alert_internal._alert_context(bigint) IS
    'internal: the rule set of an alert, whether its stream still exists, and the snoozes of its entity';

CREATE FUNCTION risk_alert.alert_details(alert_id bigint) RETURNS jsonb
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    a risk_alert.alerts;
    context record;
    details jsonb;
BEGIN
    IF risk_alert_internal._is_elsewhere(alert_id) THEN
        details := risk_alert_internal._call_as_analyst(risk_alert_internal._node_of_alert(alert_id), 'alert_details',
                                                        ARRAY[alert_id::text]);
        -- Replace each snooze's id by that of this node's copy, which is what unsnooze() takes here
        RETURN details || jsonb_build_object('snoozes', ARRAY(
            SELECT z || COALESCE((SELECT jsonb_build_object('snooze_id', c.snooze_id::text) FROM risk_alert.snoozes c
                                   WHERE c.alert_id = (z ->> 'alert_id')::bigint
                                     AND c.snoozed_at = (z ->> 'snoozed_at')::timestamptz), '{}')
              FROM jsonb_array_elements(details -> 'snoozes') z));
    END IF;
    a := risk_alert_internal._shown_alert(alert_id);
    context := risk_alert_internal._alert_context(alert_id);
    RETURN (to_jsonb(a) - 'alert_amount') || jsonb_build_object(
        'alert_id', a.alert_id::text, 'amount', a.alert_amount::text,
        'node', NULLIF(current_setting('risk_alert.node_name', true), ''),
        'review_at', context.definition -> 'review_at', 'deny_at', context.definition -> 'deny_at',
        'snoozes', context.snoozes,
        'hits', to_jsonb(ARRAY(
            SELECT (to_jsonb(h) - '{alert_id,refused_id,stream}'::text[]) || jsonb_build_object(
                       'clearance', (SELECT to_jsonb(c) || jsonb_build_object('alert_id', c.alert_id::text)
                                       FROM risk_alert.clearances c WHERE c.clearance_id = h.clearance_id))
              FROM risk_alert.hits h WHERE h.alert_id = a.alert_id ORDER BY h.hit)),
        'history', to_jsonb(ARRAY(SELECT to_jsonb(h) || jsonb_build_object('alert_id', h.alert_id::text)
                                    FROM risk_alert.alert_history h WHERE h.alert_id = a.alert_id)),
        'reviews', to_jsonb(ARRAY(
            SELECT (to_jsonb(r) - 'event_amount') || jsonb_build_object('alert_id', r.alert_id::text, 'amount', r.event_amount::text)
              FROM risk_alert_internal._own_reviews r WHERE r.alert_id = a.alert_id ORDER BY r.state <> 'waiting', r.deadline LIMIT 100)),
        'event_list', to_jsonb(ARRAY(
            SELECT (to_jsonb(e) - 'event_amount')
                   || jsonb_build_object('alert_id', e.alert_id::text, 'amount', e.event_amount::text)
              FROM (SELECT * FROM risk_alert.alert_events v WHERE v.alert_id = a.alert_id
                     ORDER BY v.event_time DESC, v.event_key LIMIT 100) e)));
END
$$;
COMMENT ON FUNCTION risk_alert.alert_details(bigint) IS
    'returns an alert of any node as JSON, with its thresholds, hits, history, reviews, latest 100 events and the snoozes '
    'of its entity; ids and amounts are strings';
REVOKE ALL ON FUNCTION risk_alert.alert_details(bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._table_of_alert(a risk_alert.alerts) RETURNS risk_alert.streams
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.streams;
BEGIN
    SELECT * INTO s FROM risk_alert.streams v
     WHERE v.stream = a.stream AND (risk_alert_internal._alert_context(a.alert_id)).is_watched;
    IF NOT FOUND THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('stream "%s" of alert %s is no longer watched', a.stream, a.alert_id),
            HINT = format('SELECT reasons, features FROM risk_alert.alerts WHERE alert_id = %s', a.alert_id);
    ELSIF a.event_key IS NULL THEN
        RAISE object_not_in_prerequisite_state USING MESSAGE = format('alert %s has no event', a.alert_id),
            DETAIL = 'It is about its lead rule.';
    ELSIF risk_alert_internal._is_forwarded()
          AND (SELECT row_security_active(c.oid) FROM pg_class c
                WHERE c.relname = (parse_ident(s.table_name))[2] AND risk_alert_internal._qualified(c.oid) = s.table_name)
    THEN
        RAISE insufficient_privilege USING
            MESSAGE = 'cannot read the row of another node''s alert under row-level security',
            DETAIL = 'A policy may depend on settings that only your session has.',
            HINT = 'Use a role that row-level security does not restrict.';
    END IF;
    RETURN s;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._table_of_alert(risk_alert.alerts) IS
    'internal: the stream of an alert, if the alert has a row that this call can read';

CREATE FUNCTION risk_alert_internal._key_values(event_key text, columns int) RETURNS text[]
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN columns = 1 THEN ARRAY[event_key] ELSE ARRAY(
        SELECT COALESCE(replace(replace(m.field[1], '""', '"'), E'\\\\', E'\\'), NULLIF(m.field[2], ''))
          FROM regexp_matches(left(substr(event_key, 2), -1) || ',', '(?:"((?:[^"]|"")*)"|([^,"]*)),', 'g') m (field)) END
$$;
COMMENT ON FUNCTION risk_alert_internal._key_values(text, int) IS
    'internal: the values of an event key, which is written as a row if it has several columns';

-- Prints a value the way that entities and event keys store it.  A cast to text can differ: it adds /32 to an IP
-- address, for example.
CREATE FUNCTION risk_alert_internal._fixed_text(value anyelement) RETURNS text
    LANGUAGE sql STABLE STRICT PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT (risk_alert_internal._fixed_output(value, NULL::timestamptz, ROW())).event_key
$$;
COMMENT ON FUNCTION risk_alert_internal._fixed_text(anyelement) IS
    'internal: a value as entities and event keys have it, whatever the session''s settings';

-- Returns the columns of the table row that an alert is about.  The table is read with the caller's privileges and
-- search_path, as in streams/entities.sql.
CREATE FUNCTION risk_alert_internal._alert_row(wanted bigint, caller_path text)
    RETURNS TABLE (column_name name, type text, value text, used bool)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.streams;
    relation regclass;
    definition jsonb;
    used_names text[];
    shown record;
    key_values text[];
    names name[];
    texts text[];
    query text;
BEGIN
    IF risk_alert_internal._is_elsewhere(wanted) THEN
        RETURN QUERY SELECT t.*
            FROM risk_alert_internal._call_as_analyst(risk_alert_internal._node_of_alert(wanted), 'alert_row',
                                                      ARRAY[wanted::text]) j,
                 jsonb_to_record(j) t (column_name name, type text, value text, used bool);
        RETURN;
    END IF;
    s := risk_alert_internal._table_of_alert(risk_alert_internal._shown_alert(wanted));
    relation := s.table_name;
    shown := risk_alert_internal._event_of_alert(wanted, true);
    IF risk_alert_internal._is_refused(shown.wait) THEN
        RETURN QUERY
            SELECT c.attname, format_type(c.atttypid, c.atttypmod), r.event ->> c.attname, true
              FROM (SELECT * FROM risk_alert_internal._refused_events(
                                      ROW(s.stream, NULL, NULL, shown.event_key, NULL, NULL, shown.event_time,
                                          shown.event_time + '1 microsecond', NULL, NULL, 1, NULL), NULL)) r, pg_attribute c
             WHERE c.attrelid = relation AND r.event ? c.attname ORDER BY c.attnum;
        RETURN;
    END IF;
    key_values := risk_alert_internal._key_values(shown.event_key, cardinality(s.key));
    names := ARRAY(SELECT c.attname FROM pg_attribute c
                    WHERE c.attrelid = relation AND c.attnum > 0 AND NOT c.attisdropped
                      AND has_column_privilege(relation, c.attnum, 'SELECT') ORDER BY c.attnum);
    query := format('SELECT ARRAY[%s]::pg_catalog.text[] FROM %s t WHERE %s',
                    (SELECT string_agg(format('risk_alert_internal._fixed_text(t.%I)', n), ', ') FROM unnest(names) n),
                    s.table_name,
                    (SELECT string_agg(risk_alert_internal._equals_text(relation, k.name, format('$1[%s]', k.n)), ' AND ')
                       FROM unnest(s.key) WITH ORDINALITY k (name, n)));
    PERFORM set_config('search_path', caller_path, true);
    EXECUTE query INTO texts USING key_values;
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);

    definition := (risk_alert_internal._translate_alert(wanted, '{}')).definition;
    SELECT risk_alert_internal._expression_names(VARIADIC array_agg(e #>> '{}')) INTO used_names
      FROM unnest('{"$.rules[*] ? (@.status == \"active\").condition", "$.rules[*].former_condition", $.models[*].inputs[*],
                    $.features[*].lookup_sql, $.references[*].match,
                    "$.features[*].aggregate ? (@ starts with \"hops(\")"}'::jsonpath[]) path,
           jsonb_path_query(definition, path) e;
    RETURN QUERY
        SELECT c.attname, format_type(c.atttypid, c.atttypmod), u.value,
               used_names && ARRAY[quote_ident(u.name), 'event.' || quote_ident(u.name)]
               OR jsonb_path_query_array(definition, '$.features[*].lookup[*]') ? u.name
          FROM unnest(names, texts) u (name, value) JOIN pg_attribute c ON c.attrelid = relation AND c.attname = u.name
         WHERE texts IS NOT NULL ORDER BY c.attnum;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alert_row(bigint, text) IS 'internal: see alert_row()';

CREATE FUNCTION risk_alert.alert_row(alert_id bigint) RETURNS TABLE (column_name name, type text, value text, used bool)
    LANGUAGE sql STABLE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._alert_row(alert_id, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.alert_row(bigint) IS
    'returns the columns that the caller may read of the row that an alert is about, and whether rules use them; '
    'nothing if the row is gone. For a refused row, these are the columns that were recorded';
REVOKE ALL ON FUNCTION risk_alert.alert_row(bigint) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._explain_as_of(stream text, event_key text, version bigint, scored_at timestamptz,
                                                   wait bigint, features jsonb)
    RETURNS TABLE (rule text, part text, condition text, holds bool, "values" jsonb, error text,
                   decides bool, actual text, threshold text, nearest text)
    LANGUAGE c STABLE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_explain_as_of';
COMMENT ON FUNCTION risk_alert_internal._explain_as_of(text, text, bigint, timestamptz, bigint, jsonb) IS
    'internal: explain_event() with a version of the rules, the lists of a time, and given feature values';

CREATE FUNCTION risk_alert_internal._explain_alert(wanted bigint, caller_path text)
    RETURNS TABLE (rule text, part text, condition text, holds bool, "values" jsonb, error text,
                   decides bool, actual text, threshold text, nearest text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    a risk_alert.alerts;
    shown record;
    scored_at timestamptz;
    in_force jsonb;
BEGIN
    IF risk_alert_internal._is_elsewhere(wanted) THEN
        RETURN QUERY SELECT t.*
            FROM risk_alert_internal._call_as_analyst(risk_alert_internal._node_of_alert(wanted), 'explain_alert',
                                                      ARRAY[wanted::text]) j,
                 jsonb_to_record(j) t (rule text, part text, condition text, holds bool, "values" jsonb, error text,
                                       decides bool, actual text, threshold text, nearest text);
        RETURN;
    END IF;
    a := risk_alert_internal._shown_alert(wanted);
    PERFORM risk_alert_internal._table_of_alert(a);
    a.features := (risk_alert_internal._translate_alert(wanted, a.features)).features;
    shown := risk_alert_internal._event_of_alert(wanted, true);
    PERFORM risk_alert_internal._refuse_refused(wanted, shown.wait);
    SELECT COALESCE(max(h.changed_at), a.raised_at) INTO scored_at FROM risk_alert.alert_history h
     WHERE h.alert_id = wanted AND h.action = 'escalated' AND h.event_key = shown.event_key;
    in_force := jsonb_path_query_array(
        (risk_alert_internal._alert_context(wanted)).definition,
        '$.rules[*] ? (@.status == "active" && (!exists(@.rollout) || exists(@.former_condition))).name');

    -- Row-level security policies must run under the caller's search_path, so all names below are schema-qualified
    PERFORM set_config('search_path', caller_path, true);
    FOR rule, part, condition, holds, "values", error, decides, actual, threshold, nearest IN
        SELECT * FROM risk_alert_internal._explain_as_of(a.stream, shown.event_key, a.rule_set_version, scored_at,
                                                         shown.wait, a.features)
    LOOP
        IF part OPERATOR(pg_catalog.=) '' AND error IS NULL THEN
            error := CASE WHEN rule OPERATOR(pg_catalog.=) ANY (shown.rules)
                          THEN CASE WHEN holds IS NOT TRUE THEN 'it fired, but its inputs have changed since' END
                          WHEN holds AND in_force OPERATOR(pg_catalog.?) rule
                          THEN 'it did not fire: its inputs have changed since, or it was suspended' END;
        END IF;
        RETURN NEXT;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._explain_alert(bigint, text) IS 'internal: see explain_alert()';

CREATE FUNCTION risk_alert.explain_alert(alert_id bigint)
    RETURNS TABLE (rule text, part text, condition text, holds bool, "values" jsonb, error text,
                   decides bool, actual text, threshold text, nearest text)
    LANGUAGE sql STABLE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._explain_alert(alert_id, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.explain_alert(bigint) IS
    'breaks down the conditions for an alert of any node as explain_event() does, but with the rules, lists, clock and '
    'feature values of the alert''s time';
REVOKE ALL ON FUNCTION risk_alert.explain_alert(bigint) FROM PUBLIC;
