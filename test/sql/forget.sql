--
-- forget() removes a value in all its spellings, and nothing else
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE SCHEMA fg;
CREATE EXTENSION citext SCHEMA fg;
SET search_path = fg;

-- Watch a table in which "who" has the given type, and insert one row for each value.  All rows
-- are of one shop, so each reason shows the value before it.
CREATE PROCEDURE fill(type text, VARIADIC people text[]) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE fg (id int PRIMARY KEY, who %s, who_else text, shop int DEFAULT 7,
                                     amount int DEFAULT 7, at timestamptz DEFAULT clock_timestamp())', type);
    CREATE INDEX ON fg (who, at);
    CREATE INDEX ON fg (shop, at);
    PERFORM risk_alert.watch('fg', 'at', suppress => '0');
    PERFORM risk_alert.create_feature('fg', 'max_paid', 'who', 'max(amount)', '1 day');
    PERFORM risk_alert.create_feature('fg', 'prior', 'shop', 'lag(who)', '1 day');
    PERFORM risk_alert.create_rule('fg', 'paid', 'max_paid > 0', 60,
                                   reason => '{who} paid {amount} {{max}} after {prior}');
    COMMIT;
    EXECUTE format('INSERT INTO fg (id, who) SELECT n, w::%s FROM unnest($1) WITH ORDINALITY u (w, n)', type)
        USING people;
END $$;
CREATE FUNCTION erase(value text) RETURNS text LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.open_alerts WHERE stream = 'fg';
    SELECT string_agg(kind || ' ' || removed, ', ') FROM risk_alert.forget('fg', 'who', value) WHERE removed > 0;
$$;
CREATE VIEW kept AS
    SELECT event_key, entity, features, reason FROM risk_alert.alerts WHERE stream = 'fg' ORDER BY alert_id;
CREATE PROCEDURE finish() LANGUAGE sql AS $$
    SELECT risk_alert.unwatch('fg');
    DELETE FROM risk_alert.alert WHERE stream = 'fg';
    DELETE FROM risk_alert.snooze WHERE stream = 'fg';
    DROP TABLE fg;
$$;

-- claim: equal values are found by the column's type, even if their rows are gone
CALL fill('citext', 'Mia@a.test', 'leo@a.test', 'MIA@A.test', 'jo.mia@a.test');
SELECT risk_alert.drain();
DELETE FROM fg WHERE id = 3;
SELECT risk_alert.snooze(alert_id, now() + '1 day', E'knows\nmia@A.TEST.') FROM risk_alert.alerts WHERE stream = 'fg';
SELECT erase('mia@a.test');
TABLE kept;
SELECT entity, to_json(reason) FROM risk_alert.snoozes WHERE stream = 'fg' ORDER BY 1;
CALL finish();

-- claim: a number is removed where the column is shown, and not from amounts or other lists
CALL fill('numeric', '7.0', '8', '7', '77');
SELECT count(risk_alert.create_list(l)) FROM unnest('{fg_own,fg_other}'::text[]) l;
SELECT count(risk_alert.list_add(l, '7.00')) FROM unnest('{fg_own,fg_other}'::text[]) l;
SELECT risk_alert.drain();
SELECT FROM risk_alert.create_rule('fg', 'listed',
    $$in_list('fg_other', who_else) AND who > 0 AND in_list('fg_own', coalesce(abs(who), 0))$$);
SELECT erase('7');
TABLE kept;
SELECT list, value FROM risk_alert.list_history WHERE list LIKE 'fg\_%';
CALL finish();
SELECT count(risk_alert.drop_list(l)) FROM unnest('{fg_own,fg_other}'::text[]) l;
DELETE FROM risk_alert.list_past WHERE list LIKE 'fg\_%';

-- claim: names, fixed texts, NULL and longer values of others stay, and a value is not cut to fit
CALL fill('varchar(7)', 'mia', 'mia lee', 'mia, jr', 'Mia', 'paid', 'null', 'zoe');
SELECT v, erase(v) FROM unnest('{max,text,rule,"mia leeds"}'::text[]) v;
SELECT v, erase(v) FROM unnest('{"null",paid}'::text[]) v;
SELECT reason FROM kept WHERE event_key = '1';
SELECT erase('mia');
TABLE kept;
CALL finish();

-- claim: addresses are removed from notes, and a renamed column is still recognized
CALL fill('inet', '192.0.2.1', '192.0.2.10');
SELECT risk_alert.drain();
SELECT risk_alert.add_note(alert_id, '192.0.2.10 follows 192.0.2.1.') FROM risk_alert.alerts WHERE stream = 'fg';
SELECT risk_alert.resolve(alert_id, 'false_positive') FROM risk_alert.open_alerts WHERE stream = 'fg';
ALTER TABLE fg RENAME who TO ip;
SELECT sum(removed) FROM risk_alert.forget('fg', 'ip', '192.0.2.1/32');
TABLE kept;
SELECT note FROM risk_alert.alert_change JOIN risk_alert.alert USING (alert_id)
 WHERE stream = 'fg' AND note IS NOT NULL;

-- claim: a role from which a policy may hide rows is refused
CREATE ROLE regress_fg_officer IN ROLE risk_alert_admin;
GRANT USAGE ON SCHEMA fg TO regress_fg_officer;
GRANT SELECT ON fg TO regress_fg_officer;
ALTER TABLE fg ENABLE ROW LEVEL SECURITY;
SET ROLE regress_fg_officer;
SELECT * FROM risk_alert.forget('fg', 'ip', '192.0.2.10');
RESET ROLE;
ALTER ROLE regress_fg_officer BYPASSRLS;
SET ROLE regress_fg_officer;
SELECT sum(removed) FROM risk_alert.forget('fg', 'ip', '192.0.2.10');
RESET ROLE;
CALL finish();

-- claim: alerts from before the table was watched again are found too
CALL fill('text', 'mia', 'leo');
SELECT risk_alert.drain();
SELECT FROM risk_alert.unwatch('fg');
SELECT FROM risk_alert.watch('fg', 'at');
SELECT erase('mia');
TABLE kept;
CALL finish();

-- claim: the value is read with the session's DateStyle and TimeZone
CALL fill('date', '2001-05-06', '2001-06-05');
SET datestyle = 'SQL, DMY';
SELECT erase('06/05/2001');
SHOW datestyle;
RESET datestyle;
TABLE kept;
CALL finish();
CALL fill('timestamptz', '2001-05-06 03:00Z', '2001-05-06 12:00Z');
SET timezone = 'Asia/Tokyo';
SELECT erase('2001-05-06 12:00');
RESET timezone;
TABLE kept;
CALL finish();

-- claim: an apostrophe joins the parts of an address, but not a quotation or a possessive
CALL fill('text', 'leo');
SELECT risk_alert.drain();
SELECT FROM risk_alert.alerts,
            risk_alert.add_note(alert_id, $$d'arcy@a.test, mia.d'arcy@a.test, 'arcy@a.test', mia.d's$$)
 WHERE stream = 'fg';
SELECT erase('arcy@a.test'), erase('mia.d');
SELECT note FROM risk_alert.alert_change JOIN risk_alert.alert USING (alert_id)
 WHERE stream = 'fg' AND note IS NOT NULL;
CALL finish();

-- Forget a value, and return the lines of a note on somebody else's alert
CREATE FUNCTION noted(value text, VARIADIC lines text[]) RETURNS SETOF text LANGUAGE sql AS $$
    SELECT risk_alert.drain();
    SELECT risk_alert.add_note(alert_id, array_to_string(lines, E'\n'))
      FROM risk_alert.alerts WHERE stream = 'fg' AND event_key = '1';
    SELECT erase(value);
    SELECT string_to_table(note, E'\n')
      FROM (SELECT note FROM risk_alert.alert_change JOIN risk_alert.alert USING (alert_id)
             WHERE stream = 'fg' AND note IS NOT NULL ORDER BY change_id DESC LIMIT 1) latest;
$$;

-- claim: a name is found after an elided word, but not in another surname, even if case is ignored
CALL fill('citext', 'leo');
SELECT noted('Elio', $$la carte d'Elio, parce qu'elio, dell'Elio$$, $$D'Elio, O'Elio, Ed'Elio, d'elio@a.test$$);
CALL finish();

-- claim: a UUID, IP address or MAC address is found in any notation.  The second lines stay.
CALL fill('uuid', 'ffeeddcc-0000-4000-8000-000000000002');
SELECT noted('ffeeddcc-0000-4000-8000-00000000000a',
    'FFEEDDCC-0000-4000-8000-00000000000A {ffeeddcc00004000800000000000000a} user_ffee-ddcc-0000-4000-8000-0000-0000-000a.pdf',
    'ffeeddcc-0000-4000-8000-00000000000b ffeeddcc00004000800000000000000a00');
CALL finish();
CALL fill('inet', '198.51.100.7');
SELECT noted(v, '192.0.2.1:443 ::FFFF:192.0.2.1 ::ffff:c000:201 0:0:0:0:0:ffff:c000:0201 192.000.002.001.',
                '192.0.2.10 1.192.0.2.1 192.0.2.1.5 ::ffff:c000:2010 ::c000:201')
  FROM unnest('{192.0.2.1,::ffff:192.0.2.1}'::text[]) v;
SELECT noted('2001:db8::a:0:0:1',
    '2001:0DB8:0000:0000:000A:0000:0000:0001 [2001:db8:0:0:a::1]:443 source:2001:db8::a:0:0.0.0.1: seen',
    '2001:db8::a:0:0:10 2001:db8::a:0:0:1:5 5:2001:db8::a:0:0:1 2001:db8::a:0:1');
SELECT noted('2001:db8::/32', '2001:0DB8:0::/32', '2001:db8::/48 2001:db8::1');
CALL finish();
CALL fill('macaddr', '08:00:2b:01:02:04');
SELECT noted('08:00:2b:01:02:03', '08-00-2B-01-02-03 0800.2b01.0203', '08:00:2b:01:02:03:04:05');
CALL finish();

-- claim: a feature shows the value in lower case, or as part of a longer text
CALL fill('text', 'leo@a.test');
SELECT risk_alert.drain();
SELECT count(risk_alert.create_feature('fg', name, 'shop', definition, '1 day'))
  FROM (VALUES ('folded', 'lag(lower(who))'), ('greeting', $$lag('to ' || who)$$)) f (name, definition);
SELECT FROM risk_alert.alter_rule('fg', 'paid', reason => '{who} after {folded}');
INSERT INTO fg (id, who) VALUES (2, 'Mia@a.test'), (3, 'zoe@a.test');
SELECT erase('Mia@a.test');
SELECT features, reason FROM kept WHERE event_key = '3';
CALL finish();

-- claim: an equal number stays where it is another column's, but not where it is computed from the column
CALL fill('int', '44');
SELECT risk_alert.drain();
SELECT count(risk_alert.create_feature('fg', name, 'shop', definition, '1 day'))
  FROM (VALUES ('successor', 'lag(who + 1)'), ('total', 'lag(who + amount - 54)'),
               ('paid', 'lag(CASE WHEN who > 0 THEN amount END)')) f (name, definition);
INSERT INTO fg (id, who, amount) VALUES (2, 54, 55), (3, 66, 1);
SELECT erase('55');
SELECT features FROM kept WHERE event_key = '3';
CALL finish();

-- claim: a feature shows the column through any expression that leaves its value unchanged
CALL fill('int', '44');
SELECT risk_alert.drain();
SELECT count(risk_alert.create_feature('fg', name, 'shop', definition, '1 day'))
  FROM (VALUES ('as_text', 'lag(who::varchar(9))'), ('or_zero', 'lag(coalesce(who::bigint, 0))'),
               ('or_none', $$lag(coalesce(nullif(who, -1)::text, 'none'))$$),
               ('product', 'lag(who * 1)'), ('real', 'lag(who / 1.0 + 0)'), ('size', 'max(abs(who)) FILTER (WHERE who < 60)'),
               ('either', 'lag(coalesce(who, amount))'),
               ('chosen', 'lag(CASE WHEN amount > 0 THEN who END)')) f (name, definition);
INSERT INTO fg (id, who) VALUES (2, 55), (3, 66);
SELECT erase('55');
TABLE kept;
CALL finish();

-- claim: only expressions with harmless built-in functions may be run, whatever their constants look like
SELECT e, f.inputs, f.computable, f.plain
  FROM unnest(ARRAY[$$('WHEN ' || public.tell() || ' THEN 1')::integer + who$$, 'public.lower(who)', 'who::public.mail',
                    'who OPERATOR(public.+) 1', '(SELECT who)', 'CASE WHEN tell(shop) THEN who END',
                    $$NULLIF(lower(prev."Who"), 'tell()')$$, $$"left"(who, 3) || shop$$]) e,
       risk_alert_internal._expression_flow(e) f;
SELECT risk_alert_internal._expression_flow('who, tell()');

-- claim: placeholders that only a space separates are told apart by features and numbers; else both count
CREATE TABLE fg (id int PRIMARY KEY, who text, card int, amount int, shop text, till int DEFAULT 1,
                 at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON fg (till, at);
SELECT FROM risk_alert.watch('fg', 'at', suppress => '0');
SELECT FROM risk_alert.create_feature('fg', 'prior', 'till', 'lag(who)', '1 day');
SELECT FROM risk_alert.create_feature('fg', 'prior_card', 'till', 'lag(card)', '1 day');
SELECT count(risk_alert.create_rule('fg', 'r' || n, 'id = ' || n, 60, reason => reason))
  FROM (VALUES (2, '{prior} {shop}'), (3, '{who} {shop}'), (4, '{prior} {shop}'), (5, '{shop} {who}'),
               (6, '{id} {prior_card} {amount} {shop}'), (7, '{who} at {shop}')) r (n, reason);
INSERT INTO fg VALUES (1, 'Mia Roe', 1, 1, 'Kiosk'), (2, 'Leo', 2, 1, 'Old Mill'),
                      (3, 'Mia Roe Diaz', 3, 1, 'Old Mill'), (4, 'Leo', 2, 1, 'Old Mill'),
                      (5, 'Mia Roe Diaz', 3, 1, 'Kiosk'), (6, 'Leo', 2, 3, 'Old Mill'),
                      (7, 'Leo', 2, 1, 'Mia Roe Flowers');
SELECT erase('Mia Roe');
SELECT event_key, reason FROM kept;
SELECT sum(removed) FROM risk_alert.forget('fg', 'card', '3');
SELECT reason FROM kept WHERE event_key = '6';
CALL finish();

-- claim: a key of several columns loses the value; the same text in another column stays
CREATE TABLE fg (shop text, who citext, at timestamptz DEFAULT now(), PRIMARY KEY (shop, who));
SELECT FROM risk_alert.watch('fg', 'at');
SELECT FROM risk_alert.create_rule('fg', 'all', 'true', 60);
INSERT INTO fg VALUES ('a,b', 'Mia "M" Lee'), ('Mia "M" Lee', 'leo');
SELECT erase('mia "m" lee');
SELECT regexp_replace(event_key, '^forgotten .*', 'replaced') FROM kept ORDER BY 1;
CALL finish();

-- claim: the events that are folded into an alert are read a few times, not once for each other
CREATE TABLE fg (id int PRIMARY KEY, who text, at timestamptz DEFAULT now());
CREATE INDEX ON fg (who, at);
SELECT FROM risk_alert.watch('fg', 'at');
SELECT FROM risk_alert.create_feature('fg', 'n', 'who', 'count(*)', '1 day');
SELECT FROM risk_alert.create_rule('fg', 'all', 'n > 0', 60);
INSERT INTO fg SELECT g, 'mia' FROM generate_series(1, 1000) g;
SELECT risk_alert.drain();
CREATE VIEW reads AS
    SELECT seq_tup_read + idx_tup_fetch AS n, (SELECT count(*) FROM risk_alert.alert_event) AS stored
      FROM pg_stat_xact_all_tables WHERE relid = 'risk_alert.alert_event'::regclass;
BEGIN;
SELECT n AS before FROM reads \gset
SELECT erase('mia');
SELECT n - :before < 20 * stored FROM reads;
COMMIT;
CALL finish();

DELETE FROM risk_alert.erasure WHERE stream = 'fg';
DROP SCHEMA fg CASCADE;
DROP ROLE regress_fg_officer;
