--
-- forget() follows a value through references, sources, conversions and nested features
--
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE SCHEMA fi;
SET search_path = fi;
CREATE TABLE person (id int PRIMARY KEY, mail text, at timestamptz);
CREATE TABLE login (id int PRIMARY KEY, person int, at timestamptz);
CREATE TABLE pay (LIKE login INCLUDING ALL);
DO $$ BEGIN
    PERFORM risk_alert.watch(t, 'at', name => 'fi_' || t) FROM unnest('{person,login,pay}'::text[]) t;
    PERFORM risk_alert.create_reference('fi_login', 'who', 'person', 'who.id = event.person');
    PERFORM risk_alert.create_feature('fi_pay', name, '', aggregate, '1 day', source => source, last => last)
       FROM (VALUES ('a', 'first(who.mail)', 'fi_login', NULL), ('b', 'first(lower(who.mail))', 'fi_login', NULL),
                    ('c', 'first(upper(mail))', 'fi_person', NULL), ('d', 'array_agg(b)', NULL, 2),
                    ('e', 'first(c)', NULL, 2), ('f', 'array_agg(lower(who.mail))', 'fi_login', 2)
            ) v (name, aggregate, source, last);
    PERFORM risk_alert.create_rule('fi_pay', 'shows', 'true', reason => '{a} / {b} / {c} / {d} / {e} / {f}');
END $$;
INSERT INTO person VALUES (1, 'Ann@x.org', '2026-01-01'), (2, 'Bob@x.org', '2026-01-01');
INSERT INTO login VALUES (1, 1, '2026-01-01'), (2, 2, '2026-01-01');
INSERT INTO pay VALUES (1, 2, '2026-01-01');
SELECT risk_alert.drain();
SELECT reason FROM risk_alert.open_alerts WHERE stream = 'fi_pay';

-- claim: each feature that shows the address is blanked whole
SELECT kind FROM risk_alert.forget('fi_person', 'mail', 'Ann@x.org') WHERE removed > 0;
SELECT reason, features FROM risk_alert.open_alerts WHERE stream = 'fi_pay';

SELECT risk_alert.drain() AS drained \gset
SELECT count(risk_alert.unwatch('fi_' || t)) FROM unnest('{pay,login,person}'::text[]) t;
DELETE FROM risk_alert.alert WHERE stream = 'fi_pay';
DELETE FROM risk_alert.erasure WHERE stream = 'fi_person';
DROP SCHEMA fi CASCADE;
