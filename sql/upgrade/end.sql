
-- sql/install/base/rights.sql has written to pg_init_privs.  From version 17 on, PostgreSQL keeps in
-- pg_shdepend which roles stand there.
WITH noted AS (
    SELECT b.oid AS dbid, i.classoid, i.objoid, i.objsubid, i.initprivs
      FROM pg_init_privs i
      JOIN pg_depend d ON d.classid = i.classoid AND d.objid = i.objoid AND d.deptype = 'e'
      JOIN pg_extension e ON e.oid = d.refobjid AND e.extname = 'risk_alert'
      JOIN pg_database b ON b.datname = current_database()
     WHERE d.refclassid = 'pg_extension'::regclass
), gone AS (
    DELETE FROM pg_shdepend s
     USING noted n
     WHERE s.dbid = n.dbid AND s.classid = n.classoid AND s.objid = n.objoid
       AND s.objsubid = n.objsubid AND s.deptype = 'i'
       AND s.refobjid NOT IN (SELECT a.grantee FROM aclexplode(n.initprivs) a)
)
INSERT INTO pg_shdepend (dbid, classid, objid, objsubid, refclassid, refobjid, deptype)
SELECT DISTINCT n.dbid, n.classoid, n.objoid, n.objsubid, 'pg_authid'::regclass::oid, a.grantee,
       'i'::"char"
  FROM noted n CROSS JOIN aclexplode(n.initprivs) a
 WHERE current_setting('server_version_num')::int >= 170000
   AND a.grantee >= 16384              -- not of those that PostgreSQL itself has made
   AND NOT EXISTS (SELECT FROM pg_shdepend s
                    WHERE s.dbid = n.dbid AND s.classid = n.classoid AND s.objid = n.objoid
                      AND s.objsubid = n.objsubid AND s.deptype = 'i' AND s.refobjid = a.grantee);

DROP FUNCTION risk_alert_upgrade.retire_view, risk_alert_upgrade.retire, risk_alert_upgrade.wrap,
              risk_alert_upgrade.removal, risk_alert_upgrade.copy_privileges, risk_alert_upgrade.result_columns;
DROP SCHEMA risk_alert_upgrade;

-- The functions of 0.6 that took this type are gone by now
DROP TYPE IF EXISTS risk_alert_internal._checked_field;

-- See begin.sql
SELECT set_config('role', current_setting('risk_alert_upgrade.role'), true) IS NULL AS failed
 WHERE current_setting('role') <> current_setting('risk_alert_upgrade.role');

-- Do not wait for a user's table: a payment that has locked it may be waiting for this transaction.  The worker
-- converts such a stream after the update.
SELECT risk_alert_internal._migrate('1ms');
