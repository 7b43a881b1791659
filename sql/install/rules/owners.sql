-- The owners of rules, features, models and references: DROP ROLE and REASSIGN OWNED (src/rules/ddl/roles.c)

CREATE FUNCTION risk_alert_internal._rules_run_as_this_role(stream_id int) RETURNS void
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_repin_roles';
COMMENT ON FUNCTION risk_alert_internal._rules_run_as_this_role(int) IS
    'internal: pg_shdepend ties the roles that rules run as to this function; calling it renews that for a stream';

CREATE FUNCTION risk_alert_internal._release_roles() RETURNS trigger
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE SECURITY DEFINER
    SET search_path = pg_catalog, pg_temp
AS $$
BEGIN
    PERFORM risk_alert_internal._rules_run_as_this_role(OLD.stream_id);
    RETURN NULL;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._release_roles() IS 'internal: releases the roles that a deleted stream needed';

CREATE TRIGGER release_roles AFTER DELETE ON risk_alert.stream
    FOR EACH ROW EXECUTE FUNCTION risk_alert_internal._release_roles();
COMMENT ON TRIGGER release_roles ON risk_alert.stream IS 'lets the owners of its rules be dropped';

-- The extension's roles belong to the whole server, so an analyst of one database reads the alerts of every database
-- that they can connect to.  Another database has streams if pg_shdepend has their records (roles.c).
CREATE FUNCTION risk_alert_internal._check_other_databases() RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL SAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    exposed record;
BEGIN
    SELECT min(other.datname::text) AS other, string_agg(DISTINCT quote_ident(b.datname), ', ') AS databases INTO exposed
      FROM pg_database here
      JOIN pg_database other ON other.datdba <> here.datdba AND other.datallowconn
      JOIN pg_database b ON b.oid IN (here.oid, other.oid) AND has_database_privilege('public', b.oid, 'CONNECT')
     WHERE here.datname = current_database()
       AND other.oid IN (SELECT d.dbid FROM pg_shdepend d
                          WHERE d.refclassid = 'pg_authid'::regclass AND d.refobjid = to_regrole('risk_alert_monitor')
                            AND d.classid = 'pg_proc'::regclass AND d.objsubid > 0);
    IF exposed.other IS NOT NULL THEN
        RAISE object_not_in_prerequisite_state USING
            MESSAGE = format('database "%s" has streams too, and belongs to another owner', exposed.other),
            DETAIL = 'The roles of risk_alert are the same in all databases, so the analysts of one database could '
                     'connect to the other and read its alerts.',
            HINT = format('REVOKE CONNECT ON DATABASE %s FROM PUBLIC -- as a superuser, after granting CONNECT to the '
                          'roles that use each database', exposed.databases);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_other_databases() IS
    'internal: refuses a new stream while the streams of two owners are open to each other''s analysts';

CREATE FUNCTION risk_alert_internal._check_roles_unused(roles oid[]) RETURNS void
    LANGUAGE plpgsql STABLE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    needed record;
BEGIN
    SELECT d.refobjid::regrole AS role, string_agg(s.name, ', ' ORDER BY s.name) AS streams INTO needed
      FROM pg_shdepend d JOIN risk_alert.stream s ON s.stream_id = d.objsubid
     WHERE d.dbid = (SELECT b.oid FROM pg_database b WHERE b.datname = current_database())
       AND d.classid = 'pg_proc'::regclass AND d.refobjid = ANY (roles)
       AND d.objid = 'risk_alert_internal._rules_run_as_this_role(int)'::regprocedure
     GROUP BY d.refobjid ORDER BY d.refobjid LIMIT 1;
    IF FOUND THEN
        RAISE dependent_objects_still_exist USING
            MESSAGE = format('role %s cannot be dropped because rules run as it', needed.role),
            DETAIL = format('It owns rules, features, models or references that call functions with its privileges. '
                            'Streams: %s.', needed.streams),
            HINT = format('REASSIGN OWNED BY %s TO CURRENT_USER -- or to another role that may call these functions',
                          needed.role);
    END IF;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._check_roles_unused(oid[]) IS 'internal: refuses to drop roles that rules run as';

-- Gives the rules, features, models and references of some roles to another role.  Like a rename, this makes a new
-- version without approval, since no expression changes.
CREATE FUNCTION risk_alert_internal._reassign_owned(old_roles oid[], new_role oid, caller regrole) RETURNS void
    LANGUAGE plpgsql VOLATILE PARALLEL UNSAFE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    s risk_alert.stream;
    broken text[];
    problem record;
BEGIN
    FOR s IN
        SELECT * FROM risk_alert.stream t
         WHERE t.stream_id IN (SELECT stream_id FROM risk_alert.rule
                                WHERE owner::oid = ANY (old_roles) OR former_owner::oid = ANY (old_roles)
                               UNION SELECT stream_id FROM risk_alert.feature WHERE owner::oid = ANY (old_roles)
                               UNION SELECT stream_id FROM risk_alert.model WHERE owner::oid = ANY (old_roles)
                               UNION SELECT stream_id FROM risk_alert.reference WHERE owner::oid = ANY (old_roles))
         ORDER BY t.stream_id
    LOOP
        PERFORM risk_alert_internal._begin_approved(s.name, caller);
        -- Note what is broken already, so that it does not block the reassignment.  Missing privileges are not
        -- excused, since the new owner must have them.
        broken := ARRAY(SELECT p.kind || ' ' || p.name FROM risk_alert_internal._load_problems(s.stream_id) p
                         WHERE p.code <> '42501');
        UPDATE risk_alert.rule SET owner = new_role WHERE stream_id = s.stream_id AND owner::oid = ANY (old_roles);
        UPDATE risk_alert.rule SET former_owner = new_role
         WHERE stream_id = s.stream_id AND former_owner::oid = ANY (old_roles);
        UPDATE risk_alert.feature SET owner = new_role WHERE stream_id = s.stream_id AND owner::oid = ANY (old_roles);
        UPDATE risk_alert.model SET owner = new_role WHERE stream_id = s.stream_id AND owner::oid = ANY (old_roles);
        UPDATE risk_alert.reference SET owner = new_role WHERE stream_id = s.stream_id AND owner::oid = ANY (old_roles);

        SELECT * INTO problem FROM risk_alert_internal._load_problems(s.stream_id) p
         WHERE p.kind || ' ' || p.name <> ALL (broken) LIMIT 1;
        IF FOUND THEN
            RAISE object_not_in_prerequisite_state USING
                MESSAGE = format('%s "%s" of stream "%s" would not work for role %s', problem.kind, problem.name, s.name,
                                 new_role::regrole),
                DETAIL = problem.message,
                HINT = CASE WHEN problem.hint LIKE 'GRANT %' THEN problem.hint
                            ELSE 'Reassign to a role that is no superuser, and may use its functions and their schemas.' END;
        END IF;
        PERFORM risk_alert_internal._end_change(s.stream_id);
    END LOOP;
END
$$;
COMMENT ON FUNCTION risk_alert_internal._reassign_owned(oid[], oid, regrole) IS 'internal: our part of REASSIGN OWNED';

CREATE FUNCTION risk_alert_internal._load_problems(stream_id int)
    RETURNS TABLE (kind text, name text, code text, message text, hint text)
    LANGUAGE c VOLATILE STRICT PARALLEL UNSAFE AS 'MODULE_PATHNAME', 'ra_load_problems';
COMMENT ON FUNCTION risk_alert_internal._load_problems(int) IS
    'internal: the references, features, models and rules of a stream that cannot be loaded, and why';
