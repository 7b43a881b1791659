-- How the functions on cases reach this node and the others alike.  The caller's node makes all requests, through the
-- caller's user mappings, as in alerts/other_nodes.sql.

-- A node that fails is an error if all are "required", and else a warning.  "subject" names the rows in these messages.
CREATE FUNCTION risk_alert_internal._gather(nodes text[], query text, subject text, required bool, OUT node text,
                                            OUT result jsonb) RETURNS SETOF record
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    own CONSTANT text := risk_alert_internal._this_node();
    others CONSTANT text[] := array_remove(nodes, own);
    a record;
BEGIN
    IF own = ANY (nodes) THEN
        RETURN QUERY EXECUTE format('SELECT $1, to_jsonb(r.*) FROM (%s) r', query) USING own;
    END IF;
    FOR a IN SELECT * FROM risk_alert_internal._ask_nodes(NULLIF(others, '{}'),
                                                          format('SELECT pg_catalog.jsonb_agg(r.*) FROM (%s) r', query),
                                                          answer_ms => CASE WHEN required THEN 20000 ELSE 5000 END)
    LOOP
        a.hint := COALESCE(a.hint, format('SELECT * FROM risk_alert.check_node(%L)', a.node));
        IF a.error IS NULL THEN
            RETURN QUERY SELECT a.node, jsonb_array_elements(a.answer::jsonb);
        ELSIF required THEN
            RAISE connection_exception USING MESSAGE = format('cannot read the %s of node "%s"', subject, a.node),
                DETAIL = a.error, HINT = a.hint;
        ELSE
            RAISE WARNING '% of node "%" are missing: %', subject, a.node, a.error USING HINT = a.hint;
        END IF;
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._gather(text[], text, text, bool) IS
    'internal: runs a query on some nodes, which may include this one, and returns its rows';

CREATE FUNCTION risk_alert_internal._nodes_for(id bigint) RETURNS text[]
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT risk_alert_internal._this_node() || CASE WHEN risk_alert_internal._range_of(id) < 0 THEN '{}'
                                                    ELSE risk_alert_internal._readable_nodes(NULL) END
$$;
COMMENT ON FUNCTION risk_alert_internal._nodes_for(bigint) IS
    'internal: the nodes on which the id of a case or alert means the same; for NULL, all nodes';

CREATE FUNCTION risk_alert_internal._call_on(node text, action text, VARIADIC arguments text[]) RETURNS jsonb
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    result jsonb;
BEGIN
    IF node <> risk_alert_internal._this_node() THEN
        RETURN risk_alert_internal._call_as_analyst(node, action, arguments);
    END IF;
    EXECUTE risk_alert_internal._call_text(action, arguments) INTO result;
    RETURN result;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._call_on(text, text, text[]) IS
    'internal: calls a function on any node under the caller''s name';

CREATE FUNCTION risk_alert_internal._home_of_case(wanted bigint) RETURNS text
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    query CONSTANT text := 'SELECT 1 FROM risk_alert.cases WHERE case_id = ' || wanted;
    nodes text[];
    home text;
BEGIN
    PERFORM risk_alert_internal._not_null('case_id', wanted::text);
    IF EXISTS (SELECT FROM risk_alert.cases c WHERE c.case_id = wanted) THEN
        RETURN risk_alert_internal._this_node();
    END IF;
    -- ask only the owner of the id's range, if that is known
    nodes := risk_alert_internal._nodes_for(wanted);
    SELECT COALESCE(array_agg(r.node), nodes) INTO nodes
      FROM jsonb_to_recordset(risk_alert_internal._alert_ranges() -> 'ranges') r (number int, node text)
     WHERE r.number = risk_alert_internal._range_of(wanted) AND r.node = ANY (nodes);
    SELECT g.node INTO home FROM risk_alert_internal._gather(nodes, query, 'cases', true) g;
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('case %s does not exist', wanted),
            HINT = 'SELECT * FROM risk_alert.case_list()';
    END IF;
    RETURN home;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._home_of_case(bigint) IS 'internal: the node that stores a case';

-- A step of _drop_copied_alerts().  The original keeps these cases and their holds.
CREATE FUNCTION risk_alert_internal._drop_copied_cases(original text) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    copied bigint[];
BEGIN
    IF EXISTS (SELECT FROM risk_alert.case_change) OR EXISTS (SELECT FROM risk_alert.legal_hold) THEN
        DELETE FROM risk_alert.legal_hold h
         USING risk_alert.on_node(original, 'SELECT alert_id, held_at FROM risk_alert.legal_hold') o (id bigint, at timestamptz)
         WHERE (h.alert_id, h.held_at) = (o.id, o.at);
        SELECT array_agg(c.case_id) INTO copied FROM risk_alert.case_file c
          JOIN risk_alert.on_node(original, 'SELECT case_id, opened_at FROM risk_alert.case_file')
               o (case_id bigint, opened_at timestamptz) USING (case_id, opened_at);
        UPDATE risk_alert.case_file c SET held = false WHERE c.case_id = ANY (copied);
        DELETE FROM risk_alert.case_file c WHERE c.case_id = ANY (copied);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._drop_copied_cases(text) IS
    'internal: deletes the cases and holds that another node has too';
