---
--- Past events by the present rules
---
SET timezone = 'UTC';
CREATE TABLE bt_pay (id int PRIMARY KEY, card int, amount int, at timestamptz, is_fraud bool);
CREATE INDEX ON bt_pay (card, at);
INSERT INTO bt_pay SELECT n, n % 5, n % 13, '2026-01-01'::timestamptz + n * interval '10 minutes', CASE WHEN n % 7 > 0 THEN n % 13 > 9 END
FROM generate_series(1, 1000) n;
SELECT risk_alert.watch('bt_pay', event_time => 'at');
SELECT risk_alert.create_feature('bt_pay', 'total', entity => 'card', aggregate => 'sum(amount)', within => '1 day');
SELECT risk_alert.create_rule('bt_pay', 'large', 'amount > 8', points => 60);
SELECT risk_alert.create_rule('bt_pay', 'much', 'total > 180', points => 55);
SELECT risk_alert.create_rule('bt_pay', 'tried', 'amount = 12', points => 90, status => 'shadow');

-- claim: the numbers are those that SQL gives; the window reaches back before the first event
SELECT rule, events, fired, alerts, true_positives, false_positives, round("precision"::numeric, 4) AS "precision", round(recall::numeric, 4) AS recall
FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-05', label => 'is_fraud');
WITH scored AS (
    SELECT *, sum(amount) OVER (PARTITION BY card ORDER BY at RANGE BETWEEN interval '23:59:59.999999' PRECEDING AND CURRENT ROW) > 180 AS much FROM bt_pay),
fired AS (
    SELECT s.*, v.* FROM scored s, LATERAL (VALUES (NULL, amount > 8 OR much), ('large', amount > 8), ('much', much), ('tried', amount = 12)) v (rule, fires)
    WHERE at >= '2026-01-03' AND at < '2026-01-05')
SELECT rule, count(*) AS events, count(*) FILTER (WHERE fires) AS fired, count(*) FILTER (WHERE fires AND (amount > 8 OR much)) AS alerts,
    count(*) FILTER (WHERE fires AND is_fraud) AS true_positives, count(*) FILTER (WHERE fires AND NOT is_fraud) AS false_positives,
    round(count(*) FILTER (WHERE fires AND is_fraud)::numeric / nullif(count(*) FILTER (WHERE fires AND is_fraud IS NOT NULL), 0), 4) AS "precision",
    round(count(*) FILTER (WHERE fires AND is_fraud)::numeric / count(*) FILTER (WHERE is_fraud), 4) AS recall
FROM fired GROUP BY rule ORDER BY rule NULLS FIRST;

-- claim: the same for a condition that is no rule; new is what the rules approve
SELECT events, fired, new_alerts, true_positives, false_positives, new_true_positives, round("precision"::numeric, 4) AS "precision", errors
FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 5 AND total < 178'], '2026-01-03', '2026-01-05', label => 'is_fraud');
WITH scored AS (
    SELECT *, sum(amount) OVER (PARTITION BY card ORDER BY at RANGE BETWEEN interval '23:59:59.999999' PRECEDING AND CURRENT ROW) AS total FROM bt_pay)
SELECT count(*) AS events, count(*) FILTER (WHERE fires) AS fired, count(*) FILTER (WHERE fires AND approved) AS new_alerts,
    count(*) FILTER (WHERE fires AND is_fraud) AS true_positives, count(*) FILTER (WHERE fires AND NOT is_fraud) AS false_positives,
    count(*) FILTER (WHERE fires AND is_fraud AND approved) AS new_true_positives,
    round(count(*) FILTER (WHERE fires AND is_fraud)::numeric / count(*) FILTER (WHERE fires AND is_fraud IS NOT NULL), 4) AS "precision"
FROM scored, LATERAL (SELECT amount > 5 AND total < 178 AS fires, NOT (amount > 8 OR total > 180) AS approved) v
WHERE at >= '2026-01-03' AND at < '2026-01-05';

-- claim: what was saved is the sum over the frauds that were found; an amount that is NULL adds nothing
SELECT rule, true_positives, amount_caught FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-05', label => 'is_fraud', amount => 'nullif(amount, 10) * 1.05');
SELECT count(*) AS true_positives, sum(nullif(amount, 10) * 1.05) AS amount_caught FROM bt_pay WHERE at >= '2026-01-03' AND at < '2026-01-05' AND amount > 8 AND is_fraud;
SELECT true_positives, amount_caught FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 8'], '2026-01-03', '2026-01-05', label => 'is_fraud', amount => 'amount');
SELECT sum(amount) AS amount_caught FROM bt_pay WHERE at >= '2026-01-03' AND at < '2026-01-05' AND amount > 8 AND is_fraud;
SELECT amount_caught FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 100'], label => 'is_fraud', amount => 'amount::float8');
SELECT amount_caught FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 8'], label => 'is_fraud');
SELECT amount_caught FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 8'], label => 'is_fraud', amount => 'at');

-- claim: a condition that fails does not fire, and that is counted
SELECT fired, errors FROM risk_alert.rule_variants('bt_pay', ARRAY['10 / (amount - 5) = 10'], '2026-01-03', '2026-01-05');
SELECT count(*) FILTER (WHERE amount = 6) AS fired, count(*) FILTER (WHERE amount = 5) AS errors FROM bt_pay WHERE at >= '2026-01-03' AND at < '2026-01-05';

-- claim: a feature over frauds knows those of which the bank knew at the time, and no later ones
SELECT risk_alert.create_feature('bt_pay', 'reported', entity => 'card', aggregate => 'count(*)', within => '2 days', filter => 'is_fraud');
SELECT risk_alert.create_rule('bt_pay', 'misused', 'reported >= 6', points => 60, status => 'shadow');
SELECT fired, true_positives FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-07', label => 'is_fraud', label_delay => '1 day') WHERE rule = 'misused';
SELECT count(*) AS fired, count(*) FILTER (WHERE is_fraud) AS true_positives FROM bt_pay p WHERE at >= '2026-01-03' AND at < '2026-01-07'
    AND 6 <= (SELECT count(*) FROM bt_pay q WHERE q.card = p.card AND q.is_fraud AND q.at > p.at - interval '2 days' AND q.at <= p.at - interval '1 day');
SELECT fired, true_positives FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-07', label => 'is_fraud') WHERE rule = 'misused';
SELECT count(*) AS fired, count(*) FILTER (WHERE is_fraud) AS true_positives FROM bt_pay p WHERE at >= '2026-01-03' AND at < '2026-01-07'
    AND 6 <= (SELECT count(*) FROM bt_pay q WHERE q.card = p.card AND q.is_fraud AND q.at > p.at - interval '2 days' AND q.at <= p.at);

-- claim: nor does a condition that is tried, whether rules use the column or not
SELECT fired FROM risk_alert.rule_variants('bt_pay', ARRAY['is_fraud IS NOT NULL'], '2026-01-03', '2026-01-07', label => 'is_fraud', label_delay => '1 day');
SELECT fired, true_positives FROM risk_alert.rule_variants('bt_pay', ARRAY['is_fraud IS NULL AND amount = 12'], '2026-01-03', '2026-01-07', label => 'is_fraud', label_delay => '1 day');
SELECT count(*) AS fired, count(*) FILTER (WHERE is_fraud) AS true_positives FROM bt_pay WHERE at >= '2026-01-03' AND at < '2026-01-07' AND amount = 12;
ALTER TABLE bt_pay ADD reported bool DEFAULT false;
UPDATE bt_pay SET reported = is_fraud;
SELECT fired FROM risk_alert.rule_variants('bt_pay', ARRAY['event.reported'], '2026-01-03', '2026-01-07', label => 'reported', label_delay => '1 day');
SELECT fired, true_positives FROM risk_alert.rule_variants('bt_pay', ARRAY['NOT event.reported AND amount = 12'], '2026-01-03', '2026-01-07', label => 'reported', label_delay => '1 day');
SELECT fired > 0 AS sees_it FROM risk_alert.rule_variants('bt_pay', ARRAY['event.reported'], '2026-01-03', '2026-01-07', label => 'reported');
ALTER TABLE bt_pay DROP reported;

-- claim: what a row cannot have got later than its other columns is known at once
ALTER TABLE bt_pay ALTER amount SET NOT NULL;
SELECT fired, true_positives FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-07', label => 'is_fraud AND amount > 10 AND id > 0 AND at > ''2026-01-04''', label_delay => '1 day') WHERE rule = 'large';
SELECT count(*) AS fired, count(*) FILTER (WHERE is_fraud AND amount > 10 AND at > '2026-01-04') AS true_positives FROM bt_pay WHERE at >= '2026-01-03' AND at < '2026-01-07' AND amount > 8;
ALTER TABLE bt_pay ALTER amount DROP NOT NULL;
SELECT risk_alert.drop_rule('bt_pay', 'misused');
SELECT risk_alert.drop_feature('bt_pay', 'reported');

-- claim: a function that gives the column its default runs with the rights of the table's owner
CREATE ROLE bt_owner;
CREATE FUNCTION bt_default() RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$ BEGIN RAISE NOTICE 'as %', current_user; RETURN false; END $$;
CREATE TABLE bt_own (id int PRIMARY KEY, at timestamptz, is_fraud bool DEFAULT bt_default());
ALTER TABLE bt_own OWNER TO bt_owner;
SELECT risk_alert.watch('bt_own', event_time => 'at');
SELECT risk_alert.create_rule('bt_own', 'known', 'is_fraud', points => 60);
SELECT rule, fired FROM risk_alert.backtest('bt_own', label => 'is_fraud', label_delay => '1 day');
SELECT risk_alert.unwatch('bt_own');
DROP TABLE bt_own;
DROP FUNCTION bt_default;
DROP ROLE bt_owner;

-- claim: the same over many rows; backtest_events() applies the label delay of the stream
CREATE TABLE bt_many (id int PRIMARY KEY, card int, at timestamptz, is_fraud bool);
CREATE INDEX ON bt_many (card, at);
INSERT INTO bt_many SELECT n, n % 5, '2026-01-01'::timestamptz + n * interval '10 minutes', n % 7 = 0 FROM generate_series(1, 20000) n;
SELECT risk_alert.watch('bt_many', event_time => 'at');
SELECT risk_alert.create_feature('bt_many', 'reported', entity => 'card', aggregate => 'count(*)', within => '2 days', filter => 'is_fraud');
SELECT risk_alert.create_rule('bt_many', 'misused', 'reported >= 5', points => 60);
SELECT fired FROM risk_alert.backtest('bt_many', label => 'is_fraud', label_delay => '1 day') WHERE rule = 'misused';
SELECT count(*) AS fired FROM (SELECT count(*) FILTER (WHERE is_fraud) OVER (PARTITION BY card ORDER BY at
    RANGE BETWEEN interval '47:59:59.999999' PRECEDING AND interval '1 day' PRECEDING) AS reported FROM bt_many) p WHERE reported >= 5;
SELECT risk_alert.alter_stream('bt_many', label => 'is_fraud', label_delay => '1 day');
SELECT count(*) AS fired FROM risk_alert.backtest_events('bt_many') WHERE score > 0;
SELECT risk_alert.unwatch('bt_many');
DROP TABLE bt_many;

-- claim: a number that is too large for a window concerns events as long as they see it; so do keys that are NULL
CREATE TABLE bt_odd (id int UNIQUE, card int, amount numeric, at timestamptz);
INSERT INTO bt_odd SELECT n, 1, CASE n WHEN 4 THEN 1e40 ELSE n END, '2026-01-01'::timestamptz + n / 3 * interval '1 day' FROM generate_series(1, 18) n;
INSERT INTO bt_odd VALUES (NULL, 2, 1, '2026-01-01'), (0, 2, 10, '2026-01-01'), (NULL, 2, 100, '2026-01-01'), (20, 2, 1000, '2026-01-02');
SET client_min_messages = error;
SELECT risk_alert.watch('bt_odd', event_time => 'at', key => 'id');
SELECT risk_alert.create_feature('bt_odd', 'total', entity => 'card', aggregate => 'sum(amount)', within => '2 days');
RESET client_min_messages;
SET statement_timeout = '60s';
SELECT event_key, features ->> 'total' AS total FROM risk_alert.backtest_events('bt_odd', '2026-01-04') ORDER BY event_time, event_key::int;
SELECT id AS event_key, (SELECT sum(amount) FROM bt_odd q WHERE q.card = p.card AND q.at > p.at - interval '2 days' AND (q.at, q.id) <= (p.at, p.id)) AS total
FROM bt_odd p WHERE at >= '2026-01-04' ORDER BY at, id;
SELECT event_key, features ->> 'total' AS total FROM risk_alert.backtest_events('bt_odd') WHERE event_key IN ('', '0', '20');
RESET statement_timeout;
SELECT risk_alert.unwatch('bt_odd');
DROP TABLE bt_odd;

-- claim: single events, in order of time
SELECT * FROM risk_alert.backtest_events('bt_pay', '2026-01-03', '2026-01-03 01:00');

-- claim: each part of a condition, with what it has looked at; an event with a key of two columns
SELECT risk_alert.create_rule('bt_pay', 'parts', 'amount > 8 AND (total > 170 OR NOT card = 3) AND 10 / (amount - 10) > 0', points => 1);
SELECT rule, part, condition, holds, "values", error FROM risk_alert.explain_event('bt_pay', '401');
SELECT part, holds, "values", error FROM risk_alert.explain_event('bt_pay', '400') WHERE rule = 'parts';
SELECT * FROM risk_alert.explain_event('bt_pay', '4711');
SELECT * FROM risk_alert.explain_event('bt_pay', 'x');
SELECT risk_alert.drop_rule('bt_pay', 'parts');
CREATE TABLE bt_two (shop text, no int, amount int, at timestamptz DEFAULT '2026-01-01', PRIMARY KEY (shop, no));
SELECT risk_alert.watch('bt_two', event_time => 'at');
SELECT risk_alert.create_rule('bt_two', 'large', 'amount > 8', points => 60);
INSERT INTO bt_two VALUES ('a "b", c', 1, 9);
SELECT risk_alert.drain();
SELECT a.event_key, e.holds, e."values" FROM risk_alert.alerts a, risk_alert.explain_event('bt_two', a.event_key) e WHERE a.stream = 'bt_two';
SELECT risk_alert.unwatch('bt_two');
DELETE FROM risk_alert.alert WHERE stream = 'bt_two';
DROP TABLE bt_two;

-- claim: a condition says what it would say as a rule, and keys are written as in alerts, whatever the session's settings
CREATE TABLE bt_day (day date PRIMARY KEY, at timestamptz);
INSERT INTO bt_day VALUES ('2026-01-04', '2026-01-04 20:00');
SELECT risk_alert.watch('bt_day', event_time => 'at');
SET timezone = 'Asia/Tokyo';
SET datestyle = 'German';
SELECT fired FROM risk_alert.rule_variants('bt_pay', ARRAY['extract(day FROM at) = 7']);
SELECT count(*) AS fired FROM bt_pay WHERE extract(day FROM at AT TIME ZONE 'UTC') = 7;
SELECT event_key FROM risk_alert.backtest_events('bt_day');
RESET datestyle;
SET timezone = 'UTC';
SELECT risk_alert.unwatch('bt_day');
DROP TABLE bt_day;

-- claim: a function that scores an event fails, as in a rule, and does not replace the event at hand
CREATE FUNCTION bt_again(int) RETURNS int LANGUAGE plpgsql IMMUTABLE AS
    $$ BEGIN RETURN risk_alert.risk_score('bt_pay', '{"id": 1, "card": 1, "amount": 9, "at": "2026-01-03"}'); END $$;
SELECT events, fired, errors FROM risk_alert.rule_variants('bt_pay', ARRAY['amount = 5 AND bt_again(amount) > 0']);
SELECT fired FROM risk_alert.backtest('bt_pay', label => 'bt_again(id) > 0');
SELECT risk_alert.create_rule('bt_pay', 'again', 'bt_again(amount) > 0', points => 1);
SELECT holds, error FROM risk_alert.explain_event('bt_pay', '400') WHERE rule = 'again';
SELECT risk_alert.drop_rule('bt_pay', 'again');
SELECT bt_again(1);
DROP FUNCTION bt_again;

-- claim: nothing is counted without a label, and without events
SELECT * FROM risk_alert.backtest('bt_pay', '2027-01-01');

-- claim: nothing is later than infinity, or before it; what takes for ever is never known
SELECT (SELECT events FROM risk_alert.backtest('bt_pay', 'infinity') WHERE rule IS NULL) AS later,
    (SELECT events FROM risk_alert.backtest('bt_pay', to_time => '-infinity') WHERE rule IS NULL) AS before,
    (SELECT events FROM risk_alert.backtest('bt_pay', '-infinity', 'infinity') WHERE rule IS NULL) AS "all",
    (SELECT events FROM risk_alert.backtest('bt_pay', '2026-01-05', '2026-01-03') WHERE rule IS NULL) AS none;
SELECT fired, true_positives FROM risk_alert.backtest('bt_pay', label => 'is_fraud', label_delay => '170000000 years') WHERE rule = 'large';

-- claim: mistakes are told
SELECT * FROM risk_alert.backtest('nothing');
SELECT * FROM risk_alert.backtest(NULL);
SELECT * FROM risk_alert.backtest('bt_pay', label => 'is_froud');
SELECT * FROM risk_alert.backtest('bt_pay', label => 'amount');

-- claim: an analyst may ask, and needs the right to read what the label says
CREATE ROLE bt_analyst IN ROLE risk_alert_analyst;
SET ROLE bt_analyst;
SELECT rule, fired FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-05');
SELECT rule, fired FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-05', label => 'is_fraud');
SELECT fired FROM risk_alert.rule_variants('bt_pay', ARRAY['total > 180'], '2026-01-03', '2026-01-05');
SELECT fired FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 180'], '2026-01-03', '2026-01-05');
RESET ROLE;
GRANT SELECT ON bt_pay TO bt_analyst;
ALTER TABLE bt_pay ENABLE ROW LEVEL SECURITY;
SET ROLE bt_analyst;
SELECT rule, fired FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-05', label => 'is_fraud');
SELECT fired FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 11'], '2026-01-03', '2026-01-05');
RESET ROLE;
ALTER ROLE bt_analyst BYPASSRLS;
SET ROLE bt_analyst;
SELECT fired FROM risk_alert.rule_variants('bt_pay', ARRAY['amount > 11'], '2026-01-03', '2026-01-05');
RESET ROLE;

-- claim: a rule that fails does not fire, and the others are counted
SELECT risk_alert.create_rule('bt_pay', 'failing', '10 / (amount - 5) > 100', points => 20);
SELECT rule, fired FROM risk_alert.backtest('bt_pay', '2026-01-03', '2026-01-05');

SELECT risk_alert.unwatch('bt_pay');
DROP TABLE bt_pay;
DROP ROLE bt_analyst;
