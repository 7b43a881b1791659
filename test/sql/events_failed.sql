--
-- A value that makes rules fail affects only those rules for that event, and delays the worker only briefly.
-- Each such event is listed in failed_evaluations.
--
SET client_min_messages = warning;
SET timezone = 'UTC';
SET datestyle = 'ISO';
\set SHOW_CONTEXT never
CREATE SCHEMA ef;
SET search_path = ef;
CREATE TABLE pay (id int PRIMARY KEY, amount int, at timestamptz);
SELECT risk_alert.watch('pay', event_time => 'at', suppress => '0', name => 'ef');
SELECT count(risk_alert.create_rule('ef', 'r' || i, format('%s / (amount - 7) > 5000', 1000 + i), points => 1))
  FROM generate_series(1, 200) i;
SELECT risk_alert.create_rule('ef', 'each', 'amount > 0', points => 50);

\echo '-- one of 10,000 events'
INSERT INTO pay SELECT g, CASE WHEN g = 5000 THEN 7 ELSE 8 END, timestamptz '2026-01-01Z' + g * interval '1 s'
  FROM generate_series(1, 10000) g;
SELECT risk_alert.drain('5 minutes');
SELECT count(*), min(score), max(score) FROM risk_alert.alerts WHERE stream = 'ef';
SELECT event_key, event_time, sqlstate, message, count(*), count(DISTINCT rule) AS rules, count(feature) AS features
  FROM risk_alert.failed_evaluations WHERE stream = 'ef' GROUP BY 1, 2, 3, 4;
SELECT sum(errors) AS errors, count(suspended_at) AS suspended FROM risk_alert.stat_rules WHERE stream = 'ef';

\echo '-- a rule that ran out of time is tried again for that event, and has not failed if that does'
-- of its evaluations every other one does not end
CREATE SEQUENCE tried;
CREATE FUNCTION at_last(enough int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
	WHILE nextval('ef.tried') % enough <> 0 LOOP
		LOOP END LOOP;
	END LOOP;
	RETURN true;
END $$;
SELECT risk_alert.create_rule('ef', 'second', 'amount BETWEEN 100 AND 199 AND ef.at_last(2)', points => 20);
SELECT setval('tried', 2);
INSERT INTO pay VALUES (20001, 100, '2026-01-02Z'), (20002, 101, '2026-01-02Z');
SELECT risk_alert.drain();
SELECT event_key, 'second' = ANY (rules) AS second FROM risk_alert.alerts WHERE stream = 'ef' AND event_key::int > 20000 ORDER BY 1;
SELECT errors, fired FROM risk_alert.stat_rules WHERE stream = 'ef' AND rule = 'second';

\echo '-- else it does not fire, which is shown for that event'
SELECT risk_alert.create_rule('ef', 'never', 'amount = 300 AND ef.at_last(1000000)', points => 20);
INSERT INTO pay VALUES (20003, 300, '2026-01-02Z'), (20004, 301, '2026-01-02Z');
SELECT risk_alert.drain();
SELECT event_key, 'never' = ANY (rules) AS never FROM risk_alert.alerts WHERE stream = 'ef' AND event_key::int > 20002 ORDER BY 1;
SELECT event_key, event_time, rule, sqlstate, message FROM risk_alert.failed_evaluations
 WHERE stream = 'ef' AND event_key::int > 20000;

\echo '-- who had to wait too long once has as much patience the next time'
CREATE SEQUENCE waited;
CREATE FUNCTION waits() RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
	PERFORM pg_sleep(CASE nextval('ef.waited') WHEN 1 THEN 60 WHEN 2 THEN 0 ELSE 1.2 END);
	RETURN true;
END $$;
SELECT risk_alert.create_rule('ef', 'waits', 'amount = 400 AND ef.waits()', points => 20);
INSERT INTO pay VALUES (20005, 400, '2026-01-02Z'), (20006, 400, '2026-01-02Z');
SELECT risk_alert.drain();
SELECT fired, errors FROM risk_alert.stat_rules WHERE stream = 'ef' AND rule = 'waits';

SELECT risk_alert.unwatch('ef');
SET client_min_messages = error;
DROP SCHEMA ef CASCADE;
DELETE FROM risk_alert.alert WHERE stream = 'ef';
