--
-- Virtual generated columns, which PostgreSQL 18 has and older versions don't.  There they are
-- what GENERATED means without STORED.
--
SELECT current_setting('server_version_num')::int < 180000 AS older \gset
\if :older
\quit
\endif
SET timezone = 'UTC';
\set SHOW_CONTEXT never
CREATE TABLE vc_pay (id int PRIMARY KEY, card int, cents bigint, fee int, at timestamptz,
    euro numeric(12,2) GENERATED ALWAYS AS (cents / 100.0), abroad bool GENERATED ALWAYS AS (fee > 0) VIRTUAL,
    day date GENERATED ALWAYS AS ((at AT TIME ZONE 'UTC')::date));
CREATE INDEX ON vc_pay (card, at);

-- claim: what must be in the row itself says so
SELECT risk_alert.watch('vc_pay', event_time => 'day');
SELECT risk_alert.watch('vc_pay', event_time => 'at', suppress => '0');
SELECT risk_alert.create_feature('vc_pay', 'n', entity => 'euro', aggregate => 'count(*)', within => '1 hour');

-- claim: aggregates, filters and conditions compute it, and say so
SELECT risk_alert.create_feature('vc_pay', 'spent', entity => 'card', aggregate => 'sum(euro)', within => '1 hour', filter => 'abroad');
SELECT risk_alert.create_rule('vc_pay', 'large', 'euro >= 12.35 AND day = ''2020-01-02''', points => 60);
SELECT risk_alert.create_rule('vc_pay', 'spender', 'event.abroad AND spent > 10', points => 60);
SELECT feature, aggregate, filter FROM risk_alert.features WHERE stream = 'vc_pay';
SELECT rule, condition FROM risk_alert.rules WHERE stream = 'vc_pay' ORDER BY 1;
INSERT INTO vc_pay VALUES (1, 1, 1234, 0, '2020-01-02 10:00'), (2, 1, 1235, 0, '2020-01-02 10:01'),
    (3, 1, 600, 1, '2020-01-02 10:02'), (4, 1, 550, 1, '2020-01-02 10:03'), (5, 1, 1235, 0, '2020-01-03 10:01');
SELECT risk_alert.drain();
SELECT event_key, rules, features FROM risk_alert.alerts WHERE stream = 'vc_pay' ORDER BY event_time;
SELECT score, reasons FROM risk_alert.risk_assess('vc_pay', '{"id": 9, "card": 9, "cents": 2000, "fee": 0, "at": "2020-01-02 11:00Z"}');

-- claim: its value cannot stand in for the columns that it is computed from
SELECT score FROM risk_alert.risk_assess('vc_pay', '{"id": 9, "card": 9, "euro": 20, "fee": 0, "at": "2020-01-02 11:00Z"}');

-- claim: the column cannot get another expression or type; a rule keeps its meaning when it goes, and what it uses can't go
ALTER TABLE vc_pay ALTER euro SET EXPRESSION AS (cents / 1000.0);
ALTER TABLE vc_pay ALTER euro TYPE numeric;
ALTER TABLE vc_pay DROP euro;
ALTER TABLE vc_pay RENAME cents TO pence;
ALTER TABLE vc_pay DROP pence;
INSERT INTO vc_pay VALUES (6, 2, 1234, 0, '2020-01-02 11:00'), (7, 2, 1235, 0, '2020-01-02 11:01');
SELECT risk_alert.drain();
SELECT event_key, rules FROM risk_alert.alerts WHERE stream = 'vc_pay' AND event_key > '5';

-- claim: one that takes the place of a column that the stream needs is reported, and in nobody's way
SET client_min_messages = error;
DROP TRIGGER risk_alert_capture ON vc_pay;
ALTER TABLE vc_pay DROP at CASCADE;
RESET client_min_messages;
ALTER TABLE vc_pay ADD at timestamptz GENERATED ALWAYS AS (timestamptz '2020-01-02 10:00Z');
ALTER TABLE vc_pay RENAME card TO account;
SELECT state FROM risk_alert.stat_streams WHERE stream = 'vc_pay';
SELECT risk_alert.create_rule('vc_pay', 'told', 'pence > 1', reason => '{abroad}');
SELECT name, description FROM risk_alert.check_setup() WHERE object = 'vc_pay' AND level = 'error';

-- claim: keys that uuidv7() makes are told apart
CREATE TABLE vc_log (id uuid PRIMARY KEY DEFAULT uuidv7(), account int, at timestamptz);
SELECT risk_alert.watch('vc_log', event_time => 'at', suppress => '0');
SELECT risk_alert.create_rule('vc_log', 'any', 'account = 1', points => 60);
INSERT INTO vc_log (account, at) SELECT 1, '2020-01-02 10:00' FROM generate_series(1, 100);
SELECT risk_alert.drain();
SELECT count(*), count(DISTINCT event_key) FROM risk_alert.alerts JOIN vc_log ON event_key = id::text WHERE stream = 'vc_log';

SELECT risk_alert.unwatch('vc_pay'), risk_alert.unwatch('vc_log');
DROP TABLE vc_pay, vc_log;
