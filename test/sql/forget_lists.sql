--
-- forget() deletes the list entries that stand for the value alone, reports the doubtful ones, and
-- follows renamed columns
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE SCHEMA fl;
SET search_path = fl;

CREATE PROCEDURE start() LANGUAGE plpgsql AS $$
BEGIN
    CREATE TABLE fl (id int PRIMARY KEY, mail text, card int, shop int, till int DEFAULT 1,
                     at timestamptz DEFAULT clock_timestamp());
    CREATE INDEX ON fl (till, at);
    PERFORM risk_alert.watch('fl', 'at', suppress => '0');
END $$;
-- Create a list, and a rule of the same name that looks the argument up in it
CREATE PROCEDURE look_up(list text, argument text, VARIADIC entries text[]) LANGUAGE sql AS $$
    SELECT risk_alert.create_list(list);
    SELECT risk_alert.list_add(list, e) FROM unnest(entries) e;
    SELECT risk_alert.create_rule('fl', list, format('in_list(%L, %s)', list, argument), 1);
$$;
CREATE FUNCTION erase(name text, value text, lists text[] DEFAULT NULL) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.open_alerts WHERE stream = 'fl';
    SELECT concat_ws(' ', kind, NULLIF(removed, 0)) FROM risk_alert.forget('fl', name, value, lists)
     WHERE removed > 0 OR kind LIKE 'kept:%' ORDER BY kind COLLATE "C";
$$;
CREATE VIEW listed AS
    SELECT list, value FROM risk_alert.list_history WHERE list LIKE 'fl\_%'
     ORDER BY list COLLATE "C", value COLLATE "C";
CREATE PROCEDURE finish() LANGUAGE sql AS $$
    SELECT risk_alert.unwatch('fl');
    SELECT risk_alert.drop_list(list) FROM risk_alert.lists WHERE list LIKE 'fl\_%';
    DELETE FROM risk_alert.list_past WHERE list LIKE 'fl\_%';
    DELETE FROM risk_alert.alert WHERE stream = 'fl';
    DELETE FROM risk_alert.refused_event WHERE stream = 'fl';
    DELETE FROM risk_alert.renamed_column WHERE stream = 'fl';
    DELETE FROM risk_alert.proposal WHERE stream = 'fl';
    DELETE FROM risk_alert.rule_set WHERE stream = 'fl' AND definition IS NOT NULL;
    DROP TABLE fl;
$$;

-- claim: an entry goes if the rule changes only case and punctuation, also through a feature
CALL start();
SELECT FROM risk_alert.create_feature('fl', 'prior', 'till', $$lag(translate(mail, '.-', ''))$$, '1 day');
CALL look_up('fl_dots', $$upper(replace(mail, '.', ''))$$, 'MIAROE@FLTEST', 'LEO@FLTEST');
CALL look_up('fl_words', $$regexp_replace(trim(mail), '\W', '', 'g')$$, 'miaroefltest');
CALL look_up('fl_prior', 'prior', 'miaroe@fltest');
SELECT FROM risk_alert.create_rule('fl', 'second', 'id = 2', 60, reason => 'after {prior}');
INSERT INTO fl (id, mail) VALUES (1, 'mia.roe@fl.test'), (2, 'zoe@fl.test');
SELECT erase('mail', 'mia.roe@fl.test');
TABLE listed;
SELECT features, reasons -> 0 ->> 'text' FROM risk_alert.alerts WHERE stream = 'fl';
CALL finish();

-- claim: an entry that others may share stays and is reported; a user's function is not run
CALL start();
CREATE FUNCTION tell(text) RETURNS text LANGUAGE plpgsql IMMUTABLE AS $$BEGIN RAISE 'it runs'; END$$;
CALL look_up('fl_domain', $$split_part(mail, '@', 2)$$, 'fl.test');
CALL look_up('fl_unrelated', $$split_part(mail, '@', 2)$$, 'other.test');
CALL look_up('fl_hash', 'md5(mail)', md5('mia@fl.test'));
CALL look_up('fl_pair', $$mail || ':' || till$$, 'mia@fl.test:1');
CALL look_up('fl_function', 'fl.tell(mail)', 'x');
SELECT erase('mail', 'mia@fl.test');
SELECT count(*) FROM listed;

-- claim: such an entry can be erased by its text
SELECT e FROM erase('mail', 'mia@fl.test:1', '{fl_pair}') e WHERE e NOT LIKE 'kept:%';
SELECT count(*) FROM listed WHERE list = 'fl_pair';
CALL finish();

-- claim: an equal entry stays unless the column is what is looked up.  Only fl_own* lose it.
CALL start();
SELECT FROM risk_alert.create_feature('fl', 'lowest', 'till', 'percentile_cont(0) WITHIN GROUP (ORDER BY card)', '1 day');
CALL look_up('fl_case', 'CASE WHEN card > 0 THEN shop END', '8128');
CALL look_up('fl_nested', 'CASE WHEN CASE WHEN till = 1 THEN card END > 0 THEN shop END', '8128');
CALL look_up('fl_simple', 'CASE card WHEN 1 THEN shop END', '8128');
CALL look_up('fl_either', 'COALESCE(shop, card)', '8128');
CALL look_up('fl_next', 'card + 1', '8128');
CALL look_up('fl_own', 'CASE WHEN shop > 0 THEN card END', '8128');
CALL look_up('fl_own_lowest', 'lowest', '8128');
SELECT FROM risk_alert.create_rule('fl', 'second', 'id = 2', 60, reason => 'from {lowest}');
INSERT INTO fl (id, card) VALUES (1, 8128), (2, 9000);
SELECT erase('card', '8128');
TABLE listed;
SELECT features, reasons -> 0 ->> 'text' FROM risk_alert.alerts WHERE stream = 'fl';
CALL finish();

-- claim: a column is followed through renames, also when no present rule uses it
CALL start();
CALL look_up('fl_cards', 'card', '8128');
SELECT FROM risk_alert.create_feature('fl', 'prior', 'till', 'lag(card)', '1 day');
SELECT FROM risk_alert.create_rule('fl', 'second', 'id = 2', 60, reason => 'after {prior}');
SELECT FROM risk_alert.create_rule('fl', 'refuse', 'shop = 496', 100, alert_on_refusal => false);
SELECT FROM risk_alert.add_screen('fl', on_deny => 'skip');
INSERT INTO fl (id, card) VALUES (1, 8128), (2, 9000);
INSERT INTO fl (id, card, shop) VALUES (3, 8128, 496);
INSERT INTO fl (id, card, shop) VALUES (4, 496, 496);
SELECT risk_alert.drain();
SELECT FROM risk_alert.drop_screen('fl');
SELECT count(risk_alert.drop_rule('fl', r)) FROM unnest('{fl_cards,second,refuse}'::text[]) r;
SELECT FROM risk_alert.drop_feature('fl', 'prior');
ALTER TABLE fl RENAME card TO pan;
ALTER TABLE fl RENAME pan TO "Card No";
ALTER TABLE fl RENAME shop TO store;
SELECT erase('Card No', '8128');
TABLE listed;
SELECT features, reasons -> 0 ->> 'text' FROM risk_alert.alerts WHERE stream = 'fl';
SELECT event_key FROM risk_alert.refused_events WHERE stream = 'fl';

-- claim: another column is reported by its present name, and a dropped one can be added again
SELECT erase('till', '496');
ALTER TABLE fl DROP store;
SELECT erase('till', '496');
ALTER TABLE fl ADD shop int;
SELECT erase('shop', '496');
CALL finish();

-- claim: a column that takes over a name does not take over the lists of earlier rules
CALL start();
CALL look_up('fl_shops', 'shop', '8128');
SELECT FROM risk_alert.drop_rule('fl', 'fl_shops');
ALTER TABLE fl RENAME shop TO store;
ALTER TABLE fl RENAME card TO shop;
SELECT erase('shop', '8128');
SELECT erase('shop', '8128', '{fl_shops}');
CALL finish();

-- claim: notes of lists and proposals are cleaned and counted, and rules with the value reported
CALL start();
CALL look_up('fl_mails', 'mail', 'zoe@fl.test');
SELECT FROM risk_alert.list_add('fl_mails', 'leo@fl.test', note => 'son of mia@fl.test');
SELECT FROM risk_alert.list_add('fl_mails', 'leo@fl.test', note => 'heir of mia@fl.test');
SELECT FROM risk_alert.propose_changes('fl', $$SELECT risk_alert.alter_rule('fl', 'fl_mails', points => 2)$$,
                                       'mia@fl.test asked');
SELECT erase('mail', 'mia@fl.test');
SELECT removed FROM risk_alert.erasures ORDER BY erasure_id DESC LIMIT 1;
SELECT note FROM risk_alert.list_history WHERE list = 'fl_mails' AND note IS NOT NULL
UNION ALL SELECT note FROM risk_alert.proposals WHERE stream = 'fl' ORDER BY 1;
SELECT FROM risk_alert.create_rule('fl', 'named', $$mail = 'mia@fl.test'$$);
SELECT erase('mail', 'mia@fl.test');
CALL finish();

DELETE FROM risk_alert.erasure WHERE stream = 'fl';
DROP SCHEMA fl CASCADE;
