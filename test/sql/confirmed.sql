--
-- What verdicts teach: features and labels of confirmed frauds, and linked entities
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
CREATE SCHEMA taught;
SET search_path = taught, risk_alert;
SET timezone = 'UTC';
CREATE TABLE cf_pay (id int PRIMARY KEY, card int, device text, merchant int, amount numeric, decision text,
                     at timestamptz DEFAULT clock_timestamp());
CREATE INDEX ON cf_pay (device, at);
CREATE INDEX ON cf_pay (merchant, at);
SELECT watch('cf_pay', 'at', name => 'cf_pay', entity => 'card', amount => 'amount', suppress => '0');
SELECT create_rule('cf_pay', 'large', 'amount > 1000', decision => 'review');
SELECT create_feature('cf_pay', 'frauds', 'device', 'count(*)', '30 days', counts => 'confirmed');
SELECT create_feature('cf_pay', 'lost', 'merchant', 'sum(amount)', '30 days', filter => 'card <> 3', counts => 'confirmed');
SELECT create_rule('cf_pay', 'bad_device', 'frauds > 0', decision => 'deny');
SELECT add_screen('cf_pay', decision_column => 'decision') IS NOT NULL;
SELECT alter_stream('cf_pay', reads_decision => true, review_within => '1 day');
CREATE FUNCTION known(device text, merchant int) RETURNS text LANGUAGE sql
    RETURN (SELECT features::text FROM risk_assess('cf_pay', jsonb_build_object('device', device, 'merchant', merchant, 'card', 0)));
CREATE FUNCTION alert_of(key text) RETURNS bigint LANGUAGE sql
    RETURN (SELECT alert_id FROM alert_events WHERE stream = 'cf_pay' AND event_key = key);

-- claim: a fraud counts from its verdict on, within the window, and only for its own entity and key
INSERT INTO cf_pay (id, card, device, merchant, amount, at) VALUES
    (1, 1, 'a', 1, 2000, now() - interval '1 day'), (2, 2, 'b', 1, 3000, now() - interval '1 day'),
    (3, 3, 'c', 1, 4000, now() - interval '2 days'), (4, 4, 'd', 1, 5000, now() - interval '40 days');
INSERT INTO cf_pay VALUES (5, 5, 'a', 1, 10) RETURNING decision;
SET client_min_messages = error;
SELECT resolve(alert_of('1'), 'true_positive'), deny_event('cf_pay', '3'), deny_event('cf_pay', '4');
INSERT INTO cf_pay VALUES (6, 6, 'a', 1, 10), (7, 7, 'b', 1, 10), (8, 8, 'c', 1, 10), (9, 9, 'd', 1, 10) RETURNING device, decision;
SELECT known('a', 1), known('z', 2);

-- claim: a large entity gives the same answer
INSERT INTO cf_pay SELECT i, i, 'x' || i, 1, 1, 'approve', now() - interval '3 days' + i * interval '1 minute'
  FROM generate_series(100, 3000) i;
SELECT deny_event('cf_pay', '2'), known('b', 1);

-- claim: the latest verdict counts, and reopening an alert does not undo a denial
SELECT reopen(alert_of('1')), known('a', 1);
SELECT resolve(alert_of('2'), 'true_positive'), reopen(alert_of('2')), known('b', 1);
SELECT resolve(alert_of('2'), 'false_positive'), known('b', 1);
BEGIN;
SELECT reopen(alert_of('2'));
SELECT known('b', 1);
ROLLBACK;
INSERT INTO cf_pay VALUES (10, 10, 'a', 1, 10) RETURNING decision;

-- claim: a backtest sees each verdict for as long as it was in force
SELECT drain();
SELECT event_key FROM backtest_events('cf_pay') WHERE 'bad_device' = ANY (rules) ORDER BY 1;

-- claim: verdicts are a label, and only that
SELECT alter_stream('cf_pay', label => 'confirmed');
SELECT label FROM streams WHERE stream = 'cf_pay';
SELECT fired, true_positives, false_positives FROM backtest('cf_pay') WHERE rule = 'large';
SELECT event_key FROM training_data('cf_pay', '{amount}') WHERE label ORDER BY 1;
RESET client_min_messages;
SELECT create_rule('cf_pay', 'cheat', 'risk_alert.confirmed()');
SELECT confirmed();
SELECT create_feature('cf_pay', 'first', 'device', 'first_seen()', '1 day', counts => 'confirmed');
\set VERBOSITY terse
ALTER TABLE cf_pay DROP COLUMN merchant;
\set VERBOSITY default

-- claim: links go through shared devices, but not through a large merchant
SELECT entity, value, step, is_hub, events, alerts, frauds, jsonb_array_length(links)
  FROM linked_entities('cf_pay', 'card', '3');

-- claim: payer and payee are the same entities, so a ring closes; the period and the size are kept to
CREATE TABLE cf_move (id int PRIMARY KEY, payer text, payee text, country text, amount numeric, at timestamp);
INSERT INTO cf_move VALUES (1, 'a', 'b', 'DE', 90, '2026-01-01'), (2, 'b', 'c', 'DE', 80, '2026-01-02'),
    (3, 'c', 'a', 'DE', 70, '2026-01-03'), (4, 'c', 'old', 'DE', 1, '2025-01-01'), (5, 'x', 'y', 'DE', 1, '2026-01-01');
SELECT watch('cf_move', 'at', name => 'cf_move', amount => 'amount');
SELECT value, step, links FROM linked_entities('cf_move', 'payee', 'b');
SELECT value, has_more FROM linked_entities('cf_move', 'payer', 'b', max_entities => 2);
SELECT string_agg(value, ' ') FROM linked_entities('cf_move', 'payer', 'b', via => 'payer = payee, country');
SELECT count(*) FROM linked_entities('cf_move', 'payer', 'nobody');
SELECT * FROM linked_entities('cf_move', 'payer', 'b', steps => 99);

-- claim: the search sees only the rows that the caller may see
CREATE ROLE ra_links_reader IN ROLE risk_alert_reader;
GRANT USAGE ON SCHEMA taught TO ra_links_reader;
GRANT SELECT ON cf_move TO ra_links_reader;
ALTER TABLE cf_move ENABLE ROW LEVEL SECURITY;
CREATE POLICY large ON cf_move USING (amount > 85);
SET ROLE ra_links_reader;
SELECT string_agg(value, ' ') FROM linked_entities('cf_move', 'payer', 'b');
RESET ROLE;

SELECT drain();
SELECT count(unwatch(stream, force => true)) FROM streams WHERE stream LIKE 'cf\_%';
DELETE FROM risk_alert.alert WHERE stream LIKE 'cf\_%';
SET client_min_messages = warning;
DROP SCHEMA taught CASCADE;
DROP ROLE ra_links_reader;
