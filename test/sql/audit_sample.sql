--
-- A sample of the events that pass goes to review, and says what the rules miss
--
\set SHOW_CONTEXT never
\set VERBOSITY terse
CREATE ROLE ra_audit_analyst IN ROLE risk_alert_analyst;
CREATE TABLE au_pay (id int PRIMARY KEY, card int, amount int, at timestamptz NOT NULL DEFAULT now());
CREATE TABLE au_wire (LIKE au_pay INCLUDING ALL);
CREATE INDEX ON au_pay (card, at);
SELECT risk_alert.watch('au_pay', event_time => 'at'), risk_alert.watch('au_wire', event_time => 'at');
SELECT risk_alert.create_feature('au_pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT count(risk_alert.create_rule(s, 'large', 'amount > 1000', points => 60)), count(risk_alert.create_rule(s, 'even', 'amount % 2 = 0', points => 10))
  FROM unnest('{au_pay,au_wire}'::text[]) s;
SELECT risk_alert.add_screen('au_wire');
CREATE VIEW samples AS SELECT * FROM risk_alert.alerts WHERE decision = 'approve';

-- claim: none is taken unless somebody wants it
INSERT INTO au_pay SELECT i, 1, 7 FROM generate_series(-100, -1) i;
SELECT risk_alert.drain();
SELECT count(*) FROM samples;

-- claim: a hash of the key chooses, of screened rows, too; events that raise an alert are not among them
SELECT risk_alert.set_audit_sample('au_pay', 0.1), risk_alert.set_audit_sample('au_wire', 0.1);
SELECT stream, audit_share FROM risk_alert.streams WHERE stream LIKE 'au%' ORDER BY 1;
SELECT stream, alerts FROM risk_alert.stat_streams WHERE stream LIKE 'au%' ORDER BY 1;
INSERT INTO au_pay SELECT i, 1, CASE WHEN i % 50 = 0 THEN 2000 ELSE i % 10 END FROM generate_series(1, 2000) i;
INSERT INTO au_wire SELECT i, 1, CASE WHEN i % 50 = 0 THEN 2000 ELSE i % 10 END FROM generate_series(1, 2000) i;
SELECT risk_alert.drain();
CREATE VIEW should AS SELECT id::text AS event_key FROM generate_series(1, 2000) id
 WHERE id % 50 <> 0 AND hashtextextended(id::text, 0) < 0.1 * 2::float8 ^ 64 - 2::float8 ^ 63;
SELECT count(*) BETWEEN 150 AND 250 AS about_a_tenth FROM should;
SELECT s.stream, count(*) = (SELECT count(*) FROM should) AS as_many, count(*) FILTER (WHERE event_key NOT IN (TABLE should)) AS others
  FROM samples s GROUP BY 1 ORDER BY 1;

-- claim: they are the last ones to be worked on, are about nobody, and do not count as alerts, of the stream or of a rule
SELECT DISTINCT severity, lead_rule, rules, entity, events, reasons, features ? 'n' AS features FROM samples ORDER BY features;
SELECT stream, alerts + folded AS alerts FROM risk_alert.stat_streams WHERE stream LIKE 'au%' ORDER BY 1;
SELECT s.stream, q.rule, q.alerts FROM risk_alert.streams s, risk_alert.rule_quality(s.stream) q
 WHERE s.stream LIKE 'au%' ORDER BY 1, 2;
SET ROLE ra_audit_analyst;
SELECT lead_rule FROM risk_alert.next_alert('au_pay');
RESET ROLE;

-- claim: a smaller share is a part of the larger one
CREATE TABLE au_few (LIKE au_pay INCLUDING ALL);
SELECT risk_alert.watch('au_few', event_time => 'at');
SELECT risk_alert.set_audit_sample('au_few', 0.02);
INSERT INTO au_few SELECT i, 1, 1 FROM generate_series(1, 2000) i WHERE i % 50 <> 0;
SELECT risk_alert.drain();
SELECT count(*) > 10 AS some, count(*) FILTER (WHERE event_key NOT IN (TABLE should)) AS others FROM samples WHERE stream = 'au_few';

-- claim: the history has the share
SELECT definition -> 'audit_share' AS share FROM risk_alert.rule_set_history WHERE stream = 'au_few' ORDER BY version DESC LIMIT 1;

-- claim: the limits are Wilson's: the shares of which the observed one is 1.96 standard deviations away; inconclusive samples don't count
DELETE FROM risk_alert.alert WHERE stream LIKE 'au%';
SELECT * FROM risk_alert.missed_estimate('au_pay');
CREATE FUNCTION estimate(missed int, resolved int) RETURNS SETOF record LANGUAGE sql AS $$
    DELETE FROM risk_alert.alert WHERE stream = 'au_pay';
    INSERT INTO risk_alert.alert (stream_id, stream, event_key, lead_rule, event_time, last_event_time, score, decision, severity, rules, reasons, features,
                                  rule_set_version, status, outcome)
        SELECT -1, 'au_pay', i, 'audit_sample', now(), now(), 0, 'approve', 'low', '{}', '[]', '{}', 1, 'resolved',
               CASE WHEN i <= missed THEN 'true_positive' WHEN i <= resolved THEN 'false_positive' ELSE 'inconclusive' END
          FROM generate_series(1, resolved + 3) i;
    SELECT * FROM risk_alert.missed_estimate('au_pay');
$$;
SELECT e.*, round(abs(share - at_least) - 1.96 * sqrt(at_least * (1 - at_least) / resolved), 3) AS wrong_low,
       round(abs(share - at_most) - 1.96 * sqrt(at_most * (1 - at_most) / resolved), 3) AS wrong_high
  FROM (VALUES (1, 81, 263), (2, 15, 148), (3, 0, 20), (4, 1, 29), (5, 5, 5)) v (n, missed, of),
       estimate(v.missed, v.of) e (sampled bigint, resolved bigint, missed bigint, share numeric, at_least numeric, at_most numeric) ORDER BY n;

-- claim: no other shares
SELECT risk_alert.set_audit_sample('au_pay', 10);
SELECT risk_alert.set_audit_sample('au_pay', 'NaN');
SELECT risk_alert.set_audit_sample('au_none', 0.1);
SELECT risk_alert.set_audit_sample(NULL, 0.1);
SELECT * FROM risk_alert.missed_estimate('au_none');

-- claim: NULL and 0 end it
SELECT risk_alert.set_audit_sample('au_pay', 0), risk_alert.set_audit_sample('au_wire', NULL);
SELECT stream, audit_share FROM risk_alert.streams WHERE stream LIKE 'au%' ORDER BY 1;

SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream LIKE 'au%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'au%';
DROP VIEW should, samples;
DROP FUNCTION estimate(int, int);
DROP TABLE au_pay, au_wire, au_few;
DROP ROLE ra_audit_analyst;
