--
-- If a feature reads the decision column, the screen and the worker score a row differently.  Its
-- alert has the higher score, and so do backtests, _score_again() and explain_event().
--
\set SHOW_CONTEXT never
CREATE TABLE bd_pay (id int PRIMARY KEY, card int, amount int, points int, verdict text, at timestamptz DEFAULT now());
CREATE INDEX ON bd_pay (card, at);
SELECT risk_alert.watch('bd_pay', 'at'),
       risk_alert.create_feature('bd_pay', 'reviews', 'card', 'count(*)', '1 day', $$verdict = 'review'$$),
       risk_alert.create_feature('bd_pay', 'passed', 'card', 'count(*)', '1 day', $$verdict = 'approve'$$),
       risk_alert.create_feature('bd_pay', 'spent', 'card', 'sum(amount)', '1 day', $$verdict IS DISTINCT FROM 'deny'$$),
       risk_alert.create_rule('bd_pay', 'large', 'amount = 500 AND spent > 0', 55),
       risk_alert.create_rule('bd_pay', 'reviewed', 'reviews > 0', 5),
       risk_alert.create_rule('bd_pay', 'reviewed_twice', 'reviews > 1', 5),
       risk_alert.create_rule('bd_pay', 'frequent', 'passed > 1', 70),
       risk_alert.create_rule('bd_pay', 'over_limit', 'spent > 2000', 85),
       risk_alert.add_screen('bd_pay', 'points', 'verdict') \gset

-- claim: the worker raises the screen's score (1, 2), alerts alone (4), or finds less than the screen (5)
INSERT INTO bd_pay VALUES (1, 1, 500);
SELECT risk_alert.drain();
INSERT INTO bd_pay VALUES (2, 1, 500);
INSERT INTO bd_pay VALUES (3, 2, 10);
INSERT INTO bd_pay VALUES (4, 2, 10);
INSERT INTO bd_pay VALUES (5, 3, 3000);
SELECT risk_alert.drain();
SELECT p.id, p.points AS screen, e.score AS alert, b.score AS backtest, b.features
FROM bd_pay p JOIN risk_alert.backtest_events('bd_pay') b ON b.event_key = p.id::text
LEFT JOIN risk_alert.alert_events e ON e.stream = 'bd_pay' AND e.event_key = b.event_key ORDER BY p.id;
SELECT a.event_key, (risk_alert_internal._score_again(a.stream, a.event_key, a.rule_set_version, a.raised_at, 0)).score = e.score AS same
FROM risk_alert.alerts a JOIN risk_alert.alert_events e USING (alert_id, event_key) WHERE a.stream = 'bd_pay' ORDER BY 1;
SELECT p.id, array_agg(e.rule ORDER BY e.rule) FILTER (WHERE e.holds) AS explained
FROM bd_pay p, risk_alert.explain_event('bd_pay', p.id::text) e WHERE e.part = '' GROUP BY 1 ORDER BY 1;

-- claim: so it is for an event that joins an alert with a higher score
SELECT risk_alert.create_rule('bd_pay', 'first', 'id = 7', 15) \gset
INSERT INTO bd_pay VALUES (7, 7, 500);
SELECT risk_alert.drain();
INSERT INTO bd_pay VALUES (8, 7, 500);
SELECT risk_alert.drain();
SELECT p.id, p.points AS screen, e.score AS alert, b.score AS backtest, count(*) OVER (PARTITION BY e.alert_id) AS events
FROM bd_pay p JOIN risk_alert.backtest_events('bd_pay') b ON b.event_key = p.id::text
JOIN risk_alert.alert_events e ON e.stream = 'bd_pay' AND e.event_key = b.event_key WHERE p.card = 7 ORDER BY p.id;

-- claim: a backtest warns if a score differs because the application had supplied a decision of its own
INSERT INTO bd_pay VALUES (6, 4, 10);
INSERT INTO bd_pay (id, card, amount, verdict) VALUES (9, 4, 3000, 'approve');
SELECT risk_alert.drain();
SELECT p.points AS screen, b.score AS backtest
FROM bd_pay p JOIN risk_alert.backtest_events('bd_pay') b ON b.event_key = p.id::text WHERE p.id = 9;

SELECT risk_alert.unwatch('bd_pay') \gset
DELETE FROM risk_alert.alert WHERE stream = 'bd_pay';
DELETE FROM risk_alert.rule_hour WHERE stream = 'bd_pay';
DROP TABLE bd_pay;
