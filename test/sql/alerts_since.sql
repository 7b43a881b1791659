--
-- alerts_since(): what is new about alerts, whatever the order of commits.  That nothing is missed or comes twice
-- when the reader is killed is in tap/alerts/144_alerts_since.pl.
--
\set SHOW_CONTEXT never
CREATE TABLE sn_pay (id int PRIMARY KEY, card int, amount int, at timestamptz);
CREATE INDEX ON sn_pay (card, at);
SELECT risk_alert.watch('sn_pay', event_time => 'at', suppress => '10 minutes');
SELECT risk_alert.create_feature('sn_pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('sn_pay', 'any', 'n > 0', points => 55, severity => 'medium');
SELECT risk_alert.create_rule('sn_pay', 'large', 'amount > 1000', points => 30, severity => 'high');
SELECT risk_alert.add_screen('sn_pay', on_deny => 'mark') IS NOT NULL AS screened;
-- what a reader does: the cursor moves with what it has read
CREATE TABLE sn_reader (cursor text);
INSERT INTO sn_reader SELECT risk_alert.alerts_cursor();
CREATE FUNCTION sn_read(most int DEFAULT 1000) RETURNS TABLE (event text, event_key text, entity text, score int, decision text, severity text)
    LANGUAGE sql AS $$
    WITH news AS MATERIALIZED (
        SELECT n.* FROM (SELECT cursor FROM sn_reader FOR UPDATE) r, risk_alert.alerts_since(r.cursor, most) n
    ), noted AS (
        UPDATE sn_reader SET cursor = (SELECT next_cursor FROM news LIMIT 1) WHERE EXISTS (SELECT FROM news))
    SELECT event, event_key, entity, score, decision, severity FROM news
$$;

-- claim: each alert comes once, and each time that it gets worse, with what it was like then
INSERT INTO sn_pay VALUES (1, 1, 10, '2020-01-01 10:00');
INSERT INTO sn_pay VALUES (2, 1, 10, '2020-01-01 10:01');
SELECT * FROM sn_read();
SELECT * FROM sn_read();
INSERT INTO sn_pay VALUES (3, 1, 2000, '2020-01-01 10:02');
INSERT INTO sn_pay VALUES (4, 2, 10, '2020-01-01 10:02');
INSERT INTO sn_pay VALUES (5, 2, 2000, '2020-01-01 10:02');
SELECT * FROM sn_read();
SELECT * FROM sn_read();

-- claim: one row at a time gives the same, also within a transaction that has written many
INSERT INTO sn_pay VALUES (11, 11, 10, '2020-01-01 10:00'), (12, 12, 10, '2020-01-01 10:00'), (13, 13, 10, '2020-01-01 10:00'), (14, 11, 2000, '2020-01-01 10:00');
SELECT * FROM sn_read(1);
SELECT * FROM sn_read(2);
SELECT * FROM sn_read(1);
SELECT * FROM sn_read(1);

-- claim: what commits late comes late, though others that began later were read before; so does what was prepared
BEGIN;
INSERT INTO sn_pay VALUES (21, 21, 10, '2020-01-01 10:00'), (22, 22, 10, '2020-01-01 10:00');
PREPARE TRANSACTION 'sn_late';
BEGIN;
INSERT INTO sn_pay VALUES (23, 23, 10, '2020-01-01 10:00');
PREPARE TRANSACTION 'sn_never';
INSERT INTO sn_pay VALUES (24, 24, 10, '2020-01-01 10:00');
INSERT INTO sn_pay VALUES (25, 25, 10, '2020-01-01 10:00');
SELECT * FROM sn_read(1);
SELECT * FROM sn_read();
COMMIT PREPARED 'sn_late';
SELECT * FROM sn_read(1);
INSERT INTO sn_pay VALUES (26, 26, 10, '2020-01-01 10:00');
ROLLBACK PREPARED 'sn_never';
SELECT * FROM sn_read();
SELECT * FROM sn_read();

-- claim: a transaction's own alerts come when it has committed
BEGIN;
INSERT INTO sn_pay VALUES (31, 31, 10, '2020-01-01 10:00');
SELECT * FROM sn_read();
INSERT INTO sn_pay VALUES (32, 32, 10, '2020-01-01 10:00');
COMMIT;
SELECT * FROM sn_read();

-- claim: without a cursor it begins with the first alert there is
SELECT event, event_key FROM risk_alert.alerts_since(max_rows => 1000000) WHERE stream = 'sn_pay' AND event_key::int < 4;

-- claim: it can also say what analysts have done, and still what an alert was like then
SELECT cursor AS before FROM sn_reader \gset
SELECT alert_id AS id FROM risk_alert.alerts WHERE stream = 'sn_pay' AND event_key = '31' \gset
SELECT risk_alert.acknowledge(:id);
INSERT INTO sn_pay VALUES (41, 31, 2000, '2020-01-01 10:01');
SELECT risk_alert.resolve(:id, 'true_positive');
SELECT event, event_key, score, decision FROM risk_alert.alerts_since(:'before', changes => true);
SELECT event, event_key, score, decision FROM risk_alert.alerts_since(:'before');

-- claim: who does not ask for what analysts have done does not wait for it, however much it is
SELECT count(risk_alert.add_note(alert_id, 'again')) FROM risk_alert.alerts, generate_series(1, 1000) WHERE stream = 'sn_pay' AND event_key = '32';
BEGIN;
SELECT idx_tup_fetch AS fetched FROM pg_stat_xact_user_tables WHERE relid = 'risk_alert.alert_change'::regclass \gset
SELECT event, event_key FROM risk_alert.alerts_since(:'before');
SELECT idx_tup_fetch - :fetched < 100 AS few FROM pg_stat_xact_user_tables WHERE relid = 'risk_alert.alert_change'::regclass;
COMMIT;

-- claim: what is no cursor is refused
SELECT * FROM risk_alert.alerts_since('yesterday');
SELECT * FROM risk_alert.alerts_since('1,2,');
SELECT * FROM risk_alert.alerts_since('99999999999999999999');
SELECT * FROM risk_alert.alerts_since(max_rows => 0);
SELECT * FROM risk_alert.alerts_since(max_rows => NULL);

SELECT risk_alert.unwatch('sn_pay');
DELETE FROM risk_alert.alert WHERE stream = 'sn_pay';
DROP FUNCTION sn_read;
DROP TABLE sn_pay, sn_reader;
