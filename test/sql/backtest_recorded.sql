--
-- A backtest warns if it differs from the live alerts for a reason that left no record
--
SET timezone = 'UTC';
\set SHOW_CONTEXT never
CREATE TABLE br_model (id int PRIMARY KEY, card int, amount int, memo text, verdict text, at timestamptz DEFAULT now());
CREATE INDEX ON br_model (card, at);
CREATE PROCEDURE br_watch(name text, condition text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE %I (LIKE br_model INCLUDING ALL)', name);
    PERFORM risk_alert.watch(name::regclass, 'at');
    PERFORM risk_alert.create_feature(name, 'spent', 'card', 'sum(amount)', '1 day');
    PERFORM risk_alert.create_rule(name, 'main', condition, 60);
END $$;
PREPARE br_both(text) AS
    SELECT (SELECT array_agg(e.event_key ORDER BY e.event_key) FROM risk_alert.alert_event e
              JOIN risk_alert.alert a USING (alert_id) WHERE a.stream = $1 AND a.decision <> 'approve') AS live,
           (SELECT array_agg(event_key ORDER BY event_key) FROM risk_alert.backtest_events($1)
             WHERE decision <> 'approve') AS backtest;

-- claim: a function that only another function calls was replaced, to fire more or less
CREATE FUNCTION br_limit() RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 20; END';
CREATE FUNCTION br_over(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1 > public.br_limit(); END';
CALL br_watch('br_nested', 'br_over(amount)');
INSERT INTO br_nested VALUES (1, 1, 10), (2, 2, 15), (3, 3, 30);
SELECT risk_alert.drain();
EXECUTE br_both('br_nested');
CREATE OR REPLACE FUNCTION br_limit() RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 5; END';
EXECUTE br_both('br_nested');
CREATE OR REPLACE FUNCTION br_limit() RETURNS int LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN 50; END';
EXECUTE br_both('br_nested');

-- claim: new features and shadow rules do not end the comparison; another active rule does, except for the old version
SELECT risk_alert.create_feature('br_nested', 'n', 'card', 'count(*)', '1 hour'),
       risk_alert.create_rule('br_nested', 'trial', 'n > 1', status => 'shadow') \gset
EXECUTE br_both('br_nested');
SELECT risk_alert.create_rule('br_nested', 'tiny', 'amount < 12', 60) \gset
EXECUTE br_both('br_nested');
SELECT fired FROM risk_alert.backtest('br_nested', version => 1) WHERE rule IS NULL;

-- claim: a row bypassed the capture trigger
CALL br_watch('br_bypass', 'spent > 25');
INSERT INTO br_bypass VALUES (1, 1, 10);
SELECT risk_alert.drain();
SET session_replication_role = replica;
INSERT INTO br_bypass VALUES (2, 2, 30);
RESET session_replication_role;
SELECT risk_alert.drain();
EXECUTE br_both('br_bypass');

-- claim: the warning has no key for a role under row-level security
CREATE ROLE regress_br_analyst IN ROLE risk_alert_analyst;
GRANT SELECT ON br_bypass TO regress_br_analyst;
ALTER TABLE br_bypass ENABLE ROW LEVEL SECURITY;
SET ROLE regress_br_analyst;
SELECT fired FROM risk_alert.backtest('br_bypass') WHERE rule IS NULL;
RESET ROLE;

-- claim: an UPDATE has hidden that a row came late
CALL br_watch('br_late', 'spent > 25 AND id = 8');
INSERT INTO br_late VALUES (8, 1, 20);
SELECT risk_alert.drain();
INSERT INTO br_late (id, card, amount, at) VALUES (7, 1, 20, now() - interval '1 hour');
SELECT risk_alert.drain();
EXECUTE br_both('br_late');
UPDATE br_late SET memo = 'checked';
SELECT risk_alert.drain();
EXECUTE br_both('br_late');

-- claim: a screen was dropped whose decision a feature reads
CALL br_watch('br_screen', 'false');
SELECT risk_alert.create_feature('br_screen', 'passed', 'card', 'sum(amount)', '1 day', $$verdict IS DISTINCT FROM 'review'$$),
       risk_alert.alter_rule('br_screen', 'main', 'passed > 25'),
       risk_alert.add_screen('br_screen', decision_column => 'verdict') \gset
INSERT INTO br_screen VALUES (1, 1, 20);
INSERT INTO br_screen VALUES (2, 1, 20);
SELECT risk_alert.drain();
EXECUTE br_both('br_screen');
SELECT risk_alert.drop_screen('br_screen') \gset
EXECUTE br_both('br_screen');

-- claim: the history of a list was pruned
SELECT risk_alert.create_list('br_cards'), risk_alert.list_add('br_cards', '1') \gset
CALL br_watch('br_list', $$in_list('br_cards', card)$$);
INSERT INTO br_list VALUES (1, 1, 10);
SELECT risk_alert.drain();
SELECT risk_alert.list_remove('br_cards', '1') \gset
EXECUTE br_both('br_list');
DELETE FROM risk_alert.list_past WHERE list = 'br_cards';
EXECUTE br_both('br_list');

-- claim: no warning for rows from before the rule, audit samples, snoozes, deleted alerts and uncommitted rows
CALL br_watch('br_quiet', 'false');
INSERT INTO br_quiet VALUES (1, 1, 30);
SELECT risk_alert.drain();
SELECT risk_alert.alter_rule('br_quiet', 'main', 'spent > 25'), risk_alert.set_audit_sample('br_quiet', 1) \gset
INSERT INTO br_quiet VALUES (2, 2, 30), (3, 3, 30), (4, 4, 1);
UPDATE br_quiet SET memo = 'checked' WHERE id = 1;
SELECT risk_alert.drain();
EXECUTE br_both('br_quiet');
SELECT risk_alert.snooze(alert_id, now() + interval '1 day', 'known customer')
  FROM risk_alert.alerts WHERE stream = 'br_quiet' AND event_key = '2' \gset
INSERT INTO br_quiet VALUES (5, 2, 30);
SELECT risk_alert.drain();
DELETE FROM risk_alert.alert WHERE stream = 'br_quiet' AND event_key = '3';
BEGIN;
INSERT INTO br_quiet VALUES (6, 6, 30);
EXECUTE br_both('br_quiet');
COMMIT;

-- claim: nor for an event that may still be queued, or whose key forget() has replaced
SELECT fired FROM risk_alert.backtest('br_quiet') WHERE rule IS NULL;
SELECT risk_alert.drain();
SELECT count(risk_alert.resolve(alert_id, 'inconclusive')) FROM risk_alert.alerts WHERE stream = 'br_quiet' AND event_key = '6';
SELECT count(*) > 0 AS forgotten FROM risk_alert.forget('br_quiet', 'id', '6');
SELECT risk_alert.drain();
SELECT fired FROM risk_alert.backtest('br_quiet') WHERE rule IS NULL;

-- claim: a difference beyond those is counted
SET session_replication_role = replica;
INSERT INTO br_quiet VALUES (7, 7, 30);
RESET session_replication_role;
SELECT risk_alert.drain();
SELECT fired FROM risk_alert.backtest('br_quiet') WHERE rule IS NULL;

-- claim: records are matched across portions, also if many have one event time
CALL br_watch('br_many', 'amount > 0');
INSERT INTO br_many (id, card, amount, at)
    SELECT n, n, n % 5, '2026-01-01'::timestamptz + n / 1400 * interval '1 day' FROM generate_series(1, 3000) n;
SELECT risk_alert.drain();
SELECT fired FROM risk_alert.backtest('br_many') WHERE rule IS NULL;
UPDATE risk_alert.alert_event e SET score = 70 FROM risk_alert.stream s
 WHERE s.stream_id = e.stream_id AND s.name = 'br_many' AND e.event_key IN ('1399', '2999');
SELECT fired FROM risk_alert.backtest('br_many') WHERE rule IS NULL;

-- claim: rows that were updated before the table was watched again are named
CALL br_watch('br_again', 'amount > 25');
INSERT INTO br_again (id, card, amount, at) VALUES (1, 1, 10, '2100-01-01');
UPDATE br_again SET amount = 30;
SELECT risk_alert.unwatch('br_again') \gset
SELECT risk_alert.watch('br_again', 'at'), risk_alert.create_rule('br_again', 'main', 'amount > 25', 60) \gset
SELECT fired FROM risk_alert.backtest('br_again') WHERE rule IS NULL;

-- claim: so is a converted column that only the tested condition reads, and a cast that reads the clock
CALL br_watch('br_impact', 'amount > 25');
INSERT INTO br_impact VALUES (1, 1, 10, 'old');
SELECT risk_alert.drain();
SELECT fired FROM risk_alert.rule_variants('br_impact', ARRAY[$$at < 'Tomorrow'::text::timestamptz$$]);
SELECT fired FROM risk_alert.rule_variants('br_impact', ARRAY[$$at > '2001-01-01'::text::timestamptz$$]);
ALTER TABLE br_impact ALTER memo TYPE varchar(9) USING 'new';
SELECT fired FROM risk_alert.rule_variants('br_impact', ARRAY[$$memo = 'new'$$]);

SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream LIKE 'br\_%';
SELECT risk_alert.drop_list('br_cards') \gset
DELETE FROM risk_alert.alert WHERE stream LIKE 'br\_%';
DELETE FROM risk_alert.erasure WHERE stream LIKE 'br\_%';
DELETE FROM risk_alert.rule_hour WHERE stream LIKE 'br\_%';
DROP TABLE br_model, br_nested, br_bypass, br_late, br_screen, br_list, br_quiet, br_many, br_again, br_impact;
DROP ROUTINE br_watch, br_over, br_limit;
DROP ROLE regress_br_analyst;
