-- Checks of view protection: are the lists of names there and fresh, and do their hits count?

-- Reports sanctions checks whose rules are inactive or only partly rolled out.  A reference's main rule is found by
-- name, since create_sanctions_rules() gives both the same one.
CREATE FUNCTION risk_alert_internal._partial_sanctions(r risk_alert.reference, stream text) RETURNS SETOF risk_alert_internal._problem
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT r.stream_id, 'partial_sanctions', p.object, 'degraded', 'warning', 'a sanctions check is partly off', p.detail,
           p.remedy || ' -- or, if this is intended: ' || risk_alert_internal._accept_call(stream, 'partial_sanctions', p.object)
      FROM (SELECT u.name::text,
                   CASE WHEN u.status = 'active' THEN format('Rule "%s" is rolled out to %s percent.', u.name, u.rollout)
                        ELSE format('Rule "%s" is not active.', u.name) END,
                   format('SELECT risk_alert.alter_rule(%L, %L, status => ''active'', rollout => 100)', stream, u.name)
              FROM risk_alert.rule u
             WHERE u.stream_id = r.stream_id
               AND CASE WHEN u.status <> 'active' THEN u.name = r.name
                        WHEN u.rollout < 100 AND u.former_condition IS NULL
                        THEN risk_alert_internal._mentions_reference(r.name, u.condition) END
             UNION ALL
            SELECT r.name || ', rescore', 'A customer is not checked again when its columns are updated.',
                   format('SELECT risk_alert.alter_stream(%L, rescore => %L)', stream,
                          (SELECT string_agg(DISTINCT quote_ident(c), ', ') FROM unnest(e.columns::name[] || used) c))
              FROM risk_alert.stream s JOIN risk_alert.rescore e USING (stream_id),
                   risk_alert_internal._event_columns(s.relation, r.match, r.order_by) used
             WHERE s.stream_id = r.stream_id AND risk_alert_internal._calls(r.match, 'rescan_on_load')
               AND NOT used <@ e.columns::name[]) p (object, detail, remedy)
$$;
COMMENT ON FUNCTION risk_alert_internal._partial_sanctions(risk_alert.reference, text) IS
    'internal: rules on a sanctions list that check only some events, and customers whose updates are not checked';

-- Reports sanctions lists that are empty, missing or stale.  A table that has had rows before is reported by
-- _row_problems() instead.
CREATE FUNCTION risk_alert_internal._sanctions_problems() RETURNS SETOF risk_alert_internal._problem
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    r risk_alert.reference;
    stream text;
    is_ours bool;
    has_rows bool;
    missing text;
BEGIN
    FOR r IN
        SELECT * FROM risk_alert.reference t
         WHERE CASE WHEN (t.relation = 'risk_alert.sanctioned_names'::regclass
                          OR risk_alert_internal._calls(t.match, 'name_score', 'name_score_in_text'))
                         AND risk_alert_internal._table_exists(t.relation) THEN risk_alert_internal._reference_matters(t) END
         ORDER BY t.reference_id
    LOOP
        stream := (SELECT s.name FROM risk_alert.stream s WHERE s.stream_id = r.stream_id);
        is_ours := r.relation = 'risk_alert.sanctioned_names'::regclass;
        IF is_ours THEN
            has_rows := EXISTS (SELECT FROM risk_alert.sanctions_lists);
            missing := (SELECT min(w) FROM unnest(risk_alert_internal._named_lists(r.match)) w
                         WHERE w NOT IN (SELECT l.list FROM risk_alert.sanctions_lists l));
        ELSE
            has_rows := CASE WHEN risk_alert_internal._citus_kind(r.relation) IS NOT NULL
                                  OR r.relation = (SELECT s.relation FROM risk_alert.stream s WHERE s.stream_id = r.stream_id)
                                  OR EXISTS (SELECT FROM risk_alert.known_table k
                                              WHERE (k.stream_id, k.relation) = (r.stream_id, r.relation) AND k.had_rows) THEN true
                             ELSE risk_alert_internal._has_rows(r.relation) END;
            missing := NULL;
        END IF;
        RETURN QUERY
            SELECT r.stream_id, 'empty_sanctions', r.name::text, CASE WHEN has_rows IS NOT NULL THEN 'degraded' END, 'warning',
                   'the list that names are checked against is empty',
                   CASE WHEN NOT is_ours THEN format('Table %s has no rows.', risk_alert_internal._qualified(r.relation))
                        ELSE COALESCE('Sanctions list ' || missing || ' is not loaded.', 'No sanctions list is loaded.') END,
                   format('Load it%s. If this is intended: %s', CASE WHEN is_ours THEN ' with "risk-alert-console sanctions"' END,
                          risk_alert_internal._accept_call(stream, 'empty_sanctions', r.name))
             WHERE has_rows IS NOT TRUE OR missing IS NOT NULL;
        CONTINUE WHEN NOT is_ours;

        RETURN QUERY
            SELECT DISTINCT ON (o.name) r.stream_id, 'hidden_sanctions', concat(r.name, ', ', o.name), 'degraded', 'warning',
                   'a rule can override a sanctions hit, which then raises no alert',
                   format('Rule "%s" has a higher priority than rule "%s".', o.name, u.name),
                   format('Add "AND %I.entry IS NULL" to the condition of rule "%s". If this is intended: %s', r.name, o.name,
                          risk_alert_internal._accept_call(stream, 'hidden_sanctions', r.name || ', ' || o.name))
              FROM risk_alert.rule o JOIN risk_alert.rule u USING (stream_id, status)
             WHERE o.stream_id = r.stream_id AND o.status = 'active'
               AND CASE WHEN o.decision IN ('approve', 'challenge') AND u.decision IN ('review', 'deny') AND o.priority > u.priority
                        THEN risk_alert_internal._mentions_reference(r.name, u.condition)
                             AND NOT risk_alert_internal._mentions_reference(r.name, o.condition) END
             ORDER BY o.name, u.name;

        -- report a stale list once for each stream, not for each of its references
        RETURN QUERY
            SELECT r.stream_id, 'stale_sanctions', l.list, 'degraded', 'warning', 'a sanctions list is stale',
                   CASE WHEN a.is_late THEN 'It was not loaded in time.' ELSE 'Its loads bring an old edition.' END,
                   format('Load its latest edition with "risk-alert-console sanctions", or raise the limit: '
                          'SELECT risk_alert.alter_sanctions(%L, %s => %L)', l.list,
                          CASE WHEN a.is_late THEN 'stale_after' ELSE 'unchanged_after' END,
                          2 * CASE WHEN a.is_late THEN l.stale_after ELSE l.unchanged_after END)
              FROM risk_alert.sanctions_lists l,
                   LATERAL (SELECT l.loaded_at < clock_timestamp() - NULLIF(l.stale_after, '0'),
                                   LEAST(l.changed_at, l.published_at) < clock_timestamp() - NULLIF(l.unchanged_after, '0')
                           ) a (is_late, is_old)
             WHERE CASE WHEN a.is_late OR a.is_old THEN r.reference_id = (
                       SELECT min(t.reference_id) FROM risk_alert.reference t, risk_alert_internal._named_lists(t.match) named
                        WHERE (t.stream_id, t.relation) = (r.stream_id, r.relation) AND (named = '{}' OR l.list = ANY (named))
                          AND risk_alert_internal._reference_matters(t)) END
             ORDER BY l.list;

        RETURN QUERY SELECT * FROM risk_alert_internal._partial_sanctions(r, stream);

        -- Report customers that are not yet compared, but allow some time after a load, or each daily load would
        -- raise an alert
        CONTINUE WHEN NOT risk_alert_internal._calls(r.match, 'rescan_on_load');
        RETURN QUERY
            SELECT r.stream_id, 'customers', r.name::text, 'degraded', CASE WHEN c.failure IS NULL THEN 'warning' ELSE 'error' END,
                   'stored rows are not yet compared with the sanctions lists',
                   CASE WHEN c.failure IS NULL THEN 'The comparison is due, or is running.'
                        WHEN c.compared_edition < c.edition THEN format('The comparison has failed with SQLSTATE %s.', c.failure)
                        WHEN c.failure = '22004' THEN 'Rows whose event time is NULL or infinite were left out.'
                        ELSE 'A name has more than 500 characters or 64 words, and was left out.' END,
                   'SELECT * FROM risk_alert.compare_customers()'
              FROM risk_alert_internal._customer_references c
             WHERE (c.stream_id, c.reference) = (r.stream_id, r.name)
               AND (c.failure IS NOT NULL OR c.compared_edition < c.edition - (
                        SELECT count(*) FROM risk_alert.sanctions_list l
                         WHERE l.edition = c.edition AND l.changed_at > clock_timestamp() - interval '15 minutes'));
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._sanctions_problems() IS
    'internal: lists of names that are empty or stale, hits that a rule can override, and customers that are not compared';
