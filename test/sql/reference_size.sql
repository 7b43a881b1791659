--
-- A payment reads a few rows of a large referenced table or a long list, and gets the row of plain SQL
--
\pset format unaligned
\pset tuples_only on
\set SHOW_CONTEXT never
SET search_path = public, risk_alert;

-- none of these has statistics
CREATE TABLE rs_key (id int PRIMARY KEY, n int) WITH (autovacuum_enabled = off);
INSERT INTO rs_key SELECT i, i FROM generate_series(1, 20000) i;
CREATE TABLE rs_rate (currency int, since timestamptz, n int, PRIMARY KEY (currency, since)) WITH (autovacuum_enabled = off);
INSERT INTO rs_rate SELECT i % 2, timestamptz '2026-01-01Z' - i * interval '1 hour', i FROM generate_series(1, 20000) i;
CREATE TABLE rs_range (low inet UNIQUE, high inet, n int, id serial PRIMARY KEY) WITH (autovacuum_enabled = off);
INSERT INTO rs_range SELECT inet '1.0.0.0' + i * 256, inet '1.0.0.99' + i * 256, i FROM generate_series(1, 20000) i;
INSERT INTO rs_range VALUES ('1.0.0.1', '1.39.255.255', 0), ('1.78.32.200', 'ffff::', -1), ('3.0.0.0', '2.0.0.0', -2);
CREATE TABLE rs_net (net cidr PRIMARY KEY, n int) WITH (autovacuum_enabled = off);
INSERT INTO rs_net SELECT set_masklen((inet '1.0.0.0' + i * 256)::cidr, 25), i FROM generate_series(1, 20000) i;
INSERT INTO rs_net VALUES ('1.0/12', 0);
CREATE TABLE rs_area (prefix varchar PRIMARY KEY, n int) WITH (autovacuum_enabled = off);
INSERT INTO rs_area SELECT i, i FROM generate_series(2, 20000) i;
CREATE TABLE rs_part (id int, n int) PARTITION BY HASH (n);
CREATE TABLE rs_part_0 PARTITION OF rs_part FOR VALUES WITH (MODULUS 2, REMAINDER 0);
CREATE TABLE rs_part_1 (n int, id int);
ALTER TABLE rs_part ATTACH PARTITION rs_part_1 FOR VALUES WITH (MODULUS 2, REMAINDER 1);
INSERT INTO rs_part SELECT i, -i FROM generate_series(1, 20000) i;

CREATE TABLE rs_pay (id serial PRIMARY KEY, k int, ip inet, phone text, at timestamptz DEFAULT '2025-12-01Z', score int);
CREATE INDEX ON rs_pay (phone, at);
SELECT watch('rs_pay', 'at', entity => 'id');

-- claim: only the matches that no index serves get a warning
SELECT create_reference('rs_pay', 'c', 'rs_key', 'c.id = event.k');
SELECT create_reference('rs_pay', 'fx', 'rs_rate', 'fx.currency = event.k % 2', valid_from => 'since');
SELECT create_reference('rs_pay', 'g', 'rs_range', 'event.ip BETWEEN g.low AND g.high', 'g.n DESC');
SELECT create_reference('rs_pay', 'w', 'rs_net', 'event.ip <<= w.net', 'masklen(w.net) DESC');
SELECT create_reference('rs_pay', 'a', 'rs_area', 'starts_with(event.phone, a.prefix)', 'length(a.prefix) DESC');
SELECT create_reference('rs_pay', 'p', 'rs_part', 'p.id = event.k::numeric', 'p.n');
SELECT create_rule('rs_pay', 'all', 'num_nulls(c.n, fx.n, g.n, w.n, a.n, p.n) >= 0');
SELECT FROM add_screen('rs_pay', score_column => 'score', on_deny => 'mark');

CREATE FUNCTION rs_read(tables text) RETURNS numeric LANGUAGE sql
    RETURN (SELECT sum(pg_stat_get_xact_tuples_returned(oid)) FROM pg_class WHERE relname ~ tables);

-- Screens 30 payments.  Returns how many differ from plain SQL, and whether they have read few rows.
CREATE FUNCTION rs_compare(OUT wrong bigint, OUT few bool) LANGUAGE plpgsql AS $$
DECLARE
    tables text := '^rs_(key|rate|range|net|area|part)';
    before numeric := rs_read(tables);
    latest int := (SELECT COALESCE(max(id), 0) FROM rs_pay);
BEGIN
    INSERT INTO rs_pay (k, ip, phone)
    SELECT NULLIF(i * 347, 347), inet '1.0.0.0' + NULLIF(i, 2) * 179097, NULLIF(i, 3) * 7919 FROM generate_series(1, 30) i;
    few := rs_read(tables) - before < 30 * 30;
    SELECT count(*) INTO wrong
      FROM rs_pay e LEFT JOIN alerts x ON x.stream = 'rs_pay' AND x.event_key = e.id::text
     WHERE e.id > latest AND x.features IS DISTINCT FROM jsonb_build_object(
        'c.n', (SELECT n FROM rs_key WHERE id = k),
        'fx.n', (SELECT n FROM rs_rate WHERE currency = k % 2 AND since <= at ORDER BY since DESC LIMIT 1),
        'g.n', (SELECT max(n) FROM rs_range WHERE ip BETWEEN low AND high),
        'w.n', (SELECT max(n) FROM rs_net WHERE ip <<= net),
        'a.n', (SELECT max(n) FROM rs_area WHERE starts_with(phone, prefix)),
        'p.n', (SELECT min(n) FROM rs_part WHERE id = k));
END $$;

-- claim: until the table has an index, one in memory serves, also for rows that have changed since it was built
SELECT * FROM rs_compare();
UPDATE rs_range SET high = high + 1000000, n = 99999 WHERE n = 3000;
UPDATE rs_part SET id = 694, n = n - 1 WHERE id = 19999;
DELETE FROM rs_part WHERE id = 1041;
SELECT * FROM rs_compare();

-- claim: and after more changes than are logged, and after the rows have moved
UPDATE rs_part SET id = id + 1 WHERE id > 5000;
VACUUM FULL rs_range;
SELECT * FROM rs_compare();

-- claim: a feature over rates needs an index on the event time; the statements of check_setup() work and are used
SELECT create_feature('rs_pay', 'converted', 'phone', 'sum(fx.n)', '1 day');
SELECT object, description FROM check_setup() WHERE name = 'index' AND level = 'warning' AND object LIKE 'rs\_pay.%';
SELECT remediation FROM check_setup() WHERE name = 'index' AND level = 'warning' AND object LIKE 'rs\_pay.%' \gexec
SELECT count(*) FROM check_setup() WHERE name = 'index' AND level = 'warning' AND object LIKE 'rs\_pay.%';
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT * FROM rs_compare();
SELECT rs_read('^rs_range_reference_span') > 0;
COMMIT;

-- claim: the worker finds the payments of a new rate by their time, although a scan would look cheaper
SELECT FROM drain();
INSERT INTO rs_rate VALUES (1, '2026-02-01Z', 0);
DO $$ BEGIN
    FOR attempt IN 1 .. 6000 LOOP
        EXIT WHEN pg_stat_get_numscans('rs_pay_at_idx'::regclass) > 0;
        PERFORM pg_sleep(0.01), pg_stat_clear_snapshot();
    END LOOP;
END $$;
SELECT pg_stat_get_numscans('rs_pay_at_idx'::regclass) > 0;

-- claim: a text that is too long for listing its prefixes causes no scan
BEGIN;
SELECT rs_read('^rs_area') AS before \gset
INSERT INTO rs_pay (phone) VALUES (repeat('7', 1500));
SELECT rs_read('^rs_area') - :before < 30, features ->> 'a.n' FROM alerts
 WHERE stream = 'rs_pay' AND event_key = currval('rs_pay_id_seq')::text;
COMMIT;

CREATE TABLE rs_bin (status text, code text, other text, n int) WITH (autovacuum_enabled = off);
INSERT INTO rs_bin SELECT 'active', i, i + 1, i FROM generate_series(1, 20000) i;
CREATE INDEX ON rs_bin (status);

-- Screens a payment.  Returns its row of rs_bin, and whether it has read few rows.
CREATE FUNCTION rs_bin_of(code int, OUT n text, OUT few bool) LANGUAGE plpgsql AS $$
DECLARE
    before numeric := rs_read('^rs_bin');
BEGIN
    INSERT INTO rs_pay (k) VALUES (code);
    few := rs_read('^rs_bin') - before < 30;
    SELECT max(features ->> 'b.n') INTO n FROM alerts WHERE stream = 'rs_pay' AND event_key = currval('rs_pay_id_seq')::text;
END $$;

-- claim: an index that serves only a constant is not enough; a lookup in memory takes no predicate locks
SELECT create_reference('rs_pay', 'b', 'rs_bin', $$b.status = 'active' AND b.code::int = event.k AND b.other <> ''$$);
SELECT create_rule('rs_pay', 'bin', 'b.n > 0');
BEGIN ISOLATION LEVEL SERIALIZABLE;
SELECT * FROM rs_bin_of(7);
SELECT count(*) FROM pg_locks WHERE mode = 'SIReadLock' AND relation = 'rs_bin'::regclass;
COMMIT;

-- claim: the index follows two columns that swap their names
BEGIN;
ALTER TABLE rs_bin RENAME code TO swapped;
ALTER TABLE rs_bin RENAME other TO code;
ALTER TABLE rs_bin RENAME swapped TO other;
SELECT alter_reference('rs_pay', 'b', match => $$b.status = 'active' AND b.code::int = event.k AND b.other <> ''$$);
COMMIT;
SELECT * FROM rs_bin_of(7);

-- claim: a deleted row for which the match fails does not prevent the index
BEGIN;
INSERT INTO rs_bin (code, n) VALUES ('wrong', 0);
DELETE FROM rs_bin WHERE n = 0;
UPDATE rs_bin SET n = n + 100000 WHERE n <= 1100;
SELECT * FROM rs_bin_of(7);

-- claim: after that rebuild, further writes of the transaction do not need one each
SELECT pg_stat_get_numscans('rs_bin'::regclass) AS before \gset
DO $$ BEGIN
    FOR i IN 30001 .. 30020 LOOP
        INSERT INTO rs_bin (status, code, other, n) VALUES ('active', i, 'x', i);
        ASSERT rs_bin_of(i) = (i::text, true);
    END LOOP;
END $$;
SELECT FROM pg_stat_clear_snapshot();
SELECT pg_stat_get_numscans('rs_bin'::regclass) - :before < 10;
ROLLBACK;

-- claim: the constant's column may precede the key in an index
CREATE INDEX ON rs_bin (status, (code::int));
SELECT count(*) FROM check_setup() WHERE name = 'index' AND object = 'rs_pay.b';

-- claim: a new session reads only the beginning of a long list, whatever the type of the value
SELECT FROM create_list('rs_list');
SELECT added FROM replace_list('rs_list', ARRAY(SELECT generate_series(1, 20000)::text));
SELECT count(list_add('rs_list', v)) FROM unnest('{0030000, 1.234.123.123, 9.9.9.0/24, 40000.0}'::text[]) v;
\c
SET search_path = public, risk_alert;
BEGIN;
SELECT in_list('rs_list', '9999'::text), in_list('rs_list', 30000), in_list('rs_list', 1234123123), in_list('rs_list', 30001),
       in_list('rs_list', inet '9.9.9.9'), in_list('rs_list', 9999.00), in_list('rs_list', 40000.00), in_list('rs_list', 0.5);
SELECT rs_read('^list_entry') < 6000;
COMMIT;

SELECT FROM drop_list('rs_list');
DELETE FROM list_past WHERE list = 'rs_list';
SELECT FROM drain();
SELECT FROM unwatch('rs_pay');
DELETE FROM alert WHERE stream = 'rs_pay';
DROP FUNCTION rs_bin_of, rs_compare, rs_read;
DROP TABLE rs_pay, rs_key, rs_rate, rs_range, rs_net, rs_area, rs_part, rs_bin;
