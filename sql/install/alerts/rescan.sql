-- Raising the alerts of stored rows.  See src/explain/rescan.c.

CREATE FUNCTION risk_alert.rescan(stream text, filter text DEFAULT NULL, as_of timestamptz DEFAULT NULL,
        rules text[] DEFAULT NULL,
        OUT scored bigint, OUT raised bigint, OUT added bigint, OUT known bigint, OUT snoozed bigint)
    LANGUAGE c VOLATILE PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_rescan';
COMMENT ON FUNCTION risk_alert.rescan(text, text, timestamptz, text[]) IS
    'scores the stored rows that pass `filter`, and raises the alerts that are due, each once. Rows are scored as of '
    'their own time, or as of `as_of`. `rules` names the rules to use instead of the active ones. Returns how many rows '
    'were scored, and how many raised an alert, were added to an open one, had theirs already, or were snoozed. '
    'See doc/rescan.md';
REVOKE ALL ON FUNCTION risk_alert.rescan(text, text, timestamptz, text[]) FROM PUBLIC;

-- Returns the lists that certain rules use and that have changed after "since".  The rules are those in rule_ids,
-- or those that the definition "wanted" adds or alters.  An expression that computes the name of its list counts as
-- using every list.
CREATE FUNCTION risk_alert_internal._changed_lists(stream int, rule_ids int[], with_models bool, since timestamptz,
                                                   wanted jsonb DEFAULT NULL)
    RETURNS SETOF text
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    used jsonb := jsonb_build_object(
        'rules', (SELECT jsonb_agg(r) FROM risk_alert.rule r WHERE r.rule_id = ANY (rule_ids)),
        'models', CASE WHEN with_models THEN risk_alert_internal._definition(stream) -> 'models' END);
    present jsonb;
    names text[];
    computes bool;
BEGIN
    IF wanted IS NOT NULL THEN
        present := risk_alert_internal._definition(stream);
        SELECT jsonb_build_object('rules', jsonb_agg(r)) INTO used FROM jsonb_array_elements(wanted -> 'rules') r
         WHERE r NOT IN (SELECT jsonb_array_elements(present -> 'rules'));
        SELECT used || jsonb_build_object('models', jsonb_agg(m)) INTO used
          FROM jsonb_array_elements(wanted -> 'models') m
         WHERE m NOT IN (SELECT jsonb_array_elements(present -> 'models')) OR strpos(used::text, m ->> 'name') > 0;
    END IF;
    names := risk_alert_internal._lists_of(used);
    computes := EXISTS (
        SELECT FROM risk_alert_internal._conditions_and_inputs(used) e, risk_alert_internal._expression_terms(e) t
         WHERE (t.kind, t.qualifier, t.name) = ('call', 'risk_alert', 'in_list')
           AND NOT starts_with(t.arguments[COALESCE(array_position(t.parameters, 'list'), 1)], ''''));
    RETURN QUERY
        SELECT l.name::text FROM risk_alert.list l
         WHERE CASE WHEN computes OR l.name = ANY (names)
                    THEN EXISTS (SELECT FROM risk_alert_internal._list_versions(l.name, since) v
                                  WHERE v.listed_from > since OR v.listed_until <= now()) END
         ORDER BY 1;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._changed_lists(int, int[], bool, timestamptz, jsonb) IS
    'internal: the lists that some rules of a stream use, and whose values have changed since a time';
REVOKE ALL ON FUNCTION risk_alert_internal._changed_lists(int, int[], bool, timestamptz, jsonb) FROM PUBLIC;
