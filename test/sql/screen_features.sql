--
-- screen() skips features that no rule reads for the current row (lazy.c).  This does not change any result.
--
SET client_min_messages = warning;
CREATE SCHEMA lazy;
SET search_path = lazy;
CREATE TABLE pay (id int PRIMARY KEY, card int, shop text NOT NULL, amount numeric(9,2) NOT NULL, note text,
                  at timestamptz NOT NULL, score int, decision text);
CREATE INDEX ON pay (card, at);
CREATE INDEX ON pay (shop, at);
SELECT risk_alert.watch('pay', event_time => 'at', suppress => '0', name => 'lazy');
SELECT count(risk_alert.create_feature('lazy', name, entity, aggregate, within::interval)) FROM (VALUES
    ('n', 'card', 'count(*)', '10 minutes'), ('total', 'card', 'sum(amount)', '1 hour'),
    ('mean', 'card', 'avg(amount)', '1 hour'), ('most', 'card', 'max(amount)', '1 day'),
    ('shops', 'card', 'count(DISTINCT shop)', '20 minutes'), ('noted', 'card', 'lag(note)', '1 day'),
    ('shop_n', 'shop', 'count(*)', '1 hour'), ('shop_least', 'shop', 'min(amount)', '1 day')) f (name, entity, aggregate, within);

-- Guards read n and mean.  What else the rules read is needed seldom, often, or only for alerts.
CREATE TABLE rule (name text, condition text, points int);
INSERT INTO rule VALUES
    ('a', 'n > 4', 60), ('b', 'n > 4 AND shops > 2', 7), ('c', 'n > 1000 AND shop_least < 5', 100), ('d', 'n = 1 AND most > 80', 3),
    ('e', 'amount > 1.8 * mean', 50), ('f', 'amount > 95 AND shop_n > 15', 11), ('g', 'amount > 70 AND length(noted) > 70', 13),
    ('h', 'amount > 5000 AND total > 0', 100), ('i', 'amount = 7 AND 1 / (id - id) > 0', 1);
SELECT count(risk_alert.create_rule('lazy', name, condition, points => points)) FROM rule;
SELECT risk_alert.add_screen('lazy', 'score', 'decision', on_failure => 'review');

CREATE PROCEDURE more(first int, last int) LANGUAGE plpgsql SET client_min_messages = error AS $$
BEGIN
    INSERT INTO pay SELECT id, nullif(abs(hashint4(id)) % 7, 3), chr(97 + id % 4), 1 + id * 37 % 100, repeat('x', id % 150),
                           timestamptz '2026-01-05 12:00Z' + id * interval '37 seconds'
      FROM generate_series(first, last) id ORDER BY id;
END $$;
\set ECHO none
\o /dev/null
CALL more(1, 20);
SELECT risk_alert.drain();
SELECT format('CALL more(%s, %1$s)', i), CASE WHEN i % 7 = 0 THEN 'SELECT risk_alert.drain()' END FROM generate_series(21, 400) i \gexec
\o
\set ECHO all
SELECT risk_alert.drain();

CREATE VIEW plain AS
SELECT p.*, c.*, s.* FROM pay p,
LATERAL (SELECT count(*) FILTER (WHERE h.at > p.at - interval '10 minutes') AS n,
                sum(h.amount) FILTER (WHERE h.at > p.at - interval '1 hour' AND (h.decision <> 'deny' OR h.id = p.id)) AS total,
                avg(h.amount) FILTER (WHERE h.at > p.at - interval '1 hour') AS mean, max(h.amount) AS most,
                count(DISTINCT h.shop) FILTER (WHERE h.at > p.at - interval '20 minutes') AS shops,
                (array_agg(h.note ORDER BY h.at DESC))[2] AS noted
           FROM pay h WHERE h.card = p.card AND h.at <= p.at) c,
LATERAL (SELECT count(*) FILTER (WHERE h.at > p.at - interval '1 hour') AS shop_n, min(h.amount) AS shop_least
           FROM pay h WHERE h.shop = p.shop AND h.at <= p.at) s;

-- claim: each score is that of plain SQL, and each rule but those that can't has had its say
SELECT format('CREATE VIEW fired AS SELECT id, r.* FROM plain, LATERAL (VALUES %s) r (name, points, holds) WHERE holds',
              string_agg(format('(%L, %s, %s)', name, points, condition), ', ')) AS command FROM rule WHERE name <> 'i' \gset
:command;
SELECT string_agg(DISTINCT name, '' ORDER BY name) FROM fired;
SELECT id, score, want FROM pay LEFT JOIN (SELECT id, least(100, sum(points)) AS want FROM fired GROUP BY id) f USING (id)
 WHERE score IS DISTINCT FROM coalesce(want, 0);

-- claim: alerts have all features
SELECT count(*) > 20 AS many,
       count(*) FILTER (WHERE a.features <> jsonb_build_object('n', n, 'total', total, 'mean', mean, 'most', most, 'shops', shops,
                                                               'noted', noted, 'shop_n', shop_n, 'shop_least', shop_least)) AS wrong
  FROM risk_alert.alerts a JOIN plain ON a.event_key::int = id WHERE stream = 'lazy';

-- claim: so has a row that is refused only because a rule has failed, in a session that has learned nothing yet
SELECT risk_alert.drop_screen('lazy');
SELECT risk_alert.add_screen('lazy', 'score', 'decision', on_deny => 'skip', on_failure => 'closed');
SELECT risk_alert.alter_rule('lazy', 'i', condition => 'amount = 7.5 AND 1 / (id - id) > 0', points => 100);
CALL more(401, 401);
SELECT risk_alert.drain();
CALL more(402, 402);
SELECT risk_alert.drain();
SET client_min_messages = error;
INSERT INTO pay SELECT 403, 0, 'a', 7.5, '', max(at) + interval '1 second' FROM pay;
SELECT risk_alert.drain();
SELECT features -> 'most' = (SELECT to_jsonb(max(amount)) FROM pay WHERE card = 0) AS most,
       features -> 'shop_least' = (SELECT to_jsonb(min(amount)) FROM pay WHERE shop = 'a') AS shop_least
  FROM risk_alert.refused_events WHERE stream = 'lazy';

-- claim: with 500 rules, each of which has a guard, scores are still those of plain SQL
SELECT count(risk_alert.drop_rule('lazy', name)) FROM rule;
TRUNCATE rule;
INSERT INTO rule
SELECT 'r' || g, format((ARRAY['amount > %s * mean AND shops > %s', 'total > 4 * %s * most AND shop_n > 4 * %s',
                               'n = %2$s AND shop_least > %1$s AND amount > 90', 'mean > 2 * %s * amount AND length(noted) > 30 * %s'])[1 + g % 4],
                        1 + g * 7 % 500 / 100.0, g % 5), 1
  FROM generate_series(1, 500) g;
BEGIN;
SELECT count(risk_alert.create_rule('lazy', name, condition, points => points)) FROM rule;
COMMIT;
SELECT risk_alert.drop_screen('lazy');
SELECT risk_alert.add_screen('lazy', 'score', 'decision');
\set ECHO none
\o /dev/null
SELECT format('CALL more(%s, %1$s)', i), CASE WHEN i % 7 = 0 THEN 'SELECT risk_alert.drain()' END FROM generate_series(404, 600) i \gexec
\o
SELECT format('CREATE VIEW wanted AS SELECT id, score, least(100, %s) AS want FROM plain WHERE id > 403',
              string_agg(format('((%s) IS TRUE)::int', condition), ' + ')) AS command FROM rule \gset
:command;
\set ECHO all
SELECT count(*), count(DISTINCT want) > 20 AS various, count(*) FILTER (WHERE score IS DISTINCT FROM want) AS wrong FROM wanted;

-- claim: a row whose generated column fails is refused with its other columns
CREATE TABLE units (id int PRIMARY KEY, qty int, unit numeric GENERATED ALWAYS AS (10 / qty) STORED, note text, at timestamptz);
SELECT risk_alert.watch('units', event_time => 'at', name => 'lazy_units');
SELECT risk_alert.create_rule('lazy_units', 'dear', $$unit > 5 AND note <> ''$$, points => 100);
SELECT risk_alert.add_screen('lazy_units', on_deny => 'skip', on_failure => 'closed');
INSERT INTO units (id, qty, note, at) VALUES (1, 0, 'none', '2026-01-05 12:00Z');
SELECT risk_alert.drain();
SELECT event_key, event -> 'note' AS note, event -> 'unit' AS unit FROM risk_alert.refused_events WHERE stream = 'lazy_units';

-- claim: a large oid is the same value whether it comes from the statement or from the table
CREATE TABLE owned (id int, owner oid, at timestamptz, score int, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE owned_all PARTITION OF owned DEFAULT;
CREATE INDEX ON owned (owner, at);
SELECT risk_alert.watch('owned', event_time => 'at', name => 'lazy_owned');
SELECT risk_alert.create_feature('lazy_owned', 'owners', 'id', 'count(DISTINCT owner)', '1 day');
SELECT risk_alert.create_rule('lazy_owned', 'two', 'owners > 1', points => 10);
SELECT risk_alert.add_screen('lazy_owned', 'score');
INSERT INTO owned VALUES (1, '3000000000', '2026-01-05 12:00Z') RETURNING score;
INSERT INTO owned VALUES (1, '3000000000', '2026-01-05 12:01Z') RETURNING score;
INSERT INTO owned VALUES (1, '3000000001', '2026-01-05 12:02Z') RETURNING score;

SELECT risk_alert.drain();
SELECT count(risk_alert.unwatch(name)) FROM unnest(ARRAY['lazy', 'lazy_units', 'lazy_owned']) name;
DELETE FROM risk_alert.refused_event;
DELETE FROM risk_alert.alert WHERE stream = 'lazy';
DROP SCHEMA lazy CASCADE;
RESET ALL;
