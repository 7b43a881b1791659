--
-- Rows and partitions that a transaction replaces, under on_deny => 'skip'
--
\set VERBOSITY sqlstate
\pset format unaligned
\pset tuples_only on
CREATE TABLE rp_pay (id serial, request text, card int, amount int, at timestamptz, PRIMARY KEY (id, at))
    PARTITION BY RANGE (at);
CREATE TABLE rp_old PARTITION OF rp_pay DEFAULT;
CREATE UNIQUE INDEX ON rp_old (card, lower(request));
CREATE INDEX ON rp_pay (card, at);
SELECT risk_alert.watch('rp_pay', 'at');
SELECT risk_alert.create_rule('rp_pay', 'large', 'amount > 1000', points => 100, alert_on_refusal => false);
SELECT risk_alert.add_screen('rp_pay', on_deny => 'skip');
INSERT INTO rp_pay (request, card, amount, at) VALUES ('a', 1, 600, '2026-01-01');

-- claim: a denied row with a deleted row's unique key is not skipped, but another request is
BEGIN;
DELETE FROM rp_pay WHERE request = 'a';
INSERT INTO rp_pay (request, card, amount, at) VALUES ('b', 1, 2000, '2026-01-02') RETURNING request;
INSERT INTO rp_pay (request, card, amount, at) VALUES ('a', 1, 2000, '2026-01-02') RETURNING request;
COMMIT;
SELECT request, amount FROM rp_pay;

-- claim: the manual's way to replace a partition neither screens nor scores its rows again
SELECT risk_alert.drain();
SELECT risk_alert.alter_rule('rp_pay', 'large', 'amount > 100');
BEGIN;
CREATE TEMP TABLE rp_held ON COMMIT DROP AS TABLE rp_old;
DELETE FROM rp_old;
ALTER TABLE rp_pay DETACH PARTITION rp_old;
CREATE TABLE rp_new PARTITION OF rp_pay DEFAULT;
INSERT INTO rp_pay TABLE rp_held;
DROP TABLE rp_old;
COMMIT;
SELECT risk_alert.drain();
SELECT request, amount FROM rp_new;
SELECT count(*) FROM risk_alert.alerts WHERE stream = 'rp_pay';

SELECT risk_alert.unwatch('rp_pay');
DELETE FROM risk_alert.refused_event WHERE stream = 'rp_pay';
DROP TABLE rp_pay;
