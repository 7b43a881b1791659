-- queue.sql: the alerts and the queries of bench/queue.  psql variables: alerts, rounds.

ALTER TABLE payments ADD fraud bool;
CREATE INDEX ON payments (card_id, created_at);
SELECT risk_alert.watch('payments', 'created_at', entity => 'card_id', amount => 'amount', label => 'fraud', suppress => '0');
SELECT risk_alert.create_feature('payments', 'n', 'card_id', 'count(*)', '1 day'), risk_alert.set_deadline('high', '1 day');
SELECT risk_alert.create_rule('payments', 'r' || n, format('channel = %s AND amount > 0', n), 50 + n * 3,
                              ('{low,medium,high,critical}'::text[])[1 + n % 4])
FROM generate_series(0, 9) n;

-- Every payment raises an alert
INSERT INTO payments
SELECT n, now() - interval '30 days' * (1 - n::float8 / :alerts), n % (:alerts / 10), 1, 1 + n % 977, 'DE', n % 10, n % 100 = 0
FROM generate_series(1, :alerts) n;
SELECT risk_alert.drain('10 minutes');
SELECT risk_alert.resolve_alerts(array_agg(alert_id), 'false_positive') FROM risk_alert.alerts WHERE hashint8(alert_id) % 5 = 0;
SELECT risk_alert.assign(alert_id, current_user) FROM risk_alert.open_alerts WHERE alert_id % 2000 = 1;
UPDATE risk_alert.alert SET raised_at = event_time;
SET lock_timeout = '1h';
VACUUM (FULL) risk_alert.alert;
VACUUM ANALYZE;

CREATE FUNCTION bench.milliseconds(query text) RETURNS float8 LANGUAGE plpgsql STRICT AS $$
DECLARE
    started timestamptz := clock_timestamp();
BEGIN
    EXECUTE query;
    RETURN 1000 * extract(epoch FROM clock_timestamp() - started);
END
$$;

SET search_path = public, risk_alert;
CREATE TABLE bench.queue_call (place serial, name text, ours text, peer text);
INSERT INTO bench.queue_call (name, ours, peer) VALUES
    ('a page of open alerts', 'alert_queue()', 'open_alerts LIMIT 50'),
    ('a page of one rule', $$alert_queue(rule => 'r0')$$, $$open_alerts WHERE lead_rule = 'r0' LIMIT 50$$),
    ('a page of overdue alerts', $$alert_queue('overdue')$$, 'open_alerts WHERE due_at < now() ORDER BY due_at LIMIT 50'),
    ('a page of resolved alerts', $$alert_queue('resolved')$$,
     $$alerts WHERE status = 'resolved' ORDER BY resolved_at DESC LIMIT 50$$),
    ('a search', $$alert_queue(search => '471')$$, $$open_alerts WHERE event_key = '471' OR entity = 'card_id=471'$$),
    ('the counts of all filters', 'alert_counts()',
     $$(SELECT count(*), count(assignee), count(*) FILTER (WHERE due_at < now()) FROM alerts WHERE status <> 'resolved'
         GROUP BY stream, lead_rule, severity) c$$),
    ('an alert, its row and explanation', 'ROWS FROM (alert_details(471), alert_row(471), explain_alert(471))', NULL),
    ('an entity''s events and alerts',
     $$ROWS FROM (entity_events('payments', 'card_id', '471'), entity_alerts('payments', 'card_id', '471'))$$, NULL),
    ('daily_alerts()', $$daily_alerts('payments')$$, NULL),
    ('daily_frauds()', $$daily_frauds('payments')$$, NULL),
    ('analyst_activity()', $$analyst_activity('payments')$$, NULL),
    ('rule_quality()', $$rule_quality('payments')$$, NULL);

CREATE TABLE bench.queue_result AS
SELECT place, name, round(percentile_cont(0.5) WITHIN GROUP (ORDER BY ours)::numeric, 1) AS ours,
       round(percentile_cont(0.5) WITHIN GROUP (ORDER BY peer)::numeric, 1) AS peer
FROM (SELECT place, name, bench.milliseconds('SELECT * FROM ' || ours) AS ours,
             bench.milliseconds('SELECT * FROM ' || peer) AS peer
      FROM generate_series(1, :rounds), bench.queue_call OFFSET 0) timed
GROUP BY place, name;
