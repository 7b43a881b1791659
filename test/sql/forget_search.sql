-- forget() finds a value through indexes, and does not read other people's alerts
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE SCHEMA fs;
SET search_path = fs;
CREATE TABLE fs (id int, mail text, card bigint, ip inet, memo text, shop int, amount int DEFAULT 1,
                 at timestamptz DEFAULT clock_timestamp(), PRIMARY KEY (id, at));
CREATE INDEX ON fs (mail, at);
CREATE INDEX ON fs (shop, at);
DO $$ BEGIN
    PERFORM risk_alert.watch('fs', 'at', suppress => '0');
    PERFORM risk_alert.create_feature('fs', 'n', 'mail', 'count(*)', '1 day');
    PERFORM risk_alert.create_feature('fs', 'prior', 'shop', 'lag(mail)', '1 day');
    PERFORM risk_alert.create_rule('fs', 'any', 'n > 0', 60, reason => '{mail} after {prior}: {memo}', alert_on_refusal => false);
    PERFORM risk_alert.create_rule('fs', 'refuse', 'amount > 1', 40, alert_on_refusal => false);
    PERFORM risk_alert.add_screen('fs', on_deny => 'skip');
END $$;

-- Each customer gets an alert with notes and a snooze, and a refused row.  Two customers share a shop.
-- No id equals a part of the time of day, or the search for it would find the keys of all events.
CREATE PROCEDURE add_customers(first int, last int) LANGUAGE plpgsql AS $$
BEGIN
    INSERT INTO fs (id, mail, shop, amount)
    SELECT 5000 + 2 * n + a, format('user%s@fs.test', n), n / 2, a
      FROM generate_series(first, last) n, generate_series(1, 2) a ORDER BY 1;
    COMMIT;
    PERFORM risk_alert.drain();
    PERFORM risk_alert.resolve(alert_id, 'false_positive', 'called ' || entity, snooze => '1 day')
       FROM risk_alert.open_alerts WHERE stream = 'fs';
END $$;

-- Rows and index entries that this transaction has read in the tables that grow with the alerts
CREATE FUNCTION rows_read() RETURNS numeric LANGUAGE sql AS $$
    SELECT sum(pg_stat_get_xact_tuples_returned(c.oid) + pg_stat_get_xact_tuples_fetched(c.oid))
      FROM pg_class c LEFT JOIN pg_index i ON i.indexrelid = c.oid
     WHERE c.relnamespace = 'risk_alert'::regnamespace
       AND COALESCE(i.indrelid, c.oid)::regclass::text ~ '[.](alert|alert_event|alert_change|snooze|refused_event)$'
$$;
CREATE FUNCTION erase(name text, value text) RETURNS text LANGUAGE sql AS $$
    SELECT string_agg(concat_ws(' ', kind, NULLIF(removed, 0)), ', ') FROM risk_alert.forget('fs', name, value)
     WHERE removed > 0 OR kind LIKE 'kept: possible%alerts%'
$$;
CREATE FUNCTION cost(mail text, OUT erased text, OUT reads numeric) LANGUAGE plpgsql AS $$
BEGIN
    reads := -rows_read();
    erased := erase('mail', mail);
    reads := reads + rows_read();
END $$;

-- claim: with 400 other customers, no more is read than with 20, also after ANALYZE and with a stable snapshot
CALL add_customers(1, 20);
SELECT * FROM cost('user2@fs.test') \gset few_
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT * FROM cost('user4@fs.test') \gset stable_
COMMIT;
\echo :few_erased
CALL add_customers(21, 400);
SELECT erased = :'few_erased', reads BETWEEN 1 AND :few_reads + 50 FROM cost('user6@fs.test');
ANALYZE risk_alert.alert, risk_alert.alert_event, risk_alert.alert_change, risk_alert.snooze, risk_alert.refused_event;
SELECT erased = :'few_erased', reads BETWEEN 1 AND :few_reads + 50 FROM cost('user8@fs.test');
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT erased = :'few_erased', reads BETWEEN 1 AND :stable_reads + 50 FROM cost('user10@fs.test');
COMMIT;

-- claim: the index finds a reason that has the value in only one notation
INSERT INTO fs (id, mail, memo)
SELECT 1000 + n, n, memo
  FROM unnest(ARRAY['card 3782 822463 10005 12/29', 'card 550,000,555', 'from ::ffff:c633:6407',
                    'from 198.051.100.008', E'to\\nkim@fs.test', 'FFEEDDCC00004000800000000000000A'])
       WITH ORDINALITY m (memo, n);
SELECT risk_alert.drain();
SELECT value, erase(name, value)
  FROM (VALUES ('card', '378282246310005'), ('card', '550000555'), ('ip', '198.51.100.7'), ('ip', '198.51.100.8'),
               ('mail', 'kim@fs.test'), ('mail', 'ffeeddcc-0000-4000-8000-00000000000a')) v (name, value);
SELECT reason FROM risk_alert.open_alerts WHERE stream = 'fs' ORDER BY entity;

-- claim: a reason loses what an expression has made of the value, also when the row is gone
SELECT FROM risk_alert.alter_rule('fs', 'any', reason => '{upper(memo)} / {length(memo)}');
INSERT INTO fs (id, mail, memo) VALUES (2000, 'leo', 'ida@fs.test');
SELECT risk_alert.drain();
DELETE FROM fs WHERE id = 2000;
SELECT erase('memo', 'ida@fs.test');
SELECT reason FROM risk_alert.open_alerts WHERE stream = 'fs' AND entity = 'mail=leo';

-- claim: a number with an exponent is found in a feature, which has all its digits
ALTER TABLE fs ADD wide float8;
SELECT FROM risk_alert.create_feature('fs', 'prior_wide', 'shop', 'lag(wide)', '1 day');
INSERT INTO fs (id, mail, shop, wide) VALUES (2002, 'ned', 9999, 1.5e20), (2003, 'oda', 9999, 5);
SELECT risk_alert.drain();
SELECT FROM risk_alert.open_alerts, risk_alert.resolve(alert_id, 'false_positive') WHERE entity = 'mail=ned';
SELECT erase('wide', '1.5e20');
SELECT features -> 'prior_wide' FROM risk_alert.open_alerts WHERE stream = 'fs' AND entity = 'mail=oda';

-- claim: a reason that joins another column to letters does not make it read all alerts
SELECT FROM risk_alert.alter_rule('fs', 'any', reason => '{amount / 1000}k');
SELECT name, '{}' = ANY (risk_alert_internal._search_queries(risk_alert_internal._with_places(jsonb_populate_record(
                 risk_alert_internal._find_subject('fs', name, '{4711}'), jsonb_build_object('names', ARRAY[name]))))) AS reads_all
  FROM unnest('{mail,amount}'::text[]) name;

-- claim: a reason loses a value that it joins to letters
SELECT FROM risk_alert.alter_rule('fs', 'any', reason => 'card{card}x');
INSERT INTO fs (id, mail, card) VALUES (2001, 'max', 4000123412341234);
SELECT risk_alert.drain();
DELETE FROM fs WHERE id = 2001;
SELECT erase('card', '4000123412341234');
SELECT reason FROM risk_alert.open_alerts WHERE stream = 'fs' AND entity = 'mail=max';

-- claim: a note stays and is reported if it has a short value, or the value in another case
SELECT FROM risk_alert.open_alerts, risk_alert.add_note(alert_id, 'paid 4711 to LOU@fs.test')
 WHERE stream = 'fs' AND entity = 'mail=1';
SELECT erase('card', '4711'), erase('mail', 'lou@fs.test'), erase('card', '471');

SELECT FROM risk_alert.drop_screen('fs');
SELECT FROM risk_alert.unwatch('fs');
DELETE FROM risk_alert.alert WHERE stream = 'fs';
DELETE FROM risk_alert.refused_event WHERE stream = 'fs';
DELETE FROM risk_alert.rule_hour WHERE stream = 'fs';
DELETE FROM risk_alert.erasure WHERE stream = 'fs';
DROP SCHEMA fs CASCADE;
