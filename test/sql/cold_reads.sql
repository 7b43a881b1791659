--
-- Reading a window that is not cached touches only the entity's rows, and only the partitions of its time range
--
\set SHOW_CONTEXT never
SET client_min_messages = error;
CREATE TABLE cr (id int, card int, amount int, at timestamptz, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE cr_old PARTITION OF cr FOR VALUES FROM (MINVALUE) TO ('2026-01-01Z');
CREATE TABLE cr_january PARTITION OF cr FOR VALUES FROM ('2026-01-01Z') TO ('2026-02-01Z');
CREATE TABLE cr_february PARTITION OF cr FOR VALUES FROM ('2026-02-01Z') TO ('2026-03-01Z');
CREATE INDEX ON cr (card, at);
INSERT INTO cr VALUES (1, 1, 1, '2025-12-31 23:00Z'), (2, 1, 10, '2026-01-01 00:00Z'), (3, 1, 100, '2026-01-31 23:00Z'),
                      (4, 1, 1000, '2026-02-01 00:00Z'), (5, 1, 10000, '2026-02-10 00:00Z');
SELECT risk_alert.watch('cr', 'at');
SELECT risk_alert.create_feature('cr', 'total', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('cr', 'r', 'total > 0', points => 1);
CREATE FUNCTION cr_read(at text, OUT total text, OUT locked text) LANGUAGE plpgsql AS $$
BEGIN
    SELECT a.features ->> 'total' INTO total
      FROM risk_alert.risk_assess('cr', jsonb_build_object('id', 0, 'card', 1, 'amount', 0, 'at', at)) a;
    SELECT string_agg(DISTINCT c.relname, ' ') INTO locked FROM pg_locks l JOIN pg_class c ON c.oid = l.relation
     WHERE l.pid = pg_backend_pid() AND c.relispartition AND c.relkind = 'r';
END $$;

-- claim: other partitions are not locked, in whatever order the times come and whatever the session's settings
SET datestyle = 'SQL, DMY';
SET timezone = 'Asia/Kolkata';
SELECT * FROM cr_read('2026-02-10 01:00Z');
SELECT * FROM cr_read('2026-02-01 01:00Z');
SELECT * FROM cr_read('2026-01-01 01:00Z');
SELECT * FROM cr_read('2026-02-10 01:00Z');
RESET datestyle;
RESET timezone;

-- claim: a plan that was made while the table was empty reads only the entity's rows once it has grown
CREATE TABLE cr_grown (id int PRIMARY KEY, card int, amount int, at timestamptz) WITH (autovacuum_enabled = off);
CREATE INDEX ON cr_grown (card, at, id, amount);
CREATE INDEX ON cr_grown (at, card, id, amount);
CREATE INDEX ON cr_grown (card);
CREATE INDEX ON cr_grown (at);
INSERT INTO cr_grown VALUES (0, 1, 1, '2025-01-01Z');
VACUUM ANALYZE cr_grown;
SELECT risk_alert.watch('cr_grown', 'at');
SELECT risk_alert.create_feature('cr_grown', 'total', 'card', 'sum(amount)', '1 day');
SELECT risk_alert.create_rule('cr_grown', 'r', 'total > 0', points => 1);
CREATE VIEW cr_scans AS
    SELECT pg_get_indexdef(indexrelid, 1, true) AS first_column, indnatts, pg_stat_get_xact_tuples_returned(indexrelid) AS entries
      FROM pg_index WHERE indrelid = 'cr_grown'::regclass AND pg_stat_get_xact_tuples_returned(indexrelid) > 0;
BEGIN;
SET LOCAL enable_indexscan = off;
SELECT features FROM risk_alert.risk_assess('cr_grown', '{"id": -1, "card": 1, "amount": 0, "at": "2026-01-02Z"}');
INSERT INTO cr_grown SELECT i, i % 100, 1, '2026-01-01 12:00Z'::timestamptz - i / 1000 * interval '2 days' FROM generate_series(1, 3000) i;
SELECT features FROM risk_alert.risk_assess('cr_grown', '{"id": -1, "card": 1, "amount": 0, "at": "2026-01-02Z"}');
SELECT * FROM cr_scans;
ROLLBACK;

SELECT risk_alert.unwatch('cr'), risk_alert.unwatch('cr_grown');
DROP VIEW cr_scans;
DROP TABLE cr, cr_grown;
DROP FUNCTION cr_read;
