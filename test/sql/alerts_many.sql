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
    (3, 'SELECT * FROM risk_alert.alert_events WHERE event_key = ''77''');

SELECT raise_many(1, 3000);
VACUUM ANALYZE risk_alert.alert, risk_alert.alert_event;
UPDATE question SET few = pages(query);
SELECT raise_many(3001, 30000);
VACUUM ANALYZE risk_alert.alert, risk_alert.alert_event;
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

DELETE FROM risk_alert.alert WHERE stream = 'many';
DROP TABLE question;
DROP FUNCTION raise_many, pages;
VACUUM risk_alert.alert, risk_alert.alert_event;
