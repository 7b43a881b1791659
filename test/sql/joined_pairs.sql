--
-- Sources and references together with nested features, late rows, policies and erasure
--
\set SHOW_CONTEXT never
\pset format unaligned
\pset tuples_only on
SET client_min_messages = error;
CREATE SCHEMA jp;
SET search_path = jp;
CREATE TABLE pay (id serial PRIMARY KEY, payer int, payee int, amount int, decision text, at timestamptz);
CREATE TABLE deposit (id serial PRIMARY KEY, payer int, amount int, at timestamptz);
CREATE TABLE account (id int PRIMARY KEY, most int);
CREATE FUNCTION hour(h int) RETURNS timestamptz RETURN timestamptz '2026-01-02' + h * interval '1 hour';
DO $$ BEGIN
    PERFORM risk_alert.watch('pay', 'at', name => 'jp', suppress => '0'), risk_alert.watch('deposit', 'at', name => 'jp_in');
    PERFORM risk_alert.create_feature('jp', 'deposited', 'payer', 'sum(amount)', '1 day', source => 'jp_in');
    PERFORM risk_alert.create_feature('jp', 'spent', 'payer', 'sum(amount)', '1 day');
    PERFORM risk_alert.create_feature('jp', 'of_payers', 'payee', 'array_agg(deposited)', '1 day', last => 3);
    PERFORM risk_alert.create_rule('jp', 'overdrawn', 'spent > deposited', decision => 'deny');
    PERFORM risk_alert.add_screen('jp', decision_column => 'decision', concurrency => 'serial');
END $$;
INSERT INTO deposit (payer, amount, at) VALUES (1, 100, hour(9)), (1, 100, hour(11)), (2, 100, hour(-13)), (2, 150, hour(9));

-- claim: a nested feature with a source is computed for each row: none, 150 and 200
INSERT INTO pay (payer, payee, amount, at) VALUES (1, 9, 100, hour(12)), (2, 9, 100, hour(12)), (3, 9, 1, hour(13));
SELECT features ->> 'of_payers' FROM pay, risk_alert.risk_assess(pay) WHERE payer = 3;
SELECT features ->> 'of_payers' FROM risk_alert.backtest_events('jp') WHERE event_key = '3';

-- claim: a late row is compared with the deposits as of 12:00: 200 of 200 for payer 1, 200 of 150 for payer 2
INSERT INTO pay (payer, amount, at) VALUES (1, 100, hour(10)), (2, 100, hour(10)) RETURNING payer, decision;

-- claim: a source's other aggregates stay those of the late row's time, where the last deposit was 1000
SELECT risk_alert.drain();
SELECT risk_alert.create_feature('jp', 'latest', 'payer', 'lag(amount)', '1 day', source => 'jp_in');
SELECT risk_alert.create_rule('jp', 'above', 'amount > latest AND spent > 0', decision => 'deny');
SELECT risk_alert.create_rule('jp', 'any', 'spent > 10');
INSERT INTO deposit (payer, amount, at) VALUES (6, 1000, hour(9)), (6, 5, hour(11));
INSERT INTO pay (payer, amount, at) VALUES (6, 5, hour(12)), (6, 100, hour(10)) RETURNING decision;

-- claim: its alert shows its own sum of 100, since the later one of 105 does not raise its score
SELECT risk_alert.drain();
SELECT features -> 'spent' FROM risk_alert.alerts WHERE stream = 'jp' AND lead_rule = 'any' AND event_time = hour(10);
SELECT risk_alert.drop_rule('jp', 'above'), risk_alert.drop_rule('jp', 'any'), risk_alert.drop_feature('jp', 'latest');

-- claim: check_setup() names the limits that change with the event time
SELECT risk_alert.create_reference('jp', 'last', 'deposit', 'last.payer = event.payer', valid_from => 'at');
SELECT risk_alert.create_rule('jp', 'changing', 'spent > last.amount', 100);
SELECT risk_alert.create_rule('jp', 'weekend', 'spent > 500 AND extract(isodow FROM at) > 5', 100);
SELECT detail FROM risk_alert.check_setup() WHERE description LIKE 'a backdated row%';
SELECT risk_alert.drop_rule('jp', 'changing'), risk_alert.drop_reference('jp', 'last');

-- claim: explain_alert() reads no source or reference that a policy restricts
SELECT risk_alert.create_reference('jp', 'account', 'account', 'account.id = event.payer');
SELECT risk_alert.create_rule('jp', 'large', 'amount > COALESCE(account.most, 200)');
INSERT INTO pay (payer, amount, at) VALUES (4, 300, hour(14));
SELECT risk_alert.drain();
SELECT alert_id FROM risk_alert.alerts WHERE stream = 'jp' AND lead_rule = 'large' \gset
CREATE ROLE regress_jp IN ROLE risk_alert_analyst;
GRANT USAGE ON SCHEMA jp TO regress_jp;
GRANT SELECT ON pay, deposit, account TO regress_jp;
SET ROLE regress_jp;
SELECT holds, error FROM risk_alert.explain_alert(:alert_id) WHERE (rule, part) = ('large', '');
RESET ROLE;
ALTER TABLE deposit ENABLE ROW LEVEL SECURITY;
SET ROLE regress_jp;
SELECT holds, error FROM risk_alert.explain_alert(:alert_id) WHERE (rule, part) = ('large', '');
RESET ROLE;
ALTER TABLE deposit DISABLE ROW LEVEL SECURITY;
ALTER TABLE account ENABLE ROW LEVEL SECURITY;
SET ROLE regress_jp;
SELECT holds, error FROM risk_alert.explain_alert(:alert_id) WHERE (rule, part) = ('large', '');
RESET ROLE;

-- claim: forget() finds a short number in a nested feature and in a reference to the same table, but not in an amount
DO $$ BEGIN
    PERFORM risk_alert.drop_rule('jp', 'large');
    PERFORM risk_alert.drop_rule('jp', 'weekend');
    PERFORM risk_alert.create_reference('jp', 'prev', 'pay', 'prev.payee = event.payee AND prev.at < event.at');
    PERFORM risk_alert.create_feature('jp', 'before', 'payee', 'lag(payer)', '1 day');
    PERFORM risk_alert.create_feature('jp', 'nested', 'payee', 'max(before)', '1 day', last => 3);
    PERFORM risk_alert.create_rule('jp', 'shows', 'prev.payer = nested', reason => '{prev.payer}, {nested}, {prev.amount}');
END $$;
INSERT INTO pay (payer, payee, amount, at) VALUES (4711, 8, 4711, hour(15));
INSERT INTO pay (payer, payee, amount, at) VALUES (5, 8, 1, hour(16));
SELECT risk_alert.drain();
SELECT kind FROM risk_alert.forget('jp', 'payer', '4711') WHERE removed > 0;
SELECT features, reasons -> 0 ->> 'text' FROM risk_alert.alerts WHERE stream = 'jp' AND lead_rule = 'shows';

-- claim: a source's value is erased in the stream that reads it, but not that stream's column of the same name
DO $$ BEGIN
    PERFORM risk_alert.create_reference('jp', 'd', 'deposit', 'd.payer = event.payer');
    PERFORM risk_alert.create_feature('jp', 'ids', 'payer', 'array_agg(id)', '1 day', source => 'jp_in', last => 2);
    PERFORM risk_alert.create_feature('jp', 'theirs', 'payer', 'max(id)', '1 day', source => 'jp_in');
    PERFORM risk_alert.create_feature('jp', 'ours', 'payer', 'max(id)', '1 day');
    PERFORM risk_alert.create_rule('jp', 'reads', 'd.id = 815', reason => '{d.id}, {ids}, {theirs}; {ours}, {id}');
END $$;
INSERT INTO deposit VALUES (815, 7, 100, hour(17));
INSERT INTO pay (id, payer, amount, at) VALUES (815, 7, 1, hour(18));
SELECT kind FROM risk_alert.forget('jp_in', 'id', '815') WHERE removed > 0;
SELECT jsonb_strip_nulls(features), reasons -> 0 ->> 'text' FROM risk_alert.alerts WHERE stream = 'jp' AND lead_rule = 'reads';

-- claim: nor a long value of its own, nor that of another table's reference that has taken the name
DO $$ BEGIN
    PERFORM risk_alert.drop_rule('jp', 'reads'), risk_alert.drop_reference('jp', 'd');
    PERFORM risk_alert.create_reference('jp', 'd', 'account', 'd.id = event.payer');
    PERFORM risk_alert.create_rule('jp', 'reads', 'd.id > 0', reason => '{d.id}, {payee}');
END $$;
INSERT INTO account VALUES (123456789);
INSERT INTO pay (payer, payee, at) VALUES (123456789, 123456789, hour(18));
SELECT risk_alert.drain();
BEGIN ISOLATION LEVEL REPEATABLE READ;
SELECT sum(removed) FROM risk_alert.forget('jp_in', 'id', '123456789');
COMMIT;
SELECT reason FROM risk_alert.open_alerts WHERE stream = 'jp' AND features ->> 'd.id' = '123456789';

-- claim: the column of skipped rules names a rule that has lost a column of its reference
ALTER TABLE pay ADD skipped text;
ALTER TABLE account DISABLE ROW LEVEL SECURITY;
GRANT risk_alert_admin TO regress_jp;
DO $$ BEGIN PERFORM risk_alert.drop_screen('jp'), risk_alert.add_screen('jp', skipped_column => 'skipped', on_failure => 'open'); END $$;
SET ROLE regress_jp;
SELECT risk_alert.create_rule('jp', 'blocked', 'account.most = 0', decision => 'deny');
RESET ROLE;
INSERT INTO pay (at) VALUES (hour(19)) RETURNING skipped IS NULL;
ALTER TABLE account DROP most CASCADE;
INSERT INTO pay (at) VALUES (hour(19)) RETURNING skipped;

-- claim: a backtest warns of that rule
SELECT count(risk_alert.drop_rule('jp', rule)) FROM risk_alert.rules WHERE stream = 'jp' AND rule <> 'blocked';
SET risk_alert.backtest_by_time = on;
SET client_min_messages = warning;
SELECT fired FROM risk_alert.backtest('jp', hour(19)) WHERE rule = 'blocked';
SET client_min_messages = error;

SELECT risk_alert.drain() AS drained \gset
SELECT risk_alert.unwatch('jp'), risk_alert.unwatch('jp_in');
DELETE FROM risk_alert.alert WHERE stream = 'jp';
DELETE FROM risk_alert.erasure WHERE stream IN ('jp', 'jp_in');
DROP SCHEMA jp CASCADE;
DROP ROLE regress_jp;
