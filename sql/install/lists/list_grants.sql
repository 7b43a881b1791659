-- Lets analysts change the entries of lists that were granted to them.

CREATE TABLE risk_alert.list_grant (
    list_id     int NOT NULL,
    grantee     risk_alert_internal._role NOT NULL,
    granted_by  name NOT NULL,
    granted_at  timestamptz NOT NULL DEFAULT now(),
    PRIMARY KEY (list_id, grantee)
);
COMMENT ON TABLE risk_alert.list_grant IS 'roles that may change the entries of a list; see view list_grants';
SELECT pg_catalog.pg_extension_config_dump('risk_alert.list_grant', '');

CREATE VIEW risk_alert.list_grants AS
    SELECT l.name AS list, r.rolname AS role, g.granted_by, g.granted_at
      FROM risk_alert.list_grant g JOIN risk_alert.list l USING (list_id) JOIN pg_catalog.pg_roles r ON r.oid = g.grantee;
COMMENT ON VIEW risk_alert.list_grants IS 'which analysts may change the entries of which lists';
COMMENT ON COLUMN risk_alert.list_grants.list IS 'name of the list';
COMMENT ON COLUMN risk_alert.list_grants.role IS 'role that may change it, and whose members may';
COMMENT ON COLUMN risk_alert.list_grants.granted_by IS 'role that allowed this';
COMMENT ON COLUMN risk_alert.list_grants.granted_at IS 'when it was allowed';

-- May the role execute the function through a grant other than that to risk_alert_analyst?  If so, as for an
-- administrator, it is not restricted to the objects that were granted to it.
CREATE FUNCTION risk_alert_internal._has_full_grant(caller regrole, function text) RETURNS bool
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    RETURN EXISTS (SELECT FROM pg_proc p, aclexplode(p.proacl) a
                    WHERE p.oid = function::regproc AND a.grantee <> 'risk_alert_analyst'::regrole
                      AND (a.grantee = 0 OR pg_has_role(caller, a.grantee, 'USAGE')));
END
$$;
COMMENT ON FUNCTION risk_alert_internal._has_full_grant(regrole, text) IS
    'internal: may a role execute a function other than as an analyst?';

CREATE FUNCTION risk_alert_internal._check_list_grant(list_name text, caller regrole, function text) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF NOT risk_alert_internal._has_full_grant(caller, function)
       AND NOT EXISTS (SELECT FROM risk_alert.list_grants g WHERE g.list = list_name AND pg_has_role(caller, g.role, 'USAGE'))
    THEN
        RAISE insufficient_privilege USING MESSAGE = format('permission denied for list "%s"', list_name),
            DETAIL = 'Analysts can change only the lists that were granted to them.',
            HINT = format('SELECT risk_alert.grant_list(%L, %L) -- as an administrator', list_name, pg_get_userbyid(caller));
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_list_grant(text, regrole, text) IS
    'internal: refuses an analyst''s change of a list that was not granted';

CREATE FUNCTION risk_alert.may_change_list(list text) RETURNS bool
    LANGUAGE sql STABLE STRICT PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT pg_has_role('risk_alert_admin', 'USAGE')
           OR pg_has_role('risk_alert_analyst', 'USAGE')
              AND EXISTS (SELECT FROM risk_alert.list_grants g WHERE g.list = may_change_list.list AND pg_has_role(g.role, 'USAGE'))
$$;
COMMENT ON FUNCTION risk_alert.may_change_list(text) IS
    'returns true if the caller is an administrator, or an analyst to whom the list was granted';
REVOKE ALL ON FUNCTION risk_alert.may_change_list(text) FROM PUBLIC;

CREATE FUNCTION risk_alert_internal._grant_list(list_name text, role_name text, allow bool, ticket bigint) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    target int;
    role oid;
BEGIN
    PERFORM risk_alert_internal._not_null('list,role', list_name, role_name);
    target := risk_alert_internal._find_list(list_name);
    SELECT r.oid INTO role FROM pg_roles r WHERE r.rolname = role_name;
    IF NOT FOUND THEN
        RAISE undefined_object USING MESSAGE = format('role "%s" does not exist', role_name);
    END IF;

    -- grants of dropped roles and lists have no effect, and are deleted here
    DELETE FROM risk_alert.list_grant g
     WHERE NOT risk_alert_internal._role_exists(g.grantee) OR g.list_id NOT IN (SELECT l.list_id FROM risk_alert.list l)
        OR (NOT allow AND g.list_id = target AND g.grantee::oid = role);
    INSERT INTO risk_alert.list_grant (list_id, grantee, granted_by) SELECT target, role, pg_get_userbyid(caller) WHERE allow
        ON CONFLICT DO NOTHING;
    PERFORM risk_alert_internal._audit_setting(format('grant of list %s to %s', list_name, role_name), CASE WHEN allow THEN 'may change its entries' END);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._grant_list(text, text, bool, bigint) IS 'internal: see grant_list() and revoke_list()';

CREATE FUNCTION risk_alert.grant_list(list text, role text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._grant_list(list, role, true, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.grant_list(text, text) IS
    'lets an analyst, or the analysts among a role''s members, change a list on this node with list_add(), '
    'list_remove() and replace_list()';
REVOKE ALL ON FUNCTION risk_alert.grant_list(text, text) FROM PUBLIC;

CREATE FUNCTION risk_alert.revoke_list(list text, role text) RETURNS void
    LANGUAGE sql VOLATILE PARALLEL UNSAFE
    RETURN risk_alert_internal._grant_list(list, role, false, risk_alert_internal._ticket());
COMMENT ON FUNCTION risk_alert.revoke_list(text, text) IS 'undoes grant_list()';
REVOKE ALL ON FUNCTION risk_alert.revoke_list(text, text) FROM PUBLIC;

-- Returns the name to record in a list's history.  Analysts cannot run global transactions, so the extension's owner
-- makes their cluster-wide changes, and passes the analyst's name in a setting.  Only a superuser's setting is trusted.
CREATE FUNCTION risk_alert_internal._list_author(caller regrole) RETURNS name
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF current_setting('risk_alert_list.author', true) <> '' AND (SELECT r.rolsuper FROM pg_roles r WHERE r.oid = caller) THEN
        RETURN current_setting('risk_alert_list.author');
    END IF;
    RETURN pg_get_userbyid(caller);
END
$$;
COMMENT ON FUNCTION risk_alert_internal._list_author(regrole) IS 'internal: the name under which a change of a list is recorded';

CREATE FUNCTION risk_alert_internal._publish_granted(action text, list text, value text, expires timestamptz, note text,
                                                     ticket bigint) RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    caller regrole := risk_alert_internal._caller(ticket);
    result bool;
BEGIN
    PERFORM risk_alert_internal._not_null('action,list', action, list);
    IF action NOT IN ('add', 'remove', 'replace', 'extend') OR NOT EXISTS (
        SELECT FROM risk_alert.list_grants g WHERE g.list = _publish_granted.list AND pg_has_role(caller, g.role, 'USAGE'))
    THEN
        RAISE insufficient_privilege USING MESSAGE = format('permission denied for list "%s"', list),
            DETAIL = 'Analysts can change only the lists that were granted to them.',
            HINT = format('SELECT risk_alert.grant_list(%L, %L) -- as an administrator', list, pg_get_userbyid(caller));
    END IF;
    PERFORM set_config('risk_alert_list.author', pg_get_userbyid(caller), true),
            set_config('risk_alert_list.time', to_jsonb(now()) #>> '{}', true);
    result := risk_alert_internal._publish_list(action, list, value, expires, note);
    PERFORM set_config('risk_alert_list.author', '', true);
    RETURN result;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_granted(text, text, text, timestamptz, text, bigint) IS
    'internal: changes a list on all live nodes for an analyst';

CREATE FUNCTION risk_alert_internal._publish_entries(action text, list text, value text, expires timestamptz, note text)
    RETURNS bool
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    IF has_function_privilege('risk_alert_internal._publish_list(text, text, text, timestamptz, text)', 'EXECUTE') THEN
        RETURN risk_alert_internal._publish_list(action, list, value, expires, note);
    END IF;
    RETURN risk_alert_internal._publish_granted(action, list, value, expires, note, risk_alert_internal._ticket());
END
$$;
COMMENT ON FUNCTION risk_alert_internal._publish_entries(text, text, text, timestamptz, text) IS
    'internal: changes the entries of a list on all live nodes, for an administrator or an analyst';
