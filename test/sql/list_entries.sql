--
-- Lists changed through view list_entries: by COPY, INSERT, UPDATE and DELETE
--
\set SHOW_CONTEXT never
SELECT risk_alert.create_list('le_cards'), risk_alert.create_list('le_shops');
CREATE TEMPORARY VIEW entry AS
    SELECT list, value, expires IS NOT NULL AS expires, note, added_by = current_user AS by_me, added_at = now() AS now
      FROM risk_alert.list_entries WHERE list LIKE 'le!_%' ESCAPE '!' ORDER BY list, value COLLATE "C";

-- claim: COPY puts values on lists; of equal ones the last counts, as with list_add()
COPY risk_alert.list_entries (list, value, expires, note) FROM STDIN WITH (FORMAT csv);
le_cards,4711,,first
le_cards,4712,2001-01-01 00:00Z,
le_shops,a,,
le_cards,4711,,second
\.
SELECT list, value, expires, note, by_me FROM entry;
SELECT risk_alert.in_list('le_cards', 4711) AS "4711", risk_alert.in_list('le_cards', 4712) AS expired, risk_alert.in_list('le_shops', 'b') AS b;

-- claim: so does INSERT, also among values that are there, and RETURNING tells who and when
INSERT INTO risk_alert.list_entries (list, value, note) VALUES ('le_shops', 'b', 'x'), ('le_shops', 'a', NULL)
    RETURNING list, value, expires, note, added_by = current_user AS by_me, added_at = now() AS now;
SELECT risk_alert.in_list('le_shops', 'b');

-- claim: a value that stays as it is keeps who has added it, and when
BEGIN;
INSERT INTO risk_alert.list_entries (list, value, note) VALUES ('le_shops', 'a', NULL), ('le_shops', 'b', 'y');
SELECT value, note, now FROM entry WHERE list = 'le_shops';
COMMIT;

-- claim: INSERT leaves a permanent entry permanent, as list_add() does
INSERT INTO risk_alert.list_entries (list, value, expires, note) VALUES ('le_shops', 'b', '2001-01-01', 'y'), ('le_shops', 'a', '2001-01-01', 'z');
SELECT value, expires, note FROM entry WHERE list = 'le_shops';

-- claim: UPDATE changes them, values too, even if one takes the place of another
UPDATE risk_alert.list_entries SET expires = '2001-01-01', note = 'over' WHERE value = 'a' RETURNING value, note;
UPDATE risk_alert.list_entries SET value = CASE value WHEN '4711' THEN '4712' ELSE '4713' END WHERE list = 'le_cards';
SELECT list, value, expires, note FROM entry;
SELECT risk_alert.in_list('le_shops', 'a') AS a, risk_alert.in_list('le_cards', 4711) AS "4711", risk_alert.in_list('le_cards', 4712) AS "4712";

-- claim: DELETE removes them
WITH gone AS (DELETE FROM risk_alert.list_entries WHERE value IN ('a', '4712', 'nowhere') RETURNING list, value)
SELECT * FROM gone ORDER BY list, value;
SELECT list, value FROM entry;
SELECT risk_alert.in_list('le_cards', 4712);

-- claim: statements in one another keep apart what they change
CREATE FUNCTION pg_temp.add_one(list text, value text) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO risk_alert.list_entries (list, value) VALUES (list, value);
    RETURN 'outer ' || value;
END
$$;
INSERT INTO risk_alert.list_entries (list, value) SELECT 'le_shops', pg_temp.add_one('le_cards', 'inner ' || g) FROM generate_series(1, 2) g;
WITH gone AS (DELETE FROM risk_alert.list_entries WHERE list = 'le_cards' RETURNING value)
INSERT INTO risk_alert.list_entries (list, value) SELECT 'le_shops', 'moved ' || value FROM gone;
SELECT list, value FROM entry;

-- claim: what list_add() refuses is refused, with the list and the row; then nothing is changed
DELETE FROM risk_alert.list_entries WHERE list LIKE 'le!_%' ESCAPE '!';
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cards', '1'), ('le_typo', '2');
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cards', '1'), (NULL, '2');
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cards', '1'), ('le_cards', NULL);
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cards', '1'), ('le_cards', repeat('x', 1001));
INSERT INTO risk_alert.list_entries (list, value, note) VALUES ('le_cards', '1', repeat('x', 100001));
INSERT INTO risk_alert.list_entries (list, value, added_by) VALUES ('le_cards', '1', 'somebody');
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cards', '1');
UPDATE risk_alert.list_entries SET added_at = '2001-01-01' WHERE list = 'le_cards';
UPDATE risk_alert.list_entries SET list = 'le_typo' WHERE list = 'le_cards';
\set SHOW_CONTEXT errors
COPY risk_alert.list_entries (list, value) FROM STDIN;
le_cards	2
le_typo	3
\.
\set SHOW_CONTEXT never
SELECT list, value FROM entry;

-- claim: after an error within a transaction, the next statement begins anew
BEGIN;
SAVEPOINT s;
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cards', '2'), ('le_typo', '2');
ROLLBACK TO s;
INSERT INTO risk_alert.list_entries (list, value) VALUES ('le_cards', '3');
COMMIT;
SELECT list, value FROM entry;

-- claim: more rows than are written at a time all arrive, and go
INSERT INTO risk_alert.list_entries (list, value) SELECT 'le_cards', (g % 150000)::text FROM generate_series(1, 250000) g;
SELECT entries FROM risk_alert.lists WHERE list = 'le_cards';
SELECT risk_alert.in_list('le_cards', 0) AS "0", risk_alert.in_list('le_cards', 149999) AS "149999", risk_alert.in_list('le_cards', 150000) AS "150000";
DELETE FROM risk_alert.list_entries WHERE list = 'le_cards';
SELECT entries FROM risk_alert.lists WHERE list = 'le_cards';

SELECT risk_alert.drop_list('le_cards'), risk_alert.drop_list('le_shops');
