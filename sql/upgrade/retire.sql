-- Removes the functions and views of the old version, without breaking users' objects.  end.sql drops these helpers.

CREATE SCHEMA risk_alert_upgrade;

-- Returns the quoted names of a function's result columns; NULL if its result is not a row.
CREATE FUNCTION risk_alert_upgrade.result_columns(f pg_proc) RETURNS text[]
    LANGUAGE sql STABLE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT COALESCE((SELECT array_agg(quote_ident(a.attname) ORDER BY a.attnum)
                       FROM pg_type t JOIN pg_attribute a ON a.attrelid = t.typrelid
                      WHERE t.oid = f.prorettype AND a.attnum > 0 AND NOT a.attisdropped),
                    (SELECT array_agg(quote_ident(a.name) ORDER BY a.n)
                       FROM unnest(f.proargmodes, f.proargnames) WITH ORDINALITY a (mode, name, n)
                      WHERE a.mode IN ('o', 'b', 't') AND f.prorettype = 'record'::regtype))
$$;

-- Repeats on a new function what users have granted and revoked on the old one, as begin.sql has
-- recorded it.
CREATE FUNCTION risk_alert_upgrade.copy_privileges(old regprocedure, new regprocedure) RETURNS void
    LANGUAGE plpgsql
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    standard aclitem[];
    change record;
BEGIN
    SELECT i.initprivs INTO standard FROM pg_init_privs i WHERE i.classoid = 'pg_proc'::regclass AND i.objoid = new;
    FOR change IN
        SELECT c.given, c.is_grantable, CASE c.grantee WHEN 0 THEN 'PUBLIC' ELSE c.grantee::regrole::text END AS role
          FROM jsonb_to_recordset(current_setting('risk_alert_upgrade.changed')::jsonb)
               c (class oid, object oid, given bool, grantee oid, is_grantable bool)
         WHERE c.class = 'pg_proc'::regclass AND c.object = old
         ORDER BY c.given
    LOOP
        EXECUTE format(CASE WHEN NOT change.given THEN 'REVOKE EXECUTE ON FUNCTION %s FROM %s'
                            WHEN change.is_grantable THEN 'GRANT EXECUTE ON FUNCTION %s TO %s WITH GRANT OPTION'
                            ELSE 'GRANT EXECUTE ON FUNCTION %s TO %s' END, new, change.role);

        -- GRANT has recorded the change as the extension's own, which pg_dump would leave out
        UPDATE pg_init_privs i SET initprivs = standard WHERE i.classoid = 'pg_proc'::regclass AND i.objoid = new;
    END LOOP;
END
$$;

-- Warns that users' objects depend on something that has no successor, and returns the body of a function that says so
CREATE FUNCTION risk_alert_upgrade.removal(name text, catalog regclass, object oid) RETURNS text
    LANGUAGE plpgsql
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    message CONSTANT text := format('risk_alert.%s has been removed', name);
    hint CONSTANT text := 'The changelog of risk_alert names what replaces it.';
BEGIN
    RAISE WARNING USING MESSAGE = message, HINT = hint, DETAIL = format('These will fail until you change them: %s.', (
        SELECT string_agg(DISTINCT pg_describe_object(d.classid, d.objid, 0), ', ') FROM pg_depend d
         WHERE (d.refclassid, d.refobjid, d.deptype) = (catalog, object, 'n')));
    RETURN format('BEGIN RAISE feature_not_supported USING MESSAGE = %L, HINT = %L; END', message, hint);
END
$$;

-- Turns an old function into a wrapper that calls the new one and returns the old columns.  If "new" is NULL, the
-- wrapper raises an error.
--
-- The wrapper keeps the OID, so the views, materialized views, functions, policies and defaults that
-- use it need no change.  It leaves the extension, so that pg_dump includes it.  Everybody may call
-- it, since the new function checks the caller's privilege.
CREATE FUNCTION risk_alert_upgrade.wrap(old pg_proc, new pg_proc, version text) RETURNS void
    LANGUAGE plpgsql
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    wrapper regprocedure := old.oid;
    old_name text := regexp_replace(old.proname, '_before$', '');
    wrapper_name text := old_name || '_' || replace(version, '.', '_');
    columns text[] := risk_alert_upgrade.result_columns(old);
    language text := 'sql';
    call text;
    body text;
    role text;
BEGIN
    SELECT format('risk_alert.%I(%s)', old_name,
                  string_agg(CASE WHEN n = old.pronargs AND old.provariadic <> 0 THEN 'VARIADIC $' ELSE '$' END || n,
                             ', ' ORDER BY n))
      INTO call FROM generate_series(1, old.pronargs) n;
    body := CASE WHEN old.prorettype = 'record'::regtype
                 THEN format('SELECT r.%s FROM %s r', array_to_string(columns, ', r.'), call)
                 ELSE 'SELECT ' || call END;

    IF new.oid IS NULL THEN
        language := 'plpgsql';
        body := risk_alert_upgrade.removal(old_name || '()', 'pg_proc', old.oid);
    ELSIF 'record'::regtype = ANY (old.proargtypes) THEN
        -- a function in SQL cannot take an argument of type record
        language := 'plpgsql';
        body := format('BEGIN %s; END',
                       CASE WHEN old.proretset THEN 'RETURN QUERY ' || body
                            WHEN old.prorettype = 'record'::regtype THEN body || ' INTO ' || array_to_string(columns, ', ')
                            ELSE 'RETURN ' || call END);
    END IF;

    EXECUTE format('ALTER FUNCTION %s RENAME TO %I', wrapper, wrapper_name);
    EXECUTE format('CREATE OR REPLACE FUNCTION risk_alert.%I(%s) RETURNS %s LANGUAGE %s %s %s PARALLEL %s AS %L',
                   wrapper_name, pg_get_function_arguments(wrapper), pg_get_function_result(wrapper), language,
                   CASE old.provolatile WHEN 'i' THEN 'IMMUTABLE' WHEN 's' THEN 'STABLE' ELSE 'VOLATILE' END,
                   CASE WHEN old.proisstrict THEN 'STRICT' END,
                   CASE new.proparallel WHEN 's' THEN 'SAFE' WHEN 'r' THEN 'RESTRICTED' ELSE 'UNSAFE' END, body);
    EXECUTE format('COMMENT ON FUNCTION %s IS %L', wrapper,
                   format('%s() with the arguments and columns of version %s, for objects that were created then; '
                          'can be dropped when none of them is left', old_name, version));
    FOR role IN SELECT DISTINCT a.grantee::regrole FROM aclexplode(old.proacl) a WHERE a.grantee NOT IN (0, old.proowner)
    LOOP
        EXECUTE format('REVOKE ALL ON FUNCTION %s FROM %s CASCADE', wrapper, role);
    END LOOP;
    EXECUTE format('GRANT EXECUTE ON FUNCTION %s TO PUBLIC', wrapper);
    EXECUTE format('ALTER EXTENSION risk_alert DROP FUNCTION %s', wrapper);
    EXECUTE format('ALTER FUNCTION %s DEPENDS ON EXTENSION risk_alert', wrapper);
END
$$;

-- Drops a function of the given version, after passing its privileges on to its successor.  A public
-- function that users' objects depend on becomes a wrapper instead.
CREATE FUNCTION risk_alert_upgrade.retire(function regprocedure, version text) RETURNS void
    LANGUAGE plpgsql
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    old pg_proc;
    new pg_proc;
BEGIN
    SELECT * INTO old FROM pg_proc p WHERE p.oid = function;

    -- assemble.awk has appended _before to the old function's name
    SELECT p.* INTO new
      FROM pg_proc p
      JOIN pg_depend d ON d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e'
     WHERE p.pronamespace = old.pronamespace AND old.proname = p.proname || '_before'
       AND (old.pronamespace <> 'risk_alert'::regnamespace OR old.pronargs = 0
            OR starts_with(p.proargtypes::text || ' ', old.proargtypes::text || ' '))
     ORDER BY p.pronargs
     LIMIT 1;
    IF new.oid IS NOT NULL THEN
        PERFORM risk_alert_upgrade.copy_privileges(old.oid, new.oid);
    END IF;

    BEGIN
        EXECUTE format('DROP FUNCTION %s', function);
    EXCEPTION WHEN dependent_objects_still_exist THEN
        IF old.pronamespace <> 'risk_alert'::regnamespace THEN
            RAISE;
        END IF;
        PERFORM risk_alert_upgrade.wrap(old, new, version);
    END;
END
$$;

-- Drops a view.  If users' objects depend on a public one, it leaves the extension instead, and raises an error when it
-- is read.
CREATE FUNCTION risk_alert_upgrade.retire_view(view regclass, version text) RETURNS void
    LANGUAGE plpgsql
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    old CONSTANT pg_class := (SELECT c FROM pg_class c WHERE c.oid = view);
    stub CONSTANT text := old.relname || '_' || replace(version, '.', '_');
BEGIN
    EXECUTE format('DROP VIEW %s', view);
EXCEPTION WHEN dependent_objects_still_exist THEN
    IF old.relnamespace <> 'risk_alert'::regnamespace THEN
        RAISE;
    END IF;
    EXECUTE format('CREATE FUNCTION risk_alert.%I(%s) RETURNS SETOF record LANGUAGE plpgsql AS %L', stub,
                   (SELECT string_agg(format('OUT %I %s', a.attname, a.atttypid::regtype), ', ' ORDER BY a.attnum)
                      FROM pg_attribute a WHERE a.attrelid = view),
                   risk_alert_upgrade.removal(old.relname, 'pg_class', view));
    EXECUTE format('CREATE OR REPLACE VIEW %s AS SELECT * FROM risk_alert.%I()', view, stub);
    EXECUTE format('ALTER VIEW %s RENAME TO %I', view, stub);
    EXECUTE format('GRANT SELECT ON %s TO PUBLIC', view);     -- so that everybody gets that error
    EXECUTE format('ALTER EXTENSION risk_alert DROP VIEW %s', view);
    EXECUTE format('ALTER EXTENSION risk_alert DROP FUNCTION risk_alert.%I()', stub);
    EXECUTE format('ALTER FUNCTION risk_alert.%I() DEPENDS ON EXTENSION risk_alert', stub);
END
$$;
