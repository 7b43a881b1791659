-- Checks of view protection: can the rules of create_sanctions_rules() still stop what they find?

CREATE FUNCTION risk_alert_internal._sanctions_rule_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        WITH cause AS MATERIALIZED (
            SELECT r.stream_id, r.name, r AS reference FROM risk_alert.reference r WHERE r.relation = 'risk_alert.sanctions_cause'::regclass
        ), problem (stream_id, object, detail, remedy) AS (
            SELECT u.stream_id, u.name || ', uncertain hits',
                   CASE WHEN p.status = 'active' THEN 'They are sent to review, but no payment waits for one.'
                        ELSE format('Rule "%s_possible" is not active.', u.name) END,
                   format('SELECT risk_alert.upgrade_sanctions_rules(%L, name => %L)', s.name, u.name)
              FROM risk_alert.reference r JOIN risk_alert.rule u USING (stream_id, name) JOIN risk_alert.stream s USING (stream_id)
              LEFT JOIN risk_alert.rule p ON (p.stream_id, p.name::text) = (u.stream_id, u.name || '_possible')
             WHERE CASE WHEN (u.status, u.decision, u.kind) IS DISTINCT FROM ('active', 'deny', 'certain hit') THEN false
                        WHEN p.status IS DISTINCT FROM 'active' THEN true
                        ELSE p.decision = 'review' AND NOT risk_alert_internal._holds_payments(s.name)
                             AND (NOT risk_alert_internal._calls(r.match, 'rescan_on_load')
                                  OR risk_alert_internal._has_screen(s.name)) END
             UNION ALL
            SELECT DISTINCT u.stream_id, u.name || ', list',
                   format('List "%s" %s.', l.name, COALESCE('has entries that match no country: ' || w.entries, 'is empty')),
                   COALESCE(w.remedy, format('SELECT * FROM risk_alert.list_history WHERE list = %L', l.name))
              FROM cause c JOIN risk_alert.rule u USING (stream_id, name),
                   risk_alert_internal._lists_used(u.condition) l (name), risk_alert_internal._uncoded_countries(l.name) w
             WHERE u.status = 'active'
               AND (w.entries IS NOT NULL OR NOT EXISTS (SELECT FROM risk_alert.list_entries e WHERE e.list = l.name))
             UNION ALL
            SELECT u.stream_id, concat(u.name, ', ', o.name), format('Rule "%s" can override rule "%s".', o.name, u.name),
                   format('SELECT risk_alert.alter_rule(%L, %L, priority => %s)', s.name, u.name, o.priority)
              FROM cause c JOIN risk_alert.rule u USING (stream_id, name) JOIN risk_alert.rule o USING (stream_id, status)
              JOIN risk_alert.stream s USING (stream_id)
             WHERE u.status = 'active' AND o.decision IN ('approve', 'challenge') AND o.priority > u.priority)
        SELECT p.stream_id, 'partial_sanctions', p.object, 'degraded', 'warning', 'a sanctions check is partly off', p.detail,
               p.remedy || ' -- or, if this is intended: ' || risk_alert_internal._accept_call(s.name, 'partial_sanctions', p.object)
          FROM problem p JOIN risk_alert.stream s USING (stream_id)
         UNION ALL
        -- a check that is wholly in shadow is not reported
        SELECT p.* FROM cause c JOIN risk_alert.stream s USING (stream_id), risk_alert_internal._partial_sanctions(c.reference, s.name) p
         WHERE EXISTS (SELECT FROM risk_alert.rule u
                        WHERE (u.stream_id, u.status) = (c.stream_id, 'active')
                          AND starts_with(u.name, regexp_replace(c.name, '_(script|embargo(_unknown)?)$', '')));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._sanctions_rule_problems() IS
    'internal: uncertain hits that are not stopped, and rules on embargoes or scripts that are partly off';
