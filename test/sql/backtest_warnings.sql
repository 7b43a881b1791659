--
-- A backtest names what it could not know, and is silent otherwise
--
SET timezone = 'UTC';
\set SHOW_CONTEXT never
CREATE TABLE bw_pay (id int PRIMARY KEY, card int, amount int, memo text, at timestamptz);
CREATE INDEX ON bw_pay (card, at);
SELECT risk_alert.watch('bw_pay', 'at'), risk_alert.create_feature('bw_pay', 'total', 'card', 'sum(amount)', '1 day') \gset
INSERT INTO bw_pay SELECT n, 1, n, 'memo', '2026-01-01'::timestamptz + n * interval '12 hours' FROM generate_series(1, 20) n;
PREPARE bw_events(timestamptz) AS SELECT count(*) FROM risk_alert.backtest_events('bw_pay', $1);

-- claim: an UPDATE matters if it changes a column that is used, in a row that is read
UPDATE bw_pay SET memo = 'other', amount = amount, card = card;
EXECUTE bw_events(NULL);
SELECT fired FROM risk_alert.rule_variants('bw_pay', ARRAY[$$memo = 'other'$$]);
BEGIN;
UPDATE bw_pay SET amount = 0 WHERE id = 2;
EXECUTE bw_events(NULL);
ROLLBACK;
EXECUTE bw_events(NULL);
UPDATE bw_pay SET amount = 0 WHERE id = 2;
EXECUTE bw_events('2026-01-02 12:00');
EXECUTE bw_events('2026-01-05');

-- claim: a change is recorded once per day and column, however often it is made
SELECT count(*) AS before FROM risk_alert.row_change \gset
UPDATE bw_pay SET memo = 'again';
SELECT count(*) - :before AS more FROM risk_alert.row_change;

-- claim: it does not matter if the worker never saw the first version
BEGIN;
INSERT INTO bw_pay VALUES (21, 1, 0, 'memo', '2026-02-01');
UPDATE bw_pay SET amount = 21 WHERE id = 21;
COMMIT;
EXECUTE bw_events('2026-01-05');

-- claim: deleted rows, and updates that the trigger did not see
DELETE FROM bw_pay WHERE id = 10;
EXECUTE bw_events('2026-01-07');
EXECUTE bw_events('2026-01-08');
INSERT INTO bw_pay VALUES (22, 1, 0, 'memo', '2026-03-01');
ALTER TABLE bw_pay DISABLE TRIGGER ALL;
UPDATE bw_pay SET amount = 22 WHERE id = 22;
ALTER TABLE bw_pay ENABLE TRIGGER ALL;
EXECUTE bw_events('2026-03-01');

-- claim: an updated row whose key says that it came late
INSERT INTO bw_pay VALUES (23, 1, 1, 'memo', '2026-04-01 12:00');
INSERT INTO bw_pay VALUES (24, 1, 1, 'memo', '2026-04-01 11:00');
EXECUTE bw_events('2026-04-01');
UPDATE bw_pay SET memo = 'late' WHERE id = 24;
EXECUTE bw_events('2026-04-01');

-- claim: no warning if their page shows the order of one transaction's rows
INSERT INTO bw_pay VALUES (26, 1, 1, 'memo', '2026-05-01'), (25, 1, 1, 'memo', '2026-05-01');
EXECUTE bw_events('2026-05-01');

-- claim: the clock, and functions that are not immutable
INSERT INTO bw_pay VALUES (27, 1, 1, 'memo', '2026-06-01');
CREATE FUNCTION bw_known(int) RETURNS bool LANGUAGE sql STABLE RETURN EXISTS (SELECT FROM public.bw_pay WHERE id = $1);
CREATE FUNCTION bw_odd(int) RETURNS bool LANGUAGE plpgsql IMMUTABLE AS 'BEGIN RETURN $1 % 2 = 1; END';
SELECT fired FROM risk_alert.rule_variants('bw_pay', ARRAY['bw_odd(id)'], '2026-06-01');
SELECT fired FROM risk_alert.rule_variants('bw_pay', ARRAY['bw_known(id) AND now() IS NOT NULL'], '2026-06-01');
SELECT risk_alert.create_rule('bw_pay', 'known', 'bw_known(25)', 60) \gset
INSERT INTO bw_pay VALUES (28, 1, 1, 'memo', '2026-07-01');
SELECT risk_alert.drain();
DELETE FROM bw_pay WHERE id = 25;
EXECUTE bw_events('2026-07-01');
SELECT risk_alert.drop_rule('bw_pay', 'known') \gset

-- claim: a list entry that has expired, if event times do not tell when rows arrived
CREATE TABLE bw_day (id int PRIMARY KEY, card int, at date);
CREATE INDEX ON bw_day (card, at);
SELECT risk_alert.watch('bw_day', 'at'), risk_alert.create_list('bw_cards') \gset
SELECT risk_alert.list_add('bw_cards', '1') \gset
UPDATE risk_alert.list_entry SET expires = now() + interval '1 microsecond' WHERE value = '1';
INSERT INTO bw_day VALUES (1, 1, '2026-01-02');
SELECT events FROM risk_alert.rule_variants('bw_day', ARRAY[$$in_list('bw_cards', card + 1)$$]);
SELECT events FROM risk_alert.rule_variants('bw_day', ARRAY[$$in_list('bw_cards', card)$$]);

-- claim: first_seen, if the first event came late
SELECT risk_alert.create_feature('bw_day', 'known_since', 'card', 'first_seen()') \gset
SELECT count(*) FROM risk_alert.backtest_events('bw_day');
INSERT INTO bw_day VALUES (2, 1, '2026-01-01');
SELECT count(*) FROM risk_alert.backtest_events('bw_day');

-- claim: a column that is changed in a move, and partitions that come or go
CREATE TABLE bw_parts (id int, card int, amount int, at date, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE bw_parts_1 PARTITION OF bw_parts FOR VALUES FROM ('2026-01-01') TO ('2026-02-01');
CREATE TABLE bw_parts_2 PARTITION OF bw_parts FOR VALUES FROM ('2026-02-01') TO ('2026-03-01');
CREATE TABLE bw_parts_4 PARTITION OF bw_parts FOR VALUES FROM ('2026-04-01') TO ('2026-05-01');
CREATE TABLE bw_parts_5 PARTITION OF bw_parts FOR VALUES FROM ('2026-05-01') TO ('2026-06-01');
CREATE INDEX ON bw_parts (card, at);
SELECT risk_alert.watch('bw_parts', 'at'), risk_alert.create_feature('bw_parts', 'total', 'card', 'sum(amount)', '2 days') \gset
INSERT INTO bw_parts VALUES (1, 1, 1, '2026-01-15'), (2, 1, 1, '2026-01-31'), (4, 1, 1, '2026-04-01');
PREPARE bw_parts(timestamptz) AS SELECT count(*) FROM risk_alert.backtest_events('bw_parts', $1);
UPDATE bw_parts SET at = '2026-02-01', amount = 2 WHERE id = 2;
EXECUTE bw_parts(NULL);
DROP TABLE bw_parts_1, bw_parts_5;
EXECUTE bw_parts('2026-02-10');
ALTER TABLE bw_parts DETACH PARTITION bw_parts_2;
EXECUTE bw_parts('2026-02-10');
EXECUTE bw_parts('2026-03-03');
CREATE TABLE bw_parts_3 (LIKE bw_parts);
INSERT INTO bw_parts_3 VALUES (3, 1, 1, '2026-03-31');
ALTER TABLE bw_parts ATTACH PARTITION bw_parts_3 FOR VALUES FROM ('2026-03-01') TO ('2026-04-01');
EXECUTE bw_parts('2026-03-03');

-- claim: an event time that was moved out of the days that are read, also to another partition
INSERT INTO bw_parts VALUES (5, 1, 1, '2026-04-20'), (6, 1, 1, '2026-04-21');
EXECUTE bw_parts('2026-04-21');
UPDATE bw_parts SET at = '2026-03-10' WHERE id = 5;
EXECUTE bw_parts('2026-04-21');
INSERT INTO bw_pay VALUES (29, 1, 1, 'memo', '2026-08-01');
UPDATE bw_pay SET at = NULL WHERE id = 29;
EXECUTE bw_events('2026-08-01');
EXECUTE bw_events('2026-08-04');

-- claim: a function that was replaced after an event, and a setting
CREATE TABLE bw_alter (id int PRIMARY KEY, card int, amount int, other int, at date);
CREATE INDEX ON bw_alter (card, at);
SELECT risk_alert.watch('bw_alter', 'at'), risk_alert.create_rule('bw_alter', 'large', 'amount > 50') \gset
INSERT INTO bw_alter VALUES (1, 1, 1, 1, '2026-01-01');
SELECT risk_alert.drain();
PREPARE bw_alter(timestamptz) AS SELECT count(*) FROM risk_alert.backtest_events('bw_alter', $1);
CREATE FUNCTION bw_limit() RETURNS int LANGUAGE sql IMMUTABLE RETURN 1;
GRANT EXECUTE ON FUNCTION bw_limit TO risk_alert_analyst;
INSERT INTO bw_alter VALUES (2, 1, 1, 1, '2026-02-01');
SELECT risk_alert.create_rule('bw_alter', 'over', 'amount > bw_limit()') \gset
EXECUTE bw_alter('2026-02-01');
CREATE OR REPLACE FUNCTION bw_limit() RETURNS int LANGUAGE sql IMMUTABLE RETURN 2;
INSERT INTO bw_alter VALUES (3, 1, 1, 1, '2026-03-01');
EXECUTE bw_alter('2026-02-01');
EXECUTE bw_alter('2026-03-01');
SELECT fired FROM risk_alert.rule_variants('bw_alter', ARRAY[$$current_setting('bw.mode', true) = 'strict'$$], '2026-03-01');

-- claim: CLUSTER hides the order in which one transaction has inserted rows of equal time
SELECT risk_alert.create_feature('bw_alter', 'n', 'card', 'count(*)', '1 day') \gset
INSERT INTO bw_alter VALUES (5, 1, 1, 1, '2026-04-01'), (4, 1, 1, 1, '2026-04-01');
CLUSTER bw_alter USING bw_alter_pkey;
INSERT INTO bw_alter VALUES (6, 1, 1, 1, '2026-05-01'), (7, 1, 1, 1, '2026-05-01');
EXECUTE bw_alter('2026-04-01');
EXECUTE bw_alter('2026-05-01');

-- claim: label_delay hides the label, or says why not
CREATE TABLE bw_label (id int PRIMARY KEY, card int, at date, flag int NOT NULL, state text NOT NULL, disputed bool,
                       reported date NOT NULL, bad bool GENERATED ALWAYS AS (disputed IS TRUE) STORED);
INSERT INTO bw_label VALUES (1, 1, '2026-01-01', 1, 'fraud', true, '2026-01-05');
SELECT risk_alert.watch('bw_label', 'at') \gset
PREPARE bw_label(text, text) AS
    SELECT fired, true_positives FROM risk_alert.rule_variants('bw_label', ARRAY[$1], label => $2, label_delay => '1 day');
EXECUTE bw_label('flag = 1', 'flag = 1');
EXECUTE bw_label($$state = 'fraud'$$, $$state = 'fraud'$$);
EXECUTE bw_label('disputed', 'bad');
EXECUTE bw_label('bad', 'disputed');
EXECUTE bw_label('flag = 1', 'disputed OR flag = 1');
EXECUTE bw_label('reported > at', 'reported > at');
EXECUTE bw_label('true', 'id = 1');
EXECUTE bw_label('true', NULL);

-- claim: the records of changes go with their streams
SELECT array_agg(stream_id) AS ids FROM risk_alert.stream WHERE name LIKE 'bw\_%' \gset
SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream LIKE 'bw\_%';
SELECT (SELECT count(*) FROM risk_alert.row_change WHERE stream_id = ANY (:'ids')) AS changes,
       (SELECT count(*) FROM risk_alert.row_move WHERE stream_id = ANY (:'ids')) AS moves;

SELECT risk_alert.drop_list('bw_cards') \gset
DELETE FROM risk_alert.alert WHERE stream LIKE 'bw\_%';
DELETE FROM risk_alert.list_past WHERE list = 'bw_cards';
DROP FUNCTION bw_known, bw_odd, bw_limit;
DROP TABLE bw_pay, bw_day, bw_parts, bw_parts_2, bw_label, bw_alter;
