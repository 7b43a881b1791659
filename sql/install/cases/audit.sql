-- The audit log: who did what, read from the history that each subject keeps anyway.
--
-- A large history has one index on (role, time, object).  Roles are few, so a page merges the latest changes of each
-- role, and the same index serves the filter by role.  The scan skips from one key to the next, so a million values that
-- were put on a list at once cost one step, and make one line.  A page never ends within a microsecond, so the time alone
-- is the cursor.

CREATE INDEX alert_change_audit ON risk_alert.alert_change (changed_by, changed_at, change_id) WHERE changed_by IS NOT NULL;
COMMENT ON INDEX risk_alert.alert_change_audit IS 'pages through the audit log';
CREATE INDEX case_change_audit ON risk_alert.case_change (changed_by, changed_at, change_id);
COMMENT ON INDEX risk_alert.case_change_audit IS 'pages through the audit log';
CREATE INDEX list_entry_audit ON risk_alert.list_entry (added_by, added_at, list_id);
COMMENT ON INDEX risk_alert.list_entry_audit IS 'pages through the audit log';
CREATE INDEX list_past_audit ON risk_alert.list_past (added_by COLLATE "C", added_at, list COLLATE "C");
COMMENT ON INDEX risk_alert.list_past_audit IS 'pages through the audit log';
CREATE INDEX list_past_audit_removed ON risk_alert.list_past (removed_by COLLATE "C", ended_at, list COLLATE "C")
    WHERE removed_by IS NOT NULL;
COMMENT ON INDEX risk_alert.list_past_audit_removed IS 'pages through the audit log';
CREATE INDEX rule_set_audit ON risk_alert.rule_set (made_by, made_at, stream_id);
COMMENT ON INDEX risk_alert.rule_set_audit IS 'pages through the audit log';
CREATE INDEX erasure_audit ON risk_alert.erasure (erased_by, erased_at, erasure_id);
COMMENT ON INDEX risk_alert.erasure_audit IS 'pages through the audit log';

-- "columns" are those of the table's index above
CREATE FUNCTION risk_alert_internal._audit_keys(relation text, columns text[], of_role text, before timestamptz,
                                                max_rows int)
    RETURNS TABLE (role text, at timestamptz, object text)
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_bitmapscan = off
AS $$
BEGIN
    RETURN QUERY EXECUTE format($q$
        WITH RECURSIVE history (role, at, object) AS NOT MATERIALIZED (
            SELECT %s COLLATE "C", %s, %s FROM risk_alert.%I
        ), actor (role) AS (
            (SELECT h.role FROM history h WHERE h.role >= COALESCE($1, '') ORDER BY 1 LIMIT 1)
            UNION ALL
            SELECT n.role FROM actor a, LATERAL (SELECT h.role FROM history h WHERE h.role > a.role ORDER BY 1 LIMIT 1) n
             WHERE $1 IS NULL
        ), step AS (
            SELECT n.*, 1 AS steps FROM actor a, LATERAL (
                SELECT * FROM history h WHERE h.role = a.role AND h.at < $2 ORDER BY 2 DESC, 3 DESC LIMIT 1) n
             WHERE (a.role = $1) IS NOT FALSE
            UNION ALL
            SELECT n.*, s.steps + 1 FROM step s, LATERAL (
                SELECT * FROM history h WHERE h.role = s.role AND (h.at, h.object) < (s.at, s.object)
                 ORDER BY 2 DESC, 3 DESC LIMIT 1) n
             WHERE s.steps < $3 OR n.at = s.at
        )
        SELECT s.role::text, s.at, s.object::text FROM step s ORDER BY 2 DESC FETCH FIRST ($3) ROWS WITH TIES$q$,
        VARIADIC columns || relation) USING of_role, before, max_rows;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._audit_keys(text, text[], text, timestamptz, int) IS
    'internal: the latest distinct keys of a history''s index';

CREATE FUNCTION risk_alert_internal._audit_values(of_list text, action text, role text, at timestamptz, OUT detail text,
                                                  OUT note text)
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET enable_bitmapscan = off
AS $$
    SELECT CASE WHEN count(*) > 100 THEN 'more than 100 values' WHEN count(*) > 5 THEN count(*) || ' values'
                ELSE string_agg(v.value, ', ' ORDER BY v.value) END,
           CASE WHEN min(v.note) = max(v.note) THEN min(v.note) END
      FROM (SELECT e.value, e.note FROM risk_alert.list_entry e
             WHERE action = 'added' AND e.added_by = role::name AND e.added_at = at
               AND e.list_id = (SELECT l.list_id FROM risk_alert.list l WHERE l.name = of_list)
            UNION ALL
            SELECT p.value, p.note FROM risk_alert.list_past p
             WHERE action = 'added' AND (p.added_by COLLATE "C", p.added_at, p.list COLLATE "C") = (role, at, of_list)
            UNION ALL
            SELECT p.value, NULL FROM risk_alert.list_past p
             WHERE action = 'removed' AND (p.removed_by COLLATE "C", p.ended_at, p.list COLLATE "C") = (role, at, of_list)
            LIMIT 101) v
$$;
COMMENT ON FUNCTION risk_alert_internal._audit_values(text, text, text, timestamptz) IS
    'internal: describes the values that a role has added to a list, or removed from it, at one time';

CREATE FUNCTION risk_alert_internal._audit_version(of_stream int, of_version bigint) RETURNS text
    LANGUAGE sql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT concat_ws(', in ', string_agg(DISTINCT d.name, ', ' ORDER BY d.name), 'version ' || of_version)
      FROM (SELECT COALESCE(part ->> 'name', m.key) AS name
              FROM risk_alert.rule_set v, jsonb_each(v.definition) m, jsonb_path_query(m.value, '$[*]') part
             WHERE v.stream_id = of_stream AND v.version IN (of_version - 1, of_version) AND of_version > 1
             GROUP BY m.key, part HAVING count(*) = 1) d
$$;
COMMENT ON FUNCTION risk_alert_internal._audit_version(int, bigint) IS
    'internal: names the rules, features and settings in which a version differs from the one before';

-- The caller gets the kinds whose views it may read.  Proposals and keys are few, and are read whole.
CREATE FUNCTION risk_alert_internal._audit_page(kinds text[], of_role text, before timestamptz, max_rows int,
                                                ticket bigint)
    RETURNS TABLE (at timestamptz, role text, kind text, object text, action text, detail text, note text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
    SET enable_seqscan = off
    SET enable_hashjoin = off
    SET enable_mergejoin = off
    SET jit = off
AS $$
DECLARE
    caller CONSTANT regrole := risk_alert_internal._caller(ticket);
BEGIN
    kinds := ARRAY(SELECT k.kind FROM risk_alert_internal._audit_kinds() k
                    WHERE k.kind = ANY (kinds) AND has_table_privilege(caller, 'risk_alert.' || k.view, 'SELECT'));
    RETURN QUERY
        WITH latest AS (
            SELECT DISTINCT s.kind, s.action, k.role, k.at,
                   CASE s.relation WHEN 'list_entry' THEN (SELECT l.name FROM risk_alert.list l WHERE l.list_id = k.object::int)
                        ELSE k.object END AS name,
                   CASE WHEN s.kind <> 'list' THEN k.object::bigint END AS id
              FROM (VALUES ('alert', NULL, 'alert_change', '{changed_by,changed_at,change_id}'::text[]),
                           ('case', NULL, 'case_change', '{changed_by,changed_at,change_id}'),
                           ('list', 'added', 'list_entry', '{added_by,added_at,list_id}'),
                           ('list', 'added', 'list_past', ARRAY['added_by', 'added_at', 'list COLLATE "C"']),
                           ('list', 'removed', 'list_past', ARRAY['removed_by', 'ended_at', 'list COLLATE "C"']),
                           ('rules', 'changed', 'rule_set', '{made_by,made_at,stream_id}'),
                           ('erasure', 'requested erasure', 'erasure', '{erased_by,erased_at,erasure_id}')
                   ) s (kind, action, relation, columns),
                   risk_alert_internal._audit_keys(s.relation, s.columns, of_role, before, max_rows) k
             WHERE s.kind = ANY (kinds) ORDER BY k.at DESC FETCH FIRST (max_rows) ROWS WITH TIES
        ), line (at, role, kind) AS (
            SELECT k.at, k.role, k.kind, c.alert_id::text, c.action, COALESCE(c.outcome, c.assignee::text), c.note
              FROM latest k JOIN risk_alert.alert_change c ON c.change_id = k.id WHERE k.kind = 'alert'
            UNION ALL
            SELECT k.at, k.role, k.kind, c.case_id::text, c.action, c.detail, c.note
              FROM latest k JOIN risk_alert.case_change c ON c.change_id = k.id WHERE k.kind = 'case'
            UNION ALL
            SELECT k.at, k.role, k.kind, k.name, k.action, v.detail, v.note
              FROM latest k, risk_alert_internal._audit_values(k.name, k.action, k.role, k.at) v WHERE k.kind = 'list'
            UNION ALL
            SELECT k.at, k.role, k.kind, v.stream, k.action, risk_alert_internal._audit_version(v.stream_id, v.version), NULL
              FROM latest k JOIN risk_alert.rule_set v ON (v.made_by, v.made_at, v.stream_id) = (k.role::name, k.at, k.id)
             WHERE k.kind = 'rules'
            UNION ALL
            SELECT k.at, k.role, k.kind, e.stream, k.action, format('a value of %I', e.entity_column), NULL
              FROM latest k JOIN risk_alert.erasure e ON e.erasure_id = k.id WHERE k.kind = 'erasure'
            UNION ALL
            SELECT s.at, s.role::text, 'proposal', p.proposal_id::text, s.action, p.stream, s.note
              FROM risk_alert.proposal p LEFT JOIN pg_roles r ON r.oid = p.proposed_by::oid,
                   LATERAL (VALUES (p.proposed_at, COALESCE(r.rolname, p.proposed_login), 'proposed', p.note),
                                   (p.decided_at, p.decided_by, CASE WHEN p.approved THEN 'approved' ELSE 'rejected' END,
                                    p.reason)) s (at, role, action, note)
            UNION ALL
            SELECT s.at, s.role::text, 'key', a.name, s.action, 'for role ' || a.role, NULL
              FROM risk_alert.api_keys a, LATERAL (VALUES (a.created_at, a.created_by, 'created'),
                                                          (a.revoked_at, a.revoked_by, 'revoked')) s (at, role, action)
        )
        SELECT * FROM line l WHERE l.kind = ANY (kinds) AND l.at < before AND (l.role = of_role) IS NOT FALSE
         ORDER BY l.at DESC FETCH FIRST (max_rows) ROWS WITH TIES;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._audit_page(text[], text, timestamptz, int, bigint) IS
    'internal: this node''s part of audit_log()';

CREATE FUNCTION risk_alert_internal._audit_kinds()
    RETURNS TABLE (kind text, view text)
    LANGUAGE sql IMMUTABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    VALUES ('alert', 'alert_history'), ('case', 'cases'), ('list', 'list_history'), ('rules', 'rule_set_history'),
           ('proposal', 'proposals'), ('key', 'api_keys'), ('erasure', 'erasures')
$$;
COMMENT ON FUNCTION risk_alert_internal._audit_kinds() IS
    'internal: the subjects of the audit log, and the views whose privileges apply to them';

CREATE FUNCTION risk_alert.audit_log(of_kind text DEFAULT NULL, of_role text DEFAULT NULL,
                                     before timestamptz DEFAULT NULL, max_rows int DEFAULT 50)
    RETURNS TABLE (changed_at timestamptz, changed_by text, kind text, object text, action text, detail text, note text,
                   node text)
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
    SET datestyle = 'ISO'
AS $$
DECLARE
    kinds CONSTANT text[] := ARRAY(SELECT k.kind FROM risk_alert_internal._audit_kinds() k WHERE (k.kind = of_kind) IS NOT FALSE);
BEGIN
    PERFORM risk_alert_internal._check_page_size(max_rows), risk_alert_internal._check_length('name', of_role);
    IF kinds = '{}' THEN
        RAISE invalid_parameter_value USING MESSAGE = 'kind is not known', DETAIL = format('It is "%s".', left(of_kind, 100)),
            HINT = 'Kinds are: alert, case, list, rules, proposal, key, erasure.';
    END IF;
    RETURN QUERY SELECT * FROM (
        SELECT l.*, NULLIF(g.node, '')
          FROM risk_alert_internal._gather(risk_alert_internal._nodes_for(NULL),
                   format('SELECT * FROM risk_alert_internal._audit_page(%L, %L, %L, %s, risk_alert_internal._ticket())',
                          kinds, of_role, COALESCE(before, 'infinity'), max_rows), 'changes', false) g,
               jsonb_to_record(g.result) l (at timestamptz, role text, kind text, object text, action text, detail text, note text)
         ORDER BY 1 DESC FETCH FIRST (max_rows) ROWS WITH TIES) page ORDER BY 1 DESC, 3, 4, 5, 8;
END
$$;
COMMENT ON FUNCTION risk_alert.audit_log(text, text, timestamptz, int) IS
    'returns a page of who did what on all nodes, latest first. The kinds are alert, case, list, rules, proposal, key '
    'and erasure. Pass the last row''s `changed_at` as `before` for the next page';
REVOKE ALL ON FUNCTION risk_alert.audit_log(text, text, timestamptz, int) FROM PUBLIC;
