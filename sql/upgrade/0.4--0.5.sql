-- From 0.4 to 0.5: changes to tables and indexes.  See sql/README.md.

ALTER TABLE IF EXISTS risk_alert.stream_option ADD COLUMN review_within interval, ADD COLUMN on_review_timeout text,
    ADD COLUMN set_later name[], ADD COLUMN late_in_packs name[], ADD COLUMN payload name;
ALTER TABLE IF EXISTS risk_alert.followed ADD COLUMN left_out name[], ADD COLUMN differs_in oid, ADD COLUMN labels text[],
    ADD COLUMN gone_labels text[];
DROP INDEX IF EXISTS risk_alert.clearance_name;
ALTER TABLE IF EXISTS risk_alert.rule ADD COLUMN alert_on_refusal bool;
ALTER TABLE IF EXISTS risk_alert.feature DROP CONSTRAINT feature_counts_check,
    ADD CONSTRAINT feature_counts_check CHECK (counts IN ('stored', 'refused', 'all', 'confirmed'));
ALTER TABLE IF EXISTS risk_alert.alert_change DROP CONSTRAINT alert_change_action_check,
    ADD CONSTRAINT alert_change_action_check
        CHECK (action IN ('acknowledged', 'assigned', 'unassigned', 'noted', 'resolved', 'reopened', 'escalated', 'snoozed',
                          'unsnoozed', 'cleared', 'uncleared', 'approved', 'denied'));
