--
-- The trial of a new limit counts what the limit really refuses, and a raised limit lets the retry through
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA tried;
SET search_path = tried, risk_alert;
SET timezone = 'UTC';
SET client_min_messages = error;
CREATE TABLE cards AS SELECT n AS card, n % 3 AS owner, 300 + 100 * n AS most, (ARRAY['Asia/Tokyo', 'UTC'])[n % 2 + 1] AS zone
                        FROM generate_series(0, 6) n;
ALTER TABLE cards ADD PRIMARY KEY (card);
-- 100 rows are older than the trial's, and pairs of rows share their time
CREATE TABLE history AS
SELECT n AS id, n * n % 11 % 7 AS card, n * 37 % 211 - 15 AS amount, n % 23 = 0 AS reset, n % 17 = 0 AS void, n % 29 = 0 AS forced,
       timestamptz '2026-01-01Z' + n / 2 * interval '20 minutes' AS at
  FROM generate_series(1, 1100) n;
CREATE TABLE tried_pay (LIKE history, PRIMARY KEY (id));
CREATE INDEX ON tried_pay (card, at);
INSERT INTO tried_pay SELECT * FROM history WHERE id <= 100;
SELECT watch('tried_pay', 'at');
SELECT create_reference('tried_pay', 'c', 'cards', 'c.card = event.card');
SELECT set_lifecycle('tried_pay', paid => 'false', void => 'void', forced => 'forced');

-- The oracle inserts the latest rows under the active limit
CREATE FUNCTION compare(arguments text, OUT trial jsonb, OUT refused int) LANGUAGE plpgsql AS $$
DECLARE
    r history;
BEGIN
    EXECUTE format('SELECT create_limit(''tried_pay'', ''l'', %s, status => ''draft'')', arguments);
    BEGIN
        INSERT INTO tried_pay SELECT * FROM history WHERE id > 100;
        EXECUTE (risk_alert_internal._trial_query('tried_pay', 'l')).replay INTO trial;
        RAISE SQLSTATE 'ZZ000';
    EXCEPTION WHEN SQLSTATE 'ZZ000' THEN
    END;
    PERFORM add_screen('tried_pay', on_deny => 'skip', timeout => '1 min'), alter_limit('tried_pay', 'l', status => 'active');
    FOR r IN SELECT * FROM history WHERE id > 100 ORDER BY id LOOP
        INSERT INTO tried_pay SELECT r.*;
    END LOOP;
    refused := 1100 - (SELECT count(*) FROM tried_pay);
    RAISE SQLSTATE 'ZZ000';
EXCEPTION WHEN SQLSTATE 'ZZ000' THEN
END $$;

-- claim: both numbers are the same for each kind of limit
SELECT arguments, c.* FROM unnest(ARRAY[
    $$'card', 'amount', '1 day', 1500$$,
    $$'card', 'amount', '1 day', 1500, refunds => true$$,
    $$'card', NULL, '2 hours', 2, filter => 'amount > 50'$$,
    $$'', 'amount', since => 'day', maximum => 9000$$,
    $$'card', 'amount', since => 'ever', maximum => 15000$$,
    $$'card', 'amount', since => 'payment', maximum => 150$$,
    $$'card', 'amount', '7 days', 900, since => 'reset'$$,
    $$'c.owner', 'amount', since => 'day', maximum => 'c.most * 4'::text$$,
    $$'card', 'amount', since => 'week', zone => 'c.zone', anchor => '2025-12-31', maximum => 9000$$]) arguments, compare(arguments) c;

-- claim: the notice has that number
INSERT INTO tried_pay SELECT * FROM history WHERE id > 100;
RESET client_min_messages;
SELECT create_limit('tried_pay', 'l', 'card', 'amount', '1 day', 1500, status => 'draft');
SET client_min_messages = error;

-- claim: on a gate, a pack finds the customer among the parties
CREATE EXTENSION IF NOT EXISTS citext SCHEMA tried;
SELECT create_gate('tried_gate', 'card text, buyer text', '{"buyer": "customer", "card": "card"}');
SELECT FROM alter_screen('tried_gate', timeout => '1 min');
SELECT create_limit('tried_gate', 'daily', 'buyer, currency', 'amount', '1 day', 100);
SELECT rule FROM install_pack('tried_gate', 'card_payments', backtest => '0') WHERE added AND rule ~ 'customer|shared' ORDER BY 1;
SELECT count(alter_rule(stream, rule, status => 'active')) FROM rules WHERE stream = 'tried_gate' AND status = 'shadow';

-- claim: a rule that is installed again finds its feature
SELECT drop_rule('tried_gate', 'cards_daily_velocity');
SELECT rule FROM install_pack('tried_gate', 'card_payments', backtest => '0') WHERE added;
SELECT count(*) FROM features WHERE stream = 'tried_gate' AND feature ~ '_2$';
CREATE FUNCTION try(buyer text, amount numeric) RETURNS text LANGUAGE sql AS $$
    SELECT decision FROM reserve('tried_gate', gen_random_uuid()::text,
                                 jsonb_build_object('buyer', buyer, 'card', buyer, 'amount', amount, 'currency', 'EUR')) $$;

-- claim: the denials of a limit or a block do not count as payments against the retry
SELECT try('ann', 150) FROM generate_series(1, 4);
SELECT override_limit('tried_gate', 'daily', '{"buyer": "ann", "currency": "EUR"}', 200, note => 'She has called.');
SELECT try('ann', 150);
SELECT block_party('customer', 'bob', note => 'A mistake.');
SELECT try('bob', 10) FROM generate_series(1, 4);
SELECT unblock_party('customer', 'bob', 'It was one.');

-- claim: payments that were made still count, and so do denied tests of a card
SELECT try('bob', 10) FROM generate_series(1, 4);
SELECT try('eve', 100), try('eve', 1), try('eve', 1), override_limit('tried_gate', 'daily', '{"buyer": "eve", "currency": "EUR"}', 200, note => 'x');
SELECT decision, reasons -> 0 ->> 'rule' FROM reserve('tried_gate', 'k', '{"buyer": "eve", "card": "eve", "amount": 1, "currency": "EUR"}');

-- claim: limit_status() trims texts, as the gate does
SELECT used FROM limit_status('tried_gate', 'daily', '{"buyer": " ann\n", "currency": "eur "}');
SELECT used FROM limit_status('tried_gate', 'daily', '{"buyer": " ", "currency": "EUR"}');

SELECT drain();
SELECT unwatch('tried_pay'), unwatch('tried_gate', force => true);
DELETE FROM risk_alert.alert WHERE stream IN ('tried_pay', 'tried_gate');
DELETE FROM risk_alert.refused_event WHERE stream IN ('tried_pay', 'tried_gate');
DELETE FROM risk_alert.party_action;
DROP SCHEMA tried CASCADE;
