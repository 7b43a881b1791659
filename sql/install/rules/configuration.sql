-- configuration(): a stream's objects, each with the arguments that would create it.  configure() changes them.

CREATE FUNCTION risk_alert.configuration(stream text) RETURNS TABLE (kind text, name text, options jsonb)
    LANGUAGE plpgsql STABLE PARALLEL SAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET intervalstyle = postgres_verbose
AS $$
DECLARE
    s risk_alert.stream := risk_alert_internal._find_stream(stream);
BEGIN
    RETURN QUERY
        WITH object (kind, name, options) AS (
            SELECT 'stream', '', jsonb_build_object(
                       'review_at', s.review_at, 'deny_at', s.deny_at, 'suppress', ltrim(s.suppress::text, '@ '),
                       'rescore', risk_alert_internal._column_list(r.columns),
                       'entity', risk_alert_internal._column_list(o.entity), 'amount', COALESCE(o.amount_sql, quote_ident(o.amount)),
                       'label', o.label, 'label_delay', ltrim(o.label_delay::text, '@ '),
                       'review_within', ltrim(o.review_within::text, '@ '), 'on_review_timeout', o.on_review_timeout,
                       'reads_decision', o.reads_decision)
              FROM (SELECT s.stream_id) t
              LEFT JOIN risk_alert.stream_option o USING (stream_id) LEFT JOIN risk_alert.rescore r USING (stream_id)
            UNION ALL
            SELECT 'lifecycle', '', jsonb_build_object('draft', o.draft, 'paid', o.paid, 'void', o.void, 'forced', o.forced)
              FROM risk_alert.stream_option o WHERE o.stream_id = s.stream_id AND risk_alert_internal._has_lifecycle(s.stream_id)
            UNION ALL
            SELECT 'screen', '', o FROM risk_alert_internal._screen_options(s) o WHERE o IS NOT NULL
            UNION ALL
            SELECT 'deadlines', '', jsonb_object_agg(d.severity, ltrim(d.within::text, '@ ')) FROM risk_alert.deadlines d
            UNION ALL
            SELECT 'reference', r.reference::text, jsonb_build_object(
                       'table_name', r.table_name, 'match', r.match, 'order_by', r.order_by,
                       'valid_from', quote_ident(r.valid_from))
              FROM risk_alert.stream_references r WHERE r.stream = s.name
            UNION ALL
            SELECT 'feature', f.feature::text, jsonb_build_object(
                       'entity', e, 'lookup', NULLIF(risk_alert_internal._entity_text(f.lookup, f.lookup_sql), e),
                       'aggregate', f.aggregate, 'within', ltrim(f.within::text, '@ '), 'filter', f.filter,
                       'include_current', f.include_current, 'since', f.since, 'delay', ltrim(f.delay::text, '@ '),
                       'counts', f.counts, 'source', f.source, 'last', f.last)
              FROM risk_alert.features f, risk_alert_internal._entity_text(f.entity, f.entity_sql) e
             WHERE f.stream = s.name
            UNION ALL
            SELECT 'limit', l.name, jsonb_build_object(
                       'entity', l.entity, 'amount', l.amount, 'within', ltrim(l.within::text, '@ '), 'maximum', l.maximum,
                       'since', l.since, 'filter', l.filter, 'status', l.status)
              FROM risk_alert.limits l WHERE l.stream = s.name
            UNION ALL
            SELECT 'rule', r.name::text, jsonb_build_object(
                       'condition', r.condition, 'points', r.points, 'severity', r.severity, 'reason', r.reason,
                       'status', r.status, 'rollout', r.rollout, 'decision', r.decision, 'priority', r.priority,
                       'wait', ltrim(r.wait::text, '@ '), 'entity', risk_alert_internal._entity_text(r.entity, r.entity_sql),
                       'alert_on_refusal', r.alert_on_refusal)
              FROM risk_alert.rule r WHERE r.stream_id = s.stream_id)
        SELECT o.kind, o.name,
               (SELECT COALESCE(jsonb_object_agg(e.key, e.value), '{}') FROM jsonb_each_text(o.options) e WHERE e.value <> '')
          FROM object o ORDER BY o.kind, o.name COLLATE "C";
END
$$;
COMMENT ON FUNCTION risk_alert.configuration(text) IS
    'returns a stream''s settings, life cycle, screen, references, features, limits and rules, and the deadlines of alerts, as configure() '
    'takes them. `options` has the arguments that would create the object, as texts. Superseded by export_rules()';
REVOKE ALL ON FUNCTION risk_alert.configuration(text) FROM PUBLIC;
