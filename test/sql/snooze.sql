--
-- Snoozes: rules that are silent for an entity
--
\set SHOW_CONTEXT never
CREATE ROLE ra_snooze_ann IN ROLE risk_alert_analyst;
CREATE TABLE zz_pay (id int PRIMARY KEY, card int, amount int, decision text, at timestamptz);
CREATE INDEX ON zz_pay (card, at);
SELECT risk_alert.watch('zz_pay', event_time => 'at', suppress => '10 minutes');
SELECT risk_alert.create_feature('zz_pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('zz_pay', 'any', 'n > 0', points => 60);
SELECT risk_alert.create_rule('zz_pay', 'large', 'amount > 1000', points => 30);
SELECT risk_alert.create_rule('zz_pay', 'small', 'amount < 5', points => -1);
SELECT risk_alert.create_rule('zz_pay', 'of_nobody', 'amount = 7777', points => 100);
CREATE FUNCTION zz_pay(id int, card int, amount int) RETURNS bool LANGUAGE sql AS
    'INSERT INTO zz_pay VALUES (id, card, amount, NULL, timestamptz ''2020-01-01Z'' + id * interval ''1 hour'') RETURNING true';
CREATE VIEW zz_alerts AS
    SELECT a.alert_id, a.event_key, a.entity, a.rules, a.events FROM risk_alert.alerts a WHERE a.stream = 'zz_pay';
SELECT zz_pay(1, 1, 10), zz_pay(2, 2, 2000), zz_pay(3, 3, 7777);
SELECT risk_alert.drain();
SELECT event_key, entity, rules FROM zz_alerts ORDER BY alert_id;
SELECT alert_id AS one FROM zz_alerts WHERE event_key = '1' \gset
SELECT alert_id AS two FROM zz_alerts WHERE event_key = '2' \gset
SELECT alert_id AS three FROM zz_alerts WHERE event_key = '3' \gset

-- claim: while it lasts, events for which only its rules gave points raise no alert, and do not fold either; others do
SET ROLE ra_snooze_ann;
SELECT risk_alert.snooze(:one, '2100-01-01Z', reason => 'a shop''s own card');
SELECT stream, entity, rules, reason, snoozed_by FROM risk_alert.snoozes;
RESET ROLE;
SELECT zz_pay(11, 1, 10), zz_pay(12, 1, 1), zz_pay(13, 1, 2000), zz_pay(14, 2, 10);
INSERT INTO zz_pay VALUES (15, 1, 10, NULL, '2020-01-01 01:01Z');
SELECT risk_alert.drain();
SELECT event_key, entity, rules, events FROM zz_alerts WHERE alert_id > :three OR alert_id = :one ORDER BY event_key::int;
SELECT alerts, folded, snoozed FROM risk_alert.stat_streams WHERE stream = 'zz_pay';

-- claim: the same goes for rows that are scored before they are stored, whose decisions stay
SELECT risk_alert.add_screen('zz_pay', decision_column => 'decision') IS NOT NULL AS screened;
SELECT zz_pay(21, 1, 10), zz_pay(22, 1, 2000), zz_pay(23, 2, 10);
SELECT event_key, entity, rules FROM zz_alerts WHERE event_key::int > 20 ORDER BY event_key::int;
SELECT id, decision FROM zz_pay WHERE id > 20 ORDER BY id;
SELECT risk_alert.drain();
SELECT alerts, folded, snoozed FROM risk_alert.stat_streams WHERE stream = 'zz_pay';
SELECT risk_alert.drop_screen('zz_pay');
SET ROLE ra_snooze_ann;
SELECT risk_alert.resolve(:two, 'false_positive', snooze => '1 week');
RESET ROLE;
SELECT risk_alert.add_screen('zz_pay', on_deny => 'error') IS NOT NULL AS screened;
SELECT zz_pay(24, 2, 2000);

-- claim: afterwards there are alerts again
UPDATE risk_alert.snooze SET until = now() WHERE alert_id = :one;
SELECT entity, rules, reason FROM risk_alert.snoozes;
SELECT zz_pay(31, 1, 10), zz_pay(32, 2, 10);
SELECT event_key, entity FROM zz_alerts WHERE event_key::int > 30 ORDER BY event_key::int;
SET ROLE ra_snooze_ann;
SELECT risk_alert.unsnooze(snooze_id) FROM risk_alert.snoozes;
RESET ROLE;
SELECT zz_pay(33, 2, 10);
SELECT event_key, entity FROM zz_alerts WHERE event_key::int > 32 ORDER BY event_key::int;
SELECT action, note, old_status, new_status, changed_by FROM risk_alert.alert_history WHERE alert_id = :two ORDER BY changed_at;

-- claim: what makes no sense is refused
CREATE FUNCTION pg_temp.refused(command text) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    message text; detail text; hint text;
BEGIN
    EXECUTE command;
    RETURN 'accepted';
EXCEPTION WHEN OTHERS THEN
    GET STACKED DIAGNOSTICS message = MESSAGE_TEXT, detail = PG_EXCEPTION_DETAIL, hint = PG_EXCEPTION_HINT;
    RETURN regexp_replace(concat_ws(' | ', message, detail, hint), 'alert \d+|end at [^|]*\d\d[^|]*', 'N', 'g');
END
$$;
SELECT pg_temp.refused(format(c, :one, :three)) FROM (VALUES
    ('SELECT risk_alert.snooze(%s, ''2020-01-01Z'', ''late'')'),
    ('SELECT risk_alert.snooze(%s, ''infinity'', ''forever'')'),
    ('SELECT risk_alert.snooze(%s, ''2100-01-01Z'', '' '')'),
    ('SELECT risk_alert.snooze(%s, ''2100-01-01Z'', NULL)'),
    ('SELECT risk_alert.snooze(%2$s, ''2100-01-01Z'', ''nobody'')'),
    ('SELECT risk_alert.snooze(0, ''2100-01-01Z'', ''no alert'')'),
    ('SELECT risk_alert.resolve(%s, ''true_positive'', snooze => ''1 day'')'),
    ('SELECT risk_alert.resolve(%s, ''false_positive'', snooze => ''-1 day'')'),
    ('SELECT risk_alert.unsnooze(0)')) v (c);

-- claim: snoozes go with their stream
SELECT risk_alert.snooze(:one, '2100-01-01Z', 'to be dropped');
SELECT risk_alert.unwatch('zz_pay');
SELECT count(*) FROM risk_alert.snoozes WHERE stream = 'zz_pay';
DELETE FROM risk_alert.alert WHERE stream = 'zz_pay';
DROP VIEW zz_alerts;
DROP FUNCTION zz_pay;
DROP TABLE zz_pay;
DROP ROLE ra_snooze_ann;
