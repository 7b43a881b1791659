-- Users' expressions never run on rows that were corrected or rolled back, also under SERIALIZABLE.
SET client_min_messages = warning;
CREATE TABLE iv_bins (id int PRIMARY KEY, issuer int, first text, blocked bool) WITH (autovacuum_enabled = off);
CREATE INDEX ON iv_bins (issuer);
CREATE TABLE iv_login (id int PRIMARY KEY, card int, tries text, at timestamptz DEFAULT '2026-01-01Z') WITH (autovacuum_enabled = off);
CREATE INDEX ON iv_login (card, at);
CREATE TABLE iv_pay (id int PRIMARY KEY, card int, bin int, amount text, score int, decision text, at timestamptz DEFAULT '2026-01-01 01:00Z')
    WITH (autovacuum_enabled = off);
CREATE INDEX ON iv_pay (card, at);
INSERT INTO iv_bins VALUES (1, 1, 'wrong', true), (2, 1, '500', false);
UPDATE iv_bins SET first = '400' WHERE id = 1;
INSERT INTO iv_login VALUES (1, 1, 'wrong');
UPDATE iv_login SET tries = '3';
BEGIN;
INSERT INTO iv_bins VALUES (3, 1, 'wrong', true);
INSERT INTO iv_login VALUES (2, 1, 'wrong');
INSERT INTO iv_pay VALUES (1, 1, 450, 'wrong');
ROLLBACK;
INSERT INTO iv_pay VALUES (1, 1, 450, '7');
DO $$ BEGIN
    PERFORM risk_alert.watch('iv_pay', 'at'), risk_alert.watch('iv_login', 'at');
    PERFORM risk_alert.create_reference('iv_pay', 'scanned', 'iv_bins', 'scanned.first::int <= event.bin');
    PERFORM risk_alert.create_reference('iv_pay', 'indexed', 'iv_bins', 'indexed.issuer = event.card AND indexed.first::int <= event.bin');
    PERFORM risk_alert.create_reference('iv_pay', 'sorted', 'iv_bins', 'sorted.id IS NOT NULL', 'abs(sorted.first::int - event.bin + 1)');
    PERFORM risk_alert.create_feature('iv_pay', 'tries', 'card', 'sum(tries::int)', '1 day', filter => 'tries::int > 0', source => 'iv_login');
    PERFORM risk_alert.create_feature('iv_pay', 'alike', 'amount::int', 'count(*)', '1 day', filter => 'amount::int > 0');
    PERFORM risk_alert.create_rule('iv_pay', c, c, 10)
       FROM unnest('{scanned.blocked, indexed.blocked, sorted.blocked, tries = 3, alike = 2}'::text[]) c;
    PERFORM risk_alert.add_screen('iv_pay', 'score', 'decision');
END $$;
SELECT risk_alert.drain();

-- with index scans, and then without; no predicate locks are taken
\connect
BEGIN ISOLATION LEVEL SERIALIZABLE;
SET LOCAL enable_seqscan = off;
INSERT INTO iv_pay VALUES (2, 1, 450, '7') RETURNING score, decision;
SELECT count(*) FROM pg_locks WHERE mode = 'SIReadLock' AND pid = pg_backend_pid() AND relation::regclass::text LIKE 'iv\_%';
ROLLBACK;
\connect
BEGIN ISOLATION LEVEL SERIALIZABLE;
SET LOCAL enable_indexscan = off;
INSERT INTO iv_pay VALUES (2, 1, 450, '7') RETURNING score, decision;
SELECT count(*) FROM pg_locks WHERE mode = 'SIReadLock' AND pid = pg_backend_pid() AND relation::regclass::text LIKE 'iv\_%';
ROLLBACK;

SET client_min_messages = warning;
SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('iv_pay'), risk_alert.unwatch('iv_login');
DROP TABLE iv_pay, iv_login, iv_bins;
