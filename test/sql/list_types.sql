--
-- in_list() compares by the type of the value, as IN does
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = warning;
CREATE SCHEMA lt;
CREATE EXTENSION citext SCHEMA lt;
SET search_path = lt;
CREATE DOMAIN mailbox AS citext CHECK (VALUE LIKE '%@%');
CREATE COLLATION loose (provider = icu, locale = 'und-u-ks-level1', deterministic = false);
CREATE TYPE plan AS ENUM ('free', 'paid');
CREATE DOMAIN plans AS plan[];
CREATE DOMAIN grade AS "char";
CREATE DOMAIN serial_number AS int;

-- Fill a list, and count the samples that it matches and those for which IN says otherwise
CREATE FUNCTION compare(type text, entries text[], samples text[]) RETURNS text LANGUAGE plpgsql AS $$
DECLARE
    result text;
BEGIN
    PERFORM risk_alert.create_list('lt_any');
    PERFORM risk_alert.list_add('lt_any', e) FROM unnest(entries || '{"not ( valid",today}') e;
    EXECUTE format('SELECT count(*) FILTER (WHERE listed) || '' listed, '' ||
                           count(*) FILTER (WHERE listed <> (v IN (%s))) || '' wrong''
                      FROM (SELECT s::%s AS v FROM unnest($1) s OFFSET 0) t,
                           risk_alert.in_list(''lt_any'', v) listed',
                   (SELECT string_agg(quote_literal(e), ', ') FROM unnest(entries) e), type)
        INTO result USING samples;
    PERFORM risk_alert.drop_list('lt_any');
    RETURN result;
END $$;

-- claim: every spelling of a value matches, and entries that the type cannot read are ignored
SELECT type, compare(type, entries::text[], samples::text[]) FROM (VALUES
    ('text', '{Mia,007}', '{Mia,mia,7,007}'),
    ('text COLLATE loose', '{Mia}', '{mIA,Mio}'),
    ('varchar(9)', '{Mia}', '{Mia,"Mia "}'),
    ('char(6)', '{Mia,"Leo "}', '{Mia,Leo,leo}'),
    ('citext', '{Mia@a.test}', '{mia@A.test,mia@b.test}'),
    ('mailbox', '{Mia@a.test}', '{mia@A.test,mia@b.test}'),
    ('"char"', '{a,B}', '{a,b,B}'),
    ('grade', '{a,B}', '{a,b,B}'),
    ('name', '{Mia}', '{Mia,mia}'),
    ('oid', '{007}', '{7,8}'),
    ('serial_number', '{007}', '{7,8}'),
    ('smallint', '{007,-0,+5}', '{7,0,5,-5}'),
    ('bigint', '{" 12",-009223372036854775808}', '{12,-9223372036854775808,-12}'),
    ('numeric', '{2.5,1e3,NaN}', '{2.500,-2.5,1000,NaN,25}'),
    ('float8', '{0,0.10}', '{-0,0.1,1}'),
    ('money', '{3}', '{3.00,-3}'),
    ('bool', '{yes}', '{t,f}'),
    ('date', '{2001-2-3,20020304}', '{2001-02-03,2002-03-04,2001-03-02,today}'),
    ('timestamptz', '{2001-02-03T10:00+02}', '{2001-02-03 08:00Z,2001-02-03 10:00Z}'),
    ('interval', '{1 day}', '{24:00,23:00}'),
    ('uuid', '{FFEEDDCC000040008000000000000001}', '{ffeeddcc-0000-4000-8000-000000000001}'),
    ('macaddr', '{08-00-2B-01-02-03}', '{08:00:2b:01:02:03,08:00:2b:01:02:04}'),
    ('bytea', '{abc}', '{"\\x616263",abd}'),
    ('jsonb', '{"[1.0, -2]"}', '{"[1,-2]","[1,2]"}'),
    ('numeric[]', '{"{1.0,-2}"}', '{"{1,-2.0}","{1,2}"}'),
    ('int4range', '{"[1,3]"}', '{"[1,4)","[1,3)"}'),
    ('"char"[]', '{"{a, b}"}', '{"{a,b}","{b,a}"}'),
    ('plan[]', '{"{ paid }"}', '{"{paid}","{free}"}'),
    ('plans', '{"{ paid }"}', '{"{paid}","{free}"}'),
    ('plan', '{paid}', '{paid,free}')) t (type, entries, samples);

-- claim: a network matches the addresses that <<= finds in it, for every prefix length
SELECT FROM risk_alert.create_list('lt_nets');
CREATE TABLE net AS
    SELECT network(set_masklen('10.0.0.0'::inet + n * 7919 * 1021, n)) AS net FROM generate_series(9, 32) n
    UNION ALL
    SELECT network(set_masklen(format('2001:db8:%s::', n)::inet + n, n)) FROM generate_series(48, 128, 5) n;
INSERT INTO risk_alert.list_entries (list, value) SELECT 'lt_nets', upper(net::text) FROM net;
SELECT count(*) FILTER (WHERE listed), count(*) FILTER (WHERE NOT listed),
       count(*) FILTER (WHERE listed <> (ip <<= ANY (SELECT net FROM net))) AS wrong
  FROM net, unnest(ARRAY[host(net)::inet - 1, host(net)::inet, host(broadcast(net))::inet,
                         host(broadcast(net))::inet + 1]) ip, risk_alert.in_list('lt_nets', ip) listed;

-- claim: an IPv4 address is the same inside an IPv6 address
SELECT * FROM risk_alert.replace_list('lt_nets', '{192.0.2.0/25,198.51.100.1,::ffff:203.0.113.7}', max_removed => 41);
SELECT ip, risk_alert.in_list('lt_nets', ip) FROM unnest(
    '{::ffff:192.0.2.9,::ffff:192.0.2.200,::ffff:198.51.100.1,203.0.113.7,::192.0.2.9}'::inet[]) ip;

-- claim: lists that were loaded before their rules work in the worker and in backtests
CREATE TABLE lt_pay (id int PRIMARY KEY, mail citext, card bigint, ip inet, born date, host text,
                     at timestamptz DEFAULT clock_timestamp());
SELECT FROM risk_alert.watch('lt_pay', 'at', suppress => '0');
SELECT count(risk_alert.create_list(l)) FROM unnest('{lt_mail,lt_card,lt_born,lt_host}'::text[]) l;
INSERT INTO risk_alert.list_entries (list, value) VALUES ('lt_mail', 'Mia@a.test'), ('lt_card', '0042'),
    ('lt_card', '7 000 001'), ('lt_card', 'n/a'), ('lt_born', '2001-2-3'), ('lt_host', '192.0.2.0/24');
SELECT count(risk_alert.create_rule('lt_pay', c, format('in_list(%L, %I)', l, c))) FROM (VALUES
    ('mail', 'lt_mail'), ('card', 'lt_card'), ('ip', 'lt_nets'), ('born', 'lt_born'), ('host', 'lt_host')) t (c, l);
INSERT INTO lt_pay VALUES (1, 'MIA@a.test', 42, '192.0.2.1', '2001-02-03'),
                          (2, 'leo@a.test', 7000001, '192.0.2.129', '2001-03-02');
SELECT risk_alert.drain();
SELECT event_key, rules FROM risk_alert.alerts WHERE stream = 'lt_pay' ORDER BY 1;

-- claim: check_setup() names the entries that such rules can never match
SELECT object, description, detail, remediation FROM risk_alert.check_setup() WHERE name = 'list';

-- claim: list_remove() removes every spelling, but not a network around the address
SELECT risk_alert.list_add('lt_card', '42');
SELECT risk_alert.list_remove('lt_card', '042'), risk_alert.list_remove('lt_mail', 'mia@A.test'),
       risk_alert.list_remove('lt_nets', '192.0.2.1');
SELECT risk_alert.risk_score(p) FROM lt_pay p WHERE id = 1;
SELECT list, value FROM risk_alert.list_entries WHERE list IN ('lt_card', 'lt_mail') ORDER BY 1, 2;
SELECT rule, fired FROM risk_alert.backtest('lt_pay') WHERE rule IS NOT NULL ORDER BY 1;

-- claim: additions, expiry and rollbacks apply to other spellings too
CREATE VIEW listed AS SELECT risk_alert.in_list('lt_card', 5) AS five, risk_alert.in_list('lt_card', 6) AS six;
BEGIN;
SELECT FROM risk_alert.list_add('lt_card', '05');
TABLE listed;
SAVEPOINT s;
SELECT FROM risk_alert.list_remove('lt_card', '5'), risk_alert.list_add('lt_card', '06');
TABLE listed;
ROLLBACK TO s;
TABLE listed;
UPDATE risk_alert.list_entries SET expires = '2001-01-01' WHERE (list, value) = ('lt_card', '05');
TABLE listed;
ROLLBACK;
TABLE listed;

-- claim: the session's settings do not change how entries are read
SELECT FROM risk_alert.list_add('lt_host', '2001-02-03 10:00');
SET timezone = 'Asia/Tokyo';
SELECT risk_alert.in_list('lt_host', '2001-02-03 10:00Z'::timestamptz);
RESET timezone;

-- claim: an unreadable entry does not fail a parallel query
BEGIN;
SELECT count(set_config(name, 'on', true)) FROM pg_settings
 WHERE name IN ('force_parallel_mode', 'debug_parallel_query');
SELECT count(*) FROM lt_pay WHERE risk_alert.in_list('lt_card', card::numeric * 0 + 42.0)
                               OR risk_alert.in_list('lt_host', ip);
COMMIT;

-- claim: the same holds for a list that is too long to be kept in memory
DISCARD PLANS;
BEGIN;
INSERT INTO risk_alert.list_entry (list_id, value, added_by)
    SELECT list_id, g, 'nobody' FROM risk_alert.list, generate_series(100, 100100) g WHERE name = 'lt_card';
SELECT FROM risk_alert.list_add('lt_card', '005');
SELECT risk_alert.in_list('lt_card', v), risk_alert.in_list('lt_card', v * 1.0)
  FROM unnest('{5,6,100100}'::int[]) v;
ROLLBACK;

-- claim: a transaction that removes many values does not read the list again for each
BEGIN;
SELECT FROM risk_alert.list_add('lt_mail', 'x');
INSERT INTO risk_alert.list_entries (list, value) SELECT 'lt_mail', 'M' || g FROM generate_series(1, 2000) g;
SELECT pg_stat_get_xact_tuples_returned('risk_alert.list_entry_pkey'::regclass) AS before \gset
SELECT count(*) FROM generate_series(1, 100) g WHERE risk_alert.list_remove('lt_mail', 'm' || g);
SELECT pg_stat_get_xact_tuples_returned('risk_alert.list_entry_pkey'::regclass) - :before < 10 * 2000;
ROLLBACK;

SELECT FROM risk_alert.unwatch('lt_pay');
DELETE FROM risk_alert.alert WHERE stream = 'lt_pay';
SELECT count(risk_alert.drop_list(list)) FROM risk_alert.lists WHERE list LIKE 'lt\_%';
DELETE FROM risk_alert.list_past WHERE list LIKE 'lt\_%';
DROP SCHEMA lt CASCADE;
