-- BEGIN once: adjusts users' functions to the columns that our views and functions have gained, or warns.
-- Then converts the streams.

-- Returns the views and functions that have gained columns, with their former columns
CREATE FUNCTION risk_alert_upgrade.grown() RETURNS TABLE (name name, row_type oid, columns text[])
    LANGUAGE sql STABLE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT DISTINCT b.*
      FROM jsonb_to_recordset(current_setting('risk_alert_upgrade.columns')::jsonb) b (name name, row_type oid, columns text[])
      JOIN risk_alert_upgrade.public_columns() a USING (name, row_type)
     WHERE cardinality(a.columns) > cardinality(b.columns)
$$;

-- Returns the functions and procedures in SQL and PL/pgSQL that belong to no extension
CREATE FUNCTION risk_alert_upgrade.users_functions() RETURNS SETOF pg_proc
    LANGUAGE sql STABLE
    SET search_path = pg_catalog, pg_temp
AS $$
    SELECT p.* FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang
     WHERE l.lanname IN ('sql', 'plpgsql') AND p.pronamespace NOT IN ('pg_catalog'::regnamespace, 'information_schema'::regnamespace)
       AND NOT EXISTS (SELECT FROM pg_depend d WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e')
$$;

-- Tells from its text whether a function with a body in a string may fail because an object has
-- gained columns.  Strings in the body count, since they may be executed.
CREATE FUNCTION risk_alert_upgrade.may_fail(f pg_proc, object name, row_type oid, columns text[]) RETURNS bool
    LANGUAGE plpgsql STABLE
    SET search_path = pg_catalog, pg_temp
AS $$
DECLARE
    path text := (SELECT c FROM unnest(f.proconfig) c WHERE starts_with(c, 'search_path='));
    star text := '(?:\mselect|\.)\s*\*|\*\s*(?:,|from\M|into\M)|\mtable\s+(?:risk_alert\.)?' || object || '\M';
    body text;
    is_named bool;
BEGIN
    -- without comments and the quotes of names
    body := regexp_replace(lower(f.prosrc), '(''[^'']*'')|--[^\n]*|/\*(?:[^*]|\*+[^*/])*\*+/', '\1 ', 'g');
    body := replace(body, '"', '');

    -- Without a search_path of the function's own, an unqualified name is ours unless a user's object has it too
    is_named := body ~ format('\mrisk_alert\s*\.\s*%s\M', object)
        OR body ~ format('(?:\m(?:from|join|table)\s|,)\s*%1$s\M|(?<![\w.])%1$s\s*\(', object)
           AND COALESCE(path ~ '\mrisk_alert\M',
                        NOT EXISTS (SELECT FROM pg_class c WHERE c.relname = object AND c.relnamespace <> 'risk_alert'::regnamespace
                                    UNION ALL
                                    SELECT FROM pg_proc p WHERE p.proname = object AND p.pronamespace <> 'risk_alert'::regnamespace));

    -- A result of the object's type has grown too.  It fits the object's star, but neither a list of
    -- the former columns nor the star of a user's table.
    IF f.prorettype = row_type OR f.prorettype <> 'record'::regtype AND f.prorettype IN (
        SELECT p.prorettype FROM pg_proc p WHERE p.pronamespace = 'risk_alert'::regnamespace AND p.proname = object)
    THEN
        RETURN body ~ replace(array_to_string(columns, '\s*,\s*(?:\w+\.)?'), '"', '')
            OR body ~ star AND CASE WHEN is_named THEN body ~ '\minsert\M' ELSE body !~ '\mrisk_alert\M' END;
    END IF;

    -- Ignore the stars that can have any number of columns, and those of a single other table
    RETURN is_named AND regexp_replace(body, concat_ws('|',
        '\m(?:exists\s*\(\s*select|perform|for\s+\w+\s+in\s+select)\s+(?:\w+\.)?\*',
        '\mselect\s+(?:\w+\.)?\*\s+into\s+(?:strict\s+)?\w+\s+from\M',
        '\m(?:count|to_jsonb?|row_to_json|jsonb?_agg)\s*\(\s*\w+\.\*',
        '\m(?:new|old)\.\*',
        format('\mselect\s+\*\s+from\s+(?!(?:risk_alert\.)?%s\M)[\w.]+\s*(?:\m(?:where|order|limit)\M|[;)]|$)', object)),
        ' ', 'g') ~ star;
END
$$;

-- A function fails if its query and its declared result no longer have the same number of columns:
--
-- 1. With BEGIN ATOMIC, the query keeps its columns, but a result such as SETOF risk_alert.alerts
--    grows.  The list of columns becomes * again.
-- 2. With a body in a string, SELECT * grows, but a result such as TABLE (...) does not.  The * becomes
--    the list of the former columns.
--
-- Only these plain forms are rewritten.  Afterwards, each function that may still fail gets a warning.
DO $functions$
DECLARE
    f record;
    definition text;
    source text;
    adjusted text;
    left_atomic oid[] := '{}';
BEGIN
    FOR f IN
        SELECT p.oid::regprocedure AS function, p.prosqlbody IS NOT NULL AS atomic, p.pronargdefaults, g.name, g.columns
          FROM risk_alert_upgrade.users_functions() p JOIN pg_language l ON l.oid = p.prolang, risk_alert_upgrade.grown() g
         WHERE CASE WHEN p.prosqlbody IS NOT NULL THEN p.prorettype = g.row_type
                    WHEN l.lanname <> 'sql' OR strpos(lower(p.prosrc), g.name) = 0 OR p.prorettype = g.row_type THEN false
                    ELSE cardinality(risk_alert_upgrade.result_columns(p)) = cardinality(g.columns) END
    LOOP
        definition := pg_get_functiondef(f.function);
        IF f.atomic THEN
            adjusted := regexp_replace(definition,
                                       format('(SELECT\s+)(\S+\.)?%s(?=\s+FROM)', array_to_string(f.columns, ',\s+(?:\S+\.)?')),
                                       '\1\2*', 'g');
        ELSE
            source := (SELECT p.prosrc FROM pg_proc p WHERE p.oid = f.function);
            adjusted := replace(definition, source, regexp_replace(source,
                            format('((?:^|union|union\s+all)\s*select\s+)(\w+\.)?\*(?=\s+from\s+risk_alert\.%s\M)', f.name),
                            '\1\2' || array_to_string(f.columns, ', \2'), 'gi'));
        END IF;

        -- Parsing a constant that contains a domain would run its owner's checks as a superuser
        IF adjusted = definition OR EXISTS (
            SELECT FROM pg_depend d JOIN pg_type t ON d.refclassid = 'pg_type'::regclass AND t.oid = d.refobjid
             WHERE d.classid = 'pg_proc'::regclass AND d.objid = f.function
               AND t.typnamespace NOT IN ('pg_catalog'::regnamespace, 'risk_alert'::regnamespace)
               AND (t.typtype NOT IN ('b', 'e') OR t.typelem <> 0)
               AND (f.atomic OR f.pronargdefaults > 0))
        THEN
            IF f.atomic THEN
                left_atomic := left_atomic || f.function::oid;
            END IF;
            CONTINUE;
        END IF;

        -- an extension's script can replace only the extension's own functions
        EXECUTE format('ALTER EXTENSION risk_alert ADD FUNCTION %s', f.function);
        EXECUTE adjusted;
        EXECUTE format('ALTER EXTENSION risk_alert DROP FUNCTION %s', f.function);
    END LOOP;

    FOR f IN
        SELECT p.oid::regprocedure AS function, string_agg(DISTINCT 'risk_alert.' || g.name, ', ') AS objects
          FROM risk_alert_upgrade.users_functions() p, risk_alert_upgrade.grown() g
         WHERE CASE WHEN p.prosqlbody IS NOT NULL THEN p.oid = ANY (left_atomic) AND p.prorettype = g.row_type
                    WHEN strpos(lower(p.prosrc), g.name) = 0 AND p.prorettype <> g.row_type THEN false
                    ELSE risk_alert_upgrade.may_fail(p, g.name, g.row_type, g.columns) END
         GROUP BY p.oid ORDER BY p.oid
    LOOP
        RAISE WARNING 'function % may no longer work', f.function USING
            ERRCODE = 'invalid_function_definition',
            DETAIL = format('There are new columns at the end of %s.', f.objects),
            HINT = 'Call the function.  If it fails, make its queries select the columns that their targets have.';
    END LOOP;
END
$functions$;

DROP FUNCTION risk_alert_upgrade.may_fail, risk_alert_upgrade.users_functions, risk_alert_upgrade.grown,
              risk_alert_upgrade.retire, risk_alert_upgrade.wrap, risk_alert_upgrade.copy_privileges,
              risk_alert_upgrade.public_columns, risk_alert_upgrade.result_columns;
DROP SCHEMA risk_alert_upgrade;

-- Do not wait for a user's table: a payment that has locked it may be waiting for this transaction.  The worker
-- converts such a stream after the update.
SELECT risk_alert_internal._migrate('1ms');
-- END once
