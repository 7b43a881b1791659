
-- BEGIN once: adjusts users' SQL functions to the columns that our views and functions have gained.
--
-- A function fails if its query and its declared result no longer have the same number of columns:
--
-- 1. With BEGIN ATOMIC, the query keeps its columns, but a result such as SETOF risk_alert.alerts
--    grows.  The list of columns becomes * again.
-- 2. With a body in a string, SELECT * grows, but a result such as TABLE (...) does not.  The * becomes
--    the list of the former columns.
--
-- Only these plain forms are rewritten.  Other functions that may be affected get a warning.
DO $functions$
DECLARE
    f record;
    definition text;
    adjusted text;
BEGIN
    FOR f IN
        WITH grown AS MATERIALIZED (
            SELECT DISTINCT b.*
              FROM jsonb_to_recordset(current_setting('risk_alert_upgrade.columns')::jsonb)
                   b (name name, row_type oid, columns text[])
              JOIN risk_alert_upgrade.public_columns() a USING (name, row_type)
             WHERE cardinality(a.columns) > cardinality(b.columns)
        )
        SELECT p.oid::regprocedure AS function, p.prosrc, p.prosqlbody IS NOT NULL AS atomic, g.name, g.columns,
               l.lanname = 'sql' AND cardinality(risk_alert_upgrade.result_columns(p)) = cardinality(g.columns) AS fits
          FROM pg_proc p JOIN pg_language l ON l.oid = p.prolang, grown g
         WHERE l.lanname IN ('sql', 'plpgsql')
           AND NOT EXISTS (SELECT FROM pg_depend d
                            WHERE d.classid = 'pg_proc'::regclass AND d.objid = p.oid AND d.deptype = 'e')
           AND CASE WHEN p.prosqlbody IS NOT NULL THEN p.prorettype = g.row_type
                    WHEN strpos(lower(p.prosrc), g.name) = 0 OR p.prorettype = g.row_type THEN false
                    ELSE risk_alert_upgrade.result_columns(p) IS NOT NULL
                         AND p.prosrc ~* format('select\s+(\w+\.)?\*\s+from\s+risk_alert\.%s\M', g.name) END
    LOOP
        definition := pg_get_functiondef(f.function);
        IF f.atomic THEN
            adjusted := regexp_replace(definition,
                                       format('(SELECT\s+)(\S+\.)?%s(?=\s+FROM)', array_to_string(f.columns, ',\s+(?:\S+\.)?')),
                                       '\1\2*', 'g');
        ELSIF f.fits THEN
            adjusted := replace(definition, f.prosrc, regexp_replace(f.prosrc,
                            format('((?:^|union|union\s+all)\s*select\s+)(?:\w+\.)?\*(?=\s+from\s+risk_alert\.%s\M)', f.name),
                            '\1' || array_to_string(f.columns, ', '), 'gi'));
        ELSE
            adjusted := definition;
        END IF;

        -- Parsing a constant that contains a domain would run its owner's checks as a superuser
        IF adjusted = definition OR EXISTS (
            SELECT FROM pg_depend d JOIN pg_type t ON d.refclassid = 'pg_type'::regclass AND t.oid = d.refobjid
             WHERE d.classid = 'pg_proc'::regclass AND d.objid = f.function
               AND t.typnamespace NOT IN ('pg_catalog'::regnamespace, 'risk_alert'::regnamespace)
               AND (t.typtype NOT IN ('b', 'e') OR t.typelem <> 0)
               AND (f.atomic OR (SELECT p.pronargdefaults > 0 FROM pg_proc p WHERE p.oid = f.function)))
        THEN
            RAISE WARNING 'function % may no longer match its result type', f.function USING
                ERRCODE = 'invalid_function_definition',
                DETAIL = format('risk_alert.%s has new columns at the end.', f.name),
                HINT = 'Call the function.  If it fails, create it again with the columns that its result has.';
            CONTINUE;
        END IF;

        -- an extension's script can replace only the extension's own functions
        EXECUTE format('ALTER EXTENSION risk_alert ADD FUNCTION %s', f.function);
        EXECUTE adjusted;
        EXECUTE format('ALTER EXTENSION risk_alert DROP FUNCTION %s', f.function);
    END LOOP;
END
$functions$;

DROP FUNCTION risk_alert_upgrade.retire, risk_alert_upgrade.wrap, risk_alert_upgrade.copy_privileges,
              risk_alert_upgrade.public_columns, risk_alert_upgrade.result_columns;
DROP SCHEMA risk_alert_upgrade;
-- END once
