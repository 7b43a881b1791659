--
-- forget() finds a value under earlier definitions, through casts, abbreviated and in free text
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE SCHEMA fp;
SET search_path = fp;
CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false);
CREATE COLLATION any_accent (provider = icu, locale = 'und-u-ks-level1', deterministic = false);

-- All rows are of one shop, and those with an amount raise an alert
CREATE PROCEDURE start(type text, reason text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE fp (id int PRIMARY KEY, who %s, amount bigint, shop int DEFAULT 1,
                                     at timestamptz DEFAULT clock_timestamp())', type);
    CREATE INDEX ON fp (shop, at);
    PERFORM risk_alert.watch('fp', 'at', suppress => '0');
    PERFORM risk_alert.create_feature('fp', 'prior', 'shop', 'lag(who)', '1 day');
    PERFORM risk_alert.create_rule('fp', 'paid', 'amount > 0', 60, reason => reason);
END $$;
CREATE FUNCTION erase(value text, name text DEFAULT 'who') RETURNS text LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.open_alerts WHERE stream = 'fp';
    SELECT string_agg(kind || ' ' || removed, ', ') FROM risk_alert.forget('fp', name, value) WHERE removed > 0;
$$;
CREATE FUNCTION noted(value text, note text) RETURNS text LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT risk_alert.add_note(alert_id, note) FROM risk_alert.alerts WHERE stream = 'fp';
    SELECT erase(value);
    SELECT note FROM risk_alert.alert_change JOIN risk_alert.alert USING (alert_id)
     WHERE stream = 'fp' AND note IS NOT NULL ORDER BY change_id DESC LIMIT 1;
$$;
CREATE VIEW kept AS
    SELECT event_key, features, reason FROM risk_alert.alerts WHERE stream = 'fp' ORDER BY alert_id;
CREATE VIEW listed AS
    SELECT list, value FROM risk_alert.list_history WHERE list LIKE 'fp\_%' ORDER BY 1, value COLLATE "C";
CREATE PROCEDURE finish() LANGUAGE sql AS $$
    SELECT risk_alert.unwatch('fp');
    SELECT risk_alert.drop_list(list) FROM risk_alert.lists WHERE list LIKE 'fp\_%';
    DELETE FROM risk_alert.list_past WHERE list LIKE 'fp\_%';
    DELETE FROM risk_alert.alert WHERE stream = 'fp';
    DELETE FROM risk_alert.refused_event WHERE stream = 'fp';
    DROP TABLE fp;
$$;

-- claim: an alert is read by the definitions that raised it: 55 is a customer in 2, an amount in 4
CALL start('int', 'after {prior}');
INSERT INTO fp VALUES (1, 55, 0), (2, 66, 1);
SELECT risk_alert.drain();
SELECT FROM risk_alert.alter_feature('fp', 'prior', aggregate => 'lag(amount)');
INSERT INTO fp VALUES (3, 77, 55), (4, 88, 1);
SELECT risk_alert.drain();
SELECT FROM risk_alert.alter_rule('fp', 'paid', reason => 'paid');
SELECT FROM risk_alert.drop_feature('fp', 'prior');
SELECT erase('55');
TABLE kept;
CALL finish();

-- claim: also if the column had another name then; the present name may be quoted
CALL start('int', 'after {prior}');
INSERT INTO fp VALUES (1, 55, 0), (2, 66, 1);
SELECT risk_alert.drain();
ALTER TABLE fp RENAME who TO "Card No";
SELECT erase('55', '"Card No"');
SELECT erase('56', 'Card No'), erase('57', 'AMOUNT');
SELECT count(*) FROM risk_alert.entity_events('fp', '"Card No"', '55');
TABLE kept;
CALL finish();

-- claim: a long number stays where another column or a feature of it shows an equal one
CALL start('bigint', 'paid');
SELECT FROM risk_alert.create_feature('fp', 'most', 'shop', 'max(amount + 0)', '1 day');
SELECT FROM risk_alert.alter_rule('fp', 'paid', reason => '{amount} after {prior}, most {most}');
INSERT INTO fp VALUES (1, 314159265, 0), (2, 1, 314159265);
SELECT erase('314159265');
TABLE kept;

-- claim: it is found in groups of digits, but not in a longer number
SELECT noted('5500005555555559', '5500 0055 5555 5559 12/29, 5500-0055-5555-5559. 5500 005555 555559');
SELECT noted('5500005555555559', '5500 0055 5555 55590, 5500-0055-5555-5559-001, 5500 0055 5555 5558');
CALL finish();
CALL start('text', 'paid');
INSERT INTO fp VALUES (1, 'leo', 1);
SELECT noted('5500 0055 5555 5559', '5500005555555559 or 5500-0055-5555-5559');
SELECT noted('DE02120300000000202051', 'to DE02 1203 0000 0000 2020 51');
CALL finish();

-- claim: lists and features are compared through the casts that rules use
CALL start('text', 'paid');
SELECT FROM risk_alert.create_feature('fp', 'address', 'shop', 'lag(who::inet)', '1 day');
SELECT FROM risk_alert.alter_rule('fp', 'paid', reason => 'after {address}');
SELECT count(risk_alert.create_list(l)) FROM unnest('{fp_cast,fp_collated,fp_feature,fp_text}'::text[]) l;
SELECT count(risk_alert.list_add(list, v)) FROM risk_alert.lists, unnest('{2001:DB8::A,2001:db8::/32}'::text[]) v
 WHERE list LIKE 'fp\_%';
SELECT FROM risk_alert.create_rule('fp', 'listed', $$in_list('fp_cast', who::inet) AND in_list('fp_text', who)
    AND in_list('fp_feature', address) AND in_list('fp_collated', who COLLATE fp.any_case)$$, 1);
INSERT INTO fp VALUES (1, '2001:Db8::a', 0), (2, '192.0.2.1', 1);
SELECT erase('2001:Db8::a');
SELECT features, reasons -> 0 ->> 'text' FROM risk_alert.alerts WHERE stream = 'fp';
TABLE listed;
CALL finish();

-- claim: a list loses the value after its rule was dropped, unless it now holds something else
CALL start('int', 'paid');
SELECT count(risk_alert.create_list(l)) FROM unnest('{fp_cards,fp_shops}'::text[]) l;
SELECT count(risk_alert.list_add(l, '055')) FROM unnest('{fp_cards,fp_shops}'::text[]) l;
SELECT FROM risk_alert.create_rule('fp', 'listed', $$in_list('fp_cards', who) OR in_list('fp_shops', who)$$);
SELECT FROM risk_alert.alter_rule('fp', 'listed', condition => $$in_list('fp_shops', shop)$$);
SELECT erase('55');
TABLE listed;
CALL finish();

-- claim: free text is compared by the column's collation, whatever the database's locale is
CALL start('text COLLATE fp.any_case', 'paid');
INSERT INTO fp VALUES (1, 'leo', 1);
SELECT noted('Åsa Öberg', 'ÅSA ÖBERG, „åsa öberg“, Asa Oberg, ÅSA ÖBERGS');
SELECT noted('Émile & Cie.', 'éMILE & CIE. called');
CALL finish();
CALL start('text COLLATE fp.any_accent', 'paid');
INSERT INTO fp VALUES (1, 'leo', 1);
SELECT noted('Zoë Weiß', 'ZOE WEISS, zoé weiß, Zoe Weise');
CALL finish();

-- claim: refused rows lose a value of which they store only the start
CALL start('text', 'after {prior}');
SELECT FROM risk_alert.add_screen('fp', on_deny => 'skip');
SELECT FROM risk_alert.alter_rule('fp', 'paid', points => 100);
INSERT INTO fp VALUES (1, repeat('é', 700), 1);
INSERT INTO fp VALUES (2, repeat('ü', 700), 1);
SELECT erase(repeat('é', 700));
SELECT event_key, left(event ->> 'who', 3) FROM risk_alert.refused_events WHERE stream = 'fp';
SELECT FROM risk_alert.drop_screen('fp');
CALL finish();

DELETE FROM risk_alert.erasure WHERE stream = 'fp';
DROP SCHEMA fp CASCADE;
