-- From 0.2 to 0.3: changes to tables and indexes.  See sql/README.md.

ALTER TABLE IF EXISTS risk_alert.queue_lane ADD COLUMN done_by_time bigint NOT NULL DEFAULT 0;

ALTER TABLE IF EXISTS risk_alert.feature
    ADD COLUMN source_id int, ADD COLUMN last int, ADD COLUMN entity_sql text, ADD COLUMN lookup_sql text;
ALTER TABLE IF EXISTS risk_alert.rule
    ADD COLUMN decision text, ADD COLUMN priority int NOT NULL DEFAULT 0, ADD COLUMN wait interval,
    ADD COLUMN entity name[], ADD COLUMN former_condition text, ADD COLUMN former_points int,
    ADD COLUMN former_owner risk_alert_internal._role, ADD COLUMN former_suspended bool NOT NULL DEFAULT false;
ALTER TABLE IF EXISTS risk_alert.alert ADD COLUMN amount numeric, ADD COLUMN entity_hash bigint;
ALTER TABLE IF EXISTS risk_alert.snooze ADD COLUMN entity_hash bigint;
ALTER TABLE IF EXISTS risk_alert.alert_event
    ADD COLUMN wait bigint NOT NULL DEFAULT 0, ADD COLUMN decision text, ADD COLUMN amount numeric,
    DROP CONSTRAINT alert_event_pkey, ADD PRIMARY KEY (stream_id, event_id, event_time, wait);

ALTER TABLE IF EXISTS risk_alert.proposal ADD COLUMN reason text, ADD COLUMN screens jsonb;

-- See src/rules/ddl/dropped.c
UPDATE risk_alert.stream s SET relation = (4294967295 - s.stream_id)::oid
 WHERE NOT EXISTS (SELECT FROM pg_catalog.pg_class c WHERE c.oid = s.relation);
