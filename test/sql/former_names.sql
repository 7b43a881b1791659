-- After columns and enum labels are renamed, old alerts are explained and rechecked, and old versions restored.
SET client_min_messages = warning;
CREATE TYPE fn_state AS ENUM ('ok', 'it''s failed', 'lost');
CREATE TABLE fn_rates (currency text, since date, usd int, kind fn_state, PRIMARY KEY (currency, since));
INSERT INTO fn_rates VALUES ('EUR', '2020-01-01', 2, 'lost');
CREATE TABLE fn_login (id int PRIMARY KEY, who int, state fn_state, at timestamptz DEFAULT '2026-01-01Z');
CREATE INDEX ON fn_login (who, at);
INSERT INTO fn_login VALUES (1, 1, 'it''s failed');
CREATE TABLE fn_pay (id int PRIMARY KEY, card int, amount int, fee int, hour int, "Shop Name" text, currency text, state fn_state,
                     at timestamptz DEFAULT '2026-01-01 01:00Z');
CREATE INDEX ON fn_pay (card, at);
DO $$ BEGIN
    PERFORM risk_alert.watch('fn_pay', 'at', entity => 'card', amount => 'amount', label => $r$state = 'lost'$r$), risk_alert.watch('fn_login', 'at');
    PERFORM risk_alert.create_reference('fn_pay', 'fx', 'fn_rates', 'fx.currency = event.currency', 'fx.usd DESC', 'since');
    PERFORM risk_alert.create_feature('fn_pay', 'total', 'card', 'sum(amount * fx.usd)', since => 'day in UTC');
    PERFORM risk_alert.create_feature('fn_pay', 'previous', 'card', 'lag(state)', '1 day');
    PERFORM risk_alert.create_feature('fn_pay', 'smaller', 'card', 'count(*)', '1 day', last => 5, filter => 'amount < event.amount');
    PERFORM risk_alert.create_feature('fn_pay', 'failures', 'who', 'count(*)', '1 day', lookup => 'card', source => 'fn_login',
                                      filter => $r$state = 'it''s failed'$r$);
    PERFORM risk_alert.create_feature('fn_pay', 'other_' || n, e, a, '1 day')
       FROM unnest('{card, card, "card + 1, currency"}'::text[],
                   '{count(DISTINCT amount), "percentile_cont(0.5) WITHIN GROUP (ORDER BY amount)", is_new(amount)}'::text[])
            WITH ORDINALITY f (e, a, n);
    PERFORM risk_alert.create_feature('fn_pay', 'cycle', 'card', 'hops(fee, event.card, 3)', '1 day', lookup => 'fee');
    PERFORM risk_alert.load_model('fn_pay', 'by_amount', format => 'logistic', status => 'shadow',
                                  definition => '{"features": ["amount"], "coef": {"amount": 0.1}, "intercept": -70}');
    PERFORM risk_alert.create_rule('fn_pay', 'large', $r$amount > 100 AND fee < 5 AND total > 200 AND smaller = 1$r$, 20,
                                   reason => '{{amount} {amount} in {Shop Name} at {fx.usd}', entity => 'card, "Shop Name"');
    PERFORM risk_alert.create_rule('fn_pay', 'states', $r$previous = ANY ('{lost,"it''s failed"}') AND fx.kind = 'lost' AND failures = 1$r$, 20);
    PERFORM risk_alert.create_rule('fn_pay', 'words', $r$extract(hour FROM at) = hour AND "Shop Name" = 'amount'$r$, 20);
END $$;
INSERT INTO fn_pay VALUES (1, 1, 1, 0, 0, 'a', 'EUR', 'lost', '2026-01-01 00:30Z'), (2, 1, 500, 1, 1, 'amount', 'EUR', 'ok', DEFAULT);
SELECT risk_alert.drain();
SELECT alert_id, rule_set_version AS old FROM risk_alert.alerts WHERE stream = 'fn_pay' \gset
SELECT definition AS written FROM risk_alert.rule_set_history WHERE stream = 'fn_pay' AND version = :old \gset

-- two columns swap their names, one is renamed twice, and one gets the name of a feature
BEGIN;
ALTER TABLE fn_pay RENAME amount TO swapped;
ALTER TABLE fn_pay RENAME fee TO amount;
ALTER TABLE fn_pay RENAME swapped TO fee;
COMMIT;
ALTER TABLE fn_pay RENAME card TO card_no;
ALTER TABLE fn_pay RENAME card_no TO "Card";
ALTER TABLE fn_pay RENAME hour TO total;
ALTER TABLE fn_pay RENAME "Shop Name" TO shop;
ALTER TABLE fn_login RENAME who TO login;
ALTER TABLE fn_login RENAME state TO result;
ALTER TABLE fn_rates RENAME TO fn_rate;
ALTER TABLE fn_rate RENAME usd TO rate;
ALTER TABLE fn_rate RENAME since TO valid_from;
ALTER TYPE fn_state RENAME VALUE 'it''s failed' TO 'failed';
ALTER TYPE fn_state RENAME VALUE 'lost' TO 'gone';
ALTER TYPE fn_state ADD VALUE 'lost';

SELECT rule, condition, holds, "values", error FROM risk_alert.explain_alert(:alert_id) WHERE part <> '';
SELECT count(*) FROM risk_alert.backtest_events('fn_pay', version => :old) WHERE score = 60;

-- the old version is the present one under other names, and so are all those in between
SELECT version AS present, risk_alert.export_rules('fn_pay') AS exported FROM risk_alert.streams WHERE stream = 'fn_pay' \gset
DO $$ BEGIN
    PERFORM risk_alert.drop_rule('fn_pay', rule) FROM risk_alert.rules WHERE stream = 'fn_pay';
END $$;
CREATE FUNCTION fn_restored(version bigint) RETURNS text LANGUAGE plpgsql AS $$
BEGIN
    PERFORM risk_alert.restore_rule_set('fn_pay', version);
    RETURN risk_alert.export_rules('fn_pay');
END $$;
SELECT count(*) AS versions, bool_and(fn_restored(v) = :'exported') AS same FROM generate_series(:old, :present) v;
SELECT rule, condition, reason FROM risk_alert.rules WHERE stream = 'fn_pay' ORDER BY 1;

-- the history stays as it was written
SELECT definition = :'written' FROM risk_alert.rule_set_history WHERE stream = 'fn_pay' AND version = :old;

SELECT risk_alert.unwatch('fn_pay'), risk_alert.unwatch('fn_login');
DROP TABLE fn_pay, fn_login, fn_rate;
DROP TYPE fn_state;
DROP FUNCTION fn_restored;

-- reasons and entities with expressions, and referenced columns whose names need quotes
CREATE TABLE fn_account (id int PRIMARY KEY, country text, "Limit" int);
INSERT INTO fn_account VALUES (1, 'DE', 100);
CREATE TABLE fn_order (id int PRIMARY KEY, account int, amount int, "fee (in %)" int, "it's" int, payload jsonb,
                       at timestamptz DEFAULT '2026-01-01Z');
DO $$ BEGIN
    PERFORM risk_alert.watch('fn_order', 'at');
    PERFORM risk_alert.create_reference('fn_order', 'a', 'fn_account', 'a.id = event.account');
    PERFORM risk_alert.create_rule('fn_order', 'over', 'amount > a."Limit"', entity => $r$payload ->> 'card', account$r$,
        reason => $r${payload ->> 'card'} at {payload ->> 'a"}'}, {payload #>> '{b,"c d"}'}{payload ->> '"'} in {a.country}: $r$
                  || $r${fee (in %)} {it's} isn't {amount} {it's}$r$);
END $$;
INSERT INTO fn_order VALUES (1, 1, 500, 2, 3, '{"card": "c1"}');
SELECT risk_alert.drain();
SELECT alert_id, rule_set_version AS old FROM risk_alert.alerts WHERE stream = 'fn_order' \gset
ALTER TABLE fn_order RENAME payload TO doc;
ALTER TABLE fn_order RENAME amount TO total;
ALTER TABLE fn_account RENAME "Limit" TO "Daily Limit";
SELECT condition, holds, "values", error FROM risk_alert.explain_alert(:alert_id);
SELECT column_name FROM risk_alert.alert_row(:alert_id) WHERE used;
SELECT count(*) FROM risk_alert.backtest_events('fn_order', version => :old) WHERE score = 50;
ALTER TABLE fn_account RENAME country TO nation;
SELECT risk_alert.drop_rule('fn_order', 'over');
SELECT risk_alert.restore_rule_set('fn_order', :old) > :old AS restored;
SELECT entity_sql, reason FROM risk_alert.rules WHERE stream = 'fn_order';

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('fn_order');
DROP TABLE fn_order, fn_account;
