--
-- Limits: what they refuse, and what cannot lift them
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA limited;
SET search_path = limited, risk_alert;
SET timezone = 'UTC';
CREATE PROCEDURE make(name text) LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE format('CREATE TABLE %I (id int PRIMARY KEY, card int, amount numeric, shop int, cents int, void bool, decision text,'
                   '                 at timestamptz DEFAULT clock_timestamp());'
                   'CREATE INDEX ON %1$I (card, at)', name);
    PERFORM watch(name::regclass, 'at', name => name);
END $$;

-- claim: one call makes a limit and a screen; exactly the maximum fits
CALL make('cl_pay');
SELECT create_limit('cl_pay', 'daily', entity => 'card', amount => 'amount', within => '1 day', maximum => 1000);
SELECT * FROM limits WHERE stream = 'cl_pay';
INSERT INTO cl_pay VALUES (1, 1, 600);
SELECT limit_left('cl_pay', 'daily', '{"card": 1}'), limit_left('cl_pay', 'daily', '{"card": 2}');
INSERT INTO cl_pay VALUES (2, 1, 400.01);
INSERT INTO cl_pay VALUES (2, 1, 400);
SELECT limit_left('cl_pay', 'daily', '{"card": 1}');

-- claim: a refund passes, and makes no room
INSERT INTO cl_pay VALUES (3, 1, -500);
INSERT INTO cl_pay VALUES (4, 1, 1);

-- claim: a row without an entity or a proper amount is denied, and told why
INSERT INTO cl_pay VALUES (5, NULL, 1);
INSERT INTO cl_pay VALUES (5, 2, NULL);
INSERT INTO cl_pay VALUES (5, 2, 'NaN');
INSERT INTO cl_pay (id, card, amount, at) VALUES (5, 2, 5000, NULL);

-- claim: a late row must fit into later windows
INSERT INTO cl_pay (id, card, amount, at) VALUES (6, 1, 1, now() - interval '1 hour');

-- claim: an update that adds to a window is checked
INSERT INTO cl_pay VALUES (10, 2, 100);
INSERT INTO cl_pay (id, card, amount, at) VALUES (11, 1, 50, now() - interval '3 days');
UPDATE cl_pay SET amount = 601 WHERE id = 1;
UPDATE cl_pay SET amount = 500 WHERE id = 3;
UPDATE cl_pay SET amount = NULL WHERE id = 10;
UPDATE cl_pay SET card = 1 WHERE id = 10;
UPDATE cl_pay SET at = now() WHERE id = 11;
UPDATE cl_pay SET amount = 1000 WHERE id = 10;
INSERT INTO cl_pay VALUES (10, 2, 1) ON CONFLICT (id) DO UPDATE SET amount = cl_pay.amount + 1;
MERGE INTO cl_pay USING (SELECT) s ON id = 10 WHEN MATCHED THEN UPDATE SET amount = 1001;

-- claim: one that does not is never refused, even in a window above the limit
SELECT alter_limit('cl_pay', 'daily', maximum => 100);
UPDATE cl_pay SET shop = 1;
UPDATE cl_pay SET amount = 500 WHERE id = 1;
INSERT INTO cl_pay VALUES (1, 1, 1) ON CONFLICT (id) DO UPDATE SET amount = 450;
UPDATE cl_pay SET id = 12 WHERE id = 2;
SELECT name, event_key, used, maximum FROM check_limits('cl_pay') ORDER BY 2;
SELECT alter_limit('cl_pay', 'daily', maximum => 1000);
SELECT count(*) FROM check_limits('cl_pay');

-- claim: no rule, threshold or breaker lifts a limit
SELECT create_rule('cl_pay', 'trusted', 'shop = 77', points => -100, decision => 'approve', priority => 2147483647);
SELECT alter_stream('cl_pay', review_at => 99, deny_at => 100), alter_rule('cl_pay', 'daily', points => 0);
INSERT INTO cl_pay VALUES (20, 3, 5000, 77);
SELECT set_breaker('cl_pay', 'daily', 10);
SELECT alter_rule('cl_pay', 'daily', rollout => 50);
SELECT alter_rule('cl_pay', 'daily', decision => 'review');
SELECT alter_rule('cl_pay', 'daily', condition => 'false');
SELECT alter_feature('cl_pay', 'daily', within => '1 second');

-- claim: the row is judged as later triggers leave it
CREATE FUNCTION from_cents() RETURNS trigger LANGUAGE plpgsql
AS $$ BEGIN NEW.amount := COALESCE(NEW.cents / 100, NEW.amount); RETURN NEW; END $$;
CREATE TRIGGER zz_from_cents BEFORE INSERT OR UPDATE ON cl_pay FOR EACH ROW EXECUTE FUNCTION from_cents();
INSERT INTO cl_pay (id, card, amount, cents) VALUES (30, 4, 1, 500000);
INSERT INTO cl_pay (id, card, amount, cents) VALUES (30, 4, NULL, 60000);
INSERT INTO cl_pay (id, card, amount, cents) VALUES (31, 4, 5000, 100);
UPDATE cl_pay SET cents = 100000 WHERE id = 31;
SELECT id, amount FROM cl_pay WHERE card = 4 ORDER BY id;

-- claim: a row that has fitted once, but was not stored, is checked again
ALTER TABLE cl_pay ADD CHECK (shop <> 13);
BEGIN;
SAVEPOINT s;
INSERT INTO cl_pay (id, card, amount, shop, at) VALUES (40, 5, 900, 13, '2026-01-01');
ROLLBACK TO s;
INSERT INTO cl_pay (id, card, amount, shop, at) VALUES (41, 5, 900, 1, '2026-01-01');
INSERT INTO cl_pay (id, card, amount, shop, at) VALUES (40, 5, 900, 1, '2026-01-01');
ROLLBACK;

-- claim: without the capture trigger, the screen does not leave the limit to a later check
BEGIN;
ALTER TABLE cl_pay DISABLE TRIGGER risk_alert_capture;
INSERT INTO cl_pay VALUES (42, 6, 5000);
ROLLBACK;

-- claim: with on_deny=mark, a denied row takes no room, and cannot be approved by an update that does not fit
CALL make('cl_mark');
SELECT create_limit('cl_mark', 'daily', 'card', 'amount', '1 day', 1000, filter => 'void IS NOT TRUE');
SELECT alter_screen('cl_mark', decision_column => 'decision', on_deny => 'mark', concurrency => 'committed');
INSERT INTO cl_mark VALUES (1, 1, 600), (2, 1, 600), (3, 1, 400), (4, NULL, 1) RETURNING id, decision;
UPDATE cl_mark SET decision = 'approve' WHERE id = 2;
SELECT drain();
SELECT rule, fired FROM backtest('cl_mark', now() - interval '1 hour', now()) WHERE rule = 'daily';

-- claim: the filter is the only exception
INSERT INTO cl_mark (id, card, amount, void) VALUES (5, 1, 5000, true), (6, NULL, NULL, true) RETURNING decision;
UPDATE cl_mark SET void = false WHERE id = 5;
UPDATE cl_mark SET void = true WHERE id = 1;
UPDATE cl_mark SET decision = 'approve' WHERE id = 2;
SELECT limit_left('cl_mark', 'daily', '{"card": 1}'), count(*) FROM check_limits('cl_mark');

-- claim: refunds can make room
SELECT alter_limit('cl_mark', 'daily', filter => 'void IS NOT TRUE', refunds => true);
INSERT INTO cl_mark VALUES (7, 1, -300), (8, 1, 300), (9, 1, 1) RETURNING id, decision;

-- claim: a filter does not let them, and denied rows stay denied under a new screen
SELECT alter_limit('cl_mark', 'daily', amount => 'amount * shop', filter => 'amount * shop <> 0', refunds => false);
INSERT INTO cl_mark VALUES (10, 2, -5000, 1), (11, 2, 5900, 1) RETURNING id, decision;
SELECT alter_screen('cl_mark', decision_column => '', on_deny => 'error') IS NOT NULL;
INSERT INTO cl_mark VALUES (12, 2, 1, 1);

-- claim: a shadow limit on amounts that are mostly negative is refused too, and both remedies work
CALL make('cl_ledger');
INSERT INTO cl_ledger SELECT i, i, CASE WHEN i % 10 = 0 THEN 2000 ELSE -i END FROM generate_series(1, 200) i;
SELECT create_limit('cl_ledger', 'daily', 'card', 'amount', '1 day', 1000, status => 'shadow');
SELECT create_limit('cl_ledger', 'daily', 'card', '-(amount)', '1 day', 1000);
INSERT INTO cl_ledger VALUES (201, 201, -1001);
SELECT alter_limit('cl_ledger', 'daily', amount => 'amount', filter => 'amount > 0');
SELECT create_limit('cl_ledger', 'turnover', 'card', 'abs(amount)', '1 day', 5000);

-- claim: a limit counts rows without an amount, and its maximum can read a reference
CALL make('cl_count');
CREATE TABLE holders (card int PRIMARY KEY, most int);
INSERT INTO holders VALUES (1, 2), (2, 0);
SELECT create_reference('cl_count', 'holder', 'holders', 'holder.card = event.card');
SELECT create_limit('cl_count', 'few', 'card', since => 'year in UTC', maximum => 'holder.most');
INSERT INTO cl_count (id, card, at) SELECT i, 1, '2026-06-01' FROM generate_series(1, 2) i;
INSERT INTO cl_count (id, card, at) VALUES (3, 1, '2026-12-31');
INSERT INTO cl_count (id, card, at) VALUES (3, 1, '2025-12-31');
INSERT INTO cl_count (id, card) VALUES (4, 3);
SELECT limit_left('cl_count', 'few', '{"card": 1, "at": "2025-12-31T12:00Z"}'), limit_left('cl_count', 'few', '{"card": 3}');

-- claim: a row that cannot be checked is denied, although the screen is fail-open
SELECT alter_limit('cl_count', 'few', maximum => '10 / holder.most');
INSERT INTO cl_count (id, card) VALUES (4, 2);

-- claim: a shadow limit refuses nothing and adds no screen; a limit without a screen is reported
CALL make('cl_shadow');
SELECT create_limit('cl_shadow', 'daily', 'card', 'amount', '1 day', 10, status => 'shadow');
INSERT INTO cl_shadow VALUES (1, 1, 50);
SELECT alter_limit('cl_shadow', 'daily', status => 'active');
INSERT INTO cl_shadow VALUES (2, 1, 50);
SELECT drop_screen('cl_shadow');
DROP TRIGGER risk_alert_screen ON cl_shadow;
SELECT alter_limit('cl_shadow', 'daily', maximum => 20);
INSERT INTO cl_shadow VALUES (2, 1, 50);

-- claim: exported rules bring their limits along, and drop_limit removes both parts
CALL make('cl_copy');
\set ECHO none
SELECT replace(export_rules('cl_shadow'), 'cl_shadow', 'cl_copy') \gexec
\set ECHO all
SELECT name, maximum FROM limits WHERE stream = 'cl_copy';
SELECT drop_limit('cl_copy', 'daily');
SELECT rules, features FROM streams WHERE stream = 'cl_copy';

-- claim: a row that moves to another partition is checked only if it adds to a window
CREATE TABLE cl_parted (id int, card int, amount numeric, shop int, at timestamptz DEFAULT clock_timestamp(),
                        PRIMARY KEY (id, shop)) PARTITION BY LIST (shop);
CREATE TABLE cl_shop1 PARTITION OF cl_parted FOR VALUES IN (1);
CREATE TABLE cl_shop2 (at timestamptz, shop int NOT NULL, amount numeric, card int, id int NOT NULL);
ALTER TABLE cl_parted ATTACH PARTITION cl_shop2 FOR VALUES IN (2);
CREATE INDEX ON cl_parted (card, at);
SELECT watch('cl_parted', 'at', name => 'cl_parted');
SELECT create_limit('cl_parted', 'daily', 'card', 'amount', '1 day', 1000);
INSERT INTO cl_parted VALUES (1, 1, 900, 1);
UPDATE cl_parted SET shop = 2, amount = 1100;
UPDATE cl_parted SET shop = 2, amount = 950;
SELECT alter_limit('cl_parted', 'daily', maximum => 100);
UPDATE cl_parted SET shop = 1;
UPDATE cl_parted SET shop = 2, amount = 500;
SELECT shop, amount FROM cl_parted;

-- claim: an update that a limit denies is refused even under on_deny=mark, so that a payment keeps its room
CALL make('cl_kept');
SELECT alter_screen('cl_kept', decision_column => 'decision', on_deny => 'mark', updates => true)
  FROM create_limit('cl_kept', 'daily', 'card', 'amount', '1 day', 1000);
INSERT INTO cl_kept (id, card, amount) VALUES (1, 1, 900);
UPDATE cl_kept SET amount = 1100;
INSERT INTO cl_kept (id, card, amount) VALUES (2, 1, 900) RETURNING decision;
UPDATE cl_kept SET amount = 950 WHERE id = 2 RETURNING decision;

-- claim: an update that only rounds the time adds to no window
INSERT INTO cl_kept (id, card, amount, at) VALUES (3, 2, 900, '2026-01-01 12:00:00.123456Z');
SELECT alter_limit('cl_kept', 'daily', maximum => 500);
UPDATE cl_kept SET at = date_trunc('milliseconds', at) WHERE id = 3 RETURNING decision;
UPDATE cl_kept SET at = date_trunc('second', at) WHERE id = 3 RETURNING decision;
UPDATE cl_kept SET at = at + interval '1 second' WHERE id = 3;

-- claim: limit_left counts a payment from a clock that is a little fast
INSERT INTO cl_kept (id, card, amount, at) VALUES (4, 3, 400, now() + interval '4 minutes');
SELECT limit_left('cl_kept', 'daily', '{"card": 3}');

-- claim: a filter that makes an exception does not make one for NULL
CALL make('cl_pending');
SELECT create_limit('cl_pending', 'daily', 'card', 'amount', '1 day', 'CASE WHEN shop = 1 THEN 200 ELSE 1000 END'::text,
                    filter => 'NOT void');
INSERT INTO cl_pending VALUES (1, 1, 900, 2);
INSERT INTO cl_pending VALUES (2, 1, 900, 2);
INSERT INTO cl_pending VALUES (3, 1, 900, 2, NULL, true);

-- claim: an update that brings a row under a lower maximum is not refused, but raises an alert
SELECT drain();
UPDATE cl_pending SET shop = 1 WHERE id = 1;
SELECT drain();
SELECT event_key, reason FROM alerts WHERE stream = 'cl_pending' AND event_key IS NOT NULL;

-- claim: a limit on local times is refused
CREATE TABLE cl_local (id int PRIMARY KEY, card int, at timestamp NOT NULL DEFAULT now());
CREATE INDEX ON cl_local (card, at);
SELECT watch('cl_local', 'at');
SELECT create_limit('cl_local', 'daily', 'card', within => '1 day', maximum => 5);

-- claim: with updates => true, all rules judge an update of a column that they read
CALL make('cl_updates');
SELECT create_rule('cl_updates', 'large', 'amount > 100', points => 100);
INSERT INTO cl_updates VALUES (1, 1, 500), (2, 1, 5);
SELECT add_screen('cl_updates', on_deny => 'error');
SELECT alter_screen('cl_updates', updates => true, timeout => '1 min');
UPDATE cl_updates SET shop = 1;
UPDATE cl_updates SET amount = 200 WHERE id = 2;
SELECT alter_screen('cl_updates', updates => false, timeout => '0');

-- claim: an administrator needs no more rights than for a screen, and an analyst can check limits
CREATE ROLE ra_limit_admin IN ROLE risk_alert_admin;
CREATE ROLE ra_limit_analyst IN ROLE risk_alert_analyst;
GRANT USAGE ON SCHEMA limited TO PUBLIC;
GRANT SELECT, TRIGGER ON cl_copy TO ra_limit_admin;
GRANT SELECT ON cl_copy TO ra_limit_analyst;
INSERT INTO cl_copy VALUES (1, 1, 70);
SET ROLE ra_limit_admin;
SELECT create_limit('cl_copy', 'weekly', 'card', 'amount', '7 days', 50.5);
SET ROLE ra_limit_analyst;
SELECT name, event_key, used, maximum, limit_left('cl_copy', 'weekly', '{"card": 2}') FROM check_limits('cl_copy');
SELECT drop_limit('cl_copy', 'weekly');
RESET ROLE;
SELECT FROM alter_limit('cl_copy', 'weekly', status => 'shadow') l, drop_screen('cl_copy') d;

-- claim: mistakes are refused
SELECT create_limit('cl_pay', 'daily', 'card', 'amount', '1 day', 1);
SELECT create_limit('cl_pay', 'other', 'card', 'amount', '1 day');
SELECT create_limit('cl_pay', 'other', 'card', 'amount', maximum => 1);
SELECT create_limit('cl_pay', 'other', 'card', 'amount', '1 day', -1);
SELECT create_limit('cl_pay', 'other', 'card', 'amont', '1 day', 1);
SELECT create_limit('cl_pay', 'other', 'card', 'amount', '1 day', 'none'::text);
SELECT alter_limit('cl_pay', 'trusted', maximum => 1);
SELECT limit_left('cl_pay', 'daily', '{"shop": 1}');
SELECT limit_left('cl_pay', 'weekly', '{"card": 1}');
SELECT alter_screen('cl_copy', on_deny => 'error');

SELECT drain();
SELECT count(unwatch(stream)) FROM streams WHERE stream LIKE 'cl\_%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'cl\_%';
DELETE FROM risk_alert.refused_event WHERE stream LIKE 'cl\_%';
SET client_min_messages = warning;
DROP SCHEMA limited CASCADE;
DROP ROLE ra_limit_admin, ra_limit_analyst;
