--
-- What was on lists, and who has changed it
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
CREATE ROLE ra_lh_joe IN ROLE risk_alert_admin;
GRANT CREATE ON SCHEMA public TO ra_lh_joe;
SELECT risk_alert.create_list('lh_cards'), risk_alert.create_list('lh_other');
CREATE VIEW lh_history AS
    SELECT list, value, action, changed_by::regrole = current_user::regrole AS by_me, expires, note, dense_rank() OVER (ORDER BY changed_at) AS time
      FROM risk_alert.list_history WHERE list LIKE 'lh!_%' ESCAPE '!' ORDER BY changed_at, list, value COLLATE "C", action DESC;
-- when each step had been done
CREATE TABLE lh_step (name text, at timestamptz);
CREATE FUNCTION pg_temp.step(name text) RETURNS void LANGUAGE sql AS $$ INSERT INTO lh_step VALUES (name, clock_timestamp()) $$;

-- claim: each change is there, whichever way it was made, with who made it
SELECT pg_temp.step('none');
SELECT risk_alert.list_add('lh_cards', '1', note => 'one');
SELECT pg_temp.step('1');
SET ROLE ra_lh_joe;
INSERT INTO risk_alert.list_entries (list, value) VALUES ('lh_cards', '2'), ('lh_cards', '3'), ('lh_other', '1');
RESET ROLE;
SELECT pg_temp.step('1, 2, 3');
UPDATE risk_alert.list_entries SET expires = '2001-01-01 00:00Z' WHERE (list, value) = ('lh_cards', '2');
SELECT pg_temp.step('1, 3');
SET ROLE ra_lh_joe;
SELECT risk_alert.list_remove('lh_cards', '1');
RESET ROLE;
SELECT pg_temp.step('3');
UPDATE risk_alert.list_entries SET value = '4' WHERE list = 'lh_cards' AND value = '3';
SELECT pg_temp.step('4');
UPDATE risk_alert.list_entries SET note = 'four' WHERE list = 'lh_cards' AND value = '4';
SELECT pg_temp.step('4');
DELETE FROM risk_alert.list_entries WHERE list = 'lh_cards';
SELECT pg_temp.step('nothing');
SELECT * FROM lh_history;

-- claim: it says what was on the list at any time
SELECT name, (SELECT coalesce(string_agg(v, ', ' ORDER BY v), '') FROM risk_alert_internal._list_at('lh_cards', at) v) AS list
  FROM lh_step ORDER BY at;

-- claim: a list that one transaction empties and fills anew never was empty, nor was what it undid ever there
TRUNCATE lh_step;
SELECT risk_alert.list_add('lh_cards', 'a');
SELECT pg_temp.step('a');
BEGIN;
DELETE FROM risk_alert.list_entries WHERE list = 'lh_cards';
SELECT pg_temp.step('a, b');
INSERT INTO risk_alert.list_entries (list, value) VALUES ('lh_cards', 'a'), ('lh_cards', 'b'), ('lh_cards', 'c');
SELECT risk_alert.list_remove('lh_cards', 'c');
COMMIT;
SELECT pg_temp.step('a, b');
SELECT name, (SELECT string_agg(v, ', ' ORDER BY v) FROM risk_alert_internal._list_at('lh_cards', at) v) AS list
  FROM lh_step ORDER BY at;

-- claim: the history of a list that is gone stays
SELECT risk_alert.drop_list('lh_cards'), risk_alert.drop_list('lh_other');
SELECT list, value, action FROM lh_history WHERE time = (SELECT max(time) FROM lh_history);
SELECT string_agg(v, ', ' ORDER BY v) AS list FROM risk_alert_internal._list_at('lh_cards', (SELECT max(at) FROM lh_step)) v;

-- claim: a value that was there before the history began counts as there since always, until it is changed
SELECT risk_alert.create_list('lh_old');
INSERT INTO risk_alert.list_entry (list_id, value, added_by, added_at)
    SELECT list_id, v, 'somebody', '2020-01-01' FROM risk_alert.list, unnest('{x,y}'::text[]) v WHERE name = 'lh_old';
SELECT risk_alert.list_remove('lh_old', 'y');
SELECT string_agg(v, ', ' ORDER BY v) AS list FROM risk_alert_internal._list_at('lh_old', '2010-01-01') v;
SELECT string_agg(v, ', ' ORDER BY v) AS list FROM risk_alert_internal._list_at('lh_old', now()) v;
SELECT risk_alert.drop_list('lh_old');

DELETE FROM risk_alert.list_past WHERE list LIKE 'lh!_%' ESCAPE '!';
DROP VIEW lh_history;
DROP TABLE lh_step;
REVOKE CREATE ON SCHEMA public FROM ra_lh_joe;
DROP ROLE ra_lh_joe;
