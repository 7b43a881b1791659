--
-- Rows that are scored before they are stored
--
SET timezone = 'UTC';
CREATE TABLE sc_pay (id int PRIMARY KEY, card int, amount numeric(10,2), at timestamptz DEFAULT '2026-01-01 10:00Z',
    cents int GENERATED ALWAYS AS (amount * 100) STORED, risk_score int, risk_decision text);
CREATE INDEX ON sc_pay (card, at);
SELECT risk_alert.watch('sc_pay', event_time => 'at');
SELECT risk_alert.create_feature('sc_pay', 'card_n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('sc_pay', 'often', 'card_n > 2', points => 90, reason => 'payment no. {card_n} of card {card}');
SELECT risk_alert.create_rule('sc_pay', 'large', 'cents > 100000', points => 50);

-- claim: score and decision stand in the row; each row of a statement counts those before it
CREATE TRIGGER screen BEFORE INSERT OR UPDATE ON sc_pay FOR EACH ROW
    EXECUTE FUNCTION risk_alert.screen('risk_score', 'risk_decision');
INSERT INTO sc_pay VALUES (1, 7, 10) RETURNING risk_score, risk_decision;
INSERT INTO sc_pay VALUES (2, 7, 10), (3, 7, 10), (4, 7, 2000), (5, 8, 2000), (6, NULL, 10) RETURNING id, risk_score, risk_decision;

-- claim: what was rolled back does not count, whatever the isolation level
BEGIN ISOLATION LEVEL REPEATABLE READ;
INSERT INTO sc_pay VALUES (11, 9, 1), (12, 9, 1);
SAVEPOINT s;
INSERT INTO sc_pay VALUES (13, 9, 1) RETURNING risk_decision;
ROLLBACK TO s;
INSERT INTO sc_pay VALUES (14, 9, 1) RETURNING risk_decision;
DELETE FROM sc_pay WHERE id IN (11, 12);
INSERT INTO sc_pay VALUES (15, 9, 1) RETURNING risk_decision;
COMMIT;

-- claim: COPY, ON CONFLICT and UPDATE
COPY sc_pay (id, card, amount) FROM stdin;
21	21	1
22	21	1
23	21	1
\.
SELECT id, risk_decision FROM sc_pay WHERE card = 21 ORDER BY id;
INSERT INTO sc_pay VALUES (21, 21, 1) ON CONFLICT DO NOTHING RETURNING risk_decision;
INSERT INTO sc_pay VALUES (21, 21, 1) ON CONFLICT (id) DO UPDATE SET amount = 1001 RETURNING amount, risk_score, risk_decision;
UPDATE sc_pay SET amount = 1 WHERE id = 21 RETURNING risk_score, risk_decision;
UPDATE sc_pay SET card = 7 WHERE id = 21 RETURNING risk_score, risk_decision;
INSERT INTO sc_pay VALUES (24, 24, 1), (25, 24, 1);
UPDATE sc_pay SET at = '2026-01-01 10:10Z' WHERE id = 24 RETURNING risk_score, risk_decision;
UPDATE sc_pay SET id = 26, at = '2026-01-01 10:20Z' WHERE id = 24 RETURNING risk_score, risk_decision;

-- claim: the worker, and scoring on demand, say the same (of a row that changes, the worker may see any state)
SELECT risk_alert.drain();
SELECT event_key, score FROM risk_alert.alert_events e WHERE stream = 'sc_pay' AND event_key ~ '^1?[0-9]$' ORDER BY 1;
SELECT id, risk_score, s.score FROM sc_pay t, risk_alert.risk_assess(t) s WHERE risk_score <> s.score AND card NOT IN (7, 9, 21);

-- claim: a denied row is left out, or refused with its reasons
DROP TRIGGER screen ON sc_pay;
CREATE TRIGGER screen BEFORE INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'risk_decision', 'on_deny=skip');
INSERT INTO sc_pay SELECT g, 30, 1 FROM generate_series(31, 35) g RETURNING id, risk_score, risk_decision;
DROP TRIGGER screen ON sc_pay;
CREATE TRIGGER screen BEFORE INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'concurrency=serial', 'on_failure=open');
INSERT INTO sc_pay VALUES (41, 40, 1), (42, 40, 1);
INSERT INTO sc_pay VALUES (43, 40, 5000);
DO $$ BEGIN
    INSERT INTO sc_pay VALUES (43, 40, 1);
EXCEPTION WHEN SQLSTATE 'RA001' THEN
    RAISE NOTICE 'refused: %', SQLERRM;
END $$;
SELECT count(*) FROM sc_pay WHERE card = 40;

-- claim: a row that can't be scored passes, or is marked or refused, as on_failure says
INSERT INTO sc_pay (id, card, amount, at) VALUES (51, 50, 1, 'infinity') RETURNING id;
DROP TRIGGER screen ON sc_pay;
CREATE TRIGGER screen BEFORE INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('risk_score', 'risk_decision', 'on_failure=review');
INSERT INTO sc_pay (id, card, amount, at) VALUES (52, 50, 1, NULL) RETURNING risk_score, risk_decision;
DROP TRIGGER screen ON sc_pay;
CREATE TRIGGER screen BEFORE INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=error', 'on_failure=closed');
INSERT INTO sc_pay (id, card, amount, at) VALUES (53, 50, 1, NULL);
DROP TRIGGER screen ON sc_pay;

-- claim: mistakes in the trigger are told at its first row
CREATE TRIGGER screen BEFORE INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('risk_score');
INSERT INTO sc_pay VALUES (61, 60, 1);
DROP TRIGGER screen ON sc_pay;
CREATE TRIGGER screen BEFORE INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('riskscore', '');
INSERT INTO sc_pay VALUES (61, 60, 1);
DROP TRIGGER screen ON sc_pay;
CREATE TRIGGER screen BEFORE INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '', 'on_deny=ignore');
INSERT INTO sc_pay VALUES (61, 60, 1);
DROP TRIGGER screen ON sc_pay;
CREATE TRIGGER screen AFTER INSERT ON sc_pay FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', '');
INSERT INTO sc_pay VALUES (61, 60, 1);
DROP TRIGGER screen ON sc_pay;
SELECT risk_alert.unwatch('sc_pay');
DELETE FROM risk_alert.alert WHERE stream = 'sc_pay';
DROP TABLE sc_pay;

-- claim: partitions whose columns are in another order
CREATE TABLE sc_part (id int, card int, at timestamptz, decision text) PARTITION BY RANGE (at);
CREATE TABLE sc_part_1 (decision text, junk int, at timestamptz, card int, id int);
ALTER TABLE sc_part_1 DROP COLUMN junk;
ALTER TABLE sc_part ATTACH PARTITION sc_part_1 FOR VALUES FROM ('2026-01-01') TO ('2026-02-01');
ALTER TABLE sc_part ADD PRIMARY KEY (id, at);
CREATE INDEX ON sc_part (card, at);
SELECT risk_alert.watch('sc_part', event_time => 'at');
SELECT risk_alert.create_feature('sc_part', 'card_n', entity => 'card', aggregate => 'count(*)', within => '1 hour');
SELECT risk_alert.create_rule('sc_part', 'often', 'card_n > 2', points => 90);
CREATE TRIGGER screen BEFORE INSERT ON sc_part FOR EACH ROW EXECUTE FUNCTION risk_alert.screen('', 'decision');
INSERT INTO sc_part SELECT g, 5, '2026-01-05 10:00' FROM generate_series(1, 3) g RETURNING id, decision;
SELECT risk_alert.unwatch('sc_part');
DROP TABLE sc_part;
