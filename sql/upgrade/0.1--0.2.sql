-- From 0.1 to 0.2: changes to tables and indexes.  See sql/README.md.

-- Helpers have a schema of their own now.  Types go first: functions are looked up by them.  What users
-- have made in our schema stays there.
ALTER TYPE risk_alert._role SET SCHEMA risk_alert_internal;
ALTER TYPE risk_alert._finding SET SCHEMA risk_alert_internal;
DO $move$
DECLARE
    helper record;
BEGIN
    FOR helper IN
        SELECT 'FUNCTION' AS kind, p.oid::regprocedure::text AS name
          FROM pg_catalog.pg_proc p
          JOIN pg_catalog.pg_depend d
            ON d.classid OPERATOR(pg_catalog.=) 'pg_catalog.pg_proc'::regclass
           AND d.objid OPERATOR(pg_catalog.=) p.oid AND d.deptype OPERATOR(pg_catalog.=) 'e'
         WHERE p.pronamespace OPERATOR(pg_catalog.=) 'risk_alert'::regnamespace
           AND pg_catalog.starts_with(p.proname::text, '_')
        UNION ALL
        SELECT 'VIEW', c.oid::regclass::text
          FROM pg_catalog.pg_class c
          JOIN pg_catalog.pg_depend d
            ON d.classid OPERATOR(pg_catalog.=) 'pg_catalog.pg_class'::regclass
           AND d.objid OPERATOR(pg_catalog.=) c.oid AND d.deptype OPERATOR(pg_catalog.=) 'e'
         WHERE c.relnamespace OPERATOR(pg_catalog.=) 'risk_alert'::regnamespace
           AND c.relkind OPERATOR(pg_catalog.=) 'v' AND pg_catalog.starts_with(c.relname::text, '_')
    LOOP
        EXECUTE pg_catalog.format('ALTER %s %s SET SCHEMA risk_alert_internal',
                                  helper.kind, helper.name);
    END LOOP;
END
$move$;

ALTER TABLE risk_alert.stream_stat ADD COLUMN problem text;
ALTER TABLE risk_alert.stream_stat ADD COLUMN repeated bigint NOT NULL DEFAULT 0;
ALTER TABLE risk_alert.stream_stat ADD COLUMN last_skip_plain text;
ALTER TABLE risk_alert.stream_stat ADD COLUMN problem_plain text;
ALTER TABLE risk_alert.stream_stat ADD COLUMN snoozed bigint NOT NULL DEFAULT 0;
ALTER TABLE risk_alert.stream_stat ADD COLUMN last_arrival timestamptz;
ALTER TABLE risk_alert.stream_stat ADD COLUMN last_change timestamptz;
ALTER TABLE risk_alert.rule_stat ADD COLUMN last_error_plain text;
ALTER TABLE risk_alert.rule ADD COLUMN suspended_for_plain text;
ALTER TABLE risk_alert.feature
    ADD COLUMN counts text NOT NULL DEFAULT 'stored' CHECK (counts IN ('stored', 'refused', 'all'));
ALTER TABLE risk_alert.feature ADD COLUMN since text;
ALTER TABLE risk_alert.feature ADD COLUMN delay interval;
ALTER TABLE risk_alert.rule ADD COLUMN breaker float8;
ALTER TABLE risk_alert.rule ADD COLUMN usual_since timestamptz;
ALTER TABLE risk_alert.rule ADD COLUMN tripped_at timestamptz;
ALTER TABLE risk_alert.rule
    ADD COLUMN rollout int NOT NULL DEFAULT 100 CHECK (rollout BETWEEN 0 AND 100);
ALTER TABLE risk_alert.rule_stat ADD COLUMN usual_since timestamptz;
ALTER TABLE risk_alert.rule_stat ADD COLUMN usual_evaluated float8;
ALTER TABLE risk_alert.rule_stat ADD COLUMN usual_fired float8;
ALTER TABLE risk_alert.rule_stat ADD COLUMN judged_at timestamptz;
ALTER TABLE risk_alert.rule_stat ADD COLUMN judged_evaluated bigint;
ALTER TABLE risk_alert.rule_stat ADD COLUMN judged_fired bigint;
ALTER TABLE risk_alert.global_commit ADD COLUMN parts text;
ALTER TABLE risk_alert.global_epoch ADD COLUMN timeline bigint;
ALTER TABLE risk_alert.alert ALTER COLUMN event_key DROP NOT NULL;

ALTER TABLE risk_alert.alert_event ADD COLUMN replica_id uuid NOT NULL DEFAULT pg_catalog.gen_random_uuid();
DROP INDEX risk_alert.alert_event_alert;

-- One CHECK takes their place: see sql/install/base/tables.sql
ALTER TABLE risk_alert.alert
    DROP CONSTRAINT alert_check,
    DROP CONSTRAINT alert_decision_check,
    DROP CONSTRAINT alert_outcome_check,
    DROP CONSTRAINT alert_severity_check,
    DROP CONSTRAINT alert_status_check;

ALTER TABLE risk_alert.alert_change
    ALTER COLUMN changed_by DROP NOT NULL,
    ADD COLUMN event_key text,
    ADD COLUMN old_score int,
    ADD COLUMN new_score int,
    ADD COLUMN old_decision text,
    ADD COLUMN new_decision text,
    ADD COLUMN old_severity text,
    ADD COLUMN new_severity text,
    ADD COLUMN feed_position bigint NOT NULL DEFAULT 0;

ALTER TABLE risk_alert.alert ADD COLUMN magnitude int NOT NULL DEFAULT 0;
UPDATE risk_alert.alert
   SET magnitude = pg_catalog.width_bucket(events, '{2,5,10,20,50,100,200,500,1000,2000,5000,10000}'::bigint[])
 WHERE events OPERATOR(pg_catalog.>) 1;
ALTER TABLE risk_alert.alert ADD COLUMN first_rules text[];
ALTER TABLE risk_alert.alert ADD COLUMN feed_position bigint NOT NULL DEFAULT 0;
