-- From 0.5 to 0.6: changes to tables and indexes.  See sql/README.md.

-- The parsed body of this function uses the row type, which forbids new columns with defaults
DROP FUNCTION IF EXISTS risk_alert_internal._rules_deny;
ALTER TABLE IF EXISTS risk_alert.review ADD COLUMN revision int NOT NULL DEFAULT 0, ADD COLUMN unfinished int NOT NULL DEFAULT 0,
    ADD COLUMN obstacle text, ADD COLUMN error text, ADD COLUMN wait bigint NOT NULL DEFAULT 0, ADD COLUMN terms bytea,
    ADD COLUMN in_force_until timestamptz, ADD COLUMN parties bytea, ADD COLUMN claimed_by name, ADD COLUMN claimed_at timestamptz,
    ADD COLUMN skipped_by name[], ADD COLUMN skipped_at timestamptz, ADD COLUMN send_at timestamptz;
ALTER TABLE IF EXISTS risk_alert.rule ADD COLUMN kind text;
ALTER TABLE IF EXISTS risk_alert.stream_stat ADD COLUMN horizon xid8;
ALTER TABLE IF EXISTS risk_alert.reference ADD COLUMN comparison jsonb;
ALTER TABLE IF EXISTS risk_alert.followed ADD COLUMN write_back name;
ALTER TABLE IF EXISTS risk_alert.stream_option ADD COLUMN amount_sql text, ADD COLUMN parties text, ADD COLUMN party_kinds text[],
    ADD COLUMN draft text, ADD COLUMN paid text, ADD COLUMN void text, ADD COLUMN forced text;
ALTER TABLE IF EXISTS risk_alert.cluster_stream ADD COLUMN removed bool;
ALTER TABLE IF EXISTS risk_alert.sanctioned_names ADD COLUMN rare_words text[];
ALTER TABLE IF EXISTS risk_alert.queue_lane ADD COLUMN waiting_since timestamptz, ADD COLUMN reason text, ADD COLUMN reason_plain text;
ALTER INDEX IF EXISTS risk_alert.refused_event_entity SET (fastupdate = on, gin_pending_list_limit = 512);
ALTER INDEX IF EXISTS risk_alert.refused_event_keys SET (fastupdate = on, gin_pending_list_limit = 64);
