--
-- Functions that read stored rows evaluate policies under the caller's settings
--
\set SHOW_CONTEXT never
SET timezone = 'UTC';
CREATE ROLE regress_ps_analyst IN ROLE risk_alert_analyst;
CREATE TABLE ps_pay (id int PRIMARY KEY, card int, amount int, due date, at timestamptz);
CREATE INDEX ON ps_pay (card, at);
GRANT SELECT ON ps_pay TO regress_ps_analyst;
SELECT risk_alert.watch('ps_pay', 'at'), risk_alert.create_feature('ps_pay', 'spent', 'card', 'sum(amount)', '1 day'),
       risk_alert.create_rule('ps_pay', 'much', 'spent > 100 AND card = 2', 60) \gset
INSERT INTO ps_pay VALUES (1, 1, 10, '2026-03-04', '2026-05-31 20:00Z'), (2, 1, 20, '2026-03-04', '2026-06-01 03:00Z'),
                          (3, 1, 30, '2026-04-03', '2026-06-01 12:00Z'), (5, 2, 500, NULL, '2026-05-31 22:00Z');
SELECT risk_alert.drain();
INSERT INTO ps_pay VALUES (4, 2, 7, NULL, '2026-05-31 21:00Z');
SELECT risk_alert.drain();
SELECT alert_id FROM risk_alert.alerts WHERE stream = 'ps_pay' \gset
ALTER TABLE ps_pay ENABLE ROW LEVEL SECURITY;
PREPARE ps_both AS
    SELECT (SELECT array_agg(id ORDER BY id) FROM public.ps_pay WHERE card = 1) AS plain,
           (SELECT array_agg(event_key) FROM risk_alert.entity_events('ps_pay', 'card', '1')) AS entity_events;

-- claim: a policy that depends on the time zone shows the rows that a plain query shows
CREATE POLICY june ON ps_pay USING (at >= date '2026-06-01');
SET ROLE regress_ps_analyst;
SET timezone = 'America/Denver';
EXECUTE ps_both;
SET timezone = 'Asia/Tokyo';
EXECUTE ps_both;
SELECT event_key FROM risk_alert.entity_alerts('ps_pay', 'card', '2');

-- claim: values are still parsed and formatted in the same way for every session
SET datestyle = 'German, DMY';
SELECT event_key, event FROM risk_alert.entity_events('ps_pay', 'due', '04/03/2026');
SELECT event_key FROM risk_alert.entity_events('ps_pay', 'at', '2026-06-01 03:00');
RESET ROLE;

-- claim: policies also see the caller's date style and search_path
CREATE TABLE ps_days (day text);
INSERT INTO ps_days VALUES ('04.03.2026');
GRANT SELECT ON ps_days TO regress_ps_analyst;
CREATE FUNCTION ps_open(date) RETURNS bool LANGUAGE plpgsql STABLE
    AS 'BEGIN RETURN $1::text IN (SELECT day FROM ps_days) OR $1 IS NULL; END';
ALTER POLICY june ON ps_pay USING (ps_open(due));
SET ROLE regress_ps_analyst;
EXECUTE ps_both;
SELECT event_key FROM risk_alert.entity_alerts('ps_pay', 'card', '2');
SELECT "values" FROM risk_alert.explain_event('ps_pay', '5') WHERE part = '1';
RESET ROLE;

-- claim: "since" takes an event time without a time zone as UTC
CREATE DOMAIN ps_stamp AS timestamp NOT NULL;
CREATE TABLE ps_local (id int PRIMARY KEY, card int, at ps_stamp, r int);
SELECT risk_alert.watch('ps_local', 'at') \gset
INSERT INTO ps_local VALUES (1, 1, '2026-06-01 09:00'), (2, 1, '2026-06-01 11:00');
SELECT event_key, event_time = '2026-06-01 11:00Z' AS in_utc, event
FROM risk_alert.entity_events('ps_local', 'card', '1', since => '2026-06-01 10:00Z');

-- claim: the value can be of a composite type
CREATE TYPE ps_account AS (bank int, number int);
ALTER TABLE ps_local ADD account ps_account DEFAULT '(1,2)';
SELECT event_key FROM risk_alert.entity_events('ps_local', 'account', '(1,2)') ORDER BY 1;

SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream LIKE 'ps\_%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'ps\_%';
DELETE FROM risk_alert.rule_hour WHERE stream LIKE 'ps\_%';
DROP TABLE ps_pay, ps_days, ps_local;
DROP DOMAIN ps_stamp;
DROP TYPE ps_account;
DROP FUNCTION ps_open;
DROP ROLE regress_ps_analyst;
