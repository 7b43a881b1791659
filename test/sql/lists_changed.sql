-- Changing a list does not reload that list or any other.
SET client_min_messages = warning;
SELECT risk_alert.create_list('lc_' || i) FROM generate_series(1, 2) i;
SELECT count(risk_alert.list_add('lc_1', i::text)) FROM generate_series(1, 3) i;
INSERT INTO risk_alert.list_entry (list_id, value, added_by)
    SELECT list_id, v, 'test' FROM risk_alert.list, generate_series(1000, 5999) v WHERE name LIKE 'lc\_%';

-- Is the value listed?  And has more than a handful of entries been read for that?
CREATE FUNCTION entries_read() RETURNS bigint LANGUAGE sql VOLATILE AS
    $$SELECT coalesce(seq_tup_read + idx_tup_fetch, 0) FROM pg_stat_xact_all_tables WHERE relid = 'risk_alert.list_entry'::regclass$$;
CREATE FUNCTION look_up(value text, OUT one bool, OUT two bool, OUT cheap bool) LANGUAGE plpgsql AS $$
DECLARE
    before bigint := entries_read();
BEGIN
    one := risk_alert.in_list('lc_1', value);
    two := risk_alert.in_list('lc_2', value);
    cheap := entries_read() - before < 100;
END
$$;
SELECT * FROM look_up('1');
-- the lists are read in parts, over many lookups
SELECT count(look_up(i::text)) FROM generate_series(1, 700) i;

\echo '-- a value that is added, in the same transaction and after it'
BEGIN;
SELECT risk_alert.list_add('lc_1', 'new');
SELECT * FROM look_up('new');
COMMIT;
SELECT * FROM look_up('new');

\echo '-- a rollback takes it back, of a savepoint too'
BEGIN;
SELECT risk_alert.list_add('lc_2', 'undone');
SELECT * FROM look_up('undone');
ROLLBACK;
SELECT * FROM look_up('undone');
BEGIN;
SELECT risk_alert.list_add('lc_2', 'kept');
SAVEPOINT s;
SELECT risk_alert.list_remove('lc_2', 'kept');
SELECT risk_alert.list_remove('lc_1', '1000');
SELECT * FROM look_up('kept');
ROLLBACK TO s;
SELECT * FROM look_up('kept');
SELECT * FROM look_up('1000');
COMMIT;
SELECT * FROM look_up('kept');

\echo '-- one that is removed, expires, or comes back'
SELECT risk_alert.list_remove('lc_1', 'new');
SELECT * FROM look_up('new');
UPDATE risk_alert.list_entries SET expires = '2000-01-01' WHERE (list, value) = ('lc_2', 'kept');
SELECT * FROM look_up('kept');
SELECT risk_alert.list_add('lc_2', 'kept');
SELECT * FROM look_up('kept');

\echo '-- other lists come and go'
SELECT risk_alert.create_list('lc_3');
SELECT * FROM look_up('kept');
SELECT risk_alert.drop_list('lc_3');
SELECT * FROM look_up('kept');

\echo '-- many values at once; more changes than are kept'
DELETE FROM risk_alert.list_entry WHERE value BETWEEN '5000' AND '5999';
SELECT one, two FROM look_up('5500');
SELECT one, two FROM look_up('4999');
SELECT count(risk_alert.list_add('lc_1', 'x' || i)) FROM generate_series(1, 1100) i;
SELECT one, two FROM look_up('x1100');
SELECT one, two FROM look_up('x1');
SELECT count(*) <= 1000 AS few FROM risk_alert.list_change;

\echo '-- a list of the same name is another one'
BEGIN;
SELECT risk_alert.drop_list('lc_1');
SELECT risk_alert.create_list('lc_1');
SELECT one, two FROM look_up('2000');
ROLLBACK;
SELECT one, two FROM look_up('2000');

DROP FUNCTION look_up, entries_read;
SELECT risk_alert.drop_list('lc_' || i) FROM generate_series(1, 2) i;
