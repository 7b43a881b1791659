--
-- Features that count what screen() has refused
--
\set SHOW_CONTEXT never
\set VERBOSITY terse
CREATE TABLE counted (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, device text,
                     amount numeric(10,2), at timestamptz NOT NULL DEFAULT clock_timestamp());
SELECT risk_alert.watch('counted', event_time => 'at');

-- claim: an index is needed for stored rows only
SELECT risk_alert.create_feature('counted', 'refused_10min', entity => 'card', aggregate => 'count(*)',
                                 within => '10 minutes', counts => 'refused');
SELECT risk_alert.create_feature('counted', 'cards_tried_1h', entity => 'device', aggregate => 'count(DISTINCT card)',
                                 within => '1 hour', counts => 'all');
CREATE INDEX ON counted (card, at);
CREATE INDEX ON counted (device, at);
SELECT object, level, detail FROM risk_alert.check_setup() WHERE name = 'index' AND object LIKE 'counted%' ORDER BY object;

-- claim: where nothing is refused, check_setup() says so
SELECT level, description, detail, remediation FROM risk_alert.check_setup() WHERE name = 'screen' AND object = 'counted';
SELECT risk_alert.add_screen('counted', on_deny => 'mark');
SELECT remediation FROM risk_alert.check_setup() WHERE name = 'screen' AND object = 'counted';
SELECT risk_alert.drop_screen('counted');

-- claim: as in version 0.1, by position, a feature counts what is stored
SELECT risk_alert.create_feature('counted', 'stored', 'card', 'count(*)', '10 minutes', NULL, true, NULL);
SELECT feature, counts FROM risk_alert.features WHERE stream = 'counted' ORDER BY feature COLLATE "C";

-- claim: other values are refused
SELECT risk_alert.create_feature('counted', 'f', 'card', 'count(*)', '10 minutes', counts => 'denied');
SELECT risk_alert.create_feature('counted', 'f', 'card', 'count(*)', '10 minutes', counts => NULL);

-- claim: a card that was refused three times, and a device that tries a third card, are stopped.  Who
-- pays needs no right for that.
SELECT risk_alert.create_rule('counted', 'large', 'amount > 1000', points => 100);
SELECT risk_alert.create_rule('counted', 'tries', 'refused_10min >= 3', points => 100, reason => '{refused_10min} attempts');
SELECT risk_alert.create_rule('counted', 'device', 'cards_tried_1h >= 3', points => 100, reason => '{cards_tried_1h} cards');
SELECT risk_alert.add_screen('counted', on_deny => 'skip');
SELECT count(*) FROM risk_alert.check_setup() WHERE name = 'screen' AND object = 'counted';
CREATE ROLE counted_clerk;
GRANT INSERT, SELECT ON counted TO counted_clerk;
SET ROLE counted_clerk;
INSERT INTO counted (card, device, amount) VALUES (1, 'a', 10), (1, 'a', 2000);
RESET ROLE;
SELECT risk_alert.drain();
SET ROLE counted_clerk;
INSERT INTO counted (card, device, amount) VALUES (1, 'a', 2000);
RESET ROLE;
SELECT risk_alert.drain();
SET ROLE counted_clerk;
INSERT INTO counted (card, device, amount) VALUES (1, 'b', 10);
INSERT INTO counted (card, device, amount) VALUES (1, 'b', 2000);
RESET ROLE;
SELECT risk_alert.drain();
SET ROLE counted_clerk;
INSERT INTO counted (card, device, amount) VALUES (1, 'b', 10);
INSERT INTO counted (card, device, amount) VALUES (2, 'b', 2000);
RESET ROLE;
SELECT risk_alert.drain();
SET ROLE counted_clerk;
INSERT INTO counted (card, device, amount) VALUES (2, 'b', 10);
INSERT INTO counted (card, device, amount) VALUES (3, 'b', 10);
RESET ROLE;
SELECT risk_alert.drain();
SELECT card, device, amount FROM counted ORDER BY id;
SELECT event->>'card' AS card, event->>'device' AS device, features, reasons->0->>'text' AS reason
  FROM risk_alert.refused_events WHERE stream = 'counted' ORDER BY refused_id;

-- claim: a feature knows what was refused before it was created, and a changed table does not matter
SELECT risk_alert.create_feature('counted', 'device_sum', entity => 'device', aggregate => 'sum(amount)',
                                 within => '1 hour', counts => 'refused');
ALTER TABLE counted ADD COLUMN more int;
TRUNCATE counted;
SELECT risk_alert.drain();
SELECT features FROM risk_alert.risk_assess('counted', '{"card": 1, "device": "b", "amount": 1}');

-- claim: who sends long texts does not hide an attempt
SELECT format('ALTER TABLE counted ADD COLUMN text%s text', g) FROM generate_series(1, 20) g \gexec
SELECT risk_alert.create_rule('counted', 'texts', string_agg(format('text%s = %L', g, ''), ' OR '), points => 1)
  FROM generate_series(1, 20) g;
SELECT format('INSERT INTO counted (card, device, amount, %s) SELECT 7, %L, 2000, %s FROM repeat(%L, 5000) t',
              string_agg('text' || g, ', '), 'c', string_agg('t', ', '), 'x') FROM generate_series(1, 20) g \gexec
SELECT risk_alert.drain();
SELECT features->'refused_10min' AS refused FROM risk_alert.risk_assess('counted', '{"card": 7, "device": "b", "amount": 1}');

-- claim: in a transaction with many rows of a card, those that are refused meanwhile count with the others
SELECT risk_alert.create_feature('counted', 'card_all', 'card', 'count(*)', '1 hour', counts => 'all');
SELECT risk_alert.create_rule('counted', 'reads_all', 'card_all < 0', points => 1);
INSERT INTO counted (card, device, amount) VALUES (9, 'd', 2000);
SELECT risk_alert.drain();
BEGIN;
INSERT INTO counted (card, device, amount) SELECT 9, 'd', 1 FROM generate_series(1, 100);
INSERT INTO counted (card, device, amount) VALUES (9, 'd', 1);
INSERT INTO counted (card, device, amount) VALUES (9, 'd', 2000);
SELECT risk_alert.drain();
INSERT INTO counted (card, device, amount) VALUES (9, 'd', 2000);
COMMIT;
SELECT risk_alert.drain();
SELECT features->'card_all' AS card_all FROM risk_alert.refused_events
 WHERE stream = 'counted' AND event->>'card' = '9' ORDER BY refused_id;

-- claim: constraints that a value's type brings along are run with the rights of the table's owner
CREATE ROLE counted_owner;
CREATE FUNCTION counted_check() RETURNS bool LANGUAGE plpgsql AS $$
BEGIN RETURN current_user = 'counted_owner' OR current_setting('counted.inserts', true) = 'yes'; END $$;
CREATE DOMAIN counted_part AS int CHECK (VALUE > 0 AND counted_check());
CREATE TYPE counted_pair AS (a counted_part, b int);
ALTER TABLE counted ADD COLUMN pair counted_pair;
ALTER TABLE counted OWNER TO counted_owner;
SELECT risk_alert.create_feature('counted', 'pairs', entity => 'card', aggregate => 'count(pair)', within => '1 hour', counts => 'refused');
SET counted.inserts = 'yes';
INSERT INTO counted (card, device, amount, pair) VALUES (8, 'c', 2000, (1, 2));
RESET counted.inserts;
SELECT risk_alert.drain();
SELECT features->'pairs' AS pairs FROM risk_alert.risk_assess('counted', '{"card": 8, "device": "b", "amount": 1}');
DO $$ BEGIN PERFORM pg_terminate_backend(pid, 10000) FROM pg_stat_activity
       WHERE backend_type = 'risk_alert worker' AND datname = current_database(); END $$;
SELECT features->'pairs' AS pairs FROM risk_alert.risk_assess('counted', '{"card": 8, "device": "b", "amount": 1}');

-- claim: a feature whose owner is gone is taken over by the same words
GRANT risk_alert_admin TO counted_clerk;
SET ROLE counted_clerk;
SELECT risk_alert.create_feature('counted', 'theirs', 'card', 'count(*)', '10 minutes', counts => 'refused');
RESET ROLE;
DROP OWNED BY counted_clerk;
DROP ROLE counted_clerk;
\set VERBOSITY default
SELECT risk_alert.create_feature('counted', 'theirs', 'card', 'count(*)', '10 minutes');
\set VERBOSITY terse
SELECT risk_alert.create_feature('counted', 'theirs', entity => 'card', aggregate => 'count(*)', within => '00:10:00', counts => 'refused');

SELECT risk_alert.unwatch('counted');
DELETE FROM risk_alert.refused_event;
DROP TABLE counted;
DROP TYPE counted_pair;
DROP DOMAIN counted_part;
DROP FUNCTION counted_check;
DROP ROLE counted_owner;
