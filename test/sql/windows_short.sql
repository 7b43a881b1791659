--
-- Short features beside long ones have windows of their own, so that their values are not kept for long
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE TABLE ws (id int PRIMARY KEY, card int, amount int, place text, at timestamptz);
CREATE INDEX ON ws (card, at);
INSERT INTO ws SELECT n, 1, n, repeat('x', 200) || n, timestamptz '2026-01-01Z' + n * interval '6 hours' FROM generate_series(1, 100) n;
SELECT FROM risk_alert.watch('ws', 'at', suppress => '0');
CREATE VIEW ws_windows AS
    SELECT entity, entities, memory < 5000 AS small FROM risk_alert.stat_features WHERE stream = 'ws' ORDER BY entity COLLATE "C";
CREATE PROCEDURE ws_pay(n int) LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO ws VALUES (n, 1, n, 'home', timestamptz '2026-01-01Z' + n * interval '6 hours');
    COMMIT;
    PERFORM risk_alert.drain();
END $$;

-- claim: a count, and a measure that a long feature has too, stay in the long window
SELECT FROM risk_alert.create_feature('ws', 'month', 'card', 'sum(amount)', '30 days');
SELECT FROM risk_alert.create_feature('ws', 'day', 'card', 'sum(amount)', '1 day');
SELECT FROM risk_alert.create_feature('ws', 'large', 'card', 'count(*)', '1 day', filter => 'amount > 99');
SELECT FROM risk_alert.create_rule('ws', 'all', 'month > 0');
CALL ws_pay(101);
TABLE ws_windows;

-- claim: 20 kB of places are not kept for the sake of the latest one
SELECT FROM risk_alert.create_feature('ws', 'before', 'card', 'lag(place)', '1 day');
CALL ws_pay(102);
TABLE ws_windows;
SELECT features FROM risk_alert.alerts WHERE stream = 'ws' AND event_key = '102';
SELECT sum(amount) FILTER (WHERE id > 98), sum(amount), count(*) FILTER (WHERE amount > 99) FROM ws;

-- claim: a screen finds both windows in the cache
SELECT FROM risk_alert.alter_rule('ws', 'all', condition => $$day < 0 OR month < 0 OR large < 0 OR before = ''$$);
SELECT FROM risk_alert.add_screen('ws');
CALL ws_pay(103);
CALL ws_pay(104);
BEGIN;
SELECT pg_stat_get_xact_numscans('ws_card_at_idx'::regclass) AS scans \gset
INSERT INTO ws VALUES (105, 1, 1, 'home', '2026-01-27 06:00Z');
SELECT pg_stat_get_xact_numscans('ws_card_at_idx'::regclass) - :scans;
ROLLBACK;

SELECT FROM risk_alert.drop_screen('ws');
SELECT FROM risk_alert.unwatch('ws');
DELETE FROM risk_alert.alert WHERE stream = 'ws';
DROP PROCEDURE ws_pay;
DROP TABLE ws;
DROP VIEW ws_windows;
