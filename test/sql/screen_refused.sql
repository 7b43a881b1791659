--
-- Rows that screen() has refused
--
SET timezone = 'UTC';
CREATE TABLE sr_pay (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, amount numeric(10,2), note text, at timestamptz DEFAULT '2026-01-01 10:00Z');
CREATE INDEX ON sr_pay (card, at);
SELECT risk_alert.watch('sr_pay', event_time => 'at');
SELECT risk_alert.create_feature('sr_pay', 'card_sum', entity => 'card', aggregate => 'sum(amount)', within => '1 hour');
SELECT risk_alert.create_rule('sr_pay', 'daily', 'card_sum > 100', points => 90, reason => '{card_sum} of card {card}');
SELECT risk_alert.create_rule('sr_pay', 'noted', 'note LIKE ''%!''', points => 10);
CREATE TRIGGER screen BEFORE INSERT ON sr_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'on_failure=closed');
SET application_name = 'shop';

-- claim: a refused row is there, with all that is known of it, though the transaction is rolled back
BEGIN;
INSERT INTO sr_pay (card, amount) VALUES (7, 60);
INSERT INTO sr_pay (card, amount, note) VALUES (7, 50, 'now!');
ROLLBACK;
SELECT risk_alert.drain();
\x
SELECT stream, event_key, entity, event_time, refused_at > now() - interval '1 hour' AS lately, score, decision, rules, reasons, features, event, error,
       role = session_user AS role, application_name, rule_set_version
  FROM risk_alert.refused_events WHERE stream = 'sr_pay';
\x

-- claim: each attempt is one: a transaction that is repeated, a savepoint, a row that is left out
DO $$
BEGIN
    FOR i IN 1 .. 3 LOOP
        BEGIN
            INSERT INTO sr_pay (card, amount) VALUES (8, 800 + i);
        EXCEPTION WHEN SQLSTATE 'RA001' THEN
        END;
    END LOOP;
END $$;
DROP TRIGGER screen ON sr_pay;
CREATE TRIGGER screen BEFORE INSERT ON sr_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=skip', 'on_failure=closed');
INSERT INTO sr_pay (card, amount) VALUES (9, 90), (9, 91), (9, 2);
SELECT risk_alert.drain();
SELECT entity, event->>'amount' AS amount, features FROM risk_alert.refused_events WHERE stream = 'sr_pay' ORDER BY refused_id;

-- claim: it can be scored again, as of now
SELECT e.score AS was, a.score AS is_now, a.features
  FROM risk_alert.refused_events e, risk_alert.risk_assess(e.stream, e.event) a WHERE e.stream = 'sr_pay' AND entity = 'card=8' ORDER BY refused_id;

-- claim: a row that could not be scored says why; a long text is shortened
INSERT INTO sr_pay (card, amount, at) VALUES (10, 1, NULL);
INSERT INTO sr_pay (card, amount, note) VALUES (11, 111, repeat('x', 100000));
SELECT risk_alert.drain();
SELECT entity, event_time, score, rules, reasons, features, event - 'note' AS event, length(event->>'note') AS note, error
  FROM risk_alert.refused_events WHERE stream = 'sr_pay' ORDER BY refused_at DESC LIMIT 2;
-- claim: all of that is counted
SELECT screened, approved, review, denied, skipped, refused, failed, timed_out, unrecorded, last_error, last_error_at > now() - interval '1 hour' AS lately,
       mean_time > 0 AND max_time >= mean_time AS timed
  FROM risk_alert.stat_screen WHERE stream = 'sr_pay';

-- claim: so is what rules have done, also those in shadow
SELECT risk_alert.create_rule('sr_pay', 'shadow', 'amount > 500', status => 'shadow');
INSERT INTO sr_pay (card, amount) VALUES (13, 1);
SELECT risk_alert.drain();
CREATE TEMPORARY TABLE before AS SELECT rule, evaluated, fired FROM risk_alert.stat_rules WHERE stream = 'sr_pay';
INSERT INTO sr_pay (card, amount) VALUES (13, 1000), (13, 101);
SELECT risk_alert.drain();
INSERT INTO sr_pay (card, amount) VALUES (14, 1);
SELECT risk_alert.drain();
SELECT rule, s.evaluated - b.evaluated AS evaluated, s.fired - b.fired AS fired
  FROM risk_alert.stat_rules s JOIN before b USING (rule) WHERE stream = 'sr_pay' ORDER BY rule;

-- claim: shadow rules see the whole of a text that the log shortens.  If it is too long even for that, or if they read it
-- from a window of refused rows, they count an error.
CREATE TABLE sr_long (id int PRIMARY KEY, card int DEFAULT 1, note text, at timestamptz DEFAULT '2026-01-01 10:00Z');
CREATE INDEX ON sr_long (card, at);
DO $$ BEGIN
    PERFORM risk_alert.watch('sr_long', 'at'), risk_alert.create_rule('sr_long', 'each', 'true', points => 100);
    PERFORM risk_alert.create_feature('sr_long', 'stored', 'card', 'max(length(note))', '1 hour');
    PERFORM risk_alert.create_feature('sr_long', 'tried', 'card', 'max(length(note))', '1 hour', counts => 'all');
    PERFORM risk_alert.create_rule('sr_long', name, condition, status => 'shadow')
       FROM (VALUES ('ends', $c$note LIKE '%END'$c$), ('by_stored', 'stored > 2000'), ('by_tried', 'tried > 2000'),
                    ('other', 'card = 1')) r (name, condition);
    PERFORM risk_alert.add_screen('sr_long', on_deny => 'skip');
END $$;
CREATE VIEW sr_counted AS
    SELECT rule, evaluated, fired, errors, last_error FROM risk_alert.stat_rules WHERE stream = 'sr_long' ORDER BY rule;
INSERT INTO sr_long (id, note) VALUES (1, 'wait...'), (2, repeat('x', 3000) || 'END');
SELECT risk_alert.drain();
TABLE sr_counted;
INSERT INTO sr_long (id, note) VALUES (3, repeat('x', 30000) || 'END');
SELECT risk_alert.drain();
TABLE sr_counted;
SELECT event_key, length(event ->> 'note') FROM risk_alert.refused_events WHERE stream = 'sr_long' ORDER BY 1;

-- claim: whole texts do not crowd refusals out of the log, and each long row is counted as fired or as an error
INSERT INTO sr_long (id, note) SELECT i, repeat('x', 12000) || 'END' FROM generate_series(4, 403) i;
SELECT risk_alert.drain();
SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'sr_long';
SELECT evaluated, evaluated - fired - errors AS not_fired FROM sr_counted WHERE rule = 'ends';
SELECT risk_alert.drop_screen('sr_long'), risk_alert.unwatch('sr_long');
DROP VIEW sr_counted;
DROP TABLE sr_long;

-- claim: a row that is marked is stored, and so not refused
DROP TRIGGER screen ON sr_pay;
CREATE TRIGGER screen BEFORE INSERT ON sr_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=mark');
INSERT INTO sr_pay (card, amount) VALUES (12, 120);
SELECT risk_alert.drain();
SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'sr_pay' AND entity = 'card=12';
DROP TRIGGER screen ON sr_pay;

-- claim: who reads alerts reads these, and who monitors the server their number
SET ROLE risk_alert_analyst;
SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'sr_pay';
SET ROLE risk_alert_monitor;
SELECT count(*) FROM risk_alert.refused_events;
SELECT refused, last_error FROM risk_alert.stat_screen WHERE stream = 'sr_pay';
RESET ROLE;

-- claim: they outlive the stream
SELECT risk_alert.unwatch('sr_pay');
SELECT count(*) FROM risk_alert.refused_events WHERE stream = 'sr_pay';
DELETE FROM risk_alert.refused_event;
DELETE FROM risk_alert.alert WHERE stream = 'sr_pay';
DROP TABLE sr_pay, before;
