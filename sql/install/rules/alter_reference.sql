-- Changes a reference while rules and features use it.  _apply_references() does the work, as it does for approved,
-- imported and published rule sets.

CREATE FUNCTION risk_alert_internal._retype_reader(stream_id int, caller regrole, known text[]) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_retype_reader';
COMMENT ON FUNCTION risk_alert_internal._retype_reader(int, regrole, text[]) IS
    'internal: adapts a stream to a changed reference of its source, and fails if one of its features or rules would '
    'break. "known" lists those that were broken before, as "stream_id kind name"';

-- The given expressions are read with the caller's search_path; the stored ones have qualified names
CREATE FUNCTION risk_alert_internal._alter_reference(stream_name text, reference_name text, table_name regclass,
                                                     match text, order_by text, valid_from text, search_path text,
                                                     ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    s risk_alert.stream;
    r risk_alert.reference;
    checked record;
    wanted jsonb;
BEGIN
    PERFORM risk_alert_internal._not_null('stream,name', stream_name, reference_name);
    PERFORM risk_alert_internal._check_length('condition', match);
    PERFORM risk_alert_internal._check_length('order_by', order_by);
    PERFORM risk_alert_internal._check_length('valid_from', valid_from);
    s := risk_alert_internal._lock_stream(stream_name);
    PERFORM risk_alert_internal._check_table_exists(s);
    r := risk_alert_internal._find_reference(s, reference_name);
    r.relation := COALESCE(table_name, r.relation);
    IF NOT EXISTS (SELECT FROM pg_class c WHERE c.oid = r.relation) THEN
        RAISE undefined_table USING
            MESSAGE = format('the table of reference "%s" does not exist', r.name),
            HINT = 'Pass the table that replaces it as table_name.';
    END IF;
    PERFORM risk_alert_internal._check_referable(s, r.relation);
    checked := risk_alert_internal._check_reference(
        s.stream_id, r.name, r.relation, COALESCE(match, r.match), NULLIF(COALESCE(order_by, r.order_by), ''),
        NULLIF(COALESCE(valid_from, quote_ident(r.valid_from)), ''), search_path, caller);
    r.match := checked.match_text;
    r.order_by := checked.order_text;
    r.valid_from := checked.time_column;

    wanted := risk_alert_internal._definition(s.stream_id);
    wanted := wanted || jsonb_build_object('references', (
        SELECT jsonb_agg(CASE WHEN e.x ->> 'name' = r.name THEN risk_alert_internal._reference_definition(r) ELSE e.x END
                         ORDER BY e.n)
          FROM jsonb_array_elements(wanted -> 'references') WITH ORDINALITY e (x, n)));
    PERFORM risk_alert_internal._put_definition(stream_name, wanted, caller);
    PERFORM risk_alert_internal._note_typed(s.stream_id, 'references', r.name, jsonb_build_object('match', match, 'order_by', order_by));
    PERFORM risk_alert_internal._warn_of_reference(s, r.name, false);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._alter_reference(text, text, regclass, text, text, text, text, bigint) IS
    'internal: see alter_reference()';

CREATE FUNCTION risk_alert.alter_reference(stream text, name text, table_name regclass DEFAULT NULL, match text DEFAULT NULL,
                                           order_by text DEFAULT NULL, valid_from text DEFAULT NULL) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._alter_reference(stream, name, table_name, match, order_by, valid_from,
                                                pg_catalog.current_setting('search_path'),
                                                risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.alter_reference(text, text, regclass, text, text, text) IS
    'changes a reference while rules use it, or points it at another table. The arguments are those of '
    'create_reference(); omitted ones keep their values. An empty `order_by` or `valid_from` removes the option. '
    'If a rule or feature could no longer be evaluated, the call fails and changes nothing';
REVOKE ALL ON FUNCTION risk_alert.alter_reference(text, text, regclass, text, text, text) FROM PUBLIC;
