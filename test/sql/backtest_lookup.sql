--
-- Backtests warn about the order of rows that share a window only through a lookup
--
SET timezone = 'UTC';
CREATE TABLE bk_wire (id int PRIMARY KEY, sender int, receiver int, day date, memo text);
CREATE INDEX ON bk_wire (receiver, day);
SELECT risk_alert.watch('bk_wire', event_time => 'day');
SELECT risk_alert.create_feature('bk_wire', 'received', entity => 'receiver', lookup => 'sender',
                                 aggregate => 'count(*)', within => '3 days');
CREATE FUNCTION pg_temp.fired(day date) RETURNS bigint LANGUAGE sql
    RETURN (SELECT fired FROM risk_alert.rule_variants('bk_wire', ARRAY['received > 0'], day, day + 5));

-- claim: no warning if the rows were inserted in key order, or if only the readers were not
INSERT INTO bk_wire VALUES (1, 10, 11, '2025-01-01'), (3, 11, 12, '2025-01-01'), (2, 11, 13, '2025-01-01');
SELECT pg_temp.fired('2025-01-01');

-- claim: a reader with a lower key counts a row that was inserted before it
INSERT INTO bk_wire VALUES (12, 10, 11, '2025-02-01'), (11, 11, 12, '2025-02-01');
SELECT pg_temp.fired('2025-02-01');

-- claim: a reader with a higher key does not count a row that was inserted after it
INSERT INTO bk_wire VALUES (22, 11, 12, '2025-03-01'), (21, 10, 11, '2025-03-01');
SELECT pg_temp.fired('2025-03-01');

-- claim: of two readers with lower keys, only the later one counts the row
INSERT INTO bk_wire VALUES (32, 11, 12, '2025-04-01'), (33, 10, 11, '2025-04-01'), (31, 11, 13, '2025-04-01');
SELECT pg_temp.fired('2025-04-01');

-- claim: a warning if an updated row in the window may have arrived after the reader
INSERT INTO bk_wire VALUES (41, 11, 12, '2025-05-02');
INSERT INTO bk_wire VALUES (42, 10, 11, '2025-05-01');
UPDATE bk_wire SET memo = 'checked' WHERE id = 42;
SELECT pg_temp.fired('2025-05-01');

-- claim: no warning if that row has a later time than the reader, which cannot have counted it
INSERT INTO bk_wire VALUES (51, 10, 11, '2025-06-02');
INSERT INTO bk_wire VALUES (52, 11, 12, '2025-06-01');
UPDATE bk_wire SET memo = 'checked' WHERE id = 51;
SELECT pg_temp.fired('2025-06-01');

DROP FUNCTION pg_temp.fired;
SELECT risk_alert.unwatch('bk_wire');
DROP TABLE bk_wire;
