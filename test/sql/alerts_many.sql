-- The cost of analysts' queries depends on the size of the result, not on the total number of alerts.
SET client_min_messages = warning;

-- Alerts of a stream that is gone, as the worker writes them
CREATE FUNCTION raise_many(first int, last int) RETURNS void LANGUAGE sql AS $$
    INSERT INTO risk_alert.alert (stream_id, stream, event_key, entity, lead_rule, event_time, last_event_time, score, decision,
                                  severity, rules, reasons, features, rule_set_version, status, outcome, events, magnitude)
        SELECT -1, 'many', i::text, 'card_id=' || i % 1000, 'r' || i % 3, '2026-01-01', '2026-01-01', i % 50 + 50, 'review',
               (ARRAY['low', 'medium', 'high', 'critical'])[i % 4 + 1], ARRAY['r' || i % 3, 'all'], '[]', '{}', 1,
               CASE WHEN i % 5 = 0 THEN 'open' ELSE 'resolved' END,
               CASE WHEN i % 5 = 0 THEN NULL WHEN i % 5 < 3 THEN 'true_positive' ELSE 'false_positive' END, i % 7 + 1,
               CASE WHEN i % 7 + 1 >= 5 THEN 2 WHEN i % 7 + 1 >= 2 THEN 1 ELSE 0 END
          FROM generate_series(first, last) i;
    INSERT INTO risk_alert.alert_event (stream_id, event_key, alert_id, event_time, score, rules)
        SELECT stream_id, event_key, alert_id, event_time, score, rules
          FROM risk_alert.alert WHERE stream = 'many' AND event_key::int BETWEEN first AND last;
$$;

-- Pages that a query reads.  It runs twice, as the first one may find dead entries of indexes.
CREATE FUNCTION pages(query text) RETURNS int LANGUAGE plpgsql AS $$
DECLARE
    plan json;
BEGIN
    FOR i IN 1 .. 2 LOOP
        EXECUTE 'EXPLAIN (ANALYZE, BUFFERS, TIMING OFF, FORMAT JSON) ' || query INTO plan;
    END LOOP;
    RETURN (plan -> 0 -> 'Plan' ->> 'Shared Hit Blocks')::int + (plan -> 0 -> 'Plan' ->> 'Shared Read Blocks')::int;
END
$$;

CREATE TABLE question (id int, query text, few int, many int);
INSERT INTO question (id, query) VALUES
    (1, 'SELECT * FROM risk_alert.open_alerts LIMIT 20'),
    (2, 'SELECT * FROM risk_alert.alerts WHERE entity = ''card_id=77'' LIMIT 3'),
    (3, 'SELECT * FROM risk_alert.alert_events WHERE event_key = ''77'''),
    (4, 'SELECT * FROM risk_alert.rule_performance');

-- Have all alerts counted
CREATE FUNCTION count_all() RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    WHILE risk_alert_internal._count_alerts(100) LOOP
    END LOOP;
END
$$;

SELECT raise_many(1, 3000);
SELECT count_all();
VACUUM ANALYZE risk_alert.alert, risk_alert.alert_event, risk_alert.alert_count;
UPDATE question SET few = pages(query);
SELECT raise_many(3001, 30000);
SELECT count_all();
VACUUM ANALYZE risk_alert.alert, risk_alert.alert_event, risk_alert.alert_count;
UPDATE question SET many = pages(query);
\echo '-- ten times the alerts, and no question reads twice the pages'
SELECT id, many <= greatest(2 * few, 40) AS as_cheap, CASE WHEN many > greatest(2 * few, 40) THEN format('%s, %s', few, many) END AS pages
  FROM question ORDER BY id;

\echo '-- the worst open alerts come first'
SELECT count(*) FILTER (WHERE o.alert_id IS DISTINCT FROM s.alert_id) AS wrong
  FROM (SELECT row_number() OVER (), alert_id FROM (SELECT * FROM risk_alert.open_alerts LIMIT 100) x) o
  FULL JOIN (SELECT row_number() OVER (ORDER BY array_position('{critical,high,medium,low}', severity), score DESC, events >= 5 DESC,
                                                events >= 2 DESC, raised_at, alert_id), alert_id
               FROM risk_alert.alert WHERE status <> 'resolved' ORDER BY 1 LIMIT 100) s USING (row_number);

\echo '-- entities and keys of any length are found'
UPDATE risk_alert.alert SET entity = repeat('x', 100000) WHERE stream = 'many' AND event_key = '5';
SELECT event_key FROM risk_alert.alerts WHERE entity = repeat('x', 100000);
SELECT count(*) FROM risk_alert.alerts WHERE entity = repeat('x', 99999);

-- The alerts themselves tell what rule_performance should say
CREATE VIEW wrong AS
    SELECT count(*) AS wrong
      FROM (SELECT stream, rule, alerts, true_positives, false_positives FROM risk_alert.rule_performance
             WHERE stream = 'many') p
      FULL JOIN (SELECT stream, rule, count(*) AS alerts, count(*) FILTER (WHERE outcome = 'true_positive') AS true_positives,
                        count(*) FILTER (WHERE outcome = 'false_positive') AS false_positives
                   FROM risk_alert.alert, unnest(rules) rule WHERE stream = 'many' GROUP BY stream, rule) a
        ON p = a
     WHERE p IS NULL OR a IS NULL;
\echo '-- rule_performance is right: at first'
SELECT * FROM wrong;
SELECT rule, alerts, true_positives, false_positives, precision FROM risk_alert.rule_performance WHERE stream = 'many' ORDER BY rule;

SELECT raise_many(30001, 30050);
CREATE VIEW recent AS
    SELECT alert_id, outcome FROM risk_alert.alert WHERE stream = 'many' AND event_key::int BETWEEN 29951 AND 30050;

\echo '-- with alerts resolved and reopened, counted before or not'
SELECT count(risk_alert.resolve(alert_id, 'false_positive')) FROM recent WHERE outcome IS NULL;
SELECT * FROM wrong;
SELECT count(risk_alert.reopen(alert_id)) FROM recent WHERE outcome = 'true_positive';
SELECT * FROM wrong;
\echo '-- with some that are inconclusive for a while'
SELECT count(risk_alert.resolve(alert_id, 'inconclusive')) > 0 FROM recent WHERE outcome IS NULL;
SELECT * FROM wrong;
SELECT count(risk_alert.reopen(alert_id)) > 0 FROM recent WHERE outcome = 'inconclusive';
SELECT * FROM wrong;
\echo '-- with many that are resolved at once'
BEGIN;
SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'false_positive') > 0 FROM recent;
SELECT * FROM wrong;
ROLLBACK;
\echo '-- after a rollback'
BEGIN;
SELECT count(risk_alert.resolve(alert_id, 'true_positive')) FROM recent WHERE outcome IS NULL;
SELECT * FROM wrong;
DELETE FROM risk_alert.alert WHERE stream = 'many' AND event_key::int > 29990;
SELECT * FROM wrong;
ROLLBACK;
SELECT * FROM wrong;
\echo '-- once these are counted, too'
SELECT count_all();
SELECT * FROM wrong;
SELECT count(risk_alert.resolve(alert_id, 'true_positive')) FROM recent WHERE outcome IS NULL;
SELECT count_all();
SELECT * FROM wrong;
\echo '-- and with old alerts deleted'
DELETE FROM risk_alert.alert WHERE stream = 'many' AND event_key::int < 20000;
SELECT * FROM wrong;
DELETE FROM risk_alert.alert WHERE stream = 'many';
SELECT * FROM wrong;
SELECT count(*) FROM risk_alert.rule_performance WHERE stream = 'many';

DROP VIEW recent, wrong;
DROP TABLE question;
DROP FUNCTION raise_many, pages, count_all;
VACUUM risk_alert.alert, risk_alert.alert_event, risk_alert.alert_count;
