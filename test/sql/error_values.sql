--
-- Which roles see values in the errors of a screen
--
\set SHOW_CONTEXT never
SET client_min_messages = warning;
CREATE TABLE ev_holder (card text PRIMARY KEY, name text);
INSERT INTO ev_holder VALUES ('4000', 'Ann');
CREATE TABLE ev_pay (id text PRIMARY KEY, card text, amount numeric, paid bool NOT NULL DEFAULT false, decision text,
                     at timestamptz NOT NULL DEFAULT now());
CREATE INDEX ON ev_pay (card, at);
SELECT FROM risk_alert.watch('ev_pay', 'at', amount => 'amount');
SELECT FROM risk_alert.create_limit('ev_pay', 'daily', 'card', 'amount', '1 day', 1000);
INSERT INTO ev_pay (id, card, amount) VALUES ('first', '4000', 777.25);
CREATE FUNCTION ev_refusal(statement text DEFAULT $$INSERT INTO ev_pay (id, card, amount) VALUES ('next', '4000', 1000)$$)
    RETURNS text LANGUAGE plpgsql AS $f$
DECLARE
    detail text;
BEGIN
    EXECUTE statement;
    RETURN 'passed';
EXCEPTION WHEN SQLSTATE 'RA001' OR SQLSTATE 'RA003' THEN
    GET STACKED DIAGNOSTICS detail = PG_EXCEPTION_DETAIL;
    RETURN SQLSTATE || ' ' || COALESCE(substring(detail, '(?n)^(?:daily|Event:).*'), detail);
END
$f$;
CREATE FUNCTION ev_pay_as_owner() RETURNS void LANGUAGE sql SECURITY DEFINER
    AS $$INSERT INTO public.ev_pay (id, card, amount) VALUES ('next', '4000', 1000)$$;
CREATE ROLE regress_till;
CREATE ROLE regress_shop;
CREATE ROLE regress_gateway IN ROLE risk_alert_scorer;
GRANT INSERT ON ev_pay TO regress_till, regress_shop, regress_gateway;
GRANT SELECT ON ev_pay TO regress_shop;

-- claim: a role that may only insert learns which limit refuses, but no total, not even through a function
SET ROLE regress_till;
SELECT ev_refusal(), ev_refusal('SELECT ev_pay_as_owner()') AS through_function;

-- claim: a role that may read the table, or score its events, sees the total
SET ROLE regress_shop;
SELECT ev_refusal();
SET ROLE regress_gateway;
SELECT ev_refusal();
RESET ROLE;

-- claim: if rules read another table, the role must be able to read that too
SELECT FROM risk_alert.create_reference('ev_pay', 'holder', 'ev_holder', 'holder.card = event.card');
SELECT FROM risk_alert.create_rule('ev_pay', 'barred', $$holder.name = 'Bob'$$, decision => 'deny');
SET ROLE regress_shop;
SELECT ev_refusal();
RESET ROLE;
GRANT SELECT ON ev_holder TO regress_shop;
SET ROLE regress_shop;
SELECT ev_refusal();
RESET ROLE;

-- claim: the error of an UPDATE names a stored row's key only to a role that may select it
DELETE FROM ev_pay;
SELECT FROM risk_alert.alter_screen('ev_pay', decision_column => 'decision');
SELECT FROM risk_alert.set_lifecycle('ev_pay', paid => 'paid');
SELECT FROM risk_alert.alter_stream('ev_pay', review_within => '1 day');
SELECT FROM risk_alert.create_rule('ev_pay', 'large', 'amount > 500', decision => 'review');
INSERT INTO ev_pay (id, card, amount) VALUES ('waiting', '5000', 600);
GRANT UPDATE (paid) ON ev_pay TO regress_till;
SET ROLE regress_till;
SELECT ev_refusal('UPDATE ev_pay SET paid = true');
RESET ROLE;
GRANT SELECT (id) ON ev_pay TO regress_till;
SET ROLE regress_till;
SELECT ev_refusal('UPDATE ev_pay SET paid = true');
RESET ROLE;

SELECT FROM risk_alert.deny_event('ev_pay', 'waiting');
SELECT FROM risk_alert.drain();
SELECT FROM risk_alert.unwatch('ev_pay', force => true);
DELETE FROM risk_alert.alert WHERE stream = 'ev_pay';
DELETE FROM risk_alert.refused_event WHERE stream = 'ev_pay';
DROP FUNCTION ev_refusal, ev_pay_as_owner;
DROP TABLE ev_pay, ev_holder;
DROP ROLE regress_till, regress_shop, regress_gateway;
