--
-- The finding "tuning": one script with the indexes and the memory that a stream needs
--
\set SHOW_CONTEXT never
\pset format unaligned
SET client_min_messages = error;
CREATE VIEW tu_advice AS SELECT object, detail, remediation FROM risk_alert.check_setup() WHERE name = 'tuning' AND object ~ '^tu_';
CREATE VIEW tu_statements AS
    SELECT line FROM tu_advice, string_to_table(remediation, E'\n') WITH ORDINALITY l (line, n) WHERE line ~ '^CREATE' ORDER BY object, n;

-- 30 days of 200 cards with a payment a day
CREATE TABLE tu_pay (id int, card int, merchant int, ip int, amount numeric(12,2), at timestamptz, PRIMARY KEY (id, at))
    PARTITION BY RANGE (at);
CREATE TABLE tu_pay_1 PARTITION OF tu_pay FOR VALUES FROM (MINVALUE) TO ('2026-01-16Z') WITH (autovacuum_enabled = off);
CREATE TABLE tu_pay_2 PARTITION OF tu_pay FOR VALUES FROM ('2026-01-16Z') TO (MAXVALUE) WITH (autovacuum_enabled = off);
INSERT INTO tu_pay SELECT i, i % 200, i % 7, i, 5, '2026-01-01Z'::timestamptz + i * interval '432 s' FROM generate_series(0, 5999) i;
SELECT risk_alert.watch('tu_pay', 'at');

-- claim: there is no script while nothing is needed
SELECT * FROM tu_advice;

-- claim: install_pack() shows the script of check_setup(); without statistics it has plain indexes, each once
RESET client_min_messages;
SELECT count(*) FROM risk_alert.install_pack('tu_pay', 'card_payments', backtest => '0') WHERE added;
SET client_min_messages = error;
SELECT remediation FROM tu_advice;

-- claim: the statistics of the partitions tell the size of the windows
ANALYZE tu_pay_1, tu_pay_2;
SELECT e.entity, round(e.entities) AS entities, round(e.events::numeric, -1) AS events
  FROM risk_alert.stream s, risk_alert_internal._expected_windows(s) e WHERE s.name = 'tu_pay' ORDER BY e.entity COLLATE "C";

-- claim: a large table gets covering indexes for its long windows, and memory up to half of effective_cache_size
BEGIN;
UPDATE pg_class SET reltuples = 3e6 WHERE relname IN ('tu_pay_1', 'tu_pay_2');
SET LOCAL effective_cache_size = '4GB';
SELECT detail, remediation FROM tu_advice;
SET LOCAL effective_cache_size = '300MB';
SELECT detail, substring(remediation, 'ALTER.*') FROM tu_advice;
ROLLBACK;

-- claim: no index has a column that is set later, so setting it is a HOT update
CREATE TABLE tu_hot (id int PRIMARY KEY, card int, shop int, ip int, amount int, declined bool, state int, at timestamptz)
    WITH (autovacuum_enabled = off, fillfactor = 50);
INSERT INTO tu_hot SELECT i, i % 200, i % 200, i % 200, 5, NULL, 0, now() - i * interval '432 s' FROM generate_series(0, 5999) i;
ANALYZE tu_hot;
SELECT risk_alert.watch('tu_hot', 'at');
SELECT count(risk_alert.create_feature('tu_hot', 'by_' || entity, entity, 'sum(amount)', '30 days', filter => filter))
  FROM (VALUES ('card', 'declined IS NOT TRUE'), ('shop', 'state = 0'), ('ip', 'amount > 0')) f (entity, filter);
UPDATE tu_hot SET state = 1 WHERE id = 0;
UPDATE pg_class SET reltuples = 3e6 WHERE relname = 'tu_hot';
SELECT line FROM tu_statements WHERE line ~ 'tu_hot';
SELECT line FROM tu_statements WHERE line ~ 'tu_hot' \gexec
BEGIN;
SELECT pg_stat_get_xact_tuples_hot_updated('tu_hot'::regclass) AS before \gset
UPDATE tu_hot SET declined = true, state = 2 WHERE id BETWEEN 1 AND 10;
SELECT pg_stat_get_xact_tuples_hot_updated('tu_hot'::regclass) - :before AS hot;
COMMIT;
DROP TABLE tu_hot;

-- claim: a partition's index that the table's index could not attach does not count
BEGIN;
CREATE INDEX ON tu_pay_1 (card, at) WHERE amount > 5;
CREATE INDEX ON tu_pay_1 USING brin (card, at);
CREATE INDEX ON tu_pay_1 (card, at, abs(ip));
CREATE INDEX ON tu_pay_1 (card, at) INCLUDE (ip);
CREATE INDEX ON tu_pay_2 (card, at) INCLUDE (amount);
SELECT line FROM tu_statements LIMIT 1;
SELECT risk_alert_internal._index_script('', ARRAY[NULL, 'public.tu_pay', 'card, at', ' INCLUDE (ip)']);
ROLLBACK;

-- claim: a script that was interrupted goes on where it stopped, and in the end nothing is left to do
SELECT line FROM tu_statements LIMIT 1 \gexec
SELECT line FROM tu_statements \gexec
SELECT * FROM tu_advice;
SELECT indrelid::regclass, count(*) FROM pg_index WHERE indrelid::regclass::text ~ '^tu_pay' GROUP BY 1 ORDER BY 1;

-- claim: an index is asked for once, whatever the order of the entity's columns and however many streams need it
CREATE TABLE "tu_Login" (id int PRIMARY KEY, "the; card" int, ip int, at date) WITH (autovacuum_enabled = off);
SELECT risk_alert.watch('"tu_Login"', 'at', name => 'tu_login');
SELECT risk_alert.create_feature('tu_login', 'a', '"the; card", ip', 'count(*)', '3 days');
SELECT risk_alert.create_feature('tu_login', 'b', 'ip, "the; card"', 'count(*)', '9 days');
SELECT risk_alert.create_feature('tu_login', 'c', 'ip', 'count(*)', '9 days');
SELECT risk_alert.create_feature('tu_pay', 'logins', 'ip', 'count(*)', '1 day', source => 'tu_login');
SELECT object, remediation FROM tu_advice;
SELECT line FROM tu_statements \gexec
SELECT * FROM tu_advice;

-- claim: times that are all among the most common values count too
INSERT INTO "tu_Login" SELECT i, i % 10, 1, date '2026-01-01' + i / 100 FROM generate_series(0, 1999) i;
ANALYZE "tu_Login";
SELECT e.entity, round(e.entities) AS entities, round(e.events) AS events
  FROM risk_alert.stream s, risk_alert_internal._expected_windows(s) e WHERE s.name = 'tu_login' ORDER BY e.entity COLLATE "C";

-- claim: any finding's index is gathered, unless a longer one serves it
SELECT remediation FROM risk_alert_internal._check_tuning(ARRAY(
    SELECT ROW('reference', 'warning', 'tu_pay.r', '', '', r)::risk_alert_internal._finding FROM unnest(ARRAY[
        'CREATE INDEX CONCURRENTLY ON public."tu_Login" (id) -- a remark',
        'CREATE INDEX CONCURRENTLY ON public."tu_Login" (id, at)',
        'CREATE INDEX ON public."tu_Login" USING gist (int4range(id, ip, ''[]'')); SELECT 1',
        'CREATE INDEX ON public."tu_Login" USING gist (int4range(id, ip, ''[]''))']) r));

SELECT risk_alert.unwatch('tu_pay');
SELECT risk_alert.unwatch('tu_login');
DROP VIEW tu_statements, tu_advice;
DROP TABLE tu_pay, "tu_Login";
