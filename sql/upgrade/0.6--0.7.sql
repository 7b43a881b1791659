-- From 0.6 to 0.7: changes to tables and indexes.  See sql/README.md.

ALTER TABLE IF EXISTS risk_alert.stream_option ADD COLUMN reads_decision bool, ADD COLUMN currency name,
    ADD COLUMN currency_code text;
ALTER TABLE IF EXISTS risk_alert.sanctions_list ADD COLUMN words_found bool;
ALTER TABLE IF EXISTS risk_alert.party_action ADD COLUMN lifted bytea[];
ALTER TABLE IF EXISTS risk_alert.destination ALTER COLUMN retry_for DROP NOT NULL;

-- name_score(a, b) now means the latest version of the score.  Users' indexes, generated columns, constraints and views
-- that call it keep version 1: the function that they depend on gets another name, and leaves the extension.
DO $names$
DECLARE
    f record;
BEGIN
    FOR f IN
        SELECT p.oid::regprocedure AS function, p.proname, p.prorettype::regtype AS result FROM pg_proc p
         WHERE p.pronamespace = 'risk_alert'::regnamespace AND p.pronargs = 2
           AND p.proname IN ('name_score', 'explain_name_score')
           AND EXISTS (SELECT FROM pg_depend d WHERE d.refclassid = 'pg_proc'::regclass AND d.refobjid = p.oid
                          AND d.classid <> 'pg_trigger'::regclass)
    LOOP
        EXECUTE format('CREATE OR REPLACE FUNCTION risk_alert.%1$I(a text, b text) RETURNS %2$s LANGUAGE sql'
                       ' IMMUTABLE STRICT PARALLEL SAFE AS ''SELECT risk_alert.%1$I(a, b, 1)''', f.proname, f.result);
        EXECUTE format('ALTER FUNCTION %s RENAME TO %I', f.function, f.proname || '_0_6');
        EXECUTE format('COMMENT ON FUNCTION %s IS %L', f.function, format(
            'version 1 of %s(), for objects that were created before 0.7; can be dropped when none of them is left',
            f.proname));
        EXECUTE format('ALTER EXTENSION risk_alert DROP FUNCTION %s', f.function);
        EXECUTE format('ALTER FUNCTION %s DEPENDS ON EXTENSION risk_alert', f.function);
    END LOOP;

    -- PostgreSQL does not know what a body in a string calls
    FOR f IN
        SELECT p.oid::regprocedure AS function FROM pg_proc p
         WHERE p.provolatile = 'i' AND p.prosrc ~* '(name_score|match_names)"?\s*\('
           AND p.pronamespace NOT IN ('risk_alert'::regnamespace, 'risk_alert_internal'::regnamespace)
    LOOP
        RAISE WARNING 'function % may return other values from now on', f.function USING
            DETAIL = 'Without a version, name_score() and match_names() now use version 3 instead of version 1.',
            HINT = 'Name version 1 in its calls, or rebuild the indexes and generated columns that use it.';
    END LOOP;
END
$names$;
ALTER TABLE IF EXISTS risk_alert.dropped_screen ADD COLUMN decision text;
ALTER TABLE IF EXISTS risk_alert.review ADD COLUMN claimed_revision int;

-- The parsed body of this function uses the row type, which forbids a new column with a default
DROP FUNCTION IF EXISTS risk_alert_internal._rules_deny;
ALTER TABLE IF EXISTS risk_alert.review ADD COLUMN generation int NOT NULL DEFAULT 0, ADD COLUMN used_by bytea,
    DROP CONSTRAINT review_pkey, ADD PRIMARY KEY (stream_id, event_id, generation);
DROP INDEX IF EXISTS risk_alert.alert_change_alert;
ALTER TABLE IF EXISTS risk_alert.rule ADD COLUMN approvals int;
ALTER TABLE IF EXISTS risk_alert.review ADD COLUMN first_approver name, ADD COLUMN first_login name,
    ADD COLUMN first_approved_at timestamptz, ADD COLUMN first_revision int;

ALTER TABLE risk_alert.rule_set ADD COLUMN screens jsonb, ADD COLUMN digest text, ADD COLUMN imported jsonb;
ALTER TABLE IF EXISTS risk_alert.delivery ADD COLUMN change_id bigint;
ALTER TABLE risk_alert.alert_change DROP CONSTRAINT alert_change_action_check,
    ADD CONSTRAINT alert_change_action_check
        CHECK (action IN ('acknowledged', 'assigned', 'unassigned', 'noted', 'resolved', 'reopened', 'escalated', 'snoozed',
                          'unsnoozed', 'cleared', 'uncleared', 'approved', 'denied', 'withdrawn'));
ALTER TABLE IF EXISTS risk_alert.followed ADD COLUMN definition jsonb;
ALTER TABLE risk_alert.alert_event ADD COLUMN reasons jsonb, ADD COLUMN rule_set_version bigint;
DO $verdict$
BEGIN
    IF to_regtype('risk_alert_internal._payment') IS NOT NULL THEN
        ALTER TYPE risk_alert_internal._payment ADD ATTRIBUTE verdict jsonb;
    END IF;
END
$verdict$;
