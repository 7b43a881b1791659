-- The schema and the roles.

-- Whoever creates the extension brings a search_path along; nothing in this
-- script may be resolved by it.  Undone at the end of CREATE EXTENSION.
SET LOCAL search_path TO pg_catalog, pg_temp;

-- Not left to the control file: a schema of this name that somebody has made
-- before must be an error.
CREATE SCHEMA risk_alert;
COMMENT ON SCHEMA risk_alert IS 'real-time risk control: streams, features, rules, lists and alerts';

-- What the functions and views of risk_alert are made of; nobody else calls it.
CREATE SCHEMA risk_alert_internal;
COMMENT ON SCHEMA risk_alert_internal IS 'internal: helpers of the functions and views in schema risk_alert';

-- The server has put the extension into the first schema of the creator's search_path, with which it
-- would be dropped, although nothing of it is there.  pg_catalog can't be dropped.  It is not named in
-- the control file because a stored dump can say WITH SCHEMA public, which would then be refused.
DELETE FROM pg_catalog.pg_depend d
 USING pg_catalog.pg_extension e
 WHERE e.extname OPERATOR(pg_catalog.=) 'risk_alert'
   AND d.classid OPERATOR(pg_catalog.=) 'pg_catalog.pg_extension'::regclass AND d.objid OPERATOR(pg_catalog.=) e.oid
   AND d.refclassid OPERATOR(pg_catalog.=) 'pg_catalog.pg_namespace'::regclass;
UPDATE pg_catalog.pg_extension
   SET extnamespace = 'pg_catalog'::regnamespace
 WHERE extname OPERATOR(pg_catalog.=) 'risk_alert';

-- Roles belong to the whole server: in its second database they are there
-- already, with members that are none of our business.
DO $roles$
DECLARE
    role text;
    purpose text;
BEGIN
    FOR role, purpose IN
        VALUES ('risk_alert_admin', 'configures risk_alert: streams, features, rules, lists and nodes; runs global transactions'),
               ('risk_alert_analyst', 'works the alerts of risk_alert'),
               ('risk_alert_api', 'serves the HTTP API of risk_alert; can only act for a valid API key'),
               ('risk_alert_delivery', 'delivers the alerts of risk_alert to webhooks, Slack and e-mail'),
               ('risk_alert_locker', 'uses the advisory locks of a risk_alert cluster'),
               ('risk_alert_monitor', 'reads the statistics of risk_alert'),
               ('risk_alert_reader', 'reads the alerts, rules and lists of risk_alert'),
               ('risk_alert_scorer', 'scores events with risk_alert'),
               ('risk_alert_transactor', 'runs global transactions of a risk_alert cluster')
    LOOP
        CONTINUE WHEN pg_catalog.to_regrole(role) IS NOT NULL;
        BEGIN
            EXECUTE pg_catalog.format('CREATE ROLE %I NOLOGIN', role);
            EXECUTE pg_catalog.format('COMMENT ON ROLE %I IS %L', role, purpose);
            IF role = 'risk_alert_monitor' THEN
                EXECUTE pg_catalog.format('GRANT %I TO pg_monitor', role);
            END IF;
        EXCEPTION
            -- made in another database at this very moment
            WHEN duplicate_object OR unique_violation THEN NULL;
        END;
    END LOOP;
END
$roles$;
