-- hops(): what counts towards the budget, what happens above it, and which searches are left out
\set VERBOSITY terse
SET TimeZone = 'UTC';
CREATE TABLE moves (id int PRIMARY KEY, payer text, payee text, amount int DEFAULT 1000, day date,
                    risk int, verdict text, skipped text);
CREATE INDEX ON moves (payer, day);
SELECT risk_alert.watch('moves', 'day', suppress => '0', entity => 'id');
SELECT risk_alert.create_feature('moves', 'cy', 'payer', 'hops(payee, event.payer, 4, 1)', '20 days',
                                 'amount >= 100 AND (id > 0 AND event.amount >= 1000)', lookup => 'payee');
CREATE FUNCTION cy(payer text, payee text, amount int DEFAULT 1000) RETURNS jsonb LANGUAGE sql
    RETURN (risk_alert.risk_assess('moves', jsonb_build_object('payer', payer, 'payee', payee, 'day', '2026-01-02',
                                                               'amount', amount))).features -> 'cy';

-- Rows that fail the filter do not use up the budget, but at most ten times the budget is read
INSERT INTO moves VALUES (1, 'a', 'b', 1000, '2026-01-01');
INSERT INTO moves SELECT i, 'a', 'x', 1, '2026-01-01' FROM generate_series(11, 19) i;
SELECT cy('b', 'a') AS ten_rows;
INSERT INTO moves VALUES (20, 'a', 'x', 1, '2026-01-01');
SELECT cy('b', 'a') AS eleven_rows;

-- There is no search if the event alone makes the filter fail
SELECT cy('b', 'a', 5) AS small, cy('b', 'a', NULL) AS unknown;
SELECT risk_alert.create_feature('moves', 'either', 'payer', 'hops(payee, event.payer, 4)', '20 days',
                                 'event.amount >= 1000 OR amount >= 1000', lookup => 'payee');
SELECT features FROM risk_alert.risk_assess('moves', '{"payer": "b", "payee": "a", "amount": 5, "day": "2026-01-02"}');
SELECT risk_alert.drop_feature('moves', 'either');
DELETE FROM moves WHERE amount = 1;
INSERT INTO moves VALUES (2, 'a', 'x', 1000, '2026-01-01');
SELECT cy('b', 'a') AS two_pass;
SELECT risk_alert.drain();

-- Conditions fail also if there are enough of them for the predicate index.  A reason says "unknown".
SELECT count(risk_alert.create_rule('moves', 'r' || n, 'cy >= ' || n, 15)) FROM generate_series(1, 4) n;
SELECT risk_alert.create_rule('moves', 'large', 'amount >= 5000', 60, reason => 'back in {cy}');
INSERT INTO moves VALUES (3, 'b', 'a', 5000, '2026-01-02');
SELECT risk_alert.drain();
SELECT rule, errors, last_error FROM risk_alert.stat_rules WHERE stream = 'moves' ORDER BY 1;
SELECT reasons -> 0 ->> 'text' AS reason, features FROM risk_alert.alerts WHERE stream = 'moves';
SELECT condition, errors FROM risk_alert.rule_variants('moves', ARRAY['cy >= 1', 'cy >= 2', 'cy >= 3', 'cy >= 4']);
SELECT remediation FROM risk_alert.check_setup() WHERE object = 'moves.r1';
SELECT risk_alert.add_screen('moves', 'risk', 'verdict', on_failure => 'closed', skipped_column => 'skipped') IS NOT NULL;
INSERT INTO moves VALUES (4, 'b', 'a', 1000, '2026-01-02'), (5, 'b', 'a', 5, '2026-01-02')
    RETURNING id, risk, verdict, skipped;
SELECT risk_alert.drain();
SELECT count(risk_alert.drop_rule('moves', 'r' || n)) FROM generate_series(2, 4) n;

-- A screen leaves the searches of shadow rules and models to the worker, which adds them to the alerts.
-- The function tells who searches.
CREATE FUNCTION traced(amount int) RETURNS bool LANGUAGE plpgsql IMMUTABLE
    AS $$ BEGIN RAISE NOTICE 'searching'; RETURN true; END $$;
SELECT risk_alert.alter_feature('moves', 'cy', aggregate => 'hops(payee, event.payer, 4)', filter => 'traced(amount)');
SELECT risk_alert.alter_rule('moves', 'r1', status => 'shadow');
SELECT risk_alert.create_rule('moves', 'no_cycle', 'cy IS NULL OR cy < 1', 10, status => 'shadow');
INSERT INTO moves VALUES (31, 'p', 'q', 1, '2026-02-01');
INSERT INTO moves VALUES (32, 'q', 'p', 5000, '2026-02-02') RETURNING id, risk, verdict, skipped;
SELECT risk_alert.drain();
SELECT risk_alert.alter_rule('moves', 'large', reason => 'large');
INSERT INTO moves VALUES (33, 'q', 'p', 5000, '2026-02-02'), (34, 'q', 'p', 1, '2026-02-02')
    RETURNING id, risk, verdict, skipped;
SELECT risk_alert.drain();
SELECT risk_alert.load_model('moves', 'm', '{"features": ["cy"], "coef": {"cy": 1}, "intercept": 0}', points => 10);
SELECT risk_alert.alter_rule('moves', 'm', status => 'shadow');
INSERT INTO moves VALUES (35, 'q', 'p', 5000, '2026-02-02') RETURNING id, risk, verdict, skipped;
SELECT risk_alert.drain();
SELECT rule, fired FROM risk_alert.stat_rules WHERE stream = 'moves' AND rule IN ('r1', 'no_cycle') ORDER BY 1;
SELECT event_key, reasons -> 0 ->> 'text' AS reason, features FROM risk_alert.alerts
 WHERE stream = 'moves' AND event_time > '2026-02-01' ORDER BY 1;
SELECT risk_alert.drop_model('moves', 'm');
SELECT risk_alert.alter_feature('moves', 'cy', filter => 'amount > 0');

-- After a wait, later rows can form the chain, but the event itself cannot
SELECT risk_alert.create_rule('moves', 'returned', 'cy IS NOT NULL', 60, wait => '2 days');
INSERT INTO moves VALUES (41, 'z', 'z', 1, '2026-03-01'), (42, 'm', 'n', 1, '2026-03-01'), (43, 'n', 'm', 1, '2026-03-02');
SELECT risk_alert.drain();
SELECT event_key, features FROM risk_alert.alerts WHERE stream = 'moves' AND event_time >= '2026-03-01' ORDER BY 1;
SET client_min_messages = error;
SELECT event_key, features FROM risk_alert.backtest_events('moves', '2026-03-01') WHERE wait > '0' ORDER BY 1;
RESET client_min_messages;

-- risk_assess() takes an event for a stored row only if the key and the time are the same
SELECT day, (risk_alert.risk_assess('moves', jsonb_build_object('id', 31, 'payer', 'q', 'payee', 'p', 'amount', 1,
                                                                'day', day))).features
  FROM unnest('{2026-02-01,2026-02-05}'::date[]) day;

SELECT risk_alert.unwatch('moves');
DROP FUNCTION cy, traced;
DROP TABLE moves;
