-- Which events belong to an entity's open alert and to its snoozes

SET client_min_messages = error;
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on

CREATE SCHEMA es;
CREATE EXTENSION citext SCHEMA es;
CREATE COLLATION es.caseless (provider = icu, locale = '@colStrength=secondary', deterministic = false);
CREATE DOMAIN es.mail AS es.citext;
CREATE TYPE es.kind AS ENUM ('web');

CREATE TEMP TABLE spellings (n serial, type text, a text, b text, c text, other text);
INSERT INTO spellings (type, a, b, c, other) VALUES
    ('es.citext', 'kim', 'Kim', 'KIM', 'kin'),
    ('es.mail', 'kim', 'Kim', 'KIM', 'kin'),
    ('text COLLATE es.caseless', 'kim', 'Kim', 'KIM', 'kin'),
    ('bpchar', 'kim', 'kim ', 'kim  ', 'kin'),
    ('numeric', '10.5', '10.50', '10.500', '-10.5'),
    ('float8', '0', '-0', '0.0', '1'),
    ('interval', '1 mon', '30 days', '720 hours', '31 days'),
    ('jsonb', '{"a": 1}', '{"a": 1.0}', '{"a": 1.00}', '{"a": -1}'),
    ('numrange', '[1,2)', '[1.0,2)', '[1,2.0)', '[1,2]');

-- For each type, a stream whose entity is that of a feature, and one that names an entity of two columns itself
CREATE TEMP VIEW tables AS
    SELECT s.*, format('es_%s_%s', n, way) AS name, way FROM spellings s, unnest('{feature,stream}'::text[]) way ORDER BY n, way;
\set ECHO none
\o /dev/null
SELECT format('CREATE TABLE es.%I (id serial PRIMARY KEY, v %s, kind es.kind DEFAULT ''web'', at timestamptz DEFAULT now())', name, type),
       format('SELECT risk_alert.watch(%L, ''at'', entity => ''kind, v'')', 'es.' || name),
       CASE way WHEN 'feature' THEN format('SELECT risk_alert.create_feature(%L, ''n'', ''v'', ''count(*)'', ''1 hour'')', name) END,
       format('SELECT risk_alert.create_rule(%L, ''r'', %L)', name, CASE way WHEN 'feature' THEN 'n > 0' ELSE 'true' END)
  FROM tables \gexec
\o
\set ECHO all
CREATE TEMP VIEW open AS
    SELECT t.type, t.way, string_agg(a.entity || ': ' || a.events, '; ' ORDER BY a.alert_id)
      FROM tables t LEFT JOIN risk_alert.open_alerts a ON a.stream = t.name GROUP BY t.n, t.type, t.way ORDER BY t.n, t.way;

-- claim: all spellings fold into one alert, within a batch and later; another value does not
\set ECHO none
SELECT format('INSERT INTO es.%I (v) VALUES (%L), (%L), (%L)', name, a, b, other) FROM tables \gexec
\set ECHO all
SELECT risk_alert.drain();
\set ECHO none
SELECT format('INSERT INTO es.%I (v) VALUES (%L)', name, c) FROM tables \gexec
\set ECHO all
SELECT risk_alert.drain();
TABLE open;

-- claim: a snooze covers all spellings, and no other value
SELECT count(risk_alert.resolve(alert_id, 'false_positive', snooze => CASE WHEN events > 1 THEN interval '1 day' END))
  FROM risk_alert.open_alerts WHERE stream LIKE 'es\_%';
\set ECHO none
SELECT format('INSERT INTO es.%I (v) VALUES (%L), (%L), (%L), (%L)', name, a, b, c, other) FROM tables \gexec
\set ECHO all
SELECT risk_alert.drain();
TABLE open;

-- claim: so do a screen's alerts and snoozes
CREATE TRIGGER screen BEFORE INSERT ON es.es_1_feature FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '');
INSERT INTO es.es_1_feature (v) VALUES ('kiM'), ('ann');
INSERT INTO es.es_1_feature (v) VALUES ('ANN');
BEGIN ISOLATION LEVEL SERIALIZABLE;
INSERT INTO es.es_1_feature (v) VALUES ('Ann');
COMMIT;
SELECT risk_alert.drain();
SELECT * FROM open LIMIT 1;

-- claim: alerts and snoozes without a hash, as version 0.2 stored them, still match their own spelling
UPDATE risk_alert.alert SET entity_hash = NULL WHERE stream = 'es_1_stream';
UPDATE risk_alert.snooze SET entity_hash = NULL WHERE stream = 'es_1_stream';
INSERT INTO es.es_1_stream (v) VALUES ('kim'), ('kin');
SELECT risk_alert.drain();
SELECT * FROM open OFFSET 1 LIMIT 1;

-- claim: forget() takes any spelling, and leaves no hash of the value
SELECT * FROM risk_alert.forget('es_1_feature', 'v', 'KiM') WHERE kind IN ('alerts made anonymous', 'snoozes');
SELECT count(*), count(entity_hash) FROM risk_alert.alert WHERE stream = 'es_1_feature' AND entity IS NULL;

CREATE TABLE es.es_pay (id int PRIMARY KEY, payer int, payee int, shop int, amount int, at timestamptz DEFAULT now());
SELECT risk_alert.watch('es.es_pay', 'at', suppress => '0'),
       risk_alert.create_feature('es_pay', 'paid', 'payer', 'count(*)', '1 hour'),
       risk_alert.create_feature('es_pay', 'payee_paid', 'payer', 'count(*)', '1 hour', lookup => 'payee'),
       risk_alert.create_feature('es_pay', 'everybody', '', 'count(*)', '1 hour'),
       risk_alert.create_rule('es_pay', 'by_payer', 'paid > 0 AND amount % 10 = 1', 70),
       risk_alert.create_rule('es_pay', 'by_payee', 'payee_paid >= 0 AND amount % 10 = 2', 70),
       risk_alert.create_rule('es_pay', 'by_all', 'everybody > 0 AND amount % 10 = 3', 70),
       risk_alert.create_rule('es_pay', 'by_shop', 'shop = 666', 60, entity => 'shop'),
       risk_alert.create_rule('es_pay', 'large', 'amount > 1000', 55);
INSERT INTO es.es_pay VALUES (1, 1, 2, 666, 5001), (2, 3, 4, 0, 5002), (3, 5, 6, 0, 5003);
SELECT risk_alert.drain();
SELECT count(risk_alert.resolve(alert_id, 'false_positive', snooze => '1 day')) FROM risk_alert.open_alerts WHERE stream = 'es_pay';
SELECT entity, rules FROM risk_alert.snoozes WHERE stream = 'es_pay' ORDER BY entity;

-- claim: a snooze covers its rules whichever of them leads (events 11 to 13), but only for its entity (21 to 23)
INSERT INTO es.es_pay VALUES
    (11, 1, 9, 0, 5000),            -- the lead rule has no entity
    (12, 1, 9, 666, 5000),          -- it has another one
    (13, 9, 4, 0, 5000),            -- the snooze is about a payee
    (21, 9, 1, 0, 5000),            -- the snoozed payer is the payee here
    (22, 4, 9, 0, 5000),            -- and the other way round
    (23, 5, 6, 0, 5000);            -- the snooze about all rows is not about this one's amount
SELECT risk_alert.drain();
SELECT event_key FROM risk_alert.open_alerts WHERE stream = 'es_pay' ORDER BY event_key;

SELECT count(risk_alert.unwatch(stream)) FROM risk_alert.streams WHERE stream LIKE 'es\_%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'es\_%';
DELETE FROM risk_alert.erasure WHERE stream LIKE 'es\_%';
DROP SCHEMA es CASCADE;
