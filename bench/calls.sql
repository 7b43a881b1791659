-- calls.sql: the data and the calls of bench/calls.  psql variables: payments, password.
--
-- Everything grows with the payments: cards, customers, listed values, alerts, reviews and streams.

SET client_min_messages = error;
CREATE ROLE :"DBNAME" LOGIN PASSWORD :'password' IN ROLE risk_alert_admin, risk_alert_analyst, risk_alert_scorer;
GRANT ALL ON DATABASE :"DBNAME" TO :"DBNAME";
CREATE SCHEMA shop AUTHORIZATION :"DBNAME";
SET SESSION AUTHORIZATION :"DBNAME";
ALTER ROLE :"DBNAME" SET search_path = shop, risk_alert, public;
SET search_path = shop, risk_alert, public;

CREATE TABLE holders AS SELECT n AS card, 'Holder ' || n AS name FROM generate_series(0, :payments / 20) n;
ALTER TABLE holders ADD PRIMARY KEY (card);
CREATE TABLE payments (id bigserial PRIMARY KEY, at timestamptz NOT NULL DEFAULT now(), card int, merchant int, amount numeric,
                       currency text, status text DEFAULT 'new', fraud bool, decision text, result jsonb);
INSERT INTO payments (at, card, merchant, amount, currency, status, fraud)
SELECT now() - interval '30 days' * (1 - n::float8 / :payments), random() * :payments / 20, random() * 500,
       round((2 - 45 * ln(1 - random()))::numeric, 2), CASE n % 5 WHEN 0 THEN 'USD' ELSE 'EUR' END, 'paid', random() < 0.002
FROM generate_series(1, :payments * 19 / 20) n;
CREATE INDEX ON payments (at);
CREATE INDEX ON payments (card, at);
CREATE INDEX ON payments (card, currency, at);
CREATE INDEX ON payments (merchant, at);

-- Each round sets this copy up as a stream, and unwatches it again
CREATE TABLE spare (LIKE payments INCLUDING ALL);
INSERT INTO spare TABLE payments;
VACUUM ANALYZE holders, payments, spare;

SELECT format('CREATE TABLE other%s (id bigint PRIMARY KEY, at timestamptz, account int)', n),
       format($$SELECT watch('other%s', 'at', entity => 'account')$$, n)
FROM generate_series(1, :payments / 10000) n
\gexec
SELECT create_gate('checkout', 'email text', '{"email": "customer"}'),
       create_limit('checkout', 'daily', 'email, currency', 'amount', '1 day', 1000);
SELECT create_list('merchants'), replace_list('merchants', ARRAY(SELECT generate_series(1000, 1000 + :payments / 10)::text));
SELECT import_rules('payments', $$ {
    "event_time": "at", "amount": "amount", "entity": "card", "label": "fraud", "paid": "status = 'paid'", "void": "status = 'failed'",
    "screen": {"decision_column": "decision", "result_column": "result"},
    "references": [{"name": "holder", "table": "holders", "match": "holder.card = event.card"}],
    "features": [{"name": "n_1h", "entity": "card", "aggregate": "count(*)", "within": "1 hour"}],
    "limits": [{"name": "daily", "entity": "card, currency", "amount": "amount", "within": "1 day", "maximum": 2000}],
    "rules": [{"name": "large", "condition": "amount > 300", "decision": "review"},
              {"name": "fast", "condition": "n_1h > 8", "points": 50},
              {"name": "listed", "condition": "risk_alert.in_list('merchants', merchant::text)", "decision": "deny"}]} $$);
SELECT create_api_key(current_user, current_user) AS key \gset
CREATE TABLE api_key AS SELECT :'key' AS key;

-- The last twentieth comes in a burst: a half of it waits for a review, and a tenth is refused
SELECT format($$INSERT INTO payments (card, merchant, amount, currency, status)
                SELECT n, 7, CASE n %% 10 WHEN 0 THEN 3000 ELSE 20 + n %% 2 * 400 END, 'EUR', 'new' FROM generate_series(%s, %1$s + 99) n$$, first)
FROM generate_series(1, :payments / 20, 100) first
\gexec
SELECT format($$SELECT count(reserve('checkout', 'k' || n, jsonb_build_object('amount', 5, 'currency', 'EUR', 'email', n || '@example.org')))
                FROM generate_series(%s, %1$s + 9) n$$, first)
FROM generate_series(1, :payments / 100, 10) first
\gexec
SELECT format($$SELECT decide('payments', '{"card": %s, "amount": 3000, "currency": "EUR", "status": "paid"}')$$, n)
FROM generate_series(1, :payments / 500) n
\gexec
SELECT drain('10 minutes');

-- The payment and the alert that call number n works on
CREATE TABLE waiting AS SELECT row_number() OVER (ORDER BY deadline DESC) AS n, event_key, alert_id FROM reviews WHERE state = 'waiting';

-- "http" is a request of the API, or a route of the console, followed by its body.  Rows with one name are added up.
CREATE TABLE call (name text, sql text, http text, plain text, place serial);
INSERT INTO call VALUES
    ('next_review, before ANALYZE', $$next_review()$$, NULL, NULL),
    ('watch', $$watch('spare', 'at', entity => 'card', amount => 'amount', label => 'fraud')$$, NULL, NULL),
    ('add_screen', $$add_screen('spare', decision_column => 'decision')$$, NULL, NULL),
    ('set_lifecycle', $$set_lifecycle('spare', paid => 'status = ''paid''', void => 'status = ''failed''')$$, NULL, NULL),
    ('create_limit', $$create_limit('spare', 'daily', 'card, currency', 'amount', '1 day', 2000)$$, NULL, NULL),
    ('create_feature', $$create_feature('spare', 'n_1h', 'card', 'count(*)', '1 hour')$$, NULL, NULL),
    ('create_rule', $$create_rule('spare', 'fast', 'n_1h > 8', 50)$$, NULL, NULL),
    ('alter_rule', $$alter_rule('spare', 'fast', 'n_1h > 9')$$, NULL, NULL),
    ('install_pack', $$install_pack('spare', 'card_payments')$$, NULL, NULL),
    ('unwatch', $$unwatch('spare', force => true)$$, NULL, NULL),
    ('plan_rules', $$plan_rules('payments', jsonb_set(stream_rules('payments'), '{limits,0,maximum}', '800'))$$, NULL, NULL),
    ('tune_rules', $$tune_rules('payments')$$, NULL, NULL),
    ('backtest', $$backtest('payments')$$, NULL,
     $$(SELECT count(*) FILTER (WHERE amount > 300 OR n > 8 OR total > 2000) FROM (
            SELECT amount, count(*) OVER (PARTITION BY card ORDER BY at RANGE '1 hour' PRECEDING) AS n,
                   sum(amount) OVER (PARTITION BY card, currency ORDER BY at RANGE '1 day' PRECEDING) AS total FROM payments) p) b$$),
    ('decide', $$decide('payments', '{"id": -<n>, "card": <n>, "merchant": 7, "amount": 5, "currency": "EUR"}')$$,
     '/v1/streams/payments/decisions {"id": -<n>, "card": <n>, "merchant": 7, "amount": 5, "currency": "EUR"}', NULL),
    ('payable', $$payable('payments', '{<key>}')$$, '/v1/streams/payments/payable {"event_keys": ["<key>"]}',
     'payments WHERE id = <key>'),
    ('reserve', $$reserve('checkout', 'r<n>', '{"amount": 5, "currency": "EUR", "email": "<n>@example.org"}')$$,
     '/v1/gates/checkout/reserve {"key": "r<n>", "payment": {"amount": 5, "currency": "EUR", "email": "<n>@example.org"}}', NULL),
    ('spend', $$spend('checkout', 'r<n>')$$, '/v1/gates/checkout/spend {"key": "r<n>"}', NULL),
    ('cancel', $$cancel('checkout', 'r<n>')$$, '/v1/gates/checkout/cancel {"key": "r<n>"}', NULL),
    ('list_add', $$list_add('merchants', 'm<n>')$$, '/v1/lists/merchants/entries {"value": "m<n>"}', NULL),
    ('block_party', $$block_party('card', -<n>, note => 'stolen')$$, '/v1/parties/card/blocks {"value": "-<n>", "note": "stolen"}', NULL),
    ('resolve', $$resolve(<alert>, 'false_positive')$$, '/v1/alerts/<alert>/resolution {"outcome": "false_positive"}', NULL),
    ('approve_event', $$approve_event('payments', '<key>')$$, '/v1/streams/payments/events/<key>/verdict {"decision": "approve"}', NULL),
    ('next_review', $$next_review()$$, NULL, NULL),
    ('open_alerts', 'open_alerts LIMIT 50', NULL, NULL),
    ('refused_events', 'refused_events ORDER BY refused_id DESC LIMIT 50', NULL, NULL),
    ('search', $$search('47')$$, NULL, 'payments WHERE id = 47 OR card = 47'),
    ('party_payments', $$party_payments('card', '47')$$, NULL, 'payments WHERE card = 47 ORDER BY at DESC LIMIT 50'),
    ('party_limits', $$party_limits('card', '47')$$, NULL,
     $$(SELECT sum(amount) FROM payments WHERE card = 47 AND at > now() - interval '1 day' GROUP BY currency) s$$),
    ('figures, of a week', $$figures('payments', now() - interval '7 days')$$, NULL,
     $$(SELECT count(*), sum(amount) FROM payments WHERE at > now() - interval '7 days'
        GROUP BY at::date, currency, status, decision, fraud) s$$),
    ('report', $$report('payments')$$, NULL, NULL),
    ('protection', 'protection', '/healthz?protection=true', NULL),
    ('check_setup', 'check_setup()', NULL, NULL),
    ('go_live', 'go_live()', NULL, NULL);

-- What each page of the console reads when it opens.
INSERT INTO call (name, http)
SELECT 'page: ' || page, '/api/' || route || ' ' || body FROM (VALUES
    ('frame', 'rights streams cluster open_proposals protection_causes', '{}'),
    ('queue', 'queue', '{"queue": "open", "max_rows": 50, "max_scan": 2000}'),
    ('queue', 'queue_counts', '{"queue": "open", "max_scan": 2000}'),
    ('queue', 'waiting_payments', '{"max_rows": 200}'),
    ('queue', 'currencies', (SELECT json_build_object('stream', 'payments', 'wanted', json_agg(w))::text
                             FROM (SELECT alert_id FROM waiting LIMIT 50) w)),
    ('alert', 'alert alert_row explain_alert alert_cases', '{"alert_id": <alert>}'),
    ('alert', 'related_alerts', '{"stream": "payments", "search": "card=47"}'),
    ('alert', 'waiting_payments', '{"alert_ids": [<alert>], "max_rows": 1}'),
    ('payments', 'find_events', '{"stream": "payments", "max_rows": 50}'),
    ('party', 'party_payments', '{"kind": "card", "value": "47", "max_rows": 50}'),
    ('party', 'party_limits party_actions', '{"kind": "card", "value": "47"}'),
    ('party', 'entity_features entity_references entity_lists entity_snoozes', '{"stream": "payments", "entity_column": "card", "value": "47"}'),
    ('party', 'entity_events', '{"stream": "payments", "entity_column": "card", "value": "47", "max_rows": 500}'),
    ('party', 'entity_alerts', '{"stream": "payments", "entity": "card=47", "alert_ids": []}'),
    ('overview', 'figures daily_alerts analyst_activity missed_estimate',
     json_build_object('stream', 'payments', 'from_time', current_date - 6, 'to_time', current_date + 1)::text),
    ('overview', 'backlog versions', '{"stream": "payments"}'),
    ('rules', 'rules features alarms', '{"stream": "payments"}'),
    ('rules', 'rule_quality rule_firings', '{"stream": "payments", "days": 7}'),
    ('system', 'check_setup stream_status nodes destinations', '{}')) p (page, routes, body), string_to_table(routes, ' ') route;

CREATE FUNCTION fill(template text, number int) RETURNS text LANGUAGE sql AS $$
    SELECT replace(replace(replace(template, '<n>', n::text), '<key>', event_key), '<alert>', alert_id::text) FROM waiting WHERE n = number
$$;
