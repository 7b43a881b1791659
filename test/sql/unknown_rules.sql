--
-- Rules that cannot be evaluated for a row: when on_failure applies, and where that shows
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;

-- Rule i fires if its column is 1, does not if it is 2, and fails if it is 0
CREATE TABLE ur (id serial PRIMARY KEY, a int, b int, c int, d int, e int, at timestamptz DEFAULT now(), decision text,
                 skipped text);
CREATE TABLE ur_rule (name text, points int, decision text, priority int);
INSERT INTO ur_rule VALUES ('a', 30, NULL, 0), ('b', 55, NULL, 0), ('c', -40, NULL, 0), ('d', 0, 'approve', 5),
                           ('e', 0, 'deny', 1);
SELECT FROM risk_alert.watch('ur', 'at');
SELECT count(risk_alert.create_rule('ur', name, format('1 / %I = 1', name), points, decision => decision, priority => priority))
  FROM ur_rule;
SELECT FROM risk_alert.add_screen('ur', decision_column => 'decision', skipped_column => 'skipped', on_failure => 'closed');
INSERT INTO ur (a, b, c, d, e)
SELECT * FROM generate_series(0, 2) a, generate_series(0, 2) b, generate_series(0, 2) c, generate_series(0, 2) d,
              generate_series(0, 2) e;

-- The oracle: the decisions of all rows without a failure that a row could have been
CREATE VIEW ur_expected AS
SELECT r.id, CASE WHEN count(DISTINCT k.decision) = 1 THEN min(k.decision) ELSE 'deny' END AS decision,
       count(DISTINCT k.decision) > 1 AS in_doubt,
       concat_ws(', ', CASE r.a WHEN 0 THEN 'a' END, CASE r.b WHEN 0 THEN 'b' END, CASE r.c WHEN 0 THEN 'c' END,
                 CASE r.d WHEN 0 THEN 'd' END, CASE r.e WHEN 0 THEN 'e' END) AS unknown
  FROM ur r JOIN ur k ON k.a * k.b * k.c * k.d * k.e > 0 AND r.a IN (0, k.a) AND r.b IN (0, k.b) AND r.c IN (0, k.c)
                     AND r.d IN (0, k.d) AND r.e IN (0, k.e)
 GROUP BY r.id;

-- claim: on_failure applies exactly if the unknown rules could have changed the decision
SELECT count(*), count(*) FILTER (WHERE in_doubt) AS in_doubt,
       count(*) FILTER (WHERE unknown <> '' AND x.decision <> 'deny') AS passed_all_the_same,
       count(*) FILTER (WHERE ur.decision <> x.decision) AS wrong
  FROM ur JOIN ur_expected x USING (id);

-- claim: the row, stat_screen and risk_assess() show all unknown rules, also those that did not matter
SELECT count(*) FILTER (WHERE COALESCE(skipped, '') <> unknown) FROM ur JOIN ur_expected USING (id);
SELECT failed, (SELECT count(*) FROM ur_expected WHERE unknown <> '') FROM risk_alert.stat_screen WHERE stream = 'ur';
SELECT count(*) FILTER (WHERE (r.decision, COALESCE(r.features -> '_unknown_rules', '[]'))
                              <> (x.decision, to_jsonb(string_to_array(x.unknown, ', '))))
  FROM ur JOIN ur_expected x USING (id), risk_alert.risk_assess(ur) r;

-- claim: risk_score() has no column for them, and warns once in a query
SET client_min_messages = warning;
SELECT sum(risk_alert.risk_score(ur)) FROM ur WHERE (a, b, c, e) = (0, 1, 2, 2);
SET client_min_messages = error;
SELECT FROM risk_alert.unwatch('ur');
DROP VIEW ur_expected;
DROP TABLE ur, ur_rule;

CREATE TABLE ur_pay (id serial PRIMARY KEY, card int, amount text, at timestamptz DEFAULT now(), decision text, skipped text);
CREATE INDEX ON ur_pay (card, at);
SELECT FROM risk_alert.watch('ur_pay', 'at', suppress => '0');
SELECT FROM risk_alert.create_feature('ur_pay', 'spent', 'card', 'sum(amount::numeric)', '1 day', filter => $$decision IS DISTINCT FROM 'void'$$);
SELECT FROM risk_alert.create_rule('ur_pay', 'limit', 'spent > 1000', 100);
SELECT FROM risk_alert.add_screen('ur_pay', decision_column => 'decision', skipped_column => 'skipped', on_failure => 'review');

-- claim: a malformed value makes a limit unknown for its own row only, and does not lift one that is exceeded without it
INSERT INTO ur_pay (card, amount) VALUES (1, '5,000'), (1, '10'), (1, '1000'), (1, '5,000') RETURNING amount, decision, skipped;

-- claim: nor does it earn the negative points of a rule that fires only because the value is left out
SELECT FROM risk_alert.create_rule('ur_pay', 'stolen', 'card = 7', 90);
SELECT FROM risk_alert.create_rule('ur_pay', 'modest', 'card = 7 AND COALESCE(spent, 0) < 100', -60);
INSERT INTO ur_pay (card, amount) VALUES (7, '5,000'), (7, '5') RETURNING amount, decision, skipped;

-- claim: a timeout in one rule does not lift another's limit
CREATE FUNCTION ur_hangs(card int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
    WHILE current_setting('application_name') <> 'risk_alert worker' LOOP
        BEGIN
            PERFORM pg_sleep(3600);
        EXCEPTION WHEN query_canceled THEN      -- even this does not get around the timeout
        END;
    END LOOP;
    RETURN false;
END $$;
SELECT FROM risk_alert.create_rule('ur_pay', 'hangs', 'ur_hangs(card)', 100);
SELECT FROM risk_alert.drop_screen('ur_pay');
SELECT FROM risk_alert.add_screen('ur_pay', decision_column => 'decision', skipped_column => 'skipped', timeout => '1s');
INSERT INTO ur_pay (card, amount) VALUES (1, '10') RETURNING decision, skipped;

-- claim: in shadow, that rule is not evaluated by a payment, and neither is a feature that only shadow rules read
SELECT FROM risk_alert.alter_rule('ur_pay', 'hangs', status => 'shadow');
SELECT FROM risk_alert.create_feature('ur_pay', 'parts', 'card', 'sum(100 / amount::numeric)', '1 day');
SELECT FROM risk_alert.create_rule('ur_pay', 'trial', 'card = 2 AND COALESCE(parts, 0) >= 0', status => 'shadow');
SELECT FROM risk_alert.drop_screen('ur_pay');
SELECT FROM risk_alert.add_screen('ur_pay', decision_column => 'decision', skipped_column => 'skipped', on_deny => 'skip',
                                  on_failure => 'closed');
SELECT risk_alert.drain();
INSERT INTO ur_pay (card, amount) VALUES (2, '0') RETURNING decision, skipped;

-- claim: shadow rules are counted for refused rows too
INSERT INTO ur_pay (card, amount) VALUES (2, '2000') RETURNING decision;
SELECT risk_alert.drain();
SELECT evaluated, fired FROM risk_alert.stat_rules WHERE stream = 'ur_pay' AND rule = 'trial';

-- claim: the worker adds the other features to a screen's alert, and keeps them in windows of their own
SELECT FROM risk_alert.create_rule('ur_pay', 'odd', 'card = 3', 60);
INSERT INTO ur_pay (card, amount) VALUES (3, '50');
SELECT risk_alert.drain();
SELECT features ->> 'spent', (features ->> 'parts')::numeric::int FROM risk_alert.alerts WHERE stream = 'ur_pay' AND lead_rule = 'odd';
SELECT entity FROM risk_alert.stat_features WHERE stream = 'ur_pay' ORDER BY entity;

-- claim: values that take long get no active rule suspended, since a payer can send them
CREATE FUNCTION ur_slow(card int) RETURNS bool LANGUAGE plpgsql STABLE AS $$
BEGIN
    PERFORM pg_sleep(3600) WHERE card = 9;
    RETURN false;
END $$;
SELECT FROM risk_alert.drop_screen('ur_pay');
SELECT FROM risk_alert.create_rule('ur_pay', 'slow', 'ur_slow(card)', 100);
ALTER SYSTEM SET risk_alert.rule_error_limit = 2;
SELECT pg_reload_conf();
SELECT count(pg_terminate_backend(pid, 60000)) >= 0 FROM pg_stat_activity
 WHERE backend_type = 'risk_alert worker' AND datname = current_database();
INSERT INTO ur_pay (card, amount) SELECT 9, '1' FROM generate_series(1, 4);
SELECT risk_alert.drain();
SELECT errors, suspended_at FROM risk_alert.stat_rules WHERE stream = 'ur_pay' AND rule = 'slow';

-- claim: a rule that takes long for any value is suspended, also if its function is strict
CREATE OR REPLACE FUNCTION ur_slow(card int) RETURNS bool LANGUAGE plpgsql STABLE STRICT AS 'BEGIN LOOP END LOOP; END';
INSERT INTO ur_pay (card, amount) SELECT 9, '1' FROM generate_series(1, 4);
SELECT risk_alert.drain();
SELECT suspended_for FROM risk_alert.stat_rules WHERE stream = 'ur_pay' AND rule = 'slow';
ALTER SYSTEM RESET risk_alert.rule_error_limit;
SELECT pg_reload_conf();

SELECT FROM risk_alert.unwatch('ur_pay');
DROP TABLE ur_pay;

CREATE TABLE ur_pay (card int, amount numeric, note text, at timestamptz DEFAULT clock_timestamp(), decision text, skipped text,
                     PRIMARY KEY (card, at)) PARTITION BY LIST (card);
CREATE TABLE ur_part PARTITION OF ur_pay DEFAULT;
CREATE FUNCTION ur_odd(note text) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS $$
BEGIN
    PERFORM pg_sleep(3600) WHERE note = 'slow' AND current_setting('application_name') <> 'risk_alert worker';
    RETURN true;
END $$;
SELECT FROM risk_alert.watch('ur_pay', 'at');
SELECT FROM risk_alert.create_feature('ur_pay', 'notes', 'card', 'count(*)', '1 day', filter => 'ur_odd(note)');
SELECT FROM risk_alert.create_feature('ur_pay', 'noted', 'card', 'max(amount)', '1 day', filter => 'ur_odd(note)');
SELECT FROM risk_alert.create_feature('ur_pay', 'spent', 'card', 'sum(amount)', '1 day', filter => 'amount <> 0');
SELECT FROM risk_alert.create_rule('ur_pay', 'notes', 'notes > 5', 10);
SELECT FROM risk_alert.create_rule('ur_pay', 'noted', 'noted > 5000', 10);
SELECT FROM risk_alert.create_rule('ur_pay', 'limit', 'spent > 1000', 100);

-- claim: a summand of -Infinity, with which no limit holds, makes the rule unknown
-- claim: risk_assess follows a screen on one partition
\set event '{"card": 1, "amount": "-Infinity"}'
SELECT decision, features -> '_unknown_rules' AS unknown FROM risk_alert.risk_assess('ur_pay', :'event');
CREATE TRIGGER own BEFORE INSERT ON ur_part FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision', 'on_failure=closed');
SELECT decision FROM risk_alert.risk_assess('ur_pay', :'event');
DROP TRIGGER own ON ur_part;
SELECT decision FROM risk_alert.risk_assess('ur_pay', :'event');
INSERT INTO ur_pay (card, amount) VALUES (1, '-Infinity'), (1, '-Infinity');
SELECT risk_alert.drain();
SELECT state, cause FROM risk_alert.protection_causes WHERE stream = 'ur_pay' AND name = 'feature';
SELECT features -> '_unknown_rules' AS later FROM risk_alert.risk_assess('ur_pay', '{"card": 1, "amount": 5000}');

-- claim: so it does for a rule that reads the sum through a model, but not for one whose rollout leaves the card out
BEGIN;
SELECT FROM risk_alert.alter_rule('ur_pay', 'limit', rollout => 0);
SELECT FROM risk_alert.load_model('ur_pay', 'model', '{"features": ["spent"], "coef": {"spent": 1}, "intercept": -50}',
                                  points => 100);
SELECT features -> '_unknown_rules' AS later FROM risk_alert.risk_assess('ur_pay', '{"card": 1, "amount": 5000}');
ROLLBACK;

-- claim: slow filters of other features do not lift a limit on the same entity, and do not hold up the stored row
SELECT FROM risk_alert.add_screen('ur_pay', decision_column => 'decision', skipped_column => 'skipped', timeout => '1s');
INSERT INTO ur_pay (card, amount) VALUES (2, 600) RETURNING decision, skipped;
INSERT INTO ur_pay (card, amount, note) VALUES (2, 600, 'slow') RETURNING decision, skipped;

SELECT risk_alert.drain();
SELECT FROM risk_alert.unwatch('ur_pay');
DELETE FROM risk_alert.alert WHERE stream IN ('ur', 'ur_pay');
DELETE FROM risk_alert.refused_event WHERE stream = 'ur_pay';
DROP TABLE ur_pay;
DROP FUNCTION ur_hangs, ur_odd, ur_slow;
