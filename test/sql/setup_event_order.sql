--
-- check_setup() says when event times arrive out of order
--
\set SHOW_CONTEXT never
SET intervalstyle = postgres;
CREATE TABLE eo (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, account int, amount int DEFAULT 600, at timestamptz);
CREATE INDEX ON eo (account, at);
SELECT risk_alert.watch('eo', 'at');
SELECT risk_alert.create_feature('eo', 'spent', 'account', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('eo', 'over', 'spent > 1000', 60);
CREATE VIEW eo_finding AS SELECT level, description, detail FROM risk_alert.check_setup() WHERE name = 'event_order' AND object = 'eo';
\pset format unaligned

-- claim: nothing is reported for other entities, equal times, one transaction's rows, or updates
INSERT INTO eo (account, at) VALUES (1, '2026-01-01 12:00Z');
INSERT INTO eo (account, at) VALUES (2, '2026-01-01 11:00Z');
INSERT INTO eo (account, at) VALUES (2, '2026-01-01 11:00Z');
INSERT INTO eo (account, at) VALUES (3, '2026-01-01 12:00Z'), (3, '2026-01-01 10:00Z');
UPDATE eo SET amount = 700 WHERE account = 3;
SELECT risk_alert.drain();
TABLE eo_finding;

-- claim: a few milliseconds are told
INSERT INTO eo (account, amount, at) VALUES (1, 1, '2026-01-01 11:59:59.995Z');
SELECT risk_alert.drain();
TABLE eo_finding;

-- claim: more is a warning.  Account 1 is over its limit now, without an alert.
INSERT INTO eo (account, at) VALUES (1, '2026-01-01 11:30Z');
SELECT risk_alert.drain();
SELECT sum(amount), (SELECT count(*) FROM risk_alert.alerts WHERE stream = 'eo' AND entity = 'account=1') AS alerts FROM eo WHERE account = 1;
TABLE eo_finding;

-- claim: a screen with concurrency pending has no finding.  (The count starts again with the windows.)
TRUNCATE eo;
SELECT risk_alert.add_screen('eo', concurrency => 'pending') IS NOT NULL AS screened;
INSERT INTO eo (account, amount, at) VALUES (4, 1, '2026-01-02 12:00Z');
INSERT INTO eo (account, amount, at) VALUES (4, 1, '2026-01-02 11:00Z');
SELECT risk_alert.drain();
TABLE eo_finding;

-- claim: with concurrency committed any delay is a warning, also within one statement
TRUNCATE eo;
SELECT risk_alert.drop_screen('eo');
SELECT risk_alert.add_screen('eo', concurrency => 'committed') IS NOT NULL AS screened;
INSERT INTO eo (account, at) VALUES (5, '2026-01-03 12:00:00.002Z'), (5, '2026-01-03 12:00:00.001Z');
SELECT risk_alert.drain();
TABLE eo_finding;

DROP VIEW eo_finding;
SELECT risk_alert.unwatch('eo');
DELETE FROM risk_alert.alert WHERE stream = 'eo';
DROP TABLE eo;
