--
-- Alarms: a rule, a column or a list is not as expected.  The worker judges once a minute; here we do, too.
-- test/tap/monitoring/178_alarms.pl has the worker's part.
--
\set SHOW_CONTEXT never
\set VERBOSITY terse
CREATE TABLE al_pay (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, amount int, country text, at timestamptz NOT NULL DEFAULT now());
SELECT risk_alert.watch('al_pay', event_time => 'at');
SELECT risk_alert.create_list('al_blocked');
SELECT risk_alert.create_rule('al_pay', 'large', 'amount > 1000', points => 0);
SELECT risk_alert.create_rule('al_pay', 'blocked', 'risk_alert.in_list(''al_blocked'', country)', points => 0);
-- what the alerts say; the worker may have counted a part of the events
CREATE VIEW al_alerts AS SELECT alert_id, severity, rules, regexp_replace(reasons->0->>'text', '[0-9-]+(\.[0-9:]+)?', 'N', 'g') AS reason
  FROM risk_alert.alerts WHERE stream = 'al_pay';
CREATE VIEW al_state AS SELECT rule, column_name, list, breached_at IS NOT NULL AS breached, alert_id IS NOT NULL AS alert
  FROM risk_alert.alarms WHERE stream = 'al_pay';
CREATE FUNCTION pay(n int, amounts text, countries text DEFAULT '''x''') RETURNS bool LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('INSERT INTO al_pay (amount, country) SELECT %s, %s FROM generate_series(1, %s) i', amounts, countries, n);
    RETURN NULL;
END
$$;
CREATE FUNCTION judge() RETURNS SETOF al_state LANGUAGE plpgsql AS $$
BEGIN
    -- the first time they begin to count
    FOR i IN 1 .. 3 LOOP
        PERFORM risk_alert_internal._judge_alarms();
    END LOOP;
    RETURN QUERY TABLE al_state;
END
$$;
CREATE FUNCTION pass(span interval) RETURNS void LANGUAGE sql AS $$
    UPDATE risk_alert.alarm_state SET began_at = began_at - span, changed_at = changed_at - span;
$$;

-- claim: a rule that usually fires for a tenth of the events is silent, once; and is heard again
SELECT risk_alert.set_rule_alarm('al_pay', 'large', factor => 5);
SELECT * FROM judge();
SELECT pay(2000, 'CASE WHEN i % 10 = 0 THEN 2000 ELSE 1 END');
SELECT risk_alert.drain();
SELECT * FROM judge();
SELECT pay(1000, '1');
SELECT risk_alert.drain();
SELECT * FROM judge();
SELECT pay(1000, '1');
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT severity, rules, reason FROM al_alerts;
SELECT pay(1000, 'CASE WHEN i % 10 = 0 THEN 2000 ELSE 1 END');
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT action, changed_by, note FROM risk_alert.alert_history JOIN al_alerts USING (alert_id) ORDER BY changed_at;

-- claim: one that fires for far more events than usual is no better; the next breach has an alert of its own
SELECT pay(1000, '2000');
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT count(*) FROM al_alerts;

-- claim: another condition has another history
SELECT risk_alert.alter_rule('al_pay', 'large', 'amount > 1');
SELECT breached FROM judge();
SELECT pay(2000, '2000');
SELECT risk_alert.drain();
SELECT pay(1000, '2000') FROM judge();
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT count(*) FROM al_alerts;
DELETE FROM risk_alert.alert WHERE stream = 'al_pay';

-- claim: numbers of its own, within a time
SELECT risk_alert.set_rule_alarm('al_pay', 'large', at_least => 3, at_most => 10, within => '1 hour');
SELECT breached FROM judge();
SELECT pay(2, '2000');
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT pass('1 hour');
SELECT breached FROM judge();
SELECT reason FROM al_alerts;
SELECT pay(10, '2000');
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT pass('1 hour');
SELECT breached FROM judge();
SELECT pay(11, '2000');
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT count(*) FROM al_alerts;

-- claim: NULL takes it off
SELECT risk_alert.set_rule_alarm('al_pay', 'large');
SELECT * FROM judge();
DELETE FROM risk_alert.alert WHERE stream = 'al_pay';

-- claim: a column is NULL more often than it should; the alarm follows the column's name
SELECT risk_alert.set_null_alarm('al_pay', 'country', 0.5);
SELECT * FROM judge();
SELECT pay(200, '1', 'CASE WHEN i % 2 = 0 THEN ''x'' END');
SELECT risk_alert.drain();
SELECT breached FROM judge();
ALTER TABLE al_pay RENAME country TO land;
INSERT INTO al_pay (amount) SELECT 1 FROM generate_series(1, 1000);
SELECT risk_alert.drain();
SELECT * FROM judge();
SELECT reason FROM al_alerts;
INSERT INTO al_pay (amount, land) SELECT 1, 'x' FROM generate_series(1, 1000);
SELECT risk_alert.drain();
SELECT breached FROM judge();
SELECT risk_alert.set_null_alarm('al_pay', 'land', NULL);
DELETE FROM risk_alert.alert WHERE stream = 'al_pay';

-- claim: a list has not changed for longer than its owner said; what is added or removed changes it
SELECT risk_alert.list_add('al_blocked', 'a'), risk_alert.list_add('al_blocked', 'b');
SELECT risk_alert.set_list_alarm('al_pay', 'al_blocked', '7 days');
SELECT * FROM judge();
SELECT pass('6 days');
SELECT breached FROM judge();
SELECT pass('1 day');
SELECT breached FROM judge();
SELECT reason FROM al_alerts;
SELECT risk_alert.list_remove('al_blocked', 'a');
SELECT breached FROM judge();
SELECT pass('7 days');
SELECT breached FROM judge();
SELECT risk_alert.list_add('al_blocked', 'c');
SELECT breached FROM judge();
SELECT count(*) FROM al_alerts;

-- claim: these alerts count for no rule
SELECT sum(alerts) FROM risk_alert.rule_quality('al_pay');

-- claim: an alarm outlives its rule or list, and can be taken off
SELECT risk_alert.create_rule('al_pay', 'short', 'amount > 5', points => 0), risk_alert.create_list('al_short');
SELECT risk_alert.set_rule_alarm('al_pay', 'short', at_least => 1), risk_alert.set_list_alarm('al_pay', 'al_short', '1 day');
SELECT risk_alert.drop_rule('al_pay', 'short'), risk_alert.drop_list('al_short');
SELECT rule, list FROM al_state ORDER BY rule, list;
SELECT risk_alert.set_rule_alarm('al_pay', 'short'), risk_alert.set_list_alarm('al_pay', 'al_short', NULL);
SELECT rule, list FROM al_state ORDER BY rule, list;

-- claim: other limits make no sense
SELECT risk_alert.set_rule_alarm('al_pay', 'large', factor => 1);
SELECT risk_alert.set_rule_alarm('al_pay', 'large', factor => 'NaN');
SELECT risk_alert.set_rule_alarm('al_pay', 'large', factor => 3, at_least => 1);
SELECT risk_alert.set_rule_alarm('al_pay', 'large', at_least => 0);
SELECT risk_alert.set_rule_alarm('al_pay', 'large', at_least => 5, at_most => 4);
SELECT risk_alert.set_rule_alarm('al_pay', 'large', at_least => 5, within => '1 second');
SELECT risk_alert.set_rule_alarm('al_pay', 'large', at_least => 5, within => NULL);
SELECT risk_alert.set_rule_alarm('al_pay', 'none', factor => 3);
SELECT risk_alert.set_rule_alarm('al_none', 'large', factor => 3);
SELECT risk_alert.set_null_alarm('al_pay', 'land', 1);
SELECT risk_alert.set_null_alarm('al_pay', 'land', 'NaN');
SELECT risk_alert.set_null_alarm('al_pay', 'country', 0.5);
SELECT risk_alert.set_list_alarm('al_pay', 'none', '1 day');
SELECT risk_alert.set_list_alarm('al_pay', 'al_blocked', '-1 day');

-- claim: they go with the stream
SELECT risk_alert.unwatch('al_pay');
SELECT count(*) FROM risk_alert.alarm FULL JOIN risk_alert.alarm_state USING (alarm_id);
DELETE FROM risk_alert.alert WHERE stream = 'al_pay';
SELECT risk_alert.drop_list('al_blocked');
DROP FUNCTION judge(), pay(int, text, text), pass(interval);
DROP VIEW al_alerts, al_state;
DROP TABLE al_pay;
