--
-- forget() redacts notes, and reports what it cannot attribute to the value
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE TABLE fn (id int PRIMARY KEY, mail text, payee text, phone text, card bigint, account numeric(16,3),
                 mac macaddr, mac8 macaddr8, token bytea, born date, seen timestamptz, tags int[],
                 amount int, at timestamptz DEFAULT '2020-01-01');
SELECT FROM risk_alert.watch('fn', 'at');
SELECT FROM risk_alert.create_list('fn');

-- Forget a value, and return the lines of a note on somebody else's list entry
CREATE FUNCTION pg_temp.noted(name text, value text, VARIADIC lines text[]) RETURNS SETOF text
LANGUAGE sql AS $$
    SELECT risk_alert.list_add('fn', 'leo', note => array_to_string(lines, E'\n'));
    SELECT count(*) FROM risk_alert.forget('fn', name, value);
    SELECT string_to_table(note, E'\n') FROM risk_alert.list_entries WHERE list = 'fn';
$$;

-- claim: redacting a note adds nothing to the history, also in the transaction that wrote it
SELECT FROM risk_alert.list_add('fn', 'leo', note => 'brother of mia@a.test');
BEGIN;
SELECT pg_temp.noted('mail', 'mia@a.test', 'son of mia@a.test');
SELECT value, action, note FROM risk_alert.list_history WHERE list = 'fn' ORDER BY changed_at;
COMMIT;

-- claim: what the column's type reads as the value is found.  The second lines stay.
SELECT pg_temp.noted('card', '5500005555555559', '005500005555555559, pan-5500005555555559 5500005555555559_lost',
                     '15500005555555559 5500005555555559-2 7.5500005555555559 x5500005555555559');
SELECT pg_temp.noted('phone', '491701234567', 'tel-491701234567', '0491701234567');
SELECT pg_temp.noted('account', '987654321.250', '987654321.25, 0987654321.2500 or 9.8765432125e8.',
                     '987654321.255 987654321');
SELECT pg_temp.noted('account', '-987654321', 'owes -987654321.0', '987654321.0 -987654321.5');
SELECT pg_temp.noted('mac', '0a:00:2b:01:02:03', 'from A:0:2B:1:2:3.', 'a:0:2b:1:2:30 a:0:2b:1:2:3:4:5');
SELECT pg_temp.noted('mac8', '0a:00:2b:ff:fe:01:02:03', 'from 0a-00-2b-01-02-03', '0a-00-2b-01-02-04');
SELECT pg_temp.noted('token', '\xc0ffee12', '(\xC0FFEE12)', '\xC0FFEE1200');
SELECT pg_temp.noted('born', '2001-06-05', 'born on 5 June 2001, at home; Jun 5, 2001; 05.06.2001; 6/5/2001',
                     '2001-05-06 or 15 June 2001 or 6 5 1');
SELECT pg_temp.noted('seen', '2001-06-05 10:00Z', 'at 2001-06-05T12:00:00+02:00', '2001-06-05T10:00:00+02:00');
SELECT pg_temp.noted('tags', '{10,20}', 'has {10, 020}', '{10, 20, 30} 10, 20');

-- claim: the result names another column that has the value, and refused rows without the column
CREATE INDEX ON fn (payee, at);
SELECT FROM risk_alert.create_feature('fn', 'paid', 'payee', 'sum(amount)', '1 day');
SELECT FROM risk_alert.create_rule('fn', 'large', 'paid > 100', 100, alert_on_refusal => false);
SELECT FROM risk_alert.add_screen('fn', on_deny => 'skip');
INSERT INTO fn (id, mail, payee, amount) VALUES (1, 'leo@a.test', 'mia@a.test', 500);
SELECT * FROM risk_alert.forget('fn', 'mail', 'mia@a.test') WHERE removed > 0 OR kind LIKE 'kept:%';
SELECT * FROM risk_alert.forget('fn', 'payee', 'mia@a.test') WHERE removed > 0 OR kind LIKE 'kept:%';

-- claim: such a refused row is removed if the table has the customer's row with its key and time
INSERT INTO fn (id, mail, payee, amount) VALUES (2, 'zoe@a.test', 'shop', 500);
INSERT INTO fn (id, mail, payee, amount) VALUES (2, 'zoe@a.test', 'kiosk', 5);
SELECT * FROM risk_alert.forget('fn', 'mail', 'zoe@a.test') WHERE removed > 0 OR kind LIKE 'kept:%';

SELECT FROM risk_alert.drop_screen('fn');
SELECT FROM risk_alert.unwatch('fn');
DROP TABLE fn;
SELECT FROM risk_alert.drop_list('fn');
DELETE FROM risk_alert.list_past WHERE list = 'fn';
DELETE FROM risk_alert.erasure WHERE stream = 'fn';
