-- From 0.3 to 0.4: changes to tables and indexes.  See sql/README.md.

ALTER TABLE IF EXISTS risk_alert.rule ADD COLUMN entity_sql text;
ALTER TABLE IF EXISTS risk_alert.cluster_stream ADD COLUMN members name[];
ALTER TABLE IF EXISTS risk_alert.proposal ADD COLUMN from_time timestamptz, ADD COLUMN to_time timestamptz;
ALTER TABLE IF EXISTS risk_alert.stream_stat ADD COLUMN skipped_at timestamptz;
ALTER TABLE IF EXISTS risk_alert.destination ADD COLUMN created_at timestamptz NOT NULL DEFAULT pg_catalog.now(),
    ADD COLUMN recipient_refused bool NOT NULL DEFAULT false;
ALTER TABLE IF EXISTS risk_alert.delivery ADD COLUMN compare_at timestamptz, ADD COLUMN reached text;

-- Hits and their clearances
ALTER TABLE IF EXISTS risk_alert.alert ADD COLUMN hits jsonb, ADD COLUMN pairs text[];
ALTER TABLE IF EXISTS risk_alert.alert_event ADD COLUMN pairs text[];
ALTER TABLE IF EXISTS risk_alert.refused_event ADD COLUMN hits jsonb;
ALTER TABLE IF EXISTS risk_alert.snooze ADD COLUMN pairs text[];

-- A denial sorts before a review
DROP INDEX IF EXISTS risk_alert.alert_worst;
DROP INDEX IF EXISTS risk_alert.alert_group;
