--
-- Which entities payments wait for each other for
--
\set SHOW_CONTEXT never
CREATE TABLE se_pay (id bigint GENERATED ALWAYS AS IDENTITY PRIMARY KEY, card int, "Shop" int, amount int,
    at timestamptz NOT NULL DEFAULT now(), score int);
CREATE INDEX ON se_pay (card, at);
CREATE INDEX ON se_pay ("Shop", at);
CREATE INDEX ON se_pay (card, "Shop", at);
SELECT risk_alert.watch('se_pay', event_time => 'at');
SELECT risk_alert.create_feature('se_pay', 'card_n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_feature('se_pay', 'shop_n', '"Shop"', 'count(*)', '1 day');
SELECT risk_alert.create_feature('se_pay', 'pair_n', 'card, "Shop"', 'count(*)', '1 day');
SELECT risk_alert.create_rule('se_pay', 'many', 'card_n > 100 OR shop_n > 100 OR pair_n > 100', points => 100);

-- how many entities a payment keeps locked until COMMIT
CREATE FUNCTION se_locked(card int, shop int) RETURNS bigint LANGUAGE plpgsql AS $$
BEGIN
    EXECUTE 'INSERT INTO se_pay (card, "Shop") VALUES ($1, $2)' USING card, shop;
    RETURN (SELECT count(*) FROM pg_locks WHERE objsubid = 21059 AND pid = pg_backend_pid());
END $$;

-- claim: all that rules with points look at, or those that are chosen, in whatever order their columns are named
SELECT risk_alert.add_screen('se_pay', concurrency => 'serial');
SELECT se_locked(1, 1);
SELECT risk_alert.drop_screen('se_pay');
SELECT risk_alert.add_screen('se_pay', concurrency => 'serial', entities => '{CARD}');
SELECT se_locked(1, 1);
SELECT risk_alert.drop_screen('se_pay');
SELECT risk_alert.add_screen('se_pay', 'score', concurrency => 'serial', entities => ARRAY['card', '"Shop", card']);
SELECT se_locked(1, 1);

-- claim: the trigger follows renamed columns
ALTER TABLE se_pay RENAME card TO "the card";
ALTER TABLE se_pay RENAME score TO "Score";
SELECT definition FROM risk_alert_internal._screens('se_pay');
INSERT INTO se_pay ("the card", "Shop") VALUES (1, 1) RETURNING "Score";
ALTER TABLE se_pay RENAME "the card" TO card;
SELECT se_locked(1, 1);
SELECT name, level FROM risk_alert.check_setup() WHERE name = 'screen';

-- claim: columns that it names stay, and may get another type
ALTER TABLE se_pay ADD COLUMN useless int, DROP COLUMN "Score";
ALTER TABLE se_pay ALTER COLUMN "Score" TYPE bigint;
INSERT INTO se_pay (card, "Shop") VALUES (1, 1) RETURNING "Score";

-- claim: payments go on when the features of a chosen entity are gone; a session is told once, and so is check_setup()
SELECT risk_alert.alter_rule('se_pay', 'many', 'card_n > 100 OR shop_n > 100');
SELECT risk_alert.drop_feature('se_pay', 'pair_n');
SELECT se_locked(1, 1);
SELECT se_locked(1, 1);
SELECT level, object, description, detail, remediation FROM risk_alert.check_setup() WHERE name = 'screen';
SELECT risk_alert.alter_rule('se_pay', 'many', 'card_n > 100');
SELECT risk_alert.drop_feature('se_pay', 'shop_n');
ALTER TABLE se_pay DROP COLUMN "Shop" CASCADE;
SELECT risk_alert.drop_screen('se_pay');
ALTER TABLE se_pay DROP COLUMN "Score";

-- claim: add_screen() refuses what cannot be meant
SELECT risk_alert.add_screen('se_pay', entities => '{card}', concurrency => 'committed');
SELECT risk_alert.add_screen('se_pay', concurrency => 'serial', entities => '{}');
SELECT risk_alert.add_screen('se_pay', concurrency => 'serial', entities => '{card,NULL}');
SELECT risk_alert.add_screen('se_pay', concurrency => 'serial', entities => '{amount}');
SELECT risk_alert.add_screen('se_pay', concurrency => 'serial', entities => '{shop}');

-- claim: so does a trigger that was written by hand, with its first row; but for an entity without a feature
CREATE TRIGGER mine BEFORE INSERT ON se_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'concurrency=serial', 'entity=shop');
INSERT INTO se_pay (card) VALUES (1);
CREATE OR REPLACE TRIGGER mine BEFORE INSERT ON se_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'concurrency=serial', 'entity=');
INSERT INTO se_pay (card) VALUES (1);
CREATE OR REPLACE TRIGGER mine BEFORE INSERT ON se_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'entity=card', 'concurrency=committed');
INSERT INTO se_pay (card) VALUES (1);
CREATE OR REPLACE TRIGGER mine BEFORE INSERT ON se_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'concurrency=serial', 'entity=amount');
SELECT se_locked(1, 1);
SELECT risk_alert.unwatch('se_pay');

-- claim: triggers of partitions follow, too
CREATE TABLE se_parts (id int, card int, at timestamptz NOT NULL, PRIMARY KEY (id, at)) PARTITION BY RANGE (at);
CREATE TABLE se_part (at timestamptz NOT NULL, card int, id int NOT NULL);
ALTER TABLE se_parts ATTACH PARTITION se_part DEFAULT;
CREATE INDEX ON se_parts (card, at);
SELECT risk_alert.watch('se_parts', event_time => 'at');
SELECT risk_alert.create_feature('se_parts', 'card_n', 'card', 'count(*)', '1 day');
SELECT risk_alert.create_rule('se_parts', 'many', 'card_n > 1', points => 100);
SELECT risk_alert.add_screen('se_parts', on_deny => 'error', concurrency => 'serial', entities => '{card}');
ALTER TABLE se_parts RENAME card TO pan;
ALTER TABLE se_parts DROP COLUMN pan;
INSERT INTO se_parts VALUES (1, 1, '2026-01-01');
INSERT INTO se_part (id, pan, at) VALUES (2, 1, '2026-01-01');
SELECT risk_alert.unwatch('se_parts');

DELETE FROM risk_alert.refused_event WHERE stream LIKE 'se\_%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'se\_%';
DROP TABLE se_pay, se_parts;
DROP FUNCTION se_locked;
