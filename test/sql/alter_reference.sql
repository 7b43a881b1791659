-- alter_reference() changes a reference that is in use, or points it at another table.
SET client_min_messages = warning;
CREATE TABLE ar_rates (currency text PRIMARY KEY, usd int, region int);
INSERT INTO ar_rates VALUES ('EUR', 2, 1), ('GBP', 3, 2);
CREATE TABLE ar_regions (id int PRIMARY KEY, risky bool);
INSERT INTO ar_regions VALUES (1, false), (2, true);
CREATE TABLE ar_pay (id int PRIMARY KEY, card int, amount int, currency text, at timestamptz DEFAULT '2026-01-01Z');
CREATE INDEX ON ar_pay (card, at);
CREATE TABLE ar_payout (id int PRIMARY KEY, card int, at timestamptz DEFAULT '2026-01-01Z');
DO $$ BEGIN
    PERFORM risk_alert.watch('ar_pay', 'at', suppress => '0'), risk_alert.watch('ar_payout', 'at');
    PERFORM risk_alert.create_reference('ar_pay', 'fx', 'ar_rates', 'fx.currency = event.currency');
    PERFORM risk_alert.create_reference('ar_pay', 'region', 'ar_regions', 'region.id = fx.region');
    PERFORM risk_alert.create_feature('ar_pay', 'usd_1d', 'card', 'sum(amount * fx.usd)', '1 day');
    PERFORM risk_alert.create_rule('ar_pay', 'much', 'usd_1d > 10 OR region.risky', reason => 'at {fx.usd}');
    PERFORM risk_alert.create_feature('ar_payout', 'best_rate', 'card', 'max(fx.usd)', '1 day', source => 'ar_pay');
    PERFORM risk_alert.create_rule('ar_payout', 'good_rate', 'best_rate > 2');
END $$;
INSERT INTO ar_pay VALUES (1, 1, 10, 'EUR');
SELECT risk_alert.drain();
CREATE VIEW ar_seen AS
    SELECT (risk_alert.risk_assess('ar_pay', '{"card": 1, "amount": 1, "currency": "EUR", "at": "2026-01-01 01:00Z"}')).features AS pay,
           (risk_alert.risk_assess('ar_payout', '{"card": 1, "at": "2026-01-01 01:00Z"}')).features AS payout;
CREATE VIEW ar_references AS
    SELECT reference, table_name, match, order_by, valid_from FROM risk_alert.stream_references WHERE stream = 'ar_pay' ORDER BY 1;
TABLE ar_seen;

-- a rebuilt table, with other column numbers and types: windows, later references and other streams follow
CREATE TABLE ar_new (since date DEFAULT '2020-01-01', region bigint, usd numeric, currency text, PRIMARY KEY (currency, since));
INSERT INTO ar_new (currency, usd, region) VALUES ('EUR', 2.5, 2);
BEGIN;
ALTER TABLE ar_rates RENAME TO ar_old;
ALTER TABLE ar_new RENAME TO ar_rates;
SELECT risk_alert.alter_reference('ar_pay', 'fx', table_name => 'ar_rates');
DROP TABLE ar_old;
COMMIT;
INSERT INTO ar_pay VALUES (2, 1, 2, 'EUR');
SELECT risk_alert.drain();
TABLE ar_seen;
UPDATE ar_rates SET usd = 4;
INSERT INTO ar_pay VALUES (3, 1, 1, 'EUR');
SELECT risk_alert.drain();
SELECT event_key, features FROM risk_alert.alerts WHERE stream = 'ar_pay' ORDER BY 1;

-- omitted arguments keep their values, and empty ones remove an option; no change makes no version
SELECT version AS before FROM risk_alert.streams WHERE stream = 'ar_pay' \gset
SELECT risk_alert.alter_reference('ar_pay', 'fx', order_by => 'fx.usd DESC', valid_from => 'since');
SELECT risk_alert.alter_reference('ar_pay', 'fx', match => 'fx.currency = upper(event.currency)');
TABLE ar_references;
SELECT risk_alert.export_rules('ar_pay') AS exported \gset
SELECT risk_alert.alter_reference('ar_pay', 'fx', order_by => '', valid_from => '');
SELECT risk_alert.alter_reference('ar_pay', 'fx');
SELECT version - :before AS versions FROM risk_alert.streams WHERE stream = 'ar_pay';
SELECT * FROM risk_alert.rule_set_diff('ar_pay', :before, :before + 3);

-- an import and an earlier version change it too
SELECT risk_alert.import_rules('ar_pay', :'exported', overwrite => true);
TABLE ar_references;
SELECT risk_alert.restore_rule_set('ar_pay', :before) - :before;
TABLE ar_references;

-- what would break something is refused
CREATE TABLE ar_other (currency text PRIMARY KEY, region int);
\set SHOW_CONTEXT never
SELECT risk_alert.alter_reference('ar_pay', 'fx', 'ar_other');
SELECT risk_alert.alter_reference('ar_pay', 'region', 'ar_other', 'region.region = fx.region');
SELECT risk_alert.alter_reference('ar_pay', 'fx', match => 'fx.region = region.id');
SELECT risk_alert.alter_reference('ar_pay', 'fx', 'ar_seen');
SELECT risk_alert.alter_reference('ar_pay', 'none');
SELECT risk_alert.alter_reference('ar_pay', NULL);
TABLE ar_seen;

-- a rule of another stream that was broken before is no obstacle, but one that the change breaks is
CREATE TABLE ar_gone (card int PRIMARY KEY);
SELECT risk_alert.create_reference('ar_payout', 'gone', 'ar_gone', 'gone.card = event.card');
SELECT risk_alert.create_rule('ar_payout', 'broken', 'gone.card > 0');
DROP TABLE ar_gone CASCADE;
SELECT risk_alert.alter_reference('ar_pay', 'fx', order_by => 'fx.usd');
SELECT risk_alert.alter_reference('ar_pay', 'fx', 'ar_other', order_by => '');
SELECT risk_alert.drop_rule('ar_payout', 'broken'), risk_alert.drop_reference('ar_payout', 'gone');

-- a dropped table is replaced
DROP TABLE ar_regions CASCADE;
SELECT risk_alert.alter_reference('ar_pay', 'region', match => 'region.id = 1');
CREATE TABLE ar_regions (id int PRIMARY KEY, risky bool);
INSERT INTO ar_regions VALUES (2, false);
SELECT risk_alert.alter_reference('ar_pay', 'region', 'ar_regions');
TABLE ar_seen;

DROP VIEW ar_seen, ar_references;
SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('ar_payout'), risk_alert.unwatch('ar_pay');
DROP TABLE ar_pay, ar_payout, ar_rates, ar_regions, ar_other;
