--
-- A screen for only some updates must fire for all columns that a limit reads
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE TABLE uc (id int PRIMARY KEY, card int, amount int, "Declined" bool, currency int DEFAULT 1, note text, at timestamptz DEFAULT '2026-01-01Z');
CREATE INDEX ON uc (card, at);
SELECT FROM risk_alert.watch('uc', 'at');
CREATE TABLE uc_rate AS SELECT 1 AS currency, 1 AS eur;
SELECT FROM risk_alert.create_reference('uc', 'fx', 'uc_rate', 'fx.currency = event.currency');
SELECT FROM risk_alert.create_feature('uc', 'spent', 'card', 'sum(amount * fx.eur)', '1 day', filter => 'NOT "Declined"');
SELECT FROM risk_alert.create_feature('uc', 'notes', 'card', 'count(note)', '1 day');
SELECT FROM risk_alert.create_rule('uc', 'limit', 'spent > 1000', decision => 'deny');
SELECT FROM risk_alert.create_rule('uc', 'chatty', 'notes > 5', 10);
SELECT FROM risk_alert.add_screen('uc', on_deny => 'error');
INSERT INTO uc VALUES (1, 1, 600, true), (2, 1, 600, false);
CREATE VIEW uc_causes AS SELECT object FROM risk_alert.protection_causes WHERE stream = 'uc' AND name = 'unscreened_update' AND accepted_by IS NULL
     ORDER BY object COLLATE "C";

-- claim: there is no cause without a screen of updates, or with one for all updates
TABLE uc_causes;
CREATE TRIGGER updates BEFORE UPDATE ON uc FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
TABLE uc_causes;
CREATE OR REPLACE TRIGGER updates BEFORE UPDATE ON uc FOR EACH ROW WHEN (NEW IS DISTINCT FROM OLD)
    EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
TABLE uc_causes;
CREATE OR REPLACE TRIGGER updates BEFORE UPDATE ON uc FOR EACH ROW WHEN (pg_trigger_depth() = 0)
    EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
TABLE uc_causes;

-- claim: a column that the condition or the column list leaves out is reported, until it is accepted
CREATE OR REPLACE TRIGGER updates BEFORE UPDATE OF "Declined" ON uc FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
TABLE uc_causes;
CREATE OR REPLACE TRIGGER updates BEFORE UPDATE OF amount, "Declined" ON uc FOR EACH ROW WHEN (NEW.amount > OLD.amount)
    EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
TABLE uc_causes;
BEGIN;
SELECT remedy FROM risk_alert.protection_causes WHERE stream = 'uc' AND name = 'unscreened_update' AND object = 'card' \gexec
TABLE uc_causes;
ROLLBACK;

-- claim: with all columns in the condition, the limit holds
CREATE OR REPLACE TRIGGER updates BEFORE UPDATE ON uc FOR EACH ROW
    WHEN (NEW.amount > OLD.amount OR NEW."Declined" < OLD."Declined" OR (NEW.card, NEW.currency) <> (OLD.card, OLD.currency))
    EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error');
TABLE uc_causes;
\set VERBOSITY sqlstate
UPDATE uc SET "Declined" = false WHERE id = 1;

DROP TRIGGER updates ON uc;
SELECT FROM risk_alert.drop_screen('uc');
SELECT risk_alert.drain() AS drained \gset
SELECT FROM risk_alert.unwatch('uc');
DELETE FROM risk_alert.alert WHERE stream = 'uc';
DELETE FROM risk_alert.refused_event WHERE stream = 'uc';
DROP VIEW uc_causes;
DROP TABLE uc, uc_rate;
