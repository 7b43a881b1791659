-- Checks of view protection: has a stream lost its active rules, or a list its entries?

-- Reports streams that have lost their last active rule.  The text names the version, so that accepting the problem
-- does not cover a later loss.  A rule that its circuit breaker has made shadow is reported by _suspended_problems()
-- instead.  A thorough check reports every stream without an active rule.
CREATE FUNCTION risk_alert_internal._no_rule_problems(thorough bool) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN QUERY
        SELECT s.stream_id, 'rules', NULL, 'off', f.level, f.description, f.detail, f.remedy
          FROM risk_alert.stream s LEFT JOIN risk_alert.known_table k USING (stream_id, relation)
         CROSS JOIN LATERAL (
                SELECT count(*) FILTER (WHERE r.status = 'active') AS active, count(*) FILTER (WHERE r.status = 'shadow') AS shadow,
                       count(*) FILTER (WHERE r.status = 'draft') AS draft, count(*) FILTER (WHERE r.status = 'retired') AS retired,
                       bool_or(r.status = 'shadow' AND r.tripped_at IS NOT NULL) AS tripped
                  FROM risk_alert.rule r WHERE r.stream_id = s.stream_id) n
         CROSS JOIN LATERAL (
                SELECT n.active + n.shadow + n.draft = 0 AND EXISTS (SELECT FROM risk_alert.feature u WHERE u.source_id = s.stream_id),
                       (SELECT x.version FROM risk_alert.rule_set x     -- by index rule_set_active
                         WHERE x.stream_id = s.stream_id AND x.definition @> '{"rules": [{"status": "active"}]}'
                           AND x.definition @? '$.rules[*] ? (@.status == "active" && !(@.rollout == 0))'
                         ORDER BY x.version DESC LIMIT 1),
                       'or, if this is intended: ' || risk_alert_internal._accept_call(s.name, 'rules', NULL)
                OFFSET 0) c (is_source, version, accept)
         CROSS JOIN LATERAL (
                SELECT * FROM (VALUES
                    (1, thorough AND n.active = 0 AND NOT c.is_source, 'warning', 'no rule is active, so every score is 0',
                     format('Rules: %s shadow, %s draft, %s retired.', n.shadow, n.draft, n.retired),
                     CASE WHEN n.shadow + n.draft + n.retired = 0 THEN 'Make one with risk_alert.create_rule().'
                          ELSE format('SELECT risk_alert.alter_rule(stream, rule, status => ''active'') FROM risk_alert.rules '
                                      'WHERE stream = %L AND status = %L', s.name,
                                      CASE WHEN n.shadow > 0 THEN 'shadow' WHEN n.draft > 0 THEN 'draft' ELSE 'retired' END) END),
                    (2, c.version IS NOT NULL AND n.tripped IS NOT TRUE, 'warning', 'no rule is active any more',
                     format('Version %s was the last with an active rule.', c.version),
                     format('SELECT risk_alert.restore_rule_set(%L, %s) -- which also undoes all later changes; %s',
                            s.name, c.version, c.accept)),
                    -- also report a fail-closed screen that has never had an active rule, since it is evidently
                    -- meant to refuse something
                    (3, k.screen::text LIKE '%''on_failure=closed''%' AND n.active = 0
                        AND NOT EXISTS (SELECT FROM risk_alert.rule_set x
                                         WHERE x.stream_id = s.stream_id AND x.definition @> '{"rules": [{"status": "active"}]}'),
                     'warning', 'the screen has no active rule', 'It approves every row.',
                     format('SELECT rule, status FROM risk_alert.rules WHERE stream = %L -- and activate a rule, or call '
                            'create_limit(); %s', s.name, c.accept)),
                    (4, thorough AND c.is_source, 'ok', 'the stream is a source of features, and has no rules', NULL, NULL)
                    ) v (n, holds, level, description, detail, remedy)
                 WHERE v.holds ORDER BY v.n LIMIT 1) f
         WHERE NOT EXISTS (SELECT FROM risk_alert.rule r
                            WHERE r.stream_id = s.stream_id AND r.status = 'active'
                              AND (r.rollout > 0 OR r.former_condition IS NOT NULL) OFFSET 0)
           AND (f.n > 1 OR risk_alert_internal._table_exists(s.relation) OR c.version IS NOT NULL);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._no_rule_problems(bool) IS
    'internal: streams that have no active rule, but had some or have a fail-closed screen';

-- Reports lists that a DELETE has left without any entry that was unexpired at that time.  ORDER BY makes the
-- search use the index.
CREATE FUNCTION risk_alert_internal._list_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    emptied text;
BEGIN
    FOR emptied IN
        SELECT DISTINCT l.name FROM risk_alert.list_deletion d JOIN risk_alert.list l USING (list_id)
         WHERE (SELECT e.value FROM risk_alert.list_entry e
                 WHERE e.list_id = d.list_id AND COALESCE(e.expires > d.deleted_at, true) ORDER BY e.value LIMIT 1) IS NULL
         ORDER BY 1
    LOOP
        RETURN QUERY
            SELECT s.stream_id, 'empty_list', emptied, 'degraded', 'warning', 'a list has become empty',
                   'Its entries were deleted from list_entries, and none were loaded since.',
                   'Load the list again. If this is intended: ' || risk_alert_internal._accept_call(s.name, 'empty_list', emptied)
              FROM risk_alert.stream s
             WHERE s.stream_id IN (SELECT e.stream_id FROM risk_alert_internal._needed_expressions(
                                       'risk_alert.in_list(') e
                                    WHERE emptied IN (SELECT * FROM risk_alert_internal._lists_used(e.expression)));
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_problems() IS 'internal: lists that active rules use and a DELETE has emptied';
