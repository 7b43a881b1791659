-- Cases in a cluster: finding the node that stores a case, and dropping copies of cases.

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
    SELECT g.node INTO home
      FROM risk_alert_internal._gather(nodes, query, 'cannot read the cases of node "%s"', true) g;
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('case %s does not exist', wanted),
            HINT = 'SELECT * FROM risk_alert.case_list()';
    END IF;
    RETURN home;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._home_of_case(bigint) IS 'internal: the node that stores a case';

-- Deletes the cases and legal holds that this node has only because it was copied from node "original", which keeps
-- them.  A step of _drop_copied_alerts().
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
