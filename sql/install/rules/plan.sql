-- plan_rules(): says what an import would do.  It runs the import with the caller's privileges, and rolls it back.

CREATE FUNCTION risk_alert_internal._compare_decisions(stream text, change text, from_time timestamptz, to_time timestamptz)
    RETURNS TABLE (before text, after text, events bigint)
    LANGUAGE c VOLATILE PARALLEL UNSAFE ROWS 5 AS 'MODULE_PATHNAME', 'ra_compare_decisions';
COMMENT ON FUNCTION risk_alert_internal._compare_decisions(text, text, timestamptz, timestamptz) IS
    'internal: counts events by their decisions before and after a change, which is given as for backtest_changes()';

-- Returns the stream's document after an import, and what it then lacks.  With "strictly", the checks at commit run too.
-- With "version", here and below, that version is restored instead.
CREATE FUNCTION risk_alert_internal._try_import(stream text, rules jsonb, strictly bool, path text, version bigint,
                                                OUT document jsonb, OUT lacking jsonb)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = error
AS $$
BEGIN
    PERFORM risk_alert_internal._import_document(stream, rules, NOT strictly, path) WHERE version IS NULL;
    PERFORM risk_alert.restore_rule_set(stream, version, overwrite => true) WHERE version IS NOT NULL;
    IF strictly THEN
        SET CONSTRAINTS risk_alert.check_dropped_screen, risk_alert.complete_rule_set IMMEDIATE;
    END IF;
    document := risk_alert.stream_rules(stream);
    lacking := (SELECT jsonb_agg(l) FROM risk_alert_internal._lacking(stream) l);
    RAISE EXCEPTION USING ERRCODE = 'RA002', MESSAGE = 'the import is tried, and rolled back';
EXCEPTION WHEN SQLSTATE 'RA002' THEN
    RETURN;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._try_import(text, jsonb, bool, text, bigint) IS 'internal: imports a document, and rolls that back';

CREATE FUNCTION risk_alert_internal._in_words(value text) RETURNS text
    LANGUAGE sql IMMUTABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT CASE WHEN value ~ '^[[{]"' THEN translate(value, '[]{}"', '')
                WHEN m.column_name IS NOT NULL THEN m.column_name || COALESCE(' times ' || m.factor, ' in minor units')
                ELSE regexp_replace(value, '(?:[(]([-0-9.]+)[)]|(?<=['')]))::(?:double precision|character varying|[a-z0-9_.]+)(?:[[][]])?', E'\\1', 'g') END
      FROM risk_alert_internal._amount_column(NULL, regexp_replace(value, '^major_units', 'risk_alert.major_units')) m
$$;
COMMENT ON FUNCTION risk_alert_internal._in_words(text) IS 'internal: the value of an attribute, without casts and the punctuation of JSON';

-- "in_words" is for readers who know no SQL.  It spells out the names of attributes, and leaves out the conditions of rules.
CREATE FUNCTION risk_alert_internal._describe_changes(stream text, before jsonb, after jsonb, in_words bool DEFAULT false)
    RETURNS TABLE (action text, kind text, name text, description text)
    LANGUAGE sql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT d.action, k.kind, COALESCE(NULLIF(o.name, ''), stream),
           format('%ss %s%s.', initcap(d.action),
                  CASE o.name WHEN '' THEN 'the ' || k.kind ELSE format('%s "%s"', k.kind, o.name) END, ': ' || d.details)
      FROM (SELECT member, name, b.object AS old, a.object AS new
              FROM risk_alert_internal._document_objects(before) b FULL JOIN risk_alert_internal._document_objects(after) a USING (member, name)
             WHERE b.object IS DISTINCT FROM a.object) o
      JOIN unnest('{stream,screen,references,features,limits,sanctions,models,rules}'::text[],
                  '{stream,screen,reference,feature,limit,sanctions check,model,rule}'::text[]) WITH ORDINALITY k (member, kind, n) USING (member),
           LATERAL (SELECT CASE WHEN o.old IS NULL THEN 'add' WHEN o.new IS NULL THEN 'remove' ELSE 'change' END,
                           string_agg(CASE WHEN in_words AND (key ~ '(condition|^match|^order_by|^trigger|^altered_.*)$'
                                                              OR concat(w.old, w.new) ~ 'risk_alert[.][a-z_]+[(]')
                                           THEN CASE WHEN o.old IS NOT NULL THEN w.name || ' changes' END
                                           WHEN o.old IS NULL THEN format('%s is %s', w.name, w.new)
                                           WHEN w.new IS NULL THEN format('%s is no longer %s', w.name, w.old)
                                           ELSE concat(w.name, ' becomes ', w.new, ' instead of ' || w.old) END, '; ' ORDER BY p.n, key)
                      FROM jsonb_object_keys((COALESCE(o.old, '{}') || o.new) - 'name') key
                      LEFT JOIN json_object_keys(risk_alert_internal._file_attributes() -> o.member) WITH ORDINALITY p (key, n) USING (key),
                           LATERAL (SELECT COALESCE(o.old ->> key, risk_alert_internal._file_defaults(o.member, o.old) ->> key),
                                           COALESCE(o.new ->> key, risk_alert_internal._file_defaults(o.member, o.new) ->> key)) v (old, new),
                           LATERAL (SELECT key, v.old, v.new WHERE NOT in_words
                                    UNION ALL SELECT replace(key, '_', ' '), risk_alert_internal._in_words(v.old),
                                                     risk_alert_internal._in_words(v.new) WHERE in_words) w (name, old, new)
                     WHERE o.old -> key IS DISTINCT FROM o.new -> key) d (action, details)
     ORDER BY k.n, o.name COLLATE "C"
$$;
COMMENT ON FUNCTION risk_alert_internal._describe_changes(text, jsonb, jsonb, bool) IS 'internal: a sentence for each object in which two documents differ';

CREATE FUNCTION risk_alert_internal._describe_decisions(stream text, rules jsonb, path text, version bigint) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET client_min_messages = error
AS $$
DECLARE
    s CONSTANT risk_alert.streams := (SELECT t FROM risk_alert.streams t WHERE t.stream = $1);
    since timestamptz;
    change text;
    pairs jsonb;
    detail text;
BEGIN
    EXECUTE format('SELECT min(t)::timestamptz FROM (SELECT %I FROM %s WHERE %1$I < ''infinity'' ORDER BY 1 DESC LIMIT 1000) latest (t)',
                   s.event_time, s.table_name) INTO since;
    IF since IS NULL THEN
        RETURN 'The table has no payments to compare.';
    END IF;

    -- a tried change cannot set the columns that are set later
    change := CASE WHEN version IS NULL THEN format('SELECT risk_alert.import_rules(%L, %L, true)', stream, rules - 'set_later')
                   ELSE format('SELECT risk_alert.restore_rule_set(%L, %s, true)', stream, version) END;
    PERFORM set_config('search_path', path, true);
    pairs := (SELECT pg_catalog.jsonb_agg(c) FROM risk_alert_internal._compare_decisions(stream, change, since, NULL) c);
    PERFORM pg_catalog.set_config('search_path', 'pg_catalog, pg_temp', true);
    RETURN (SELECT concat(format('Of the latest %s payments, %s would have been decided otherwise', sum(c.events),
                                 COALESCE(sum(c.events) FILTER (WHERE c.before <> c.after)::text, 'none')),
                          ': ' || string_agg(format('%s instead of %s for %s', c.after, c.before, c.events), ', ') FILTER (WHERE c.before <> c.after),
                          '.', (SELECT format(' Payments that were refused in that time are not compared; there are %s.', count(*))
                                  FROM risk_alert.refused_events r WHERE r.stream = $1 AND r.event_time >= since HAVING count(*) > 0))
              FROM jsonb_to_recordset(pairs) c (before text, after text, events bigint));
EXCEPTION WHEN syntax_error_or_access_rule_violation OR feature_not_supported OR object_not_in_prerequisite_state THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RETURN format('The latest payments cannot be compared: %s.', rtrim(COALESCE(NULLIF(detail, ''), SQLERRM), '.'));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._describe_decisions(text, jsonb, text, bigint) IS
    'internal: says how many of the latest payments a document would have decided otherwise';

CREATE FUNCTION risk_alert_internal._plan_rules(stream text, rules jsonb, path text, version bigint DEFAULT NULL)
    RETURNS TABLE (action text, kind text, name text, description text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    before CONSTANT jsonb := (SELECT risk_alert.stream_rules(s.stream) FROM risk_alert.streams s WHERE s.stream = $1);
    after record := risk_alert_internal._try_import(stream, rules, false, path, version);
    detail text;
    hint text;
BEGIN
    RETURN QUERY SELECT * FROM risk_alert_internal._describe_changes(stream, before, after.document, version IS NOT NULL);
    RETURN QUERY SELECT 'need', l.kind, l.name, format('Needs %s: %s', CASE l.kind WHEN 'list' THEN 'a list' ELSE 'an index' END, l.statement)
                   FROM jsonb_to_recordset(after.lacking) l (kind text, name text, statement text);
    BEGIN
        PERFORM risk_alert_internal._try_import(stream, rules, true, path, version);
    EXCEPTION WHEN object_not_in_prerequisite_state OR syntax_error_or_access_rule_violation OR dependent_objects_still_exist THEN
        GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
        RETURN QUERY SELECT 'fail', 'stream', stream, rtrim(format('The import would fail: %s. %s %s', SQLERRM, detail, hint));
    END;
    IF before -> 'based_on' = after.document -> 'based_on' THEN
        RETURN QUERY SELECT 'compare', 'payments', stream, 'No decision changes.';
        RETURN;
    END IF;
    BEGIN
        PERFORM risk_alert.watch(risk_alert_internal._table_named(COALESCE(rules ->> 'table', quote_ident(stream)), path),
                                 rules ->> 'event_time', rules ->> 'key', name => stream) WHERE before IS NULL;
        detail := risk_alert_internal._describe_decisions(stream, rules, path, version);
        RAISE EXCEPTION USING ERRCODE = 'RA002', MESSAGE = 'the table is watched for a trial, which is rolled back';
    EXCEPTION WHEN SQLSTATE 'RA002' THEN
        RETURN QUERY SELECT 'compare', 'payments', stream, detail;
    END;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._plan_rules(text, jsonb, text, bigint) IS 'internal: see plan_rules()';

CREATE FUNCTION risk_alert.plan_rules(stream text, rules jsonb) RETURNS TABLE (action text, kind text, name text, description text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT * FROM risk_alert_internal._plan_rules(stream, rules, pg_catalog.current_setting('search_path'));
END;
COMMENT ON FUNCTION risk_alert.plan_rules(text, jsonb) IS
    'says what import_rules() would do, and changes nothing. The `action` of a row is add, change or remove for an '
    'object, need for a missing list or index, fail if the import would be refused, and compare for the decisions on '
    'the latest 1,000 payments. See doc/files.md';
REVOKE ALL ON FUNCTION risk_alert.plan_rules(text, jsonb) FROM PUBLIC;

CREATE FUNCTION risk_alert.plan_rules(stream text, rules text) RETURNS TABLE (action text, kind text, name text, description text)
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
BEGIN ATOMIC
    SELECT * FROM risk_alert.plan_rules(stream, risk_alert_internal._parse_document(rules));
END;
COMMENT ON FUNCTION risk_alert.plan_rules(text, text) IS 'the same for the text of a file, which is JSON or a whole export';
REVOKE ALL ON FUNCTION risk_alert.plan_rules(text, text) FROM PUBLIC;
