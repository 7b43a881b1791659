--
-- Tables of alerts that a superuser has altered.  Comes last: a dropped column stays in the
-- catalog.
--
SET timezone = 'UTC';
CREATE TABLE wr_pay (id int PRIMARY KEY, card int, amount int, at timestamptz);
CREATE INDEX ON wr_pay (card, at);
SELECT risk_alert.watch('wr_pay', event_time => 'at', suppress => '10 minutes');
SELECT risk_alert.create_feature('wr_pay', 'n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('wr_pay', 'often', 'n >= 3', points => 60, severity => 'high');

-- claim: what a superuser adds to the tables of alerts works when the worker writes them
CREATE FUNCTION wr_note() RETURNS trigger LANGUAGE plpgsql AS $$
BEGIN
    NEW.wr_note := concat_ws(', ', NEW.wr_note, TG_OP);
    RETURN NEW;
END
$$;
ALTER TABLE risk_alert.alert ADD COLUMN wr_note text DEFAULT 'default';
CREATE UNIQUE INDEX wr_note ON risk_alert.alert (wr_note, alert_id) WHERE event_key <> 'none';
INSERT INTO wr_pay SELECT i, 20, 10, timestamptz '2020-01-02 10:00' + i * interval '1 second' FROM generate_series(21, 24) i;
SELECT risk_alert.drain();
CREATE TRIGGER wr_note BEFORE INSERT ON risk_alert.alert FOR EACH ROW EXECUTE FUNCTION wr_note();
INSERT INTO wr_pay SELECT i, 30, 10, timestamptz '2020-01-02 10:00' + i * interval '1 second' FROM generate_series(31, 34) i;
SELECT risk_alert.drain();
CREATE TRIGGER wr_note2 BEFORE UPDATE ON risk_alert.alert FOR EACH ROW EXECUTE FUNCTION wr_note();
INSERT INTO wr_pay SELECT i, 40, 10, timestamptz '2020-01-02 10:00' + i * interval '1 second' FROM generate_series(41, 43) i;
SELECT risk_alert.drain();
INSERT INTO wr_pay VALUES (44, 40, 10, '2020-01-02 10:00:44');
SELECT risk_alert.drain();
DROP FUNCTION wr_note CASCADE;
CREATE RULE wr_note AS ON INSERT TO risk_alert.alert_event DO ALSO UPDATE risk_alert.alert SET wr_note = 'rewritten' WHERE alert_id = NEW.alert_id;
INSERT INTO wr_pay SELECT i, 50, 10, timestamptz '2020-01-02 10:00' + i * interval '1 second' FROM generate_series(51, 54) i;
SELECT risk_alert.drain();
DROP RULE wr_note ON risk_alert.alert_event;
SELECT event_key, entity, events, wr_note FROM risk_alert.alert WHERE stream = 'wr_pay' AND event_key::int > 20 ORDER BY alert_id;
ALTER TABLE risk_alert.alert DROP COLUMN wr_note;
INSERT INTO wr_pay SELECT i, 60, 10, timestamptz '2020-01-02 10:00' + i * interval '1 second' FROM generate_series(61, 64) i;
SELECT risk_alert.drain();
SELECT event_key, entity, events, status, outcome, assignee FROM risk_alert.alert WHERE stream = 'wr_pay' AND event_key::int > 60 ORDER BY alert_id;

-- claim: indexes that a superuser adds have the alerts of all batches, whatever the access method
CREATE INDEX wr_rules ON risk_alert.alert USING gin (rules) WHERE stream = 'wr_pay';
CREATE INDEX wr_time ON risk_alert.alert USING brin (event_time) WITH (pages_per_range = 1, autosummarize = off);
CREATE INDEX wr_key ON risk_alert.alert USING hash (event_key);
INSERT INTO wr_pay SELECT i, 80, 10, timestamptz '2020-01-03 10:00' + i * interval '1 second' FROM generate_series(81, 84) i;
SELECT risk_alert.drain();
INSERT INTO wr_pay SELECT i, 90, 10, timestamptz '2020-01-04 10:00' + i * interval '1 second' FROM generate_series(91, 94) i;
SELECT risk_alert.drain();
SET enable_seqscan = off;
SELECT event_key FROM risk_alert.alert WHERE stream = 'wr_pay' AND rules @> '{often}' AND event_key::int > 80 ORDER BY 1;
SELECT event_key FROM risk_alert.alert WHERE event_time BETWEEN '2020-01-03' AND '2020-01-05' AND stream = 'wr_pay' ORDER BY 1;
SELECT event_key FROM risk_alert.alert WHERE event_key = '93' AND stream = 'wr_pay';
RESET enable_seqscan;
DROP INDEX risk_alert.wr_rules, risk_alert.wr_time, risk_alert.wr_key;

-- claim: the worst of score, decision and severity is kept, and the latest time
SELECT risk_alert.create_rule('wr_pay', 'worse', 'n >= 3 AND amount > 100', points => 40, severity => 'critical');
INSERT INTO wr_pay VALUES (71, 60, 1000, '2020-01-02 10:01:30'), (72, 60, 10, '2020-01-02 10:02');
SELECT risk_alert.drain();
SELECT event_key, events, score, decision, severity, event_time, last_event_time FROM risk_alert.alert WHERE stream = 'wr_pay' AND entity = 'card=60';
SELECT alert_id = (SELECT alert_id FROM risk_alert.alert WHERE stream = 'wr_pay' AND event_key = '63') AS same, event_key, event_time, score, rules
  FROM risk_alert.alert_event WHERE event_key::int > 60 AND stream_id = (SELECT stream_id FROM risk_alert.stream WHERE name = 'wr_pay') ORDER BY event_time;

-- claim: an event that joins an alert by itself is counted as in a batch, also in a generated column
INSERT INTO wr_pay VALUES (73, 60, 10, '2020-01-02 10:03');
SELECT risk_alert.drain();
INSERT INTO wr_pay VALUES (74, 60, 10, '2020-01-02 10:02:30');
SELECT risk_alert.drain();
SELECT events, magnitude, last_event_time FROM risk_alert.alert WHERE stream = 'wr_pay' AND entity = 'card=60';
ALTER TABLE risk_alert.alert ADD COLUMN wr_twice bigint GENERATED ALWAYS AS (2 * events) STORED;
INSERT INTO wr_pay VALUES (75, 60, 10, '2020-01-02 10:04');
SELECT risk_alert.drain();
SELECT events, wr_twice FROM risk_alert.alert WHERE stream = 'wr_pay' AND entity = 'card=60';
ALTER TABLE risk_alert.alert DROP COLUMN wr_twice;

SELECT risk_alert.unwatch('wr_pay');
DELETE FROM risk_alert.alert WHERE stream = 'wr_pay';
DROP TABLE wr_pay;
