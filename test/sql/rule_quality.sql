--
-- How good rules are over a period, and which of them find the same
--
\set SHOW_CONTEXT never
\set VERBOSITY terse
CREATE ROLE ra_quality_analyst IN ROLE risk_alert_analyst;
CREATE TABLE rq_pay (id int PRIMARY KEY, card int, amount int, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('rq_pay', event_time => 'at');
SELECT risk_alert.create_rule('rq_pay', 'large', 'amount > 1000', points => 60);
SELECT risk_alert.create_rule('rq_pay', 'round', 'amount % 100 = 0', points => 50);
SELECT risk_alert.create_rule('rq_pay', 'small', 'amount < 10', points => 10);
SELECT risk_alert.create_rule('rq_pay', 'dead', 'amount < 0');
SELECT risk_alert.create_rule('rq_pay', 'trial', 'amount > 1', status => 'shadow');
-- large alone: 1, 2; large and round: 3, 4, 5; round alone: 6; small, without an alert: 7, 8
INSERT INTO rq_pay (id, amount) VALUES (1, 1001), (2, 1002), (3, 2000), (4, 2000), (5, 2000), (6, 100), (7, 1), (8, 2);
SELECT risk_alert.drain();
SELECT count(risk_alert.resolve(alert_id, CASE event_key WHEN '1' THEN 'false_positive' WHEN '2' THEN 'inconclusive' ELSE 'true_positive' END))
  FROM risk_alert.alerts WHERE stream = 'rq_pay' AND event_key IN ('1', '2', '3', '4');

-- claim: each rule has what it did, and those that did nothing are there, too
SET ROLE ra_quality_analyst;
SELECT * FROM risk_alert.rule_quality('rq_pay');

-- claim: of each rule's alerts, those that it raised alone, and those for which another one fired, too
SELECT * FROM risk_alert.rule_overlap('rq_pay');
RESET ROLE;

-- claim: a period has what was counted and raised within it
SELECT quote_literal(date_trunc('day', now(), 'UTC') - interval '48 hours') || '::timestamptz' AS day \gset
UPDATE risk_alert.rule_hour SET hour = :day + '10:00' WHERE stream = 'rq_pay';
UPDATE risk_alert.alert SET raised_at = :day + '10:30' WHERE stream = 'rq_pay';
INSERT INTO rq_pay (id, amount) VALUES (9, 2000);
SELECT risk_alert.drain();
SELECT rule, fired, alerts, open, precision FROM risk_alert.rule_quality('rq_pay', :day + '10:15', :day + '10:45') WHERE fired > 0;
SELECT rule, fired, alerts, open, precision FROM risk_alert.rule_quality('rq_pay', from_time => :day + '11:00') WHERE fired > 0;
SELECT count(*), sum(fired), sum(alerts) FROM risk_alert.rule_quality('rq_pay', to_time => :day + '10:00');
SELECT * FROM risk_alert.rule_overlap('rq_pay', from_time => :day + '11:00');

-- claim: what a rule did outlives it, also what the worker has not written yet; a new one of that name goes on
INSERT INTO rq_pay (id, amount) VALUES (10, 3000);
DO $$
BEGIN
    WHILE NOT EXISTS (SELECT FROM risk_alert.alerts WHERE stream = 'rq_pay' AND event_key = '10') LOOP
        PERFORM pg_sleep(0.01);
    END LOOP;
END
$$;
SELECT risk_alert.drop_rule('rq_pay', 'large');
SELECT risk_alert.drain();
SELECT rule, status, fired, alerts FROM risk_alert.rule_quality('rq_pay') WHERE rule = 'large';
SELECT risk_alert.create_rule('rq_pay', 'large', 'amount > 5000', points => 60);
SELECT fired AS before FROM risk_alert.rule_quality('rq_pay') WHERE rule = 'large' \gset
INSERT INTO rq_pay (id, amount) VALUES (11, 6000);
SELECT risk_alert.drain();
SELECT status, fired - :before AS more FROM risk_alert.rule_quality('rq_pay') WHERE rule = 'large';

-- claim: an alert about a rule itself says nothing about what it finds
INSERT INTO risk_alert.alert (stream_id, stream, lead_rule, event_time, last_event_time, score, decision, severity, rules, reasons, features, rule_set_version)
    SELECT stream_id, name, 'dead', now(), now(), 0, 'review', 'high', '{dead}', '[]', '{}', version FROM risk_alert.stream WHERE name = 'rq_pay';
SELECT alerts FROM risk_alert.rule_quality('rq_pay') WHERE rule = 'dead';
SELECT count(*) FROM risk_alert.rule_overlap('rq_pay') WHERE rule = 'dead';

-- claim: so does what the rules of a stream did; a stream that never was is refused
SELECT risk_alert.unwatch('rq_pay');
SELECT rule, status, fired > 0 AS fired FROM risk_alert.rule_quality('rq_pay');
SELECT * FROM risk_alert.rule_quality('rq_none');
SELECT * FROM risk_alert.rule_overlap('rq_none');
SELECT * FROM risk_alert.rule_quality(NULL);
DELETE FROM risk_alert.alert WHERE stream = 'rq_pay';
DROP TABLE rq_pay;
DROP ROLE ra_quality_analyst;
